# What the other scripts share. Sourced, not run.
# shellcheck shell=bash

top=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/cairn

if [ -t 2 ] && [ -z "${NO_COLOR:-}" ]; then bold=$'\e[1m' plain=$'\e[0m'; else bold='' plain=''; fi

step_began=$SECONDS
step_title=''

# Says what comes now, and how long the last thing took.
step() {
  step_done
  step_title=$*
  step_began=$SECONDS
  echo "${bold}==> $*${plain}" >&2
}

step_done() {
  [ -z "$step_title" ] || echo "    $step_title: $(( SECONDS - step_began )) s" >&2
  step_title=''
}

fail() { echo "${bold}$(basename "$0"): $*${plain}" >&2; exit 1; }

# Makes sure that these Debian packages are there; installs them as root, else says what to type.
need_packages() {
  local package missing=()
  if ! command -v dpkg-query > /dev/null; then
    echo "not a Debian system; this needs what Debian calls: $*" >&2
    return 0
  fi
  for package in "$@"; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  (( ${#missing[@]} )) || return 0
  if [ "$(id -u)" != 0 ]; then
    fail "these packages are missing; type: sudo apt-get install ${missing[*]}"
  fi
  echo "installing ${missing[*]}" >&2
  { apt-get install -y -q --no-install-recommends "${missing[@]}" ||
    { apt-get update -q && apt-get install -y -q --no-install-recommends "${missing[@]}"; }; } >&2
}

# mkfs and losetup are there, and a plain login does not look there.
PATH=$PATH:/usr/sbin:/sbin

need_rust() {
  # rustup puts itself there, and a shell that was open before does not know.
  command -v cargo > /dev/null || PATH=$HOME/.cargo/bin:$PATH
  command -v cargo > /dev/null || fail "there is no Rust toolchain; install rustup's stable one first"
}

# Cargo's options for whatever is built together with tests.
# shellcheck disable=SC2034
with_tests=(--release --locked --workspace --config "$top/tests/profile.toml")

target_dir() { echo "${CARGO_TARGET_DIR:-$top/target}"; }

# Everything that cargo needs, and RocksDB from scripts/rocksdb-library. Cargo compiles RocksDB anew whenever these variables change, so what is
# built with them has a folder of its own. --trial: as scripts/rocksdb-library has it.
need_build() { # [--trial]
  # g++: RocksDB and everything that is linked. libclang-dev: the bindings to RocksDB are made from its headers.
  need_packages g++ libclang-dev
  need_rust
  [[ $(target_dir) == */prebuilt ]] || CARGO_TARGET_DIR=$(target_dir)/prebuilt
  export CARGO_TARGET_DIR
  [ -z "${ROCKSDB_LIB_DIR:-}" ] || return 0
  ROCKSDB_LIB_DIR=$("$top/scripts/rocksdb-library" "$@")
  export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
}

# Sees to it that CAIRN_BIN is a program: the one that it names already, or this checkout's.
need_program() {
  [ -z "${CAIRN_BIN:-}" ] || return 0
  step "Building"
  need_build
  (cd "$top" && cargo build --release --locked --package cairn >&2)
  CAIRN_BIN=$(target_dir)/release/cairn
  export CAIRN_BIN
  step_done
}

# The same with a program that is built in a third of the time, and slower: for whoever wants to see what Cairn is.
need_trial_program() {
  [ -z "${CAIRN_BIN:-}" ] || return 0
  step "Building"
  need_build --trial
  (cd "$top" && cargo build --profile trial --no-default-features --locked --package cairn >&2)
  CAIRN_BIN=$(target_dir)/trial/cairn
  export CAIRN_BIN
  step_done
}

# The last release, in the form of git: its tag, or the commit of one that was made before there were tags.
earlier_release() { git -C "$top" describe --tags --abbrev=0 --match 'v[0-9]*' HEAD 2> /dev/null || cat "$top/tests/compat/release-0.1.0"; }

# Where the program of the last release is kept, if scripts/nightly has built it.
earlier_program() { echo "$cache/earlier-$(git -C "$top" rev-parse --short=12 "$(earlier_release)^{commit}" 2> /dev/null || echo none)/cairn"; }

# Builds it, unless it is there.
build_earlier() {
  local program work
  program=$(earlier_program)
  [ ! -x "$program" ] || return 0
  step "The program of the release before: $(earlier_release)"
  work=$(mktemp -d)
  git -C "$top" worktree add --quiet --detach "$work/source" "$(earlier_release)"
  # With the RocksDB of its own Cargo.lock, which takes long if it is another one than today's.
  (
    unset CARGO_TARGET_DIR
    cd "$work/source"
    cmp -s <(grep -A1 '^name = "librocksdb-sys"' Cargo.lock) <(grep -A1 '^name = "librocksdb-sys"' "$top/Cargo.lock") ||
      unset ROCKSDB_LIB_DIR ROCKSDB_STATIC
    cargo build --release --locked --package cairn >&2
    mkdir -p "$(dirname "$program")"
    cp target/release/cairn "$program.new" && mv "$program.new" "$program"
  )
  git -C "$top" worktree remove --force "$work/source"
  rm -rf "$work"
  step_done
}

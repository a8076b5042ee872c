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
  local install=(env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "${missing[@]}")
  { "${install[@]}" || { apt-get update -q && "${install[@]}"; }; } >&2
}

# mkfs and losetup are there, and a plain login does not look there.
PATH=$PATH:/usr/sbin:/sbin

need_rust() {
  # rustup puts itself there, and a shell that was open before does not know.
  command -v cargo > /dev/null || PATH=$HOME/.cargo/bin:$PATH
  command -v cargo > /dev/null || fail "there is no Rust toolchain; install rustup's stable one first"
}

# For the console's sources and for clients in JavaScript. Debian's own Node.js is too old.
need_node() {
  local wanted found
  wanted=$(sed -n 's/^ *"node": ">=\([0-9]*\)"$/\1/p' "$top/client/console/package.json")
  found=$(node --version 2> /dev/null) || found=none
  if ! [[ $found =~ ^v([0-9]+) ]] || (( BASH_REMATCH[1] < wanted )); then
    fail "this needs Node.js $wanted or newer, and PATH has $found: install it from https://nodejs.org"
  fi
}

# Makes sure that rustfmt or clippy is there: rustup's minimal profile has neither.
need_component() { # NAME
  cargo "${1#rust}" --version > /dev/null 2>&1 || rustup component add "$1"
}

# The lines of a list, without comments and empty ones.
lines_of() { sed -E '/^(#|$)/d' "$1"; }

# Prints the directory of the programs of a Python environment, which is made first if there is none with these packages.
need_venv() { # NAME PIP-ARGUMENT...
  local argument venv
  venv=$cache/$1-$(for argument in "${@:2}"; do if [ -f "$argument" ]; then cat "$argument"; else echo "$argument"; fi; done | sha256sum | cut -c 1-16)
  need_packages ca-certificates python3-venv
  mkdir -p "$cache"
  (
    flock 9
    [ -f "$venv/complete" ] ||
      { python3 -m venv --clear "$venv" && "$venv/bin/pip" install -q --disable-pip-version-check "${@:2}" && touch "$venv/complete"; }
  ) 9> "$venv.lock" >&2 || fail "pip did not install ${*:2}"
  echo "$venv/bin"
}

# The same for programs of conda-forge.
need_conda_forge() { # NAME PACKAGE...
  local prefix
  prefix=$cache/$1-programs-$(printf '%s\n' "${@:2}" | sha256sum | cut -c 1-16)
  [ -f "$prefix/complete" ] ||
    { micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "${@:2}" && touch "$prefix/complete"; } >&2 ||
    fail "micromamba did not install ${*:2}"
  echo "$prefix/bin"
}

need_linters() { need_venv linters -r "$top/tests/requirements-lint.txt"; }

# What the short list of tests needs, in the versions that the full one has.
need_boto3() { need_venv boto3 -c "$top/tests/requirements.txt" boto3 jsonschema_rs minio pytest requests; }

# g++: RocksDB and everything that is linked. libclang-dev: the bindings to RocksDB are made from its headers. make: jemalloc.
build_packages=(ca-certificates g++ libclang-dev make)
# The browser, its font, and the proxies that the console is tested behind.
# shellcheck disable=SC2034
console_packages=(caddy chromium fonts-inter nginx-light unzip)
# A node of Kubernetes, and the image for it.
# shellcheck disable=SC2034
kubernetes_packages=(binutils busybox-static conntrack containerd containernetworking-plugins curl dnsmasq-base git iproute2 iptables kmod openssl procps runc)

# Cargo's options for the program of scripts/quickstart, and for whatever is built together with tests. Both share their libraries.
for_trial=(--profile trial --no-default-features --locked)
with_tests=("${for_trial[@]}" --workspace --config "$top/tests/profile.toml")

# Clippy on all code. --all-targets leaves the system tests out, as they have `test = false`, and ignores a --test beside it.
clippy_all() { # OPTION...
  cargo clippy "${with_tests[@]}" --all-targets "$@"
  cargo clippy "${with_tests[@]}" --test system "$@"
}

target_dir() { echo "${CARGO_TARGET_DIR:-$top/target}"; }

# Everything that cargo needs, and RocksDB from scripts/rocksdb-library. Cargo compiles RocksDB anew whenever these variables change, so what is
# built with them has a folder of its own. --trial: as scripts/rocksdb-library has it.
need_build() { # [--trial]
  need_packages "${build_packages[@]}"
  need_rust
  [[ $(target_dir) == */prebuilt ]] || CARGO_TARGET_DIR=$(target_dir)/prebuilt
  export CARGO_TARGET_DIR
  [ -z "${ROCKSDB_LIB_DIR:-}" ] || return 0
  ROCKSDB_LIB_DIR=$("$top/scripts/rocksdb-library" "$@")
  export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
}

# Sees to it that CAIRN_BIN is a program: the one that it names already, or a release build of this checkout.
need_program() {
  [ -z "${CAIRN_BIN:-}" ] || return 0
  step "Building the program"
  need_build
  (cd "$top" && cargo build --release --locked --package cairn >&2)
  CAIRN_BIN=$(target_dir)/release/cairn
  export CAIRN_BIN
  step_done
}

# The same with the program of scripts/quickstart and of the short list of tests, which is built sooner and is slower.
need_trial_program() {
  [ -z "${CAIRN_BIN:-}" ] || return 0
  step "Building the program"
  need_build --trial
  (cd "$top" && cargo build "${for_trial[@]}" --package cairn >&2)
  CAIRN_BIN=$(target_dir)/trial/cairn
  export CAIRN_BIN
  step_done
}

# Version and commit of each release that this checkout descends from, a line each, the newest last. The first two have no tags.
releases() {
  echo "0.1.0 3dc83728fe7ca835979e01546ef8509e27165097"
  echo "0.2.0 71cbad2261e964c6bb23519f3faf8454b1f022ec"
  git -C "$top" tag --list 'v[0-9]*' --merged HEAD --sort=version:refname --format='%(refname:short) %(*objectname)' | cut -c 2-
}

# After need_build: names the program of each release, as in CAIRN_RELEASE_0_2_0, and the newest in CAIRN_RELEASE_LAST. Each is built once for a machine.
need_releases() {
  local all version commit program
  all=$(releases)
  while read -r version commit; do
    program=$cache/release-$version-${commit:0:12}/cairn
    [ -x "$program" ] || build_release "$version" "$commit" "$program" < /dev/null
    export "CAIRN_RELEASE_${version//./_}=$program" CAIRN_RELEASE_LAST="$program"
  done <<< "$all"
}

build_release() { # VERSION COMMIT PROGRAM
  git -C "$top" cat-file -e "$2^{commit}" 2> /dev/null || fail "this clone lacks the commit of release $1; type: git fetch --unshallow"
  step "The program of release $1, once for this machine"
  (
    # One target directory for all releases, which share most of their libraries.
    CARGO_TARGET_DIR=$(target_dir)/releases
    rm -rf "$CARGO_TARGET_DIR/source"
    mkdir -p "$CARGO_TARGET_DIR/source" "$(dirname "$3")"
    cd "$CARGO_TARGET_DIR/source" || exit
    git -C "$top" archive "$2" | tar --extract --touch
    # With the RocksDB of its own Cargo.lock, which takes long if it is another one than today's.
    cmp -s <(grep -A1 '^name = "librocksdb-sys"' Cargo.lock) <(grep -A1 '^name = "librocksdb-sys"' "$top/Cargo.lock") ||
      unset ROCKSDB_LIB_DIR ROCKSDB_STATIC
    cargo build --release --locked --package cairn >&2
    cp "$CARGO_TARGET_DIR/release/cairn" "$3.new"
    mv "$3.new" "$3"
  )
  step_done
}

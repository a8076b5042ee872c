//! What the scripts tell the suites through the environment.

use anyhow::{Context as _, Result, ensure};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// How much a suite does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// `scripts/test`, and CI.
    Short,
    /// `scripts/test --full`.
    Full,
    /// A round of `scripts/nightly`.
    Campaign,
}

/// How much is asked for.
pub fn effort() -> Effort {
    let set = |name| variable(name).is_some();
    match (set("CAIRN_CAMPAIGN"), set("CAIRN_SHORT")) {
        (true, _) => Effort::Campaign,
        (_, true) => Effort::Short,
        _ => Effort::Full,
    }
}

/// One of three numbers, by effort.
pub fn by_effort<T>(short: T, full: T, campaign: T) -> T {
    match effort() {
        Effort::Short => short,
        Effort::Full => full,
        Effort::Campaign => campaign,
    }
}

/// The seed of everything random in a suite; the same one repeats its choices, not the timing of processes. Printed, so that a
/// failure can be repeated with `CAIRN_SEED`.
pub fn seed() -> u64 {
    let given = std::env::var("CAIRN_SEED").ok().and_then(|text| text.parse().ok());
    let seed = given.unwrap_or(20_261_123);
    println!("CAIRN_SEED={seed}");
    seed
}

/// An error in the short list of tests, which must pass without root, also where it happens to have it.
pub fn need_root(purpose: &str) -> Result<()> {
    ensure!(effort() != Effort::Short, "{purpose} need root: name this test in tests/full-only.txt");
    ensure!(rustix::process::geteuid().is_root(), "{purpose} need root");
    Ok(())
}

/// The program under test: `CAIRN_BIN`, or the one that cargo built beside this test.
pub fn program() -> Result<PathBuf> {
    if let Some(path) = variable("CAIRN_BIN") {
        return existing(Path::new(&path));
    }
    // target/PROFILE/deps/system-HASH
    let own = std::env::current_exe().context("where this test is")?;
    existing(&own.parent().and_then(Path::parent).context("the target folder")?.join("cairn"))
}

/// The program with seeded bugs: `CAIRN_SEEDED_BIN`.
pub fn seeded_program() -> Result<PathBuf> {
    of_the_full_list("CAIRN_SEEDED_BIN")
}

/// The program of a release such as `0.2.0`: `CAIRN_RELEASE_0_2_0`.
pub fn release_program(version: &str) -> Result<PathBuf> {
    of_the_full_list(&format!("CAIRN_RELEASE_{}", version.replace('.', "_")))
}

/// The program of the newest release: `CAIRN_RELEASE_LAST`.
pub fn last_release_program() -> Result<PathBuf> {
    release_program("LAST")
}

fn of_the_full_list(name: &str) -> Result<PathBuf> {
    let advice = "`scripts/test --full` builds that program; a test that needs it is named in tests/full-only.txt";
    existing(Path::new(&variable(name).with_context(|| format!("{name} is not set: {advice}"))?))
}

fn existing(path: &Path) -> Result<PathBuf> {
    path.canonicalize().with_context(|| format!("there is no program {}; scripts/test builds it", path.display()))
}

fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

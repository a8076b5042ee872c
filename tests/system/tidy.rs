//! The form of the tree: what rustfmt and clippy do not look at.

use cairn_common::seam::SEEDED_BUGS;
use cairn_common::telemetry::Metric;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Every file of the project, as git knows them.
fn files() -> Vec<PathBuf> {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let output = Command::new("git")
        .arg("-C")
        .arg(top)
        .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let names = String::from_utf8(output.stdout).unwrap();
    let files = names.split('\0').filter(|name| !name.is_empty()).map(|name| top.join(name));
    files.filter(|path| path.exists()).collect()
}

fn sources() -> Vec<(PathBuf, String)> {
    let is_rust = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "rs");
    let read = |path: PathBuf| (path.clone(), std::fs::read_to_string(path).unwrap());
    let sources: Vec<_> = files().into_iter().filter(is_rust).map(read).collect();
    assert!(sources.len() > 50, "{} sources are too few to be all", sources.len());
    sources
}

#[test]
fn every_module_says_what_it_is_for() {
    // What a module of unit tests is for stands in its parent.
    let is_unit_test = |path: &Path| {
        let mut below_src = path.iter().skip_while(|part| *part != "src");
        below_src.any(|part| part == "tests" || part == "tests.rs")
    };
    let silent: Vec<_> = sources()
        .into_iter()
        .filter(|(path, text)| !text.starts_with("//!") && !is_unit_test(path))
        .map(|(path, _)| path)
        .collect();
    assert!(silent.is_empty(), "without //! in their first line: {silent:#?}");
}

#[test]
fn nothing_is_left_for_later() {
    // Put together, so that this file does not find itself.
    let marks = [concat!("todo", "!("), concat!("unimplemented", "!("), concat!("FIX", "ME"), concat!("#[ig", "nore")];
    for (path, text) in sources() {
        for mark in marks {
            assert!(!text.contains(mark), "{} has {mark}", path.display());
        }
    }
}

/// A file that no module declares is never compiled, and its tests pass by not existing.
#[test]
fn every_rust_file_is_compiled() {
    let sources = sources();
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap_or_default();
    let declares = |text: &str, name: &str| {
        text.lines().any(|line| {
            let by_attribute = line.starts_with("#[cfg_attr(") && line.contains(&format!("path = \"{name}.rs\""));
            by_attribute || (line.ends_with(&format!("mod {name};")) && !line.contains("//"))
        })
    };
    let is_compiled = |path: &Path| {
        let package = path.ancestors().find(|directory| directory.join("Cargo.toml").exists()).unwrap();
        let inside = path.strip_prefix(package).unwrap();
        let is_found_by_cargo = matches!(
            inside.iter().map(|part| part.to_str().unwrap()).collect::<Vec<_>>()[..],
            ["build.rs"]
                | ["src", "lib.rs" | "main.rs"]
                | ["benches" | "examples" | "tests", _]
                | ["benches" | "examples" | "tests", _, "main.rs"]
        );
        let module = if path.ends_with("mod.rs") { path.parent().unwrap() } else { path };
        let name = module.file_stem().unwrap().to_str().unwrap();
        is_found_by_cargo
            || read(package.join("Cargo.toml")).contains(&format!("path = {inside:?}"))
            || ["mod.rs", "lib.rs", "main.rs"].iter().any(|parent| declares(&read(module.with_file_name(parent)), name))
    };
    let forgotten: Vec<_> = sources.iter().map(|(path, _)| path).filter(|path| !is_compiled(path)).collect();
    assert!(forgotten.is_empty(), "declare these in their parent module, or as targets in Cargo.toml: {forgotten:#?}");
}

/// scripts/test runs what `cargo test` does, and this program by its name.
#[test]
fn cargo_runs_every_test_target_but_this_one() {
    let manifests =
        files().into_iter().filter(|path| path.ends_with("Cargo.toml") && !path.ends_with("fuzz/Cargo.toml"));
    let mut left_out = Vec::new();
    for manifest in manifests {
        let text = std::fs::read_to_string(manifest).unwrap();
        let tests = text.split("\n[").filter(|table| table.starts_with("[test]]") && table.contains("\ntest = false"));
        left_out.extend(tests.map(|table| table.lines().find(|line| line.starts_with("name")).unwrap().to_owned()));
    }
    assert_eq!(left_out, ["name = \"system\""]);
}

#[test]
fn pytest_finds_every_python_test() {
    let is_found = |path: &Path| {
        path.parent().unwrap().ends_with("tests/clients")
            && path.file_name().unwrap().to_str().unwrap().starts_with("test_")
    };
    for path in files().into_iter().filter(|path| path.extension().is_some_and(|extension| extension == "py")) {
        let has_tests = std::fs::read_to_string(&path).unwrap().lines().any(|line| line.starts_with("def test_"));
        assert!(!has_tests || is_found(&path), "nothing runs {}: name it tests/clients/test_NAME.py", path.display());
    }
}

#[test]
fn every_promise_has_tests_in_the_short_list() {
    let (sources, files) = (sources(), files());
    let read = |name: &str| std::fs::read_to_string(files.iter().find(|path| path.ends_with(name)).unwrap()).unwrap();
    let (promises, table, full_only) =
        (read("docs/semantics.md"), read("docs/invariants.md"), read("tests/full-only.txt"));
    let promises: Vec<_> = promises.lines().filter_map(|line| line.strip_prefix("**P")?.split(' ').next()).collect();
    assert!(promises.len() >= 7, "{promises:?}");
    for number in promises {
        let row = table.lines().find(|line| line.starts_with(&format!("| P{number} ")));
        let cell = row.and_then(|row| row.split('|').nth(2)).unwrap_or_default();
        let tests: Vec<&str> = cell.split('`').skip(1).step_by(2).collect();
        assert!(!tests.is_empty(), "docs/invariants.md names no test of P{number}");
        for test in tests {
            let function = format!("fn {}()", test.rsplit("::").next().unwrap());
            assert!(sources.iter().any(|(_, text)| text.contains(&function)), "P{number}: there is no test {test}");
            let is_left_out = full_only.lines().any(|line| !line.is_empty() && test.starts_with(line));
            assert!(!is_left_out, "P{number}: tests/full-only.txt takes {test} out of the short list");
        }
    }
}

#[test]
fn scripts_can_be_run() {
    use std::os::unix::fs::PermissionsExt as _;
    for path in files() {
        let text = std::fs::read(&path).unwrap_or_default();
        if text.starts_with(b"#!") {
            let mode = path.metadata().unwrap().permissions().mode();
            assert!(mode & 0o111 != 0, "{} begins with #! and cannot be run", path.display());
        }
    }
}

#[test]
fn every_metric_that_is_counted_is_described() {
    let mut counted = 0;
    for (path, text) in sources() {
        for kind in ["counter", "gauge", "histogram"] {
            let call = format!("{kind}!(");
            let names =
                text.split(&call).skip(1).filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next());
            for name in names.filter(|name| name.starts_with("cairn_")) {
                let is_known = Metric::find(name).is_some();
                assert!(is_known, "{}: {name} is not in common/src/telemetry/mod.rs", path.display());
                counted += 1;
            }
        }
    }
    assert!(counted > 30, "{counted}");
}

#[test]
fn every_seeded_bug_is_in_the_program_and_caught_by_a_test() {
    let mut sources = sources();
    sources.push(("tests/drill/bugs.py".into(), include_str!("../drill/bugs.py").to_owned()));
    for bug in SEEDED_BUGS {
        let (call, name) = (format!("seeded_bug(\"{bug}\")"), format!("\"{bug}\""));
        let is_test = |path: &Path| path.iter().any(|part| part == "tests" || part == "tests.rs");
        assert!(sources.iter().any(|(path, text)| !is_test(path) && text.contains(&call)), "{bug} is nowhere");
        assert!(sources.iter().any(|(path, text)| is_test(path) && text.contains(&name)), "no test catches {bug}");
    }
}

/// The top-level modules of the gateway, lowest first. Each may import only from earlier rows, so there is no cycle.
const GATEWAY_LAYERS: &[&[&str]] = &[
    // What all share.
    &[
        "api",
        "caching",
        "checksum",
        "http_date",
        "limits",
        "named_keys",
        "request_facts",
        "request_ids",
        "shares",
        "testing",
    ],
    &["bucket_cache", "conditions", "credentials", "made_private", "options", "request_metrics"],
    &["context"],
    // Features, each with its own state.
    &["cors", "federation", "import", "ownership", "sse", "upload", "website"],
    &["bucket_log", "copy", "old_store", "reading"],
    &["access_log"],
    &["features"],
    // Protocols, and what puts all together.
    &["native", "s3"],
    &["fuzzing", "gateway"],
];

/// The items of the crate's root that a source names outside its comments. `depth`: how far its module is below the root.
fn named_in_root(text: &str, depth: usize) -> Vec<String> {
    let (mut code, mut is_in_inline_module) = (String::new(), false);
    for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
        is_in_inline_module = line != "}" && (is_in_inline_module || line.starts_with("mod ") && line.ends_with('{'));
        code += &line.replace(&"super::".repeat(depth + usize::from(is_in_inline_module)), "crate::");
    }
    let first_name = |path: &str| path.trim_start().chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
    let mut names = Vec::new();
    for path in code.split("crate::").skip(1) {
        if !path.starts_with('{') {
            names.push(first_name(path));
            continue;
        }
        let mut open = 0;
        for (at, letter) in path.char_indices() {
            open += i32::from(letter == '{') - i32::from(letter == '}');
            match (open, letter) {
                (0, _) => break,
                (1, '{' | ',') if !path[at + 1..].trim_start().starts_with('}') => {
                    names.push(first_name(&path[at + 1..]))
                }
                _ => {}
            }
        }
    }
    names
}

#[test]
fn imports_are_found_however_they_are_written() {
    let text = "//! [`crate::doc`]\nuse crate::{\n    a::{self, X},\n    b,\n};\nuse super::super::c;\nuse super::sibling;\n\
                fn f() { crate::d::g() }\nmod tests {\n    use super::super::sibling;\n    use super::super::super::e;\n}\n";
    assert_eq!(named_in_root(text, 2), ["a", "b", "c", "d", "e"]);
}

#[test]
fn the_modules_of_the_gateway_import_only_from_lower_layers() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("client/gateway/src");
    let layer = |module: &str| GATEWAY_LAYERS.iter().position(|row| row.contains(&module));
    let (mut modules, mut upwards) = (BTreeSet::new(), Vec::new());
    for (path, text) in sources() {
        let Some(inside) = path.strip_prefix(&root).ok().filter(|inside| *inside != Path::new("lib.rs")) else {
            continue;
        };
        let module = inside.iter().next().unwrap().to_str().unwrap().trim_end_matches(".rs").to_owned();
        let own = layer(&module).unwrap_or_else(|| panic!("give {module} a place in GATEWAY_LAYERS"));
        let depth = inside.iter().count() - usize::from(inside.ends_with("mod.rs"));
        for name in named_in_root(&text, depth) {
            // What is no module is an item of lib.rs, which is above all.
            if name != module && layer(&name).is_none_or(|other| other >= own) {
                upwards.push(format!("{} imports crate::{name}", inside.display()));
            }
        }
        modules.insert(module);
    }
    assert!(upwards.is_empty(), "move what these need to a lower layer, or hand it down in gateway.rs: {upwards:#?}");
    assert_eq!(modules.len(), GATEWAY_LAYERS.concat().len(), "GATEWAY_LAYERS names more than {modules:?}");
}

#[test]
fn nothing_below_client_depends_on_the_servers() {
    let top = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    // Cargo.lock has the real names, and the dependencies of tests and build scripts too.
    let lock = std::fs::read_to_string(top.join("Cargo.lock")).unwrap();
    let name_in = |text: &str| text.lines().find_map(|line| line.strip_prefix("name = ")).unwrap().to_owned();
    let dependencies = |name: &str| {
        let package = lock.split("[[package]]").skip(1).find(|package| name_in(package) == name).unwrap();
        package.lines().filter(|line| line.starts_with(" \"cairn")).map(|line| line.trim_matches([' ', ',']).to_owned())
    };
    let manifests =
        files().into_iter().filter(|path| path.starts_with(top.join("client")) && path.ends_with("Cargo.toml"));
    let mut reached: Vec<_> = manifests.map(|path| name_in(&std::fs::read_to_string(path).unwrap())).collect();
    let mut next = 0;
    while let Some(name) = reached.get(next).cloned() {
        for dependency in dependencies(&name) {
            let is_server = ["\"cairn-master\"", "\"cairn-chunkserver\""].contains(&dependency.as_str());
            assert!(!is_server, "{name} depends on {dependency}; only the binary and tests/ know the servers");
            if !reached.contains(&dependency) {
                reached.push(dependency);
            }
        }
        next += 1;
    }
    assert!(reached.iter().any(|name| name == "\"cairn-common\""), "dependencies were not followed: {reached:?}");
}

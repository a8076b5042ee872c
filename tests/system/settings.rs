//! A server that refuses a setting says where it is set.

use cairn_tests::cluster::new_folder;
use cairn_tests::settings::program;
use std::process::Command;

#[test]
fn an_error_about_a_flag_names_the_variable_or_the_file_that_has_set_it() {
    let folder = new_folder().unwrap();
    std::fs::write(folder.join("cairn.toml"), "weight = 0\nname = \"sound\"\n").unwrap();
    let refused = |flags: &[&str], variables: &[(&str, &str)]| {
        let mut command = Command::new(program().unwrap());
        command.current_dir(&folder).env_clear().envs(variables.iter().copied());
        let ended = command.args(["server", "--data", "data"]).args(flags).output().unwrap();
        let said = String::from_utf8(ended.stderr).unwrap();
        let origins = said.lines().filter(|line| line.contains(" is set ")).map(str::trim);
        (ended.status.code().unwrap(), Vec::from_iter(origins).join("\n"))
    };
    let (by_variable, in_file) = ("--weight is set by the variable CAIRN_WEIGHT", "--weight is set in cairn.toml");
    for (flags, variables, code, origin) in [
        (&[][..], &[("CAIRN_WEIGHT", "0"), ("CAIRN_ZONE", "sound")][..], 1, by_variable),
        (&[], &[("CAIRN_WEIGHT", "three")], 2, by_variable),
        (&["--config", "cairn.toml"], &[], 1, in_file),
        (&[], &[("CAIRN_CONFIG", "cairn.toml"), ("CAIRN_WEIGHT", "")], 1, in_file),
        (&["--config", "cairn.toml"], &[("CAIRN_WEIGHT", "0")], 1, by_variable),
        (&["--config", "cairn.toml", "--weight=0"], &[("CAIRN_WEIGHT", "3")], 1, ""),
        (&["--weight", "three"], &[("CAIRN_WEIGHT", "3")], 2, ""),
    ] {
        assert_eq!(refused(flags, variables), (code, origin.to_owned()), "{flags:?} {variables:?}");
    }
    std::fs::remove_dir_all(&folder).unwrap();
}

#[test]
fn a_server_ends_after_an_error_in_settings_from_a_named_pipe() {
    let folder = new_folder().unwrap();
    let script = r#"mkfifo pipe; echo 'weight = 0' > pipe & timeout 60 "$0" server --data data --config pipe"#;
    let mut shell = Command::new("sh");
    let ended = shell.current_dir(&folder).args(["-c", script]).arg(program().unwrap()).output().unwrap();
    assert!(
        ended.status.code() == Some(1) && String::from_utf8_lossy(&ended.stderr).contains("--weight 0"),
        "{ended:?}"
    );
    std::fs::remove_dir_all(&folder).unwrap();
}

#[test]
fn a_secret_in_place_of_its_file_is_not_shown() {
    let secrets = ["key:hush/hush".to_owned(), "hush".repeat(100)];
    let variables = ["CAIRN_KMS_KEYS", "CAIRN_JOIN_TOKEN", "CAIRN_TLS_KEY"];
    for (variable, secret) in variables.into_iter().flat_map(|variable| secrets.iter().map(move |it| (variable, it))) {
        let folder = new_folder().unwrap();
        let mut command = Command::new(program().unwrap());
        command.current_dir(&folder).env_clear().env(variable, secret);
        command.envs((variable == "CAIRN_TLS_KEY").then_some(("CAIRN_TLS_CERT", "/dev/null")));
        command.args(["chunkserver", "--data", "data", "--listen", "127.0.0.1:0", "--join", "http://127.0.0.1:1"]);
        let ended = command.output().unwrap();
        let said = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
        assert!(!ended.status.success() && said.contains(variable) && !said.contains("hush"), "{said}");
        assert!(said.contains("Give the path of a file"), "{said}");
        std::fs::remove_dir_all(&folder).unwrap();
    }
}

#[test]
fn a_cluster_key_in_place_of_its_file_is_not_shown() {
    let (folder, key) = (new_folder().unwrap(), "5ec2e7".repeat(10));
    let mut command = Command::new(program().unwrap());
    command.current_dir(&folder).env_clear().args(["master", "restore", "--data", "data", "--cluster-key", &key]);
    let ended = command.args(["--from-chunkservers", "http://127.0.0.1:1"]).output().unwrap();
    let said = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
    assert!(!ended.status.success() && said.contains("Give the path of a file") && !said.contains(&key), "{said}");
    std::fs::remove_dir_all(&folder).unwrap();
}

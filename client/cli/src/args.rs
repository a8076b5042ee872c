//! The command line of the client: verbs and the flags that all of them share.

use crate::commands::{
    admin, assume, bench, bucket, cat, checksum, completion, console, cp, diff, doctor, du, find, fork, get, import,
    locate, log, login, ls, mb, mv, presign, profile, put, rb, restore, rm, s3_config, shares, snap, stat, sync, tags,
    tree, uploads, verify, version, versions, watch, whoami,
};
use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputArgs;
use crate::overview;
use crate::profile::ConnectionArgs;
use crate::time_spec::TimeSpec;
use crate::transfer::Tally;
use crate::units::parse_size;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use std::ffi::OsString;
use std::time::Duration;

const ABOUT: &str = "Cairn: files in buckets, sharded, replicated, verified";

const AFTER: &str = "\
Servers: cairn server | master | chunkserver | gateway (each has --help)

Addresses: cairn://[PROFILE@]BUCKET/KEY. In put, get, cp and mv a bare path is local and - is standard input or output; \
elsewhere BUCKET/KEY does as well. A destination that ends with a slash means \"into\". ls, find, du, get, cp, mv, rm and \
verify take patterns: 'cairn://BUCKET/2024/*.jpg', quoted.

Exit codes: 0 done, 1 other, 2 usage, 3 network (try again), 4 access denied, 5 not found, 6 conflict, 7 unsupported, \
8 some items failed, 9 integrity check failed, 10 no space, 130 interrupted";

/// Columns of the help on a terminal that has more.
const HELP_WIDTH_MAX: usize = 110;

/// Maximum number of concurrent items.
const JOBS_MAX: u16 = 256;

fn parse_rate(text: &str) -> Result<u64, String> {
    match parse_size(text)? {
        0 => Err("nothing would ever move".to_owned()),
        rate => Ok(rate),
    }
}

/// The client's command line.
#[derive(Parser, Debug)]
#[command(name = "cairn", version, about = ABOUT, after_help = AFTER, max_term_width = HELP_WIDTH_MAX)]
#[command(subcommand_required = true, arg_required_else_help = true)]
pub(crate) struct Cli {
    /// Which cluster, and which credentials.
    #[command(flatten)]
    pub(crate) connection: ConnectionArgs,
    /// What is printed.
    #[command(flatten)]
    pub(crate) output: OutputArgs,
    /// Number of files to process in parallel; without it, put, get and sync take up to 384 small ones [default: 8]
    #[arg(short, long, global = true, value_name = "N")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(JOBS_MAX)))]
    pub(crate) jobs: Option<u16>,
    /// Limit file transfers to this many bytes per second in total: 50M, 512K
    #[arg(long, global = true, value_name = "SIZE", value_parser = parse_rate)]
    pub(crate) limit_rate: Option<u64>,
    /// Take addresses literally: `*` and `?` are part of keys
    #[arg(long, global = true)]
    pub(crate) literal: bool,
    /// How arguments were read that may have been meant otherwise.
    #[arg(skip)]
    pub(crate) remarks: Vec<String>,
    /// What to do.
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

/// What to do.
#[derive(Subcommand, Debug)]
pub(crate) enum Verb {
    /// Create buckets
    Mb(mb::MbArgs),
    /// Remove empty buckets
    Rb(rb::RbArgs),
    /// Show or change bucket settings
    #[command(subcommand)]
    Bucket(bucket::BucketVerb),
    /// List buckets or their contents
    Ls(ls::LsArgs),
    /// Show all details of files or buckets
    Stat(stat::StatArgs),
    /// Store local files
    Put(put::PutArgs),
    /// Download files; each appears complete under its name or not at all
    Get(get::GetArgs),
    /// Store standard input; the same as put - ADDRESS
    Pipe(put::PipeArgs),
    /// Write files to standard output
    Cat(cat::CatArgs),
    /// Write the beginning of files to standard output
    Head(cat::HeadArgs),
    /// Copy files within Cairn, without moving their bytes
    Cp(cp::CpArgs),
    /// Move files within Cairn, without moving their bytes
    Mv(mv::MvArgs),
    /// Remove files
    Rm(rm::RmArgs),
    /// Restore files to an earlier state
    Restore(restore::RestoreArgs),
    /// Undo the last change, or all changes since a time
    Undo(restore::UndoArgs),
    /// Show the change history of a bucket
    Log(log::LogArgs),
    /// Create a bucket as a fork of another; no data is copied
    Fork(fork::ForkArgs),
    /// Show changes in a bucket as they happen, until interrupted
    ///
    /// It survives the loss of masters, and ends with exit code 5 if the bucket's history no longer reaches back to its
    /// position.
    Watch(watch::WatchArgs),
    /// List the versions of files
    Versions(versions::VersionsArgs),
    /// Show or replace the tags of a file
    Tags(tags::TagsArgs),
    /// Manage snapshots of buckets
    #[command(subcommand)]
    Snap(snap::SnapVerb),
    /// Sum up sizes
    Du(du::DuArgs),
    /// Find files by name, size and age
    Find(find::FindArgs),
    /// Show directories and files as a tree
    Tree(tree::OutlineArgs),
    /// Synchronize one tree to another, transferring only what differs
    Sync(sync::SyncArgs),
    /// Import buckets from another S3 store, with their metadata and settings
    ///
    /// See docs/import.md.
    Import(Box<import::ImportCommand>),
    /// Show the differences between two trees
    Diff(diff::DiffArgs),
    /// Read stored files in full and check every byte
    Verify(verify::VerifyArgs),
    /// Show checksums of local or stored files
    Checksum(checksum::ChecksumArgs),
    /// Create a presigned URL to download or upload one file without an access key
    #[command(visible_alias = "share")]
    Presign(presign::PresignArgs),
    /// Manage links to files and directories that can be listed and revoked
    #[command(subcommand)]
    Shares(shares::SharesVerb),
    /// Manage unfinished multipart uploads
    #[command(subcommand)]
    Uploads(uploads::UploadsVerb),
    /// Print settings for S3 clients
    S3Config(s3_config::S3ConfigArgs),
    /// Check an access key at a cluster's address, and save both as the current profile
    ///
    /// It asks for the key, or reads --key-file or standard input. The profile is named by --profile, or else like the host. All verbs
    /// then work through this address alone. With --provider it gets a temporary key: for a name and a password, or for a sign-in in a
    /// browser.
    Login(login::LoginArgs),
    /// Open the console in a browser, signed in
    Console(console::ConsoleArgs),
    /// Show the access key that is in use
    Whoami(whoami::WhoamiArgs),
    /// Get a temporary access key, with the rights of a role or with your own
    ///
    /// See docs/identities.md.
    Assume(assume::AssumeArgs),
    /// Manage profiles: named clusters in the configuration file
    #[command(subcommand)]
    Profile(profile::ProfileVerb),
    /// Diagnose problems and suggest fixes
    ///
    /// It probes every known master, chunkserver and API. It reports those with nothing listening, no response, the
    /// wrong service at the address, a certificate that is untrusted or for other names, or clock skew. Then it checks
    /// whether the key is accepted and what it can see. With an admin key it also reports unresponsive nodes, and full
    /// or failed disks.
    Doctor,
    /// Benchmark an S3 endpoint or the cluster
    Bench(bench::BenchArgs),
    /// Print a script that completes verbs and options in a shell
    ///
    /// It does not complete names of buckets and keys: every press of a key would read credentials and wait for a
    /// cluster.
    // And the part of clap_complete that could is marked unstable.
    Completion(completion::CompletionArgs),
    /// Show which nodes hold the chunks of a file
    Where(locate::LocateArgs),
    /// Administer the cluster
    #[command(subcommand)]
    Admin(admin::AdminVerb),
    /// Show the version
    Version,
}

impl Cli {
    /// Reads a command line. Beside it: the name of its verb, as the summary shows it, and whether nothing is to be changed.
    pub(crate) fn read(
        arguments: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    ) -> Result<(Cli, &'static str, bool), clap::Error> {
        let arguments: Vec<OsString> = arguments.into_iter().map(Into::into).collect();
        let mut command = Cli::command();
        if overview::is_wanted(&arguments) {
            command = overview::with_overview(command, HELP_WIDTH_MAX);
        }
        let matches = command.try_get_matches_from_mut(arguments)?;
        let (mut names, mut verb) = (Vec::new(), &matches);
        while let Some((name, below)) = verb.subcommand() {
            names.push(name);
            verb = below;
        }
        let dry_run = matches!(verb.try_get_one::<bool>("dry_run"), Ok(Some(true)));
        let cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
        let remarks = ages_without_unit(verb);
        if matches!(cli.verb, Verb::Rm(_)) && !remarks.is_empty() {
            return Err(command.error(
                clap::error::ErrorKind::ValueValidation,
                "rm takes an age only with its unit, such as 30d or 30s",
            ));
        }
        // A process reads one command line.
        Ok((Cli { remarks, ..cli }, names.join(" ").leak(), dry_run))
    }
}

/// A remark on each age that is a bare number. It is seconds here, and days for find and mc.
fn ages_without_unit(verb: &ArgMatches) -> Vec<String> {
    let remark = |id: &str| {
        let is_age = matches!(verb.try_get_one::<Duration>(id), Ok(Some(_)))
            || matches!(verb.try_get_one::<TimeSpec>(id), Ok(Some(TimeSpec::Ago(_))));
        let text = is_age.then(|| verb.get_raw(id))??.next()?.to_str()?;
        let number = text.parse::<u64>().ok().filter(|number| *number > 0)?;
        Some(format!("--{} {number} is read as {number} seconds; for days write {number}d", id.replace('_', "-")))
    };
    verb.ids().filter_map(|id| remark(id.as_str())).collect()
}

impl Verb {
    /// Does it.
    pub(crate) async fn run(self, session: &CommandContext) -> Result<Tally, Failure> {
        match self {
            Verb::Mb(args) => mb::run(session, args).await,
            Verb::Rb(args) => rb::run(session, args).await,
            Verb::Bucket(verb) => bucket::run(session, verb).await,
            Verb::Ls(args) => ls::run(session, args).await,
            Verb::Stat(args) => stat::run(session, args).await,
            Verb::Put(args) => put::run(session, args).await,
            Verb::Get(args) => get::run(session, args).await,
            Verb::Pipe(args) => put::run(session, args.into()).await,
            Verb::Head(args) => cat::head(session, args).await,
            Verb::Cat(args) => cat::run(session, args).await,
            Verb::Cp(args) => cp::run(session, args).await,
            Verb::Mv(args) => mv::run(session, args).await,
            Verb::Rm(args) => rm::run(session, args).await,
            Verb::Restore(args) => restore::run(session, args).await,
            Verb::Undo(args) => restore::undo(session, args).await,
            Verb::Log(args) => log::run(session, args).await,
            Verb::Fork(args) => fork::run(session, args).await,
            Verb::Watch(args) => watch::run(session, args).await,
            Verb::Versions(args) => versions::run(session, &args).await,
            Verb::Tags(args) => tags::run(session, args).await,
            Verb::Shares(verb) => shares::run(session, verb).await,
            Verb::Console(args) => console::run(session, &args).await,
            Verb::Whoami(args) => whoami::run(session, &args).await,
            Verb::Assume(args) => assume::run(session, args).await,
            Verb::Snap(verb) => snap::run(session, verb).await,
            Verb::Du(args) => du::run(session, args).await,
            Verb::Where(args) => locate::run(session, args).await,
            Verb::Find(args) => find::run(session, args).await,
            Verb::Tree(args) => tree::run(session, args).await,
            Verb::Sync(args) => sync::run(session, args).await,
            Verb::Import(args) => import::run(session, *args).await,
            Verb::Diff(args) => diff::run(session, args).await,
            Verb::Verify(args) => verify::run(session, args).await,
            Verb::Checksum(args) => checksum::run(session, args).await,
            Verb::Presign(args) => presign::run(session, &args).await,
            Verb::Uploads(verb) => uploads::run(session, verb).await,
            Verb::S3Config(args) => s3_config::run(session, &args).await,
            Verb::Login(args) => login::run(session, args).await,
            Verb::Profile(verb) => profile::run(session, verb),
            Verb::Doctor => doctor::run(session).await,
            Verb::Bench(args) => bench::run(session, args).await,
            Verb::Completion(args) => completion::run(session, &args, Cli::command()),
            Verb::Admin(verb) => admin::run(session, verb).await,
            Verb::Version => version::run(session),
        }
    }

    /// Whether the bytes of a file go to standard output.
    pub(crate) fn body_on_stdout(&self) -> bool {
        match self {
            Verb::Cat(_) | Verb::Head(_) => true,
            Verb::Get(args) => args.to_stdout(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_without_a_unit_is_remarked() {
        let remarks = |line: &str| Cli::read(line.split(' ')).unwrap().0.remarks;
        assert_eq!(
            remarks("cairn find b --older 30 --larger 5"),
            ["--older 30 is read as 30 seconds; for days write 30d"]
        );
        assert_eq!(remarks("cairn bucket set b --history 7").len(), 1);
        assert!(remarks("cairn rm -r b/a --older 30d --newer 0 -j 4").is_empty());
        assert!(Cli::read("cairn rm -r b/a --older 30".split(' ')).is_err());
    }

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    /// Verbs that change nothing in a cluster, nor in files that were there; every other one has a dry run.
    const READING: &[&str] = &[
        "admin account ls",
        "admin audit",
        "admin audit-log",
        "admin explain",
        "admin user ls",
        "admin user show",
        "admin group ls",
        "admin group show",
        "admin role ls",
        "admin role show",
        "admin policy ls",
        "admin policy show",
        "admin provider ls",
        "admin provider show",
        "admin damaged",
        "admin figures",
        "admin backup",
        "admin certificate ls",
        "admin cluster-key ca",
        "admin cluster-key status",
        "admin key ls",
        "admin master ls",
        "admin node ls",
        "admin rebalance status",
        "admin code status",
        "admin collect status",
        "admin status",
        "admin upgrade status",
        "admin webhook ls",
        // Its own objects alone.
        "bench",
        "bucket info",
        "cat",
        "checksum",
        "completion",
        "console",
        "diff",
        "doctor",
        "du",
        "find",
        "head",
        "import status",
        "log",
        "ls",
        "presign",
        "profile ls",
        "s3-config",
        "shares ls",
        "snap diff",
        "snap ls",
        "stat",
        "tree",
        "uploads ls",
        "verify",
        "version",
        "versions",
        "watch",
        "where",
        "whoami",
    ];

    /// All verbs that do something, with the words before them.
    fn verbs(command: &clap::Command, before: &str) -> Vec<(String, clap::Command)> {
        let below = command.get_subcommands().filter(|verb| verb.get_name() != "help");
        below
            .flat_map(|verb| {
                let name = format!("{before}{}", verb.get_name());
                match verb.has_subcommands() {
                    true => verbs(verb, &format!("{name} ")),
                    false => vec![(name, verb.clone())],
                }
            })
            .collect()
    }

    /// A command line with everything that the verb may require.
    fn least(name: &str, verb: &clap::Command) -> Vec<String> {
        let mut words: Vec<String> = ["cairn"].into_iter().chain(name.split(' ')).map(str::to_owned).collect();
        // Some values without a name are required unless an option is given.
        for argument in verb.get_arguments().filter(|argument| argument.is_required_set() || argument.is_positional()) {
            let count = argument.get_num_args().map_or(1, |range| range.min_values().max(1));
            let named = argument.get_long().map(|long| format!("--{long}"));
            let known = argument.get_possible_values();
            // What is a number, a name and a path alike.
            let any = if name == "admin code set" { "auto" } else { "5" };
            let value = known.first().map_or(any, |value| value.get_name()).to_owned();
            words.extend(named);
            words.extend(std::iter::repeat_n(value, count));
        }
        words
    }

    #[test]
    fn every_verb_that_changes_something_has_a_dry_run_and_every_verb_has_json() {
        let verbs = verbs(&Cli::command(), "");
        assert!(READING.iter().all(|name| verbs.iter().any(|(known, _)| known == name)), "a verb has gone");
        for (name, verb) in &verbs {
            let line = least(name, verb);
            let parse = |flag: &str| Cli::read(line.iter().map(String::as_str).chain([flag]));
            let (cli, named, dry_run) = parse("--json").unwrap_or_else(|error| panic!("{line:?}: {error}"));
            assert!(cli.output.json && !dry_run && named == name, "{name}, {named}");
            match READING.contains(&name.as_str()) {
                true => assert!(parse("-n").is_err(), "{name} changes nothing"),
                false => assert!(parse("-n").unwrap().2, "{name}"),
            }
        }
    }

    #[test]
    fn the_help_names_every_verb_the_roles_and_the_exit_codes() {
        let help = Cli::command().render_long_help().to_string();
        for word in [
            "mb",
            "rb",
            "ls",
            "stat",
            "put",
            "get",
            "bucket",
            "pipe",
            "cat",
            "head",
            "cp",
            "mv",
            "rm",
            "restore",
            "undo",
            "log",
            "fork",
            "watch",
            "snap",
            "du",
            "where",
            "find",
            "tree",
            "sync",
            "import",
            "diff",
            "verify",
            "checksum",
            "presign",
            "uploads",
            "s3-config",
            "profile",
            "doctor",
            "bench",
            "completion",
            "admin",
            "version",
            "--json",
            "--profile",
            "--masters",
            "cairn server",
            "8 some items failed",
            "130 interrupted",
        ] {
            assert!(help.contains(word), "{word} is not in:\n{help}");
        }
    }

    #[test]
    fn an_alias_has_the_name_of_its_verb() {
        assert_eq!(Cli::read(["cairn", "share", "b/k"]).unwrap().1, "presign");
        assert_eq!(Cli::read(["cairn", "admin", "node", "remove", "n1"]).unwrap().1, "admin node rm");
    }

    #[test]
    fn jobs_are_bounded() {
        assert!(Cli::try_parse_from(["cairn", "ls", "-j", "0"]).is_err());
        assert!(Cli::try_parse_from(["cairn", "ls", "-j", "257"]).is_err());
        assert_eq!(Cli::try_parse_from(["cairn", "-j", "256", "ls"]).unwrap().jobs, Some(256));
    }
}

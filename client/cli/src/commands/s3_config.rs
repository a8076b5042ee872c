//! `s3-config`: ready settings for programs that speak S3. Secrets are shown only when they are asked for.

use crate::context::CommandContext;
use crate::failure::Failure;
use crate::output::OutputRecord;
use crate::profile::keep_output_private;
use crate::sigv4::{RegionArgs, endpoint, signer};
use crate::transfer::Tally;
use cairn_common::text::shell_word;
use clap::{Args, ValueEnum};
use serde::Serialize;
use std::path::PathBuf;

/// Arguments of `s3-config`.
#[derive(Args, Debug)]
pub(crate) struct S3ConfigArgs {
    /// Program to print settings for
    #[arg(value_name = "PROGRAM", value_enum)]
    program: Program,
    /// Print the secret instead of the word SECRET
    #[arg(long)]
    with_secret: bool,
    /// Bucket name to use where one is needed
    #[arg(long, value_name = "BUCKET", default_value = "BUCKET")]
    bucket: String,
    #[command(flatten)]
    region: RegionArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Program {
    /// AWS CLI, version 1 or 2, and everything that reads its files
    Aws,
    /// rclone
    Rclone,
    /// s3cmd
    S3cmd,
    /// boto3 for Python
    Boto3,
    /// restic
    Restic,
    /// MinIO Client
    Mc,
    /// s5cmd
    S5cmd,
}

impl Program {
    fn name(self) -> &'static str {
        match self {
            Program::Aws => "aws",
            Program::Rclone => "rclone",
            Program::S3cmd => "s3cmd",
            Program::Boto3 => "boto3",
            Program::Restic => "restic",
            Program::Mc => "mc",
            Program::S5cmd => "s5cmd",
        }
    }
}

#[derive(Serialize)]
struct ConfigRecord {
    program: &'static str,
    text: String,
}

impl OutputRecord for ConfigRecord {
    const KIND: &'static str = "s3_config";
    const COLUMNS: &'static str = "CONFIGURATION";

    fn cells(&self, _exact: bool) -> Vec<String> {
        vec![self.text.trim_end().to_owned()]
    }
}

/// What is filled in.
struct Values<'a> {
    scheme: &'a str,
    host: &'a str,
    access: &'a str,
    secret: &'a str,
    /// Of a temporary key.
    token: Option<&'a str>,
    region: &'a str,
    bucket: &'a str,
    ca_file: Option<&'a str>,
}

/// Runs `s3-config`.
pub(crate) async fn run(session: &CommandContext, args: &S3ConfigArgs) -> Result<Tally, Failure> {
    let settings = session.clients.with_s3(None).await?;
    let (endpoint, signer) = (endpoint(&settings)?, signer(&settings, &args.region.region).await?);
    // The settings may be used from another directory.
    let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone()).display().to_string();
    let ca_file = settings.ca_file.as_ref().map(absolute);
    let values = Values {
        scheme: endpoint.scheme,
        host: &endpoint.host,
        access: &signer.access,
        secret: if args.with_secret { &signer.secret } else { "SECRET" },
        token: signer.token.as_deref().map(|token| if args.with_secret { token } else { "TOKEN" }),
        region: &signer.region,
        bucket: &args.bucket,
        ca_file: ca_file.as_deref(),
    };
    if args.with_secret {
        keep_output_private();
    }
    session.out.line(&ConfigRecord { program: args.program.name(), text: values.text(args.program) })?;
    Ok(Tally::one(0))
}

impl Values<'_> {
    fn text(&self, program: Program) -> String {
        match program {
            Program::Aws => self.aws(),
            Program::Rclone => self.rclone(),
            Program::S3cmd => self.s3cmd(),
            Program::Boto3 => self.boto3(),
            Program::Restic => self.restic(),
            Program::Mc => self.mc(),
            Program::S5cmd => self.s5cmd(),
        }
    }

    fn aws(&self) -> String {
        let Values { scheme, host, access, secret, region, .. } = self;
        let token = self.token_line("aws_session_token");
        let ca = self.ca_file.map(|file| format!("ca_bundle = {file}\n")).unwrap_or_default();
        format!(
            "# ~/.aws/config; then: aws --profile cairn s3 ls\n[profile cairn]\nregion = {region}\n\
             endpoint_url = {scheme}://{host}\naws_access_key_id = {access}\naws_secret_access_key = {secret}\n\
             {token}{ca}s3 =\n  addressing_style = path\n"
        )
    }

    fn rclone(&self) -> String {
        let Values { scheme, host, access, secret, region, .. } = self;
        let token = self.token_line("session_token");
        let ca = self.ca_file.map(|file| format!(" (with --ca-cert {file})")).unwrap_or_default();
        format!(
            "# ~/.config/rclone/rclone.conf; then: rclone ls cairn:BUCKET{ca}\n[cairn]\ntype = s3\nprovider = Other\n\
             access_key_id = {access}\nsecret_access_key = {secret}\n{token}region = {region}\n\
             endpoint = {scheme}://{host}\nforce_path_style = true\n"
        )
    }

    fn s3cmd(&self) -> String {
        let Values { scheme, host, access, region, .. } = self;
        // It takes off quotes around a value, also those that belong to it.
        let secret = if self.secret.starts_with('"') { format!("\"{}\"", self.secret) } else { self.secret.to_owned() };
        let token = self.token_line("access_token");
        let https = if *scheme == "https" { "True" } else { "False" };
        let ca = self.ca_file.map(|file| format!("ca_certs_file = {file}\n")).unwrap_or_default();
        format!(
            "# ~/.s3cfg; then: s3cmd ls\n[default]\naccess_key = {access}\nsecret_key = {secret}\n\
             {token}bucket_location = {region}\nhost_base = {host}\nhost_bucket = {host}\nuse_https = {https}\n\
             signature_v2 = False\n{ca}"
        )
    }

    fn boto3(&self) -> String {
        let Values { scheme, host, .. } = self;
        let ca = self.ca_file.map(|file| format!("    verify={},\n", python(file))).unwrap_or_default();
        let (url, region) = (python(&format!("{scheme}://{host}")), python(self.region));
        let (access, secret) = (python(self.access), python(self.secret));
        let token = self.token.map(|token| format!("    aws_session_token={},\n", python(token))).unwrap_or_default();
        format!(
            "import boto3\nfrom botocore.config import Config\n\ns3 = boto3.client(\n    \"s3\",\n    \
             endpoint_url={url},\n    region_name={region},\n    \
             aws_access_key_id={access},\n    aws_secret_access_key={secret},\n{token}{ca}    \
             config=Config(s3={{\"addressing_style\": \"path\"}}),\n)\n"
        )
    }

    fn restic(&self) -> String {
        let Values { scheme, host, access, secret, region, bucket, .. } = self;
        let repository = format!("s3:{scheme}://{host}/{bucket}");
        let settings = [
            ("RESTIC_REPOSITORY", repository.as_str()),
            ("AWS_ACCESS_KEY_ID", access),
            ("AWS_SECRET_ACCESS_KEY", secret),
            ("AWS_DEFAULT_REGION", region),
        ];
        format!("{}# then: restic init\n", self.exports(&settings))
    }

    fn mc(&self) -> String {
        let Values { scheme, host, access, secret, .. } = self;
        let ca = self
            .ca_file
            .map(|file| format!("# once: mkdir -p ~/.mc/certs/CAs && cp {} ~/.mc/certs/CAs/\n", shell_word(file)));
        let token = self.token.map(|token| format!(":{token}")).unwrap_or_default();
        let (ca, url) = (ca.unwrap_or_default(), format!("{scheme}://{access}:{secret}{token}@{host}"));
        format!("{ca}export MC_HOST_cairn={}\n# then: mc ls cairn\n", shell_word(&url))
    }

    fn s5cmd(&self) -> String {
        let Values { scheme, host, access, secret, region, .. } = self;
        let url = format!("{scheme}://{host}");
        let settings = [
            ("S3_ENDPOINT_URL", url.as_str()),
            ("AWS_ACCESS_KEY_ID", access),
            ("AWS_SECRET_ACCESS_KEY", secret),
            ("AWS_REGION", region),
        ];
        format!("{}# then: s5cmd ls\n", self.exports(&settings))
    }

    /// The line of an INI file for the session token, if there is one.
    fn token_line(&self, name: &str) -> String {
        self.token.map(|token| format!("{name} = {token}\n")).unwrap_or_default()
    }

    /// Lines for a shell that set variables, and those for the session token and for certificates.
    fn exports(&self, settings: &[(&str, &str)]) -> String {
        let ca = self.ca_file.map(|file| ("SSL_CERT_FILE", file));
        settings
            .iter()
            .copied()
            .chain(self.token.map(|token| ("AWS_SESSION_TOKEN", token)))
            .chain(ca)
            .map(|(name, value)| format!("export {name}={}\n", shell_word(value)))
            .collect()
    }
}

/// A text as a literal of Python, which reads those of JSON.
fn python(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_program_is_told_where_and_as_whom() {
        let mut values = Values {
            scheme: "https",
            host: "s3.example.org:9000",
            access: "AK1",
            secret: "hunter2",
            token: Some("70c3e2"),
            region: "eu-1",
            bucket: "photos",
            ca_file: Some("/etc/ca.pem"),
        };
        let programs = Program::value_variants();
        for program in programs {
            let text = values.text(*program);
            for word in ["s3.example.org:9000", "AK1", "hunter2", "70c3e2", "/etc/ca.pem"] {
                assert!(text.contains(word), "{word} is not in {text}");
            }
        }
        values.ca_file = None;
        assert!(programs.iter().all(|program| !values.text(*program).contains("ca.pem")));
    }

    #[test]
    fn a_secret_is_no_program() {
        assert_eq!(
            (shell_word("a/b+c=="), shell_word("p$((6*7))"), shell_word("it's")),
            ("a/b+c==".into(), "'p$((6*7))'".into(), r#"'it'"'"'s'"#.into())
        );
        assert_eq!((shell_word(""), python("a\"+\"\\x41")), ("''".to_owned(), r#""a\"+\"\\x41""#.to_owned()));
    }
}

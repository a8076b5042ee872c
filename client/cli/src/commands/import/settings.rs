//! Reports how the settings of a bucket were imported.

use crate::context::CommandContext;
use crate::failure::{Exit, Failure};
use crate::output::OutputRecord;
use crate::s3_client::{S3Failure, S3FailureAt as _};
use crate::transfer::{ItemOutcome, Tally};
use crate::units::printable;
use cairn_import::{Importer, Setting, SettingOutcome, SettingState};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use serde::Serialize;

/// Reads the name of a setting.
pub(super) fn parser() -> impl TypedValueParser<Value = Setting> {
    let named = |name: String| Setting::ALL.into_iter().find(|setting| setting.name() == name).ok_or("no such setting");
    PossibleValuesParser::new(Setting::ALL.map(Setting::name)).try_map(named)
}

#[derive(Serialize)]
struct SettingRecord<'a> {
    bucket: &'a str,
    setting: &'static str,
    state: &'static str,
    reason: Option<String>,
}

impl OutputRecord for SettingRecord<'_> {
    const KIND: &'static str = "import_setting";
    const COLUMNS: &'static str = "BUCKET, SETTING, STATE, REASON";

    fn cells(&self, _exact: bool) -> Vec<String> {
        let reason = self.reason.as_deref().map_or_else(|| "-".to_owned(), printable);
        vec![self.bucket.to_owned(), self.setting.to_owned(), self.state.to_owned(), reason]
    }
}

/// Reports and counts the outcome of a setting. `Err`: no object may be copied without it.
pub(super) fn tell(
    session: &CommandContext,
    importer: &Importer,
    setting: Setting,
    outcome: Result<Option<SettingOutcome>, S3Failure>,
    tally: &mut Tally,
) -> Result<(), Failure> {
    let name = setting.name();
    let (state, reason) = match &outcome {
        Ok(None) => return Ok(()),
        Ok(Some(outcome)) => shown(outcome, session.dry_run),
        Err(failure) => ("not copied", Some(failure.to_string())),
    };
    session.out.record(&SettingRecord { bucket: &importer.target.name, setting: name, state, reason })?;
    let Err(failure) = outcome else {
        tally.count(session, ItemOutcome::Skipped);
        return Ok(());
    };
    let danger = match setting {
        Setting::Encryption => "objects could be stored unencrypted. Give Cairn the key (docs/encryption.md)",
        Setting::Versioning => "versions would replace each other. Mend that",
        _ => {
            let advice = if setting == Setting::ObjectLock && failure.code == "InvalidBucketState" {
                let bucket = &importer.target.name;
                format!("locked objects need it: cairn bucket set {bucket} --versioning on, then repeat this")
            } else {
                format!("set it yourself, then repeat this with --without {name}")
            };
            let failure = Failure::new(Exit::Unsupported, format!("its {name} is not copied: {failure}"));
            return tally.tell(session, failure.at(&importer.source).advise(advice));
        }
    };
    let advice = format!("nothing was copied, because {danger}, or leave this out with --without {name}");
    Err(failure.at(&importer.target).advise(advice))
}

/// The state and the reason of an outcome.
fn shown(SettingOutcome { state, remarks }: &SettingOutcome, dry_run: bool) -> (&'static str, Option<String>) {
    let (state, reason) = match (state, dry_run) {
        (SettingState::Copied, false) => ("copied", None),
        (SettingState::Copied, true) => ("would be copied", None),
        (SettingState::CopiedInPart, false) => ("copied in part", None),
        (SettingState::CopiedInPart, true) => ("would be copied in part", None),
        (SettingState::Deferred, false) => ("is copied last", Some("it could refuse the objects")),
        (SettingState::Deferred, true) => ("would be copied", Some("after the objects, which it could refuse")),
        (SettingState::Same, _) => ("the same", None),
        (SettingState::Kept, _) => ("kept as it is here", Some("the old store has another one")),
        (SettingState::OnlyHere, _) => ("only here", Some("if it was removed in the old store, remove it here too")),
        (SettingState::LeftOut, _) => ("left out", None),
    };
    let reasons: Vec<&str> = reason.into_iter().chain(remarks.iter().map(String::as_str)).collect();
    (state, (!reasons.is_empty()).then(|| reasons.join("; ")))
}

/// Sets and reports what waited for the objects.
pub(super) async fn finish(session: &CommandContext, importer: &Importer, tally: &mut Tally) -> Result<(), Failure> {
    for setting in importer.deferred_settings().await.map_err(|failure| failure.at(&importer.target))? {
        tell(session, importer, setting, importer.finish_setting(setting).await, tally)?;
    }
    Ok(())
}

//! The formats of the settings. Their names are pinned as JSON, which has the same names as MessagePack and can be read.

use super::*;
use crate::name::BucketName;
use crate::wire::bucket_setting::SetSetting;
use crate::wire::command::Command;
use crate::wire::{decode, encode};

/// Values that use every field and variant of their setting.
const VALUES: &[&str] = &[
    r#"{"Tags":{"a":"b"}}"#,
    r#"{"Lifecycle":[
        {"id":"a","enabled":true,"scope":{"form":"And","prefix":"p","tags":{"a":"b"},"larger_than":1,"smaller_than":9},
         "expire":{"Days":1},"noncurrent":{"days":2,"keep":3},"abort_uploads_days":null},
        {"id":"b","enabled":false,"scope":{"form":"Prefix","prefix":"","tags":{},"larger_than":null,"smaller_than":null},
         "expire":{"Date":86400000},"noncurrent":null,"abort_uploads_days":4},
        {"id":"c","enabled":true,"scope":{"form":"Filter","prefix":"","tags":{},"larger_than":null,"smaller_than":null},
         "expire":"LonelyMarks","noncurrent":null,"abort_uploads_days":null}]}"#,
    r#"{"Cors":[{"id":"a","origins":["*"],"methods":["GET"],"headers":["h"],"expose":["e"],"max_age_s":1}]}"#,
    r#"{"Notifications":[{"id":"a","webhook":"h","arn":"r","topic":true,"events":["s3:ObjectCreated:*"],"prefix":"p","suffix":"s"}]}"#,
    r#"{"Website":{"Elsewhere":{"host":"h","scheme":"Https"}}}"#,
    r#"{"Website":{"Files":{"index":"i","error":"e","rules":[
        {"prefix":"p","error":404,"host":"h","scheme":"Http","status":302,"key":{"Whole":"w"}},
        {"prefix":"q","error":null,"host":null,"scheme":null,"status":null,"key":{"Prefix":"r"}}]}}}"#,
    r#"{"Logging":{"target":"logs","prefix":"p","format":"Simple"}}"#,
    r#"{"Logging":{"target":"logs","prefix":"p","format":{"Partitioned":"Event"}}}"#,
    r#"{"Logging":{"target":"logs","prefix":"p","format":{"Partitioned":"Delivery"}}}"#,
    r#"{"TieredLifecycle":[{
        "rule":{"id":"a","enabled":true,"scope":{"form":"Filter","prefix":"","tags":{},"larger_than":null,"smaller_than":null},
                "expire":null,"noncurrent":null,"abort_uploads_days":null},
        "transitions":[{"class":"STANDARD_IA","when":{"Days":0}},{"class":"ONEZONE_IA","when":{"Date":86400000}},
                       {"class":"GLACIER_IR","when":{"Noncurrent":{"days":1,"keep":2}}}]}]}"#,
];

fn values() -> impl Iterator<Item = SettingValue> {
    VALUES.iter().map(|text| serde_json::from_str(text).unwrap())
}

fn command(value: SettingValue) -> Command {
    Command::SetBucketSetting(Extensible(SetSetting { bucket: BucketName::new("one").unwrap(), value }))
}

#[test]
fn the_names_of_every_setting_are_pinned() {
    for (value, text) in values().zip(VALUES) {
        assert_eq!(serde_json::to_string(&value).unwrap(), text.split_whitespace().collect::<String>());
    }
    for kind in SettingKind::ALL {
        assert!(values().any(|value| value.kind() == *kind), "{kind:?} needs a line in VALUES");
    }
}

#[test]
fn the_command_is_pinned() {
    let bytes = b"\x01\x44\x1d\x82\xa6bucket\xa3one\xa5value\x81\xa4Tags\x81\xa1a\xa1b";
    let command = command(values().next().unwrap());
    assert_eq!((encode(&command), command.level()), (bytes.to_vec(), 4));
}

#[test]
fn every_value_survives_the_log_and_its_row_and_a_default_has_no_row() {
    let defaults = SettingKind::ALL.iter().map(|kind| kind.value_of(None).unwrap());
    for value in values().chain(defaults) {
        assert_eq!(value.check(), Ok(()), "{value:?}");
        let row = value.to_row();
        assert_eq!(row.is_none(), value.is_default(), "{value:?}");
        assert_eq!(value.kind().value_of(row.as_deref()).as_ref(), Ok(&value));
        let command = command(value);
        assert_eq!(decode(&encode(&command)), Ok(command));
    }
}

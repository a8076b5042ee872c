//! A listing shows user metadata only to those who could ask for it file by file.

use super::policies::policy;
use super::{ADMIN, Talk, admin, bucket, commit, key, start};
use cairn_common::encryption::{Encryption, KeyHolder, SEALED_BYTES, StreamSalt};
use cairn_common::ids::NodeId;
use cairn_common::name::{BucketName, FilePath};
use cairn_common::wire::command::{Command, CommitFile, Grant, Rights, SessionSequence};
use cairn_common::wire::master::{
    Actor, CallContext, Caller, ListAfter, ListRequest, Master as _, MasterCall, MasterError, MasterReply,
    MasterRequest,
};
use cairn_master::MasterServer;

fn with_mode(key: &str, mode: &str) -> Box<CommitFile> {
    let Command::CommitFile(mut file) = commit(&FilePath::new("photos", key).unwrap(), b"x") else { panic!() };
    file.attributes.user =
        [("mode", mode), ("other", "unasked")].map(|(name, value)| (name.into(), value.into())).into();
    file
}

/// Each file with what is shown of it.
async fn listed(server: &MasterServer, caller: &Caller, names: &[&str]) -> Result<Vec<String>, MasterError> {
    let mut context = CallContext::default();
    context.options.listed_metadata = names.iter().map(ToString::to_string).collect();
    let (bucket, after) = (BucketName::new("photos").unwrap(), ListAfter::Start);
    let request =
        MasterRequest::List(ListRequest { bucket, prefix: String::new(), delimiter: None, after, limit: 9, at: None });
    let reply = server.call(caller, MasterCall { actor: Some(Actor::Context(context)), request }).await?;
    let (MasterReply::Listed(page), Some(notes)) = reply.without_notes() else { panic!() };
    assert_eq!(page.files.len(), notes.metadata.len());
    let shown = page
        .files
        .iter()
        .zip(notes.metadata)
        .filter_map(|(file, metadata)| Some(format!("{} {:?}", file.key, metadata?)));
    Ok(shown.collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn metadata_is_listed_only_of_what_may_be_read() {
    let folder = tempfile::tempdir().unwrap();
    let server = start(folder.path()).await;
    let mut talk = Talk::open(&server, admin()).await;
    talk.say(bucket("photos")).await.unwrap();
    talk.say(commit(&FilePath::new("photos", "a/none").unwrap(), b"x")).await.unwrap();
    let mut tagged = with_mode("a/tagged", "640");
    tagged.attributes.tags = [("class".to_owned(), "secret".to_owned())].into();
    for file in
        [with_mode("a/long", &"7".repeat(300)), with_mode("a/plain", "644"), tagged, with_mode("b/plain", "600")]
    {
        talk.say(Command::CommitFile(file)).await.unwrap();
    }
    let mut sealed = with_mode("a/sealed", "400");
    sealed.attributes.encryption =
        Some(Encryption { holder: KeyHolder::Customer, sealed_key: vec![1; SEALED_BYTES], salt: StreamSalt([1; 16]) });
    let gateway = Caller::Node(NodeId(1));
    let session =
        Some(SessionSequence { session: Talk::open(&server, gateway.clone()).await.session, sequence: 1, lowest: 1 });
    let request = MasterRequest::Write { session, command: Command::CommitFile(sealed) };
    server.call(&gateway, MasterCall { actor: Some(Actor::Key(ADMIN.to_owned())), request }).await.unwrap();

    let all = ["a/none {}", r#"a/plain {"mode": "644"}"#, r#"a/tagged {"mode": "640"}"#, r#"b/plain {"mode": "600"}"#];
    assert_eq!(listed(&server, &admin(), &["mode", "mtime"]).await.unwrap(), all);
    let grant = |prefix: &str, rights| Grant { bucket: None, prefix: prefix.to_owned(), rights };
    let list = grant("", Rights { list: true, ..Rights::default() });
    let lister = key(&server, 1, vec![list.clone()]).await;
    assert_eq!(listed(&server, &lister, &["mode"]).await.unwrap(), [""; 0]);
    let reader = key(&server, 1, vec![list, grant("a/", Rights { read: true, ..Rights::default() })]).await;
    assert_eq!(listed(&server, &reader, &["mode"]).await.unwrap(), all[..3]);
    let is_secret = r#""StringEquals": {"s3:ExistingObjectTag/class": "secret"}"#;
    talk.say(policy(&[("Deny", r#""*""#, "s3:GetObject", "/*", is_secret)])).await.unwrap();
    assert_eq!(listed(&server, &reader, &["mode"]).await.unwrap(), all[..2]);
    assert!(matches!(listed(&server, &admin(), &["mode"; 17]).await, Err(MasterError::BadRequest(_))));
    server.stop().await;
}

//! Settings that would refuse the copy: a policy that denies something, and a block of new public ACLs and policies.
//!
//! They are set after the objects. Until then the bucket has an interim form of them, which refuses no write and opens nothing. That form also
//! tells whoever ends the pass, be it a gateway or a later command, that they are still to be set.

use super::{Importer, S3Bucket, Setting, SettingOutcome, SettingState};
use crate::s3_client::{Element, S3Failure};
use bytes::Bytes;
use cairn_common::name::BucketName;
use cairn_common::policy::{Action, ConditionKey, Context, Policy, Principal};
use cairn_common::wire::master::Caller;
use serde_json::{Value, json};

/// The `Id` of an interim policy.
const INTERIM: &str = "cairn-import-interim";

/// A public access block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PublicBlock {
    pub(crate) block_acls: bool,
    block_policy: bool,
    ignore_acls: bool,
    restrict: bool,
}

impl PublicBlock {
    /// That of a bucket, also if it blocks nothing.
    pub(crate) async fn read(side: &S3Bucket) -> Result<Option<PublicBlock>, S3Failure> {
        Ok(Setting::PublicAccessBlock.document(side).await?.as_deref().and_then(PublicBlock::parse))
    }

    fn parse(document: &[u8]) -> Option<PublicBlock> {
        let document = Element::parse(document).ok()?;
        let is_on = |name| document.text_of(name).is_some_and(|text| text.trim().eq_ignore_ascii_case("true"));
        Some(PublicBlock {
            block_acls: is_on("BlockPublicAcls"),
            block_policy: is_on("BlockPublicPolicy"),
            ignore_acls: is_on("IgnorePublicAcls"),
            restrict: is_on("RestrictPublicBuckets"),
        })
    }

    /// The same without what refuses requests; `None`: it has nothing of that.
    fn interim(self) -> Option<PublicBlock> {
        Some(PublicBlock { block_acls: false, block_policy: false, ..self }).filter(|interim| *interim != self)
    }

    fn document(self) -> Bytes {
        let PublicBlock { block_acls, block_policy, ignore_acls, restrict } = self;
        Bytes::from(format!(
            "<PublicAccessBlockConfiguration><BlockPublicAcls>{block_acls}</BlockPublicAcls>\
             <IgnorePublicAcls>{ignore_acls}</IgnorePublicAcls><BlockPublicPolicy>{block_policy}</BlockPublicPolicy>\
             <RestrictPublicBuckets>{restrict}</RestrictPublicBuckets></PublicAccessBlockConfiguration>"
        ))
    }
}

/// Whether a policy is an interim one.
pub(crate) fn is_interim(policy: &[u8]) -> bool {
    serde_json::from_slice::<Value>(policy).is_ok_and(|policy| policy["Id"] == INTERIM)
}

/// The statements of a policy that deny.
pub(crate) fn denials(policy: &[u8]) -> Vec<Value> {
    let statements = match serde_json::from_slice::<Value>(policy).unwrap_or_default().get("Statement") {
        Some(Value::Array(statements)) => statements.clone(),
        one => Vec::from_iter(one.cloned()),
    };
    statements.into_iter().filter(|statement| statement["Effect"] == "Deny").collect()
}

/// Those that may deny a stranger a read over HTTPS, or that Cairn cannot judge.
pub(crate) fn read_denials(policy: &[u8], bucket: &str) -> Vec<Value> {
    let may_deny = |statement: &Value| {
        let mut keys =
            statement["Condition"].as_object().into_iter().flatten().filter_map(|(_, keys)| keys.as_object());
        let is_of_transport = keys.all(|keys| keys.keys().all(|key| key.eq_ignore_ascii_case("aws:SecureTransport")));
        let mut widest = statement.clone();
        // Any other condition holds for some stranger.
        if let Some(members) = widest.as_object_mut().filter(|_| !is_of_transport) {
            members.remove("Condition");
        }
        let context = Context::new([(ConditionKey::SecureTransport, "true".to_owned())]);
        let denies = |policy: Policy| policy.may_deny(&Principal::new(Caller::Anonymous), Action::GetObject, &context);
        parse(json!({"Statement": widest}).to_string().as_bytes(), bucket).is_none_or(denies)
    };
    denials(policy).into_iter().filter(may_deny).collect()
}

/// The interim form of a policy: it allows nothing, and denies the same reads.
fn interim_policy(policy: &[u8], bucket: &str) -> Bytes {
    // A policy needs a statement, and there are no torrents.
    let resource = format!("arn:aws:s3:::{bucket}/*");
    let mut statements =
        vec![json!({"Effect": "Deny", "Principal": "*", "Action": "s3:GetObjectTorrent", "Resource": resource})];
    for mut statement in read_denials(policy, bucket) {
        if let Some(members) = statement.as_object_mut() {
            members.remove("NotAction");
            members.insert("Action".to_owned(), json!(["s3:GetObject", "s3:GetObjectVersion"]));
        }
        // One that names only the bucket itself denies no object.
        if parse(json!({"Statement": statement}).to_string().as_bytes(), bucket).is_some() {
            statements.push(statement);
        }
    }
    json!({"Version": "2012-10-17", "Id": INTERIM, "Statement": statements}).to_string().into()
}

/// A policy, if Cairn takes it for the bucket.
pub(crate) fn parse(policy: &[u8], bucket: &str) -> Option<Policy> {
    Policy::parse(std::str::from_utf8(policy).ok()?, &BucketName::new(bucket).ok()?).ok()
}

/// A setting that the key may not read was not deferred by it.
fn unless_denied<T>(setting: Result<Option<T>, S3Failure>) -> Result<Option<T>, S3Failure> {
    setting.or_else(|failure| if failure.status == 403 { Ok(None) } else { Err(failure) })
}

impl Importer {
    /// What the bucket here has instead of a document until the objects are copied; `None`: it can have the document at once.
    pub(crate) fn interim(&self, setting: Setting, document: &[u8]) -> Option<Bytes> {
        match setting {
            Setting::Policy if !denials(document).is_empty() => Some(interim_policy(document, &self.target.name)),
            Setting::PublicAccessBlock => PublicBlock::parse(document)?.interim().map(PublicBlock::document),
            _ => None,
        }
    }

    /// The settings that the bucket here has an interim form of, in the order in which they can be set.
    pub async fn deferred_settings(&self) -> Result<Vec<Setting>, S3Failure> {
        let mut deferred = Vec::new();
        if self.wants(Setting::PublicAccessBlock)
            && let Some(here) =
                unless_denied(PublicBlock::read(&self.target).await)?.filter(|here| here.interim().is_none())
            && unless_denied(PublicBlock::read(&self.source).await)?.and_then(PublicBlock::interim) == Some(here)
        {
            deferred.push(Setting::PublicAccessBlock);
        }
        if self.wants(Setting::Policy)
            && unless_denied(Setting::Policy.read(&self.target).await)?.is_some_and(|here| is_interim(&here))
        {
            let there = Setting::Policy.read(&self.source).await?.map(|policy| self.renamed(&policy));
            // A block refuses a public policy, and a policy may deny every further request.
            let is_public = there.and_then(|there| parse(&there, &self.target.name)).is_some_and(|it| it.is_public());
            deferred.insert(if is_public { 0 } else { deferred.len() }, Setting::Policy);
        }
        Ok(deferred)
    }

    /// Replaces the interim form of a setting by what the old store has now. After the objects, and after all other requests of a pass.
    pub async fn finish_setting(&self, setting: Setting) -> Result<Option<SettingOutcome>, S3Failure> {
        let query = [(setting.parameter(), "")];
        let Some(original) = setting.read(&self.source).await? else {
            return self.target.ask("DELETE", "", &query, &[]).await.map(|_| None);
        };
        let remarks = self.remarks(setting, &original).await;
        let document = if setting == Setting::Policy { self.renamed(&original) } else { original };
        self.target.put("", &query, document).await?;
        Ok(Some(SettingOutcome { state: SettingState::Copied, remarks }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deny(action: &str, condition: &Value) -> Value {
        json!({"Effect": "Deny", "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::box/*", "Condition": condition})
    }

    #[test]
    fn an_interim_policy_denies_the_same_reads_and_no_write() {
        let plain = deny("s3:*", &json!({"Bool": {"aws:SecureTransport": "false"}}));
        let uploads = deny("s3:PutObject", &json!({"StringEquals": {"s3:x-amz-acl": "public-read"}}));
        let network = json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}});
        let allow = json!({"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::box/*"});
        let policy = json!({"Statement": [allow, plain, uploads, deny("s3:*", &network)]}).to_string();
        let interim = interim_policy(policy.as_bytes(), "box");
        assert!(is_interim(&interim) && !is_interim(policy.as_bytes()) && !parse(&interim, "box").unwrap().is_public());
        let [_, kept] = &denials(&interim)[..] else { panic!("{interim:?}") };
        assert_eq!((&kept["Action"], &kept["Condition"]), (&json!(["s3:GetObject", "s3:GetObjectVersion"]), &network));
    }

    #[test]
    fn an_interim_block_ignores_and_restricts_as_the_block_does() {
        let all = PublicBlock { block_acls: true, block_policy: true, ignore_acls: true, restrict: true };
        let interim = PublicBlock::parse(&all.interim().unwrap().document()).unwrap();
        assert_eq!((interim, interim.interim()), (PublicBlock { block_acls: false, block_policy: false, ..all }, None));
    }
}

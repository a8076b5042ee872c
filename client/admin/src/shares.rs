//! Shares: links to a file or a folder that are stored, so that they can be listed and revoked, and outlast a week.

use crate::files::parse_version;
use crate::operation::{Done, Parameter, Route, Secret, operations};
use crate::{AdminError, Missing, Operation, moment};
use cairn_client::Client;
use cairn_common::limits::SHARE_MAX_MS;
use cairn_common::name::{BucketName, FilePath, Key};
use cairn_common::policy::Action;
use cairn_common::wire::delegation::{Delegation, Purpose};
use cairn_common::wire::master::{ListAfter, ListRequest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

operations![ListShares, CreateShare, RevokeShare];

/// Where a gateway serves what is shared.
pub const SHARED_PATH: &str = "/v1/shared";

/// List the shares of an access key that have not expired, the newest first.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct ListShares {
    /// Another access key than the caller's. It needs admin rights on the cluster.
    pub owner: Option<String>,
}

impl Operation for ListShares {
    const ROUTE: Route = Route::get("shares").for_users().query(&[Parameter::Text("owner")]);
    type Output = Shares;

    async fn run(self, client: &Client) -> Result<Shares, AdminError> {
        Ok(Shares { shares: client.shares(self.owner).await?.into_iter().map(ShareRecord::from).collect() })
    }
}

/// Share a file or a folder.
///
/// Whoever has the link reads what the caller's key may read there at that time. A folder comes as a ZIP archive.
#[derive(Debug, Deserialize, JsonSchema)]
#[schemars(extend("example" = { "bucket": "photos", "key": "2026/summit.jpg", "expires_seconds": 86400 }))]
pub struct CreateShare {
    /// In which bucket.
    #[schemars(with = "String")]
    pub bucket: BucketName,
    /// The file.
    #[schemars(with = "Option<String>")]
    pub key: Option<Key>,
    /// One version of it. Default: whichever is current when the link is used.
    pub version: Option<String>,
    /// In place of key: the folder, with a slash at its end. Empty: the whole bucket.
    pub prefix: Option<String>,
    /// For how long the link works. Default: seven days.
    #[schemars(range(min = 1, max = SHARE_MAX_MS / 1000))]
    pub expires_seconds: Option<u64>,
}

impl Operation for CreateShare {
    const ROUTE: Route = Route::post("shares").for_users().body();
    type Output = Secret<NewShareRecord>;

    async fn run(self, client: &Client) -> Result<Secret<NewShareRecord>, AdminError> {
        let (bucket, version) = (self.bucket, parse_version(self.version.as_deref())?);
        let purpose = match (self.key, self.prefix) {
            (Some(key), None) => {
                let path = FilePath { bucket, key };
                // A link to a misspelt name would be sent, and found dead by somebody else.
                client.object(&path, version).await?;
                Purpose::ShareFile { path, version }
            }
            (None, Some(prefix)) if version.is_none() => {
                // The masters ask only for the right to list, as a policy may open only some of the files.
                let scope = Some(prefix.as_str()).filter(|prefix| !prefix.is_empty());
                client.check_access(&bucket, scope, Action::GetObject.right(), Action::GetObject).await?;
                refuse_missing_folder(client, &bucket, &prefix).await?;
                Purpose::ShareFolder { bucket, prefix }
            }
            _ => return Err(AdminError::invalid("a share needs key, perhaps with version; or else prefix")),
        };
        let lifetime_ms = self.expires_seconds.unwrap_or(7 * 86_400).saturating_mul(1000);
        let (token, share) = client.delegate(purpose, lifetime_ms).await?;
        let path = format!("{SHARED_PATH}?token={}", token.reveal());
        Ok(Secret { record: NewShareRecord { share: share.into(), path }, location: None })
    }
}

async fn refuse_missing_folder(client: &Client, bucket: &BucketName, prefix: &str) -> Result<(), AdminError> {
    let (after, delimiter) = (ListAfter::Start, None);
    let first = ListRequest { bucket: bucket.clone(), prefix: prefix.to_owned(), delimiter, after, limit: 1, at: None };
    let page = client.list(first).await?;
    match prefix.is_empty() || !page.files.is_empty() || page.next.is_some() {
        true => Ok(()),
        false => Err(AdminError::invalid(format!("there is no folder {prefix:?} in {bucket}"))),
    }
}

/// Revoke a share.
///
/// Downloads that have begun go on. A key with admin rights on the cluster revokes those of any key.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct RevokeShare {
    /// Id of the share.
    pub share: String,
}

impl Operation for RevokeShare {
    const ROUTE: Route = Route::delete("shares/{share}").for_users();
    type Output = Done;

    async fn run(self, client: &Client) -> Result<Done, AdminError> {
        match self.share.parse() {
            Ok(id) if client.revoke_delegation(id).await? => Ok(Done),
            _ => Err(Missing::Share(self.share).into()),
        }
    }
}

/// The shares of an access key.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Shares {
    /// The newest first.
    pub shares: Vec<ShareRecord>,
}

/// A share, without its link.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Share")]
pub struct ShareRecord {
    /// What it is revoked by. It gives no access.
    pub id: String,
    /// The access key whose rights it has.
    pub owner: String,
    /// In which bucket.
    pub bucket: String,
    /// The file. `null`: it is a folder.
    pub key: Option<String>,
    /// The version of the file. `null`: the current one.
    pub version: Option<String>,
    /// The folder. `null`: it is a file.
    pub prefix: Option<String>,
    /// When it was made.
    pub created: String,
    /// When it ends.
    pub expires: String,
}

impl From<Delegation> for ShareRecord {
    fn from(Delegation { id, owner, created, expires, purpose }: Delegation) -> ShareRecord {
        let (bucket, key, version, prefix) = match purpose {
            Purpose::ShareFile { path, version } => (path.bucket.into(), Some(path.key.into()), version, None),
            Purpose::ShareFolder { bucket, prefix } => (bucket.into(), None, None, Some(prefix)),
            Purpose::SignIn | Purpose::Ticket => Default::default(),
        };
        let (version, created, expires) =
            (version.map(|id| id.to_string()), moment(created.ms()), moment(expires.ms()));
        ShareRecord { id: id.to_string(), owner, bucket, key, version, prefix, created, expires }
    }
}

/// A new share. Its link is returned only this once.
#[derive(Clone, Serialize, JsonSchema)]
#[schemars(rename = "NewShare")]
pub struct NewShareRecord {
    /// The share.
    #[serde(flatten)]
    pub share: ShareRecord,
    /// Append it to the address of any gateway.
    pub path: String,
}

//! What can be changed about a version without its bytes, so that no listing shows it: tags, locks, access control lists.

use super::acl::KeptAcl;
use super::{Applied, Difference, Importer, Setting, StoredVersion};
use crate::s3_client::{S3Failure, is_tagged, kept};
use cairn_common::bucket::Tags;
use cairn_common::seam::{Clock as _, SystemClock};
use http::HeaderMap;
use quick_xml::escape::escape;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

impl Importer {
    /// Brings them to what they are in the old store. A retention that was shortened there stays as it is.
    pub(crate) async fn amend(
        &self,
        key: &str,
        (there, here): (&StoredVersion, &StoredVersion),
        applied: &mut Applied,
    ) -> Result<(), S3Failure> {
        let (source_id, id) = (there.query(), here.query());
        let there = match self.source.ask("HEAD", key, &source_id, &[there.if_match()]).await {
            // The next pass finds what became of it.
            Err(failure) if matches!(failure.status, 404 | 412) => return Ok(()),
            answer => answer?.into_parts().0.headers,
        };
        self.check_locks_are_seen(key, &source_id, &there).await?;
        let here = self.target.ask("HEAD", key, &id, &[]).await?.into_parts().0.headers;
        let mut changes = lock_changes(&there, &here, SystemClock::new().wall_ms());
        if is_tagged(&there) || is_tagged(&here) {
            let wanted = self.tags_there(key, &source_id).await?;
            if let Some(wanted) = wanted
                && wanted != self.target.tags(key, &id).await?
            {
                changes.push(("tagging", tagging(&wanted)));
            }
        }
        for (what, document) in changes {
            self.target.put(key, &[&id[..], &[(what, "")]].concat(), document.into()).await?;
            applied.amended = true;
        }
        if self.copies_acls().await? {
            let there = self.acl_there(key, &source_id, applied).await?;
            let here = KeptAcl::read(&self.target, key, &id).await?.canned;
            // A list that is here already stays, also if the bucket takes no new ones.
            let acl = if there == here { here } else { self.acl_to_set(there, applied).await? };
            if acl != here {
                self.set_acl(key, &id, acl.unwrap_or("private")).await?;
                applied.amended = true;
            }
        }
        Ok(())
    }

    /// Whether the old store has a lock on a version that is not on its copy here, or may have one that its key does not see.
    pub async fn lacks_lock(&self, difference: &Difference) -> Result<bool, S3Failure> {
        let key = difference.key.as_str();
        for (there, here) in &difference.pairs {
            let source_id = there.query();
            let there = match self.source.ask("HEAD", key, &source_id, &[]).await {
                Err(failure) if failure.status == 404 => continue,
                answer => answer?.into_parts().0.headers,
            };
            let here = self.target.ask("HEAD", key, &here.query(), &[]).await?.into_parts().0.headers;
            let changes = lock_changes(&there, &here, SystemClock::new().wall_ms());
            let adds_lock = changes.iter().any(|(_, document)| *document != legal_hold("OFF"));
            if adds_lock || self.unseen_lock(key, &source_id, &there).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The tags of a version in the old store; `None`: the key may not see them, and they were left out.
    pub(crate) async fn tags_there(&self, key: &str, version: &[(&str, &str)]) -> Result<Option<Tags>, S3Failure> {
        match self.source.tags(key, version).await {
            Err(failure) if failure.status == 403 && !self.wants(Setting::Tagging) => Ok(None),
            tags => tags.map(Some),
        }
    }
}

/// Sub-resources and documents that lock a version as it is there.
fn lock_changes(there: &HeaderMap, here: &HeaderMap, now_ms: u64) -> Vec<(&'static str, String)> {
    let [(hold, retention), (hold_here, retention_here)] = [there, here].map(|answer| {
        let kept = kept(answer, now_ms);
        let text = |end| kept.iter().find(|(name, _)| name.strip_prefix("x-amz-object-lock-") == Some(end));
        let text = |end| text(end).map(|(_, value)| escape(value).into_owned());
        (text("legal-hold"), text("mode").zip(text("retain-until-date")))
    });
    let mut changes = Vec::new();
    if let Some(status) = hold.filter(|hold| Some(hold) != hold_here.as_ref()) {
        changes.push(("legal-hold", legal_hold(&status)));
    }
    // Stores write the same time with more or fewer digits.
    let strength = |(mode, until): &(String, String)| {
        (OffsetDateTime::parse(until, &Rfc3339).map(OffsetDateTime::unix_timestamp).ok(), mode == "COMPLIANCE")
    };
    if let Some((mode, until)) = retention.filter(|there| Some(strength(there)) > retention_here.as_ref().map(strength))
    {
        let document = format!("<Retention><Mode>{mode}</Mode><RetainUntilDate>{until}</RetainUntilDate></Retention>");
        changes.push(("retention", document));
    }
    changes
}

fn legal_hold(status: &str) -> String {
    format!("<LegalHold><Status>{status}</Status></LegalHold>")
}

fn tagging(tags: &Tags) -> String {
    let tag = |(key, value): (&String, &String)| {
        format!("<Tag><Key>{}</Key><Value>{}</Value></Tag>", escape(key), escape(value))
    };
    format!("<Tagging><TagSet>{}</TagSet></Tagging>", tags.iter().map(tag).collect::<String>())
}

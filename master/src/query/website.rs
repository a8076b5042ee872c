//! Maps hosts to website buckets.
//!
//! If the operator sets a website domain, a host below it maps to the bucket named like its first part, and any other host to the bucket
//! named like the whole host. Without such a domain a host maps to the bucket of the same name, or else to the one named like the part before
//! its first dot. So two buckets can match one host. Within a tenant the longer name wins; between tenants the older bucket wins, and a
//! website that would displace another tenant's is refused.

use super::QueryError;
use crate::store::key::{BucketKey, BucketRow};
use crate::store::{KeyRange, MetaView, ScanDirection, StoreError, Table};
use cairn_common::name::BucketName;
use cairn_common::website::{Website, is_below};

/// A bucket's website, for requests to the host of its name; nothing if it does not exist, or the host belongs to
/// another bucket. `domain`: the website domain.
pub fn website(view: &dyn MetaView, name: &BucketName, domain: Option<&str>) -> Result<Option<Website>, QueryError> {
    let Some((bucket, website)) = site(view, name)? else { return Ok(None) };
    if let Some(domain) = domain {
        return Ok((!is_below(name.as_str(), domain)).then_some(website));
    }
    let is_anothers = hidden_behind(view, name, &bucket)?.is_some();
    Ok((!is_anothers).then_some(website))
}

/// Without a domain of websites: the bucket of another tenant that the host of a bucket's name shows instead.
fn hidden_behind(view: &dyn MetaView, name: &BucketName, bucket: &BucketRow) -> Result<Option<BucketName>, StoreError> {
    let Some(first) = shorter(name) else { return Ok(None) };
    let is_anothers = site(view, &first)?.is_some_and(|(other, _)| gives_way(bucket, &other));
    Ok(is_anothers.then_some(first))
}

/// Without a domain of websites: buckets whose websites are not shown at their own hosts, each with the bucket that is; at most `limit`.
pub fn hidden_websites(view: &dyn MetaView, limit: usize) -> Result<Vec<(BucketName, BucketName)>, QueryError> {
    let (all, mut hidden) = (BucketKey::all(), Vec::new());
    let mut cursor = view.scan(Table::System, KeyRange::prefix(all.clone()), ScanDirection::Forward)?;
    while hidden.len() < limit
        && let Some((key, _)) = cursor.row()
    {
        let name = std::str::from_utf8(&key[all.len()..]).ok().filter(|name| name.contains('.'));
        if let Some(name) = name.and_then(|name| BucketName::new(name).ok())
            && let Some((bucket, _)) = site(view, &name)?
            && let Some(shown) = hidden_behind(view, &name, &bucket)?
        {
            hidden.push((name, shown));
        }
        cursor.advance()?;
    }
    Ok(hidden)
}

/// Without a domain of websites: the bucket of another tenant whose website would be displaced if this bucket became a website.
pub fn displaced(view: &dyn MetaView, name: &BucketName) -> Result<Option<BucketName>, QueryError> {
    let Some(bucket) = view.row(&BucketKey(name))? else { return Ok(None) };
    if site(view, name)?.is_some() {
        return Ok(None);
    }
    if let Some(first) = shorter(name)
        && let Some((other, _)) = site(view, &first)?
        && other.tenant != bucket.tenant
        && !gives_way(&bucket, &other)
    {
        return Ok(Some(first));
    }
    let all = BucketKey::all();
    let longer = KeyRange::prefix([&all[..], name.as_str().as_bytes(), b"."].concat());
    let mut cursor = view.scan(Table::System, longer, ScanDirection::Forward)?;
    while let Some((key, _)) = cursor.row() {
        let longer = std::str::from_utf8(&key[all.len()..]).ok().and_then(|name| BucketName::new(name).ok());
        if let Some(longer) = longer
            && let Some((other, _)) = site(view, &longer)?
            && gives_way(&other, &bucket)
        {
            return Ok(Some(longer));
        }
        cursor.advance()?;
    }
    Ok(None)
}

/// Whether a bucket leaves the host of its name to one with a shorter name.
fn gives_way(bucket: &BucketRow, shorter: &BucketRow) -> bool {
    shorter.tenant != bucket.tenant && shorter.created < bucket.created
}

/// The other name that the host of a bucket's name has.
fn shorter(name: &BucketName) -> Option<BucketName> {
    name.as_str().split_once('.').and_then(|(first, _)| BucketName::new(first).ok())
}

/// A bucket and its website, if it is one.
fn site(view: &dyn MetaView, name: &BucketName) -> Result<Option<(BucketRow, Website)>, StoreError> {
    let Some(bucket) = view.row(&BucketKey(name))? else { return Ok(None) };
    Ok(view.setting::<Option<Website>>(bucket.id)?.map(|website| (bucket, website)))
}

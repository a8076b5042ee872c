//! The people of a directory and their groups, in the schemas of OpenLDAP and of Active Directory.

use super::connection::{Directory, DirectoryError, Entry};
use crate::limits::{DIRECTORY_ENTRIES_MAX, GROUPS_PER_SEARCH};
use cairn_common::iam::{Claims, Ldap};
use ldap3::ldap_escape;
use std::collections::BTreeSet;

/// The bit of `userAccountControl` for a disabled account.
const ACCOUNT_DISABLED: i64 = 2;
/// Asks for no attributes (RFC 4511, section 4.5.1.8).
const NO_ATTRIBUTES: &str = "1.1";

/// A directory with the settings of its provider.
pub(super) struct People<D> {
    directory: D,
    settings: Ldap,
}

/// Somebody who may sign in.
pub(super) struct Person {
    /// Its `objectGUID` in hex, or its `entryUUID`. Both outlast a rename.
    pub(super) subject: String,
    /// As the directory spells it.
    name: String,
    entry: Entry,
}

/// A name without what people do not mean: case, and spaces around it.
pub(super) fn fold(name: &str) -> String {
    name.trim().to_lowercase()
}

impl<D: Directory> People<D> {
    pub(super) fn new(directory: D, settings: Ldap) -> People<D> {
        People { directory, settings }
    }

    /// The person with this name and password.
    pub(super) async fn authenticate(&mut self, name: &str, password: &str) -> Result<Option<Person>, DirectoryError> {
        let attribute = self.settings.name_attribute.clone();
        let found = self.find(&format!("({attribute}={})", ldap_escape(name.trim()))).await?;
        // A directory takes countless spellings for one name, and each would have its own share of guesses.
        let is_named = |person: &Person| texts(&person.entry, &attribute).any(|own| fold(own) == fold(name));
        let Ok([person]) = <[Person; 1]>::try_from(found) else { return Ok(None) };
        Ok((is_named(&person) && self.directory.accepts(&person.entry.dn, password).await?).then_some(person))
    }

    /// `None`: the person is gone, disabled, or no longer matches the provider's filter.
    pub(super) async fn by_subject(&mut self, subject: &str) -> Result<Option<Person>, DirectoryError> {
        let filter = match hex::decode(subject) {
            Ok(guid) => format!("(objectGUID={})", guid.iter().map(|byte| format!("\\{byte:02x}")).collect::<String>()),
            Err(_) => format!("(entryUUID={})", ldap_escape(subject)),
        };
        Ok(self.find(&filter).await?.pop())
    }

    /// What the provider's rules look at.
    pub(super) async fn claims(&mut self, person: &Person) -> Result<Claims, DirectoryError> {
        let groups = self.groups(&person.entry).await?.into_iter().collect();
        Ok(Claims::from([("groups".to_owned(), groups), ("name".to_owned(), vec![person.name.clone()])]))
    }

    /// Makes the searches of a sign-in, for nobody in particular.
    pub(super) async fn probe(&mut self) -> Result<(), DirectoryError> {
        self.find(&format!("({}=-)", self.settings.name_attribute)).await?;
        let filter = format!("(member={})", ldap_escape(&self.settings.bind_dn));
        self.directory.search(&self.settings.group_base, &filter, &[NO_ATTRIBUTES]).await.map(drop)
    }

    async fn find(&mut self, condition: &str) -> Result<Vec<Person>, DirectoryError> {
        let Ldap { user_base, user_filter, name_attribute, .. } = &self.settings;
        let filter = match user_filter.as_deref().map(str::trim) {
            None => condition.to_owned(),
            Some(filter) if filter.starts_with('(') => format!("(&{condition}{filter})"),
            Some(filter) => format!("(&{condition}({filter}))"),
        };
        let attributes = [name_attribute.as_str(), "uid", "entryUUID", "objectGUID", "userAccountControl"];
        let entries = self.directory.search(user_base, &filter, &attributes).await?;
        entries.into_iter().filter(|entry| !is_disabled(entry)).map(|entry| person(entry, name_attribute)).collect()
    }

    /// The DNs of the groups of a person, and of the groups of those. Each is asked about once, which ends cycles.
    async fn groups(&mut self, person: &Entry) -> Result<BTreeSet<String>, DirectoryError> {
        let has_member = |dn: &str| format!("(member={0})(uniqueMember={0})", ldap_escape(dn));
        let by_uid = texts(person, "uid").map(|uid| format!("(memberUid={})", ldap_escape(uid)));
        let mut unasked: Vec<String> = by_uid.chain([has_member(&person.dn)]).collect();
        let mut groups = BTreeSet::new();
        while !unasked.is_empty() {
            let filter = format!("(|{})", unasked.split_off(unasked.len().saturating_sub(GROUPS_PER_SEARCH)).concat());
            for group in self.directory.search(&self.settings.group_base, &filter, &[NO_ATTRIBUTES]).await? {
                if groups.insert(group.dn.clone()) {
                    unasked.push(has_member(&group.dn));
                }
            }
            if groups.len() > usize::from(DIRECTORY_ENTRIES_MAX) {
                let reason = format!("a person is in more than {DIRECTORY_ENTRIES_MAX} groups; narrow the group base");
                return Err(DirectoryError::Refused(reason));
            }
        }
        Ok(groups)
    }
}

fn person(entry: Entry, name_attribute: &str) -> Result<Person, DirectoryError> {
    let guid = entry.attributes.get("objectguid").and_then(|values| values.first()).map(hex::encode);
    let subject = guid.or_else(|| texts(&entry, "entryUUID").next().map(str::to_owned));
    let name = texts(&entry, name_attribute).next().map(str::to_owned);
    let (subject, name) = subject.zip(name).ok_or_else(|| {
        DirectoryError::Refused(format!(
            "the bind DN must be able to read {name_attribute}, and entryUUID or objectGUID"
        ))
    })?;
    Ok(Person { subject, name, entry })
}

fn is_disabled(entry: &Entry) -> bool {
    texts(entry, "userAccountControl").any(|flags| flags.parse::<i64>().is_ok_and(|it| it & ACCOUNT_DISABLED != 0))
}

fn texts<'a>(entry: &'a Entry, attribute: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let values = entry.attributes.get(&attribute.to_ascii_lowercase());
    values.into_iter().flatten().filter_map(|value| std::str::from_utf8(value).ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;

    /// One account as Active Directory has it, which every search finds. It notes the filters.
    struct OneAccount {
        flags: &'static str,
        filters: Vec<String>,
    }

    #[async_trait]
    impl Directory for OneAccount {
        async fn search(&mut self, _: &str, filter: &str, _: &[&str]) -> Result<Vec<Entry>, DirectoryError> {
            self.filters.push(filter.to_owned());
            let attributes = [("samaccountname", "Ann"), ("objectguid", "\0*)"), ("useraccountcontrol", self.flags)];
            let attributes = attributes.map(|(name, value)| (name.to_owned(), vec![value.as_bytes().to_vec()]));
            Ok(vec![Entry { dn: "CN=Ann".to_owned(), attributes: attributes.into() }])
        }

        async fn accepts(&mut self, _: &str, _: &str) -> Result<bool, DirectoryError> {
            Ok(true)
        }
    }

    fn people(flags: &'static str) -> People<OneAccount> {
        let settings = Ldap { name_attribute: "sAMAccountName".to_owned(), ..Ldap::default() };
        People::new(OneAccount { flags, filters: Vec::new() }, settings)
    }

    #[tokio::test]
    async fn an_account_of_active_directory_is_known_by_its_guid_until_it_is_disabled() {
        let mut enabled = people("512");
        let ann = enabled.authenticate(" aNN", "password").await.unwrap().unwrap();
        assert_eq!((ann.name.as_str(), ann.subject.as_str()), ("Ann", "002a29"));
        assert!(enabled.by_subject(&ann.subject).await.unwrap().is_some());
        assert_eq!(enabled.directory.filters, ["(sAMAccountName=aNN)", r"(objectGUID=\00\2a\29)"]);
        assert!(people("514").by_subject(&ann.subject).await.unwrap().is_none());
        assert!(people("514").authenticate("ann", "password").await.unwrap().is_none());
    }

    #[tokio::test]
    async fn a_name_is_no_filter_and_has_one_spelling() {
        let mut people = people("512");
        assert!(people.authenticate("a*)(x=", "password").await.unwrap().is_none());
        assert_eq!(people.directory.filters, [r"(sAMAccountName=a\2a\29\28x=)"]);
        assert!(people.authenticate("\u{ff41}nn", "password").await.unwrap().is_none());
    }
}

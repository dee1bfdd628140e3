//! Finds users who may be the same person. A directory, a provider or a SCIM source controls only its own user, so
//! disabling one of two such users leaves the person's access intact.
//!
//! A matching name or address never links or disables a user. It is reported until an administrator decides.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::compact::CollectTree;
use crate::state::{CollectionValue, Credential, Namespace, ScimMark, ScimRecord, ScimSource, Sub, View, status};

/// The most users of one address that are compared with a user. Thousands may share a placeholder address.
const MAX_COMPARED_USERS: usize = 16;

/// Two users who may be the same person, by their keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DuplicatePair {
    /// The user who had the name or the address.
    pub user: Arc<str>,
    /// The user whom a directory, a provider or a SCIM source created.
    pub duplicate: Arc<str>,
}

/// Records that a source deactivated or deleted a person who may also be a user that it does not manage.
#[derive(Debug)]
pub struct PossibleLeaver<'a> {
    /// The source's name. The record outlasts the source.
    pub source: &'a str,
    /// The key of the unmanaged user.
    pub user: &'a str,
    /// The subject of the unmanaged user.
    pub(crate) sub: Sub,
    /// The subject of the source's own user.
    pub(crate) provisioned: Sub,
}

impl<'a> PossibleLeaver<'a> {
    pub(crate) const PREFIX: &'static str = "/possible-leaver/";

    pub(crate) fn mark_id(&self) -> String {
        format!("{}{}/{}/{}/{}", Self::PREFIX, self.provisioned, self.sub, self.source, self.user)
    }

    fn parse(suffix: &'a str) -> Option<PossibleLeaver<'a>> {
        let mut parts = suffix.splitn(4, '/');
        let provisioned = Sub::parse(parts.next()?)?;
        let sub = Sub::parse(parts.next()?)?;
        Some(PossibleLeaver { source: parts.next()?, user: parts.next()?, sub, provisioned })
    }
}

impl ScimMark {
    /// The ID of an administrator's decision that two users are separate. Later users with their names have other
    /// subjects, and do not inherit it.
    pub(crate) fn separation_id(one: Sub, other: Sub) -> String {
        format!("/separate/{}/{}", one.min(other), one.max(other))
    }

    /// The ID of an administrator's decision that no source needs to manage a user.
    pub(crate) fn unmanaged_id(sub: Sub) -> String {
        format!("/unmanaged/{sub}")
    }
}

/// A sign-in names a new user after the first part of an address.
fn local_part(name: &str) -> &str {
    name.split_once('@').map_or(name, |(local_part, _)| local_part)
}

/// The name that a user would have received if it had been free, such as `eva` for `eva-2`.
fn without_suffix(key: &str) -> Option<&str> {
    let (stem, suffix) = key.rsplit_once('-')?;
    suffix.parse::<u8>().is_ok().then_some(stem)
}

impl View {
    /// Up to `limit` undecided pairs of which at least one user is active. This reads the subjects of all users.
    pub fn duplicate_users(&self, limit: usize) -> BTreeSet<DuplicatePair> {
        let mut pairs = BTreeSet::new();
        let external = self.ids(Sub::COLLECTION, "").filter(|key| self.has_external_subject(key));

        for key in external {
            for other in self.similar_users(key) {
                if pairs.len() >= limit {
                    return pairs;
                }
                let pair = self.ordered_pair(other, key.clone());
                if self.is_undecided(&pair) {
                    pairs.insert(pair);
                }
            }
        }
        pairs
    }

    /// The undecided pairs of a user whom an external system created. A local user is found only from the other one.
    pub fn possible_duplicates_of(&self, user: &str) -> Vec<DuplicatePair> {
        let others = if self.has_external_subject(user) { self.similar_users(user) } else { BTreeSet::new() };
        let pairs = others.into_iter().map(|other| self.ordered_pair(other, user.into()));
        pairs.filter(|pair| self.is_undecided(pair)).collect()
    }

    fn has_external_subject(&self, user: &str) -> bool {
        self.get::<Sub>(user).is_some_and(|sub| sub.is_external())
    }

    /// The other users who have this user's address, or the name from which this user's name derives.
    fn similar_users(&self, key: &str) -> BTreeSet<Arc<str>> {
        let name = without_suffix(key).unwrap_or(key);
        let addresses = self.addresses_of(key);
        let mut similar: BTreeSet<Arc<str>> = BTreeSet::new();

        for text in addresses.iter().map(String::as_str).chain([name, local_part(name)]) {
            similar.extend(self.users_with_address(text).take(MAX_COMPARED_USERS).cloned());
            // Looking up the user's own name would decode every profile, and keep it in memory.
            if text != key {
                similar.extend(self.find_by_username(text));
            }
        }
        similar.remove(key);
        similar
    }

    /// Of two external users, the later one is the duplicate.
    fn ordered_pair(&self, other: Arc<str>, external: Arc<str>) -> DuplicatePair {
        let creation = |key: &Arc<str>| (self.written(Sub::COLLECTION, key), key.clone());
        if self.has_external_subject(&other) && creation(&other) > creation(&external) {
            DuplicatePair { user: external, duplicate: other }
        } else {
            DuplicatePair { user: other, duplicate: external }
        }
    }

    fn is_undecided(&self, DuplicatePair { user, duplicate }: &DuplicatePair) -> bool {
        let Some((one, other)) = self.get::<Sub>(user).zip(self.get::<Sub>(duplicate)) else { return false };
        let origins = self.account_origins(duplicate);

        // A system that has an account for each user knows them as two people. One that has replaced an account
        // instead has a user who awaits approval.
        !origins.is_empty()
            && one != other
            && origins.is_disjoint(&self.account_origins(user))
            && !self.has_scim_mark(&ScimMark::separation_id(*one, *other))
            && (self.is_active_user(user) || self.is_active_user(duplicate))
    }

    /// The systems in which a user has an account.
    fn account_origins(&self, user: &str) -> BTreeSet<AccountOrigin<'_>> {
        let accounts = self.upstream_identities(user).into_iter();
        let providers = accounts.map(|(_, account)| AccountOrigin::Provider(&account.issuer));
        let is_in_directory = self.credential(user).is_some_and(Credential::is_in_directory);
        let source = self.scim_source_of(Namespace::Users, user).map(|source| AccountOrigin::Source(source.name));
        providers.chain(is_in_directory.then_some(AccountOrigin::Directory)).chain(source).collect_tree()
    }

    /// The users whom no source manages, and who match a record's name or one of its addresses, best match first.
    pub(crate) fn unmanaged_matches(&self, record: &ScimRecord) -> Vec<Arc<str>> {
        let name = record.name(Namespace::Users);
        let emails = record.attribute("emails");
        let addresses = emails.as_array().into_iter().flatten().filter_map(|email| email["value"].as_str());
        let texts = Vec::from_iter([name.as_str()].into_iter().chain(addresses));

        let mut found: Vec<Arc<str>> = Vec::new();
        for text in &texts {
            found.extend(self.find_by_username(text));
            found.extend(self.users_with_address(text).cloned());
        }

        // A different address indicates another person, unless a sign-in at a provider may have chosen the name.
        for user in texts.iter().filter_map(|text| self.find_by_username(local_part(text))) {
            if self.addresses_of(&user).is_empty() || !self.upstream_identities(&user).is_empty() {
                found.push(user);
            }
        }

        let mut seen = BTreeSet::new();
        found.retain(|user| seen.insert(user.clone()) && self.is_unmanaged(user));
        found
    }

    /// Whether a user exists, and no source manages them.
    pub(crate) fn is_unmanaged(&self, user: &str) -> bool {
        self.get::<Sub>(user).is_some() && self.scim_source_of(Namespace::Users, user).is_none()
    }

    /// All records of possible leavers, including resolved ones.
    pub(crate) fn recorded_possible_leavers(&self) -> impl Iterator<Item = PossibleLeaver<'_>> {
        let ids = self.ids(ScimMark::COLLECTION, PossibleLeaver::PREFIX);
        ids.map_while(|id| id.strip_prefix(PossibleLeaver::PREFIX)).filter_map(PossibleLeaver::parse)
    }

    /// The possible leavers who are still active, and whom an administrator has neither separated nor enabled since.
    pub fn possible_leavers(&self) -> impl Iterator<Item = PossibleLeaver<'_>> {
        self.recorded_possible_leavers().filter(|leaver| {
            self.get::<Sub>(leaver.user) == Some(&leaver.sub)
                && self.is_active_user(leaver.user)
                && self.is_unmanaged(leaver.user)
                && !self.has_scim_mark(&ScimMark::separation_id(leaver.sub, leaver.provisioned))
                && self.written(status::USERS, leaver.user) <= self.written(ScimMark::COLLECTION, &leaver.mark_id())
        })
    }

    /// The active users who sign in through a source's provider, but whom no source can deactivate.
    pub fn unmanaged_provider_users(&self, source: &ScimSource) -> Vec<&str> {
        if self.scim_provider(source).is_none() {
            return Vec::new();
        }

        // Excluding the source's own users first avoids decoding their records.
        let entries = self.scim_entries(&source.name, Namespace::Users).into_iter();
        let managed: BTreeSet<&str> = entries.map(|(_, key)| key).collect_tree();
        let unmanaged = self.all::<Sub>("").map(|(key, sub)| (&**key, *sub)).filter(|&(key, sub)| {
            !managed.contains(key)
                && !self.unprovisioned_accounts(source, key).is_empty()
                && !self.has_scim_mark(&ScimMark::unmanaged_id(sub))
                && self.is_active_user(key)
        });
        unmanaged.map(|(key, _)| key).collect()
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum AccountOrigin<'a> {
    Directory,
    Provider(&'a str),
    Source(String),
}

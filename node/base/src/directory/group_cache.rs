//! Resolves the LDAP groups of many users during an account scan. It gives the same result as the lookup at sign-in,
//! but searches once for each group instead of once for each user.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::iter::once;

use ldap3::{SearchEntry, ldap_escape};

use super::groups::{self, FoundGroups, MATCHING_RULE_IN_CHAIN, MAX_GROUPS, MappedGroups};
use super::server::{LdapSession, ServerKind, attribute_values};
use crate::config::DirectorySettings;
use crate::formats::dn::Dn;

/// The approximate size at which the cache is cleared. It is enough for four million memberships.
const MAX_BYTES: usize = 32 << 20;
/// The estimated overhead of one cached name.
const ENTRY_BYTES: usize = 100;
const MEMBER_ATTRIBUTES: [&str; 3] = ["member", "uniqueMember", "memberUid"];

/// The group data that one account scan has read.
#[derive(Default)]
pub(super) struct GroupCache {
    /// The groups that a search found, by its base and filter.
    searches: BTreeMap<(String, String), Vec<String>>,
    /// The sorted hashes of each group's members.
    members: BTreeMap<String, Vec<u64>>,
    bytes: usize,
}

impl GroupCache {
    /// The groups of each user, in order. `None` for a user who is in too many groups.
    pub(super) async fn resolve_groups(
        &mut self,
        session: &mut LdapSession,
        settings: &DirectorySettings,
        users: &[&SearchEntry],
    ) -> Result<Vec<Option<MappedGroups>>, String> {
        let mut all: Vec<FoundGroups> = users.iter().map(|_| FoundGroups::default()).collect();
        if settings.groups.is_empty() && settings.group_branches.is_empty() {
            return Ok(all.iter().map(|_| Some(MappedGroups::default())).collect());
        }
        for (user, found) in users.iter().zip(&mut all) {
            found.add(attribute_values(user, &settings.groups_attribute));
        }
        // In 389 Directory Server, `memberOf` includes nested groups.
        let needs_search = session.kind != ServerKind::Ds389 || !settings.groups_base.is_empty();
        if needs_search {
            let bases = groups::search_bases(settings);
            if session.kind != ServerKind::ActiveDirectory {
                for base in &bases {
                    self.add_direct_groups(session, base, users, &mut all).await?;
                }
            }
            for (user, found) in users.iter().zip(&mut all) {
                self.add_indirect_groups(session, &bases, user, found).await?;
            }
        }
        Ok(all
            .iter()
            .map(|found| (found.entries.len() <= MAX_GROUPS).then(|| found.apply_mappings(settings)))
            .collect())
    }

    /// Adds the groups under `base` that list these users as members.
    async fn add_direct_groups(
        &mut self,
        session: &mut LdapSession,
        base: &str,
        users: &[&SearchEntry],
        all: &mut [FoundGroups],
    ) -> Result<(), String> {
        let (mut terms, mut keys) = (Vec::new(), Vec::new());
        for user in users {
            let uid = attribute_values(user, "uid").next();
            terms.push(groups::member_filter(std::slice::from_ref(&user.dn), uid));
            keys.push([dn_key(&user.dn), uid.map(hash)]);
        }
        for group in session.search_any(base, "", &terms, &["1.1"]).await? {
            let members = self.member_hashes(session, &group.dn).await?;
            for (keys, found) in keys.iter().zip(&mut *all) {
                if keys.iter().flatten().any(|key| members.binary_search(key).is_ok()) {
                    found.add(once(group.dn.as_str()));
                }
            }
        }
        Ok(())
    }

    /// Adds the primary group of Active Directory, and the groups under `bases` that contain the user's groups.
    async fn add_indirect_groups(
        &mut self,
        session: &mut LdapSession,
        bases: &[String],
        user: &SearchEntry,
        found: &mut FoundGroups,
    ) -> Result<(), String> {
        let is_active_directory = session.kind == ServerKind::ActiveDirectory;
        let mut next: Vec<String> = found.entries.values().cloned().collect();
        if let Some(sid) = groups::primary_group(user).filter(|_| is_active_directory) {
            let filter = format!("(objectSid={sid})");
            next.extend_from_slice(self.cached_search(session, groups::domain_part(&user.dn), &filter).await?);
            for base in bases {
                found.add(self.cached_search(session, base, &filter).await?.iter().map(String::as_str));
            }
        }
        while let Some(group) = next.pop().filter(|_| found.entries.len() <= MAX_GROUPS) {
            let filter = match is_active_directory {
                true => format!("({MATCHING_RULE_IN_CHAIN}={})", ldap_escape(group.as_str())),
                false => groups::member_filter(&[group], None),
            };
            for base in bases {
                let new = found.add(self.cached_search(session, base, &filter).await?.iter().map(String::as_str));
                // Active Directory has already followed the nesting.
                next.extend(new.into_iter().filter(|_| !is_active_directory));
            }
        }
        Ok(())
    }

    async fn cached_search(
        &mut self,
        session: &mut LdapSession,
        base: &str,
        filter: &str,
    ) -> Result<&[String], String> {
        let key = (base.to_owned(), filter.to_owned());
        if !self.searches.contains_key(&key) {
            let found = groups::search(session, base, filter).await?;
            self.reserve_bytes(found.iter().chain([&key.0, &key.1]).map(|text| ENTRY_BYTES + text.len()).sum());
            self.searches.insert(key.clone(), found);
        }
        Ok(&self.searches[&key])
    }

    async fn member_hashes(&mut self, session: &mut LdapSession, group: &str) -> Result<&[u64], String> {
        if !self.members.contains_key(group) {
            let mut members = Vec::new();
            if let Some(entry) = session.read_entry(group, &MEMBER_ATTRIBUTES).await? {
                let [member, unique_member, member_uid] =
                    MEMBER_ATTRIBUTES.map(|name| attribute_values(&entry, name));
                members.extend(member.chain(unique_member).filter_map(dn_key).chain(member_uid.map(hash)));
            }
            members.sort_unstable();
            self.reserve_bytes(ENTRY_BYTES + group.len() + size_of_val(&members[..]));
            self.members.insert(group.to_owned(), members);
        }
        Ok(&self.members[group])
    }

    fn reserve_bytes(&mut self, bytes: usize) {
        if self.bytes + bytes > MAX_BYTES {
            *self = GroupCache::default();
        }
        self.bytes += bytes;
    }
}

fn dn_key(name: &str) -> Option<u64> {
    Dn::parse(name).map(hash)
}

/// A collision cannot grant a membership: the account scan only selects the users who are looked up individually.
fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

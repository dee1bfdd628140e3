//! Resolves a user's LDAP groups: direct groups, the groups that contain those, and Active Directory's primary group.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use ldap3::{SearchEntry, ldap_escape};
use symbolon_core::state::text::check_name;

use super::server::{LdapSession, ServerKind, attribute_bytes, attribute_values};
use crate::config;
use crate::formats::dn::{self, Dn, normalize_value};

/// The LDAP attributes of a user that are needed to find their groups.
pub(super) const ATTRIBUTES: &[&str] = &["uid", "objectSid", "primaryGroupID"];

/// The maximum number of groups that are read for one user.
pub(super) const MAX_GROUPS: usize = 1024;
/// The deepest nesting of groups in groups that is followed.
const MAX_DEPTH: usize = 16;
/// The maximum number of groups in the filter of one LDAP search.
const GROUPS_PER_SEARCH: usize = 50;
/// The rule of Active Directory that finds members through other groups, too (LDAP_MATCHING_RULE_IN_CHAIN).
pub(super) const MATCHING_RULE_IN_CHAIN: &str = "member:1.2.840.113556.1.4.1941:";

/// The Symbolon groups to which a user's directory groups map.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct MappedGroups {
    /// Groups of the directory that the configuration maps to other groups, spelled as in the configuration.
    pub mapped: BTreeSet<String>,
    /// Groups that keep their own names in Symbolon.
    pub own: BTreeSet<String>,
    /// Whether the HBAC rules allow the user.
    pub has_hbac_access: bool,
    /// Groups that would keep their names, if those were valid in Symbolon.
    ignored: Vec<String>,
}

/// Finds a user's groups. It searches only if the configuration maps LDAP groups or subtrees.
pub(super) async fn resolve(
    session: &mut LdapSession,
    settings: &config::DirectorySettings,
    user: &SearchEntry,
) -> Result<MappedGroups, String> {
    if settings.groups.is_empty() && settings.group_branches.is_empty() {
        return Ok(MappedGroups::default());
    }
    let mut found = FoundGroups::default();
    found.add(attribute_values(user, &settings.groups_attribute));
    let bases = search_bases(settings);
    match session.kind {
        ServerKind::ActiveDirectory => {
            for base in &bases {
                found.add_transitive_groups(session, base, user).await?;
            }
        }
        ServerKind::Ds389 | ServerKind::Generic => found.add_nested_groups(session, &bases, user, settings).await?,
    }
    let groups = found.apply_mappings(settings);
    for group in &groups.ignored {
        tracing::warn!(group, "ignoring an LDAP group whose name is not a valid group name");
    }
    Ok(groups)
}

/// The search bases for groups: the configured subtrees, or the parent entries of the configured groups.
pub(super) fn search_bases(settings: &config::DirectorySettings) -> Vec<String> {
    let configured = Some(settings.groups_base.as_str()).filter(|base| !base.is_empty());
    let parents = settings.groups.iter().filter(|_| configured.is_none()).filter_map(|(group, _)| dn::parent(group));
    let all = configured.into_iter().chain(settings.group_branches.iter().map(String::as_str)).chain(parents);
    let mut bases: Vec<(Dn, &str)> = all.filter_map(|base| Some((Dn::parse(base)?, base))).collect();
    bases.sort();
    bases.dedup_by(|one, other| one.0 == other.0);
    // Searches cover whole subtrees, so a base below another one is redundant.
    let is_covered = |base: &Dn| bases.iter().any(|(other, _)| other != base && base.is_within(other));
    bases.iter().filter(|(base, _)| !is_covered(base)).map(|(_, text)| (*text).to_owned()).collect()
}

/// A user's groups, without duplicates.
#[derive(Default)]
pub(super) struct FoundGroups {
    /// Groups with a distinguished name, as the directory writes it.
    pub entries: BTreeMap<Dn, String>,
    /// The normalized names of all groups, including those that are not distinguished names.
    folded_names: BTreeSet<String>,
}

impl FoundGroups {
    /// Adds groups by their names. Returns those that are new.
    pub(super) fn add<'a>(&mut self, names: impl Iterator<Item = &'a str>) -> Vec<String> {
        let mut new = Vec::new();
        for name in names {
            self.folded_names.insert(normalize_value(name));
            let Some(dn) = Dn::parse(name) else { continue };
            if self.entries.insert(dn, name.to_owned()).is_none() {
                new.push(name.to_owned());
            }
        }
        new
    }

    async fn add_transitive_groups(
        &mut self,
        session: &mut LdapSession,
        base: &str,
        user: &SearchEntry,
    ) -> Result<(), String> {
        let mut filter = format!("(|({MATCHING_RULE_IN_CHAIN}={})", ldap_escape(user.dn.as_str()));
        if let Some(sid) = primary_group(user) {
            write!(filter, "(objectSid={sid})").expect("memory");
            // The primary group may lie outside of `base`, and still be a member of groups below it.
            let primary = search(session, domain_part(&user.dn), &format!("(objectSid={sid})")).await?;
            for group in &primary {
                write!(filter, "({MATCHING_RULE_IN_CHAIN}={})", ldap_escape(group.as_str())).expect("memory");
            }
        }
        let found = search(session, base, &(filter + ")")).await?;
        self.add(found.iter().map(String::as_str));
        Ok(())
    }

    /// Finds the groups that list the user, then those that list these groups, and so on.
    async fn add_nested_groups(
        &mut self,
        session: &mut LdapSession,
        bases: &[String],
        user: &SearchEntry,
        settings: &config::DirectorySettings,
    ) -> Result<(), String> {
        // In 389 Directory Server, `memberOf` already includes nested groups.
        if session.kind == ServerKind::Ds389 && settings.groups_base.is_empty() {
            return Ok(());
        }
        let mut next: Vec<String> = self.entries.values().cloned().chain([user.dn.clone()]).collect();
        let mut uid = attribute_values(user, "uid").next();
        for _ in 0..MAX_DEPTH {
            let mut found = Vec::new();
            for batch in next.chunks(GROUPS_PER_SEARCH) {
                let filter = member_filter(batch, uid.take());
                // A group under one base can be a member of a group under any other.
                for base in bases {
                    found.extend(search(session, base, &filter).await?);
                }
            }
            // Only new groups are searched in the next round, so membership cycles end.
            next = self.add(found.iter().map(String::as_str));
            if next.is_empty() {
                return Ok(());
            }
            if self.entries.len() > MAX_GROUPS {
                return Err(too_many_groups_error());
            }
        }
        Err(format!("groups are nested more than {MAX_DEPTH} levels deep"))
    }

    pub(super) fn apply_mappings(&self, settings: &config::DirectorySettings) -> MappedGroups {
        let is_member = |group: &str| {
            Dn::parse(group).is_some_and(|dn| self.entries.contains_key(&dn))
                || self.folded_names.contains(&normalize_value(group))
        };
        let mapped =
            settings.groups.iter().map(|(group, _)| group).filter(|group| is_member(group)).cloned().collect();
        let branches: Vec<Dn> = settings.group_branches.iter().filter_map(|branch| Dn::parse(branch)).collect();
        let in_subtrees = self.entries.iter().filter(|(dn, _)| branches.iter().any(|branch| dn.is_within(branch)));
        let mut groups = MappedGroups { mapped, ..MappedGroups::default() };
        for (_, name) in in_subtrees {
            match dn::common_name(name).filter(|group| check_name("group", group).is_ok()) {
                Some(group) => groups.own.extend([group]),
                None => groups.ignored.push(name.clone()),
            }
        }
        groups
    }
}

/// The names of all groups below `base` that match a filter.
pub(super) async fn search(session: &mut LdapSession, base: &str, filter: &str) -> Result<Vec<String>, String> {
    // The attribute list `1.1` requests no attributes (RFC 4511, section 4.5.1.8).
    let found = session.search(base, filter, &["1.1"], MAX_GROUPS).await?.ok_or_else(too_many_groups_error)?;
    Ok(found.into_iter().map(|group| group.dn).collect())
}

fn too_many_groups_error() -> String {
    format!("the user is a member of more than {MAX_GROUPS} groups, or of more than the server's size limit allows")
}

/// A filter for the groups that have one of these entries as a member, or a user by their `uid` (RFC 2307).
pub(super) fn member_filter(entries: &[String], uid: Option<&str>) -> String {
    let mut filter = "(|".to_owned();
    for entry in entries {
        let name = ldap_escape(entry.as_str());
        write!(filter, "(member={name})(uniqueMember={name})").expect("memory");
    }
    if let Some(uid) = uid {
        write!(filter, "(memberUid={})", ldap_escape(uid)).expect("memory");
    }
    filter + ")"
}

/// The part of a name in Active Directory that names the domain.
pub(super) fn domain_part(name: &str) -> &str {
    let at = name.to_ascii_lowercase().find(",dc=");
    at.map_or(name, |at| &name[at + 1..])
}

/// The security identifier of the user's primary group, escaped for a filter: the user's own identifier with a
/// different last number. The group does not list the user as a member, and the user's attributes do not name the
/// group.
pub(super) fn primary_group(user: &SearchEntry) -> Option<String> {
    let group: u32 = attribute_values(user, "primaryGroupID").next()?.parse().ok()?;
    let (domain, _) = attribute_bytes(user, "objectSid")?.split_last_chunk::<4>()?;
    let mut text = String::new();
    for byte in domain.iter().chain(&group.to_le_bytes()) {
        write!(text, "\\{byte:02x}").expect("memory");
    }
    Some(text)
}

//! Resolves group memberships from `member`, `uniqueMember`, `memberUid`, `memberOf` and primary groups.
//!
//! Groups cannot be nested in Symbolon, so a user also becomes a member of every group that contains one of theirs.

use std::collections::BTreeMap;

use symbolon_core::fault::Message;

use super::dn::Dn;
use super::entry::Entry;
use crate::collect::ImportCollector;
use crate::{note_at, note_with_reason};

const GROUP_CLASSES: [&str; 7] =
    ["groupOfNames", "groupOfUniqueNames", "groupOfMembers", "posixGroup", "group", "ipaUserGroup", "groupOfURLs"];
/// The maximum number of direct and inherited memberships. Nesting could otherwise multiply the size of the input.
pub(super) const MAX_MEMBERSHIPS: usize = 10_000_000;
/// A membership counts once more for each this many bytes of its group's name.
pub(super) const NAME_BYTES_PER_MEMBERSHIP: usize = 64;
/// How the DNs of the administrator groups of Active Directory, FreeIPA and lldap start.
const ADMIN_GROUP_PREFIXES: [&str; 3] =
    ["cn=domain admins,cn=users,dc=", "cn=admins,cn=groups,cn=accounts,dc=", "cn=lldap_admin,ou=groups,dc="];

/// All groups, and the references between users and groups. Entries may refer to later ones.
#[derive(Default)]
pub(crate) struct GroupResolver {
    groups: Vec<Group>,
    /// The position in `groups`, by normalized DN.
    positions: BTreeMap<String, usize>,
    /// The users, in the order of the result.
    users: Vec<UserMemberships>,
    /// The groups for each `gidNumber` and each security identifier.
    by_id: BTreeMap<PrimaryGroupId, Vec<usize>>,
    /// The groups for each lowercase `memberUid`.
    by_member_uid: BTreeMap<String, Vec<usize>>,
}

#[derive(Default)]
struct Group {
    location: String,
    name: String,
    /// The name to use if another group has the same one.
    path: String,
    description: Option<String>,
    /// Whether the files contain the group's entry, and not only a `memberOf` value that names it.
    has_entry: bool,
    /// Whether Active Directory created the group. It is imported only if it has members.
    is_built_in: bool,
    is_for_administrators: bool,
    /// Normalized DNs.
    members: Vec<String>,
    parents: Vec<usize>,
}

struct UserMemberships {
    uid: String,
    primary: Vec<PrimaryGroupId>,
    groups: Vec<usize>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PrimaryGroupId {
    Posix(String),
    Windows(Vec<u8>),
}

pub(super) fn is_group(entry: &Entry) -> bool {
    match entry.has_attribute("objectclass") {
        // FreeIPA manages a private group for every user.
        true => entry.has_any("objectclass", &GROUP_CLASSES) && !entry.has_any("objectclass", &["mepManagedEntry"]),
        false => ["member", "uniquemember", "memberuid"].iter().any(|attribute| entry.has_attribute(attribute)),
    }
}

impl GroupResolver {
    /// The position of the group with this DN, which is added if it is new.
    fn find_or_add_group(&mut self, dn: Dn, location: &str) -> usize {
        if let Some(position) = self.positions.get(&dn.key) {
            return *position;
        }
        self.groups.push(Group {
            location: location.to_owned(),
            name: dn.first_rdn().map(|(_, value)| value.to_owned()).unwrap_or_default(),
            path: dn.path(),
            is_for_administrators: ADMIN_GROUP_PREFIXES.iter().any(|start| dn.key.starts_with(start)),
            ..Group::default()
        });
        self.positions.insert(dn.key, self.groups.len() - 1);
        self.groups.len() - 1
    }

    fn member_of(&mut self, entry: &Entry) -> Vec<usize> {
        // FreeIPA also lists its access rules, whose DNs start with `ipaUniqueID`.
        let is_group =
            |dn: &Dn| !dn.is_freeipa_internal() && dn.first_rdn().is_some_and(|(name, _)| name != "ipauniqueid");
        let dns = entry.text_values("memberof").filter_map(Dn::parse).filter(is_group);
        dns.map(|dn| self.find_or_add_group(dn, &entry.location)).collect()
    }

    pub(super) fn add_group(&mut self, entry: &Entry, dn: Dn, collector: &mut ImportCollector) -> Result<(), String> {
        let is_named_by_cn = dn.first_rdn().is_some_and(|(attribute, _)| attribute == "cn");
        let (position, parents) = (self.find_or_add_group(dn, &entry.location), self.member_of(entry));
        let group = &mut self.groups[position];
        if std::mem::replace(&mut group.has_entry, true) {
            return Err(format!("this entry has the same DN as the one at {}: remove one of them", group.location));
        }
        let same = |name: &&str| !is_named_by_cn || name.eq_ignore_ascii_case(&group.name);
        if let Some(name) = entry.text_values("cn").find(same) {
            group.name = name.to_owned();
        }
        group.location.clone_from(&entry.location);
        group.description = entry.description();
        group.is_built_in = entry.has_any("iscriticalsystemobject", &["true"]);
        group.parents = parents;
        // A uniqueMember value may end with an identifier such as `#'0101'B`.
        let unique =
            entry.text_values("uniquemember").map(|value| value.rsplit_once("#'").map_or(value, |(dn, _)| dn));
        for member in entry.text_values("member").chain(unique) {
            group.members.push(Dn::parse(member).ok_or("a member's DN is not valid (RFC 4514): correct it")?.key);
        }
        for uid in entry.text_values("memberuid") {
            self.by_member_uid.entry(uid.to_lowercase()).or_default().push(position);
        }
        let posix = entry.first_text("gidnumber").map(|id| PrimaryGroupId::Posix(id.to_owned()));
        let windows = entry.values("objectsid").next().map(|id| PrimaryGroupId::Windows(id.to_vec()));
        posix.into_iter().chain(windows).for_each(|id| self.by_id.entry(id).or_default().push(position));
        if entry.has_attribute("memberurl") {
            let message = "memberURL is not evaluated: only the members that the file lists are imported";
            collector.add_note(&entry.location, message);
        }
        Ok(())
    }

    pub(super) fn add_user(&mut self, entry: &Entry, name: &str) {
        let posix = entry.first_text("gidnumber").map(|id| PrimaryGroupId::Posix(id.to_owned()));
        // The primary group's security identifier is the user's, with `primaryGroupID` as its last four bytes.
        let domain = entry.values("objectsid").next().and_then(<[u8]>::split_last_chunk::<4>);
        let id = entry.first_text("primarygroupid").and_then(|id| id.parse::<u32>().ok());
        let windows =
            domain.zip(id).map(|((domain, _), id)| PrimaryGroupId::Windows([domain, &id.to_le_bytes()].concat()));
        let (uid, groups) = (entry.first_text("uid").unwrap_or(name).to_lowercase(), self.member_of(entry));
        self.users.push(UserMemberships { uid, primary: posix.into_iter().chain(windows).collect(), groups });
    }

    /// Adds the next user of a source that has no directory entries, but only the DNs of each user's groups.
    pub(crate) fn add_member_of(&mut self, dns: Vec<Dn>, location: &str) {
        let groups = dns.into_iter().map(|dn| self.find_or_add_group(dn, location)).collect();
        self.users.push(UserMemberships { uid: String::new(), primary: Vec::new(), groups });
    }

    /// Adds the groups to the result, and to its users, whose positions `users` has by normalized DN.
    pub(crate) fn assign_groups(mut self, users: &BTreeMap<String, usize>, collector: &mut ImportCollector) {
        self.resolve_members(users, collector);
        self.make_names_unique(collector);
        let mut last_member = vec![None; self.groups.len()];
        let mut memberships = 0;
        for (position, member) in self.users.iter().enumerate() {
            let user = &mut collector.source.records.users[position];
            let primary = member.primary.iter().filter_map(|id| self.by_id.get(id));
            let lists = primary.chain(self.by_member_uid.get(&member.uid)).chain([&member.groups]);
            let mut pending: Vec<usize> = lists.flatten().copied().collect();
            while let Some(next) = pending.pop() {
                let group = &self.groups[next];
                memberships += 1 + group.name.len() / NAME_BYTES_PER_MEMBERSHIP;
                if memberships > MAX_MEMBERSHIPS {
                    let message = format!("there are more than {MAX_MEMBERSHIPS} memberships: export fewer groups");
                    return collector.stop_with_error(note_at(&group.location, message));
                }
                if last_member[next].replace(position) != Some(position) {
                    user.groups.insert(group.name.clone());
                    user.administrator |= group.is_for_administrators;
                    pending.extend(&group.parents);
                }
            }
        }
        for (group, member) in self.groups.iter().zip(last_member) {
            if member.is_some() || group.has_entry && !group.is_built_in {
                collector.add_group(&group.location, &group.name, group.description.as_deref());
            }
        }
    }

    fn resolve_members(&mut self, users: &BTreeMap<String, usize>, collector: &mut ImportCollector) {
        for position in 0..self.groups.len() {
            let mut has_unknown = false;
            for member in std::mem::take(&mut self.groups[position].members) {
                match (users.get(&member), self.positions.get(&member)) {
                    (Some(user), _) => self.users[*user].groups.push(position),
                    (None, Some(child)) => self.groups[*child].parents.push(position),
                    (None, None) => has_unknown = true,
                }
            }
            let group = &self.groups[position];
            if has_unknown && !group.is_built_in {
                let location = format!("{} ({})", group.location, group.name);
                collector.add_note(&location, "the group has members that are not among the imported users");
            }
        }
    }

    /// Renames groups that share a name. Merging them would give each one's members the access of the other.
    fn make_names_unique(&mut self, collector: &mut ImportCollector) {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        self.groups.iter().for_each(|group| *counts.entry(group.name.to_lowercase()).or_default() += 1);
        let mut locations = BTreeMap::new();
        for group in &mut self.groups {
            if counts[&group.name.to_lowercase()] > 1 {
                let message = Message::new(
                    "csv_group_named_by_path",
                    "several groups are named {name:?}: this one becomes {path:?}",
                    &[&group.name, &group.path],
                );
                collector.source.notes.push(note_with_reason(&group.location, message));
                group.name.clone_from(&group.path);
            }
            if let Some(first) = locations.insert(group.name.to_lowercase(), &group.location) {
                let message = Message::new(
                    "csv_group_same_path",
                    "this group has the same name as the one at {first}: rename one of them",
                    &[&first],
                );
                collector.add_error(note_with_reason(&group.location, message));
            }
        }
    }
}

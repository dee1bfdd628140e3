//! Derives the changes of memberships that a request causes through group mappings. Reads do not depend on them to end
//! a membership, but authorization, the audit log and webhooks do.

use std::collections::BTreeSet;

use super::group_grants::MappedGroups;
use crate::request::Change;
use crate::state::{
    CollectionValue, Credential, Membership, Namespace, ScimRecord, SectionName, StoredSection, Sub,
    UpstreamIdentity, View,
};

/// Adds what follows from group mappings to the changes of any request.
pub(crate) fn follow_group_mappings(before: &View, changes: &mut Vec<Change>) {
    let derived = derive_mapped_changes(before, changes);
    changes.extend(derived);
}

/// The further changes that these ones cause through the group mappings of sources, providers and the directory.
pub(crate) fn derive_mapped_changes(before: &View, changes: &[Change]) -> Vec<Change> {
    let mut users: BTreeSet<String> = BTreeSet::new();
    let mut groups = Vec::new();
    let mut sections = Vec::new();

    for change in changes {
        let Some(cell) = change.cell() else { continue };
        match (cell.collection, change) {
            (Membership::COLLECTION, _) => {
                let is_provisioned = |it: &(&str, &str)| before.scim_record(Namespace::Groups, it.1).is_some();
                users.extend(Membership::parse(&cell.id).filter(is_provisioned).map(|(user, _)| user.to_owned()));
            }
            (ScimRecord::COLLECTION, _) => {
                users.extend(Namespace::Users.split_id(&cell.id).map(|(user, _)| user.to_owned()));
                groups.extend(Namespace::Groups.split_id(&cell.id).map(|(group, _)| group.to_owned()));
            }
            // An account's first link backs no earlier grant.
            (UpstreamIdentity::COLLECTION, Change::Put(_, link)) if !cell.id.contains(char::is_control) => {
                if let Some(former) = before.last_upstream_identity(&cell.id) {
                    users
                        .extend(link.read().into_iter().chain([former]).map(|it: &UpstreamIdentity| it.user.clone()));
                }
            }
            (StoredSection::COLLECTION, _) => match SectionName::parse(&cell.id) {
                Some(SectionName::ScimSource(name)) => {
                    users.extend(before.scim_entries(&name, Namespace::Users).into_iter().map(|it| it.1.to_owned()));
                }
                section => sections.extend(section.filter(SectionName::is_user_source)),
            },
            _ => {}
        }
    }
    if users.is_empty() && groups.is_empty() && sections.is_empty() {
        return Vec::new();
    }

    let mut after = before.clone();
    changes.iter().for_each(|change| change.preview(&mut after));
    for section in &sections {
        let [old, new] = [before, &after].map(|state| state.group_mappings(section));
        let changed = old.iter().chain(new).filter(|mapping| !old.contains(mapping) || !new.contains(mapping));
        groups.extend(changed.map(|mapping| before.group_key(&mapping.group).to_owned()));
    }
    if after.lacks_directory_subtrees() && !before.lacks_directory_subtrees() {
        let is_in_directory = |user: &&str| after.credential(user).is_some_and(Credential::is_in_directory);
        users.extend(after.ids(Sub::COLLECTION, "").map(|id| &**id).filter(is_in_directory).map(str::to_owned));
    }
    users.extend(groups.iter().flat_map(|group| after.possible_members(group, "")).map(str::to_owned));

    let mut derived = Vec::new();
    for user in users {
        let own =
            MappedGroups::of_user(&after, &user).map(|it| it.since(before).set_grants(None)).unwrap_or_default();
        own.iter().for_each(|change| change.preview(&mut after));
        derived.extend(own);
    }
    derived
}

//! Builds audit entries for changes that no caller requested directly: those merged from peers, and those that a
//! sign-in makes to its user.

use std::collections::BTreeMap;

use serde_json::json;

use crate::compact::CollectTree;
use crate::crdt::{Changes, NodeId, VersionVector};
use crate::replica::Replica;
use crate::request::{AuditDetails, Change, SubjectParts};
use crate::state::{CellId, CollectionValue, ImportedPassword, Membership, Profile, RevocationMark, View};
use crate::wire::audit::AuditEntry;

/// The maximum number of lines that one delta adds. Further changes are only counted, in one line for each author.
const MAX_ENTRIES_PER_MERGE: usize = 100;

/// The action for the changes that a sign-in copies from a directory or an upstream provider.
const SYNC_USER_ACTION: &str = "sync_user";
/// The action for a sign-in's upgrade of an imported password hash.
const UPGRADE_PASSWORD_ACTION: &str = "upgrade_password";
/// The requests that make such changes. Their names are reserved for the entry of the sign-in itself, which the node
/// writes only once the user has presented every factor.
const SIGN_IN_REQUESTS: [&str; 4] = ["login", "login_upstream", "login_kerberos", "passkey_login"];

/// What a sign-in changes about its user.
pub(in crate::replica) struct UserSync {
    /// The action in the audit log.
    pub(in crate::replica) action: &'static str,
    /// The login name. `None` if neither the profile nor a membership changes.
    pub(in crate::replica) user: Option<String>,
    /// Whether the sign-in creates the user.
    pub(in crate::replica) is_new: bool,
    /// The memberships that change.
    pub(in crate::replica) details: AuditDetails,
}

impl UserSync {
    /// `None` if the request is not a sign-in.
    pub(in crate::replica) fn from_changes(request: &str, changes: &[Change], before: &View) -> Option<UserSync> {
        if !SIGN_IN_REQUESTS.contains(&request) {
            return None;
        }
        if let [Change::Put(cell, _)] = changes
            && cell.collection == ImportedPassword::COLLECTION
        {
            let user = Some(cell.id.to_string());
            return Some(UserSync {
                action: UPGRADE_PASSWORD_ACTION,
                user,
                is_new: false,
                details: AuditDetails::new(),
            });
        }
        let (mut user, mut added, mut removed) = (None, Vec::new(), Vec::new());
        for change in changes {
            let Some(cell) = change.cell() else { continue };
            if cell.collection == Profile::COLLECTION {
                user = Some(cell.id.to_string());
            } else if cell.collection == Membership::COLLECTION
                && let Some((member, group)) = Membership::parse(&cell.id)
            {
                user = Some(member.to_owned());
                // Other changes only update the grants of a membership.
                match (matches!(change, Change::Put(..)), before.is_member(member, group)) {
                    (true, false) => added.push(group),
                    (false, true) => removed.push(group),
                    _ => {}
                }
            }
        }
        let lists = [("groups_added", added), ("groups_removed", removed)].into_iter();
        let details = lists.filter(|(_, groups)| !groups.is_empty());
        let details = details.map(|(key, groups)| (key.to_owned(), json!(groups))).collect_tree();
        let is_new = user.as_deref().is_some_and(|user| before.user(user).is_none());
        Some(UserSync { action: SYNC_USER_ACTION, user, is_new, details })
    }
}

impl Replica {
    /// Adds lines for changes that came from a peer, with their author and the time when they were written.
    pub(in crate::replica) fn audit_merged_changes(&mut self, changes: &Changes<CellId>, before: &VersionVector) {
        let mut omitted_counts: BTreeMap<NodeId, u64> = BTreeMap::new();
        for (at, key) in changes.put.iter().filter(|key| has_own_line(key)).enumerate() {
            let ops = self.journal.head().cells.get(key).into_iter().flat_map(|cell| cell.ops());
            let Some(op) = ops.filter(|op| !before.knows(op.dot)).max_by_key(|op| op.hlc) else { continue };
            // The index still describes the state before the merge. Purging a marker changes nothing.
            let (was_deleted, exists) = (
                self.journal.head().had_deletion_marker(key),
                self.journal.head().value(key.collection, &key.id).is_some(),
            );
            if was_deleted && op.value.is_none() {
                continue;
            }
            let author = op.dot.replica.node;
            if at >= MAX_ENTRIES_PER_MERGE {
                *omitted_counts.entry(author).or_default() += 1;
                continue;
            }
            let line = AuditEntry {
                action: if op.value.is_some() && exists { "changed" } else { "removed" }.into(),
                subject: cell_name(key),
                subject_parts: Some(cell_parts(key)),
                written_ms: Some(op.hlc.wall().0),
                entries: vec![cell_name(key)],
                new: exists && (was_deleted || changes.born.contains(key)),
                ..self.peer_audit_entry(author)
            };
            self.journal.append_audit(&line, self.clock.wall());
        }
        for (author, count) in omitted_counts {
            let parts = SubjectParts::Omitted { count };
            let line = AuditEntry {
                action: "changed".into(),
                subject: parts.to_string(),
                entries: vec![parts.to_string()],
                subject_parts: Some(parts),
                ..self.peer_audit_entry(author)
            };
            self.journal.append_audit(&line, self.clock.wall());
        }
    }

    /// The beginning of a line about a change that another node wrote.
    fn peer_audit_entry(&self, author: NodeId) -> AuditEntry {
        let nodes = &self.journal.head().nodes;
        let name = nodes.get(&author).map_or_else(|| author.to_string(), |node| node.name.to_string());
        AuditEntry { actor: format!("node {name}"), node: Some(author.to_string()), ..AuditEntry::default() }
    }
}

/// Whether a merged cell gets a line. The other revocation marks only accompany a change that has one.
fn has_own_line(cell: &CellId) -> bool {
    use RevocationMark::{Access, AppPasswords, Cluster, User};
    match RevocationMark::from_cell(cell) {
        Some(mark) => matches!(mark, Cluster | User(_) | AppPasswords(_) | Access { .. }),
        None => !cell.collection.is_progress(),
    }
}

/// The name of a cell in the audit log, such as `clients/5f…`.
pub(in crate::replica) fn cell_name(cell: &CellId) -> String {
    cell_parts(cell).to_string()
}

fn cell_parts(cell: &CellId) -> SubjectParts {
    let id = cell.id.split(char::is_control).map(str::to_owned).collect();
    SubjectParts::Record { collection: cell.collection.name().to_string(), id }
}

//! Summarizes a node's published view as a few short fields for the debugger, in the names of the plan. They contain
//! no secrets.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::admission::{MembershipStatus, membership_status};
use symbolon_core::crdt::{Dot, Hlc, MAX_SEQ, NodeId, ReplicaId};
use symbolon_core::state::{Client, EntryKind, Group, Scope, View, status};
use symbolon_engine::history::Fields;

use super::Recorder;
use super::details::{Inspector, join_bounded};
use crate::history::frames::ItemId;
use crate::history::{Index, names};

/// The fields of a running node. Fields without a value are omitted.
pub(super) fn fields(recorder: &Recorder, inspector: &Inspector, node: usize, view: &View) -> Fields {
    let state = StateFormatter { recorder, inspector, node, view };
    let (objects, (revocations, other_entries)) = (state.objects(), state.format_entries());
    let alarms = view.readiness.alarms.iter().map(|(name, _)| (*name).to_owned());
    let (live, all) = (view.cells.live_len(), view.cells.len());
    let fields = [
        ("readiness", state.format_readiness()),
        ("alarms", join_bounded(alarms, ", ")),
        ("incarnation", recorder.nodes[node].incarnations.to_string()),
        ("version vector", state.format_vector()),
        ("peers", state.format_peers()),
        ("signing keys", state.signing_keys()),
        ("verification keys", state.verification_keys()),
        ("wrapping keys", state.wrapping_keys()),
        ("users", state.list(&objects, "user ", |object| state.format_user(object))),
        ("groups", state.list(&objects, "group ", |object| presence_label(view.get::<Group>(object.id).is_some()))),
        ("clients", state.list(&objects, "client ", |object| state.format_client(object))),
        ("scopes", state.list(&objects, "scope ", |object| presence_label(view.get::<Scope>(object.id).is_some()))),
        ("other cells", state.list(&objects, "", |object| presence_label(object.is_live))),
        ("revocations", revocations),
        ("other entries", other_entries),
        ("cells", format!("{live} live, {} deleted", all - live)),
    ];
    fields.into_iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_owned(), value)).collect()
}

/// An object in the debugger's grid.
pub(super) struct StoredObject {
    pub state: String,
    /// The changes that wrote the object's current values.
    pub dots: Vec<Dot>,
}

/// The objects that a node stores, by their names. Tombstones are omitted, because each node purges them on its own.
pub(super) fn stored_objects(
    recorder: &Recorder,
    inspector: &Inspector,
    node: usize,
    view: &View,
) -> BTreeMap<String, StoredObject> {
    let formatter = StateFormatter { recorder, inspector, node, view };
    let objects = formatter.objects().into_iter().filter(|object| object.is_live).map(|object| {
        let state = match object.name.split_once(' ').filter(|_| !object.is_other) {
            Some(("user", _)) => formatter.format_user(&object),
            Some(("client", _)) => formatter.format_client(&object),
            _ => presence_label(true),
        };
        (object.name.to_owned(), StoredObject { state, dots: object.dots })
    });
    objects.collect()
}

struct StateFormatter<'a> {
    recorder: &'a Recorder,
    inspector: &'a Inspector,
    node: usize,
    view: &'a View,
}

/// A user, a client or the like, with a summary of all its cells.
struct ObjectSummary<'a> {
    name: &'a str,
    id: &'a str,
    /// The latest change.
    latest: (Hlc, Dot),
    /// The changes that wrote the current values.
    dots: Vec<Dot>,
    /// Whether one of the cells has concurrent values.
    has_conflict: bool,
    /// Whether one of the cells has a value.
    is_live: bool,
    /// Whether the object is named after its collection. Such a name may begin like that of a user or client.
    is_other: bool,
}

fn presence_label(is_present: bool) -> String {
    if is_present { "present" } else { "deleted" }.into()
}

impl<'a> StateFormatter<'a> {
    fn format_readiness(&self) -> String {
        let mut reasons: Vec<&str> = self.view.readiness.reported().map(|(name, _)| *name).collect();
        reasons.dedup();
        match (reasons.is_empty(), self.view.is_caught_up) {
            (true, true) => "ready".into(),
            (true, false) => "ready, but not caught up on revocations".into(),
            (false, _) => format!("not ready: {}", reasons.join(", ")),
        }
    }

    /// An incarnation as `n2`, or as `n2#3` if it is not the first of its node.
    fn format_incarnation(&self, id: ReplicaId) -> String {
        match self.inspector.incarnations.get(&id) {
            Some((node, 1)) => self.recorder.writer.history.node(*node).to_owned(),
            Some((node, number)) => format!("{}#{number}", self.recorder.writer.history.node(*node)),
            None => format!("{}#?", self.recorder.node_name(id.node)),
        }
    }

    /// The version vector, with the closed incarnations last.
    fn format_vector(&self) -> String {
        let mut vector: Vec<(ReplicaId, u64)> = self.view.cells.vector().iter().collect();
        vector.sort_by_cached_key(|(id, seq)| (*seq == MAX_SEQ, self.inspector.incarnations.get(id)));
        let entry = |(id, seq)| match seq {
            MAX_SEQ => format!("{}:closed", self.format_incarnation(id)),
            _ => format!("{}:{seq}", self.format_incarnation(id)),
        };
        join_bounded(vector.into_iter().map(entry), ", ")
    }

    /// The peers, grouped by their status.
    fn format_peers(&self) -> String {
        let (view, unreachable) = (self.view, &self.inspector.nodes[self.node].unreachable);
        let known = view.nodes.keys().chain(view.pinned.keys()).filter(|id| **id != view.identity.node);
        let known: BTreeSet<(usize, NodeId)> = known.map(|id| (self.recorder.node_index(*id), *id)).collect();
        let mut groups: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (peer, id) in known {
            let status = match membership_status(view, id) {
                MembershipStatus::Left => "left",
                MembershipStatus::PutOut => "expelled",
                MembershipStatus::Stranger => "not admitted",
                MembershipStatus::Member if unreachable.contains(&id) => "unreachable",
                MembershipStatus::Member if !view.nodes.contains_key(&id) => "no record yet",
                MembershipStatus::Member => "member",
            };
            groups.entry(status).or_default().push(self.recorder.writer.history.node(peer));
        }
        join_bounded(groups.into_iter().map(|(status, peers)| format!("{status}: {}", peers.join(" "))), "; ")
    }

    /// A signing key as `k1 of n2`.
    fn key_name(&self, kid: &str) -> &'a str {
        let names = &self.recorder.names;
        names.lookup_id(kid).map_or("unnamed", |key| names.name(key).trim_start_matches("key "))
    }

    fn signing_keys(&self) -> String {
        let Some(record) = self.view.nodes.get(&self.view.identity.node) else { return String::new() };
        let keys = record.token_keys.iter().map(|key| {
            let stage = if self.view.key_is_withdrawn(&key.kid) { "withdrawn" } else { names::stage_name(key.stage) };
            format!("{}: {stage}", self.key_name(&key.kid))
        });
        join_bounded(keys, "; ")
    }

    /// The keys whose tokens the node accepts, grouped by their owner.
    fn verification_keys(&self) -> String {
        let mut owners: BTreeMap<usize, BTreeSet<&str>> = BTreeMap::new();
        for (kid, key) in &self.view.token_keys {
            let number = self.key_name(kid).split(' ').next().unwrap_or_default();
            owners.entry(self.recorder.node_index(key.owner)).or_default().insert(number);
        }
        let history = &self.recorder.writer.history;
        let owners = owners.into_iter().map(|(owner, keys)| (history.node(owner), Vec::from_iter(keys).join(" ")));
        join_bounded(owners.map(|(owner, keys)| format!("{owner}: {keys}")), "; ")
    }

    fn wrapping_keys(&self) -> String {
        let (names, wrapping) = (&self.recorder.names, &self.view.wrapping);
        let keys = wrapping.keys.iter().enumerate().map(|(index, key)| {
            let name = names.lookup_id(&key.id.to_string()).map_or("unnamed", |key| names.name(key));
            let usage = if wrapping.sealing == Some(index) { " (encrypts)" } else { "" };
            format!("{}{usage}", name.trim_start_matches("wrapping "))
        });
        join_bounded(keys, ", ")
    }

    /// All objects that have cells, the most recently changed first.
    fn objects(&self) -> Vec<ObjectSummary<'a>> {
        let mut objects: BTreeMap<Index, ObjectSummary<'a>> = BTreeMap::new();
        for (key, cell) in self.view.cells.iter() {
            let latest = cell.ops().iter().map(|op| (op.hlc, op.dot)).max();
            let (Some(subject), Some(latest)) = (self.recorder.known_subject(key), latest) else { continue };
            let (name, id) = (self.recorder.object_name(key), names::cell_owner(key).unwrap_or(&key.id));
            let object = objects.entry(subject).or_insert(ObjectSummary {
                name,
                id,
                latest,
                dots: Vec::new(),
                has_conflict: false,
                is_live: false,
                is_other: self.recorder.catalog.other_subjects.contains(&subject),
            });
            object.latest = object.latest.max(latest);
            object.dots.extend(cell.siblings().map(|sibling| sibling.dot));
            object.is_live |= cell.is_live();
            let mut values = cell.siblings().map(|sibling| sibling.value);
            object.has_conflict |= values.next().is_some_and(|first| values.any(|other| other != first));
        }
        let mut objects: Vec<ObjectSummary<'a>> = objects.into_values().collect();
        objects.sort_by_key(|object| Reverse(object.latest));
        objects
    }

    /// Lists the objects of one kind, each with its state and the dot of its latest change. The empty kind
    /// selects the objects that are named after their collection.
    fn list(
        &self,
        objects: &[ObjectSummary<'_>],
        kind: &str,
        state: impl Fn(&ObjectSummary<'_>) -> String,
    ) -> String {
        let objects: Vec<&ObjectSummary<'_>> = objects
            .iter()
            .filter(|object| object.is_other == kind.is_empty() && object.name.starts_with(kind))
            .collect();
        let parts = objects.into_iter().map(|object| {
            let (name, Dot { replica, seq }) = (&object.name[kind.len()..], object.latest.1);
            let conflict = if object.has_conflict { ", concurrent values" } else { "" };
            format!("{name}: {}{conflict} ({}:{seq})", state(object), self.format_incarnation(replica))
        });
        join_bounded(parts, "; ")
    }

    fn format_user(&self, object: &ObjectSummary<'_>) -> String {
        let Some(user) = self.view.user(object.id) else { return "deleted".into() };
        let role = if self.view.is_admin(object.id) { ", admin" } else { "" };
        format!("{}{role}", if user.is_disabled { "disabled" } else { "enabled" })
    }

    fn format_client(&self, object: &ObjectSummary<'_>) -> String {
        match self.view.get::<Client>(object.id) {
            Some(client) if object.name.ends_with(&client.name) => "present".into(),
            Some(client) => format!("named “{}”", client.name),
            None if self.view.is_denied(status::CLIENTS, object.id) => "deleted".into(),
            None => "absent".into(),
        }
    }

    /// The revocations, latest first, and the number of other expiring entries of each kind.
    fn format_entries(&self) -> (String, String) {
        let (recorder, mut revoked, mut others) = (self.recorder, Vec::new(), BTreeMap::<&str, usize>::new());
        for (_, id, _) in self.view.entries.iter() {
            let item = recorder.items_by_id.get(&ItemId::Entry(*id)).copied();
            let name = recorder.entry_name(id.kind, item.map(|item| &recorder.writer.history.items[item]));
            match id.kind {
                EntryKind::TOKEN | EntryKind::SESSION => revoked.push((item, name)),
                _ => *others.entry(name).or_default() += 1,
            }
        }
        revoked.sort_by_key(|(item, ..)| Reverse(*item));
        let revoked = revoked.into_iter().map(|(_, name)| name.to_owned());
        let others = others
            .into_iter()
            .map(|(name, count)| format!("{count} × {}", name.trim_start_matches("a ").trim_start_matches("the ")));
        (join_bounded(revoked, ", "), join_bounded(others, ", "))
    }
}

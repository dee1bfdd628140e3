//! Reads the fields of the `status` expectation from a node's view and logs, with the functions that the node's
//! status pages use.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use symbolon_core::admission::{self, MembershipStatus};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::oauth;
use symbolon_core::replica::Table;
use symbolon_core::state::{Activity, EntryKind, KeyStage, View, WriteKind};
use symbolon_core::time::Now;

use super::RunState;
use crate::model::has_deletion_marker;
use crate::observation::Observation;
use crate::plan::expect::StatusField;
use crate::plan::{Plan, PlanEntry, PlanItem};

/// The log events and audit entries of the current scene. Only plans that expect any record them.
pub(super) struct SceneLogs {
    is_needed: bool,
    /// The index of the entry that began the recorded scene.
    scene: usize,
    nodes: BTreeMap<usize, NodeLogs>,
}

#[derive(Default)]
struct NodeLogs {
    events: Map<String, Value>,
    audit: Map<String, Value>,
    writes: u64,
}

impl NodeLogs {
    /// Keeps the latest entry of each action. A peer's entries can arrive twice and out of order, so their IDs decide.
    fn record_audit_entry(&mut self, entry: Value) {
        let Some(action) = entry["action"].as_str() else { return };
        let stored = self.audit.get(action).and_then(stream_and_position);
        let is_older =
            stored.zip(stream_and_position(&entry)).is_some_and(|(old, new)| old.0 == new.0 && new.1 < old.1);
        if !is_older {
            self.audit.insert(action.to_owned(), entry);
        }
    }
}

/// The two halves of a replicated audit entry's ID.
fn stream_and_position(entry: &Value) -> Option<(&str, &str)> {
    entry["entry_id"].as_str()?.split_at_checked(16)
}

impl SceneLogs {
    pub(super) fn new(plan: &Plan) -> SceneLogs {
        let reads_logs = |entry: &PlanEntry| match &entry.what {
            PlanItem::Expect(expect) => {
                let mut fields = expect.status.iter().flat_map(|status| status.used_fields());
                fields.any(|(_, field)| matches!(field, StatusField::Log | StatusField::Audit | StatusField::Writes))
            }
            PlanItem::Step(_) => false,
        };
        SceneLogs { is_needed: plan.acts.iter().any(reads_logs), scene: 0, nodes: BTreeMap::new() }
    }
}

impl RunState {
    fn current_scene(&self) -> usize {
        self.plan.acts.iter().take(self.script.next + 1).rposition(|entry| entry.scene.is_some()).unwrap_or(0)
    }

    pub(super) fn record_logs(&mut self, node: usize, observation: &Observation<'_>) {
        if !self.logs.is_needed || !matches!(observation, Observation::Noted(_) | Observation::Durable(_)) {
            return;
        }
        let scene = self.current_scene();
        if std::mem::replace(&mut self.logs.scene, scene) != scene {
            self.logs.nodes.clear();
        }
        let logs = self.logs.nodes.entry(node).or_default();
        match observation {
            Observation::Noted(fact) => {
                if let Ok(Value::Object(event)) = serde_json::to_value(fact) {
                    logs.events.extend(event);
                }
            }
            Observation::Durable(rows) => {
                logs.writes += 1;
                let lines = rows.iter().filter(|row| row.table == Table::Audit).filter_map(|row| row.value.as_ref());
                let entries = lines.filter_map(|line| serde_json::from_slice::<Value>(line).ok());
                entries.for_each(|entry| logs.record_audit_entry(entry));
            }
            _ => {}
        }
    }

    /// One field of the status of the node that has published this view.
    pub(super) fn read_status(&self, field: StatusField, view: &View, now: Now) -> Value {
        let readiness = &view.readiness;
        let logs = || {
            let node = self.plan.node_index(&view.identity.name)?;
            self.logs.nodes.get(&node).filter(|_| self.logs.scene == self.current_scene())
        };
        match field {
            StatusField::Reasons => readiness.reasons.iter().chain(&readiness.apart).map(|(name, _)| *name).collect(),
            StatusField::Alarms => readiness.alarms.iter().map(|(name, _)| *name).collect(),
            StatusField::Validates => view.may(Activity::Validate).into(),
            StatusField::Issues => view.may(Activity::Issue(now)).into(),
            StatusField::Accepts => accepted_changes(view).into(),
            StatusField::Members => by_node(view, |node| membership(view, node).into()),
            StatusField::Listed => {
                names(view, view.nodes.keys().filter(|node| admission::is_listed(view, **node, now.wall)))
            }
            StatusField::Peers => names(view, view.pinned.keys()),
            StatusField::Jwks => published_keys(view, now),
            StatusField::Wrapping => {
                let active = view.wrapping.sealing().map(|key| key.id);
                let keys = view.wrapping.keys.iter().rev();
                keys.map(|key| if Some(key.id) == active { "active" } else { "standby" }).collect()
            }
            StatusField::Review => match view.pending_review() {
                Some(_) => "restored".into(),
                None => "none".into(),
            },
            StatusField::Log => logs().map(|logs| logs.events.clone()).unwrap_or_default().into(),
            StatusField::Audit => logs().map(|logs| logs.audit.clone()).unwrap_or_default().into(),
            StatusField::Writes => logs().map_or(0, |logs| logs.writes).into(),
            StatusField::Retained => retained_data(view),
        }
    }
}

/// The data that a node keeps only for a limited time.
fn retained_data(view: &View) -> Value {
    let markers = view.cells.iter().filter(|(key, _)| has_deletion_marker(view, key));
    let keys = view.nodes.values().flat_map(|record| &record.token_keys);
    let keys = keys.filter(|key| key.algorithm() == JwsAlgorithm::Es256);
    json!({
        "tombstones": view.cells.iter().filter(|(_, cell)| !cell.is_live()).count(),
        "deletion_markers": markers.count(),
        "revoked_tokens": view.entries.count(EntryKind::TOKEN.0),
        "retired_keys": view.entries.count(EntryKind::RETIRED_KEY.0),
        "retiring_keys": keys.filter(|key| matches!(key.stage, KeyStage::Retiring(_))).count(),
        "former_records": view.former.len(),
        "revocation_notices": view.entries.count(EntryKind::REVOCATION_NOTICE.0),
    })
}

fn accepted_changes(view: &View) -> &'static str {
    let kinds =
        [(WriteKind::Ordinary, "all"), (WriteKind::Restriction, "restrictions"), (WriteKind::Recovery, "recovery")];
    kinds.into_iter().find(|(kind, _)| view.may(Activity::Write(*kind))).map_or("none", |(_, name)| name)
}

fn membership(view: &View, node: NodeId) -> &'static str {
    match admission::membership_status(view, node) {
        MembershipStatus::Member => "member",
        MembershipStatus::Left => "left",
        MembershipStatus::PutOut => "expelled",
        MembershipStatus::Stranger => "unknown",
    }
}

/// The sorted names of these nodes. The ID stands for a name that is unknown.
fn names<'a>(view: &View, nodes: impl Iterator<Item = &'a NodeId>) -> Value {
    let name =
        |node: &NodeId| view.nodes.get(node).map_or_else(|| node.to_string(), |record| record.name.to_string());
    json!(BTreeSet::from_iter(nodes.map(name)))
}

fn by_node(view: &View, value: impl Fn(NodeId) -> Value) -> Value {
    view.nodes.values().map(|record| (record.name.to_string(), value(record.node))).collect()
}

fn published_keys(view: &View, now: Now) -> Value {
    if !oauth::jwks_is_complete(view) {
        return Value::Null;
    }
    let set = oauth::jwks(view, now.wall);
    by_node(view, |node| {
        let jwks = set["keys"].as_array().into_iter().flatten().filter(|jwk| jwk["alg"] == "ES256");
        let keys = jwks.filter_map(|jwk| view.token_keys.get(jwk["kid"].as_str()?)).filter(|key| key.owner == node);
        let mut stages = Vec::from_iter(keys.map(|key| match key.published.stage {
            KeyStage::Upcoming => "upcoming",
            KeyStage::Active => "active",
            KeyStage::Retiring(_) => "retiring",
        }));
        stages.sort_unstable();
        stages.into()
    })
}

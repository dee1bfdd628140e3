//! Measures replication latency: the time from the response to a caller until the last node has the change. The probe
//! observes the run like a check, and changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use symbolon_core::replica::CallId;
use symbolon_core::state::{EntryId, Scope, View};

use crate::checks::Check;
use crate::observation::{Moment, Observation};
use crate::plan::{PlanItem, StepAction};

/// The times of all measured changes and revocations.
#[derive(Default)]
pub(super) struct ReplicationProbe {
    /// The index of the first act of the plan that no call has been matched with.
    next: usize,
    calls: BTreeMap<CallId, usize>,
    watched: Vec<WatchedChange>,
    tokens: BTreeMap<String, EntryId>,
}

struct WatchedChange {
    subject: ProbeSubject,
    responded_ms: Option<u64>,
    /// The nodes that do not have the change yet.
    pending_nodes: BTreeSet<usize>,
    replicated_ms: Option<u64>,
}

enum ProbeSubject {
    Scope(String),
    Token(EntryId),
}

impl ProbeSubject {
    fn is_visible(&self, view: &View) -> bool {
        match self {
            ProbeSubject::Scope(name) => view.get::<Scope>(name).is_some(),
            ProbeSubject::Token(id) => view.entries.contains(id),
        }
    }
}

impl ReplicationProbe {
    /// The times from the response until all nodes had the change. A time is 0 if the response came last.
    fn samples(&self, wanted: impl Fn(&ProbeSubject) -> bool) -> Vec<u64> {
        let wanted = self.watched.iter().filter(|watched| wanted(&watched.subject));
        wanted.filter_map(|watched| Some(watched.replicated_ms?.saturating_sub(watched.responded_ms?))).collect()
    }

    pub(super) fn changes_ms(&self) -> Vec<u64> {
        self.samples(|subject| matches!(subject, ProbeSubject::Scope(_)))
    }

    pub(super) fn revocations_ms(&self) -> Vec<u64> {
        self.samples(|subject| matches!(subject, ProbeSubject::Token(_)))
    }

    /// The scope or token that the step beginning now on this node changes. `None` if the step is not measured.
    fn measured_subject(&mut self, moment: Moment<'_>) -> Option<ProbeSubject> {
        while let Some(act) = moment.plan.acts.get(self.next) {
            let PlanItem::Step(step) = &act.what else { return None };
            let at_ms = step.at.map_or(0, |at| at.ms());
            if at_ms > moment.at_ms {
                return None;
            }
            self.next += 1;
            if at_ms == moment.at_ms && step.on.names_node(moment.name()) {
                return match &step.verb {
                    StepAction::DefineScope(define) => Some(ProbeSubject::Scope(define.scope.clone())),
                    StepAction::Revoke(revoke) => self.tokens.get(&revoke.token).copied().map(ProbeSubject::Token),
                    _ => None,
                };
            }
        }
        None
    }
}

impl Check for ReplicationProbe {
    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Issued(minted) => {
                self.tokens.insert(minted.name.clone(), minted.id);
            }
            Observation::Asked(call) => {
                if let Some(subject) = self.measured_subject(moment) {
                    self.calls.insert(*call, self.watched.len());
                    let missing = (0..moment.plan.nodes.len()).collect();
                    self.watched.push(WatchedChange {
                        subject,
                        responded_ms: None,
                        pending_nodes: missing,
                        replicated_ms: None,
                    });
                }
            }
            Observation::Answered { call, .. } => {
                if let Some(watched) = self.calls.remove(call) {
                    self.watched[watched].responded_ms = Some(moment.at_ms);
                }
            }
            Observation::Published { after, .. } => {
                let open = self.watched.iter_mut().filter(|one| one.pending_nodes.contains(&moment.node));
                for one in open.filter(|one| one.subject.is_visible(after)) {
                    one.pending_nodes.remove(&moment.node);
                    one.replicated_ms = one.pending_nodes.is_empty().then_some(moment.at_ms);
                }
            }
            _ => {}
        }
        Ok(())
    }
}

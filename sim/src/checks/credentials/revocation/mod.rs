//! Checks that revocation is permanent: a node that has stored it never accepts the credential again. Once a client's
//! revocation is acknowledged, all nodes eventually reject the token.
//!
//! This file judges the responses to a plan's introspections, and `probes` the credentials that no step presents. The
//! workload's model judges those of its operations.

mod coverage;
mod probes;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail, ensure};
use symbolon_core::oauth::{SignatureCache, verify};
use symbolon_core::state::{EntryId, View};

pub(crate) use self::probes::{ProbeScene, RevocationProbes};
use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, RunEnd};
use crate::client::Call;
use crate::observation::{DiskContinuity, Moment, Observation};
use crate::plan::{InitialMembership, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "revocation",
    statement: "A node that has stored a credential's revocation never accepts that credential again.",
    evidence: Evidence::Mutant("unknown-key-revoked"),
    observer: Some(|_| Box::new(RevocationCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct RevocationCheck {
    /// The revocations that each node ever held.
    known: BTreeMap<usize, BTreeSet<EntryId>>,
    /// The introspections of a token on a node that had stored its revocation.
    verdicts: u64,
}

impl Check for RevocationCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED | KindSet::INTROSPECTED
    }

    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let known = self.known.entry(moment.node).or_default();
        match observation {
            Observation::Published { before, after, .. } if before.entries.len() != after.entries.len() => {
                known.extend(after.entries.iter().map(|(_, id, _)| *id));
            }
            Observation::Booted { disk: DiskContinuity::Broken, .. } => known.clear(),
            Observation::Introspected { token, active, .. } if known.contains(&token.id) => {
                self.verdicts += 1;
                ensure!(!active, "token {} was revoked on this node, but is valid again", token.name);
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        if end.converged_ms.is_none() {
            return Ok(());
        }
        // If the sets of revocations converged, all nodes hold each revocation that any node has seen and still keeps.
        for state in end.nodes {
            let known = self.known.get(&state.node).into_iter().flatten();
            for (id, expiry) in known.filter_map(|id| Some((id, state.view.entries.expiry(id)?))) {
                let lacks = |view: &View| !view.entries.contains(id) && expiry > view.entries.purge_mark();
                if let Some(other) = end.find_node(|other| lacks(other.view)) {
                    let node_name = end.name(state.node);
                    bail!("{node_name} has the revocation of {id:?}, but {other} does not");
                }
            }
        }
        check_acknowledged(end, log)
    }
}

fn check_acknowledged(end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
    // A node rightly stores no revocation if the token has expired by its clock, or if no member has its signing key.
    let has_wrong_clocks =
        end.plan.steps().any(|step| matches!(step.verb, StepAction::StepClock(_) | StepAction::BootClock(_)));
    let starts_pinned = end.plan.start == InitialMembership::Acquainted
        || end.plan.start == InitialMembership::Converged && end.plan.absent.is_empty();
    if has_wrong_clocks || !log.no_disk_lost() || !starts_pinned {
        return Ok(());
    }
    for logged in log.calls().filter(|logged| log.is_replicated(end, logged.node)) {
        let Call::Revoke(value) = &logged.call else { continue };
        let Some(token) = end.tokens.iter().find(|token| token.token == *value) else { continue };
        let drift = end.plan.gossip.config().max_clock_drift;
        if let Some(node_name) = end
            .find_node(|state| verify(state.view, value, state.wall.after(drift), &SignatureCache::default()).is_ok())
        {
            bail!(
                "{} confirmed the revocation of token {}, but {node_name} accepts the token",
                end.name(logged.node),
                token.name
            );
        }
    }
    Ok(())
}

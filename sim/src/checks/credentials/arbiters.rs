//! Checks that authorization codes without PKCE are single-use, and that redeeming them does not depend on a majority
//! that the cluster cannot provide.
//!
//! * No such code is redeemed twice. A lost or restored disk is an exception only if a majority may arbitrate the code.
//! * In a cluster of two, or after a node has reported half of its cluster as lost, the node redeems its own codes.
//! * The first presentation of a code is never rejected as invalid, at a node of any version.
//!
//! The last two apply while the issuing process runs, and only if the plan has done nothing that could revoke a code.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::Fact;
use symbolon_core::state::View;

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall};
use crate::client::{Call, CallResult};
use crate::observation::{Moment, Observation};
use crate::plan::{CodePolicy, Plan, Step, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "arbiters",
    statement: "A code without PKCE is redeemed at most once, and needs no majority that the cluster cannot provide.",
    evidence: Evidence::Mutant("repeated-claim-rejected"),
    observer: Some(|plan| Box::new(ArbiterCheck::new(plan))),
    only_in: None,
};

/// Availability is checked for codes up to this age, which is well within their documented lifetime.
const MAX_FRESH_CODE_AGE_MS: u64 = 30_000;

struct ArbiterCheck {
    /// Empty if the plan has no client without PKCE.
    nodes: Vec<Node>,
    /// When every node first had the keys of all others. Until then a node may be unable to open a code.
    acquainted_ms: Option<u64>,
    /// The codes without PKCE, by value.
    codes: BTreeMap<String, IssuedCode>,
}

#[derive(Clone, Default)]
struct Node {
    view: Option<Arc<View>>,
    /// Since when the running process has been ready without interruption.
    ready_since_ms: Option<u64>,
    /// The peers that the running process has reported as lost, each with the time of the report.
    lost: BTreeMap<NodeId, u64>,
}

struct IssuedCode {
    /// The code's name in the plan.
    name: String,
    issuer: usize,
    asked_ms: u64,
    /// True if the issuing node could not rely on a majority, and so must be the code's only arbiter.
    is_local: bool,
    redeemed_on: Option<usize>,
}

impl ArbiterCheck {
    fn new(plan: &Plan) -> ArbiterCheck {
        let is_needed =
            plan.steps().any(|step| matches!(&step.verb, StepAction::CreateClient(new) if new.without_pkce));
        let nodes = vec![Node::default(); if is_needed { plan.nodes.len() } else { 0 }];
        ArbiterCheck { nodes, acquainted_ms: None, codes: BTreeMap::new() }
    }

    /// Whether the node knew throughout a request that no majority would be available.
    fn lacks_majority(&self, Moment { node, plan, .. }: Moment<'_>, asked_ms: u64) -> bool {
        let lost = self.nodes[node].lost.values().filter(|since_ms| **since_ms < asked_ms).count();
        // An expelled peer stays reported as lost, although it is no longer a member.
        plan.nodes.len() <= 2 || (lost * 2 >= plan.nodes.len() && !plan.has_expulsion())
    }

    fn nodes_share_keys(&self) -> bool {
        let views: Option<Vec<&Arc<View>>> = self.nodes.iter().map(|node| node.view.as_ref()).collect();
        let can_open = |reader: &View, issuer: &View| {
            issuer.readiness.is_ready()
                && issuer.signer.as_ref().is_some_and(|signer| reader.token_keys.contains_key(&signer.kid))
                && issuer.wrapping.keys.iter().all(|key| reader.wrapping.get(key.id).is_some())
        };
        views.is_some_and(|views| views.iter().all(|reader| views.iter().all(|issuer| can_open(reader, issuer))))
    }
}

impl Check for ArbiterCheck {
    fn observed_kinds(&self) -> KindSet {
        if self.nodes.is_empty() { KindSet::NONE } else { KindSet::ENDED | KindSet::PUBLISHED | KindSet::NOTED }
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let node = &mut self.nodes[moment.node];
        match observation {
            Observation::Ended => *node = Node::default(),
            Observation::Published { after, .. } => {
                node.view = Some(Arc::clone(after));
                node.ready_since_ms = after.readiness.is_ready().then(|| node.ready_since_ms.unwrap_or(moment.at_ms));
                self.acquainted_ms = self.acquainted_ms.or_else(|| self.nodes_share_keys().then_some(moment.at_ms));
            }
            Observation::Noted(Fact::PeerLost { peer, .. }) => drop(node.lost.insert(*peer, moment.at_ms)),
            Observation::Noted(Fact::PeerBack { peer, .. }) => drop(node.lost.remove(peer)),
            _ => {}
        }
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let plan = moment.plan;
        match (&last.call, &last.heard) {
            (Call::Authorize { client, how: step, .. }, CallResult::Code(value)) if client.without_pkce => {
                let is_enabled = plan.tokens.codes != CodePolicy::Strict;
                let is_local = is_enabled && self.lacks_majority(moment, last.asked_ms);
                let (name, issuer, asked_ms) = (step.code.clone(), moment.node, last.asked_ms);
                self.codes.insert(value.clone(), IssuedCode { name, issuer, asked_ms, is_local, redeemed_on: None });
            }
            (Call::Redeem { code, .. }, CallResult::Tokens { .. }) => {
                let Some(code) = self.codes.get_mut(code) else { return Ok(()) };
                let first = code
                    .redeemed_on
                    .replace(moment.node)
                    .filter(|_| code.is_local || !log.is_any_disk_lost_since(code.asked_ms));
                if let Some(first) = first.map(|first| &plan.nodes[first]) {
                    bail!(
                        "code {} has no PKCE and was redeemed on {first} and again on {}",
                        code.name,
                        moment.name()
                    );
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn rejected(&mut self, moment: Moment<'_>, call: &Call, reason: &str) -> Result<()> {
        let Call::Redeem { code, .. } = call else { return Ok(()) };
        let Some(code) = self.codes.get(code) else { return Ok(()) };
        let has_begun = |step: &&Step| step.at.is_none_or(|at| at.ms() <= moment.at_ms);
        let actions = || moment.plan.steps().filter(has_begun).map(|step| &step.verb);
        let presentations =
            actions().filter(|action| matches!(action, StepAction::Redeem(redeem) if redeem.code == code.name));
        let is_valid = presentations.count() == 1
            && actions().all(preserves_codes)
            && moment.at_ms < code.asked_ms + MAX_FRESH_CODE_AGE_MS
            && self.nodes[code.issuer].ready_since_ms.is_some_and(|since_ms| since_ms < code.asked_ms);
        if !is_valid {
            return Ok(());
        }
        let (name, node_name) = (&code.name, moment.name());
        let needs_no_peer = code.is_local && moment.node == code.issuer;
        ensure!(
            !needs_no_peer,
            "{node_name} issued code {name} while it had no quorum, but refuses to redeem it: {reason}"
        );
        let is_readable = self.acquainted_ms.is_some_and(|at_ms| at_ms < code.asked_ms);
        ensure!(
            !(is_readable && reason.contains("invalid_grant")),
            "{node_name} rejects the unused code {name}: {reason}"
        );
        Ok(())
    }
}

/// Whether a step leaves all sessions, clients, keys, disks and clocks intact.
fn preserves_codes(action: &StepAction) -> bool {
    let is_request = matches!(
        action,
        StepAction::CreateClient(_) | StepAction::Login(_) | StepAction::Authorize(_) | StepAction::Redeem(_)
    ) || matches!(action, StepAction::Token(_) | StepAction::Introspect(_) | StepAction::Revoke(_));
    let is_network =
        matches!(action, StepAction::Partition(_) | StepAction::Cut(_) | StepAction::Clog(_) | StepAction::Heal(_));
    is_request
        || is_network
        || matches!(
            action,
            StepAction::Kill(_) | StepAction::Restart(_) | StepAction::Wait(_) | StepAction::Backup(_)
        )
}

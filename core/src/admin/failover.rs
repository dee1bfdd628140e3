//! Records and withdraws the evidence that the issuer URL leads to several nodes.

use crate::compact::CollectTree;
use crate::crdt::NodeId;
use crate::request::{Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{FailoverEvidence, FailoverRecord, MAX_FAILOVER_NODES};

/// Records which nodes answered a test at the issuer URL. It replaces the previous result, even by a worse one.
#[derive(Debug)]
pub struct RecordFailoverTest {
    /// The members that answered.
    pub nodes: Vec<NodeId>,
}

/// Records what a drill measured while one machine was down.
#[derive(Debug)]
pub struct RecordFailoverDrill {
    /// The URL that was tested.
    pub issuer: String,
    /// The IDs of the members on that machine.
    pub nodes: Vec<String>,
    /// The IDs of the members that answered meanwhile.
    pub survivors: Vec<String>,
    /// The longest gap in service, or `None` if the drill failed.
    pub gap_ms: Option<u32>,
    /// True if the machine served no requests before it went down.
    pub was_standby: bool,
}

/// Records an administrator's statement that the issuer URL fails over between the current nodes.
#[derive(Debug)]
pub struct ConfirmFailover;

/// Withdraws a [`ConfirmFailover`].
#[derive(Debug)]
pub struct WithdrawFailoverConfirmation;

fn record(on: &Context<'_>, evidence: FailoverEvidence, nodes: impl Iterator<Item = NodeId>) -> DecisionResult {
    let nodes = nodes.take(MAX_FAILOVER_NODES).map(|node| node.to_string()).collect_tree();
    let record =
        FailoverRecord { issuer: on.state.config.issuer.clone(), at: on.now.wall, nodes, ..Default::default() };
    Ok(((), vec![Change::put(evidence.id(), &record)?]))
}

impl Decision for RecordFailoverTest {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "test_failover";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        record(on, FailoverEvidence::Observed, self.nodes.iter().copied())
    }
}

impl Decision for RecordFailoverDrill {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "drill_failover";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let is_member = |id: &String| on.state.current_nodes().any(|node| node.to_string() == *id);
        if let Some(unknown) = self.nodes.iter().chain(&self.survivors).find(|id| !is_member(id)) {
            return Err(Refusal::not_found("node", unknown).into());
        }

        let nodes = self.survivors.iter().take(MAX_FAILOVER_NODES).cloned().collect_tree();
        let mut record = FailoverRecord {
            issuer: self.issuer.clone(),
            at: on.now.wall,
            nodes,
            gap_ms: self.gap_ms,
            was_standby: None,
        };

        let mut changes = Vec::new();
        for node in on.state.current_nodes() {
            let id = FailoverRecord::drill_id(node);
            if self.nodes.contains(&node.to_string()) {
                // A pass on standby does not contradict an earlier takeover.
                let had_takeover = on.state.drill_record(node).is_some_and(FailoverRecord::shows_takeover);
                record.was_standby = Some(self.was_standby && !had_takeover);
                changes.push(Change::put(id, &record)?);
            } else if self.gap_ms.is_none() {
                // The fix will change the routing, so the other machines must be tested again.
                changes.extend(Change::remove_if_present::<FailoverRecord>(on.state, &id));
            }
        }
        Ok(((), changes))
    }
}

impl Decision for ConfirmFailover {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "confirm_failover";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        record(on, FailoverEvidence::Confirmed, on.state.current_nodes())
    }
}

impl Decision for WithdrawFailoverConfirmation {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "withdraw_failover_confirmation";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let removal = Change::remove_if_present::<FailoverRecord>(on.state, FailoverEvidence::Confirmed.id());
        Ok(((), Vec::from_iter(removal)))
    }
}

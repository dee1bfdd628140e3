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

/// Records an administrator's statement that the issuer URL fails over between the current nodes.
#[derive(Debug)]
pub struct ConfirmFailover;

/// Withdraws a [`ConfirmFailover`].
#[derive(Debug)]
pub struct WithdrawFailoverConfirmation;

fn record(on: &Context<'_>, evidence: FailoverEvidence, nodes: impl Iterator<Item = NodeId>) -> DecisionResult {
    let nodes = nodes.take(MAX_FAILOVER_NODES).map(|node| node.to_string()).collect_tree();
    let record = FailoverRecord { issuer: on.state.config.issuer.clone(), at: on.now.wall, nodes };
    Ok(((), vec![Change::put(evidence.id(), &record)?]))
}

impl Decision for RecordFailoverTest {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "test_failover";

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        record(on, FailoverEvidence::Observed, self.nodes.iter().copied())
    }
}

impl Decision for ConfirmFailover {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "confirm_failover";

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        record(on, FailoverEvidence::Confirmed, on.state.current_nodes())
    }
}

impl Decision for WithdrawFailoverConfirmation {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "withdraw_failover_confirmation";

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        let removal = Change::remove_if_present::<FailoverRecord>(on.state, FailoverEvidence::Confirmed.id());
        Ok(((), Vec::from_iter(removal)))
    }
}

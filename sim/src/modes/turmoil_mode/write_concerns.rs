//! Chooses the write concerns of requests in turmoil mode.

use crate::plan::{KeyedRng, Plan, StepAction};

/// The purpose of the random draws for write concerns.
const WRITE_CONCERN_STREAM: u64 = 70;
/// The query that the CLI sends unless the operator gives `--wait`.
const CLI_DEFAULT_QUERY: &str = "wait=all&timeout_ms=500";
/// The timeouts that callers choose. The longest leaves a slow disk time to commit before the caller gives up.
const TIMEOUTS_MS: [u64; 4] = [20, 300, 1000, 2400];

/// The query with a write concern that a step sends now, if it sends one.
pub(super) fn with_write_concern(plan: &Plan, action: &StepAction, node: usize, at_ms: u64) -> Option<String> {
    let rng = KeyedRng::new(plan.seed, WRITE_CONCERN_STREAM).at(at_ms).at(node as u64);
    // The routes that create password links and node invitations return no receipt.
    if matches!(action, StepAction::Invite(_) | StepAction::Reset(_) | StepAction::InviteNode(_))
        || !rng.permille(plan.callers.wait_permille)
    {
        return None;
    }
    let holders = match rng.at(0).below(6) {
        0 => return Some(CLI_DEFAULT_QUERY.into()),
        1 => "all".into(),
        2 => "majority".into(),
        // The greatest number is one more than the node has peers.
        _ => rng.at(1).between(1, plan.nodes.len() as u64).to_string(),
    };
    let timeout_ms = TIMEOUTS_MS[rng.at(2).below(TIMEOUTS_MS.len() as u64) as usize];
    Some(format!("wait={holders}&timeout_ms={timeout_ms}"))
}

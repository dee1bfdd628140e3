//! Samples what the debugger shows beyond a node's view: its faults, and its verdict on each named token and session.
//! Only inspected runs are sampled, and sampling never affects a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::oauth::{self, SignatureCache, TokenError};
use symbolon_core::state::{Activity, View};

use super::SimulatedCluster;
use super::snapshot::ViewSnapshot;
use crate::environment::conditions::NodeFaults;

/// Every sample validates every token, so later tokens get no verdicts.
const MAX_TOKENS: usize = 64;

/// The verdict of a node that cannot decide from its own data.
const UNVERIFIABLE: &str = "unverifiable";

/// Avoids validations whose result cannot have changed.
#[derive(Default)]
pub(super) struct VerdictCache {
    /// The inputs of each node's latest sample.
    inputs: BTreeMap<usize, VerdictInputs>,
    signatures: Vec<SignatureCache>,
}

struct VerdictInputs {
    view: Arc<View>,
    /// Credentials expire at whole seconds.
    wall_seconds: u64,
    /// Only a response can add a credential.
    completed_calls: u64,
}

impl PartialEq for VerdictInputs {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.view, &other.view)
            && self.wall_seconds == other.wall_seconds
            && self.completed_calls == other.completed_calls
    }
}

fn is_inspected(cluster: &dyn SimulatedCluster) -> bool {
    cluster.run().recorder.as_ref().is_some_and(|recorder| recorder.has_details())
}

/// Records the faults that a node is about to have, if they differ from its current ones.
pub(super) fn sample_faults(cluster: &mut dyn SimulatedCluster, node: usize, faults: &NodeFaults) {
    if !is_inspected(cluster) || cluster.run().conditions.faults(node) == faults {
        return;
    }

    let disk = [
        ("slow disk", faults.has_slow_disk),
        ("stalled disk", faults.has_stalled_disk),
        ("failing disk", faults.has_failing_disk || faults.has_failed_disk),
    ];
    let mut keys =
        Vec::from_iter(disk.into_iter().filter(|(_, is_active)| *is_active).map(|(key, _)| key.to_owned()));
    keys.extend(faults.clock_fault.map(|number| format!("clock fault {number}")));
    keys.extend(faults.blocked.iter().map(|peer| format!("link to {peer}")));

    let at_ms = cluster.at_ms();
    if let Some(recorder) = &mut cluster.run_mut().recorder {
        recorder.inspect_faults(node, at_ms, keys);
    }
}

/// Records how each running node would now judge each credential.
pub(crate) fn sample_verdicts(cluster: &mut dyn SimulatedCluster) {
    if !is_inspected(cluster) || (cluster.run().tokens.is_empty() && cluster.run().names.sessions.is_empty()) {
        return;
    }

    let at_ms = cluster.at_ms();
    for node in 0..cluster.plan().nodes.len() {
        let Some(view) = cluster.shown(node) else { continue };
        let now = cluster.now(node);
        let run = cluster.run_mut();
        let completed_calls = run.calls.saturating_sub(run.open.len() as u64);
        let inputs = VerdictInputs { view, wall_seconds: now.wall.0 / 1000, completed_calls };
        if run.verdict_cache.inputs.get(&node) == Some(&inputs) {
            continue;
        }

        run.verdict_cache.signatures.resize_with(MAX_TOKENS, SignatureCache::default);
        let verdicts = verdicts(cluster, &ViewSnapshot { view: &inputs.view, crypto: cluster.crypto(node), now });

        let run = cluster.run_mut();
        run.verdict_cache.inputs.insert(node, inputs);
        if let Some(details) = run.recorder.as_mut().and_then(|recorder| recorder.details_mut()) {
            verdicts.iter().for_each(|(name, verdict)| details.set_object(node, at_ms, name, verdict, None));
        }
    }
}

/// The name of each credential, with the node's verdict.
fn verdicts(cluster: &dyn SimulatedCluster, snapshot: &ViewSnapshot<'_>) -> Vec<(String, &'static str)> {
    let run = cluster.run();
    let may_validate = snapshot.view.may(Activity::Validate);
    let mut verdicts = Vec::new();

    for (token, signature) in run.tokens.iter().zip(&run.verdict_cache.signatures) {
        let verdict = match oauth::verify(snapshot.view, &token.token, snapshot.now.wall, signature) {
            _ if !may_validate => UNVERIFIABLE,
            Ok(_) => "accepted",
            Err(TokenError::Revoked) => "revoked",
            Err(TokenError::Expired) => "expired",
            Err(TokenError::UnknownKey(_)) => UNVERIFIABLE,
            Err(_) => "rejected",
        };
        let name = run.recorder.as_ref().and_then(|recorder| recorder.lookup_name(&format!("{:?}", token.id)));
        verdicts.extend(name.map(|name| (name, verdict)));
    }

    for (name, session) in &run.names.sessions {
        let verdict = match snapshot.accepts_session(session) {
            true => "accepted",
            false if may_validate => "rejected",
            false => UNVERIFIABLE,
        };
        verdicts.push((format!("session {name}"), verdict));
    }
    verdicts
}

//! Starts a plan's steps, which inject faults and make calls, and ends all faults when the plan is complete.

use symbolon_engine::faults::isolate;
use symbolon_engine::report::describe::EXCLUDED_PREFIX;

use super::responses::{PendingCall, track_call};
use super::{SimulatedCluster, conditions, newcomers, probes, recording, scheduler};
use crate::checks::Observation;
use crate::client::Call;
use crate::coverage::Situation;
use crate::history::{HistoryEvent as Entry, Severity};
use crate::plan::Span;
use crate::plan::action::{ActionKind, StepAction};

/// Begins a step on all its nodes.
pub fn start_step(cluster: &mut dyn SimulatedCluster, nodes: &[usize], step_action: &StepAction) {
    if step_action.is_fault() {
        cluster.run_mut().counts.faults += 1;
        cluster.run().tally.increment("injected", step_action.key());
    }
    let action = step_action.describe().action();
    if action.is_once {
        cluster.with_recorder(|recorder| recording::record_step(recorder, None, step_action));
        return action.apply(cluster, 0);
    }
    for node in nodes {
        cluster.with_recorder(|recorder| recording::record_step(recorder, Some(*node), step_action));
        let (at_ms, run) = (cluster.at_ms(), cluster.run_mut());
        run.script.node = Some(*node);
        run.serving.record_step(&run.plan, at_ms, *node, step_action);
        match step_action.kind() {
            _ if newcomers::is_waiting_to_join(cluster, *node) => {
                let reason = "the node has not joined yet";
                cluster.refuse(reason);
                // The history records refusals only for requests and commands.
                if !step_action.can_be_refused() {
                    cluster.with_recorder(|recorder| recorder.record_skip(reason));
                }
            }
            ActionKind::Request => send_call(cluster, *node, step_action),
            ActionKind::Command | ActionKind::Care | ActionKind::Fault | ActionKind::Lie => {
                action.apply(cluster, *node)
            }
        }
    }
    cluster.run_mut().script.node = None;
}

/// Sends a call of a client or an operator to a node.
fn send_call(cluster: &mut dyn SimulatedCluster, node: usize, action: &StepAction) {
    if !cluster.answers(node) {
        return cluster.skip("the node is down or paused");
    }
    match action {
        StepAction::CreateClients(create) => {
            return create.individual_steps().for_each(|one| send_call(cluster, node, &one.into()));
        }
        StepAction::SetClusterKey(set) => {
            let key = *blake3::hash(&cluster.run().chance.at(400).to_u64().to_le_bytes()).as_bytes();
            let key = *blake3::keyed_hash(&key, set.key.as_bytes()).as_bytes();
            cluster.see(node, &Observation::Secrets(&[key]));
            cluster.run_mut().names.keys.insert(set.key.clone(), key);
        }
        StepAction::Perform(_) => probes::start(cluster),
        StepAction::Join(join) => cluster.run_mut().names.applicant = newcomers::build_applicant(cluster, &join.node),
        StepAction::WithdrawKey(withdraw) => {
            let view = cluster.plan().node_index(&withdraw.of).and_then(|of| cluster.view(of));
            let signer = view.and_then(|view| Some(view.signer.as_ref()?.kid.to_string()));
            cluster.run_mut().names.signer = signer;
        }
        _ => {}
    }
    cluster.run_mut().counts.calls += 1;
    let Some(ask) = action.describe().ask(&cluster.run().names) else {
        let why = format!("no such {}", cluster.run().names.missing_object_kind(action));
        let run = cluster.run_mut();
        run.targets.record_missing(run.script.next);
        return cluster.skip(&why);
    };
    let (call, questions, requests, bind_names) = ask.into_parts();
    // A call with a refresh token is not repeated: its app retries on another node, which may exchange the token, and
    // then the token must not be presented again.
    let repeats = !scheduler::must_be_refused(cluster) && !matches!(call, Call::Refresh { .. });
    // Neither is a code without PKCE: its arbiter may have granted it although the answer was 503.
    let repeats = repeats && !matches!(&call, Call::Redeem { client, .. } if client.without_pkce);
    let pending = PendingCall::new(cluster, node, action, call, bind_names);
    let number = track_call(cluster, pending);
    cluster.ask(node, number, (questions, requests), repeats);
}

/// Ends all faults. Nodes that do not heal stay isolated permanently.
pub fn heal(cluster: &mut dyn SimulatedCluster) {
    cluster.with_recorder(|recorder| recorder.add_entry(None, Entry::Heal));
    cluster.run_mut().healed = true;
    cluster.clear_up();
    cluster.mend_all();
    let plan = cluster.run().plan.clone();
    let nodes = 0..plan.nodes.len();
    for (node, reason) in nodes.clone().filter_map(|node| Some((node, plan.exclusion_reason(node)?))) {
        let note = Entry::Noted { what: format!("{EXCLUDED_PREFIX}{reason}"), weight: Severity::News };
        cluster.with_recorder(|recorder| recorder.add_entry(Some(node), note));
    }
    for one in nodes.clone().filter(|node| !plan.is_in_healed_set(*node)) {
        cluster.run_mut().coverage.hit(Situation::NeverBack);
        cluster.sever(&isolate(one, plan.nodes.len()));
    }
    for node in nodes {
        conditions::set_host_faults(cluster, node, |host| host.kib_per_s = None);
        if !plan.is_member(node) {
            cluster.kill(node);
        } else if plan.is_in_healed_set(node) && cluster.incarnation(node) > 0 {
            heal_node(cluster, node);
        }
    }
}

fn heal_node(cluster: &mut dyn SimulatedCluster, node: usize) {
    cluster.right_clock(node, None);
    cluster.slow_disk(node, Span::default());
    cluster.fail_disk(node, false);
    conditions::free_disk_space(cluster, node);
    cluster.find_secret(node, None);
    let incarnation = cluster.incarnation(node);
    cluster.schedule(
        Span::default(),
        Box::new(move |nodes| {
            if nodes.incarnation(node) == incarnation {
                nodes.resume(node);
            }
        }),
    );
    cluster.schedule(Span::default(), Box::new(move |nodes| nodes.start(node)));
}

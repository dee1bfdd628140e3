//! Starts a plan's steps, which inject faults and make calls, and ends all faults when the plan is complete.

use symbolon_engine::faults::isolate;
use symbolon_engine::report::describe::EXCLUDED_PREFIX;
use symbolon_engine::report::skipped;

use super::actions::Impact;
use super::responses::{PendingCall, track_call};
use super::{SimulatedCluster, conditions, fault_pairs, newcomers, probes, recording, scheduler};
use crate::client::Call;
use crate::coverage::Situation;
use crate::history::{HistoryEvent as Entry, Severity};
use crate::observation::Observation;
use crate::plan::Span;
use crate::plan::action::{ActionKind, StepAction};

/// Begins a step on all its nodes. A fault is counted if it had an effect on at least one.
pub(crate) fn start_step(cluster: &mut dyn SimulatedCluster, nodes: &[usize], action: &StepAction) {
    let impact = if action.describe().action().is_once {
        cluster.with_recorder(|recorder| recording::record_step(recorder, None, action));
        apply_action(cluster, 0, action)
    } else {
        nodes.iter().map(|node| start_on_node(cluster, *node, action)).min().unwrap_or(Impact::Refused)
    };

    let run = cluster.run_mut();
    run.script.node = None;
    run.script.no_effect = impact.outcome();

    let fault = match impact {
        Impact::Applied if action.is_fault() => action.key(),
        Impact::OnlyKilled(_) => "kill",
        Impact::Applied | Impact::OnlyStarts | Impact::Refused | Impact::NoEffect(_) => return,
    };
    run.counts.faults += 1;
    run.tally.increment("injected", fault);
}

fn start_on_node(cluster: &mut dyn SimulatedCluster, node: usize, action: &StepAction) -> Impact {
    cluster.with_recorder(|recorder| recording::record_step(recorder, Some(node), action));
    let at_ms = cluster.at_ms();
    let run = cluster.run_mut();
    run.script.node = Some(node);
    run.conditions.record_step(&run.plan, at_ms, node, action);
    run.serving.record_step(node, action);

    if newcomers::is_waiting_to_join(cluster, node) {
        let reason = "the node has not joined yet";
        cluster.refuse(reason);
        // The history records refusals only for requests and commands.
        if !action.can_be_refused() {
            cluster.with_recorder(|recorder| recorder.record_skip(reason));
        }
        return Impact::Refused;
    }

    cluster.observe(node, &Observation::StepBegan(action));

    if action.kind() == ActionKind::Request {
        // The response determines the outcome of a request.
        send_call(cluster, node, action);
        return Impact::Applied;
    }
    apply_action(cluster, node, action)
}

/// Applies an action that is not a request, and corrects its row in the history if it lacked its effect.
fn apply_action(cluster: &mut dyn SimulatedCluster, node: usize, action: &StepAction) -> Impact {
    let impact = action.describe().action().execute(cluster, node);
    if impact == Impact::Applied {
        fault_pairs::record_effect(cluster, node, action);
    }

    cluster.with_recorder(|recorder| match (impact, impact.outcome()) {
        (Impact::OnlyKilled(reason), _) => recorder.retitle_last_step(format!("kill ({reason})")),
        (_, Some(outcome)) => recorder.record_skip(outcome.trim_start_matches(skipped::PREFIX)),
        (_, None) => {}
    });
    impact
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
            cluster.observe(node, &Observation::Secrets(&[key]));
            cluster.run_mut().names.keys.insert(set.key.clone(), key);
        }
        StepAction::Repeat(_) => return cluster.skip("no earlier request"),
        StepAction::Perform(_) | StepAction::RunSequence(_) => probes::start(cluster),
        StepAction::Join(join) => cluster.run_mut().names.applicant = newcomers::build_applicant(cluster, &join.node),
        // A dated expulsion ends the earlier node invitations, which the workload's model expects to stay valid.
        StepAction::Expel(_) if !cluster.plan().has_workload() => {
            cluster.run_mut().names.expulsion_time = cluster.now(node).wall;
        }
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
        run.targets.record_missing(run.script.current());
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
    cluster.heal_all();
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
        conditions::set_host_faults(cluster, node, |host| host.blocks_inbound = false);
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
    cluster.stall_disk(node, false);
    cluster.fail_disk(node, false);
    conditions::free_disk_space(cluster, node);
    // With `for`, the end of the fault restarts the node instead.
    if cluster.plan().steps().any(|step| matches!(&step.verb, StepAction::FailDisk(fault) if fault.lasts.is_none())) {
        cluster.retry_disk(node);
    }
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

//! Begins the steps of a plan: their verbs inject faults and make calls. This module also ends all faults when the plan
//! is over.

use symbolon_engine::faults::isolate;

use super::answers::{PendingCall, begin};
use super::{Stage, acts, conditions, newcomers, told};
use crate::checks::Observation;
use crate::coverage::Situation;
use crate::history::Kind as Entry;
use crate::plan::Span;
use crate::plan::verb::{Kind, Verb};
use crate::worlds::Call;

/// Begins a step on all its nodes.
pub fn step(stage: &mut dyn Stage, nodes: &[usize], verb: &Verb) {
    if verb.is_fault() {
        stage.run_mut().counts.faults += 1;
    }
    let action = verb.describe().action();
    if action.is_once {
        stage.tell(|recorder| told::step(recorder, None, verb));
        return action.act(stage, 0);
    }
    for node in nodes {
        stage.tell(|recorder| told::step(recorder, Some(*node), verb));
        let run = stage.run_mut();
        run.serving.note_step(&run.plan, *node, verb);
        match verb.kind() {
            _ if newcomers::is_waiting(stage, *node) => stage.refuse("the node has not joined yet"),
            Kind::Request => ask(stage, *node, verb),
            Kind::Command | Kind::Care | Kind::Fault | Kind::Lie => action.act(stage, *node),
        }
    }
}

/// Sends a call of a client or an operator to a node.
fn ask(stage: &mut dyn Stage, node: usize, verb: &Verb) {
    if !stage.answers(node) {
        return stage.skip("the node is down or paused");
    }
    match verb {
        Verb::CreateClients(create) => return create.each().for_each(|one| ask(stage, node, &one.into())),
        Verb::SetClusterKey(set) => {
            let key = *blake3::hash(&stage.run().chance.at(400).word().to_le_bytes()).as_bytes();
            let key = *blake3::keyed_hash(&key, set.key.as_bytes()).as_bytes();
            stage.see(node, &Observation::Secrets(&[key]));
            stage.run_mut().names.keys.insert(set.key.clone(), key);
        }
        Verb::Perform(_) => crate::workload::Workload::start(stage),
        Verb::Join(join) => stage.run_mut().names.applicant = newcomers::applicant(stage, &join.node),
        Verb::WithdrawKey(withdraw) => {
            let view = stage.plan().place(&withdraw.of).and_then(|of| stage.view(of));
            let signer = view.and_then(|view| Some(view.signer.as_ref()?.kid.to_string()));
            stage.run_mut().names.signer = signer;
        }
        _ => {}
    }
    stage.run_mut().counts.calls += 1;
    let Some(ask) = verb.describe().ask(&stage.run().names) else {
        let why = format!("no such {}", stage.run().names.missing(verb));
        let run = stage.run_mut();
        run.targets.record_missing(run.script.next);
        return stage.skip(&why);
    };
    let (call, questions, requests, learn) = ask.parts();
    // A call with a refresh token is not repeated: its app goes on to another node, which may exchange the token, and
    // then the token must not be presented again.
    let repeats = !acts::must_be_refused(stage) && !matches!(call, Call::Refresh { .. });
    // Neither is a code without PKCE: its arbiter may have granted it although the answer was 503.
    let repeats = repeats && !matches!(&call, Call::Redeem { client, .. } if client.without_pkce);
    let open = PendingCall::of(stage, node, verb, call, learn);
    let number = begin(stage, open);
    stage.ask(node, number, (questions, requests), repeats);
}

/// Ends all faults. Nodes that do not heal are cut off for ever.
pub fn heal(stage: &mut dyn Stage) {
    stage.tell(|recorder| recorder.entry(None, Entry::Heal));
    stage.run_mut().healed = true;
    stage.clear_up();
    stage.mend_all();
    let plan = stage.run().plan.clone();
    let nodes = 0..plan.nodes.len();
    for one in nodes.clone().filter(|node| !plan.heals(*node)) {
        stage.run_mut().coverage.hit(Situation::NeverBack);
        stage.sever(&isolate(one, plan.nodes.len()));
    }
    for node in nodes {
        conditions::set_host(stage, node, |host| host.kib_per_s = None);
        if !plan.invites(node) {
            stage.kill(node);
        } else if plan.heals(node) && stage.incarnation(node) > 0 {
            heal_one(stage, node);
        }
    }
}

fn heal_one(stage: &mut dyn Stage, node: usize) {
    stage.right_clock(node, None);
    stage.slow_disk(node, Span::default());
    stage.fail_disk(node, false);
    conditions::free_disk(stage, node);
    stage.find_secret(node, None);
    let incarnation = stage.incarnation(node);
    stage.schedule(
        Span::default(),
        Box::new(move |nodes| {
            if nodes.incarnation(node) == incarnation {
                nodes.resume(node);
            }
        }),
    );
    stage.schedule(Span::default(), Box::new(move |nodes| nodes.start(node)));
}

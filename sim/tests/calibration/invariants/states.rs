//! Cases for the checks that read a node's state or effects instead of observations.

use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::envelope::{Cms, Envelope};
use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Effect, Fact, IdentityKeys};
use symbolon_core::state::View;
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;
use symbolon_sim::checks::ReplicaHosts;
use symbolon_sim::checks::availability::serving::ClusterSample;
use symbolon_sim::checks::gossip::monitor::{self, GossipMonitor};
use symbolon_sim::environment::EPOCH_MS;
use symbolon_sim::environment::crypto::{SeededRandom, fake_crypto};
use symbolon_sim::runner::RunState;

use super::shadow::Shadow;
use super::{Input, Violated, plan};

const REQUEST: CallId = CallId(1);

/// Hosts with empty, working disks, whose replicas have published nothing.
pub(super) struct NewHosts {
    keys: [IdentityKeys; 2],
    disk: Disk,
}

impl NewHosts {
    pub(super) fn new(crypto: &Crypto) -> NewHosts {
        NewHosts { keys: std::array::from_fn(|_| IdentityKeys::generate(crypto)), disk: Disk::new() }
    }
}

impl ReplicaHosts for NewHosts {
    fn id(&self, node: usize) -> NodeId {
        self.keys[node].node()
    }

    fn view(&self, _: usize) -> Option<&View> {
        None
    }

    fn peer_changes(&self, _: usize) -> u64 {
        0
    }

    fn wall(&self, _: usize, at_ms: u64) -> Wall {
        Wall(EPOCH_MS + at_ms)
    }

    fn started_at(&self, _: usize) -> Wall {
        Wall(EPOCH_MS)
    }

    fn rows(&self, _: usize) -> &Disk {
        &self.disk
    }

    fn is_disk_idle(&self, _: usize) -> bool {
        true
    }

    fn has_failed_disk(&self, _: usize) -> bool {
        false
    }

    fn is_store_stalled(&self, _: usize) -> bool {
        false
    }
}

/// Shows the gossip monitor a replica that reacts to a peer's request with these effects.
fn react_to_request(effects: &[Effect]) -> Violated {
    let run = RunState::new(&plan(""));
    let crypto = fake_crypto(Arc::new(SeededRandom::new(1)));
    let hosts = NewHosts::new(&crypto);
    let envelope: Arc<dyn Envelope> = Arc::new(Cms);
    let mut monitor = GossipMonitor::for_plan(&run.plan, &envelope, &crypto, &hosts.keys.each_ref())
        .expect("scenarios run with the monitor");

    let scene = run.scene(&hosts, 0, 0);
    let outcome = monitor.observe(&scene, monitor::Input::Request { call: REQUEST, hash: 0 }, effects);
    outcome.err().map(|violation| violation.invariant.name)
}

pub(super) fn request_without_reply(input: Input) -> Violated {
    match input {
        Input::Correct => react_to_request(&[Effect::Reply { call: REQUEST, outcome: Err(Reject::Busy) }]),
        Input::Wrong => react_to_request(&[]),
    }
}

pub(super) fn rejection_without_log_event(input: Input) -> Violated {
    let mut effects = vec![Effect::Reply { call: REQUEST, outcome: Err(Reject::Replayed) }];
    if input == Input::Correct {
        effects.push(Effect::Note(Fact::Rejected { from: None, reason: Reject::Replayed }));
    }
    react_to_request(&effects)
}

pub(super) fn alarm_without_one_way_link(input: Input) -> Violated {
    let shadow = Shadow::of_steps(&["wait = '1s'"]);
    let mut view = View::clone(&shadow.view(0));
    if input == Input::Wrong {
        view.readiness.alarms.push(("one_way_link", "n1 → n2".into()));
    }

    let mut run = RunState::new(&shadow.plan);
    let views = vec![Some(Arc::new(view)), Some(shadow.view(1))];
    let sample = ClusterSample::new(0, &run.plan, &run.conditions, views, vec![EPOCH_MS; 2]);
    sample.check(&mut run.serving, &run.tally).err().map(|violation| violation.invariant.name)
}

//! Reads the injected faults from the plan and from the simulated disks, clocks and links. Nothing is checked here.

use super::super::event_loop::TurmoilWorld;
use super::period::ActivePeriod;
use crate::checks::availability::serving::DETECTION_DELAY_MS;
use crate::plan::{InitialMembership, Plan, PlanItem};
use crate::runner::{Nodes, SimulatedCluster};

/// A node without reachable peers trusts a clock that has been stable for a minute. This leaves a margin for sampling.
const CLOCK_SETTLING_MS: u64 = 59_000;

/// The faults that can affect any node. The effects of those that are flags spread by gossip, so they may appear at any
/// later time.
#[derive(Default)]
pub(super) struct ClusterFaults {
    /// Some node has had a wrong clock.
    pub clock: bool,
    /// Some node has lost its database, or had it replaced. Only then can an operator accept a database, which withdraws
    /// all keys.
    pub data_loss: bool,
    /// A member has sent false messages, or was cloned.
    pub hostile: bool,
    /// Some node is not a member, or may have ceased to be one.
    pub membership: bool,
    /// The link secret has been changed, lost or attacked.
    pub link_secret: bool,
    /// An administrator has withdrawn a signing key.
    pub key_withdrawn: bool,
    /// An administrator has replaced the wrapping keys.
    pub wrapping_keys_replaced: bool,
    /// An operator has confirmed a clock.
    pub clock_accepted: bool,
    /// Gossip rounds may fail or be late: a link is faulty, or a node is down, paused or has a faulty disk.
    pub disturbed: ActivePeriod,
    /// The number of acts of the plan that have been read.
    acts_read: usize,
}

impl ClusterFaults {
    pub(super) fn new(plan: &Plan) -> ClusterFaults {
        let membership = !plan.uninvited.is_empty()
            || !plan.allowed_nodes.is_empty()
            || plan.start == InitialMembership::Strangers;
        ClusterFaults { membership, ..ClusterFaults::default() }
    }

    /// Whether a fault may have kept nodes from exchanging their state at some instant between `from_ms` and now.
    pub(super) fn may_have_blocked_gossip(&self, from_ms: u64) -> bool {
        let lasting = self.clock || self.data_loss || self.hostile || self.membership || self.link_secret;
        lasting || self.disturbed.maybe_active_since(from_ms)
    }

    /// Reads the steps that have begun, and the next one, which may be under way.
    fn read_steps(&mut self, plan: &Plan, next: usize) {
        for act in plan.acts.iter().take(next + 1).skip(self.acts_read) {
            self.acts_read += 1;
            let PlanItem::Step(step) = &act.what else { continue };
            self.hostile |= step.verb.is_hostile();
            self.link_secret |= step.verb.needs_replica_link() && step.verb.key() != "blackhole-links";
            match step.verb.key() {
                "expel" | "leave" | "lose-file" => self.membership = true,
                "withdraw-key" => self.key_withdrawn = true,
                "end-everything" => self.wrapping_keys_replaced = true,
                "operation" | "perform" => (self.key_withdrawn, self.wrapping_keys_replaced) = (true, true),
                "accept-clock" => self.clock_accepted = true,
                _ => {}
            }
        }
    }
}

/// Brings the faults of the cluster and of each node up to date.
pub(super) fn sample_faults(world: &mut TurmoilWorld) {
    world.liveness.faults.read_steps(&world.run.plan, world.run.script.next);
    let mut is_disturbed = world.run.conditions.is_lossy() || (!world.run.healed && world.run.plan.weather.twice > 0);
    for node in 0..world.hosts.len() {
        sample_process(world, node);
        sample_clock(world, node);
        sample_admission(world, node);
        let timeline = &world.liveness.nodes[node];
        let periods = [timeline.down, timeline.paused, timeline.slow_disk, timeline.disk_failed];
        is_disturbed |= periods.into_iter().any(ActivePeriod::is_active);
        is_disturbed |= world.cut.affects_node(node) || world.network.state().clogged.affects_node(node);
        is_disturbed |= world.run.conditions.hosts[node].has_silent_address;
        is_disturbed |= world.run.conditions.hosts[node].blocks_inbound;
        is_disturbed |= !world.run.conditions.faults(node).blocked.is_empty();
        world.liveness.faults.clock |= timeline.had_wrong_clock;
        world.liveness.faults.data_loss |= timeline.data_loss.has_occurred();
    }
    world.liveness.faults.disturbed.set_active(is_disturbed, world.at_ms);
}

fn sample_process(world: &mut TurmoilWorld, node: usize) {
    let (at_ms, is_up, process) = (world.at_ms, world.is_active(node), world.incarnation(node));
    let (place, timeline) = (&world.hosts[node], &mut world.liveness.nodes[node]);
    timeline.was_on_new_machine |= world.run.serving.is_on_new_machine(node);
    timeline.down.set_active(!is_up, at_ms);
    timeline.paused.set_active(world.pauses[node].is_paused(), at_ms);
    timeline.data_loss.set_active(place.incarnation().disk_replaced, at_ms);
    let disk = place.disk();
    timeline.slow_disk.set_active(disk.writes.slow_ms > 0 || disk.is_stalled, at_ms);
    timeline.stalled_disk.set_active(disk.is_stalled, at_ms);
    if std::mem::replace(&mut timeline.disk_failures, disk.failures) != disk.failures {
        timeline.write_failed(at_ms, process);
    }
}

fn sample_clock(world: &mut TurmoilWorld, node: usize) {
    let (at_ms, wall, plan) = (world.at_ms, world.now(node).wall, &world.run.plan);
    let drift_ms = plan.gossip.config().max_clock_drift.as_millis() as u64;
    let error_ms = wall.0 as i64 - world.run.conditions.calendar_ms(at_ms) as i64;
    let liveness = &mut world.liveness;
    let others_are_right = liveness.nodes.iter().enumerate().all(|(other, it)| other == node || !it.had_wrong_clock);
    // After the heal an operator may confirm clocks, and a hostile member can confirm any clock.
    let may_be_confirmed = world.run.healed || liveness.faults.clock_accepted || liveness.faults.hostile;
    let timeline = &mut liveness.nodes[node];
    // Two clocks that are each within a third of the allowed drift accept each other, even over a slow link.
    timeline.had_wrong_clock |=
        world.hosts[node].clock().active_fault().is_some() || error_ms.unsigned_abs() > drift_ms / 3;
    let has_jumped =
        timeline.clock_error_ms.replace(error_ms).is_some_and(|former| former.abs_diff(error_ms) > 2 * drift_ms);
    let is_alone = error_ms.unsigned_abs() > 2 * drift_ms && others_are_right && !may_be_confirmed;
    let may_have_settled =
        at_ms >= CLOCK_SETTLING_MS && timeline.clock_jumped.always_active_since(at_ms - CLOCK_SETTLING_MS);
    let is_unsettled = has_jumped || (timeline.clock_jumped.is_active() && !may_have_settled);
    timeline.clock_jumped.set_active(is_alone && is_unsettled, at_ms);
}

fn sample_admission(world: &mut TurmoilWorld, node: usize) {
    if world.run.plan.is_member(node) || world.liveness.nodes[node].was_pinned {
        return;
    }
    let nodes = &world.liveness.nodes;
    let Some(id) = nodes[node].view.as_ref().map(|view| view.identity.node) else { return };
    let is_pinned = nodes.iter().filter_map(|other| other.view.as_ref()).any(|view| view.pinned.contains_key(&id));
    // A node counts as not joined a heartbeat after its start.
    let from_ms = world.at_ms.saturating_sub(world.run.plan.gossip.heartbeat_ms() + DETECTION_DELAY_MS);
    let is_refused = !is_pinned
        && !world.liveness.faults.hostile
        && !nodes[node].boot.maybe_active_since(from_ms)
        && world.network.state().refusing.iter().any(|(from, _)| *from == node);
    let timeline = &mut world.liveness.nodes[node];
    timeline.was_pinned = is_pinned;
    timeline.refused.set_active(is_refused, world.at_ms);
}

//! Runs every short sequence of events through the wait for one peer, and checks the rule against that history.

use std::time::Duration;

use super::peer_wait::{PeerWait, RoundFailure, WaitContext, WaitEvent};
use super::{AwaitedPeer, CatchUp, Gap};
use crate::config::GossipConfig;
use crate::crdt::{ReplicaId, VersionVector};
use crate::gossip::{Announcement, ExchangeId, VectorAge};
use crate::time::Tick;

/// The peer had this many ops at the gap. It may be repeating a delta that lacks the last one.
const OPS_AT_GAP: u64 = 2;
const SEQUENCE_LENGTH: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Fail(RoundFailure),
    OldDelta,
    UnreadableReply,
    ReplyWithoutEntries,
    ReplyWithoutRecords,
    Reply,
    Request,
    StoreOp,
    PeerWrites,
}

const STEPS: [Step; 11] = [
    Step::Fail(RoundFailure::NoResponse),
    Step::Fail(RoundFailure::Transient),
    Step::Fail(RoundFailure::Rejected),
    Step::OldDelta,
    Step::UnreadableReply,
    Step::ReplyWithoutEntries,
    Step::ReplyWithoutRecords,
    Step::Reply,
    Step::Request,
    Step::StoreOp,
    Step::PeerWrites,
];

fn vector(ops: u64) -> VersionVector {
    VersionVector::from_iter([(ReplicaId::default(), ops)])
}

fn announcement(ops: u64, age: VectorAge) -> Announcement {
    Announcement { vector: vector(ops), age, has_entries: true, has_records: true, has_backlog: false }
}

#[derive(Clone)]
struct Run {
    config: GossipConfig,
    wait: PeerWait,
    history: Vec<Step>,
    now: Tick,
    stored_ops: u64,
    peer_ops: u64,
}

impl Run {
    fn of(steps: &[Step]) -> Run {
        let mut run = Run {
            config: GossipConfig::default(),
            wait: PeerWait::Asking,
            history: Vec::new(),
            now: Tick(0),
            stored_ops: 0,
            peer_ops: OPS_AT_GAP,
        };
        steps.iter().for_each(|step| run.take(*step));
        run
    }

    fn apply(&mut self, event: WaitEvent<'_>) {
        let stored = vector(self.stored_ops);
        self.now = self.now.after(Duration::from_secs(1));
        self.wait
            .advance(event, &WaitContext { now: self.now, config: &self.config, durable: &stored, merged: &stored });
    }

    fn take(&mut self, step: Step) {
        self.history.push(step);
        let current = announcement(self.peer_ops, VectorAge::Current);
        match step {
            Step::Fail(failure) => self.apply(WaitEvent::Failed(failure)),
            Step::OldDelta => self.apply(WaitEvent::Reply(&announcement(OPS_AT_GAP - 1, VectorAge::Delta(7)))),
            Step::UnreadableReply => self.apply(WaitEvent::Reply(&announcement(0, VectorAge::Unreadable))),
            Step::ReplyWithoutEntries => {
                self.apply(WaitEvent::Reply(&Announcement { has_entries: false, ..current }))
            }
            Step::ReplyWithoutRecords => {
                self.apply(WaitEvent::Reply(&Announcement { has_records: false, ..current }))
            }
            Step::Reply => self.apply(WaitEvent::Reply(&current)),
            Step::Request => self.apply(WaitEvent::Request(&current)),
            Step::StoreOp => {
                self.stored_ops += 1;
                self.apply(WaitEvent::Review);
            }
            Step::PeerWrites => self.peer_ops += 1,
        }
    }

    fn is_awaited_after(&self, delay: Duration) -> bool {
        let stored = vector(self.stored_ops);
        let now = self.now.after(delay);
        self.wait.is_awaited(&WaitContext { now, config: &self.config, durable: &stored, merged: &stored })
    }

    fn has_any(&self, steps: &[Step]) -> bool {
        self.history.iter().any(|step| steps.contains(step))
    }

    fn check(&self) {
        let history = &self.history;
        let has_matching_reply = self.has_any(&[Step::Reply, Step::OldDelta, Step::UnreadableReply]);
        let has_entries = has_matching_reply || self.has_any(&[Step::ReplyWithoutRecords]);
        let has_records = has_matching_reply || self.has_any(&[Step::ReplyWithoutEntries]);
        let has_failed = history.iter().any(|step| matches!(step, Step::Fail(_)));
        let has_replied = has_entries || has_records;

        if self.wait == PeerWait::Covered {
            assert!(self.stored_ops >= OPS_AT_GAP && has_entries && has_records, "covered too early: {history:?}");
        } else {
            assert!(!self.has_any(&[Step::Reply]) || self.stored_ops < self.peer_ops, "not covered: {history:?}");
            assert!(self.is_awaited_after(Duration::ZERO) || (has_failed && !has_replied), "given up: {history:?}");
        }

        let may_extend = has_replied || self.has_any(&[Step::Request, Step::Fail(RoundFailure::Transient)]);
        let limit = if may_extend { self.config.heartbeat * 2 } else { self.config.round_timeout };
        assert!(!(has_failed || has_replied) || !self.is_awaited_after(limit), "awaited too long: {history:?}");
    }

    fn check_continuations(&self) -> usize {
        self.check();
        if self.history.len() == SEQUENCE_LENGTH {
            return 1;
        }

        let mut count = 0;
        for step in STEPS {
            let mut next = self.clone();
            next.take(step);
            count += next.check_continuations();
        }
        count
    }
}

#[test]
fn every_sequence_of_events_is_safe_and_bounded() {
    assert_eq!(Run::of(&[]).check_continuations(), STEPS.len().pow(SEQUENCE_LENGTH as u32));
}

#[test]
fn peer_that_replied_is_awaited_for_two_heartbeats_despite_gaps_and_lost_rounds() {
    for step in [Step::Reply, Step::Fail(RoundFailure::NoResponse)] {
        let node = ReplicaId::default().node;
        let Run { config, wait, now, .. } = Run::of(&[step]);
        let stored = vector(0);
        let mut context = WaitContext { now, config: &config, durable: &stored, merged: &stored };

        let mut catch_up = CatchUp::after(Gap::Start, ExchangeId(0), now);
        catch_up.peers.insert(node, AwaitedPeer { wait, ..AwaitedPeer::new(None) });
        if step != Step::Reply {
            assert!(!catch_up.awaits(node, &context));
            catch_up.record_merged_reply(node, &context);
        }

        for _ in 0..4 {
            assert!(catch_up.awaits(node, &context), "{step:?}");
            let mut next = CatchUp::after(Gap::Interruption, ExchangeId(0), context.now);
            next.continue_transfers(&catch_up, &context);
            next.record(node, WaitEvent::Failed(RoundFailure::NoResponse), &context);

            catch_up = next;
            context.now = context.now.after(config.heartbeat / 2);
        }
        assert!(!catch_up.awaits(node, &context), "{step:?}");
    }
}

#[test]
fn later_writes_are_not_awaited() {
    let run = Run::of(&[Step::Reply, Step::PeerWrites, Step::StoreOp, Step::Reply, Step::StoreOp]);
    assert_eq!(run.wait, PeerWait::Covered);
}

#[test]
fn repeated_events_without_progress_do_not_extend_the_wait() {
    for step in STEPS.into_iter().filter(|step| ![Step::StoreOp, Step::PeerWrites].contains(step)) {
        let run = Run::of(&[step, Step::PeerWrites].repeat(61));
        assert!(!run.is_awaited_after(Duration::ZERO), "{step:?}");
    }
}

#[test]
fn only_parts_with_announced_changes_extend_the_wait() {
    for (delta_ops, is_awaited) in [(1, false), (OPS_AT_GAP, true)] {
        let mut run = Run::of(&[Step::Reply, Step::StoreOp]);
        (0..100).for_each(|_| run.apply(WaitEvent::Part(&vector(delta_ops))));
        assert_eq!(run.is_awaited_after(Duration::ZERO), is_awaited);
        assert!(run.wait.lacks_announced_changes());
    }
}

#[test]
fn endless_backlog_extends_the_wait_only_up_to_its_limit() {
    for (messages, is_awaited) in [(150, true), (200, false)] {
        let mut run = Run::of(&[Step::ReplyWithoutEntries]);
        (0..messages).for_each(|_| run.apply(WaitEvent::Entries(1024)));
        assert_eq!(run.is_awaited_after(Duration::ZERO), is_awaited);
    }
}

//! Tests invalid frames, the signed and encrypted messages between nodes. Each is rejected for its own reason, and
//! changes nothing.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::admin::SetWrappingKey;
use symbolon_core::config::{
    FRAME_WINDOW, MAX_ARRIVALS_PER_FRAME, MAX_FRAME_BYTES, MAX_FRAMES_OF_PEER, MAX_RECORDS_PER_FRAME,
};
use symbolon_core::crdt::{Cell, Dot, Hlc, Incarnation, Op};
use symbolon_core::envelope::{Packet, Purpose};
use symbolon_core::fault::Reject;
use symbolon_core::replica::{CallId, Event, Fact, IdentityKeys};
use symbolon_core::state::{CellId, EntryId, EntryKind, EntryValue, Scope, Value};
use symbolon_core::time::Wall;
use symbolon_core::wire::message::{self, Body, Message, WireEntry};
use symbolon_core::wire::record;

use crate::common::cluster::{Cluster, RevokeAll, fast_crypto, scope};
use crate::common::forger::part;

/// Two nodes that know each other and are at rest.
fn idle_pair() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(5_000);
    cluster
}

/// Asserts that the frame is refused for this reason, is counted, and changes nothing. `counts_for_peer` is whether the
/// refusal is attributed to the peer that the frame names.
fn assert_refused(cluster: &mut Cluster, frame: Vec<u8>, reason: Reject, counts_for_peer: bool) {
    let before = cluster.fingerprint(0);
    let counted = cluster.reject_counts(0, 1, reason);
    let facts = cluster.nodes[0].facts.len();
    let outcome = cluster.inject_frame(0, frame);
    match reason {
        Reject::ClockDrift | Reject::Stale | Reject::Superseded => {
            assert!(outcome.is_ok(), "{reason} is told with a signature: {outcome:?}");
        }
        Reject::Version => assert_eq!(outcome.err(), Some(Reject::Unavailable)),
        _ => assert_eq!(outcome.err(), Some(reason)),
    }
    assert_eq!(cluster.fingerprint(0), before, "{reason}");
    let (all, of_peer) = cluster.reject_counts(0, 1, reason);
    assert_eq!((all, of_peer), (counted.0 + 1, counted.1 + u64::from(counts_for_peer)), "{reason}");
    let noted = &cluster.nodes[0].facts[facts..];
    assert!(noted.iter().any(|fact| matches!(fact, Fact::Rejected { reason: noted, .. } if *noted == reason)));
}

fn body(message: Message) -> Vec<u8> {
    message::encode(&Body::Message(Box::new(message)))
}

/// An honest packet from the second node to the first.
fn valid_packet(cluster: &Cluster) -> Packet {
    cluster.packet(1, 0, body(cluster.message(1, 0)))
}

#[test]
fn valid_frame_is_accepted_once() {
    let mut cluster = idle_pair();
    let frame = cluster.frame(1, 0, &valid_packet(&cluster));
    assert!(cluster.inject_frame(0, frame.clone()).is_ok());
    assert_refused(&mut cluster, frame, Reject::Replayed, true);
}

#[test]
fn malformed_frame_is_rejected() {
    let mut cluster = idle_pair();
    let frame = cluster.frame(1, 0, &valid_packet(&cluster));
    assert_refused(&mut cluster, vec![0x30; MAX_FRAME_BYTES + 1], Reject::Oversized, false);
    assert_refused(&mut cluster, Vec::new(), Reject::Malformed, false);
    for len in [1, 100, frame.len() / 2, frame.len() - 1] {
        assert_refused(&mut cluster, frame[..len].to_vec(), Reject::Malformed, false);
    }
}

#[test]
fn no_flipped_bit_gets_through() {
    let mut cluster = idle_pair();
    let frame = cluster.frame(1, 0, &valid_packet(&cluster));
    let before = cluster.fingerprint(0);
    for bit in (0..frame.len() * 8).step_by(61) {
        let mut flipped = frame.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(cluster.inject_frame(0, flipped).is_err(), "bit {bit}");
    }
    assert_eq!(cluster.fingerprint(0), before);
    assert!(cluster.inject_frame(0, frame).is_ok(), "the frame itself was not used up");
}

#[test]
fn unknown_sender_is_rejected() {
    let mut cluster = idle_pair();
    let stranger = IdentityKeys::generate(&fast_crypto(99));
    let mut foreign = valid_packet(&cluster);
    foreign.sender = stranger.node().0;
    let frame = cluster.seal_as(&stranger, 0, &foreign);
    assert_refused(&mut cluster, frame, Reject::UnknownSender, false);
}

#[test]
fn sender_outside_the_allowlist_is_rejected() {
    let mut cluster = idle_pair();
    let mut config = (*cluster.nodes[0].config).clone();
    config.allowed_nodes = ["n7".to_owned()].into();
    cluster.handle(0, Event::Reconfigure(Arc::new(config)));
    let frame = cluster.frame(1, 0, &valid_packet(&cluster));
    assert_refused(&mut cluster, frame, Reject::NotAdmitted, true);
    let second = cluster.nodes[1].keys.node();
    let keys = &cluster.nodes[0].view.token_keys;
    assert!(!keys.is_empty() && keys.values().all(|key| key.owner != second), "nor do its token keys count");
}

#[test]
fn frame_with_copied_key_id_is_not_attributed_to_the_peer() {
    let mut cluster = idle_pair();
    let mut junk = cluster.frame(1, 0, &valid_packet(&cluster));
    *junk.last_mut().expect("the signature comes last") ^= 1;
    assert_refused(&mut cluster, junk.clone(), Reject::BadSignature, false);
    let told = |fact: &&Fact| matches!(fact, Fact::Rejected { reason: Reject::BadSignature, .. });
    let fact = cluster.nodes[0].facts.iter().find(told).expect("it was refused");
    assert_eq!(*fact, Fact::Rejected { from: None, reason: Reject::BadSignature });
    assert_eq!(cluster.stats(0).unproven, 1);

    let mut config = (*cluster.nodes[0].config).clone();
    config.allowed_nodes = ["n7".to_owned()].into();
    cluster.handle(0, Event::Reconfigure(Arc::new(config)));
    assert_refused(&mut cluster, junk, Reject::NotAdmitted, false);
    assert_eq!(cluster.stats(0).unproven, 2);
}

#[test]
fn packet_for_another_receiver_is_rejected() {
    let mut cluster = idle_pair();
    let id = [7; 16];
    for mismatched in [
        Packet { receiver: id, ..valid_packet(&cluster) },
        Packet { sender: id, ..valid_packet(&cluster) },
        Packet { cluster: id, ..valid_packet(&cluster) },
        Packet { purpose: Purpose::SyncReply, ..valid_packet(&cluster) },
    ] {
        let frame = cluster.frame(1, 0, &mismatched);
        assert_refused(&mut cluster, frame, Reject::Mismatched, true);
    }
    let sealed_to_itself = cluster.seal_as(&cluster.nodes[1].keys, 1, &valid_packet(&cluster));
    assert_refused(&mut cluster, sealed_to_itself, Reject::NotForUs, true);
}

#[test]
fn refusal_is_rejected_as_a_request() {
    let mut cluster = idle_pair();
    let refusal = message::FrameRefusal {
        reason: Reject::ClockDrift,
        answers: [0; 16],
        record: None,
        is_clock_unproven: false,
    };
    let frame = cluster.frame(1, 0, &cluster.packet(1, 0, message::encode(&Body::Refusal(refusal))));
    assert_refused(&mut cluster, frame, Reject::Mismatched, true);
}

#[test]
fn past_and_future_timestamps_are_rejected() {
    let mut cluster = idle_pair();
    let now = cluster.now(0).wall;
    let drift = cluster.nodes[0].config.gossip.max_clock_drift;
    let second = Duration::from_millis(1);
    for (sent, reason) in [
        (now.before(FRAME_WINDOW + second), Reject::Stale),
        (now.after(FRAME_WINDOW + second), Reject::Stale),
        (now.after(drift + second), Reject::ClockDrift),
        (now.before(drift + second), Reject::ClockDrift),
    ] {
        let frame = cluster.frame(1, 0, &Packet { sent, ..valid_packet(&cluster) });
        assert_refused(&mut cluster, frame, reason, true);
    }
    assert!(cluster.nodes[0].view.readiness.is_ready(), "a frame that was kept back says nothing about clocks");
}

#[test]
fn former_incarnation_is_refused_as_superseded() {
    let mut cluster = idle_pair();
    let incarnation = valid_packet(&cluster).incarnation - 1;
    let frame = cluster.frame(1, 0, &Packet { incarnation, ..valid_packet(&cluster) });
    assert_refused(&mut cluster, frame, Reject::Superseded, true);
}

#[test]
fn unknown_version_and_garbage_have_distinct_reasons() {
    let mut cluster = idle_pair();
    let mut newer = body(cluster.message(1, 0));
    newer[1] = message::VERSION + 1;
    let frame = cluster.frame(1, 0, &cluster.packet(1, 0, newer));
    assert_refused(&mut cluster, frame, Reject::Version, true);
    let frame = cluster.frame(1, 0, &cluster.packet(1, 0, b"garbage".to_vec()));
    assert_refused(&mut cluster, frame, Reject::Malformed, true);
}

#[test]
fn message_for_former_incarnation_updates_only_the_senders_state() {
    let mut cluster = idle_pair();
    let mut message = cluster.message(1, 0);
    message.your_incarnation = Incarnation(1);
    message.part = Some(part(0, true, vec![cluster.mark(1, 500)]));
    message.changes.push((cluster.replica_id(1), 500));
    let before = cluster.nodes[0].view.cells.vector().clone();
    cluster.send_as(1, 0, message).expect("it is no offence to be late");
    assert_eq!(*cluster.nodes[0].view.cells.vector(), before);
}

/// A message whose vector claims that the second node has written more.
fn message_claiming_seq(cluster: &Cluster, seq: u64) -> Message {
    let mut message = cluster.message(1, 0);
    message.changes.push((cluster.replica_id(1), seq));
    message
}

fn assert_message_refused(cluster: &mut Cluster, message: Message, reason: Reject) {
    let frame = cluster.frame(1, 0, &cluster.packet(1, 0, body(message)));
    assert_refused(cluster, frame, reason, true);
}

#[test]
fn vector_is_trusted_only_up_to_its_signed_marks() {
    let mut cluster = idle_pair();
    let stored = cluster.nodes[0].view.cells.vector().get(cluster.replica_id(1));
    let mut forged = cluster.mark(1, stored + 5);
    forged.seq += 1;
    let own = cluster.mark(0, stored + 5);
    for marks in [vec![], vec![cluster.mark(1, stored + 4)], vec![forged], vec![own]] {
        let mut message = message_claiming_seq(&cluster, stored + 5);
        message.part = Some(part(0, true, marks));
        assert_message_refused(&mut cluster, message, Reject::Forged);
    }
    let mut message = message_claiming_seq(&cluster, stored + 5);
    message.part = Some(part(0, true, vec![cluster.mark(1, stored + 5)]));
    cluster.send_as(1, 0, message).expect("a member may claim what it signed");
    assert_eq!(cluster.nodes[0].view.cells.vector().get(cluster.replica_id(1)), stored + 5);
}

fn cell(cluster: &Cluster, seq: u64, hlc: Hlc) -> (CellId, Cell<symbolon_core::state::Value>) {
    let value = Value::of(&Scope::default()).expect("it is empty");
    let op = Op { dot: Dot { replica: cluster.replica_id(1), seq }, hlc, value: Some(value) };
    (CellId::of::<Scope>(format!("s{seq}")), Cell::from_ops(vec![op]).expect("one op"))
}

#[test]
fn inconsistent_delta_is_rejected_atomically() {
    let mut cluster = idle_pair();
    let stored = cluster.nodes[0].view.cells.vector().get(cluster.replica_id(1));
    let now = Hlc::at(cluster.now(1).wall);
    let mark = cluster.mark(1, stored + 9);

    let mut beyond = message_claiming_seq(&cluster, stored + 1);
    beyond.part = Some(part(0, true, vec![mark.clone()]));
    beyond.part.as_mut().expect("just set").cells = vec![cell(&cluster, stored + 2, now)];
    assert_message_refused(&mut cluster, beyond, Reject::Forged);

    let mut twice = message_claiming_seq(&cluster, stored + 1);
    twice.part = Some(part(0, true, vec![mark.clone()]));
    let one = cell(&cluster, stored + 1, now);
    twice.part.as_mut().expect("just set").cells = vec![one.clone(), one];
    assert_message_refused(&mut cluster, twice, Reject::Forged);
}

#[test]
fn future_timestamp_is_merged_but_loses_conflicts() {
    let mut cluster = idle_pair();
    let stored = cluster.nodes[0].view.cells.vector().get(cluster.replica_id(1));
    let name = format!("s{}", stored + 1);
    cluster.begin_request(0, scope(&name), None);
    let mut future = message_claiming_seq(&cluster, stored + 1);
    future.part = Some(part(0, true, vec![cluster.mark(1, stored + 1)]));
    let ahead = Hlc::at(cluster.now(0).wall.after(Duration::from_secs(3600)));
    future.part.as_mut().expect("just set").cells = vec![cell(&cluster, stored + 1, ahead)];
    cluster.send_as(1, 0, future).expect("nothing is refused because of its stamp");
    let view = cluster.nodes[0].view.clone();
    let siblings = view.cells.get(&CellId::of::<Scope>(&*name)).expect("both wrote it").siblings().count();
    assert_eq!((siblings, &*view.get::<Scope>(&name).expect("defined").description), (2, &*name));
    cluster.begin_request(0, scope("next"), None);
    let view = cluster.nodes[0].view.clone();
    let next = view.cells.get(&CellId::of::<Scope>("next")).expect("written").last_modified();
    assert_eq!(next.wall(), cluster.now(0).wall, "its clock was not dragged along");
}

#[test]
fn pending_frames_per_peer_are_limited() {
    let mut cluster = idle_pair();
    cluster.nodes[0].disk_blocked = true;
    cluster.begin_request(0, scope("slow"), None);
    for number in 0..MAX_FRAMES_OF_PEER + 3 {
        let message = Message { number: (1 << 41) + u64::from(number), ..cluster.message(1, 0) };
        let packet = cluster.packet(1, 0, message::encode(&Body::Message(Box::new(message))));
        let bytes = cluster.frame(1, 0, &packet);
        cluster.handle(0, Event::Frame { call: CallId(1_000_000 + u64::from(number)), bytes });
    }
    assert_eq!(
        cluster.reject_counts(0, 1, Reject::Busy),
        (3, 3),
        "what is more is refused, and the others have room"
    );
    cluster.unblock_disk(0);
    cluster.run_ms(5_000);
    cluster.assert_converged();
}

#[test]
fn parts_of_one_delta_must_agree() {
    let mut cluster = idle_pair();
    let stored = cluster.nodes[0].view.cells.vector().get(cluster.replica_id(1));
    let mark = cluster.mark(1, stored + 9);
    let begin = |cluster: &mut Cluster, number| {
        let mut first = Message { number, ..message_claiming_seq(cluster, stored + 1) };
        first.part = Some(part(0, false, vec![mark.clone()]));
        cluster.send_as(1, 0, first).expect("the delta has begun");
    };
    begin(&mut cluster, 1 << 41);
    let mut full = Message { number: 1 << 41, ..message_claiming_seq(&cluster, stored + 1) };
    full.part = Some(message::DeltaPart { full: true, ..part(1, true, Vec::new()) });
    assert_message_refused(&mut cluster, full, Reject::Forged);

    begin(&mut cluster, 1 << 42);
    let mut more = Message { number: 1 << 42, ..message_claiming_seq(&cluster, stored + 2) };
    more.part = Some(part(1, true, Vec::new()));
    assert_message_refused(&mut cluster, more, Reject::Forged);
}

#[test]
fn more_than_a_frame_may_carry_is_malformed() {
    let mut cluster = idle_pair();
    let expiry = cluster.now(0).wall.after(Duration::from_secs(3600));
    let arrival = |n: u64| {
        let mut id = [0; 16];
        id[..8].copy_from_slice(&n.to_be_bytes());
        WireEntry { kind: EntryKind::SESSION, id, expiry, value: EntryValue::default() }
    };
    let with = |cluster: &Cluster, count: usize| {
        let mut message = cluster.message(1, 0);
        message.arrivals = (0..count as u64).map(arrival).collect();
        message
    };
    let too_many = with(&cluster, MAX_ARRIVALS_PER_FRAME + 1);
    assert_message_refused(&mut cluster, too_many, Reject::Malformed);
    let enough = with(&cluster, MAX_ARRIVALS_PER_FRAME);
    cluster.send_as(1, 0, enough).expect("as many as may be");
    assert_eq!(cluster.nodes[0].view.entries.len(), MAX_ARRIVALS_PER_FRAME);

    let own = cluster.nodes[1].view.nodes.values().next().expect("it knows records").clone();
    let mut message = cluster.message(1, 0);
    message.records = vec![(own.raw.clone(), own.signature); MAX_RECORDS_PER_FRAME + 1];
    assert_message_refused(&mut cluster, message, Reject::Malformed);
}

fn session_entry(expiry: Wall) -> WireEntry {
    WireEntry { kind: EntryKind::SESSION, id: [1; 16], expiry, value: EntryValue::default() }
}

#[test]
fn an_absurd_expiry_is_not_kept() {
    let mut cluster = idle_pair();
    let mut message = cluster.message(1, 0);
    message.arrivals = vec![session_entry(Wall(u64::MAX))];
    cluster.send_as(1, 0, message).expect("it is passed over");
    assert!(cluster.nodes[0].view.entries.is_empty());
    cluster.ask(0, RevokeAll(vec![(EntryId::session([1; 16]), Wall(u64::MAX))]));
    assert!(cluster.nodes[0].view.entries.is_empty());
}

#[test]
fn record_requires_its_own_nodes_signature() {
    let mut cluster = idle_pair();
    let first = cluster.nodes[0].keys.node();
    let second = cluster.nodes[1].view.nodes.get(&cluster.nodes[1].keys.node()).expect("its own").clone();
    let (key, id) = {
        let crypto = fast_crypto(98);
        (crypto.generate_signing_key().1, crate::common::forger::cluster_id("test"))
    };
    let mut wrong_hand = (*second).clone();
    wrong_hand.version += 1;
    let wrong_hand = record::sign(wrong_hand, &*key, &id);
    let mut wrong_id = (*second).clone();
    wrong_id.gossip_key = key.public();
    wrong_id.node = first;
    let wrong_id = record::sign(wrong_id, &*key, &id);
    for forged in [wrong_hand, wrong_id] {
        let mut message = cluster.message(1, 0);
        message.arrivals = vec![session_entry(cluster.now(0).wall.after(Duration::from_secs(60)))];
        message.records = vec![(forged.raw.clone(), forged.signature)];
        assert_message_refused(&mut cluster, message, Reject::Forged);
    }
}

#[test]
fn only_a_record_with_its_own_signature_supersedes_a_node() {
    let mut cluster = idle_pair();
    let before = cluster.nodes[0].view.identity.incarnation;
    let own = cluster.nodes[1].view.nodes.get(&cluster.nodes[0].keys.node()).expect("known").clone();
    let key = fast_crypto(97).generate_signing_key().1;
    let mut later = (*own).clone();
    later.incarnation = Incarnation(u64::MAX);
    let later = record::sign(later, &*key, &crate::common::forger::cluster_id("test"));
    let mut message = cluster.message(1, 0);
    message.records = vec![(later.raw.clone(), later.signature)];
    assert_message_refused(&mut cluster, message, Reject::Forged);
    assert_eq!(cluster.nodes[0].view.identity.incarnation, before);
}

#[test]
fn own_record_from_another_process_is_replaced_at_once() {
    let mut cluster = idle_pair();
    let own = |cluster: &Cluster, index: usize| {
        cluster.nodes[index].view.nodes.get(&cluster.nodes[0].keys.node()).expect("known").clone()
    };
    // A clone with the node's keys and state has signed a much later version of its record.
    let scalar = symbolon_core::crypto::Secret32::new(
        cluster.nodes[0].keys.to_bytes()[..32].try_into().expect("the scalar comes first"),
    );
    let key = cluster.nodes[0].crypto.ecdsa.signing_key(&scalar).expect("an identity holds a valid scalar");
    let mut twin = (*own(&cluster, 0)).clone();
    twin.version += 1_000;
    let twin = record::sign(twin, &*key, &crate::common::forger::cluster_id("test"));
    let mut message = cluster.message(1, 0);
    message.records = vec![(twin.raw.clone(), twin.signature)];
    cluster.send_as(1, 0, message).expect("it is in its own hand");
    cluster.run_ms(3_000);
    let outdone = own(&cluster, 0);
    assert!(outdone.version > twin.version, "{} against {}", outdone.version, twin.version);
    assert_eq!(own(&cluster, 1).raw, outdone.raw);
}

#[test]
fn log_events_contain_no_secrets() {
    let mut cluster = idle_pair();
    let key = symbolon_core::crypto::Secret32::new([0xab; 32]);
    cluster.ask(0, SetWrappingKey { key }).expect("a key");
    cluster.run_ms(5_000);
    let said = format!("{:?}", cluster.nodes.iter().map(|node| &node.facts).collect::<Vec<_>>());
    for secret in ["abababab", "171, 171, 171", "q6urq6ur"] {
        assert!(!said.contains(secret));
    }
}

//! Sends a copy of a node the frames that no network fault produces: correctly signed ones that are invalid in one
//! respect, or that arrive while the node must not accept them. The node must store nothing of such a frame.
//!
//! The same frame is then sent without its defect, and must be stored. This shows that only the defect stopped it.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use symbolon_core::envelope::Purpose;
use symbolon_core::replica::{Event, Row};
use symbolon_core::wire::message::{self, Body};

use super::disk_copy::{ReplicaCopy, StoppedNode, edit_meta_row};
use super::scripted_peer::{FrameDraft, SEQ, ScriptedPeer};
use crate::plan::KeyedRng;

/// Each trial starts the node again, so a run tries only a few defects.
const DEFECTS_PER_RUN: u64 = 2;
/// A round without a reply is overdue after one second.
const OVERDUE_AFTER: Duration = Duration::from_millis(1_100);
const VERSION_ALARM: &str = "version_mismatch";

/// The half of a round that the peer sends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Half {
    Request,
    Reply,
}

struct Defect {
    /// Completes the phrase "a frame that".
    description: &'static str,
    apply: fn(&mut FrameDraft, &Sender<'_>),
}

/// What a defect may depend on.
struct Sender<'a> {
    peer: &'a ScriptedPeer<'a>,
    max_drift: Duration,
}

const DEFECTS: [Defect; 16] = [
    Defect { description: "names another cluster", apply: |draft, _| draft.packet.cluster[0] ^= 1 },
    Defect { description: "names another sender", apply: |draft, _| draft.packet.sender[0] ^= 1 },
    Defect { description: "names another receiver", apply: |draft, _| draft.packet.receiver[0] ^= 1 },
    Defect {
        description: "is signed as the other half of a round",
        apply: |draft, _| {
            let is_request = draft.packet.purpose == Purpose::Sync;
            draft.packet.purpose = if is_request { Purpose::SyncReply } else { Purpose::Sync };
        },
    },
    Defect { description: "comes from a former incarnation", apply: |draft, _| draft.packet.incarnation -= 1 },
    Defect {
        description: "is dated beyond the allowed drift",
        apply: |draft, sender| draft.packet.sent = draft.packet.sent.after(sender.max_drift + Duration::from_secs(1)),
    },
    Defect { description: "has another wire version", apply: |draft, _| draft.wire_version += 1 },
    Defect { description: "has an incomplete body", apply: |draft, _| draft.missing_bytes = 1 },
    Defect { description: "has a forged record", apply: |draft, _| draft.message.records[0].1[40] ^= 1 },
    Defect { description: "has no mark", apply: |draft, _| draft.part.marks.clear() },
    Defect { description: "has a forged mark", apply: |draft, _| draft.part.marks[0].signature[40] ^= 1 },
    Defect {
        description: "has a vector beyond its mark",
        apply: |draft, sender| draft.part.marks = vec![sender.peer.sign_mark(SEQ - 1)],
    },
    Defect {
        description: "has a change beyond its vector",
        apply: |draft, sender| draft.part.cells = vec![sender.peer.change(SEQ + 1)],
    },
    Defect { description: "repeats a change", apply: |draft, sender| draft.part.cells.push(sender.peer.change(SEQ)) },
    Defect { description: "changes the vector of its delta", apply: |draft, _| draft.message.changes[0].1 -= 1 },
    Defect { description: "turns its delta into a full sync", apply: |draft, _| draft.part.full = true },
];

/// The defects that only a reply can have.
const REPLY_DEFECTS: [Defect; 2] = [
    Defect { description: "answers another request", apply: |draft, _| draft.message.answers = Some([1; 16]) },
    Defect { description: "answers no request", apply: |draft, _| draft.message.answers = None },
];

/// Runs a few trials on a node that serves.
pub(super) fn run_random_trials(node: &StoppedNode<'_>, rng: KeyedRng) -> Result<()> {
    if !node.view.readiness.is_ready() || node.view.own_recovery_mark().is_some() {
        return Ok(());
    }
    let peer = ScriptedPeer::new(node)?;

    let requests = DEFECTS.iter().map(|defect| (defect, Half::Request));
    let replies = DEFECTS.iter().chain(&REPLY_DEFECTS).map(|defect| (defect, Half::Reply));
    let trials = Vec::from_iter(requests.chain(replies));
    for number in 0..DEFECTS_PER_RUN {
        let (defect, half) = trials[rng.at(0).at(number).below(trials.len() as u64) as usize];
        try_defect(node, &peer, defect, half)?;
    }

    if node.config.cluster_key.is_some() && rng.at(1).permille(200) {
        let half = if rng.at(2).permille(500) { Half::Request } else { Half::Reply };
        verify_restored_members(node, &peer, half)?;
    }
    Ok(())
}

fn try_defect(node: &StoppedNode<'_>, peer: &ScriptedPeer<'_>, defect: &Defect, half: Half) -> Result<()> {
    let kind = if half == Half::Request { "request" } else { "reply" };
    let description = defect.description;
    let has_version_alarm =
        |copy: &ReplicaCopy| copy.view().readiness.alarms.iter().any(|(name, _)| *name == VERSION_ALARM);
    let mut copy = peer.start_node(node.disk().clone())?;

    let sender = Sender { peer, max_drift: node.config.gossip.max_clock_drift };
    let mut has_other_version = false;
    send_delta(&mut copy, peer, 1, half, |draft| {
        (defect.apply)(draft, &sender);
        has_other_version = draft.wire_version != message::VERSION;
    })?;
    for (data, is_stored) in peer.stored_data(&copy.view()) {
        ensure!(!is_stored, "the node would store the {data} in a {kind} that {description}");
    }
    ensure!(
        has_version_alarm(&copy) == has_other_version,
        "the alarm `{VERSION_ALARM}` would be wrong after a {kind} that {description}"
    );

    send_delta(&mut copy, peer, 2, half, |_| {})?;
    for (data, is_stored) in peer.stored_data(&copy.view()) {
        ensure!(is_stored, "the node would discard the {data} in a valid {kind}, after one that {description}");
    }
    ensure!(!has_version_alarm(&copy), "the alarm `{VERSION_ALARM}` would outlast a valid {kind}");
    Ok(())
}

/// Sends a delta in two parts. The last one is edited, and travels in this half of a round.
fn send_delta(
    copy: &mut ReplicaCopy,
    peer: &ScriptedPeer<'_>,
    number: u64,
    half: Half,
    edit: impl FnOnce(&mut FrameDraft),
) -> Result<()> {
    let request = match half {
        Half::Request => None,
        Half::Reply => Some(copy.await_request(peer.replica().node).context("the node would not contact a peer")?),
    };
    let first = peer.seal_draft(peer.first_part(copy, number))?;
    copy.receive_request(first);

    let mut draft = peer.last_part(copy, number);
    if let Some(request) = &request {
        draft.packet.purpose = Purpose::SyncReply;
        draft.message.answers = Some(peer.open_request(&request.frame)?.nonce);
    }
    edit(&mut draft);

    let bytes = peer.seal_draft(draft)?;
    match request {
        Some(request) => copy.handle(Event::Returned { exchange: request.exchange, bytes }),
        None => drop(copy.receive_request(bytes)),
    }
    Ok(())
}

/// Manual: a node that verifies a restored list of members exchanges only membership statements, "and rejects all other
/// requests". The peer may have been expelled since the backup.
fn verify_restored_members(node: &StoppedNode<'_>, peer: &ScriptedPeer<'_>, half: Half) -> Result<()> {
    let mut disk = node.restored_disk()?;
    edit_meta_row(&mut disk, Row::with_restored_members)?;
    let mut copy = peer.start_node(disk)?;

    // The answer to a probe makes the node repeat an overdue request, which it composes separately.
    for _ in 0..2 {
        let to = peer.replica().node;
        let request = copy.await_request(to).context("the node would not contact a peer")?;
        let body = message::decode(&peer.open_request(&request.frame)?.body);
        ensure!(
            matches!(body, Ok(Body::Message(message)) if message.is_membership_only),
            "the node would send its data before it has verified its restored members"
        );
        copy.advance_to(copy.now.tick.after(OVERDUE_AFTER));
        copy.handle(Event::ProbeAnswered { peer: to, sent: copy.now.tick });
    }

    let ids = Vec::from_iter(node.view.wrapping.keys.iter().take(1).map(|key| key.id));
    let mut packet = peer.packet(&copy, Purpose::WrappingKey);
    packet.body = message::encode_wrapping_key_request(&ids);
    let reply = copy.receive_request(peer.seal(&packet)?);
    ensure!(reply.is_none(), "the node would send a wrapping key before it has verified its restored members");

    send_delta(&mut copy, peer, 1, half, |_| {})?;
    for (data, is_stored) in peer.stored_data(&copy.view()) {
        ensure!(!is_stored, "the node would store a peer's {data} before it has verified its restored members");
    }
    Ok(())
}

//! The encoding of the two frames of the handshake. Both have a fixed length, so neither side has to trust a length field from an
//! unauthenticated peer.

use std::fmt;

use crate::crdt::{Incarnation, NodeId};

/// The length of each handshake frame.
pub const FRAME_BYTES: usize = 128;
/// Length of the message authentication code at the end of a frame. It covers all bytes before it.
pub(super) const MAC_BYTES: usize = 32;
/// The version of this handshake.
const VERSION: u8 = 1;

/// A frame of the handshake.
pub type HandshakeFrame = [u8; FRAME_BYTES];
/// The message authentication code of a frame; all zeros if the frame has none.
pub(super) type Mac = [u8; MAC_BYTES];

/// The result of a handshake, as sent by the responder. The codes and names are stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HandshakeStatus {
    /// The link is open.
    Ok,
    /// The hello, or the answer, has a version or a status that this build does not know.
    UnknownCommand,
    /// The other node belongs to a cluster of another name.
    ClusterMismatch,
    /// The node ids in the hello are not those that TLS proved, or the node with the higher id opened the link.
    DirectionalRule,
    /// The other side sent no MAC, although the secret is required.
    AuthRequired,
    /// The other side's MAC was made with another secret.
    MacMismatch,
}

impl HandshakeStatus {
    /// All statuses. Each is encoded as its index plus one, so that a zero byte is never a valid status.
    pub const ALL: [HandshakeStatus; 6] = [
        HandshakeStatus::Ok,
        HandshakeStatus::UnknownCommand,
        HandshakeStatus::ClusterMismatch,
        HandshakeStatus::DirectionalRule,
        HandshakeStatus::AuthRequired,
        HandshakeStatus::MacMismatch,
    ];

    /// The stable name in logs and metrics of both sides.
    pub fn name(self) -> &'static str {
        match self {
            HandshakeStatus::Ok => "ok",
            HandshakeStatus::UnknownCommand => "unknown_command",
            HandshakeStatus::ClusterMismatch => "cluster_mismatch",
            HandshakeStatus::DirectionalRule => "directional_rule",
            HandshakeStatus::AuthRequired => "auth_required",
            HandshakeStatus::MacMismatch => "mac_mismatch",
        }
    }

    fn to_byte(self) -> u8 {
        self as u8 + 1
    }
}

impl fmt::Display for HandshakeStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The first frame of the handshake, in which the initiator identifies itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub cluster: [u8; 16],
    pub from: NodeId,
    pub to: NodeId,
    pub incarnation: Incarnation,
}

impl Hello {
    /// The frame of this hello, still without a MAC.
    pub(crate) fn to_frame(self) -> HandshakeFrame {
        let mut frame = [0; FRAME_BYTES];
        frame[0] = VERSION;
        frame[8..24].copy_from_slice(&self.cluster);
        frame[24..40].copy_from_slice(&self.from.0);
        frame[40..56].copy_from_slice(&self.to.0);
        frame[56..64].copy_from_slice(&self.incarnation.0.to_be_bytes());
        frame
    }

    /// Reads a hello. Returns `None` if this build does not know the version. Unused bytes are ignored: later versions may use them.
    pub fn read(frame: &HandshakeFrame) -> Option<Hello> {
        let id = |at: usize| std::array::from_fn(|i| frame[at + i]);
        let hello =
            Hello { cluster: id(8), from: NodeId(id(24)), to: NodeId(id(40)), incarnation: read_incarnation(frame) };
        (frame[0] == VERSION).then_some(hello)
    }
}

/// Builds the reply to a hello, without its MAC.
pub(super) fn reply_frame(status: HandshakeStatus, incarnation: Incarnation) -> HandshakeFrame {
    let mut frame = [0; FRAME_BYTES];
    frame[0] = VERSION;
    frame[1] = status.to_byte();
    frame[56..64].copy_from_slice(&incarnation.0.to_be_bytes());
    frame
}

/// The status in a reply. A status that this build does not know counts as a refusal.
pub(super) fn read_status(answer: &HandshakeFrame) -> HandshakeStatus {
    let known = HandshakeStatus::ALL.into_iter().find(|status| status.to_byte() == answer[1]);
    known.filter(|_| answer[0] == VERSION).unwrap_or(HandshakeStatus::UnknownCommand)
}

pub(super) fn read_incarnation(frame: &HandshakeFrame) -> Incarnation {
    Incarnation(u64::from_be_bytes(std::array::from_fn(|i| frame[56 + i])))
}

/// Splits a frame into the bytes that the MAC covers, and the MAC.
pub(super) fn split_mac(frame: &HandshakeFrame) -> (&[u8; FRAME_BYTES - MAC_BYTES], &Mac) {
    let (payload, mac) = frame.split_first_chunk().expect("a frame is longer than its code");
    (payload, mac.try_into().expect("the code is the rest"))
}

pub(super) fn with_mac(mut frame: HandshakeFrame, mac: &Mac) -> HandshakeFrame {
    frame[FRAME_BYTES - MAC_BYTES..].copy_from_slice(mac);
    frame
}

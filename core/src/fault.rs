//! Errors by who is to blame: the caller, a peer, the disk or this program.
//!
//! A caller's error is answered with a refusal. A peer's error is a [`Reject`], which is counted and reported. A disk
//! error stops all writes. An error of our own is an assertion. No error carries a secret.

mod message;

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

pub use self::message::{Message, list_names};

/// A value in a request that is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct Invalid {
    /// The field, by its name in requests.
    pub field: Cow<'static, str>,
    /// What is wrong, or what would be right.
    pub problem: String,
    /// The problem with its ID and arguments, if it has an ID.
    pub reason: Option<Box<Message>>,
}

impl Invalid {
    /// A field with this problem.
    pub fn new(field: impl Into<Cow<'static, str>>, problem: impl Into<String>) -> Invalid {
        Invalid { field: field.into(), problem: problem.into(), reason: None }
    }

    /// A field with a problem that has an ID.
    pub fn with_message(field: &'static str, message: Message) -> Invalid {
        Invalid { field: field.into(), problem: message.text.clone(), reason: Some(Box::new(message)) }
    }

    /// The error's message, with its field and any ID.
    pub fn message(&self) -> Message {
        let reason = self.reason.as_deref().cloned().unwrap_or_default();
        Message { field: Some(self.field.to_string()), text: self.to_string(), ..reason }
    }
}

/// Why a frame from a peer was refused. Each has a counter, a stable name and a status of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reject {
    /// The frame does not parse: it is truncated, not DER, not in our CMS profile, or its content does not decode.
    Malformed,
    /// The frame is larger than [`crate::config::MAX_FRAME_BYTES`].
    Oversized,
    /// No pinned peer has the signer's key.
    UnknownSender,
    /// The sender is pinned but not on the allowlist.
    NotAdmitted,
    /// The signature is not valid for the pinned key.
    BadSignature,
    /// The content is encrypted to another key, or does not decrypt.
    NotForUs,
    /// The packet names another sender, receiver, cluster or purpose than the frame around it.
    Mismatched,
    /// The frame is older, or further in the future, than the frame window allows.
    Stale,
    /// The nonce was seen before.
    Replayed,
    /// The sender's clock differs from ours by more than `max_clock_drift`.
    ClockDrift,
    /// The sender is a former incarnation of its node.
    Superseded,
    /// The message contradicts what the author of a claim has signed.
    Forged,
    /// The frame has a version that this build does not support.
    Version,
    /// The receiver cannot answer, because its first write is not durable yet or its store has failed.
    Unavailable,
    /// The sender asks too often, or too many writes are waiting for the disk.
    Busy,
    /// One of the two nodes did not prove the replica link secret that the other one requires.
    LinkSecret,
}

impl Reject {
    /// All reasons, in the order of their counters.
    pub const ALL: [Reject; 16] = [
        Reject::Malformed,
        Reject::Oversized,
        Reject::UnknownSender,
        Reject::NotAdmitted,
        Reject::BadSignature,
        Reject::NotForUs,
        Reject::Mismatched,
        Reject::Stale,
        Reject::Replayed,
        Reject::ClockDrift,
        Reject::Superseded,
        Reject::Forged,
        Reject::Version,
        Reject::Unavailable,
        Reject::Busy,
        Reject::LinkSecret,
    ];

    /// The reason with this stable name.
    pub fn parse(name: &str) -> Option<Reject> {
        Reject::ALL.into_iter().find(|reject| reject.name() == name)
    }

    /// The stable name in logs, metrics and answers.
    pub fn name(self) -> &'static str {
        match self {
            Reject::Malformed => "malformed",
            Reject::Oversized => "oversized",
            Reject::UnknownSender => "unknown_sender",
            Reject::NotAdmitted => "not_admitted",
            Reject::LinkSecret => "link_secret",
            Reject::BadSignature => "bad_signature",
            Reject::NotForUs => "not_for_us",
            Reject::Mismatched => "mismatched",
            Reject::Stale => "stale",
            Reject::Replayed => "replayed",
            Reject::ClockDrift => "clock_drift",
            Reject::Superseded => "superseded",
            Reject::Forged => "forged",
            Reject::Version => "version",
            Reject::Unavailable => "unavailable",
            Reject::Busy => "busy",
        }
    }

    /// The HTTP status with which `POST /api/gossip/sync` answers.
    pub fn status(self) -> u16 {
        match self {
            Reject::Malformed | Reject::Mismatched | Reject::Stale | Reject::ClockDrift | Reject::Forged => 400,
            Reject::UnknownSender | Reject::BadSignature => 401,
            Reject::NotAdmitted | Reject::LinkSecret => 403,
            Reject::Replayed | Reject::Superseded => 409,
            Reject::Oversized => 413,
            Reject::NotForUs => 421,
            Reject::Version => 426,
            Reject::Unavailable => 503,
            Reject::Busy => 429,
        }
    }
}

impl fmt::Display for Reject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

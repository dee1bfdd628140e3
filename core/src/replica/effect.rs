//! What a replica asks the world to do. Effects are owned, ordered, and carried out in that order.

use std::sync::Arc;

use crate::fault::Reject;
use crate::gossip::Stats;
use crate::replica::{CallId, Destination, ExchangeId, Fact, WriteId};
use crate::request::{AnyResponse, Receipt, Unavailable, Work};
use crate::state::View;
use crate::time::Tick;

/// A request of the replica to its environment.
#[derive(Debug)]
pub enum Effect {
    /// Make this batch durable, then report [`super::Event::Written`].
    Write {
        /// Its number.
        id: WriteId,
        /// The rows to write atomically: all of them or none.
        batch: Vec<Row>,
    },
    /// Publish this view: everything in it is durable.
    Publish(Arc<View>),
    /// Send the frame to the peer, then report [`super::Event::Returned`] or [`super::Event::Failed`].
    Send {
        /// Names it.
        exchange: ExchangeId,
        /// To whom.
        to: Destination,
        /// Which endpoint.
        endpoint: Endpoint,
        /// The sealed frame.
        frame: Vec<u8>,
    },
    /// Answer a peer's frame.
    Reply {
        /// The open request.
        call: CallId,
        /// A sealed frame, or a refusal.
        outcome: Result<Vec<u8>, Reject>,
    },
    /// Answer a caller.
    Answer {
        /// The question.
        call: CallId,
        /// The answer, in the type that belongs to the question, or the reason why the question was not decided.
        answer: Result<AnyResponse, Unavailable>,
        /// Who holds its changes.
        receipt: Receipt,
    },
    /// Tell what gossip counted.
    Report {
        /// The question.
        call: CallId,
        /// The counters.
        stats: Box<Stats>,
    },
    /// Do slow work off the replica's task, then report [`super::Event::WorkFinished`].
    Work {
        /// For which question.
        call: CallId,
        /// What.
        work: Work,
    },
    /// Something worth a line in a timeline, a log or a metric.
    Note(Fact),
    /// Test on a new connection whether the peer is running. If it is, report [`super::Event::ProbeAnswered`], and use
    /// that connection for the next frame. A failure is not reported.
    Probe {
        /// The peer.
        to: Destination,
        /// The current time, which the report repeats.
        sent: Tick,
    },
}

/// The HTTP endpoint of a peer to which an exchange is addressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// `POST /api/gossip/sync`.
    Sync,
    /// `GET /api/gossip/wrapping-key`, the frame in a header.
    WrappingKey,
}

/// One row of a durable batch: put a value, or delete the row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Where.
    pub table: Table,
    /// Unique within the table.
    pub key: Vec<u8>,
    /// `None` deletes.
    pub value: Option<Vec<u8>>,
}

/// The tables of the store. All are maps from bytes to bytes; their encodings belong to [`crate::wire`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    /// Dotted cells.
    Cells,
    /// Marks of replicas: vector entries with their authors' signatures.
    Marks,
    /// Signed node records.
    Records,
    /// Members of the expiring sets.
    Expiring,
    /// Peers pinned by an operator.
    Pinned,
    /// Private keys, sealed under a key of the identity file.
    Secrets,
    /// The GC floor, the digest, the purge mark, the incarnation and the clock.
    Meta,
    /// The audit trail, which no boot reads.
    Audit,
    /// The import record. It is not a table of the database: its only row is a file beside the identity.
    Imports,
}

impl Table {
    /// All tables of the database that hold the state of a replica.
    pub const ALL: [Table; 7] =
        [Table::Cells, Table::Marks, Table::Records, Table::Expiring, Table::Pinned, Table::Secrets, Table::Meta];

    /// Its name in the database.
    pub fn name(self) -> &'static str {
        match self {
            Table::Cells => "cells",
            Table::Marks => "marks",
            Table::Records => "records",
            Table::Expiring => "expiring",
            Table::Pinned => "pinned",
            Table::Secrets => "secrets",
            Table::Meta => "meta",
            Table::Audit => "audit",
            Table::Imports => "imports",
        }
    }
}

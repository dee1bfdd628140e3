//! Restarts a stalled round with a hedged request: a second request, beside the first. The earlier reply ends the round.
//!
//! The first request is not abandoned, because a lost request looks like one that waits for the peer's disk. The round
//! also keeps its timeout, and only the first request can fail it. Catch-up and write concerns stop waiting for a peer
//! whose round has failed, so a restart must make that happen neither sooner nor later.

use std::sync::Arc;

use super::ExchangeId;
use super::compose::{LocalState, SentSummary};
use super::peer::{OpenRound, Peer};
use crate::state::View;
use crate::time::Tick;
use crate::wire::message::{Message, Nonce};

/// The second request of the latest round with a peer that had one.
pub(super) enum Hedge {
    None,
    /// Both requests of the open round await a reply.
    Open(OpenRound),
    /// One request was answered. The reply to the other one, which is this exchange, may still arrive.
    Superseded(ExchangeId),
    /// Neither request was answered, and no round has succeeded since. The two replies may have been too much for a
    /// slow link, so further rounds count as large transfers.
    Failed,
}

impl Hedge {
    pub fn is_open(&self) -> bool {
        matches!(self, Hedge::Open(_))
    }

    pub fn has_failed(&self) -> bool {
        matches!(self, Hedge::Failed)
    }

    pub(crate) fn record_failed_round(&mut self) {
        *self = if self.is_open() || self.has_failed() { Hedge::Failed } else { Hedge::None };
    }

    pub(crate) fn record_successful_round(&mut self) {
        if self.has_failed() {
            *self = Hedge::None;
        }
    }
}

impl Peer {
    /// Composes a request that assumes the loss of the open round's first request, or of its reply.
    pub(crate) fn compose_hedge(&mut self, local: &LocalState<'_>) -> (Message, SentSummary) {
        self.assume_request_lost(local.now);
        self.known.has_missed_reply = true;
        self.resync_until = local.now.after(local.view.config.gossip.round_timeout);

        // The first request may still end the round, so a waiting lookup keeps its claim on the next round.
        let lookup = self.known.resync_due_since;
        let request = self.compose_request(local);
        self.known.resync_due_since = lookup;
        request
    }

    /// Records that the open round's second request was sent.
    pub(crate) fn start_hedge(
        &mut self,
        exchange: ExchangeId,
        contents: SentSummary,
        nonce: Nonce,
        view: Arc<View>,
        now: Tick,
    ) {
        debug_assert!(!self.hedge.is_open(), "a peer accepts only two concurrent requests");
        if let Some(first) = &self.open_round {
            self.hedge = Hedge::Open(OpenRound {
                exchange,
                sent: now,
                until: first.until,
                nonce,
                contents,
                view,
                may_be_overtaken: false,
            });
        }
    }

    /// Returns true if this message is a reply that omits any entries that the peer sent in its reply to the hedge.
    pub(super) fn may_lack_entries(&self, message: &Message) -> bool {
        self.open_round.as_ref().is_some_and(|round| round.may_be_overtaken && message.answers == Some(round.nonce))
    }

    /// Handles a reply that may belong to a round with two requests. The request that is answered first becomes the
    /// open round.
    pub(super) fn resolve_hedge(&mut self, answered: ExchangeId) {
        match (&mut self.hedge, &mut self.open_round) {
            (Hedge::Open(second), Some(first)) if second.exchange == answered => {
                // Either reply may be older than a backlog that the peer reported during this round.
                if self.known.backlog_round == Some(first.nonce) {
                    self.known.backlog_round = Some(second.nonce);
                }
                let superseded = first.exchange;
                std::mem::swap(first, second);
                self.hedge = Hedge::Superseded(superseded);
            }
            (Hedge::Open(second), Some(first)) if first.exchange == answered => {
                // After a failure, every request sets `resync`.
                first.may_be_overtaken = self.stats.failures == 0;
                self.hedge = Hedge::Superseded(second.exchange);
            }
            (Hedge::Superseded(exchange), _) if *exchange == answered => {
                self.hedge = Hedge::None;
                self.urgent = true;
            }
            _ => return,
        }

        // The peer presumes that both of its replies are delivered, but this node reads only one.
        self.known.has_missed_reply = true;
    }
}

//! Tracks whether a commit is overdue, and whether the durable view is known to be outdated meanwhile.

use super::commit_timer::CommitTimer;
use super::{DeferredEffect, Journal};
use crate::time::Tick;

/// The state of the durable view while a commit is overdue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stall {
    /// No peer has announced a change that the view lacks.
    Current,
    /// The view may lack revocations that this node cannot store.
    Behind,
}

impl Journal {
    /// `None` unless a commit is overdue.
    pub(crate) fn stall(&self) -> Option<Stall> {
        self.stall
    }

    /// Returns true while a commit is overdue.
    pub(crate) fn is_stalled(&self) -> bool {
        self.stall.is_some()
    }

    /// Records that a commit is overdue. A view that is behind stays so until the commit completes.
    pub(crate) fn record_stall(&mut self, stall: Stall) {
        debug_assert!(!self.writes.is_empty(), "only a pending write can be overdue");
        self.stall = self.stall.max(Some(stall));
    }

    /// Restarts the timeout, because the disk is working through a large transaction.
    pub(crate) fn record_write_progress(&mut self) {
        if !self.is_stalled() {
            self.commit_timer = None;
        }
    }

    /// Runs the timer of the pending writes. Returns true at each periodic check that finds them overdue.
    pub(crate) fn check_commit_timer(&mut self, now: Tick) -> bool {
        let timeout = self.head.config.gossip.commit_timeout;
        !self.writes.is_empty() && self.commit_timer.get_or_insert(CommitTimer::start(now)).check(timeout, now)
    }

    /// When [`Journal::check_commit_timer`] is due, if a write is pending.
    pub(crate) fn commit_deadline(&self) -> Option<Tick> {
        self.commit_timer.map(|timer| timer.next_check(self.head.config.gossip.commit_timeout))
    }

    /// Returns true if changes from a peer have been merged, but are not durable.
    pub(crate) fn has_pending_peer_changes(&self) -> bool {
        self.writes.has_peer_changes()
    }

    /// Removes and returns the requests and rounds that wait for the disk. The writes remain pending.
    pub(crate) fn take_waiters(&mut self) -> Vec<DeferredEffect> {
        self.writes.take_waiters()
    }
}

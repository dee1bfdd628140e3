//! Maintains the parts of a state snapshot (view) that are not stored on disk: readiness, clock readings, usable keys
//! and the member list (roster). Some of them change without a write, in which case the view is published again.

use std::sync::Arc;

use imbl::OrdMap;

use super::Journal;
use super::digests::ViewDigests;
use crate::config::Config;
use crate::crdt::Incarnation;
use crate::replica::WriteId;
use crate::state::{JwsSigner, Readiness, Roster, Signer, TokenKey, View, WrappingKey};
use crate::time::{Now, Wall};

impl Journal {
    /// Publishes the view of a write that is durable. The parts that are not stored are brought up to date first.
    pub(crate) fn publish(&mut self, id: WriteId, mut view: Arc<View>, now: Now) {
        debug_assert_eq!(id.0, self.view_number + 1, "views are published in order, without gaps");
        debug_assert!(!self.has_failed(), "nothing becomes durable after a failed write");
        debug_assert!(view.cells.vector().covers(self.durable.cells.vector()), "a durable change was lost");
        debug_assert!(
            self.head.cells.vector().covers(view.cells.vector()),
            "the newest state lacks a durable change"
        );

        // This snapshot was taken when the write began, and these fields may have changed since.
        let next = Arc::make_mut(&mut view);
        next.readiness = self.head.readiness.clone();
        next.is_caught_up = self.head.is_caught_up;
        next.booted = self.head.booted;
        next.read = now;
        let sealing = self.head.wrapping.sealing().map(|key| key.id);
        next.wrapping.sealing =
            next.wrapping.keys.iter().position(|key| Some(key.id) == sealing).or(next.wrapping.sealing);
        self.digests = match self.view_number {
            0 => ViewDigests::new(&view),
            _ => ViewDigests::update(&view, &self.durable, std::mem::take(&mut self.digests)),
        };
        self.durable = view;
        self.view_number = id.0;
    }

    /// Adds the keys that were loaded from disk to the first view. Without them, it would reject valid credentials.
    pub(crate) fn publish_loaded_keys(&mut self) {
        let durable = Arc::make_mut(&mut self.durable);
        (durable.wrapping.keys, durable.token_keys) = (self.head.wrapping.keys.clone(), self.head.token_keys.clone());
    }

    /// Publishes the durable view again, with the current clock readings.
    pub(crate) fn republish(&mut self, now: Now) {
        Arc::make_mut(&mut self.durable).read = now;
        self.needs_republish = true;
    }

    /// The durable view, once, if it has to be published again.
    pub(crate) fn take_republished(&mut self) -> Option<Arc<View>> {
        std::mem::take(&mut self.needs_republish).then(|| self.durable.clone())
    }

    /// Sets the clock readings by which the pending state is judged.
    pub(crate) fn set_clock_reading(&mut self, now: Now) {
        self.head.read = now;
    }

    /// Updates whether this node may serve. Returns the former readiness, or `None` if nothing changed.
    pub(crate) fn set_readiness(&mut self, readiness: &Readiness, now: Now) -> Option<Readiness> {
        if *readiness == self.durable.readiness {
            return None;
        }
        self.head.readiness = readiness.clone();
        let former = std::mem::replace(&mut Arc::make_mut(&mut self.durable).readiness, readiness.clone());
        self.republish(now);
        Some(former)
    }

    /// Records that this node has received the changes that it missed while it was away.
    pub(crate) fn mark_caught_up(&mut self, now: Now) {
        self.head.is_caught_up = true;
        Arc::make_mut(&mut self.durable).is_caught_up = true;
        self.republish(now);
    }

    /// Corrects the boot time that a wrong clock gave.
    pub(crate) fn correct_boot_time(&mut self, booted: Wall, now: Now) {
        self.head.booted = booted;
        Arc::make_mut(&mut self.durable).booted = booted;
        self.republish(now);
    }

    /// Records that this node may have lost data that peers still have.
    pub(crate) fn mark_behind(&mut self, now: Now) {
        self.head.is_caught_up = false;
        Arc::make_mut(&mut self.durable).is_caught_up = false;
        self.republish(now);
    }

    /// Continues under another incarnation.
    pub(crate) fn begin_incarnation(&mut self, incarnation: Incarnation) {
        self.head.identity.incarnation = incarnation;
        self.pending.meta_dirty = true;
    }

    /// Replaces the configuration.
    pub(crate) fn reconfigure(&mut self, config: Arc<Config>) {
        self.head.identity.name = config.name.as_str().into();
        self.head.config = config;
    }

    /// Sets the roster that was loaded from disk. The process may have stopped after a node was expelled, but before it was removed
    /// from the pinned peers. So such nodes and their invitees are ignored from the start.
    pub(crate) fn init_roster(&mut self, roster: Arc<Roster>) {
        let durable = Arc::make_mut(&mut self.durable);
        for node in self.head.pinned.keys().filter(|node| roster.is_removed(**node)) {
            durable.pinned.remove(node);
        }
        for node in roster.orphaned() {
            durable.pinned.remove(&node);
        }
        durable.roster = roster.clone();
        self.head.roster = roster;
    }

    /// Replaces the roster after a membership change.
    pub(crate) fn set_roster(&mut self, roster: Arc<Roster>) {
        self.head.roster = roster;
    }

    /// Sets the keys that verify tokens.
    pub(crate) fn set_token_keys(&mut self, keys: OrdMap<Arc<str>, Arc<TokenKey>>) {
        self.head.token_keys = keys;
    }

    /// Sets the keys with which this node signs.
    pub(crate) fn set_signers(&mut self, signer: Option<Signer>, further: Arc<[JwsSigner]>) {
        self.head.signer = signer;
        self.head.further_signers = further;
    }

    /// Sets the wrapping keys that this node can use, newest first.
    pub(crate) fn set_wrapping_keys(&mut self, keys: Vec<WrappingKey>) {
        self.head.wrapping.keys = Arc::new(keys);
    }

    /// Chooses the wrapping key that encrypts new cookies, by its index. The published view uses it at once if it has the key already.
    pub(crate) fn choose_sealing_key(&mut self, sealing: Option<usize>) {
        self.head.wrapping.sealing = sealing;
        let chosen = sealing.and_then(|index| self.head.wrapping.keys.get(index)).map(|key| key.id);
        // A key that is not durable yet could be lost in a crash, with everything encrypted under it.
        let durable = self.durable.wrapping.keys.iter().position(|key| Some(key.id) == chosen);
        if durable.is_some() && durable != self.durable.wrapping.sealing {
            Arc::make_mut(&mut self.durable).wrapping.sealing = durable;
            self.needs_republish = true;
        }
    }
}

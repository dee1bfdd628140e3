//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::collections::BTreeSet;

use crate::history::{History, Place, Scribe};

#[doc(hidden)]
impl History {
    pub fn told_by_others(&self) -> BTreeSet<Place> {
        self.redundant_entries()
    }
}

#[doc(hidden)]
impl Scribe {
    pub fn holds(&mut self, node: usize, state: Option<[u8; 32]>) -> bool {
        self.set_state(node, state)
    }

    pub fn again(&mut self, message: Place, to: usize) -> Place {
        self.duplicate(message, to)
    }
}

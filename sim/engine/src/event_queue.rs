//! The queue of pending simulation events, ordered by time and then by insertion.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A priority queue of pending events. Events are large, so the heap contains only their times and slot indices.
pub struct EventQueue<E> {
    heap: BinaryHeap<Reverse<(u64, u64, usize)>>,
    slots: Vec<Option<E>>,
    free_slots: Vec<usize>,
    insert_count: u64,
}

impl<E> Default for EventQueue<E> {
    fn default() -> EventQueue<E> {
        EventQueue { heap: BinaryHeap::new(), slots: Vec::new(), free_slots: Vec::new(), insert_count: 0 }
    }
}

impl<E> EventQueue<E> {
    /// Adds an event to the queue, after any other events with the same time.
    pub fn insert(&mut self, at_ms: u64, event: E) {
        self.insert_count += 1;
        let slot = self.free_slots.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.slots[slot] = Some(event);
        // The insertion counter breaks ties, so that the order never depends on which slot was reused.
        self.heap.push(Reverse((at_ms, self.insert_count, slot)));
    }

    /// The time of the next event.
    pub fn next_ms(&self) -> Option<u64> {
        self.heap.peek().map(|Reverse((at_ms, _, _))| *at_ms)
    }

    /// Takes the next event out, with its time.
    pub fn pop(&mut self) -> Option<(u64, E)> {
        let Reverse((at_ms, _, slot)) = self.heap.pop()?;
        self.free_slots.push(slot);
        Some((at_ms, self.slots[slot].take().expect("what is due has its place")))
    }
}

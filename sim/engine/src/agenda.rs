//! The queue of a simulated world's future events, ordered by time and then by insertion. The queue runs no event.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Events of a simulated world that are still to come. Events are large and times are small, so only times are sorted,
/// each with the index of its event.
pub struct Agenda<E> {
    due: BinaryHeap<Reverse<(u64, u64, usize)>>,
    places: Vec<Option<E>>,
    free: Vec<usize>,
    inserted: u64,
}

impl<E> Default for Agenda<E> {
    fn default() -> Agenda<E> {
        Agenda { due: BinaryHeap::new(), places: Vec::new(), free: Vec::new(), inserted: 0 }
    }
}

impl<E> Agenda<E> {
    /// Adds an event to the queue, after any other events with the same time.
    pub fn insert(&mut self, at_ms: u64, event: E) {
        self.inserted += 1;
        let place = self.free.pop().unwrap_or_else(|| {
            self.places.push(None);
            self.places.len() - 1
        });
        self.places[place] = Some(event);
        self.due.push(Reverse((at_ms, self.inserted, place)));
    }

    /// The time of the next event.
    pub fn next_ms(&self) -> Option<u64> {
        self.due.peek().map(|Reverse((at_ms, _, _))| *at_ms)
    }

    /// Takes the next event out, with its time.
    pub fn pop(&mut self) -> Option<(u64, E)> {
        let Reverse((at_ms, _, place)) = self.due.pop()?;
        self.free.push(place);
        Some((at_ms, self.places[place].take().expect("what is due has its place")))
    }
}

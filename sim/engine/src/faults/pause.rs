//! The pauses of one process, and the events that wait for it to resume.

/// The pause state of one process, with queued events of type `E`. Pauses may overlap: the process resumes when the
/// last one ends.
#[derive(Clone, Debug)]
pub struct Pause<E> {
    pause_count: u64,
    /// The numbers of the pauses that have not ended.
    active: Vec<u64>,
    queued: Vec<E>,
}

impl<E> Default for Pause<E> {
    fn default() -> Pause<E> {
        Pause { pause_count: 0, active: Vec::new(), queued: Vec::new() }
    }
}

impl<E> Pause<E> {
    /// Whether any pause is active.
    pub fn is_paused(&self) -> bool {
        !self.active.is_empty()
    }

    /// The number of pauses that have begun so far.
    pub fn count(&self) -> u64 {
        self.pause_count
    }

    /// Begins a pause, and returns its number for [`end`](Self::end).
    pub fn begin(&mut self) -> u64 {
        self.pause_count += 1;
        self.active.push(self.pause_count);
        self.pause_count
    }

    /// Queues the event if the process is paused. Otherwise returns it, to be handled now.
    pub fn queue_if_paused(&mut self, event: E) -> Option<E> {
        if !self.is_paused() {
            return Some(event);
        }
        self.queued.push(event);
        None
    }

    /// Ends one pause. If the process resumes, returns the queued events in order of arrival. Returns `None` if another
    /// pause is active, or if this one has already ended.
    pub fn end(&mut self, pause: u64) -> Option<Vec<E>> {
        let index = self.active.iter().position(|active| *active == pause)?;
        self.active.remove(index);
        self.active.is_empty().then(|| std::mem::take(&mut self.queued))
    }

    /// Ends all pauses, and returns the queued events, which the caller drops after a crash. `None` if the process was
    /// not paused.
    pub fn end_all(&mut self) -> Option<Vec<E>> {
        let was_paused = self.is_paused();
        self.active.clear();
        was_paused.then(|| std::mem::take(&mut self.queued))
    }
}

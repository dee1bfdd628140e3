//! Decides requests on a [`World`], and applies their changes in place of a replica.

use symbolon_core::crdt::Hlc;
use symbolon_core::request::{Change, Context, Outcome, Question, Work, WorkResult, WorkResults};
use symbolon_core::time::Wall;

use super::{NOW, World};

/// How often [`World::run`] decides a request before it reports an endless loop.
const MAX_ATTEMPTS: usize = 200;

impl World {
    /// The context of a request whose work and lookups so far had these results.
    pub fn context<'a>(&'a self, known: &'a WorkResults) -> Context<'a> {
        Context {
            confirmed: symbolon_core::testkit::confirmations(),
            ..Context::new(&self.view, known, self.clock_reading(), &self.crypto)
        }
    }

    /// Decides a question on the view as it is.
    pub fn decide<Q: Question>(&self, question: &Q) -> Outcome<Q::Answer> {
        question.decide(&self.context(&WorkResults::default()))
    }

    /// The response to a request that needs no work, if no peer has newer data. Its changes are discarded.
    #[track_caller]
    pub fn answer<Q: Question>(&self, question: &Q) -> Q::Answer {
        match self.decide(question) {
            Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => answer,
            Outcome::Work(work) => panic!("{work:?}"),
        }
    }

    /// Decides a request until it is complete. `perform` does its work, and lookups at peers find nothing.
    pub fn run<Q: Question>(
        &self,
        question: &Q,
        mut perform: impl FnMut(Work) -> WorkResult,
    ) -> (Q::Answer, Vec<Change>) {
        let mut known = WorkResults::default();
        for _ in 0..MAX_ATTEMPTS {
            match question.decide(&self.context(&known)) {
                Outcome::Done { answer, changes } => return (answer, changes),
                Outcome::Missing(wanted, answer) if known.is_not_found(&wanted) => return (answer, Vec::new()),
                Outcome::Missing(wanted, _) => known.record_not_found(wanted),
                Outcome::Work(work) => known.record_result(perform(work)),
            }
        }
        panic!("{} is never decided", Q::NAME)
    }

    /// Applies changes that must all store an expiring entry.
    pub fn apply_entries(&mut self, changes: Vec<Change>) {
        for change in changes {
            let Change::InsertEntry { entry, value, expiry, .. } = change else { panic!("{change:?}") };
            self.view.entries.insert(expiry, entry, value);
        }
    }

    /// Applies changes that must all write a cell.
    pub fn apply_puts(&mut self, changes: Vec<Change>) {
        for change in changes {
            let Change::Put(cell, value) = change else { panic!("{change:?}") };
            self.put_value(cell.collection, &cell.id, value);
        }
    }

    /// Applies the changes that write or remove a cell, and ignores all others.
    pub fn apply_cell_changes(&mut self, changes: Vec<Change>) {
        for change in changes {
            match change {
                Change::Put(cell, value) => self.put_value(cell.collection, &cell.id, value),
                Change::Remove(cell) => {
                    self.writes += 1;
                    self.view.cells.remove(self.replica_id(), &cell, Hlc::at(Wall(NOW.0 + self.writes)));
                    self.view.update_user_name_index(&cell);
                }
                _ => {}
            }
        }
    }
}

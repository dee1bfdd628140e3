//! A simulated disk in two parts: the writes that are not yet durable, and the durable data with its backups.

use std::collections::BTreeMap;

use crate::rng::KeyedRng;

/// The pending writes of one disk, of type `W`. One commit at a time writes all of them as a group, in order.
///
/// After each [`push`](Self::push) and each finished commit, call [`begin_commit`](Self::begin_commit), and schedule
/// [`finish_commit`](Self::finish_commit) for the end of the commit that it returns.
#[derive(Clone, Debug)]
pub struct WriteQueue<W> {
    /// The longest time that a slow disk adds to a commit. 0 for a healthy disk.
    pub slow_ms: u64,
    /// Whether the next commit that finishes will fail. That failure resets it, and so does a crash.
    pub fails: bool,
    pending: Vec<W>,
    /// How many of the pending writes belong to the commit in progress.
    committing: usize,
    commits: u64,
    has_failed: bool,
}

/// A commit in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Commit {
    /// Identifies the commit in [`WriteQueue::finish_commit`].
    pub number: u64,
    /// The time until the commit finishes.
    pub duration_ms: u64,
}

/// The result of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitOutcome<W> {
    /// These writes are durable. The caller applies them in order.
    Durable(Vec<W>),
    /// The disk failed, and these writes are lost: those of the commit and those behind it.
    Failed(Vec<W>),
}

/// What a crash does to the pending writes. In the order of writing, `kept` precedes `torn`, which precedes `lost`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Crash<W> {
    /// The writes that became durable, although the process was never notified.
    pub kept: Vec<W>,
    /// The write of which only a part became durable.
    pub torn: Option<W>,
    /// The writes that never reached the disk.
    pub lost: Vec<W>,
}

impl<W> Default for WriteQueue<W> {
    fn default() -> WriteQueue<W> {
        WriteQueue { slow_ms: 0, fails: false, pending: Vec::new(), committing: 0, commits: 0, has_failed: false }
    }
}

impl<W> WriteQueue<W> {
    /// The writes that are not yet durable, oldest first.
    pub fn pending(&self) -> &[W] {
        &self.pending
    }

    /// Whether no write is pending.
    pub fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Queues a write, and returns whether it was accepted. After a failed commit, the disk drops all writes until
    /// [`crash`](Self::crash) or [`reopen`](Self::reopen), so that the durable writes never have a gap.
    pub fn push(&mut self, write: W) -> bool {
        if !self.has_failed {
            self.pending.push(write);
        }
        !self.has_failed
    }

    /// Begins to commit all pending writes. `latency_ms` is the minimum and the maximum duration on a healthy disk.
    /// `rng` may be the same for all commits of a disk. `None` if a commit is in progress or no write is pending.
    pub fn begin_commit(&mut self, rng: KeyedRng, latency_ms: (u64, u64)) -> Option<Commit> {
        if self.committing > 0 || self.pending.is_empty() {
            return None;
        }
        self.committing = self.pending.len();
        self.commits += 1;
        let rng = rng.at(self.commits);
        let duration_ms = rng.between(latency_ms.0, latency_ms.1) + rng.at(1).between(0, self.slow_ms);
        Some(Commit { number: self.commits, duration_ms })
    }

    /// Finishes the commit with this number. `None` if it is no longer in progress, as after a crash.
    pub fn finish_commit(&mut self, number: u64) -> Option<CommitOutcome<W>> {
        if self.committing == 0 || number != self.commits {
            return None;
        }
        let count = std::mem::take(&mut self.committing);
        if std::mem::take(&mut self.fails) {
            self.has_failed = true;
            return Some(CommitOutcome::Failed(std::mem::take(&mut self.pending)));
        }
        let later = self.pending.split_off(count);
        Some(CommitOutcome::Durable(std::mem::replace(&mut self.pending, later)))
    }

    /// Empties the queue as a crash does. A random prefix of the pending writes is kept: perhaps none, perhaps all. The
    /// next write, if there is one, is torn at the rate `torn_permille`. A slow disk stays slow.
    pub fn crash(&mut self, rng: KeyedRng, torn_permille: u64) -> Crash<W> {
        self.fails = false;
        let mut kept = self.reopen();
        let mut lost = kept.split_off(rng.between(0, kept.len() as u64) as usize);
        let torn = (!lost.is_empty() && rng.at(1).permille(torn_permille)).then(|| lost.remove(0));
        Crash { kept, torn, lost }
    }

    /// Abandons the pending writes and returns them. The disk accepts writes again after a failed commit.
    pub fn reopen(&mut self) -> Vec<W> {
        (self.committing, self.has_failed) = (0, false);
        std::mem::take(&mut self.pending)
    }
}

/// Named copies of one disk's durable data.
#[derive(Clone, Debug, Default)]
pub struct Backups<D>(BTreeMap<String, D>);

impl<D: Clone + Default> Backups<D> {
    /// Stores a copy of `data`, in place of any earlier copy with this name.
    pub fn save(&mut self, name: &str, data: &D) {
        self.0.insert(name.to_owned(), data.clone());
    }

    /// The data on a replacement disk: the named copy, or the default value if `name` is `None`. Returns `None` if there
    /// is no such copy.
    pub fn replacement(&self, name: Option<&str>) -> Option<D> {
        name.map_or_else(|| Some(D::default()), |name| self.0.get(name).cloned())
    }
}

/// The durable data of one disk, and its backups. An empty disk is `D::default()`. A world in which part of the data
/// survives the loss of a disk uses [`Backups`] directly.
#[derive(Clone, Debug, Default)]
pub struct Store<D> {
    /// What the process reads when it starts.
    pub data: D,
    backups: Backups<D>,
}

impl<D: Clone + Default> Store<D> {
    /// Copies the data under this name. Pending writes are not part of the copy.
    pub fn back_up(&mut self, name: &str) {
        self.backups.save(name, &self.data);
    }

    /// Whether a copy with this name exists.
    pub fn has_backup(&self, name: &str) -> bool {
        self.backups.0.contains_key(name)
    }

    /// Replaces the data with the named copy. Returns false, and changes nothing, if there is no such copy.
    pub fn restore(&mut self, name: &str) -> bool {
        self.backups.replacement(Some(name)).map(|copy| self.data = copy).is_some()
    }

    /// Empties the disk. The backups remain.
    pub fn wipe(&mut self) {
        self.data = D::default();
    }
}

//! Generates random histories of a small cluster and checks them against an oracle. They include interleaved and
//! aborted transfers, dropped cells, crashes, lost or restored disks, and offline members. The oracle must detect
//! every injected bug.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::crdt::{Cell, CutPart, Delta, DeltaCut, Dot, HybridClock, ReplicaId, StoreLoader, VersionVector};
use symbolon_core::time::Wall;

use super::{Key, Store, TestRng, Value, live_values, replica};

/// A rule that is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// A peer below the GC floor gets all cells, but does not drop those that the sender no longer has.
    NoFullSync,
    /// The receiver takes the version vector with the first part.
    VectorCommitsEarly,
    /// Every write keeps only the context of the values that it replaces, even if it changes nothing.
    ShallowContext,
    /// A reboot keeps the incarnation that is on the disk.
    IncarnationKept,
    /// Parts are read from the current store instead of the view of the cut.
    MovingView,
    /// The version vector is read when the last part is sent.
    LateVector,
}

/// The way in which a history failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    Refused(symbolon_core::crdt::DeltaFault),
    LiveDiffers,
    VectorsDiffer,
    DigestsDiffer,
    CameBack(BTreeSet<Dot>),
    Lost(BTreeSet<Dot>),
}

/// The size of one history.
#[derive(Clone, Copy, Debug)]
pub struct HistorySize {
    pub seed: u64,
    pub steps: usize,
    pub nodes: usize,
    pub keys: usize,
}

impl HistorySize {
    pub fn from_seed(seed: u64) -> HistorySize {
        let draw = seed as usize;
        HistorySize { seed, steps: 50 + draw % 150, nodes: 2 + draw % 4, keys: 1 + draw % 3 }
    }
}

#[derive(Clone)]
struct Member {
    id: ReplicaId,
    store: Store,
    clock: HybridClock,
    acknowledged: BTreeMap<usize, VersionVector>,
    /// Every op that reached this disk. Only the oracle reads this.
    expected_dots: BTreeSet<Dot>,
}

struct Entry {
    key: Key,
    value: Option<Value>,
    replaced: Vec<Dot>,
}

struct Transfer {
    from: usize,
    to: usize,
    cut: DeltaCut<Key, Value>,
    staged: Vec<CutPart<Key, Value>>,
    expected_dots: BTreeSet<Dot>,
}

struct World {
    size: HistorySize,
    injected_bug: Option<InjectedBug>,
    rng: TestRng,
    members: Vec<Member>,
    log: BTreeMap<Dot, Entry>,
    offline: BTreeSet<usize>,
    backups: BTreeMap<usize, Member>,
    transfers: Vec<Transfer>,
    boots: Vec<u64>,
    damaged_disks: usize,
}

/// Plays one history to its end. Returns `None` if the oracle finds no error.
pub fn run(size: HistorySize, mistake: Option<InjectedBug>) -> Option<Violation> {
    let mut world = World::new(size, mistake);
    for at in 0..size.steps {
        if let Err(wrong) = world.step(at as u64) {
            return Some(wrong);
        }
    }
    world.settle().err()
}

impl Member {
    fn new(node: usize, incarnation: u64) -> Member {
        let store = Store::new();
        let (clock, acknowledged, truth) = Default::default();
        Member { id: replica(node as u8, incarnation), store, clock, acknowledged, expected_dots: truth }
    }

    fn boot(&mut self, incarnation: u64, bug: Option<InjectedBug>) {
        self.acknowledged.clear();
        if bug != Some(InjectedBug::IncarnationKept) {
            self.id.incarnation.0 = incarnation;
        }
    }

    fn write(&mut self, key: Key, value: Option<Value>, now: Wall, bug: Option<InjectedBug>) -> Option<(Dot, Entry)> {
        if bug == Some(InjectedBug::ShallowContext) {
            self.forget_context(key);
        }
        let cell = self.store.get(&key);
        let replaced: Vec<Dot> = cell.into_iter().flat_map(Cell::siblings).map(|sibling| sibling.dot).collect();
        if value.is_none() && replaced.is_empty() {
            return None;
        }
        let stamp = self.clock.stamp(now);
        let dot = match value {
            Some(value) => self.store.write(self.id, key, value, stamp),
            None => self.store.remove(self.id, &key, stamp).expect("a sibling is live"),
        };
        self.expected_dots.insert(dot);
        Some((dot, Entry { key, value, replaced }))
    }

    /// Replaces a cell by one whose context contains only its siblings.
    fn forget_context(&mut self, key: Key) {
        let shallow = |cell: &Cell<Value>| cell.ops().iter().filter(|op| op.value.is_some()).cloned().collect();
        let cells = self.store.iter().filter_map(|(at, cell)| {
            let cell = if *at == key { Cell::from_ops(shallow(cell)).ok()? } else { cell.clone() };
            Some((*at, cell))
        });
        let (vector, floor) = (self.store.vector().clone(), self.store.floor().clone());
        self.store = cells.collect::<StoreLoader<_, _>>().finish(vector, floor).expect("no context grew");
    }
}

impl World {
    fn new(size: HistorySize, bug: Option<InjectedBug>) -> World {
        World {
            size,
            injected_bug: bug,
            rng: TestRng::new(size.seed),
            members: (0..size.nodes).map(|node| Member::new(node, 1)).collect(),
            log: BTreeMap::new(),
            offline: BTreeSet::new(),
            backups: BTreeMap::new(),
            transfers: Vec::new(),
            boots: vec![1; size.nodes],
            damaged_disks: 0,
        }
    }

    fn step(&mut self, at: u64) -> Result<(), Violation> {
        let index = self.rng.below(self.size.nodes);
        match self.rng.percent() {
            0..28 => self.write(index, Some(Value(at)), at),
            28..40 => self.write(index, None, at),
            40..62 => self.open_transfer(index),
            62..85 => return self.advance_transfer(),
            85..92 => self.drop_tombstones(index, at),
            92..94 => {
                if !self.offline.remove(&index) {
                    self.offline.insert(index);
                }
            }
            94..96 => {
                self.backups.insert(index, self.members[index].clone());
            }
            96..98 => self.reboot(index, None),
            _ => self.damage_disk(index),
        }
        Ok(())
    }

    fn write(&mut self, index: usize, value: Option<Value>, at: u64) {
        let key = Key(self.rng.below(self.size.keys) as u8);
        // The clock of each node is one second ahead of the previous node's.
        let now = Wall(at + 1000 * index as u64);
        self.log.extend(self.members[index].write(key, value, now, self.injected_bug));
    }

    fn open_transfer(&mut self, from: usize) {
        let to = self.rng.below(self.size.nodes);
        if to == from || self.offline.contains(&from) || self.offline.contains(&to) {
            return;
        }
        self.transfers.push(self.transfer(from, to));
    }

    fn transfer(&self, from: usize, to: usize) -> Transfer {
        let cut = self.members[from].store.cut_delta(self.members[to].store.vector());
        Transfer { from, to, cut, staged: Vec::new(), expected_dots: self.members[from].expected_dots.clone() }
    }

    fn advance_transfer(&mut self) -> Result<(), Violation> {
        if self.transfers.is_empty() {
            return Ok(());
        }
        let chosen = self.rng.below(self.transfers.len());
        let mut transfer = self.transfers.swap_remove(chosen);
        // One connection in twelve breaks, and the staged parts are lost.
        if self.rng.percent() >= 8 && !self.deliver(&mut transfer)? {
            self.transfers.push(transfer);
        }
        Ok(())
    }

    /// Delivers one part, which is staged. The last one merges them all, and both sides learn each other's vector.
    fn deliver(&mut self, transfer: &mut Transfer) -> Result<bool, Violation> {
        let max_cells = 1 + self.rng.below(2);
        let mut part = transfer.cut.next_part(max_cells, |_, _| 1, 2).expect("a transfer ends with its last part");
        if self.rng.percent() < 10 {
            let again = transfer.cut.part(part.index);
            assert_eq!(again, Some(part.clone()), "a lost part is produced again unchanged");
        }
        if self.injected_bug == Some(InjectedBug::MovingView) {
            let now = &self.members[transfer.from].store;
            part.cells = part.cells.iter().filter_map(|(key, _)| Some((*key, now.get(key)?.clone()))).collect();
        }
        let last = part.last;
        if self.injected_bug == Some(InjectedBug::VectorCommitsEarly) && part.index == 0 {
            let vector = transfer.cut.vector().clone();
            self.merge(transfer.to, Delta { cells: Vec::new(), vector, floor: VersionVector::new(), full: false })?;
        }
        transfer.staged.push(part);
        if last {
            self.finish(transfer)?;
        }
        Ok(last)
    }

    fn finish(&mut self, transfer: &mut Transfer) -> Result<(), Violation> {
        let cut = &transfer.cut;
        let late = self.injected_bug == Some(InjectedBug::LateVector);
        let vector = if late { self.members[transfer.from].store.vector() } else { cut.vector() }.clone();
        let full = cut.is_full() && self.injected_bug != Some(InjectedBug::NoFullSync);
        assert!(
            self.members[transfer.to].store.vector().covers(cut.base()) || self.injected_bug.is_some(),
            "a transfer does not outlive the boot of its receiver"
        );
        let cells = transfer.staged.drain(..).flat_map(|part| part.cells).collect();
        self.merge(transfer.to, Delta { cells, vector, floor: cut.floor().clone(), full })?;
        self.members[transfer.to].expected_dots.extend(&transfer.expected_dots);
        self.learn_vector(transfer.from, transfer.to);
        self.learn_vector(transfer.to, transfer.from);
        Ok(())
    }

    fn merge(&mut self, to: usize, delta: Delta<Key, Value>) -> Result<(), Violation> {
        let member = &mut self.members[to];
        delta.cells.iter().for_each(|(_, cell)| member.clock.observe(cell.last_modified()));
        let before = live_values(&member.store);
        let changes = member.store.merge(delta).map_err(Violation::Refused)?;
        if self.injected_bug.is_none() {
            let after = live_values(&member.store);
            let born = after.keys().filter(|key| !before.contains_key(key));
            let died = before.keys().filter(|key| !after.contains_key(key));
            assert!(changes.born.iter().collect::<BTreeSet<_>>() == born.collect(), "each key that became live");
            assert!(changes.died.iter().collect::<BTreeSet<_>>() == died.collect(), "each key that died");
        }
        Ok(())
    }

    fn learn_vector(&mut self, index: usize, from: usize) {
        let vector = self.members[from].store.vector().clone();
        self.members[index].acknowledged.insert(from, vector);
    }

    fn drop_tombstones(&mut self, index: usize, at: u64) {
        let horizon = (self.rng.percent() < 20).then(|| self.rng.below(3) as u64);
        let member = &mut self.members[index];
        let all: Vec<_> = member.acknowledged.values().collect();
        match horizon {
            Some(0) => member.store.drop_before_horizon(super::hlc(at)),
            Some(_) => member.store.drop_before_horizon(super::hlc(u64::MAX >> 16)),
            None if all.len() + 1 == self.size.nodes => member.store.drop_empty(&all),
            None => Vec::new(),
        };
    }

    fn reboot(&mut self, index: usize, disk: Option<Member>) {
        self.transfers.retain(|transfer| transfer.from != index && transfer.to != index);
        self.boots[index] += 1;
        if let Some(disk) = disk {
            self.members[index] = disk;
        }
        self.members[index].boot(self.boots[index], self.injected_bug);
    }

    /// A member loses its disk, or gets an older one from a backup.
    fn damage_disk(&mut self, index: usize) {
        if self.damaged_disks == 3 {
            return;
        }
        self.damaged_disks += 1;
        let backup = if self.rng.percent() < 60 { self.backups.get(&index).cloned() } else { None };
        let disk = backup.unwrap_or_else(|| Member::new(index, 1));
        self.reboot(index, Some(disk));
    }

    /// All members exchange deltas until nothing changes any more. Then the oracle compares them.
    fn settle(&mut self) -> Result<(), Violation> {
        self.transfers.clear();
        for _ in 0..8 {
            let before: Vec<_> = self.members.iter().map(|member| member.store.vector().clone()).collect();
            for from in 0..self.size.nodes {
                for to in (0..self.size.nodes).filter(|to| *to != from) {
                    let mut transfer = self.transfer(from, to);
                    while !self.deliver(&mut transfer)? {}
                }
            }
            if self.injected_bug.is_none() && self.members.iter().map(|member| member.store.vector()).eq(&before) {
                break;
            }
        }
        self.check_against_oracle()
    }

    fn check_against_oracle(&self) -> Result<(), Violation> {
        let first = &self.members[0].store;
        let got = live_values(first);
        for member in &self.members {
            if live_values(&member.store) != got {
                return Err(Violation::LiveDiffers);
            }
            if member.store.vector() != first.vector() {
                return Err(Violation::VectorsDiffer);
            }
            if member.store.root() != first.root() || member.store.buckets() != first.buckets() {
                return Err(Violation::DigestsDiffer);
            }
            if self.injected_bug.is_none() {
                member.store.assert_invariants();
            }
        }
        // Every op that reached a surviving disk has survived. The ops that it replaced are dead, and so are those
        // that they had replaced.
        let survived: BTreeSet<Dot> = self.members.iter().flat_map(|member| &member.expected_dots).copied().collect();
        let mut dead = BTreeSet::new();
        let mut todo: Vec<Dot> = survived.iter().flat_map(|dot| &self.log[dot].replaced).copied().collect();
        while let Some(dot) = todo.pop() {
            if dead.insert(dot) {
                todo.extend(&self.log[&dot].replaced);
            }
        }
        let got: BTreeSet<(Key, Dot)> =
            got.iter().flat_map(|(key, siblings)| siblings.keys().map(|dot| (*key, *dot))).collect();
        let came_back: BTreeSet<Dot> = got.iter().map(|(_, dot)| *dot).filter(|dot| dead.contains(dot)).collect();
        if !came_back.is_empty() {
            return Err(Violation::CameBack(came_back));
        }
        let owed = survived.difference(&dead).filter(|dot| self.log[dot].value.is_some());
        let lost: BTreeSet<Dot> = owed.filter(|dot| !got.contains(&(self.log[dot].key, **dot))).copied().collect();
        if lost.is_empty() { Ok(()) } else { Err(Violation::Lost(lost)) }
    }
}

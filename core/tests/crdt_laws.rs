//! Explores every history of a few small stores up to a bounded depth. In each state, merge must be commutative,
//! associative and idempotent, and a delta must have the same effect as the whole state. No merge may bring back a
//! removed value.

use std::collections::{BTreeSet, VecDeque};

use symbolon_core::crdt::{Delta, Dot, Hlc, VersionVector};

use crate::common::sample::sample_or_full;
use crate::crdt_common::{Key, LiveValues, Store, Value, full_delta, hlc, live_values, replica, sync};

/// A few stores, and at most one delta in transfer.
#[derive(Clone)]
struct Model {
    stores: Vec<Store>,
    in_flight: Option<(usize, Delta<Key, Value>)>,
}

#[derive(Clone, Copy, Debug)]
enum Action {
    Write(usize, Key),
    Remove(usize, Key),
    Send(usize, usize),
    StartDelayedSend(usize, usize),
    DeliverDelayed,
    DropTombstones(usize),
}

/// Identifies a state: every cell with its ops, the version vectors, the GC floors, and the delta in transfer.
type StateKey = (Vec<(Vec<(Key, Vec<(Dot, bool)>)>, Vec<u64>, Vec<u64>)>, Option<(usize, Vec<u64>, Vec<Key>, bool)>);

impl Model {
    fn new(nodes: usize) -> Model {
        Model { stores: vec![Store::new(); nodes], in_flight: None }
    }

    fn actions(&self, keys: u8) -> Vec<Action> {
        let nodes = 0..self.stores.len();
        let mut acts = vec![Action::DeliverDelayed];
        for node in nodes.clone() {
            acts.push(Action::DropTombstones(node));
            acts.extend((0..keys).flat_map(|key| [Action::Write(node, Key(key)), Action::Remove(node, Key(key))]));
            let others = nodes.clone().filter(|other| *other != node);
            acts.extend(others.flat_map(|other| [Action::Send(node, other), Action::StartDelayedSend(node, other)]));
        }
        acts
    }

    fn apply(&mut self, act: Action, at: u64) {
        match act {
            Action::Write(who, key) => {
                self.stores[who].write(replica(who as u8, 1), key, Value(at), hlc(at));
            }
            Action::Remove(who, key) => {
                self.stores[who].remove(replica(who as u8, 1), &key, hlc(at));
            }
            Action::Send(from, to) => {
                let delta = self.stores[from].cut_delta(self.stores[to].vector()).delta();
                self.merge(to, delta);
            }
            Action::StartDelayedSend(from, to) => {
                let delta = self.stores[from].cut_delta(self.stores[to].vector()).delta();
                self.in_flight = Some((to, delta));
            }
            Action::DeliverDelayed => {
                if let Some((to, delta)) = self.in_flight.take() {
                    self.merge(to, delta);
                }
            }
            Action::DropTombstones(who) => {
                self.stores[who].drop_before_horizon(Hlc(u64::MAX));
            }
        }
    }

    /// Merges a delta and checks that the receiver loses nothing: its vectors never fall, and no removed value
    /// returns.
    fn merge(&mut self, to: usize, delta: Delta<Key, Value>) {
        let store = &mut self.stores[to];
        let before = store.clone();
        store.merge(delta).expect("an honest delta");
        assert!(store.vector().covers(before.vector()) && store.floor().covers(before.floor()));
        let (old, new) = (dots(&live_values(&before)), dots(&live_values(store)));
        let returned: Vec<&Dot> = new.difference(&old).filter(|dot| before.vector().knows(**dot)).collect();
        assert!(returned.is_empty(), "removed values came back: {returned:?}");
    }

    fn state_key(&self) -> StateKey {
        let marks = |vector: &VersionVector| {
            (0..self.stores.len()).map(|node| vector.get(replica(node as u8, 1))).collect::<Vec<_>>()
        };
        let stores = self.stores.iter().map(|store| {
            let cells = store.iter().map(|(key, cell)| {
                (*key, cell.ops().iter().map(|op| (op.dot, op.value.is_some())).collect::<Vec<_>>())
            });
            (cells.collect::<Vec<_>>(), marks(store.vector()), marks(store.floor()))
        });
        let flying = self.in_flight.as_ref().map(|(to, delta)| {
            (*to, marks(&delta.vector), delta.cells.iter().map(|(key, _)| *key).collect(), delta.full)
        });
        (stores.collect(), flying)
    }
}

fn dots(live: &LiveValues) -> BTreeSet<Dot> {
    live.values().flat_map(|siblings| siblings.keys()).copied().collect()
}

fn joined(store: &Store, others: &[&Store]) -> Store {
    let mut store = store.clone();
    others.iter().for_each(|other| sync(other, &mut store));
    store
}

fn assert_same(a: &Store, b: &Store, law: &str) {
    assert_eq!(live_values(a), live_values(b), "{law}");
    assert_eq!(a.vector(), b.vector(), "{law}");
    assert_eq!(a.root(), b.root(), "{law}");
}

fn check_laws(scope: &Model) {
    for a in &scope.stores {
        a.assert_invariants();
        for b in &scope.stores {
            let ab = joined(a, &[b]);
            assert_same(&ab, &joined(b, &[a]), "merge commutes");

            let mut twice = ab.clone();
            let again = twice.merge(b.cut_delta(a.vector()).delta()).expect("an honest delta");
            assert!(again.put.is_empty() && !again.advanced, "merge is idempotent");

            let mut full = a.clone();
            full.merge(full_delta(b)).expect("an honest delta");
            assert_same(&ab, &full, "a delta has the effect of the whole state");
        }
    }
    if let [a, b, c] = &scope.stores[..] {
        assert_same(&joined(&joined(a, &[b]), &[c]), &joined(a, &[&joined(b, &[c])]), "merge associates");
    }
}

/// Visits every state that `nodes` replicas can reach with `keys` keys in `depth` acts, and returns their number.
fn explore(nodes: usize, keys: u8, depth: usize) -> usize {
    let mut seen = BTreeSet::from([Model::new(nodes).state_key()]);
    let mut frontier = VecDeque::from([(Model::new(nodes), 0)]);
    while let Some((scope, at)) = frontier.pop_front() {
        check_laws(&scope);
        if at == depth {
            continue;
        }
        for act in scope.actions(keys) {
            let mut next = scope.clone();
            next.apply(act, at as u64 + 1);
            if seen.insert(next.state_key()) {
                frontier.push_back((next, at + 1));
            }
        }
    }
    println!("{nodes} replicas, {keys} keys, {depth} acts: {} states", seen.len());
    seen.len()
}

#[test]
fn merge_laws_hold_for_two_replicas_and_one_key() {
    assert!(explore(2, 1, sample_or_full(5, 7)) > sample_or_full(500, 5000));
}

#[test]
fn merge_laws_hold_for_two_replicas_and_two_keys() {
    assert!(explore(2, 2, sample_or_full(4, 5)) > sample_or_full(500, 5000));
}

#[test]
fn merge_laws_hold_for_three_replicas_and_one_key() {
    assert!(explore(3, 1, sample_or_full(4, 5)) > sample_or_full(500, 5000));
}

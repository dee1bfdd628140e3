//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::collections::BTreeSet;
use std::hash::Hash;

use crate::cli::Shrinking;
use crate::explain::{Effort, Explained};
use crate::faults::{Clock, Delivery, Link, LinkFaults, MessageKeys, MessageRates, Pause, Store};
use crate::history::{Carried, History, Item, Kind, Loss, Place, Scribe};
use crate::search::{Branch, Exploration, Explorer, Moment};
use crate::shrink::Bound;
use crate::{failure::Failure, rng::KeyedRng, span::Span, world::World};

#[doc(hidden)]
#[rustfmt::skip]
impl History {
    pub fn told_by_others(&self) -> BTreeSet<Place> { self.redundant_entries() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Scribe {
    pub fn entry(&mut self, node: Option<usize>, kind: Kind, about: Vec<Place>) -> Place { self.record(node, kind, about) }
    pub fn cut(&mut self, node: Option<usize>, links: Vec<(usize, usize)>) -> u64 { self.record_cut(node, links) }
    pub fn sent(&mut self, value1: (usize, usize), carried: Carried, answers: Option<Place>) -> Place { self.record_send(value1, carried, answers) }
    pub fn lost(&mut self, message: Place, loss: Loss) { self.record_loss(message, loss) }
    pub fn arrived(&mut self, message: Place) { self.record_arrival(message) }
    pub fn holds(&mut self, node: usize, state: Option<[u8; 32]>) -> bool { self.set_state(node, state) }
    pub fn again(&mut self, message: Place, to: usize) -> Place { self.record_duplicate(message, to) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Failure {
    pub fn in_names(self, history: &History) -> Failure { self.with_plan_names(history) }
    pub fn sentence(&self, nodes: &[String]) -> String { self.describe(nodes) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl KeyedRng {
    pub fn of(seed: u64, purpose: u64) -> KeyedRng { Self::new(seed, purpose) }
    pub fn word(self) -> u64 { self.to_u64() }
    pub fn around(self, limit: u64) -> i64 { self.plus_or_minus(limit) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Span {
    pub const fn of_ms(ms: u64) -> Span { Self::from_ms(ms) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Shrinking {
    pub fn bound(&self, world: &impl World) -> Bound { self.limits(world) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Effort {
    pub const USUAL: Effort = Self::DEFAULT;
}

#[doc(hidden)]
#[rustfmt::skip]
impl Explained {
    pub fn around(&self) -> Vec<Place> { self.nearby_entries() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Clock {
    pub fn time_of(&self, reading_ms: u64, from_ms: u64) -> Option<u64> { self.time_of_reading(reading_ms, from_ms) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl LinkFaults {
    pub fn has(&self, link: Link) -> bool { self.has_fault(link) }
    pub fn touches(&self, node: usize) -> bool { self.affects_node(node) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl MessageRates {
    pub fn healed(&self) -> MessageRates { self.without_faults() }
    pub fn draw(&self, rng: KeyedRng) -> Delivery { self.generate(rng) }
    pub fn draw_with_keys(&self, rng: KeyedRng, keys: MessageKeys) -> Delivery { self.generate_with_keys(rng, keys) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Item {
    pub fn is_held(&self, node: usize, at: Place) -> bool { self.is_stored_on(node, at) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Exploration {
    pub fn reach(&mut self, point: impl Hash, at_ms: u64) { self.record_point(point, at_ms) }
    pub fn wrote(&mut self, node: usize, at_ms: u64) { self.record_write(node, at_ms) }
    pub fn sent(&mut self, node: usize, at_ms: u64) { self.record_send(node, at_ms) }
    pub fn moments(&self) -> &[Moment] { self.crash_points() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a, P> Branch<'a, P> {
    pub fn moment(&self, rng: KeyedRng) -> Option<Moment> { self.pick_crash_point(rng) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a, W: World> Explorer<'a, W> {
    pub fn around(world: &'a W, start: u64, scenario: W::Plan) -> Self { Self::from_scenario(world, start, scenario) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<D: Clone + Default> Store<D> {
    pub fn lose(&mut self) { self.wipe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<E> Pause<E> {
    pub fn admit(&mut self, event: E) -> Option<E> { self.queue_if_paused(event) }
}

//! The causes of a history entry, as far as they help a reader: its direct causes, their causes, and so on back to the
//! steps of the plan. An event is not a cause merely because it happened earlier.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Entry, Fate, History, Holding, Kind, Loss, Message, Place};

/// A full sync can bring hundreds of changes. Only this many, the latest, are followed.
const MOST_ITEMS: usize = 8;
/// The most nodes through which one change is followed back.
const MOST_HOPS: usize = 12;

/// The entries and messages that caused an entry, by their indices in the history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Causes {
    /// The causes, as indices into [`History::entries`]. The entry that they caused is not included.
    pub entries: BTreeSet<Place>,
    /// The messages among the causes, as indices into [`History::messages`].
    pub messages: BTreeSet<Place>,
}

/// Finds causes in one history. Make it once, then ask [`Tracer::causes`] for each entry.
pub struct Tracer<'a> {
    history: &'a History,
    /// For each entry, the items that its node gained with that entry, and how they arrived.
    gained: BTreeMap<Place, Vec<(Place, Holding)>>,
    /// Messages that arrived, by receiver and time.
    arrivals: BTreeMap<(usize, u64), Vec<Place>>,
}

impl<'a> Tracer<'a> {
    /// A tracer for this history.
    pub fn new(history: &'a History) -> Tracer<'a> {
        let mut gained: BTreeMap<Place, Vec<(Place, Holding)>> = BTreeMap::new();
        for (place, item) in history.items.iter().enumerate() {
            for holding in item.spread.iter().filter(|holding| holding.held) {
                if let Some(entry) = noted_with(history, place, *holding) {
                    gained.entry(entry).or_default().push((place, *holding));
                }
            }
        }
        let mut arrivals: BTreeMap<(usize, u64), Vec<Place>> = BTreeMap::new();
        for (place, message) in history.messages.iter().enumerate() {
            if let Some(at_ms) = message.fate.arrived_ms() {
                arrivals.entry((message.to, at_ms)).or_default().push(place);
            }
        }
        Tracer { history, gained, arrivals }
    }

    /// All causes of the entry with this index.
    pub fn causes(&self, place: Place) -> Causes {
        let mut causes = Causes::default();
        self.trace(place, &mut causes);
        causes.entries.remove(&place);
        causes
    }

    fn trace(&self, place: Place, causes: &mut Causes) {
        let entry = &self.history.entries[place];
        match &entry.kind {
            Kind::Changed { step, .. } | Kind::Answer { step, .. } => causes.entries.extend(step),
            Kind::Vain { step, .. } => drop(causes.entries.insert(*step)),
            Kind::Merged { .. } => self.brought(place, causes),
            Kind::Refused { .. } => causes.messages.extend(self.arrived_with(place)),
            Kind::Noted { .. } => self.noted(place, causes),
            Kind::RoundFailed { with, .. } => self.silence(place, *with, causes),
            Kind::Up { .. } => self.also(self.last(place, entry.node, |kind| *kind == Kind::Down), causes),
            Kind::Resumed => self.also(self.last(place, entry.node, |kind| *kind == Kind::Paused), causes),
            Kind::Down | Kind::Paused | Kind::Cut { .. } | Kind::Clock { jumped: true, .. } => {
                causes.entries.extend(self.fault(place));
            }
            Kind::Mended { cut: Some(cut) } => {
                let is_it = |kind: &Kind| matches!(kind, Kind::Cut { cut: known, .. } if known == cut);
                self.also(self.last(place, None, is_it), causes);
            }
            Kind::Mended { cut: None } => causes.entries.extend(self.fault(place)),
            Kind::Converged { .. } => causes.entries.extend(self.last(place, None, |kind| *kind == Kind::Heal)),
            Kind::Expected { title, .. } => self.spread_of(&self.named(title), place, causes),
            Kind::Failed { .. } => self.spread_of(&entry.about, place, causes),
            Kind::Step { .. } | Kind::Clock { .. } | Kind::Scene { .. } | Kind::Heal => {}
        }
    }

    /// Adds an entry to the causes, together with its own causes.
    fn also(&self, cause: Option<Place>, causes: &mut Causes) {
        if let Some(cause) = cause.filter(|cause| causes.entries.insert(*cause)) {
            self.trace(cause, causes);
        }
    }

    /// Adds the changes that arrived with an entry to the causes: the origin of each change, and its route.
    fn brought(&self, place: Place, causes: &mut Causes) {
        let gained = self.gained.get(&place).map_or(&[][..], Vec::as_slice);
        let is_change = |item: Place| !self.history.items[item].is_record;
        let only_records = !gained.iter().any(|(item, _)| is_change(*item));
        let mut wanted: Vec<_> = gained.iter().filter(|(item, _)| only_records || is_change(*item)).collect();
        wanted.sort_by_key(|(item, _)| std::cmp::Reverse(self.history.items[*item].at_ms));
        for (item, holding) in wanted.into_iter().take(MOST_ITEMS) {
            self.follow(*item, *holding, causes);
        }
        if gained.is_empty() {
            causes.messages.extend(self.arrived_with(place));
        }
    }

    /// Follows a change back from node to node, until the one that made it.
    fn follow(&self, item: Place, holding: Holding, causes: &mut Causes) {
        let made = &self.history.items[item];
        let mut holding = holding;
        for _ in 0..MOST_HOPS {
            causes.entries.extend(noted_with(self.history, item, holding));
            let Some(place) = holding.message else { break };
            causes.messages.insert(place);
            let message = &self.history.messages[place];
            let before = |one: &&Holding| one.node == message.from && one.held && one.after <= message.sent_after;
            let Some(sender) = made.spread.iter().rfind(before) else { break };
            holding = *sender;
        }
        causes.entries.extend(made.step);
    }

    /// Adds to the causes the latest change to each of these subjects, and its route to every node that held it at the
    /// entry `place`.
    fn spread_of(&self, subjects: &[Place], place: Place, causes: &mut Causes) {
        for subject in subjects {
            let is_it = |item: &Place| {
                let item = &self.history.items[*item];
                let is_made = item.spread.iter().any(|holding| holding.after <= place);
                !item.is_record && is_made && item.about.contains(subject)
            };
            let Some(item) = (0..self.history.items.len()).rfind(is_it) else { continue };
            for holding in &self.history.items[item].spread {
                if holding.held && holding.after <= place {
                    self.follow(item, *holding, causes);
                }
            }
        }
    }

    /// The subjects that a text names.
    fn named(&self, text: &str) -> Vec<Place> {
        let names = |name: &str| {
            text.match_indices(name).any(|(at, _)| {
                let next = text[at + name.len()..].chars().next();
                !next.is_some_and(|next| next.is_alphanumeric() || "#-_.".contains(next))
            })
        };
        let subjects = self.history.subjects.iter().enumerate();
        subjects.filter(|(_, name)| names(name)).map(|(place, _)| place).collect()
    }

    /// Adds the causes of a fact that a node reported: anything that the node did or received at the same moment.
    fn noted(&self, place: Place, causes: &mut Causes) {
        let entry = &self.history.entries[place];
        let same_moment = |other: &Entry| other.at_ms == entry.at_ms && other.node == entry.node;
        let before = place.checked_sub(1).filter(|before| same_moment(&self.history.entries[*before]));
        match before {
            Some(_) => self.also(before, causes),
            None => causes.messages.extend(self.arrived_with(place)),
        }
    }

    /// The message whose arrival led to an entry: the last one that came to its node at that time, before the entry.
    fn arrived_with(&self, place: Place) -> Option<Place> {
        let entry = &self.history.entries[place];
        let arrived = self.arrivals.get(&(entry.node?, entry.at_ms))?;
        let before =
            |message: &&Place| self.message(**message).fate.arrived_after().is_some_and(|after| after <= place);
        arrived.iter().rfind(before).copied()
    }

    /// Adds the causes of a peer's silence: the last lost message between the two nodes, and the cut or the crash
    /// because of which it was lost.
    fn silence(&self, place: Place, with: usize, causes: &mut Causes) {
        let Some(node) = self.history.entries[place].node else { return };
        let is_between = |message: &Message| [(node, with), (with, node)].contains(&(message.from, message.to));
        let sent = self.history.messages.partition_point(|message| message.sent_after <= place);
        let mut lost = self.history.messages[..sent].iter().enumerate().filter(|(_, message)| is_between(message));
        let Some((lost, message)) = lost.rfind(|(_, message)| matches!(message.fate, Fate::Lost(_))) else { return };
        causes.messages.insert(lost);
        let link = (message.from, message.to);
        let cuts_it = |kind: &Kind| matches!(kind, Kind::Cut { links, .. } if links.contains(&link));
        match message.fate {
            Fate::Lost(Loss::Cut) => self.also(self.last(message.sent_after, None, cuts_it), causes),
            Fate::Lost(Loss::Down) => {
                self.also(self.last(place, Some(message.to), |kind| *kind == Kind::Down), causes);
            }
            Fate::Lost(Loss::Weather) | Fate::UnderWay | Fate::Arrived { .. } | Fate::Refused { .. } => {}
        }
    }

    /// The last entry of this kind before the index `place`, at one node if one is named.
    fn last(&self, place: Place, node: Option<usize>, is_it: impl Fn(&Kind) -> bool) -> Option<Place> {
        let entries = &self.history.entries[..place.min(self.history.entries.len())];
        entries.iter().rposition(|entry| (node.is_none() || entry.node == node) && is_it(&entry.kind))
    }

    /// The fault of the plan that caused an entry: the last fault at the entry's time, at its node or at no single
    /// node.
    fn fault(&self, place: Place) -> Option<Place> {
        let entry = &self.history.entries[place];
        let near = self.history.entries[..place].iter().enumerate().rev();
        let mut near = near.take_while(|(_, other)| other.at_ms == entry.at_ms);
        let is_here = |other: &Entry| entry.node.is_none() || other.node.is_none() || other.node == entry.node;
        near.find(|(_, other)| matches!(other.kind, Kind::Step { fault: true, .. }) && is_here(other))
            .map(|(at, _)| at)
    }

    fn message(&self, place: Place) -> &Message {
        &self.history.messages[place]
    }
}

/// The entry with which a node came to hold an item: its own change, a key that it made, or the merge that brought it.
fn noted_with(history: &History, item: Place, holding: Holding) -> Option<Place> {
    let item = &history.items[item];
    let is_author = item.author == holding.node;
    let is_about_it = |entry: &Entry| entry.about.iter().any(|subject| item.about.contains(subject));
    let is_it = |entry: &Entry| {
        entry.node == Some(holding.node)
            && match entry.kind {
                Kind::Changed { .. } => is_author,
                Kind::Noted { .. } => is_author && is_about_it(entry),
                Kind::Merged { way, .. } => !is_author && item.way == way,
                _ => false,
            }
    };
    let later = history.entries.get(holding.after..)?.iter();
    let at_once = later.take_while(|entry| entry.at_ms == holding.at_ms);
    at_once.enumerate().find(|(_, entry)| is_it(entry)).map(|(at, _)| holding.after + at)
}

//! The part of a story that follows one change: who made it, how it reached the nodes of the failure, which node lost it again,
//! and why other nodes never got it.

use std::collections::BTreeMap;

use super::{Tale, words};
use crate::history::{Fate, Holding, Loss, Message, Place};

impl Tale<'_> {
    pub(super) fn follow(&mut self, place: Place) {
        self.origin(place);
        let up: Vec<usize> =
            (0..self.history.nodes.len()).filter(|node| self.failure.states[*node].is_some()).collect();
        let named = self.nodes.clone();
        let concerned: Vec<usize> = if named.is_empty() { up } else { named.into_iter().collect() };
        let (have, lack): (Vec<usize>, Vec<usize>) = concerned
            .into_iter()
            .partition(|node| first(&self.history.items[place].spread, *node, self.end).is_some());
        have.into_iter().for_each(|node| self.road(place, node));
        if self.beside == 0 && !self.history.messages.is_empty() {
            self.missing(place, &lack);
        }
        self.elsewhere(place);
        self.losses(place);
    }

    /// Describes which node made the change, and when the change was durable on that node.
    fn origin(&mut self, place: Place) {
        let item = &self.history.items[place];
        let durable = item.spread.iter().find(|holding| holding.node == item.author && holding.held);
        let (durable, entry) = match durable {
            Some(holding) if holding.at_ms == item.at_ms => (String::new(), holding.after),
            Some(holding) => (format!("; committed at {}", words::seconds(holding.at_ms)), holding.after),
            None => ("; never committed".into(), item.step.unwrap_or(self.end)),
        };
        let what = format!("{}: {}{durable}.", self.history.node(item.author), item.what);
        let entries = item.step.into_iter().chain(Some(entry).filter(|entry| *entry < self.end)).collect();
        self.tell((item.at_ms, item.step.unwrap_or(entry)), 0, &what).entries = entries;
    }

    /// Describes how the change reached a node, from the last message back to the first.
    fn road(&mut self, place: Place, node: usize) {
        let mut at = node;
        let mut hops = 0;
        while let Some(holding) = first(&self.history.items[place].spread, at, self.end) {
            let Some(message) = holding.message.filter(|_| at != self.history.items[place].author && hops < 6) else {
                break;
            };
            self.hop(place, holding, message);
            at = self.history.messages[message].from;
            hops += 1;
        }
    }

    fn hop(&mut self, place: Place, holding: Holding, carrier: Place) {
        let (history, item) = (self.history, self.quoted(place));
        let message = &history.messages[carrier];
        let (from, to) = (history.node(message.from), history.node(message.to));
        let what = format!("{from} replicates {item} to {to}; committed there at {}.", words::seconds(holding.at_ms));
        let entries = self.entry_of(holding).into_iter().collect();
        let sentence = self.tell((message.sent_ms, message.sent_after), 1, &what);
        (sentence.entries, sentence.messages) = (entries, vec![carrier]);
    }

    /// The entry with which a node came to hold the change, if there is one.
    fn entry_of(&self, holding: Holding) -> Option<Place> {
        let entry = self.history.entries.get(holding.after)?;
        (entry.node == Some(holding.node) && entry.at_ms == holding.at_ms).then_some(holding.after)
    }

    /// Lists in one sentence which other nodes got the change.
    fn elsewhere(&mut self, place: Place) {
        let item = &self.history.items[place];
        let others = (0..self.history.nodes.len()).filter(|node| *node != item.author && !self.nodes.contains(node));
        let held: Vec<(usize, Holding)> =
            others.filter_map(|node| Some((node, first(&item.spread, node, self.end)?))).collect();
        let Some((_, last)) = held.iter().max_by_key(|(_, holding)| holding.after).copied() else {
            return;
        };
        if self.nodes.is_empty() {
            return;
        }
        let names = self.nodes_named(held.iter().map(|(node, _)| *node));
        let hold = if held.len() == 1 { "has" } else { "have" };
        let what = format!("{names} now also {hold} {}.", self.quoted(place));
        let messages = held.iter().filter_map(|(_, holding)| holding.message).collect();
        self.tell((last.at_ms, last.after), 3, &what).messages = messages;
    }

    fn losses(&mut self, place: Place) {
        let (history, end) = (self.history, self.end);
        for gone in history.items[place].spread.iter().filter(|holding| !holding.held && holding.after <= end) {
            let what = format!("{} restarts without {}.", history.node(gone.node), self.quoted(place));
            let entries = self.entry_of(*gone).into_iter().collect();
            self.tell((gone.at_ms, gone.after), 0, &what).entries = entries;
        }
    }

    /// Explains why nodes never got the change: what became of the messages that carried it to them.
    fn missing(&mut self, place: Place, nodes: &[usize]) {
        let mut alike: BTreeMap<String, (Vec<usize>, Vec<Place>)> = BTreeMap::new();
        let (item, later) = (&self.history.items[place], &self.history.items[place + 1..]);
        let versions = later.iter().filter(|later| item.is_record && later.is_record && later.author == item.author);
        // A node that has a later version of a record does not lack the earlier one.
        for node in nodes.iter().filter(|node| !versions.clone().any(|later| later.is_held(**node, self.end))) {
            let (why, messages) = self.fates(place, *node);
            let (lack, all) = alike.entry(why).or_default();
            lack.push(*node);
            all.extend(messages);
        }
        for (why, (lack, messages)) in alike {
            let never = if lack.len() == 1 { "never receives" } else { "never receive" };
            let what = format!("{} {never} {}: {why}.", self.nodes_named(lack), self.quoted(place));
            self.tell((self.failure.at_ms, self.end), 0, &what).messages = messages;
        }
    }

    /// What became of the messages that carried the change to a node, in words, and those messages.
    fn fates(&self, place: Place, node: usize) -> (String, Vec<Place>) {
        let messages = self.history.messages.iter().enumerate();
        let would: Vec<(Place, &Message)> =
            messages.filter(|(_, message)| message.to == node && message.carried.items.contains(&place)).collect();
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (_, message) in &would {
            *counts.entry(ending(message)).or_default() += 1;
        }
        let told: Vec<String> = counts.into_iter().map(|(ending, count)| format!("{count} {ending}")).collect();
        let why = match told.len() {
            0 => self.silence(node),
            _ => format!("of the messages that contained it, {}", told.join(", ")),
        };
        (why, would.into_iter().map(|(place, _)| place).collect())
    }

    /// Why no message carried the change to a node.
    fn silence(&self, node: usize) -> String {
        let lost = self.history.messages.iter().filter(|message| {
            (message.to == node || message.from == node) && matches!(message.fate, Fate::Lost(Loss::Cut))
        });
        match lost.count() {
            0 => "no message contained it".into(),
            lost => format!("no message contained it, and partitions dropped {lost} of the node's messages"),
        }
    }
}

fn first(spread: &[Holding], node: usize, end: Place) -> Option<Holding> {
    spread.iter().find(|holding| holding.node == node && holding.held && holding.after <= end).copied()
}

fn ending(message: &Message) -> String {
    match message.fate {
        Fate::UnderWay => "remained in flight".into(),
        Fate::Arrived { .. } if message.corrupt => "arrived corrupted".into(),
        Fate::Arrived { .. } => "arrived but had no effect".into(),
        Fate::Refused { reason, .. } => format!("rejected ({})", reason.replace('_', " ")),
        Fate::Lost(Loss::Weather) => "lost in transit".into(),
        Fate::Lost(Loss::Cut) => "dropped by a partition".into(),
        Fate::Lost(Loss::Down) => "dropped because the node was down".into(),
    }
}

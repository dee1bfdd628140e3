//! Traces one change for the explanation of a failure: which node made it, how it reached the nodes involved in the
//! failure, which node lost it, and why others never received it.

use std::collections::BTreeMap;

use super::{FailureExplainer, describe};
use crate::history::{DeliveryOutcome, Index, ItemEvent, LossReason, Message};

impl FailureExplainer<'_> {
    pub(super) fn describe_replication(&mut self, index: Index) {
        self.add_origin(index);
        let up: Vec<usize> =
            (0..self.history.nodes.len()).filter(|node| self.failure.states[*node].is_some()).collect();
        let named = self.nodes.clone();
        let affected: Vec<usize> = if named.is_empty() { up } else { named.into_iter().collect() };
        let (reached, missing): (Vec<usize>, Vec<usize>) = affected
            .into_iter()
            .partition(|node| first_receipt(&self.history.items[index].spread, *node, self.end).is_some());
        reached.into_iter().for_each(|node| self.add_replication_path(index, node));
        if self.penalty == 0 && !self.history.messages.is_empty() {
            self.explain_missing_change(index, &missing);
        }
        self.add_other_replicas(index);
        self.add_losses(index);
    }

    /// Describes which node made the change, and when the change was durable on that node.
    fn add_origin(&mut self, index: Index) {
        let item = &self.history.items[index];
        let durable = item.spread.iter().find(|event| event.node == item.author && event.held);
        let (durable, entry) = match durable {
            Some(event) if event.at_ms == item.at_ms => (String::new(), event.after),
            Some(event) => (format!("; committed at {}", describe::seconds(event.at_ms)), event.after),
            None => ("; never committed".into(), item.step.unwrap_or(self.end)),
        };
        let description = format!("{}: {}{durable}.", self.history.node(item.author), item.what);
        let entries = item.step.into_iter().chain(Some(entry).filter(|entry| *entry < self.end)).collect();
        self.add_sentence((item.at_ms, item.step.unwrap_or(entry)), 0, &description).entries = entries;
    }

    /// Describes how the change reached a node, from the last message back to the first.
    fn add_replication_path(&mut self, index: Index, node: usize) {
        let mut at = node;
        let mut hops = 0;
        while let Some(event) = first_receipt(&self.history.items[index].spread, at, self.end) {
            let Some(message) = event.message.filter(|_| at != self.history.items[index].author && hops < 6) else {
                break;
            };
            self.add_hop(index, event, message);
            at = self.history.messages[message].from;
            hops += 1;
        }
    }

    fn add_hop(&mut self, index: Index, event: ItemEvent, carrier: Index) {
        let (history, item) = (self.history, self.item_label(index));
        let message = &history.messages[carrier];
        let (from, to) = (history.node(message.from), history.node(message.to));
        let description =
            format!("{from} replicates {item} to {to}; committed there at {}.", describe::seconds(event.at_ms));
        let entries = self.arrival_entry(event).into_iter().collect();
        let sentence = self.add_sentence((message.sent_ms, message.sent_after), 1, &description);
        (sentence.entries, sentence.messages) = (entries, vec![carrier]);
    }

    /// The entry at which a node received or lost the change, if there is one.
    fn arrival_entry(&self, event: ItemEvent) -> Option<Index> {
        let entry = self.history.entries.get(event.after)?;
        (entry.node == Some(event.node) && entry.at_ms == event.at_ms).then_some(event.after)
    }

    /// Lists in one sentence which other nodes got the change.
    fn add_other_replicas(&mut self, index: Index) {
        let item = &self.history.items[index];
        let others = (0..self.history.nodes.len()).filter(|node| *node != item.author && !self.nodes.contains(node));
        let receipts: Vec<(usize, ItemEvent)> =
            others.filter_map(|node| Some((node, first_receipt(&item.spread, node, self.end)?))).collect();
        let Some((_, last)) = receipts.iter().max_by_key(|(_, event)| event.after).copied() else {
            return;
        };
        if self.nodes.is_empty() {
            return;
        }
        let names = self.format_nodes(receipts.iter().map(|(node, _)| *node));
        let verb = if receipts.len() == 1 { "has" } else { "have" };
        let description = format!("{names} now also {verb} {}.", self.item_label(index));
        let messages = receipts.iter().filter_map(|(_, event)| event.message).collect();
        self.add_sentence((last.at_ms, last.after), 3, &description).messages = messages;
    }

    fn add_losses(&mut self, index: Index) {
        let (history, end) = (self.history, self.end);
        for loss in history.items[index].spread.iter().filter(|event| !event.held && event.after <= end) {
            let description = format!("{} restarts without {}.", history.node(loss.node), self.item_label(index));
            let entries = self.arrival_entry(*loss).into_iter().collect();
            self.add_sentence((loss.at_ms, loss.after), 0, &description).entries = entries;
        }
    }

    /// Explains why nodes never got the change: what became of the messages that carried it to them.
    fn explain_missing_change(&mut self, index: Index, nodes: &[usize]) {
        let mut by_reason: BTreeMap<String, (Vec<usize>, Vec<Index>)> = BTreeMap::new();
        let (item, later) = (&self.history.items[index], &self.history.items[index + 1..]);
        let versions = later.iter().filter(|later| item.is_record && later.is_record && later.author == item.author);
        // A node that has a later version of a record does not lack the earlier one.
        for node in nodes.iter().filter(|node| !versions.clone().any(|later| later.is_stored_on(**node, self.end))) {
            let (reason, messages) = self.delivery_summary(index, *node);
            let (missing, all) = by_reason.entry(reason).or_default();
            missing.push(*node);
            all.extend(messages);
        }
        for (reason, (missing, messages)) in by_reason {
            let never = if missing.len() == 1 { "never receives" } else { "never receive" };
            let description = format!("{} {never} {}: {reason}.", self.format_nodes(missing), self.item_label(index));
            self.add_sentence((self.failure.at_ms, self.end), 0, &description).messages = messages;
        }
    }

    /// What became of the messages that carried the change to a node, in words, and those messages.
    fn delivery_summary(&self, index: Index, node: usize) -> (String, Vec<Index>) {
        let messages = self.history.messages.iter().enumerate();
        let carriers: Vec<(Index, &Message)> =
            messages.filter(|(_, message)| message.to == node && message.carried.items.contains(&index)).collect();
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (_, message) in &carriers {
            *counts.entry(outcome_text(message)).or_default() += 1;
        }
        let parts: Vec<String> = counts.into_iter().map(|(outcome, count)| format!("{count} {outcome}")).collect();
        let reason = match parts.len() {
            0 => self.unsent_reason(node),
            _ => format!("of the messages that contained it, {}", parts.join(", ")),
        };
        (reason, carriers.into_iter().map(|(index, _)| index).collect())
    }

    /// Why no message carried the change to a node.
    fn unsent_reason(&self, node: usize) -> String {
        let lost = self.history.messages.iter().filter(|message| {
            (message.to == node || message.from == node)
                && matches!(message.fate, DeliveryOutcome::Lost(LossReason::Cut))
        });
        match lost.count() {
            0 => "no message contained it".into(),
            lost => format!("no message contained it, and partitions dropped {lost} of the node's messages"),
        }
    }
}

pub(super) fn first_receipt(spread: &[ItemEvent], node: usize, end: Index) -> Option<ItemEvent> {
    spread.iter().find(|event| event.node == node && event.held && event.after <= end).copied()
}

fn outcome_text(message: &Message) -> String {
    match message.fate {
        DeliveryOutcome::UnderWay => "remained in flight".into(),
        DeliveryOutcome::Arrived { .. } if message.corrupt => "arrived corrupted".into(),
        DeliveryOutcome::Arrived { .. } => "arrived but had no effect".into(),
        DeliveryOutcome::Refused { reason, .. } => format!("rejected ({})", reason.replace('_', " ")),
        DeliveryOutcome::Lost(LossReason::Weather) => "lost in transit".into(),
        DeliveryOutcome::Lost(LossReason::Cut) => "dropped by a partition".into(),
        DeliveryOutcome::Lost(LossReason::Down) => "dropped because the node was down".into(),
        DeliveryOutcome::Lost(LossReason::Discarded) => "discarded by the sender".into(),
    }
}

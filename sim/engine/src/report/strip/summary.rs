//! Describes a strip in a few sentences: what the nodes disagreed about, for how long, and how soon they converged.

use super::agreement::Disagreement;
use super::objects::ObjectDifference;
use super::{NodeStatus, Period, Strip, group_nodes};
use crate::history::HistoryEvent;
use crate::report::describe::{span, timestamp};

/// More groups of nodes than this are counted instead of listed.
const MAX_LISTED_GROUPS: usize = 5;
/// An object's other differences are reported if they add up to this much.
const MIN_REPORTED_REST_MS: u64 = 500;

impl Strip<'_> {
    /// The sentences, the most specific first.
    pub(crate) fn summary(&self) -> Vec<String> {
        let mut sentences = Vec::from_iter(self.difference.as_ref().map(|one| self.describe_difference(one)));
        sentences.push(self.describe_agreement());
        for status in [NodeStatus::Down, NodeStatus::Paused, NodeStatus::NotReady] {
            sentences.extend(self.describe_longest_outage(status));
        }

        if let Some(longest) = self.convergence.iter().max_by_key(|convergence| convergence.elapsed_ms) {
            let prefix = if self.convergence.len() > 1 && longest.elapsed_ms > 0 { "slowest " } else { "" };
            sentences.push(capitalize(&format!("{prefix}{}.", longest.text)));
        }
        if self.is_truncated {
            sentences.push("The run was too long to record completely.".into());
        }
        sentences
    }

    fn describe_difference(&self, difference: &ObjectDifference<'_>) -> String {
        let ObjectDifference { name, period, states, total_ms } = difference;
        let mut states = states.iter().map(|(state, nodes)| match self.common_outage(nodes, *period) {
            Some(status) => format!("{state} on {} ({})", self.list(nodes), status.name()),
            None => format!("{state} on {}", self.list(nodes)),
        });
        let first = states.next().unwrap_or_default();
        let others = Vec::from_iter(states).join(", and ");

        let has_other_periods = *total_ms >= period.duration_ms() + MIN_REPORTED_REST_MS;
        let total =
            if has_other_periods { format!("; it differed for {} in all", span(*total_ms)) } else { "".into() };
        let loss = self.describe_final_loss(difference).unwrap_or_default();
        format!("For {}, {name} was {first} but {others}{loss}{total}.", span(period.duration_ms()))
    }

    /// A difference can end because a node has lost its data, which must not read like replication.
    fn describe_final_loss(&self, difference: &ObjectDifference<'_>) -> Option<String> {
        let losses = self.history.entries.iter().filter(|entry| {
            entry.at_ms == difference.period.end_ms && matches!(entry.kind, HistoryEvent::Up { kept: false })
        });
        let is_listed = |node: &usize| difference.states.iter().any(|(_, nodes)| nodes.contains(node));
        let node = losses.filter_map(|entry| entry.node).find(is_listed)?;
        Some(format!(", until {} returned with a lost or restored disk", self.history.node(node)))
    }

    /// The status that kept all these nodes from responding for most of a period.
    fn common_outage(&self, nodes: &[usize], period: Period) -> Option<NodeStatus> {
        let phases = self.timed_phases();
        [NodeStatus::Down, NodeStatus::Paused].into_iter().find(|status| {
            let outages =
                phases.iter().filter(|(_, phase)| nodes.iter().all(|node| phase.statuses[*node] == *status));
            let outage_ms: u64 = outages.map(|(outage, _)| outage.overlap_ms(period)).sum();
            outage_ms * 10 > period.duration_ms() * 9
        })
    }

    fn describe_agreement(&self) -> String {
        let Some(longest) = self.longest_disagreement() else {
            return "The running nodes had no lasting disagreement.".into();
        };

        let Period { start_ms, end_ms } = longest.period;
        let is_unresolved = !self.phase_at(end_ms).groups.is_empty();
        let end = if is_unresolved { "the end of the run".into() } else { self.time(end_ms) };
        let superlative = if self.disagreements.len() > 1 { "longest " } else { "" };
        let subject = format!("The {superlative}difference in the running nodes' data");
        let duration = span(longest.period.duration_ms());
        format!("{subject} ({}) lasted {duration}, from {} to {end}.", self.sides(longest), self.time(start_ms))
    }

    /// Describes the longest notable period in which a node had this status.
    fn describe_longest_outage(&self, status: NodeStatus) -> Option<String> {
        let phases = self.timed_phases();
        let longest_by_node = (0..self.history.nodes.len()).map(|node| {
            let outages = phases.split(|(_, phase)| phase.statuses[node] != status).filter_map(|outage| {
                Some(Period { start_ms: outage.first()?.0.start_ms, end_ms: outage.last()?.0.end_ms })
            });
            // A period from time 0 is the node's first start.
            outages.filter(|period| period.start_ms > 0 && self.is_notable(*period)).map(Period::duration_ms).max()
        });

        let (duration_ms, nodes) = group_nodes(longest_by_node).into_iter().max()?;
        let verb = if nodes.len() == 1 { "was" } else { "were" };
        (duration_ms > 0)
            .then(|| format!("{} {verb} {} for {}.", self.list(&nodes), status.name(), span(duration_ms)))
    }

    /// The groups of a disagreement, as in `n1 n2 | n3`.
    pub(super) fn sides(&self, disagreement: &Disagreement) -> String {
        let Disagreement { period, groups, grouped_ms } = disagreement;
        let sides = match groups.len() {
            ..=MAX_LISTED_GROUPS => {
                Vec::from_iter(groups.iter().map(|group| self.names(group).join(" "))).join(" | ")
            }
            count => format!("{count} groups"),
        };

        match (100 * grouped_ms).checked_div(period.duration_ms()) {
            None | Some(90..) => sides,
            Some(50..) => format!("mostly {sides}"),
            Some(_) => format!("at times {sides}"),
        }
    }

    /// The names of nodes, with four or more adjacent ones as a range.
    pub(super) fn names(&self, nodes: &[usize]) -> Vec<String> {
        let mut names = Vec::new();
        for adjacent in nodes.chunk_by(|one, next| one + 1 == *next) {
            match *adjacent {
                [first, _, _, .., last] => {
                    names.push(format!("{}–{}", self.history.node(first), self.history.node(last)))
                }
                _ => names.extend(adjacent.iter().map(|node| self.history.node(*node).to_owned())),
            }
        }
        names
    }

    pub(super) fn list(&self, nodes: &[usize]) -> String {
        let mut names = self.names(nodes);
        let last = names.pop().unwrap_or_default();
        if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) }
    }

    /// A time without trailing zeros.
    pub(super) fn time(&self, at_ms: u64) -> String {
        let unit = if self.history.since_ms.is_some() { "" } else { " s" };
        format!("{}{unit}", timestamp(self.history, at_ms).trim_end_matches('0').trim_end_matches('.'))
    }
}

fn capitalize(text: &str) -> String {
    text.chars().take(1).flat_map(char::to_uppercase).chain(text.chars().skip(1)).collect()
}

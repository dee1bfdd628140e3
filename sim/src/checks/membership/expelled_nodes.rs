//! The `outsiders` check: an expelled node issues no tokens once it has learned of its expulsion. Changes that it
//! writes after all members have learned of the expulsion reach no member, even one that has since lost its disk or
//! its files.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::{MAX_SEQ, NodeId, ReplicaId};
use symbolon_core::state::{EntryId, StatementKind, View};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall, RunEnd};
use crate::client::Call;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "outsiders",
    statement: "An expelled node issues no tokens once it knows, and its later changes reach no member.",
    evidence: Evidence::Mutant("expulsion-forgotten"),
    observer: Some(|_| Box::new(ExpelledNodeCheck::default())),
    only_in: None,
};

/// A token that a node issued before it learned of its expulsion may be on its way to the caller for this long.
const IN_FLIGHT_GRACE_MS: u64 = 3_000;

#[derive(Default)]
struct ExpelledNodeCheck {
    /// Nodes that an operator expelled.
    expelled: BTreeMap<NodeId, ExpelledNode>,
    latest: BTreeMap<usize, Arc<View>>,
    /// The highest sequence number that any node ever held of each replica. The disk of an expelled node is no source
    /// for this number: it may have been restored since, and an attacker with the node's keys writes in the node's name
    /// without its disk.
    highest_seq: BTreeMap<ReplicaId, u64>,
}

#[derive(Default)]
struct ExpelledNode {
    /// The signed statement that expels the node.
    statement: Option<EntryId>,
    /// The time at which the node itself learned of its expulsion.
    knows_since_ms: Option<u64>,
    /// The value of `highest_seq` when the last member learned of the expulsion.
    final_seq: Option<BTreeMap<ReplicaId, u64>>,
}

impl ExpelledNodeCheck {
    /// Notes which nodes know of each expulsion by now. Fails if an expelled node knows of its own expulsion, and is
    /// still ready to serve.
    fn track_expulsions(&mut self, moment: Moment<'_>) -> Result<()> {
        // A founder that is lost later can relay changes until then, unless it is expelled itself.
        let is_expelled =
            |index: usize| self.latest.get(&index).is_some_and(|it| self.expelled.contains_key(&it.identity.node));
        let may_relay = |index: usize| !moment.plan.is_newcomer(index) && !is_expelled(index);
        let is_member = |index: &usize| {
            moment.plan.is_member(*index) && (moment.plan.is_in_healed_set(*index) || may_relay(*index))
        };
        let members: Vec<usize> = (0..moment.plan.nodes.len()).filter(is_member).collect();
        for (node, expelled) in &mut self.expelled {
            let Some(statement) = expelled.statement else { continue };
            let knows = |index: &usize| self.latest.get(index).is_some_and(|view| view.entries.contains(&statement));
            let Some((index, own)) = self.latest.iter().find(|(_, view)| view.identity.node == *node) else {
                continue;
            };
            if knows(index) {
                expelled.knows_since_ms.get_or_insert(moment.at_ms);
                ensure!(
                    !own.readiness.is_ready(),
                    "{} is ready, although it has learned that it was expelled",
                    moment.plan.nodes[*index]
                );
            }
            if expelled.final_seq.is_none() && members.iter().all(knows) {
                expelled.final_seq = Some(self.highest_seq.clone());
            }
        }
        Ok(())
    }
}

impl Check for ExpelledNodeCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::PUBLISHED | KindSet::ISSUED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Published { after, .. } if moment.plan.has_expulsion() => {
                for (replica, seq) in after.cells.vector().iter() {
                    let known = self.highest_seq.entry(replica).or_default();
                    *known = seq.max(*known);
                }
                self.latest.insert(moment.node, Arc::clone(after));
                self.track_expulsions(moment)
            }
            Observation::Issued(token) => {
                let issuer = self.latest.get(&token.issuer).map(|view| view.identity.node);
                let since_ms = issuer.and_then(|issuer| self.expelled.get(&issuer)?.knows_since_ms);
                let ago_ms = since_ms.map_or(0, |since_ms| moment.at_ms - since_ms);
                let issuer = &moment.plan.nodes[token.issuer];
                ensure!(
                    ago_ms <= IN_FLIGHT_GRACE_MS,
                    "{issuer} issued a token {ago_ms} ms after it learned that it was expelled"
                );
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        let Call::Expel { node, said: statement } = &last.call else { return Ok(()) };
        let removal = statement.iter().find(|statement| statement.word == StatementKind::Remove);
        self.expelled.entry(*node).or_default().statement = removal.map(|statement| statement.entry().0);
        self.track_expulsions(moment)
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        for (node, written) in
            self.expelled.iter().filter_map(|(node, removal)| Some((node, removal.final_seq.as_ref()?)))
        {
            // A node that forgets an old incarnation marks it as closed with `MAX_SEQ`, which is not a late change.
            let is_late = |(replica, seq): (ReplicaId, u64)| {
                replica.node == *node && seq < MAX_SEQ && seq > written.get(&replica).copied().unwrap_or(0)
            };
            if let Some(here) = end.find_node(|one| one.view.cells.vector().iter().any(is_late)) {
                bail!("{here} stores a change that {node} wrote after all members had learned of its expulsion");
            }
        }
        Ok(())
    }
}

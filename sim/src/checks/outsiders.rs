//! An expelled node issues no tokens once it has learned of its expulsion. Changes that it writes after all members
//! have learned of the expulsion reach no member, not even one that lost its disk or its files meanwhile.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::crdt::{MAX_SEQ, NodeId, ReplicaId};
use symbolon_core::state::{EntryId, StatementKind, View};

use super::{Check, End, Kinds, Log, Logged, Moment, Observation, Result, bail, ensure};
use crate::worlds::Call;

/// A token that a node issued before it learned of its expulsion may be on its way to the caller for this long.
const ON_ITS_WAY_MS: u64 = 3_000;

#[derive(Default)]
pub(super) struct Outsiders {
    /// Nodes that an operator expelled.
    out: BTreeMap<NodeId, Outsider>,
    latest: BTreeMap<usize, Arc<View>>,
    /// The highest sequence number that any node ever held of each replica. The disk of an expelled node is no source
    /// for this number: it may have been restored since, and an attacker with the node's keys writes in the node's name
    /// without its disk.
    wrote: BTreeMap<ReplicaId, u64>,
}

#[derive(Default)]
struct Outsider {
    /// The signed statement that expels the node.
    said: Option<EntryId>,
    /// The time at which the node itself learned of its expulsion.
    knows_since_ms: Option<u64>,
    /// The value of `wrote` when the last member learned of the expulsion.
    written: Option<BTreeMap<ReplicaId, u64>>,
}

impl Outsiders {
    /// Notes which nodes know of each expulsion by now. Fails if an expelled node knows of its own expulsion, and is
    /// still ready to serve.
    fn judge(&mut self, moment: Moment<'_>) -> Result<()> {
        let is_member = |place: &usize| moment.plan.heals(*place) && moment.plan.invites(*place);
        let members: Vec<usize> = (0..moment.plan.nodes.len()).filter(is_member).collect();
        for (node, outsider) in &mut self.out {
            let Some(said) = outsider.said else { continue };
            let knows = |place: &usize| self.latest.get(place).is_some_and(|view| view.entries.contains(&said));
            let Some((place, own)) = self.latest.iter().find(|(_, view)| view.identity.node == *node) else {
                continue;
            };
            if knows(place) {
                outsider.knows_since_ms.get_or_insert(moment.at_ms);
                ensure!(
                    !own.readiness.is_ready(),
                    "{} is ready, although it has learned that it was expelled",
                    moment.plan.nodes[*place]
                );
            }
            if outsider.written.is_none() && members.iter().all(knows) {
                outsider.written = Some(self.wrote.clone());
            }
        }
        Ok(())
    }
}

impl Check for Outsiders {
    fn watches(&self) -> Kinds {
        Kinds::PUBLISHED | Kinds::ISSUED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Published { after, .. } if moment.plan.expels() => {
                for (replica, seq) in after.cells.vector().iter() {
                    let known = self.wrote.entry(replica).or_default();
                    *known = seq.max(*known);
                }
                self.latest.insert(moment.node, Arc::clone(after));
                self.judge(moment)
            }
            Observation::Issued(token) => {
                let issuer = self.latest.get(&token.issuer).map(|view| view.identity.node);
                let since_ms = issuer.and_then(|issuer| self.out.get(&issuer)?.knows_since_ms);
                let ago_ms = since_ms.map_or(0, |since_ms| moment.at_ms - since_ms);
                let issuer = &moment.plan.nodes[token.issuer];
                ensure!(
                    ago_ms <= ON_ITS_WAY_MS,
                    "{issuer} issued a token {ago_ms} ms after it learned that it was expelled"
                );
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn heard(&mut self, moment: Moment<'_>, last: &Logged, _: &Log) -> Result<()> {
        let Call::Expel { node, said } = &last.call else { return Ok(()) };
        let out = said.iter().find(|said| said.word == StatementKind::Remove);
        self.out.entry(*node).or_default().said = out.map(|said| said.entry().0);
        self.judge(moment)
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        for (node, written) in self.out.iter().filter_map(|(node, out)| Some((node, out.written.as_ref()?))) {
            // A node that forgets an old incarnation marks it as closed with `MAX_SEQ`, which is not a late change.
            let is_late = |(replica, seq): (ReplicaId, u64)| {
                replica.node == *node && seq < MAX_SEQ && seq > written.get(&replica).copied().unwrap_or(0)
            };
            if let Some(here) = end.find(|one| one.view.cells.vector().iter().any(is_late)) {
                bail!("{here} stores a change that {node} wrote after all members had learned of its expulsion");
            }
        }
        Ok(())
    }
}

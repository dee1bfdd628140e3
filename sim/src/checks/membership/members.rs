//! Checks that once a node learns that another one was expelled, it neither exchanges messages with that node nor
//! trusts its signing keys.

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{EntryId, StatementKind};

use crate::checks::{CallLog, Check, Evidence, FinalState, Invariant, KindSet, LoggedCall, RunEnd};
use crate::client::Call;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "members",
    statement: "A node that knows of an expulsion neither contacts the expelled node nor trusts its keys.",
    evidence: Evidence::Mutant("out-comes-back"),
    observer: Some(|_| Box::new(ExpulsionCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct ExpulsionCheck {
    /// The operator's statements that expel a node, each with that node.
    expulsions: BTreeSet<(EntryId, NodeId)>,
}

impl Check for ExpulsionCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let Observation::Published { after, .. } = observation else { return Ok(()) };
        let is_known = |(statement, node): &&(EntryId, NodeId)| {
            after.entries.contains(statement) && *node != after.identity.node
        };
        for (_, node) in self.expulsions.iter().filter(is_known) {
            ensure!(
                !after.pinned.contains_key(node),
                "{} still trusts the identity key of {node}, which was expelled",
                moment.name()
            );
            ensure!(
                !after.token_keys.values().any(|key| key.owner == *node),
                "{} still trusts the signing keys of {node}, which was expelled",
                moment.name()
            );
        }
        Ok(())
    }

    fn heard(&mut self, _: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        if let Call::Expel { node, said: statement } = &last.call {
            let removals = statement.iter().filter(|statement| statement.word == StatementKind::Remove);
            self.expulsions.extend(removals.map(|statement| (statement.entry().0, *node)));
        }
        Ok(())
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        let lacks =
            |one: &FinalState<'_>| self.expulsions.iter().any(|(statement, _)| !one.view.entries.contains(statement));
        match end.find_node(|one| end.converged_ms.is_some() && lacks(one)) {
            Some(here) => bail!("{here} never learned of an expulsion"),
            None => Ok(()),
        }
    }
}

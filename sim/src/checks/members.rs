//! From the moment at which a node learns that another one was expelled, it neither exchanges messages with that node
//! nor trusts its signing keys.

use std::collections::BTreeSet;

use symbolon_core::crdt::NodeId;
use symbolon_core::state::{EntryId, StatementKind};

use super::{Check, End, FinalState, Kinds, Log, Logged, Moment, Observation, Result, bail, ensure};
use crate::worlds::Call;

#[derive(Default)]
pub(super) struct Members {
    /// The operator's statements that expel a node, each with that node.
    out: BTreeSet<(EntryId, NodeId)>,
}

impl Check for Members {
    fn watches(&self) -> Kinds {
        Kinds::PUBLISHED
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let Observation::Published { after, .. } = observation else { return Ok(()) };
        let is_known =
            |(said, node): &&(EntryId, NodeId)| after.entries.contains(said) && *node != after.identity.node;
        for (_, node) in self.out.iter().filter(is_known) {
            ensure!(!after.pinned.contains_key(node), "{} still pins {node}, which was expelled", moment.name());
            ensure!(
                !after.token_keys.values().any(|key| key.owner == *node),
                "{} still trusts the signing keys of {node}, which was expelled",
                moment.name()
            );
        }
        Ok(())
    }

    fn heard(&mut self, _: Moment<'_>, last: &Logged, _: &Log) -> Result<()> {
        if let Call::Expel { node, said } = &last.call {
            let out = said.iter().filter(|said| said.word == StatementKind::Remove);
            self.out.extend(out.map(|said| (said.entry().0, *node)));
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, _: &Log) -> Result<()> {
        let lacks = |one: &FinalState<'_>| self.out.iter().any(|(said, _)| !one.view.entries.contains(said));
        match end.find(|one| end.converged_ms.is_some() && lacks(one)) {
            Some(here) => bail!("{here} never learned of an expulsion"),
            None => Ok(()),
        }
    }
}

//! Checks that a deleted client stays deleted. Once the deletion is acknowledged and the nodes have converged, every
//! node rejects the client, even if it was edited concurrently on another node.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use symbolon_core::state::status;

use crate::checks::{CallLog, Check, Evidence, Invariant, RunEnd};
use crate::client::Call;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "denials",
    statement: "A deleted client stays deleted on every node, even if it was edited concurrently.",
    evidence: Evidence::Mutant("deny-loses"),
    observer: Some(|_| Box::new(DeletedClientCheck)),
    only_in: None,
};

struct DeletedClientCheck;

impl Check for DeletedClientCheck {
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let deleted = log.calls().filter_map(|logged| match &logged.call {
            Call::DeleteClient(id) => Some((id, logged.node)),
            _ => None,
        });
        for (id, origin) in deleted.collect::<BTreeMap<_, _>>() {
            let is_known = log.is_replicated(end, origin);
            if let Some(node_name) = end.find_node(|one| is_known && !one.view.is_denied(status::CLIENTS, id)) {
                bail!("{} deleted {id}, but {node_name} does not treat it as deleted", end.name(origin));
            }
        }
        Ok(())
    }
}

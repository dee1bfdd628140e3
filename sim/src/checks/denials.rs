//! A deleted client stays deleted: once its deletion is acknowledged and the nodes agree, every node rejects the
//! client, even if somebody edited it concurrently on another node.

use std::collections::BTreeMap;

use symbolon_core::state::status;

use super::{Check, End, Log, Result, bail};
use crate::worlds::Call;

pub(super) struct Denials;

impl Check for Denials {
    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        let deleted = log.calls().filter_map(|logged| match &logged.call {
            Call::DeleteClient(id) => Some((id, logged.node)),
            _ => None,
        });
        for (id, by) in deleted.collect::<BTreeMap<_, _>>() {
            let is_known = log.is_known(end, by);
            if let Some(here) = end.find(|one| is_known && !one.view.is_denied(status::CLIENTS, id)) {
                bail!("{} deleted client {id}, but {here} does not deny it", end.name(by));
            }
        }
        Ok(())
    }
}

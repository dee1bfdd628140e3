//! The invariants that decide which nodes take part in a cluster, and what a hostile one can do.

pub(crate) mod forgeries;
pub(crate) mod invitations;
pub(crate) mod links;
pub(crate) mod members;
pub(crate) mod uninvited_nodes;

use symbolon_core::state::{EntryId, EntryKind, Statement, View};

/// The membership statements among a node's entries, whether or not its roster counts them.
fn stored_statements(view: &View) -> impl Iterator<Item = Statement> {
    let all = EntryId::new(EntryKind::STATEMENT, [0; 16])..=EntryId::new(EntryKind::STATEMENT, [0xff; 16]);
    view.entries.range(all).filter_map(|(id, _)| Statement::from_bytes(view.entries.get(id)?.bytes()))
}

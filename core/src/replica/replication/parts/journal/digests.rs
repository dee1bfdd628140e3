//! Caches the hashes of the durable state that peers compare during gossip to detect differences. A hash is
//! recomputed only if its data has changed.

use std::sync::OnceLock;

use crate::crdt::Digest;
use crate::gossip::expiring_digest;
use crate::state::View;

/// Digests of one view.
#[derive(Clone, Debug, Default)]
pub(super) struct ViewDigests {
    /// The digest of the (node, version) pairs of all records, including those of former incarnations.
    pub records: Digest,
    /// The digest of the expiring entries, once a round has asked for it. It takes time for each epoch that has
    /// entries, so a write alone does not compute it.
    expiring: OnceLock<Digest>,
}

impl ViewDigests {
    /// The digests of a view. `known` are those of the `earlier` view, and stay where nothing has changed.
    pub fn update(view: &View, earlier: &View, known: ViewDigests) -> ViewDigests {
        let same_set = view.entries.arrivals_end() == earlier.entries.arrivals_end()
            && view.entries.purge_mark() == earlier.entries.purge_mark();
        // The maps are persistent, so a shared pointer proves equal content without a comparison.
        let same_records = view.nodes.ptr_eq(&earlier.nodes) && view.former.ptr_eq(&earlier.former);
        ViewDigests {
            records: if same_records { known.records } else { records_digest(view) },
            expiring: if same_set { known.expiring } else { OnceLock::new() },
        }
    }

    /// Computes the digests of the first view.
    pub fn new(view: &View) -> ViewDigests {
        ViewDigests { records: records_digest(view), expiring: OnceLock::new() }
    }

    /// The digest of the expiring entries whose kinds this build knows, made from the digests of their epochs. `view` is the one that these
    /// digests belong to.
    pub(crate) fn expiring_entries_digest(&self, view: &View) -> Digest {
        *self.expiring.get_or_init(|| expiring_digest(view, view.entry_kinds()))
    }
}

fn records_digest(view: &View) -> Digest {
    let mut text = Vec::with_capacity(24 * (view.nodes.len() + view.former.len()));
    for record in view.nodes.values().chain(view.former.values()) {
        text.extend_from_slice(&record.node.0);
        text.extend_from_slice(&record.version.to_be_bytes());
    }
    Digest::of(&text)
}

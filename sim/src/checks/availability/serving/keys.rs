//! Detects when replicated data takes away the keys with which a node serves.

use std::collections::BTreeSet;
use std::sync::Arc;

use symbolon_core::state::{KeyStage, View, WrappingKeys};

/// The keys of one node.
#[derive(Clone, Default)]
pub(super) struct KeyHistory {
    /// The ID of the latest key that signed.
    signer: Option<Arc<str>>,
    /// The latest wrapping keys that were usable.
    wrapping: WrappingKeys,
    /// The signing keys that a restore has brought back after their retirement. A peer's record can retire them again.
    revived: BTreeSet<Arc<str>>,
    /// The latest view that lacked a key for one of these reasons.
    lost_ms: Option<u64>,
}

impl KeyHistory {
    /// Records a start from a replaced disk. `lost` is the last view of the former disk.
    pub(super) fn record_replaced_disk(&mut self, lost: &View, restored: &View) {
        let own = restored.identity.node;
        let was_in_use = |kid: &str| {
            let key = lost.nodes.get(&own).and_then(|record| record.token_key(kid));
            key.is_some_and(|key| !matches!(key.stage, KeyStage::Retiring(_)))
        };

        let keys = restored.nodes.get(&own).into_iter().flat_map(|record| &record.token_keys);
        self.revived.extend(keys.filter(|key| !was_in_use(&key.kid)).map(|key| Arc::clone(&key.kid)));
    }

    pub(super) fn record_view(&mut self, at_ms: u64, view: &View) {
        let is_withdrawn = |kid: &Arc<str>| view.key_is_withdrawn(kid) || self.revived.contains(kid);
        let has_lost_signer = view.signer.is_none() && self.signer.as_ref().is_some_and(is_withdrawn);
        let has_lost_wrapping_keys = view.wrapping.sealing().is_none()
            && !self.wrapping.keys.is_empty()
            && !view.wrapping_keys().any(|(named, _)| self.wrapping.keys.iter().any(|key| key.id == named));
        if has_lost_signer || has_lost_wrapping_keys {
            self.lost_ms = Some(at_ms);
        }

        if let Some(signer) = &view.signer {
            self.signer = Some(Arc::clone(&signer.kid));
        }
        if view.wrapping.sealing().is_some() {
            self.wrapping.clone_from(&view.wrapping);
        }
    }

    /// Whether the node has lacked a key because of a withdrawal, at or after this time.
    pub(super) fn was_lost_since(&self, since_ms: u64) -> bool {
        self.lost_ms.is_some_and(|lost_ms| lost_ms + super::HANDLING_MS >= since_ms)
    }
}

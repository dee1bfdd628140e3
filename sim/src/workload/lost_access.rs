//! Records since when each node has known that a user may no longer use a provisioned app.

use std::collections::BTreeMap;

use symbolon_core::crdt::VersionVector;
use symbolon_core::state::View;

use super::integrations::admitted_users;
use crate::environment::receivers::host_of;

/// A loss of access that a node has stored, and that nothing on that node has reversed.
pub(crate) struct AccessLoss {
    /// The user's login name.
    pub user: String,
    pub since_ms: u64,
    /// The changes that the node had at that time.
    pub vector: VersionVector,
}

/// One node's knowledge of one app. Both maps are by `sub`.
#[derive(Default)]
struct AppAccess {
    admitted: BTreeMap<String, String>,
    losses: BTreeMap<String, AccessLoss>,
}

/// By node, and then by the app's host.
#[derive(Default)]
pub(crate) struct LostAccess(BTreeMap<usize, BTreeMap<String, AppAccess>>);

impl LostAccess {
    pub fn get(&self, node: usize, host: &str, sub: &str) -> Option<&AccessLoss> {
        self.0.get(&node)?.get(host)?.losses.get(sub)
    }

    /// Forgets the losses of a node whose database was replaced.
    pub fn forget(&mut self, node: usize) {
        self.0.remove(&node);
    }

    /// Records a view that the node has published.
    pub fn observe(&mut self, node: usize, at_ms: u64, view: &View) {
        let mut previous = self.0.remove(&node).unwrap_or_default();
        for target in view.provisioning_targets() {
            let host = host_of(&target.url);
            let mut app = previous.remove(host).unwrap_or_default();
            let admitted = admitted_users(view, &target.app);

            for (sub, user) in app.admitted.into_iter().filter(|(sub, _)| !admitted.contains_key(sub)) {
                app.losses.insert(sub, AccessLoss { user, since_ms: at_ms, vector: view.cells.vector().clone() });
            }
            app.losses.retain(|sub, _| !admitted.contains_key(sub));
            self.0.entry(node).or_default().insert(host.to_owned(), AppAccess { admitted, losses: app.losses });
        }
    }
}

//! What outbound SCIM stores about access that may remain in an app: open removals, and unmanaged accounts.

use std::collections::BTreeSet;

use minicbor::{Decode, Encode};

use crate::config::MAX_ID_BYTES;
use crate::fault::Invalid;
use crate::state::provisioning::check_remote_id;
use crate::state::text::check_text;
use crate::state::{Collection, CollectionValue, View};
use crate::time::Wall;

/// A user's removal that an app has not confirmed. It outlasts the ledger, the user and the app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct OpenRemoval {
    /// The client ID.
    #[n(0)]
    pub(crate) app: String,
    /// The ledger that last showed the removal.
    #[n(1)]
    pub(crate) generation: u64,
    /// When a node first noticed it. `None` while all its causes are dismissed.
    #[n(2)]
    pub(crate) since: Option<Wall>,
    /// The hashes of the user's names and addresses, which a deletion would lose.
    #[n(3)]
    pub(crate) names: Vec<u64>,
    /// The keys of the causes that an administrator has dismissed. Any other cause opens the removal again.
    #[n(4)]
    pub(crate) dismissed: BTreeSet<u64>,
}

/// An active account that a comparison found in an app, but not in the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct UnmanagedAccount {
    #[n(0)]
    pub(crate) remote_id: String,
    #[n(1)]
    pub(crate) name: String,
}

impl CollectionValue for OpenRemoval {
    const COLLECTION: Collection = Collection(110);
    const NAME: &'static str = "open_removals";

    fn check(&self) -> Result<(), Invalid> {
        check_text("app", &self.app, MAX_ID_BYTES)
    }
}

impl CollectionValue for UnmanagedAccount {
    const COLLECTION: Collection = Collection(111);
    const NAME: &'static str = "unmanaged_accounts";

    fn check(&self) -> Result<(), Invalid> {
        check_text("name", &self.name, MAX_ID_BYTES)?;
        check_remote_id(&self.remote_id)
    }
}

impl View {
    /// The merged record with this ID. Every node records a removal, so concurrent values are common.
    pub(crate) fn open_removal(&self, id: &str) -> Option<OpenRemoval> {
        let cell = self.cell(OpenRemoval::COLLECTION, id)?;
        let records = cell.siblings().filter_map(|sibling| sibling.value.read::<OpenRemoval>()).cloned();
        records.reduce(|one, other| OpenRemoval {
            app: one.app,
            generation: one.generation.max(other.generation),
            since: one.since.into_iter().chain(other.since).min(),
            names: if one.names.len() < other.names.len() { other.names } else { one.names },
            dismissed: &one.dismissed | &other.dismissed,
        })
    }
}

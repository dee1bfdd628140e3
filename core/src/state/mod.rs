//! The replicated state: the cells, expiring entries and signed records on which the cluster agrees, and how they are
//! read.
//!
//! A collection is a file with its type, in the folder of its subject, and a line in [`COLLECTIONS`]. Each folder lists
//! its exports, and other modules name them without the folder, as in `state::Client`. The state changes only through
//! the types of [`crate::crdt`], and does not depend on messages or peers.

mod apps;
mod cluster;
mod credentials;
mod merge;
mod settings;
mod store;
mod users;

pub use apps::*;
pub use cluster::*;
pub use credentials::*;
pub use merge::{ConflictVersion, EditConflict, MergeIndex};
pub(crate) use merge::{Editable, keep_stricter_changes, suspension_error};
pub use settings::*;
pub use store::*;
pub use users::*;

//! The replicated settings on a running node: validates changes, and builds the mail relay, the directory client and
//! the branding that the current view describes.

pub mod candidate;
mod connector;
pub(crate) mod live;
pub(crate) mod report;

pub use self::candidate::{SectionCandidate, UpdateMode};
pub use self::connector::NetworkConnector;
pub use self::live::LiveSettings;
pub use symbolon_base::config::fields::{SectionField, UploadKind, fields};

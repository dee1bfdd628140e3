//! Converts the files that other identity providers export to the records of the import API.
//!
//! Each source has a module with a function `read`. Readers perform no I/O. They check the format of a file; the node
//! checks names, hashes and conflicts with existing data.

mod active_directory;
pub mod authelia;
mod collect;
pub mod csv;
mod email;
pub mod htpasswd;
pub mod keycloak;
pub mod ldif;
pub mod pocket_id;
mod representable;
mod sniff;
#[cfg(test)]
mod tests;
pub mod text;

use symbolon_api::error::ErrorReason;
use symbolon_api::import::{Note, Records};
use symbolon_core::fault::Message;
use symbolon_core::request::{Confirmations, MissingConfirmation};
use zeroize::Zeroizing;

/// The maximum size of one import's files, after decompression.
pub const MAX_BYTES: usize = 512 << 20;
/// The maximum number of users in one import.
pub const MAX_USERS: usize = 250_000;
/// The number of errors after which a reader stops.
pub const MAX_ERRORS: usize = 100;

/// A file to import.
pub struct InputFile {
    /// The file name, for error messages.
    pub name: String,
    /// The contents.
    pub bytes: Zeroizing<Vec<u8>>,
}

/// The contents of a source's files.
#[derive(Default)]
pub struct ParsedExport {
    /// What can be imported.
    pub records: Records,
    /// What is not imported, or is imported in a different form.
    pub notes: Vec<Note>,
    /// The ways in which the import could grant more than the source did, each with its location.
    pub side_effects: Vec<(String, MissingConfirmation)>,
    /// The name of the Keycloak realm.
    pub realm: Option<String>,
    /// Whether the users are in an LDAP directory, so that the import requires the option `directory`.
    pub has_directory: bool,
}

/// The contents of the files, or at most [`MAX_ERRORS`] errors.
pub type ParseResult = Result<ParsedExport, Vec<Note>>;

impl ParsedExport {
    /// Refuses the export unless its side effects are confirmed.
    ///
    /// # Errors
    /// One for each side effect that is not confirmed.
    pub fn require_confirmations(self, confirmed: Confirmations) -> ParseResult {
        let missing = self.side_effects.iter().filter(|(_, it)| !confirmed.contains(it.effect)).take(MAX_ERRORS);
        let errors = Vec::from_iter(missing.map(|(location, it)| note_with_reason(location, it.message())));
        if errors.is_empty() { Ok(self) } else { Err(errors) }
    }
}

/// A note about the record at `location`.
pub fn note_at(location: impl Into<String>, message: impl Into<String>) -> Note {
    Note { location: location.into(), message: message.into(), reason: None }
}

/// Like [`note_at`], for a message that has an ID.
pub(crate) fn note_with_reason(location: &str, message: Message) -> Note {
    let reason = ErrorReason::from_parts(message.id, &message.args, message.field.as_deref()).map(Box::new);
    Note { reason, ..note_at(location, message.text) }
}

/// The time that decides which accounts have expired, in seconds since 1970.
fn now_s() -> i64 {
    let now = std::time::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_secs());
    i64::try_from(now).unwrap_or(jiff::Timestamp::MAX.as_second())
}

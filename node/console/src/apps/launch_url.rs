//! Formats an app's address and client ID for display and links.

use std::borrow::Cow;

use symbolon_core::uri;

/// The host and port of an address, for display.
pub(super) fn display_host(address: &str) -> &str {
    uri::authority(address)
}

/// Encodes a client id as a path segment. Ids that were chosen by hand may contain any character.
pub(crate) fn path_segment(id: &str) -> Cow<'_, str> {
    match id {
        // Unescaped, `new` would be the path of the page for new apps.
        "new" => "%6Eew".into(),
        other => uri::encode(other).into(),
    }
}

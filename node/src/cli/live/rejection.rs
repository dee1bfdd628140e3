//! Classifies a node's error responses. Older nodes send no `reason`, so this module falls back to their released
//! wording. Other modules do not match the text of an error response.

use symbolon_api::error::ErrorBody;

/// Whether the node has only just started, so that the request can be repeated.
pub(super) fn is_starting(error: &ErrorBody) -> bool {
    const RELEASED: [&str; 2] = [
        "this node is still starting: try again in a moment",
        "this node has only just begun: try again in a moment",
    ];
    match &error.reason {
        Some(reason) => reason.id.as_deref() == Some("node_starting_try_again"),
        None => RELEASED.contains(&error.message.as_str()),
    }
}

/// The request field that the node rejected.
pub(super) fn invalid_field(error: &ErrorBody) -> Option<&str> {
    match &error.reason {
        Some(reason) => reason.field.as_deref(),
        None => error.message.split_once(": ").map(|(field, _)| field),
    }
}

/// Whether an older node rejected a query parameter that was added after its release.
pub(super) fn lacks_parameter(error: &ErrorBody, name: &str) -> bool {
    let released = [format!("unknown field `{name}`"), format!("{name}: unknown query parameter")];
    released.iter().any(|wording| error.message.contains(wording))
}

//! Classifies a node's error responses. Older nodes send no `reason`, so this module falls back to their released
//! wording. Other modules do not match the text of an error response.

use serde_json::Value;
use symbolon_api::configuration::PlanProblem;
use symbolon_api::error::ErrorBody;

/// Whether the node has only just started, so that the request can be repeated.
pub(super) fn is_starting(error: &ErrorBody) -> bool {
    const LEGACY_MESSAGES: [&str; 2] = [
        "this node is still starting: try again in a moment",
        "this node has only just begun: try again in a moment",
    ];
    match &error.reason {
        Some(reason) => reason.id.as_deref() == Some("node_starting_try_again"),
        None => LEGACY_MESSAGES.contains(&error.message.as_str()),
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

/// The message of an error, without the field's name if that field only identifies the user.
pub(super) fn strip_user_field(error: &ErrorBody) -> &str {
    let is_about_user = matches!(invalid_field(error), Some("user" | "username"));
    error.message.split_once(": ").filter(|_| is_about_user).map_or(&error.message, |(_, problem)| problem)
}

/// The top-level field that a plan's problem is about, or the kind of the object that is missing.
pub(super) fn problem_subject(problem: &PlanProblem) -> &str {
    let path = match &problem.reason {
        Some(reason) => reason.field.as_ref().or(reason.args.get("what")),
        None => Some(&problem.message),
    };
    path.and_then(|path| path.split([':', '.', '[', ' ']).next()).unwrap_or_default()
}

/// Whether conflicting changes have suspended the provider with this settings section.
pub(super) fn is_suspended(section: &Value) -> bool {
    const LEGACY_MESSAGES: &str = "this provider is disabled, because concurrent changes have no allowed group in common: \
                            set allowed_groups again";
    section["suspended"] == true
        || section["warnings"].as_array().into_iter().flatten().any(|it| it == LEGACY_MESSAGES)
}

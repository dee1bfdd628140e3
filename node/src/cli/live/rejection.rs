//! Classifies a node's error responses by their `reason`, which does not depend on the wording.

use symbolon_api::configuration::PlanProblem;
use symbolon_api::error::ErrorBody;

/// Whether the node has only just started, so that the request can be repeated.
pub(super) fn is_starting(error: &ErrorBody) -> bool {
    error.reason.as_ref().is_some_and(|reason| reason.id.as_deref() == Some("node_starting_try_again"))
}

/// The request field that the node rejected.
pub(super) fn invalid_field(error: &ErrorBody) -> Option<&str> {
    error.reason.as_ref()?.field.as_deref()
}

/// The message of an error, without the field's name if that field only identifies the user.
pub(super) fn strip_user_field(error: &ErrorBody) -> &str {
    let is_about_user = matches!(invalid_field(error), Some("user" | "username"));
    error.message.split_once(": ").filter(|_| is_about_user).map_or(&error.message, |(_, problem)| problem)
}

/// The top-level field that a plan's problem is about, or the kind of the object that is missing.
pub(super) fn problem_subject(problem: &PlanProblem) -> &str {
    let path = problem.reason.as_ref().and_then(|reason| reason.field.as_ref().or(reason.args.get("what")));
    path.and_then(|path| path.split([':', '.', '[', ' ']).next()).unwrap_or_default()
}

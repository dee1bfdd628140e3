//! Reports users who may be the same person, and has the routes that merge them or mark them as separate.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use serde_json::json;
use symbolon_api::names::{UserMerge, UserSeparation};
use symbolon_api::readiness::Condition;
use symbolon_core::admin::{MergeUsers, SeparateUser};
use symbolon_core::fault::{Message, list_names};
use symbolon_core::state::{DuplicatePair, Namespace, View};
use symbolon_recipes::quote::{QuoteContext, Syntax};

use super::apply_change;
use super::routing::Routes;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::commit::target::resolve_user;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::ops::scim_health::unmanaged_users_warning;

/// The most warnings of each kind that the status lists.
const MAX_WARNINGS: usize = 100;

/// Both decisions require the permissions of a SCIM link, which also decides who controls a user.
pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/users/{name}/merge")
        .post(merge, Requirement::ALL_SECTIONS, |op| {
            op.summary("Moves a duplicate's external accounts to this user, and disables the duplicate.")
                .body::<UserMerge>(json!({ "duplicate": "ada-2" }))
                .errors(&[404, 409])
                .empty_or_receipt()
        })
        .at("/api/admin/users/{name}/separate")
        .post(separate, Requirement::ALL_SECTIONS, |op| {
            op.summary("Ends the reports that this user may be the same person as another.")
                .body::<UserSeparation>(json!({ "other": "ada-2" }))
                .errors(&[404])
                .empty_or_receipt()
        })
}

async fn merge(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(user): PathParams,
    Params(wait): Params<WaitParams>,
    Json(UserMerge { duplicate }): Json<UserMerge>,
) -> Result<Response, ApiError> {
    let request = MergeUsers { user: resolve_user(&app, user), duplicate: resolve_user(&app, duplicate) };
    apply_change(&app, admin, request, &wait.or_brief_wait()).await
}

async fn separate(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(user): PathParams,
    Params(wait): Params<WaitParams>,
    Json(UserSeparation { other }): Json<UserSeparation>,
) -> Result<Response, ApiError> {
    let request =
        SeparateUser { user: resolve_user(&app, user), other: other.map(|typed| resolve_user(&app, typed)) };
    apply_change(&app, admin, request, &wait.or_brief_wait()).await
}

/// Warnings about possible duplicates, users whom no external system manages, memberships of unknown origin,
/// and skipped entries of the users file.
pub(super) fn warnings(view: &View) -> Vec<Condition> {
    let pairs = view.duplicate_users(MAX_WARNINGS).into_iter().map(|pair| describe_pair(view, &pair));
    let unmanaged = view.scim_sources().filter_map(|source| unmanaged_users_warning(view, &source));
    let skipped = view.users_file_collisions().take(MAX_WARNINGS).map(|(user, collision)| {
        Message::new(
            "users_file_collision",
            "the user {name:?} of the users file was not imported: {problem}",
            &[&user, &collision],
        )
    });

    let waiting = view.users_awaiting_approval().take(MAX_WARNINGS).map(|user| {
        Message::new(
            "user_awaiting_approval",
            "the new user {name:?} is disabled, because their external account belonged to another user, or has \
             the name of an earlier account: merge them into the person's earlier user with `symbolon user merge`, \
             or decide with `symbolon user enable` or `symbolon user disable`",
            &[&view.user_name(user)],
        )
    });
    let detached = list_names(view.detached_users().map(|user| view.user_name(user))).map(|users| {
        Message::new(
            "users_detached",
            "the provider or directory that created these users can no longer end their access: {users}. Disable \
             each, or keep them as a local user with `symbolon user separate NAME`",
            &[&users],
        )
    });

    let unreviewed = view.unreviewed_memberships().take(MAX_WARNINGS).map(|(user, group)| {
        Message::new(
            "membership_unreviewed",
            "an earlier release did not record whether a mapping added {user:?} to {group:?}, so removing a mapping \
             will not end this membership: keep it with `symbolon group add-member`, or end it with `symbolon group \
             remove-member`",
            &[&view.user_name(user), &view.current_name(Namespace::Groups, group)],
        )
    });

    let messages = waiting.chain(pairs).chain(detached).chain(unreviewed).chain(unmanaged).chain(skipped);
    messages
        .map(|message| Condition { name: message.id.unwrap_or_default().to_owned(), detail: message.text })
        .collect()
}

fn describe_pair(view: &View, pair: &DuplicatePair) -> Message {
    let names = [view.user_name(&pair.user), view.user_name(&pair.duplicate)];

    // Another system chose the names, so each must remain one argument, and must not become an option.
    let mut arguments = names.map(|name| Syntax::Sh.quote(name, QuoteContext::Nothing)).join(" ");
    if names.iter().any(|name| name.starts_with('-')) {
        arguments.insert_str(0, "-- ");
    }

    Message::new(
        "duplicate_users",
        "the users {user:?} and {duplicate:?} have matching names or addresses, and disabling one does not affect \
         the other: if you know that they are one person, run `symbolon user merge {merged}`; otherwise run \
         `symbolon user separate {separated}`",
        &[&names[0], &names[1], &arguments, &arguments],
    )
}

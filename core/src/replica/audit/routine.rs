//! Decides whether a request is routine traffic, such as a sign-in or a token request. The audit entries of routine
//! requests stay on their node, and all others are replicated.
//!
//! A rate limit bounds the replicated entries for users' changes to their own accounts. Changes by administrators, and
//! those that a sign-in copies from a directory or an upstream provider, have no limit.

use super::fields::is_account_revocation;
use crate::config::Registration;
use crate::state::{
    CellId, Collection, CollectionValue, Consent, Exposure, ImportedPassword, ImportedSecret, RevocationMark,
    SubjectSalt, UpstreamIdentity, View,
};
use crate::wire::audit::AuditEntry;

/// The steps of sign-ins and token flows that can write.
const ROUTINE_ACTIONS: &[&str] = &[
    "token",
    "allow_app",
    "answer_device",
    "authorize",
    "authorize_device",
    "confirm_sign_in",
    "forward_auth",
    "forward_auth_callback",
    "forward_auth_check",
    "introspect",
    "ldap_bind",
    "list_session",
    "password_login",
    "push_request",
    "renew_login",
    "renew_session",
    "revoke",
    "second_factor",
    "sign_out",
    "sync_user",
    "tell_apps",
    "upgrade_password",
    "upgrade_secret",
    "userinfo",
];

/// What those steps write as a matter of course. A step that writes anything else, such as a membership from a
/// directory, is not routine.
const ROUTINE_COLLECTIONS: &[Collection] = &[
    Consent::COLLECTION,
    Exposure::COLLECTION,
    ImportedPassword::COLLECTION,
    ImportedSecret::COLLECTION,
    SubjectSalt::COLLECTION,
    UpstreamIdentity::COLLECTION,
    // A new consent can displace an old one.
    RevocationMark::COLLECTION,
];

pub(super) fn is_routine(state: &View, entry: &AuditEntry, cells: &[CellId]) -> bool {
    match &*entry.action {
        // Unlike a revocation, a sign-out names neither a user nor a session.
        "end_session" => entry.subject.is_empty() && entry.details.is_empty(),
        "register" | "manage_registration" => !matches!(state.config.registration, Registration::Token),
        action => {
            ROUTINE_ACTIONS.contains(&action)
                && cells
                    .iter()
                    .all(|cell| ROUTINE_COLLECTIONS.contains(&cell.collection) && !is_account_revocation(cell))
        }
    }
}

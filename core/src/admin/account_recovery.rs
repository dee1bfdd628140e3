//! Reports the API tokens and node invitations that the recovery of an account revokes, so that an administrator can
//! replace the legitimate ones.

use data_encoding::HEXLOWER;

use crate::fault::{Message, list_names};
use crate::state::{TokenStatus, View};
use crate::time::Wall;

/// The API tokens that a user created, and that were revoked between two states.
pub fn revoked_tokens(before: &View, after: &View, user: &str, now: Wall) -> Option<Message> {
    let created = before.tokens_created_by(user, now);
    let revoked = created.filter(|(id, _)| after.token_status(id, now) == Some(TokenStatus::Revoked));
    let tokens = list_names(revoked.map(|(_, token)| token.name.as_str()))?;
    Some(Message::new(
        "recovery_revoked_tokens",
        "the API tokens that this user created are revoked: {tokens}. To replace one, run `symbolon token create`, \
         or `symbolon scim token` for a SCIM source",
        &[&tokens],
    ))
}

/// The node invitations that a user created, and that were revoked between two states.
pub fn revoked_node_invitations(before: &View, after: &View, user: &str, now: Wall) -> Option<Message> {
    let ids: Vec<String> = before
        .node_invitations_created_by(user, now)
        .iter()
        .filter(|invitation| after.node_invitation(invitation.entry.id).is_some_and(|stored| stored.is_revoked))
        .map(|invitation| HEXLOWER.encode(&invitation.entry.id))
        .collect();
    let invitations = list_names(ids.iter().map(String::as_str))?;
    Some(Message::new(
        "recovery_revoked_node_invitations",
        "the node invitations that this user created are revoked: {invitations}",
        &[&invitations],
    ))
}

/// The API tokens that end when a user sets a password through a reset link.
pub fn tokens_revoked_by_link(view: &View, user: &str, now: Wall) -> Option<Message> {
    let tokens = list_names(view.tokens_created_by(user, now).map(|(_, token)| token.name.as_str()))?;
    Some(Message::new(
        "reset_link_revokes_tokens",
        "using this link revokes the API tokens that this user created: {tokens}",
        &[&tokens],
    ))
}

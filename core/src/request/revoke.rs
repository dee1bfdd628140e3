//! Builds the changes that revoke sessions, tokens and other credentials. No other code decides which revocation marks
//! an event writes.
//!
//! A mark covers the credentials that this node has not received. Some stored ones are also removed or revoked
//! individually, so that the audit log and webhooks report them.

use std::collections::BTreeSet;

use super::Change;
use crate::compact::CollectTree;
use crate::mutants::perform;
use crate::state::{
    Client, CollectionValue, Consent, Namespace, NodeInvitation, NodeInviter, RevocationMark, View, former_name_cell,
    name, status,
};
use crate::time::Wall;

/// What an event revokes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Revocation<'a> {
    /// All credentials in the cluster, except node invitations that were created on a node's host.
    Everything,
    /// Like `Everything`, including those invitations, because an accepted database may lack their revocation.
    Database,
    /// A user's sessions, tokens, consents, app passwords and links, and the links that the user created.
    User(&'a str),
    /// Like `User`, except for the links that the user created: a first factor does not suggest a compromised account.
    FirstFactor(&'a str),
    /// The API tokens and node invitations that depend on an account, which is disabled or deleted at this time.
    Delegations(&'a str, Wall),
    /// The API tokens and node invitations that a user created, whose account is recovered at this time. An attacker
    /// may have created them. It accompanies `User`, which alone applies when users secure their own account.
    Recovery(&'a str, Wall),
    /// The names of a deleted user, which visitors and other accounts at providers can no longer claim.
    UserNames(&'a str),
    /// All app passwords of a user.
    AppPasswords(&'a str),
    /// A user's credentials and consent for one app.
    UserAppAccess { user: &'a str, client: &'a str },
    /// Everything that was issued under an app's ID. The ID is usable afterwards, even if its app was deleted.
    App(&'a str),
    /// Like `App`, but the ID stays unusable until another app is created with it.
    DeletedApp(&'a str),
    /// The grants and tokens that name the former URL of an MCP server, but have no record of that server.
    McpResource(&'a str),
    /// The links that were emailed to a user.
    Mailbox(&'a str),
    /// The membership of this group that reusable invitations grant.
    Group(&'a str),
    /// One API token, with the links and invitations that it created.
    ApiToken(&'a str),
    /// One reusable invitation.
    UserInvitation(&'a str),
    /// One node invitation.
    NodeInvitation([u8; 16]),
}

impl Change {
    /// The changes that make a revocation permanent on every node that receives them.
    pub(crate) fn revoke(revocation: Revocation<'_>, state: &View) -> Vec<Change> {
        use RevocationMark as Mark;
        match revocation {
            Revocation::Everything => revoke_everything(&[Mark::Cluster], state),
            Revocation::Database => revoke_everything(&[Mark::Cluster, Mark::Acceptance], state),
            Revocation::FirstFactor(user) => revoke_user(user, state),
            Revocation::User(user) => [revoke_user(user, state), vec![Change::mark(Mark::Creator(user))]].concat(),
            Revocation::Delegations(user, now) => revoke_delegations(user, state, now),
            Revocation::Recovery(user, now) => revoke_created_credentials(user, state, now),
            Revocation::UserNames(user) => revoke_names(user, state),
            Revocation::AppPasswords(user) => vec![Change::mark(Mark::AppPasswords(user))],
            Revocation::UserAppAccess { user, client } => revoke_access(user, client, state),
            Revocation::App(id) => vec![Change::mark(Mark::App(id)), Change::reinstate(status::CLIENTS, id)],
            Revocation::DeletedApp(id) => revoke_deleted_app(id),
            Revocation::McpResource(url) => vec![Change::mark(Mark::App(url))],
            Revocation::Mailbox(user) => vec![Change::mark(Mark::Mailbox(user))],
            Revocation::Group(name) => vec![Change::mark(Mark::Group(name))],
            Revocation::ApiToken(id) => revoke_api_token(id, state),
            Revocation::UserInvitation(id) if state.is_denied(status::INVITATIONS, id) => Vec::new(),
            Revocation::UserInvitation(id) => vec![Change::deny(status::INVITATIONS, id)],
            Revocation::NodeInvitation(id) => Vec::from_iter(state.node_invitation(id).and_then(revoke_invitation)),
        }
    }

    /// Whether this change is part of [`Revocation::User`] for this user, and of no lesser revocation.
    pub(crate) fn revokes_user(&self, user: &str) -> bool {
        self.cell().and_then(RevocationMark::from_cell) == Some(RevocationMark::Creator(user))
    }

    /// Writes a revocation mark.
    pub fn mark(mark: RevocationMark<'_>) -> Change {
        Change::Put(mark.cell(), RevocationMark::value())
    }
}

fn revoke_everything(marks: &[RevocationMark<'_>], state: &View) -> Vec<Change> {
    let mut changes: Vec<Change> = marks.iter().copied().map(Change::mark).collect();
    changes.extend(state.ids(Consent::COLLECTION, "").map(|id| Change::remove::<Consent>(id)));
    changes.extend(revoke_invitations(state, |_| true));
    changes
}

fn revoke_user(user: &str, state: &View) -> Vec<Change> {
    let mut changes = vec![Change::mark(RevocationMark::User(user))];
    changes.extend(state.consents(user).map(|(client, _)| Change::remove::<Consent>(&Consent::id(user, client))));
    changes
}

fn revoke_names(user: &str, state: &View) -> Vec<Change> {
    let aliases = state.aliases_of(Namespace::Users, user).into_iter().map(|alias| name::normalize_name(&alias.name));
    let names: BTreeSet<String> = aliases.chain([name::normalize_name(user)]).collect_tree();
    names.iter().map(|name| Change::Put(former_name_cell(name), status::denied_value())).collect()
}

fn revoke_access(user: &str, client: &str, state: &View) -> Vec<Change> {
    let mut changes = vec![
        Change::remove::<Consent>(&Consent::id(user, client)),
        Change::mark(RevocationMark::Access { user, client }),
    ];
    // Grants from before an MCP server was registered know it only by its URL.
    let url = state.get::<Client>(client).and_then(|server| server.mcp_resource.as_deref());
    changes.extend(url.map(|client| Change::mark(RevocationMark::Access { user, client })));
    changes
}

fn revoke_deleted_app(id: &str) -> Vec<Change> {
    let mut changes = vec![Change::mark(RevocationMark::App(id))];
    perform!(DenyLoses, {
        // Removing the cell is not enough, because a concurrent edit would survive it. The denial wins the merge.
        changes.push(Change::deny(status::CLIENTS, id));
    });
    changes
}

fn revoke_delegations(user: &str, state: &View, now: Wall) -> Vec<Change> {
    let mut changes = Vec::new();
    for (id, _) in state.active_tokens(now) {
        if !state.token_versions(id).any(|token| token.is_revoked_with(user)) {
            changes.extend(detach_token_from_owner(id, user, state));
        } else {
            changes.extend(revoke_api_token(id, state));
        }
    }
    changes.extend(revoke_invitations(state, |inviter| inviter.account.user == user));
    changes
}

/// A concurrent transfer would release a token from the mark, so the known ones are also revoked individually.
fn revoke_created_credentials(user: &str, state: &View, now: Wall) -> Vec<Change> {
    let mut changes = vec![Change::mark(RevocationMark::Recovery(user))];
    changes.extend(state.tokens_created_by(user, now).map(|(id, _)| Change::deny(status::API_TOKENS, id)));
    changes.extend(state.node_invitations_created_by(user, now).into_iter().filter_map(revoke_invitation));
    changes
}

/// Ends a token's dependency on a former owner.
fn detach_token_from_owner(id: &str, user: &str, state: &View) -> Option<Change> {
    let mut token = state.merged_token(id)?;
    let position = token.former_owners.iter().position(|owner| owner.user == user)?;
    token.former_owners.remove(position);
    Change::edit(state, id, &token).ok()?
}

fn revoke_api_token(id: &str, state: &View) -> Vec<Change> {
    if state.is_denied(status::API_TOKENS, id) {
        return Vec::new();
    }
    let mut changes = vec![Change::deny(status::API_TOKENS, id)];
    changes.extend(revoke_invitations(state, |inviter| inviter.api_token.as_deref() == Some(id)));
    changes
}

/// Revokes the unused node invitations whose creator matches.
fn revoke_invitations(state: &View, matches: impl Fn(NodeInviter) -> bool) -> Vec<Change> {
    let all = state.stored_node_invitations();
    all.filter(|invitation| invitation.inviter().is_some_and(&matches)).filter_map(revoke_invitation).collect()
}

fn revoke_invitation(invitation: NodeInvitation<'_>) -> Option<Change> {
    let NodeInvitation { entry, expiry, is_revoked, .. } = invitation;
    (!is_revoked).then(|| Change::InsertEntry { entry, value: invitation.revoked_value(), expiry, owner: None })
}

//! Determines which credentials an acknowledged call revokes, by the manual's table of revocation events.

use symbolon_core::oauth::{SignatureCache, verify};

use crate::checks::log::{LoggedCode, LoggedGrant};
use crate::checks::{CallLog, FinalState, LoggedCall};
use crate::client::api::{Client, Session};
use crate::client::jwt::unverified_claims;
use crate::client::{Call, CallResult, refresh_form};

/// One call can revoke hundreds of tokens for the same reason, so only the latest of each kind are probed.
const MAX_CREDENTIALS_PER_KIND: usize = 3;

/// A credential that a step obtained.
#[derive(Clone)]
pub(super) enum Credential {
    ClientToken(String),
    UserToken(String),
    RefreshToken(Client, String),
    Session(Session),
}

/// A credential, with the facts that decide which calls revoke it.
struct Issued<'a> {
    credential: Credential,
    /// Describes the credential in a failure message.
    description: String,
    user: Option<&'a str>,
    client: Option<String>,
    /// The session with which it ends.
    session: Option<&'a Session>,
}

impl Credential {
    /// Presents the credential to the node's core, without side effects.
    pub(super) fn is_accepted(&self, node: &FinalState<'_>) -> bool {
        match self {
            Credential::ClientToken(token) => verify(node.view, token, node.wall, &SignatureCache::default()).is_ok(),
            Credential::UserToken(token) => node.returns_userinfo(token),
            Credential::RefreshToken(client, token) => node.issues_tokens(client, refresh_form(token)),
            Credential::Session(session) => node.accepts_session(session),
        }
    }
}

/// The credentials that were issued before a call began and that it revokes, each with its description.
pub(super) fn revoked_credentials(log: &CallLog, revocation: &LoggedCall) -> Vec<(Credential, String)> {
    if !is_revocation(&revocation.call) {
        return Vec::new();
    }

    // A call that ended in the same millisecond may have followed the revocation.
    let earlier = log.calls().rev().filter(|logged| logged.at_ms < revocation.asked_ms);
    let mut revoked: Vec<(Credential, String)> = Vec::new();
    for issued in earlier.flat_map(|logged| issued_by(log, logged)) {
        let kind = std::mem::discriminant(&issued.credential);
        let same_kind = revoked.iter().filter(|(other, _)| std::mem::discriminant(other) == kind);
        if same_kind.count() < MAX_CREDENTIALS_PER_KIND && revokes(log, &revocation.call, &issued) {
            revoked.push((issued.credential, issued.description));
        }
    }
    revoked
}

fn is_revocation(call: &Call) -> bool {
    match call {
        // Setting the current password again revokes nothing.
        Call::SetPassword { .. } => false,
        Call::Revoke(_) | Call::Logout(_) | Call::EndEverything | Call::DeleteClient(_) => true,
        Call::TakeBack { .. } | Call::SetDenial { denied: true, .. } => true,
        other => other.ends_sessions_of().is_some(),
    }
}

fn revokes(log: &CallLog, call: &Call, issued: &Issued<'_>) -> bool {
    let is_for = |client: &String| issued.client.as_ref() == Some(client);
    match call {
        Call::Revoke(value) => matches!(&issued.credential, Credential::ClientToken(token) if token == value),
        Call::Logout(ended) => issued.session.is_some_and(|session| session.cookie == ended.cookie),
        Call::EndEverything => true,
        Call::DeleteClient(client) => is_for(client),
        Call::TakeBack { client, session } => {
            is_for(client) && issued.user.is_some() && issued.user == log.session_user(session)
        }
        Call::SetDenial { client, user, .. } => is_for(client) && issued.user == Some(user.as_str()),
        other => issued.user.is_some() && issued.user == other.ends_sessions_of(),
    }
}

fn issued_by<'a>(log: &'a CallLog, logged: &'a LoggedCall) -> Vec<Issued<'a>> {
    let at_ms = logged.at_ms;
    match &logged.heard {
        CallResult::Token(token) => vec![Issued {
            credential: Credential::ClientToken(token.clone()),
            description: format!("the client's token from {at_ms} ms"),
            user: None,
            client: unverified_claims(token)["client_id"].as_str().map(str::to_owned),
            session: None,
        }],
        CallResult::Session(session) => Vec::from_iter(logged.call.signed_in_user().map(|user| Issued {
            credential: Credential::Session(session.clone()),
            description: format!("the session of user {user} from {at_ms} ms"),
            user: Some(user),
            client: None,
            session: Some(session),
        })),
        _ => {
            let grant = logged.grant().and_then(|grant| Some((log.find_code(grant.code)?, grant)));
            grant.map(|(code, grant)| tokens_of(log, &code, &grant, at_ms)).unwrap_or_default()
        }
    }
}

fn tokens_of<'a>(log: &'a CallLog, code: &LoggedCode<'a>, grant: &LoggedGrant<'a>, at_ms: u64) -> Vec<Issued<'a>> {
    let user = log.session_user(code.session);
    let issued = |credential, kind: &str, session| Issued {
        credential,
        description: format!("the {kind} of user {} from {at_ms} ms", user.unwrap_or_default()),
        user,
        client: Some(grant.client.id.clone()),
        session,
    };

    let mut tokens = vec![issued(Credential::UserToken(grant.access.to_owned()), "access token", None)];
    if let Some(token) = grant.refresh {
        let credential = Credential::RefreshToken(grant.client.clone(), token.to_owned());
        tokens.push(issued(credential, "refresh token", (!code.how.offline).then_some(code.session)));
    }
    tokens
}

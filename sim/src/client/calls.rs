//! Describes the requests that simulated clients make, and their results, for the invariant checks. It also builds
//! the forms that simulated apps send.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow};
use hyper::Method;
use serde_json::Value;
use symbolon_core::crdt::NodeId;
use symbolon_core::oauth::{ClientRequest, Form};
use symbolon_core::state::Statement;
pub use symbolon_core::testkit::ADMINS;

use super::api::{Client, Session};
use super::join::{Admission, NodeInvitation};
use crate::plan::action;

/// A request to the admin API.
pub struct AdminRequest {
    pub method: Method,
    pub path: String,
    /// The JSON body of the request, or null if no body is sent.
    pub body: Value,
    /// Turns the JSON body of the response into the result of the call.
    pub read: Box<dyn Fn(Value) -> Result<CallResult> + Send + Sync>,
}

/// A description of a call, for the checks.
#[derive(Clone, Debug)]
pub enum Call {
    Login { user: String },
    Logout(Session),
    EndSessions(String),
    EndEverything,
    AddUser { user: String },
    SetPassword { user: String, password: String },
    SetDisabled { user: String, disabled: bool },
    DeleteUser(String),
    DeleteClient(String),
    // An operator blocks or unblocks a user for a client.
    SetDenial { client: String, user: String, denied: bool },
    // An operator restricts a client to these groups. `None` allows all users.
    Restrict { client: String, groups: Option<Vec<String>> },
    Authorize { client: Client, session: Session, how: action::Authorize },
    Redeem { client: Client, code: String },
    Refresh { client: Client, token: String, how: action::Refresh },
    // A client revokes this token of its own.
    Revoke(String),
    TakeBack { client: String, session: Session },
    Device(DeviceCall),
    PasswordLink(PasswordLinkCall),
    // A new node joins with the invitation that has this ID.
    Join { name: String, node: NodeId, invitation: String },
    RevokeNodeInvitation(String),
    // An operator expels a node, with statements that the cluster key has signed.
    Expel { node: NodeId, said: Vec<Statement> },
    // An operator replaces the cluster key with this one.
    ReplaceClusterKey(symbolon_core::crypto::PublicPoint),
    RotateKey,
    // An operator withdraws the signing key with this ID.
    WithdrawKey(String),
    SetWrappingKey([u8; 32]),
    // Any call whose details no check needs.
    Other,
}

/// The result of a call that was not refused.
#[derive(Clone, Debug)]
pub enum CallResult {
    // A client, with its secret if it has one.
    Client(Client),
    Secret(String),
    Session(Session),
    Code(String),
    Token(String),
    // The tokens that an app obtained for a user.
    Tokens { access: String, refresh: Option<String>, id: Option<String> },
    Invitation(NodeInvitation),
    // A new node was admitted to the cluster.
    Admitted(Admission),
    // The node has left the cluster.
    Left,
    // The codes that a device got.
    Device(DeviceCodes),
    // A link by which a user sets a password.
    Link(PasswordLink),
    // Recovery codes, each of which replaces the authenticator app once.
    Codes(Vec<String>),
    // The result of an introspection: whether the token is active.
    Active(bool),
    // A scripted operation has finished. The error describes a violated guarantee.
    // The call succeeded, and returned no data.
    Done,
}

/// The redirect URI of all apps in plans.
pub const REDIRECT_URI: &str = "https://127.0.0.1/callback";
/// The back-channel logout URI of the apps in plans.
pub(crate) const BACKCHANNEL_URI: &str = "https://127.0.0.1/signed-out";
/// The PKCE code verifier (RFC 7636) of all apps. One is enough, because apps of a plan steal no codes from each other.
const PKCE_VERIFIER: &str = "the-same-verifier-for-every-code-of-a-simulated-app";

impl CallResult {
    /// Summarizes the result for reports.
    pub fn summary(&self) -> String {
        match self {
            CallResult::Client(client) => format!("{}, {}", client.auth.name(), client.id),
            CallResult::Secret(_) => "a new secret".into(),
            CallResult::Session(session) if session.admin => "an administrator".into(),
            CallResult::Session(_) => "a user".into(),
            CallResult::Code(_) => "a code".into(),
            CallResult::Invitation(_) => "an invitation".into(),
            CallResult::Admitted(_) => "admitted".into(),
            CallResult::Left => "left".into(),
            CallResult::Device(_) => "a user code".into(),
            CallResult::Tokens { refresh, .. } => if refresh.is_some() { "two tokens" } else { "a token" }.into(),
            CallResult::Token(token) => format!("ES256 JWT, {} bytes", token.len()),
            CallResult::Link(_) => "a link".into(),
            CallResult::Codes(codes) => format!("{} recovery codes", codes.len()),
            CallResult::Active(active) => format!("active: {active}"),
            CallResult::Done => "done".into(),
        }
    }
}

impl Call {
    /// The user whose existing sessions this call ends, if there is one.
    pub(crate) fn ends_sessions_of(&self) -> Option<&str> {
        match self {
            Call::EndSessions(user) | Call::DeleteUser(user) => Some(user),
            Call::SetPassword { user, .. } | Call::SetDisabled { user, disabled: true } => Some(user),
            Call::PasswordLink(PasswordLinkCall::Use { link, .. }) => Some(&link.user),
            Call::PasswordLink(PasswordLinkCall::AddFactor { user }) => Some(user),
            _ => None,
        }
    }

    /// The user who signs in by this call.
    pub fn signed_in_user(&self) -> Option<&str> {
        match self {
            Call::Login { user } => Some(user),
            Call::PasswordLink(PasswordLinkCall::Use { link, .. }) => Some(&link.user),
            _ => None,
        }
    }
}

/// The query of an authorization request. With `offline`, the app also asks for `offline_access`.
pub fn authorization_query(client: &Client, offline: bool) -> String {
    let challenge = symbolon_core::oauth::pkce_challenge(PKCE_VERIFIER);
    let query = [
        ("client_id", client.id.as_str()),
        ("redirect_uri", REDIRECT_URI),
        ("response_type", "code"),
        ("scope", if offline { "openid offline_access" } else { "openid" }),
        ("code_challenge", &challenge),
        ("code_challenge_method", "S256"),
    ];
    let is_sent = |(name, _): &(&str, &str)| !(client.without_pkce && name.starts_with("code_challenge"));
    let query: Vec<_> = query.into_iter().filter(is_sent).collect();
    serde_urlencoded::to_string(query).expect("pairs of strings make a query")
}

/// Builds a form request with the client's authentication, as an endpoint would parse it from HTTP.
pub fn client_request(client: &Client, form: Vec<(&str, &str)>) -> ClientRequest {
    let (authorization, form) = client.authenticated_form(form);
    let form = Form::parse(form.as_bytes()).expect("what a client of the plan sends is a form");
    ClientRequest::new(authorization.as_deref(), form)
}

/// The form of the token request in which an app redeems a code.
pub(crate) fn redemption_form(code: &str) -> Vec<(&'static str, &str)> {
    vec![
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", REDIRECT_URI),
        ("code_verifier", PKCE_VERIFIER),
    ]
}

/// The form of the token request in which an app presents a refresh token.
pub(crate) fn refresh_form(token: &str) -> Vec<(&'static str, &str)> {
    vec![("grant_type", "refresh_token"), ("refresh_token", token)]
}

/// The authorization code in a redirect URL. If the URL has no code, its error is returned.
pub(crate) fn extract_code(address: &str) -> Result<String> {
    let query = address.split_once('?').map_or("", |(_, query)| query);
    let mut pairs: BTreeMap<String, String> = serde_urlencoded::from_str(query).unwrap_or_default();
    let error = pairs.remove("error").unwrap_or_else(|| "no code".into());
    pairs.remove("code").ok_or_else(|| anyhow!(error))
}

/// A call about a device, as checks see it.
#[derive(Clone, Debug)]
pub enum DeviceCall {
    Begin { device: String, client: Client },
    Answer { device: String, allows: bool },
    Poll { device: String },
}

#[derive(Clone, Debug)]
pub struct DeviceCodes {
    /// The code with which the device asks for its tokens.
    pub device_code: String,
    /// The code that the device shows to its user.
    pub user_code: String,
    /// The lifetime of both codes.
    pub expires_in_s: u64,
}

/// The form with which a device asks for its tokens.
pub(crate) fn poll_form(code: &str) -> Vec<(&'static str, &str)> {
    vec![("grant_type", "urn:ietf:params:oauth:grant-type:device_code"), ("device_code", code)]
}

/// A call about a password link, as checks see it.
#[derive(Clone, Debug)]
pub enum PasswordLinkCall {
    Make { maker: String },
    Open,
    // With a recovery code, the holder of the link also presents the user's second factor.
    Use { link: PasswordLink, code: Option<String> },
    AddFactor { user: String },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PasswordLink {
    pub name: String,
    /// The secret at the end of the link's URL.
    pub value: String,
    pub user: String,
}

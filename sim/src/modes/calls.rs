//! The calls that a plan's steps make to a node. Each has two forms: core requests to a bare replica, and HTTP
//! requests to a node's endpoints. Each mode uses the form that it needs, and the result depends only on the node.

use std::collections::BTreeMap;
use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use hyper::Method;
use serde_json::Value;
use symbolon_core::crdt::NodeId;
use symbolon_core::oauth::{ClientRequest, Form, IssueToken};
use symbolon_core::request::Question;
use symbolon_core::state::Statement;
pub use symbolon_core::testkit::ADMINS;

use super::client::api::{Api, Client, Session};
use super::core_mode::ReplicaClient;
use super::names::NameBindings;
use crate::plan::action::{self, DeviceCall, DeviceCodes, PasswordLink, PasswordLinkCall};

/// A call that a step makes to a node.
pub struct StepRequest {
    /// The description of the call that checks receive.
    pub call: Call,
    pub questions: CoreCall,
    pub requests: HttpCall,
    bind_names: BindNamesFn,
}

/// The call as core requests to a bare replica.
pub type CoreCall = Box<dyn FnOnce(ReplicaClient) -> Pin<Box<dyn Future<Output = Result<CallResult>>>> + Send>;

/// The call as HTTP requests to the endpoints of a node. The requests can be sent more than once.
#[derive(Clone)]
pub enum HttpCall {
    /// A single request to the admin API, which needs an administrator's session.
    Operators(Arc<AdminRequest>),
    /// A function that sends the requests of a client or a user.
    Others(Arc<dyn Fn(Api) -> CallFuture + Send + Sync>),
}

/// The future that sends a call's requests and yields its result.
type CallFuture = Pin<Box<dyn Future<Output = Result<CallResult>> + Send>>;

/// A function that binds names of the plan to the ids, secrets or tokens that a call returned.
pub type BindNamesFn = Box<dyn FnOnce(&mut NameBindings, &CallResult) + Send>;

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
    Invitation(action::NodeInvitation),
    // A new node was admitted to the cluster.
    Admitted(action::Admission),
    // The codes that a device got.
    Device(DeviceCodes),
    // A link by which a user sets a password.
    Link(PasswordLink),
    // Recovery codes, each of which replaces the authenticator app once.
    Codes(Vec<String>),
    // The result of an introspection: whether the token is active.
    Active(bool),
    // A scripted operation has finished. The error describes a violated guarantee.
    Errand(Result<(), String>),
    // The call succeeded, and returned no data.
    Done,
}

/// The redirect URI of all apps in plans.
pub const CALLBACK: &str = "https://127.0.0.1/callback";
/// The back-channel logout URI of the apps in plans.
pub const BACKCHANNEL_URI: &str = "https://127.0.0.1/signed-out";
/// The PKCE code verifier (RFC 7636) of all apps. One is enough, because apps of a plan steal no codes from each other.
const VERIFIER: &str = "the-same-verifier-for-every-code-of-a-simulated-app";

impl StepRequest {
    /// Builds a call from its data, in both forms: as questions to a bare replica, and as HTTP requests.
    pub fn new<D, Q, R>(
        data: D,
        questions: impl FnOnce(ReplicaClient, D) -> Q + Send + 'static,
        requests: impl Fn(Api, D) -> R + Send + Sync + 'static,
    ) -> StepRequest
    where
        D: Clone + Send + Sync + 'static,
        Q: Future<Output = Result<CallResult>> + 'static,
        R: Future<Output = Result<CallResult>> + Send + 'static,
    {
        let core_data = data.clone();
        let questions: CoreCall = Box::new(move |replica| Box::pin(questions(replica, core_data)));
        let requests = HttpCall::Others(Arc::new(move |api| Box::pin(requests(api, data.clone()))));
        StepRequest { call: Call::Other, questions, requests, bind_names: Box::new(|_, _| {}) }
    }

    /// A call in which an administrator changes something. Its only result is success or an error.
    pub fn operator<T, E: Error + Send + Sync + 'static>(
        question: impl Question<Answer = Result<T, E>>,
        method: Method,
        path: impl Into<String>,
        body: Value,
    ) -> StepRequest {
        let order = AdminRequest { method, path: path.into(), body, read: Box::new(|_| Ok(CallResult::Done)) };
        StepRequest::admin_with_result(question, |_| Ok(CallResult::Done), order)
    }

    /// An administrative call that returns data. A bare replica receives `question`, and `to_result` converts its
    /// response. A node with endpoints receives `order`.
    pub fn admin_with_result<T, E: Error + Send + Sync + 'static>(
        question: impl Question<Answer = Result<T, E>>,
        to_result: impl FnOnce(T) -> Result<CallResult> + Send + 'static,
        order: AdminRequest,
    ) -> StepRequest {
        let questions: CoreCall =
            Box::new(move |replica| Box::pin(async move { to_result(replica.ask(question).await?) }));
        StepRequest {
            call: Call::Other,
            questions,
            requests: HttpCall::Operators(order.into()),
            bind_names: Box::new(|_, _| {}),
        }
    }

    /// A call in which an app posts this form to the token endpoint, to get tokens for a user.
    pub fn tokens(client: &Client, form: Vec<(&'static str, &str)>) -> StepRequest {
        type Request = (Client, Vec<(&'static str, String)>);
        fn form_of((_, form): &Request) -> Vec<(&str, &str)> {
            form.iter().map(|(name, value)| (*name, value.as_str())).collect()
        }
        let form = form.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
        StepRequest::new(
            (client.clone(), form),
            |replica, request: Request| async move {
                let reply = replica.ask(IssueToken(client_request(&request.0, form_of(&request)))).await?.sign();
                Ok(CallResult::Tokens {
                    access: reply.access_token,
                    refresh: reply.refresh_token,
                    id: reply.id_token,
                })
            },
            |api, request: Request| async move { api.tokens(&request.0, form_of(&request)).await },
        )
    }

    /// Sets the description of this call that checks receive.
    pub fn observed_as(self, call: Call) -> StepRequest {
        StepRequest { call, ..self }
    }

    /// Adds a function that binds names of the plan to the results of this call.
    pub fn on_success(self, bind_names: impl FnOnce(&mut NameBindings, &CallResult) + Send + 'static) -> StepRequest {
        StepRequest { bind_names: Box::new(bind_names), ..self }
    }

    /// Splits the call into its description for checks, its two forms, and the function that binds names to its result.
    pub fn parts(self) -> (Call, CoreCall, HttpCall, BindNamesFn) {
        (self.call, self.questions, self.requests, self.bind_names)
    }
}

impl HttpCall {
    /// Sends the requests, in this administrator's session if they need one.
    pub async fn send(&self, api: &Api, admin: Option<&Session>) -> Result<CallResult> {
        match self {
            HttpCall::Operators(order) => {
                let admin = admin.ok_or_else(|| anyhow!("only an administrator can do this"))?;
                (order.read)(api.send_json(admin, order.method.clone(), &order.path, order.body.clone()).await?)
            }
            HttpCall::Others(send) => send(api.clone()).await,
        }
    }

    /// Adds a query to a request to the admin API. Other requests stay as they are.
    pub fn with_query(self, query: Option<String>) -> HttpCall {
        let (HttpCall::Operators(order), Some(query)) = (&self, query) else { return self };
        let separator = if order.path.contains('?') { '&' } else { '?' };
        let (path, original) = (format!("{}{separator}{query}", order.path), order.clone());
        let read = Box::new(move |answer| (original.read)(answer));
        HttpCall::Operators(Arc::new(AdminRequest {
            method: order.method.clone(),
            path,
            body: order.body.clone(),
            read,
        }))
    }

    pub fn need_admin(&self) -> bool {
        matches!(self, HttpCall::Operators(_))
    }
}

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
            CallResult::Device(_) => "a user code".into(),
            CallResult::Tokens { refresh, .. } => if refresh.is_some() { "two tokens" } else { "a token" }.into(),
            CallResult::Token(token) => format!("ES256 JWT, {} bytes", token.len()),
            CallResult::Link(_) => "a link".into(),
            CallResult::Codes(codes) => format!("{} recovery codes", codes.len()),
            CallResult::Active(active) => format!("active: {active}"),
            CallResult::Errand(Err(violation)) => violation.clone(),
            CallResult::Errand(Ok(())) | CallResult::Done => "done".into(),
        }
    }
}

impl Call {
    /// The user whose existing sessions this call ends, if there is one.
    pub fn ends_sessions_of(&self) -> Option<&str> {
        match self {
            Call::EndSessions(user) | Call::DeleteUser(user) => Some(user),
            Call::SetPassword { user, .. } | Call::SetDisabled { user, disabled: true } => Some(user),
            Call::PasswordLink(PasswordLinkCall::Use { link, .. }) => Some(&link.user),
            Call::PasswordLink(PasswordLinkCall::AddFactor { user }) => Some(user),
            _ => None,
        }
    }

    /// The user who signs in by this call.
    pub fn signs_in(&self) -> Option<&str> {
        match self {
            Call::Login { user } => Some(user),
            Call::PasswordLink(PasswordLinkCall::Use { link, .. }) => Some(&link.user),
            _ => None,
        }
    }
}

/// The query of an authorization request. With `offline`, the app also asks for `offline_access`.
pub fn authorization_query(client: &Client, offline: bool) -> String {
    let challenge = symbolon_core::oauth::challenge(VERIFIER);
    let query = [
        ("client_id", client.id.as_str()),
        ("redirect_uri", CALLBACK),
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
    let (authorization, form) = client.present(form);
    let form = Form::parse(form.as_bytes()).expect("what a client of the plan sends is a form");
    ClientRequest::new(authorization.as_deref(), form)
}

/// The form of the token request in which an app redeems a code.
pub fn redemption_form(code: &str) -> Vec<(&'static str, &str)> {
    vec![
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", CALLBACK),
        ("code_verifier", VERIFIER),
    ]
}

/// The form of the token request in which an app presents a refresh token.
pub fn refresh_form(token: &str) -> Vec<(&'static str, &str)> {
    vec![("grant_type", "refresh_token"), ("refresh_token", token)]
}

/// The authorization code in a redirect URL. If the URL has no code, its error is returned.
pub fn code_in(address: &str) -> Result<String> {
    let query = address.split_once('?').map_or("", |(_, query)| query);
    let mut pairs: BTreeMap<String, String> = serde_urlencoded::from_str(query).unwrap_or_default();
    let error = pairs.remove("error").unwrap_or_else(|| "no code".into());
    pairs.remove("code").ok_or_else(|| anyhow!(error))
}

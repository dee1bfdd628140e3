//! A typed client for a node's public, session, admin and gossip endpoints.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::header::SET_COOKIE;
use hyper::{Method, StatusCode};
use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, Password};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::admin_routes::{AdminRoute, ApiCall};
use super::calls::{ADMINS, CallResult, DeviceCodes};
use super::http::{HttpClient, HttpRequest, Reply, RequestObserver};
use crate::plan::action::{Auth, CreateClient};

const JSON: &str = "application/json";
/// The path of the endpoint to which peers post gossip frames.
pub(crate) const SYNC_PATH: &str = "/api/gossip/sync";
/// The media type of frames (RFC 8551, section 3.2.2).
pub const FRAME_CONTENT_TYPE: &str = "application/pkcs7-mime";
pub(super) const FORM: &str = "application/x-www-form-urlencoded";

/// A typed HTTP client for the endpoints of one node.
#[derive(Clone)]
pub struct Api {
    http: HttpClient,
    /// The clock from which simulated authenticator apps compute TOTP codes.
    clock: fn() -> Wall,
}

/// The session that a login opened.
#[derive(Clone, Debug)]
pub struct Session {
    /// Whether the user is an administrator.
    pub admin: bool,
    /// The value of the `Cookie` header.
    pub cookie: String,
}

/// A registered client.
#[derive(Clone, Debug)]
pub struct Client {
    pub id: String,
    /// The client secret. Public clients have none.
    pub secret: Option<String>,
    pub auth: Auth,
    /// Whether the client may introspect every token.
    pub audits: bool,
    /// Whether the client sends no PKCE challenge.
    pub without_pkce: bool,
}

/// An answer with an unexpected status.
#[derive(Debug, thiserror::Error)]
#[error("{status}: {text}")]
pub(crate) struct StatusError {
    pub status: StatusCode,
    /// The start of the response body, for error messages.
    pub text: String,
}

impl Session {
    /// The value of the session cookie, without its name.
    pub fn value(&self) -> Option<&str> {
        self.cookie.split_once('=').map(|(_, value)| value)
    }

    /// The value of the session cookie, in the form that a replica accepts.
    pub fn secret(&self) -> Zeroizing<String> {
        self.value().unwrap_or_default().to_owned().into()
    }
}

impl Api {
    /// Wraps an HTTP client of one node. Authenticator apps use this machine's clock by default.
    pub fn new(http: HttpClient) -> Api {
        Api { http, clock: system_clock }
    }

    /// Sets the clock from which TOTP codes are computed.
    pub(crate) fn with_clock(self, clock: fn() -> Wall) -> Api {
        Api { clock, ..self }
    }

    /// Reports every request to `observer`.
    pub(crate) fn with_observer(self, observer: RequestObserver) -> Api {
        Api { http: self.http.with_observer(observer), ..self }
    }

    /// The time by which authenticator apps compute their codes.
    pub fn wall(&self) -> Wall {
        (self.clock)()
    }

    pub fn http(&self) -> &HttpClient {
        &self.http
    }

    /// Sends a request in a session, and returns the JSON of a successful response, or null if there is no body.
    pub async fn send_json(&self, session: &Session, method: Method, path: &str, body: Value) -> Result<Value> {
        self.call(Some(session), method, path, body).await?.json()
    }

    /// Sends `GET`, and returns the response, whatever its status.
    pub async fn get(&self, session: Option<&Session>, path: &str) -> Result<Reply> {
        self.call(session, Method::GET, path, Value::Null).await
    }

    /// Sends `GET` for a resource, and returns its JSON. Returns `None` if the status is 404.
    async fn get_optional(&self, session: &Session, path: &str) -> Result<Option<Value>> {
        let reply = self.call(Some(session), Method::GET, path, Value::Null).await?;
        if reply.status == StatusCode::NOT_FOUND { Ok(None) } else { reply.json().map(Some) }
    }

    /// `GET /readyz`: the reason why the node is not ready. `None` if it is ready.
    pub(crate) async fn unready_reason(&self) -> Result<Option<String>> {
        let reply = self.call(None, Method::GET, "/readyz", Value::Null).await?;
        Ok((reply.status != StatusCode::OK).then(|| reply.body_excerpt()))
    }

    /// `POST /api/auth/login`.
    pub async fn login(&self, user: &str, password: &str) -> Result<Session> {
        let body = json!({"username": user, "password": password});
        let reply = self.call(None, Method::POST, "/api/auth/login", body).await?;
        let response = reply.json()?;
        let cookie = reply.headers.get(SET_COOKIE).and_then(|value| value.to_str().ok()?.split(';').next());
        let cookie = cookie.context("the sign-in response contains no cookie")?.to_owned();
        Ok(Session { admin: response["admin"] == true, cookie })
    }

    /// `POST /api/auth/logout`.
    pub async fn logout(&self, session: &Session) -> Result<()> {
        self.send_json(session, Method::POST, "/api/auth/logout", Value::Null).await.map(drop)
    }

    /// `GET /api/auth/session`: whether the node accepts the cookie.
    pub(crate) async fn session_alive(&self, session: &Session) -> Result<bool> {
        let reply = self.call(Some(session), Method::GET, "/api/auth/session", Value::Null).await?;
        if reply.status == StatusCode::UNAUTHORIZED { Ok(false) } else { reply.ensure_success().map(|()| true) }
    }

    /// Registers a client.
    pub async fn create(&self, admin: &Session, create: &CreateClient) -> Result<Client> {
        let order = create.admin_request();
        match (order.read)(self.send_json(admin, order.method, &order.path, order.body).await?)? {
            CallResult::Client(client) => Ok(client),
            other => anyhow::bail!("the response is not a client: {other:?}"),
        }
    }

    /// Registers a client that may introspect only its own tokens.
    pub async fn create_client(&self, admin: &Session, name: &str, auth: Auth, scope: &str) -> Result<Client> {
        let (client, scope) = (name.to_owned(), scope.to_owned());
        self.create(admin, &CreateClient { client, auth, scope, ..CreateClient::default() }).await
    }

    /// The profile of a client, if the client exists.
    pub async fn client(&self, admin: &Session, id: &str) -> Result<Option<Value>> {
        self.get_optional(admin, &format!("/api/admin/clients/{id}")).await
    }

    /// Fetches a member of a plain collection, such as a scope. Returns `None` if there is no such member.
    pub(crate) async fn get_collection_item(
        &self,
        admin: &Session,
        collection: &str,
        id: &str,
    ) -> Result<Option<Value>> {
        self.get_optional(admin, &format!("/api/admin/{collection}/{}", path_segment(id))).await
    }

    /// Sends a core request in its HTTP form.
    pub async fn change(&self, admin: &Session, request: &impl AdminRoute) -> Result<()> {
        let ApiCall { method, path, body } = request.api_call();
        self.send_json(admin, method, &path, body).await.map(drop)
    }

    /// Creates or replaces a member of a plain collection, such as a scope.
    pub async fn put(&self, admin: &Session, collection: &str, id: &str, fields: &Value) -> Result<()> {
        let path = format!("/api/admin/{collection}/{}", path_segment(id));
        self.send_json(admin, Method::PUT, &path, fields.clone()).await.map(drop)
    }

    /// Adds a user, who may be an administrator.
    pub async fn add_user(&self, admin: &Session, user: &str, password: Option<&str>, is_admin: bool) -> Result<()> {
        let password = password.map(|text| Password::Plain(text.to_owned().into()));
        let groups = is_admin.then(|| ADMINS.to_owned()).into_iter().collect();
        self.change(admin, &AddUser { name: user.into(), profile: json!({}), groups, password }).await
    }

    /// Sets the node's wrapping key through the admin API.
    pub(crate) async fn set_cluster_key(&self, admin: &Session, key: &[u8; 32]) -> Result<()> {
        let body = json!({ "key": URL_SAFE_NO_PAD.encode(key) });
        self.send_json(admin, Method::PUT, "/api/admin/keys/cluster", body).await.map(drop)
    }

    /// `POST /token` with the client credentials grant. Returns the access token.
    pub async fn request_client_token(&self, client: &Client, scope: Option<&str>) -> Result<String> {
        let mut form = vec![("grant_type", "client_credentials")];
        form.extend(scope.map(|scope| ("scope", scope)));
        let response = self.post_form("/token", client, form).await?.json()?;
        Ok(response["access_token"].as_str().context("the response contains no `access_token`")?.to_owned())
    }

    /// `POST /token` with a grant on behalf of a user. Returns the access token, and any refresh and ID token.
    pub(crate) async fn request_user_tokens(&self, client: &Client, form: Vec<(&str, &str)>) -> Result<CallResult> {
        let response = self.post_form("/token", client, form).await?.json()?;
        let field = |name: &str| response[name].as_str().map(str::to_owned);
        let access = field("access_token").context("the response contains no `access_token`")?;
        Ok(CallResult::Tokens { access, refresh: field("refresh_token"), id: field("id_token") })
    }

    /// `POST /introspect`: whether the token is active.
    pub async fn introspect(&self, client: &Client, token: &str) -> Result<bool> {
        self.post_form("/introspect", client, vec![("token", token)]).await?.json()?["active"]
            .as_bool()
            .context("the response contains no `active`")
    }

    /// `POST /device_authorization`: the codes that a device gets.
    pub(crate) async fn begin_device(&self, client: &Client) -> Result<DeviceCodes> {
        let response = self.post_form("/device_authorization", client, vec![("scope", "openid")]).await?.json()?;
        let field = |name: &str| {
            response[name].as_str().map(str::to_owned).with_context(|| format!("the response contains no `{name}`"))
        };
        let expires_in_s = response["expires_in"].as_u64().context("the response contains no `expires_in`")?;
        Ok(DeviceCodes { device_code: field("device_code")?, user_code: field("user_code")?, expires_in_s })
    }

    /// Posts arbitrary bytes to the gossip endpoint, with these headers. Returns the response, whatever its status.
    pub(crate) async fn post_frame(&self, headers: Vec<(&'static str, String)>, bytes: Vec<u8>) -> Result<Reply> {
        let body = Some((FRAME_CONTENT_TYPE, bytes));
        self.http
            .send(&HttpRequest {
                method: Method::POST,
                path: SYNC_PATH.into(),
                headers,
                body,
                ..HttpRequest::default()
            })
            .await
    }

    /// `GET /api/gossip/kem-info`: the node's public keys and its address.
    pub async fn kem_info(&self) -> Result<Value> {
        self.call(None, Method::GET, "/api/gossip/kem-info", Value::Null).await?.json()
    }

    /// Pins the node that this `kem-info` document describes.
    pub async fn pin_peer(&self, admin: &Session, info: &Value) -> Result<()> {
        let fields = ["node_id", "kem_public_key_der", "gossip_signing_pub_key_der", "address"];
        let body = fields.into_iter().map(|name| (name.to_owned(), info[name].clone())).collect();
        self.send_json(admin, Method::POST, "/api/admin/nodes/seed", body).await.map(drop)
    }

    /// `GET /api/gossip/stats`: the full statistics, as an administrator sees them.
    pub async fn stats(&self, admin: &Session) -> Result<Value> {
        self.send_json(admin, Method::GET, "/api/gossip/stats", Value::Null).await
    }

    /// `GET /api/gossip/stats`: the state digest, which requires no authentication.
    pub async fn digest(&self) -> Result<String> {
        let stats = self.call(None, Method::GET, "/api/gossip/stats", Value::Null).await?.json()?;
        GossipStats::from_json(&stats).digest.context("the statistics contain no digest")
    }

    async fn call(&self, session: Option<&Session>, method: Method, path: &str, body: Value) -> Result<Reply> {
        let cookie = session.map(|session| session.cookie.clone());
        let body = (!body.is_null()).then(|| (JSON, body.to_string().into_bytes()));
        self.http.send(&HttpRequest { method, path: path.into(), cookie, body, ..HttpRequest::default() }).await
    }

    /// Sends a form, with the authentication of the client.
    pub async fn post_form(&self, path: &str, client: &Client, form: Vec<(&str, &str)>) -> Result<Reply> {
        let (authorization, form) = client.authenticated_form(form);
        let body = Some((FORM, form.into_bytes()));
        let call =
            HttpRequest { method: Method::POST, path: path.into(), authorization, body, ..HttpRequest::default() };
        self.http.send(&call).await
    }
}

impl Client {
    /// The `Authorization` header and the form of a request, in which the client authenticates as its profile says.
    pub(crate) fn authenticated_form<'a>(&'a self, mut form: Vec<(&'a str, &'a str)>) -> (Option<String>, String) {
        let secret = self.secret.as_deref().unwrap_or_default();
        let mut authorization = None;
        match self.auth {
            Auth::ClientSecretBasic => authorization = Some(basic_auth_header(&self.id, secret)),
            Auth::ClientSecretPost => form.extend([("client_id", self.id.as_str()), ("client_secret", secret)]),
            Auth::None => form.push(("client_id", &self.id)),
        }
        let form = serde_urlencoded::to_string(form).expect("a form is made of pairs of strings");
        (authorization, form)
    }
}

impl Reply {
    /// The JSON body of a successful response, or null if there is no body.
    pub fn json(&self) -> Result<Value> {
        self.ensure_success()?;
        let text = if self.body.is_empty() { b"null" } else { &self.body[..] };
        serde_json::from_slice(text).context("the response is not valid JSON")
    }

    pub(crate) fn ensure_success(&self) -> Result<()> {
        if self.status.is_success() { Ok(()) } else { Err(self.to_error()) }
    }

    /// Turns this unexpected response into an error.
    pub(crate) fn to_error(&self) -> anyhow::Error {
        StatusError { status: self.status, text: self.body_excerpt() }.into()
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The start of the response body, for error messages.
    fn body_excerpt(&self) -> String {
        self.text().chars().take(300).collect()
    }
}

/// Percent-encodes an id, so that it is one segment of a URL path.
pub(crate) fn path_segment(id: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    id.bytes().map(|byte| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }).collect()
}

/// The `Authorization` header of `client_secret_basic`. Ids and secrets of a node need no form encoding.
pub(crate) fn basic_auth_header(id: &str, secret: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")))
}

fn system_clock() -> Wall {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Wall::from_seconds(since.as_secs())
}

/// What `GET /api/gossip/stats` counts, summed over the peers.
#[derive(Clone, Debug, Default)]
pub struct GossipStats {
    /// The digest of the state. It includes revocations, unless the node's release reports no such digest.
    pub digest: Option<String>,
    pub incarnation: Option<String>,
    /// Gossip rounds that got a reply.
    pub rounds: u64,
    /// Frames sent at once because of a change.
    pub pushes: u64,
    /// Gossip rounds that were skipped because the peer was known to hold the same state.
    pub skips: u64,
    pub frames_out: u64,
    pub bytes_out: u64,
    pub bytes_in: u64,
}

impl GossipStats {
    /// Reads the counters. Those that are missing in the answer are 0.
    pub fn from_json(stats: &Value) -> GossipStats {
        let gossip = &stats["gossip"];
        let count = |name: &str| gossip[name].as_u64().unwrap_or_default();
        let field = |name: &str| stats[name].as_str().map(str::to_owned);
        let peers: Vec<&Value> = match &gossip["peers"] {
            Value::Array(peers) => peers.iter().collect(),
            Value::Object(peers) => peers.values().collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
        };
        let sum = |name: &str| peers.iter().filter_map(|peer| peer[name].as_u64()).sum();
        GossipStats {
            digest: field("state_digest").or_else(|| field("digest")),
            incarnation: field("incarnation"),
            rounds: count("rounds_completed"),
            pushes: count("pushes"),
            skips: count("skips"),
            frames_out: sum("frames_out"),
            bytes_out: sum("bytes_out"),
            bytes_in: sum("bytes_in"),
        }
    }
}

//! OpenID Connect RP-Initiated Logout. The session ends immediately if the app presents an ID token from that
//! session; otherwise the user must confirm. The browser is redirected only with an ID token, so that this endpoint
//! is not an open redirector.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::authorize::redirect_matches;
use super::jws::verify_id_token_hint;
use super::verify::TokenError;
use super::{Form, pairwise};
use crate::login::{OpenSession, Session, SessionFault, session};
use crate::request::{Context, Outcome, Question};
use crate::state::{Activity, AppRule, Client, DataKey, MissingData, View};
use crate::uri;

/// The maximum number of characters of a rejected URI that are recorded.
const MAX_RECORDED_CHARS: usize = 300;

/// A logout request (section 2): what happens to the browser that came with this query.
pub struct SignOut {
    /// The query.
    pub query: String,
    /// The browser's session cookie, if it has one.
    pub cookie: Option<Zeroizing<String>>,
}

/// Finds the URL for a link back to the app after the user has confirmed a logout. The browser is not redirected,
/// because the request had no ID token from the session. A request that names no app gets a link only if its URI
/// identifies one.
pub struct FindLogoutRedirect {
    /// The query of the request.
    pub query: String,
}

/// Finds out why the `post_logout_redirect_uri` of a logout request is not used. It asks no peers, so it belongs after
/// [`SignOut`].
pub struct CheckLogoutRedirect {
    /// The query of the request.
    pub query: String,
}

/// A post-logout redirect URI that is not used, as the log and the audit log record it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedRedirect {
    /// The client ID of the request, which may be empty or unknown.
    pub client: String,
    /// The reason, with the URI.
    pub why: String,
}

/// The next step of a logout request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogoutOutcome {
    /// The session ends, if there is one, and the browser goes back to the app, if its address is known.
    AtOnce(Option<Session>, Option<LogoutRedirect>),
    /// The user must confirm the logout first.
    Ask(Session),
    /// This node is not ready, and may lack session revocations.
    NotYet,
}

/// Where the browser goes after the logout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogoutRedirect {
    /// The app's name.
    pub app: String,
    /// The address, with the app's `state`.
    pub address: String,
}

/// A verified `id_token_hint`, with the client that it was issued to.
struct IdTokenHint<'a> {
    id: String,
    client: &'a Client,
    claims: Value,
    redirect: Option<LogoutRedirect>,
}

/// Derives a session's `sid` claim for one app. It differs per app, so that apps cannot use it to correlate a user.
pub(super) fn app_sid(sid: [u8; 16], client: &str) -> String {
    URL_SAFE_NO_PAD.encode(&Sha256::new().chain_update(sid).chain_update(client).finalize()[..16])
}

impl Question for SignOut {
    type Answer = LogoutOutcome;

    const NAME: &'static str = "sign_out";

    fn decide(&self, on: &Context<'_>) -> Outcome<LogoutOutcome> {
        let form = Form::parse(self.query.as_bytes()).unwrap_or_default();
        let (hint, mut lookup) = match read_id_token_hint(on, &form) {
            Ok(hint) => (hint, None),
            Err(lookup) => (None, Some(lookup)),
        };
        let opened = self.cookie.clone().map(|cookie| OpenSession { cookie }.decide(on));
        let session = match opened {
            None => None,
            Some(Outcome::Done { answer: Err(SessionFault::NotYet), .. }) if !on.state.may(Activity::Validate) => {
                return Outcome::answer(LogoutOutcome::NotYet);
            }
            // This includes a session whose revocation is only announced, and may never arrive.
            Some(Outcome::Done { answer: Err(_), .. }) => {
                self.cookie.as_ref().and_then(|cookie| session::revocable_session(on, cookie))
            }
            Some(Outcome::Done { answer: Ok(session), .. }) => Some(session),
            Some(Outcome::Missing(newer, _)) => {
                lookup = lookup.or(Some(newer));
                None
            }
            Some(Outcome::Work(work)) => return Outcome::Work(work),
        };
        let answer = match (session, hint) {
            (Some(session), Some(hint)) if hint.belongs_to(on, &session) => {
                LogoutOutcome::AtOnce(Some(session), hint.redirect)
            }
            // Any site can link to this endpoint, so a request without this session's ID token needs confirmation.
            (Some(session), _) => LogoutOutcome::Ask(session),
            (None, hint) => {
                // Other nodes may still accept the cookie.
                let expired = self.cookie.as_ref().and_then(|cookie| session::expired_session(on, cookie));
                LogoutOutcome::AtOnce(expired, hint.and_then(|hint| hint.redirect))
            }
        };
        match lookup {
            Some(lookup) => Outcome::Missing(lookup, answer),
            None => Outcome::answer(answer),
        }
    }
}

impl Question for FindLogoutRedirect {
    /// A post-logout redirect URI that the app registered.
    type Answer = Option<LogoutRedirect>;

    const NAME: &'static str = "find_way_back";

    fn decide(&self, on: &Context<'_>) -> Outcome<Option<LogoutRedirect>> {
        let form = Form::parse(self.query.as_bytes()).unwrap_or_default();
        match read_id_token_hint(on, &form) {
            Ok(Some(hint)) => return Outcome::answer(hint.redirect),
            Ok(None) => {}
            Err(lookup) => return Outcome::Missing(lookup, None),
        }
        let Some(id) = form.get("client_id") else {
            return Outcome::answer(LogoutRedirect::from_uri_alone(on.state, &form));
        };
        let found = on.state.get::<Client>(id).and_then(|client| LogoutRedirect::from_request(client, &form));
        match found {
            Some(redirect) => Outcome::answer(Some(redirect)),
            None if form.get("post_logout_redirect_uri").is_none() => Outcome::answer(None),
            // The address may have been registered on another node a moment ago.
            None => Outcome::Missing(on.state.newer_lookup(DataKey::Client(id.to_owned())), None),
        }
    }
}

impl Question for CheckLogoutRedirect {
    /// `None` if the request has no such URI, or a registered one.
    type Answer = Option<RejectedRedirect>;

    const NAME: &'static str = "post_logout_redirect";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let form = Form::parse(self.query.as_bytes()).unwrap_or_default();
        let Some(offered) = form.get("post_logout_redirect_uri") else { return Outcome::answer(None) };
        let offered: String = offered.chars().take(MAX_RECORDED_CHARS).collect();
        let client = match verified_hint_claims(on, &form) {
            Ok(Some((id, _))) => id,
            Ok(None) | Err(_) => form.get("client_id").unwrap_or_default().to_owned(),
        };
        let why = match on.state.get::<Client>(&client) {
            Some(known) if LogoutRedirect::from_request(known, &form).is_some() => return Outcome::answer(None),
            Some(_) => format!(
                "the post-logout redirect URI is not registered for this client: {offered:?}; if the URI belongs to \
                 the client, add it to post_logout_redirect_uris"
            ),
            None => format!(
                "the post-logout redirect URI cannot be verified: {offered:?}; send a valid id_token_hint or \
                 client_id with it"
            ),
        };
        Outcome::answer(Some(RejectedRedirect { client, why }))
    }
}

impl LogoutRedirect {
    /// The `post_logout_redirect_uri` of a request without a hint, if exactly one app in use has it. Self-registered
    /// apps do not count: they could otherwise put any link on the page, or suppress the link of another app.
    fn from_uri_alone(state: &View, form: &Form) -> Option<LogoutRedirect> {
        if form.get("id_token_hint").is_some() || form.get("post_logout_redirect_uri").is_none() {
            return None;
        }
        let admits_users = |rule: &AppRule| rule.groups.as_ref().is_none_or(|groups| !groups.is_empty());
        let is_in_use = |id: &str| state.app_rules(id).into_iter().all(|rule| rule.is_some_and(admits_users));
        let mut found = state
            .all::<Client>("")
            .filter(|(_, client)| client.is_self_registered != Some(true))
            .filter_map(|(id, client)| LogoutRedirect::from_request(client, form).filter(|_| is_in_use(id)));
        found.next().filter(|_| found.next().is_none())
    }

    /// The `post_logout_redirect_uri` of a request, if it matches a registered one by the rules for redirect URIs.
    fn from_request(client: &Client, form: &Form) -> Option<LogoutRedirect> {
        let requested = form.get("post_logout_redirect_uri")?;
        let is_registered =
            client.post_logout_redirect_uris.iter().any(|known| redirect_matches(client, known, requested));
        is_registered
            .then(|| LogoutRedirect { app: client.name.clone(), address: with_state(requested, form.get("state")) })
    }
}

/// The client ID and the claims of `id_token_hint`, if this cluster signed it and `client_id` does not contradict it.
fn verified_hint_claims(on: &Context<'_>, form: &Form) -> Result<Option<(String, Value)>, MissingData> {
    let Some(token) = form.get("id_token_hint") else { return Ok(None) };
    let claims = match verify_id_token_hint(on, token) {
        Ok(claims) => claims,
        Err(TokenError::UnknownKey(kid)) => return Err(on.state.newer_lookup(DataKey::TokenKey(kid))),
        Err(_) => return Ok(None),
    };
    let client = if claims["aud"].is_array() { &claims["azp"] } else { &claims["aud"] };
    let Some(id) = client.as_str().map(str::to_owned) else { return Ok(None) };
    Ok(form.get("client_id").is_none_or(|requested| requested == id).then_some((id, claims)))
}

/// The ID token in `id_token_hint`, if this cluster signed it and the request fits it. It counts even when it has expired.
fn read_id_token_hint<'a>(on: &Context<'a>, form: &Form) -> Result<Option<IdTokenHint<'a>>, MissingData> {
    let Some((id, claims)) = verified_hint_claims(on, form)? else { return Ok(None) };
    let newer = || on.state.newer_lookup(DataKey::Client(id.clone()));
    let client = on.state.get::<Client>(&id).ok_or_else(newer)?;
    let redirect = match form.get("post_logout_redirect_uri") {
        None => None,
        // The address may have been registered on another node a moment ago.
        Some(_) => Some(LogoutRedirect::from_request(client, form).ok_or_else(newer)?),
    };
    Ok(Some(IdTokenHint { id, client, claims, redirect }))
}

fn with_state(address: &str, state: Option<&str>) -> String {
    let Some(state) = state else { return address.to_owned() };
    let state = serde_urlencoded::to_string([("state", state)]).expect("a pair makes a query");
    uri::with_query(address, &state)
}

impl IdTokenHint<'_> {
    /// Whether the token came from this session.
    fn belongs_to(&self, on: &Context<'_>, session: &Session) -> bool {
        let claim = |name: &str| self.claims.get(name);
        if let Some(sid) = claim("sid") {
            return sid.as_str() == Some(&app_sid(session.sid, &self.id));
        }
        let sub = pairwise::subject(on.state, &self.id, self.client, &session.user, session.sub).ok();
        let auth_time = claim("auth_time").and_then(Value::as_u64);
        let mut sign_ins = session.earlier_sign_ins.iter().chain([&session.authenticated]);
        claim("sub").and_then(Value::as_str) == sub.as_deref() && sign_ins.any(|at| Some(at.seconds()) == auth_time)
    }
}

impl std::fmt::Debug for FindLogoutRedirect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FindLogoutRedirect")
    }
}

impl std::fmt::Debug for CheckLogoutRedirect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("CheckLogoutRedirect")
    }
}

impl std::fmt::Debug for SignOut {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SignOut")
    }
}

//! OpenID Connect Back-Channel Logout. When a session ends, each app that was used in it receives a logout token. Any
//! node may send the token, with at-least-once delivery.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;

use super::jwt::encode_unsigned;
use super::rp_logout::app_sid;
use super::{app_logout, client_signing_alg, pairwise, signer_for};
use crate::login::Session;
use crate::request::{Change, Context, LogoutOutcome, Outcome, Question, UrlSource, Work};
use crate::state::{AppSessions, Client, EntryValue, RevocationMark, SessionClients, Sub, View, status};
use crate::time::Wall;

/// A logout token expires after this time.
const LOGOUT_TOKEN_TTL_S: u64 = 120;
/// The member of `events` that makes a JWT a logout token.
const LOGOUT_EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// Sends a logout token to each app of an ended session, one at a time.
#[derive(Debug)]
pub struct SendLogoutTokens {
    /// The session.
    pub sid: [u8; 16],
}

impl Question for SendLogoutTokens {
    /// Whether every app is dealt with. The others are tried again later.
    type Answer = bool;

    const NAME: &'static str = "tell_apps";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let Some(mut clients) =
            on.state.session_clients(self.sid).filter(|clients| on.state.has_pending_logout(self.sid, clients))
        else {
            return Outcome::answer(true);
        };
        let apps = on.state.unnotified_apps(self.sid, &clients);
        let mut notified = Vec::new();
        for app in &apps {
            let client = on.state.get::<Client>(app);
            let recipient = client.filter(|client| client.backchannel_logout_uri.is_some());
            let recipient =
                recipient.filter(|client| !was_only_in_predecessor(on.state, self.sid, &clients, app, client));
            let is_settled = match recipient {
                // An app without a logout address needs no token, and a deleted one gets it from its record of
                // sessions. If this node does not know the app yet, another node notifies it, or this one does later.
                None => client.is_some() || on.state.is_denied(status::CLIENTS, app),
                Some(client) => match on.known.logout_outcome(app) {
                    // The record of sessions keeps a rejection, and limits its retries.
                    Some(LogoutOutcome::Confirmed | LogoutOutcome::Rejected) => true,
                    Some(LogoutOutcome::Unknown) => false,
                    None => match logout_work(on, Some(self.sid), app, client, &clients.user, Sub(clients.sub)) {
                        // The node sends the token, and then evaluates this request again with the app's response.
                        Some(work) => return Outcome::Work(work),
                        None => false,
                    },
                },
            };
            notified.extend(is_settled.then_some(app));
        }

        let expiry = on.state.entries.expiry(&SessionClients::entry_id(self.sid)).unwrap_or(on.now.wall);
        let mut deliveries = Vec::new();
        for app in &notified {
            match clients.apps.get_mut(*app) {
                Some(is_notified) => *is_notified = true,
                None => {
                    let entry = SessionClients::delivery_id(self.sid, app);
                    deliveries.push(Change::InsertEntry { entry, value: EntryValue::default(), expiry, owner: None });
                }
            }
        }
        let update = (!notified.is_empty()).then(|| store_session_clients(self.sid, &clients, expiry));
        let records = apps.iter().filter_map(|app| app_logout::record_logout(on, self.sid, &clients, app));
        let changes = update.into_iter().chain(deliveries).chain(records).collect();
        Outcome::Done { answer: notified.len() == apps.len(), changes }
    }
}

/// Whether a session used only a deleted app that had this app's client ID.
fn was_only_in_predecessor(view: &View, sid: [u8; 16], clients: &SessionClients, app: &str, client: &Client) -> bool {
    if client.instance().is_none() {
        return false;
    }

    let records = view.app_session_records(&clients.user).into_iter().filter_map(|id| view.app_sessions(id));
    let with_session: Vec<AppSessions> = records.filter(|it| it.app == app && it.has_session(sid)).collect();
    !with_session.is_empty() && with_session.iter().all(|record| record.instance != client.instance())
}

/// The work that signs and sends a logout token (section 2.4). Without a `sid`, the token ends all the user's sessions.
/// `None` if the app has no URI, or this node has no key.
pub(super) fn logout_work(
    on: &Context<'_>,
    sid: Option<[u8; 16]>,
    app: &str,
    client: &Client,
    user: &str,
    sub: Sub,
) -> Option<Work> {
    let address = client.backchannel_logout_uri.clone()?;
    let signer = signer_for(on.state, client_signing_alg(client, &client.id_token_signed_response_alg)).ok()?;
    let now = on.now.wall.seconds();
    // The session may have ended because its user was deleted, and the app still needs the `sub` that it knows.
    let former = on.state.former_subjects(user, sub).or_else(|| on.state.former_subjects_of_deleted(sub));
    let mut claims = json!({
        "iss": on.state.issuer_for(client),
        "aud": app,
        "sub": pairwise::subject_with_former(on.state, app, client, former, sub).ok()?,
        "iat": now,
        "exp": now + LOGOUT_TOKEN_TTL_S,
        "jti": URL_SAFE_NO_PAD.encode(*on.crypto.bytes::<16>()),
        "events": { LOGOUT_EVENT: {} },
    });
    if let Some(sid) = sid {
        claims["sid"] = json!(app_sid(sid, app));
    }
    let header = format!(r#"{{"typ":"logout+jwt","alg":"{}","kid":"{}"}}"#, signer.algorithm.name(), signer.kid);
    let text = encode_unsigned(&URL_SAFE_NO_PAD.encode(header), &claims);
    Some(Work::SendLogoutToken { app: app.to_owned(), address, text, signer, source: UrlSource::for_client(client) })
}

fn store_session_clients(sid: [u8; 16], clients: &SessionClients, expiry: Wall) -> Change {
    let owner = RevocationMark::User(&clients.user).cell();
    Change::InsertEntry { entry: SessionClients::entry_id(sid), value: clients.write(), expiry, owner: Some(owner) }
}

/// Remembers that an app was used in a session, if it has a back-channel logout address.
pub(super) fn track_for_logout(on: &Context<'_>, session: &Session, id: &str, client: &Client) -> Vec<Change> {
    if client.backchannel_logout_uri.is_none() {
        // If the app gets its URI back, an earlier confirmation must not count for this sign-in.
        let has_record = on.state.sessions_in_app(&session.user, session.sub, id, client).is_some();
        return Vec::from_iter(has_record.then(|| app_logout::record_sign_in(on, session, id, client)).flatten());
    }
    let record = app_logout::record_sign_in(on, session, id, client);
    add_session_client(on.state, session, id, client).into_iter().chain(record).collect()
}

fn add_session_client(view: &View, session: &Session, id: &str, client: &Client) -> Option<Change> {
    let stored = view.session_clients(session.sid);
    let is_full = stored.as_ref().is_some_and(|clients| view.is_session_entry_full(clients));
    let is_in_app_record = || {
        let record = view.sessions_in_app(&session.user, session.sub, id, client);
        record.is_some_and(|record| record.has_session(session.sid))
    };
    let is_known = |clients: &SessionClients| clients.apps.contains_key(id) || (is_full && is_in_app_record());
    if stored.is_some_and(|clients| is_known(&clients)) {
        return None;
    }

    // A full entry is written without the app, because the change also makes the audit log record this first use.
    let clients = SessionClients {
        user: session.user.clone(),
        sub: session.sub.0,
        known: session.known.to_text(),
        apps: if is_full { [].into() } else { [(id.to_owned(), false)].into() },
    };
    Some(store_session_clients(session.sid, &clients, session.expires))
}

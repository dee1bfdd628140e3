//! OpenID Connect Back-Channel Logout. When a session ends, each app that was used in it receives a logout token. Any
//! node may send the token, with at-least-once delivery.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;

use super::jwt::encode_unsigned;
use super::rp_logout::app_sid;
use super::{client_signing_alg, pairwise, signer_for};
use crate::login::Session;
use crate::mutants::{Mutant, enforce, mutate};
use crate::request::{Change, Context, Outcome, Question, UrlSource, Work};
use crate::state::{Client, CutoffSubject, JwsSigner, SessionClients, Sub, View, status};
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
    /// Whether every app confirmed its logout token. The others are tried again later.
    type Answer = bool;

    const NAME: &'static str = "tell_apps";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let Some(mut clients) =
            on.state.session_clients(self.sid).filter(|clients| on.state.has_pending_logout(self.sid, clients))
        else {
            return Outcome::answer(true);
        };
        let (mut all_notified, mut changed) = (true, false);
        for (app, is_notified) in clients.apps.iter_mut().filter(|(_, is_notified)| !**is_notified) {
            let client = on.state.get::<Client>(app);
            let address = client.and_then(|client| client.backchannel_logout_uri.clone());
            let address = mutate!(VisitedAppUntold, address, { None });
            let confirmed = match address {
                // An app without a logout address, or one that was deleted, needs no token. If this node does not know
                // the app yet, another node notifies the app, or this one does so later.
                None => client.is_some() || on.state.is_denied(status::CLIENTS, app),
                Some(address) => match on.known.logout_confirmed(app) {
                    Some(confirmed) => confirmed,
                    None => match logout_token(on, self.sid, app, &clients.user, Sub(clients.sub)) {
                        Some((text, signer)) => {
                            let source = client.map_or(UrlSource::SelfRegistered, UrlSource::for_client);
                            // The node sends the token, and then evaluates this request again with the app's
                            // response.
                            return Outcome::Work(Work::Tell { app: app.clone(), address, text, signer, source });
                        }
                        None => false,
                    },
                },
            };
            *is_notified = confirmed;
            changed |= confirmed;
            all_notified &= confirmed;
        }
        let expiry = on.state.entries.expiry(&SessionClients::entry_id(self.sid)).unwrap_or(on.now.wall);
        let store = |clients: SessionClients| store_session_clients(self.sid, &clients, expiry);
        Outcome::Done { answer: all_notified, changes: changed.then(|| store(clients)).into_iter().collect() }
    }
}

/// A logout token (section 2.4) without its signature.
fn logout_token(on: &Context<'_>, sid: [u8; 16], app: &str, user: &str, sub: Sub) -> Option<(String, JwsSigner)> {
    let client = on.state.get::<Client>(app)?;
    let signer = signer_for(on.state, client_signing_alg(client, &client.id_token_signed_response_alg)).ok()?;
    let now = on.now.wall.seconds();
    // The session may have ended because its user was deleted, and the app still needs the `sub` that it knows.
    let former = on.state.former_subjects(user, sub).or_else(|| on.state.former_subjects_of_deleted(sub));
    let claims = json!({
        "iss": on.state.issuer_for(client),
        "aud": app,
        "sub": pairwise::subject_with_former(on.state, app, client, former, sub).ok()?,
        "sid": app_sid(sid, app),
        "iat": now,
        "exp": now + LOGOUT_TOKEN_TTL_S,
        "jti": URL_SAFE_NO_PAD.encode(*on.crypto.bytes::<16>()),
        "events": { LOGOUT_EVENT: {} },
    });
    let header = format!(r#"{{"typ":"logout+jwt","alg":"{}","kid":"{}"}}"#, signer.algorithm.name(), signer.kid);
    Some((encode_unsigned(&URL_SAFE_NO_PAD.encode(header), &claims), signer))
}

fn store_session_clients(sid: [u8; 16], clients: &SessionClients, expiry: Wall) -> Change {
    let owner = CutoffSubject::User(&clients.user).entry();
    Change::Enter { entry: SessionClients::entry_id(sid), value: clients.write(), expiry, owner: Some(owner) }
}

/// Remembers that an app was used in a session, if it has a back-channel logout address.
pub(super) fn track_for_logout(view: &View, session: &Session, id: &str, client: &Client) -> Option<Change> {
    client.backchannel_logout_uri.as_ref()?;
    if view
        .session_clients(session.sid)
        .is_some_and(|clients| enforce(Mutant::SecondAppUntold, clients.apps.contains_key(id)))
    {
        return None;
    }
    let clients = SessionClients {
        user: session.user.clone(),
        sub: session.sub.0,
        known: session.known.to_text(),
        apps: [(id.to_owned(), false)].into(),
    };
    Some(store_session_clients(session.sid, &clients, session.expires))
}

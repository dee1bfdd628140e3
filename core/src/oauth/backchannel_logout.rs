//! OpenID Connect Back-Channel Logout: apps get a logout token when a session ends in which somebody used them. Any node sends it, and each app gets
//! it at least once.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;

use super::jwt::unsigned;
use super::rp_logout::session_at;
use super::{chosen, pairwise, signer_for};
use crate::ask::{Change, Context, Outcome, Question, UrlSource, Work};
use crate::login::Session;
use crate::mutants::{self, Mutant};
use crate::state::{Client, JwsSigner, SessionClients, Sub, Subject, View, status};
use crate::time::Wall;

/// A logout token expires after this time.
const TTL_S: u64 = 120;
/// The member of `events` that makes a JWT a logout token.
const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

/// Sends a logout token to each app of a session that is over, one after the other.
#[derive(Debug)]
pub struct NotifyApps {
    /// The session.
    pub sid: [u8; 16],
}

impl Question for NotifyApps {
    /// Whether every app confirmed its logout token. The others are tried again later.
    type Answer = bool;

    const NAME: &'static str = "tell_apps";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let Some(mut clients) =
            on.state.session_clients(self.sid).filter(|clients| on.state.is_to_be_told(self.sid, clients))
        else {
            return Outcome::answer(true);
        };
        let (mut all_told, mut changed) = (true, false);
        for (app, is_told) in clients.apps.iter_mut().filter(|(_, is_told)| !**is_told) {
            let client = on.state.get::<Client>(app);
            let address = client.and_then(|client| client.backchannel_logout_uri.clone());
            let address = address.filter(|_| !mutants::on(Mutant::VisitedAppUntold));
            let heard = match address {
                // An app without a logout address, or one that was deleted, needs no token. If this node does not know
                // the app yet, another node notifies the app, or this one does so later.
                None => client.is_some() || on.state.is_denied(status::CLIENTS, app),
                Some(address) => match on.known.posted(app) {
                    Some(heard) => heard,
                    None => match token(on, self.sid, app, &clients.user, Sub(clients.sub)) {
                        Some((text, signer)) => {
                            let source = client.map_or(UrlSource::SelfRegistered, UrlSource::of);
                            return Outcome::Work(Work::Tell { app: app.clone(), address, text, signer, source });
                        }
                        None => false,
                    },
                },
            };
            *is_told = heard;
            changed |= heard;
            all_told &= heard;
        }
        let expiry = on.state.entries.expiry(&SessionClients::entry(self.sid)).unwrap_or(on.now.wall);
        let enter = |clients: SessionClients| enter(self.sid, &clients, expiry);
        Outcome::Done { answer: all_told, changes: changed.then(|| enter(clients)).into_iter().collect() }
    }
}

/// A logout token (section 2.4) without its signature.
fn token(on: &Context<'_>, sid: [u8; 16], app: &str, user: &str, sub: Sub) -> Option<(String, JwsSigner)> {
    let client = on.state.get::<Client>(app)?;
    let signer = signer_for(on.state, chosen(client, &client.id_token_signed_response_alg)).ok()?;
    let now = on.now.wall.seconds();
    let former = on.state.former_subjects(user, sub).or_else(|| on.state.former_subjects_of_deleted(sub));
    let claims = json!({
        "iss": on.state.issuer_for(client),
        "aud": app,
        "sub": pairwise::subject_with(on.state, app, client, former, sub).ok()?,
        "sid": session_at(sid, app),
        "iat": now,
        "exp": now + TTL_S,
        "jti": URL_SAFE_NO_PAD.encode(*on.crypto.bytes::<16>()),
        "events": { EVENT: {} },
    });
    let header = format!(r#"{{"typ":"logout+jwt","alg":"{}","kid":"{}"}}"#, signer.algorithm.name(), signer.kid);
    Some((unsigned(&URL_SAFE_NO_PAD.encode(header), &claims), signer))
}

fn enter(sid: [u8; 16], clients: &SessionClients, expiry: Wall) -> Change {
    let owner = Subject::User(&clients.user).entry();
    Change::Enter { entry: SessionClients::entry(sid), value: clients.write(), expiry, owner: Some(owner) }
}

/// Remembers that an app was used in a session, if it has a back-channel logout address.
pub(super) fn remember_client(view: &View, session: &Session, id: &str, client: &Client) -> Option<Change> {
    client.backchannel_logout_uri.as_ref()?;
    if view
        .session_clients(session.sid)
        .is_some_and(|clients| clients.apps.contains_key(id) || mutants::on(Mutant::SecondAppUntold))
    {
        return None;
    }
    let clients = SessionClients {
        user: session.user.clone(),
        sub: session.sub.0,
        known: session.known.to_text(),
        apps: [(id.to_owned(), false)].into(),
    };
    Some(enter(session.sid, &clients, session.expires))
}

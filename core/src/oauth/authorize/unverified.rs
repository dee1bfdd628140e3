//! Handles authorization requests of Model Context Protocol (MCP) clients that are not stored on this server. Anyone
//! can create such a client, so its metadata document is fetched only for a signed-in user, and the browser is sent
//! to its redirect URI only by the user's choice.

use super::progress::{self, RequestProgress};
use super::redirect::App;
use super::{Authorization, Authorize};
use crate::compact::CompactSort;
use crate::config::MAX_MCP_CLIENTS_PER_USER;
use crate::login::{OpenSession, Session, SessionFault};
use crate::oauth::Form;
use crate::request::{Change, Context, Outcome, Question, Revocation};
use crate::state::{McpClientKind, mcp_client_key};
use crate::uri;

/// The URL of the metadata document that a request names as its client.
pub(super) fn client_metadata_url<'a>(on: &Context<'_>, form: &'a Form) -> Option<&'a str> {
    form.get("client_id").filter(|id| on.state.unstored_client_kind(id) == Some(McpClientKind::Document))
}

impl Authorize {
    /// The answer for a browser without a session, if the client has a metadata document. The sign-in page shows the
    /// document's host as the app's name.
    pub(super) fn sign_in_before_fetch(&self, on: &Context<'_>, form: &Form) -> Option<Outcome<Authorization>> {
        let url = client_metadata_url(on, form)?;
        let name = uri::host(url).to_owned();
        let sign_in = Authorization::SignIn {
            app: App { id: mcp_client_key(url), name, is_unverified: true, ..App::default() },
            request: self.query.clone(),
            hint: form.get("login_hint").map(str::to_owned),
        };
        let Some(cookie) = self.cookie.clone() else { return Some(Outcome::answer(sign_in)) };
        Some(match (OpenSession { cookie }).decide(on) {
            Outcome::Done { answer: Ok(_), .. } => return None,
            Outcome::Done { answer: Err(SessionFault::Void(_)), .. } => Outcome::answer(sign_in),
            Outcome::Done { answer: Err(SessionFault::NotYet), .. } => {
                Outcome::answer(Authorization::NotNow("this node is waiting for data from its peers"))
            }
            Outcome::Missing(wanted, _) => Outcome::Missing(wanted, sign_in),
            Outcome::Work(work) => Outcome::Work(work),
        })
    }

    /// Whether the denial was submitted from a page that this browser's user saw. The encrypted progress token that
    /// precedes the denial in the query proves this.
    pub(super) fn is_refused_by_user(&self, on: &Context<'_>) -> bool {
        let (query, mark) = progress::split_progress(&self.query);
        let (Some(progress), Some(cookie)) =
            (mark.and_then(|mark| RequestProgress::decrypt(on, query, mark)), &self.cookie)
        else {
            return false;
        };
        let session = OpenSession { cookie: cookie.clone() }.decide(on);
        matches!(session, Outcome::Done { answer: Ok(session), .. } if progress.was_consent_shown(&session))
    }
}

/// Makes room for a user's consent to the client with this key, by revoking the clients that the user signed in to
/// least recently. Many clients register again on every start, which would add consents without limit.
pub(super) fn evict_old_clients(on: &Context<'_>, session: &Session, key: &str) -> Vec<Change> {
    let (view, user) = (on.state, session.user.as_str());
    let others = view.consents(user).filter(|(other, consent)| *other != key && consent.client_name.is_some());
    let latest = |client| view.access_of(user, client, on.now.wall).map(|access| access.latest);
    let mut others: Vec<_> = others.map(|(client, _)| (latest(client), client)).collect();
    others.compact_sort();
    others.truncate((others.len() + 1).saturating_sub(MAX_MCP_CLIENTS_PER_USER));
    others
        .into_iter()
        .flat_map(|(_, client)| Change::revoke(Revocation::UserAppAccess { user, client }, view))
        .collect()
}

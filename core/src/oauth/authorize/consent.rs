//! Asks for, stores and revokes a user's consent to an app's request. A consent covers exactly what its page showed,
//! and any node may show that page.

use std::collections::BTreeSet;

use zeroize::Zeroizing;

use super::params::AuthorizationParams;
use super::progress::{self, RequestProgress};
use super::pushed::RawParams;
use super::redirect::{App, Redirect};
use super::unverified::evict_old_clients;
use super::{Authorization, AuthorizationRequest};
use crate::compact::CollectTree;
use crate::login::{OpenSession, Session};
use crate::oauth::authorization_details;
use crate::request::{Change, Context, EarlyExit, Outcome, Question, Revocation, SubjectParts};
use crate::state::{Client, Consent, DataKey, MissingData, RevocationMark, Scope, StatusMark, WriteKind};

/// What the consent page shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsentPrompt {
    /// The app.
    pub app: App,
    /// The host of the redirect URI, or its scheme if it has no host, for display.
    pub place: String,
    /// The user's login name.
    pub user: String,
    /// Each scope's name and description, and whether it is new since the user's last consent.
    pub scopes: Vec<(String, String, bool)>,
    /// Claims that the app asks for by name.
    pub claims: BTreeSet<String>,
    /// The authorization details (RFC 9396): each one's type, and a readable summary of its other fields.
    pub details: Vec<(String, String)>,
    /// The query that the consent form must submit. It proves that this user saw the consent page.
    pub request: String,
    /// Present if a self-registered client requests an MCP server.
    pub mcp: Option<McpConsent>,
}

/// What the consent page shows about a request for an MCP server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct McpConsent {
    /// The server's display name.
    pub server: String,
    /// The server's URL.
    pub resource: String,
    /// The host that publishes the client's metadata document, if it has one.
    pub publisher: Option<String>,
    /// Whether any program on the user's machine could receive the code.
    pub is_local: bool,
}

/// Records that the user approved the request on the consent page.
pub struct GrantConsent {
    /// The query that came with the consent page.
    pub request: String,
    /// The user's session cookie.
    pub cookie: Zeroizing<String>,
}

/// Revokes a user's consent for an app, and all of the app's grants and tokens for that user.
pub struct RevokeConsent {
    /// The user's login name.
    pub user: String,
    /// The app.
    pub client: String,
}

impl AuthorizationRequest<'_> {
    /// Returns a code, or the consent page if consent is required first.
    pub(super) fn code_or_consent_page(&self, session: &Session) -> Outcome<Authorization> {
        let (on, redirect, params) = (self.on, &self.redirect, &self.params);
        let client = &redirect.client;
        let has_consented = self.progress.as_ref().is_some_and(|progress| progress.has_consent_from(session));
        // Authorization details stand for a single act, such as a payment. An earlier consent never covers the next one.
        let always_prompts = params.prompt_consent || redirect.is_interceptable() || !params.details.is_empty();
        let is_required = client.consent_required == Some(true);
        let prompts = is_required || client.is_self_registered == Some(true) || always_prompts;
        let stored = on.state.consent(&session.user, &redirect.key);
        let covers = |stored: &Consent| stored.covers(&requested_consent(on, session, params, redirect));
        if has_consented || !prompts || !always_prompts && stored.is_some_and(covers) {
            return self.issue_code(session);
        }
        let answer = match params.prompt_none {
            // `prompt=none` forbids showing any page (OpenID Connect Core, section 3.1.2.1).
            true => redirect.respond_with_error(on, "consent_required", "user consent is required"),
            false => self.consent_page(session, stored),
        };
        match always_prompts {
            true => Outcome::answer(answer),
            // The user may have consented on another node.
            false => {
                let id = Consent::id(&session.user, &redirect.key);
                Outcome::Missing(on.state.newer_lookup(DataKey::Consent(id)), answer)
            }
        }
    }

    fn consent_page(&self, session: &Session, stored: Option<&Consent>) -> Authorization {
        let (on, redirect, params) = (self.on, &self.redirect, &self.params);
        let progress = self.progress.clone().unwrap_or_else(|| RequestProgress::new(on, self.query));
        let progress = progress.with_consent_shown(session);
        let Some(request) = progress.append_to(on, self.query) else {
            return Authorization::NotNow("this node is not ready");
        };
        let scope = |name: &str| {
            let description = on.state.get::<Scope>(name).map(|scope| scope.description.clone()).unwrap_or_default();
            (name.to_owned(), description, stored.is_some_and(|stored| !stored.scopes.contains(name)))
        };
        let Consent { scopes, claims, .. } = requested_consent(on, session, params, redirect);
        Authorization::Consent(Box::new(ConsentPrompt {
            app: redirect.app(),
            place: redirect.display_host().to_owned(),
            user: session.user.clone(),
            scopes: scopes.iter().map(|name| scope(name)).collect(),
            claims,
            details: params.details.iter().map(authorization_details::describe_detail).collect(),
            request,
            mcp: params.mcp.as_ref().map(|mcp| McpConsent {
                server: mcp.name.clone(),
                resource: mcp.resource.clone(),
                publisher: redirect.metadata_host().map(str::to_owned),
                is_local: crate::uri::is_loopback_or_private_scheme(redirect.uri),
            }),
        }))
    }
}

/// The consent that this request asks for, as its page shows it.
fn requested_consent(
    on: &Context<'_>,
    session: &Session,
    params: &AuthorizationParams<'_>,
    redirect: &Redirect<'_>,
) -> Consent {
    let to_set = |to_set: &[String]| to_set.iter().cloned().collect_tree::<BTreeSet<_>>();
    Consent {
        scopes: params.scope.split(' ').filter(|name| !name.is_empty()).map(str::to_owned).collect_tree(),
        claims: &to_set(&params.claims.userinfo) | &to_set(&params.claims.id_token),
        resources: match &params.mcp {
            Some(mcp) => mcp.consent_entries(on.state, &session.user),
            None => to_set(&params.resources),
        },
        addresses: [redirect.uri.to_owned()].into(),
        ..Consent::default()
    }
}

impl Question for GrantConsent {
    /// The query with which the authorization request continues, or `None` without proof that this user saw the
    /// consent page.
    type Answer = Option<String>;

    const NAME: &'static str = "allow_app";

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let none = || Outcome::answer(None);
        let session = match (OpenSession { cookie: self.cookie.clone() }).decide(on) {
            Outcome::Done { answer: Ok(session), .. } => session,
            Outcome::Done { answer: Err(_), .. } => return none(),
            Outcome::Missing(lookup, _) => return Outcome::Missing(lookup, None),
            Outcome::Work(work) => return Outcome::Work(work),
        };
        let (query, encrypted) = progress::split_progress(&self.request);
        let progress = encrypted.and_then(|encrypted| RequestProgress::decrypt(on, query, encrypted));
        // The progress value is bound to this query and session, so consent cannot be submitted for a page that the
        // user never saw.
        let Some(progress) = progress.filter(|progress| progress.was_consent_shown(&session)) else {
            return none();
        };
        let Ok(raw) = RawParams::read(on, query, true) else { return none() };
        let redirect = match Redirect::from_request(on, &raw.form) {
            Ok(redirect) => redirect,
            Err(EarlyExit::Work(work)) => return Outcome::Work(work),
            Err(_) => return none(),
        };
        let Ok(params) = AuthorizationParams::read(on, &raw, &redirect) else { return none() };
        let Some(next) = progress.with_consent().append_to(on, query) else { return none() };
        match store_consent(on, &session, &params, &redirect) {
            Some(changes) => Outcome::Done { answer: Some(next), changes },
            None => none(),
        }
    }
}

/// The changes that store a consent. `None` if it is too large.
fn store_consent(
    on: &Context<'_>,
    session: &Session,
    params: &AuthorizationParams<'_>,
    redirect: &Redirect<'_>,
) -> Option<Vec<Change>> {
    let (user, key) = (session.user.as_str(), &*redirect.key);
    let mut consent = Consent {
        known: on.state.stamp(&RevocationMark::of_access(user, key)).to_text(),
        marks: Some(on.state.snapshot_statuses(&StatusMark::of_access(user, key))),
        given: on.now.wall,
        sub: Some(session.sub),
        client_name: (!redirect.is_stored_client()).then(|| {
            format!("{} ({})", redirect.client.name, redirect.metadata_host().unwrap_or(redirect.display_host()))
        }),
        ..requested_consent(on, session, params, redirect)
    };
    // If any local program could receive the response, consent is required every time. A client without a stored
    // profile still needs a record for the list of connected apps, but that record covers no later request.
    if redirect.is_interceptable() {
        if redirect.is_stored_client() {
            return Some(Vec::new());
        }
        consent.resources.clear();
        consent.addresses.clear();
    }
    let put = |consent: &Consent| Change::put(Consent::id(user, key), consent).ok();
    // If the combined consent is too large, the earlier one is dropped and the user is asked about it again.
    let change = put(&consent.clone().merged_with(on.state.consent(user, key))).or_else(|| put(&consent))?;
    let evicted = if redirect.is_stored_client() { Vec::new() } else { evict_old_clients(on, session, key) };
    Some([change].into_iter().chain(evicted).collect())
}

impl Question for RevokeConsent {
    type Answer = ();

    const NAME: &'static str = "take_back_access";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Consent { user: self.user.clone(), app: self.client.clone() })
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let RevokeConsent { user, client } = self;
        let id = Consent::id(user, client);
        if on.state.get::<Consent>(&id).is_none() {
            let lookup = on.state.newer_lookup(DataKey::Consent(id.clone()));
            if !on.known.is_not_found(&lookup) {
                return Outcome::Missing(lookup, ());
            }
            // Without a consent the app may still have tokens: because it needs none, or because no node that can be
            // reached has received the consent. Only an app that does not exist has no tokens.
            if on.state.get::<Client>(client).is_none() {
                // Every peer has to answer: one that cannot be reached may know the client and the consent.
                let lookup = on.state.newer_lookup(DataKey::Client(client.clone()));
                return Outcome::Missing(MissingData { of_all: true, ..lookup }, ());
            }
        }
        Outcome::Done { answer: (), changes: Change::revoke(Revocation::UserAppAccess { user, client }, on.state) }
    }
}

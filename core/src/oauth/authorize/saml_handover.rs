//! Lets SAML apps use the sign-in pages. Those pages carry the query of an authorization request, and return to the
//! authorization endpoint. For a SAML app, that endpoint issues nothing and redirects to the identity provider.

use super::progress::{self, RequestProgress};
use super::{AccessDenied, App, Authorization, Authorize};
use crate::login::Session;
use crate::oauth::Form;
use crate::request::Context;
use crate::state::{AppProtocol, Client, DenialReason, View};
use crate::uri;

/// The query of a SAML sign-in, with the progress that the sign-in pages have added to it.
pub(crate) struct SamlHandover<'a> {
    /// The query without its progress.
    pub query: &'a str,
    progress_token: Option<&'a str>,
}

impl<'a> SamlHandover<'a> {
    pub fn new(query: &'a str) -> SamlHandover<'a> {
        let (query, progress_token) = progress::split_progress(query);
        SamlHandover { query, progress_token }
    }

    /// Whether the user chose to return to the app without signing in to it.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.progress_token.and_then(progress::denial_description).is_some()
    }

    /// Whether the user opened this session for this very request.
    pub(crate) fn proves_sign_in(&self, on: &Context<'_>, session: &Session) -> bool {
        let progress =
            self.progress_token.and_then(|progress_token| RequestProgress::decrypt(on, self.query, progress_token));
        progress.is_some_and(|progress| progress.is_sign_in_of(session))
    }

    /// The answer that leads to the sign-in page.
    pub(crate) fn sign_in_response(&self, id: &str, client: &Client) -> Authorization {
        Authorization::SignIn { app: app_display_info(id, client), request: self.query.to_owned(), hint: None }
    }

    /// The response that shows the user why they cannot use the app.
    pub(crate) fn denial_response(
        &self,
        id: &str,
        client: &Client,
        session: &Session,
        why: DenialReason,
    ) -> Authorization {
        Authorization::Barred(Box::new(AccessDenied {
            app: app_display_info(id, client),
            user: session.user.clone(),
            why,
            request: self.query.to_owned(),
            back: progress::denial_query(self.query),
        }))
    }

    /// The address of a page of this server, without the issuer's origin: the session cookie belongs to the host
    /// that the browser is using.
    pub(crate) fn root_relative_url(view: &View, path: &str) -> String {
        let issuer = uri::without_scheme(&view.config.issuer);
        let root = issuer.find('/').map_or("", |start| issuer[start..].trim_end_matches('/'));
        format!("{root}{path}")
    }
}

/// The SAML app that a query names.
pub(super) fn find_saml_app<'a>(view: &'a View, form: &'a Form) -> Option<(&'a str, &'a Client)> {
    let id = form.get("client_id")?;
    Some((id, view.app_using(AppProtocol::Saml, id)?))
}

impl Authorize {
    /// The answer if the request names a SAML app.
    pub(super) fn hand_over_to_saml(&self, view: &View, form: &Form) -> Option<Authorization> {
        let (id, client) = find_saml_app(view, form)?;
        let handover = SamlHandover { query: &self.query, progress_token: self.progress.as_deref() };
        if self.cookie.is_none() && !handover.is_cancelled() {
            return Some(handover.sign_in_response(id, client));
        }
        let progress_token = handover
            .progress_token
            .map(|progress_token| format!("{}{progress_token}", progress::PROGRESS_PARAM))
            .unwrap_or_default();
        let path = format!("/saml/{}/continue?{}{progress_token}", uri::encode(id), self.query);
        Some(Authorization::Back(SamlHandover::root_relative_url(view, &path)))
    }
}

fn app_display_info(id: &str, client: &Client) -> App {
    let Client { name, policy_uri, tos_uri, logo_uri, .. } = client.clone();
    App { id: id.to_owned(), name, policy_uri, tos_uri, logo_uri, ..App::default() }
}

//! Determines how recent a sign-in an authorization request requires. The same requirement is passed on to upstream
//! providers.

use super::params::AuthorizationParams;
use super::progress::{self, RequestProgress};
use super::pushed::RawParams;
use super::redirect::Redirect;
use super::unverified::client_metadata_url;
use crate::request::{Context, EarlyExit, Outcome, Question};

/// What a request demands of the sign-in itself.
#[derive(Clone, Debug, Default)]
pub(in crate::oauth) struct Reauthentication {
    /// Values of `prompt` that another provider can act on.
    pub prompt: Vec<&'static str>,
    /// The maximum time since the user authenticated, in seconds.
    pub max_age_s: Option<u64>,
}

impl Reauthentication {
    /// Reads the requirement from a request's query. A query without `client_id` leads to one of the server's own
    /// pages, which control the account and therefore require a fresh sign-in.
    ///
    /// # Errors
    /// Exits early if the request is invalid, or needs a peer lookup or slow work first.
    pub fn read(on: &Context<'_>, query: &str) -> Result<Reauthentication, EarlyExit<()>> {
        let (query, encrypted) = progress::split_progress(query);
        if super::site::is_site_request(query) {
            return Ok(Reauthentication::default());
        }
        let in_progress = encrypted.is_some_and(|encrypted| RequestProgress::decrypt(on, query, encrypted).is_some());
        let raw = RawParams::read(on, query, in_progress).map_err(|stop| stop.map(drop))?;
        if raw.form.get("client_id").is_none() {
            let prompt = if query.is_empty() { Vec::new() } else { vec!["login"] };
            return Ok(Reauthentication { prompt, max_age_s: None });
        }
        // A client's metadata document is not fetched before the sign-in.
        let max_age_s = if super::saml_handover::find_saml_app(on.state, &raw.form).is_some() {
            None
        } else if client_metadata_url(on, &raw.form).is_some() {
            raw.form.get("max_age").and_then(|seconds| seconds.parse().ok())
        } else {
            let redirect = Redirect::from_request(on, &raw.form).map_err(|stop| stop.map(drop))?;
            AuthorizationParams::read(on, &raw, &redirect).map_err(drop)?.max_age_s
        };
        let prompts: Vec<&str> = raw.form.get("prompt").unwrap_or_default().split(' ').collect();
        let prompt = ["login", "select_account"].into_iter().filter(|prompt| prompts.contains(prompt)).collect();
        Ok(Reauthentication { prompt, max_age_s })
    }
}

/// Asks whether an app's authorization request has `prompt=login`, `prompt=select_account` or `max_age`. The answer is
/// also true for a query that is not a valid request.
pub struct NeedsFreshSignIn {
    /// The query of the request.
    pub query: String,
}

impl Question for NeedsFreshSignIn {
    type Answer = bool;

    const NAME: &'static str = "needs_fresh_sign_in";

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        match Reauthentication::read(on, &self.query) {
            Ok(required) => Outcome::answer(!required.prompt.is_empty() || required.max_age_s.is_some()),
            Err(stop) => stop.into_outcome(|()| true),
        }
    }
}

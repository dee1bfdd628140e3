//! How recent the sign-in for an authorization request has to be. An upstream provider that signs the person in gets the same demand.

use super::params::Params;
use super::progress::{self, Progress};
use super::pushed::RawParams;
use super::redirect::Redirect;
use crate::ask::{Context, Stop};

/// What a request demands of the sign-in itself.
#[derive(Clone, Debug, Default)]
pub(in crate::oauth) struct Reauthentication {
    /// Values of `prompt` that another provider can act on.
    pub prompt: Vec<&'static str>,
    /// The most seconds since the person authenticated.
    pub max_age_s: Option<u64>,
}

impl Reauthentication {
    /// Reads the demand from the query of a request. A query without `client_id` leads to one of the server's own
    /// pages. These pages give power over the account, so they require a fresh sign-in.
    ///
    /// # Errors
    /// Something has to be found out first, or the request is broken.
    pub fn read(on: &Context<'_>, query: &str) -> Result<Reauthentication, Stop<()>> {
        let (query, mark) = progress::split(query);
        let is_under_way = mark.is_some_and(|mark| Progress::open(on, query, mark).is_some());
        let sent = RawParams::read(on, query, is_under_way).map_err(|stop| stop.map(drop))?;
        if sent.form.get("client_id").is_none() {
            let prompt = if query.is_empty() { Vec::new() } else { vec!["login"] };
            return Ok(Reauthentication { prompt, max_age_s: None });
        }
        if super::saml_handover::app_of(on.state, &sent.form).is_some() {
            let prompts = sent.form.get("prompt").unwrap_or_default();
            let prompt = ["login"].into_iter().filter(|login| prompts.split(' ').any(|it| it == *login)).collect();
            return Ok(Reauthentication { prompt, max_age_s: None });
        }
        let redirect = Redirect::read(on, &sent.form).map_err(|stop| stop.map(drop))?;
        let params = Params::read(on, &sent, &redirect).map_err(drop)?;
        let prompts: Vec<&str> = sent.form.get("prompt").unwrap_or_default().split(' ').collect();
        let prompt = ["login", "select_account"].into_iter().filter(|prompt| prompts.contains(prompt)).collect();
        Ok(Reauthentication { prompt, max_age_s: params.max_age_s })
    }
}

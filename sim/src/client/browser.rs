//! A minimal browser for a node's pages. It parses only what the next request needs.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use hyper::Method;
use hyper::header::{LOCATION, SET_COOKIE};
use symbolon_core::login::session;

use super::api::{Api, Client, FORM, Session};
use super::calls::{authorization_query, extract_code};
use super::http::{HttpRequest, Reply};
use crate::plan::action::Authorize;

/// The path of the consent page, which leads back to `AUTHORIZE_PATH` after the user has answered.
const CONSENT_PATH: &str = "/ui/consent?";
const AUTHORIZE_PATH: &str = "/authorize?";

/// A browser that keeps cookies.
pub struct Browser<'a> {
    api: &'a Api,
    cookies: BTreeMap<String, String>,
}

impl Browser<'_> {
    pub fn new(api: &Api) -> Browser<'_> {
        Browser { api, cookies: BTreeMap::new() }
    }

    /// Creates a browser that has only this session's cookie.
    pub fn with_session<'a>(api: &'a Api, session: &Session) -> Browser<'a> {
        let cookie = session.cookie.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        Browser { api, cookies: cookie.into_iter().collect() }
    }

    /// The session whose cookie the browser has.
    pub fn session(&self) -> Option<Session> {
        let (name, value) = self.cookies.iter().find(|(name, _)| name.ends_with(session::COOKIE))?;
        Some(Session { admin: false, cookie: format!("{name}={value}") })
    }

    pub async fn get(&mut self, path: &str) -> Result<Reply> {
        self.call(HttpRequest { method: Method::GET, path: path.into(), ..HttpRequest::default() }).await
    }

    pub async fn post_form(&mut self, path: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let form = serde_urlencoded::to_string(form).context("cannot encode the form")?;
        let body = Some((FORM, form.into_bytes()));
        self.call(HttpRequest { method: Method::POST, path: path.into(), body, ..HttpRequest::default() }).await
    }

    async fn call(&mut self, call: HttpRequest) -> Result<Reply> {
        let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let cookie = Some(cookies.join("; ")).filter(|cookie| !cookie.is_empty());
        let reply = self.api.http().send(&HttpRequest { cookie, ..call }).await?;
        let set = reply.headers.get_all(SET_COOKIE).iter().filter_map(|value| value.to_str().ok());
        for (name, value) in set.filter_map(|set| set.split(';').next()?.split_once('=')) {
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        Ok(reply)
    }
}

/// Each of these requests comes from a browser that has no cookie but that of the session.
impl Api {
    /// Sends `GET /authorize` with this session and returns the code from the redirect. Grants consent if the step
    /// allows it.
    pub async fn authorize(&self, client: &Client, session: &Session, step: &Authorize) -> Result<String> {
        let query = authorization_query(client, step.offline);
        let mut address =
            redirect_location(&Browser::with_session(self, session).get(&format!("{AUTHORIZE_PATH}{query}")).await?)?;
        if let Some((_, request)) = address.split_once(CONSENT_PATH) {
            ensure!(step.allows, "the app requires the user's consent");
            let form = [("request", request), ("answer", "allow")];
            let page = Browser::with_session(self, session).post_form("/ui/consent", &form).await?.text();
            let page = page.replace("&#38;", "&").replace("&amp;", "&");
            let next = text_between(&page, AUTHORIZE_PATH, "\"")
                .context("the page after consent does not link to the authorization endpoint")?;
            address = redirect_location(
                &Browser::with_session(self, session).get(&format!("{AUTHORIZE_PATH}{next}")).await?,
            )?;
        }
        extract_code(&address)
    }

    /// Withdraws the consent for an app, on the account page.
    pub(crate) async fn revoke_consent(&self, session: &Session, client: &str) -> Result<()> {
        let reply =
            Browser::with_session(self, session).post_form("/ui/account/apps/remove", &[("remove", client)]).await?;
        let address = redirect_location(&reply)?;
        ensure!(address.ends_with("done=app-removed"), "unexpected redirect to {address}");
        Ok(())
    }

    /// Submits a device's user code on the confirmation page, and allows or denies the device (RFC 8628).
    pub async fn answer_device(&self, session: &Session, client: &str, user_code: &str, allows: bool) -> Result<()> {
        let answer = if allows { "allow" } else { "deny" };
        let form = [("user_code", user_code), ("client", client), ("answer", answer)];
        Browser::with_session(self, session).post_form("/ui/device/confirm", &form).await?.ensure_success()
    }
}

/// The URL to which a response redirects the browser.
fn redirect_location(reply: &Reply) -> Result<String> {
    let address = reply.headers.get(LOCATION).and_then(|value| value.to_str().ok());
    address.map(str::to_owned).ok_or_else(|| reply.to_error())
}

/// Whether a response redirects the browser to this page.
pub(crate) fn redirects_to(reply: &Reply, page: &str) -> bool {
    redirect_location(reply).is_ok_and(|address| address.contains(page))
}

/// The part of `text` between the first `before` and the next `after`.
pub(crate) fn text_between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    text.split_once(before)?.1.split_once(after).map(|(found, _)| found)
}

/// The value of a parameter in a URL's query, or in a form.
pub(crate) fn query_param(url: &str, name: &str) -> Option<String> {
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(query_string(url)).ok()?;
    pairs.into_iter().find(|(key, _)| key == name).map(|(_, value)| value)
}

pub(crate) fn query_string(url: &str) -> &str {
    url.split_once('?').map_or(url, |(_, query)| query)
}

pub(crate) fn last_segment(url: &str) -> &str {
    url.rsplit('/').next().unwrap_or_default()
}

//! A browser on a node's pages, and what people do with it. It reads only as much of a page as the next request needs.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use hyper::Method;
use hyper::header::{LOCATION, SET_COOKIE};
use symbolon_core::login::session;

use super::api::{Api, Client, FORM, Session};
use super::http::{HttpRequest, Reply};
use crate::plan::verb::Authorize;
use crate::worlds::{authorization_query, code_in};

/// The path of the consent page, which leads back to `AUTHORIZE` after the user has answered.
const CONSENT: &str = "/ui/consent?";
const AUTHORIZE: &str = "/authorize?";

/// A browser that keeps cookies.
pub struct Browser<'a> {
    api: &'a Api,
    cookies: BTreeMap<String, String>,
}

impl Browser<'_> {
    pub fn new(api: &Api) -> Browser<'_> {
        Browser { api, cookies: BTreeMap::new() }
    }

    /// The browser of somebody who has this session, and no other cookie.
    pub fn of<'a>(api: &'a Api, session: &Session) -> Browser<'a> {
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

    pub async fn send(&mut self, path: &str, form: &[(&str, &str)]) -> Result<Reply> {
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
    /// `GET /authorize` in a browser with this session. Returns the code with which the browser is redirected to the
    /// app. If the node asks for the person's consent, they give it where the plan says so.
    pub async fn authorize(&self, client: &Client, session: &Session, how: &Authorize) -> Result<String> {
        let query = authorization_query(client, how.offline);
        let mut address = place(&Browser::of(self, session).get(&format!("{AUTHORIZE}{query}")).await?)?;
        if let Some((_, request)) = address.split_once(CONSENT) {
            ensure!(how.allows, "the app requires the user's consent");
            let form = [("request", request), ("answer", "allow")];
            let page = Browser::of(self, session).send("/ui/consent", &form).await?.text();
            let page = page.replace("&#38;", "&").replace("&amp;", "&");
            let next = between(&page, AUTHORIZE, "\"")
                .context("the page after consent does not link to the authorization endpoint")?;
            address = place(&Browser::of(self, session).get(&format!("{AUTHORIZE}{next}")).await?)?;
        }
        code_in(&address)
    }

    /// Withdraws the consent for an app, on the account page.
    pub async fn take_back(&self, session: &Session, client: &str) -> Result<()> {
        let reply = Browser::of(self, session).send("/ui/account/apps/remove", &[("remove", client)]).await?;
        let address = place(&reply)?;
        ensure!(address.ends_with("done=app-removed"), "unexpected redirect to {address}");
        Ok(())
    }

    /// Submits a device's user code on the confirmation page, and allows or denies the device (RFC 8628).
    pub async fn answer_device(&self, session: &Session, client: &str, typed: &str, allows: bool) -> Result<()> {
        let answer = if allows { "allow" } else { "deny" };
        let form = [("user_code", typed), ("client", client), ("answer", answer)];
        Browser::of(self, session).send("/ui/device/confirm", &form).await?.succeeded()
    }
}

/// The URL to which a response redirects the browser.
fn place(reply: &Reply) -> Result<String> {
    let address = reply.headers.get(LOCATION).and_then(|value| value.to_str().ok());
    address.map(str::to_owned).ok_or_else(|| reply.refused())
}

/// Whether a response redirects the browser to this page.
pub fn goes_to(reply: &Reply, page: &str) -> bool {
    place(reply).is_ok_and(|address| address.contains(page))
}

/// The part of `text` between the first `before` and the next `after`.
pub fn between<'a>(text: &'a str, before: &str, after: &str) -> Option<&'a str> {
    text.split_once(before)?.1.split_once(after).map(|(found, _)| found)
}

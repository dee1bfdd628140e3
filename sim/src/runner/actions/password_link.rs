//! Actions for invitation and reset links. An administrator creates a link, and its bearer can open it and set a
//! password once.

use anyhow::{Context, Result, ensure};
use data_encoding::BASE32_NOPAD;
use hyper::{Method, StatusCode};
use serde_json::Value;
use symbolon_core::login::{
    self, ConfirmAuthenticator, ContinueSession, FactorProof, LinkPurpose, LoginFault, MakeLink, OpenSession,
    ReadLink, SetUpAuthenticator, VerifySecondFactor, totp,
};
use symbolon_core::request::Actor;

use super::session::session_result;
use super::{Action, ActionDefinition, NameRef};
use crate::client::admin_routes::admin_path;
use crate::client::api::{Api, Session};
use crate::client::browser::{Browser, redirects_to, text_between};
use crate::client::{Call, CallResult, PasswordLink, PasswordLinkCall, ReplicaClient};
use crate::plan::action::{AddFactor, Invite, OpenLink, Reset, UseLink, sent_password};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

/// The path of the page that a password link opens.
const LINK_PATH: &str = "/ui/link";
const SECOND_FACTOR_PATH: &str = "/ui/sign-in/second";
const AUTHENTICATOR_PATH: &str = "/ui/account/authenticator";

impl PasswordLink {
    fn result_from_url(address: &str, name: String, user: String) -> CallResult {
        CallResult::Link(PasswordLink {
            name,
            value: address.rsplit('/').next().unwrap_or_default().to_owned(),
            user,
        })
    }

    /// Opens the link's URL in a browser, which is redirected to the page for the password.
    async fn open(&self, browser: &mut Browser<'_>) -> Result<()> {
        let reply = browser.get(&format!("{LINK_PATH}/{}", self.value)).await?;
        if redirects_to(&reply, LINK_PATH) { Ok(()) } else { Err(reply.to_error()) }
    }
}

fn create_link(names: &NameBindings, link: &str, user: &str, by: &str, purpose: LinkPurpose) -> Option<StepRequest> {
    let (session, maker) = (names.sessions.get(by)?.clone(), names.users.get(by)?.clone());
    let ask = StepRequest::new(
        (link.to_owned(), user.to_owned(), purpose, session),
        |replica, (name, user, purpose, session)| async move {
            let maker = Actor::User(replica.try_request(OpenSession { cookie: session.secret() }).await?.user);
            let created = replica.try_request(MakeLink { user: user.clone(), purpose, maker }).await?;
            Ok(PasswordLink::result_from_url(&created.ok_or(LoginFault::NotReady)?.address, name, user))
        },
        |api, (name, user, purpose, session)| async move {
            let kind = if purpose == LinkPurpose::Invitation { "invitation" } else { "reset" };
            let path = admin_path(&["users", &user, kind]);
            let answer = api.send_json(&session, Method::POST, &path, Value::Null).await?;
            Ok(PasswordLink::result_from_url(
                answer["link"].as_str().context("the response has no link")?,
                name,
                user,
            ))
        },
    );
    Some(ask.observed_as(Call::PasswordLink(PasswordLinkCall::Make { maker })).on_success(|names, result| {
        if let CallResult::Link(link) = result {
            names.links.insert(link.name.clone(), link.clone());
        }
    }))
}

/// Sets a password through a link, directly on a replica. This also signs the user in.
async fn set_password(
    replica: ReplicaClient,
    (link, password, code): (PasswordLink, String, Option<String>),
) -> Result<CallResult> {
    let read = replica.try_request(ReadLink { link: link.value.clone().into(), session: None }).await?;
    let session = match (read.ticket, code) {
        (Some(ticket), Some(code)) => {
            let proof = FactorProof::Code(code.into());
            Some(replica.try_request(VerifySecondFactor { ticket: ticket.0, proof }).await?.session)
        }
        // A caller without a second factor submits the password anyway.
        _ => None,
    };
    let PasswordLink { value, user, .. } = link;
    let question = login::SetPasswordByLink { link: value.into(), user, session, password: password.into() };
    let session = replica.try_request(question).await?;
    Ok(session_result(&replica.try_request(ContinueSession { session }).await?))
}

async fn set_password_http(
    api: Api,
    (link, password, code): (PasswordLink, String, Option<String>),
) -> Result<CallResult> {
    let mut browser = Browser::new(&api);
    link.open(&mut browser).await?;
    let reply = browser.get(LINK_PATH).await?;
    if let Some(code) = code.filter(|_| redirects_to(&reply, SECOND_FACTOR_PATH)) {
        let request = format!("to={LINK_PATH}");
        let factor_reply = browser.post_form(SECOND_FACTOR_PATH, &[("request", &request), ("code", &code)]).await?;
        ensure!(browser.session().is_some(), factor_reply.to_error());
    }
    let reply = browser.post_form(LINK_PATH, &[("new", &password)]).await?;
    ensure!(reply.status == StatusCode::SEE_OTHER, reply.to_error());
    browser.session().context("the response did not start a session").map(CallResult::Session)
}

/// Sets up an authenticator app, and types the code that it shows.
async fn add_factor(replica: ReplicaClient, session: Session) -> Result<CallResult> {
    let session = replica.try_request(OpenSession { cookie: session.secret() }).await?;
    let started = replica.try_request(SetUpAuthenticator { session: session.clone() }).await?;
    let secret = BASE32_NOPAD.decode(started.secret.as_bytes())?;
    let code = totp::code(&secret, replica.now().wall);
    let codes = replica.try_request(ConfirmAuthenticator { session, hidden: started.hidden.clone(), code }).await?;
    Ok(CallResult::Codes(codes.iter().map(|code| code.to_string()).collect()))
}

async fn add_factor_http(api: Api, session: Session) -> Result<CallResult> {
    let mut browser = Browser::with_session(&api, &session);
    let reply = browser.post_form(AUTHENTICATOR_PATH, &[]).await?;
    let page = reply.text();
    let (secret, hidden) = text_between(&page, "secret=", "&")
        .zip(text_between(&page, "name=\"hidden\" value=\"", "\""))
        .ok_or_else(|| reply.to_error())?;
    let code = totp::code(&BASE32_NOPAD.decode(secret.as_bytes())?, api.wall());
    let reply =
        browser.post_form(&format!("{AUTHENTICATOR_PATH}/confirm"), &[("hidden", hidden), ("code", &code)]).await?;
    ensure!(reply.status == StatusCode::OK, reply.to_error());
    let page = reply.text();
    let codes = text_between(&page, "<pre id=\"codes\">", "</pre>").context("the page has no recovery codes")?;
    Ok(CallResult::Codes(codes.lines().map(str::to_owned).collect()))
}

impl ActionDefinition for Invite {
    fn action(&self) -> Action<'_> {
        Action::new(format!("invite user {} with link {} as session {}", self.user, self.link, self.session))
            .needs_object("session", &self.session)
            .creates_object("link", &self.link)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        create_link(names, &self.link, &self.user, &self.session, LinkPurpose::Invitation)
    }
}

impl ActionDefinition for Reset {
    fn action(&self) -> Action<'_> {
        Action::new(format!(
            "reset the password of user {} with link {} as session {}",
            self.user, self.link, self.session
        ))
        .needs_object("session", &self.session)
        .creates_object("link", &self.link)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        create_link(names, &self.link, &self.user, &self.session, LinkPurpose::Reset)
    }
}

impl ActionDefinition for OpenLink {
    fn action(&self) -> Action<'_> {
        Action::new(format!("open link {}", self.link)).needs_object("link", &self.link)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let ask = StepRequest::new(
            names.links.get(&self.link)?.clone(),
            |replica, link| async move {
                replica.try_request(ReadLink { link: link.value.into(), session: None }).await?;
                Ok(CallResult::Done)
            },
            |api, link| async move {
                let mut browser = Browser::new(&api);
                link.open(&mut browser).await?;
                let reply = browser.get(LINK_PATH).await?;
                ensure!(reply.status == StatusCode::OK || redirects_to(&reply, SECOND_FACTOR_PATH), reply.to_error());
                Ok(CallResult::Done)
            },
        );
        Some(ask.observed_as(Call::PasswordLink(PasswordLinkCall::Open)))
    }
}

impl ActionDefinition for UseLink {
    fn action(&self) -> Action<'_> {
        let factor = if self.factor { " using the second factor" } else { "" };
        let session = self.name.iter().map(|name| NameRef::Makes("session", name.into()));
        Action::new(match &self.name {
            Some(name) => format!("set a password with link {} as session {name}{factor}", self.link),
            None => format!("set a password with link {}{factor}", self.link),
        })
        .with_names(std::iter::once(NameRef::Needs("link", &self.link)).chain(session).collect())
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let link = names.links.get(&self.link)?.clone();
        let codes = names.recovery_codes.get(&link.user).filter(|_| self.factor);
        let code = codes.and_then(|codes| codes.last().cloned());
        let data = (link.clone(), sent_password(&self.password), code.clone());
        let call = Call::PasswordLink(PasswordLinkCall::Use { link: link.clone(), code: code.clone() });
        let name = self.name.clone();
        Some(StepRequest::new(data, set_password, set_password_http).observed_as(call).on_success(
            move |names, result| {
                names.record_sign_in(name, link.user.clone(), result);
                if let Some(code) = code {
                    names.recovery_codes.entry(link.user).or_default().retain(|left| *left != code);
                }
            },
        ))
    }
}

impl ActionDefinition for AddFactor {
    fn action(&self) -> Action<'_> {
        Action::new(format!("set up a second factor in session {}", self.session))
            .needs_object("session", &self.session)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (user, session) = (names.users.get(&self.session)?.clone(), names.sessions.get(&self.session)?.clone());
        let call = Call::PasswordLink(PasswordLinkCall::AddFactor { user: user.clone() });
        Some(StepRequest::new(session, add_factor, add_factor_http).observed_as(call).on_success(
            move |names, result| {
                if let CallResult::Codes(codes) = result {
                    names.recovery_codes.insert(user, codes.clone());
                }
            },
        ))
    }
}

//! Links by which users set their passwords. An administrator makes a link. Anybody who has the link can open its page,
//! and can set a password with it once.

use anyhow::{Context as _, Result, ensure};
use data_encoding::BASE32_NOPAD;
use hyper::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_core::ask::{Actor, Context, Known, Outcome, Question};
use symbolon_core::crypto::Crypto;
use symbolon_core::login::{
    self, ContinueSession, FactorProof, LinkPurpose, LoginFault, MakeLink, NewAuthenticator, OpenSession, ReadLink,
    SetUpAuthenticator, ShowSecondFactor, totp,
};
use symbolon_core::state::View;
use symbolon_core::time::Now;

use super::session::signed_in;
use super::{Action, Describe, Name, user};
use crate::worlds::client::api::Api;
use crate::worlds::client::browser::{Browser, between, goes_to};
use crate::worlds::core_mode::Asker;
use crate::worlds::{Ask, Call, Heard, Names, Session, simulated};

/// Makes an invitation, which is a link by which a user sets their first password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invite {
    #[serde(rename = "invite")]
    pub link: String,
    pub user: String,
    pub session: String,
}

/// Makes a link by which a user replaces their password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reset {
    #[serde(rename = "reset")]
    pub link: String,
    pub user: String,
    pub session: String,
}

/// Opens the page of a link without setting a password, as programs do that look for harmful links in e-mails.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OpenLink {
    #[serde(rename = "open-link")]
    pub link: String,
}

/// Sets a password by a link, and signs in with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UseLink {
    #[serde(rename = "use-link")]
    pub link: String,
    pub password: String,
    #[serde(rename = "as")]
    pub name: Option<String>,
    /// Whether the holder of the link can present the user's second factor. A thief who read the e-mail cannot.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub factor: bool,
}

/// A person sets up an authenticator app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddFactor {
    /// The person's session. It ends when the authenticator app is set up.
    #[serde(rename = "add-factor")]
    pub session: String,
}

/// A call about a password link, as checks see it.
#[derive(Clone, Debug)]
pub enum PasswordLinkCall {
    Make { maker: String },
    Open,
    // With a recovery code, the holder of the link also presents the user's second factor.
    Use { link: PasswordLink, code: Option<String> },
    AddFactor { user: String },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PasswordLink {
    pub name: String,
    /// The secret at the end of the link's URL.
    pub value: String,
    pub user: String,
}

/// The path of the page that a password link opens.
const PAGE: &str = "/ui/link";
const SECOND: &str = "/ui/sign-in/second";
const AUTHENTICATOR: &str = "/ui/account/authenticator";

impl PasswordLink {
    fn at(address: &str, name: String, user: String) -> Heard {
        Heard::Link(PasswordLink { name, value: address.rsplit('/').next().unwrap_or_default().to_owned(), user })
    }

    /// Whether a node would let somebody set a password who has this link, but no second factor.
    pub fn sets_password(&self, state: &View, now: Now, crypto: &Crypto) -> bool {
        let question = login::UseLink {
            link: self.value.clone().into(),
            user: self.user.clone(),
            session: None,
            password: "arbitrary test password".to_owned().into(),
        };
        let mut known = Known::default();
        loop {
            match question.decide(&Context { state, known: &known, now, crypto }) {
                Outcome::Done { answer, .. } => return answer.is_ok(),
                Outcome::Missing(..) => return false,
                Outcome::Work(work) => known.learn(simulated::work(work)),
            }
        }
    }

    /// Opens the link's URL in a browser, which is redirected to the page for the password.
    async fn open(&self, browser: &mut Browser<'_>) -> Result<()> {
        let reply = browser.get(&format!("{PAGE}/{}", self.value)).await?;
        if goes_to(&reply, PAGE) { Ok(()) } else { Err(reply.refused()) }
    }
}

fn make(names: &Names, link: &str, user: &str, by: &str, purpose: LinkPurpose) -> Option<Ask> {
    let (session, maker) = (names.sessions.get(by)?.clone(), names.users.get(by)?.clone());
    let ask = Ask::new(
        (link.to_owned(), user.to_owned(), purpose, session),
        |replica, (name, user, purpose, session)| async move {
            let maker = Actor::User(replica.ask(OpenSession { cookie: session.secret() }).await?.user);
            let made = replica.ask(MakeLink { user: user.clone(), purpose, maker }).await?;
            Ok(PasswordLink::at(&made.ok_or(LoginFault::NotReady)?.address, name, user))
        },
        |api, (name, user, purpose, session)| async move {
            let what = if purpose == LinkPurpose::Invitation { "invitation" } else { "reset" };
            let path = format!("{}/{what}", user::path(&user));
            let answer = api.order(&session, Method::POST, &path, Value::Null).await?;
            Ok(PasswordLink::at(answer["link"].as_str().context("the response has no link")?, name, user))
        },
    );
    Some(ask.seen_as(Call::PasswordLink(PasswordLinkCall::Make { maker })).learning(|names, heard| {
        if let Heard::Link(link) = heard {
            names.links.insert(link.name.clone(), link.clone());
        }
    }))
}

/// Sends the form in which a person sets a password by a link. Doing so signs them in.
async fn set_password(
    replica: Asker,
    (link, password, code): (PasswordLink, String, Option<String>),
) -> Result<Heard> {
    let read = replica.ask(ReadLink { link: link.value.clone().into(), session: None }).await?;
    let session = match (read.ticket, code) {
        (Some(ticket), Some(code)) => {
            let proof = FactorProof::Code(code.into());
            Some(replica.ask(ShowSecondFactor { ticket: ticket.0, proof }).await?.session)
        }
        // Somebody who cannot present a second factor sends the form without it.
        _ => None,
    };
    let PasswordLink { value, user, .. } = link;
    let question = login::UseLink { link: value.into(), user, session, password: password.into() };
    let session = replica.ask(question).await?;
    Ok(signed_in(&replica.ask(ContinueSession { session }).await?))
}

async fn fill_in_password(api: Api, (link, password, code): (PasswordLink, String, Option<String>)) -> Result<Heard> {
    let mut browser = Browser::new(&api);
    link.open(&mut browser).await?;
    let reply = browser.get(PAGE).await?;
    if let Some(code) = code.filter(|_| goes_to(&reply, SECOND)) {
        let request = format!("to={PAGE}");
        let shown = browser.send(SECOND, &[("request", &request), ("code", &code)]).await?;
        ensure!(browser.session().is_some(), shown.refused());
    }
    let reply = browser.send(PAGE, &[("new", &password)]).await?;
    ensure!(reply.status == StatusCode::SEE_OTHER, reply.refused());
    browser.session().context("the response did not start a session").map(Heard::Session)
}

/// Sets up an authenticator app, and types the code that it shows.
async fn add_factor(replica: Asker, session: Session) -> Result<Heard> {
    let session = replica.ask(OpenSession { cookie: session.secret() }).await?;
    let started = replica.ask(SetUpAuthenticator { session: session.clone() }).await?;
    let secret = BASE32_NOPAD.decode(started.secret.as_bytes())?;
    let code = totp::code(&secret, replica.now().wall);
    let codes = replica.ask(NewAuthenticator { session, hidden: started.hidden.clone(), code }).await?;
    Ok(Heard::Codes(codes.iter().map(|code| code.to_string()).collect()))
}

async fn fill_in_factor(api: Api, session: Session) -> Result<Heard> {
    let mut browser = Browser::of(&api, &session);
    let reply = browser.send(AUTHENTICATOR, &[]).await?;
    let page = reply.text();
    let (secret, hidden) = between(&page, "secret=", "&")
        .zip(between(&page, "name=\"hidden\" value=\"", "\""))
        .ok_or_else(|| reply.refused())?;
    let code = totp::code(&BASE32_NOPAD.decode(secret.as_bytes())?, api.wall());
    let reply = browser.send(&format!("{AUTHENTICATOR}/confirm"), &[("hidden", hidden), ("code", &code)]).await?;
    ensure!(reply.status == StatusCode::OK, reply.refused());
    let page = reply.text();
    let codes = between(&page, "<pre id=\"codes\">", "</pre>").context("the page has no recovery codes")?;
    Ok(Heard::Codes(codes.lines().map(str::to_owned).collect()))
}

impl Describe for Invite {
    fn action(&self) -> Action<'_> {
        Action::new(format!("invite user {} with link {} as session {}", self.user, self.link, self.session))
            .needs("session", &self.session)
            .makes("link", &self.link)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        make(names, &self.link, &self.user, &self.session, LinkPurpose::Invitation)
    }
}

impl Describe for Reset {
    fn action(&self) -> Action<'_> {
        Action::new(format!(
            "reset the password of user {} with link {} as session {}",
            self.user, self.link, self.session
        ))
        .needs("session", &self.session)
        .makes("link", &self.link)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        make(names, &self.link, &self.user, &self.session, LinkPurpose::Reset)
    }
}

impl Describe for OpenLink {
    fn action(&self) -> Action<'_> {
        Action::new(format!("open link {}", self.link)).needs("link", &self.link)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let ask = Ask::new(
            names.links.get(&self.link)?.clone(),
            |replica, link| async move {
                replica.ask(ReadLink { link: link.value.into(), session: None }).await?;
                Ok(Heard::Done)
            },
            |api, link| async move {
                let mut browser = Browser::new(&api);
                link.open(&mut browser).await?;
                let reply = browser.get(PAGE).await?;
                ensure!(reply.status == StatusCode::OK || goes_to(&reply, SECOND), reply.refused());
                Ok(Heard::Done)
            },
        );
        Some(ask.seen_as(Call::PasswordLink(PasswordLinkCall::Open)))
    }
}

impl Describe for UseLink {
    fn action(&self) -> Action<'_> {
        let factor = if self.factor { " using the second factor" } else { "" };
        let session = self.name.iter().map(|name| Name::Makes("session", name.into()));
        Action::new(match &self.name {
            Some(name) => format!("set a password with link {} as session {name}{factor}", self.link),
            None => format!("set a password with link {}{factor}", self.link),
        })
        .names(std::iter::once(Name::Needs("link", &self.link)).chain(session).collect())
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let link = names.links.get(&self.link)?.clone();
        let codes = names.recovery_codes.get(&link.user).filter(|_| self.factor);
        let code = codes.and_then(|codes| codes.last().cloned());
        let data = (link.clone(), super::sent_password(&self.password), code.clone());
        let call = Call::PasswordLink(PasswordLinkCall::Use { link: link.clone(), code: code.clone() });
        let name = self.name.clone();
        Some(Ask::new(data, set_password, fill_in_password).seen_as(call).learning(move |names, heard| {
            names.signed_in(name, link.user.clone(), heard);
            if let Some(code) = code {
                names.recovery_codes.entry(link.user).or_default().retain(|left| *left != code);
            }
        }))
    }
}

impl Describe for AddFactor {
    fn action(&self) -> Action<'_> {
        Action::new(format!("set up a second factor in session {}", self.session)).needs("session", &self.session)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (user, session) = (names.users.get(&self.session)?.clone(), names.sessions.get(&self.session)?.clone());
        let call = Call::PasswordLink(PasswordLinkCall::AddFactor { user: user.clone() });
        Some(Ask::new(session, add_factor, fill_in_factor).seen_as(call).learning(move |names, heard| {
            if let Heard::Codes(codes) = heard {
                names.recovery_codes.insert(user, codes.clone());
            }
        }))
    }
}

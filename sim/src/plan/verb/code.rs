//! Authorization codes. A browser with a session gets a code for an app. The app redeems it and refreshes its tokens,
//! until the person withdraws their consent.

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, Allow, Authorization};

use super::{Action, Describe};
use crate::worlds::client::api::Client;
use crate::worlds::core_mode::Asker;
use crate::worlds::{Ask, Call, Heard, Issued, Names, Session, authorization_query, code_in, redemption, refreshing};

/// Gets a code for an app, with the session of a person.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Authorize {
    #[serde(rename = "authorize")]
    pub code: String,
    /// The app: a public client, or one with `app`.
    pub client: String,
    pub session: String,
    /// Whether the person gives their consent, if they are asked.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub allows: bool,
    /// Whether the app wants to stay connected while the person is away (`offline_access`).
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub offline: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Redeem {
    #[serde(rename = "redeem")]
    pub code: String,
}

/// Exchanges the refresh token that came from a code, as the app or as a thief who has a copy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Refresh {
    #[serde(rename = "refresh")]
    pub code: String,
    /// Whether a thief does it.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub stolen: bool,
    /// Whether the answer gets lost. Then the next refresh presents the same token again.
    #[serde(default, skip_serializing_if = "crate::plan::is_default")]
    pub lost: bool,
}

/// A person withdraws the consent that they gave an app.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TakeBack {
    #[serde(rename = "revoke-consent", alias = "take-back")]
    pub client: String,
    pub session: String,
}

/// Asks a bare replica for a code. If the replica asks for the person's consent, they give it where the plan says so.
async fn authorize(replica: Asker, (client, session, how): (Client, Session, Authorize)) -> Result<Heard> {
    let authorize = |query: &str| oauth::Authorize::new(query, Some(session.secret()));
    let mut answer = replica.pose(authorize(&authorization_query(&client, how.offline))).await?;
    if let Authorization::Consent(asking) = answer {
        if !how.allows {
            bail!("the app requires the user's consent");
        }
        let next = replica.pose(Allow { request: asking.request, cookie: session.secret() }).await?;
        answer = replica.pose(authorize(&next.context("the consent request is not valid for this user")?)).await?;
    }
    match answer {
        Authorization::Back(address) => code_in(&address).map(Heard::Code),
        Authorization::Post { .. } => bail!("the response is a form post instead of a redirect"),
        Authorization::SignIn { .. } => bail!("sign-in is required"),
        Authorization::Consent(_) => bail!("the app requires the user's consent"),
        Authorization::Barred(turned) => bail!("the user does not have access to the app: {}", turned.why.name()),
        Authorization::Broken { problem, .. } | Authorization::NotNow(problem) => bail!("{problem}"),
    }
}

impl Describe for Authorize {
    fn action(&self) -> Action<'_> {
        let how = match (self.allows, self.offline) {
            (false, false) => "",
            (true, false) => ", with consent",
            (false, true) => ", with offline access",
            (true, true) => ", with consent and offline access",
        };
        Action::new(format!(
            "authorize session {} at client {} for code {}{how}",
            self.session, self.client, self.code
        ))
        .needs("client", &self.client)
        .needs("session", &self.session)
        .makes("code", &self.code)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (session, client) = (names.sessions.get(&self.session)?.clone(), names.client(&self.client)?.clone());
        let id = client.id.clone();
        let call = Call::Authorize { client: client.clone(), session: session.clone(), how: self.clone() };
        let ask = Ask::new((client, session, self.clone()), authorize, |api, (client, session, how)| async move {
            api.authorize(&client, &session, &how).await.map(Heard::Code)
        });
        let name = self.code.clone();
        Some(ask.seen_as(call).learning(move |names, heard| {
            if let Heard::Code(value) = heard {
                names.codes.insert(name, Issued { value: value.clone(), client: id });
            }
        }))
    }
}

impl Describe for Redeem {
    fn action(&self) -> Action<'_> {
        Action::new(format!("redeem code {}", self.code)).needs("code", &self.code)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let Issued { value, client: id } = names.codes.get(&self.code)?.clone();
        let (client, name) = (names.clients.get(&id)?.clone(), self.code.clone());
        let mut form = redemption(&value);
        form.retain(|(name, _)| !(client.without_pkce && *name == "code_verifier"));
        let ask = Ask::tokens(&client, form).seen_as(Call::Redeem { client, code: value });
        Some(ask.learning(move |names, heard| {
            if let Heard::Tokens { refresh: Some(value), .. } = heard {
                let first = Issued { value: value.clone(), client: id };
                names.refreshes.entry(name).or_insert((first, None));
            }
        }))
    }
}

impl Describe for Refresh {
    fn action(&self) -> Action<'_> {
        let who = if self.stolen { " as an attacker" } else { "" };
        let lost = if self.lost { ", and lose the response" } else { "" };
        Action::new(format!("refresh the tokens from code {}{who}{lost}", self.code)).needs("code", &self.code)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (Issued { value, client: id }, copy) = names.refreshes.get(&self.code)?.clone();
        let token = copy.filter(|_| self.stolen).unwrap_or(value);
        let (client, how) = (names.clients.get(&id)?.clone(), self.clone());
        let ask = Ask::tokens(&client, refreshing(&token));
        let ask = ask.seen_as(Call::Refresh { client, token: token.clone(), how: how.clone() });
        Some(ask.learning(move |names, heard| {
            let Heard::Tokens { refresh: Some(value), .. } = heard else { return };
            let Some((own, copy)) = names.refreshes.get_mut(&how.code).filter(|_| !how.lost) else { return };
            // A late answer is ignored if its token was exchanged on another node meanwhile.
            match how.stolen {
                true if copy.as_ref().is_none_or(|copy| *copy == token) => *copy = Some(value.clone()),
                false if own.value == token => own.value = value.clone(),
                _ => {}
            }
        }))
    }
}

impl Describe for TakeBack {
    fn action(&self) -> Action<'_> {
        Action::new(format!("revoke consent for client {} as session {}", self.client, self.session))
            .needs("client", &self.client)
            .needs("session", &self.session)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (client, session) = (names.client(&self.client)?.id.clone(), names.sessions.get(&self.session)?.clone());
        let ask = Ask::new(
            (client.clone(), session.clone()),
            |replica, (client, session)| async move {
                let user = replica.ask(OpenSession { cookie: session.secret() }).await?.user;
                replica.pose(oauth::TakeBack { user, client }).await?;
                Ok(Heard::Done)
            },
            |api, (client, session)| async move { api.take_back(&session, &client).await.map(|()| Heard::Done) },
        );
        Some(ask.seen_as(Call::TakeBack { client, session }))
    }
}

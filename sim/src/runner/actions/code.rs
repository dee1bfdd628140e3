//! Actions of the authorization code flow: authorize, redeem, refresh and revoke consent.

use anyhow::{Context, Result, bail};
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, Authorization, GrantConsent};

use super::{Action, ActionDefinition, NameRef};
use crate::client::api::{Client, Session};
use crate::client::{
    Call, CallResult, ReplicaClient, authorization_query, extract_code, redemption_form, refresh_form,
};
use crate::plan::action::{Authorize, Redeem, Refresh, TakeBack};
use crate::runner::names::{IssuedCredential, NameBindings};
use crate::runner::request::StepRequest;

/// Requests a code directly from a replica, and grants consent if the step allows it.
async fn authorize(
    replica: ReplicaClient,
    (client, session, how): (Client, Session, Authorize),
) -> Result<CallResult> {
    let authorize = |query: &str| oauth::Authorize::new(query, Some(session.secret()));
    let mut answer = replica.request(authorize(&authorization_query(&client, how.offline))).await?;
    if let Authorization::Consent(prompt) = answer {
        if !how.allows {
            bail!("the app requires the user's consent");
        }
        let next = replica.request(GrantConsent { request: prompt.request, cookie: session.secret() }).await?;
        answer = replica.request(authorize(&next.context("the consent request is not valid for this user")?)).await?;
    }
    match answer {
        Authorization::Back(address) => extract_code(&address).map(CallResult::Code),
        Authorization::Post { .. } => bail!("the response is a form post instead of a redirect"),
        Authorization::SignIn { .. } => bail!("sign-in is required"),
        Authorization::Consent(_) => bail!("the app requires the user's consent"),
        Authorization::Barred(denial) => bail!("the user does not have access to the app: {}", denial.why.name()),
        Authorization::Broken { problem, .. } | Authorization::NotNow(problem) => bail!("{problem}"),
    }
}

impl ActionDefinition for Authorize {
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
        .needs_object("client", &self.client)
        .needs_object("session", &self.session)
        .creates_object("code", &self.code)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (session, client) = (names.sessions.get(&self.session)?.clone(), names.client(&self.client)?.clone());
        let id = client.id.clone();
        let call = Call::Authorize { client: client.clone(), session: session.clone(), how: self.clone() };
        let ask =
            StepRequest::new((client, session, self.clone()), authorize, |api, (client, session, how)| async move {
                api.authorize(&client, &session, &how).await.map(CallResult::Code)
            });
        let name = self.code.clone();
        Some(ask.observed_as(call).on_success(move |names, result| {
            if let CallResult::Code(value) = result {
                names.codes.insert(name, IssuedCredential { value: value.clone(), client: id });
            }
        }))
    }
}

/// The names that a step creates if it names its access token.
fn created_token(name: Option<&String>) -> Vec<NameRef<'_>> {
    Vec::from_iter(name.map(|name| NameRef::Makes("token", name.into())))
}

/// Binds the access token in a response to its name, if it has one.
fn bind_access_token(names: &mut NameBindings, name: Option<String>, client: &str, result: &CallResult) {
    if let (Some(name), CallResult::Tokens { access, .. }) = (name, result) {
        names.tokens.insert(name, IssuedCredential { value: access.clone(), client: client.to_owned() });
    }
}

impl ActionDefinition for Redeem {
    fn action(&self) -> Action<'_> {
        Action::new(format!("redeem code {}", self.code))
            .needs_object("code", &self.code)
            .with_names(created_token(self.token.as_ref()))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let IssuedCredential { value, client: id } = names.codes.get(&self.code)?.clone();
        let (client, name) = (names.clients.get(&id)?.clone(), self.code.clone());
        let mut form = redemption_form(&value);
        form.retain(|(name, _)| !(client.without_pkce && *name == "code_verifier"));
        let ask = StepRequest::token_request(&client, form).observed_as(Call::Redeem { client, code: value });
        let token_name = self.token.clone();
        Some(ask.on_success(move |names, result| {
            bind_access_token(names, token_name, &id, result);
            if let CallResult::Tokens { refresh: Some(value), .. } = result {
                let first = IssuedCredential { value: value.clone(), client: id };
                names.refreshes.entry(name).or_insert((first, None));
            }
        }))
    }
}

impl ActionDefinition for Refresh {
    fn action(&self) -> Action<'_> {
        let who = if self.stolen { " as an attacker" } else { "" };
        let lost = if self.lost { ", and lose the response" } else { "" };
        Action::new(format!("refresh the tokens from code {}{who}{lost}", self.code))
            .needs_object("code", &self.code)
            .with_names(created_token(self.token.as_ref()))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (IssuedCredential { value, client: id }, copy) = names.refreshes.get(&self.code)?.clone();
        let token = copy.filter(|_| self.stolen).unwrap_or(value);
        let (client, how) = (names.clients.get(&id)?.clone(), self.clone());
        let ask = StepRequest::token_request(&client, refresh_form(&token));
        let ask = ask.observed_as(Call::Refresh { client, token: token.clone(), how: how.clone() });
        Some(ask.on_success(move |names, result| {
            bind_access_token(names, how.token.clone(), &id, result);
            let CallResult::Tokens { refresh: Some(value), .. } = result else { return };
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

impl ActionDefinition for TakeBack {
    fn action(&self) -> Action<'_> {
        Action::new(format!("revoke consent for client {} as session {}", self.client, self.session))
            .needs_object("client", &self.client)
            .needs_object("session", &self.session)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (client, session) = (names.client(&self.client)?.id.clone(), names.sessions.get(&self.session)?.clone());
        let ask = StepRequest::new(
            (client.clone(), session.clone()),
            |replica, (client, session)| async move {
                let user = replica.try_request(OpenSession { cookie: session.secret() }).await?.user;
                replica.request(oauth::RevokeConsent { user, client }).await?;
                Ok(CallResult::Done)
            },
            |api, (client, session)| async move { api.revoke_consent(&session, &client).await.map(|()| CallResult::Done) },
        );
        Some(ask.observed_as(Call::TakeBack { client, session }))
    }
}

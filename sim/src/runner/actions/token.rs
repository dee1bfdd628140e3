//! Actions that issue, introspect and revoke client tokens.

use symbolon_core::oauth::{self, Introspection, IssueToken};

use super::{Action, ActionDefinition, NameRef};
use crate::client::{Call, CallResult, client_request};
use crate::plan::action::{Introspect, Revoke, Token};
use crate::runner::names::{IssuedCredential, NameBindings};
use crate::runner::request::StepRequest;

impl ActionDefinition for Token {
    fn action(&self) -> Action<'_> {
        Action::new(format!("issue token {} to {}", self.token, self.client))
            .with_subject(format!("client {}", self.client))
            .needs_object("client", &self.client)
            .creates_object("token", &self.token)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let client = names.client(&self.client)?.clone();
        let (name, id) = (self.token.clone(), client.id.clone());
        let ask = StepRequest::new(
            (client, self.scope.clone()),
            |replica, (client, scope)| async move {
                let mut form = vec![("grant_type", "client_credentials")];
                form.extend(scope.as_deref().map(|scope| ("scope", scope)));
                let issued = replica.try_request(IssueToken(client_request(&client, form))).await?;
                Ok(CallResult::Token(issued.sign().access_token))
            },
            |api, (client, scope)| async move {
                api.request_client_token(&client, scope.as_deref()).await.map(CallResult::Token)
            },
        );
        Some(ask.on_success(move |names, result| {
            if let CallResult::Token(value) = result {
                names.tokens.insert(name, IssuedCredential { value: value.clone(), client: id });
            }
        }))
    }
}

impl ActionDefinition for Introspect {
    fn action(&self) -> Action<'_> {
        let by = self.by.iter().map(|by| NameRef::Needs("client", by));
        Action::new(format!("introspect token {}", self.token))
            .with_names(std::iter::once(NameRef::Needs("token", &self.token)).chain(by).collect())
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let token = names.tokens.get(&self.token)?;
        let by = self.by.as_ref().map_or_else(|| names.clients.get(&token.client), |by| names.client(by))?;
        Some(StepRequest::new(
            (by.clone(), token.value.clone()),
            |replica, (client, token)| async move {
                let question = oauth::Introspect::new(client_request(&client, vec![("token", &token)]));
                let found = replica.try_request(question).await?;
                Ok(CallResult::Active(matches!(found, Introspection::Active(_))))
            },
            |api, (client, token)| async move { api.introspect(&client, &token).await.map(CallResult::Active) },
        ))
    }
}

impl ActionDefinition for Revoke {
    fn action(&self) -> Action<'_> {
        Action::new(format!("revoke token {}", self.token)).needs_object("token", &self.token)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let token = names.tokens.get(&self.token)?;
        Some(
            StepRequest::new(
                (names.clients.get(&token.client)?.clone(), token.value.clone()),
                |replica, (client, token)| async move {
                    replica.try_request(oauth::Revoke::new(client_request(&client, vec![("token", &token)]))).await?;
                    Ok(CallResult::Done)
                },
                |api, (client, token)| async move {
                    api.post_form("/revoke", &client, vec![("token", &token)])
                        .await?
                        .ensure_success()
                        .map(|()| CallResult::Done)
                },
            )
            .observed_as(Call::Revoke(token.value.clone())),
        )
    }
}

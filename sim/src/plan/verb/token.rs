//! Verbs that get, introspect and revoke the tokens of clients.

use serde::{Deserialize, Serialize};
use symbolon_core::oauth::{self, Introspection, IssueToken};

use super::{Action, Describe, Name};
use crate::plan::Vantage;
use crate::worlds::{Ask, Call, Heard, Issued, Names, present};

/// Gets an access token by client credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Token {
    #[serde(rename = "token")]
    pub token: String,
    pub client: String,
    /// The scopes that are asked for; all of the client's if absent.
    pub scope: Option<String>,
}

/// Introspects a token, and accepts any result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Introspect {
    #[serde(rename = "introspect")]
    pub token: String,
    pub by: Vantage,
}

/// Revokes a token, as the client to which it was issued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revoke {
    #[serde(rename = "revoke")]
    pub token: String,
}

impl Describe for Token {
    fn action(&self) -> Action<'_> {
        Action::new(format!("issue token {} to {}", self.token, self.client))
            .about(format!("client {}", self.client))
            .needs("client", &self.client)
            .makes("token", &self.token)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let client = names.client(&self.client)?.clone();
        let (name, id) = (self.token.clone(), client.id.clone());
        let ask = Ask::new(
            (client, self.scope.clone()),
            |replica, (client, scope)| async move {
                let mut form = vec![("grant_type", "client_credentials")];
                form.extend(scope.as_deref().map(|scope| ("scope", scope)));
                let issued = replica.ask(IssueToken(present(&client, form))).await?;
                Ok(Heard::Token(issued.sign().access_token))
            },
            |api, (client, scope)| async move { api.token(&client, scope.as_deref()).await.map(Heard::Token) },
        );
        Some(ask.learning(move |names, heard| {
            if let Heard::Token(value) = heard {
                names.tokens.insert(name, Issued { value: value.clone(), client: id });
            }
        }))
    }
}

impl Describe for Introspect {
    fn action(&self) -> Action<'_> {
        let by = self.by.iter().map(|by| Name::Needs("client", by));
        Action::new(format!("introspect token {}", self.token))
            .names(std::iter::once(Name::Needs("token", &self.token)).chain(by).collect())
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let token = names.tokens.get(&self.token)?;
        let by = self.by.as_ref().map_or_else(|| names.clients.get(&token.client), |by| names.client(by))?;
        Some(Ask::new(
            (by.clone(), token.value.clone()),
            |replica, (client, token)| async move {
                let question = oauth::Introspect::new(present(&client, vec![("token", &token)]));
                let found = replica.ask(question).await?;
                Ok(Heard::Active(matches!(found, Introspection::Active(_))))
            },
            |api, (client, token)| async move { api.introspect(&client, &token).await.map(Heard::Active) },
        ))
    }
}

impl Describe for Revoke {
    fn action(&self) -> Action<'_> {
        Action::new(format!("revoke token {}", self.token)).needs("token", &self.token)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let token = names.tokens.get(&self.token)?;
        Some(
            Ask::new(
                (names.clients.get(&token.client)?.clone(), token.value.clone()),
                |replica, (client, token)| async move {
                    replica.ask(oauth::Revoke::new(present(&client, vec![("token", &token)]))).await?;
                    Ok(Heard::Done)
                },
                |api, (client, token)| async move {
                    api.form("/revoke", &client, vec![("token", &token)]).await?.succeeded().map(|()| Heard::Done)
                },
            )
            .seen_as(Call::Revoke(token.value.clone())),
        )
    }
}

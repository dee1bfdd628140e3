//! Sessions: people who log in and out.

use anyhow::Context;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_core::admin::{self, EndSession};
use symbolon_core::login::session::COOKIE;
use symbolon_core::login::{LogIn, LoggedIn, OpenSession};
use symbolon_core::oauth::NotifyApps;

use super::{Action, Describe, Name, Yes, user};
use crate::worlds::{Ask, Call, Heard, Names, Session};

/// Opens a session on each node of the step. Later operator steps on such a node use the last administrator session
/// that was opened there without `as`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    #[serde(rename = "login")]
    pub user: String,
    pub password: String,
    #[serde(rename = "as")]
    pub name: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Logout {
    #[serde(rename = "logout")]
    pub session: String,
}

/// Ends every session of a user that was opened until now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndSessions {
    #[serde(rename = "end-sessions")]
    pub user: String,
}

/// Ends all sessions and tokens of everybody, and replaces the keys with which they were encrypted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndEverything {
    #[serde(rename = "end-everything")]
    pub yes: Yes,
}

/// The result of a sign-in at a bare replica.
pub(super) fn signed_in(logged_in: &LoggedIn) -> Heard {
    Heard::Session(Session { admin: false, cookie: format!("{COOKIE}={}", *logged_in.cookie) })
}

impl Describe for Login {
    fn action(&self) -> Action<'_> {
        Action::new(match &self.name {
            Some(name) => format!("sign in {} as session {name}", self.user),
            None => format!("sign in {}", self.user),
        })
        .about(format!("user {}", self.user))
        .names(self.name.iter().map(|name| Name::Makes("session", name.into())).collect())
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        let ask = Ask::new(
            self.clone(),
            |replica, login| async move {
                let passed = replica
                    .ask(LogIn { username: login.user, password: super::sent_password(&login.password).into() })
                    .await?;
                Ok(signed_in(&passed.signed_in().context("a second factor is required")?))
            },
            |api, login| async move {
                api.login(&login.user, &super::sent_password(&login.password)).await.map(Heard::Session)
            },
        );
        let (name, user) = (self.name.clone(), self.user.clone());
        let ask = ask.seen_as(Call::Login { user: user.clone() });
        Some(ask.learning(move |names, heard| names.signed_in(name, user, heard)))
    }
}

impl Describe for Logout {
    fn action(&self) -> Action<'_> {
        Action::new(format!("sign out session {}", self.session)).needs("session", &self.session)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let session = names.sessions.get(&self.session)?;
        let ask = Ask::new(
            session.clone(),
            |replica, session| async move {
                let opened = replica.ask(OpenSession { cookie: session.secret() }).await?;
                let (sid, expires) = (opened.sid, Some(opened.expires));
                let ended = replica.pose(EndSession { sid, expires }).await?;
                // As on a real node, the apps of the session are notified at once.
                if replica.view().is_some_and(|view| view.session_clients(sid).is_some()) {
                    replica.pose_beside(NotifyApps { sid });
                }
                ended?;
                Ok(Heard::Done)
            },
            |api, session| async move { api.logout(&session).await.map(|()| Heard::Done) },
        );
        Some(ask.seen_as(Call::Logout(session.clone())))
    }
}

impl Describe for EndSessions {
    fn action(&self) -> Action<'_> {
        Action::new(format!("end all sessions of {}", self.user)).about(format!("user {}", self.user))
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        let (user, path) = (self.user.clone(), format!("{}/sessions", user::path(&self.user)));
        let question = admin::EndSessions { user: user.clone() };
        Some(Ask::operator(question, Method::DELETE, path, Value::Null).seen_as(Call::EndSessions(user)))
    }
}

impl Describe for EndEverything {
    fn action(&self) -> Action<'_> {
        Action::new("revoke all sessions and tokens in the cluster")
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        let ask = Ask::operator(admin::EndEverything, Method::DELETE, "/api/admin/sessions", Value::Null);
        Some(ask.seen_as(Call::EndEverything))
    }
}

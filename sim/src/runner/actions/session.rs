//! Actions that start and end user sessions.

use anyhow::Context;
use symbolon_core::admin::{self, EndSession};
use symbolon_core::login::session::COOKIE;
use symbolon_core::login::{IssuedSession, LogIn, OpenSession};
use symbolon_core::oauth::SendLogoutTokens;

use super::{Action, ActionDefinition, NameRef};
use crate::client::api::Session;
use crate::client::{Call, CallResult};
use crate::plan::action::{EndEverything, EndSessions, Login, Logout, sent_password};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

/// The result of a sign-in at a bare replica.
pub(super) fn session_result(logged_in: &IssuedSession) -> CallResult {
    CallResult::Session(Session { admin: false, cookie: format!("{COOKIE}={}", *logged_in.cookie) })
}

impl ActionDefinition for Login {
    fn action(&self) -> Action<'_> {
        Action::new(match &self.name {
            Some(name) => format!("sign in {} as session {name}", self.user),
            None => format!("sign in {}", self.user),
        })
        .with_subject(format!("user {}", self.user))
        .with_names(self.name.iter().map(|name| NameRef::Makes("session", name.into())).collect())
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let ask = StepRequest::new(
            self.clone(),
            |replica, login| async move {
                let outcome = replica
                    .try_request(LogIn { username: login.user, password: sent_password(&login.password).into() })
                    .await?;
                Ok(session_result(&outcome.signed_in().context("a second factor is required")?))
            },
            |api, login| async move {
                api.login(&login.user, &sent_password(&login.password)).await.map(CallResult::Session)
            },
        );
        let (name, user) = (self.name.clone(), self.user.clone());
        let ask = ask.observed_as(Call::Login { user: user.clone() });
        Some(ask.on_success(move |names, result| names.record_sign_in(name, user, result)))
    }
}

impl ActionDefinition for Logout {
    fn action(&self) -> Action<'_> {
        Action::new(format!("sign out session {}", self.session)).needs_object("session", &self.session)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let session = names.sessions.get(&self.session)?;
        let ask = StepRequest::new(
            session.clone(),
            |replica, session| async move {
                let opened = replica.try_request(OpenSession { cookie: session.secret() }).await?;
                let (sid, expires) = (opened.sid, Some(opened.expires));
                let ended = replica.request(EndSession { sid, expires }).await?;
                // As on a real node, the apps of the session are notified at once.
                if replica.view().is_some_and(|view| view.session_clients(sid).is_some()) {
                    replica.spawn_request(SendLogoutTokens { sid });
                }
                ended?;
                Ok(CallResult::Done)
            },
            |api, session| async move { api.logout(&session).await.map(|()| CallResult::Done) },
        );
        Some(ask.observed_as(Call::Logout(session.clone())))
    }
}

impl ActionDefinition for EndSessions {
    fn action(&self) -> Action<'_> {
        Action::new(format!("end all sessions of {}", self.user)).with_subject(format!("user {}", self.user))
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let ask = StepRequest::admin(admin::EndSessions { user: self.user.clone() });
        Some(ask.observed_as(Call::EndSessions(self.user.clone())))
    }
}

impl ActionDefinition for EndEverything {
    fn action(&self) -> Action<'_> {
        Action::new("revoke all sessions and tokens in the cluster")
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let ask = StepRequest::admin(admin::RevokeEverything);
        Some(ask.observed_as(Call::EndEverything))
    }
}

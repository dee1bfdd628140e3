//! Checks an expectation against the published view of one node, in the same way in all simulated worlds. The functions
//! of the product decide which tokens and sessions are valid. It changes nothing.

use symbolon_core::ask::at_once;
use symbolon_core::crypto::Crypto;
use symbolon_core::login::OpenSession;
use symbolon_core::oauth::{self, Proof};
use symbolon_core::state::{Client, Scope, View};
use symbolon_core::time::{Now, Wall};

use super::client::api::Session;
use super::stage::Run;
use crate::checks::Minted;
use crate::plan::{Activity, Expect, Presence, Pulse};

/// A node's published view and its clocks at one moment: enough to decide which tokens and sessions it accepts.
pub struct Stand<'a> {
    pub view: &'a View,
    pub crypto: &'a Crypto,
    pub now: Now,
}

impl Stand<'_> {
    /// Replaces the wall clock reading, to find out whether the same view would accept a token at another time.
    pub fn at(self, wall: Wall) -> Self {
        Stand { now: Now { wall, ..self.now }, ..self }
    }

    /// Whether the node meets all parts of an expectation.
    ///
    /// # Errors
    /// The error describes the first part of the expectation that the node does not meet.
    pub fn shows(&self, expect: &Expect, run: &Run) -> Result<(), String> {
        match (expect.ready, self.view.readiness.is_ready()) {
            (Some(true), false) => return Err(format!("not ready: {:?}", self.view.readiness.reasons)),
            (Some(false), true) => return Err("ready".into()),
            _ => {}
        }
        if let Some(wanted) = &expect.client {
            let client = run.names.client(&wanted.id).and_then(|client| self.view.get::<Client>(&client.id));
            presence(client.is_some(), wanted.is)?;
            let name = client.map(|client| client.name.clone());
            if wanted.name.is_some() && wanted.name != name {
                return Err(format!("its name is {name:?}"));
            }
        }
        if let Some(wanted) = &expect.scope {
            presence(self.view.get::<Scope>(&wanted.id).is_some(), wanted.is)?;
        }
        if let Some(wanted) = &expect.token {
            let active = self.accepts(run.token(&wanted.id).ok_or("the token was never issued")?);
            if active != (wanted.is == Activity::Active) {
                return Err(format!("active: {active}"));
            }
        }
        if let Some(wanted) = &expect.session {
            let alive = self.opens(run.names.sessions.get(&wanted.id).ok_or("the session was never started")?);
            if alive != (wanted.is == Pulse::Alive) {
                return Err(if alive { "still valid".into() } else { "not valid".into() });
            }
        }
        Ok(())
    }

    /// Whether the node accepts a token.
    pub fn accepts(&self, token: &Minted) -> bool {
        oauth::verify(self.view, &token.token, self.now.wall, &Proof::default()).is_ok()
    }

    /// Whether the node accepts the cookie of a session.
    pub fn opens(&self, session: &Session) -> bool {
        let question = OpenSession { cookie: session.secret() };
        at_once(&question, self.view, self.now, self.crypto).is_some_and(|session| session.is_ok())
    }
}

fn presence(found: bool, wanted: Presence) -> Result<(), String> {
    match (found, wanted) {
        (true, Presence::Visible) | (false, Presence::Gone) => Ok(()),
        (true, Presence::Gone) => Err("still present".into()),
        (false, Presence::Visible) => Err("not found".into()),
    }
}

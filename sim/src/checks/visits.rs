//! An app with a back-channel logout URI is notified of every ended session in which it was used, within a deadline
//! once it is reachable. The app is never notified of a session that is still open.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::Client;

use super::{Check, Context, End, Kinds, Log, Logged, Moment, Observation, Result, bail};
use crate::worlds::Call;

#[derive(Default)]
pub(super) struct Visits {
    /// The sessions for which a back-channel logout was sent: for each the client id of the app, and the `sid` in its
    /// ID tokens, with the nodes that sent it.
    told: BTreeMap<(String, String), BTreeSet<usize>>,
    /// The notifications that were pending at the end of the run, each with the node that ended the session.
    pending: BTreeMap<(String, String), String>,
}

impl Check for Visits {
    fn watches(&self) -> Kinds {
        Kinds::TOLD
    }

    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Told { app, token } = observation {
            let sid = session_in(token).context("a logout token does not identify its session")?;
            self.told.entry(((*app).to_owned(), sid)).or_default().insert(moment.node);
        }
        Ok(())
    }

    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        if end.converged_ms.is_none() || !log.is_whole() {
            return Ok(());
        }
        // An ID token contains a `sid` only if its app has a back-channel logout URI.
        let visited = log.grants().filter_map(|grant| {
            let sid = session_in(grant.id?)?;
            Some(((grant.client.id.clone(), sid), log.code(grant.code)?))
        });
        let is_here = |by: usize| end.nodes.iter().any(|one| one.node == by);
        let has_to_tell = || end.nodes.iter().any(|one| !one.latest.untold().is_empty());
        for (visit, code) in visited.collect::<BTreeMap<_, _>>() {
            let (is_told, ended) = (self.told.contains_key(&visit), log.logout(code.session));
            // A session that was ended on a node which did not heal may still be open on all others, though the app was
            // notified.
            let is_sender_here = self.told.get(&visit).into_iter().flatten().any(|sender| is_here(*sender));
            let all_know = is_sender_here && ended.is_none_or(|logout| is_here(logout.node));
            if let Some(here) = end.find(|one| is_told && all_know && one.opens(code.session)) {
                bail!("an app received a logout token for a session that {here} still accepts");
            }
            let ends_all = |logged: &&Logged| {
                let is_of_user =
                    matches!(&logged.call, Call::EndSessions(user) if log.user(code.session) == Some(user));
                is_of_user && logged.asked_ms > code.at_ms
            };
            let ended = ended.or_else(|| log.calls().find(ends_all));
            let Some(logout) = ended.filter(|logout| is_here(logout.node) && is_here(code.by)) else { continue };
            let is_known = || end.nodes.iter().any(|one| one.latest.get::<Client>(&visit.0).is_some());
            if !is_told && is_known() {
                let there = end.name(logout.node);
                if !has_to_tell() {
                    bail!("{there} ended a session, but no node sends a logout token to the app that used it");
                }
                self.pending.insert(visit, there.to_owned());
            }
        }
        Ok(())
    }

    fn outstanding(&self) -> Option<String> {
        let (_, node) = self.pending.iter().find(|(visit, _)| !self.told.contains_key(*visit))?;
        Some(format!("{node} ended a session, but its app has not received a logout token"))
    }
}

/// The `sid` in a token: the name of a session for the app that the token is for.
fn session_in(token: &str) -> Option<String> {
    let claims = URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?["sid"].as_str().map(str::to_owned)
}

//! Requests to a node whose database is unconfirmed: accepting that database, and authenticating `cluster bootstrap`
//! on a node that has not imported its users file yet.

use std::borrow::Cow;

use super::import_users;
use crate::ask::{Change, Context, Decided, Decision, Outcome, Question, Refusal};
use crate::crdt::{Hlc, ReplicaId};
use crate::state::{Profile, Unconfirmed, View};

/// Accepts an unconfirmed database as the truth. Because revocations may be missing from it, everything that could
/// have been revoked is ended: sessions, grants, consents, links, API tokens, node invitations, signing keys and
/// wrapping keys.
#[derive(Debug)]
pub struct AcceptDatabase;

/// What an operator must review after accepting a database, because a removal may have been lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Review {
    /// The login names of the administrators who are not disabled.
    pub administrators: Vec<String>,
    /// The names of the upstream providers and of the directory.
    pub providers: Vec<String>,
}

impl Review {
    /// The administrators and providers of this state.
    pub fn of(state: &View) -> Review {
        let is_active = |name: &str| state.is_admin(name) && state.user(name).is_some_and(|user| !user.is_disabled);
        let administrators = state.all::<Profile>("").map(|(name, _)| name).filter(|name| is_active(name));
        let providers = state.upstreams().chain(state.directory());
        Review {
            administrators: administrators.map(|name| name.to_string()).collect(),
            providers: providers.map(|provider| provider.name.clone()).collect(),
        }
    }
}

impl Decision for AcceptDatabase {
    type Value = Review;
    type Fault = Refusal;

    const NAME: &'static str = "accept_database";

    fn judge(&self, on: &Context<'_>) -> Decided<Review> {
        if on.state.unconfirmed().is_none() {
            let problem = "this node's database is already confirmed, so there is nothing to accept";
            return Err(Refusal::invalid("database", problem).into());
        }
        Ok((Review::of(on.state), vec![Change::AcceptDatabase]))
    }
}

/// The state on which the requests of `cluster bootstrap` are authenticated. On a joining node it also contains the
/// administrators of the users file; they are never stored or replicated. On any other node it is `state` itself.
pub fn bootstrap_view(state: &View) -> Cow<'_, View> {
    if state.unconfirmed() != Some(Unconfirmed::Joining) {
        return Cow::Borrowed(state);
    }
    let administrators = state.config.users.iter().filter(|user| user.groups.contains(&state.config.admin_group));
    let author = ReplicaId { node: state.identity.node, incarnation: state.identity.incarnation };
    let mut view = state.clone();
    for change in import_users(state, administrators, state.read.wall) {
        if let Change::Put(cell, value) = change {
            view.cells.write(author, cell.clone(), value, Hlc::LOWEST);
            view.note_aliases(&cell);
        }
    }
    Cow::Owned(view)
}

/// Decides a login or a session check on the [`bootstrap_view`].
#[derive(Debug)]
pub struct DuringBootstrap<Q>(pub Q);

impl<Q: Question> Question for DuringBootstrap<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn is_worth_a_line(answer: &Self::Answer) -> bool {
        Q::is_worth_a_line(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.0.decide(&Context { state: &bootstrap_view(on.state), ..*on })
    }
}

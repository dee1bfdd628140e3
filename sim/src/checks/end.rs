//! The final state of a run as checks see it: each node's view, and how the node would respond to requests.

use std::sync::Arc;

use symbolon_core::crypto::Crypto;
use symbolon_core::login::{self, OpenSession, ReadLink};
use symbolon_core::oauth::{Authorization, Authorize, IssueToken, UserInfo};
use symbolon_core::request::{Context, Outcome, Question, WorkResults, try_from_view};
use symbolon_core::state::View;
use symbolon_core::time::{Now, Tick, Wall};

use crate::client::api::{Client, Session};
use crate::client::{PasswordLink, authorization_query, client_request, extract_code, jobs};
use crate::environment::conditions::FaultConditions;
use crate::observation::MintedToken;
use crate::plan::Plan;

pub struct RunEnd<'a> {
    pub at_ms: u64,
    pub plan: &'a Plan,
    pub conditions: &'a FaultConditions,
    /// The nodes that healed.
    pub nodes: &'a [FinalState<'a>],
    /// Every token that was issued.
    pub tokens: &'a [MintedToken],
    /// The true time at which the views and clocks in `nodes` were taken.
    pub stood_ms: u64,
    /// The time from the heal until the nodes agreed. `None` if they did not.
    pub converged_ms: Option<u64>,
    /// The traffic in the idle time after the nodes agreed, if nothing changed meanwhile.
    pub quiet: Option<IdleTraffic>,
}

/// The traffic between converged nodes during a period without client requests.
#[derive(Clone, Copy, Debug)]
pub struct IdleTraffic {
    pub span_ms: u64,
    /// Requests that the healed nodes sent, whether or not they arrived.
    pub asked: u64,
    /// Frames that arrived, requests and replies.
    pub delivered: u64,
}

/// The state of a node at the end of a run.
pub struct FinalState<'a> {
    pub node: usize,
    /// The view that the node published when all nodes agreed, or when their time to agree was up.
    pub view: &'a Arc<View>,
    /// The node's wall clock at the time when `view` was taken.
    pub wall: Wall,
    pub tick: Tick,
    pub crypto: &'a Crypto,
    /// The view that the node publishes now, after the idle time that follows convergence.
    pub latest: &'a Arc<View>,
}

impl RunEnd<'_> {
    pub fn name(&self, index: usize) -> &str {
        &self.plan.nodes[index]
    }

    /// The name of the first node for which the predicate holds.
    pub(crate) fn find_node(&self, predicate: impl Fn(&FinalState<'_>) -> bool) -> Option<&str> {
        self.nodes.iter().find(|one| predicate(one)).map(|one| self.name(one.node))
    }
}

impl FinalState<'_> {
    pub fn now(&self) -> Now {
        Now { wall: self.wall, tick: self.tick }
    }

    fn decide<Q: Question>(&self, request: &Q) -> Outcome<Q::Answer> {
        let known = WorkResults::default();
        request.decide(&Context::new(self.view, &known, self.now(), self.crypto))
    }

    /// Whether this node accepts the cookie of this session.
    pub(crate) fn accepts_session(&self, session: &Session) -> bool {
        let request = OpenSession { cookie: session.value().unwrap_or_default().to_owned().into() };
        try_from_view(&request, self.view, self.now(), self.crypto).is_some_and(|session| session.is_ok())
    }

    /// Whether this node accepts a user's access token at the userinfo endpoint.
    pub(crate) fn returns_userinfo(&self, token: &str) -> bool {
        let request = UserInfo::new(token.to_owned());
        try_from_view(&request, self.view, self.now(), self.crypto).is_some_and(|result| result.is_ok())
    }

    /// Whether this node would set a password for a user who presents this link without a second factor.
    pub(crate) fn accepts_password_link(&self, link: &PasswordLink) -> bool {
        link.sets_password(self.view, self.now(), self.crypto)
    }

    /// Whether this node accepts the link: it shows the page on which the owner sets a password, or asks for the second
    /// factor first.
    pub(crate) fn accepts_link(&self, link: &PasswordLink) -> bool {
        let request = ReadLink { link: link.value.clone().into(), session: None };
        try_from_view(&request, self.view, self.now(), self.crypto).is_some_and(|read| read.is_ok())
    }

    /// Whether this node would answer an authorization request of the client, from the browser of this session, with a
    /// code.
    pub(crate) fn issues_code(&self, client: &Client, session: &Session) -> bool {
        let cookie = session.value().unwrap_or_default().to_owned().into();
        // With a challenge, the view alone decides the request.
        let query = authorization_query(&Client { without_pkce: false, ..client.clone() }, false);
        match self.decide(&Authorize::new(&query, Some(cookie))) {
            Outcome::Done { answer: Authorization::Back(address), .. } => extract_code(&address).is_ok(),
            Outcome::Done { .. } | Outcome::Missing(..) | Outcome::Work(_) => false,
        }
    }

    /// Whether this node would answer this token request of the client with tokens.
    pub(crate) fn issues_tokens(&self, client: &Client, form: Vec<(&str, &str)>) -> bool {
        matches!(self.decide(&IssueToken(client_request(client, form))), Outcome::Done { answer: Ok(_), .. })
    }
}

impl PasswordLink {
    /// Whether a node would accept this link for setting a password without a second factor.
    pub(crate) fn sets_password(&self, state: &View, now: Now, crypto: &Crypto) -> bool {
        let request = login::SetPasswordByLink {
            link: self.value.clone().into(),
            user: self.user.clone(),
            session: None,
            password: "arbitrary test password".to_owned().into(),
        };
        let mut known = WorkResults::default();
        loop {
            match request.decide(&Context::new(state, &known, now, crypto)) {
                Outcome::Done { answer, .. } => return answer.is_ok(),
                Outcome::Missing(..) => return false,
                Outcome::Work(work) => known.record_result(jobs::run_job(work)),
            }
        }
    }
}

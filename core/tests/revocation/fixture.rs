//! A cluster with the administrator eva, the user jan and one app for each protocol.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use symbolon_core::admin::*;
use symbolon_core::apps::forward_auth::{self, Callback, CallbackResult, ForwardAuthCheck, Headers, SiteCookie};
use symbolon_core::crypto::Crypto;
use symbolon_core::login::{IssuedSession, session};
use symbolon_core::oauth::{Authorization, Authorize, GrantConsent, IssueToken, TokenReply, pkce_challenge};
use symbolon_core::request::{Actor, Context, DirectoryResponse, Outcome, Question, Work, WorkResult, WorkResults};
use symbolon_core::state::{Sub, TokenGrant, TokenRole, View};
use symbolon_core::testkit::{self, ADMINS};
use symbolon_core::time::Now;

use super::credentials::{CredentialPresenter, Response};
use crate::common::cluster::Cluster;
use crate::members_common::World;
use crate::oauth_fixture::flow::{APP_REDIRECT_URI, VERIFIER, client_request};
use crate::oauth_fixture::{SECRET, basic};

pub const PASSWORD: &str = "violet harbor quartz 41";
pub const DAY_MS: u64 = 24 * 3600 * 1000;
pub const APPS: [&str; 4] = ["web", "wiki", "mail", "tools"];
pub const MCP_SERVER_URL: &str = "https://tools.example/mcp";

pub struct Fixture {
    pub world: World,
    /// The node that receives requests.
    pub node: usize,
    /// The IDs of the sessions that eva has opened.
    pub sessions: Vec<[u8; 16]>,
}

/// Decides requests on a view, and discards their changes.
pub struct ViewProbe {
    pub view: View,
    pub now: Now,
    pub crypto: Crypto,
    /// The response to every directory lookup.
    pub directory: DirectoryResponse,
}

impl ViewProbe {
    pub fn ask<Q: Question>(&self, question: Q) -> Q::Answer {
        let mut known = WorkResults::default();
        loop {
            match question.decide(&Context::new(&self.view, &known, self.now, &self.crypto)) {
                Outcome::Done { answer, .. } | Outcome::Missing(_, answer) => return answer,
                Outcome::Work(Work::QueryDirectory(_)) => {
                    known.record_result(WorkResult::DirectoryResponse(self.directory.clone()))
                }
                Outcome::Work(work) => known.record_result(testkit::perform_work(work)),
            }
        }
    }

    /// A new session under eva's name, whatever her credentials are.
    pub fn session(&self) -> IssuedSession {
        let on = Context::new(&self.view, WorkResults::none(), self.now, &self.crypto);
        let sub = self.view.user("eva").map_or(Sub([0; 16]), |user| user.sub);
        let (cookie, session) = session::issue_session(&on, "eva", sub, &["pwd"]).expect("a wrapping key");
        IssuedSession { cookie, session }
    }
}

impl Fixture {
    pub fn new(nodes: usize) -> Fixture {
        let mut fixture = Fixture { world: World::of(nodes), node: 0, sessions: Vec::new() };
        fixture.world.settle();
        fixture.add_user("eva", &[ADMINS]);
        fixture.add_user("jan", &[]);
        ["read", "write", "register_clients"].into_iter().for_each(|scope| fixture.cluster().define_scope(0, scope));
        APPS.into_iter().chain(["agent", "auditor"]).for_each(|app| fixture.add_app(app));
        fixture.world.settle();
        fixture
    }

    pub fn cluster(&mut self) -> &mut Cluster {
        &mut self.world.cluster
    }

    pub fn probe(&self, index: usize) -> ViewProbe {
        let (node, now) = (&self.world.cluster.nodes[index], self.world.cluster.now(index));
        ViewProbe {
            view: View::clone(&node.view),
            now,
            crypto: node.crypto.clone(),
            directory: DirectoryResponse::Silent,
        }
    }

    /// The first node's responses to these credentials.
    pub fn responses<const N: usize>(&self, credentials: &[CredentialPresenter; N]) -> [Response; N] {
        credentials.each_ref().map(|present| present(&self.probe(0)))
    }

    pub fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        self.world.cluster.ask(self.node, question)
    }

    /// Makes a request that must succeed.
    #[track_caller]
    pub fn expect_ok<T, E: std::fmt::Debug, Q: Question<Answer = Result<T, E>>>(&mut self, question: Q) -> T {
        self.ask(question).expect(Q::NAME)
    }

    /// Stops all nodes, changes something, and starts them again.
    pub fn restart(&mut self, change: impl FnOnce(&mut Cluster)) {
        let cluster = self.cluster();
        (0..cluster.nodes.len()).for_each(|index| cluster.kill(index));
        change(cluster);
        (0..cluster.nodes.len()).for_each(|index| cluster.boot(index).expect("an intact disk"));
    }

    pub fn advance_days(&mut self, days: u64) {
        self.restart(|cluster| cluster.elapsed_ms += days * DAY_MS);
        self.cluster().run_ms(20_000);
    }

    pub fn add_user(&mut self, name: &str, groups: &[&str]) {
        let groups = groups.iter().map(|group| (*group).to_owned()).collect();
        let (profile, password) =
            (json!({ "email": format!("{name}@example.org") }), Some(Password::Hash(PASSWORD.into())));
        self.expect_ok(AddUser { name: name.into(), profile, groups, password });
    }

    pub fn add_app(&mut self, id: &str) {
        let mut profile = match id {
            "web" => {
                json!({ "redirect_uris": [APP_REDIRECT_URI], "consent_required": true, "scope": "register_clients" })
            }
            "agent" => {
                json!({ "redirect_uris": [APP_REDIRECT_URI], "audience": [MCP_SERVER_URL], "scope": "read write" })
            }
            "auditor" => json!({ "introspects_all": true }),
            "wiki" => json!({ "protect": true, "origins": ["https://wiki.example"] }),
            "mail" => json!({ "ldap": true }),
            _ => json!({ "mcp_resource": MCP_SERVER_URL, "scope": "read write" }),
        };
        profile["client_name"] = id.into();
        let secret = (id != "wiki").then(|| SECRET.to_owned().into());
        let given = ClientOptions { id: Some(id.into()), secret, rule: Value::Null };
        self.expect_ok(CreateClientWithOptions(new_client(&profile).expect("a valid profile"), given));
    }

    pub fn sign_in(&mut self) -> IssuedSession {
        let signed_in = self.probe(self.node).session();
        self.sessions.push(signed_in.session.sid);
        signed_in
    }

    /// Signs eva in to an app, with her consent if it is needed, and returns the query of the redirect.
    pub fn authorize(&mut self, query: &str) -> String {
        let cookie = self.sign_in().cookie;
        let mut answer = self.ask(Authorize::new(query, Some(cookie.clone())));
        if let Authorization::Consent(asking) = answer {
            let query =
                self.ask(GrantConsent { request: asking.request, cookie: cookie.clone() }).expect("her own page");
            answer = self.ask(Authorize::new(&query, Some(cookie)));
        }
        let Authorization::Back(url) = answer else { panic!("{answer:?}") };
        url.split_once('?').expect("a query").1.to_owned()
    }

    pub fn tokens(&mut self, app: &str, scope: &str) -> TokenReply {
        let query = self.authorize(&authorization_query(app, scope));
        let query: BTreeMap<String, String> = serde_urlencoded::from_str(&query).expect("a query");
        let code = query.get("code").unwrap_or_else(|| panic!("{query:?}"));
        let form = format!(
            "grant_type=authorization_code&code={code}&redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}"
        );
        self.expect_ok(IssueToken(client_request(&basic(app, SECRET), &form))).sign()
    }

    pub fn site_cookie(&mut self) -> SiteCookie {
        let verdict = self.ask(ForwardAuthCheck { app: "wiki".into(), headers: site_headers(None) });
        let forward_auth::ProxyVerdict::SignIn(pending, url) = verdict else { panic!("{verdict:?}") };
        let query = self.authorize(url.split_once('?').expect("a query").1).into();
        let result = self.expect_ok(Callback { query, headers: site_headers(Some(&pending)) });
        let CallbackResult::Continue { mut cookies, .. } = result else { panic!("{result:?}") };
        cookies.remove(0)
    }

    /// A token that eva creates.
    pub fn api_token(&mut self, owner: &str, days: u64) -> CreatedApiToken {
        let name = format!("script{}", u64::from_be_bytes(*self.probe(self.node).crypto.bytes()));
        let (lifetime, owner) = (std::time::Duration::from_millis(days * DAY_MS), Some(owner.to_owned()));
        let (role, grants) = (TokenRole::Admin, [TokenGrant::Nodes].into());
        self.expect_ok(CreateApiToken { name, role, grants, lifetime, owner, creator: eva() })
    }

    /// A script with a token of eva's that is valid for one day.
    pub fn api_token_actor(&mut self) -> Actor {
        let token = self.api_token("eva", 1).token;
        Actor::ApiToken(self.expect_ok(AuthenticateApiToken { token }).into())
    }
}

pub fn eva() -> Actor {
    Actor::User("eva".into())
}

pub fn authorization_query(app: &str, scope: &str) -> String {
    let pkce = format!("code_challenge={}&code_challenge_method=S256", pkce_challenge(VERIFIER));
    format!("client_id={app}&redirect_uri={APP_REDIRECT_URI}&response_type=code&scope={scope}&{pkce}")
}

pub fn refresh(app: &str, tokens: &TokenReply) -> IssueToken {
    let token = tokens.refresh_token.as_ref().expect("a refresh token").as_str();
    IssueToken(client_request(&basic(app, SECRET), &format!("grant_type=refresh_token&refresh_token={token}")))
}

pub fn site_headers(cookie: Option<&SiteCookie>) -> Headers {
    let cookie = cookie.map(|cookie| format!("{}={}", cookie.name, cookie.value)).unwrap_or_default();
    let headers = [
        ("x-forwarded-proto", "https"),
        ("x-forwarded-host", "wiki.example"),
        ("x-forwarded-method", "GET"),
        ("x-forwarded-uri", "/"),
        ("accept", "text/html"),
        ("referer", "https://wiki.example/"),
        ("cookie", &cookie),
    ];
    headers.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

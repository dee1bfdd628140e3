//! Tests authorization by requesting every route in one role. The node must admit the role exactly where the
//! [table](super::routes) allows it, and neither a rejected request nor a `GET` may change anything.
//!
//! A run repeats a role only after it has tried all roles.

use symbolon_core::state::{CellId, CollectionValue, FilePolicyStart, TokenGrant, TokenRole, View};
use symbolon_core::testkit::{PASSWORD, USER};

use super::admin::RECENT_SIGN_IN_S;
use super::browser::SESSION_COOKIE;
use super::routes::{self, RequiredAccess, Route};
use super::sign_in::SIGN_IN;
use super::*;
use crate::client::ADMINS;
use crate::client::api::path_segment;
use crate::model::has_deletion_marker;
use crate::scripts::ledger::EXPIRY_MARGIN_S;
use crate::scripts::request::Request;

/// The help desk member of the run.
pub(super) const HELP_DESK: &str = "helpdesk";
/// The password of all users that HTTP scripts create.
pub(super) const TEST_USER_PASSWORD: &str = "single-operation password";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Anonymous,
    User,
    /// An app with an access token of its own.
    ServiceToken,
    HelpDesk,
    StaleHelpDesk,
    Administrator,
    StaleAdministrator,
    DisabledAdministrator,
    DemotedAdministrator,
    /// A page of another site in the browser of an administrator (CSRF).
    OtherSite,
    Operator,
    ReadOnlyToken,
    HelpDeskToken,
    /// An API token with the admin role and no grants.
    AdminToken,
    /// An API token with the admin role and all grants.
    GrantedToken,
    RevokedToken,
}

/// The roles, each as often as it should be tried.
const ROLES: [Role; 20] = [
    Role::Anonymous,
    Role::User,
    Role::ServiceToken,
    Role::HelpDesk,
    Role::HelpDesk,
    Role::StaleHelpDesk,
    Role::StaleHelpDesk,
    Role::Administrator,
    Role::StaleAdministrator,
    Role::StaleAdministrator,
    Role::DisabledAdministrator,
    Role::DemotedAdministrator,
    Role::OtherSite,
    Role::OtherSite,
    Role::Operator,
    Role::ReadOnlyToken,
    Role::HelpDeskToken,
    Role::AdminToken,
    Role::GrantedToken,
    Role::RevokedToken,
];

/// The headers with which browsers mark a request from another origin.
const CROSS_ORIGIN_HEADERS: [&[(&str, &str)]; 11] = [
    &[("origin", "https://evil.example"), ("sec-fetch-site", "cross-site")],
    &[("origin", "https://evil.example")],
    &[("origin", "https://issuer.example.evil.example")],
    &[("origin", "https://evil-issuer.example")],
    &[("origin", "https://evil.issuer.example")],
    &[("origin", "https://issuer.example:8443")],
    &[("origin", "http://issuer.example")],
    &[("origin", "http://n1.evil.example")],
    &[("origin", "null")],
    &[("sec-fetch-site", "cross-site")],
    &[("sec-fetch-site", "same-site")],
];

impl Role {
    /// The role and the grants of the API token that a caller in this role has, if any.
    fn api_token(self) -> Option<(TokenRole, &'static [TokenGrant])> {
        match self {
            Role::ReadOnlyToken => Some((TokenRole::ReadOnly, &[])),
            Role::HelpDeskToken => Some((TokenRole::HelpDesk, &[])),
            Role::AdminToken => Some((TokenRole::Admin, &[])),
            Role::GrantedToken | Role::RevokedToken => Some((TokenRole::Admin, &TokenGrant::ALL)),
            _ => None,
        }
    }

    fn may_use(self, route: &Route) -> bool {
        use RequiredAccess::*;
        let (access, is_read) = (route.access, route.method == Method::GET);
        let path = route.path.strip_prefix("/api/admin/").unwrap_or_default();
        match self {
            _ if matches!(access, Public | Peer) => true,
            _ if self.api_token().is_some() && path.is_empty() && route.path != "/metrics" => access == OwnPage,
            Role::ReadOnlyToken => is_read || path == "configuration/plan",
            Role::HelpDeskToken => matches!(access, HelpDesk | FreshHelpDesk),
            Role::AdminToken => !matches!(access, Granted | NoToken | Operator),
            Role::GrantedToken => !matches!(access, NoToken | Operator),
            Role::RevokedToken => false,
            Role::Anonymous | Role::ServiceToken | Role::DisabledAdministrator => access == OwnPage,
            Role::User | Role::DemotedAdministrator => matches!(access, OwnPage | User | FreshUser),
            Role::HelpDesk => matches!(access, OwnPage | User | FreshUser | HelpDesk | FreshHelpDesk),
            Role::StaleHelpDesk => matches!(access, OwnPage | User | HelpDesk),
            Role::Administrator => access != Operator,
            Role::StaleAdministrator => matches!(access, OwnPage | User | HelpDesk | Admin),
            Role::OtherSite => false,
            Role::Operator => true,
        }
    }
}

/// The things that requests try to change. They all have the same name, and markup in their descriptions.
struct Targets {
    name: String,
    /// The browser in which the user is signed in.
    browser: Browser,
    sid: String,
}

/// Requests each route in one role.
struct RouteVisitor<'a> {
    node: &'a HttpNode,
    role: Role,
    browser: Browser,
    authorization: Option<String>,
    targets: Targets,
}

impl Route {
    /// The request for the user, group, app and scope with this name.
    fn request(&self, name: &str, sid: &str) -> HttpRequest {
        let fill = |text: &str| {
            let text = ["{user}", "{group}", "{app}", "{scope}"]
                .iter()
                .fold(text.to_owned(), |text, key| text.replace(key, name));
            text.replace("{sid}", sid).replace("{unknown}", "unknown")
        };
        let path = fill(self.path).replace("{=", "").replace('}', "");
        match self.method {
            Method::GET | Method::OPTIONS => HttpRequest { method: self.method.clone(), ..get(&path) },
            _ if self.body.starts_with('{') => {
                let body = Some(("application/json", self.body.into()));
                HttpRequest { method: self.method.clone(), body, ..get(&path) }
            }
            _ => HttpRequest { method: self.method.clone(), ..post_encoded(&path, fill(self.body)) },
        }
    }

    /// Whether the request does nothing if its target does not exist.
    fn has_target(&self) -> bool {
        ["{user}", "{group}", "{app}", "{scope}", "{unknown}"].iter().any(|key| self.path.contains(key))
    }
}

fn is_refusal(page: &Page) -> bool {
    // The event stream reports a refusal as its only event.
    matches!(page.status, 401 | 403) || page.leads_to(SIGN_IN) || page.text.starts_with("event: over")
}

/// Whether a node's cells are unchanged, apart from what its maintenance does at any time: it purges deletion markers,
/// and starts grace periods.
fn has_same_cells(before: &View, after: &View) -> bool {
    let is_purged =
        |key: &CellId| has_deletion_marker(before, key) && !after.cells.get(key).is_some_and(|cell| cell.is_live());
    let is_requested = |key: &CellId| key.collection != FilePolicyStart::COLLECTION;
    let retained = before.cells.iter().filter(|(key, cell)| cell.is_live() && !is_purged(key) && is_requested(key));
    let current = after.cells.iter().filter(|(key, cell)| cell.is_live() && is_requested(key));
    before.cells.root() == after.cells.root() || retained.eq(current)
}

impl RouteVisitor<'_> {
    async fn visit(&self, route: &Route) -> Result<()> {
        let is_read = matches!(route.method, Method::GET | Method::OPTIONS);
        let request = route.request(&self.targets.name, &self.targets.sid);
        match (self.role, route.access) {
            (_, RequiredAccess::Peer) => Ok(()),
            (Role::Operator, _) if !route.path.starts_with("/api/admin/") => Ok(()),
            (Role::OtherSite, _) if is_read => Ok(()),
            (Role::OtherSite, RequiredAccess::Public) => self.send_without_effect(request).await.map(drop),
            (Role::Anonymous, RequiredAccess::Public) if is_read => self.read(request).await.map(drop),
            (_, RequiredAccess::Public) => Ok(()),
            (role, _) if !role.may_use(route) => {
                let page = self.send_without_effect(request).await?;
                let is_refused = match role {
                    Role::OtherSite => page.status == 403,
                    Role::RevokedToken => page.status == 429 || is_refusal(&page),
                    // Other users add passkeys on their account page.
                    _ if route.path == "/ui/setup/passkey" && page.leads_to("/ui/account") => true,
                    _ => is_refusal(&page),
                };
                ensure!(is_refused, "{}, but the role is not allowed to use this route", page.summary());
                Ok(())
            }
            // An administrator's event stream never ends.
            _ if route.path == "/ui/events" => Ok(()),
            _ if is_read => {
                let page = self.read(request).await?;
                let is_served = page.status < 400 || route.path.contains("{unknown}");
                ensure!(
                    is_served && !is_refusal(&page),
                    "{}, but the role is allowed to use this route",
                    page.summary()
                );
                Ok(())
            }
            _ if route.has_target() => {
                let page =
                    self.send(HttpRequest { body: None, ..route.request("unknown", &self.targets.sid) }).await?;
                ensure!(!is_refusal(&page), "{}, but the role is allowed to use this route", page.summary());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Reads a route. Pages get markup in the query parameters that they may repeat.
    async fn read(&self, mut request: HttpRequest) -> Result<Page> {
        if request.path.starts_with("/ui/") && !request.path.contains('?') && self.node.one_in(2) {
            let parameters = ["q", "name", "scope", "new", "done", "lacks", "open", "actor", "subject"];
            request.path +=
                &format!("?{}", parameters.map(|name| format!("{name}={}", path_segment(XSS_PAYLOAD))).join("&"));
        }
        self.send_without_effect(request).await
    }

    async fn send(&self, mut request: HttpRequest) -> Result<Page> {
        request.authorization = self.authorization.clone();
        if self.role == Role::Operator {
            request.body = None;
            request.authorization = Some(self.node.gateway.sign_as_operator(self.node.index, &request, 0));
        }
        if self.role == Role::OtherSite {
            request.headers = self
                .node
                .choose(&CROSS_ORIGIN_HEADERS)
                .iter()
                .map(|(name, value)| (*name, value.to_string()))
                .collect();
        }
        let mut browser = self.browser.clone();
        let page = self.node.browse(&mut browser, request).await?;
        ensure!(
            browser.cookie(SESSION_COOKIE) == self.browser.cookie(SESSION_COOKIE),
            "{}, and unexpectedly changes the session",
            page.summary()
        );
        Ok(page)
    }

    async fn send_without_effect(&self, request: HttpRequest) -> Result<Page> {
        let sessions =
            |probe: &Probe| [&self.browser, &self.targets.browser].map(|browser| browser.session(probe).is_some());
        let before = self.node.probe();
        let page = self.send(request).await?;
        let after = self.node.probe();
        ensure!(
            has_same_cells(&before.view, &after.view) && sessions(&before) == sessions(&after),
            "{}, and unexpectedly changes the node's state",
            page.summary()
        );
        ensure!(self.node.take_mails().is_empty(), "{}, and unexpectedly sends an email", page.summary());
        Ok(page)
    }

    /// Only administrators see the details of gossip.
    async fn read_statistics(&self) -> Result<()> {
        if self.role == Role::OtherSite {
            return Ok(());
        }
        let statistics = self.node.browse(&mut self.browser.clone(), get("/api/gossip/stats")).await?.json()?;
        let is_administrator = matches!(self.role, Role::Administrator | Role::StaleAdministrator);
        ensure!(
            statistics["gossip"].is_object() == is_administrator,
            "the gossip statistics must include details for administrators, and only for them"
        );
        Ok(())
    }
}

impl HttpNode {
    /// Adds a user with a verified address, for use by this script only.
    pub(super) async fn add_test_user(&self, name: &str, groups: &[&str]) -> Result<()> {
        let email = format!("{name}@example.org");
        let mut user = json!({ "username": name, "name": XSS_PAYLOAD, "email": email, "email_verified": true });
        (user["password"], user["groups"]) = (json!(TEST_USER_PASSWORD), json!(groups));
        self.admin_api(Method::POST, "users", &user).await?.json().map(drop)
    }

    /// Keeps an administrator and a help desk member signed in, so that later scripts have stale sessions.
    pub(in crate::scripts) async fn keep_long_lived_sessions(&self) -> Result<()> {
        if self.browsers.borrow().long_lived[1].cookie(SESSION_COOKIE).is_none() {
            self.add_test_user(HELP_DESK, &[HELP_DESK_GROUP]).await?;
        }
        for (at, (user, password)) in [(USER, PASSWORD), (HELP_DESK, TEST_USER_PASSWORD)].into_iter().enumerate() {
            if self.browsers.borrow().long_lived[at].session(&self.probe().advanced_by(MINUTE_S)).is_none() {
                let mut browser = Browser::default();
                browser.stays = true;
                let browser = self.sign_in_as(browser, user, password).await?;
                self.browsers.borrow_mut().long_lived[at] = browser;
            }
        }
        Ok(())
    }

    /// A random role. A run repeats none until it has tried them all.
    fn choose_role(&self) -> Role {
        let drawn = self.choose(&ROLES);
        let tried = &mut self.browsers.borrow_mut().tried_roles;
        let untried = [drawn].into_iter().chain(ROLES).find(|role| !tried.contains(role));
        tried.extend(untried);
        untried.unwrap_or(drawn)
    }

    fn stale_browser(&self, role: Role) -> Option<Browser> {
        let browser = self.browsers.borrow().long_lived[usize::from(role == Role::StaleHelpDesk)].clone();
        let signed_in_s = browser.session(&self.probe())?.authenticated.seconds();
        (signed_in_s + RECENT_SIGN_IN_S + EXPIRY_MARGIN_S < self.now_s()).then_some(browser)
    }

    async fn create_targets(&self) -> Result<Targets> {
        let name = self.unique_name("target");
        self.add_test_user(&name, &[]).await?;
        for collection in ["groups", "scopes"] {
            self.admin_api(Method::PUT, &format!("{collection}/{name}"), &json!({ "description": XSS_PAYLOAD }))
                .await?
                .json()?;
        }
        self.add_temporary_app(&name, false).await?;
        let browser = self.sign_in_as(Browser::default(), &name, TEST_USER_PASSWORD).await?;
        Ok(Targets { sid: session_id_hex(self.keep_session(&browser)?.session.sid), name, browser })
    }

    /// The browser or script of a caller in this role.
    async fn client_for_role(&self, role: Role) -> Result<Browser> {
        let name = self.unique_name("visitor");
        match role {
            Role::Anonymous | Role::ServiceToken | Role::Operator => Ok(Browser::api_client()),
            Role::ReadOnlyToken
            | Role::HelpDeskToken
            | Role::AdminToken
            | Role::GrantedToken
            | Role::RevokedToken => Ok(Browser::api_client()),
            Role::HelpDesk => self.sign_in_as(self.random_user_agent(), HELP_DESK, TEST_USER_PASSWORD).await,
            Role::Administrator | Role::OtherSite => self.sign_in_as(self.random_user_agent(), USER, PASSWORD).await,
            Role::StaleHelpDesk | Role::StaleAdministrator => {
                self.stale_browser(role).context("no stale session is available")
            }
            Role::User => {
                self.add_test_user(&name, &[]).await?;
                self.sign_in_as(self.random_user_agent(), &name, TEST_USER_PASSWORD).await
            }
            Role::DisabledAdministrator | Role::DemotedAdministrator => {
                self.add_test_user(&name, &[ADMINS]).await?;
                let mut client = self.sign_in_as(self.random_user_agent(), &name, TEST_USER_PASSWORD).await?;
                self.browse(&mut client, get("/api/admin/clients")).await?.expect(200)?;
                let is_done = match role {
                    Role::DisabledAdministrator => {
                        self.act_on_user(&name, "disable", Method::PUT, "/disabled").await?
                    }
                    _ => self.act_on_user(&name, "dismiss", Method::DELETE, &format!("/groups/{ADMINS}")).await?,
                };
                ensure!(is_done, "an administrator cannot be removed");
                Ok(client)
            }
        }
    }

    /// A signed request of the operator works once, soon after it was signed, and only for the address that it names.
    async fn misuse_operator_signature(&self) -> Result<()> {
        let request = get("/api/admin/clients");
        let signed = |age_ms| Some(self.gateway.sign_as_operator(self.index, &request, age_ms));
        let used = HttpRequest { authorization: signed(0), ..request.clone() };
        self.send(used.clone()).await?.expect(200)?;
        let flawed = [
            ("is replayed", used),
            ("is a minute old", HttpRequest { authorization: signed(60_000), ..request.clone() }),
            ("is for another path", HttpRequest { authorization: signed(1), ..get("/api/admin/users") }),
            ("is for another query", HttpRequest { authorization: signed(2), ..get("/api/admin/clients?limit=1") }),
        ];
        for (flaw, request) in flawed {
            self.send(request).await?.expect(401).with_context(|| format!("the operator's signature {flaw}"))?;
        }
        Ok(())
    }

    /// Another site can post plain text without a preflight request, so the API must accept only JSON.
    async fn post_json_as_text(&self, mut browser: Browser) -> Result<()> {
        let body = Some(("text/plain", br#"{"username": "intruder"}"#.to_vec()));
        let request = HttpRequest { method: Method::POST, body, ..get("/api/admin/users") };
        self.browse(&mut browser, request).await?.expect(415).map(drop)
    }
}

impl ScriptRunner {
    pub(crate) async fn try_routes(&mut self) -> Result<()> {
        check_route_table()?;
        let node = &self.http()?.clone();
        let role = match node.choose_role() {
            role @ Role::StaleHelpDesk if node.stale_browser(role).is_none() => Role::HelpDesk,
            role @ Role::StaleAdministrator if node.stale_browser(role).is_none() => Role::OtherSite,
            role => role,
        };
        let (targets, mut browser, mut authorization) =
            (node.create_targets().await?, node.client_for_role(role).await?, None);
        if let Some((token_role, grants)) = role.api_token() {
            let tracked = self.create_api_token(USER, token_role, grants).await?;
            if role == Role::RevokedToken {
                self.request(tracked.revoke_request()).await?;
                self.expect_token_ended(&tracked, "it was revoked")?;
            }
            authorization = Some(format!("Bearer {}", tracked.token));
        }
        match role {
            Role::ServiceToken => {
                let request = Request::for_grant(&self.probe(), &self.ledger, App::Auditor, "client_credentials");
                let token = self.request_tokens(&request).await?.access_token;
                (browser, authorization) =
                    (browser.with_cookie(SESSION_COOKIE, &token), Some(format!("Bearer {token}")));
            }
            Role::Operator => node.misuse_operator_signature().await?,
            Role::OtherSite => node.post_json_as_text(browser.clone()).await?,
            _ => {}
        }
        node.await_agreement().await;
        node.take_mails();
        let visitor = RouteVisitor { node, role, browser, authorization, targets };
        for route in routes::all() {
            visitor.visit(&route).await.with_context(|| format!("in the role {role:?}"))?;
        }
        visitor.read_statistics().await.with_context(|| format!("in the role {role:?}"))
    }
}

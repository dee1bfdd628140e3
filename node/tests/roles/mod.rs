//! Tests authorization by requesting every route in every role. The node must admit a role exactly where the
//! [`table`] allows it, and neither a refused request nor a read may change anything.

/// Like `assert!`, but returns the problem, so that a test can report all routes at once.
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {{
        let is_met: bool = $condition;
        if !is_met {
            return Err(format!($($message)+));
        }
    }};
}

mod fixture;
mod response_rules;
mod table;
mod visitor;

use hyper::Method;

use self::fixture::Fixture;
use self::table::{RequiredAccess, Route};
use self::visitor::Visitor;

type Result<T> = std::result::Result<T, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Anonymous,
    User,
    /// An app that presents its own access token, both as a bearer token and as a session cookie.
    ServiceToken,
    HelpDesk,
    /// A help desk member whose sign-in is no longer recent.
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

impl Role {
    fn has_api_token(self) -> bool {
        use Role::*;
        matches!(self, ReadOnlyToken | HelpDeskToken | AdminToken | GrantedToken | RevokedToken)
    }

    /// Whether the role may use a route that is neither public nor for peers.
    fn may_use(self, route: &Route) -> bool {
        use RequiredAccess::*;

        let access = route.access;
        let accepts_tokens = route.path.starts_with("/api/admin/") || route.path == "/metrics";
        match self {
            _ if self.has_api_token() && !accepts_tokens => access == OwnPage,
            Role::ReadOnlyToken => route.method == Method::GET || route.path == "/api/admin/configuration/plan",
            Role::HelpDeskToken => matches!(access, HelpDesk | FreshHelpDesk),
            Role::AdminToken => !matches!(access, Granted | NoToken | Operator),
            Role::GrantedToken => !matches!(access, NoToken | Operator),
            Role::Anonymous | Role::ServiceToken | Role::DisabledAdministrator => access == OwnPage,
            Role::User | Role::DemotedAdministrator => matches!(access, OwnPage | User | FreshUser),
            Role::HelpDesk => matches!(access, OwnPage | User | FreshUser | HelpDesk | FreshHelpDesk),
            Role::StaleHelpDesk => matches!(access, OwnPage | User | HelpDesk),
            Role::Administrator => access != Operator,
            Role::StaleAdministrator => matches!(access, OwnPage | User | HelpDesk | Admin),
            Role::RevokedToken | Role::OtherSite => false,
            Role::Operator => true,
        }
    }
}

/// Requests every route on a new node, and reports all violations at once.
async fn request_every_route(role: Role) {
    let fixture = Fixture::start().await;
    let mut visitor = Visitor::new(&fixture, role).await;
    let sessions = visitor.session_statuses().await;

    let mut problems = Vec::new();
    for route in Route::all() {
        if let Err(problem) = visitor.visit(&route).await {
            problems.push(format!("{} {} {}: {problem}", route.method, route.path, route.body));
        }
    }
    assert!(problems.is_empty(), "in the role {role:?}:\n{}", problems.join("\n"));
    assert_eq!(visitor.session_statuses().await, sessions, "a request has ended a session");

    // This route is public, but its content depends on the role.
    let statistics = visitor.browser.get("/api/gossip/stats").await.expect(200).json();
    let has_administrator_session = matches!(role, Role::Administrator | Role::StaleAdministrator | Role::OtherSite);
    assert_eq!(statistics["gossip"].is_object(), has_administrator_session, "{statistics}");
}

/// Each role has its own test, so that the roles run in parallel.
macro_rules! role_tests {
    ($($name:ident: $role:ident,)*) => {$(
        #[tokio::test]
        async fn $name() {
            request_every_route(Role::$role).await;
        }
    )*};
}

role_tests! {
    anonymous_caller_can_use_only_public_routes: Anonymous,
    user_can_use_only_account_routes: User,
    access_token_of_an_app_opens_no_route: ServiceToken,
    help_desk_can_use_only_its_routes: HelpDesk,
    stale_help_desk_session_can_only_read_users: StaleHelpDesk,
    administrator_can_use_all_but_operator_routes: Administrator,
    stale_administrator_session_is_refused_where_a_recent_sign_in_is_required: StaleAdministrator,
    disabled_administrator_counts_as_anonymous: DisabledAdministrator,
    demoted_administrator_counts_as_a_user: DemotedAdministrator,
    other_site_can_change_nothing: OtherSite,
    operator_can_use_the_whole_admin_api: Operator,
    read_only_token_can_only_read_the_admin_api: ReadOnlyToken,
    help_desk_token_can_use_only_help_desk_routes: HelpDeskToken,
    admin_token_is_refused_where_a_grant_is_required: AdminToken,
    granted_token_is_refused_where_no_token_is_accepted: GrantedToken,
    revoked_token_opens_no_route: RevokedToken,
}

/// Another site can post plain text without a preflight request.
#[tokio::test]
async fn admin_api_refuses_json_that_is_sent_as_plain_text() {
    let fixture = Fixture::start().await;
    let mut browser = fixture.node.browser_for("alice").await;

    let request = hyper::Request::post("/api/admin/users").header("content-type", "text/plain");
    browser.send(request, r#"{"username": "intruder"}"#.into()).await.expect_error(415, "unsupported_media_type");
}

#[tokio::test]
async fn operator_signature_is_valid_only_briefly_and_for_its_own_url() {
    let fixture = Fixture::start().await;
    let sign = || fixture.sign_as_operator(&Method::GET, "/api/admin/clients");
    let send = async |url: &str, signature: String| {
        let request = hyper::Request::get(url).header("authorization", signature);
        fixture.node.send(request.body(Default::default()).expect("a request")).await
    };

    send("/api/admin/clients", sign()).await.expect(200);
    send("/api/admin/users", sign()).await.expect(401);
    send("/api/admin/clients?limit=1", sign()).await.expect(401);

    let signature = sign();
    fixture.clock.set_minutes_ahead(1);
    send("/api/admin/clients", signature).await.expect(401);
}

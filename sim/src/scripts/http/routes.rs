//! The simulator's own table of who may use each route, written from the manual. The node's router only supplies the
//! list of routes, and a route that is missing here fails the run.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use self::RequiredAccess::*;
use super::*;

/// The least that a caller needs for a route.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RequiredAccess {
    /// No session. The route may check credentials of its own, such as a client secret.
    Public,
    /// No session, but the request must come from one of the issuer's pages.
    OwnPage,
    /// A member of the cluster. The checks of gossip cover these routes.
    Peer,
    User,
    /// A user who signed in within the last 5 minutes.
    FreshUser,
    HelpDesk,
    /// A help desk member or an administrator who signed in within the last 15 minutes.
    FreshHelpDesk,
    Admin,
    FreshAdmin,
    /// Like `FreshAdmin`, but an API token also needs a grant.
    Granted,
    /// Like `FreshAdmin`, but no API token is accepted.
    NoToken,
    /// A command on the node's machine.
    Operator,
}

/// The methods, the path, the required access, and a valid body: JSON if it starts with a brace, otherwise a form.
///
/// `{user}`, `{group}`, `{app}`, `{scope}` and `{sid}` stand for objects that the script creates, `{unknown}` for a
/// nonexistent name, and `{=text}` for a path parameter with that value. A route has several rows if the required
/// access depends on the request.
type RouteRow = (&'static str, &'static str, RequiredAccess, &'static str);

const EMPTY_IMPORT: &str = r#"{"options":{"source":"csv"},"records":{}}"#;

const PUBLIC_ROUTES: &[RouteRow] = &[
    ("POST OPTIONS", "/token", Public, ""),
    ("POST OPTIONS", "/revoke", Public, ""),
    ("POST OPTIONS", "/par", Public, ""),
    ("GET POST OPTIONS", "/userinfo", Public, ""),
    ("GET OPTIONS", "/jwks", Public, ""),
    ("GET OPTIONS", "/api/pkeys", Public, ""),
    ("GET OPTIONS", "/.well-known/jwks.json", Public, ""),
    ("GET OPTIONS", "/.well-known/openid-configuration", Public, ""),
    ("GET OPTIONS", "/.well-known/oauth-authorization-server", Public, ""),
    ("GET", "/.well-known/change-password", Public, ""),
    ("GET OPTIONS", "/.well-known/webfinger", Public, ""),
    ("POST", "/introspect", Public, ""),
    ("POST OPTIONS", "/device_authorization", Public, ""),
    ("POST OPTIONS", "/register", Public, ""),
    ("GET PUT DELETE OPTIONS", "/register/{app}", Public, ""),
    ("GET POST", "/authorize", Public, ""),
    ("GET OPTIONS", "/realms/{unknown}", Public, ""),
    ("GET OPTIONS", "/realms/{unknown}/.well-known/openid-configuration", Public, ""),
    ("GET", "/realms/{unknown}/account", Public, ""),
    ("GET POST", "/realms/{unknown}/protocol/openid-connect/auth", Public, ""),
    ("GET POST OPTIONS", "/realms/{unknown}/protocol/openid-connect/logout", Public, ""),
    ("GET", "/realms/{unknown}/protocol/openid-connect/3p-cookies/step1.html", Public, ""),
    ("GET", "/realms/{unknown}/protocol/openid-connect/login-status-iframe.html", Public, ""),
    ("GET", "/saml/{app}/metadata", Public, ""),
    ("GET", "/saml/{app}/certificate", Public, ""),
    ("GET POST", "/saml/{app}/sso", Public, ""),
    ("GET", "/saml/{app}/login", Public, ""),
    ("GET", "/saml/{app}/continue", Public, ""),
    ("GET", "/scim/v2/ServiceProviderConfig", Public, ""),
    ("GET", "/scim/v2/ResourceTypes", Public, ""),
    ("GET", "/scim/v2/ResourceTypes/{unknown}", Public, ""),
    ("GET", "/scim/v2/Schemas", Public, ""),
    ("GET", "/scim/v2/Schemas/{unknown}", Public, ""),
    ("POST", "/scim/v2/.search", Public, ""),
    ("GET POST", "/scim/v2/Users", Public, ""),
    ("POST", "/scim/v2/Users/.search", Public, ""),
    ("GET PUT PATCH DELETE", "/scim/v2/Users/{unknown}", Public, ""),
    ("GET POST", "/scim/v2/Groups", Public, ""),
    ("POST", "/scim/v2/Groups/.search", Public, ""),
    ("GET PUT PATCH DELETE", "/scim/v2/Groups/{unknown}", Public, ""),
    ("POST", "/api/refresh", Public, ""),
    ("GET", "/livez", Public, ""),
    ("GET", "/readyz", Public, ""),
    ("GET", "/metrics", Public, ""),
    ("GET", "/ca.pem", Public, ""),
    ("GET", "/api/openapi.json", Public, ""),
    ("GET", "/api/docs", Public, ""),
    ("GET", "/api/gossip/kem-info", Public, ""),
    ("GET", "/api/gossip/stats", Public, ""),
    ("POST", "/api/gossip/sync", Peer, ""),
    ("GET", "/api/gossip/wrapping-key", Peer, ""),
    ("POST", "/api/gossip/query", Peer, ""),
    ("POST", "/api/gossip/join", Peer, ""),
    ("POST", "/api/gossip/register-kem", Peer, ""),
    ("POST", "/api/gossip/pod", Peer, ""),
    ("GET", "/ui/assets/{=go.js}", Public, ""),
    ("GET", "/ui/assets/logo", Public, ""),
    ("GET", "/ui/assets/dark-logo", Public, ""),
    ("GET", "/ui/assets/apps/{app}", Public, ""),
    ("GET", "/ui/assets/recipes/{=grafana}", Public, ""),
    ("GET", "/ui/assets/accent.css", Public, ""),
    ("GET POST", "/ui/setup", Public, ""),
    ("GET POST", "/ui/sign-out", Public, ""),
    ("GET", "/ui/sign-in", Public, ""),
    ("GET", "/ui/sign-in/second", Public, ""),
    ("GET", "/ui/sign-in/recovery", Public, ""),
    ("GET", "/ui/sign-in/enroll", Public, ""),
    ("GET", "/ui/sign-in/expired", Public, ""),
    ("GET", "/.symbolon/sign-in", Public, ""),
    ("GET", "/.symbolon/callback", Public, ""),
    ("GET POST", "/.symbolon/logout", Public, ""),
    ("GET", "/ui/enroll/{unknown}", Public, ""),
    ("GET", "/ui/sign-in/kerberos", Public, ""),
    ("GET", "/ui/consent", Public, ""),
    ("GET", "/ui/forgot-password", Public, ""),
    ("GET", "/ui/confirm-email/{unknown}", Public, ""),
    ("GET", "/ui/link", Public, ""),
    ("GET", "/ui/link/{unknown}", Public, ""),
    ("GET", "/ui/join/{unknown}", Public, ""),
    ("GET", "/ui/upstream/{=partner}", Public, ""),
    ("GET POST", "/ui/upstream/{=partner}/back", Public, ""),
    ("POST", "/api/auth/login", OwnPage, r#"{"username": "alice", "password": "alice123"}"#),
    ("POST", "/api/login", OwnPage, r#"{"username": "alice", "password": "alice123"}"#),
    ("POST", "/ui/sign-in", OwnPage, "username=alice&password=alice123"),
    ("POST", "/ui/sign-in/second", OwnPage, "code=123456"),
    ("POST", "/ui/sign-in/passkey", OwnPage, ""),
    ("POST", "/ui/sign-in/passkey/answer", OwnPage, "{}"),
    ("POST", "/ui/sign-in/enroll/authenticator", OwnPage, ""),
    ("POST", "/ui/sign-in/enroll/authenticator/confirm", OwnPage, "hidden=AA&code=123456"),
    ("POST", "/ui/sign-in/enroll/passkey", OwnPage, ""),
    ("POST", "/ui/sign-in/enroll/passkey/answer", OwnPage, PASSKEY),
    ("POST", "/ui/consent", OwnPage, "answer=allow"),
    ("POST", "/ui/confirm-email", OwnPage, "link=AA"),
    ("POST", "/ui/forgot-password", OwnPage, "username={user}"),
    ("POST", "/ui/link", OwnPage, "new=a+long+new+password"),
    ("POST", "/ui/link/passkey", OwnPage, ""),
    ("POST", "/ui/link/passkey/answer", OwnPage, "{}"),
    ("POST", "/ui/join/{unknown}", OwnPage, "username=intruder&password=a+long+new+password"),
];

const PASSKEY: &str = r#"{"name": "", "credential": {"rawId": "AA", "response": {"clientDataJSON": "AA"}}}"#;

const ACCOUNT_ROUTES: &[RouteRow] = &[
    ("GET", "/", User, ""),
    ("GET", "/ui", User, ""),
    ("GET", "/ui/", User, ""),
    ("GET", "/ui/my-apps", User, ""),
    ("GET", "/api/auth/session", User, ""),
    ("POST", "/api/auth/logout", User, ""),
    ("GET", "/ui/device", User, ""),
    ("POST", "/ui/device/confirm", User, "user_code=BCDF-GHJK"),
    ("GET", "/ui/account", User, ""),
    ("GET", "/ui/account/ways-in", User, ""),
    ("POST", "/ui/account/sign-out", User, ""),
    ("POST", "/ui/account/sessions/end", User, "end={sid}"),
    ("POST", "/ui/account/apps/remove", User, "remove={app}"),
    ("POST", "/ui/account/app-passwords", FreshUser, "app={app}&name=phone"),
    ("POST", "/ui/account/app-passwords/revoke", User, "revoke=0123456789abcdef"),
    ("POST", "/ui/account/name", User, "name=changed"),
    ("POST", "/ui/account/email", FreshUser, "email=changed@example.org"),
    ("POST", "/ui/account/email/cancel", User, ""),
    ("POST", "/ui/account/password", FreshUser, "new=a+long+new+password"),
    ("POST", "/ui/account/authenticator", FreshUser, ""),
    ("POST", "/ui/account/authenticator/confirm", FreshUser, "hidden=AA&code=123456"),
    ("POST", "/ui/account/recovery-codes", FreshUser, ""),
    ("POST", "/ui/account/second-step/stop", FreshUser, ""),
    ("POST", "/ui/account/passkeys", FreshUser, ""),
    ("POST", "/ui/account/passkeys/answer", FreshUser, PASSKEY),
    ("POST", "/ui/account/passkeys/remove", FreshUser, "remove=AA"),
    ("POST", "/ui/account/upstreams/remove", FreshUser, "remove=AA"),
    ("GET", "/ui/upstream/{=partner}/tie", FreshUser, ""),
    ("POST", "/ui/upstream/{=partner}/tie", User, ""),
];

const CONSOLE_ROUTES: &[RouteRow] = &[
    ("GET", "/ui/overview", Admin, ""),
    ("POST", "/ui/overview/reviewed", Admin, ""),
    ("GET", "/ui/conflicts", Admin, ""),
    ("POST", "/ui/conflicts", FreshAdmin, "version=merged"),
    ("GET", "/ui/events", Admin, ""),
    ("GET", "/ui/nodes", Admin, ""),
    ("GET", "/ui/nodes/replication", Admin, ""),
    ("GET", "/ui/nodes/invite", Admin, ""),
    ("POST", "/ui/nodes/invite", FreshAdmin, ""),
    ("POST", "/ui/nodes/invitations/{unknown}/revoke", Admin, ""),
    ("GET", "/ui/nodes/{unknown}/expel", Admin, ""),
    ("GET", "/ui/audit", Admin, ""),
    ("GET", "/ui/audit/export", Admin, ""),
    ("GET POST", "/ui/settings", FreshAdmin, "name=changed"),
    ("GET POST", "/ui/settings/mail", FreshAdmin, "server=smtps://mail.example&from=login@example.org"),
    ("GET POST", "/ui/settings/mail/remove", FreshAdmin, ""),
    ("GET POST", "/ui/settings/directory", FreshAdmin, "urls=ldaps://ldap.example&people=dc%3Dexample"),
    ("GET POST", "/ui/settings/directory/remove", FreshAdmin, ""),
    ("GET POST", "/ui/settings/policies", FreshAdmin, "two_factor=everyone"),
    ("GET POST", "/ui/settings/accounts", FreshAdmin, "notify_credential_changes=on"),
    ("GET POST", "/ui/settings/lifetimes", FreshAdmin, "session_minutes=5"),
    ("GET POST", "/ui/settings/backups", FreshAdmin, "keep=1"),
    ("GET POST", "/ui/settings/audit", FreshAdmin, "retention_days=30"),
    ("GET POST", "/ui/settings/keycloak", FreshAdmin, "realms=intruders"),
    ("GET", "/ui/settings/provisioning", Admin, ""),
    ("GET POST", "/ui/settings/provisioning?add=", FreshAdmin, "name=added&url=https://added.example&token=a"),
    ("GET POST", "/ui/settings/provisioning/{unknown}", FreshAdmin, ""),
    ("GET POST", "/ui/settings/provisioning/{unknown}/remove", FreshAdmin, ""),
    ("GET", "/ui/settings/webhooks", Admin, ""),
    ("GET POST", "/ui/settings/webhooks?add=", FreshAdmin, "name=added&url=https://added.example"),
    ("GET POST", "/ui/settings/webhooks/{unknown}", FreshAdmin, ""),
    ("GET POST", "/ui/settings/webhooks/{unknown}/remove", FreshAdmin, ""),
    ("GET", "/ui/settings/scim", Admin, ""),
    ("GET POST", "/ui/settings/scim?add=", FreshAdmin, "name=added"),
    ("GET POST", "/ui/settings/scim/{unknown}", FreshAdmin, ""),
    ("GET POST", "/ui/settings/scim/{unknown}/remove", FreshAdmin, ""),
    ("GET", "/ui/settings/providers", Admin, ""),
    (
        "GET POST",
        "/ui/settings/providers?type=oidc",
        FreshAdmin,
        "name=added&issuer=https://added.example&client_id=a&client_secret=b",
    ),
    ("GET POST", "/ui/settings/providers/{unknown}", FreshAdmin, ""),
    ("GET POST", "/ui/settings/providers/{unknown}/remove", FreshAdmin, ""),
    ("GET", "/ui/advanced", Admin, ""),
    ("GET", "/ui/advanced/address", Admin, ""),
    ("POST", "/ui/advanced/scopes", Admin, "scope={scope}&description=changed"),
    ("GET POST", "/ui/advanced/scopes/{scope}/delete", Admin, ""),
    ("POST", "/ui/advanced/keys/replace", Admin, ""),
    ("GET POST", "/ui/advanced/keys/{unknown}/withdraw", Admin, ""),
    ("GET", "/ui/settings/webhooks/{unknown}/deliveries", Admin, ""),
    ("GET", "/ui/settings/webhooks/{unknown}/deliveries/{unknown}/redeliver", Admin, ""),
    ("POST", "/ui/settings/webhooks/{unknown}/deliveries/{unknown}/redeliver", FreshAdmin, ""),
    ("GET POST", "/ui/settings/webhooks/{unknown}/secret", FreshAdmin, ""),
    ("GET", "/ui/settings/tokens", Admin, ""),
    ("GET POST", "/ui/settings/tokens/new", FreshAdmin, "name=intruder&role=admin&days=1"),
    ("GET", "/ui/settings/scim/{unknown}/tokens", Admin, ""),
    ("POST", "/ui/settings/scim/{unknown}/tokens", FreshAdmin, "days=1"),
    ("GET POST", "/ui/settings/tokens/{unknown}/revoke", Admin, ""),
    ("GET POST", "/ui/settings/tokens/{unknown}/transfer", FreshAdmin, "owner={user}"),
    ("GET", "/ui/people", HelpDesk, ""),
    ("GET POST", "/ui/people/new", FreshAdmin, "username=intruder"),
    ("GET", "/ui/people/{user}", HelpDesk, ""),
    ("GET", "/ui/people/{user}/", HelpDesk, ""),
    ("GET POST", "/ui/people/{user}/edit", Admin, "name=changed"),
    ("POST", "/ui/people/{user}/edit", FreshAdmin, "email=changed@example.org&email_verified=yes"),
    ("POST", "/ui/people/{user}/edit", FreshAdmin, "email=changed@example.org"),
    ("POST", "/ui/people/{user}/edit", FreshAdmin, "email={user}@example.org"),
    ("GET POST", "/ui/people/{user}/groups", Admin, "join={group}"),
    ("POST", "/ui/people/{user}/groups", FreshAdmin, "join=helpers"),
    ("GET POST", "/ui/people/{user}/rename", Admin, "name=intruder"),
    ("GET POST", "/ui/people/{user}/claims", Admin, "claim=role&value=changed"),
    ("GET POST", "/ui/people/{user}/end", Admin, "session={sid}"),
    ("POST", "/ui/people/{user}/end", Admin, "app={app}"),
    ("GET POST", "/ui/people/{user}/app-passwords", HelpDesk, "all=yes"),
    ("GET", "/ui/people/{user}/why", HelpDesk, ""),
    ("POST", "/ui/people/{user}/why", Admin, "app={app}"),
    ("GET POST", "/ui/people/{user}/link", FreshHelpDesk, ""),
    ("GET POST", "/ui/people/{user}/offboard", Admin, "when=now"),
    ("GET POST", "/ui/people/{user}/enrollment-link", FreshAdmin, ""),
    ("GET POST", "/ui/people/{user}/{=disable}", Admin, ""),
    ("GET POST", "/ui/people/{user}/{=enable}", Admin, ""),
    ("POST", "/ui/people/{=helpdesk}/{=enable}", FreshAdmin, ""),
    ("POST", "/ui/people/{=alice}/{=enable}", FreshAdmin, ""),
    ("GET POST", "/ui/people/{user}/{=delete}", Admin, ""),
    ("GET POST", "/ui/people/{user}/{=sessions}", Admin, ""),
    ("GET POST", "/ui/people/{user}/{=factors}", FreshAdmin, ""),
    ("GET POST", "/ui/people/{user}/{=administrator}", FreshAdmin, ""),
    ("GET POST", "/ui/people/{user}/{=help-desk}", FreshAdmin, ""),
    ("GET POST", "/ui/people/{user}/{=dismiss}", Admin, ""),
    ("GET POST", "/ui/import", FreshAdmin, "upload=unknown"),
    ("GET", "/ui/import/example.csv", Admin, ""),
    ("GET POST", "/ui/bulk", Admin, "action=disable&all=yes"),
    ("POST", "/ui/bulk", FreshAdmin, "action=invite&all=yes"),
    ("GET", "/ui/bulk/export", Admin, ""),
    ("GET", "/ui/invitations", Admin, ""),
    ("GET POST", "/ui/invitations/new", FreshAdmin, "uses=1&days=1"),
    ("GET POST", "/ui/invitations/{unknown}/revoke", Admin, ""),
    ("GET POST", "/ui/groups", Admin, "name=intruders"),
    ("GET POST", "/ui/groups/{group}", Admin, "description=changed"),
    ("GET POST", "/ui/groups/{group}/people", Admin, "add={user}"),
    ("POST", "/ui/groups/{=helpers}/people", FreshAdmin, "add={user}"),
    ("GET POST", "/ui/groups/{group}/rename", Admin, "name=intruders"),
    ("GET POST", "/ui/groups/{group}/claims", Admin, "claim=role&value=changed"),
    ("GET POST", "/ui/groups/{group}/delete", Admin, ""),
    ("GET", "/ui/access", Admin, ""),
    ("GET", "/ui/access/export", Admin, ""),
    ("GET", "/ui/access/apps/{app}", Admin, ""),
    ("GET", "/ui/access/apps/{app}/export", Admin, ""),
    ("GET", "/ui/access/roles", Admin, ""),
    ("GET", "/ui/access/roles/export", Admin, ""),
    ("GET", "/ui/access/offboardings", Admin, ""),
    ("GET", "/ui/apps", Admin, ""),
    ("GET", "/ui/apps/new", Admin, ""),
    ("GET POST", "/ui/apps/new?recipe=none", FreshAdmin, "kind=service&name=intruder"),
    ("GET POST", "/ui/apps/new/protocol?kind=ldap", FreshAdmin, "name=intruder"),
    ("GET POST", "/ui/apps/{app}", Admin, "name=changed&redirect_uris=https://changed.example/back"),
    ("GET POST", "/ui/apps/{app}/people", Admin, "end={user}"),
    ("GET", "/ui/apps/{app}/settings", Admin, ""),
    ("GET POST", "/ui/apps/{app}/claims", Admin, "mapped_claims_only=on"),
    ("GET", "/ui/apps/{app}/claims/service", Admin, ""),
    ("POST", "/ui/apps/{app}/claims/service", FreshAdmin, "claim=unit&value=changed&attribute=yes"),
    ("GET POST", "/ui/apps/{app}/claims/mapping?source=omit", Admin, "name=a&source=omit&claim=a&targets=userinfo"),
    ("GET", "/ui/apps/{app}/provisioning", Admin, ""),
    ("POST", "/ui/apps/{unknown}/provisioning", FreshAdmin, "sync=yes"),
    ("POST", "/ui/apps/{app}/logo", Admin, "remove=yes"),
    ("GET", "/ui/apps/{app}/secret", Admin, ""),
    ("POST", "/ui/apps/{app}/secret", FreshAdmin, ""),
    ("GET", "/ui/apps/{unknown}/certificate", Admin, ""),
    ("POST", "/ui/apps/{app}/certificate", FreshAdmin, "create=yes"),
    ("GET POST", "/ui/apps/{app}/delete", Admin, "sure=%22%3E%3Cevil%3E"),
    ("GET POST", "/ui/apps/{app}/access", Admin, "who=nobody"),
    ("GET POST", "/ui/apps/{app}/use", Admin, "for=nobody"),
    ("POST", "/ui/apps/{app}/access/denied", Admin, "user={user}"),
    ("POST", "/ui/apps/{app}/access/allowed", Admin, "user={user}"),
    ("GET POST", "/ui/apps/{app}/trial", Admin, "address=https://changed.example/back"),
];

const ADMIN_API: &[RouteRow] = &[
    ("GET", "/api/admin/users", HelpDesk, ""),
    ("POST", "/api/admin/users", FreshAdmin, r#"{"username": "intruder"}"#),
    ("GET", "/api/admin/users/{user}", HelpDesk, ""),
    ("PUT PATCH DELETE", "/api/admin/users/{user}", FreshAdmin, r#"{"name": "changed"}"#),
    ("PUT PATCH", "/api/admin/users/{user}", FreshAdmin, r#"{"groups": ["admins"]}"#),
    ("PUT DELETE", "/api/admin/users/{user}/disabled", FreshAdmin, ""),
    ("GET", "/api/admin/users/{user}/offboarding", Admin, ""),
    ("PUT", "/api/admin/users/{user}/offboarding", FreshAdmin, "{}"),
    ("DELETE", "/api/admin/users/{user}/offboarding", FreshAdmin, ""),
    ("PUT", "/api/admin/users/{user}/name", FreshAdmin, r#"{"name": "intruder"}"#),
    ("DELETE", "/api/admin/users/{user}/factors", FreshAdmin, ""),
    ("PUT DELETE", "/api/admin/users/{user}/groups/{group}", FreshAdmin, ""),
    ("POST", "/api/admin/users/{user}/invitation", FreshHelpDesk, ""),
    ("POST", "/api/admin/users/{user}/reset", FreshHelpDesk, ""),
    ("POST", "/api/admin/users/{user}/enrollment-link", FreshAdmin, ""),
    ("GET", "/api/admin/users/{user}/sessions", Admin, ""),
    ("DELETE", "/api/admin/users/{user}/sessions", FreshAdmin, ""),
    ("DELETE", "/api/admin/users/{user}/sessions/{sid}", FreshAdmin, ""),
    ("DELETE", "/api/admin/users/{user}/apps/{app}", FreshAdmin, ""),
    ("GET", "/api/admin/users/{user}/app-passwords", HelpDesk, ""),
    ("DELETE", "/api/admin/users/{user}/app-passwords", FreshHelpDesk, ""),
    ("DELETE", "/api/admin/users/{user}/app-passwords/{unknown}", FreshHelpDesk, ""),
    ("DELETE", "/api/admin/sessions", FreshAdmin, ""),
    ("DELETE", "/api/admin/sessions/{sid}", FreshAdmin, ""),
    ("POST", "/api/admin/import", FreshAdmin, EMPTY_IMPORT),
    ("POST", "/api/admin/import/plan", FreshAdmin, EMPTY_IMPORT),
    ("GET", "/api/admin/bulk/users", HelpDesk, ""),
    ("POST", "/api/admin/bulk/plan", FreshAdmin, r#"{"rows":[]}"#),
    ("POST", "/api/admin/bulk/apply", FreshAdmin, r#"{"username":"{user}","sub":"","action":{"invite":{}}}"#),
    ("GET", "/api/admin/invitations", Admin, ""),
    ("POST", "/api/admin/invitations", FreshAdmin, "{}"),
    ("GET", "/api/admin/invitations/{unknown}", Admin, ""),
    ("DELETE", "/api/admin/invitations/{unknown}", FreshAdmin, ""),
    ("GET", "/api/admin/role-groups", Admin, ""),
    ("PUT", "/api/admin/role-groups", Granted, r#"{"admin_group": "no-such-group"}"#),
    ("GET", "/api/admin/groups", Admin, ""),
    ("GET", "/api/admin/groups/{group}", Admin, ""),
    ("PUT", "/api/admin/groups/{group}/name", FreshAdmin, r#"{"name": "intruders"}"#),
    ("GET", "/api/admin/groups/{group}/members", Admin, ""),
    ("PUT PATCH DELETE", "/api/admin/groups/{group}", FreshAdmin, r#"{"description": "changed"}"#),
    ("GET", "/api/admin/clients", Admin, ""),
    ("POST", "/api/admin/clients", FreshAdmin, r#"{"client_name": "intruder"}"#),
    ("GET", "/api/admin/clients/{app}", Admin, ""),
    ("PUT PATCH DELETE", "/api/admin/clients/{app}", FreshAdmin, r#"{"client_name": "changed"}"#),
    ("GET", "/api/admin/clients/{app}/connection", Admin, ""),
    ("GET", "/api/admin/provisioning", Admin, ""),
    ("GET", "/api/admin/clients/{unknown}/provisioning", Admin, ""),
    ("POST", "/api/admin/clients/{unknown}/provisioning/approve", Granted, "{}"),
    ("POST", "/api/admin/clients/{unknown}/provisioning/sync", Granted, ""),
    ("GET", "/api/admin/clients/{unknown}/logo", Admin, ""),
    ("PUT DELETE", "/api/admin/clients/{app}/logo", FreshAdmin, ""),
    ("POST", "/api/admin/clients/{app}/secret", FreshAdmin, ""),
    ("GET", "/api/admin/clients/{app}/access/{user}", Admin, ""),
    ("PUT DELETE", "/api/admin/clients/{app}/denied/{user}", FreshAdmin, ""),
    ("GET", "/api/admin/scopes", Admin, ""),
    ("GET", "/api/admin/scopes/{scope}", Admin, ""),
    ("PUT PATCH DELETE", "/api/admin/scopes/{scope}", FreshAdmin, r#"{"description": "changed"}"#),
    ("GET", "/api/admin/exchange_rules", Admin, ""),
    ("GET", "/api/admin/exchange_rules/{unknown}", Admin, ""),
    ("PUT PATCH DELETE", "/api/admin/exchange_rules/{unknown}", FreshAdmin, "{}"),
    ("GET", "/api/admin/trusted_issuers", Admin, ""),
    ("GET", "/api/admin/trusted_issuers/{unknown}", Admin, ""),
    ("PUT PATCH DELETE", "/api/admin/trusted_issuers/{unknown}", Granted, "{}"),
    ("GET", "/api/admin/scim-sources", Admin, ""),
    ("POST", "/api/admin/scim-sources/{unknown}/tokens", NoToken, "{}"),
    ("GET", "/api/admin/tokens", Admin, ""),
    ("POST", "/api/admin/tokens", NoToken, r#"{"name": "intruder", "role": "admin"}"#),
    ("GET", "/api/admin/tokens/{unknown}", Admin, ""),
    ("DELETE", "/api/admin/tokens/{unknown}", FreshAdmin, ""),
    ("PUT", "/api/admin/tokens/{unknown}/owner", NoToken, r#"{"owner": "alice"}"#),
    ("PUT DELETE", "/api/admin/clients/{app}/certificates/{unknown}", FreshAdmin, ""),
    ("POST", "/api/admin/clients/{app}/certificates/{unknown}/activate", FreshAdmin, ""),
    ("GET", "/api/admin/saml-certificates", Admin, ""),
    ("POST", "/api/admin/saml-certificates", FreshAdmin, ""),
    ("DELETE", "/api/admin/saml-certificates/{unknown}", FreshAdmin, ""),
    ("PUT", "/api/admin/saml-certificates/{unknown}/compromised", FreshAdmin, ""),
    ("GET", "/api/admin/keys", Admin, ""),
    ("POST", "/api/admin/keys/rotate", FreshAdmin, ""),
    ("DELETE", "/api/admin/keys/{unknown}", FreshAdmin, ""),
    ("GET", "/api/admin/keys/cluster", Admin, ""),
    ("PUT", "/api/admin/keys/cluster", Granted, r#"{"key": "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}"#),
    ("GET", "/api/admin/keys/wrapping", Admin, ""),
    ("PUT", "/api/admin/keys/wrapping", Granted, r#"{"key": "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"}"#),
    ("GET", "/api/admin/nodes", Admin, ""),
    ("POST", "/api/admin/nodes/seed", Granted, "{}"),
    ("POST", "/api/admin/database/accept", NoToken, ""),
    ("POST", "/api/admin/database/resume", NoToken, ""),
    ("POST", "/api/admin/database/mark-rolled-back", Operator, ""),
    ("POST", "/api/admin/database/clear-clone", Operator, ""),
    ("POST", "/api/admin/directory/recheck", FreshAdmin, "{}"),
    ("GET", "/api/admin/settings", Admin, ""),
    ("GET", "/api/admin/settings/{=mail}", Admin, ""),
    ("PUT PATCH", "/api/admin/settings/{=pages}", Granted, r#"{"values": {"name": "Intruder"}}"#),
    ("DELETE", "/api/admin/settings/{=upstream.absent}", Granted, ""),
    ("POST", "/api/admin/settings/{=pages}/test", Granted, "{}"),
    ("GET", "/api/admin/webhooks", Admin, ""),
    ("GET", "/api/admin/webhooks/{unknown}/deliveries", Admin, ""),
    ("POST", "/api/admin/webhooks/{unknown}/deliveries/{unknown}/redeliver", Granted, ""),
    ("POST", "/api/admin/webhooks/{unknown}/secret", Granted, ""),
    ("POST", "/api/admin/settings/adopt", Granted, "{}"),
    ("GET", "/api/admin/configuration", Admin, ""),
    ("POST", "/api/admin/configuration/plan", FreshAdmin, r#"{"name": "intruder", "objects": []}"#),
    ("POST", "/api/admin/configuration/apply", FreshAdmin, r#"{"name": "intruder", "steps": []}"#),
    ("POST", "/api/admin/configuration/release", FreshAdmin, r#"{"name": "intruder"}"#),
    ("GET", "/api/admin/status", Admin, ""),
    ("GET", "/api/admin/audit", Admin, ""),
    ("GET", "/api/admin/members", Admin, ""),
    ("POST", "/api/admin/members/found", Operator, r#"{"statement": ""}"#),
    ("POST", "/api/admin/members/invite", Granted, ""),
    ("GET", "/api/admin/members/invitations", Admin, ""),
    ("DELETE", "/api/admin/members/invitations/{unknown}", Granted, ""),
    ("POST", "/api/admin/members/leave", Granted, ""),
    ("POST", "/api/admin/members/statements", Granted, r#"{"statements": []}"#),
    ("POST", "/api/admin/mail/test", FreshAdmin, r#"{"to": "intruder@example.org"}"#),
];

/// One method of one row of the table.
pub(super) struct Route {
    pub method: Method,
    pub path: &'static str,
    pub access: RequiredAccess,
    pub body: &'static str,
}

pub(super) fn all() -> impl Iterator<Item = Route> {
    [PUBLIC_ROUTES, ACCOUNT_ROUTES, CONSOLE_ROUTES, ADMIN_API].into_iter().flatten().flat_map(
        |&(methods, path, access, body)| {
            let route =
                move |method: &str| Route { method: method.parse().expect("it is a method"), path, access, body };
            methods.split(' ').map(route)
        },
    )
}

/// A route without its query, and without the names of its path parameters.
fn route_pattern(method: &Method, path: &str) -> String {
    let segments = path.split('?').next().unwrap_or(path).split('/');
    let segments: Vec<&str> = segments.map(|segment| if segment.starts_with('{') { "{}" } else { segment }).collect();
    format!("{method} {}", segments.join("/"))
}

/// Checks that the table lists exactly the routes of the node's router.
pub fn check_route_table() -> Result<()> {
    static SERVED_ROUTES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
        crate::client::route_list().iter().map(|(method, path)| route_pattern(method, path)).collect()
    });
    compare_with_router(&SERVED_ROUTES)
}

fn compare_with_router(served: &BTreeSet<String>) -> Result<()> {
    let listed: BTreeSet<String> = all().map(|route| route_pattern(&route.method, route.path)).collect();
    let (unlisted, gone): (Vec<_>, Vec<_>) =
        (served.difference(&listed).collect(), listed.difference(served).collect());
    ensure!(
        unlisted.is_empty(),
        "add {unlisted:?} to sim/src/scripts/http/routes.rs, with the roles that may use them"
    );
    ensure!(gone.is_empty(), "the node does not serve {gone:?}, which sim/src/scripts/http/routes.rs lists");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn route_table_must_match_the_router_in_both_directions() {
        let mut served: BTreeSet<String> = all().map(|route| route_pattern(&route.method, route.path)).collect();
        served.insert("POST /api/admin/new".into());
        assert!(compare_with_router(&served).unwrap_err().to_string().contains("POST /api/admin/new"));
        served.retain(|route| !route.contains("/api/admin/new") && route != "GET /livez");
        assert!(compare_with_router(&served).unwrap_err().to_string().contains("GET /livez"));
    }
}

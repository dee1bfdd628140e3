//! Defines the users and apps that all workload operations share, their revocation scopes (see
//! `docs/concepts/consistency.md#revocation`), and the conditions that suspend a credential.

use super::credential::{Condition, Credential, RevocationScope, UNKNOWN};

/// One name is a prefix of another, to catch lookups that match by prefix.
pub(crate) const USERS: &[&str] = &["jan", "jana", ROOT, HELP_DESK, UPSTREAM_USER, DIRECTORY_USER];
/// The users with a password on the cluster.
pub(super) const LOCAL_USERS: &[&str] = &["jan", "jana", ROOT, HELP_DESK];
/// Initially the administrator and the help desk member.
pub(super) const ROOT: &str = "root";
pub(super) const HELP_DESK: &str = "desk";
/// The users of the upstream provider and of the directory.
pub(super) const UPSTREAM_USER: &str = "guest";
pub(super) const DIRECTORY_USER: &str = "employee";

/// The senders of administrative requests, apart from the operator. The script has an API token of [`ROOT`], and the
/// bot has one without grants.
pub(crate) const CALLERS: &[&str] = &[ROOT, SCRIPT, HELP_DESK, "jan", BOT];
pub(super) const BOT: &str = "bot";
pub(super) const SCRIPT: &str = "script";

pub(crate) const APPS: &[&str] = &[WIKI, PHONE, AGENT, MCP_SERVER, PORTAL, MAIL, PAYROLL];
/// The apps with other OAuth profiles. A sequence creates one when it first uses it.
pub(crate) const PROFILED_APPS: &[&str] = &[SHOP, WALLET, BANK, KIOSK, ORDERS, STOCK];
/// A confidential client that requires consent, a public client, and the client of the MCP server [`MCP_SERVER`].
pub(super) const WIKI: &str = "wiki";
pub(super) const PHONE: &str = "phone";
pub(super) const AGENT: &str = "agent";
pub(super) const MCP_SERVER: &str = "tools";
/// The apps for forward auth, LDAP and SAML.
pub(super) const PORTAL: &str = "portal";
pub(super) const MAIL: &str = "mail";
pub(super) const PAYROLL: &str = "payroll";
/// A client with consent and pairwise subjects, a public client with DPoP, a FAPI 2.0 client, and one with mutual TLS.
pub(super) const SHOP: &str = "shop";
pub(super) const WALLET: &str = "wallet";
pub(super) const BANK: &str = "bank";
pub(super) const KIOSK: &str = "kiosk";
/// The service that accepts the tokens of those clients, and the service for which it exchanges them.
pub(super) const ORDERS: &str = "orders";
pub(super) const STOCK: &str = "stock";
/// The client that introspects all tokens. No operation changes it.
pub(super) const INTROSPECTOR: &str = "auditor";

/// The users and apps whose single fields are edited.
pub(crate) const EDITED_USERS: &[&str] = &["jan", "jana"];
pub(crate) const EDITED_APPS: &[&str] = &[WIKI, PHONE];

pub(crate) const STAFF: &str = "staff";
pub(super) const ADMINS: &str = crate::client::ADMINS;
pub(super) const HELPERS: &str = "helpers";

macro_rules! vocabulary {
    ($result:ty, $make:path: $($name:ident($($argument:ident),*) $text:literal,)*) => {$(
        pub(super) fn $name($($argument: &str),*) -> $result {
            $make(format!($text))
        }
    )*};
}

/// The apps of the population, and those that sequences create.
pub(super) fn all_apps() -> impl Iterator<Item = &'static str> {
    APPS.iter().chain(PROFILED_APPS).copied()
}

pub(super) fn cluster_scope() -> RevocationScope {
    RevocationScope("the cluster".to_owned())
}

/// The tokens of procedures, whose signing keys the model does not record.
pub(super) fn procedure_tokens() -> RevocationScope {
    RevocationScope("the tokens of procedures".to_owned())
}

pub(super) fn has_saved_policies() -> Condition {
    Condition::Fact("the initial policies are saved".to_owned())
}

pub(super) fn staff_requires_mfa() -> Condition {
    Condition::Fact("a second factor is required of staff".to_owned())
}

pub(super) fn admins_require_mfa() -> Condition {
    Condition::Fact("a second factor is required of administrators".to_owned())
}

vocabulary! { RevocationScope, RevocationScope:
    identity(user) "what ends only with the deletion of {user}",
    account(user) "what ends when {user} is disabled",
    sessions(user) "the sessions of {user}",
    created_links(user) "the links that {user} created",
    password(user) "the password of {user}",
    factors(user) "the factors of {user}",
    address(user) "the email address of {user}",
    app_passwords(user) "the app passwords of {user}",
    delegations(user) "the API tokens and node invitations that depend on {user}",
    recovery(user) "the API tokens and node invitations that {user} created",
    membership(user, group) "the membership of {user} in {group}",
    whole_app(app) "everything for {app}",
    access(user, app) "the access of {app} to {user}",
    signing_key(kid) "what the key {kid} signed",
}

vocabulary! { Condition, Condition::Fact:
    exists(name) "{name} is registered",
    is_edited(name) "{name} is edited",
    is_restated(fact) "a request sends back whether {fact}",
    is_applied(name) "{name} is managed by the pipeline's files",
    is_appointed(user) "{user} is promoted by hand",
    is_exposed(user) "a password of {user} is known to a limited caller",
    is_disabled(user) "{user} is disabled",
    is_locked(user) "{user} is locked in the directory",
    has_factor(user) "{user} is using two-factor authentication",
    is_reset(user) "a factor reset is recorded for {user}",
    has_enrolled(user) "{user} has enrolled with a link",
    is_member(user, group) "{user} is in {group}",
    is_denied(user, app) "{user} is denied access to {app}",
    is_restricted(app) "{app} is restricted to staff",
    has_lost_staff(app) "the deletion of staff may have changed the rule of {app}",
    wants_factor(app) "a second factor is required for {app}",
    is_approved(host) "provisioning to {host} is approved",
    is_read_only(app) "{app} is limited to the scope read",
    reads_by_default(app) "read is the default scope of {app}",
}

/// What signing a user out everywhere revokes.
pub(super) fn sign_out_scopes(user: &str) -> [RevocationScope; 2] {
    [sessions(user), created_links(user)]
}

pub(super) fn is_active(user: &str) -> Condition {
    // A sign-in may be refused if it would give a role to a limited caller.
    let is_safe = !is_exposed(user) | has_no_role(user);
    exists(user) & !is_disabled(user) & (!is_locked(user) & is_safe | UNKNOWN)
}

/// Whether a sign-in meets a requirement for two factors. Without a code, it may have come from a trusted browser.
fn has_two_factors(user: &str, is_mfa: bool) -> Condition {
    Condition::from(is_mfa) | has_factor(user) & UNKNOWN
}

pub(super) fn meets_policy(user: &str, is_mfa: bool) -> Condition {
    let is_required = staff_requires_mfa() & is_member(user, STAFF) | admins_require_mfa() & !has_no_role(user);
    // A reset requires a new factor only if it has removed one.
    let is_required = is_required | is_reset(user) & !has_factor(user) & UNKNOWN;
    // A passkey survives a conflict if it was added with knowledge of all resets.
    let survives_conflict = !Condition::FactorConflict(user.to_owned()) | Condition::from(is_mfa) & UNKNOWN;
    (!is_required | has_two_factors(user, is_mfa)) & survives_conflict
}

pub(super) fn has_app_access(user: &str, app: &str) -> Condition {
    // A new group of that name has no access, unless it is added to the rule again.
    !is_denied(user, app) & (!is_restricted(app) | is_member(user, STAFF)) & (!has_lost_staff(app) | UNKNOWN)
}

pub(super) fn may_use(user: &str, app: &str, is_mfa: bool) -> Condition {
    // A node can validate a token for an app whose profile it has not received.
    let is_known = exists(app) | UNKNOWN;
    is_known
        & has_app_access(user, app)
        & meets_policy(user, is_mfa)
        & (!wants_factor(app) | has_two_factors(user, is_mfa))
}

impl Credential {
    /// A node that has not received the factor of this session counts it as a sign-in with one factor.
    pub(super) fn has_known_factors(&self) -> Condition {
        Condition::Received(self.event) | (!self.is_mfa()).into()
    }

    /// Whether a limited caller learns the credentials of this user that it obtains with this one.
    pub(super) fn exposes_credentials(&self, user: &str) -> bool {
        self.is_limited || self.user == HELP_DESK && user != HELP_DESK
    }

    /// Makes the credential end when its user is signed out everywhere.
    pub(super) fn ends_with_sessions(self) -> Credential {
        let user = self.user;
        self.revoked_with([cluster_scope(), sessions(user)]).requires(is_active(user))
    }

    /// Also makes it depend on the user's access to an app.
    pub(super) fn for_app(mut self, app: &'static str, is_mfa: bool) -> Credential {
        let user = self.user;
        self.app = app;
        self.ends_with_sessions()
            .revoked_with([whole_app(app), access(user, app)])
            .requires(may_use(user, app, is_mfa))
    }
}

pub(super) fn has_no_role(user: &str) -> Condition {
    // Each sign-in at the directory can assign the help desk role.
    !has_role(user, ADMINS) & !has_role(user, HELPERS) & (Condition::from(user != DIRECTORY_USER) | UNKNOWN)
}

/// The role of a group may be withheld from a member whose password a limited caller has chosen.
pub(super) fn has_role(user: &str, group: &str) -> Condition {
    is_member(user, group) & (!is_exposed(user) | UNKNOWN)
}

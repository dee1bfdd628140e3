//! Explains whether a user can sign in to an app, by calling the checks of the sign-in and of the app's protocol.

use crate::apps::ldap::has_own_dn;
use crate::apps::saml::{self, IdentityProvider, NameIdFault};
use crate::login::{AppPasswordStatus, DirectoryStatus, NewUserStatus, directory_status, new_user_status};
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Refusal};
use crate::state::{
    AppProtocol, CellId, Client, CollectionValue, DenialReason, Enrolment, Membership, PasskeyLockout, View,
};

/// Reports whether a user may use an app, and why.
#[derive(Debug)]
pub struct ExplainAccess {
    /// The user, by any name by which they could sign in.
    pub user: String,
    /// The client id of the app.
    pub client: String,
}

/// The result of an access check for one user and app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessExplanation {
    /// The login name.
    pub user: String,
    /// The client id of the app.
    pub client: String,
    /// The first reason why the user is denied access. See [`AccessExplanation::may_use`] for the result.
    pub barred: Option<DenialReason>,
    /// The explanation of the conflict that suspends the user, if there is one.
    pub conflict: Option<String>,
    /// Whether the user belongs to a group that the app admits, but that group's role is withheld.
    pub is_group_withheld: bool,
    /// What else makes the sign-in fail.
    pub obstacle: Option<SignInObstacle>,
    /// Whether the user has an account, but no password, passkey or linked account yet.
    pub awaits_invitation: bool,
    /// What the user lacks to sign in, if their passkeys are for another host name.
    pub lockout: Option<PasskeyLockout>,
    /// How the user can set up the second factor that a policy requires, if they lack one.
    pub enrolment: Option<Enrolment>,
    /// Whether the user has a usable passkey, which meets an app's two-factor requirement when they sign in with it.
    pub has_passkey: bool,
    /// Whether the app is an LDAP app that does not accept the user's account password.
    pub needs_app_password: bool,
}

/// Why a sign-in fails even if the access rule admits the user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the message of each variant describes it")]
pub enum SignInObstacle {
    #[error("the user has only passkeys for another host name: run `symbolon user invite {0}`")]
    UnusablePasskeys(String),
    #[error("the user has no working second factor and no recovery code: run `symbolon user reset-factors {0}`")]
    NoFactorLeft(String),
    #[error("two passwords were set concurrently, and neither is accepted: run `symbolon user reset {0}`")]
    PasswordConflict(String),
    #[error("the user's app passwords are suspended: the user must sign in to the account page and check them")]
    AppPasswordsSuspended,
    #[error("the user has no LDAP entry, because another username differs only in case: rename one of them")]
    AmbiguousName,
    #[error("other apps have the same origins: remove each origin from all apps but one")]
    OriginConflict,
    #[error("the app's SAML certificate is missing: activate another one")]
    NoCertificate,
    #[error("{0}")]
    NoNameId(NameIdFault),
}

impl SignInObstacle {
    /// What prevents every new sign-in of the user with this key, although they have credentials.
    pub fn of_account(view: &View, user: &str) -> Option<SignInObstacle> {
        let has_only_password = || view.usable_passkeys(user).is_empty() && view.upstream_identities(user).is_empty();
        let lacks_codes = || view.recovery_codes(user).map_or(0, |codes| codes.len()) == 0;
        let obstacle = match view.passkey_lockout(user) {
            Some(PasskeyLockout::SecondFactor | PasskeyLockout::Both) if lacks_codes() => {
                SignInObstacle::NoFactorLeft
            }
            Some(PasskeyLockout::SignInMethod | PasskeyLockout::Both) => SignInObstacle::UnusablePasskeys,
            _ if view.passwords(user).len() > 1 && has_only_password() => SignInObstacle::PasswordConflict,
            _ => return None,
        };
        Some(obstacle(user.to_owned()))
    }

    /// What the app's protocol lacks. `user` is `None` for a directory user who has no account yet.
    pub fn of_protocol(view: &View, (id, app): (&str, &Client), user: Option<&str>) -> Option<SignInObstacle> {
        match app.protocol() {
            AppProtocol::OpenId | AppProtocol::Mcp => None,
            AppProtocol::ForwardAuth => {
                let has_site = app.origins.iter().any(|origin| view.apps_with_origin(origin).eq([id]));
                (!has_site).then_some(SignInObstacle::OriginConflict)
            }
            AppProtocol::Ldap => (!has_own_dn(view, app, user?)).then_some(SignInObstacle::AmbiguousName),
            AppProtocol::Saml if IdentityProvider::for_app(view, id).is_none() => Some(SignInObstacle::NoCertificate),
            AppProtocol::Saml => saml::name_id(view, id, user?).err().map(SignInObstacle::NoNameId),
        }
    }

    /// The stable name in responses.
    pub fn name(&self) -> &'static str {
        match self {
            SignInObstacle::UnusablePasskeys(_) => "unusable_passkeys",
            SignInObstacle::NoFactorLeft(_) => "no_factor_left",
            SignInObstacle::PasswordConflict(_) => "password_conflict",
            SignInObstacle::AppPasswordsSuspended => "app_passwords_suspended",
            SignInObstacle::AmbiguousName => "ambiguous_name",
            SignInObstacle::OriginConflict => "origin_conflict",
            SignInObstacle::NoCertificate => "no_certificate",
            SignInObstacle::NoNameId(_) => "no_name_id",
        }
    }
}

impl Decision for ExplainAccess {
    type Value = AccessExplanation;
    type Fault = Refusal;

    const NAME: &'static str = "why";

    fn subject(&self) -> String {
        format!("{} at {}", self.user, self.client)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<AccessExplanation> {
        let (view, id) = (on.state, self.client.as_str());
        let app = view.get::<Client>(id).ok_or_else(|| Refusal::not_found("client", id))?;
        let key = view.find_user(&self.user);
        let user = key.as_deref().unwrap_or(&self.user);
        // The rules of all MCP servers with one URL apply together.
        let servers = app.mcp_resource.iter().flat_map(|url| view.mcp_servers_at(url)).map(|(id, _)| id);
        let apps: Vec<&str> = std::iter::once(id).chain(servers).collect();
        let denial =
            if key.is_some() { existing_user_denial(on, user, &apps)? } else { new_user_denial(on, user, &apps)? };
        let is_group_withheld = view.has_withheld_role(user)
            && matches!(&denial, Some(DenialReason::InNoGroup(groups))
                if groups.iter().any(|group| view.is_member(user, view.group_key(group))));
        let mut verdict = AccessExplanation {
            is_group_withheld,
            user: user.to_owned(),
            client: id.to_owned(),
            barred: denial,
            conflict: view.user_conflicts(user).first().map(|conflict| conflict.describe(view, user).text),
            obstacle: SignInObstacle::of_account(view, user),
            awaits_invitation: key.is_some() && !view.has_sign_in_method(user),
            lockout: view.passkey_lockout(user),
            enrolment: view.enrolment(user, on.now.wall),
            has_passkey: !view.usable_passkeys(user).is_empty(),
            needs_app_password: view.needs_app_password(user, id),
        };
        if app.protocol() == AppProtocol::Ldap {
            verdict.apply_app_passwords(on);
        }
        verdict.obstacle = verdict.obstacle.or_else(|| SignInObstacle::of_protocol(view, (id, app), key.as_deref()));
        Ok((verdict, Vec::new()))
    }
}

/// Why an existing user would be denied after a sign-in, which first updates their groups from the directory.
fn existing_user_denial(
    on: &Context<'_>,
    user: &str,
    apps: &[&str],
) -> Result<Option<DenialReason>, EarlyExit<Refusal>> {
    let view = on.state;
    let denial = |changes: &[Change]| {
        let is_member = |group: &str| {
            membership_change(changes, user, group).unwrap_or_else(|| view.is_effective_member(user, group))
        };
        // Under a policy, every sign-in has two factors.
        let is_mfa = view.requires_two_factors(user);
        apps.iter().find_map(|app| view.may_use_with_groups(user, app, is_mfa, is_member).err())
    };
    Ok(match (denial(&[]), directory_status(on, user)) {
        (stored @ Some(DenialReason::Disabled), _) => stored,
        (_, DirectoryStatus::Unmanaged) if view.has_lost_external_account(user) => Some(DenialReason::Ended),
        (stored, DirectoryStatus::Unmanaged) => stored,
        (_, DirectoryStatus::NeedsQuery(work)) => return Err(EarlyExit::Work(work)),
        (_, DirectoryStatus::Active(changes)) => denial(&changes),
        (_, DirectoryStatus::Inactive) => Some(DenialReason::Ended),
        (stored, DirectoryStatus::Unavailable) => stored.or(Some(DenialReason::DirectorySilent)),
    })
}

/// Whether the changes add the user to the group or remove them; `None` if they do neither.
fn membership_change(changes: &[Change], user: &str, group: &str) -> Option<bool> {
    let id = Membership::id(user, group);
    let is_membership = |cell: &CellId| cell.collection == Membership::COLLECTION && *cell.id == *id;
    // The last change to the cell determines the result.
    changes.iter().rev().find_map(|change| match change {
        Change::Put(cell, _) if is_membership(cell) => Some(true),
        Change::Remove(cell) if is_membership(cell) => Some(false),
        _ => None,
    })
}

fn new_user_denial(on: &Context<'_>, name: &str, apps: &[&str]) -> Result<Option<DenialReason>, EarlyExit<Refusal>> {
    Ok(match new_user_status(on, name) {
        NewUserStatus::NotFound => Some(DenialReason::Unknown),
        NewUserStatus::Inactive => Some(DenialReason::Ended),
        NewUserStatus::Unavailable => Some(DenialReason::DirectorySilent),
        NewUserStatus::Active(groups) => apps.iter().find_map(|app| on.state.new_user_may_use(&groups, app).err()),
        NewUserStatus::NeedsQuery(work) => return Err(EarlyExit::Work(work)),
    })
}

impl AccessExplanation {
    /// Whether the user can sign in to the app.
    pub fn may_use(&self) -> bool {
        self.reason().is_none()
    }

    /// The stable name of the first reason why the user cannot.
    pub fn reason(&self) -> Option<&'static str> {
        self.barred.as_ref().map(DenialReason::name).or(self.obstacle.as_ref().map(SignInObstacle::name))
    }

    /// An app password binds without a sign-in, so its own status decides.
    fn apply_app_passwords(&mut self, on: &Context<'_>) {
        let own = on.state.app_passwords(&self.user).into_iter().filter(|(_, it)| it.client == self.client);
        let statuses: Vec<_> = own.map(|(_, it)| on.state.app_password_status(&self.user, it, on.now.wall)).collect();
        if statuses.contains(&AppPasswordStatus::Active) {
            self.needs_app_password |= !self.may_use();
            (self.barred, self.obstacle, self.lockout, self.awaits_invitation) = (None, None, None, false);
        } else if self.needs_app_password && statuses.contains(&AppPasswordStatus::Suspended) {
            self.obstacle.get_or_insert(SignInObstacle::AppPasswordsSuspended);
        }
    }

    /// Yes or no with the reason, and what would change it: a sentence or two for administrators.
    pub fn sentence(&self) -> String {
        let AccessExplanation { user, client, barred: denial, obstacle, lockout, enrolment, .. } = self;
        match (denial, obstacle, enrolment) {
            (Some(DenialReason::NoSecondFactor), _, Some(enrolment)) if lockout.is_none() => enrolment.explain(user),
            (Some(DenialReason::NoSecondFactor), Some(obstacle), _) if lockout.is_some() => format!("no: {obstacle}"),
            (Some(denial), ..) => self.explain_denial(denial),
            (None, Some(obstacle), _) => format!("no: {obstacle}"),
            (None, None, _) if lockout.is_some() => format!(
                "yes: {user} may use {client}, but their second factor is a passkey for another host name; they must \
                 enter a recovery code, or you can run `symbolon user reset-factors {user}`"
            ),
            (None, None, _) if self.awaits_invitation => {
                format!("yes: {user} may use {client} after setting up a sign-in method, such as with an invitation")
            }
            (None, None, _) => {
                let condition = ", but only with an app password, which the user creates on the account page";
                format!("yes: {user} may use {client}{}", if self.needs_app_password { condition } else { "" })
            }
        }
    }

    fn explain_denial(&self, denial: &DenialReason) -> String {
        let AccessExplanation { user, client, has_passkey, needs_app_password, .. } = self;
        match denial {
            DenialReason::Unknown => format!("no: user {user} does not exist"),
            DenialReason::Disabled if let Some(conflict) = &self.conflict => format!("no: {conflict}"),
            DenialReason::Disabled => {
                format!("no: {user} is disabled; to enable the account, run `symbolon user enable {user}`")
            }
            DenialReason::Ended => {
                format!("no: the external account for {user} is locked, has expired or was refused")
            }
            DenialReason::DirectorySilent => {
                format!("unknown: {user} cannot sign in while the directory is unreachable; try again later")
            }
            DenialReason::Denied { by, .. } => {
                let by = if by.is_empty() { String::new() } else { format!(" by {by}") };
                format!(
                    "no: {user} was denied access to {client}{by}; to restore access, run `symbolon app allow {client} \
                     {user}`"
                )
            }
            DenialReason::Unreadable => {
                format!(
                    "no: the access rule for {client} requires a newer version of Symbolon, so this node denies \
                     all users"
                )
            }
            DenialReason::InNoGroup(_) if self.is_group_withheld => format!(
                "no: {client} admits a role group of {user}, but the role is withheld because of an exposed credential; \
                 to activate it, run `symbolon user reset {user}` on a node's host"
            ),
            DenialReason::InNoGroup(groups) if groups.is_empty() => {
                format!(
                    "no: no group has access to {client}; to grant access, run `symbolon app set {client} \
                     for=GROUP`"
                )
            }
            DenialReason::InNoGroup(groups) => format!(
                "no: {client} is restricted to {}, and {user} is not a member; to add the user, run `symbolon group \
                 add-member GROUP {user}`",
                groups.iter().cloned().collect::<Vec<_>>().join(", ")
            ),
            DenialReason::NoSecondFactor if *needs_app_password => format!(
                "no: {client} requires two-factor authentication, and {user} has not turned it on; {user} must turn it \
                 on and then create an app password, both on the account page"
            ),
            DenialReason::NoSecondFactor if *has_passkey => format!(
                "no: {client} requires two-factor authentication, and {user} has not turned it on; {user} can use the \
                 app only after signing in with a passkey"
            ),
            DenialReason::NoSecondFactor => format!(
                "no: {client} requires two-factor authentication, and {user} has no second factor; {user} can set one \
                 up when signing in to the app"
            ),
        }
    }
}

impl Enrolment {
    /// The verdict for a user who lacks the second factor that a policy requires.
    fn explain(self, user: &str) -> String {
        match self {
            Enrolment::OpenUntil(_) => format!(
                "no: a policy requires two-factor authentication, and {user} has no second factor; {user} will be asked \
                 to set one up at the next sign-in"
            ),
            Enrolment::GraceEnded => format!(
                "no: a policy requires two-factor authentication, and {user} did not set up a second factor during the \
                 grace period; run `symbolon user link {user}`"
            ),
            Enrolment::AfterReset => format!(
                "no: two-factor authentication is required, and the second factors of {user} were reset or \
                 removed; run `symbolon user link {user}`"
            ),
        }
    }
}

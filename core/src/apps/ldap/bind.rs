//! Simple binds (RFC 4513, section 5.1), and the identity that a connection has after one. A binding records what it
//! depends on, and is checked again for every operation.
//!
//! A failed bind leaves the connection anonymous.

use std::fmt;
use std::sync::Arc;

use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::dn::{Dn, DnBuilder, TreePosition};
use super::{LdapResult, ResultCode, check_available};
use crate::login::{AppPasswordDenial, FirstFactorResult, IssuedSession, LogIn, LoginFault, is_app_password};
use crate::oauth::secret_matches;
use crate::request::{Context, Decision, DecisionResult, EarlyExit};
use crate::state::name::normalize_name;
use crate::state::{
    AppProtocol, Client, CredentialRejection, DataKey, DenialReason, Group, Namespace, Requirements, Revocable,
    RevocationMark, RevocationStamp, Sub, Validity, View,
};
use crate::time::Wall;

/// Checks the password of a bind. [`ConfirmBind`] must follow, on a view that has this decision's changes: a directory
/// user's groups are updated here, and the app's access rule depends on them.
pub struct Bind {
    /// The name in the request.
    pub dn: Dn,
    /// The app's secret, an app password, or an account password.
    pub password: Zeroizing<String>,
}

/// Checks that the account whose password was accepted may use the app, and returns its binding.
pub struct ConfirmBind(pub UnconfirmedBinding);

/// A binding whose access to the app has not been checked.
pub struct UnconfirmedBinding(Binding);

/// The identity of a connection.
#[derive(Clone)]
pub struct Binding {
    app: String,
    /// Distinguishes the app from a later one with the same ID.
    app_creation_id: Option<[u8; 16]>,
    position: TreePosition,
    proof: BindProof,
}

#[derive(Clone)]
enum BindProof {
    /// The SHA-256 hash of the app's secret.
    Secret([u8; 32]),
    AppPassword {
        user: Arc<str>,
        password: Zeroizing<String>,
    },
    AccountPassword {
        user: Arc<str>,
        sub: Sub,
        stamp: RevocationStamp,
    },
}

/// Why a bind fails, or a binding has ended. The details are for the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BindFault {
    /// This node may be stale.
    Unavailable,
    /// The DN names neither the bind account nor a user of an LDAP app.
    UnknownName,
    /// The password is empty, which would be an unauthenticated bind (RFC 4513, section 5.1.2).
    EmptyPassword,
    /// The password is not the app's secret.
    WrongSecret,
    /// The account password was not accepted.
    Login(LoginFault),
    /// The account password is correct, but the user has or needs a second factor.
    NeedsAppPassword,
    /// The app password was not accepted.
    AppPassword(AppPasswordDenial),
    /// The password is correct, but the user with this key may not use the app.
    Denied(Arc<str>, DenialReason),
}

impl BindFault {
    /// The response to the bind.
    pub fn result(&self) -> LdapResult {
        match self {
            BindFault::Unavailable
            | BindFault::AppPassword(AppPasswordDenial::NotReady)
            | BindFault::Login(LoginFault::NotReady) => LdapResult::UNAVAILABLE,
            BindFault::Login(LoginFault::DirectorySilent) => {
                ResultCode::Unavailable.with_message("the upstream directory is unreachable: try again later")
            }
            _ => LdapResult::INVALID_CREDENTIALS,
        }
    }
}

impl Bind {
    /// The username in the DN, if this bind checks an account password. Generated secrets are too long to guess.
    pub fn name_to_throttle(&self) -> Option<&str> {
        match &self.dn {
            Dn::InApp(_, TreePosition::User(name))
                if !self.password.is_empty() && !is_app_password(&self.password) =>
            {
                Some(name)
            }
            _ => None,
        }
    }

    fn check_account_password(
        &self,
        on: &Context<'_>,
        app: &str,
        name: &str,
    ) -> DecisionResult<BindProof, BindFault> {
        let log_in = LogIn { username: name.to_owned(), password: self.password.clone() };
        let (first_factor, changes) = log_in.evaluate(on).map_err(|exit| exit.map(BindFault::Login))?;
        let user: Arc<str> = on.state.resolve_login_name(name);
        let needs_app_password =
            || missing_data_error(on, DataKey::User(user.to_string()), BindFault::NeedsAppPassword);
        let (user, sub): (Arc<str>, _) = match first_factor {
            FirstFactorResult::In(IssuedSession { session, .. }) => (session.user.as_str().into(), session.sub),
            // Peers are asked as after a wrong password, so that the time does not reveal that this one is correct.
            FirstFactorResult::Half(_) => return Err(needs_app_password()),
        };
        let stamp = on.state.stamp(&RevocationMark::of_access(&user, app));
        Ok((BindProof::AccountPassword { user, sub, stamp }, changes))
    }
}

impl Decision for Bind {
    type Value = UnconfirmedBinding;
    type Fault = BindFault;

    /// The only changes are those of a directory user's sign-in.
    const NAME: &'static str = <LogIn as Decision>::NAME;

    fn subject(&self) -> String {
        self.name_to_throttle().unwrap_or_default().to_owned()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<UnconfirmedBinding, BindFault> {
        check_available(on.state, on.now).map_err(|_| BindFault::Unavailable)?;
        let Dn::InApp(app, position @ (TreePosition::Service | TreePosition::User(_))) = &self.dn else {
            return Err(BindFault::UnknownName.into());
        };
        if self.password.is_empty() {
            return Err(BindFault::EmptyPassword.into());
        }
        let client = on.state.app_using(AppProtocol::Ldap, app);
        let client =
            client.ok_or_else(|| missing_data_error(on, DataKey::Client(app.clone()), BindFault::UnknownName))?;
        let (proof, changes) = match position {
            TreePosition::User(name) if self.name_to_throttle().is_some() => {
                self.check_account_password(on, app, name)?
            }
            TreePosition::User(name) => {
                let user = on.state.check_app_password(app, name, &self.password, on.now.wall);
                let user = user.map_err(|denial| app_password_error(on, app, name, denial))?;
                (BindProof::AppPassword { user, password: self.password.clone() }, Vec::new())
            }
            _ => {
                let hash = Sha256::digest(self.password.as_bytes()).into();
                if !bool::from(secret_matches(on.state.accepted_secrets(app), &hash, on.now.wall)) {
                    // The secret may have just been rotated on another node.
                    return Err(missing_data_error(on, DataKey::Client(app.clone()), BindFault::WrongSecret));
                }
                (BindProof::Secret(hash), Vec::new())
            }
        };
        let binding =
            Binding { app: app.clone(), app_creation_id: client.creation, position: position.clone(), proof };
        Ok((UnconfirmedBinding(binding), changes))
    }
}

impl Decision for ConfirmBind {
    type Value = Binding;
    type Fault = BindFault;

    const NAME: &'static str = "ldap_bind";

    fn subject(&self) -> String {
        self.0.0.app.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Binding, BindFault> {
        let UnconfirmedBinding(binding) = &self.0;
        match (binding.check_validity(on.state, on.now.wall), binding.user()) {
            (Ok(_), _) => Ok((binding.clone(), Vec::new())),
            (Err(BindFault::Unavailable), _) => Err(BindFault::Unavailable.into()),
            (Err(fault), Some(user)) => {
                Err(EarlyExit::Missing(on.state.app_access_lookup(user, &binding.app), fault).into_failed_guess())
            }
            (Err(fault), None) => Err(fault.into()),
        }
    }
}

impl Revocable for Binding {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        // The other proofs are presented again for each operation.
        let BindProof::AccountPassword { user, sub, stamp } = &self.proof else { return Ok(()) };
        require.unrevoked(&RevocationMark::of_access(user, &self.app), stamp)?;
        require.enabled_user(user, *sub)
    }
}

impl Binding {
    /// The app's ID.
    pub fn app(&self) -> &str {
        &self.app
    }

    /// The user's key; `None` for the bind account.
    pub fn user(&self) -> Option<&Arc<str>> {
        match &self.proof {
            BindProof::Secret(_) => None,
            BindProof::AppPassword { user, .. } | BindProof::AccountPassword { user, .. } => Some(user),
        }
    }

    /// The DN, in normalized form.
    pub fn dn(&self) -> String {
        DnBuilder::for_app(&self.app).dn(&self.position)
    }

    /// Checks that the binding is still valid, and returns its app.
    ///
    /// # Errors
    /// The result of every operation on the connection until its next bind.
    pub fn recheck<'a>(&self, view: &'a View, now: Wall) -> Result<&'a Client, LdapResult> {
        let ended =
            ResultCode::InsufficientAccessRights.with_message("the credentials are no longer valid: bind again");
        let client = match self.check_validity(view, now) {
            Err(BindFault::Unavailable) => return Err(LdapResult::UNAVAILABLE),
            Ok(client) => client,
            Err(_) => return Err(ended),
        };
        // An app that synchronizes would take an empty list for the deletion of all its users.
        for rule in view.app_rules(&self.app) {
            let Some(groups) = &rule.ok_or(LdapResult::UNAVAILABLE)?.groups else { continue };
            if groups.is_empty() {
                return Err(ResultCode::UnwillingToPerform.with_message("an administrator has disabled this app"));
            }
            if groups.iter().all(|group| view.get::<Group>(group).is_none()) {
                let problem = "none of the groups in this app's access rule exists: create one, or change the rule";
                return Err(ResultCode::UnwillingToPerform.with_message(problem));
            }
        }
        Ok(client)
    }

    fn check_validity<'a>(&self, view: &'a View, now: Wall) -> Result<&'a Client, BindFault> {
        view.check(self, now).map_err(|rejection| match rejection {
            CredentialRejection::Unavailable => BindFault::Unavailable,
            _ => BindFault::Login(LoginFault::TooLate),
        })?;
        let app = self.app.as_str();
        let client = view.app_using(AppProtocol::Ldap, app).filter(|client| client.creation == self.app_creation_id);
        let client = client.ok_or(BindFault::UnknownName)?;
        match &self.proof {
            BindProof::Secret(hash) if secret_matches(view.accepted_secrets(app), hash, now).into() => {}
            BindProof::Secret(_) => return Err(BindFault::WrongSecret),
            BindProof::AppPassword { user, password } => {
                view.check_app_password(app, user, password, now).map_err(BindFault::AppPassword)?;
            }
            BindProof::AccountPassword { user, .. } => {
                view.may_use_after(user, app, false).map_err(|reason| BindFault::Denied(user.clone(), reason))?;
            }
        }
        // A sign-in also accepts email addresses, former names and the directory's names. But an app takes the DN for
        // the user's identity, so it must be that of their entry.
        match &self.position {
            TreePosition::User(name) if find_user_by_name(view, client, name).as_ref() != self.user() => {
                Err(BindFault::UnknownName)
            }
            _ => Ok(client),
        }
    }
}

/// The key of the user whom an app knows by this normalized name. If the names of several users differ only in case,
/// the name belongs to the one who has it in normalized form, or else to none of them.
pub(super) fn find_user_by_name(view: &View, client: &Client, name: &str) -> Option<Arc<str>> {
    view.find_by_username(name)
        .filter(|key| normalize_name(view.name_for_app(Some(client), Namespace::Users, key)) == name)
}

/// Whether the DN with this user's name belongs to them, and not to a user whose name differs only in case.
pub(crate) fn has_own_dn(view: &View, client: &Client, user: &str) -> bool {
    let name = view.name_for_app(Some(client), Namespace::Users, user);
    let normalized = normalize_name(name);
    normalized == name || find_user_by_name(view, client, &normalized).as_deref() == Some(user)
}

fn missing_data_error(on: &Context<'_>, key: DataKey, fault: BindFault) -> EarlyExit<BindFault> {
    EarlyExit::Missing(on.state.newer_lookup(key), fault)
}

/// The password may have been created, or the access granted, on another node a moment ago.
fn app_password_error(on: &Context<'_>, app: &str, name: &str, denial: AppPasswordDenial) -> EarlyExit<BindFault> {
    let user = on.state.resolve_login_name(name);
    let wanted = on.state.app_access_lookup(&user, app);
    match denial {
        AppPasswordDenial::Denied(reason) => EarlyExit::Missing(wanted, BindFault::Denied(user, reason)),
        denial => EarlyExit::Missing(wanted, BindFault::AppPassword(denial)),
    }
}

/// Omits the proof, which is secret.
impl fmt::Debug for Binding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Binding").field("app", &self.app).field("position", &self.position).finish_non_exhaustive()
    }
}

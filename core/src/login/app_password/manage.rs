//! Creating and revoking app passwords.

use std::time::Duration;

use serde_json::json;
use zeroize::Zeroizing;

use super::{ParsedPassword, is_app_password};
use crate::compact::CollectTree;
use crate::config::MAX_APP_PASSWORDS;
use crate::fault::Invalid;
use crate::login::{AccountFault, LoginFault, Session};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Revocation};
use crate::state::{Activity, AppPassword, Client, DataKey, MAX_APP_PASSWORD_NAME_BYTES, View, WriteKind};
use crate::time::Wall;

/// The longest lifetime of an app password that expires.
pub const MAX_APP_PASSWORD_LIFETIME: Duration = Duration::from_secs(366 * 24 * 3600);
const MIN_LIFETIME: Duration = Duration::from_secs(60);
/// The length of a password's public ID in hexadecimal.
const ID_CHARS: usize = 16;

/// Creates an app password for the user of a session, who must have signed in recently with all their factors.
/// A second factor that a policy required the user to set up during that sign-in counts.
#[derive(Debug)]
pub struct CreateAppPassword {
    /// The user's session.
    pub session: Session,
    /// The ID of an LDAP or forward-auth app that the user may use.
    pub client: String,
    /// A name that none of the user's valid passwords for this app has.
    pub name: String,
    /// How long the password is valid: from one minute to 366 days. `None` if it never expires.
    pub lifetime: Option<Duration>,
}

/// A new app password. Only its hash is stored.
pub struct CreatedAppPassword {
    /// The public ID, which is unrelated to the password.
    pub id: String,
    /// The password, in groups of four letters.
    pub password: Zeroizing<String>,
}

/// Revokes app passwords of a user permanently. This needs no recent sign-in.
#[derive(Debug)]
pub struct RevokeAppPasswords {
    /// The user's key.
    pub user: String,
    /// The public ID of one password. `None` revokes all, including those that this node has not received.
    pub id: Option<String>,
}

impl View {
    /// The apps for which the user of a session can create an app password, by ID.
    pub fn apps_for_passwords<'a>(&'a self, session: &'a Session) -> impl Iterator<Item = (&'a str, &'a Client)> {
        let apps = self.all::<Client>("").filter(|(_, app)| app.accepts_app_passwords());
        let apps = apps.map(|(id, app)| (&**id, app));
        apps.filter(move |(id, _)| self.app_for_passwords(id).is_some() && session.may_use(self, id).is_ok())
    }

    fn is_app_password_valid(&self, user: &str, password: &AppPassword, now: Wall) -> bool {
        !self.is_app_password_revoked(user, password) && !self.has_app_password_expired(password, now)
    }
}

impl CreateAppPassword {
    fn check_app_access(&self, state: &View) -> Result<(), EarlyExit<AccountFault>> {
        let refusal = || Invalid::new("app", "choose an app that you can use and that accepts app passwords").into();
        if state.app_for_passwords(&self.client).is_none() {
            // The app may have just been created on another node, so peers are queried before the request is
            // rejected.
            return Err(EarlyExit::Missing(state.newer_lookup(DataKey::Client(self.client.clone())), refusal()));
        }
        let denied = |_| EarlyExit::Missing(state.app_access_lookup(&self.session.user, &self.client), refusal());
        self.session.may_use(state, &self.client).map_err(denied)
    }

    fn validate_request(&self, state: &View, now: Wall) -> Result<(), Invalid> {
        let (user, name) = (&self.session.user, self.name.trim());
        if !is_valid_name(name) {
            return Err(Invalid::new("name", "enter a short name, such as the device that will use the password"));
        }
        if self.lifetime.is_some_and(|lifetime| !(MIN_LIFETIME..=MAX_APP_PASSWORD_LIFETIME).contains(&lifetime)) {
            return Err(Invalid::new("expires_in", "an app password's lifetime must be from 1 minute to 366 days"));
        }
        let stored = state.stored_app_passwords(user).map(|(_, password)| password);
        let valid: Vec<_> = stored.filter(|password| state.is_app_password_valid(user, password, now)).collect();
        if valid.iter().any(|password| password.client == self.client && password.name == name) {
            return Err(Invalid::new("name", "you already have a password with this name for this app"));
        }
        if valid.len() >= MAX_APP_PASSWORDS {
            let problem = format!("you already have {MAX_APP_PASSWORDS} app passwords: revoke one first");
            return Err(Invalid::new("passwords", problem));
        }
        Ok(())
    }
}

/// Names are shown to administrators, so a name must not contain a password that was pasted by mistake.
fn is_valid_name(name: &str) -> bool {
    (1..=MAX_APP_PASSWORD_NAME_BYTES).contains(&name.len())
        && !is_app_password(name)
        && !name.split(|char: char| char != '-' && !char.is_ascii_alphabetic()).any(is_app_password)
}

fn removal_change(user: &str, id: &str) -> Change {
    Change::remove::<AppPassword>(&AppPassword::cell_id(user, id))
}

fn password_audit_details(name: &str, client: &str) -> AuditDetails {
    [("name", name), ("app", client)].into_iter().map(|(key, value)| (key.to_owned(), json!(value))).collect_tree()
}

impl Decision for CreateAppPassword {
    type Value = CreatedAppPassword;
    type Fault = AccountFault;

    const NAME: &'static str = "create_app_password";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let name = self.name.trim();
        let client = before.get::<Client>(&self.client).map_or("", |_| &self.client);
        // An invalid name may contain a pasted password, which must not reach the audit log.
        let mut details = password_audit_details(if is_valid_name(name) { name } else { "" }, client);
        details.extend(self.lifetime.map(|lifetime| ("expires_in".to_owned(), json!(lifetime.as_secs()))));
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<CreatedAppPassword, AccountFault> {
        let (state, now, Session { user, sub, .. }) = (on.state, on.now.wall, &self.session);
        if !state.may(Activity::Validate) {
            return Err(LoginFault::NotReady.into());
        }
        self.session.require_recent_sign_in(on)?;
        self.check_app_access(state)?;
        self.validate_request(state, now)?;
        let letters = ParsedPassword::generate(&on.idempotent_bytes("app password", user));
        let record = AppPassword {
            name: self.name.trim().to_owned(),
            hash: letters.hash(*sub),
            sub: *sub,
            client: self.client.clone(),
            created: now,
            expires: self.lifetime.map(|lifetime| now.after(lifetime)),
            is_mfa: state.counts_as_two_factors(user, self.session.is_mfa()),
            marks: state.revocation_marks(user, &self.client),
        };
        let id = format!("{:016x}", u64::from_be_bytes(*on.idempotent_bytes("app password ID", user)));
        let mut changes = vec![Change::put(AppPassword::cell_id(user, &id), &record)?];
        // This keeps the number of a user's records within the limit.
        // An expired password is therefore listed until it is revoked or the user creates another.
        let invalid =
            state.stored_app_passwords(user).filter(|(_, one)| !state.is_app_password_valid(user, one, now));
        changes.extend(invalid.map(|(id, _)| removal_change(user, id)));
        Ok((CreatedAppPassword { id, password: letters.format_in_groups() }, changes))
    }
}

impl Decision for RevokeAppPasswords {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "revoke_app_passwords";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let Some(id) = &self.id else { return [("all".to_owned(), json!(true))].into_iter().collect_tree() };
        let password = before.get::<AppPassword>(&AppPassword::cell_id(&self.user, id));
        password.map(|password| password_audit_details(&password.name, &password.client)).unwrap_or_default()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, user) = (on.state, self.user.as_str());
        if state.user(user).is_none() {
            return Err(EarlyExit::Missing(
                state.newer_lookup(DataKey::User(user.into())),
                Refusal::not_found("user", user),
            ));
        }
        let Some(id) = &self.id else {
            let removals = state.stored_app_passwords(user).map(|(id, _)| removal_change(user, id));
            // The revocation also covers passwords that were created on other nodes and have not replicated here yet.
            return Ok((
                (),
                Change::revoke(Revocation::AppPasswords(user), state).into_iter().chain(removals).collect(),
            ));
        };
        // The text may be the password itself, which must not reach the audit log.
        if id.len() != ID_CHARS || !id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(Refusal::invalid("id", "an app password's ID consists of 16 hexadecimal digits").into());
        }
        let cell = AppPassword::cell_id(user, id);
        match state.get::<AppPassword>(&cell) {
            Some(_) => Ok(((), vec![removal_change(user, id)])),
            None => Err(EarlyExit::Missing(
                state.newer_lookup(DataKey::AppPassword(cell)),
                Refusal::not_found("app password", id),
            )),
        }
    }
}

/// Prints only the ID.
impl std::fmt::Debug for CreatedAppPassword {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CreatedAppPassword").field("id", &self.id).finish_non_exhaustive()
    }
}

//! Self-service changes to a user's credentials: password, authenticator app, passkeys and recovery codes.
//!
//! A change requires a recent sign-in with all factors. Every change except adding a passkey revokes the user's
//! sessions and tokens, and the browser that made it receives a new session.

use data_encoding::BASE32_NOPAD;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::enrolment;
use super::passkey::{self, Ceremony};
use super::password::{IssuedSession, LoginFault};
use super::session::{self, Session};
use super::totp_setup::{AuthenticatorSetup, began_in_session, begin_totp_setup, confirm_totp_setup};
use super::webauthn::{self, PublicKeyCredential, RegisteredCredential};
use crate::fault::{Invalid, Message};
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Receipt, Revocation, Work};
use crate::state::{
    Authenticator, Credential, CredentialRejection, ImportedPassword, MAX_PASSKEYS, Passkey, RecoveryCodes,
    ResetCounts, Sub, UpstreamIdentity, View,
};
use crate::time::Wall;

/// After a sign-in, a user may change their password and factors for this long.
const RECENT_SIGN_IN_MS: u64 = 5 * 60 * 1000;
/// The minimum length of a password that a user chooses, unless a policy raises it.
pub const MIN_PASSWORD_CHARS: usize = 12;
/// The number of recovery codes in a set.
const RECOVERY_CODE_COUNT: usize = 8;
/// Random bytes of a recovery code.
const RECOVERY_CODE_BYTES: usize = 10;

/// The reason why an account change was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum AccountFault {
    /// The sign-in is too old, or was made without the second factor.
    SignInAgain,
    /// The grace period for setting up a required second factor has ended, or the user's factors were reset.
    LinkRequired,
    /// A field has an invalid value.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// A code or a passkey was not accepted, or this node is not ready.
    #[error(transparent)]
    Login(#[from] LoginFault),
}

impl AccountFault {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            AccountFault::SignInAgain => Message::new(
                "account_reauthentication_required",
                "sign in again to make this change, with your second factor if you have one",
                &[],
            ),
            AccountFault::LinkRequired => Message::new(
                "enrollment_link_required",
                "setting up a second factor requires a link from an administrator",
                &[],
            ),
            AccountFault::Invalid(inner) => inner.message(),
            AccountFault::Login(inner) => inner.message(),
        }
    }
}

/// Sets a new password.
pub struct ChangePassword {
    /// The session of the user.
    pub session: Session,
    /// The new password, as it was typed.
    pub password: Zeroizing<String>,
}

/// Generates a TOTP secret. Nothing is stored until [`ConfirmAuthenticator`].
pub struct SetUpAuthenticator {
    /// The session of the user.
    pub session: Session,
}

/// Stores an authenticator app after verifying its first code.
pub struct ConfirmAuthenticator {
    /// The session of the user.
    pub session: Session,
    /// [`AuthenticatorSetup::hidden`].
    pub hidden: Zeroizing<String>,
    /// The code that the authenticator app shows.
    pub code: String,
}

/// Replaces the user's recovery codes. Afterward, a password alone is not enough to sign in.
pub struct NewRecoveryCodes {
    /// The session of the user.
    pub session: Session,
}

/// Turns the second factor off: removes the authenticator app and the recovery codes.
pub struct DisableSecondFactor {
    /// The session of the user.
    pub session: Session,
}

/// Returns the options with which a browser creates a passkey. Nothing is stored until [`AddPasskey`].
pub struct BeginPasskeyRegistration {
    /// The session of the user.
    pub session: Session,
}

/// Adds a passkey that a browser made. Other sessions continue, because the methods that opened them are still valid.
pub struct AddPasskey {
    /// The session of the user.
    pub session: Session,
    /// The user's name for the passkey.
    pub name: String,
    /// The browser's WebAuthn response.
    pub answer: PublicKeyCredential,
}

/// Removes a passkey.
pub struct RemovePasskey {
    /// The session of the user.
    pub session: Session,
    /// Its credential id.
    pub credential: Vec<u8>,
}

/// Unlinks an upstream account, so that it can no longer sign this user in, and withdraws the groups that its
/// provider has granted.
pub struct UnlinkUpstream {
    /// The session of the user.
    pub session: Session,
    /// The id of the account.
    pub account: String,
}

/// Opens a new session for a browser whose user has just changed something, which ended the former one. It does not
/// validate the former session, so it is for this purpose only.
pub struct ReissueSession {
    /// The former session.
    pub session: Session,
    /// The receipt of the change. A revocation after that change also applies to the new session.
    pub receipt: Receipt,
}

/// Like [`ReissueSession`], for a caller that rules out any other request since the change.
pub struct ContinueSession {
    /// The former session.
    pub session: Session,
}

/// Plaintext recovery codes, which are shown to the user once.
pub type PlainRecoveryCodes = Vec<Zeroizing<String>>;

impl From<Invalid> for EarlyExit<AccountFault> {
    fn from(invalid: Invalid) -> EarlyExit<AccountFault> {
        EarlyExit::Refused(invalid.into())
    }
}

impl From<LoginFault> for EarlyExit<AccountFault> {
    fn from(fault: LoginFault) -> EarlyExit<AccountFault> {
        EarlyExit::Refused(fault.into())
    }
}

impl Session {
    /// Whether the user may change their factors and password in this session now.
    pub fn may_change(&self, state: &View, now: Wall) -> bool {
        self.can_be_fresh()
            && self.has_all_factors(state)
            && now.0 < self.authenticated.0.saturating_add(RECENT_SIGN_IN_MS)
    }

    /// Whether the user presented a second factor at this sign-in, or has none.
    pub(super) fn has_all_factors(&self, state: &View) -> bool {
        self.is_mfa() || !state.asks_second_factor(&self.user)
    }

    /// Validates the session again: on the newest state it may have ended.
    pub(super) fn revalidate(&self, on: &Context<'_>) -> Result<(), AccountFault> {
        match on.state.check(self, on.now.wall) {
            Ok(()) if !self.is_only_for_link() && !on.state.lacks_exposure_record(&self.user, self.is_exposed) => {
                Ok(())
            }
            Err(CredentialRejection::Unavailable) => Err(LoginFault::NotReady.into()),
            Ok(()) | Err(_) => Err(AccountFault::SignInAgain),
        }
    }

    /// Checks that the session is still valid, and recent enough to change the user's credentials.
    pub(super) fn require_recent_sign_in(&self, on: &Context<'_>) -> Result<(), AccountFault> {
        self.revalidate(on)?;
        let is_recent = self.may_change(on.state, on.now.wall);
        if is_recent { Ok(()) } else { Err(AccountFault::SignInAgain) }
    }

    /// Refuses a first factor that a policy requires: only an enrolment may add it.
    fn require_enrolled(&self, state: &View) -> Result<(), AccountFault> {
        if state.must_enrol(&self.user) { Err(AccountFault::SignInAgain) } else { Ok(()) }
    }

    /// Like [`Session::with_revocation`], for changes that set up a second factor, which may be the user's first.
    fn with_factor_revocation(&self, on: &Context<'_>, mut changes: Vec<Change>) -> Vec<Change> {
        if on.state.has_second_factor(&self.user) {
            return self.with_revocation(on, changes);
        }
        changes.extend(Change::revoke(Revocation::FirstFactor(&self.user), on.state));
        changes
    }

    /// Appends the changes that revoke all of the user's sessions and tokens.
    pub(super) fn with_revocation(&self, on: &Context<'_>, mut changes: Vec<Change>) -> Vec<Change> {
        let revocations = Change::revoke(Revocation::User(&self.user), on.state);
        changes.extend(revocations);
        changes
    }
}

/// Refuses to remove `field` if the user could not sign in without it.
fn check_not_last_method(state: &View, user: &str, field: &'static str) -> Result<(), Invalid> {
    let is_configured =
        |account: &UpstreamIdentity| state.upstreams().any(|upstream| upstream.account_issuer() == account.issuer);
    // A linked account is no sign-in method once its provider has been removed from the configuration.
    let accounts = state.upstream_identities(user).into_iter().filter(|(_, account)| is_configured(account));
    let has_password = |one: &Credential| !one.is_in_directory() || state.directory().is_some();
    if state.usable_passkeys(user).len() + accounts.count() > 1 || state.credential(user).is_some_and(has_password) {
        return Ok(());
    }
    Err(Invalid::new(field, "you cannot remove your only sign-in method: set a password or add a passkey first"))
}

/// Refuses to remove a user's last second factor while a policy requires one.
fn check_factor_removable(state: &View, user: &str, field: &'static str) -> Result<(), Invalid> {
    let problem = "two-factor authentication is required for your account, so you must keep a second factor";
    if state.requires_two_factors(user) { Err(Invalid::new(field, problem)) } else { Ok(()) }
}

impl Decision for ChangePassword {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "change_password";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        set_password(on, &self.session, &self.password)
    }
}

/// Sets a new password for the owner of a session.
pub(super) fn set_password(
    on: &Context<'_>,
    session: &Session,
    password: &Zeroizing<String>,
) -> DecisionResult<(), AccountFault> {
    session.require_recent_sign_in(on)?;
    if on.state.credential(&session.user).is_some_and(Credential::is_in_directory) {
        let problem = "your password is managed by your organization's directory: change it there";
        return Err(Invalid::new("password", problem).into());
    }
    let user = on.state.user(&session.user).ok_or(AccountFault::SignInAgain)?;
    on.state.check_new_password(&session.user, user.profile, password).map_err(Invalid::from)?;
    // Password hashing is slow, so it runs as blocking work. The request is then evaluated again with the result.
    let hash = on
        .known
        .new_password_hash()
        .ok_or_else(|| EarlyExit::Work(Work::HashPassword { password: password.clone() }))?;
    let credential = Credential::replacement(hash.to_owned(), on.now.wall, session.sub);
    let put = Change::put(session.user.as_str(), &credential)?;
    let imported = Change::remove_if_present::<ImportedPassword>(on.state, &session.user);
    Ok(((), session.with_revocation(on, std::iter::once(put).chain(imported).collect())))
}

impl Decision for SetUpAuthenticator {
    type Value = AuthenticatorSetup;
    type Fault = AccountFault;

    const NAME: &'static str = "set_up_authenticator";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<AuthenticatorSetup, AccountFault> {
        self.session.require_recent_sign_in(on)?;
        Ok((begin_totp_setup(on, &self.session.user, self.session.sub, Some(self.session.sid))?, Vec::new()))
    }
}

impl Decision for ConfirmAuthenticator {
    /// Recovery codes, if the user had none.
    type Value = PlainRecoveryCodes;
    type Fault = AccountFault;

    const NAME: &'static str = "new_authenticator";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<PlainRecoveryCodes, AccountFault> {
        // Installing an authenticator app takes time, so a sign-in that was recent at the start of the setup suffices.
        if began_in_session(on, &self.hidden, &self.session) && self.session.has_all_factors(on.state) {
            self.session.revalidate(on)?;
        } else {
            self.session.require_recent_sign_in(on)?;
        }
        self.session.require_enrolled(on.state)?;

        let Session { user, sub, .. } = &self.session;
        let (app, used) = confirm_totp_setup(on, user, *sub, &self.hidden, &self.code)?;
        let put = Change::put(user.as_str(), &app)?;
        let mut changes = self.session.with_factor_revocation(on, vec![put, used]);
        changes.extend(on.state.totp_key_cell(user).map(Change::Remove));
        let has_codes = on.state.recovery_codes(user).is_some_and(|codes| !codes.is_empty());
        let codes = if has_codes { Vec::new() } else { replace_recovery_codes(on, &self.session, &mut changes)? };
        Ok((codes, changes))
    }
}

/// Replaces a user's recovery codes.
fn replace_recovery_codes(
    on: &Context<'_>,
    session: &Session,
    changes: &mut Vec<Change>,
) -> Result<PlainRecoveryCodes, Invalid> {
    let Session { user, sub, .. } = session;
    store_recovery_codes(on, user, *sub, Some(on.state.known_resets(user, *sub)), changes)
}

/// Creates recovery codes that record these resets, and adds the change that stores them.
pub(super) fn store_recovery_codes(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    resets: Option<ResetCounts>,
    changes: &mut Vec<Change>,
) -> Result<PlainRecoveryCodes, Invalid> {
    let generate = |index: usize| {
        let bytes: Zeroizing<[u8; RECOVERY_CODE_BYTES]> =
            on.idempotent_bytes("recovery code", &format!("{sub}/{index}"));
        Zeroizing::new(BASE32_NOPAD.encode(&*bytes).to_ascii_lowercase())
    };
    let codes: PlainRecoveryCodes = (0..RECOVERY_CODE_COUNT).map(generate).collect();
    let hashes = codes.iter().map(|code| RecoveryCodes::hash(sub, code).into()).collect();
    changes.push(Change::put(user, &RecoveryCodes { sub, hashes, resets })?);
    let grouped = |code: &Zeroizing<String>| {
        let groups: Vec<&str> = (0..code.len()).step_by(4).map(|at| &code[at..at + 4]).collect();
        Zeroizing::new(groups.join("-"))
    };
    Ok(codes.iter().map(grouped).collect())
}

impl Decision for NewRecoveryCodes {
    type Value = PlainRecoveryCodes;
    type Fault = AccountFault;

    const NAME: &'static str = "new_recovery_codes";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<PlainRecoveryCodes, AccountFault> {
        self.session.require_recent_sign_in(on)?;
        let user = &self.session.user;
        if on.state.authenticator(user).is_none() && on.state.usable_passkeys(user).is_empty() {
            let problem = "recovery codes require a second factor: add an authenticator app or a passkey first";
            return Err(Invalid::new("codes", problem).into());
        }
        let mut changes = self.session.with_factor_revocation(on, Vec::new());
        Ok((replace_recovery_codes(on, &self.session, &mut changes)?, changes))
    }
}

impl Decision for DisableSecondFactor {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "stop_second_factor";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        self.session.require_recent_sign_in(on)?;
        let user = &self.session.user;
        check_factor_removable(on.state, user, "second_factor")?;
        let mut factors = vec![Change::remove::<Authenticator>(user), Change::remove::<RecoveryCodes>(user)];
        factors.extend(on.state.totp_key_cell(user).map(Change::Remove));
        Ok(((), self.session.with_revocation(on, factors)))
    }
}

impl Decision for BeginPasskeyRegistration {
    /// `PublicKeyCredentialCreationOptionsJSON` (Web Authentication Level 3, section 5.1.8).
    type Value = Value;
    type Fault = AccountFault;

    const NAME: &'static str = "new_passkey";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Value, AccountFault> {
        self.session.require_recent_sign_in(on)?;
        let Session { sid, user, sub, .. } = &self.session;
        Ok((passkey_options(on, user, *sub, sid)?, Vec::new()))
    }
}

/// The options for making a passkey, with a challenge that is bound to `binding`.
pub(super) fn passkey_options(on: &Context<'_>, user: &str, sub: Sub, binding: &[u8]) -> Result<Value, LoginFault> {
    let party = passkey::relying_party(on)?;
    let name = on.state.user(user).and_then(|user| user.profile.name.as_deref());
    let username = on.state.user_name(user);
    Ok(json!({
        "rp": { "id": party.id, "name": party.id },
        "user": { "id": passkey::base64url(&sub.0), "name": username, "displayName": name.unwrap_or(username) },
        "challenge": *passkey::create_challenge(on, Ceremony::Register, binding)?,
        "pubKeyCredParams": webauthn::ALGORITHMS.map(|number| json!({ "type": "public-key", "alg": number })),
        "timeout": RECENT_SIGN_IN_MS,
        "excludeCredentials": passkey::credential_descriptors(&on.state.usable_passkeys(user)),
        "authenticatorSelection": { "residentKey": "preferred", "userVerification": "preferred" },
        "attestation": "none",
    }))
}

impl Decision for AddPasskey {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "add_passkey";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        self.session.require_enrolled(on.state)?;
        self.register_passkey(on, on.state.must_enrol(&self.session.user)).map(|(_, changes)| ((), changes))
    }
}

impl AddPasskey {
    /// Verifies the browser's response, and stores the passkey. A first enrolment invalidates concurrent ones.
    pub(super) fn register_passkey(
        &self,
        on: &Context<'_>,
        is_first_enrolment: bool,
    ) -> DecisionResult<RegisteredCredential, AccountFault> {
        self.session.require_recent_sign_in(on)?;
        let Session { sid, user, sub, .. } = &self.session;
        let (registration, mut passkey, consumed) = verify_passkey(on, user, *sub, sid, &self.name, &self.answer)?;
        let mut changes = vec![consumed];
        if is_first_enrolment {
            passkey.resets = enrolment::record_enrolment(on, user, *sub, &mut changes)?;
        }
        store_passkey(&passkey, &mut changes)?;
        Ok((registration, changes))
    }
}

/// Verifies a browser's response to [`passkey_options`]. Returns the passkey, and the change that marks the challenge
/// as used.
pub(super) fn verify_passkey(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    binding: &[u8],
    name: &str,
    answer: &PublicKeyCredential,
) -> Result<(RegisteredCredential, Passkey, Change), EarlyExit<AccountFault>> {
    let consumed = passkey::consume_challenge(on, Ceremony::Register, binding, answer);
    let consumed = consumed.map_err(|stop| stop.map(AccountFault::from))?;
    let party = passkey::relying_party(on)?;
    let registration = party.verify_registration(answer).map_err(LoginFault::Passkey)?;
    if on.state.passkeys(user).len() >= MAX_PASSKEYS {
        let problem = format!("you can have at most {MAX_PASSKEYS} passkeys: remove one first");
        return Err(Invalid::new("passkeys", problem).into());
    }
    // Web Authentication, section 7.1 rejects a credential ID that is already registered, for any user.
    if on.state.passkey(&answer.id).is_some() {
        return Err(LoginFault::Passkey("it is already registered").into());
    }
    if on.crypto.jws_verifier(&registration.key).is_none() {
        return Err(LoginFault::Passkey("its public key is invalid").into());
    }
    let name = if name.trim().is_empty() { "Passkey" } else { name.trim() };
    // Transports are only hints. Part of a list could hide the one that works, so an invalid list is dropped whole.
    let transports = answer.response.transports.clone();
    let transports = transports.filter(|list| !list.is_empty() && Passkey::check_transports(list).is_ok());
    let passkey = Passkey {
        owner: user.to_owned(),
        sub,
        credential: answer.id.clone(),
        key: registration.key.clone(),
        name: name.to_owned(),
        added: on.now.wall,
        is_synced: registration.is_synced,
        resets: Some(on.state.known_resets(user, sub)),
        rp_id: Some(party.id),
        transports,
    };
    Ok((registration, passkey, consumed))
}

/// Adds the changes that store a passkey, in place of any others to the same cells.
pub(super) fn store_passkey(passkey: &Passkey, changes: &mut Vec<Change>) -> Result<(), Invalid> {
    for cell in passkey.cells() {
        changes.retain(|change| change.cell() != Some(&cell));
        changes.push(Change::put(cell.id, passkey)?);
    }
    Ok(())
}

impl Decision for RemovePasskey {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "remove_passkey";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        self.session.require_recent_sign_in(on)?;
        let user = &self.session.user;
        let own = on.state.passkeys(user);
        let Some(passkey) = own.iter().find(|passkey| passkey.credential == self.credential) else {
            // A repeated removal succeeds, without revoking the user's sessions again.
            return Ok(((), Vec::new()));
        };
        let mut changes = self.session.with_revocation(on, Vec::new());
        changes.extend(passkey.cells().map(Change::Remove));
        let handles = on.state.passkey_handle_cells(&Passkey::id(user, &passkey.credential));
        changes.extend(handles.into_iter().map(Change::Remove));
        // Removing a passkey that belongs to another host name must not turn two-factor authentication off.
        if !on.state.is_usable_passkey(passkey) {
            return Ok(((), changes));
        }
        check_not_last_method(on.state, user, "passkey")?;
        // Recovery codes alone are not a second factor. They are removed with the last passkey, unless the user has
        // an authenticator app.
        if on.state.usable_passkeys(user).len() == 1 && on.state.authenticator(user).is_none() {
            check_factor_removable(on.state, user, "passkey")?;
            changes.push(Change::remove::<RecoveryCodes>(user));
        }
        Ok(((), changes))
    }
}

impl Decision for UnlinkUpstream {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "untie_upstream";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        self.session.require_recent_sign_in(on)?;
        let user = &self.session.user;
        let own = on.state.upstream_identities(user);
        let Some((account, identity)) = own.iter().find(|(account, _)| *account == self.account) else {
            return Ok(((), Vec::new()));
        };
        check_not_last_method(on.state, user, "account")?;
        if on.state.depends_on_account(user, account) {
            let problem = Message::new(
                "unlink_creating_account",
                "your user was created by this account and depends on it, so you cannot unlink it",
                &[],
            );
            return Err(Invalid::with_message("account", problem).into());
        }
        let mut changes = self.session.with_revocation(on, Vec::new());
        changes.extend(unlink_changes(account, identity)?);
        Ok(((), changes))
    }
}

/// The changes that remove the link to an upstream account.
pub(crate) fn unlink_changes(id: &str, account: &UpstreamIdentity) -> Result<[Change; 2], Invalid> {
    let removed =
        UpstreamIdentity { is_removed: true, changes: account.changes.saturating_add(1), ..account.clone() };
    Ok([Change::put(id, &removed)?, Change::Remove(UpstreamIdentity::listing_cell_id(&account.user, id))])
}

impl Decision for ContinueSession {
    type Value = IssuedSession;
    type Fault = LoginFault;

    const NAME: &'static str = "continue_session";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<IssuedSession, LoginFault> {
        let receipt = Receipt { last_revocation: u64::MAX, ..Receipt::default() };
        ReissueSession { session: self.session.clone(), receipt }.evaluate(on)
    }
}

impl Decision for ReissueSession {
    type Value = IssuedSession;
    type Fault = LoginFault;

    const NAME: &'static str = "continue_session";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<IssuedSession, LoginFault> {
        let known = on.state.stamp_after_own_revocation(
            &self.session.user,
            &self.session.known,
            self.receipt.last_revocation,
        );
        let session = Session { sid: *on.crypto.bytes(), known, ..self.session.clone() };
        let cookie = session::encrypt_cookie(on, &session).ok_or(LoginFault::NotReady)?;
        Ok((IssuedSession { cookie, session }, Vec::new()))
    }
}

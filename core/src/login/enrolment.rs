//! Enrols a user in two-factor authentication when a policy requires it. After the first factor, the browser receives
//! an enrolment ticket instead of a session. The ticket has its own encryption label, so only the requests in this
//! module accept it.

use minicbor::{Decode, Encode};
use serde_json::Value;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::account::{self, AccountFault, PlainRecoveryCodes};
use super::link::enrolment::link_permits_enrolment;
use super::password::LoginFault;
use super::second_factor::{self, PendingLogin, Ticket};
use super::session::{OpenSession, Session, amr};
use super::totp_setup::{self, AuthenticatorSetup};
use super::webauthn::PublicKeyCredential;
use super::{encrypted, passkey};
use crate::fault::Invalid;
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Outcome, Revocation};
use crate::state::{
    Authenticator, CollectionValue, Enrolment, Enrolments, Passkey, PasskeyHandle, ResetCounts, Sub, TotpKey, View,
};

/// The lifetime of an enrolment ticket, which leaves time to install an authenticator app.
pub const ENROLMENT_TTL_MS: u64 = 15 * 60 * 1000;
const ENCRYPTION_LABEL: &[u8] = b"symbolon enrolment ticket v1";

/// The content of an enrolment ticket.
#[derive(Encode, Decode)]
pub(super) struct EnrolmentTicket {
    #[n(0)]
    pub pending_login: PendingLogin,
    /// Whether the sign-in began with an invitation or reset link from an administrator or the operator.
    #[n(1)]
    is_permitted_by_link: bool,
}

/// What a browser presents at each step of an enrolment.
#[derive(Clone)]
pub struct EnrolmentProof {
    /// The enrolment ticket.
    pub ticket: Zeroizing<String>,
    /// The value of an enrolment link that the browser has opened.
    pub link: Option<Zeroizing<String>>,
}

/// Asks whose enrolment ticket this is, and whether they can proceed.
pub struct ReadEnrolment(pub EnrolmentProof);

/// A user who has to set up a second factor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnrolmentStatus {
    /// The login name.
    pub user: String,
    /// Whether the user needs an enrolment link, and has not presented a valid one.
    pub needs_link: bool,
}

/// Creates a secret for an authenticator app. Nothing changes before [`Enrol`].
pub struct BeginAuthenticatorEnrolment(pub EnrolmentProof);

/// Creates the options with which a browser makes a passkey. Nothing changes before [`Enrol`].
pub struct BeginPasskeyEnrolment(pub EnrolmentProof);

/// Stores a user's first second factor with new recovery codes, and ends their sessions, tickets and links.
pub struct Enrol {
    /// The ticket and the link.
    pub proof: EnrolmentProof,
    /// [`EnrolmentStatus::user`].
    pub user: String,
    /// The factor.
    pub factor: FactorToEnrol,
}

/// The factor that a user sets up.
pub enum FactorToEnrol {
    /// An authenticator app.
    Authenticator {
        /// The encrypted setup state from [`AuthenticatorSetup::hidden`].
        hidden: Zeroizing<String>,
        /// The code that the app shows.
        code: String,
    },
    /// A passkey.
    Passkey {
        /// What the user calls it.
        name: String,
        /// The browser's response.
        answer: PublicKeyCredential,
    },
}

/// A completed enrolment.
pub struct EnrolmentResult {
    /// The session with which the browser continues, after [`ReissueSession`](super::ReissueSession).
    pub session: Session,
    /// The recovery codes.
    pub codes: PlainRecoveryCodes,
}

/// Exchanges a session that was opened just now, and does not meet the policies, for a ticket. That happens after a link
/// has set a password, and when a sign-in itself added the user to a group.
pub struct DemandSecondFactor {
    /// The new session.
    pub session: Session,
    /// [`LinkInfo::permits_enrolment`](super::LinkInfo::permits_enrolment), if the sign-in used a link.
    pub is_permitted: bool,
}

/// Exchanges the cookie of a recent sign-in for an enrolment ticket, if a policy has begun to apply to its user since.
#[derive(Debug)]
pub struct ResumeEnrolment(pub OpenSession);

impl EnrolmentTicket {
    pub(super) fn issue(on: &Context<'_>, first: PendingLogin, is_permitted: bool) -> Result<Ticket, LoginFault> {
        let ticket = EnrolmentTicket { pending_login: first, is_permitted_by_link: is_permitted };
        encrypted::encrypt_value(on, ENCRYPTION_LABEL, &ticket).map(Ticket).ok_or(LoginFault::NotReady)
    }

    fn decrypt_and_validate(on: &Context<'_>, ticket: &str) -> Result<EnrolmentTicket, EarlyExit<LoginFault>> {
        let ticket: EnrolmentTicket = second_factor::decrypt_ticket(on, ENCRYPTION_LABEL, ticket)?;
        ticket.pending_login.check_still_valid(on, ENROLMENT_TTL_MS)?;
        // Adding a factor requires a fresh sign-in.
        if ticket.pending_login.first_method == super::session::amr::KERBEROS {
            return Err(LoginFault::TooLate.into());
        }
        Ok(ticket)
    }
}

impl EnrolmentProof {
    /// The first factor, and whether a link is missing.
    fn verify_ticket_and_link(&self, on: &Context<'_>) -> Result<(PendingLogin, bool), EarlyExit<LoginFault>> {
        let EnrolmentTicket { pending_login: first, is_permitted_by_link: is_permitted } =
            EnrolmentTicket::decrypt_and_validate(on, &self.ticket)?;
        let enrolment = on.state.enrolment(&first.user, on.now.wall).ok_or(LoginFault::TooLate)?;
        let needs_link = match &self.link {
            _ if is_permitted || !Enrolment::needs_link(enrolment) => false,
            Some(link) => !link_permits_enrolment(on, link, first.sub)?,
            None => true,
        };
        Ok((first, needs_link))
    }

    fn check_may_enrol(&self, on: &Context<'_>) -> Result<PendingLogin, EarlyExit<AccountFault>> {
        match self.verify_ticket_and_link(on).map_err(|stop| stop.map(AccountFault::from))? {
            (_, true) => Err(AccountFault::LinkRequired.into()),
            (first, false) => Ok(first),
        }
    }

    /// What the challenge for a passkey is bound to.
    fn challenge_binding(&self) -> [u8; 32] {
        Sha256::digest(self.ticket.as_bytes()).into()
    }
}

/// Adds the changes that record a first enrolment, and returns what its factors must record. An enrolment counts as a
/// reset, so two concurrent ones invalidate each other's factors: either may be an attacker's.
pub(super) fn record_enrolment(
    on: &Context<'_>,
    user: &str,
    sub: Sub,
    changes: &mut Vec<Change>,
) -> Result<Option<ResetCounts>, Invalid> {
    let enrolments = on.state.incremented_enrolments(user, sub);
    let removed = [Passkey::COLLECTION, PasskeyHandle::COLLECTION, TotpKey::COLLECTION];
    let former = on.state.factor_cells(user).into_iter().filter(|cell| removed.contains(&cell.collection));
    changes.extend(former.map(Change::Remove));
    changes.push(Change::put(user, &enrolments)?);
    Ok(Some(enrolments.0.resets))
}

impl Decision for ReadEnrolment {
    type Value = EnrolmentStatus;
    type Fault = LoginFault;

    const NAME: &'static str = "read_enrolment";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<EnrolmentStatus, LoginFault> {
        let (PendingLogin { user, .. }, needs_link) = self.0.verify_ticket_and_link(on)?;
        Ok((EnrolmentStatus { user, needs_link }, Vec::new()))
    }
}

impl Decision for BeginAuthenticatorEnrolment {
    type Value = AuthenticatorSetup;
    type Fault = AccountFault;

    const NAME: &'static str = "begin_authenticator_enrolment";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<AuthenticatorSetup, AccountFault> {
        let PendingLogin { user, sub, .. } = self.0.check_may_enrol(on)?;
        Ok((totp_setup::begin_totp_setup(on, &user, sub, None)?, Vec::new()))
    }
}

impl Decision for BeginPasskeyEnrolment {
    /// The options for the browser, as [`NewPasskey`](super::NewPasskey) returns them.
    type Value = Value;
    type Fault = AccountFault;

    const NAME: &'static str = "begin_passkey_enrolment";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Value, AccountFault> {
        let PendingLogin { user, sub, .. } = self.0.check_may_enrol(on)?;
        Ok((account::passkey_options(on, &user, sub, &self.0.challenge_binding())?, Vec::new()))
    }
}

impl Decision for Enrol {
    type Value = EnrolmentResult;
    type Fault = AccountFault;

    const NAME: &'static str = "enroll";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<EnrolmentResult, AccountFault> {
        let PendingLogin { user, sub, first_method: first, .. } = self.proof.check_may_enrol(on)?;
        // The caller supplies the name that `subject` reports, so it must match the user in the ticket.
        if user != self.user {
            return Err(LoginFault::TooLate.into());
        }
        let mut changes = Vec::new();
        let resets = record_enrolment(on, &user, sub, &mut changes)?;
        let method = match &self.factor {
            FactorToEnrol::Authenticator { hidden, code } => {
                let (app, used) = totp_setup::confirm_totp_setup(on, &user, sub, hidden, code)?;
                changes.extend([Change::put(user.as_str(), &Authenticator { resets: resets.clone(), ..app })?, used]);
                amr::CODE
            }
            FactorToEnrol::Passkey { name, answer } => {
                let (registration, key, used) =
                    account::verify_passkey(on, &user, sub, &self.proof.challenge_binding(), name, answer)?;
                account::store_passkey(&Passkey { resets: resets.clone(), ..key }, &mut changes)?;
                changes.push(used);
                passkey::amr_value(registration.is_synced)
            }
        };
        let codes = account::store_recovery_codes(on, &user, sub, resets, &mut changes)?;
        // Existing sessions and tickets were obtained without the new factor.
        changes.extend(Change::revoke(Revocation::FirstFactor(&user), on.state));
        let session = second_factor::open_session(on, &user, sub, &[&first, method, amr::MFA])?.session;
        Ok((EnrolmentResult { session, codes }, changes))
    }
}

impl Decision for DemandSecondFactor {
    type Value = Ticket;
    type Fault = LoginFault;

    const NAME: &'static str = "demand_second_factor";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Ticket, LoginFault> {
        let Session { user, sub, amr, .. } = &self.session;
        on.state.check(&self.session, on.now.wall).map_err(second_factor::to_login_fault)?;
        let first = PendingLogin::new(on, user, *sub, amr.first().ok_or(LoginFault::TooLate)?);
        let first = PendingLogin { is_exposed: self.session.is_exposed.then_some(true), ..first };
        let ticket = match on.state.must_enrol(user) {
            true => EnrolmentTicket::issue(on, first, self.is_permitted),
            false => first.issue_ticket(on),
        };
        Ok((ticket?, Vec::new()))
    }
}

impl Decision for ResumeEnrolment {
    type Value = Ticket;
    type Fault = LoginFault;

    const NAME: &'static str = "resume_enrolment";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Ticket, LoginFault> {
        let Outcome::Done { answer: Ok(session), .. } = self.0.validate_without_policy(on) else {
            return Err(LoginFault::TooLate.into());
        };
        // A session with two factors shows that the user has enrolled on a node whose changes have not arrived yet.
        if session.is_mfa()
            || !on.state.must_enrol(&session.user)
            || !session.may_grant_privileges(on.state, on.now.wall)
        {
            return Err(LoginFault::TooLate.into());
        }
        DemandSecondFactor { session, is_permitted: false }.evaluate(on)
    }
}

/// Records that an invitation was accepted without a factor. That invalidates a passkey which the same invitation has
/// added on another node, because either use may be an attacker's.
pub(super) fn record_password_only(
    state: &View,
    user: &str,
    sub: Sub,
    changes: &mut Vec<Change>,
) -> Result<(), Invalid> {
    let has_enrolled = changes.iter().filter_map(Change::cell).any(|cell| cell.collection == Enrolments::COLLECTION);
    if has_enrolled || state.is_enrolled(user) || state.must_enrol(user) {
        return Ok(());
    }

    let mut enrolments = state.incremented_enrolments(user, sub);
    enrolments.0.is_password_only = Some(!state.has_factor_resets(user, sub));
    changes.push(Change::put(user, &enrolments)?);
    Ok(())
}

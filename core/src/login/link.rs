//! Invitation and password reset links.
//!
//! A link contains an encrypted payload, so any node can accept it without a stored record. It replaces only the
//! password, never a second factor. Every change made through a link writes the user's revocation mark,
//! which invalidates that link and all their others.

mod dependencies;
pub(super) mod enrolment;
mod forgot_password;
pub(super) mod owner;
pub(super) mod pending;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use self::dependencies::LinkDependencies;
use self::forgot_password::allows_self_reset;
pub use self::forgot_password::{ForgotPassword, ForgotPasswordForApp, ForgotPasswordMail, RequestedResetLink};
use super::account::{AccountFault, AddPasskey, BeginPasskeyRegistration, set_password};
use super::confirmation::check_confirmation;
use super::encrypted::{self, DecryptError};
use super::exposure::{self, CredentialChannel};
use super::passkey;
use super::password::LoginFault;
use super::second_factor::{self, FirstFactorResult, Ticket};
use super::session::{Session, amr};
use super::webauthn::PublicKeyCredential;
use crate::codec;
use crate::request::{
    Actor, Change, Context, Decision, DecisionResult, EarlyExit, LinkKind, Refusal, Revocation, SubjectParts,
};
use crate::state::{
    Activity, Credential, CredentialRejection, DataKey, Permission, Profile, RevocationMark, RevocationStamp, Sub,
    View, WriteVector,
};
use crate::time::Wall;

const ENCRYPTION_LABEL: &[u8] = b"symbolon way in by a link v1";
/// Both kinds of link can set a new password.
const PASSWORD_PURPOSES: [LinkPurpose; 2] = [LinkPurpose::Invitation, LinkPurpose::Reset];
const DAY_MS: u64 = 24 * 3600 * 1000;
/// Until a link reaches this age, its creator's administrator role may not have replicated to this node yet.
const REPLICATION_GRACE_MS: u64 = 60 * 1000;

/// What a link is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum LinkPurpose {
    /// An invitation, with which a user signs in for the first time.
    #[n(0)]
    Invitation,
    /// A password reset.
    #[n(1)]
    Reset,
}

/// A newly created link.
pub struct Link {
    /// The URL that the user opens. It is under the issuer URL, and ends with the encrypted payload.
    pub address: Zeroizing<String>,
    /// When the link expires, unless it is used first.
    pub expires: Wall,
    /// Whether the link must not be sent while [`View::lesser_role_may_read_mail`], because it sets trusted credentials.
    pub needs_trusted_mail: bool,
}

/// The encrypted content of a link.
#[derive(Clone, Encode, Decode)]
struct LinkPayload {
    #[n(0)]
    user: String,
    #[n(1)]
    sub: Sub,
    #[n(2)]
    purpose: LinkPurpose,
    #[n(3)]
    created: Wall,
    #[n(4)]
    creator: LinkCreator,
    /// The stamp for [`RevocationMark::of_user`].
    #[n(5)]
    stamp: [ByteVec; 2],
    /// The only address to which the link was mailed, or `None` if its creator delivers it.
    #[n(6)]
    mailed_to: Option<String>,
    /// `None` in links from older builds.
    #[n(7)]
    dependencies: Option<LinkDependencies>,
    /// The client ID of the app to which the user was signing in when they requested the link.
    #[n(8)]
    app: Option<String>,
}

/// Who made a link.
#[derive(Clone, Encode, Decode)]
enum LinkCreator {
    /// The operator of a node.
    #[n(0)]
    Operator,
    /// An administrator or a member of the help desk.
    #[n(1)]
    User {
        #[n(0)]
        user: String,
        #[n(1)]
        sub: Sub,
    },
    /// An unauthenticated request from the "Forgot your password?" page.
    #[n(2)]
    SelfService,
}

/// Makes a link for a user. It changes nothing.
#[derive(Debug)]
pub struct MakeLink {
    /// The login name.
    pub user: String,
    /// What it is for.
    pub purpose: LinkPurpose,
    /// Who makes the link: the operator, an administrator, a helper, or an API token.
    pub maker: Actor,
}

/// Creates a link that is only mailed to the user, and not shown to its creator. Using the link proves control of the
/// address, which is then marked as verified.
#[derive(Debug)]
pub struct MakeMailedLink {
    /// The link's user, purpose and creator.
    pub like: MakeLink,
    /// The user's email address.
    pub address: String,
}

/// Asks which user a link is for. The link stays valid.
pub struct ReadLink {
    /// The encrypted payload from the link's URL.
    pub link: Zeroizing<String>,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
}

/// The details of a valid link.
#[derive(Debug)]
pub struct LinkInfo {
    /// The login name.
    pub user: String,
    /// What it is for.
    pub purpose: LinkPurpose,
    /// When the link expires.
    pub expires: Wall,
    /// The ticket for the second factor, if the user has to present that factor first. It leads to a session that
    /// [is only for the link](Session::is_only_for_link).
    pub ticket: Option<Ticket>,
    /// The client ID of the app to which the user was signing in when they requested the link.
    pub app: Option<String>,
    /// Whether the link lets its user set up a required second factor after the grace period or a reset.
    pub permits_enrolment: bool,
}

/// Sets a new password through a link.
pub struct SetPasswordByLink {
    /// The encrypted payload from the link's URL.
    pub link: Zeroizing<String>,
    /// [`LinkInfo::user`].
    pub user: String,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
    /// The new password, as it was typed.
    pub password: Zeroizing<String>,
}

/// Starts registering a passkey instead of a password. Only an invitation allows this, because a passkey added
/// through a stolen reset link would survive the next password change. Nothing is stored until [`AddPasskeyByLink`].
pub struct NewPasskeyByLink {
    /// The encrypted payload from the link's URL.
    pub link: Zeroizing<String>,
    /// [`LinkInfo::user`].
    pub user: String,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
}

/// Stores a passkey created through an invitation link. User verification is required, because the passkey will be
/// the user's only factor.
pub struct AddPasskeyByLink {
    /// The encrypted payload from the link's URL.
    pub link: Zeroizing<String>,
    /// [`LinkInfo::user`].
    pub user: String,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
    /// The user's name for the passkey.
    pub name: String,
    /// The browser's WebAuthn response.
    pub answer: PublicKeyCredential,
}

/// The reason why a link was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkFault {
    /// The link was not made by this cluster, or is incomplete.
    #[error("the link is incomplete or no longer valid")]
    Damaged,
    /// The link has expired.
    #[error("the link has expired")]
    Ended,
    /// The link was already used, or an account change invalidated it.
    #[error("the link has already been used or was invalidated by an account change")]
    Void,
    /// The user must present a second factor first.
    #[error("complete two-factor authentication first")]
    SecondFactorFirst,
    /// This node does not yet have the state that it needs to check the link.
    #[error("this node is not ready")]
    NotReady,
    /// The sign-in, the new password or the passkey is refused.
    #[error(transparent)]
    Account(AccountFault),
}

impl LinkPurpose {
    /// How long a link with this purpose is valid.
    pub fn ttl_ms(self) -> u64 {
        match self {
            LinkPurpose::Invitation => 7 * DAY_MS,
            LinkPurpose::Reset => DAY_MS,
        }
    }
}

impl LinkPayload {
    /// Creates the payload of a link, and records the stamp and other state on which its validity depends.
    fn new(
        on: &Context<'_>,
        user: &str,
        sub: Sub,
        purpose: LinkPurpose,
        creator: LinkCreator,
        mailed_to: Option<&str>,
    ) -> LinkPayload {
        let stamp = RevocationMark::of_user(user).map(|mark| on.state.encoded_stamp(mark));
        let (user, mailed_to) = (user.to_owned(), mailed_to.map(str::to_owned));
        let mut payload = LinkPayload {
            user,
            sub,
            purpose,
            created: on.now.wall,
            creator,
            stamp,
            mailed_to,
            dependencies: None,
            app: None,
        };
        payload.dependencies = Some(LinkDependencies::for_payload(on.state, &payload));
        payload
    }

    /// Encrypts the payload into a URL. Returns `None` while there is no wrapping key.
    fn encrypt(&self, on: &Context<'_>) -> Option<Link> {
        let (value, issuer) = (encrypted::encrypt_value(on, ENCRYPTION_LABEL, self)?, &on.state.config.issuer);
        let address = format!("{}/ui/link/{}", issuer.trim_end_matches('/'), *value);
        Some(Link {
            address: address.into(),
            expires: self.expires_at(),
            needs_trusted_mail: !self.was_sent_by_untrusted_mail(),
        })
    }

    fn expires_at(&self) -> Wall {
        Wall(self.created.0.saturating_add(self.purpose.ttl_ms()))
    }

    /// A session id that is derived from the link, so it is the same in each step. The challenge for a passkey is bound
    /// to it.
    fn session_id(&self) -> [u8; 16] {
        // These fields are not part of the ID, so that a link keeps the ID that earlier releases derived for it.
        let compatible = LinkPayload { mailed_to: None, dependencies: None, app: None, ..self.clone() };
        let hash = Sha256::digest(codec::to_cbor(&compatible));
        std::array::from_fn(|at| hash[at])
    }

    fn stamp(&self) -> RevocationStamp {
        RevocationStamp(self.stamp.iter().map(|names| WriteVector::from_bytes(names).unwrap_or_default()).collect())
    }

    /// Decrypts a link, and validates it against the current state.
    fn decrypt_and_validate(on: &Context<'_>, link: &str) -> Result<LinkPayload, EarlyExit<LinkFault>> {
        LinkPayload::decrypt_and_validate_as(on, ENCRYPTION_LABEL, link)
    }

    fn decrypt_and_validate_as(
        on: &Context<'_>,
        label: &[u8],
        link: &str,
    ) -> Result<LinkPayload, EarlyExit<LinkFault>> {
        let view = on.state;
        if !view.may(Activity::Validate) {
            return Err(LinkFault::NotReady.into());
        }
        let payload: LinkPayload = encrypted::decrypt_value(on, label, link).map_err(|fault| match fault {
            DecryptError::Invalid => LinkFault::Damaged.into(),
            DecryptError::Missing(key) => EarlyExit::Missing(view.newer_lookup(key), LinkFault::Damaged),
        })?;
        payload.validate(view, on.now.wall)?;
        Ok(payload)
    }

    fn validate(&self, view: &View, now: Wall) -> Result<(), EarlyExit<LinkFault>> {
        let missing = |key| Err(EarlyExit::Missing(view.reference_lookup(key), LinkFault::Void));
        let is_creator_unchanged = match view.check(self, now) {
            Ok(()) => true,
            // `check_creator` decides this case, because the creator's account or role may still be replicating.
            Err(CredentialRejection::CreatorChanged) => false,
            Err(CredentialRejection::Unavailable) => return Err(LinkFault::NotReady.into()),
            Err(CredentialRejection::Expired) => return Err(LinkFault::Ended.into()),
            // The user may have been added, or enabled again, on another node a moment ago.
            Err(
                CredentialRejection::UnknownUser
                | CredentialRejection::ReplacedUser
                | CredentialRejection::DisabledUser,
            ) => {
                return missing(DataKey::User(self.user.clone()));
            }
            Err(CredentialRejection::UnknownApiToken) => {
                return missing(DataKey::ApiToken(self.api_token().unwrap_or_default().to_owned()));
            }
            Err(_) => return Err(LinkFault::Void.into()),
        };
        self.check_mailbox(view)?;
        self.check_api_token(view)?;
        self.check_creator(view, now, is_creator_unchanged)
    }

    /// Checks that the link's creator is still allowed to create it.
    fn check_creator(&self, view: &View, now: Wall, is_unchanged: bool) -> Result<(), EarlyExit<LinkFault>> {
        match &self.creator {
            LinkCreator::Operator => Ok(()),
            LinkCreator::SelfService if allows_self_reset(view, &self.user) => Ok(()),
            LinkCreator::SelfService => Err(LinkFault::Void.into()),
            LinkCreator::User { user, .. } if is_unchanged && view.may_let_in(user, &self.user) => Ok(()),
            // The creator's role may not have reached this node yet, so the user is asked to retry.
            LinkCreator::User { .. } if now.0 < self.created.0.saturating_add(REPLICATION_GRACE_MS) => {
                Err(LinkFault::NotReady.into())
            }
            LinkCreator::User { user, .. } => {
                Err(EarlyExit::Missing(view.reference_lookup(DataKey::User(user.clone())), LinkFault::Void))
            }
        }
    }

    /// Returns the change that verifies the address to which this link was mailed. An address that another user signs
    /// in with stays unverified, because a shared address would identify neither account.
    fn confirm_address(&self, on: &Context<'_>) -> Option<Change> {
        let (mailed_to, user) = (self.mailed_to.as_deref()?, on.state.user(&self.user)?);
        if on.state.find_by_address(mailed_to).is_some() {
            return None;
        }
        let profile = Profile { email_verified: Some(true), sub: Some(user.sub), ..user.profile.clone() };
        Change::edit_profile(on.state, &self.user, &profile).ok()?
    }

    /// Signs the user in for the change that the link is for. As after a password, a second factor comes first if the user has one.
    fn sign_in_by_link(
        &self,
        on: &Context<'_>,
        presented: Option<&Session>,
    ) -> Result<Result<Session, Ticket>, EarlyExit<LinkFault>> {
        check_confirmation(on, &self.user).map_err(|fault| LinkFault::Account(AccountFault::Login(fault)))?;
        let is_same_user = |session: &&Session| session.user == self.user && session.sub == self.sub;
        let first_factor = second_factor::complete_without_enrolment(on, &self.user, self.sub, amr::LINK);
        match first_factor.map_err(|_| LinkFault::NotReady)? {
            FirstFactorResult::In(logged_in) => Ok(Ok(lift_link_restriction(Session {
                sid: self.session_id(),
                known: self.stamp(),
                ..logged_in.session
            }))),
            // A link replaces only the password, so the second factor must have been presented in the browser's
            // session.
            FirstFactorResult::Half(ticket) => {
                let presented =
                    presented.filter(is_same_user).filter(|session| session.may_change(on.state, on.now.wall));
                Ok(presented.cloned().map(lift_link_restriction).ok_or(ticket))
            }
        }
    }
}

/// The session in which a link is used. The link counts as the password that it sets.
fn lift_link_restriction(mut session: Session) -> Session {
    for method in session.amr.iter_mut().filter(|method| *method == amr::LINK) {
        *method = amr::PASSWORD.to_owned();
    }
    session
}

impl MakeLink {
    fn create_link(&self, on: &Context<'_>, mailed_to: Option<&str>) -> DecisionResult<Option<Link>, Refusal> {
        Ok((self.build_payload(on, mailed_to)?.encrypt(on), Vec::new()))
    }

    fn build_payload(&self, on: &Context<'_>, mailed_to: Option<&str>) -> Result<LinkPayload, EarlyExit<Refusal>> {
        let (view, name) = (on.state, self.user.as_str());
        let Some(user) = view.user(name) else {
            return Err(EarlyExit::Missing(
                view.newer_lookup(DataKey::User(name.to_owned())),
                Refusal::not_found("user", name),
            ));
        };
        let refused = |problem: String| Err(Refusal::invalid("link", problem).into());
        if user.is_disabled {
            return refused(format!("{name} is disabled: enable the user first"));
        }
        // An invitation can add a passkey, so it must not be usable to take over an account that is in use.
        if self.purpose == LinkPurpose::Invitation && view.has_sign_in_method(name) {
            return refused(format!(
                "{name} already has a sign-in method; to reset the password, run: symbolon user reset {name}"
            ));
        }
        if view.credential(name).is_some_and(Credential::is_in_directory) {
            return refused(format!("the password for {name} is managed by the directory: change it there"));
        }
        let token = if let Actor::ApiToken(token) = &self.maker { Some(token) } else { None };
        token.map_or(Ok(()), |token| token.check_may_create_link(view, name)).map_err(Refusal::Forbidden)?;
        let creator = match self.maker.user() {
            Some(creator) => view
                .user(creator)
                .filter(|known| !known.is_disabled && view.may_let_in(creator, name))
                .map(|known| LinkCreator::User { user: creator.to_owned(), sub: known.sub }),
            None => (self.maker == Actor::Operator).then_some(LinkCreator::Operator),
        };
        match creator {
            Some(creator) => {
                let payload = LinkPayload::new(on, name, user.sub, self.purpose, creator, mailed_to);
                Ok(payload.with_api_token(token.map(|token| &*token.id)))
            }
            None => refused(format!("only an administrator can create a link for {name}")),
        }
    }
}

impl Decision for MakeLink {
    /// The link; `None` while this node has no wrapping key to encrypt it with.
    type Value = Option<Link>;
    type Fault = Refusal;

    const NAME: &'static str = "make_link";

    fn subject_parts(&self) -> Option<SubjectParts> {
        let purpose = match self.purpose {
            LinkPurpose::Invitation => LinkKind::Invite,
            LinkPurpose::Reset => LinkKind::Reset,
        };
        Some(SubjectParts::Link { user: self.user.clone(), purpose })
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        Some(state.link_permission(&self.user))
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Option<Link>, Refusal> {
        self.create_link(on, None)
    }
}

impl Decision for MakeMailedLink {
    type Value = Option<Link>;
    type Fault = Refusal;

    const NAME: &'static str = "mail_link";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Decision::subject_parts(&self.like)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Option<Link>, Refusal> {
        self.like.create_link(on, Some(&self.address))
    }
}

impl Decision for ReadLink {
    type Value = LinkInfo;
    type Fault = LinkFault;

    const NAME: &'static str = "read_link";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<LinkInfo, LinkFault> {
        let payload = LinkPayload::decrypt_and_validate(on, &self.link)?;
        let ticket = payload.sign_in_by_link(on, self.session.as_ref())?.err();
        let (expires, purpose) = (payload.expires_at(), payload.purpose);
        let permits_enrolment = payload.permits_enrolment(on.state);
        Ok((
            LinkInfo { user: payload.user, purpose, expires, ticket, app: payload.app, permits_enrolment },
            Vec::new(),
        ))
    }
}

impl Decision for SetPasswordByLink {
    /// The session with which the browser continues, after [`ReissueSession`](super::ReissueSession).
    type Value = Session;
    type Fault = LinkFault;

    const NAME: &'static str = "use_link";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Session, LinkFault> {
        let set = |session: &Session| set_password(on, session, &self.password);
        let ((session, ()), changes) =
            with_link_session(on, &PASSWORD_PURPOSES, &self.link, &self.user, self.session.as_ref(), set)?;
        Ok((session, changes))
    }
}

impl Decision for NewPasskeyByLink {
    /// The options for the browser, as [`BeginPasskeyRegistration`] returns them.
    type Value = Value;
    type Fault = LinkFault;

    const NAME: &'static str = "new_passkey_by_link";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Value, LinkFault> {
        enrolment::check_invitation_may_enrol(on, &self.link)?;
        let action = |session: &Session| BeginPasskeyRegistration { session: session.clone() }.evaluate(on);
        let ((_, mut options), changes) =
            with_link_session(on, &[LinkPurpose::Invitation], &self.link, &self.user, self.session.as_ref(), action)?;
        // Without a password, the browser has to find the passkey by itself, and the passkey has to verify its owner.
        options["authenticatorSelection"] =
            json!({ "residentKey": "required", "requireResidentKey": true, "userVerification": "required" });
        Ok((options, changes))
    }
}

impl Decision for AddPasskeyByLink {
    /// The session, as [`SetPasswordByLink`] returns it.
    type Value = Session;
    type Fault = LinkFault;

    const NAME: &'static str = "add_passkey_by_link";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Session, LinkFault> {
        enrolment::check_invitation_may_enrol(on, &self.link)?;
        let add = |session: &Session| {
            let (name, answer) = (self.name.clone(), self.answer.clone());
            let (registration, changes) = AddPasskey { session: session.clone(), name, answer }
                .register_passkey(on, !on.state.is_enrolled(&session.user))?;
            // The browser can alter the options, so user verification is checked in the response.
            if !registration.is_user_verified {
                return Err(passkey::USER_NOT_VERIFIED.into());
            }
            Ok((passkey::amr_value(registration.is_synced), session.with_revocation(on, changes)))
        };
        let ((session, method), changes) =
            with_link_session(on, &[LinkPurpose::Invitation], &self.link, &self.user, self.session.as_ref(), add)?;
        Ok((Session { amr: vec![method.to_owned(), amr::MFA.to_owned()], ..session }, changes))
    }
}

/// Runs `action` in a session of the link's user, if the link has one of these purposes and no second factor is
/// missing.
fn with_link_session<T>(
    on: &Context<'_>,
    purposes: &[LinkPurpose],
    link: &str,
    user: &str,
    presented: Option<&Session>,
    action: impl FnOnce(&Session) -> DecisionResult<T, AccountFault>,
) -> DecisionResult<(Session, T), LinkFault> {
    let payload = LinkPayload::decrypt_and_validate(on, link)?;
    if payload.user != user || !purposes.contains(&payload.purpose) {
        return Err(LinkFault::Void.into());
    }
    let mut session = payload.sign_in_by_link(on, presented)?.map_err(|_| LinkFault::SecondFactorFirst)?;
    let (answer, mut changes) = action(&session).map_err(|stop| {
        stop.map(|fault| match fault {
            AccountFault::Login(LoginFault::NotReady) => LinkFault::NotReady,
            fault => LinkFault::Account(fault),
        })
    })?;
    // A request without changes only views the link, and may come from a mail scanner.
    if !changes.is_empty() {
        changes.extend(payload.confirm_address(on));
        // Creating the link would be too early, because the old password can create tokens until it is replaced here.
        if payload.purpose == LinkPurpose::Reset {
            changes.extend(Change::revoke(Revocation::Recovery(user, on.now.wall), on.state));
        }
        if payload.purpose == LinkPurpose::Invitation {
            super::enrolment::record_password_only(on.state, user, payload.sub, &mut changes)
                .map_err(|invalid| LinkFault::Account(invalid.into()))?;
        }
        let channel = payload.credential_channel(on.state);
        channel.record_exposure(on.state, &mut changes);
        if matches!(
            (&payload.creator, payload.purpose, channel),
            (LinkCreator::Operator, LinkPurpose::Reset, CredentialChannel::Trusted)
        ) {
            exposure::remove_exposed_credentials(on.state, user, payload.sub, &mut changes)
                .map_err(|invalid| LinkFault::Account(invalid.into()))?;
        }
        session.is_exposed =
            exposure::exposure_after_changes(on.state, user, &changes).is_some_and(|record| record.has_credential());
    }
    Ok(((session, answer), changes))
}

impl std::fmt::Debug for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Link").field("expires", &self.expires).finish_non_exhaustive()
    }
}

//! Self-service changes to a user's display name and email address. A new address stays pending until the user
//! confirms it through a link that is sent to it.

use minicbor::{Decode, Encode};
use serde_json::json;
use zeroize::Zeroizing;

use super::account::AccountFault;
use super::encrypted::{self, DecryptError};
use super::link::Link;
use super::password::LoginFault;
use super::session::Session;
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Revocation};
use crate::state::name::{display_name, email_address};
use crate::state::{Activity, CollectionValue, CredentialRejection, DataKey, EmailChange, Profile, Sub, User, View};
use crate::time::Wall;

const ENCRYPTION_LABEL: &[u8] = b"symbolon email change v1";
const MANAGED_BY_ADMINISTRATORS: &str =
    "your organization manages this part of your profile: ask an administrator to change it";
/// The lifetime of a confirmation link.
const LINK_TTL_MS: u64 = 24 * 3600 * 1000;

/// Sets the display name of a session's user, and its parts.
pub struct SetDisplayName {
    /// The session of the user.
    pub session: Session,
    /// The name as it was typed. An empty one removes the display name.
    pub name: String,
    /// The first name as it was typed. `None` keeps the stored one, and an empty one removes it.
    pub given_name: Option<String>,
    /// The last name, like `given_name`.
    pub family_name: Option<String>,
}

/// Starts to change the email address of a session's user, or to verify the current one. The result does not depend on
/// whether another user has the address.
pub struct RequestEmailChange {
    /// The session of the user, from a recent sign-in with all factors.
    pub session: Session,
    /// The address as it was typed.
    pub address: String,
}

/// A confirmation link, which only the owner of the address may see.
#[derive(Debug)]
pub struct EmailConfirmation {
    /// The address to which the link must be mailed.
    pub address: String,
    /// The link.
    pub link: Link,
}

/// Cancels a pending email change, which invalidates its link.
pub struct CancelEmailChange {
    /// The session of the user.
    pub session: Session,
}

/// Asks what a confirmation link would change. The link stays valid.
pub struct ReadEmailLink {
    /// The encrypted value at the end of the link.
    pub link: Zeroizing<String>,
}

/// Makes the address of a confirmation link its user's verified address.
pub struct ConfirmEmailChange {
    /// The encrypted value at the end of the link.
    pub link: Zeroizing<String>,
    /// [`EmailLink::user`].
    pub user: String,
}

/// What a valid confirmation link changes.
#[derive(Clone, Debug)]
pub struct EmailLink {
    /// The user's key.
    pub user: String,
    /// The address that the link confirms.
    pub address: String,
    /// The address that it replaces, if any.
    pub replaced: Option<String>,
    /// Whether the replaced address is verified.
    pub was_verified: bool,
}

/// Why a confirmation link changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EmailLinkFault {
    /// The link is incomplete, has expired, was used, or its request was invalidated.
    #[error("the link is incomplete or no longer valid")]
    Invalid,
    /// Another user signs in with this address.
    #[error("another user already has this email address")]
    Taken,
    /// This node does not yet have the state that it needs to check the link.
    #[error("this node is not ready")]
    NotReady,
}

/// The encrypted content of a link. The stored request with this ID has the expiry and the stamp.
#[derive(Encode, Decode)]
struct EmailLinkPayload {
    #[n(0)]
    user: String,
    #[n(1)]
    sub: Sub,
    #[n(2)]
    address: String,
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    id: [u8; 16],
}

/// The user of a session that is still valid on the newest state.
fn session_user<'a>(on: &Context<'a>, session: &Session) -> Result<User<'a>, AccountFault> {
    session.revalidate(on)?;
    on.state.user(&session.user).ok_or(AccountFault::SignInAgain)
}

fn check_profile_is_local(state: &View, user: &str, field: &'static str) -> Result<(), Invalid> {
    let problem = "your profile is managed by a directory or another provider: change it there";
    state.profile_source(user).map_or(Ok(()), |_| Err(Invalid::new(field, problem)))
}

impl Decision for SetDisplayName {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "set_display_name";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        let (user, key) = (session_user(on, &self.session)?, &self.session.user);
        check_profile_is_local(on.state, key, "name")?;
        let name = Some(display_name(&self.name)).filter(|name| !name.is_empty());
        let part = |typed: &Option<String>, stored: &Option<String>| match typed {
            Some(typed) if Some(typed) != stored.as_ref() => Some(display_name(typed)).filter(|it| !it.is_empty()),
            _ => stored.clone(),
        };
        let mut profile = Profile {
            given_name: part(&self.given_name, &user.profile.given_name),
            family_name: part(&self.family_name, &user.profile.family_name),
            ..user.profile.clone()
        };
        if name != profile.name {
            profile.chosen_name.clone_from(&name);
            profile.name = name;
        }

        // Submitting the current name succeeds even where changing it is forbidden.
        if profile == *user.profile {
            return Ok(((), Vec::new()));
        }
        if !on.state.allows_name_change() {
            return Err(Invalid::new("name", MANAGED_BY_ADMINISTRATORS).into());
        }

        profile.sub = Some(user.sub);
        profile.check()?;
        let change = Change::edit_profile(on.state, key, &profile);
        Ok(((), change.map_err(|refusal| Invalid::new("name", refusal.to_string()))?.into_iter().collect()))
    }
}

impl Decision for RequestEmailChange {
    type Value = EmailConfirmation;
    type Fault = AccountFault;

    const NAME: &'static str = "request_email_change";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        email_address(&self.address).into_iter().map(|address| ("email".to_owned(), json!(address))).collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<EmailConfirmation, AccountFault> {
        // The address receives password reset links, so changing it requires a recent sign-in.
        self.session.require_recent_sign_in(on)?;
        let (user, key) = (session_user(on, &self.session)?, &self.session.user);
        check_profile_is_local(on.state, key, "email")?;
        let address = email_address(&self.address)?;
        if !on.state.may_choose_address(key, &address) {
            return Err(Invalid::new("email", MANAGED_BY_ADMINISTRATORS).into());
        }
        if user.profile.verified_address() == Some(&address) {
            return Err(Invalid::new("email", "this is already your verified email address").into());
        }
        let (id, expires) = (*on.crypto.bytes(), Wall(on.now.wall.0.saturating_add(LINK_TTL_MS)));
        let content = EmailLinkPayload { user: key.clone(), sub: user.sub, address: address.clone(), id };
        let value = encrypted::encrypt_value(on, ENCRYPTION_LABEL, &content).ok_or(LoginFault::NotReady)?;
        let url = format!("{}/ui/confirm-email/{}", on.state.config.issuer.trim_end_matches('/'), *value);
        let known = on.state.stamp(&EmailChange::revocation_marks(key)).to_text();
        let former = user.profile.email.clone();
        let pending = EmailChange { sub: user.sub, address: address.clone(), former, id, expires, known };
        let confirmation =
            EmailConfirmation { address, link: Link { address: url.into(), expires, needs_trusted_mail: false } };
        Ok((confirmation, vec![Change::put(key.as_str(), &pending)?]))
    }
}

impl Decision for CancelEmailChange {
    type Value = ();
    type Fault = AccountFault;

    const NAME: &'static str = "cancel_email_change";

    fn subject(&self) -> String {
        self.session.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), AccountFault> {
        session_user(on, &self.session)?;
        let key = &self.session.user;
        let stored = on.state.value(EmailChange::COLLECTION, key);
        Ok(((), stored.map(|_| Change::remove::<EmailChange>(key)).into_iter().collect()))
    }
}

/// Decrypts a link, and validates it against its user's pending request.
fn validate_email_link<'a>(on: &Context<'a>, link: &str) -> Result<(EmailLink, User<'a>), EarlyExit<EmailLinkFault>> {
    let view = on.state;
    if !view.may(Activity::Validate) {
        return Err(EmailLinkFault::NotReady.into());
    }
    let content: EmailLinkPayload =
        encrypted::decrypt_value(on, ENCRYPTION_LABEL, link).map_err(|fault| match fault {
            DecryptError::Invalid => EmailLinkFault::Invalid.into(),
            DecryptError::Missing(key) => EarlyExit::Missing(view.newer_lookup(key), EmailLinkFault::Invalid),
        })?;
    let EmailLinkPayload { user: key, sub, address, id } = content;
    let pending = view.pending_email(&key, on.now.wall);
    let pending = match pending.map(|pending| view.check(&(&*key, pending), on.now.wall)) {
        Some(Err(CredentialRejection::Unavailable)) => return Err(EmailLinkFault::NotReady.into()),
        Some(Ok(())) => pending,
        _ => None,
    };
    // Each request has a random ID, so a newer request invalidates the links of earlier ones.
    let is_pending = pending.is_some_and(|pending| (pending.id, &pending.address) == (id, &address));
    let is_valid = |user: &User<'_>| user.sub == sub && is_pending && view.profile_source(&key).is_none();
    let Some(user) = view.user(&key).filter(is_valid) else {
        // The request may have been made on another node a moment ago.
        return Err(EarlyExit::Missing(view.reference_lookup(DataKey::User(key)), EmailLinkFault::Invalid));
    };
    let replaced = user.profile.email.clone().filter(|former| *former != address);
    Ok((EmailLink { user: key, address, replaced, was_verified: user.profile.verified_address().is_some() }, user))
}

impl Decision for ReadEmailLink {
    type Value = EmailLink;
    type Fault = EmailLinkFault;

    const NAME: &'static str = "read_email_link";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<EmailLink, EmailLinkFault> {
        Ok((validate_email_link(on, &self.link)?.0, Vec::new()))
    }
}

impl Decision for ConfirmEmailChange {
    type Value = EmailLink;
    type Fault = EmailLinkFault;

    const NAME: &'static str = "confirm_email_change";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<EmailLink, EmailLinkFault> {
        let (link, user) = validate_email_link(on, &self.link)?;
        let (key, address) = (link.user.as_str(), link.address.as_str());
        if key != self.user {
            return Err(EmailLinkFault::Invalid.into());
        }
        // Conflicts are reported only to the mailbox's owner, so that a request does not reveal who has an account.
        let is_name_of_another = on.state.find_by_username(address).is_some_and(|other| *other != *key);
        if is_name_of_another || on.state.is_other_users_email(address, key) {
            return Err(EmailLinkFault::Taken.into());
        }
        let email = Some(address.to_owned());
        let profile = Profile { email, email_verified: Some(true), sub: Some(user.sub), ..user.profile.clone() };
        let edit = Change::edit_profile(on.state, key, &profile).map_err(|_| EmailLinkFault::Invalid)?;
        let mut changes: Vec<Change> = edit.into_iter().chain([Change::remove::<EmailChange>(key)]).collect();
        // Links that were sent to the former address must stop working.
        if link.replaced.is_some() {
            changes.extend(Change::revoke(Revocation::Mailbox(key), on.state));
        }
        Ok((link, changes))
    }
}

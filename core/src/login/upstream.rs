//! Signs in users whom an upstream provider or the directory has authenticated.
//!
//! Each upstream account belongs to one local user, who is created for it, provisioned for it, or links it while signed
//! in. A matching name or email address never links an account to an existing user.

mod claims;
mod groups;
mod login_name;
mod profile;

use serde_json::{Map, Value};

use super::LoginFault;
use super::confirmation::{confirm_user, record_sign_in, revoke_refused_user};
use super::directory::{DirectoryStatus, directory_status};
use super::provisioned::ProvisionedAccount;
use super::second_factor::{self, FirstFactorResult};
use super::session::{Session, amr};
use crate::config::Upstream;
use crate::fault::Invalid;
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Revocation, SubjectParts};
use crate::state::{Activity, Credential, DataKey, Namespace, ScimMark, Sub, UpstreamIdentity, View, status};
use crate::time::Wall;

/// The maximum number of upstream accounts that one user may link.
pub const MAX_LINKED_ACCOUNTS: usize = 20;

/// An identity asserted by an upstream provider or the directory.
#[derive(Clone, PartialEq, Eq)]
pub struct ExternalIdentity {
    /// The provider, by its name in the configuration.
    pub upstream: String,
    /// The user's subject identifier at the provider.
    pub subject: String,
    /// All claims that the provider returned.
    pub claims: Map<String, Value>,
    /// When the user authenticated at the provider, if the provider reports it.
    pub authenticated: Option<Wall>,
}

/// Signs in a user whom an upstream provider has authenticated. This opens a session unless a local second factor is
/// required.
#[derive(Debug)]
pub struct LogInFromUpstream(pub ExternalIdentity);

/// Links an account at an upstream provider to a user who is signed in here.
#[derive(Debug)]
pub struct LinkUpstream {
    /// The upstream account to link.
    pub who: ExternalIdentity,
    /// The session of the user.
    pub session: Session,
}

/// The reason why signing in with an upstream account, or linking one, failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpstreamFault {
    /// No provider has this name.
    #[error("This sign-in method is not available.")]
    Unknown,
    /// The request that should continue after the sign-in cannot be read.
    #[error("This page's URL is invalid. Return to the app and sign in again.")]
    Damaged,
    /// The provider's response belongs to no sign-in that this browser began, or came too late.
    #[error("This sign-in has expired or was started in another browser. Sign in again.")]
    Stale,
    /// The provider reported that the sign-in was canceled or denied.
    #[error("Sign-in with the identity provider was canceled or denied.")]
    Declined,
    /// The provider cannot be reached, or refuses this server.
    #[error("The identity provider is unreachable or returned an error. Try again, or use another sign-in method.")]
    Unreachable,
    /// The provider's response is invalid, or not meant for this server.
    #[error("The identity provider's response was rejected: {0}.")]
    Untrue(&'static str),
    /// No local user is linked to the upstream account, and the provider is not configured to add new users.
    #[error("That account is not linked to a user. Contact an administrator, or use another sign-in method.")]
    Stranger,
    /// The user is disabled.
    #[error("Your account is disabled. Contact an administrator.")]
    Disabled,
    /// The user's directory account was removed or locked.
    #[error("Your account is no longer active in your organization's directory.")]
    Gone,
    /// The password is correct, but must be changed in the directory first.
    #[error("Your password has expired or was reset. Change it in your organization's directory first.")]
    MustChange,
    /// The password is correct, but the directory account is locked or has expired.
    #[error("Your account in your organization's directory is locked or has expired.")]
    Ended,
    /// A recent sign-in is required, but the provider did not report the authentication time.
    #[error(
        "A recent sign-in is required, but the identity provider did not report when you signed in. \
         Use another sign-in method."
    )]
    Unproven,
    /// The user must first sign in with the account that created them.
    #[error("{}", LoginFault::ProviderSignInRequired)]
    ProviderSignInRequired,
    /// The account is already linked to another user.
    #[error("That account is already linked to another user.")]
    Taken,
    /// The user has already linked the maximum number of upstream accounts.
    #[error("You can link at most {MAX_LINKED_ACCOUNTS} accounts. Unlink one first.")]
    TooMany,
    /// Linking an account requires a recent sign-in.
    #[error("Sign in again, with your second factor if you have one, and then link the account.")]
    TooLate,
    /// This node is not ready to open sessions.
    #[error("This server is not ready. Try again in a few seconds.")]
    NotReady,
    /// The upstream account is in none of the provider's allowed groups.
    #[error("That account is not a member of an organization or group that may sign in here.")]
    NotAllowed,
}

impl Decision for LogInFromUpstream {
    type Value = FirstFactorResult;
    type Fault = UpstreamFault;

    const NAME: &'static str = "login_upstream";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Account { account: self.0.subject.clone(), provider: self.0.upstream.clone() })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<FirstFactorResult, UpstreamFault> {
        match self.0.provider(on.state) {
            Some(upstream) => sign_in(&self.0, upstream, on, amr::UPSTREAM),
            None => Err(UpstreamFault::Unknown.into()),
        }
    }
}

/// Signs in an external identity, and creates its user at the first sign-in if the provider is configured to. `first`
/// is the first factor's `amr` value.
pub(super) fn sign_in(
    identity: &ExternalIdentity,
    upstream: &Upstream,
    on: &Context<'_>,
    first: &str,
) -> DecisionResult<FirstFactorResult, UpstreamFault> {
    if !on.state.may(Activity::Issue(on.now)) {
        return Err(UpstreamFault::NotReady.into());
    }
    let id = UpstreamIdentity::id(upstream.account_issuer(), &identity.subject);
    if !identity.is_in_allowed_group(upstream) {
        let changes = identity.withdraw_access(on, upstream, &id);
        return Err(EarlyExit::RefusedWithChanges(UpstreamFault::NotAllowed, changes));
    }
    if on.state.is_upstream_disabled(&id) {
        return Err(UpstreamFault::Disabled.into());
    }
    let known = on.state.upstream_identity(&id);
    let via_directory = is_directory(on.state, upstream);
    if via_directory {
        check_directory_sign_in(identity, known, on)?;
    }
    let (user, sub, mut changes) = find_or_create_user(identity, upstream, on, &id)?;
    let is_new = on.state.user(&user).is_none();
    let needs_approval = match is_new {
        true => identity.needs_approval(on.state, upstream, &id),
        false => known.is_none() && on.state.has_other_restricted_owner(&id, &user),
    };
    if needs_approval {
        // This user lacks the person's restrictions and factors, so an administrator must merge or enable them.
        if !is_new {
            changes.extend(Change::revoke(Revocation::User(&user), on.state));
        }
        changes.insert(0, Change::deny(status::USERS, &user));
        changes.push(Change::scim_mark(ScimMark::awaiting_approval_id(&user, sub)));
        return Err(EarlyExit::RefusedWithChanges(UpstreamFault::Disabled, changes));
    }
    changes.extend(confirm_user(on, &id, &user)?);
    if let Some(removal) = remove_exposed_password(identity, upstream, on.state, &user) {
        // The removal revokes all sessions, so it must be written before this sign-in opens one.
        return Err(EarlyExit::Work(crate::request::Work::Settle(removal)));
    }
    // A directory sign-in has just queried the directory. After a sign-in at a provider, a directory user's status
    // must still be checked there.
    let status = if via_directory { DirectoryStatus::Unmanaged } else { directory_status(on, &user) };
    changes.extend(match status {
        DirectoryStatus::Unmanaged => identity.sync_changes(on.state, upstream, &user, sub),
        DirectoryStatus::Active(groups) => groups,
        DirectoryStatus::Inactive => return Err(UpstreamFault::Gone.into()),
        DirectoryStatus::NeedsQuery(work) => return Err(EarlyExit::Work(work)),
        DirectoryStatus::Unavailable => return Err(UpstreamFault::NotReady.into()),
    });
    if let Some(owner) = known.filter(|_| !via_directory) {
        changes.extend(record_sign_in(on, &id, owner));
    }
    let result = match second_factor::complete_first_factor(on, &user, sub, first) {
        Ok(FirstFactorResult::In(new)) => {
            second_factor::backdate_session(on, new, identity.authenticated).ok().map(FirstFactorResult::In)
        }
        // The ticket is issued again with the provider's authentication time, which applies if a trusted browser
        // skips the second factor.
        Ok(FirstFactorResult::Half(_)) if identity.authenticated.is_some() && !on.state.must_enrol(&user) => {
            let pending = second_factor::PendingLogin::new(on, &user, sub, first);
            let pending = second_factor::PendingLogin { authenticated: identity.authenticated, ..pending };
            pending.issue_ticket(on).ok().map(FirstFactorResult::Half)
        }
        other => other.ok(),
    };
    Ok((result.ok_or(UpstreamFault::NotReady)?, changes))
}

/// The user of an account, and the changes that create or link that user at the account's first sign-in.
fn find_or_create_user(
    identity: &ExternalIdentity,
    upstream: &Upstream,
    on: &Context<'_>,
    id: &str,
) -> Result<(String, Sub, Vec<Change>), EarlyExit<UpstreamFault>> {
    let provisioned = ProvisionedAccount::find(on.state, identity, upstream, id)?;
    let lookup = on.state.newer_lookup(DataKey::Identity(id.to_owned()));
    let is_linked =
        |user: &str| on.state.upstream_identities(user).iter().any(|(_, it)| it.issuer == upstream.account_issuer());
    let found = match (on.state.upstream_identity(id), provisioned.user) {
        (Some(UpstreamIdentity { user, sub, .. }), _) => Ok((user.clone(), *sub, Vec::new())),
        // The user's first sign-in may just have happened on another node. Ask peers before creating a duplicate.
        (None, _) if !on.known.is_not_found(&lookup) => {
            return Err(EarlyExit::Missing(lookup, UpstreamFault::Stranger));
        }
        // A changed or reused `externalId` must not give a second person access to the user.
        (None, Some((user, _))) if is_linked(user) => return Err(UpstreamFault::Stranger.into()),
        (None, Some((user, sub))) => {
            identity.link_to_user(on, upstream, id, user, sub).map(|changes| (user.to_owned(), sub, changes))
        }
        (None, None) if !upstream.adds_users => return Err(UpstreamFault::Stranger.into()),
        (None, None) => identity.create_user(on, upstream, id),
    };
    let (user, sub, mut changes) =
        found.map_err(|_| UpstreamFault::Untrue("a user cannot be created from its claims"))?;
    changes.extend(provisioned.changes);
    Ok((user, sub, changes))
}

/// Checks that the directory's password counts for this user, and that the directory admits the account.
fn check_directory_sign_in(
    identity: &ExternalIdentity,
    known: Option<&UpstreamIdentity>,
    on: &Context<'_>,
) -> Result<(), UpstreamFault> {
    // An administrator gave this user a password here. Since then the local password counts, and the one in the
    // directory does not.
    if known.is_some_and(|known| has_local_password(on.state, &known.user)) {
        return Err(UpstreamFault::Unknown);
    }
    identity.directory_denial().map_or(Ok(()), Err)
}

/// The changes that remove a password which alone would withhold a role that the provider grants.
fn remove_exposed_password(
    identity: &ExternalIdentity,
    upstream: &Upstream,
    state: &View,
    user: &str,
) -> Option<Vec<Change>> {
    let is_withheld = |group: &String| state.confers_role(group) && state.withholds_role(user, group);
    super::exposure::remove_exposed_password(state, user)
        .filter(|_| identity.initial_groups(state, upstream).iter().any(is_withheld))
}

fn is_directory(state: &View, upstream: &Upstream) -> bool {
    state.directory().is_some_and(|directory| directory.issuer == upstream.issuer)
}

/// Whether the cluster has a password of this user.
fn has_local_password(state: &View, user: &str) -> bool {
    state.credential(user).is_some_and(|credential| !credential.is_in_directory())
}

impl Decision for LinkUpstream {
    type Value = ();
    type Fault = UpstreamFault;

    const NAME: &'static str = "tie_upstream";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::LinkedAccount {
            account: self.who.subject.clone(),
            provider: self.who.upstream.clone(),
            user: self.session.user.clone(),
        })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), UpstreamFault> {
        let Some(upstream) = self.who.provider(on.state) else { return Err(UpstreamFault::Unknown.into()) };
        if !self.who.is_in_allowed_group(upstream) {
            return Err(UpstreamFault::NotAllowed.into());
        }
        let id = UpstreamIdentity::id(upstream.account_issuer(), &self.who.subject);
        let Session { user, sub, .. } = &self.session;
        // The session may have ended while the user was at the provider.
        self.session.revalidate(on).map_err(|fault| match fault {
            super::AccountFault::Login(super::LoginFault::NotReady) => UpstreamFault::NotReady,
            _ => UpstreamFault::Stale,
        })?;
        match on.state.upstream_identity(&id) {
            Some(owner) if owner.user == *user => Ok(((), Vec::new())),
            Some(_) => Err(UpstreamFault::Taken.into()),
            // The account would otherwise give its groups to another user of the same person.
            None if on.state.is_upstream_disabled(&id) || on.state.has_deleted_owner(&id) => {
                Err(UpstreamFault::Disabled.into())
            }
            None if on.state.has_other_restricted_owner(&id, user) => Err(UpstreamFault::Disabled.into()),
            // Another user may just have linked this account on another node, so peers are asked first.
            None if !on.known.is_not_found(&on.state.newer_lookup(DataKey::Identity(id.clone()))) => {
                Err(EarlyExit::Missing(on.state.newer_lookup(DataKey::Identity(id)), UpstreamFault::Taken))
            }
            None if on.state.upstream_identities(user).len() >= MAX_LINKED_ACCOUNTS => {
                Err(UpstreamFault::TooMany.into())
            }
            None => match self.who.link_to_user(on, upstream, &id, user, *sub) {
                Ok(changes) => Ok(((), changes)),
                Err(_) => Err(UpstreamFault::Stale.into()),
            },
        }
    }
}

impl ExternalIdentity {
    /// The claim that lists directory groups, which keep their names locally. It is ignored unless it comes from the
    /// directory.
    pub const OWN_GROUPS: &str = "symbolon:groups";
    /// The claim in which the directory reports why a user with a correct password may not sign in.
    pub const DENIAL_CLAIM: &str = "symbolon:stays_out";
    /// The denial reason for a user who must change their password first.
    pub const MUST_CHANGE: &str = "must_change";
    /// The denial reason for a directory account that is disabled or has expired.
    pub const HAS_ENDED: &str = "has_ended";

    fn provider<'a>(&self, state: &'a View) -> Option<&'a Upstream> {
        state.upstreams().find(|upstream| upstream.name == self.upstream)
    }

    /// The changes that bring a user's groups and profile up to date with this account.
    pub(crate) fn sync_changes(&self, state: &View, upstream: &Upstream, user: &str, sub: Sub) -> Vec<Change> {
        let mut changes = self.membership_changes(state, upstream, user, sub);
        if state.scim_source_of(Namespace::Users, user).is_none() {
            changes.extend(self.update_profile(state, upstream, user));
        }
        changes
    }

    /// The changes that remove the owner of a refused account from the provider's mapped groups, and revoke a user
    /// whom the account created. The owner could otherwise keep their access with a password or a passkey.
    fn withdraw_access(&self, on: &Context<'_>, upstream: &Upstream, account: &str) -> Vec<Change> {
        let state = on.state;
        let Some(owner) = state.upstream_identity(account) else { return Vec::new() };
        // An incomplete claim does not show that the user has left, and a directory user's groups are the directory's.
        if self.has_group_overage(upstream) || state.credential(&owner.user).is_some_and(Credential::is_in_directory)
        {
            return Vec::new();
        }

        let without_groups = ExternalIdentity { claims: Map::new(), ..self.clone() };
        let mut changes = without_groups.membership_changes(state, upstream, &owner.user, owner.sub);
        changes.extend(revoke_refused_user(on, account, owner));
        changes
    }

    /// The changes that create a user for this account.
    pub(crate) fn create_user(
        &self,
        on: &Context<'_>,
        upstream: &Upstream,
        id: &str,
    ) -> Result<(String, Sub, Vec<Change>), Invalid> {
        let state = on.state;
        // A former owner of this account was deleted, or removed it. The new user gets another subject identifier.
        let before = state.last_upstream_identity(id).map(|last| (last.sub, last.changes));
        let (user, sub) =
            (self.choose_login_name(state, upstream, id), Sub::for_upstream_user(&state.config.cluster, id, before));
        let mut changes = self.create_profile(state, upstream, &user, sub)?;
        changes.push(Change::put(user.as_str(), &sub)?);
        changes.extend(self.link_to_user(on, upstream, id, &user, sub)?);
        if is_directory(state, upstream) {
            changes.push(Change::put(user.as_str(), &Credential::in_directory(&self.subject, sub, on.now.wall))?);
        }
        Ok((user, sub, changes))
    }

    /// Returns the changes that link this account to a user. A directory account is not listed among the user's
    /// accounts, because it cannot be unlinked.
    fn link_to_user(
        &self,
        on: &Context<'_>,
        upstream: &Upstream,
        id: &str,
        user: &str,
        sub: Sub,
    ) -> Result<Vec<Change>, Invalid> {
        let name = self.string_claim("email").or_else(|| self.string_claim("preferred_username"));
        let identity = UpstreamIdentity {
            name: UpstreamIdentity::short_name(name.as_deref().unwrap_or(&self.subject)),
            added: on.now.wall,
            changes: on.state.last_upstream_identity(id).map_or(0, |last| last.changes.saturating_add(1)),
            ..UpstreamIdentity::new(user, sub, upstream.account_issuer())
        };
        let mut changes = vec![Change::put(id, &identity)?];
        if !is_directory(on.state, upstream) {
            changes.push(Change::put(UpstreamIdentity::listing_cell_id(user, id).id, &identity)?);
        }
        Ok(changes)
    }

    /// The reason why the directory denies this user despite a correct password, if any.
    fn directory_denial(&self) -> Option<UpstreamFault> {
        match self.claims.get(ExternalIdentity::DENIAL_CLAIM)?.as_str() {
            Some(ExternalIdentity::MUST_CHANGE) => Some(UpstreamFault::MustChange),
            _ => Some(UpstreamFault::Ended),
        }
    }
}

/// Prints the account alone: the claims are personal data.
impl std::fmt::Debug for ExternalIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at {}", self.subject, self.upstream)
    }
}

//! People whom an upstream OpenID provider vouches for. An account at the provider belongs to one user here: a new one,
//! or one who is signed in here and links it to their own. An equal name or e-mail address never links an account to an
//! existing user.

mod claims;
mod groups;
mod profile;

use serde_json::{Map, Value};

use super::app_password::provider::record_sign_in;
use super::directory::{DirectoryStatus, standing};
use super::second::{self, Passed};
use super::session::{Session, amr};
use crate::ask::{Change, Context, Decided, Decision, Stop};
use crate::config::Upstream;
use crate::fault::Invalid;
use crate::state::name::{form, new_login_name};
use crate::state::{Activity, Claimant, Credential, DataKey, Namespace, Sub, UpstreamIdentity, View};
use crate::time::Wall;

/// The most bytes of a generated login name, not counting its numeric suffix.
const MAX_STEM_BYTES: usize = 100;
/// The most upstream accounts that one user may link.
pub const MAX_ACCOUNTS: usize = 20;
/// The highest numeric suffix that is tried when a login name is taken.
const MAX_NUMBER: u32 = 99;

/// Somebody whom another provider vouches for.
#[derive(Clone, PartialEq, Eq)]
pub struct Vouched {
    /// The provider, by its name in the configuration.
    pub upstream: String,
    /// The person's subject identifier there.
    pub subject: String,
    /// All claims that the provider sent about the person.
    pub claims: Map<String, Value>,
    /// When the person authenticated at the provider, if the provider reports it.
    pub authenticated: Option<Wall>,
}

/// Signs somebody in whom another provider vouches for. This opens a session, unless the user has to present a second
/// factor here.
#[derive(Debug)]
pub struct LogInFromUpstream(pub Vouched);

/// Links an account at an upstream provider to a user who is signed in here.
#[derive(Debug)]
pub struct TieUpstream {
    /// The account.
    pub who: Vouched,
    /// The session of the user.
    pub session: Session,
}

/// Why nobody was signed in by another provider.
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
    /// The provider reports that the person did not sign in.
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
    /// The user belongs to the directory, which does not know them any more.
    #[error("Your account is no longer active in your organization's directory.")]
    Gone,
    /// The password is right, but has to be changed in the directory first.
    #[error("Your password has expired or was reset. Change it in your organization's directory first.")]
    MustChange,
    /// The password is right, but the account in the directory is locked, or has ended.
    #[error("Your account in your organization's directory is locked or has expired.")]
    Ended,
    /// A fresh sign-in is required, and the provider does not report when the person signed in.
    #[error(
        "A recent sign-in is required, but the identity provider did not report when you signed in. \
         Use another sign-in method."
    )]
    Unproven,
    /// Somebody else has this account.
    #[error("That account is already linked to another user.")]
    Taken,
    /// The user has already linked the maximum number of upstream accounts.
    #[error("You can link at most {MAX_ACCOUNTS} accounts. Unlink one first.")]
    TooMany,
    /// A user has to have signed in lately to add a way to sign in.
    #[error("Sign in again, with your second factor if you have one, and then link the account.")]
    TooLate,
    /// This node opens no sessions now.
    #[error("This server is not ready. Try again in a few seconds.")]
    NotReady,
    /// The upstream account is in none of the provider's allowed groups.
    #[error("That account is not a member of an organization or group that may sign in here.")]
    NotAllowed,
}

impl Decision for LogInFromUpstream {
    type Value = Passed;
    type Fault = UpstreamFault;

    const NAME: &'static str = "login_upstream";

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Passed, UpstreamFault> {
        match self.0.provider(on.state) {
            Some(upstream) => let_in(&self.0, upstream, on, amr::UPSTREAM),
            None => Err(UpstreamFault::Unknown.into()),
        }
    }
}

/// Signs in a person whom this provider vouches for. `first` names the first factor. A person who comes for the first time becomes a user.
pub(super) fn let_in(
    who: &Vouched,
    upstream: &Upstream,
    on: &Context<'_>,
    first: &str,
) -> Decided<Passed, UpstreamFault> {
    if !on.state.may(Activity::Issue(on.now)) {
        return Err(UpstreamFault::NotReady.into());
    }
    if !who.is_allowed(upstream) {
        return Err(UpstreamFault::NotAllowed.into());
    }
    let id = UpstreamIdentity::id(upstream.account_issuer(), &who.subject);
    if on.state.is_upstream_disabled(&id) {
        return Err(UpstreamFault::Disabled.into());
    }
    let known = on.state.upstream_identity(&id);
    if is_directory(on.state, upstream) {
        // An administrator gave this user a password here. Since then the local password counts, and the one in the
        // directory does not.
        if known.is_some_and(|known| has_password(on.state, &known.user)) {
            return Err(UpstreamFault::Unknown.into());
        }
        if let Some(fault) = who.stays_out() {
            return Err(fault.into());
        }
    }
    let (user, sub, mut changes) = match known {
        Some(UpstreamIdentity { user, sub, .. }) => (user.clone(), *sub, Vec::new()),
        // The person may have signed in for the first time on another node a moment ago.
        None if !on.known.is_nowhere(&on.state.newer(DataKey::Identity(id.clone()))) => {
            return Err(Stop::Missing(on.state.newer(DataKey::Identity(id)), UpstreamFault::Stranger));
        }
        None if !upstream.adds_users => return Err(UpstreamFault::Stranger.into()),
        None => match who.become_user(on, upstream, &id) {
            Ok(added) => added,
            Err(_) => return Err(UpstreamFault::Untrue("a user cannot be created from its claims").into()),
        },
    };
    if let Some(removal) = remove_exposed_password(who, upstream, on.state, &user) {
        // The removal revokes all sessions, so it must be written before this sign-in opens one.
        return Err(Stop::Work(crate::ask::Work::Settle(removal)));
    }
    let standing = if is_directory(on.state, upstream) { DirectoryStatus::Free } else { standing(on, &user) };
    changes.extend(match standing {
        DirectoryStatus::Free => who.updates(on.state, upstream, &user, Some(sub)),
        DirectoryStatus::Known(groups) => groups,
        DirectoryStatus::Gone => return Err(UpstreamFault::Gone.into()),
        DirectoryStatus::Ask(work) => return Err(Stop::Work(work)),
        DirectoryStatus::Silent => return Err(UpstreamFault::NotReady.into()),
    });
    if let Some(owner) = known.filter(|_| !is_directory(on.state, upstream)) {
        changes.extend(record_sign_in(on, &id, owner));
    }
    let passed = match second::admit(on, &user, sub, first) {
        Ok(Passed::In(new)) => second::backdate(on, new, who.authenticated).ok().map(Passed::In),
        Ok(Passed::Half(_)) if who.authenticated.is_some() && !on.state.must_enrol(&user) => {
            let halfway = second::Halfway::new(on, &user, sub, first);
            second::Halfway { authenticated: who.authenticated, ..halfway }.ticket(on).ok().map(Passed::Half)
        }
        Ok(half) => Some(half),
        Err(_) => None,
    };
    match passed {
        Some(passed) => Ok((passed, changes)),
        None => Err(UpstreamFault::NotReady.into()),
    }
}

/// The changes that remove a password which alone would withhold a role that the provider grants.
fn remove_exposed_password(who: &Vouched, upstream: &Upstream, state: &View, user: &str) -> Option<Vec<Change>> {
    let is_withheld = |group: &String| state.confers_role(group) && state.withholds_role(user, group);
    super::exposure::remove_password(state, user).filter(|_| who.groups(state, upstream).iter().any(is_withheld))
}

fn is_directory(state: &View, upstream: &Upstream) -> bool {
    state.directory().is_some_and(|directory| directory.issuer == upstream.issuer)
}

/// Whether the cluster has a password of this user.
fn has_password(state: &View, user: &str) -> bool {
    state.credential(user).is_some_and(|credential| !credential.is_in_directory())
}

impl Decision for TieUpstream {
    type Value = ();
    type Fault = UpstreamFault;

    const NAME: &'static str = "tie_upstream";

    fn subject(&self) -> String {
        format!("{} to {}", self.who.subject(), self.session.user)
    }

    fn judge(&self, on: &Context<'_>) -> Decided<(), UpstreamFault> {
        let Some(upstream) = self.who.provider(on.state) else { return Err(UpstreamFault::Unknown.into()) };
        if !self.who.is_allowed(upstream) {
            return Err(UpstreamFault::NotAllowed.into());
        }
        let id = UpstreamIdentity::id(upstream.account_issuer(), &self.who.subject);
        let Session { user, sub, .. } = &self.session;
        if self.session.revalidate(on).is_err() {
            return Err(UpstreamFault::Stale.into());
        }
        match on.state.upstream_identity(&id) {
            Some(owner) if owner.user == *user => Ok(((), Vec::new())),
            Some(_) => Err(UpstreamFault::Taken.into()),
            None if !on.known.is_nowhere(&on.state.newer(DataKey::Identity(id.clone()))) => {
                Err(Stop::Missing(on.state.newer(DataKey::Identity(id)), UpstreamFault::Taken))
            }
            None if on.state.upstream_identities(user).len() >= MAX_ACCOUNTS => Err(UpstreamFault::TooMany.into()),
            None => match self.who.belongs_to(on, upstream, &id, user, *sub) {
                Ok(tied) => Ok(((), tied)),
                Err(_) => Err(UpstreamFault::Stale.into()),
            },
        }
    }
}

impl Vouched {
    /// The claim with the groups that have the same names here as in the directory. It counts only if the directory sends it, and no other provider.
    pub const OWN_GROUPS: &str = "symbolon:groups";
    /// The claim in which the directory reports why somebody with the right password is not let in.
    pub const STAYS_OUT: &str = "symbolon:stays_out";
    /// The person has to change their password first.
    pub const MUST_CHANGE: &str = "must_change";
    /// The person's account in the directory is disabled, or has expired.
    pub const HAS_ENDED: &str = "has_ended";

    fn provider<'a>(&self, state: &'a View) -> Option<&'a Upstream> {
        state.upstreams().find(|upstream| upstream.name == self.upstream)
    }

    fn subject(&self) -> String {
        format!("{} at {}", self.subject, self.upstream)
    }

    /// The changes that bring a user's groups and profile up to date with this account.
    pub(super) fn updates(&self, state: &View, upstream: &Upstream, user: &str, sub: Option<Sub>) -> Vec<Change> {
        let mut changes = self.memberships(state, upstream, user, sub);
        changes.extend(self.update_profile(state, upstream, user));
        changes
    }

    /// The changes that create a user for this account.
    fn become_user(
        &self,
        on: &Context<'_>,
        upstream: &Upstream,
        id: &str,
    ) -> Result<(String, Sub, Vec<Change>), Invalid> {
        let state = on.state;
        // A former owner of this account was deleted, or removed it. The new user gets another subject identifier.
        let before = state.last_upstream_identity(id).map(|last| (last.sub, last.changes));
        let (user, sub) = (self.login_name(state, upstream, id), Sub::of_upstream(&state.config.cluster, id, before));
        let mut changes = self.create_profile(state, upstream, &user, sub)?;
        changes.push(Change::put(user.as_str(), &sub)?);
        changes.extend(self.belongs_to(on, upstream, id, &user, sub)?);
        if is_directory(state, upstream) {
            changes.push(Change::put(user.as_str(), &Credential::in_directory(&self.subject, sub, on.now.wall))?);
        }
        Ok((user, sub, changes))
    }

    /// The changes that link this account to a user. An account in the directory is not listed among the user's
    /// accounts, since nobody can remove it.
    fn belongs_to(
        &self,
        on: &Context<'_>,
        upstream: &Upstream,
        id: &str,
        user: &str,
        sub: Sub,
    ) -> Result<Vec<Change>, Invalid> {
        let name = self.text("email").or_else(|| self.text("preferred_username"));
        let identity = UpstreamIdentity {
            name: UpstreamIdentity::short_name(name.as_deref().unwrap_or(&self.subject)),
            added: on.now.wall,
            changes: on.state.last_upstream_identity(id).map_or(0, |last| last.changes.saturating_add(1)),
            ..UpstreamIdentity::of(user, sub, upstream.account_issuer())
        };
        let mut changes = vec![Change::put(id, &identity)?];
        if !is_directory(on.state, upstream) {
            changes.push(Change::put(UpstreamIdentity::listing(user, id).id, &identity)?);
        }
        Ok(changes)
    }

    /// An available login name: the name at the provider, the e-mail address, or one of these with a number. It is in lower
    /// case, so that nobody can look like somebody else. A whole address is taken only if it is verified, otherwise the part before the `@`.
    fn login_name(&self, state: &View, upstream: &Upstream, account: &str) -> String {
        let former = state.last_upstream_identity(account).map(|last| last.user.as_str());
        let by = if is_directory(state, upstream) { Claimant::Directory } else { Claimant::Provider(former) };
        let is_free = |name: &str| state.claim_name(Namespace::Users, name, by).is_ok();
        let (there, email) = (self.text("preferred_username"), self.text("email"));
        let verified = email.clone().filter(|_| self.has_verified_email(upstream));
        let is_theirs =
            |name: &String| !name.contains('@') || verified.as_ref().is_some_and(|email| form(email) == form(name));
        let before_at = |name: &Option<String>| Some(name.as_ref()?.split('@').next()?.to_owned());
        let parts = [before_at(&there), before_at(&email)];
        let mut names = [there.filter(is_theirs), verified.clone()].into_iter().chain(parts).flatten();
        let good = names.find_map(|typed| Some((new_login_name(&typed).ok()?, typed)));
        let (wished, typed) = good.unwrap_or_else(|| (self.upstream.clone(), self.upstream.clone()));
        if is_free(&typed) {
            return wished;
        }
        let stem = wished[..wished.floor_char_boundary(MAX_STEM_BYTES)].trim_end();
        let numbered = (2..=MAX_NUMBER).map(|number| format!("{stem}-{number}")).find(|name| is_free(name));
        // The id of the account is unique, so this name is always free.
        numbered.unwrap_or_else(|| UpstreamIdentity::id(&self.upstream, &self.subject))
    }

    /// Why somebody with the right password in the directory is not let in.
    fn stays_out(&self) -> Option<UpstreamFault> {
        match self.claims.get(Vouched::STAYS_OUT)?.as_str() {
            Some(Vouched::MUST_CHANGE) => Some(UpstreamFault::MustChange),
            _ => Some(UpstreamFault::Ended),
        }
    }
}

/// Prints the account alone: the claims are personal data.
impl std::fmt::Debug for Vouched {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.subject())
    }
}

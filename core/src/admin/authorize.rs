//! Authorizes administrative requests. The check looks at a request's changes instead of its parameters, so it covers
//! every route that makes them, and it runs on the state to which they are written. Memberships that follow through
//! group mappings count as the request's own changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::api_tokens::{ApiTokenFault, active_token_access};
use super::node_invitations::record_inviter;
use super::recovery::{bootstrap_view, refuse_stale_no_op};
use crate::compact::CollectTree;
use crate::login::exposure::CredentialChannel;
use crate::login::mapped_changes::derive_mapped_changes;
use crate::login::{RecheckOutcome, RecheckUser, Session};
use crate::request::{
    Actor, AuditDetails, Change, Context, Outcome, Question, Refusal, SubjectParts, UserDenial, Work,
};
use crate::state::name::normalize_name;
use crate::state::{
    CellId, Client, CollectionInfo, CollectionValue, CredentialRejection, Guard, Membership, OffboardingSchedule,
    Permission, Profile, StatementKind, TokenDenial, TokenGrant, TokenRole, View, WriteKind, status,
};
use crate::time::Wall;

/// The caller of an administrative request.
#[derive(Clone, Debug)]
pub enum Principal {
    /// The operator, an API token, or a user of whom only the role and the status can be checked.
    Actor(Actor),
    /// A user, with the session that authenticated the request.
    Session(Arc<Session>),
}

/// An administrative request by an [`Actor`] or a [`Principal`], who must be [authorized](authorize) to make all of its
/// changes. A node invitation that the request creates depends on that caller.
#[derive(Debug)]
pub struct OnBehalfOf<Q, P = Actor>(pub P, pub Q);

/// One step of a directory recheck. The directory decides the changes, so the caller needs no grant for them, but must
/// still be permitted to start a recheck.
#[derive(Debug)]
pub struct RecheckOnBehalfOf(pub Principal, pub RecheckUser);

impl From<Actor> for Principal {
    fn from(actor: Actor) -> Principal {
        Principal::Actor(actor)
    }
}

impl Principal {
    /// The caller, as the audit log records them.
    pub fn actor(&self) -> Actor {
        match self {
            Principal::Actor(actor) => actor.clone(),
            Principal::Session(session) => Actor::User(session.user.clone()),
        }
    }

    /// Checks that the caller's credential is valid in this state, and has all of these permissions.
    ///
    /// # Errors
    /// What the caller lacks, or [`Refusal::Unavailable`] if this node cannot validate credentials.
    pub fn require(&self, state: &View, now: Wall, needed: &[Permission]) -> Result<(), Refusal> {
        match self {
            Principal::Actor(Actor::Operator) => Ok(()),
            Principal::Actor(Actor::ApiToken(token)) => check_token(state, &token.id, now, needed),
            Principal::Actor(Actor::User(user)) => check_user(state, user, needed),
            Principal::Actor(Actor::Anonymous(_) | Actor::Client(_)) => Err(UserDenial::Role.into()),
            Principal::Session(session) => check_session(state, session, now, needed),
        }
    }
}

fn check_token(state: &View, id: &str, now: Wall, needed: &[Permission]) -> Result<(), Refusal> {
    let access = active_token_access(state, id, now).map_err(|fault| match fault {
        ApiTokenFault::NotReady => Refusal::Unavailable,
        _ => Refusal::Forbidden(TokenDenial::Inactive),
    })?;
    needed.iter().try_for_each(|permission| access.check(*permission)).map_err(Refusal::Forbidden)
}

fn check_user(state: &View, user: &str, needed: &[Permission]) -> Result<(), Refusal> {
    if state.user(user).is_none_or(|user| user.is_disabled) {
        return Err(UserDenial::SessionEnded.into());
    }
    let is_for_help_desk = |permission: &Permission| TokenRole::HelpDesk.allows(*permission);
    match state.is_admin(user) || state.is_helper(user) && needed.iter().all(is_for_help_desk) {
        true => Ok(()),
        false if state.has_withheld_role(user) => Err(UserDenial::RoleWithheld.into()),
        false => Err(UserDenial::Role.into()),
    }
}

fn check_session(state: &View, session: &Session, now: Wall, needed: &[Permission]) -> Result<(), Refusal> {
    let meets_policy = session.meets_policy(state);
    match state.check(session, now) {
        Ok(()) if meets_policy && !session.is_only_for_link() => check_user(state, &session.user, needed)?,
        Err(CredentialRejection::Unavailable) => return Err(Refusal::Unavailable),
        _ => return Err(UserDenial::SessionEnded.into()),
    }
    // A browser is sent to the sign-in page before it submits a form, so its routes check its freshness.
    let is_stale = !session.in_browser && !session.may_grant_privileges(state, now);
    match is_stale && is_privileged(needed) {
        true => Err(UserDenial::NotRecent.into()),
        false => Ok(()),
    }
}

fn is_privileged(needed: &[Permission]) -> bool {
    needed.iter().any(|it| matches!(it, Permission::Granted(_) | Permission::Never))
}

/// The forms for apps and memberships are open to a stale browser session, because only their changes show which
/// edits are privileged.
fn check_recent_browser_sign_in(
    principal: &Principal,
    before: &Context<'_>,
    changes: &[Change],
) -> Result<(), Refusal> {
    let Principal::Session(session) = principal else { return Ok(()) };
    if !session.in_browser || session.may_grant_privileges(before.state, before.now.wall) {
        return Ok(());
    }
    for change in changes {
        let Some(cell) = change.cell() else { continue };
        let is_role = |(_, group)| before.state.leads_to_role(group);
        match cell.collection {
            Client::COLLECTION if is_privileged(&permissions_for(before.state, std::slice::from_ref(change))) => {
                return Err(UserDenial::NotRecentForApp.into());
            }
            Membership::COLLECTION
                if matches!(change, Change::Put(..)) && Membership::parse(&cell.id).is_some_and(is_role) =>
            {
                return Err(UserDenial::NotRecentForRole.into());
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks that the caller may make these changes to the state of `before`. The caller's rights are determined again,
/// because they may have ended while the request was in progress.
///
/// # Errors
/// As [`Principal::require`], [`UserDenial::NotRecentForApp`] or [`UserDenial::NotRecentForRole`].
pub fn authorize(principal: &Principal, before: &Context<'_>, changes: &[Change]) -> Result<(), Refusal> {
    if let Principal::Actor(Actor::ApiToken(token)) = principal
        && let Some(source) = &token.source
    {
        principal.require(before.state, before.now.wall, &[Permission::Provision])?;
        return super::scim::check_confined(before.state, source, changes).map_err(Refusal::Forbidden);
    }
    // A source is exempt from what follows, because saving its mappings authorized their effects.
    let derived = derive_mapped_changes(before.state, changes);
    let needed = caller_permissions(before.state, changes, &derived);
    let only_admits =
        changes.iter().all(|it| matches!(it, Change::Pin(_) | Change::SignStatement(StatementKind::Admit, ..)));
    let permitted = match only_admits {
        // The administrators of a joining node's users file may introduce peers before that file is imported.
        true => principal.require(&bootstrap_view(before.state), before.now.wall, &needed),
        false => principal.require(before.state, before.now.wall, &needed),
    };
    permitted?;
    [changes, &derived].into_iter().try_for_each(|changes| check_recent_browser_sign_in(principal, before, changes))
}

/// The permissions that a caller other than a SCIM source needs for these changes, and for those derived from them.
pub(super) fn caller_permissions(state: &View, changes: &[Change], derived: &[Change]) -> Vec<Permission> {
    let mut needed = permissions_for(state, changes);
    needed.extend(permissions_for(state, derived));
    if copies_privileged_address(state, changes) {
        needed.push(Permission::Granted(TokenGrant::Administrators));
    }
    needed
}

/// Whether a user receives, or has verified, the email address of a user with a role. Many apps identify users by their
/// address, and some ignore `email_verified`.
fn copies_privileged_address(state: &View, changes: &[Change]) -> bool {
    let address = |profile: &Profile| profile.email.as_deref().map(normalize_name);
    let new_address = |change: &Change| {
        let Change::Put(CellId { collection: Profile::COLLECTION, id }, value) = change else { return None };
        let new = value.read::<Profile>()?;
        let is_known = state.user(id).map(|user| user.profile).is_some_and(|old| {
            address(old) == address(new) && (old.verified_address().is_some() || new.verified_address().is_none())
        });
        address(new).filter(|_| !is_known)
    };
    let new: BTreeSet<_> = changes.iter().filter_map(new_address).collect_tree();
    let mut holders =
        [state.admin_group(), state.helper_group()].into_iter().flat_map(|it| state.members_after(it, ""));
    !new.is_empty()
        && holders
            .any(|name| state.user(name).and_then(|user| address(user.profile)).is_some_and(|it| new.contains(&it)))
}

/// All permissions that these changes require.
pub(super) fn permissions_for(state: &View, changes: &[Change]) -> Vec<Permission> {
    // An unknown collection fails closed: no API token may write to it.
    let guard = |cell: &CellId| CollectionInfo::lookup(cell.collection).map_or(Guard::NoToken, |kind| kind.guard);
    let disables = |user: &str| {
        let key = CellId::new(status::USERS, user);
        changes
            .iter()
            .any(|it| matches!(it, Change::Put(cell, value) if *cell == key && *value == status::denied_value()))
    };
    let required_by = |change: &Change| match change {
        Change::Put(cell, value) => guard(cell).permissions(state, &cell.id, Some(value)),
        // Offboarding a user ahead of schedule is not a cancellation.
        Change::Remove(cell) if cell.collection == OffboardingSchedule::COLLECTION && disables(&cell.id) => &[],
        Change::Remove(cell) => guard(cell).permissions(state, &cell.id, None),
        // A caller who knows a wrapping key can forge an administrator's session.
        Change::AddWrappingKey(_) => &[Permission::Granted(TokenGrant::Administrators)],
        Change::Pin(_) | Change::SignStatement(..) | Change::AddStatement(_) | Change::Invite(_) => {
            &[Permission::Granted(TokenGrant::Nodes)]
        }
        Change::AcceptDatabase | Change::Resume(_) | Change::MarkRolledBack | Change::ClearClone => {
            &[Permission::Never]
        }
        Change::Audit => &[],
        Change::Invalidate { .. }
        | Change::InsertEntry { .. }
        | Change::ReplaceWrappingKeys
        | Change::RotateSigningKey => &[Permission::Change],
    };
    changes.iter().flat_map(required_by).copied().collect()
}

impl<T, Q, P> Question for OnBehalfOf<Q, P>
where
    T: Send + 'static,
    Q: Question<Answer = Result<T, Refusal>>,
    P: Clone + Into<Principal> + Send + Sync + 'static,
{
    type Answer = Result<T, Refusal>;

    const NAME: &'static str = Q::NAME;

    fn write_kind(&self) -> WriteKind {
        self.1.write_kind()
    }

    fn subject(&self) -> String {
        self.1.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.1.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.1.details(before)
    }

    fn is_audited(answer: &Self::Answer) -> bool {
        Q::is_audited(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let principal: Principal = self.0.clone().into();
        let require = |permission| principal.require(on.state, on.now.wall, &[permission]);
        let mut outcome = refuse_stale_no_op(on.state, self.1.write_kind(), self.1.decide(on));
        let verdict = match &mut outcome {
            Outcome::Done { answer, changes } => authorize(&principal, on, changes)
                .and_then(|()| self.1.answer_permission(on.state).filter(|_| answer.is_ok()).map_or(Ok(()), require))
                .and_then(|()| record_inviter(on, &principal.actor(), changes))
                .map(|()| {
                    CredentialChannel::for_actor(on.state, &principal.actor()).record_exposure(on.state, changes)
                }),
            Outcome::Work(Work::Settle(changes)) => authorize(&principal, on, changes),
            // Setting the current password changes nothing, so the response would confirm a guessed password.
            Outcome::Work(Work::VerifyPassword { .. }) if on.state.has_role(&self.subject()) => {
                require(Permission::Granted(TokenGrant::Administrators))
            }
            Outcome::Work(_) | Outcome::Missing(..) => authorize(&principal, on, &[]),
        };
        // A link changes no state, but must not leave the node without its entry. It requires a wrapping key.
        if let Outcome::Done { answer: Ok(_), changes } = &mut outcome
            && self.1.answer_permission(on.state).is_some()
            && on.state.wrapping.sealing().is_some()
        {
            changes.push(Change::Audit);
        }
        verdict.map_or_else(|refusal| Outcome::answer(Err(refusal)), |()| outcome)
    }
}

impl Question for RecheckOnBehalfOf {
    type Answer = Result<RecheckOutcome, Refusal>;

    const NAME: &'static str = RecheckUser::NAME;

    fn subject(&self) -> String {
        self.1.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.1.subject_parts()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        match self.0.require(on.state, on.now.wall, &[Permission::Change]) {
            Ok(()) => self.1.decide(on).map(Ok),
            Err(refusal) => Outcome::answer(Err(refusal)),
        }
    }
}

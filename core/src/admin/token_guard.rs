//! Limits the changes that an API token can make. The check looks at a request's changes instead of its parameters, so
//! it covers every route that reaches an administrator's account, and runs on the state on which they are written.

use super::api_tokens::{ApiTokenFault, active_access};
use super::node_invitations::record_inviter;
use crate::ask::{Actor, Change, Context, Details, Outcome, Question, Refusal, Work};
use crate::login::exposure::Channel;
use crate::state::{
    AppPassword, Authenticator, CellId, Collection, Credential, FactorResets, FormerSubjects, Group, Member,
    Membership, Passkey, Permission, Profile, RecoveryCodes, Sub, TokenDenial, TokenGrant, TotpKey, UpstreamIdentity,
    Value, View, WriteKind, status,
};

/// The collections, keyed by login name, that determine who can sign in as a user.
const CREDENTIALS: [Collection; 7] = [
    Sub::COLLECTION,
    FormerSubjects::COLLECTION,
    Credential::COLLECTION,
    TotpKey::COLLECTION,
    Authenticator::COLLECTION,
    RecoveryCodes::COLLECTION,
    FactorResets::COLLECTION,
];

/// An administrative request. If its actor is an API token, the token must be allowed to make all of its changes.
/// A node invitation that the request creates depends on the actor.
#[derive(Debug)]
pub struct OnBehalfOf<Q>(pub Actor, pub Q);

impl<T: Send + 'static, Q: Question<Answer = Result<T, Refusal>>> Question for OnBehalfOf<Q> {
    type Answer = Result<T, Refusal>;

    const NAME: &'static str = Q::NAME;

    fn write_kind(&self) -> WriteKind {
        self.1.write_kind()
    }

    fn subject(&self) -> String {
        self.1.subject()
    }

    fn details(&self, before: &View) -> Details {
        self.1.details(before)
    }

    fn is_worth_a_line(answer: &Self::Answer) -> bool {
        Q::is_worth_a_line(answer)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        let mut outcome = super::recovery::refuse_stale_no_op(on.state, self.1.write_kind(), self.1.decide(on));
        if let Outcome::Done { changes, .. } = &mut outcome
            && let Err(refusal) = record_inviter(on, &self.0, changes)
        {
            return Outcome::answer(Err(refusal));
        }
        if let Outcome::Done { changes, .. } = &mut outcome {
            Channel::of_actor(on.state, &self.0).record(on.state, changes);
        }
        let Actor::ApiToken(token) = &self.0 else { return outcome };
        let needed = match &outcome {
            Outcome::Done { changes, .. } | Outcome::Work(Work::Settle(changes)) => {
                changes.iter().map(|change| permission_for(on.state, change)).collect()
            }
            // Setting the current password changes nothing, so the response would confirm a guessed password.
            Outcome::Work(Work::VerifyPassword { .. }) if on.state.has_role(&self.subject()) => {
                vec![Permission::Granted(TokenGrant::Administrators)]
            }
            Outcome::Work(_) | Outcome::Missing(..) => Vec::new(),
        };
        match check(on, &token.id, needed) {
            Ok(()) => outcome,
            Err(refusal) => Outcome::answer(Err(refusal)),
        }
    }
}

/// The token may have lost its rights while the request was waiting, so they are determined again.
fn check(on: &Context<'_>, id: &str, needed: Vec<Permission>) -> Result<(), Refusal> {
    let access = active_access(on.state, id, on.now.wall).map_err(|fault| match fault {
        ApiTokenFault::NotReady => Refusal::Unavailable,
        _ => Refusal::Forbidden(TokenDenial::Inactive),
    })?;
    needed.into_iter().try_for_each(|permission| access.check(permission)).map_err(Refusal::Forbidden)
}

pub(super) fn permission_for(state: &View, change: &Change) -> Permission {
    let administrators = Permission::Granted(TokenGrant::Administrators);
    let revocation = |cell: &CellId| match state.has_role(AppPassword::user_of(&cell.id)) {
        true => Permission::Change,
        false => Permission::RevokeAppPasswords,
    };
    match change {
        Change::Put(cell, value) if affects_role(state, cell, Some(value)) => administrators,
        Change::Remove(cell) if affects_role(state, cell, None) => administrators,
        Change::Put(cell, _) if cell.collection == status::APP_PASSWORDS => revocation(cell),
        Change::Remove(cell) if cell.collection == AppPassword::COLLECTION => revocation(cell),
        // A caller who knows a wrapping key can forge an administrator's session.
        Change::AddWrappingKey(_) => administrators,
        Change::Pin(_) | Change::Say(..) | Change::Tell(_) | Change::Invite(_) => {
            Permission::Granted(TokenGrant::Nodes)
        }
        Change::AcceptDatabase | Change::Resume(_) => Permission::Never,
        _ => Permission::Change,
    }
}

/// Whether a write or a removal changes who has a role, or who can sign in as a user with a role.
fn affects_role(state: &View, cell: &CellId, value: Option<&Value>) -> bool {
    let id = &*cell.id;
    match cell.collection {
        Membership::COLLECTION => Membership::parse(id).is_some_and(|(_, group)| state.confers_role(group)),
        crate::state::RoleGroups::COLLECTION => true,
        Group::COLLECTION => state.confers_role(id),
        // Any token with the admin role may lock out a compromised account.
        status::USERS => state.has_role(id) && value != Some(&status::denied()),
        Profile::COLLECTION => {
            let guarded = |profile: &Profile| (profile.email.clone(), profile.email_verified, profile.protected);
            let before = state.user(id).map(|user| guarded(user.profile));
            state.has_role(id) && before != value.and_then(Value::read::<Profile>).map(guarded)
        }
        Passkey::COLLECTION => versions::<Passkey>(state, id, value).any(|passkey| state.has_role(&passkey.owner)),
        UpstreamIdentity::COLLECTION => {
            versions::<UpstreamIdentity>(state, id, value).any(|account| state.has_role(&account.user))
        }
        collection => CREDENTIALS.contains(&collection) && state.has_role(id),
    }
}

/// The stored value of a cell, and the one that replaces it.
fn versions<'a, T: Member>(state: &'a View, id: &str, value: Option<&'a Value>) -> impl Iterator<Item = &'a T> {
    state.get::<T>(id).into_iter().chain(value.and_then(Value::read::<T>))
}

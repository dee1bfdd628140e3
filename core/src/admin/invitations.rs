//! Requests that create, revoke and use reusable invitations.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use zeroize::Zeroizing;

use super::{AddUser, Password};
use crate::compact::CollectTree;
use crate::config::{MAX_OPEN_USER_INVITATIONS, MAX_USER_INVITATION_TTL, USER_INVITATION_RETENTION};
use crate::fault::Invalid;
use crate::login::exposure::CredentialChannel;
use crate::request::{
    Actor, AuditDetails, Change, Context, Decision, DecisionResult, DirectoryQuery, DirectoryResponse, EarlyExit,
    Refusal, Revocation, Work,
};
use crate::state::{
    Activity, CellId, CollectionValue, CredentialRejection, DataKey, Group, InvitationCreator, InvitationStatus,
    InvitationUse, Membership, NameClaimant, Profile, RevocationMark, UserInvitation, View, WriteKind, name, status,
};
use crate::time::Wall;

/// The path of an invitation's page, without the secret at its end.
pub const INVITATION_PATH: &str = "/ui/join/";
const MIN_TTL: Duration = Duration::from_secs(60);
/// How many old invitations one creation removes, which bounds the size of its write.
const MAX_PRUNED_PER_WRITE: usize = 2;

/// Creates a reusable invitation.
#[derive(Clone, Debug)]
pub struct CreateInvitation {
    /// A note for administrators; may be empty.
    pub description: String,
    /// The time until it expires.
    pub lifetime: Duration,
    /// The number of accounts that it may create.
    pub max_uses: u32,
    /// The groups of new users. Each must exist, and none may grant a role.
    pub groups: BTreeSet<String>,
    /// The operator or an administrator.
    pub creator: Actor,
}

/// A new invitation. Its link cannot be recovered later.
pub struct NewInvitation {
    /// The ID under which it is listed.
    pub id: String,
    /// The URL that visitors open.
    pub link: Zeroizing<String>,
    /// When it expires.
    pub expires: Wall,
}

/// Revokes a reusable invitation permanently. The users who have joined are not affected.
#[derive(Debug)]
pub struct RevokeInvitation {
    /// The invitation's ID.
    pub id: String,
}

/// Checks that an invitation can be used. It changes nothing.
pub struct ReadInvitation {
    /// The last segment of the link.
    pub secret: Zeroizing<String>,
}

/// Creates a user with an invitation, and records the use in the same write. The user then signs in with the password.
pub struct UseInvitation {
    /// The last segment of the link.
    pub secret: Zeroizing<String>,
    /// The username, as it was typed.
    pub username: String,
    /// The display name; may be empty.
    pub name: String,
    /// The email address, which is stored as unverified; may be empty.
    pub email: String,
    /// The password, as it was typed.
    pub password: Zeroizing<String>,
}

/// Why an invitation created no account.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvitationFault {
    /// No invitation has this secret.
    #[error("the invitation link is incomplete or unknown")]
    Unknown,
    /// The invitation has a status other than [`InvitationStatus::Open`].
    #[error("the invitation link is no longer valid")]
    Closed(InvitationStatus),
    /// A field of the form is not acceptable: `user`, `name`, `email` or `password`.
    #[error(transparent)]
    Invalid(Invalid),
    /// The username may belong to a directory user.
    #[error("the username cannot be checked because the directory is unreachable: try again later")]
    DirectoryUnreachable,
    /// This node may lack a revocation.
    #[error("this node is not ready")]
    NotReady,
}

impl From<Invalid> for EarlyExit<InvitationFault> {
    fn from(invalid: Invalid) -> EarlyExit<InvitationFault> {
        EarlyExit::Refused(InvitationFault::Invalid(invalid))
    }
}

impl CreateInvitation {
    fn validate_request(&self, state: &View, now: Wall) -> Result<(), Refusal> {
        if !(MIN_TTL..=MAX_USER_INVITATION_TTL).contains(&self.lifetime) {
            return Err(Refusal::invalid("expires_in_s", "an invitation must expire after 1 minute to 28 days"));
        }
        for group in &self.groups {
            if !state.may_invite_to_group(group) {
                let problem = format!(
                    "an invitation cannot grant the administrator or help desk group {group:?}: add users to it \
                     after they have joined"
                );
                return Err(Refusal::invalid("groups", problem));
            }
            state.get::<Group>(group).ok_or_else(|| Refusal::not_found("group", group.as_str()))?;
        }
        let all = state.all::<UserInvitation>("");
        let open =
            all.filter(|(id, invitation)| state.invitation_status(id, invitation, now) == InvitationStatus::Open);
        if open.count() >= MAX_OPEN_USER_INVITATIONS {
            let problem = format!("at most {MAX_OPEN_USER_INVITATIONS} invitations can be open: revoke one first");
            return Err(Refusal::invalid("invitation", problem));
        }
        Ok(())
    }
}

impl Decision for CreateInvitation {
    type Value = NewInvitation;
    type Fault = Refusal;

    const NAME: &'static str = "create_invitation";

    fn subject(&self) -> String {
        self.description.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        let fields = [
            ("groups", json!(self.groups)),
            ("max_uses", json!(self.max_uses)),
            ("expires_in_s", json!(self.lifetime.as_secs())),
        ];
        fields.into_iter().map(|(key, value)| (key.to_owned(), value)).collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<NewInvitation> {
        let (state, now) = (on.state, on.now.wall);
        let forbidden = || Refusal::invalid("invitation", "only an administrator can create an invitation link");
        let creator = match &self.creator {
            Actor::Operator => None,
            Actor::User(user) => Some(state.invitation_creator(user).ok_or_else(forbidden)?),
            Actor::ApiToken(token) => {
                let owner = state.invitation_creator(&token.owner).ok_or_else(forbidden)?;
                Some(InvitationCreator { api_token: Some(token.id.to_string()), ..owner })
            }
            Actor::Anonymous(_) | Actor::Client(_) => return Err(forbidden().into()),
        };
        self.validate_request(state, now)?;
        let secret = Zeroizing::new(
            URL_SAFE_NO_PAD.encode(&on.idempotent_bytes::<32>("user invitation", &self.description)[..]),
        );
        let with_stamp = |group: &String| (group.clone(), state.encoded_stamp(RevocationMark::Group(group)));
        let invitation = UserInvitation {
            hash: UserInvitation::hash_secret(&secret),
            description: self.description.clone(),
            created: now,
            expires: now.after(self.lifetime),
            max_uses: self.max_uses,
            groups: self.groups.iter().map(with_stamp).collect_tree(),
            stamp: state.encoded_stamp(RevocationMark::Cluster),
            creator,
        };
        let id = UserInvitation::id_from_secret(&secret);
        let mut changes = vec![Change::put(id.as_str(), &invitation)?];
        changes.extend(prune_invitations(state, now));
        let link = format!("{}{INVITATION_PATH}{}", state.config.issuer.trim_end_matches('/'), *secret).into();
        Ok((NewInvitation { id, link, expires: invitation.expires }, changes))
    }
}

/// Removes invitations that expired long ago, with their uses and revocations.
fn prune_invitations(state: &View, now: Wall) -> Vec<Change> {
    let old = state
        .all::<UserInvitation>("")
        .filter(|(_, invitation)| invitation.expires.after(USER_INVITATION_RETENTION) <= now);
    let mut changes = Vec::new();
    for (id, _) in old.take(MAX_PRUNED_PER_WRITE) {
        changes.push(Change::remove::<UserInvitation>(id));
        changes.push(Change::Remove(CellId::new(status::INVITATIONS, id.clone())));
        changes.extend(state.invitation_use_ids(id).map(Change::remove::<InvitationUse>));
    }
    changes
}

impl Decision for RevokeInvitation {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "revoke_invitation";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        if on.state.value(UserInvitation::COLLECTION, &self.id).is_none() {
            // The invitation may have been created on another node and not replicated yet.
            let missing = on.state.newer_lookup(DataKey::Invitation(self.id.clone()));
            return Err(EarlyExit::Missing(missing, Refusal::not_found("invitation", self.id.as_str())));
        }
        Ok(((), Change::revoke(Revocation::UserInvitation(&self.id), on.state)))
    }
}

/// The invitation with this secret and its ID, if it can be used now.
fn find_usable_invitation<'a>(
    on: &Context<'a>,
    secret: &str,
) -> Result<(String, &'a UserInvitation), EarlyExit<InvitationFault>> {
    let state = on.state;
    // A node with stale data may not have received the invitation's revocation.
    if !state.may(Activity::Validate) {
        return Err(InvitationFault::NotReady.into());
    }
    let Some((id, invitation)) = state.find_invitation(secret) else {
        // It may have been created on another node a moment ago.
        let missing = state.newer_lookup(DataKey::Invitation(UserInvitation::id_from_secret(secret)));
        return Err(EarlyExit::Missing(missing, InvitationFault::Unknown));
    };
    match (state.check(&(&*id, invitation), on.now.wall), state.invitation_status(&id, invitation, on.now.wall)) {
        (Err(CredentialRejection::Unavailable), _) => Err(InvitationFault::NotReady.into()),
        (Ok(()), InvitationStatus::Open) => Ok((id, invitation)),
        (_, closed) => Err(InvitationFault::Closed(closed).into()),
    }
}

impl Decision for ReadInvitation {
    type Value = ();
    type Fault = InvitationFault;

    const NAME: &'static str = "read_invitation";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), InvitationFault> {
        find_usable_invitation(on, &self.secret).map(|_| ((), Vec::new()))
    }
}

fn name_taken_error() -> Invalid {
    Invalid::new("user", "this username is not available: choose another one")
}

/// Converts a refusal to add the user. It does not reveal the name of the user who already exists.
fn to_invitation_fault(refusal: Refusal) -> InvitationFault {
    InvitationFault::Invalid(if let Refusal::Invalid(invalid) = refusal { invalid } else { name_taken_error() })
}

impl UseInvitation {
    /// The profile of the new user. Many apps match accounts by address without reading `email_verified`, so an address
    /// that another user has is refused even though it would be unverified.
    fn new_user_profile(&self, state: &View) -> Result<Profile, Invalid> {
        let non_empty = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        let email = non_empty(&self.email).map(|typed| name::email_address(&typed)).transpose()?;
        if email
            .as_deref()
            .is_some_and(|email| state.is_address_in_use(email) || state.user_with_same_name(email).is_some())
        {
            return Err(Invalid::new("email", "another account already has this email address"));
        }
        // An unset flag would mean that an administrator entered the address, and password links could be sent to it.
        let email_verified = email.as_ref().map(|_| false);
        Ok(Profile { name: non_empty(&name::display_name(&self.name)), email, email_verified, ..Profile::default() })
    }
}

/// Refuses the name of a directory user who has not signed in yet, and who would otherwise be locked out.
fn reject_directory_username(on: &Context<'_>, user: &str) -> Result<(), EarlyExit<InvitationFault>> {
    match (on.state.directory(), on.known.directory_response()) {
        (None, _) | (_, Some(DirectoryResponse::Nobody)) => Ok(()),
        (_, Some(DirectoryResponse::Person { .. })) => Err(name_taken_error().into()),
        (_, Some(DirectoryResponse::Silent)) => Err(InvitationFault::DirectoryUnreachable.into()),
        (_, None) => Err(EarlyExit::Work(Work::QueryDirectory(DirectoryQuery::Named { username: user.to_owned() }))),
    }
}

impl Decision for UseInvitation {
    /// The login name of the new user.
    type Value = String;
    type Fault = InvitationFault;

    const NAME: &'static str = "use_invitation";

    fn subject(&self) -> String {
        name::normalize_name(&self.username)
    }

    fn details(&self, _: &View) -> AuditDetails {
        [("invitation".to_owned(), json!(UserInvitation::id_from_secret(&self.secret)))].collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<String, InvitationFault> {
        let (state, (id, invitation)) = (on.state, find_usable_invitation(on, &self.secret)?);
        let (user, profile) = (name::normalize_name(&self.username), self.new_user_profile(state)?);
        let add = |password| {
            let (name, groups) = (self.username.clone(), state.invitation_groups(invitation));
            let question = AddUser { name, profile: json!(profile), groups, password };
            question.add_user(on, NameClaimant::Visitor).map_err(|stop| stop.map(to_invitation_fault))
        };
        state.check_new_password(&user, &profile, &self.password).map_err(Invalid::from)?;
        // Claiming the name reads all profiles, so it happens once: after the cheap checks, and before the slow work.
        reject_directory_username(on, &user).or_else(|stop| add(None).and(Err(stop)))?;
        let (sub, mut changes) = add(Some(Password::Plain(self.password.clone())))?;
        // A membership that an older build left behind has no subject, and would apply to the new owner of the name.
        let prefix = Membership::id_prefix(&user);
        for id in state.ids(Membership::COLLECTION, &prefix).take_while(|id| id.starts_with(&prefix)) {
            let cell = CellId::of::<Membership>(id.clone());
            if !changes.iter().any(|change| change.cell() == Some(&cell)) {
                changes.push(Change::Remove(cell));
            }
        }
        let record = InvitationUse { user: user.clone(), sub, at: on.now.wall };
        changes.push(Change::put(InvitationUse::id(&id, sub), &record)?);
        if let Some(token) = invitation.creator.as_ref().and_then(|creator| creator.api_token.as_deref()) {
            CredentialChannel::for_token(state, token).record_exposure(state, &mut changes);
        }
        Ok((user, changes))
    }
}

impl std::fmt::Debug for NewInvitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NewInvitation").field("id", &self.id).finish_non_exhaustive()
    }
}

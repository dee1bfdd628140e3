//! What an API token may do: its role and its grants, limited by its owner's current role.

use std::collections::BTreeSet;
use std::fmt;

use minicbor::{Decode, Encode};

use crate::fault::Message;
use crate::state::{ApiToken, View};

/// The role of an API token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum TokenRole {
    /// Reads and changes everything that needs no [grant](TokenGrant).
    #[n(0)]
    Admin,
    /// Reads users. For users without a role, it also creates password links and revokes app passwords.
    #[n(1)]
    HelpDesk,
    /// Reads what an administrator can read.
    #[n(2)]
    ReadOnly,
    /// Provisions the users and groups of one SCIM source.
    #[n(3)]
    Scim,
}

/// A privilege that a token with the admin role has only if it was granted at creation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
#[cbor(index_only)]
pub enum TokenGrant {
    /// Invite nodes, and change the cluster's membership.
    #[n(0)]
    Nodes,
    /// Change cluster-wide settings.
    #[n(1)]
    Settings,
    /// Appoint and dismiss administrators and help desk members, and change their credentials.
    #[n(2)]
    Administrators,
}

/// What a request requires of its caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Reading users.
    ViewUsers,
    /// Creating password links.
    CreateLinks,
    /// Revoking the app passwords of a user without a role.
    RevokeAppPasswords,
    /// Reading anything else.
    View,
    /// Making a change that needs no grant.
    Change,
    /// Making a change that needs this grant.
    Granted(TokenGrant),
    /// No token may make the request.
    Never,
    /// Reading and changing a SCIM source's own users and groups.
    Provision,
}

/// The rights of an API token at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TokenAccess {
    /// The token's ID.
    pub id: String,
    /// The token's name.
    pub name: String,
    /// The owner's login name.
    pub owner: String,
    /// The SCIM source to which the token is confined.
    pub source: Option<String>,
    role: TokenRole,
    grants: BTreeSet<TokenGrant>,
    /// [`TokenRole::Admin`], [`TokenRole::HelpDesk`], or `None` if the owner has no role.
    owner_role: Option<TokenRole>,
}

/// Why a valid token may not make a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message().text)]
pub enum TokenDenial {
    /// The token's own role is insufficient.
    Role,
    /// The token's role is sufficient, but its owner's is not.
    OwnerRole,
    /// The token lacks a grant.
    Grant(TokenGrant),
    /// The token ended while its request was waiting.
    Inactive,
    /// The request needs a user or the operator.
    Never,
    /// A SCIM source tried to enable a user whom it did not disable.
    DisabledByAdministrator,
    /// A SCIM source tried to change what identifies a user with a role.
    PrivilegedUser,
    /// A SCIM source tried to add a member to one of its groups that is a role group.
    RoleGroup,
}

impl TokenDenial {
    /// The error's message, with its ID and arguments.
    pub fn message(&self) -> Message {
        match self {
            TokenDenial::Role => {
                Message::new("api_token_role_insufficient", "the API token's role does not permit this request", &[])
            }
            TokenDenial::OwnerRole => Message::new(
                "api_token_owner_role_insufficient",
                "the API token's owner no longer has the role that this request requires",
                &[],
            ),
            TokenDenial::Grant(grant) => Message::new(
                "api_token_grant_missing",
                "this request requires an API token that was created with the grant `{grant}`",
                &[&grant.name()],
            ),
            TokenDenial::Inactive => Message::new(
                "api_token_ended_during_request",
                "the API token expired or was revoked while the request was in progress",
                &[],
            ),
            TokenDenial::DisabledByAdministrator => Message::new(
                "scim_user_disabled_locally",
                "an administrator disabled this user, so only an administrator can enable them",
                &[],
            ),
            TokenDenial::PrivilegedUser => Message::new(
                "scim_user_privileged",
                "this user has a role: set change_privileged_email to let the source change their email or externalId",
                &[],
            ),
            TokenDenial::RoleGroup => Message::new(
                "scim_role_group",
                "a source cannot add members to a role group: choose a local role group, and map this group to it",
                &[],
            ),
            TokenDenial::Never => Message::new(
                "api_token_not_allowed",
                "API tokens cannot make this request: sign in as an administrator, or run the command on a node's \
                 host",
                &[],
            ),
        }
    }
}

impl TokenRole {
    /// The roles for the admin API, the least privileged first.
    pub const ALL: [TokenRole; 3] = [TokenRole::ReadOnly, TokenRole::HelpDesk, TokenRole::Admin];

    /// The stable name in requests and responses.
    pub fn name(self) -> &'static str {
        match self {
            TokenRole::Admin => "admin",
            TokenRole::HelpDesk => "help-desk",
            TokenRole::ReadOnly => "read-only",
            TokenRole::Scim => "scim",
        }
    }

    /// The role with this name.
    pub fn parse(name: &str) -> Option<TokenRole> {
        TokenRole::ALL.into_iter().find(|role| role.name() == name)
    }

    pub(crate) fn allows(self, permission: Permission) -> bool {
        match permission {
            Permission::Provision => matches!(self, TokenRole::Scim | TokenRole::Admin),
            _ if self == TokenRole::Scim => false,
            Permission::ViewUsers => true,
            Permission::CreateLinks | Permission::RevokeAppPasswords => self != TokenRole::ReadOnly,
            Permission::View => self != TokenRole::HelpDesk,
            Permission::Change | Permission::Granted(_) => self == TokenRole::Admin,
            Permission::Never => false,
        }
    }
}

impl TokenGrant {
    /// All grants.
    pub const ALL: [TokenGrant; 3] = [TokenGrant::Nodes, TokenGrant::Settings, TokenGrant::Administrators];

    /// The stable name in requests and responses.
    pub fn name(self) -> &'static str {
        match self {
            TokenGrant::Nodes => "nodes",
            TokenGrant::Settings => "settings",
            TokenGrant::Administrators => "administrators",
        }
    }

    /// The grant with this name.
    pub fn parse(name: &str) -> Option<TokenGrant> {
        TokenGrant::ALL.into_iter().find(|grant| grant.name() == name)
    }
}

impl TokenAccess {
    /// Checks that the token has a permission.
    ///
    /// # Errors
    /// What the token or its owner lacks.
    pub fn check(&self, permission: Permission) -> Result<(), TokenDenial> {
        let owner_allows = self.owner_role.is_some_and(|role| role.allows(permission));
        let is_granted = |grant| self.grants.contains(&grant);
        match permission {
            Permission::Never => Err(TokenDenial::Never),
            Permission::Provision if self.source.is_none() => Err(TokenDenial::Role),
            _ if !self.role.allows(permission) => Err(TokenDenial::Role),
            _ if !owner_allows => Err(TokenDenial::OwnerRole),
            Permission::Granted(grant) if !is_granted(grant) => Err(TokenDenial::Grant(grant)),
            _ => Ok(()),
        }
    }

    /// Checks that the token may create a sign-in link for this user.
    ///
    /// # Errors
    /// As [`TokenAccess::check`].
    pub(crate) fn check_may_create_link(&self, state: &View, user: &str) -> Result<(), TokenDenial> {
        self.check(state.link_permission(user))
    }
}

/// Formats the token as the audit log names it.
impl fmt::Display for TokenAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "token {} ({})", self.name, self.id)
    }
}

impl View {
    /// The rights that a token has while it is active. `None` if it does not exist.
    pub fn token_access(&self, id: &str) -> Option<TokenAccess> {
        let token = self.get::<ApiToken>(id)?;
        // Concurrent transfers can leave several owners. The token gets only a role that all of them have.
        let all_owners = |test: fn(&View, &str) -> bool| {
            self.token_versions(id).all(|one| !one.depends_on_owner() || test(self, &one.owner.user))
        };
        let owner_role = match all_owners(View::is_admin) {
            true => Some(TokenRole::Admin),
            false => all_owners(View::has_effective_role).then_some(TokenRole::HelpDesk),
        };
        let (name, owner) = (token.name.clone(), token.owner.user.clone());
        Some(TokenAccess {
            id: id.to_owned(),
            name,
            owner,
            source: token.source_name().map(str::to_owned),
            role: token.role,
            grants: token.grants.clone(),
            owner_role,
        })
    }

    /// Whether a user belongs to a role group, even if the role is withheld. This decides how the account is protected;
    /// [`View::is_admin`] and [`View::is_helper`] decide what the user may do.
    pub fn has_role(&self, user: &str) -> bool {
        self.is_in_admin_group(user) || self.is_member(user, self.helper_group())
    }

    /// Whether a user belongs to the administrator group, even if the role is withheld.
    pub(crate) fn is_in_admin_group(&self, user: &str) -> bool {
        self.is_member(user, self.admin_group())
    }

    /// Whether a user may act as an administrator or for the help desk.
    pub(crate) fn has_effective_role(&self, user: &str) -> bool {
        self.is_admin(user) || self.is_helper(user)
    }

    /// The permission for creating a link with which its bearer can sign in as this user.
    pub(crate) fn link_permission(&self, user: &str) -> Permission {
        match self.has_role(user) {
            true => Permission::Granted(TokenGrant::Administrators),
            false => Permission::CreateLinks,
        }
    }

    /// Whether the members of a group are administrators or help desk members.
    pub fn confers_role(&self, group: &str) -> bool {
        group == self.admin_group() || group == self.helper_group()
    }

    /// The permissions that an API token needs to change or test a section of the settings.
    pub fn section_permissions(&self, section: &str) -> &'static [Permission] {
        const SETTINGS: Permission = Permission::Granted(TokenGrant::Settings);
        match section {
            "pages" | "policies" | "accounts" | "lifetimes" | "backups" | "audit" => &[SETTINGS],
            // The mail server receives the password links of help desk members, but never those of administrators.
            "mail" if self.memberships_in(&[self.helper_group()]).next().is_none() => &[SETTINGS],
            // A provider or the directory decides who signs in as a user, and can map its groups to roles.
            _ => &[SETTINGS, Permission::Granted(TokenGrant::Administrators)],
        }
    }
}

//! Reports who can use an app and who has a role, for access reviews. It explains the results of the access checks,
//! and enforces nothing itself.

use std::borrow::Cow;
use std::collections::BTreeSet;

use crate::compact::CollectTree;
use crate::state::{ApiToken, AppProtocol, Client, DenialReason, Permission, Profile, Sub, TokenRole, View};

/// Why a user can use an app.
#[derive(Clone, Debug)]
pub struct AppAccess<'a> {
    /// The user's profile.
    pub profile: Box<Cow<'a, Profile>>,
    /// The keys of the user's groups that the app's rules name. Empty if the app is open to all users.
    pub groups: BTreeSet<&'a str>,
    /// Whether the user must first set up a second factor.
    pub needs_second_factor: bool,
}

/// Whether a role is in effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoleStatus {
    /// It is in effect.
    Active,
    /// The user has an exposed credential.
    Withheld,
    /// The user is disabled, or has left the directory.
    Disabled,
    /// The API token's owner lacks the role.
    Limited,
}

impl RoleStatus {
    /// The stable name in exports.
    pub fn name(self) -> &'static str {
        match self {
            RoleStatus::Active => "active",
            RoleStatus::Withheld => "withheld",
            RoleStatus::Disabled => "disabled",
            RoleStatus::Limited => "limited",
        }
    }
}

impl Client {
    /// Whether this is a confidential OAuth client to which no user signs in.
    pub fn is_service(&self) -> bool {
        let for_users = ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"];
        self.protocol() == AppProtocol::OpenId
            && self.is_confidential()
            && !for_users.into_iter().any(|grant| self.grants.contains(grant))
    }
}

impl View {
    /// The result of [`View::may_use`] with its reason. `None` if the user lacks more than a second factor.
    pub fn app_access(&self, user: &str, client: &str) -> Option<AppAccess<'_>> {
        let sub = *self.get::<Sub>(user)?;
        let needs_second_factor = match self.check_app_access(user, sub, client, self.requires_two_factors(user)) {
            Ok(()) => false,
            // This is only the first reason. A concurrent rule may exclude the user in any case.
            Err(DenialReason::NoSecondFactor) if self.is_assigned(user, sub, client, &self.app_rules(client)) => true,
            Err(_) => return None,
        };
        let (_, profile) = self.peek_enabled_user(user)?;
        let named = self.app_rules(client).into_iter().flatten().flat_map(|rule| rule.groups.iter().flatten());
        let groups = named.map(String::as_str).filter(|group| self.is_effective_member(user, group)).collect_tree();
        Some(AppAccess { profile, groups, needs_second_factor })
    }

    /// The role, the group's key and the status for each role group of a user.
    pub fn roles_of(&self, user: &str) -> Vec<(TokenRole, &str, RoleStatus)> {
        let groups = [(TokenRole::Admin, self.admin_group()), (TokenRole::HelpDesk, self.helper_group())];
        let own = groups.into_iter().filter(|(_, group)| self.is_member(user, group));
        Vec::from_iter(own.filter_map(|(role, group)| {
            let status = match self.user(user).map(|_| !self.is_active_user(user))? {
                true => RoleStatus::Disabled,
                false if self.is_admin(user) || role == TokenRole::HelpDesk && self.is_helper(user) => {
                    RoleStatus::Active
                }
                false => RoleStatus::Withheld,
            };
            Some((role, group, status))
        }))
    }

    /// Whether an active API token can act in its role.
    pub fn token_role_status(&self, id: &str) -> RoleStatus {
        let can_act = self.token_access(id).zip(self.get::<ApiToken>(id)).is_some_and(|(access, token)| {
            let typical = match token.role {
                TokenRole::HelpDesk => Permission::CreateLinks,
                TokenRole::Scim => Permission::Provision,
                TokenRole::Admin | TokenRole::ReadOnly => Permission::View,
            };
            access.check(typical).is_ok()
        });
        if can_act { RoleStatus::Active } else { RoleStatus::Limited }
    }
}

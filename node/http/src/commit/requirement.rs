//! The access requirements of admin routes and console pages.

use symbolon_core::state::{Guard, Permission, TokenGrant, View};

/// What an admin route or a console page requires of its caller.
#[derive(Clone, Copy)]
pub struct Requirement {
    permissions: Permissions,
    /// If every session must be recent, whatever the policies are: the error message for one that is not.
    pub stale_session_error: Option<&'static str>,
}

#[derive(Clone, Copy)]
enum Permissions {
    Fixed(&'static [Permission]),
    /// Those for changing the object that the first path parameter names.
    OfTarget(Guard),
}

pub(crate) const SETTINGS_REAUTH_MESSAGE: &str =
    "settings can be changed only within 15 minutes of a full sign-in: sign in again";

pub(crate) const BROWSER_REAUTH_MESSAGE: &str = "a browser session can make changes only within 15 minutes of a full \
    sign-in, including any second factor: sign in again, or use /api/auth/login";

impl Requirement {
    /// For console pages that require no role.
    pub const SIGNED_IN: Requirement = Requirement::fixed(&[]);
    pub const VIEW_USERS: Requirement = Requirement::fixed(&[Permission::ViewUsers]);
    pub const CREATE_LINKS: Requirement = Requirement::fixed(&[Permission::CreateLinks]);
    pub const REVOKE_APP_PASSWORDS: Requirement = Requirement::fixed(&[Permission::RevokeAppPasswords]);
    pub const VIEW: Requirement = Requirement::fixed(&[Permission::View]);
    pub const CHANGE: Requirement = Requirement::fixed(&[Permission::Change]);
    pub(crate) const NODES: Requirement = Requirement::fixed(&[Permission::Granted(TokenGrant::Nodes)]);
    pub(crate) const ADMINISTRATORS: Requirement =
        Requirement::fixed(&[Permission::Granted(TokenGrant::Administrators)]);
    /// An approval puts an app's provisioning settings into effect.
    pub const PROVISIONING: Requirement =
        Requirement::fixed(&[Permission::Granted(TokenGrant::Settings)]).and_recent_sign_in(SETTINGS_REAUTH_MESSAGE);
    pub(crate) const NO_API_TOKEN: Requirement = Requirement::fixed(&[Permission::Never]);
    /// A token outlives the session that creates it.
    pub(crate) const ISSUE_TOKENS: Requirement = Requirement::NO_API_TOKEN.and_recent_sign_in(
        "API tokens can be created or transferred only within 15 minutes of a full sign-in: sign in again",
    );
    /// Settings decide who can sign in, and where reset links are sent.
    pub(crate) const SECTION: Requirement =
        Requirement::for_target(Guard::By(|view, name, _| view.section_permissions(name)))
            .and_recent_sign_in(SETTINGS_REAUTH_MESSAGE);
    pub(crate) const ALL_SECTIONS: Requirement = Requirement::fixed(&[
        Permission::Granted(TokenGrant::Settings),
        Permission::Granted(TokenGrant::Administrators),
    ])
    .and_recent_sign_in(SETTINGS_REAUTH_MESSAGE);

    const fn fixed(permissions: &'static [Permission]) -> Requirement {
        Requirement { permissions: Permissions::Fixed(permissions), stale_session_error: None }
    }

    pub(crate) const fn for_target(guard: Guard) -> Requirement {
        Requirement { permissions: Permissions::OfTarget(guard), stale_session_error: None }
    }

    /// Also requires a recent sign-in with all factors. The console does so for secrets, links for other users,
    /// settings and roles.
    pub const fn with_fresh_sign_in(self) -> Requirement {
        self.and_recent_sign_in(BROWSER_REAUTH_MESSAGE)
    }

    const fn and_recent_sign_in(self, message: &'static str) -> Requirement {
        Requirement { stale_session_error: Some(message), ..self }
    }

    /// `target` is the request's first path parameter.
    pub fn permissions(self, view: &View, target: &str) -> &'static [Permission] {
        match self.permissions {
            Permissions::Fixed(permissions) => permissions,
            Permissions::OfTarget(guard) => guard.permissions(view, target, None),
        }
    }
}

//! Declares admin routes. Each handler is registered with its [`Need`], which the [`Admin`](super::Admin) extractor
//! checks for sessions and API tokens alike.
//!
//! A need is the minimum for using a route. The core authorizes the resulting changes, so a route such as
//! `PATCH /api/admin/users/{name}` needs only [`Need::CHANGE`], although it can reach an administrator's account.

use symbolon_core::state::{Guard, Permission, TokenGrant, View};

use crate::http::middleware::routing::{self, Endpoint};

/// What a route requires of its caller.
#[derive(Clone, Copy)]
pub(super) struct Need {
    permissions: Permissions,
    /// If every session must be recent, whatever the policies are: the error message for one that is not.
    pub(super) recent: Option<&'static str>,
}

#[derive(Clone, Copy)]
enum Permissions {
    Fixed(&'static [Permission]),
    /// Those for changing the object that the first path parameter names.
    OfTarget(Guard),
}

pub(super) const SETTINGS_NOT_RECENT: &str =
    "settings can be changed only within 15 minutes of a full sign-in: sign in again";

impl Need {
    pub(super) const VIEW_USERS: Need = Need::of(&[Permission::ViewUsers]);
    pub(super) const CREATE_LINKS: Need = Need::of(&[Permission::CreateLinks]);
    pub(super) const REVOKE_APP_PASSWORDS: Need = Need::of(&[Permission::RevokeAppPasswords]);
    pub(super) const VIEW: Need = Need::of(&[Permission::View]);
    pub(super) const CHANGE: Need = Need::of(&[Permission::Change]);
    pub(super) const NODES: Need = Need::of(&[Permission::Granted(TokenGrant::Nodes)]);
    pub(super) const ADMINISTRATORS: Need = Need::of(&[Permission::Granted(TokenGrant::Administrators)]);
    pub(super) const NO_TOKEN: Need = Need::of(&[Permission::Never]);
    /// A token outlives the session that creates it.
    pub(super) const ISSUE_TOKENS: Need = Need::NO_TOKEN.and_recent(
        "API tokens can be created or transferred only within 15 minutes of a full sign-in: sign in again",
    );
    /// Settings decide who can sign in, and where reset links are sent.
    pub(super) const SECTION: Need =
        Need::of_target(Guard::By(|view, name, _| view.section_permissions(name))).and_recent(SETTINGS_NOT_RECENT);
    pub(super) const ALL_SECTIONS: Need =
        Need::of(&[Permission::Granted(TokenGrant::Settings), Permission::Granted(TokenGrant::Administrators)])
            .and_recent(SETTINGS_NOT_RECENT);

    const fn of(permissions: &'static [Permission]) -> Need {
        Need { permissions: Permissions::Fixed(permissions), recent: None }
    }

    pub(super) const fn of_target(guard: Guard) -> Need {
        Need { permissions: Permissions::OfTarget(guard), recent: None }
    }

    const fn and_recent(self, message: &'static str) -> Need {
        Need { recent: Some(message), ..self }
    }

    /// `target` is the request's first path parameter.
    pub(super) fn permissions(self, view: &View, target: &str) -> &'static [Permission] {
        match self.permissions {
            Permissions::Fixed(permissions) => permissions,
            Permissions::OfTarget(guard) => guard.permissions(view, target, None),
        }
    }
}

/// Paths whose handlers all have a need.
pub(super) struct Routes(routing::Routes);

/// The handlers of one path, each with its need.
pub(super) struct Methods(routing::Methods);

impl Routes {
    pub(super) fn new() -> Routes {
        Routes(routing::Routes::new())
    }

    pub(super) fn route(self, path: &str, methods: Methods) -> Routes {
        Routes(self.0.route(path, methods.0))
    }

    pub(super) fn merge(self, other: Routes) -> Routes {
        Routes(self.0.merge(other.0))
    }

    pub(super) fn into_inner(self) -> routing::Routes {
        self.0
    }
}

pub(super) fn get<T>(handler: impl Endpoint<T>, need: Need) -> Methods {
    Methods(routing::get(handler).with_extension(need))
}

pub(super) fn post<T>(handler: impl Endpoint<T>, need: Need) -> Methods {
    Methods(routing::post(handler).with_extension(need))
}

pub(super) fn put<T>(handler: impl Endpoint<T>, need: Need) -> Methods {
    Methods(routing::put(handler).with_extension(need))
}

pub(super) fn delete<T>(handler: impl Endpoint<T>, need: Need) -> Methods {
    Methods(routing::delete(handler).with_extension(need))
}

impl Methods {
    pub(super) fn post<T>(self, handler: impl Endpoint<T>, need: Need) -> Methods {
        Methods(self.0.post(handler).with_extension(need))
    }

    pub(super) fn put<T>(self, handler: impl Endpoint<T>, need: Need) -> Methods {
        Methods(self.0.put(handler).with_extension(need))
    }

    pub(super) fn patch<T>(self, handler: impl Endpoint<T>, need: Need) -> Methods {
        Methods(self.0.patch(handler).with_extension(need))
    }

    pub(super) fn delete<T>(self, handler: impl Endpoint<T>, need: Need) -> Methods {
        Methods(self.0.delete(handler).with_extension(need))
    }
}

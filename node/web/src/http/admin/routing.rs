//! Declares admin routes. The router, the permission check, the OpenAPI document and the refusal of unknown input all
//! derive from one declaration: a handler, its [`Requirement`] and its description.
//!
//! A requirement is the minimum for using a route. The core authorizes the resulting changes, so a route such as
//! `PATCH /api/admin/users/{name}` needs only [`Requirement::CHANGE`], although it can reach an administrator's
//! account.

use symbolon_core::state::{Guard, Permission, TokenGrant, View};

use crate::http::middleware::routing::{self, Endpoint};
use crate::http::openapi::{DraftOperation, Operation};

/// What an admin route or a console page requires of its caller.
#[derive(Clone, Copy)]
pub(in crate::http) struct Requirement {
    permissions: Permissions,
    /// If every session must be recent, whatever the policies are: the error message for one that is not.
    pub(in crate::http) stale_session_error: Option<&'static str>,
}

#[derive(Clone, Copy)]
enum Permissions {
    Fixed(&'static [Permission]),
    /// Those for changing the object that the first path parameter names.
    OfTarget(Guard),
}

pub(super) const SETTINGS_REAUTH_MESSAGE: &str =
    "settings can be changed only within 15 minutes of a full sign-in: sign in again";
pub(super) const BROWSER_REAUTH_MESSAGE: &str = "a browser session can make changes only within 15 minutes of a full \
    sign-in, including any second factor: sign in again, or use /api/auth/login";

impl Requirement {
    /// For console pages that require no role.
    pub(in crate::http) const SIGNED_IN: Requirement = Requirement::fixed(&[]);
    pub(in crate::http) const VIEW_USERS: Requirement = Requirement::fixed(&[Permission::ViewUsers]);
    pub(in crate::http) const CREATE_LINKS: Requirement = Requirement::fixed(&[Permission::CreateLinks]);
    pub(in crate::http) const REVOKE_APP_PASSWORDS: Requirement =
        Requirement::fixed(&[Permission::RevokeAppPasswords]);
    pub(in crate::http) const VIEW: Requirement = Requirement::fixed(&[Permission::View]);
    pub(in crate::http) const CHANGE: Requirement = Requirement::fixed(&[Permission::Change]);
    pub(super) const NODES: Requirement = Requirement::fixed(&[Permission::Granted(TokenGrant::Nodes)]);
    pub(super) const ADMINISTRATORS: Requirement =
        Requirement::fixed(&[Permission::Granted(TokenGrant::Administrators)]);
    /// An approval puts an app's provisioning settings into effect.
    pub(in crate::http) const PROVISIONING: Requirement =
        Requirement::fixed(&[Permission::Granted(TokenGrant::Settings)]).and_recent_sign_in(SETTINGS_REAUTH_MESSAGE);
    pub(super) const NO_API_TOKEN: Requirement = Requirement::fixed(&[Permission::Never]);
    /// A token outlives the session that creates it.
    pub(super) const ISSUE_TOKENS: Requirement = Requirement::NO_API_TOKEN.and_recent_sign_in(
        "API tokens can be created or transferred only within 15 minutes of a full sign-in: sign in again",
    );
    /// Settings decide who can sign in, and where reset links are sent.
    pub(super) const SECTION: Requirement =
        Requirement::for_target(Guard::By(|view, name, _| view.section_permissions(name)))
            .and_recent_sign_in(SETTINGS_REAUTH_MESSAGE);
    pub(super) const ALL_SECTIONS: Requirement = Requirement::fixed(&[
        Permission::Granted(TokenGrant::Settings),
        Permission::Granted(TokenGrant::Administrators),
    ])
    .and_recent_sign_in(SETTINGS_REAUTH_MESSAGE);

    const fn fixed(permissions: &'static [Permission]) -> Requirement {
        Requirement { permissions: Permissions::Fixed(permissions), stale_session_error: None }
    }

    pub(super) const fn for_target(guard: Guard) -> Requirement {
        Requirement { permissions: Permissions::OfTarget(guard), stale_session_error: None }
    }

    /// Also requires a recent sign-in with all factors. The console does so for secrets, links for other users,
    /// settings and roles.
    pub(in crate::http) const fn with_fresh_sign_in(self) -> Requirement {
        self.and_recent_sign_in(BROWSER_REAUTH_MESSAGE)
    }

    const fn and_recent_sign_in(self, message: &'static str) -> Requirement {
        Requirement { stale_session_error: Some(message), ..self }
    }

    /// `target` is the request's first path parameter.
    pub(in crate::http) fn permissions(self, view: &View, target: &str) -> &'static [Permission] {
        match self.permissions {
            Permissions::Fixed(permissions) => permissions,
            Permissions::OfTarget(guard) => guard.permissions(view, target, None),
        }
    }
}

/// Admin routes. Each handler is added at the path that [`Routes::at`] set last.
pub(super) struct Routes {
    router: routing::Routes,
    path: String,
    /// Evaluated on demand, so that a node derives no schemas when it starts.
    descriptions: Vec<Box<dyn Fn() -> Operation>>,
}

macro_rules! methods {
    ($($method:ident),*) => {$(
        pub(super) fn $method<T>(
            mut self,
            handler: impl Endpoint<T>,
            need: Requirement,
            describe: impl Fn(DraftOperation) -> Operation + 'static,
        ) -> Routes {
            let path = self.path.clone();
            self.router = self.router.route(&path, routing::$method(handler).with_extension(need));
            self.descriptions.push(Box::new(move || describe(DraftOperation::for_admins(stringify!($method), &path))));
            self
        }
    )*};
}

impl Routes {
    pub(super) fn new() -> Routes {
        Routes { router: routing::Routes::new(), path: String::new(), descriptions: Vec::new() }
    }

    pub(super) fn at(self, path: &str) -> Routes {
        Routes { path: path.to_owned(), ..self }
    }

    methods!(get, post, put, patch, delete);

    pub(super) fn put_and_patch<T>(
        self,
        handler: impl Endpoint<T>,
        requirement: Requirement,
        describe: impl Fn(DraftOperation) -> Operation + Copy + 'static,
    ) -> Routes {
        let alias = move |op| describe(op).summary("Equivalent to PUT.");
        self.put(handler.clone(), requirement, describe).patch(handler, requirement, alias)
    }

    pub(super) fn merge(mut self, other: Routes) -> Routes {
        self.descriptions.extend(other.descriptions);
        Routes { router: self.router.merge(other.router), ..self }
    }
}

pub(in crate::http) fn routes() -> routing::Routes {
    super::declared_routes().router
}

pub(in crate::http) fn operations() -> Vec<Operation> {
    super::declared_routes().descriptions.iter().map(|describe| describe()).collect()
}

/// Describes a change to an existing object that has no request body, and returns at most a receipt.
pub(super) fn describe_action(summary: &'static str) -> impl Fn(DraftOperation) -> Operation {
    move |op| op.summary(summary).errors(&[404]).empty_or_receipt()
}

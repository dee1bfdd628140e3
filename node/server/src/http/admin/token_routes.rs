//! The permission that an API token needs for each route of the admin API. No token can use a route that is not listed.
//!
//! The core also checks the changes of each request, in `OnBehalfOf`. It refuses those that affect administrators and
//! help desk members, so routes such as `PATCH /api/admin/users/{name}` need only `Change` here.

use hyper::Method;
use symbolon_core::state::Permission::{self, Change, CreateLinks, Granted, Never, View as Read, ViewUsers};
use symbolon_core::state::{TokenGrant, View};

use self::Need::{Always, ChangeUser, RenameGroup, Section};

const NODES: Permission = Granted(TokenGrant::Nodes);
const SETTINGS: Permission = Granted(TokenGrant::Settings);
const ADMINISTRATORS: Permission = Granted(TokenGrant::Administrators);

/// What a request needs. Some needs depend on the first path parameter.
#[derive(Clone, Copy, Debug)]
enum Need {
    Always(&'static [Permission]),
    /// A change to the user that the core's check does not recognize, and that needs a grant if the user has a role.
    ChangeUser,
    RenameGroup,
    /// Changing or testing a section of the settings.
    Section,
}

const NO_TOKEN: Need = Always(&[Never]);

/// The path below `/api/admin/` with `{}` for each parameter, the need of `GET`, and the need of all other methods.
const ROUTES: &[(&str, Permission, Need)] = &[
    ("users", ViewUsers, Always(&[Change])),
    ("users/{}", ViewUsers, Always(&[Change])),
    ("users/{}/name", Never, ChangeUser),
    ("users/{}/enrollment-link", Never, ChangeUser),
    ("users/{}/disabled", Never, Always(&[Change])),
    ("users/{}/factors", Never, Always(&[Change])),
    ("users/{}/groups/{}", Never, Always(&[Change])),
    ("users/{}/invitation", Never, Always(&[CreateLinks])),
    ("users/{}/reset", Never, Always(&[CreateLinks])),
    ("users/{}/sessions", Read, Always(&[Change])),
    ("users/{}/sessions/{}", Never, Always(&[Change])),
    ("users/{}/apps/{}", Never, Always(&[Change])),
    ("users/{}/app-passwords", ViewUsers, Always(&[Permission::RevokeAppPasswords])),
    ("users/{}/app-passwords/{}", Never, Always(&[Permission::RevokeAppPasswords])),
    ("import", Never, Always(&[Change])),
    ("import/plan", Never, Always(&[Change])),
    ("invitations", Read, Always(&[Change])),
    ("invitations/{}", Read, Always(&[Change])),
    ("sessions", Never, Always(&[Change])),
    ("sessions/{}", Never, Always(&[Change])),
    ("groups", Read, NO_TOKEN),
    ("groups/{}", Read, Always(&[Change])),
    ("groups/{}/name", Never, RenameGroup),
    ("groups/{}/members", Read, NO_TOKEN),
    ("clients", Read, Always(&[Change])),
    ("clients/{}", Read, Always(&[Change])),
    ("clients/{}/connection", Read, NO_TOKEN),
    ("clients/{}/logo", Read, Always(&[Change])),
    ("clients/{}/secret", Never, Always(&[Change])),
    ("clients/{}/access/{}", Read, NO_TOKEN),
    ("clients/{}/denied/{}", Never, Always(&[Change])),
    ("clients/{}/certificates/{}", Never, Always(&[Change])),
    ("clients/{}/certificates/{}/activate", Never, Always(&[Change])),
    ("saml-certificates", Read, Always(&[Change])),
    ("saml-certificates/{}", Never, Always(&[Change])),
    ("saml-certificates/{}/compromised", Never, Always(&[Change])),
    ("scopes", Read, NO_TOKEN),
    ("scopes/{}", Read, Always(&[Change])),
    ("exchange_rules", Read, NO_TOKEN),
    ("exchange_rules/{}", Read, Always(&[Change])),
    ("trusted_issuers", Read, NO_TOKEN),
    // A trusted issuer asserts identities, as an upstream provider does.
    ("trusted_issuers/{}", Read, Always(&[ADMINISTRATORS])),
    ("tokens", Read, NO_TOKEN),
    ("tokens/{}", Read, Always(&[Change])),
    ("tokens/{}/owner", Never, NO_TOKEN),
    ("keys", Read, NO_TOKEN),
    ("keys/rotate", Never, Always(&[Change])),
    ("keys/{}", Never, Always(&[Change])),
    ("keys/cluster", Read, Always(&[ADMINISTRATORS])),
    ("keys/wrapping", Read, Always(&[ADMINISTRATORS])),
    ("nodes", Read, NO_TOKEN),
    ("nodes/seed", Never, Always(&[NODES])),
    ("members", Read, NO_TOKEN),
    ("members/found", Never, NO_TOKEN),
    ("members/invite", Never, Always(&[NODES])),
    ("members/invitations", Read, NO_TOKEN),
    ("members/invitations/{}", Read, Always(&[NODES])),
    ("members/leave", Never, Always(&[NODES])),
    ("members/statements", Never, Always(&[NODES])),
    ("database/accept", Never, NO_TOKEN),
    ("database/resume", Never, NO_TOKEN),
    ("role-groups", Read, Always(&[ADMINISTRATORS])),
    ("status", Read, NO_TOKEN),
    ("audit", Read, NO_TOKEN),
    ("directory/recheck", Never, Always(&[Change])),
    ("mail/test", Never, Always(&[Change])),
    ("configuration", Read, NO_TOKEN),
    ("configuration/plan", Never, Always(&[Read])),
    ("configuration/apply", Never, Always(&[Change])),
    ("settings", Read, NO_TOKEN),
    ("settings/adopt", Never, Always(&[SETTINGS, ADMINISTRATORS])),
    ("settings/{}", Read, Section),
    ("settings/{}/test", Never, Section),
];

fn need_of(method: &Method, route: &str) -> Option<Need> {
    let segments = route.strip_prefix("/api/admin/")?.split('/');
    let pattern: Vec<&str> = segments.map(|segment| if segment.starts_with('{') { "{}" } else { segment }).collect();
    let pattern = pattern.join("/");
    let (_, read, write) = ROUTES.iter().find(|(path, ..)| *path == pattern)?;
    Some(if method.is_safe() { Always(std::slice::from_ref(read)) } else { *write })
}

/// All permissions that a request needs. `route` is the router's path pattern, and `target` its first parameter.
pub(super) fn permissions(view: &View, method: &Method, route: &str, target: &str) -> &'static [Permission] {
    match need_of(method, route).unwrap_or(NO_TOKEN) {
        Always(permissions) => permissions,
        ChangeUser if view.find_user(target).is_some_and(|user| view.has_role(&user)) => &[ADMINISTRATORS],
        RenameGroup if view.confers_role(view.group_key(target)) => &[ADMINISTRATORS],
        ChangeUser | RenameGroup => &[Change],
        Section => view.section_permissions(target),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::route_list;

    #[test]
    fn only_the_intended_admin_routes_are_closed_to_all_tokens() {
        let is_closed = |(method, path): &(Method, String)| match need_of(method, path) {
            None => panic!("add {method} {path} to ROUTES in token_routes.rs"),
            Some(need) => matches!(need, Always([Never])),
        };
        let admin_routes = route_list().into_iter().filter(|(_, path)| path.starts_with("/api/admin/"));
        let mut closed: Vec<String> = admin_routes.filter(is_closed).map(|(_, path)| path).collect();
        closed.sort();
        let expected = ["database/accept", "database/resume", "members/found", "tokens", "tokens/{id}/owner"];
        assert_eq!(closed, expected.map(|path| format!("/api/admin/{path}")));
    }

    #[test]
    fn unlisted_route_has_no_permission() {
        for route in ["/api/admin/new", "/api/admin/users/{name}/new", "/ui/people", ""] {
            assert!(need_of(&Method::GET, route).is_none(), "{route}");
        }
    }
}

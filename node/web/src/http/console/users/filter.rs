//! Finds the users who match the filter of the user list, with a bounded amount of work for each call.

use std::sync::Arc;

use symbolon_api::bulk::{SORT_ORDERS, sort_key};
use symbolon_core::admin::UserStatus;
use symbolon_core::state::{UserRange, View};
use symbolon_core::time::Wall;

use super::super::{Console, query_param};
use super::display_name;
use crate::http::ApiError;
use crate::http::admin::bulk::strip_error_prefix;

/// The number of users whose status one call examines, and that can be sorted.
pub(super) const MAX_EXAMINED: usize = 2500;
/// The status of users who have a session.
pub(super) const SIGNED_IN: &str = "signed-in";

/// The query parameters of the user list.
pub(super) struct UserListFilter {
    pub(super) typed: String,
    pub(super) group: String,
    pub(super) state: String,
    /// Empty for the order by username.
    pub(super) sort: String,
    pub(super) after: String,
    status: Option<UserStatus>,
    /// Why the status cannot be evaluated. No user matches then.
    pub(super) problem: Option<String>,
}

/// Matching users, by their original names.
#[derive(Default)]
pub(super) struct Matches {
    pub(super) users: Vec<Arc<str>>,
    /// The last examined user, if others follow.
    pub(super) stopped_at: Option<String>,
}

impl UserListFilter {
    /// Parses a query string. The help desk may not see who is signed in.
    pub(super) fn read(console: &Console, view: &View, query: &str) -> UserListFilter {
        let value = |name: &str| query_param(query, name).unwrap_or_default().trim().to_owned();
        let state = Some(value("state")).filter(|state| console.is_admin() || state != SIGNED_IN).unwrap_or_default();
        let status = UserStatus::parse(if state == SIGNED_IN { "" } else { &state }, view, console.app.now());
        UserListFilter {
            typed: value("q"),
            group: view.group_key(&value("group")).to_owned(),
            state,
            sort: Some(value("sort")).filter(|sort| SORT_ORDERS[1..].contains(&sort.as_str())).unwrap_or_default(),
            after: value("after"),
            problem: status.as_ref().err().map(|refusal| strip_error_prefix(refusal.message()).text),
            status: status.unwrap_or_default(),
        }
    }

    /// Refuses a filter that cannot be evaluated.
    pub(super) fn validate(self) -> Result<UserListFilter, ApiError> {
        match self.problem {
            Some(problem) => Err(ApiError::new(400, "invalid", problem)),
            None => Ok(self),
        }
    }

    pub(super) fn is_everybody(&self) -> bool {
        [&self.typed, &self.group, &self.state].into_iter().all(String::is_empty)
    }

    pub(super) fn is_inactive(&self) -> bool {
        matches!(self.status, Some(UserStatus::Inactive(_)))
    }

    /// The users in one range of the list who match the text and the group. The most selective filter drives the
    /// iteration.
    fn candidates<'a>(&'a self, view: &'a View, part: &UserRange) -> Box<dyn Iterator<Item = &'a str> + 'a> {
        let is_called = move |user: &&str| self.typed.is_empty() || view.user_matches(user, &self.typed);
        match (self.group.is_empty(), self.status) {
            (false, _) => Box::new(view.members_of(&self.group, part).filter(is_called)),
            (true, Some(UserStatus::Disabled)) => Box::new(view.disabled_users(part).filter(is_called)),
            (true, _) => Box::new(view.users_matching(&self.typed, part)),
        }
    }

    /// Up to `limit` matches after a username.
    pub(super) fn scan(&self, console: &Console, view: &View, after: &str, limit: usize) -> Matches {
        let (app, now, mut users, mut last) = (&console.app, console.app.now(), Vec::new(), after);
        let parts = app.user_index.candidate_ranges(app, view, &self.typed, after);
        let parts = parts.iter().filter(|_| self.problem.is_none());
        for (examined, user) in parts.flat_map(|part| self.candidates(view, part)).enumerate() {
            if examined == MAX_EXAMINED || users.len() == limit {
                return Matches { users, stopped_at: Some(last.to_owned()) };
            }
            let has_status = self.status.is_none_or(|status| status.matches(view, user, now));
            if has_status && (self.state != SIGNED_IN || view.is_signed_in(user, now)) {
                users.push(Arc::from(user));
            }
            last = user;
        }
        Matches { users, stopped_at: None }
    }

    /// All matches from the current page on, in the chosen order. `None` if there are too many users to sort.
    pub(super) fn sorted_matches(&self, console: &Console, view: &View) -> Option<Matches> {
        let mut all = Some(self.scan(console, view, "", usize::MAX)).filter(|all| all.stopped_at.is_none())?;
        let key = |user: &str| {
            sort_key(&self.sort, user, display_name(view, user), view.last_recorded_sign_in(user).map(Wall::seconds))
        };
        all.users.sort_by_cached_key(|user| key(user));
        let shown = all.users.partition_point(|user| !self.after.is_empty() && key(user) <= key(&self.after));
        all.users.drain(..shown);
        Some(all)
    }

    /// Up to `limit` signed-in users from the current page on. `None` while their index is being built.
    pub(super) async fn signed_in_matches(&self, console: &Console, view: &View, limit: usize) -> Option<Matches> {
        let (app, now) = (&console.app, console.app.now());
        // Users who were added to the index after it was built are at its end, so all ranges are needed.
        let parts = app.user_index.candidate_ranges(app, view, &self.typed, "");
        app.uses.wait_for_build(app).await;
        let is_wanted = |user: &str| {
            is_in_ranges(&parts, user)
                && (self.group.is_empty() || view.is_member(user, &self.group))
                && (self.typed.is_empty() || view.user_matches(user, &self.typed))
        };
        let users = app
            .uses
            .with_index(app, view, |index| index.signed_in_users((view, now), is_wanted, &self.after, limit))?;
        Some(Matches { users, stopped_at: None })
    }

    /// The query string of the page after this user.
    pub(super) fn query(&self, after: &str) -> String {
        let UserListFilter { typed, group, state, sort, .. } = self;
        let all = [("q", &**typed), ("group", &**group), ("state", &**state), ("sort", &**sort), ("after", after)];
        let some: Vec<(&str, &str)> = all.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        serde_urlencoded::to_string(some).unwrap_or_default()
    }

    pub(super) fn page_after(&self, last: &str) -> String {
        format!("/ui/people?{}", self.query(last))
    }
}

/// Whether a user falls into one of these sorted ranges of the list.
fn is_in_ranges(parts: &[UserRange], user: &str) -> bool {
    let before = parts.partition_point(|part| *part.after < *user);
    let part = before.checked_sub(1).and_then(|at| parts.get(at));
    part.is_some_and(|part| part.until.as_ref().is_none_or(|until| **until >= *user))
}

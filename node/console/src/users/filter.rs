//! Finds the users who match the filter of the user list, with a bounded amount of work for each call.

use std::sync::Arc;

use symbolon_api::bulk::{SORT_ORDERS, sort_key};
use symbolon_core::admin::UserStatus;
use symbolon_core::state::{UserRange, View};
use symbolon_core::time::Wall;
use symbolon_http::admin::bulk::strip_error_prefix;
use symbolon_http::middleware::error::ApiError;

use super::super::{Console, query_param};
use super::display_name;
use super::pager::query_string;
use crate::apps::AppUsageIndex;
use crate::users::index::UserSearchIndex;

/// The number of users whose status one call examines, and that can be sorted.
pub(super) const MAX_USERS_EXAMINED: usize = 2500;
/// The status of users who have a session.
pub(super) const SIGNED_IN_STATUS: &str = "signed-in";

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
pub(super) struct MatchingUsers {
    pub(super) users: Vec<Arc<str>>,
    /// The last examined user, if others follow.
    pub(super) stopped_at: Option<String>,
}

impl UserListFilter {
    /// Parses a query string. The help desk may not see who is signed in.
    pub(super) fn from_query(console: &Console, view: &View, query: &str) -> UserListFilter {
        let value = |name: &str| query_param(query, name).unwrap_or_default().trim().to_owned();
        let state =
            Some(value("state")).filter(|state| console.is_admin() || state != SIGNED_IN_STATUS).unwrap_or_default();
        let status = UserStatus::parse(if state == SIGNED_IN_STATUS { "" } else { &state }, view, console.app.now());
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

    pub(super) fn is_unfiltered(&self) -> bool {
        [&self.typed, &self.group, &self.state].into_iter().all(String::is_empty)
    }

    pub(super) fn selects_inactive(&self) -> bool {
        matches!(self.status, Some(UserStatus::Inactive(_)))
    }

    /// The users in one range of the list who match the text and the group. The most selective filter drives the
    /// iteration.
    fn candidates<'a>(&'a self, view: &'a View, range: &UserRange) -> Box<dyn Iterator<Item = &'a str> + 'a> {
        let matches_name = move |user: &&str| self.typed.is_empty() || view.user_matches(user, &self.typed);
        match (self.group.is_empty(), self.status) {
            (false, _) => Box::new(view.members_of(&self.group, range).filter(matches_name)),
            (true, Some(UserStatus::Disabled)) => Box::new(view.disabled_users(range).filter(matches_name)),
            (true, _) => Box::new(view.users_matching(&self.typed, range)),
        }
    }

    /// Up to `limit` matches after a username.
    pub(super) fn scan(&self, console: &Console, view: &View, after: &str, limit: usize) -> MatchingUsers {
        let (app, now, mut users, mut last) = (&console.app, console.app.now(), Vec::new(), after);
        let ranges = app.component::<UserSearchIndex>().candidate_ranges(app, view, &self.typed, after);
        let ranges = ranges.iter().filter(|_| self.problem.is_none());
        for (examined, user) in ranges.flat_map(|range| self.candidates(view, range)).enumerate() {
            if examined == MAX_USERS_EXAMINED || users.len() == limit {
                return MatchingUsers { users, stopped_at: Some(last.to_owned()) };
            }
            let has_status = self.status.is_none_or(|status| status.matches(view, user, now));
            if has_status && (self.state != SIGNED_IN_STATUS || view.is_signed_in(user, now)) {
                users.push(Arc::from(user));
            }
            last = user;
        }
        MatchingUsers { users, stopped_at: None }
    }

    /// All matches from the current page on, in the chosen order. `None` if there are too many users to sort.
    pub(super) fn sorted_matches(&self, console: &Console, view: &View) -> Option<MatchingUsers> {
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
    pub(super) async fn signed_in_matches(
        &self,
        console: &Console,
        view: &View,
        limit: usize,
    ) -> Option<MatchingUsers> {
        let (app, now) = (&console.app, console.app.now());
        // Users who were added to the index after it was built are at its end, so all ranges are needed.
        let ranges = app.component::<UserSearchIndex>().candidate_ranges(app, view, &self.typed, "");
        app.component::<AppUsageIndex>().wait_for_build(app).await;
        let is_wanted = |user: &str| {
            is_in_ranges(&ranges, user)
                && (self.group.is_empty() || view.is_member(user, &self.group))
                && (self.typed.is_empty() || view.user_matches(user, &self.typed))
        };
        let users = app
            .component::<AppUsageIndex>()
            .with_index(app, view, |index| index.signed_in_users((view, now), is_wanted, &self.after, limit))?;
        Some(MatchingUsers { users, stopped_at: None })
    }

    /// The query parameters that all pages of the list share.
    pub(super) fn parameters(&self) -> [(&str, &str); 4] {
        [("q", &self.typed), ("group", &self.group), ("state", &self.state), ("sort", &self.sort)]
    }

    /// The query string of the page after this user.
    pub(super) fn query(&self, after: &str) -> String {
        query_string(self.parameters().into_iter().chain([("after", after)]))
    }
}

/// Whether a user falls into one of these sorted ranges of the list.
fn is_in_ranges(ranges: &[UserRange], user: &str) -> bool {
    let before = ranges.partition_point(|range| *range.after < *user);
    let range = before.checked_sub(1).and_then(|at| ranges.get(at));
    range.is_some_and(|range| range.until.as_ref().is_none_or(|until| **until >= *user))
}

//! The list of people: found by the beginning of their user name, their name or their e-mail address, by group and by state; and whoever is signed in
//! now.

use std::sync::Arc;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use symbolon_core::state::name::form;
use symbolon_core::state::{Group, Member, PeopleSlice, View};

use super::super::frame::{Frame, Here};
use super::super::{Console, parameter};
use super::{called, in_address, page_of, ways_in, why};
use crate::http::account::shown_day;
use crate::http::login::people::render;
use crate::i18n::Words;

/// People on one page.
const PAGE: usize = 50;
/// Groups that a line names.
const NAMED_GROUPS: usize = 4;
/// The value of the state filter in the URL that selects people who are signed in now.
const SIGNED_IN: &str = "signed-in";
/// Groups that a field proposes.
pub(super) const PROPOSED_GROUPS: usize = 200;

#[derive(Template)]
#[template(path = "console/people/list.html")]
struct ListPage<'a> {
    frame: Frame,
    wanted: &'a PeopleFilter,
    people: Vec<PersonRow<'a>>,
    /// Whether the index of signed-in people is still being built.
    is_looking: bool,
    groups: Vec<&'a str>,
    /// The groups whose names match the search, each with the link to its members.
    called_groups: Vec<(&'a str, String)>,
    /// The link to the next page of people.
    next: Option<String>,
    /// The link to the page that looks up a name in the directory, if no user here matches.
    in_directory: Option<String>,
}

impl ListPage<'_> {
    /// The address of this page.
    fn here(&self) -> String {
        self.frame.at(&self.wanted.page_after(&self.wanted.after))
    }
}

/// Whom the list shows.
#[derive(Default)]
struct PeopleFilter {
    typed: String,
    group: String,
    state: String,
    after: String,
}

struct PersonRow<'a> {
    page: String,
    name: &'a str,
    login_name: &'a str,
    groups: Vec<&'a str>,
    more_groups: usize,
    ways_in: Vec<Words<'a>>,
    is_disabled: bool,
    last_sign_in: Option<Words<'a>>,
}

impl PeopleFilter {
    /// Parses the filter from the query string. Helpers may not see who is signed in.
    fn read(view: &View, query: &str, is_admin: bool) -> PeopleFilter {
        let value = |name: &str| parameter(query, name).unwrap_or_default().trim().to_owned();
        let state = Some(value("state")).filter(|state| is_admin || state != SIGNED_IN).unwrap_or_default();
        PeopleFilter {
            typed: value("q"),
            group: view.group_key(&value("group")).to_owned(),
            state,
            after: value("after"),
        }
    }

    fn is_everybody(&self) -> bool {
        [&self.typed, &self.group, &self.state].into_iter().all(String::is_empty)
    }

    /// The matching people in one range of the list. The most selective filter drives the iteration.
    fn find<'a>(&'a self, view: &'a View, part: &PeopleSlice) -> Box<dyn Iterator<Item = &'a str> + 'a> {
        let (is_typed, wants_disabled) = (!self.typed.is_empty(), self.state == "disabled");
        if self.group.is_empty() && !wants_disabled {
            let found = view.users_called(&self.typed, part);
            return Box::new(found.filter(move |user| self.state.is_empty() || !is_disabled(view, user)));
        }
        let some: Box<dyn Iterator<Item = &'a str> + 'a> = match self.group.is_empty() {
            true => Box::new(view.disabled_users(part)),
            false => Box::new(view.members_of(&self.group, part)),
        };
        let is_in_state = move |user: &str| self.state.is_empty() || is_disabled(view, user) == wants_disabled;
        Box::new(some.filter(move |user| is_in_state(user) && (!is_typed || view.answers_to(user, &self.typed))))
    }

    /// The signed-in people in these ranges of the list; `None` while their index is being built.
    async fn find_signed_in(&self, console: &Console, view: &View, parts: &[PeopleSlice]) -> Option<Vec<Arc<str>>> {
        let (uses, now) = (&console.app.uses, console.app.now());
        uses.begun(&console.app).await;
        let is_wanted = |user: &str| {
            is_in_one(parts, user)
                && (self.group.is_empty() || view.is_member(user, &self.group))
                && (self.typed.is_empty() || view.answers_to(user, &self.typed))
        };
        uses.with(&console.app, view, |index| index.signed_in((view, now), is_wanted, &self.after, PAGE + 1))
    }

    fn is_in(&self, state: &str) -> bool {
        self.state == state
    }

    fn first(&self) -> String {
        self.page_after("")
    }

    /// The address of the page after this person.
    fn page_after(&self, last: &str) -> String {
        let all = [("q", &*self.typed), ("group", &*self.group), ("state", &*self.state), ("after", last)];
        let some: Vec<(&str, &str)> = all.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        format!("/ui/people?{}", serde_urlencoded::to_string(some).unwrap_or_default())
    }
}

/// Whether a user falls into one of these sorted ranges of the list of people.
fn is_in_one(parts: &[PeopleSlice], user: &str) -> bool {
    let before = parts.partition_point(|part| *part.after < *user);
    let part = before.checked_sub(1).and_then(|at| parts.get(at));
    part.is_some_and(|part| part.until.as_ref().is_none_or(|until| **until >= *user))
}

/// The groups with a word that starts with the search text. Helpers may not list groups.
fn called_groups<'a>(console: &Console, view: &'a View, wanted: &PeopleFilter) -> Vec<(&'a str, String)> {
    let typed = form(&wanted.typed);
    if typed.is_empty() || !wanted.group.is_empty() || !console.is_admin() {
        return Vec::new();
    }
    let is_called = |group: &str| {
        let name = form(group);
        name.starts_with(&typed) || name.split_whitespace().any(|word| word.starts_with(&typed))
    };
    let groups =
        view.ids(Group::COLLECTION, "").filter(|group| is_called(group) || is_called(view.group_name(group)));
    groups
        .take(NAMED_GROUPS)
        .map(|group| (view.group_name(group), format!("/ui/people?group={}", in_address(group))))
        .collect()
}

fn is_disabled(view: &View, name: &str) -> bool {
    view.user(name).is_some_and(|user| user.is_disabled)
}

pub(super) async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let view = console.view();
    let wanted = PeopleFilter::read(&view, &query, console.is_admin());
    let parts = |after: &str| console.app.searches.parts(&console.app, &view, &wanted.typed, &wanted.group, after);
    let found: Option<Vec<Arc<str>>> = match wanted.is_in(SIGNED_IN) {
        // People who were added to the index after it was built are at its end, so all ranges are needed.
        true => wanted.find_signed_in(&console, &view, &parts("")).await,
        false => {
            let parts = parts(&wanted.after);
            let found = parts.iter().flat_map(|part| wanted.find(&view, part));
            Some(found.take(PAGE + 1).map(Arc::from).collect())
        }
    };
    let (is_looking, found) = (found.is_none(), found.unwrap_or_default());
    let next = found.get(PAGE).map(|_| wanted.page_after(&found[PAGE - 1]));
    let people = found.iter().take(PAGE).map(|login_name| line(&console, &view, login_name)).collect();
    let groups = view.all::<Group>("").map(|(name, _)| view.group_name(name)).take(PROPOSED_GROUPS).collect();
    let frame = console.frame(Here::People, &query);
    let called_groups = called_groups(&console, &view, &wanted);
    let in_directory = why::can_ask_directory(&console, &view, &wanted.typed).then(|| why::page_of(&wanted.typed));
    render(&ListPage { frame, wanted: &wanted, people, is_looking, groups, called_groups, next, in_directory })
}

fn line<'a>(console: &'a Console, view: &'a View, login_name: &'a str) -> PersonRow<'a> {
    let mut groups: Vec<&str> = view.groups_of(login_name).map(|group| view.group_name(group)).collect();
    let more_groups = groups.len().saturating_sub(NAMED_GROUPS);
    groups.truncate(NAMED_GROUPS);
    PersonRow {
        page: page_of(login_name),
        name: called(view, login_name),
        login_name,
        groups,
        more_groups,
        ways_in: ways_in(console, view, login_name),
        is_disabled: is_disabled(view, login_name),
        last_sign_in: view.last_sign_in(login_name).map(|at| shown_day(&console.app.text, at)),
    }
}

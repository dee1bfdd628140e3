//! The list of users, with its filters and the form for bulk actions.

use askama::Template;
use axum::extract::RawQuery;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_api::bulk::SORT_ORDERS;
use symbolon_core::admin::UserStatus;
use symbolon_core::login::PendingInvitation;
use symbolon_core::state::{Group, View};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::FormFields;
use symbolon_http::pages::dates::date_element;
use symbolon_http::pages::response::render;

use super::super::frame::{Frame, MenuItem};
use super::super::{Console, query_param};
use super::bulk::checkbox_value;
use super::bulk_pages::{ACTIONS, action_label, outcome_label};
use super::filter::{MAX_USERS_EXAMINED, MatchingUsers, SIGNED_IN_STATUS, UserListFilter};
use super::pager::{PAGE_SIZE, Pager};
use super::suggestions::{matching_groups, similar_groups};
use super::{UserLabel, access_check, sign_in_methods, url_encode};

/// The maximum number of groups listed in a row.
const MAX_GROUPS_PER_ROW: usize = 4;

#[derive(Template)]
#[template(path = "console/users/list.html")]
struct ListPage<'a> {
    frame: Frame,
    wanted: &'a UserListFilter,
    people: Vec<UserListRow<'a>>,
    /// Whether the index of signed-in users is still being built.
    is_looking: bool,
    /// The groups whose names match the search, each with the link to its members.
    called_groups: Vec<(String, String)>,
    pager: Pager,
    /// The link to the page that looks up a name in the directory, if no user here matches.
    in_directory: Option<String>,
    /// Remarks on the search, each with the ID of its element.
    notes: Vec<(&'static str, SafeHtml<'a>)>,
    /// The refused form for a bulk action, and the reason.
    form: &'a FormFields,
    problem: String,
}

/// An option of a `select` element: its value, its label, and whether it is selected.
type SelectOption<'a> = (&'static str, SafeHtml<'a>, bool);

impl ListPage<'_> {
    fn status_options(&self) -> Vec<SelectOption<'_>> {
        let (text, bulk) = (&self.frame.text.people, &self.frame.text.bulk);
        let label = |status| match status {
            UserStatus::Active => text.active(),
            UserStatus::Disabled => text.disabled(),
            UserStatus::NotSetUp => bulk.not_set_up(),
            UserStatus::Invited => bulk.invited(),
            UserStatus::NoSecondFactor => bulk.no_second_factor(),
            UserStatus::Inactive(days) => bulk.inactive(days.to_string()),
        };
        let mut all = vec![("", text.all())];
        all.extend(UserStatus::ALL.map(|(name, status)| (name, label(status))));
        all.extend(self.frame.is_admin.then(|| (SIGNED_IN_STATUS, text.signed_in())));
        all.into_iter().map(|(name, label)| (name, label, name == self.wanted.state)).collect()
    }

    fn sort_options(&self) -> Vec<SelectOption<'_>> {
        let text = &self.frame.text.bulk;
        let labels = [text.by_username(), text.by_name(), text.by_oldest_sign_in(), text.by_latest_sign_in()];
        SORT_ORDERS.into_iter().zip(labels).map(|(name, label)| (name, label, name == self.wanted.sort)).collect()
    }

    fn action_options(&self) -> Vec<SelectOption<'_>> {
        ACTIONS.map(|name| (name, action_label(&self.frame.text, name), self.form.get("action") == Some(name))).into()
    }

    fn is_selected(&self, row: &UserListRow<'_>) -> bool {
        self.form.all("user").any(|value| value == row.checkbox)
    }

    /// The address of this page.
    fn current_url(&self) -> String {
        self.frame.url_for(&format!("/ui/people?{}", self.wanted.query(&self.wanted.after)))
    }
}

struct UserListRow<'a> {
    user: UserLabel<'a>,
    groups: Vec<&'a str>,
    more_groups: usize,
    ways_in: Vec<SafeHtml<'a>>,
    last_sign_in: Option<SafeHtml<'a>>,
    invitation: Option<SafeHtml<'a>>,
    checkbox: String,
}

/// The groups that match the search text, or resemble an unknown group in the filter. The help desk may not list groups.
fn suggested_groups(console: &Console, view: &View, criteria: &UserListFilter) -> Vec<(String, String)> {
    let groups = match criteria.group.as_str() {
        group if !console.is_admin() || view.get::<Group>(group).is_some() => Vec::new(),
        "" => matching_groups(console, view, &criteria.typed),
        unknown => similar_groups(console, view, unknown),
    };
    let link = |key: &String| (view.group_name(key).to_owned(), format!("/ui/people?group={}", url_encode(key)));
    groups.iter().map(link).collect()
}

pub(super) async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    render_page(&console, &query.unwrap_or_default(), &FormFields::default(), String::new()).await
}

/// Shows the list again, with the selection of a refused bulk action.
pub(super) async fn show_bulk_error(console: &Console, form: &FormFields, problem: String) -> Response {
    (StatusCode::BAD_REQUEST, render_page(console, form.get("filter").unwrap_or_default(), form, problem).await)
        .into_response()
}

async fn render_page(console: &Console, query: &str, form: &FormFields, problem: String) -> Response {
    let (view, texts) = (console.view(), &*console.app.text);
    let criteria = UserListFilter::from_query(console, &view, query);
    let mut notes = Vec::from_iter(query_param(query, "again").map(|_| ("interrupted", texts.bulk.interrupted())));
    notes.extend(criteria.selects_inactive().then(|| ("inactive", texts.bulk.inactive_lead())));
    let sorted = if criteria.sort.is_empty() { None } else { criteria.sorted_matches(console, &view) };
    notes.extend(
        (sorted.is_none() && !criteria.sort.is_empty())
            .then(|| ("unsorted", texts.bulk.unsorted(MAX_USERS_EXAMINED))),
    );
    let found = match sorted {
        None if criteria.state == SIGNED_IN_STATUS => criteria.signed_in_matches(console, &view, PAGE_SIZE + 1).await,
        None => Some(criteria.scan(console, &view, &criteria.after, PAGE_SIZE + 1)),
        sorted => sorted,
    };
    let (is_indexing, MatchingUsers { users, stopped_at }) = (found.is_none(), found.unwrap_or_default());
    let stopped_at = stopped_at.filter(|_| users.len() <= PAGE_SIZE);
    notes.extend(stopped_at.as_ref().map(|last| ("partial", texts.bulk.partial(last))));
    let last = users.get(PAGE_SIZE).map(|_| &*users[PAGE_SIZE - 1]).or(stopped_at.as_deref());
    render(&ListPage {
        frame: console.frame(MenuItem::People, query),
        wanted: &criteria,
        people: users.iter().take(PAGE_SIZE).map(|login_name| user_row(console, &view, login_name)).collect(),
        is_looking: is_indexing,
        called_groups: suggested_groups(console, &view, &criteria),
        pager: Pager::new("/ui/people", &criteria.parameters(), &criteria.after, last),
        in_directory: access_check::can_query_directory(console, &view, &criteria.typed)
            .then(|| access_check::explanation_path(&criteria.typed)),
        notes,
        form,
        problem: criteria.problem.as_ref().map_or(problem, |problem| texts.localize_text(problem).into_owned()),
    })
}

fn user_row<'a>(console: &'a Console, view: &'a View, login_name: &'a str) -> UserListRow<'a> {
    let mut groups: Vec<&str> = view.groups_of(login_name).map(|group| view.group_name(group)).collect();
    let more_groups = groups.len().saturating_sub(MAX_GROUPS_PER_ROW);
    groups.truncate(MAX_GROUPS_PER_ROW);
    let texts = &*console.app.text;
    UserListRow {
        user: UserLabel::new(view, login_name),
        groups,
        more_groups,
        ways_in: sign_in_methods(console, view, login_name),
        last_sign_in: view.last_recorded_sign_in(login_name).map(|at| date_element(texts, at)),
        invitation: PendingInvitation::for_user(view, login_name, console.app.now()).map(|pending| {
            let status =
                texts.bulk.invited_on(date_element(texts, pending.created), outcome_label(texts, pending.status));
            let problem = Some(&pending.record.problem).filter(|problem| !problem.is_empty() && console.is_admin());
            SafeHtml::join(
                [status].into_iter().chain(problem.map(|problem| SafeHtml::escape(&texts.localize_text(problem)))),
                " · ",
            )
        }),
        checkbox: checkbox_value(view, login_name),
    }
}

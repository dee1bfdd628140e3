//! The access review: who can use each app, who has a role, and whose offboarding is scheduled.

mod export;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::{IntoResponse, Response};
use symbolon_core::request::Refusal;
use symbolon_core::state::{ApiToken, Client, CollectionValue, Profile, RoleStatus, View};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::PathParams;
use symbolon_http::pages::dates::time_element;
use symbolon_http::pages::response::render;

use super::api_tokens::{grant_texts, role_texts};
use super::apps::{AppIcon, SearchResults, describe_rule};
use super::frame::{Frame, MenuItem};
use super::routing::{Requirement, Routes, get};
use super::users::pager::{PAGE_SIZE, Pager};
use super::users::{actor_name, display_name, url_encode, user_page_path};
use super::{Console, query_param};

/// The most users that one page examines. If it excludes most of them, it is shorter, and links to the next page.
const MAX_SCANNED_USERS: usize = 5000;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/ui/access", get(show_apps, Requirement::VIEW))
        .route("/ui/access/export", get(export::export_all_apps, Requirement::VIEW))
        .route("/ui/access/apps/{id}", get(show_app, Requirement::VIEW))
        .route("/ui/access/apps/{id}/export", get(export::export_app, Requirement::VIEW))
        .route("/ui/access/roles", get(show_roles, Requirement::VIEW))
        .route("/ui/access/roles/export", get(export::export_roles, Requirement::VIEW))
        .route("/ui/access/offboardings", get(show_offboardings, Requirement::VIEW))
}

/// The style and the text of a badge.
type Badge<'a> = (&'static str, SafeHtml<'a>);

/// An app, a user or an API token, with the lines that describe its access.
struct Row<'a> {
    /// The HTML of a logo or an avatar.
    icon: String,
    path: String,
    name: &'a str,
    caption: Option<&'a str>,
    lines: Vec<(SafeHtml<'a>, Option<Badge<'a>>)>,
}

struct Table<'a> {
    headings: [SafeHtml<'a>; 2],
    rows: Vec<Row<'a>>,
}

#[derive(Template)]
#[template(path = "console/access-review.html")]
struct ReviewPage<'a> {
    frame: Frame,
    path: String,
    title: SafeHtml<'a>,
    lead: SafeHtml<'a>,
    has_export: bool,
    /// Only tables with rows.
    tables: Vec<Table<'a>>,
    pager: Pager,
}

impl<'a> ReviewPage<'a> {
    fn new(console: &'a Console, path: &str, lead: SafeHtml<'a>) -> ReviewPage<'a> {
        let (frame, title) = (console.frame(MenuItem::Access, ""), console.app.text.access_review.title());
        ReviewPage {
            frame,
            path: path.to_owned(),
            title,
            lead,
            has_export: true,
            tables: Vec::new(),
            pager: Pager::default(),
        }
    }

    /// The path and the label of each tab, and whether it is selected.
    fn tabs(&self) -> [(&'static str, SafeHtml<'_>, bool); 3] {
        let text = &self.frame.text.access_review;
        let current = self.path.split_once("/apps/").map_or(&*self.path, |(tab, _)| tab);
        [
            ("/ui/access", text.apps()),
            ("/ui/access/roles", text.roles()),
            ("/ui/access/offboardings", text.offboardings()),
        ]
        .map(|(path, label)| (path, label, path == current))
    }

    fn add_table(&mut self, headings: [SafeHtml<'a>; 2], rows: Vec<Row<'a>>) {
        self.tables.extend((!rows.is_empty()).then_some(Table { headings, rows }));
    }

    /// Takes the rows of one page from the users that follow `after`.
    fn paginate(
        &mut self,
        after: &str,
        users: impl Iterator<Item = &'a str>,
        row: impl Fn(&'a str) -> Option<Row<'a>>,
    ) -> Vec<Row<'a>> {
        let (mut rows, mut last) = (Vec::new(), "");
        self.pager = Pager::new(&self.path, &[], after, None);
        for (examined, user) in users.enumerate() {
            let row = row(user);
            if examined == MAX_SCANNED_USERS || rows.len() == PAGE_SIZE && row.is_some() {
                self.pager = Pager::new(&self.path, &[], after, Some(last));
                break;
            }
            rows.extend(row);
            last = user;
        }
        rows
    }
}

fn user_row<'a>(
    console: &'a Console,
    view: &'a View,
    user: &'a str,
    mut lines: Vec<(SafeHtml<'a>, Option<Badge<'a>>)>,
) -> Row<'a> {
    let (text, name) = (&*console.app.text, display_name(view, user));
    lines.extend(view.offboarding_schedule(user).map(|pending| {
        let time = time_element(text, pending.at);
        (text.access_review.ends(time, actor_name(console, view, &pending.by)), None)
    }));
    Row {
        icon: crate::avatar(name).0,
        path: user_page_path(user),
        name,
        caption: Some(view.user_name(user)).filter(|username| *username != name),
        lines,
    }
}

/// The members of any of these groups, in order, from `after` (exclusive) on.
fn group_members<'a>(view: &'a View, groups: Vec<&'a str>, after: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let groups = groups.into_iter().filter(|group| !group.is_empty());
    let mut lists = Vec::from_iter(groups.map(|group| view.members_after(group, after).peekable()));
    std::iter::from_fn(move || {
        let next = lists.iter_mut().filter_map(|list| list.peek().copied()).min()?;
        lists.iter_mut().for_each(|list| _ = list.next_if_eq(&next));
        Some(next)
    })
}

fn parse_cursor(query: Option<String>) -> String {
    query_param(&query.unwrap_or_default(), "after").unwrap_or_default()
}

fn find_app<'a>(view: &'a View, id: &str) -> Result<&'a Client, Response> {
    view.get::<Client>(id).ok_or_else(|| ApiError::from(Refusal::not_found("client", id)).into_response())
}

fn path_of_app(id: &str) -> String {
    format!("/ui/access/apps/{}", url_encode(id))
}

async fn show_apps(console: Console, RawQuery(query): RawQuery) -> Response {
    let (view, text) = (console.view(), &*console.app.text);
    let number = query_param(&query.unwrap_or_default(), "page").and_then(|page| page.parse().ok()).unwrap_or(1);
    let mut all = Vec::from_iter(view.all::<Client>("").filter(|(_, client)| !client.is_service()));
    all.sort_by_cached_key(|(_, client)| client.name.to_lowercase());
    let found = SearchResults::new(all, String::new(), number, PAGE_SIZE);
    let rows = found.shown.iter().map(|&(id, client)| Row {
        icon: AppIcon::for_app(&view, id).to_string(),
        path: path_of_app(id),
        name: &client.name,
        caption: Some(&**id).filter(|id| *id != client.name),
        lines: vec![(describe_rule(&view, text, id), None)],
    });
    let mut page = ReviewPage::new(&console, "/ui/access", text.access_review.apps_lead());
    page.add_table([text.app_list.app(), text.access_review.rule()], rows.collect());
    page.pager.first = (found.number > 1).then(|| page.path.clone());
    page.pager.next = found.next_query().map(|query| format!("{}?{query}", page.path));
    render(&page)
}

async fn show_app(
    console: Console,
    PathParams(id): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    let (guard, texts, after) = (console.view(), &*console.app.text, parse_cursor(query));
    let (view, text): (&View, _) = (&guard, &texts.access_review);
    let title = texts.app_access.title(&find_app(view, &id)?.name);
    // A user must satisfy every rule, so the groups of any one of them contain all candidates.
    let candidates: Box<dyn Iterator<Item = &str>> =
        match view.app_rules(&id).into_iter().find_map(|rule| rule?.groups.as_ref()) {
            Some(groups) => Box::new(group_members(view, groups.iter().map(String::as_str).collect(), &after)),
            None => Box::new(view.ids(Profile::COLLECTION, &after).map(|user| &**user)),
        };
    let lead = SafeHtml::join([describe_rule(view, texts, &id), text.app_lead()], " ");
    let mut page = ReviewPage { title, ..ReviewPage::new(&console, &path_of_app(&id), lead) };
    let rows = page.paginate(&after, candidates, |user| {
        let access = view.app_access(user, &id)?;
        let groups = Vec::from_iter(access.groups.iter().map(|group| view.group_name(group))).join(", ");
        let reason = if groups.is_empty() { text.open_to_all() } else { text.member_of(groups) };
        let badge = access.needs_second_factor.then(|| ("warn", text.needs_second_factor()));
        Some(user_row(&console, view, user, vec![(reason, badge)]))
    });
    page.add_table([texts.people.person(), text.reason()], rows);
    Ok(render(&page))
}

fn status_badge(text: &Texts, status: RoleStatus) -> Option<Badge<'_>> {
    match status {
        RoleStatus::Active => None,
        RoleStatus::Withheld => Some(("warn", text.access_review.withheld())),
        RoleStatus::Disabled => Some(("off", text.person.disabled())),
        RoleStatus::Limited => Some(("warn", text.api_tokens.limited())),
    }
}

fn token_row<'a>(text: &'a Texts, view: &View, id: &str, token: &'a ApiToken) -> Row<'a> {
    let grants = token.grants.iter().map(|grant| grant_texts(text, *grant).0);
    let role = SafeHtml::join([role_texts(text, token.role).0].into_iter().chain(grants), ", ");
    let lines = vec![
        (SafeHtml::join([text.access_review.token(), role], " · "), status_badge(text, view.token_role_status(id))),
        (text.api_tokens.owned_by(view.user_name(&token.owner.user)), None),
        (text.access_review.expires(time_element(text, token.expires)), None),
    ];
    let icon = crate::glyph(icons::LuKeyRound).0;
    Row { icon, path: "/ui/settings/tokens".to_owned(), name: &token.name, caption: None, lines }
}

async fn show_roles(console: Console, RawQuery(query): RawQuery) -> Response {
    let (view, text, after) = (console.view(), &*console.app.text, parse_cursor(query));
    let mut page = ReviewPage::new(&console, "/ui/access/roles", text.access_review.roles_lead());
    let users = group_members(&view, vec![view.admin_group(), view.helper_group()], &after);
    let rows = page.paginate(&after, users, |user| {
        let lines = Vec::from_iter(view.roles_of(user).into_iter().map(|(role, group, status)| {
            let parts = [role_texts(text, role).0, text.access_review.member_of(view.group_name(group))];
            (SafeHtml::join(parts, " · "), status_badge(text, status))
        }));
        (!lines.is_empty()).then(|| user_row(&console, &view, user, lines))
    });
    page.add_table([text.people.person(), text.api_tokens.role()], rows);
    if after.is_empty() {
        let tokens = view.active_tokens(console.app.now()).map(|(id, token)| token_row(text, &view, id, token));
        page.add_table([text.access_review.token(), text.api_tokens.role()], tokens.collect());
    }
    render(&page)
}

async fn show_offboardings(console: Console, RawQuery(query): RawQuery) -> Response {
    let (view, text, after) = (console.view(), &*console.app.text, parse_cursor(query));
    let mut page = ReviewPage::new(&console, "/ui/access/offboardings", text.access_review.offboardings_lead());
    let users = view.offboarding_schedules(&after).map(|(user, _)| user);
    let rows = page.paginate(&after, users, |user| Some(user_row(&console, &view, user, Vec::new())));
    page.add_table([text.people.person(), text.offboarding.time()], rows);
    render(&ReviewPage { has_export: false, ..page })
}

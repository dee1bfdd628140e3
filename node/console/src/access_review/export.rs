//! The access review as CSV. An export reads one snapshot, a few users at a time.

use std::collections::VecDeque;
use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use symbolon_base::formats::date::{iso_date, time_of_day};
use symbolon_core::state::{Client, CollectionValue, Profile, View};
use symbolon_core::time::Wall;
use symbolon_http::middleware::read::PathParams;

use super::super::Console;
use super::super::audit_export::{BYTE_ORDER_MARK, csv_row};
use super::super::chunked_body::ChunkSource;
use super::find_app;

/// The users that an export examines before it yields to other requests.
const BATCH_SIZE: usize = 256;
const APP_COLUMNS: CsvRow<'static> =
    ["app_id", "app", "protocol", "username", "name", "email", "status", "reason", "groups", "offboarding"];
const ROLE_COLUMNS: CsvRow<'static> =
    ["type", "id", "name", "role", "status", "group", "second_factor", "owner", "grants", "ends"];

type CsvRow<'a> = [&'a str; 10];

enum ExportSection {
    Header(&'static CsvRow<'static>),
    App(Arc<str>),
    Roles,
    Tokens,
}

struct Export {
    view: Arc<View>,
    now: Wall,
    language: String,
    sections: VecDeque<ExportSection>,
    /// The last user that the first section has examined.
    after: Arc<str>,
}

pub(super) async fn export_all_apps(console: Console) -> Response {
    let view = console.view();
    let apps = view
        .all::<Client>("")
        .filter(|(_, client)| !client.is_service())
        .map(|(id, _)| ExportSection::App(id.clone()));
    csv_response(
        &console,
        &view,
        "app-access",
        [ExportSection::Header(&APP_COLUMNS)].into_iter().chain(apps).collect(),
    )
}

pub(super) async fn export_app(console: Console, PathParams(id): PathParams) -> Result<Response, Response> {
    let view = console.view();
    find_app(&view, &id)?;
    Ok(csv_response(
        &console,
        &view,
        "app-access",
        [ExportSection::Header(&APP_COLUMNS), ExportSection::App(id.into())].into(),
    ))
}

pub(super) async fn export_roles(console: Console) -> Response {
    csv_response(
        &console,
        &console.view(),
        "roles",
        [ExportSection::Header(&ROLE_COLUMNS), ExportSection::Roles, ExportSection::Tokens].into(),
    )
}

fn csv_response(console: &Console, view: &Arc<View>, name: &str, sections: VecDeque<ExportSection>) -> Response {
    let (now, language) = (console.app.now(), console.app.text.language.clone());
    let file = format!("attachment; filename=\"{name}-{}.csv\"", iso_date(now));
    let headers =
        [(CONTENT_TYPE, "text/csv; charset=utf-8"), (CONTENT_DISPOSITION, &*file), (CACHE_CONTROL, "no-store")];
    (headers, Export { view: view.clone(), now, language, sections, after: "".into() }.into_body()).into_response()
}

fn timestamp(at: Wall) -> String {
    format!("{}T{}Z", iso_date(at), time_of_day(at))
}

impl ChunkSource for Export {
    async fn next(mut self) -> Option<(Bytes, Export)> {
        loop {
            tokio::task::yield_now().await;
            let text = self.next_batch()?;
            if !text.is_empty() {
                return Some((text.into(), self));
            }
        }
    }
}

impl Export {
    /// The rows of the next batch, or `None` at the end.
    fn next_batch(&mut self) -> Option<String> {
        let users = Vec::from_iter(self.view.ids(Profile::COLLECTION, &self.after).take(BATCH_SIZE).cloned());
        let (text, last) = match self.sections.front()? {
            ExportSection::Header(columns) => (BYTE_ORDER_MARK.to_owned() + &self.format_row(**columns), None),
            ExportSection::App(id) => {
                (users.iter().filter_map(|user| self.app_row(id, user)).collect(), users.last())
            }
            ExportSection::Roles => (users.iter().map(|user| self.role_rows(user)).collect(), users.last()),
            ExportSection::Tokens => (self.token_rows(), None),
        };
        self.after = last.cloned().unwrap_or_default();
        if last.is_none() {
            self.sections.pop_front();
        }
        Some(text)
    }

    fn format_row(&self, cells: CsvRow<'_>) -> String {
        csv_row(&self.language, cells.map(str::to_owned))
    }

    fn offboarding_time(&self, user: &str) -> String {
        self.view.offboarding_schedule(user).map(|pending| timestamp(pending.at)).unwrap_or_default()
    }

    fn app_row(&self, id: &str, user: &str) -> Option<String> {
        let (access, client) = (self.view.app_access(user, id)?, self.view.get::<Client>(id)?);
        Some(self.format_row([
            id,
            &client.name,
            client.protocol().name(),
            self.view.user_name(user),
            access.profile.name.as_deref().unwrap_or_default(),
            access.profile.email.as_deref().unwrap_or_default(),
            if access.needs_second_factor { "needs_second_factor" } else { "allowed" },
            if access.groups.is_empty() { "all_users" } else { "group" },
            &Vec::from_iter(access.groups.iter().map(|group| self.view.group_name(group))).join(", "),
            &self.offboarding_time(user),
        ]))
    }

    fn role_rows(&self, user: &str) -> String {
        let view = &*self.view;
        String::from_iter(view.roles_of(user).into_iter().map(|(role, group, status)| {
            let name = view.user(user).and_then(|known| known.profile.name.as_deref()).unwrap_or_default();
            let (id, group, ends) = (view.user_name(user), view.group_name(group), self.offboarding_time(user));
            let second_factor = if view.is_enrolled(user) { "yes" } else { "no" };
            self.format_row(["user", id, name, role.name(), status.name(), group, second_factor, "", "", &ends])
        }))
    }

    fn token_rows(&self) -> String {
        String::from_iter(self.view.active_tokens(self.now).map(|(id, token)| {
            let (status, owner) = (self.view.token_role_status(id).name(), self.view.user_name(&token.owner.user));
            let grants = Vec::from_iter(token.grants.iter().map(|grant| grant.name())).join(", ");
            let ends = timestamp(token.expires);
            self.format_row(["api_token", id, &token.name, token.role.name(), status, "", "", owner, &grants, &ends])
        }))
    }
}

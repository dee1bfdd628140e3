//! Exports users as a CSV file that the importer reads.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::RawQuery;
use axum::response::{IntoResponse, Response};
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use serde_json::{Value, json};
use symbolon_api::bulk::UserSummary;
use symbolon_base::formats::date::iso_date;
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_http::admin::bulk::user_summary;
use symbolon_http::middleware::error::ApiError;

use super::super::Console;
use super::super::audit_export::{BYTE_ORDER_MARK, csv_row};
use super::super::chunked_body::ChunkSource;
use super::filter::{MatchingUsers, UserListFilter};

/// The number of users in one chunk of a download.
const USERS_PER_CHUNK: usize = 250;
/// The importer ignores the columns after `sub`.
const COLUMNS: [&str; 15] = [
    "username",
    "name",
    "given_name",
    "family_name",
    "email",
    "email_verified",
    "phone_number",
    "locale",
    "groups",
    "disabled",
    "sub",
    "set_up",
    "two_factor",
    "last_sign_in",
    "invitation",
];

/// The users as a CSV file, with the delimiter that spreadsheets in this language expect.
pub fn users_csv(users: &[UserSummary], language: &str) -> String {
    let header = BYTE_ORDER_MARK.to_owned() + &csv_row(language, COLUMNS.map(str::to_owned));
    users.iter().fold(header, |file, user| file + &user_csv_row(user, language))
}

fn user_csv_row(user: &UserSummary, language: &str) -> String {
    let (fields, groups) = (json!(user), &user.current_groups);
    let is_plain = |group: &String| !group.contains([',', ';', '|', '[', '/', '\\', '#']) && group != "NULL";
    let cell = |column: &str| match (column, &fields[column]) {
        ("username", _) => user.current_username.clone(),
        ("groups", _) if groups.iter().all(is_plain) => groups.join("|"),
        ("groups", _) => json!(groups).to_string(),
        ("last_sign_in", _) => user.last_sign_in.map(Wall::from_seconds).map(iso_date).unwrap_or_default(),
        ("invitation", invitation) => invitation["status"].as_str().unwrap_or_default().to_owned(),
        (_, Value::Bool(flag)) => if *flag { "yes" } else { "no" }.to_owned(),
        (_, text) => text.as_str().unwrap_or_default().to_owned(),
    };
    csv_row(language, COLUMNS.map(cell))
}

/// A response that the browser saves as a file.
pub(super) fn download_response(console: &Console, name: &str, body: Body) -> Response {
    let name = format!("attachment; filename=\"{name}-{}.csv\"", iso_date(console.app.now()));
    let kind = "text/csv; charset=utf-8";
    ([(CONTENT_TYPE, kind), (CONTENT_DISPOSITION, name.as_str()), (CACHE_CONTROL, "no-store")], body).into_response()
}

/// A download in progress, of the users as they were at its start.
struct UserExport {
    console: Console,
    view: Arc<View>,
    filter: UserListFilter,
    /// `None` after the last chunk.
    after: Option<String>,
}

pub(super) async fn export(console: Console, RawQuery(query): RawQuery) -> Result<Response, ApiError> {
    let view = Arc::clone(&console.view());
    let filter = UserListFilter::from_query(&console, &view, &query.unwrap_or_default()).validate()?;
    let response = download_response(&console, "users", Body::empty());
    Ok(response.map(|_| UserExport { console, view, filter, after: Some(String::new()) }.into_body()))
}

impl ChunkSource for UserExport {
    async fn next(mut self) -> Option<(Bytes, UserExport)> {
        tokio::task::yield_now().await;
        let (after, app) = (self.after.take()?, &self.console.app);
        let MatchingUsers { users, stopped_at } =
            self.filter.scan(&self.console, &self.view, &after, USERS_PER_CHUNK);
        let mut text = if after.is_empty() { users_csv(&[], &app.text.language) } else { String::new() };
        let users = users.iter().filter_map(|name| user_summary(&self.view, name, app.now()));
        text.extend(users.map(|user| user_csv_row(&user, &app.text.language)));
        self.after = stopped_at;
        Some((text.into(), self))
    }
}

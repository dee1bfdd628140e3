//! The page that lists the apps that a user may access, each with a link to its start page.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use symbolon_core::state::{AppProtocol, Client, DenialReason, View};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::app_logos;
use symbolon_http::pages::launch_url::start_url;
use symbolon_http::pages::response::{render, render_with_logos};

use super::apps::{AppIcon, SearchResults, all_additional_clients, matches_search};
use super::frame::{Frame, MenuItem};
use super::{ConsoleUser, query_param};
use crate::routing::{Requirement, Routes, get};

/// Apps on one page. Each logo adds its host to a header of the answer.
const PAGE_SIZE: usize = 60;

pub(crate) fn routes() -> Routes {
    Routes::new().route("/ui/my-apps", get(show, Requirement::SIGNED_IN))
}

#[derive(Template)]
#[template(path = "console/my-apps.html")]
struct MyAppsPage<'a> {
    frame: Frame,
    apps: SearchResults<AppTile<'a>>,
    /// The greeting for a user who has just accepted an invitation.
    welcome: Option<SafeHtml<'a>>,
}

/// The tile of one app in a person's list.
struct AppTile<'a> {
    name: &'a str,
    start: String,
    icon: AppIcon,
}

async fn show(viewer: ConsoleUser, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let view = viewer.view();
    let typed = query_param(&query, "q").unwrap_or_default();
    let number = query_param(&query, "page").and_then(|page| page.parse().ok()).unwrap_or(1);
    let apps = app_tiles(&view, &viewer.session.user, &typed);
    let apps = SearchResults::new(apps, typed, number, PAGE_SIZE);
    let logos: Vec<String> = apps.shown.iter().filter_map(|app| app.icon.url.clone()).collect();
    let user_profile = view.user(&viewer.session.user).map(|user| user.profile);
    let name = user_profile.and_then(|profile| {
        profile.given_name.as_deref().filter(|name| !name.trim().is_empty()).or(profile.name.as_deref())
    });
    let (name, text) = (name.unwrap_or(view.user_name(&viewer.session.user)), &viewer.app.text.my_apps);
    let welcome = match query_param(&query, "done").as_deref() {
        Some("password") => Some(text.welcome(name)),
        Some("passkey") => Some(text.welcome_by_passkey(name)),
        Some(_) | None => None,
    };
    let page = MyAppsPage { frame: viewer.frame(MenuItem::MyApps, &query), apps, welcome };
    render_with_logos(render(&page), logos.iter().map(String::as_str))
}

/// The apps that a user may open, sorted by name.
fn app_tiles<'a>(view: &'a View, user: &str, typed: &str) -> Vec<AppTile<'a>> {
    let additional: BTreeSet<String> = all_additional_clients(view);
    // No administrator vouches for an app that registered itself, so it is not listed.
    let is_listed = |id: &str, client: &Client| {
        (client.grants.contains("authorization_code") || client.protocol() != AppProtocol::OpenId)
            && client.is_self_registered != Some(true)
            && !additional.contains(id)
    };
    let all =
        view.all::<Client>("").filter(|(id, client)| is_listed(id, client) && matches_search(id, client, typed));
    let verdict = view.may_use_each(user);
    // People who lack a second factor can set one up when they sign in at the app.
    let may_use = |id: &str| matches!(verdict(id), Ok(()) | Err(DenialReason::NoSecondFactor));
    let tile = |(id, client): (&'a Arc<str>, &'a Client)| {
        let start = start_url(id, client, &view.issuer_for(client)).filter(|_| may_use(id))?;
        let icon = AppIcon::new(app_logos::user_facing_logo_url(view, id), &client.name);
        Some(AppTile { name: &client.name, start, icon })
    };
    let mut apps: Vec<AppTile<'_>> = all.filter_map(tile).collect();
    apps.sort_by_cached_key(|app| app.name.to_lowercase());
    apps
}

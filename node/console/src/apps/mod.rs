//! The list of all registered apps, searchable by a prefix of their name, id or address.

mod access;
mod catalog;
mod certificate;
mod claims;
mod delete;
mod detail;
mod diagnosis;
mod group_apps;
mod launch_url;
mod logo;
mod mapping;
mod mapping_list;
mod mapping_owner;
mod new;
mod protocol_form;
mod protocol_new;
mod protocol_settings;
mod provisioning;
mod scope_claims;
mod secret;
mod settings;
mod sign_in_test;
mod site_hosts;
mod user_apps;
mod users;
mod verification;

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use symbolon_core::state::{AppProtocol, Client, RetiredHost, View};
use symbolon_core::time::Wall;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::app_logos;
use symbolon_http::pages::dates::date_element;
use symbolon_http::pages::icons::initial;
use symbolon_http::pages::launch_url::start_url;
use symbolon_http::pages::response::render;
use symbolon_recipes::built_in_recipe;
use symbolon_recipes::connect::id_and_prefix;

pub(crate) use self::access::describe_rule;
pub(crate) use self::access::set_denial;
pub(crate) use self::group_apps::GroupAppRow;
pub(crate) use self::group_apps::GroupApps;
use self::launch_url::display_host;
pub(crate) use self::launch_url::path_segment;
pub(crate) use self::protocol_form::field_texts;
pub(crate) use self::user_apps::UsableApps;
pub(crate) use self::user_apps::inaccessible_apps;
pub(crate) use self::users::AppUsageIndex;
use super::frame::{Frame, MenuItem};
use super::{Console, query_param};
use crate::routing::{Requirement, Routes, get};

/// Apps on one page.
const PAGE_SIZE: usize = 50;
/// The grant type for signing in on a device without a browser (RFC 8628).
const DEVICE_CODE: &str = "urn:ietf:params:oauth:grant-type:device_code";

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/ui/apps", get(list, Requirement::VIEW))
        .merge(new::routes())
        .merge(protocol_new::routes())
        .merge(detail::routes())
        .merge(settings::routes())
        .merge(claims::routes())
        .merge(scope_claims::routes())
        .merge(provisioning::routes())
        .merge(logo::routes())
        .merge(secret::routes())
        .merge(certificate::routes())
        .merge(delete::routes())
        .merge(access::routes())
        .merge(sign_in_test::routes())
        .merge(site_hosts::routes())
}

/// An app's logo, or else its initial.
#[derive(Template)]
#[template(path = "console/app-icon.html")]
pub(crate) struct AppIcon {
    pub(super) url: Option<String>,
    letter: String,
}

impl AppIcon {
    pub(super) fn new(url: Option<String>, name: &str) -> AppIcon {
        AppIcon { url, letter: initial(name) }
    }

    /// The icon on administration pages, which never load an app's `logo_uri`.
    pub(crate) fn for_app(view: &View, id: &str) -> AppIcon {
        AppIcon::new(app_logos::logo_url(view, id, None), view.get::<Client>(id).map_or(id, |client| &client.name))
    }
}

/// One page of the results of a search.
pub(crate) struct SearchResults<T> {
    pub(super) shown: Vec<T>,
    pub(super) total: usize,
    pub(super) typed: String,
    /// The number of the page, from 1 on.
    pub(super) number: usize,
    page_size: usize,
    /// Other query parameters that the page links keep.
    more: Vec<(&'static str, String)>,
}

impl<T> SearchResults<T> {
    pub(super) fn new(all: Vec<T>, typed: String, number: usize, size: usize) -> SearchResults<T> {
        let total = all.len();
        let number = number.clamp(1, total.div_ceil(size).max(1));
        let shown = all.into_iter().skip((number - 1) * size).take(size).collect();
        SearchResults { shown, total, typed, number, page_size: size, more: Vec::new() }
    }

    pub(super) fn page_count(&self) -> usize {
        self.total.div_ceil(self.page_size)
    }

    /// Whether the page shows a search field. A short list of apps needs none.
    pub(super) fn has_search(&self) -> bool {
        self.page_count() > 1 || !self.typed.is_empty()
    }

    /// The query string of the previous page.
    pub(super) fn previous_query(&self) -> Option<String> {
        (self.number > 1).then(|| self.query_for_page(self.number - 1))
    }

    /// The query of the next page.
    pub(super) fn next_query(&self) -> Option<String> {
        (self.number < self.page_count()).then(|| self.query_for_page(self.number + 1))
    }

    fn query_for_page(&self, number: usize) -> String {
        let mut pairs = self.more.clone();
        pairs.extend([("q", self.typed.clone()), ("page", number.to_string())]);
        pairs.retain(|(_, value)| !value.is_empty());
        serde_urlencoded::to_string(pairs).unwrap_or_default()
    }
}

/// Whether an app's name, ID or one of its URLs starts with the search text. An empty text matches every app.
pub(crate) fn matches_search(id: &str, client: &Client, typed: &str) -> bool {
    let typed = typed.trim().to_lowercase();
    let has_prefix = |text: &str| text.to_lowercase().starts_with(&typed);
    let mut addresses = client.redirect_uris.iter().chain(&client.client_uri).chain(client.protocol_urls());
    typed.is_empty()
        || has_prefix(&client.name)
        || has_prefix(id)
        || client.name.split_whitespace().any(has_prefix)
        || addresses.any(|address| has_prefix(address) || has_prefix(display_host(address)))
}

/// The additional clients that recipes registered for apps. Pages show an app as its first client.
pub(crate) fn all_additional_clients(view: &View) -> BTreeSet<String> {
    let recipe = |client: &Client| built_in_recipe(client.recipe.as_ref()?.get("recipe")?);
    let additional_ids = |(id, client): (&Arc<str>, &Client)| -> Vec<String> {
        let additional = recipe(client).into_iter().flat_map(|recipe| recipe.client.iter().skip(1));
        additional.map(|additional| id_and_prefix(id, &additional.suffix).0).collect()
    };
    view.all::<Client>("").flat_map(additional_ids).collect()
}

/// The apps to which users sign in, each represented by its first client.
fn user_facing_apps(view: &View) -> impl Iterator<Item = (&Arc<str>, &Client)> {
    let additional = all_additional_clients(view);
    view.all::<Client>("")
        .filter(move |(id, client)| AppKind::from_client(client) != AppKind::Service && !additional.contains(&***id))
}

/// The kinds of apps that the console distinguishes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AppKind {
    Web,
    /// A browser, mobile or desktop app, which cannot keep a secret.
    Public,
    Service,
    Device,
    /// An app that does not use OAuth 2.0 or OpenID Connect.
    Protocol(AppProtocol),
}

impl AppKind {
    const OAUTH: [AppKind; 4] = [AppKind::Web, AppKind::Public, AppKind::Service, AppKind::Device];

    fn all() -> Vec<AppKind> {
        let others = AppProtocol::ALL.into_iter().filter(|protocol| *protocol != AppProtocol::OpenId);
        AppKind::OAUTH.into_iter().chain(others.map(AppKind::Protocol)).collect()
    }

    fn from_client(client: &Client) -> AppKind {
        if client.protocol() != AppProtocol::OpenId {
            return AppKind::Protocol(client.protocol());
        }
        let has_grant = |grant: &str| client.grants.contains(grant);
        match (has_grant("authorization_code"), has_grant(DEVICE_CODE), client.is_confidential()) {
            (false, true, _) => AppKind::Device,
            _ if client.is_service() => AppKind::Service,
            (_, _, false) => AppKind::Public,
            (_, _, true) => AppKind::Web,
        }
    }

    /// The name of the kind in URLs and forms.
    fn name(self) -> &'static str {
        match self {
            AppKind::Web => "web",
            AppKind::Public => "public",
            AppKind::Service => "service",
            AppKind::Device => "device",
            AppKind::Protocol(protocol) => protocol.name(),
        }
    }

    fn parse(name: &str) -> Option<AppKind> {
        AppKind::all().into_iter().find(|kind| kind.name() == name)
    }

    fn label(self, text: &Texts) -> SafeHtml<'_> {
        let text = &text.app_kinds;
        match self {
            AppKind::Web | AppKind::Protocol(AppProtocol::OpenId) => text.web(),
            AppKind::Public => text.public(),
            AppKind::Service => text.service(),
            AppKind::Device => text.device(),
            AppKind::Protocol(AppProtocol::ForwardAuth) => text.forward_auth(),
            AppKind::Protocol(AppProtocol::Ldap) => text.ldap(),
            AppKind::Protocol(AppProtocol::Saml) => text.saml(),
            AppKind::Protocol(AppProtocol::Mcp) => text.mcp(),
        }
    }

    fn help(self, text: &Texts) -> SafeHtml<'_> {
        let text = &text.app_kinds;
        match self {
            AppKind::Web | AppKind::Protocol(AppProtocol::OpenId) => text.web_help(),
            AppKind::Public => text.public_help(),
            AppKind::Service => text.service_help(),
            AppKind::Device => text.device_help(),
            AppKind::Protocol(AppProtocol::ForwardAuth) => text.forward_auth_help(),
            AppKind::Protocol(AppProtocol::Ldap) => text.ldap_help(),
            AppKind::Protocol(AppProtocol::Saml) => text.saml_help(),
            AppKind::Protocol(AppProtocol::Mcp) => text.mcp_help(),
        }
    }
}

#[derive(Template)]
#[template(path = "console/apps.html")]
struct AppsPage<'a> {
    frame: Frame,
    apps: SearchResults<AppRow<'a>>,
    kind: Option<AppKind>,
    /// Whether data on who uses the apps is available.
    has_uses: bool,
    host_warnings: Vec<String>,
    /// The first retired hosts that match the search.
    retired_hosts: SearchResults<RetiredHost<'a>>,
}

struct AppRow<'a> {
    id: &'a str,
    name: &'a str,
    /// The URL at which users open the app, or else its ID.
    place: String,
    icon: AppIcon,
    kind: AppKind,
    client: &'a Client,
    /// The access rule. A service has no users.
    rule: Option<SafeHtml<'a>>,
    /// The time of the latest sign-in at the app.
    latest: Option<Wall>,
    is_out_of_use: bool,
}

impl AppRow<'_> {
    fn segment(&self) -> String {
        path_segment(self.id).into_owned()
    }

    fn creation_date<'a>(&self, text: &'a Texts) -> SafeHtml<'a> {
        date_element(text, self.client.created)
    }

    fn last_sign_in<'a>(&'a self, text: &'a Texts) -> Option<SafeHtml<'a>> {
        self.latest.map(|latest| date_element(text, latest))
    }
}

impl AppsPage<'_> {
    fn no_match_title(&self) -> SafeHtml<'_> {
        let text = &self.frame.text.app_list;
        if self.apps.typed.is_empty() { text.no_such_kind() } else { text.no_match(&self.apps.typed) }
    }

    fn is_kind_selected(&self, name: &str) -> bool {
        self.kind.is_some_and(|kind| kind.name() == name)
    }
}

async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap_or_default();
    let view = console.view();
    let typed = query_param(&query, "q").unwrap_or_default();
    let kind = query_param(&query, "kind").and_then(|kind| AppKind::parse(&kind));
    let number = query_param(&query, "page").and_then(|page| page.parse().ok()).unwrap_or(1);
    let mut found: Vec<(&Arc<str>, &Client)> = view
        .all::<Client>("")
        .filter(|(id, client)| {
            matches_search(id, client, &typed) && kind.is_none_or(|kind| kind == AppKind::from_client(client))
        })
        .collect();
    found.sort_by_cached_key(|(_, client)| client.name.to_lowercase());
    let mut apps = SearchResults::new(found, typed, number, PAGE_SIZE);
    apps.more.extend(kind.map(|kind| ("kind", kind.name().to_owned())));
    console.app.component::<AppUsageIndex>().wait_for_build(&console.app).await;
    let uses = console.app.component::<AppUsageIndex>().with_index(&console.app, &view, |index| {
        let use_of = |(id, _): &(&Arc<str>, &Client)| index.latest_sign_in(&[id]);
        apps.shown.iter().map(use_of).collect::<Vec<_>>()
    });
    let has_uses = uses.is_some();
    let mut uses = uses.unwrap_or_default().into_iter();
    let apps = apps.map(|(id, client)| {
        let latest = uses.next().unwrap_or_default();
        let start =
            client.protocol_urls().next().cloned().or_else(|| start_url(id, client, &view.issuer_for(client)));
        let host = start.map_or_else(|| id.to_string(), |start| display_host(&start).to_owned());
        let is_out_of_use = access::AccessSummary::for_app(&view, id).denies_all();
        AppRow {
            id,
            name: &client.name,
            place: host,
            icon: AppIcon::for_app(&view, id),
            kind: AppKind::from_client(client),
            client,
            rule: (!client.is_service()).then(|| describe_rule(&view, &console.app.text, id)),
            latest,
            is_out_of_use,
        }
    });

    let host_warnings = site_hosts::warnings(&console, None);
    let prefix = apps.typed.trim().to_lowercase();
    let retired = view.retired_hosts("").filter(|retired| retired.host.starts_with(&prefix)).collect();
    let retired_hosts = SearchResults::new(retired, prefix, 1, PAGE_SIZE);
    render(&AppsPage {
        frame: console.frame(MenuItem::Apps, &query),
        apps,
        kind,
        has_uses,
        host_warnings,
        retired_hosts,
    })
}

impl<T> SearchResults<T> {
    /// Converts the results of this page. Results on other pages are not converted.
    fn map<U>(self, convert: impl FnMut(T) -> U) -> SearchResults<U> {
        let SearchResults { shown, total, typed, number, page_size: size, more } = self;
        SearchResults { shown: shown.into_iter().map(convert).collect(), total, typed, number, page_size: size, more }
    }
}

//! Finds the users, groups, apps and settings that best match a search text.

use serde::Serialize;
use symbolon_core::state::{Client, Group, View};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::IconData;

use super::query::{Query, Rank};
use crate::Console;
use crate::apps::{matches_search, path_segment};
use crate::audit_format::encode_path_segment;
use crate::settings::search_entries;
use crate::users::{display_name, user_page_path};

/// Only this many matching users are ranked, so that a short search text is as fast as a long one.
const MAX_USERS_RANKED: usize = 200;

/// The kinds of objects that a search finds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Users,
    Groups,
    Apps,
    Settings,
}

/// One search result.
#[derive(Serialize)]
pub(super) struct Hit {
    /// The identifier that survives a rename.
    pub(super) key: String,
    /// The text that a picker enters into its field.
    pub(super) value: String,
    pub(super) name: String,
    pub(super) detail: String,
    pub(super) url: String,
    /// The label of the result's kind, if the list mixes kinds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kind: Option<String>,
    #[serde(skip)]
    pub(super) rank: Rank,
}

impl Hit {
    /// `url` is a path without the issuer's prefix, until [`Kind::find`] adds it.
    fn new(rank: Rank, (key, value): (&str, &str), name: &str, detail: &str, url: String) -> Hit {
        let detail = if detail == name { "" } else { detail };
        let [key, value, name, detail] = [key, value, name, detail].map(str::to_owned);
        Hit { key, value, name, detail, url, kind: None, rank }
    }
}

impl Kind {
    /// The kinds that the signed-in user may list.
    pub(super) fn visible_to(console: &Console) -> &'static [Kind] {
        if console.is_admin() { &[Kind::Users, Kind::Groups, Kind::Apps, Kind::Settings] } else { &[Kind::Users] }
    }

    pub(super) fn label(self, text: &Texts) -> SafeHtml<'_> {
        match self {
            Kind::Users => text.console.people(),
            Kind::Groups => text.console.groups(),
            Kind::Apps => text.console.apps(),
            Kind::Settings => text.settings_tabs.title(),
        }
    }

    pub(super) fn icon(self) -> &'static IconData {
        match self {
            Kind::Users => icons::LuUser,
            Kind::Groups => icons::LuUsers,
            Kind::Apps => icons::LuAppWindow,
            Kind::Settings => icons::LuSettings,
        }
    }

    /// At most `limit` results, the best first. The caller checks permissions.
    pub(super) fn find(self, console: &Console, query: &Query, limit: usize) -> Vec<Hit> {
        let (view, site) = (console.view(), console.app.site());
        let mut hits = match self {
            Kind::Users => find_users(console, &view, query, limit),
            Kind::Groups => find_groups(&console.app.text, &view, query, limit),
            Kind::Apps => find_apps(&view, query, limit),
            Kind::Settings => find_settings(&console.app.text, &view, query, limit),
        };
        for hit in &mut hits {
            hit.url = site.url_for(&hit.url);
        }
        hits
    }
}

/// The best `limit` matches. Those of equal rank keep their order.
fn best<T>(matches: impl Iterator<Item = (Rank, T)>, limit: usize) -> impl Iterator<Item = (Rank, T)> {
    let mut matches: Vec<_> = matches.collect();
    matches.sort_by_key(|(rank, _)| *rank);
    matches.into_iter().take(limit)
}

fn find_users(console: &Console, view: &View, query: &Query, limit: usize) -> Vec<Hit> {
    // The user with exactly this username or address may sort after all those that are ranked.
    let exact = view.find_user(&query.typed);
    let others = console.matching_users(view, &query.normalized, MAX_USERS_RANKED);
    let others = others.into_iter().filter(|key| Some(*key) != exact.as_deref()).map(|key| {
        let email = view.user(key).and_then(|user| user.profile.email.as_deref());
        let names = [view.user_name(key), display_name(view, key)].into_iter().chain(email);
        (query.rank(names).unwrap_or(Rank::Indirect), key)
    });
    let hit = |(rank, key): (Rank, &str)| {
        let username = view.user_name(key);
        Hit::new(rank, (key, username), display_name(view, key), username, user_page_path(key))
    };
    best(exact.as_deref().map(|key| (Rank::Exact, key)).into_iter().chain(others), limit).map(hit).collect()
}

/// Scans all groups, because the index of names cannot find "admins" in "grafana-admins".
fn find_groups(text: &Texts, view: &View, query: &Query, limit: usize) -> Vec<Hit> {
    let matches = view.all::<Group>("").filter_map(|(key, group)| {
        let (key, name) = (&**key, view.group_name(key));
        let by_original_name = || (name != key && query.rank([key]).is_some()).then_some(Rank::Indirect);
        Some((query.rank([name]).or_else(by_original_name)?, (key, name, group)))
    });
    let hits = best(matches, limit).map(|(rank, (key, name, group))| {
        let path = format!("/ui/groups/{}", encode_path_segment(key));
        let role = (key == view.admin_group()).then(|| text.group.administrators().to_plain_text());
        let detail = role.as_deref().or(group.description.as_deref()).unwrap_or_default();
        Hit::new(rank, (key, name), name, detail, path)
    });
    hits.collect()
}

fn find_apps(view: &View, query: &Query, limit: usize) -> Vec<Hit> {
    let matches = view.all::<Client>("").filter_map(|(id, client)| {
        // Generated IDs contain short texts by chance, so only their start counts.
        let by_id_or_url = || matches_search(id, client, &query.normalized).then_some(Rank::Indirect);
        let by_name = if **id == *query.typed { Some(Rank::Exact) } else { query.rank([&*client.name]) };
        Some((by_name.or_else(by_id_or_url)?, (&**id, client)))
    });
    let hits = best(matches, limit).map(|(rank, (id, client))| {
        Hit::new(rank, (id, id), &client.name, id, format!("/ui/apps/{}", path_segment(id)))
    });
    hits.collect()
}

fn find_settings(text: &Texts, view: &View, query: &Query, limit: usize) -> Vec<Hit> {
    let matches = search_entries(text, view).into_iter().filter_map(|entry| {
        // Several words may name a page and one of its fields. The page's title alone must not list all of them.
        let with_page = || {
            let is_match = query.rank([&*format!("{} {}", entry.page, entry.title)]).is_some();
            (is_match && query.rank([&*entry.page]).is_none()).then_some(Rank::Indirect)
        };
        Some((query.rank([&*entry.title]).or_else(with_page)?, entry))
    });
    let hits = best(matches, limit).map(|(rank, entry)| {
        Hit::new(rank, (&entry.path, &entry.title), &entry.title, &entry.page, entry.path.to_string())
    });
    hits.collect()
}

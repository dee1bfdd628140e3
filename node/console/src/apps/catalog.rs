//! The catalog of built-in recipes of all protocols, with categories and a search.

use askama::Template;
use axum::response::Response;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::app_logos::recipe_logo_url;
use symbolon_http::pages::response::render;
use symbolon_recipes::built_in_recipes;

use super::protocol_new::ProtocolChoice;
use super::verification::test_label;
use super::{AppIcon, AppKind};
use crate::frame::{Frame, MenuItem};
use crate::{Console, query_param};

/// A selection of the catalog. Recipe files do not name their category, because the catalog lists only built-in
/// recipes.
struct Category {
    /// The value of the query parameter `category`.
    name: &'static str,
    label: fn(&Texts) -> SafeHtml<'_>,
    /// The names of the recipes, separated by spaces; `None` for all recipes.
    recipes: Option<&'static str>,
}

/// The selections that are not about a subject. The first is the default, and is short enough for a phone.
static OVERVIEWS: [Category; 2] = [
    Category {
        name: "popular",
        label: |text| text.catalog.popular(),
        recipes: Some("gitea grafana home-assistant immich jellyfin nextcloud paperless proxmox vaultwarden"),
    },
    Category { name: "all", label: |text| text.catalog.all(), recipes: None },
];

/// Each recipe belongs to exactly one of these categories.
static SUBJECTS: [Category; 9] = [
    Category {
        name: "collaboration",
        label: |text| text.catalog.collaboration(),
        recipes: Some(
            "bookstack google-workspace hedgedoc mastodon microsoft-365 outline rocket-chat roundcube \
             slack-workspace synapse vikunja wiki-js zammad",
        ),
    },
    Category {
        name: "data",
        label: |text| text.catalog.data(),
        recipes: Some("jupyterhub open-webui pgadmin streamlit superset"),
    },
    Category {
        name: "development",
        label: |text| text.catalog.development(),
        recipes: Some("argo-cd forgejo gitea github-enterprise gitlab harbor jenkins sonarqube"),
    },
    Category {
        name: "files",
        label: |text| text.catalog.files(),
        recipes: Some("karakeep linkding linkwarden memos nextcloud paperless seafile"),
    },
    Category {
        name: "home",
        label: |text| text.catalog.home(),
        recipes: Some("actual firefly-iii frigate grocy homarr home-assistant homebox mealie node-red tandoor"),
    },
    Category {
        name: "infrastructure",
        label: |text| text.catalog.infrastructure(),
        recipes: Some(
            "aws-iam komodo kubernetes meshcentral minio nautobot netbox portainer proxmox rabbitmq rancher semaphore",
        ),
    },
    Category {
        name: "media",
        label: |text| text.catalog.media(),
        recipes: Some(
            "audiobookshelf calibre-web freshrss immich jellyfin kavita miniflux navidrome prowlarr radarr romm sonarr",
        ),
    },
    Category {
        name: "monitoring",
        label: |text| text.catalog.monitoring(),
        recipes: Some("beszel dozzle gatus grafana healthchecks uptime-kuma"),
    },
    Category {
        name: "security",
        label: |text| text.catalog.security(),
        recipes: Some("headscale keycloak oauth2-proxy tailscale vault vaultwarden"),
    },
];

impl Category {
    fn all() -> impl Iterator<Item = &'static Category> {
        OVERVIEWS.iter().chain(&SUBJECTS)
    }

    fn contains(&self, recipe: &str) -> bool {
        self.recipes.is_none_or(|names| names.split(' ').any(|name| name == recipe))
    }

    fn title<'a>(&self, text: &'a Texts) -> SafeHtml<'a> {
        (self.label)(text)
    }
}

#[derive(Template)]
#[template(path = "console/app-new.html")]
struct CatalogPage<'a> {
    frame: Frame,
    typed: &'a str,
    /// The name of the selected category.
    selected: &'static str,
    entries: Vec<CatalogEntry>,
}

/// A recipe, as the catalog shows it.
struct CatalogEntry {
    name: &'static str,
    title: &'static str,
    about: String,
    /// The path and query of the recipe's form.
    path: String,
    /// The protocol, unless it is OpenID Connect.
    kind: Option<AppKind>,
    /// The app version and the date of the recipe's last test; empty if it is untested.
    tried: &'static str,
    /// The version of the app's source code with which the recipe was compared; empty if there was none.
    source: &'static str,
}

impl CatalogEntry {
    /// The recipes of all protocols.
    fn all(text: &Texts) -> impl Iterator<Item = CatalogEntry> {
        let openid = built_in_recipes().iter().map(|(name, recipe)| CatalogEntry {
            name,
            title: &recipe.title,
            about: text.localize_text(&recipe.about).into_owned(),
            path: format!("/ui/apps/new?recipe={name}"),
            kind: None,
            tried: &recipe.tried,
            source: &recipe.source,
        });
        let others = ProtocolChoice::recipes().filter_map(|choice| {
            let recipe = choice.recipe.as_ref()?;
            Some(CatalogEntry {
                name: recipe.name,
                title: recipe.title,
                about: text.localize_text(recipe.about).into_owned(),
                path: choice.path(),
                kind: Some(choice.kind()),
                tried: choice.tested_with(),
                source: "",
            })
        });
        openid.chain(others)
    }

    /// Whether each typed word starts a word of the recipe's name, title, purpose, protocol or category.
    fn matches(&self, text: &Texts, typed: &str) -> bool {
        let subjects = SUBJECTS.iter().filter(|subject| subject.contains(self.name));
        let labels = subjects.map(|subject| subject.title(text)).chain(self.kind.map(|kind| kind.label(text)));
        let labels = SafeHtml::join(labels, " ").to_plain_text();
        let searched = [self.name, self.title, &self.about, &labels].join(" ").to_lowercase();
        let is_separator = |character: char| !character.is_alphanumeric();
        let starts_a_word = |prefix: &str| searched.split(is_separator).any(|word| word.starts_with(prefix));
        typed.to_lowercase().split(is_separator).all(starts_a_word)
    }

    fn icon(&self, frame: &Frame) -> AppIcon {
        AppIcon::new(recipe_logo_url(&frame.root, self.name), self.title)
    }

    fn test_label(&self, frame: &Frame) -> SafeHtml<'static> {
        test_label(&frame.text, self.tried, self.source)
    }
}

/// Shows the recipes of a category. A search without a category covers all recipes.
pub(super) fn show(console: &Console, query: &str) -> Response {
    let (text, typed) = (&*console.app.text, query_param(query, "q").unwrap_or_default());
    let (typed, [popular, all]) = (typed.trim(), &OVERVIEWS);
    let named = query_param(query, "category").and_then(|name| Category::all().find(|known| known.name == name));
    let category = named.unwrap_or(if typed.is_empty() { popular } else { all });
    let mut entries: Vec<CatalogEntry> =
        CatalogEntry::all(text).filter(|entry| category.contains(entry.name) && entry.matches(text, typed)).collect();
    entries.sort_by_cached_key(|entry| entry.title.to_lowercase());
    render(&CatalogPage { frame: console.frame(MenuItem::Apps, query), typed, selected: category.name, entries })
}

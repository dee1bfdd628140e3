//! The layout shared by all console pages: the menu, a one-line cluster status, and the confirmation of the last
//! action.

use std::fmt::Display;
use std::ops::Deref;
use std::sync::Arc;

use askama::Template;
use symbolon_core::admin::apply::managed_by;
use symbolon_core::state::{Namespace, ObjectKind, View};
use symbolon_core::time::Wall;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::node_name::unique_node_name;
use symbolon_http::pages::Site;
use symbolon_http::pages::dates::{date_element, time_element};
use symbolon_recipes::quote::{QuoteContext, Syntax};

use super::replication_status::ReplicationStatus;
use super::{ConsoleUser, query_param};
use crate::cluster::ClusterMonitor;
use crate::settings::SettingsNavigation;

/// The entries of the menu.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MenuItem {
    Overview,
    Apps,
    People,
    Groups,
    Access,
    Nodes,
    Audit,
    Settings,
    Advanced,
    /// The apps that the signed-in user may use.
    MyApps,
    /// The page of search results, which has no entry.
    Search,
}

/// Templates of the console extend `console/layout.html`, and have a field `frame`. Through it they reach what all pages have: `frame.text`, `frame.at("/ui/apps")`.
pub(crate) struct Frame {
    site: Site,
    here: MenuItem,
    view: Arc<View>,
    /// The current username of the signed-in user.
    pub(crate) user: String,
    /// The name of this node, whose view the page shows.
    pub(crate) node: Arc<str>,
    pub(crate) is_admin: bool,
    /// Whether the signed-in user is a help desk member rather than an administrator.
    pub(crate) is_helper: bool,
    /// Whether there are other nodes.
    pub(crate) has_peers: bool,
    pub(crate) done: Option<ActionNotice>,
    /// The cluster in one line, for administrators.
    pub(crate) pulse: String,
}

/// What the last action did.
pub(crate) struct ActionNotice {
    pub(crate) what: SafeHtml<'static>,
    /// The nodes to which the change has replicated; `None` in a single-node cluster.
    pub(crate) held: Option<ReplicationStatus>,
    /// Whether the change is a revocation that no peer has acknowledged.
    pub(crate) is_unreplicated_revocation: bool,
    /// Whether the nodes that lack the change apply a wildcard's rule to a host that it added.
    pub(crate) overrides_wildcard: bool,
    /// Whether the change was saved, but needs a further step to last.
    pub(crate) is_warning: bool,
}

// Askama copies a layout into each page that extends it. Its large parts are templates of their own, compiled once.

/// The icon, style sheets and script of a page.
#[derive(Template)]
#[template(path = "console/assets.html")]
struct Assets<'a> {
    frame: &'a Frame,
}

/// The menu, the state of the cluster, and the name of the reader.
#[derive(Template)]
#[template(path = "console/sidebar.html")]
struct Sidebar<'a> {
    frame: &'a Frame,
}

/// The note about the last action, if there was one.
#[derive(Template)]
#[template(path = "console/toast.html")]
struct Toast<'a> {
    frame: &'a Frame,
}

/// Marks an object that configurations or a SCIM source manage, as a badge in a list or as a note on its page.
#[derive(Template)]
#[template(path = "console/managed.html")]
struct ManagedNotice<'a> {
    frame: &'a Frame,
    kind: ObjectKind,
    key: String,
    configurations: Vec<String>,
    is_badge: bool,
}

impl ManagedNotice<'_> {
    /// What applying the configuration does to edits of this object.
    fn effect(&self) -> SafeHtml<'_> {
        let (text, command) = (&self.frame.text.managed, SafeHtml::with_code("`symbolon apply`"));
        match self.kind {
            ObjectKind::User => text.user_edits(command),
            ObjectKind::Group => text.group_edits(command),
            ObjectKind::Scope => text.scope_edits(command),
            _ => text.edits(command),
        }
    }

    /// The name of the SCIM source that manages this object.
    fn scim_source(&self) -> Option<String> {
        let kind = [Namespace::Users, Namespace::Groups].into_iter().find(|kind| kind.noun() == self.kind.name())?;
        self.frame.view.scim_source_of(kind, &self.key).map(|source| source.name)
    }

    fn is_deactivated_by_source(&self) -> bool {
        self.kind == ObjectKind::User && self.frame.view.is_disabled_by_scim(&self.key)
    }

    /// The key as one argument of a shell command.
    fn quoted_key(&self) -> String {
        Syntax::Sh.quote(&self.key, QuoteContext::Nothing)
    }
}

impl Deref for Frame {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.site
    }
}

impl Frame {
    /// Whether the issuer URL has a host name, which could be routed to several nodes without changing the URL.
    pub(crate) fn issuer_has_real_host(&self) -> bool {
        symbolon_http::admin::issuer_url::has_real_host(&self.view.config.issuer)
    }

    pub(super) fn new(viewer: &ConsoleUser, menu_item: MenuItem, query: &str) -> Frame {
        let view = viewer.view();
        let action = query_param(query, "done").and_then(|action| confirmation_text(&viewer.app.text, &action));
        let pending = query_param(query, "lacks").unwrap_or_default();
        let replication = (!view.pinned.is_empty()).then(|| ReplicationStatus::from_url_param(&view, &pending));
        let is_unreplicated_revocation = replication.is_some() && query_param(query, "unreplicated").is_some();
        let node = unique_node_name(&view, view.identity.node).unwrap_or_default();
        let health_html = match viewer.is_admin() {
            true => viewer
                .app
                .component::<ClusterMonitor>()
                .render_latest(&viewer.app, &viewer.app.text)
                .fragment_html("pulse")
                .to_owned(),
            false => String::new(),
        };
        Frame {
            pulse: health_html,
            site: viewer.app.site(),
            here: menu_item,
            view: Arc::clone(&view),
            user: view.user_name(&viewer.session.user).to_owned(),
            node,
            is_admin: viewer.is_admin(),
            is_helper: viewer.is_help_desk(),
            has_peers: !view.pinned.is_empty(),
            done: action.map(|action| ActionNotice {
                what: action.into_owned(),
                held: replication,
                is_unreplicated_revocation,
                overrides_wildcard: query_param(query, "wildcard").is_some(),
                is_warning: query_param(query, "done").is_some_and(|done| done == "mapping-overridden"),
            }),
        }
    }

    pub(crate) fn assets(&self) -> impl Display {
        Assets { frame: self }
    }

    pub(crate) fn sidebar(&self) -> impl Display {
        Sidebar { frame: self }
    }

    pub(crate) fn toast(&self) -> impl Display {
        Toast { frame: self }
    }

    /// The note for the page of an object. It is empty unless a configuration or a SCIM source manages the object.
    pub(crate) fn managed_note(&self, kind: &str, key: impl Display) -> String {
        self.render_managed_notice(kind, key.to_string(), false)
    }

    /// Like [`Frame::managed_note`], for a row of a list.
    pub(crate) fn managed_badge(&self, kind: &str, key: impl Display) -> String {
        self.render_managed_notice(kind, key.to_string(), true)
    }

    fn render_managed_notice(&self, kind: &str, key: String, is_badge: bool) -> String {
        let kind = ObjectKind::parse(kind).expect("templates name a kind of object");
        ManagedNotice { frame: self, kind, configurations: managed_by(&self.view, kind, &key), key, is_badge }
            .to_string()
    }

    /// The side navigation of the settings pages. `current` is the path of the selected link.
    pub(crate) fn settings_navigation(&self, current: &str) -> String {
        SettingsNavigation { site: &self.site, view: &self.view, current }.to_string()
    }

    /// Lets a template test the current menu item by name, such as `frame.is_at("Apps")`.
    pub(crate) fn is_current_item(&self, name: &str) -> bool {
        format!("{:?}", self.here) == name
    }

    /// A timestamp, which a script converts to the reader's time zone.
    pub(crate) fn time(&self, at: Wall) -> SafeHtml<'static> {
        time_element(&self.text, at)
    }

    /// The date of a timestamp, which a script converts to the reader's time zone.
    pub(crate) fn day(&self, at: &Wall) -> SafeHtml<'static> {
        date_element(&self.text, *at)
    }
}

/// The confirmation for the action in the query parameter `done`. Only fixed texts are shown, so a URL cannot inject
/// one.
fn confirmation_text<'a>(texts: &'a Texts, action: &str) -> Option<SafeHtml<'a>> {
    let text = &texts.console;
    Some(match action {
        "key-replaced" => texts.advanced.key_replaced(),
        "key-withdrawn" => texts.advanced.key_withdrawn(),
        "allowed" => texts.app_trouble.allowed(),
        "saved" => text.saved(),
        "mapping-overridden" => text.mapping_overridden(),
        "deleted" => text.deleted(),
        "token-revoked" => texts.api_tokens.revoked_now(),
        "invitation-revoked" => texts.invitations.was_revoked(),
        "ended" => texts.one_app.ended(),
        "in-use" => texts.one_app.is_back(),
        "out-of-use" => texts.one_app.is_out(),
        _ => return None,
    })
}

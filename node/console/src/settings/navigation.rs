//! The side navigation of the settings, and their entries in the global search.

use askama::Template;
use symbolon_core::state::{GeneralSection, SectionName, View};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::{IconData, Site};

use super::form::{Integration, SettingsArea, SettingsForm};
use super::labels;

/// A page or a field of the settings.
pub(crate) struct SettingsEntry {
    pub(crate) title: String,
    /// The title of the page.
    pub(crate) page: String,
    /// The path below the site's root. That of a field ends with its fragment.
    pub(crate) path: String,
}

/// The links between the settings pages.
#[derive(Template)]
#[template(path = "console/settings/navigation.html")]
pub(crate) struct SettingsNavigation<'a> {
    pub(crate) site: &'a Site,
    pub(crate) view: &'a View,
    /// The path of the selected link.
    pub(crate) current: &'a str,
}

struct Link<'a> {
    path: &'static str,
    icon: &'static IconData,
    title: SafeHtml<'a>,
    /// `None` for the API tokens, which are not a section.
    area: Option<SettingsArea>,
}

/// All pages, under the headings of their groups.
fn groups(text: &Texts) -> [(SafeHtml<'_>, Vec<Link<'_>>); 5] {
    let link = |area: SettingsArea, icon| {
        let [title, _] = labels::area_texts(text, area);
        Link { path: area.path(), icon, title, area: Some(area) }
    };
    let general = |section, icon| link(SettingsArea::General(section), icon);
    let integration = |kind, icon| link(SettingsArea::Integration(kind), icon);
    let site = vec![
        link(SettingsArea::Site, icons::LuPalette),
        link(SettingsArea::Mail, icons::LuMail),
        link(SettingsArea::Notifications, icons::LuBell),
    ];
    let security = vec![
        link(SettingsArea::Policies, icons::LuShieldCheck),
        general(GeneralSection::Accounts, icons::LuUserCog),
        general(GeneralSection::Lifetimes, icons::LuTimer),
    ];
    let sources = vec![
        link(SettingsArea::Provider, icons::LuLogIn),
        link(SettingsArea::Directory, icons::LuNetwork),
        integration(Integration::ScimSource, icons::LuRefreshCw),
    ];
    let integrations = vec![
        Link { path: "/ui/settings/tokens", icon: icons::LuKeyRound, title: text.settings_tabs.tokens(), area: None },
        integration(Integration::Webhook, icons::LuWebhook),
        integration(Integration::Provisioning, icons::LuSend),
        link(SettingsArea::Keycloak, icons::LuArrowRightLeft),
    ];
    let data = vec![
        general(GeneralSection::Backups, icons::LuDatabaseBackup),
        general(GeneralSection::Audit, icons::LuScrollText),
    ];
    let text = &text.settings_topics;
    [
        (text.general(), site),
        (text.security(), security),
        (text.user_sources(), sources),
        (text.integrations(), integrations),
        (text.data(), data),
    ]
}

impl SettingsNavigation<'_> {
    /// Specialized areas appear only while they are in use or open.
    fn shows(&self, link: &Link<'_>) -> bool {
        let mut sections = self.view.sections();
        match link.area {
            _ if link.path == self.current => true,
            Some(SettingsArea::Keycloak) => {
                self.view.section(&SectionName::Keycloak).is_some_and(|it| !it.settings.list("realms").is_empty())
            }
            Some(area @ SettingsArea::Integration(Integration::Provisioning | Integration::ScimSource)) => {
                sections.any(|(name, _)| SettingsForm::for_section(name).area == area)
            }
            _ => true,
        }
    }
}

/// Every page and field, and the cluster's providers and integrations. Fields of these link to the form that adds one.
pub(crate) fn search_entries(text: &Texts, view: &View) -> Vec<SettingsEntry> {
    let page_entry = |title: &SafeHtml<'_>, path: &str| {
        let title = title.to_plain_text();
        SettingsEntry { page: title.clone(), title, path: path.to_owned() }
    };
    let links = Vec::from_iter(groups(text).into_iter().flat_map(|(_, links)| links));
    let mut entries = Vec::from_iter(links.iter().map(|link| page_entry(&link.title, link.path)));
    let named = view.sections().map(|(name, _)| SettingsForm::for_section(name)).filter(|form| form.area.is_list());
    entries.extend(named.map(|form| page_entry(&labels::heading(text, &form)[0], &form.submit_path())));
    for area in links.iter().filter_map(|link| link.area) {
        let variants: &[(&str, &str)] = match area {
            SettingsArea::Provider => {
                &[("oidc", "?type=oidc"), ("oauth2", "?type=oauth2"), ("github", "?preset=github")]
            }
            SettingsArea::Integration(_) => &[("", "?add=")],
            _ => &[("", "")],
        };
        let mut listed = Vec::new();
        for (protocol, query) in variants {
            let (protocol, is_new) = ((*protocol).to_owned(), area.is_list());
            let form = SettingsForm { protocol, is_new, ..SettingsForm::for_area(area) };
            let page = labels::heading(text, &form)[0].to_plain_text();
            for key in form.field_specs().into_iter().map(|spec| spec.key) {
                if !listed.contains(&key) {
                    listed.push(key);
                    let title = labels::field_texts(text, area, key)[0].to_plain_text();
                    entries.push(SettingsEntry {
                        title,
                        page: page.clone(),
                        path: format!("{}{query}#{key}", area.path()),
                    });
                }
            }
        }
    }
    entries
}

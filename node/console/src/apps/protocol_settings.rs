//! The settings of a forward auth, LDAP, SAML or MCP app, in the formats that `symbolon app settings --as` prints.

use symbolon_core::state::{AppProtocol, View};
use symbolon_http::apps::connection;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_recipes::fill::FilledSetting;
use symbolon_recipes::protocols::{self, ConnectedApp, ForwardAuthSetup, ProtocolSetup, SettingsFormat};

use super::settings::{DisplayReason, SettingsSource, SetupMethod};
use crate::{Console, query_param};

/// A link to the settings in one format.
pub(super) struct FormatLink {
    pub(super) query: String,
    pub(super) title: String,
    pub(super) is_current: bool,
}

/// The further choices for a forward auth app.
pub(super) struct ProxyChoices {
    pub(super) current: ForwardAuthSetup,
    /// The links to the formats of the configuration for all apps.
    pub(super) shared_links: Vec<FormatLink>,
    /// The query that shows the current format with the opposite tunnel option.
    pub(super) tunnel_query: String,
}

/// The settings of an app in the chosen format, and the means to see other formats.
pub(super) struct ProtocolSettings {
    /// The chosen format first. A page that shows a secret cannot be loaded again, so it has all other formats too.
    pub(super) methods: Vec<SetupMethod>,
    /// The links to all formats, unless there is only one, or `methods` has them all.
    pub(super) links: Vec<FormatLink>,
    /// What the operator must do before the settings can work.
    pub(super) prerequisite: Option<SafeHtml<'static>>,
    pub(super) proxy: Option<ProxyChoices>,
}

impl ProtocolSettings {
    /// `None` for an OpenID Connect app. An unknown format selects the default.
    pub(super) fn for_app(console: &Console, view: &View, source: &SettingsSource<'_>, query: &str) -> Option<Self> {
        let (SettingsSource { id, client, values, reason: occasion, .. }, text) = (source, &*console.app.text);
        let setup = protocols::setup_for(client.protocol())?;
        let cluster = connection(&console.app, view, id, client);
        let value = |name: &str| values.get(name).map(String::as_str);
        let connection = ConnectedApp::new((id, client), &cluster, value("secret"));
        if client.protocol() == AppProtocol::ForwardAuth {
            return Some(Self::for_proxy(text, &connection, query));
        }

        let format = query_param(query, "as").unwrap_or_default();
        let chosen = protocols::find_format(setup, &format).unwrap_or_else(|_| connection.default_format(setup));
        let shows_secret = *occasion != DisplayReason::Revisited && value("secret").is_some();
        let mut formats: Vec<&SettingsFormat> =
            setup.formats().iter().filter(|candidate| shows_secret || candidate.name == chosen).collect();
        formats.sort_by_key(|candidate| candidate.name != chosen);
        let methods = formats
            .into_iter()
            .enumerate()
            .map(|(at, candidate)| setup_method(text, setup, &connection, at, candidate));
        let link = |candidate: &SettingsFormat| FormatLink {
            query: format!("as={}", candidate.name),
            title: text.localize_text(candidate.title).into_owned(),
            is_current: candidate.name == chosen,
        };
        let has_links = !shows_secret && setup.formats().len() > 1;
        let links = setup.formats().iter().filter(|_| has_links).map(link).collect();
        let prerequisite =
            setup.prerequisite(&connection).map(|sentence| SafeHtml::with_code(&text.localize_text(sentence)));
        Some(ProtocolSettings { methods: methods.collect(), links, prerequisite, proxy: None })
    }

    /// The configuration for all apps is the default.
    fn for_proxy(text: &Texts, connection: &ConnectedApp<'_>, query: &str) -> Self {
        let (is_shared, name) = match (query_param(query, "shared"), query_param(query, "as")) {
            (Some(name), _) => (true, name),
            (None, Some(name)) => (false, name),
            (None, None) => (true, Default::default()),
        };
        let is_behind_tunnel = query_param(query, "tunnel").is_some_and(|value| value == "on");
        let current = ForwardAuthSetup { is_shared, is_behind_tunnel };
        let formats = current.formats();
        let chosen = formats.iter().find(|format| format.name.eq_ignore_ascii_case(&name)).unwrap_or(&formats[0]);

        let [shared_links, links] = [true, false].map(|is_shared| {
            let setup = ForwardAuthSetup { is_shared, ..current };
            Vec::from_iter(setup.formats().iter().map(|format| FormatLink {
                query: proxy_query(setup, format),
                title: text.localize_text(format.title).into_owned(),
                is_current: is_shared == current.is_shared && format == chosen,
            }))
        });
        let tunnel_query = proxy_query(ForwardAuthSetup { is_behind_tunnel: !is_behind_tunnel, ..current }, chosen);

        ProtocolSettings {
            methods: vec![setup_method(text, &current, connection, 0, chosen)],
            links,
            prerequisite: None,
            proxy: Some(ProxyChoices { current, shared_links, tunnel_query }),
        }
    }
}

fn proxy_query(setup: ForwardAuthSetup, format: &SettingsFormat) -> String {
    let parameter = if setup.is_shared { "shared" } else { "as" };
    format!("{parameter}={}{}", format.name, if setup.is_behind_tunnel { "&tunnel=on" } else { "" })
}

fn setup_method(
    text: &Texts,
    setup: &dyn ProtocolSetup,
    connection: &ConnectedApp<'_>,
    number: usize,
    format: &SettingsFormat,
) -> SetupMethod {
    let translate = |filled: &mut FilledSetting| {
        let labels = filled.fields.iter_mut().map(|(label, _)| label);
        labels.chain([&mut filled.place]).for_each(|label| *label = text.localize_text(label).into_owned());
    };
    let to_html = |sentence: &str| SafeHtml::with_code(&text.localize_text(sentence));
    let (mut settings, problem) = match setup.settings(connection, format.name) {
        Ok(settings) => (settings, None),
        Err(problem) => (Vec::new(), Some(to_html(&problem))),
    };
    settings.iter_mut().for_each(translate);
    let mut notes = setup.notes(connection, format.name);
    notes.retain(|note| Some(note.as_str()) != setup.prerequisite(connection));
    SetupMethod {
        title: Some(text.localize_text(format.title).into_owned()),
        problem,
        notes: notes.iter().map(|note| to_html(note)).collect(),
        ..SetupMethod::new(number, format.name, settings)
    }
}

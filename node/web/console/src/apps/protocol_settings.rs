//! The settings of a forward auth, LDAP, SAML or MCP app, in the formats that `symbolon app settings --as` prints.

use symbolon_core::state::View;
use symbolon_server_http::apps::connection;
use symbolon_server_http::i18n::Texts;
use symbolon_server_http::i18n::sentence::SafeHtml;
use symbolon_server_http::recipes::fill::FilledSetting;
use symbolon_server_http::recipes::protocols::{self, ConnectedApp, ProtocolSetup, SettingsFormat};

use super::settings::{DisplayReason, SettingsSource, SetupMethod};
use crate::Console;

/// A link to the settings in one format.
pub(super) struct FormatLink {
    pub(super) name: &'static str,
    pub(super) title: String,
    pub(super) is_current: bool,
}

/// The settings of an app in the chosen format, and the means to see other formats.
pub(super) struct ProtocolSettings {
    /// The chosen format first. A page that shows a secret cannot be loaded again, so it has all other formats too.
    pub(super) methods: Vec<SetupMethod>,
    /// The links to all formats, unless there is only one, or `methods` has them all.
    pub(super) links: Vec<FormatLink>,
    /// What the operator must do before the settings can work.
    pub(super) prerequisite: Option<SafeHtml<'static>>,
}

impl ProtocolSettings {
    /// `None` for an OpenID Connect app. An unknown format selects the default.
    pub(super) fn for_app(console: &Console, view: &View, source: &SettingsSource<'_>, format: &str) -> Option<Self> {
        let (SettingsSource { id, client, values, reason: occasion, .. }, text) = (source, &*console.app.text);
        let setup = protocols::setup_for(client.protocol())?;
        let cluster = connection(&console.app, view, id, client);
        let value = |name: &str| values.get(name).map(String::as_str);
        let connection = ConnectedApp::new((id, client), &cluster, value("secret"));
        let chosen = protocols::find_format(setup, format).unwrap_or_else(|_| connection.default_format(setup));
        let shows_secret = *occasion != DisplayReason::Revisited && value("secret").is_some();
        let mut formats: Vec<&SettingsFormat> =
            setup.formats().iter().filter(|candidate| shows_secret || candidate.name == chosen).collect();
        formats.sort_by_key(|candidate| candidate.name != chosen);
        let methods = formats
            .into_iter()
            .enumerate()
            .map(|(at, candidate)| setup_method(text, setup, &connection, at, candidate));
        let link = |candidate: &SettingsFormat| FormatLink {
            name: candidate.name,
            title: text.localize_text(candidate.title).into_owned(),
            is_current: candidate.name == chosen,
        };
        let has_links = !shows_secret && setup.formats().len() > 1;
        let links = setup.formats().iter().filter(|_| has_links).map(link).collect();
        let prerequisite =
            setup.prerequisite(&connection).map(|sentence| SafeHtml::with_code(&text.localize_text(sentence)));
        Some(ProtocolSettings { methods: methods.collect(), links, prerequisite })
    }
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

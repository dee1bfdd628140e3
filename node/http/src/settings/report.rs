//! Describes the settings to administrators: each section without its secrets, and what needs attention.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use symbolon_api::readiness::Condition;
use symbolon_api::settings::SettingsSection;
use symbolon_base::config::fields::{fields, to_json};
use symbolon_core::state::{SectionName, SectionSettings, View};

use super::LiveSettings;

impl LiveSettings {
    /// The sections of all providers: this node's own, and the cluster's.
    pub(crate) fn provider_sections(&self) -> BTreeSet<SectionName> {
        let view = self.handle.view();
        let own = view.config.upstreams.iter().map(|upstream| SectionName::Upstream(upstream.name.clone()));
        let stored = view.sections().map(|(name, _)| name.clone());
        own.chain(stored.filter(|name| matches!(name, SectionName::Upstream(_)))).collect()
    }

    /// A section as it applies on this node; `None` for a provider or an integration that does not exist.
    pub(crate) fn describe_section(&self, name: &SectionName) -> Option<SettingsSection> {
        self.describe_section_in(&self.handle.view(), name)
    }

    /// Like [`Self::describe_section`], for a given state.
    pub(crate) fn describe_section_in(&self, view: &View, name: &SectionName) -> Option<SettingsSection> {
        let (source, mut section, images) = if view.is_overridden(name) {
            let local = self.node_settings().and_then(|node| node.local_sections().remove(name)).unwrap_or_default();
            let mut section = without_secrets(&local.settings);
            let secret_files = fields(name).into_iter().filter(|it| it.is_secret && local.files.contains_key(it.key));
            section.secrets.extend(secret_files.map(|field| field.key.to_owned()));
            ("file", section, self.own_branding.images())
        } else if let Some(stored) = view.section(name) {
            ("cluster", without_secrets(&stored.settings), view.section_images(name))
        } else if !name.always_exists() {
            return None;
        } else {
            ("default", SettingsSection::default(), Vec::new())
        };
        for (key, image) in images.into_iter().filter(|_| *name == SectionName::Pages) {
            section.values.insert(key.to_owned(), Value::String(STANDARD.encode(image)));
        }
        if let SectionName::General(_) = name {
            for field in fields(name).into_iter().filter(|field| !field.default.is_empty()) {
                section.values.entry(field.key.to_owned()).or_insert_with(|| field.default_value());
            }
        }
        section.suspended = view.section(name).and_then(|stored| stored.is_suspended.then_some(true));
        let warnings = section_warnings(view, name).into_iter().map(|warning| warning.detail).collect();
        Some(SettingsSection { section: name.to_string(), source: source.to_owned(), warnings, ..section })
    }

    /// The secrets that every member stores, such as `mail.password`.
    pub fn cluster_secrets(&self) -> BTreeSet<String> {
        let view = self.handle.view();
        let mut secrets = BTreeSet::new();
        for (name, _) in view.sections() {
            // A value that lost against a concurrent one is still stored.
            let keys = view.stored_sections(name).into_iter().flat_map(|stored| stored.settings.secrets.keys());
            secrets.extend(keys.map(|key| format!("{name}.{key}")));
        }
        secrets
    }
}

fn without_secrets(settings: &SectionSettings) -> SettingsSection {
    SettingsSection {
        values: settings.values.iter().map(|(key, value)| (key.clone(), to_json(value))).collect(),
        secrets: settings.secrets.keys().cloned().collect(),
        ..SettingsSection::default()
    }
}

/// The warnings about all sections, each with the section's name before its detail.
pub(crate) fn cluster_warnings(view: &View) -> Vec<Condition> {
    let differing = view.differing_sections().into_keys().filter_map(SectionName::parse);
    let names: BTreeSet<SectionName> = view.sections().map(|(name, _)| name.clone()).chain(differing).collect();
    let mut all = Vec::new();
    for name in names {
        let named = |warning: Condition| Condition { detail: format!("{name}: {}", warning.detail), ..warning };
        all.extend(section_warnings(view, &name).into_iter().map(named));
    }
    all
}

const SUSPENDED_WARNING: &str =
    "this provider is disabled, because concurrent changes have no allowed group in common: set allowed_groups again";

fn section_warnings(view: &View, name: &SectionName) -> Vec<Condition> {
    let mut warnings = Vec::new();
    let mut warn = |name: &str, detail: String| warnings.push(Condition { name: name.to_owned(), detail });
    let joined = |nodes: &BTreeSet<&str>| nodes.iter().copied().collect::<Vec<_>>().join(", ");
    if let Some(nodes) = view.differing_sections().get(name.to_string().as_str()) {
        let detail = format!(
            "this section differs between nodes, because the configuration of these nodes overrides it: {}. Adopt \
             it with `symbolon settings adopt` if needed, then remove it from their configuration",
            joined(nodes)
        );
        warn("settings_differ", detail);
    }
    let Some(stored) = view.section(name) else { return warnings };
    if stored.is_suspended {
        warn("settings_conflict", SUSPENDED_WARNING.to_owned());
    } else if stored.is_contested {
        let detail = "this section was changed concurrently, and the latest change applies with the stricter \
                      permissions: review and save it";
        warn("settings_conflict", detail.to_owned());
    }
    let has_mail = view.section(&SectionName::Mail).is_some() || view.is_overridden(&SectionName::Mail);
    let sends_alarms = !stored.settings.list("emails").is_empty();
    if (sends_alarms || stored.settings.flag("notify_credential_changes") == Some(true)) && !has_mail {
        warn("mail_missing", "no notifications are sent until you configure a mail server".to_owned());
    }
    warnings
}

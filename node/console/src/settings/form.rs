//! Derives the fields of each settings form from the declarations in the configuration's option tables.

use serde_json::{Value, json};
use symbolon_api::presets::Preset;
use symbolon_base::config::options::{self, OptionKind};
use symbolon_core::config::Policies;
use symbolon_core::state::{GeneralSection, SectionName};
use symbolon_core::uri;
use symbolon_http::settings::{self, UploadKind};

/// A page of the settings, or a list of providers or integrations with their forms.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SettingsArea {
    Site,
    Mail,
    Provider,
    Directory,
    Policies,
    Keycloak,
    Notifications,
    General(GeneralSection),
    Integration(Integration),
}

/// A kind of integration.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Integration {
    Provisioning,
    Webhook,
    ScimSource,
}

/// The form of one section.
pub(super) struct SettingsForm {
    pub(super) area: SettingsArea,
    /// The name of the provider or integration. For a new one, it has not been validated.
    pub(super) name: String,
    /// The provider's `type`, which selects its fields.
    pub(super) protocol: String,
    /// Whether the form adds a provider or an integration.
    pub(super) is_new: bool,
    pub(super) preset: Option<&'static Preset>,
}

/// One field of a form.
pub(super) struct FieldSpec {
    pub(super) key: &'static str,
    pub(super) control: Control,
    pub(super) default: Value,
}

/// How a field is edited.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Control {
    Text,
    Number,
    Secret,
    Checkbox,
    Select(&'static [&'static str]),
    /// A list, with one item per line.
    Lines,
    /// A list of this cluster's groups.
    Groups,
    Pem,
    Image,
}

impl SettingsArea {
    /// Whether administrators add and name the area's sections.
    pub(super) fn is_list(self) -> bool {
        matches!(self, SettingsArea::Provider | SettingsArea::Integration(_))
    }

    pub(super) fn path(self) -> &'static str {
        match self {
            SettingsArea::Site => "/ui/settings",
            SettingsArea::Mail => "/ui/settings/mail",
            SettingsArea::Provider => "/ui/settings/providers",
            SettingsArea::Directory => "/ui/settings/directory",
            SettingsArea::Policies => "/ui/settings/policies",
            SettingsArea::Notifications => "/ui/settings/notifications",
            SettingsArea::Keycloak => "/ui/settings/keycloak",
            SettingsArea::General(GeneralSection::Accounts) => "/ui/settings/accounts",
            SettingsArea::General(GeneralSection::Lifetimes) => "/ui/settings/lifetimes",
            SettingsArea::General(GeneralSection::Backups) => "/ui/settings/backups",
            SettingsArea::General(GeneralSection::Audit) => "/ui/settings/audit",
            SettingsArea::Integration(Integration::Provisioning) => "/ui/settings/provisioning",
            SettingsArea::Integration(Integration::Webhook) => "/ui/settings/webhooks",
            SettingsArea::Integration(Integration::ScimSource) => "/ui/settings/scim",
        }
    }
}

impl Integration {
    pub(super) fn form(self, name: &str, is_new: bool) -> SettingsForm {
        SettingsForm { name: name.to_owned(), is_new, ..SettingsForm::for_area(SettingsArea::Integration(self)) }
    }
}

impl SettingsForm {
    pub(super) fn for_area(area: SettingsArea) -> SettingsForm {
        SettingsForm { area, name: String::new(), protocol: String::new(), is_new: false, preset: None }
    }

    /// The form of an existing section, without a provider's protocol.
    pub(super) fn for_section(section: &SectionName) -> SettingsForm {
        let (area, name) = match section {
            SectionName::Pages => (SettingsArea::Site, ""),
            SectionName::Mail => (SettingsArea::Mail, ""),
            SectionName::Directory => (SettingsArea::Directory, ""),
            SectionName::Notifications => (SettingsArea::Notifications, ""),
            SectionName::Keycloak => (SettingsArea::Keycloak, ""),
            SectionName::General(section) => (SettingsArea::General(*section), ""),
            SectionName::Upstream(name) => (SettingsArea::Provider, name.as_str()),
            SectionName::Provisioning(name) => return Integration::Provisioning.form(name, false),
            SectionName::Webhook(name) => return Integration::Webhook.form(name, false),
            SectionName::ScimSource(name) => return Integration::ScimSource.form(name, false),
        };
        SettingsForm { name: name.to_owned(), ..SettingsForm::for_area(area) }
    }

    /// Selects the preset with this name, if it is one for the form's area.
    pub(super) fn with_preset(self, name: Option<&str>) -> SettingsForm {
        let section = self.section();
        let preset = name.and_then(Preset::find).filter(|preset| section.starts_with(preset.section));
        SettingsForm { preset, ..self }
    }

    /// The section's name in the admin API.
    pub(super) fn section(&self) -> String {
        self.section_name().map_or_else(|| "policies".to_owned(), |name| name.to_string())
    }

    pub(super) fn section_name(&self) -> Option<SectionName> {
        match self.area {
            SettingsArea::Site => Some(SectionName::Pages),
            SettingsArea::Mail => Some(SectionName::Mail),
            SettingsArea::Provider => Some(SectionName::Upstream(self.name.clone())),
            SettingsArea::Directory => Some(SectionName::Directory),
            SettingsArea::Notifications => Some(SectionName::Notifications),
            SettingsArea::Keycloak => Some(SectionName::Keycloak),
            SettingsArea::General(section) => Some(SectionName::General(section)),
            SettingsArea::Integration(Integration::Provisioning) => {
                Some(SectionName::Provisioning(self.name.clone()))
            }
            SettingsArea::Integration(Integration::Webhook) => Some(SectionName::Webhook(self.name.clone())),
            SettingsArea::Integration(Integration::ScimSource) => Some(SectionName::ScimSource(self.name.clone())),
            SettingsArea::Policies => None,
        }
    }

    /// The path to which the form is submitted.
    pub(super) fn submit_path(&self) -> String {
        match self.area.is_list() && !self.is_new {
            true => format!("{}/{}", self.area.path(), uri::encode(&self.name)),
            false => self.area.path().to_owned(),
        }
    }

    /// The page that shows the effect of the saved section.
    pub(super) fn status_path(&self) -> String {
        match self.area {
            SettingsArea::Integration(Integration::Provisioning) => {
                format!("/ui/apps/{}/provisioning", uri::encode(&self.name))
            }
            SettingsArea::Integration(Integration::Webhook) => {
                format!("/ui/settings/webhooks/{}/deliveries", self.name)
            }
            SettingsArea::Integration(Integration::ScimSource) => format!("/ui/settings/scim/{}/tokens", self.name),
            area => area.path().to_owned(),
        }
    }

    pub(super) fn field_specs(&self) -> Vec<FieldSpec> {
        let Some(section) = self.section_name() else { return policy_fields() };
        let applies = |field: &settings::SectionField| {
            field.key != "type" && (field.types.is_empty() || field.types.contains(&self.protocol.as_str()))
        };
        let spec = |field: settings::SectionField| {
            let control = match field.upload {
                _ if field.is_secret => Control::Secret,
                Some(UploadKind::Pem) => Control::Pem,
                Some(UploadKind::Image) => Control::Image,
                None => control_for(field.kind),
            };
            FieldSpec { key: field.key, control, default: field.default_value() }
        };
        settings::fields(&section).into_iter().filter(applies).map(spec).collect()
    }
}

fn control_for(kind: OptionKind) -> Control {
    match kind {
        OptionKind::Text | OptionKind::Path => Control::Text,
        OptionKind::Flag => Control::Checkbox,
        OptionKind::Number { .. } => Control::Number,
        OptionKind::Choice(choices) => Control::Select(choices),
        OptionKind::List => Control::Lines,
    }
}

/// Each policy has an option with which a node can tighten it. That option's default is not the cluster's.
fn policy_fields() -> Vec<FieldSpec> {
    let defaults = json!(Policies::default());
    let spec = |option: &options::ConfigOption| {
        let key = option.key.strip_prefix("policies.").filter(|key| !Policies::FIXED.contains(key))?;
        let control = if key == "two_factor_groups" { Control::Groups } else { control_for(option.kind) };
        Some(FieldSpec { key, control, default: defaults[key].clone() })
    };
    options::all().filter_map(spec).collect()
}

//! Defines the fields of each settings form in the console, and their order.

use serde_json::{Value, json};
use symbolon_api::presets::Preset;
use symbolon_core::config::Policies;
use symbolon_core::state::{GeneralSection, SectionName};
use symbolon_core::uri;
use symbolon_server_base::config::options::OptionKind;
use symbolon_server_http::settings::{self, UploadKind};

/// A tab of the settings.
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
    pub(super) is_advanced: bool,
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
    Pem,
    Image,
}

impl SettingsArea {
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
        match matches!(self.area, SettingsArea::Provider | SettingsArea::Integration(_)) && !self.is_new {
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

    /// The keys that most administrators need. All others are under "Advanced".
    fn common_keys(&self) -> Vec<&'static str> {
        let endpoints: &[&str] = match (self.area, self.protocol.as_str()) {
            (SettingsArea::Site, _) => return vec!["name", "logo", "dark_logo", "accent", "help"],
            (SettingsArea::Notifications, _) => return vec!["emails"],
            (SettingsArea::Keycloak, _) => return vec!["realms", "base_url"],
            (SettingsArea::Mail, _) => return vec!["server", "from", "user", "password"],
            (SettingsArea::General(section), _) => return section.keys().map(|key| key.name).collect(),
            (SettingsArea::Directory, _) => {
                return vec!["urls", "bind_dn", "password", "people", "ca", "groups", "trust_email"];
            }
            (SettingsArea::Integration(_), _) => {
                return vec![
                    "url",
                    "token",
                    "preset",
                    "user_name",
                    "send_groups",
                    "format",
                    "send",
                    "events",
                    "provider",
                    "link_claim",
                    "groups",
                    "paused",
                ];
            }
            (_, "github") => &[],
            (_, "oauth2") => {
                &["issuer", "authorization_endpoint", "token_endpoint", "userinfo_endpoint", "scopes", "claims"]
            }
            _ => &["issuer"],
        };
        [&["title"], endpoints, &["client_id", "client_secret", "new_users", "trust_email", "allowed_groups"]]
            .concat()
    }

    pub(super) fn field_specs(&self) -> Vec<FieldSpec> {
        let Some(section) = self.section_name() else { return policy_fields() };
        let common = self.common_keys();
        let applies = |field: &settings::SectionField| {
            field.key != "type" && (field.types.is_empty() || field.types.contains(&self.protocol.as_str()))
        };
        let spec = |field: settings::SectionField| FieldSpec {
            key: field.key,
            control: control_for(&field),
            default: field.default_value(),
            is_advanced: !common.contains(&field.key),
        };
        let mut specs: Vec<FieldSpec> = settings::fields(&section).into_iter().filter(applies).map(spec).collect();
        specs.sort_by_key(|spec| common.iter().position(|key| *key == spec.key).unwrap_or(common.len()));
        specs
    }
}

fn control_for(field: &settings::SectionField) -> Control {
    match (&field.upload, &field.kind) {
        _ if field.is_secret => Control::Secret,
        (Some(UploadKind::Pem), _) => Control::Pem,
        (Some(UploadKind::Image), _) => Control::Image,
        (None, OptionKind::Text | OptionKind::Path) => Control::Text,
        (None, OptionKind::Flag) => Control::Checkbox,
        (None, OptionKind::Number { .. }) => Control::Number,
        (None, OptionKind::Choice(choices)) => Control::Select(choices),
        (None, OptionKind::List) => Control::Lines,
    }
}

fn policy_fields() -> Vec<FieldSpec> {
    let defaults = json!(Policies::default());
    let fields = [
        ("two_factor", Control::Select(&["off", "administrators", "everyone"])),
        ("two_factor_groups", Control::Lines),
        ("two_factor_grace_days", Control::Number),
        ("check_passwords", Control::Checkbox),
        ("min_password_length", Control::Number),
        ("suspend_app_passwords", Control::Checkbox),
        ("require_recent_sign_in", Control::Checkbox),
        ("protect_backups", Control::Checkbox),
        ("protect_admin_addresses", Control::Checkbox),
        ("guard_removal_series", Control::Checkbox),
        ("hide_webhook_urls", Control::Checkbox),
    ];
    fields.map(|(key, control)| FieldSpec { key, control, default: defaults[key].clone(), is_advanced: false }).into()
}

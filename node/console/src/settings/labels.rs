//! Finds the texts of the settings forms. The field `KEY` has the label `KEY` and the help `KEY_help` in its area's
//! section of `en.toml`, so a new setting needs no code here.

use symbolon_core::state::{GeneralSection, SectionName};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;

use super::form::{Integration, SettingsArea, SettingsForm};

/// The title and the introduction of an area.
pub(super) fn area_texts(text: &Texts, area: SettingsArea) -> [SafeHtml<'_>; 2] {
    let (tabs, general, integration) = (&text.settings_tabs, &text.settings_general, &text.settings_integration);
    match area {
        SettingsArea::Site => [tabs.site(), text.settings_site.lead()],
        SettingsArea::Mail => [tabs.mail(), text.settings_mail.lead()],
        SettingsArea::Provider => [tabs.providers(), text.settings_provider.lead()],
        SettingsArea::Directory => [tabs.directory(), text.settings_directory.lead()],
        SettingsArea::Policies => [tabs.policies(), text.settings_policies.lead()],
        SettingsArea::Notifications => [tabs.notifications(), text.settings_notifications.lead()],
        SettingsArea::Keycloak => [tabs.keycloak(), text.settings_keycloak.lead()],
        SettingsArea::General(GeneralSection::Accounts) => [tabs.accounts(), general.accounts_lead()],
        SettingsArea::General(GeneralSection::Lifetimes) => [tabs.lifetimes(), general.lifetimes_lead()],
        SettingsArea::General(GeneralSection::Backups) => [tabs.backups(), general.backups_lead()],
        SettingsArea::General(GeneralSection::Audit) => [tabs.audit(), general.audit_lead()],
        SettingsArea::Integration(Integration::Provisioning) => [tabs.provisioning(), integration.target_lead()],
        SettingsArea::Integration(Integration::Webhook) => [tabs.webhooks(), integration.webhook_lead()],
        SettingsArea::Integration(Integration::ScimSource) => [tabs.scim_sources(), integration.source_lead()],
    }
}

/// The title and the introduction of a form.
pub(super) fn heading<'a>(text: &'a Texts, form: &SettingsForm) -> [SafeHtml<'a>; 2] {
    let (provider, integration) = (&text.settings_provider, &text.settings_integration);
    let [title, lead] = area_texts(text, form.area);
    match (form.area, form.is_new) {
        (SettingsArea::Provider, true) => [provider.add(), provider.form_lead()],
        (SettingsArea::Provider, false) => [provider.edit(&form.name), provider.form_lead()],
        (SettingsArea::Integration(Integration::Provisioning), true) => [integration.target_add(), lead],
        (SettingsArea::Integration(Integration::Webhook), true) => [integration.webhook_add(), lead],
        (SettingsArea::Integration(Integration::ScimSource), true) => [integration.source_add(), lead],
        (SettingsArea::Integration(_), false) => [integration.title(&form.name), lead],
        _ => [title, lead],
    }
}

/// The label and the help of a field. A key without texts is its own label.
pub(super) fn field_texts<'a>(text: &'a Texts, area: SettingsArea, key: &str) -> [SafeHtml<'a>; 2] {
    use Integration::{Provisioning, ScimSource, Webhook};
    let sections: &[&str] = match area {
        SettingsArea::Site => &["settings_site"],
        SettingsArea::Mail => &["settings_mail"],
        SettingsArea::Provider => &["settings_provider"],
        SettingsArea::Directory => &["settings_directory"],
        SettingsArea::Policies => &["settings_policies"],
        SettingsArea::Notifications => &["settings_notifications"],
        SettingsArea::Keycloak => &["settings_keycloak"],
        SettingsArea::General(_) => &["settings_general"],
        SettingsArea::Integration(ScimSource) if key == "groups" => &["settings_provider"],
        SettingsArea::Integration(_) => &["settings_integration", "settings_notifications", "settings_mail"],
    };
    // Operators' language files fix the names of these texts.
    let name = match (area, key) {
        (SettingsArea::Integration(Provisioning), "url") => "base_url",
        (SettingsArea::Integration(Provisioning), "name") => "app",
        (_, "change_privileged_email") => "change_email",
        (_, "delay_seconds") => "delay",
        _ => key,
    };
    let prefix = match area {
        SettingsArea::Integration(Webhook) => "webhook_",
        SettingsArea::Integration(ScimSource) => "source_",
        _ => "",
    };
    let find = |name: &str| sections.iter().find_map(|section| text.lookup(section, name));
    let help = find(&format!("{prefix}{name}_help")).or_else(|| find(&format!("{name}_help")));
    [find(name).unwrap_or_else(|| SafeHtml::escape(key)), help.unwrap_or_else(|| SafeHtml::escape(""))]
}

/// The label of a field of an audit entry's object, which is `policies` or `settings/SECTION`.
pub(crate) fn audit_label<'a>(text: &'a Texts, object: &str, key: &str) -> SafeHtml<'a> {
    let area = match object.strip_prefix("settings/") {
        Some(section) => SectionName::parse(section).map(|name| SettingsForm::for_section(&name).area),
        None => Some(SettingsArea::Policies),
    };
    area.map(|area| field_texts(text, area, key)).map_or_else(|| SafeHtml::escape(key), |[label, _]| label)
}

/// The label of an option in a list. Protocol values are not translated.
pub(super) fn option_label<'a>(text: &'a Texts, key: &str, value: &str) -> SafeHtml<'a> {
    match value {
        "off" => text.settings_policies.off(),
        "administrators" => text.settings_policies.administrators(),
        "everyone" => text.settings_policies.everyone(),
        "username" => text.settings_integration.username(),
        "email" => text.settings_integration.email(),
        "events" => text.settings_notifications.send_events(),
        "alarms" => text.settings_notifications.send_alarms(),
        "both" => text.settings_notifications.send_both(),
        // Presets keep the names that the documentation uses.
        preset if key == "preset" => SafeHtml::escape(preset),
        "standard" => SafeHtml::escape("Standard Webhooks (JSON)"),
        "slack" => SafeHtml::escape("Slack"),
        "discord" => SafeHtml::escape("Discord"),
        "teams" => SafeHtml::escape("Microsoft Teams"),
        other => SafeHtml::escape(other),
    }
}

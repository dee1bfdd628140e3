//! The labels and help texts of the settings forms.

use symbolon_core::state::GeneralSection;
use symbolon_server_http::i18n::Texts;
use symbolon_server_http::i18n::sentence::SafeHtml;

use super::form::{Integration, SettingsArea, SettingsForm};

/// The title and the introduction of a form.
pub(super) fn heading<'a>(text: &'a Texts, form: &SettingsForm) -> [SafeHtml<'a>; 2] {
    let (tabs, provider) = (&text.settings_tabs, &text.settings_provider);
    match form.area {
        SettingsArea::Site => [tabs.site(), text.settings_site.lead()],
        SettingsArea::Mail => [tabs.mail(), text.settings_mail.lead()],
        SettingsArea::Provider if form.is_new => [provider.add(), provider.form_lead()],
        SettingsArea::Provider => [provider.edit(&form.name), provider.form_lead()],
        SettingsArea::Directory => [tabs.directory(), text.settings_directory.lead()],
        SettingsArea::Policies => [tabs.policies(), text.settings_policies.lead()],
        SettingsArea::Notifications => [tabs.notifications(), text.settings_notifications.lead()],
        SettingsArea::Keycloak => [tabs.keycloak(), text.settings_keycloak.lead()],
        SettingsArea::General(GeneralSection::Accounts) => [tabs.accounts(), text.settings_general.accounts_lead()],
        SettingsArea::General(GeneralSection::Lifetimes) => {
            [tabs.lifetimes(), text.settings_general.lifetimes_lead()]
        }
        SettingsArea::General(GeneralSection::Backups) => [tabs.backups(), text.settings_general.backups_lead()],
        SettingsArea::General(GeneralSection::Audit) => [tabs.audit(), text.settings_general.audit_lead()],
        SettingsArea::Integration(kind) => {
            let [_, lead, add] = integration_texts(text, kind);
            [if form.is_new { add } else { text.settings_integration.title(&form.name) }, lead]
        }
    }
}

/// The title and the introduction of a list of integrations, and the label of its button.
pub(super) fn integration_texts(text: &Texts, kind: Integration) -> [SafeHtml<'_>; 3] {
    let (tabs, text) = (&text.settings_tabs, &text.settings_integration);
    match kind {
        Integration::Provisioning => [tabs.provisioning(), text.target_lead(), text.target_add()],
        Integration::Webhook => [tabs.webhooks(), text.webhook_lead(), text.webhook_add()],
        Integration::ScimSource => [tabs.scim_sources(), text.source_lead(), text.source_add()],
    }
}

/// The label and the help of the field that names a new section.
pub(super) fn name_texts(text: &Texts, area: SettingsArea) -> [SafeHtml<'_>; 2] {
    let integration = &text.settings_integration;
    match area {
        SettingsArea::Integration(Integration::Provisioning) => [integration.app(), integration.app_help()],
        SettingsArea::Integration(_) => [integration.name(), integration.name_help()],
        _ => [text.settings_provider.name(), text.settings_provider.name_help()],
    }
}

/// The label and the help of a field. A key without texts is its own label.
pub(super) fn field_texts<'a>(text: &'a Texts, area: SettingsArea, key: &str) -> [SafeHtml<'a>; 2] {
    let labels = match area {
        SettingsArea::Site => site_labels(text, key),
        SettingsArea::Mail => mail_labels(text, key),
        SettingsArea::Provider => provider_labels(text, key),
        SettingsArea::Directory => directory_labels(text, key),
        SettingsArea::Policies => policy_labels(text, key),
        SettingsArea::Notifications => notification_labels(text, key),
        SettingsArea::Keycloak => keycloak_labels(text, key),
        SettingsArea::General(_) => general_labels(text, key),
        SettingsArea::Integration(kind) => {
            integration_labels(text, kind, key).or_else(|| notification_labels(text, key))
        }
    };
    labels.unwrap_or_else(|| [SafeHtml::escape(key), SafeHtml::escape("")])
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

fn site_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_site;
    Some(match key {
        "name" => [text.name(), text.name_help()],
        "logo" => [text.logo(), text.logo_help()],
        "dark_logo" => [text.dark_logo(), text.dark_logo_help()],
        "accent" => [text.accent(), text.accent_help()],
        "help" => [text.help(), text.help_help()],
        _ => return None,
    })
}

fn keycloak_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_keycloak;
    Some(match key {
        "realms" => [text.realms(), text.realms_help()],
        "base_url" => [text.base_url(), text.base_url_help()],
        _ => return None,
    })
}

fn notification_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_notifications;
    Some(match key {
        "emails" => [text.emails(), text.emails_help()],
        "delay_seconds" => [text.delay(), text.delay_help()],
        "send" => [text.send(), text.send_help()],
        "format" => [text.format(), text.format_help()],
        "headers" => [text.headers(), text.headers_help()],
        _ => return None,
    })
}

fn mail_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_mail;
    Some(match key {
        "server" => [text.server(), text.server_help()],
        "from" => [text.from(), text.from_help()],
        "user" => [text.user(), text.user_help()],
        "password" => [text.password(), text.password_help()],
        "ca" => [text.ca(), text.ca_help()],
        "plain" => [text.plain(), text.plain_help()],
        "oauth_token_url" => [text.oauth_token_url(), text.oauth_token_url_help()],
        "oauth_client_id" => [text.oauth_client_id(), text.oauth_client_id_help()],
        "oauth_client_secret" => [text.oauth_client_secret(), text.oauth_client_secret_help()],
        "oauth_scope" => [text.oauth_scope(), text.oauth_scope_help()],
        "oauth_refresh_token" => [text.oauth_refresh_token(), text.oauth_refresh_token_help()],
        _ => return None,
    })
}

fn directory_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_directory;
    Some(match key {
        "urls" => [text.urls(), text.urls_help()],
        "bind_dn" => [text.bind_dn(), text.bind_dn_help()],
        "password" => [text.password(), text.password_help()],
        "people" => [text.people(), text.people_help()],
        "ca" => [text.ca(), text.ca_help()],
        "groups" => [text.groups(), text.groups_help()],
        "trust_email" => [text.trust_email(), text.trust_email_help()],
        "plain" => [text.plain(), text.plain_help()],
        "timeout_ms" => [text.timeout_ms(), text.timeout_ms_help()],
        "connections" => [text.connections(), text.connections_help()],
        "filter" => [text.filter(), text.filter_help()],
        "login" => [text.login(), text.login_help()],
        "id" => [text.id(), text.id_help()],
        "claims" => [text.claims(), text.claims_help()],
        "groups_attribute" => [text.groups_attribute(), text.groups_attribute_help()],
        "groups_base" => [text.groups_base(), text.groups_base_help()],
        "recheck_interval_s" => [text.recheck_interval_s(), text.recheck_interval_s_help()],
        "kerberos_realm" => [text.kerberos_realm(), text.kerberos_realm_help()],
        "kerberos_attribute" => [text.kerberos_attribute(), text.kerberos_attribute_help()],
        "kerberos_manual" => [text.kerberos_manual(), text.kerberos_manual_help()],
        "hbac_group" => [text.hbac_group(), text.hbac_group_help()],
        "hbac_service" => [text.hbac_service(), text.hbac_service_help()],
        _ => return None,
    })
}

fn provider_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_provider;
    Some(match key {
        "title" => [text.title(), text.title_help()],
        "issuer" => [text.issuer(), text.issuer_help()],
        "client_id" => [text.client_id(), text.client_id_help()],
        "client_secret" => [text.client_secret(), text.client_secret_help()],
        "new_users" => [text.new_users(), text.new_users_help()],
        "trust_email" => [text.trust_email(), text.trust_email_help()],
        "allowed_groups" => [text.allowed_groups(), text.allowed_groups_help()],
        "token_endpoint_auth_method" => [text.token_endpoint_auth_method(), text.token_endpoint_auth_method_help()],
        "scopes" => [text.scopes(), text.scopes_help()],
        "groups_claim" => [text.groups_claim(), text.groups_claim_help()],
        "groups" => [text.groups(), text.groups_help()],
        "claims" => [text.claims(), text.claims_help()],
        "response_mode" => [text.response_mode(), text.response_mode_help()],
        "userinfo" => [text.userinfo(), text.userinfo_help()],
        "require_nonce" => [text.require_nonce(), text.require_nonce_help()],
        "pkce" => [text.pkce(), text.pkce_help()],
        "authorization_endpoint" => [text.authorization_endpoint(), text.authorization_endpoint_help()],
        "token_endpoint" => [text.token_endpoint(), text.token_endpoint_help()],
        "userinfo_endpoint" => [text.userinfo_endpoint(), text.userinfo_endpoint_help()],
        "base_url" => [text.base_url(), text.base_url_help()],
        _ => return None,
    })
}

fn integration_labels<'a>(text: &'a Texts, kind: Integration, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let (mail, provider, text) = (&text.settings_mail, &text.settings_provider, &text.settings_integration);
    Some(match (kind, key) {
        (Integration::Provisioning, "url") => [text.base_url(), text.base_url_help()],
        (Integration::ScimSource, "groups") => [provider.groups(), provider.groups_help()],
        (Integration::ScimSource, "paused") => [text.paused(), text.source_paused_help()],
        (_, "ca") => [mail.ca(), mail.ca_help()],
        (_, "plain") => [mail.plain(), text.plain_help()],
        (_, "url") => [text.url(), text.url_help()],
        (_, "token") => [text.token(), text.token_help()],
        (_, "preset") => [text.preset(), text.preset_help()],
        (_, "user_name") => [text.user_name(), text.user_name_help()],
        (_, "send_groups") => [text.send_groups(), text.send_groups_help()],
        (_, "groups") => [text.groups(), text.groups_help()],
        (_, "paused") => [text.paused(), text.paused_help()],
        (_, "events") => [text.events(), text.events_help()],
        (_, "secret") => [text.secret(), text.secret_help()],
        (_, "provider") => [text.provider(), text.provider_help()],
        (_, "link_claim") => [text.link_claim(), text.link_claim_help()],
        (_, "change_privileged_email") => [text.change_email(), text.change_email_help()],
        _ => return None,
    })
}

fn policy_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_policies;
    Some(match key {
        "two_factor" => [text.two_factor(), text.two_factor_help()],
        "two_factor_groups" => [text.two_factor_groups(), text.two_factor_groups_help()],
        "two_factor_grace_days" => [text.two_factor_grace_days(), text.two_factor_grace_days_help()],
        "check_passwords" => [text.check_passwords(), text.check_passwords_help()],
        "min_password_length" => [text.min_password_length(), text.min_password_length_help()],
        "suspend_app_passwords" => [text.suspend_app_passwords(), text.suspend_app_passwords_help()],
        "require_recent_sign_in" => [text.require_recent_sign_in(), text.require_recent_sign_in_help()],
        "protect_backups" => [text.protect_backups(), text.protect_backups_help()],
        "protect_admin_addresses" => [text.protect_admin_addresses(), text.protect_admin_addresses_help()],
        "guard_removal_series" => [text.guard_removal_series(), text.guard_removal_series_help()],
        "hide_webhook_urls" => [text.hide_webhook_urls(), text.hide_webhook_urls_help()],
        _ => return None,
    })
}

pub(crate) fn general_labels<'a>(text: &'a Texts, key: &str) -> Option<[SafeHtml<'a>; 2]> {
    let text = &text.settings_general;
    Some(match key {
        "allow_name_change" => [text.allow_name_change(), text.allow_name_change_help()],
        "allow_email_change" => [text.allow_email_change(), text.allow_email_change_help()],
        "notify_credential_changes" => [text.notify_credential_changes(), text.notify_credential_changes_help()],
        "session_minutes" => [text.session_minutes(), text.session_minutes_help()],
        "stay_signed_in_days" => [text.stay_signed_in_days(), text.stay_signed_in_days_help()],
        "access_token_minutes" => [text.access_token_minutes(), text.access_token_minutes_help()],
        "offline_access_days" => [text.offline_access_days(), text.offline_access_days_help()],
        "interval_hours" => [text.interval_hours(), text.interval_hours_help()],
        "keep" => [text.keep(), text.keep_help()],
        "retention_days" => [text.retention_days(), text.retention_days_help()],
        _ => return None,
    })
}

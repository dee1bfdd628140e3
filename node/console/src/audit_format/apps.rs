//! Formats audit log entries about apps: the action, and the settings that changed.

use serde_json::Value;
use symbolon_core::state::Client;
use symbolon_http::i18n::sentence::SafeHtml;

use super::{AuditEvent, AuditFormatter};
use crate::apps::field_texts;

/// The prefixes, in audit lines, of the collections that control who may use an app.
const RULES_PREFIX: &str = "app_rules/";
const DENIALS_PREFIX: &str = "app_denials/";

impl AuditFormatter<'_> {
    pub(super) fn describe_app(&self, event: &AuditEvent<'_>) -> Option<[SafeHtml<'_>; 2]> {
        let (done, refused) = (&self.text.actions, &self.text.refusals);
        let app = &match event_app_id(event) {
            "" => self.text.trail.some_app(),
            id if self.view.get::<Client>(id).is_none() => SafeHtml::escape(previous_name(event).unwrap_or(id)),
            id => self.render_entity(&format!("clients/{id}")),
        };
        Some(match event.action {
            "create_client" | "register" => [done.app_added(app), refused.app_added(app)],
            "edit_client" | "manage_registration" if event.is_new => [done.app_added(app), refused.app_added(app)],
            "edit_client" | "manage_registration" => [self.describe_edit(event, app), refused.app_changed(app)],
            "upgrade_secret" => [done.secret_upgraded(app), refused.app_changed(app)],
            "delete_client" => [done.app_deleted(app), refused.app_deleted(app)],
            "set_app_logo" | "remove_app_logo" => {
                [done.app_changed_in(app, self.text.logo.label()), refused.app_changed(app)]
            }
            "approve_provisioning" => {
                [self.text.provisioning.audit_approved(app), self.text.provisioning.audit_refused(app)]
            }
            "dismiss_removals" => {
                [self.text.provisioning.audit_dismissed(app), self.text.provisioning.audit_refused(app)]
            }
            "sync_provisioning" => {
                [self.text.provisioning.audit_sync(app), self.text.provisioning.audit_refused(app)]
            }
            "release_host" => {
                [self.text.site_hosts.released(event.subject), self.text.site_hosts.not_released(event.subject)]
            }
            "rotate_secret" => [done.new_secret(app), refused.new_secret(app)],
            "authorize" if event.actor.starts_with("user ") => [
                done.app_entered(self.render_user(event, ""), app),
                refused.turned_away(self.render_user(event, ""), app),
            ],
            "forward_auth" => [done.app_entered(self.render_user(event, ""), app), refused.app_opened(app)],
            "ldap_bind" => [done.ldap_bind(self.render_user(event, ""), app), refused.ldap_bind(app)],
            "authorize" | "push_request" | "confirm_sign_in" => [done.app_opened(app), refused.app_opened(app)],
            "token" | "userinfo" => match event.details["user"].as_str() {
                Some(user) => [done.token_for(self.render_user(event, user), app), refused.token_issued(app)],
                None => [done.token_issued(app), refused.token_issued(app)],
            },
            "introspect" => [done.token_judged(app), refused.token_judged(app)],
            "revoke" => [done.token_revoked(app), refused.token_revoked(app)],
            "post_logout_redirect" => [refused.logout_redirect(app), refused.logout_redirect(app)],
            "tell_apps" => [done.apps_told(), refused.saved(app)],
            "authorize_device" => [done.device_asked(app), refused.device_asked(app)],
            "answer_device" | "find_device" => [done.device_answered(app), refused.device_answered(app)],
            _ => return None,
        })
    }

    /// Describes what an edit changed in an app, if the audit line records it. Older lines only name the app.
    fn describe_edit(&self, event: &AuditEvent<'_>, app: &SafeHtml<'_>) -> SafeHtml<'static> {
        let (done, details) = (&self.text.actions, event.details);
        let was_disabled = details["was_out_of_use"] == true;
        let mut sentences = Vec::new();
        match (details.get("for"), was_disabled) {
            (None, _) => {}
            (Some(Value::Array(groups)), _) if groups.is_empty() => sentences.push(done.out_of_use(app)),
            (Some(Value::Array(groups)), _) => {
                let groups =
                    groups.iter().filter_map(Value::as_str).map(|name| self.render_entity(&format!("groups/{name}")));
                let groups = SafeHtml::join(groups, ", ");
                sentences.push(if was_disabled { done.back_for(app, groups) } else { done.only_for(app, groups) });
            }
            (Some(_), true) => sentences.push(done.back_for_all(app)),
            (Some(_), false) => sentences.push(done.for_all(app)),
        }
        match details.get("second_factor") {
            None => {}
            Some(Value::Null) => sentences.push(done.needs_no_second_step(app)),
            Some(_) => sentences.push(done.needs_second_step(app)),
        }
        if let Some(fields) = details["fields"].as_array() {
            let fields = fields.iter().filter_map(Value::as_str).map(|field| self.app_field_label(field));
            sentences.push(done.app_changed_in(app, SafeHtml::join(fields, ", ")));
        }
        let is_rule_change = [RULES_PREFIX, DENIALS_PREFIX].iter().any(|prefix| event.entry.starts_with(prefix));
        match sentences.is_empty() {
            true if is_rule_change => done.rule_changed(app).into_owned(),
            true => done.app_changed(app).into_owned(),
            false => SafeHtml::join(sentences, " · "),
        }
    }

    /// The label that an app's page uses for a setting.
    pub(super) fn app_field_label(&self, name: &str) -> SafeHtml<'static> {
        let (page, new) = (&self.text.one_app, &self.text.new_app);
        let label = match name {
            "client_name" => new.name(),
            "redirect_uris" => page.ways_back(),
            "post_logout_redirect_uris" => page.after_sign_out(),
            "backchannel_logout_uri" => page.sign_out_call(),
            "scope" => page.scopes(),
            "access_token_ttl_s" => page.life(),
            "access_token_claims" => page.token_claims(),
            "claim_mappings" => self.text.mappings.title(),
            "mapped_claims_only" => self.text.mappings.only_mapped(),
            "service_attributes" => self.text.mappings.service(),
            "current_names" => self.text.rename.current_names(),
            other => field_texts(self.text, other).map_or_else(|| SafeHtml::escape(other), |(label, _)| label),
        };
        label.into_owned()
    }
}

/// The name of a deleted app, if the entry has it.
fn previous_name<'a>(event: &AuditEvent<'a>) -> Option<&'a str> {
    match event.changes.as_array().into_iter().flatten().find(|change| change["field"] == "client_name") {
        Some(change) => change["new"].as_str().or(change["old"].as_str()),
        None => Some(event.subject)
            .filter(|name| !name.is_empty() && matches!(event.action, "create_client" | "register")),
    }
}

/// The id of the app that a line is about; empty if it names none.
fn event_app_id<'a>(event: &AuditEvent<'a>) -> &'a str {
    let denied_app = || event.entry.strip_prefix(DENIALS_PREFIX)?.split_once(" in ").map(|(_, id)| id);
    let entry_app =
        event.entry.strip_prefix("clients/").or_else(|| event.entry.strip_prefix(RULES_PREFIX)).or_else(denied_app);
    entry_app.or_else(|| event.entry.strip_prefix("app_logos/")).unwrap_or(event.subject)
}

//! Describes the old and new values of an audit entry, one sentence per field.

use serde_json::Value;
use symbolon_core::state::{ApiToken, Client};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::REDACTED;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::dates::time_element;

use super::{AuditFormatter, AuditRow};
use crate::settings::labels;

/// The maximum number of changes of one entry that a page shows.
const MAX_SHOWN: usize = 30;

/// The fields for which `false` or an empty list means the same as no value.
const EMPTY_MEANS_UNSET: [&str; 6] =
    ["audience", "disabled", "grants", "introspects_all", "post_logout_redirect_uris", "redirect_uris"];

impl AuditFormatter<'_> {
    /// An entry with its first changes. Those that concern the search term come first.
    pub(crate) fn format_for_search(&self, entry: &Value, term: &str) -> AuditRow {
        let mut changes = entry_changes(entry);
        if changes.len() > 1 && !term.is_empty() {
            let user = self.view.find_user(term);
            let key = user.as_deref().unwrap_or(term);
            let id = |change: &Value| change["object"].as_str()?.split_once('/').map(|(_, id)| id == key);
            changes.sort_by_key(|change| id(change) != Some(true) && change["old"] != key && change["new"] != key);
        }
        let omitted = changes.split_off(MAX_SHOWN.min(changes.len())).len();
        let mut row = self.with_changes(entry, &changes);
        row.changes.extend((omitted > 0).then(|| self.text.audit_changes.more(omitted).into_owned()));
        row
    }

    /// An entry with all its changes.
    pub(crate) fn format_in_full(&self, entry: &Value) -> AuditRow {
        self.with_changes(entry, &entry_changes(entry))
    }

    fn with_changes(&self, entry: &Value, changes: &[&Value]) -> AuditRow {
        let mut row = self.format(entry);
        let headline = row.what.to_plain_text();
        let is_mixed = changes.iter().any(|change| change["object"] != changes[0]["object"]);
        for change in changes {
            let object = change["object"].as_str().unwrap_or_default();
            let name = self.object_name(object, changes);
            if let Some(event) = self.describe_as_event(object, &name, change) {
                let is_repeated = headline.split(" · ").any(|sentence| sentence == event.to_plain_text());
                let is_implied = change["field"] == "sub" && headline.starts_with(&event.to_plain_text());
                row.changes.extend((!is_repeated && !is_implied).then(|| event.into_owned()));
                continue;
            }
            let is_named = !is_mixed && (!object.contains('/') || headline.contains(&name.to_plain_text()));
            let sentence = self.describe_difference(object, change);
            row.changes
                .push(if is_named { sentence } else { self.text.audit_changes.of(name, sentence) }.into_owned());
        }
        row
    }

    fn object_name(&self, object: &str, changes: &[&Value]) -> SafeHtml<'static> {
        match object.split_once('/') {
            // Only the entry still has the name of a deleted app.
            Some(("clients", id)) if self.view.get::<Client>(id).is_none() => {
                let change = changes.iter().find(|it| it["object"] == object && it["field"] == "client_name");
                SafeHtml::escape(change.and_then(|it| it["new"].as_str().or(it["old"].as_str())).unwrap_or(id))
            }
            Some(("api_tokens", id)) => {
                let name = self.view.get::<ApiToken>(id).map_or(id, |token| &token.name);
                self.text.api_token_events.actor(name).into_owned()
            }
            Some(("settings" | "invitations" | "signing_keys" | "saml_certificates", id)) => SafeHtml::escape(id),
            Some(_) => self.render_entity(object),
            None => SafeHtml::escape(object),
        }
    }

    /// The sentence for a change that is an event of its own, such as a new membership.
    fn describe_as_event(&self, object: &str, name: &SafeHtml<'_>, change: &Value) -> Option<SafeHtml<'_>> {
        let (done, old, new) = (&self.text.actions, &change["old"], &change["new"]);
        let item =
            |collection: &str| Some(self.render_entity(&format!("{collection}/{}", new.as_str().or(old.as_str())?)));
        Some(match (object.split_once('/')?.0, change["field"].as_str()?, new.is_null()) {
            ("users", "sub", false) => done.person_added(name),
            ("users", "sub", true) => done.person_deleted(name),
            ("users", "group", false) => done.joined(name, item("groups")?),
            ("users", "group", true) => done.left(name, item("groups")?),
            ("users", "blocked_app", false) => done.kept_out(name, item("clients")?),
            ("users", "blocked_app", true) => done.let_in(name, item("clients")?),
            ("users", "consent", false) => done.app_allowed(name, item("clients")?),
            ("users", "consent", true) => done.access_removed(item("clients")?, name),
            ("users", "disabled", false) if new == true => done.disabled(name),
            ("users", "disabled", false) => done.enabled(name),
            ("groups", "name", false) => done.group_added(name),
            ("groups", "name", true) => done.group_deleted(name),
            _ => return None,
        })
    }

    fn describe_difference(&self, object: &str, change: &Value) -> SafeHtml<'_> {
        let (text, field) = (&self.text.audit_changes, change["field"].as_str().unwrap_or_default());
        let (label, old, new) = (self.field_label(object, field), &change["old"], &change["new"]);
        match (old.is_null(), new.is_null()) {
            (true, _) if new == REDACTED => text.secret_set(label),
            (_, true) if old == REDACTED => text.secret_removed(label),
            _ if old == REDACTED && new == REDACTED => text.secret_changed(label),
            (true, _) => text.set(label, self.format_value(field, new)),
            (_, true) => text.removed(label, self.format_value(field, old)),
            _ => text.changed(label, self.format_value(field, old), self.format_value(field, new)),
        }
    }

    fn format_value(&self, field: &str, value: &Value) -> SafeHtml<'_> {
        let text = &self.text.audit_changes;
        match value {
            Value::Bool(true) => text.yes(),
            Value::Bool(false) => text.no(),
            Value::String(value) => text.quoted(value),
            Value::Array(items) if items.is_empty() => text.none(),
            Value::Array(items) => SafeHtml::join(items.iter().map(|item| self.format_value(field, item)), ", "),
            other => match other.as_u64().filter(|_| matches!(field, "expires" | "offboarding")) {
                Some(seconds) => time_element(self.text, Wall(seconds.saturating_mul(1000))),
                None => SafeHtml::escape(&other.to_string()),
            },
        }
    }

    /// The console's label for a field, or else its name in the admin API.
    fn field_label(&self, object: &str, field: &str) -> SafeHtml<'_> {
        let (text, user, policies) = (&self.text.audit_changes, &self.text.person_edit, &self.text.settings_policies);
        match (object.split('/').next().unwrap_or_default(), field) {
            (_, "name" | "group_name") => user.name(),
            (_, "description") => self.text.groups.description(),
            (_, "logo") => self.text.logo.label(),
            (_, "password") => text.password(),
            (_, "client_secret") => text.client_secret(),
            (_, "scim_source") => self.text.scim_source.role(),
            (_, "managed_by") => text.managed_by(),
            ("users", "username") => text.username(),
            ("users", "given_name") => user.given_name(),
            ("users", "family_name") => user.family_name(),
            ("users", "email") => user.email(),
            ("users", "email_verified") => user.confirmed(),
            ("users", "phone_number") => user.phone_number(),
            ("users", "locale") => user.locale(),
            ("users", "offboarding") => self.text.offboarding.audit_field(),
            ("users", "pending_email") => text.pending_email(),
            ("users", "authenticator") => text.authenticator(),
            ("users", "recovery_codes") => text.recovery_codes(),
            ("users", "passkey") => text.passkey(),
            ("users", "app_password") => text.app_password(),
            ("users", "linked_account") => text.linked_account(),
            ("scopes", "claim_mappings") => self.text.mappings.title(),
            ("clients", "for") => text.allowed_groups(),
            ("clients", "second_factor") | ("policies", "two_factor") => policies.two_factor(),
            // The form's label would suggest minutes.
            ("clients", field) if field != "access_token_ttl_s" => self.app_field_label(field),
            ("settings" | "policies", field) => labels::audit_label(self.text, object, field),
            _ => SafeHtml::escape(field),
        }
    }
}

/// The changes of an entry, without the empty fields of a new or deleted object.
fn entry_changes(entry: &Value) -> Vec<&Value> {
    let is_empty = |value: &Value| value.is_null() || value == false || value.as_array().is_some_and(Vec::is_empty);
    let is_unset = |change: &Value| {
        EMPTY_MEANS_UNSET.iter().any(|field| change["field"] == *field)
            && is_empty(&change["old"])
            && is_empty(&change["new"])
    };
    let is_status_of_deleted = |change: &Value| change["field"] == "disabled" && change["new"].is_null();
    entry["changes"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|change| !is_unset(change) && !is_status_of_deleted(change))
        .collect()
}

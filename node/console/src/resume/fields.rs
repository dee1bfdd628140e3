//! Lists the input of an interrupted form under the labels of its page.
//!
//! A field without a label here is not shown. Such fields carry a page's state, or the ID of what the heading names.

use symbolon_core::login::InterruptedForm;
use symbolon_core::state::{TokenGrant, TokenRole};
use symbolon_http::i18n::SafeHtml;

use super::FormDescriber;
use crate::api_tokens::{grant_texts, role_texts};
use crate::apps::field_texts;
use crate::users::action_label;

/// The values that were submitted under one label.
pub(super) struct Entry<'a> {
    pub(super) label: SafeHtml<'a>,
    pub(super) values: Vec<String>,
}

/// A field's label, and its value as plain text.
type Described<'a> = Option<(SafeHtml<'a>, String)>;

impl<'a> FormDescriber<'a> {
    pub(super) fn entries(&self, form: &InterruptedForm) -> Vec<Entry<'a>> {
        let mut entries: Vec<Entry<'a>> = Vec::new();
        for (name, value) in form.fields.iter().filter(|(_, value)| !value.is_empty()) {
            // A group picker has checkboxes, and a text field for further names.
            let name = name.strip_suffix("_typed").unwrap_or(name);
            let described = self.object(name, value).or_else(|| self.choice(name, value));
            let described = described.or_else(|| Some((self.checkbox_label(name)?, self.yes())));
            let Some((label, value)) = described.or_else(|| Some((self.text_label(name)?, value.clone()))) else {
                continue;
            };

            match entries.iter_mut().find(|entry| entry.label.to_plain_text() == label.to_plain_text()) {
                Some(entry) => entry.values.push(value),
                None => entries.push(Entry { label, values: vec![value] }),
            }
        }
        entries
    }

    fn yes(&self) -> String {
        self.text.mappings.yes().to_plain_text()
    }

    /// A field whose value is the key of a user, group or app.
    fn object(&self, name: &str, key: &str) -> Described<'a> {
        let text = self.text;
        Some(match (&self.path[..], name) {
            (["apps", "new", ..], "for") => (text.app_access.who(), self.group(key)),
            (_, "group" | "groups") => (text.invite.groups(), self.group(key)),
            (["bulk"], "target") => (text.bulk.group(), self.group(key)),
            // The list's checkboxes also have the user's subject identifier.
            (["bulk"], "user") => {
                (text.bulk.selection(), self.user(key.split_once(':').map_or(key, |(_, user)| user)))
            }
            (_, "join") => (text.person.join(), self.group(key)),
            (_, "leave") => (text.resume.leave_group(), self.group(key)),
            (["groups", ..], "add") => (text.group.add(), self.user(key)),
            (["groups", ..], "remove") => (text.resume.remove_member(), self.user(key)),
            (["apps", ..], "user" | "end") => (text.people.person(), self.user(key)),
            (_, "app") | (["account", "apps", _], "remove") => (text.apps.app(), self.app(key)),
            _ => return None,
        })
    }

    /// A field whose value is one of several options.
    fn choice(&self, name: &str, value: &str) -> Described<'a> {
        let text = self.text;
        let (label, option) = match (name, value) {
            ("who" | "for", "all") => (text.app_access.who(), text.app_access.everybody()),
            ("who" | "for", "nobody") => (text.app_access.who(), text.app_access.nobody()),
            ("who", "groups") | ("for", "former") => (text.app_access.who(), text.app_access.in_groups()),
            ("kind", _) => (text.new_app.what(), text.lookup("app_kinds", value)?),
            ("source", _) => (text.mappings.source(), text.lookup("mappings", value)?),
            ("targets", _) => (text.mappings.targets(), text.lookup("mappings", value)?),
            ("role", _) => (text.api_tokens.role(), role_texts(text, TokenRole::parse(value)?).0),
            ("action", _) => (text.bulk.action(), action_label(text, value)),
            ("full_path" | "aggregate" | "unverified" | "multivalued", _) => {
                let option = if value == "true" { text.mappings.yes() } else { text.mappings.no() };
                (text.lookup("mappings", name)?, option)
            }
            _ => return None,
        };
        Some((label, option.to_plain_text()))
    }

    /// The label of a checkbox, or of one of a form's buttons.
    fn checkbox_label(&self, name: &str) -> Option<SafeHtml<'a>> {
        let text = self.text;
        Some(match (&self.path[..], name) {
            (["bulk"], "all") => text.bulk.apply_to_all(),
            (_, "all") => text.app_passwords.revoke_all(),
            ([.., "mapping"], "remove") => text.mappings.remove(),
            ([.., "logo"], "remove") => text.logo.remove(),
            ([.., "certificate"], "create" | "publish" | "activate" | "unpublish" | "delete") => {
                text.lookup("saml", name)?
            }
            ([.., "provisioning"], "approve" | "sync") => text.lookup("provisioning", name)?,
            ([.., "offboard"], "when") => text.offboarding.now(),
            (["settings", "tokens", ..], _) => grant_texts(text, TokenGrant::parse(name)?).0,
            (_, "attribute") => text.mappings.is_attribute(),
            (_, "email_verified") => text.person_edit.confirmed(),
            (_, "second_factor") => text.app_access.second_factor(),
            (_, "mapped_claims_only") => text.mappings.only_mapped(),
            (_, "access_token_claims") => text.one_app.token_claims(),
            (_, "current_names") => text.rename.current_names(),
            (_, "trust_own_origins") => text.app_fields.own_origins(),
            (_, "mcp_reuse_refresh_tokens") => text.app_fields.reuse(),
            (_, "tested") => text.failover.statement(),
            _ => return None,
        })
    }

    /// The label of a field whose value is shown as it was typed.
    fn text_label(&self, name: &str) -> Option<SafeHtml<'a>> {
        let text = self.text;
        Some(match (&self.path[..], name) {
            (["account", "name"], "name") => text.own_profile.name(),
            (["account", "app-passwords"], "name") => text.app_passwords.device(),
            ([.., "rename"], "name") => text.rename.name(),
            ([.., "mapping"], "name") => text.mappings.name(),
            ([.., "mapping"], "from") => text.mappings.source(),
            ([.., "mapping"], "prefix" | "scope") => text.lookup("mappings", name)?,
            ([.., "trial"], "address") => text.one_app.ways_back(),
            ([.., "provisioning"], "dismiss") => text.provisioning.dismiss(),
            (["advanced", "scopes"], "scope") => text.advanced.scope(),
            (["conflicts"], "id") | (_, "name") => text.new_app.name(),
            (_, "username") => text.invite.user_name(),
            (_, "given_name" | "family_name" | "email" | "phone_number" | "locale") => {
                text.lookup("person_edit", name)?
            }
            (_, "description") => text.groups.description(),
            (_, "days") => text.invitations.days(),
            (_, "uses") => text.invitations.max_uses(),
            (_, "owner") => text.api_tokens.new_owner(),
            (_, "at") => text.offboarding.time(),
            (_, "claim") => text.claims.claim(),
            (_, "value") => text.claims.value(),
            (_, "type") => text.mappings.json_type(),
            (_, "address") => text.new_app.address(),
            (_, "redirect_uris") => text.one_app.ways_back(),
            (_, "post_logout_redirect_uris" | "after_sign_out") => text.one_app.after_sign_out(),
            (_, "backchannel_logout_uri") => text.one_app.sign_out_call(),
            (_, "default_scopes") => text.one_app.default_scopes(),
            (_, "ttl") => text.one_app.life(),
            (_, "saml_metadata") => text.app_fields.metadata(),
            // The form of a recipe also labels these fields with their names.
            _ if let Some(parameter) = name.strip_prefix("chosen-") => SafeHtml::escape(parameter),
            _ => field_texts(text, name)?.0,
        })
    }
}

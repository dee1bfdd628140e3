//! Keeps the unsaved input of a settings form, so that the form can be shown again after a connection test or an
//! error.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::body::Bytes;
use serde_json::{Value, json};
use symbolon_core::request::{Context, WorkResults};
use symbolon_core::state::MAX_SITE_LOGO_BYTES;
use symbolon_http::edit_form::FormBaseline;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{Files, FormFields};
use symbolon_http::setup::branding::Logo;
use zeroize::Zeroizing;

use super::form::{Control, SettingsArea, SettingsForm};
use crate::Console;
use crate::search::GroupPicker;
use crate::users::unknown_group_error;

/// The name of the field for a test email's recipient, or for a username to look up.
pub(super) const TEST_INPUT: &str = "test_input";
/// The name of the checkbox that lets a provider do without allowed groups.
pub(super) const ALL_ACCOUNTS: &str = "all_accounts";

/// The state of a form.
#[derive(Default)]
pub(super) struct SettingsDraft {
    /// The values, without secrets. A secret or an image that is to be removed is `null`.
    pub(super) values: BTreeMap<String, Value>,
    /// The secrets that were typed. They are never rendered.
    secrets: BTreeMap<&'static str, Zeroizing<String>>,
    /// The encrypted secrets and Base64 images that hidden fields carry to the next request.
    pub(super) hidden_fields: BTreeMap<&'static str, String>,
    /// Translated errors by field. An error that belongs to no field has the empty name.
    pub(super) problems: BTreeMap<String, String>,
    /// The text that stays in the search field of each group picker, because it names no group.
    pub(super) rejected_groups: BTreeMap<&'static str, String>,
    /// The state of the same-users confirmation; `None` until it is required.
    pub(super) same_users: Option<bool>,
    /// Whether [`ALL_ACCOUNTS`] is checked.
    pub(super) allows_all_accounts: bool,
    pub(super) test_input: String,
    pub(super) basis: FormBaseline,
}

impl SettingsDraft {
    pub(super) fn from_values(values: BTreeMap<String, Value>) -> SettingsDraft {
        SettingsDraft { values, ..SettingsDraft::default() }
    }

    /// Reads a submitted form. Values are validated when they are saved or tested.
    pub(super) fn from_submission(
        console: &Console,
        form: &SettingsForm,
        fields: &FormFields,
        files: &Files,
    ) -> SettingsDraft {
        let text = |name: &str| fields.get(name).unwrap_or_default().trim();
        let mut draft = SettingsDraft {
            same_users: fields.get("same_users").map(|_| true),
            allows_all_accounts: !text(ALL_ACCOUNTS).is_empty(),
            test_input: text(TEST_INPUT).to_owned(),
            ..SettingsDraft::default()
        };
        for spec in form.field_specs() {
            let (key, typed) = (spec.key, text(spec.key));
            let is_removed = fields.get(&format!("{key}-remove")).is_some();
            let value = match spec.control {
                Control::Secret if !is_removed || fields.get(key).is_some() => {
                    draft.read_secret(console, form, key, fields);
                    continue;
                }
                Control::Image if !is_removed || files.contains_key(key) => {
                    draft.read_image(console, key, fields, files.get(key).cloned());
                    continue;
                }
                Control::Secret | Control::Image => Value::Null,
                Control::Checkbox => json!(!typed.is_empty()),
                _ if typed.is_empty() => Value::Null,
                Control::Number => typed.parse::<u64>().map_or_else(|_| json!(typed), |number| json!(number)),
                Control::Lines | Control::Groups => {
                    typed.lines().map(str::trim).filter(|line| !line.is_empty()).collect()
                }
                Control::Pem => json!(typed.replace("\r\n", "\n") + "\n"),
                Control::Text | Control::Select(_) => json!(typed),
            };
            draft.values.insert(key.to_owned(), value);
            if spec.control == Control::Groups {
                draft.check_typed_groups(console, key, fields);
            }
        }
        if form.area == SettingsArea::Provider {
            draft.values.insert("type".into(), json!(form.protocol));
        }
        draft
    }

    fn check_typed_groups(&mut self, console: &Console, key: &'static str, fields: &FormFields) {
        let view = console.view();
        let rejected = GroupPicker::rejected(&view, fields, key);
        if let Some(problem) = rejected.iter().find_map(|name| unknown_group_error(console, &view, name)) {
            self.problems.insert(key.to_owned(), problem);
            self.rejected_groups.insert(key, rejected.join(", "));
        }
    }

    fn read_secret(&mut self, console: &Console, form: &SettingsForm, key: &'static str, fields: &FormFields) {
        let (view, app, known) = (console.view(), &console.app, WorkResults::default());
        let on = Context::new(&view, &known, app.clock.now(), &app.crypto);
        let purpose = format!("{}#{key}", form.submit_path());
        let (secret, encrypted) = match (fields.get(key), fields.get(&format!("{key}-carried"))) {
            (Some(typed), _) => {
                (Some(Zeroizing::new(typed.to_owned())), console.session.seal_form_secret(&on, &purpose, typed))
            }
            (None, Some(encrypted)) => {
                (console.session.open_form_secret(&on, &purpose, encrypted), Some(encrypted.to_owned()))
            }
            (None, None) => return,
        };
        let Some(secret) = secret else {
            self.problems.insert(key.to_owned(), app.text.settings.secret_expired().to_plain_text());
            return;
        };
        self.secrets.insert(key, secret);
        // A secret that cannot be encrypted leaves an invalid marker, so that the next request asks for it again.
        self.hidden_fields.insert(key, encrypted.unwrap_or_else(|| "-".to_owned()));
    }

    fn read_image(&mut self, console: &Console, key: &'static str, fields: &FormFields, file: Option<Bytes>) {
        let carried = || fields.get(&format!("{key}-carried")).map(|text| STANDARD.decode(text).unwrap_or_default());
        let Some(bytes) = file.or_else(|| carried().map(Bytes::from)) else { return };
        match Logo::parse(&bytes, MAX_SITE_LOGO_BYTES) {
            Ok(logo) => {
                let encoded = STANDARD.encode(logo.bytes);
                self.values.insert(key.to_owned(), json!(encoded));
                self.hidden_fields.insert(key, encoded);
            }
            Err(problem) => {
                self.problems.insert(key.to_owned(), console.app.text.localize_text(&problem).into_owned());
            }
        }
    }

    /// The values and the typed secrets, as for `PATCH`.
    pub(super) fn changes(&self) -> BTreeMap<String, Value> {
        let secrets = self.secrets.iter().map(|(key, secret)| ((*key).to_owned(), json!(secret.as_str())));
        self.values.clone().into_iter().chain(secrets).collect()
    }

    /// Assigns an error to its field.
    pub(super) fn set_error(&mut self, console: &Console, form: &SettingsForm, error: ApiError) {
        let is_rule_missing = error.reason.id == Some("provider_rule_required");
        let error = console.translate_error(error);
        let specs = form.field_specs();
        let field_of = |key: &str| match key {
            "to" if form.area == SettingsArea::Mail => Some(TEST_INPUT),
            "user" if form.area == SettingsArea::Directory => Some(TEST_INPUT),
            "name" if form.is_new => Some("name"),
            key => specs.iter().map(|spec| spec.key).find(|known| *known == key),
        };
        let located = error.field().and_then(field_of).map(|field| (field, error.problem()));
        let (field, problem) = located.unwrap_or(("", &error.message));
        let (field, problem) = if error.error == "same_users_required" {
            self.same_users = Some(false);
            ("same_users", console.app.text.settings.same_users_required().to_plain_text())
        } else if is_rule_missing {
            (field, console.app.text.settings_provider.allowed_groups_required().to_plain_text())
        } else {
            (field, problem.to_owned())
        };
        self.problems.insert(field.to_owned(), problem);
    }
}

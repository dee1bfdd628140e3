//! Renders a settings form.

use askama::Template;
use axum::response::Response;
use serde_json::Value;
use symbolon_api::settings::{NodeTestResult, PendingDeletion, SettingsSection, SettingsTestResult};
use symbolon_core::state::GeneralSection;
use symbolon_http::edit_form::{FieldKind, Snapshot};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::ops::backups::localize_line;
use symbolon_http::ops::dependencies::section_failures;
use symbolon_http::ops::provider_admission::admission_warning;
use symbolon_http::pages::{Site, response};

use super::draft::{ALL_ACCOUNTS, SettingsDraft, TEST_INPUT};
use super::form::{Control, FieldSpec, Integration, SettingsArea, SettingsForm};
use super::presets::{self, PresetCard};
use super::topics::{self, Topic};
use super::{labels, providers};
use crate::Console;
use crate::frame::{Frame, MenuItem};
use crate::search::GroupPicker;

/// The suggested accent colors, as their value and their appearance. The first restores the default.
const SWATCHES: [(&str, &str); 7] = [
    ("", "#0b6a5c"),
    ("#15803d", "#15803d"),
    ("#1d4ed8", "#1d4ed8"),
    ("#6d28d9", "#6d28d9"),
    ("#be185d", "#be185d"),
    ("#c2410c", "#c2410c"),
    ("#475569", "#475569"),
];

/// Why a form is shown again.
pub(super) enum SubmitOutcome {
    None,
    Refused,
    SignInAgain,
    /// Saving would delete backups or audit entries.
    Unconfirmed(PendingDeletion),
    /// A new provider or directory would take over linked accounts.
    Inherits(SafeHtml<'static>),
    Tested(SettingsTestResult),
}

#[derive(Template)]
#[template(path = "console/settings/form.html")]
struct FormPage<'a> {
    frame: &'a Frame,
    form: &'a SettingsForm,
    draft: &'a SettingsDraft,
    outcome: SubmitOutcome,
    title: SafeHtml<'a>,
    lead: SafeHtml<'a>,
    warnings: Vec<SafeHtml<'a>>,
    /// Whether this node's file overrides the section.
    is_read_only: bool,
    can_remove: bool,
    presets: Vec<PresetCard<'a>>,
    hints: Vec<SafeHtml<'a>>,
    /// The names of the webhooks that receive alarms.
    alarm_webhooks: Vec<String>,
    /// A provider's redirect URI, up to its name.
    redirect_base: String,
    cards: Vec<(Topic<'a>, Vec<FormInput<'a>>)>,
    same_users: Option<FormInput<'a>>,
    test_input: Option<FormInput<'a>>,
}

/// A control with its label, and with its help or error.
#[derive(Template)]
#[template(path = "console/settings/input.html")]
struct FormInput<'a> {
    site: &'a Site,
    key: &'a str,
    control: Control,
    label: SafeHtml<'a>,
    help: SafeHtml<'a>,
    value: String,
    problem: Option<&'a String>,
    /// For a secret or an image: whether one is stored, is to be removed, or is carried from an earlier request.
    is_stored: bool,
    is_removed: bool,
    carried: Option<&'a String>,
    groups: Option<GroupPicker>,
}

impl<'a> FormInput<'a> {
    fn new(
        site: &'a Site,
        draft: &'a SettingsDraft,
        key: &'a str,
        [label, help]: [SafeHtml<'a>; 2],
        value: String,
    ) -> FormInput<'a> {
        let (problem, carried) = (draft.problems.get(key), draft.hidden_fields.get(key));
        let is_removed = draft.values.get(key).is_some_and(Value::is_null);
        FormInput {
            site,
            key,
            control: Control::Text,
            label,
            help,
            value,
            problem,
            is_stored: false,
            is_removed,
            carried,
            groups: None,
        }
    }

    /// The attributes that all controls have. Keys are constants that need no escaping.
    fn attributes(&self) -> String {
        let key = self.key;
        let mut all =
            vec![format!("id=\"{key}\""), format!("name=\"{key}\""), format!("aria-describedby=\"{key}-help\"")];
        if self.problem.is_some() {
            all.extend(["aria-invalid=\"true\"".to_owned(), "autofocus".to_owned()]);
        }
        all.join(" ")
    }

    fn options(&self) -> Vec<(&'static str, SafeHtml<'a>, bool)> {
        let Control::Select(choices) = self.control else { return Vec::new() };
        choices
            .iter()
            .map(|choice| (*choice, labels::option_label(&self.site.text, self.key, choice), *choice == self.value))
            .collect()
    }
}

impl FormPage<'_> {
    /// Whether a card with rare fields is open.
    fn is_open(&self, inputs: &[FormInput<'_>]) -> bool {
        self.is_read_only || inputs.iter().any(|input| input.problem.is_some())
    }

    fn has_status_page(&self) -> bool {
        matches!(self.form.area, SettingsArea::Integration(_)) && !self.form.is_new
    }

    /// Whether a test reports more than that the values are valid.
    fn offers_test(&self) -> bool {
        use GeneralSection::{Accounts, Lifetimes};
        !matches!(self.form.area, SettingsArea::Site | SettingsArea::General(Accounts | Lifetimes))
    }

    fn test_label(&self) -> SafeHtml<'_> {
        match self.form.area {
            SettingsArea::Notifications | SettingsArea::Integration(Integration::Webhook) => {
                self.frame.text.settings_notifications.send_test()
            }
            _ => self.frame.text.settings.test(),
        }
    }

    fn general_problem(&self) -> &str {
        self.draft.problems.get("").map_or("", String::as_str)
    }

    /// The badge's class and label for one node.
    fn status(&self, node: &NodeTestResult) -> (&'static str, SafeHtml<'_>) {
        let text = &self.frame.text.settings;
        match node.status.as_str() {
            "passed" => ("ok", text.passed()),
            "unreachable" => ("warn", text.unreachable()),
            _ => ("bad", text.failed()),
        }
    }

    fn details(&self, node: &NodeTestResult) -> Vec<SafeHtml<'static>> {
        node.detail.lines().map(|line| localize_line(&self.frame.text, line)).collect()
    }
}

/// A value as it appears in a control. A checked checkbox has a value that is not empty.
fn display_value(value: &Value) -> String {
    match value {
        Value::Null | Value::Bool(false) => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(display_value).collect::<Vec<_>>().join("\n"),
        other => other.to_string(),
    }
}

/// The stored values of a form's fields. Secrets and images are sent only when they are changed.
pub(super) fn snapshot(text: &Texts, form: &SettingsForm, section: &SettingsSection) -> Snapshot {
    form.field_specs().iter().fold(Snapshot::default().with_filter_lists(["allowed_groups"]), |all, spec| {
        let kind = match spec.control {
            Control::Secret | Control::Image => return all,
            Control::Checkbox => FieldKind::Checkbox,
            Control::Lines | Control::Groups => FieldKind::Lines,
            Control::Text | Control::Number | Control::Select(_) | Control::Pem => FieldKind::Text,
        };
        let [label, _] = labels::field_texts(text, form.area, spec.key);
        all.field(spec.key, kind, &display_value(section.values.get(spec.key).unwrap_or(&spec.default)))
            .with_label(label)
    })
}

/// The warnings about the stored section, and about the values that were just tested or submitted.
fn warnings(text: &Texts, section: &SettingsSection, outcome: &SubmitOutcome) -> Vec<SafeHtml<'static>> {
    let (tested, deletion) = match outcome {
        SubmitOutcome::Tested(result) => (&result.warnings[..], result.deletion.as_ref()),
        SubmitOutcome::Unconfirmed(deletion) => (&[][..], Some(deletion)),
        _ => (&[][..], None),
    };
    let tested = tested.iter().filter(|warning| !section.warnings.contains(warning));
    let deletion = deletion.map(|it| SafeHtml::with_code(&text.localize_reason(it.reason.as_ref(), &it.message)));
    deletion.into_iter().chain(section.warnings.iter().chain(tested).map(|line| localize_line(text, line))).collect()
}

/// The checkbox that lets a provider do without allowed groups, unless an administrator has already chosen that.
fn all_accounts_input<'a>(
    site: &'a Site,
    form: &SettingsForm,
    section: &SettingsSection,
    draft: &'a SettingsDraft,
) -> Option<FormInput<'a>> {
    let is_chosen = section.values.contains_key("new_users") && !section.values.contains_key("allowed_groups");
    let is_suspended = section.suspended == Some(true);
    if form.area != SettingsArea::Provider || section.source == "file" || is_chosen && !is_suspended {
        return None;
    }

    let captions = [site.text.settings_provider.all_accounts(), site.text.settings_provider.all_accounts_help()];
    let input = FormInput::new(site, draft, ALL_ACCOUNTS, captions, display_value(&draft.allows_all_accounts.into()));
    Some(FormInput { control: Control::Checkbox, ..input })
}

/// The current failures of the servers that the form configures, and the warning about whom a provider admits.
fn failures(console: &Console, form: &SettingsForm) -> Vec<SafeHtml<'static>> {
    let messages = form.section_name().into_iter().flat_map(|section| section_failures(&console.app, &section));
    let admission = form.section_name().and_then(|section| admission_warning(&console.view(), &section));
    messages
        .chain(admission)
        .map(|message| crate::message_html::render_sentence(&console.app.text, &message))
        .collect()
}

/// Sorts the inputs into the form's topics, and omits those that remain empty.
fn cards<'a>(
    text: &'a Texts,
    form: &SettingsForm,
    mut inputs: Vec<FormInput<'a>>,
) -> Vec<(Topic<'a>, Vec<FormInput<'a>>)> {
    let topics = topics::topics(text, form);
    inputs.sort_by_key(|input| topics::position(&topics, input.key));
    let mut grouped = Vec::from_iter(topics.iter().map(|_| Vec::new()));
    for input in inputs {
        grouped[topics::position(&topics, input.key).0].push(input);
    }
    topics.into_iter().zip(grouped).filter(|(_, inputs)| !inputs.is_empty()).collect()
}

pub(super) fn render(
    console: &Console,
    form: &SettingsForm,
    section: &SettingsSection,
    draft: &SettingsDraft,
    outcome: SubmitOutcome,
    query: &str,
) -> Response {
    let (text, frame) = (&*console.app.text, console.frame(MenuItem::Settings, query));
    let (site, view): (&Site, _) = (&frame, console.view());
    let input = |spec: &FieldSpec| {
        let value = match spec.control {
            Control::Secret | Control::Image => String::new(),
            _ => display_value(draft.values.get(spec.key).unwrap_or(&spec.default)),
        };
        let is_stored = section.secrets.contains(spec.key)
            || spec.control == Control::Image && section.values.contains_key(spec.key);
        let captions = labels::field_texts(text, form.area, spec.key);
        let groups = (spec.control == Control::Groups).then(|| GroupPicker {
            typed: draft.rejected_groups.get(spec.key).cloned().unwrap_or_default(),
            ..GroupPicker::new(&view, spec.key, value.lines())
        });
        FormInput {
            control: spec.control,
            is_stored,
            groups,
            ..FormInput::new(site, draft, spec.key, captions, value)
        }
    };
    let (specs, settings_text) = (form.field_specs(), &text.settings);
    let name = labels::field_texts(text, form.area, "name");
    let name = form.is_new.then(|| FormInput::new(site, draft, "name", name, form.name.clone()));
    let inputs =
        name.into_iter().chain(specs.iter().map(input)).chain(all_accounts_input(site, form, section, draft));
    let same_users = draft.same_users.map(|is_checked| {
        let captions = [settings_text.same_users(), settings_text.same_users_help()];
        let input = FormInput::new(site, draft, "same_users", captions, display_value(&is_checked.into()));
        FormInput { control: Control::Checkbox, ..input }
    });
    let offers_presets = form.area == SettingsArea::Directory && section.source == "default";
    let presets = if offers_presets { presets::preset_cards(text, "directory", query) } else { Vec::new() };
    let is_preset_applied = form.preset.is_some() && presets.iter().all(|card| card.problem.is_empty());
    let hints = form.preset.filter(|_| is_preset_applied).map_or(&[][..], |preset| preset.hints);
    let [title, lead] = labels::heading(text, form);
    response::render(&FormPage {
        presets: if is_preset_applied || !matches!(outcome, SubmitOutcome::None) { Vec::new() } else { presets },
        hints: hints.iter().map(|hint| SafeHtml::with_code(&text.localize_text(hint))).collect(),
        warnings: failures(console, form).into_iter().chain(warnings(text, section, &outcome)).collect(),
        is_read_only: section.source == "file",
        can_remove: section.source == "cluster"
            && (form.area.is_list() || matches!(form.area, SettingsArea::Mail | SettingsArea::Directory)),
        alarm_webhooks: view.webhooks().filter(|it| it.options.sends_alarms).map(|it| it.name).collect(),
        redirect_base: providers::redirect_base(console),
        cards: cards(text, form, inputs.collect()),
        test_input: test_input_captions(text, form.area)
            .map(|captions| FormInput::new(site, draft, TEST_INPUT, captions, draft.test_input.clone())),
        same_users,
        frame: &frame,
        form,
        draft,
        outcome,
        title,
        lead,
    })
}

/// The label and help text of the input that a test of these settings needs.
fn test_input_captions(text: &Texts, area: SettingsArea) -> Option<[SafeHtml<'_>; 2]> {
    match area {
        SettingsArea::Mail => Some([text.settings_mail.test_to(), text.settings_mail.test_to_help()]),
        SettingsArea::Directory => {
            Some([text.settings_directory.test_user(), text.settings_directory.test_user_help()])
        }
        _ => None,
    }
}

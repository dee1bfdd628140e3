//! The form that adds, edits or removes one claim mapping. It shows only the fields that the mapping's source uses.

use std::collections::BTreeSet;
use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::Response;
use serde_json::{Value, json};
use symbolon_core::state::{ClaimMapping, ClaimSource, ClaimTarget, View};
use symbolon_http::edit_form::{self, FieldKind, FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields};
use symbolon_http::pages::response::{reject_form, render, see_other};

use super::mapping_owner::{MappingOwner, StoredMappings};
use super::new::FieldErrors;
use crate::frame::Frame;
use crate::{Console, query_param};

/// The fields with a single value, in the order of the form.
const FIELDS: [&str; 10] =
    ["claim", "from", "value", "full_path", "aggregate", "unverified", "prefix", "type", "multivalued", "scope"];
const FLAGS: [&str; 4] = ["full_path", "aggregate", "unverified", "multivalued"];

#[derive(Template)]
#[template(path = "console/app-mapping.html")]
struct MappingPage<'a> {
    frame: Frame,
    /// The address of the list of mappings.
    list: String,
    owner_name: &'a str,
    name: &'a str,
    is_new: bool,
    source: String,
    title: SafeHtml<'a>,
    inputs: Vec<Input<'a>>,
    targets: Vec<Choice<'a>>,
    basis: FormBaseline,
    problems: FieldErrors,
}

struct Input<'a> {
    name: &'static str,
    label: SafeHtml<'a>,
    help: SafeHtml<'a>,
    value: String,
    /// Empty for a text field.
    choices: Vec<Choice<'a>>,
}

struct Choice<'a> {
    value: String,
    label: SafeHtml<'a>,
    is_chosen: bool,
}

/// A value as forms submit it.
pub(super) fn wire_name(value: &impl serde::Serialize) -> String {
    match json!(value) {
        Value::Null => String::new(),
        Value::String(text) => text,
        other => other.to_string(),
    }
}

pub(super) fn source_label(text: &Texts, source: ClaimSource) -> SafeHtml<'_> {
    let text = &text.mappings;
    match source {
        ClaimSource::Property => text.property(),
        ClaimSource::Attribute => text.attribute(),
        ClaimSource::Constant => text.constant(),
        ClaimSource::Groups => text.groups(),
        ClaimSource::RealmRoles => text.realm_roles(),
        ClaimSource::ClientRoles => text.client_roles(),
        ClaimSource::ClientId => text.client_id(),
        ClaimSource::Audience => text.audience(),
        ClaimSource::RoleAudience => text.role_audience(),
        ClaimSource::Omit => text.omit(),
    }
}

pub(super) fn target_label(text: &Texts, target: ClaimTarget) -> SafeHtml<'_> {
    match target {
        ClaimTarget::IdToken => text.mappings.id_token(),
        ClaimTarget::AccessToken => text.mappings.access_token(),
        ClaimTarget::Userinfo => text.mappings.userinfo(),
        ClaimTarget::Introspection => text.mappings.introspection(),
    }
}

/// The label and the help of a field.
fn field_texts<'a>(texts: &'a Texts, source: ClaimSource, field: &str) -> (SafeHtml<'a>, SafeHtml<'a>) {
    let (text, no_help) = (&texts.mappings, SafeHtml::escape(""));
    match (field, source) {
        ("claim", _) => (texts.claims.claim(), text.claim_help()),
        ("from", ClaimSource::Property) => (text.property(), no_help),
        ("from", ClaimSource::ClientRoles) => (text.client_id(), text.client_help("${client_id}")),
        ("from", _) => (text.attribute(), text.attribute_help()),
        ("value", _) => (texts.claims.value(), no_help),
        ("full_path", _) => (text.full_path(), text.full_path_help()),
        ("aggregate", _) => (text.aggregate(), text.aggregate_help()),
        ("unverified", _) => (text.unverified(), text.unverified_help()),
        ("prefix", _) => (text.prefix(), no_help),
        ("type", _) => (text.json_type(), no_help),
        ("multivalued", _) => (text.multivalued(), text.multivalued_help()),
        _ => (text.scope(), text.scope_help()),
    }
}

fn build_input<'a>(texts: &'a Texts, source: ClaimSource, name: &'static str, value: String) -> Input<'a> {
    let (text, literal) = (&texts.mappings, |name: &'static str| (name, SafeHtml::escape(name)));
    let choices = match name {
        "from" if source == ClaimSource::Property => ClaimMapping::PROPERTIES.iter().copied().map(literal).collect(),
        "type" => vec![("", text.unset()), literal("text"), literal("number"), literal("boolean"), literal("json")],
        _ if FLAGS.contains(&name) => vec![("", text.unset()), ("true", text.yes()), ("false", text.no())],
        _ => Vec::new(),
    };
    let choices =
        choices.into_iter().map(|(it, label)| Choice { value: it.to_owned(), label, is_chosen: it == value });
    let (label, help) = field_texts(texts, source, name);
    Input { name, label, help, choices: choices.collect(), value }
}

fn target_names(mapping: &ClaimMapping) -> BTreeSet<String> {
    mapping.source.targets().iter().filter(|target| mapping.applies_to(**target)).map(wire_name).collect()
}

/// The stored mapping, or a blank one with this source.
fn initial_mapping(stored: Option<&ClaimMapping>, source: Option<&str>) -> Option<ClaimMapping> {
    stored.cloned().or_else(|| serde_json::from_value(json!({ "source": source })).ok())
}

fn form_snapshot(text: &Texts, mappings: StoredMappings<'_>, name: &str) -> Snapshot {
    let stored = mappings.by_name.get(name);
    let mut snapshot = mappings.assumptions.with_subject(name, stored.is_some());
    let Some(mapping) = stored else { return snapshot };
    let values = json!(mapping);
    for field in FIELDS.into_iter().filter(|field| mappings.owner.accepts_field(mapping.source, field)) {
        snapshot =
            snapshot.text(field, &wire_name(&values[field])).with_label(field_texts(text, mapping.source, field).0);
    }
    let targets = Vec::from_iter(target_names(mapping)).join("\n");
    snapshot.with_assumption("source", mapping.source).field("targets", FieldKind::Choices, &targets)
}

/// The page with the values of `form`, or else of the mapping.
fn build_page<'a>(
    console: &'a Console,
    mappings: StoredMappings<'a>,
    (name, mapping): (&'a str, &ClaimMapping),
    form: Option<&FormFields>,
) -> MappingPage<'a> {
    let (text, frame, source, stored) =
        (&console.app.text, console.frame(mappings.owner.menu_item(), ""), mapping.source, json!(mapping));
    let value =
        |field| form.map_or_else(|| wire_name(&stored[field]), |it| it.get(field).unwrap_or_default().to_owned());
    let chosen = form.map_or_else(|| target_names(mapping), |form| form.all("targets").map(str::to_owned).collect());
    let target = |target: &ClaimTarget| {
        let value = wire_name(target);
        Choice { is_chosen: chosen.contains(&value), label: target_label(text, *target), value }
    };
    let is_new = !mappings.by_name.contains_key(name) || form.is_some_and(|form| form.get("new").is_some());
    MappingPage {
        list: frame.url_for(&mappings.owner.list_path()),
        frame,
        owner_name: mappings.owner_name,
        name,
        is_new,
        source: wire_name(&source),
        title: source_label(text, source),
        inputs: FIELDS
            .into_iter()
            .filter(|it| mappings.owner.accepts_field(source, it))
            .map(|it| build_input(text, source, it, value(it)))
            .collect(),
        targets: source.targets().iter().map(target).collect(),
        basis: form_snapshot(text, mappings, if is_new { "" } else { name }).baseline(),
        problems: FieldErrors::default(),
    }
}

pub(super) fn show(console: &Console, owner: MappingOwner<'_>, query: &str) -> Response {
    let view = console.view();
    let Some(mappings) = owner.find(&view) else { return owner.not_found(console) };
    let name = query_param(query, "name").unwrap_or_default();
    let mapping = initial_mapping(mappings.by_name.get(&name), query_param(query, "source").as_deref());
    match mapping.filter(|mapping| owner.accepts_source(mapping.source)) {
        Some(mapping) => render(&build_page(console, mappings, (&name, &mapping), None)),
        None => see_other(&console.app.site().url_for(&owner.list_path())),
    }
}

pub(super) async fn edit(console: &Console, owner: MappingOwner<'_>, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let name = form.get("name").unwrap_or_default().trim();
    let shown = if form.get("new").is_some() { "" } else { name };
    let snapshot = |view: &View| Some(form_snapshot(&console.app.text, owner.find(view)?, shown));
    let save = |edit| save(console, owner, name, edit);
    let target = owner.edit_target()?;
    Ok(edit_form::submit(&console.app, &form, target, snapshot, save).await)
}

/// The mapping that the form describes, with `null` in each unset field.
fn mapping_from_form(form: &FormFields, before: &ClaimMapping) -> Value {
    let mut mapping = json!(before);
    for field in FIELDS {
        mapping[field] = match form.get(field) {
            None if mapping[field] == "" => continue,
            Some(flag @ ("true" | "false")) if FLAGS.contains(&field) => json!(flag == "true"),
            text if matches!(field, "value" | "prefix") => json!(text),
            text => json!(text.map(str::trim)),
        };
    }
    let targets: BTreeSet<String> = form.all("targets").map(str::to_owned).collect();
    if targets != target_names(before) {
        mapping["targets"] = json!(targets);
    }
    mapping
}

async fn save(
    console: &Console,
    owner: MappingOwner<'_>,
    name: &str,
    edit: Arc<SaveAttempt>,
) -> Result<Response, Response> {
    let mappings = owner.find(&edit.view).ok_or_else(|| owner.not_found(console))?;
    let form = &edit.form;
    let (stored, is_new) = (mappings.by_name.get(name), form.get("new").is_some());
    let before =
        initial_mapping(stored.filter(|_| !is_new), form.get("source")).ok_or_else(|| owner.not_found(console))?;
    let after = form.get("remove").is_none().then(|| mapping_from_form(form, &before));
    let problems = if is_new && stored.is_some() {
        FieldErrors::single("name", console.app.text.mappings.name_taken().to_plain_text())
    } else {
        let patch = json!({ "claim_mappings": { name: after } });
        match owner.save(console, &edit, patch).await {
            Ok(response) => return Ok(response),
            Err(error) => {
                let shown =
                    FIELDS.into_iter().filter(|field| owner.accepts_field(before.source, field)).chain(["targets"]);
                let fields = Vec::from_iter(shown.map(|field| (field, field)));
                FieldErrors::from_nested_error(&error, &format!("claim_mappings.{name}."), &fields)
            }
        }
    };
    let page = build_page(console, mappings, (name, &before), Some(form));
    Ok(reject_form(&MappingPage { problems, basis: edit.basis.clone(), ..page }))
}

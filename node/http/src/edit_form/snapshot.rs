//! The three-way merge of what a form showed, what the user submitted, and what is stored now.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use symbolon_core::state::{Client, View};

use super::{FormBaseline, conflict_messages};
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::middleware::error::ApiError;
use crate::middleware::read::FormFields;

/// The name of the hidden input.
pub const BASELINE_FIELD: &str = "shown_values";
/// The text of a list that is set but empty. A blank field means that the list is not set.
pub const EMPTY_LIST: &str = "[]";
/// The value of a checkbox that is checked because of the stored value, and not by the user.
pub const PREFILLED_CHECKBOX: &str = "prefilled";
const DIGEST_BYTES: usize = 12;

/// How a field is submitted and merged.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FieldKind {
    Text,
    /// Checked unless its value is empty.
    Checkbox,
    /// A list with one item per line.
    Lines,
    /// A list whose items are separated by spaces.
    Words,
    /// Checkboxes that share a name. The value has one line for each that is checked.
    Choices,
}

/// The stored values of a form's fields. It must not contain secrets.
#[derive(Clone, Default)]
pub struct Snapshot {
    subject: String,
    is_missing: bool,
    assumptions: Vec<Value>,
    filters: Vec<&'static str>,
    fields: Vec<Field>,
    confirmed: Vec<&'static str>,
    omitted: Vec<&'static str>,
}

#[derive(Clone)]
struct Field {
    name: &'static str,
    kind: FieldKind,
    value: String,
    label: Option<SafeHtml<'static>>,
}

/// What a submitted form showed: digests of each field and list item, so that large values are not sent twice.
pub struct ShownValues(Vec<u8>);

fn digest(value: &Value) -> Vec<u8> {
    Sha256::digest(value.to_string())[..DIGEST_BYTES].to_vec()
}

impl FieldKind {
    /// A value's items, without the differences that browsers introduce.
    fn normalized_items(self, value: &str) -> Vec<String> {
        let mut items: Vec<String> = match self {
            FieldKind::Text => vec![value.trim().replace(['\r', '\n'], "")],
            FieldKind::Checkbox => Vec::from_iter((!value.is_empty()).then(|| PREFILLED_CHECKBOX.to_owned())),
            FieldKind::Lines | FieldKind::Choices => value.lines().map(|line| line.trim().to_owned()).collect(),
            FieldKind::Words => value.split_whitespace().map(str::to_owned).collect(),
        };
        items.retain(|item| !item.is_empty());
        items
    }

    fn is_list(self) -> bool {
        !matches!(self, FieldKind::Text | FieldKind::Checkbox)
    }
}

impl ShownValues {
    /// `None` for a form without the hidden input, all of whose fields count as edited.
    pub fn from_form(form: &FormFields) -> Result<Option<ShownValues>, ApiError> {
        let Some(text) = form.get(BASELINE_FIELD) else {
            return Ok(None);
        };
        match URL_SAFE_NO_PAD.decode(text) {
            Ok(bytes) if bytes.len().is_multiple_of(DIGEST_BYTES) => Ok(Some(ShownValues(bytes))),
            _ => Err(ApiError::new(400, "invalid", "a hidden field of the form is invalid: reload the page")),
        }
    }

    /// Whether the field had exactly these items.
    pub fn had_items(&self, name: &str, items: &[impl serde::Serialize]) -> bool {
        self.position(&json!([name, items])).is_some()
    }

    fn position(&self, value: &Value) -> Option<usize> {
        let wanted = digest(value);
        self.0.chunks(DIGEST_BYTES).position(|digest| digest == wanted)
    }
}

impl Field {
    fn write(&self, form: &mut FormFields, items: &[String]) {
        match self.kind {
            FieldKind::Text => form.set(self.name, [self.value.as_str()]),
            FieldKind::Checkbox | FieldKind::Choices => form.set(self.name, items),
            FieldKind::Lines => form.set(self.name, [items.join("\n")]),
            FieldKind::Words => form.set(self.name, [items.join(" ")]),
        }
    }

    /// Applies the additions and removals of both sides. `None` if they conflict.
    fn merge(&self, shown: &ShownValues, typed: &[String], stored: &[String]) -> Option<Vec<String>> {
        let position = |item: &String| shown.position(&json!([self.name, item]));
        let is_reordered = !typed.iter().map(|item| position(item).unwrap_or(usize::MAX)).is_sorted();
        let (first, second) = if is_reordered { (typed, stored) } else { (stored, typed) };
        let all = first.iter().chain(second.iter().filter(|item| !first.contains(item)));
        // An item stays if either side added it, or if neither side removed it.
        let is_kept = |item: &&String| position(item).is_none() || typed.contains(item) && stored.contains(item);
        let merged: Vec<String> = all.filter(is_kept).cloned().collect();
        // A blank list often means "no restriction", which the user did not ask for.
        let is_emptied = merged.is_empty() && !typed.is_empty() && self.kind != FieldKind::Choices;
        let is_contradictory = merged.len() > 1 && merged.iter().any(|item| item == EMPTY_LIST);
        (self.kind.is_list() && !is_emptied && !is_contradictory).then_some(merged)
    }
}

impl Snapshot {
    /// For a form in which the user names the object, which may be new or another than the one shown.
    pub fn with_subject(self, subject: &str, exists: bool) -> Snapshot {
        Snapshot { subject: subject.to_owned(), is_missing: !exists, ..self }
    }

    /// Adds a fact on which the user's decision rests. If it changes, the whole form is in conflict.
    pub fn with_assumption(mut self, name: &str, fact: impl serde::Serialize) -> Snapshot {
        self.assumptions.push(json!({ name: fact }));
        self
    }

    /// For a form that must not apply to a later user with the same name.
    pub fn for_user(view: &View, name: &str) -> Snapshot {
        Snapshot::default().with_assumption("user", view.user(name).map(|user| user.sub.to_string()))
    }

    /// For a form that must not apply to a later app with the same ID.
    pub fn for_app(client: &Client) -> Snapshot {
        Snapshot::default().with_assumption("app", (client.created.0, client.creation))
    }

    /// Names lists that allow everything while they are blank. An edit from or to that state cannot be merged.
    pub fn with_filter_lists(mut self, names: impl IntoIterator<Item = &'static str>) -> Snapshot {
        self.filters.extend(names);
        self
    }

    pub fn field(mut self, name: &'static str, kind: FieldKind, value: &str) -> Snapshot {
        self.fields.push(Field { name, kind, value: value.to_owned(), label: None });
        self
    }

    /// Sets the label of the last field, for a form that is generated from a schema.
    pub fn with_label(mut self, label: SafeHtml<'_>) -> Snapshot {
        if let Some(field) = self.fields.last_mut() {
            field.label = Some(label.into_owned());
        }
        self
    }

    pub fn text(self, name: &'static str, value: &str) -> Snapshot {
        self.field(name, FieldKind::Text, value)
    }

    pub fn checkbox(self, name: &'static str, is_checked: bool) -> Snapshot {
        self.field(name, FieldKind::Checkbox, if is_checked { PREFILLED_CHECKBOX } else { "" })
    }

    /// Names fields on which another edit of the user relies, so that any concurrent change to them is a conflict.
    pub fn with_dependencies(mut self, names: impl IntoIterator<Item = &'static str>) -> Snapshot {
        self.confirmed.extend(names);
        self
    }

    /// Names fields that the page does not render, and that keep their stored values.
    pub fn with_omitted(mut self, names: impl IntoIterator<Item = &'static str>) -> Snapshot {
        self.omitted.extend(names);
        self
    }

    pub fn baseline(&self) -> FormBaseline {
        self.baseline_with_list([])
    }

    /// For a form beside a list of objects. The user can name one of them to replace the values that the list shows.
    pub fn baseline_with_list(&self, listed: impl IntoIterator<Item = Snapshot>) -> FormBaseline {
        let mut bytes = digest(&json!((!self.is_missing).then_some(&self.subject)));
        bytes.extend(self.assumptions.iter().flat_map(digest));
        for Field { name, kind, value, .. } in &self.fields {
            let items = kind.normalized_items(if self.omitted.contains(name) { "" } else { value });
            bytes.extend(digest(&json!([name, items])));
            bytes.extend(items.iter().filter(|_| kind.is_list()).flat_map(|item| digest(&json!([name, item]))));
        }
        bytes.extend(listed.into_iter().flat_map(|object| digest(&object.list_row())));
        FormBaseline { shown: URL_SAFE_NO_PAD.encode(bytes), ..FormBaseline::default() }
    }

    /// What a list shows of the object.
    fn list_row(&self) -> Value {
        json!({ "listed": self.subject, "values": Vec::from_iter(self.fields.iter().map(|field| &field.value)) })
    }

    /// The fields that have their stored value in this form.
    pub fn unchanged_fields(&self, form: &FormFields) -> Vec<&'static str> {
        let unchanged = self
            .fields
            .iter()
            .filter(|field| submitted_items(field, form) == field.kind.normalized_items(&field.value));
        unchanged.map(|field| field.name).collect()
    }

    /// Brings the changes since the page was loaded into the form. A field in conflict keeps the user's input.
    pub(crate) fn rebase(&self, form: &mut FormFields, text: &Texts) -> Result<FormBaseline, ApiError> {
        let mut basis = self.baseline();
        let Some(mut shown) = ShownValues::from_form(form)? else { return Ok(basis) };
        // A confirmation page shows no notes, so its error gives the reason.
        basis.refusal =
            if self.fields.is_empty() { text.save_bar.outdated() } else { text.one_app.not_saved() }.to_plain_text();
        let was_shown = shown.position(&json!(self.subject)).is_some();
        if was_shown && self.is_missing || self.assumptions.iter().any(|fact| shown.position(fact).is_none()) {
            basis.conflicts.push(("", text.save_bar.outdated().to_plain_text()));
        }
        if self.is_missing || !was_shown && shown.position(&self.list_row()).is_some() {
            return Ok(basis);
        }
        if !was_shown {
            // The user has seen none of this object's values.
            shown.0.clear();
        }
        for field in &self.fields {
            let (typed, stored) = (submitted_items(field, form), field.kind.normalized_items(&field.value));
            let is_confirmed = self.confirmed.contains(&field.name);
            if field.kind == FieldKind::Checkbox && typed == stored {
                continue;
            }
            if shown.had_items(field.name, &typed) && !is_confirmed {
                // The user did not edit this field, so it takes the current stored value.
                field.write(form, &stored);
            } else if typed != stored && !shown.had_items(field.name, &stored) {
                // The user and a concurrent request both changed this field, or another edit depends on it.
                let toggles_filter =
                    self.filters.contains(&field.name) && (typed.is_empty() || shown.had_items(field.name, &[""; 0]));
                match field.merge(&shown, &typed, &stored).filter(|_| !is_confirmed && !toggles_filter) {
                    Some(merged) => field.write(form, &merged),
                    None => basis.conflicts.push((
                        field.name,
                        conflict_messages::conflict_message(
                            text,
                            field.name,
                            field.label.clone(),
                            &stored,
                            was_shown,
                        ),
                    )),
                }
            }
        }
        Ok(basis)
    }
}

fn submitted_items(field: &Field, form: &FormFields) -> Vec<String> {
    match field.kind {
        FieldKind::Choices => form.all(field.name).map(str::to_owned).collect(),
        kind => kind.normalized_items(form.get(field.name).unwrap_or_default()),
    }
}

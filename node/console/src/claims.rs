//! Custom claims and attributes on the page of a user, a group or an app. Each is edited separately, in the syntax
//! that follows `claims.NAME=` in a command.

use axum::response::Response;
use serde_json::{Value, json};
use symbolon_base::config::claim;
use symbolon_core::state::{Claims, Client, CustomClaims, View};
use symbolon_http::edit_form::{FormBaseline, SaveAttempt, Snapshot};
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::FormFields;

use super::Console;

/// The claims on a page, and the fields for a new one.
#[derive(Default)]
pub(crate) struct ClaimList {
    pub(super) lines: Vec<ClaimRow>,
    /// The fields for a new claim. They keep refused input that belongs to no existing row.
    pub(super) new: ClaimRow,
    /// Whether the owner is a service account, which has only attributes.
    pub(super) is_service: bool,
    /// Identifies the user or group.
    owner: Snapshot,
}

/// A claim as apps receive it.
#[derive(Default)]
pub(super) struct ClaimRow {
    pub(super) name: String,
    /// The claim's value in the syntax of the input field.
    pub(super) value: String,
    /// The group from which the user inherits the claim. The claim is edited on that group's page.
    pub(super) group: Option<String>,
    pub(super) is_attribute: bool,
    pub(super) problem: String,
    pub(super) basis: FormBaseline,
}

impl ClaimList {
    pub(super) fn from_claims<'a>(owner: &Snapshot, all: impl Iterator<Item = CustomClaims<'a>>) -> ClaimList {
        let lines = all.flat_map(|own| {
            own.values.keys().map(move |name| {
                let value = claim::to_input(&own.json_value(name).unwrap_or_default());
                let (basis, group) =
                    (snapshot(owner, (name, false), Some(&value)).baseline(), own.group.map(str::to_owned));
                ClaimRow { name: name.clone(), value, group, basis, ..ClaimRow::default() }
            })
        });
        let new = ClaimRow { basis: snapshot(owner, ("", false), None).baseline(), ..ClaimRow::default() };
        ClaimList { lines: lines.collect(), new, is_service: false, owner: owner.clone() }
    }

    pub(super) fn for_user(view: &View, name: &str) -> ClaimList {
        let attributes = view.user(name).and_then(|user| user.profile.attributes.as_ref());
        ClaimList::from_claims(&Snapshot::for_user(view, name), view.own_claims(name)).with_attributes(attributes)
    }

    pub(super) fn for_service(app: &Client) -> ClaimList {
        let list = ClaimList::from_claims(&Snapshot::for_app(app), std::iter::empty());
        ClaimList { is_service: true, ..list.with_attributes(app.service_attributes.as_ref()) }
    }

    pub(super) fn with_attributes(mut self, attributes: Option<&Claims>) -> ClaimList {
        for (name, values) in attributes.into_iter().flatten() {
            let value = claim::to_input(&if let [one] = &values[..] { json!(one) } else { json!(values) });
            let basis = snapshot(&self.owner, (name, true), Some(&value)).baseline();
            self.lines.push(ClaimRow { name: name.clone(), value, is_attribute: true, basis, ..ClaimRow::default() });
        }
        self
    }

    /// Whether there is a claim or an error to show.
    pub(super) fn has_content(&self) -> bool {
        !self.lines.is_empty() || !self.new.problem.is_empty()
    }

    /// The stored value of the claim that this form changes.
    pub(super) fn snapshot(&self, form: &FormFields) -> Snapshot {
        let (name, _) = submitted_claim(form);
        let own = self.lines.iter().find(|row| row.is_edited_by(form));
        snapshot(&self.owner, (name, is_attribute(form)), own.map(|row| row.value.as_str()))
    }

    /// The list after a refused change: the input is kept, with the error beside it.
    pub(super) fn with_error(mut self, edit: &SaveAttempt, error: &ApiError) -> ClaimList {
        let is_about_claim = error.field().is_some_and(|field| field.starts_with("claim"));
        let problem = if is_about_claim { error.problem() } else { &error.message }.to_owned();
        let (name, value) = submitted_claim(&edit.form);
        let own = self.lines.iter_mut().find(|row| row.is_edited_by(&edit.form));
        let row = own.unwrap_or(&mut self.new);
        *row = ClaimRow {
            name: name.to_owned(),
            value: value.to_owned(),
            group: None,
            is_attribute: is_attribute(&edit.form),
            problem,
            basis: edit.basis.clone(),
        };
        self
    }
}

impl ClaimRow {
    fn is_edited_by(&self, form: &FormFields) -> bool {
        self.name == submitted_claim(form).0 && self.group.is_none() && self.is_attribute == is_attribute(form)
    }
}

fn is_attribute(form: &FormFields) -> bool {
    form.get("attribute").is_some()
}

fn snapshot(owner: &Snapshot, (name, is_attribute): (&str, bool), value: Option<&str>) -> Snapshot {
    // No claim's name contains a control character.
    let subject = if is_attribute { format!("attribute\n{name}") } else { name.to_owned() };
    owner.clone().with_subject(&subject, value.is_some()).text("value", value.unwrap_or_default())
}

fn submitted_claim(form: &FormFields) -> (&str, &str) {
    (form.get("claim").unwrap_or_default().trim(), form.get("value").unwrap_or_default())
}

/// The merge patch for the user or group that the form changes.
pub(crate) fn claim_change(form: &FormFields) -> Value {
    let (name, value) = submitted_claim(form);
    match is_attribute(form) {
        true => json!({ "attributes": attribute_change(form) }),
        false => json!({ "claims": { name: claim::parse_value(value) } }),
    }
}

/// The merge patch for a map of attributes.
pub(crate) fn attribute_change(form: &FormFields) -> Value {
    let (name, value) = submitted_claim(form);
    json!({ name: claim::parse_list(value) })
}

/// Requires a recent sign-in if an app identifies users by the value that the form changes.
pub(crate) fn require_recent_if_identifying(console: &Console, edit: &SaveAttempt) -> Result<(), Response> {
    if edit.view.is_identity_attribute(submitted_claim(&edit.form).0) {
        console.require_recent_sign_in()
    } else {
        Ok(())
    }
}

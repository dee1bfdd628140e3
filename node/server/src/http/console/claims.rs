//! Custom claims on the page of a person or a group. Each is edited separately, in the syntax that follows
//! `claims.NAME=` in a command.

use serde_json::{Value, json};
use symbolon_core::state::OwnClaims;

use crate::config::claim;
use crate::http::ApiError;
use crate::http::edit_form::{Basis, Edit, Snapshot};
use crate::http::middleware::read::FormFields;

/// The claims on a page, and the fields for a new one.
#[derive(Default)]
pub(super) struct ClaimList {
    pub(super) lines: Vec<ClaimRow>,
    /// The fields for a new claim. They keep refused input that belongs to no existing row.
    pub(super) new: ClaimRow,
    /// Identifies the user or group.
    owner: Snapshot,
}

/// A claim as apps receive it.
#[derive(Default)]
pub(super) struct ClaimRow {
    pub(super) name: String,
    /// The claim's value in the syntax of the input field.
    pub(super) value: String,
    /// The group from which the person inherits the claim. The claim is edited on that group's page.
    pub(super) group: Option<String>,
    pub(super) problem: String,
    pub(super) basis: Basis,
}

impl ClaimList {
    pub(super) fn of<'a>(owner: &Snapshot, all: impl Iterator<Item = OwnClaims<'a>>) -> ClaimList {
        let lines = all.flat_map(|own| {
            own.values.keys().map(move |name| {
                let value = claim::typed(&own.told(name).unwrap_or_default());
                let (basis, group) = (snapshot(owner, name, Some(&value)).basis(), own.group.map(str::to_owned));
                ClaimRow { name: name.clone(), value, group, problem: String::new(), basis }
            })
        });
        let new = ClaimRow { basis: snapshot(owner, "", None).basis(), ..ClaimRow::default() };
        ClaimList { lines: lines.collect(), new, owner: owner.clone() }
    }

    /// The stored value of the claim that this form changes.
    pub(super) fn snapshot(&self, form: &FormFields) -> Snapshot {
        let (name, _) = typed(form);
        let own = self.lines.iter().find(|line| line.name == name && line.group.is_none());
        snapshot(&self.owner, name, own.map(|line| line.value.as_str()))
    }

    /// The list after a refused change: the input is kept, with the error beside it.
    pub(super) fn refused(mut self, edit: &Edit, error: &ApiError) -> ClaimList {
        let message = error.message.split_once(": ").filter(|(field, _)| field.starts_with("claim"));
        let problem = message.map_or(&*error.message, |(_, problem)| problem).to_owned();
        let (name, value) = typed(&edit.form);
        let own = self.lines.iter_mut().find(|line| line.name == name && line.group.is_none());
        let line = own.unwrap_or(&mut self.new);
        *line = ClaimRow {
            name: name.to_owned(),
            value: value.to_owned(),
            group: None,
            problem,
            basis: edit.basis.clone(),
        };
        self
    }
}

fn snapshot(owner: &Snapshot, name: &str, value: Option<&str>) -> Snapshot {
    owner.clone().about(name, value.is_some()).text("value", value.unwrap_or_default())
}

fn typed(form: &FormFields) -> (&str, &str) {
    (form.get("claim").unwrap_or_default().trim(), form.get("value").unwrap_or_default())
}

/// The field of a person or a group that the form changes.
pub(super) fn change(form: &FormFields) -> Value {
    let (name, value) = typed(form);
    json!({ "claims": { name: claim::read(value) } })
}

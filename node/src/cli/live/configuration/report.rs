//! Formats the changes that `symbolon apply` plans, and any problems with them, for the terminal.

use std::collections::BTreeMap;

use serde_json::Value;
use symbolon_api::configuration::{ConfigurationPlan, PlanProblem, PlannedStep, StepNote};
use symbolon_core::admin::SaveSettings;

use super::export::toml_literal;
use super::files::{Configuration, closest_match};
use crate::cli::live::rejection;
use crate::cli::live::show::printable;

/// The maximum number of characters shown of a logo, which is in base64.
const MAX_LOGO_CHARS: usize = 40;
/// The codes of the notes about kept access that the files do not grant.
const DRIFT_CODES: [&str; 4] = ["membership_added", "replacement_kept", "current_kept", "still_active"];
/// The codes of the other notes that are repeated as warnings.
const WARNING_CODES: [&str; 6] =
    ["stricter_kept", "suspended", "role_withheld", "role_granted", "role_withdrawn", "deletes_data"];

/// Whether the cluster would still grant more than the files do.
pub(super) fn keeps_wider_access(plan: &ConfigurationPlan) -> bool {
    plan.steps.iter().flat_map(|step| &step.notes).any(|note| DRIFT_CODES.contains(&note.code.as_str()))
}

/// Whether the step changes its object, or who owns it.
pub(super) fn is_change(step: &PlannedStep) -> bool {
    !matches!(step.action.as_str(), "none" | "record")
}

pub(super) fn should_print_step(step: &PlannedStep) -> bool {
    is_change(step) || !step.notes.is_empty()
}

pub(super) fn format_plan(name: &str, plan: &ConfigurationPlan) -> String {
    let (mut lines, mut counts) = (Vec::new(), BTreeMap::<&str, usize>::new());
    for step in plan.steps.iter().filter(|step| should_print_step(step)) {
        let action = if is_change(step) { step.action.as_str() } else { "keep" };
        *counts.entry(action).or_default() += 1;
        lines.push(format!("{action} {} {}", step.kind, step.name));
        lines.extend(
            step.changes.iter().map(|(field, values)| format!("    {field}: {}", format_change(field, values))),
        );
        lines.extend(step.notes.iter().map(|one| format!("    note: {}", format_note(one))));
    }
    counts.remove("keep");
    let counts: Vec<String> = counts.iter().map(|(action, count)| format!("{count} to {action}")).collect();
    let summary = if counts.is_empty() { "no changes".to_owned() } else { counts.join(", ") };
    lines.push(format!("Configuration {name}: {summary}."));
    lines.iter().map(|line| printable(line)).collect::<Vec<_>>().join("\n")
}

fn format_change(field: &str, values: &[Value]) -> String {
    let show = |value: &Value| match field {
        "logo" | "dark_logo" | "background" => {
            toml_literal(value).chars().take(MAX_LOGO_CHARS).chain(['…']).collect()
        }
        _ => toml_literal(value),
    };
    match values {
        [Value::Null, Value::Null] => "(secret)".to_owned(),
        [Value::Null, to] => show(to),
        [from, Value::Null] => format!("{} -> (not set)", show(from)),
        values => values.iter().map(show).collect::<Vec<_>>().join(" -> "),
    }
}

fn format_note(StepNote { code, subject }: &StepNote) -> String {
    let change = match code.as_str() {
        "disabled" => "disabled it".to_owned(),
        "deleted" => {
            return "was deleted outside these files, or after an administrator restricted it; --overwrite creates \
                    it again"
                .to_owned();
        }
        "membership_removed" => format!("removed the user from {subject}, or deleted that group"),
        "membership_added" => format!("added the user to {subject}"),
        "access_removed" => format!("removed access for {subject}"),
        "second_factor_required" => "required a second factor".to_owned(),
        "denied" => format!("denied {subject} access"),
        "secret_rotated" => format!("set a different {subject}"),
        "field_changed" => {
            return format!("{subject} was restricted outside these files; --overwrite reverses that");
        }
        "stricter_kept" => {
            return format!(
                "the current {subject} stays, because the last applied value is unknown; --overwrite applies the files"
            );
        }
        "replacement_kept" => {
            return format!(
                "{subject} keeps a value that was set outside these files, and may allow access that they do not; \
                 review it, then update the files or pass --overwrite"
            );
        }
        "current_kept" => {
            return format!(
                "{subject} is not applied, because the last applied value is unknown; the current value may allow \
                 access that the files do not, so update the files or pass --overwrite"
            );
        }
        "role_withheld" => {
            return format!(
                "the role of {subject} is withheld, because a lesser role could have chosen the user's credentials; \
                 replace them, or accept them with `symbolon group add-member`"
            );
        }
        "role_granted" => return format!("gives {subject} a role through a group mapping"),
        "role_withdrawn" => {
            return format!("removes a role of {subject}, because no group mapping grants it any longer");
        }
        "suspended" => {
            return "is skipped, because conflicting edits have suspended it; choose a version in the console"
                .to_owned();
        }
        "not_deleted" => return "no longer in the files; --delete deletes it".to_owned(),
        "still_active" => return "no longer in the files, but still admits users; --delete deletes it".to_owned(),
        "has_members" => return "still has members; --delete --overwrite deletes it anyway".to_owned(),
        "secret_generated" => {
            return "gets a random secret that is not shown; set client_secret to choose one".to_owned();
        }
        "secrets_not_compared" => {
            return "its secrets were not compared or updated, because the API token lacks a grant".to_owned();
        }
        "deletes_data" => return subject.clone(),
        "overridden" => return "this node's configuration file overrides the section".to_owned(),
        _ => return format!("{code} {subject}"),
    };
    format!("an administrator {change}; --overwrite reverses that")
}

/// The notes that require action, each with its object.
pub(super) fn warnings(plan: &ConfigurationPlan) -> impl Iterator<Item = String> {
    plan.steps.iter().flat_map(|step| {
        let urgent =
            step.notes.iter().filter(|one| WARNING_CODES.iter().chain(&DRIFT_CODES).any(|it| *it == one.code));
        urgent.map(move |one| printable(&format!("{} {}: {}", step.kind, step.name, format_note(one))))
    })
}

/// Why the run stops unless the caller allows it.
pub(super) fn mass_removal_error(plan: &ConfigurationPlan) -> Option<String> {
    let counts = plan.mass_removals.iter().map(|it| format!("{} of {} {} entries", it.removed, it.owned, it.kind));
    let counts = counts.reduce(|first, second| format!("{first} and {second}"))?;
    Some(format!("the plan disables or deletes {counts}: check the directory, or pass --allow-mass-removal"))
}

/// A problem with its file and line.
pub(super) fn format_problem(configuration: &Configuration, problem: &PlanProblem) -> String {
    let PlanProblem { index, kind, name, message, missing, .. } = problem;
    let mut field = rejection::problem_subject(problem);
    let mut advice = if field == SaveSettings::UNCONFIRMED { ", by passing --same-users" } else { "" }.to_owned();
    if let Some(missing) = missing {
        // Here, `field` is the kind of the missing object.
        let defined = configuration.objects.iter().filter(|it| it.kind == field).map(|it| it.name.as_str());
        advice = match closest_match(missing, defined) {
            _ if kind == "app" && missing == "everyone" => {
                "; to admit all users, write for = \"everyone\"".to_owned()
            }
            Some(meant) => format!("; did you mean {meant}?"),
            None => format!("; define it in [{field}s], or remove the reference"),
        };
        field = match (kind.as_str(), field) {
            ("user", _) => "groups",
            ("settings", _) => "two_factor_groups",
            (_, "group") => "for",
            (_, "user") => "denied",
            _ => field,
        };
    }
    printable(&match index.and_then(|index| configuration.locations.get(index)) {
        Some(location) => format!("{}: {kind} {name}: {message}{advice}", location.field_location(field)),
        None => format!("{kind} {name}, which the files no longer name: {message}"),
    })
}

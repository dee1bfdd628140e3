//! Prints the plan of an import, with one paragraph for all records that have the same notice.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};
use symbolon_api::bulk::BulkRequest;
use symbolon_api::import::{ImportCounts, ImportReport, Note};
use symbolon_import::keycloak::{ComparisonOutcome, Difference, RealmComparison};

use super::connection::RemoteNode;
use super::import_repair::RepairStep;
use super::show::{self, printable};
use crate::cli::Failure;

/// The outcome of an import that has nothing to write.
pub(super) const UNCHANGED_MESSAGE: &str = "nothing changed: there is nothing new to import";
/// The number of records that a paragraph names.
const MAX_LISTED_RECORDS: usize = 10;
/// The number of paragraphs of each kind.
const MAX_PARAGRAPHS: usize = 50;

/// The plan, as `--json` prints it.
#[derive(Default, Serialize)]
pub(super) struct ImportPlan {
    #[serde(flatten)]
    pub report: ImportReport,
    /// What the reader of the files left out or changed.
    pub notes: Vec<Note>,
    /// The Keycloak realm whose URLs the import turns on.
    pub realm_urls: Option<String>,
    /// What changes for each Keycloak client.
    #[serde(flatten)]
    pub comparison: Option<RealmComparison>,
    /// The edits of `--repair`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repairs: Vec<RepairStep>,
    /// Whether the plan was carried out.
    pub imported: bool,
    /// The changes to existing users.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub updates: Vec<BulkRequest>,
    /// The outcome of each update and invitation.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<Value>,
}

impl ImportPlan {
    pub(super) fn from_errors(errors: Vec<Note>) -> ImportPlan {
        ImportPlan { report: ImportReport { errors, ..ImportReport::default() }, ..ImportPlan::default() }
    }

    /// The failure that lists the plan's errors. With `--json`, the plan is printed as well.
    pub(super) fn report_failure(&self, node: &RemoteNode) -> Failure {
        if node.json
            && let Err(failure) = show::json(&json!(self))
        {
            return failure;
        }
        let errors = &self.report.errors;
        let line = |note: &Note| printable(&format!("{}: {}", note.location, note.message)) + "\n";
        let summary = match errors.len() {
            1 => "1 error".to_owned(),
            count if count >= ImportReport::MAX_ERRORS => format!("stopped after {count} errors"),
            count => format!("{count} errors"),
        };
        Failure::Failed(format!("{}{summary}; nothing was imported", errors.iter().map(line).collect::<String>()))
    }

    /// Prints the outcome, or with `--json` the whole plan.
    pub(super) fn print_outcome(&self, node: &RemoteNode, outcome: &str) -> Result<(), Failure> {
        if node.json { show::json(&json!(self)) } else { show::line(&printable(outcome)) }
    }

    pub(super) fn to_text(&self) -> String {
        let ImportReport { users, groups, apps, scopes, .. } = self.report;
        let mut text = "        CREATE  EXISTING  ALREADY IMPORTED  SKIPPED\n".to_owned();
        for (kind, counts) in [("users", users), ("groups", groups), ("apps", apps), ("scopes", scopes)] {
            let ImportCounts { created, existing, already_imported, skipped } = counts;
            if kind == "users" || counts != ImportCounts::default() {
                text += &format!("{kind:<6}{created:>8}{existing:>10}{already_imported:>18}{skipped:>9}\n");
            }
        }
        if !self.updates.is_empty() {
            text += &format!(
                "\nUsers to update: {}\n{}",
                self.updates.len(),
                super::bulk::describe_requests(&self.updates)
            );
        }
        if !self.repairs.is_empty() {
            let objects = BTreeSet::from_iter(self.repairs.iter().map(|step| &step.object));
            text += &format!("\nUsers, groups and apps to repair: {}\n", objects.len());
        }
        if let Some(realm) = &self.realm_urls {
            text += &format!("\nAll nodes will serve Keycloak's URLs and issuer for the realm {realm:?}.\n");
        }
        let mut notes = BTreeMap::<_, Vec<_>>::new();
        let apps = self.comparison.iter().flat_map(|comparison| &comparison.verdicts);
        let in_verdicts = BTreeSet::from_iter(
            apps.flat_map(|app| app.differences.iter().map(|it| (&app.location, it.to_string()))),
        );
        for note in self.notes.iter().filter(|note| !in_verdicts.contains(&(&note.location, note.message.clone()))) {
            notes.entry(note.message.as_str()).or_default().push(&*note.location);
        }
        let (summaries, mut repairs) =
            (Vec::from_iter(self.repairs.iter().map(RepairStep::summary)), BTreeMap::<_, Vec<_>>::new());
        for (step, summary) in self.repairs.iter().zip(&summaries) {
            repairs.entry(summary.as_str()).or_default().push(&*step.object);
        }
        text += &format_paragraphs(repairs, ", ", MAX_LISTED_RECORDS);
        text.extend(self.comparison.iter().map(format_app_differences));
        // No number of other notices may hide who receives a role.
        let is_role = |code: &str| ["administrator", "help_desk"].contains(&code);
        let roles = self.report.notices.iter().filter(|notice| is_role(&notice.code)).map(|notice| &*notice.message);
        let (mut notices, mut granted) = (self.report.grouped_notices(), BTreeMap::new());
        granted.extend(roles.filter_map(|message| notices.remove_entry(message)));
        text + &format_paragraphs(notes, "; ", MAX_LISTED_RECORDS)
            + &format_paragraphs(notices, ", ", MAX_LISTED_RECORDS)
            + &format_paragraphs(granted, ", ", usize::MAX)
            + "\n"
    }
}

/// Every app with all of its differences. Unlike other paragraphs, these are never shortened.
fn format_app_differences(comparison: &RealmComparison) -> String {
    let section = |heading: &str, differences: &[Difference]| {
        let lines = differences.iter().map(|difference| printable(&difference.to_string()));
        lines.fold(format!("\n{}\n", printable(heading)), |text, line| text + "  " + &line + "\n")
    };
    let apps = comparison.verdicts.iter().map(|app| {
        let verdict = match app.verdict {
            ComparisonOutcome::Unchanged => "unchanged",
            ComparisonOutcome::Changed if app.differences.iter().all(|it| it.claim.is_none()) => {
                "same claims, different settings"
            }
            ComparisonOutcome::Changed => "different claims",
            ComparisonOutcome::NotImported => "not imported",
        };
        section(&format!("App {}: {verdict}", app.client_id), &app.differences)
    });
    section("Differences from Keycloak in all apps:", &comparison.common_differences) + &String::from_iter(apps)
}

/// A paragraph for each message, with its first records. The most frequent messages come first.
fn format_paragraphs(messages: BTreeMap<&str, Vec<&str>>, separator: &str, max_named: usize) -> String {
    let mut messages = Vec::from_iter(messages);
    messages.sort_by_key(|(_, records)| std::cmp::Reverse(records.len()));
    let mut text = String::new();
    for (message, records) in messages.iter().take(MAX_PARAGRAPHS) {
        let (named, others) = records.split_at(records.len().min(max_named));
        let more = if others.is_empty() { String::new() } else { format!(" and {} more (see --json)", others.len()) };
        text += &format!("\n{}{more}:\n  {}\n", printable(&named.join(separator)), printable(message));
    }
    if messages.len() > MAX_PARAGRAPHS {
        text += &format!("\n{} more messages are listed with --json.\n", messages.len() - MAX_PARAGRAPHS);
    }
    text
}

#[cfg(test)]
mod tests {
    use symbolon_api::import::Notice;

    use super::*;

    #[test]
    fn equal_notices_share_a_paragraph_and_every_administrator_is_named() {
        let notice = |code: &str, name: String, message: String| Notice {
            code: code.into(),
            name,
            location: String::new(),
            message,
        };
        let equal = (0..1000).map(|n| notice("no_password", format!("user{n}"), "equal".into()));
        let distinct = (0..1000).map(|n| notice("needs_link", format!("other{n}"), format!("a reason {n}")));
        let admins = (0..30).map(|n| notice("administrator", format!("admin{n}"), "role".into()));
        let report = ImportReport { notices: equal.chain(distinct).chain(admins).collect(), ..Default::default() };
        let text = ImportPlan { report, ..ImportPlan::default() }.to_text();
        assert_eq!(text.matches("equal").count(), 1);
        assert!(text.contains("990") && text.contains("admin29") && text.lines().count() < 200, "{text}");
    }
}

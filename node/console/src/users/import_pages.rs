//! The preview and the result of a CSV import. Neither page contains a password or a hash.

use std::collections::BTreeMap;

use askama::Template;
use serde_json::Value;
use symbolon_api::bulk::BulkRequest;
use symbolon_api::import::{ImportReport, ImportedUser, Note};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_import::ParsedExport;
use symbolon_import::csv::{self, Column};

use super::super::frame::Frame;
use super::bulk_pages::InvitationOffer;
use super::wording::{console_message, console_note};

/// The number of users in the preview, and of names before a notice.
const MAX_PREVIEW_USERS: usize = 10;
/// The maximum number of a user's groups, and of columns in the preview.
const MAX_PREVIEW_NAMES: usize = 50;

#[derive(Template)]
#[template(path = "console/users/import-preview.html")]
pub(super) struct PreviewPage {
    frame: Frame,
    /// The header and the field name of each imported column.
    columns: Vec<(String, String)>,
    first_users: Vec<UserRow>,
    notes: Vec<Note>,
    /// What the administrator must confirm: the name of each side effect, and its first occurrence.
    pub(super) side_effects: BTreeMap<&'static str, String>,
    /// The state of the checkbox that verifies addresses; `None` if the file leaves no address undecided.
    trusts_email: Option<bool>,
    pub(super) report: ImportReport,
    /// The groups of the file that exist already, and that the users would join.
    pub(super) existing_groups: Vec<String>,
    /// The encrypted file, if there is something to confirm.
    pub(super) sealed: Option<String>,
    /// The encrypted comparison with the existing users, if they are to be updated.
    pub(super) sealed_plan: Option<String>,
    pub(super) updates: Vec<BulkRequest>,
}

struct UserRow {
    username: String,
    /// The display name and the email address.
    details: Vec<String>,
    groups: Vec<String>,
    is_disabled: bool,
    has_password: bool,
}

impl UserRow {
    fn from_user(user: &ImportedUser) -> UserRow {
        let claims = ["name", "email"].into_iter().filter_map(|claim| user.profile.get(claim));
        UserRow {
            username: user.name.clone(),
            details: claims.filter_map(Value::as_str).map(str::to_owned).collect(),
            groups: user.groups.iter().take(MAX_PREVIEW_NAMES).cloned().collect(),
            is_disabled: user.disabled,
            has_password: user.password.is_some() || user.password_hash.is_some(),
        }
    }
}

impl PreviewPage {
    pub(super) fn new(frame: Frame, columns: Vec<Column>) -> PreviewPage {
        let imported = columns.into_iter().filter_map(|column| Some((column.header, column.field?.to_string())));
        PreviewPage {
            frame,
            columns: imported.take(MAX_PREVIEW_NAMES).collect(),
            first_users: Vec::new(),
            notes: Vec::new(),
            side_effects: BTreeMap::new(),
            trusts_email: None,
            report: ImportReport::default(),
            existing_groups: Vec::new(),
            sealed: None,
            sealed_plan: None,
            updates: Vec::new(),
        }
    }

    pub(super) fn fill_from_source(&mut self, source: &ParsedExport, trusts_email: bool) {
        self.first_users = source.records.users.iter().take(MAX_PREVIEW_USERS).map(UserRow::from_user).collect();
        self.notes.clone_from(&source.notes);
        for (_, missing) in &source.side_effects {
            let describe = || self.frame.text.localize_sentence(&missing.consequence);
            self.side_effects.entry(missing.effect.name()).or_insert_with(describe);
        }
        self.trusts_email = source.email_warning().map(|_| trusts_email);
    }

    /// A note in the reader's language, after its row number.
    fn format_note(&self, note: &Note) -> SafeHtml<'_> {
        let message = console_note(&self.frame.text, note);
        match csv::row_number(&note.location) {
            Some(row) => self.frame.text.import.in_row(row, message),
            None => message,
        }
    }

    fn all_notes(&self) -> Vec<SafeHtml<'_>> {
        let mut notes: Vec<SafeHtml<'_>> = self.notes.iter().map(|note| self.format_note(note)).collect();
        notes.extend(notices(&self.frame, &self.report));
        notes
    }

    fn join_groups_label(&self) -> SafeHtml<'_> {
        self.frame.text.import.join(self.existing_groups.join(", "))
    }
}

#[derive(Template)]
#[template(path = "console/users/import-result.html")]
pub(super) struct ResultPage {
    pub(super) frame: Frame,
    pub(super) report: ImportReport,
    pub(super) offer: Option<InvitationOffer>,
}

impl ResultPage {
    fn all_notes(&self) -> Vec<SafeHtml<'_>> {
        notices(&self.frame, &self.report)
    }
}

/// Each distinct notice, after the first names that it applies to. Users without a password get invitations instead.
fn notices<'a>(frame: &'a Frame, report: &ImportReport) -> Vec<SafeHtml<'a>> {
    let line = |(message, names): (&str, Vec<&str>)| {
        let shown = SafeHtml::escape(&names[..names.len().min(MAX_PREVIEW_USERS)].join(", "));
        let more =
            (names.len() > MAX_PREVIEW_USERS).then(|| frame.text.people.more_groups(names.len() - MAX_PREVIEW_USERS));
        frame
            .text
            .import
            .about(SafeHtml::join([shown].into_iter().chain(more), " "), console_message(&frame.text, message))
    };
    let mut notices = report.grouped_notices();
    if let Some(notice) = report.notices.iter().find(|notice| notice.code == "no_password") {
        notices.remove(notice.message.as_str());
    }
    notices.into_iter().map(line).collect()
}

//! Imports users, groups, apps and scopes from another server, in batches.
//!
//! A batch is one write. Each record in it leaves an [`ImportMarker`], by which later imports from the same source
//! skip the record. Whatever cannot be imported stays closed, and the report has a [`Notice`] about it.

mod apps;
mod consistency;
mod credentials;
mod directory;
mod groups;
mod records;
mod report;
mod users;

pub use consistency::ConsistencyChecker;
pub use records::{AppRecord, GroupRecord, Options, PasskeyRecord, Records, Selection, TotpRecord, UserRecord};
pub use report::{Consequence, Counts, Notice, RecordError, Report};

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::compact::CollectTree;
use crate::config::MAX_IMPORT_BATCH;
use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::text::check_name;
use crate::state::{Collection, CollectionValue, ImportMarker, NameClaimError, NameCollision, View};

/// Writes a batch of records, or nothing if any of them has an error.
pub struct Import {
    /// The options, which are the same for all batches.
    pub options: Options,
    /// At most [`MAX_IMPORT_BATCH`] records.
    pub records: Records,
    /// Whether the import has other batches, which may list the groups and apps that this one names.
    pub is_partial: bool,
}

/// One pass over a batch, which collects its report and its changes.
struct ImportPass<'a> {
    on: &'a Context<'a>,
    options: &'a Options,
    /// Whether this is the plan of one batch of several, for which the earlier batches are not written yet.
    assumes_earlier_batches: bool,
    report: Report,
    changes: Vec<Change>,
    /// The outcome for each group of the source that this pass has seen.
    groups: BTreeMap<&'a str, groups::GroupTarget>,
    /// The groups that this batch creates.
    new_groups: BTreeSet<String>,
    /// The login names and account IDs of this batch's directory users.
    directory_users: BTreeSet<String>,
    /// The verified email addresses of the users that this batch creates.
    verified_addresses: BTreeSet<String>,
    /// The values of each `NameID` claim that the users of this batch have.
    name_ids: BTreeMap<String, BTreeSet<String>>,
}

/// The cause of a record's error, with its remedy.
struct RecordProblem(Message);

impl From<Invalid> for RecordProblem {
    fn from(invalid: Invalid) -> RecordProblem {
        RecordProblem(invalid.message())
    }
}

impl From<Refusal> for RecordProblem {
    fn from(refusal: Refusal) -> RecordProblem {
        RecordProblem(refusal.message())
    }
}

impl Import {
    /// What the write would do.
    ///
    /// # Errors
    /// If the source has no valid name, the batch is too large, or a required directory is not connected. Errors in
    /// records are in the report.
    pub fn plan(&self, on: &Context<'_>) -> Result<Report, Invalid> {
        Ok(self.run_pass(on, self.is_partial)?.report)
    }

    fn run_pass<'a>(&'a self, on: &'a Context<'a>, assumes_earlier_batches: bool) -> Result<ImportPass<'a>, Invalid> {
        let Import { options, records, is_partial } = self;
        check_name("source", &options.source)?;
        if options.directory {
            directory::connected_directory(on.state)?;
        }
        if records.count() > MAX_IMPORT_BATCH {
            return Err(Invalid::new("records", format!("must contain at most {MAX_IMPORT_BATCH} items")));
        }
        let mut consistency = ConsistencyChecker::new(options);
        consistency.add(records);
        let mut pass = ImportPass {
            on,
            options,
            assumes_earlier_batches,
            report: Report { errors: consistency.finish(!is_partial), ..Report::default() },
            changes: Vec::new(),
            groups: BTreeMap::new(),
            new_groups: BTreeSet::new(),
            directory_users: BTreeSet::new(),
            verified_addresses: BTreeSet::new(),
            name_ids: BTreeMap::new(),
        };
        // Users and apps refer to groups, and a user's denials must be written before the apps that they restrict.
        pass.add_scopes(records);
        pass.add_groups(&records.groups);
        pass.add_users(&records.users);
        pass.add_apps(&records.apps);
        pass.report.has_changes = !pass.changes.is_empty();
        Ok(pass)
    }
}

impl Decision for Import {
    type Value = Report;
    type Fault = Refusal;

    const NAME: &'static str = "import";

    fn subject(&self) -> String {
        self.options.source.clone()
    }

    /// The names of the users, groups and apps that the batch writes.
    fn details(&self, before: &View) -> AuditDetails {
        let Import { options, records, .. } = self;
        let is_new = |kind, name: &str| !options.was_imported(before, kind, name);
        let groups = records.groups.iter().map(|group| &group.name);
        let groups = groups.filter(|name| !options.groups.skip.contains(*name) && is_new(groups::MARKER_KIND, name));
        let apps = records.apps.iter().map(|app| &app.client_id);
        let apps = apps.filter(|id| !options.apps.skip.contains(*id) && is_new(apps::MARKER_KIND, id));
        let closed = records.apps.iter().filter_map(|app| apps::closed_substitute(before, options, app));
        let apps = apps.map(|id| options.apps.local_name(id).to_owned()).chain(closed.map(|(id, _)| id));
        let lists = [
            ("users", records.users.iter().filter_map(|user| users::new_login_name(before, options, user)).collect()),
            ("groups", groups.map(|name| options.groups.local_name(name).to_owned()).collect()),
            ("apps", apps.collect::<Vec<_>>()),
        ];
        let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
        let mut details: AuditDetails = lists.map(|(key, names)| (key.to_owned(), json!(names))).collect_tree();
        details.extend(options.administrators.then(|| ("administrators".to_owned(), json!(true))));
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Report> {
        let ImportPass { report, changes, .. } = self.run_pass(on, false)?;
        if let Some(RecordError { location, message, reason }) = report.errors.first() {
            // The location takes the place of the field, so translating by ID would omit the record's own field.
            let reason = reason.clone().filter(|reason| reason.field.is_none());
            return Err(Invalid { reason, ..Invalid::new(location.clone(), message.clone()) }.into());
        }
        if !report.unhashed.is_empty() {
            return Err(Invalid::new("password", "the cluster's data changed during the import: run it again").into());
        }
        Ok((report, changes))
    }
}

impl Options {
    fn marker_id(&self, kind: &str, identity: &str) -> String {
        ImportMarker::id(&self.source, kind, identity)
    }

    /// Whether a record was imported. A marker counts even if this build cannot read it.
    fn was_imported(&self, state: &View, kind: &str, identity: &str) -> bool {
        state.value(ImportMarker::COLLECTION, &self.marker_id(kind, identity)).is_some()
    }

    /// Whether an imported group or app was deleted, even if another one has its name now.
    fn was_deleted(&self, state: &View, collection: Collection, kind: &str, name: &str) -> bool {
        let marker = state.get::<ImportMarker>(&self.marker_id(kind, name));
        marker
            .is_some_and(|it| it.key.as_ref().is_some_and(|key| state.deletion_count(collection, key) > it.deletions))
    }

    /// The name that an imported group or app received.
    fn imported_name<'a>(&self, state: &'a View, kind: &str, name: &str) -> Option<&'a str> {
        state.get::<ImportMarker>(&self.marker_id(kind, name))?.key.as_deref()
    }
}

impl ImportPass<'_> {
    fn mark_imported(&mut self, kind: &str, identity: &str, marker: &ImportMarker) -> Result<(), RecordProblem> {
        self.changes.push(Change::put(self.options.marker_id(kind, identity), marker)?);
        Ok(())
    }

    /// The marker for a group or an app.
    fn marker_for(&self, collection: Collection, key: &str) -> ImportMarker {
        let deletions = self.on.state.deletion_count(collection, key);
        ImportMarker { key: Some(key.to_owned()), deletions, ..ImportMarker::default() }
    }

    /// Reports a record's error, if it has one. `name` is the location of a record that has none.
    fn report_if_failed(&mut self, location: &str, name: &str, outcome: Result<(), RecordProblem>) {
        if let Err(RecordProblem(message)) = outcome {
            let location = if location.is_empty() { name } else { location }.to_owned();
            self.report.errors.push(RecordError::new(location, message));
        }
    }

    fn add_notices(&mut self, location: &str, name: &str, consequences: Vec<Consequence>) {
        let notice = |consequence| Notice { name: name.to_owned(), location: location.to_owned(), consequence };
        self.report.notices.extend(consequences.into_iter().map(notice));
    }
}

impl From<NameClaimError> for RecordProblem {
    fn from(fault: NameClaimError) -> RecordProblem {
        match fault {
            NameClaimError::Taken(namespace, name) => name_taken_error(namespace.noun(), &name),
            NameClaimError::Collision(NameCollision::Group(key)) => name_taken_error(groups::MARKER_KIND, &key),
            NameClaimError::Collision(NameCollision::Address(name)) => RecordProblem(Message::new(
                "import_username_is_address",
                "the username {name:?} is another user's verified email address: choose another name with \
                 --map-user OLD=NEW, or leave it out with --skip-user",
                &[&name],
            )),
            NameClaimError::Collision(other @ NameCollision::UnlinkedUser(_)) => RecordProblem(other.message()),
            NameClaimError::Invalid(invalid) => invalid.into(),
            reused @ NameClaimError::Reused(..) => Refusal::from(reused).into(),
        }
    }
}

/// The error for a name that is taken.
fn name_taken_error(what: &str, name: &str) -> RecordProblem {
    RecordProblem(Message::new(
        "import_name_taken",
        "the {what} {name:?} already exists here: choose another name with --map-{kind} OLD=NEW, or \
         leave it out with --skip-{option}",
        &[&what, &name, &what, &what],
    ))
}

/// Refuses a mapping that contradicts an earlier import, because it would have no effect.
fn check_mapping_unchanged(kind: &str, mapped: Option<&str>, earlier: Option<&str>) -> Result<(), RecordProblem> {
    match mapped.zip(earlier).filter(|(mapped, earlier)| mapped != earlier) {
        Some((_, earlier)) => Err(RecordProblem(Message::new(
            "import_mapping_differs",
            "already imported as {name:?}: remove its --map-{kind} option",
            &[&earlier, &kind],
        ))),
        None => Ok(()),
    }
}

fn subject_in_use(subject: &str) -> RecordProblem {
    RecordProblem(Message::new(
        "import_subject_in_use",
        "a user has or had the subject identifier {name:?}: skip this record",
        &[&subject],
    ))
}

//! Checks the records of an import against each other. This needs no state, so a client that splits an import into
//! batches runs it over all of them, and the node runs it over each one.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use super::{Options, RecordError, Records, Selection, UserRecord, subject_in_use};
use crate::compact::CollectTree;
use crate::config::MAX_IMPORT_SHARED_EMAIL;
use crate::fault::Message;
use crate::state::SubjectOwner;
use crate::state::name::normalize_name;

/// Values that must be unique, each with the location of its first record.
type FirstLocations = BTreeMap<String, String>;

/// Finds duplicates, references to records that are not listed, and options that match no record.
pub struct ConsistencyChecker<'a> {
    options: &'a Options,
    errors: Vec<RecordError>,
    scopes: BTreeSet<String>,
    users: NameIndex,
    groups: NameIndex,
    apps: NameIndex,
    subjects: FirstLocations,
    passkeys: FirstLocations,
    /// The number of users with each email address.
    emails: BTreeMap<String, usize>,
}

/// The names of the records of one kind.
#[derive(Default)]
struct NameIndex {
    /// The names in the source, as the options spell them.
    source_names: FirstLocations,
    /// The names here.
    local_names: FirstLocations,
    /// The names that other records refer to.
    referenced_names: FirstLocations,
}

/// Adds a value. If it is not new, returns the location of its first record.
fn earlier_location<'a>(seen: &'a mut FirstLocations, value: String, location: &str) -> Option<&'a str> {
    match seen.entry(value) {
        Entry::Occupied(first) => Some(first.into_mut()),
        Entry::Vacant(new) => {
            new.insert(location.to_owned());
            None
        }
    }
}

fn duplicate_error(kind: &str, name: &str, first: &str) -> Message {
    Message::new(
        "import_duplicate",
        "the {what} {name:?} also occurs in {first}: remove or rename one of the two records",
        &[&kind, &name, &first],
    )
}

impl NameIndex {
    /// Adds a record by its name in the source, and by its name here unless it is skipped.
    fn add_record(&mut self, kind: &str, name: &str, local_name: Option<String>, location: &str) -> Option<Message> {
        if let Some(first) = earlier_location(&mut self.source_names, name.to_owned(), location) {
            return local_name.map(|_| duplicate_error(kind, name, first));
        }
        let local_name = local_name?;
        earlier_location(&mut self.local_names, local_name.clone(), location)
            .map(|first| duplicate_error(kind, &local_name, first))
    }

    fn add_references<'a>(&mut self, names: impl IntoIterator<Item = &'a String>, location: &str) {
        for name in names {
            if !self.referenced_names.contains_key(name) {
                self.referenced_names.insert(name.clone(), location.to_owned());
            }
        }
    }

    /// The references and options that name no listed record.
    fn unresolved_name_errors(&self, kind: &str, selection: &Selection) -> Vec<RecordError> {
        let references = self.referenced_names.iter().map(|(name, location)| (name, location.clone()));
        let mapped = selection.map.keys().map(|name| (name, format!("--map-{kind}")));
        let skipped = selection.skip.iter().map(|name| (name, format!("--skip-{kind}")));
        let all = references.chain(mapped).chain(skipped).filter(|(name, _)| !self.source_names.contains_key(*name));
        let message = |name: &str| {
            Message::new(
                "import_unlisted",
                "the import contains no {what} {name:?}: check the spelling",
                &[&kind, &name],
            )
        };
        all.map(|(name, location)| RecordError::new(location, message(name))).collect()
    }
}

impl<'a> ConsistencyChecker<'a> {
    /// A check that has seen no records yet.
    pub fn new(options: &'a Options) -> ConsistencyChecker<'a> {
        ConsistencyChecker {
            options,
            errors: Vec::new(),
            scopes: BTreeSet::new(),
            users: NameIndex::default(),
            groups: NameIndex::default(),
            apps: NameIndex::default(),
            subjects: FirstLocations::new(),
            passkeys: FirstLocations::new(),
            emails: BTreeMap::new(),
        }
    }

    /// Checks a batch against itself and the earlier ones.
    pub fn add(&mut self, records: &Records) {
        let Options { groups, apps, .. } = self.options;
        for (name, _) in &records.scopes {
            let error = (!self.scopes.insert(name.clone())).then(|| duplicate_error("scope", name, "scopes"));
            self.report_error("scopes", error);
        }
        for group in &records.groups {
            let (name, location) = (&group.name, &group.location);
            let local_name = (!groups.skip.contains(name)).then(|| groups.local_name(name).to_owned());
            // Groups that are all mapped to one name are merged.
            let is_unmapped = |name: &String| !groups.map.contains_key(name) && !groups.skip.contains(name);
            let clashes =
                |local_name: &String| is_unmapped(local_name) && self.groups.source_names.contains_key(local_name);
            if let Some(merged) = local_name.as_ref().filter(|local_name| !is_unmapped(name) && !clashes(local_name))
            {
                self.groups.local_names.remove(merged);
            }
            let error = self.groups.add_record("group", name, local_name, location);
            self.report_error(location, error);
        }
        records.users.iter().for_each(|user| self.add_user(user));
        for app in &records.apps {
            let local_name =
                (!apps.skip.contains(&app.client_id)).then(|| apps.local_name(&app.client_id).to_owned());
            if local_name.is_some() {
                self.groups.add_references(app.groups.iter().flatten(), &app.location);
            }
            let error = self.apps.add_record("app", &app.client_id, local_name, &app.location);
            self.report_error(&app.location, error);
        }
    }

    fn add_user(&mut self, user: &UserRecord) {
        let location = &user.location;
        let local_name = self.options.username(&user.name).map(normalize_name);
        let is_skipped = local_name.is_none();
        let error = self.users.add_record("user", &self.options.user_key(&user.name), local_name, location);
        self.report_error(location, error);
        if is_skipped {
            return;
        }
        self.groups.add_references(&user.groups, location);
        self.apps.add_references(user.denied_apps.iter().chain(user.app_subjects.keys()), location);
        let subjects = user.sub.iter().chain(user.app_subjects.values()).map(|sub| SubjectOwner::id(sub));
        for sub in subjects.collect_tree::<BTreeSet<_>>() {
            let first = earlier_location(&mut self.subjects, sub.clone(), location);
            let error = first.map(|first| {
                Message::new(
                    "import_duplicate_subject",
                    "the subject identifier {name:?} also occurs in {first}: skip one user with --skip-user",
                    &[&sub, &first],
                )
            });
            self.report_error(location, error);
        }
        for passkey in &user.passkeys {
            // Base64 padding is ignored, so that both spellings of a credential ID match.
            let first = earlier_location(
                &mut self.passkeys,
                passkey.credential_id.trim_end_matches('=').to_owned(),
                location,
            );
            let error = first.map(|first| {
                Message::new(
                    "import_duplicate_passkey",
                    "a passkey also occurs in {first}: remove one of the two",
                    &[&first],
                )
            });
            self.report_error(location, error);
        }
        let Some(email) = user.profile["email"].as_str() else { return };
        let count = self.emails.entry(normalize_name(email)).or_default();
        *count += 1;
        // Testing for equality reports each address only once.
        let error = (*count == MAX_IMPORT_SHARED_EMAIL + 1).then(|| {
            Message::new(
                "import_email_too_common",
                "more than {count} users have the email address {address:?}: remove it from them",
                &[&MAX_IMPORT_SHARED_EMAIL, &email],
            )
        });
        self.report_error(location, error);
    }

    fn report_error(&mut self, location: &str, error: Option<Message>) {
        self.errors.extend(error.map(|message| RecordError::new(location.to_owned(), message)));
    }

    /// All errors. `is_complete` means that the import has no further batches.
    pub fn finish(mut self, is_complete: bool) -> Vec<RecordError> {
        // The token that an app obtains for itself has the client ID as its subject.
        for (id, location) in &self.apps.local_names {
            if self.subjects.contains_key(&SubjectOwner::id(id)) {
                self.errors.push(RecordError::new(location.clone(), subject_in_use(id).0));
            }
        }
        if is_complete {
            self.errors.extend(self.users.unresolved_name_errors("user", &self.options.users));
            self.errors.extend(self.groups.unresolved_name_errors("group", &self.options.groups));
            self.errors.extend(self.apps.unresolved_name_errors("app", &self.options.apps));
        }
        self.errors
    }
}

//! Splits an import into the batches that the admin API accepts, and converts between the API's types and the core's.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use symbolon_api::import::{
    ImportCounts, ImportOptions, ImportReport, ImportRequest, ImportedApp, ImportedPasskey, ImportedUser, Note,
    Notice, Records,
};
use symbolon_core::admin::import::{
    self, AppRecord, Consequence, ConsistencyChecker, Counts, GroupRecord, Import, Options, PasskeyRecord,
    RecordError, Report, Selection, TotpRecord, UserRecord,
};
use symbolon_core::config::MAX_IMPORT_BATCH;
use symbolon_core::state::name::normalize_name;
use zeroize::Zeroizing;

use crate::middleware::error::to_api_reason;

/// The maximum size of a request.
pub(super) const MAX_BODY_BYTES: usize = 1 << 20;
/// The maximum number of plain passwords in a request.
pub(super) const MAX_PLAIN_PASSWORDS: usize = 50;
/// The number of plain passwords that fills a batch. A timeout discards the whole batch, so even a slow host must
/// hash them before a client or a proxy gives up.
const PASSWORDS_PER_BATCH: usize = 10;

/// Fills batches in order.
struct BatchSplitter {
    /// A request without records.
    empty_batch: ImportRequest,
    /// The size that the records of a batch may have, as JSON.
    room_bytes: usize,
    batches: Vec<ImportRequest>,
    /// The number of records and plain passwords in the last batch, and its size.
    records: usize,
    passwords: usize,
    bytes: usize,
    errors: Vec<Note>,
}

fn json_bytes(value: &impl Serialize) -> usize {
    serde_json::to_vec(value).map_or(usize::MAX, |json| Zeroizing::new(json).len())
}

impl BatchSplitter {
    /// The batch that has room for this record.
    fn batch_for(&mut self, record: &impl Serialize, location: &str, has_password: bool) -> &mut Records {
        // The extra byte is the comma between records.
        let (bytes, passwords) = (json_bytes(record).saturating_add(1), usize::from(has_password));
        if bytes > self.room_bytes {
            let message = "the record and the options exceed the request limit of 1 MiB: shorten them".to_owned();
            self.errors.push(Note { location: location.to_owned(), message, reason: None });
        }
        let is_full = self.records == MAX_IMPORT_BATCH
            || self.passwords + passwords > PASSWORDS_PER_BATCH
            || self.bytes.saturating_add(bytes) > self.room_bytes;
        // After an error no batch is sent, and copies of oversized options could exhaust the memory.
        if is_full && self.errors.is_empty() {
            self.batches.push(self.empty_batch.clone());
            (self.records, self.passwords, self.bytes) = (0, 0, 0);
        }
        (self.records, self.passwords) = (self.records + 1, self.passwords + passwords);
        self.bytes = self.bytes.saturating_add(bytes);
        let last = self.batches.len() - 1;
        &mut self.batches[last].records
    }
}

/// Splits an import into requests, which must be written in this order.
///
/// # Errors
/// The first errors that need no cluster to be found: duplicates, missing records, and options without effect.
pub fn split_import(mut records: Records, options: &ImportOptions) -> Result<Vec<ImportRequest>, Vec<Note>> {
    // Users with adjacent names share database pages, so a sorted batch rewrites far fewer of them. A small import
    // gains nothing, and its plan is easier to read in the order of the file.
    if records.users.len() > MAX_IMPORT_BATCH {
        records.users.sort_by_cached_key(|user| normalize_name(&user.name));
    }

    let empty = ImportRequest { options: options.clone(), records: Records::default(), partial: true };
    let (room_bytes, batches) = (MAX_BODY_BYTES.saturating_sub(json_bytes(&empty)), vec![empty.clone()]);
    let mut splitter = BatchSplitter {
        empty_batch: empty,
        room_bytes,
        batches,
        records: 0,
        passwords: 0,
        bytes: 0,
        errors: Vec::new(),
    };
    // Batches are written in order: groups before their members, and users' denials before the apps that they
    // restrict.
    for scope in records.scopes {
        splitter.batch_for(&scope, &scope.name, false).scopes.push(scope);
    }
    for group in records.groups {
        splitter.batch_for(&group, &group.location, false).groups.push(group);
    }
    for user in records.users {
        splitter.batch_for(&user, &user.location, user.password.is_some()).users.push(user);
    }
    for app in records.apps {
        splitter.batch_for(&app, &app.location, false).apps.push(app);
    }
    let (BatchSplitter { batches, mut errors, .. }, options) = (splitter, to_core_options(options.clone()));
    let mut consistency = ConsistencyChecker::new(&options);
    batches.iter().for_each(|batch| consistency.add(&to_core_records(batch.records.clone())));
    errors.extend(consistency.finish(true).into_iter().map(to_api_note));
    errors.truncate(ImportReport::MAX_ERRORS);
    if errors.is_empty() { Ok(batches) } else { Err(errors) }
}

/// Adds a notice for every user who shares an email address with another user of the import. The plan of one batch
/// cannot find them all, because the other batches are not written yet.
pub fn report_shared_emails(batches: &[ImportRequest], report: &mut ImportReport) {
    let Some(first) = batches.first().filter(|_| report.users.created > 0) else { return };
    let options = to_core_options(first.options.clone());
    let mut by_address = BTreeMap::<_, Vec<_>>::new();
    for user in batches.iter().flat_map(|batch| &batch.records.users) {
        let email = user.profile.get("email").and_then(|email| email.as_str());
        if let Some((email, name)) = email.zip(options.username(&user.name)) {
            by_address.entry(normalize_name(email)).or_default().push((name, &user.location));
        }
    }
    let (code, message) = (Consequence::SharedEmail.code(), Consequence::SharedEmail.to_string());
    let reported: BTreeSet<String> =
        report.notices.iter().filter(|notice| notice.code == code).map(|notice| notice.name.clone()).collect();
    for (name, location) in by_address.into_values().filter(|users| users.len() > 1).flatten() {
        let name = normalize_name(name);
        if !reported.contains(&name) {
            let (code, location, message) = (code.to_owned(), location.clone(), message.clone());
            report.notices.push(Notice { code, name, location, message });
        }
    }
}

pub(super) fn to_core_import(ImportRequest { options, records, partial }: ImportRequest) -> Import {
    Import { options: to_core_options(options), records: to_core_records(records), is_partial: partial }
}

fn to_core_options(options: ImportOptions) -> Options {
    Options {
        source: options.source,
        administrators: options.administrators,
        directory: options.directory,
        users: Selection { map: options.map_users, skip: options.skip_users },
        groups: Selection { map: options.map_groups, skip: options.skip_groups },
        apps: Selection { map: options.map_apps, skip: options.skip_apps },
    }
}

fn to_core_records(Records { scopes, groups, apps, users }: Records) -> import::Records {
    let groups = groups.into_iter();
    import::Records {
        scope_claims: scopes.iter().map(|scope| (scope.name.clone(), scope.claim_mappings.clone().into())).collect(),
        scopes: scopes.into_iter().map(|scope| (scope.name, scope.description)).collect(),
        groups: groups
            .map(|group| GroupRecord { location: group.location, name: group.name, profile: group.profile.into() })
            .collect(),
        users: users.into_iter().map(to_user_record).collect(),
        apps: apps.into_iter().map(to_app_record).collect(),
    }
}

fn to_user_record(user: ImportedUser) -> UserRecord {
    UserRecord {
        location: user.location,
        name: user.name,
        sub: user.sub,
        app_subjects: user.app_subjects,
        profile: user.profile.into(),
        groups: user.groups,
        disabled: user.disabled,
        administrator: user.administrator,
        password: user.password,
        own_hash: None,
        directory_account: None,
        password_hash: user.password_hash,
        totp: user.totp.map(|totp| TotpRecord {
            secret: totp.secret,
            algorithm: totp.algorithm,
            digits: totp.digits,
            period_s: totp.period,
        }),
        passkeys: user.passkeys.into_iter().map(to_passkey_record).collect(),
        needs_link: user.needs_link,
        denied_apps: user.denied_apps,
    }
}

fn to_passkey_record(passkey: ImportedPasskey) -> PasskeyRecord {
    let ImportedPasskey { name, credential_id, public_key, user_handle, rp_id, second_factor, synced } = passkey;
    PasskeyRecord { name, credential_id, public_key, user_handle, rp_id, second_factor, synced }
}

fn to_app_record(app: ImportedApp) -> AppRecord {
    AppRecord {
        location: app.location,
        client_id: app.client_id,
        profile: app.profile.into(),
        secret: app.secret,
        secret_hash: app.secret_hash,
        groups: (!app.everyone).then_some(app.groups),
        second_factor: app.second_factor,
        wildcard_app: app.wildcard_app,
    }
}

fn to_api_note(RecordError { location, message, reason }: RecordError) -> Note {
    Note { location, message, reason: reason.as_deref().and_then(to_api_reason).map(Box::new) }
}

pub(super) fn to_api_report(report: Report) -> ImportReport {
    let counts = |Counts { created, existing, already_imported, skipped }| ImportCounts {
        created,
        existing,
        already_imported,
        skipped,
    };
    let notice = |import::Notice { name, location, consequence }| Notice {
        code: consequence.code().to_owned(),
        name,
        location,
        message: consequence.to_string(),
    };
    ImportReport {
        users: counts(report.users),
        groups: counts(report.groups),
        apps: counts(report.apps),
        scopes: counts(report.scopes),
        has_changes: report.has_changes,
        errors: report.errors.into_iter().take(ImportReport::MAX_ERRORS).map(to_api_note).collect(),
        notices: report.notices.into_iter().map(notice).collect(),
        joinable_groups: report.joinable_groups,
    }
}

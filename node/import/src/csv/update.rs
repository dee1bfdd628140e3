//! Divides a file into updates of existing users, and records to import.

use std::collections::BTreeSet;

use symbolon_api::bulk::{BulkRequest, PlannedRow, UpdateRow};
use symbolon_api::import::{ImportOptions, ImportedUser, Note, Records};

use super::{Column, Field};
use crate::{MAX_ERRORS, note_at};

/// What one file states about each of its users, without credentials.
pub fn update_rows(records: &Records, columns: &[Column], options: &ImportOptions) -> Vec<UpdateRow> {
    let has = |field: Field| columns.iter().any(|column| column.field.as_ref() == Some(&field));
    let (has_name, has_groups) = (has(Field::Profile("name")), has(Field::Groups));
    let mapped = |group: &String| options.map_groups.get(group).unwrap_or(group).clone();
    let row = |user: &ImportedUser| {
        let mut profile = user.profile.clone();
        // The reader derives a display name, which must not replace a chosen one.
        profile.retain(|field, _| has_name || field != "name");
        let groups = has_groups.then(|| user.groups.iter().map(mapped).collect());
        UpdateRow { name: user.name.clone(), sub: user.sub.clone(), profile, groups, disabled: user.disabled }
    };
    records.users.iter().map(row).collect()
}

/// Removes the existing users from `records`, with the existing groups that only they name, and returns their updates.
///
/// # Errors
/// The rows that cannot be applied.
pub fn take_updates(
    records: &mut Records,
    plan: Vec<PlannedRow>,
    options: &ImportOptions,
) -> Result<Vec<BulkRequest>, Vec<Note>> {
    let (mut requests, mut errors, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    let mut needed: BTreeSet<String> = options.map_groups.keys().cloned().collect();
    for (user, row) in std::mem::take(&mut records.users).into_iter().zip(plan) {
        let Some(username) = row.username else {
            needed.extend(user.groups.iter().cloned());
            records.users.push(user);
            continue;
        };
        if !seen.insert(username) {
            errors.push(note_at(&user.location, "an earlier row refers to the same user: remove one of the rows"));
        }
        let reason = row.reason.map(Box::new);
        errors.extend(row.error.map(|message| Note { reason, ..note_at(&user.location, message) }));
        needed.extend(row.new_groups);
        requests.extend(row.request);
    }
    records.groups.retain(|group| needed.contains(&group.name));
    errors.truncate(MAX_ERRORS);
    if errors.is_empty() { Ok(requests) } else { Err(errors) }
}

//! Distributes the content of a large change over several audit entries.

use std::mem::{replace, take};

use serde_json::{Value as Json, json};

use super::values::{bounded, json_bytes};
use crate::state::View;
use crate::wire::audit::{AuditEntry, FieldChange, MAX_ENTRY_BYTES, shorten};

/// Room for the names of the lists, the entry's ID and position, and the fields that peers add to their copies.
const RESERVED_BYTES: usize = 512;

/// Fills entries up to [`MAX_ENTRY_BYTES`].
pub(super) struct Splitter<'a> {
    /// The states before and after the change.
    views: [&'a View; 2],
    /// The fields that every part repeats.
    header: AuditEntry,
    full: Vec<AuditEntry>,
    current: AuditEntry,
    /// An upper bound on the size of `current`.
    bytes: usize,
    /// The users that were last added to `current`. The cells of one user usually follow each other.
    latest_users: Vec<&'a str>,
}

impl<'a> Splitter<'a> {
    pub(super) fn new(mut header: AuditEntry, views: [&'a View; 2]) -> Splitter<'a> {
        let (entries, details, new) = (take(&mut header.entries), take(&mut header.details), take(&mut header.new));
        header.subject = shorten(header.subject);
        let (current, bytes) = (AuditEntry { new, ..header.clone() }, json_bytes(&header));
        let mut splitter = Splitter { views, header, full: Vec::new(), current, bytes, latest_users: Vec::new() };
        for name in entries {
            splitter.with_room(json_bytes(&name)).entries.push(name);
        }
        details.into_iter().for_each(|(key, value)| splitter.add_detail(key, value));
        splitter
    }

    fn add_detail(&mut self, key: String, value: Json) {
        match value {
            Json::Array(items) if !items.is_empty() => {
                for item in items.into_iter().map(bounded) {
                    let details = &mut self.with_room(json_bytes(&(&key, &item))).details;
                    if let Json::Array(list) = details.entry(key.as_str()).or_insert(json!([])) {
                        list.push(item);
                    }
                }
            }
            value => {
                let value = bounded(value);
                self.with_room(json_bytes(&(&key, &value))).details.insert(key, value);
            }
        }
    }

    /// Adds a change and the users whom it affects to the same entry.
    pub(super) fn add(&mut self, users: &[&'a str], change: Option<FieldChange>) {
        let mut bytes = change.as_ref().map_or(0, json_bytes);
        let is_listed = users.iter().all(|user| self.latest_users.contains(user));
        if is_listed && change.is_none() {
            return;
        }
        if is_listed && self.has_room(bytes) {
            return self.with_room(bytes).changes.extend(change);
        }
        let mut named = AuditEntry::default();
        for view in self.views {
            users.iter().for_each(|user| named.add_user(view, user));
        }
        bytes += json_bytes(&(&named.subs, &named.users));
        let entry = self.with_room(bytes);
        entry.changes.extend(change);
        for (list, mut items) in [(&mut entry.subs, named.subs), (&mut entry.users, named.users)] {
            items.retain(|item| !list.contains(item));
            list.extend(items);
        }
        self.latest_users = users.to_vec();
    }

    fn has_room(&self, bytes: usize) -> bool {
        self.bytes + bytes + RESERVED_BYTES < MAX_ENTRY_BYTES
    }

    /// The entry that has room for an item of this size, and a comma.
    fn with_room(&mut self, bytes: usize) -> &mut AuditEntry {
        if !self.has_room(bytes) {
            self.full.push(replace(&mut self.current, self.header.clone()));
            (self.bytes, self.latest_users) = (json_bytes(&self.header), Vec::new());
        }
        self.bytes += bytes + 1;
        &mut self.current
    }

    pub(super) fn finish(self) -> Vec<AuditEntry> {
        let (count, mut parts) = (self.full.len() + 1, self.full);
        parts.push(self.current);
        for (index, entry) in parts.iter_mut().enumerate().filter(|_| count > 1) {
            (entry.part, entry.parts) = (Some(index + 1), Some(count));
        }
        parts
    }
}

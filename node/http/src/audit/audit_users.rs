//! Resolves a typed name to the names under which the audit log records that user.

use std::collections::BTreeSet;

use symbolon_base::ports::{AuditSearch, SearchableEntry};
use symbolon_core::state::Sub;
use symbolon_core::state::name::normalize_name;

use super::cluster_audit::AuditRequest;
use crate::app::App;

/// The maximum number of entries that are read to find the previous owners of a name or an address.
const MAX_RENAMES: usize = 100;

impl AuditRequest {
    /// Extends the subject and the actor to the users whom they name, and restricts the search to `user`.
    pub async fn with_users(mut self, app: &App, user: Option<&str>) -> AuditRequest {
        for input in [self.subject.clone(), self.also.clone()].into_iter().flatten() {
            self.subject_users.extend(recorded_names(app, &input, &mut self.accounts).await);
        }
        if let Some(actor) = self.actor.as_deref().filter(|actor| *actor != "operator") {
            self.actor_users =
                recorded_names(app, actor.strip_prefix("user ").unwrap_or(actor), &mut self.accounts).await;
        }
        if let Some(user) = user {
            self.users = recorded_names(app, user, &mut self.accounts).await;
        }
        self
    }
}

/// The typed text, and the original name of each user who has had it. Another account may have reused an original name,
/// so this also adds to [`AuditSearch::accounts`].
async fn recorded_names(app: &App, input: &str, accounts: &mut Vec<(String, String)>) -> Vec<String> {
    let alias = normalize_name(input);
    // The names that match every account, and those that match one.
    let (mut names, mut owners) = (BTreeSet::from([input.to_owned()]), BTreeSet::new());
    let key = app.handle.view().find_user(input).map_or_else(|| alias.clone(), |key| key.to_string());
    match app.handle.view().get::<Sub>(&key).filter(|_| normalize_name(&key) != alias) {
        Some(sub) => owners.insert((key, sub.to_string())),
        None => names.insert(key),
    };
    let mut unidentified = Vec::new();
    // The aliases and the profile of a deleted user remain only in the log.
    for json in read_entries(app, AuditSearch { alias: Some(alias.clone()), ..AuditSearch::default() }).await {
        let entry = SearchableEntry::parse(&json);
        for (key, _) in entry.renames().filter(|(_, name)| *name == alias) {
            let subs = entry.subs_of(key);
            // A peer's receipt has no identifiers, but the entry for the same rename may have them.
            owners.extend(subs.iter().map(|sub| (key.to_owned(), (*sub).to_owned())));
            unidentified.extend(subs.is_empty().then(|| key.to_owned()));
        }
    }
    if input.contains(['@', ' ']) {
        for json in read_entries(
            app,
            AuditSearch { subject: Some(input.to_owned()), also: Some(alias), ..AuditSearch::default() },
        )
        .await
        {
            let entry = SearchableEntry::parse(&json);
            owners.extend(entry.deleted_users(input).into_iter().map(|(key, sub)| (key.to_owned(), sub.to_owned())));
        }
    }
    owners.retain(|(key, _)| !names.contains(key));
    names.extend(owners.iter().map(|(key, _)| key.clone()).chain(unidentified));
    accounts.extend(owners);
    names.into_iter().collect()
}

/// If the log is unreadable, the search itself reports that.
async fn read_entries(app: &App, search: AuditSearch) -> Vec<Vec<u8>> {
    let rows = app.read_audit_log(move |storage| storage.past(&AuditSearch { limit: MAX_RENAMES, ..search })).await;
    rows.unwrap_or_default().into_iter().map(|(_, _, json)| json).collect()
}

//! Resolves a typed name to the names under which the audit log records that user.

use std::collections::BTreeSet;

use symbolon_core::state::name::form;

use super::trails::TrailRequest;
use crate::http::App;
use crate::runtime::ports::{Past, SearchedLine};

/// The most entries that are read to find the former owners of an alias.
const MAX_RENAMES: usize = 100;

impl TrailRequest {
    /// Extends the subject and the actor to the users whom they name, and restricts the search to `user`.
    pub(in crate::http) async fn with_users(mut self, app: &App, user: Option<&str>) -> TrailRequest {
        for typed in [self.subject.clone(), self.also.clone()].into_iter().flatten() {
            self.subject_users.extend(recorded_names(app, &typed).await);
        }
        if let Some(actor) = self.actor.as_deref().filter(|actor| *actor != "operator") {
            self.actor_users = recorded_names(app, actor.strip_prefix("user ").unwrap_or(actor)).await;
        }
        if let Some(user) = user {
            self.users = recorded_names(app, user).await;
        }
        self
    }
}

/// The typed text, and the original name of each user who has had it as a name.
async fn recorded_names(app: &App, typed: &str) -> Vec<String> {
    let alias = form(typed);
    let key = app.handle.view().find_user(typed).map_or_else(|| alias.clone(), |key| key.to_string());
    let mut names = BTreeSet::from([typed.to_owned(), key]);
    // The aliases of a deleted user remain only in the log. If it is unreadable, the search itself reports that.
    let past = Past { alias: Some(alias.clone()), limit: MAX_RENAMES, ..Past::default() };
    for (_, _, json) in app.read_audit_log(move |storage| storage.past(&past)).await.unwrap_or_default() {
        let line = SearchedLine::parse(&json);
        names.extend(line.renames().filter(|(_, name)| *name == alias).map(|(key, _)| key.to_owned()));
    }
    names.into_iter().collect()
}

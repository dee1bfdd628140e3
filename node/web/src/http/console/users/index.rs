//! The search index of users, which stays in memory while administrators use it. Until it is built, searches scan all
//! users.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::state::{UserIndex, UserRange, View};
use symbolon_core::time::Wall;

use crate::http::App;
use crate::http::console::cached_index::{CachedIndex, Index};

/// The index of users, built on demand.
#[derive(Default)]
pub(in crate::http) struct UserSearchIndex(CachedIndex<UserIndex>);

impl Index for UserIndex {
    fn build(view: &View, _now: Wall) -> UserIndex {
        UserIndex::from_view(view)
    }

    fn catch_up(&mut self, view: &View, _now: Wall) {
        self.update(view);
    }

    fn cache(app: &App) -> &CachedIndex<UserIndex> {
        &app.user_index.0
    }
}

impl UserSearchIndex {
    /// The ranges of the list of users, after a login name, that may contain matches for a search text and a group.
    pub(in crate::http) fn candidate_ranges(
        &self,
        app: &Arc<App>,
        view: &View,
        typed: &str,
        group: &str,
        after: &str,
    ) -> Vec<UserRange> {
        let parts = self.0.with_index(app, view, |index| index.candidate_ranges(typed, group, after));
        parts.unwrap_or_else(|| vec![UserRange::after(after)])
    }

    /// Login names of the users in a group, in order, from `after` on.
    pub(in crate::http) fn members<'a>(
        &self,
        app: &Arc<App>,
        view: &'a View,
        group: &'a str,
        after: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        self.candidate_ranges(app, view, "", group, after)
            .into_iter()
            .flat_map(move |part| view.members_of(group, &part))
    }

    /// How many users are in each group.
    pub(in crate::http) fn group_sizes(&self, app: &Arc<App>, view: &View) -> Arc<BTreeMap<Arc<str>, usize>> {
        self.0.with_index(app, view, |index| index.group_sizes(view)).unwrap_or_else(|| Arc::new(view.group_sizes()))
    }
}

//! The search index of users, which stays in memory while administrators use it. Until it is built, searches scan all
//! users.

use std::sync::Arc;

use symbolon_core::state::{CollectionValue, Group, UserIndex, UserRange, View};
use symbolon_core::time::Wall;
use symbolon_http::app::App;
use symbolon_http::app::component::Component;
use symbolon_http::limit::BucketHashKey;

use crate::cached_index::{CachedIndex, Index};

/// The index of users, built on demand.
#[derive(Default)]
pub(crate) struct UserSearchIndex(CachedIndex<UserIndex>);

impl Component for UserSearchIndex {
    fn new(_: BucketHashKey) -> UserSearchIndex {
        UserSearchIndex::default()
    }
}

impl Index for UserIndex {
    fn build(view: &View, _now: Wall) -> UserIndex {
        UserIndex::from_view(view)
    }

    fn catch_up(&mut self, view: &View, _now: Wall) {
        self.update(view);
    }

    fn needs_rebuild(&self) -> bool {
        UserIndex::needs_rebuild(self)
    }

    fn cache(app: &App) -> &CachedIndex<UserIndex> {
        &app.component::<UserSearchIndex>().0
    }
}

impl UserSearchIndex {
    /// Starts to build the index in the background, so that the first search does not have to scan all users.
    pub(crate) fn prepare(&self, app: &Arc<App>) {
        self.0.keep_alive(app);
    }

    /// The keys of the groups that may match a search text, in order. Some may have been deleted.
    pub(super) fn candidate_groups(&self, app: &Arc<App>, view: &View, typed: &str) -> Vec<Arc<str>> {
        let groups = self.0.with_index(app, view, |index| index.candidate_groups(typed));
        groups.unwrap_or_else(|| view.ids(Group::COLLECTION, "").cloned().collect())
    }

    /// The ranges of the list of users, after a login name, that may contain matches for a search text.
    pub(crate) fn candidate_ranges(&self, app: &Arc<App>, view: &View, typed: &str, after: &str) -> Vec<UserRange> {
        let ranges = self.0.with_index(app, view, |index| index.candidate_ranges(typed, "", after));
        ranges.unwrap_or_else(|| vec![UserRange::after(after)])
    }
}

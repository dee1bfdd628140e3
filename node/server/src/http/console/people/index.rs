//! The index of people, which is kept for as long as administrators search. Until it is built, searches scan the list
//! of people.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::state::{PeopleIndex, PeopleSlice, View};
use symbolon_core::time::Wall;

use crate::http::App;
use crate::http::console::kept::{CachedIndex, Index};

/// The index of people, built on demand.
#[derive(Default)]
pub(in crate::http) struct Searches(CachedIndex<PeopleIndex>);

impl Index for PeopleIndex {
    fn of(view: &View, _now: Wall) -> PeopleIndex {
        PeopleIndex::of(view)
    }

    fn keep_up(&mut self, view: &View, _now: Wall) {
        self.keep_up(view);
    }

    fn place(app: &App) -> &CachedIndex<PeopleIndex> {
        &app.searches.0
    }
}

impl Searches {
    /// The ranges of the list of people, after a login name, that may contain matches for a search text and a group.
    pub(in crate::http) fn parts(
        &self,
        app: &Arc<App>,
        view: &View,
        typed: &str,
        group: &str,
        after: &str,
    ) -> Vec<PeopleSlice> {
        let parts = self.0.with(app, view, |index| index.worth_reading(typed, group, after));
        parts.unwrap_or_else(|| vec![PeopleSlice::after(after)])
    }

    /// Login names of the people in a group, in order, from `after` on.
    pub(in crate::http) fn members<'a>(
        &self,
        app: &Arc<App>,
        view: &'a View,
        group: &'a str,
        after: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        self.parts(app, view, "", group, after).into_iter().flat_map(move |part| view.members_of(group, &part))
    }

    /// How many people are in each group.
    pub(in crate::http) fn group_sizes(&self, app: &Arc<App>, view: &View) -> Arc<BTreeMap<Arc<str>, usize>> {
        self.0.with(app, view, |index| index.group_sizes(view)).unwrap_or_else(|| Arc::new(view.group_sizes()))
    }
}

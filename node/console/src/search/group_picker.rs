//! The data behind `console/group-picker.html`, a form field for choosing several groups.

use std::collections::BTreeSet;

use symbolon_core::state::{Group, View};
use symbolon_http::middleware::read::FormFields;

/// The maximum number of unselected groups that get a tile. The search field finds the others.
const MAX_OFFERED: usize = 36;

/// The selected groups, followed by the first of the others.
pub(crate) struct GroupPicker {
    /// The name of the checkboxes. The search field has the same name with the suffix `_typed`.
    pub(crate) field: &'static str,
    pub(crate) tiles: Vec<GroupTile>,
    /// The text of the search field. Rejected names belong here, because a checked tile would look like a valid group.
    pub(crate) typed: String,
    /// Whether a tile that the script adds gets a note too.
    pub(crate) has_notes: bool,
}

/// One checkbox of a [`GroupPicker`].
pub(crate) struct GroupTile {
    /// The submitted value, which stays valid if the group is renamed while the form is open.
    pub(crate) key: String,
    pub(crate) name: String,
    /// Optional text below the name.
    pub(crate) note: String,
    pub(crate) is_selected: bool,
}

impl GroupPicker {
    /// `selected` has group keys, which need not exist. They keep their order, so that an untouched form is no edit.
    pub(crate) fn new(
        view: &View,
        field: &'static str,
        selected: impl IntoIterator<Item: AsRef<str>>,
    ) -> GroupPicker {
        let tile = |key: &str, is_selected| GroupTile {
            key: key.to_owned(),
            name: view.group_name(key).to_owned(),
            note: String::new(),
            is_selected,
        };
        let mut seen = BTreeSet::new();
        let selected = selected.into_iter().filter(|key| seen.insert(key.as_ref().to_owned()));
        let mut tiles: Vec<GroupTile> = selected.map(|key| tile(key.as_ref(), true)).collect();
        let selected_count = tiles.len();
        let others = view.all::<Group>("").filter(|(key, _)| !seen.contains::<str>(key));
        tiles.extend(others.take(MAX_OFFERED).map(|(key, _)| tile(key, false)));
        tiles[selected_count..].sort_by_cached_key(|tile| tile.name.to_lowercase());
        GroupPicker { field, tiles, typed: String::new(), has_notes: false }
    }

    /// The keys of the checked and the typed groups, without duplicates. A name that matches no group is returned as
    /// it was typed, for the caller to accept or reject.
    pub(crate) fn submitted(view: &View, form: &FormFields, field: &str) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let keys = GroupPicker::submitted_names(view, form, field).into_iter().map(|name| view.resolve_group(name));
        keys.filter(|key| seen.insert(*key)).map(str::to_owned).collect()
    }

    /// Like [`GroupPicker::submitted`], without the [rejected](GroupPicker::rejected) names.
    pub(crate) fn accepted(view: &View, form: &FormFields, field: &str) -> Vec<String> {
        let rejected = GroupPicker::rejected(view, form, field);
        let mut keys = GroupPicker::submitted(view, form, field);
        keys.retain(|key| !rejected.iter().any(|name| view.resolve_group(name) == key.as_str()));
        keys
    }

    /// The names in the search field that match neither a group nor a checked tile. They may be half-typed, so the
    /// form must not be saved.
    pub(crate) fn rejected<'a>(view: &View, form: &'a FormFields, field: &str) -> Vec<&'a str> {
        let checked = BTreeSet::from_iter(form.all(field).flat_map(str::lines));
        let mut names = GroupPicker::typed_names(view, form, field);
        names.retain(|name| view.get::<Group>(view.resolve_group(name)).is_none() && !checked.contains(name));
        names
    }

    /// Keeps rejected names in the search field, and offers each as an unchecked tile with this note.
    pub(crate) fn offering(mut self, rejected: &[&str], note: &str) -> GroupPicker {
        let offers = rejected.iter().take(MAX_OFFERED).map(|name| GroupTile {
            key: (*name).to_owned(),
            name: (*name).to_owned(),
            note: note.to_owned(),
            is_selected: false,
        });
        self.tiles.splice(..0, offers);
        GroupPicker { typed: rejected.join(", "), ..self }
    }

    /// Like [`GroupPicker::submitted`], but unresolved. A value of `field` may have one name per line.
    pub(crate) fn submitted_names<'a>(view: &View, form: &'a FormFields, field: &'a str) -> Vec<&'a str> {
        let checked = form.all(field).flat_map(str::lines).map(str::trim).filter(|name| !name.is_empty());
        checked.chain(GroupPicker::typed_names(view, form, field)).collect()
    }

    /// The names in the search field, unresolved.
    pub(crate) fn typed_names<'a>(view: &View, form: &'a FormFields, field: &str) -> Vec<&'a str> {
        let typed = form.get(&format!("{field}_typed")).unwrap_or_default().trim();
        // A group's name may contain a comma.
        let is_one_group = view.get::<Group>(view.resolve_group(typed)).is_some();
        let typed = typed.split(|character| character == '\n' || character == ',' && !is_one_group);
        typed.map(str::trim).filter(|name| !name.is_empty()).collect()
    }
}

//! Suggests users and groups for a name that matches none, so that pickers also work without JavaScript.

use symbolon_core::state::name::normalize_name;
use symbolon_core::state::{Group, View};

use super::super::Console;
use super::index::UserSearchIndex;
use super::{UserMatch, match_user};

/// The maximum number of suggested groups.
const MAX_GROUPS: usize = 4;
/// A mistyped name is assumed to start with this many correct characters.
const RELIABLE_CHARS: usize = 3;

fn reliable_prefix(typed: &str) -> String {
    typed.trim().chars().take(RELIABLE_CHARS).collect()
}

/// The keys of the first groups in whose name a word starts with the text.
pub(super) fn matching_groups(console: &Console, view: &View, typed: &str) -> Vec<String> {
    let typed = normalize_name(typed);
    if typed.is_empty() {
        return Vec::new();
    }
    let matches_name = |group: &str| {
        let name = normalize_name(group);
        name.starts_with(&typed) || name.split_whitespace().any(|word| word.starts_with(&typed))
    };
    let is_match =
        |key: &str| view.get::<Group>(key).is_some() && (matches_name(key) || matches_name(view.group_name(key)));
    let candidates = console.app.component::<UserSearchIndex>().candidate_groups(&console.app, view, &typed);
    candidates.iter().filter(|key| is_match(key)).take(MAX_GROUPS).map(|key| key.to_string()).collect()
}

/// The keys of the groups that an incomplete or mistyped name may mean.
pub(super) fn similar_groups(console: &Console, view: &View, typed: &str) -> Vec<String> {
    let found = matching_groups(console, view, typed);
    if found.is_empty() { matching_groups(console, view, &reliable_prefix(typed)) } else { found }
}

/// The error for a group that does not exist, with the names of similar groups. `None` if it exists.
pub(crate) fn unknown_group_error(console: &Console, view: &View, typed: &str) -> Option<String> {
    if view.get::<Group>(typed).is_some() {
        return None;
    }
    let (text, similar) = (&console.app.text.groups, similar_groups(console, view, typed));
    let names = Vec::from_iter(similar.iter().map(|key| view.group_name(key))).join(", ");
    Some(if names.is_empty() { text.unknown(typed) } else { text.similar(typed, names) }.to_plain_text())
}

/// The users whom a mistyped name may mean.
pub(crate) fn similar_users(console: &Console, view: &View, typed: &str) -> Vec<String> {
    match match_user(console, view, &reliable_prefix(typed)) {
        UserMatch::One(user) => vec![user],
        UserMatch::Ambiguous(users) => users,
        UserMatch::NotFound => Vec::new(),
    }
}

//! Resolves a username or display name that an administrator entered to a user.

use symbolon_core::state::name::normalize_name;
use symbolon_core::state::{User, View};

use super::super::Console;
use crate::users::index::UserSearchIndex;

/// The maximum number of users to suggest when there is no unique match.
const MAX_SUGGESTIONS: usize = 10;

/// The usernames that match an entered name.
pub(crate) enum UserMatch {
    One(String),
    /// Candidates, none of whom is a certain match.
    Ambiguous(Vec<String>),
    NotFound,
}

/// Finds a user by their sign-in name, or else by a unique full name or email address. Failing that, suggests users
/// whose names start with the text. If the text spells one user's username and another's full name, both are
/// suggested.
pub(crate) fn match_user(console: &Console, view: &View, typed: &str) -> UserMatch {
    let by_username = view.find_user(typed);
    // A suggestion is submitted as its exact username, and no display name competes with an address.
    if let Some(user) =
        by_username.as_deref().filter(|user| [*user, view.user_name(user)].contains(&typed) || typed.contains('@'))
    {
        return UserMatch::One(user.to_string());
    }
    let wanted = normalize_name(typed);
    if wanted.is_empty() {
        return UserMatch::NotFound;
    }
    let ranges = console.app.component::<UserSearchIndex>().candidate_ranges(&console.app, view, typed, "");
    let candidates = || ranges.iter().flat_map(|range| view.users_matching(typed, range));
    let is_exact = |user: &&str| {
        let profile = view.user(user).map(|user| user.profile);
        let names = profile.into_iter().flat_map(|profile| [&profile.name, &profile.email]).flatten();
        names.into_iter().any(|name| normalize_name(name) == wanted)
    };
    let suggest =
        |users: &mut dyn Iterator<Item = &str>| users.take(MAX_SUGGESTIONS).map(str::to_owned).collect::<Vec<_>>();
    let mut found = suggest(&mut candidates().filter(is_exact));
    if let Some(user) = by_username.as_deref().map(str::to_owned) {
        found.retain(|other| *other != user);
        return if found.is_empty() {
            UserMatch::One(user)
        } else {
            UserMatch::Ambiguous([vec![user], found].concat())
        };
    }
    // An administrator must check a name that its user chose, here or at a provider not trusted with addresses.
    let is_trusted = |user: &String| {
        view.user(user).is_some_and(|User { profile, .. }| {
            profile.email_verified != Some(false) && (profile.name.is_none() || profile.chosen_name != profile.name)
        })
    };
    if found.len() == 1 && is_trusted(&found[0]) {
        return UserMatch::One(found.remove(0));
    }
    if found.is_empty() {
        found = suggest(&mut candidates());
    }
    if found.is_empty() { UserMatch::NotFound } else { UserMatch::Ambiguous(found) }
}

impl Console {
    /// The first users that the list of users shows for a search text.
    pub(crate) fn matching_users<'a>(&self, view: &'a View, typed: &str, limit: usize) -> Vec<&'a str> {
        let ranges = self.app.component::<UserSearchIndex>().candidate_ranges(&self.app, view, typed, "");
        ranges.iter().flat_map(|range| view.users_matching(typed, range)).take(limit).collect()
    }
}

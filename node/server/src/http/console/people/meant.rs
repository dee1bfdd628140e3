//! Resolves the name that an administrator typed to add a person: a user name or a display name.

use symbolon_core::state::name::form;
use symbolon_core::state::{User, View};

use super::super::Console;

/// The most people to suggest when there is no unique match.
const OFFERED: usize = 10;

/// The people whom a text may mean, by login names.
pub(in crate::http::console) enum UserMatch {
    One(String),
    /// Candidates, none of whom is a certain match.
    OneOf(Vec<String>),
    Nobody,
}

/// Finds a person by their sign-in name, or else by a unique full name or e-mail address. Failing that, suggests people
/// whose names start with the text. If the text spells one user's username and another's full name, both are suggested.
pub(in crate::http::console) fn meant(console: &Console, view: &View, typed: &str) -> UserMatch {
    let named = view.find_user(typed);
    // A suggestion is submitted as its exact username, and no display name competes with an address.
    if let Some(user) =
        named.as_deref().filter(|user| [*user, view.user_name(user)].contains(&typed) || typed.contains('@'))
    {
        return UserMatch::One(user.to_string());
    }
    let wanted = form(typed);
    if wanted.is_empty() {
        return UserMatch::Nobody;
    }
    let parts = console.app.searches.parts(&console.app, view, typed, "", "");
    let called = || parts.iter().flat_map(|part| view.users_called(typed, part));
    let is_called_just_so = |user: &&str| {
        let profile = view.user(user).map(|user| user.profile);
        let names = profile.into_iter().flat_map(|profile| [&profile.name, &profile.email]).flatten();
        names.into_iter().any(|name| form(name) == wanted)
    };
    let some = |users: &mut dyn Iterator<Item = &str>| users.take(OFFERED).map(str::to_owned).collect::<Vec<_>>();
    let mut found = some(&mut called().filter(is_called_just_so));
    if let Some(user) = named.as_deref().map(str::to_owned) {
        found.retain(|other| *other != user);
        return if found.is_empty() { UserMatch::One(user) } else { UserMatch::OneOf([vec![user], found].concat()) };
    }
    // An administrator must check a name that its user chose, here or at a provider not trusted with addresses.
    let is_vouched = |user: &String| {
        view.user(user).is_some_and(|User { profile, .. }| {
            profile.email_verified != Some(false) && (profile.name.is_none() || profile.chosen_name != profile.name)
        })
    };
    if found.len() == 1 && is_vouched(&found[0]) {
        return UserMatch::One(found.remove(0));
    }
    if found.is_empty() {
        found = some(&mut called());
    }
    if found.is_empty() { UserMatch::Nobody } else { UserMatch::OneOf(found) }
}

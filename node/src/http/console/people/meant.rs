//! Whom an administrator means who adds somebody: by the user name, or by what pages call them.

use symbolon_core::state::View;
use symbolon_core::state::name::form;

use super::super::Console;

/// People who are offered where nobody fits alone.
const OFFERED: usize = 10;

/// The people whom a text may mean, by login names.
pub(in crate::http::console) enum Meant {
    One(String),
    /// None of them is meant for certain.
    OneOf(Vec<String>),
    Nobody,
}

/// Finds somebody by what they sign in with, else by their whole name or e-mail address if nobody shares it. Else those are offered whose names
/// begin so.
pub(in crate::http::console) fn meant(console: &Console, view: &View, typed: &str) -> Meant {
    if let Some(user) = view.find_user(typed) {
        return Meant::One(user.to_string());
    }
    let wanted = form(typed);
    if wanted.is_empty() {
        return Meant::Nobody;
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
    // People who came from a provider that is not trusted with addresses chose what they are called: an administrator has to look at them.
    let is_vouched = |user: &String| view.user(user).is_some_and(|user| user.profile.email_verified != Some(false));
    if found.len() == 1 && is_vouched(&found[0]) {
        return Meant::One(found.remove(0));
    }
    if found.is_empty() {
        found = some(&mut called());
    }
    if found.is_empty() { Meant::Nobody } else { Meant::OneOf(found) }
}

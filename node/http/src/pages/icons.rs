//! Renders icons and avatars. They are decorative: the text beside them must carry the meaning.

use std::fmt::Display;

use askama::filters::Safe;
use icondata_core::IconData;

use crate::i18n::sentence::SafeHtml;

/// The classes of the avatars' colors.
const COLORS: [char; 6] = ['a', 'b', 'c', 'd', 'e', 'f'];

/// An inline icon, such as `icons::LuUsers`.
pub fn icon(icon: &IconData) -> Safe<String> {
    Safe(format!(
        r#"<svg class="icon" width="16" height="16" viewBox="0 0 24 24" aria-hidden="true">{}</svg>"#,
        icon.data
    ))
}

/// An icon on a tinted square, for headings.
pub fn glyph(data: &IconData) -> Safe<String> {
    Safe(format!(r#"<span class="glyph">{}</span>"#, icon(data).0))
}

/// A circle with the initial of a user's name, in a color that depends on the name.
pub fn avatar(name: impl Display) -> Safe<String> {
    // Only the initial selects the color, so that a user name and a full name usually get the same one.
    let initial = initial(&name.to_string());
    let color = COLORS[initial.bytes().map(usize::from).sum::<usize>() % COLORS.len()];
    let letter = SafeHtml::escape(&initial);
    Safe(format!(r#"<span class="coin user {color}" aria-hidden="true">{letter}</span>"#))
}

/// The first letter of a name, in upper case.
pub fn initial(name: &str) -> String {
    name.chars().next().map(|first| first.to_uppercase().to_string()).unwrap_or_default()
}

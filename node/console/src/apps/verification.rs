//! Describes whether an app's setup instructions (its recipe) were tested against the real app, checked against
//! its source code, or only written from its documentation.

use symbolon_base::formats::date::parse_midnight_s;
use symbolon_core::time::Wall;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::dates::format_date;
use symbolon_recipes::Recipe;

/// The app version and the day of the recipe's last successful test, from its field `tried`.
fn last_test(tried: &str) -> Option<(&str, Wall)> {
    let (version, date) = tried.rsplit_once(", ")?;
    let midnight_s = u64::try_from(parse_midnight_s(date).ok()?).ok()?;
    Some((version, Wall(midnight_s * 1000)))
}

/// A short label for the catalog, from a recipe's fields `tried` and `source`.
pub(super) fn test_label(texts: &Texts, tried: &str, source: &str) -> SafeHtml<'static> {
    match last_test(tried) {
        Some((version, at)) => texts.recipe_test.tested(version, format_date(texts, at)).into_owned(),
        None if !source.is_empty() => texts.recipe_test.source_checked().into_owned(),
        None => texts.recipe_test.untested().into_owned(),
    }
}

/// How a recipe was verified, in words.
pub(super) struct RecipeVerification {
    pub(super) is_tested: bool,
    /// A sentence for the pages of the app. Its link opens another tab, because a secret may be on the page.
    pub(super) sentence: SafeHtml<'static>,
}

impl RecipeVerification {
    pub(super) fn for_recipe(texts: &Texts, recipe: &Recipe) -> RecipeVerification {
        let (text, test) = (&texts.recipe_test, last_test(&recipe.tried));
        let guide = recipe.guide.first().map_or("", String::as_str);
        let sentence = match test {
            Some((version, at)) => text.tested_lead(&recipe.title, version, format_date(texts, at)),
            None if !recipe.source.is_empty() => text.source_checked_lead(guide, &recipe.title),
            None => text.untested_lead(guide, &recipe.title),
        };
        RecipeVerification { is_tested: test.is_some(), sentence: sentence.in_new_tab() }
    }
}

#[cfg(test)]
mod tests {
    use symbolon_recipes::built_in_recipes;

    #[test]
    fn every_built_in_recipe_has_a_readable_test_or_a_guide_to_link_to() {
        for (name, recipe) in built_in_recipes() {
            match recipe.tried.as_str() {
                "" => assert!(recipe.guide.first().is_some_and(|url| url.starts_with("https://")), "{name}"),
                tried => assert!(super::last_test(tried).is_some(), "{name}: {tried:?} is not `VERSION, DATE`"),
            }
        }
    }
}

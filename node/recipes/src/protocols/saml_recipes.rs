//! Loads the built-in setup instructions (recipes) for SAML apps from `node/recipes/data/saml/`. Their parameters are
//! fields of the app's profile.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::{Map, Value};
use symbolon_core::fault::{Invalid, Message};

use crate::connect::normalize_origin;
use crate::{Recipe, RecipeValues, registrations};

const RECIPE_FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/saml.rs"));
/// The parameter with the app's URL.
pub(super) const APP_URL_PARAMETER: &str = "client_uri";

/// The built-in SAML recipes, by name.
pub fn saml_recipes() -> &'static BTreeMap<&'static str, Recipe> {
    static RECIPES: LazyLock<BTreeMap<&str, Recipe>> = LazyLock::new(|| {
        RECIPE_FILES
            .iter()
            .map(|(name, text)| (*name, toml::from_str(text).expect("a test reads each recipe")))
            .collect()
    });
    &RECIPES
}

pub(super) fn find(name: Option<&str>) -> Option<&'static Recipe> {
    saml_recipes().get(name?)
}

/// Adds the recipe's fields to those that were typed, which take precedence.
pub(super) fn add_defaults(recipe: &Recipe, fields: &mut Map<String, Value>) -> Result<(), Message> {
    let is_set = |name: &str| fields.get(name).is_some_and(|value| !value.is_null());
    // Parameters only serve to determine these two fields.
    let is_complete = is_set("saml_entity_id") && is_set("saml_acs_urls");
    if let Some((name, parameter)) = recipe.ask.iter().find(|(name, _)| !is_complete && !is_set(name)) {
        let example = parameter.example.as_deref().unwrap_or_default();
        return Err(Invalid::new(name.clone(), format!("this recipe requires a value such as {example}")).message());
    }
    let mut home = String::new();
    if let Some(Value::String(typed)) =
        fields.get_mut(APP_URL_PARAMETER).filter(|_| !is_complete && recipe.ask.contains_key(APP_URL_PARAMETER))
    {
        home = normalize_origin(typed).map_err(|problem| Invalid::new(APP_URL_PARAMETER, problem).message())?;
        typed.clone_from(&home);
    }
    let profiles = registrations(recipe, &[], &RecipeValues::from([(APP_URL_PARAMETER.to_owned(), home)]))?;
    for (name, value) in profiles.into_iter().flat_map(|(_, profile)| profile) {
        fields.entry(name).or_insert(value);
    }
    Ok(())
}

/// The recipe's notes, and whether it is untested.
pub(super) fn recipe_notes(recipe: &Recipe) -> Vec<String> {
    let (title, guide) = (&recipe.title, recipe.guide.first().filter(|_| recipe.tried.is_empty()));
    let untested = guide.map(|guide| format!("This recipe was not tested with {title}. It is based on {guide}"));
    recipe.notes(&RecipeValues::new()).into_iter().chain(untested).collect()
}

//! Recipes describe how to connect a known app: the clients to register, and the settings to enter in the app. Each
//! is a file in `node/recipes/data/`; the code is not specific to any app.

// Only the other crates of the node use this crate.
#![allow(missing_docs)]

pub mod addresses;
mod check;
pub mod connect;
pub mod docs;
pub mod failover;
pub mod fill;
pub mod key_cache;
pub mod leavers;
pub mod protocols;
pub mod quote;
pub mod role_claims;
pub mod roles;
pub mod values;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};

pub use check::{RecipeError, read};
pub use connect::RecipeValues;
pub use fill::{FilledSetting, RenderContext, registrations};
pub use roles::Demotion;

/// The recipes of this build, by name.
const RECIPE_FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/openid.rs"));

/// The claim that is true if the user's email address is verified.
pub const EMAIL_VERIFIED: &str = "email_verified";

/// How an app is connected.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recipe {
    /// The app's display name.
    pub title: String,
    /// The purpose of the app, in a few words.
    pub about: String,
    /// The URLs of the vendor documentation on which the recipe is based.
    pub guide: Vec<String>,
    /// The date on which that documentation was accessed.
    pub read: toml::value::Datetime,
    /// The version of the app's source code with which the recipe was compared; empty if there was none.
    #[serde(default)]
    pub source: String,
    /// The app version and the date of a sign-in that tested the recipe; empty if it is untested.
    #[serde(default)]
    pub tried: String,
    /// The path in the app that starts a sign-in. Empty if a link cannot start one.
    #[serde(default)]
    pub start: String,
    /// The claims without which the app rejects a user.
    #[serde(default)]
    pub needs: Vec<String>,
    /// Whether the app admits users with an unverified email address, but does not store it or link accounts by it.
    #[serde(default)]
    pub ignores_unverified_email: bool,
    /// Whether the app's own settings deny access to users without a role.
    #[serde(default)]
    pub members_only: bool,
    /// Whether every admitted user has full control of the app.
    #[serde(default)]
    pub full_control: bool,
    /// How a user loses a role; `None` if the recipe does not state it.
    #[serde(default)]
    pub demotion: Option<Demotion>,
    /// The explanation of `demotion`. It is required for manual demotion, and has a default otherwise.
    #[serde(default)]
    pub demotion_note: String,
    /// How long a leaver keeps access. Every built-in recipe states it.
    #[serde(default)]
    pub leaver: Option<leavers::LeaverAccess>,
    /// A note on what happens to the app's existing accounts.
    #[serde(default)]
    pub accounts: String,
    /// How users sign in to the app when this server is unreachable.
    #[serde(default)]
    pub fallback: String,
    /// The known limitations of the app, and their workarounds.
    #[serde(default)]
    pub limits: Vec<String>,
    /// How the app caches signing keys; `None` unless it is known to reject a new key for some time.
    #[serde(default)]
    pub key_cache: Option<key_cache::KeyCache>,
    /// How many addresses the app has.
    #[serde(default)]
    pub addresses: AddressCount,
    /// The recipe's further parameters, which the operator can set.
    #[serde(default)]
    pub ask: BTreeMap<String, RecipeParameter>,
    /// The clients to register: one, or several with id suffixes.
    pub client: Vec<RecipeClient>,
    /// The roles that users can have in the app.
    #[serde(default)]
    pub role: Vec<Role>,
    /// The settings to enter in the app.
    pub setting: Vec<RecipeSetting>,
}

/// How many addresses an app has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AddressCount {
    /// The app has no address, for example because it is a command-line tool.
    None,
    /// The app has exactly one address.
    #[default]
    One,
    /// The app has one or more addresses.
    Several,
}

/// A recipe parameter that the operator can set.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecipeParameter {
    pub about: String,
    /// The parameter's default. A parameter without a default is required.
    pub default: Option<String>,
    /// An example value, for commands in documentation and messages.
    #[serde(default)]
    pub example: Option<String>,
}

/// A client of the app.
#[derive(Clone, Debug, Deserialize)]
pub struct RecipeClient {
    /// The suffix that is appended to the app's id to form the client id; empty for the first client.
    #[serde(default)]
    pub suffix: String,
    /// Fields of the client's profile. A value that begins with a slash, or is empty, is a path at the app's address.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

/// A role that users can have in the app.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Role {
    /// The role's name in commands, as in `app add grafana URL admin=it`.
    pub name: String,
    /// The group whose members have the role, unless another group is chosen.
    pub group: String,
    /// What users with the role may do.
    pub about: String,
    /// Whether the app recognises the role only by this exact group name. Another group is mapped to that name.
    #[serde(default)]
    pub fixed: bool,
    /// The claims that the group's members get in this app, for apps that need more than the group's name.
    #[serde(default)]
    pub claims: Map<String, Value>,
}

/// A setting to enter in the app.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecipeSetting {
    /// The condition under which the setting is needed.
    #[serde(default)]
    pub when: SettingCondition,
    /// The configuration method to which the setting belongs. One method is enough; settings without a method are
    /// always needed.
    pub way: Option<String>,
    /// The file, page or shell in which the setting is entered.
    #[serde(rename = "where")]
    pub place: String,
    #[serde(default)]
    pub syntax: quote::Syntax,
    /// The syntax that is nested inside the values of the outer `syntax`.
    pub inner: Option<quote::Syntax>,
    /// The text of the setting, with `<<name>>` where a value belongs.
    #[serde(default)]
    pub text: String,
    /// For a settings page of the app: each form field, and the value to enter.
    #[serde(default)]
    pub fields: Vec<(String, String)>,
}

/// When a setting is needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SettingCondition {
    #[default]
    Always,
    /// The setting applies if this server's certificate comes from a CA that apps do not trust by default.
    PrivateCa,
}

impl AddressCount {
    /// Whether an app can be connected with `count` addresses.
    pub fn allows_count(self, count: usize) -> bool {
        match self {
            AddressCount::None => count == 0,
            AddressCount::One => count == 1,
            AddressCount::Several => count > 0,
        }
    }
}

impl Recipe {
    /// The default values of the recipe's parameters and roles.
    pub fn default_values(&self) -> BTreeMap<String, String> {
        let defaults =
            self.ask.iter().filter_map(|(name, parameter)| Some((name.clone(), parameter.default.clone()?)));
        defaults.chain(self.role.iter().map(|role| (role.name.clone(), role.group.clone()))).collect()
    }

    /// A copy of the recipe with its descriptions translated.
    pub fn localized(&self, translate: impl Fn(&str) -> Cow<'_, str>) -> Recipe {
        let mut recipe = self.clone();
        let sentences = [&mut recipe.about, &mut recipe.accounts, &mut recipe.fallback].into_iter();
        let sentences = sentences.chain(&mut recipe.limits).chain([&mut recipe.demotion_note]);
        let sentences = sentences.chain(recipe.ask.values_mut().map(|parameter| &mut parameter.about));
        let sentences = sentences.chain(recipe.role.iter_mut().map(|role| &mut role.about));
        let sentences = sentences.chain(recipe.setting.iter_mut().map(|setting| &mut setting.place));
        sentences.for_each(|sentence| *sentence = translate(sentence).into_owned());
        recipe
    }

    /// The recipe's required parameters, as example arguments to append to a command.
    pub fn required(&self) -> String {
        let required = self.ask.iter().filter(|(_, parameter)| parameter.default.is_none());
        required.map(|(name, parameter)| format!(" {name}={}", parameter.example.as_deref().unwrap_or("…"))).collect()
    }
}

/// Whether a user's profile fails to provide a claim that an app needs. An unverified email address counts as missing.
pub fn lacks_claim(profile: &Value, claim: &str) -> bool {
    match claim {
        EMAIL_VERIFIED => profile[claim] != true,
        _ => profile[claim].is_null(),
    }
}

/// The recipes of this build, read once.
static BUILT_IN: LazyLock<BTreeMap<&'static str, Recipe>> = LazyLock::new(|| {
    let read = |text| read(text).expect("a test reads each recipe");
    RECIPE_FILES.iter().map(|(name, text)| (*name, read(text))).collect()
});

/// All recipes, by name.
pub fn all() -> impl Iterator<Item = (&'static str, Recipe)> {
    BUILT_IN.iter().map(|(name, recipe)| (*name, recipe.clone()))
}

pub fn find(name: &str) -> Option<Recipe> {
    built_in_recipe(name).cloned()
}

/// Borrows the built-in recipe of this name, which saves copies on pages that use many recipes.
pub fn built_in_recipe(name: &str) -> Option<&'static Recipe> {
    BUILT_IN.get(name)
}

/// Borrows all built-in recipes, keyed by name.
pub fn built_in_recipes() -> &'static BTreeMap<&'static str, Recipe> {
    &BUILT_IN
}

/// The name of a recipe that is similar to `name`.
pub fn suggest_name(name: &str) -> Option<&'static str> {
    let scores = RECIPE_FILES.iter().map(|(known, _)| (strsim::jaro_winkler(name, known), *known));
    scores.max_by(|(a, _), (b, _)| a.total_cmp(b)).filter(|(score, _)| *score >= 0.85).map(|(_, known)| known)
}

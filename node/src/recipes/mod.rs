//! Recipes: what an app needs of this server, and the app's own settings that go with it, as data. The files lie in `node/recipes/`, one for
//! each app; nothing here knows any of them.

mod check;
pub mod docs;
mod fill;
pub mod quote;
pub mod values;
pub mod wanted;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::texts::Texts;

pub use check::{Mistake, read};
pub use fill::{FilledSetting, Filling, registrations};
pub use wanted::Values;

/// The recipes of this build, by name.
const ALL: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/recipes.rs"));

/// How an app is connected.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Recipe {
    /// What people call the app.
    pub title: String,
    /// What it is for, in a few words.
    pub about: String,
    /// The guides of its makers that were followed.
    pub guide: Vec<String>,
    /// When they were read.
    pub read: toml::value::Datetime,
    /// With which version of the app somebody signed in, and on which day; empty if nobody did.
    #[serde(default)]
    pub tried: String,
    /// Where a sign-in begins: a path of the app. Empty if no link can begin one.
    #[serde(default)]
    pub start: String,
    /// Claims without which the app refuses people.
    #[serde(default)]
    pub needs: Vec<String>,
    /// What becomes of accounts that the app has already.
    #[serde(default)]
    pub accounts: String,
    /// How people get in when this server cannot be reached.
    #[serde(default)]
    pub fallback: String,
    /// What does not work, and what to do instead.
    #[serde(default)]
    pub limits: Vec<String>,
    /// How many addresses the app has.
    #[serde(default)]
    pub addresses: Addresses,
    /// Further values that can be chosen.
    #[serde(default)]
    pub ask: BTreeMap<String, RecipeParameter>,
    /// What is registered: one client, or several with suffixes.
    pub client: Vec<RecipeClient>,
    /// What people can be in the app.
    #[serde(default)]
    pub role: Vec<Role>,
    /// What is to be set in the app.
    pub setting: Vec<RecipeSetting>,
}

/// How many addresses an app has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Addresses {
    /// It is a command, or something else without an address.
    None,
    /// People open it at one.
    #[default]
    One,
    /// At least one.
    Several,
}

/// A value that can be chosen.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecipeParameter {
    pub about: String,
    /// The value if nobody chooses one. Without it, somebody has to.
    pub default: Option<String>,
    /// Such a value, for commands that are shown to people.
    #[serde(default)]
    pub example: Option<String>,
}

/// A client of the app.
#[derive(Clone, Debug, Deserialize)]
pub struct RecipeClient {
    /// What is added to the id of the app; empty for the first client.
    #[serde(default)]
    pub suffix: String,
    /// Fields of its profile. A value that begins with a slash, or is empty, is a path at the app's address.
    #[serde(flatten)]
    pub profile: Map<String, Value>,
}

/// What people can be in the app.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Role {
    /// Its name here, as in `app add grafana URL admin=it`.
    pub name: String,
    /// The group whose members have it, unless another one is chosen.
    pub group: String,
    /// What they may do.
    pub about: String,
    /// Whether the app knows the role by the name of this group alone.
    #[serde(default)]
    pub fixed: bool,
    /// What is told of the members, where the name of the group is not enough.
    #[serde(default)]
    pub claims: Map<String, Value>,
}

/// Something to be set in the app.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecipeSetting {
    /// Only then it is needed.
    #[serde(default)]
    pub when: When,
    /// Of settings with different ways one way is enough. Those without any are always needed.
    pub way: Option<String>,
    /// The file, page or shell in which it is set.
    #[serde(rename = "where")]
    pub place: String,
    #[serde(default)]
    pub syntax: quote::Syntax,
    /// The syntax of the values within those of `syntax`.
    pub inner: Option<quote::Syntax>,
    /// The lines, with `<<name>>` where a value belongs.
    #[serde(default)]
    pub text: String,
    /// For a page: what is typed where.
    #[serde(default)]
    pub fields: Vec<(String, String)>,
}

/// When a setting is needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum When {
    #[default]
    Always,
    /// If the certificate of this server is of an authority that apps do not know.
    PrivateCa,
}

impl Addresses {
    /// Whether an app can be connected with so many.
    pub fn takes(self, count: usize) -> bool {
        match self {
            Addresses::None => count == 0,
            Addresses::One => count == 1,
            Addresses::Several => count > 0,
        }
    }
}

impl Recipe {
    /// The values of questions and roles if nobody chooses others.
    pub fn usual(&self) -> BTreeMap<String, String> {
        let asked = self.ask.iter().filter_map(|(name, ask)| Some((name.clone(), ask.default.clone()?)));
        asked.chain(self.role.iter().map(|role| (role.name.clone(), role.group.clone()))).collect()
    }

    /// The same with all that it says to people in their language.
    pub(crate) fn in_words_of(&self, text: &Texts) -> Recipe {
        let mut recipe = self.clone();
        let said = [&mut recipe.about, &mut recipe.accounts, &mut recipe.fallback].into_iter();
        let said = said.chain(&mut recipe.limits);
        let said = said.chain(recipe.ask.values_mut().map(|ask| &mut ask.about));
        let said = said.chain(recipe.role.iter_mut().map(|role| &mut role.about));
        let said = said.chain(recipe.setting.iter_mut().map(|setting| &mut setting.place));
        said.for_each(|sentence| *sentence = text.say(sentence).into_owned());
        recipe
    }

    /// What has to be said of the app beside its addresses, as the end of a command.
    pub fn required(&self) -> String {
        let required = self.ask.iter().filter(|(_, ask)| ask.default.is_none());
        required.map(|(name, ask)| format!(" {name}={}", ask.example.as_deref().unwrap_or("…"))).collect()
    }
}

/// The recipes of this build, read once.
static KNOWN: LazyLock<BTreeMap<&'static str, Recipe>> = LazyLock::new(|| {
    let read = |text| read(text).expect("a test reads each recipe");
    ALL.iter().map(|(name, text)| (*name, read(text))).collect()
});

/// All recipes, by name.
pub fn all() -> impl Iterator<Item = (&'static str, Recipe)> {
    KNOWN.iter().map(|(name, recipe)| (*name, recipe.clone()))
}

pub fn find(name: &str) -> Option<Recipe> {
    known(name).cloned()
}

/// The same without a copy, for pages that look at many.
pub fn known(name: &str) -> Option<&'static Recipe> {
    KNOWN.get(name)
}

/// All of them without a copy, by name.
pub fn all_known() -> &'static BTreeMap<&'static str, Recipe> {
    &KNOWN
}

/// The name of a recipe that is nearly this one.
pub fn nearest(name: &str) -> Option<&'static str> {
    let likeness = ALL.iter().map(|(known, _)| (strsim::jaro_winkler(name, known), *known));
    likeness.max_by(|(a, _), (b, _)| a.total_cmp(b)).filter(|(alike, _)| *alike >= 0.85).map(|(_, known)| known)
}

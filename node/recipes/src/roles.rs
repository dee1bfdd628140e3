//! Describes the roles in an app's setup recipe: which groups may use the app, and how a user loses a role.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use symbolon_core::state::{Client, View};

use super::{Recipe, RecipeValues, built_in_recipe};

/// How a user loses a role in the app after being removed from the role's group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Demotion {
    /// The app updates the user's roles at each sign-in, or rejects the sign-in if no role is left.
    SignIn,
    /// The app stores no roles, and reads them from the token that accompanies each request.
    Token,
    /// The app keeps the previous role of a user who has none left, so the access rule must keep that user out.
    AccessRule,
    /// An administrator must remove the role in the app.
    Manual,
}

impl Demotion {
    /// The explanation for recipes that have none of their own. Manual steps differ from app to app.
    pub(super) fn default_note(self) -> Option<&'static str> {
        match self {
            Demotion::SignIn => Some(
                "A user who is removed from a group loses its role at their next sign-in through Symbolon. Until \
                 then, the role still applies to their sessions, API keys and local password in the app.",
            ),
            Demotion::Token => {
                Some("A user who is removed from a group loses its role when their current token expires.")
            }
            Demotion::AccessRule => Some(
                "The app updates a user's role at sign-in only if they still have one. Keep the access rule limited \
                 to the groups of the roles, or a user who is removed from all of them can sign in with their \
                 previous role. That role also still applies to their sessions, API keys and local password in the \
                 app.",
            ),
            Demotion::Manual => None,
        }
    }
}

impl Recipe {
    /// Whether only users with a role should reach the app. Such an app gets an access rule by default.
    pub fn requires_role(&self) -> bool {
        self.members_only || self.demotion == Some(Demotion::AccessRule)
    }

    /// The groups of the app's default access rule; `None` if the app is for all users.
    pub fn admitted_groups(&self, chosen: &RecipeValues) -> Option<BTreeSet<String>> {
        let groups = self.role.iter().map(|role| chosen.get(&role.name).unwrap_or(&role.group).clone());
        self.requires_role().then(|| groups.collect())
    }

    /// Fills in the standard explanation of the recipe's demotion, unless the recipe has its own.
    pub(super) fn with_demotion_note(mut self) -> Recipe {
        if self.demotion_note.is_empty() {
            self.demotion_note = self.demotion.and_then(Demotion::default_note).unwrap_or_default().to_owned();
        }
        self
    }
}

/// The groups for which a registered app is set up; `None` if it is for all users, or has no built-in recipe.
pub fn admitted_groups(client: &Client) -> Option<BTreeSet<String>> {
    let chosen = client.recipe.as_ref()?;
    built_in_recipe(chosen.get("recipe")?)?.admitted_groups(chosen)
}

/// The groups for which an app is set up, if an existing user belongs to none of them.
pub fn missing_groups(view: &View, user: &str, client_id: &str) -> Option<Vec<String>> {
    let admitted = admitted_groups(view.get::<Client>(client_id)?)?;
    let is_outsider = view.user(user).is_some() && !view.effective_groups(user).any(|group| admitted.contains(group));
    is_outsider.then(|| Vec::from_iter(admitted))
}

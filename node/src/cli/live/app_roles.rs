//! Confines a recipe's roles to one app: when `symbolon app add` registers it, or later with `app convert-roles`.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use symbolon_api::clients::ClientResponse;
use symbolon_api::groups::GroupResponse;
use symbolon_api::users::UserResponse;
use symbolon_recipes::role_claims::{RoleMappings, stored_values};
use symbolon_recipes::{Recipe, RecipeValues};

use super::apps::extra_clients;
use super::connection::{RemoteNode, path_segment};
use super::names::group_keys;
use super::recipes::load_recipe;
use super::{WaitArgs, fetch_all, replication_note, show, submit_change};
use crate::cli::Failure;

/// Chooses the groups of a new app's roles, with the original names that the app will receive.
pub(super) async fn choose_groups(
    node: &RemoteNode,
    recipe: &Recipe,
    id: &str,
    arguments: &[String],
    chosen: &mut RecipeValues,
) -> Result<(), Failure> {
    for role in &recipe.role {
        // The app itself tests for a fixed name.
        if let Some(group) = chosen.get_mut(&role.name).filter(|group| !role.fixed || **group != role.group) {
            *group = super::names::group_keys(node, std::slice::from_ref(group), &[]).await?.remove(0);
        }
    }
    separate_default_groups(node, recipe, id, arguments, chosen).await
}

/// Gives a new app its own group for each role whose default group another app uses, unless an argument names one.
async fn separate_default_groups(
    node: &RemoteNode,
    recipe: &Recipe,
    id: &str,
    arguments: &[String],
    chosen: &mut RecipeValues,
) -> Result<(), Failure> {
    let is_named = |name: &str| arguments.iter().any(|it| it.split_once('=').is_some_and(|(key, _)| key == name));
    let defaults = Vec::from_iter(recipe.role.iter().filter(|role| !is_named(&role.name)));
    if defaults.is_empty() {
        return Ok(());
    }

    let clients = fetch_all::<ClientResponse>(node, "clients").await?;
    let others = clients.iter().filter_map(|(client, _)| client.recipe.as_ref());
    let used: BTreeSet<&String> = others.flat_map(RecipeValues::values).collect();
    for role in defaults.into_iter().filter(|role| used.contains(&role.group)) {
        let own = format!("{id}-{}", role.group.rsplit('-').next().unwrap_or_default());
        let numbered = (2..).map(|number: usize| format!("{own}-{number}"));
        let group = std::iter::once(own.clone()).chain(numbered).find(|group| !used.contains(group));
        chosen.extend(group.map(|group| (role.name.clone(), group)));
    }
    Ok(())
}

/// Warns about each role whose default group has the same role in another app.
fn warn_of_shared_groups(recipe: &Recipe, id: &str, chosen: &RecipeValues, clients: &[(ClientResponse, Value)]) {
    for role in recipe.role.iter().filter(|role| role.has_default_group(chosen)) {
        let mut others = clients.iter().map(|(client, _)| client).filter(|client| client.client_id != id);
        if let Some(other) = others.find(|client| client.recipe.as_ref().is_some_and(|it| role.has_default_group(it)))
        {
            eprintln!(
                "symbolon: warning: members of {group} have the {name} role in both {id} and {other}: to separate \
                 the apps, delete {id}, and add it again with {name}=GROUP and for=GROUPS",
                group = role.group,
                name = role.name,
                other = other.client_id,
            );
        }
    }
}

#[derive(clap::Args)]
pub(in crate::cli) struct ConvertRolesArgs {
    /// Print the changes without making them.
    #[arg(long)]
    dry_run: bool,
    /// Convert even if some claims differ from the recipes. The apps then receive only their recipes' values.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

/// One request of a conversion.
struct Patch {
    path: String,
    body: Value,
    description: String,
}

/// The plan of a conversion. Attributes precede their mappings, and claims are removed last, so that users keep their
/// roles if the command is interrupted.
#[derive(Default)]
struct Conversion {
    patches: Vec<Patch>,
    /// The names of the claims that get a mapping.
    converted: BTreeSet<String>,
    /// The claims that have the value of an app's role.
    from_recipes: BTreeSet<GroupClaim>,
    /// What the conversion cannot preserve.
    obstacles: Vec<String>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct GroupClaim {
    group: String,
    claim: String,
}

impl ConvertRolesArgs {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let Conversion { patches, obstacles, .. } = Conversion::plan(node).await?;
        for obstacle in &obstacles {
            eprintln!("symbolon: warning: {}", show::printable(obstacle));
        }
        if !(obstacles.is_empty() || self.force || self.dry_run) {
            let problem = "no roles were converted, because the apps would lose the values above: correct them, or \
                           pass --force to send only the recipes' values";
            return Err(Failure::Failed(problem.to_owned()));
        }

        let mut outcome = Ok(());
        for patch in &patches {
            let mut note = " (dry run)".to_owned();
            if !self.dry_run {
                let applied = submit_change(node, ("PATCH", &patch.path), Some(&patch.body), &self.wait).await?;
                note = replication_note(node, &applied.receipt).await;
                outcome = outcome.and(applied.replicated);
            }
            if !node.json {
                show::line(&format!("{}{note}", show::printable(&patch.description)))?;
            }
        }

        if node.json {
            let changes =
                Vec::from_iter(patches.iter().map(|patch| json!({ "path": patch.path, "patch": patch.body })));
            show::json(&json!({ "changed": !(self.dry_run || changes.is_empty()), "changes": changes }))?;
        } else if patches.is_empty() {
            show::line("nothing changed: no app reads its roles from group claims")?;
        }
        outcome
    }
}

impl Conversion {
    async fn plan(node: &RemoteNode) -> Result<Conversion, Failure> {
        let clients = fetch_all::<ClientResponse>(node, "clients").await?;
        let groups = fetch_all::<GroupResponse>(node, "groups").await?;
        let mut plan = Conversion::default();
        let mut apps = Vec::new();

        for (client, profile) in &clients {
            let id = &client.client_id;
            let Some(mut chosen) = client.recipe.clone() else { continue };
            let Some(name) = chosen.get("recipe") else { continue };
            let Ok(recipe) = load_recipe(name) else {
                plan.obstacles.push(format!("the roles of app {id} are unknown, because {name} cannot be loaded"));
                continue;
            };
            let Some(recipe) = recipe else { continue };

            // A renamed group may have been chosen under its new name.
            for role in recipe.role.iter().filter(|role| !role.claims.is_empty()) {
                let typed = chosen.get(&role.name).unwrap_or(&role.group);
                let keys = group_keys(node, std::slice::from_ref(typed), &[]).await?;
                chosen.extend(keys.into_iter().map(|key| (role.name.clone(), key)));
            }
            plan.recognize_claims(&recipe, &chosen, &groups);

            let mut roles = RoleMappings::new(&recipe, id, &chosen);
            roles.claims.retain(|claim| claim.is_shared_with(profile));
            if !roles.claims.is_empty() {
                warn_of_shared_groups(&recipe, id, &chosen, &clients);
                apps.push((id, roles));
            }
        }

        // One app's recipe may have overwritten another's claim, so all claims are recognized first.
        for (id, roles) in apps {
            plan.convert_app(id, &extra_clients(node, id).await?, &roles, &groups);
        }

        if !plan.converted.is_empty() {
            plan.find_other_claims(&groups, &fetch_all::<UserResponse>(node, "users").await?);
        }
        plan.patches.extend(plan.from_recipes.iter().map(|GroupClaim { group, claim }| Patch {
            path: group_path(group),
            body: json!({ "claims": { claim: null } }),
            description: format!("group {group}: remove the claim {claim}"),
        }));
        Ok(plan)
    }

    /// Records the claims that are as this app's recipe defines them.
    fn recognize_claims(&mut self, recipe: &Recipe, chosen: &RecipeValues, groups: &[(GroupResponse, Value)]) {
        for role in &recipe.role {
            let key = chosen.get(&role.name).unwrap_or(&role.group);
            let Some((_, group)) = groups.iter().find(|(group, _)| group.name == *key) else { continue };
            for (claim, value) in &role.claims {
                let stored = &group["claims"][claim];
                let is_list = stored.is_array() && group["claim_types"][claim].is_null();
                if is_list == value.is_array() && stored_values(stored) == stored_values(value) {
                    self.from_recipes.insert(GroupClaim { group: key.clone(), claim: claim.clone() });
                }
            }
        }
    }

    fn convert_app(
        &mut self,
        id: &str,
        extra_clients: &[String],
        roles: &RoleMappings,
        groups: &[(GroupResponse, Value)],
    ) {
        for claim in &roles.claims {
            self.converted.insert(claim.name.clone());

            // A group whose claim was removed or reduced must not regain the role.
            for (group, stored) in groups {
                let current = stored_values(&stored["claims"][&claim.name]);
                let mut values = claim.by_group.get(&group.name).cloned().unwrap_or_default();
                if !self.from_recipes.contains(&GroupClaim { group: group.name.clone(), claim: claim.name.clone() }) {
                    values.retain(|value| current.contains(value));
                }
                if values.is_empty() {
                    continue;
                }

                self.patches.push(Patch {
                    path: group_path(&group.name),
                    body: json!({ "attributes": { &claim.attribute: values } }),
                    description: format!("group {}: set {}={}", group.name, claim.attribute, json!(values)),
                });
            }
        }

        // The main client is last, because its mappings mark the app as converted.
        for id in extra_clients.iter().map(String::as_str).chain([id]) {
            self.patches.push(Patch {
                path: format!("/api/admin/clients/{}", path_segment(id)),
                body: roles.add_to(Map::new()).into(),
                description: format!("app {id}: read roles from its own attributes"),
            });
        }
    }

    /// Reports the claims that were set by hand, or for a deleted app. Nothing shows which app they are meant for.
    fn find_other_claims(&mut self, groups: &[(GroupResponse, Value)], users: &[(UserResponse, Value)]) {
        for claim in &self.converted {
            let groups = groups.iter().filter(|(group, _)| {
                !self.from_recipes.contains(&GroupClaim { group: group.name.clone(), claim: claim.clone() })
            });
            let groups = groups.map(|(group, profile)| ("group", &group.name, profile));
            let users = users.iter().map(|(user, profile)| ("user", &user.username, profile));

            for (kind, name, profile) in groups.chain(users) {
                if let Some(value) = profile["claims"].get(claim) {
                    self.obstacles.push(format!(
                        "{kind} {name} has the claim {claim}={value}, which no app's recipe assigns to it"
                    ));
                }
            }
        }
    }
}

fn group_path(key: &str) -> String {
    format!("/api/admin/groups/{}", path_segment(key))
}

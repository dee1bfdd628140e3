//! Prints an app's rendered settings, as text with comments that show where each belongs, or as JSON.

use serde_json::{Map, Value, json};
use symbolon_api::users::UserResponse;

use super::connection::{GlobalArgs, RemoteNode};
use super::recipes::{private_ca, site_name};
use super::{fetch_all, show};
use crate::cli::Failure;
use symbolon_recipes::{EMAIL_VERIFIED, FilledSetting, Recipe, RecipeValues, RenderContext, lacks_claim, values};

/// The maximum number of users listed in the warning that an app would refuse them.
const MAX_LISTED_USERS: usize = 5;

/// Prints the settings of an app, in the form that was chosen.
pub(super) async fn print_settings(
    node: &RemoteNode,
    globals: &GlobalArgs,
    recipe: &Recipe,
    mut context: RenderContext,
) -> Result<(), Failure> {
    if let Some((_, ca)) = private_ca(globals) {
        context.has_private_ca = true;
        context.values.insert("ca".to_owned(), ca);
    }
    let filled = recipe.settings(&context).map_err(Failure::Usage)?;
    let address = context.values.get("address").map_or("", String::as_str);
    let start = recipe.sign_in_url(address, &context.values);
    print_rendered_settings(node, &context.values, start.as_deref(), &filled)
}

/// Prints settings, with comments for where they belong: so they can be copied, or written into a file, as a whole.
pub(super) fn print_rendered_settings(
    node: &RemoteNode,
    values: &RecipeValues,
    start: Option<&str>,
    all: &[FilledSetting],
) -> Result<(), Failure> {
    if node.json {
        return show::json(&as_json(values, start, all));
    }
    for (name, secret) in values::omitted_secrets(values, all) {
        show::line(&format!("{name}  {secret}"))?;
    }
    for filled in all {
        let (before, after) = filled.syntax.comment_delimiters();
        show::line(&format!("\n{before}{}:{after}", filled.place))?;
        let width = filled.fields.iter().map(|(label, _)| label.chars().count()).max().unwrap_or_default();
        for (label, value) in &filled.fields {
            // The further lines of a value are aligned with its first.
            let value = value.replace('\n', &format!("\n{:width$}  ", ""));
            show::line(&format!("{label:<width$}  {value}"))?;
        }
        if !filled.text.is_empty() {
            show::line(filled.text.trim_end())?;
        }
    }
    Ok(())
}

/// The settings as JSON for programs, with each client by its suffix.
pub(super) fn as_json(values: &RecipeValues, start: Option<&str>, all: &[FilledSetting]) -> Value {
    let mut clients = Map::new();
    for (name, id) in values {
        let Some(suffix) = name.strip_suffix("id").filter(|suffix| suffix.is_empty() || suffix.ends_with('.')) else {
            continue;
        };
        let secret = values.get(&format!("{suffix}secret"));
        clients.insert(suffix.trim_end_matches('.').to_owned(), json!({ "id": id, "secret": secret }));
    }
    let setting = |filled: &FilledSetting| match filled.fields.is_empty() {
        true => json!({ "where": filled.place, "syntax": filled.syntax, "text": filled.text }),
        false => json!({ "where": filled.place, "fields": filled.fields }),
    };
    json!({
        "client_id": values.get("id"),
        "client_secret": values.get("secret"),
        "address": values.get("address"),
        "start": start,
        "clients": clients,
        "settings": all.iter().map(setting).collect::<Vec<_>>(),
    })
}

/// Prints the remaining steps and caveats for connecting the app.
pub(super) async fn print_notes(
    node: &RemoteNode,
    globals: &GlobalArgs,
    recipe: &Recipe,
    id: &str,
    chosen: &RecipeValues,
) -> Result<(), Failure> {
    let mut notes = recipe.notes(chosen);
    for role in &recipe.role {
        let group = &chosen[&role.name];
        notes.push(format!(
            "Each member of the group {group} {}. To add a member: symbolon group add-member {group} NAME",
            role.about
        ));
    }
    if let Some((path, _)) = private_ca(globals) {
        let path = path.display();
        notes.push(format!("The app must trust this server's CA certificate: {path}"));
    }
    if !recipe.needs.is_empty() || recipe.ignores_unverified_email {
        notes.extend(claim_warnings(recipe, &fetch_all::<UserResponse>(node, "users").await?));
    }
    notes.push(format!("To show these settings again: symbolon app settings {id}"));
    let notes = notes.iter().map(|note| format!("* {note}"));
    show::line(&format!("\n{}", notes.collect::<Vec<_>>().join("\n")))
}

/// Names the users who lack a claim that the app needs, with the command that fixes the first of them.
fn claim_warnings(recipe: &Recipe, users: &[(UserResponse, Value)]) -> Vec<String> {
    let required = recipe.needs.iter().map(|claim| (claim.as_str(), true));
    let optional = recipe.ignores_unverified_email.then_some((EMAIL_VERIFIED, false));
    let warning = |(claim, is_required): (&str, bool)| {
        // Users without an address have nothing to verify.
        let applies = |profile: &Value| claim != EMAIL_VERIFIED || !profile["email"].is_null();
        let without = users.iter().filter(|(_, profile)| applies(profile) && lacks_claim(profile, claim));
        let without: Vec<&str> = without.map(|(user, _)| user.username.as_str()).collect();
        let first = without.first()?;
        let more = if without.len() > MAX_LISTED_USERS { " and others" } else { "" };
        let names = without[..without.len().min(MAX_LISTED_USERS)].join(", ");
        let (problem, value) = match (claim, is_required) {
            (EMAIL_VERIFIED, true) => ("rejects users whose email address is not verified".to_owned(), "true"),
            (EMAIL_VERIFIED, false) => ("ignores the unverified email addresses of these users".to_owned(), "true"),
            _ => (format!("rejects users who have no {claim}"), "…"),
        };
        Some(format!(
            "{} {problem}: {names}{more}. To fix this: symbolon user set {first} {claim}={value}",
            recipe.title
        ))
    };
    required.chain(optional).filter_map(warning).collect()
}

/// Values that every recipe has: the addresses of the app and of this server.
pub(super) async fn common_values(
    node: &RemoteNode,
    globals: &GlobalArgs,
    addresses: &[String],
) -> Result<RecipeValues, Failure> {
    let metadata = node.call(("GET", "/.well-known/openid-configuration"), None).await?;
    let name = match site_name(globals) {
        Some(name) => Some(name),
        None => cluster_site_name(node).await,
    };
    Ok(values::base_values(&metadata.json, name, addresses))
}

/// Replaces the cluster's URLs by those of the app's Keycloak realm, if the cluster serves one for it.
pub(super) async fn use_realm_urls(
    node: &RemoteNode,
    client: &Value,
    values: &mut RecipeValues,
) -> Result<(), Failure> {
    let Some(realm) = client["keycloak_realm"].as_str() else { return Ok(()) };
    let metadata =
        node.raw_response(("GET", &format!("/realms/{realm}/.well-known/openid-configuration")), None).await?;
    if metadata.status == 200 {
        values.extend(values::base_values(&metadata.body, values.get("place").cloned(), &[]));
    }
    Ok(())
}

/// The site name in the cluster-wide settings.
async fn cluster_site_name(node: &RemoteNode) -> Option<String> {
    let reply = node.call(("GET", "/api/admin/settings/pages"), None).await.ok()?;
    let pages: symbolon_api::settings::SettingsSection = reply.decode().ok()?;
    Some(pages.values.get("name").filter(|_| pages.source == "cluster")?.as_str()?.to_owned())
}

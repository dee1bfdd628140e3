//! Tests that a recipe's roles belong to one app, from its registration or conversion to its deletion.

use serde_json::{Map, Value, json};
use symbolon_server::recipes::role_claims::RoleMappings;
use symbolon_server::recipes::{Recipe, Role, built_in_recipes};

use crate::common::WITH_RSA;
use crate::common::browser::Browser;
use crate::common::solo::SingleNode;
use crate::recipe_life_cycle::{start_node, userinfo};

/// Whether an app that gave a role to `group` finds that role in these claims.
fn has_role(claims: &Value, role: &Role, group: &Value) -> bool {
    let lists = |claim: &str, value: &Value| claims[claim].as_array().is_some_and(|all| all.contains(value));
    match role.claims.iter().next() {
        Some((claim, values)) => lists(claim, &values[0]),
        None if role.fixed => lists("groups", &json!(role.group)),
        None => lists("groups", group),
    }
}

/// Adds the app `NAME-USER` with the groups that the console suggests, and gives the user all its roles.
async fn add_instance(admin: &mut Browser<'_>, name: &str, recipe: &Recipe, user: &str) -> Value {
    let world = admin.world;
    let id = format!("{name}-{user}");
    let required = recipe.ask.iter().filter(|(_, ask)| ask.default.is_none());
    let required = Vec::from_iter(required.map(|(key, ask)| (format!("chosen-{key}"), ask.example.as_deref())));
    let mut form = vec![("recipe", name), ("name", &id), ("address", "https://app.example")];
    form.extend(required.iter().map(|(key, example)| (key.as_str(), example.unwrap_or("x"))));
    // Recipes share some default groups, and the apps of earlier ones have been deleted.
    form.push(("confirm_effect", "reused-name"));
    admin.post("/ui/apps/new", &form).await.expect(200);

    // An access rule would hide a leaked role.
    let patch = json!({ "for": null, "redirect_uris": ["https://app.example/back"] });
    let app = world.json("PATCH", &format!("/api/admin/clients/{id}"), Some(patch)).await.expect(200).json();
    for role in &recipe.role {
        let group = app["recipe"][&role.name].as_str().expect("a group");
        let added = world.json("PUT", &format!("/api/admin/users/{user}/groups/{group}"), None).await;
        assert!((200..300).contains(&added.status), "{group}");
    }
    app["recipe"].clone()
}

#[tokio::test]
async fn two_instances_of_every_recipe_have_separate_roles() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    let mut bob = world.browser_for("bob").await;

    for (name, recipe) in built_in_recipes().iter().filter(|(_, recipe)| !recipe.role.is_empty()) {
        let first = add_instance(&mut alice, name, recipe, "alice").await;
        let second = add_instance(&mut alice, name, recipe, "bob").await;

        // The second instance is checked after the first was deleted, which must not affect it.
        for (owner, chosen) in [("alice", first), ("bob", second)] {
            let id = format!("{name}-{owner}");
            for (user, browser) in [("alice", &mut alice), ("bob", &mut bob)] {
                let claims = userinfo(browser, &id, "+groups").await.expect(&id);
                assert!(claims["groups"].is_array(), "{id} needs a list to demote {user}: {claims}");
                for role in &recipe.role {
                    assert_eq!(has_role(&claims, role, &chosen[&role.name]), user == owner, "{id}: {claims}");
                }
            }
            world.json("DELETE", &format!("/api/admin/clients/{id}"), None).await.expect(204);
        }
    }

    let groups = world.admin_get("groups?limit=500").await.to_string();
    assert!(groups.contains("minio-admins-2") && !groups.contains("app_role-"), "{groups}");
}

#[test]
fn attribute_differs_for_another_app_or_other_groups() {
    let attribute = |id: &str, admins: &str| {
        let chosen = [("admin".to_owned(), admins.to_owned())].into();
        RoleMappings::new(&built_in_recipes()["minio"], id, &chosen).claims.remove(0).attribute
    };
    assert_ne!(attribute("a", "it"), attribute("a", "interns"));
    assert_ne!(attribute("a.b", "it"), attribute("a-b", "it"));
    assert!(attribute(&"a".repeat(255), "it").len() <= 128);
}

#[test]
fn scalar_claim_of_a_custom_recipe_keeps_its_name_and_type() {
    let mut recipe = built_in_recipes()["gitea"].clone();
    recipe.role[0].claims.insert("example.org/level".into(), json!(9));
    let roles = RoleMappings::new(&recipe, "git", &recipe.default_values());

    let attribute = &roles.claims[0].attribute;
    let expected = json!({
        "source": "attribute", "from": attribute, "claim": r"example\.org/level",
        "aggregate": true, "multivalued": false, "type": "number",
    });
    let profile = roles.add_to(Map::new());
    assert_eq!(Vec::from_iter(profile["claim_mappings"].as_object().unwrap().values()), [&expected]);
    assert_eq!(roles.group_patch("gitea-admins")["attributes"][attribute], json!(["9"]));
}

fn run(node: &SingleNode, line: &str) -> Value {
    node.run_json(&Vec::from_iter(line.split(' ')), "")
}

fn warnings(node: &SingleNode, line: &str) -> String {
    let output = node.run(&Vec::from_iter(line.split(' ')), "");
    let warnings = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{line}: {warnings}");
    warnings
}

/// The values that an app's only mapping reads from a group.
fn mapped_values(node: &SingleNode, app: &str, group: &str) -> Value {
    let app = run(node, &format!("app show {app}"));
    let mapping = app["claim_mappings"].as_object().and_then(|all| all.values().next()).expect("a mapping");
    run(node, &format!("group show {group}"))["attributes"][mapping["from"].as_str().expect("a name")].clone()
}

/// Registers an instance of MinIO whose roles are group claims.
fn add_with_group_claims(node: &SingleNode, id: &str, admins: &str, writers: &str) {
    run(node, &format!("app add {id} https://app.example/back"));
    run(node, &format!("app set {id} recipe.recipe=minio recipe.admin={admins} recipe.writer={writers}"));
    run(node, &format!("group set {admins} claims.minio_policy=[consoleAdmin]"));
    run(node, &format!("group set {writers} claims.minio_policy=[readwrite]"));
}

#[test]
fn app_add_maps_roles_and_shares_no_default_group() {
    let node = SingleNode::start(WITH_RSA);
    for (app, group) in [
        ("minio", "minio-admins"),
        ("second recipe=minio", "second-admins"),
        ("third recipe=minio admin=it writer=it", "it"),
        ("nextcloud", "admin"),
        ("bookstack", "bookstack-admin"),
    ] {
        let id = app.split(' ').next().unwrap();
        run(&node, &format!("app add {app} https://app.example"));
        assert_eq!(run(&node, &format!("app show {id}"))["recipe"]["admin"], group, "{app}");
    }
    assert!(!warnings(&node, "status").contains("convert-roles"));
    assert_eq!(mapped_values(&node, "third", "it"), json!(["consoleAdmin", "readwrite"]));

    run(&node, "group rename it ops");
    run(&node, "app add grafana https://app.example admin=ops");
    assert_eq!(run(&node, "app show grafana")["recipe"]["admin"], "it", "the app receives the original name");

    run(&node, "app delete second");
    assert_eq!(mapped_values(&node, "minio", "minio-admins"), json!(["consoleAdmin"]));
    assert_eq!(run(&node, "group show minio-admins")["attributes"].as_object().unwrap().len(), 1);
}

#[test]
fn shared_group_claims_are_reported_until_converted() {
    let node = SingleNode::start("");
    add_with_group_claims(&node, "prod", "ops", "devs");
    assert!(!warnings(&node, "status").contains("convert-roles"));

    // This overwrites the claim that made the developers writers in production.
    add_with_group_claims(&node, "test", "devs", "interns");
    assert_eq!(run(&node, "app convert-roles --dry-run")["changed"], false);
    assert!(warnings(&node, "status").contains("convert-roles"));

    assert_eq!(run(&node, "app convert-roles")["changed"], true);
    assert_eq!(mapped_values(&node, "prod", "devs"), json!(["readwrite"]));
    assert_eq!(mapped_values(&node, "test", "devs"), json!(["consoleAdmin"]));
    assert!(mapped_values(&node, "prod", "interns").is_null());
    assert!(run(&node, "group show devs")["claims"]["minio_policy"].is_null());
    assert!(!warnings(&node, "status").contains("convert-roles"));
    assert_eq!(run(&node, "app convert-roles")["changed"], false);
}

#[test]
fn claims_of_deleted_apps_and_of_users_require_force() {
    let node = SingleNode::start("");
    add_with_group_claims(&node, "prod", "ops", "devs");
    add_with_group_claims(&node, "test", "testers", "testers");
    run(&node, "app delete test");
    run(&node, "user add eva --no-password claims.minio_policy=readonly");
    run(&node, "group set ops claims.minio_policy=");
    assert!(warnings(&node, "status").contains("group testers"));

    let refusal = node.run_failing(&["app", "convert-roles"]);
    assert!(refusal.contains("group testers") && refusal.contains("user eva"), "{refusal}");
    assert!(run(&node, "group show devs")["attributes"].is_null());

    run(&node, "app convert-roles --force");
    let values = ["devs", "testers", "ops"].map(|group| mapped_values(&node, "prod", group));
    assert_eq!(json!(values), json!([["readwrite"], null, null]));
    assert!(!warnings(&node, "status").contains("convert-roles"));
}

#[test]
fn forced_conversion_restores_no_role_that_was_reduced() {
    let node = SingleNode::start("");
    add_with_group_claims(&node, "prod", "ops", "devs");
    run(&node, "group set ops claims.minio_policy=[readwrite]");
    run(&node, "group set devs claims.minio_policy=[readwrite,diagnostics]");

    run(&node, "app convert-roles --force");
    assert!(mapped_values(&node, "prod", "ops").is_null());
    assert_eq!(mapped_values(&node, "prod", "devs"), json!(["readwrite"]));
}

#[test]
fn second_instance_that_receives_the_replaced_group_is_reported() {
    let node = SingleNode::start(WITH_RSA);
    warnings(&node, "app add nextcloud https://app.example");
    warnings(&node, "app add cloud recipe=nextcloud admin=it https://app.example");

    for (groups, is_reported) in [("*", true), ("it", false), ("", true)] {
        run(&node, &format!("app set cloud token_groups={groups}"));
        assert_eq!(warnings(&node, "status").contains("token_groups=GROUPS"), is_reported, "{groups}");
    }
}

//! Searches of the audit log by user, the merging of entries and receipts, and the gaps that a search reports.

use serde_json::{Value, json};
use symbolon_core::time::Wall;

use crate::common::TestNode;
use crate::common::browser::html;
use crate::password_link_flows;

/// Stores an entry with this timestamp.
async fn store(world: &TestNode, at_ms: u64, entry: Value) {
    world.node.handle.write_audit_entry(&serde_json::from_value(entry).expect("an entry"), Wall(at_ms));
    world.node.handle.flush_audit_log().await;
}

async fn search(world: &TestNode, query: &str) -> Value {
    world.admin_get(&format!("audit?nodes=all&{query}")).await
}

/// The values of a field in a list, separated by spaces.
fn join_field_values(list: &Value, field: &str) -> String {
    list.as_array().into_iter().flatten().filter_map(|item| item[field].as_str()).collect::<Vec<_>>().join(" ")
}

async fn start_node() -> (TestNode, u64) {
    let (world, _) = password_link_flows::start_node(Default::default()).await;
    world.login("alice", "alice123").await.expect(200);
    let now_ms = search(&world, "limit=1").await["lines"][0]["at_ms"].as_u64().expect("a sign-in");
    (world, now_ms)
}

#[tokio::test(flavor = "multi_thread")]
async fn released_entries_of_a_renamed_and_deleted_user_are_found_under_each_name() {
    let (world, now_ms) = start_node().await;
    let entries = [
        json!({ "actor": "anonymous at ::1", "action": "token", "subject": "wiki", "details": { "user": "eva" } }),
        json!({ "actor": "user eva", "action": "ldap_bind", "subject": "mail" }),
        json!({ "actor": "operator", "action": "apply", "entries": ["memberships/eva in finance"] }),
        json!({ "actor": "operator", "action": "rename_user", "entries": ["aliases/user in eva in berg"] }),
        json!({ "actor": "operator", "action": "edit_group", "subject": "eva", "entries": ["groups/eva"] }),
        json!({ "actor": "operator", "action": "add_user", "subject": "evan" }),
    ];
    for (age_ms, entry) in (0..).zip(entries) {
        store(&world, now_ms - age_ms, entry).await;
    }
    for (query, actions) in [
        ("user=eva", "token ldap_bind apply rename_user"),
        ("user=Berg", "token ldap_bind apply rename_user"),
        ("subject=berg", "token ldap_bind apply rename_user"),
        ("subject=eva", "token ldap_bind apply rename_user edit_group add_user"),
        ("actor=berg", "token ldap_bind"),
        ("subject=finance", "apply"),
        ("user=eva&subject=wiki", "token"),
        ("user=wiki", ""),
    ] {
        assert_eq!(join_field_values(&search(&world, query).await["lines"], "action"), actions, "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_reported_and_only_receipts_without_an_entry_fill_it() {
    let (world, now_ms) = start_node().await;
    assert_eq!(search(&world, "").await["gaps"], json!([]));
    let node = world.node.handle.view().identity.node.to_string();
    for (age_ms, subject) in [(9000, "case-before"), (4000, "case-covered"), (3000, "case-lost")] {
        let at_ms = now_ms - age_ms;
        let entry =
            json!({ "actor": "node n", "action": "changed", "subject": subject, "node": node, "written_ms": at_ms });
        store(&world, now_ms, entry).await;
    }
    let undated =
        json!({ "actor": "node n", "action": "changed", "subject": "undated", "node": node, "written_ms": 0 });
    store(&world, now_ms, undated).await;
    let id = "5f".repeat(16);
    let entry =
        json!({ "actor": "user ada", "action": "put", "subject": "case-entry", "entry_id": id, "origin": node });
    store(&world, now_ms - 4000, entry).await;
    let restore = json!({ "actor": "operator", "action": "restore_backup", "written_ms": now_ms - 5000 });
    store(&world, now_ms - 2000, restore).await;

    let log = search(&world, "subject=case-").await;
    assert_eq!(join_field_values(&log["lines"], "subject"), "case-lost case-entry");
    assert_eq!(join_field_values(&log["gaps"], "kind"), "restored_database");
    for range in [format!("since={}", now_ms / 1000), format!("until={}", now_ms / 1000 - 6)] {
        assert_eq!(search(&world, &range).await["gaps"], json!([]), "{range}");
    }
    for path in ["/ui/audit?q=none", "/ui/audit/export?q=none", "/ui/audit/export?q=none&format=jsonl"] {
        assert!(html(&world.json("GET", path, None).await.expect(200)).contains("restored"), "{path}");
    }
    store(&world, now_ms, json!({ "actor": "node n", "action": "lose_database" })).await;
    assert_eq!(search(&world, "subject=undated").await["lines"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_prints_the_address_and_the_old_and_new_values() {
    let (world, _) = start_node().await;
    for name in ["One", "Two"] {
        world.json("PATCH", "/api/admin/users/bob", Some(json!({ "name": name }))).await.expect(204);
    }
    let table = world.run_ok(&["audit", "--user", "bob"]).await;
    assert!(table.contains("127.0.0.1") && table.contains("name: One -> Two"), "{table}");
}

#[tokio::test(flavor = "multi_thread")]
async fn former_name_and_address_find_a_deleted_user_but_not_the_next_owner_of_the_original_name() {
    let (world, _) = start_node().await;
    let eva = json!({ "username": "eva", "name": "Eva Berg", "email": "eva@example.org", "email_verified": true });
    world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
    world.run_ok(&["user", "rename", "eva", "lind"]).await;
    world.json("DELETE", "/api/admin/users/lind", None).await.expect(204);
    world.recreate_user(json!({ "username": "eva" })).await;
    for (query, accounts) in
        [("user=lind", 1), ("user=eva%40example.org", 1), ("subject=Eva%20Berg", 1), ("user=eva", 2)]
    {
        let actions = join_field_values(&search(&world, query).await["lines"], "action");
        assert!(
            actions.contains("rename_user") && actions.matches("add_user").count() == accounts,
            "{query}: {actions}"
        );
    }
}

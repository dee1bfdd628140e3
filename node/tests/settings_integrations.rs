//! The sections of provisioned apps, webhooks and SCIM sources in the admin API, the console and `apply`. They stay
//! paused, so the node sends no requests.

use std::fs;

use serde_json::json;

use crate::common::browser::html;
use crate::common::solo::SingleNode;
use crate::common::{TestNode, path_in};

const SECRET: &str = "whsec_c2lnbmluZy1zZWNyZXQtb2YtYS10ZXN0";

#[tokio::test]
async fn forms_add_and_remove_integrations_and_invalid_values_name_their_key() {
    let world = TestNode::start_with_admin(&[]).await;
    world
        .json("POST", "/api/admin/clients", Some(json!({ "client_id": "crm", "client_name": "CRM" })))
        .await
        .expect(201);
    let mut alice = world.browser_for("alice").await;
    let lists = ["provisioning", "webhooks", "scim"].map(|kind| format!("/ui/settings/{kind}"));
    let form =
        [("name", "crm"), ("url", "https://crm.example"), ("token", SECRET), ("secret", SECRET), ("paused", "on")];
    for list in &lists {
        let saved = alice.post(list, &form).await.expect(303);
        let status = saved.header("location");
        for page in [list.as_str(), &format!("{list}/crm"), &status[status.find("/ui/").unwrap()..]] {
            let page = html(&alice.get(page).await.expect(200));
            assert!(page.contains("crm") && !page.contains(SECRET));
        }
        alice.post(list, &form).await.expect(400);
    }
    for (days, needs_token) in [("29", true), ("31", false)] {
        alice.post("/ui/settings/scim/crm/tokens", &[("days", days)]).await.expect(200);
        let list = world.json("GET", "/api/admin/scim-sources", None).await.json();
        assert_eq!(list["sources"][0]["needs_token"], needs_token);
    }
    for (kind, values, key) in [
        ("provisioning", json!({ "url": "https://other.example" }), "token"),
        ("provisioning", json!({ "url": "https://crm.example/Users/", "token": "a" }), "url"),
        ("provisioning", json!({ "token": "Bearer hunter2" }), "token"),
        ("provisioning", json!({ "groups": ["staff"] }), "groups"),
        ("webhook", json!({ "url": "http://crm.example" }), "url"),
        ("webhook", json!({ "url": "https://user:hunter2@crm.example" }), "url"),
        ("webhook", json!({ "url": "https://crm.example:99999" }), "url"),
        ("webhook", json!({ "secret": "whsec_hunter22" }), "secret"),
        ("webhook", json!({ "secret": null }), "secret"),
        ("webhook", json!({ "events": ["users.*"] }), "events"),
        ("scim", json!({ "provider": "unknown" }), "provider"),
        ("scim", json!({ "groups": ["admins"] }), "groups"),
        ("scim", json!({ "link_claim": "email" }), "same_users"),
    ] {
        let path = format!("/api/admin/settings/{kind}.crm");
        let error = world.json("PATCH", &path, Some(json!({ "values": values }))).await.json();
        assert!(error["reason"]["field"] == key && !error.to_string().contains("hunter2"), "{values}: {error}");
    }
    for list in &lists {
        alice.post(&format!("{list}/crm/remove"), &[]).await.expect(303);
    }
    assert!(!world.admin_get("settings").await.to_string().contains("crm"));
    world.stop().await;
}

#[test]
fn apply_orders_integrations_around_their_references_and_export_round_trips() {
    let solo = SingleNode::start("");
    let [files, exported] = ["files", "exported"].map(|name| path_in(solo.dir.path(), name));
    fs::create_dir(&files).unwrap();
    fs::write(format!("{files}/secret"), SECRET).unwrap();
    let apply = |text: &str| {
        fs::write(format!("{files}/main.toml"), format!("name = \"main\"\n[groups.staff]\n{text}")).unwrap();
        solo.run_json(&["apply", &files, "--allow-file", &files, "--yes", "--delete", "--allow-mass-removal"], "");
        solo.run_json(&["settings", "list"], "")
    };
    let text = r#"
        [settings]
        provisioning."crm.example" = { url = "https://crm.example/v2/", token.file = "secret", paused = true }
        webhook.hr = { url = "https://hr.example", secret.file = "secret", paused = true }
        scim.work = { provider = "work", groups = ["Sales=staff"] }
        [settings.upstream.work]
        issuer = "https://work.example"
        client_id = "a"
        client_secret.file = "secret"
        allowed_groups = []
        [apps."crm.example"]
        for = ["staff"]
        client_secret.file = "secret"
    "#;
    let (before, applied) = (apply(""), apply(text));
    assert_eq!(applied.as_array().unwrap().len(), before.as_array().unwrap().len() + 4);
    solo.run_json(&["export", &exported, "--name", "main"], "");
    assert!(!fs::read_to_string(format!("{exported}/settings.toml")).unwrap().contains(SECRET));
    solo.run_json(&["apply", &exported, "--yes", "--delete"], "");
    assert_eq!(solo.run_json(&["settings", "list"], ""), applied);
    assert_eq!(apply(""), before);
}

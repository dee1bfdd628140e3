//! Renames through the admin API, the console and the command line.

use serde_json::json;

use crate::common::browser::{Browser, html};
use crate::common::solo::SingleNode;
use crate::common::{TestNode, WITH_RSA};

/// A node on which alice is signed in, and bob is in the group staff.
async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[]).await;
    world.json("PUT", "/api/admin/groups/staff", Some(json!({}))).await.expect(200);
    let bob = json!({ "groups": ["staff"] });
    world.json("PATCH", "/api/admin/users/bob", Some(bob)).await.expect(204);
    world
}

#[tokio::test]
async fn api_accepts_new_names_and_keeps_original_ones_in_released_fields() {
    let world = start_node().await;
    for (path, body, status) in [
        ("users/bob", json!({ "name": "Robert" }), 204),
        ("groups/staff", json!({ "name": "crew" }), 204),
        ("users/alice", json!({ "name": "robert" }), 409),
        ("users/absent", json!({ "name": "free" }), 404),
        ("users/robert", json!({ "name": "" }), 400),
        ("groups/crew", json!({ "name": "admins" }), 400),
    ] {
        world.json("PUT", &format!("/api/admin/{path}/name"), Some(body)).await.expect(status);
    }
    let (user, group) = (world.admin_get("users/robert").await, world.admin_get("groups/crew").await);
    let names = ["username", "current_username", "aliases", "groups", "current_groups"].map(|field| &user[field]);
    assert_eq!(json!(names), json!(["bob", "robert", ["robert"], ["staff"], ["crew"]]));
    assert_eq!(json!([group["name"], group["current_name"]]), json!(["staff", "crew"]));
    for (path, body) in [("users/robert", user), ("groups/crew", group), ("users/bob", json!({ "groups": ["crew"] }))]
    {
        let answer = world.json("PUT", &format!("/api/admin/{path}?wait=all"), Some(body)).await.expect(200).json();
        assert_eq!(answer["changed"], false, "{path}: {answer}");
    }
    let log = world.admin_get("audit?subject=robert").await;
    let lines = log["lines"].as_array().expect("lines");
    let line = lines.iter().find(|line| line["action"] == "rename_user" && line["refused"].is_null());
    assert_eq!(line.expect("an entry")["details"], json!({ "former_name": "bob", "name": "robert" }));

    world.json("DELETE", "/api/admin/users/robert/groups/crew", None).await.expect(204);
    assert_eq!(world.admin_get("groups/crew/members").await["members"], json!([]));
}

#[tokio::test]
async fn console_renames_and_pages_show_the_new_names() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    alice.post("/ui/people/bob/rename", &[("name", "alice")]).await.expect(400);
    for (page, name) in [("people/bob", "robert"), ("groups/staff", "crew"), ("groups/admins", "operators")] {
        alice.get(&format!("/ui/{page}/rename")).await.expect(200);
        alice.post(&format!("/ui/{page}/rename"), &[("name", name)]).await.expect(303);
    }
    for page in ["people?q=rob", "people?group=crew", "people/bob", "people/robert", "groups/crew", "audit"] {
        let text = html(&alice.get(&format!("/ui/{page}")).await.expect(200));
        assert!(text.contains(">robert<") && text.contains("crew"), "{page}: {text}");
    }
    let answer = alice.post("/ui/people/bob/groups", &[("join", "operators")]).await.expect(303);
    assert_eq!(answer.header("location"), "/ui/people/bob/administrator", "the new name needs confirmation too");

    let mut bob = Browser::new(&world);
    bob.password("robert").await;
    assert!(html(&bob.get("/ui/account").await.expect(200)).contains("<h1>robert</h1>"));
}

#[test]
fn commands_rename_and_accept_new_group_names_in_lists() {
    let node = SingleNode::start("");
    let run = |command: &str| node.run_json(&command.split(' ').collect::<Vec<_>>(), "");
    for command in [
        "group add sales",
        "user add eva --no-password --group sales",
        "user rename eva anna",
        "group rename sales crew",
        "user set anna groups=crew",
    ] {
        run(command);
    }
    assert_eq!(run("user show anna")["groups"], json!(["sales"]));
    let table = String::from_utf8(node.run(&["user", "list"], "").stdout).expect("text");
    assert!(table.lines().any(|line| line.starts_with("anna ") && line.ends_with("crew")), "{table}");
    run("user set anna groups-=crew");
    assert_eq!(run("user show eva")["groups"], json!([]));
}

#[test]
fn commands_handle_group_names_that_differ_in_case() {
    let node = SingleNode::start(WITH_RSA);
    let run = |command: &str| node.run_json(&command.split(' ').collect::<Vec<_>>(), "");
    let stderr = |command: &str, code| {
        let output = node.run(&command.split(' ').collect::<Vec<_>>(), "");
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        String::from_utf8(output.stderr).expect("text")
    };
    run("group add Grafana-Admins");
    assert!(stderr("group add grafana-admins", 1).contains("Grafana-Admins"));
    run("app add wiki redirect_uris=https://wiki.example/cb for=admins");
    for (added, warns) in [("grafana-admins", true), ("Grafana-Admins", false)] {
        assert_eq!(stderr(&format!("app set wiki for+={added}"), 0).contains("for+=Grafana-Admins"), warns);
        assert_eq!(run("app set wiki for-=grafana-admins")["for"], json!(["admins"]));
    }
    stderr("app add grafana https://grafana.example", 0);
    assert!(stderr("status", 0).contains("Grafana-Admins, grafana-admins"));
}

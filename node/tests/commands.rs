//! Commands on a running cluster of three real nodes: what a command reports about a change is true on every node.

use std::process::{Command, Stdio};

use serde_json::{Value, json};
use symbolon_server::net::client::Client;

use crate::common::output::test_output;
use crate::common::process::run_with_input;
use crate::common::trio::TestCluster;
use crate::common::wait::eventually;
use crate::common::{ChildGuard, TestNode, free_address, path_in, symbolon};

#[test]
fn adding_and_disabling_a_user_takes_effect_on_all_nodes() {
    let mut cluster = TestCluster::start();
    let added = cluster.run_expecting(
        0,
        &["user", "add", "eva", "email=eva@example.org", "--wait", "all"],
        "kettle orbit mango\n",
        0,
    );
    assert_eq!((&added["peers"], added["held_by"].as_array().map(Vec::len)), (&2.into(), Some(2)), "{added}");
    let cookie = cluster.sign_in(1, "eva", "kettle orbit mango").expect("she is known there at once");
    assert!(cluster.is_signed_in(2, &cookie));
    cluster.run_expecting(1, &["user", "disable", "eva", "--wait", "all"], "", 0);
    assert!(!cluster.is_signed_in(2, &cookie) && cluster.sign_in(2, "eva", "kettle orbit mango").is_none());

    let again = cluster.run_expecting(0, &["user", "add", "eva"], "walnut fjord ticket\n", 1);
    assert!(again.as_str().expect("words").contains("already exists (unchanged)"), "{again}");
    let audit_log = cluster.run_expecting(2, &["audit", "--actor", "operator", "--subject", "eva"], "", 0);
    let lines = audit_log.as_array().expect("lines");
    assert!(lines.iter().any(|line| line["action"] == "add_user" && line["refused"].is_null()), "{audit_log}");
    assert!(lines.iter().any(|line| line["action"] == "add_user" && line["refused"].is_string()), "{audit_log}");

    cluster.stop(2);
    let held = cluster.run_expecting(0, &["user", "enable", "eva", "--wait", "all", "--timeout", "1"], "", 3);
    assert_eq!((held["held_by"].as_array().map(Vec::len), &held["peers"]), (Some(1), &2.into()), "{held}");
}

#[test]
fn audit_log_covers_all_nodes_without_duplicates() {
    let mut cluster = TestCluster::start();
    cluster.run_expecting(
        0,
        &["user", "add", "eva", "--wait", "all"],
        "kettle orbit mango
",
        0,
    );
    let cookie = cluster.sign_in(1, "eva", "kettle orbit mango").expect("she is known there");
    let asked = |cluster: &TestCluster, more: &[&str]| {
        let output = cluster.run(2, &[&["audit", "--limit", "1000"], more].concat(), "");
        let lines: Vec<Value> = serde_json::from_slice(&output.stdout).expect("JSON");
        (lines, String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let is = |line: &Value, what: [&str; 3]| ["where", "actor", "action"].map(|name| &line[name]) == what;
    let is_eva = |line: &&Value| line["entries"].as_array().is_some_and(|all| all.contains(&json!("users/eva")));
    let signed_in = |lines: &[Value]| {
        let hers = lines.iter().filter(|line| is(line, ["n2", "anonymous at 127.0.0.1", "login"]));
        hers.filter(|line| line["subject"] == "eva").find_map(|line| line["session"].as_str().map(str::to_owned))
    };
    eventually("her sign-in is in the trail", || signed_in(&asked(&cluster, &[]).0).is_some());

    let (lines, silent) = asked(&cluster, &[]);
    let added: Vec<&Value> = lines.iter().filter(is_eva).collect();
    assert!(added.len() == 1 && is(added[0], ["n1", "operator", "add_user"]), "{added:?}");
    assert!(!lines.iter().any(|line| line["node"].is_string()) && silent.is_empty(), "{silent}{lines:?}");
    assert!(lines.is_sorted_by_key(|line| line["at_ms"].as_i64()), "{lines:?}");
    let (of_one, _) = asked(&cluster, &["--node", "n2"]);
    assert!(of_one.iter().any(|line| is(line, ["n2", "node n1", "changed"])), "{of_one:?}");
    cluster.run_expecting(0, &["session", "end", &signed_in(&lines).expect("it has an id"), "--wait", "all"], "", 0);
    assert!(!cluster.is_signed_in(1, &cookie), "the id is that of her session");

    cluster.stop(0);
    let (lines, silent) = asked(&cluster, &[]);
    assert!(silent.contains("cannot fetch the audit log of n1"), "{silent}");
    let heard: Vec<&Value> = lines.iter().filter(is_eva).collect();
    assert!(heard.len() == 1 && is(heard[0], ["n1", "operator", "add_user"]), "{heard:?}");
}

#[test]
fn concurrent_additions_of_a_user_merge_into_one() {
    let mut cluster = TestCluster::start();
    cluster.stop(1);
    cluster.run_expecting(0, &["user", "add", "ivo", "nickname=One"], "kettle orbit mango\n", 0);
    cluster.stop(0);
    cluster.stop(2);
    cluster.serve(1);
    cluster.run_expecting(1, &["user", "add", "ivo", "nickname=Two"], "walnut fjord ticket\n", 0);
    cluster.serve(0);
    let show = |node| cluster.run_expecting(node, &["user", "show", "ivo"], "", 0);
    eventually("both nodes show one user", || show(0) == show(1));
    assert_eq!(show(0)["nickname"], "One", "the profile is that of the one who keeps the name");
    for node in 0..2 {
        let audit_log = cluster.run_expecting(node, &["audit", "--here", "--subject", "ivo"], "", 0);
        let lines = audit_log.as_array().expect("lines");
        let other = format!("node n{}", 2 - node);
        assert!(lines.iter().any(|line| line["action"] == "add_user" && line["actor"] == "operator"), "{audit_log}");
        assert!(lines.iter().any(|line| line["action"] == "changed" && line["actor"] == *other), "{audit_log}");
    }
}

#[test]
fn every_collection_has_its_commands_and_each_command_its_page() {
    let help = symbolon(&["--help"]);
    let help = String::from_utf8_lossy(&help.stdout);
    for command in ["user", "group", "app", "scope", "node", "session", "key", "recipe", "status", "audit"] {
        assert!(help.contains(&format!("\n  {command} ")), "{help}");
    }
    assert!(!help.contains("\n  client "), "help recommends `app`: {help}");
    assert!(symbolon(&["client", "--help"]).status.success());
    for shell in ["bash", "zsh", "fish"] {
        assert!(symbolon(&["completions", shell]).stdout.len() > 1000);
    }
    assert!(String::from_utf8_lossy(&symbolon(&["man"]).stdout).contains(".TH symbolon 1"));
    let nowhere = symbolon(&["user", "list"]);
    assert_eq!(nowhere.status.code(), Some(2), "no node is named");
    let remote = run_with_input(&["login", "--url", "http://192.0.2.1"], "secret\n");
    assert!(String::from_utf8_lossy(&remote.stderr).contains("https"), "nothing is sent in the clear");
}

#[tokio::test]
async fn wrapping_keys_are_shared_by_both_of_their_routes() {
    let world = TestNode::start_plain().await;
    world.wait_until_ready().await;
    let paths = ["/api/admin/keys/wrapping", "/api/admin/keys/cluster"];
    world.json("GET", paths[0], None).await.expect(401);
    world.login("alice", "alice123").await.expect(200);
    let key_ids = async |path: &str| {
        let listed = world.json("GET", path, None).await.expect(200).json();
        listed["keys"].as_array().expect("keys").iter().map(|key| key["id"].clone()).collect::<Vec<_>>()
    };
    for (path, letter) in paths.into_iter().zip(["B", "C"]) {
        let before = key_ids(path).await;
        world.json("PUT", path, Some(json!({ "key": "AAAA" }))).await.expect_error(400, "invalid");
        world.json("PUT", path, Some(json!({ "key": letter.repeat(42) + "A" }))).await.expect(204);
        let after = key_ids(paths[0]).await;
        assert_eq!(after.iter().filter(|id| !before.contains(id)).count(), 1, "{path}: {before:?} {after:?}");
        assert_eq!(after, key_ids(paths[1]).await, "{path}");
    }
}

#[test]
fn member_list_reports_an_expelled_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let first = free_address().to_string();
    let origin = format!("https://{first}");
    let config = |name: &str| path_in(dir.path(), &format!("{name}/symbolon.toml"));
    let init = |name: &str, listen: &str| {
        let made =
            symbolon(&["init", &path_in(dir.path(), name), "--name", name, "--listen", listen, "--issuer", &origin]);
        assert!(made.status.success(), "{made:?}");
        String::from_utf8(made.stdout).expect("text")
    };
    let run = |arguments: &[&str], input: &str| {
        run_with_input(&[&["--config", &config("n1"), "--json"], arguments].concat(), input)
    };
    let serve = |name: &str, more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["serve", "--config", &config(name)]).args(more).stdout(Stdio::null()).stderr(test_output());
        let process = ChildGuard(command.spawn().expect("the binary runs"));
        eventually("the node is ready", || {
            let status: Value = serde_json::from_slice(&run(&["status"], "").stdout).unwrap_or_default();
            status.as_array().into_iter().flatten().any(|node| node["name"] == *name && node["state"] == "ready")
        });
        process
    };
    let printed = init("n1", &first);
    let word_after = |mark: &str| printed.split(mark).nth(1).and_then(|rest| rest.split_whitespace().next());
    let _n1 = serve("n1", &[]);
    let invited: Value = serde_json::from_slice(&run(&["node", "invite"], "").stdout).expect("JSON");
    init("n2", &free_address().to_string());
    let _n2 = serve("n2", &["--join", invited["invitation"].as_str().expect("an invitation")]);

    let client = Client::new(Some(&dir.path().join("n1/tls/ca.pem"))).expect("a CA certificate");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let credentials =
        json!({ "username": "admin", "password": word_after("has the password ").expect("a password") });
    let members = || {
        let login =
            runtime.block_on(client.send_request(&origin, ("POST", "/api/auth/login"), None, Some(&credentials)));
        let cookie = login.expect("a response").cookie.expect("a session");
        let list = runtime.block_on(client.send_request(
            &origin,
            ("GET", "/api/admin/members"),
            Some(cookie.as_str()),
            None,
        ));
        list.expect("a response").body
    };
    let statuses = |list: &Value| {
        let status = |node: &Value| (node["name"].clone(), node["status"].clone());
        list.as_array().expect("nodes").iter().map(status).collect::<Vec<_>>()
    };
    let before = members();
    assert!(statuses(&before["members"]).contains(&(json!("n2"), json!("member"))), "{before}");
    assert_eq!(before["expelled"], json!([]), "{before}");

    let key = word_after("The cluster key is ").expect("a cluster key");
    let expelled = run(&["node", "expel", "n2"], &format!("{key}\n"));
    assert!(expelled.status.success(), "{expelled:?}");
    let after = members();
    assert_eq!(statuses(&after["members"]), [(json!("n1"), json!("member"))], "{after}");
    assert_eq!(statuses(&after["expelled"]), [(json!("n2"), json!("expelled"))], "{after}");
}

#[test]
fn only_a_revocation_that_reached_no_peer_prints_a_warning() {
    // `app add` prints a proxy configuration, which requires an issuer with a valid port.
    let mut cluster = TestCluster::start_with_config(|text| text.replace("127.0.0.1:0", "127.0.0.1:8443"));
    let warns = |cluster: &TestCluster, command: &str| {
        let output = cluster.run(0, &Vec::from_iter(command.split(' ')), "kettle orbit mango\n");
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8_lossy(&output.stderr).contains("WARNING")
    };
    assert!(!warns(&cluster, "user add eva --wait all"));
    cluster.stop(2);
    assert!(!warns(&cluster, "user disable eva --wait 1 --timeout 60"), "one peer is enough");
    cluster.stop(1);
    let add_wiki = "app add wiki redirect_uris=https://wiki.example/back for=crew";
    for (command, is_revocation) in [
        ("user enable eva", false),
        ("user add tom", false),
        ("user set eva name=Eva", false),
        ("group add crew", false),
        ("group add-member crew eva", false),
        ("group remove-member crew eva", true),
        (add_wiki, false),
        ("app set wiki for=crew,admins", false),
        ("app set wiki for=admins", true),
        ("app set wiki second_factor=required", true),
        ("app deny wiki eva", true),
        ("app set wiki for=", true),
        // A peer may have enabled the app meanwhile.
        ("app set wiki for=", true),
        ("app delete wiki", true),
        (add_wiki, false),
        ("app add nas https://nas.example protect=true bypass=/a", false),
        ("app set nas bypass+=/b", false),
        ("app set nas bypass-=/a", true),
        ("session end wiki --app-of eva", true),
        ("user disable eva", true),
        ("user delete tom", true),
    ] {
        assert_eq!(warns(&cluster, &format!("{command} --timeout 0.01")), is_revocation, "{command}");
    }
}

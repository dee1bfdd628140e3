//! Commands on a running cluster of three real nodes: what a command reports about a change is true on every node.

use serde_json::{Value, json};

use crate::common::symbolon;
use crate::common::trio::{Trio, eventually, with_input};

#[test]
fn a_user_is_added_here_signs_in_there_and_is_shut_out_everywhere() {
    let mut trio = Trio::start();
    let added = trio.ends(0, &["user", "add", "eva", "email=eva@example.org", "--wait", "all"], "secret 1\n", 0);
    assert_eq!((&added["peers"], added["held_by"].as_array().map(Vec::len)), (&2.into(), Some(2)), "{added}");
    let cookie = trio.sign_in(1, "eva", "secret 1").expect("she is known there at once");
    assert!(trio.is_signed_in(2, &cookie));
    trio.ends(1, &["user", "disable", "eva", "--wait", "all"], "", 0);
    assert!(!trio.is_signed_in(2, &cookie) && trio.sign_in(2, "eva", "secret 1").is_none());

    let again = trio.ends(0, &["user", "add", "eva"], "secret 2\n", 1);
    assert!(again.as_str().expect("words").contains("exists already (unchanged)"), "{again}");
    let trail = trio.ends(2, &["audit", "--actor", "operator", "--subject", "eva"], "", 0);
    let lines = trail.as_array().expect("lines");
    assert!(lines.iter().any(|line| line["action"] == "add_user" && line["refused"].is_null()), "{trail}");
    assert!(lines.iter().any(|line| line["action"] == "add_user" && line["refused"].is_string()), "{trail}");

    trio.stop(2);
    let held = trio.ends(0, &["user", "enable", "eva", "--wait", "all", "--timeout", "1"], "", 3);
    assert_eq!((held["held_by"].as_array().map(Vec::len), &held["peers"]), (Some(1), &2.into()), "{held}");
}

#[test]
fn one_trail_tells_of_all_nodes_and_each_thing_once() {
    let mut trio = Trio::start();
    trio.ends(
        0,
        &["user", "add", "eva", "--wait", "all"],
        "secret 1
",
        0,
    );
    let cookie = trio.sign_in(1, "eva", "secret 1").expect("she is known there");
    let asked = |trio: &Trio, more: &[&str]| {
        let output = trio.ask(2, &[&["audit", "--limit", "1000"], more].concat(), "");
        let lines: Vec<Value> = serde_json::from_slice(&output.stdout).expect("JSON");
        (lines, String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let is = |line: &Value, what: [&str; 3]| ["where", "actor", "action"].map(|name| &line[name]) == what;
    let is_eva = |line: &&Value| line["entries"].as_array().is_some_and(|all| all.contains(&json!("users/eva")));
    let signed_in = |lines: &[Value]| {
        let hers = lines.iter().filter(|line| is(line, ["n2", "anonymous at 127.0.0.1", "login"]));
        hers.filter(|line| line["subject"] == "eva").find_map(|line| line["session"].as_str().map(str::to_owned))
    };
    eventually("her sign-in is in the trail", || signed_in(&asked(&trio, &[]).0).is_some());

    let (lines, silent) = asked(&trio, &[]);
    let added: Vec<&Value> = lines.iter().filter(is_eva).collect();
    assert!(added.len() == 1 && is(added[0], ["n1", "operator", "add_user"]), "{added:?}");
    assert!(!lines.iter().any(|line| line["node"].is_string()) && silent.is_empty(), "{silent}{lines:?}");
    assert!(lines.is_sorted_by_key(|line| line["at_ms"].as_i64()), "{lines:?}");
    let (of_one, _) = asked(&trio, &["--node", "n2"]);
    assert!(of_one.iter().any(|line| is(line, ["n2", "node n1", "changed"])), "{of_one:?}");
    trio.ends(0, &["session", "end", &signed_in(&lines).expect("it has an id"), "--wait", "all"], "", 0);
    assert!(!trio.is_signed_in(1, &cookie), "the id is that of her session");

    trio.stop(0);
    let (lines, silent) = asked(&trio, &[]);
    assert!(silent.contains("n1 does not tell its lines"), "{silent}");
    let heard: Vec<&Value> = lines.iter().filter(is_eva).collect();
    assert!(heard.len() == 1 && is(heard[0], ["n1", "node n1", "changed"]), "{heard:?}");
}

#[test]
fn two_who_add_one_user_apart_have_added_one_user() {
    let mut trio = Trio::start();
    trio.stop(1);
    trio.ends(0, &["user", "add", "ivo", "nickname=One"], "secret 1\n", 0);
    trio.stop(0);
    trio.stop(2);
    trio.serve(1);
    trio.ends(1, &["user", "add", "ivo", "nickname=Two"], "secret 2\n", 0);
    trio.serve(0);
    let show = |node| trio.ends(node, &["user", "show", "ivo"], "", 0);
    eventually("both nodes show one user", || show(0) == show(1));
    assert_eq!(show(0)["nickname"], "One", "the profile is that of the one who keeps the name");
    for node in 0..2 {
        let trail = trio.ends(node, &["audit", "--here", "--subject", "ivo"], "", 0);
        let lines = trail.as_array().expect("lines");
        let other = format!("node n{}", 2 - node);
        assert!(lines.iter().any(|line| line["action"] == "add_user" && line["actor"] == "operator"), "{trail}");
        assert!(lines.iter().any(|line| line["action"] == "changed" && line["actor"] == *other), "{trail}");
    }
}

#[test]
fn every_collection_has_its_commands_and_each_command_its_page() {
    let help = symbolon(&["--help"]);
    let help = String::from_utf8_lossy(&help.stdout);
    for command in ["user", "group", "app", "scope", "node", "session", "key", "recipe", "status", "audit"] {
        assert!(help.contains(&format!("\n  {command} ")), "{help}");
    }
    // Former command names still work. Help shows them only where there is no new name.
    for (former, now) in [("client", "app"), ("cluster", "node")] {
        assert!(!help.contains(&format!("\n  {former} ")) && help.contains(&format!("\n  {now} ")), "{help}");
        assert!(symbolon(&[former, "--help"]).status.success());
    }
    for shell in ["bash", "zsh", "fish"] {
        assert!(symbolon(&["completions", shell]).stdout.len() > 1000);
    }
    assert!(String::from_utf8_lossy(&symbolon(&["man"]).stdout).contains(".TH symbolon 1"));
    let nowhere = symbolon(&["user", "list"]);
    assert_eq!(nowhere.status.code(), Some(2), "no node is named");
    let remote = with_input(&["login", "--url", "http://192.0.2.1"], "secret\n");
    assert!(String::from_utf8_lossy(&remote.stderr).contains("https"), "nothing is sent in the clear");
}

//! Conventions that all commands share: help, aliases, flags for fields, durations and confirmation.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::process::Output;

use serde_json::Value;
use symbolon_node::cli;

use crate::common::process::{bounded_command, stderr_text};
use crate::common::solo::SingleNode;
use crate::common::{open_pty, path_in, symbolon};

/// Every visible command below `parent`, with its full name.
fn descendants(path: &str, parent: &clap::Command) -> Vec<(String, clap::Command)> {
    let mut all = Vec::new();
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        let path = format!("{path} {}", command.get_name());
        all.extend(descendants(&path, command));
        all.push((path, command.clone()));
    }
    all
}

/// The primary name of the command that a command line selects.
fn resolve(line: &str) -> String {
    let matches = cli::command().try_get_matches_from(["symbolon"].into_iter().chain(line.split(' ')));
    let matches = matches.unwrap_or_else(|error| panic!("{line}: {error}"));
    let (noun, matches) = matches.subcommand().expect("a command");
    format!("{noun} {}", matches.subcommand_name().expect("a subcommand"))
}

/// Runs a command whose standard input is a terminal on which `typed` was entered.
fn run_in_terminal(config: &str, line: &str, typed: &str) -> Output {
    let (keyboard, screen) = open_pty();
    let mut keyboard = File::from(keyboard);
    keyboard.write_all(typed.as_bytes()).expect("the terminal is open");
    bounded_command(&["--config", config])
        .args(line.split(' '))
        .stdin(screen)
        .output()
        .expect("coreutils has timeout")
}

#[test]
fn every_command_has_its_own_description_and_every_argument_has_help() {
    cli::command().debug_assert();
    let root = cli::command();
    assert!(root.get_about().is_some_and(|about| about.to_string().contains("OpenID Connect provider")));
    let mut commands = descendants("symbolon", &root);
    assert!(commands.iter().any(|(path, _)| path == "symbolon scope add"), "generated commands are included");
    commands.push(("symbolon".to_owned(), root));
    let mut described = BTreeMap::new();
    for (path, command) in commands {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        assert!(!about.is_empty(), "`{path}` has no description");
        for argument in command.get_arguments() {
            assert!(argument.get_help().is_some(), "`{path}` has no help for {}", argument.get_id());
        }
        let other = described.insert(about, path.clone());
        assert_eq!(other, None, "`{path}` has the description of another command");
    }
}

#[test]
fn common_verbs_select_the_right_command() {
    for noun in ["user", "group", "app", "client", "scope", "exchange-rule", "trusted-issuer"] {
        for (alias, verb) in
            [("create x", "add"), ("get x", "show"), ("ls", "list"), ("update x", "set"), ("rm x", "delete")]
        {
            assert_eq!(resolve(&format!("{noun} {alias}")), format!("{noun} {verb}"));
        }
    }
    for (line, command) in [
        ("group add-member staff eva", "group add-member"),
        ("node add", "node invite"),
        ("node delete n2", "node expel"),
        ("node rm n2", "node expel"),
        ("node leave", "node leave"),
        ("key add", "key rotate"),
        ("key delete x", "key withdraw"),
        ("key revoke x", "key withdraw"),
        ("session delete x", "session end"),
        ("recipe get grafana", "recipe show"),
    ] {
        assert_eq!(resolve(line), command);
    }
}

#[test]
fn since_accepts_units_and_bare_hours_and_rejects_the_rest() {
    let seconds = |text: &str| {
        let matches = cli::command().try_get_matches_from(["symbolon", "audit", &format!("--since={text}")]).ok()?;
        matches.subcommand_matches("audit")?.get_one::<std::time::Duration>("since").map(|age| age.as_secs())
    };
    let valid = [("0", 0), ("24", 86_400), ("24h", 86_400), ("90s", 90), ("1h30m", 5400), ("2w1d", 1_296_000)];
    for (text, expected) in valid {
        assert_eq!(seconds(text), Some(expected), "{text}");
    }
    for text in ["", "h", "-1h", "1.5h", "1h30", "3y", "1é", "18446744073709551615w"] {
        assert_eq!(seconds(text), None, "{text}");
    }
    assert_eq!(symbolon(&["audit", "--since", "yesterday"]).status.code(), Some(2));
}

#[test]
fn flags_set_user_fields_and_conflict_with_the_same_field() {
    let solo = SingleNode::start("");
    let run = |line: &str| solo.run_json(&line.split(' ').collect::<Vec<_>>(), "");
    run("user create eva --no-password --email eva@example.org --email-verified --name Eva nickname=e");
    run("user update eva --given-name Eve --family-name Adams");
    let eva = run("user get eva");
    let fields = ["email", "name", "nickname", "given_name", "family_name"].map(|name| eva[name].as_str());
    assert_eq!(fields, ["eva@example.org", "Eva", "e", "Eve", "Adams"].map(Some), "{eva}");
    assert_eq!(eva["email_verified"], true, "{eva}");
    run("user invite tom --email tom@example.org");
    assert_eq!(run("user get tom")["email"], "tom@example.org");

    let both = solo.run(&["user", "set", "eva", "email=a@example.org", "--email", "b@example.org"], "");
    assert_eq!(both.status.code(), Some(2), "{}", stderr_text(&both));
    assert_eq!(run("user get eva")["email"], "eva@example.org");

    run("group create editors");
    let is_member = |user: Value| user["groups"].as_array().is_some_and(|groups| groups.contains(&"editors".into()));
    run("group add-member editors eva");
    assert!(is_member(run("user get eva")));
    run("group remove-member editors eva");
    assert!(!is_member(run("user get eva")));
    assert!(run("audit --since 24h").is_array());
    assert_eq!(run("node changed --since 1w")["complete"], true);
}

#[test]
fn deleting_requires_confirmation_only_at_a_terminal() {
    let solo = SingleNode::start("");
    let exists = |name: &str| solo.run(&["group", "show", name], "").status.success();
    for name in ["asked", "forced", "piped"] {
        solo.run_json(&["group", "add", name], "");
    }
    // The last input is Ctrl-D.
    for typed in ["n\n", "\n", "yesterday\n", "\u{4}"] {
        let declined = run_in_terminal(&solo.config(), "group rm asked", typed);
        assert_eq!(declined.status.code(), Some(1), "{typed:?}: {}", stderr_text(&declined));
        assert!(exists("asked"), "{typed:?}");
    }
    let confirmed = run_in_terminal(&solo.config(), "group rm asked", "y\n");
    assert!(confirmed.status.success() && !exists("asked"), "{}", stderr_text(&confirmed));

    let forced = run_in_terminal(&solo.config(), "group delete forced --yes", "n\n");
    let piped = solo.run(&["group", "delete", "piped"], "n\n");
    for (name, output) in [("forced", forced), ("piped", piped)] {
        assert!(output.status.success() && !exists(name), "{}", stderr_text(&output));
        assert!(!stderr_text(&output).contains("[y/N]"), "{name}");
    }
}

#[test]
fn every_destructive_command_asks_and_names_its_target() {
    let dir = tempfile::tempdir().expect("a directory");
    let missing = path_in(dir.path(), "symbolon.toml");
    let groups = cli::command();
    let deletable = groups.get_subcommands().filter(|group| group.find_subcommand("delete").is_some());
    let mut lines: Vec<String> = deletable.map(|group| format!("{} delete target", group.get_name())).collect();
    // Ending a session only signs the user out.
    lines.retain(|line| !line.starts_with("session "));
    lines.extend(["user reset-factors target", "node leave", "node accept-database"].map(str::to_owned));
    for line in lines {
        let declined = run_in_terminal(&missing, &line, "n\n");
        let prompt = stderr_text(&declined);
        assert!(declined.status.code() == Some(1) && prompt.contains("[y/N]"), "{line}: {prompt}");
        assert_eq!(prompt.contains("target"), line.ends_with("target"), "{line}: {prompt}");
        // With the flag, the command gets as far as reading the configuration.
        let skipped = run_in_terminal(&missing, &format!("{line} -y"), "n\n");
        assert_eq!(skipped.status.code(), Some(2), "{line}: {}", stderr_text(&skipped));
    }
    assert!(!stderr_text(&run_in_terminal(&missing, "user disable target", "n\n")).contains("[y/N]"));
}

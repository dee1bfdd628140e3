//! Tests that a join and a manual key rotation name the apps that cache signing keys, and the remedy, and the
//! other warnings of `symbolon key`.

use symbolon_server::recipes::key_cache::{CachingApp, warnings};
use symbolon_server::recipes::{RecipeValues, built_in_recipes};

use crate::common::browser::html;
use crate::common::process::{serve_command, serve_until, symbolon_ok};
use crate::common::solo::SingleNode;
use crate::common::wait::eventually;
use crate::common::{ChildGuard, TestNode, free_address, init_node_dir_with_rsa, path_in, symbolon};

const REMEDY: &str = "php occ user_oidc:provider 'home' --clientid='nextcloud'";

#[test]
fn invitation_join_and_rotation_name_only_the_apps_that_cache_keys() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = |name| path_in(dir.path(), name);
    symbolon_ok(&["init", &path("n1"), "--listen", &free_address().to_string()]);
    let config = path("n1/symbolon.toml");
    let _first = serve_until(&config, &["status", "--check"]);
    let run = |command: &[&str]| {
        let output = symbolon(&[&["--config", &config], command].concat());
        assert!(output.status.success(), "{command:?}: {output:?}");
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    };

    run(&["app", "add", "grafana", "https://grafana.example"]);
    let [_, warning] = run(&["node", "invite"]);
    assert!(!warning.contains("new keys"), "{warning}");

    run(&["app", "add", "nextcloud", "https://cloud.example", "provider=home"]);
    let [invitation, at_invitation] = run(&["node", "invite"]);
    let [_, at_rotation] = run(&["key", "rotate"]);

    symbolon_ok(&["init", &path("n2"), "--listen", &free_address().to_string(), "--join", invitation.trim()]);
    let log = std::fs::File::create(path("n2.log")).expect("the directory is writable");
    let _second = ChildGuard::spawn(serve_command(&path("n2/symbolon.toml")).stderr(log));
    let read_log = || std::fs::read_to_string(path("n2.log")).expect("the log exists");
    eventually("the new node logs the remedy", || read_log().contains(REMEDY));
    let at_join = read_log();

    for warning in [at_invitation, at_rotation, at_join] {
        assert!(warning.contains("60 min") && warning.contains(REMEDY) && !warning.contains("grafana"), "{warning}");
    }
}

#[tokio::test]
async fn console_names_a_caching_app_with_the_keys_and_with_an_invitation() {
    let node = TestNode::start_with_admin_in(init_node_dir_with_rsa(), &[]).await;
    let mut alice = node.browser_for("alice").await;
    assert!(!alice.page("/ui/advanced").await.contains("key-caches"));

    alice.post("/ui/apps/new", &[("recipe", "bookstack"), ("address", "https://wiki.example")]).await.expect(200);
    let invitation = html(&alice.post("/ui/nodes/invite", &[]).await.expect(200));
    for page in [invitation, alice.page("/ui/advanced").await] {
        assert!(page.contains("15 min") && page.contains("php artisan cache:clear"), "{page}");
    }
}

#[test]
fn every_recorded_command_renders_and_warnings_are_bounded() {
    for (name, recipe) in built_in_recipes() {
        let Some(cache) = &recipe.key_cache else { continue };
        let chosen = RecipeValues::from([("recipe".to_owned(), (*name).to_owned())]);
        let app = CachingApp::from_client(name, &chosen).expect("the recipe has a cache");

        assert_eq!(app.command.is_some(), cache.clear.is_some(), "{name}");
        assert_eq!(warnings(&vec![app; 100]).len(), 21);
    }
}

fn kids_in_stage(solo: &SingleNode, stage: &str) -> Vec<String> {
    let keys = solo.run_json(&["key", "list"], "");
    let matching = keys.as_array().expect("a list").iter().filter(|key| key["stage"] == stage);
    matching.map(|key| key["kid"].as_str().expect("a key ID").to_owned()).collect()
}

#[test]
fn withdrawal_names_the_existing_successor_and_accepts_a_leading_hyphen() {
    let solo = SingleNode::start("");
    assert!(solo.run_failing(&["key", "show", "-x1"]).contains("symbolon key list"));
    assert!(!solo.run_failing(&["key", "withdraw", "-x1"]).contains("Usage"));

    solo.run_json(&["key", "rotate"], "");
    let active = kids_in_stage(&solo, "active").remove(0);
    let successor = kids_in_stage(&solo, "upcoming").remove(0);
    let withdraw = |kid: &str| {
        let output = solo.run(&["key", "withdraw", kid, "--yes"], "");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };

    assert!(withdraw(&active).contains(&format!("key withdraw {successor}")));
    assert!(!withdraw(&successor).contains("key withdraw"));
}

#[test]
fn rotation_warns_only_of_an_algorithm_at_its_key_limit() {
    let solo = SingleNode::start("[tokens]\njwks_max_age_s = 0\nid_token_algorithms = [\"ES256\", \"ML-DSA-44\"]");
    eventually("both keys sign", || kids_in_stage(&solo, "active").len() == 2);
    assert!(solo.run_json(&["key", "rotate"], "")["warning"].is_null());
    eventually("both keys are replaced", || kids_in_stage(&solo, "retiring").len() == 2);

    let warning = solo.run_json(&["key", "rotate"], "")["warning"].to_string();
    assert!(warning.contains("ML-DSA-44") && !warning.contains("ES256"), "{warning}");
}

//! Recovery on real nodes: the import record, the `unconfirmed` mark, rollbacks, `node accept-database` and `init --like`.

use std::fs;
use std::path::PathBuf;

use serde_json::json;
use symbolon_server::cluster::cluster_file::ClusterFile;

use crate::common::process::{NodeProcess, run_with_input};
use crate::common::trio::bootstrap_as_alice;
use crate::common::wait::eventually;
use crate::common::{init_node_dir, path_in, symbolon};
use crate::settings_general::first_backup;

/// The command that shows that a node has started. It succeeds even if the database is unconfirmed.
const LIST_USERS: &[&str] = &["user", "list"];

/// Restarts the node after `change`, and returns true if its database is then unconfirmed.
fn is_rolled_back_after(node: &mut NodeProcess, change: impl FnOnce(&NodeProcess)) -> bool {
    node.stop();
    change(node);
    node.serve_until(LIST_USERS);

    let readiness = || node.request(("GET", "/readyz"), None, None);
    let is_unconfirmed = || readiness().body["alarms"][0]["name"] == "unconfirmed";
    eventually("the node is ready or unconfirmed", || readiness().status == 200 || is_unconfirmed());
    is_unconfirmed()
}

#[track_caller]
fn assert_unconfirmed(node: &NodeProcess) {
    let ready = node.request(("GET", "/readyz"), None, None);
    assert_eq!((ready.status, &ready.body["alarms"][0]["name"]), (503, &json!("unconfirmed")));
    assert_eq!(node.login("alice", "alice123").status, 503);
    let status = node.try_json(&["status"]).expect("the node reports its status").to_string();
    assert!(status.contains("symbolon node accept-database"), "{status}");
    let realm_paths = ["/realms/acme/protocol/openid-connect/certs", "/realms/acme/.well-known/openid-configuration"];
    for path in realm_paths.into_iter().chain(["/jwks"]) {
        assert_eq!(node.request(("GET", path), None, None).status, 503, "{path}");
    }
}

#[test]
fn lone_node_with_lost_database_needs_acceptance_and_does_not_reimport() {
    let dir = init_node_dir();
    let mut node = NodeProcess::first(dir.path());
    node.serve_until(LIST_USERS);
    assert_eq!(node.try_json(&["node", "accept-database"]), None, "an intact database cannot be accepted");
    node.stop();
    fs::remove_dir_all(node.home.join("data")).expect("the node has served");
    node.serve_until(LIST_USERS);
    assert_unconfirmed(&node);
    let (files, exported) = (path_in(dir.path(), "files"), path_in(dir.path(), "exported"));
    fs::create_dir(&files).expect("our directory");
    fs::write(path_in(dir.path(), "files/main.toml"), "name = 'main'\n[groups.staff]").expect("our file");
    let csv = path_in(dir.path(), "users.csv");
    fs::write(&csv, "username\nada\n").expect("our file");
    let commands: [&[&str]; 3] =
        [&["apply", &files, "--yes"], &["export", &exported], &["import", "csv", &csv, "--yes"]];
    assert_eq!(commands.map(|command| node.try_json(command).is_some()), [false; 3]);
    let review = node.try_json(&["node", "accept-database"]).expect("the database is unconfirmed");
    assert_eq!(review["administrators"], json!([]));
    node.wait_until_ready();
    assert_eq!(commands.map(|command| node.try_json(command).is_some()), [true; 3]);
    assert_eq!(node.login("alice", "alice123").status, 401);

    node.stop();
    fs::write(node.home.join("identity.imports"), "damaged").expect("our file");
    let refused = symbolon(&["serve", "--config", &node.config()]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("identity.imports"), "{refused:?}");
}

/// Stops a node and copies its database. Returns the action that copies it back.
fn copy_database(node: &mut NodeProcess) -> impl Fn(&NodeProcess) + use<> {
    node.stop();
    let files = ["data/symbolon.db", "data/symbolon.db-wal"].map(|name| node.home.join(name));
    let copy = files.each_ref().map(|file| fs::read(file).expect("the node was killed"));
    move |node| {
        fs::remove_file(node.home.join("data/symbolon.db-shm")).unwrap_or_default();
        files.iter().zip(&copy).for_each(|(file, bytes)| fs::write(file, bytes).expect("our file"));
    }
}

#[test]
fn lone_node_detects_a_rollback_by_its_position_file() {
    let dir = init_node_dir();
    let mut node = NodeProcess::first(dir.path());
    assert!(!is_rolled_back_after(&mut node, |_| ()));
    let copy_back = copy_database(&mut node);
    let damage =
        |node: &NodeProcess| fs::write(node.home.join("identity.position"), "x".repeat(300)).expect("our file");
    assert!(!is_rolled_back_after(&mut node, damage));
    assert!(is_rolled_back_after(&mut node, copy_back));
    assert_unconfirmed(&node);
    node.try_json(&["node", "accept-database"]).expect("the database was rolled back");
    assert!(!is_rolled_back_after(&mut node, |_| ()));
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn lone_node_learns_of_a_rollback_from_a_command_or_a_backup() {
    let dir = init_node_dir();
    let mut node = NodeProcess::first(dir.path());
    let accept =
        |node: &NodeProcess| node.try_json(&["node", "accept-database"]).expect("the database was rolled back");
    assert!(!is_rolled_back_after(&mut node, |_| ()));
    let copy_back = copy_database(&mut node);
    assert!(is_rolled_back_after(&mut node, |node| drop(node.try_json(&["node", "mark-rolled-back"]))));
    accept(&node);
    node.try_json(&["node", "mark-rolled-back"]).expect("the node is running");
    accept(&node);

    node.try_json(&["settings", "set", "backups", "interval_hours=24"]).expect("a valid schedule");
    crate::settings_general::first_backup(&node.home.join("data/backups"));
    assert!(is_rolled_back_after(&mut node, |node| {
        copy_back(node);
        fs::remove_file(node.home.join("identity.position")).expect("the node has written it");
    }));
    accept(&node);
    assert!(!is_rolled_back_after(&mut node, |_| ()), "an acceptance overrides the backup");
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn late_backup_disk_reveals_a_rollback_and_keeps_the_newer_backup() {
    let dir = init_node_dir();
    let mut node = NodeProcess::first(dir.path());
    let (disk, unmounted) = (node.home.join("disk"), node.home.join("away"));
    node.edit_config(|text| text.replace("[node]", "[node]\nbackup_dir = \"disk\""));
    let set = |node: &NodeProcess, value: &str| {
        node.try_json(&["settings", "set", "backups", value]).expect("a valid value")
    };
    let has_alarm =
        |node: &NodeProcess, name: &str| node.request(("GET", "/readyz"), None, None).body.to_string().contains(name);
    assert!(!is_rolled_back_after(&mut node, |_| ()));
    set(&node, "keep=1");
    set(&node, "interval_hours=24");
    let first = first_backup(&disk);
    let copy_back = copy_database(&mut node);
    fs::remove_file(first).expect("our file");
    node.serve_until(LIST_USERS);
    let written = first_backup(&disk);
    // An old name makes the next backup due, and this one the first to expire.
    let newer = PathBuf::from(format!("{}-20200101T000000Z.tar", written.rsplit_once('-').expect("a time").0));
    assert!(!is_rolled_back_after(&mut node, |node| {
        copy_back(node);
        fs::remove_file(node.home.join("identity.position")).expect("the node has written it");
        fs::rename(&written, &newer).and_then(|()| fs::rename(&disk, &unmounted)).expect("our files");
    }));
    eventually("the missing disk is reported", || has_alarm(&node, "backup_failed"));
    fs::rename(&unmounted, &disk).expect("our directory");
    eventually("backups are paused", || has_alarm(&node, "unconfirmed") && !has_alarm(&node, "backup_failed"));
    let count = || {
        fs::read_dir(&disk)
            .expect("our directory")
            .flatten()
            .filter(|it| it.path().extension() == newer.extension())
            .count()
    };
    assert_eq!((newer.exists(), count(), node.try_json(&["settings", "test", "backups"])), (true, 1, None));

    node.try_json(&["node", "accept-database"]).expect("the database was rolled back");
    eventually("backups resume", || count() == 2);
    assert!(node.try_json(&["settings", "test", "backups"]).is_some());
    assert!(newer.exists() && !has_alarm(&node, "unconfirmed"));
}

#[test]
fn backup_of_unconfirmed_database_replaces_no_earlier_backup() {
    let dir = init_node_dir();
    let mut node = NodeProcess::first(dir.path());
    let config = node.config();
    let back_up = |file: &str| symbolon(&["--config", &config, "backup", file, "--without-identity", "--force"]);
    let nightly = path_in(dir.path(), "nightly.tar");
    node.serve_until(LIST_USERS);
    node.wait_until_ready();
    assert!(back_up(&nightly).status.success());
    let good = fs::read(&nightly).expect("the backup was written");

    node.stop();
    fs::remove_dir_all(node.home.join("data")).expect("the node has served");
    node.serve_until(LIST_USERS);
    let other = path_in(dir.path(), "other.tar");
    eventually("a backup under a new name succeeds with a warning", || {
        fs::remove_file(&other).unwrap_or_default();
        let output = back_up(&other);
        output.status.success() && String::from_utf8_lossy(&output.stderr).contains("unconfirmed")
    });
    assert!(!back_up(&nightly).status.success(), "the database was lost");
    let invited = symbolon(&["--config", &node.config(), "node", "invite"]);
    assert!(String::from_utf8_lossy(&invited.stderr).contains("unconfirmed"), "{invited:?}");

    node.stop();
    node.try_json(&["restore", &nightly, "--force"]).expect("the backup is restored");
    assert!(!back_up(&nightly).status.success(), "the restored node has not started yet");
    assert_eq!(fs::read(&nightly).expect("the backup is kept"), good);
    node.serve_until(LIST_USERS);
    node.wait_until_ready();
    assert!(back_up(&nightly).status.success(), "the database was accepted");
}

#[test]
fn restore_without_known_peers_warns_only_on_a_new_machine() {
    let dir = init_node_dir();
    let mut node = NodeProcess::first(dir.path());
    node.serve_until(LIST_USERS);
    node.wait_until_ready();
    let (config, backup) = (node.config(), path_in(dir.path(), "full.tar"));
    let passphrase = "a long enough passphrase\n";
    assert!(run_with_input(&["--config", &config, "backup", &backup], passphrase).status.success());
    node.stop();
    let warns = || {
        let restored = run_with_input(&["restore", &backup, &path_in(dir.path(), "node"), "--force"], passphrase);
        assert!(restored.status.success(), "{restored:?}");
        String::from_utf8_lossy(&restored.stdout).contains("If other nodes joined")
    };
    assert!(!warns(), "identity.peers would list later peers");
    fs::remove_dir_all(&node.home).expect("our directory");
    assert!(warns());
}

#[test]
fn restore_without_the_peers_file_waits_for_all_peers_or_a_named_one() {
    let dir = init_node_dir();
    let mut one = NodeProcess::first(dir.path());
    one.serve_until(LIST_USERS);
    let [mut two, mut three] = ["n2", "n3"].map(|name| NodeProcess::init_like(dir.path(), name));
    for other in [&mut two, &mut three] {
        other.serve_until(LIST_USERS);
        other.wait_until_ready();
        let joined = bootstrap_as_alice(&[&one, &*other]);
        assert!(joined.status.success(), "{joined:?}");
    }
    let backup = path_in(dir.path(), "n1.tar");
    one.try_json(&["backup", &backup, "--without-identity"]).expect("the backup is written");
    (one.process, three.process) = (None, None);
    let peers = one.home.join("identity.peers");
    fs::remove_file(&peers).expect("the node has peers");
    // The second restore finds a peers file, but one that was rebuilt from the backup.
    for _ in 0..2 {
        one.stop();
        one.try_json(&["restore", &backup, "--force"]).expect("the backup is restored");
        one.serve_until(LIST_USERS);
        assert_unconfirmed(&one);
        assert!(
            peers.exists() && one.try_json(&["status"]).expect("a status").to_string().contains("node resume --from")
        );
    }
    assert!(one.try_json(&["group", "add", "staff"]).is_none() && one.try_json(&["node", "resume"]).is_none());
    eventually("a restriction is accepted", || one.try_json(&["user", "disable", "bob"]).is_some());
    one.try_json(&["node", "resume", "--from", "n2"]).expect("n2 is a peer");
    one.wait_until_ready();
    eventually("the restriction replicates", || two.login("bob", "alice123").status == 401);
}

#[test]
fn like_node_revives_no_deleted_user_and_its_restore_waits_for_the_peer() {
    let dir = init_node_dir();
    let mut one = NodeProcess::first(dir.path());
    one.serve_until(LIST_USERS);
    one.try_json(&["user", "delete", "bob"]).expect("bob was imported");
    let mut two = NodeProcess::init_like(dir.path(), "n2");
    let cluster = ClusterFile::read(&two.home.join("identity.cluster")).expect("readable").expect("init wrote it");
    let [founding, like] = &cluster.statements[..] else { panic!("two statements are expected") };
    assert!(like.made <= founding.made, "a later statement would raise the alarm `impersonated` on the first node");
    two.serve_until(LIST_USERS);
    two.wait_until_ready();
    assert_eq!(two.login("bob", "alice123").status, 401, "only administrators can bootstrap");
    let cookie = two.login("alice", "alice123").cookie.expect("the login for bootstrap succeeds");
    assert_eq!(two.request(("GET", "/api/admin/users"), Some(&cookie), None).status, 401);
    let joined = bootstrap_as_alice(&[&one, &two]);
    assert!(joined.status.success(), "{joined:?}");
    assert!([&one, &two].iter().all(|node| node.try_json(&["user", "show", "bob"]).is_none()));

    let backup = path_in(dir.path(), "n2.tar");
    two.try_json(&["backup", &backup, "--without-identity"]).expect("the backup is written");
    one.try_json(&["user", "disable", "alice"]).expect("alice exists");
    (one.process, two.process) = (None, None);
    two.try_json(&["restore", &backup, "--force"]).expect("the backup is restored");
    two.serve_until(LIST_USERS);
    assert_unconfirmed(&two);
    one.serve_until(LIST_USERS);
    two.wait_until_ready();
    assert_eq!(two.login("alice", "alice123").status, 401);
}

#[test]
fn bootstrap_of_like_nodes_alone_fails_until_one_is_accepted() {
    let dir = init_node_dir();
    let [mut one, mut two] = ["n1", "n2"].map(|name| NodeProcess::init_like(dir.path(), name));
    one.serve_until(LIST_USERS);
    two.serve_until(LIST_USERS);
    let joined = bootstrap_as_alice(&[&one, &two]);
    assert!(String::from_utf8_lossy(&joined.stderr).contains("accept-database"), "{joined:?}");
    one.try_json(&["node", "accept-database"]).expect("the node is joining");
    eventually("the users are imported", || two.try_json(&["user", "show", "bob"]).is_some());
}

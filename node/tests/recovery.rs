//! Recovery on real nodes: the import record, the `unconfirmed` mark, rollbacks, `node accept-database` and `init --like`.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use symbolon_server::cluster::cluster_file::ClusterFile;
use symbolon_server::net::client::{Client, NodeResponse};
use tempfile::TempDir;

use crate::common::output::test_output;
use crate::common::trio::{eventually, run_with_input};
use crate::common::{ChildGuard, free_address, init_node_dir, path_in, symbolon};
use crate::settings_general::first_backup;

/// A node in a directory of its own, with the users `alice` and `bob` in its users file.
struct Member {
    home: PathBuf,
    origin: String,
    ca: PathBuf,
    process: Option<ChildGuard>,
}

impl Member {
    /// A node made with `init --like`.
    fn joining(dir: &TempDir, name: &str) -> Member {
        let listen = free_address().to_string();
        let output = symbolon(&[
            "init",
            &path_in(dir.path(), name),
            "--listen",
            &listen,
            "--like",
            &path_in(dir.path(), "node"),
        ]);
        assert!(output.status.success(), "{output:?}");
        let (home, ca) = (dir.path().join(name), dir.path().join("node/tls/ca.pem"));
        Member { home, origin: format!("https://{listen}"), ca, process: None }
    }

    /// The first node of a cluster.
    fn first(dir: &TempDir) -> Member {
        let (home, listen) = (dir.path().join("node"), free_address().to_string());
        let text = fs::read_to_string(home.join("symbolon.toml")).expect("init wrote it");
        fs::write(home.join("symbolon.toml"), text.replace("127.0.0.1:0", &listen)).expect("our file");
        Member { ca: home.join("tls/ca.pem"), home, origin: format!("https://{listen}"), process: None }
    }

    fn serve(&mut self) {
        self.process = None;
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["serve", "--config", &path_in(&self.home, "symbolon.toml")]);
        self.process =
            Some(ChildGuard(command.stdout(Stdio::null()).stderr(test_output()).spawn().expect("it runs")));
        eventually("the node answers", || self.run(&["user", "list"]).is_some());
    }

    /// The JSON output of a command, if it succeeds.
    fn run(&self, arguments: &[&str]) -> Option<Value> {
        let output = symbolon(&[&["--config", &path_in(&self.home, "symbolon.toml"), "--json"], arguments].concat());
        output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap_or_default())
    }

    fn request(&self, endpoint: (&str, &str), cookie: Option<&str>, body: Option<&Value>) -> NodeResponse {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let client = Client::new(Some(&self.ca)).expect("the CA of init");
        runtime.block_on(client.send_request(&self.origin, endpoint, cookie, body)).expect("the node answers")
    }

    fn log_in(&self, user: &str) -> NodeResponse {
        self.request(("POST", "/api/auth/login"), None, Some(&json!({ "username": user, "password": "alice123" })))
    }

    fn wait_until_ready(&self) {
        eventually("the node is ready", || self.request(("GET", "/readyz"), None, None).status == 200);
    }

    /// Restarts the node after `change`, and returns true if it then reports a rollback.
    fn is_rolled_back_after(&mut self, change: impl FnOnce(&Member)) -> bool {
        self.process = None;
        change(self);
        self.serve();
        self.wait_until_ready();
        let ready = self.request(("GET", "/readyz"), None, None);
        ready.body["alarms"].as_array().is_some_and(|alarms| alarms.iter().any(|it| it["name"] == "rolled_back"))
    }

    #[track_caller]
    fn assert_unconfirmed(&self) {
        let ready = self.request(("GET", "/readyz"), None, None);
        assert_eq!((ready.status, &ready.body["alarms"][0]["name"]), (503, &json!("unconfirmed")));
        assert_eq!(self.log_in("alice").status, 503);
        let status = self.run(&["status"]).expect("the node reports its status").to_string();
        assert!(status.contains("symbolon node accept-database"), "{status}");
        let realm_paths =
            ["/realms/acme/protocol/openid-connect/certs", "/realms/acme/.well-known/openid-configuration"];
        for path in realm_paths.into_iter().chain(["/jwks"]) {
            assert_eq!(self.request(("GET", path), None, None).status, 503, "{path}");
        }
    }
}

fn bootstrap(one: &Member, other: &Member) -> std::process::Output {
    let ca = one.ca.display().to_string();
    run_with_input(
        &["cluster", "bootstrap", "--user", "alice", "--ca", &ca, &one.origin, &other.origin],
        "alice123\n",
    )
}

#[test]
fn lone_node_with_lost_database_needs_acceptance_and_does_not_reimport() {
    let dir = init_node_dir();
    let mut node = Member::first(&dir);
    node.serve();
    assert_eq!(node.run(&["node", "accept-database"]), None, "an intact database cannot be accepted");
    node.process = None;
    fs::remove_dir_all(node.home.join("data")).expect("the node has served");
    node.serve();
    node.assert_unconfirmed();
    let (files, exported) = (path_in(dir.path(), "files"), path_in(dir.path(), "exported"));
    fs::create_dir(&files).expect("our directory");
    fs::write(path_in(dir.path(), "files/main.toml"), "name = 'main'\n[groups.staff]").expect("our file");
    let csv = path_in(dir.path(), "users.csv");
    fs::write(&csv, "username\nada\n").expect("our file");
    let commands: [&[&str]; 3] =
        [&["apply", &files, "--yes"], &["export", &exported], &["import", "csv", &csv, "--yes"]];
    assert_eq!(commands.map(|command| node.run(command).is_some()), [false; 3]);
    let review = node.run(&["node", "accept-database"]).expect("the database is unconfirmed");
    assert_eq!(review["administrators"], json!([]));
    node.wait_until_ready();
    assert_eq!(commands.map(|command| node.run(command).is_some()), [true; 3]);
    assert_eq!(node.log_in("alice").status, 401);

    node.process = None;
    fs::write(node.home.join("identity.imports"), "damaged").expect("our file");
    let refused = symbolon(&["serve", "--config", &path_in(&node.home, "symbolon.toml")]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("identity.imports"), "{refused:?}");
}

/// Stops a node and copies its database. Returns the action that copies it back.
fn copy_database(node: &mut Member) -> impl Fn(&Member) + use<> {
    node.process = None;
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
    let mut node = Member::first(&dir);
    assert!(!node.is_rolled_back_after(|_| ()));
    let copy_back = copy_database(&mut node);
    let damage = |node: &Member| fs::write(node.home.join("identity.position"), "x".repeat(300)).expect("our file");
    assert!(!node.is_rolled_back_after(damage));
    assert!(node.is_rolled_back_after(copy_back));
    node.run(&["node", "accept-database"]).expect("the database was rolled back");
    assert!(!node.is_rolled_back_after(|_| ()));
}

#[test]
#[ignore = "slow; FULL=1 runs it"]
fn lone_node_learns_of_a_rollback_from_a_command_or_a_backup() {
    let dir = init_node_dir();
    let mut node = Member::first(&dir);
    let accept = |node: &Member| node.run(&["node", "accept-database"]).expect("the database was rolled back");
    assert!(!node.is_rolled_back_after(|_| ()));
    let copy_back = copy_database(&mut node);
    assert!(node.is_rolled_back_after(|node| drop(node.run(&["node", "mark-rolled-back"]))));
    accept(&node);
    node.run(&["node", "mark-rolled-back"]).expect("the node is running");
    accept(&node);

    node.run(&["settings", "set", "backups", "interval_hours=24"]).expect("a valid schedule");
    eventually("a scheduled backup exists", || node.home.join("data/last-backup").exists());
    assert!(node.is_rolled_back_after(|node| {
        copy_back(node);
        fs::remove_file(node.home.join("identity.position")).expect("the node has written it");
    }));
    accept(&node);
    assert!(!node.is_rolled_back_after(|_| ()), "an acceptance overrides the backup");
}

#[test]
#[ignore = "slow; FULL=1 runs it"]
fn late_backup_disk_reveals_a_rollback_and_keeps_the_newer_backup() {
    let dir = init_node_dir();
    let mut node = Member::first(&dir);
    let (config, disk, unmounted) = (node.home.join("symbolon.toml"), node.home.join("disk"), node.home.join("away"));
    let text = fs::read_to_string(&config).expect("init wrote it");
    fs::write(&config, text.replace("[node]", "[node]\nbackup_dir = \"disk\"")).expect("our file");
    let set = |node: &Member, value: &str| node.run(&["settings", "set", "backups", value]).expect("a valid value");
    let has_alarm =
        |node: &Member, name: &str| node.request(("GET", "/readyz"), None, None).body.to_string().contains(name);
    assert!(!node.is_rolled_back_after(|_| ()));
    set(&node, "keep=1");
    set(&node, "interval_hours=24");
    let first = first_backup(&disk);
    let copy_back = copy_database(&mut node);
    fs::remove_file(first).expect("our file");
    node.serve();
    let written = first_backup(&disk);
    // An old name makes the next backup due, and this one the first to expire.
    let newer = PathBuf::from(format!("{}-20200101T000000Z.tar", written.rsplit_once('-').expect("a time").0));
    assert!(!node.is_rolled_back_after(|node| {
        copy_back(node);
        fs::remove_file(node.home.join("identity.position")).expect("the node has written it");
        fs::rename(&written, &newer).and_then(|()| fs::rename(&disk, &unmounted)).expect("our files");
    }));
    eventually("the missing disk is reported", || has_alarm(&node, "backup_failed"));
    fs::rename(&unmounted, &disk).expect("our directory");
    eventually("backups are paused", || has_alarm(&node, "rolled_back") && !has_alarm(&node, "backup_failed"));
    let count = || {
        fs::read_dir(&disk)
            .expect("our directory")
            .flatten()
            .filter(|it| it.path().extension() == newer.extension())
            .count()
    };
    assert_eq!((newer.exists(), count(), node.run(&["settings", "test", "backups"])), (true, 1, None));

    node.run(&["node", "accept-database"]).expect("the database was rolled back");
    eventually("backups resume", || count() == 2);
    assert!(node.run(&["settings", "test", "backups"]).is_some());
    assert!(newer.exists() && !has_alarm(&node, "rolled_back"));
}

#[test]
fn backup_of_unconfirmed_database_replaces_no_earlier_backup() {
    let dir = init_node_dir();
    let mut node = Member::first(&dir);
    let config = path_in(&node.home, "symbolon.toml");
    let back_up = |file: &str| symbolon(&["--config", &config, "backup", file, "--without-identity", "--force"]);
    let nightly = path_in(dir.path(), "nightly.tar");
    node.serve();
    node.wait_until_ready();
    assert!(back_up(&nightly).status.success());
    let good = fs::read(&nightly).expect("the backup was written");

    node.process = None;
    fs::remove_dir_all(node.home.join("data")).expect("the node has served");
    node.serve();
    let other = path_in(dir.path(), "other.tar");
    eventually("a backup under a new name succeeds with a warning", || {
        fs::remove_file(&other).unwrap_or_default();
        let output = back_up(&other);
        output.status.success() && String::from_utf8_lossy(&output.stderr).contains("unconfirmed")
    });
    assert!(!back_up(&nightly).status.success(), "the database was lost");
    let invited = symbolon(&["--config", &path_in(&node.home, "symbolon.toml"), "node", "invite"]);
    assert!(String::from_utf8_lossy(&invited.stderr).contains("unconfirmed"), "{invited:?}");

    node.process = None;
    node.run(&["restore", &nightly, "--force"]).expect("the backup is restored");
    assert!(!back_up(&nightly).status.success(), "the restored node has not started yet");
    assert_eq!(fs::read(&nightly).expect("the backup is kept"), good);
    node.serve();
    node.wait_until_ready();
    assert!(back_up(&nightly).status.success(), "the database was accepted");
}

#[test]
fn restore_without_known_peers_warns_only_on_a_new_machine() {
    let dir = init_node_dir();
    let mut node = Member::first(&dir);
    node.serve();
    node.wait_until_ready();
    let (config, backup) = (path_in(&node.home, "symbolon.toml"), path_in(dir.path(), "full.tar"));
    let passphrase = "a long enough passphrase\n";
    assert!(run_with_input(&["--config", &config, "backup", &backup], passphrase).status.success());
    node.process = None;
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
    let mut one = Member::first(&dir);
    one.serve();
    let [mut two, mut three] = ["n2", "n3"].map(|name| Member::joining(&dir, name));
    for other in [&mut two, &mut three] {
        other.serve();
        other.wait_until_ready();
        let joined = bootstrap(&one, other);
        assert!(joined.status.success(), "{joined:?}");
    }
    let backup = path_in(dir.path(), "n1.tar");
    one.run(&["backup", &backup, "--without-identity"]).expect("the backup is written");
    (one.process, three.process) = (None, None);
    let peers = one.home.join("identity.peers");
    fs::remove_file(&peers).expect("the node has peers");
    // The second restore finds a peers file, but one that was rebuilt from the backup.
    for _ in 0..2 {
        one.process = None;
        one.run(&["restore", &backup, "--force"]).expect("the backup is restored");
        one.serve();
        one.assert_unconfirmed();
        assert!(peers.exists() && one.run(&["status"]).expect("a status").to_string().contains("node resume --from"));
    }
    assert!(one.run(&["group", "add", "staff"]).is_none() && one.run(&["node", "resume"]).is_none());
    eventually("a restriction is accepted", || one.run(&["user", "disable", "bob"]).is_some());
    one.run(&["node", "resume", "--from", "n2"]).expect("n2 is a peer");
    one.wait_until_ready();
    eventually("the restriction replicates", || two.log_in("bob").status == 401);
}

#[test]
fn like_node_revives_no_deleted_user_and_its_restore_waits_for_the_peer() {
    let dir = init_node_dir();
    let mut one = Member::first(&dir);
    one.serve();
    one.run(&["user", "delete", "bob"]).expect("bob was imported");
    let mut two = Member::joining(&dir, "n2");
    let cluster = ClusterFile::read(&two.home.join("identity.cluster")).expect("readable").expect("init wrote it");
    let [founding, like] = &cluster.statements[..] else { panic!("two statements are expected") };
    assert!(like.made <= founding.made, "a later statement would raise the alarm `impersonated` on the first node");
    two.serve();
    two.wait_until_ready();
    assert_eq!(two.log_in("bob").status, 401, "only administrators can bootstrap");
    let cookie = two.log_in("alice").cookie.expect("the login for bootstrap succeeds");
    assert_eq!(two.request(("GET", "/api/admin/users"), Some(&cookie), None).status, 401);
    let joined = bootstrap(&one, &two);
    assert!(joined.status.success(), "{joined:?}");
    assert!([&one, &two].iter().all(|node| node.run(&["user", "show", "bob"]).is_none()));

    let backup = path_in(dir.path(), "n2.tar");
    two.run(&["backup", &backup, "--without-identity"]).expect("the backup is written");
    one.run(&["user", "disable", "alice"]).expect("alice exists");
    (one.process, two.process) = (None, None);
    two.run(&["restore", &backup, "--force"]).expect("the backup is restored");
    two.serve();
    two.assert_unconfirmed();
    one.serve();
    two.wait_until_ready();
    assert_eq!(two.log_in("alice").status, 401);
}

#[test]
fn bootstrap_of_like_nodes_alone_fails_until_one_is_accepted() {
    let dir = init_node_dir();
    let [mut one, mut two] = ["n1", "n2"].map(|name| Member::joining(&dir, name));
    one.serve();
    two.serve();
    let joined = bootstrap(&one, &two);
    assert!(String::from_utf8_lossy(&joined.stderr).contains("accept-database"), "{joined:?}");
    one.run(&["node", "accept-database"]).expect("the node is joining");
    eventually("the users are imported", || two.run(&["user", "show", "bob"]).is_some());
}

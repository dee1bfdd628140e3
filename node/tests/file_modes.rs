//! `serve` tightens the modes of private files that the node owns, and leaves shared files and other users' files alone.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::geteuid;
use symbolon_server::storage::permissions::{
    GROUP_AND_OTHERS, GROUP_AND_OTHERS_WRITE, RestrictOutcome, restrict_permissions,
};
use tempfile::TempDir;

use crate::common::process::{serve_command, symbolon_ok};
use crate::common::skip::skip;
use crate::common::wait::eventually;
use crate::common::{ChildGuard, free_address, path_in, symbolon};

const SECRET: &str = "c2l4dGVlbiBieXRlcyBhbmQgc2l4dGVlbiBtb3JlIQ";
/// A user other than the one that runs the tests.
const OTHER_USER: u32 = 65532;

fn mode(path: impl AsRef<Path>) -> u32 {
    fs::metadata(path).expect("it exists").permissions().mode() & 0o777
}

fn set_mode(path: impl AsRef<Path>, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("our file");
}

/// A node that has run before and was killed, so that its write-ahead log remains.
fn stopped_node() -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    assert!(
        symbolon(&["init", &path_in(dir.path(), "node"), "--listen", &free_address().to_string()]).status.success()
    );
    drop(serve(&dir, &[]));
    dir
}

/// Starts the node with its log in the file `log`.
fn start(dir: &TempDir, environment: &[(&str, &str)]) -> ChildGuard {
    let mut command = serve_command(&path_in(dir.path(), "node/symbolon.toml"));
    let log = File::create(dir.path().join("log")).expect("our directory");
    ChildGuard::spawn(command.envs(environment.iter().copied()).stdin(Stdio::null()).stderr(log))
}

fn serve(dir: &TempDir, environment: &[(&str, &str)]) -> ChildGuard {
    let (process, config) = (start(dir, environment), path_in(dir.path(), "node/symbolon.toml"));
    eventually("the node is ready", || symbolon(&["--config", &config, "status", "--check"]).status.success());
    process
}

#[test]
fn serve_tightens_and_logs_every_private_file_that_was_widened() {
    let dir = stopped_node();
    let node = dir.path().join("node");
    let copies = ["identity.key.before-restore", "data/symbolon.db.before-restore", "data/symbolon.db.version-2"];
    for name in ["link.secret", "mail.token"].into_iter().chain(copies) {
        fs::write(node.join(name), SECRET).expect("our directory");
    }
    let private = [
        "identity.key",
        "identity.key.before-restore",
        "identity.imports",
        "identity.position",
        "mail.token",
        "users.toml",
        "link.secret",
        "tls/server.key",
        "tls/ca.key",
        "data/symbolon.db",
        "data/symbolon.db-wal",
        "data/symbolon.db-shm",
        "data/symbolon.db.before-restore",
        "data/symbolon.db.version-2",
        "data/symbolon.lock",
    ];
    let environment = [
        ("SYMBOLON_LINK__SECRET_FILE", "link.secret"),
        ("SYMBOLON_LINK__MODE", "permissive"),
        ("SYMBOLON_MAIL__SERVER", "smtp://localhost"),
        ("SYMBOLON_MAIL__FROM", "sso@example.com"),
        ("SYMBOLON_MAIL__USER", "sso@example.com"),
        ("SYMBOLON_MAIL__OAUTH_TOKEN_URL", "https://localhost/token"),
        ("SYMBOLON_MAIL__OAUTH_CLIENT_ID", "symbolon"),
        ("SYMBOLON_MAIL__OAUTH_REFRESH_TOKEN_FILE", "mail.token"),
    ];
    for widened in [0o660, 0o666] {
        private.iter().for_each(|name| set_mode(node.join(name), widened));
        ["", "data", "tls"].iter().for_each(|name| set_mode(node.join(name), 0o2775));
        set_mode(node.join("tls/server.pem"), 0o664);
        let checked = symbolon(&["config", "check", "--config", &path_in(&node, "symbolon.toml")]);
        assert_eq!(checked.status.success(), widened == 0o660, "{checked:?}");
        assert_eq!(mode(node.join("identity.key")), widened, "only the server changes modes");

        let _running = serve(&dir, &environment);
        let log = fs::read_to_string(dir.path().join("log")).expect("a log");
        for name in private {
            assert_eq!(mode(node.join(name)), 0o600, "{name}");
            assert!(log.contains(&format!("node/{name} ")), "{name}: {log}");
        }
        let others = ["", "data", "tls", "tls/server.pem"].map(|name| mode(node.join(name)));
        assert_eq!(others, [0o775, 0o755, 0o755, 0o664]);
    }
}

#[test]
fn new_directories_are_writable_only_by_their_owner_with_any_umask() {
    for (umask, expected) in [("000", 0o755), ("002", 0o755), ("077", 0o700)] {
        let dir = tempfile::tempdir().expect("a directory");
        let with_umask = |arguments: &[&str]| {
            let mut command = Command::new("sh");
            command.args(["-c", r#"umask "$0" && exec "$@""#, umask, env!("CARGO_BIN_EXE_symbolon")]);
            command.args(arguments).current_dir(dir.path()).stdin(Stdio::null());
            command
        };

        let init = with_umask(&["init", "node", "--listen", &free_address().to_string()]).output().expect("a shell");
        assert!(init.status.success(), "{init:?}");
        assert_eq!(mode(dir.path().join("node/tls")), expected, "umask {umask}");

        let mut serve = with_umask(&["serve", "--config", "node/symbolon.toml"]);
        let _running = ChildGuard::spawn(serve.stdout(Stdio::null()).stderr(Stdio::null()));
        eventually("the data directory exists", || dir.path().join("node/data").exists());
        assert_eq!(["node", "node/data"].map(|name| mode(dir.path().join(name))), [expected; 2], "umask {umask}");
    }
}

#[test]
fn files_outside_the_node_directory_keep_their_group_access() {
    let dir = stopped_node();
    let (key, secret) = (path_in(dir.path(), "shared.key"), path_in(dir.path(), "shared.secret"));
    fs::copy(dir.path().join("node/tls/server.key"), &key).expect("our directory");
    fs::write(&secret, SECRET).expect("our directory");
    set_mode(&key, 0o640);
    set_mode(&secret, 0o644);
    let environment = [
        ("SYMBOLON_TLS__KEY", &*key),
        ("SYMBOLON_LINK__SECRET_FILE", &*secret),
        ("SYMBOLON_LINK__MODE", "permissive"),
    ];
    let _running = serve(&dir, &environment);
    assert_eq!((mode(&key), mode(&secret)), (0o640, 0o640));
}

#[test]
fn files_of_another_user_may_be_shared_with_a_group_but_not_with_everyone() {
    if !geteuid().is_root() {
        return skip("requires root, to change the owner of files");
    }
    let dir = stopped_node();
    let files = ["node/identity.key", "node/data/symbolon.db"].map(|name| dir.path().join(name));
    for file in &files {
        chown(file, Some(OTHER_USER), None).expect("root may");
        set_mode(file, 0o660);
    }
    drop(serve(&dir, &[]));
    for file in &files {
        assert_eq!(mode(file), 0o660);
        set_mode(file, 0o664);
        let mut refused = start(&dir, &[]);
        eventually("the node exits", || refused.0.try_wait().expect("our process").is_some());
        assert_eq!((refused.0.wait().expect("it has exited").code(), mode(file)), (Some(1), 0o664));
        set_mode(file, 0o660);
    }
}

#[test]
fn restrict_skips_missing_files_and_sticky_directories() {
    let dir = tempfile::tempdir().expect("a directory");
    assert_eq!(
        restrict_permissions(&dir.path().join("missing"), GROUP_AND_OTHERS).ok(),
        Some(RestrictOutcome::Unchanged)
    );
    set_mode(dir.path(), 0o1777);
    assert_eq!(restrict_permissions(dir.path(), GROUP_AND_OTHERS_WRITE).ok(), Some(RestrictOutcome::Unchanged));
    set_mode(dir.path(), 0o777);
    assert_eq!(
        restrict_permissions(dir.path(), GROUP_AND_OTHERS_WRITE).ok(),
        Some(RestrictOutcome::Tightened { from: 0o777, to: 0o755 })
    );
}

#[test]
fn a_command_tightens_the_saved_session() {
    let dir = tempfile::tempdir().expect("a directory");
    let (directory, session) = (dir.path().join("symbolon"), dir.path().join("symbolon/session.json"));
    fs::create_dir(&directory).expect("our directory");
    fs::write(&session, "{}").expect("our directory");
    set_mode(&directory, 0o770);
    set_mode(&session, 0o660);
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["--url", &format!("http://{}", free_address()), "user", "list"]).env("XDG_STATE_HOME", dir.path());
    assert_eq!(command.output().expect("the binary runs").status.code(), Some(1), "the file is not a session");
    assert_eq!((mode(directory), mode(session)), (0o700, 0o600));
}

#[test]
fn files_that_root_writes_stay_readable_by_the_node() {
    if !geteuid().is_root() {
        return skip("requires root, to change the owner of files");
    }
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| path_in(dir.path(), name);
    let access =
        |name: &str| fs::metadata(path(name)).map(|file| (file.uid(), file.gid(), mode(path(name)))).unwrap();
    let run = |command: &[&str]| symbolon_ok(&[&["--config", &path("node/symbolon.toml")], command].concat());
    let issue = || run(&["certificate", "issue", "--ca", &path("ca"), "--new-key"]);
    let key = "node/tls/server.key";

    symbolon_ok(&["init", &path("node")]);
    fs::create_dir(path("ca")).unwrap();
    set_mode(dir.path(), 0o755);
    for name in ["ca", "node", "node/identity.key", "node/symbolon.toml", "node/tls"] {
        chown(path(name), Some(OTHER_USER), Some(OTHER_USER)).unwrap();
    }
    symbolon_ok(&["certificate", "authority", &path("ca")]);
    assert_eq!(access("ca/ca.key").0, 0, "a new CA key is not given away");

    for user in [OTHER_USER, 0] {
        chown(path(key), Some(user), Some(OTHER_USER)).unwrap();
        issue();
        assert_eq!(access(key), (OTHER_USER, OTHER_USER, 0o600));
    }

    fs::remove_dir_all(path("node/tls")).unwrap();
    issue();
    run(&["identity", "unprotect"]);
    assert_eq!([key, "node/identity.key"].map(access), [(OTHER_USER, OTHER_USER, 0o600); 2]);
}

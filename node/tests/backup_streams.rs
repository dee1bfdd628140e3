//! Backups through standard output and standard input, as `kubectl exec` and `docker exec` require.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::common::workdir::WorkDir;
use crate::common::{ChildGuard, free_address, open_pty};

const PASSPHRASE: &[u8] = b"correct horse battery\n";
const CONFIG: &str = "n1/symbolon.toml";

/// A stopped node that has run once.
fn used_node() -> WorkDir {
    let home = WorkDir::with_node();
    drop(home.serve_ready("n1"));
    home
}

fn back_up(home: &WorkDir) -> Vec<u8> {
    home.run_ok(&["--config", CONFIG, "backup", "-"], PASSPHRASE).stdout
}

/// The names in a directory, without SQLite's journals.
fn names(home: &WorkDir, dir: &str) -> Vec<String> {
    let entries = fs::read_dir(home.path().join(dir)).expect("a directory").flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.retain(|name| !name.starts_with("symbolon.db-"));
    names.sort();
    names
}

fn json(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).expect("JSON")
}

#[test]
fn a_node_is_backed_up_verified_and_restored_through_pipes() {
    let home = used_node();
    let written = home.run_ok(&["--config", CONFIG, "--json", "backup", "-", "--key-file", "-"], PASSPHRASE);
    assert_eq!(json(&written.stderr)["bytes"], written.stdout.len(), "standard output has only the archive");
    assert_eq!(names(&home, "."), ["n1"]);
    assert_eq!(names(&home, "n1/data"), ["last-backup", "last-full-backup", "symbolon.db", "symbolon.lock"]);

    let stream = [PASSPHRASE, &written.stdout].concat();
    let verified = home.run_ok(&["--json", "backup", "--verify", "-", "--key-file", "-"], &stream);
    assert_eq!(json(&verified.stdout)["signature_verified"], true);
    home.run_ok(&["restore", "-", "n2", "--key-file", "-"], &stream);
    assert_eq!(names(&home, "."), ["n1", "n2"]);
    drop(home.serve_ready("n2"));

    let nightly = home.run_ok(&["--config", CONFIG, "backup", "-", "--without-identity"], b"").stdout;
    for (place, is_verified) in [(&["--config", CONFIG][..], true), (&[], false)] {
        let verified = home.run_ok(&[place, &["--json", "backup", "--verify", "-"]].concat(), &nightly);
        assert_eq!(json(&verified.stdout)["signature_verified"], is_verified);
    }
    assert_eq!(home.run(&["restore", "-", "n1"], &nightly).status.code(), Some(1), "it requires confirmation");
    home.run_ok(&["restore", "-", "n1", "--force"], &nightly);

    // The restored database is unconfirmed until the node has started.
    let refused = home.run(&["--config", CONFIG, "backup", "-", "--without-identity"], b"");
    assert_eq!((refused.status.code(), refused.stdout.len()), (Some(1), 0));
    assert!(
        !home.run_ok(&["--config", CONFIG, "backup", "-", "--without-identity", "--force"], b"").stdout.is_empty()
    );
}

#[test]
fn an_unusable_stream_is_refused_and_changes_nothing() {
    let home = used_node();
    let backup = back_up(&home);
    let mut modified = backup.clone();
    modified[backup.len() / 2] ^= 1;
    let from_stdin: &[&str] = &["--key-file", "-"];
    let cases: [(&str, Vec<u8>, &[&str], i32); 7] = [
        ("empty", Vec::new(), &[], 1),
        ("not a backup", vec![0; 1 << 20], &[], 1),
        ("no way to read the passphrase", backup.clone(), &[], 2),
        ("passphrase line missing", backup.clone(), from_stdin, 1),
        ("wrong passphrase", [b"another horse battery\n", &backup[..]].concat(), from_stdin, 1),
        ("truncated", [PASSPHRASE, &backup[..backup.len() / 2]].concat(), from_stdin, 1),
        ("modified", [PASSPHRASE, &modified].concat(), from_stdin, 1),
    ];
    for (case, input, options, code) in cases {
        for command in [["restore", "-", "n2"], ["backup", "--verify", "-"]] {
            let output = home.run(&[&command[..], options].concat(), &input);
            assert_eq!(output.status.code(), Some(code), "{case}: {command:?}: {output:?}");
        }
    }
    assert_eq!(names(&home, "."), ["n1"]);
}

#[test]
fn terminals_closed_pipes_and_remote_urls_are_refused() {
    let home = used_node();
    let (_keyboard, screen) = open_pty();
    let screen = || screen.try_clone().expect("a descriptor");
    let backup = ["--config", CONFIG, "backup", "-", "--without-identity"];
    let code = |command: &mut Command| command.output().expect("the binary runs").status.code();
    assert_eq!(code(home.command(&backup).stdout(screen())), Some(2));
    assert_eq!(code(home.command(&["restore", "-", "n2"]).stdin(screen())), Some(2));
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    assert_eq!(code(home.command(&backup).stdout(writer)), Some(1));

    let (url, n1) = (format!("http://{}", free_address()), home.path().join("n1"));
    let local: [&[&str]; 6] = [
        &["backup", "../n1.tar", "--without-identity"],
        &["backup", "--verify", "../n1.tar"],
        &["restore", "../n1.tar"],
        &["identity", "unprotect"],
        &["certificate", "issue", "--ca", "tls"],
        &["config", "check"],
    ];
    for arguments in local {
        assert_eq!(code(home.command(arguments).args(["--url", &url]).current_dir(&n1)), Some(2), "{arguments:?}");
    }
    assert_eq!(names(&home, "."), ["n1"]);
    assert_eq!(names(&home, "n1/data"), ["symbolon.db", "symbolon.lock"]);
}

#[test]
fn restore_prompts_on_the_terminal_while_the_backup_comes_from_a_pipe() {
    let home = used_node();
    let backup = back_up(&home);
    let (keyboard, screen) = open_pty();
    let mut keyboard = File::from(keyboard);
    let mut restore =
        ChildGuard(home.command(&["restore", "-", "n2"]).stderr(screen).spawn().expect("the binary runs"));
    restore.0.stdin.take().expect("it is piped").write_all(&backup).expect("it reads the backup");
    let mut prompt = Vec::new();
    while !prompt.ends_with(b": ") {
        let mut byte = [0];
        keyboard.read_exact(&mut byte).expect("a prompt");
        prompt.extend(byte);
    }
    keyboard.write_all(PASSPHRASE).expect("it reads the passphrase");
    assert!(restore.0.wait().expect("it ends").success());
    assert!(Path::exists(&home.path().join("n2/identity.key")));
}

#[test]
fn full_backup_is_recorded_only_with_the_ca_key_and_a_confirmed_database() {
    let home = used_node();
    let record = home.path().join("n1/data/last-full-backup");
    let key = home.path().join("n1/tls/ca.key");
    let aside = home.path().join("ca.key");

    let with_key = back_up(&home);
    fs::rename(&key, &aside).unwrap();
    let without_key = back_up(&home);
    fs::rename(&aside, &key).unwrap();

    for (backup, is_recorded) in [(with_key, true), (without_key, false)] {
        fs::remove_file(&record).unwrap();
        home.run_ok(&["restore", "-", "n1", "--key-file", "-", "--force"], &[PASSPHRASE, &backup].concat());
        assert_eq!(record.exists(), is_recorded);
    }

    let unconfirmed = home.run_ok(&["--config", CONFIG, "backup", "-", "--force"], PASSPHRASE).stdout;
    assert!(!record.exists(), "the restored database is unconfirmed");
    home.run_ok(&["restore", "-", "n1", "--key-file", "-", "--force"], &[PASSPHRASE, &unconfirmed].concat());
    assert!(!record.exists(), "the backup of that database is also unconfirmed");
}

#[test]
fn backup_and_restore_reject_links_in_place_of_their_working_files() {
    let home = used_node();
    let stream = [PASSPHRASE, &back_up(&home)].concat();
    let other = home.path().join("other");
    fs::write(&other, "unchanged").unwrap();

    fs::remove_file(home.path().join("n1/data/symbolon.lock")).unwrap();
    for name in ["n1/data/symbolon.lock", "n1/data/backup.tar.unfinished"] {
        std::os::unix::fs::symlink(&other, home.path().join(name)).unwrap();
    }

    assert_eq!(home.run(&["--config", CONFIG, "backup", "-"], PASSPHRASE).status.code(), Some(1));
    assert_eq!(home.run(&["restore", "-", "n1", "--key-file", "-", "--force"], &stream).status.code(), Some(1));
    assert_eq!(fs::read(&other).unwrap(), b"unchanged");
}

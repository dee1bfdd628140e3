//! Backups: a node is restored from one file, and an attacker gains nothing by reading or changing that file.

use std::fs;
use std::io::Read;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use rustix::process::{Pid, Signal, geteuid, kill_process};
use symbolon_server::crypto::provider::production;
use symbolon_server::storage::backup::{ArchiveWriter, Backup, BackupCipher, FORMAT, Manifest};

use crate::common::output::test_output;
use crate::common::process::run_with_input;
use crate::common::skip::skip;
use crate::common::wait::eventually;
use crate::common::workdir::WorkDir;
use crate::common::{free_address, symbolon, write_secret};
use crate::settings_general::first_backup;

const PASSPHRASE: &str = "correct horse battery";
const REBUILD_WARNING: &str = "`symbolon backup full.tar`";

/// A node that has never run, and the key files `key` and `other`.
fn node_with_keys() -> WorkDir {
    let home = WorkDir::with_node();
    for (name, text) in [("key", PASSPHRASE), ("other", "another horse battery")] {
        write_secret(home.path_of(name), text);
    }
    home
}

fn add_node_option(home: &WorkDir, line: &str) {
    let config = fs::read_to_string(home.config()).expect("init wrote it");
    fs::write(home.config(), config.replace("[node]", &format!("[node]\n{line}"))).expect("our file");
}

fn add_user(home: &WorkDir, user: &str) {
    let added = run_with_input(&["--config", &home.config(), "user", "add", user], "correct horse battery\n");
    assert!(added.status.success(), "{}", output_text(&added));
}

fn users(home: &WorkDir, dir: &str) -> String {
    run_ok(&["--config", &home.path_of(&format!("{dir}/symbolon.toml")), "user", "list"])
}

/// A node that has run once, with one encrypted backup and one backup without the identity.
fn backed_up() -> WorkDir {
    let home = node_with_keys();
    let running = home.serve("n1");
    add_user(&home, "monday");
    run_ok(&["--config", &home.config(), "backup", &home.path_of("whole.tar"), "--key-file", &home.path_of("key")]);
    run_ok(&["--config", &home.config(), "backup", &home.path_of("nightly.tar"), "--without-identity"]);
    add_user(&home, "tuesday");
    drop(running);
    home
}

fn restore(home: &WorkDir, file: &str, dir: &str, more: &[&str]) -> Output {
    let (file, dir, key) = (home.path_of(file), home.path_of(dir), home.path_of("key"));
    symbolon(&[&["restore", &file, &dir, "--key-file", &key], more].concat())
}

#[track_caller]
fn assert_restore_fails(home: &WorkDir, file: &str, dir: &str, more: &[&str], expected: &str) {
    let before = contents(home.path());
    let output = restore(home, file, dir, more);
    assert!(!output.status.success() && output_text(&output).contains(expected), "{}", output_text(&output));
    assert_eq!(contents(home.path()), before, "nothing changes");
}

fn output_text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout)
}

#[track_caller]
fn run_ok(arguments: &[&str]) -> String {
    let output = symbolon(arguments);
    assert!(output.status.success(), "{arguments:?}: {}", output_text(&output));
    output_text(&output)
}

/// All files under a directory, with their contents.
fn contents(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).expect("our directory").flatten() {
        match entry.path() {
            path if path.is_dir() => found.extend(contents(&path)),
            path if path.extension().is_some_and(|end| end == "lock") => {}
            path => found.push((path.clone(), fs::read(path).expect("our file"))),
        }
    }
    found.sort();
    found
}

/// What `tar` finds in a backup.
fn archive_entries(path: &str) -> Vec<(String, Vec<u8>)> {
    let mut archive = tar::Archive::new(fs::File::open(path).expect("it is there"));
    let read = |entry: std::io::Result<tar::Entry<'_, fs::File>>| {
        let (mut entry, mut bytes) = (entry.expect("an archive"), Vec::new());
        entry.read_to_end(&mut bytes).expect("it is whole");
        (entry.path().expect("a name").display().to_string(), bytes)
    };
    archive.entries().expect("an archive").map(read).collect()
}

fn repack(path: &str, members: &[(String, Vec<u8>)]) {
    let mut archive = tar::Builder::new(fs::File::create(path).expect("our directory"));
    for (name, bytes) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        header.set_mode(0o600);
        archive.append_data(&mut header, name, &bytes[..]).expect("our file");
    }
    archive.finish().expect("our file");
}

fn contains_bytes(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[test]
fn node_is_restored_from_a_single_file() {
    let home = backed_up();
    assert_eq!(fs::metadata(home.path_of("whole.tar")).expect("it is there").permissions().mode() & 0o777, 0o600);
    let bytes = fs::read(home.path_of("whole.tar")).expect("it is there");
    for secret in [&b"PRIVATE KEY"[..], b"symbolon-identity", b"SQLite format", b"[cluster]"] {
        assert!(!contains_bytes(&bytes, secret), "{} is not to be read", String::from_utf8_lossy(secret));
    }

    let told = restore(&home, "whole.tar", "elsewhere", &[]);
    assert!(told.status.success(), "{}", output_text(&told));
    for words in ["Restored node", "all users must sign in again", "Two nodes must never run with the same identity"]
    {
        assert!(output_text(&told).contains(words), "{}", output_text(&told));
    }
    for (path, before) in contents(&home.path().join("n1")) {
        let file = path.strip_prefix(home.path().join("n1")).expect("it lies there");
        let restored = home.path().join("elsewhere").join(file);
        if !file.starts_with("data") && !file.ends_with("identity.peers") && !file.ends_with("identity.position") {
            assert_eq!(fs::read(&restored).expect("it is back"), before, "{}", restored.display());
            let mode = |path| fs::metadata(path).expect("it is there").permissions().mode();
            assert_eq!(mode(&restored), mode(&path), "{}", restored.display());
        }
    }
    let _running = home.serve("elsewhere");
    let users = users(&home, "elsewhere");
    assert!(users.contains("monday") && !users.contains("tuesday"), "{users}");
    let config = home.path_of("elsewhere/symbolon.toml");
    assert!(run_ok(&["--config", &config, "audit"]).contains("restore_backup"));
}

#[test]
fn scheduled_backups_restore_a_node_with_and_without_a_key() {
    for (option, target) in [("", "n1"), ("\nbackup_key_file = \"backup.key\"", "elsewhere")] {
        let home = node_with_keys();
        fs::copy(home.path_of("key"), home.path_of("n1/backup.key")).unwrap();
        let config = fs::read_to_string(home.config()).unwrap();
        fs::write(home.config(), config.replace("[node]", &format!("[node]{option}"))).unwrap();
        let running = home.serve("n1");
        add_user(&home, "monday");
        run_ok(&["--config", &home.config(), "settings", "set", "backups", "interval_hours=24"]);
        fs::copy(first_backup(&home.path().join("n1/data/backups")), home.path_of("scheduled.tar")).unwrap();
        add_user(&home, "tuesday");
        drop(running);

        let restored = restore(&home, "scheduled.tar", target, &["--force"]);
        assert!(restored.status.success(), "{}", output_text(&restored));
        let _running = home.serve(target);
        let users = users(&home, target);
        assert!(users.contains("monday") && !users.contains("tuesday"), "{users}");
    }
}

#[test]
fn single_node_is_rebuilt_from_its_scheduled_backups_alone() {
    let home = node_with_keys();
    let (disk, key) = (home.path().join("disk"), home.path_of("n1/backup.key"));
    let command = |arguments: &[&str]| run_ok(&[&["--config", &home.config()], arguments].concat());
    add_node_option(&home, &format!("backup_dir = {disk:?}"));
    let running = home.serve("n1");
    add_user(&home, "monday");
    assert!(command(&["settings", "set", "backups", "interval_hours=24"]).contains(REBUILD_WARNING));
    first_backup(&disk);
    drop(running);

    // The latest backup is not a day old, but omits the identity.
    fs::copy(home.path_of("key"), &key).unwrap();
    add_node_option(&home, "backup_key_file = \"backup.key\"");
    let running = home.serve("n1");
    assert!(!command(&["status"]).contains(REBUILD_WARNING));
    let full_backups = || {
        let files = fs::read_dir(&disk).unwrap().flatten().map(|entry| entry.path());
        let is_full = |path: &PathBuf| Backup::read(path).is_ok_and(|backup| backup.manifest.sealed.is_some());
        Vec::from_iter(files.filter(|path| path.extension().is_some_and(|it| it == "tar")).filter(is_full))
    };
    eventually("a full backup is written", || !full_backups().is_empty());
    drop(running);

    fs::remove_dir_all(home.path_of("n1")).unwrap();
    let restored = run_ok(&["restore", full_backups()[0].to_str().unwrap(), "--key-file", &home.path_of("key")]);
    assert!(restored.contains(&key), "{restored}");
    fs::copy(home.path_of("key"), &key).unwrap();
    let _running = home.serve("n1");
    assert!(users(&home, "n1").contains("monday"));
    command(&["settings", "test", "backups"]);
}

#[test]
fn single_node_warns_until_a_full_backup_is_recorded() {
    let home = node_with_keys();
    let command = |arguments: &[&str]| run_ok(&[&["--config", &home.config()], arguments].concat());
    let warnings =
        || [&["status"][..], &["settings", "test", "backups"]].map(|it| command(it).contains(REBUILD_WARNING));
    let _running = home.serve("n1");
    assert_eq!(warnings(), [false, true]);
    command(&["settings", "set", "backups", "interval_hours=24"]);
    command(&["backup", &home.path_of("nightly.tar"), "--without-identity"]);
    assert_eq!(warnings(), [true, true]);
    command(&["backup", &home.path_of("whole.tar"), "--key-file", &home.path_of("key")]);
    assert_eq!(warnings(), [false, false]);
}

#[test]
fn restore_keeps_the_recording() {
    let home = node_with_keys();
    let config = fs::read_to_string(home.config()).unwrap();
    fs::write(home.config(), config + "\n[record]\nfile = \"record\"\n").unwrap();
    drop(home.serve("n1"));
    fs::write(home.path_of("n1/record"), "before the backup").unwrap();
    run_ok(&["--config", &home.config(), "backup", &home.path_of("whole.tar"), "--key-file", &home.path_of("key")]);
    fs::write(home.path_of("n1/record"), "the incident").unwrap();
    assert!(restore(&home, "whole.tar", "n1", &["--force"]).status.success());
    assert_eq!(fs::read_to_string(home.path_of("n1/record")).unwrap(), "the incident");
}

#[test]
fn files_restored_by_root_belong_to_the_node_user() {
    const NOBODY_UID: u32 = 65_534;
    if !geteuid().is_root() {
        return skip("requires root, to change the owner of files");
    }
    let home = node_with_keys();
    drop(home.serve("n1"));
    home.give_node_to(NOBODY_UID);
    run_ok(&["--config", &home.config(), "backup", &home.path_of("whole.tar"), "--key-file", &home.path_of("key")]);
    assert!(restore(&home, "whole.tar", "elsewhere", &[]).status.success());
    for name in ["", "/identity.key", "/data", "/data/symbolon.db", "/data/symbolon.lock"] {
        let restored = fs::metadata(home.path_of("elsewhere") + name).expect("it is there");
        assert_eq!(restored.uid(), NOBODY_UID, "{name}");
    }
}

#[test]
fn nightly_backup_restores_the_database() {
    let home = backed_up();
    let names: Vec<String> =
        archive_entries(&home.path_of("nightly.tar")).into_iter().map(|(name, _)| name).collect();
    let expected = [
        "backup.json",
        "identity.peers",
        "identity.cluster",
        "identity.imports",
        "users.file",
        "symbolon.toml",
        "symbolon.db",
        "SHA256SUMS",
        "SHA256SUMS.signature",
    ];
    assert_eq!(names, expected, "nothing that signs or opens");
    assert_restore_fails(&home, "nightly.tar", "empty", &[], "does not include the identity");
    assert_restore_fails(&home, "nightly.tar", "n1", &[], "Pass --force to continue");
    let told = restore(&home, "nightly.tar", "n1", &["--force"]);
    assert!(
        told.status.success() && output_text(&told).contains("symbolon.db.before-restore"),
        "{}",
        output_text(&told)
    );
    {
        let _running = home.serve("n1");
        assert!(!users(&home, "n1").contains("tuesday"));

        // The running node writes to its own files at any time, so only the files that were moved aside are compared.
        let moved_aside = || {
            let files = contents(home.path()).into_iter();
            Vec::from_iter(files.filter(|(path, _)| format!("{path:?}").contains("before-restore")))
        };
        let before = moved_aside();
        let refused = restore(&home, "nightly.tar", "n1", &["--force"]);
        assert!(!refused.status.success());
        assert!(output_text(&refused).contains("stop it first"), "{}", output_text(&refused));
        assert!(moved_aside() == before, "the refused restore has moved files");
    }

    // The database that the restore moved aside is complete.
    for end in ["-wal", "-shm"] {
        fs::remove_file(home.path_of("n1/data/symbolon.db") + end).expect("the node was killed");
    }
    fs::rename(home.path_of("n1/data/symbolon.db.before-restore"), home.path_of("n1/data/symbolon.db"))
        .expect("it is there");
    let _running = home.serve("n1");
    assert!(users(&home, "n1").contains("tuesday"));
}

#[test]
fn modified_backup_is_rejected_and_changes_nothing() {
    let home = backed_up();
    fs::copy(home.path_of("other"), home.path_of("key")).expect("our file");
    assert_restore_fails(&home, "whole.tar", "new", &[], "was encrypted with a different passphrase or key file");
    fs::write(home.path_of("key"), PASSPHRASE).expect("our file");

    let whole = fs::read(home.path_of("whole.tar")).expect("it is there");
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    fs::write(home.path_of("damaged.tar"), damaged).expect("our directory");
    assert_restore_fails(&home, "damaged.tar", "new", &[], "is damaged");
    fs::write(home.path_of("cut.tar"), &whole[..whole.len() / 2]).expect("our directory");
    assert_restore_fails(&home, "cut.tar", "new", &[], "is damaged");
    assert_restore_fails(&home, "key", "new", &[], "is not a backup created by `symbolon backup`");
    assert_restore_fails(&home, "nowhere", "new", &[], "No such file");

    let mut newer = archive_entries(&home.path_of("whole.tar"));
    let manifest = String::from_utf8(newer[0].1.clone()).expect("text");
    newer[0].1 = manifest.replace("\"format\": 1", "\"format\": 2").replace("0.1.0", "7.0.0").into_bytes();
    repack(&home.path_of("newer.tar"), &newer);
    assert_restore_fails(&home, "newer.tar", "new", &[], "was created by a newer version, symbolon 7.0.0");

    // An attacker with write access to the backup recomputes all its hashes.
    let mut changed = archive_entries(&home.path_of("nightly.tar"));
    let users = changed.iter().position(|(name, _)| name == "users.file").expect("it is there");
    changed[users].1.extend(b"# and me\n");
    let hash = |bytes: &[u8]| {
        use sha2::Digest;
        data_encoding::HEXLOWER.encode(&sha2::Sha256::digest(bytes)[..])
    };
    let sums = changed.len() - 2;
    let text: String = changed[..sums].iter().map(|(name, bytes)| format!("{}  {name}\n", hash(bytes))).collect();
    changed[sums].1 = text.into_bytes();
    repack(&home.path_of("changed.tar"), &changed);
    assert_restore_fails(&home, "changed.tar", "n1", &["--force"], "does not have a valid signature");

    run_ok(&["init", &home.path_of("n2"), "--listen", "127.0.0.1:0"]);
    assert_restore_fails(&home, "whole.tar", "n2", &["--force"], "belongs to node ");
}

#[test]
fn restore_refuses_another_nodes_backup_whatever_files_it_names() {
    let home = node_with_keys();
    drop(home.serve("n1"));
    run_ok(&["init", &home.path_of("n2"), "--listen", &free_address().to_string()]);
    let config = home.path_of("n2/symbolon.toml");
    fs::rename(home.path_of("n2/identity.key"), home.path_of("n2/other.key")).expect("init wrote it");
    let text = fs::read_to_string(&config).expect("init wrote it").replace("identity.key", "other.key");
    fs::write(&config, text).expect("our file");
    drop(home.serve("n2"));
    run_ok(&["--config", &config, "backup", &home.path_of("n2.tar"), "--key-file", &home.path_of("key")]);
    assert_restore_fails(&home, "n2.tar", "n1", &["--force"], "belongs to node ");

    // Without a configuration, the database still shows whose directory it is.
    fs::remove_file(home.config()).expect("init wrote it");
    let output = restore(&home, "n2.tar", "n1", &["--force"]);
    assert!(!output.status.success() && output_text(&output).contains("symbolon.db belongs to node "));
    assert!(!Path::new(&home.path_of("n1/other.key")).exists());
}

#[test]
fn unsealed_archive_cannot_choose_the_identity_that_verifies_it() {
    let home = node_with_keys();
    drop(home.serve("n1"));
    let path = Path::new;
    let keys = symbolon_server::crypto::identity::load(path(&home.path_of("n1/identity.key")), None, &production())
        .expect("keys");
    let manifest = Manifest {
        format: FORMAT,
        build: "0.1.0".into(),
        made_ms: 0,
        node: keys.node().to_string(),
        name: "n1".into(),
        peers: 0,
        position: None,
        configuration: home.config().into(),
        sealed: None,
    };
    let pack = |name: &str, files: &[(&str, &str)]| {
        let file = fs::File::create(home.path_of(name)).expect("our directory");
        let mut writer = ArchiveWriter::begin(file, &manifest, None).expect("our file");
        files.iter().for_each(|(name, file)| writer.add_file(name, path(&home.path_of(file))).expect("our file"));
        writer.finish(&keys, 0).expect("our file");
    };
    pack("own.tar", &[("identity.key", "n1/identity.key"), ("symbolon.toml", "n1/symbolon.toml")]);
    assert_restore_fails(&home, "own.tar", "new", &["--force"], "is not encrypted");

    let text = fs::read_to_string(home.config()).expect("init wrote it");
    fs::write(home.path_of("far.toml"), text.replace("identity.key", &home.path_of("n1/identity.key")))
        .expect("our directory");
    pack("far.tar", &[("symbolon.toml", "far.toml")]);
    assert_restore_fails(&home, "far.tar", "new", &["--force"], "does not include the identity");

    // Files outside the directory are listed, and written only if the operator has named the directory.
    fs::write(home.config(), text.replace("users.toml", "../users.toml")).expect("our file");
    pack("outside.tar", &[("users.file", "n1/users.toml")]);
    let unnamed = symbolon(&["restore", &home.path_of("outside.tar"), "--force"]);
    assert!(output_text(&unnamed).contains("pass the directory explicitly"), "{}", output_text(&unnamed));
    assert!(!Path::new(&home.path_of("users.toml")).exists());
    assert_restore_fails(&home, "outside.tar", "n1", &[], "n1/../users.toml");
}

#[test]
fn oversized_tar_name_is_refused_without_reading_it() {
    let home = node_with_keys();
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::GNULongName);
    header.set_size(7 << 30);
    header.set_cksum();
    repack(&home.path_of("huge.tar"), &[("backup.json".into(), b"{}".to_vec())]);
    let mut bytes = fs::read(home.path_of("huge.tar")).expect("our file");
    bytes.truncate(1024);
    bytes.extend(header.as_bytes());
    fs::write(home.path_of("huge.tar"), bytes).expect("our file");
    assert_restore_fails(&home, "huge.tar", "new", &[], "an oversized or unsupported one");
}

#[test]
fn backup_stages_its_plain_snapshot_in_the_data_directory() {
    let home = node_with_keys();
    drop(home.serve("n1"));
    // A directory under the former name of the snapshot would make the backup fail if it were still used.
    fs::create_dir(home.path_of("n1.tar.database")).expect("our directory");
    let snapshot = home.path_of("n1/data/symbolon.db.snapshot");
    fs::write(&snapshot, "left by a crash").expect("our directory");
    run_ok(&["--config", &home.config(), "backup", &home.path_of("n1.tar"), "--key-file", &home.path_of("key")]);
    assert!(!Path::new(&snapshot).exists());
}

#[test]
fn backup_does_not_overwrite_other_files() {
    let home = node_with_keys();
    let backup = |more: &[&str]| symbolon(&[&["--config", &home.config(), "backup"], more].concat());
    let file = home.path_of("n1.tar");
    assert!(output_text(&backup(&[&file, "--without-identity"])).contains("start the node once"));
    let _running = home.serve("n1");
    assert!(output_text(&backup(&[&home.path_of("n1")])).contains("is a directory"));
    assert!(output_text(&backup(&[&file])).contains("pass --key-file FILE or --without-identity"));
    assert!(!Path::new(&file).exists());
    fs::write(&file, "mine").expect("our directory");
    assert!(output_text(&backup(&[&file, "--without-identity"])).contains("already exists"));
    assert_eq!(fs::read(&file).expect("it is there"), b"mine");
    // The leftovers of an interrupted backup do not block the next one.
    fs::write(home.path_of("n1.tar.unfinished"), "half").expect("our directory");
    let done = backup(&[&file, "--without-identity", "--force"]);
    assert!(done.status.success(), "{}", output_text(&done));
    let left = contents(home.path()).into_iter().filter(|(path, _)| path.display().to_string().contains("n1.tar"));
    assert_eq!(left.count(), 1);
}

#[test]
fn interrupted_backup_leaves_no_partial_files() {
    let home = node_with_keys();
    drop(home.serve("n1"));
    // The command waits while another process has the database locked.
    let database = rusqlite::Connection::open(home.path_of("n1/data/symbolon.db")).expect("a database");
    let held: String =
        database.query_row("PRAGMA locking_mode = EXCLUSIVE", [], |row| row.get(0)).expect("it is free");
    database.execute_batch("BEGIN IMMEDIATE").expect("it is free");
    assert_eq!(held, "exclusive");
    let (file, config) = (home.path_of("n1.tar"), home.config());
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["--config", &config, "backup", &file, "--without-identity"]);
    let mut backup = command.stdout(Stdio::null()).stderr(test_output()).spawn().expect("the binary runs");
    eventually("it has begun", || Path::new(&format!("{file}.unfinished")).exists());
    eventually("it hears a signal", || {
        kill_process(Pid::from_child(&backup), Signal::INT).expect("it is our process");
        backup.try_wait().expect("it is our process").is_some()
    });
    assert_eq!(backup.wait().expect("it has ended").code(), Some(130));
    let left = contents(home.path()).into_iter().filter(|(path, _)| path.display().to_string().contains("n1.tar"));
    assert_eq!(left.count(), 0);
}

#[test]
fn encrypted_data_decrypts_only_if_intact() {
    let seal = |secret: u8| BackupCipher::new(production(), [secret; 32].into());
    const CHUNK: usize = 1 << 20;
    let sealed = |length: usize| {
        let mut bytes = Vec::new();
        seal(1).encrypting_reader("a", &vec![7; length][..]).read_to_end(&mut bytes).expect("memory");
        bytes
    };
    let open = |secret: u8, name: &str, bytes: &[u8]| {
        let mut out = Vec::new();
        seal(secret).open(name, bytes, &mut out).map(|()| out).ok()
    };
    for length in [0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK] {
        let bytes = sealed(length);
        assert_eq!(bytes.len() as u64, BackupCipher::ciphertext_len(length as u64));
        assert!(open(1, "a", &bytes).is_some_and(|out| out == vec![7; length]), "{length}");
        assert!(open(1, "b", &bytes).is_none() && open(2, "a", &bytes).is_none(), "{length}");
    }
    let bytes = sealed(2 * CHUNK);
    let (one, rest) = bytes.split_at(CHUNK + 16);
    assert!(open(1, "a", one).is_none(), "the end is missing");
    assert!(open(1, "a", rest).is_none(), "the beginning is missing");
    let (two, end) = rest.split_at(CHUNK + 16);
    assert!(open(1, "a", &[two, one, end].concat()).is_none(), "two parts changed places");
}

//! The identity file, encrypted with a key that is stored elsewhere: where the key is found, the error without it, and
//! that no change loses the identity.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Output, Stdio};

use symbolon_core::crypto::Crypto;
use symbolon_core::replica::IdentityKeys;
use symbolon_server::crypto::identity::{self, IdentityError, ProtectionKey};
use symbolon_server::crypto::provider::production;

use crate::common::process::stderr_text;
use crate::common::workdir::WorkDir;

const OLD_PASSPHRASE: &str = "correct horse battery";
const NEW_PASSPHRASE: &str = "another horse, another battery";

/// Runs a command on the stopped node in this environment.
fn run(home: &WorkDir, arguments: &[&str], environment: &[(&str, &str)]) -> Output {
    let mut command = home.command(arguments);
    command.args(["--config", &home.config()]).envs(environment.iter().copied());
    command.stdin(Stdio::null()).output().expect("coreutils has timeout")
}

#[track_caller]
fn assert_succeeds(home: &WorkDir, arguments: &[&str], environment: &[(&str, &str)]) {
    let output = run(home, arguments, environment);
    assert!(output.status.success(), "{}", stderr_text(&output));
}

#[track_caller]
fn assert_fails(home: &WorkDir, arguments: &[&str], environment: &[(&str, &str)], expected: &str) {
    let output = run(home, arguments, environment);
    assert!(!output.status.success() && stderr_text(&output).contains(expected), "{}", stderr_text(&output));
}

const CHECK: [&str; 2] = ["config", "check"];

#[test]
fn protected_identity_requires_its_key_from_any_source() {
    let home = WorkDir::with_node();
    let (old, new) = (home.write_key_file("old", OLD_PASSPHRASE), home.write_key_file("new", NEW_PASSPHRASE));
    assert_succeeds(&home, &["identity", "protect", "--key-file", &old], &[]);
    assert!(identity::is_protected(&home.path().join("n1/identity.key")));

    assert_fails(&home, &CHECK, &[], "no key was provided: set node.identity_key_file");
    assert_fails(&home, &["serve"], &[], "no key was provided: set node.identity_key_file");
    assert_succeeds(&home, &CHECK, &[("SYMBOLON_NODE__IDENTITY_KEY_FILE", &old)]);
    assert_succeeds(&home, &CHECK, &[("SYMBOLON_IDENTITY_KEY", OLD_PASSPHRASE)]);
    assert_fails(
        &home,
        &CHECK,
        &[("SYMBOLON_IDENTITY_KEY", NEW_PASSPHRASE)],
        "cannot be decrypted with the provided key",
    );
    let credentials = home.path_of("credentials");
    fs::create_dir(&credentials).expect("our directory");
    assert_fails(&home, &CHECK, &[("CREDENTIALS_DIRECTORY", &credentials)], "no key was provided");
    fs::copy(&old, format!("{credentials}/symbolon-identity-key")).expect("our directory");
    assert_succeeds(&home, &CHECK, &[("CREDENTIALS_DIRECTORY", &credentials)]);

    // The key is replaced by another one, and then removed.
    assert_succeeds(
        &home,
        &["identity", "protect", "--key-file", &new],
        &[("SYMBOLON_IDENTITY_KEY", OLD_PASSPHRASE)],
    );
    assert_fails(&home, &CHECK, &[("SYMBOLON_IDENTITY_KEY", OLD_PASSPHRASE)], "cannot be decrypted");
    assert_fails(
        &home,
        &["identity", "unprotect"],
        &[("SYMBOLON_IDENTITY_KEY", OLD_PASSPHRASE)],
        "cannot be decrypted",
    );
    assert_succeeds(&home, &["identity", "unprotect"], &[("SYMBOLON_IDENTITY_KEY", NEW_PASSPHRASE)]);
    assert_succeeds(&home, &CHECK, &[]);
}

#[test]
fn keys_that_protect_nothing_are_refused() {
    let home = WorkDir::with_node();
    let before = fs::read(home.path().join("n1/identity.key")).expect("init made it");
    assert_fails(
        &home,
        &["identity", "protect", "--key-file", &home.write_key_file("short", "12345678901")],
        &[],
        "at least 12 bytes",
    );
    assert_fails(
        &home,
        &["identity", "protect", "--key-file", &home.write_key_file("empty", "")],
        &[],
        "1 to 1024 bytes",
    );
    assert_fails(
        &home,
        &["identity", "protect", "--key-file", &home.write_key_file("long", &"x".repeat(1025))],
        &[],
        "larger than 1024",
    );
    assert_fails(&home, &["identity", "protect", "--key-file", "/nowhere"], &[], "--key-file: /nowhere: ");
    let open = home.write_key_file("open", OLD_PASSPHRASE);
    fs::set_permissions(&open, fs::Permissions::from_mode(0o644)).expect("our file");
    assert_fails(&home, &["identity", "protect", "--key-file", &open], &[], "chmod 600");
    assert_eq!(fs::read(home.path().join("n1/identity.key")).expect("it is there"), before, "nothing was changed");
}

fn key(text: &str) -> ProtectionKey {
    ProtectionKey::new(text.as_bytes().to_vec().into()).expect("a key")
}

fn load(path: &Path, text: Option<&str>, crypto: &Crypto) -> Result<[u8; 128], IdentityError> {
    identity::load(path, text.map(key).as_ref(), crypto).map(|keys| *keys.to_bytes())
}

#[test]
fn interrupted_change_leaves_an_intact_identity() {
    let (directory, crypto) = (tempfile::tempdir().expect("a directory"), production());
    let path = directory.path().join("identity.key");
    let keys = IdentityKeys::generate(&crypto);
    identity::create(&path, &keys).expect("it is new");
    identity::rewrite(&path, &keys, Some(&key(OLD_PASSPHRASE)), &crypto).expect("our directory");
    assert_eq!(fs::metadata(&path).expect("it is there").permissions().mode() & 0o777, 0o600);

    // A crash left a half-written new file. The old file still applies, and the change can be repeated.
    fs::write(path.with_extension("key.new"), "symbolon-identity-v2\n$arg").expect("our directory");
    assert_eq!(load(&path, Some(OLD_PASSPHRASE), &crypto).expect("it is whole"), *keys.to_bytes());
    identity::rewrite(&path, &keys, Some(&key(NEW_PASSPHRASE)), &crypto).expect("our directory");
    assert_eq!(load(&path, Some(NEW_PASSPHRASE), &crypto).expect("it is whole"), *keys.to_bytes());
    assert!(!path.with_extension("key.new").exists());

    // If the new file cannot be written, the current file is untouched.
    fs::create_dir(path.with_extension("key.new")).expect("our directory");
    identity::rewrite(&path, &keys, None, &crypto).expect_err("there is no place beside it");
    assert_eq!(load(&path, Some(NEW_PASSPHRASE), &crypto).expect("it is whole"), *keys.to_bytes());
}

#[test]
fn damaged_file_is_distinguished_from_a_wrong_key() {
    let (directory, crypto) = (tempfile::tempdir().expect("a directory"), production());
    let path = directory.path().join("identity.key");
    let keys = IdentityKeys::generate(&crypto);
    identity::create(&path, &keys).expect("it is new");
    identity::rewrite(&path, &keys, Some(&key(OLD_PASSPHRASE)), &crypto).expect("our directory");
    assert!(matches!(load(&path, None, &crypto), Err(IdentityError::Locked { .. })));
    assert!(matches!(load(&path, Some(NEW_PASSPHRASE), &crypto), Err(IdentityError::WrongKey { .. })));
    let text = fs::read_to_string(&path).expect("text");
    assert!(!text.contains(&encoded_key_prefix(&keys)), "the keys are not in it");
    let (at, _) = text.char_indices().rev().nth(20).expect("it is longer");
    let letter = if text[at..].starts_with('A') { "B" } else { "A" };
    fs::write(&path, [&text[..at], letter, &text[at + 1..]].concat()).expect("our file");
    assert!(matches!(load(&path, Some(OLD_PASSPHRASE), &crypto), Err(IdentityError::Damaged { .. })));
    // The file states the Argon2 cost, which is bounded.
    fs::write(&path, text.replace("m=65536", "m=9999999")).expect("our file");
    assert!(matches!(load(&path, Some(OLD_PASSPHRASE), &crypto), Err(IdentityError::Damaged { .. })));
}

/// The beginning of the keys, as an unprotected file shows it.
fn encoded_key_prefix(keys: &IdentityKeys) -> String {
    use base64::Engine;
    base64::engine::general_purpose::STANDARD_NO_PAD.encode(&keys.to_bytes()[..30])
}

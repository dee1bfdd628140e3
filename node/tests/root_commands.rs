//! A command that root runs neither reads nor writes a file of root's to which the node's user has pointed it.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown, symlink};
use std::path::Path;

use rustix::process::geteuid;

use crate::common::process::stderr_text;
use crate::common::skip::skip;
use crate::common::workdir::WorkDir;
use crate::common::write_secret;

const NODE_USER: u32 = 65_534;
const ROOTS_TEXT: &str = "a text that only root can read\n";

/// A stopped node that belongs to its own user, a full backup of it, and root's private directory.
fn node_of_another_user() -> WorkDir {
    let home = WorkDir::with_node();
    drop(home.serve("n1"));
    home.give_node_to(NODE_USER);

    fs::create_dir(home.path_of("private")).expect("our directory");
    fs::set_permissions(home.path_of("private"), fs::Permissions::from_mode(0o700)).expect("our directory");
    home.write_key_file("private/passphrase", "a passphrase of sufficient length");
    run(&home, "backup private/whole.tar --key-file private/passphrase").expect("the caller named both paths");
    home
}

fn run(home: &WorkDir, line: &str) -> Result<(), String> {
    let output = home.run(&Vec::from_iter(["--config", &home.config()].into_iter().chain(line.split(' '))), b"");
    if output.status.success() { Ok(()) } else { Err(stderr_text(&output)) }
}

#[test]
fn root_reads_no_private_file_through_a_link_of_the_node_user() {
    if !geteuid().is_root() {
        return skip("requires root, to change the owner of files");
    }
    let home = node_of_another_user();
    fs::rename(home.path_of("n1/identity.key"), home.path_of("private/identity.key")).expect("our file");
    lchown(home.path_of("private/identity.key"), Some(0), Some(0)).expect("root may do that");
    symlink(home.path_of("private/identity.key"), home.path_of("n1/identity.key")).expect("our directory");

    let commands = [
        "config check",
        "status",
        "user list",
        "backup private/second.tar --key-file private/passphrase",
        "identity protect --key-file private/passphrase",
    ];
    for command in commands {
        let error = run(&home, command).expect_err(command);
        assert!(error.contains("Permission denied") && error.contains("the node's user"), "{command}: {error}");
    }
}

#[test]
fn root_writes_no_private_file_that_the_configuration_names() {
    if !geteuid().is_root() {
        return skip("requires root, to change the owner of files");
    }
    let home = node_of_another_user();
    let original = fs::read_to_string(home.config()).expect("our file");
    let target = home.path_of("private/file");
    write_secret(&target, ROOTS_TEXT);

    let cases = [
        (("tls", "cert"), "certificate issue --ca n1/tls"),
        (("tls", "key"), "certificate issue --ca n1/tls --new-key"),
        (("node", "identity_file"), "identity protect --key-file private/passphrase"),
        (("users", "file"), "restore private/whole.tar --key-file private/passphrase --force"),
    ];
    for ((table, key), command) in cases {
        let mut config: toml::Table = original.parse().expect("TOML");
        let table = config.entry(table).or_insert(toml::Table::new().into());
        table.as_table_mut().expect("a table").insert(key.to_owned(), target.clone().into());
        fs::write(home.config(), config.to_string()).expect("our file");

        let outcome = run(&home, command);
        assert!(
            outcome.as_ref().err().is_none_or(|error| error.contains("Permission denied")),
            "{command}: {outcome:?}"
        );
        assert_eq!(fs::read_to_string(&target).expect("our file"), ROOTS_TEXT, "{command}");
        assert_eq!(fs::metadata(&target).expect("our file").uid(), 0, "{command}");
    }
}

#[test]
fn files_that_root_writes_for_a_node_belong_to_its_user() {
    if !geteuid().is_root() {
        return skip("requires root, to change the owner of files");
    }
    let home = node_of_another_user();
    run(&home, "certificate issue --ca n1/tls --new-key").expect("the node's own paths");
    let settings = symbolon_server::config::read(home.config().as_ref(), Vec::new()).expect("a configuration");

    let owner = |path: &Path| fs::metadata(path).expect("it exists").uid();
    assert_eq!([owner(&settings.tls_cert), owner(&settings.tls_key)], [NODE_USER; 2]);
    assert_eq!(owner(&home.path().join("private/whole.tar")), 0);
}

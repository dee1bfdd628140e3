//! The CA key and the backups while members join, leave and are lost.

use symbolon_server::storage::backup::destination;

use super::*;
use crate::common::process::stderr_text;

#[test]
fn last_node_with_the_ca_key_is_warned_when_it_leaves() {
    let mut cluster = Cluster::with_first_node();
    cluster.add_member("n2", "n1");
    assert!(cluster.run_with_key("n1", &["node", "renew", "--keep-history"]).status.success());
    let left = symbolon(&["--config", &cluster.config("n1"), "node", "leave"]);
    assert!(left.status.success() && String::from_utf8_lossy(&left.stderr).contains("tls/ca.key"), "{left:?}");
    assert!(!String::from_utf8_lossy(&left.stdout).contains("delete"), "{left:?}");
    cluster.wait_until("n1 has left", |cluster| cluster.members("n2") == ["n2"]);

    let has_keys_of_n1 =
        |cluster: &Cluster| cluster.run_json("n2", &["key", "list"]).to_string().contains("retiring");
    assert!(cluster.run_with_key("n2", &["node", "renew", "--keep-history"]).status.success());
    assert!(has_keys_of_n1(&cluster));
    assert!(cluster.run_with_key("n2", &["node", "renew"]).status.success());
    assert!(!has_keys_of_n1(&cluster));
}

#[test]
fn sole_ca_key_and_incomplete_backups_are_reported_until_the_first_node_is_replaceable() {
    let mut cluster = Cluster::with_first_node();
    let warnings = |cluster: &Cluster, name| stderr_text(&cluster.run_with_key(name, &["status"]));
    let back_up = |cluster: &Cluster, file| {
        let done = cluster.run_with_key("n2", &["backup", &path_in(cluster.dir.path(), file)]);
        assert!(done.status.success(), "{done:?}");
    };
    assert!(!warnings(&cluster, "n1").contains("CA key"));

    cluster.add_member("n2", "n1");
    cluster.run_json("n2", &["settings", "set", "backups", "interval_hours=24"]);
    for name in ["n1", "n2"] {
        cluster.wait_until("both risks are reported", |cluster| {
            let warnings = warnings(cluster, name);
            warnings.contains("copy-ca-key n2") && warnings.contains("full.tar` on n1")
        });
    }

    // A backup from before the copy lacks the key.
    back_up(&cluster, "before.tar");
    assert!(cluster.run_json("n1", &["node", "copy-ca-key", "n2"]).is_object());
    let remaining = warnings(&cluster, "n2");
    assert!(!remaining.contains("copy-ca-key") && remaining.contains("full.tar"), "{remaining}");
    back_up(&cluster, "after.tar");
    cluster.wait_until("n1 knows of the backup", |cluster| !warnings(cluster, "n1").contains("full.tar"));

    cluster.running.remove(0);
    let expelled = cluster.run_with_key("n2", &["node", "expel", "n1"]);
    assert!(expelled.status.success() && !stderr_text(&expelled).contains("CA key"), "{expelled:?}");
    assert_eq!(cluster.members("n2"), ["n2"]);
    assert!(stderr_text(&cluster.run_with_key("n2", &["node", "invite"])).contains("copy-ca-key"));

    let stolen = cluster.run_with_key("n2", &["node", "expel", "n1", "--compromised"]);
    assert!(stderr_text(&stolen).contains("create a new CA"), "{stolen:?}");
}

#[test]
fn new_ca_key_outdates_a_scheduled_backup_and_the_record_of_an_older_release() {
    let cluster = Cluster::with_first_node();
    let mut settings = config::read(Path::new(&cluster.config("n1")), []).unwrap();
    let node = identity::load(&settings.identity_file, None, &crypto::production()).unwrap().node();
    let key_file = cluster.dir.path().join("backup.key");
    write_secret(&key_file, &cluster.key);
    settings.backup_key_file = Some(key_file);
    let passphrase = destination::scheduled_key(&settings).unwrap();

    let scheduled = destination::Destination::open(&settings, node).unwrap();
    let now = real_time();
    assert!(cluster.run_with_key("n1", &["backup", scheduled.backup_path(now).to_str().unwrap()]).status.success());
    destination::record_full_backup(&settings.data_dir, now).unwrap();
    scheduled.verify(now, passphrase.as_ref()).unwrap();
    assert_eq!(destination::full_backup_has_current_keys(&settings), Some(true));

    std::fs::write(destination::ca_key_path(&settings), "another key").unwrap();
    assert!(scheduled.verify(now, passphrase.as_ref()).unwrap_err().contains("CA key"));
    assert_eq!(destination::full_backup_has_current_keys(&settings), Some(false));
}

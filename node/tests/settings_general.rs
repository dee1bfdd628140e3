//! Scheduled backups on a real node, and the general sections in `apply`.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::common::browser::html;
use crate::common::solo::SingleNode;
use crate::common::wait::eventually;
use crate::common::{TestNode, init_node_dir, path_in, write_secret};

fn files(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// Waits for a scheduled backup, and returns its path.
pub fn first_backup(directory: &Path) -> String {
    let find = || files(directory).into_iter().find(|path| path.extension().is_some_and(|it| it == "tar"));
    eventually("a backup is written", || find().is_some());
    find().expect("a backup").display().to_string()
}

fn has_backup_alarm(solo: &SingleNode) -> bool {
    solo.run_json(&["status"], "").to_string().contains("backup_failed")
}

#[test]
fn retention_deletes_only_the_nodes_own_scheduled_backups_and_counts_only_intact_ones() {
    let solo = SingleNode::start("");
    let directory = solo.dir.path().join("solo/data/backups");
    solo.run_json(&["settings", "set", "backups", "interval_hours=24"], "");
    let backup = first_backup(&directory);
    assert_eq!(solo.run_json(&["backup", "--verify", &backup], "")["signature_verified"], true);

    let own = |rest: &str| PathBuf::from(format!("{}-{rest}", backup.rsplit_once('-').unwrap().0));
    let (expired, of_peer) = (own("20200102T000000Z.tar"), directory.join("scheduled-peer-20200101T000000Z.tar"));
    let kept =
        [own("20200103T000000Z.tar"), own("copy-20200101T000000Z.tar"), own("20200101T000000Z.tar.gz"), of_peer];
    kept.iter().chain([&expired]).for_each(|path| fs::write(path, "").unwrap());
    fs::copy(&backup, &kept[0]).unwrap();
    fs::write(own("20200104T000000Z.tar"), &fs::read(&backup).unwrap()[..2000]).unwrap();
    fs::create_dir(own("20200101T000000Z.tar")).unwrap();
    solo.run_json(&["settings", "set", "backups", "keep=2"], "");
    eventually("the oldest backup is deleted", || !expired.exists());
    assert_eq!(files(&directory).len(), kept.len() + 3);
    assert!(!has_backup_alarm(&solo));
}

#[test]
fn missing_key_raises_the_alarm_until_a_full_backup_succeeds() {
    let options = "[node]\nbackup_dir = \"copies\"\nbackup_key_file = \"backup.key\"";
    let solo = SingleNode::start_with(|text, _| text.replace("[node]", options));
    solo.run_json(&["settings", "set", "backups", "interval_hours=24"], "");
    eventually("the alarm is raised", || has_backup_alarm(&solo));
    solo.run_failing(&["settings", "test", "backups"]);

    let key = solo.dir.path().join("solo/backup.key");
    write_secret(&key, "correct horse battery\n");
    solo.run_json(&["settings", "set", "backups", "interval_hours=12"], "");
    let backup = first_backup(&solo.dir.path().join("solo/copies"));
    eventually("the alarm ends", || !has_backup_alarm(&solo));
    let verified = solo.run_json(&["backup", "--verify", &backup, "--key-file", key.to_str().unwrap()], "");
    assert!(verified["backup"]["sealed"].is_string());
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn unusable_backup_is_replaced_but_not_in_a_loop() {
    let solo = SingleNode::start_with(|text, _| text.replace("[node]", "[node]\nbackup_key_file = \"backup.key\""));
    let (directory, key) = (solo.dir.path().join("solo/data/backups"), solo.dir.path().join("solo/backup.key"));
    write_secret(&key, "correct horse battery\n");
    let backups =
        || Vec::from_iter(files(&directory).into_iter().filter(|it| it.extension() == Some("tar".as_ref())));
    let truncate_latest = || fs::write(backups().iter().max().unwrap(), "").unwrap();
    // A changed schedule is checked at once.
    let check = |hours: u32| solo.run_json(&["settings", "set", "backups", &format!("interval_hours={hours}")], "");
    check(24);
    first_backup(&directory);

    truncate_latest();
    solo.run_failing(&["settings", "test", "backups"]);
    check(23);
    eventually("the truncated backup is replaced", || backups().len() == 2);
    truncate_latest();
    let damaged = backups();
    check(22);
    eventually("the second failure raises the alarm", || has_backup_alarm(&solo));
    assert_eq!(backups(), damaged);

    for (count, passphrase) in [(3, "a second passphrase\n"), (4, "and a third passphrase\n")] {
        fs::write(&key, passphrase).unwrap();
        solo.run_failing(&["settings", "test", "backups"]);
        check(count);
        eventually("the new key is used", || backups().len() == count as usize && !has_backup_alarm(&solo));
        let latest = backups().into_iter().max().unwrap();
        solo.run_json(&["backup", "--verify", latest.to_str().unwrap(), "--key-file", key.to_str().unwrap()], "");

        // Unlike that command, the settings test has a time limit, which key derivation exceeds on a busy machine.
        let tested = solo.run(&["--json", "settings", "test", "backups"], "");
        let report = String::from_utf8_lossy(&tested.stdout);
        assert!(tested.status.success() || report.contains("no response within"), "{report}");
    }
}

#[tokio::test]
async fn overview_warns_of_full_backups_in_the_default_directory() {
    let dir = init_node_dir();
    let key = path_in(dir.path(), "backup.key");
    write_secret(&key, "correct horse battery\n");
    let world = TestNode::start_with_admin_in(dir, &[("SYMBOLON_NODE__BACKUP_KEY_FILE", &key)]).await;
    for hours in [24, 0] {
        let body = json!({ "values": { "interval_hours": hours } });
        world.json("PATCH", "/api/admin/settings/backups", Some(body)).await.expect(200);
        let page = html(&world.json("GET", "/ui/overview", None).await.expect(200));
        assert_eq!(page.contains("data-backup-warning"), hours > 0, "{page}");
    }
}

#[test]
fn apply_restores_a_restriction_and_keeps_a_stricter_default() {
    let solo = SingleNode::start("");
    let directory = solo.dir.path().join("files");
    fs::create_dir(&directory).unwrap();
    let apply = |text: &str| {
        fs::write(directory.join("main.toml"), format!("name = \"main\"\n[groups.staff]\n{text}")).unwrap();
        solo.run_json(&["apply", directory.to_str().unwrap(), "--yes", "--delete", "--allow-mass-removal"], "");
        let value = |section: &str, key: &str| -> Value {
            solo.run_json(&["settings", "show", section], "")["values"][key].take()
        };
        json!([value("accounts", "allow_email_change"), value("audit", "retention_days")])
    };
    let text = "[settings.accounts]\nallow_email_change = false\n[settings.audit]\nretention_days = 90\n";
    assert_eq!(apply(text), json!([false, 90]));
    for section in ["accounts", "audit"] {
        solo.run_json(&["settings", "remove", section], "");
    }
    assert_eq!(apply(text), json!([false, 365]));
    assert_eq!(apply(""), json!([true, 365]));
    assert_eq!(apply(text), json!([false, 90]));
}

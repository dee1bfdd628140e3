//! The marker that reveals an unmounted backup disk. Renaming a directory stands in for mounting and unmounting it.

use std::fs;
use std::path::PathBuf;

use symbolon_core::crdt::NodeId;
use symbolon_core::time::Wall;
use symbolon_server::config::Settings;
use symbolon_server::storage::backup::destination::Destination;
use symbolon_server::storage::backup::{Backup, DATABASE, IDENTITY};
use tempfile::TempDir;

use crate::common::solo::SingleNode;
use crate::common::wait::eventually;
use crate::common::{init_node_dir, settings};
use crate::settings_general::first_backup;

const NODE: NodeId = NodeId([1; 16]);

struct Host {
    dir: TempDir,
    settings: Settings,
}

impl Host {
    fn new() -> Host {
        let dir = init_node_dir();
        let mut settings = settings(dir.path(), &[]);
        settings.backup_dir = Some(dir.path().join("mount/symbolon"));
        fs::create_dir_all(&settings.data_dir).expect("the test owns the directory");
        ["mount", "other"]
            .into_iter()
            .for_each(|name| fs::create_dir(dir.path().join(name)).expect("the test owns the directory"));
        Host { dir, settings }
    }

    /// Exchanges the directory at the mount point with the other one.
    fn toggle_mount(&self) {
        for (from, to) in [("mount", "moving"), ("other", "mount"), ("moving", "other")] {
            fs::rename(self.dir.path().join(from), self.dir.path().join(to)).expect("the test owns the directory");
        }
    }

    fn back_up(&self, second: u64) -> Result<PathBuf, String> {
        let (destination, now) = (Destination::open(&self.settings, NODE)?, Wall::from_seconds(second));
        destination.mark(now)?;
        fs::write(destination.backup_path(now), "").expect("the test owns the directory");
        Ok(destination.backup_path(now))
    }

    /// Writes a backup as a release without markers does.
    fn back_up_unmarked(&self) {
        fs::create_dir(self.dir.path().join("mount/symbolon")).expect("the test owns the directory");
        fs::write(self.dir.path().join(format!("mount/symbolon/scheduled-{NODE}-20200101T000000Z.tar")), "")
            .expect("the test owns the directory");
    }
}

#[test]
fn unmounted_disk_is_refused_until_it_returns_or_the_record_is_deleted() {
    let mut host = Host::new();
    host.back_up(1).unwrap();
    host.toggle_mount();
    let record = host.settings.data_dir.join("backup-destination");
    assert!(host.back_up(2).unwrap_err().contains("`backup-destination`"));
    assert!(!host.dir.path().join("mount/symbolon").exists());
    host.toggle_mount();
    host.back_up(3).unwrap();

    host.toggle_mount();
    fs::remove_file(record).unwrap();
    host.back_up(4).unwrap();
    host.settings.backup_dir = Some(host.dir.path().join("another path"));
    host.back_up(5).unwrap();
}

#[test]
fn unmarked_destination_of_an_older_release_is_adopted_even_if_it_is_mounted_late() {
    for is_mounted_late in [false, true] {
        let host = Host::new();
        host.back_up_unmarked();
        if is_mounted_late {
            host.toggle_mount();
            host.back_up(1).unwrap();
            host.toggle_mount();
        }
        host.back_up(2).unwrap();
        host.toggle_mount();
        assert!(host.back_up(3).is_err(), "{is_mounted_late}");
    }
}

#[test]
fn unmounted_disk_raises_the_alarm_until_it_returns() {
    let solo = SingleNode::start_with(|text, _| text.replace("[node]", "[node]\nbackup_dir = \"copies\""));
    let [mounted, away] = ["solo/copies", "away"].map(|name| solo.dir.path().join(name));
    // A new schedule is checked at once.
    let schedule = |hours: &str| solo.run_json(&["settings", "set", "backups", hours], "");
    let has_alarm = || solo.run_json(&["status"], "").to_string().contains("backup_failed");
    schedule("interval_hours=24");
    first_backup(&mounted);
    fs::rename(&mounted, &away).unwrap();
    schedule("interval_hours=25");
    eventually("the alarm is raised", has_alarm);
    fs::rename(&away, &mounted).unwrap();
    schedule("interval_hours=26");
    eventually("the alarm clears", || !has_alarm());
}

#[test]
fn new_node_writes_a_daily_backup_that_has_no_keys() {
    let solo = SingleNode::start("");
    let backup = first_backup(&solo.dir.path().join("solo/data/daily-backups"));

    let members = Backup::read(backup.as_ref()).expect("a whole backup").members;
    let has = |name: &str| members.iter().any(|member| member.name == name);
    assert_eq!([has(DATABASE), has(IDENTITY)], [true, false]);

    let report = || solo.run_json(&["settings", "test", "backups"], "").to_string();
    assert!(report().contains("daily-backups") && !report().contains("are written to"));
    solo.run_json(&["settings", "set", "backups", "interval_hours=24"], "");
    assert!(!report().contains("daily-backups") && report().contains("are written to"));
}

//! A change of the settings that deletes backups or audit entries reports how many, and asks where it can.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::common::browser::html;
use crate::common::trio::TestCluster;
use crate::common::{TestNode, open_pty};
use crate::settings_general::first_backup;

const DAY_MS: i64 = 86_400_000;

#[test]
fn lowering_keep_counts_the_backups_of_all_nodes() {
    let mut trio = TestCluster::start();
    trio.run_expecting(0, &["settings", "set", "backups", "interval_hours=24"], "", 0);
    for node in 0..3 {
        let backup = first_backup(&Path::new(&trio.config(node)).with_file_name("data/backups"));
        for day in 1..=2 {
            fs::write(format!("{}-2020010{day}T000000Z.tar", backup.rsplit_once('-').unwrap().0), "").unwrap();
        }
    }
    let preview = |trio: &TestCluster, keep: &str| {
        let output = trio.run(0, &["settings", "test", "backups", keep], "");
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["deletion"].take()
    };
    assert_eq!(preview(&trio, "keep=1")["count"], 6);
    assert!(preview(&trio, "keep=3").is_null());

    let files = trio.dir.path().join("files");
    fs::create_dir(&files).unwrap();
    fs::write(files.join("main.toml"), "name = \"main\"\n[settings.backups]\ninterval_hours = 24\nkeep = 2\n")
        .unwrap();
    let plan = trio.run(0, &["apply", files.to_str().unwrap(), "--plan", "--adopt", "--overwrite"], "");
    assert!(String::from_utf8_lossy(&plan.stderr).contains("deletes 3 of"), "{plan:?}");

    let (keyboard, terminal) = open_pty();
    rustix::io::write(&keyboard, b"n\n").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["--config", &trio.config(0), "settings", "set", "backups", "keep=1"]).stdin(terminal);
    let declined = command.output().unwrap();
    assert!(!declined.status.success() && String::from_utf8_lossy(&declined.stderr).contains("deletes 6 of"));

    trio.stop(2);
    let deletion = preview(&trio, "keep=1");
    assert_eq!((&deletion["count"], deletion["uncounted_nodes"].as_array().map(Vec::len)), (&json!(4), Some(1)));
    let saved = trio.run_expecting(0, &["settings", "set", "backups", "keep=1"], "", 0);
    assert_eq!(saved["warning"], deletion["message"]);
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the entries are dated by the node's real clock")]
async fn shortening_the_retention_counts_the_entries_and_the_console_asks() {
    let world = TestNode::start_with_admin(&[]).await;
    let (api, form) = ("/api/admin/settings/audit", "/ui/settings/audit");
    let retention = |days: u32| Some(json!({ "values": { "retention_days": days } }));
    assert!(world.json("PATCH", api, retention(730)).await.expect(200).json()["warning"].is_null());
    let database = rusqlite::Connection::open(world.settings.database_file()).unwrap();
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    for days in [40_i64, 50, 100, 400] {
        let row = (now_ms - days * DAY_MS, b"{}", i128::from(days).to_be_bytes());
        database.execute("INSERT INTO audit (at_ms, line, entry_id) VALUES (?1, ?2, ?3)", row).unwrap();
    }
    let removed = world.json("DELETE", &format!("{api}?wait=0"), None).await.expect(200).json();
    assert!(removed["warning"].as_str().unwrap().contains("deletes 1 of"), "{removed}");
    let saved = world.json("PATCH", api, retention(90)).await.expect(200).json();
    assert!(saved["warning"].as_str().unwrap().contains("deletes 1 of"), "{saved}");

    let mut alice = world.browser_for("alice").await;
    for confirmed in ["", "1"] {
        let asked = alice.post(form, &[("retention_days", "30"), ("confirm_deletion", confirmed)]).await.expect(409);
        assert!(html(&asked).contains("name=\"confirm_deletion\" value=\"2\""));
    }
    assert_eq!(world.json("GET", api, None).await.json()["values"]["retention_days"], 90);
    alice.post(form, &[("retention_days", "30"), ("confirm_deletion", "2")]).await.expect(303);
    assert_eq!(world.json("GET", api, None).await.json()["values"]["retention_days"], 30);
}

//! Reports on this node's backups. Alarms are public, so only the test for administrators names paths and causes.

use symbolon_core::time::Wall;
use symbolon_server_base::backup::destination::{self, Destination};
use symbolon_server_base::formats::date::{hour_and_minute, iso_date};
use symbolon_server_base::ports::ProbeReport;

use crate::http::App;

pub(super) fn backup_alarm(app: &App) -> Option<(&'static str, String)> {
    let detail = "the scheduled backup failed: `symbolon settings test backups` prints the cause";
    app.settings.backup_failure.load().is_some().then(|| ("backup_failed", detail.to_owned()))
}

/// When this node was last backed up. A time from a fast clock would hide that backups have stopped.
pub(in crate::http) fn last_backup_time(app: &App) -> Option<Wall> {
    destination::last_backup(&app.settings.node_settings()?.data_dir).filter(|backup_time| *backup_time <= app.now())
}

/// Checks what a scheduled backup requires; `None` if the node has no files.
pub(in crate::http) async fn test_backup_setup(app: &App) -> Option<ProbeReport> {
    let (settings, node) = (app.settings.node_settings()?, app.handle.view().identity.node);
    let check = move || -> Result<String, String> {
        let directory = Destination::open(&settings, node)?.directory;
        let directory = std::path::absolute(&directory).unwrap_or(directory);
        destination::check_space(&settings)?;
        Ok(match destination::scheduled_key(&settings)? {
            Some(_) => format!("encrypted full backups are written to {}", directory.display()),
            None => format!("backups without private keys are written to {}", directory.display()),
        })
    };
    let mut report = ProbeReport::from_iter([app.blocking_pool.compute(check).await?]);
    report.add(Ok(match last_backup_time(app) {
        Some(backup_time) => {
            format!("the last backup was made on {} at {} UTC", iso_date(backup_time), hour_and_minute(backup_time))
        }
        None => "this node has no recorded backup".to_owned(),
    }));
    if let Some(problem) = app.settings.backup_failure.load_full() {
        report.add(Err(format!("the last attempt failed, and is repeated every 10 minutes: {problem}")));
    }
    Some(report)
}

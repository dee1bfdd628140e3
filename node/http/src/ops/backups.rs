//! Reports on this node's backups. Alarms are public, so only the test for administrators names paths and causes.

use symbolon_base::backup::destination::{self, Destination};
use symbolon_base::backup::destination_changed;
use symbolon_base::formats::date::{hour_and_minute, iso_date};
use symbolon_base::ports::{ProbeReport, Workload};
use symbolon_core::fault::Message;
use symbolon_core::time::Wall;

use crate::app::App;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;

pub(super) fn backup_alarm(app: &App) -> Option<(&'static str, String)> {
    let detail = "the scheduled backup failed: `symbolon settings test backups` prints the cause";
    app.settings.backup_failure.load().is_some().then(|| ("backup_failed", detail.to_owned()))
}

/// When this node was last backed up. A time from a fast clock would hide that backups have stopped.
pub fn last_backup_time(app: &App) -> Option<Wall> {
    destination::last_backup(&app.settings.node_settings()?.data_dir).filter(|backup_time| *backup_time <= app.now())
}

pub(super) fn cannot_rebuild() -> Message {
    Message::new(
        "backup_cannot_rebuild",
        "this node cannot be rebuilt if its disk is lost, because no recorded backup has its private keys: run \
         `symbolon backup full.tar` on its host and store that file elsewhere, or set `node.backup_key_file`",
        &[],
    )
}

fn same_disk() -> Message {
    Message::new(
        "backup_same_disk",
        "this directory is on the database's disk: copy the backups to another machine, or set `node.backup_dir` to \
         another disk",
        &[],
    )
}

pub(super) fn default_directory() -> Message {
    Message::new(
        "backup_default_directory",
        "scheduled backups are on the database's disk: copy them to another machine, or set `node.backup_dir` to \
         another disk",
        &[],
    )
}

fn replacement_due() -> Message {
    Message::new("backup_due_for_replacement", "the latest backup is due for replacement", &[])
}

fn paused() -> Message {
    Message::new(
        "backup_paused",
        "scheduled backups are paused, because the database is unconfirmed: `symbolon status` shows the remedy",
        &[],
    )
}

/// Translates a warning or a line of a test. They travel as text, without the IDs of their messages.
pub fn localize_line(text: &Texts, line: &str) -> SafeHtml<'static> {
    let messages =
        [cannot_rebuild(), same_disk(), default_directory(), paused(), replacement_due(), destination_changed()];
    // A line about a notification starts with its recipient.
    let mut messages = messages.into_iter().chain(crate::ops::alarms::test_problems());
    match messages.find_map(|message| Some((line.strip_suffix(&message.text)?, message))) {
        Some((prefix, message)) => SafeHtml::with_code(&format!("{prefix}{}", text.localize(&message))),
        None => SafeHtml::with_code(&text.localize_text(line)),
    }
}

/// The warning for a single node whose backups omit its identity. [`super::redundancy`] covers clusters.
pub(crate) fn rebuild_warning(app: &App) -> Option<String> {
    let settings = app.settings.node_settings().filter(|_| app.members.other_members().is_empty())?;
    (!destination::is_identity_backed_up(&settings)).then(|| cannot_rebuild().text)
}

/// The [warning](rebuild_warning), if an administrator relies on scheduled backups.
pub(crate) fn schedule_warning(app: &App) -> Option<String> {
    app.handle.view().backup_schedule().and_then(|_| rebuild_warning(app))
}

/// The times of this node's scheduled backups.
pub(crate) async fn list_scheduled(app: &App) -> Result<Vec<Wall>, String> {
    let Some(settings) = app.settings.node_settings() else { return Ok(Vec::new()) };
    let node = app.handle.view().identity.node;
    let list = move || Destination::open(&settings, node)?.list();
    app.blocking_pool.compute_as(Workload::Backup, list).await.unwrap_or_else(|| Err("unavailable".to_owned()))
}

/// Checks what a scheduled backup requires; `None` if the node has no files.
pub(crate) async fn test_backup_setup(app: &App) -> Option<ProbeReport> {
    let (settings, node) = (app.settings.node_settings()?, app.handle.view().identity.node);
    let (now, is_scheduled) = (app.now(), app.handle.view().backup_schedule().is_some());
    let daily = app.handle.view().has_default_backups().then(|| destination::daily_directory(&settings));
    let check = move || -> Result<ProbeReport, String> {
        let destination = Destination::open(&settings, node)?;
        let directory = std::path::absolute(&destination.directory).unwrap_or_else(|_| destination.directory.clone());
        destination::check_space(&settings)?;
        let key = destination::scheduled_key(&settings)?;
        let kind = match &key {
            _ if !is_scheduled => {
                Message::new(
                    "backup_unscheduled",
                    "no schedule is set, so nothing is written to {path}",
                    &[&directory.display()],
                )
                .text
            }
            Some(_) => format!("encrypted full backups are written to {}", directory.display()),
            None => format!("backups without private keys are written to {}", directory.display()),
        };
        let warning = destination.shares_file_system(&settings.data_dir).then(|| same_disk().text);
        let mut report = ProbeReport { has_failed: false, lines: [kind].into_iter().chain(warning).collect() };
        if let Some(latest) = destination.latest(now)?.filter(|_| is_scheduled)
            && let Err(problem) = destination.verify(latest, key.as_ref())
        {
            report.add(Err(replacement_due().text));
            report.add(Err(problem));
        }
        Ok(report)
    };
    let mut report = match app.blocking_pool.compute_as(Workload::Backup, check).await? {
        Ok(report) => report,
        Err(problem) => ProbeReport::from_iter([Err(problem)]),
    };
    if let Some(daily) = daily {
        report.add(Ok(Message::new(
            "backup_daily",
            "by default, up to three daily backups are kept on the database's disk, in {path}",
            &[&daily.display()],
        )
        .text));
    }
    report.add(Ok(match last_backup_time(app) {
        Some(backup_time) => {
            format!("the last backup was made on {} at {} UTC", iso_date(backup_time), hour_and_minute(backup_time))
        }
        None => "this node has no recorded backup".to_owned(),
    }));
    if is_scheduled && app.handle.view().is_recovering() {
        report.add(Err(paused().text));
    }
    if let Some(problem) = app.settings.backup_failure.load_full() {
        report.add(Err(format!("the last attempt failed, and is repeated every 10 minutes: {problem}")));
    }
    Some(report)
}

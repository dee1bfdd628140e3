//! Backs up this node on the cluster's schedule, and deletes its expired backups.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use symbolon_base::backup::Backup;
use symbolon_base::backup::destination::{
    Destination, ca_key_path, check_space, daily_directory, is_disk_half_full, scheduled_key,
};
use symbolon_base::config::Settings;
use symbolon_base::ports::{Ports, Workload};
use symbolon_base::runtime::handle::Handle;
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_base::runtime::task;
use symbolon_core::admin::MarkRolledBack;
use symbolon_core::replica::IdentityKeys;
use symbolon_core::request::Actor;
use symbolon_core::state::{Activity, BackupSchedule, View};
use symbolon_core::time::Wall;
use symbolon_core::wire::position::WritePosition;
use symbolon_http::settings::LiveSettings;
use tokio::time::{Instant, sleep, timeout};

use super::Node;
use crate::storage::backup_job::{BackupJob, TargetAccess};
use crate::storage::{backup_position, store};

/// How soon a new schedule takes effect.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How often the directory is checked for a due backup.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(600);
/// A backup that takes longer raises the alarm, because a network file system can block forever.
const MAX_DURATION: Duration = Duration::from_secs(3600);
/// Unusable backups are replaced at most this often, so that a faulty disk does not cause all older ones to expire.
const REPLACEMENT_INTERVAL: Duration = Duration::from_secs(3600);

/// The size and modification time of a file, if it exists.
type FileStamp = Option<(u64, SystemTime)>;

fn file_stamp(path: &Path) -> FileStamp {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.len(), metadata.modified().ok()?))
}

/// The stamps of the files whose change outdates a full backup.
#[derive(Clone, Copy, PartialEq)]
struct KeyStamps {
    passphrase: FileStamp,
    ca_key: FileStamp,
}

/// Decides whether the latest backup must be replaced before the next one is due, and which backups have expired.
#[derive(Default)]
struct Verifier {
    /// The last backup that passed, with the stamps of its file and the keys. It is read again if one changes.
    passed: Option<(Wall, FileStamp, KeyStamps)>,
    /// When a backup was last replaced, and the stamps of the keys at that time.
    replaced: Option<(Wall, KeyStamps)>,
    /// Whether each existing backup was intact when its file had this stamp, so that it is read only once.
    checked: BTreeMap<Wall, (FileStamp, bool)>,
}

impl Verifier {
    /// The backups to delete. A damaged one does not count toward those that are kept. It still expires only with age,
    /// because the failure to read it may be temporary.
    fn expired_backups(
        &mut self,
        destination: &Destination,
        schedule: BackupSchedule,
        existing: &[Wall],
        now: Wall,
    ) -> Vec<Wall> {
        self.checked.retain(|created, _| existing.contains(created));
        if existing.len() <= schedule.keep {
            return Vec::new();
        }

        let past = BTreeSet::from_iter(existing.iter().copied().filter(|created| *created <= now));
        let mut intact = past.into_iter().rev().filter(|created| self.is_intact(destination, *created));
        let Some(oldest_kept) = intact.nth(schedule.keep.saturating_sub(1)) else { return Vec::new() };

        schedule.expired_backups(existing, now).into_iter().filter(|created| *created < oldest_kept).collect()
    }

    /// Verifies only the checksums, because a backup with an earlier passphrase can still be restored.
    fn is_intact(&mut self, destination: &Destination, created: Wall) -> bool {
        let path = destination.backup_path(created);
        let stamp = file_stamp(&path);
        if let Some((_, is_intact)) = self.checked.get(&created).filter(|(checked, _)| *checked == stamp) {
            return *is_intact;
        }

        let read = Backup::read(&path);
        if let Err(problem) = &read {
            tracing::warn!(%problem, "a scheduled backup is unusable, so an older one is kept");
        }
        self.checked.insert(created, (stamp, read.is_ok()));
        read.is_ok()
    }

    fn needs_replacement(
        &mut self,
        settings: &Settings,
        destination: &Destination,
        now: Wall,
    ) -> Result<bool, String> {
        let Some(latest) = destination.latest(now)? else { return Ok(true) };
        let key_stamp = KeyStamps {
            passphrase: settings.backup_key_file.as_deref().and_then(file_stamp),
            ca_key: file_stamp(&ca_key_path(settings)),
        };
        let stamps = Some((latest, file_stamp(&destination.backup_path(latest)), key_stamp));
        if self.passed == stamps {
            return Ok(false);
        }
        let Err(problem) = destination.verify(latest, scheduled_key(settings)?.as_ref()) else {
            self.passed = stamps;
            return Ok(false);
        };
        // A backup is named after the second in which it was made.
        let is_replacement = |at: Wall| at.seconds() == latest.seconds() && now < at.after(REPLACEMENT_INTERVAL);
        if self.replaced.is_some_and(|(at, stamp)| stamp == key_stamp && is_replacement(at)) {
            return Err(format!(
                "the replacement of an unusable backup is unusable too, so check its disk: {problem}"
            ));
        }
        tracing::warn!(problem, "replacing the latest scheduled backup");
        self.replaced = Some((now, key_stamp));
        Ok(true)
    }
}

pub(super) struct BackupScheduler {
    pub ports: Ports,
    pub keys: IdentityKeys,
}

impl BackupScheduler {
    /// Starts the task, which ends when the node stops.
    pub fn start(self, node: &Node) {
        let (running, mut stop) =
            (Arc::new(self).run(node.handle.clone(), node.settings.clone()), node.stop.subscribe());
        task::spawn(async move {
            tokio::select! {
                biased;
                () = wait_for_stop(&mut stop) => {}
                () = running => {}
            }
        });
    }

    async fn run(self: Arc<Self>, handle: Handle, live: Arc<LiveSettings>) {
        let mut next_check: Option<(BackupSchedule, Instant)> = None;
        let (mut uncompared, mut verifier) = (self.ports.storage.uncompared_position(), Verifier::default());
        // A restore may have been dated by a slow clock. Backups from before this time are older than the restore too.
        let mut ready_at: Option<Wall> = None;
        loop {
            sleep(POLL_INTERVAL).await;
            let review = handle.view().pending_review();
            // The database is already in doubt. Newer backups must not mark it again after its acceptance.
            if handle.view().is_recovering() {
                uncompared = None;
            }
            let Some((schedule, settings)) = current_schedule(&handle.view(), &live) else {
                live.backup_failure.store(None);
                next_check = None;
                continue;
            };
            // Backups of stale data, or with a wrong time, must not displace good ones.
            let now = self.ports.clock.now();
            let is_ready = handle.view().may(Activity::Issue(now));
            if !is_ready || next_check.is_some_and(|(checked, at)| checked == schedule && Instant::now() < at) {
                continue;
            }
            if let Some(opened) = uncompared {
                // This is retried at every poll, because a restart would lose the position.
                let (this, settings) = (self.clone(), settings.clone());
                match self.run_job(&live, move || this.has_newer_backup(&settings, opened)).await.flatten() {
                    Ok(false) => uncompared = None,
                    Ok(true) => {
                        if handle.request(Actor::Operator, MarkRolledBack, None).await.is_ok() {
                            uncompared = None;
                        }
                        continue;
                    }
                    Err(problem) => {
                        if live.backup_failure.load().as_deref() != Some(&problem) {
                            report_failure(&live, problem);
                        }
                        continue;
                    }
                }
            }
            let ready_at = ready_at.get_or_insert(now.wall).before(Duration::from_secs(1));
            let (this, restored) = (self.clone(), review.map(|since| since.max(ready_at)));
            let job = move || {
                let outcome = this.back_up_if_due(&settings, schedule, now.wall, restored, &mut verifier);
                (outcome, verifier)
            };
            let outcome;
            (outcome, verifier) =
                self.run_job(&live, job).await.unwrap_or_else(|problem| (Err(problem), Verifier::default()));
            next_check =
                Some((schedule, Instant::now() + if outcome.is_ok() { CHECK_INTERVAL } else { RETRY_INTERVAL }));
            match outcome {
                Ok(()) => live.backup_failure.store(None),
                Err(problem) => report_failure(&live, problem),
            }
        }
    }

    async fn run_job<T: Send + 'static>(
        &self,
        live: &LiveSettings,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, String> {
        let job = self.ports.blocking_pool.compute_as(Workload::Backup, job);
        tokio::pin!(job);
        loop {
            match timeout(MAX_DURATION, &mut job).await {
                Ok(outcome) => {
                    return outcome.ok_or_else(|| "internal error: see this node's log for details".into());
                }
                // A blocking job cannot be canceled, so raise the alarm and keep waiting for it.
                Err(_) => {
                    report_failure(live, "the backup has been running for more than an hour: check its disk".into())
                }
            }
        }
    }

    /// Whether a single node's backups contain writes that its database lacked when it was opened.
    fn has_newer_backup(&self, settings: &Settings, opened: WritePosition) -> Result<bool, String> {
        if store::has_peers(&settings.peers_file()) {
            return Ok(false);
        }
        let destination = Destination::open(settings, self.keys.node())?;
        // The scan does not distinguish an unreadable directory from an empty one.
        destination.list()?;
        Ok(backup_position::scan(&destination.directory, self.keys.node()) > Some(opened))
    }

    /// `restored` is the time of a restore that has not been reviewed.
    fn back_up_if_due(
        &self,
        settings: &Settings,
        schedule: BackupSchedule,
        now: Wall,
        restored: Option<Wall>,
        verifier: &mut Verifier,
    ) -> Result<(), String> {
        let destination = Destination::open(settings, self.keys.node())?;
        destination.mark(now)?;
        if schedule.is_backup_due(&destination.list()?, now)
            || verifier.needs_replacement(settings, &destination, now)?
        {
            check_space(settings)?;
            let (key, file) = (scheduled_key(settings)?, destination.backup_path(now));
            let job = BackupJob::begin(
                settings,
                &self.keys,
                &self.ports.crypto,
                &destination.staging_path(),
                TargetAccess::Node,
            )?;
            let snapshot = job.take_snapshot(now)?;
            // An unconfirmed database may be empty or stale, and must not cause good backups to be deleted.
            if snapshot.is_unconfirmed {
                return Ok(());
            }
            job.write(&snapshot, key.as_ref())?;
            let bytes = job.finish(&snapshot, &file)?;
            tracing::info!(file = %file.display(), bytes, "scheduled backup written");
            // An unusable backup must not displace an intact one. The next check replaces it.
            if destination.verify(now, key.as_ref()).is_err() {
                return Ok(());
            }
        }
        let mut existing = destination.list()?;
        // Backups from before a restore may be newer than the restored one, and the review may show that one is needed.
        existing.retain(|created| restored.is_none_or(|since| *created > since));
        let is_cramped = settings.backup_dir == Some(daily_directory(settings)) && is_disk_half_full(settings);
        let schedule = BackupSchedule { keep: if is_cramped { 1 } else { schedule.keep }, ..schedule };
        // A current backup exists. This runs at every check, so that the alarm lasts until a deletion succeeds.
        for created in verifier.expired_backups(&destination, schedule, &existing, now) {
            let file = destination.backup_path(created);
            fs::remove_file(&file).map_err(|problem| format!("{}: {problem}", file.display()))?;
            tracing::info!(file = %file.display(), "expired backup deleted");
        }
        Ok(())
    }
}

/// The schedule that this node follows now, and the settings that name its destination.
fn current_schedule(view: &View, live: &LiveSettings) -> Option<(BackupSchedule, Arc<Settings>)> {
    let settings = live.node_settings().filter(|_| !view.is_recovering())?;
    if !view.has_default_backups() {
        return Some((view.backup_schedule()?, settings));
    }
    let backup_dir = Some(daily_directory(&settings));
    Some((BackupSchedule::DEFAULT, Arc::new(Settings { backup_dir, ..(*settings).clone() })))
}

fn report_failure(live: &LiveSettings, problem: String) {
    tracing::error!(problem, "the scheduled backup failed");
    live.backup_failure.store(Some(Arc::new(problem)));
}

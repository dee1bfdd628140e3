//! Backs up this node on the cluster's schedule, and deletes its expired backups.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{Activity, BackupSchedule};
use symbolon_core::time::Wall;
use symbolon_server_base::backup::destination::{Destination, check_space, scheduled_key};
use symbolon_server_base::config::Settings;
use symbolon_server_base::ports::{Ports, Workload};
use symbolon_server_base::runtime::handle::Handle;
use symbolon_server_base::runtime::shutdown::wait_for_stop;
use symbolon_server_base::runtime::task;
use symbolon_server_web::settings::LiveSettings;
use tokio::time::{Instant, sleep, timeout};

use super::Node;
use crate::storage::backup_job::BackupJob;

/// How soon a new schedule takes effect.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How often the directory is checked for a due backup.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_secs(600);
/// A backup that takes longer raises the alarm, because a network file system can block forever.
const MAX_DURATION: Duration = Duration::from_secs(3600);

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
        loop {
            sleep(POLL_INTERVAL).await;
            let Some((schedule, settings)) = handle.view().backup_schedule().zip(live.node_settings()) else {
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
            let this = self.clone();
            let job = self
                .ports
                .blocking_pool
                .compute_as(Workload::Backup, move || this.back_up_if_due(&settings, schedule, now.wall));
            tokio::pin!(job);
            let outcome = loop {
                match timeout(MAX_DURATION, &mut job).await {
                    Ok(outcome) => break outcome,
                    // A blocking job cannot be canceled, so raise the alarm and keep waiting for it.
                    Err(_) => report_failure(
                        &live,
                        "the backup has been running for more than an hour: check its disk".into(),
                    ),
                }
            };
            let outcome = outcome.unwrap_or_else(|| Err("internal error: see this node's log for details".into()));
            next_check =
                Some((schedule, Instant::now() + if outcome.is_ok() { CHECK_INTERVAL } else { RETRY_INTERVAL }));
            match outcome {
                Ok(()) => live.backup_failure.store(None),
                Err(problem) => report_failure(&live, problem),
            }
        }
    }

    fn back_up_if_due(&self, settings: &Settings, schedule: BackupSchedule, now: Wall) -> Result<(), String> {
        let destination = Destination::open(settings, self.keys.node())?;
        destination.mark(now)?;
        let existing = destination.list()?;
        // A new key file takes effect at once, because until then no scheduled backup can rebuild the node.
        let latest = existing.iter().copied().filter(|created| *created <= now).max();
        let lacks_full =
            settings.backup_key_file.is_some() && latest.is_some_and(|at| destination.omits_identity(at));
        if lacks_full || schedule.is_backup_due(&existing, now) {
            check_space(settings)?;
            let (key, file) = (scheduled_key(settings)?, destination.backup_path(now));
            let job = BackupJob::begin(settings, &self.keys, &self.ports.crypto, &destination.staging_path())?;
            let snapshot = job.take_snapshot(now)?;
            // An unconfirmed database may be empty or stale, and must not cause good backups to be deleted.
            if snapshot.is_unconfirmed {
                return Ok(());
            }
            job.write(&snapshot, key.as_ref())?;
            let bytes = job.finish(&snapshot, &file)?;
            tracing::info!(file = %file.display(), bytes, "scheduled backup written");
        }
        // A current backup exists. This runs at every check, so that the alarm lasts until a deletion succeeds.
        for file in schedule
            .expired_backups(&destination.list()?, now)
            .into_iter()
            .map(|created_at| destination.backup_path(created_at))
        {
            std::fs::remove_file(&file).map_err(|problem| format!("{}: {problem}", file.display()))?;
            tracing::info!(file = %file.display(), "expired backup deleted");
        }
        Ok(())
    }
}

fn report_failure(live: &LiveSettings, problem: String) {
    tracing::error!(problem, "the scheduled backup failed");
    live.backup_failure.store(Some(Arc::new(problem)));
}

//! Rechecks users against the LDAP directory, periodically and on request, to find removed accounts and changed
//! groups. It keeps the alarms of the latest run.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use symbolon_api::directory::RecheckResult;
use symbolon_base::ports::Directory;
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_core::admin::{Principal, RecheckOnBehalfOf};
use symbolon_core::login::{DirectoryUser, Recheck, RecheckOutcome, RecheckUser};
use symbolon_core::request::{Actor, DirectoryQuery, DirectoryResponse};
use symbolon_core::state::{Activity, MergedSection, SectionName};
use tokio::sync::{Semaphore, watch};

use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// The maximum number of requested rechecks that may be running or waiting.
const MAX_REQUESTS: usize = 4;
/// A recheck ends after this many consecutive lookups of single users have failed.
const MAX_FAILED_LOOKUPS: usize = 3;
/// The apps of this many users are notified at once. The periodic scan for pending logouts handles the rest.
const MAX_NOTIFIED_USERS: usize = 32;
/// How often the periodic recheck looks for a change of the directory's settings.
const SETTINGS_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The cluster's settings of the directory, if they apply on this node.
type DirectorySection = Option<Arc<MergedSection>>;

/// The rechecks of one node.
pub(crate) struct RecheckState {
    /// Locked while a recheck runs.
    running: tokio::sync::Mutex<()>,
    pub(crate) requests: Arc<Semaphore>,
    latest: Mutex<RecheckResult>,
}

impl Component for RecheckState {
    fn new(_: BucketHashKey) -> RecheckState {
        let requests = Arc::new(Semaphore::new(MAX_REQUESTS));
        RecheckState { running: Default::default(), requests, latest: Mutex::default() }
    }
}

impl RecheckState {
    /// The alarms of the latest recheck. They are public, so they name no server, user or group.
    pub(crate) fn alarms(&self) -> Vec<(&'static str, String)> {
        let latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let mut alarms = Vec::new();
        if latest.stopped {
            let (count, total) = (latest.missing, latest.checked);
            let detail = format!(
                "{count} of {total} users are missing from the directory, and have not been signed out: run \
                 `symbolon directory recheck` for details"
            );
            alarms.push(("directory_users_missing", detail));
        }
        if latest.removals_deferred > 0 {
            let detail = "the directory returned no group memberships: run `symbolon directory recheck` for details";
            alarms.push(("directory_memberships_missing", detail.to_owned()));
        }
        if latest.problem.is_some() {
            let detail = "the latest recheck of directory users failed: run `symbolon directory recheck` for details";
            alarms.push(("directory_recheck_failed", detail.to_owned()));
        }
        if !latest.missing_groups.is_empty() {
            let detail = "a group in directory.groups was not found: run `symbolon directory recheck` for details";
            alarms.push(("directory_group_missing", detail.to_owned()));
        }
        alarms
    }

    /// Logs a result, and keeps it for the alarms. A problem that persists is logged once.
    fn record_result(&self, result: &RecheckResult) {
        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        let RecheckResult { checked, missing, revoked, updated, .. } = *result;
        if result.stopped && (!latest.stopped || latest.missing != missing) {
            tracing::error!(
                checked,
                missing,
                "too many users are missing from the directory, so they were not signed out: check directory.people, \
                 directory.filter and the bind account's read access, or confirm the removal with `symbolon \
                 directory recheck --accept-missing {missing}`"
            );
        }
        if result.removals_deferred > 0 && result.removals_deferred != latest.removals_deferred {
            tracing::error!(
                users = result.removals_deferred,
                "the directory returned no group memberships, so users were not removed from their groups: check \
                 the bind account's read access, or confirm the removal with `symbolon directory recheck \
                 --accept-missing {}`",
                missing + result.removals_deferred
            );
        }
        if let Some(problem) = result.problem.as_ref().filter(|_| result.problem != latest.problem) {
            tracing::warn!(problem, "the recheck of directory users failed");
        }
        for group in result.missing_groups.iter().filter(|group| !latest.missing_groups.contains(group)) {
            tracing::warn!(group, "an entry of directory.groups does not exist, or the bind account cannot read it");
        }
        if revoked + updated > 0 {
            tracing::info!(checked, revoked, updated, "rechecked directory users");
        }
        *latest = result.clone();
    }
}

impl App {
    /// Rechecks all directory users. `None` if this node has no directory, or is not ready.
    pub(crate) async fn recheck_directory(
        self: &Arc<App>,
        caller: Principal,
        accept_missing: usize,
    ) -> Option<RecheckResult> {
        let _running = self.component::<RecheckState>().running.lock().await;
        let (section, directory) = (self.directory_section(), self.settings.directory()?);
        if !self.handle.view().may(Activity::Issue(self.clock.now())) {
            return None;
        }
        let (mut scan, mut recheck) = (directory.survey()?, Recheck::default());
        let mut result = RecheckResult { finished: true, ..RecheckResult::default() };
        // The closure releases the view before the lookup begins.
        let next_batch = |recheck: &mut Recheck| recheck.next_batch(&self.handle.view());
        while let Some(subjects) = next_batch(&mut recheck) {
            let answer = scan.look_up(&subjects).await.map_err(|problem| result.problem = Some(problem));
            recheck.receive(&self.handle.view(), self.now(), answer.ok());
        }
        if result.problem.is_none() {
            match scan.finish().await {
                Ok(missing) => result.missing_groups = missing,
                Err(problem) => result.problem = Some(problem),
            }
        }
        let plan = recheck.finish(accept_missing);
        (result.checked, result.missing, result.stopped) = (plan.checked, plan.missing, plan.is_stopped);
        result.removals_deferred = plan.removals_deferred;
        if let Err(problem) = self.recheck_users(&*directory, &section, caller, plan.users, &mut result).await {
            result.problem.get_or_insert(problem);
        }
        self.component::<RecheckState>().record_result(&result);
        Some(result)
    }

    fn directory_section(&self) -> DirectorySection {
        self.handle.view().applied_section(&SectionName::Directory).cloned()
    }

    /// Rechecks directory users at the interval of the current settings, until those settings change.
    async fn recheck_until_settings_change(self: &Arc<App>) {
        let section = self.directory_section();
        let interval = self.settings.directory().and_then(|directory| directory.recheck_interval());
        let changed = async {
            while self.directory_section() == section {
                tokio::time::sleep(SETTINGS_POLL_INTERVAL).await;
            }
        };
        let Some(interval) = interval else { return changed.await };
        tokio::pin!(changed);
        loop {
            let delay = Recheck::time_until_next(&self.handle.view(), self.now(), interval);
            tokio::select! {
                biased;
                () = &mut changed => return,
                () = tokio::time::sleep(delay) => {}
            }
            self.recheck_directory(Actor::Operator.into(), 0).await;
        }
    }

    /// Looks up each user again and applies the answer, one user at a time so that sign-ins keep their capacity.
    async fn recheck_users(
        self: &Arc<App>,
        directory: &dyn Directory,
        section: &DirectorySection,
        caller: Principal,
        users: Vec<DirectoryUser>,
        result: &mut RecheckResult,
    ) -> Result<(), String> {
        let mut failures = 0;
        for user in users {
            let name = user.name.clone();
            let answer = directory.attest(DirectoryQuery::Person { subject: user.subject.clone() }).await;
            // An answer that was requested for other group mappings would remove the user from the new ones.
            if self.directory_section() != *section {
                return Err("the directory's settings changed during the recheck: run it again".to_owned());
            }
            let answer = answer.unwrap_or(DirectoryResponse::Silent);
            failures = if answer == DirectoryResponse::Silent { failures + 1 } else { 0 };
            if failures > 0 {
                let problem = "some directory users could not be looked up: see this node's log for details";
                result.problem.get_or_insert_with(|| problem.to_owned());
            }
            if failures == MAX_FAILED_LOOKUPS {
                break;
            }
            let step = RecheckOnBehalfOf(caller.clone(), RecheckUser { user, answer });
            let decided = self.execute(caller.actor(), step, None).await;
            let (verdict, _) = decided.map_err(|unavailable| unavailable.to_string())?;
            match verdict.map_err(|refusal| refusal.to_string())? {
                RecheckOutcome::Unchanged => {}
                RecheckOutcome::Updated => result.updated += 1,
                RecheckOutcome::Revoked => {
                    result.revoked += 1;
                    if result.revoked <= MAX_NOTIFIED_USERS {
                        self.notify_user_logout(&name);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Rechecks directory users at the directory's interval, until the node stops.
pub async fn run_directory_rechecks(app: Arc<App>, mut stop: watch::Receiver<bool>) {
    let rechecking = async {
        loop {
            app.recheck_until_settings_change().await;
            // The alarms describe the former settings.
            app.component::<RecheckState>().record_result(&RecheckResult::default());
        }
    };
    tokio::select! {
        biased;
        () = wait_for_stop(&mut stop) => {}
        () = rechecking => {}
    }
}

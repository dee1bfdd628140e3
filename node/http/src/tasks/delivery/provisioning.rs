//! The task that provisions one app. It sends the requests and commits the records that the core's `provisioning`
//! module produces.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::delivery::{Failure, Freshness};
pub(super) use symbolon_core::provisioning::obsolete_records;
use symbolon_core::provisioning::{
    AccountSync, Batch, Comparison, ComparisonSchedule, ComparisonStep, GroupSync, Lane, MemberAdditions, Planner,
    Preview, ProvisioningStatus, RecordUpdate, ScimError, ScimRequest, ScimResult, StatusTracker, TargetMark,
    check_connection, destination, may_concern_one_item, parse_response,
};
use symbolon_core::request::RequiredAcks;
use symbolon_core::state::{Destination, ProvisioningMark, ProvisioningTarget, SectionName, View};
use symbolon_core::time::Tick;
use tokio::task::yield_now;

use super::sender::Delivery;
use crate::app::App;
use crate::tasks::delivery::DeliveryReports;

/// A batch starts no further item after this time, so that a deactivation does not wait behind it.
const BATCH_TIME: Duration = Duration::from_secs(1);
/// How long a confirmation that this node is current lasts within a batch.
const CONFIRMATION_LIFETIME: Duration = Duration::from_secs(1);
/// How often an idle task checks for a change of the reachable peers, and for a due comparison.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
/// The pause after a batch was interrupted, for example because its intents could not be stored.
const INTERRUPTION_DELAY: Duration = Duration::from_millis(500);
/// The pause after a preview has failed, unless the settings change.
const PREVIEW_RETRY: Duration = Duration::from_secs(60);
/// Changes within this time are applied to the status and the alarm in one pass.
const TRACKING_DELAY: Duration = Duration::from_millis(250);
/// A comparison commits its findings once it has this many, so that no write occupies the driver for long.
const MAX_FINDINGS_PER_WRITE: usize = 1000;

pub(super) fn destinations(view: &View) -> Vec<Destination> {
    view.scim_targets().map(|target| destination(&target)).collect()
}

/// The status as of the newest view. `None` if the app is not provisioned.
pub async fn provisioning_status(app: &App, id: &str) -> Option<ProvisioningStatus> {
    with_current_tracker(app, id, StatusTracker::status).await
}

/// Updates an app's tracker to the newest view, lets other tasks run meanwhile, and then calls `read`.
async fn with_current_tracker<T>(app: &App, id: &str, read: impl FnOnce(&StatusTracker, &View) -> T) -> Option<T> {
    let shared = app.component::<DeliveryReports>().tracker(&app.handle.view(), id)?;
    let mut tracker = shared.lock().await;
    let (view, now) = (app.handle.view(), app.clock.now().tick);
    tracker.begin_update(&view, view.scim_target(id)?, now);
    while tracker.advance(&view, now) {
        yield_now().await;
    }
    Some(read(&tracker, &view))
}

/// Keeps an app's unconfirmed removals current on every node, whether or not anything can be sent.
async fn track_removals(app: Arc<App>, section: SectionName) {
    let SectionName::Provisioning(id) = section else { return };
    let mut was_overdue = false;
    loop {
        let vector = app.handle.view().cells.vector().clone();
        let read = |it: &StatusTracker, view: &View| {
            (it.unconfirmed_removals(view), it.obsolete_mark(view), it.departures(view), it.removal_updates())
        };
        if let Some((removals, obsolete_mark, departures, updates)) = with_current_tracker(&app, &id, read).await {
            let overdue = removals.iter().find(|removal| removal.is_overdue(app.clock.now().tick));
            if let Some(removal) = overdue.filter(|_| !was_overdue) {
                tracing::warn!(problem = removal.message.text, "a removal is unconfirmed");
            }
            was_overdue = overdue.is_some();
            app.component::<DeliveryReports>().report_removals(&id, removals);
            if app.handle.view().may_deliver() {
                app.commit_progress(Vec::from_iter(obsolete_mark), None).await;
                commit_records(&app, departures, None).await;
                if !updates.is_empty() {
                    let changes = move |view: &View| Vec::from_iter(updates.iter().filter_map(|it| it.change(view)));
                    app.commit_progress_with(changes, None).await;
                }
            }
        }
        super::refused_changes::record_status(&app, &id, provisioning_status(&app, &id).await);
        tokio::time::sleep(TRACKING_DELAY).await;
        let changed = app.handle.wait_for_view(|view| *view.cells.vector() != vector);
        tokio::time::timeout(IDLE_INTERVAL, changed).await.unwrap_or_default();
    }
}

async fn commit_records(app: &App, updates: Vec<RecordUpdate>, acks: Option<RequiredAcks>) -> bool {
    let is_needless = updates.is_empty() && acks.is_none();
    let changes = move |view: &View| Vec::from_iter(updates.iter().filter_map(|update| update.change(view)));
    is_needless || app.commit_progress_with(changes, acks).await
}

/// Checks a target's URL and token, without changing anything in the app.
pub(crate) async fn test_provisioning(app: &App, target: &ProvisioningTarget) -> Result<(), String> {
    let result = app.send_outbound(ScimRequest::connection_test().for_target(target)).await;
    check_connection(target, &result, app.now()).map_err(|failure| failure.problem)
}

fn current_target(view: &View, wanted: &Destination) -> Option<ProvisioningTarget> {
    let SectionName::Provisioning(app) = &wanted.section else { return None };
    view.scim_target(app).filter(|target| destination(target) == *wanted)
}

/// The destination's target, if it is approved and not paused.
fn running_target(view: &View, wanted: &Destination) -> Option<ProvisioningTarget> {
    let target = current_target(view, wanted)?;
    (!target.is_paused && TargetMark::Started.get(view, &target).is_some()).then_some(target)
}

pub(super) async fn run(cx: Delivery) {
    let tracking = track_removals(cx.app.clone(), cx.destination.section.clone());
    tokio::join!(tracking, provision(cx));
}

/// Keeps the first plan's preview current, until the target is approved and not paused.
async fn await_first_run(cx: &mut Delivery) -> (Arc<View>, ProvisioningTarget) {
    let mut last_failure: Option<(ProvisioningTarget, Tick)> = None;
    loop {
        let view = cx.next_view().await;
        if let Some(target) = running_target(&view, &cx.destination) {
            return (view, target);
        }
        let Some(target) = current_target(&view, &cx.destination).filter(|it| !it.is_paused) else { continue };
        cx.wake_after(PREVIEW_RETRY);

        let now = cx.app.clock.now();
        if last_failure.as_ref().is_some_and(|(failed, retry)| *failed == target && now.tick < *retry) {
            continue;
        }
        let preview = Preview::if_due(&view, &target, now.wall);
        if cx.is_turn(preview.is_some()).await
            && let Some(preview) = preview
            && run_preview(cx, &target, preview).await.is_none()
        {
            last_failure = Some((target, now.tick.after(PREVIEW_RETRY)));
        }
    }
}

/// Returns `None` unless the preview was completed and stored. A failure raises no alarm, because no change is due.
async fn run_preview(cx: &mut Delivery, target: &ProvisioningTarget, mut preview: Preview) -> Option<()> {
    loop {
        let step = preview.step(&*cx.view()?)?;
        let is_done = matches!(step, ComparisonStep::Done);
        if is_done || preview.changes.len() >= MAX_FINDINGS_PER_WRITE {
            cx.app.commit_progress(std::mem::take(&mut preview.changes), None).await.then_some(())?;
        }
        match step {
            ComparisonStep::Send(request) => {
                let result = cx.send(request.for_target(target)).await;
                preview.receive(&cx.app.handle.view(), parse_response(target, &result, cx.app.now()).ok()?);
            }
            ComparisonStep::Yield => yield_now().await,
            ComparisonStep::Done => return Some(()),
        }
    }
}

async fn provision(mut cx: Delivery) {
    let mut schedule = ComparisonSchedule::default();
    let planner = {
        let (view, target) = await_first_run(&mut cx).await;
        schedule.note_start(&view, &target, cx.app.clock.now().tick);
        Planner::new(&view, target)
    };
    cx.wake_after(Duration::ZERO);
    let mut task = Provisioner {
        cx,
        planner,
        schedule,
        comparison: None,
        sync_request: None,
        peers: None,
        confirmed_until: Tick::default(),
        has_response: false,
        is_removing: false,
    };
    loop {
        let view = task.cx.next_view().await;
        if let Some(target) = running_target(&view, &task.cx.destination) {
            task.update(&view, target).await;
            task.send_due_work(&view).await;
        } else {
            task.comparison = None;
            task.cx.report(0, false);
            task.cx.is_turn(false).await;
        }
    }
}

/// Why a batch ended early.
enum Interruption {
    /// The app is unavailable, or rejects the token.
    AppFailed(Failure),
    /// This node must not send now.
    NotAllowed,
}

struct Provisioner {
    cx: Delivery,
    planner: Planner,
    schedule: ComparisonSchedule,
    comparison: Option<Comparison>,
    /// The last request for a comparison that this task has seen.
    sync_request: Option<ProvisioningMark>,
    /// The reachable peers, and when to check them again.
    peers: Option<(Vec<NodeId>, Tick)>,
    confirmed_until: Tick,
    /// Whether the app has responded during this batch.
    has_response: bool,
    /// Whether this batch sends removals.
    is_removing: bool,
}

impl Provisioner {
    fn tick(&self) -> Tick {
        self.cx.app.clock.now().tick
    }

    async fn update(&mut self, view: &View, target: ProvisioningTarget) {
        let (now, request) = (self.tick(), TargetMark::SyncRequested.get(view, &target));
        if request.is_some() && request != self.sync_request.as_ref() {
            (self.planner, self.comparison) = (Planner::new(view, target.clone()), None);
            self.cx.reset_backoff();
        }
        self.sync_request = request.cloned();
        self.planner.begin_update(view, target, now);
        while self.planner.advance(view, now) {
            yield_now().await;
        }
        self.cx.report(self.planner.pending(), !self.planner.held_lanes(view).is_empty());
        self.cx.app.commit_progress(self.planner.finished_marks(view), None).await;
        if self.peers.as_ref().is_none_or(|(_, until)| *until <= now) {
            let peers = self.cx.app.reachable_peers().await;
            // A peer that has died or was partitioned may have sent requests that it never recorded.
            if self.peers.as_ref().is_some_and(|(before, _)| *before != peers) {
                self.schedule.note_doubt(now);
            }
            self.peers = Some((peers, now.after(IDLE_INTERVAL)));
        }
    }

    async fn send_due_work(&mut self, view: &View) {
        let now = self.cx.app.clock.now();
        let batch = self.planner.next_batch(view, now);
        // A stale node would deactivate the users whom the majority has enabled.
        let to_compare = Freshness::Majority;
        let should_compare = self.schedule.is_due(view, self.planner.target(), now)
            && self.planner.confirmable_at(to_compare) <= now.tick;
        self.comparison.take_if(|_| !should_compare);
        self.cx.wake_after(self.planner.next_delay(view, now).unwrap_or(IDLE_INTERVAL).min(IDLE_INTERVAL));
        if !self.cx.is_turn(batch.is_some() || should_compare).await {
            return;
        }
        (self.confirmed_until, self.has_response) = (Tick::default(), false);
        self.is_removing = batch.as_ref().is_some_and(|batch| batch.lane <= Lane::Unassign);
        let result = match batch {
            Some(batch) if batch.lane == Lane::Groups => self.sync_groups(&batch).await,
            Some(batch) => self.sync_accounts(&batch).await,
            None => self.compare(view, to_compare).await,
        };
        match result {
            Ok(()) if self.has_response => self.cx.record_success().await,
            Ok(()) => {}
            Err(Interruption::AppFailed(failure)) => self.cx.record_failure(&failure).await,
            Err(Interruption::NotAllowed) => tokio::time::sleep(INTERRUPTION_DELAY).await,
        }
        self.cx.wake_after(Duration::ZERO);
    }

    fn needs_peers(&self, required: Freshness) -> bool {
        required > Freshness::Alone && !self.planner.are_peers_waived(&self.cx.app.handle.view(), self.cx.app.now())
    }

    /// The newest view, once it has the required freshness. Every request is derived from such a view.
    async fn confirmed_view(&mut self, required: Freshness) -> Result<Arc<View>, Interruption> {
        if self.confirmed_until <= self.tick() && self.needs_peers(required) {
            let app = &self.cx.app;
            let reached = app.confirm_current(required).await;
            let status = self.planner.note_freshness(&app.handle.view(), required, reached, app.clock.now());
            app.commit_progress(Vec::from_iter(status), None).await;
            if reached < required {
                return Err(Interruption::NotAllowed);
            }
            self.confirmed_until = self.tick().after(CONFIRMATION_LIFETIME);
        }
        let target = self.planner.target();
        let view = self.cx.view().filter(|view| view.scim_target(&target.app).as_ref() == Some(target));
        view.ok_or(Interruption::NotAllowed)
    }

    async fn send(&mut self, request: &ScimRequest) -> Result<ScimResult, Interruption> {
        let target = self.planner.target();
        let result = self.cx.send(request.for_target(target)).await;
        let (now, status) = (self.cx.app.clock.now(), result.as_ref().map_or(0, |response| response.status));
        // 501 and 505 are definite rejections. After the other errors, the app may have applied the request.
        if request.is_write() && matches!(status, 0 | 408 | 500 | 502..=504 | 506..) {
            self.schedule.note_doubt(now.tick);
        }
        let mut parsed = parse_response(target, &result, now.wall);
        if may_concern_one_item(&result) && self.cx.view().is_some() {
            // A token that lacks some permissions would fail the test, but must still deliver the other removals.
            if !(self.is_removing && status == 403) {
                let test = self.cx.send(ScimRequest::connection_test().for_target(target)).await;
                check_connection(target, &test, self.cx.app.now()).map_err(Interruption::AppFailed)?;
            }
            parsed =
                Ok(parsed
                    .unwrap_or_else(|it| Err(ScimError { status, problem: it.problem, ..ScimError::default() })));
        } else if status == 404 {
            return Err(Interruption::NotAllowed); // Without the test, it does not show that an account is gone.
        }
        self.has_response = true;
        parsed.map_err(Interruption::AppFailed)
    }

    async fn commit(&self, updates: Vec<RecordUpdate>, acks: Option<RequiredAcks>) -> bool {
        commit_records(&self.cx.app, updates, acks).await
    }

    async fn sync_groups(&mut self, batch: &Batch) -> Result<(), Interruption> {
        let deadline = self.tick().after(BATCH_TIME);
        for key in &batch.ids {
            let Some(mut sync) = GroupSync::new(&self.planner, key) else { continue };
            let result = self.sync_group(&mut sync).await;
            self.cx.app.commit_progress(Vec::from_iter(sync.outcome()), None).await;
            let now = self.tick();
            self.planner.note_attempt(batch.lane, key, result.is_ok(), now);
            if result.is_err() || now >= deadline {
                return result;
            }
        }
        Ok(())
    }

    async fn sync_group(&mut self, sync: &mut GroupSync) -> Result<(), Interruption> {
        while let Some(request) = sync.request() {
            self.confirmed_view(Lane::Groups.required_freshness()).await?;
            let result = self.send(&request).await?;
            sync.receive(&self.planner, result);
        }
        Ok(())
    }

    async fn sync_accounts(&mut self, batch: &Batch) -> Result<(), Interruption> {
        let required = batch.lane.required_freshness();
        let view = self.confirmed_view(required).await?;
        let intent = |id| AccountSync::new(&self.planner, &view, batch.lane, id).intent();
        let intents = Vec::from_iter(batch.ids.iter().filter_map(intent));
        if !self.commit(intents, self.needs_peers(required).then_some(RequiredAcks::Majority)).await {
            return Err(Interruption::NotAllowed);
        }
        let mut accounts = Vec::new();
        let result = self.send_accounts(batch, &mut accounts).await;
        self.commit(accounts.iter().filter_map(AccountSync::outcome).collect(), None).await;
        let now = self.tick();
        if accounts.iter().any(AccountSync::needs_comparison) {
            self.schedule.note_doubt(now);
        }
        for id in batch.ids.iter().take(accounts.len()) {
            self.planner.note_attempt(batch.lane, id, result.is_ok(), now);
        }
        result
    }

    /// Appends each attempt to `accounts` as it starts, so that its progress is recorded even after an interruption.
    async fn send_accounts(&mut self, batch: &Batch, accounts: &mut Vec<AccountSync>) -> Result<(), Interruption> {
        let (required, deadline) = (batch.lane.required_freshness(), self.tick().after(BATCH_TIME));
        let mut view = self.confirmed_view(required).await?;
        for (position, id) in batch.ids.iter().enumerate() {
            accounts.push(AccountSync::new(&self.planner, &view, batch.lane, id));
            while let Some(request) = accounts[position].request(&self.planner, &view) {
                let result = self.send(&request).await?;
                accounts[position].receive(&self.planner, &self.cx.app.handle.view(), result, self.cx.app.now());
                view = self.confirmed_view(required).await?;
            }
            if self.tick() >= deadline {
                break;
            }
        }
        let (mut additions, deadline) = (MemberAdditions::new(accounts), self.tick().after(BATCH_TIME));
        while let Some(request) = additions.request(&self.planner, &view, accounts) {
            let result = self.send(&request).await?;
            // Stopping after a rejection would restart the search for the rejected member every time.
            let has_added = request.is_write() && result.is_ok();
            additions.receive(&self.planner, accounts, result);
            self.cx.app.commit_progress(std::mem::take(&mut additions.lost_groups), None).await;
            if has_added && self.tick() >= deadline {
                break;
            }
            view = self.confirmed_view(required).await?;
        }
        Ok(())
    }

    /// Starts or continues a comparison, for the duration of one batch.
    async fn compare(&mut self, view: &View, required: Freshness) -> Result<(), Interruption> {
        let app = self.cx.app.clone();
        let mut comparison =
            self.comparison.take().unwrap_or_else(|| Comparison::new(view, self.planner.target(), app.now()));
        let result = self.advance_comparison(&mut comparison, required).await;
        let is_stored = self.commit(std::mem::take(&mut comparison.updates), None).await
            && app.commit_progress(std::mem::take(&mut comparison.changes), None).await;
        if !is_stored {
            return result.and(Err(Interruption::NotAllowed));
        }
        if !matches!(result, Ok(true)) {
            self.comparison = Some(comparison);
            return result.map(|_| ());
        }
        if comparison.needs_repeat {
            self.schedule.note_doubt(app.clock.now().tick);
        }
        self.planner.rescan();
        let changes = comparison.completion(&self.planner, &app.handle.view());
        app.commit_progress(changes, None).await.then_some(()).ok_or(Interruption::NotAllowed)
    }

    /// Returns true if the comparison is complete.
    async fn advance_comparison(
        &mut self,
        comparison: &mut Comparison,
        required: Freshness,
    ) -> Result<bool, Interruption> {
        let deadline = self.tick().after(BATCH_TIME);
        loop {
            let view = self.confirmed_view(required).await?;
            match comparison.step(&self.planner, &view) {
                ComparisonStep::Send(request) => {
                    let result = self.send(&request).await?;
                    comparison.receive(&self.planner, &self.cx.app.handle.view(), result);
                }
                ComparisonStep::Yield => yield_now().await,
                ComparisonStep::Done => return Ok(true),
            }
            if self.tick() >= deadline
                || comparison.updates.len() + comparison.changes.len() >= MAX_FINDINGS_PER_WRITE
            {
                return Ok(false);
            }
        }
    }
}

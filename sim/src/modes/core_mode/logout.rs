//! Runs the periodic task with which a node retries back-channel logout. The core's schedule decides what is due.

use std::sync::{Arc, Mutex, PoisonError};

use symbolon_core::oauth::{AppLogoutSchedule, LogoutSchedule, SendAppLogout, SendLogoutTokens};
use symbolon_core::state::View;

use super::event_loop::{CoreWorld, WorldEvent};
use crate::client::{CallResult, ReplicaClient};
use crate::plan::StepAction;
use crate::runner::Nodes;

/// The retry task of one incarnation of a node.
pub(super) struct LogoutTask {
    node: usize,
    incarnation: u64,
    schedule: Arc<Mutex<LogoutSchedule>>,
    lost_access: Box<AppLogoutSchedule>,
}

impl CoreWorld<'_> {
    /// Starts the task on a node that has just booted, if the plan has an app with a back-channel logout URI.
    pub(super) fn start_logout_task(&mut self, node: usize) {
        if self.run.plan.steps().any(|step| matches!(&step.verb, StepAction::CreateClient(create) if create.hears)) {
            let incarnation = self.nodes[node].incarnation;
            self.schedule_scan(LogoutTask {
                node,
                incarnation,
                schedule: Arc::default(),
                lost_access: Box::default(),
            });
        }
    }

    pub(super) fn scan_logouts(&mut self, mut task: LogoutTask) {
        let node = task.node;
        if self.nodes[node].incarnation != task.incarnation {
            return;
        }
        if let Some(view) = self.view(node).filter(|_| self.answers(node)) {
            let now = self.nodes[node].now(self.at_ms).tick;
            let due = task.schedule.lock().unwrap_or_else(PoisonError::into_inner).scan(&view, now);
            for sid in due {
                let (number, schedule) = (self.run.next_call_number(), task.schedule.clone());
                let notify = move |replica: ReplicaClient| async move {
                    if !matches!(replica.request(SendLogoutTokens { sid }).await, Ok(true)) {
                        schedule.lock().unwrap_or_else(PoisonError::into_inner).record_failure(sid, now);
                    }
                    Ok(CallResult::Done)
                };
                self.start_call(node, number, Box::new(move |replica| Box::pin(notify(replica))));
            }
            self.scan_lost_access(node, &view, &mut task.lost_access);
        }
        self.schedule_scan(task);
    }

    fn scan_lost_access(&mut self, node: usize, view: &View, schedule: &mut AppLogoutSchedule) {
        let now = self.nodes[node].now(self.at_ms);
        schedule.begin_scan(view);
        while schedule.scan_batch(view, now) {}

        for record in schedule.finish_scan(view, now, usize::MAX) {
            let requests = SendAppLogout::all_due(view, record, now.wall);
            let number = self.run.next_call_number();
            let notify = move |replica: ReplicaClient| async move {
                for request in requests {
                    if replica.request(request).await.is_err() {
                        break;
                    }
                }
                Ok(CallResult::Done)
            };
            self.start_call(node, number, Box::new(move |replica| Box::pin(notify(replica))));
        }
    }

    fn schedule_scan(&mut self, task: LogoutTask) {
        let at_ms = self.at_ms + LogoutSchedule::SCAN_INTERVAL.as_millis() as u64;
        self.schedule(at_ms, WorldEvent::LogoutScan(task));
    }
}

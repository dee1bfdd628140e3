//! The invariant `driver`: each effect of a replica reaches its port, and each result of a port reaches the replica,
//! once, unchanged and at once. The replica is woken by its deadline, it learns when a large transaction progresses,
//! and readers see its latest view.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use symbolon_core::crdt::NodeId;
use symbolon_core::replica::{Destination, Effect, ExchangeId, Row, WriteId};
use symbolon_core::state::View;

use super::ExchangeResult;
use crate::checks::gossip::monitor::Input;
use crate::checks::{Evidence, Invariant, OnlyIn};
use crate::environment::conditions::TOLERANCE_MS;
use crate::observation::frame_hash;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "driver",
    statement: "A node passes each effect, result and timer of its replica on once, unchanged and without delay.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: Some(OnlyIn::Turmoil("core mode replaces the driver")),
};

/// Simulated code takes no time, so this only allows for the resolution of the clock.
const MAX_DELAY_MS: u64 = 2 * TOLERANCE_MS;

/// What a port observes of the driver's work.
pub enum PortEvent {
    Stored(Vec<Row>),
    Sent { to: Destination, frame: u64, timeout: Duration },
    Returned { frame: u64, result: ExchangeResult },
    Probed(Destination),
    ProbeAnswered { peer: NodeId, asked_ms: u64 },
}

/// The store's progress counter when the replica received an event.
#[derive(Clone, Copy, Default)]
pub struct StoreProgress {
    pub counter: u64,
    /// Whether the event reports progress.
    pub is_reported: bool,
}

/// Something that the driver must pass on.
#[derive(PartialEq)]
enum Duty {
    Store(Vec<Row>),
    Send { to: Destination, frame: u64 },
    Probe(Destination),
    ReportResult { frame: u64, result: ExchangeResult },
    ReportProbe(NodeId),
}

impl fmt::Display for Duty {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Duty::Store(_) => write!(formatter, "a write"),
            Duty::Send { to, .. } => write!(formatter, "a request for {}", to.address),
            Duty::Probe(to) => write!(formatter, "a probe of {}", to.address),
            Duty::ReportResult { result, .. } => write!(formatter, "the result of a request ({result})"),
            Duty::ReportProbe(_) => write!(formatter, "the answer to a probe"),
        }
    }
}

/// Follows the driver of one replica, from its boot until its store fails or its process ends.
#[derive(Default)]
pub struct DriverCheck {
    booted_ms: u64,
    round_timeout: Duration,
    /// The latest time at which the process was paused or stopping.
    suspended_ms: u64,
    /// Each with the time since which it is due, oldest first.
    duties: Vec<(u64, Duty)>,
    /// The hash of each request whose result the replica has not received.
    requests: BTreeMap<ExchangeId, u64>,
    wake_ms: u64,
    /// The latest write, until the replica learns that it is durable.
    pending_write: Option<WriteId>,
    /// Since when the disk has been idle although a write is pending.
    durable_ms: Option<u64>,
    /// After a failure of the store, readers keep the former view until the first write is durable.
    has_durable_write: bool,
    published: Option<Arc<View>>,
    /// The store's progress counter at the latest report.
    reported_progress: u64,
    verdicts: u64,
}

impl DriverCheck {
    pub fn new(booted_ms: u64, round_timeout: Duration) -> DriverCheck {
        DriverCheck { booted_ms, round_timeout, wake_ms: booted_ms, ..DriverCheck::default() }
    }

    /// Records that the process is paused or stopping. Nothing is due before it continues.
    pub(crate) fn record_suspension(&mut self, at_ms: u64) {
        self.suspended_ms = at_ms;
    }

    /// The number of duties that were checked since the last call.
    pub(crate) fn take_verdicts(&mut self) -> u64 {
        std::mem::take(&mut self.verdicts)
    }

    /// Checks an event that the replica has handled, and records its effects and its next deadline.
    ///
    /// # Errors
    /// If the event is late, or no port has caused it.
    pub fn check_step(&mut self, at_ms: u64, input: Input, effects: &[Effect], deadline_ms: u64) -> Result<()> {
        self.check_delays(at_ms)?;
        self.check_input(input)?;
        self.wake_ms = deadline_ms.max(at_ms);

        for effect in effects {
            match effect {
                Effect::Write { id, batch } => {
                    self.pending_write = Some(*id);
                    self.durable_ms = None;
                    self.duties.push((at_ms, Duty::Store(batch.clone())));
                }
                Effect::Send { exchange, to, frame, .. } => {
                    let frame = frame_hash(frame);
                    self.requests.insert(*exchange, frame);
                    self.duties.push((at_ms, Duty::Send { to: to.clone(), frame }));
                }
                Effect::Probe { to, .. } => self.duties.push((at_ms, Duty::Probe(to.clone()))),
                Effect::Publish(view) if self.has_durable_write => self.published = Some(view.clone()),
                _ => {}
            }
        }
        Ok(())
    }

    /// A report postpones the commit timeout. So a false one hides a stalled disk, and without one, a large transaction
    /// counts as stalled.
    ///
    /// # Errors
    /// If a report has no cause, or another event overtakes one that is due.
    pub fn check_progress(&mut self, at_ms: u64, progress: StoreProgress) -> Result<()> {
        let has_progressed = progress.counter != self.reported_progress;
        if progress.is_reported {
            ensure!(has_progressed, "the replica was notified of progress that the store has not made");
            self.reported_progress = progress.counter;
            self.verdicts += 1;
        } else if self.suspended_ms < at_ms {
            ensure!(!has_progressed, "the replica was not notified of the progress of a large transaction");
        }
        Ok(())
    }

    fn check_input(&mut self, input: Input) -> Result<()> {
        let (exchange, result) = match input {
            Input::Reply { exchange, hash } => (exchange, ExchangeResult::Reply(hash)),
            Input::Failure { exchange, status, reason } => (exchange, ExchangeResult::Failed { status, reason }),
            Input::ProbeAnswer { peer, .. } => return self.complete(&Duty::ReportProbe(peer)),
            Input::Written(written) => {
                self.has_durable_write = true;
                self.pending_write.take_if(|id| *id <= written);
                return Ok(());
            }
            Input::Request { .. } | Input::Call | Input::WriteFailed | Input::Other => return Ok(()),
        };

        let Some(frame) = self.requests.remove(&exchange) else {
            bail!("the replica received a result for a request that was not open ({result})")
        };
        self.complete(&Duty::ReportResult { frame, result })
    }

    /// # Errors
    /// If the driver calls a port in a way that the replica did not request.
    pub fn check_port_event(&mut self, at_ms: u64, event: PortEvent) -> Result<()> {
        match event {
            PortEvent::Stored(rows) => return self.check_write(&rows),
            PortEvent::Probed(to) => return self.complete(&Duty::Probe(to)),
            PortEvent::Sent { to, frame, timeout } => {
                ensure!(timeout >= self.round_timeout, "a request to a peer times out after only {timeout:?}");
                return self.complete(&Duty::Send { to, frame });
            }

            // The requests of a replica whose store has failed may end after the next one has booted.
            PortEvent::Returned { frame, result } if self.requests.values().any(|open| *open == frame) => {
                self.duties.push((at_ms, Duty::ReportResult { frame, result }));
            }
            PortEvent::ProbeAnswered { peer, asked_ms } if asked_ms >= self.booted_ms => {
                self.duties.push((at_ms, Duty::ReportProbe(peer)));
            }
            PortEvent::Returned { .. } | PortEvent::ProbeAnswered { .. } => {}
        }
        Ok(())
    }

    /// The store must receive the oldest batch. The rows of a large write's cells follow those of its batch.
    fn check_write(&mut self, rows: &[Row]) -> Result<()> {
        let oldest = self.duties.extract_if(.., |(_, duty)| matches!(duty, Duty::Store(_))).next();
        self.verdicts += 1;
        ensure!(
            matches!(oldest, Some((_, Duty::Store(batch))) if rows.starts_with(&batch)),
            "the store received other rows than those of the replica's next write"
        );
        Ok(())
    }

    fn complete(&mut self, duty: &Duty) -> Result<()> {
        let Some(index) = self.duties.iter().position(|(_, open)| open == duty) else {
            bail!("the driver altered, repeated or invented {duty}")
        };
        self.duties.remove(index);
        self.verdicts += 1;
        Ok(())
    }

    /// Checks the node after all events of a step of time. `shown` is the view that its readers see.
    pub(crate) fn check_state(&mut self, at_ms: u64, shown: Option<&Arc<View>>, is_disk_idle: bool) -> Result<()> {
        let is_unreported = is_disk_idle && self.pending_write.is_some();
        self.durable_ms = is_unreported.then(|| self.durable_ms.unwrap_or(at_ms));

        if let Some((shown, published)) = shown.zip(self.published.as_ref()).filter(|_| self.suspended_ms < at_ms) {
            ensure!(Arc::ptr_eq(shown, published), "readers do not see the view that the replica published last");
        }
        self.check_delays(at_ms)
    }

    fn check_delays(&self, at_ms: u64) -> Result<()> {
        let overdue_ms = |due_ms: u64| {
            Some(at_ms.saturating_sub(due_ms.max(self.suspended_ms))).filter(|delay_ms| *delay_ms > MAX_DELAY_MS)
        };

        if let Some(delay_ms) = overdue_ms(self.wake_ms) {
            bail!("the replica was not woken for {delay_ms} ms after its deadline");
        }
        if let Some(delay_ms) = self.durable_ms.filter(|_| self.pending_write.is_some()).and_then(overdue_ms) {
            bail!("the replica was not notified of a finished commit for {delay_ms} ms");
        }
        if let Some((due_ms, duty)) = self.duties.first()
            && let Some(delay_ms) = overdue_ms(*due_ms)
        {
            bail!("the driver did not pass on {duty} for {delay_ms} ms");
        }
        Ok(())
    }
}

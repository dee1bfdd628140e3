//! The `quiet` check: a converged cluster without client requests sends heartbeats and nothing else.

use anyhow::{Result, bail, ensure};

use crate::checks::{CallLog, Check, Evidence, IdleTraffic, Invariant, RunEnd};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "quiet",
    statement: "A converged cluster without client requests sends only heartbeats.",
    evidence: Evidence::Mutant("needless-delta-awaited"),
    observer: Some(|_| Box::new(IdleTrafficCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct IdleTrafficCheck {
    /// Whether the state stayed the same during the idle period, once that is over.
    was_idle: Option<bool>,
}

impl Check for IdleTrafficCheck {
    fn verdicts(&self) -> u64 {
        u64::from(self.was_idle == Some(true))
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        vec![("state changed", u64::from(self.was_idle == Some(false)))]
    }

    fn end(&mut self, end: &RunEnd<'_>, _: &CallLog) -> Result<()> {
        self.was_idle = Some(end.quiet.is_some());
        let Some(IdleTraffic { span_ms, asked: requests, delivered }) = end.quiet else { return Ok(()) };
        let nodes = end.nodes.len() as u64;
        // In each heartbeat a pair of nodes exchanges one request and one reply. Both nodes may ask at the same time,
        // and jitter may add a heartbeat.
        let heartbeats = span_ms / end.plan.gossip.heartbeat_ms() + 2;
        let max_frames = nodes * nodes.saturating_sub(1) * 2 * heartbeats;
        // After a heartbeat period of silence, some node must ask a peer within the next gossip interval. Requests are
        // counted instead of deliveries, because the chosen peer may be one that never healed.
        let gossip = end.plan.gossip.config();
        let max_silence_ms = (gossip.heartbeat + gossip.interval * 3 / 2).as_millis() as u64;
        if requests == 0 && nodes > 1 && span_ms >= max_silence_ms {
            bail!("no node contacted a peer during {span_ms} ms of idle time");
        }
        ensure!(
            delivered <= max_frames,
            "{nodes} idle nodes exchanged {delivered} frames in {span_ms} ms; expected at most {max_frames}"
        );
        Ok(())
    }
}

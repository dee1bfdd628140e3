//! Turns an incident into a history, from which the timeline and the HTML report are made.

use std::collections::BTreeMap;

use symbolon_core::replica::Fact;
use symbolon_core::replica::recording::RecordedEvent;
use symbolon_engine::report::describe;

use super::incident::{Incident, IncidentEvent, Window};
use super::outages::{Outage, OutageCause};
use crate::history::{History, HistoryEvent, MAX_ENTRIES, Recorder, Severity};

const DAY_MS: i64 = 86_400_000;

/// A recorded line or an inferred event. Nodes and cuts are indices.
#[derive(Clone, Copy)]
enum PlaybackEvent<'a> {
    Line(usize, &'a IncidentEvent<'a>),
    /// The recording of a node breaks off without a `stopped` line.
    BreakOff(usize),
    Paused(usize),
    Resumed(usize),
    Cut(usize),
    Healed(usize),
}

impl Incident<'_> {
    /// One line of text for each node but the first, which states how far its clock was from the first node's.
    pub(crate) fn describe_clock_offsets(&self) -> Vec<String> {
        let has_measured = |node: usize, peer: usize| {
            let is_peer = |id| self.index_of(id) == Some(peer);
            let measures = |what: &RecordedEvent| matches!(what, RecordedEvent::Clocks(clocks) if clocks.keys().copied().any(is_peer));
            self.events[node].iter().any(|event| measures(&event.line.what))
        };
        let line = |node: usize| {
            let (name, by) = (&self.nodes[node].0, &self.nodes[0].0);
            let offsets = || self.events[node].iter().map(|event| event.offset_ms);
            match (offsets().min().unwrap_or(0), offsets().max().unwrap_or(0)) {
                (0, 0) if has_measured(node, 0) || has_measured(0, node) => {
                    format!("clock of {name}: no measurable offset from {by}")
                }
                (0, 0) => format!("clock of {name}: never compared with {by}; assumed to be correct"),
                (least, most) => format!("clock of {name}: {least:+} to {most:+} ms relative to {by}"),
            }
        };
        (1..self.events.len()).map(line).collect()
    }

    /// The history of a window. Nodes without a recording are always shown as down.
    pub fn history(&self, window: Window) -> History {
        let (from_ms, to_ms) = self.window_bounds(window).unwrap_or((self.end_ms, self.end_ms));
        let mut moments = self.playback_events();
        moments.retain(|(at_ms, _)| *at_ms <= to_ms);
        let wanted = moments.partition_point(|(at_ms, _)| *at_ms < from_ms);
        // Each moment makes at most three history entries.
        let first = wanted.max(moments.len().saturating_sub(MAX_ENTRIES / 3));
        let since_ms = moments.get(first).map_or(from_ms, |(at_ms, _)| *at_ms);
        let (names, ids) = self.nodes.iter().cloned().unzip();
        let recorder = Recorder::new(names, ids, None);
        let clocks = vec![0; self.nodes.len()];
        let mut player = Player { incident: self, recorder, clocks, cuts: BTreeMap::new(), day: None };
        // Pauses and cuts that began before the window are shown at its start.
        let mut lasting = BTreeMap::new();
        for (_, moment) in &moments[..first] {
            match *moment {
                PlaybackEvent::Line(node, event) => player.recorder.set_digest(node, state_digest(&event.line.what)),
                PlaybackEvent::BreakOff(node) => player.recorder.set_digest(node, Some(None)),
                PlaybackEvent::Paused(node) => drop(lasting.insert((false, node), *moment)),
                PlaybackEvent::Resumed(node) => drop(lasting.remove(&(false, node))),
                PlaybackEvent::Cut(cut) => drop(lasting.insert((true, cut), *moment)),
                PlaybackEvent::Healed(cut) => drop(lasting.remove(&(true, cut))),
            }
        }
        for (at_ms, moment) in lasting.into_values().map(|moment| (since_ms, moment)).chain(moments.split_off(first))
        {
            player.recorder.set_time(at_ms.abs_diff(since_ms));
            player.begin_day(at_ms);
            player.play(moment);
        }
        History { since_ms: Some(since_ms.unsigned_abs()), left_out: first - wanted, ..player.recorder.finish() }
    }

    /// The lines of all nodes and the inferred events, in time order.
    fn playback_events(&self) -> Vec<(i64, PlaybackEvent<'_>)> {
        // At equal times, a node resumes before it writes a line, and writes its line before it fails.
        let (mut early, mut lines, mut late) = (Vec::new(), Vec::new(), Vec::new());
        for (node, events) in self.events.iter().enumerate() {
            lines.extend(events.iter().map(|event| (event.at_ms, PlaybackEvent::Line(node, event))));
        }
        for &Outage { node, cause, from_ms, to_ms } in &self.outages {
            match cause {
                OutageCause::Pause if to_ms > Some(from_ms) => {
                    late.push((from_ms, PlaybackEvent::Paused(node)));
                    early.extend(to_ms.map(|to_ms| (to_ms, PlaybackEvent::Resumed(node))));
                }
                OutageCause::Pause | OutageCause::Stop | OutageCause::DiskFailure => {}
                _ if to_ms == Some(from_ms) => early.push((from_ms, PlaybackEvent::BreakOff(node))),
                _ => late.push((from_ms, PlaybackEvent::BreakOff(node))),
            }
        }
        for (place, cut) in self.links.cuts.iter().enumerate() {
            late.push((cut.start_ms(), PlaybackEvent::Cut(place)));
            late.extend(cut.to_ms().map(|to_ms| (to_ms, PlaybackEvent::Healed(place))));
        }
        let mut all: Vec<_> = [early, lines, late].into_iter().flatten().collect();
        all.sort_by_key(|(at_ms, _)| *at_ms);
        all
    }
}

/// The digest of a node's state after a recorded line, or `Some(None)` if the node is down. Most lines have no digest.
fn state_digest(what: &RecordedEvent) -> Option<Option<&str>> {
    match what {
        RecordedEvent::Recording(head) => Some(Some(&head.digest)),
        RecordedEvent::Digest(digest) => Some(Some(digest)),
        RecordedEvent::Stopped => Some(None),
        RecordedEvent::Fact(_) | RecordedEvent::Clocks(_) => None,
    }
}

/// The title of a change whose recorded name does not explain it.
fn change_title(fact: &Fact) -> Option<&'static str> {
    let Fact::Changed { request, .. } = fact else { return None };
    Some(match *request {
        // Release 12eaf8d does not record the collection.
        "put" => "set scope, exchange rule or trusted issuer",
        "remove" => "remove scope, exchange rule or trusted issuer",
        "token" => "token request",
        "revoke" => "revoke token",
        "set_disabled" => "disable or enable user",
        "set_denial" => "deny or allow a user's access to an app",
        "take_back_access" => "revoke consent",
        "allow_app" => "grant consent",
        "end_everything" => "revoke all sessions and tokens",
        _ => return None,
    })
}

/// Converts playback events into history entries.
struct Player<'a> {
    incident: &'a Incident<'a>,
    recorder: Recorder,
    /// The offset of each node's clock, as last reported.
    clocks: Vec<i64>,
    /// The history's number for each cut that has begun.
    cuts: BTreeMap<usize, u64>,
    day: Option<i64>,
}

impl Player<'_> {
    fn begin_day(&mut self, at_ms: i64) {
        if self.day.replace(at_ms / DAY_MS) != self.day {
            let title = super::format_utc(at_ms).split(' ').next().unwrap_or_default().to_owned();
            self.recorder.add_entry(None, HistoryEvent::Scene { title });
        }
    }

    fn play(&mut self, moment: PlaybackEvent<'_>) {
        match moment {
            PlaybackEvent::Line(node, event) => self.play_line(node, event),
            PlaybackEvent::BreakOff(node) if self.recorder.is_up(node) => {
                self.recorder.set_digest(node, Some(None));
                let what = "recording ends unexpectedly".into();
                self.recorder.add_entry(Some(node), HistoryEvent::Noted { what, weight: Severity::Alarm });
            }
            PlaybackEvent::BreakOff(_) => {}
            PlaybackEvent::Paused(node) => self.recorder.add_entry(Some(node), HistoryEvent::Paused),
            PlaybackEvent::Resumed(node) => self.recorder.add_entry(Some(node), HistoryEvent::Resumed),
            PlaybackEvent::Cut(cut) => {
                let links = self.incident.links.cuts[cut].links.iter().copied().collect();
                self.cuts.insert(cut, self.recorder.record_cut(None, links));
            }
            PlaybackEvent::Healed(cut) => self.recorder.record_heal(self.cuts.remove(&cut)),
        }
    }

    fn play_line(&mut self, node: usize, event: &IncidentEvent<'_>) {
        let what = &event.line.what;
        if *what == RecordedEvent::Stopped {
            return self.recorder.record_stop(node);
        }
        self.recorder.set_digest(node, state_digest(what));
        match what {
            RecordedEvent::Recording(head) if !head.goes_on => {
                let ended = |outage: &&Outage| outage.node == node && outage.to_ms == Some(event.at_ms);
                let cause = self.incident.outages.iter().find(ended).map(|outage| outage.cause);
                let kept = !matches!(cause, Some(OutageCause::LostDatabase | OutageCause::Restore { .. }));
                self.recorder.add_entry(Some(node), HistoryEvent::Up { kept });
            }
            RecordedEvent::Fact(Fact::PeerLost { name, reason, silent_ms, .. }) => {
                let why = reason.map_or(String::new(), |reason| format!(" (rejected: {})", reason.name()));
                self.add_note(
                    node,
                    format!("{name} is unreachable{why}; no message for {}", describe::span(*silent_ms)),
                );
            }
            RecordedEvent::Fact(Fact::PeerBack { name, away_ms, .. }) => {
                self.add_note(node, format!("{name} is reachable again after {}", describe::span(*away_ms)));
            }
            RecordedEvent::Fact(fact) => match change_title(fact) {
                Some(what) => {
                    self.recorder.add_entry(
                        Some(node),
                        HistoryEvent::Changed { what: what.into(), step: None, routine: false },
                    );
                }
                None => self.recorder.record_log_event(node, fact),
            },
            RecordedEvent::Recording(_)
            | RecordedEvent::Digest(_)
            | RecordedEvent::Clocks(_)
            | RecordedEvent::Stopped => {}
        }
        if std::mem::replace(&mut self.clocks[node], event.offset_ms) != event.offset_ms {
            self.recorder.record_clock(node, event.offset_ms, true);
        }
    }

    fn add_note(&mut self, node: usize, what: String) {
        self.recorder.add_entry(Some(node), HistoryEvent::Noted { what, weight: Severity::News });
    }
}

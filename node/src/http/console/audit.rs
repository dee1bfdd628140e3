//! The audit log of all nodes, as `symbolon audit` tells it. What is looked for stands in the address.

use askama::Template;
use axum::extract::RawQuery;
use axum::response::Response;
use hyper::HeaderMap;
use serde_json::Value;

use super::cluster::time_of_day;
use super::frame::{Frame, Here};
use super::line::{AuditRow, Teller};
use super::people::why::find_app;
use super::zone::Zone;
use super::{Console, parameter};
use crate::http::account::day;
use crate::http::people::render;
use crate::http::routing::{Routes, get};
use crate::http::trail::MAX_LINES;
use crate::http::trails::{self, TrailRequest, Trails};
use crate::texts::Words;

/// Lines on one page, unless the address says more.
const LINES: usize = 100;
/// More would not fit into the answer of one node.
const MOST_LINES: usize = 200;

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/audit", get(list))
}

#[derive(Template)]
#[template(path = "console/audit.html")]
struct AuditPage {
    frame: Frame,
    /// What was looked for, as it was typed.
    sought: Sought,
    days: Vec<Day>,
    /// Nodes that did not answer.
    silent: Vec<String>,
    /// The query of the next page, if there may be one.
    older: Option<String>,
    zone: Zone,
    /// The day that it is for the reader.
    today: String,
}

impl AuditPage {
    fn clock(&self, line: &AuditRow) -> String {
        time_of_day(self.zone.shown(line.at))
    }
}

struct Day {
    number: u64,
    title: Words<'static>,
    lines: Vec<AuditRow>,
}

/// What somebody looks for.
#[derive(Clone)]
pub(super) struct Sought {
    /// Something in the name of what was changed.
    subject: String,
    /// The login name of whoever did it.
    who: String,
    /// The first day, as browsers write one: `2026-12-17`.
    since: String,
    node: String,
    limit: usize,
    pub(super) before: Option<AuditCursor>,
}

/// A line in the trails of all nodes, each of which numbers its lines by itself: the time, and how many lines of the same time come before the next
/// page.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct AuditCursor {
    pub(super) at_ms: i64,
    pub(super) seen: usize,
}

impl AuditCursor {
    fn parse(text: &str) -> Option<AuditCursor> {
        let (at_ms, seen) = text.split_once('.')?;
        Some(AuditCursor { at_ms: at_ms.parse().ok()?, seen: seen.parse::<u16>().ok()?.into() })
    }
}

impl Sought {
    pub(super) fn read(query: &str) -> Sought {
        let word = |name: &str| parameter(query, name).unwrap_or_default().trim().to_owned();
        let limit = word("lines").parse().unwrap_or(LINES).clamp(1, MOST_LINES);
        let before = AuditCursor::parse(&word("before"));
        Sought { subject: word("q"), who: word("who"), since: word("since"), node: word("node"), limit, before }
    }

    /// The same lines from a place on, as many at once as there can be.
    pub(super) fn pages_from(self, before: Option<AuditCursor>) -> Sought {
        Sought { limit: MOST_LINES, before, ..self }
    }

    /// The lines that are meant, if a node has any.
    pub(super) async fn find(&self, console: &Console, zone: Zone) -> Option<Trails> {
        let (app, wanted) = (&console.app, self.wanted(console, zone));
        match self.node.as_str() {
            "" => Some(trails::all(app, wanted).await),
            node => trails::one(app, node, wanted).await,
        }
    }

    fn wanted(&self, console: &Console, zone: Zone) -> TrailRequest {
        let (view, some) = (console.view(), |text: &str| (!text.is_empty()).then(|| text.to_owned()));
        let user = |typed: &str| view.find_user(typed).map_or_else(|| typed.to_owned(), |user| user.to_string());
        // The trail has apps by their ids, and people by their login names. A group may be called as an app is.
        let app = find_app(&view, &self.subject).map(|(id, _)| id.to_owned());
        let subject = app.unwrap_or_else(|| user(&self.subject));
        // Whoever types a name means a person, or else an app. Other actors are typed as the log has them, such as `node n2`.
        let named = find_app(&view, &self.who).filter(|_| view.find_user(&self.who).is_none());
        let (actor, proven) = match (self.who.as_str(), named) {
            ("", _) => (None, None),
            (who, _) if who == "operator" || who == console.app.text.trail.operator().plain() => {
                (some("operator"), None)
            }
            (_, Some((id, _))) => (Some(format!("client {id}")), some(id)),
            (who, None) if who.contains(' ') => (some(who), None),
            (who, None) => (Some(format!("user {}", user(who))), Some(user(who))),
        };
        TrailRequest {
            since_ms: zone.beginning_of(&self.since).map_or(0, |day| day.0 as i64),
            until_ms: self.before.map(|before| before.at_ms),
            actor,
            proven,
            also: some(&self.subject).filter(|typed| *typed != subject),
            subject: some(&subject),
            limit: self.asked(),
            ..TrailRequest::default()
        }
    }

    /// So many lines are asked for: those of the pages before that have the time of the first one here come again.
    fn asked(&self) -> usize {
        (self.limit + self.before.map_or(0, |before| before.seen)).min(MAX_LINES)
    }

    /// Takes the lines away that were on the pages before. Where the next page begins, if these are as many as were wanted.
    pub(super) fn turn(&self, lines: &mut Vec<Value>) -> Option<AuditCursor> {
        let is_full = lines.len() >= self.asked();
        let last = lines.last().and_then(|line| line["at_ms"].as_i64()).filter(|_| is_full);
        let of_last = lines.iter().filter(|line| line["at_ms"].as_i64() == last).count();
        let at = |line: &Value, before: AuditCursor| line["at_ms"].as_i64() == Some(before.at_ms);
        let seen = self
            .before
            .map_or(0, |before| lines.iter().take(before.seen).take_while(|line| at(line, before)).count());
        lines.drain(..seen);
        last.map(|at_ms| AuditCursor { at_ms, seen: of_last })
    }

    /// The query of what was looked for, from a place on.
    fn page(&self, before: Option<AuditCursor>) -> String {
        let before = before.map(|AuditCursor { at_ms, seen }| format!("{at_ms}.{seen}")).unwrap_or_default();
        let lines = if self.limit == LINES { String::new() } else { self.limit.to_string() };
        let pairs = [
            ("q", &self.subject),
            ("who", &self.who),
            ("since", &self.since),
            ("node", &self.node),
            ("lines", &lines),
            ("before", &before),
        ];
        let pairs: Vec<_> = pairs.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        serde_urlencoded::to_string(pairs).unwrap_or_default()
    }

    /// The query of the first page, on any other one.
    fn latest(&self) -> Option<String> {
        self.before.map(|_| self.page(None))
    }

    /// The query of the same lines, but for the time.
    fn since(&self, day: &str) -> String {
        Sought { since: day.to_owned(), ..self.clone() }.page(None)
    }
}

async fn list(console: Console, RawQuery(query): RawQuery, headers: HeaderMap) -> Response {
    let (app, sought) = (&console.app, Sought::read(&query.unwrap_or_default()));
    let (view, zone) = (console.view(), Zone::of(&headers));
    let trails = sought.find(&console, zone).await;
    let (mut told, silent) = trails.map(|trails| (trails.lines, trails.silent)).unwrap_or_default();
    let older = sought.turn(&mut told).map(|place| sought.page(Some(place)));
    let frame = console.frame(Here::Audit, "");
    let teller = Teller { view: &view, text: &app.text, root: &frame.root };
    let mut days: Vec<Day> = Vec::new();
    for line in told.iter().map(|line| teller.tell(line)) {
        let number = zone.day_of(line.at);
        match days.last_mut() {
            Some(day) if day.number == number => day.lines.push(line),
            Some(_) | None => {
                let title = day(&app.text, zone.shown(line.at)).into_owned();
                days.push(Day { number, title, lines: vec![line] });
            }
        }
    }
    let silent = silent.iter().filter_map(|node| node["name"].as_str().map(str::to_owned)).collect();
    render(&AuditPage { frame, sought, days, silent, older, zone, today: zone.date(app.now()) })
}

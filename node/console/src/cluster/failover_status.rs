//! The failover status that several pages show. Only a drill of every machine counts as verified.

use askama::Template;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{FailoverEvidence, FailoverRecord, View};
use symbolon_core::time::Wall;
use symbolon_http::admin::issuer_url;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::node_name::name_or_id;
use symbolon_http::pages::PageContext;
use symbolon_http::pages::dates::date_element;

use super::{ClusterMonitor, lock};
use crate::Console;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    /// The configuration rules failover out.
    Impossible,
    Untested,
    DrillFailed,
    /// Several nodes answered a routing check.
    Routed,
    Confirmed,
    /// Every machine has passed a drill. The time is that of the oldest result.
    Verified(Wall),
    /// Confirmed or verified, but fewer than two of those nodes are reachable now.
    Degraded,
}

/// Whether failover is known to work, and why. Renders as a badge with the reason.
#[derive(Template)]
#[template(path = "console/cluster/failover-status.html")]
pub(super) struct FailoverStatus {
    level: Level,
    keyword: &'static str,
    label: SafeHtml<'static>,
    pub(super) reason: SafeHtml<'static>,
}

impl FailoverStatus {
    pub(super) fn new(console: &Console, view: &View) -> FailoverStatus {
        let text = &console.app.text.failover;
        let (level, reason) = assess(&console.app, view);
        let (keyword, label) = match level {
            Level::Impossible | Level::Untested => ("not-verified", text.not_verified()),
            Level::DrillFailed => ("failed", text.drill_failed()),
            Level::Routed => ("routed", text.routed()),
            Level::Confirmed => ("confirmed", text.confirmed()),
            Level::Verified(at) => ("verified", text.drill_passed(date_element(&console.app.text, at))),
            Level::Degraded => ("degraded", text.degraded()),
        };
        FailoverStatus { level, keyword, label: label.into_owned(), reason: reason.into_owned() }
    }

    pub(super) fn is_possible(&self) -> bool {
        self.level != Level::Impossible
    }

    /// Whether failover was verified or confirmed.
    pub(super) fn is_set_up(&self) -> bool {
        self.is_working() || self.level == Level::Degraded
    }

    /// Whether failover is set up, and enough of its nodes are reachable.
    pub(super) fn is_working(&self) -> bool {
        matches!(self.level, Level::Confirmed | Level::Verified(_))
    }
}

fn assess<'a>(app: &'a PageContext, view: &View) -> (Level, SafeHtml<'a>) {
    let texts = &app.text;
    let text = &texts.failover;
    let members = Vec::from_iter(view.current_nodes());
    if members.len() < 2 {
        return (Level::Impossible, text.single_node());
    }
    if let Some(node) = issuer_url::single_point_of_failure(view) {
        return (Level::Impossible, text.sole_node(node));
    }

    let drills = Vec::from_iter(members.iter().filter_map(|node| Some((*node, view.drill_record(*node)?))));
    if view.is_failover_verified()
        && let Some(gap_ms) = drills.iter().filter_map(|(_, it)| it.gap_ms).max()
        && let Some(oldest) = drills.iter().map(|(_, it)| it.at).min()
    {
        let reason = text.drilled(gap_in_seconds(texts, gap_ms));
        return unless_degraded(app, view, &members, Level::Verified(oldest), reason);
    }

    let confirmation = view.failover_record(FailoverEvidence::Confirmed);
    let is_overruled = |drill: &FailoverRecord| confirmation.is_some_and(|it| it.at > drill.at);
    if let Some((node, drill)) = drills.iter().find(|(_, drill)| drill.gap_ms.is_none() && !is_overruled(drill)) {
        return (Level::DrillFailed, text.depends_on(date_element(texts, drill.at), name_or_id(view, *node)));
    }

    if confirmation.is_none() && !drills.is_empty() {
        let remaining = Vec::from_iter(members.into_iter().filter(|node| view.drill_record(*node).is_none()));
        let reason =
            if remaining.is_empty() { text.no_takeover() } else { text.drill_incomplete(names(view, &remaining)) };
        return (Level::Untested, reason);
    }

    let Some(record) = confirmation.or_else(|| view.failover_record(FailoverEvidence::Observed)) else {
        return (Level::Untested, text.untested());
    };
    let (covered, uncovered): (Vec<NodeId>, Vec<NodeId>) = members.into_iter().partition(|it| record.covers(*it));
    let shared = issuer_url::nodes_share_host(view, &covered).then(|| text.shared_machine());
    let rest = (!uncovered.is_empty()).then(|| text.uncovered(names(view, &uncovered)));
    let with_notes = |reason| SafeHtml::join([reason].into_iter().chain(shared).chain(rest), " ");

    let day = date_element(texts, record.at);
    if confirmation.is_none() {
        return (Level::Routed, with_notes(text.observed(day, names(view, &covered))));
    }
    unless_degraded(app, view, &covered, Level::Confirmed, with_notes(text.stated(day, names(view, &covered))))
}

/// Lowers the level if fewer than two of `nodes` were reachable in the latest sample.
fn unless_degraded<'a>(
    app: &'a PageContext,
    view: &View,
    nodes: &[NodeId],
    level: Level,
    reason: SafeHtml<'a>,
) -> (Level, SafeHtml<'a>) {
    let history = lock(&app.component::<ClusterMonitor>().history);
    let sampled = history.latest.iter().flat_map(|sample| &sample.nodes);
    let unreachable =
        Vec::from_iter(sampled.filter(|it| it.is_unreachable && nodes.contains(&it.id)).map(|it| it.id));
    if nodes.len() - unreachable.len() >= 2 {
        return (level, reason);
    }

    let warning = app.text.failover.degraded_reason(names(view, &unreachable));
    (Level::Degraded, SafeHtml::join([warning, reason], " "))
}

/// One sentence about each member's drill, sorted by name.
pub(super) fn drill_results(view: &View, texts: &Texts) -> Vec<SafeHtml<'static>> {
    let mut members = Vec::from_iter(view.current_nodes().map(|node| (name_or_id(view, node), node)));
    members.sort_unstable();

    let text = &texts.failover;
    let sentences = members.into_iter().map(|(name, node)| {
        let Some(record) = view.drill_record(node) else { return text.node_untested(name) };
        let day = date_element(texts, record.at);
        match record.gap_ms {
            Some(gap_ms) => text.node_passed(name, day, gap_in_seconds(texts, gap_ms)),
            None => text.node_failed(name, day),
        }
    });
    sentences.map(SafeHtml::into_owned).collect()
}

fn gap_in_seconds(texts: &Texts, gap_ms: u32) -> String {
    texts.format_number(f64::from(gap_ms) / 1e3, 1)
}

pub(super) fn names(view: &View, nodes: &[NodeId]) -> String {
    let mut names = Vec::from_iter(nodes.iter().map(|node| name_or_id(view, *node)));
    names.sort_unstable();
    names.join(", ")
}

//! Renders the HTML fragments of the cluster pages that update live: each node's status and timeline, and the
//! cluster's summary. The pages and their event stream use the same template for each fragment.

use std::fmt;
use std::sync::Arc;

use askama::Template;
use symbolon_api::health::Health;
use symbolon_api::readiness::Condition;
use symbolon_base::formats::date::time_of_day;
use symbolon_core::crdt::Digest;
use symbolon_core::fault::Message;
use symbolon_core::replica::condition_message;
use symbolon_core::time::Wall;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;

use super::LIVE_REGION_ID;
use super::delivery_links::DeliveryLink;
use super::history::{ClusterHistory, ClusterSample, ClusterSummary, NodeSample, StatePeriod, WINDOW_MS};
use super::mesh::{MAX_DIAGRAM_NODES, MeshDiagram};
use super::status::StatusBadge;
use crate::audit_format::AuditRow;
use crate::message_html;
use crate::replication_status::ReplicationStatus;

/// The hexadecimal digits of a state digest that are shown.
const DIGEST_DIGITS: usize = 8;

/// The page context that each part needs: the texts, and the path of the issuer.
pub(super) struct RenderContext {
    pub(super) text: Arc<Texts>,
    pub(super) root: String,
}

/// A node's replicated state, shown as a colour with a letter.
#[derive(Clone, Copy)]
struct StateColor {
    place: Option<usize>,
    /// Whether the node has sent nothing recently.
    is_old: bool,
}

impl StateColor {
    fn letter(self) -> &'static str {
        self.place.map_or("+", |position| ["A", "B", "C", "D", "E", "F"][position])
    }
}

/// Formats the color as CSS classes.
impl fmt::Display for StateColor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.place.map_or("g", |position| ["a", "b", "c", "d", "e", "f"][position]))?;
        f.write_str(if self.is_old { " old" } else { "" })
    }
}

#[derive(Template)]
#[template(path = "console/cluster/statuses.html")]
struct StatusesFragment<'a> {
    around: &'a RenderContext,
    rows: &'a [NodeRow],
}

#[derive(Template)]
#[template(path = "console/cluster/trace.html")]
struct TimelineFragment<'a> {
    around: &'a RenderContext,
    rows: &'a [NodeRow],
}

/// A node's status, formatted for display.
pub(super) struct NodeRow {
    pub(super) name: Arc<str>,
    pub(super) is_self: bool,
    pub(super) status: StatusBadge,
    state: StateColor,
    /// The start of the state digest; empty if the node never reported one.
    digest: String,
    stripes: Vec<TimelineSegment>,
    /// A text alternative to the timeline, for screen readers.
    said: String,
    pub(super) lag: u64,
    pub(super) clock: String,
    pub(super) round_trip: String,
    pub(super) heard: String,
}

/// A period during which a node had one state, in percent of the displayed minute.
struct TimelineSegment {
    state: StateColor,
    from: String,
    to: String,
    width: String,
    /// Whether the state originated at the stripe's node, and the stripe is wide enough for its letter.
    has_letter: bool,
    is_last: bool,
}

impl TimelineSegment {
    fn class(&self) -> String {
        let colour = StateColor { is_old: false, ..self.state };
        format!("{colour}{}", if self.is_last { " now" } else { "" })
    }
}

#[derive(Template)]
#[template(path = "console/cluster/changes.html")]
struct ChangesFragment<'a> {
    around: &'a RenderContext,
    changes: Vec<(ReplicationStatus, AuditRow)>,
    has_peers: bool,
}

#[derive(Template)]
#[template(path = "console/cluster/pulse.html")]
struct HealthIndicator {
    /// The CSS class of each node's status.
    dots: Vec<&'static str>,
    is_well: bool,
    says: String,
}

#[derive(Template)]
#[template(path = "console/cluster/advice.html")]
struct AdviceFragment<'a> {
    around: &'a RenderContext,
    split: Option<PartitionNotice<'a>>,
    /// The nodes that report problems. This node comes first, and has no name.
    nodes: Vec<(Option<&'a str>, Vec<&'a Condition>)>,
    deliveries: &'a [(&'static str, DeliveryLink)],
    details: &'a [(&'static str, Message)],
}

impl AdviceFragment<'_> {
    fn describe(&self, problem: &Condition) -> SafeHtml<'_> {
        let text = &self.around.text;
        match &*problem.name {
            "delivery_failing" => text.delivery_alarms.failing(),
            "delivery_paused" => text.delivery_alarms.paused(),
            name => match condition_message(name) {
                Some(message) => {
                    // The affected objects may precede the message.
                    let objects = problem.detail.strip_suffix(&message.text).unwrap_or_default();
                    SafeHtml::with_code(&format!("{objects}{}", text.localize(&message)))
                }
                None => SafeHtml::with_code(&text.localize_text(&problem.detail)),
            },
        }
    }

    /// Omits the reference to `symbolon status` if the details that it prints follow.
    fn describe_own(&self, problem: &Condition) -> SafeHtml<'_> {
        let description = self.describe(problem);
        let has_details = self.details.iter().any(|(alarm, _)| *alarm == problem.name);
        match description.to_plain_text().rsplit_once(':') {
            Some((alarm, advice)) if has_details && advice.ends_with("symbolon status") => {
                SafeHtml::escape(alarm.trim_end())
            }
            _ => description,
        }
    }

    fn details_of(&self, problem: &Condition) -> Vec<SafeHtml<'static>> {
        let own = self.details.iter().filter(|(alarm, _)| *alarm == problem.name);
        own.map(|(_, message)| message_html::render(&self.around.text, message)).collect()
    }

    /// The pages on which an administrator resolves the problem.
    fn links(&self, problem: &Condition) -> Vec<(&str, SafeHtml<'_>)> {
        let objects = self.deliveries.iter().filter(|(alarm, _)| *alarm == problem.name);
        let links = Vec::from_iter(objects.map(|(_, link)| (&*link.path, SafeHtml::escape(&link.name))));
        if links.is_empty() { vec![page_for_alarm(&self.around.text, &problem.name)] } else { links }
    }
}

/// The path and the title of the page that is closest to an alarm's remedy. The Nodes page covers problems that are
/// resolved on a node's host, and the unknown alarms of newer peers.
fn page_for_alarm<'a>(text: &'a Texts, alarm: &str) -> (&'static str, SafeHtml<'a>) {
    let settings = &text.settings_tabs;
    match (alarm, alarm.split('_').next().unwrap_or_default()) {
        ("name_conflict" | "no_administrator", _) => ("/ui/people", text.console.people()),
        ("role_groups", _) => ("/ui/groups", text.console.groups()),
        ("no_signing_key", _) => ("/ui/advanced#keys", text.advanced.keys()),
        ("issuer_mismatch", _) => ("/ui/advanced/address", text.public_address.title()),
        ("certificate_name", _) => ("/ui/advanced/address#certificates", text.public_address.missing_name()),
        (_, "logout") => ("/ui/apps", text.console.apps()),
        (_, "mail") => ("/ui/settings/mail", settings.mail()),
        (_, "provider") => ("/ui/settings/providers", settings.providers()),
        (_, "notification") => ("/ui/settings/notifications", settings.notifications()),
        (_, "backup") => ("/ui/settings/backups", settings.backups()),
        (_, "directory") => ("/ui/settings/directory", settings.directory()),
        (_, "delivery" | "provisioning" | "removal") => ("/ui/settings/provisioning", settings.provisioning()),
        (_, "scim") => ("/ui/settings/scim", settings.scim_sources()),
        (_, "saml") => ("/ui/apps", text.console.apps()),
        _ => ("/ui/nodes", text.nodes.title()),
    }
}

/// The explanation of a network partition, with advice on where to look first.
struct PartitionNotice<'a> {
    lead: SafeHtml<'a>,
    help: SafeHtml<'a>,
}

/// All the data from which the parts of the overview are rendered.
pub(super) struct OverviewData<'a> {
    pub(super) context: &'a RenderContext,
    pub(super) history: &'a ClusterHistory,
    pub(super) sample: &'a ClusterSample,
    /// The audit entries of the latest changes.
    pub(super) changes: Vec<AuditRow>,
    pub(super) problems: &'a [Condition],
    /// The destinations that raise delivery alarms, by the name of the alarm.
    pub(super) deliveries: &'a [(&'static str, DeliveryLink)],
    /// The sentences that name the objects behind this node's alarms, by the name of the alarm.
    pub(super) details: &'a [(&'static str, Message)],
}

impl OverviewData<'_> {
    /// Renders all parts, each with the id of its HTML element.
    pub(super) fn render_fragments(mut self) -> Vec<(&'static str, String)> {
        let changes = std::mem::take(&mut self.changes);
        let rows: Vec<NodeRow> = self.sample.nodes.iter().map(|node| self.node_row(node)).collect();
        let (context, rows) = (self.context, &rows[..]);
        let indicator = self.health_indicator(rows);
        let calm = indicator
            .is_well
            .then(|| format!(r#"<span class="badge ok">{}</span>"#, context.text.overview.no_alarms()));
        vec![
            ("calm", calm.unwrap_or_default()),
            ("truth", self.headline().to_string()),
            (LIVE_REGION_ID, self.headline().to_plain_text()),
            ("seen", self.sample_caption().to_string()),
            ("advice", render_html(&self.advice())),
            ("mesh", MeshDiagram::new(&context.text, rows).map(|mesh| render_html(&mesh)).unwrap_or_default()),
            ("statuses", render_html(&StatusesFragment { around: context, rows })),
            ("trace", render_html(&TimelineFragment { around: context, rows })),
            ("changes", render_html(&self.changes_fragment(changes))),
            ("pulse", render_html(&indicator)),
        ]
    }

    /// The headline that sums up the state of the cluster.
    pub(super) fn headline(&self) -> SafeHtml<'_> {
        let (text, own) = (&self.context.text.cluster, self.own_name());
        match &self.history.headline {
            ClusterSummary::Alone => text.alone(own),
            ClusterSummary::InSync(2) => text.both_same(),
            ClusterSummary::InSync(count) => text.all_same(count),
            ClusterSummary::Isolated => text.reaches_nobody(own),
            ClusterSummary::Unreachable(names) => match &names[..] {
                [name] => text.one_cut_off(name),
                [one, other] => text.two_cut_off(one, other),
                names => text.many_cut_off(names.len()),
            },
            ClusterSummary::NotReady(names) => match &names[..] {
                [name] => text.one_not_ready(name),
                names => text.many_not_ready(names.len()),
            },
            ClusterSummary::ReplicationFailing(names) => match &names[..] {
                [name] => text.one_failing(name),
                names => text.many_failing(names.len()),
            },
            ClusterSummary::Behind(names) => match &names[..] {
                [name] => text.one_behind(name),
                names => text.many_behind(names.len()),
            },
        }
    }

    /// A short form of the headline that fits beside the menu.
    fn health_indicator(&self, rows: &[NodeRow]) -> HealthIndicator {
        let (text, headline) = (&self.context.text.cluster, &self.history.headline);
        let alarms = rows.iter().filter(|row| row.status.health == Health::NeedsAttention).count();
        let summary = match headline {
            ClusterSummary::Alone | ClusterSummary::InSync(_) if alarms > 0 => text.pulse_alarms(alarms),
            ClusterSummary::Alone => text.pulse_alone(),
            ClusterSummary::InSync(count) => text.pulse_same(count),
            ClusterSummary::Isolated => text.pulse_nobody(),
            ClusterSummary::Unreachable(names) => text.pulse_cut_off(names.len()),
            ClusterSummary::NotReady(names) => text.pulse_not_ready(names.len()),
            ClusterSummary::ReplicationFailing(_) => text.pulse_failing(),
            ClusterSummary::Behind(names) => text.pulse_behind(names.len()),
        };
        let has_dots = (2..=MAX_DIAGRAM_NODES).contains(&self.sample.nodes.len());
        let dots = rows.iter().filter(|_| has_dots).map(|row| row.status.class()).collect();
        let is_healthy = matches!(headline, ClusterSummary::Alone | ClusterSummary::InSync(_))
            && self.problems.is_empty()
            && alarms == 0;
        HealthIndicator { dots, is_well: is_healthy, says: summary.to_string() }
    }

    /// Names the node whose view the page shows, and the time of the sample.
    pub(super) fn sample_caption(&self) -> SafeHtml<'_> {
        let text = &self.context.text.cluster;
        text.seen(self.own_name(), format_time(&self.context.text, self.sample.now.wall))
    }

    fn advice(&self) -> AdviceFragment<'_> {
        let text = &self.context.text.cluster;
        let unreachable: Vec<&str> =
            self.sample.nodes.iter().filter(|node| node.is_unreachable).map(|node| &*node.name).collect();
        let help = match self.history.headline {
            ClusterSummary::Unreachable(_) => Some(text.split_help()),
            ClusterSummary::Isolated => Some(text.split_help_alone(self.own_name())),
            ClusterSummary::Alone
            | ClusterSummary::InSync(_)
            | ClusterSummary::NotReady(_)
            | ClusterSummary::ReplicationFailing(_)
            | ClusterSummary::Behind(_) => None,
        };
        let nodes = match &unreachable[..] {
            [names @ .., last] if !names.is_empty() => text.several(names.join(", "), last),
            one => SafeHtml::escape(&one.concat()),
        };
        let split = help.map(|help| PartitionNotice { lead: text.split_lead(nodes), help });
        let peers = self.sample.nodes.iter().filter(|node| node.peer.is_some());
        // Deliveries belong to the cluster, so this node's alarm covers those of its peers.
        let is_shown = |problem: &Condition| self.deliveries.iter().any(|(alarm, _)| *alarm == problem.name);
        let is_listed = |problem: &&Condition| !super::has_own_notice(problem) && !is_shown(problem);
        let peers =
            peers.map(|node| (Some(&*node.name), Vec::from_iter(node.problems().into_iter().filter(is_listed))));
        let nodes = [(None, Vec::from_iter(self.problems))].into_iter().chain(peers);
        AdviceFragment {
            around: self.context,
            split,
            nodes: nodes.filter(|(_, problems)| !problems.is_empty()).collect(),
            deliveries: self.deliveries,
            details: self.details,
        }
    }

    pub(super) fn node_row(&self, node: &NodeSample) -> NodeRow {
        let (text, now) = (&self.context.text, self.sample.now.wall);
        let last = node.peer.as_ref().and_then(|peer| peer.last_exchange);
        let caption = match last.filter(|_| node.is_unreachable) {
            Some(last) => text.cluster.silent_since(format_time(text, last)),
            None if node.is_unreachable => text.cluster.never_heard(),
            None => text.cluster.answers(),
        };
        NodeRow {
            name: node.name.clone(),
            is_self: node.peer.is_none(),
            status: StatusBadge::new(text, self.history.health(node, self.sample.now.tick)),
            state: self.state_color(node.state, node.is_unreachable),
            digest: node.state.map(|digest| digest.to_string()[..DIGEST_DIGITS].to_owned()).unwrap_or_default(),
            stripes: self.timeline_segments(node),
            said: caption.to_string(),
            lag: node.peer.as_ref().map_or(0, |peer| peer.lag_changes()),
            clock: node.format_clock_offset(),
            round_trip: node.round_trip(text),
            heard: last.map(|last| time_ago(text, last, now).to_string()).unwrap_or_default(),
        }
    }

    fn timeline_segments(&self, node: &NodeSample) -> Vec<TimelineSegment> {
        // The timeline advances once per second, so that its HTML is not sent more often.
        let now = (self.sample.now.tick.0 / 1000 + 1) * 1000;
        let position = |tick: u64| 100.0 - (now.saturating_sub(tick) as f64 * 100.0 / WINDOW_MS as f64).min(100.0);
        let spans: Vec<&StatePeriod> = self.history.node_periods(node.id).collect();
        let ends = spans.iter().skip(1).map(|next| position(next.from.0)).chain([100.0]);
        let segment = |(at, (span, to)): (usize, (&&StatePeriod, f64))| {
            let from = position(span.from.0);
            TimelineSegment {
                state: self.state_color(span.state, span.is_unreachable),
                from: format!("{from:.2}"),
                to: format!("{to:.2}"),
                width: format!("{:.2}", to - from),
                has_letter: span.is_origin && to - from > 4.0,
                is_last: at + 1 == spans.len(),
            }
        };
        spans.iter().zip(ends).enumerate().map(segment).collect()
    }

    fn changes_fragment(&self, lines: Vec<AuditRow>) -> ChangesFragment<'_> {
        let nodes = &self.sample.nodes;
        let replication = |written: Wall| {
            let dots: Vec<bool> = nodes.iter().map(|node| self.history.has_changes(node, written)).collect();
            let lacking: Vec<&str> =
                nodes.iter().zip(&dots).filter(|(_, has)| !**has).map(|(node, _)| &*node.name).collect();
            ReplicationStatus { lacking: lacking.join(", "), dots }
        };
        let changes = lines.into_iter().map(|line| (replication(line.at), line)).collect();
        ChangesFragment { around: self.context, changes, has_peers: nodes.len() > 1 }
    }

    fn own_name(&self) -> &str {
        self.sample.nodes.iter().find(|node| node.peer.is_none()).map_or("", |node| &node.name)
    }

    fn state_color(&self, state: Option<Digest>, is_stale: bool) -> StateColor {
        StateColor { place: self.history.label_index(state), is_old: is_stale }
    }
}

impl NodeSample {
    /// The offset between the peer's clock and this node's clock.
    pub(super) fn format_clock_offset(&self) -> String {
        let offset = self.peer.as_ref().and_then(|peer| peer.clock_offset_ms);
        let sign = |ms| match ms {
            ..0 => "−",
            0 => "",
            1.. => "+",
        };
        offset.map(|ms| format!("{}{} ms", sign(ms), ms.abs())).unwrap_or_default()
    }

    pub(super) fn round_trip(&self, text: &Texts) -> String {
        let duration = self.peer.as_ref().and_then(|peer| peer.round_trip);
        duration
            .map(|duration| format!("{} ms", text.format_number(duration.as_secs_f64() * 1e3, 1)))
            .unwrap_or_default()
    }
}

fn render_html(part: &impl Template) -> String {
    part.render().unwrap_or_default().trim().to_owned()
}

/// Formats a time of day with seconds, in the user's time zone.
pub(crate) fn format_time(text: &Texts, at: Wall) -> SafeHtml<'static> {
    SafeHtml::time_of_day(at, &text.cluster.clock(time_of_day(at)))
}

/// How long ago something was.
pub(super) fn time_ago(text: &Texts, at: Wall, now: Wall) -> SafeHtml<'_> {
    let (text, seconds) = (&text.cluster, now.seconds().saturating_sub(at.seconds()) as usize);
    match seconds {
        0 => text.just_now(),
        1..60 => text.seconds_ago(seconds),
        60..3600 => text.minutes_ago(seconds / 60),
        3600..172_800 => text.hours_ago(seconds / 3600),
        _ => text.days_ago(seconds / 86_400),
    }
}

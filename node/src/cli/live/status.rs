//! `symbolon status`: all nodes as one of them sees them, and what each reports about itself. With `--check`, one node
//! alone, for health checks.

use std::collections::BTreeSet;
use std::io::{IsTerminal, stdout};
use std::time::Duration;

use clap::builder::styling::{AnsiColor, Style};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use symbolon_api::health::{Health, Severity};
use symbolon_api::names::NameConflict;
use symbolon_api::readiness::{Condition, Readiness};
use symbolon_api::statistics::Statistics;
use symbolon_api::status::{ClusterStatus, NodeStatus};

use super::connection::{GlobalArgs, RemoteNode};
use super::issuer_warning::{self, IssuerWarning};
use super::replication_status::ReplicationStatus;
use super::show::{self, column, field};
use crate::cli::reply::Reply;
use crate::cli::{Failure, env_var};
use symbolon_server::net::client::{Client, ServerTrust};

/// The refresh interval of `--watch`, and the timeout for requests to other nodes.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
const STATISTICS_PATH: &str = "/api/gossip/stats";
/// What precedes the reasons and the alarms in a node's state.
const NOT_READY_PREFIX: &str = "not ready: ";
const ALARM_PREFIX: &str = ", ALARM: ";
/// How many digits of a node's ID are shown beside an ambiguous name, as in the console.
const ID_PREFIX_DIGITS: usize = 8;

#[derive(clap::Args)]
pub(in crate::cli) struct StatusArgs {
    /// Refresh every two seconds until interrupted.
    #[arg(long)]
    watch: bool,
    /// Check only whether this node is ready: exit with 0 if it is, or print the reason and exit with 1.
    ///
    /// Intended for health checks. Requires neither a session nor the identity file.
    #[arg(long, conflicts_with = "watch")]
    pub(super) check: bool,
    /// Like --check, but also exit with 0 while the node serves its setup page.
    ///
    /// Intended for container health checks, because some proxies route requests only to healthy containers.
    #[arg(long, conflicts_with_all = ["watch", "check"])]
    pub(super) healthcheck: bool,
}

/// The timeout of a health check.
const TIMEOUT: Duration = Duration::from_secs(3);

impl StatusArgs {
    /// Asks the node whether it is ready.
    pub(super) async fn check_readiness(&self, globals: &GlobalArgs) -> Result<(), Failure> {
        let (origin, client) = match globals.health_target(self.healthcheck) {
            // Docker reserves exit code 2.
            Err(Failure::Usage(problem)) if self.healthcheck => return Err(Failure::Failed(problem)),
            target => target?,
        };
        let look = tokio::time::timeout(TIMEOUT, client.send(&origin, ("GET", "/readyz"), &[], None)).await;
        let answer = look.unwrap_or_else(|_| Err(format!("{origin}: no response within {TIMEOUT:?}")));
        let body = answer.map_err(Failure::Failed)?.body;
        if globals.json {
            show::json(&body)?;
        }
        let readiness: Readiness = Reply::new(&origin, ("GET", "/readyz"), body).decode().map_err(|error| {
            let error = String::from(error);
            Failure::Failed(format!("{origin}: the server at this address is not a Symbolon node ({error})"))
        })?;
        if readiness.ready {
            return if globals.json { Ok(()) } else { show::line("ready") };
        }
        if self.healthcheck && awaits_setup(&readiness) {
            return if globals.json { Ok(()) } else { show::line("waiting for setup") };
        }
        let reasons: Vec<String> =
            readiness.reasons.iter().map(|one| format!("{} ({})", one.name, one.detail)).collect();
        Err(Failure::Failed(format!("not ready: {}", reasons.join("; "))))
    }

    pub(super) async fn run(&self, node: &RemoteNode) -> Result<(), Failure> {
        let (mut has_warned, mut reported) = (false, Vec::new());
        loop {
            let (rows, warning, settings_warnings, conflicts) = fetch_status(node).await?;
            if self.watch && !node.json {
                crate::cli::print("\x1b[2J\x1b[H")?;
            }
            match node.json {
                true => show::json(&json!(rows))?,
                false => {
                    print_table(&rows)?;
                    for (row, why) in rows.iter().flat_map(|row| row.report.details.iter().map(move |why| (row, why)))
                    {
                        show::line(&format!("{}: {why}", unique_name(row, &rows)))?;
                    }
                }
            }
            // A table is redrawn on a cleared screen, so its warning is repeated.
            if let Some(warning) = warning.filter(|_| !(has_warned && node.json)) {
                warning.print();
                has_warned = true;
            }
            if !node.json || settings_warnings != reported {
                settings_warnings.iter().for_each(|detail| eprintln!("symbolon: warning: {detail}"));
                reported = settings_warnings;
            }
            super::names::warn_of_name_conflicts(&conflicts);
            if !self.watch {
                return Ok(());
            }
            tokio::time::sleep(REFRESH_INTERVAL).await;
        }
    }
}

const COLUMNS: [show::TableColumn; 7] = [
    field("name"),
    field("status"),
    field("lag"),
    column("clock offset", "clock"),
    column("last contact", "heard"),
    field("version"),
    field("address"),
];

/// One node in the output. Scripts parse these fields.
#[derive(Serialize)]
struct StatusRow {
    name: String,
    node_id: String,
    address: String,
    /// The ID of another node that answers at this node's address.
    #[serde(skip_serializing_if = "Option::is_none")]
    address_used_by: Option<String>,
    #[serde(flatten)]
    report: ReadinessSummary,
    lag: Option<String>,
    clock: Option<String>,
    heard: Option<String>,
    warnings: Vec<&'static str>,
}

/// The part of a row that comes from the node's own readiness response.
#[derive(Serialize)]
struct ReadinessSummary {
    state: String,
    version: Option<String>,
    /// Whether the node's wire version differs from that of the queried node.
    version_mismatch: bool,
    #[serde(serialize_with = "health_name")]
    health: Health,
    /// The reasons and alarms that the table shows after the status.
    #[serde(skip)]
    problems: String,
    /// What is wrong with the store, such as a full disk or an unconfirmed database.
    store: Option<String>,
    /// The descriptions of the problems in [`EXPLAINED_CONDITIONS`].
    #[serde(skip)]
    details: BTreeSet<String>,
}

impl ReadinessSummary {
    /// The report for a node that provided no readiness response.
    fn from_state(state: &str, health: Health) -> ReadinessSummary {
        ReadinessSummary {
            state: state.to_owned(),
            version: None,
            version_mismatch: false,
            health,
            problems: String::new(),
            store: None,
            details: BTreeSet::new(),
        }
    }

    /// Lists a problem before those that the node reports itself.
    fn prepend_problem(&mut self, problem: &str) {
        let separator = if self.problems.is_empty() { "" } else { ", " };
        self.problems = format!("{problem}{separator}{}", self.problems);
    }

    /// Reports that the node has another wire version. The queried node's alarm explains the consequences.
    fn add_version_mismatch(&mut self) {
        self.health = self.health.with_failing_replication();
        self.version_mismatch = true;
        self.prepend_problem("runs another version");
    }

    /// Reports that rounds with the node fail, unless its status already explains that.
    fn add_replication_failure(&mut self) {
        self.health = self.health.with_failing_replication();
        if self.health != Health::NeedsAttention {
            return;
        }

        self.prepend_problem("replication failing");
        let detail = "the latest replication round with this node failed. If this persists, check the network \
                      between the nodes, and look for rejected messages in their logs";
        self.details.insert(detail.to_owned());
    }
}

fn health_name<S: Serializer>(health: &Health, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(health.name())
}

/// Prints the table. Statuses are colored on a terminal, unless `NO_COLOR` is set.
fn print_table(rows: &[StatusRow]) -> Result<(), Failure> {
    let has_color =
        stdout().is_terminal() && env_var("NO_COLOR").is_none() && env_var("TERM").as_deref() != Some("dumb");
    let cells = |row: &StatusRow| {
        let mut cells = json!(row);
        cells["name"] = unique_name(row, rows).into();
        cells["status"] = status_text(&row.report).into();
        cells
    };
    let style = |index: usize, field: &str| match rows[index].report.health.severity() {
        _ if !has_color || field != "status" => Style::new(),
        Severity::Ok => AnsiColor::Green.on_default(),
        Severity::Warning => AnsiColor::Yellow.on_default(),
        Severity::Critical => AnsiColor::Red.on_default(),
        Severity::Inactive => Style::new().dimmed(),
    };
    show::styled_table(&COLUMNS, &rows.iter().map(cells).collect::<Vec<Value>>(), style)
}

/// A node's name, with the start of its ID if another row has the same name.
fn unique_name(row: &StatusRow, rows: &[StatusRow]) -> String {
    match rows.iter().filter(|other| other.name == row.name).count() {
        1 => row.name.clone(),
        _ => format!("{} ({:.ID_PREFIX_DIGITS$})", row.name, row.node_id),
    }
}

/// The status as the console words it, followed by the node's problems.
fn status_text(report: &ReadinessSummary) -> String {
    let word = match report.health {
        Health::Healthy => "Healthy",
        Health::Syncing => "Syncing",
        Health::NeedsAttention => "Needs attention",
        Health::NotReady => "Not ready",
        Health::Unreachable => "Unreachable",
        Health::Left => "Left",
        Health::Expelled => "Expelled",
    };
    if report.problems.is_empty() { word.to_owned() } else { format!("{word} ({})", report.problems) }
}

/// Returns true if the queried node's disk is stalled. All its rounds then fail, through no fault of its peers.
fn has_stalled_store(status: &ClusterStatus) -> bool {
    let own = status.nodes.iter().filter(|one| one.is_self).filter_map(|one| one.ready.as_ref());
    own.flat_map(|ready| &ready.reasons).any(|reason| reason.name == "store_stalled")
}

/// The rows, the warning about the issuer URL, and the warnings about the cluster-wide settings.
async fn fetch_status(
    node: &RemoteNode,
) -> Result<(Vec<StatusRow>, Option<IssuerWarning>, Vec<String>, Vec<NameConflict>), Failure> {
    let status: ClusterStatus = node.get("/api/admin/status").await?;
    let warning = IssuerWarning::from_status(&status).filter(|warning| warning.has_peers);
    let mut rows = Vec::new();
    for one in &status.nodes {
        let peer = one.peer.as_ref();
        let former = match one.status.as_str() {
            "expelled" => Some(ReadinessSummary::from_state("expelled", Health::Expelled)),
            "left" => Some(ReadinessSummary::from_state("left", Health::Left)),
            _ => None,
        };
        // A former member is not asked, since another node may have its address by now.
        let is_asked = !one.is_self && former.is_none();
        let answer = if is_asked { fetch_statistics(&one.address).await } else { None };
        let other = answer.as_ref().map(|answer| answer.node_id.clone()).filter(|id| *id != one.node_id);

        let theirs = answer.as_ref().filter(|_| other.is_none());
        let ours = if theirs.is_some() { node.get::<Statistics>(STATISTICS_PATH).await.ok() } else { None };
        let replication =
            peer.filter(|_| !one.is_self).map(|peer| ReplicationStatus::new(peer, ours.as_ref().zip(theirs)));
        let is_behind = replication.as_ref().is_some_and(|replication| replication.is_behind);
        let lag = replication.as_ref().map(|replication| replication.lag);

        let mut report = match (&one.ready, former, &other) {
            (Some(ready), Some(former), _) => {
                ReadinessSummary { health: former.health, ..summarize_readiness(ready, false) }
            }
            (Some(ready), None, _) => summarize_readiness(ready, is_behind),
            (None, Some(former), _) => former,
            (None, None, Some(other)) => address_taken_report(one, other, &status.nodes),
            (None, None, None) if answer.is_some() => fetch_report(&one.address, is_behind).await,
            (None, None, None) => without_identity(fetch_report(&one.address, is_behind).await),
        };
        if peer.is_some_and(|peer| peer.version_mismatch) {
            report.add_version_mismatch();
        } else if replication.is_some_and(|replication| replication.is_failing) && !has_stalled_store(&status) {
            report.add_replication_failure();
        }
        if one.is_self {
            report.details.extend(status.alarm_details.iter().map(|it| show::printable(&it.detail)));
        }
        let age_s = peer.and_then(|peer| peer.last_exchange).map(|at| (status.now - at).max(0.0));
        let owns_issuer = warning.is_some() && one.owns_issuer == Some(true);
        rows.push(StatusRow {
            name: one.name.clone(),
            node_id: one.node_id.clone(),
            address: one.address.clone(),
            address_used_by: other,
            report,
            lag: lag.map(|lag| format!("{lag} change{}", if lag == 1 { "" } else { "s" })),
            clock: peer.and_then(|peer| peer.clock_offset_ms).map(|offset| format!("{offset} ms")),
            heard: age_s.map(|age| format!("{age:.0} s ago")),
            warnings: Vec::from_iter(owns_issuer.then_some(issuer_warning::NAME)),
        });
    }
    rows.sort_by(|one, other| one.name.cmp(&other.name));
    Ok((
        rows,
        warning,
        status.warnings.iter().map(|warning| show::printable(&warning.detail)).collect(),
        status.name_conflicts,
    ))
}

/// The public statistics of the node that answers at an address. They include its ID and its state digest.
pub(super) async fn fetch_statistics(address: &str) -> Option<Statistics> {
    let client = Client::with_trust(ServerTrust::Anybody, None).ok()?;
    let request = client.send(address, ("GET", STATISTICS_PATH), &[], None);
    let response = tokio::time::timeout(REFRESH_INTERVAL, request).await.ok()?.ok()?;
    let body = (response.status == 200).then_some(response.body)?;
    Reply::new(address, ("GET", STATISTICS_PATH), body).decode_or_warn()
}

/// The report for a member at whose address the node with the ID `other` answers.
fn address_taken_report(member: &NodeStatus, other: &str, nodes: &[NodeStatus]) -> ReadinessSummary {
    let name = nodes.iter().find(|node| node.node_id == other).map_or("another node", |node| &node.name);
    let detail = format!(
        "{} now belongs to {name} ({other}). If this member still exists, give it its own address with `symbolon \
         node set-address` on its host. If it is permanently gone, run `symbolon node expel {}`",
        member.address, member.node_id
    );
    ReadinessSummary {
        problems: "another node has its address".into(),
        details: BTreeSet::from([show::printable(&detail)]),
        ..ReadinessSummary::from_state("no answer", Health::Unreachable)
    }
}

/// Downgrades a good report from a server that did not identify itself.
fn without_identity(report: ReadinessSummary) -> ReadinessSummary {
    if !matches!(report.health, Health::Healthy | Health::Syncing) {
        return report;
    }
    ReadinessSummary { health: Health::NeedsAttention, problems: "did not report its node ID".into(), ..report }
}

/// Fetches the status that another node reports about itself, if it answers.
async fn fetch_report(address: &str, is_behind: bool) -> ReadinessSummary {
    // The state is public, and the request contains no secret, so any certificate will do.
    let no_response = || ReadinessSummary::from_state("no answer", Health::Unreachable);
    let Ok(client) = Client::with_trust(ServerTrust::Anybody, None) else { return no_response() };
    let look = client.send(address, ("GET", "/readyz"), &[], None);
    match tokio::time::timeout(REFRESH_INTERVAL, look).await {
        Ok(Ok(answer)) => match Reply::new(address, ("GET", "/readyz"), answer.body).decode_or_warn() {
            Some(ready) => summarize_peer(&ready, is_behind),
            None => ReadinessSummary {
                problems: "invalid response".into(),
                ..ReadinessSummary::from_state(&format!("{NOT_READY_PREFIX}invalid response"), Health::NotReady)
            },
        },
        Ok(Err(_)) | Err(_) => no_response(),
    }
}

fn awaits_setup(ready: &Readiness) -> bool {
    ready.reasons.iter().any(|reason| reason.name == "not_set_up")
}

/// Summarizes the response from a member's address. A member has been set up, so a setup page is another process.
fn summarize_peer(ready: &Readiness, is_behind: bool) -> ReadinessSummary {
    if !awaits_setup(ready) {
        return summarize_readiness(ready, is_behind);
    }
    let detail = "a process that is not set up answers at this member's address. Restore the member's files, or run \
                  `symbolon node expel` if it is permanently gone";
    ReadinessSummary {
        problems: "another process has its address".into(),
        details: BTreeSet::from([detail.to_owned()]),
        ..ReadinessSummary::from_state("no answer", Health::Unreachable)
    }
}

/// The reasons and alarms whose descriptions are printed, because they name a cause or a remedy.
const EXPLAINED_CONDITIONS: &[&str] = &[
    "audit_backlog",
    "backup_failed",
    "reload_failed",
    "delivery_failing",
    "delivery_paused",
    "removal_unconfirmed",
    "acme_failed",
    "no_trusted_certificate",
    "certificate_ca_expiring",
    "certificate_ca_expired",
    "certificate_ca_key_missing",
    "certificate_renewal_failed",
    "certificate_wrong_ca",
    "store",
    "store_stalled",
    "store_behind",
    "unconfirmed",
    "cloned",
    "long_absence",
    "clock_behind",
    "no_signing_key",
    "clock_disagreement",
    "changes_missing",
    "one_way_link",
    "offboarding_unsupported",
    "role_groups",
    "no_administrator",
    "issuer_mismatch",
    "version_mismatch",
    "invitee_rejected",
];

/// Summarizes a node's readiness response.
fn summarize_readiness(ready: &Readiness, is_behind: bool) -> ReadinessSummary {
    let names = |list: &[Condition]| list.iter().map(|one| one.name.as_str()).collect::<Vec<_>>().join(", ");
    let mut state = if ready.ready { "ready".into() } else { format!("{NOT_READY_PREFIX}{}", names(&ready.reasons)) };
    if !ready.alarms.is_empty() {
        state += &format!("{ALARM_PREFIX}{}", names(&ready.alarms));
    }
    let reason = |name: &str| ready.reasons.iter().find(|one| one.name == name);
    let store = ["store", "store_stalled", "unconfirmed"].into_iter().find_map(reason).map(|one| one.detail.clone());
    let explained =
        ready.reasons.iter().chain(&ready.alarms).filter(|one| EXPLAINED_CONDITIONS.contains(&one.name.as_str()));
    let details = explained.map(|one| one.detail.clone()).collect();
    let health = Health::for_reachable_member(Some(ready), is_behind);
    ReadinessSummary {
        state,
        version: Some(ready.version.clone()),
        version_mismatch: false,
        health,
        problems: format_problems(ready),
        store,
        details,
    }
}

/// The names of a node's reasons for not being ready, and of its other alarms.
fn format_problems(ready: &Readiness) -> String {
    let reasons: Vec<&str> = ready.reasons.iter().map(|reason| reason.name.as_str()).collect();
    let alarms = ready.alarms.iter().map(|alarm| alarm.name.as_str()).filter(|alarm| !reasons.contains(alarm));
    match (reasons.join(", "), alarms.collect::<Vec<_>>().join(", ")) {
        (reasons, alarms) if alarms.is_empty() => reasons,
        (reasons, alarms) if reasons.is_empty() => format!("ALARM: {alarms}"),
        (reasons, alarms) => format!("{reasons}{ALARM_PREFIX}{alarms}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setup_page_at_a_members_address_is_another_process() {
        let reasons = vec![Condition { name: "not_set_up".to_owned(), detail: String::new() }];
        let readiness = Readiness { ready: false, reasons, alarms: Vec::new(), version: "1".into() };
        let report = json!(summarize_peer(&readiness, false));
        assert_eq!((&report["health"], &report["version"]), (&json!("unreachable"), &Value::Null));
    }

    #[test]
    fn the_table_names_each_problem_once_and_json_lists_them_in_the_state() {
        for (reasons, alarms, is_behind, table, state, health) in [
            ("", "", false, "Healthy", "ready", "healthy"),
            ("", "", true, "Syncing", "ready", "syncing"),
            ("", "other", true, "Needs attention (ALARM: other)", "ready, ALARM: other", "needs_attention"),
            ("clock_behind", "", false, "Not ready (clock_behind)", "not ready: clock_behind", "not_ready"),
            ("a", "a", false, "Not ready (a)", "not ready: a, ALARM: a", "not_ready"),
            ("a b", "b c", true, "Not ready (a, b, ALARM: c)", "not ready: a, b, ALARM: b, c", "not_ready"),
        ] {
            let condition = |name: &str| Condition { name: name.to_owned(), detail: String::new() };
            let [reasons, alarms] =
                [reasons, alarms].map(|names| names.split_whitespace().map(condition).collect::<Vec<_>>());
            let readiness = Readiness { ready: reasons.is_empty(), reasons, alarms, version: "1".into() };
            let report = summarize_readiness(&readiness, is_behind);
            assert_eq!(report.details.len(), usize::from(table.contains("clock_behind")));
            assert_eq!(status_text(&report), table);
            let expected =
                json!({ "state": state, "health": health, "version": "1", "store": null, "version_mismatch": false });
            assert_eq!(json!(report), expected);
        }
    }
}

//! `symbolon status`: all nodes as one of them sees them, and what each reports about itself. With `--check`, one node
//! alone, for health checks.

use std::time::Duration;

use serde_json::{Value, json};

use super::issuer_warning::{self, IssuerWarning};
use super::reach::{Reach, RemoteNode};
use super::show::{self, column, field};
use crate::cli::Failure;
use symbolon_server::net::client::{Client, Trust};

/// Between two looks.
const PAUSE: Duration = Duration::from_secs(2);
/// What precedes the reasons and the alarms in a node's state.
const NOT_READY: &str = "not ready: ";
const ALARM: &str = ", ALARM: ";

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
}

/// The timeout of a health check.
const TIMEOUT: Duration = Duration::from_secs(3);

impl StatusArgs {
    /// Asks the node whether it is ready.
    pub(super) async fn check(&self, reach: &Reach) -> Result<(), Failure> {
        let (origin, client) = reach.watched()?;
        let look = tokio::time::timeout(TIMEOUT, client.send(&origin, ("GET", "/readyz"), &[], None)).await;
        let answer = look.unwrap_or_else(|_| Err(format!("{origin}: no response within {TIMEOUT:?}")));
        let body = answer.map_err(Failure::Failed)?.body;
        if reach.json {
            show::json(&body)?;
        }
        let reason = |one: &Value| format!("{} ({})", text(&one["name"]), text(&one["detail"]));
        match (&body["ready"], body["reasons"].as_array()) {
            (Value::Bool(true), _) if reach.json => Ok(()),
            (Value::Bool(true), _) => show::line("ready"),
            (_, Some(reasons)) => {
                let reasons = reasons.iter().map(reason).collect::<Vec<_>>().join("; ");
                Err(Failure::Failed(format!("not ready: {reasons}")))
            }
            (_, None) => Err(Failure::Failed(format!("{origin}: the server at this address is not a Symbolon node"))),
        }
    }

    pub(super) async fn run(&self, node: &RemoteNode) -> Result<(), Failure> {
        let mut has_warned = false;
        loop {
            let (rows, warning) = look(node).await?;
            if self.watch && !node.json {
                crate::cli::print("\x1b[2J\x1b[H")?;
            }
            match node.json {
                true => show::json(&Value::Array(rows))?,
                false => {
                    show::table(&COLUMNS, &rows.iter().map(table_row).collect::<Vec<_>>())?;
                    for (name, why) in
                        rows.iter().filter_map(|row| Some((text(&row["name"]), row["store"].as_str()?)))
                    {
                        show::line(&format!("{name}: {why}"))?;
                    }
                }
            }
            // A table is redrawn on a cleared screen, so its warning is repeated.
            if let Some(warning) = warning.filter(|_| !(has_warned && node.json)) {
                warning.print();
                has_warned = true;
            }
            if !self.watch {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
}

const COLUMNS: [show::TableColumn; 7] = [
    field("name"),
    field("state"),
    field("lag"),
    column("clock offset", "clock"),
    column("last contact", "heard"),
    field("version"),
    field("address"),
];

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A node's row as the table shows it. Scripts parse the JSON value of `state`, so only the table rewords it.
fn table_row(row: &Value) -> Value {
    let mut shown = row.clone();
    shown["state"] = match text(&row["state"]) {
        "put out" => "expelled".into(),
        "no answer" => "unreachable".into(),
        state => without_repeated_alarms(state).into(),
    };
    shown
}

/// Omits the alarms that a state already lists as reasons for not being ready.
fn without_repeated_alarms(state: &str) -> String {
    let Some((readiness, alarms)) = state.split_once(ALARM) else { return state.to_owned() };
    let reasons: Vec<&str> = readiness.strip_prefix(NOT_READY).unwrap_or_default().split(", ").collect();
    let alarms: Vec<&str> = alarms.split(", ").filter(|alarm| !reasons.contains(alarm)).collect();
    if alarms.is_empty() { readiness.to_owned() } else { format!("{readiness}{ALARM}{}", alarms.join(", ")) }
}

async fn look(node: &RemoteNode) -> Result<(Vec<Value>, Option<IssuerWarning>), Failure> {
    let status = node.ask(("GET", "/api/admin/status"), None).await?;
    let now = status["now"].as_f64().unwrap_or_default();
    let warning = IssuerWarning::from_status(&status).filter(|warning| warning.has_peers);
    let mut rows = Vec::new();
    for one in status["nodes"].as_array().into_iter().flatten() {
        let own = one["self"] == true;
        let (state, version, store) = match (own, one["standing"].as_str()) {
            (true, _) => said(&one["ready"]),
            // An expelled node is not asked, since another node may have its address by now.
            (false, Some("put_out")) => ("put out".to_owned(), Value::Null, Value::Null),
            (false, Some("left")) => ("left".to_owned(), Value::Null, Value::Null),
            (false, _) => ask_itself(one["address"].as_str().unwrap_or_default()).await,
        };
        let mut peer = one["peer"].clone();
        if peer["lag_ops"].as_u64().is_some_and(|lag| lag > 0) && holds_the_same(node, one).await {
            peer["lag_ops"] = json!(0); // The peer has caught up since its last message.
        }
        let known = |value: &Value, text: String| if value.is_null() { Value::Null } else { json!(text) };
        let owns_issuer = warning.is_some() && one["owns_issuer"] == true;
        rows.push(json!({
            "name": one["name"],
            "state": state,
            "lag": if own { Value::Null } else { known(&peer["lag_ops"], format!("{} changes", peer["lag_ops"])) },
            "clock": known(&peer["clock_offset_ms"], format!("{} ms", peer["clock_offset_ms"])),
            "heard": peer["last_exchange"].as_f64().map(|at| format!("{:.0} s ago", (now - at).max(0.0))),
            "version": version,
            "store": store,
            "address": one["address"],
            "warnings": Vec::from_iter(owns_issuer.then_some(issuer_warning::NAME)),
        }));
    }
    rows.sort_by_key(|row| row["name"].as_str().map(str::to_owned));
    Ok((rows, warning))
}

/// Whether another node reports the same state digest as the queried node.
async fn holds_the_same(node: &RemoteNode, other: &Value) -> bool {
    let (address, path) = (other["address"].as_str().unwrap_or_default(), "/api/gossip/stats");
    let Ok(client) = Client::trusting(Trust::Anybody, None) else { return false };
    let theirs = tokio::time::timeout(PAUSE, client.send(address, ("GET", path), &[], None)).await;
    let ours = node.ask(("GET", path), None).await;
    let (Ok(Ok(theirs)), Ok(ours)) = (theirs, ours) else { return false };
    !ours["digest"].is_null() && theirs.body["digest"] == ours["digest"]
}

/// Fetches the status that another node reports about itself, if it answers.
async fn ask_itself(address: &str) -> (String, Value, Value) {
    // The state is public, and the request contains no secret, so any certificate will do.
    let silent = || ("no answer".to_owned(), Value::Null, Value::Null);
    let Ok(client) = Client::trusting(Trust::Anybody, None) else { return silent() };
    let look = client.send(address, ("GET", "/readyz"), &[], None);
    match tokio::time::timeout(PAUSE, look).await {
        Ok(Ok(answer)) => said(&answer.body),
        Ok(Err(_)) | Err(_) => silent(),
    }
}

/// Parses a node's readiness response: its state, its version, and what is wrong with its store, such as a full disk or
/// an unconfirmed database.
fn said(ready: &Value) -> (String, Value, Value) {
    let names = |list: &str| {
        let names = ready[list].as_array().into_iter().flatten().filter_map(|one| one["name"].as_str());
        names.collect::<Vec<_>>().join(", ")
    };
    let mut state = if ready["ready"] == true { "ready".into() } else { format!("{NOT_READY}{}", names("reasons")) };
    let alarms = names("alarms");
    if !alarms.is_empty() {
        state += &format!("{ALARM}{alarms}");
    }
    let reason = |name: &str| ready["reasons"].as_array()?.iter().find(|one| one["name"] == name);
    let store = reason("store").or_else(|| reason("unconfirmed"));
    (state, ready["version"].clone(), store.map_or(Value::Null, |one| one["detail"].clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_names_each_problem_once_and_json_keeps_both() {
        let shown = |reasons: &[&str], alarms: &[&str]| {
            let named = |names: &[&str]| names.iter().map(|name| json!({ "name": name })).collect::<Vec<_>>();
            let ready = json!({ "ready": reasons.is_empty(), "reasons": named(reasons), "alarms": named(alarms) });
            let (state, ..) = said(&ready);
            (text(&table_row(&json!({ "state": state }))["state"]).to_owned(), state)
        };
        let (table, state) = shown(&["unconfirmed"], &["unconfirmed"]);
        assert_eq!(table, "not ready: unconfirmed");
        assert_eq!(state, "not ready: unconfirmed, ALARM: unconfirmed");
        assert_eq!(shown(&["store", "clock"], &["clock", "other"]).0, "not ready: store, clock, ALARM: other");
        assert_eq!(shown(&[], &["other"]).0, "ready, ALARM: other");
        assert_eq!(shown(&[], &[]).0, "ready");
    }
}

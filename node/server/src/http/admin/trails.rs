//! The audit trails of all nodes as one. Each node has a line about a change. Here the change has one line, from the node where somebody made it, or
//! from the nodes that received it if that one does not answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_api::audit::SilentNode;
use symbolon_core::crdt::NodeId;
use symbolon_core::query::MAX_ANSWER_BYTES;
use symbolon_core::state::NodeRecord;
use tokio::task::JoinSet;

use super::failure_scan::{FailureScan, is_failure};
use super::node_name::name_or_id;
use crate::http::App;
use crate::http::peer::query::trail::KIND;
use crate::runtime::ports::{Authors, Past};

/// The timeout for each node's answer. Nodes are asked at most twice, so callers wait at most twice this long.
const PATIENCE: Duration = Duration::from_secs(3);

/// How long the log of an older node is searched for failures. The next page continues the search.
const SCAN_MS: u64 = 1000;

/// How far the clocks of nodes may differ: the line of a node that received a change can be this much older than the change itself.
const CLOCKS_DIFFER_MS: i64 = 600_000;

/// A response that comes this close to the size limit may have been cut, because its next line did not fit.
const LINE_ROOM_BYTES: usize = 64 << 10;

/// A request to one node for lines of its audit trail.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::http) struct TrailRequest {
    pub(in crate::http) since_ms: i64,
    /// The time of the last line that is wanted. Nodes of older builds ignore it, and send their latest lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::http) until_ms: Option<i64>,
    pub(in crate::http) actor: Option<String>,
    pub(in crate::http) subject: Option<String>,
    /// An alternative text that the subject may contain. Older builds ignore this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::http) also: Option<String>,
    /// An actor whose lines are wanted whatever their subject is. Older builds ignore this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::http) acting: Option<String>,
    /// The actor's name, to match lines that have only their address as the actor. Older builds ignore this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(in crate::http) proven: Option<String>,
    /// Whether only failures are wanted. Older builds ignore this field, so their logs are [scanned](FailureScan).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::http) failures: bool,
    pub(in crate::http) limit: usize,
    /// Which nodes made the changes that the lines are about.
    #[serde(default)]
    pub(in crate::http) authors: Authors,
}

/// The audit lines of several nodes, and the nodes that did not answer.
pub(in crate::http) struct Trails {
    /// The latest first.
    pub(in crate::http) lines: Vec<Value>,
    /// The nodes that did not answer, each with the reason.
    pub(in crate::http) silent: Vec<SilentNode>,
    /// If a node's response reached the size limit, the time before which lines may be missing.
    pub(in crate::http) complete_since_ms: Option<i64>,
    /// If the search of an older node's log was interrupted, the time that it reached. `lines` has no earlier entries,
    /// and the next page begins before this time even if this one is not full.
    pub(in crate::http) searched_since_ms: Option<i64>,
}

type LinesByNode = BTreeMap<NodeId, Result<Vec<Value>, String>>;

impl TrailRequest {
    /// Whether a line is not later than `until_ms`.
    fn is_until(&self, line: &Value) -> bool {
        self.until_ms.is_none_or(|until| line["at_ms"].as_i64().is_some_and(|at| at <= until))
    }

    /// Refuses the lines of a node that sent later ones than `until_ms` allows: its build does not know that field, and sent its latest lines.
    fn judge(&self, lines: Vec<Value>) -> Result<Vec<Value>, String> {
        match matches!(self.authors, Authors::Others(_)) || lines.iter().all(|line| self.is_until(line)) {
            true => Ok(lines),
            false => Err("the node runs an older version that returns only its latest audit log entries".to_owned()),
        }
    }
}

impl From<TrailRequest> for Past {
    fn from(request: TrailRequest) -> Past {
        let TrailRequest { since_ms, until_ms, actor, subject, also, acting, proven, failures, limit, authors } =
            request;
        Past { before: None, since_ms, until_ms, actor, subject, also, acting, proven, failures, limit, authors }
    }
}

/// The latest lines of the whole cluster, each once.
pub(in crate::http) async fn all(app: &Arc<App>, wanted: TrailRequest) -> Trails {
    let own = app.handle.view().identity.node;
    let everybody = app.members.others().into_iter().chain([own]);
    let (first, searched_since_ms) =
        ask(app, everybody, &TrailRequest { authors: Authors::This, ..wanted.clone() }).await;
    let answered: BTreeSet<NodeId> = first.iter().filter(|(_, told)| told.is_ok()).map(|(node, _)| *node).collect();
    // An actor such as `node a` stands for changes that came from that node. Lines about those are at the nodes that received them.
    let names_node = wanted.actor.as_deref().is_some_and(|actor| actor.starts_with("node "));
    let told: Vec<NodeId> = answered.iter().copied().filter(|_| !names_node).collect();
    // Nodes have to read all their lines to find those about others' changes, so they are not asked if all authors answered themselves.
    let has_told_all = app.handle.view().cells.vector().iter().all(|(author, _)| told.contains(&author.node));
    // A rejected request changes nothing, so only its own node has an entry for it.
    let heard_from = answered.iter().copied().filter(|_| !has_told_all && !wanted.failures);
    let others = Authors::Others(told.iter().map(ToString::to_string).collect());
    let since_ms = wanted.since_ms.max(last_wanted(&first, wanted.limit).unwrap_or(i64::MIN));
    let (second, _) = ask(app, heard_from, &TrailRequest { since_ms, authors: others, ..wanted.clone() }).await;

    let names = Names::of(app);
    let silent = first.iter().filter_map(|(node, told)| Some(names.silent(*node, told.as_ref().err()?))).collect();
    let complete_since_ms = first.values().flatten().filter_map(|lines| cut_at_ms(lines, wanted.limit)).max();
    let made = first.into_iter().flat_map(|(node, told)| {
        let node = node.to_string();
        told.unwrap_or_default().into_iter().map(move |line| (node.clone(), line))
    });
    let mut lines: Vec<Value> = made.chain(heard(second)).map(|(node, line)| names.place(&node, line)).collect();
    lines.retain(|line| wanted.is_until(line) && line["at_ms"].as_i64() >= searched_since_ms);
    lines.sort_by_key(|line| std::cmp::Reverse((line["at_ms"].as_i64(), line["id"].as_i64())));
    lines.truncate(wanted.limit);
    Trails { lines, silent, complete_since_ms, searched_since_ms }
}

/// The time of a response's last line, if the size limit may have ended the response before `limit` lines.
pub(super) fn cut_at_ms(lines: &[Value], limit: usize) -> Option<i64> {
    let bytes = || lines.iter().map(|line| line.to_string().len()).sum::<usize>();
    let is_cut = lines.len() < limit && bytes() + LINE_ROOM_BYTES > MAX_ANSWER_BYTES;
    lines.last().filter(|_| is_cut)?["at_ms"].as_i64()
}

/// The time since which lines about others' changes are wanted, if there are `limit` lines already: older ones would be cut off.
fn last_wanted(answers: &LinesByNode, limit: usize) -> Option<i64> {
    let lines = answers.values().flatten().flatten();
    let mut times: Vec<i64> = lines.filter_map(|line| line["at_ms"].as_i64()).collect();
    times.sort_unstable_by(|one, other| other.cmp(one));
    times.get(limit.checked_sub(1)?).map(|last| last.saturating_sub(CLOCKS_DIFFER_MS))
}

/// The latest lines of one node, as it holds them. `None` if no node has this name or id.
pub(in crate::http) async fn one(app: &Arc<App>, node: &str, wanted: TrailRequest) -> Option<Trails> {
    let names = Names::of(app);
    let own = app.handle.view().identity.node;
    let is_meant = |id: &NodeId| names.means(&id.to_string(), node);
    let found = app.members.others().into_iter().chain([own]).find(is_meant)?;
    let (mut answers, searched_since_ms) = ask(app, [found], &wanted).await;
    let (id, told) = answers.pop_first()?;
    let silent = told.as_ref().err().map(|why| names.silent(id, why)).into_iter().collect();
    let place = |line| names.place(&id.to_string(), line);
    let mut lines = told.unwrap_or_default();
    lines.retain(|line| line["at_ms"].as_i64() >= searched_since_ms);
    let complete_since_ms = cut_at_ms(&lines, wanted.limit);
    Some(Trails { lines: lines.into_iter().map(place).collect(), silent, complete_since_ms, searched_since_ms })
}

/// Asks several nodes at the same time, perhaps this one among them. Also returns [`Trails::searched_since_ms`].
async fn ask(
    app: &Arc<App>,
    nodes: impl IntoIterator<Item = NodeId>,
    wanted: &TrailRequest,
) -> (LinesByNode, Option<i64>) {
    let mut asked = JoinSet::new();
    for node in nodes {
        let (app, wanted) = (app.clone(), wanted.clone());
        asked.spawn(async move {
            let late = |_| Err(format!("no response within {} s", PATIENCE.as_secs()));
            (node, tokio::time::timeout(PATIENCE, search(&app, node, wanted)).await.unwrap_or_else(late))
        });
    }
    // The tasks do not panic, so all answers arrive here.
    let (mut answers, mut searched_since_ms) = (LinesByNode::new(), None);
    while let Some(answer) = asked.join_next().await {
        let Ok((node, answer)) = answer else { continue };
        searched_since_ms = searched_since_ms.max(answer.as_ref().ok().and_then(|(_, since_ms)| *since_ms));
        answers.insert(node, answer.map(|(lines, _)| lines));
    }
    (answers, searched_since_ms)
}

/// The matching lines of one node, and the time that the search reached if it was interrupted.
async fn search(app: &App, node: NodeId, wanted: TrailRequest) -> Result<(Vec<Value>, Option<i64>), String> {
    if node == app.handle.view().identity.node {
        return Ok((app.lines(wanted.into()).await?, None));
    }
    let deadline_ms = app.clock.now().tick.0 + SCAN_MS;
    let lines = fetch(app, node, &wanted).await?;
    if !wanted.failures || lines.iter().all(is_failure) {
        return Ok((lines, None));
    }
    let mut scan = FailureScan::new(&wanted);
    loop {
        let page = fetch(app, node, &scan.request).await?;
        let searched_since_ms = scan.examine(page);
        if searched_since_ms.is_none() || app.clock.now().tick.0 >= deadline_ms {
            return Ok((scan.found, searched_since_ms));
        }
    }
}

/// Sends one request to a peer.
async fn fetch(app: &App, node: NodeId, wanted: &TrailRequest) -> Result<Vec<Value>, String> {
    let question = serde_json::to_vec(wanted).map_err(|problem| problem.to_string())?;
    let answer = app.members.ask(node, KIND, &question).await.map_err(|silence| silence.to_string())?;
    let lines =
        serde_json::from_slice(&answer).map_err(|problem| format!("the node's response is invalid: {problem}"))?;
    wanted.judge(lines)
}

/// Lines about changes that came from elsewhere, each once, with the node that made the change.
fn heard(answers: LinesByNode) -> Vec<(String, Value)> {
    let mut told = BTreeSet::new();
    let mut lines = Vec::new();
    for mut line in answers.into_values().flat_map(Result::unwrap_or_default) {
        let author = line["node"].as_str().unwrap_or_default().to_owned();
        let (written, entries) = (line["written_ms"].as_i64(), line["entries"].to_string());
        if told.insert((author.clone(), written, entries)) {
            if let Some(written) = written {
                line["at_ms"] = json!(written);
            }
            lines.push((author, line));
        }
    }
    lines
}

/// The names of nodes, by their ids.
struct Names(BTreeMap<String, Called>);

struct Called {
    name: Arc<str>,
    /// The name, made unique if another node has the same one.
    alone: Arc<str>,
}

impl Names {
    fn of(app: &App) -> Names {
        let view = app.handle.view();
        let called =
            |node: NodeId, record: &NodeRecord| Called { name: record.name.clone(), alone: name_or_id(&view, node) };
        Names(view.nodes.iter().map(|(node, record)| (node.to_string(), called(*node, record))).collect())
    }

    /// The name, or the id of a node that is not known any more.
    fn of_node<'a>(&'a self, node: &'a str) -> &'a str {
        self.0.get(node).map_or(node, |called| &called.alone)
    }

    /// Whether the typed text identifies this node. If several nodes share a name, the first is found.
    fn means(&self, node: &str, typed: &str) -> bool {
        node == typed || self.0.get(node).is_some_and(|called| [&*called.name, &*called.alone].contains(&typed))
    }

    /// Adds to an audit line the node at which its event happened.
    fn place(&self, node: &str, mut line: Value) -> Value {
        line["where"] = json!(self.of_node(node));
        line
    }

    fn silent(&self, node: NodeId, why: &str) -> SilentNode {
        let id = node.to_string();
        SilentNode { name: self.of_node(&id).to_owned(), node: id, why: why.to_owned() }
    }
}

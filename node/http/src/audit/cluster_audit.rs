//! Searches the audit logs of all nodes and merges the results. Each node returns its own entries and all replicated
//! ones. If a node's log is unavailable, its remaining changes are listed from *receipts*: the entries that its peers
//! logged when they received those changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_api::audit::{AuditGap, GapKind, SilentNode};
use symbolon_base::ports::{AuditPosition, AuditSearch, OriginFilter};
use symbolon_core::crdt::NodeId;
use symbolon_core::query::MAX_ANSWER_BYTES;
use symbolon_core::state::NodeRecord;
use tokio::task::JoinSet;

use super::audit_gaps::{self, AuditCoverage, unbounded_gap};
use crate::app::App;
use crate::audit::audit_search::KIND;
use crate::node_name::name_or_id;

/// The timeout for each node's answer. A node that misses it is not asked again in the same search.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// A response that comes this close to the size limit may have been cut, because its next line did not fit.
const TRUNCATION_MARGIN_BYTES: usize = 64 << 10;

/// A request to one node for entries of its audit log.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AuditRequest {
    pub since_ms: i64,
    /// The latest time of the requested entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<i64>,
    pub actor: Option<String>,
    pub subject: Option<String>,
    /// An alternative text that the subject may contain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub also: Option<String>,
    /// An actor whose entries match regardless of their subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acting: Option<String>,
    /// The actor's name, to match lines that have only their address as the actor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proven: Option<String>,
    /// Whether only failures are wanted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failures: bool,
    pub limit: usize,
    /// Selects entries by the node that made the change.
    #[serde(default)]
    pub authors: OriginFilter,
    /// See [`AuditSearch::users`].
    #[serde(default)]
    pub users: Vec<String>,
    #[serde(default)]
    pub subject_users: Vec<String>,
    #[serde(default)]
    pub actor_users: Vec<String>,
    #[serde(default)]
    pub accounts: Vec<(String, String)>,
    #[serde(default)]
    pub replicated: bool,
    /// Requests a [`NodeAuditResponse`] instead of an array of entries.
    #[serde(default)]
    pub coverage: bool,
}

/// The merged audit entries of several nodes, and the nodes that did not respond.
#[derive(Default)]
pub struct MergedAuditLog {
    /// The entries, newest first.
    pub lines: Vec<Value>,
    /// The nodes that did not answer, each with the reason.
    pub(crate) unreachable: Vec<SilentNode>,
    /// The periods for which entries may be missing, including those of unreachable nodes.
    pub gaps: Vec<AuditGap>,
    /// If a time or size limit interrupted a node's search, the time that it reached. `lines` has no earlier entries,
    /// and the next page begins before this time even if this one is not full.
    pub searched_since_ms: Option<i64>,
}

/// One node's result.
#[derive(Default, Deserialize)]
struct NodeAuditResponse {
    lines: Vec<Value>,
    /// `None` if it was not requested.
    coverage: Option<AuditCoverage>,
    /// See [`MergedAuditLog::searched_since_ms`].
    #[serde(skip)]
    searched_since_ms: Option<i64>,
}

type NodeResponses = BTreeMap<NodeId, Result<NodeAuditResponse, String>>;

impl AuditRequest {
    /// Whether the search is for an actor such as `node n2`, which stands for the receipts of that node's changes.
    fn is_for_receipts(&self) -> bool {
        self.actor.as_deref().is_some_and(|actor| actor.starts_with("node "))
    }

    /// Whether a line is not later than `until_ms`.
    fn is_before_end(&self, entry: &Value) -> bool {
        self.until_ms.is_none_or(|until| entry["at_ms"].as_i64().is_some_and(|at| at <= until))
    }
}

impl From<AuditRequest> for AuditSearch {
    fn from(request: AuditRequest) -> AuditSearch {
        AuditSearch {
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            actor: request.actor,
            subject: request.subject,
            also: request.also,
            acting: request.acting,
            proven: request.proven,
            failures: request.failures,
            limit: request.limit,
            authors: request.authors,
            users: request.users,
            subject_users: request.subject_users,
            actor_users: request.actor_users,
            accounts: request.accounts,
            replicated: request.replicated,
            by_time: true,
            ..AuditSearch::default()
        }
    }
}

impl MergedAuditLog {
    /// Adds a node's gaps or its failure, and returns its entries.
    fn record_response(
        &mut self,
        app: &App,
        node: NodeId,
        response: Result<NodeAuditResponse, String>,
    ) -> Vec<Value> {
        let view = app.handle.view();
        match response {
            Ok(NodeAuditResponse { lines, coverage, searched_since_ms }) => {
                AuditGap::merge(&mut self.gaps, coverage.map(|coverage| coverage.gaps).unwrap_or_default());
                self.searched_since_ms = self.searched_since_ms.max(searched_since_ms);
                lines
            }
            Err(why) => {
                self.gaps.push(unbounded_gap(&view, GapKind::Unreachable, node));
                self.unreachable.push(SilentNode {
                    node: node.to_string(),
                    name: name_or_id(&view, node).to_string(),
                    why,
                });
                Vec::new()
            }
        }
    }

    /// Sorts the entries, and removes copies and what is outside the requested range.
    fn sort_and_trim(&mut self, search: &AuditRequest) {
        let MergedAuditLog { lines, gaps, searched_since_ms, .. } = self;
        gaps.retain(|gap| gap.overlaps(search.since_ms, search.until_ms));
        lines.retain(|entry| search.is_before_end(entry) && entry["at_ms"].as_i64() >= *searched_since_ms);
        lines.sort_by_cached_key(|entry| {
            let [at_ms, id] = ["at_ms", "id"].map(|name| entry[name].as_i64().unwrap_or_default());
            // The author's own row precedes its copies.
            (std::cmp::Reverse(AuditPosition::new(at_ms, entry["entry_id"].as_str(), id)), entry["node"].is_string())
        });
        lines.dedup_by(|entry, kept| entry["entry_id"].is_string() && entry["entry_id"] == kept["entry_id"]);
        lines.truncate(search.limit);
    }

    /// Adds the receipts that match a request, each once, unless a replicated entry covers them.
    async fn add_receipts(&mut self, app: &Arc<App>, nodes: &mut BTreeSet<NodeId>, request: AuditRequest) {
        let change =
            |entry: &Value, author: &str| Some((entry[author].as_str()?.to_owned(), entry["at_ms"].as_i64()?));
        let receipt =
            |entry: &Value| ["node", "written_ms", "entries", "entry_id"].map(|name| entry[name].to_string());
        let covered: BTreeSet<_> = self.lines.iter().filter_map(|entry| change(entry, "origin")).collect();
        let mut seen: BTreeSet<_> = self.lines.iter().map(receipt).collect();
        let names = NodeNames::new(app);
        for (node, response) in query_nodes(app, nodes.clone(), &request).await {
            let Ok(NodeAuditResponse { mut lines, .. }) = response else {
                nodes.remove(&node);
                self.record_response(app, node, response);
                continue;
            };
            for entry in lines.iter_mut().filter(|entry| entry["written_ms"].is_i64() && entry["entry_id"].is_null())
            {
                entry["at_ms"] = entry["written_ms"].clone();
            }
            let has_more = lines.len() >= request.limit || is_truncated(&lines, request.limit);
            let reached_ms = complete_since_ms(&lines);
            lines.retain(|entry| {
                let is_covered = change(entry, "node").is_some_and(|change| covered.contains(&change));
                // Defaults and the users file are written with the lowest timestamp, which is not the time of an event.
                let is_dated = entry["at_ms"] != 0 || request.is_for_receipts();
                is_dated && (entry["entry_id"].is_string() || !is_covered)
            });
            if has_more && lines.len() < request.limit {
                self.searched_since_ms = self.searched_since_ms.max(reached_ms);
            }
            for entry in lines.into_iter().filter(|entry| seen.insert(receipt(entry))) {
                let author = entry["node"].as_str().unwrap_or_default().to_owned();
                self.lines.push(names.with_node_name(&author, entry));
            }
        }
    }
}

/// Searches the audit logs of all nodes, and returns the latest entries without duplicates.
pub async fn search_all(app: &Arc<App>, search: AuditRequest) -> MergedAuditLog {
    let search = AuditRequest { authors: OriginFilter::This, replicated: true, ..search };
    let responses = query_members(app, &AuditRequest { coverage: true, ..search.clone() }).await;
    let mut responders: BTreeSet<NodeId> =
        responses.iter().filter(|(_, response)| response.is_ok()).map(|(node, _)| *node).collect();
    let coverages = responses.values().flatten().filter_map(|response| response.coverage.as_ref());
    let mut available = responders.clone();
    available.extend(coverages.flat_map(|coverage| &coverage.handed_over));
    let gaps = audit_gaps::gaps_of_other_nodes(app, |node| responses.contains_key(node) || available.contains(node));
    let (mut merged, names) = (MergedAuditLog { gaps, ..MergedAuditLog::default() }, NodeNames::new(app));
    for (node, response) in responses {
        let (lines, node) = (merged.record_response(app, node, response), node.to_string());
        merged.lines.extend(lines.into_iter().map(|entry| names.with_node_name(&node, entry)));
    }
    merged.sort_and_trim(&search);
    for request in receipt_requests(app, &merged, &available, &search) {
        merged.add_receipts(app, &mut responders, request).await;
    }
    merged.sort_and_trim(&search);
    // A replicated entry looks the same, whichever node returned it.
    for entry in merged.lines.iter_mut().filter_map(Value::as_object_mut) {
        if entry.contains_key("entry_id")
            && entry.remove("node").is_some()
            && entry.get("written_ms") == entry.get("at_ms")
        {
            entry.remove("written_ms");
        }
    }
    merged
}

/// The requests for the changes of the authors whose logs are not `available`, or were lost for a period.
fn receipt_requests(
    app: &App,
    merged: &MergedAuditLog,
    available: &BTreeSet<NodeId>,
    search: &AuditRequest,
) -> Vec<AuditRequest> {
    // A rejected request changes nothing, so it has no receipt.
    if search.failures {
        return Vec::new();
    }
    // Receipts that precede a full page would be cut off.
    let last = merged.lines.last().filter(|_| merged.lines.len() >= search.limit);
    let last_ms = last.and_then(|entry| entry["at_ms"].as_i64()).unwrap_or(i64::MIN);
    let since_ms = search.since_ms.max(last_ms);
    let except = |nodes| AuditRequest { since_ms, authors: OriginFilter::Others(nodes), ..search.clone() };
    if search.is_for_receipts() {
        return vec![except(Vec::new())];
    }
    let ids = || available.iter().map(ToString::to_string);
    let is_loss = |gap: &&AuditGap| gap.kind == GapKind::LostDatabase || gap.since_ms.is_some();
    let losses = merged.gaps.iter().filter(is_loss).filter(|gap| gap.overlaps(since_ms, None));
    let requests = losses.map(|gap| AuditRequest {
        since_ms: since_ms.max(gap.since_ms.unwrap_or(i64::MIN)),
        until_ms: search.until_ms.into_iter().chain(gap.until_ms).min(),
        ..except(ids().filter(|id| gap.node.as_ref() != Some(id)).collect())
    });
    let lacks_author = app.handle.view().cells.vector().iter().any(|(author, _)| !available.contains(&author.node));
    requests.chain(lacks_author.then(|| except(ids().collect()))).collect()
}

/// Whether the size limit may have ended a response before `limit` lines.
pub(crate) fn is_truncated(lines: &[Value], limit: usize) -> bool {
    let bytes = || lines.iter().map(|entry| entry.to_string().len()).sum::<usize>();
    lines.len() < limit && bytes() + TRUNCATION_MARGIN_BYTES > MAX_ANSWER_BYTES
}

/// The time since which a truncated response is complete. If all its entries have one timestamp, the remaining ones
/// with that timestamp are skipped, so that the next page makes progress.
fn complete_since_ms(lines: &[Value]) -> Option<i64> {
    let times = || lines.iter().filter_map(|entry| entry["at_ms"].as_i64());
    Some(times().min()?.saturating_add(1).min(times().max()?))
}

/// Searches the audit log of one node. Returns `None` if no node has this name or ID.
pub async fn search_one(app: &Arc<App>, node: &str, search: AuditRequest) -> Option<MergedAuditLog> {
    let (names, search) = (NodeNames::new(app), AuditRequest { coverage: true, ..search });
    let own = app.handle.view().identity.node;
    let is_match = |id: &NodeId| names.matches(&id.to_string(), node);
    let found = app.members.other_members().into_iter().chain([own]).find(is_match)?;
    let (id, response) = query_nodes(app, [found], &search).await.pop_first()?;
    let mut merged = MergedAuditLog::default();
    merged.lines = merged
        .record_response(app, id, response)
        .into_iter()
        .map(|entry| names.with_node_name(&id.to_string(), entry))
        .collect();
    merged.sort_and_trim(&search);
    Some(merged)
}

/// Asks this node and its peers, except those that are known to be unreachable.
async fn query_members(app: &Arc<App>, search: &AuditRequest) -> NodeResponses {
    let (own, peers) = (app.handle.view().identity.node, app.members.other_members());
    let stats = if peers.is_empty() { None } else { app.handle.gossip_stats().await };
    let (down, up): (Vec<NodeId>, Vec<NodeId>) = peers.into_iter().partition(|node| {
        let peer = stats.as_ref().and_then(|stats| stats.peers.get(node));
        peer.is_some_and(|peer| peer.failures > 0 && peer.failures_unheard > 0)
    });
    let mut responses = query_nodes(app, up.into_iter().chain([own]), search).await;
    responses
        .extend(down.into_iter().map(|node| (node, Err("the last attempt to reach the node failed".to_owned()))));
    responses
}

/// Queries several nodes concurrently, which may include this one.
async fn query_nodes(
    app: &Arc<App>,
    nodes: impl IntoIterator<Item = NodeId>,
    search: &AuditRequest,
) -> NodeResponses {
    let mut tasks = JoinSet::new();
    for node in nodes {
        let (app, search) = (app.clone(), search.clone());
        tasks.spawn(async move {
            let timed_out = |_| Err(format!("no response within {} s", NODE_TIMEOUT.as_secs()));
            (
                node,
                tokio::time::timeout(NODE_TIMEOUT, search_node(&app, node, search)).await.unwrap_or_else(timed_out),
            )
        });
    }
    // The tasks do not panic, so all answers arrive here.
    let mut responses = NodeResponses::new();
    while let Some(response) = tasks.join_next().await {
        responses.extend(response.ok());
    }
    responses
}

/// Searches the log of one node.
async fn search_node(app: &App, node: NodeId, search: AuditRequest) -> Result<NodeAuditResponse, String> {
    if node == app.handle.view().identity.node {
        let coverage = if search.coverage { Some(app.audit_coverage().await?) } else { None };
        return Ok(NodeAuditResponse {
            lines: app.audit_entries(search.into()).await?,
            coverage,
            searched_since_ms: None,
        });
    }
    let response = fetch_from_peer(app, node, &search).await?;
    let searched_since_ms =
        complete_since_ms(&response.lines).filter(|_| is_truncated(&response.lines, search.limit));
    Ok(NodeAuditResponse { searched_since_ms, ..response })
}

/// Sends one request to a peer.
async fn fetch_from_peer(app: &App, node: NodeId, search: &AuditRequest) -> Result<NodeAuditResponse, String> {
    let body = serde_json::to_vec(search).map_err(|problem| problem.to_string())?;
    let json = app.members.send_query(node, KIND, &body).await.map_err(|error| error.to_string())?;
    // A bare array answers a request without `coverage`.
    let response = match json.starts_with(b"[") {
        true => {
            serde_json::from_slice(&json).map(|lines| NodeAuditResponse { lines, ..NodeAuditResponse::default() })
        }
        false => serde_json::from_slice(&json),
    };
    let mut response = response.map_err(|problem| format!("the node's response is invalid: {problem}"))?;
    response.lines.retain(Value::is_object);
    Ok(response)
}

/// The names of nodes, by their ids.
struct NodeNames(BTreeMap<String, NodeLabel>);

struct NodeLabel {
    name: Arc<str>,
    /// The name, made unique if another node has the same one.
    unique: Arc<str>,
}

impl NodeNames {
    fn new(app: &App) -> NodeNames {
        let view = app.handle.view();
        let label = |node: NodeId, record: &NodeRecord| NodeLabel {
            name: record.name.clone(),
            unique: name_or_id(&view, node),
        };
        NodeNames(view.nodes.iter().map(|(node, record)| (node.to_string(), label(*node, record))).collect())
    }

    /// Whether the typed text identifies this node. If several nodes share a name, the first is found.
    fn matches(&self, node: &str, typed: &str) -> bool {
        node == typed || self.0.get(node).is_some_and(|label| [&*label.name, &*label.unique].contains(&typed))
    }

    /// Adds to an audit line the node at which its event happened.
    fn with_node_name(&self, node: &str, mut entry: Value) -> Value {
        let node = entry["origin"].as_str().unwrap_or(node);
        let name = self.0.get(node).map(|label| &*label.unique).or(entry["origin_name"].as_str());
        entry["where"] = json!(name.unwrap_or(node));
        entry
    }
}

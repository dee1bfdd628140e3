//! Workload operations that search the audit logs of all nodes, and compare the result with their disks.

use super::admin::Admin;
use super::integrations::call;
use super::*;
use crate::environment::scim_app::text;
use crate::workload::deprovisioning::items;

pub(super) const OPERATIONS: &[Operation] =
    &[operation("search-all-logs", 1, "CALLER reads the audit logs of all nodes", |cx| Box::pin(search(cx)))
        .over_http()];

/// Only written plans use it, because it requires that the search ends within [`MAX_PAGES`].
pub(super) const STRICT_OPERATIONS: &[Operation] =
    &[operation("export-all-logs", 0, "CALLER exports the audit logs of all nodes", |cx| Box::pin(export(cx)))
        .over_http()];

const LARGEST_PAGE: usize = 1000;
/// A longer log gets no verdict.
const MAX_PAGES: usize = 12;
/// The model learns of a fault within this time.
const FAULT_RECORD_DELAY_MS: u64 = 200;

/// All pages of one search.
#[derive(Default)]
struct SearchResult {
    lines: Vec<Value>,
    /// The IDs of the nodes that the pages report as unreachable.
    silent: BTreeSet<String>,
    is_complete: bool,
}

async fn search(cx: &Client) -> Outcome {
    compare_with_disks(cx, &[25, 60, LARGEST_PAGE]).await.map(drop)
}

async fn export(cx: &Client) -> Outcome {
    let result = compare_with_disks(cx, &[LARGEST_PAGE]).await?;
    verify(result.is_complete && result.silent.is_empty(), "the export does not reach the end of every log")
}

/// Reads the logs in pages of one of these sizes, and requires the entries that the responding nodes have stored.
async fn compare_with_disks(cx: &Client, page_sizes: &[usize]) -> Outcome<SearchResult> {
    let admin = cx.admin().await?;
    let began_ms = cx.now().tick.0;
    let (expected, lost_disks) = {
        let integrations = &cx.workload.model().integrations;
        (integrations.audit_counts.clone(), integrations.lost_disks)
    };
    let members = cx.snapshot().view;

    let result = read_pages(&admin, cx.choose(page_sizes)).await?;
    cx.gateway().sleep(FAULT_RECORD_DELAY_MS).await;
    let model = cx.workload.model();
    let may_have_expired = !model.conditions.time_skips.is_empty() || model.conditions.has_clock_fault_since(0);
    if !result.is_complete || may_have_expired || model.integrations.lost_disks != lost_disks {
        return Ok(result);
    }

    let mut ids = BTreeSet::new();
    let is_unique = result.lines.iter().filter_map(|line| line["entry_id"].as_str()).all(|id| ids.insert(id));
    verify(is_unique, "the search returns an audit entry twice")?;

    for ((node, action), count) in expected {
        let Some(view) = &model.nodes[node].view else { continue };
        let (id, name) = (view.identity.node, &*view.identity.name);
        let is_peer = members.pinned.contains_key(&id) && !members.roster.is_removed(id);
        if node != cx.node && (!is_peer || model.view(cx.node).roster.is_removed(id)) {
            continue;
        }

        if result.silent.contains(&id.to_string()) {
            let is_reachable = model.is_link_undisturbed(cx.node, node, began_ms);
            verify(!is_reachable, &format!("the search omits the log of {name}, which no fault explains"))?;
            continue;
        }
        let found = result.lines.iter().filter(|line| line["where"] == name && line["action"] == action.as_str());
        let found = found.count();
        let problem = format!("the search finds {found} of the {count} entries `{action}` that {name} has stored");
        verify(found >= count, &problem)?;
    }
    Ok(result)
}

async fn read_pages(admin: &Admin<'_>, page_size: usize) -> Outcome<SearchResult> {
    let mut result = SearchResult::default();
    let mut query = format!("nodes=all&limit={page_size}");
    for number in 0..MAX_PAGES {
        let page = call(admin, format!("GET audit?{query}"), Value::Null).await?;
        result.lines.extend(items(&page["lines"]).cloned());

        // The pages shift if the set of responding nodes changes between two requests.
        let silent = BTreeSet::from_iter(items(&page["silent"]).map(|node| text(&node["node"]).to_owned()));
        if number > 0 && silent != result.silent {
            break;
        }
        result.silent = silent;

        let Some(next) = page["next"].as_str() else {
            result.is_complete = true;
            break;
        };
        query = query_string(next).to_owned();
    }
    Ok(result)
}

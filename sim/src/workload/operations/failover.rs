//! Workload operations in which administrators confirm, withdraw, test and drill failover, and view the evidence. See
//! `docs/operate/issuer-url.md#verify-failover`.

use symbolon_core::admin::{ConfirmFailover, RecordFailoverDrill, RecordFailoverTest, WithdrawFailoverConfirmation};
use symbolon_core::crdt::NodeId;
use symbolon_core::request::{Question, Refusal};
use symbolon_core::state::FailoverEvidence::{self, Confirmed, Observed};
use symbolon_core::state::View;

use super::admin::{Admin, api_route};
use super::*;
use crate::workload::fields::Field;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("confirm-failover", 3, "CALLER confirms failover", |cx| Box::pin(confirm(cx))),
    operation("withdraw-failover", 3, "CALLER withdraws the failover confirmation", |cx| Box::pin(withdraw(cx))),
    operation("test-failover", 2, "CALLER tests failover", |cx| Box::pin(run_test(cx))),
    operation("view-failover", 4, "CALLER views the failover status", |cx| Box::pin(view_status(cx))),
    operation("drill-failover", 3, "CALLER records a failover drill", |cx| Box::pin(record_drill(cx))),
];

const PAGE: &str = "/ui/nodes/failover";

fn has_evidence(kind: FailoverEvidence) -> Condition {
    Condition::Fact(format!("failover is {}", variant_in_words(kind)))
}

fn is_covered(kind: FailoverEvidence, node: usize) -> Condition {
    Condition::Fact(format!("node {} is covered by the {} failover", node + 1, variant_in_words(kind)))
}

fn has_passed_drill(node: usize) -> Condition {
    Condition::Fact(format!("node {} has passed the failover drill", node + 1))
}

/// The ID of each node of the plan. `None` until the node has started.
fn node_ids(cx: &Client) -> Vec<Option<NodeId>> {
    cx.workload.model().nodes.iter().map(|node| Some(node.view.as_ref()?.identity.node)).collect()
}

/// Whether some node has admitted a newcomer that has not started yet.
fn has_admitted_unstarted_node(cx: &Client) -> bool {
    let started = node_ids(cx);
    let model = cx.workload.model();
    let mut views = model.nodes.iter().filter_map(|node| node.view.as_ref());
    !model.has_fixed_peers && views.any(|view| view.pinned.keys().any(|peer| !started.contains(&Some(*peer))))
}

/// Evidence also lapses with its nodes, so its absence has a definite meaning only if the members are fixed.
fn confirmation(cx: &Client) -> Field {
    let is_fixed = cx.workload.model().has_fixed_peers;
    let read = move |view: &View| view.failover_record(Confirmed).map(|_| true).or(is_fixed.then_some(false));
    Field {
        object: "failover",
        fact: has_evidence(Confirmed),
        stricter: Some(false),
        is_existence: true,
        read: Arc::new(read),
    }
}

/// Submits a console form. Other callers have no route, so their request goes to the core.
async fn submit(admin: &Admin<'_>, form: &str, change: impl Question<Answer = Result<(), Refusal>>) -> Outcome {
    let Some(session) = admin.console_session() else { return admin.call_core(|_| change).await };
    let page = admin.cx.browse(session, post_form(&format!("{PAGE}{form}"), &[("tested", "on")])).await?;
    // A failed test shows the page again, and offers to confirm manually if it could run.
    let is_saved = page.confirms_change() || page.text.contains("/failover/confirm");
    if is_saved { Ok(()) } else { Err(OperationError::Inconclusive(page.redacted_summary())) }
}

async fn confirm(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let mut request = admin.request().needs(admin.token_role().is_none().into()).edits(confirmation(cx), true);
    let is_joining = has_admitted_unstarted_node(cx);
    for (node, id) in node_ids(cx).into_iter().enumerate() {
        // A newcomer that was admitted may be unknown to this node. One that is admitted later is not covered.
        let is_known = cx.workload.model().has_fixed_peers.then_some(true);
        let may_be_member = id.is_some() || is_joining;
        request = request.sets(is_covered(Confirmed, node), if may_be_member { is_known } else { Some(false) });
    }
    request.send(submit(&admin, "/confirm", ConfirmFailover)).await
}

async fn withdraw(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let request = admin.request().needs(Condition::from(admin.token_role().is_none()) | !has_evidence(Confirmed));
    request.edits(confirmation(cx), false).send(submit(&admin, "/withdraw", WithdrawFailoverConfirmation)).await
}

/// The simulated issuer URL has no address, so no node answers the console's test.
async fn run_test(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let (mut request, mut nodes) = (admin.request().needs(admin.token_role().is_none().into()), Vec::new());
    for (node, id) in node_ids(cx).into_iter().enumerate() {
        let answer = id.filter(|_| admin.console_session().is_none() && !cx.one_in(4));
        request = request.sets(is_covered(Observed, node), answer.is_some());
        nodes.extend(answer);
    }
    cx.retitle(format!("CALLER tests failover, and {} of the nodes answer", nodes.len()));
    request.sets(has_evidence(Observed), nodes.len() > 1).send(submit(&admin, "", RecordFailoverTest { nodes })).await
}

/// Reports a drill on this node's machine, which tests every other machine, and stops at the first failure.
async fn record_drill(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let view = cx.snapshot().view;
    let ids = node_ids(cx);

    for (node, id) in ids.iter().enumerate() {
        let Some(id) = id.filter(|_| node != cx.node) else { continue };
        let has_passed = !cx.one_in(4);
        let mut request = admin.request().sets(has_passed_drill(node), has_passed);
        for other in (0..ids.len()).filter(|other| !has_passed && *other != node) {
            // A failure discards the other results, except for members that this node does not know.
            let is_known = cx.workload.model().has_fixed_peers;
            request = request.sets(has_passed_drill(other), is_known.then_some(false));
        }

        let drill = RecordFailoverDrill {
            issuer: view.config.issuer.clone(),
            nodes: vec![id.to_string()],
            survivors: vec![view.identity.node.to_string()],
            gap_ms: has_passed.then_some(2000),
            was_standby: cx.one_in(2),
        };
        let body = json!({
            "issuer": drill.issuer, "nodes": drill.nodes, "survivors": drill.survivors, "gap_ms": drill.gap_ms,
            "was_standby": drill.was_standby,
        });
        request.send(admin.send_change(drill, api_route("POST failover", body))).await?;
        if !has_passed {
            break;
        }
    }
    Ok(())
}

/// Only a drill of every member verifies failover.
fn expect_verified(cx: &Client) {
    let is_fixed = cx.workload.model().has_fixed_peers;
    let is_member = !cx.workload.model().nodes[cx.node].is_leaving;
    for node in (0..node_ids(cx).len()).filter(|node| is_fixed || (is_member && *node == cx.node)) {
        cx.response_implies(has_passed_drill(node), "the node shows failover as verified");
    }
}

async fn view_status(cx: &Client) -> Outcome {
    let (admin, is_fixed) = (cx.admin().await?, cx.workload.model().has_fixed_peers);
    if let Some(session) = admin.console_session() {
        let page = admin.request().send(cx.browse(session, get(PAGE))).await?;
        for (kind, status) in [(Observed, "routed"), (Confirmed, "confirmed")] {
            if page.text.contains(&format!("data-failover=\"{status}\"")) {
                cx.response_implies(has_evidence(kind), format!("the console shows failover as {status}"));
            }
        }
        if page.text.contains("data-failover=\"verified\"") {
            expect_verified(cx);
        }
    }
    if cx.is_http() && admin.token_role().is_none() {
        let route = api_route("GET failover", Value::Null);
        if admin.request().send(admin.send_http(route)).await?["verified"] == true {
            expect_verified(cx);
        }
    }
    let view = cx.request().send(async { Ok(cx.snapshot().view) }).await?;
    // No action changes the issuer URL, so a copy of the state gets another one.
    let mut moved = View::clone(&view);
    Arc::make_mut(&mut moved.config).issuer = "https://moved.example".into();
    if view.is_failover_verified() {
        expect_verified(cx);
    }
    for (node, id) in node_ids(cx).into_iter().enumerate() {
        let Some(id) = id else { continue };
        verify(moved.drill_record(id).is_none(), "a drill applies to another issuer URL")?;
        match view.drill_record(id).and_then(|record| record.gap_ms) {
            Some(_) => cx.response_implies(has_passed_drill(node), "the node shows a passed drill"),
            None => {
                cx.response_implies(!(has_passed_drill(node) & is_fixed.into()), "the node shows no passed drill")
            }
        }
    }
    for kind in [Observed, Confirmed] {
        verify(moved.failover_record(kind).is_none(), "failover evidence applies to another issuer URL")?;
        let Some(record) = view.failover_record(kind) else {
            cx.response_implies(!(has_evidence(kind) & is_fixed.into()), "the node shows no evidence");
            continue;
        };
        cx.response_implies(has_evidence(kind), "the node shows evidence");
        for (node, id) in node_ids(cx).into_iter().enumerate() {
            let covers = id.is_some_and(|id| record.covers(id));
            cx.response_implies(is_covered(kind, node).equals(covers), "the evidence covers other nodes");
        }
    }
    Ok(())
}

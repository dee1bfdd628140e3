//! Samples an expectation on the nodes of a simulated cluster. Most parts are read from the nodes' views. The others
//! require HTTP requests, and are evaluated when all responses have arrived.

use std::sync::{Arc, OnceLock};

use symbolon_core::state::{UsersFileMarker, View};
use symbolon_core::testkit::USER;

use super::{RunState, SimulatedCluster, node_snapshot, phases};
use crate::checks::describe_differences;
use crate::checks::execution::EXPECTATION;
use crate::client::http::Reply;
use crate::observation::{Moment, Observation};
use crate::plan::Expect;
use crate::plan::expect::{AlarmExpectation, Mismatch, describe_agreement, describe_divergence};

/// Receives the response to a request, or the reason why there is none.
pub type ReplySlot = Arc<OnceLock<Result<Reply, String>>>;

/// The requests of one sample to one node.
struct NodeRequests {
    api: Option<ReplySlot>,
    readyz: Option<ReplySlot>,
}

/// The HTTP requests of the current expectation.
#[derive(Default)]
pub(super) struct HttpSample {
    /// The open requests, in the order of the expectation's nodes.
    requests: Vec<NodeRequests>,
    /// The earliest time of the next requests.
    pub next_ms: u64,
    /// The number of samples that have met the expectation.
    pub passed: u64,
}

/// Whether the expectation is met on these nodes. `None` until a sample is complete.
pub(super) fn sample(
    cluster: &mut dyn SimulatedCluster,
    expect: &Expect,
    nodes: &[usize],
) -> Option<Result<(), String>> {
    if !expect.needs_http() {
        return Some(check_views(cluster, expect, nodes));
    }
    if cluster.run().script.sample.requests.is_empty() {
        if cluster.at_ms() < cluster.run().script.sample.next_ms {
            return None;
        }
        // Requests would be wasted, and those to a node that is down could take seconds to fail.
        if let Err(unmet) = check_views(cluster, expect, nodes) {
            return Some(Err(unmet));
        }
        let requests = nodes.iter().map(|node| send_requests(cluster, expect, *node)).collect();
        cluster.run_mut().script.sample.requests = requests;
    }
    let requests = &mut cluster.run_mut().script.sample.requests;
    if requests.iter().flat_map(|node| node.api.iter().chain(&node.readyz)).any(|slot| slot.get().is_none()) {
        return None;
    }
    Some(std::mem::take(requests).iter().zip(nodes).try_for_each(|(requests, node)| {
        check_replies(expect, requests).map_err(|mismatch| mismatch.describe(&cluster.plan().nodes[*node]))
    }))
}

/// Counts an expectation that has been met, and passes the results of its introspections to the invariants.
pub(super) fn record_met(cluster: &mut dyn SimulatedCluster, expect: &Expect, nodes: &[usize]) {
    cluster.run().tally.add_verdicts(EXPECTATION.name, 1);

    let Some(expected) = &expect.token else { return };
    let Some(token) = cluster.run().token(&expected.id).cloned() else { return };
    let Some(caller) = cluster.run().introspecting_client(expected).cloned() else { return };
    for &node in nodes {
        let Some(view) = cluster.view(node) else { continue };
        let Ok(active) = node_snapshot(cluster, node, &view).introspect(&caller, &token) else { continue };
        let observation = match caller.id == token.client || caller.audits {
            true => Observation::Introspected { token: &token, active, view: &view, wall: cluster.now(node).wall },
            false => Observation::IntrospectedUnauthorized { token: &token, active },
        };

        let at_ms = cluster.at_ms();
        let RunState { plan, checks, conditions, .. } = cluster.run_mut();
        checks.observe(Moment { at_ms, node, plan, conditions }, &observation);
    }
}

fn server_alarm(expect: &Expect) -> Option<&AlarmExpectation> {
    expect.alarm.as_ref().filter(|alarm| !alarm.is_in_view())
}

fn send_requests(cluster: &mut dyn SimulatedCluster, expect: &Expect, node: usize) -> NodeRequests {
    let names = &cluster.run().names;
    let path = expect.api.as_ref().map(|api| api.resolve_path(|name| Some(names.client(name)?.id.clone())));
    let api = path.map(|path| match path {
        Ok(path) => cluster.http_get(node, path),
        Err(why) => Arc::new(OnceLock::from(Err(why))),
    });
    NodeRequests { api, readyz: server_alarm(expect).map(|_| cluster.http_get(node, "/readyz".into())) }
}

fn check_replies(expect: &Expect, requests: &NodeRequests) -> Result<(), Mismatch> {
    let reply = |slot: &Option<ReplySlot>| {
        let outcome = slot.as_deref().and_then(OnceLock::get).cloned();
        outcome.transpose().map_err(|why| expect.unchecked(format!("the request failed: {why}")))
    };
    if let Some((alarm, reply)) = server_alarm(expect).zip(reply(&requests.readyz)?) {
        alarm.check_readyz(&reply.body)?;
    }
    if let Some((api, reply)) = expect.api.as_ref().zip(reply(&requests.api)?) {
        api.check(reply.status.as_u16(), &reply.body)?;
    }
    Ok(())
}

/// Checks the parts of an expectation that one view shows.
pub(super) fn check_view(
    cluster: &dyn SimulatedCluster,
    expect: &Expect,
    node: usize,
    view: &View,
) -> Result<(), String> {
    let outcome = match expect.needs_running_node() && cluster.faults(node).is_paused {
        true => Err(expect.unchecked("the process is paused")),
        false => node_snapshot(cluster, node, view).check(expect, cluster.run()),
    };
    outcome.map_err(|unmet| unmet.describe(&cluster.plan().nodes[node]))
}

/// Checks the parts of an expectation that the nodes' views show.
pub(super) fn check_views(cluster: &dyn SimulatedCluster, expect: &Expect, nodes: &[usize]) -> Result<(), String> {
    let names = &cluster.plan().nodes;
    let mut views: Vec<Arc<View>> = Vec::with_capacity(nodes.len());
    for node in nodes {
        let name = &names[*node];
        let view = cluster.view(*node).ok_or_else(|| expect.unchecked("the process is down").describe(name))?;
        check_view(cluster, expect, *node, &view)?;
        views.push(view);
    }
    if expect.converged == Some(false) && views.windows(2).all(|pair| phases::same_state(&pair[0], &pair[1])) {
        return Err(describe_agreement());
    }
    if expect.converged == Some(true)
        && let Some(at) = views.windows(2).position(|pair| !phases::same_state(&pair[0], &pair[1]))
    {
        let parts = Some(describe_differences(&views[at], &views[at + 1])).filter(|parts| !parts.is_empty());
        let parts = parts.unwrap_or_else(|| "signing keys".into());
        let (one, other) = (&names[nodes[at]], &names[nodes[at + 1]]);
        return Err(describe_divergence(&format!("{one} and {other} differ in {parts}")));
    }
    // New nodes import the users file only after synchronizing, so their states can be equal before that.
    let awaits_import =
        |view: &Arc<View>| view.own_recovery_mark().is_none() && view.get::<UsersFileMarker>(USER).is_none();
    if expect.converged == Some(true) && views.len() > 1 && views.iter().all(awaits_import) {
        return Err(describe_divergence("none has imported the users file"));
    }
    Ok(())
}

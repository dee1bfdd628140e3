//! The routes that list known and pinned nodes, and that pin a node by hand.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_api::nodes::{self, KnownNode, NodeList};
use symbolon_api::readiness::Condition;
use symbolon_api::status::{ClusterStatus, NodeStatus};
use symbolon_core::admin::PinPeer;
use symbolon_core::admission;
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{Membership, View};

use super::apply_change;
use super::recovery::PeerIntroducer;
use super::routing::Routes;
use crate::admin::issuer_url;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, WaitParams};
use crate::middleware::reply::to_json;
use crate::ops;
use crate::ops::peers::{Peer, peer_info};
use crate::peer::gossip;

/// The status waits this long for the gossip counters of the replica, and leaves them out if they take longer.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/nodes")
        .get(list, Requirement::VIEW, |op| op.summary("Lists the nodes of the cluster.").returns::<NodeList>(200))
        .at("/api/admin/status")
        .get(status, Requirement::VIEW, |op| {
            op.summary("Returns the status of this node and its peers, as seen by this node.")
                .returns::<ClusterStatus>(200)
        })
        .at("/api/admin/nodes/seed")
        .post(pin_peer, Requirement::NODES, |op| {
            op.summary("Pins a peer's public keys manually, using the response from its `/api/gossip/kem-info`.")
                .body::<nodes::Peer>(json!({
                    "node_id": "…", "kem_public_key_der": "…", "gossip_signing_pub_key_der": "…",
                    "address": "https://…",
                }))
                .empty_or_receipt()
        })
}

async fn list(State(app): State<Arc<App>>, _: Admin) -> Response {
    let view = app.handle.view();
    let known = view.nodes.values().map(|record| KnownNode {
        node_id: record.node.to_string(),
        name: Some(record.name.to_string()),
        address: record.address.to_string(),
        incarnation: Some(record.incarnation.0.to_string()),
        pinned: view.pinned.contains_key(&record.node),
        is_self: record.node == view.identity.node,
    });
    let only_pinned = view.pinned.values().filter(|peer| !view.nodes.contains_key(&peer.node));
    let only_pinned = only_pinned.map(|peer| KnownNode {
        node_id: peer.node.to_string(),
        name: None,
        address: peer.address.to_string(),
        incarnation: None,
        pinned: true,
        is_self: false,
    });
    to_json(NodeList { nodes: known.chain(only_pinned).collect() }).into_response()
}

/// Reports the status of this node, and its view of the other nodes.
async fn status(State(app): State<Arc<App>>, _: Admin) -> Response {
    let redundancy = ops::redundancy::Redundancy::survey(&app).await;

    // While the store is down, no replica can report. Operators need the status just then, so do not wait for one.
    let stats = match app.handle.is_down() {
        true => None,
        false => tokio::time::timeout(REPORT_TIMEOUT, app.handle.gossip_stats()).await.ok().flatten(),
    };
    let view = app.handle.view();
    let (own, issuer_node) = (view.identity.node, issuer_url::sole_issuer_node(&view));
    let ids: BTreeSet<NodeId> = view.nodes.keys().chain(view.pinned.keys()).chain([&own]).copied().collect();
    let nodes = ids
        .into_iter()
        .filter(|id| admission::is_listed(&view, *id, app.now()))
        .map(|id| {
            let (record, pinned) = (view.nodes.get(&id), view.pinned.get(&id));
            let address = record.map(|record| &*record.address).or_else(|| pinned.map(|peer| &*peer.address));
            NodeStatus {
                node_id: id.to_string(),
                name: record.map_or_else(|| id.to_string(), |record| record.name.to_string()),
                address: address.unwrap_or(&view.config.address).to_owned(),
                is_self: id == own,
                owns_issuer: Some(issuer_node == Some(id)),
                status: admission::membership_status(&view, id).name().to_owned(),
                ready: (id == own).then(|| ops::readiness(&app)),
                peer: stats.as_ref().and_then(|stats| stats.peers.get(&id)).map(gossip::peer_status),
            }
        })
        .collect();
    let (now, issuer) = (app.now().0 as f64 / 1e3, Some(view.config.issuer.clone()));
    to_json(ClusterStatus {
        now,
        issuer,
        last_backup: ops::backups::last_backup_time(&app).map(|created| created.seconds()),
        nodes,
        alarm_details: ops::alarm_details(&app, &view)
            .into_iter()
            .map(|(name, message)| Condition { name: name.to_owned(), detail: message.text })
            .collect(),
        warnings: [
            crate::settings::report::cluster_warnings(&view),
            ops::provider_admission::warnings(&app, &view),
            ops::conflicts::conflict_warnings(&view),
            role_warnings(&view),
            symbolon_recipes::role_claims::shared_claim_warnings(&view),
            redundancy.warnings(view.backup_schedule().is_some()),
            super::names::warnings(&view),
            super::duplicates::warnings(&view),
            super::site_hosts::warnings(&view),
            Vec::from_iter(app.gateway_warning()),
        ]
        .concat(),
        name_conflicts: super::names::conflicts(&view),
    })
    .into_response()
}

/// Warnings about roles that are not in effect.
fn role_warnings(view: &View) -> Vec<Condition> {
    let groups = [view.admin_group(), view.helper_group()];
    let users: BTreeSet<&str> =
        view.memberships_in(&groups).filter_map(Membership::parse).map(|(user, _)| user).collect();
    let describe = |user| Condition {
        name: "role_withheld".into(),
        detail: format!("exposed credentials withhold the role of {user}: run `symbolon user reset` on a node"),
    };
    let mut warnings = Vec::from_iter(users.into_iter().filter(|user| view.has_withheld_role(user)).map(describe));
    if view.lesser_role_may_read_mail() {
        let detail = "a restricted API token changed the mail settings, so emailed links set exposed credentials: \
                      run `symbolon settings remove mail`, and enter the settings again";
        warnings.push(Condition { name: "mail_exposed".into(), detail: detail.into() });
    }
    if view.is_chosen_admin_group_vacant() {
        let detail = "no member of the administrator group can act as an administrator: run \
                      `symbolon group add-member` on a node's host";
        warnings.push(Condition { name: "no_administrator".into(), detail: detail.into() });
    }
    warnings
}

async fn pin_peer(
    State(app): State<Arc<App>>,
    PeerIntroducer(admin): PeerIntroducer,
    Params(wait): Params<WaitParams>,
    Json(peer): Json<Peer>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, PinPeer(peer_info(peer)?), &wait).await
}

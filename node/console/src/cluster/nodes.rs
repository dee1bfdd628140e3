//! The pages about nodes: their counters, inviting a node, and how to expel one. No page asks for the cluster key.

use std::sync::Arc;

use askama::Template;
use axum::extract::{Path, RawQuery};
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::admin::{Invite, RevokeNodeInvitation, node_invitations};
use symbolon_core::admission;
use symbolon_core::config::INVITATION_TTL;
use symbolon_core::state::{InvitationStatus, NodeRecord, View};
use symbolon_core::time::Wall;
use symbolon_http::admin::issuer_url;
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::WaitParams;
use symbolon_http::node_name::{member_at_same_address, name_or_id};
use symbolon_http::ops::redundancy::Redundancy;
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::pages::problem::problem_page;
use symbolon_http::pages::response::{reject_form, render};
use symbolon_http::peer::join;
use symbolon_http::setup::deployment::{InstallMethod, same_machine_join_command};
use symbolon_http::setup::own_address::shares_issuer_host;
use symbolon_recipes::key_cache::{CachingApp, caching_apps};

use super::failover_status::FailoverStatus;
use super::history::NodeSample;
use super::render::NodeRow;
use super::routing_advice::{loopback_notice, unused_port};
use super::status::{self, StatusBadge};
use super::{format_time, probes};
use crate::cluster::ClusterMonitor;
use crate::frame::{Frame, MenuItem};
use crate::replication_status::{self, ReplicationStatus};
use crate::routing::{Requirement, Routes, get, post};
use crate::{Console, query_param};

/// The lowest port that is proposed for another node on this machine.
const FIRST_EXTRA_NODE_PORT: u16 = 8444;

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/nodes", get(list, Requirement::VIEW))
        .route(
            "/ui/nodes/invite",
            get(show_invite, Requirement::VIEW).post(invite, Requirement::CHANGE.with_fresh_sign_in()),
        )
        .route("/ui/nodes/invitations/{id}/revoke", post(revoke, Requirement::CHANGE))
        .route("/ui/nodes/{id}/expel", get(expel, Requirement::VIEW))
}

#[derive(Template)]
#[template(path = "console/nodes.html")]
struct NodesPage {
    frame: Frame,
    /// The node whose view the page shows, and the time of the sample.
    seen: String,
    nodes: Vec<NodeCounters>,
    former: Vec<FormerMember>,
    /// The notes about unreachable nodes and reported problems, as HTML.
    advice: String,
    /// The only node to which the issuer URL leads.
    issuer_node: Option<Arc<str>>,
    ca_key_warning: Option<SafeHtml<'static>>,
    failover: FailoverStatus,
    invitations: Vec<OpenInvitation>,
    /// The members that joined with an invitation while another node revoked it.
    joined_despite_revocation: Vec<Arc<str>>,
}

/// An invitation that can still be used.
struct OpenInvitation {
    id: String,
    inviter: Arc<str>,
    expires: SafeHtml<'static>,
}

/// A node with its gossip counters.
struct NodeCounters {
    id: String,
    address: Arc<str>,
    /// The member that has taken over the address of this unreachable node.
    replaced_by: Option<Arc<str>>,
    row: NodeRow,
    /// The traffic sent to the node and received from it.
    traffic: String,
    refused: u64,
}

/// A node that recently left or was expelled, and is no longer a peer.
struct FormerMember {
    name: Arc<str>,
    address: Arc<str>,
    status: StatusBadge,
}

#[derive(Template)]
#[template(path = "console/node-invite.html")]
struct InvitePage {
    frame: Frame,
    /// Whether this node has a cluster key, which is required to invite nodes.
    has_key: bool,
    /// Whether the administrator claimed that this node now has the cluster key.
    is_told: bool,
    /// The warning that other machines cannot reach this node.
    only_here: Option<SafeHtml<'static>>,
    /// The only node to which the issuer URL leads.
    issuer_node: Option<Arc<str>>,
    /// The commands that give this node its own address, if it has the issuer's host name.
    set_address: Option<String>,
    /// The command that gives this node a cluster key.
    command: String,
    /// The expiry of a new invitation, and the commands that use it. They are shown only once.
    made: Option<(SafeHtml<'static>, Vec<JoinCommand>)>,
    /// The replication status of a new invitation; `None` if there are no other nodes.
    held: Option<ReplicationStatus>,
    caching_apps: Vec<CachingApp>,
    problem: String,
}

/// One way to start a new node.
struct JoinCommand {
    label: SafeHtml<'static>,
    command: String,
}

#[derive(Template)]
#[template(path = "console/node-expel.html")]
struct ExpelPage {
    frame: Frame,
    name: Arc<str>,
    /// The command that expels the node: by name, or by id if another node has the same name.
    command: String,
    lag: usize,
    /// Another reachable member that has the node's address.
    shares_address_with: Option<Arc<str>>,
}

async fn list(console: Console, RawQuery(query): RawQuery) -> Response {
    let (redundancy, ()) = tokio::join!(Redundancy::survey(&console.app), probes::refresh_and_wait(&console.app));
    let (app, view) = (&console.app, console.view());
    let caption = app.component::<ClusterMonitor>().with_overview(app, &app.text, |overview| {
        let is_reachable = |id| overview.sample.nodes.iter().any(|node| node.id == id && !node.is_unreachable);
        let counters = |node: &NodeSample| {
            let peer = node.peer.as_ref();
            NodeCounters {
                id: node.id.to_string(),
                address: node.address.clone(),
                replaced_by: member_at_same_address(&view, node.id)
                    .filter(|other| node.is_unreachable && is_reachable(*other))
                    .map(|other| name_or_id(&view, other)),
                row: overview.node_row(node),
                traffic: peer
                    .map(|peer| {
                        [peer.bytes_out, peer.bytes_in].map(|bytes| format_bytes(&app.text, bytes)).join(", ")
                    })
                    .unwrap_or_default(),
                refused: peer.map_or(0, |peer| peer.rejects.values().sum()),
            }
        };
        (overview.sample_caption().to_string(), overview.sample.nodes.iter().map(counters).collect())
    });
    let (caption, nodes): (String, Vec<NodeCounters>) = caption.unwrap_or_default();
    let former = former_members(&view, &app.text, &nodes, app.now());
    let advice = app.component::<ClusterMonitor>().render_latest(app, &app.text).fragment_html("advice").to_owned();
    let (mut invitations, mut joined_despite_revocation) = (Vec::new(), Vec::new());
    for invitation in node_invitations(&view, app.now(), &app.crypto) {
        if invitation.status == InvitationStatus::Open {
            let (inviter, expires) =
                (name_or_id(&view, invitation.inviter), format_time(&app.text, invitation.expires));
            invitations.push(OpenInvitation { id: invitation.id, inviter, expires });
        } else if invitation.status == InvitationStatus::Revoked {
            let members = invitation.joined.into_iter().filter(|node| view.roster.is_member(*node));
            joined_despite_revocation.extend(members.map(|node| name_or_id(&view, node)));
        }
    }
    let frame = console.frame(MenuItem::Nodes, &query.unwrap_or_default());
    let issuer_node = issuer_url::single_point_of_failure(&view);
    render(&NodesPage {
        frame,
        seen: caption,
        nodes,
        former,
        advice,
        issuer_node,
        ca_key_warning: super::overview::ca_key_warning(&redundancy, &app.text),
        failover: FailoverStatus::new(&console, &view),
        invitations,
        joined_despite_revocation,
    })
}

async fn revoke(console: Console, Path(id): Path<String>) -> Response {
    match console.apply_change(RevokeNodeInvitation { id }, &WaitParams::default().or_brief_wait()).await {
        Ok(((), receipt)) => console.redirect_with_notice("/ui/nodes", "invitation-revoked", &receipt),
        Err(error) => error.into_response(),
    }
}

/// The former members that `symbolon status` also lists, except those that are already `shown`.
fn former_members(view: &View, text: &Texts, shown: &[NodeCounters], now: Wall) -> Vec<FormerMember> {
    let former = |record: &Arc<NodeRecord>| {
        let health = status::for_former_member(admission::membership_status(view, record.node))?;
        let id = record.node.to_string();
        let is_listed = admission::is_listed(view, record.node, now) && shown.iter().all(|node| node.id != id);
        is_listed.then(|| FormerMember {
            name: name_or_id(view, record.node),
            address: record.address.clone(),
            status: StatusBadge::new(text, health),
        })
    };
    view.nodes.values().filter_map(former).collect()
}

/// Formats a byte count in kB, MB or GB.
fn format_bytes(text: &Texts, bytes: u64) -> String {
    match bytes {
        0..1_000_000 => format!("{} kB", text.format_number(bytes as f64 / 1e3, 0)),
        1_000_000..1_000_000_000 => format!("{} MB", text.format_number(bytes as f64 / 1e6, 1)),
        _ => format!("{} GB", text.format_number(bytes as f64 / 1e9, 1)),
    }
}

async fn show_invite(console: Console, RawQuery(query): RawQuery) -> Result<Response, Response> {
    let has_key = console.view().roster.key().is_some();
    if has_key {
        console.require_recent_sign_in()?;
    }
    let claims_key = query.is_some_and(|query| query_param(&query, "kept").is_some());
    Ok(render(&InvitePage { is_told: claims_key, ..invite_page(&console, has_key) }))
}

fn invite_page(console: &Console, has_key: bool) -> InvitePage {
    let command = console.app.branding.home.command(&["node", "create-key"]);
    let view = console.view();
    let issuer = &view.config.issuer;
    let needs_address = issuer_url::has_real_host(issuer) && shares_issuer_host(&view.config.address, issuer);

    InvitePage {
        frame: console.frame(MenuItem::Nodes, ""),
        has_key,
        is_told: false,
        only_here: loopback_notice(&view, &console.app.text),
        set_address: needs_address.then(|| console.app.branding.home.set_address_commands()),
        issuer_node: issuer_url::sole_issuer_node(&view).map(|node| name_or_id(&view, node)),
        command,
        made: None,
        held: None,
        caching_apps: caching_apps(&view),
        problem: String::new(),
    }
}

/// The commands that can work, the most likely first. An invitation with a loopback address works only on this machine.
fn join_commands(console: &Console, invitation: &str) -> Vec<JoinCommand> {
    let (view, text) = (console.view(), &console.app.text.nodes);
    let is_loopback = is_loopback(&view.config.address);
    let methods = console.app.branding.home.install_methods().into_iter().filter(|_| !is_loopback);
    let remote = methods.map(|method| {
        let label = match method {
            InstallMethod::Package => text.by_package(),
            InstallMethod::Compose => text.by_compose(),
            InstallMethod::Program => text.by_program(),
        };
        JoinCommand { label: label.into_owned(), command: method.join_commands(invitation) }
    });
    // Former members count too, because their directories may still exist.
    let is_unused = |name: &String| view.nodes.values().all(|node| *node.name != **name);
    let name = (2..u32::MAX).map(|number| format!("n{number}")).find(is_unused).unwrap_or_default();
    let port = unused_port(&view, FIRST_EXTRA_NODE_PORT);
    let command = same_machine_join_command(&name, port, is_loopback, invitation);
    remote.chain([JoinCommand { label: text.by_same_machine().into_owned(), command }]).collect()
}

/// Creates an invitation in the same way as `symbolon node invite`.
async fn invite(console: Console) -> Result<Response, Response> {
    let page = invite_page(&console, true);
    Ok(match console.apply_change(Invite, &WaitParams::default().or_brief_wait()).await {
        Ok((invitation, receipt)) => {
            let until: Wall = console.app.now().after(INVITATION_TTL);
            let invitation = join::encode_invitation(&console.app, &invitation);
            let commands = join_commands(&console, &invitation);
            let replication = page.frame.has_peers.then(|| {
                ReplicationStatus::from_url_param(
                    &console.view(),
                    &replication_status::encode_pending_nodes(&console.view(), &receipt),
                )
            });
            render(&InvitePage {
                made: Some((format_time(&console.app.text, until), commands)),
                held: replication,
                // Following the warning's link would lose the invitation, and the next page covers that step.
                issuer_node: None,
                set_address: None,
                ..page
            })
        }
        Err(error) => reject_form(&InvitePage { problem: error.message, ..page }).into_response(),
    })
}

async fn expel(console: Console, Path(id): Path<String>) -> Response {
    let (app, view) = (&console.app, console.view());
    let own = view.identity.node;
    let found = view.nodes.values().find(|record| record.node.to_string() == id && record.node != own);
    let Some(found) = found else {
        let text = &app.text.problem;
        return problem_page(
            app,
            StatusCode::NOT_FOUND,
            text.no_page(),
            text.no_page_lead(app.site().url_for("/ui/nodes")),
        );
    };
    let is_unique = view.nodes.values().filter(|record| record.name == found.name).count() == 1;
    let lag = app.component::<ClusterMonitor>().with_overview(app, &app.text, |overview| {
        let node = overview.sample.nodes.iter().find(|node| node.id == found.node);
        node.and_then(|node| node.peer.as_ref()).map_or(0, |peer| peer.lag_changes())
    });
    let is_unreachable = |id| {
        let is_down = |node: &NodeSample| node.id == id && node.is_unreachable;
        app.component::<ClusterMonitor>()
            .with_overview(app, &app.text, |overview| overview.sample.nodes.iter().any(is_down))
            == Some(true)
    };
    let successor = member_at_same_address(&view, found.node).filter(|other| !is_unreachable(*other));
    let node_arg = if is_unique { &*found.name } else { &*id };
    render(&ExpelPage {
        frame: console.frame(MenuItem::Nodes, ""),
        command: app.branding.home.command(&["node", "expel", node_arg]),
        name: name_or_id(&view, found.node),
        lag: lag.unwrap_or_default() as usize,
        shares_address_with: successor.map(|other| name_or_id(&view, other)),
    })
}

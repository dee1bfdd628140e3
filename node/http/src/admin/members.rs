//! The members of the cluster: inviting, listing and leaving, and the signed statements about who is a member.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};
use symbolon_api::members::{
    Founding, KeyReplacementResult, LeaveResult, ListedNodeInvitation, Member, MemberList, NodeInvitation,
    NodeInvitationList, Statements,
};
use symbolon_core::admin::{
    FoundCluster, Invite, KeyReplacement, Leave, LeaveOutcome, ListedInvitation, ReplaceClusterKey,
    RevokeNodeInvitation, SubmitStatements, node_invitations,
};
use symbolon_core::admission;
use symbolon_core::config::Config;
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Message;
use symbolon_core::request::{Actor, Context, Decision, Receipt, WorkResults};
use symbolon_core::state::{RejectedInvitee, Statement, StatementKind};

use super::routing::{Routes, describe_action};
use super::{apply_change, receipt_response, with_receipt};
use crate::app::App;
use crate::commit::requirement::Requirement;
use crate::commit::{Admin, commit_change};
use crate::middleware::error::ApiError;
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::to_json;
use crate::node_name::name_or_id;
use crate::peer::join;

pub(super) fn routes() -> Routes {
    Routes::new()
        .at("/api/admin/members")
        .get(list, Requirement::VIEW, |op| {
            op.summary("Lists the cluster's members and their inviters, and the nodes that left or were expelled.")
                .returns::<MemberList>(200)
        })
        .at("/api/admin/members/found")
        .post(set_cluster_key, Requirement::NO_API_TOKEN, |op| {
            op.summary(
                "Sets the cluster key of a standalone node. Available only to `symbolon node invite` on the \
                 node's host.",
            )
            .body::<Founding>(json!({ "statement": "" }))
            .errors(&[409])
            .responds_empty(&[204])
        })
        .at("/api/admin/members/key")
        .put(replace_cluster_key, Requirement::NO_API_TOKEN, |op| {
            op.summary(
                "Replaces the cluster key that this node trusts. Available only to `symbolon node rotate-key` on the \
                 node's host.",
            )
            .body::<Statements>(json!({ "statements": [] }))
            .returns::<KeyReplacementResult>(200)
        })
        .at("/api/admin/members/invite")
        .post(invite, Requirement::NODES, |op| {
            op.summary("Creates a single-use invitation for a node, valid for one hour.")
                .with_write_concern()
                .returns::<NodeInvitation>(201)
        })
        .at("/api/admin/members/invitations")
        .get(list_invitations, Requirement::VIEW, |op| {
            op.summary("Lists the node invitations that have not expired.").returns::<NodeInvitationList>(200)
        })
        .at("/api/admin/members/invitations/{id}")
        .delete(
            revoke_invitation,
            Requirement::NODES,
            describe_action("Revokes a node invitation that has not been used."),
        )
        .at("/api/admin/members/leave")
        .post(leave, Requirement::NODES, |op| {
            op.summary("Permanently removes this node from the cluster.")
                .with_write_concern()
                .returns::<LeaveResult>(200)
        })
        .at("/api/admin/members/statements")
        .post(add_statements, Requirement::NODES, |op| {
            op.summary("Adds membership statements signed with the cluster key.")
                .body::<Statements>(json!({ "statements": [] }))
                .empty_or_receipt()
        })
}

/// Sets the first cluster key of a node. That key controls membership, so only the operator on the node's host may
/// set it. The CLI command also writes the key to the node's cluster file.
async fn set_cluster_key(
    State(app): State<Arc<App>>,
    admin: Admin,
    Json(Founding { statement }): Json<Founding>,
) -> Result<Response, ApiError> {
    if admin.0 != Actor::Operator {
        let message = "the cluster key can only be created on the node's host: run `symbolon node invite` there";
        return Err(ApiError::new(403, "not_the_operator", message));
    }
    let signed = URL_SAFE_NO_PAD.decode(statement).ok().and_then(|bytes| Statement::from_bytes(&bytes));
    let signed =
        signed.ok_or_else(|| ApiError::new(400, "invalid", "statement: must be a signed statement in base64url"))?;
    let encoded = vec![signed.to_bytes()];
    let (key, _) = commit_change(&app, admin, FoundCluster(signed), &WaitParams::default()).await?;
    let mut is_first = false;
    let with_key = |config: &Config| {
        // Concurrent requests can all pass the core's check, so the configuration update decides which key is kept.
        is_first = config.cluster_key.is_none();
        let cluster_key = config.cluster_key.clone().or(Some((key, encoded)));
        Config { cluster_key, ..config.clone() }
    };
    app.handle.reconfigure(with_key).await;
    match is_first {
        true => Ok(StatusCode::NO_CONTENT.into_response()),
        false => Err(ApiError::new(409, "exists", "another command has just created the cluster key: try again")),
    }
}

/// Replaces the cluster key. An administrator may not, because the thief of the key could be one.
async fn replace_cluster_key(
    State(app): State<Arc<App>>,
    admin: Admin,
    Json(statements): Json<Statements>,
) -> Result<axum::Json<Value>, ApiError> {
    if admin.0 != Actor::Operator {
        let message = Message::new(
            "cluster_key_replacement_requires_operator",
            "the cluster key can only be replaced on the node's host: run `symbolon node rotate-key` there",
            &[],
        );
        return Err(ApiError::with_message(403, "not_the_operator", message));
    }

    // The operator continues on another member, which needs the new key's statements.
    let wait = WaitParams::default().or_brief_wait();
    let (outcome, _) = commit_change(&app, admin, ReplaceClusterKey(decode_statements(&statements)?), &wait).await?;
    let undecided = match outcome {
        KeyReplacement::Replaced => Vec::new(),
        KeyReplacement::Undecided(nodes) => nodes.iter().map(ToString::to_string).collect(),
    };
    Ok(to_json(KeyReplacementResult { undecided }))
}

/// Makes an invitation: the string with which a new node is started.
async fn invite(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    // The new node may present its invitation to any member, so wait briefly until the others have received it.
    let (invitation, receipt) = commit_change(&app, admin, Invite, &wait.or_brief_wait()).await?;
    let created = NodeInvitation {
        invitation: join::encode_invitation(&app, &invitation),
        id: Some(invitation.id(&app.crypto)),
    };
    Ok((StatusCode::CREATED, with_requested_receipt(created, &receipt, &wait)).into_response())
}

async fn list_invitations(State(app): State<Arc<App>>, _: Admin) -> axum::Json<Value> {
    let view = app.handle.view();
    let name = |node: NodeId| name_or_id(&view, node).to_string();
    let render = |ListedInvitation { id, inviter, expires, status, joined }| ListedNodeInvitation {
        id,
        created_on: name(inviter),
        expires: expires.seconds(),
        status: status.name().to_owned(),
        joined: joined.into_iter().map(name).collect(),
    };
    let invitations = node_invitations(&view, app.now(), &app.crypto).into_iter().map(render).collect();
    to_json(NodeInvitationList { invitations })
}

async fn revoke_invitation(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(id): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    // The new node contacts the inviting member, which may be another one, so wait briefly for the reachable peers.
    let ((), receipt) = commit_change(&app, admin, RevokeNodeInvitation { id }, &wait.or_brief_wait()).await?;
    Ok(receipt_response(&receipt, &wait, None))
}

async fn list(State(app): State<Arc<App>>, _: Admin) -> axum::Json<Value> {
    let view = app.handle.view();
    let roster = &view.roster;
    let name =
        |node: NodeId| view.nodes.get(&node).map_or_else(|| node.to_string(), |record| record.name.to_string());
    let admissions = |node: NodeId| {
        roster.statements().filter(move |signed| signed.word == StatementKind::Admit && signed.subject() == node)
    };
    let inviters = |node: NodeId| {
        let author = |signed: &Statement| match roster.key().and_then(|key| signed.author(key)) {
            Some(author) => name(author),
            None => "cluster key".to_owned(),
        };
        admissions(node).map(author).collect::<BTreeSet<_>>()
    };
    let own = view.identity.node;
    let with_other_key: BTreeSet<NodeId> = view.members_with_other_cluster_key().collect();
    let member = |node: NodeId| Member {
        node_id: node.to_string(),
        name: name(node),
        address: view.nodes.get(&node).map(|record| record.address.to_string()),
        is_self: node == own,
        member: roster.is_member(node),
        status: admission::membership_status(&view, node).name().to_owned(),
        listed: Some(admission::is_listed(&view, node, app.now())),
        brought_in_by: inviters(node),
        by_cluster_key: roster.is_admitted_by_cluster_key(node),
        has_other_cluster_key: with_other_key.contains(&node),
        admitted_at_ms: admissions(node).map(|signed| signed.made.0).max(),
    };
    let removals = roster.cluster_key_statements().filter(|(_, signed)| signed.word == StatementKind::Remove);
    let expelled_ids: BTreeSet<NodeId> = removals.map(|(_, signed)| signed.subject()).collect();
    let expelled: Vec<_> = expelled_ids.into_iter().map(member).collect();
    let rejected = |invitee: &RejectedInvitee| Member {
        name: invitee.name.to_string(),
        address: Some(invitee.address.to_string()),
        brought_in_by: invitee.inviters.iter().copied().map(name).collect(),
        ..member(invitee.node)
    };
    to_json(MemberList {
        cluster_key: roster.key().map(|key| URL_SAFE_NO_PAD.encode(key)),
        members: roster.members().chain(roster.orphaned()).map(member).collect(),
        left: roster.departed_nodes().map(member).collect(),
        expelled,
        rejected: view.readiness.rejected_invitees.iter().map(rejected).collect(),
        statement_time_ms: Some(app.now().max(roster.last_reset()).0),
    })
}

/// Whether the node would leave now.
fn can_leave(app: &App) -> bool {
    let view = app.handle.view();
    let on = Context::new(&view, WorkResults::none(), app.clock.now(), &app.crypto);
    matches!(Leave.evaluate(&on), Ok((LeaveOutcome::Left, _)))
}

async fn leave(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    // Peers accept nothing from a node that has left, so its audit log goes first.
    let audit_log = if can_leave(&app) { Some(app.hand_over_audit_log(&admin.0).await.to_owned()) } else { None };
    let (departure, receipt) = match audit_log.as_deref() {
        Some("in_progress") => (
            LeaveOutcome::Waits(Vec::new()),
            Receipt { peers: app.members.other_members().len(), ..Receipt::default() },
        ),
        _ => commit_change(&app, admin, Leave, &wait.or_brief_wait()).await?,
    };
    let ids = |nodes: &[NodeId]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>();
    let (state, dependents) = match &departure {
        LeaveOutcome::Left => ("left", None),
        LeaveOutcome::Waits(nodes) => ("waits", Some(ids(nodes))),
        LeaveOutcome::NeedsKey(nodes) => ("needs_key", Some(ids(nodes))),
    };
    Ok(with_requested_receipt(
        LeaveResult { state: state.to_owned(), resting_on_it: dependents, audit_log },
        &receipt,
        &wait,
    ))
}

/// Responds with a result, and with its receipt if the request has the `wait` parameter.
fn with_requested_receipt(result: impl Serialize, receipt: &Receipt, wait: &WaitParams) -> Response {
    if wait.wants_receipt() { with_receipt(result, receipt) } else { to_json(result).into_response() }
}

async fn add_statements(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(statements): Json<Statements>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SubmitStatements(decode_statements(&statements)?), &wait).await
}

fn decode_statements(Statements { statements }: &Statements) -> Result<Vec<Statement>, ApiError> {
    let read = |text: &String| Statement::from_bytes(&URL_SAFE_NO_PAD.decode(text).ok()?);
    let statements: Option<Vec<Statement>> = statements.iter().map(read).collect();
    statements
        .ok_or_else(|| ApiError::new(400, "invalid", "statements: must be a list of signed statements in base64url"))
}

//! Workload operations on the whole cluster: its keys, node invitations, and cluster-wide revocation.

use symbolon_core::admin::*;
use symbolon_core::replica::{Fact, IdentityKeys};
use symbolon_core::testkit;

use super::admin::{Admin, Response};
use super::oauth::{ACCESS_TOKEN, token_kid};
use super::*;
use crate::client::jwt::base64url;
use crate::client::read_invitation;
use crate::observation::{Moment, Observation, RecoveryStep};
use crate::workload::model::Model;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("end-everything", 1, "CALLER revokes all sessions in the cluster", |cx| {
        Box::pin(revoke_everything(cx))
    }),
    operation("rotate-key", 1, "CALLER rotates a key", |cx| Box::pin(rotate_key(cx))),
    operation("withdraw-key", 1, "CALLER withdraws a signing key", |cx| Box::pin(withdraw_key(cx)))
        .after(&["authorize"]),
    operation("invite-node", 2, "CALLER invites a node", |cx| Box::pin(invite_node(cx))).routine(),
    operation("revoke-node-invitation", 1, "CALLER revokes a node invitation", |cx| Box::pin(revoke_invitation(cx)))
        .after(&["invite-node"]),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("rotate-signing-key", 0, "CALLER rotates the signing key", |cx| {
        Box::pin(async { rotate_signing_key(&cx.admin().await?).await })
    })];

/// Its details are the invitation and the node that created it, which is the only one to accept it.
static NODE_INVITATION: CredentialType =
    CredentialType::new("node invitation", CredentialKind::NodeInvitation, |cx, it| {
        Box::pin(join_cluster(cx, it.details()))
    })
    .probe_only();

fn database_scope() -> RevocationScope {
    RevocationScope("the database".to_owned())
}

/// Declares the effects of the recovery commands, which the fault schedule runs.
pub(in crate::workload) fn observe_recovery(model: &mut Model, moment: Moment<'_>, observation: &Observation<'_>) {
    let is_alone = || model.nodes[moment.node].view.as_ref().is_some_and(|view| view.pinned.is_empty());
    match observation {
        Observation::Recovery(RecoveryStep::Accepting | RecoveryStep::AcceptingClock) => {}
        Observation::Recovery(RecoveryStep::Restored) if is_alone() => {}
        Observation::Noted(
            Fact::Changed { request: "accept_database", .. } | Fact::RestoredFromBackup { is_alone: true, .. },
        ) => {
            return model.confirm_command(moment);
        }
        _ => return,
    }
    model.begin_command("the operator recovers the node", moment, [cluster_scope(), database_scope()]);
}

async fn revoke_everything(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    admin.request().revokes([cluster_scope()]).send(admin.change(RevokeEverything)).await
}

/// A rotation revokes nothing.
async fn rotate_key(cx: &Client) -> Outcome {
    let (admin, key) = (cx.admin().await?, cx.snapshot().crypto.bytes::<32>());
    if cx.one_in(2) {
        cx.retitle("CALLER rotates the signing key");
        return rotate_signing_key(&admin).await;
    }
    cx.retitle("CALLER rotates the wrapping key");
    let route = api_route("PUT keys/wrapping", json!({ "key": base64url(*key) }));
    admin.request().send(admin.send_change(SetWrappingKey { key }, route)).await
}

async fn rotate_signing_key(admin: &Admin<'_>) -> Outcome {
    admin.request().send(admin.change(RotateSigningKey)).await
}

async fn withdraw_key(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    withdraw_signing_key(&admin, token_kid(&cx.pick_of_type(&ACCESS_TOKEN)?.secret)).await
}

pub(super) async fn withdraw_signing_key(admin: &Admin<'_>, kid: String) -> Outcome {
    let form = ConsoleForm::page(format!("advanced/keys/{kid}/withdraw"));
    let request = admin.request().revokes([signing_key(&kid)]).may_revoke([procedure_tokens()]);
    request.send(admin.change_or_submit(WithdrawSigningKey { kid }, form)).await
}

async fn invite_node(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let invitation =
        match admin.request().send(admin.call(|_| Invite, api_route("POST members/invite", Value::Null))).await? {
            Response::Core(invitation) => Some(invitation),
            Response::Http(created) => {
                read_invitation(&string_field(&created, "invitation")?).map(|(_, invitation)| invitation)
            }
        };
    let invitation = invitation.ok_or_else(|| OperationError::Malformed("the invitation cannot be read".into()))?;
    let credential =
        NODE_INVITATION.issued_to("", invitation.id(&cx.snapshot().crypto)).with_details((invitation, cx.node));
    let credential = credential.revoked_with([database_scope()]).revoked_with(admin.user().map(delegations));
    let credential = credential.revoked_with(admin.user().map(recovery));
    cx.record_issued(credential.revoked_with(admin.invitation_scopes()).with_lifetime(HOUR_S));
    Ok(())
}

async fn join_cluster(cx: &Client, (invitation, inviter): &(Invitation, usize)) -> Outcome {
    if *inviter != cx.node {
        return Err(OperationError::Inconclusive("another node created the invitation".into()));
    }
    let node = cx.snapshot();
    let (key, newcomer) = (invitation.key(&node.crypto), IdentityKeys::generate(&node.crypto));
    let mut node = testkit::peer_info(&newcomer, &testkit::config(&node.view.config.cluster, "newcomer", "https"));
    node.terms.inviter = Some(invitation.fingerprint);
    let (by_invitation, by_newcomer) = (key.sign(&join_message(&node)), newcomer.signer().sign(&join_message(&node)));
    cx.try_execute(Join { node, invitation: key.public(), by_invitation, by_newcomer }).await
}

async fn revoke_invitation(cx: &Client) -> Outcome {
    let (admin, invitation) = (cx.admin().await?, cx.pick_of_type(&NODE_INVITATION)?);
    let (id, request) = (invitation.secret.clone(), admin.request().revokes([invitation.scope()]));
    request.send(admin.change(RevokeNodeInvitation { id })).await
}

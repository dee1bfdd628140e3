//! Actions that create, revoke and redeem node invitations.

use anyhow::{Context, Result, bail};
use hyper::Method;
use serde_json::Value;
use symbolon_core::admin::{self, join_message};
use symbolon_core::request::{self, Decision, DecisionResult, Refusal};
use symbolon_core::state::PinnedPeer;
use symbolon_core::testkit;

use super::{Action, ActionDefinition};
use crate::client::{
    AdminRequest, Admission, Applicant, Call, CallResult, NodeInvitation, ReplicaClient, join_cluster,
};
use crate::plan::action::{InviteNode, Join, RevokeNodeInvitation};
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

const SIMULATED_ONLY_REASON: Option<&str> = Some("live clusters have no cluster key");

impl NodeInvitation {
    fn id(&self) -> String {
        let (NodeInvitation::Core(_, id) | NodeInvitation::Text(_, id)) = self;
        id.clone()
    }
}

/// Creates an invitation and derives its ID, as the admin API does.
struct InviteWithId;

impl Decision for InviteWithId {
    type Value = NodeInvitation;
    type Fault = Refusal;

    const NAME: &'static str = admin::Invite::NAME;

    fn evaluate(&self, on: &request::Context<'_>) -> DecisionResult<NodeInvitation> {
        let (invitation, changes) = admin::Invite.evaluate(on)?;
        let id = invitation.id(on.crypto);
        Ok((NodeInvitation::Core(invitation, id), changes))
    }
}

async fn join_via_replica(
    replica: ReplicaClient,
    (applicant, invitation): (Applicant, NodeInvitation),
) -> Result<CallResult> {
    let NodeInvitation::Core(invitation, _) = invitation else {
        bail!("the invitation was created in another simulation mode")
    };
    let mut node = testkit::peer_info(&applicant.keys, &applicant.config);
    node.terms.inviter = Some(invitation.fingerprint);
    let (key, signed, own) = (invitation.key(&applicant.crypto), join_message(&node), node.node);
    let (by_invitation, by_newcomer) = (key.sign(&signed), applicant.keys.signer().sign(&signed));
    replica.try_request(admin::Join { node, invitation: key.public(), by_invitation, by_newcomer }).await?;
    let view = replica.view().context("the node is down")?;
    let members = view.nodes.values().filter(|record| view.roster.is_member(record.node) && record.node != own);
    let peers = members.map(|record| {
        PinnedPeer::new(record.node, record.gossip_key, record.kem_key.clone(), record.address.clone())
    });
    let cluster_key = *view.roster.key().context("the node has no cluster key")?;
    Ok(CallResult::Admitted(Admission::new(cluster_key, view.roster.statements(), peers)))
}

impl ActionDefinition for InviteNode {
    fn action(&self) -> Action<'_> {
        Action::new(format!("create node invitation {}", self.invitation))
            .creates_object("invitation", &self.invitation)
            .simulated_only(SIMULATED_ONLY_REASON)
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let read = |answer: Value| {
            let text = answer["invitation"].as_str().context("the response has no invitation")?;
            let id = answer["id"].as_str().context("the response has no ID")?;
            Ok(CallResult::Invitation(NodeInvitation::Text(text.to_owned(), id.to_owned())))
        };
        let path = "/api/admin/members/invite".into();
        let order = AdminRequest { method: Method::POST, path, body: Value::Null, read: Box::new(read) };
        let request =
            StepRequest::admin_with_result(InviteWithId, |created| Ok(CallResult::Invitation(created)), order);
        let name = self.invitation.clone();
        Some(request.on_success(move |names, result| {
            if let CallResult::Invitation(invitation) = result {
                names.invitations.insert(name, invitation.clone());
            }
        }))
    }
}

impl ActionDefinition for RevokeNodeInvitation {
    fn action(&self) -> Action<'_> {
        Action::new(format!("revoke node invitation {}", self.invitation))
            .needs_object("invitation", &self.invitation)
            .simulated_only(SIMULATED_ONLY_REASON)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let id = names.invitations.get(&self.invitation)?.id();
        let question = admin::RevokeNodeInvitation { id: id.clone() };
        Some(StepRequest::admin(question).observed_as(Call::RevokeNodeInvitation(id)))
    }
}

impl ActionDefinition for Join {
    fn action(&self) -> Action<'_> {
        Action::new(format!("admit {} with invitation {}", self.node, self.invitation))
            .with_node(&self.node)
            .needs_object("invitation", &self.invitation)
            .simulated_only(SIMULATED_ONLY_REASON)
    }

    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        let is_member = plan.node_index(&self.node).is_some_and(|index| !plan.is_newcomer(index));
        is_member
            .then(|| format!("{0} cannot join, because it is not a newcomer: add newcomers = [\"{0}\"]", self.node))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (applicant, invitation) = (names.applicant.clone()?, names.invitations.get(&self.invitation)?.clone());
        let call = Call::Join { name: self.node.clone(), node: applicant.keys.node(), invitation: invitation.id() };
        Some(StepRequest::new((applicant, invitation), join_via_replica, join_cluster).observed_as(call))
    }
}

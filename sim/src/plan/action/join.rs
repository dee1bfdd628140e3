//! Actions that create, revoke and redeem node invitations.

use std::sync::Arc;

use anyhow::{Context, Result, bail};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_core::admin::{self, Invitation, join_message};
use symbolon_core::config::Config;
use symbolon_core::crypto::{Crypto, PublicPoint};
use symbolon_core::link::Secrets;
use symbolon_core::replica::{IdentityKeys, Table};
use symbolon_core::request::{self, Decision, DecisionResult, Refusal};
use symbolon_core::state::{PinnedPeer, Statement};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::row;

use super::{Action, ActionDefinition};
use crate::modes::core_mode::ReplicaClient;
use crate::modes::{AdminRequest, Call, CallResult, NameBindings, StepRequest, turmoil_mode};
use crate::plan::{NodeSelector, Plan};

const SIMULATED_ONLY: Option<&str> = Some("live clusters have no cluster key");

/// An administrator creates an invitation for a new node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InviteNode {
    #[serde(rename = "invite-node")]
    pub invitation: String,
}

/// An administrator revokes a node invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeNodeInvitation {
    #[serde(rename = "revoke-node-invitation")]
    pub invitation: String,
}

/// A newcomer presents an invitation to the node of the step. If it is admitted, it starts for the first time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Join {
    #[serde(rename = "join")]
    pub node: String,
    pub invitation: String,
}

/// An invitation, as the core or the admin API returns it, and its ID.
#[derive(Clone, Debug)]
pub enum NodeInvitation {
    Core(Invitation, String),
    Text(String, String),
}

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

    fn judge(&self, on: &request::Context<'_>) -> DecisionResult<NodeInvitation> {
        let (invitation, changes) = admin::Invite.judge(on)?;
        let id = invitation.id(on.crypto);
        Ok((NodeInvitation::Core(invitation, id), changes))
    }
}

/// The identity and settings of a node that asks to join.
#[derive(Clone)]
pub struct Applicant {
    pub keys: IdentityKeys,
    pub config: Arc<Config>,
    pub crypto: Crypto,
    pub link_secrets: Secrets,
}

/// The data that a new node stores before its first start.
#[derive(Clone, Debug)]
pub struct Admission {
    /// The cluster key and the membership statements, as in `Config::cluster_key`.
    pub cluster_file: (PublicPoint, Vec<Vec<u8>>),
    pub pins: Disk,
}

impl Admission {
    pub fn new<'a>(
        key: PublicPoint,
        statements: impl Iterator<Item = &'a Statement>,
        peers: impl Iterator<Item = PinnedPeer>,
    ) -> Admission {
        let pins = peers.map(|peer| ((Table::Pinned, peer.node.0.to_vec()), row::pinned(&peer))).collect();
        Admission { cluster_file: (key, statements.map(Statement::to_bytes).collect()), pins }
    }
}

async fn join_core(
    replica: ReplicaClient,
    (applicant, invitation): (Applicant, NodeInvitation),
) -> Result<CallResult> {
    let NodeInvitation::Core(invitation, _) = invitation else {
        bail!("the invitation was created in another simulation mode")
    };
    let mut node = testkit::peer(&applicant.keys, &applicant.config);
    node.terms.inviter = Some(invitation.fingerprint);
    let (key, signed, own) = (invitation.key(&applicant.crypto), join_message(&node), node.node);
    let (by_invitation, by_newcomer) = (key.sign(&signed), applicant.keys.signer().sign(&signed));
    replica.ask(admin::Join { node, invitation: key.public(), by_invitation, by_newcomer }).await?;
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
            .creates("invitation", &self.invitation)
            .simulated_only(SIMULATED_ONLY)
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let read = |answer: Value| {
            let text = answer["invitation"].as_str().context("the response has no invitation")?;
            let id = answer["id"].as_str().context("the response has no ID")?;
            Ok(CallResult::Invitation(NodeInvitation::Text(text.to_owned(), id.to_owned())))
        };
        let path = "/api/admin/members/invite".into();
        let order = AdminRequest { method: Method::POST, path, body: Value::Null, read: Box::new(read) };
        let ask = StepRequest::admin_with_result(InviteWithId, |made| Ok(CallResult::Invitation(made)), order);
        let name = self.invitation.clone();
        Some(ask.on_success(move |names, heard| {
            if let CallResult::Invitation(invitation) = heard {
                names.invitations.insert(name, invitation.clone());
            }
        }))
    }
}

impl ActionDefinition for RevokeNodeInvitation {
    fn action(&self) -> Action<'_> {
        Action::new(format!("revoke node invitation {}", self.invitation))
            .needs("invitation", &self.invitation)
            .simulated_only(SIMULATED_ONLY)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let id = names.invitations.get(&self.invitation)?.id();
        let (question, path) =
            (admin::RevokeNodeInvitation { id: id.clone() }, format!("/api/admin/members/invitations/{id}"));
        Some(
            StepRequest::operator(question, Method::DELETE, path, Value::Null)
                .observed_as(Call::RevokeNodeInvitation(id)),
        )
    }
}

impl ActionDefinition for Join {
    fn action(&self) -> Action<'_> {
        Action::new(format!("admit {} with invitation {}", self.node, self.invitation))
            .node(&self.node)
            .needs("invitation", &self.invitation)
            .simulated_only(SIMULATED_ONLY)
    }

    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        let is_member = plan.place(&self.node).is_some_and(|place| !plan.is_newcomer(place));
        is_member
            .then(|| format!("{0} cannot join, because it is not a newcomer: add newcomers = [\"{0}\"]", self.node))
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (applicant, invitation) = (names.applicant.clone()?, names.invitations.get(&self.invitation)?.clone());
        let call = Call::Join { name: self.node.clone(), node: applicant.keys.node(), invitation: invitation.id() };
        Some(StepRequest::new((applicant, invitation), join_core, turmoil_mode::join).observed_as(call))
    }
}

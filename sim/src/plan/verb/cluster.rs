//! What operators do for the cluster as a whole: its members, a common wrapping key, and the signing keys of nodes.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use symbolon_core::admin::{self, RotateSigningKey, SetWrappingKey, TellRoster, WithdrawSigningKey};
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::time::Wall;

use super::{Action, Describe, Yes};
use crate::plan::{On, Plan};
use crate::worlds::{Ask, Call, Names};

/// Puts a 32-byte wrapping key on each node of the step. The world generates the key at its first use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetClusterKey {
    #[serde(rename = "set-wrapping-key", alias = "set-cluster-key")]
    pub key: String,
}

/// Asks every node for its public keys, and pins them on each node of the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedAll {
    #[serde(rename = "seed-all")]
    pub yes: Yes,
}

/// Expels a node from the cluster for ever, with the cluster key. `heals` has to name all other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expel {
    #[serde(rename = "expel")]
    pub node: String,
}

/// The node leaves the cluster permanently. `heals` has to name all other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Leave {
    #[serde(rename = "leave")]
    pub yes: Yes,
}

/// Each node of the step rotates its signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RotateKey {
    #[serde(rename = "rotate-key")]
    pub yes: Yes,
}

/// Withdraws the key with which a node signs now, so that all tokens that it signed are void.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WithdrawKey {
    /// The node whose signing key is withdrawn.
    #[serde(rename = "withdraw-key")]
    pub of: String,
}

impl Describe for SetClusterKey {
    fn action(&self) -> Action<'_> {
        Action::new("set a wrapping key")
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let key = names.keys.get(&self.key)?;
        let body = json!({ "key": URL_SAFE_NO_PAD.encode(key) });
        let question = SetWrappingKey { key: (*key).into() };
        Some(Ask::operator(question, Method::PUT, "/api/admin/keys/cluster", body))
    }
}

impl Describe for SeedAll {
    fn action(&self) -> Action<'_> {
        Action::new("exchange public keys and pin all peers").acts(move |nodes, node| match nodes.answers(node) {
            true => nodes.pin_peers(node),
            false => nodes.skip("the node is down or paused"),
        })
    }
}

impl Describe for Expel {
    fn action(&self) -> Action<'_> {
        Action::new(format!("expel {}", self.node)).node(&self.node).unreal(Some("live clusters have no cluster key"))
    }

    /// An expelled node never comes back, so it must not be among the nodes that heal.
    fn problem(&self, plan: &Plan, _: &On) -> Option<String> {
        let heals = plan.place(&self.node).is_some_and(|place| plan.heals(place));
        heals.then(|| {
            format!("{} is expelled permanently and cannot heal; list only the other nodes in `heals`", self.node)
        })
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let (nodes, key) = names.members.as_ref()?;
        let node = *nodes.get(&self.node).or_else(|| names.newcomers.get(&self.node))?;
        let word = |other: &NodeId| if *other == node { StatementKind::Remove } else { StatementKind::Admit };
        let say = |other: &NodeId| Statement::sign(&**key, &key.public(), (word(other), *other), None, Wall(0));
        let said: Vec<Statement> = nodes.values().chain(names.newcomers.get(&self.node)).map(say).collect();
        let texts: Vec<String> = said.iter().map(|said| URL_SAFE_NO_PAD.encode(said.to_bytes())).collect();
        let body = json!({ "statements": texts });
        let ask = Ask::operator(TellRoster(said.clone()), Method::POST, "/api/admin/members/statements", body);
        Some(ask.seen_as(Call::Expel { node, said }))
    }
}

impl Describe for Leave {
    fn action(&self) -> Action<'_> {
        Action::new("leave the cluster").unreal(Some("live clusters have no cluster key"))
    }

    fn problem(&self, plan: &Plan, on: &On) -> Option<String> {
        let heals = on.resolve(&plan.nodes).ok()?.into_iter().any(|node| plan.heals(node));
        heals.then(|| "a node that leaves cannot heal; list only the other nodes in `heals`".into())
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        Some(Ask::operator(admin::Leave, Method::POST, "/api/admin/members/leave", Value::Null))
    }
}

impl Describe for RotateKey {
    fn action(&self) -> Action<'_> {
        Action::new("rotate the signing key")
    }

    fn ask(&self, _: &Names) -> Option<Ask> {
        Some(Ask::operator(RotateSigningKey, Method::POST, "/api/admin/keys/rotate", Value::Null))
    }
}

impl Describe for WithdrawKey {
    fn action(&self) -> Action<'_> {
        Action::new(format!("withdraw the signing key of {}", self.of)).node(&self.of)
    }

    fn ask(&self, names: &Names) -> Option<Ask> {
        let kid = names.signer.clone()?;
        let path = format!("/api/admin/keys/{kid}");
        Some(Ask::operator(WithdrawSigningKey { kid }, Method::DELETE, path, Value::Null))
    }
}

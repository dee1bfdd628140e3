//! Actions that manage membership, the wrapping key and signing keys.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::Method;
use serde_json::{Value, json};
use symbolon_core::admin::{
    self, LeaveOutcome, RotateSigningKey, SetWrappingKey, SubmitStatements, WithdrawSigningKey,
};
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::time::Wall;

use super::impact::Impact;
use super::{Action, ActionDefinition};
use crate::client::admin_routes::{AdminRoute, ApiCall};
use crate::client::{AdminRequest, Call, CallResult};
use crate::plan::action::{Expel, Leave, ReplaceClusterKey, RotateKey, SeedAll, SetClusterKey, WithdrawKey};
use crate::plan::{NodeSelector, Plan};
use crate::runner::names::NameBindings;
use crate::runner::request::StepRequest;

impl ActionDefinition for SetClusterKey {
    fn action(&self) -> Action<'_> {
        Action::new("set a wrapping key")
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let key = names.keys.get(&self.key)?;
        let body = json!({ "key": URL_SAFE_NO_PAD.encode(key) });
        let question = SetWrappingKey { key: (*key).into() };
        let request = StepRequest::admin_change(question, Method::PUT, "/api/admin/keys/cluster", body);
        Some(request.observed_as(Call::SetWrappingKey(*key)))
    }
}

impl ActionDefinition for SeedAll {
    fn action(&self) -> Action<'_> {
        Action::new("exchange public keys and pin all peers").with_effect(move |nodes, node| {
            match nodes.answers(node) {
                true => {
                    nodes.pin_peers(node);
                    Impact::Applied
                }
                false => Impact::skip(nodes, "the node is down or paused"),
            }
        })
    }
}

impl ActionDefinition for Expel {
    fn action(&self) -> Action<'_> {
        Action::new(format!("expel {}", self.node))
            .with_node(&self.node)
            .simulated_only(Some("live clusters have no cluster key"))
    }

    /// An expelled node never comes back, so it must not be among the nodes that heal.
    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        let heals = plan.node_index(&self.node).is_some_and(|index| plan.is_in_healed_set(index));
        heals.then(|| {
            format!("{} is expelled permanently and cannot heal; list only the other nodes in `heals`", self.node)
        })
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (nodes, key) = names.members.as_ref()?;
        let node = *nodes.get(&self.node).or_else(|| names.newcomers.get(&self.node))?;
        let sign = |other: &NodeId| match *other == node {
            true => Statement::sign(&**key, &key.public(), (StatementKind::Remove, node), None, names.expulsion_time),
            false => Statement::sign(&**key, &key.public(), (StatementKind::Admit, *other), None, Wall(0)),
        };
        let statements: Vec<Statement> = nodes.values().chain(names.newcomers.get(&self.node)).map(sign).collect();
        let texts: Vec<String> =
            statements.iter().map(|statements| URL_SAFE_NO_PAD.encode(statements.to_bytes())).collect();
        let body = json!({ "statements": texts });
        let ask = StepRequest::admin_change(
            SubmitStatements(statements.clone()),
            Method::POST,
            "/api/admin/members/statements",
            body,
        );
        Some(ask.observed_as(Call::Expel { node, said: statements }))
    }
}

impl ActionDefinition for ReplaceClusterKey {
    fn action(&self) -> Action<'_> {
        Action::new("replace the cluster key").simulated_only(Some("live clusters have no cluster key"))
    }

    fn problem(&self, plan: &Plan, _: &NodeSelector) -> Option<String> {
        (plan.has_expulsion() || !plan.newcomers.is_empty())
            .then(|| "a plan that replaces the cluster key cannot also expel or admit nodes".into())
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let (nodes, _) = names.members.as_ref()?;
        let key = names.next_cluster_key.as_ref()?;
        let admit =
            |node: &NodeId| Statement::sign(&**key, &key.public(), (StatementKind::Admit, *node), None, Wall(0));
        let statements: Vec<Statement> = nodes.values().map(admit).collect();

        let texts: Vec<String> = statements.iter().map(|it| URL_SAFE_NO_PAD.encode(it.to_bytes())).collect();
        let body = json!({ "statements": texts });
        let request = StepRequest::admin_change(
            admin::ReplaceClusterKey(statements),
            Method::PUT,
            "/api/admin/members/key",
            body,
        );
        Some(request.observed_as(Call::ReplaceClusterKey(key.public())))
    }
}

impl ActionDefinition for Leave {
    fn action(&self) -> Action<'_> {
        Action::new("leave the cluster").simulated_only(Some("live clusters have no cluster key"))
    }

    fn problem(&self, plan: &Plan, on: &NodeSelector) -> Option<String> {
        let heals = on.resolve(&plan.nodes).ok()?.into_iter().any(|node| plan.is_in_healed_set(node));
        heals.then(|| "a node that leaves cannot heal; list only the other nodes in `heals`".into())
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        let result = |has_left: bool| Ok(if has_left { CallResult::Left } else { CallResult::Done });

        let ApiCall { method, path, body } = admin::Leave.api_call();
        let read = Box::new(move |answer: Value| result(answer["state"] == "left"));
        let order = AdminRequest { method, path, body, read };
        Some(StepRequest::admin_with_result(
            admin::Leave,
            move |outcome| result(outcome == LeaveOutcome::Left),
            order,
        ))
    }
}

impl ActionDefinition for RotateKey {
    fn action(&self) -> Action<'_> {
        Action::new("rotate the signing key")
    }

    fn ask(&self, _: &NameBindings) -> Option<StepRequest> {
        Some(StepRequest::admin(RotateSigningKey).observed_as(Call::RotateKey))
    }
}

impl ActionDefinition for WithdrawKey {
    fn action(&self) -> Action<'_> {
        Action::new(format!("withdraw the signing key of {}", self.of)).with_node(&self.of)
    }

    fn ask(&self, names: &NameBindings) -> Option<StepRequest> {
        let kid = names.signer.clone()?;
        Some(StepRequest::admin(WithdrawSigningKey { kid: kid.clone() }).observed_as(Call::WithdrawKey(kid)))
    }
}

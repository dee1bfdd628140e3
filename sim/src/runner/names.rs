//! Maps the names in a plan to the ids, secrets and tokens that its steps got during a run. This module calls no node.

use std::collections::BTreeMap;
use std::sync::Arc;

use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::SigningKey;
use symbolon_core::time::Wall;

use super::actions::NameRef;
use crate::client::api::{Client, Session};
use crate::client::{Applicant, CallResult, DeviceCodes, NodeInvitation, PasswordLink};
use crate::plan::action::StepAction;

/// The clients, tokens, sessions and keys of a run, by the names that the plan gives them.
#[derive(Default)]
pub struct NameBindings {
    /// The client id that each name stands for now. A name may be given again; the tokens of the former client still
    /// belong to that one.
    ids: BTreeMap<String, String>,
    /// All clients by their ids.
    pub clients: BTreeMap<String, Client>,
    pub tokens: BTreeMap<String, IssuedCredential>,
    pub sessions: BTreeMap<String, Session>,
    /// The user of each session, by the session's name.
    pub users: BTreeMap<String, String>,
    pub codes: BTreeMap<String, IssuedCredential>,
    /// The latest refresh tokens from each code: that of the app, and that of a thief who has a copy.
    pub refreshes: BTreeMap<String, (IssuedCredential, Option<String>)>,
    /// The codes of each device, with the id of its client.
    pub devices: BTreeMap<String, (String, DeviceCodes)>,
    pub links: BTreeMap<String, PasswordLink>,
    /// The recovery codes that each user has left.
    pub recovery_codes: BTreeMap<String, Vec<String>>,
    /// The node on which each password link was used first.
    used_links: BTreeMap<String, usize>,
    pub workload: crate::workload::Workload,
    /// The wrapping keys that steps have set, by their names in the plan.
    pub keys: BTreeMap<String, [u8; 32]>,
    /// The signing key that the present step withdraws: the one with which the named node signs now.
    pub signer: Option<String>,
    /// The time with which the present step signs an expulsion.
    pub expulsion_time: Wall,
    pub invitations: BTreeMap<String, NodeInvitation>,
    /// The node that asks to join in the present step.
    pub applicant: Option<Applicant>,
    /// The ids of the nodes that join by invitation.
    pub newcomers: BTreeMap<String, NodeId>,
    /// The ids of the founding members and the cluster key, if the plan has one.
    pub members: Option<(BTreeMap<String, NodeId>, Arc<dyn SigningKey>)>,
    /// The key with which `replace-cluster-key` replaces the cluster key.
    pub next_cluster_key: Option<Arc<dyn SigningKey>>,
}

/// A token or a code, and the id of the client that got it.
#[derive(Clone, Debug)]
pub struct IssuedCredential {
    pub value: String,
    pub client: String,
}

impl NameBindings {
    pub fn client(&self, name: &str) -> Option<&Client> {
        self.clients.get(self.ids.get(name)?)
    }

    /// The client that got a token.
    pub(crate) fn token_client(&self, token: &str) -> Option<&Client> {
        self.clients.get(&self.tokens.get(token)?.client)
    }

    /// The kind of object that a step lacks, for a step that cannot make its call.
    pub(crate) fn missing_object_kind(&self, action: &StepAction) -> &'static str {
        let is_missing = |kind, name| match kind {
            "client" => self.client(name).is_none(),
            "token" => !self.tokens.contains_key(name),
            "session" => !self.sessions.contains_key(name),
            "code" => !self.codes.contains_key(name),
            "device" => !self.devices.contains_key(name),
            "link" => !self.links.contains_key(name),
            _ => false,
        };
        let named = action.describe().action().names.into_iter().find_map(|name| match name {
            NameRef::Needs(kind, name) if is_missing(kind, name) => Some(kind),
            _ => None,
        });
        named.unwrap_or(if matches!(action, StepAction::Refresh(_)) { "refresh token" } else { "target" })
    }

    /// Records that a client of this name was registered.
    pub(crate) fn record_client(&mut self, name: String, result: &CallResult) {
        if let CallResult::Client(client) = result {
            self.ids.insert(name, client.id.clone());
            self.clients.insert(client.id.clone(), client.clone());
        }
    }

    /// Records that a user has signed in. The session may have a name.
    pub(crate) fn record_sign_in(&mut self, name: Option<String>, user: String, result: &CallResult) {
        if let (Some(name), CallResult::Session(session)) = (name, result) {
            self.sessions.insert(name.clone(), session.clone());
            self.users.insert(name, user);
        }
    }

    /// Notes that a password link was used on this node. Returns true if it was used on another node too, because one
    /// node had not learned of the other's use in time.
    pub(crate) fn record_link_use(&mut self, link: &PasswordLink, node: usize) -> bool {
        *self.used_links.entry(link.value.clone()).or_insert(node) != node
    }
}

//! The node environment that all simulated modes share: start time, configuration, and clocks that can fail.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use symbolon_core::config::{Config, StaticUser};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::testkit;
use symbolon_core::time::{Now, Tick, Wall};
use symbolon_engine::faults;

pub use crate::environment::EPOCH_MS;
pub(crate) use crate::environment::{FILE_PASSWORD, FILE_USER};
use crate::plan::{ClockError, Plan, StepAction};
use crate::runner::NameBindings;
use crate::workload;

/// The configuration with which a node of the plan starts, in this cluster and under a URL with this scheme.
pub(crate) fn node_config(plan: &Plan, index: usize, cluster: &str, scheme: &str) -> Config {
    let mut config = Config {
        gossip: plan.gossip.config(),
        tokens: plan.tokens.config(),
        allowed_nodes: plan.allowed_nodes.iter().cloned().collect(),
        ..testkit::config(cluster, &plan.nodes[index], scheme)
    };
    if plan.has_workload() {
        workload::configure(plan, &mut config);
    }
    if plan.steps().any(|step| revokes_file_user(&step.verb)) {
        let (name, password_hash) = (FILE_USER.into(), crate::plan::action::sent_password(FILE_PASSWORD));
        config.users.push(StaticUser { name, password_hash, groups: Default::default(), protected: false });
    }
    config
}

fn revokes_file_user(action: &StepAction) -> bool {
    match action {
        StepAction::DeleteUser(delete) => delete.user == FILE_USER,
        StepAction::DisableUser(disable) => disable.user == FILE_USER,
        StepAction::SetPassword(set) => set.user == FILE_USER,
        _ => false,
    }
}

/// If the plan needs a cluster key, configures all nodes with it and with a signed membership statement for each
/// founding member. The private key goes into `names`, so that the plan's operator can sign the expulsion.
pub(crate) fn install_cluster_key<'a>(
    plan: &Plan,
    crypto: &Crypto,
    nodes: impl Iterator<Item = (NodeId, &'a mut Arc<Config>)>,
    names: &mut NameBindings,
) {
    if !plan.has_cluster_key() {
        return;
    }
    let key = crypto.ecdsa.signing_key(&[7; 32]).expect("a small number is a key");
    let nodes: Vec<(NodeId, &mut Arc<Config>)> = nodes.collect();
    let invited = nodes.iter().enumerate().filter(|(index, _)| plan.is_member(*index));
    let invited = invited.map(|(index, (node, _))| (plan.nodes[index].clone(), *node));
    let (newcomers, members): (BTreeMap<_, _>, BTreeMap<_, _>) =
        invited.partition(|(name, _)| plan.newcomers.contains(name));
    names.newcomers = newcomers;
    let sign = |node: &NodeId| {
        Statement::sign(&*key, &key.public(), (StatementKind::Admit, *node), None, Wall(0)).to_bytes()
    };
    let statements: Vec<Vec<u8>> = members.values().map(sign).collect();
    for (_, config) in nodes {
        Arc::make_mut(config).cluster_key = Some((key.public(), statements.clone()));
    }
    names.members = Some((members, key));
    names.next_cluster_key = crypto.ecdsa.signing_key(&[8; 32]);
}

/// The configuration with which a process begins. The file that names the cluster key may be missing.
pub(crate) fn config_on_disk(config: &Arc<Config>, lacks_cluster_key: bool) -> Arc<Config> {
    let mut config = config.clone();
    if lacks_cluster_key {
        Arc::make_mut(&mut config).cluster_key = None;
    }
    config
}

/// The clocks of a node: an exact monotonic clock, and a wall clock that may be wrong. It dereferences to the latter.
#[derive(Clone, Copy)]
pub struct Clock {
    wall: faults::Clock,
    error: ClockError,
}

impl Clock {
    /// The clock of a node at the beginning.
    pub fn new(plan: &Plan, index: usize) -> Clock {
        let error = plan.clocks.get(&plan.nodes[index]).copied().unwrap_or_default();
        Clock { wall: faults::Clock::new(EPOCH_MS, error.offset.0, error.ppm), error }
    }

    /// The readings of the node's clocks at this true time.
    pub fn now(&self, at_ms: u64) -> Now {
        Now { tick: Tick(at_ms), wall: Wall(self.wall.read(at_ms)) }
    }

    /// Advances the wall clock of a stopped node permanently.
    pub(crate) fn skip_forward(&mut self, span_ms: u64) {
        self.error.offset.0 += span_ms as i64;
        let steps = self.wall.steps;
        self.wall = faults::Clock::new(EPOCH_MS, self.error.offset.0, self.error.ppm);
        self.wall.steps = steps;
    }

    /// Ends any fault because the node starts, perhaps with a new error.
    pub(crate) fn reset_on_boot(&mut self, error_ms: Option<i64>) {
        self.wall.end_fault(None);
        if let Some(error_ms) = error_ms {
            self.wall.step(error_ms);
        }
    }

    /// The number of the latest fault, while the wall clock has one.
    pub fn active_fault(&self) -> Option<u64> {
        let mut corrected = self.wall;
        corrected.end_fault(None).then_some(self.wall.steps)
    }

    /// Offsets the wall clock by `by_ms`, in place of any earlier step. Returns the number of this fault.
    pub fn step(&mut self, by_ms: i64) -> u64 {
        self.wall.step(by_ms)
    }

    /// Stops the wall clock. Returns the number of this fault.
    pub fn freeze(&mut self, at_ms: u64) -> u64 {
        self.wall.freeze(at_ms)
    }

    /// Ends the faults of the wall clock. Given the number of a fault, this does nothing if a later fault has happened.
    /// Returns whether the clock changes.
    pub(crate) fn clear_fault(&mut self, step: Option<u64>) -> bool {
        self.wall.end_fault(step)
    }
}

impl Default for Clock {
    fn default() -> Clock {
        Clock { wall: faults::Clock::new(EPOCH_MS, 0, 0), error: ClockError::default() }
    }
}

impl Deref for Clock {
    type Target = faults::Clock;

    fn deref(&self) -> &faults::Clock {
        &self.wall
    }
}

impl DerefMut for Clock {
    fn deref_mut(&mut self) -> &mut faults::Clock {
        &mut self.wall
    }
}

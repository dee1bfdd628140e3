//! Plans describe the nodes, fault profile, clocks, steps and expectations of a run, as plain data that all modes
//! share.
//!
//! A plan is read from a TOML scenario, generated from a seed, or produced by shrinking. Steps and expectations run
//! in file order. A step with `at` starts at that time, even if earlier steps are still running. A step without `at`
//! starts when the previous one ends. Each object that a step creates has a name in the plan (`create-client =
//! "shop"`), which the run maps to the real object.

pub mod action;
mod anchor;
mod client_auth;
pub(crate) mod expect;
mod fault_profile;
mod hints;
pub(crate) mod names;
pub mod patterns;
pub(crate) mod promise;
pub(crate) mod read;
mod settings;
mod step;
mod thresholds;
mod write;

use std::collections::BTreeMap;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};
pub use symbolon_engine::{ClockShift, FailureRecord, KeyedRng, Span};

pub use action::StepAction;
pub use anchor::{Anchor, AnchorEvent};
pub use expect::{
    AlarmExpectation, AlarmState, ApiExpectation, ClientExpectation, Expect, Presence, ScopeExpectation,
    SessionExpectation, SessionLiveness, StatusExpectation, TokenActivity, TokenExpectation, UserExpectation,
    UserStatus,
};
pub use fault_profile::{ClockError, DurationRange, FaultProfile, SlowMessages};
pub use names::{IntrospectingClient, NodeSelector};
pub use promise::Promise;
pub use read::PlanError;
pub use settings::{CallerSettings, CodePolicy, GossipSettings, LinkSetting, TokenSettings};
pub use step::Step;
pub use thresholds::ThresholdSettings;

/// The maximum number of nodes in a plan.
pub(crate) const MAX_NODES: usize = 100;

/// The maximum total number of steps and expectations in a plan.
pub(crate) const MAX_PLAN_ENTRIES: usize = 10_000;

/// The version of the plan language. A plan that names a later one is refused.
pub const VERSION: u32 = 1;

/// Nodes have this long to reach each other after a start or a partition, and may answer 503 until then. A node refuses
/// frames that are dated before its start, so a peer whose clock is behind has to try again.
pub(crate) const RECONNECT_MS: u64 = 15_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Plan {
    /// The version of the plan language, [`VERSION`].
    #[serde(default = "version")]
    pub version: u32,
    /// A short description of the scenario and the guarantee that it tests.
    pub story: String,
    /// The mode in which the plan runs, unless `--world` selects another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<SimulationMode>,
    /// The seed for all random choices during the run, such as message latencies.
    #[serde(default)]
    pub seed: u64,
    /// Whether a step that cannot run is skipped, as in generated and shrunk plans. Otherwise it fails the run.
    #[serde(default, rename = "lenient", skip_serializing_if = "is_default")]
    pub forgiving: bool,
    /// Whether names such as `t*` are [`patterns`], which a step resolves to an existing object when it begins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub patterns: bool,
    /// Whether nodes in turmoil mode use the real algorithms. Simulated ones have the same sizes and failures, and
    /// are much faster. Scripted operations require the simulated ones, because they sign with them and verify
    /// thousands of signatures.
    #[serde(default, skip_serializing_if = "is_default")]
    pub real_cryptography: bool,
    /// Whether to omit the checks that decode or scan every frame, audit entry and row.
    #[serde(default, skip_serializing_if = "is_default")]
    pub omit_slow_checks: bool,
    #[serde(skip)]
    pub origin: patterns::PlanOrigin,
    #[serde(with = "names::nodes")]
    pub nodes: Vec<String>,
    /// Whether the nodes are a cluster at the beginning.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start: InitialMembership,
    /// Whether the cluster has a cluster key even if no step admits or expels a node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cluster_key: bool,
    /// Whether the first node starts without the cluster key, as after the setup page, until a step supplies the file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub late_cluster_key: bool,
    /// Nodes that do not run until a step starts them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
    /// Nodes that are not members at first. Each starts when a `join` step has admitted it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newcomers: Vec<String>,
    /// Nodes that pin the others, but that no other node pins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uninvited: Vec<String>,
    /// The option `gossip.allowed_nodes` of every node. If empty, all nodes are allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allowed_nodes: Vec<String>,
    /// Faults may last until this time. All faults end when it has come and all acts are done.
    #[serde(default, skip_serializing_if = "is_default")]
    pub until: Span,
    /// The nodes that recover when faults end. The others stay isolated permanently. If empty, all nodes recover.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub heals: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub gossip: GossipSettings,
    #[serde(default, skip_serializing_if = "is_default")]
    pub tokens: TokenSettings,
    /// Whether nodes have a port for replica links, and whether they require a secret on it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub link: LinkSetting,
    #[serde(default, skip_serializing_if = "is_default")]
    pub callers: CallerSettings,
    #[serde(default, skip_serializing_if = "is_default")]
    pub faults: FaultProfile,
    /// The error of each inaccurate clock, by node name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clocks: BTreeMap<String, ClockError>,
    /// The statement of the manual that the plan checks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promise: Option<Promise>,
    /// How the plan failed when it was saved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureRecord>,
    /// The steps and expectations, in the order of the file.
    #[serde(skip)]
    pub acts: Vec<PlanEntry>,
}

/// A simulation mode that is fast enough to run many seeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum SimulationMode {
    /// The state machine alone, with simulated network, disks and clocks.
    #[default]
    Core,
    /// The production node on a simulated network.
    Turmoil,
}

/// Whether the nodes are a cluster at the beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InitialMembership {
    /// Every node that starts pins every other.
    #[default]
    Cluster,
    /// Every node has the pins of all others on its disk before it starts for the first time.
    Acquainted,
    /// No node knows another one; steps make them a cluster.
    #[serde(rename = "unpinned")]
    Strangers,
    /// Like `Cluster`, but the plan's first entry waits until the running members are ready and have the same state.
    Converged,
}

/// A step or an expectation, with its line in the file.
#[derive(Clone, Debug, PartialEq)]
pub struct PlanEntry {
    /// The 1-based line in the file, or 0 in a generated plan.
    pub line: usize,
    /// The heading of a scene that begins with this act.
    pub scene: Option<String>,
    pub what: PlanItem,
}

#[derive(Clone, Debug, PartialEq)]
pub enum PlanItem {
    Step(Step),
    Expect(Expect),
}

impl Plan {
    /// A plan with this many nodes, in which nothing happens.
    pub fn with_nodes(nodes: usize) -> Plan {
        Plan {
            version: VERSION,
            story: String::new(),
            mode: None,
            seed: 0,
            forgiving: false,
            patterns: false,
            real_cryptography: false,
            omit_slow_checks: false,
            origin: patterns::PlanOrigin::default(),
            nodes: names::numbered_names(nodes),
            start: InitialMembership::default(),
            cluster_key: false,
            late_cluster_key: false,
            absent: Vec::new(),
            newcomers: Vec::new(),
            uninvited: Vec::new(),
            allowed_nodes: Vec::new(),
            until: Span::default(),
            heals: Vec::new(),
            gossip: GossipSettings::default(),
            tokens: TokenSettings::default(),
            link: LinkSetting::default(),
            callers: CallerSettings::default(),
            faults: FaultProfile::default(),
            clocks: BTreeMap::new(),
            promise: None,
            failure: None,
            acts: Vec::new(),
        }
    }

    /// The plan as TOML, which [`Plan::parse`] reads.
    pub fn to_toml(&self) -> String {
        write::write(self)
    }

    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.acts.iter().filter_map(|act| match &act.what {
            PlanItem::Step(step) => Some(step),
            PlanItem::Expect(_) => None,
        })
    }

    pub(crate) fn has_sequences(&self) -> bool {
        self.steps().any(|step| matches!(step.verb, StepAction::RunSequence(_)))
    }

    /// Whether the plan has workload operations, singly or in sequences.
    pub(crate) fn has_workload(&self) -> bool {
        self.steps().any(|step| matches!(step.verb, StepAction::Perform(_) | StepAction::RunSequence(_)))
    }

    /// Whether some step has `when` with this event.
    pub(crate) fn awaits_event(&self, event: AnchorEvent) -> bool {
        self.steps().any(|step| step.when.as_ref().is_some_and(|anchor| anchor.event == event))
    }

    pub fn node_index(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node == name)
    }

    pub(crate) fn is_in_healed_set(&self, index: usize) -> bool {
        self.heals.is_empty() || self.heals.contains(&self.nodes[index])
    }

    /// Why a node does not have to converge when the faults end. `None` if it has to.
    pub(crate) fn exclusion_reason(&self, index: usize) -> Option<&'static str> {
        if self.is_in_healed_set(index) {
            return (!self.is_member(index)).then_some("it was never invited");
        }
        let removal = self.steps().find_map(|step| match &step.verb {
            action::StepAction::Expel(expel) if expel.node == self.nodes[index] => Some("the plan expels it"),
            action::StepAction::Leave(_) if step.on.resolve(&self.nodes).is_ok_and(|on| on.contains(&index)) => {
                Some("the plan makes it leave")
            }
            _ => None,
        });
        removal.or(Some("it is lost, and never reconnects"))
    }

    pub(crate) fn is_newcomer(&self, index: usize) -> bool {
        self.newcomers.contains(&self.nodes[index])
    }

    /// Whether a node runs from the beginning.
    pub(crate) fn starts_first(&self, index: usize) -> bool {
        !self.absent.contains(&self.nodes[index]) && !self.is_newcomer(index)
    }

    /// Whether the cluster has a cluster key, which it needs to admit and expel nodes.
    pub(crate) fn has_cluster_key(&self) -> bool {
        self.cluster_key
            || !self.newcomers.is_empty()
            || self.has_expulsion()
            || self.steps().any(|step| matches!(step.verb, StepAction::Leave(_) | StepAction::ReplaceClusterKey(_)))
    }

    /// Whether a step expels a node.
    pub(crate) fn has_expulsion(&self) -> bool {
        self.steps().any(|step| matches!(step.verb, StepAction::Expel(_)))
    }

    /// Whether a node is a member, which means that the other nodes pin it.
    pub fn is_member(&self, index: usize) -> bool {
        !self.uninvited.contains(&self.nodes[index])
    }

    /// How long a node may take to serve while faults persist, in milliseconds. Waits for unreachable peers and their
    /// clock votes end after two heartbeats, each followed by a failed round, and then the node tries its peers again.
    pub(crate) fn recovery_ms(&self) -> u64 {
        let gossip = self.gossip.config();
        2_500 + (2 * (gossip.heartbeat + gossip.interval) + 3 * gossip.round_timeout).as_millis() as u64
    }

    /// The time from a failed request until both ends of a one-way link must have raised an alarm, in milliseconds.
    pub(crate) fn one_way_detection_ms(&self) -> u64 {
        let gossip = self.gossip.config();
        15_000 + (gossip.heartbeat + 4 * gossip.round_timeout + 10 * gossip.interval).as_millis() as u64
    }

    /// The longest time that a round takes without a fault, including the opening of a connection, in milliseconds.
    pub(crate) fn round_ms(&self) -> u64 {
        50 + 4 * self.faults.latency.max.ms() + 2 * self.faults.commit.max.ms()
    }

    /// The time that a transfer of this many cells takes beyond one round, in milliseconds.
    pub(crate) fn transfer_ms(&self, cells: usize) -> u64 {
        let round_ms = 2 * (self.faults.latency.max.ms() + self.faults.commit.max.ms());
        (cells / self.gossip.config().part_cells.max(1)) as u64 * round_ms
    }

    /// How long the healed nodes may take to agree, in milliseconds. Lost rounds have to time out, the next ones wait
    /// for at most a heartbeat, and a few more rounds pass until every change has reached every node.
    pub(crate) fn settle_ms(&self) -> u64 {
        let gossip = self.gossip.config();
        let ms = |span: std::time::Duration| span.as_millis() as u64;
        let slow = self.faults.latency.max.ms().max(self.faults.slow.up_to.ms()) + self.faults.commit.max.ms();
        3_000 + 3 * ms(gossip.round_timeout) + 4 * ms(gossip.heartbeat) + 10 * ms(gossip.interval) + 20 * slow
    }
}

fn version() -> u32 {
    VERSION
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

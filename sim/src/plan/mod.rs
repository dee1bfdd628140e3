//! The plan: nodes, weather, clocks, steps and expectations as plain data, in one language for all worlds. It runs
//! nothing.
//!
//! A plan is a TOML file that somebody wrote, or it is drawn from a seed, or it is what shrinking has left of another
//! plan. Steps and expectations happen in the order in which they are written, so that the file reads as a story. A
//! step with `at` happens at that time, even if earlier steps are still under way. A step without `at` happens when the
//! previous one has ended. Whatever a step makes gets a name in the plan (`create-client = "shop"`), and the world
//! remembers what the name stands for.

mod branch;
mod busy;
mod candidates;
mod check;
mod codes;
mod dependencies;
mod draw;
mod everyday;
mod everyday_http;
mod expect;
mod fault_profile;
mod fault_schedule;
mod full_disk;
mod hints;
mod invited;
mod linked;
mod membership;
mod mixed;
mod names;
mod orderly;
mod outages;
pub mod patterns;
mod players;
mod read;
mod recovery;
mod settings;
mod smaller;
mod step;
mod summary;
pub mod verb;
mod workload;
mod write;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use branch::branch;
pub use busy::{draw_busy, draw_busy_for};
pub use candidates::draw_candidate;
pub use codes::draw_codes;
pub use draw::{draw, draw_for};
pub use everyday::{MEET_MS, draw_everyday};
pub use everyday_http::draw_everyday_http;
pub use expect::{Activity, ClientIs, Expect, Presence, Pulse, ScopeIs, SessionIs, TokenIs};
#[doc(hidden)]
pub use fault_profile::FaultProfile as Weather;
pub use fault_profile::{ClockError, FaultProfile, Range, Slow};
pub(crate) use mixed::draw_admin_race;
pub use mixed::{draw_mixed, draw_race};
pub use names::{On, Vantage};
pub use orderly::draw_orderly;
pub use read::PlanError;
pub(crate) use recovery::draw_recoveries;
pub use settings::{Callers, Codes, Gossip, Link, Tokens};
pub use step::Step;
#[doc(hidden)]
pub use symbolon_engine::Chance;
pub use symbolon_engine::{KeyedRng, Shift, Span};
pub use verb::Verb;

/// The most nodes that a plan may ask for.
pub const MAX_NODES: usize = 100;

/// The most steps and expectations of a plan.
pub const MAX_ACTS: usize = 10_000;

/// The version of the plan language. A plan that names a later one is refused.
pub const VERSION: u32 = 1;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Plan {
    /// The version of the plan language, [`VERSION`].
    #[serde(default = "version")]
    pub version: u32,
    /// What happens in the plan, and what is promised, in a few sentences.
    pub story: String,
    /// The seed of everything that the plan leaves to chance, such as the latency of one message.
    #[serde(default)]
    pub seed: u64,
    /// Whether steps that cannot be done when their turn comes are skipped, as in drawn and shrunk plans. Otherwise
    /// they fail the run.
    #[serde(default, rename = "lenient", alias = "forgiving", skip_serializing_if = "is_default")]
    pub forgiving: bool,
    /// Whether names such as `t*` are [`patterns`], which a step resolves to an existing object when it begins.
    #[serde(default, skip_serializing_if = "is_default")]
    pub patterns: bool,
    /// Whether nodes in turmoil mode use the real algorithms. Simulated ones have the same sizes and failures, and are
    /// much faster. Errands require them, because they sign with them and verify thousands of signatures.
    #[serde(default, skip_serializing_if = "is_default")]
    pub real_cryptography: bool,
    /// Whether nodes in turmoil mode store their data with the production SQLite code.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sqlite: bool,
    #[serde(skip)]
    pub origin: patterns::Origin,
    #[serde(with = "names::nodes")]
    pub nodes: Vec<String>,
    /// Whether the nodes are a cluster at the beginning.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start: Start,
    /// Whether the cluster has a cluster key even if no step admits or expels a node.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cluster_key: bool,
    /// Nodes that do not run until a step starts them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub absent: Vec<String>,
    /// Nodes that are not members at first. Each starts when a `join` step has admitted it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newcomers: Vec<String>,
    /// Nodes that pin the others, but that no other node pins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uninvited: Vec<String>,
    /// Nodes of an older build, which supports no rules about who may use an app, and no lists of sessions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<String>,
    /// Nodes that run the previous release, 12eaf8d. It enforces access rules but announces no capabilities.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previous_release: Vec<String>,
    /// The capabilities that all nodes lack. This preserves the timing of a plan that predates them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_capabilities: Vec<u8>,
    /// Faults may last until this time. All faults end when it has come and all acts are done.
    #[serde(default, skip_serializing_if = "is_default")]
    pub until: Span,
    /// The nodes that heal in the end; the others stay cut off for ever. Empty: all heal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub heals: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub gossip: Gossip,
    #[serde(default, skip_serializing_if = "is_default")]
    pub tokens: Tokens,
    /// Whether nodes have a port for replica links, and whether they require a secret on it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub link: Link,
    #[serde(default, skip_serializing_if = "is_default")]
    pub callers: Callers,
    #[serde(default, rename = "faults", alias = "weather", skip_serializing_if = "is_default")]
    pub weather: FaultProfile,
    /// The error of each inaccurate clock, by node name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clocks: BTreeMap<String, ClockError>,
    /// The steps and expectations, in the order of the file.
    #[serde(skip)]
    pub acts: Vec<Act>,
}

/// Whether the nodes are a cluster at the beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Start {
    /// Every node that starts pins every other.
    #[default]
    Cluster,
    /// Every node has the pins of all others on its disk before it starts for the first time.
    Acquainted,
    /// No node knows another one; steps make them a cluster.
    #[serde(rename = "unpinned", alias = "strangers")]
    Strangers,
}

/// A step or an expectation, with its line in the file.
#[derive(Clone, Debug, PartialEq)]
pub struct Act {
    /// The line of the file, from 1; 0 in a plan that was drawn.
    pub line: usize,
    /// The heading of a scene that begins with this act.
    pub scene: Option<String>,
    pub what: What,
}

#[derive(Clone, Debug, PartialEq)]
pub enum What {
    Step(Step),
    Expect(Expect),
}

impl Plan {
    /// A plan with this many nodes, in which nothing happens.
    pub fn of(nodes: usize) -> Plan {
        Plan {
            version: VERSION,
            story: String::new(),
            seed: 0,
            forgiving: false,
            patterns: false,
            real_cryptography: false,
            sqlite: false,
            origin: patterns::Origin::default(),
            nodes: names::numbered(nodes),
            start: Start::default(),
            cluster_key: false,
            absent: Vec::new(),
            newcomers: Vec::new(),
            uninvited: Vec::new(),
            older: Vec::new(),
            previous_release: Vec::new(),
            without_capabilities: Vec::new(),
            until: Span::default(),
            heals: Vec::new(),
            gossip: Gossip::default(),
            tokens: Tokens::default(),
            link: Link::default(),
            callers: Callers::default(),
            weather: FaultProfile::default(),
            clocks: BTreeMap::new(),
            acts: Vec::new(),
        }
    }

    /// Reads and checks a plan. `file` is used only in error messages.
    ///
    /// # Errors
    /// The file, the line, what is wrong there and what would be right.
    pub fn parse(file: &str, text: &str) -> Result<Plan, PlanError> {
        let text = symbolon_engine::text::normalize(text);
        let plan = read::read(file, &text)?;
        check::check(file, &text, &plan)?;
        Ok(plan)
    }

    /// The plan as TOML, which [`Plan::parse`] reads.
    pub fn to_toml(&self) -> String {
        write::write(self)
    }

    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.acts.iter().filter_map(|act| match &act.what {
            What::Step(step) => Some(step),
            What::Expect(_) => None,
        })
    }

    pub fn has_errands(&self) -> bool {
        self.steps().any(|step| matches!(step.verb, Verb::Errand(_)))
    }

    /// Whether the plan has operations of the mixed workload.
    pub fn has_workload(&self) -> bool {
        self.steps().any(|step| matches!(step.verb, Verb::Perform(_)))
    }

    pub fn place(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node == name)
    }

    pub fn heals(&self, place: usize) -> bool {
        self.heals.is_empty() || self.heals.contains(&self.nodes[place])
    }

    pub fn is_older(&self, place: usize) -> bool {
        self.older.contains(&self.nodes[place])
    }

    /// Whether a node runs this build, and not an earlier one.
    pub fn is_current(&self, place: usize) -> bool {
        !self.is_older(place) && !self.previous_release.contains(&self.nodes[place])
    }

    pub(crate) fn replicates_audit_log(&self, place: usize) -> bool {
        self.is_current(place) && !self.without_capabilities.contains(&symbolon_core::state::Capability::AUDIT_LOG.0)
    }

    pub fn is_newcomer(&self, place: usize) -> bool {
        self.newcomers.contains(&self.nodes[place])
    }

    /// Whether a node runs from the beginning.
    pub fn starts_first(&self, place: usize) -> bool {
        !self.absent.contains(&self.nodes[place]) && !self.is_newcomer(place)
    }

    /// Whether the cluster has a cluster key, which it needs to admit and expel nodes.
    pub fn has_cluster_key(&self) -> bool {
        self.cluster_key
            || !self.newcomers.is_empty()
            || self.expels()
            || self.steps().any(|step| matches!(step.verb, Verb::Leave(_)))
    }

    /// Whether a step expels a node.
    pub fn expels(&self) -> bool {
        self.steps().any(|step| matches!(step.verb, Verb::Expel(_)))
    }

    /// Whether a node is a member, which means that the other nodes pin it.
    pub fn invites(&self, place: usize) -> bool {
        !self.uninvited.contains(&self.nodes[place])
    }

    /// How long a node may take to serve while faults persist, in milliseconds. Waits for unreachable peers and their
    /// clock votes end after two heartbeats, each followed by a failed round, and then the node tries its peers again.
    pub fn recovery_ms(&self) -> u64 {
        let gossip = self.gossip.config();
        2_500 + (2 * (gossip.heartbeat + gossip.interval) + 3 * gossip.round_timeout).as_millis() as u64
    }

    /// The time that a transfer of this many cells takes beyond one round, in milliseconds.
    pub fn transfer_ms(&self, cells: usize) -> u64 {
        let round_ms = 2 * (self.weather.latency.max.ms() + self.weather.commit.max.ms());
        (cells / self.gossip.config().part_cells.max(1)) as u64 * round_ms
    }

    /// How long the healed nodes may take to agree, in milliseconds. Lost rounds have to time out, the next ones wait
    /// for at most a heartbeat, and a few more rounds pass until every change has reached every node.
    pub fn settle_ms(&self) -> u64 {
        let gossip = self.gossip.config();
        let ms = |span: std::time::Duration| span.as_millis() as u64;
        let slow = self.weather.latency.max.ms().max(self.weather.slow.up_to.ms()) + self.weather.commit.max.ms();
        3_000 + 3 * ms(gossip.round_timeout) + 4 * ms(gossip.heartbeat) + 10 * ms(gossip.interval) + 20 * slow
    }
}

fn version() -> u32 {
    VERSION
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

//! Runs a plan on a simulated cluster: its steps, faults, calls and final verdict. All simulated modes share this
//! code, and each supplies its own nodes, network and time.

pub mod actions;
mod addresses;
pub(crate) mod anchors;
mod armed_faults;
pub mod byzantine;
mod cleanups;
pub(crate) mod conditions;
mod convergence;
mod coverage;
mod expectations;
pub(crate) mod fault_pairs;
mod forged_tokens;
mod healed;
pub(crate) mod inspection;
mod names;
mod newcomers;
mod nodes;
mod operations;
mod outages;
pub(crate) mod phases;
mod probes;
pub(crate) mod recording;
pub(crate) mod recovery;
pub(crate) mod request;
pub(crate) mod responses;
pub(crate) mod scheduler;
pub mod snapshot;
mod start;
mod status;
pub(crate) mod steps;
pub(crate) mod targets;
pub(crate) mod validate;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use symbolon_core::config::Config;
use symbolon_core::crypto::Crypto;
use symbolon_core::link::Secrets;
use symbolon_core::state::View;
use symbolon_core::time::Now;
use symbolon_core::wire::audit_copy::AuditKey;
use symbolon_engine::WorkCounts;

use self::byzantine::{ForgedFrame, ForgeryLog, MemberSecrets};
pub use self::convergence::{ConvergenceOutcome, FaultConvergence};
pub use self::expectations::ReplySlot;
pub use self::names::{IssuedCredential, NameBindings};
pub use self::nodes::{FaultEnd, Links, Nodes};
pub use self::outages::AppOutages;
pub use self::phases::Verdict;
pub use self::request::{CoreCall, HttpCall, StepRequest};
pub use self::scheduler::PlanEntryResult;
use self::snapshot::ViewSnapshot;
use crate::checks::availability::serving::{DeliveredReply, ServingCheck};
use crate::checks::credentials::revocation::RevocationProbes;
use crate::checks::workload::{CREDENTIALS, EDITS, ObjectCheck};
use crate::checks::{Checks, ReplicaHosts, Scene, Violation};
use crate::client::Admission;
use crate::coverage::{Coverage, NamedCounters};
use crate::environment::conditions::{FaultConditions, FaultyMessage, NodeFaults};
use crate::history::{FrameDecoder, Recorder};
use crate::model::IntrospectionResult;
use crate::observation::{MintedToken, Observation};
use crate::plan::action::StoreFault;
use crate::plan::{KeyedRng, Plan};
use crate::workload::Workload;

/// The run state that all simulated modes share.
pub struct RunState {
    pub plan: Arc<Plan>,
    pub chance: KeyedRng,
    pub script: scheduler::PlanProgress,
    pub(crate) anchors: anchors::Anchors,
    pub checks: Checks,
    pub conditions: FaultConditions,
    pub serving: ServingCheck,
    revocations: RevocationProbes,
    pub names: NameBindings,
    pub targets: targets::StepTargets,
    pub app_outages: AppOutages,
    armed_faults: armed_faults::ArmedFaults,
    /// All tokens that were issued. `named` gives the index of the token that a name of the plan stands for.
    pub tokens: Vec<MintedToken>,
    pub named: BTreeMap<String, usize>,
    /// The results of all introspections.
    pub judgements: Vec<IntrospectionResult>,
    pub open: BTreeMap<u64, responses::PendingCall>,
    pub calls: u64,
    pub counts: WorkCounts,
    pub said: ForgeryLog,
    pub coverage: Coverage,
    /// What the run exercised: routes, collections, credentials and so on.
    pub tally: NamedCounters,
    convergence: convergence::ConvergenceTracker,
    /// False in a run that only measures times. In a large cluster, the checks cost as much as the nodes.
    pub(crate) checks_invariants: bool,
    tracker: coverage::CoverageTracker,
    fault_pairs: fault_pairs::FaultPairs,
    logs: status::SceneLogs,
    verdict_cache: inspection::VerdictCache,
    /// The recorder that writes the run's history, if the run keeps one.
    pub recorder: Option<Box<Recorder>>,
    pub healed: bool,
    /// A failure that no check found, such as a node that does not boot.
    pub trouble: Option<String>,
}

/// A simulated cluster. It extends [`Nodes`] with the time, state access and recording that plans and checks need.
pub trait SimulatedCluster: Nodes {
    /// The run state that all simulated modes share.
    fn run(&self) -> &RunState;
    fn run_mut(&mut self) -> &mut RunState;
    /// Reports an observation at this node to all invariant checks.
    fn observe(&mut self, node: usize, observation: &Observation<'_>);
    /// The recorder of the history, if there is one.
    fn recorder(&mut self) -> Option<&mut Recorder>;

    fn at_ms(&self) -> u64;
    /// The interval between convergence checks, in milliseconds.
    fn look_ms(&self) -> u64;
    /// Runs the fault phase, up to the heal. Returns false on a failure.
    fn storm(&mut self) -> bool;
    /// Lets time pass up to this instant. Returns false once something has failed.
    fn pass_until(&mut self, end_ms: u64) -> bool;
    /// Schedules the plan to continue at this time, or soon after.
    fn wake(&mut self, at_ms: u64);

    /// Whether nodes communicate through simulated sockets, and thus have addresses and replica links.
    fn has_sockets(&self) -> bool {
        false
    }
    /// The faults that are injected into a node now.
    fn faults(&self, _node: usize) -> NodeFaults {
        NodeFaults::default()
    }
    /// Advances the wall clocks of all nodes and callers.
    fn advance_calendar(&mut self, _span_ms: u64) {}
    /// Reloads a node whose write has failed, in a mode without the production code that does so.
    fn retry_disk(&mut self, _node: usize) {}
    /// Makes a fault wait for its point in the node's store. Returns false in a mode without fault points.
    fn arm_store_fault(&mut self, _node: usize, _fault: StoreFault) -> bool {
        false
    }
    /// Damages a row in the database of a running node. Returns false if that is not possible.
    fn damage_open_database(&mut self, _node: usize) -> bool {
        false
    }
    /// Replaces a stopped node's data and its list of members by those of a backup.
    fn restore_members(&mut self, _node: usize, _backup: &str) {}
    /// Changes a node's configuration for the rest of the run. A running node reloads it.
    fn edit_config(&mut self, _node: usize, _edit: ConfigEdit) {}
    /// Makes a node's open replica links drop all further data silently. Returns false if it has none that work.
    fn blackhole_links(&mut self, _node: usize) -> bool {
        false
    }
    /// Runs `symbolon node resume`, perhaps with the ID of a peer.
    fn resume_node(&mut self, _node: usize, _peer: Option<String>) {}
    /// Runs `symbolon node clear-clone`.
    fn clear_clone(&mut self, _node: usize) {}
    /// An operator gives a node the address and keys of one peer, and does nothing on that peer.
    fn introduce(&mut self, _node: usize, _peer: usize) {}

    /// A node with its secret keys, as an attacker who stole them sees it.
    fn member(&self, node: usize) -> MemberSecrets;
    /// The replica link secrets that a node is configured with.
    fn link_secrets(&self, _node: usize) -> Secrets {
        Secrets::default()
    }
    /// Stores what a newcomer received when it joined, before its first start.
    fn store_admission(&mut self, node: usize, admission: Admission);
    /// The view that a node publishes, while it runs.
    fn view(&self, node: usize) -> Option<Arc<View>>;
    /// The state snapshot from which a node currently serves requests.
    fn shown(&self, node: usize) -> Option<Arc<View>> {
        self.view(node)
    }
    fn now(&self, node: usize) -> Now;
    fn crypto(&self, node: usize) -> &Crypto;
    /// The number of requests that a node has sent to peers.
    fn asked(&self, node: usize) -> u64;
    /// Whether no write of a node is waiting or under way.
    fn disk_is_idle(&self, node: usize) -> bool;
    /// The replicated audit entries in a node's database since this time. `None` without a real database.
    fn audit_keys(&self, _node: usize, _since_ms: i64) -> Option<Vec<AuditKey>> {
        None
    }
    /// Compares a node's disk with its state, after all other checks.
    fn check_stored_state(&mut self);
    fn clear_up(&mut self) {}
    /// Delivers a forged frame. It travels like other frames, but awaits no reply and is exempt from the fault
    /// profile.
    fn bring(&mut self, sealed: ForgedFrame);
    /// Starts a process with the identity of another node and a copy of its disk. Returns false if a process runs on
    /// the node already, or if there is nothing to copy.
    fn begin_as(&mut self, node: usize, of: usize) -> bool;
    /// Sends a call in the form that this mode uses. Its result goes to `responses::handle_result` under this number.
    /// With `repeats`, the call may be retried while the node is not ready.
    fn ask(&mut self, node: usize, number: u64, call: (CoreCall, HttpCall), repeats: bool);
    /// Sends `GET` for an expectation. Requests to the admin API use the operator's session.
    fn http_get(&mut self, _node: usize, _path: String) -> ReplySlot {
        Arc::new(OnceLock::from(Err("this mode has no HTTP; use turmoil mode".into())))
    }
}

/// A change of a node's configuration.
pub type ConfigEdit = Box<dyn Fn(&mut Config) + Send>;

impl dyn SimulatedCluster + '_ {
    /// Fails the run now, unless it has failed already.
    pub(crate) fn fail(&mut self, violation: Violation) {
        let at_ms = self.at_ms();
        self.run_mut().checks.record_violation(at_ms, violation);
    }

    /// Records something in the history, if there is one.
    pub(crate) fn with_recorder(&mut self, record: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = self.recorder() {
            record(recorder);
        }
    }
}

impl RunState {
    /// The state of a run that has not begun.
    pub fn new(plan: &Plan) -> RunState {
        let mut run = RunState {
            plan: Arc::new(plan.clone()),
            chance: KeyedRng::new(plan.seed, 50),
            script: scheduler::PlanProgress::default(),
            anchors: anchors::Anchors::new(plan),
            checks: Checks::new(plan),
            conditions: FaultConditions::new(plan),
            serving: ServingCheck::new(plan),
            revocations: RevocationProbes::default(),
            names: NameBindings::default(),
            app_outages: AppOutages::default(),
            armed_faults: Default::default(),
            targets: targets::StepTargets::default(),
            tokens: Vec::new(),
            named: BTreeMap::new(),
            judgements: Vec::new(),
            open: BTreeMap::new(),
            calls: 0,
            counts: WorkCounts::default(),
            said: ForgeryLog::default(),
            verdict_cache: inspection::VerdictCache::default(),
            coverage: Coverage::default(),
            tally: NamedCounters::default(),
            convergence: convergence::ConvergenceTracker::new(plan.nodes.len()),
            checks_invariants: true,
            tracker: coverage::CoverageTracker::default(),
            fault_pairs: fault_pairs::FaultPairs::default(),
            logs: status::SceneLogs::new(plan),
            recorder: None,
            healed: false,
            trouble: None,
        };
        if plan.has_workload() {
            run.names.workload = Workload::new(plan, run.tally.clone());
            run.checks.add(&CREDENTIALS, Box::new(run.names.workload.clone()));
            run.checks.add(&EDITS, Box::new(ObjectCheck::new(run.names.workload.clone())));
        }
        run
    }

    /// The run at the instant when a node handles an event.
    pub fn scene<'a>(&'a self, hosts: &'a dyn ReplicaHosts, node: usize, at_ms: u64) -> Scene<'a> {
        Scene { plan: &self.plan, conditions: &self.conditions, hosts, tally: &self.tally, node, at_ms }
    }

    pub(crate) fn is_passing(&self) -> bool {
        self.checks.failure().is_none() && self.trouble.is_none()
    }

    /// Passes a reply to the check `serving` before the node handles it.
    pub(crate) fn record_reply(&mut self, reply: DeliveredReply<'_>, decoder: impl FnOnce() -> FrameDecoder) {
        self.serving.record_reply(&self.plan, &self.conditions, reply, decoder);
    }

    /// Records what the network does to a message that is sent now.
    pub(crate) fn record_faulty_message(&mut self, message: FaultyMessage) {
        self.conditions.message_faults.record(&self.plan, message);
        self.serving.record_faulty_message(message);
    }

    /// Allocates a number for a new call, unique within the run.
    pub(crate) fn next_call_number(&mut self) -> u64 {
        self.calls += 1;
        self.calls
    }

    /// The token that a name of the plan stands for.
    pub fn token(&self, name: &str) -> Option<&MintedToken> {
        self.tokens.get(*self.named.get(name)?)
    }
}

/// Combines a view with the node's present clocks and its cryptography, to check tokens and sessions against it.
pub(crate) fn node_snapshot<'s>(cluster: &'s dyn SimulatedCluster, node: usize, view: &'s View) -> ViewSnapshot<'s> {
    ViewSnapshot { view, crypto: cluster.crypto(node), now: cluster.now(node) }
}

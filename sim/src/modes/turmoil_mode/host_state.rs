//! The state of one host in turmoil mode: identity, disk, clock and incarnation. The node's simulated ports share it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use symbolon_core::config::Config;
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::{IdentityKeys, StoreVerifier};
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_engine::Reseed;
use symbolon_server::cluster::link::Links;
use symbolon_server::config::Settings;
use symbolon_server::runtime::handle::Handle;
use symbolon_server::runtime::node::NodeError;
use tokio::sync::watch;

use super::crypto;
use super::disk::TurmoilDisk;
use super::keyring::LinkSecretKeyring;
use super::record::TraceLog;
use super::rng::ReseedableRng;
use super::sessions::{self, SessionRegistry};
use super::sqlite::SqliteDisk;
use super::suspension::Suspension;
use crate::active_mutant::ActiveMutant;
use crate::coverage::NamedCounters;
use crate::environment::crypto::SeededRandom;
use crate::environment::receivers::Receivers;
use crate::environment::{self, ExternalServices, config_file};
use crate::modes::simulated::{self, Clock};
use crate::plan::{AnchorEvent, KeyedRng};
use crate::runner::anchors::Anchors;
use crate::runner::{AppOutages, RunState};

const STORE_STREAM: u64 = 214;

pub(super) struct HostState {
    pub index: usize,
    pub config: Arc<Config>,
    pub settings: Option<Settings>,
    pub crypto: Crypto,
    pub source: Arc<SeededRandom>,
    pub rng: ReseedableRng,
    pub record: Arc<TraceLog>,
    pub register: Arc<SessionRegistry>,
    pub keyring: LinkSecretKeyring,
    pub app_outages: AppOutages,
    pub receivers: Receivers,
    pub tally: NamedCounters,
    pub anchors: Anchors,
    /// Whether a step may have to start between a commit and its report.
    pub intercepts_reports: bool,
    pub outside: Arc<ExternalServices>,
    /// Whether the node has a mail server and a directory, which the workload needs.
    pub has_services: bool,
    pub suspension: Suspension,
    keys: Mutex<IdentityKeys>,
    disk: Mutex<TurmoilDisk>,
    clock: Mutex<Clock>,
    incarnation: Mutex<RunningNode>,
}

#[derive(Default)]
pub(super) struct RunningNode {
    /// The number of the incarnation. Anything that belongs to an earlier one is ignored.
    pub number: u64,
    pub runs: bool,
    /// The handle to the node's replica, while the node runs.
    pub handle: Option<Handle>,
    /// The node's replica links, if the plan has a port for them.
    pub links: Option<Arc<Links>>,
    pub stopper: Option<watch::Sender<bool>>,
    pub is_stopping: bool,
    pub view: Option<Arc<View>>,
    /// When the node's replica was booted last, by its own clock.
    pub began: Wall,
    /// When the simulator next requests the replica's statistics.
    pub next_report_ms: u64,
    /// The reason why the node's process ended by itself, if it did.
    pub exit_error: Option<NodeError>,
    /// The configuration after a join, an upgrade or another step that has changed it.
    pub changed_config: Option<Arc<Config>>,
    /// Whether the file that names the cluster key is missing.
    pub lacks_cluster_key: bool,
    /// Whether the node's disk was replaced since its last incarnation.
    pub disk_replaced: bool,
}

impl HostState {
    pub(super) fn new(
        run: &RunState,
        index: usize,
        record: Arc<TraceLog>,
        register: Arc<SessionRegistry>,
        mutant: Option<ActiveMutant>,
        reseed: Option<Reseed>,
    ) -> HostState {
        let plan = &*run.plan;
        let tally = run.tally.clone();
        let rng = KeyedRng::new(plan.seed, 500).at(index as u64);
        let source = Arc::new(SeededRandom::new(rng.at(100).to_u64()));
        let crypto = match plan.real_cryptography {
            true => crypto::seeded_crypto(source.clone()),
            false => environment::crypto::fake_crypto(source.clone()),
        };
        let (keyring, mut config) =
            (LinkSecretKeyring::new(plan.link, index), simulated::node_config(plan, index, "whole", "http"));
        if keyring.has_link_port() {
            config.link_address = sessions::address(&config.name);
        }
        let settings = plan.has_workload().then(|| config_file::parse_settings(&config.name, &[]));
        if let Some(settings) = &settings {
            config = config_file::merge_with_planned(settings, config);
        }
        let sqlite = SqliteDisk::new(rng.at(STORE_STREAM), tally.clone());
        let disk = TurmoilDisk::new(index, record.clone(), plan.faults.commit, mutant, sqlite);
        HostState {
            index,
            config: Arc::new(config),
            settings,
            keys: Mutex::new(IdentityKeys::generate(&crypto)),
            crypto,
            source,
            rng: ReseedableRng { rng, reseed },
            record,
            register,
            keyring,
            tally,
            anchors: Anchors::default(),
            intercepts_reports: plan.awaits_event(AnchorEvent::Durable),
            app_outages: AppOutages::default(),
            receivers: Receivers::default(),
            outside: Arc::new(ExternalServices::new(plan)),
            has_services: plan.has_workload(),
            suspension: Suspension::default(),
            disk: Mutex::new(disk),
            clock: Mutex::new(Clock::new(plan, index)),
            incarnation: Mutex::default(),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.config.name
    }

    /// The configuration with which the node would start now.
    pub(super) fn current_config(&self) -> Arc<Config> {
        self.incarnation().changed_config.clone().unwrap_or_else(|| self.config.clone())
    }

    /// The view that the node publishes, while it runs.
    pub(super) fn view(&self) -> Option<Arc<View>> {
        let incarnation = self.incarnation();
        incarnation.handle.as_ref().and(incarnation.view.clone())
    }

    pub(super) fn keys(&self) -> IdentityKeys {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn store_verifier(&self) -> StoreVerifier {
        StoreVerifier::new(self.crypto.clone(), self.keys())
    }

    /// Gives the node another identity, from its next incarnation on.
    pub(super) fn set_identity(&self, keys: IdentityKeys) {
        *self.keys.lock().unwrap_or_else(PoisonError::into_inner) = keys;
    }

    pub(super) fn disk(&self) -> MutexGuard<'_, TurmoilDisk> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn clock(&self) -> MutexGuard<'_, Clock> {
        self.clock.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn incarnation(&self) -> MutexGuard<'_, RunningNode> {
        self.incarnation.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

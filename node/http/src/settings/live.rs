//! Provides the mail relay, the directory client and the branding that the current settings select. They are looked
//! up on each use, with no background task, so changes also apply after a restart, a reload or a join.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwapOption;
use symbolon_base::config::{Settings, sections};
use symbolon_base::formats::mail_message::Message;
use symbolon_base::ports::{
    BlockingPool, BoxFuture, Connector, DeliveryError, Directory, Mail, Ports, Relay, Workload,
};
use symbolon_base::runtime::handle::Handle;
use symbolon_core::fault::Invalid;
use symbolon_core::oauth::ProbeResponse;
use symbolon_core::request::{DirectoryResponse, UpstreamRequest, Work, WorkResult};
use symbolon_core::state::{MergedSection, SectionName, View};
use tokio::sync::OwnedSemaphorePermit;
use zeroize::Zeroizing;

use super::SectionCandidate;
use crate::setup::branding::Branding;

const UNTRUSTED_MAIL_SETTINGS_ERROR: &str =
    "a restricted API token changed the mail settings while this link was queued: create a new link";

/// A client for a section; `Ok(None)` if the node's own port serves it.
type SectionClient<T> = Result<Option<Arc<T>>, String>;

/// The settings that apply on this node.
pub struct LiveSettings {
    pub(super) handle: Handle,
    connector: Arc<dyn Connector>,
    /// The node's own configuration. A simulated node has none.
    node: ArcSwapOption<Settings>,
    /// Why the latest scheduled backup failed.
    pub backup_failure: ArcSwapOption<String>,
    /// Whether the last reload failed, so that a restart would fail too.
    pub has_reload_failed: AtomicBool,
    own_directory: Option<Arc<dyn Directory>>,
    pub(super) own_branding: Arc<Branding>,
    relay: SectionCache<SectionClient<dyn Relay>>,
    directory: SectionCache<SectionClient<dyn Directory>>,
    branding: SectionCache<Arc<Branding>>,
}

/// A value that is built from a section, and kept until the section changes.
struct SectionCache<T>(Mutex<Option<(Arc<MergedSection>, T)>>);

impl<T: Clone> SectionCache<T> {
    fn new() -> SectionCache<T> {
        SectionCache(Mutex::new(None))
    }

    fn get(&self, section: &Arc<MergedSection>, is_current: impl Fn(&T) -> bool, build: impl FnOnce() -> T) -> T {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match &*kept {
            Some((source, value)) if Arc::ptr_eq(source, section) && is_current(value) => value.clone(),
            _ => kept.insert((section.clone(), build())).1.clone(),
        }
    }
}

impl LiveSettings {
    /// Redirects the ports for mail and for directory lookups, so that they follow the cluster's settings.
    pub fn install(
        ports: &mut Ports,
        handle: &Handle,
        node: Option<&Settings>,
        branding: &Branding,
    ) -> Arc<LiveSettings> {
        let settings = Arc::new(LiveSettings {
            handle: handle.clone(),
            connector: ports.connector.clone(),
            node: ArcSwapOption::empty(),
            backup_failure: ArcSwapOption::empty(),
            has_reload_failed: AtomicBool::new(false),
            own_directory: ports.directory.clone(),
            own_branding: Arc::new(branding.clone()),
            relay: SectionCache::new(),
            directory: SectionCache::new(),
            branding: SectionCache::new(),
        });
        node.into_iter().for_each(|node| settings.reload(node));
        ports.mail = Arc::new(OverridablePort { local: ports.mail.clone(), settings: settings.clone() });
        ports.blocking_pool =
            Arc::new(OverridablePort { local: ports.blocking_pool.clone(), settings: settings.clone() });
        settings
    }

    /// Replaces the node's own configuration.
    pub fn reload(&self, node: &Settings) {
        self.node.store(Some(Arc::new(Settings { socket: None, identity_key: None, ..node.clone() })));
    }

    /// The node's own configuration.
    pub fn node_settings(&self) -> Option<Arc<Settings>> {
        self.node.load_full()
    }

    /// The port that creates clients from settings.
    pub fn connector(&self) -> &dyn Connector {
        &*self.connector
    }

    /// The sections that the node's own configuration sets.
    pub fn local_sections(&self) -> Vec<SectionName> {
        self.node_settings().map(|node| node.local_sections().into_keys().collect()).unwrap_or_default()
    }

    /// A section of the node's own configuration, as a replacement for the cluster's value. This call reads files.
    ///
    /// # Errors
    /// A file cannot be read, or the section is not valid as a cluster-wide setting.
    pub(crate) fn local_candidate(&self, section: &SectionName) -> Result<Option<SectionCandidate>, Invalid> {
        let local = self.node_settings().and_then(|node| node.local_sections().remove(section));
        let candidate = local.map(|local| SectionCandidate::from_local(section, local)).transpose()?;
        Ok(candidate.map(|candidate| candidate.replacing_current(&self.handle.view())))
    }

    /// The directory of users.
    pub fn directory(&self) -> Option<Arc<dyn Directory>> {
        self.cluster_directory(&self.handle.view()).ok()?.or_else(|| self.own_directory.clone())
    }

    /// The branding of the pages.
    pub fn branding(&self) -> Arc<Branding> {
        let view = self.handle.view();
        let Some(section) = view.applied_section(&SectionName::Pages) else { return self.own_branding.clone() };
        let images = view.section_images(&SectionName::Pages);
        let build = || {
            let parsed = parse(&SectionName::Pages, section).unwrap_or_else(|_| Settings::blank());
            Arc::new(self.own_branding.with_section(&parsed, &images))
        };
        self.branding.get(section, |branding| branding.images() == images, build)
    }

    fn cluster_directory(&self, view: &View) -> SectionClient<dyn Directory> {
        let Some(section) = view.applied_section(&SectionName::Directory) else { return Ok(None) };
        let build = || self.connector.directory(&parse(&SectionName::Directory, section)?.directory);
        self.directory.get(section, |_| true, build)
    }

    fn cluster_relay(&self, view: &View) -> SectionClient<dyn Relay> {
        let Some(section) = view.applied_section(&SectionName::Mail) else { return Ok(None) };
        self.relay.get(section, |_| true, || self.connector.relay(&parse(&SectionName::Mail, section)?.mail))
    }
}

/// Parses a stored section. Only a release with other rules can have stored one that is invalid here.
fn parse(name: &SectionName, section: &MergedSection) -> Result<Settings, String> {
    sections::parse(name, &section.settings).map_err(|problem| {
        tracing::error!(section = %name, %problem, "this node cannot apply a section of the cluster's settings");
        format!("{name}.{problem}")
    })
}

/// One of the node's own ports, which the cluster's settings replace while they apply.
struct OverridablePort<T: ?Sized> {
    local: Arc<T>,
    settings: Arc<LiveSettings>,
}

impl Mail for OverridablePort<dyn Mail> {
    fn is_configured(&self) -> bool {
        let view = self.settings.handle.view();
        let has_server = |section: &Arc<MergedSection>| !section.settings.text("server").is_empty();
        view.applied_section(&SectionName::Mail).is_some_and(has_server) || self.local.is_configured()
    }

    fn send(&self, message: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        let view = self.settings.handle.view();
        if message.needs_trusted_mail && view.lesser_role_may_read_mail() {
            let error = DeliveryError::mail_specific(UNTRUSTED_MAIL_SETTINGS_ERROR.to_owned());
            return Box::pin(std::future::ready(Err(error)));
        }
        match self.settings.cluster_relay(&view) {
            Ok(Some(relay)) => relay.send(message),
            Ok(None) => self.local.send(message),
            Err(problem) => Box::pin(std::future::ready(Err(DeliveryError::new(true, problem)))),
        }
    }

    fn change(&self, server: Option<Arc<dyn Relay>>) {
        self.local.change(server);
    }
}

impl BlockingPool for OverridablePort<dyn BlockingPool> {
    fn hash_without_queueing(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        self.local.hash_without_queueing(work)
    }

    fn work(&self, work: Work) -> BoxFuture<Option<WorkResult>> {
        let Work::QueryDirectory(inquiry) = work else { return self.local.work(work) };
        let view = self.settings.handle.view();
        match self.settings.cluster_directory(&view) {
            Ok(Some(directory)) => {
                let attested = directory.attest(inquiry);
                Box::pin(async move { attested.await.map(WorkResult::DirectoryResponse) })
            }
            Ok(None) if view.directory().is_some() => self.local.work(Work::QueryDirectory(inquiry)),
            // A password must not reach the server that only lists the hosts of nodes.
            Ok(None) | Err(_) => {
                Box::pin(std::future::ready(Some(WorkResult::DirectoryResponse(DirectoryResponse::Silent))))
            }
        }
    }

    fn delay_refusal(&self, password: Zeroizing<String>, started_micros: u64) -> BoxFuture<()> {
        self.local.delay_refusal(password, started_micros)
    }

    fn probe(&self, call: UpstreamRequest) -> BoxFuture<ProbeResponse> {
        self.local.probe(call)
    }

    fn reserve(&self, workload: Workload) -> BoxFuture<Option<OwnedSemaphorePermit>> {
        self.local.reserve(workload)
    }

    fn run(&self, job: Box<dyn FnOnce() + Send>) {
        self.local.run(job);
    }
}

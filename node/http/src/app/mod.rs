//! The state that all handlers share, and the execution of their requests on the core.

pub mod audit_events;
pub(crate) mod client_address;
pub mod component;
pub(crate) mod cookies;
mod health;
mod revocation_probe;
mod signing_queue;
pub(crate) mod submission;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use symbolon_base::callers::TrustedProxies;
use symbolon_base::certificate::{CaAlarms, CertificateFiles};
use symbolon_base::cluster::link::Links;
use symbolon_base::cluster::members::PeerQueryClient;
use symbolon_base::config::IssuerLocation;
use symbolon_base::formats::urls::origin_of;
use symbolon_base::mail::Mailer;
use symbolon_base::pki::tls::ServerTls;
use symbolon_base::ports::{Acceptor, BlockingPool, Clock, Kerberos, PodVerifier, Ports, Storage};
use symbolon_base::runtime::handle::Handle;
use symbolon_base::runtime::task;
use symbolon_base::telemetry::Metrics;
use symbolon_core::crypto::{Crypto, SigningKey};
use symbolon_core::oauth::OAuthError;
use symbolon_core::request::{self, Actor, AnyQuestion, AnyResponse, Question, Receipt, Unavailable, WriteConcern};
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use tokio::sync::watch;

use self::audit_events::RefusalLogLimits;
use self::component::{Component, ComponentMap};
use self::health::{MonitoredMail, SharedHealth};
use self::signing_queue::SigningQueue;
use self::submission::ActiveSubmission;
use crate::limit::BucketHashKey;
use crate::settings::live::LiveSettings;
use crate::setup::branding::Branding;

/// A request waits this long for the replica, beyond the time that its write concern allows.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(15);

/// The additional time for a request that has started slow work. An imported password waits in the hashing queue twice.
const SLOW_WORK_TIMEOUT: Duration = Duration::from_secs(45);

/// The state shared by all handlers.
pub struct App {
    pub handle: Handle,
    pub crypto: Crypto,
    /// The gossip key, which also signs the answer to a node that joins.
    pub(crate) signer: Arc<dyn SigningKey>,
    pub clock: Arc<dyn Clock>,
    pub metrics: Arc<Metrics>,
    pub(crate) storage: Arc<dyn Storage>,
    pub blocking_pool: Arc<dyn BlockingPool>,
    pub(crate) kerberos: Option<Arc<dyn Kerberos>>,
    /// Verifies the Kerberos tickets of users.
    pub(crate) acceptor: Option<Arc<dyn Acceptor>>,
    pub(crate) pods: Option<Arc<dyn PodVerifier>>,
    pub mailer: Mailer,
    pub(crate) health: Arc<SharedHealth>,
    pub(crate) trusted_proxies: Arc<TrustedProxies>,
    refusals: RefusalLogLimits,
    pub(crate) signing_queue: SigningQueue,
    /// The replica links, whose settings decide whether peers have to prove a secret.
    pub(crate) links: Option<Arc<Links>>,
    /// The branding of this node's own configuration. [`App::branding`] has the name, logo and colour that apply.
    pub branding: Branding,
    /// The cluster-wide settings, as they apply on this node.
    pub(crate) settings: Arc<LiveSettings>,
    /// The TLS configuration, with the certificate that callers see; `None` without TLS.
    pub(crate) tls: Option<Arc<ArcSwap<ServerTls>>>,
    /// Sends queries to the other members.
    pub members: Arc<PeerQueryClient>,
    /// The file or variable from which this node read its issuer.
    pub(crate) issuer_place: IssuerLocation,
    /// The files of `tls.cert`. See also [`App::cluster_ca_files`].
    pub(crate) ca_files: Option<CertificateFiles>,
    pub(crate) ca_alarms: CaAlarms,
    /// Whether this node speaks TLS itself. Its cookies then have the prefix `__Host-`, which ties them to this host.
    pub over_tls: bool,
    /// The origin of the issuer, which is that of all our pages.
    pub(crate) origin: String,
    /// Turns true when the node stops.
    pub stop: watch::Receiver<bool>,
    pub hash_key: BucketHashKey,
    components: ComponentMap,
}

/// The parts of the HTTP interface that the node sets up, beside its ports.
pub struct HttpOptions {
    /// Counters and histograms.
    pub meters: Arc<Metrics>,
    /// The branding of the pages.
    pub branding: Branding,
    /// The cluster-wide settings.
    pub settings: Arc<LiveSettings>,
    /// The balancers and proxies that report the addresses of callers.
    pub callers: Arc<TrustedProxies>,
    /// The TLS configuration; `None` without TLS.
    pub tls: Option<Arc<ArcSwap<ServerTls>>>,
    /// The files of this node's certificate and of the cluster CA.
    pub office: Option<CertificateFiles>,
    /// The alarms about the cluster CA, which certificate renewal updates.
    pub ca_alarms: CaAlarms,
    /// Where its issuer is set.
    pub issuer_place: IssuerLocation,
    /// Turns true when the node stops. Event streams end then.
    pub stop: watch::Receiver<bool>,
}

impl App {
    /// The node's certificate from the cluster CA. It signs for other members, if the CA key is stored next to it.
    pub(crate) fn cluster_ca_files(&self) -> Option<CertificateFiles> {
        match self.settings.node_settings() {
            Some(settings) => self.ca_files.as_ref().and(CertificateFiles::of_cluster_certificate(&settings)),
            None => self.ca_files.clone(),
        }
    }

    pub fn new(
        handle: Handle,
        ports: Ports,
        signer: Arc<dyn SigningKey>,
        links: Option<Arc<Links>>,
        members: Arc<PeerQueryClient>,
        options: HttpOptions,
    ) -> App {
        let HttpOptions { meters, branding, settings, callers, tls, office: ca_files, issuer_place, stop, .. } =
            options;
        let config = handle.view().config.clone();
        let key = BucketHashKey(*ports.crypto.bytes());
        let health = Arc::new(SharedHealth::new(handle.clone(), ports.clock.clone()));
        let mail = Arc::new(MonitoredMail { server: ports.mail, health: health.clone() });
        App {
            crypto: ports.crypto,
            signer,
            clock: ports.clock,
            mailer: Mailer::new(mail, meters.clone()),
            health,
            metrics: meters,
            storage: ports.storage,
            blocking_pool: ports.blocking_pool,
            kerberos: ports.kerberos,
            acceptor: ports.acceptor,
            pods: ports.pods,
            trusted_proxies: callers,
            refusals: RefusalLogLimits::new(key),
            signing_queue: SigningQueue::for_available_cores(),
            links,
            branding,
            settings,
            tls,
            members,
            issuer_place,
            ca_files,
            ca_alarms: options.ca_alarms,
            over_tls: config.address.starts_with("https://"),
            origin: origin_of(&config.issuer),
            stop,
            hash_key: key,
            components: ComponentMap::default(),
            handle,
        }
    }

    /// This node's instance of a component. The first call creates it.
    pub fn component<T: Component>(&self) -> &T {
        self.components.get_or_create(self.hash_key)
    }

    pub fn now(&self) -> Wall {
        self.clock.now().wall
    }

    /// The branding that applies now.
    pub fn branding(&self) -> Arc<Branding> {
        self.settings.branding()
    }

    /// The number of nodes. Each node enforces rate limits separately, so refill intervals are multiplied by this
    /// number.
    pub(crate) fn node_count(&self) -> u64 {
        self.handle.view().nodes.len().max(1) as u64
    }

    /// Executes a core request: on the published view if that is enough, and otherwise on the replica.
    pub async fn execute<Q: Question>(
        &self,
        actor: Actor,
        request: Q,
        concern: Option<WriteConcern>,
    ) -> Result<(Q::Answer, Receipt), Unavailable> {
        // Only the replica can wait for acknowledgements from peers.
        if concern.is_none() {
            let view = self.handle.view();
            if let Some(answer) = request::try_from_view(&request, &view, self.clock.now(), &self.crypto) {
                return Ok((answer, Receipt { peers: view.pinned.len(), concern_met: true, ..Receipt::default() }));
            }
        }
        self.execute_on_replica(actor, request, concern).await
    }

    /// Executes a core request that is usually read-only. A refusal is recorded in the audit log.
    pub(crate) async fn execute_audited<Q, T>(
        &self,
        actor: Actor,
        request: Q,
    ) -> Result<Result<T, OAuthError>, Unavailable>
    where
        Q: Question<Answer = Result<T, OAuthError>>,
    {
        self.execute_audited_as(|| actor.clone(), request, |_, subject| subject.to_owned()).await
    }

    /// Like [`App::execute_audited`]. `redact` converts the request's subject into the form that the audit log
    /// records.
    /// `actor` is not called for a successful read.
    pub(crate) async fn execute_audited_as<Q, T>(
        &self,
        actor: impl Fn() -> Actor,
        request: Q,
        redact: fn(&View, &str) -> String,
    ) -> Result<Result<T, OAuthError>, Unavailable>
    where
        Q: Question<Answer = Result<T, OAuthError>>,
    {
        // Each answer has its own scope, so that the future reserves no space for one while it waits.
        if let Some(answer) = request::try_from_view(&request, &self.handle.view(), self.clock.now(), &self.crypto) {
            self.audit_if_refused::<Q, T>(&answer, actor, |view| redact(view, &request.subject()));
            return Ok(answer);
        }
        let subject = request.subject();
        let (answer, _) = self.execute_on_replica(actor(), request, None).await?;
        self.audit_if_refused::<Q, T>(&answer, actor, |view| redact(view, &subject));
        Ok(answer)
    }

    fn audit_if_refused<Q, T>(
        &self,
        answer: &Result<T, OAuthError>,
        actor: impl Fn() -> Actor,
        subject: impl Fn(&View) -> String,
    ) where
        Q: Question<Answer = Result<T, OAuthError>>,
    {
        if let Err(error) = answer
            && Q::is_audited(answer)
        {
            self.audit_refusal_message(&actor(), Q::NAME, subject(&self.handle.view()), &error.message());
        }
    }

    pub(crate) fn execute_on_replica<Q: Question>(
        &self,
        actor: Actor,
        request: Q,
        concern: Option<WriteConcern>,
    ) -> impl Future<Output = Result<(Q::Answer, Receipt), Unavailable>> {
        // A handler's future is allocated and copied for every request, even one that only reads. Boxing before the
        // async block keeps the request and the timers out of it.
        let response = Box::pin(self.execute_erased(actor, Box::new(request), concern, false));
        async move {
            let (answer, receipt) = response.await?;
            Ok((request::downcast_answer::<Q>(answer), receipt))
        }
    }

    /// Starts a request as the operator, and discards its answer. The audit log attributes it to the current request.
    pub(crate) fn execute_in_background(&self, request: Box<dyn AnyQuestion>) {
        let probe = revocation_probe::RevocationProbe::default();
        let request =
            revocation_probe::wrap_request(request, probe, task::client_address(), false, Arc::default(), None);
        let handle = self.handle.clone();
        task::spawn(async move {
            handle.request_any(Actor::Operator, request, None).await.ok();
        });
    }

    /// The non-generic part of [`App::execute_on_replica`], which is compiled only once.
    pub(crate) async fn execute_erased(
        &self,
        actor: Actor,
        request: Box<dyn AnyQuestion>,
        concern: Option<WriteConcern>,
        is_routine: bool,
    ) -> Result<(AnyResponse, Receipt), Unavailable> {
        let has_slow_work = Arc::new(AtomicBool::new(false));
        let timeout = REPLICA_TIMEOUT + concern.map_or(Duration::ZERO, |concern| concern.within);
        let probe = revocation_probe::RevocationProbe::default();
        // An anonymous actor already contains its address.
        let client = task::client_address().filter(|_| actor.address().is_none());
        // Routine changes have no rate limit, so they must not add to the replicated records of forms.
        let form = ActiveSubmission::current_recorded().filter(|_| !is_routine);
        let request = revocation_probe::wrap_request(
            request,
            probe.clone(),
            client,
            is_routine,
            has_slow_work.clone(),
            form.clone(),
        );
        let mut response = std::pin::pin!(self.handle.request_any(actor, request, concern));
        let mut answer = tokio::time::timeout(timeout, response.as_mut()).await;
        if answer.is_err() && has_slow_work.load(Ordering::Relaxed) {
            answer = tokio::time::timeout(SLOW_WORK_TIMEOUT, response).await;
        }
        let (answer, receipt) =
            answer.unwrap_or_else(|_| Err(Unavailable::Down("timed out waiting for the disk".into())))?;
        if let Some(form) = form {
            // The handler only has to stop: its response is replaced by the notice of a repeated form.
            form.observe(&answer, receipt.changed).map_err(|_| Unavailable::Busy)?;
        }

        // Without a write concern, the receipt does not show whether a revocation has replicated.
        let is_revocation = concern.is_some() && probe.is_revocation();
        let wildcard_nodes = probe.wildcard_nodes(&self.handle.view(), &receipt);
        // The replica waits for those nodes by default, but `concern_met` describes only what the caller requested.
        let concern_met = receipt.concern_met || (concern.is_none() && !wildcard_nodes.is_empty());
        Ok((answer, Receipt { concern_met, is_revocation, wildcard_nodes, ..receipt }))
    }
}

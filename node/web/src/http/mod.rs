//! The HTTP interface: it parses requests, passes them to the core, and renders the responses. It contains no
//! business logic. Each group of routes has its own module.

mod account;
mod admin;
mod apps;
mod console;
mod delivery;
mod edit_form;
mod login;
mod middleware;
mod oauth;
mod openapi;
mod ops;
mod pages;
mod peer;
mod revocation_probe;
mod scim;

use std::cell::RefCell;
use std::net::{IpAddr, SocketAddr};
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::{Duration, UNIX_EPOCH};

use arc_swap::ArcSwap;
use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::middleware::{from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{DATE, HOST, HeaderValue};
use hyper::{Method, Request, Version};
use symbolon_core::crypto::{Crypto, SigningKey};
use symbolon_core::oauth::OAuthError;
use symbolon_core::request::{self, Actor, AnyQuestion, AnyResponse, Question, Receipt, Unavailable, WriteConcern};
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_server_base::callers::TrustedProxies;
use symbolon_server_base::certificate::{CaAlarms, CertificateFiles};
use symbolon_server_base::cluster::link::Links;
use symbolon_server_base::cluster::members::PeerQueryClient;
use symbolon_server_base::config::IssuerLocation;
use symbolon_server_base::formats::urls::origin_of;
use symbolon_server_base::mail::Mailer;
use symbolon_server_base::net::server;
use symbolon_server_base::pki::tls::ServerTls;
use symbolon_server_base::ports::{BlockingPool, BoxFuture, Clock, Kerberos, PodVerifier, Ports, Storage};
use symbolon_server_base::runtime::handle::Handle;
use symbolon_server_base::runtime::task;
use symbolon_server_base::telemetry::{Metrics, RouteGroup};
use tokio::sync::watch;

use self::account::sign_in_methods;
use self::admin::{audit_log, bearer, input, operator};
use self::login::{forgot, guesses, link, second_factor, session, sign_in_pages, upstream};
use self::middleware::request_log::{RequestLog, RequestSummary};
use self::middleware::routing::Routes;
use self::middleware::startup_hold::StartupHold;
use self::middleware::{cors, error, limit, origin, well_known};
use self::oauth::{device, keycloak, password_login, public, register, signing_queue};
use self::ops::{ca_certificate, setup};
use self::pages::{branding, mails, problem};
use self::peer::{gossip, join, kerberos, pod, query, secret, uploads};
use crate::settings::LiveSettings;
use crate::setup::branding::Branding;

pub use admin::import_batches::{report_shared_emails, split_import};
pub use console::users_csv;
pub use error::ApiError;
pub use operator::STILL_STARTING;
pub use setup::SetupResponder;

/// A request waits this long for the replica, beyond the time that its write concern allows.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(15);
/// The additional time for a request that has started slow work. An imported password waits in the hashing queue twice.
const SLOW_WORK_TIMEOUT: Duration = Duration::from_secs(45);

type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Response<Body>> + Send + 'a>>;

/// The state shared by all handlers.
struct App {
    handle: Handle,
    crypto: Crypto,
    /// The gossip key, which also signs the answer to a node that joins.
    signer: Arc<dyn SigningKey>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    storage: Arc<dyn Storage>,
    blocking_pool: Arc<dyn BlockingPool>,
    kerberos: Option<Arc<dyn Kerberos>>,
    negotiator: login::kerberos::KerberosAuthenticator,
    pods: Option<Arc<dyn PodVerifier>>,
    kem_info: limit::Limiter<IpAddr>,
    registration_limiter: limit::Limiter<IpAddr>,
    join_limiter: limit::Limiter<IpAddr>,
    guesses: Arc<guesses::GuessLimits>,
    secret_checks: oauth::imported_secrets::SecretCheckLimits,
    rechecks: login::recheck::RecheckState,
    mailer: Mailer,
    reset_mail_limits: forgot::ResetMailLimits,
    invitation_attempts: login::invitation::InvitationAttempts,
    /// Limits the links that help desk members have mailed to one user.
    mailed_links: limit::Limiter<String>,
    /// Limits the confirmation links that one user requests for new email addresses.
    email_confirmations: limit::Limiter<String>,
    /// Limits the security notifications to one user.
    notification_limiter: limit::Limiter<String>,
    /// Limits one user's changes to their own account.
    account_changes: limit::Limiter<String>,
    deliveries: delivery::DeliveryReports,
    name_alarms: ops::names::NameAlarms,
    audit_backlogs: peer::audit_repair::AuditBacklogs,
    handover: tokio::sync::Mutex<peer::audit_repair::HandoverProgress>,
    trusted_proxies: Arc<TrustedProxies>,
    devices: device::DeviceLimits,
    forward_auth: apps::forward_auth::CheckState,
    operator_replay_cache: operator::OperatorReplayCache,
    /// Limits the rejected API tokens of one address.
    token_failures: limit::Limiter<IpAddr>,
    refusals: audit_log::RefusalLogLimits,
    scim_refusals: scim::RefusedRequests,
    request_log: RequestLog,
    startup_hold: StartupHold,
    uploads: uploads::UploadTracker,
    signing_queue: signing_queue::SigningQueue,
    counts: ops::CountCache,
    /// The replica links, whose settings decide whether peers have to prove a secret.
    links: Option<Arc<Links>>,
    /// The branding of this node's own configuration. [`App::branding`] has the name, logo and colour that apply.
    branding: Branding,
    /// The cluster-wide settings, as they apply on this node.
    settings: Arc<LiveSettings>,
    /// The TLS configuration, with the certificate that callers see; `None` without TLS.
    tls: Option<Arc<ArcSwap<ServerTls>>>,
    /// Sends queries to the other members.
    members: Arc<PeerQueryClient>,
    /// The file or variable from which this node read its issuer.
    issuer_place: IssuerLocation,
    /// Signs certificates for other members, if the CA key is stored next to this node's certificate.
    ca_files: Option<CertificateFiles>,
    ca_alarms: CaAlarms,
    /// Whether this node speaks TLS itself. Its cookies then have the prefix `__Host-`, which ties them to this host.
    over_tls: bool,
    /// The origin of the issuer, which is that of all our pages.
    origin: String,
    /// The live view of the cluster in the console.
    monitor: console::ClusterMonitor,
    /// The index for the console's user search.
    user_index: console::UserSearchIndex,
    /// The index of who uses an app.
    uses: console::AppUsageIndex,
    /// Limits the log lines about forms that other sites sent.
    foreign_forms: limit::Limiter<()>,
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

/// Handles requests: measures them, catches panics, and calls the router. Cheap to clone.
#[derive(Clone)]
pub struct Responder {
    app: Arc<App>,
    router: Router,
    /// Whether forward auth checks and token requests are answered, which bypass the router.
    serves_checks: bool,
}

impl Responder {
    /// The HTTP interface of a node.
    pub fn new(
        handle: Handle,
        ports: Ports,
        signer: Arc<dyn SigningKey>,
        links: Option<Arc<Links>>,
        members: Arc<PeerQueryClient>,
        options: HttpOptions,
    ) -> Responder {
        let HttpOptions { meters, branding, settings, callers, tls, office: ca_files, issuer_place, stop, .. } =
            options;
        let config = handle.view().config.clone();
        let key = limit::BucketHashKey(*ports.crypto.bytes());
        let app = Arc::new(App {
            crypto: ports.crypto,
            signer,
            clock: ports.clock,
            rechecks: login::recheck::RecheckState::new(),
            mailer: Mailer::new(ports.mail, meters.clone()),
            reset_mail_limits: forgot::ResetMailLimits::new(key),
            invitation_attempts: login::invitation::InvitationAttempts::new(key),
            mailed_links: limit::Limiter::new(mails::LINKS_BURST, key),
            email_confirmations: limit::Limiter::new(account::profile::CONFIRMATIONS_BURST, key),
            notification_limiter: limit::Limiter::new(account::notifications::NOTIFICATION_BURST, key),
            account_changes: limit::Limiter::new(account::rate_limit::BURST, key),
            deliveries: Default::default(),
            name_alarms: Default::default(),
            audit_backlogs: Default::default(),
            handover: Default::default(),
            metrics: meters,
            storage: ports.storage,
            blocking_pool: ports.blocking_pool,
            kerberos: ports.kerberos,
            negotiator: login::kerberos::KerberosAuthenticator::new(ports.acceptor, key),
            pods: ports.pods,
            kem_info: limit::Limiter::new(gossip::KEM_INFO_BURST, key),
            registration_limiter: limit::Limiter::new(register::BURST, key),
            join_limiter: limit::Limiter::new(join::JOIN_BURST, key),
            guesses: Arc::new(guesses::GuessLimits::new(key)),
            secret_checks: oauth::imported_secrets::SecretCheckLimits::new(key),
            trusted_proxies: callers,
            devices: device::DeviceLimits::new(key),
            forward_auth: apps::forward_auth::CheckState::new(key),
            operator_replay_cache: operator::OperatorReplayCache::default(),
            token_failures: limit::Limiter::new(bearer::FAILURE_BURST, key),
            refusals: audit_log::RefusalLogLimits::new(key),
            scim_refusals: scim::RefusedRequests::default(),
            request_log: RequestLog::new(key),
            startup_hold: StartupHold::starting_now(),
            uploads: uploads::UploadTracker::default(),
            signing_queue: signing_queue::SigningQueue::for_available_cores(),
            counts: ops::CountCache::default(),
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
            monitor: console::ClusterMonitor::new(stop),
            user_index: console::UserSearchIndex::default(),
            uses: console::AppUsageIndex::default(),
            foreign_forms: limit::Limiter::new(origin::LOG_BURST, key),
            handle,
        });
        Responder { router: build_router(routes(Some(&app)), &app), app, serves_checks: true }
    }

    /// A responder for the monitoring port, with only `/livez`, `/readyz` and `/metrics`.
    pub fn for_health_checks(&self) -> Responder {
        Responder { app: self.app.clone(), router: build_router(ops::routes(), &self.app), serves_checks: false }
    }

    /// Selects the handler. The two busiest endpoints bypass the router, which allocates for each of its layers.
    /// Boxing keeps the size of their futures out of all other requests.
    fn dispatch(&self, request: Request<Incoming>, route: RouteGroup, is_check: bool) -> ResponseFuture<'_> {
        if !has_valid_host_count(&request) {
            let error = ApiError::new(400, "invalid", "the request must have exactly one Host header");
            return Box::pin(std::future::ready(error.into_response()));
        }
        let is_token = self.serves_checks && route == RouteGroup::Token && request.method() == Method::POST;
        match request.extensions().get::<ConnectInfo<SocketAddr>>().copied() {
            _ if is_check => Box::pin(apps::forward_auth::handle_check(&self.app, request.into_parts().0)),
            Some(peer) if is_token => Box::pin(public::handle_token_request(&self.app, peer, request.map(Body::new))),
            _ => Box::pin(server::call_router(self.router.clone(), request)),
        }
    }
}

impl server::Respond for Responder {
    fn answer(self: Arc<Self>, mut request: Request<Incoming>) -> BoxFuture<Response<Body>> {
        let client = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip());
        let id = self.app.request_log.ids.generate();
        Box::pin(task::with_request_context(client, Some(id), async move {
            well_known::normalize_path(&self.app, &mut request);
            let is_open_realm = keycloak::rewrite_realm_path(&self.app, &mut request);
            let realm_cors = is_open_realm.then(|| cors::CredentialedCors::from_request(&request));
            let route = RouteGroup::from_path(request.uri().path());
            let is_open = is_open_realm || cors::allows_cross_origin(request.uri().path());
            let started = self.app.clock.micros();
            if self.app.startup_hold.applies_to(route) {
                // Boxing keeps the timer out of the future of every later request.
                Box::pin(self.app.startup_hold.wait(&self.app.handle, &*self.app.clock)).await;
            }
            let is_check = self.serves_checks && apps::forward_auth::is_check_path(request.uri().path());
            let is_scim = request.uri().path().starts_with(scim::BASE_PATH);
            let page_context = (!is_check && error::accepts_html(request.headers()))
                .then(|| pages::PageContext::new(&self.app, request.headers(), request.uri()));
            let mut response = catch_panic(self.dispatch(request, route, is_check)).await;
            let content = response.extensions_mut().remove::<error::ErrorContent>();
            let error = content.as_ref().map(|content| content.error);
            if let Some(mut content) = content {
                origin::log_rejection(&self.app, &content);
                if is_scim {
                    scim::render_error(&mut response, &content);
                } else if let Some(page_context) = page_context {
                    content.message = page_context.text.localize(&content.reason).into_owned();
                    response = problem::error_as_page(&response, &content, &page_context);
                }
            }
            // Unlike a layer of the router, this also covers the errors that no handler produces.
            if is_open {
                cors::allow_any_origin(response.headers_mut());
            }
            if let Some(realm_cors) = realm_cors {
                realm_cors.allow_credentials(response.headers_mut());
            }
            let now = self.app.clock.now();
            response.headers_mut().insert(DATE, date_header(now.wall));
            let micros = self.app.clock.micros().saturating_sub(started);
            self.app.metrics.record_request(route, response.status().as_u16(), micros);
            let summary = RequestSummary { id, route, error, duration_us: micros };
            self.app.request_log.finish(summary, &mut response, now.tick);
            response
        }))
    }
}

/// The method and the path pattern of every route that a node serves.
pub fn route_list() -> Vec<(Method, String)> {
    routes(None).into_list()
}

/// Everything that callers reach.
fn routes(app: Option<&Arc<App>>) -> Routes {
    Routes::new()
        .merge(public::routes(app))
        .merge(keycloak::routes())
        .merge(register::routes())
        .merge(session::routes())
        .merge(sign_in_pages::routes())
        .merge(forgot::routes())
        .merge(upstream::routes())
        .merge(login::kerberos::routes())
        .merge(branding::routes())
        .merge(pages::app_logos::routes())
        .merge(ca_certificate::routes())
        .merge(second_factor::routes())
        .merge(account::routes())
        .merge(link::routes())
        .merge(login::invitation::routes())
        .merge(sign_in_methods::routes())
        .merge(password_login::routes())
        .merge(device::routes())
        .merge(apps::routes())
        .merge(scim::routes())
        .merge(admin::routes().wrap(app, |routes, app| {
            routes
                .layer(from_fn(input::flag_unexpected))
                .layer(from_fn_with_state(app.clone(), bearer::check_api_token))
                .layer(from_fn_with_state(app, operator::check_operator_signature))
        }))
        .merge(gossip::routes())
        .merge(
            gossip::frame_routes()
                .merge(join::routes())
                .merge(query::routes())
                .merge(kerberos::routes())
                .merge(pod::routes())
                .wrap(app, |routes, app| routes.layer(from_fn_with_state(app, secret::require_link_secret))),
        )
        .merge(well_known::routes().merge(console::routes()))
        .merge(ops::routes())
        .merge(openapi::routes())
}

/// Builds the router, with fallbacks for unknown paths and methods.
fn build_router(routes: Routes, app: &Arc<App>) -> Router {
    routes
        .into_router()
        .fallback(|| async { ApiError::new(404, "not_found", "no resource exists at this path") })
        .method_not_allowed_fallback(|| async {
            ApiError::new(405, "method_not_allowed", "this method is not allowed for this path: see the Allow header")
        })
        .with_state(app.clone())
}

/// The `Date` header (RFC 9110, section 6.6.1), by the node's own clock.
fn date_header(now: Wall) -> HeaderValue {
    thread_local! {
        /// The second that this thread formatted last, and its header.
        static LAST_DATE: RefCell<Option<(u64, HeaderValue)>> = const { RefCell::new(None) };
    }
    LAST_DATE.with_borrow_mut(|last| match last {
        Some((second, header)) if *second == now.seconds() => header.clone(),
        _ => {
            let date = httpdate::HttpDate::from(UNIX_EPOCH + Duration::from_millis(now.0));
            let header = HeaderValue::try_from(date.to_string()).expect("a date is text");
            *last = Some((now.seconds(), header.clone()));
            header
        }
    })
}

/// RFC 9112, section 3.2: a request of HTTP/1.1 has one Host header, and no request has two.
fn has_valid_host_count(request: &Request<Incoming>) -> bool {
    match request.headers().get_all(HOST).iter().count() {
        0 => request.version() < Version::HTTP_11,
        hosts => hosts == 1,
    }
}

/// A panic in a handler fails only that request.
async fn catch_panic(mut answer: ResponseFuture<'_>) -> Response<Body> {
    std::future::poll_fn(move |context| {
        match std::panic::catch_unwind(AssertUnwindSafe(|| answer.as_mut().poll(context))) {
            Ok(poll) => poll,
            Err(_) => {
                tracing::error!("a request handler panicked");
                let answer = ApiError::new(500, "internal", "internal error: see this node's log for details");
                Poll::Ready(answer.into_response())
            }
        }
    })
    .await
}

impl App {
    fn now(&self) -> Wall {
        self.clock.now().wall
    }

    /// The branding that applies now.
    fn branding(&self) -> Arc<Branding> {
        self.settings.branding()
    }

    /// The number of nodes. Each node enforces rate limits separately, so refill intervals are multiplied by this
    /// number.
    fn node_count(&self) -> u64 {
        self.handle.view().nodes.len().max(1) as u64
    }

    /// Executes a core request: on the published view if that is enough, and otherwise on the replica.
    async fn execute<Q: Question>(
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
    async fn execute_audited<Q, T>(&self, actor: Actor, request: Q) -> Result<Result<T, OAuthError>, Unavailable>
    where
        Q: Question<Answer = Result<T, OAuthError>>,
    {
        self.execute_audited_as(|| actor.clone(), request, |_, subject| subject.to_owned()).await
    }

    /// Like [`App::execute_audited`]. `redact` converts the request's subject into the form that the audit log
    /// records.
    /// `actor` is not called for a successful read.
    async fn execute_audited_as<Q, T>(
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
            && Q::is_worth_a_line(answer)
        {
            self.audit_refusal_message(&actor(), Q::NAME, subject(&self.handle.view()), &error.message());
        }
    }

    fn execute_on_replica<Q: Question>(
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

    /// The non-generic part of [`App::execute_on_replica`], which is compiled only once.
    async fn execute_erased(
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
        let request = revocation_probe::wrap_request(
            request,
            concern.map(|_| probe.clone()),
            client,
            is_routine,
            has_slow_work.clone(),
        );
        let mut response = std::pin::pin!(self.handle.request_any(actor, request, concern));
        let mut answer = tokio::time::timeout(timeout, response.as_mut()).await;
        if answer.is_err() && has_slow_work.load(Ordering::Relaxed) {
            answer = tokio::time::timeout(SLOW_WORK_TIMEOUT, response).await;
        }
        let (answer, receipt) =
            answer.unwrap_or_else(|_| Err(Unavailable::Down("timed out waiting for the disk".into())))?;
        Ok((answer, Receipt { is_revocation: probe.is_revocation(), ..receipt }))
    }
}

// Released names.
#[doc(hidden)]
pub use self::{HttpOptions as Front, STILL_STARTING as JUST_BEGUN};

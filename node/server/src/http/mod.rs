//! Assembles the HTTP interface: it dispatches requests to the routes, and starts their background tasks.

mod assets;
mod protocol;
mod request_log;
mod router;
mod setup;
mod startup_hold;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{DATE, HeaderValue};
use hyper::{Method, Request};
use symbolon_base::cluster::link::Links;
use symbolon_base::cluster::members::PeerQueryClient;
use symbolon_base::cluster::peer_http::NODE_ID_HEADER;
use symbolon_base::ldap::Backend;
use symbolon_base::net::server;
use symbolon_base::ports::{BoxFuture, Ports};
use symbolon_base::runtime::handle::Handle;
use symbolon_base::runtime::task;
use symbolon_base::telemetry::RouteGroup;
use symbolon_core::crypto::SigningKey;
use symbolon_http::account::notifications;
use symbolon_http::app::App;
use symbolon_http::apps::{self, ldap};
use symbolon_http::audit::audit_repair;
use symbolon_http::middleware::error;
use symbolon_http::middleware::form_id::{FormIds, HasForms};
use symbolon_http::middleware::{cors, origin};
use symbolon_http::oauth::{keycloak, public};
use symbolon_http::pages::{self, problem};
use symbolon_http::tasks::delivery::{self, logout};
use symbolon_http::tasks::recheck;
use symbolon_http::{ops, repeated_form, scim, well_known};
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::protocol::{ResponseFuture, catch_panic, date_header, has_valid_host_count};
use self::request_log::{RequestLog, RequestSummary};
use self::router::{build_router, routes};
use self::startup_hold::StartupHold;

pub use self::router::route_list;
pub use self::setup::SetupResponder;
pub use symbolon_console::users_csv;
pub use symbolon_http::admin::import_batches::{report_shared_emails, split_import};
pub use symbolon_http::admin::operator::STILL_STARTING;
pub use symbolon_http::app::HttpOptions;
pub use symbolon_http::middleware::error::ApiError;

/// Handles requests: measures them, catches panics, and calls the router. Cheap to clone.
#[derive(Clone)]
pub struct Responder {
    app: Arc<App>,
    router: Router,
    request_log: Arc<RequestLog>,
    startup_hold: Arc<StartupHold>,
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
        let app = Arc::new(App::new(handle, ports, signer, links, members, options));
        Responder {
            request_log: Arc::new(RequestLog::new(app.hash_key)),
            startup_hold: Arc::new(StartupHold::starting_now()),
            router: build_router(routes(Some(&app)), &app),
            app,
            serves_checks: true,
        }
    }

    /// A responder for the monitoring port, with only `/livez`, `/readyz` and `/metrics`.
    pub fn for_health_checks(&self) -> Responder {
        Responder {
            router: build_router(ops::routes().merge(ops::metrics_route()), &self.app),
            serves_checks: false,
            ..self.clone()
        }
    }

    /// Delivers logout tokens, SCIM requests, webhooks and alarms, for as long as the node runs.
    pub async fn run_deliveries(self) {
        // The caller shares its task with the driver. Dropping the set stops all deliveries.
        let mut tasks = JoinSet::new();
        tasks.spawn(delivery::supervise(self.app.clone()));
        tasks.spawn(delivery::mail_queue::keep_recording(self.app.clone()));
        tasks.spawn(ops::alarms::run(self.app.clone()));
        self.keep_notifying_apps().await;
    }

    /// Looks for apps that still need a logout token, for as long as the node runs.
    pub(crate) async fn keep_notifying_apps(self) {
        logout::keep_notifying_apps(self.app).await;
    }

    /// Repairs and expires the replicated audit log, for as long as the node runs.
    pub async fn maintain_audit_log(self) {
        audit_repair::maintain_audit_log(self.app).await;
    }

    /// Rechecks directory users at the directory's interval, until the node stops.
    pub async fn run_directory_rechecks(self, stop: watch::Receiver<bool>) {
        recheck::run_directory_rechecks(self.app, stop).await;
    }

    /// Sends security notifications to users, for as long as the node runs.
    pub async fn run_user_notifications(self) {
        notifications::run_user_notifications(self.app).await;
    }

    /// The backend of the node's LDAP server.
    pub fn ldap_backend(&self) -> Backend {
        ldap::ldap_backend(&self.app)
    }

    /// Identifies this node in a response, so that a peer notices if it has reached the wrong node.
    fn add_node_id(&self, response: &mut Response) {
        let id = self.app.handle.view().identity.node.to_string();
        response.headers_mut().insert(NODE_ID_HEADER, HeaderValue::try_from(id).expect("a node ID is hexadecimal"));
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
            _ if self.serves_checks && repeated_form::applies_to(request.method(), request.uri().path()) => {
                let router = self.router.clone();
                let route: repeated_form::RouteCall =
                    Box::new(|request| Box::pin(catch_panic(Box::pin(server::call_router(router, request)))));
                Box::pin(repeated_form::submit(&self.app, request.map(Body::new), route))
            }
            _ => Box::pin(server::call_router(self.router.clone(), request.map(Body::new))),
        }
    }
}

impl server::Respond for Responder {
    fn answer(self: Arc<Self>, mut request: Request<Incoming>) -> BoxFuture<Response<Body>> {
        let client = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.0.ip());
        let id = self.request_log.ids.generate();
        Box::pin(task::with_request_context(client, Some(id), async move {
            well_known::normalize_path(&self.app, &mut request);
            let is_open_realm = keycloak::rewrite_realm_path(&self.app, &mut request);
            let realm_cors = is_open_realm.then(|| cors::CredentialedCors::from_request(&request));
            let route = RouteGroup::from_path(request.uri().path());
            let is_open = is_open_realm || cors::allows_cross_origin(request.uri().path());
            let started = self.app.clock.micros();
            if self.startup_hold.applies_to(route) {
                // Boxing keeps the timer out of the future of every later request.
                Box::pin(self.startup_hold.wait(&self.app.handle, &*self.app.clock)).await;
            }
            let is_check = self.serves_checks && apps::forward_auth::is_check_path(request.uri().path());
            let is_scim = request.uri().path().starts_with(scim::BASE_PATH);
            let page_context = (!is_check && error::accepts_html(request.headers()))
                .then(|| pages::PageContext::new(&self.app, request.headers(), request.uri()));
            let is_from_peer = matches!(route, RouteGroup::Sync | RouteGroup::Gossip | RouteGroup::Ops)
                && request.headers().contains_key(NODE_ID_HEADER);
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
            if response.extensions().get::<HasForms>().is_some() {
                response = Box::pin(self.app.component::<FormIds>().add_to_page(response, self.app.now())).await;
            }
            // Unlike a layer of the router, this also covers the errors that no handler produces.
            if is_open {
                cors::allow_any_origin(response.headers_mut());
            }
            if let Some(realm_cors) = realm_cors {
                realm_cors.allow_credentials(response.headers_mut());
            }
            if is_from_peer {
                self.add_node_id(&mut response);
            }
            let now = self.app.clock.now();
            response.headers_mut().insert(DATE, date_header(now.wall));
            let micros = self.app.clock.micros().saturating_sub(started);
            self.app.metrics.record_request(route, response.status().as_u16(), micros);
            let summary = RequestSummary { id, route, error, duration_us: micros };
            self.request_log.finish(summary, &mut response, now.tick);
            response
        }))
    }
}

//! `/ui/events`: streams changes of the overview to the browser. The stream ends when the reader's session ends or the
//! node stops.

use std::net::SocketAddr;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, COOKIE, HeaderName};
use symbolon_base::runtime::shutdown::wait_for_stop;
use symbolon_core::time::Tick;
use symbolon_http::pages::PageContext;
use symbolon_http::session::from_cookie;
use tokio::sync::watch;

use super::format_sse_event;
use crate::Console;
use crate::chunked_body::ChunkSource;
use crate::cluster::ClusterMonitor;
use crate::routing::{Requirement, Routes, get};

/// How often an open event stream checks that its reader is still authorized.
const REAUTHORIZE_INTERVAL_MS: u64 = 1_000;
/// Proxies such as nginx buffer a response until it is complete, unless this header turns that off.
const X_ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/events", get(stream_events, Requirement::VIEW))
}

/// Opens the event stream. An unauthorized reader gets a closing event, so the page reloads and leads to the sign-in.
async fn stream_events(
    reader: Result<Console, Response>,
    from: ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Response {
    let body = match reader {
        Ok(console) => EventSubscriber::new(&console.app, from, &headers).into_body(),
        Err(_) => Body::from(closing_event()),
    };
    let response_headers =
        [(CONTENT_TYPE, "text/event-stream"), (CACHE_CONTROL, "no-store"), (X_ACCEL_BUFFERING, "no")];
    (response_headers, body).into_response()
}

fn closing_event() -> Bytes {
    format_sse_event("over", "").into()
}

/// The state of one browser's event stream.
struct EventSubscriber {
    app: PageContext,
    /// The reader's cookies and network address.
    headers: HeaderMap,
    address: String,
    samples: watch::Receiver<u64>,
    /// The number of the last sample that was sent to the reader.
    last_sent_sample: Option<u64>,
    authorized_at: Tick,
    is_over: bool,
}

impl EventSubscriber {
    fn new(app: &PageContext, ConnectInfo(from): ConnectInfo<SocketAddr>, headers: &HeaderMap) -> EventSubscriber {
        let cookies = headers.get_all(COOKIE).iter().map(|value| (COOKIE, value.clone()));
        EventSubscriber {
            headers: cookies.collect(),
            address: from.ip().to_string(),
            samples: app.component::<ClusterMonitor>().samples.subscribe(),
            last_sent_sample: None,
            authorized_at: app.clock.now().tick,
            is_over: false,
            app: app.clone(),
        }
    }

    /// Whether the reader is still signed in as an administrator.
    async fn is_still_authorized(&mut self) -> bool {
        let now = self.app.clock.now().tick;
        if now.0 < self.authorized_at.0 + REAUTHORIZE_INTERVAL_MS {
            return true;
        }
        self.authorized_at = now;
        let session = from_cookie(&self.app, &self.headers, self.address.clone()).await;
        session.is_ok_and(|session| self.app.handle.view().is_admin(&session.user))
    }
}

impl ChunkSource for EventSubscriber {
    /// Waits for the next sample that changes the page, and returns its events.
    async fn next(mut self) -> Option<(Bytes, EventSubscriber)> {
        let mut stop = self.app.stop.clone();
        while !self.is_over {
            // The first sample is sent immediately.
            if self.last_sent_sample.is_some() {
                tokio::select! {
                    biased;
                    () = wait_for_stop(&mut stop) => return None,
                    next = self.samples.changed() => next.ok()?,
                }
            }
            if !self.is_still_authorized().await {
                self.is_over = true;
                return Some((closing_event(), self));
            }
            self.samples.mark_unchanged();
            let rendered = self.app.component::<ClusterMonitor>().render_latest(&self.app, &self.app.text);
            let bytes = match self.last_sent_sample.replace(rendered.sequence) {
                Some(seen) if seen == rendered.sequence => continue,
                Some(seen) if seen == rendered.delta.0 => rendered.delta.1.clone(),
                // A delta applies only to the sample before it, so a new or lagging subscriber gets all fragments.
                Some(_) | None => rendered.all_events.clone(),
            };
            if !bytes.is_empty() {
                return Some((bytes, self));
            }
        }
        None
    }
}

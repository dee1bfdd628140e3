//! `/ui/events`: streams changes of the overview to the browser. The stream ends when the reader's session ends or the
//! node stops.

use std::net::SocketAddr;

use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::response::{IntoResponse, Response};
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, COOKIE, HeaderName};
use symbolon_core::time::Tick;
use tokio::sync::watch;

use super::event;
use crate::http::console::Console;
use crate::http::console::routing::{Need, Routes, get};
use crate::http::console::steps::Steps;
use crate::http::login::session::open;
use crate::http::pages::Pages;
use crate::runtime::shutdown::stopped;

/// How often an open event stream checks that its reader is still authorized.
const JUDGED_EVERY_MS: u64 = 1_000;
/// Proxies such as nginx buffer a response until it is complete, unless this header turns that off.
const UNBUFFERED: HeaderName = HeaderName::from_static("x-accel-buffering");

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/events", get(events, Need::VIEW))
}

/// Opens the event stream. An unauthorized reader gets a closing event, so the page reloads and leads to the sign-in.
async fn events(reader: Result<Console, Response>, from: ConnectInfo<SocketAddr>, headers: HeaderMap) -> Response {
    let body = match reader {
        Ok(console) => Watcher::new(&console.app, from, &headers).into_body(),
        Err(_) => Body::from(over()),
    };
    let told = [(CONTENT_TYPE, "text/event-stream"), (CACHE_CONTROL, "no-store"), (UNBUFFERED, "no")];
    (told, body).into_response()
}

fn over() -> Bytes {
    event("over", "").into()
}

/// Somebody who watches.
struct Watcher {
    app: Pages,
    /// The reader's cookies and network address.
    headers: HeaderMap,
    address: String,
    looks: watch::Receiver<u64>,
    /// The number of the last sample that was sent to the reader.
    seen: Option<u64>,
    judged: Tick,
    is_over: bool,
}

impl Watcher {
    fn new(app: &Pages, ConnectInfo(from): ConnectInfo<SocketAddr>, headers: &HeaderMap) -> Watcher {
        let cookies = headers.get_all(COOKIE).iter().map(|value| (COOKIE, value.clone()));
        Watcher {
            headers: cookies.collect(),
            address: from.ip().to_string(),
            looks: app.watch.looks.subscribe(),
            seen: None,
            judged: app.clock.now().tick,
            is_over: false,
            app: app.clone(),
        }
    }

    /// Whether the reader is still signed in as an administrator.
    async fn may_watch(&mut self) -> bool {
        let now = self.app.clock.now().tick;
        if now.0 < self.judged.0 + JUDGED_EVERY_MS {
            return true;
        }
        self.judged = now;
        let session = open(&self.app, &self.headers, self.address.clone()).await;
        session.is_ok_and(|session| self.app.handle.view().is_admin(&session.user))
    }
}

impl Steps for Watcher {
    /// Waits for something new.
    async fn next(mut self) -> Option<(Bytes, Watcher)> {
        let mut stop = self.app.watch.stop.clone();
        while !self.is_over {
            if self.seen.is_some() {
                tokio::select! {
                    biased;
                    () = stopped(&mut stop) => return None,
                    next = self.looks.changed() => next.ok()?,
                }
            }
            if !self.may_watch().await {
                self.is_over = true;
                return Some((over(), self));
            }
            self.looks.mark_unchanged();
            let drawn = self.app.watch.drawn(&self.app, &self.app.text);
            let bytes = match self.seen.replace(drawn.look) {
                Some(seen) if seen == drawn.look => continue,
                Some(seen) if seen == drawn.news.0 => drawn.news.1.clone(),
                Some(_) | None => drawn.all.clone(),
            };
            if !bytes.is_empty() {
                return Some((bytes, self));
            }
        }
        None
    }
}

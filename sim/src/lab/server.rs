//! Serves a lab on loopback. Its one URL contains a random token: GET returns the page, and POST runs a command.

use std::io::Write as _;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

use anyhow::{Context as _, Result, anyhow};
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{Html, IntoResponse, Response};
use axum::{Json, Router};

use super::Lab;
use crate::report::out;

const MAX_COMMAND_BYTES: usize = 64 * 1024;
/// Runs get as much stack as they have on the main thread.
const STACK_BYTES: usize = 8 * 1024 * 1024;

struct Server {
    lab: Mutex<Lab>,
    port: u16,
    /// Hashes are compared in constant time.
    path_hash: blake3::Hash,
}

/// Prints the URL, and serves until the process is interrupted. Port 0 selects a free port.
pub(crate) fn serve(lab: Lab, port: u16) -> Result<()> {
    let mut token = [0; 16];
    aws_lc_rs::rand::fill(&mut token).map_err(|_| anyhow!("cannot generate a random token"))?;
    let path = format!("/{}", data_encoding::HEXLOWER.encode(&token));
    let runtime =
        tokio::runtime::Builder::new_current_thread().thread_stack_size(STACK_BYTES).enable_all().build()?;
    runtime.block_on(async {
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .await
            .with_context(|| format!("cannot listen on port {port}; choose another with --port"))?;
        let address = listener.local_addr()?;
        let mut out = out();
        let directory = lab.directory.display().to_string();
        writeln!(out, "Open http://{address}{path}\nScenarios are saved in {directory}. Press Ctrl+C to stop.")?;
        out.flush()?;
        let server = Server { lab: Mutex::new(lab), port: address.port(), path_hash: blake3::hash(path.as_bytes()) };
        let router = Router::new().fallback(handle).layer(DefaultBodyLimit::max(MAX_COMMAND_BYTES));
        axum::serve(listener, router.with_state(Arc::new(server))).await.context("the lab's server failed")
    })
}

async fn handle(
    State(server): State<Arc<Server>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> impl IntoResponse {
    let response = match server.authorize(&method, uri.path(), &headers) {
        Err(rejection) => rejection.into_response(),
        Ok(()) => tokio::task::spawn_blocking(move || server.respond(&method, &body)).await.unwrap_or_else(|_| {
            (StatusCode::INTERNAL_SERVER_ERROR, "the simulator panicked; see the terminal").into_response()
        }),
    };
    let headers = [
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::X_FRAME_OPTIONS, "DENY"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, response)
}

impl Server {
    /// `Host` guards against DNS rebinding, `Origin` against other sites, and the token against other local users.
    fn authorize(&self, method: &Method, path: &str, headers: &HeaderMap) -> Result<(), (StatusCode, &'static str)> {
        let host = headers.get(header::HOST).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let (name, port) = host.split_once(':').unwrap_or((host, "80"));
        if !matches!(name, "127.0.0.1" | "localhost") || port != self.port.to_string() {
            return Err((StatusCode::FORBIDDEN, "unexpected Host header: open the URL that the lab printed"));
        }
        let origin = format!("http://{host}");
        if !headers.get(header::ORIGIN).map_or(*method == Method::GET, |value| value.as_bytes() == origin.as_bytes())
        {
            return Err((StatusCode::FORBIDDEN, "unexpected Origin header: only the lab's page may send commands"));
        }
        if blake3::hash(path.as_bytes()) != self.path_hash {
            return Err((StatusCode::NOT_FOUND, "invalid token: open the URL that the lab printed"));
        }
        match *method == Method::GET || *method == Method::POST {
            true => Ok(()),
            false => Err((StatusCode::METHOD_NOT_ALLOWED, "use GET or POST")),
        }
    }

    fn respond(&self, method: &Method, body: &[u8]) -> Response {
        if *method == Method::GET {
            return Html(Lab::lock(&self.lab).page()).into_response();
        }
        let command = serde_json::from_slice(body).context("invalid command");
        match command.and_then(|command| Lab::execute(&self.lab, command)) {
            Ok(result) => Json(result).into_response(),
            Err(error) => (StatusCode::BAD_REQUEST, format!("{error:#}")).into_response(),
        }
    }
}

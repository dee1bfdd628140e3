//! Serves the public certificate of the CA that signed this node's TLS certificate. Apps must trust that CA before they
//! can connect.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use symbolon_base::ports::Workload;
use symbolon_recipes::values::read_private_ca;

use crate::app::App;
use crate::middleware::error::ApiError;
use crate::middleware::routing::{Routes, get};

/// The path below the issuer URL that serves the CA certificate, without authentication.
pub const PATH: &str = "/ca.pem";

pub fn routes() -> Routes {
    Routes::new().route("/ca.pem", get(download_ca_certificate))
}

async fn download_ca_certificate(State(app): State<Arc<App>>) -> Response {
    let ca_files = app.ca_files.clone();
    let read = move || read_private_ca(&ca_files?.ca_path()?);
    match app.blocking_pool.compute_as(Workload::ConfiguredFiles, read).await.flatten() {
        Some(certificate) => {
            let headers = [
                (CONTENT_TYPE, "application/x-pem-file"),
                (CONTENT_DISPOSITION, "attachment; filename=\"ca.pem\""),
                (CACHE_CONTROL, "no-cache"),
            ];
            (headers, certificate).into_response()
        }
        None => {
            ApiError::new(404, "not_found", "this node's public TLS certificate was not issued by the cluster CA")
                .into_response()
        }
    }
}

//! The HTTP client with which CLI commands call a node's API. It opens one connection per request and keeps no state.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::header::{self, HeaderValue};
use hyper::{Request, Response};
use rustls_pki_types::CertificateDer;
use serde_json::Value;
use zeroize::Zeroizing;

use crate::net::dial::{Dialler, ProxyProtocolDial, Target, TcpDial};
use crate::pki::tls;

/// The maximum size of a response. The largest is the join response of a cluster with the maximum number of current and
/// former members.
const MAX_RESPONSE_BYTES: usize = 4 << 20;
/// The total time for connecting, sending the request and reading the response.
const TIMEOUT: Duration = Duration::from_secs(10);
/// During a burst of sign-ins, a password waits to be hashed.
const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout and the largest response for a plan or an export, which cover a whole configuration.
const CONFIGURATION_LIMITS: (Duration, usize) = (Duration::from_secs(120), 128 << 20);

/// An HTTP client for a node's API.
pub struct Client {
    dialler: Dialler,
    /// Whether the client can verify by certificates which node answers. If it cannot, it sends nothing to other machines.
    can_verify_nodes: bool,
    /// Whether the client neither sends nor receives secrets, so that any connection will do.
    allows_insecure: bool,
}

pub struct NodeResponse {
    pub status: u16,
    /// The cookie that the response set, as a `name=value` pair.
    pub cookie: Option<Zeroizing<String>>,
    /// The `ETag` header.
    pub etag: Option<String>,
    /// The body, or `null` if it is not valid JSON.
    pub body: Value,
}

/// The server certificates that a client trusts beside those that its CA signed.
pub enum ServerTrust<'a> {
    /// Trusts no additional certificate.
    Nobody,
    /// Trusts any certificate, so the response must authenticate itself.
    Anybody,
    /// Trusts the certificate in this file, whichever host presents it.
    Certificate(&'a Path),
}

impl Client {
    /// A client that trusts this certificate, and those that this CA signed.
    ///
    /// # Errors
    /// A file contains no certificate.
    pub fn with_trust(trust: ServerTrust<'_>, ca: Option<&Path>) -> Result<Client, String> {
        let (trust, can_verify_nodes) = match trust {
            ServerTrust::Nobody => return Client::new(ca),
            ServerTrust::Anybody => (tls::peer_client_config(None), true),
            ServerTrust::Certificate(certificate) => (tls::pinned_client(certificate, ca), true),
        };
        let dialler = Dialler::new(Arc::new(TcpDial), trust.map_err(|e| e.to_string())?);
        Ok(Client { dialler, can_verify_nodes, allows_insecure: false })
    }

    /// A client for public information, such as whether a node serves. It accepts any certificate, and connections without TLS.
    ///
    /// # Errors
    /// The errors of [`Client::with_trust`].
    pub fn insecure() -> Result<Client, String> {
        Ok(Client { allows_insecure: true, ..Client::with_trust(ServerTrust::Anybody, None)? })
    }

    /// Adapts the client to run on the machine of a load balancer, from which nodes expect a PROXY header.
    pub fn with_proxy_header(self) -> Client {
        Client { dialler: self.dialler.with_dial(Arc::new(ProxyProtocolDial)), ..self }
    }

    /// A client that trusts the certificates that this CA signed.
    ///
    /// # Errors
    /// The file contains no certificate.
    pub fn new(ca: Option<&Path>) -> Result<Client, String> {
        let trust = tls::client_with_ca("--ca", ca).map_err(|e| e.to_string())?;
        Ok(Client {
            dialler: Dialler::new(Arc::new(TcpDial), trust),
            can_verify_nodes: ca.is_some(),
            allows_insecure: false,
        })
    }

    /// A client for API tokens. It trusts the certificates in this file, or else the system's trust store.
    ///
    /// # Errors
    /// If the file contains no certificate.
    pub fn for_api_token(ca: Option<&Path>) -> Result<Client, String> {
        let trust = tls::for_api_token(ca).map_err(|e| e.to_string())?;
        Ok(Client { dialler: Dialler::new(Arc::new(TcpDial), trust), can_verify_nodes: true, allows_insecure: false })
    }

    /// Checks that the client can tell the node at this origin from an impostor. Nothing is sent.
    ///
    /// # Errors
    /// A message that says what is missing.
    pub fn check_origin(&self, origin: &str) -> Result<Target, String> {
        let target = Target::parse(origin)?;
        // Requests carry credentials, so they leave this machine only over TLS to a verified server.
        match target.is_loopback() || self.allows_insecure || (self.can_verify_nodes && target.is_secure()) {
            true => Ok(target),
            false if target.is_secure() => Err(format!(
                "{origin} is a remote host: specify its CA certificate with --ca, such as {}",
                "/etc/ssl/certs/ca-certificates.crt for a publicly trusted certificate"
            )),
            false => Err(format!("{origin} is a remote host, so the URL must use https")),
        }
    }

    /// Sends a request to the node at this origin.
    ///
    /// # Errors
    /// A message: no origin, a remote node without a CA to verify it with, no connection, or no answer in time.
    pub async fn send_request(
        &self,
        origin: &str,
        endpoint: (&str, &str),
        cookie: Option<&str>,
        body: Option<&Value>,
    ) -> Result<NodeResponse, String> {
        let auth = cookie.map(|cookie| ("cookie", cookie));
        self.send(origin, endpoint, auth.as_slice(), body).await
    }

    /// Sends a request to the node at this origin with any headers that authenticate the caller.
    ///
    /// # Errors
    /// The errors of [`Client::send_request`].
    pub async fn send(
        &self,
        origin: &str,
        (method, path): (&str, &str),
        auth: &[(&str, &str)],
        body: Option<&Value>,
    ) -> Result<NodeResponse, String> {
        let mut headers = auth.to_vec();
        headers.extend(body.map(|_| ("content-type", "application/json")));
        let bytes = body.map_or_else(Vec::new, |body| body.to_string().into_bytes());
        self.send_bytes(origin, (method, path), &headers, bytes).await
    }

    /// Like [`Client::send`], with a body whose media type is among the headers.
    ///
    /// # Errors
    /// The errors of [`Client::send_request`].
    pub async fn send_bytes(
        &self,
        origin: &str,
        (method, path): (&str, &str),
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> Result<NodeResponse, String> {
        let mut request = Request::builder().method(method).uri(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = self.exchange(origin, request.body(Full::from(body)).map_err(|e| e.to_string())?).await?;
        Ok(NodeResponse::from_http(&response))
    }

    /// Sends an arbitrary request to the node at this origin, and sets its `Host` header.
    ///
    /// # Errors
    /// The errors of [`Client::send_request`].
    pub async fn exchange(&self, origin: &str, mut request: Request<Full<Bytes>>) -> Result<Response<Bytes>, String> {
        let target = self.check_origin(origin)?;
        let host = HeaderValue::try_from(&target.authority).map_err(|e| e.to_string())?;
        request.headers_mut().insert(header::HOST, host);
        // A node delays the response to a change for up to `timeout_ms` while it waits for peers.
        let wait_ms = request.uri().query().and_then(|query| query.split_once("&timeout_ms=")?.1.parse().ok());
        let is_configuration = request.uri().path().starts_with(symbolon_api::configuration::PATH);
        // Deleting a large group takes many writes.
        let deletes_group = request.method() == "DELETE" && request.uri().path().contains("/api/admin/groups/");
        // An import hashes plain passwords, and is discarded if the client disconnects.
        let is_import = request.uri().path().starts_with("/api/admin/import");
        // A provisioning status examines every user.
        let is_slow =
            is_configuration || is_import || deletes_group || request.uri().path().contains("/provisioning");
        let (timeout, max_bytes) = if is_slow { CONFIGURATION_LIMITS } else { (TIMEOUT, MAX_RESPONSE_BYTES) };
        let timeout = if request.uri().path() == "/api/auth/login" { SIGN_IN_TIMEOUT } else { timeout };
        let limit = timeout + Duration::from_millis(wait_ms.unwrap_or(0));
        let answer = async {
            let mut connection = self.dialler.connect(&target).await?;
            let response =
                connection.send_request(request).await.map_err(|e| format!("{}: {e}", target.authority))?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, max_bytes).collect().await.map_err(|e| e.to_string())?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        let timeout = format!("{origin}: no response within {limit:?}");
        tokio::time::timeout(limit, answer).await.map_err(|_| timeout)?
    }
}

impl Client {
    /// The certificates that the node at this origin presents to any caller, leaf first; none over plain HTTP.
    ///
    /// # Errors
    /// A message: no origin, no connection, or no answer in time.
    pub async fn certificates(&self, origin: &str) -> Result<Vec<CertificateDer<'static>>, String> {
        self.certificates_for(origin, origin).await
    }

    /// Like [`Client::certificates`], for callers that reach the node under the host name of `url`.
    ///
    /// # Errors
    /// The errors of [`Client::certificates`].
    pub async fn certificates_for(&self, origin: &str, url: &str) -> Result<Vec<CertificateDer<'static>>, String> {
        let target = Target::parse(origin)?.with_server_name_of(Target::parse(url)?);
        // No request is sent on this connection, so any certificate is acceptable.
        let trust_any = tls::peer_client_config(None).map_err(|e| e.to_string())?;
        let chain = tokio::time::timeout(TIMEOUT, self.dialler.fetch_certificates(&target, trust_any)).await;
        chain.map_err(|_| format!("{origin}: no response within {TIMEOUT:?}"))?
    }
}

impl NodeResponse {
    pub fn from_http(response: &Response<Bytes>) -> NodeResponse {
        let cookie = response.headers().get(header::SET_COOKIE).and_then(|value| value.to_str().ok());
        let cookie = cookie.and_then(|value| value.split(';').next()).map(|pair| Zeroizing::new(pair.to_owned()));
        let body = serde_json::from_slice(response.body()).unwrap_or(Value::Null);
        let etag = response.headers().get(header::ETAG).and_then(|value| value.to_str().ok()).map(str::to_owned);
        NodeResponse { status: response.status().as_u16(), cookie, etag, body }
    }

    /// Returns the response if its status is 2xx.
    ///
    /// # Errors
    /// The error message from the response body.
    pub fn require_success(self, origin: &str) -> Result<NodeResponse, String> {
        if (200..300).contains(&self.status) {
            return Ok(self);
        }
        let message = self.body.get("message").and_then(Value::as_str).unwrap_or("no reason given");
        Err(format!("{origin}: {message} (status {})", self.status))
    }
}

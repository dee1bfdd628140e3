//! Fetches documents from addresses that clients and providers name: key sets, lists of redirect URIs, logos. All of these requests pass one guard:
//! nobody may make this node call a machine that only the node can reach.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper::header::{HeaderMap, HeaderValue};
use hyper::http::response::Parts;
use hyper::{Request, StatusCode, Uri, header};
use symbolon_core::ask::{Call, Worked};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::net::dial::{Dial, Dialler, Stream, Target};
use crate::pki::tls::{self, TlsError};
use crate::runtime::ports::Pending;

/// The longest document that is read, in bytes.
const MAX_BYTES: usize = 64 << 10;
/// Connecting, asking and reading together.
const TIMEOUT: Duration = Duration::from_secs(5);
/// A document that was fetched within this time counts as fresh.
const LATELY: Duration = Duration::from_secs(10);
/// A document of a provider is kept at least this long, whatever its headers say.
const LEAST_AGE: Duration = Duration::from_secs(1);
/// A document of a provider is kept at most this long, whatever its headers allow.
const MOST_AGE: Duration = Duration::from_secs(24 * 3600);
/// Documents that are remembered.
const MAX_DOCUMENTS: usize = 1024;
/// The maximum number of documents that are fetched concurrently.
const AT_ONCE: usize = 16;

/// Reads documents of others.
pub struct Fetcher {
    dialler: Dialler,
    places: Semaphore,
    known: Mutex<BTreeMap<String, CachedDocument>>,
    /// Documents of upstream providers, and until when their headers allow to keep them.
    allowed: Mutex<BTreeMap<String, (Arc<str>, Instant)>>,
}

/// A document, and when it was read.
#[derive(Clone)]
struct CachedDocument {
    text: Option<Arc<str>>,
    read: Instant,
}

impl Fetcher {
    /// Trusts the certificates that a CA of this file signed, or those that the system trusts. Addresses of private networks are refused, unless
    /// the operator wants it otherwise.
    ///
    /// # Errors
    /// If the file holds no certificate.
    pub fn new(ca: Option<&Path>, allows_private: bool) -> Result<Fetcher, TlsError> {
        let trust = tls::for_outgoing(ca)?;
        Ok(Fetcher {
            dialler: Dialler::new(Arc::new(PublicDial { allows_private }), trust),
            places: Semaphore::new(AT_ONCE),
            known: Mutex::default(),
            allowed: Mutex::default(),
        })
    }

    /// Fetches the document at a URL on behalf of the core.
    pub async fn document(&self, address: String, max_age: Duration) -> Worked {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner).get(&address).cloned();
        if let Some(kept) = known.filter(|kept| kept.read.elapsed() < max_age) {
            return Worked::Fetched { address, text: kept.text, is_fresh: max_age <= LATELY };
        }
        let text = match self.send("GET", &address, None).await {
            Ok((StatusCode::OK, body)) => String::from_utf8(body.to_vec()).ok().map(Arc::from),
            Ok((status, _)) => {
                tracing::info!(address, %status, "a client-supplied URL returned an unexpected status");
                None
            }
            Err(problem) => {
                tracing::info!(address, problem, "cannot fetch a client-supplied URL");
                None
            }
        };
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() >= MAX_DOCUMENTS {
            known.retain(|_, kept| kept.read.elapsed() < LATELY);
        }
        known.insert(address.clone(), CachedDocument { text: text.clone(), read: Instant::now() });
        Worked::Fetched { address, text, is_fresh: true }
    }

    /// Sends a request to an upstream provider. Only the status and the error name of the response are logged.
    pub async fn call(&self, call: Call) -> Worked {
        let Call { address, authorization, form, anew } = call;
        let is_document = authorization.is_none() && form.is_none();
        let kept = || self.allowed.lock().unwrap_or_else(PoisonError::into_inner).get(&address).cloned();
        if let Some((text, _)) = kept().filter(|(_, until)| is_document && !anew && *until > Instant::now()) {
            return Worked::Called { address, text: Some(text), is_new: false };
        }
        let method = if form.is_some() { "POST" } else { "GET" };
        let secret = authorization.as_deref().map(String::as_str);
        let text = match self.exchange(method, &address, secret, form.map(|form| form.to_string())).await {
            Ok((head, body)) if head.status == StatusCode::OK => {
                let text: Option<Arc<str>> = str::from_utf8(&body).ok().map(Arc::from);
                if let Some(text) = text.clone().filter(|_| is_document) {
                    self.keep(&address, text, allowed_age(&head.headers));
                }
                text
            }
            Ok((head, body)) => {
                let (status, error) = (head.status, error_name(&body));
                tracing::warn!(address, %status, error, "an upstream provider rejected a request");
                None
            }
            Err(problem) => {
                tracing::warn!(address, problem, "cannot reach an upstream provider");
                None
            }
        };
        Worked::Called { address, text, is_new: true }
    }

    fn keep(&self, address: &str, text: Arc<str>, age: Duration) {
        let now = Instant::now();
        let mut allowed = self.allowed.lock().unwrap_or_else(PoisonError::into_inner);
        allowed.retain(|_, (_, until)| *until > now);
        if allowed.len() < MAX_DOCUMENTS {
            allowed.insert(address.to_owned(), (text, now + age));
        }
    }

    /// Sends a logout token to an app (OpenID Connect Back-Channel Logout). Returns false if the token has to be sent again.
    pub async fn send_logout_token(&self, address: &str, token: &str) -> bool {
        match self.send("POST", address, Some(format!("logout_token={token}"))).await {
            Ok((status, _)) if status.is_success() => true,
            Ok((status, _)) => {
                tracing::info!(address, %status, "an app rejected a back-channel logout token");
                // With status 400 the app says that it will never accept this token.
                status == StatusCode::BAD_REQUEST
            }
            Err(problem) => {
                tracing::info!(address, problem, "cannot deliver a back-channel logout token to an app");
                false
            }
        }
    }

    /// The released name of [`Fetcher::send_logout_token`].
    #[doc(hidden)]
    pub async fn tell(&self, address: &str, token: &str) -> bool {
        self.send_logout_token(address, token).await
    }

    /// Sends a request to an address that a client or provider named, with a form if there is one.
    ///
    /// # Errors
    /// A message for the operator.
    pub async fn send(
        &self,
        method: &str,
        address: &str,
        form: Option<String>,
    ) -> Result<(StatusCode, Bytes), String> {
        let (head, body) = self.exchange(method, address, None, form).await?;
        Ok((head.status, body))
    }

    async fn exchange(
        &self,
        method: &str,
        address: &str,
        authorization: Option<&str>,
        form: Option<String>,
    ) -> Result<(Parts, Bytes), String> {
        let uri: Uri = address.parse().map_err(|_| "invalid URL".to_owned())?;
        let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
            return Err("invalid URL".to_owned());
        };
        let target = Target::parse(&format!("{scheme}://{authority}"))?;
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        let mut request = Request::builder().method(method).uri(path).header(header::HOST, &target.authority);
        request = request.header(header::ACCEPT, "application/json, */*;q=0.5");
        if let Some(secret) = authorization {
            let mut secret = HeaderValue::try_from(secret).map_err(|e| e.to_string())?;
            secret.set_sensitive(true);
            request = request.header(header::AUTHORIZATION, secret);
        }
        if form.is_some() {
            request = request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        }
        let request =
            request.body(Full::new(form.map(Bytes::from).unwrap_or_default())).map_err(|e| e.to_string())?;
        let exchange = async {
            let _place = self.places.acquire().await.map_err(|e| e.to_string())?;
            let mut connection = self.dialler.connect(&target).await?;
            let response = connection.send_request(request).await.map_err(|e| e.to_string())?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, MAX_BYTES).collect().await.map_err(|e| e.to_string())?;
            Ok((head, body.to_bytes()))
        };
        tokio::time::timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| Err("the request timed out".to_owned()))
    }
}

/// How long a document may be kept, by its `Cache-Control` header (RFC 9111, section 5.2.2): the minimum cache time if
/// the header forbids caching.
fn allowed_age(headers: &HeaderMap) -> Duration {
    let directives = headers.get_all(header::CACHE_CONTROL).iter().filter_map(|value| value.to_str().ok());
    let directives: Vec<&str> = directives.flat_map(|all| all.split(',')).map(str::trim).collect();
    let is_forbidden =
        directives.iter().any(|one| ["no-store", "no-cache"].contains(&one.to_ascii_lowercase().as_str()));
    let seconds = directives.iter().find_map(|one| one.to_ascii_lowercase().strip_prefix("max-age=")?.parse().ok());
    Duration::from_secs(seconds.filter(|_| !is_forbidden).unwrap_or(0)).clamp(LEAST_AGE, MOST_AGE)
}

/// The name of an OAuth error, which is no secret.
fn error_name(body: &[u8]) -> String {
    let error = serde_json::from_slice::<serde_json::Value>(body).ok();
    let name = error.as_ref().and_then(|error| error.get("error")?.as_str()).unwrap_or_default();
    name.chars().filter(|letter| letter.is_ascii_lowercase() || *letter == '_').take(64).collect()
}

/// Connects only to public addresses, unless private ones are allowed. It connects to the very address that it checked, so DNS cannot put another
/// one in its place.
struct PublicDial {
    allows_private: bool,
}

impl Dial for PublicDial {
    fn dial(&self, host: String, port: u16) -> Pending<io::Result<Box<dyn Stream>>> {
        let allows_private = self.allows_private;
        Box::pin(async move {
            let found: Vec<SocketAddr> = tokio::net::lookup_host((host.as_str(), port)).await?.collect();
            let allowed: Vec<SocketAddr> =
                found.into_iter().filter(|address| allows_private || is_public(address.ip())).collect();
            if allowed.is_empty() {
                return Err(io::Error::other("the host has no public IP address (see outgoing.private_addresses)"));
            }
            Ok(Box::new(TcpStream::connect(&allowed[..]).await?) as Box<dyn Stream>)
        })
    }
}

/// Whether an address is one of the open internet (RFC 6890).
fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => is_public_v6(address),
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let [a, b, c, _] = address.octets();
    let is_special = matches!(
        (a, b, c),
        (0 | 10 | 127 | 224.., ..)
            | (100, 64..=127, _)
            | (169, 254, _)
            | (172, 16..=31, _)
            | (192, 168, _)
            | (192, 0, 0 | 2)
            | (192, 88, 99)
            | (198, 18 | 19, _)
            | (198, 51, 100)
            | (203, 0, 113)
    );
    !is_special
}

/// Only global unicast addresses (2000::/3) are public, except those that contain an IPv4 address or are reserved for documentation.
fn is_public_v6(address: Ipv6Addr) -> bool {
    let [a, b, ..] = address.segments();
    let is_special = a == 0x2002 || (a == 0x2001 && (b < 0x200 || b == 0xdb8)) || (a == 0x3fff && b < 0x1000);
    a & 0xe000 == 0x2000 && !is_special
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_kept_as_long_as_their_owners_allow() {
        let age_s = |text: &'static str| {
            let headers = [(header::CACHE_CONTROL, HeaderValue::from_static(text))].into_iter().collect();
            allowed_age(&headers).as_secs()
        };
        assert_eq!(allowed_age(&HeaderMap::new()), LEAST_AGE);
        let known =
            [("public, max-age=3600", 3600), ("Max-Age=60", 60), ("max-age=99999999", 86_400), ("max-age=x", 1)];
        let forbidden = [("no-store, max-age=60", 1), ("max-age=60, No-Cache", 1)];
        known.into_iter().chain(forbidden).for_each(|(text, expected)| assert_eq!(age_s(text), expected, "{text}"));
    }

    #[test]
    fn only_machines_of_the_open_internet_are_called() {
        let public = |text: &str| is_public(text.parse().expect("an address"));
        for there in ["1.1.1.1", "100.63.0.1", "172.32.0.1", "192.0.1.1", "2606:4700::1111", "2a00::1"] {
            assert!(public(there), "{there}");
        }
        let here = [
            "0.0.0.0",
            "10.1.2.3",
            "127.0.0.1",
            "100.64.0.1",
            "169.254.169.254",
            "172.16.0.1",
            "192.168.1.1",
            "192.0.0.8",
            "198.19.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::ffff:10.0.0.1",
            "64:ff9b::1",
            "fc00::1",
            "fe80::1",
            "ff02::1",
            "2002:7f00:1::",
            "2001:db8::1",
            "2001::1",
        ];
        for here in here {
            assert!(!public(here), "{here}");
        }
    }
}

//! Request IDs, which connect a response with its log lines and audit entries.

use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use tracing::Span;

tokio::task_local! {
    /// The client's address and the ID of the request that the current task serves.
    pub(crate) static REQUEST_CONTEXT: (Option<IpAddr>, Option<RequestId>);
}

/// Identifies one HTTP request with 16 hexadecimal digits.
#[derive(Clone, Copy)]
pub struct RequestId([u8; 16]);

impl RequestId {
    /// Whether a text has the form of an ID.
    pub fn is_well_formed(text: &str) -> bool {
        text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// The ID as text.
    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.0).expect("hexadecimal digits are ASCII")
    }
}

/// Generates IDs as keyed hashes of a counter. They use no randomness, and do not reveal the number of requests.
pub struct RequestIdGenerator {
    key: [u8; 32],
    count: AtomicU64,
}

impl RequestIdGenerator {
    /// Derives the key from a secret that differs between nodes and restarts, and that may have other uses.
    pub fn new(secret: &[u8]) -> RequestIdGenerator {
        RequestIdGenerator { key: blake3::derive_key("symbolon 2026 request IDs", secret), count: AtomicU64::new(0) }
    }

    /// Returns a new ID.
    pub fn generate(&self) -> RequestId {
        let hash = blake3::keyed_hash(&self.key, &self.count.fetch_add(1, Ordering::Relaxed).to_le_bytes());
        let mut digits = [0; 16];
        data_encoding::HEXLOWER.encode_mut(&hash.as_bytes()[..8], &mut digits);
        RequestId(digits)
    }
}

/// The span for the work of a request, or a disabled span for other work.
pub(crate) fn request_span(id: Option<&str>) -> Span {
    // The error level keeps the span enabled at every `log.level`.
    id.map_or_else(Span::none, |id| tracing::error_span!(parent: None, "request", %id))
}

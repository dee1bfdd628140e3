//! Requests to other systems as plain data, and the classification of their results.
//!
//! No response, 3xx, 401, 403, 407, 408, 425, 429 and 5xx mean that other requests would probably fail too. Any other
//! 4xx rejects only this request.

use std::fmt;
use std::time::Duration;

use crate::state::DeliveryFailure;
use crate::time::Wall;

/// The maximum size of a response body.
pub const MAX_RESPONSE_BYTES: usize = 4 << 20;

/// A request to a URL that an administrator configured.
#[derive(Clone)]
pub struct OutboundRequest {
    /// The method, in upper case.
    pub method: &'static str,
    /// The absolute URL.
    pub url: String,
    /// The headers, with lowercase names. They can contain credentials.
    pub headers: Vec<(&'static str, String)>,
    /// Further headers, whose names an administrator chose. They can contain credentials.
    pub custom_headers: Vec<(String, String)>,
    /// The body, which can be empty.
    pub body: Vec<u8>,
    /// The trusted CA certificates as PEM. If it is empty, the node's trust store applies.
    pub ca: String,
    /// Whether to read the response body. Otherwise its size and delay cannot fail the request.
    pub reads_body: bool,
}

impl fmt::Debug for OutboundRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Even the URL can contain a secret.
        f.debug_struct("OutboundRequest").field("method", &self.method).finish_non_exhaustive()
    }
}

/// The response to an [`OutboundRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutboundResponse {
    /// The status code.
    pub status: u16,
    /// The `Retry-After` header, if it is valid.
    pub retry_after: Option<RetryAfter>,
    /// The body, of at most [`MAX_RESPONSE_BYTES`].
    pub body: Vec<u8>,
}

/// The two forms of `Retry-After` (RFC 9110, section 10.2.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetryAfter {
    /// A time to wait.
    Delay(Duration),
    /// The earliest time for the next request.
    Date(Wall),
}

impl RetryAfter {
    /// The time to wait from `now`.
    pub fn delay(self, now: Wall) -> Duration {
        match self {
            RetryAfter::Delay(delay) => delay,
            RetryAfter::Date(date) => date.since(now),
        }
    }
}

/// A response, or why there is none. Without a response, the receiver may still have processed the request.
pub type SendResult = Result<OutboundResponse, String>;

/// What the result of a request means for the sender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The receiver accepted the request.
    Success,
    /// The receiver is unavailable or misconfigured, so other requests would probably fail too.
    Retry(Failure),
    /// The receiver refused this particular request.
    Rejected(Failure),
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// A description for administrators.
    pub problem: String,
    /// How long the receiver asked all nodes to wait.
    pub retry_after: Option<Duration>,
}

impl Failure {
    /// Shortens the description to one line that can be stored, because it may quote the receiver.
    pub fn new(problem: &str) -> Failure {
        let problem = &problem[..problem.floor_char_boundary(DeliveryFailure::MAX_PROBLEM_BYTES)];
        Failure { problem: problem.replace(char::is_control, " "), retry_after: None }
    }
}

impl Verdict {
    /// Classifies a result that arrived at `now`.
    pub fn of(result: &SendResult, now: Wall) -> Verdict {
        let response = match result {
            Ok(response) => response,
            Err(problem) => return Verdict::Retry(Failure::new(problem)),
        };
        let failure = |remedy: &str| Failure {
            problem: format!("the server returned status {}{remedy}", response.status),
            retry_after: response.retry_after.map(|it| it.delay(now).min(DeliveryFailure::MAX_RETRY_AFTER)),
        };
        match response.status {
            200..=299 => Verdict::Success,
            300..=399 => Verdict::Retry(failure(": redirects are not followed, so check the URL")),
            401 | 403 | 407 => Verdict::Retry(failure(": check the credentials")),
            status @ 400..=499 if ![408, 425, 429].contains(&status) => Verdict::Rejected(failure("")),
            _ => Verdict::Retry(failure("")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(status: u16, retry_after: Option<RetryAfter>) -> Verdict {
        Verdict::of(&Ok(OutboundResponse { status, retry_after, body: Vec::new() }), Wall(5000))
    }

    #[test]
    fn only_errors_of_the_request_itself_are_rejections() {
        assert_eq!(verdict(204, None), Verdict::Success);
        assert!([400, 404, 409, 410].iter().all(|it| matches!(verdict(*it, None), Verdict::Rejected(_))));
        assert!([101, 302, 401, 408, 429, 503].iter().all(|it| matches!(verdict(*it, None), Verdict::Retry(_))));
    }

    #[test]
    fn receiver_controls_neither_an_unbounded_wait_nor_an_unbounded_text() {
        let forms = [RetryAfter::Date(Wall(7000)), RetryAfter::Date(Wall(0)), RetryAfter::Delay(Duration::MAX)];
        for (form, seconds) in forms.into_iter().zip([2, 0, 3600]) {
            let expected = Some(Duration::from_secs(seconds));
            assert!(matches!(verdict(429, Some(form)), Verdict::Retry(it) if it.retry_after == expected));
        }
        assert_eq!(Failure::new(&format!("\n{}", "é".repeat(200))).problem, format!(" {}", "é".repeat(127)));
    }
}

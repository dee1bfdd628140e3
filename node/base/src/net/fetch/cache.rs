//! Caches key sets and metadata documents. A transient error keeps the last good copy in use for a limited time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::StatusCode;
use hyper::body::Bytes;
use hyper::header::{CACHE_CONTROL, HeaderMap};
use hyper::http::response::Parts;
use serde::de::IgnoredAny;
use tokio::time::Instant;

use crate::formats::headers::split_header;

/// The shortest interval between requests for a document of a client or a trusted issuer.
pub(super) const MIN_FETCH_INTERVAL: Duration = Duration::from_secs(10);
/// How long an expired copy is used while it cannot be refreshed.
const MAX_STALE: Duration = Duration::from_secs(3600);
/// The same for a copy that was sent with `no-store`.
const MAX_STALE_NO_STORE: Duration = Duration::from_secs(600);
/// The maximum number of URLs in one cache.
const MAX_ENTRIES: usize = 1024;

/// The bounds within which `Cache-Control` decides when a copy expires.
#[derive(Clone, Copy)]
pub(super) struct TtlBounds {
    min: Duration,
    default: Duration,
    max: Duration,
}

impl TtlBounds {
    pub const PROVIDER: TtlBounds =
        TtlBounds { min: Duration::from_secs(1), default: Duration::ZERO, max: Duration::from_secs(24 * 3600) };

    pub(crate) fn at_most(max: Duration) -> TtlBounds {
        TtlBounds { min: MIN_FETCH_INTERVAL, default: max, max }
    }

    fn ttl_for(self, document: &Document) -> Duration {
        document.max_age.unwrap_or(self.default).max(self.min).min(self.max)
    }
}

/// Documents by URL.
#[derive(Default)]
pub(super) struct DocumentCache(Mutex<BTreeMap<String, CacheEntry>>);

struct CacheEntry {
    document: Option<Document>,
    last_attempt_at: Instant,
    has_failed: bool,
}

struct Document {
    text: Arc<str>,
    fetched_at: Instant,
    max_age: Option<Duration>,
    max_stale: Duration,
}

impl DocumentCache {
    /// The copy, unless it has expired.
    pub(crate) fn get_fresh(&self, url: &str, lifetime: TtlBounds, now: Instant) -> Option<Arc<str>> {
        self.get_if_usable(url, |document| now - document.fetched_at < lifetime.ttl_for(document))
    }

    /// The copy to use after a failed refresh.
    pub(crate) fn get_stale(&self, url: &str, lifetime: TtlBounds, now: Instant) -> Option<Arc<str>> {
        self.get_if_usable(url, |document| {
            (now - document.fetched_at).saturating_sub(lifetime.ttl_for(document)) < document.max_stale
        })
    }

    /// Whether to request the URL now.
    pub(crate) fn try_begin_fetch(&self, url: &str, now: Instant) -> bool {
        let mut entries = self.entries();
        let Some(entry) = entries.get_mut(url).filter(|entry| entry.has_failed) else { return true };
        let is_due = now - entry.last_attempt_at >= MIN_FETCH_INTERVAL;
        // During an outage, one caller waits for the timeout while the others use the copy.
        if is_due && entry.document.as_ref().is_some_and(|document| now - document.fetched_at < document.max_stale) {
            entry.last_attempt_at = now;
        }
        is_due
    }

    /// Records a response, or `None` if there was none. Returns whether it contained a document.
    pub fn record_response(&self, url: &str, response: Option<&(Parts, Bytes)>, now: Instant) -> bool {
        let success = response.filter(|(head, _)| head.status == StatusCode::OK);
        let new = success.and_then(|(head, body)| Document::parse(&head.headers, body, now));
        // Other client errors can be transient, such as a 403 from a CDN.
        let is_withdrawn =
            response.is_some_and(|(head, _)| matches!(head.status, StatusCode::NOT_FOUND | StatusCode::GONE));
        let (mut entries, has_failed) = (self.entries(), new.is_none());
        let old = entries.remove(url).and_then(|entry| entry.document).filter(|_| !is_withdrawn);
        if entries.len() >= MAX_ENTRIES {
            // Entries that only record a failure are evicted first, so that failing URLs do not displace documents.
            let least_useful =
                entries.iter().min_by_key(|(_, entry)| (entry.document.is_some(), entry.last_attempt_at));
            if let Some(url) = least_useful.map(|(url, _)| url.clone()) {
                entries.remove(&url);
            }
        }
        entries.insert(url.to_owned(), CacheEntry { document: new.or(old), last_attempt_at: now, has_failed });
        !has_failed
    }

    fn get_if_usable(&self, url: &str, is_usable: impl Fn(&Document) -> bool) -> Option<Arc<str>> {
        let entries = self.entries();
        let document = entries.get(url)?.document.as_ref()?;
        is_usable(document).then(|| document.text.clone())
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<String, CacheEntry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Document {
    /// Reads the body and `Cache-Control` (RFC 9111, section 5.2.2). `None` unless the body is JSON, because maintenance
    /// pages often have status 200.
    fn parse(headers: &HeaderMap, body: &[u8], fetched: Instant) -> Option<Document> {
        let text = symbolon_core::text::decode(body).ok()?;
        serde_json::from_str::<IgnoredAny>(&text).ok()?;
        let directives: Vec<_> = split_header(headers, CACHE_CONTROL, b',').map(str::to_ascii_lowercase).collect();
        let max_ages_s = directives.iter().filter_map(|directive| match directive.as_str() {
            "no-store" | "no-cache" => Some(0),
            // An invalid `max-age` makes the response stale (RFC 9111, section 4.2.1).
            other => Some(other.strip_prefix("max-age=")?.trim_matches('"').parse().unwrap_or(0)),
        });
        let max_stale = if directives.iter().any(|one| one == "no-store") { MAX_STALE_NO_STORE } else { MAX_STALE };
        Some(Document {
            text: text.into(),
            fetched_at: fetched,
            max_age: max_ages_s.min().map(Duration::from_secs),
            max_stale,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(status: u16, control: &str, body: &'static str) -> (Parts, Bytes) {
        let builder = hyper::Response::builder().status(status).header(CACHE_CONTROL, control.as_bytes());
        builder.body(Bytes::from(body)).unwrap().into_parts()
    }

    fn filled(control: &str) -> (DocumentCache, impl Fn(u64) -> Instant) {
        let (cache, start) = (DocumentCache::default(), Instant::now());
        assert!(cache.record_response("url", Some(&response(200, control, "{}")), start));
        (cache, move |seconds| start + Duration::from_secs(seconds))
    }

    #[test]
    fn cache_control_sets_the_lifetime_within_bounds_and_failures_do_not_extend_it() {
        for (control, client_s, provider_s, stale_s) in [
            ("", 600, 1, 3600),
            ("public, max-age=3600", 600, 3600, 3600),
            ("Max-Age=60", 60, 60, 3600),
            ("max-age=18446744073709551615", 600, 86_400, 3600),
            ("max-age=x", 10, 1, 3600),
            ("max-age=60, No-Cache", 10, 1, 3600),
            ("no-store, max-age=60", 10, 1, 600),
            ("note=é, no-store", 10, 1, 600),
        ] {
            for (lifetime, end) in
                [(TtlBounds::at_most(Duration::from_secs(600)), client_s), (TtlBounds::PROVIDER, provider_s)]
            {
                let (cache, at) = filled(control);
                assert_eq!(
                    [end - 1, end].map(|s| cache.get_fresh("url", lifetime, at(s)).is_some()),
                    [true, false],
                    "{control}"
                );
                let end = end + stale_s;
                cache.record_response("url", None, at(end - 1));
                assert_eq!(
                    [end - 1, end].map(|s| cache.get_stale("url", lifetime, at(s)).is_some()),
                    [true, false],
                    "{control}"
                );
            }
        }
    }

    #[test]
    fn only_a_new_document_or_a_permanent_error_replaces_the_copy() {
        let kept = [200, 302, 401, 403, 408, 429, 500, 503].map(|status| (status, "<html>", Some("{}")));
        let removed = [404, 410].map(|status| (status, "{}", None));
        for (status, body, expected) in kept.into_iter().chain(removed).chain([(200, "[]", Some("[]"))]) {
            let (cache, at) = filled("");
            cache.record_response("url", Some(&response(status, "", body)), at(20));
            assert_eq!(cache.get_stale("url", TtlBounds::PROVIDER, at(20)).as_deref(), expected, "{status}");
        }
    }

    #[test]
    fn failing_url_is_requested_once_per_interval() {
        let (cache, at) = filled("");
        cache.record_response("url", None, at(20));
        assert_eq!([29, 30, 31, 40].map(|s| cache.try_begin_fetch("url", at(s))), [false, true, false, true]);
    }

    #[test]
    fn full_cache_evicts_failures_before_documents() {
        let (cache, at) = filled("");
        for number in 0..=MAX_ENTRIES {
            cache.record_response(&number.to_string(), None, at(20));
        }
        assert_eq!(cache.entries().len(), MAX_ENTRIES);
        assert!(cache.get_stale("url", TtlBounds::PROVIDER, at(20)).is_some());
    }
}

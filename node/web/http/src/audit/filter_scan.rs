//! Applies the filters that an older node ignores, by reading its audit log page by page.

use serde_json::Value;

use super::MAX_RESPONSE_ENTRIES;
use super::cluster_audit::{AuditRequest, is_truncated};

/// A search in progress, from the latest entry backwards.
pub(crate) struct FilterScan {
    /// The request for the next page.
    pub(crate) request: AuditRequest,
    /// The matches so far, the latest first.
    pub(crate) found: Vec<Value>,
    filter: AuditRequest,
    /// The ID of the oldest entry that was examined.
    last_id: i64,
}

impl FilterScan {
    pub(crate) fn new(search: &AuditRequest) -> FilterScan {
        let request = AuditRequest { failures: false, limit: MAX_RESPONSE_ENTRIES, ..search.clone() };
        FilterScan { request, found: Vec::new(), filter: search.clone(), last_id: i64::MAX }
    }

    /// Examines the response to [`FilterScan::request`]. Returns `None` if the search is complete, and otherwise the
    /// time since which all entries have been examined.
    pub(crate) fn collect_page_matches(&mut self, page: Vec<Value>) -> Option<i64> {
        let is_last = page.len() < MAX_RESPONSE_ENTRIES && !is_truncated(&page, MAX_RESPONSE_ENTRIES);
        let (oldest_ms, former_id) = (page.last().and_then(|entry| entry["at_ms"].as_i64()), self.last_id);
        // Pages overlap, because a request can only name a time.
        for entry in page {
            let Some(id) = entry["id"].as_i64().filter(|id| *id < self.last_id) else { continue };
            self.last_id = id;
            if self.filter.passes_newer_filters(&entry) && self.found.len() < self.filter.limit {
                self.found.push(entry);
            }
        }
        let oldest_ms = oldest_ms.filter(|_| !is_last && self.found.len() < self.filter.limit)?;
        // If entries with one timestamp fill a whole page, the remaining ones with that timestamp are skipped.
        let until_ms = oldest_ms.saturating_sub(i64::from(self.last_id == former_id));
        self.request.until_ms = Some(until_ms);
        Some(until_ms.saturating_add(1))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The page that an older node returns from a log of 3,500 entries, in which every 400th is a failure.
    fn page(request: &AuditRequest, entries_per_ms: i64) -> Vec<Value> {
        let entry =
            |id: i64| json!({ "id": id, "at_ms": id / entries_per_ms, "refused": (id % 400 == 0).then_some("x") });
        let ids = (1..=3500).rev().filter(|id| request.until_ms.is_none_or(|until| id / entries_per_ms <= until));
        ids.take(request.limit).map(entry).collect()
    }

    #[test]
    fn scan_finds_each_failure_once_and_reports_how_far_it_has_read() {
        for (entries_per_ms, limit) in [(1, 100), (7, 100), (500, 100), (7, 5), (7, 1)] {
            let mut scan = FilterScan::new(&AuditRequest { failures: true, limit, ..AuditRequest::default() });
            let failures = (1..=8).rev().map(|number| number * 400);
            while let Some(since_ms) = scan.collect_page_matches(page(&scan.request, entries_per_ms)) {
                let mut examined = failures.clone().filter(|id| id / entries_per_ms >= since_ms);
                assert!(examined.all(|id| scan.found.iter().any(|entry| entry["id"] == id)), "{since_ms}");
            }
            let found: Vec<i64> = scan.found.iter().filter_map(|entry| entry["id"].as_i64()).collect();
            assert_eq!(found, failures.take(limit).collect::<Vec<_>>(), "{entries_per_ms} {limit}");
        }
    }

    #[test]
    fn scan_ends_if_more_than_a_page_of_entries_share_a_timestamp() {
        let mut scan = FilterScan::new(&AuditRequest { failures: true, limit: 100, ..AuditRequest::default() });
        assert!((0..10).any(|_| scan.collect_page_matches(page(&scan.request, 2000)).is_none()));
    }
}

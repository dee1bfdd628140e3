//! Splits lists into pages. A page starts after the last key of the previous one, so its cost does not depend on its
//! position.

/// The number of rows on a page.
pub(crate) const PAGE_SIZE: usize = 50;

/// The links below a list, as paths relative to the site's root.
#[derive(Default)]
pub(crate) struct Pager {
    pub(crate) first: Option<String>,
    pub(crate) next: Option<String>,
}

impl Pager {
    /// The links of the page that starts after the key `after`. `last` is its last key if another page follows.
    pub(crate) fn new(path: &str, filter: &[(&str, &str)], after: &str, last: Option<&str>) -> Pager {
        let page = |after: &str| format!("{path}?{}", query_string(filter.iter().copied().chain([("after", after)])));
        Pager { first: (!after.is_empty()).then(|| page("")), next: last.map(page) }
    }
}

/// The keys of one page, and the last of them if more follow.
pub(crate) fn take_page<'a>(mut keys: impl Iterator<Item = &'a str>) -> (Vec<&'a str>, Option<&'a str>) {
    let page: Vec<&str> = keys.by_ref().take(PAGE_SIZE).collect();
    let last = page.last().copied().filter(|_| page.len() == PAGE_SIZE && keys.next().is_some());
    (page, last)
}

/// Encodes the parameters that have a value.
pub(crate) fn query_string<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let pairs: Vec<_> = pairs.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    serde_urlencoded::to_string(pairs).unwrap_or_default()
}

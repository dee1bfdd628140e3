//! Parses a search text, and ranks names by how well they match it.

use symbolon_core::state::name::normalize_name;

use crate::query_param;

/// The maximum length of a search text. Any email address fits.
pub(super) const MAX_QUERY_CHARS: usize = 256;

/// How well a name matches, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Exact,
    Prefix,
    WordPrefix,
    /// The name contains each word of the search text.
    Substring,
    /// Another property matches, such as a former name or a URL.
    Indirect,
}

/// A search text of a bounded length. An empty one matches every name.
#[derive(Default)]
pub(super) struct Query {
    /// The text as it was entered, without surrounding spaces.
    pub(super) typed: String,
    pub(super) normalized: String,
}

impl Query {
    /// Reads the parameter `q` of a query string. `None` if it is too long.
    pub(super) fn parse(query_string: Option<&str>) -> Option<Query> {
        let typed = query_param(query_string.unwrap_or_default(), "q").unwrap_or_default();
        let typed = typed.trim();
        // Normalization is the expensive part, so the length is checked first.
        let is_short = typed.chars().nth(MAX_QUERY_CHARS).is_none();
        is_short.then(|| Query { typed: typed.to_owned(), normalized: normalize_name(typed) })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.normalized.is_empty()
    }

    /// The rank of an object's best-matching name.
    pub(super) fn rank<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> Option<Rank> {
        names.into_iter().filter_map(|name| self.rank_normalized(&normalize_name(name))).min()
    }

    fn rank_normalized(&self, name: &str) -> Option<Rank> {
        let wanted = self.normalized.as_str();
        if name.starts_with(wanted) {
            return Some(if name == wanted { Rank::Exact } else { Rank::Prefix });
        }
        if name.match_indices(wanted).any(|(at, _)| !name[..at].ends_with(char::is_alphanumeric)) {
            return Some(Rank::WordPrefix);
        }
        wanted.split(' ').all(|word| name.contains(word)).then_some(Rank::Substring)
    }
}

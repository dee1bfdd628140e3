//! Pagination of collections. A page is an object with one list, which is named after the collection. If
//! more entries follow, the field `next` and a `Link` header contain the URL of the next page.

use serde::{Deserialize, Serialize};

/// The query parameters that select one page of a collection.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pagination {
    /// Returns only entries after this ID.
    #[serde(default)]
    pub after: String,
    /// The maximum number of entries.
    pub limit: Option<usize>,
}

/// An entry of a collection.
pub trait PageItem {
    /// The ID by which the collection is sorted, for [`Pagination::after`].
    fn id(&self) -> &str;
}

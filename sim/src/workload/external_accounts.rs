//! Records what callers did to users with external accounts, for the invariants `grants` and `restrictions`.

use symbolon_core::state::{Sub, View};

/// The user whose membership in [`MAPPED_GROUP`] a provider, a SCIM source and an administrator change.
pub(crate) const MAPPED_USER: &str = "mara";
pub(crate) const MAPPED_GROUP: &str = "crew";
/// The key of a local user, and the start of the keys of that person's duplicates.
pub(crate) const MERGED_USER: &str = "rene";
/// The SCIM source's name.
pub(crate) const SOURCE: &str = "people";
/// The source's group, which it may map to [`MAPPED_GROUP`].
pub(crate) const SOURCE_GROUP: &str = "pilots";
/// The app to which duplicates are denied access.
pub(crate) const DENIED_APP: &str = "roster";

/// What can add [`MAPPED_USER`] to [`MAPPED_GROUP`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Grantor {
    Administrator,
    Provider,
    Source,
}

/// A user, distinguished from later users with the same key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Person {
    pub key: String,
    pub sub: Sub,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restriction {
    Disabling,
    Deletion,
    Denial,
    Offboarding,
    GroupRemoval,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AccountChange {
    /// The grantor lists the user, or no longer does.
    Listing(Grantor, bool),
    /// The grantor's mapping is added or removed.
    Mapping(Grantor, bool),
    /// The user unlinks the provider's account.
    Unlinking,
    Merge {
        survivor: Person,
        duplicate: Person,
    },
    Restriction(Restriction, Person),
    Enabling(Person),
    /// The source adds its duplicate to [`SOURCE_GROUP`].
    GroupAddition,
    /// The request's restriction is the source's, and not an administrator's.
    BySource,
}

impl Person {
    /// The local user and all duplicates that a node has.
    pub fn all(view: &View) -> Vec<Person> {
        let users = view.all::<Sub>("").filter(|(key, _)| key.starts_with(MERGED_USER));
        users.map(|(key, sub)| Person { key: key.to_string(), sub: *sub }).collect()
    }
}

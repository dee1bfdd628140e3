//! The invariant `identity`: a person whom a SCIM source creates on several nodes has one ID, and at most one active
//! user.

use std::collections::BTreeSet;

use symbolon_core::state::{Profile, View};

use crate::checks::{Evidence, Invariant, OnlyIn, Violation};
use crate::workload::integrations::PROVISIONED_USERS;
use crate::workload::model::Model;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "identity",
    statement: "A person whom a SCIM source creates on several nodes has at most one active user.",
    evidence: Evidence::Mutant("scim-id-depends-on-node"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("bare replicas have no SCIM server")),
};

pub(super) fn find_violation(model: &Model, view: &View) -> Option<Violation> {
    PROVISIONED_USERS.iter().find_map(|name| {
        let ids = BTreeSet::from_iter(model.integrations.source_ids.get(name)?).len();
        let has_name =
            |key: &str| view.user(key).is_some_and(|it| !it.is_disabled && it.profile.name.as_deref() == Some(*name));
        let users = view.all::<Profile>("").filter(|(key, _)| has_name(key)).count();
        (users > 1 || ids > 1 && !model.integrations.deleted_by_source.contains(name)).then(|| {
            INVARIANT
                .violation(format!("{name} is one person at the source, but has {ids} IDs and {users} active users"))
        })
    })
}

//! Mutants in API tokens.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug(
        "transfer-revives-api-token",
        Core(TransferRevivesApiToken),
        InWhole(plan!("regressions/api-token-partition")),
    )
    .does("A transfer on one side of a partition overrides an earlier revocation on the other side.")
    .breaks("guarantee: a partition never revives a revoked API token"),
    bug("api-token-outlives-owner", Core(ApiTokenOutlivesOwner), InWhole(plan!("regressions/api-token-partition")))
        .does("An API token works again after its owner is disabled and enabled.")
        .breaks("guarantee: enabling a user revives no API token"),
    bug("api-token-never-expires", Core(ApiTokenNeverExpires), InWhole(plan!("regressions/api-token-rights")))
        .does("An API token is accepted after its expiry time.")
        .breaks("manual: API tokens expire"),
    bug("api-token-exceeds-owner", Core(ApiTokenExceedsOwner), InWhole(plan!("regressions/api-token-rights")))
        .does("An API token keeps its role after its owner has lost theirs.")
        .breaks("guarantee: an API token never exceeds its owner's current role"),
    bug("api-token-grant-unchecked", Core(ApiTokenGrantUnchecked), InWhole(plan!("regressions/api-token-rights")))
        .does("An API token with the admin role has all grants.")
        .breaks("guarantee: an API token needs a separate grant to appoint administrators"),
    bug("link-outlives-api-token", Core(LinkOutlivesApiToken), InWhole(plan!("regressions/api-token-rights")))
        .does("A password link stays valid after the API token that created it is revoked.")
        .breaks("manual: revoking an API token ends the links that it created"),
];

//! Deliberate bugs (mutants) in API tokens, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant(
        "transfer-revives-api-token",
        Core(TransferRevivesApiToken),
        InWhole(plan!("regressions/api-token-partition")),
    )
    .effect("A transfer on one side of a partition overrides an earlier revocation on the other side.")
    .violates("guarantee: a partition never revives a revoked API token"),
    mutant(
        "api-token-outlives-owner",
        Core(ApiTokenOutlivesOwner),
        InWhole(plan!("regressions/api-token-partition")),
    )
    .effect("An API token works again after its owner is disabled and enabled.")
    .violates("guarantee: enabling a user revives no API token"),
    mutant("api-token-never-expires", Core(ApiTokenNeverExpires), InWhole(plan!("regressions/api-token-rights")))
        .effect("An API token is accepted after its expiry time.")
        .violates("manual: API tokens expire"),
    mutant("api-token-exceeds-owner", Core(ApiTokenExceedsOwner), InWhole(plan!("regressions/api-token-rights")))
        .effect("An API token keeps its role after its owner has lost theirs.")
        .violates("guarantee: an API token never exceeds its owner's current role"),
    mutant("api-token-grant-unchecked", Core(ApiTokenGrantUnchecked), InWhole(plan!("regressions/api-token-rights")))
        .effect("An API token with the admin role has all grants.")
        .violates("guarantee: an API token needs a separate grant to appoint administrators"),
    mutant("link-outlives-api-token", Core(LinkOutlivesApiToken), InWhole(plan!("regressions/api-token-rights")))
        .effect("A password link stays valid after the API token that created it is revoked.")
        .violates("manual: revoking an API token ends the links that it created"),
];

//! Deliberate bugs (mutants) in API tokens, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::InWhole;
use super::entry::{CatalogueEntry, mutant_entry};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant_entry(
        "transfer-revives-api-token",
        Core(TransferRevivesApiToken),
        InWhole(plan!("regressions/api-token-partition")),
    )
    .with_description("A transfer on one side of a partition overrides an earlier revocation on the other side.")
    .violates("guarantee: a partition never revives a revoked API token"),
    mutant_entry(
        "api-token-outlives-owner",
        Core(ApiTokenOutlivesOwner),
        InWhole(plan!("regressions/api-token-partition")),
    )
    .with_description("An API token works again after its owner is disabled and enabled.")
    .violates("guarantee: enabling a user revives no API token"),
    mutant_entry(
        "api-token-never-expires",
        Core(ApiTokenNeverExpires),
        InWhole(plan!("regressions/api-token-rights")),
    )
    .with_description("An API token is accepted after its expiry time.")
    .violates("manual: API tokens expire"),
    mutant_entry(
        "api-token-exceeds-owner",
        Core(ApiTokenExceedsOwner),
        InWhole(plan!("regressions/api-token-rights")),
    )
    .with_description("An API token keeps its role after its owner has lost theirs.")
    .violates("guarantee: an API token never exceeds its owner's current role"),
    mutant_entry(
        "api-token-grant-unchecked",
        Core(ApiTokenGrantUnchecked),
        InWhole(plan!("regressions/api-token-rights")),
    )
    .with_description("An API token with the admin role has all grants.")
    .violates("guarantee: an API token needs a separate grant to appoint administrators"),
    mutant_entry(
        "link-outlives-api-token",
        Core(LinkOutlivesApiToken),
        InWhole(plan!("regressions/api-token-rights")),
    )
    .with_description("A password link stays valid after the API token that created it is revoked.")
    .violates("manual: revoking an API token ends the links that it created"),
];

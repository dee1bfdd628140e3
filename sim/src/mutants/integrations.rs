//! Deliberate bugs (mutants) in SCIM and webhooks, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::ByTurmoilSeeds;
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("rejected-account-abandoned", Core(RejectedAccountAbandoned), ByTurmoilSeeds(408))
        .effect("An account is never sent again after the app has rejected one request for it.")
        .violates("manual: after an outage, an app's accounts match its access rule"),
    mutant("minority-activates-accounts", Core(MinorityActivatesAccounts), ByTurmoilSeeds(78))
        .effect("A partitioned node activates accounts in an app.")
        .violates("manual: only a node that reaches a majority activates an account"),
    mutant("failed-event-dropped", Core(FailedEventDropped), ByTurmoilSeeds(78))
        .effect("An event is not sent again after the webhook's receiver has failed.")
        .violates("manual: a webhook receives every event at least once"),
    mutant("scim-id-depends-on-node", Core(ScimIdDependsOnNode), ByTurmoilSeeds(88))
        .effect("Two nodes give the same provisioned person different IDs.")
        .violates("manual: a person whom a source creates on two nodes is one user"),
];

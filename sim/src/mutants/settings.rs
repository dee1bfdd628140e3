//! Deliberate bugs (mutants) in replicated settings, which the simulator must detect.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{BySeeds, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant(
        "settings-applied-only-locally",
        Core(SettingsAppliedOnlyLocally),
        InWhole(plan!("regressions/settings-after-restart")),
    )
    .effect("A node stores the settings that it receives from a peer, but does not apply them.")
    .violates("guarantee: a saved setting applies on every node"),
    mutant("secret-follows-server", Core(SecretFollowsServer), InWhole(plan!("regressions/settings-after-restart")))
        .effect("A stored secret is kept when its server or account changes.")
        .violates("guarantee: a stored secret is sent only to the server for which it was entered"),
    mutant("laxer-setting-wins", Core(LaxerSettingWins), InWhole(plan!("regressions/concurrent-settings")))
        .effect("The later of two concurrent provider settings applies, even if it grants more.")
        .violates("guarantee: concurrent trust flags and group mappings combine to the stricter result"),
    mutant(
        "provider-outlives-removal",
        Core(ProviderOutlivesRemoval),
        InWhole(plan!("regressions/provider-removed-during-edit")),
    )
    .effect("A concurrent edit restores a removed provider.")
    .violates("guarantee: removing a provider beats concurrent edits"),
    mutant(
        "removed-provider-keeps-sessions",
        Core(RemovedProviderKeepsSessions),
        InWhole(plan!("regressions/provider-removed-during-edit")),
    )
    .effect("The users of a removed provider stay signed in.")
    .violates("guarantee: removing a provider ends its sessions"),
    mutant("cluster-lifetime-ignored", Core(ClusterLifetimeIgnored), BySeeds(46))
        .effect("A node uses its own session lifetime instead of the cluster's.")
        .violates("manual: the cluster's lifetimes apply on every node"),
    mutant("forbidden-address-confirmed", Core(ForbiddenAddressConfirmed), BySeeds(62))
        .effect("A pending link changes an email address after such changes were forbidden.")
        .violates("manual: pending links do not work while address changes are forbidden"),
    mutant("password-change-unannounced", Core(PasswordChangeUnannounced), ByTurmoilSeeds(301))
        .effect("A user is not notified of a new password.")
        .violates("manual: users are notified when their password or factors change"),
    mutant("retention-unguarded", Core(RetentionUnguarded), BySeeds(14))
        .effect("A token without the administrators grant shortens the audit log's retention.")
        .violates("guarantee: no sequence of requests gives a caller more authority than it was granted"),
];

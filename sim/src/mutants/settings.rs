//! Mutants in replicated settings.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{BySeeds, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug(
        "settings-applied-only-locally",
        Core(SettingsAppliedOnlyLocally),
        InWhole(plan!("regressions/settings-after-restart")),
    )
    .does("A node stores the settings that it receives from a peer, but does not apply them.")
    .breaks("guarantee: a saved setting applies on every node"),
    bug("secret-follows-server", Core(SecretFollowsServer), InWhole(plan!("regressions/settings-after-restart")))
        .does("A stored secret is kept when its server or account changes.")
        .breaks("guarantee: a stored secret is sent only to the server for which it was entered"),
    bug("laxer-setting-wins", Core(LaxerSettingWins), InWhole(plan!("regressions/concurrent-settings")))
        .does("The later of two concurrent provider settings applies, even if it grants more.")
        .breaks("guarantee: concurrent trust flags and group mappings combine to the stricter result"),
    bug(
        "provider-outlives-removal",
        Core(ProviderOutlivesRemoval),
        InWhole(plan!("regressions/provider-removed-during-edit")),
    )
    .does("A concurrent edit restores a removed provider.")
    .breaks("guarantee: removing a provider beats concurrent edits"),
    bug(
        "removed-provider-keeps-sessions",
        Core(RemovedProviderKeepsSessions),
        InWhole(plan!("regressions/provider-removed-during-edit")),
    )
    .does("The users of a removed provider stay signed in.")
    .breaks("guarantee: removing a provider ends its sessions"),
    bug("cluster-lifetime-ignored", Core(ClusterLifetimeIgnored), BySeeds(46))
        .does("A node uses its own session lifetime instead of the cluster's.")
        .breaks("manual: the cluster's lifetimes apply on every node"),
    bug("forbidden-address-confirmed", Core(ForbiddenAddressConfirmed), BySeeds(62))
        .does("A pending link changes an email address after such changes were forbidden.")
        .breaks("manual: pending links do not work while address changes are forbidden"),
    bug("password-change-unannounced", Core(PasswordChangeUnannounced), ByTurmoilSeeds(301))
        .does("A user is not notified of a new password.")
        .breaks("manual: users are notified when their password or factors change"),
    bug("retention-unguarded", Core(RetentionUnguarded), BySeeds(14))
        .does("A token without the administrators grant shortens the audit log's retention.")
        .breaks("guarantee: no sequence of requests gives a caller more authority than it was granted"),
];

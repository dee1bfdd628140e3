//! Mutants that only their regression tests catch, because generated plans lack the operation, the fault or the
//! invariant. A mutant moves to the catalogue when seeds catch it.

use symbolon_core::mutants::Mutant::{self, *};

/// Each pending mutant, and its effect.
pub(crate) const PENDING: &[(Mutant, &str)] = &[
    (UnconfirmedNodeWrites, "An unconfirmed node accepts changes other than restrictions."),
    (AbsenceIgnored, "A member serves without its peers after a long absence."),
    (RestoredMembersTrusted, "An expelled node confirms a database from before its expulsion."),
    (DeadPeerAwaited, "Lookups wait for unreachable peers, and return 503."),
    (AnnouncementNeverExpires, "Changes that a dead peer announced cause 503 permanently."),
    (WrongGuessUnavailable, "A wrong password returns 503 if a peer does not respond."),
    (SlowTransferCountsAsDone, "A node serves while its first transfer is still in progress."),
    (ShortStopWaits, "A node waits for unreachable peers after every restart."),
    (OneVoteOutvotes, "One wrong clock stops both nodes of a pair."),
    (ClockVotesNeverExpire, "A node stays outvoted by peers that are switched off."),
    (StableClockDistrusted, "A node without peers never trusts a corrected clock."),
    (PurgeMarkUnchecked, "A node is ready although its purge mark is in the future."),
    (PurgeIsFinal, "A fast clock deletes revocations immediately."),
    (SlowClockShortensCutoffs, "A cutoff that was written under a slow clock expires early."),
    (ReplayFloorStaysAhead, "Nodes that shared a fast clock reject each other after the correction."),
    (CutoffExpiresDuringPartition, "A session from a partitioned node outlives the cutoff that revokes it."),
    (ClusterRevocationExpires, "API tokens become valid again when the cluster's cutoff expires."),
    (ConsentRevocationExpires, "Consents become valid again when a cutoff expires."),
    (AccessRevocationExpires, "Revoking an app's access misses an app password on an isolated node."),
    (OnlyAppPasswordsSwept, "An older node's cutoff is not made permanent for tokens and consents."),
    (AppPasswordOutlivesProvider, "App passwords work without a recent sign-in at the provider."),
    (FixedMcpClientOutlivesRevocation, "An app's tokens survive the revocation of their MCP server."),
    (FixedMcpClientKeepsScope, "An app receives a scope that its MCP server has removed."),
    (RegistrationIgnoresUser, "A deleted user's token registers an app."),
    (RevokedRefreshTokenSignsOut, "A revoked refresh token ends its session."),
    (RevokedSiteCookieSignsOut, "A revoked site cookie ends its session."),
    (LdapListsEndedAccounts, "LDAP lists users whose directory account has ended."),
    (ApiTokenOutlivesCreator, "An API token for another owner survives its creator."),
    (NodeInvitationOutlivesCreator, "A node invitation survives its creator."),
    (PrunedTokenEndsLinks, "Pruning an expired API token revokes its links."),
    (FirstFactorEndsLinks, "Enrolling a first factor revokes the links that the user created."),
    (SilentUpstreamCountsAsFresh, "A silent sign-in at a provider counts as fresh."),
    (TrustedBrowserRenewsAuthTime, "A trusted browser makes a provider's old sign-in fresh."),
    (RowDamageUnrecognized, "A row of the wrong type stops the node instead of starting recovery."),
    (SilentAddressBlocksHost, "One unresponsive address blocks all addresses of a host."),
];

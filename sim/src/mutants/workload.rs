//! Deliberate bugs (mutants) that are detected by comparing a random mix of operations with a reference model.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByPlan, BySeeds, ByTurmoilSeeds};
use super::entry::{CatalogueEntry, mutant};
use crate::active_mutant::ActiveMutant::Core;

const AVAILABILITY_RULE: &str = "guarantee: a node serves exactly when it does not know that it is missing changes";
const REVOCATION_RULE: &str = "guarantee: an event revokes exactly the documented credentials, permanently";
const DURABILITY_RULE: &str =
    "guarantee: an edit is undone only by a change that saw it, or by a stricter concurrent one";
const AUTHORITY_RULE: &str = "guarantee: no sequence of requests gives a caller more authority than it was granted";
const SIGN_IN_RULE: &str = "manual: a session has only the factors and the freshness that its user proved";
const WHY_COMMAND_RULE: &str = "manual: `symbolon why` agrees with a sign-in";
const MAIL_RETRY_RULE: &str = "manual: a node retries an email after a temporary failure";

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    mutant("unconfirmed-node-writes", Core(UnconfirmedNodeWrites), BySeeds(2))
        .effect("An unconfirmed node accepts changes other than restrictions.")
        .violates(AVAILABILITY_RULE),
    mutant("dead-peer-awaited", Core(DeadPeerAwaited), BySeeds(1301))
        .effect("Lookups wait for unreachable peers, and return 503.")
        .violates(AVAILABILITY_RULE),
    mutant("announcement-never-expires", Core(AnnouncementNeverExpires), BySeeds(372))
        .effect("Changes that a dead peer announced cause 503 permanently.")
        .violates(AVAILABILITY_RULE),
    mutant("wrong-guess-unavailable", Core(WrongGuessUnavailable), BySeeds(17))
        .effect("A wrong password returns 503 if a peer does not respond.")
        .violates(AVAILABILITY_RULE),
    mutant("purge-is-final", Core(PurgeIsFinal), BySeeds(32))
        .effect("A fast clock deletes revocations immediately.")
        .violates(REVOCATION_RULE),
    mutant("slow-clock-shortens-cutoffs", Core(SlowClockShortensCutoffs), BySeeds(6774))
        .effect("A cutoff that was written under a slow clock expires early.")
        .violates(REVOCATION_RULE),
    mutant("cutoff-expires-during-partition", Core(CutoffExpiresDuringPartition), BySeeds(118_479))
        .effect("A session from a partitioned node outlives the cutoff that revokes it.")
        .violates(REVOCATION_RULE),
    mutant("cluster-revocation-expires", Core(ClusterRevocationExpires), BySeeds(7))
        .effect("Revoking all sessions writes only cutoffs, and no permanent marks.")
        .violates(REVOCATION_RULE),
    mutant("consent-revocation-expires", Core(ConsentRevocationExpires), BySeeds(8106))
        .effect("Consents become valid again when a cutoff expires.")
        .violates(REVOCATION_RULE),
    mutant("access-revocation-expires", Core(AccessRevocationExpires), BySeeds(1_359))
        .effect("Revoking an app's access misses an app password on an isolated node.")
        .violates(REVOCATION_RULE),
    mutant("only-app-passwords-swept", Core(OnlyAppPasswordsSwept), BySeeds(36_069))
        .effect("An older node's cutoff is not made permanent for tokens and consents.")
        .violates(REVOCATION_RULE),
    mutant("app-password-outlives-provider", Core(AppPasswordOutlivesProvider), BySeeds(541))
        .effect("App passwords work without a recent sign-in at the provider.")
        .violates(REVOCATION_RULE),
    mutant("fixed-mcp-client-outlives-revocation", Core(FixedMcpClientOutlivesRevocation), BySeeds(552))
        .effect("An app's tokens survive the revocation of their MCP server.")
        .violates(REVOCATION_RULE),
    mutant("reusable-refresh-outlives-revocation", Core(ReusableRefreshOutlivesRevocation), ByTurmoilSeeds(7))
        .effect("A revoked refresh token works while its MCP server allows reuse.")
        .violates(REVOCATION_RULE),
    mutant("fixed-mcp-client-keeps-scope", Core(FixedMcpClientKeepsScope), BySeeds(41))
        .effect("An app receives a scope that its MCP server has removed.")
        .violates(REVOCATION_RULE),
    mutant("registration-ignores-user", Core(RegistrationIgnoresUser), BySeeds(62))
        .effect("A deleted user's token registers an app.")
        .violates(REVOCATION_RULE),
    mutant("revoked-refresh-token-signs-out", Core(RevokedRefreshTokenSignsOut), BySeeds(1326))
        .effect("A revoked refresh token ends its session.")
        .violates(REVOCATION_RULE),
    mutant("revoked-site-cookie-signs-out", Core(RevokedSiteCookieSignsOut), BySeeds(181))
        .effect("A revoked site cookie ends its session.")
        .violates(REVOCATION_RULE),
    mutant("ldap-lists-ended-accounts", Core(LdapListsEndedAccounts), ByTurmoilSeeds(29))
        .effect("LDAP lists users whose directory account has ended.")
        .violates(REVOCATION_RULE),
    mutant("api-token-outlives-creator", Core(ApiTokenOutlivesCreator), BySeeds(962))
        .effect("An API token for another owner survives its creator.")
        .violates(REVOCATION_RULE),
    mutant("node-invitation-outlives-creator", Core(NodeInvitationOutlivesCreator), BySeeds(7))
        .effect("A node invitation survives its creator.")
        .violates(REVOCATION_RULE),
    mutant(
        "pruned-token-ends-links",
        Core(PrunedTokenEndsLinks),
        ByPlan(plan!("regressions/invitation-of-pruned-token")),
    )
    .effect("Pruning an expired API token revokes its links.")
    .violates(REVOCATION_RULE),
    mutant("first-factor-ends-links", Core(FirstFactorEndsLinks), BySeeds(72))
        .effect("Enrolling a first factor revokes the links that the user created.")
        .violates(REVOCATION_RULE),
    mutant("silent-upstream-counts-as-fresh", Core(SilentUpstreamCountsAsFresh), BySeeds(1))
        .effect("A silent sign-in at a provider counts as fresh.")
        .violates(SIGN_IN_RULE),
    mutant("trusted-browser-renews-auth-time", Core(TrustedBrowserRenewsAuthTime), BySeeds(159))
        .effect("A trusted browser makes a provider's old sign-in fresh.")
        .violates(SIGN_IN_RULE),
    mutant("site-check-while-stale", Core(SiteCheckWhileStale), BySeeds(26))
        .effect("A node that is missing changes answers forward auth checks.")
        .violates(AVAILABILITY_RULE),
    mutant("saml-echoes-context", Core(SamlEchoesContext), BySeeds(14))
        .effect("An assertion states whichever authentication context the app requested.")
        .violates(SIGN_IN_RULE),
    mutant("saml-name-id-shared", Core(SamlNameIdShared), ByTurmoilSeeds(39))
        .effect("Two users with the same value of a claim both get it as their NameID.")
        .violates(SIGN_IN_RULE),
    mutant("saml-never-steps-up", Core(SamlNeverStepsUp), ByTurmoilSeeds(39))
        .effect("A user with a second factor is not asked for it when a SAML app requests two factors.")
        .violates(SIGN_IN_RULE),
    mutant("mail-not-retried", Core(MailNotRetried), ByTurmoilSeeds(14))
        .effect("An email is not sent again after a temporary failure.")
        .violates(MAIL_RETRY_RULE),
    mutant("dark-logo-ignored", Core(DarkLogoIgnored), ByTurmoilSeeds(704))
        .effect("Nodes serve the main logo in place of the logo for dark mode.")
        .violates("manual: dark mode shows the dark logo"),
    mutant("access-review-ignores-rule", Core(AccessReviewIgnoresRule), ByTurmoilSeeds(567))
        .effect("The access review lists users whom the app does not admit.")
        .violates("manual: the access review agrees with sign-ins"),
    mutant("synced-user-audited-locally", Core(SyncedUserAuditedLocally), ByTurmoilSeeds(1106))
        .effect("The audit entry of a user whom a sign-in creates or changes is not replicated.")
        .violates("guarantee: every change can be traced to its author"),
    mutant("bulk-invites-twice", Core(BulkInvitesTwice), ByTurmoilSeeds(14))
        .effect("A repeated bulk invitation sends a second email.")
        .violates("manual: a repeated bulk action skips the completed users"),
    mutant("consent-compares-clocks", Core(ConsentComparesClocks), BySeeds(94))
        .effect("A consent is invalid if its node's clock is behind the app's creation.")
        .violates(REVOCATION_RULE),
    mutant("stale-node-mails-links", Core(StaleNodeMailsLinks), BySeeds(52))
        .effect("A node that is missing changes emails reset links.")
        .violates(AVAILABILITY_RULE),
    mutant("early-cutoff-misses", Core(EarlyCutoffMisses), ByPlan(plan!("regressions/sign-in-during-transfer")))
        .effect("A session survives a password change whose cutoff arrived before the new password.")
        .violates(REVOCATION_RULE),
    mutant("expired-cutoff-returns", Core(ExpiredCutoffReturns), BySeeds(7094))
        .effect("A returning node revives expired cutoffs, which revoke new credentials.")
        .violates(REVOCATION_RULE),
    mutant("why-ignores-denial", Core(WhyIgnoresDenial), BySeeds(1))
        .effect("`symbolon why` answers yes for a user who is denied access to the app.")
        .violates(WHY_COMMAND_RULE),
    mutant("why-ignores-protocol", Core(WhyIgnoresProtocol), ByTurmoilSeeds(39))
        .effect("`symbolon why` answers yes for a user who lacks a SAML app's NameID.")
        .violates(WHY_COMMAND_RULE),
    mutant("latest-edit-wins", Core(LatestEditWins), BySeeds(1219))
        .effect("The latest of two concurrent edits replaces the whole object.")
        .violates(DURABILITY_RULE),
    mutant("deletion-loses-merge", Core(DeletionLosesMerge), BySeeds(379))
        .effect("A deleted object or membership returns after a concurrent write.")
        .violates(DURABILITY_RULE),
    mutant("apply-reverses-protection", Core(ApplyReversesProtection), BySeeds(79))
        .effect("Unchanged files reverse a protective change.")
        .violates(DURABILITY_RULE),
    mutant("apply-restores-membership", Core(ApplyRestoresMembership), BySeeds(499))
        .effect("Unchanged files restore a membership that an administrator removed.")
        .violates(DURABILITY_RULE),
    mutant("stale-form-overwrites", Core(StaleFormOverwrites), ByTurmoilSeeds(679))
        .effect("A form saves all its fields, and undoes the changes made while it was open.")
        .violates(DURABILITY_RULE),
    mutant("offboarding-keeps-schedule", Core(OffboardingKeepsSchedule), ByTurmoilSeeds(834))
        .effect("A completed offboarding stays scheduled, and disables the user again after they are enabled.")
        .violates(DURABILITY_RULE),
    mutant("ownership-unguarded", Core(OwnershipUnguarded), BySeeds(19))
        .effect("A token without grants changes the ownership records of administrators.")
        .violates(AUTHORITY_RULE),
    mutant("session-not-rechecked", Core(SessionNotRechecked), BySeeds(1819))
        .effect("A request commits after its caller was disabled or demoted.")
        .violates(AUTHORITY_RULE),
    mutant("lesser-credential-gains-role", Core(LesserCredentialGainsRole), BySeeds(859))
        .effect("A password that the help desk chose carries a role that its user gains automatically.")
        .violates(AUTHORITY_RULE),
];

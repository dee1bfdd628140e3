//! Mutants that the model of the mixed workload catches.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByPlan, BySeeds, ByTurmoilSeeds};
use super::entry::{CatalogueEntry, bug};
use crate::active_mutant::ActiveMutant::Core;

const AVAILABILITY: &str = "guarantee: a node serves exactly when it does not know that it is missing changes";
const REVOCATION: &str = "guarantee: an event revokes exactly the documented credentials, permanently";
const DURABILITY: &str = "guarantee: an edit is undone only by a change that saw it, or by a stricter concurrent one";
const AUTHORITY: &str = "guarantee: no sequence of requests gives a caller more authority than it was granted";
const SIGN_IN: &str = "manual: a session has only the factors and the freshness that its user proved";
const WHY: &str = "manual: `symbolon why` agrees with a sign-in";
const MAIL: &str = "manual: a node retries an email after a temporary failure";

pub(super) const MUTANTS: &[CatalogueEntry] = &[
    bug("unconfirmed-node-writes", Core(UnconfirmedNodeWrites), BySeeds(2))
        .does("An unconfirmed node accepts changes other than restrictions.")
        .breaks(AVAILABILITY),
    bug("dead-peer-awaited", Core(DeadPeerAwaited), BySeeds(1301))
        .does("Lookups wait for unreachable peers, and return 503.")
        .breaks(AVAILABILITY),
    bug("announcement-never-expires", Core(AnnouncementNeverExpires), BySeeds(372))
        .does("Changes that a dead peer announced cause 503 permanently.")
        .breaks(AVAILABILITY),
    bug("wrong-guess-unavailable", Core(WrongGuessUnavailable), BySeeds(17))
        .does("A wrong password returns 503 if a peer does not respond.")
        .breaks(AVAILABILITY),
    bug("purge-is-final", Core(PurgeIsFinal), BySeeds(32))
        .does("A fast clock deletes revocations immediately.")
        .breaks(REVOCATION),
    bug("slow-clock-shortens-cutoffs", Core(SlowClockShortensCutoffs), BySeeds(6774))
        .does("A cutoff that was written under a slow clock expires early.")
        .breaks(REVOCATION),
    bug("cutoff-expires-during-partition", Core(CutoffExpiresDuringPartition), BySeeds(118_479))
        .does("A session from a partitioned node outlives the cutoff that revokes it.")
        .breaks(REVOCATION),
    bug("cluster-revocation-expires", Core(ClusterRevocationExpires), BySeeds(7))
        .does("Revoking all sessions writes only cutoffs, and no permanent marks.")
        .breaks(REVOCATION),
    bug("consent-revocation-expires", Core(ConsentRevocationExpires), BySeeds(8106))
        .does("Consents become valid again when a cutoff expires.")
        .breaks(REVOCATION),
    bug("access-revocation-expires", Core(AccessRevocationExpires), BySeeds(1_359))
        .does("Revoking an app's access misses an app password on an isolated node.")
        .breaks(REVOCATION),
    bug("only-app-passwords-swept", Core(OnlyAppPasswordsSwept), BySeeds(36_069))
        .does("An older node's cutoff is not made permanent for tokens and consents.")
        .breaks(REVOCATION),
    bug("app-password-outlives-provider", Core(AppPasswordOutlivesProvider), BySeeds(541))
        .does("App passwords work without a recent sign-in at the provider.")
        .breaks(REVOCATION),
    bug("fixed-mcp-client-outlives-revocation", Core(FixedMcpClientOutlivesRevocation), BySeeds(552))
        .does("An app's tokens survive the revocation of their MCP server.")
        .breaks(REVOCATION),
    bug("reusable-refresh-outlives-revocation", Core(ReusableRefreshOutlivesRevocation), ByTurmoilSeeds(7))
        .does("A revoked refresh token works while its MCP server allows reuse.")
        .breaks(REVOCATION),
    bug("fixed-mcp-client-keeps-scope", Core(FixedMcpClientKeepsScope), BySeeds(41))
        .does("An app receives a scope that its MCP server has removed.")
        .breaks(REVOCATION),
    bug("registration-ignores-user", Core(RegistrationIgnoresUser), BySeeds(62))
        .does("A deleted user's token registers an app.")
        .breaks(REVOCATION),
    bug("revoked-refresh-token-signs-out", Core(RevokedRefreshTokenSignsOut), BySeeds(1326))
        .does("A revoked refresh token ends its session.")
        .breaks(REVOCATION),
    bug("revoked-site-cookie-signs-out", Core(RevokedSiteCookieSignsOut), BySeeds(181))
        .does("A revoked site cookie ends its session.")
        .breaks(REVOCATION),
    bug("ldap-lists-ended-accounts", Core(LdapListsEndedAccounts), ByTurmoilSeeds(29))
        .does("LDAP lists users whose directory account has ended.")
        .breaks(REVOCATION),
    bug("api-token-outlives-creator", Core(ApiTokenOutlivesCreator), BySeeds(962))
        .does("An API token for another owner survives its creator.")
        .breaks(REVOCATION),
    bug("node-invitation-outlives-creator", Core(NodeInvitationOutlivesCreator), BySeeds(7))
        .does("A node invitation survives its creator.")
        .breaks(REVOCATION),
    bug(
        "pruned-token-ends-links",
        Core(PrunedTokenEndsLinks),
        ByPlan(plan!("regressions/invitation-of-pruned-token")),
    )
    .does("Pruning an expired API token revokes its links.")
    .breaks(REVOCATION),
    bug("first-factor-ends-links", Core(FirstFactorEndsLinks), BySeeds(72))
        .does("Enrolling a first factor revokes the links that the user created.")
        .breaks(REVOCATION),
    bug("silent-upstream-counts-as-fresh", Core(SilentUpstreamCountsAsFresh), BySeeds(1))
        .does("A silent sign-in at a provider counts as fresh.")
        .breaks(SIGN_IN),
    bug("trusted-browser-renews-auth-time", Core(TrustedBrowserRenewsAuthTime), BySeeds(159))
        .does("A trusted browser makes a provider's old sign-in fresh.")
        .breaks(SIGN_IN),
    bug("site-check-while-stale", Core(SiteCheckWhileStale), BySeeds(26))
        .does("A node that is missing changes answers forward auth checks.")
        .breaks(AVAILABILITY),
    bug("saml-echoes-context", Core(SamlEchoesContext), BySeeds(14))
        .does("An assertion states whichever authentication context the app requested.")
        .breaks(SIGN_IN),
    bug("saml-name-id-shared", Core(SamlNameIdShared), ByTurmoilSeeds(39))
        .does("Two users with the same value of a claim both get it as their NameID.")
        .breaks(SIGN_IN),
    bug("saml-never-steps-up", Core(SamlNeverStepsUp), ByTurmoilSeeds(39))
        .does("A user with a second factor is not asked for it when a SAML app requests two factors.")
        .breaks(SIGN_IN),
    bug("mail-not-retried", Core(MailNotRetried), ByTurmoilSeeds(14))
        .does("An email is not sent again after a temporary failure.")
        .breaks(MAIL),
    bug("dark-logo-ignored", Core(DarkLogoIgnored), ByTurmoilSeeds(704))
        .does("Nodes serve the main logo in place of the logo for dark mode.")
        .breaks("manual: dark mode shows the dark logo"),
    bug("access-review-ignores-rule", Core(AccessReviewIgnoresRule), ByTurmoilSeeds(567))
        .does("The access review lists users whom the app does not admit.")
        .breaks("manual: the access review agrees with sign-ins"),
    bug("synced-user-audited-locally", Core(SyncedUserAuditedLocally), ByTurmoilSeeds(1106))
        .does("The audit entry of a user whom a sign-in creates or changes is not replicated.")
        .breaks("guarantee: every change can be traced to its author"),
    bug("bulk-invites-twice", Core(BulkInvitesTwice), ByTurmoilSeeds(14))
        .does("A repeated bulk invitation sends a second email.")
        .breaks("manual: a repeated bulk action skips the completed users"),
    bug("consent-compares-clocks", Core(ConsentComparesClocks), BySeeds(94))
        .does("A consent is invalid if its node's clock is behind the app's creation.")
        .breaks(REVOCATION),
    bug("stale-node-mails-links", Core(StaleNodeMailsLinks), BySeeds(52))
        .does("A node that is missing changes emails reset links.")
        .breaks(AVAILABILITY),
    bug("early-cutoff-misses", Core(EarlyCutoffMisses), ByPlan(plan!("regressions/sign-in-during-transfer")))
        .does("A session survives a password change whose cutoff arrived before the new password.")
        .breaks(REVOCATION),
    bug("expired-cutoff-returns", Core(ExpiredCutoffReturns), BySeeds(7094))
        .does("A returning node revives expired cutoffs, which revoke new credentials.")
        .breaks(REVOCATION),
    bug("why-ignores-denial", Core(WhyIgnoresDenial), BySeeds(1))
        .does("`symbolon why` answers yes for a user who is denied access to the app.")
        .breaks(WHY),
    bug("why-ignores-protocol", Core(WhyIgnoresProtocol), ByTurmoilSeeds(39))
        .does("`symbolon why` answers yes for a user who lacks a SAML app's NameID.")
        .breaks(WHY),
    bug("latest-edit-wins", Core(LatestEditWins), BySeeds(1219))
        .does("The latest of two concurrent edits replaces the whole object.")
        .breaks(DURABILITY),
    bug("deletion-loses-merge", Core(DeletionLosesMerge), BySeeds(379))
        .does("A deleted object or membership returns after a concurrent write.")
        .breaks(DURABILITY),
    bug("apply-reverses-protection", Core(ApplyReversesProtection), BySeeds(79))
        .does("Unchanged files reverse a protective change.")
        .breaks(DURABILITY),
    bug("apply-restores-membership", Core(ApplyRestoresMembership), BySeeds(499))
        .does("Unchanged files restore a membership that an administrator removed.")
        .breaks(DURABILITY),
    bug("stale-form-overwrites", Core(StaleFormOverwrites), ByTurmoilSeeds(679))
        .does("A form saves all its fields, and undoes the changes made while it was open.")
        .breaks(DURABILITY),
    bug("offboarding-keeps-schedule", Core(OffboardingKeepsSchedule), ByTurmoilSeeds(834))
        .does("A completed offboarding stays scheduled, and disables the user again after they are enabled.")
        .breaks(DURABILITY),
    bug("ownership-unguarded", Core(OwnershipUnguarded), BySeeds(19))
        .does("A token without grants changes the ownership records of administrators.")
        .breaks(AUTHORITY),
    bug("session-not-rechecked", Core(SessionNotRechecked), BySeeds(1819))
        .does("A request commits after its caller was disabled or demoted.")
        .breaks(AUTHORITY),
    bug("lesser-credential-gains-role", Core(LesserCredentialGainsRole), BySeeds(859))
        .does("A password that the help desk chose carries a role that its user gains automatically.")
        .breaks(AUTHORITY),
];

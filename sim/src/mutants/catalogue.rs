//! The catalogue of mutants (deliberate bugs that the simulator must detect): what each one does, the source of the
//! rule that it violates, and a run in which a check detects it.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByPlan, BySeeds, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant};
use super::{
    api_tokens, app_passwords, configuration, forward_auth, imported_hashes, imported_identities, imports,
    invitations, kerberos, keycloak, ldap, mcp, names, policies, saml, settings, storage,
};
use crate::active_mutant::ActiveMutant::{self, Core};

const MUTANT_LISTS: &[&[CatalogueEntry]] = &[
    GENERAL_MUTANTS,
    super::workload::MUTANTS,
    super::integrations::MUTANTS,
    settings::MUTANTS,
    configuration::MUTANTS,
    forward_auth::MUTANTS,
    super::grants_and_recovery::MUTANTS,
    policies::MUTANTS,
    api_tokens::MUTANTS,
    app_passwords::MUTANTS,
    mcp::MUTANTS,
    names::MUTANTS,
    imported_hashes::MUTANTS,
    kerberos::MUTANTS,
    keycloak::MUTANTS,
    ldap::MUTANTS,
    invitations::MUTANTS,
    imported_identities::MUTANTS,
    imports::MUTANTS,
    super::readiness::MUTANTS,
    saml::MUTANTS,
    storage::MUTANTS,
];

/// All mutants.
pub const CATALOGUE: &[CatalogueEntry] = &{
    let mut all = [GENERAL_MUTANTS[0]; total_len(MUTANT_LISTS)];
    let (mut part, mut filled) = (0, 0);
    while part < MUTANT_LISTS.len() {
        all.split_at_mut(filled).1.split_at_mut(MUTANT_LISTS[part].len()).0.copy_from_slice(MUTANT_LISTS[part]);
        filled += MUTANT_LISTS[part].len();
        part += 1;
    }
    all
};

const fn total_len(parts: &[&[CatalogueEntry]]) -> usize {
    match parts {
        [] => 0,
        [first, rest @ ..] => first.len() + total_len(rest),
    }
}

/// The mutants in areas that have no file of their own.
const GENERAL_MUTANTS: &[CatalogueEntry] = &[
    mutant("no-full-sync", Core(NoFullSync), BySeeds(1))
        .effect("A peer that missed purged tombstones gets no full sync, so it receives changes but not removals.")
        .violates("model: a peer that missed purged tombstones needs a full sync"),
    mutant("vector-commits-early", Core(VectorCommitsEarly), BySeeds(7))
        .effect("A delta's version vector is merged when its first part arrives instead of its last.")
        .violates("model: the version vector advances only after the last part"),
    mutant("parts-as-they-come", Core(PartsAsTheyCome), BySeeds(7))
        .effect(
            "Each part of a delta is merged as it arrives, but the version vector is merged only with the last part.",
        )
        .violates("model: the parts of a delta are applied together"),
    mutant("seen-may-come-back", Core(SeenMayComeBack), BySeeds(1))
        .effect("A merge uses only the cell, not the version vector, to determine which changes were already seen.")
        .violates("model: removed changes never reappear"),
    mutant("shallow-context", Core(ShallowContext), BySeeds(0))
        .effect("A write keeps only the context of live values, so that a removal leaves no trace.")
        .violates("model: a cell's context covers all earlier changes, not only direct predecessors"),
    mutant("incarnation-kept", Core(IncarnationKept), BySeeds(1))
        .effect("A restarted node reuses the incarnation stored on its disk.")
        .violates("model: every restart begins a new incarnation"),
    mutant("users-file-reimported", Core(UsersFileReimported), BySeeds(10))
        .effect("A node that lost its database imports the users file again when it reaches no peer.")
        .violates("guarantee: the users file never undoes a deletion or password change"),
    mutant("lost-database-unmarked", Core(LostDatabaseUnmarked), BySeeds(2))
        .effect("A node treats a lost or damaged database as new and serves requests from it.")
        .violates("guarantee: a lost database is unconfirmed"),
    mutant("restored-database-unmarked", Core(RestoredDatabaseUnmarked), BySeeds(71))
        .effect("A restored node serves the state of its backup while its peers are down.")
        .violates("guarantee: a restored database is unconfirmed"),
    mutant(
        "outdated-delta-confirms",
        Core(OutdatedDeltaConfirms),
        ByPlan(plan!("regressions/delta-for-a-former-incarnation")),
    )
    .effect("The old version vector of a delta for a former incarnation confirms a lost database.")
    .violates("guarantee: only a peer whose own database is confirmed can confirm another"),
    mutant("marked-peer-confirms", Core(MarkedPeerConfirms), BySeeds(88))
        .effect("Two nodes with unconfirmed databases confirm each other.")
        .violates("guarantee: only a peer whose own database is confirmed can confirm another"),
    mutant("accept-keeps-keys", Core(AcceptKeepsKeys), BySeeds(2))
        .effect("Accepting a database leaves its signing keys and wrapping keys valid.")
        .violates("guarantee: a restore never reinstates a revoked key"),
    mutant("former-incarnation-acknowledges", Core(FormerIncarnationAcknowledges), BySeeds(10))
        .effect("Acknowledgements from a peer's previous incarnation count for its current one.")
        .violates("model: an acknowledgement applies only to the incarnation that sent it"),
    mutant("tombstones-dropped-early", Core(TombstonesDroppedEarly), BySeeds(0))
        .effect(
            "Tombstones are dropped before the peers have acknowledged them, and the garbage collection \
             floor does not rise.",
        )
        .violates("model: a tombstone is kept until the peers acknowledge it or the floor covers it"),
    mutant("sender-vector-ignored", Core(SenderVectorIgnored), BySeeds(45))
        .effect("A merge uses only the sender's cell, not its version vector, to determine what the sender had seen.")
        .violates("model: a merge takes the sender's version vector into account"),
    mutant("moving-view", Core(MovingView), BySeeds(1))
        .effect("The parts of a delta are read from a store that changes between reads.")
        .violates("model: all parts of a delta come from one snapshot"),
    mutant("vector-read-late", Core(VectorReadLate), BySeeds(54))
        .effect("A delta's version vector is read when a part is sent, instead of together with the delta's cells.")
        .violates("model: a delta's version vector and parts come from one snapshot"),
    mutant("full-sync-deletes-by-absence", Core(FullSyncDeletesByAbsence), BySeeds(0))
        .effect("A full sync deletes everything that the sender does not have, even changes that it never saw.")
        .violates("design: deleted data never reappears"),
    mutant("floor-lost", Core(FloorLost), BySeeds(1))
        .effect("Dropping a tombstone does not raise the garbage collection floor.")
        .violates("design: the garbage collection floor"),
    mutant("tombstones-kept", Core(TombstonesKept), BySeeds(3))
        .effect("Tombstones are never dropped.")
        .violates("design: deleted data never reappears; guarantee: bounded state"),
    mutant("order-of-arrival", Core(OrderOfArrival), BySeeds(1))
        .effect("Only the concurrent write that arrives last is kept.")
        .violates("guarantee: merge order does not affect the result"),
    mutant("last-writer-wins", Core(LastWriterWins), BySeeds(1))
        .effect("Only the concurrent write with the latest timestamp is kept.")
        .violates("guarantee: the wall clock does not decide between concurrent writes"),
    mutant("counter-from-cells", Core(CounterFromCells), BySeeds(5))
        .effect("The next dot is derived from the cells instead of the version vector, so a dropped dot is reused.")
        .violates("guarantee: a dot is never reused"),
    mutant("clock-step-back-undetected", Core(ClockStepBackUndetected), BySeeds(8))
        .effect("A node detects only forward steps of its wall clock.")
        .violates("design: time"),
    mutant("boot-time-uncorrected", Core(BootTimeUncorrected), ByPlan(plan!("regressions/booted-with-a-fast-clock")))
        .effect("A node that booted with a fast clock rejects requests as stale after the clock is corrected.")
        .violates("design: time"),
    mutant("clock-not-hybrid", Core(ClockNotHybrid), BySeeds(10))
        .effect("Timestamps of other nodes do not advance the hybrid clock.")
        .violates("design: time"),
    mutant("digest-keeps-the-dead", Core(DigestKeepsTheDead), BySeeds(0))
        .effect("Values that were replaced stay in the digest.")
        .violates("design: digests and scrub"),
    mutant("your-incarnation-ignored", Core(YourIncarnationIgnored), BySeeds(1788))
        .effect("A node accepts data that was meant for its previous incarnation.")
        .violates("protocol: incarnations"),
    mutant("presumed-is-said", Core(PresumedIsSaid), BySeeds(0))
        .effect("Changes that a peer is only presumed to have count as acknowledged.")
        .violates("design: vectors and deltas"),
    mutant("older-record-wins", Core(OlderRecordWins), BySeeds(0))
        .effect("The node record that arrives last is kept, even if it is older.")
        .violates("design: signed records"),
    mutant("heartbeat-never", Core(HeartbeatNever), BySeeds(3))
        .effect("A peer that appears to be in sync is never contacted again.")
        .violates("design: gossip"),
    mutant("never-skips", Core(NeverSkips), BySeeds(13))
        .effect("A peer that is known to be in sync is still contacted in every interval.")
        .violates("design: gossip"),
    mutant("backoff-without-end", Core(BackoffWithoutEnd), BySeeds(33))
        .effect("After three failures, a peer is not contacted for an hour.")
        .violates("design: gossip"),
    mutant("caller-forgotten", Core(CallerForgotten), BySeeds(0))
        .effect("A request gets no response if the peers queried for a missing key or client do not have it.")
        .violates("design: the state machine"),
    mutant(
        "part-counts-as-answer",
        Core(PartCountsAsAnswer),
        ByPlan(plan!("regressions/consent-revoked-after-partial-delta")),
    )
    .effect("A partial delta from a peer is treated as its complete response.")
    .violates("design: the state machine"),
    mutant("signature-unchecked", Core(SignatureUnchecked), BySeeds(8))
        .effect("A frame is accepted without verifying its signature.")
        .violates("RFC 5652, section 5.6"),
    mutant("nonces-forgotten", Core(NoncesForgotten), BySeeds(3))
        .effect("A replayed frame is accepted.")
        .violates("design: envelope"),
    mutant("replay-window-off-by-one", Core(ReplayWindowOffByOne), BySeeds(8))
        .effect("A frame from the very edge of the replay window is accepted.")
        .violates("guarantee: frames outside the replay window are rejected"),
    mutant("packet-in-clear", Core(PacketInClear), BySeeds(208))
        .effect("The packet in a frame is not encrypted.")
        .violates("RFC 5083"),
    mutant("secret-in-row", Core(SecretInRow), BySeeds(10))
        .effect("Private keys are written to the disk in clear text.")
        .violates("guarantee: private keys never appear in clear text"),
    mutant("kid-reused", Core(KidReused), BySeeds(8))
        .effect("A key rotation reuses a retired key.")
        .violates("guarantee: a kid is never reused"),
    mutant("key-forgotten-early", Core(KeyForgottenEarly), BySeeds(3))
        .effect("A retired key is removed immediately, before its last token expires.")
        .violates("design: tokens and keys"),
    mutant(
        "retired-key-hint-rejected",
        Core(RetiredKeyHintRejected),
        InWhole(plan!("regressions/logout-hint-after-key-rotation")),
    )
    .effect("An ID token stops serving as a logout hint when its key leaves the JWK Set.")
    .violates("guarantee: an ID token is a valid hint for as long as its session lasts"),
    mutant(
        "withdrawn-key-hint-trusted",
        Core(WithdrawnKeyHintTrusted),
        InWhole(plan!("regressions/logout-hint-after-key-rotation")),
    )
    .effect("A retired key still verifies logout hints after it was withdrawn.")
    .violates("guarantee: a withdrawn key verifies nothing"),
    mutant("sign-before-publish", Core(SignBeforePublish), BySeeds(3))
        .effect("A new key is used for signing before caches have had time to fetch it.")
        .violates("design: tokens and keys"),
    mutant(
        "retired-key-revived",
        Core(RetiredKeyRevived),
        ByPlan(plan!("regressions/restored-disk-with-retired-key")),
    )
    .effect("Keys on a restored disk are used for signing again, even if they were retired.")
    .violates("guarantee: a restore never reactivates a retired key"),
    mutant("skew-forgotten", Core(SkewForgotten), BySeeds(22))
        .effect("A token is rejected if its issuer's clock is ahead.")
        .violates("RFC 7519, section 4.1.5"),
    mutant("expiry-with-leeway", Core(ExpiryWithLeeway), BySeeds(15))
        .effect("An expired token stays valid for the allowed clock skew.")
        .violates("RFC 7519, section 4.1.4"),
    mutant("alg-none-accepted", Core(AlgNoneAccepted), BySeeds(0))
        .effect("A token with the algorithm `none` is accepted without a signature.")
        .violates("RFC 8725, section 3.2"),
    mutant("issuer-unchecked", Core(IssuerUnchecked), BySeeds(0))
        .effect("A token from another issuer is accepted.")
        .violates("RFC 9068, section 4"),
    mutant("revocation-purged-early", Core(RevocationPurgedEarly), BySeeds(14))
        .effect("Revocations are dropped an epoch before the revoked tokens have expired.")
        .violates("design: expiring sets"),
    mutant("revocation-not-stored", Core(RevocationNotStored), BySeeds(10))
        .effect("Revocations are not written to the disk.")
        .violates("design: expiring sets"),
    mutant("audit-omits-users", Core(AuditOmitsUsers), BySeeds(0))
        .effect("An audit entry does not list the users whom its change affects.")
        .violates("manual: a search for a user finds every change to that user"),
    mutant("trail-forgotten", Core(TrailForgotten), BySeeds(0))
        .effect("A change is not recorded in the audit log.")
        .violates("guarantee: every change can be traced to its author"),
    mutant("deleted-client-kept", Core(DeletedClientKept), BySeeds(40))
        .effect("Tokens of a deleted client stay valid.")
        .violates("guarantee: a deleted client loses all access"),
    mutant("answers-behind", Core(AnswersBehind), BySeeds(64))
        .effect("A node that has just started validates tokens and sessions before it has received revocations.")
        .violates("guarantee: a node whose data may be stale neither accepts nor rejects credentials"),
    mutant("strangers-told", Core(StrangersTold), BySeeds(5))
        .effect("Any client can introspect any token.")
        .violates("RFC 7662, section 4"),
    mutant("cutoff-unread", Core(CutoffUnread), BySeeds(15))
        .effect("Sessions stay valid after their user is signed out everywhere.")
        .violates("guarantee: signing out everywhere ends all sessions"),
    mutant("ended-session-served", Core(EndedSessionServed), BySeeds(5))
        .effect("Codes are issued for a session that has ended.")
        .violates("guarantee: a signed-out browser gets no more codes or tokens"),
    mutant(
        "session-not-continued",
        Core(SessionNotContinued),
        InWhole(plan!("regressions/sign-out-of-an-extended-session")),
    )
    .effect("Signing in again starts a new session, and leaves the former one open.")
    .violates("guarantee: one sign-out reaches every app of a browser"),
    mutant(
        "other-users-session-continued",
        Core(OtherUsersSessionContinued),
        InWhole(plan!("regressions/sign-in-over-another-session")),
    )
    .effect("A sign-in continues the browser's session even if it belongs to another user.")
    .violates("guarantee: a session belongs to one user"),
    mutant(
        "sign-out-expires-with-cookie",
        Core(SignOutExpiresWithCookie),
        InWhole(plan!("regressions/sign-out-during-sign-in")),
    )
    .effect("A sign-out is forgotten when the presented cookie expires, although a renewed cookie lasts longer.")
    .violates("guarantee: a sign-out outlives every cookie of the session"),
    mutant(
        "renewed-session-forgets-apps",
        Core(RenewedSessionForgetsApps),
        InWhole(plan!("regressions/sign-out-of-an-extended-session")),
    )
    .effect("The record of a session's apps expires with the session's first cookie.")
    .violates("guarantee: one sign-out reaches every app of a browser"),
    mutant("disabled-user-served", Core(DisabledUserServed), BySeeds(155))
        .effect("A disabled user can sign in.")
        .violates("guarantee: a disabled user cannot sign in"),
    mutant("stolen-code-served", Core(StolenCodeServed), BySeeds(23))
        .effect("Tokens stay valid after their authorization code is redeemed twice.")
        .violates("RFC 6749, section 4.1.2"),
    mutant("strict-code-hasty", Core(StrictCodeHasty), BySeeds(153))
        .effect("A strict code is redeemed before a quorum has stored the redemption.")
        .violates("guarantee: a strict code is redeemed at most once"),
    mutant("spent-code-granted", Core(SpentCodeGranted), BySeeds(173))
        .effect("The issuing node approves every redemption of a code, not only the first.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant("unknown-code-granted", Core(UnknownCodeGranted), BySeeds(13))
        .effect("A restarted node approves the redemption of codes that it has no record of.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant("unreachable-issuer-grants", Core(UnreachableIssuerGrants), BySeeds(53))
        .effect("A node redeems a code although its issuing node did not respond.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant("issuer-skips-claim", Core(IssuerSkipsClaim), BySeeds(13))
        .effect(
            "The issuing node redeems a code that it issued without checking whether the code has \
             already been redeemed.",
        )
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant("sent-counts-as-held", Core(SentCountsAsHeld), BySeeds(53))
        .effect("A peer counts toward a majority as soon as a reply with the redemption is sent to it.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant("repeated-claim-rejected", Core(RepeatedClaimRejected), ByPlan(plan!("regressions/lost-claim-answer")))
        .effect("A forwarded redemption that is retried after a lost response counts as a second redemption.")
        .violates("guarantee: a valid code is not rejected as invalid"),
    mutant("arbiter-capability-ignored", Core(ArbiterCapabilityIgnored), BySeeds(433))
        .effect(
            "A node makes itself the arbiter of its codes, although a member on an older version cannot \
             decrypt such codes.",
        )
        .violates("guarantee: a valid code is not rejected as invalid"),
    mutant("two-nodes-use-majority", Core(TwoNodesUseMajority), BySeeds(33))
        .effect("In a two-node cluster, codes without PKCE require both nodes.")
        .violates("guarantee: a node without a majority redeems the codes that it issues"),
    mutant("minority-uses-majority", Core(MinorityUsesMajority), BySeeds(53))
        .effect("A node that has lost most peers still issues codes that need a majority.")
        .violates("guarantee: a node without a majority redeems the codes that it issues"),
    mutant("refreshed-after-logout", Core(RefreshedAfterLogout), BySeeds(65))
        .effect("An app can refresh its tokens after the user has signed out.")
        .violates("guarantee: signing out ends the access of apps"),
    mutant("refresh-never-spent", Core(RefreshNeverSpent), BySeeds(370))
        .effect("A single-use refresh token can be reused indefinitely.")
        .violates("RFC 9700, section 4.14.2"),
    mutant("retry-is-theft", Core(RetryIsTheft), InWhole(plan!("regressions/refresh-retried")))
        .effect("A retry after a lost or late response is treated as refresh token theft.")
        .violates("guarantee: a lost response does not sign a user out"),
    mutant("app-rule-unread", Core(AppRuleUnread), BySeeds(65))
        .effect("An app admits all users, regardless of its access rule.")
        .violates("guarantee: an app's access rule is enforced"),
    mutant("app-denial-unread", Core(AppDenialUnread), BySeeds(75))
        .effect("A user who was denied access to an app can still use it.")
        .violates("guarantee: a denied user cannot use the app"),
    mutant("link-without-cutoffs", Core(LinkWithoutCutoffs), ByPlan(plan!("reset-by-mail")))
        .effect("A new link does not record its user's earlier cutoffs, so those cutoffs revoke it.")
        .violates("guarantee: a valid link works on every node"),
    mutant("link-maker-unjudged", Core(LinkMakerUnjudged), ByPlan(plan!("reset-by-mail")))
        .effect("A link still works after its creator is no longer an administrator.")
        .violates("guarantee: a link depends on its creator's permissions"),
    mutant("link-outlives-maker-cutoff", Core(LinkOutlivesMakerCutoff), BySeeds(5))
        .effect("A link works again when its creator is re-enabled, and survives the revocation of their sessions.")
        .violates("guarantee: re-enabling a user does not reinstate credentials"),
    mutant("link-outlives-role", Core(LinkOutlivesRole), BySeeds(125))
        .effect("A link works again when its creator regains their role.")
        .violates("guarantee: a link is revoked when its creator loses their role"),
    mutant("link-outlives-address", Core(LinkOutlivesAddress), BySeeds(15))
        .effect("An emailed link still works after the email address has changed.")
        .violates("guarantee: an emailed link is valid only for its email address"),
    mutant("mailed-link-opens-admin", Core(MailedLinkOpensAdministrator), BySeeds(155))
        .effect("An emailed link still works after its user has become an administrator.")
        .violates("guarantee: an emailed link never gives access to an administrator's account"),
    mutant("link-session-served", Core(LinkSessionServed), InWhole(plan!("regressions/link-with-a-second-factor")))
        .effect("Presenting a link and a second factor starts a full session without consuming the link.")
        .violates("guarantee: a link is single-use"),
    mutant("new-address-stays-verified", Core(NewAddressStaysVerified), BySeeds(65))
        .effect("A new email address inherits the previous address's verified status.")
        .violates("guarantee: reset links go only to a verified address"),
    mutant(
        "source-change-keeps-links",
        Core(SourceChangeKeepsLinks),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .effect("An emailed link works again when a provider changes the user's address and changes it back.")
    .violates("guarantee: an emailed link is valid only for its email address"),
    mutant("source-takes-address", Core(SourceTakesAddress), InWhole(plan!("regressions/upstream-profile-changes")))
        .effect("A provider verifies an email address that is another user's verified address.")
        .violates("guarantee: a provider cannot affect other users"),
    mutant(
        "linked-account-updates-profile",
        Core(LinkedAccountUpdatesProfile),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .effect("Signing in with a linked account replaces the user's name and email address.")
    .violates("guarantee: only the source that created a user updates their profile"),
    mutant(
        "allowed-groups-unchecked",
        Core(AllowedGroupsUnchecked),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .effect("A provider's users sign in even if they are in none of its allowed groups.")
    .violates("guarantee: only members of a provider's allowed groups sign in through it"),
    mutant("later-password-wins", Core(LaterPasswordWins), BySeeds(35))
        .effect("When two passwords are set concurrently, the later one is accepted instead of neither.")
        .violates("guarantee: the safer value wins"),
    mutant("later-address-wins", Core(LaterAddressWins), BySeeds(225))
        .effect("A concurrent profile edit restores a replaced email address as verified.")
        .violates("guarantee: the safer value wins"),
    mutant("factor-outlives-reset", Core(FactorOutlivesReset), BySeeds(5))
        .effect("A second factor that is written concurrently with a reset of the user's factors stays valid.")
        .violates("guarantee: the safer value wins"),
    mutant(
        "introspector-rule-unread",
        Core(IntrospectorRuleUnread),
        InWhole(plan!("regressions/exchange-after-revocation-and-denial")),
    )
    .effect("Introspection reports a token as active to an app that the token's user cannot access.")
    .violates("guarantee: introspection rejects a denied user's tokens"),
    mutant("new-password-ends-nothing", Core(NewPasswordEndsNothing), BySeeds(35))
        .effect("Setting a new password does not revoke the user's sessions and tokens, or the link that was used.")
        .violates("guarantee: a link sets a password at most once"),
    mutant("session-always-persistent", Core(SessionAlwaysPersistent), ByTurmoilSeeds(5))
        .effect("Every browser session lasts as long as one with \"Stay signed in\".")
        .violates("guarantee: sessions last 8 hours unless the user chooses otherwise"),
    mutant(
        "cookie-outlives-browser",
        Core(CookieOutlivesBrowser),
        InWhole(plan!("regressions/sign-in-over-another-session")),
    )
    .effect("The session cookie has a Max-Age even without \"Stay signed in\".")
    .violates("guarantee: closing the browser discards the session unless the user chooses otherwise"),
    mutant("cookie-insecure-behind-proxy", Core(CookieInsecureBehindProxy), ByTurmoilSeeds(5))
        .effect("Cookies lack the Secure attribute where a proxy terminates TLS.")
        .violates("guarantee: cookies are Secure under an https issuer"),
    mutant("help-desk-resets-factors", Core(HelpDeskResetsFactors), InWhole(plan!("regressions/help-desk-routes")))
        .effect("The admin API lets the help desk reset a user's second factors.")
        .violates("guarantee: the help desk can only view users and create links"),
    mutant("shown-user-unchecked", Core(ShownUserUnchecked), InWhole(plan!("regressions/two-users-share-a-browser")))
        .effect("A form acts on the user who has since signed in from another tab.")
        .violates("guarantee: a form acts only on the user whom its page shows"),
    mutant(
        "link-form-uses-latest-link",
        Core(LinkFormUsesLatestLink),
        InWhole(plan!("regressions/two-users-share-a-browser")),
    )
    .effect("The password form of a link uses the link that the browser opened last.")
    .violates("guarantee: a form acts only on the user whom its page shows"),
    mutant(
        "console-deny-all-allows-all",
        Core(ConsoleDenyAllAllowsAll),
        InWhole(plan!("regressions/console-denies-all-users")),
    )
    .effect("Denying all users access to an app in the console allows all users instead.")
    .violates("guarantee: an app's access rule is enforced"),
    mutant(
        "any-passkey-is-two-factors",
        Core(AnyPasskeyIsTwoFactors),
        InWhole(plan!("regressions/passkey-beside-a-password")),
    )
    .effect("A user who has a passkey meets an app's two-factor requirement, although their password alone works.")
    .violates("guarantee: an app's access rule is enforced"),
    mutant("second-factor-unasked", Core(SecondFactorUnasked), BySeeds(15))
        .effect("The second factor is never required.")
        .violates("guarantee: a link replaces only the password, not the second factor"),
    mutant("consent-unasked", Core(ConsentUnasked), BySeeds(42))
        .effect("An app that requires consent gets a code before the user has consented.")
        .violates("OpenID Connect Core, section 3.1.2.4"),
    mutant("taken-back-served", Core(TakenBackServed), BySeeds(945))
        .effect("An app can refresh its tokens after the user has revoked consent.")
        .violates("guarantee: revoking consent revokes the app's tokens"),
    mutant(
        "removed-user-keeps-access",
        Core(RemovedUserKeepsAccess),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .effect("A user who was removed from the directory or locked there keeps their sessions and tokens.")
    .violates("guarantee: a recheck revokes the access of users who left the directory"),
    mutant("outage-signs-out", Core(OutageSignsOut), InWhole(plan!("regressions/directory-outage-and-removal")))
        .effect("A recheck signs out all directory users when the directory is unreachable.")
        .violates("guarantee: a directory outage signs no one out"),
    mutant(
        "partial-answer-signs-out",
        Core(PartialAnswerSignsOut),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .effect("A recheck signs out missing users however many there are.")
    .violates("guarantee: a recheck stops when more than a tenth of the users are missing"),
    mutant("refused-device-served", Core(RefusedDeviceServed), BySeeds(135))
        .effect("A device gets tokens although the user denied the request.")
        .violates("RFC 8628, section 3.5"),
    mutant("logout-retry-postponed", Core(LogoutRetryPostponed), BySeeds(90))
        .effect("Every scan for pending back-channel logouts postpones their next attempt.")
        .violates("guarantee: apps receive a logout token at least once"),
    mutant("visited-app-untold", Core(VisitedAppUntold), BySeeds(303))
        .effect("A back-channel logout is marked as delivered although it was never sent.")
        .violates("OpenID Connect Back-Channel Logout, section 2.5"),
    mutant("out-comes-back", Core(OutComesBack), BySeeds(3))
        .effect("An expelled node remains a member.")
        .violates("guarantee: members reject messages from an expelled node"),
    mutant("out-stays-ready", Core(OutStaysReady), BySeeds(3))
        .effect("A node stays ready after it learns that it was expelled.")
        .violates("guarantee: an expelled node stops serving requests"),
    mutant("member-never-presents", Core(MemberNeverPresents), BySeeds(20))
        .effect("A member that is rejected as unknown does not prove its membership.")
        .violates("guarantee: two members converge if one knows the other's address"),
    mutant("expelled-inviter-trusted", Core(ExpelledInviterTrusted), BySeeds(8))
        .effect("Nodes that an expelled node invited remain members.")
        .violates("guarantee: nodes invited by an expelled node lose their membership"),
    mutant(
        "expulsion-forgotten",
        Core(ExpulsionForgotten),
        ByPlan(plan!("regressions/expulsion-survives-database-loss")),
    )
    .effect("Expulsions are stored only in the database, not next to the node's identity.")
    .violates("guarantee: members reject an expelled node even after losing their database"),
    mutant("lost-key-missed", Core(LostKeyMissed), BySeeds(3))
        .effect("A member that has lost its cluster key file continues to trust all nodes.")
        .violates("guarantee: a node that loses its trust file fails closed"),
    mutant("deny-loses", Core(DenyLoses), BySeeds(8))
        .effect("Deleting a client only removes it, so a concurrent edit restores it.")
        .violates("design: deny wins"),
    mutant("send-before-durable", ActiveMutant::SendBeforeDurable, BySeeds(0))
        .effect("A write counts as durable before it is on the disk.")
        .violates("design: durability"),
    mutant("lose-writes", ActiveMutant::LoseWrites, BySeeds(0))
        .effect("The disk acknowledges some writes and loses them.")
        .violates("design: the store"),
    mutant("rewind-entropy", ActiveMutant::RewindEntropy, BySeeds(156))
        .effect("A node whose disk was replaced generates the same random numbers again.")
        .violates("design: randomness"),
    mutant("pin-strangers", ActiveMutant::PinStrangers, BySeeds(0))
        .effect("Members pin a node that was never invited.")
        .violates("guarantee: messages from unknown nodes have no effect"),
    mutant("panic-in-task", ActiveMutant::PanicInTask, ByTurmoilSeeds(0))
        .effect("A node's detached task panics, and the runtime hides the panic.")
        .violates("guarantee: a node never panics"),
    mutant("digest-of-keys-alone", Core(DigestOfKeysAlone), BySeeds(3))
        .effect("The digest covers the live keys, but not their values.")
        .violates("design: digests and scrub"),
    mutant("signer-unlisted", Core(SignerUnlisted), BySeeds(0))
        .effect("A key that becomes active disappears from the node's record.")
        .violates("design: tokens and keys"),
    mutant("wrapping-key-retired-early", Core(WrappingKeyRetiredEarly), BySeeds(225))
        .effect("A replaced wrapping key is retired when its sessions have expired, although refresh tokens need it.")
        .violates("guarantee: rotating the wrapping key does not invalidate credentials"),
    mutant("wrapping-unannounced", Core(WrappingKeyUnannounced), BySeeds(0))
        .effect("A fetched wrapping key is never listed in the node's record.")
        .violates("design: tokens and keys"),
    mutant("versions-untold", Core(VersionsUntold), BySeeds(3))
        .effect("A node never reports which node records it has, so its peers cannot send the missing ones.")
        .violates("protocol: records"),
    mutant("revocation-unread", Core(RevocationUnread), BySeeds(3))
        .effect("Revocations are ignored when a token is validated.")
        .violates("RFC 7662, section 2.2"),
    mutant("marks-unverified", Core(MarksUnverified), BySeeds(68))
        .effect("A version vector entry is accepted with any mark that covers it, regardless of who signed the mark.")
        .violates("design: vectors and deltas"),
    mutant("stamps-unjudged", Core(StampsUnjudged), BySeeds(4278))
        .effect("Timestamps are accepted no matter how far in the future they are.")
        .violates("design: time"),
    mutant("impostor-unheard", Core(ImpostorUnheard), BySeeds(68))
        .effect("A node does not report changes that were forged in its name.")
        .violates("guarantee: a node detects impersonation"),
    mutant("needless-delta-awaited", Core(NeedlessDeltaAwaited), ByPlan(plan!("regressions/deltas-that-cross")))
        .effect("A node keeps waiting for a delta that it no longer needs, and does not notify the sender.")
        .violates("protocol: deltas"),
    mutant("cuts-share-a-number", Core(CutsShareANumber), ByPlan(plan!("regressions/two-deltas-of-one-view")))
        .effect("Two deltas built from one view for different peer vectors get the same number.")
        .violates("protocol: deltas"),
    mutant(
        "later-incarnation-unheard",
        Core(LaterIncarnationUnheard),
        ByPlan(plan!("regressions/restored-key-signs-again")),
    )
    .effect(
        "The record of a previous incarnation is dropped, although it retires a key that the node is using again.",
    )
    .violates("guarantee: a restore never reactivates a retired key"),
    mutant(
        "contested-redemption-omitted",
        Core(ContestedRedemptionOmitted),
        ByPlan(plan!("regressions/late-request-hides-a-redemption")),
    )
    .effect("A reply omits a conflicting redemption that an earlier, lost reply contained.")
    .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant(
        "cells-overtake-revocations",
        Core(CellsOvertakeRevocations),
        ByPlan(plan!("regressions/new-app-overtakes-its-cutoff")),
    )
    .effect("A request with cells omits the revocations that a lost reply contained.")
    .violates("guarantee: a node that has received a revocation never accepts that credential again"),
    mutant(
        "overtaken-reply-counts",
        Core(OvertakenReplyCounts),
        ByPlan(plan!("regressions/overtaken-by-a-later-message")),
    )
    .effect(
        "Entries in a reply count as replicated once a later message arrives, although the reply is \
         still in transit.",
    )
    .violates("design: vectors and deltas"),
    mutant("offline-outlives-cutoff", Core(OfflineOutlivesCutoff), BySeeds(5))
        .effect("An app with offline_access can refresh tokens after its user was signed out everywhere.")
        .violates("guarantee: signing out everywhere revokes the tokens of all apps"),
    mutant("code-unjudged", Core(CodeUnjudged), BySeeds(65))
        .effect("A code can be redeemed after its user has signed out or been disabled.")
        .violates("guarantee: a code is valid only while its session is valid"),
    mutant("sub-from-name", Core(SubFromName), BySeeds(5))
        .effect("A user who reuses a deleted user's username also gets their sub.")
        .violates("guarantee: a reused username identifies a different user"),
    mutant("other-password-opens", Core(OtherPasswordOpens), BySeeds(135))
        .effect("When two users with the same name are created concurrently, one can sign in to the other's account.")
        .violates("guarantee: a password belongs to one user"),
    mutant("consent-covers-more", Core(ConsentCoversMore), BySeeds(5))
        .effect("Consent also covers scopes that the app requests later.")
        .violates("guarantee: additional scopes require new consent"),
    mutant("reads-do-not-wait", Core(ReadsDoNotWait), BySeeds(5))
        .effect("A read-only response is sent before the state that it depends on is durable.")
        .violates("guarantee: a change is not visible before it is durable"),
    mutant("second-app-untold", Core(SecondAppUntold), BySeeds(75))
        .effect("When two apps share a session, only the first receives a logout token.")
        .violates("guarantee: signing out applies to all apps"),
    mutant("groups-inherited", Core(GroupsInherited), BySeeds(195))
        .effect(
            "A group membership written concurrently with its user's deletion applies to the next user \
             with that name.",
        )
        .violates("guarantee: a reused username identifies a different user"),
    mutant("old-secret-kept", Core(OldSecretKept), BySeeds(255))
        .effect("A client's previous secret never expires.")
        .violates("guarantee: a previous client secret is valid for one hour"),
    mutant("verifier-optional", Core(VerifierOptional), BySeeds(5))
        .effect("A code is redeemed without its verifier.")
        .violates("guarantee: a stolen code cannot be redeemed"),
    mutant("refresh-widens-scope", Core(RefreshWidensScope), BySeeds(65))
        .effect("A refresh grants more scopes than the user consented to.")
        .violates("guarantee: an app gets only the scopes that it was granted"),
    mutant(
        "access-token-claims-unscoped",
        Core(AccessTokenClaimsUnscoped),
        InWhole(plan!("regressions/access-token-claims")),
    )
    .effect("Access tokens and introspection responses contain the claims of scopes that were not granted.")
    .violates("guarantee: a token contains only the claims that were granted"),
    mutant(
        "exchange-own-grant",
        Core(ExchangeOwnGrant),
        InWhole(plan!("regressions/exchange-after-revocation-and-denial")),
    )
    .effect("An exchanged token outlives the grant of the original token.")
    .violates("guarantee: revoking a grant revokes all tokens derived from it"),
    mutant("unready-node-validates", Core(UnreadyNodeValidates), BySeeds(3))
        .effect("A node validates tokens although it was expelled, is outvoted or cannot store changes.")
        .violates("guarantee: a node that knows that it is missing changes validates nothing"),
    mutant("unheard-is-no", Core(UnheardIsNo), BySeeds(115))
        .effect("A node that cannot reach any peer responds as if its data were current.")
        .violates("guarantee: a node whose data may be stale returns 503"),
    mutant(
        "unknown-key-revoked",
        Core(UnknownKeyRevoked),
        ByPlan(plan!("regressions/revoked-where-the-key-is-unknown")),
    )
    .effect("A node that lacks a token's signing key confirms its revocation without storing it.")
    .violates("guarantee: every node rejects a revoked token"),
    mutant("alarm-silent", Core(AlarmSilent), ByPlan(plan!("equivocation")))
        .effect("No alarm is raised when two nodes have equal version vectors but different digests.")
        .violates("design: digests and scrub"),
    mutant("consent-outlives-cutoff", Core(ConsentOutlivesCutoff), ByPlan(plan!("revoked-consent")))
        .effect("Consent stays valid if it was given on a node that had not yet received the user's revocation.")
        .violates("guarantee: revoked consent is never reinstated"),
    mutant("wait-timeout-ignored", Core(WaitTimeoutIgnored), ByTurmoilSeeds(163))
        .effect("A change that revokes access waits 200 ms for peers, regardless of the caller's timeout.")
        .violates("manual: a write waits for peers until its timeout"),
    mutant("ready-while-refused", Core(ReadyWhileRefused), ByTurmoilSeeds(0))
        .effect("A node that every peer rejects reports itself as ready.")
        .violates("manual: readiness"),
    mutant(
        "undurable-view-published",
        Core(UndurableViewPublished),
        InWhole(plan!("regressions/lone-node-with-full-disk")),
    )
    .effect(
        "After a failed write, a node serves the state of its new incarnation before any of that \
             state is durable.",
    )
    .violates("manual: a node without peers and with a full disk still validates tokens"),
    mutant("exporter-unbound", Core(ExporterUnbound), InWhole(plan!("link-stolen-keys")))
        .effect("A proof of the link secret from one session is accepted in any other session.")
        .violates("design: the replica link"),
    mutant("link-ids-unread", Core(LinkIdsUnread), InWhole(plan!("link-stolen-keys")))
        .effect("A caller on the replica link can claim node IDs other than those of the session.")
        .violates("design: the replica link"),
    mutant("unproved-let-in", Core(UnprovedLetIn), InWhole(plan!("link-secret-lost")))
        .effect("Nodes without the link secret are accepted although it is required.")
        .violates("guarantee: a stolen identity alone cannot open a replica link"),
    mutant("withdrawn-secret-kept", Core(WithdrawnSecretKept), InWhole(plan!("link-secret-lost")))
        .effect("A replica link stays open after its link secret is removed.")
        .violates("guarantee: removing a link secret closes the links that use it"),
    mutant("previous-secret-refused", Core(PreviousSecretRefused), InWhole(plan!("link-secret-changes")))
        .effect("The additional link secret that is valid during a rotation is rejected.")
        .violates("guarantee: rotating the link secret causes no downtime"),
    mutant("clone-goes-on", Core(CloneGoesOn), ByPlan(plan!("cloned-node")))
        .effect(
            "A node that is repeatedly superseded by a clone keeps starting new incarnations instead of stopping.",
        )
        .violates("design: identities"),
];

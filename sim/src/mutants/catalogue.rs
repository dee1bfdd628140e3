//! The catalogue of mutants: what each one does, the source of the rule that it violates, and a run in which a check
//! detects it.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByPlan, BySeeds, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, bug};
use super::{
    api_tokens, app_passwords, configuration, forward_auth, imported_hashes, imported_identities, imports,
    invitations, kerberos, keycloak, ldap, mcp, names, policies, saml, settings, storage,
};
use crate::active_mutant::ActiveMutant::{self, Core};

const MUTANT_LISTS: &[&[CatalogueEntry]] = &[
    GENERAL,
    super::workload::MUTANTS,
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
    let mut all = [GENERAL[0]; total_len(MUTANT_LISTS)];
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
const GENERAL: &[CatalogueEntry] = &[
    bug("no-full-sync", Core(NoFullSync), BySeeds(1))
        .does("A peer that missed purged tombstones gets no full sync, so it receives changes but not removals.")
        .breaks("model: a peer that missed purged tombstones needs a full sync"),
    bug("vector-commits-early", Core(VectorCommitsEarly), BySeeds(7))
        .does("A delta's version vector is merged when its first part arrives instead of its last.")
        .breaks("model: the version vector advances only after the last part"),
    bug("parts-as-they-come", Core(PartsAsTheyCome), BySeeds(7))
        .does(
            "Each part of a delta is merged as it arrives, but the version vector is merged only with the last part.",
        )
        .breaks("model: the parts of a delta are applied together"),
    bug("seen-may-come-back", Core(SeenMayComeBack), BySeeds(1))
        .does("A merge uses only the cell, not the version vector, to determine which changes were already seen.")
        .breaks("model: removed changes never reappear"),
    bug("shallow-context", Core(ShallowContext), BySeeds(0))
        .does("A write keeps only the context of live values, so that a removal leaves no trace.")
        .breaks("model: a cell's context covers all earlier changes, not only direct predecessors"),
    bug("incarnation-kept", Core(IncarnationKept), BySeeds(1))
        .does("A restarted node reuses the incarnation stored on its disk.")
        .breaks("model: every restart begins a new incarnation"),
    bug("users-file-reimported", Core(UsersFileReimported), BySeeds(2))
        .does("A node that lost its database imports the users file again when it reaches no peer.")
        .breaks("guarantee: the users file never undoes a deletion or password change"),
    bug("lost-database-unmarked", Core(LostDatabaseUnmarked), BySeeds(2))
        .does("A node treats a lost or damaged database as new and serves requests from it.")
        .breaks("guarantee: a lost database is unconfirmed"),
    bug("restored-database-unmarked", Core(RestoredDatabaseUnmarked), BySeeds(7))
        .does("A restored node serves the state of its backup while its peers are down.")
        .breaks("guarantee: a restored database is unconfirmed"),
    bug(
        "outdated-delta-confirms",
        Core(OutdatedDeltaConfirms),
        ByPlan(plan!("regressions/delta-for-a-former-incarnation")),
    )
    .does("The old version vector of a delta for a former incarnation confirms a lost database.")
    .breaks("guarantee: only a peer whose own database is confirmed can confirm another"),
    bug("marked-peer-confirms", Core(MarkedPeerConfirms), BySeeds(38))
        .does("Two nodes with unconfirmed databases confirm each other.")
        .breaks("guarantee: only a peer whose own database is confirmed can confirm another"),
    bug("accept-keeps-keys", Core(AcceptKeepsKeys), BySeeds(2))
        .does("Accepting a database leaves its signing keys and wrapping keys valid.")
        .breaks("guarantee: a restore never reinstates a revoked key"),
    bug("former-incarnation-acknowledges", Core(FormerIncarnationAcknowledges), BySeeds(7))
        .does("Acknowledgements from a peer's previous incarnation count for its current one.")
        .breaks("model: an acknowledgement applies only to the incarnation that sent it"),
    bug("tombstones-dropped-early", Core(TombstonesDroppedEarly), BySeeds(0))
        .does(
            "Tombstones are dropped before the peers have acknowledged them, and the garbage collection \
             floor does not rise.",
        )
        .breaks("model: a tombstone is kept until the peers acknowledge it or the floor covers it"),
    bug("sender-vector-ignored", Core(SenderVectorIgnored), BySeeds(45))
        .does("A merge uses only the sender's cell, not its version vector, to determine what the sender had seen.")
        .breaks("model: a merge takes the sender's version vector into account"),
    bug("moving-view", Core(MovingView), BySeeds(0))
        .does("The parts of a delta are read from a store that changes between reads.")
        .breaks("model: all parts of a delta come from one snapshot"),
    bug("vector-read-late", Core(VectorReadLate), BySeeds(0))
        .does("A delta's version vector is read when a part is sent, instead of together with the delta's cells.")
        .breaks("model: a delta's version vector and parts come from one snapshot"),
    bug("full-sync-deletes-by-absence", Core(FullSyncDeletesByAbsence), BySeeds(0))
        .does("A full sync deletes everything that the sender does not have, even changes that it never saw.")
        .breaks("design: deleted data never reappears"),
    bug("floor-lost", Core(FloorLost), BySeeds(1))
        .does("Dropping a tombstone does not raise the garbage collection floor.")
        .breaks("design: the garbage collection floor"),
    bug("tombstones-kept", Core(TombstonesKept), BySeeds(3))
        .does("Tombstones are never dropped.")
        .breaks("design: deleted data never reappears; guarantee: bounded state"),
    bug("order-of-arrival", Core(OrderOfArrival), BySeeds(1))
        .does("Only the concurrent write that arrives last is kept.")
        .breaks("guarantee: merge order does not affect the result"),
    bug("last-writer-wins", Core(LastWriterWins), BySeeds(1))
        .does("Only the concurrent write with the latest timestamp is kept.")
        .breaks("guarantee: the wall clock does not decide between concurrent writes"),
    bug("counter-from-cells", Core(CounterFromCells), BySeeds(3))
        .does("The next dot is derived from the cells instead of the version vector, so a dropped dot is reused.")
        .breaks("guarantee: a dot is never reused"),
    bug("clock-step-back-undetected", Core(ClockStepBackUndetected), BySeeds(8))
        .does("A node detects only forward steps of its wall clock.")
        .breaks("design: time"),
    bug("boot-time-uncorrected", Core(BootTimeUncorrected), ByPlan(plan!("regressions/booted-with-a-fast-clock")))
        .does("A node that booted with a fast clock rejects requests as stale after the clock is corrected.")
        .breaks("design: time"),
    bug("clock-not-hybrid", Core(ClockNotHybrid), BySeeds(4))
        .does("Timestamps of other nodes do not advance the hybrid clock.")
        .breaks("design: time"),
    bug("digest-keeps-the-dead", Core(DigestKeepsTheDead), BySeeds(0))
        .does("Values that were replaced stay in the digest.")
        .breaks("design: digests and scrub"),
    bug("your-incarnation-ignored", Core(YourIncarnationIgnored), BySeeds(1788))
        .does("A node accepts data that was meant for its previous incarnation.")
        .breaks("protocol: incarnations"),
    bug("presumed-is-said", Core(PresumedIsSaid), BySeeds(0))
        .does("Changes that a peer is only presumed to have count as acknowledged.")
        .breaks("design: vectors and deltas"),
    bug("older-record-wins", Core(OlderRecordWins), BySeeds(0))
        .does("The node record that arrives last is kept, even if it is older.")
        .breaks("design: signed records"),
    bug("heartbeat-never", Core(HeartbeatNever), BySeeds(3))
        .does("A peer that appears to be in sync is never contacted again.")
        .breaks("design: gossip"),
    bug("never-skips", Core(NeverSkips), BySeeds(13))
        .does("A peer that is known to be in sync is still contacted in every interval.")
        .breaks("design: gossip"),
    bug("backoff-without-end", Core(BackoffWithoutEnd), BySeeds(33))
        .does("After three failures, a peer is not contacted for an hour.")
        .breaks("design: gossip"),
    bug("caller-forgotten", Core(CallerForgotten), BySeeds(0))
        .does("A request gets no response if the peers queried for a missing key or client do not have it.")
        .breaks("design: the state machine"),
    bug(
        "part-counts-as-answer",
        Core(PartCountsAsAnswer),
        ByPlan(plan!("regressions/consent-revoked-after-partial-delta")),
    )
    .does("A partial delta from a peer is treated as its complete response.")
    .breaks("design: the state machine"),
    bug("signature-unchecked", Core(SignatureUnchecked), BySeeds(8))
        .does("A frame is accepted without verifying its signature.")
        .breaks("RFC 5652, section 5.6"),
    bug("nonces-forgotten", Core(NoncesForgotten), BySeeds(3))
        .does("A replayed frame is accepted.")
        .breaks("design: envelope"),
    bug("replay-window-off-by-one", Core(ReplayWindowOffByOne), BySeeds(8))
        .does("A frame from the very edge of the replay window is accepted.")
        .breaks("guarantee: frames outside the replay window are rejected"),
    bug("packet-in-clear", Core(PacketInClear), BySeeds(208))
        .does("The packet in a frame is not encrypted.")
        .breaks("RFC 5083"),
    bug("secret-in-row", Core(SecretInRow), BySeeds(10))
        .does("Private keys are written to the disk in clear text.")
        .breaks("guarantee: private keys never appear in clear text"),
    bug("kid-reused", Core(KidReused), BySeeds(8))
        .does("A key rotation reuses a retired key.")
        .breaks("guarantee: a kid is never reused"),
    bug("key-forgotten-early", Core(KeyForgottenEarly), BySeeds(3))
        .does("A retired key is removed immediately, before its last token expires.")
        .breaks("design: tokens and keys"),
    bug(
        "retired-key-hint-rejected",
        Core(RetiredKeyHintRejected),
        InWhole(plan!("regressions/logout-hint-after-key-rotation")),
    )
    .does("An ID token stops serving as a logout hint when its key leaves the JWK Set.")
    .breaks("guarantee: an ID token is a valid hint for as long as its session lasts"),
    bug(
        "withdrawn-key-hint-trusted",
        Core(WithdrawnKeyHintTrusted),
        InWhole(plan!("regressions/logout-hint-after-key-rotation")),
    )
    .does("A retired key still verifies logout hints after it was withdrawn.")
    .breaks("guarantee: a withdrawn key verifies nothing"),
    bug("sign-before-publish", Core(SignBeforePublish), BySeeds(3))
        .does("A new key is used for signing before caches have had time to fetch it.")
        .breaks("design: tokens and keys"),
    bug("retired-key-revived", Core(RetiredKeyRevived), ByPlan(plan!("regressions/restored-disk-with-retired-key")))
        .does("Keys on a restored disk are used for signing again, even if they were retired.")
        .breaks("guarantee: a restore never reactivates a retired key"),
    bug("skew-forgotten", Core(SkewForgotten), BySeeds(22))
        .does("A token is rejected if its issuer's clock is ahead.")
        .breaks("RFC 7519, section 4.1.5"),
    bug("expiry-with-leeway", Core(ExpiryWithLeeway), BySeeds(15))
        .does("An expired token stays valid for the allowed clock skew.")
        .breaks("RFC 7519, section 4.1.4"),
    bug("alg-none-accepted", Core(AlgNoneAccepted), BySeeds(0))
        .does("A token with the algorithm `none` is accepted without a signature.")
        .breaks("RFC 8725, section 3.2"),
    bug("issuer-unchecked", Core(IssuerUnchecked), BySeeds(0))
        .does("A token from another issuer is accepted.")
        .breaks("RFC 9068, section 4"),
    bug("revocation-purged-early", Core(RevocationPurgedEarly), BySeeds(14))
        .does("Revocations are dropped an epoch before the revoked tokens have expired.")
        .breaks("design: expiring sets"),
    bug("revocation-not-stored", Core(RevocationNotStored), BySeeds(10))
        .does("Revocations are not written to the disk.")
        .breaks("design: expiring sets"),
    bug("audit-omits-users", Core(AuditOmitsUsers), BySeeds(0))
        .does("An audit entry does not list the users whom its change affects.")
        .breaks("manual: a search for a user finds every change to that user"),
    bug("trail-forgotten", Core(TrailForgotten), BySeeds(0))
        .does("A change is not recorded in the audit log.")
        .breaks("guarantee: every change can be traced to its author"),
    bug("deleted-client-kept", Core(DeletedClientKept), BySeeds(32))
        .does("Tokens of a deleted client stay valid.")
        .breaks("guarantee: a deleted client loses all access"),
    bug("answers-behind", Core(AnswersBehind), BySeeds(64))
        .does("A node that has just started validates tokens and sessions before it has received revocations.")
        .breaks("guarantee: a node whose data may be stale neither accepts nor rejects credentials"),
    bug("strangers-told", Core(StrangersTold), BySeeds(5))
        .does("Any client can introspect any token.")
        .breaks("RFC 7662, section 4"),
    bug("cutoff-unread", Core(CutoffUnread), BySeeds(14))
        .does("Sessions stay valid after their user is signed out everywhere.")
        .breaks("guarantee: signing out everywhere ends all sessions"),
    bug("ended-session-served", Core(EndedSessionServed), BySeeds(5))
        .does("Codes are issued for a session that has ended.")
        .breaks("guarantee: a signed-out browser gets no more codes or tokens"),
    bug(
        "session-not-continued",
        Core(SessionNotContinued),
        InWhole(plan!("regressions/sign-out-of-an-extended-session")),
    )
    .does("Signing in again starts a new session, and leaves the former one open.")
    .breaks("guarantee: one sign-out reaches every app of a browser"),
    bug(
        "other-users-session-continued",
        Core(OtherUsersSessionContinued),
        InWhole(plan!("regressions/sign-in-over-another-session")),
    )
    .does("A sign-in continues the browser's session even if it belongs to another user.")
    .breaks("guarantee: a session belongs to one user"),
    bug(
        "sign-out-expires-with-cookie",
        Core(SignOutExpiresWithCookie),
        InWhole(plan!("regressions/sign-out-during-sign-in")),
    )
    .does("A sign-out is forgotten when the presented cookie expires, although a renewed cookie lasts longer.")
    .breaks("guarantee: a sign-out outlives every cookie of the session"),
    bug(
        "renewed-session-forgets-apps",
        Core(RenewedSessionForgetsApps),
        InWhole(plan!("regressions/sign-out-of-an-extended-session")),
    )
    .does("The record of a session's apps expires with the session's first cookie.")
    .breaks("guarantee: one sign-out reaches every app of a browser"),
    bug("disabled-user-served", Core(DisabledUserServed), BySeeds(155))
        .does("A disabled user can sign in.")
        .breaks("guarantee: a disabled user cannot sign in"),
    bug("stolen-code-served", Core(StolenCodeServed), BySeeds(23))
        .does("Tokens stay valid after their authorization code is redeemed twice.")
        .breaks("RFC 6749, section 4.1.2"),
    bug("strict-code-hasty", Core(StrictCodeHasty), BySeeds(153))
        .does("A strict code is redeemed before a quorum has stored the redemption.")
        .breaks("guarantee: a strict code is redeemed at most once"),
    bug("spent-code-granted", Core(SpentCodeGranted), BySeeds(173))
        .does("The issuing node approves every redemption of a code, not only the first.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("unknown-code-granted", Core(UnknownCodeGranted), BySeeds(13))
        .does("A restarted node approves the redemption of codes that it has no record of.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("unreachable-issuer-grants", Core(UnreachableIssuerGrants), BySeeds(53))
        .does("A node redeems a code although its issuing node did not respond.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("issuer-skips-claim", Core(IssuerSkipsClaim), BySeeds(13))
        .does(
            "The issuing node redeems a code that it issued without checking whether the code has \
             already been redeemed.",
        )
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("sent-counts-as-held", Core(SentCountsAsHeld), BySeeds(53))
        .does("A peer counts toward a majority as soon as a reply with the redemption is sent to it.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("repeated-claim-rejected", Core(RepeatedClaimRejected), ByPlan(plan!("regressions/lost-claim-answer")))
        .does("A forwarded redemption that is retried after a lost response counts as a second redemption.")
        .breaks("guarantee: a valid code is not rejected as invalid"),
    bug("arbiter-capability-ignored", Core(ArbiterCapabilityIgnored), BySeeds(433))
        .does(
            "A node makes itself the arbiter of its codes, although a member on an older version cannot \
             decrypt such codes.",
        )
        .breaks("guarantee: a valid code is not rejected as invalid"),
    bug("two-nodes-use-majority", Core(TwoNodesUseMajority), BySeeds(33))
        .does("In a two-node cluster, codes without PKCE require both nodes.")
        .breaks("guarantee: a node without a majority redeems the codes that it issues"),
    bug("minority-uses-majority", Core(MinorityUsesMajority), BySeeds(53))
        .does("A node that has lost most peers still issues codes that need a majority.")
        .breaks("guarantee: a node without a majority redeems the codes that it issues"),
    bug("refreshed-after-logout", Core(RefreshedAfterLogout), BySeeds(65))
        .does("An app can refresh its tokens after the user has signed out.")
        .breaks("guarantee: signing out ends the access of apps"),
    bug("refresh-never-spent", Core(RefreshNeverSpent), BySeeds(370))
        .does("A single-use refresh token can be reused indefinitely.")
        .breaks("RFC 9700, section 4.14.2"),
    bug("retry-is-theft", Core(RetryIsTheft), InWhole(plan!("regressions/refresh-retried")))
        .does("A retry after a lost or late response is treated as refresh token theft.")
        .breaks("guarantee: a lost response does not sign a user out"),
    bug("app-rule-unread", Core(AppRuleUnread), BySeeds(65))
        .does("An app admits all users, regardless of its access rule.")
        .breaks("guarantee: an app's access rule is enforced"),
    bug("app-denial-unread", Core(AppDenialUnread), BySeeds(74))
        .does("A user who was denied access to an app can still use it.")
        .breaks("guarantee: a denied user cannot use the app"),
    bug("link-without-cutoffs", Core(LinkWithoutCutoffs), ByPlan(plan!("reset-by-mail")))
        .does("A new link does not record its user's earlier cutoffs, so those cutoffs revoke it.")
        .breaks("guarantee: a valid link works on every node"),
    bug("link-maker-unjudged", Core(LinkMakerUnjudged), ByPlan(plan!("reset-by-mail")))
        .does("A link still works after its creator is no longer an administrator.")
        .breaks("guarantee: a link depends on its creator's permissions"),
    bug("link-outlives-maker-cutoff", Core(LinkOutlivesMakerCutoff), BySeeds(5))
        .does("A link works again when its creator is re-enabled, and survives the revocation of their sessions.")
        .breaks("guarantee: re-enabling a user does not reinstate credentials"),
    bug("link-outlives-role", Core(LinkOutlivesRole), BySeeds(125))
        .does("A link works again when its creator regains their role.")
        .breaks("guarantee: a link is revoked when its creator loses their role"),
    bug("link-outlives-address", Core(LinkOutlivesAddress), BySeeds(15))
        .does("An emailed link still works after the email address has changed.")
        .breaks("guarantee: an emailed link is valid only for its email address"),
    bug("mailed-link-opens-admin", Core(MailedLinkOpensAdministrator), BySeeds(155))
        .does("An emailed link still works after its user has become an administrator.")
        .breaks("guarantee: an emailed link never gives access to an administrator's account"),
    bug("link-session-served", Core(LinkSessionServed), InWhole(plan!("regressions/link-with-a-second-factor")))
        .does("Presenting a link and a second factor starts a full session without consuming the link.")
        .breaks("guarantee: a link is single-use"),
    bug("new-address-stays-verified", Core(NewAddressStaysVerified), BySeeds(65))
        .does("A new email address inherits the previous address's verified status.")
        .breaks("guarantee: reset links go only to a verified address"),
    bug(
        "source-change-keeps-links",
        Core(SourceChangeKeepsLinks),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .does("An emailed link works again when a provider changes the user's address and changes it back.")
    .breaks("guarantee: an emailed link is valid only for its email address"),
    bug("source-takes-address", Core(SourceTakesAddress), InWhole(plan!("regressions/upstream-profile-changes")))
        .does("A provider verifies an email address that is another user's verified address.")
        .breaks("guarantee: a provider cannot affect other users"),
    bug(
        "linked-account-updates-profile",
        Core(LinkedAccountUpdatesProfile),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .does("Signing in with a linked account replaces the user's name and email address.")
    .breaks("guarantee: only the source that created a user updates their profile"),
    bug(
        "allowed-groups-unchecked",
        Core(AllowedGroupsUnchecked),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .does("A provider's users sign in even if they are in none of its allowed groups.")
    .breaks("guarantee: only members of a provider's allowed groups sign in through it"),
    bug("later-password-wins", Core(LaterPasswordWins), BySeeds(35))
        .does("When two passwords are set concurrently, the later one is accepted instead of neither.")
        .breaks("guarantee: the safer value wins"),
    bug("later-address-wins", Core(LaterAddressWins), BySeeds(225))
        .does("A concurrent profile edit restores a replaced email address as verified.")
        .breaks("guarantee: the safer value wins"),
    bug("factor-outlives-reset", Core(FactorOutlivesReset), BySeeds(5))
        .does("A second factor that is written concurrently with a reset of the user's factors stays valid.")
        .breaks("guarantee: the safer value wins"),
    bug(
        "introspector-rule-unread",
        Core(IntrospectorRuleUnread),
        InWhole(plan!("regressions/exchange-after-revocation-and-denial")),
    )
    .does("Introspection reports a token as active to an app that the token's user cannot access.")
    .breaks("guarantee: introspection rejects a denied user's tokens"),
    bug("new-password-ends-nothing", Core(NewPasswordEndsNothing), BySeeds(35))
        .does("Setting a new password does not revoke the user's sessions and tokens, or the link that was used.")
        .breaks("guarantee: a link sets a password at most once"),
    bug("session-always-persistent", Core(SessionAlwaysPersistent), ByTurmoilSeeds(5))
        .does("Every browser session lasts as long as one with \"Stay signed in\".")
        .breaks("guarantee: sessions last 8 hours unless the user chooses otherwise"),
    bug(
        "cookie-outlives-browser",
        Core(CookieOutlivesBrowser),
        InWhole(plan!("regressions/sign-in-over-another-session")),
    )
    .does("The session cookie has a Max-Age even without \"Stay signed in\".")
    .breaks("guarantee: closing the browser discards the session unless the user chooses otherwise"),
    bug("cookie-insecure-behind-proxy", Core(CookieInsecureBehindProxy), ByTurmoilSeeds(5))
        .does("Cookies lack the Secure attribute where a proxy terminates TLS.")
        .breaks("guarantee: cookies are Secure under an https issuer"),
    bug("help-desk-resets-factors", Core(HelpDeskResetsFactors), InWhole(plan!("regressions/help-desk-routes")))
        .does("The admin API lets the help desk reset a user's second factors.")
        .breaks("guarantee: the help desk can only view users and create links"),
    bug("shown-user-unchecked", Core(ShownUserUnchecked), InWhole(plan!("regressions/two-users-share-a-browser")))
        .does("A form acts on the user who has since signed in from another tab.")
        .breaks("guarantee: a form acts only on the user whom its page shows"),
    bug(
        "link-form-uses-latest-link",
        Core(LinkFormUsesLatestLink),
        InWhole(plan!("regressions/two-users-share-a-browser")),
    )
    .does("The password form of a link uses the link that the browser opened last.")
    .breaks("guarantee: a form acts only on the user whom its page shows"),
    bug(
        "console-deny-all-allows-all",
        Core(ConsoleDenyAllAllowsAll),
        InWhole(plan!("regressions/console-denies-all-users")),
    )
    .does("Denying all users access to an app in the console allows all users instead.")
    .breaks("guarantee: an app's access rule is enforced"),
    bug(
        "any-passkey-is-two-factors",
        Core(AnyPasskeyIsTwoFactors),
        InWhole(plan!("regressions/passkey-beside-a-password")),
    )
    .does("A user who has a passkey meets an app's two-factor requirement, although their password alone works.")
    .breaks("guarantee: an app's access rule is enforced"),
    bug("second-factor-unasked", Core(SecondFactorUnasked), BySeeds(15))
        .does("The second factor is never required.")
        .breaks("guarantee: a link replaces only the password, not the second factor"),
    bug("consent-unasked", Core(ConsentUnasked), BySeeds(42))
        .does("An app that requires consent gets a code before the user has consented.")
        .breaks("OpenID Connect Core, section 3.1.2.4"),
    bug("taken-back-served", Core(TakenBackServed), BySeeds(945))
        .does("An app can refresh its tokens after the user has revoked consent.")
        .breaks("guarantee: revoking consent revokes the app's tokens"),
    bug(
        "removed-user-keeps-access",
        Core(RemovedUserKeepsAccess),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .does("A user who was removed from the directory or locked there keeps their sessions and tokens.")
    .breaks("guarantee: a recheck revokes the access of users who left the directory"),
    bug("outage-signs-out", Core(OutageSignsOut), InWhole(plan!("regressions/directory-outage-and-removal")))
        .does("A recheck signs out all directory users when the directory is unreachable.")
        .breaks("guarantee: a directory outage signs no one out"),
    bug(
        "partial-answer-signs-out",
        Core(PartialAnswerSignsOut),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .does("A recheck signs out missing users however many there are.")
    .breaks("guarantee: a recheck stops when more than a tenth of the users are missing"),
    bug("refused-device-served", Core(RefusedDeviceServed), BySeeds(135))
        .does("A device gets tokens although the user denied the request.")
        .breaks("RFC 8628, section 3.5"),
    bug("logout-retry-postponed", Core(LogoutRetryPostponed), BySeeds(90))
        .does("Every scan for pending back-channel logouts postpones their next attempt.")
        .breaks("guarantee: apps receive a logout token at least once"),
    bug("visited-app-untold", Core(VisitedAppUntold), BySeeds(303))
        .does("A back-channel logout is marked as delivered although it was never sent.")
        .breaks("OpenID Connect Back-Channel Logout, section 2.5"),
    bug("out-comes-back", Core(OutComesBack), BySeeds(3))
        .does("An expelled node remains a member.")
        .breaks("guarantee: members reject messages from an expelled node"),
    bug("out-stays-ready", Core(OutStaysReady), BySeeds(3))
        .does("A node stays ready after it learns that it was expelled.")
        .breaks("guarantee: an expelled node stops serving requests"),
    bug("expelled-inviter-trusted", Core(ExpelledInviterTrusted), BySeeds(8))
        .does("Nodes that an expelled node invited remain members.")
        .breaks("guarantee: nodes invited by an expelled node lose their membership"),
    bug(
        "expulsion-forgotten",
        Core(ExpulsionForgotten),
        ByPlan(plan!("regressions/expulsion-survives-database-loss")),
    )
    .does("Expulsions are stored only in the database, not next to the node's identity.")
    .breaks("guarantee: members reject an expelled node even after losing their database"),
    bug("lost-key-missed", Core(LostKeyMissed), BySeeds(3))
        .does("A member that has lost its cluster key file continues to trust all nodes.")
        .breaks("guarantee: a node that loses its trust file fails closed"),
    bug("deny-loses", Core(DenyLoses), BySeeds(8))
        .does("Deleting a client only removes it, so a concurrent edit restores it.")
        .breaks("design: deny wins"),
    bug("send-before-durable", ActiveMutant::SendBeforeDurable, BySeeds(0))
        .does("A write counts as durable before it is on the disk.")
        .breaks("design: durability"),
    bug("lose-writes", ActiveMutant::LoseWrites, BySeeds(0))
        .does("The disk acknowledges some writes and loses them.")
        .breaks("design: the store"),
    bug("rewind-entropy", ActiveMutant::RewindEntropy, BySeeds(131))
        .does("A node whose disk was replaced generates the same random numbers again.")
        .breaks("design: randomness"),
    bug("pin-strangers", ActiveMutant::PinStrangers, BySeeds(0))
        .does("Members pin a node that was never invited.")
        .breaks("guarantee: messages from unknown nodes have no effect"),
    bug("panic-in-task", ActiveMutant::PanicInTask, ByTurmoilSeeds(0))
        .does("A node's detached task panics, and the runtime hides the panic.")
        .breaks("guarantee: a node never panics"),
    bug("digest-of-keys-alone", Core(DigestOfKeysAlone), BySeeds(3))
        .does("The digest covers the live keys, but not their values.")
        .breaks("design: digests and scrub"),
    bug("signer-unlisted", Core(SignerUnlisted), BySeeds(0))
        .does("A key that becomes active disappears from the node's record.")
        .breaks("design: tokens and keys"),
    bug("wrapping-key-retired-early", Core(WrappingKeyRetiredEarly), BySeeds(225))
        .does("A replaced wrapping key is retired when its sessions have expired, although refresh tokens need it.")
        .breaks("guarantee: rotating the wrapping key does not invalidate credentials"),
    bug("wrapping-unannounced", Core(WrappingKeyUnannounced), BySeeds(0))
        .does("A fetched wrapping key is never listed in the node's record.")
        .breaks("design: tokens and keys"),
    bug("versions-untold", Core(VersionsUntold), BySeeds(3))
        .does("A node never reports which node records it has, so its peers cannot send the missing ones.")
        .breaks("protocol: records"),
    bug("revocation-unread", Core(RevocationUnread), BySeeds(3))
        .does("Revocations are ignored when a token is validated.")
        .breaks("RFC 7662, section 2.2"),
    bug("marks-unverified", Core(MarksUnverified), BySeeds(68))
        .does("A version vector entry is accepted with any mark that covers it, regardless of who signed the mark.")
        .breaks("design: vectors and deltas"),
    bug("stamps-unjudged", Core(StampsUnjudged), BySeeds(4278))
        .does("Timestamps are accepted no matter how far in the future they are.")
        .breaks("design: time"),
    bug("impostor-unheard", Core(ImpostorUnheard), BySeeds(68))
        .does("A node does not report changes that were forged in its name.")
        .breaks("guarantee: a node detects impersonation"),
    bug("needless-delta-awaited", Core(NeedlessDeltaAwaited), ByPlan(plan!("regressions/deltas-that-cross")))
        .does("A node keeps waiting for a delta that it no longer needs, and does not notify the sender.")
        .breaks("protocol: deltas"),
    bug("cuts-share-a-number", Core(CutsShareANumber), ByPlan(plan!("regressions/two-deltas-of-one-view")))
        .does("Two deltas built from one view for different peer vectors get the same number.")
        .breaks("protocol: deltas"),
    bug(
        "later-incarnation-unheard",
        Core(LaterIncarnationUnheard),
        ByPlan(plan!("regressions/restored-key-signs-again")),
    )
    .does("The record of a previous incarnation is dropped, although it retires a key that the node is using again.")
    .breaks("guarantee: a restore never reactivates a retired key"),
    bug(
        "contested-redemption-omitted",
        Core(ContestedRedemptionOmitted),
        ByPlan(plan!("regressions/late-request-hides-a-redemption")),
    )
    .does("A reply omits a conflicting redemption that an earlier, lost reply contained.")
    .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug(
        "cells-overtake-revocations",
        Core(CellsOvertakeRevocations),
        ByPlan(plan!("regressions/new-app-overtakes-its-cutoff")),
    )
    .does("A request with cells omits the revocations that a lost reply contained.")
    .breaks("guarantee: a node that has received a revocation never accepts that credential again"),
    bug(
        "overtaken-reply-counts",
        Core(OvertakenReplyCounts),
        ByPlan(plan!("regressions/overtaken-by-a-later-message")),
    )
    .does(
        "Entries in a reply count as replicated once a later message arrives, although the reply is \
         still in transit.",
    )
    .breaks("design: vectors and deltas"),
    bug("offline-outlives-cutoff", Core(OfflineOutlivesCutoff), BySeeds(5))
        .does("An app with offline_access can refresh tokens after its user was signed out everywhere.")
        .breaks("guarantee: signing out everywhere revokes the tokens of all apps"),
    bug("code-unjudged", Core(CodeUnjudged), BySeeds(65))
        .does("A code can be redeemed after its user has signed out or been disabled.")
        .breaks("guarantee: a code is valid only while its session is valid"),
    bug("sub-from-name", Core(SubFromName), BySeeds(5))
        .does("A user who reuses a deleted user's username also gets their sub.")
        .breaks("guarantee: a reused username identifies a different user"),
    bug("other-password-opens", Core(OtherPasswordOpens), BySeeds(135))
        .does("When two users with the same name are created concurrently, one can sign in to the other's account.")
        .breaks("guarantee: a password belongs to one user"),
    bug("consent-covers-more", Core(ConsentCoversMore), BySeeds(5))
        .does("Consent also covers scopes that the app requests later.")
        .breaks("guarantee: additional scopes require new consent"),
    bug("reads-do-not-wait", Core(ReadsDoNotWait), BySeeds(5))
        .does("A read-only response is sent before the state that it depends on is durable.")
        .breaks("guarantee: a change is not visible before it is durable"),
    bug("second-app-untold", Core(SecondAppUntold), BySeeds(75))
        .does("When two apps share a session, only the first receives a logout token.")
        .breaks("guarantee: signing out applies to all apps"),
    bug("groups-inherited", Core(GroupsInherited), BySeeds(195))
        .does(
            "A group membership written concurrently with its user's deletion applies to the next user \
             with that name.",
        )
        .breaks("guarantee: a reused username identifies a different user"),
    bug("old-secret-kept", Core(OldSecretKept), BySeeds(255))
        .does("A client's previous secret never expires.")
        .breaks("guarantee: a previous client secret is valid for one hour"),
    bug("verifier-optional", Core(VerifierOptional), BySeeds(5))
        .does("A code is redeemed without its verifier.")
        .breaks("guarantee: a stolen code cannot be redeemed"),
    bug("refresh-widens-scope", Core(RefreshWidensScope), BySeeds(65))
        .does("A refresh grants more scopes than the user consented to.")
        .breaks("guarantee: an app gets only the scopes that it was granted"),
    bug(
        "access-token-claims-unscoped",
        Core(AccessTokenClaimsUnscoped),
        InWhole(plan!("regressions/access-token-claims")),
    )
    .does("Access tokens and introspection responses contain the claims of scopes that were not granted.")
    .breaks("guarantee: a token contains only the claims that were granted"),
    bug(
        "exchange-own-grant",
        Core(ExchangeOwnGrant),
        InWhole(plan!("regressions/exchange-after-revocation-and-denial")),
    )
    .does("An exchanged token outlives the grant of the original token.")
    .breaks("guarantee: revoking a grant revokes all tokens derived from it"),
    bug("unready-node-validates", Core(UnreadyNodeValidates), BySeeds(3))
        .does("A node validates tokens although it was expelled, is outvoted or cannot store changes.")
        .breaks("guarantee: a node that knows that it is missing changes validates nothing"),
    bug("unheard-is-no", Core(UnheardIsNo), BySeeds(115))
        .does("A node that cannot reach any peer responds as if its data were current.")
        .breaks("guarantee: a node whose data may be stale returns 503"),
    bug(
        "unknown-key-revoked",
        Core(UnknownKeyRevoked),
        ByPlan(plan!("regressions/revoked-where-the-key-is-unknown")),
    )
    .does("A node that lacks a token's signing key confirms its revocation without storing it.")
    .breaks("guarantee: every node rejects a revoked token"),
    bug("alarm-silent", Core(AlarmSilent), ByPlan(plan!("equivocation")))
        .does("No alarm is raised when two nodes have equal version vectors but different digests.")
        .breaks("design: digests and scrub"),
    bug("consent-outlives-cutoff", Core(ConsentOutlivesCutoff), ByPlan(plan!("revoked-consent")))
        .does("Consent stays valid if it was given on a node that had not yet received the user's revocation.")
        .breaks("guarantee: revoked consent is never reinstated"),
    bug("wait-timeout-ignored", Core(WaitTimeoutIgnored), ByTurmoilSeeds(163))
        .does("A change that revokes access waits 200 ms for peers, regardless of the caller's timeout.")
        .breaks("manual: a write waits for peers until its timeout"),
    bug("ready-while-refused", Core(ReadyWhileRefused), ByTurmoilSeeds(0))
        .does("A node that every peer rejects reports itself as ready.")
        .breaks("manual: readiness"),
    bug(
        "undurable-view-published",
        Core(UndurableViewPublished),
        InWhole(plan!("regressions/lone-node-with-full-disk")),
    )
    .does(
        "After a failed write, a node serves the state of its new incarnation before any of that \
             state is durable.",
    )
    .breaks("manual: a node without peers and with a full disk still validates tokens"),
    bug("exporter-unbound", Core(ExporterUnbound), InWhole(plan!("link-stolen-keys")))
        .does("A proof of the link secret from one session is accepted in any other session.")
        .breaks("design: the replica link"),
    bug("link-ids-unread", Core(LinkIdsUnread), InWhole(plan!("link-stolen-keys")))
        .does("A caller on the replica link can claim node IDs other than those of the session.")
        .breaks("design: the replica link"),
    bug("unproved-let-in", Core(UnprovedLetIn), InWhole(plan!("link-secret-lost")))
        .does("Nodes without the link secret are accepted although it is required.")
        .breaks("guarantee: a stolen identity alone cannot open a replica link"),
    bug("withdrawn-secret-kept", Core(WithdrawnSecretKept), InWhole(plan!("link-secret-lost")))
        .does("A replica link stays open after its link secret is removed.")
        .breaks("guarantee: removing a link secret closes the links that use it"),
    bug("previous-secret-refused", Core(PreviousSecretRefused), InWhole(plan!("link-secret-changes")))
        .does("The additional link secret that is valid during a rotation is rejected.")
        .breaks("guarantee: rotating the link secret causes no downtime"),
    bug("clone-goes-on", Core(CloneGoesOn), ByPlan(plan!("cloned-node")))
        .does("A node that is repeatedly superseded by a clone keeps starting new incarnations instead of stopping.")
        .breaks("design: identities"),
];

//! The catalogue of mutants (deliberate bugs that the simulator must detect): what each one does, the source of the
//! rule that it violates, and a run in which a check detects it.

use symbolon_core::mutants::Mutant::*;

use super::entry::DetectionMethod::{ByPlan, BySeeds, ByTurmoilSeeds, InWhole};
use super::entry::{CatalogueEntry, mutant_entry};
use super::{
    api_tokens, app_passwords, configuration, forward_auth, imported_hashes, imported_identities, imports,
    invitations, kerberos, keycloak, ldap, mcp, names, policies, saml, settings, storage,
};
use crate::active_mutant::ActiveMutant::{self, Core};

const MUTANT_LISTS: &[&[CatalogueEntry]] = &[
    GENERAL_MUTANTS,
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
    mutant_entry("no-full-sync", Core(NoFullSync), BySeeds(1))
        .with_description(
            "A peer that missed purged tombstones gets no full sync, so it receives changes but not removals.",
        )
        .violates("model: a peer that missed purged tombstones needs a full sync"),
    mutant_entry("vector-commits-early", Core(VectorCommitsEarly), BySeeds(7))
        .with_description("A delta's version vector is merged when its first part arrives instead of its last.")
        .violates("model: the version vector advances only after the last part"),
    mutant_entry("parts-as-they-come", Core(PartsAsTheyCome), BySeeds(7))
        .with_description(
            "Each part of a delta is merged as it arrives, but the version vector is merged only with the last part.",
        )
        .violates("model: the parts of a delta are applied together"),
    mutant_entry("seen-may-come-back", Core(SeenMayComeBack), BySeeds(1))
        .with_description(
            "A merge uses only the cell, not the version vector, to determine which changes were already seen.",
        )
        .violates("model: removed changes never reappear"),
    mutant_entry("shallow-context", Core(ShallowContext), BySeeds(0))
        .with_description("A write keeps only the context of live values, so that a removal leaves no trace.")
        .violates("model: a cell's context covers all earlier changes, not only direct predecessors"),
    mutant_entry("incarnation-kept", Core(IncarnationKept), BySeeds(1))
        .with_description("A restarted node reuses the incarnation stored on its disk.")
        .violates("model: every restart begins a new incarnation"),
    mutant_entry("users-file-reimported", Core(UsersFileReimported), BySeeds(2))
        .with_description("A node that lost its database imports the users file again when it reaches no peer.")
        .violates("guarantee: the users file never undoes a deletion or password change"),
    mutant_entry("lost-database-unmarked", Core(LostDatabaseUnmarked), BySeeds(2))
        .with_description("A node treats a lost or damaged database as new and serves requests from it.")
        .violates("guarantee: a lost database is unconfirmed"),
    mutant_entry("restored-database-unmarked", Core(RestoredDatabaseUnmarked), BySeeds(7))
        .with_description("A restored node serves the state of its backup while its peers are down.")
        .violates("guarantee: a restored database is unconfirmed"),
    mutant_entry(
        "outdated-delta-confirms",
        Core(OutdatedDeltaConfirms),
        ByPlan(plan!("regressions/delta-for-a-former-incarnation")),
    )
    .with_description("The old version vector of a delta for a former incarnation confirms a lost database.")
    .violates("guarantee: only a peer whose own database is confirmed can confirm another"),
    mutant_entry("marked-peer-confirms", Core(MarkedPeerConfirms), BySeeds(38))
        .with_description("Two nodes with unconfirmed databases confirm each other.")
        .violates("guarantee: only a peer whose own database is confirmed can confirm another"),
    mutant_entry("accept-keeps-keys", Core(AcceptKeepsKeys), BySeeds(2))
        .with_description("Accepting a database leaves its signing keys and wrapping keys valid.")
        .violates("guarantee: a restore never reinstates a revoked key"),
    mutant_entry("former-incarnation-acknowledges", Core(FormerIncarnationAcknowledges), BySeeds(7))
        .with_description("Acknowledgements from a peer's previous incarnation count for its current one.")
        .violates("model: an acknowledgement applies only to the incarnation that sent it"),
    mutant_entry("tombstones-dropped-early", Core(TombstonesDroppedEarly), BySeeds(0))
        .with_description(
            "Tombstones are dropped before the peers have acknowledged them, and the garbage collection \
             floor does not rise.",
        )
        .violates("model: a tombstone is kept until the peers acknowledge it or the floor covers it"),
    mutant_entry("sender-vector-ignored", Core(SenderVectorIgnored), BySeeds(45))
        .with_description(
            "A merge uses only the sender's cell, not its version vector, to determine what the sender had seen.",
        )
        .violates("model: a merge takes the sender's version vector into account"),
    mutant_entry("moving-view", Core(MovingView), BySeeds(0))
        .with_description("The parts of a delta are read from a store that changes between reads.")
        .violates("model: all parts of a delta come from one snapshot"),
    mutant_entry("vector-read-late", Core(VectorReadLate), BySeeds(0))
        .with_description(
            "A delta's version vector is read when a part is sent, instead of together with the delta's cells.",
        )
        .violates("model: a delta's version vector and parts come from one snapshot"),
    mutant_entry("full-sync-deletes-by-absence", Core(FullSyncDeletesByAbsence), BySeeds(0))
        .with_description(
            "A full sync deletes everything that the sender does not have, even changes that it never saw.",
        )
        .violates("design: deleted data never reappears"),
    mutant_entry("floor-lost", Core(FloorLost), BySeeds(1))
        .with_description("Dropping a tombstone does not raise the garbage collection floor.")
        .violates("design: the garbage collection floor"),
    mutant_entry("tombstones-kept", Core(TombstonesKept), BySeeds(3))
        .with_description("Tombstones are never dropped.")
        .violates("design: deleted data never reappears; guarantee: bounded state"),
    mutant_entry("order-of-arrival", Core(OrderOfArrival), BySeeds(1))
        .with_description("Only the concurrent write that arrives last is kept.")
        .violates("guarantee: merge order does not affect the result"),
    mutant_entry("last-writer-wins", Core(LastWriterWins), BySeeds(1))
        .with_description("Only the concurrent write with the latest timestamp is kept.")
        .violates("guarantee: the wall clock does not decide between concurrent writes"),
    mutant_entry("counter-from-cells", Core(CounterFromCells), BySeeds(3))
        .with_description(
            "The next dot is derived from the cells instead of the version vector, so a dropped dot is reused.",
        )
        .violates("guarantee: a dot is never reused"),
    mutant_entry("clock-step-back-undetected", Core(ClockStepBackUndetected), BySeeds(8))
        .with_description("A node detects only forward steps of its wall clock.")
        .violates("design: time"),
    mutant_entry(
        "boot-time-uncorrected",
        Core(BootTimeUncorrected),
        ByPlan(plan!("regressions/booted-with-a-fast-clock")),
    )
    .with_description("A node that booted with a fast clock rejects requests as stale after the clock is corrected.")
    .violates("design: time"),
    mutant_entry("clock-not-hybrid", Core(ClockNotHybrid), BySeeds(4))
        .with_description("Timestamps of other nodes do not advance the hybrid clock.")
        .violates("design: time"),
    mutant_entry("digest-keeps-the-dead", Core(DigestKeepsTheDead), BySeeds(0))
        .with_description("Values that were replaced stay in the digest.")
        .violates("design: digests and scrub"),
    mutant_entry("your-incarnation-ignored", Core(YourIncarnationIgnored), BySeeds(1788))
        .with_description("A node accepts data that was meant for its previous incarnation.")
        .violates("protocol: incarnations"),
    mutant_entry("presumed-is-said", Core(PresumedIsSaid), BySeeds(0))
        .with_description("Changes that a peer is only presumed to have count as acknowledged.")
        .violates("design: vectors and deltas"),
    mutant_entry("older-record-wins", Core(OlderRecordWins), BySeeds(0))
        .with_description("The node record that arrives last is kept, even if it is older.")
        .violates("design: signed records"),
    mutant_entry("heartbeat-never", Core(HeartbeatNever), BySeeds(3))
        .with_description("A peer that appears to be in sync is never contacted again.")
        .violates("design: gossip"),
    mutant_entry("never-skips", Core(NeverSkips), BySeeds(13))
        .with_description("A peer that is known to be in sync is still contacted in every interval.")
        .violates("design: gossip"),
    mutant_entry("backoff-without-end", Core(BackoffWithoutEnd), BySeeds(33))
        .with_description("After three failures, a peer is not contacted for an hour.")
        .violates("design: gossip"),
    mutant_entry("caller-forgotten", Core(CallerForgotten), BySeeds(0))
        .with_description(
            "A request gets no response if the peers queried for a missing key or client do not have it.",
        )
        .violates("design: the state machine"),
    mutant_entry(
        "part-counts-as-answer",
        Core(PartCountsAsAnswer),
        ByPlan(plan!("regressions/consent-revoked-after-partial-delta")),
    )
    .with_description("A partial delta from a peer is treated as its complete response.")
    .violates("design: the state machine"),
    mutant_entry("signature-unchecked", Core(SignatureUnchecked), BySeeds(8))
        .with_description("A frame is accepted without verifying its signature.")
        .violates("RFC 5652, section 5.6"),
    mutant_entry("nonces-forgotten", Core(NoncesForgotten), BySeeds(3))
        .with_description("A replayed frame is accepted.")
        .violates("design: envelope"),
    mutant_entry("replay-window-off-by-one", Core(ReplayWindowOffByOne), BySeeds(8))
        .with_description("A frame from the very edge of the replay window is accepted.")
        .violates("guarantee: frames outside the replay window are rejected"),
    mutant_entry("packet-in-clear", Core(PacketInClear), BySeeds(208))
        .with_description("The packet in a frame is not encrypted.")
        .violates("RFC 5083"),
    mutant_entry("secret-in-row", Core(SecretInRow), BySeeds(10))
        .with_description("Private keys are written to the disk in clear text.")
        .violates("guarantee: private keys never appear in clear text"),
    mutant_entry("kid-reused", Core(KidReused), BySeeds(8))
        .with_description("A key rotation reuses a retired key.")
        .violates("guarantee: a kid is never reused"),
    mutant_entry("key-forgotten-early", Core(KeyForgottenEarly), BySeeds(3))
        .with_description("A retired key is removed immediately, before its last token expires.")
        .violates("design: tokens and keys"),
    mutant_entry(
        "retired-key-hint-rejected",
        Core(RetiredKeyHintRejected),
        InWhole(plan!("regressions/logout-hint-after-key-rotation")),
    )
    .with_description("An ID token stops serving as a logout hint when its key leaves the JWK Set.")
    .violates("guarantee: an ID token is a valid hint for as long as its session lasts"),
    mutant_entry(
        "withdrawn-key-hint-trusted",
        Core(WithdrawnKeyHintTrusted),
        InWhole(plan!("regressions/logout-hint-after-key-rotation")),
    )
    .with_description("A retired key still verifies logout hints after it was withdrawn.")
    .violates("guarantee: a withdrawn key verifies nothing"),
    mutant_entry("sign-before-publish", Core(SignBeforePublish), BySeeds(3))
        .with_description("A new key is used for signing before caches have had time to fetch it.")
        .violates("design: tokens and keys"),
    mutant_entry(
        "retired-key-revived",
        Core(RetiredKeyRevived),
        ByPlan(plan!("regressions/restored-disk-with-retired-key")),
    )
    .with_description("Keys on a restored disk are used for signing again, even if they were retired.")
    .violates("guarantee: a restore never reactivates a retired key"),
    mutant_entry("skew-forgotten", Core(SkewForgotten), BySeeds(22))
        .with_description("A token is rejected if its issuer's clock is ahead.")
        .violates("RFC 7519, section 4.1.5"),
    mutant_entry("expiry-with-leeway", Core(ExpiryWithLeeway), BySeeds(15))
        .with_description("An expired token stays valid for the allowed clock skew.")
        .violates("RFC 7519, section 4.1.4"),
    mutant_entry("alg-none-accepted", Core(AlgNoneAccepted), BySeeds(0))
        .with_description("A token with the algorithm `none` is accepted without a signature.")
        .violates("RFC 8725, section 3.2"),
    mutant_entry("issuer-unchecked", Core(IssuerUnchecked), BySeeds(0))
        .with_description("A token from another issuer is accepted.")
        .violates("RFC 9068, section 4"),
    mutant_entry("revocation-purged-early", Core(RevocationPurgedEarly), BySeeds(14))
        .with_description("Revocations are dropped an epoch before the revoked tokens have expired.")
        .violates("design: expiring sets"),
    mutant_entry("revocation-not-stored", Core(RevocationNotStored), BySeeds(10))
        .with_description("Revocations are not written to the disk.")
        .violates("design: expiring sets"),
    mutant_entry("audit-omits-users", Core(AuditOmitsUsers), BySeeds(0))
        .with_description("An audit entry does not list the users whom its change affects.")
        .violates("manual: a search for a user finds every change to that user"),
    mutant_entry("trail-forgotten", Core(TrailForgotten), BySeeds(0))
        .with_description("A change is not recorded in the audit log.")
        .violates("guarantee: every change can be traced to its author"),
    mutant_entry("deleted-client-kept", Core(DeletedClientKept), BySeeds(32))
        .with_description("Tokens of a deleted client stay valid.")
        .violates("guarantee: a deleted client loses all access"),
    mutant_entry("answers-behind", Core(AnswersBehind), BySeeds(64))
        .with_description(
            "A node that has just started validates tokens and sessions before it has received revocations.",
        )
        .violates("guarantee: a node whose data may be stale neither accepts nor rejects credentials"),
    mutant_entry("strangers-told", Core(StrangersTold), BySeeds(5))
        .with_description("Any client can introspect any token.")
        .violates("RFC 7662, section 4"),
    mutant_entry("cutoff-unread", Core(CutoffUnread), BySeeds(14))
        .with_description("Sessions stay valid after their user is signed out everywhere.")
        .violates("guarantee: signing out everywhere ends all sessions"),
    mutant_entry("ended-session-served", Core(EndedSessionServed), BySeeds(5))
        .with_description("Codes are issued for a session that has ended.")
        .violates("guarantee: a signed-out browser gets no more codes or tokens"),
    mutant_entry(
        "session-not-continued",
        Core(SessionNotContinued),
        InWhole(plan!("regressions/sign-out-of-an-extended-session")),
    )
    .with_description("Signing in again starts a new session, and leaves the former one open.")
    .violates("guarantee: one sign-out reaches every app of a browser"),
    mutant_entry(
        "other-users-session-continued",
        Core(OtherUsersSessionContinued),
        InWhole(plan!("regressions/sign-in-over-another-session")),
    )
    .with_description("A sign-in continues the browser's session even if it belongs to another user.")
    .violates("guarantee: a session belongs to one user"),
    mutant_entry(
        "sign-out-expires-with-cookie",
        Core(SignOutExpiresWithCookie),
        InWhole(plan!("regressions/sign-out-during-sign-in")),
    )
    .with_description(
        "A sign-out is forgotten when the presented cookie expires, although a renewed cookie lasts longer.",
    )
    .violates("guarantee: a sign-out outlives every cookie of the session"),
    mutant_entry(
        "renewed-session-forgets-apps",
        Core(RenewedSessionForgetsApps),
        InWhole(plan!("regressions/sign-out-of-an-extended-session")),
    )
    .with_description("The record of a session's apps expires with the session's first cookie.")
    .violates("guarantee: one sign-out reaches every app of a browser"),
    mutant_entry("disabled-user-served", Core(DisabledUserServed), BySeeds(155))
        .with_description("A disabled user can sign in.")
        .violates("guarantee: a disabled user cannot sign in"),
    mutant_entry("stolen-code-served", Core(StolenCodeServed), BySeeds(23))
        .with_description("Tokens stay valid after their authorization code is redeemed twice.")
        .violates("RFC 6749, section 4.1.2"),
    mutant_entry("strict-code-hasty", Core(StrictCodeHasty), BySeeds(153))
        .with_description("A strict code is redeemed before a quorum has stored the redemption.")
        .violates("guarantee: a strict code is redeemed at most once"),
    mutant_entry("spent-code-granted", Core(SpentCodeGranted), BySeeds(173))
        .with_description("The issuing node approves every redemption of a code, not only the first.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant_entry("unknown-code-granted", Core(UnknownCodeGranted), BySeeds(13))
        .with_description("A restarted node approves the redemption of codes that it has no record of.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant_entry("unreachable-issuer-grants", Core(UnreachableIssuerGrants), BySeeds(53))
        .with_description("A node redeems a code although its issuing node did not respond.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant_entry("issuer-skips-claim", Core(IssuerSkipsClaim), BySeeds(13))
        .with_description(
            "The issuing node redeems a code that it issued without checking whether the code has \
             already been redeemed.",
        )
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant_entry("sent-counts-as-held", Core(SentCountsAsHeld), BySeeds(53))
        .with_description("A peer counts toward a majority as soon as a reply with the redemption is sent to it.")
        .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant_entry(
        "repeated-claim-rejected",
        Core(RepeatedClaimRejected),
        ByPlan(plan!("regressions/lost-claim-answer")),
    )
    .with_description("A forwarded redemption that is retried after a lost response counts as a second redemption.")
    .violates("guarantee: a valid code is not rejected as invalid"),
    mutant_entry("arbiter-capability-ignored", Core(ArbiterCapabilityIgnored), BySeeds(433))
        .with_description(
            "A node makes itself the arbiter of its codes, although a member on an older version cannot \
             decrypt such codes.",
        )
        .violates("guarantee: a valid code is not rejected as invalid"),
    mutant_entry("two-nodes-use-majority", Core(TwoNodesUseMajority), BySeeds(33))
        .with_description("In a two-node cluster, codes without PKCE require both nodes.")
        .violates("guarantee: a node without a majority redeems the codes that it issues"),
    mutant_entry("minority-uses-majority", Core(MinorityUsesMajority), BySeeds(53))
        .with_description("A node that has lost most peers still issues codes that need a majority.")
        .violates("guarantee: a node without a majority redeems the codes that it issues"),
    mutant_entry("refreshed-after-logout", Core(RefreshedAfterLogout), BySeeds(65))
        .with_description("An app can refresh its tokens after the user has signed out.")
        .violates("guarantee: signing out ends the access of apps"),
    mutant_entry("refresh-never-spent", Core(RefreshNeverSpent), BySeeds(370))
        .with_description("A single-use refresh token can be reused indefinitely.")
        .violates("RFC 9700, section 4.14.2"),
    mutant_entry("retry-is-theft", Core(RetryIsTheft), InWhole(plan!("regressions/refresh-retried")))
        .with_description("A retry after a lost or late response is treated as refresh token theft.")
        .violates("guarantee: a lost response does not sign a user out"),
    mutant_entry("app-rule-unread", Core(AppRuleUnread), BySeeds(65))
        .with_description("An app admits all users, regardless of its access rule.")
        .violates("guarantee: an app's access rule is enforced"),
    mutant_entry("app-denial-unread", Core(AppDenialUnread), BySeeds(74))
        .with_description("A user who was denied access to an app can still use it.")
        .violates("guarantee: a denied user cannot use the app"),
    mutant_entry("link-without-cutoffs", Core(LinkWithoutCutoffs), ByPlan(plan!("reset-by-mail")))
        .with_description("A new link does not record its user's earlier cutoffs, so those cutoffs revoke it.")
        .violates("guarantee: a valid link works on every node"),
    mutant_entry("link-maker-unjudged", Core(LinkMakerUnjudged), ByPlan(plan!("reset-by-mail")))
        .with_description("A link still works after its creator is no longer an administrator.")
        .violates("guarantee: a link depends on its creator's permissions"),
    mutant_entry("link-outlives-maker-cutoff", Core(LinkOutlivesMakerCutoff), BySeeds(5))
        .with_description(
            "A link works again when its creator is re-enabled, and survives the revocation of their sessions.",
        )
        .violates("guarantee: re-enabling a user does not reinstate credentials"),
    mutant_entry("link-outlives-role", Core(LinkOutlivesRole), BySeeds(125))
        .with_description("A link works again when its creator regains their role.")
        .violates("guarantee: a link is revoked when its creator loses their role"),
    mutant_entry("link-outlives-address", Core(LinkOutlivesAddress), BySeeds(15))
        .with_description("An emailed link still works after the email address has changed.")
        .violates("guarantee: an emailed link is valid only for its email address"),
    mutant_entry("mailed-link-opens-admin", Core(MailedLinkOpensAdministrator), BySeeds(155))
        .with_description("An emailed link still works after its user has become an administrator.")
        .violates("guarantee: an emailed link never gives access to an administrator's account"),
    mutant_entry(
        "link-session-served",
        Core(LinkSessionServed),
        InWhole(plan!("regressions/link-with-a-second-factor")),
    )
    .with_description("Presenting a link and a second factor starts a full session without consuming the link.")
    .violates("guarantee: a link is single-use"),
    mutant_entry("new-address-stays-verified", Core(NewAddressStaysVerified), BySeeds(65))
        .with_description("A new email address inherits the previous address's verified status.")
        .violates("guarantee: reset links go only to a verified address"),
    mutant_entry(
        "source-change-keeps-links",
        Core(SourceChangeKeepsLinks),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .with_description("An emailed link works again when a provider changes the user's address and changes it back.")
    .violates("guarantee: an emailed link is valid only for its email address"),
    mutant_entry(
        "source-takes-address",
        Core(SourceTakesAddress),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .with_description("A provider verifies an email address that is another user's verified address.")
    .violates("guarantee: a provider cannot affect other users"),
    mutant_entry(
        "linked-account-updates-profile",
        Core(LinkedAccountUpdatesProfile),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .with_description("Signing in with a linked account replaces the user's name and email address.")
    .violates("guarantee: only the source that created a user updates their profile"),
    mutant_entry(
        "allowed-groups-unchecked",
        Core(AllowedGroupsUnchecked),
        InWhole(plan!("regressions/upstream-profile-changes")),
    )
    .with_description("A provider's users sign in even if they are in none of its allowed groups.")
    .violates("guarantee: only members of a provider's allowed groups sign in through it"),
    mutant_entry("later-password-wins", Core(LaterPasswordWins), BySeeds(35))
        .with_description("When two passwords are set concurrently, the later one is accepted instead of neither.")
        .violates("guarantee: the safer value wins"),
    mutant_entry("later-address-wins", Core(LaterAddressWins), BySeeds(225))
        .with_description("A concurrent profile edit restores a replaced email address as verified.")
        .violates("guarantee: the safer value wins"),
    mutant_entry("factor-outlives-reset", Core(FactorOutlivesReset), BySeeds(5))
        .with_description(
            "A second factor that is written concurrently with a reset of the user's factors stays valid.",
        )
        .violates("guarantee: the safer value wins"),
    mutant_entry(
        "introspector-rule-unread",
        Core(IntrospectorRuleUnread),
        InWhole(plan!("regressions/exchange-after-revocation-and-denial")),
    )
    .with_description("Introspection reports a token as active to an app that the token's user cannot access.")
    .violates("guarantee: introspection rejects a denied user's tokens"),
    mutant_entry("new-password-ends-nothing", Core(NewPasswordEndsNothing), BySeeds(35))
        .with_description(
            "Setting a new password does not revoke the user's sessions and tokens, or the link that was used.",
        )
        .violates("guarantee: a link sets a password at most once"),
    mutant_entry("session-always-persistent", Core(SessionAlwaysPersistent), ByTurmoilSeeds(5))
        .with_description("Every browser session lasts as long as one with \"Stay signed in\".")
        .violates("guarantee: sessions last 8 hours unless the user chooses otherwise"),
    mutant_entry(
        "cookie-outlives-browser",
        Core(CookieOutlivesBrowser),
        InWhole(plan!("regressions/sign-in-over-another-session")),
    )
    .with_description("The session cookie has a Max-Age even without \"Stay signed in\".")
    .violates("guarantee: closing the browser discards the session unless the user chooses otherwise"),
    mutant_entry("cookie-insecure-behind-proxy", Core(CookieInsecureBehindProxy), ByTurmoilSeeds(5))
        .with_description("Cookies lack the Secure attribute where a proxy terminates TLS.")
        .violates("guarantee: cookies are Secure under an https issuer"),
    mutant_entry(
        "help-desk-resets-factors",
        Core(HelpDeskResetsFactors),
        InWhole(plan!("regressions/help-desk-routes")),
    )
    .with_description("The admin API lets the help desk reset a user's second factors.")
    .violates("guarantee: the help desk can only view users and create links"),
    mutant_entry(
        "shown-user-unchecked",
        Core(ShownUserUnchecked),
        InWhole(plan!("regressions/two-users-share-a-browser")),
    )
    .with_description("A form acts on the user who has since signed in from another tab.")
    .violates("guarantee: a form acts only on the user whom its page shows"),
    mutant_entry(
        "link-form-uses-latest-link",
        Core(LinkFormUsesLatestLink),
        InWhole(plan!("regressions/two-users-share-a-browser")),
    )
    .with_description("The password form of a link uses the link that the browser opened last.")
    .violates("guarantee: a form acts only on the user whom its page shows"),
    mutant_entry(
        "console-deny-all-allows-all",
        Core(ConsoleDenyAllAllowsAll),
        InWhole(plan!("regressions/console-denies-all-users")),
    )
    .with_description("Denying all users access to an app in the console allows all users instead.")
    .violates("guarantee: an app's access rule is enforced"),
    mutant_entry(
        "any-passkey-is-two-factors",
        Core(AnyPasskeyIsTwoFactors),
        InWhole(plan!("regressions/passkey-beside-a-password")),
    )
    .with_description(
        "A user who has a passkey meets an app's two-factor requirement, although their password alone works.",
    )
    .violates("guarantee: an app's access rule is enforced"),
    mutant_entry("second-factor-unasked", Core(SecondFactorUnasked), BySeeds(15))
        .with_description("The second factor is never required.")
        .violates("guarantee: a link replaces only the password, not the second factor"),
    mutant_entry("consent-unasked", Core(ConsentUnasked), BySeeds(42))
        .with_description("An app that requires consent gets a code before the user has consented.")
        .violates("OpenID Connect Core, section 3.1.2.4"),
    mutant_entry("taken-back-served", Core(TakenBackServed), BySeeds(945))
        .with_description("An app can refresh its tokens after the user has revoked consent.")
        .violates("guarantee: revoking consent revokes the app's tokens"),
    mutant_entry(
        "removed-user-keeps-access",
        Core(RemovedUserKeepsAccess),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .with_description("A user who was removed from the directory or locked there keeps their sessions and tokens.")
    .violates("guarantee: a recheck revokes the access of users who left the directory"),
    mutant_entry(
        "outage-signs-out",
        Core(OutageSignsOut),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .with_description("A recheck signs out all directory users when the directory is unreachable.")
    .violates("guarantee: a directory outage signs no one out"),
    mutant_entry(
        "partial-answer-signs-out",
        Core(PartialAnswerSignsOut),
        InWhole(plan!("regressions/directory-outage-and-removal")),
    )
    .with_description("A recheck signs out missing users however many there are.")
    .violates("guarantee: a recheck stops when more than a tenth of the users are missing"),
    mutant_entry("refused-device-served", Core(RefusedDeviceServed), BySeeds(135))
        .with_description("A device gets tokens although the user denied the request.")
        .violates("RFC 8628, section 3.5"),
    mutant_entry("logout-retry-postponed", Core(LogoutRetryPostponed), BySeeds(90))
        .with_description("Every scan for pending back-channel logouts postpones their next attempt.")
        .violates("guarantee: apps receive a logout token at least once"),
    mutant_entry("visited-app-untold", Core(VisitedAppUntold), BySeeds(303))
        .with_description("A back-channel logout is marked as delivered although it was never sent.")
        .violates("OpenID Connect Back-Channel Logout, section 2.5"),
    mutant_entry("out-comes-back", Core(OutComesBack), BySeeds(3))
        .with_description("An expelled node remains a member.")
        .violates("guarantee: members reject messages from an expelled node"),
    mutant_entry("out-stays-ready", Core(OutStaysReady), BySeeds(3))
        .with_description("A node stays ready after it learns that it was expelled.")
        .violates("guarantee: an expelled node stops serving requests"),
    mutant_entry("expelled-inviter-trusted", Core(ExpelledInviterTrusted), BySeeds(8))
        .with_description("Nodes that an expelled node invited remain members.")
        .violates("guarantee: nodes invited by an expelled node lose their membership"),
    mutant_entry(
        "expulsion-forgotten",
        Core(ExpulsionForgotten),
        ByPlan(plan!("regressions/expulsion-survives-database-loss")),
    )
    .with_description("Expulsions are stored only in the database, not next to the node's identity.")
    .violates("guarantee: members reject an expelled node even after losing their database"),
    mutant_entry("lost-key-missed", Core(LostKeyMissed), BySeeds(3))
        .with_description("A member that has lost its cluster key file continues to trust all nodes.")
        .violates("guarantee: a node that loses its trust file fails closed"),
    mutant_entry("deny-loses", Core(DenyLoses), BySeeds(8))
        .with_description("Deleting a client only removes it, so a concurrent edit restores it.")
        .violates("design: deny wins"),
    mutant_entry("send-before-durable", ActiveMutant::SendBeforeDurable, BySeeds(0))
        .with_description("A write counts as durable before it is on the disk.")
        .violates("design: durability"),
    mutant_entry("lose-writes", ActiveMutant::LoseWrites, BySeeds(0))
        .with_description("The disk acknowledges some writes and loses them.")
        .violates("design: the store"),
    mutant_entry("rewind-entropy", ActiveMutant::RewindEntropy, BySeeds(131))
        .with_description("A node whose disk was replaced generates the same random numbers again.")
        .violates("design: randomness"),
    mutant_entry("pin-strangers", ActiveMutant::PinStrangers, BySeeds(0))
        .with_description("Members pin a node that was never invited.")
        .violates("guarantee: messages from unknown nodes have no effect"),
    mutant_entry("panic-in-task", ActiveMutant::PanicInTask, ByTurmoilSeeds(0))
        .with_description("A node's detached task panics, and the runtime hides the panic.")
        .violates("guarantee: a node never panics"),
    mutant_entry("digest-of-keys-alone", Core(DigestOfKeysAlone), BySeeds(3))
        .with_description("The digest covers the live keys, but not their values.")
        .violates("design: digests and scrub"),
    mutant_entry("signer-unlisted", Core(SignerUnlisted), BySeeds(0))
        .with_description("A key that becomes active disappears from the node's record.")
        .violates("design: tokens and keys"),
    mutant_entry("wrapping-key-retired-early", Core(WrappingKeyRetiredEarly), BySeeds(225))
        .with_description(
            "A replaced wrapping key is retired when its sessions have expired, although refresh tokens need it.",
        )
        .violates("guarantee: rotating the wrapping key does not invalidate credentials"),
    mutant_entry("wrapping-unannounced", Core(WrappingKeyUnannounced), BySeeds(0))
        .with_description("A fetched wrapping key is never listed in the node's record.")
        .violates("design: tokens and keys"),
    mutant_entry("versions-untold", Core(VersionsUntold), BySeeds(3))
        .with_description(
            "A node never reports which node records it has, so its peers cannot send the missing ones.",
        )
        .violates("protocol: records"),
    mutant_entry("revocation-unread", Core(RevocationUnread), BySeeds(3))
        .with_description("Revocations are ignored when a token is validated.")
        .violates("RFC 7662, section 2.2"),
    mutant_entry("marks-unverified", Core(MarksUnverified), BySeeds(68))
        .with_description(
            "A version vector entry is accepted with any mark that covers it, regardless of who signed the mark.",
        )
        .violates("design: vectors and deltas"),
    mutant_entry("stamps-unjudged", Core(StampsUnjudged), BySeeds(4278))
        .with_description("Timestamps are accepted no matter how far in the future they are.")
        .violates("design: time"),
    mutant_entry("impostor-unheard", Core(ImpostorUnheard), BySeeds(68))
        .with_description("A node does not report changes that were forged in its name.")
        .violates("guarantee: a node detects impersonation"),
    mutant_entry(
        "needless-delta-awaited",
        Core(NeedlessDeltaAwaited),
        ByPlan(plan!("regressions/deltas-that-cross")),
    )
    .with_description("A node keeps waiting for a delta that it no longer needs, and does not notify the sender.")
    .violates("protocol: deltas"),
    mutant_entry("cuts-share-a-number", Core(CutsShareANumber), ByPlan(plan!("regressions/two-deltas-of-one-view")))
        .with_description("Two deltas built from one view for different peer vectors get the same number.")
        .violates("protocol: deltas"),
    mutant_entry(
        "later-incarnation-unheard",
        Core(LaterIncarnationUnheard),
        ByPlan(plan!("regressions/restored-key-signs-again")),
    )
    .with_description(
        "The record of a previous incarnation is dropped, although it retires a key that the node is using again.",
    )
    .violates("guarantee: a restore never reactivates a retired key"),
    mutant_entry(
        "contested-redemption-omitted",
        Core(ContestedRedemptionOmitted),
        ByPlan(plan!("regressions/late-request-hides-a-redemption")),
    )
    .with_description("A reply omits a conflicting redemption that an earlier, lost reply contained.")
    .violates("guarantee: a code without PKCE is redeemed at most once"),
    mutant_entry(
        "cells-overtake-revocations",
        Core(CellsOvertakeRevocations),
        ByPlan(plan!("regressions/new-app-overtakes-its-cutoff")),
    )
    .with_description("A request with cells omits the revocations that a lost reply contained.")
    .violates("guarantee: a node that has received a revocation never accepts that credential again"),
    mutant_entry(
        "overtaken-reply-counts",
        Core(OvertakenReplyCounts),
        ByPlan(plan!("regressions/overtaken-by-a-later-message")),
    )
    .with_description(
        "Entries in a reply count as replicated once a later message arrives, although the reply is \
         still in transit.",
    )
    .violates("design: vectors and deltas"),
    mutant_entry("offline-outlives-cutoff", Core(OfflineOutlivesCutoff), BySeeds(5))
        .with_description("An app with offline_access can refresh tokens after its user was signed out everywhere.")
        .violates("guarantee: signing out everywhere revokes the tokens of all apps"),
    mutant_entry("code-unjudged", Core(CodeUnjudged), BySeeds(65))
        .with_description("A code can be redeemed after its user has signed out or been disabled.")
        .violates("guarantee: a code is valid only while its session is valid"),
    mutant_entry("sub-from-name", Core(SubFromName), BySeeds(5))
        .with_description("A user who reuses a deleted user's username also gets their sub.")
        .violates("guarantee: a reused username identifies a different user"),
    mutant_entry("other-password-opens", Core(OtherPasswordOpens), BySeeds(135))
        .with_description(
            "When two users with the same name are created concurrently, one can sign in to the other's account.",
        )
        .violates("guarantee: a password belongs to one user"),
    mutant_entry("consent-covers-more", Core(ConsentCoversMore), BySeeds(5))
        .with_description("Consent also covers scopes that the app requests later.")
        .violates("guarantee: additional scopes require new consent"),
    mutant_entry("reads-do-not-wait", Core(ReadsDoNotWait), BySeeds(5))
        .with_description("A read-only response is sent before the state that it depends on is durable.")
        .violates("guarantee: a change is not visible before it is durable"),
    mutant_entry("second-app-untold", Core(SecondAppUntold), BySeeds(75))
        .with_description("When two apps share a session, only the first receives a logout token.")
        .violates("guarantee: signing out applies to all apps"),
    mutant_entry("groups-inherited", Core(GroupsInherited), BySeeds(195))
        .with_description(
            "A group membership written concurrently with its user's deletion applies to the next user \
             with that name.",
        )
        .violates("guarantee: a reused username identifies a different user"),
    mutant_entry("old-secret-kept", Core(OldSecretKept), BySeeds(255))
        .with_description("A client's previous secret never expires.")
        .violates("guarantee: a previous client secret is valid for one hour"),
    mutant_entry("verifier-optional", Core(VerifierOptional), BySeeds(5))
        .with_description("A code is redeemed without its verifier.")
        .violates("guarantee: a stolen code cannot be redeemed"),
    mutant_entry("refresh-widens-scope", Core(RefreshWidensScope), BySeeds(65))
        .with_description("A refresh grants more scopes than the user consented to.")
        .violates("guarantee: an app gets only the scopes that it was granted"),
    mutant_entry(
        "access-token-claims-unscoped",
        Core(AccessTokenClaimsUnscoped),
        InWhole(plan!("regressions/access-token-claims")),
    )
    .with_description("Access tokens and introspection responses contain the claims of scopes that were not granted.")
    .violates("guarantee: a token contains only the claims that were granted"),
    mutant_entry(
        "exchange-own-grant",
        Core(ExchangeOwnGrant),
        InWhole(plan!("regressions/exchange-after-revocation-and-denial")),
    )
    .with_description("An exchanged token outlives the grant of the original token.")
    .violates("guarantee: revoking a grant revokes all tokens derived from it"),
    mutant_entry("unready-node-validates", Core(UnreadyNodeValidates), BySeeds(3))
        .with_description("A node validates tokens although it was expelled, is outvoted or cannot store changes.")
        .violates("guarantee: a node that knows that it is missing changes validates nothing"),
    mutant_entry("unheard-is-no", Core(UnheardIsNo), BySeeds(115))
        .with_description("A node that cannot reach any peer responds as if its data were current.")
        .violates("guarantee: a node whose data may be stale returns 503"),
    mutant_entry(
        "unknown-key-revoked",
        Core(UnknownKeyRevoked),
        ByPlan(plan!("regressions/revoked-where-the-key-is-unknown")),
    )
    .with_description("A node that lacks a token's signing key confirms its revocation without storing it.")
    .violates("guarantee: every node rejects a revoked token"),
    mutant_entry("alarm-silent", Core(AlarmSilent), ByPlan(plan!("equivocation")))
        .with_description("No alarm is raised when two nodes have equal version vectors but different digests.")
        .violates("design: digests and scrub"),
    mutant_entry("consent-outlives-cutoff", Core(ConsentOutlivesCutoff), ByPlan(plan!("revoked-consent")))
        .with_description(
            "Consent stays valid if it was given on a node that had not yet received the user's revocation.",
        )
        .violates("guarantee: revoked consent is never reinstated"),
    mutant_entry("wait-timeout-ignored", Core(WaitTimeoutIgnored), ByTurmoilSeeds(163))
        .with_description("A change that revokes access waits 200 ms for peers, regardless of the caller's timeout.")
        .violates("manual: a write waits for peers until its timeout"),
    mutant_entry("ready-while-refused", Core(ReadyWhileRefused), ByTurmoilSeeds(0))
        .with_description("A node that every peer rejects reports itself as ready.")
        .violates("manual: readiness"),
    mutant_entry(
        "undurable-view-published",
        Core(UndurableViewPublished),
        InWhole(plan!("regressions/lone-node-with-full-disk")),
    )
    .with_description(
        "After a failed write, a node serves the state of its new incarnation before any of that \
             state is durable.",
    )
    .violates("manual: a node without peers and with a full disk still validates tokens"),
    mutant_entry("exporter-unbound", Core(ExporterUnbound), InWhole(plan!("link-stolen-keys")))
        .with_description("A proof of the link secret from one session is accepted in any other session.")
        .violates("design: the replica link"),
    mutant_entry("link-ids-unread", Core(LinkIdsUnread), InWhole(plan!("link-stolen-keys")))
        .with_description("A caller on the replica link can claim node IDs other than those of the session.")
        .violates("design: the replica link"),
    mutant_entry("unproved-let-in", Core(UnprovedLetIn), InWhole(plan!("link-secret-lost")))
        .with_description("Nodes without the link secret are accepted although it is required.")
        .violates("guarantee: a stolen identity alone cannot open a replica link"),
    mutant_entry("withdrawn-secret-kept", Core(WithdrawnSecretKept), InWhole(plan!("link-secret-lost")))
        .with_description("A replica link stays open after its link secret is removed.")
        .violates("guarantee: removing a link secret closes the links that use it"),
    mutant_entry("previous-secret-refused", Core(PreviousSecretRefused), InWhole(plan!("link-secret-changes")))
        .with_description("The additional link secret that is valid during a rotation is rejected.")
        .violates("guarantee: rotating the link secret causes no downtime"),
    mutant_entry("clone-goes-on", Core(CloneGoesOn), ByPlan(plan!("cloned-node")))
        .with_description(
            "A node that is repeatedly superseded by a clone keeps starting new incarnations instead of stopping.",
        )
        .violates("design: identities"),
];

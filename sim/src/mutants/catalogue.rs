//! The catalogue of planted bugs: what each one does, the source of the rule that it breaks, and a run in which a
//! check notices it.

use symbolon_core::mutants::Mutant::*;

use super::member::Noticed::{ByPlan, BySeeds, ByTurmoilSeeds, InWhole};
use super::member::{CatalogueEntry, Directed, bug};
use crate::worlds::quick::Planted::{self, Core};

macro_rules! plan {
    ($name:literal) => {
        &Directed {
            file: concat!("scenarios/", $name, ".toml"),
            text: include_str!(concat!("../../../scenarios/", $name, ".toml")),
        }
    };
}

/// All planted bugs.
pub const CATALOGUE: &[CatalogueEntry] = &[
    bug("no-full-sync", Core(NoFullSync), BySeeds(1))
        .does("A peer below the GC floor gets the changes, but is not told what was removed.")
        .breaks("model: no full sync"),
    bug("vector-commits-early", Core(VectorCommitsEarly), BySeeds(2))
        .does("The vector of a delta is merged with its first part instead of its last.")
        .breaks("model: vector commits before the last part"),
    bug("parts-as-they-come", Core(PartsAsTheyCome), BySeeds(2))
        .does("The parts of a delta are merged one by one as they arrive, the vector with the last part.")
        .breaks("model: parts are applied as they come"),
    bug("seen-may-come-back", Core(SeenMayComeBack), BySeeds(1))
        .does("A merge asks only the cell, not the vector, which changes were seen here before.")
        .breaks("model: what was seen and is gone may come back"),
    bug("shallow-context", Core(ShallowContext), BySeeds(0))
        .does("A write keeps only the context of live values, so that a removal leaves no trace.")
        .breaks("model: context holds direct predecessors only"),
    bug("incarnation-kept", Core(IncarnationKept), BySeeds(1))
        .does("A node that boots keeps the incarnation that is on its disk.")
        .breaks("model: incarnation kept over a boot"),
    bug("users-file-reimported", Core(UsersFileReimported), BySeeds(1))
        .does("A node that lost its database imports the users file again when it reaches no peer.")
        .breaks("promise: the users file undoes no deletion or password change"),
    bug("lost-database-unmarked", Core(LostDatabaseUnmarked), BySeeds(1))
        .does("A node treats a lost or damaged database as a new one, and serves with it.")
        .breaks("promise: a lost database is unconfirmed"),
    bug("restored-database-unmarked", Core(RestoredDatabaseUnmarked), BySeeds(2))
        .does("A restored node serves the state of its backup while its peers are down.")
        .breaks("promise: a restored database is unconfirmed"),
    bug("marked-peer-confirms", Core(MarkedPeerConfirms), BySeeds(1))
        .does("Two nodes with unconfirmed databases confirm each other.")
        .breaks("promise: only an unmarked peer confirms a database"),
    bug("accept-keeps-keys", Core(AcceptKeepsKeys), BySeeds(57))
        .does("Accepting a database leaves its signing keys and wrapping keys valid.")
        .breaks("promise: a restore revives no withdrawn key"),
    bug("former-incarnation-acknowledges", Core(FormerIncarnationAcknowledges), BySeeds(2))
        .does("Acknowledgements of a former incarnation of a peer count for the present one.")
        .breaks(
            "model: fold on acknowledgements older than the retirement (acknowledgements of incarnations, \
             since nothing folds yet)",
        ),
    bug("tombstones-dropped-early", Core(TombstonesDroppedEarly), BySeeds(0))
        .does("Empty cells are dropped before the peers have acknowledged them, and the GC floor does not rise.")
        .breaks("model: fold without agreement (removals, since nothing folds yet)"),
    bug("sender-vector-ignored", Core(SenderVectorIgnored), BySeeds(5))
        .does("A merge asks only the sender's cell, not the sender's vector, which changes the sender had seen.")
        .breaks("model: merge ignores the sender's vector and folds"),
    bug("moving-view", Core(MovingView), BySeeds(0))
        .does("The parts of a delta are read from a store that changes meanwhile.")
        .breaks("model: parts read from a moving view"),
    bug("vector-read-late", Core(VectorReadLate), BySeeds(0))
        .does("The vector of a delta is read only when a part is sent.")
        .breaks("model: vector read later than the parts"),
    bug("full-sync-deletes-by-absence", Core(FullSyncDeletesByAbsence), BySeeds(0))
        .does("A full sync deletes everything that the sender does not hold, even what the sender never saw.")
        .breaks("design: deletes cannot come back"),
    bug("floor-lost", Core(FloorLost), BySeeds(1))
        .does("Dropping a removed cell does not raise the GC floor.")
        .breaks("design: the floor"),
    bug("tombstones-kept", Core(TombstonesKept), BySeeds(3))
        .does("Removed cells are never dropped.")
        .breaks("design: deletes cannot come back; promise: bounded state"),
    bug("order-of-arrival", Core(OrderOfArrival), BySeeds(1))
        .does("Of concurrent writes only the one that arrives last is kept.")
        .breaks("promise: merge order"),
    bug("last-writer-wins", Core(LastWriterWins), BySeeds(1))
        .does("Of concurrent writes only the one with the latest timestamp is kept.")
        .breaks("promise: last writer wins by wall clock"),
    bug("counter-from-cells", Core(CounterFromCells), BySeeds(3))
        .does("The next dot is counted from the cells instead of the vector, so that a dropped dot is used again.")
        .breaks("promise: dot reuse"),
    bug("clock-step-back-undetected", Core(ClockStepBackUndetected), BySeeds(8))
        .does("A node detects only forward steps of its wall clock.")
        .breaks("design: time"),
    bug("clock-not-hybrid", Core(ClockNotHybrid), BySeeds(1))
        .does("Timestamps of other nodes do not advance the hybrid clock.")
        .breaks("design: time"),
    bug("digest-keeps-the-dead", Core(DigestKeepsTheDead), BySeeds(0))
        .does("Values that were replaced stay in the digest.")
        .breaks("design: digests and scrub"),
    bug("your-incarnation-ignored", Core(YourIncarnationIgnored), BySeeds(134))
        .does("A node accepts data that was meant for its former incarnation.")
        .breaks("protocol: incarnations"),
    bug("presumed-is-said", Core(PresumedIsSaid), BySeeds(0))
        .does("Changes that a peer is presumed to hold count as acknowledged by the peer.")
        .breaks("design: vectors and deltas"),
    bug("older-record-wins", Core(OlderRecordWins), BySeeds(0))
        .does("Of two records of a node the one that arrives last is kept, even if it is older.")
        .breaks("design: signed records"),
    bug("heartbeat-never", Core(HeartbeatNever), BySeeds(3))
        .does("A peer that seems equal is never asked again.")
        .breaks("design: gossip"),
    bug("never-skips", Core(NeverSkips), BySeeds(7))
        .does("A peer that is known to be equal is still asked in every interval.")
        .breaks("design: gossip"),
    bug("backoff-without-end", Core(BackoffWithoutEnd), BySeeds(33))
        .does("A peer that failed three times is left alone for an hour.")
        .breaks("design: gossip"),
    bug("caller-forgotten", Core(CallerForgotten), BySeeds(0))
        .does("A caller gets no answer if the peers that were asked for a missing key or client do not have it.")
        .breaks("design: the one machine"),
    bug("part-counts-as-answer", Core(PartCountsAsAnswer), ByPlan(plan!("regressions/a-part-is-no-answer")))
        .does("A peer that has told a part of its changes counts as one that knows no more.")
        .breaks("design: the one machine"),
    bug("signature-unchecked", Core(SignatureUnchecked), BySeeds(1))
        .does("A frame is opened without a check of its signature.")
        .breaks("RFC 5652, section 5.6"),
    bug("nonces-forgotten", Core(NoncesForgotten), BySeeds(2))
        .does("A frame is accepted each time that it arrives.")
        .breaks("design: envelope"),
    bug("replay-window-off-by-one", Core(ReplayWindowOffByOne), BySeeds(7))
        .does("A frame from the very edge of the replay window is accepted.")
        .breaks("promise: replay window off by one"),
    bug("packet-in-clear", Core(PacketInClear), BySeeds(208))
        .does("The packet in a frame is not encrypted.")
        .breaks("RFC 5083"),
    bug("secret-in-row", Core(SecretInRow), BySeeds(10))
        .does("Private keys are written to the disk in clear text.")
        .breaks("promise: private keys occur nowhere"),
    bug("kid-reused", Core(KidReused), BySeeds(8))
        .does("A key rotation uses a retired key again.")
        .breaks("promise: kid never reused"),
    bug("key-forgotten-early", Core(KeyForgottenEarly), BySeeds(3))
        .does("A retired key is dropped at once, before its last token expires.")
        .breaks("design: tokens and keys"),
    bug("sign-before-publish", Core(SignBeforePublish), BySeeds(1))
        .does("A new key signs before caches have had time to fetch it.")
        .breaks("design: tokens and keys"),
    bug("retired-key-revived", Core(RetiredKeyRevived), ByPlan(plan!("regressions/restored-disk-with-retired-key")))
        .does("The keys on a restored disk sign again, even if they were retired since.")
        .breaks("promise: a restored disk revives no retired key"),
    bug("skew-forgotten", Core(SkewForgotten), BySeeds(21))
        .does("A token is refused if the clock of its issuer runs ahead.")
        .breaks("RFC 7519, section 4.1.5"),
    bug("expiry-with-leeway", Core(ExpiryWithLeeway), BySeeds(9))
        .does("An expired token stays valid for as long as clocks may differ.")
        .breaks("RFC 7519, section 4.1.4"),
    bug("alg-none-accepted", Core(AlgNoneAccepted), BySeeds(0))
        .does("A token with the algorithm `none` needs no signature.")
        .breaks("RFC 8725, section 3.2"),
    bug("issuer-unchecked", Core(IssuerUnchecked), BySeeds(0))
        .does("A token of another issuer is accepted.")
        .breaks("RFC 9068, section 4"),
    bug("revocation-purged-early", Core(RevocationPurgedEarly), BySeeds(14))
        .does("Revocations are dropped an epoch before the revoked tokens have expired.")
        .breaks("design: expiring sets"),
    bug("revocation-not-stored", Core(RevocationNotStored), BySeeds(10))
        .does("Revocations are not written to the disk.")
        .breaks("design: expiring sets"),
    bug("trail-forgotten", Core(TrailForgotten), BySeeds(0))
        .does("A change leaves no line in the audit trail.")
        .breaks("promise: each change can be traced to who made it"),
    bug("deleted-client-kept", Core(DeletedClientKept), BySeeds(16))
        .does("Tokens of a deleted client stay good.")
        .breaks("promise: a deleted client can do nothing"),
    bug("answers-behind", Core(AnswersBehind), BySeeds(64))
        .does("A node that has just begun judges tokens and sessions before it has heard what ended them.")
        .breaks("promise: a node that may lack the news never says yes or no"),
    bug("strangers-told", Core(StrangersTold), BySeeds(3))
        .does("Introspection tells any client about any token.")
        .breaks("RFC 7662, section 4"),
    bug("cutoff-unread", Core(CutoffUnread), BySeeds(14))
        .does("Sessions stay open when all sessions of their user are ended.")
        .breaks("promise: a user who is logged out everywhere is logged out"),
    bug("ended-session-served", Core(EndedSessionServed), BySeeds(4))
        .does("Apps get codes by a session that was ended.")
        .breaks("promise: a browser that was signed out gets nothing more"),
    bug("disabled-user-served", Core(DisabledUserServed), BySeeds(145))
        .does("A disabled user can sign in.")
        .breaks("promise: a disabled user is shut out"),
    bug("stolen-code-served", Core(StolenCodeServed), BySeeds(23))
        .does("Tokens stay good when the code that they came from is used twice.")
        .breaks("RFC 6749, section 4.1.2"),
    bug("strict-code-hasty", Core(StrictCodeHasty), BySeeds(153))
        .does("Strict codes give tokens before most nodes know of their use.")
        .breaks("promise: a strict code gives tokens once, or not at all"),
    bug("spent-code-granted", Core(SpentCodeGranted), BySeeds(73))
        .does("The issuing node grants a code to every redemption that claims it.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("unknown-code-granted", Core(UnknownCodeGranted), BySeeds(13))
        .does("A restarted node grants the codes that it no longer remembers.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("unreachable-issuer-grants", Core(UnreachableIssuerGrants), BySeeds(53))
        .does("A node redeems a code although its issuing node did not answer.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("issuer-skips-claim", Core(IssuerSkipsClaim), BySeeds(13))
        .does("The issuing node redeems its own codes without consulting its open codes.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("sent-counts-as-held", Core(SentCountsAsHeld), BySeeds(73))
        .does("A peer counts toward a majority as soon as a reply with the redemption is sent to it.")
        .breaks("guarantee: a code without PKCE is redeemed at most once"),
    bug("repeated-claim-rejected", Core(RepeatedClaimRejected), ByPlan(plan!("regressions/lost-claim-answer")))
        .does("A claim that is repeated after a lost answer counts as a second redemption.")
        .breaks("guarantee: a valid code is not rejected as invalid"),
    bug("arbiter-capability-ignored", Core(ArbiterCapabilityIgnored), BySeeds(433))
        .does("A node arbitrates its own codes although an older member cannot open them.")
        .breaks("guarantee: a valid code is not rejected as invalid"),
    bug("two-nodes-use-majority", Core(TwoNodesUseMajority), BySeeds(33))
        .does("In a cluster of two, codes without PKCE need both nodes.")
        .breaks("guarantee: a node without a majority redeems the codes that it issues"),
    bug("minority-uses-majority", Core(MinorityUsesMajority), BySeeds(53))
        .does("A node that has lost most peers still issues codes that need a majority.")
        .breaks("guarantee: a node without a majority redeems the codes that it issues"),
    bug("refreshed-after-logout", Core(RefreshedAfterLogout), BySeeds(46))
        .does("An app gets fresh tokens after the person signed out.")
        .breaks("promise: signing out ends what apps may do"),
    bug("refresh-never-spent", Core(RefreshNeverSpent), BySeeds(86))
        .does("A refresh token that is good once is good for ever.")
        .breaks("RFC 9700, section 4.14.2"),
    bug("retry-is-theft", Core(RetryIsTheft), BySeeds(2095))
        .does("An app that repeats a request whose answer was lost, or came late, is taken for a thief.")
        .breaks("promise: a lost answer signs nobody out"),
    bug("app-rule-unread", Core(AppRuleUnread), BySeeds(55))
        .does("An app is open to everybody, whatever its rule says.")
        .breaks("promise: an app is for those whom its rule names"),
    bug("app-denial-unread", Core(AppDenialUnread), BySeeds(72))
        .does("Somebody who was kept out of an app gets in.")
        .breaks("promise: whoever is kept out of an app stays out"),
    bug("link-without-cutoffs", Core(LinkWithoutCutoffs), ByPlan(plan!("reset-by-mail")))
        .does("A link does not say what had ended before it was made, so that it counts as ended, too.")
        .breaks("promise: whoever holds a good link gets in at any node"),
    bug("link-maker-unjudged", Core(LinkMakerUnjudged), ByPlan(plan!("reset-by-mail")))
        .does("A link goes on to open when whoever made it is no administrator any more.")
        .breaks("promise: a link is worth what its maker is"),
    bug("link-outlives-maker-cutoff", Core(LinkOutlivesMakerCutoff), BySeeds(55))
        .does("A link works again when its creator is re-enabled, and survives the revocation of their sessions.")
        .breaks("promise: re-enabling a user revives nothing"),
    bug("link-outlives-role", Core(LinkOutlivesRole), BySeeds(35))
        .does("A link works again when its creator regains their role.")
        .breaks("promise: a link ends with its creator's role"),
    bug("link-outlives-address", Core(LinkOutlivesAddress), BySeeds(55))
        .does("A mailed link still works after the address was changed.")
        .breaks("promise: a mailed link ends with its address"),
    bug("mailed-link-opens-admin", Core(MailedLinkOpensAdministrator), BySeeds(15))
        .does("A mailed link still works after its user has become an administrator.")
        .breaks("promise: no mail opens an administrator's account"),
    bug("link-session-served", Core(LinkSessionServed), BySeeds(445))
        .does("A link and a second factor open a full session without using up the link.")
        .breaks("promise: a link works once"),
    bug("new-address-stays-verified", Core(NewAddressStaysVerified), BySeeds(115))
        .does("A changed email address inherits the verification of the former one.")
        .breaks("promise: reset links go only to a verified address"),
    bug("later-password-wins", Core(LaterPasswordWins), BySeeds(35))
        .does("Of two concurrent passwords, the later one works.")
        .breaks("promise: the safer value wins"),
    bug("later-address-wins", Core(LaterAddressWins), BySeeds(55))
        .does("A concurrent edit of a profile brings back a replaced address as verified.")
        .breaks("promise: the safer value wins"),
    bug("factor-outlives-reset", Core(FactorOutlivesReset), BySeeds(65))
        .does("A factor that is written concurrently with a reset stays valid.")
        .breaks("promise: the safer value wins"),
    bug("introspector-rule-unread", Core(IntrospectorRuleUnread), BySeeds(45))
        .does("An app finds a token active although its user may not use that app.")
        .breaks("promise: introspection accepts no token of a denied user"),
    bug("new-password-ends-nothing", Core(NewPasswordEndsNothing), BySeeds(31))
        .does("Whatever a person had open stays open when they set another password, the link for it included.")
        .breaks("promise: a link that set a password sets none again"),
    bug("session-always-persistent", Core(SessionAlwaysPersistent), ByTurmoilSeeds(5))
        .does("Every browser session lasts as long as one with \"Stay signed in\".")
        .breaks("promise: sessions last 8 hours unless the user chooses otherwise"),
    bug("cookie-insecure-behind-proxy", Core(CookieInsecureBehindProxy), ByTurmoilSeeds(5))
        .does("Cookies lack the Secure attribute where a proxy terminates TLS.")
        .breaks("promise: cookies are Secure under an https issuer"),
    bug("help-desk-resets-factors", Core(HelpDeskResetsFactors), ByTurmoilSeeds(5))
        .does("The admin API lets the help desk reset a user's second factors.")
        .breaks("promise: the help desk only reads users and makes links"),
    bug("console-deny-all-allows-all", Core(ConsoleDenyAllAllowsAll), ByTurmoilSeeds(35))
        .does("Closing an app to all users in the console opens it to all users.")
        .breaks("promise: an app's access rule is enforced"),
    bug("second-factor-unasked", Core(SecondFactorUnasked), BySeeds(65))
        .does("Nobody has to show their second factor.")
        .breaks("promise: a link stands for the password alone"),
    bug("consent-unasked", Core(ConsentUnasked), BySeeds(42))
        .does("An app that has to ask gets a code before the person allowed it.")
        .breaks("OpenID Connect Core, section 3.1.2.4"),
    bug("taken-back-served", Core(TakenBackServed), BySeeds(941))
        .does("An app gets fresh tokens after the person took back what it may.")
        .breaks("promise: removing an app ends what it has"),
    bug("refused-device-served", Core(RefusedDeviceServed), BySeeds(109))
        .does("A device gets tokens that the person refused.")
        .breaks("RFC 8628, section 3.5"),
    bug("logout-retry-postponed", Core(LogoutRetryPostponed), BySeeds(4))
        .does("Every scan for pending back-channel logouts postpones their next attempt.")
        .breaks("promise: apps receive a logout token at least once"),
    bug("visited-app-untold", Core(VisitedAppUntold), BySeeds(303))
        .does("An app counts as told that a session is over, and nobody told it.")
        .breaks("OpenID Connect Back-Channel Logout, section 2.5"),
    bug("out-comes-back", Core(OutComesBack), BySeeds(3))
        .does("A node that was put out goes on as a member.")
        .breaks("promise: whoever is out is heard by nobody"),
    bug("out-stays-ready", Core(OutStaysReady), BySeeds(3))
        .does("A node that knows that it was put out stays ready.")
        .breaks("promise: whoever is out sends its callers away"),
    bug("expelled-inviter-trusted", Core(ExpelledInviterTrusted), BySeeds(8))
        .does("Nodes that an expelled node invited remain members.")
        .breaks("promise: nodes invited by an expelled node lose their membership"),
    bug("expulsion-forgotten", Core(ExpulsionForgotten), ByPlan(plan!("regressions/put-out-and-forgotten")))
        .does("Only the database remembers who was put out, not what lies beside the identity.")
        .breaks("promise: whoever is out is heard by nobody, whatever a member lost"),
    bug("lost-key-missed", Core(LostKeyMissed), BySeeds(3))
        .does("A member that lost the file of the cluster key trusts everybody as before.")
        .breaks("promise: a lost file of trust never means yes"),
    bug("deny-loses", Core(DenyLoses), BySeeds(2))
        .does("Deleting a client only removes it, so that a concurrent edit brings it back.")
        .breaks("design: deny wins"),
    bug("send-before-durable", Planted::SendBeforeDurable, BySeeds(0))
        .does("A write counts as durable before it is on the disk.")
        .breaks("design: durability is a correspondence"),
    bug("lose-writes", Planted::LoseWrites, BySeeds(0))
        .does("The disk acknowledges some writes and loses them.")
        .breaks("design: the store"),
    bug("rewind-entropy", Planted::RewindEntropy, BySeeds(56))
        .does("A node with an exchanged disk draws the same random numbers again.")
        .breaks("design: randomness"),
    bug("pin-strangers", Planted::PinStrangers, BySeeds(0))
        .does("Members pin a node that nobody invited.")
        .breaks("promise: an outsider's bytes change nothing"),
    bug("panic-in-task", Planted::PanicInTask, ByTurmoilSeeds(0))
        .does("A detached task of a node panics, which the runtime hides.")
        .breaks("guarantee: a node never panics"),
    bug("digest-of-keys-alone", Core(DigestOfKeysAlone), BySeeds(3))
        .does("The digest covers which keys are live, not what they hold.")
        .breaks("design: digests and scrub"),
    bug("signer-unlisted", Core(SignerUnlisted), BySeeds(0))
        .does("A key that becomes active disappears from the node's record.")
        .breaks("design: tokens and keys"),
    bug("wrapping-key-retired-early", Core(WrappingKeyRetiredEarly), BySeeds(165))
        .does("A replaced wrapping key is retired when its sessions have expired, although refresh tokens need it.")
        .breaks("promise: rotating the wrapping key invalidates no credential"),
    bug("wrapping-unannounced", Core(WrappingKeyUnannounced), BySeeds(0))
        .does("A wrapping key that was fetched is never named in the node's record.")
        .breaks("design: tokens and keys"),
    bug("versions-untold", Core(VersionsUntold), BySeeds(2))
        .does("A node never tells its peers which records it holds, so that they cannot send the missing ones.")
        .breaks("protocol: records"),
    bug("revocation-unread", Core(RevocationUnread), BySeeds(3))
        .does("The revocations are ignored when a token is checked.")
        .breaks("RFC 7662, section 2.2"),
    bug("marks-unverified", Core(MarksUnverified), BySeeds(57))
        .does("A vector entry is accepted with any mark that reaches as far, whoever signed the mark.")
        .breaks("design: vectors and deltas"),
    bug("stamps-unjudged", Core(StampsUnjudged), BySeeds(57))
        .does("Timestamps count, however far in the future they lie.")
        .breaks("design: time"),
    bug("impostor-unheard", Core(ImpostorUnheard), BySeeds(57))
        .does("A node says nothing when peers hold changes in its name that it never made.")
        .breaks("promise: a node notices when somebody else speaks in its name"),
    bug("needless-delta-awaited", Core(NeedlessDeltaAwaited), ByPlan(plan!("regressions/deltas-that-cross")))
        .does("A node goes on waiting for a delta that it no longer needs, and does not tell the sender.")
        .breaks("protocol: deltas"),
    bug("cuts-share-a-number", Core(CutsShareANumber), ByPlan(plan!("regressions/two-cuts-of-one-number")))
        .does("Two deltas from one view for different vectors of a peer get the same number.")
        .breaks("protocol: deltas"),
    bug(
        "later-incarnation-unheard",
        Core(LaterIncarnationUnheard),
        ByPlan(plan!("regressions/restored-key-signs-again")),
    )
    .does(
        "The record of a former incarnation is dropped although it says that a key is retired which its \
             node uses again.",
    )
    .breaks("promise: a restored disk revives no retired key"),
    bug(
        "overtaken-reply-counts",
        Core(OvertakenReplyCounts),
        ByPlan(plan!("regressions/overtaken-by-a-later-message")),
    )
    .does(
        "Entries in a reply count as held by the peer when a later message has arrived, though the reply \
             is still on its way.",
    )
    .breaks("design: vectors and deltas"),
    bug("offline-outlives-cutoff", Core(OfflineOutlivesCutoff), BySeeds(5))
        .does("An app with offline_access refreshes after its person was signed out everywhere.")
        .breaks("promise: signing out everywhere ends all apps"),
    bug("code-unjudged", Core(CodeUnjudged), BySeeds(5))
        .does("A code gives tokens after its person has signed out or was disabled.")
        .breaks("promise: a code ends with its sign-in"),
    bug("sub-from-name", Core(SubFromName), BySeeds(15))
        .does("A person who gets the login name of a deleted one gets their sub, too.")
        .breaks("promise: a login name that is given again is another person"),
    bug("other-password-opens", Core(OtherPasswordOpens), BySeeds(35))
        .does("Of two people who got one name at once, one opens the account of the other.")
        .breaks("promise: a password belongs to one person"),
    bug("consent-covers-more", Core(ConsentCoversMore), BySeeds(5))
        .does("A consent covers whatever its app asks for later.")
        .breaks("promise: people are asked when an app wants more"),
    bug("reads-do-not-wait", Core(ReadsDoNotWait), BySeeds(5))
        .does("An answer without changes leaves before the state that it rests on is durable.")
        .breaks("promise: nobody hears of a change before it is on the disk"),
    bug("second-app-untold", Core(SecondAppUntold), BySeeds(65))
        .does("Of two apps in one session only the first hears that the person signed out.")
        .breaks("promise: one sign-out for all apps"),
    bug("groups-inherited", Core(GroupsInherited), BySeeds(35))
        .does("A membership that was written while its person was deleted counts for the next one of that name.")
        .breaks("promise: a login name that is given again is another person"),
    bug("old-secret-kept", Core(OldSecretKept), BySeeds(95))
        .does("The former secret of a client is good for ever.")
        .breaks("promise: a former secret is good for an hour"),
    bug("verifier-optional", Core(VerifierOptional), BySeeds(5))
        .does("A code is redeemed without its verifier.")
        .breaks("promise: a stolen code is worth nothing"),
    bug("refresh-widens-scope", Core(RefreshWidensScope), BySeeds(65))
        .does("A refresh gives more scopes than the person allowed.")
        .breaks("promise: an app gets no more than it was given"),
    bug("exchange-own-grant", Core(ExchangeOwnGrant), BySeeds(125))
        .does("A token from an exchange outlives the grant of the first token.")
        .breaks("promise: the end of a grant ends all that came of it"),
    bug("unheard-is-no", Core(UnheardIsNo), BySeeds(95))
        .does("A node that reaches no peer answers as if no peer knew more.")
        .breaks("promise: a node that may lack news says 503"),
    bug(
        "unknown-key-revoked",
        Core(UnknownKeyRevoked),
        ByPlan(plan!("regressions/revoked-where-the-key-is-unknown")),
    )
    .does("A node that does not know the key of a token says that it is revoked, and writes nothing.")
    .breaks("promise: a revoked token is good nowhere"),
    bug("alarm-silent", Core(AlarmSilent), ByPlan(plan!("two-tongues")))
        .does("Equal vectors with unequal digests raise no alarm.")
        .breaks("design: digests and scrub"),
    bug("consent-outlives-cutoff", Core(ConsentOutlivesCutoff), ByPlan(plan!("taken-back")))
        .does("A consent that was given where nobody had heard that the person took it back counts afterwards.")
        .breaks("promise: an old consent does not come back"),
    bug("wait-timeout-ignored", Core(WaitTimeoutIgnored), ByTurmoilSeeds(1))
        .does("A change that revokes access waits for peers for 200 ms, whatever timeout the caller gives.")
        .breaks("manual: a write waits for peers until its timeout"),
    bug("ready-while-refused", Core(ReadyWhileRefused), ByTurmoilSeeds(0))
        .does("A node that every peer refuses reports itself as ready.")
        .breaks("manual: readiness"),
    bug("undurable-view-published", Core(UndurableViewPublished), ByTurmoilSeeds(0))
        .does("After a failed write, a node answers from its next replica before that has written anything.")
        .breaks("manual: a node with a full disk still validates tokens"),
    bug("exporter-unbound", Core(ExporterUnbound), InWhole(plan!("link-stolen-keys")))
        .does("What proves the secret of the link in one session proves it in any other.")
        .breaks("design: the replica link"),
    bug("link-ids-unread", Core(LinkIdsUnread), InWhole(plan!("link-stolen-keys")))
        .does("A caller of the link may say other ids than those of the session.")
        .breaks("design: the replica link"),
    bug("unproved-let-in", Core(UnprovedLetIn), InWhole(plan!("link-secret-lost")))
        .does("Nodes that show no secret are taken where it is required.")
        .breaks("promise: a stolen identity alone opens no link"),
    bug("withdrawn-secret-kept", Core(WithdrawnSecretKept), InWhole(plan!("link-secret-lost")))
        .does("A link stays open when the secret that opened it counts no more.")
        .breaks("promise: a link ends with the secret that opened it"),
    bug("previous-secret-refused", Core(PreviousSecretRefused), InWhole(plan!("link-secret-changes")))
        .does("The secret that counts beside the current one is refused.")
        .breaks("promise: the secret changes without a pause"),
    bug("clone-goes-on", Core(CloneGoesOn), ByPlan(plan!("cloned-node")))
        .does("A node that is superseded begins a new incarnation each time, and never stops.")
        .breaks("design: identities"),
];

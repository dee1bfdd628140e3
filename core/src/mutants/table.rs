//! Declares each mutant of the product. The core expands this table to [`Mutant`], and the simulator to its catalog.
//!
//! An entry has the bug's effect, its variant, its name on the command line, the run that detects it (the simulator's
//! `DetectionMethod`, with a seed or a plan in `scenarios/`), and the rule that it violates.

mutant_table! {
    rules {
        AVAILABILITY_RULE = "guarantee: a node serves exactly when it does not know that it is missing changes";
        REVOCATION_RULE = "guarantee: an event revokes exactly the documented credentials, permanently";
        DURABILITY_RULE = "guarantee: an edit is undone only by a change that saw it, or by a stricter concurrent one";
        AUTHORITY_RULE = "guarantee: no sequence of requests gives a caller more authority than it was granted";
        SIGN_IN_RULE = "manual: a session has only the factors and the freshness that its user proved";
        WHY_COMMAND_RULE = "manual: `symbolon why` agrees with a sign-in";
        MAIL_RETRY_RULE = "manual: a node retries an email after a temporary failure";
    }

    // The tests in `core/tests/` detect these, so they are not in the catalog.
    unlisted {
        FormerWrappingKept,
        MembersExpel,
        StrangersInvite,
        LastWordUnsaid,
        /// The merged cells are kept, but the version vector does not rise. Used for single merges, together with
        /// [`Mutant::PartsAsTheyCome`].
        VectorHeldBack,
        PresumedIsNotAsked,
        GroupsToldToAll,
        GroupsUnfiltered,
        DirectoryTakesAll,
        FormerMembersReturn,
        EndedSessionReturns,
        /// A cutoff without a mark is not made permanent for tokens and consents.
        OnlyAppPasswordsSwept,
    }

    // The dotted store.
    /// A peer that missed purged tombstones gets no full sync, so it receives changes but not removals.
    NoFullSync "no-full-sync" BySeeds(1), "model: a peer that missed purged tombstones needs a full sync";
    /// A full sync deletes everything that the sender does not have, even changes that it never saw.
    FullSyncDeletesByAbsence "full-sync-deletes-by-absence" BySeeds(0), "design: deleted data never reappears";
    /// A merge uses only the cell, not the version vector, to determine which changes were already seen.
    SeenMayComeBack "seen-may-come-back" BySeeds(2), "model: removed changes never reappear";
    /// A merge uses only the sender's cell, not its version vector, to determine what the sender had seen.
    SenderVectorIgnored "sender-vector-ignored" BySeeds(4),
        "model: a merge takes the sender's version vector into account";
    /// A write keeps only the context of live values, so that a removal leaves no trace.
    ShallowContext "shallow-context" BySeeds(0),
        "model: a cell's context covers all earlier changes, not only direct predecessors";
    /// Only the concurrent write that arrives last is kept.
    OrderOfArrival "order-of-arrival" BySeeds(1), "guarantee: merge order does not affect the result";
    /// Only the concurrent write with the latest timestamp is kept.
    LastWriterWins "last-writer-wins" BySeeds(1), "guarantee: the wall clock does not decide between concurrent writes";
    /// The next dot is derived from the cells instead of the version vector, so a dropped dot is reused.
    CounterFromCells "counter-from-cells" BySeeds(1), "guarantee: a dot is never reused";
    /// Timestamps of other nodes do not advance the hybrid clock.
    ClockNotHybrid "clock-not-hybrid" BySeeds(10), "design: time";
    /// Dropping a tombstone does not raise the garbage collection floor.
    FloorLost "floor-lost" BySeeds(2), "design: the garbage collection floor";
    /// Tombstones are dropped before the peers have acknowledged them, and the garbage collection floor does not rise.
    TombstonesDroppedEarly "tombstones-dropped-early" BySeeds(0),
        "model: a tombstone is kept until the peers acknowledge it or the floor covers it";
    /// Tombstones are never dropped.
    TombstonesKept "tombstones-kept" BySeeds(16), "design: deleted data never reappears; guarantee: bounded state";
    /// Values that were replaced stay in the digest.
    DigestKeepsTheDead "digest-keeps-the-dead" BySeeds(0), "design: digests and scrub";
    /// The digest covers the live keys, but not their values.
    DigestOfKeysAlone "digest-of-keys-alone" BySeeds(4), "design: digests and scrub";

    // LDAP.
    /// An open LDAP connection keeps its access after its credentials are revoked.
    LdapBindingUnchecked "ldap-binding-unchecked" InTurmoil("regressions/ldap-access"),
        "guarantee: signing a user out ends their LDAP connections on every node";
    /// A user binds to an app whose access rule does not admit them.
    LdapBindSkipsRule "ldap-bind-skips-rule" InTurmoil("regressions/ldap-access"),
        "guarantee: every way to reach an app passes its access rule";
    /// A user who has a second factor binds with their account password.
    LdapBindSkipsSecondFactor "ldap-bind-skips-factor" InTurmoil("regressions/ldap-access"),
        "guarantee: a password alone never signs in a user who has a second factor";
    /// A connection keeps its previous identity after a failed bind.
    LdapFailedBindKeepsIdentity "ldap-keeps-identity" InTurmoil("regressions/ldap-access"),
        "guarantee: a failed LDAP bind leaves the connection anonymous";
    /// Failed LDAP binds are not rate limited.
    LdapGuessesUnlimited "ldap-guesses-unlimited" InTurmoil("regressions/ldap-access"),
        "manual: a node allows ten failed binds for each user";
    /// An LDAP app lists users whom its access rule does not admit.
    LdapListsAllUsers "ldap-lists-all-users" InTurmoil("regressions/ldap-access"),
        "guarantee: an LDAP app sees only its own users";
    /// A connection that is bound as a user reads the entries of other users.
    LdapUserReadsAll "ldap-user-reads-all" InTurmoil("regressions/ldap-access"),
        "guarantee: only an app's bind account searches its users";

    // The explanation of access.
    /// `symbolon why` answers yes for a user who is denied access to the app.
    WhyIgnoresDenial "why-ignores-denial" BySeeds(1), WHY_COMMAND_RULE;
    /// `symbolon why` answers yes for a user who lacks a SAML app's NameID.
    WhyIgnoresProtocol "why-ignores-protocol" ByTurmoilSeeds(39), WHY_COMMAND_RULE;

    // Edits and authority.
    /// The latest of two concurrent edits replaces the whole object.
    LatestEditWins "latest-edit-wins" BySeeds(1219), DURABILITY_RULE;
    /// A deleted object or membership returns after a concurrent write.
    DeletionLosesMerge "deletion-loses-merge" BySeeds(379), DURABILITY_RULE;
    /// Unchanged files reverse a protective change.
    ApplyReversesProtection "apply-reverses-protection" BySeeds(79), DURABILITY_RULE;
    /// Unchanged files restore a membership that an administrator removed.
    ApplyRestoresMembership "apply-restores-membership" BySeeds(499), DURABILITY_RULE;
    /// A token without grants changes the ownership records of administrators.
    OwnershipUnguarded "ownership-unguarded" BySeeds(19), AUTHORITY_RULE;
    /// A completed offboarding stays scheduled, and disables the user again after they are enabled.
    OffboardingKeepsSchedule "offboarding-keeps-schedule" ByTurmoilSeeds(834), DURABILITY_RULE;
    /// A request commits after its caller was disabled or demoted.
    SessionNotRechecked "session-not-rechecked" BySeeds(1819), AUTHORITY_RULE;
    /// A password that the help desk chose carries a role that its user gains automatically.
    LesserCredentialGainsRole "lesser-credential-gains-role" BySeeds(859), AUTHORITY_RULE;

    // Revocation.
    /// A session from a partitioned node outlives the cutoff that revokes it.
    CutoffExpiresDuringPartition "cutoff-expires-during-partition" BySeeds(118_479), REVOCATION_RULE;
    /// Revoking all sessions writes only cutoffs, and no permanent marks.
    ClusterRevocationExpires "cluster-revocation-expires" BySeeds(7), REVOCATION_RULE;
    /// Consents become valid again when a cutoff expires.
    ConsentRevocationExpires "consent-revocation-expires" BySeeds(8106), REVOCATION_RULE;
    /// Revoking an app's access misses an app password on an isolated node.
    AccessRevocationExpires "access-revocation-expires" BySeeds(1_359), REVOCATION_RULE;
    /// App passwords work without a recent sign-in at the provider.
    AppPasswordOutlivesProvider "app-password-outlives-provider" BySeeds(541), REVOCATION_RULE;
    /// An app's tokens survive the revocation of their MCP server.
    FixedMcpClientOutlivesRevocation "fixed-mcp-client-outlives-revocation" BySeeds(552), REVOCATION_RULE;
    /// An app receives a scope that its MCP server has removed.
    FixedMcpClientKeepsScope "fixed-mcp-client-keeps-scope" BySeeds(41), REVOCATION_RULE;
    /// A deleted user's token registers an app.
    RegistrationIgnoresUser "registration-ignores-user" BySeeds(62), REVOCATION_RULE;
    /// A revoked refresh token ends its session.
    RevokedRefreshTokenSignsOut "revoked-refresh-token-signs-out" BySeeds(1326), REVOCATION_RULE;
    /// A revoked site cookie ends its session.
    RevokedSiteCookieSignsOut "revoked-site-cookie-signs-out" BySeeds(181), REVOCATION_RULE;
    /// LDAP lists users whose directory account has ended.
    LdapListsEndedAccounts "ldap-lists-ended-accounts" ByTurmoilSeeds(29), REVOCATION_RULE;
    /// An API token for another owner survives its creator.
    ApiTokenOutlivesCreator "api-token-outlives-creator" BySeeds(962), REVOCATION_RULE;
    /// A node invitation survives its creator.
    NodeInvitationOutlivesCreator "node-invitation-outlives-creator" BySeeds(7), REVOCATION_RULE;
    /// Pruning an expired API token revokes its links.
    PrunedTokenEndsLinks "pruned-token-ends-links" ByPlan("regressions/invitation-of-pruned-token"), REVOCATION_RULE;
    /// Enrolling a first factor revokes the links that the user created.
    FirstFactorEndsLinks "first-factor-ends-links" BySeeds(72), REVOCATION_RULE;

    // Cluster membership.
    /// An expelled node remains a member.
    OutComesBack "out-comes-back" BySeeds(8), "guarantee: members reject messages from an expelled node";
    /// A member that has lost its cluster key file continues to trust all nodes.
    LostKeyMissed "lost-key-missed" BySeeds(3), "guarantee: a node that loses its trust file fails closed";
    /// A node stays ready after it learns that it was expelled.
    OutStaysReady "out-stays-ready" BySeeds(3), "guarantee: an expelled node stops serving requests";
    /// Expulsions are stored only in the database, not next to the node's identity.
    ExpulsionForgotten "expulsion-forgotten" ByPlan("regressions/expulsion-survives-database-loss"),
        "guarantee: members reject an expelled node even after losing their database";
    /// Nodes that an expelled node invited remain members.
    ExpelledInviterTrusted "expelled-inviter-trusted" BySeeds(8),
        "guarantee: nodes invited by an expelled node lose their membership";

    // Recovery.
    /// A node that lost its database imports the users file again when it reaches no peer.
    UsersFileReimported "users-file-reimported" BySeeds(11),
        "guarantee: the users file never undoes a deletion or password change";
    /// A node treats a lost or damaged database as new and serves requests from it.
    LostDatabaseUnmarked "lost-database-unmarked" BySeeds(2), "guarantee: a lost database is unconfirmed";
    /// A restored node serves the state of its backup while its peers are down.
    RestoredDatabaseUnmarked "restored-database-unmarked" BySeeds(71), "guarantee: a restored database is unconfirmed";
    /// Two nodes with unconfirmed databases confirm each other.
    MarkedPeerConfirms "marked-peer-confirms" BySeeds(88),
        "guarantee: only a peer whose own database is confirmed can confirm another";
    /// The old version vector of a delta for a former incarnation confirms a lost database.
    OutdatedDeltaConfirms "outdated-delta-confirms" ByPlan("regressions/delta-for-a-former-incarnation"),
        "guarantee: only a peer whose own database is confirmed can confirm another";
    /// Accepting a database leaves its signing keys and wrapping keys valid.
    AcceptKeepsKeys "accept-keeps-keys" BySeeds(2), "guarantee: a restore never reinstates a revoked key";

    // Availability.
    /// A node validates tokens although it was expelled, is outvoted or cannot store changes.
    UnreadyNodeValidates "unready-node-validates" BySeeds(3),
        "guarantee: a node that knows that it is missing changes validates nothing";
    /// An unconfirmed node accepts changes other than restrictions.
    UnconfirmedNodeWrites "unconfirmed-node-writes" BySeeds(2), AVAILABILITY_RULE;
    /// A member serves without its peers after a long absence.
    AbsenceIgnored "absence-ignored" BySeeds(37), "manual: a member waits for its peers after a long absence";
    /// An expelled node confirms a database from before its expulsion.
    RestoredMembersTrusted "restored-members-trusted" BySeeds(1601),
        "manual: a node that is restored on a new machine waits for every member";
    /// Lookups wait for unreachable peers, and return 503.
    DeadPeerAwaited "dead-peer-awaited" BySeeds(1301), AVAILABILITY_RULE;
    /// Changes that a dead peer announced cause 503 permanently.
    AnnouncementNeverExpires "announcement-never-expires" BySeeds(372), AVAILABILITY_RULE;
    /// A wrong password returns 503 if a peer does not respond.
    WrongGuessUnavailable "wrong-guess-unavailable" BySeeds(17), AVAILABILITY_RULE;
    /// A node serves while its first transfer is still in progress.
    SlowTransferCountsAsDone "slow-transfer-counts-as-done" BySeeds(541),
        "manual: a node that is catching up validates nothing";
    /// A node waits for unreachable peers after every restart.
    ShortStopWaits "short-stop-waits" BySeeds(431), "manual: a node serves without its peers after a short stop";

    // Clocks.
    /// One wrong clock stops both nodes of a pair.
    OneVoteOutvotes "one-vote-outvotes" BySeeds(61),
        "manual: in a tie, only a clock that has just booted or jumped yields";
    /// A node stays outvoted by peers that are switched off.
    ClockVotesNeverExpire "clock-votes-never-expire" BySeeds(111), "manual: clock votes expire";
    /// A node without peers never trusts a corrected clock.
    StableClockDistrusted "stable-clock-distrusted" BySeeds(31),
        "manual: a node trusts a clock that has been stable for a minute";
    /// A node is ready although its purge mark is in the future.
    PurgeMarkUnchecked "purge-mark-unchecked" BySeeds(21),
        "manual: a node recovers from a clock that was up to a day fast";
    /// A fast clock deletes revocations immediately.
    PurgeIsFinal "purge-is-final" BySeeds(32), REVOCATION_RULE;
    /// A cutoff that was written under a slow clock expires early.
    SlowClockShortensCutoffs "slow-clock-shortens-cutoffs" BySeeds(6774), REVOCATION_RULE;
    /// Nodes that shared a fast clock reject each other after the correction.
    ReplayFloorStaysAhead "replay-floor-stays-ahead" BySeeds(641),
        "manual: nodes recover from wrong clocks without a restart";

    // Deltas.
    /// A delta's version vector is merged when its first part arrives instead of its last.
    VectorCommitsEarly "vector-commits-early" BySeeds(7), "model: the version vector advances only after the last part";
    /// Each part of a delta is merged as it arrives, but the version vector is merged only with the last part.
    PartsAsTheyCome "parts-as-they-come" BySeeds(7), "model: the parts of a delta are applied together";
    /// The parts of a delta are read from a store that changes between reads.
    MovingView "moving-view" BySeeds(1), "model: all parts of a delta come from one snapshot";
    /// A delta's version vector is read when a part is sent, instead of together with the delta's cells.
    VectorReadLate "vector-read-late" BySeeds(62), "model: a delta's version vector and parts come from one snapshot";
    /// A node keeps waiting for a delta that it no longer needs, and does not notify the sender.
    NeedlessDeltaAwaited "needless-delta-awaited" ByPlan("regressions/deltas-that-cross"), "protocol: deltas";
    /// Two deltas built from one view for different peer vectors get the same number.
    CutsShareANumber "cuts-share-a-number" ByPlan("regressions/two-deltas-of-one-view"), "protocol: deltas";
    /// A node that catches up loses the cells that were sent in compressed form.
    CompressedCellsDropped "compressed-cells-dropped" BySeeds(14), "protocol: deltas";

    // Incarnations, peers and rounds.
    /// A restarted node reuses the incarnation stored on its disk.
    IncarnationKept "incarnation-kept" BySeeds(2), "model: every restart begins a new incarnation";
    /// Acknowledgements from a peer's previous incarnation count for its current one.
    FormerIncarnationAcknowledges "former-incarnation-acknowledges" BySeeds(10),
        "model: an acknowledgement applies only to the incarnation that sent it";
    /// A node accepts data that was meant for its previous incarnation.
    YourIncarnationIgnored "your-incarnation-ignored" BySeeds(1788), "protocol: incarnations";
    /// Changes that a peer is only presumed to have count as acknowledged.
    PresumedIsSaid "presumed-is-said" BySeeds(0), "design: vectors and deltas";
    /// Entries in a reply count as replicated once a later message arrives, although the reply is still in transit.
    OvertakenReplyCounts "overtaken-reply-counts" ByPlan("regressions/overtaken-by-a-later-message"),
        "design: vectors and deltas";
    /// A request with cells omits the revocations that a lost reply contained.
    CellsOvertakeRevocations "cells-overtake-revocations" ByPlan("regressions/change-overtakes-a-revocation"),
        "design: vectors and deltas";
    /// A reply omits a conflicting redemption that an earlier, lost reply contained.
    ContestedRedemptionOmitted "contested-redemption-omitted" ByPlan("regressions/late-request-hides-a-redemption"),
        "guarantee: a code without PKCE is redeemed at most once";
    /// A peer counts toward a majority as soon as a reply with the redemption is sent to it.
    SentCountsAsHeld "sent-counts-as-held" BySeeds(53), "guarantee: a code without PKCE is redeemed at most once";
    /// The node record that arrives last is kept, even if it is older.
    OlderRecordWins "older-record-wins" BySeeds(0), "design: signed records";
    /// A node never reports which node records it has, so its peers cannot send the missing ones.
    VersionsUntold "versions-untold" BySeeds(3), "protocol: records";
    /// A peer that appears to be in sync is never contacted again.
    HeartbeatNever "heartbeat-never" BySeeds(3), "design: gossip";
    /// A peer that is known to be in sync is still contacted in every interval.
    NeverSkips "never-skips" BySeeds(13), "design: gossip";
    /// After three failures, a peer is not contacted for an hour.
    BackoffWithoutEnd "backoff-without-end" BySeeds(33), "design: gossip";
    /// A request gets no response if the peers queried for a missing key or client do not have it.
    CallerForgotten "caller-forgotten" BySeeds(0), "design: the state machine";
    /// A partial delta from a peer is treated as its complete response.
    PartCountsAsAnswer "part-counts-as-answer" ByPlan("regressions/consent-revoked-after-partial-delta"),
        "design: the state machine";
    /// A node detects only forward steps of its wall clock.
    ClockStepBackUndetected "clock-step-back-undetected" BySeeds(8), "design: time";
    /// A node that booted with a fast clock rejects requests as stale after the clock is corrected.
    BootTimeUncorrected "boot-time-uncorrected" ByPlan("regressions/booted-with-a-fast-clock"), "design: time";

    // Frames.
    /// A frame is accepted without verifying its signature.
    SignatureUnchecked "signature-unchecked" BySeeds(8), "RFC 5652, section 5.6";
    /// A replayed frame is accepted.
    NoncesForgotten "nonces-forgotten" BySeeds(3), "design: envelope";
    /// A frame from the very edge of the replay window is accepted.
    ReplayWindowOffByOne "replay-window-off-by-one" BySeeds(8),
        "guarantee: frames outside the replay window are rejected";
    /// The packet in a frame is not encrypted.
    PacketInClear "packet-in-clear" BySeeds(208), "RFC 5083";
    /// Private keys are written to the disk in clear text.
    SecretInRow "secret-in-row" BySeeds(10), "guarantee: private keys never appear in clear text";
    /// An audit entry does not list the users whom its change affects.
    AuditOmitsUsers "audit-omits-users" BySeeds(0), "manual: a search for a user finds every change to that user";
    /// The audit entry of a user whom a sign-in creates or changes is not replicated.
    SyncedUserAuditedLocally "synced-user-audited-locally" ByTurmoilSeeds(1106),
        "guarantee: every change can be traced to its author";
    /// The access review lists users whom the app does not admit.
    AccessReviewIgnoresRule "access-review-ignores-rule" ByTurmoilSeeds(567),
        "manual: the access review agrees with sign-ins";
    /// A change is not recorded in the audit log.
    TrailForgotten "trail-forgotten" BySeeds(0), "guarantee: every change can be traced to its author";
    /// A change counts as replicated without its audit entry.
    AuditEntryNotSent "audit-entry-not-sent" ByTurmoilSeeds(0), "guarantee: every change can be traced to its author";
    /// A node that lost its database does not receive the earlier audit entries.
    LostAuditLogNotRepaired "lost-audit-log-not-repaired" ByTurmoilSeeds(148),
        "guarantee: every change can be traced to its author";

    // Malicious members.
    /// A version vector entry is accepted with any mark that covers it, regardless of who signed the mark.
    MarksUnverified "marks-unverified" BySeeds(68), "design: vectors and deltas";
    /// Timestamps are accepted no matter how far in the future they are.
    StampsUnjudged "stamps-unjudged" BySeeds(4278), "design: time";
    /// No alarm is raised when two nodes have equal version vectors but different digests.
    AlarmSilent "alarm-silent" ByPlan("equivocation"), "design: digests and scrub";
    /// A node that is repeatedly superseded by a clone keeps starting new incarnations instead of stopping.
    CloneGoesOn "clone-goes-on" ByPlan("cloned-node"), "design: identities";
    /// A node does not report changes that were forged in its name.
    ImpostorUnheard "impostor-unheard" BySeeds(68), "guarantee: a node detects impersonation";

    // What a node reports about itself. These are in the node crate.
    /// A change that revokes access waits 200 ms for peers, regardless of the caller's timeout.
    WaitTimeoutIgnored "wait-timeout-ignored" ByTurmoilSeeds(163), "manual: a write waits for peers until its timeout";
    /// A node that every peer rejects reports itself as ready.
    ReadyWhileRefused "ready-while-refused" ByTurmoilSeeds(0), "manual: readiness";
    /// After a failed write, a node serves the state of its new incarnation before any of that state is durable.
    UndurableViewPublished "undurable-view-published" InTurmoil("regressions/lone-node-with-full-disk"),
        "manual: a node without peers and with a full disk still validates tokens";

    // Keys.
    /// A key rotation reuses a retired key.
    KidReused "kid-reused" BySeeds(8), "guarantee: a kid is never reused";
    /// A retired key is removed immediately, before its last token expires.
    KeyForgottenEarly "key-forgotten-early" BySeeds(3), "design: tokens and keys";
    /// An ID token stops serving as a logout hint when its key leaves the JWK Set.
    RetiredKeyHintRejected "retired-key-hint-rejected" ByPlan("regressions/logout-hint-after-key-rotation"),
        "guarantee: an ID token is a valid hint for as long as its session lasts";
    /// A retired key still verifies logout hints after it was withdrawn.
    WithdrawnKeyHintTrusted "withdrawn-key-hint-trusted" ByPlan("regressions/logout-hint-after-key-rotation"),
        "guarantee: a withdrawn key verifies nothing";
    /// A new key is used for signing before caches have had time to fetch it.
    SignBeforePublish "sign-before-publish" BySeeds(3), "design: tokens and keys";
    /// Keys on a restored disk are used for signing again, even if they were retired.
    RetiredKeyRevived "retired-key-revived" ByPlan("regressions/restored-disk-with-retired-key"),
        "guarantee: a restore never reactivates a retired key";
    /// The record of a previous incarnation is dropped, although it retires a key that the node is using again.
    LaterIncarnationUnheard "later-incarnation-unheard" ByPlan("regressions/restored-key-signs-again"),
        "guarantee: a restore never reactivates a retired key";
    /// A key that becomes active disappears from the node's record.
    SignerUnlisted "signer-unlisted" BySeeds(0), "design: tokens and keys";
    /// A fetched wrapping key is never listed in the node's record.
    WrappingKeyUnannounced "wrapping-unannounced" BySeeds(0), "design: tokens and keys";
    /// A replaced wrapping key is retired when its sessions have expired, although refresh tokens need it.
    WrappingKeyRetiredEarly "wrapping-key-retired-early" BySeeds(27),
        "guarantee: rotating the wrapping key does not invalidate credentials";

    // Tokens.
    /// A token is rejected if its issuer's clock is ahead.
    SkewForgotten "skew-forgotten" BySeeds(22), "RFC 7519, section 4.1.5";
    /// An expired token stays valid for the allowed clock skew.
    ExpiryWithLeeway "expiry-with-leeway" BySeeds(15), "RFC 7519, section 4.1.4";
    /// A token with the algorithm `none` is accepted without a signature.
    AlgNoneAccepted "alg-none-accepted" BySeeds(0), "RFC 8725, section 3.2";
    /// A token from another issuer is accepted.
    IssuerUnchecked "issuer-unchecked" BySeeds(0), "RFC 9068, section 4";
    /// Revocations are dropped an epoch before the revoked tokens have expired.
    RevocationPurgedEarly "revocation-purged-early" BySeeds(14), "design: expiring sets";
    /// Revocations are not written to the disk.
    RevocationNotStored "revocation-not-stored" BySeeds(10), "design: expiring sets";
    /// Revocations are ignored when a token is validated.
    RevocationUnread "revocation-unread" BySeeds(3), "RFC 7662, section 2.2";
    /// Tokens of a deleted client stay valid.
    DeletedClientKept "deleted-client-kept" BySeeds(40), "guarantee: a deleted client loses all access";
    /// A node that has just started validates tokens and sessions before it has received revocations.
    AnswersBehind "answers-behind" BySeeds(64),
        "guarantee: a node whose data may be stale neither accepts nor rejects credentials";
    /// Any client can introspect any token.
    StrangersTold "strangers-told" BySeeds(5), "RFC 7662, section 4";
    /// Sessions stay valid after their user is signed out everywhere.
    CutoffUnread "cutoff-unread" BySeeds(15), "guarantee: signing out everywhere ends all sessions";
    /// Codes are issued for a session that has ended.
    EndedSessionServed "ended-session-served" BySeeds(5),
        "guarantee: a signed-out browser gets no more codes or tokens";
    /// A disabled user can sign in.
    DisabledUserServed "disabled-user-served" BySeeds(155), "guarantee: a disabled user cannot sign in";

    // Kerberos and HBAC.
    /// A Kerberos authenticator that has opened a session opens another.
    KerberosReplayAccepted "kerberos-replay-accepted" InTurmoil("regressions/kerberos"),
        "guarantee: a Kerberos authenticator is used once in a connected cluster";
    /// A used Kerberos token is accepted again after its unauthenticated parts are changed.
    KerberosWrappingHashed "kerberos-wrapping-hashed" InTurmoil("regressions/kerberos"),
        "guarantee: a Kerberos authenticator is used once in a connected cluster";
    /// A principal of another realm signs in as the directory user with the same name.
    KerberosRealmUnchecked "kerberos-realm-unchecked" InTurmoil("regressions/kerberos"),
        "guarantee: a ticket maps only to the directory user with that principal";
    /// A principal signs in as the local user with the same name.
    KerberosMatchesLocalUser "kerberos-matches-local-user" InTurmoil("regressions/kerberos"),
        "guarantee: a ticket maps only to the directory user with that principal";
    /// A Kerberos session satisfies a request for a recent sign-in.
    KerberosCountsAsFresh "kerberos-counts-as-fresh" InTurmoil("regressions/kerberos"),
        "guarantee: Kerberos is never a fresh sign-in";
    /// The sign-in page requests a ticket right after the user has signed out.
    KerberosUndoesSignOut "kerberos-undoes-sign-out" InTurmoil("regressions/kerberos"),
        "manual: after signing out, the form is shown";
    /// A disabled HBAC rule grants access.
    DisabledHbacRuleAllows "disabled-hbac-rule-allows" InTurmoil("regressions/kerberos"),
        "manual: only enabled HBAC rules grant access";
    /// A recheck keeps the members of the HBAC group when the rules allow no user.
    HbacRemovalDeferred "hbac-removal-deferred" InTurmoil("regressions/kerberos"),
        "guarantee: unreadable HBAC rules grant no access";

    // Authorization codes, refresh tokens, devices and consent.
    /// Tokens stay valid after their authorization code is redeemed twice.
    StolenCodeServed "stolen-code-served" BySeeds(23), "RFC 6749, section 4.1.2";
    /// An app can refresh its tokens after the user has signed out.
    RefreshedAfterLogout "refreshed-after-logout" BySeeds(65), "guarantee: signing out ends the access of apps";
    /// A single-use refresh token can be reused indefinitely.
    RefreshNeverSpent "refresh-never-spent" BySeeds(370), "RFC 9700, section 4.14.2";
    /// A strict code is redeemed before a quorum has stored the redemption.
    StrictCodeHasty "strict-code-hasty" BySeeds(153), "guarantee: a strict code is redeemed at most once";
    /// The issuing node approves every redemption of a code, not only the first.
    SpentCodeGranted "spent-code-granted" BySeeds(173), "guarantee: a code without PKCE is redeemed at most once";
    /// A restarted node approves the redemption of codes that it has no record of.
    UnknownCodeGranted "unknown-code-granted" BySeeds(13), "guarantee: a code without PKCE is redeemed at most once";
    /// A node redeems a code although its issuing node did not respond.
    UnreachableIssuerGrants "unreachable-issuer-grants" BySeeds(53),
        "guarantee: a code without PKCE is redeemed at most once";
    /// The issuing node redeems a code that it issued without checking whether the code has already been redeemed.
    IssuerSkipsClaim "issuer-skips-claim" BySeeds(13), "guarantee: a code without PKCE is redeemed at most once";
    /// A forwarded redemption that is retried after a lost response counts as a second redemption.
    RepeatedClaimRejected "repeated-claim-rejected" ByPlan("regressions/lost-claim-answer"),
        "guarantee: a valid code is not rejected as invalid";
    /// In a two-node cluster, codes without PKCE require both nodes.
    TwoNodesUseMajority "two-nodes-use-majority" BySeeds(33),
        "guarantee: a node without a majority redeems the codes that it issues";
    /// A node that has lost most peers still issues codes that need a majority.
    MinorityUsesMajority "minority-uses-majority" BySeeds(53),
        "guarantee: a node without a majority redeems the codes that it issues";
    /// A device gets tokens although the user denied the request.
    RefusedDeviceServed "refused-device-served" BySeeds(135), "RFC 8628, section 3.5";
    /// An app that requires consent gets a code before the user has consented.
    ConsentUnasked "consent-unasked" BySeeds(42), "OpenID Connect Core, section 3.1.2.4";
    /// Consent stays valid if it was given on a node that had not yet received the user's revocation.
    ConsentOutlivesCutoff "consent-outlives-cutoff" ByPlan("revoked-consent"),
        "guarantee: revoked consent is never reinstated";
    /// An app can refresh its tokens after the user has revoked consent.
    TakenBackServed "taken-back-served" BySeeds(945), "guarantee: revoking consent revokes the app's tokens";
    /// A retry after a lost or late response is treated as refresh token theft.
    RetryIsTheft "retry-is-theft" InTurmoil("regressions/refresh-retried"),
        "guarantee: a lost response does not sign a user out";
    /// A back-channel logout is marked as delivered although it was never sent.
    VisitedAppUntold "visited-app-untold" BySeeds(5), "OpenID Connect Back-Channel Logout, section 2.5";
    /// Every scan for pending back-channel logouts postpones their next attempt.
    LogoutRetryPostponed "logout-retry-postponed" BySeeds(90), "guarantee: apps receive a logout token at least once";
    /// An app admits all users, regardless of its access rule.
    AppRuleUnread "app-rule-unread" BySeeds(1), "guarantee: an app's access rule is enforced";
    /// A user who was denied access to an app can still use it.
    AppDenialUnread "app-denial-unread" InTurmoil("regressions/denied-user-of-paused-app"), "guarantee: a denied user cannot use the app";
    /// Introspection reports a token as active to an app that the token's user cannot access.
    IntrospectorRuleUnread "introspector-rule-unread" InTurmoil("regressions/exchange-after-revocation-and-denial"),
        "guarantee: introspection rejects a denied user's tokens";

    // The replica link.
    /// A proof of the link secret from one session is accepted in any other session.
    ExporterUnbound "exporter-unbound" InTurmoil("link-stolen-keys"), "design: the replica link";
    /// A caller on the replica link can claim node IDs other than those of the session.
    LinkIdsUnread "link-ids-unread" InTurmoil("link-stolen-keys"), "design: the replica link";
    /// Nodes without the link secret are accepted although it is required.
    UnprovedLetIn "unproved-let-in" InTurmoil("link-secret-lost"),
        "guarantee: a stolen identity alone cannot open a replica link";
    /// A replica link stays open after its link secret is removed.
    WithdrawnSecretKept "withdrawn-secret-kept" InTurmoil("link-secret-lost"),
        "guarantee: removing a link secret closes the links that use it";
    /// The additional link secret that is valid during a rotation is rejected.
    PreviousSecretRefused "previous-secret-refused" InTurmoil("link-secret-changes"),
        "guarantee: rotating the link secret causes no downtime";

    // Links, forward auth, API tokens, app passwords, MCP, SAML and second factors.
    /// A new link does not record its user's earlier cutoffs, so those cutoffs revoke it.
    LinkWithoutCutoffs "link-without-cutoffs" ByPlan("reset-by-mail"), "guarantee: a valid link works on every node";
    /// A link still works after its creator is no longer an administrator.
    LinkMakerUnjudged "link-maker-unjudged" ByPlan("reset-by-mail"),
        "guarantee: a link depends on its creator's permissions";
    /// A protected site's cookie is accepted after its session has ended.
    SiteCookieOutlivesSession "site-cookie-outlives-session" InTurmoil("regressions/forward-auth"),
        "guarantee: signing out closes protected sites with the next request";
    /// A protected site's cookie works again after a denial is lifted.
    SiteCookieOutlivesDenial "site-cookie-outlives-denial" InTurmoil("regressions/forward-auth"),
        "guarantee: lifting a denial revives no credential";
    /// The cookie of one host of a wildcard app is accepted on the other hosts.
    SiteCookieOpensOtherHost "site-cookie-opens-other-host" InTurmoil("regressions/forward-auth"),
        "guarantee: a site's cookie is bound to its origin";
    /// A forward auth check ignores the app's access rule.
    SiteRuleUnchecked "site-rule-unchecked" InTurmoil("regressions/forward-auth"),
        "guarantee: every check applies the current access rule";
    /// A code for a protected site is accepted in a browser that did not request it.
    SiteCodeUnbound "site-code-unbound" InTurmoil("regressions/forward-auth"),
        "guarantee: a code counts only with the cookie of its sign-in";
    /// A code for a protected site is valid as long as its session.
    SiteCodeNeverExpires "site-code-never-expires" InTurmoil("regressions/forward-auth"),
        "manual: the callback accepts a code for 50 seconds";
    /// A wildcard app serves a host that another app has registered.
    WildcardBeatsExactOrigin "wildcard-beats-exact-origin" InTurmoil("regressions/forward-auth"),
        "guarantee: the most specific app decides who may open a host";
    /// A request that already has an identity header is admitted.
    ForgedHeaderAdmitted "forged-header-admitted" InTurmoil("regressions/forward-auth"),
        "guarantee: an app receives no identity header from a client";
    /// A page of another origin can write to a protected site, and open WebSockets.
    CrossOriginWriteAdmitted "cross-origin-write-admitted" InTurmoil("regressions/forward-auth"),
        "manual: cross-origin writes and WebSockets get 403";
    /// A check believes an X-Original-URL with another host than the proxy routed by.
    OriginalUrlSelectsSite "original-url-selects-site" ByTurmoilSeeds(206),
        "guarantee: a site's cookie is bound to its origin";
    /// A check admits a path that leaves a public prefix through dot segments.
    AmbiguousPathPublic "ambiguous-path-public" ByTurmoilSeeds(206),
        "manual: a path that an app may resolve differently is never public";
    /// A link works again when its creator is re-enabled, and survives the revocation of their sessions.
    LinkOutlivesMakerCutoff "link-outlives-maker-cutoff" BySeeds(5),
        "guarantee: re-enabling a user does not reinstate credentials";
    /// A link works again when its creator regains their role.
    LinkOutlivesRole "link-outlives-role" BySeeds(125),
        "guarantee: a link is revoked when its creator loses their role";
    /// A password link stays valid after the API token that created it is revoked.
    LinkOutlivesApiToken "link-outlives-api-token" InTurmoil("regressions/api-token-rights"),
        "manual: revoking an API token ends the links that it created";
    /// An API token is accepted after its expiry time.
    ApiTokenNeverExpires "api-token-never-expires" InTurmoil("regressions/api-token-rights"), "manual: API tokens expire";
    /// An API token works again after its owner is disabled and enabled.
    ApiTokenOutlivesOwner "api-token-outlives-owner" InTurmoil("regressions/api-token-partition"),
        "guarantee: enabling a user revives no API token";
    /// An API token keeps its role after its owner has lost theirs.
    ApiTokenExceedsOwner "api-token-exceeds-owner" InTurmoil("regressions/api-token-rights"),
        "guarantee: an API token never exceeds its owner's current role";
    /// An API token with the admin role has all grants.
    ApiTokenGrantUnchecked "api-token-grant-unchecked" InTurmoil("regressions/api-token-rights"),
        "guarantee: an API token needs a separate grant to appoint administrators";
    /// A transfer on one side of a partition overrides an earlier revocation on the other side.
    TransferRevivesApiToken "transfer-revives-api-token" ByPlan("regressions/api-token-partition"),
        "guarantee: a partition never revives a revoked API token";
    /// An app password is accepted after its expiry time.
    AppPasswordNeverExpires "app-password-never-expires" InTurmoil("regressions/app-passwords"),
        "manual: an app password can expire";
    /// An app password is accepted by all of its user's apps.
    AppPasswordOpensOtherApp "app-password-opens-other-app" InTurmoil("regressions/app-passwords"),
        "guarantee: an app password opens one app only";
    /// An app password stays valid after its user is signed out everywhere.
    AppPasswordOutlivesRevocation "app-password-outlives-revocation" InTurmoil("regressions/app-passwords"),
        "guarantee: signing a user out everywhere revokes their app passwords";
    /// An app password opens an app whose access rule excludes its user.
    AppPasswordSkipsRule "app-password-skips-rule" InTurmoil("regressions/app-passwords"),
        "guarantee: every way to reach an app passes its access rule";
    /// An app password is checked against cutoffs, but not against permanent revocation marks.
    AppPasswordIgnoresMarks "app-password-ignores-marks" InTurmoil("regressions/app-passwords"),
        "guarantee: a revocation beats the concurrent creation of an app password";
    /// An MCP client refreshes its tokens after the server's access rule has excluded the user.
    McpRuleUnread "mcp-rule-unread" InTurmoil("regressions/mcp-clients"),
        "guarantee: an MCP server's access rule applies to every use of a grant";
    /// An MCP client's refresh token works again after the user's denial is lifted.
    McpCutoffUnread "mcp-cutoff-unread" InTurmoil("regressions/mcp-clients"),
        "guarantee: lifting a denial revives no token";
    /// A blocked MCP client keeps its access.
    McpClientListUnread "mcp-client-list-unread" InTurmoil("regressions/mcp-clients"),
        "manual: blocking an MCP client suspends its tokens";
    /// Consent for one MCP server also covers all others.
    McpConsentShared "mcp-consent-shared" InTurmoil("regressions/mcp-clients"),
        "manual: consent applies to one MCP server";
    /// A revoked refresh token works while its MCP server allows reuse.
    ReusableRefreshOutlivesRevocation "reusable-refresh-outlives-revocation" ByTurmoilSeeds(7), REVOCATION_RULE;
    /// A client ID metadata document is accepted at a URL other than its own.
    McpDocumentIdUnchecked "mcp-document-id-unchecked" InTurmoil("regressions/mcp-clients"),
        "manual: a metadata document must name its own URL";
    /// A user who is denied access to a SAML app still gets assertions for it.
    SamlAccessUnchecked "saml-access-unchecked" InTurmoil("regressions/saml"),
        "guarantee: every way to reach an app passes its access rule";
    /// An assertion is posted to any URL that the request names.
    SamlConsumerUnchecked "saml-consumer-unchecked" InTurmoil("regressions/saml"),
        "guarantee: SAML responses go only to registered URLs";
    /// An existing session satisfies a request with ForceAuthn.
    SamlForceAuthnIgnored "saml-force-authn-ignored" InTurmoil("regressions/saml"),
        "manual: ForceAuthn requires a new sign-in";
    /// An app loses its certificate if another node deletes it while it is being activated.
    SamlDeletionBeatsSwitch "saml-deletion-beats-switch" InTurmoil("regressions/saml"),
        "guarantee: a partition never leaves a SAML app without its certificate";
    /// An emailed link still works after the email address has changed.
    LinkOutlivesAddress "link-outlives-address" BySeeds(15),
        "guarantee: an emailed link is valid only for its email address";
    /// An emailed link still works after its user has become an administrator.
    MailedLinkOpensAdministrator "mailed-link-opens-admin" BySeeds(155),
        "guarantee: an emailed link never gives access to an administrator's account";
    /// Presenting a link and a second factor starts a full session without consuming the link.
    LinkSessionServed "link-session-served" InTurmoil("regressions/link-with-a-second-factor"),
        "guarantee: a link is single-use";
    /// A new email address inherits the previous address's verified status.
    NewAddressStaysVerified "new-address-stays-verified" BySeeds(65),
        "guarantee: reset links go only to a verified address";
    /// An email confirmation link still works after the user's password was changed.
    EmailLinkOutlivesCutoff "email-link-outlives-cutoff" InTurmoil("regressions/own-email-change"),
        "guarantee: a credential is invalid once what it depends on has changed";
    /// An email confirmation link is accepted again after it was used.
    EmailLinkReusable "email-link-reusable" InTurmoil("regressions/own-email-change"), "guarantee: a link is single-use";
    /// An emailed link works again when a provider changes the user's address and changes it back.
    SourceChangeKeepsLinks "source-change-keeps-links" InTurmoil("regressions/upstream-profile-changes"),
        "guarantee: an emailed link is valid only for its email address";
    /// A provider verifies an email address that is another user's verified address.
    SourceTakesAddress "source-takes-address" InTurmoil("regressions/upstream-profile-changes"),
        "guarantee: a provider cannot affect other users";
    /// Signing in with a linked account replaces the user's name and email address.
    LinkedAccountUpdatesProfile "linked-account-updates-profile" InTurmoil("regressions/upstream-profile-changes"),
        "guarantee: only the source that created a user updates their profile";
    /// Setting a new password does not revoke the user's sessions and tokens, or the link that was used.
    NewPasswordEndsNothing "new-password-ends-nothing" BySeeds(35), "guarantee: a link sets a password at most once";
    /// An administrator can assign a common password although a password policy is set.
    PasswordPolicyIgnored "password-policy-ignored" InTurmoil("regressions/two-factor-policy"), "manual: password checks";
    /// The second factor is never required.
    SecondFactorUnasked "second-factor-unasked" BySeeds(15),
        "guarantee: a link replaces only the password, not the second factor";
    /// A user who has a passkey meets an app's two-factor requirement, although their password alone works.
    AnyPasskeyIsTwoFactors "any-passkey-is-two-factors" InTurmoil("regressions/passkey-beside-a-password"),
        "guarantee: an app's access rule is enforced";

    // Imports.
    /// A repeated import creates a user again who was deleted after the first one.
    ImportRestoresUser "import-restores-user" InTurmoil("regressions/import-repeated"),
        "guarantee: a repeated import skips what it already wrote";
    /// An administrator of the source becomes an administrator without the option that allows it.
    ImportGrantsRole "import-grants-role" InTurmoil("regressions/import-roles"),
        "guarantee: an import grants no role without the administrators option";
    /// A repeated bulk invitation sends a second email.
    BulkInvitesTwice "bulk-invites-twice" ByTurmoilSeeds(14),
        "manual: a repeated bulk action skips the completed users";
    /// An account is never sent again after the app has rejected one request for it.
    RejectedAccountAbandoned "rejected-account-abandoned" ByTurmoilSeeds(408),
        "manual: after an outage, an app's accounts match its access rule";
    /// A partitioned node activates accounts in an app.
    MinorityActivatesAccounts "minority-activates-accounts" ByTurmoilSeeds(78),
        "manual: only a node that reaches a majority activates an account";
    /// An event is not sent again after the webhook's receiver has failed.
    FailedEventDropped "failed-event-dropped" ByTurmoilSeeds(78),
        "manual: a webhook receives every event at least once";
    /// Two nodes give the same provisioned person different IDs.
    ScimIdDependsOnNode "scim-id-depends-on-node" ByTurmoilSeeds(88),
        "manual: a person whom a source creates on two nodes is one user";
    /// Namesakes from two sources, imported concurrently, become one user with the groups of both.
    ImportMergesSources "import-merges-sources" InTurmoil("regressions/import-roles"),
        "guarantee: an import grants no role without the administrators option";
    /// A user who is disabled in the source is imported as enabled.
    ImportEnablesUser "import-enables-user" InTurmoil("regressions/import-stays-closed"),
        "guarantee: what cannot be imported stays closed";
    /// A user whose second factor cannot be imported signs in with the password alone.
    ImportDropsFactor "import-drops-factor" InTurmoil("regressions/import-stays-closed"),
        "guarantee: what cannot be imported stays closed";
    /// An app whose access rule is lost admits all users.
    ImportOpensApp "import-opens-app" InTurmoil("regressions/import-stays-closed"),
        "guarantee: what cannot be imported stays closed";
    /// An upgraded hash is written as the app's current secret, and overrides a concurrent rotation.
    UpgradeRewritesSecret "upgrade-rewrites-secret" InTurmoil("regressions/imported-secret"),
        "guarantee: a hash upgrade never revives a client secret";

    // Imported identities.
    /// Apps receive a new sub for an imported user.
    FormerSubjectIgnored "former-subject-ignored" InTurmoil("regressions/imported-identities"),
        "guarantee: an imported user keeps their sub";
    /// A new user gets the imported sub of a deleted user with the same name.
    FormerSubjectInherited "former-subject-inherited" InTurmoil("regressions/imported-identities"),
        "guarantee: a sub is never reused";
    /// A user who is imported without a sub gets the one that was derived for a deleted namesake.
    ImportedSubReused "imported-sub-reused" InTurmoil("regressions/imported-identities"),
        "guarantee: a sub is never reused";
    /// Two users who got the same sub on both sides of a partition can both sign in.
    SharedSubjectServed "shared-subject-served" InTurmoil("regressions/imported-identities"),
        "guarantee: a sub is never reused";
    /// A user whose authenticator app was imported signs in with the password alone.
    ImportedAuthenticatorSkipped "imported-totp-skipped" InTurmoil("regressions/imported-identities"),
        "guarantee: an imported user needs every factor that the source demanded";
    /// A user whose security key was a second factor at the source signs in with the password alone.
    ImportedPasskeyOptional "imported-passkey-optional" InTurmoil("regressions/imported-identities"),
        "guarantee: an imported user needs every factor that the source demanded";

    // Renames.
    /// An app that was not switched to current names receives the new name of a user or a group.
    RenameReachesAllApps "rename-reaches-all-apps" InTurmoil("regressions/rename-and-apps"),
        "guarantee: apps keep receiving original names";
    /// A name that two users got concurrently finds one of them.
    ContestedAliasResolves "contested-alias-resolves" InTurmoil("regressions/conflicting-renames"),
        "guarantee: a contested name finds no one";
    /// A renamed user takes precedence over a user who was created with that name concurrently.
    AliasBeatsKey "alias-beats-key" ByPlan("regressions/conflicting-renames"),
        "guarantee: an original name always finds its owner";
    /// A re-created user has the name that their predecessor got while being deleted.
    AliasInherited "alias-inherited" InTurmoil("regressions/conflicting-renames"),
        "guarantee: a new user inherits nothing from a deleted one";
    /// A visitor with an invitation link takes the name of a deleted user.
    DeletedNameClaimed "deleted-name-claimed" ByTurmoilSeeds(1431), "guarantee: a visitor cannot pass for another user";

    // Invitations of users and nodes.
    /// A reusable invitation creates more accounts than its limit allows.
    InvitationLimitIgnored "invite-limit-ignored" InTurmoil("regressions/invitation-used-up"),
        "guarantee: a node admits only the uses that an invitation has left";
    /// Concurrent uses of an invitation overwrite each other in the merge.
    InvitationUsesLostInMerge "invite-uses-lost" ByPlan("regressions/invitation-in-a-partition"),
        "guarantee: after a partition, every use of an invitation counts and an excess is shown";
    /// A revoked invitation link still creates accounts.
    InvitationOutlivesRevocation "invite-outlives-revocation" InTurmoil("regressions/invitation-ended"),
        "guarantee: a revocation is permanent";
    /// An invitation works again when its demoted creator becomes an administrator again.
    InvitationOutlivesRole "invite-outlives-role" InTurmoil("regressions/invitation-ended"),
        "guarantee: an invitation ends with its creator's role";
    /// An invitation works again when its disabled creator is enabled.
    InvitationOutlivesDisabling "invite-outlives-disabling" InTurmoil("regressions/invitation-ended"),
        "guarantee: enabling a user revives nothing";
    /// An invitation can have the administrator or help desk group as a preset group.
    InvitationGrantsRole "invite-grants-role" InTurmoil("regressions/invitation-used-up"),
        "guarantee: an invitation never creates an administrator or a help desk member";
    /// An invitation grants a new group that has the name of a deleted preset group.
    InvitationGrantsRecreatedGroup "invite-grants-recreated-group" InTurmoil("regressions/invitation-used-up"),
        "guarantee: a group that is created again starts without members";
    /// A node joins with an invitation that was revoked.
    RevokedNodeInvitationAccepted "revoked-invite-admits-node" InTurmoil("regressions/node-invitation-revoked"),
        "guarantee: every node that has received a revocation refuses the invitation";

    // Concurrent changes to one account.
    /// When two passwords are set concurrently, the later one is accepted instead of neither.
    LaterPasswordWins "later-password-wins" BySeeds(35), "guarantee: the safer value wins";
    /// A concurrent profile edit restores a replaced email address as verified.
    LaterAddressWins "later-address-wins" BySeeds(225), "guarantee: the safer value wins";
    /// A second factor that is written concurrently with a reset of the user's factors stays valid.
    FactorOutlivesReset "factor-outlives-reset" ByPlan("regressions/account-conflicts"), "guarantee: the safer value wins";

    // Policies.
    /// Of two concurrent policies, the later one applies even if it is laxer.
    LaterPolicyWins "later-policy-wins" ByPlan("regressions/two-factor-policy"),
        "guarantee: a partition never weakens a policy";
    /// A session with one factor stays valid after a policy requires two.
    PolicyUncheckedOnSession "policy-unchecked-on-session" InTurmoil("regressions/two-factor-policy"),
        "guarantee: a policy applies to existing sessions and tokens";
    /// Tokens from a sign-in with one factor stay valid after a policy requires two.
    PolicyUncheckedOnGrant "policy-unchecked-on-grant" InTurmoil("regressions/two-factor-policy"),
        "guarantee: a policy applies to existing sessions and tokens";
    /// The second-factor check accepts an enrolment ticket with any code.
    EnrolmentTicketOpensSession "enrolment-ticket-opens-session" InTurmoil("regressions/enrolment"),
        "guarantee: an enrolment ticket opens only the enrolment pages";
    /// After a user's factors were reset, their password is enough to set up a new one.
    EnrolmentAfterResetNeedsNoLink "enrolment-after-reset-needs-no-link" InTurmoil("regressions/enrolment"),
        "guarantee: enrolment after a reset requires a link";
    /// Two concurrent first enrolments do not invalidate each other.
    ConcurrentEnrolmentsValid "concurrent-enrolments-valid" ByPlan("regressions/enrolment"),
        "guarantee: the safer value wins";

    // The node's HTTP interface.
    /// Every browser session lasts as long as one with "Stay signed in".
    SessionAlwaysPersistent "session-always-persistent" ByTurmoilSeeds(5),
        "guarantee: sessions last 8 hours unless the user chooses otherwise";
    /// The session cookie has a Max-Age even without "Stay signed in".
    CookieOutlivesBrowser "cookie-outlives-browser" InTurmoil("regressions/sign-in-over-another-session"),
        "guarantee: closing the browser discards the session unless the user chooses otherwise";
    /// Cookies lack the Secure attribute where a proxy terminates TLS.
    CookieInsecureBehindProxy "cookie-insecure-behind-proxy" ByTurmoilSeeds(5),
        "guarantee: cookies are Secure under an https issuer";
    /// The admin API lets the help desk reset a user's second factors.
    HelpDeskResetsFactors "help-desk-resets-factors" InTurmoil("regressions/help-desk-routes"),
        "guarantee: the help desk can only view users and create links";
    /// A form acts on the user who has since signed in from another tab.
    ShownUserUnchecked "shown-user-unchecked" InTurmoil("regressions/two-users-share-a-browser"),
        "guarantee: a form acts only on the user whom its page shows";
    /// The password form of a link uses the link that the browser opened last.
    LinkFormUsesLatestLink "link-form-uses-latest-link" InTurmoil("regressions/two-users-share-a-browser"),
        "guarantee: a form acts only on the user whom its page shows";
    /// Denying all users access to an app in the console allows all users instead.
    ConsoleDenyAllAllowsAll "console-deny-all-allows-all" InTurmoil("regressions/console-denies-all-users"),
        "guarantee: an app's access rule is enforced";
    /// A form saves all its fields, and undoes the changes made while it was open.
    StaleFormOverwrites "stale-form-overwrites" ByTurmoilSeeds(679), DURABILITY_RULE;

    // Groups and claims.
    /// Access tokens and introspection responses contain the claims of scopes that were not granted.
    AccessTokenClaimsUnscoped "access-token-claims-unscoped" InTurmoil("regressions/access-token-claims"),
        "guarantee: a token contains only the claims that were granted";
    /// The access tokens of an app from Keycloak name the cluster's issuer instead of the realm's.
    RealmIssuerIgnored "realm-issuer-ignored" InTurmoil("regressions/keycloak-urls"),
        "guarantee: an app receives one issuer in all responses and tokens, from every node";
    /// A public app may still omit PKCE after its exemption is turned off.
    PkceExemptionStays "pkce-exemption-stays" ByTurmoilSeeds(107),
        "guarantee: a public app must use PKCE unless an administrator exempts it";
    /// A claim mapping sends roles that the app may not see.
    MappedRolesUnfiltered "mapped-roles-unfiltered" ByTurmoilSeeds(262),
        "guarantee: an app receives only the roles that its settings and granted scopes list";
    /// A token without the administrators grant edits the attribute that an app receives as email.
    MappedIdentityUnguarded "mapped-identity-unguarded" ByTurmoilSeeds(16),
        "guarantee: no sequence of requests gives a caller more authority than it was granted";
    /// A merge keeps every claim mapping that either side has.
    RemovedMappingReturns "removed-mapping-returns" ByTurmoilSeeds(16),
        "guarantee: an acknowledged change is undone only by a change that saw it";
    /// A provider's users sign in even if they are in none of its allowed groups.
    AllowedGroupsUnchecked "allowed-groups-unchecked" InTurmoil("regressions/upstream-profile-changes"),
        "guarantee: only members of a provider's allowed groups sign in through it";

    // Replicated settings.
    /// A concurrent edit restores a removed provider.
    ProviderOutlivesRemoval "provider-outlives-removal" InTurmoil("regressions/provider-removed-during-edit"),
        "guarantee: removing a provider beats concurrent edits";
    /// The later of two concurrent provider settings applies, even if it grants more.
    LaxerSettingWins "laxer-setting-wins" InTurmoil("regressions/concurrent-settings"),
        "guarantee: concurrent trust flags and group mappings combine to the stricter result";
    /// A stored secret is kept when its server or account changes.
    SecretFollowsServer "secret-follows-server" InTurmoil("regressions/settings-after-restart"),
        "guarantee: a stored secret is sent only to the server for which it was entered";
    /// Nodes serve the main logo in place of the logo for dark mode.
    DarkLogoIgnored "dark-logo-ignored" ByTurmoilSeeds(704), "manual: dark mode shows the dark logo";
    /// The users of a removed provider stay signed in.
    RemovedProviderKeepsSessions "removed-provider-keeps-sessions" InTurmoil("regressions/provider-removed-during-edit"),
        "guarantee: removing a provider ends its sessions";
    /// A node stores the settings that it receives from a peer, but does not apply them.
    SettingsAppliedOnlyLocally "settings-applied-only-locally" InTurmoil("regressions/settings-after-restart"),
        "guarantee: a saved setting applies on every node";
    /// A node uses its own session lifetime instead of the cluster's.
    ClusterLifetimeIgnored "cluster-lifetime-ignored" BySeeds(46),
        "manual: the cluster's lifetimes apply on every node";
    /// A pending link changes an email address after such changes were forbidden.
    ForbiddenAddressConfirmed "forbidden-address-confirmed" BySeeds(62),
        "manual: pending links do not work while address changes are forbidden";
    /// A user is not notified of a new password.
    PasswordChangeUnannounced "password-change-unannounced" ByTurmoilSeeds(301),
        "manual: users are notified when their password or factors change";
    /// A token without the administrators grant shortens the audit log's retention.
    RetentionUnguarded "retention-unguarded" BySeeds(14),
        "guarantee: no sequence of requests gives a caller more authority than it was granted";

    // Declarative configuration.
    /// A configuration changes and removes the objects of other configurations.
    ApplyIgnoresOwner "apply-ignores-owner" InTurmoil("regressions/concurrent-applies"),
        "guarantee: a configuration removes only what it owns";
    /// A configuration deletes a group that another one created concurrently.
    ApplyRemovesShared "apply-removes-shared" InTurmoil("regressions/concurrent-applies"),
        "guarantee: a configuration removes only what it owns";
    /// A configuration owns any user who has the name of one that it created.
    OwnershipByName "ownership-by-name" InTurmoil("regressions/concurrent-applies"),
        "guarantee: a configuration changes only what it owns";
    /// A configuration enables a user or an app that an administrator has disabled.
    ApplyAlwaysOverwrites "apply-always-overwrites" InTurmoil("regressions/apply-after-disabling"),
        "guarantee: applying a configuration never reverses an administrator's disabling";
    /// A configuration that disabled a user also lifts an administrator's concurrent disabling.
    ApplyLiftsConcurrentDisabling "apply-lifts-concurrent-disabling" InTurmoil("regressions/apply-after-disabling"),
        "guarantee: applying a configuration never reverses an administrator's disabling";

    // Rechecks of directory users.
    /// A user who was removed from the directory or locked there keeps their sessions and tokens.
    RemovedUserKeepsAccess "removed-user-keeps-access" InTurmoil("regressions/directory-outage-and-removal"),
        "guarantee: a recheck revokes the access of users who left the directory";
    /// A recheck signs out all directory users when the directory is unreachable.
    OutageSignsOut "outage-signs-out" ByPlan("regressions/directory-outage-and-removal"),
        "guarantee: a directory outage signs no one out";
    /// A recheck signs out missing users however many there are.
    PartialAnswerSignsOut "partial-answer-signs-out" InTurmoil("regressions/directory-outage-and-removal"),
        "guarantee: a recheck stops when more than a tenth of the users are missing";

    // Credentials and their revocation.
    /// An app with offline_access can refresh tokens after its user was signed out everywhere.
    OfflineOutlivesCutoff "offline-outlives-cutoff" BySeeds(5),
        "guarantee: signing out everywhere revokes the tokens of all apps";
    /// Signing in again starts a new session, and leaves the former one open.
    SessionNotContinued "session-not-continued" ByPlan("regressions/sign-out-of-an-extended-session"),
        "guarantee: one sign-out reaches every app of a browser";
    /// A sign-in continues the browser's session even if it belongs to another user.
    OtherUsersSessionContinued "other-users-session-continued" InTurmoil("regressions/sign-in-over-another-session"),
        "guarantee: a session belongs to one user";
    /// A sign-out is forgotten when the presented cookie expires, although a renewed cookie lasts longer.
    SignOutExpiresWithCookie "sign-out-expires-with-cookie" ByPlan("regressions/sign-out-during-sign-in"),
        "guarantee: a sign-out outlives every cookie of the session";
    /// The record of a session's apps expires with the session's first cookie.
    RenewedSessionForgetsApps "renewed-session-forgets-apps" ByPlan("regressions/sign-out-of-an-extended-session"),
        "guarantee: one sign-out reaches every app of a browser";
    /// A code can be redeemed after its user has signed out or been disabled.
    CodeUnjudged "code-unjudged" BySeeds(65), "guarantee: a code is valid only while its session is valid";
    /// A user who reuses a deleted user's username also gets their sub.
    SubFromName "sub-from-name" BySeeds(5), "guarantee: a reused username identifies a different user";
    /// When two users with the same name are created concurrently, one can sign in to the other's account.
    OtherPasswordOpens "other-password-opens" BySeeds(135), "guarantee: a password belongs to one user";
    /// An upgraded hash counts although the imported password was replaced concurrently.
    RehashOutlivesPassword "rehash-outlives-password" InTurmoil("regressions/imported-hash"),
        "guarantee: a rehash never revives an old password";
    /// An upgraded hash is written as a new password, and conflicts with a concurrent password change.
    RehashRewritesCredential "rehash-rewrites-credential" InTurmoil("regressions/imported-hash"),
        "guarantee: a rehash is not a new password";
    /// Consent also covers scopes that the app requests later.
    ConsentCoversMore "consent-covers-more" BySeeds(5), "guarantee: additional scopes require new consent";
    /// A read-only response is sent before the state that it depends on is durable.
    ReadsDoNotWait "reads-do-not-wait" BySeeds(3), "guarantee: a change is not visible before it is durable";
    /// When two apps share a session, only the first receives a logout token.
    SecondAppUntold "second-app-untold" BySeeds(75), "guarantee: signing out applies to all apps";
    /// A group membership written concurrently with its user's deletion applies to the next user with that name.
    GroupsInherited "groups-inherited" ByPlan("regressions/audit-after-leftover-membership"), "guarantee: a reused username identifies a different user";
    /// A client's previous secret never expires.
    OldSecretKept "old-secret-kept" BySeeds(255), "guarantee: a previous client secret is valid for one hour";
    /// A code is redeemed without its verifier.
    VerifierOptional "verifier-optional" BySeeds(5), "guarantee: a stolen code cannot be redeemed";
    /// A refresh grants more scopes than the user consented to.
    RefreshWidensScope "refresh-widens-scope" BySeeds(65), "guarantee: an app gets only the scopes that it was granted";
    /// An exchanged token outlives the grant of the original token.
    ExchangeOwnGrant "exchange-own-grant" ByPlan("regressions/exchange-after-revocation-and-denial"),
        "guarantee: revoking a grant revokes all tokens derived from it";

    // Nodes with stale data.
    /// A node that cannot reach any peer responds as if its data were current.
    UnheardIsNo "unheard-is-no" BySeeds(115), "guarantee: a node whose data may be stale returns 503";
    /// A node that lacks a token's signing key confirms its revocation without storing it.
    UnknownKeyRevoked "unknown-key-revoked" ByPlan("regressions/revoked-where-the-key-is-unknown"),
        "guarantee: every node rejects a revoked token";

    // Denials.
    /// Deleting a client only removes it, so a concurrent edit restores it.
    DenyLoses "deny-loses" BySeeds(8), "design: deny wins";

    // Providers, disks and networks.
    /// A silent sign-in at a provider counts as fresh.
    SilentUpstreamCountsAsFresh "silent-upstream-counts-as-fresh" BySeeds(1), SIGN_IN_RULE;
    /// A trusted browser makes a provider's old sign-in fresh.
    TrustedBrowserRenewsAuthTime "trusted-browser-renews-auth-time" BySeeds(159), SIGN_IN_RULE;
    /// A row of the wrong type stops the node instead of starting recovery.
    RowDamageUnrecognized "row-damage-unrecognized" ByTurmoilSeeds(283), "manual: a damaged database is set aside";
    /// One unresponsive address blocks all addresses of a host.
    SilentAddressBlocksHost "silent-address-blocks-host" ByTurmoilSeeds(311), "RFC 8305, section 5";
    /// SQLite does not store an update of a revocation.
    SqliteKeepsFirstEntry "sqlite-keeps-first-entry" ByTurmoilSeeds(283),
        "guarantee: a node that has received a revocation never accepts that credential again";
    /// A search of the audit log by user finds only entries whose subject is the user's name.
    AuditSearchReadsOnlySubject "audit-search-reads-only-subject" ByTurmoilSeeds(1054),
        "manual: a search by user finds everything by or about that user";
    /// A node starts although a row outside the digest is changed or missing.
    RowChecksumIgnored "row-checksum-ignored" ByTurmoilSeeds(70), "manual: a damaged database is set aside";
    /// An email is not sent again after a temporary failure.
    MailNotRetried "mail-not-retried" ByTurmoilSeeds(14), MAIL_RETRY_RULE;

    // Combinations of features and faults.
    /// A refresh token stays valid after the key that signed it is withdrawn.
    WithdrawnKeyRefreshes "withdrawn-key-refreshes" BySeeds(258),
        "manual: withdrawing a key invalidates all tokens that it signed";
    /// A peer confirms a lost or restored database that still lacks the peer's revocations.
    ConfirmedWithoutRevocations "confirmed-without-revocations" BySeeds(48),
        "manual: a database is confirmed only with all of a peer's data";
    /// A code that its issuing node reports as spent is rejected, but its tokens are not revoked.
    SpentCodeNotRevoked "spent-code-not-revoked" BySeeds(153), "manual: a second redemption revokes the grant";
    /// A node that is missing changes answers forward auth checks.
    SiteCheckWhileStale "site-check-while-stale" BySeeds(26), AVAILABILITY_RULE;
    /// An assertion states whichever authentication context the app requested.
    SamlEchoesContext "saml-echoes-context" BySeeds(14), SIGN_IN_RULE;
    /// Two users with the same value of a claim both get it as their NameID.
    SamlNameIdShared "saml-name-id-shared" ByTurmoilSeeds(39), SIGN_IN_RULE;
    /// A user with a second factor is not asked for it when a SAML app requests two factors.
    SamlNeverStepsUp "saml-never-steps-up" ByTurmoilSeeds(39), SIGN_IN_RULE;
    /// A consent is invalid if its node's clock is behind the app's creation.
    ConsentComparesClocks "consent-compares-clocks" BySeeds(94), REVOCATION_RULE;
    /// A node that is missing changes emails reset links.
    StaleNodeMailsLinks "stale-node-mails-links" BySeeds(52), AVAILABILITY_RULE;
    /// A returning node revives expired cutoffs, which revoke new credentials.
    ExpiredCutoffReturns "expired-cutoff-returns" BySeeds(7094), REVOCATION_RULE;
    /// A session survives a password change whose cutoff arrived before the new password.
    EarlyCutoffMisses "early-cutoff-misses" ByPlan("regressions/sign-in-during-transfer"), REVOCATION_RULE;
    /// A member that is rejected as unknown does not prove its membership.
    MemberNeverPresents "member-never-presents" BySeeds(20),
        "guarantee: two members converge if one knows the other's address";
}

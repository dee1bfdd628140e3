//! Declares each mutant of the product. The core expands this table to [`Mutant`], and the simulator to its catalog.
//!
//! An entry has the bug's effect, its variant, its name on the command line, the run that detects it (the simulator's
//! `DetectionMethod`, with a seed or a plan in `scenarios/`), and the rule that it violates.

mutant_table! {
    rules {
        DURABILITY_RULE = "guarantee: an edit is undone only by a change that saw it, or by a stricter concurrent one";
        AUTHORITY_RULE = "guarantee: no sequence of requests gives a caller more authority than it was granted";
    }

    // The dotted store.
    /// A merge uses only the cell, not the version vector, to determine which changes were already seen.
    SeenMayComeBack "seen-may-come-back" BySeeds(2), "model: removed changes never reappear";
    /// Tombstones are never dropped.
    TombstonesKept "tombstones-kept" BySeeds(16), "design: deleted data never reappears; guarantee: bounded state";
    /// The digest covers the live keys, but not their values.
    DigestOfKeysAlone "digest-of-keys-alone" BySeeds(4), "design: digests and scrub";

    // Edits and authority.
    /// The latest of two concurrent edits replaces the whole object.
    LatestEditWins "latest-edit-wins" BySeeds(1219), DURABILITY_RULE;
    /// A token without grants changes the ownership records of administrators.
    OwnershipUnguarded "ownership-unguarded" BySeeds(19), AUTHORITY_RULE;

    // Cluster membership.
    /// An expelled node remains a member.
    OutComesBack "out-comes-back" BySeeds(8), "guarantee: members reject messages from an expelled node";

    // Recovery.
    /// A node that lost its database imports the users file again when it reaches no peer.
    UsersFileReimported "users-file-reimported" BySeeds(11),
        "guarantee: the users file never undoes a deletion or password change";
    /// A node treats a lost or damaged database as new and serves requests from it.
    LostDatabaseUnmarked "lost-database-unmarked" BySeeds(2), "guarantee: a lost database is unconfirmed";

    // Availability.
    /// A node serves while its first transfer is still in progress.
    SlowTransferCountsAsDone "slow-transfer-counts-as-done" BySeeds(541),
        "manual: a node that is catching up validates nothing";

    // Clocks.
    /// One wrong clock stops both nodes of a pair.
    OneVoteOutvotes "one-vote-outvotes" BySeeds(61),
        "manual: in a tie, only a clock that has just booted or jumped yields";

    // Deltas.
    /// A node keeps waiting for a delta that it no longer needs, and does not notify the sender.
    NeedlessDeltaAwaited "needless-delta-awaited" ByPlan("regressions/deltas-that-cross"), "protocol: deltas";

    // Incarnations, peers and rounds.
    /// A restarted node reuses the incarnation stored on its disk.
    IncarnationKept "incarnation-kept" BySeeds(2), "model: every restart begins a new incarnation";
    /// Acknowledgements from a peer's previous incarnation count for its current one.
    FormerIncarnationAcknowledges "former-incarnation-acknowledges" BySeeds(10),
        "model: an acknowledgement applies only to the incarnation that sent it";
    /// Changes that a peer is only presumed to have count as acknowledged.
    PresumedIsSaid "presumed-is-said" BySeeds(0), "design: vectors and deltas";
    /// A peer counts toward a majority as soon as a reply with the redemption is sent to it.
    SentCountsAsHeld "sent-counts-as-held" BySeeds(53), "guarantee: a code without PKCE is redeemed at most once";
    /// The node record that arrives last is kept, even if it is older.
    OlderRecordWins "older-record-wins" BySeeds(0), "design: signed records";
    /// A request gets no response if the peers queried for a missing key or client do not have it.
    CallerForgotten "caller-forgotten" BySeeds(0), "design: the state machine";
    /// A node detects only forward steps of its wall clock.
    ClockStepBackUndetected "clock-step-back-undetected" BySeeds(8), "design: time";

    // Frames.
    /// A replayed frame is accepted.
    NoncesForgotten "nonces-forgotten" BySeeds(3), "design: envelope";
    /// Private keys are written to the disk in clear text.
    SecretInRow "secret-in-row" BySeeds(10), "guarantee: private keys never appear in clear text";
    /// An audit entry does not list the users whom its change affects.
    AuditOmitsUsers "audit-omits-users" BySeeds(0), "manual: a search for a user finds every change to that user";
    /// A node that lost its database does not receive the earlier audit entries.
    LostAuditLogNotRepaired "lost-audit-log-not-repaired" ByTurmoilSeeds(148),
        "guarantee: every change can be traced to its author";

    // Malicious members.
    /// Timestamps are accepted no matter how far in the future they are.
    StampsUnjudged "stamps-unjudged" BySeeds(4278), "design: time";

    // What a node reports about itself. These are in the node crate.
    /// A node that every peer rejects reports itself as ready.
    ReadyWhileRefused "ready-while-refused" ByTurmoilSeeds(0), "manual: readiness";
    /// After a failed write, a node serves the state of its new incarnation before any of that state is durable.
    UndurableViewPublished "undurable-view-published" InTurmoil("regressions/lone-node-with-full-disk"),
        "manual: a node without peers and with a full disk still validates tokens";

    // Keys.
    /// A retired key is removed immediately, before its last token expires.
    KeyForgottenEarly "key-forgotten-early" BySeeds(3), "design: tokens and keys";
    /// A key that becomes active disappears from the node's record.
    SignerUnlisted "signer-unlisted" BySeeds(0), "design: tokens and keys";
    /// A fetched wrapping key is never listed in the node's record.
    WrappingKeyUnannounced "wrapping-unannounced" BySeeds(0), "design: tokens and keys";

    // Tokens.
    /// A token with the algorithm `none` is accepted without a signature.
    AlgNoneAccepted "alg-none-accepted" BySeeds(0), "RFC 8725, section 3.2";
    /// A node that has just started validates tokens and sessions before it has received revocations.
    AnswersBehind "answers-behind" BySeeds(64),
        "guarantee: a node whose data may be stale neither accepts nor rejects credentials";

    // Authorization codes, refresh tokens, devices and consent.
    /// A single-use refresh token can be reused indefinitely.
    RefreshNeverSpent "refresh-never-spent" BySeeds(370), "RFC 9700, section 4.14.2";
    /// A forwarded redemption that is retried after a lost response counts as a second redemption.
    RepeatedClaimRejected "repeated-claim-rejected" ByPlan("regressions/lost-claim-answer"),
        "guarantee: a valid code is not rejected as invalid";
    /// Every scan for pending back-channel logouts postpones their next attempt.
    LogoutRetryPostponed "logout-retry-postponed" BySeeds(90), "guarantee: apps receive a logout token at least once";
    /// A user who was denied access to an app can still use it.
    AppDenialUnread "app-denial-unread" InTurmoil("regressions/denied-user-of-paused-app"), "guarantee: a denied user cannot use the app";

    // The replica link.
    /// Nodes without the link secret are accepted although it is required.
    UnprovedLetIn "unproved-let-in" InTurmoil("link-secret-lost"),
        "guarantee: a stolen identity alone cannot open a replica link";

    // Imports.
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

    // Invitations of users and nodes.
    /// A node joins with an invitation that was revoked.
    RevokedNodeInvitationAccepted "revoked-invite-admits-node" InTurmoil("regressions/node-invitation-revoked"),
        "guarantee: every node that has received a revocation refuses the invitation";

    // Replicated settings.
    /// A node uses its own session lifetime instead of the cluster's.
    ClusterLifetimeIgnored "cluster-lifetime-ignored" BySeeds(46),
        "manual: the cluster's lifetimes apply on every node";

    // Nodes with stale data.
    /// A node that lacks a token's signing key confirms its revocation without storing it.
    UnknownKeyRevoked "unknown-key-revoked" ByPlan("regressions/revoked-where-the-key-is-unknown"),
        "guarantee: every node rejects a revoked token";

    // Denials.
    /// Deleting a client only removes it, so a concurrent edit restores it.
    DenyLoses "deny-loses" BySeeds(8), "design: deny wins";

    // Providers, disks and networks.
    /// SQLite does not store an update of a revocation.
    SqliteKeepsFirstEntry "sqlite-keeps-first-entry" ByTurmoilSeeds(283),
        "guarantee: a node that has received a revocation never accepts that credential again";

    // Combinations of features and faults.
    /// A code that its issuing node reports as spent is rejected, but its tokens are not revoked.
    SpentCodeNotRevoked "spent-code-not-revoked" BySeeds(153), "manual: a second redemption revokes the grant";
}

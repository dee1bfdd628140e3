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
    }

    // The tests in `core/tests/` detect these, so they are not in the catalog.
    unlisted {
        StrangersInvite,
        LastWordUnsaid,
        /// The merged cells are kept, but the version vector does not rise. Used for single merges, together with
        /// [`Mutant::PartsAsTheyCome`].
        VectorHeldBack,
        GroupsUnfiltered,
        FormerMembersReturn,
        EndedSessionReturns,
    }

    // The dotted store.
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
    /// Dropping a tombstone does not raise the garbage collection floor.
    FloorLost "floor-lost" BySeeds(2), "design: the garbage collection floor";
    /// Tombstones are dropped before the peers have acknowledged them, and the garbage collection floor does not rise.
    TombstonesDroppedEarly "tombstones-dropped-early" BySeeds(0),
        "model: a tombstone is kept until the peers acknowledge it or the floor covers it";
    /// Tombstones are never dropped.
    TombstonesKept "tombstones-kept" BySeeds(16), "design: deleted data never reappears; guarantee: bounded state";
    /// The digest covers the live keys, but not their values.
    DigestOfKeysAlone "digest-of-keys-alone" BySeeds(4), "design: digests and scrub";

    // LDAP.
    /// An open LDAP connection keeps its access after its credentials are revoked.
    LdapBindingUnchecked "ldap-binding-unchecked" InTurmoil("regressions/ldap-access"),
        "guarantee: signing a user out ends their LDAP connections on every node";
    /// A user who has a second factor binds with their account password.
    LdapBindSkipsSecondFactor "ldap-bind-skips-factor" InTurmoil("regressions/ldap-access"),
        "guarantee: a password alone never signs in a user who has a second factor";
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
    /// Unchanged files restore a membership that an administrator removed.
    ApplyRestoresMembership "apply-restores-membership" BySeeds(499), DURABILITY_RULE;
    /// A token without grants changes the ownership records of administrators.
    OwnershipUnguarded "ownership-unguarded" BySeeds(19), AUTHORITY_RULE;

    // Revocation.
    /// A session from a partitioned node outlives the cutoff that revokes it.
    CutoffExpiresDuringPartition "cutoff-expires-during-partition" BySeeds(118_479), REVOCATION_RULE;
    /// Revoking all sessions writes only cutoffs, and no permanent marks.
    ClusterRevocationExpires "cluster-revocation-expires" BySeeds(7), REVOCATION_RULE;
    /// An app receives a scope that its MCP server has removed.
    FixedMcpClientKeepsScope "fixed-mcp-client-keeps-scope" BySeeds(41), REVOCATION_RULE;
    /// A deleted user's token registers an app.
    RegistrationIgnoresUser "registration-ignores-user" BySeeds(62), REVOCATION_RULE;
    /// An API token for another owner survives its creator.
    ApiTokenOutlivesCreator "api-token-outlives-creator" BySeeds(962), REVOCATION_RULE;
    /// A node invitation survives its creator.
    NodeInvitationOutlivesCreator "node-invitation-outlives-creator" BySeeds(7), REVOCATION_RULE;
    /// Enrolling a first factor revokes the links that the user created.
    FirstFactorEndsLinks "first-factor-ends-links" BySeeds(72), REVOCATION_RULE;

    // Cluster membership.
    /// An expelled node remains a member.
    OutComesBack "out-comes-back" BySeeds(8), "guarantee: members reject messages from an expelled node";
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

    // Availability.
    /// An unconfirmed node accepts changes other than restrictions.
    UnconfirmedNodeWrites "unconfirmed-node-writes" BySeeds(2), AVAILABILITY_RULE;
    /// A wrong password returns 503 if a peer does not respond.
    WrongGuessUnavailable "wrong-guess-unavailable" BySeeds(17), AVAILABILITY_RULE;
    /// A node serves while its first transfer is still in progress.
    SlowTransferCountsAsDone "slow-transfer-counts-as-done" BySeeds(541),
        "manual: a node that is catching up validates nothing";

    // Clocks.
    /// One wrong clock stops both nodes of a pair.
    OneVoteOutvotes "one-vote-outvotes" BySeeds(61),
        "manual: in a tie, only a clock that has just booted or jumped yields";
    /// A fast clock deletes revocations immediately.
    PurgeIsFinal "purge-is-final" BySeeds(32), REVOCATION_RULE;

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
    /// A node that catches up loses the cells that were sent in compressed form.
    CompressedCellsDropped "compressed-cells-dropped" BySeeds(14), "protocol: deltas";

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
    /// A replayed frame is accepted.
    NoncesForgotten "nonces-forgotten" BySeeds(3), "design: envelope";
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
    /// A node that lost its database does not receive the earlier audit entries.
    LostAuditLogNotRepaired "lost-audit-log-not-repaired" ByTurmoilSeeds(148),
        "guarantee: every change can be traced to its author";

    // Malicious members.
    /// Timestamps are accepted no matter how far in the future they are.
    StampsUnjudged "stamps-unjudged" BySeeds(4278), "design: time";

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
    /// A token with the algorithm `none` is accepted without a signature.
    AlgNoneAccepted "alg-none-accepted" BySeeds(0), "RFC 8725, section 3.2";
    /// Revocations are dropped an epoch before the revoked tokens have expired.
    RevocationPurgedEarly "revocation-purged-early" BySeeds(14), "design: expiring sets";
    /// A node that has just started validates tokens and sessions before it has received revocations.
    AnswersBehind "answers-behind" BySeeds(64),
        "guarantee: a node whose data may be stale neither accepts nor rejects credentials";

    // Kerberos and HBAC.
    /// A used Kerberos token is accepted again after its unauthenticated parts are changed.
    KerberosWrappingHashed "kerberos-wrapping-hashed" InTurmoil("regressions/kerberos"),
        "guarantee: a Kerberos authenticator is used once in a connected cluster";
    /// A recheck keeps the members of the HBAC group when the rules allow no user.
    HbacRemovalDeferred "hbac-removal-deferred" InTurmoil("regressions/kerberos"),
        "guarantee: unreadable HBAC rules grant no access";

    // Authorization codes, refresh tokens, devices and consent.
    /// A single-use refresh token can be reused indefinitely.
    RefreshNeverSpent "refresh-never-spent" BySeeds(370), "RFC 9700, section 4.14.2";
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
    /// A back-channel logout is marked as delivered although it was never sent.
    VisitedAppUntold "visited-app-untold" BySeeds(5), "OpenID Connect Back-Channel Logout, section 2.5";
    /// Every scan for pending back-channel logouts postpones their next attempt.
    LogoutRetryPostponed "logout-retry-postponed" BySeeds(90), "guarantee: apps receive a logout token at least once";
    /// An app admits all users, regardless of its access rule.
    AppRuleUnread "app-rule-unread" BySeeds(1), "guarantee: an app's access rule is enforced";
    /// A user who was denied access to an app can still use it.
    AppDenialUnread "app-denial-unread" InTurmoil("regressions/denied-user-of-paused-app"), "guarantee: a denied user cannot use the app";

    // The replica link.
    /// A proof of the link secret from one session is accepted in any other session.
    ExporterUnbound "exporter-unbound" InTurmoil("link-stolen-keys"), "design: the replica link";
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
    /// The cookie of one host of a wildcard app is accepted on the other hosts.
    SiteCookieOpensOtherHost "site-cookie-opens-other-host" InTurmoil("regressions/forward-auth"),
        "guarantee: a site's cookie is bound to its origin";
    /// A wildcard app serves a host that another app has registered.
    WildcardBeatsExactOrigin "wildcard-beats-exact-origin" InTurmoil("regressions/forward-auth"),
        "guarantee: the most specific app decides who may open a host";
    /// A password link stays valid after the API token that created it is revoked.
    LinkOutlivesApiToken "link-outlives-api-token" InTurmoil("regressions/api-token-rights"),
        "manual: revoking an API token ends the links that it created";
    /// A transfer on one side of a partition overrides an earlier revocation on the other side.
    TransferRevivesApiToken "transfer-revives-api-token" ByPlan("regressions/api-token-partition"),
        "guarantee: a partition never revives a revoked API token";
    /// A revoked refresh token works while its MCP server allows reuse.
    ReusableRefreshOutlivesRevocation "reusable-refresh-outlives-revocation" ByTurmoilSeeds(7), REVOCATION_RULE;
    /// A user who is denied access to a SAML app still gets assertions for it.
    SamlAccessUnchecked "saml-access-unchecked" InTurmoil("regressions/saml"),
        "guarantee: every way to reach an app passes its access rule";
    /// An email confirmation link is accepted again after it was used.
    EmailLinkReusable "email-link-reusable" InTurmoil("regressions/own-email-change"), "guarantee: a link is single-use";

    // Imports.
    /// A repeated import creates a user again who was deleted after the first one.
    ImportRestoresUser "import-restores-user" InTurmoil("regressions/import-repeated"),
        "guarantee: a repeated import skips what it already wrote";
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

    // Renames.
    /// A renamed user takes precedence over a user who was created with that name concurrently.
    AliasBeatsKey "alias-beats-key" ByPlan("regressions/conflicting-renames"),
        "guarantee: an original name always finds its owner";

    // Invitations of users and nodes.
    /// Concurrent uses of an invitation overwrite each other in the merge.
    InvitationUsesLostInMerge "invite-uses-lost" ByPlan("regressions/invitation-in-a-partition"),
        "guarantee: after a partition, every use of an invitation counts and an excess is shown";
    /// A node joins with an invitation that was revoked.
    RevokedNodeInvitationAccepted "revoked-invite-admits-node" InTurmoil("regressions/node-invitation-revoked"),
        "guarantee: every node that has received a revocation refuses the invitation";

    // Concurrent changes to one account.
    /// A second factor that is written concurrently with a reset of the user's factors stays valid.
    FactorOutlivesReset "factor-outlives-reset" ByPlan("regressions/account-conflicts"), "guarantee: the safer value wins";

    // Policies.
    /// Of two concurrent policies, the later one applies even if it is laxer.
    LaterPolicyWins "later-policy-wins" ByPlan("regressions/two-factor-policy"),
        "guarantee: a partition never weakens a policy";
    /// Two concurrent first enrolments do not invalidate each other.
    ConcurrentEnrolmentsValid "concurrent-enrolments-valid" ByPlan("regressions/enrolment"),
        "guarantee: the safer value wins";

    // The node's HTTP interface.
    /// The admin API lets the help desk reset a user's second factors.
    HelpDeskResetsFactors "help-desk-resets-factors" InTurmoil("regressions/help-desk-routes"),
        "guarantee: the help desk can only view users and create links";
    /// The password form of a link uses the link that the browser opened last.
    LinkFormUsesLatestLink "link-form-uses-latest-link" InTurmoil("regressions/two-users-share-a-browser"),
        "guarantee: a form acts only on the user whom its page shows";
    /// A form saves all its fields, and undoes the changes made while it was open.
    StaleFormOverwrites "stale-form-overwrites" ByTurmoilSeeds(679), DURABILITY_RULE;

    // Groups and claims.
    /// The access tokens of an app from Keycloak name the cluster's issuer instead of the realm's.
    RealmIssuerIgnored "realm-issuer-ignored" InTurmoil("regressions/keycloak-urls"),
        "guarantee: an app receives one issuer in all responses and tokens, from every node";
    /// A claim mapping sends roles that the app may not see.
    MappedRolesUnfiltered "mapped-roles-unfiltered" ByTurmoilSeeds(262),
        "guarantee: an app receives only the roles that its settings and granted scopes list";
    /// A token without the administrators grant edits the attribute that an app receives as email.
    MappedIdentityUnguarded "mapped-identity-unguarded" ByTurmoilSeeds(16),
        "guarantee: no sequence of requests gives a caller more authority than it was granted";
    /// A merge keeps every claim mapping that either side has.
    RemovedMappingReturns "removed-mapping-returns" ByTurmoilSeeds(16),
        "guarantee: an acknowledged change is undone only by a change that saw it";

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
    /// A node uses its own session lifetime instead of the cluster's.
    ClusterLifetimeIgnored "cluster-lifetime-ignored" BySeeds(46),
        "manual: the cluster's lifetimes apply on every node";
    /// A user is not notified of a new password.
    PasswordChangeUnannounced "password-change-unannounced" ByTurmoilSeeds(301),
        "manual: users are notified when their password or factors change";

    // Declarative configuration.
    /// A configuration changes and removes the objects of other configurations.
    ApplyIgnoresOwner "apply-ignores-owner" InTurmoil("regressions/concurrent-applies"),
        "guarantee: a configuration removes only what it owns";

    // Rechecks of directory users.
    /// A recheck signs out all directory users when the directory is unreachable.
    OutageSignsOut "outage-signs-out" ByPlan("regressions/directory-outage-and-removal"),
        "guarantee: a directory outage signs no one out";

    // Credentials and their revocation.
    /// Signing in again starts a new session, and leaves the former one open.
    SessionNotContinued "session-not-continued" ByPlan("regressions/sign-out-of-an-extended-session"),
        "guarantee: one sign-out reaches every app of a browser";
    /// A sign-out is forgotten when the presented cookie expires, although a renewed cookie lasts longer.
    SignOutExpiresWithCookie "sign-out-expires-with-cookie" ByPlan("regressions/sign-out-during-sign-in"),
        "guarantee: a sign-out outlives every cookie of the session";
    /// The record of a session's apps expires with the session's first cookie.
    RenewedSessionForgetsApps "renewed-session-forgets-apps" ByPlan("regressions/sign-out-of-an-extended-session"),
        "guarantee: one sign-out reaches every app of a browser";
    /// A user who reuses a deleted user's username also gets their sub.
    SubFromName "sub-from-name" BySeeds(5), "guarantee: a reused username identifies a different user";
    /// An upgraded hash is written as a new password, and conflicts with a concurrent password change.
    RehashRewritesCredential "rehash-rewrites-credential" InTurmoil("regressions/imported-hash"),
        "guarantee: a rehash is not a new password";
    /// A read-only response is sent before the state that it depends on is durable.
    ReadsDoNotWait "reads-do-not-wait" BySeeds(3), "guarantee: a change is not visible before it is durable";
    /// A group membership written concurrently with its user's deletion applies to the next user with that name.
    GroupsInherited "groups-inherited" ByPlan("regressions/audit-after-leftover-membership"), "guarantee: a reused username identifies a different user";
    /// An exchanged token outlives the grant of the original token.
    ExchangeOwnGrant "exchange-own-grant" ByPlan("regressions/exchange-after-revocation-and-denial"),
        "guarantee: revoking a grant revokes all tokens derived from it";

    // Nodes with stale data.
    /// A node that lacks a token's signing key confirms its revocation without storing it.
    UnknownKeyRevoked "unknown-key-revoked" ByPlan("regressions/revoked-where-the-key-is-unknown"),
        "guarantee: every node rejects a revoked token";

    // Denials.
    /// Deleting a client only removes it, so a concurrent edit restores it.
    DenyLoses "deny-loses" BySeeds(8), "design: deny wins";

    // Providers, disks and networks.
    /// A trusted browser makes a provider's old sign-in fresh.
    TrustedBrowserRenewsAuthTime "trusted-browser-renews-auth-time" BySeeds(159), SIGN_IN_RULE;
    /// SQLite does not store an update of a revocation.
    SqliteKeepsFirstEntry "sqlite-keeps-first-entry" ByTurmoilSeeds(283),
        "guarantee: a node that has received a revocation never accepts that credential again";
    /// A search of the audit log by user finds only entries whose subject is the user's name.
    AuditSearchReadsOnlySubject "audit-search-reads-only-subject" ByTurmoilSeeds(1054),
        "manual: a search by user finds everything by or about that user";

    // Combinations of features and faults.
    /// A code that its issuing node reports as spent is rejected, but its tokens are not revoked.
    SpentCodeNotRevoked "spent-code-not-revoked" BySeeds(153), "manual: a second redemption revokes the grant";
    /// A node that is missing changes answers forward auth checks.
    SiteCheckWhileStale "site-check-while-stale" BySeeds(26), AVAILABILITY_RULE;
    /// A consent is invalid if its node's clock is behind the app's creation.
    ConsentComparesClocks "consent-compares-clocks" BySeeds(94), REVOCATION_RULE;
    /// A session survives a password change whose cutoff arrived before the new password.
    EarlyCutoffMisses "early-cutoff-misses" ByPlan("regressions/sign-in-during-transfer"), REVOCATION_RULE;
    /// A member that is rejected as unknown does not prove its membership.
    MemberNeverPresents "member-never-presents" BySeeds(20),
        "guarantee: two members converge if one knows the other's address";
}

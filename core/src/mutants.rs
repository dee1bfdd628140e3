//! Mutants: deliberate bugs that tests enable one at a time, to prove that some check detects each of them. Without
//! the `mutants` feature, [`on`] is always false, so the hooks cost nothing in production.
//!
//! Product code uses four hooks: [`enforce`], [`trigger`], [`perform!`] and [`mutate!`]. To read the production rule,
//! ignore the hook and the mutant's name, and skip the block of a `mutate!`.

/// A deliberate bug, implemented as a hook where a rule is enforced. It is caught by this crate's tests, or by
/// the check named in the simulator's catalogue in `sim/src/mutants/`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the testbed's catalogue describes each mutant")]
pub enum Mutant {
    // The dotted store.
    NoFullSync,
    FullSyncDeletesByAbsence,
    SeenMayComeBack,
    SenderVectorIgnored,
    ShallowContext,
    OrderOfArrival,
    LastWriterWins,
    CounterFromCells,
    ClockNotHybrid,
    FloorLost,
    TombstonesDroppedEarly,
    TombstonesKept,
    DigestKeepsTheDead,
    DigestOfKeysAlone,
    // LDAP.
    LdapBindingUnchecked,
    LdapBindSkipsRule,
    LdapBindSkipsSecondFactor,
    LdapFailedBindKeepsIdentity,
    LdapGuessesUnlimited,
    LdapListsAllUsers,
    LdapUserReadsAll,
    // The explanation of access.
    WhyIgnoresDenial,
    WhyIgnoresProtocol,
    // Edits and authority.
    LatestEditWins,
    DeletionLosesMerge,
    ApplyReversesProtection,
    ApplyRestoresMembership,
    OwnershipUnguarded,
    OffboardingKeepsSchedule,
    SessionNotRechecked,
    LesserCredentialGainsRole,
    // Revocation.
    CutoffExpiresDuringPartition,
    ClusterRevocationExpires,
    ConsentRevocationExpires,
    AccessRevocationExpires,
    OnlyAppPasswordsSwept,
    AppPasswordOutlivesProvider,
    FixedMcpClientOutlivesRevocation,
    FixedMcpClientKeepsScope,
    RegistrationIgnoresUser,
    RevokedRefreshTokenSignsOut,
    RevokedSiteCookieSignsOut,
    LdapListsEndedAccounts,
    ApiTokenOutlivesCreator,
    NodeInvitationOutlivesCreator,
    PrunedTokenEndsLinks,
    FirstFactorEndsLinks,
    // Cluster membership.
    FormerWrappingKept,
    MembersExpel,
    OutComesBack,
    StrangersInvite,
    LastWordUnsaid,
    LostKeyMissed,
    OutStaysReady,
    ExpulsionForgotten,
    ExpelledInviterTrusted,
    // Recovery.
    UsersFileReimported,
    LostDatabaseUnmarked,
    RestoredDatabaseUnmarked,
    MarkedPeerConfirms,
    OutdatedDeltaConfirms,
    AcceptKeepsKeys,
    // Availability.
    UnreadyNodeValidates,
    UnconfirmedNodeWrites,
    AbsenceIgnored,
    RestoredMembersTrusted,
    DeadPeerAwaited,
    AnnouncementNeverExpires,
    WrongGuessUnavailable,
    SlowTransferCountsAsDone,
    ShortStopWaits,
    // Clocks.
    OneVoteOutvotes,
    ClockVotesNeverExpire,
    StableClockDistrusted,
    PurgeMarkUnchecked,
    PurgeIsFinal,
    SlowClockShortensCutoffs,
    ReplayFloorStaysAhead,
    // Deltas.
    VectorCommitsEarly,
    PartsAsTheyCome,
    /// The merged cells are kept, but the version vector does not rise. Used for single merges, together with
    /// [`Mutant::PartsAsTheyCome`].
    VectorHeldBack,
    MovingView,
    VectorReadLate,
    NeedlessDeltaAwaited,
    CutsShareANumber,
    CompressedCellsDropped,
    // Incarnations, peers and rounds.
    IncarnationKept,
    FormerIncarnationAcknowledges,
    YourIncarnationIgnored,
    PresumedIsSaid,
    PresumedIsNotAsked,
    OvertakenReplyCounts,
    CellsOvertakeRevocations,
    ContestedRedemptionOmitted,
    SentCountsAsHeld,
    OlderRecordWins,
    VersionsUntold,
    HeartbeatNever,
    NeverSkips,
    BackoffWithoutEnd,
    CallerForgotten,
    PartCountsAsAnswer,
    ClockStepBackUndetected,
    BootTimeUncorrected,
    // Frames.
    SignatureUnchecked,
    NoncesForgotten,
    ReplayWindowOffByOne,
    PacketInClear,
    SecretInRow,
    AuditOmitsUsers,
    SyncedUserAuditedLocally,
    AccessReviewIgnoresRule,
    TrailForgotten,
    AuditEntryNotSent,
    LostAuditLogNotRepaired,
    // Malicious members.
    MarksUnverified,
    StampsUnjudged,
    AlarmSilent,
    CloneGoesOn,
    ImpostorUnheard,
    // What a node reports about itself. These are in the node crate.
    WaitTimeoutIgnored,
    ReadyWhileRefused,
    UndurableViewPublished,
    // Keys.
    KidReused,
    KeyForgottenEarly,
    RetiredKeyHintRejected,
    WithdrawnKeyHintTrusted,
    SignBeforePublish,
    RetiredKeyRevived,
    LaterIncarnationUnheard,
    SignerUnlisted,
    WrappingKeyUnannounced,
    WrappingKeyRetiredEarly,
    // Tokens.
    SkewForgotten,
    ExpiryWithLeeway,
    AlgNoneAccepted,
    IssuerUnchecked,
    RevocationPurgedEarly,
    RevocationNotStored,
    RevocationUnread,
    DeletedClientKept,
    AnswersBehind,
    StrangersTold,
    CutoffUnread,
    EndedSessionServed,
    DisabledUserServed,
    // Kerberos and HBAC.
    KerberosReplayAccepted,
    KerberosWrappingHashed,
    KerberosRealmUnchecked,
    KerberosMatchesLocalUser,
    KerberosCountsAsFresh,
    KerberosUndoesSignOut,
    DisabledHbacRuleAllows,
    HbacRemovalDeferred,
    // Authorization codes, refresh tokens, devices and consent.
    StolenCodeServed,
    RefreshedAfterLogout,
    RefreshNeverSpent,
    StrictCodeHasty,
    SpentCodeGranted,
    UnknownCodeGranted,
    UnreachableIssuerGrants,
    IssuerSkipsClaim,
    RepeatedClaimRejected,
    TwoNodesUseMajority,
    MinorityUsesMajority,
    ArbiterCapabilityIgnored,
    RefusedDeviceServed,
    ConsentUnasked,
    ConsentOutlivesCutoff,
    TakenBackServed,
    RetryIsTheft,
    VisitedAppUntold,
    LogoutRetryPostponed,
    AppRuleUnread,
    AppDenialUnread,
    IntrospectorRuleUnread,
    // The replica link.
    ExporterUnbound,
    LinkIdsUnread,
    UnprovedLetIn,
    WithdrawnSecretKept,
    PreviousSecretRefused,
    // Links, forward auth, API tokens, app passwords, MCP, SAML and second factors.
    LinkWithoutCutoffs,
    LinkMakerUnjudged,
    SiteCookieOutlivesSession,
    SiteCookieOutlivesDenial,
    SiteCookieOpensOtherHost,
    SiteRuleUnchecked,
    SiteCodeUnbound,
    SiteCodeNeverExpires,
    WildcardBeatsExactOrigin,
    ForgedHeaderAdmitted,
    CrossOriginWriteAdmitted,
    OriginalUrlSelectsSite,
    AmbiguousPathPublic,
    LinkOutlivesMakerCutoff,
    LinkOutlivesRole,
    LinkOutlivesApiToken,
    ApiTokenNeverExpires,
    ApiTokenOutlivesOwner,
    ApiTokenExceedsOwner,
    ApiTokenGrantUnchecked,
    TransferRevivesApiToken,
    AppPasswordNeverExpires,
    AppPasswordOpensOtherApp,
    AppPasswordOutlivesRevocation,
    AppPasswordSkipsRule,
    AppPasswordIgnoresMarks,
    McpRuleUnread,
    McpCutoffUnread,
    McpClientListUnread,
    McpConsentShared,
    ReusableRefreshOutlivesRevocation,
    McpDocumentIdUnchecked,
    SamlAccessUnchecked,
    SamlConsumerUnchecked,
    SamlForceAuthnIgnored,
    SamlDeletionBeatsSwitch,
    LinkOutlivesAddress,
    MailedLinkOpensAdministrator,
    LinkSessionServed,
    NewAddressStaysVerified,
    EmailLinkOutlivesCutoff,
    EmailLinkReusable,
    SourceChangeKeepsLinks,
    SourceTakesAddress,
    LinkedAccountUpdatesProfile,
    NewPasswordEndsNothing,
    PasswordPolicyIgnored,
    SecondFactorUnasked,
    AnyPasskeyIsTwoFactors,
    // Imports.
    ImportRestoresUser,
    ImportGrantsRole,
    BulkInvitesTwice,
    RejectedAccountAbandoned,
    MinorityActivatesAccounts,
    FailedEventDropped,
    ScimIdDependsOnNode,
    ImportMergesSources,
    ImportEnablesUser,
    ImportDropsFactor,
    ImportOpensApp,
    UpgradeRewritesSecret,
    // Imported identities.
    FormerSubjectIgnored,
    FormerSubjectInherited,
    ImportedSubReused,
    SharedSubjectServed,
    ImportedAuthenticatorSkipped,
    ImportedPasskeyOptional,
    // Renames.
    RenameReachesAllApps,
    ContestedAliasResolves,
    AliasBeatsKey,
    AliasInherited,
    DeletedNameClaimed,
    // Invitations of users and nodes.
    InvitationLimitIgnored,
    InvitationUsesLostInMerge,
    InvitationOutlivesRevocation,
    InvitationOutlivesRole,
    InvitationOutlivesDisabling,
    InvitationGrantsRole,
    InvitationGrantsRecreatedGroup,
    RevokedNodeInvitationAccepted,
    // Concurrent changes to one account.
    LaterPasswordWins,
    LaterAddressWins,
    FactorOutlivesReset,
    // Policies.
    LaterPolicyWins,
    PolicyUncheckedOnSession,
    PolicyUncheckedOnGrant,
    EnrolmentTicketOpensSession,
    EnrolmentAfterResetNeedsNoLink,
    ConcurrentEnrolmentsValid,
    // The node's HTTP interface.
    SessionAlwaysPersistent,
    CookieOutlivesBrowser,
    CookieInsecureBehindProxy,
    HelpDeskResetsFactors,
    ShownUserUnchecked,
    LinkFormUsesLatestLink,
    ConsoleDenyAllAllowsAll,
    StaleFormOverwrites,
    // Groups and claims.
    GroupsToldToAll,
    GroupsUnfiltered,
    AccessTokenClaimsUnscoped,
    RealmIssuerIgnored,
    PkceExemptionStays,
    MappedRolesUnfiltered,
    MappedIdentityUnguarded,
    RemovedMappingReturns,
    DirectoryTakesAll,
    AllowedGroupsUnchecked,
    FormerMembersReturn,
    // Replicated settings.
    ProviderOutlivesRemoval,
    LaxerSettingWins,
    SecretFollowsServer,
    DarkLogoIgnored,
    RemovedProviderKeepsSessions,
    SettingsAppliedOnlyLocally,
    ClusterLifetimeIgnored,
    ForbiddenAddressConfirmed,
    PasswordChangeUnannounced,
    RetentionUnguarded,
    // Declarative configuration.
    ApplyIgnoresOwner,
    ApplyRemovesShared,
    OwnershipByName,
    ApplyAlwaysOverwrites,
    ApplyLiftsConcurrentDisabling,
    // Rechecks of directory users.
    RemovedUserKeepsAccess,
    OutageSignsOut,
    PartialAnswerSignsOut,
    // Credentials and their revocation.
    OfflineOutlivesCutoff,
    EndedSessionReturns,
    SessionNotContinued,
    OtherUsersSessionContinued,
    SignOutExpiresWithCookie,
    RenewedSessionForgetsApps,
    CodeUnjudged,
    SubFromName,
    OtherPasswordOpens,
    RehashOutlivesPassword,
    RehashRewritesCredential,
    ConsentCoversMore,
    ReadsDoNotWait,
    SecondAppUntold,
    GroupsInherited,
    OldSecretKept,
    VerifierOptional,
    RefreshWidensScope,
    ExchangeOwnGrant,
    // Nodes with stale data.
    UnheardIsNo,
    UnknownKeyRevoked,
    // Denials.
    DenyLoses,
    // Providers, disks and networks.
    SilentUpstreamCountsAsFresh,
    TrustedBrowserRenewsAuthTime,
    RowDamageUnrecognized,
    SilentAddressBlocksHost,
    SqliteKeepsFirstEntry,
    AuditSearchReadsOnlySubject,
    RowChecksumIgnored,
    MailNotRetried,
    // Combinations of features and faults.
    WithdrawnKeyRefreshes,
    ConfirmedWithoutRevocations,
    SpentCodeNotRevoked,
    SiteCheckWhileStale,
    SamlEchoesContext,
    SamlNameIdShared,
    SamlNeverStepsUp,
    ConsentComparesClocks,
    StaleNodeMailsLinks,
    ExpiredCutoffReturns,
    EarlyCutoffMisses,
    MemberNeverPresents,
}

/// The outcome of a check, which [`enforce`] can override.
pub trait Check {
    /// The outcome if the check passes.
    const PASSED: Self;
}

impl Check for bool {
    const PASSED: bool = true;
}

impl<E> Check for Result<(), E> {
    const PASSED: Self = Ok(());
}

/// Returns `requirement`. With the mutant, it is still evaluated, but always passes.
#[inline(always)]
#[must_use]
pub fn enforce<T: Check>(mutant: Mutant, requirement: T) -> T {
    if on(mutant) { T::PASSED } else { requirement }
}

/// Returns `condition`, which triggers a refusal or another action. With the mutant, it is still evaluated, but the
/// result is false.
#[inline(always)]
#[must_use]
pub fn trigger(mutant: Mutant, condition: bool) -> bool {
    condition && !on(mutant)
}

/// Marks a block of wrong code, which runs only with the mutant.
///
/// `mutate!(X, { wrong })` adds it. `mutate!(X, correct, { wrong })` evaluates it instead of `correct`.
#[doc(hidden)]
#[macro_export]
macro_rules! __mutate {
    ($mutant:ident, $wrong:block) => {
        if $crate::mutants::on($crate::mutants::Mutant::$mutant) $wrong
    };
    ($mutant:ident, $correct:expr, $wrong:block) => {
        if $crate::mutants::on($crate::mutants::Mutant::$mutant) $wrong else { $correct }
    };
}

/// Runs a block of production code, which the mutant skips.
#[doc(hidden)]
#[macro_export]
macro_rules! __perform {
    ($mutant:ident, $step:block) => {
        if !$crate::mutants::on($crate::mutants::Mutant::$mutant) $step
    };
}

#[doc(inline)]
pub use {__mutate as mutate, __perform as perform};

#[cfg(not(feature = "mutants"))]
mod planted {
    /// Returns true if this rule is switched off, which this build does not support.
    #[inline(always)]
    pub const fn on(_: super::Mutant) -> bool {
        false
    }

    /// Runs `act` with every rule in force.
    #[inline(always)]
    pub fn beside<T>(_: super::Mutant, _: bool, act: impl FnOnce() -> T) -> T {
        act()
    }
}

#[cfg(feature = "mutants")]
mod planted {
    use std::cell::Cell;

    use super::Mutant;

    thread_local! {
        static PLANTED: Cell<(Option<Mutant>, Option<Mutant>)> = const { Cell::new((None, None)) };
    }

    /// Switches off one rule on this thread. `None` restores all rules.
    pub fn plant(bug: Option<Mutant>) {
        PLANTED.set((bug, None));
    }

    /// Returns true if this rule is switched off on this thread.
    pub fn on(bug: Mutant) -> bool {
        let (planted, beside) = PLANTED.get();
        planted == Some(bug) || beside == Some(bug)
    }

    /// Runs `act` with this rule switched off too, if `also` is true.
    pub fn beside<T>(bug: Mutant, also: bool, act: impl FnOnce() -> T) -> T {
        let before = PLANTED.get();
        if also {
            PLANTED.set((before.0, Some(bug)));
        }
        let done = act();
        PLANTED.set(before);
        done
    }
}

pub use planted::*;

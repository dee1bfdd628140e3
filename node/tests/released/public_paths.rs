//! Every Rust path that was public at 5d571e724 still resolves. Do not rename anything here.

#![allow(unused_imports)]

/// Imports names without binding them, since several modules export the same name.
macro_rules! resolves {
    ($($module:ident)::+: $($name:ident)+) => { use $($module)::+::{$($name as _),+}; };
}

resolves! { symbolon_api: access api_tokens app_passwords audit auth bulk clients configuration directory error groups
health import invitations keys mail members names nodes offboarding page plain presets provisioning readiness receipt
recovery saml scim sessions settings statistics status users webhooks }
resolves! { symbolon_api::access: AccessVerdict }
resolves! { symbolon_api::api_tokens: ApiTokenInfo CreatedApiToken NewApiToken NewOwner }
resolves! { symbolon_api::app_passwords: AppPasswordInfo AppPasswordList }
resolves! { symbolon_api::audit: AuditChange AuditGap AuditLine AuditLog AuditQuery GapKind SilentNode }
resolves! { symbolon_api::auth: Credentials CurrentSession }
resolves! { symbolon_api::bulk: BulkAction BulkRequest BulkResult DEFERRAL_PAUSE_S InvitationSummary PlannedRow
SORT_ORDERS UpdatePlan UpdateRow UpdateRows UserEdit UserMatches UserQuery UserSummary sort_key }
resolves! { symbolon_api::clients: AppConnection ClientResponse ClientSecret CreatedClient }
resolves! { symbolon_api::configuration: ApplyBody ApprovedStep ConfigurationExport ConfigurationObject
ConfigurationPlan ExportQuery MAX_BODY_BYTES MassRemoval ObjectName PATH PlanBody PlanProblem PlannedStep ReleaseBody
ReleasedObjects RunOptions StepNote }
resolves! { symbolon_api::directory: RecheckBody RecheckResult }
resolves! { symbolon_api::error: ErrorBody ErrorReason }
resolves! { symbolon_api::groups: GroupResponse RoleGroupNames }
resolves! { symbolon_api::health: Health Severity }
resolves! { symbolon_api::import: ImportCounts ImportOptions ImportReport ImportRequest ImportedApp ImportedGroup
ImportedPasskey ImportedScope ImportedTotp ImportedUser Note Notice Records }
resolves! { symbolon_api::invitations: CreatedInvitation InvitationBody InvitationResponse JoinedUser }
resolves! { symbolon_api::keys: KeyList NewWrappingKey SigningKeyInfo WrappingKeyInfo }
resolves! { symbolon_api::mail: TestMailBody TestMailResult }
resolves! { symbolon_api::members: CaKeyHolders CaKeyRecipient Founding LeaveResult ListedNodeInvitation Member
MemberList NodeInvitation NodeInvitationList Statements }
resolves! { symbolon_api::names: NameConflict NewName }
resolves! { symbolon_api::nodes: KnownNode NodeList Peer }
resolves! { symbolon_api::offboarding: CompletedOffboarding OffboardingApp OffboardingRequest OffboardingStatus
ScheduledOffboarding }
resolves! { symbolon_api::page: Listed PageItem Pagination }
resolves! { symbolon_api::plain: PlainEntry }
resolves! { symbolon_api::presets: PRESETS Preset PresetParameter }
resolves! { symbolon_api::provisioning: AppProvisioning ProvisionedAccount ProvisioningApproval ProvisioningItem
ProvisioningList ProvisioningPlan }
resolves! { symbolon_api::readiness: Condition Readiness }
resolves! { symbolon_api::receipt: Receipt WithReceipt }
resolves! { symbolon_api::recovery: DatabaseReview ResumeRequest RollbackResult }
resolves! { symbolon_api::saml: SamlCertificateInfo }
resolves! { symbolon_api::scim: NewScimToken ScimLink ScimSourceInfo }
resolves! { symbolon_api::sessions: AuthorizedApp BrowserSession RevokedSessions SessionList }
resolves! { symbolon_api::settings: AdoptBody NodeTestResult PendingDeletion SettingsBody SettingsList SettingsSection
SettingsTestBody SettingsTestResult }
resolves! { symbolon_api::statistics: MemberAddress PeerCounts Statistics }
resolves! { symbolon_api::status: ClusterStatus NodeStatus PeerStatus }
resolves! { symbolon_api::users: CreatedUser LinkQuery PasswordLink UserBody UserResponse }
resolves! { symbolon_api::webhooks: WebhookDeliveries WebhookDelivery WebhookList WebhookSecret WebhookStatus }
resolves! { symbolon_core: IS_DEV_BUILD admin admission apps ask characters config crdt crypto delivery dn envelope
fault gossip keys link login mutants oauth provisioning query replica request state testkit time uri wire }
resolves! { symbolon_core::admin: API_TOKEN_PREFIX AcceptDatabase AccessExplanation AddGroup AddUser ApiTokenFault
AuthenticateApiToken BulkEdit BulkStep CancelOffboarding ClearClone ClientOptions CompleteReview Conditional
ConfirmFailover CreateApiToken CreateClient CreateClientWithOptions CreateGiven CreateInvitation CreateScimToken
Created CreatedApiToken DEFAULT_TOKEN_LIFETIME DeleteClient DeleteGroup DeleteUser Departure DuringBootstrap
EditClient EditGroup EditTarget EditUser EndAppAccess EndEverything EndListedSession EndSession EndSessions
ExplainAccess FinishGroupDeletion Found FoundCluster Given HostFault INVITATION_PATH Invitation InvitationFault Invite
Join JoinByHost Leave LeaveOutcome ListedInvitation MAX_ACTIVE_TOKENS MAX_INACTIVE_TOKENS MAX_OFFBOARDINGS
MAX_RECENTLY_EXPIRED_TOKENS Manage ManageRegistration MarkRolledBack NewClientCredentials NewInvitation OffboardUser
OnBehalfOf Password PeerInfo PinPeer Precondition PreconditionFailed PrepareGroupDeletion Principal PutItem PutPlain
REGISTRATION_SCOPE ReadInvitation RecheckOnBehalfOf RecordFailoverTest RecoveryReview Register RegistrationAction
RemoveAppLogo RemoveItem RemovePlain RemoveSettings RenameGroup RenameUser ResetFactors ResolveConflict
ResumeWithoutPeers Review RevokeApiToken RevokeEverything RevokeInvitation RevokeNodeInvitation RotateSecret
RotateSigningKey SaveSettings ScheduleOffboarding SectionUpdate SetAppLogo SetDenial SetDisabled SetMembership
SetPolicies SetRoleGroups SetWrappingKey SharedClusterSettings SignInObstacle SubmitStatements TellRoster Terms
TransferApiToken UpdateUser UseInvitation UserStatus Verdict Why WithdrawFailoverConfirmation WithdrawSigningKey
api_token_id apply authorize bootstrap_view fingerprint import import_users_file join_message joining leftovers
new_client node_invitations open_invitations scim selected_user take_up welcome_message welcoming }
resolves! { symbolon_core::admin::apply: Action ApplyProblem ApplyRun ApplySteps DENIED_APPS_FIELD DENIED_AT
DesiredObject FieldChange Fields MAX_BATCH_STEPS MAX_OBJECTS MAX_PROBLEMS Object Plan PlanStep
PreparePlannedGroupDeletion Problem ReleaseObjects ReleaseSelection Run Step export export_objects managed_by plan }
resolves! { symbolon_core::admin::import: AppRecord Consequence Consistency ConsistencyChecker Counts GroupRecord
Import Notice Options PasskeyRecord RecordError Records Report Selection TotpRecord UserRecord }
resolves! { symbolon_core::admin::leftovers: apps_naming_group inherited_by_group inherited_by_provider
inherited_denials token_offboardings }
resolves! { symbolon_core::admin::scim: ApproveScimLink CreateScimResource DeleteScimResource MemberEdit
ReadScimResource ScimAttributes ScimEdit ScimInput ScimLookup ScimResource UpdateScimResource }
resolves! { symbolon_core::admission: Standing is_allowed is_listed judge may_sign_tokens may_speak outsider sender
standing }
resolves! { symbolon_core::apps: AppIdentity forward_auth has_field is_foreign_field ldap mcp protocol_fields saml }
resolves! { symbolon_core::apps::forward_auth: AMBIGUOUS_PATH_PARTS Admissions Callback CallbackResult Check CheckPath
CheckResult ForwardAuthCheck Headers ListSite ProxyVerdict RecordSiteSignIn RemoteUser SignOutAtSite SiteCookie
SiteSignOut ValidCookieCache Verdict check is_identity_header is_public start_sign_in }
resolves! { symbolon_core::apps::ldap: AppNames AttributeValues Bind BindFault Binding ConfirmBind Dn DnBuilder Filter
LdapIndex LdapResult PAGED_RESULTS PageRequest Place ResultCode RootOptions START_TLS Scope Search SearchEntry
SearchRequest SearchStep Step Tree TreePosition UnconfirmedBinding Values WHO_AM_I check_available }
resolves! { symbolon_core::apps::saml: ASSERTION_NAMESPACE AcceptRequest AuthnRequest CertificateStep
CreateSamlCertificate DeleteSamlCertificate EMAIL_FORMAT Endpoints IdentityProvider METADATA_NAMESPACE
MarkCertificateCompromised NameIdFault NameIdSource POST_BINDING PROTOCOL_NAMESPACE ReadIdentityProvider
SetAppCertificate SignOn SignOnStep Status UnsignedResponse attribute_mapping attribute_warnings derived_attributes
name_id requests_second_factor }
resolves! { symbolon_core::ask: Actor AnyAnswer AnyQuestion AnyResponse ArbiterReply ArbiterRequest Attested
AuditDetails Call Change Context Decided Decision DecisionResult Details DirectoryQuery DirectoryResponse EarlyExit
Holders Inquiry Known Outcome Question Receipt Refusal RequiredAcks Stop Unavailable UpstreamRequest UrlSource
UserDenial Work WorkResult WorkResults Worked WriteConcern at_once downcast_answer is_revocation try_from_view typed }
resolves! { symbolon_core::characters: Suspect SuspiciousChar explain_name explain_syntax }
resolves! { symbolon_core::config: CLAIM_TIMEOUT CLOCK_SETTLING_TIME CUTOFF_TTL Config FRAME_WINDOW GossipConfig Hosts
INVITATION_TTL KERBEROS_REPLAY_TTL MAX_ADDRESS_BYTES MAX_APP_ORIGINS MAX_APP_PASSWORDS MAX_ARRIVALS_PER_FRAME
MAX_CLOCK_CORRECTION MAX_EARLIER_SIGN_INS MAX_FORMER_INCARNATIONS MAX_FORWARDED_CLAIMS MAX_FRAMES_OF_PEER
MAX_FRAME_BYTES MAX_FURTHER_KEYS MAX_GITHUB_PAGES MAX_HBAC_RULES MAX_ID_BYTES MAX_IMPORT_BATCH MAX_IMPORT_SHARED_EMAIL
MAX_INCARNATIONS MAX_INVITATIONS MAX_INVITATION_GROUPS MAX_INVITATION_USES MAX_KERBEROS_TOKEN_BYTES MAX_LDAP_DN_BYTES
MAX_LDAP_FILTER_DEPTH MAX_LDAP_FILTER_TERMS MAX_LDAP_MESSAGE_BYTES MAX_LOCAL_SECTIONS MAX_MCP_CLIENTS_PER_USER
MAX_MCP_CLIENT_ENTRIES MAX_MCP_CLIENT_ID_BYTES MAX_MCP_DOCUMENT_BYTES MAX_MCP_REDIRECT_URIS MAX_MCP_RESOURCE_BYTES
MAX_MCP_SCOPE_BYTES MAX_MCP_SERVERS MAX_MEMBERS MAX_NONCES_PER_SENDER MAX_OPEN_USER_INVITATIONS MAX_OUT MAX_PART_BYTES
MAX_PART_CELLS MAX_PEERS MAX_PENDING_COOKIE_BYTES MAX_PRINCIPAL_BYTES MAX_PUBLIC_PATHS MAX_PUBLIC_PATH_BYTES MAX_PULLS
MAX_RECORDS_PER_FRAME MAX_REDEEMED MAX_RELAY_STATE_BYTES MAX_REMOTE_GROUPS_BYTES MAX_RETURN_PATH_BYTES
MAX_SAML_ACS_URLS MAX_SAML_ATTRIBUTES MAX_SAML_CERTIFICATES MAX_SAML_ID_BYTES MAX_SAML_METADATA_BYTES
MAX_SAML_REQUESTED_ATTRIBUTES MAX_SAML_REQUEST_BYTES MAX_SESSION_AGE MAX_SHORT_STOP MAX_STAGED_CELLS
MAX_STATEMENTS_AT_ONCE MAX_STAY_TTL MAX_TOKEN_KEYS MAX_USER_CODES MAX_USER_INVITATION_TTL MAX_VALUE_BYTES MAX_VOIDED
MAX_WAITING MAX_WRAPPING_KEYS MAX_XML_ATTRIBUTES MAX_XML_DEPTH MAX_XML_ELEMENTS MIN_CLIENT_SECRET_BYTES
OPEN_INCARNATIONS PULL_BURST PULL_NEGATIVE_TTL PULL_PEERS PULL_TIMEOUT Policies RECORD_LEASE RECORD_RENEWAL
Registration SITE_CODE_TTL StaticUser TokenConfig TwoFactorScope USER_INVITATION_RETENTION Upstream UpstreamAuthMethod
UpstreamProtocol Without host_of }
resolves! { symbolon_core::crdt: ArrivalCursor BUCKETS Cell Changes Cursor Cut CutPart Delta DeltaCut DeltaFault
Digest DigestBuilder Dot DottedStore EPOCH_MS Entry Epoch ExpiringMap Fingerprint Hlc HybridClock Incarnation Loading
MAX_ARRIVALS MAX_ARRIVALS_AT_ONCE MAX_ARRIVAL_BYTES MAX_SEQ MAX_SIBLINGS NodeId NodeIdError Op ReplicaId Sibling Span
StoreLoader Tally VersionVector earliest latest }
resolves! { symbolon_core::crypto: Aead Crypto DecapsulationKey Ecdsa Es256Alone Es256Only ForeignKey JwsAlgorithm
JwsKeys JwsPrivateKey JwsPublicKey JwsSigning JwsVerifier JwsVerifying KEM_CIPHERTEXT_BYTES KEM_PUBLIC_KEY_BYTES Kem
KemPublicKey KeyId PublicPoint Random RsaPublicKey Secret32 Signature SigningKey VerifyingKey hkdf32 is_low_s
kem_key_id keys ml_kem_from_spki_der node_id normalize_s p256_from_spki_der signature_from_der signature_to_der soft
spki_der_ml_kem spki_der_p256 subject_key_id }
resolves! { symbolon_core::crypto::keys: KeyId hkdf32 is_low_s kem_key_id ml_kem_from_spki_der node_id normalize_s
p256_from_spki_der signature_from_der signature_to_der spki_der_ml_kem spki_der_p256 subject_key_id }
resolves! { symbolon_core::crypto::soft: KEM_EXPANDED_KEY_BYTES SeededRandom crypto expand_kem_seed public_point }
resolves! { symbolon_core::delivery: AlarmMonitor AlarmNotice AlarmRecipient Backoff CommitProgress DeliverySchedule
Failure Freshness MAX_RESPONSE_BYTES NotificationSettings OutboundRequest OutboundResponse PeerObservation Pending
RetryAfter RetryState SendResult TAKEOVER_DELAY Verdict clear_failure obsolete_records record_activity record_failure
sender_rank webhook }
resolves! { symbolon_core::delivery::webhook: AttemptOutcome Backlog TextMessage WebhookBatch WebhookMessage
WebhookQueue first_deliverable is_unsent obsolete_records search_range }
resolves! { symbolon_core::dn: DnAttribute DnSyntax Rdn }
resolves! { symbolon_core::envelope: Cms Envelope ExpectedPacket Frame MAX_BODY_BYTES MAX_OVERHEAD_BYTES Packet
Purpose ReplayWindow SealError Sealed VerifiedFrame seal }
resolves! { symbolon_core::fault: Invalid Message Reject }
resolves! { symbolon_core::gossip: AbortedTransfer BATCHED_PUSH_DELAY BrokenOff Comparison Complete ExchangeId Flight
Gossip Heard Incoming IncomingDelta IncomingMessage Local LocalState OpenRound PUSH_PEERS PartOutcome Peer PeerDigests
PeerStats ReceivedData ReceivedDelta Sent SentSummary Staging Stats Taken UNHURRIED WakeReason audit_repair
expiring_digest joint }
resolves! { symbolon_core::gossip::audit_repair: AuditRepair EXPIRY_INTERVAL KeyRange MAX_KEYS_PER_RANGE MAX_RANGES
advance_expiry_clock deletable_before expired_before replicates_audit_with }
resolves! { symbolon_core::keys: MAX_ACCESS_TTL jwk_members members signing thumbprint }
resolves! { symbolon_core::keys::signing: KeyStep OwnKey RotationContext Surroundings active_key advance apply
due_steps max_keys plan_rotation rotate signing }
resolves! { symbolon_core::link: Admitted Asked AuthenticatedPeer FRAME_BYTES HEADER_BYTES HandshakeFrame
HandshakeParty HandshakeStatus Initiator InvalidSecret MAX_BACKOFF MAX_PAUSE MIN_SECRET_BYTES Met Mode NO_NAME Party
Place RequestProof RequestTarget Secret SecretFlaw SecretMode SecretProof Secrets Status UNKNOWN_RECIPIENT
VerifiedRequest pause reconnect_delay }
resolves! { symbolon_core::login: AccountFault AddPasskey AddPasskeyByLink AddToSessionList AppPasswordDenial
AppPasswordStatus AskForPasskey AuthenticatorSetup Awaited BeginAuthenticatorEnrolment BeginPasskeyEnrolment
BeginPasskeyLogin BeginPasskeyRegistration CancelEmailChange ChangePassword Codes ConfirmAuthenticator
ConfirmEmailChange ContinueSession CreateAppPassword CreatedAppPassword CredentialEvent CredentialNotice
DemandSecondFactor DirectoryAccount DirectoryBatch DirectoryUser DisableSecondFactor ENROLMENT_TTL_MS
EmailConfirmation EmailLink EmailLinkFault Enrol Enrolled Enrolling EnrolmentProof EnrolmentResult EnrolmentStatus
ExternalIdentity FactorProof FactorToEnrol FirstFactor FirstFactorResult ForgotPassword ForgotPasswordForApp Forgotten
HasEnded InvitationOutcome InviteIfNeeded IsDirectoryAccountInactive IssueBrowserSession IssuedSession KeepInBrowser
KerberosFault Link LinkFault LinkInfo LinkPurpose LinkUpstream ListSession LogIn LogInFromUpstream LogInWithKerberos
LogInWithPasskey LoggedIn LoginFault MAX_ACCOUNTS MAX_APP_PASSWORD_LIFETIME MAX_LINKED_ACCOUNTS MIN_PASSWORD_CHARS
MakeEnrolmentLink MakeLink MakeMailedLink MayAutoStartKerberos MayNegotiate NegotiateToken NewAuthenticator NewPasskey
NewPasskeyByLink NewRecoveryCodes OpenLinkSession OpenSession Opened Passed PasswordWeakness PendingInvitation
PlainRecoveryCodes ReadEmailLink ReadEnrolment ReadEnrolmentLink ReadLink ReadLinkOwner ReadTicket Recheck
RecheckOutcome RecheckPlan RecheckUser Rechecked RecordDelivery RecordInvitation ReissueSession RemovePasskey
RenewSession Renewed RenewedSession RequestEmailChange RequestedResetLink ResumeEnrolment RevokeAppPasswords
SecondFactorOptions Session SessionFault SetDisplayName SetPasswordByLink SetUpAuthenticator SetUpStarted
ShowSecondFactor StopSecondFactor TRUSTED_BROWSER_TTL_MS TRUST_TTL_MS Ticket TieUpstream TokenFault TrustBrowser
UnlinkUpstream UntieUpstream UpstreamFault UseLink VerifySecondFactor Vouched Weakness admit audit_client_id
audit_user_name check_password client_in_trail complete_first_factor foreign_hash hbac imported is_app_password
name_in_trail operator session totp webauthn }
resolves! { symbolon_core::login::foreign_hash: Argon2Variant BCRYPT_KEY_BYTES Digest ForeignHash HashScheme Prehash
Scheme SlowestHashes imported_password_scheme parse password_changes scheme_of secret_changes }
resolves! { symbolon_core::login::hbac: HbacRequest HbacRule HbacSelector }
resolves! { symbolon_core::login::imported: ImportedPasskeys ImportedSubjects Passkeys SourcePasskey SourceSubjects
SourceTotp Subjects authenticator check_cluster_support check_members derive_subjects import_authenticator
import_passkeys needs_capability needs_import_capability passkeys subjects }
resolves! { symbolon_core::login::operator: OperatorProof PREFLIGHT_HEADER Request SCHEME VALIDITY_WINDOW_MS WINDOW_MS
sign verify }
resolves! { symbolon_core::login::session: COOKIE COOKIE_OVER_TLS MAX_COOKIE_CHARS OpenLinkSession OpenSession Session
SessionFault amr cookie_name issue_session seal }
resolves! { symbolon_core::login::session::amr: CODE HARDWARE_KEY KERBEROS LINK MFA PASSWORD SEVERAL SOFTWARE_KEY
UPSTREAM }
resolves! { symbolon_core::login::totp: STEP_S TIME_STEP_S code code_for hotp_value key_uri number }
resolves! { symbolon_core::login::webauthn: Answer AuthenticatorResponse PublicKeyCredential RelyingParty Response }
resolves! { symbolon_core::mutants: Check Mutant beside enforce mutate on perform trigger }
resolves! { symbolon_core::oauth: AccessDenied AccessTokenClaims ActClaim ActiveToken Allow AnswerDevice App Asking
Audience Authorization Authorize AuthorizeDevice AuthorizeWithReason BadProof BearerError CheckLogoutRedirect
ClaimRequest ClaimWish ClientCertificate ClientRequest ComeBack ConfirmSignIn Confirmation ConsentPrompt
DecideDeviceRequest DeviceAuthorization DeviceFault DpopError DpopProof FindDevice FindDeviceRequest
FindLogoutRedirect Flaw Form GrantConsent GrantedTokens Introspect IntrospectSigned Introspection IsKnownBrowser
IssueForLogin IssueToken Issued KeyProof LeaveFor Leaving Left LogOutByRefreshToken LogoutOutcome LogoutRedirect
LogoutSchedule MAX_AUTHORIZATION_BYTES MAX_FORM_BYTES MAX_MAPPED_TOKEN_BYTES MAX_PARAMETERS MAX_TOKEN_BYTES McpClient
McpConsent NeedsFreshSignIn NotifyApps OAuthError POLL_INTERVAL_S ParResponse PendingDeviceInfo Presentation Presented
PresentedToken ProbeResponse ProbeStep Proof PushRequest Pushed RejectedRedirect RememberBrowser RenewLogin Returned
Revoke RevokeConsent SendLogoutTokens SignOut SignatureCache StartUpstreamSignIn TakeBack TokenError TokenReply Turned
UnsignedJwt UpgradeSecret UpstreamCallback UpstreamCallbackResult UpstreamRedirect UserInfo UserInfoReply
VerifiedToken WaitingDevice challenge current_discovery discovery fresh_nonce grants jwks jwks_is_complete
jwks_max_age pkce_challenge pkeys probe_upstream quotable realm_discovery realm_info sanitize_realm verify }
resolves! { symbolon_core::oauth::grants: ALL Grant }
resolves! { symbolon_core::provisioning: AccountState AccountStatus AccountSync ApproveProvisioning Batch Comparison
ComparisonSchedule ComparisonStep GroupSync Lane MAX_STATUS_ITEMS MemberAdditions PendingAction PendingAdoption
PendingItem PlanCounts Planner Preset ProvisioningState ProvisioningStatus RecordUpdate ScimError ScimRequest
ScimResult StatusScan StatusTracker SyncProvisioning TargetMark UnconfirmedRemoval check_connection destination
may_concern_one_item obsolete_records parse_response user_accounts warns_of_name_id }
resolves! { symbolon_core::query: MAX_ANSWER_BYTES MAX_QUERY_BYTES MAX_QUESTION_BYTES Query QueryParty }
resolves! { symbolon_core::replica: Audit Auditor BootError CallId ClusterKeyError Content DecodedRow Destination
Doubt Effect Effects Endpoint Event ExchangeId Fact IDENTITY_BYTES IdentityKeys Recovered RecoveredRows Replica Row
RowStream StoreCheck StoreVerifier Table WakeReason WriteId cluster_key condition_message recording
resolve_cluster_key }
resolves! { symbolon_core::replica::recording: Head Line RecordedEvent RecordingHeader RecordingLine VERSION What }
resolves! { symbolon_core::request: Actor AnyAnswer AnyQuestion AnyResponse ArbiterReply ArbiterRequest Attested
AuditDetails Call Change Context Decided Decision DecisionResult Details DirectoryQuery DirectoryResponse EarlyExit
Holders Inquiry Known Outcome Question Receipt Refusal RequiredAcks Stop Unavailable UpstreamRequest UrlSource
UserDenial Work WorkResult WorkResults Worked WriteConcern at_once downcast_answer is_revocation try_from_view typed }
resolves! { symbolon_core::state: AUTHENTICATOR_SECRET_BYTES Activity Address Alias AliasOwner Aliases ApiToken
AppAccess AppCertificates AppDenial AppIndex AppLine AppLogo AppOrigin AppPassword AppProtocol AppRule AppSessionEnd
AppliedMark Authenticator BackupSchedule Barred COLLECTIONS Capability CellId ClaimMapping ClaimSource ClaimStatus
ClaimTarget ClaimType ClaimTypes Claims CleanupApp Client ClientAuthMethod ClientSecret ClusterPolicies CodeClaim
Collection CollectionInfo CollectionValue ConflictRule ConflictVersion Consent Credential CredentialKind
CrudCollection CrudOperations CustomClaims CutoffSubject CutoffVector DataKey DataLoss DeliveryFailure DeliveryRecord
DenialReason Destination DeviceRequest EditConflict EmailChange Enrolment Enrolments EntryId EntryKind EntryValue
ExchangeRule Exposure FactorResets FailoverEvidence FailoverRecord FilePolicyStart FormerSecret FormerSubjects
GeneralSection GeneralSettingKey GrantId Group Guard Identity ImportMarker ImportedPassword ImportedSecret
InvitationCreator InvitationDelivery InvitationStatus InvitationUse JwsSigner KeyStage Kind KnownCutoffs KnownWrites
ListedApp ListedSession LookupQuorum MAX_ACCESS_TTL_S MAX_ALIASES MAX_APP_LOGO_BYTES MAX_APP_PASSWORD_NAME_BYTES
MAX_ATTRIBUTES MAX_ATTRIBUTE_VALUES MAX_CLAIM_MAPPINGS MAX_ENTRY_BYTES MAX_IMPORTED_HASH_BYTES MAX_INTEGRATIONS
MAX_LISTED MAX_LISTED_PER_USER MAX_PASSKEYS MAX_PROVIDERS MAX_RECOVERY_CODES MAX_SCIM_ATTRIBUTE_BYTES
MAX_SESSION_CLIENTS MAX_SITE_LOGO_BYTES MAX_SUBJECT_BYTES MAX_TOKEN_OWNERS MAX_UNKNOWN_VALUES McpClientKind
McpServerMark Member Membership MergeIndex MergedSection MissingData NameClaimError NameClaimant NameCollision Names
Namespace NodeRecord ObjectKind OffboardingRecord OffboardingSchedule Origin OwnClaims Ownership Passkey PasskeyHandle
PasskeyLockout PendingReview PeopleIndex PeopleSlice Permission PinnedPeer Plain PlainKind PolicyAuthor PreviousSecret
PreviousSigningSecret Profile ProfileSource ProvisionedGroup ProvisionedGroups ProvisionedUser ProvisioningMark
ProvisioningTarget ProxyOrigin PublishedKey REALM_ENDPOINTS REALM_PROTOCOL_PATH REDEMPTION_BYTES
RESTRICTING_COLLECTIONS RESTRICTIONS Readiness RealmEndpoint RecentAuditEntries RecoveryCodes RecoveryMark
RefreshRotation RefreshTokenListing Release ReplayCache ReplayStatus ResetCounts RevocationMarks RoleGroups RoleStatus
Roster Rotation SAML_EXPIRY_WARNING SamlCertificate ScimAttributes ScimLookup ScimMark ScimRecord ScimResource
ScimSource Scope SecondFactor SectionName SectionSettings Seen SentInvitation SessionClients SettingValue
SettingsIndex SharedSecrets Signer SiteFault SiteLogo SiteLookupError SiteOrigin Statement StatementKind StoredSection
Sub Subject SubjectOwner SubjectOwnership SubjectSalt SubjectUse TABLE TAG_BYTES TOKEN_CLAIMS Thing TimedAuditEntry
TokenAccess TokenDenial TokenGrant TokenKey TokenOwner TokenRole TokenStatus TotpAlgorithm TotpKey TrustedIssuer
Unconfirmed UpstreamIdentity User UserCode UserIndex UserInvitation UserNameIndex UserNameSource UserRange
UsersFileMarker Value View WEBHOOK_EVENTS Wanted Webhook WebhookAttempt WebhookLog WebhookOptions WebhookProgress Word
WrappingKey WrappingKeyId WrappingKeyMeta WrappingKeys WriteKind canonical_mcp_resource check_event_pattern
is_public_path list_entry_expiry list_entry_id list_of listed_until mcp_client_key name normalized_origin schema_of
status text }
resolves! { symbolon_core::state::name: display_form email_address form new_login_name normalize_name
normalize_password password_form spelled }
resolves! { symbolon_core::state::status: API_TOKENS APP_PASSWORDS CLIENTS INVITATIONS KEYS SAML_CERTIFICATES USERS
denied denied_value enabled_with_former_subjects reinstated reinstated_value }
resolves! { symbolon_core::state::text: MAX_NAME_BYTES MAX_URI_BYTES check_name is_loopback_or_private_scheme
is_on_this_machine }
resolves! { symbolon_core::testkit: ADMINS Disk ISSUER PASSWORD USER after_loss config disk_after_loss disk_rows
disk_with_pins kerberos peer peer_info perform_work pins rows work write }
resolves! { symbolon_core::testkit::kerberos: TokenFraming Wrapping }
resolves! { symbolon_core::time: Now Tick Wall }
resolves! { symbolon_core::uri: are_equivalent authority encode host is_loopback_or_private_scheme is_on_this_machine
normalize_url normalized query with_query without_default_port without_scheme }
resolves! { symbolon_core::wire: WireFault audit audit_copy cell_size claim compression former imports mark message
packet position presentation query record row upgrade }
resolves! { symbolon_core::wire::audit: AuditEntry FieldChange MAX_ENTRIES MAX_ENTRY_BYTES REDACTED key key_time
truncate_text written }
resolves! { symbolon_core::wire::audit_copy: AuditKey stored_form }
resolves! { symbolon_core::wire::claim: decode decode_answer decode_response encode encode_answer encode_response }
resolves! { symbolon_core::wire::compression: compress decompress }
resolves! { symbolon_core::wire::former: FORMER PREVIOUS_VERSION has_previous_version is_former revocation
upgrade_revocation upgrade_value value }
resolves! { symbolon_core::wire::imports: ImportRecord KEY MAX_BYTES }
resolves! { symbolon_core::wire::mark: Mark }
resolves! { symbolon_core::wire::message: Arrival Body DeltaPart FrameRefusal Message Nonce Part RawRecord VERSION
WireEntry decode decode_wrapping_answer decode_wrapping_key_request decode_wrapping_key_response
decode_wrapping_question encode encode_compressed_message encode_message encode_wrapping_answer
encode_wrapping_key_request encode_wrapping_key_response encode_wrapping_question }
resolves! { symbolon_core::wire::packet: Packet Purpose VERSION decode encode }
resolves! { symbolon_core::wire::position: WritePosition }
resolves! { symbolon_core::wire::presentation: is_presentation }
resolves! { symbolon_core::wire::query: decode_answer decode_question decode_request decode_response encode_answer
encode_question encode_request encode_response }
resolves! { symbolon_core::wire::record: MAX_RECORD_BYTES decode peek_node_id sign subject verify }
resolves! { symbolon_core::wire::row: META_KEY Meta MetaRow VERSION cell cell_key encode_cell encode_encrypted_cell
encode_entry encode_mark encode_meta encode_pinned encode_record encode_statement entry entry_key former_key
further_secret_key is_statement_key jws_secret_key mark mark_key meta pinned previous_record_key read_cell_key
read_cell_row read_encrypted_cell read_entry read_mark read_mark_key read_meta read_pinned read_record
read_sealed_cell read_statement record record_key row_version sealed_cell statement statement_key token_secret_key
version wrapping_secret_key }
resolves! { symbolon_core::wire::upgrade: FORMER PREVIOUS_VERSION has_previous_version is_former revocation
upgrade_revocation upgrade_value value }
resolves! { symbolon_import: File InputFile MAX_BYTES MAX_ERRORS MAX_USERS ParseResult Parsed ParsedExport Source
authelia csv htpasswd keycloak ldif note note_at pocket_id text }
resolves! { symbolon_import::authelia: MAX_APPS read }
resolves! { symbolon_import::csv: Column Field read read_for_update read_with_columns row_number row_of take_updates
update_rows }
resolves! { symbolon_import::htpasswd: read }
resolves! { symbolon_import::keycloak: AppComparison ComparisonOutcome Difference RealmComparison RealmOptions
RealmRepair RecordIndex RepairEdit prepare_repair read read_realm rename_client_references translate_realm }
resolves! { symbolon_import::ldif: read read_at }
resolves! { symbolon_import::pocket_id: read }
resolves! { symbolon_import::text: decode }
resolves! { symbolon_node: authority backup blocking_pool branding callers certificate cli client clock cluster_file
config crypto deployment dial directory dn driver fetch first_start handle http identity join jws kubernetes link
listeners mail mail_message members net new_node node own_command password ports recipes recording secret_text server
store systemd telemetry texts tls write_timeout }
resolves! { symbolon_node::cli: command run }
resolves! { symbolon_server: blocking_pool cluster config crypto date directory driver http i18n join ldap mail net
node pki recipes runtime saml settings setup storage systemd telemetry }
resolves! { symbolon_server::blocking_pool: Threads WorkerPool }
resolves! { symbolon_server::cluster: cluster_file join kubernetes link members new_pod peer_http }
resolves! { symbolon_server::cluster::cluster_file: ClusterFile }
resolves! { symbolon_server::cluster::join: JoinResponse JoinTransport JoiningNode Newcomer Transport Welcome
forget_invitation inviter_origin is_for_pods join kept_invitation member parse_invitation read remove_invitation
request_pod_invitation stored_invitation }
resolves! { symbolon_server::cluster::kubernetes: Interface KubernetesClient MAX_TOKEN_BYTES SERVICE_ACCOUNT_DIR
read_token }
resolves! { symbolon_server::cluster::link: ALPN HEAD_BYTES HandshakeSlots Identity Link LinkEndpoint Links
MAX_AT_ONCE MAX_FOR_ONE_ADDRESS MAX_HANDSHAKES MAX_IN_FLIGHT MAX_PER_ADDRESS MemberAddresses Outbox Port Session
Sessions Slots TlsSessions exporter exporter_secret is_member }
resolves! { symbolon_server::cluster::members: Members PeerQueryClient PeerQueryError Silence }
resolves! { symbolon_server::cluster::new_pod: HealthServer Member MemberPod PodService }
resolves! { symbolon_server::cluster::peer_http: FRAME_CONTENT_TYPE FRAME_HEADER FRAME_TYPE HttpNet NODE_ID_HEADER
QUERY_PATH RECIPIENT_HEADER SECRET_HEADER }
resolves! { symbolon_server::config: Accent ConfigProblem DirectorySettings ENV_PREFIX IMPORTS_EXTENSION
IssuerLocation IssuerPlace LdapSettings LinkSettings MAX_LANGUAGES MAX_SECRET_BYTES MailOAuth MailServer MailSettings
PREFIX Problem ProblemLocation ProxySettings SecretError Settings UsersError acme claim cluster_file decode_text docs
fields is_config_variable is_variable meant_admin_group options parse parse_env_file parse_toml parse_users
parse_users_with_warnings read read_text sections suggest_admin_group tell_of_admin_group text text_files upstreams
variables warn_if_no_admin_group }
resolves! { symbolon_server::config::acme: AcmeSettings ChallengeKind LETS_ENCRYPT MAX_NAMES PRIVATE_DOMAINS host
is_public_name name_matches url_host }
resolves! { symbolon_server::config::claim: parse_list parse_value read to_input }
resolves! { symbolon_server::config::cluster_file: ClusterFile }
resolves! { symbolon_server::config::docs: markdown }
resolves! { symbolon_server::config::fields: Field SectionField Upload UploadKind fields to_json }
resolves! { symbolon_server::config::options: ConfigOption Given Opt OptionKind OptionValue all find }
resolves! { symbolon_server::config::sections: LocalSection normalize parse }
resolves! { symbolon_server::config::text_files: check_toml decode decode_text line_at parse_toml read_text }
resolves! { symbolon_server::config::upstreams: FIELDS HEAD INTRODUCTION SECTION UpstreamField load_with_secrets
with_secrets }
resolves! { symbolon_server::crypto: identity jws password provider secret_text }
resolves! { symbolon_server::crypto::identity: IdentityError ProtectionKey create is_protected is_protected_text load
parse rewrite write_atomically write_new write_over }
resolves! { symbolon_server::crypto::jws: AwsJws }
resolves! { symbolon_server::crypto::password: MAX_PASSWORD_BYTES check_form derive derive_key hash new_derivation
new_kdf_params relative_cost validate_hash verify }
resolves! { symbolon_server::crypto::provider: production }
resolves! { symbolon_server::crypto::secret_text: SecretFileError meant normalize password read read_password read_raw
saved }
resolves! { symbolon_server::date: DateError Zone date_time hour_and_minute iso_date parse_midnight_s time_of_day
to_utc }
resolves! { symbolon_server::directory: DirectoryError Ldap begin keep_asking kerberos load_saved poll }
resolves! { symbolon_server::directory::kerberos: Keytab VERIFY_ARGUMENT acceptor implementation of_this_build
verify_standard_input }
resolves! { symbolon_server::driver: Driver End ExitReason }
resolves! { symbolon_server::http: ApiError Front HttpOptions JUST_BEGUN Responder STILL_STARTING SetupResponder
report_shared_emails route_list split_import users_csv }
resolves! { symbolon_server::i18n: AccessReviewTexts AccountTexts ActionsTexts AdvancedTexts ApiTokenEventsTexts
ApiTokensTexts AppAccessTexts AppDeleteTexts AppFieldsTexts AppKindsTexts AppListTexts AppPasswordEventsTexts
AppPasswordsTexts AppSecretTexts AppSettingsTexts AppTrialTexts AppTroubleTexts AppsTexts AuditChangesTexts
AuthenticatorTexts BUILT_IN BackTexts BackupStatusTexts BarredTexts BulkTexts CatalogTexts ClaimsTexts ClusterTexts
CommonTexts ConfirmEmailTexts ConflictsTexts ConsentTexts ConsoleTexts DatesTexts DeliveryAlarmsTexts DeviceTexts
ENGLISH EnrolmentTexts FailoverTexts ForgotTexts GroupTexts GroupsTexts HandedOutTexts HelpingTexts ImportTexts
InvitationsTexts InviteTexts JoinTexts KerberosTexts Languages LinkTexts LogoTexts MAX_PREFERRED_LANGUAGES
MAX_TEXTS_BYTES MAX_WISHES MailTexts ManagedTexts MappingsTexts Messages MyAppsTexts NameAuditTexts NewAppTexts
NoPasskeysTexts NodeStatusTexts NodesTexts OffboardingTexts OneAppTexts OverviewTexts OwnProfileTexts PasskeysTexts
PasswordTexts PeopleTexts PersonEditTexts PersonQuestionsTexts PersonTexts PlaceholderValue ProblemTexts
ProvisioningTexts PublicAddressTexts RecipeTestTexts RecognizedMessage RecoveryCodesTexts RefusalsTexts RemediesTexts
RenameTexts ReplicationTexts RestoreNoticeTexts SafeHtml SamlEventsTexts SamlTexts SaveBarTexts ScimSourceTexts
ScopesTexts SearchTexts SecondStepTexts SecondStepsTexts SecurityMailTexts SessionsTexts SettingsDirectoryTexts
SettingsGeneralTexts SettingsIntegrationTexts SettingsKeycloakTexts SettingsMailTexts SettingsNotificationsTexts
SettingsPoliciesTexts SettingsProviderTexts SettingsSiteTexts SettingsTabsTexts SettingsTexts SettingsTopicsTexts
SetupTexts SignInTexts SignOutTexts Texts TextsError TrailTexts UpstreamsTexts WaysInTexts WebhooksTexts WhyTexts
catalog english_messages languages message_record messages recognize sentence to_translate translation_template }
resolves! { symbolon_server::i18n::catalog: RecognizedMessage message_record recognize }
resolves! { symbolon_server::i18n::languages: Languages MAX_PREFERRED_LANGUAGES }
resolves! { symbolon_server::i18n::messages: Messages english_messages translation_template }
resolves! { symbolon_server::i18n::sentence: PlaceholderValue SafeHtml Sentence }
resolves! { symbolon_server::join: JoinResponse JoinTransport JoiningNode Newcomer Transport Welcome forget_invitation
inviter_origin is_for_pods join kept_invitation member parse_invitation read remove_invitation request_pod_invitation
stored_invitation }
resolves! { symbolon_server::ldap: Authenticate Backend LdapServer TlsMode request }
resolves! { symbolon_server::ldap::request: Operation Request decode message_len }
resolves! { symbolon_server::mail: MAX_NOTIFICATIONS MAX_QUEUED MAX_WAITING MailConfigError MailError Mailer NotSent
Smtp SmtpRelay SubmitError mask_address masked message }
resolves! { symbolon_server::mail::message: Message Sender is_address is_email_address }
resolves! { symbolon_server::net: callers client dial fetch issuer_probe listeners resolver server tcp urls
write_timeout }
resolves! { symbolon_server::net::callers: Callers NOBODY_BEHIND Network PROXY_UNKNOWN_HEADER TrustedProxies
client_network named parse_proxy_header }
resolves! { symbolon_server::net::client: Client NodeResponse ServerTrust Trust }
resolves! { symbolon_server::net::dial: BalancerDial Connection Dial Dialler ProxyProtocolDial Stream Target TcpDial }
resolves! { symbolon_server::net::fetch: DeliveryClient Fetcher is_link_local }
resolves! { symbolon_server::net::issuer_probe: IssuerProbe RESPONDER_HEADER }
resolves! { symbolon_server::net::listeners: HEALTH_CONNECTIONS Listeners MAX_HEALTH_CONNECTIONS }
resolves! { symbolon_server::net::resolver: Resolver ResolverLimits resolve resolve_uncached }
resolves! { symbolon_server::net::server: DRAIN DRAIN_TIMEOUT Listen ListenError Respond Server affordable call_router
clamp_to_file_limit listen }
resolves! { symbolon_server::net::tcp: MAX_ATTEMPTS connect race_connections }
resolves! { symbolon_server::net::urls: csp_origin is_same_origin issuer_path matches_host origin_as_written origin_of
path_prefix with_default_scheme with_lowercase_host without_brackets }
resolves! { symbolon_server::net::write_timeout: WriteTimeout }
resolves! { symbolon_server::node: Node NodeError NodeSetup Reloader Setup cluster knows_its_peers load_cluster_file
load_upstreams load_users production production_ports upstreams users users_with_warnings }
resolves! { symbolon_server::pki: acme authority certificate dn tls }
resolves! { symbolon_server::pki::acme: AcmeCa AcmeSection Announcement ChallengeAnnouncement HTTP01_CONNECTIONS
Http01Responder QUERY_KIND READINESS_QUERY Renewer watch_peers }
resolves! { symbolon_server::pki::authority: Authority CA_CERT_FILE CA_KEY_FILE CA_WARNING_PERIOD CERTIFICATE
CertificateAuthority KEY LIFETIME MAX_LENGTH MAX_LIFETIME MAX_REQUESTED_LIFETIME P256 P256PublicKey Validity from_now
hosts hosts_for_origins hosts_of new_key node_hosts read_key validity_from_now }
resolves! { symbolon_server::pki::certificate: CA_KEY_MISSING_ALARM CA_KEY_QUERY CA_QUERY CaAlarms CaReport
CertificateFiles CertificateOwner CertificateRequest Issued IssuedCertificate QUERY_KIND RENEWAL_FAILED_ALARM Renewal
RenewalState SignedCertificateRequest VALIDITY WRONG_CA_ALARM ca_key_holders keep_warning monitor_certificate
request_signing_input wishing }
resolves! { symbolon_server::pki::dn: Dn common_name folded normalize_value parent }
resolves! { symbolon_server::pki::tls: ACME_TLS ACME_TLS_ALPN AcmeCertificate AcmeState AcmeStatus AnnounceOutcome
Announced CA_EXPIRING_ALARM CHALLENGE_LIFETIME CertificateFlaw CertificateProblem CertificateReport Challenge
Challenges ClientChain ENDS_SOON EXPIRES_SOON_ALARM ExpectedCertificate JudgedCertificate ServerTls TlsError bare_host
client client_config_from_pem client_of directory_client_config for_api_token for_directory for_mail for_outgoing
for_peers is_signed_by load_server_tls mail_client_config mtls_server_config node_client_config outgoing_client_config
peer_client_config pinned_client provider server server_for_clients server_from_settings server_of }
resolves! { symbolon_server::recipes: AddressCount Addresses Demotion EMAIL_VERIFIED FilledSetting Filling Mistake
Recipe RecipeClient RecipeError RecipeParameter RecipeSetting RecipeValues RenderContext Role SettingCondition Values
When all all_known built_in_recipe built_in_recipes connect docs fill find known lacks_claim nearest protocols quote
read registrations roles suggest_name values wanted }
resolves! { symbolon_server::recipes::connect: ACCESS_RULE_FIELDS ConnectRequest RULE RecipeValues Values WantedApp
id_and_prefix leave_out_uncallable normalize_origin of_suffix origin slug slugify with_defaults }
resolves! { symbolon_server::recipes::docs: markdown render_markdown }
resolves! { symbolon_server::recipes::fill: FilledSetting RenderContext registrations }
resolves! { symbolon_server::recipes::protocols: AppRequest ConnectedApp Connection Format METADATA_FIELD NewApp
ProtocolRecipe ProtocolSetup SettingsFormat add_metadata address all_recipes find_format find_recipe format_named
merge_metadata normalize_address protocol_from_fields request saml_recipes selected_by setup setup_for }
resolves! { symbolon_server::recipes::protocols::request: AppRequest METADATA_FIELD add_metadata all_recipes
find_recipe merge_metadata normalize_address protocol_from_fields recipe_of }
resolves! { symbolon_server::recipes::quote: QuoteContext Syntax Within }
resolves! { symbolon_server::recipes::roles: Demotion admitted_groups missing_groups }
resolves! { symbolon_server::recipes::values: NO_RANDOM NO_SECRET RANDOM_KEY_PLACEHOLDER SECRET_PLACEHOLDER
authority_in base_values common general generic_settings left_out omitted_secrets random random_key read_private_ca
redacted_values shown_once }
resolves! { symbolon_server::recipes::wanted: ACCESS_RULE_FIELDS ConnectRequest RULE RecipeValues Values WantedApp
id_and_prefix leave_out_uncallable normalize_origin of_suffix origin slug slugify with_defaults }
resolves! { symbolon_server::runtime: blocking_pool clock driver handle node ports shutdown systemd task }
resolves! { symbolon_server::runtime::blocking_pool: Threads WorkerPool }
resolves! { symbolon_server::runtime::clock: CryptoEntropy SystemClock }
resolves! { symbolon_server::runtime::driver: Driver End ExitReason }
resolves! { symbolon_server::runtime::handle: DriverInput Handle Input QUEUE QUEUE_CAPACITY ReplicaAnswer
ReplicaResponse ReplyError Shared SharedState Unanswered }
resolves! { symbolon_server::runtime::node: Node NodeError NodeSetup Reloader Setup cluster knows_its_peers
load_cluster_file load_upstreams load_users production production_ports upstreams users users_with_warnings }
resolves! { symbolon_server::runtime::ports: AUTHENTICATING_ACTIONS AcceptError Accepted AcceptedTicket Acceptor
AuditEntryKind AuditExtent AuditLog AuditPosition AuditSearch Authors BY_SUBJECT BlockingPool BoxFuture Clock
Connector DeliveryError Directory DirectoryScan DiskSpace Entropy IssuerAnswer Kerberos Mail Net NetError NetFault
NoopConnector NoopObserver Observer OriginFilter Outgoing OwnPorts Past Payload PeerRequest Pending PendingBatch
PodTokenError PodVerifier Pods Ports ProbeReport Relay Report SUPPRESSED_REFUSALS SearchableEntry SignOnce Storage
Store StoreError StoreReport Survey Ticket TicketReply Unsent Unwatched VerifiedTicket Workload }
resolves! { symbolon_server::runtime::shutdown: wait_for_stop }
resolves! { symbolon_server::runtime::systemd: Manager ServiceManager leads_to reaches_socket socket
take_activated_socket }
resolves! { symbolon_server::runtime::task: client_address request_id spawn with_request_context }
resolves! { symbolon_server::saml: Binding ParseError REQUESTED_FIELDS metadata parse_metadata parse_request }
resolves! { symbolon_server::saml::metadata: REQUESTED_FIELDS parse_metadata }
resolves! { symbolon_server::settings: Candidate Field LiveSettings Mode NetworkConnector SectionCandidate
SectionField UpdateMode Upload UploadKind candidate fields }
resolves! { symbolon_server::settings::candidate: SectionCandidate UpdateMode }
resolves! { symbolon_server::setup: branding deployment first_start new_node own_command }
resolves! { symbolon_server::setup::branding: Branding BrandingError Logo MAX_LOGO_BYTES }
resolves! { symbolon_server::setup::deployment: Deployment InstallMethod Installed OF_MACHINE SYSTEM_DIRS own_program
same_machine_join_command }
resolves! { symbolon_server::setup::first_start: CONFIG CONFIG_FILE Environment NodeDirectory PendingSetup SetupServer
Vacant another_link inspect_dir link look_at new_setup_link read_settings state }
resolves! { symbolon_server::setup::first_start::link: FILE GOOD_FOR_S KEY_FILE LINK_LIFETIME_S LinkKey PATH
SetupLinkKey SetupLock is_locked }
resolves! { symbolon_server::setup::first_start::state: SetupError SetupForm SetupState parse_issuer }
resolves! { symbolon_server::setup::new_node: Basics CLUSTER DEFAULT_CLUSTER_NAME EMPTY_USERS_FILE InitialConfig
NO_USERS Pems TlsFiles conflicting_entry in_the_way users_toml }
resolves! { symbolon_server::setup::own_command: Deployment InstallMethod Installed OF_MACHINE SYSTEM_DIRS own_program
same_machine_join_command }
resolves! { symbolon_server::storage: backup backup_job permissions recording store }
resolves! { symbolon_server::storage::backup: ArchiveEntry ArchiveWriter Backup BackupCipher BackupError CONFIGURATION
DATABASE FORMAT FileOwner IDENTITY Manifest NodeFile Seal destination destination_changed node_files parts }
resolves! { symbolon_server::storage::backup::destination: Destination check_space is_identity_backed_up last_backup
record_backup record_full_backup scheduled_key }
resolves! { symbolon_server::storage::backup_job: BackupJob Snapshot }
resolves! { symbolon_server::storage::permissions: GROUP_AND_OTHERS GROUP_AND_OTHERS_WRITE OTHERS OTHERS_BITS
RestrictOutcome Restriction SHARED_WRITE describe_write_error restrict restrict_permissions }
resolves! { symbolon_server::storage::recording: Recording }
resolves! { symbolon_server::storage::store: Database LockedDatabase SqliteStorage Stopped check copy copy_database
has_peers is_unconfirmed keep link_with_suffix verify_copy write_peers }
resolves! { symbolon_server::systemd: Manager ServiceManager leads_to reaches_socket socket take_activated_socket }
resolves! { symbolon_server::telemetry: DriverLoad EventLogger Facts InfoGauges Load LogLevel Meters Metrics OK
Present RequestId RequestIdGenerator Route RouteGroup SignInMethod start_logging }

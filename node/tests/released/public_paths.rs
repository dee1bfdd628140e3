//! Every Rust path that was public at e7f74b7 still resolves. Do not rename anything here.

#![allow(unused_imports)]

/// Imports names without binding them, since several modules export the same name.
macro_rules! resolves {
    ($($module:ident)::+: $($name:ident)+) => { use $($module)::+::{$($name as _),+}; };
}

resolves! { symbolon_api: access api_tokens app_passwords audit auth clients configuration directory error groups
health import invitations keys mail members names nodes page plain presets readiness receipt recovery saml
sessions settings statistics status users }
resolves! { symbolon_api::access: AccessVerdict }
resolves! { symbolon_api::api_tokens: ApiTokenInfo CreatedApiToken NewApiToken NewOwner }
resolves! { symbolon_api::app_passwords: AppPasswordInfo AppPasswordList }
resolves! { symbolon_api::audit: AuditLine AuditLog AuditQuery SilentNode }
resolves! { symbolon_api::auth: Credentials CurrentSession }
resolves! { symbolon_api::clients: AppConnection ClientResponse ClientSecret CreatedClient }
resolves! { symbolon_api::configuration: ApplyBody ApprovedStep ConfigurationExport ConfigurationObject
ConfigurationPlan ExportQuery MAX_BODY_BYTES MassRemoval PATH PlanBody PlanProblem PlannedStep RunOptions StepNote
}
resolves! { symbolon_api::directory: RecheckBody RecheckResult }
resolves! { symbolon_api::error: ErrorBody }
resolves! { symbolon_api::groups: GroupResponse }
resolves! { symbolon_api::health: Health Severity }
resolves! { symbolon_api::import: ImportCounts ImportOptions ImportReport ImportRequest ImportedApp ImportedGroup
ImportedPasskey ImportedScope ImportedTotp ImportedUser Note Notice Records }
resolves! { symbolon_api::invitations: CreatedInvitation InvitationBody InvitationResponse JoinedUser }
resolves! { symbolon_api::keys: KeyList NewWrappingKey SigningKeyInfo WrappingKeyInfo }
resolves! { symbolon_api::mail: TestMailBody TestMailResult }
resolves! { symbolon_api::members: Founding LeaveResult ListedNodeInvitation Member MemberList NodeInvitation
NodeInvitationList Statements }
resolves! { symbolon_api::names: NameConflict NewName }
resolves! { symbolon_api::nodes: KnownNode NodeList Peer }
resolves! { symbolon_api::page: Listed Pagination }
resolves! { symbolon_api::plain: PlainEntry }
resolves! { symbolon_api::presets: PRESETS Preset PresetParameter }
resolves! { symbolon_api::readiness: Condition Readiness }
resolves! { symbolon_api::receipt: Receipt WithReceipt }
resolves! { symbolon_api::recovery: DatabaseReview }
resolves! { symbolon_api::saml: SamlCertificateInfo }
resolves! { symbolon_api::sessions: AuthorizedApp BrowserSession RevokedSessions SessionList }
resolves! { symbolon_api::settings: AdoptBody NodeTestResult SettingsBody SettingsList SettingsSection
SettingsTestBody SettingsTestResult }
resolves! { symbolon_api::statistics: MemberAddress PeerCounts Statistics }
resolves! { symbolon_api::status: ClusterStatus NodeStatus PeerStatus }
resolves! { symbolon_api::users: CreatedUser LinkQuery PasswordLink UserBody UserResponse }
resolves! { symbolon_core: admin admission apps ask characters config crdt crypto envelope fault gossip keys link
login mutants oauth query replica state testkit time uri wire }
resolves! { symbolon_core::admin: API_TOKEN_PREFIX AcceptDatabase AddUser ApiTokenFault AuthenticateApiToken
CreateApiToken CreateClient CreateGiven CreateInvitation Created CreatedApiToken DEFAULT_TOKEN_LIFETIME
DeleteClient DeleteGroup DeleteUser Departure DuringBootstrap EditClient EditGroup EditUser EndEverything
EndListedSession EndSession EndSessions Found Given HostFault INVITATION_PATH Invitation InvitationFault Invite
Join JoinByHost Leave ListedInvitation MAX_ACTIVE_TOKENS MAX_INACTIVE_TOKENS Manage ManageRegistration
NewInvitation OnBehalfOf Password PeerInfo PinPeer PutPlain REGISTRATION_SCOPE ReadInvitation Register
RemoveAppLogo RemovePlain RemoveSettings RenameGroup RenameUser ResetFactors Review RevokeApiToken
RevokeInvitation RevokeNodeInvitation RotateSecret RotateSigningKey SaveSettings SectionUpdate SetAppLogo
SetDenial SetDisabled SetMembership SetPolicies SetWrappingKey TellRoster Terms TransferApiToken UpdateUser
UseInvitation Verdict Why WithdrawSigningKey api_token_id apply bootstrap_view fingerprint import joining
new_client node_invitations open_invitations take_up welcoming }
resolves! { symbolon_core::admin::apply: Action ApplySteps DENIED_AT FieldChange Fields MAX_BATCH_STEPS MAX_OBJECTS
MAX_PROBLEMS Object Plan Problem Run Step export plan }
resolves! { symbolon_core::admin::import: AppRecord Consequence Consistency Counts GroupRecord Import Notice Options
PasskeyRecord RecordError Records Report Selection TotpRecord UserRecord }
resolves! { symbolon_core::admission: Standing is_allowed is_listed judge may_sign_tokens may_speak outsider sender
standing }
resolves! { symbolon_core::apps: AppIdentity forward_auth has_field is_foreign_field ldap mcp protocol_fields saml }
resolves! { symbolon_core::apps::forward_auth: Admissions Callback CallbackResult Check CheckPath CheckResult Headers
ListSite RemoteUser SignOutAtSite SiteCookie SiteSignOut Verdict check is_identity_header }
resolves! { symbolon_core::apps::ldap: AppNames Bind BindFault Binding ConfirmBind Dn Filter LdapIndex LdapResult
PAGED_RESULTS PageRequest Place ResultCode START_TLS Scope Search SearchEntry SearchRequest Step Tree
UnconfirmedBinding Values WHO_AM_I check_available }
resolves! { symbolon_core::apps::saml: ASSERTION_NAMESPACE AcceptRequest AuthnRequest CertificateStep
CreateSamlCertificate DeleteSamlCertificate EMAIL_FORMAT Endpoints IdentityProvider METADATA_NAMESPACE
MarkCertificateCompromised NameIdSource POST_BINDING PROTOCOL_NAMESPACE ReadIdentityProvider SetAppCertificate
SignOn SignOnStep Status UnsignedResponse attribute_mapping }
resolves! { symbolon_core::ask: Actor AnyAnswer AnyQuestion ArbiterReply ArbiterRequest Attested Call Change Context
Decided Decision Details Holders Inquiry Known Outcome Question Receipt Refusal Stop Unavailable UrlSource Work
Worked WriteConcern at_once typed }
resolves! { symbolon_core::characters: Suspect explain_name explain_syntax }
resolves! { symbolon_core::config: CLAIM_TIMEOUT CUTOFF_TTL Config FRAME_WINDOW GossipConfig Hosts INVITATION_TTL
KERBEROS_REPLAY_TTL MAX_ADDRESS_BYTES MAX_APP_ORIGINS MAX_APP_PASSWORDS MAX_ARRIVALS_PER_FRAME
MAX_EARLIER_SIGN_INS MAX_FORMER_INCARNATIONS MAX_FORWARDED_CLAIMS MAX_FRAMES_OF_PEER MAX_FRAME_BYTES
MAX_FURTHER_KEYS MAX_GITHUB_PAGES MAX_HBAC_RULES MAX_ID_BYTES MAX_IMPORT_BATCH MAX_IMPORT_SHARED_EMAIL
MAX_INCARNATIONS MAX_INVITATIONS MAX_INVITATION_GROUPS MAX_INVITATION_USES MAX_KERBEROS_TOKEN_BYTES
MAX_LDAP_DN_BYTES MAX_LDAP_FILTER_DEPTH MAX_LDAP_FILTER_TERMS MAX_LDAP_MESSAGE_BYTES MAX_LOCAL_SECTIONS
MAX_MCP_CLIENTS_PER_USER MAX_MCP_CLIENT_ENTRIES MAX_MCP_CLIENT_ID_BYTES MAX_MCP_DOCUMENT_BYTES
MAX_MCP_REDIRECT_URIS MAX_MCP_RESOURCE_BYTES MAX_MCP_SCOPE_BYTES MAX_MCP_SERVERS MAX_MEMBERS MAX_NONCES_PER_SENDER
MAX_OPEN_USER_INVITATIONS MAX_OUT MAX_PART_BYTES MAX_PART_CELLS MAX_PEERS MAX_PENDING_COOKIE_BYTES
MAX_PRINCIPAL_BYTES MAX_PUBLIC_PATHS MAX_PUBLIC_PATH_BYTES MAX_PULLS MAX_RECORDS_PER_FRAME MAX_REDEEMED
MAX_RELAY_STATE_BYTES MAX_REMOTE_GROUPS_BYTES MAX_RETURN_PATH_BYTES MAX_SAML_ACS_URLS MAX_SAML_ATTRIBUTES
MAX_SAML_CERTIFICATES MAX_SAML_ID_BYTES MAX_SAML_METADATA_BYTES MAX_SAML_REQUEST_BYTES MAX_SESSION_AGE
MAX_STAGED_CELLS MAX_STATEMENTS_AT_ONCE MAX_STAY_TTL MAX_TOKEN_KEYS MAX_USER_CODES MAX_USER_INVITATION_TTL
MAX_VALUE_BYTES MAX_VOIDED MAX_WAITING MAX_WRAPPING_KEYS MAX_XML_ATTRIBUTES MAX_XML_DEPTH MAX_XML_ELEMENTS
MIN_CLIENT_SECRET_BYTES OPEN_INCARNATIONS PULL_BURST PULL_NEGATIVE_TTL PULL_PEERS PULL_TIMEOUT Policies
RECORD_LEASE RECORD_RENEWAL Registration SITE_CODE_TTL StaticUser TokenConfig TwoFactorScope
USER_INVITATION_RETENTION Upstream UpstreamAuthMethod UpstreamProtocol Without host_of }
resolves! { symbolon_core::crdt: BUCKETS Cell Changes Cursor Cut CutPart Delta DeltaFault Digest Dot DottedStore
EPOCH_MS Entry Epoch ExpiringMap Fingerprint Hlc HybridClock Incarnation Loading MAX_ARRIVALS MAX_ARRIVALS_AT_ONCE
MAX_ARRIVAL_BYTES MAX_SEQ MAX_SIBLINGS NodeId NodeIdError Op ReplicaId Sibling Span Tally VersionVector earliest
latest }
resolves! { symbolon_core::crypto: Aead Crypto DecapsulationKey Ecdsa Es256Alone ForeignKey JwsAlgorithm JwsKeys
JwsPrivateKey JwsPublicKey JwsSigning JwsVerifier JwsVerifying KEM_CIPHERTEXT_BYTES KEM_PUBLIC_KEY_BYTES Kem
KemPublicKey KeyId PublicPoint Random RsaPublicKey Secret32 Signature SigningKey VerifyingKey hkdf32 is_low_s
kem_key_id keys ml_kem_from_spki_der node_id normalize_s p256_from_spki_der signature_from_der signature_to_der
soft spki_der_ml_kem spki_der_p256 subject_key_id }
resolves! { symbolon_core::crypto::keys: KeyId hkdf32 is_low_s kem_key_id ml_kem_from_spki_der node_id normalize_s
p256_from_spki_der signature_from_der signature_to_der spki_der_ml_kem spki_der_p256 subject_key_id }
resolves! { symbolon_core::crypto::soft: KEM_EXPANDED_KEY_BYTES SeededRandom crypto expand_kem_seed public_point }
resolves! { symbolon_core::envelope: Cms Envelope ExpectedPacket Frame MAX_BODY_BYTES MAX_OVERHEAD_BYTES Packet
Purpose ReplayWindow SealError Sealed VerifiedFrame seal }
resolves! { symbolon_core::fault: Invalid Reject }
resolves! { symbolon_core::gossip: BrokenOff Comparison Complete ExchangeId Flight Gossip Heard Incoming Local
PUSH_PEERS Peer PeerStats Sent Staging Stats Taken UNHURRIED WakeReason expiring_digest joint }
resolves! { symbolon_core::keys: MAX_ACCESS_TTL members signing thumbprint }
resolves! { symbolon_core::keys::signing: KeyStep OwnKey Surroundings advance apply max_keys rotate signing }
resolves! { symbolon_core::link: Admitted Asked FRAME_BYTES HEADER_BYTES HandshakeFrame Initiator MAX_PAUSE
MIN_SECRET_BYTES Met Mode NO_NAME Party Place Secret SecretFlaw SecretProof Secrets Status pause }
resolves! { symbolon_core::login: AccountFault AddPasskey AddPasskeyByLink AppPasswordDenial AppPasswordStatus
AskForPasskey Awaited BeginAuthenticatorEnrolment BeginPasskeyEnrolment CancelEmailChange ChangePassword Codes
ConfirmEmailChange ContinueSession CreateAppPassword CreatedAppPassword DemandSecondFactor DirectoryAccount
DirectoryBatch DirectoryUser ENROLMENT_TTL_MS EmailConfirmation EmailLink EmailLinkFault Enrol Enrolled Enrolling
EnrolmentProof FactorProof FirstFactor ForgotPassword ForgotPasswordForApp Forgotten HasEnded KeepInBrowser
KerberosFault Link LinkFault LinkPurpose ListSession LogIn LogInFromUpstream LogInWithKerberos LogInWithPasskey
LoggedIn LoginFault MAX_ACCOUNTS MAX_APP_PASSWORD_LIFETIME MIN_PASSWORD_CHARS MakeEnrolmentLink MakeLink
MakeMailedLink MayNegotiate NegotiateToken NewAuthenticator NewPasskey NewPasskeyByLink NewRecoveryCodes
OpenLinkSession OpenSession Opened Passed ReadEmailLink ReadEnrolment ReadEnrolmentLink ReadLink ReadTicket
Recheck RecheckPlan RecheckUser Rechecked RemovePasskey RenewSession Renewed RequestEmailChange ResumeEnrolment
RevokeAppPasswords Session SessionFault SetDisplayName SetUpAuthenticator SetUpStarted ShowSecondFactor
StopSecondFactor TRUST_TTL_MS Ticket TieUpstream TokenFault TrustBrowser UntieUpstream UpstreamFault UseLink
Vouched Weakness admit check_password client_in_trail foreign_hash hbac imported is_app_password name_in_trail
operator session totp webauthn }
resolves! { symbolon_core::login::foreign_hash: Argon2Variant BCRYPT_KEY_BYTES Digest ForeignHash Prehash Scheme
SlowestHashes parse password_changes scheme_of secret_changes }
resolves! { symbolon_core::login::hbac: HbacRequest HbacRule HbacSelector }
resolves! { symbolon_core::login::imported: Passkeys SourcePasskey SourceSubjects SourceTotp Subjects authenticator
check_members needs_capability passkeys subjects }
resolves! { symbolon_core::login::operator: OperatorProof PREFLIGHT_HEADER Request SCHEME WINDOW_MS sign verify }
resolves! { symbolon_core::login::session: COOKIE COOKIE_OVER_TLS MAX_COOKIE_CHARS OpenLinkSession OpenSession Session
SessionFault amr cookie_name seal }
resolves! { symbolon_core::login::session::amr: CODE HARDWARE_KEY KERBEROS LINK PASSWORD SEVERAL SOFTWARE_KEY UPSTREAM
}
resolves! { symbolon_core::login::totp: STEP_S code code_for key_uri number }
resolves! { symbolon_core::login::webauthn: Answer RelyingParty Response }
resolves! { symbolon_core::mutants: Mutant beside on }
resolves! { symbolon_core::oauth: AccessDenied AccessTokenClaims ActClaim ActiveToken Allow AnswerDevice App Asking
Audience Authorization Authorize AuthorizeDevice BadProof BearerError CheckLogoutRedirect ClaimWish
ClientCertificate ComeBack ConfirmSignIn Confirmation DeviceAuthorization DeviceFault FindDevice
FindLogoutRedirect Flaw Form Introspect IntrospectSigned Introspection IsKnownBrowser IssueForLogin IssueToken
Issued KeyProof LeaveFor Leaving Left LogOutByRefreshToken LogoutRedirect LogoutSchedule MAX_AUTHORIZATION_BYTES
MAX_FORM_BYTES MAX_PARAMETERS MAX_TOKEN_BYTES McpClient McpConsent NeedsFreshSignIn NotifyApps OAuthError
POLL_INTERVAL_S Presentation Presented ProbeResponse ProbeStep Proof PushRequest Pushed RejectedRedirect
RememberBrowser RenewLogin Returned Revoke SignOut TakeBack TokenReply Turned UnsignedJwt UpgradeSecret UserInfo
UserInfoReply VerifiedToken WaitingDevice challenge current_discovery discovery fresh_nonce grants jwks
jwks_is_complete jwks_max_age pkeys probe_upstream quotable realm_discovery realm_info verify }
resolves! { symbolon_core::oauth::grants: ALL Grant }
resolves! { symbolon_core::query: MAX_ANSWER_BYTES MAX_QUESTION_BYTES Query QueryParty }
resolves! { symbolon_core::replica: Audit Auditor BootError CallId Content Destination Doubt Effect Effects Endpoint
Event ExchangeId Fact IDENTITY_BYTES IdentityKeys Recovered Replica Row Table WakeReason WriteId cluster_key
recording }
resolves! { symbolon_core::replica::recording: Head Line VERSION What }
resolves! { symbolon_core::state: AUTHENTICATOR_SECRET_BYTES Address Alias AliasOwner Aliases ApiToken AppCertificates
AppDenial AppIndex AppLine AppLogo AppOrigin AppPassword AppProtocol AppRule AppliedMark Authenticator Barred
Capability CellId ClaimStatus ClaimTypes Claims Client ClientAuthMethod ClientSecret ClusterPolicies CodeClaim
Collection ConflictRule Consent Credential DataKey DenialReason DeviceRequest EmailChange Enrolment Enrolments
EntryId EntryKind EntryValue ExchangeRule FactorResets FilePolicyStart FormerSecret FormerSubjects GrantId Group
Identity ImportMarker ImportedPassword ImportedSecret InvitationCreator InvitationStatus InvitationUse JwsSigner
KeyStage Kind KnownCutoffs KnownWrites ListedApp ListedSession MAX_ACCESS_TTL_S MAX_ALIASES MAX_APP_LOGO_BYTES
MAX_APP_PASSWORD_NAME_BYTES MAX_ENTRY_BYTES MAX_IMPORTED_HASH_BYTES MAX_LISTED MAX_PASSKEYS MAX_PROVIDERS
MAX_RECOVERY_CODES MAX_SESSION_CLIENTS MAX_SITE_LOGO_BYTES MAX_SUBJECT_BYTES MAX_TOKEN_OWNERS MAX_UNKNOWN_VALUES
McpClientKind McpServerMark Member Membership MergedSection MissingData Names Namespace NodeRecord ObjectKind
Origin OwnClaims Ownership Passkey PasskeyHandle PasskeyLockout PeopleIndex PeopleSlice Permission PinnedPeer
Plain PlainKind PolicyAuthor Profile ProfileSource ProxyOrigin PublishedKey REALM_ENDPOINTS REALM_PROTOCOL_PATH
REDEMPTION_BYTES RESTRICTIONS Readiness RealmEndpoint RecoveryCodes ReplayCache ResetCounts RevocationMarks Roster
Rotation SAML_EXPIRY_WARNING SamlCertificate Scope SecondFactor SectionName SectionSettings Seen SessionClients
SettingValue SettingsIndex SharedSecrets Signer SiteFault SiteLogo SiteOrigin Statement StatementKind
StoredSection Sub Subject SubjectOwner SubjectSalt SubjectUse TABLE TAG_BYTES TOKEN_CLAIMS Thing TokenAccess
TokenDenial TokenGrant TokenKey TokenOwner TokenRole TokenStatus TotpAlgorithm TotpKey TrustedIssuer Unconfirmed
UpstreamIdentity User UserCode UserInvitation Value View Wanted Word WrappingKey WrappingKeyId WrappingKeyMeta
WrappingKeys canonical_mcp_resource is_public_path list_of listed_until mcp_client_key name normalized_origin
schema_of status text }
resolves! { symbolon_core::state::name: email_address form new_login_name password_form spelled }
resolves! { symbolon_core::state::status: API_TOKENS APP_PASSWORDS CLIENTS INVITATIONS KEYS SAML_CERTIFICATES USERS
denied enabled_with_former_subjects reinstated }
resolves! { symbolon_core::state::text: MAX_NAME_BYTES MAX_URI_BYTES check_name is_on_this_machine }
resolves! { symbolon_core::testkit: ADMINS Disk ISSUER PASSWORD USER after_loss config kerberos peer pins rows work
write }
resolves! { symbolon_core::testkit::kerberos: Wrapping }
resolves! { symbolon_core::time: Now Tick Wall }
resolves! { symbolon_core::uri: are_equivalent authority encode host is_on_this_machine normalized query with_query
without_default_port without_scheme }
resolves! { symbolon_core::wire: WireFault audit cell_size claim former imports mark message packet query record row }
resolves! { symbolon_core::wire::audit: AuditEntry MAX_ENTRIES key written }
resolves! { symbolon_core::wire::claim: decode decode_answer encode encode_answer }
resolves! { symbolon_core::wire::former: FORMER is_former revocation value }
resolves! { symbolon_core::wire::imports: ImportRecord KEY MAX_BYTES }
resolves! { symbolon_core::wire::mark: Mark }
resolves! { symbolon_core::wire::message: Arrival Body FrameRefusal Message Nonce Part RawRecord VERSION decode
decode_wrapping_answer decode_wrapping_question encode encode_message encode_wrapping_answer
encode_wrapping_question }
resolves! { symbolon_core::wire::packet: Packet Purpose VERSION decode encode }
resolves! { symbolon_core::wire::query: decode_answer decode_question encode_answer encode_question }
resolves! { symbolon_core::wire::record: MAX_RECORD_BYTES decode sign subject verify }
resolves! { symbolon_core::wire::row: META_KEY Meta VERSION cell cell_key entry entry_key former_key
further_secret_key is_statement_key mark mark_key meta pinned read_cell_key read_cell_row read_entry read_mark
read_mark_key read_meta read_pinned read_record read_sealed_cell read_statement record record_key sealed_cell
statement statement_key token_secret_key version wrapping_secret_key }
resolves! { symbolon_import: File MAX_BYTES MAX_ERRORS MAX_USERS Parsed Source authelia csv htpasswd keycloak ldif
note pocket_id text }
resolves! { symbolon_import::authelia: MAX_APPS read }
resolves! { symbolon_import::csv: Column Field read read_with_columns row_of }
resolves! { symbolon_import::htpasswd: read }
resolves! { symbolon_import::keycloak: read read_realm rename_client_references }
resolves! { symbolon_import::ldif: read read_at }
resolves! { symbolon_import::pocket_id: read }
resolves! { symbolon_import::text: decode }
resolves! { symbolon_node: authority backup blocking_pool branding callers certificate cli client clock cluster_file
config crypto dial directory dn driver fetch first_start handle http identity join jws kubernetes link listeners
mail mail_message members net new_node node own_command password ports recipes recording secret_text server store
systemd telemetry texts tls write_timeout }
resolves! { symbolon_node::cli: command run }
resolves! { symbolon_server: cluster config crypto date directory http i18n ldap mail net pki recipes runtime saml
settings setup storage telemetry }
resolves! { symbolon_server::cluster: cluster_file join kubernetes link members new_pod peer_http }
resolves! { symbolon_server::cluster::cluster_file: ClusterFile }
resolves! { symbolon_server::cluster::join: Newcomer Transport Welcome forget_invitation is_for_pods join
kept_invitation member read request_pod_invitation }
resolves! { symbolon_server::cluster::kubernetes: Interface MAX_TOKEN_BYTES read_token }
resolves! { symbolon_server::cluster::link: ALPN HEAD_BYTES Identity Link Links MAX_AT_ONCE MAX_FOR_ONE_ADDRESS
MAX_HANDSHAKES MemberAddresses Outbox Port Session Sessions Slots TlsSessions exporter is_member }
resolves! { symbolon_server::cluster::members: Members Silence }
resolves! { symbolon_server::cluster::new_pod: HealthServer Member PodService }
resolves! { symbolon_server::cluster::peer_http: FRAME_HEADER FRAME_TYPE HttpNet NODE_ID_HEADER QUERY_PATH
SECRET_HEADER }
resolves! { symbolon_server::config: Accent DirectorySettings IMPORTS_EXTENSION IssuerPlace LdapSettings LinkSettings
MAX_LANGUAGES MAX_SECRET_BYTES MailOAuth MailServer MailSettings PREFIX Problem ProblemLocation ProxySettings
SecretError Settings UsersError acme claim decode_text docs fields is_variable meant_admin_group options parse
parse_users parse_users_with_warnings read tell_of_admin_group text upstreams variables }
resolves! { symbolon_server::config::acme: AcmeSettings ChallengeKind LETS_ENCRYPT MAX_NAMES PRIVATE_DOMAINS host
is_public_name name_matches }
resolves! { symbolon_server::config::claim: read }
resolves! { symbolon_server::config::docs: markdown }
resolves! { symbolon_server::config::fields: Field Upload fields }
resolves! { symbolon_server::config::options: Given Opt OptionKind all find }
resolves! { symbolon_server::config::upstreams: FIELDS HEAD SECTION UpstreamField with_secrets }
resolves! { symbolon_server::crypto: identity jws password provider secret_text }
resolves! { symbolon_server::crypto::identity: IdentityError ProtectionKey create is_protected is_protected_text load
parse rewrite write_new write_over }
resolves! { symbolon_server::crypto::jws: AwsJws }
resolves! { symbolon_server::crypto::password: MAX_PASSWORD_BYTES check_form derive hash new_derivation verify }
resolves! { symbolon_server::crypto::provider: production }
resolves! { symbolon_server::crypto::secret_text: SecretFileError meant password read saved }
resolves! { symbolon_server::date: date_time }
resolves! { symbolon_server::directory: DirectoryError Ldap begin keep_asking kerberos }
resolves! { symbolon_server::directory::kerberos: Keytab VERIFY_ARGUMENT acceptor of_this_build verify_standard_input
}
resolves! { symbolon_server::http: ApiError Front JUST_BEGUN Responder SetupResponder report_shared_emails route_list
split_import }
resolves! { symbolon_server::i18n: BUILT_IN ENGLISH Languages MAX_TEXTS_BYTES MAX_WISHES Messages RecognizedMessage
TextsError message_record messages recognize to_translate }
resolves! { symbolon_server::ldap: Authenticate Backend LdapServer TlsMode request }
resolves! { symbolon_server::ldap::request: Operation Request decode message_len }
resolves! { symbolon_server::mail: MAX_WAITING MailError Mailer NotSent Smtp SmtpRelay masked message }
resolves! { symbolon_server::mail::message: Message Sender is_address }
resolves! { symbolon_server::net: callers client dial fetch listeners server urls write_timeout }
resolves! { symbolon_server::net::callers: Callers NOBODY_BEHIND Network named }
resolves! { symbolon_server::net::client: Client NodeResponse Trust }
resolves! { symbolon_server::net::dial: BalancerDial Connection Dial Dialler Stream Target TcpDial }
resolves! { symbolon_server::net::fetch: Fetcher }
resolves! { symbolon_server::net::listeners: HEALTH_CONNECTIONS Listeners }
resolves! { symbolon_server::net::server: DRAIN Listen ListenError Respond Server affordable listen }
resolves! { symbolon_server::net::urls: path_prefix }
resolves! { symbolon_server::net::write_timeout: WriteTimeout }
resolves! { symbolon_server::pki: acme authority certificate dn tls }
resolves! { symbolon_server::pki::acme: AcmeCa AcmeSection Announcement HTTP01_CONNECTIONS Http01Responder QUERY_KIND
Renewer }
resolves! { symbolon_server::pki::authority: Authority CERTIFICATE KEY LIFETIME MAX_LENGTH MAX_LIFETIME P256 Validity
from_now hosts hosts_of new_key read_key }
resolves! { symbolon_server::pki::certificate: CertificateFiles CertificateOwner CertificateRequest Issued QUERY_KIND
Renewal SignedCertificateRequest VALIDITY keep_warning wishing }
resolves! { symbolon_server::pki::dn: Dn common_name folded parent }
resolves! { symbolon_server::pki::tls: ACME_TLS AcmeCertificate AcmeState AcmeStatus Announced CHALLENGE_LIFETIME
CertificateFlaw Challenge Challenges ClientChain ENDS_SOON ExpectedCertificate JudgedCertificate ServerTls
TlsError client client_of for_api_token for_directory for_mail for_outgoing for_peers is_signed_by provider server
server_for_clients server_of }
resolves! { symbolon_server::recipes: Addresses Demotion EMAIL_VERIFIED FilledSetting Filling Mistake Recipe
RecipeClient RecipeParameter RecipeSetting Role Values When all all_known docs find known lacks_claim nearest
protocols quote read registrations roles values wanted }
resolves! { symbolon_server::recipes::docs: markdown }
resolves! { symbolon_server::recipes::protocols: AppRequest Connection Format METADATA_FIELD NewApp ProtocolRecipe
ProtocolSetup add_metadata address all_recipes find_recipe format_named selected_by setup }
resolves! { symbolon_server::recipes::quote: Syntax Within }
resolves! { symbolon_server::recipes::roles: Demotion admitted_groups missing_groups }
resolves! { symbolon_server::recipes::values: NO_RANDOM NO_SECRET authority_in common general left_out random
shown_once }
resolves! { symbolon_server::recipes::wanted: RULE Values WantedApp leave_out_uncallable of_suffix origin slug
with_defaults }
resolves! { symbolon_server::runtime: blocking_pool clock driver handle node ports systemd task }
resolves! { symbolon_server::runtime::blocking_pool: Threads }
resolves! { symbolon_server::runtime::clock: CryptoEntropy SystemClock }
resolves! { symbolon_server::runtime::driver: Driver End }
resolves! { symbolon_server::runtime::handle: Handle Input QUEUE ReplicaAnswer Shared Unanswered }
resolves! { symbolon_server::runtime::node: Node NodeError Reloader Setup cluster knows_its_peers production upstreams
users users_with_warnings }
resolves! { symbolon_server::runtime::ports: AcceptError Accepted Acceptor Authors BY_SUBJECT BlockingPool Clock
Connector Directory DiskSpace Entropy Kerberos Mail Net NetFault Observer Outgoing OwnPorts Past Payload Pending
PendingBatch Pods Ports ProbeReport Relay Report SUPPRESSED_REFUSALS SignOnce Storage Store StoreError Survey
Ticket TicketReply Unsent Unwatched VerifiedTicket }
resolves! { symbolon_server::runtime::systemd: Manager leads_to socket }
resolves! { symbolon_server::runtime::task: spawn }
resolves! { symbolon_server::saml: Binding ParseError parse_metadata parse_request }
resolves! { symbolon_server::settings: Candidate Field LiveSettings Mode NetworkConnector Upload fields }
resolves! { symbolon_server::setup: branding first_start new_node own_command }
resolves! { symbolon_server::setup::branding: Branding BrandingError Logo MAX_LOGO_BYTES }
resolves! { symbolon_server::setup::first_start: CONFIG Environment NodeDirectory PendingSetup SetupServer Vacant
another_link link look_at }
resolves! { symbolon_server::setup::first_start::link: FILE GOOD_FOR_S LinkKey PATH SetupLock is_locked }
resolves! { symbolon_server::setup::new_node: Basics CLUSTER NO_USERS Pems in_the_way users_toml }
resolves! { symbolon_server::setup::own_command: Deployment Installed OF_MACHINE }
resolves! { symbolon_server::storage: backup permissions recording store }
resolves! { symbolon_server::storage::backup: ArchiveEntry ArchiveWriter Backup BackupError CONFIGURATION DATABASE
FORMAT FileOwner IDENTITY Manifest NodeFile Seal parts }
resolves! { symbolon_server::storage::permissions: GROUP_AND_OTHERS OTHERS Restriction SHARED_WRITE restrict }
resolves! { symbolon_server::storage::recording: Recording }
resolves! { symbolon_server::storage::store: SqliteStorage Stopped check copy has_peers is_unconfirmed keep
write_peers }
resolves! { symbolon_server::telemetry: Facts Load LogLevel Meters OK Present Route SignInMethod start_logging }

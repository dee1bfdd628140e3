//! The released paths of the crates below `symbolon-server`. Do not rename anything here.

#![allow(unused_imports)]

resolves! { symbolon_server_base: acme backup callers certificate cluster config crypto directory formats ldap mail
net permissions pki ports runtime telemetry }
resolves! { symbolon_server_base::acme: AcmeCa AcmeSection Announcement ChallengeAnnouncement HTTP01_CONNECTIONS
Http01Responder QUERY_KIND READINESS_QUERY Renewer watch_peers }
resolves! { symbolon_server_base::backup: ArchiveEntry ArchiveWriter Backup BackupCipher BackupError CONFIGURATION
DATABASE FORMAT FileOwner IDENTITY Manifest NodeFile Seal destination destination_changed node_files parts }
resolves! { symbolon_server_base::backup::destination: Destination check_space is_identity_backed_up last_backup
record_backup record_full_backup scheduled_key }
resolves! { symbolon_server_base::callers: Callers NOBODY_BEHIND Network PROXY_UNKNOWN_HEADER TrustedProxies
client_network named parse_proxy_header }
resolves! { symbolon_server_base::certificate: CA_KEY_MISSING_ALARM CA_KEY_QUERY CA_QUERY CaAlarms CaReport
CertificateFiles CertificateOwner CertificateRequest Issued IssuedCertificate QUERY_KIND RENEWAL_FAILED_ALARM Renewal
RenewalState SignedCertificateRequest VALIDITY WRONG_CA_ALARM ca_key_holders keep_warning monitor_certificate
request_signing_input wishing }
resolves! { symbolon_server_base::cluster: kubernetes link members new_pod peer_http }
resolves! { symbolon_server_base::cluster::kubernetes: Interface KubernetesClient MAX_TOKEN_BYTES SERVICE_ACCOUNT_DIR
read_token }
resolves! { symbolon_server_base::cluster::link: ALPN HEAD_BYTES HandshakeSlots Identity Link LinkEndpoint Links
MAX_AT_ONCE MAX_FOR_ONE_ADDRESS MAX_HANDSHAKES MAX_IN_FLIGHT MAX_PER_ADDRESS MemberAddresses Outbox Port Session
Sessions Slots TlsSessions exporter exporter_secret is_member }
resolves! { symbolon_server_base::cluster::members: Members PeerQueryClient PeerQueryError Silence }
resolves! { symbolon_server_base::cluster::new_pod: HealthServer Member MemberPod PodService }
resolves! { symbolon_server_base::cluster::peer_http: FRAME_CONTENT_TYPE FRAME_HEADER FRAME_TYPE HttpNet
NODE_ID_HEADER QUERY_PATH RECIPIENT_HEADER SECRET_HEADER }
resolves! { symbolon_server_base::config: Accent ConfigProblem DirectorySettings ENV_PREFIX IMPORTS_EXTENSION
IssuerLocation IssuerPlace LdapSettings LinkSettings MAX_LANGUAGES MAX_SECRET_BYTES MailOAuth MailServer MailSettings
PREFIX Problem ProblemLocation ProxySettings SecretError Settings UsersError acme claim cluster_file decode_text docs
fields is_config_variable is_variable meant_admin_group options parse parse_env_file parse_toml parse_users
parse_users_with_warnings read read_text sections suggest_admin_group tell_of_admin_group text text_files upstreams
variables warn_if_no_admin_group }
resolves! { symbolon_server_base::config::acme: AcmeSettings ChallengeKind LETS_ENCRYPT MAX_NAMES PRIVATE_DOMAINS host
is_public_name name_matches url_host }
resolves! { symbolon_server_base::config::claim: parse_list parse_value read to_input }
resolves! { symbolon_server_base::config::cluster_file: ClusterFile }
resolves! { symbolon_server_base::config::docs: markdown }
resolves! { symbolon_server_base::config::fields: Field SectionField Upload UploadKind fields to_json }
resolves! { symbolon_server_base::config::options: ConfigOption Given Opt OptionKind OptionValue all find }
resolves! { symbolon_server_base::config::sections: LocalSection normalize parse }
resolves! { symbolon_server_base::config::text_files: check_toml decode decode_text line_at parse_toml read_text }
resolves! { symbolon_server_base::config::upstreams: FIELDS HEAD INTRODUCTION SECTION UpstreamField load_with_secrets
with_secrets }
resolves! { symbolon_server_base::crypto: identity jws password provider secret_text }
resolves! { symbolon_server_base::crypto::identity: IdentityError ProtectionKey create is_protected is_protected_text
load parse rewrite write_atomically write_new write_over }
resolves! { symbolon_server_base::crypto::jws: AwsJws }
resolves! { symbolon_server_base::crypto::password: MAX_PASSWORD_BYTES check_form derive derive_key hash
new_derivation new_kdf_params relative_cost validate_hash verify }
resolves! { symbolon_server_base::crypto::provider: production }
resolves! { symbolon_server_base::crypto::secret_text: SecretFileError meant normalize password read read_password
read_raw saved }
resolves! { symbolon_server_base::directory: DirectoryError Ldap begin keep_asking kerberos load_saved poll }
resolves! { symbolon_server_base::directory::kerberos: Keytab VERIFY_ARGUMENT acceptor implementation of_this_build
verify_standard_input }
resolves! { symbolon_server_base::formats: date dn headers mail_message urls }
resolves! { symbolon_server_base::formats::date: DateError Zone date_time hour_and_minute iso_date parse_midnight_s
time_of_day to_utc }
resolves! { symbolon_server_base::formats::dn: Dn common_name folded normalize_value parent }
resolves! { symbolon_server_base::formats::headers: split_header }
resolves! { symbolon_server_base::formats::mail_message: Message Sender is_address is_email_address }
resolves! { symbolon_server_base::formats::urls: csp_origin is_same_origin issuer_path matches_host origin_as_written
origin_of path_prefix with_default_scheme with_lowercase_host without_brackets }
resolves! { symbolon_server_base::ldap: Authenticate Backend LdapServer TlsMode request }
resolves! { symbolon_server_base::ldap::request: Operation Request decode message_len }
resolves! { symbolon_server_base::mail: MAX_NOTIFICATIONS MAX_QUEUED MAX_WAITING MailConfigError MailError Mailer
NotSent Smtp SmtpRelay SubmitError mask_address masked }
resolves! { symbolon_server_base::net: client dial fetch issuer_probe listeners resolver server tcp write_timeout }
resolves! { symbolon_server_base::net::client: Client NodeResponse ServerTrust Trust }
resolves! { symbolon_server_base::net::dial: BalancerDial Connection Dial Dialler ProxyProtocolDial Stream Target
TcpDial }
resolves! { symbolon_server_base::net::fetch: DeliveryClient Fetcher is_link_local }
resolves! { symbolon_server_base::net::issuer_probe: IssuerProbe RESPONDER_HEADER }
resolves! { symbolon_server_base::net::listeners: HEALTH_CONNECTIONS Listeners MAX_HEALTH_CONNECTIONS }
resolves! { symbolon_server_base::net::resolver: Resolver ResolverLimits resolve resolve_uncached }
resolves! { symbolon_server_base::net::server: DRAIN DRAIN_TIMEOUT Listen ListenError Respond Server affordable
call_router clamp_to_file_limit listen }
resolves! { symbolon_server_base::net::tcp: MAX_ATTEMPTS connect race_connections }
resolves! { symbolon_server_base::net::write_timeout: WriteTimeout }
resolves! { symbolon_server_base::permissions: GROUP_AND_OTHERS GROUP_AND_OTHERS_WRITE OTHERS OTHERS_BITS
RestrictOutcome Restriction SHARED_WRITE describe_write_error restrict restrict_permissions }
resolves! { symbolon_server_base::pki: authority tls }
resolves! { symbolon_server_base::pki::authority: Authority CA_CERT_FILE CA_KEY_FILE CA_WARNING_PERIOD CERTIFICATE
CertificateAuthority KEY LIFETIME MAX_LENGTH MAX_LIFETIME MAX_REQUESTED_LIFETIME P256 P256PublicKey Validity from_now
hosts hosts_for_origins hosts_of new_key node_hosts read_key validity_from_now }
resolves! { symbolon_server_base::pki::tls: ACME_TLS ACME_TLS_ALPN AcmeCertificate AcmeState AcmeStatus
AnnounceOutcome Announced CA_EXPIRING_ALARM CHALLENGE_LIFETIME CertificateFlaw CertificateProblem CertificateReport
Challenge Challenges ClientChain ENDS_SOON EXPIRES_SOON_ALARM ExpectedCertificate JudgedCertificate ServerTls TlsError
bare_host client client_config_from_pem client_of directory_client_config for_api_token for_directory for_mail
for_outgoing for_peers is_signed_by load_server_tls mail_client_config mtls_server_config node_client_config
outgoing_client_config peer_client_config pinned_client provider server server_for_clients server_from_settings
server_of }
resolves! { symbolon_server_base::ports: AUTHENTICATING_ACTIONS AcceptError Accepted AcceptedTicket Acceptor
AuditEntryKind AuditExtent AuditLog AuditPosition AuditSearch Authors BY_SUBJECT BlockingPool BoxFuture Clock
Connector DeliveryError Directory DirectoryScan DiskSpace Entropy IssuerAnswer Kerberos Mail Net NetError NetFault
NoopConnector NoopObserver Observer OriginFilter Outgoing OwnPorts Past Payload PeerRequest Pending PendingBatch
PodTokenError PodVerifier Pods Ports ProbeReport Relay Report SUPPRESSED_REFUSALS SearchableEntry SignOnce Storage
Store StoreError StoreReport Survey Ticket TicketReply Unsent Unwatched VerifiedTicket Workload }
resolves! { symbolon_server_base::runtime: clock handle shutdown task }
resolves! { symbolon_server_base::runtime::clock: CryptoEntropy SystemClock }
resolves! { symbolon_server_base::runtime::handle: DriverInput Handle Input QUEUE QUEUE_CAPACITY ReplicaAnswer
ReplicaResponse ReplyError Shared SharedState Unanswered }
resolves! { symbolon_server_base::runtime::shutdown: wait_for_stop }
resolves! { symbolon_server_base::runtime::task: client_address request_id spawn with_request_context }
resolves! { symbolon_server_base::telemetry: DriverLoad EventLogger Facts InfoGauges Load LogLevel Meters Metrics OK
Present RequestId RequestIdGenerator Route RouteGroup SignInMethod start_logging }
resolves! { symbolon_server_console: routes users_csv }
resolves! { symbolon_server_http: account admin app apps audit avatar commit delivery edit_form glyph i18n icon limit
login middleware node_name oauth openapi ops pages peer recheck recipes saml scim session settings setup well_known }
resolves! { symbolon_server_http::account: AuthorizedAppRow SessionRow app_passwords authorized_app_rows notifications
routes session_row sign_in_methods }
resolves! { symbolon_server_http::account::app_passwords: AppPasswordRow rows }
resolves! { symbolon_server_http::account::notifications: run_user_notifications }
resolves! { symbolon_server_http::account::sign_in_methods: routes }
resolves! { symbolon_server_http::admin: IssuedLink app_passwords bulk create_password_link delete_group deletions
effective_rule enrolment import import_batches input invitations issuer_url operator provisioning routes saml
scim_sources settings settings_test token_creation webhooks }
resolves! { symbolon_server_http::admin::app_passwords: revoke }
resolves! { symbolon_server_http::admin::bulk: apply_action plan_rows strip_error_prefix to_bulk_edit user_summary }
resolves! { symbolon_server_http::admin::deletions: preview }
resolves! { symbolon_server_http::admin::enrolment: enrolment_link_for }
resolves! { symbolon_server_http::admin::import: plan run }
resolves! { symbolon_server_http::admin::import_batches: report_shared_emails split_import }
resolves! { symbolon_server_http::admin::input: flag_unexpected }
resolves! { symbolon_server_http::admin::invitations: describe_invitation }
resolves! { symbolon_server_http::admin::issuer_url: ProbeReport has_real_host member_addresses members_share_host
nodes_share_host probe single_point_of_failure sole_issuer_node }
resolves! { symbolon_server_http::admin::operator: STILL_STARTING check_operator_signature }
resolves! { symbolon_server_http::admin::provisioning: ProvisioningReport }
resolves! { symbolon_server_http::admin::saml: describe_certificate }
resolves! { symbolon_server_http::admin::scim_sources: describe_source token_request }
resolves! { symbolon_server_http::admin::settings: inherited_accounts remove save section section_from_view sections }
resolves! { symbolon_server_http::admin::settings_test: test_section }
resolves! { symbolon_server_http::admin::webhooks: redeliver rotate_secret status }
resolves! { symbolon_server_http::app: App HttpOptions audit_events component }
resolves! { symbolon_server_http::app::audit_events: MESSAGE_DETAIL_KEY split_error_code }
resolves! { symbolon_server_http::app::component: Component }
resolves! { symbolon_server_http::apps: connection forward_auth ldap private_ca routes }
resolves! { symbolon_server_http::apps::forward_auth: handle_check is_check_path }
resolves! { symbolon_server_http::apps::ldap: ldap_backend }
resolves! { symbolon_server_http::audit: MAX_RESPONSE_ENTRIES audit_repair cluster_audit identify_refusal }
resolves! { symbolon_server_http::audit::audit_repair: maintain_audit_log }
resolves! { symbolon_server_http::audit::cluster_audit: AuditRequest MergedAuditLog search_all search_one }
resolves! { symbolon_server_http::commit: Admin bearer commit_change requirement }
resolves! { symbolon_server_http::commit::bearer: check_api_token }
resolves! { symbolon_server_http::commit::requirement: Requirement }
resolves! { symbolon_server_http::delivery: alarm_causes logout provisioning supervise }
resolves! { symbolon_server_http::delivery::logout: keep_notifying_apps }
resolves! { symbolon_server_http::delivery::provisioning: provisioning_status }
resolves! { symbolon_server_http::edit_form: BASELINE_FIELD EMPTY_LIST FieldKind FormBaseline PREFILLED_CHECKBOX
SaveAttempt ShownValues Snapshot submit }
resolves! { symbolon_server_http::i18n: AccessReviewTexts AccountTexts ActionsTexts AdvancedTexts ApiTokenEventsTexts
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
resolves! { symbolon_server_http::i18n::catalog: RecognizedMessage message_record recognize }
resolves! { symbolon_server_http::i18n::languages: Languages MAX_PREFERRED_LANGUAGES }
resolves! { symbolon_server_http::i18n::messages: Messages english_messages translation_template }
resolves! { symbolon_server_http::i18n::sentence: PlaceholderValue SafeHtml Sentence }
resolves! { symbolon_server_http::limit: BucketHashKey Limiter }
resolves! { symbolon_server_http::login: access_denied after_setup forgot invitation kerberos link new_password
second_factor session sign_in sign_in_pages upstream }
resolves! { symbolon_server_http::login::access_denied: can_use_passkey }
resolves! { symbolon_server_http::login::after_setup: issue_ticket }
resolves! { symbolon_server_http::login::forgot: routes }
resolves! { symbolon_server_http::login::invitation: routes }
resolves! { symbolon_server_http::login::kerberos: routes }
resolves! { symbolon_server_http::login::link: routes }
resolves! { symbolon_server_http::login::new_password: weakness_message }
resolves! { symbolon_server_http::login::second_factor: routes }
resolves! { symbolon_server_http::login::session: routes }
resolves! { symbolon_server_http::login::sign_in: AFTER_SETUP_QUERY }
resolves! { symbolon_server_http::login::sign_in_pages: MAX_APP_REQUEST_BYTES routes }
resolves! { symbolon_server_http::login::upstream: routes }
resolves! { symbolon_server_http::middleware: cors error origin read reply routing }
resolves! { symbolon_server_http::middleware::cors: CredentialedCors allow_any_origin allows_cross_origin }
resolves! { symbolon_server_http::middleware::error: ApiError ErrorContent accepts_html to_api_reason }
resolves! { symbolon_server_http::middleware::origin: SameOrigin log_rejection }
resolves! { symbolon_server_http::middleware::read: BodyError Files FormFields MAX_FORM_BYTES PathParams WaitParams
body form has_content_type upload uploads }
resolves! { symbolon_server_http::middleware::reply: to_json }
resolves! { symbolon_server_http::middleware::routing: Endpoint MethodHandlers Routes get post }
resolves! { symbolon_server_http::node_name: member_at_same_address name_or_id unique_node_name }
resolves! { symbolon_server_http::oauth: device keycloak password_login public register }
resolves! { symbolon_server_http::oauth::device: routes }
resolves! { symbolon_server_http::oauth::keycloak: rewrite_realm_path routes }
resolves! { symbolon_server_http::oauth::password_login: routes }
resolves! { symbolon_server_http::oauth::public: handle_token_request routes }
resolves! { symbolon_server_http::oauth::register: routes }
resolves! { symbolon_server_http::openapi: routes }
resolves! { symbolon_server_http::ops: alarm_details alarms backups ca_certificate readiness readiness_query routes
scim_health served_certificate }
resolves! { symbolon_server_http::ops::alarms: run }
resolves! { symbolon_server_http::ops::backups: directory_warning last_backup_time localize_line rebuild_warning }
resolves! { symbolon_server_http::ops::ca_certificate: PATH routes }
resolves! { symbolon_server_http::ops::readiness_query: KIND NodeReport }
resolves! { symbolon_server_http::ops::scim_health: alarm_details needs_token }
resolves! { symbolon_server_http::pages: ASSET_VERSION Brand IconData PageContext Site app_logos branding cache_policy
dates icons launch_url problem response zone }
resolves! { symbolon_server_http::pages::app_logos: logo_url recipe_logo_url routes user_facing_logo_url }
resolves! { symbolon_server_http::pages::branding: LogoStyle routes }
resolves! { symbolon_server_http::pages::dates: date_element format_date time_element }
resolves! { symbolon_server_http::pages::icons: avatar glyph icon initial }
resolves! { symbolon_server_http::pages::launch_url: is_loopback start_url }
resolves! { symbolon_server_http::pages::problem: already_set_up_page error_as_page message_page problem_page
unavailable_page }
resolves! { symbolon_server_http::pages::response: reject_form render render_with_logos see_other }
resolves! { symbolon_server_http::pages::zone: browser_zone }
resolves! { symbolon_server_http::peer: gossip join kerberos pod query secret }
resolves! { symbolon_server_http::peer::gossip: frame_routes routes }
resolves! { symbolon_server_http::peer::join: encode_invitation routes }
resolves! { symbolon_server_http::peer::kerberos: routes }
resolves! { symbolon_server_http::peer::pod: routes }
resolves! { symbolon_server_http::peer::query: issuer routes }
resolves! { symbolon_server_http::peer::query::issuer: IssuerResponse KIND }
resolves! { symbolon_server_http::peer::secret: require_link_secret }
resolves! { symbolon_server_http::recheck: run_directory_rechecks }
resolves! { symbolon_server_http::recipes: AddressCount Addresses Demotion EMAIL_VERIFIED FilledSetting Filling
Mistake Recipe RecipeClient RecipeError RecipeParameter RecipeSetting RecipeValues RenderContext Role SettingCondition
Values When all all_known built_in_recipe built_in_recipes connect docs fill find known lacks_claim nearest protocols
quote read registrations roles suggest_name values wanted }
resolves! { symbolon_server_http::recipes::connect: ACCESS_RULE_FIELDS ConnectRequest RULE RecipeValues Values
WantedApp id_and_prefix leave_out_uncallable normalize_origin of_suffix origin slug slugify with_defaults }
resolves! { symbolon_server_http::recipes::docs: markdown render_markdown }
resolves! { symbolon_server_http::recipes::fill: FilledSetting RenderContext registrations }
resolves! { symbolon_server_http::recipes::protocols: AppRequest ConnectedApp Connection Format METADATA_FIELD NewApp
ProtocolRecipe ProtocolSetup SettingsFormat add_metadata address all_recipes find_format find_recipe format_named
merge_metadata normalize_address protocol_from_fields request saml_recipes selected_by setup setup_for }
resolves! { symbolon_server_http::recipes::protocols::request: AppRequest METADATA_FIELD add_metadata all_recipes
find_recipe merge_metadata normalize_address protocol_from_fields recipe_of }
resolves! { symbolon_server_http::recipes::quote: QuoteContext Syntax Within }
resolves! { symbolon_server_http::recipes::roles: Demotion admitted_groups missing_groups }
resolves! { symbolon_server_http::recipes::values: NO_RANDOM NO_SECRET RANDOM_KEY_PLACEHOLDER SECRET_PLACEHOLDER
authority_in base_values common general generic_settings left_out omitted_secrets random random_key read_private_ca
redacted_values shown_once }
resolves! { symbolon_server_http::recipes::wanted: ACCESS_RULE_FIELDS ConnectRequest RULE RecipeValues Values
WantedApp id_and_prefix leave_out_uncallable normalize_origin of_suffix origin slug slugify with_defaults }
resolves! { symbolon_server_http::saml: Binding ParseError REQUESTED_FIELDS metadata parse_metadata parse_request }
resolves! { symbolon_server_http::saml::metadata: REQUESTED_FIELDS parse_metadata }
resolves! { symbolon_server_http::scim: BASE_PATH render_error routes }
resolves! { symbolon_server_http::session: decode_session_id from_cookie sign_in_and_return }
resolves! { symbolon_server_http::settings: Candidate Field LiveSettings Mode NetworkConnector SectionCandidate
SectionField UpdateMode Upload UploadKind candidate fields }
resolves! { symbolon_server_http::settings::candidate: SectionCandidate UpdateMode }
resolves! { symbolon_server_http::setup: branding deployment first_start new_node own_command }
resolves! { symbolon_server_http::setup::branding: Branding BrandingError Logo MAX_LOGO_BYTES }
resolves! { symbolon_server_http::setup::deployment: Deployment InstallMethod Installed OF_MACHINE SYSTEM_DIRS
own_program same_machine_join_command }
resolves! { symbolon_server_http::setup::first_start: CONFIG CONFIG_FILE Environment NodeDirectory PendingSetup
SetupServer Vacant another_link inspect_dir link look_at new_setup_link read_settings state }
resolves! { symbolon_server_http::setup::first_start::link: FILE GOOD_FOR_S KEY_FILE LINK_LIFETIME_S LinkKey PATH
SetupLinkKey SetupLock is_locked }
resolves! { symbolon_server_http::setup::first_start::state: SetupError SetupForm SetupState parse_issuer }
resolves! { symbolon_server_http::setup::new_node: Basics CLUSTER DEFAULT_CLUSTER_NAME EMPTY_USERS_FILE InitialConfig
NO_USERS Pems TlsFiles conflicting_entry in_the_way users_toml }
resolves! { symbolon_server_http::setup::own_command: Deployment InstallMethod Installed OF_MACHINE SYSTEM_DIRS
own_program same_machine_join_command }
resolves! { symbolon_server_http::well_known: normalize_path routes }
resolves! { symbolon_server_web: http i18n recipes saml settings setup }
resolves! { symbolon_server_web::http: ApiError Front HttpOptions JUST_BEGUN Responder STILL_STARTING SetupResponder
report_shared_emails route_list split_import users_csv }
resolves! { symbolon_server_web::i18n: AccessReviewTexts AccountTexts ActionsTexts AdvancedTexts ApiTokenEventsTexts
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
resolves! { symbolon_server_web::i18n::catalog: RecognizedMessage message_record recognize }
resolves! { symbolon_server_web::i18n::languages: Languages MAX_PREFERRED_LANGUAGES }
resolves! { symbolon_server_web::i18n::messages: Messages english_messages translation_template }
resolves! { symbolon_server_web::i18n::sentence: PlaceholderValue SafeHtml Sentence }
resolves! { symbolon_server_web::recipes: AddressCount Addresses Demotion EMAIL_VERIFIED FilledSetting Filling Mistake
Recipe RecipeClient RecipeError RecipeParameter RecipeSetting RecipeValues RenderContext Role SettingCondition Values
When all all_known built_in_recipe built_in_recipes connect docs fill find known lacks_claim nearest protocols quote
read registrations roles suggest_name values wanted }
resolves! { symbolon_server_web::recipes::connect: ACCESS_RULE_FIELDS ConnectRequest RULE RecipeValues Values
WantedApp id_and_prefix leave_out_uncallable normalize_origin of_suffix origin slug slugify with_defaults }
resolves! { symbolon_server_web::recipes::docs: markdown render_markdown }
resolves! { symbolon_server_web::recipes::fill: FilledSetting RenderContext registrations }
resolves! { symbolon_server_web::recipes::protocols: AppRequest ConnectedApp Connection Format METADATA_FIELD NewApp
ProtocolRecipe ProtocolSetup SettingsFormat add_metadata address all_recipes find_format find_recipe format_named
merge_metadata normalize_address protocol_from_fields request saml_recipes selected_by setup setup_for }
resolves! { symbolon_server_web::recipes::protocols::request: AppRequest METADATA_FIELD add_metadata all_recipes
find_recipe merge_metadata normalize_address protocol_from_fields recipe_of }
resolves! { symbolon_server_web::recipes::quote: QuoteContext Syntax Within }
resolves! { symbolon_server_web::recipes::roles: Demotion admitted_groups missing_groups }
resolves! { symbolon_server_web::recipes::values: NO_RANDOM NO_SECRET RANDOM_KEY_PLACEHOLDER SECRET_PLACEHOLDER
authority_in base_values common general generic_settings left_out omitted_secrets random random_key read_private_ca
redacted_values shown_once }
resolves! { symbolon_server_web::recipes::wanted: ACCESS_RULE_FIELDS ConnectRequest RULE RecipeValues Values WantedApp
id_and_prefix leave_out_uncallable normalize_origin of_suffix origin slug slugify with_defaults }
resolves! { symbolon_server_web::saml: Binding ParseError REQUESTED_FIELDS metadata parse_metadata parse_request }
resolves! { symbolon_server_web::saml::metadata: REQUESTED_FIELDS parse_metadata }
resolves! { symbolon_server_web::settings: Candidate Field LiveSettings Mode NetworkConnector SectionCandidate
SectionField UpdateMode Upload UploadKind candidate fields }
resolves! { symbolon_server_web::settings::candidate: SectionCandidate UpdateMode }
resolves! { symbolon_server_web::setup: branding deployment first_start new_node own_command }
resolves! { symbolon_server_web::setup::branding: Branding BrandingError Logo MAX_LOGO_BYTES }
resolves! { symbolon_server_web::setup::deployment: Deployment InstallMethod Installed OF_MACHINE SYSTEM_DIRS
own_program same_machine_join_command }
resolves! { symbolon_server_web::setup::first_start: CONFIG CONFIG_FILE Environment NodeDirectory PendingSetup
SetupServer Vacant another_link inspect_dir link look_at new_setup_link read_settings state }
resolves! { symbolon_server_web::setup::first_start::link: FILE GOOD_FOR_S KEY_FILE LINK_LIFETIME_S LinkKey PATH
SetupLinkKey SetupLock is_locked }
resolves! { symbolon_server_web::setup::first_start::state: SetupError SetupForm SetupState parse_issuer }
resolves! { symbolon_server_web::setup::new_node: Basics CLUSTER DEFAULT_CLUSTER_NAME EMPTY_USERS_FILE InitialConfig
NO_USERS Pems TlsFiles conflicting_entry in_the_way users_toml }
resolves! { symbolon_server_web::setup::own_command: Deployment InstallMethod Installed OF_MACHINE SYSTEM_DIRS
own_program same_machine_join_command }

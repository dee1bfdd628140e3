//! Every Rust path that was public at 5d571e724 still resolves. Do not rename anything here.

#![allow(unused_imports)]

/// Imports names without binding them, since several modules export the same name.
macro_rules! resolves {
    ($($module:ident)::+: $($name:ident)+) => { use $($module)::+::{$($name as _),+}; };
}

resolves! { symbolon_engine: Bug Build Chance ClockShift Counts Failure How Inspection KeyedRng Plan Reseed RunMode
Shift Span Step TraceStep Verdict WorkCounts World agenda cli cluster debugger event_queue explain faults fleet
history hunt mutant_search panics report search seed_runner shrink testing text }
resolves! { symbolon_engine::agenda: Agenda EventQueue }
resolves! { symbolon_engine::cli: Bugs CommandStatus Determinism DeterminismCommand Ended Explain ExplainCommand
ExportHistory Fuzz FuzzCommand Merge MergeCommand Misasked MutantsCommand PlanSource Replay ReplayCommand Search
SearchCommand Shrink ShrinkArgs ShrinkOptions Shrinking Source Steps StepsCommand Timeline TimelineCommand Traces
TracesCommand UsageError exit main read_text text_of to_exit_code }
resolves! { symbolon_engine::cluster: Act Action CallOf Check Cluster Conditions Deed DiskOf Effect Event FaultMix
FaultProfile Liveness Machine Nodes Request Schedule Scheduled ScheduledStep Script ScriptAction ScriptStep Simulation
System Trigger Weather }
resolves! { symbolon_engine::debugger: Baseline page render_interactive_page render_page }
resolves! { symbolon_engine::event_queue: Agenda EventQueue }
resolves! { symbolon_engine::explain: Effort ExplainBudget Explained Explanation Point ReseedPoint explain }
resolves! { symbolon_engine::faults: Backups Clock Commit CommitOutcome Crash Delivery Link LinkFaults MessageKeys
MessageRates Pause Store WriteQueue isolate one_way partition random_split }
resolves! { symbolon_engine::fleet: STEPS_MISSING_TARGET STEPS_TOTAL Seeds command command_line named quietly
replay_file resolve_names without_panic_output }
resolves! { symbolon_engine::history: Cargo Carried DeliveryOutcome Details DiskWrite Entry Fate Fields Format History
HistoryEvent HistoryPosition HistoryWriter Holding Index Item ItemEvent Kind Loss LossReason MAX_ENTRIES MOST Message
MessagePurpose MessageSummary Moment Operation Place ReplicatedItem ReturnBeforeCall RunDetails Scribe Severity
StateChange Weight WriteOutcome export }
resolves! { symbolon_engine::hunt: Catch Detection Hunt SearchOutcome find_mutant hunt mutant_failure noticed spent
thread_cpu_time }
resolves! { symbolon_engine::mutant_search: Catch Detection Hunt SearchOutcome find_mutant hunt mutant_failure noticed
spent thread_cpu_time }
resolves! { symbolon_engine::panics: quietly take take_first_panic without_panic_output }
resolves! { symbolon_engine::report: CommandOutput Out OutputClosed Unread causes describe html is_output_closed
is_unread out overview print_note remark skipped story timeline words }
resolves! { symbolon_engine::report::causes: Causes Tracer }
resolves! { symbolon_engine::report::describe: EXCLUDED_PREFIX NOT_READY_PREFIX READY TIME_SKIP_PREFIX entry fate
letter message moment outcome partition partition_sides seconds sides span state_label timestamp wall }
resolves! { symbolon_engine::report::html: Page page render_page }
resolves! { symbolon_engine::report::overview: overview }
resolves! { symbolon_engine::report::skipped: MAX_LISTED PREFIX folded history_summary reason summary }
resolves! { symbolon_engine::report::story: Sentence explain_failure story }
resolves! { symbolon_engine::report::timeline: Detail DetailLevel is_shown_by_default is_usual renumber_states
timeline }
resolves! { symbolon_engine::report::words: EXCLUDED_PREFIX NOT_READY_PREFIX READY TIME_SKIP_PREFIX entry fate letter
message moment outcome partition partition_sides seconds sides span state_label timestamp wall }
resolves! { symbolon_engine::search: Branch CrashPoint Exploration Explorer Moment Outline PlanOutline find_mutant
fingerprint hunt }
resolves! { symbolon_engine::seed_runner: STEPS_MISSING_TARGET STEPS_TOTAL Seeds command command_line named quietly
replay_file resolve_names without_panic_output }
resolves! { symbolon_engine::shrink: Bound Limit ShrinkLimits ShrinkResult Shrunk shrink shrink_with }
resolves! { symbolon_engine::testing: assert_mutants_caught assert_plan_passes assert_seeds_pass }
resolves! { symbolon_engine::text: normalize read }
resolves! { symbolon_sim: active_mutant bench checks cli client coverage environment errands generators history hunt
measure model modes mutant_search mutants plan report runner scripts simulation workload worlds }
resolves! { symbolon_sim::active_mutant: ActiveMutant }
resolves! { symbolon_sim::bench: Bare BaselineArgs Bench BenchOptions bare bench serve_baseline }
resolves! { symbolon_sim::checks: CallLog Calm Check Checks Continuity Detectability DiskContinuity End Entrusted
Failure FinalState ForgedChange IdleTraffic KindSet Kinds Lie LinkSecretState Log Logged LoggedCall Minted MintedToken
Moment Observation PeerChannel RecoveryStep RunEnd Shows Way describe_differences differing same_entries scans
scans_frames }
resolves! { symbolon_sim::cli: CommandStatus Ended main }
resolves! { symbolon_sim::client: ADMINS AdminRequest Admission Applicant BACKCHANNEL_URI Call CallResult DeviceCall
DeviceCodes Gateway LdapConnection NodeInvitation PasswordLink PasswordLinkCall PeerLinks REDIRECT_URI ReplicaClient
api authorization_query browser client_request extract_code http join_cluster poll_form redemption_form refresh_form }
resolves! { symbolon_sim::client::api: Api Client FRAME FRAME_CONTENT_TYPE GossipStats Refused SYNC SYNC_PATH Session
StatusError basic basic_auth_header path_segment segment }
resolves! { symbolon_sim::client::browser: Browser between goes_to redirects_to text_between }
resolves! { symbolon_sim::client::http: ConnectFuture Http HttpClient HttpConnector HttpRequest Observer Open Opening
Reply RequestObserver RequestSender Sender Silence TIMEOUT TimeoutError handshake speak }
resolves! { symbolon_sim::coverage: Coverage NamedCounters Situation }
resolves! { symbolon_sim::environment: EPOCH_MS ExternalServices FILE_PASSWORD FILE_USER crypto random_bytes rsa }
resolves! { symbolon_sim::environment::crypto: SeededRandom Source crypto fake_crypto fake_public_key point sign_as }
resolves! { symbolon_sim::environment::rsa: FakeRsa }
resolves! { symbolon_sim::errands: App Browsers DirectoryState Ledger ScriptUser Task Transport Who check_route_table
client_document configure directory directory_response run ticket_owner }
resolves! { symbolon_sim::generators: branch_plan generate generate_candidate generate_code_redemptions generate_for
generate_integrations generate_mixed generate_race generate_race_free generate_scripted generate_scripted_http
generate_with_load generate_with_load_for }
resolves! { symbolon_sim::history: Carried DeliveryOutcome Entry Fate FrameDecoder Glossary History HistoryEvent
Holding Index Item ItemEvent Kind Loss LossReason MAX_ENTRIES MAX_TEXT_CHARS MOST Message MessageSummary NameTable
Opener Place Recorder ReplicatedItem Severity Subject Weight WriteOutcome names recorded }
resolves! { symbolon_sim::history::names: Glossary NameTable Subject cell cell_owner stage stage_name user
without_ids }
resolves! { symbolon_sim::history::recorded: Incident Recording Scenario Window clocks describe_clock_offsets
history }
resolves! { symbolon_sim::hunt: Catch Detection Hunt SearchOutcome find_mutant hunt }
resolves! { symbolon_sim::measure: MeasureOptions measure }
resolves! { symbolon_sim::model: Batch ClientMeaning IntrospectionResult Judgement LogicalClient LogicalOutcome
LogicalState Meaning Model ReferenceModel Sense batch }
resolves! { symbolon_sim::model::batch: Batch cells deleted_keys dropped keys vector vector_updates }
resolves! { symbolon_sim::modes: ADMINS Ask CALLBACK Call Cannot DeviceCall Done Heard Issued IssuedCredential
LISTENER Links Names Nodes Order PasswordLink PasswordLinkCall REDIRECT_URI Run RunState Session Stage Step TraceStep
UnsupportedPlan authorization_query client code_in core_mode extract_code lies live look polling present quick
redemption refreshing simulated turmoil_mode whole }
resolves! { symbolon_sim::modes::client: ADMINS AdminRequest Admission Applicant BACKCHANNEL_URI Call CallResult
DeviceCall DeviceCodes Gateway LdapConnection NodeInvitation PasswordLink PasswordLinkCall PeerLinks REDIRECT_URI
ReplicaClient api authorization_query browser client_request extract_code http join_cluster poll_form redemption_form
refresh_form }
resolves! { symbolon_sim::modes::client::api: Api Client FRAME FRAME_CONTENT_TYPE GossipStats Refused SYNC SYNC_PATH
Session StatusError basic basic_auth_header path_segment segment }
resolves! { symbolon_sim::modes::client::browser: Browser between goes_to redirects_to text_between }
resolves! { symbolon_sim::modes::client::http: ConnectFuture Http HttpClient HttpConnector HttpRequest Observer Open
Opening Reply RequestObserver RequestSender Sender Silence TIMEOUT TimeoutError handshake speak }
resolves! { symbolon_sim::modes::core_mode: Asker Planted Verdict cannot crypto find_unsupported inspect inspect_plan
play rsa run run_plan run_planted run_with_check run_with_history run_with_mutant run_with_observer run_with_outcome
sense tell watch }
resolves! { symbolon_sim::modes::core_mode::crypto: SeededRandom Source crypto fake_crypto fake_public_key point
sign_as }
resolves! { symbolon_sim::modes::core_mode::rsa: FakeRsa }
resolves! { symbolon_sim::modes::lies: Claim ForgedFrame ForgeryLog ForgerySpec Member MemberSecrets Said Sealed
broadcast_forgery send_forgery spare_incarnation tell tell_all unused_past_incarnation }
resolves! { symbolon_sim::modes::live: ActOutcome Cluster ClusterLayout Layout Live LiveRun NodeTraffic PortSelection
Ports Progress TrafficReport api cannot cluster dial find_unsupported http network proc process proxy }
resolves! { symbolon_sim::modes::live::api: Api Client FRAME FRAME_CONTENT_TYPE GossipStats Refused SYNC SYNC_PATH
Session StatusError basic basic_auth_header path_segment segment }
resolves! { symbolon_sim::modes::live::cluster: ClockTrust Cluster ClusterLayout Layout LiveNode Misconfigured
NodeConfigError PASSWORD USER }
resolves! { symbolon_sim::modes::live::dial: TlsTrust Trust loopback loopback_client }
resolves! { symbolon_sim::modes::live::http: ConnectFuture Http HttpClient HttpConnector HttpRequest Observer Open
Opening Reply RequestObserver RequestSender Sender Silence TIMEOUT TimeoutError handshake speak }
resolves! { symbolon_sim::modes::live::network: DirectedLink Network Route }
resolves! { symbolon_sim::modes::live::proc: Holder PortOwner cpu cpu_time listener_of peak_resident
peak_resident_bytes port_owner resident resident_bytes }
resolves! { symbolon_sim::modes::live::process: Process log_tail node_binary run tail }
resolves! { symbolon_sim::modes::live::proxy: Proxy }
resolves! { symbolon_sim::modes::look: Stand ViewSnapshot }
resolves! { symbolon_sim::modes::quick: Asker Planted Verdict cannot crypto find_unsupported inspect inspect_plan play
rsa run run_plan run_planted run_with_check run_with_history run_with_mutant run_with_observer run_with_outcome sense
tell watch }
resolves! { symbolon_sim::modes::quick::crypto: SeededRandom Source crypto fake_crypto fake_public_key point sign_as }
resolves! { symbolon_sim::modes::quick::rsa: FakeRsa }
resolves! { symbolon_sim::modes::simulated: Clock DiskContents EPOCH_MS FILE_PASSWORD FILE_USER Stored bytes config
config_on_disk found install_cluster_key node_config random_bytes run_job work }
resolves! { symbolon_sim::modes::turmoil_mode: Gateway LdapConnection Outcome PeerLinks cannot crypto find_unsupported
inspect join join_cluster play run run_in_mode run_planted run_with_check run_with_mutant seeded_crypto }
resolves! { symbolon_sim::modes::whole: Gateway LdapConnection Outcome PeerLinks cannot crypto find_unsupported
inspect join join_cluster play run run_in_mode run_planted run_with_check run_with_mutant seeded_crypto }
resolves! { symbolon_sim::mutant_search: Catch Detection Hunt SearchOutcome find_mutant hunt }
resolves! { symbolon_sim::mutants: CATALOGUE CatalogueEntry DetectionMethod Directed DirectedScenario
MUTANTS_NOT_BUILT NOT_BUILT Noticed }
resolves! { symbolon_sim::plan: Act Activity AlarmExpectation AlarmState ApiExpectation CallerSettings Callers Chance
ClientExpectation ClientIs ClockError ClockShift CodePolicy Codes DurationRange Expect FaultProfile Gossip
GossipSettings InitialMembership IntrospectingClient KeyedRng Link LinkSetting MAX_ACTS MAX_NODES MAX_PLAN_ENTRIES
MEET_MS NodeSelector On Plan PlanEntry PlanError PlanItem Presence Promise Pulse RECONNECT_MS Range ScopeExpectation
ScopeIs SessionExpectation SessionIs SessionLiveness Shift Slow SlowMessages Span Start StatusExpectation Step
StepAction TokenActivity TokenExpectation TokenIs TokenSettings Tokens UserExpectation UserStatus VERSION Vantage Verb
Weather What action branch branch_plan draw draw_busy draw_busy_for draw_candidate draw_codes draw_everyday
draw_everyday_http draw_for draw_orderly patterns verb }
resolves! { symbolon_sim::plan::action: AcceptClock AcceptDatabase Action ActionKind AddFactor AddUser Admission
AllowApp AnswerDevice App AppDown Applicant Auth Authorize Backup BootClock BootTime CLOCK_FAULTS_UNSUPPORTED Clog
Clone CreateClient CreateClients Cut DefineScope DeleteClient DeleteUser DenyApp Describe Device DeviceCall
DeviceCodes DisableUser EditClient EditObjects EnableUser EndEverything EndSessions Equivocate Errand Expel FailDisk
FillDisk Forge ForgeDots Forgery FreezeClock Heal InspectObjects Introspect Intrude Invite InviteNode Join Kill Kind
Leave LieAboutTime Login Logout LoseDisk LoseFile LoseSecret LostSecret MAX_DISK_DELAY MOST_SLOW Name NodeInvitation
OpenLink Partition PasswordLink PasswordLinkCall Pause Perform PollDevice Put REAL_CLOCKS Redeem Refresh Relay Remove
RemoveScope Replay Reset Restart Restore RestoreBackup RestrictApp Resume ResumeNode Revoke RevokeNodeInvitation
RollSecret RotateKey RotateSecret ScriptUser SeedAll SetClusterKey SetPassword Silence SilenceMode SkipTime SlowDisk
SlowLink StepAction StepClock Stop TakeBack Task TearDisk Token Traffic TrueFlag TrustFile UseLink Verb Wait
WithdrawKey Yes flip polling }
resolves! { symbolon_sim::plan::patterns: Origin PlanOrigin is_pattern matches unmatched unmatched_name }
resolves! { symbolon_sim::plan::verb: AcceptClock AcceptDatabase Action ActionKind AddFactor AddUser Admission
AllowApp AnswerDevice App AppDown Applicant Auth Authorize Backup BootClock BootTime CLOCK_FAULTS_UNSUPPORTED Clog
Clone CreateClient CreateClients Cut DefineScope DeleteClient DeleteUser DenyApp Describe Device DeviceCall
DeviceCodes DisableUser EditClient EditObjects EnableUser EndEverything EndSessions Equivocate Errand Expel FailDisk
FillDisk Forge ForgeDots Forgery FreezeClock Heal InspectObjects Introspect Intrude Invite InviteNode Join Kill Kind
Leave LieAboutTime Login Logout LoseDisk LoseFile LoseSecret LostSecret MAX_DISK_DELAY MOST_SLOW Name NodeInvitation
OpenLink Partition PasswordLink PasswordLinkCall Pause Perform PollDevice Put REAL_CLOCKS Redeem Refresh Relay Remove
RemoveScope Replay Reset Restart Restore RestoreBackup RestrictApp Resume ResumeNode Revoke RevokeNodeInvitation
RollSecret RotateKey RotateSecret ScriptUser SeedAll SetClusterKey SetPassword Silence SilenceMode SkipTime SlowDisk
SlowLink StepAction StepClock Stop TakeBack Task TearDisk Token Traffic TrueFlag TrustFile UseLink Verb Wait
WithdrawKey Yes flip polling }
resolves! { symbolon_sim::report: ActRecord CoverageReport EntryRecord Failed FailureRecord NodeRecord RunReport
Screen Simulated SimulationRecord TerminalReport out print_note remark }
resolves! { symbolon_sim::runner: AppOutages CoreCall FaultEnd HttpCall IssuedCredential Links NameBindings Nodes
PlanEntryResult ReplySlot RunState SimulatedCluster StepRequest Verdict actions byzantine node_snapshot snapshot }
resolves! { symbolon_sim::runner::actions: Action ActionDefinition CLOCK_FAULTS_UNSUPPORTED NameRef flip_bit }
resolves! { symbolon_sim::runner::byzantine: Claim ForgedFrame ForgeryLog ForgerySpec Member MemberSecrets Said Sealed
broadcast_forgery send_forgery spare_incarnation tell tell_all unused_past_incarnation }
resolves! { symbolon_sim::runner::snapshot: Stand ViewSnapshot }
resolves! { symbolon_sim::scripts: App Browsers DirectoryState Ledger ScriptUser Task Transport Who check_route_table
client_document configure directory directory_response run ticket_owner }
resolves! { symbolon_sim::simulation: Simulation SimulationMode World build build_info set_commit }
resolves! { symbolon_sim::workload: Workload }
resolves! { symbolon_sim::worlds: ADMINS Ask CALLBACK Call Cannot DeviceCall Done Heard Issued IssuedCredential
LISTENER Links Names Nodes Order PasswordLink PasswordLinkCall REDIRECT_URI Run RunState Session Stage Step TraceStep
UnsupportedPlan authorization_query client code_in core_mode extract_code lies live look polling present quick
redemption refreshing simulated turmoil_mode whole }
resolves! { symbolon_sim::worlds::client: ADMINS AdminRequest Admission Applicant BACKCHANNEL_URI Call CallResult
DeviceCall DeviceCodes Gateway LdapConnection NodeInvitation PasswordLink PasswordLinkCall PeerLinks REDIRECT_URI
ReplicaClient api authorization_query browser client_request extract_code http join_cluster poll_form redemption_form
refresh_form }
resolves! { symbolon_sim::worlds::client::api: Api Client FRAME FRAME_CONTENT_TYPE GossipStats Refused SYNC SYNC_PATH
Session StatusError basic basic_auth_header path_segment segment }
resolves! { symbolon_sim::worlds::client::browser: Browser between goes_to redirects_to text_between }
resolves! { symbolon_sim::worlds::client::http: ConnectFuture Http HttpClient HttpConnector HttpRequest Observer Open
Opening Reply RequestObserver RequestSender Sender Silence TIMEOUT TimeoutError handshake speak }
resolves! { symbolon_sim::worlds::core_mode: Asker Planted Verdict cannot crypto find_unsupported inspect inspect_plan
play rsa run run_plan run_planted run_with_check run_with_history run_with_mutant run_with_observer run_with_outcome
sense tell watch }
resolves! { symbolon_sim::worlds::core_mode::crypto: SeededRandom Source crypto fake_crypto fake_public_key point
sign_as }
resolves! { symbolon_sim::worlds::core_mode::rsa: FakeRsa }
resolves! { symbolon_sim::worlds::lies: Claim ForgedFrame ForgeryLog ForgerySpec Member MemberSecrets Said Sealed
broadcast_forgery send_forgery spare_incarnation tell tell_all unused_past_incarnation }
resolves! { symbolon_sim::worlds::live: ActOutcome Cluster ClusterLayout Layout Live LiveRun NodeTraffic PortSelection
Ports Progress TrafficReport api cannot cluster dial find_unsupported http network proc process proxy }
resolves! { symbolon_sim::worlds::live::api: Api Client FRAME FRAME_CONTENT_TYPE GossipStats Refused SYNC SYNC_PATH
Session StatusError basic basic_auth_header path_segment segment }
resolves! { symbolon_sim::worlds::live::cluster: ClockTrust Cluster ClusterLayout Layout LiveNode Misconfigured
NodeConfigError PASSWORD USER }
resolves! { symbolon_sim::worlds::live::dial: TlsTrust Trust loopback loopback_client }
resolves! { symbolon_sim::worlds::live::http: ConnectFuture Http HttpClient HttpConnector HttpRequest Observer Open
Opening Reply RequestObserver RequestSender Sender Silence TIMEOUT TimeoutError handshake speak }
resolves! { symbolon_sim::worlds::live::network: DirectedLink Network Route }
resolves! { symbolon_sim::worlds::live::proc: Holder PortOwner cpu cpu_time listener_of peak_resident
peak_resident_bytes port_owner resident resident_bytes }
resolves! { symbolon_sim::worlds::live::process: Process log_tail node_binary run tail }
resolves! { symbolon_sim::worlds::live::proxy: Proxy }
resolves! { symbolon_sim::worlds::look: Stand ViewSnapshot }
resolves! { symbolon_sim::worlds::quick: Asker Planted Verdict cannot crypto find_unsupported inspect inspect_plan
play rsa run run_plan run_planted run_with_check run_with_history run_with_mutant run_with_observer run_with_outcome
sense tell watch }
resolves! { symbolon_sim::worlds::quick::crypto: SeededRandom Source crypto fake_crypto fake_public_key point
sign_as }
resolves! { symbolon_sim::worlds::quick::rsa: FakeRsa }
resolves! { symbolon_sim::worlds::simulated: Clock DiskContents EPOCH_MS FILE_PASSWORD FILE_USER Stored bytes config
config_on_disk found install_cluster_key node_config random_bytes run_job work }
resolves! { symbolon_sim::worlds::turmoil_mode: Gateway LdapConnection Outcome PeerLinks cannot crypto
find_unsupported inspect join join_cluster play run run_in_mode run_planted run_with_check run_with_mutant
seeded_crypto }
resolves! { symbolon_sim::worlds::whole: Gateway LdapConnection Outcome PeerLinks cannot crypto find_unsupported
inspect join join_cluster play run run_in_mode run_planted run_with_check run_with_mutant seeded_crypto }

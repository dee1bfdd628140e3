//! Every Rust path that was public at e7f74b7 still resolves. Do not rename anything here.

#![allow(unused_imports)]

/// Imports names without binding them, since several modules export the same name.
macro_rules! resolves {
    ($($module:ident)::+: $($name:ident)+) => { use $($module)::+::{$($name as _),+}; };
}

resolves! { symbolon_engine: Bug Build Chance Counts Failure How Inspection KeyedRng Plan Reseed RunMode Shift Span
Step Verdict World agenda cli cluster debugger explain faults fleet history hunt panics report search shrink
testing text }
resolves! { symbolon_engine::agenda: Agenda }
resolves! { symbolon_engine::cli: Bugs Determinism Ended Explain ExportHistory Fuzz Merge Misasked Replay Search
Shrink Shrinking Source Steps Timeline Traces exit main text_of }
resolves! { symbolon_engine::cluster: Act Action CallOf Check Cluster Conditions Deed DiskOf Effect Event FaultMix
Liveness Machine Nodes Request Schedule Scheduled Script Simulation System Trigger Weather }
resolves! { symbolon_engine::debugger: page }
resolves! { symbolon_engine::explain: Effort Explained Point explain }
resolves! { symbolon_engine::faults: Backups Clock Commit CommitOutcome Crash Delivery Link LinkFaults MessageKeys
MessageRates Pause Store WriteQueue isolate one_way partition random_split }
resolves! { symbolon_engine::fleet: STEPS_MISSING_TARGET STEPS_TOTAL Seeds command named quietly replay_file }
resolves! { symbolon_engine::history: Cargo Carried Details DiskWrite Entry Fate Fields Format History Holding Item
Kind Loss MOST Message Moment Operation Place ReturnBeforeCall Scribe StateChange Weight WriteOutcome export }
resolves! { symbolon_engine::hunt: Catch Hunt hunt noticed spent }
resolves! { symbolon_engine::panics: quietly take }
resolves! { symbolon_engine::report: Out Unread causes html is_unread out overview remark skipped story timeline words
}
resolves! { symbolon_engine::report::causes: Causes Tracer }
resolves! { symbolon_engine::report::html: Page page }
resolves! { symbolon_engine::report::overview: overview }
resolves! { symbolon_engine::report::skipped: MAX_LISTED PREFIX folded reason summary }
resolves! { symbolon_engine::report::story: Sentence story }
resolves! { symbolon_engine::report::timeline: Detail is_usual renumber_states timeline }
resolves! { symbolon_engine::report::words: entry fate letter message moment seconds sides span wall }
resolves! { symbolon_engine::search: Branch Exploration Explorer Moment Outline fingerprint hunt }
resolves! { symbolon_engine::shrink: Bound Limit Shrunk shrink shrink_with }
resolves! { symbolon_engine::testing: assert_mutants_caught assert_plan_passes assert_seeds_pass }
resolves! { symbolon_engine::text: normalize read }
resolves! { symbolon_sim: bench checks cli coverage errands history hunt measure model mutants plan report simulation
worlds }
resolves! { symbolon_sim::bench: Bare Bench bare bench }
resolves! { symbolon_sim::checks: Calm Check Checks Continuity End Entrusted Failure FinalState Kinds Lie Log Logged
Minted Moment Observation RecoveryStep Shows Way differing same_entries scans }
resolves! { symbolon_sim::cli: Ended main }
resolves! { symbolon_sim::coverage: Coverage Situation }
resolves! { symbolon_sim::errands: App Browsers DirectoryState Ledger Task Transport Who check_route_table
client_document configure directory run ticket_owner }
resolves! { symbolon_sim::history: Carried Entry Fate Glossary History Holding Item Kind Loss MAX_TEXT_CHARS MOST
Message Opener Place Recorder Subject Weight WriteOutcome names recorded }
resolves! { symbolon_sim::history::names: Glossary Subject cell stage user without_ids }
resolves! { symbolon_sim::history::recorded: Incident Recording Scenario Window clocks history }
resolves! { symbolon_sim::hunt: Catch Hunt hunt }
resolves! { symbolon_sim::measure: MeasureOptions measure }
resolves! { symbolon_sim::model: Batch ClientMeaning Judgement Meaning Model Sense batch }
resolves! { symbolon_sim::model::batch: Batch cells dropped keys vector }
resolves! { symbolon_sim::mutants: CATALOGUE CatalogueEntry Directed NOT_BUILT Noticed }
resolves! { symbolon_sim::plan: Act Activity Callers Chance ClientIs ClockError Codes Expect Gossip KeyedRng Link
MAX_ACTS MAX_NODES MEET_MS On Plan PlanError Presence Pulse Range ScopeIs SessionIs Shift Slow Span Start Step
TokenIs Tokens VERSION Vantage Verb Weather What branch draw draw_busy draw_busy_for draw_candidate draw_codes
draw_everyday draw_everyday_http draw_for draw_orderly patterns verb }
resolves! { symbolon_sim::plan::patterns: Origin is_pattern matches unmatched }
resolves! { symbolon_sim::plan::verb: AcceptClock AcceptDatabase Action AddFactor AddUser Admission AllowApp
AnswerDevice AppDown Applicant Auth Authorize Backup Clog Clone CreateClient CreateClients Cut DefineScope
DeleteClient DeleteUser DenyApp Describe Device DeviceCall DeviceCodes DisableUser EditClient EnableUser
EndEverything EndSessions Equivocate Errand Expel FailDisk Forge ForgeDots Forgery FreezeClock Heal Introspect
Intrude Invite InviteNode Join Kill Kind LieAboutTime Login Logout LoseDisk LoseFile LoseSecret LostSecret
MOST_SLOW Name NodeInvitation OpenLink Partition PasswordLink PasswordLinkCall Pause PollDevice Put REAL_CLOCKS
Redeem Refresh Relay Remove RemoveScope Replay Reset Restart Restore RestoreBackup RestrictApp Resume Revoke
RevokeNodeInvitation RollSecret RotateKey RotateSecret SeedAll SetClusterKey SetPassword SlowDisk StepClock Stop
TakeBack TearDisk Token Traffic TrustFile UseLink Verb Wait WithdrawKey Yes flip polling }
resolves! { symbolon_sim::report: ActRecord Failed NodeRecord RunReport Screen Simulated out remark }
resolves! { symbolon_sim::simulation: Simulation World build }
resolves! { symbolon_sim::worlds: ADMINS Ask CALLBACK Call Cannot DeviceCall Done Heard Issued LISTENER Links Names
Nodes Order PasswordLink PasswordLinkCall Run Session Stage Step authorization_query client code_in lies live look
polling present quick redemption refreshing simulated whole }
resolves! { symbolon_sim::worlds::client: api browser http }
resolves! { symbolon_sim::worlds::client::api: Api Client FRAME GossipStats Refused SYNC Session basic segment }
resolves! { symbolon_sim::worlds::client::browser: Browser between goes_to }
resolves! { symbolon_sim::worlds::client::http: Http HttpRequest Observer Open Opening Reply Sender Silence TIMEOUT
speak }
resolves! { symbolon_sim::worlds::lies: Claim Member Said Sealed spare_incarnation tell tell_all }
resolves! { symbolon_sim::worlds::live: ActOutcome Cluster Layout Live NodeTraffic Ports Progress TrafficReport api
cannot cluster dial http network proc process proxy }
resolves! { symbolon_sim::worlds::live::cluster: ClockTrust Cluster Layout LiveNode Misconfigured PASSWORD USER }
resolves! { symbolon_sim::worlds::live::dial: Trust loopback }
resolves! { symbolon_sim::worlds::live::network: Network Route }
resolves! { symbolon_sim::worlds::live::proc: Holder cpu listener_of peak_resident resident }
resolves! { symbolon_sim::worlds::live::process: Process node_binary run tail }
resolves! { symbolon_sim::worlds::live::proxy: Proxy }
resolves! { symbolon_sim::worlds::look: Stand }
resolves! { symbolon_sim::worlds::quick: Asker Planted Verdict cannot crypto inspect play rsa run run_planted
run_with_check sense tell watch }
resolves! { symbolon_sim::worlds::quick::crypto: Source crypto point sign_as }
resolves! { symbolon_sim::worlds::quick::rsa: FakeRsa }
resolves! { symbolon_sim::worlds::simulated: Clock EPOCH_MS FILE_PASSWORD FILE_USER Stored bytes config config_on_disk
found work }
resolves! { symbolon_sim::worlds::whole: Gateway LdapConnection Outcome PeerLinks cannot crypto inspect join play run
run_planted run_with_check }

//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::process::ExitStatus;
use std::sync::Arc;

use symbolon_core::crdt::{Dot, NodeId, ReplicaId, VersionVector};
use symbolon_core::crypto::SigningKey;
use symbolon_core::login::DirectoryBatch;
use symbolon_core::replica::{Fact, Recovered, Row};
use symbolon_core::request::{Attested, Inquiry, Question};
use symbolon_core::state::{CellId, View};
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;
use symbolon_engine::history::{Kind, Loss, Place};
use symbolon_engine::{Failure, KeyedRng, Span};

use crate::checks::{Checks, End, FinalState, Minted, Moment, Observation};
use crate::client::api::{Api, Session};
use crate::client::{AdminRequest as Order, Call, CallResult as Heard, PasswordLink, ReplicaClient as Asker};
use crate::coverage::{Coverage, Situation};
use crate::environment::crypto::SeededRandom as Source;
use crate::history::recorded::{Incident, Recording, Scenario, Window};
use crate::history::{Glossary, Recorder, Subject};
use crate::model::{Batch, Meaning, Model};
use crate::modes::client::api::{Client, GossipStats};
use crate::modes::client::browser::Browser;
use crate::modes::client::http::{Http, Reply};
use crate::modes::lies::Said;
use crate::modes::live::cluster::LiveNode;
use crate::modes::live::network::Network;
use crate::modes::live::process::Process;
use crate::modes::live::{ActOutcome, Cluster, Layout, Live, NodeTraffic, Ports, Progress};
use crate::modes::quick::Planted;
use crate::modes::simulated::{Clock, Stored};
use crate::modes::whole::Gateway;
use crate::modes::{Done, Nodes, Run};
use crate::mutants::{CatalogueEntry, Directed};
use crate::plan::verb::{Action, CreateClient, CreateClients, Traffic};
use crate::plan::{Act, Expect, On, Plan, Presence, StepAction, Verb};
use crate::report::{EntryRecord, NodeRecord, RunReport, Screen};
use crate::runner::byzantine::MemberSecrets as Member;
use crate::runner::snapshot::ViewSnapshot as Stand;
use crate::runner::{NameBindings as Names, RunState, StepRequest as Ask};
use crate::scripts::{App, DirectoryState};
use crate::simulation::{Simulation, World};
use crate::{environment::ExternalServices, runner::HttpCall};

#[doc(hidden)]
#[rustfmt::skip]
impl Checks {
    pub fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) { self.observe(moment, observation) }
    pub fn rejected(&mut self, moment: Moment<'_>, call: &crate::modes::Call, why: &str) { self.observe_rejection(moment, call, why) }
    pub fn fail(&mut self, failure: Failure) { self.record_failure(failure) }
    pub fn end(&mut self, end: &End<'_>) { self.check_final_state(end) }
    pub fn outstanding(&self) -> Option<(&'static str, String)> { self.pending_delivery() }
    pub fn stand(&mut self) { self.mark_final_state() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl FinalState<'_> {
    pub fn sets_password_by(&self, link: &crate::modes::PasswordLink) -> bool { self.accepts_password_link(link) }
    pub fn gives_code(&self, client: &Client, session: &crate::modes::Session) -> bool { self.issues_code(client, session) }
    pub fn gives_tokens(&self, client: &Client, form: Vec<(&str, &str)>) -> bool { self.issues_tokens(client, form) }
    pub fn opens(&self, session: &Session) -> bool { self.accepts_session(session) }
    pub fn shows_page_of(&self, link: &PasswordLink) -> bool { self.accepts_link(link) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Recorder {
    pub fn refuse_one_of(&mut self, arrived: &[Place], from: Option<NodeId>, reason: &'static str) { self.attribute_rejection(arrived, from, reason) }
    pub fn fact(&mut self, node: usize, fact: &Fact) { self.record_log_event(node, fact) }
    pub fn published(&mut self, node: usize, view: &Arc<View>) { self.record_view(node, view) }
    pub fn lied(&mut self, node: usize, dot: Dot, key: &CellId) { self.record_forgery(node, dot, key) }
    pub fn at(&mut self, now_ms: u64) { self.set_time(now_ms) }
    pub fn known(&self, id: &str) -> Option<Subject> { self.lookup_name(id) }
    pub fn entry(&mut self, node: Option<usize>, kind: Kind) { self.add_entry(node, kind) }
    pub fn last_asked(&self) -> Option<Place> { self.last_requested() }
    pub fn resume(&mut self, step: Option<Place>) { self.resume_step(step) }
    pub fn answer(&mut self, node: usize, what: String, about: &[String]) { self.record_result(node, what, about) }
    pub fn up(&mut self, node: usize, view: &Arc<View>, kept: bool) { self.record_start(node, view, kept) }
    pub fn impersonates(&mut self, node: usize, id: NodeId) { self.record_impersonation(node, id) }
    pub fn down(&mut self, node: usize) { self.record_stop(node) }
    pub fn sent(&mut self, from: usize, to: usize, frame: &[u8], answers: Option<Place>) -> Place { self.record_send(from, to, frame, answers) }
    pub fn corrupt(&mut self, message: Place) { self.record_corruption(message) }
    pub fn refuse(&mut self, message: Place, reason: &'static str) { self.record_rejection(message, reason) }
    pub fn lost(&mut self, message: Place, loss: Loss) { self.record_loss(message, loss) }
    pub fn arrived(&mut self, message: Place) { self.record_arrival(message) }
    pub fn cut(&mut self, node: Option<usize>, links: Vec<(usize, usize)>) -> u64 { self.record_cut(node, links) }
    pub fn skipped(&mut self, why: &str) { self.record_skip(why) }
    pub fn clock(&mut self, node: usize, offset_ms: i64, jumped: bool) { self.record_clock(node, offset_ms, jumped) }
    pub fn wrote(&mut self, node: usize, rows: &[Row]) { self.record_write(node, rows) }
    pub fn failed(&mut self, failure: &Failure) { self.record_failure(failure) }
    pub fn step(&mut self, node: Option<usize>, verb: &StepAction, about: &[String]) { self.begin_step(node, verb, verb.title(), about) }
    pub fn be_patient(&mut self, patience_ms: u64) { self.set_attribution_window(patience_ms) }
    pub fn went_well(&mut self, node: usize) { self.record_success(node) }
    pub fn holds(&mut self, node: usize, digest: Option<Option<&str>>) { self.set_digest(node, digest) }
    pub fn again(&mut self, message: Place, to: usize) -> Place { self.record_duplicate(message, to) }
    pub fn mended(&mut self, cut: Option<u64>) { self.record_heal(cut) }
    pub fn at_last_in_vain(&mut self, why: &str) { self.last_request_failed(why) }
    pub fn in_vain(&mut self, why: &str) { self.record_no_effect(why) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl StepAction {
    pub fn is_asked(&self) -> bool { self.can_be_refused() }
    pub fn is_of_the_link(&self) -> bool { self.needs_replica_link() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Ask {
    pub fn ordered<T, E: std::error::Error + Send + Sync + 'static>(question: impl Question<Answer = anyhow::Result<T, E>>, words: impl FnOnce(T) -> anyhow::Result<Heard> + Send + 'static, order: Order) -> Ask { Self::admin_with_result::<T, E>(question, words, order) }
    pub fn seen_as(self, call: Call) -> Ask { self.observed_as(call) }
    pub fn learning(self, learn: impl FnOnce(&mut Names, &Heard) + Send + 'static) -> Ask { self.on_success(learn) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Heard {
    pub fn words(&self) -> String { self.summary() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl RunState {
    pub fn holds(&self) -> bool { self.is_passing() }
    pub fn name_call(&mut self) -> u64 { self.next_call_number() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Api {
    pub async fn order(&self, session: &Session, method: hyper::Method, path: &str, body: serde_json::Value) -> anyhow::Result<serde_json::Value> { self.send_json(session, method, path, body).await }
    pub async fn take_back(&self, session: &Session, client: &str) -> anyhow::Result<()> { self.revoke_consent(session, client).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Member {
    pub fn hand(&self) -> Option<Arc<dyn SigningKey>> { self.signing_key() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl LiveNode {
    pub async fn info(&self) -> anyhow::Result<&serde_json::Value> { self.kem_info().await }
    pub fn tail(&self) -> String { self.log_tail() }
    pub fn lives(&self) -> u64 { self.start_count() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Stand<'_> {
    pub fn shows(&self, expect: &Expect, run: &RunState) -> Result<(), String> { self.satisfies(expect, run) }
    pub fn opens(&self, session: &Session) -> bool { self.accepts_session(session) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Asker {
    pub async fn ask<T, E: std::error::Error + Send + Sync + 'static>(&self, question: impl Question<Answer = Result<T, E>>) -> anyhow::Result<T> { self.try_request(question).await }
    pub async fn pose<Q: Question>(&self, question: Q) -> anyhow::Result<Q::Answer> { self.request::<Q>(question).await }
    pub fn pose_beside(&self, question: impl Question) { self.spawn_request(question) }
    pub fn pose_at_peer(&self, question: impl Question) { self.spawn_at_peer(question) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Source {
    pub fn take_given(&self) -> Vec<[u8; 32]> { self.take_secrets() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Stored {
    pub fn recovered(&self) -> Recovered { self.recovered_rows() }
    pub fn tear(&mut self, rng: KeyedRng) -> Option<Row> { self.tear_row(rng) }
    pub fn exchanged(&self, copy: Option<&str>) -> Option<Disk> { self.replacement_rows(copy) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl crate::plan::FaultProfile {
    pub fn words(&self) -> String { self.describe() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl End<'_> {
    pub fn find(&self, holds: impl Fn(&FinalState<'_>) -> bool) -> Option<&str> { self.find_node(holds) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Coverage {
    pub fn times(&self, mark: Situation) -> u32 { self.hit_count(mark) }
    pub fn note(&mut self, fact: &Fact) { self.record_event(fact) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl App {
    pub const FOR_PEOPLE: [App; 6] = Self::USER_FACING;
}

#[doc(hidden)]
#[rustfmt::skip]
impl DirectoryState {
    pub fn attest(self, inquiry: &Inquiry) -> Attested { self.respond_to_query(inquiry) }
    pub fn answer_survey(self, subjects: &[String]) -> Option<DirectoryBatch> { self.respond_to_scan(subjects) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Glossary {
    pub fn subject(&mut self, name: &str) -> Place { self.intern_subject(name) }
    pub fn replace(&mut self, text: &str, by: &str) { self.add_replacement(text, by) }
    pub fn item(&mut self, text: String, item: Place, by: String) { self.add_item_replacement(text, item, by) }
    pub fn of(&mut self, kind: &str, id: &str) -> Place { self.intern_id(kind, id) }
    pub fn known(&self, id: &str) -> Option<Place> { self.lookup_id(id) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Incident<'_> {
    pub fn clocks(&self) -> Vec<String> { self.describe_clock_offsets() }
    pub fn scenario(&self, window: Window, max_idle_ms: Option<u64>) -> Scenario { self.to_scenario(window, max_idle_ms) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Meaning {
    pub fn of(stand: &crate::modes::look::Stand<'_>, run: &Run) -> Meaning { Self::from_snapshot(stand, run) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Model {
    pub fn wrote(&mut self, author: ReplicaId, pending: &mut VersionVector, batch: &Batch<'_>) { self.record_write(author, pending, batch) }
    pub fn landed(&mut self, node: NodeId, rows: &[Row]) { self.record_durable(node, rows) }
    pub fn lied(&mut self, dot: Dot) { self.record_forgery(dot) }
    pub fn durable(&self, replica: ReplicaId) -> u64 { self.durable_seq(replica) }
    pub fn compare(&self, view: &View, key: &CellId) -> Result<(), String> { self.check_cell(view, key) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl CatalogueEntry {
    pub fn world(&self) -> Simulation { self.simulation() }
    pub fn directed(&self) -> Option<&'static Directed> { self.directed_scenario() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl On {
    pub fn names(&self, node: &str) -> bool { self.names_node(node) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Plan {
    pub fn heals(&self, place: usize) -> bool { self.is_in_healed_set(place) }
    pub fn is_older(&self, place: usize) -> bool { self.runs_older_build(place) }
    pub fn is_current(&self, place: usize) -> bool { self.runs_current_build(place) }
    pub fn of(nodes: usize) -> Plan { Self::with_nodes(nodes) }
    pub fn has_errands(&self) -> bool { self.has_scripts() }
    pub fn place(&self, name: &str) -> Option<usize> { self.node_index(name) }
    pub fn expels(&self) -> bool { self.has_expulsion() }
    pub fn invites(&self, place: usize) -> bool { self.is_member(place) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Presence {
    pub fn word(self) -> &'static str { self.as_str() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl CreateClient {
    pub fn order(&self) -> crate::modes::Order { self.admin_request() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl CreateClients {
    pub fn each(&self) -> impl Iterator<Item = CreateClient> + '_ { self.individual_steps() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Traffic {
    pub fn lasts(&self, short: bool) -> Span { self.duration(short) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl EntryRecord {
    pub fn of(outcome: &ActOutcome) -> EntryRecord { Self::from_live(outcome) }
    pub fn simulated(act: &Act, done: &Done) -> EntryRecord { Self::from_simulated(act, done) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl NodeRecord {
    pub fn of(name: &str, traffic: &NodeTraffic, gossip: &GossipStats) -> NodeRecord { Self::from_stats(name, traffic, gossip) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Screen {
    pub fn story(&self, plan: &str, nodes: usize, world: &str, story: &str) { self.print_header(plan, nodes, world, story) }
    pub fn scene(&self, scene: &str) { self.print_heading(scene) }
    pub fn act(&self, act: &EntryRecord) { self.print_step(act) }
    pub fn figures(&self, nodes: &[NodeRecord]) { self.print_statistics(nodes) }
    pub fn failure(&self, record: &RunReport) { self.print_failure(record) }
    pub fn verdict(&self, record: &RunReport) { self.print_result(record) }
    pub fn line(&self, line: &str) { self.print_line(line) }
    pub fn check(&self) -> std::io::Result<()> { self.check_output() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl World {
    pub fn with(self, planted: Option<Planted>) -> Simulation { self.with_mutant(planted) }
    pub fn mode(self) -> &'static str { self.cli_name() }
    pub fn mode_of(name: &str) -> &str { Self::cli_name_for(name) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl crate::modes::Ask {
    pub fn operator<T, E: std::error::Error + Send + Sync + 'static>(question: impl Question<Answer = anyhow::Result<T, E>>, method: hyper::Method, path: impl Into<String>, body: serde_json::Value) -> crate::modes::Ask { Self::admin_change::<T, E>(question, method, path, body) }
    pub fn tokens(client: &Client, form: Vec<(&'static str, &str)>) -> crate::modes::Ask { Self::token_request(client, form) }
    pub fn parts(self) -> (Call, crate::runner::CoreCall, HttpCall, crate::runner::request::BindNamesFn) { self.into_parts() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl crate::modes::Call {
    pub fn signs_in(&self) -> Option<&str> { self.signed_in_user() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl crate::modes::Names {
    pub fn owner(&self, token: &str) -> Option<&Client> { self.token_client(token) }
    pub fn missing(&self, verb: &Verb) -> &'static str { self.missing_object_kind(verb) }
    pub fn created(&mut self, name: String, heard: &crate::modes::Heard) { self.record_client(name, heard) }
    pub fn signed_in(&mut self, name: Option<String>, user: String, heard: &crate::modes::Heard) { self.record_sign_in(name, user, heard) }
    pub fn was_used(&mut self, link: &crate::modes::PasswordLink, node: usize) -> bool { self.record_link_use(link, node) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl crate::modes::client::api::Api {
    pub async fn unready(&self) -> anyhow::Result<Option<String>> { self.unready_reason().await }
    pub async fn member(&self, admin: &crate::modes::Session, collection: &str, id: &str) -> anyhow::Result<Option<serde_json::Value>> { self.get_collection_item(admin, collection, id).await }
    pub async fn token(&self, client: &Client, scope: Option<&str>) -> anyhow::Result<String> { self.request_client_token(client, scope).await }
    pub async fn tokens(&self, client: &Client, form: Vec<(&str, &str)>) -> anyhow::Result<crate::modes::Heard> { self.request_user_tokens(client, form).await }
    pub async fn frame(&self, headers: Vec<(&'static str, String)>, bytes: Vec<u8>) -> anyhow::Result<Reply> { self.post_frame(headers, bytes).await }
    pub async fn seed(&self, admin: &crate::modes::Session, info: &serde_json::Value) -> anyhow::Result<()> { self.pin_peer(admin, info).await }
    pub async fn form(&self, path: &str, client: &Client, form: Vec<(&str, &str)>) -> anyhow::Result<Reply> { self.post_form(path, client, form).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Client {
    pub fn present<'a>(&'a self, form: Vec<(&'a str, &'a str)>) -> (Option<String>, String) { self.authenticated_form(form) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl GossipStats {
    pub fn of(stats: &serde_json::Value) -> GossipStats { Self::from_json(stats) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Browser<'_> {
    pub async fn send(&mut self, path: &str, form: &[(&str, &str)]) -> anyhow::Result<Reply> { self.post_form(path, form).await }
    pub fn of<'a>(api: &'a crate::modes::client::api::Api, session: &crate::modes::Session) -> Browser<'a> { Self::with_session(api, session) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Http {
    pub fn forget(&self) { self.drop_idle_connections() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Reply {
    pub fn succeeded(&self) -> anyhow::Result<()> { self.ensure_success() }
    pub fn refused(&self) -> anyhow::Error { self.to_error() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Said {
    pub fn unused(&mut self, scope: String) -> String { self.unique_scope_name(scope) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Cluster {
    pub async fn lay_out(layout: &Layout) -> anyhow::Result<Cluster> { Self::create_files(layout).await }
    pub async fn start_some(&self, places: &[usize]) -> anyhow::Result<()> { self.start_nodes(places).await }
    pub async fn join(&self) -> anyhow::Result<Vec<crate::modes::Session>> { self.bootstrap().await }
    pub async fn pin(&self, place: usize, admin: &crate::modes::Session, other: usize) -> anyhow::Result<()> { self.pin_peer(place, admin, other).await }
    pub async fn end(&self) -> anyhow::Result<()> { self.stop_all().await }
    pub fn tails(&self) -> String { self.log_tails() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Layout {
    pub fn of(count: usize) -> Layout { Self::with_nodes(count) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Live {
    pub async fn act(&mut self, act: &Act, progress: &dyn Progress) -> Vec<ActOutcome> { self.run_act(act, progress).await }
    pub async fn gossip(&self, place: usize) -> GossipStats { self.gossip_stats(place).await }
    pub fn operator(&self, place: usize) -> anyhow::Result<crate::modes::Session> { self.admin_session(place) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Ports {
    pub fn one_free() -> anyhow::Result<u16> { Self::find_free_port() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Network {
    pub fn open(&self, node: usize) { self.unblock_inbound(node) }
    pub fn shut(&self, node: usize) { self.block_inbound(node) }
    pub fn refused(&self) -> u64 { self.blocked_request_count() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Process {
    pub fn ended(&mut self) -> Option<ExitStatus> { self.exit_status() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl crate::modes::look::Stand<'_> {
    pub fn at(self, wall: Wall) -> Self { self.with_wall_time(wall) }
    pub fn accepts(&self, token: &Minted) -> bool { self.accepts_token(token) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Clock {
    pub fn right(&mut self, step: Option<u64>) -> bool { self.clear_fault(step) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Gateway {
    pub fn nodes(&self) -> usize { self.node_count() }
    pub fn outside(&self, node: usize) -> &ExternalServices { self.external_services(node) }
    pub async fn ask_driver<Q: Question>(&self, node: usize, question: Q) -> anyhow::Result<Q::Answer> { self.call_driver::<Q>(node, question).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> Incident<'a> {
    pub fn of(recordings: &'a [Recording]) -> Incident<'a> { Self::from_recordings(recordings) }
    pub fn check(&self, window: Window) -> Result<(), String> { self.check_window(window) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> Action<'a> {
    pub fn act(&self, nodes: &mut dyn Nodes, node: usize) { self.apply(nodes, node) }
}

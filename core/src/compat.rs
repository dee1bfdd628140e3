//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use crate::admin::{Review, SetPolicies};
use crate::apps::AppIdentity;
use crate::apps::ldap::{Bind, DnBuilder, LdapResult, ResultCode};
use crate::apps::saml::{IdentityProvider, NameIdSource};
use crate::characters::Suspect;
use crate::config::{Config, GossipConfig, Policies, Upstream};
use crate::crdt::{
    Cell, Cursor, Cut, Digest, DottedStore, Entry, Epoch, ExpiringMap, Fingerprint, Hlc, Loading, NodeId, ReplicaId,
    VersionVector,
};
use crate::crypto::{Crypto, DecapsulationKey, JwsAlgorithm, PublicPoint};
use crate::fault::Reject;
use crate::gossip::{BrokenOff, Comparison, Complete, ExchangeId, Flight, Gossip, Local, Peer, Sent, Staging, Taken};
use crate::link::{Admitted, Asked, HandshakeFrame, Initiator, Met, Party, Place, SecretProof, Secrets, Status};
use crate::login::foreign_hash::{Scheme, SlowestHashes};
use crate::login::webauthn::RelyingParty;
use crate::login::{NegotiateToken, Recheck, Session, Vouched};
use crate::oauth::{Authorization, Authorize, Flaw, LogoutSchedule, Presented, Proof, UnsignedJwt};
use crate::query::{Query, QueryParty};
use crate::replica::recording::Head;
use crate::replica::{Audit, BootError, Content, IdentityKeys, Recovered, Row};
use crate::request::{ArbiterReply, Attested, Known, Outcome, Refusal, Stop, UrlSource, Worked};
use crate::state::{
    Alias, Aliases, AppIndex, AppRule, CellId, Client, Collection, Consent, DataKey, DenialReason, EmailChange,
    Enrolments, EntryId, EntryKind, EntryValue, FactorResets, GrantId, JwsSigner, Kind, KnownCutoffs, McpClientKind,
    Membership, MissingData, Names, Namespace, OwnClaims, Passkey, PeopleIndex, PeopleSlice, PlainKind, Roster,
    Rotation, SessionClients, SettingsIndex, SiteOrigin, Statement, Sub, Subject, SubjectUse, TokenAccess,
    TokenDenial, TrustedIssuer, Unconfirmed, UpstreamIdentity, UserCode, UserInvitation, Value, View,
};
use crate::time::{Tick, Wall};
use crate::wire::message::{Nonce, Part};

#[doc(hidden)]
#[rustfmt::skip]
impl Known {
    pub fn wait_since(&mut self, asked: Wall) { self.record_arrival_time(asked) }
    pub fn waits_since(&self) -> Option<Wall> { self.arrival_time() }
    pub fn learn(&mut self, worked: Worked) { self.record_result(worked) }
    pub fn verified(&self, hash: &str) -> Option<bool> { self.password_matches(hash) }
    pub fn hashed(&self) -> Option<&str> { self.new_password_hash() }
    pub fn settled(&self) -> Option<bool> { self.reached_quorum() }
    pub fn arbitrated(&self) -> Option<ArbiterReply> { self.arbiter_reply() }
    pub fn fetched(&self, wanted: &str) -> Option<(Option<&str>, bool)> { self.fetched_document(wanted) }
    pub fn called(&self, wanted: &str) -> Option<(Option<&str>, bool)> { self.provider_response(wanted) }
    pub fn learn_nowhere(&mut self, wanted: MissingData) { self.record_not_found(wanted) }
    pub fn is_nowhere(&self, wanted: &MissingData) -> bool { self.is_not_found(wanted) }
    pub fn attested(&self) -> Option<&Attested> { self.directory_response() }
    pub fn attestations(&self) -> impl Iterator<Item = &Attested> { self.directory_responses() }
    pub fn posted(&self, wanted: &str) -> Option<bool> { self.logout_confirmed(wanted) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Policies {
    pub fn covers(&self, view: &View, user: &str) -> bool { self.applies_to_user(view, user) }
    pub const LAXEST: Policies = Self::LEAST_STRICT;
}

#[doc(hidden)]
#[rustfmt::skip]
impl Gossip {
    pub fn relays(&self) -> bool { self.must_relay() }
    pub fn due(&mut self, view: &View, record_digest: Digest, awaited: bool, now: Tick) -> Vec<NodeId> { self.due_peers(view, record_digest, awaited, now) }
    pub fn replied(&mut self, exchange: ExchangeId) -> Option<(NodeId, Nonce, Tick)> { self.record_reply(exchange) }
    pub fn failed(&mut self, node: NodeId, config: &GossipConfig, now: Tick) { self.fail_round(node, config, now) }
    pub fn overdue(&self, now: Tick) -> Vec<NodeId> { self.timed_out_peers(now) }
    pub fn watch(&mut self, now: Tick) { self.poll_all_peers(now) }
    pub fn ask_now(&mut self, count: usize) -> Vec<NodeId> { self.select_peers_to_query(count) }
    pub fn meet(&mut self, node: NodeId, address: &Arc<str>, now: Tick) { self.add_peer(node, address, now) }
    pub fn rests(&self, now: Tick) -> bool { self.is_idle(now) }
    pub fn depart(&mut self, node: NodeId, carries: Sent, nonce: Nonce, held: &Arc<View>, now: Tick) -> ExchangeId { self.start_round(node, carries, nonce, held, now) }
    pub fn name_exchange(&mut self) -> ExchangeId { self.next_exchange_id() }
    pub fn arrived(&mut self, node: NodeId, exchange: ExchangeId, now: Tick) -> Option<Flight> { self.complete_round(node, exchange, now) }
    pub fn hurry(&mut self, lags: impl Fn(&Peer) -> bool, interval: Duration, now: Tick) { self.contact_lagging(lags, interval, now) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Peer {
    pub fn presume(&mut self, local: &Local<'_>, sent: Sent) { self.assume_delivered(local, sent) }
    pub fn presume_records(&mut self, records: impl IntoIterator<Item = (NodeId, u64)>) { self.assume_records_delivered(records) }
    pub fn note_question(&mut self) { self.record_request() }
    pub fn note_answer(&mut self) { self.record_response() }
    pub fn take_broken_off(&mut self) -> Option<BrokenOff> { self.take_aborted_transfer() }
    pub fn lacks(&self, view: &View) -> bool { self.lacks_data(view) }
    pub fn acknowledged(&self, vector: &VersionVector, arrivals: Cursor) -> bool { self.has_acknowledged(vector, arrivals) }
    pub fn give_up_stuck(&mut self, held: &VersionVector, now: Tick) { self.abort_stuck_transfers(held, now) }
    pub fn failures_unheard(&self) -> u32 { self.failures_since_contact() }
    pub fn answers(&self) -> bool { self.did_respond() }
    pub fn note_failure(&mut self, reason: Option<Reject>, heartbeat: Duration, now: Tick) -> Option<Duration> { self.record_failure(reason, heartbeat, now) }
    pub fn note_useless_reply(&mut self) { self.record_useless_reply() }
    pub fn note_success(&mut self, now: Tick) -> Option<Duration> { self.record_success(now) }
    pub fn compare(&mut self, local: &Local<'_>, comparison: &Comparison) -> bool { self.compare_digests(local, comparison) }
    pub fn progressed(&mut self) { self.record_progress() }
    pub fn ask_soon(&mut self, lacks_records: bool, now: Tick) { self.schedule_urgent_round(lacks_records, now) }
    pub fn is_free(&self, now: Tick) -> bool { self.can_open_round(now) }
    pub fn asks_too_much(&self) -> bool { self.has_too_many_requests() }
    pub fn has_spoken(&self) -> bool { self.has_sent_message() }
    pub fn has_told_all(&self, view: &View) -> bool { self.has_sent_all(view) }
    pub fn takes_us(&self) -> bool { self.accepts_us() }
    pub fn shuts_us_out(&self, now: Tick) -> bool { self.rejects_us(now) }
    pub fn goes_on(&mut self, round: &Flight, view: &View, record_digest: Digest, eager: bool) -> bool { self.needs_another_round(round, view, record_digest, eager) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Admitted {
    pub fn answers(&self, answer: &[u8]) -> [u8; 32] { self.sign_response(answer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Secrets {
    pub fn admit(&self, place: Place<'_>, header: Option<&[u8]>) -> Result<Option<Admitted>, Status> { self.verify_request(place, header) }
    pub fn asks(&self, place: Place<'_>, body: &[u8]) -> Option<Asked> { self.sign_request(place, body) }
    pub fn still_take(&self, proof: SecretProof) -> bool { self.still_accepts(proof) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Session {
    pub fn may_empower(&self, state: &View, now: Wall) -> bool { self.may_grant_privileges(state, now) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Vouched {
    pub fn has_untold_groups(&self, upstream: &Upstream) -> bool { self.has_group_overage(upstream) }
    pub const STAYS_OUT: &str = Self::DENIAL_CLAIM;
}

#[doc(hidden)]
#[rustfmt::skip]
impl Row {
    pub fn is_former(&self) -> bool { self.is_previous_version() }
    pub fn brought_up(self) -> Result<Row, BootError> { self.upgrade() }
    pub fn put_back(self, made: Wall) -> Result<Row, BootError> { self.mark_restored(made) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl AppIndex {
    pub fn of(view: &View, now: Wall) -> AppIndex { Self::from_view(view, now) }
    pub fn signed_in(&mut self, value1: (&View, Wall), is_wanted: impl Fn(&str) -> bool, after: &str, most: usize) -> Vec<Arc<str>> { self.signed_in_users(value1, is_wanted, after, most) }
    pub fn count(&self, clients: &[&str]) -> usize { self.count_users(clients) }
    pub fn latest(&self, clients: &[&str]) -> Option<Wall> { self.latest_sign_in(clients) }
    pub fn keep_up(&mut self, view: &View, now: Wall) { self.update(view, now) }
    pub fn people_of(&mut self, value1: (&View, Wall), clients: &[&str], after: &str, most: usize) -> Vec<Arc<str>> { self.users_of(value1, clients, after, most) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Client {
    pub fn addresses(&self) -> [(&'static str, &Option<String>); 8] { self.url_fields() }
    pub fn is_provable(&self) -> bool { self.has_private_credentials() }
    pub fn hears_of(&self, group: &str) -> bool { self.may_see_group(group) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl EntryId {
    pub fn values(self) -> RangeInclusive<EntryId> { self.value_id_range() }
    pub fn arrived(kind: EntryKind, id: [u8; 16], value: &EntryValue, known: bool) -> EntryId { Self::for_received(kind, id, value, known) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl EntryKind {
    pub fn known(config: &Config) -> u64 { Self::known_kinds_mask(config) }
    pub fn is_unhurried(self) -> bool { self.is_best_effort() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl GrantId {
    pub fn over() -> EntryValue { Self::revoked_value() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl OwnClaims<'_> {
    pub fn told(&self, name: &str) -> Option<serde_json::Value> { self.json_value(name) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Passkey {
    pub fn finder(credential: &[u8]) -> String { Self::lookup_id(credential) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl PeopleIndex {
    pub fn of(view: &View) -> PeopleIndex { Self::from_view(view) }
    pub fn keep_up(&mut self, view: &View) { self.update(view) }
    pub fn worth_reading(&self, typed: &str, group: &str, after: &str) -> Vec<PeopleSlice> { self.candidate_ranges(typed, group, after) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Roster {
    pub fn has(&self, statement: [u8; 16]) -> bool { self.has_statement(statement) }
    pub fn out_len(&self) -> usize { self.removed_count() }
    pub fn since(&self) -> Wall { self.last_reset() }
    pub fn of(key: PublicPoint, statements: &[Statement], crypto: &Crypto) -> Roster { Self::from_statements(key, statements, crypto) }
    pub fn without(&self, leaver: NodeId) -> BTreeSet<NodeId> { self.members_without(leaver) }
    pub fn is_by_key(&self, node: NodeId) -> bool { self.is_admitted_by_cluster_key(node) }
    pub fn by_key(&self) -> impl Iterator<Item = ([u8; 16], &Statement)> { self.cluster_key_statements() }
    pub fn guest(&self, invitation: [u8; 16]) -> Option<NodeId> { self.invited_node(invitation) }
    pub fn guests(&self, invitation: [u8; 16]) -> impl Iterator<Item = NodeId> + '_ { self.invited_nodes(invitation) }
    pub fn left(&self) -> impl Iterator<Item = NodeId> + '_ { self.departed_nodes() }
    pub fn is_asked_for(&self, leaver: NodeId, node: NodeId) -> bool { self.is_takeover_requested(leaver, node) }
    pub fn asked_to_take_over(&self, own: NodeId) -> BTreeSet<NodeId> { self.requested_takeovers(own) }
    pub fn is_out(&self, node: NodeId) -> bool { self.is_removed(node) }
    pub fn doubled(&self) -> Option<[NodeId; 2]> { self.duplicate_invitees() }
    pub fn fallen(&self) -> impl Iterator<Item = NodeId> { self.orphaned() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl TrustedIssuer {
    pub fn vouches(&self, subject: &str, client: &str) -> bool { self.allows_subject(subject, client) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl View {
    pub fn older_members(&self) -> BTreeSet<&str> { self.members_ignoring_restrictions() }
    pub fn after_reset(&self, user: &str, sub: Sub) -> Option<FactorResets> { self.incremented_resets(user, sub) }
    pub fn after_enrolment(&self, user: &str, sub: Sub) -> Option<Enrolments> { self.incremented_enrolments(user, sub) }
    pub fn subject_use(&self, subject: &str) -> Option<SubjectUse> { self.subject_ownership(subject) }
    pub fn is_address_of_another(&self, address: &str, user: &str) -> bool { self.is_other_users_email(address, user) }
    pub fn may_preset_group(&self, group: &str) -> bool { self.may_invite_to_group(group) }
    pub fn unstored_client(&self, id: &str) -> Option<McpClientKind> { self.unstored_client_kind(id) }
    pub fn protects_sites(&self) -> bool { self.has_forward_auth_apps() }
    pub fn newcomer_may_use(&self, groups: &BTreeSet<String>, client: &str) -> Result<(), DenialReason> { self.new_user_may_use(groups, client) }
    pub fn denied_at(&self, client: &str) -> Vec<&str> { self.denied_users(client) }
    pub fn finds(&self, namespace: Namespace, alias: &Alias, key: &str) -> bool { self.alias_resolves(namespace, alias, key) }
    pub fn find_named(&self, typed: &str) -> Option<Arc<str>> { self.find_by_username(typed) }
    pub fn namesake(&self, name: &str) -> Option<Arc<str>> { self.user_with_same_name(name) }
    pub fn note_aliases(&mut self, changed: &CellId) { self.update_user_name_index(changed) }
    pub fn unconfirmed(&self) -> Option<Unconfirmed> { self.own_recovery_mark() }
    pub fn mark_of(&self, node: NodeId) -> Option<Unconfirmed> { self.recovery_mark_of(node) }
    pub fn note_settings(&mut self, cell: &CellId) { self.update_settings_index(cell) }
    pub fn groups_through(&self, account: &str, user: &str, sub: Sub) -> BTreeSet<String> { self.groups_from_account(account, user, sub) }
    pub fn newer(&self, thing: DataKey) -> MissingData { self.newer_lookup(thing) }
    pub fn newer_use(&self, user: &str, client: &str) -> MissingData { self.app_access_lookup(user, client) }
    pub fn has(&self, wanted: &MissingData) -> bool { self.has_newer(wanted) }
    pub fn lets_people_stay(&self) -> bool { self.allows_stay_signed_in() }
    pub fn out_of_reach(&self, user: &str, sub: Sub, audience: &[impl AsRef<str>]) -> Option<&str> { self.denied_audience(user, sub, audience) }
    pub fn out_of_reach_after(&self, user: &str, sub: Sub, audience: &[impl AsRef<str>], is_mfa: bool) -> Option<&str> { self.denied_audience_after(user, sub, audience, is_mfa) }
    pub fn obeyed(&self) -> BTreeSet<Collection> { self.enforced_restrictions() }
    pub fn voids(&self, subjects: &[Subject<'_>], known: &KnownCutoffs) -> bool { self.is_revoked_by_cutoff(subjects, known) }
    pub fn meant_user(&self, typed: &str) -> Arc<str> { self.resolve_login_name(typed) }
    pub fn is_unheard_of(&self, name: &str) -> bool { self.is_name_unused(name) }
    pub fn is_over(&self, grant: GrantId) -> bool { self.is_grant_revoked(grant) }
    pub fn users_called<'a>(&'a self, typed: &str, part: &PeopleSlice) -> impl Iterator<Item = &'a str> + use<'a> { self.users_matching(typed, part) }
    pub fn answers_to(&self, user: &str, typed: &str) -> bool { self.user_matches(user, typed) }
    pub fn untold(&self) -> Vec<[u8; 16]> { self.pending_logouts() }
    pub fn is_to_be_told(&self, sid: [u8; 16], clients: &SessionClients) -> bool { self.has_pending_logout(sid, clients) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Review {
    pub fn of(state: &View) -> Review { Self::from_view(state) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SetPolicies {
    pub fn result(&self, state: &View) -> Result<Policies, Refusal> { self.resulting_policies(state) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl DnBuilder {
    pub fn of(app: &str) -> DnBuilder { Self::for_app(app) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl ResultCode {
    pub const fn with(self, message: &'static str) -> LdapResult { self.with_message(message) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl IdentityProvider {
    pub fn of(view: &View, app: &str) -> Option<IdentityProvider> { Self::for_app(view, app) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl NameIdSource {
    pub fn of(client: &Client) -> Option<NameIdSource> { Self::for_client(client) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl UrlSource {
    pub fn of(client: &Client) -> UrlSource { Self::for_client(client) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Suspect {
    pub fn hidden(value: &str, source: &str) -> Option<Suspect> { Self::find_invisible(value, source) }
    pub fn enclosing(value: &str) -> Option<Suspect> { Self::find_enclosing_quote(value) }
    pub fn in_invalid(text: &str) -> Option<Suspect> { Self::in_invalid_text(text) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Epoch {
    pub fn of(expiry: Wall) -> Epoch { Self::containing(expiry) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl JwsAlgorithm {
    pub const FURTHER: [JwsAlgorithm; 3] = Self::OPTIONAL;
}

#[doc(hidden)]
#[rustfmt::skip]
impl Staging {
    pub fn bounded(bound: usize) -> Staging { Self::with_max_cells(bound) }
    pub fn take(&mut self, vector: &VersionVector, part: Part, now: Tick) -> Result<Taken, Reject> { self.stage_part(vector, part, now) }
    pub fn broken_off(&self) -> Option<BrokenOff> { self.lost_progress() }
    pub fn complete(self) -> Complete { self.into_delta() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Asked {
    pub fn check(&self, header: Option<&[u8]>, answer: &[u8]) -> Result<(), Status> { self.verify_response(header, answer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Initiator<'_> {
    pub fn take(self, answer: &HandshakeFrame) -> Result<Met, Status> { self.verify_reply(answer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl NegotiateToken {
    pub fn authenticator(&self) -> [u8; 32] { self.authenticator_hash() }
    pub fn reply(&self, output: &[u8]) -> Vec<u8> { self.response_token(output) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Recheck {
    pub fn pause(view: &View, now: Wall, interval: Duration) -> Duration { Self::time_until_next(view, now, interval) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Scheme {
    pub fn work(self) -> u64 { self.relative_cost() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SlowestHashes {
    pub fn of(view: &View) -> SlowestHashes { Self::from_view(view) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl RelyingParty {
    pub fn of(issuer: &str) -> Option<RelyingParty> { Self::for_issuer(issuer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Authorization {
    pub fn refusal(&self) -> Option<String> { self.describe_refusal() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Authorize {
    pub fn refusal(query: &str) -> String { Self::denial_query(query) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl LogoutSchedule {
    pub fn note_failure(&mut self, sid: [u8; 16], now: Tick) { self.record_failure(sid, now) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl QueryParty<'_> {
    pub fn ask(&self, member: NodeId, kind: &str, question: &[u8]) -> Result<(Vec<u8>, Nonce), Reject> { self.encode_request(member, kind, question) }
    pub fn answer(&self, query: &Query, answer: Result<&[u8], &str>) -> Result<Vec<u8>, Reject> { self.encode_response(query, answer) }
    pub fn read_answer(&self, member: NodeId, asked: Nonce, frame: &[u8]) -> Result<Result<Vec<u8>, String>, Reject> { self.read_response(member, asked, frame) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Audit {
    pub fn take(&mut self, row: Row) -> Result<(), BootError> { self.check_row(row) }
    pub fn is_sound(&self) -> bool { self.is_consistent() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Content {
    pub fn of(value0: Row) -> Content { Self::decode(value0) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl IdentityKeys {
    pub fn shared_opener(&self) -> Arc<dyn DecapsulationKey> { self.shared_decapsulation_key() }
    pub fn clear_row(&self, crypto: &Crypto, sealed: &Row) -> Option<Row> { self.decrypt_cell_row(crypto, sealed) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Recovered {
    pub fn take(&mut self, value1: Content) { self.add_row(value1) }
    pub fn note_damaged_copy(&mut self) { self.record_damaged_copy() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Head {
    pub fn of(view: &View) -> Head { Self::from_view(view) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Aliases {
    pub fn of(cells: &DottedStore<CellId, Value>) -> Aliases { Self::from_cells(cells) }
    pub fn note(&mut self, cells: &DottedStore<CellId, Value>, changed: &CellId) { self.update_user(cells, changed) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Consent {
    pub fn prefix(user: &str) -> String { Self::id_prefix(user) }
    pub fn subjects<'a>(user: &'a str, client: &'a str) -> [Subject<'a>; 4] { Self::cutoff_subjects(user, client) }
    pub fn with(self, before: Option<&Consent>) -> Consent { self.merged_with(before) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl EmailChange {
    pub fn subjects(user: &str) -> [Subject<'_>; 3] { Self::cutoff_subjects(user) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl JwsSigner {
    pub fn jwt(&self, typ: &str, claims: &impl serde::Serialize) -> UnsignedJwt { self.build_jwt(typ, claims) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Kind {
    pub fn of(collection: Collection) -> Option<&'static Kind> { Self::lookup(collection) }
    pub fn plain() -> impl Iterator<Item = (&'static Kind, &'static PlainKind)> { Self::crud_collections() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl KnownCutoffs {
    pub fn of_origin(&self) -> KnownCutoffs { self.for_original_client() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl McpClientKind {
    pub fn of(id: &str) -> Option<McpClientKind> { Self::from_client_id(id) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Membership {
    pub fn prefix(user: &str) -> String { Self::id_prefix(user) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Names {
    pub fn one(replica: ReplicaId, number: u64) -> Names { Self::singleton(replica, number) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Rotation {
    pub fn entry(grant: GrantId) -> EntryId { Self::entry_id(grant) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SessionClients {
    pub const fn entry(sid: [u8; 16]) -> EntryId { Self::entry_id(sid) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SettingsIndex {
    pub fn of(cells: &DottedStore<CellId, Value>) -> SettingsIndex { Self::from_cells(cells) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SiteOrigin {
    pub fn of_url(url: &str) -> Option<SiteOrigin> { Self::from_url(url) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Statement {
    pub fn of_entry(id: [u8; 16], value: &EntryValue) -> Option<Statement> { Self::from_entry(id, value) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Sub {
    pub fn of_file(cluster: &str, user: &str) -> Sub { Self::for_file_user(cluster, user) }
    pub fn of_upstream(cluster: &str, identity: &str, before: Option<(Sub, u32)>) -> Sub { Self::for_upstream_user(cluster, identity, before) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl UpstreamIdentity {
    pub fn groups_id(account: &str) -> String { Self::groups_cell_id(account) }
    pub fn source_id(account: &str) -> String { Self::profile_source_cell_id(account) }
    pub fn revocation_id(account: &str) -> String { Self::revocation_cell_id(account) }
    pub fn listing(user: &str, account: &str) -> CellId { Self::listing_cell_id(user, account) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl UserCode {
    pub fn entry(self) -> EntryId { self.entry_id() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl UserInvitation {
    pub fn hash_of(secret: &str) -> [u8; 32] { Self::hash_secret(secret) }
    pub fn id_of(secret: &str) -> String { Self::id_from_secret(secret) }
    pub fn excess(&self, uses: usize) -> usize { self.excess_uses(uses) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> AppIdentity<'a> {
    pub fn of(view: &'a View, client: &Client, user: &'a str) -> Option<AppIdentity<'a>> { Self::for_user(view, client, user) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> Party<'a> {
    pub fn calls(own: NodeId, peer: NodeId) -> bool { Self::is_initiator(own, peer) }
    pub fn answer(self, hello: &HandshakeFrame) -> (HandshakeFrame, Result<Met, Status>) { self.respond_to_hello(hello) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> Presented<'a> {
    pub fn judge(&self, view: &View, now: Wall, proof: &Proof) -> Result<(), Flaw> { self.validate(view, now, proof) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<E> Stop<E> {
    pub fn outcome<A>(self, answer: impl FnOnce(E) -> A) -> Outcome<A> { self.into_outcome::<A>(answer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> DottedStore<K, V> {
    pub fn cut(&self, peer: &VersionVector) -> Cut<K, V> { self.cut_delta(peer) }
    pub fn recompute(&self) -> [Digest; 256] { self.recompute_digests() }
    pub fn assert_sound(&self) { self.assert_invariants() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<K: Ord + Clone + Fingerprint, V: Clone + Fingerprint> Loading<K, V> {
    pub fn take(&mut self, key: K, cell: Cell<V>) { self.add_cell(key, cell) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<K: Ord + Clone, V: Clone> Cut<K, V> {
    pub fn produced(&self) -> usize { self.parts_produced() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<K: Ord + Clone, V: Clone> DottedStore<K, V> {
    pub fn uncovered(&self, peer: &VersionVector) -> Vec<K> { self.uncovered_keys(peer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<T: Entry> ExpiringMap<T> {
    pub fn beyond(&self, latest: Wall) -> Vec<T> { self.expiring_after(latest) }
    pub fn is_expired_for_ever(&self, expiry: Wall) -> bool { self.is_permanently_expired(expiry) }
    pub fn mark(&self) -> Wall { self.purge_mark() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<V> Cell<V> {
    pub fn touched(&self) -> Hlc { self.last_modified() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Bind {
    pub fn guessed_name(&self) -> Option<&str> { self.name_to_throttle() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl AppRule {
    pub fn followed_by(&self, next: AppRule) -> AppRule { self.replace_with(next) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl TokenAccess {
    pub fn check_link_for(&self, state: &View, user: &str) -> Result<(), TokenDenial> { self.check_may_create_link(state, user) }
}

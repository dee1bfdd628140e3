//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::fmt::Display;
use std::fs::Metadata;
use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use symbolon_core::config::{Config, StaticUser, Upstream};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::{Crypto, PublicPoint, Secret32};
use symbolon_core::gossip::Stats;
use symbolon_core::link::{Admitted, Place, Secrets, Status};
use symbolon_core::replica::{Fact, IdentityKeys};
use symbolon_core::request::{Actor, Call, Question, Receipt, Unavailable, Worked, WriteConcern};
use symbolon_core::state::Roster;
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;

use crate::acme::{AcmeCa, AcmeSection};
use crate::backup::cipher::EncryptingReader;
use crate::backup::{ArchiveWriter, Backup, BackupError, FileOwner, Manifest, Seal};
use crate::callers::Callers;
use crate::certificate::{CertificateFiles, CertificateRequest, Renewal, RenewalState};
use crate::cluster::kubernetes::Interface;
use crate::cluster::link::{Identity, Link, Links, MemberAddresses, Slots};
use crate::cluster::members::{Members, Silence};
use crate::config::acme::AcmeSettings;
use crate::config::cluster_file::ClusterFile;
use crate::config::options::{ConfigOption, OptionKind};
use crate::config::{Accent, DirectorySettings, LinkSettings, SecretError, Settings};
use crate::crypto::identity::{IdentityError, ProtectionKey};
use crate::directory::{DirectoryError, Ldap};
use crate::formats::dn::Dn;
use crate::formats::mail_message::Message;
use crate::mail::{MailError, Mailer, SmtpRelay};
use crate::net::client::{Client, NodeResponse, Trust};
use crate::net::dial::{Dial, Dialler, Target};
use crate::net::fetch::Fetcher;
use crate::net::write_timeout::WriteTimeout;
use crate::pki::tls::{
    AcmeState, Announced, CertificateFlaw, Challenge, ClientChain, ExpectedCertificate, JudgedCertificate, ServerTls,
};
use crate::ports::{Directory, DiskSpace, Relay};
use crate::runtime::handle::{Handle, Unanswered};
use crate::telemetry::{Facts, Meters, Route, SignInMethod};

#[doc(hidden)]
#[rustfmt::skip]
impl Link {
    pub fn end(&self) { self.abort() }
    pub fn part(&self) { self.close_gracefully() }
    pub async fn heard(&self) { self.first_message().await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Mailer {
    pub fn is_there(&self) -> bool { self.is_configured() }
    pub fn post(&self, mail: Message) -> bool { self.send_in_background(mail) }
    pub fn pausing(self, pauses: &[Duration]) -> Mailer { self.with_retry_delays(pauses) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Client {
    pub fn trusting(trust: Trust<'_>, ca: Option<&Path>) -> Result<Client, String> { Self::with_trust(trust, ca) }
    pub fn check(&self, origin: &str) -> Result<Target, String> { self.check_origin(origin) }
    pub async fn ask(&self, origin: &str, endpoint: (&str, &str), cookie: Option<&str>, body: Option<&serde_json::Value>) -> Result<NodeResponse, String> { self.send_request(origin, endpoint, cookie, body).await }
    pub fn of_anybody() -> Result<Client, String> { Self::insecure() }
    pub fn beside_a_balancer(self) -> Client { self.with_proxy_header() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl CertificateFiles {
    pub fn of(settings: &Settings) -> Option<CertificateFiles> { Self::from_settings(settings) }
    pub fn of_authority(&self) -> Option<PathBuf> { self.ca_path() }
    pub fn wish(&self) -> Option<CertificateRequest> { self.join_request() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl RenewalState {
    pub async fn look(&mut self, settings: &Settings, members: &Members) { self.renew_if_due(settings, members).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl JudgedCertificate {
    pub fn of(chain: &[rustls_pki_types::CertificateDer<'_>], expected: &ExpectedCertificate<'_>) -> Option<JudgedCertificate> { Self::from_chain(chain, expected) }
    pub fn in_file(settings: &Settings) -> Option<JudgedCertificate> { Self::from_file(settings) }
    pub fn ends(&self) -> Wall { self.expires_at() }
    pub fn authority(&self) -> Option<&[u8]> { self.ca_key_id() }
    pub fn flaws(&self, now: Wall) -> Vec<CertificateFlaw> { self.problems(now) }
    pub fn stranger(&self) -> Option<&str> { self.unknown_issuer() }
    pub fn is_like(&self, other: &JudgedCertificate) -> bool { self.has_same_issuer(other) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Handle {
    pub fn leave(&self) { self.begin_drain() }
    pub fn reasons(&self) -> Vec<(&'static str, String)> { self.not_ready_reasons() }
    pub async fn ask<Q: Question>(&self, actor: Actor, question: Q, concern: Option<WriteConcern>) -> Result<(Q::Answer, Receipt), Unavailable> { self.request::<Q>(actor, question, concern).await }
    pub async fn report(&self) -> Option<Box<Stats>> { self.gossip_stats().await }
    pub fn watched(&self) { self.notify_status_watch() }
    pub fn note(&self, line: &AuditEntry, at: Wall) { self.write_audit_entry(line, at) }
    pub async fn frame(&self, bytes: Vec<u8>) -> Result<Vec<u8>, Unanswered> { self.deliver_frame(bytes).await }
    pub async fn noted(&self) { self.flush_audit_log().await }
    pub fn patience(&self) -> Duration { self.frame_timeout() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Backup {
    pub fn bytes(&self, name: &str, seal: Option<&Seal>) -> Result<Option<zeroize::Zeroizing<Vec<u8>>>, BackupError> { self.read_member(name, seal) }
    pub fn is_by(&self, node: &PublicPoint, crypto: &Crypto) -> bool { self.is_signed_by(node, crypto) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl FileOwner {
    pub fn of(metadata: &Metadata) -> FileOwner { Self::from_metadata(metadata) }
    pub fn give(&self, path: &Path) -> std::io::Result<bool> { self.apply_to(path) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Meters {
    pub fn link_handshake(&self, side: &'static str, outcome: &'static str) { self.count_link_handshake(side, outcome) }
    pub fn sign_in(&self, way: SignInMethod, outcome: &'static str) { self.count_sign_in(way, outcome) }
    pub fn second_factor(&self, kind: &'static str, outcome: &'static str) { self.count_second_factor(kind, outcome) }
    pub fn count<const N: usize>(&self, name: &'static str, labels: [(&'static str, &'static str); N]) -> metrics::Counter { self.labeled_counter::<N>(name, labels) }
    pub fn request(&self, route: Route, status: u16, micros: u64) { self.record_request(route, status, micros) }
    pub fn mail(&self, outcome: &'static str) { self.count_mail(outcome) }
    pub fn links(&self, open: usize) { self.set_open_links(open) }
    pub fn certificate_ends(&self, at: Wall) { self.set_certificate_expiry(at) }
    pub fn acme(&self, expiry: Option<Wall>, next_order: Option<Wall>, value3: (u64, u64)) { self.set_acme_metrics(expiry, next_order, value3) }
    pub fn upkeep(&self) { self.drain_histograms() }
    pub fn members(&self, value1: [u64; 3]) { self.set_object_counts(value1) }
    pub fn counted(&self) -> String { self.render_recorded() }
    pub fn token(&self, grant_type: Option<&str>, outcome: &'static str) { self.count_token(grant_type, outcome) }
    pub fn token_by(&self, way: &'static str, outcome: &'static str) { self.count_token_by_method(way, outcome) }
    pub fn room(&self, value1: DiskSpace) { self.set_disk_space(value1) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<S: Unpin> WriteTimeout<S> {
    pub fn telling(self, is_stalled: Arc<AtomicBool>) -> WriteTimeout<S> { self.with_stall_flag(is_stalled) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl ClusterFile {
    pub fn of(roster: &Roster) -> Option<ClusterFile> { Self::from_roster(roster) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Interface {
    pub fn of_this_pod(account: &str) -> Result<Interface, String> { Self::for_this_pod(account) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Identity {
    pub fn server(&self, members: Handle) -> Arc<rustls::ServerConfig> { self.server_config(members) }
    pub fn client(&self, peer: PublicPoint) -> Arc<rustls::ClientConfig> { self.client_config(peer) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Links {
    pub fn admit(&self, place: Place<'_>, header: Option<&[u8]>) -> Result<Option<Admitted>, Status> { self.verify_request(place, header) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl MemberAddresses {
    pub fn learn(&mut self, member: NodeId, said: Option<IpAddr>, seen: Option<IpAddr>) { self.update_member(member, said, seen) }
    pub fn has(&self, address: IpAddr) -> bool { self.contains(address) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Members {
    pub fn others(&self) -> Vec<NodeId> { self.other_members() }
    pub async fn ask(&self, member: NodeId, kind: &str, question: &[u8]) -> Result<Vec<u8>, Silence> { self.send_query(member, kind, question).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Accent {
    pub fn style(self) -> String { self.style_sheet() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl DirectorySettings {
    pub fn provider(&self) -> Option<Upstream> { self.as_upstream() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl LinkSettings {
    pub fn secrets(&self) -> Result<Secrets, SecretError> { self.load_secrets() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Settings {
    pub fn authorities(&self) -> (Option<&Path>, Option<&Path>) { self.client_ca_files() }
    pub fn reloaded(&self, new: &Settings) -> (Settings, Vec<&'static str>) { self.after_reload(new) }
    pub fn database(&self) -> PathBuf { self.database_file() }
    pub fn replica(&self, users: Vec<StaticUser>, cluster: Option<ClusterFile>) -> Config { self.replica_config(users, cluster) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl AcmeSettings {
    pub fn covers(&self, host: &str) -> bool { self.covers_host(host) }
    pub fn obstacle(&self) -> Option<String> { self.blocking_problem() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl ConfigOption {
    pub fn reloads(&self) -> bool { self.is_reloadable() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl OptionKind {
    pub fn expected(self, found: impl Display) -> String { self.mismatch_message(found) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl ProtectionKey {
    pub fn derived(&self, derivation: &str) -> Result<Secret32, IdentityError> { self.derive_secret(derivation) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Ldap {
    pub fn of(settings: &DirectorySettings) -> Result<Option<Arc<dyn Directory>>, DirectoryError> { Self::from_settings(settings) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl SmtpRelay {
    pub fn of(settings: &Settings) -> Result<Option<Arc<dyn Relay>>, MailError> { Self::from_settings(settings) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Callers {
    pub fn behind(&self, peer: SocketAddr, headers: &hyper::HeaderMap) -> SocketAddr { self.client_address(peer, headers) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl NodeResponse {
    pub fn of(response: &hyper::Response<hyper::body::Bytes>) -> NodeResponse { Self::from_http(response) }
    pub fn success(self, origin: &str) -> Result<NodeResponse, String> { self.require_success(origin) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Dialler {
    pub fn through(self, dial: Arc<dyn Dial>) -> Dialler { self.with_dial(dial) }
    pub fn trust(&self, tls: Arc<rustls::ClientConfig>) { self.set_tls_config(tls) }
    pub async fn certificates(&self, target: &Target, tls: Arc<rustls::ClientConfig>) -> Result<Vec<rustls_pki_types::CertificateDer<'static>>, String> { self.fetch_certificates(target, tls).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Fetcher {
    pub async fn call(&self, call: Call) -> Worked { self.call_upstream(call).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl AcmeCa {
    pub fn of(settings: &Settings) -> Result<AcmeCa, String> { Self::from_settings(settings) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl AcmeSection {
    pub fn of(settings: &Settings) -> AcmeSection { Self::from_settings(settings) }
    pub fn has(&self, name: &str) -> bool { self.has_option(name) }
    pub fn text(&self) -> String { self.to_toml() }
    pub fn adopt(self, settings: &Settings) -> Result<bool, String> { self.merge_into_config(settings) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Renewal {
    pub fn pause(&mut self, every: Duration) -> Duration { self.next_check_delay(every) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Dn {
    pub fn is_deep(&self) -> bool { self.has_multiple_rdns() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl AcmeState {
    pub fn accept(&self, member: NodeId, challenges: Vec<Challenge>) -> Result<Announced, String> { self.accept_challenges(member, challenges) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl ClientChain {
    pub fn on(connection: &rustls::ServerConnection, serving: &Arc<arc_swap::ArcSwap<ServerTls>>) -> Option<ClientChain> { Self::from_connection(connection, serving) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Manifest {
    pub fn made(&self) -> Wall { self.created_at() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Seal {
    pub fn length(plain: u64) -> u64 { Self::ciphertext_len(plain) }
    pub fn seal<R: Read>(&self, name: &str, plain: R) -> EncryptingReader<R> { self.encrypting_reader::<R>(name, plain) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Facts {
    pub fn store_is_down(&self, is_down: bool) { self.set_store_down(is_down) }
    pub fn upkeep(&self, now: tokio::time::Instant) { self.flush_suppressed(now) }
    pub fn note(&self, fact: &Fact) { self.log_event(fact) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl Route {
    pub fn of(path: &str) -> Route { Self::from_path(path) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a, W: Write> ArchiveWriter<'a, W> {
    pub fn add(&mut self, name: &str, path: &Path) -> std::io::Result<()> { self.add_file(name, path) }
    pub fn end(self, keys: &IdentityKeys, made_seconds: u64) -> std::io::Result<W> { self.finish(keys, made_seconds) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<'a> ExpectedCertificate<'a> {
    pub fn of(settings: &'a Settings) -> ExpectedCertificate<'a> { Self::from_settings(settings) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl<End> Slots<End> {
    pub fn take(&mut self, address: IpAddr, is_member: bool, end: End) -> u64 { self.acquire(address, is_member, end) }
    pub fn leave(&mut self, slot: u64) { self.release(slot) }
}

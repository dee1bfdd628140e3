//! Joining a cluster with a Kerberos host ticket, tested against a real MIT KDC on loopback. Requires the `kerberos`
//! feature.
#![cfg(feature = "kerberos")]

mod common;

use std::io::Write;
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use common::{ChildGuard, TEST_TIMEOUT, TestNode, TestResponse, free_address, path_in};
use http_body_util::Full;
use hyper::Request;
use libgssapi::context::{ClientCtx, CtxFlags, SecurityContext};
use libgssapi::name::Name;
use libgssapi::oid::{GSS_MECH_SPNEGO, GSS_NT_HOSTBASED_SERVICE};
use serde_json::{Value, json};
use symbolon_core::admin::{PeerInfo, join_message, welcome_message};
use symbolon_core::crypto::{spki_der_ml_kem, spki_der_p256};
use symbolon_core::login::NegotiateToken;
use symbolon_core::replica::IdentityKeys;
use symbolon_server::crypto::provider as crypto;
use symbolon_server::directory::kerberos::{self, Keytab};
use symbolon_server::runtime::ports::{Ticket, TicketReply, VerifiedTicket};
use tempfile::TempDir;

const REALM: &str = "TEST.EXAMPLE";
const KDC: &str = "/usr/sbin/krb5kdc";
const HOSTS: [&str; 4] = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"];

/// A realm with a key for each host, and nodes that are served by processes.
struct Realm {
    dir: TempDir,
    running: Vec<ChildGuard>,
    member: String,
    key: String,
}

impl Realm {
    /// Starts the realm. Returns `None` and prints a notice if no KDC is installed.
    fn start() -> Option<Realm> {
        if !std::path::Path::new(KDC).exists() {
            common::skip::skip("requires MIT Kerberos; run `make deps`");
            return None;
        }
        let (dir, kdc) = (tempfile::tempdir().expect("a directory"), free_address());
        let home = dir.path().display();
        let clients = format!(
            "[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_canonicalize_hostname = false\nrdns = false\n\
             [realms]\n{REALM} = {{\n kdc = {kdc}\n}}\n"
        );
        let server = format!(
            "[kdcdefaults]\nkdc_listen = {kdc}\nkdc_tcp_listen = {kdc}\n\
             [realms]\n{REALM} = {{\n database_name = {home}/principals\n key_stash_file = {home}/stash\n}}\n"
        );
        std::fs::write(dir.path().join("krb5.conf"), clients).expect("our directory");
        std::fs::write(dir.path().join("kdc.conf"), server).expect("our directory");
        let mut realm = Realm { dir, running: Vec::new(), member: String::new(), key: String::new() };
        realm.run("/usr/sbin/kdb5_util", &["create", "-s", "-P", "master", "-r", REALM]);
        for host in HOSTS {
            let name = format!("HTTP/{host}");
            realm.run("/usr/sbin/kadmin.local", &["addprinc", "-randkey", &name]);
            for owner in [host, "all"] {
                let keys = path_in(realm.dir.path(), &format!("{owner}.keytab"));
                realm.run("/usr/sbin/kadmin.local", &["ktadd", "-norandkey", "-k", &keys, &name]);
            }
        }
        let kdc = realm.command(KDC, "all").arg("-n").stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        realm.running.push(ChildGuard(kdc.expect("it is here")));
        Some(realm)
    }

    /// A command on this host.
    fn command(&self, program: &str, host: &str) -> Command {
        let (home, keys) = (self.dir.path(), path_in(self.dir.path(), &format!("{host}.keytab")));
        let tickets = home.join(format!("{host}.tickets"));
        std::fs::create_dir_all(&tickets).expect("our directory");
        let mut command = Command::new(program);
        command.env("KRB5_CONFIG", home.join("krb5.conf")).env("KRB5_KDC_PROFILE", home.join("kdc.conf"));
        command.env("KRB5_KTNAME", &keys).env("KRB5_CLIENT_KTNAME", &keys);
        command.env("KRB5CCNAME", format!("DIR:{}", tickets.display())).env("KRB5RCACHEDIR", home);
        command
    }

    fn run(&self, program: &str, arguments: &[&str]) {
        let done = self.command(program, "all").args(arguments).output().expect("it comes with the KDC");
        assert!(done.status.success(), "{done:?}");
    }

    fn config(&self, name: &str) -> String {
        path_in(self.dir.path(), &format!("{name}/symbolon.toml"))
    }

    /// Makes a node whose address has this host. All nodes share a secret.
    fn init(&mut self, name: &str, host: &str, gossip: &str) {
        use std::os::unix::fs::PermissionsExt;
        let (home, listen) = (path_in(self.dir.path(), name), format!("{host}:{}", free_address().port()));
        if self.member.is_empty() {
            self.member = format!("https://{listen}");
        }
        let made = common::symbolon(&["init", &home, "--listen", &listen, "--issuer", &self.member]);
        assert!(made.status.success(), "{made:?}");
        if self.key.is_empty() {
            let said = String::from_utf8(made.stdout).expect("text");
            let key = said.split("The cluster key is ").nth(1).expect("it is shown once");
            self.key = key.split(' ').next().expect("a word").to_owned();
        }
        let secret = self.dir.path().join(name).join("link.secret");
        std::fs::write(&secret, "a secret that all nodes of this test share").expect("our directory");
        std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(0o600)).expect("our file");
        let text = std::fs::read_to_string(self.config(name)).expect("init made it");
        assert!(text.contains("[gossip]\n"), "{text}");
        let text = text.replace("[gossip]\n", &format!("[gossip]\n{gossip}"));
        let link = "\n[link]\nmode = \"required\"\nsecret_file = \"link.secret\"\n";
        std::fs::write(self.config(name), text + link).expect("ours");
    }

    fn serve(&mut self, name: &str, host: &str, joins: bool) {
        let log = std::fs::File::create(self.dir.path().join(format!("{name}.log"))).expect("our directory");
        let mut command = self.command(env!("CARGO_BIN_EXE_symbolon"), host);
        command.env("KRB5CCNAME", "MEMORY:");
        command.args(["serve", "--config", &self.config(name)]).stdout(Stdio::null()).stderr(log);
        if joins {
            command.args(["--join", &format!("kerberos:{}", self.member)]);
        }
        self.running.push(ChildGuard(command.spawn().expect("the binary runs")));
    }

    /// Asserts that a node may not join, and that it reports `why`.
    fn assert_rejected(&mut self, name: &str, host: &str, why: &str) {
        self.serve(name, host, true);
        let process = self.running.last_mut().expect("it was started");
        assert!(!process.0.wait().expect("it ends").success());
        let said = std::fs::read_to_string(self.dir.path().join(format!("{name}.log"))).expect("its log");
        assert!(said.contains(why), "{said}");
    }

    /// What a command prints as JSON; `null` if it fails.
    fn run_json(&self, name: &str, command: &[&str]) -> Value {
        let config = self.config(name);
        let done = common::symbolon(&[&["--json", "--config", &config], command].concat());
        serde_json::from_slice(&done.stdout).unwrap_or_default()
    }

    fn expel(&self, from: &str, name: &str) -> Output {
        let mut process = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        process.args(["--config", &self.config(from), "node", "expel", name]);
        let process = process.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut process = process.expect("the binary runs");
        writeln!(process.stdin.take().expect("a pipe"), "{}", self.key).expect("it listens");
        process.wait_with_output().expect("it ends")
    }

    #[allow(clippy::disallowed_methods, reason = "real processes take real time")]
    fn wait_for_members(&self, name: &str, expected: &[&str]) {
        let begun = Instant::now();
        loop {
            let members = self.run_json(name, &["node", "list"]);
            let names = members.as_array().into_iter().flatten().filter_map(|member| member["name"].as_str());
            let mut names: Vec<&str> = names.collect();
            names.sort_unstable();
            if names == expected {
                return;
            }
            assert!(begun.elapsed() < TEST_TIMEOUT, "{name} knows {names:?}, and not {expected:?}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

#[test]
fn host_enrolls_successive_nodes() {
    let Some(mut realm) = Realm::start() else { return };
    let gossip = format!("kerberos_realm = \"{REALM}\"\nallowed_nodes = [\"127.0.0.2\"]\n");
    realm.init("n1", "127.0.0.1", &gossip);
    realm.serve("n1", "127.0.0.1", false);
    realm.wait_for_members("n1", &["n1"]);

    realm.init("n2", "127.0.0.2", "");
    realm.serve("n2", "127.0.0.2", true);
    for name in ["n1", "n2"] {
        realm.wait_for_members(name, &["n1", "n2"]);
    }
    realm.init("n3", "127.0.0.2", "");
    realm.assert_rejected("n3", "127.0.0.2", "this host already has a node");
    realm.assert_rejected("n3", "127.0.0.3", "to a keytab that contains HTTP/127.0.0.2");
    realm.init("n4", "127.0.0.3", "");
    realm.assert_rejected("n4", "127.0.0.3", "not listed in gossip.allowed_nodes or in the directory");

    assert_eq!(realm.run_json("n2", &["node", "leave"])["state"], "left");
    realm.wait_for_members("n1", &["n1"]);
    realm.serve("n3", "127.0.0.2", true);
    realm.wait_for_members("n1", &["n1", "n3"]);
    let expelled = realm.expel("n1", "n3");
    assert!(expelled.status.success(), "{expelled:?}");
    realm.init("n5", "127.0.0.2", "");
    realm.assert_rejected("n5", "127.0.0.2", "an administrator must invite the new node");
}

/// Kerberos reads the environment of its process, so these tests run in one of their own, which has the keys of all hosts.
#[test]
fn host_tickets_are_validated() {
    let Some(realm) = Realm::start() else { return };
    let own = std::env::current_exe().expect("this test");
    let done = realm.command(&own.display().to_string(), "all").arg("--ignored").output().expect("it runs");
    let said = [done.stdout, done.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    assert!(done.status.success() && said.contains("5 passed"), "{said}");
}

/// A node that wants to join.
struct JoiningNode {
    info: PeerInfo,
    body: Value,
}

impl JoiningNode {
    fn for_host(host: &str) -> JoiningNode {
        let keys = IdentityKeys::generate(&crypto::production());
        let info = PeerInfo {
            node: keys.node(),
            gossip_key: keys.gossip_key(),
            kem_key: Box::new(*keys.kem_key()),
            address: format!("https://{host}:8443"),
            terms: Default::default(),
        };
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let body = json!({
            "node_id": info.node.to_string(),
            "kem_public_key_der": encode(&spki_der_ml_kem(&info.kem_key)),
            "gossip_signing_pub_key_der": encode(&spki_der_p256(&info.gossip_key)),
            "address": info.address,
            "by_newcomer": encode(&keys.signer().sign(&join_message(&info))),
        });
        JoiningNode { info, body }
    }

    /// Gets a Kerberos ticket of `host` for the member on 127.0.0.1, bound to the keys of the joining node.
    async fn ticket(&self, host: &str) -> Ticket {
        let kerberos = kerberos::implementation().expect("this build knows Kerberos");
        let asked = kerberos.ask(host.to_owned(), "127.0.0.1".to_owned(), join_message(&self.info));
        asked.await.unwrap_or_else(|problem| panic!("{host}: {problem}"))
    }

    async fn present_ticket(&self, world: &TestNode, token: &[u8]) -> TestResponse {
        request_join(world, Some(&format!("Negotiate {}", STANDARD.encode(token))), self.body.to_string()).await
    }

    async fn assert_rejected(&self, world: &TestNode, host: &str, why: &str) {
        let ticket = self.ticket(host).await;
        let answer = self.present_ticket(world, &ticket.token).await.expect_error(403, "not_admitted").json();
        assert!(answer["message"].as_str().is_some_and(|said| said.contains(why)), "{answer}");
    }
}

async fn request_join(world: &TestNode, right: Option<&str>, body: String) -> TestResponse {
    let mut request = Request::post("/api/gossip/register-kem").header("content-type", "application/json");
    if let Some(right) = right {
        request = request.header("authorization", right);
    }
    world.send(request.body(Full::from(body)).expect("a request")).await
}

/// A node on 127.0.0.1 that takes hosts of this realm, if they are allowed.
async fn start_member(realm: &str, allowed: &str) -> TestNode {
    let environment = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_GOSSIP__KERBEROS_REALM", realm),
        ("SYMBOLON_GOSSIP__ALLOWED_NODES", allowed),
    ];
    TestNode::start_in(common::init_node_dir(), &environment).await
}

/// The number of nodes that this node regards as members.
async fn member_count(world: &TestNode) -> usize {
    world.login("alice", "alice123").await.expect(200);
    let told = world.json("GET", "/api/admin/members", None).await.expect(200).json();
    told["members"].as_array().expect("a list").len()
}

#[tokio::test]
#[ignore = "host_tickets_are_validated runs it"]
async fn allowed_host_enrolls_its_own_node() {
    let world = start_member(REALM, "127.0.0.2, 127.0.0.3").await;
    let newcomer = JoiningNode::for_host("127.0.0.2");
    // Joining works a second time, since the first answer may have been lost.
    for says_another_text in [true, false] {
        let Ticket { token, check } = newcomer.ticket("127.0.0.2").await;
        let answer = newcomer.present_ticket(&world, &token).await.expect(200);
        let shown = answer.header("www-authenticate").strip_prefix("Negotiate ").expect("an answer of Kerberos");
        let (shown, body) = (STANDARD.decode(shown).expect("base64"), answer.json());
        let signature = URL_SAFE_NO_PAD.decode(body["signature"].as_str().expect("text")).expect("base64url");
        let mut text = welcome_message(newcomer.info.node, body["welcome"].as_str().expect("text"));
        text.extend(says_another_text.then_some(b' '));
        let checked = check(TicketReply { answer: &shown, text: &text, signature: &signature });
        assert_eq!(checked.is_err(), says_another_text, "{checked:?}");
    }
    JoiningNode::for_host("127.0.0.2").assert_rejected(&world, "127.0.0.2", "this host already has a node").await;
    JoiningNode::for_host("127.0.0.3")
        .assert_rejected(&world, "127.0.0.2", "does not match its Kerberos ticket")
        .await;
    JoiningNode::for_host("127.0.0.4")
        .assert_rejected(&world, "127.0.0.4", "not listed in gossip.allowed_nodes")
        .await;
    assert_eq!(member_count(&world).await, 2);
    world.stop().await;
}

#[tokio::test]
#[ignore = "host_tickets_are_validated runs it"]
async fn empty_allowlist_admits_no_host() {
    let world = start_member(REALM, "").await;
    for host in &HOSTS[1..] {
        JoiningNode::for_host(host).assert_rejected(&world, host, "not listed in gossip.allowed_nodes").await;
    }
    assert_eq!(member_count(&world).await, 1);
    world.stop().await;
    let world = start_member("OTHER.EXAMPLE", "127.0.0.2").await;
    JoiningNode::for_host("127.0.0.2").assert_rejected(&world, "127.0.0.2", "in this cluster's realm").await;
    world.stop().await;
    let world = start_member("", "127.0.0.2").await;
    request_join(&world, None, String::new()).await.expect_error(404, "off");
    world.stop().await;
}

#[tokio::test]
#[ignore = "host_tickets_are_validated runs it"]
async fn request_without_a_valid_ticket_is_challenged() {
    let world = start_member(REALM, "127.0.0.2").await;
    let newcomer = JoiningNode::for_host("127.0.0.2");
    let (body, token) = (newcomer.body.to_string(), newcomer.ticket("127.0.0.2").await.token);
    let cut = format!("Negotiate {}", STANDARD.encode(&token[..token.len() / 2]));
    for right in ["Negotiate", "Negotiate ", "Negotiate !", "Negotiate AAAA", "Basic YTpi", &cut] {
        let answer = request_join(&world, Some(right), body.clone()).await.expect_error(401, "no_ticket");
        assert_eq!(answer.header("www-authenticate"), "Negotiate", "{right}");
    }
    // Kerberos clients usually begin with a request without a ticket.
    let answer = request_join(&world, None, String::new()).await.expect_error(401, "no_ticket");
    assert_eq!(answer.header("www-authenticate"), "Negotiate");
    assert_eq!(member_count(&world).await, 1);
    world.stop().await;
}

#[tokio::test]
#[ignore = "host_tickets_are_validated runs it"]
async fn ticket_is_single_use_and_bound_to_one_node() {
    let world = start_member(REALM, "127.0.0.2").await;
    let (newcomer, thief) = (JoiningNode::for_host("127.0.0.2"), JoiningNode::for_host("127.0.0.2"));
    let token = newcomer.ticket("127.0.0.2").await.token;
    thief.present_ticket(&world, &token).await.expect_error(401, "no_ticket");
    // A ticket as browsers make it, which is not bound to any message.
    let name = Name::new(b"HTTP@127.0.0.1", Some(GSS_NT_HOSTBASED_SERVICE)).expect("a name");
    let mut loose = ClientCtx::new(None, name, CtxFlags::GSS_C_MUTUAL_FLAG, Some(GSS_MECH_SPNEGO));
    let loose = loose.step(None, None).expect("the cache has a ticket").expect("a token");
    let kerberos = kerberos::implementation().expect("this build knows Kerberos");
    let judged = kerberos.accept(loose.to_vec(), join_message(&thief.info)).await;
    assert_eq!(judged.err().as_deref(), Some("the ticket's channel bindings do not match this request"));
    assert_eq!(member_count(&world).await, 1);

    let token = newcomer.ticket("127.0.0.2").await.token;
    newcomer.present_ticket(&world, &token).await.expect(200);
    newcomer.present_ticket(&world, &token).await.expect_error(401, "no_ticket");
    let judged = kerberos.accept(token, join_message(&newcomer.info)).await;
    assert!(judged.as_ref().is_err_and(|problem| problem.contains("replay")), "{:?}", judged.err());
    world.stop().await;
}

#[test]
#[ignore = "host_tickets_are_validated runs it"]
fn verifying_process_accepts_a_browser_ticket_only_with_the_right_keytab() {
    let name = Name::new(b"HTTP@127.0.0.1", Some(GSS_NT_HOSTBASED_SERVICE)).expect("a name");
    let mut browser = ClientCtx::new(None, name, CtxFlags::GSS_C_MUTUAL_FLAG, Some(GSS_MECH_SPNEGO));
    let sent = browser.step(None, None).expect("the keytab gives a ticket").expect("a token");
    let token = NegotiateToken::parse(&sent).expect("a Kerberos token");
    #[allow(clippy::disallowed_methods, reason = "the parent test passes the keytab in the environment")]
    let all = std::path::PathBuf::from(std::env::var("KRB5_KTNAME").expect("the parent test sets it"));
    let verify = |keytab: &str| -> Result<VerifiedTicket, String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.arg(kerberos::VERIFY_ARGUMENT).env("KRB5_KTNAME", all.with_file_name(keytab));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the binary runs");
        child.stdin.take().expect("it is piped").write_all(&token.for_acceptor()).expect("the child reads");
        serde_json::from_slice(&child.wait_with_output().expect("it ends").stdout).expect("a result")
    };
    assert!(verify("127.0.0.2.keytab").is_err());
    assert!(
        Keytab::read(&all.with_file_name("127.0.0.2.keytab"))
            .expect("a keytab")
            .describe_service("127.0.0.1")
            .is_err()
    );
    Keytab::read(&all.with_file_name("all.keytab"))
        .expect("a keytab")
        .describe_service("127.0.0.1")
        .expect("its key");
    let VerifiedTicket { principal, output } = verify("127.0.0.1.keytab").expect("a valid ticket");
    assert!(principal.ends_with(&format!("@{REALM}")), "{principal}");
    browser.step(Some(&token.response_token(&output)), None).expect("the reply authenticates the service");
    assert!(browser.is_complete());
}

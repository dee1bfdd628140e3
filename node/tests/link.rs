//! Tests the replica link, the dedicated port for traffic between members, over real sockets. Only members can use
//! it, whatever else arrives at the port.

mod common;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use common::wait::wait_until;
use common::{TEST_TIMEOUT, TestNode, free_address, init_node_dir, path_in, settings, symbolon};
use http_body_util::Full;
use hyper::Request;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use symbolon_core::config::MAX_FRAME_BYTES;
use symbolon_core::crdt::NodeId;
use symbolon_core::link::{
    FRAME_BYTES, HEADER_BYTES, HandshakeParty, HandshakeStatus, RequestTarget, Secret, SecretMode, SecretProof,
    Secrets,
};
use symbolon_core::login::operator;
use symbolon_core::replica::IdentityKeys;
use symbolon_server::cluster::link::{
    HEAD_BYTES, HandshakeSlots, Identity, Link, Links, MAX_HANDSHAKES, MAX_IN_FLIGHT, MAX_PER_ADDRESS,
    MemberAddresses, exporter_secret,
};
use symbolon_server::cluster::peer_http::{FRAME_CONTENT_TYPE, FRAME_HEADER, HttpNet, SECRET_HEADER};
use symbolon_server::crypto::{identity, provider as crypto};
use symbolon_server::net::dial::TcpDial;
use symbolon_server::pki::tls;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::handle::{DriverInput, Handle, SharedState};
use symbolon_server::runtime::ports::{Clock, Net, Payload, PeerRequest};
use symbolon_server::telemetry::{EventLogger, Metrics};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

const SECRET: &str = "the secret that these nodes share among them";
const OTHER_SECRET: &str = "a secret that nobody else in this cluster has";

/// A node with a port for links, and the environment that made it.
struct Member {
    world: TestNode,
    environment: Vec<(&'static str, String)>,
}

impl Member {
    async fn start(mode: &str, secret: Option<&str>) -> Member {
        let mut environment = vec![
            ("SYMBOLON_CLUSTER__ISSUER", "https://id.example".to_owned()),
            ("SYMBOLON_HTTP__PLAIN", "true".to_owned()),
            ("SYMBOLON_HTTP__LISTEN", free_address().to_string()),
            ("SYMBOLON_LINK__LISTEN", free_address().to_string()),
            ("SYMBOLON_LINK__MODE", mode.to_owned()),
        ];
        environment.extend(secret.map(|secret| ("SYMBOLON_LINK__SECRET", secret.to_owned())));
        let world = TestNode::start_in(init_node_dir(), &as_str_pairs(&environment)).await;
        world.login("alice", "alice123").await.expect(200);
        Member { world, environment }
    }

    fn id(&self) -> NodeId {
        self.world.node.handle.view().identity.node
    }

    fn port(&self) -> SocketAddr {
        self.world.settings.link.listen.expect("it has a port for links")
    }

    fn link_count(&self) -> usize {
        self.world.node.links.as_ref().expect("each node has them").peers().len()
    }

    /// The value of a metric, by its name and labels.
    async fn metric(&self, name: &str) -> f64 {
        let text = self.world.metrics().await.expect(200).body;
        let text = String::from_utf8(text.to_vec()).expect("text");
        let lines = text.lines().filter_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
        lines.sum()
    }

    /// Reloads the node with changed settings, as SIGHUP does.
    async fn reload(&mut self, changes: &[(&'static str, &str)]) {
        self.environment.retain(|(name, _)| changes.iter().all(|(changed, _)| changed != name));
        self.environment.extend(changes.iter().map(|(name, value)| (*name, (*value).to_owned())));
        let new = settings(self.world.dir.path(), &as_str_pairs(&self.environment));
        let kept = self.world.node.reloader(self.world.settings.clone()).reload(&new).await.expect("good settings");
        assert_eq!(kept, Vec::<&str>::new(), "none of them needs a restart");
        self.world.settings = new;
    }

    /// Calls another node's port with the identity of this one.
    async fn connect_to(&self, other: &Member) -> TlsStream<TcpStream> {
        let keys =
            identity::load(&self.world.settings.identity_file, None, &crypto::production()).expect("init made it");
        connect_link(&keys, other).await.expect("TLS lets members in")
    }
}

fn as_str_pairs<'a>(environment: &'a [(&'static str, String)]) -> Vec<(&'static str, &'a str)> {
    environment.iter().map(|(name, value)| (*name, &**value)).collect()
}

/// Opens a TLS connection to a node's link port with these identity keys.
async fn connect_link(keys: &IdentityKeys, to: &Member) -> std::io::Result<TlsStream<TcpStream>> {
    let key = to.world.node.handle.view().nodes[&to.id()].gossip_key;
    let name = rustls_pki_types::ServerName::try_from("link").expect("a name");
    let stream = TcpStream::connect(to.port()).await?;
    TlsConnector::from(Identity::new(keys.shared_signer()).client_config(key)).connect(name, stream).await
}

/// Makes members know each other, and waits until each has links with all others.
async fn connect_members(members: &[Member]) {
    for (one, other) in pairs(members) {
        one.world.pin_peer(&other.world).await;
    }
}

fn pairs(members: &[Member]) -> impl Iterator<Item = (&Member, &Member)> {
    members
        .iter()
        .flat_map(move |one| members.iter().map(move |other| (one, other)))
        .filter(|(a, b)| a.id() != b.id())
}

async fn wait_for_links(members: &[Member]) {
    wait_until("all have links", async || members.iter().all(|member| member.link_count() == members.len() - 1))
        .await;
}

/// Defines a scope at the first member, and waits until all have it.
async fn replicate_scope(members: &[Member], name: &str) {
    let path = format!("/api/admin/scopes/{name}");
    members[0].world.json("PUT", &path, Some(json!({ "description": name }))).await.expect(200);
    for member in members {
        wait_until("the scope is everywhere", async || {
            let scopes = member.world.json("GET", "/api/admin/scopes", None).await.expect(200);
            String::from_utf8_lossy(&scopes.body).contains(name)
        })
        .await;
    }
}

async fn stop(members: Vec<Member>) {
    for member in members {
        member.world.stop().await;
    }
}

async fn start_three(mode: &str, secret: Option<&str>) -> Vec<Member> {
    let (one, two, three) =
        tokio::join!(Member::start(mode, secret), Member::start(mode, secret), Member::start(mode, secret));
    vec![one, two, three]
}

#[tokio::test]
async fn three_nodes_replicate_over_links_alone() {
    let members = start_three("required", Some(SECRET)).await;
    connect_members(&members).await;
    wait_for_links(&members).await;
    const HTTP_SYNC_METRIC: &str = "symbolon_requests_total{route=\"sync\",status=\"200\"}";
    let frames = async || {
        let mut sum = 0.0;
        for member in &members {
            sum += member.metric(HTTP_SYNC_METRIC).await;
        }
        sum
    };
    // Wait for the HTTP exchanges that were in flight when the links opened.
    let mut before = frames().await;
    wait_until("HTTP rests", async || {
        tokio::time::sleep(Duration::from_millis(300)).await;
        std::mem::replace(&mut before, frames().await) == before
    })
    .await;
    for name in ["one", "two", "three"] {
        replicate_scope(&members, name).await;
    }
    assert_eq!(frames().await, before, "no frame went over HTTP");
    stop(members).await;
}

#[tokio::test]
async fn mismatched_link_secret_is_rejected_and_reported_by_both_nodes() {
    let (one, other) =
        tokio::join!(Member::start("permissive", Some(SECRET)), Member::start("permissive", Some(OTHER_SECRET)));
    let mut members = vec![one, other];
    connect_members(&members).await;
    members.sort_by_key(Member::id);
    let [caller, called] = &members[..] else { unreachable!("there are two") };
    const OUTBOUND_MISMATCHES: &str = "symbolon_link_handshakes_total{side=\"calling\",outcome=\"mac_mismatch\"}";
    const INBOUND_MISMATCHES: &str = "symbolon_link_handshakes_total{side=\"called\",outcome=\"mac_mismatch\"}";
    wait_until("both count it", async || {
        caller.metric(OUTBOUND_MISMATCHES).await > 0.0 && called.metric(INBOUND_MISMATCHES).await > 0.0
    })
    .await;
    assert_eq!((caller.link_count(), called.link_count()), (0, 0));
    // Gossip uses HTTP meanwhile, and the right secret opens the link.
    replicate_scope(&members, "meanwhile").await;
    members[1].reload(&[("SYMBOLON_LINK__SECRET", SECRET)]).await;
    members[0].reload(&[("SYMBOLON_LINK__SECRET", SECRET)]).await;
    wait_for_links(&members).await;
    stop(members).await;
}

#[tokio::test]
async fn a_stolen_identity_alone_opens_no_link() {
    let (one, other) = tokio::join!(Member::start("required", Some(SECRET)), Member::start("required", Some(SECRET)));
    let mut members = vec![one, other];
    connect_members(&members).await;
    wait_for_links(&members).await;
    members.sort_by_key(Member::id);
    let (victim, target) = (&members[0], &members[1]);
    // An attacker has a member's identity file, but no link secret or a wrong one.
    let other =
        Secrets::new(SecretMode::Required, Secret::new(OTHER_SECRET.as_bytes()).ok(), None).expect("a secret");
    for (secrets, status) in
        [(Secrets::default(), HandshakeStatus::AuthRequired), (other, HandshakeStatus::MacMismatch)]
    {
        let mut stream = victim.connect_to(target).await;
        let view = victim.world.node.handle.view();
        let party = HandshakeParty {
            secrets: &secrets,
            cluster: view.config.cluster_id(),
            own: victim.id(),
            incarnation: view.identity.incarnation,
            peer: target.id(),
            exporter: exporter_secret(stream.get_ref().1).expect("the handshake is over"),
        };
        let (hello, waiting) = party.hello();
        stream.write_all(&hello).await.expect("it reads");
        let mut answer = [0; FRAME_BYTES];
        stream.read_exact(&mut answer).await.expect("it says why");
        assert_eq!(waiting.verify_reply(&answer), Err(status));
        assert_eq!(stream.read(&mut answer).await.unwrap_or(0), 0, "and says no more");
    }
    assert_eq!(target.link_count(), 1, "the member's own link goes on");
    // An unknown node does not get past the TLS handshake.
    let stranger = IdentityKeys::generate(&crypto::production());
    let refused = async {
        let mut stream = connect_link(&stranger, target).await?;
        stream.write_all(&[1; FRAME_BYTES]).await?;
        stream.read_exact(&mut [0; FRAME_BYTES]).await
    };
    assert!(refused.await.is_err());
    stop(members).await;
}

#[tokio::test]
async fn over_http_the_secret_is_proved_before_a_body_is_read() {
    let member = Member::start("required", Some(SECRET)).await;
    let secrets =
        |text: &str| Secrets::new(SecretMode::Required, Secret::new(text.as_bytes()).ok(), None).expect("a secret");
    let sync = RequestTarget { to: member.id().0, path: "/api/gossip/sync" };
    let proof = |text: &str, place, body: &[u8]| secrets(text).sign_request(place, body).map(|asked| *asked.header());
    let send = async |proof: Option<[u8; HEADER_BYTES]>, body: &'static str| {
        // The frame header is ignored on routes that take the frame from the body.
        let mut request = Request::post("/api/gossip/sync").header("content-type", FRAME_CONTENT_TYPE);
        request = request.header(FRAME_HEADER, URL_SAFE_NO_PAD.encode("junk"));
        if let Some(proof) = proof {
            request = request.header(SECRET_HEADER, URL_SAFE_NO_PAD.encode(proof));
        }
        member.world.send(request.body(Full::from(body)).expect("a request")).await
    };
    let good = proof(SECRET, sync, b"junk");
    // This request reaches the replica, which finds that the body is not a frame.
    send(good, "junk").await.expect_error(400, "malformed");
    send(good, "other junk").await.expect_error(400, "invalid");
    send(proof(OTHER_SECRET, sync, b"junk"), "junk").await.expect_error(403, "not_admitted");
    for elsewhere in [RequestTarget { to: [1; 16], ..sync }, RequestTarget { path: "/api/gossip/join", ..sync }] {
        send(proof(SECRET, elsewhere, b"junk"), "junk").await.expect_error(403, "not_admitted");
    }
    member.world.get("/api/gossip/wrapping-key").await.expect_error(403, "not_admitted");
    for path in ["sync", "join", "register-kem"] {
        let mut stream = TcpStream::connect(member.world.node.address).await.expect("it listens");
        let head = format!("POST /api/gossip/{path} HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n");
        stream.write_all(head.as_bytes()).await.expect("it reads");
        let mut answer = [0; 12];
        tokio::time::timeout(TEST_TIMEOUT, stream.read_exact(&mut answer))
            .await
            .expect("in time")
            .expect("an answer");
        assert_eq!(String::from_utf8_lossy(&answer), "HTTP/1.1 403", "{path}");
    }
    member.world.stop().await;
}

#[tokio::test]
async fn stolen_identity_alone_does_not_authenticate_an_operator() {
    let member = Member::start("required", Some(SECRET)).await;
    let keys =
        identity::load(&member.world.settings.identity_file, None, &crypto::production()).expect("init made it");
    let path = "/api/admin/nodes";
    let ask = async |secret: Option<&str>, body: &[u8], nonce: u8| {
        let signed = operator::Request { node: member.id().0, method: "GET", target: path, body: b"" };
        let now = SystemClock::default().now().wall;
        let mut request =
            Request::get(path).header("authorization", operator::sign(&signed, keys.signer(), now, [nonce; 16]));
        if let Some(secret) = secret {
            let secret = Secret::new(secret.as_bytes()).ok();
            let secrets = Secrets::new(SecretMode::Required, secret, None).expect("a secret");
            let proof = secrets.sign_request(RequestTarget { to: member.id().0, path }, body).expect("it has one");
            request = request.header(SECRET_HEADER, URL_SAFE_NO_PAD.encode(proof.header()));
        }
        member.world.send(request.body(Full::default()).expect("a request")).await
    };
    ask(None, b"", 1).await.expect_error(401, "not_the_operator");
    ask(Some(OTHER_SECRET), b"", 2).await.expect_error(401, "not_the_operator");
    ask(Some(SECRET), b"another body", 3).await.expect_error(401, "not_the_operator");
    ask(Some(SECRET), b"", 4).await.expect(200);
    member.world.stop().await;
}

/// A question to the node with this id.
fn peer_request(peer: NodeId, origin: &str) -> PeerRequest {
    let (path, payload) = ("/api/gossip/sync", Payload::Body(b"question".to_vec()));
    let (node, timeout) = (String::new(), TEST_TIMEOUT);
    PeerRequest { peer, origin: origin.into(), path, payload, node, proof: None, timeout, max_reply_bytes: 100 }
}

#[tokio::test]
async fn response_counts_only_if_it_comes_from_the_intended_peer() {
    let member = Member::start("off", None).await;
    let origin = member.world.settings.address.clone();
    let http = HttpNet::new(Arc::new(TcpDial), tls::node_client_config(None).expect("no file is read"));

    for (peer, is_intended) in [(member.id(), true), (NodeId([1; 16]), false)] {
        for path in ["/api/gossip/sync", "/api/gossip/query"] {
            let request = PeerRequest { path, ..peer_request(peer, &origin) };
            let error = http.exchange(request).await.expect_err("the frame is malformed");
            assert_eq!([error.status.is_some(), error.reason.is_some()], [is_intended; 2], "{error:?}");
        }
        assert_eq!(http.probe(member.id(), peer, origin.as_str().into()).await, is_intended);
    }
    stop(vec![member]).await;
}

#[tokio::test]
async fn http_response_without_the_link_secret_is_rejected() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let origin = format!("http://{}", listener.local_addr().expect("it listens"));
    // An attacker answers in the place of a member.
    let thief = tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.expect("somebody calls");
            let mut asked = Vec::new();
            while !asked.ends_with(b"question") {
                stream.read_buf(&mut asked).await.expect("a request");
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nanswer").await.expect("it reads");
        }
    });
    let ask = async |mode| {
        let secrets = Secrets::new(mode, Secret::new(SECRET.as_bytes()).ok(), None).expect("a secret");
        let http = HttpNet::new(Arc::new(TcpDial), tls::node_client_config(None).expect("no file is read"));
        Links::new(Arc::new(http), secrets).exchange(peer_request(NodeId([1; 16]), &origin)).await
    };
    assert_eq!(ask(SecretMode::Permissive).await, Ok(b"answer".to_vec()));
    let refused = ask(SecretMode::Required).await.expect_err("it proves nothing");
    assert!(refused.problem.contains("auth_required"), "{refused:?}");
    thief.abort();
}

#[tokio::test]
async fn a_caller_that_hangs_up_on_the_answer_opens_nothing() {
    let (one, other) = tokio::join!(Member::start("off", None), Member::start("off", None));
    let mut members = vec![one, other];
    members.sort_by_key(Member::id);
    members[0].reload(&[("SYMBOLON_LINK__MODE", "required"), ("SYMBOLON_LINK__SECRET", SECRET)]).await;
    // The nodes do not meet over HTTP either, so the called node is given its peer's address, and the test calls.
    connect_members(&members).await;
    let (caller, called) = (&members[0], &members[1]);
    let mut stream = caller.connect_to(called).await;
    let (secrets, view) = (Secrets::default(), caller.world.node.handle.view().clone());
    let (hello, waiting) = HandshakeParty {
        secrets: &secrets,
        cluster: view.config.cluster_id(),
        own: caller.id(),
        incarnation: view.identity.incarnation,
        peer: called.id(),
        exporter: exporter_secret(stream.get_ref().1).expect("the handshake is over"),
    }
    .hello();
    stream.write_all(&hello).await.expect("it reads");
    let mut answer = [0; FRAME_BYTES];
    stream.read_exact(&mut answer).await.expect("it answers");
    assert!(waiting.verify_reply(&answer).is_ok());
    drop(stream);
    let outcome = async |outcome: &str| {
        called.metric(&format!("symbolon_link_handshakes_total{{side=\"called\",outcome=\"{outcome}\"}}")).await
    };
    wait_until("it counts the failure", async || outcome("broken").await > 0.0).await;
    assert_eq!(outcome("ok").await, 0.0, "nothing was open");
    stop(members).await;
}

#[tokio::test]
async fn links_end_with_the_membership() {
    let (one, other) = tokio::join!(Member::start("off", None), Member::start("off", None));
    let mut members = vec![one, other];
    connect_members(&members).await;
    wait_for_links(&members).await;
    let own = members[0].id().to_string();
    members[0].reload(&[("SYMBOLON_GOSSIP__ALLOWED_NODES", &own)]).await;
    wait_until("both links are gone", async || members.iter().all(|member| member.link_count() == 0)).await;
    members[0].reload(&[("SYMBOLON_GOSSIP__ALLOWED_NODES", "")]).await;
    wait_for_links(&members).await;
    let links: Vec<_> = members.iter().filter_map(|member| member.world.node.links.clone()).collect();
    stop(members).await;
    wait_until("nobody finds a link of a node that stopped", async || {
        links.iter().all(|links| links.peers().is_empty())
    })
    .await;
}

/// The number of unauthenticated connections to each port of each node.
const FLOOD_CONNECTIONS: u16 = 1_000;
/// The limit on open files must cover both ends of every connection.
const OPEN_FILE_LIMIT: u64 = 16_000;
/// An unauthenticated connection uses less memory than this, whatever it sends.
const MAX_CONNECTION_BYTES: usize = 64 << 10;

/// Opens a connection from this address, and sends these bytes.
async fn connect_and_send(from: Ipv4Addr, to: SocketAddr, says: &[u8]) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(SocketAddr::new(from.into(), 0)).expect("a loopback address");
    let mut stream = socket.connect(to).await.expect("it listens");
    stream.write_all(says).await.ok();
    stream
}

/// Opens silent and garbage connections to both ports of each node, from many addresses including the members' own.
async fn flood_ports(members: &[&Member]) -> Vec<TcpStream> {
    let mut noise = Vec::new();
    for at in 0..FLOOD_CONNECTIONS {
        let from = Ipv4Addr::new(127, 0, (at / 250) as u8, 1 + (at % 250) as u8);
        let says: &[u8] = [&b""[..], b"GET / HTTP/1.1\r\n", &[22, 3, 1, 2, 0, 1]][usize::from(at % 3)];
        for port in members.iter().flat_map(|member| [member.port(), member.world.node.address]) {
            noise.push(connect_and_send(from, port, says).await);
        }
    }
    noise
}

/// The memory that this process has now.
fn resident_bytes() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux tells it");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).expect("it has this line");
    1024 * line.trim().trim_end_matches(" kB").parse::<usize>().expect("a number")
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires /proc")]
async fn members_are_served_despite_garbage_and_idle_connections() {
    let files = getrlimit(Resource::Nofile);
    if files.maximum.is_some_and(|maximum| maximum < OPEN_FILE_LIMIT) {
        return common::skip::skip(&format!("requires a hard limit of {OPEN_FILE_LIMIT} open files"));
    }
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum.or(Some(OPEN_FILE_LIMIT)), ..files })
        .expect("its own limit");
    let mut members = start_three("required", Some(SECRET)).await;
    let late = members.pop().expect("there are three");
    connect_members(&members).await;
    wait_for_links(&members).await;
    let (before, begun) = (resident_bytes(), Instant::now());
    let noise = flood_ports(&[&members[0], &members[1], &late]).await;
    let (grown, came) = (resident_bytes().saturating_sub(before), begun.elapsed());
    assert!(grown < noise.len() * MAX_CONNECTION_BYTES, "{grown} bytes for {} strangers", noise.len());
    let (id, secret) = members[0].world.create_client("client_secret_post").await;
    let client = format!("client_id={id}&client_secret={secret}");
    let issued = async || {
        let form = format!("grant_type=client_credentials&{client}");
        let token = members[0].world.post_form("/token", None, &form).await.expect(200).json();
        token["access_token"].as_str().expect("a token").to_owned()
    };
    let is_active = async |member: &Member, token: &str| {
        let answer = member.world.post_form("/introspect", None, &format!("token={token}&{client}")).await;
        answer.status == 200 && answer.json()["active"] == true
    };
    let (token, other) = (issued().await, issued().await);
    wait_until("the other node knows the client", async || is_active(&members[1], &token).await).await;
    let begun = Instant::now();
    members[0].world.post_form("/revoke", None, &format!("token={token}&{client}")).await.expect(200);
    wait_until("the revocation is there", async || !is_active(&members[1], &token).await).await;
    let revoked = begun.elapsed();
    assert!(revoked < Duration::from_secs(1), "{revoked:?}");
    // A new member gets through too, although the connection table is full.
    let begun = Instant::now();
    members.push(late);
    connect_members(&members).await;
    wait_until("the new member knows all", async || is_active(&members[2], &other).await).await;
    let joined = begun.elapsed();
    assert!(joined < Duration::from_secs(2), "{joined:?}");
    wait_for_links(&members).await;
    println!(
        "{} strangers came in {came:?} and took {} KiB; a revocation took {revoked:?}, joining {joined:?}, and links {:?}",
        noise.len(),
        grown >> 10,
        begun.elapsed()
    );
    drop(noise);
    stop(members).await;
}

#[tokio::test]
async fn the_secret_is_turned_on_and_changed_while_the_cluster_runs() {
    let mut members = start_three("off", None).await;
    connect_members(&members).await;
    wait_for_links(&members).await;
    let rolls: [&[(&str, &str)]; 5] = [
        &[("SYMBOLON_LINK__MODE", "permissive"), ("SYMBOLON_LINK__SECRET", SECRET)],
        &[("SYMBOLON_LINK__MODE", "required")],
        &[("SYMBOLON_LINK__PREVIOUS_SECRET", OTHER_SECRET)],
        &[("SYMBOLON_LINK__SECRET", OTHER_SECRET), ("SYMBOLON_LINK__PREVIOUS_SECRET", SECRET)],
        &[],
    ];
    // While nodes are introduced, the first rounds fail.
    let failures = async |member: &Member| member.metric("symbolon_gossip_rounds_failed_total").await;
    let mut before = Vec::new();
    for member in &members {
        before.push(failures(member).await);
    }
    for (step, changes) in rolls.iter().enumerate() {
        for node in 0..members.len() {
            if changes.is_empty() {
                members[node].environment.retain(|(name, _)| *name != "SYMBOLON_LINK__PREVIOUS_SECRET");
            }
            members[node].reload(changes).await;
            replicate_scope(&members, &format!("step{step}at{node}")).await;
        }
    }
    wait_for_links(&members).await;
    for (member, before) in members.iter().zip(before) {
        for (reason, side) in
            ["auth_required", "mac_mismatch"].iter().flat_map(|why| [(why, "calling"), (why, "called")])
        {
            let name = format!("symbolon_link_handshakes_total{{side=\"{side}\",outcome=\"{reason}\"}}");
            assert_eq!(member.metric(&name).await, 0.0, "nobody was refused on the way");
        }
        assert_eq!(failures(member).await, before, "no frame got lost on the way");
    }
    stop(members).await;
}

#[test]
fn a_full_table_drops_its_oldest_and_members_have_slots_of_their_own() {
    let address = |n: usize| IpAddr::from([10, 0, (n / 250) as u8, (n % 250) as u8]);
    let (mut slots, end) = (HandshakeSlots::default(), Arc::new(()));
    let ended = |slots: usize| slots - (Arc::strong_count(&end) - 1);
    for _ in 0..MAX_PER_ADDRESS + 5 {
        slots.acquire(address(0), false, end.clone());
    }
    assert_eq!((slots.in_progress(), ended(MAX_PER_ADDRESS + 5)), (MAX_PER_ADDRESS, 5));
    let member = slots.acquire(address(999), true, end.clone());
    for n in 1..2 * MAX_HANDSHAKES {
        slots.acquire(address(n), false, end.clone());
    }
    assert_eq!(slots.in_progress(), MAX_HANDSHAKES + 1);
    slots.release(member);
    assert_eq!(slots.in_progress(), MAX_HANDSHAKES, "the member still had its slot");
    assert_eq!(Arc::strong_count(&end) - 1, MAX_HANDSHAKES);
}

#[test]
fn a_member_keeps_its_slot_where_it_was_seen() {
    let (member, said, seen) = (NodeId([1; 16]), IpAddr::from([10, 0, 0, 1]), IpAddr::from([203, 0, 113, 1]));
    let mut known = MemberAddresses::default();
    known.update_member(member, Some(said), None);
    assert!(known.contains(said) && !known.contains(seen));
    known.update_member(member, Some(said), Some(seen));
    // The link is gone. Behind a NAT, the member reconnects from its observed address, not its advertised one.
    known.update_member(member, Some(said), None);
    assert!(known.contains(said) && known.contains(seen));
    known.retain(|node| *node != member);
    assert!(!known.contains(said) && !known.contains(seen));
}

#[tokio::test]
async fn busy_link_declines_a_further_request_so_that_it_goes_over_http() {
    let (link, _outbox) = Link::new(NodeId([1; 16]), SecretProof::default(), IpAddr::from([127, 0, 0, 1]));
    let request = peer_request(link.peer, "");
    let mut waiting: Vec<_> = (0..MAX_IN_FLIGHT).map(|_| Box::pin(link.exchange(&request))).collect();
    for exchange in &mut waiting {
        assert!(tokio::time::timeout(Duration::ZERO, exchange).await.is_err(), "the request waits for its answer");
    }
    assert_eq!(link.exchange(&request).await, None);
}

#[tokio::test]
async fn frame_concurrency_and_size_are_limited_per_peer() {
    let world = TestNode::start_in(
        init_node_dir(),
        &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_GOSSIP__ROUND_TIMEOUT_MS", "4000")],
    )
    .await;
    let shared = SharedState::new(world.node.handle.view().clone(), EventLogger::new(&Metrics::default()));
    let (handle, mut inputs) = Handle::new(Arc::new(shared));
    let (mut peer, stream) = tokio::io::duplex(1 << 20);
    let (link, outbox) = Link::new(NodeId([1; 16]), SecretProof::default(), IpAddr::from([127, 0, 0, 1]));
    let carried = tokio::spawn({
        let link = link.clone();
        async move { link.run(stream, outbox, &handle).await }
    });
    let begun = Instant::now();
    for number in 0..=MAX_IN_FLIGHT as u8 {
        peer.write_all(&[1, 0, 0, 0, number, 0, 0, 0, 1, number]).await.expect("it reads");
    }
    let mut waiting = Vec::new();
    for _ in 0..MAX_IN_FLIGHT {
        waiting.push(inputs.recv().await.expect("a frame"));
    }
    let refusal = |number: u8| [&[3, 0, 0, 0, number, 0, 0, 0, 4], &b"busy"[..]].concat();
    let mut read = [0; HEAD_BYTES + 4];
    peer.read_exact(&mut read).await.expect("an answer");
    assert_eq!(read[..], refusal(MAX_IN_FLIGHT as u8), "there is no room for the last one");
    // Meanwhile this end of the link sends a request, and gets its answer.
    let asking = tokio::spawn({
        let link = link.clone();
        async move { link.exchange(&peer_request(link.peer, "")).await }
    });
    peer.read_exact(&mut [0; HEAD_BYTES + 8]).await.expect("a question");
    peer.write_all(&[2, 0, 0, 0, 1, 0, 0, 0, 1, b'x']).await.expect("it reads");
    assert_eq!(asking.await.expect("no panic"), Some(Ok(b"x".to_vec())));

    let Some(DriverInput::Frame { bytes, reply }) = waiting.pop() else { panic!("frames alone come over a link") };
    reply.send(Ok(b"answer".to_vec())).expect("somebody waits");
    let mut answer = [0; HEAD_BYTES + 6];
    peer.read_exact(&mut answer).await.expect("an answer");
    assert_eq!(answer, [&[2, 0, 0, 0, bytes[0], 0, 0, 0, 6], &b"answer"[..]].concat()[..]);
    // The replica never answers the other request. The peer gets a refusal before it times out.
    peer.read_exact(&mut read).await.expect("an answer");
    assert_eq!(read[..], refusal(1 - bytes[0]));
    assert!(begun.elapsed() < Duration::from_secs(4), "{:?}", begun.elapsed());

    let length = (MAX_FRAME_BYTES as u32 + 1).to_be_bytes();
    peer.write_all(&[&[1, 0, 0, 0, 9], &length[..]].concat()).await.expect("it reads");
    let outcome = tokio::time::timeout(TEST_TIMEOUT, carried).await.expect("in time").expect("no panic");
    assert!(outcome.expect_err("the link ends").to_string().contains("exceeds the size limit"));
    world.stop().await;
}

#[tokio::test]
async fn requests_do_not_hang_after_the_link_task_ends() {
    let world = TestNode::start_plain().await;
    let (mut peer, stream) = tokio::io::duplex(1 << 10);
    let (link, outbox) = Link::new(NodeId([1; 16]), SecretProof::default(), IpAddr::from([127, 0, 0, 1]));
    let carried = tokio::spawn({
        let (link, handle) = (link.clone(), world.node.handle.clone());
        async move { link.run(stream, outbox, &handle).await }
    });
    let asking = tokio::spawn(async move { link.exchange(&peer_request(link.peer, "")).await });
    peer.read_exact(&mut [0; HEAD_BYTES + 8]).await.expect("a question");
    carried.abort();
    let outcome = tokio::time::timeout(TEST_TIMEOUT / 2, asking).await.expect("at once").expect("no panic");
    assert_eq!(outcome, None, "HTTP takes it");
    world.stop().await;
}

#[test]
fn secret_files_must_be_private() {
    let dir: TempDir = init_node_dir();
    let (config, file) = (path_in(dir.path(), "node/symbolon.toml"), dir.path().join("node/link.secret"));
    let output = symbolon(&["node", "secret"]);
    let (output, another) = (output.stdout, symbolon(&["node", "secret"]).stdout);
    assert!(output.len() == 44 && another.len() == 44 && output != another, "32 random bytes as text, and a newline");
    let text = std::fs::read_to_string(&config).expect("init made it");
    let link = "\n[link]\nlisten = \"127.0.0.1:0\"\nmode = \"required\"\nsecret_file = \"link.secret\"\n";
    std::fs::write(&config, text + link).expect("our directory");
    let check = |contents: &[u8], mode: u32| {
        use std::os::unix::fs::PermissionsExt;
        std::fs::write(&file, contents).expect("our directory");
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).expect("our file");
        let checked = symbolon(&["config", "check", "--config", &config]);
        (checked.status.code(), String::from_utf8_lossy(&checked.stderr).into_owned())
    };
    assert_eq!(check(&output, 0o600).0, Some(0));
    let refused = [
        (&output[..], 0o644, "run chmod 600 on it"),
        (b"short and bad", 0o600, "shorter than 32 bytes"),
        (&[b'x'; 5000], 0o600, "larger than 4096 bytes"),
    ];
    for (contents, mode, expected) in refused {
        let (code, said) = check(contents, mode);
        assert!(code == Some(2) && said.contains(expected), "{said}");
        assert!(!said.contains("short and bad") && !said.contains("xxxx"), "it shows the secret: {said}");
    }
}

//! Malicious and malformed requests are rejected with a named error, occupy no resource for long, and leave no secret
//! in the log.

use std::os::unix::ffi::OsStringExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use http_body_util::Full;
use hyper::Request;
use hyper::header::{CONTENT_TYPE, COOKIE};
use serde_json::{Value, json};
use symbolon_server::net::write_timeout::WriteTimeout;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use crate::common::wait::wait_until;
use crate::common::{
    self, ChildGuard, FORM_CONTENT_TYPE, TEST_TIMEOUT, TestNode, free_address, init_node_dir, path_in,
};

/// Sends these bytes and reads to the end of the connection.
async fn raw_exchange(world: &TestNode, bytes: &[u8]) -> String {
    let exchange = async {
        let mut stream = TcpStream::connect(world.node.address).await.expect("it listens");
        stream.write_all(bytes).await.expect("it reads");
        let mut answer = Vec::new();
        // A connection reset after the answer also counts as the end.
        stream.read_to_end(&mut answer).await.unwrap_or_default();
        String::from_utf8_lossy(&answer).into_owned()
    };
    tokio::time::timeout(TEST_TIMEOUT, exchange).await.expect("it closes the connection")
}

#[tokio::test]
async fn malformed_http_is_rejected() {
    let world = TestNode::start_plain().await;
    let begins = async |bytes: &[u8], status: &str| {
        let answer = raw_exchange(&world, bytes).await;
        assert!(
            answer.starts_with(&format!("HTTP/1.1 {status}")),
            "{:?}: {answer}",
            bytes.escape_ascii().to_string()
        );
        answer
    };
    begins(b"GET /livez HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", "200").await;
    assert!(raw_exchange(&world, b"GET /livez HTTP/1.0\r\n\r\n").await.starts_with("HTTP/1.0 200"));
    for hosts in ["", "Host: a\r\nHost: b\r\n"] {
        let request = format!("GET /livez HTTP/1.1\r\n{hosts}Connection: close\r\n\r\n");
        assert!(begins(request.as_bytes(), "400").await.contains("exactly one Host header"));
    }
    begins(format!("GET /livez HTTP/1.1\r\nHost: a\r\nX: {}\r\n\r\n", "x".repeat(200_000)).as_bytes(), "431").await;
    begins(format!("GET /livez HTTP/1.1\r\nHost: a\r\n{}\r\n", "X: x\r\n".repeat(64)).as_bytes(), "431").await;
    begins(b"GET /\xff HTTP/1.1\r\nHost: a\r\n\r\n", "400").await;
    begins(b"POST /token HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nContent-Length: 4\r\n\r\nabcd", "400").await;

    let head =
        format!("POST /token HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Type: {FORM_CONTENT_TYPE}\r\n");
    let chunk = format!("4000\r\n{}\r\n", "x".repeat(0x4000));
    let chunked = format!("{head}Transfer-Encoding: chunked\r\n\r\n{chunk}{chunk}0\r\n\r\n");
    begins(chunked.as_bytes(), "413").await;
    begins(format!("{head}Transfer-Encoding: chunked\r\n\r\nzz\r\n").as_bytes(), "400").await;

    let pipelined = "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n".repeat(49) + "GET /livez HTTP/1.0\r\n\r\n";
    let answers = raw_exchange(&world, pipelined.as_bytes()).await;
    assert_eq!(answers.matches(" 200 OK").count(), 50);
    world.stop().await;
}

#[tokio::test]
async fn invalid_request_gets_a_named_error() {
    let world = TestNode::start_plain().await;
    let login = world.login("alice", "alice123").await.expect(200);
    let message = |answer: common::TestResponse| answer.json()["message"].as_str().expect("a message").to_owned();
    for path in ["/api/admin/clients/%ff", "/api/admin/keys/%ff", "/api/admin/scopes/%ff"] {
        world.json("DELETE", path, None).await.expect_error(400, "invalid");
    }
    for path in ["/api/admin/clients/%2e%2e", "/api/admin/clients/a%00b", "/api/admin/keys/%2e%2e%2fcluster"] {
        world.json("DELETE", path, None).await.expect_error(404, "not_found");
    }
    let signed = format!("/api/admin/sessions/+{}", "0".repeat(31));
    world.json("DELETE", &signed, None).await.expect_error(400, "invalid");

    let wrong = json!({ "client_name": "c", "access_token_ttl_s": -1 });
    let answer = world.json("POST", "/api/admin/clients", Some(wrong)).await.expect_error(400, "invalid");
    assert!(message(answer).starts_with("access_token_ttl_s: "), "a wrong value names its field");
    let array =
        world.json("PUT", "/api/admin/scopes/read", Some(json!(["by position"]))).await.expect_error(400, "invalid");
    assert_eq!(message(array), "the request body must be a JSON object");

    let cookie = login.cookie();
    let host = world.node.address;
    let logout = |origins: &[&str], cookie: &str| {
        let mut request = Request::post("/api/auth/logout").header(COOKIE, cookie);
        for origin in origins {
            request = request.header("origin", *origin);
        }
        request.body(Full::default()).expect("a request")
    };
    let own = format!("http://{host}");
    let longer = format!("http://{host}.evil.example");
    for origins in [&["null"] as &[&str], &["http://evil.example"], &[&longer], &[&own, "http://evil.example"]] {
        world.send(logout(origins, &cookie)).await.expect_error(403, "foreign_origin");
    }
    let text = Request::put("/api/admin/scopes/read").header(CONTENT_TYPE, "text/plain").header(COOKIE, &cookie);
    let text = text.body(Full::from(r#"{"description":""}"#)).expect("a request");
    world.send(text).await.expect_error(415, "unsupported_media_type");
    let (name, value) = cookie.split_once('=').expect("a pair");
    let mut altered = value.to_owned().into_bytes();
    altered[60] = if altered[60] == b'A' { b'B' } else { b'A' };
    let altered = format!("{name}={}", String::from_utf8(altered).expect("ASCII"));
    world.send(logout(&[], &altered)).await.expect_error(401, "invalid_session");
    world.send(logout(&[], &format!("other={value}"))).await.expect_error(401, "no_session");
    world.send(logout(&[&own], &cookie)).await.expect(204);
    world.stop().await;
}

/// A connection from this address.
async fn connect_from(caller: [u8; 4], world: &TestNode) -> TcpStream {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind((caller, 0).into()).expect("all of 127/8 is ours");
    tokio::time::timeout(TEST_TIMEOUT, socket.connect(world.node.address))
        .await
        .expect("in time")
        .expect("it listens")
}

/// What the server answers on an open connection; nothing if it has closed it.
async fn send_raw(stream: &mut TcpStream, request: &str) -> Option<String> {
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut answer = [0; 1024];
    let read = tokio::time::timeout(TEST_TIMEOUT, stream.read(&mut answer)).await.expect("in time").ok()?;
    (read > 0).then(|| String::from_utf8_lossy(&answer[..read]).into_owned())
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires several loopback addresses")]
async fn one_client_cannot_occupy_all_connections() {
    const MAX_CONNECTIONS: usize = 8;
    const FLOODER_IP: [u8; 4] = [127, 0, 0, 9];
    const LIVENESS_REQUEST: &str = "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n";
    let limit = MAX_CONNECTIONS.to_string();
    let world = TestNode::start_in(
        init_node_dir(),
        &[("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_LIMITS__CONNECTIONS", &limit)],
    )
    .await;
    let is_answered = |answer: Option<String>| answer.is_some_and(|answer| answer.starts_with("HTTP/1.1 200"));

    let mut honest = connect_from([127, 0, 0, 1], &world).await;
    assert!(is_answered(send_raw(&mut honest, LIVENESS_REQUEST).await));
    // This client stalls in the middle of a request, so the server waits for a byte that never arrives.
    let head =
        format!("POST /token HTTP/1.1\r\nHost: a\r\nContent-Type: {FORM_CONTENT_TYPE}\r\nExpect: 100-continue\r\n");
    let dawdle = async || {
        let mut stream = connect_from(FLOODER_IP, &world).await;
        let goes_on = send_raw(&mut stream, &format!("{head}Content-Length: 1\r\n\r\n")).await;
        goes_on.filter(|answer| answer.starts_with("HTTP/1.1 100")).map(|_| stream)
    };
    let mut asking = dawdle().await.expect("there is room");
    let mut flood = Vec::new();
    for _ in 0..3 * MAX_CONNECTIONS {
        flood.push(connect_from(FLOODER_IP, &world).await);
    }
    flood[3 * MAX_CONNECTIONS - 1].write_all(b"GET /li").await.expect("it reads");

    let mut newcomer = connect_from([127, 0, 0, 2], &world).await;
    assert!(is_answered(send_raw(&mut newcomer, LIVENESS_REQUEST).await), "somebody made room");
    assert!(is_answered(send_raw(&mut honest, LIVENESS_REQUEST).await), "others held more");
    assert!(
        send_raw(&mut asking, "x").await.is_some_and(|answer| answer.starts_with("HTTP/1.1 4")),
        "it was being answered"
    );
    assert_eq!(send_raw(&mut flood[0], LIVENESS_REQUEST).await, None);
    drop(flood);

    // A caller that stalls all its requests gets only the connections that others leave free.
    let mut dawdlers = Vec::new();
    for _ in 0..2 * MAX_CONNECTIONS {
        dawdlers.push(dawdle().await);
    }
    assert_eq!(dawdlers.iter().flatten().count(), MAX_CONNECTIONS - 2);
    for stream in [&mut honest, &mut newcomer] {
        assert!(is_answered(send_raw(stream, LIVENESS_REQUEST).await), "they hold less");
    }
    drop(dawdlers);
    world.stop().await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires several loopback addresses")]
async fn proxy_header_is_trusted_only_from_a_load_balancer() {
    const BALANCER_IP: [u8; 4] = [127, 0, 0, 7];
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__BALANCERS", "127.0.0.7,10.0.0.0/8")];
    let world = TestNode::start_in(init_node_dir(), &environment).await;
    let guess = |user: u32| {
        let body = json!({ "username": format!("user{user}"), "password": "a wrong one" }).to_string();
        let head = "POST /api/auth/login HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length:";
        format!("{head} {}\r\n\r\n{body}", body.len())
    };
    let begin = async |by: [u8; 4], header: &[u8]| {
        let mut stream = connect_from(by, &world).await;
        stream.write_all(header).await.expect("it reads");
        stream
    };
    let status = |answer: Option<String>| answer.map(|answer| answer[9..12].to_owned());

    // The address in the PROXY header gets 50 guesses, whatever user names it tries.
    let mut guesser = begin(BALANCER_IP, b"PROXY TCP4 192.0.2.77 198.51.100.1 56324 443\r\n").await;
    let mut guesses = 0;
    while guesses < 100 && status(send_raw(&mut guesser, &guess(guesses)).await).as_deref() == Some("401") {
        guesses += 1;
    }
    // One more guess is allowed every 10 s, and a busy machine needs some seconds for all the guesses.
    assert!((50..60).contains(&guesses), "{guesses}");
    let same = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x4d\xc6\x33\x64\x01\0\x01\0\x02";
    assert_eq!(status(send_raw(&mut begin(BALANCER_IP, same).await, &guess(51)).await).as_deref(), Some("429"));
    let other = b"PROXY TCP6 2001:db8::1 2001:db8::2 56324 443\r\n";
    assert_eq!(status(send_raw(&mut begin(BALANCER_IP, other).await, &guess(52)).await).as_deref(), Some("401"));

    // A balancer that sends no PROXY header is not served, and the header is trusted from nobody else.
    assert_eq!(send_raw(&mut connect_from(BALANCER_IP, &world).await, &guess(53)).await, None);
    assert_eq!(status(send_raw(&mut begin([127, 0, 0, 8], other).await, &guess(54)).await).as_deref(), Some("400"));
    world.stop().await;
}

#[tokio::test]
async fn commands_reach_a_node_beside_a_balancer() {
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_HTTP__BALANCERS", "127.0.0.1")];
    let world = TestNode::spawn(init_node_dir(), &environment, Default::default()).await;
    let (config, address) = (path_in(world.dir.path(), "node/symbolon.toml"), world.node.address.to_string());
    let list = move || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["user", "list", "--config", &config]).envs(environment).env("SYMBOLON_HTTP__LISTEN", &address);
        command.output().expect("it runs")
    };
    let listed = tokio::task::spawn_blocking(move || {
        let knows_alice = |out: &std::process::Output| String::from_utf8_lossy(&out.stdout).contains("alice");
        // The node may not be ready at once.
        (0..100).map(|_| list()).any(|out| knows_alice(&out))
    });
    assert!(listed.await.expect("no panic"));
    world.stop().await;
}

#[tokio::test]
async fn stalled_write_times_out() {
    let limit = Duration::from_millis(100);
    let (ours, mut theirs) = tokio::io::duplex(8);
    let mut ours = WriteTimeout::new(ours, limit);
    ours.write_all(b"12345678").await.expect("there is room");
    let drained = async {
        let mut taken = [0; 8];
        for _ in 0..4 {
            tokio::time::sleep(limit / 2).await;
            theirs.read_exact(&mut taken).await.expect("it is there");
        }
    };
    let (written, ()) = tokio::join!(ours.write_all(&[0; 32]), drained);
    written.expect("slow is not stalled");
    let problem = ours.write_all(&[0; 32]).await.expect_err("nobody reads");
    assert_eq!(problem.kind(), std::io::ErrorKind::TimedOut);
}

#[tokio::test]
#[ignore = "waits for a fixed timeout; SLOW=1 runs it"]
async fn client_that_never_reads_is_disconnected() {
    let world = TestNode::start_plain().await;
    let mut stream = TcpStream::connect(world.node.address).await.expect("it listens");
    let questions = "GET /api/openapi.json HTTP/1.1\r\nHost: a\r\n\r\n".repeat(100);
    let ask_for_ever = async { while stream.write_all(questions.as_bytes()).await.is_ok() {} };
    tokio::time::timeout(TEST_TIMEOUT, ask_for_ever).await.expect("a connection that takes no answers is closed");
    world.stop().await;
}

#[tokio::test]
#[ignore = "waits for a fixed timeout; SLOW=1 runs it"]
async fn slow_client_is_disconnected() {
    let (plain, over_tls) = tokio::join!(TestNode::start_plain(), TestNode::start());
    let began = tokio::time::Instant::now();
    let half = format!(
        "POST /token HTTP/1.1\r\nHost: a\r\nContent-Type: {FORM_CONTENT_TYPE}\r\nContent-Length: 9\r\n\r\ngrant"
    );
    let hello = async {
        let mut stream = TcpStream::connect(over_tls.node.address).await.expect("it listens");
        stream.write_all(&[22, 3, 1, 2, 0, 1]).await.expect("it reads");
        tokio::time::timeout(TEST_TIMEOUT, stream.read(&mut [0; 64])).await.expect("in time").unwrap_or_default()
    };
    let body = async {
        let mut stream = TcpStream::connect(plain.node.address).await.expect("it listens");
        stream.write_all(half.as_bytes()).await.expect("it reads");
        let mut answer = vec![0; 64];
        tokio::time::timeout(TEST_TIMEOUT, stream.read(&mut answer)).await.expect("in time").expect("an answer");
        String::from_utf8_lossy(&answer).into_owned()
    };
    let (hello, body) = tokio::join!(hello, body);
    assert_eq!(hello, 0, "half a handshake ends in nothing");
    assert!(body.starts_with("HTTP/1.1 408"), "{body}");
    assert!(began.elapsed() > Duration::from_secs(5), "a slow line has time");
    tokio::join!(plain.stop(), over_tls.stop());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires /proc")]
async fn connections_wait_when_file_descriptors_run_out() {
    let dir = init_node_dir();
    let log = std::fs::File::create(dir.path().join("log")).expect("our directory");
    let config = path_in(dir.path(), "node/symbolon.toml");
    let serve = format!("ulimit -n 100; exec {} serve --config {config}", env!("CARGO_BIN_EXE_symbolon"));
    let address = free_address().to_string();
    let mut command = Command::new("sh");
    command.args(["-c", &serve]).env("SYMBOLON_HTTP__LISTEN", &address).env("SYMBOLON_HTTP__PLAIN", "true");
    let process = ChildGuard(command.stderr(log).stdout(Stdio::null()).spawn().expect("a shell"));
    let connect = async || {
        while TcpStream::connect(&address).await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        TcpStream::connect(&address).await.expect("it listens")
    };
    tokio::time::timeout(TEST_TIMEOUT, connect()).await.expect("it listens");
    let mut crowd = Vec::new();
    for _ in 0..150 {
        crowd.push(TcpStream::connect(&address).await.expect("the kernel takes it"));
    }
    tokio::time::sleep(Duration::from_millis(200)).await;
    let open = std::fs::read_dir(format!("/proc/{}/fd", process.0.id())).expect("our process").count();
    assert!(open < 80, "{open} descriptors");
    drop(crowd);
    let answered = async {
        let mut stream = TcpStream::connect(&address).await.expect("it listens");
        stream.write_all(b"GET /livez HTTP/1.0\r\n\r\n").await.expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("an answer");
        assert!(answer.starts_with("HTTP/1.0 200"), "{answer}");
    };
    tokio::time::timeout(TEST_TIMEOUT, answered).await.expect("the crowd has gone");
    let log = std::fs::read_to_string(dir.path().join("log")).expect("our file");
    assert!(log.contains("reduces limits.connections"), "{log}");
    assert!(!log.contains("cannot accept a"), "{log}");
}

#[test]
fn soft_file_limit_is_raised_and_a_hard_one_that_is_too_low_is_refused() {
    let dir = init_node_dir();
    let config = path_in(dir.path(), "node/symbolon.toml");
    for (limit, is_refused) in [("-Sn 70", false), ("-n 70", true)] {
        let check = format!("ulimit {limit}; exec {} config check --config {config}", env!("CARGO_BIN_EXE_symbolon"));
        let output = Command::new("sh").args(["-c", &check]).output().expect("a shell");
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(
            (!output.status.success(), error.contains("raise the hard limit")),
            (is_refused, is_refused),
            "{error}"
        );
    }
}

#[test]
fn non_unicode_variable_is_reported_only_if_it_is_ours() {
    let dir = init_node_dir();
    let check = |name: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
        command.args(["config", "check", "--config", &path_in(dir.path(), "node/symbolon.toml")]);
        let out = command.env(name, std::ffi::OsString::from_vec(vec![0xff])).output().expect("it runs");
        (out.status.code(), String::from_utf8_lossy(&out.stderr).into_owned())
    };
    assert_eq!(check("FOREIGN"), (Some(0), String::new()));
    assert_eq!(
        check("SYMBOLON_NODE__NAME"),
        (Some(2), "symbolon: SYMBOLON_NODE__NAME: the value is not valid UTF-8\n".to_owned())
    );
}

/// Pins a peer that does not know the node, and waits until the failed round is logged within its span.
async fn expect_gossip_span(caller: &RawHttpClient, cookie_line: &str, log: &std::path::Path) {
    let peer = TestNode::start_member().await;
    let mut seed = peer.get("/api/gossip/kem-info").await.expect(200).json();
    let fields = ["node_id", "kem_public_key_der", "gossip_signing_pub_key_der", "address"];
    seed.as_object_mut().expect("an object").retain(|name, _| fields.contains(&&**name));
    let span = format!("gossip{{peer={} round=", seed["node_id"].as_str().expect("an ID"));
    let pinned = caller.send_json("POST", "/api/admin/nodes/seed", cookie_line, Some(seed)).await;
    assert!(pinned.starts_with("HTTP/1.0 20"), "{pinned}");
    wait_until("a line has the span of the round", async || {
        std::fs::read_to_string(log).expect("our file").contains(&span)
    })
    .await;
}

/// Starts a node that writes its log to the file `log`, and waits until it is ready.
async fn start_with_log(dir: &tempfile::TempDir, level: &str) -> (ChildGuard, RawHttpClient) {
    let log = std::fs::File::create(dir.path().join("log")).expect("our directory");
    let address = free_address().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon"));
    command.args(["serve", "--config", &path_in(dir.path(), "node/symbolon.toml")]);
    command.env("SYMBOLON_HTTP__LISTEN", &address).env("SYMBOLON_HTTP__PLAIN", "true");
    command.env("SYMBOLON_LOG__LEVEL", level).stderr(log.try_clone().expect("a file")).stdout(log);
    let process = ChildGuard(command.spawn().expect("it runs"));
    let caller = RawHttpClient { address };
    wait_until("the node is ready", async || {
        caller.send_json("GET", "/readyz", "", None).await.starts_with("HTTP/1.0 200")
    })
    .await;
    (process, caller)
}

#[tokio::test]
async fn log_has_the_id_of_an_error_page_at_the_default_level() {
    let dir = init_node_dir();
    let (_process, caller) = start_with_log(&dir, "info").await;
    let id =
        between(&caller.send_json("GET", "/missing", "Accept: text/html\r\n", None).await, "x-request-id: ", "\r");
    let log = std::fs::read_to_string(dir.path().join("log")).expect("our file");
    assert!(between(&log, &format!("INFO request{{id={id}}}: "), "\n").contains("status=404"), "{log}");
}

#[tokio::test]
async fn log_contains_no_secret_at_any_level() {
    let dir = init_node_dir();
    let (process, caller) = start_with_log(&dir, "trace").await;
    let login = |password: &str| Some(json!({ "username": "alice", "password": password }));
    caller.send_json("POST", "/api/auth/login", "", login("wrong-password")).await;
    let signed = caller.send_json("POST", "/api/auth/login", "", login("alice123")).await;
    let cookie = between(&signed, "set-cookie: ", ";");
    let cookie_line = format!("Cookie: {cookie}\r\n");
    let key = "c2VjcmV0LXdyYXBwaW5nLWtleS1vZi0zMi1ieXRlcy4";
    let set = caller.send_json("PUT", "/api/admin/keys/cluster", &cookie_line, Some(json!({ "key": key }))).await;
    assert!(set.starts_with("HTTP/1.0 204"), "{set}");
    let profile = json!({ "client_name": "c", "token_endpoint_auth_method": "client_secret_post" });
    let created = caller.send_json("POST", "/api/admin/clients", &cookie_line, Some(profile)).await;
    let secret = between(&created, r#""client_secret":""#, "\"");
    let id = between(&created, r#""client_id":""#, "\"");
    let form = format!("client_id={id}&client_secret={secret}&grant_type=client_credentials");
    let token = between(&caller.form("/token", &form).await, r#""access_token":""#, "\"");
    caller.form("/token", &format!("{form}&grant_type=again")).await;
    caller.form("/revoke", &format!("client_id={id}&client_secret={secret}&token={token}")).await;
    let audit_log = caller.send_json("GET", "/api/admin/audit", &cookie_line, None).await;
    expect_gossip_span(&caller, &cookie_line, &dir.path().join("log")).await;
    caller.send_json("POST", "/api/auth/logout", &cookie_line, None).await;
    let headers = format!("Accept: text/html\r\nX-Request-Id: {secret}\r\n");
    let error_page = caller.send_json("GET", &format!("/{secret}?code={secret}"), &headers, None).await;
    caller.send_json("GET", "/authorize", &headers, None).await;
    drop(process);

    let log = std::fs::read_to_string(dir.path().join("log")).expect("our file");
    assert!(log.contains("changed actor=user alice"), "it tells what happened: {log}");
    let value = cookie.split_once('=').expect("a pair").1;
    for secret in ["alice123", "wrong-password", "argon2", key, value, &*secret, &*token] {
        assert!(!log.contains(secret), "{secret} stands in the log: {log}");
    }
    let [change_id, error_id] = [&created, &error_page].map(|response| between(response, "x-request-id: ", "\r"));
    assert_ne!(change_id, error_id);
    assert!(log.contains("request failed route=SignIn status=400"), "{log}");
    assert!(audit_log.contains(&format!(r#""request_id":"{change_id}""#)), "{audit_log}");
    assert!(error_page.contains(&format!("<code>{error_id}</code>")), "{error_page}");
    for (id, field) in [(change_id, "create_client"), (error_id, "status=404")] {
        assert!(between(&log, &format!("INFO request{{id={id}}}"), "\n").contains(field), "{log}");
    }
}

struct RawHttpClient {
    address: String,
}

impl RawHttpClient {
    async fn send_json(&self, method: &str, path: &str, headers: &str, body: Option<Value>) -> String {
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        self.send(method, path, &format!("{headers}Content-Type: application/json\r\n"), &body).await
    }

    async fn form(&self, path: &str, form: &str) -> String {
        self.send("POST", path, &format!("Content-Type: {FORM_CONTENT_TYPE}\r\n"), form).await
    }

    /// The whole answer, or nothing while nobody listens.
    async fn send(&self, method: &str, path: &str, headers: &str, body: &str) -> String {
        let Ok(mut stream) = TcpStream::connect(&self.address).await else { return String::new() };
        let length = body.len();
        let text = format!("{method} {path} HTTP/1.0\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
        stream.write_all(text.as_bytes()).await.expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("text");
        answer
    }
}

fn between(text: &str, before: &str, after: &str) -> String {
    let rest = text.split_once(before).unwrap_or_else(|| panic!("{before} in {text}")).1;
    rest.split_once(after).expect("an end").0.to_owned()
}

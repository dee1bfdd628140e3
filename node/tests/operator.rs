//! Local operator access and the audit log: who may administer a node, and what is recorded.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use serde_json::{Value, json};
use symbolon_core::login::operator::{Request, sign};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock;

use crate::common::wait::wait_for;
use crate::common::{TestNode, path_in, symbolon};

#[tokio::test]
async fn the_identity_file_is_enough_to_administer_a_node() {
    let world = TestNode::start_plain().await;
    let crypto = symbolon_server::crypto::provider::production();
    let keys =
        symbolon_server::crypto::identity::load(&world.settings.identity_file, None, &crypto).expect("init made it");
    let target = "/api/admin/scopes/read";
    let signed = |body: &str| {
        let request = Request { node: keys.node().0, method: "PUT", target, body: body.as_bytes() };
        let now = SystemClock::default().now().wall;
        sign(&request, keys.signer(), now, *crypto.bytes::<16>())
    };
    let put = async |proof: &str, body: &str| {
        let request =
            hyper::Request::put(target).header("authorization", proof).header("content-type", "application/json");
        world.send(request.body(body.to_owned().into()).expect("a request")).await
    };
    let proof = signed("{}");
    put(&proof, "{}").await.expect(200);
    put(&proof, "{}").await.expect_error(401, "replayed");
    put(&signed("{}"), r#"{"description":"another"}"#).await.expect_error(401, "not_the_operator");
    put("Symbolon-Operator AAAA", "{}").await.expect_error(401, "not_the_operator");
    put("Basic YTpi", "{}").await.expect_error(401, "no_session");

    world.login("bob", "alice123").await.expect(200);
    world.json("GET", "/api/admin/audit", None).await.expect_error(403, "not_an_admin");
    world.login("alice", "alice123").await.expect(200);
    let founding = Some(json!({ "statement": "" }));
    world.json("POST", "/api/admin/members/found", founding).await.expect_error(403, "not_the_operator");
    let lines = world.admin_get("audit").await["lines"].clone();
    let has = |actor: &str, action: &str, refused: bool| {
        let is = |line: &Value| {
            line["actor"] == actor && line["action"] == action && line["refused"].is_string() == refused
        };
        lines.as_array().expect("lines").iter().any(is)
    };
    assert!(has("operator", "put", false) && has("user bob", "administer", true), "{lines}");
    assert!(has("anonymous at 127.0.0.1", "login", false), "{lines}");
}

#[tokio::test]
async fn audit_log_names_sessions_but_omits_passwords_entered_as_names() {
    let world = TestNode::start_plain().await;
    for typed in ["Corr3ct horse", "corr3ct HORSE ", "another"] {
        world.login(typed, "alice").await.expect_error(401, "bad_credentials");
    }
    world.login(" ALICE", "wrong").await.expect_error(401, "bad_credentials");
    world.login("alice", "alice123").await.expect(200);
    // The audit lines of log-ins are written in the background, so they may come a moment later.
    let lines = wait_for("a log-in is audited with its session", async || {
        let lines = world.admin_get("audit").await["lines"].clone();
        lines.as_array().expect("lines").iter().any(|line| line["session"].is_string()).then_some(lines)
    })
    .await;
    let all = lines.to_string().to_lowercase();
    assert!(!all.contains("horse") && !all.contains("another"), "{all}");
    let refused = lines.as_array().expect("lines").iter().filter(|line| line["refused"].is_string());
    let named: Vec<&str> = refused.filter_map(|line| line["subject"].as_str()).collect();
    let [known, other, again, first] = named[..] else { panic!("{named:?}") };
    assert_eq!((known, first), ("alice", again), "{named:?}");
    assert!(first.starts_with("nobody #") && first != other, "{named:?}");

    let opened = lines.as_array().expect("lines").iter().find_map(|line| line["session"].as_str());
    let path = format!("/api/admin/sessions/{}", opened.expect("a log-in has its session"));
    world.json("DELETE", &path, None).await.expect(204);
    world.json("GET", "/api/auth/session", None).await.expect_error(401, "invalid_session");
    world.stop().await;
}

/// The test acts as a node, and first answers as one that does not have its own record yet.
#[test]
#[allow(clippy::disallowed_methods, reason = "a command of its own process is answered meanwhile")]
fn a_command_waits_for_a_node_that_has_only_just_begun() {
    let (dir, listener) =
        (tempfile::tempdir().expect("a directory"), TcpListener::bind("127.0.0.1:0").expect("a port"));
    let (home, listen) = (path_in(dir.path(), "node"), listener.local_addr().expect("it is bound").to_string());
    assert!(symbolon(&["init", &home, "--listen", &listen]).status.success());
    let config = format!("{home}/symbolon.toml");
    let text = std::fs::read_to_string(&config).expect("init made it");
    std::fs::write(&config, text.replace("[http]\n", "[http]\nplain = true\n")).expect("ours");
    let begun =
        r#"{"error":"unavailable","message":"try again","reason":{"id":"node_starting_try_again","args":{}}}"#;
    let answers = [("503 Service Unavailable", begun), ("201 Created", r#"{"invitation":"a string"}"#)];
    let node = std::thread::spawn(move || {
        let mut answers = answers.into_iter().peekable();
        while answers.peek().is_some() {
            let (mut stream, _) = listener.accept().expect("a command");
            let mut lines = BufReader::new(stream.try_clone().expect("a socket")).lines().map_while(Result::ok);
            let is_invitation = lines.next().expect("a request line").starts_with("POST ");
            lines.find(|line| line.is_empty()).expect("the end of the head");

            // The other requests only collect warnings.
            let (status, body) = answers.next_if(|_| is_invitation).unwrap_or(("200 OK", "{}"));
            let length = body.len();
            let head = format!(
                "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
            );
            stream.write_all((head + body).as_bytes()).expect("it listens");
        }
    });
    let invited = symbolon(&["--config", &config, "node", "invite"]);
    assert_eq!(String::from_utf8_lossy(&invited.stdout), "a string\n", "{invited:?}");
    node.join().expect("all requests were received");
}

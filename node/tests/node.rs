//! One node from end to end: over TLS, on its real disk, started and stopped.

use std::time::Duration;

use rustls_pki_types::pem::PemObject;
use serde_json::json;
use symbolon_core::request::Work;

use crate::common::wait::wait_until;
use crate::common::{TEST_TIMEOUT, TestNode, WriteGate, init_node_dir, path_in, symbolon};

#[tokio::test]
async fn single_node_serves_over_tls_and_persists_its_state() {
    let world = TestNode::start().await;
    let login = world.login("alice", "alice123").await.expect(200);
    assert!(login.header("set-cookie").starts_with("__Host-symbolon_session="), "{login:?}");
    assert!(login.header("set-cookie").contains("; Secure; Path=/;"), "{login:?}");

    let (id, secret) = world.create_client("client_secret_post").await;
    let auth = format!("client_id={id}&client_secret={secret}");
    let token =
        world.post_form("/token", None, &format!("{auth}&grant_type=client_credentials")).await.expect(200).json();
    let token = token["access_token"].as_str().expect("a token").to_owned();
    let question = format!("{auth}&token={token}");
    let introspected = world.post_form("/introspect", None, &question).await.expect(200).json();
    assert_eq!((&introspected["active"], &introspected["client_id"]), (&json!(true), &json!(id)));
    world.post_form("/revoke", None, &question).await.expect(200);
    assert_eq!(world.post_form("/introspect", None, &question).await.expect(200).json(), json!({ "active": false }));

    let page = world.admin_get("clients?limit=5").await;
    assert_eq!(page["clients"][0]["client_id"], json!(id));
    let renamed = json!({ "client_name": "renamed", "token_endpoint_auth_method": "client_secret_post" });
    let path = format!("/api/admin/clients/{id}");
    world.json("PUT", &path, Some(renamed)).await.expect(200);
    assert_eq!(world.json("GET", &path, None).await.expect(200).json()["client_name"], "renamed");
    world.json("PUT", "/api/admin/scopes/read", Some(json!({ "description": "to read" }))).await.expect(200);

    let dir = world.stop().await;
    let world = TestNode::start_in(dir, &[]).await;
    assert_eq!(
        world.post_form("/introspect", None, &question).await.expect(200).json(),
        json!({ "active": false }),
        "a revocation outlives the process"
    );
    world.login("alice", "alice123").await.expect(200);
    let scopes = world.admin_get("scopes").await;
    assert_eq!(scopes, json!({ "scopes": [{ "id": "read", "description": "to read" }] }));
    world.json("DELETE", &path, None).await.expect(204);
    world.json("GET", &path, None).await.expect_error(404, "not_found");
    world
        .post_form("/token", None, &format!("{auth}&grant_type=client_credentials"))
        .await
        .expect_error(401, "invalid_client");

    world.json("POST", "/api/auth/logout", None).await.expect(204);
    world.json("GET", "/api/auth/session", None).await.expect(401);
    world.stop().await;
}

#[tokio::test]
async fn a_blocked_disk_stops_writes_and_nothing_else() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, secret) = world.create_client("client_secret_post").await;
    let auth = format!("client_id={id}&client_secret={secret}");
    let grant = format!("{auth}&grant_type=client_credentials");

    world.gate.block_writes();
    let mut write = Box::pin(world.json("PUT", "/api/admin/scopes/late", Some(json!({ "description": "" }))));
    tokio::time::timeout(Duration::from_millis(300), &mut write)
        .await
        .expect_err("nothing is answered before it is durable");

    let began = tokio::time::Instant::now();
    for _ in 0..50 {
        let token = world.post_form("/token", None, &grant).await.expect(200).json();
        let question = format!("{auth}&token={}", token["access_token"].as_str().expect("a token"));
        assert_eq!(world.post_form("/introspect", None, &question).await.expect(200).json()["active"], true);
    }
    assert!(began.elapsed() < Duration::from_secs(10), "{:?}", began.elapsed());
    let scopes = world.admin_get("scopes").await;
    assert_eq!(scopes, json!({ "scopes": [] }), "what is not durable is not shown");

    world.gate.release_writes();
    tokio::time::timeout(TEST_TIMEOUT, write).await.expect("the disk is back").expect(200);
    world.stop().await;
}

#[tokio::test]
async fn disk_failure_is_reported_and_the_replica_restarts() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let scope = || Some(json!({ "description": "" }));
    world.json("PUT", "/api/admin/scopes/before", scope()).await.expect(200);
    world.gate.block_writes();
    let mut lost = Box::pin(world.json("PUT", "/api/admin/scopes/lost", scope()));
    tokio::time::timeout(Duration::from_millis(300), &mut lost).await.expect_err("it is not durable");
    world.gate.report_disk_failure();
    lost.await.expect_error(503, "unavailable");
    assert_eq!(world.get("/readyz").await.expect(503).json()["ready"], false);
    world.gate.discard_writes();

    wait_until("the node has restarted", async || {
        world.json("PUT", "/api/admin/scopes/after", scope()).await.status == 200
    })
    .await;
    let scopes = world.admin_get("scopes").await;
    let names: Vec<_> =
        scopes["scopes"].as_array().expect("a list").iter().map(|scope| scope["id"].clone()).collect();
    assert_eq!(names, ["after", "before"], "what was refused is not there");
    world.stop().await;
}

#[tokio::test]
async fn while_the_disk_stays_broken_readers_see_what_was_durable() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, secret) = world.create_client("client_secret_post").await;
    let auth = format!("client_id={id}&client_secret={secret}");
    let token =
        world.post_form("/token", None, &format!("{auth}&grant_type=client_credentials")).await.expect(200).json();
    let question = format!("{auth}&token={}", token["access_token"].as_str().expect("a token"));
    let keys = world.get("/jwks").await.expect(200).json();
    assert_eq!(keys["keys"].as_array().map(Vec::len), Some(1));

    world.gate.block_writes();
    world.gate.report_disk_failure();
    wait_until("the next incarnation asks for its first write", async || world.gate.blocked_writes() > 0).await;
    let ready = world.get("/readyz").await.expect(503).json();
    assert!(ready["reasons"].to_string().contains("store_failed"), "{ready}");
    assert_eq!(world.get("/jwks").await.expect(200).json(), keys);
    assert_eq!(world.post_form("/introspect", None, &question).await.expect(200).json()["active"], true);
    world.json("GET", "/api/admin/clients", None).await.expect(200);
    let change = Some(json!({ "description": "" }));
    let refused = tokio::time::timeout(TEST_TIMEOUT / 6, world.json("PUT", "/api/admin/scopes/late", change)).await;
    refused.expect("whoever asks is told at once").expect_error(503, "unavailable");
    world.gate.release_writes();
    world.wait_until_ready().await;
    let scopes = world.admin_get("scopes").await;
    assert_eq!(scopes, json!({ "scopes": [] }), "nothing is done that somebody was told is not");
    world.stop().await;
}

/// A full disk keeps the replica from booting, perhaps for hours.
#[tokio::test]
async fn requests_do_not_wait_for_the_replica_while_the_disk_is_full() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let database = rusqlite::Connection::open(world.settings.data_dir.join("symbolon.db")).expect("a database");
    let tables = "SELECT group_concat(name) FROM sqlite_schema WHERE type = 'table'";
    let tables: String = database.query_row(tables, [], |row| row.get(0)).expect("it has tables");
    let on_each = |make: &dyn Fn(&str) -> String| {
        let all: String = tables.split(',').map(make).collect();
        database.execute_batch(&format!("BEGIN IMMEDIATE; {all} COMMIT;")).expect("triggers");
    };
    on_each(&|table| {
        format!(
            "CREATE TRIGGER full_{table} BEFORE INSERT ON {table} BEGIN SELECT RAISE(ABORT, 'disk is full'); END;"
        )
    });
    let change = || world.json("PUT", "/api/admin/scopes/late", Some(json!({ "description": "" })));
    change().await.expect_error(503, "unavailable");
    let no_replica = async { while world.get("/readyz").await.status != 503 {} };
    tokio::time::timeout(TEST_TIMEOUT, no_replica).await.expect("the node is not ready");
    for _ in 0..3 {
        let asked = async {
            world.get("/api/gossip/stats").await.expect(503);
            change().await.expect_error(503, "unavailable");
        };
        tokio::time::timeout(TEST_TIMEOUT / 6, asked).await.expect("they are answered at once");
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
    on_each(&|table| format!("DROP TRIGGER full_{table};"));
    world.wait_until_ready().await;
    change().await.expect(200);
    world.stop().await;
}

#[tokio::test]
async fn before_its_first_write_a_single_node_validates_but_does_not_issue() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let (id, secret) = world.create_client("client_secret_post").await;
    let auth = format!("client_id={id}&client_secret={secret}");
    let token =
        world.post_form("/token", None, &format!("{auth}&grant_type=client_credentials")).await.expect(200).json();
    let question = format!("{auth}&token={}", token["access_token"].as_str().expect("a token"));
    let dir = world.stop().await;

    let gate = WriteGate::default();
    gate.block_writes();
    let world = TestNode::spawn(dir, &[("SYMBOLON_HTTP__PLAIN", "true")], gate).await;
    assert_eq!(world.get("/jwks").await.expect(200).json()["keys"].as_array().map(Vec::len), Some(1));
    assert_eq!(world.post_form("/introspect", None, &question).await.expect(200).json()["active"], true);
    let issuance = format!("{auth}&grant_type=client_credentials");
    let refusal = world.post_form("/token", None, &issuance).await.expect_error(503, "temporarily_unavailable");
    assert_eq!(refusal.header("cache-control"), "no-store");
    world.get("/livez").await.expect(200);
    world.get("/readyz").await.expect(503);
    world.gate.release_writes();
    world.wait_until_ready().await;
    assert_eq!(world.post_form("/introspect", None, &question).await.expect(200).json()["active"], true);
    assert_eq!(world.get("/jwks").await.expect(200).json()["keys"].as_array().map(Vec::len), Some(1));
    world.stop().await;
}

#[tokio::test]
async fn stopping_node_completes_requests_in_flight() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    world.gate.block_writes();
    let mut write = Box::pin(world.json("PUT", "/api/admin/scopes/last", Some(json!({ "description": "" }))));
    tokio::time::timeout(Duration::from_millis(300), &mut write).await.expect_err("it is not durable");
    world.node.stop();
    tokio::time::sleep(Duration::from_millis(100)).await;
    tokio::net::TcpStream::connect(world.node.address).await.expect_err("nobody new is let in");
    world.gate.release_writes();
    write.await.expect(200);
    world.stop().await;
}

#[tokio::test]
async fn the_key_exchange_is_the_hybrid_one() {
    let world = TestNode::start().await;
    let trust = symbolon_server::pki::tls::node_client_config(Some(&world.ca_path())).expect("the CA of init");
    let stream = tokio::net::TcpStream::connect(world.node.address).await.expect("it listens");
    let name = rustls_pki_types::ServerName::try_from("localhost").expect("a name");
    let stream = tokio_rustls::TlsConnector::from(trust).connect(name, stream).await.expect("a handshake");
    let (_, session) = stream.get_ref();
    assert_eq!(session.protocol_version(), Some(rustls::ProtocolVersion::TLSv1_3));
    let group = session.negotiated_key_exchange_group().expect("a full handshake").name();
    assert_eq!(group, rustls::NamedGroup::X25519MLKEM768);
    drop(stream);
    world.stop().await;
}

#[tokio::test]
async fn https_accepts_tls12_except_from_peers() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    // The former option must not stop a node, and a listed proxy chooses its own protocol.
    for (option, is_peer_refused) in
        [(("SYMBOLON_TLS__ALLOW_TLS12", "false"), true), (("SYMBOLON_HTTP__PROXIES", "127.0.0.1"), false)]
    {
        let world = TestNode::start_in(init_node_dir(), &[option]).await;
        world.wait_until_ready().await;
        let send = async |version: &'static rustls::SupportedProtocolVersion, request: &str| {
            let mut roots = rustls::RootCertStore::empty();
            roots.add(rustls_pki_types::CertificateDer::from_pem_file(world.ca_path()).unwrap()).unwrap();
            let config = rustls::ClientConfig::builder_with_provider(symbolon_server::pki::tls::provider());
            let config = config.with_protocol_versions(&[version]).unwrap().with_root_certificates(roots);
            let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(config.with_no_client_auth()));
            let stream = tokio::net::TcpStream::connect(world.node.address).await.unwrap();
            let mut stream = connector.connect("localhost".try_into().unwrap(), stream).await.unwrap();

            let head = format!("{request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
            stream.write_all(head.as_bytes()).await.unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).await.unwrap();
            response
        };

        for public in ["GET /.well-known/openid-configuration", "GET /api/gossip/stats"] {
            assert!(send(&rustls::version::TLS12, public).await.starts_with("HTTP/1.1 200"), "{public}");
        }
        let is_refused = |response: String| response.starts_with("HTTP/1.1 403") && response.contains("TLS 1.3");
        for peer in ["POST /api/gossip/sync", "POST /api/gossip/join", "GET /api/gossip/wrapping-key"] {
            assert_eq!(is_refused(send(&rustls::version::TLS12, peer).await), is_peer_refused, "{peer}");
            assert!(!is_refused(send(&rustls::version::TLS13, peer).await), "{peer}");
        }
        world.stop().await;
    }
}

#[test]
fn tls12_suites_are_forward_secret_and_authenticated() {
    let provider = symbolon_server::pki::tls::provider();
    let suites = provider.cipher_suites.iter().filter(|it| it.version() == &rustls::version::TLS12);
    let names = Vec::from_iter(suites.map(|it| format!("{:?}", it.suite())));
    let is_safe = |name: &String| name.contains("_ECDHE_") && (name.contains("_GCM_") || name.contains("_POLY1305_"));
    assert!(!names.is_empty() && names.iter().all(is_safe), "{names:?}");
}

#[tokio::test]
async fn password_hashes_are_bounded() {
    let mut pool = None;
    let world =
        TestNode::spawn_with(init_node_dir(), &[("SYMBOLON_HTTP__PLAIN", "true")], WriteGate::default(), |ports| {
            pool = Some(ports.blocking_pool.clone())
        })
        .await;
    world.wait_until_ready().await;
    let pool = pool.expect("the node has a pool");
    // A job occupies its place from its creation, and does not run until it is polled.
    let create_job = |_| pool.work(Work::HashPassword { password: String::new().into() });
    let mut queued = Vec::from_iter((0..257).map(create_job));
    assert_eq!(world.login("alice", "alice123").await.expect(503).header("retry-after"), "1");
    queued.truncate(256);
    world.login("alice", "alice123").await.expect(200);
    world.stop().await;
}

#[tokio::test]
async fn simultaneous_sign_ins_wait_for_the_rate_limit_and_only_wrong_ones_count() {
    let world = TestNode::start_plain().await;
    for (password, expected) in [("alice123", [14, 0, 0]), ("wrong", [0, 10, 4])] {
        let responses = join_all((0..14).map(|_| world.login("alice", password)).collect()).await;
        let count = |status| responses.iter().filter(|response| response.status == status).count();
        assert_eq!([200, 401, 429].map(count), expected);
    }
    world.stop().await;
}

/// Runs these futures concurrently.
async fn join_all<T>(futures: Vec<impl Future<Output = T>>) -> Vec<T> {
    let mut futures: Vec<_> = futures.into_iter().map(|future| (Box::pin(future), None)).collect();
    std::future::poll_fn(|context| {
        for (future, done) in &mut futures {
            if done.is_none()
                && let std::task::Poll::Ready(value) = future.as_mut().poll(context)
            {
                *done = Some(value);
            }
        }
        if futures.iter().all(|(_, done)| done.is_some()) {
            std::task::Poll::Ready(())
        } else {
            std::task::Poll::Pending
        }
    })
    .await;
    futures.into_iter().filter_map(|(_, done)| done).collect()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "requires /proc")]
fn a_port_in_use_names_who_has_it_and_what_to_change() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = taken.local_addr().expect("an address").to_string();
    let dir = tempfile::tempdir().expect("a directory");
    let node = path_in(dir.path(), "n");
    assert!(symbolon(&["init", &node, "--listen", &address]).status.success());
    let served = symbolon(&["serve", "--config", &format!("{node}/symbolon.toml")]);
    let error = String::from_utf8_lossy(&served.stderr).into_owned();
    assert_eq!(served.status.code(), Some(1), "{error}");
    assert!(error.starts_with(&format!("symbolon: {address} is already in use by ")), "{error}");
    assert!(error.contains(&format!("(pid {})", std::process::id())), "{error}");
    assert!(error.trim_end().ends_with("; set http.listen to a different address"), "{error}");
}

#[test]
fn cli_reports_errors_with_matching_exit_codes() {
    let dir = init_node_dir();
    let node = path_in(dir.path(), "node");
    let config = format!("{node}/symbolon.toml");
    let run = |arguments: &[&str]| {
        let out = symbolon(arguments);
        (out.status.code(), String::from_utf8_lossy(&out.stderr).into_owned())
    };
    assert_eq!(run(&["config", "check", "--config", &config]).0, Some(0));
    assert_eq!(run(&["init", &node]).0, Some(2));
    assert_eq!(run(&["frobnicate"]).0, Some(2));
    let (code, error) = run(&["serve", "--config", &path_in(dir.path(), "none.toml")]);
    assert!(code == Some(2) && error.contains("none.toml: cannot be read:"), "{error}");

    let identity = format!("{node}/identity.key");
    let whole = std::fs::read_to_string(&identity).expect("init made it");
    let mut damaged = whole.clone().into_bytes();
    damaged[60] = if damaged[60] == b'A' { b'B' } else { b'A' };
    std::fs::write(&identity, &damaged).expect("our file");
    let (code, error) = run(&["serve", "--config", &config]);
    assert!(code == Some(1) && error.contains("identity.key is damaged"), "{error}");
    assert_eq!(std::fs::read(&identity).expect("it is there"), damaged, "it is never replaced");
    std::fs::write(&identity, whole).expect("our file");
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o644);
    std::fs::set_permissions(&identity, mode).expect("our file");
    let (code, error) = run(&["config", "check", "--config", &config]);
    assert!(code == Some(2) && error.contains("has mode 644 but contains private keys"), "{error}");
}

#[test]
fn a_second_node_takes_ca_and_users_of_the_first() {
    let dir = init_node_dir();
    let (first, second) = (path_in(dir.path(), "node"), path_in(dir.path(), "second"));
    assert!(symbolon(&["init", &second, "--like", &first, "--name", "n2"]).status.success());
    let read = |of: &str| std::fs::read_to_string(of).expect("init made it");
    assert_eq!(read(&format!("{first}/tls/ca.pem")), read(&format!("{second}/tls/ca.pem")));
    assert_eq!(read(&format!("{first}/users.toml")), read(&format!("{second}/users.toml")));
    assert_ne!(read(&format!("{first}/identity.key")), read(&format!("{second}/identity.key")));
}

/// Damages the database of a stopped node; it starts empty and unconfirmed, and the damaged file is kept.
async fn assert_starts_empty_after(damage: impl FnOnce(&std::path::Path)) {
    let plain = [("SYMBOLON_HTTP__PLAIN", "true")];
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    for scope in 0..100 {
        let path = format!("/api/admin/scopes/read.{scope}");
        world.json("PUT", &path, Some(json!({ "description": "x".repeat(200) }))).await.expect(200);
    }
    let database = world.settings.database_file();
    let dir = world.stop().await;
    damage(&database);

    let settings = crate::common::settings(dir.path(), &plain);
    let ports = symbolon_server::runtime::node::production_ports(&settings).expect("ports");
    let node = symbolon_server::runtime::node::Node::start(&settings, ports).await.expect("it starts");
    node.handle.gossip_stats().await.expect("the replica runs");
    assert!(node.handle.not_ready_reasons().iter().any(|(name, _)| *name == "unconfirmed"));
    let view = node.handle.view().clone();
    assert_eq!(view.all::<symbolon_core::state::Scope>("").count(), 0, "nothing of the damaged data is believed");
    assert!(view.user("alice").is_none(), "the users file is not imported again");
    let files = std::fs::read_dir(&settings.data_dir).expect("our directory");
    let names: Vec<_> = files.map(|file| file.expect("a file").file_name().into_string().expect("text")).collect();
    assert!(names.iter().any(|name| name.starts_with("symbolon.db.unsound-")), "{names:?}");
    node.stop();
    node.wait_until_stopped().await.expect("it stops");
}

#[tokio::test]
async fn a_row_that_cannot_be_read_is_moved_aside_with_all_others() {
    assert_starts_empty_after(|database| {
        let connection = rusqlite::Connection::open(database).expect("a database");
        let half = "UPDATE cells SET value = substr(value, 1, length(value) / 2) \
                    WHERE key = (SELECT key FROM cells LIMIT 1)";
        assert_eq!(connection.execute(half, []).expect("a table of cells"), 1);
    })
    .await;
}

#[tokio::test]
async fn a_database_with_a_hole_is_moved_aside() {
    assert_starts_empty_after(|database| {
        // A reader that outlives the node's own connection leaves the pages in the log.
        rusqlite::Connection::open(database)
            .and_then(|it| it.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)"))
            .unwrap();
        let file = std::fs::OpenOptions::new().write(true).open(database).expect("our file");
        let end = file.metadata().expect("our file").len();
        assert!(end > 8 * 4096);
        for page in (4096..end).step_by(4096) {
            std::os::unix::fs::FileExt::write_all_at(&file, &[0xa5; 2048], page).expect("our file");
        }
    })
    .await;
}

//! The LDAP server over real connections, with an independent client.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ldap3::adapters::PagedResults;
use ldap3::controls::RawControl;
use ldap3::exop::{WhoAmI, WhoAmIResp};
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, Scope, SearchEntry, SearchOptions, SearchResult};
use rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use serde_json::{Value, json};
use symbolon_core::apps::ldap::{START_TLS, WHO_AM_I};
use symbolon_core::config::{MAX_LDAP_FILTER_DEPTH, MAX_LDAP_FILTER_TERMS, MAX_LDAP_MESSAGE_BYTES};
use symbolon_server::ldap::request::message_len;
use symbolon_server::pki::tls;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::common::wait::wait_until;
use crate::common::{TEST_TIMEOUT, TestNode, free_address, init_node_dir};

const BASE: &str = "dc=mail,dc=symbolon";
const SERVICE: &str = "cn=service,dc=mail,dc=symbolon";
const PEOPLE: &str = "ou=people,dc=mail,dc=symbolon";
const BOB: &str = "uid=bob,ou=people,dc=mail,dc=symbolon";
const EVA: &str = "uid=eva,ou=people,dc=mail,dc=symbolon";
const STAFF: &str = "cn=staff,ou=groups,dc=mail,dc=symbolon";
const MATCH_ALL: &str = "(objectClass=*)";

/// A node with the LDAP app `mail` for the group staff, which has bob and eva but not alice.
struct Server {
    world: TestNode,
    secret: String,
}

impl Server {
    async fn start(more: &[(&str, &str)]) -> Server {
        let [ldaps, starttls] = [(); 2].map(|()| free_address().to_string());
        let ports = [("SYMBOLON_LDAP__LISTEN", &*ldaps), ("SYMBOLON_LDAP__STARTTLS_LISTEN", &*starttls)];
        let world = TestNode::start_in(init_node_dir(), &[&ports[..], more].concat()).await;
        world.login("alice", "alice123").await.expect(200);
        let app = json!({ "client_id": "mail", "client_name": "Mail", "ldap": true, "for": ["staff"] });
        let created = world.json("POST", "/api/admin/clients", Some(app)).await.expect(201).json();
        let mut eva = json!({ "username": "eva", "name": "Eva Novák", "family_name": "Novák", "groups": ["staff"] });
        (eva["email"], eva["email_verified"]) = (json!("eva@example.org"), json!(true));
        world.json("POST", "/api/admin/users", Some(eva)).await.expect(201);
        Server { secret: created["client_secret"].as_str().expect("a secret").to_owned(), world }
    }

    async fn open(&self, url: &str, settings: LdapConnSettings) -> Option<Ldap> {
        let (connection, ldap) = LdapConnAsync::with_settings(settings, url).await.ok()?;
        tokio::spawn(connection.drive());
        Some(ldap)
    }

    fn tls_settings(&self, version: &'static SupportedProtocolVersion) -> LdapConnSettings {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(self.world.ca_path()).expect("the CA")).expect("a certificate");
        let builder = ClientConfig::builder_with_provider(tls::provider()).with_protocol_versions(&[version]);
        let config = builder.expect("a version").with_root_certificates(roots).with_no_client_auth();
        LdapConnSettings::new().set_config(Arc::new(config))
    }

    async fn connect(&self) -> Ldap {
        self.open(&self.world.settings.ldap.url, self.tls_settings(&rustls::version::TLS13))
            .await
            .expect("a connection")
    }

    async fn bind_as_service(&self) -> Ldap {
        let mut ldap = self.connect().await;
        assert_eq!(bind(&mut ldap, SERVICE, &self.secret).await, 0);
        ldap
    }

    fn starttls_address(&self) -> String {
        self.world.settings.ldap.starttls_listen.expect("it is configured").to_string()
    }

    /// Sends bytes without TLS, and returns all that arrives until the server closes the connection.
    async fn exchange(&self, bytes: &[u8]) -> Vec<u8> {
        let mut stream = TcpStream::connect(self.starttls_address()).await.expect("it listens");
        stream.write_all(bytes).await.expect("it reads");
        let mut received = Vec::new();
        tokio::time::timeout(TEST_TIMEOUT, stream.read_to_end(&mut received)).await.expect("it closes").ok();
        received
    }
}

async fn bind(ldap: &mut Ldap, dn: &str, password: &str) -> u32 {
    ldap.simple_bind(dn, password).await.expect("a response").rc
}

/// The result code, and the value of the first component of each DN.
async fn find(ldap: &mut Ldap, base: &str, scope: Scope, filter: &str) -> (u32, String) {
    let SearchResult(entries, result) = ldap.search(base, scope, filter, ["1.1"]).await.expect("a response");
    let dns = entries.into_iter().map(|entry| SearchEntry::construct(entry).dn);
    let names: Vec<String> = dns.map(|dn| dn.split([',', '=']).nth(1).unwrap_or_default().to_owned()).collect();
    (result.rc, names.join(" "))
}

async fn read(ldap: &mut Ldap, dn: &str, attributes: &[&str]) -> Value {
    let SearchResult(mut entries, _) = ldap.search(dn, Scope::Base, MATCH_ALL, attributes).await.expect("a response");
    json!(SearchEntry::construct(entries.pop().expect("an entry")).attrs)
}

#[tokio::test]
async fn searches_follow_filters_scopes_and_limits() {
    let server = Server::start(&[]).await;
    let ldap = &mut server.bind_as_service().await;
    let filters = [
        (MATCH_ALL, "mail service people groups bob eva admins staff"),
        ("(UID=EVA)", "eva"),
        ("(uid=alice)", ""),
        ("(cn~=eva novák)", "eva"),
        ("(cn=e*NOV*k)", "eva"),
        ("(cn=ev *)", ""),
        ("(uid=bo*ob)", ""),
        ("(mail=*)", "eva"),
        ("(member=*)", "staff"),
        ("(member=uid=alice,ou=people,dc=mail,dc=symbolon)", ""),
        ("(&(uid=*)(!(mail=*)))", "bob"),
        ("(&(uid=eva)(!(unknown=x)))", ""),
        ("(&(uid=eva)(!(unknown=*)))", "eva"),
        ("(|(uid=eva)(unknown=x))", "eva"),
        ("(|(uid>=a)(!(uid<=z)))", ""),
        ("(ou:dn:=people)", "people bob eva"),
        ("(memberOf:1.2.840.113556.1.4.1941:=cn=staff,ou=groups,dc=mail,dc=symbolon)", "bob eva"),
        ("(uid:1.2.3:=eva)", ""),
    ];
    for (filter, expected) in filters {
        assert_eq!(find(ldap, BASE, Scope::Subtree, filter).await, (0, expected.to_owned()), "{filter}");
    }
    let bases = [
        (BASE, Scope::Base, 0, "mail"),
        (BASE, Scope::OneLevel, 0, "service people groups"),
        (PEOPLE, Scope::OneLevel, 0, "bob eva"),
        (EVA, Scope::Subtree, 0, "eva"),
        (EVA, Scope::OneLevel, 0, ""),
        ("uid=alice,ou=people,dc=mail,dc=symbolon", Scope::Base, 32, ""),
        ("dc=wiki,dc=symbolon", Scope::Subtree, 32, ""),
        ("mail", Scope::Subtree, 34, ""),
    ];
    for (base, scope, code, expected) in bases {
        assert_eq!(find(ldap, base, scope, MATCH_ALL).await, (code, expected.to_owned()), "{base}");
    }
    for (limit, code, expected) in [(1, 4, "bob"), (2, 0, "bob eva")] {
        let limited = ldap.with_search_options(SearchOptions::new().sizelimit(limit));
        assert_eq!(find(limited, PEOPLE, Scope::OneLevel, MATCH_ALL).await, (code, expected.to_owned()));
    }
    let nested = |depth: usize| format!("{}(uid=eva){}", "(&".repeat(depth - 1), ")".repeat(depth - 1));
    let wide = |terms: usize| format!("(|{})", "(uid=eva)".repeat(terms - 1));
    for (excess, code) in [(0, 0), (1, 11)] {
        for filter in [nested(MAX_LDAP_FILTER_DEPTH + excess), wide(MAX_LDAP_FILTER_TERMS + excess)] {
            assert_eq!(find(ldap, BASE, Scope::Subtree, &filter).await.0, code);
        }
    }
    for size in [1, 3, 8] {
        let pages = ldap.streaming_search_with(PagedResults::new(size), BASE, Scope::Subtree, MATCH_ALL, vec!["1.1"]);
        let (mut pages, mut dns) = (pages.await.expect("a search"), Vec::new());
        while let Some(entry) = pages.next().await.expect("a page") {
            dns.push(SearchEntry::construct(entry).dn);
        }
        assert_eq!((dns.len(), BTreeSet::from_iter(&dns).len(), pages.finish().await.rc), (8, 8, 0));
    }
}

#[tokio::test]
async fn entries_have_the_selected_attributes_and_cannot_be_changed() {
    let server = Server::start(&[]).await;
    let ldap = &mut server.bind_as_service().await;
    let sub = server.world.node.handle.view().user("eva").expect("she exists").sub.to_string();
    let eva = json!({
        "objectClass": ["top", "person", "organizationalPerson", "inetOrgPerson"], "uid": ["eva"], "cn": ["Eva Novák"],
        "displayName": ["Eva Novák"], "sn": ["Novák"], "mail": ["eva@example.org"], "memberOf": [STAFF],
    });
    assert_eq!(read(ldap, EVA, &[]).await, eva);
    assert_eq!(read(ldap, EVA, &["*", "userPassword"]).await, eva);
    assert_eq!(read(ldap, EVA, &["1.1"]).await, json!({}));
    let operational = json!({
        "entryUUID": [sub], "uniqueIdentifier": [sub], "entryDN": [EVA], "hasSubordinates": ["FALSE"],
        "memberOf": [STAFF],
    });
    assert_eq!(read(ldap, EVA, &["+"]).await, operational);
    let members = json!({ "member": [BOB, EVA], "uniqueMember": [BOB, EVA] });
    assert_eq!(read(ldap, STAFF, &["MEMBER", "uniqueMember"]).await, members);
    assert_eq!(read(ldap, "", &["namingContexts"]).await, json!({ "namingContexts": [BASE] }));

    for (attribute, value, code) in [("member", EVA, 6), ("member", SERVICE, 5), ("userPassword", "x", 17)] {
        assert_eq!(ldap.compare(STAFF, attribute, value).await.expect("a response").0.rc, code, "{attribute}");
    }
    assert_eq!(ldap.delete(EVA).await.expect("a response").rc, 53);
    assert_eq!(ldap.modifydn(EVA, "uid=eve", true, None).await.expect("a response").rc, 53);
    for (crit, code) in [(false, 0), (true, 12)] {
        let controlled = ldap.with_controls(RawControl { ctype: "1.2.3".into(), crit, val: None });
        assert_eq!(find(controlled, EVA, Scope::Base, MATCH_ALL).await.0, code);
    }
    let uppercase = json!({ "client_id": "Mail", "client_name": "Mail", "ldap": true });
    server.world.json("POST", "/api/admin/clients", Some(uppercase)).await.expect(400);
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the delay is a real timer")]
async fn refusal_of_a_correct_password_is_delayed_while_imported_hashes_remain() {
    let server = Server::start(&[]).await;
    let slow = "$pbkdf2-sha256$1000000$xphTKoUQQgghREip9Z4TAg$ws3zB4s2xBayb7EJsel8cWCZDoTLX3NEcWTfjnlJdgI";
    let users = json!([{ "name": "slow", "password_hash": slow }]);
    let body = json!({ "options": { "source": "test" }, "records": { "users": users } });
    server.world.json("POST", "/api/admin/import", Some(body)).await.expect(200);
    let ldap = &mut server.connect().await;
    // The first failure also measures the hashes. After it, the delay is a fixed timer.
    let mut times = Vec::new();
    for password in ["wrong", "wrong", "alice123"] {
        let started = Instant::now();
        assert_eq!(bind(ldap, "uid=alice,ou=people,dc=mail,dc=symbolon", password).await, 49);
        times.push(started.elapsed());
    }
    assert!(times[2] > times[0].min(times[1]) / 3, "{times:?}");
}

#[tokio::test]
async fn binds_require_tls_access_and_the_dn_of_the_entry() {
    let server = Server::start(&[]).await;
    let url = format!("ldap://{}", server.starttls_address());
    let plain = &mut server.open(&url, LdapConnSettings::new()).await.expect("a connection");
    assert_eq!(bind(plain, SERVICE, &server.secret).await, 13);
    assert_eq!(bind(plain, "", "").await, 0);
    assert_eq!(
        read(plain, "", &["supportedLDAPVersion", "namingContexts"]).await,
        json!({ "supportedLDAPVersion": ["3"] })
    );
    assert_eq!(find(plain, BASE, Scope::Subtree, MATCH_ALL).await.0, 50);

    let settings = server.tls_settings(&rustls::version::TLS13).set_starttls(true);
    let ldap = &mut server.open(&url, settings).await.expect("StartTLS");
    let address = json!({ "email": "bob@example.org", "email_verified": true });
    server.world.json("PATCH", "/api/admin/users/bob", Some(address)).await.expect(204);
    let refused = [
        (BOB, ""),
        (SERVICE, ""),
        (SERVICE, "alice123"),
        ("uid=alice,ou=people,dc=mail,dc=symbolon", "alice123"),
        ("uid=bob@example.org,ou=people,dc=mail,dc=symbolon", "alice123"),
        ("uid=bob,ou=people,dc=wiki,dc=symbolon", "alice123"),
    ];
    for (dn, password) in refused {
        assert_eq!(bind(ldap, SERVICE, &server.secret).await, 0);
        assert_eq!(bind(ldap, dn, password).await, 49, "{dn}");
        assert_eq!(find(ldap, BASE, Scope::Subtree, MATCH_ALL).await.0, 50, "{dn}");
    }
    for _ in 0..2 {
        assert_eq!(bind(ldap, &BOB.to_uppercase(), "alice123").await, 0);
    }
    let identity = ldap.extended(WhoAmI).await.expect("a response").0.parse::<WhoAmIResp>();
    assert_eq!(identity.authzid, format!("dn:{BOB}"));
    server.world.json("PUT", "/api/admin/groups/staff", Some(json!({ "description": "A note" }))).await.expect(200);
    for (filter, expected) in
        [(MATCH_ALL, "bob staff"), (&*format!("(member={BOB})"), "staff"), (&*format!("(member={EVA})"), "")]
    {
        assert_eq!(find(ldap, BASE, Scope::Subtree, filter).await, (0, expected.to_owned()), "{filter}");
    }
    assert_eq!(read(ldap, STAFF, &["member", "description"]).await, json!({ "member": [BOB] }));
    for other in [EVA, "cn=admins,ou=groups,dc=mail,dc=symbolon"] {
        assert_eq!(find(ldap, other, Scope::Base, MATCH_ALL).await.0, 32);
    }

    let audit = server.world.admin_get("audit").await;
    let entries = audit["lines"].as_array().expect("a list");
    let count = |action: &str, actor: &str| {
        entries.iter().filter(|entry| entry["action"] == action && entry["actor"] == actor).count()
    };
    assert_eq!((count("ldap_bind", "user bob"), count("authorize", "user alice")), (1, 1));
}

#[tokio::test]
async fn root_dse_announces_what_the_port_and_the_options_offer() {
    let server =
        Server::start(&[("SYMBOLON_LDAP__PUBLISH_BASE_DNS", "true"), ("SYMBOLON_LDAP__PUBLISH_SCHEMA", "true")])
            .await;
    let url = format!("ldap://{}", server.starttls_address());
    let plain = &mut server.open(&url, LdapConnSettings::new()).await.expect("a connection");
    let root = read(plain, "", &["+"]).await;
    assert_eq!((&root["namingContexts"], &root["subschemaSubentry"]), (&json!([BASE]), &json!(["cn=Subschema"])));
    assert_eq!(root["supportedExtension"], json!([START_TLS, WHO_AM_I]));
    assert_eq!(find(plain, BASE, Scope::Subtree, MATCH_ALL).await.0, 50);

    let (schema, ldap) = (read(plain, "cn=subschema", &["+"]).await.to_string(), &mut server.bind_as_service().await);
    assert!(schema.contains("'createTimestamp'") && schema.contains("'modifyTimestamp'"));
    for dn in ["", BASE, SERVICE, PEOPLE, EVA, STAFF] {
        let entry = read(ldap, dn, &["*", "+"]).await;
        let classes = entry["objectClass"].as_array().expect("classes").iter().filter_map(Value::as_str);
        for name in entry.as_object().expect("attributes").keys().map(String::as_str).chain(classes) {
            assert!(schema.contains(&format!("'{name}'")), "{name}");
        }
    }
    assert_eq!(read(ldap, "", &["+"]).await["supportedExtension"], json!([WHO_AM_I]));
    server.world.json("DELETE", "/api/admin/clients/mail", None).await.expect(204);
    assert_eq!(read(plain, "", &["namingContexts"]).await, json!({}));
}

#[tokio::test]
async fn failing_binds_cannot_occupy_every_connection() {
    let server = Server::start(&[("SYMBOLON_LDAP__CONNECTIONS", "4")]).await;
    let mut clients = tokio::task::JoinSet::new();
    for client in 0..4 {
        let mut ldap = server.connect().await;
        clients.spawn(async move {
            let mut attempt = 0;
            while bind(&mut ldap, &format!("uid=u{client}-{attempt},{PEOPLE}"), "wrong").await != 51 {
                attempt += 1;
            }
            ldap
        });
    }
    let refused = tokio::time::timeout(TEST_TIMEOUT, clients.join_next()).await.expect("a bind returns busy");
    assert!(refused.expect("a client").expect("no panic").simple_bind("", "").await.is_err());
    assert_eq!(find(&mut server.bind_as_service().await, EVA, Scope::Base, MATCH_ALL).await.0, 0);
}

#[tokio::test]
async fn tls12_is_accepted_only_with_its_option() {
    for is_allowed in [false, true] {
        let server = Server::start(&[("SYMBOLON_LDAP__ALLOW_TLS12", &is_allowed.to_string())]).await;
        let connection =
            server.open(&server.world.settings.ldap.url, server.tls_settings(&rustls::version::TLS12)).await;
        assert_eq!(connection.is_some(), is_allowed);
    }
}

#[tokio::test]
async fn invalid_oversized_and_idle_connections_are_closed() {
    let server = Server::start(&[("SYMBOLON_LDAP__IDLE_TIMEOUT_S", "1")]).await;
    let header = |len: usize| [&[0x30, 0x84][..], &(len as u32 - 6).to_be_bytes()].concat();
    assert_eq!(message_len(&header(MAX_LDAP_MESSAGE_BYTES)), Ok(None));
    let truncated_bind = vec![0x30, 12, 2, 1, 1, 0x60, 7, 2, 1, 3, 4, 0, 0x80, 5];
    for bytes in [header(MAX_LDAP_MESSAGE_BYTES + 1), b"GET /".to_vec(), vec![0x30, 0x80], truncated_bind] {
        // A notice of disconnection with the code protocolError.
        let received = server.exchange(&bytes).await;
        assert_eq!((&received[2..6], &received[7..10]), (&[2, 1, 0, 0x78][..], &[10, 1, 2][..]), "{bytes:?}");
    }
    // A request that follows StartTLS without waiting makes it fail with operationsError.
    let start_tls = [&[0x30, 29, 2, 1, 1, 0x77, 24, 0x80, 22][..], b"1.3.6.1.4.1.1466.20037"].concat();
    let received = server.exchange(&[&start_tls[..], &[0x30, 5, 2, 1, 2, 0x42, 0]].concat()).await;
    assert_eq!(received[7..10], [10, 1, 1]);
    assert_eq!(server.exchange(&[0x30, 5, 2]).await, [0_u8; 0]);
}

#[tokio::test]
async fn open_connection_does_not_delay_shutdown() {
    let server = Server::start(&[]).await;
    let mut ldap = server.bind_as_service().await;
    tokio::time::timeout(Duration::from_secs(8), server.world.stop()).await.expect("before the drain timeout");
    assert!(ldap.search(BASE, Scope::Base, MATCH_ALL, ["1.1"]).await.is_err());
}

#[tokio::test]
async fn single_node_with_a_failed_disk_answers_searches_and_one_with_a_peer_does_not() {
    for has_peer in [false, true] {
        let server = Server::start(&[]).await;
        let (world, mut open) = (&server.world, server.bind_as_service().await);
        if has_peer {
            world.pin_peer(&TestNode::start_member().await).await;
        }
        world.gate.block_writes();
        world.gate.report_disk_failure();
        wait_until("the store is reported as failed", async || world.node.handle.is_down()).await;
        let expected = if has_peer { (52, String::new()) } else { (0, "eva".to_owned()) };
        assert_eq!(find(&mut open, PEOPLE, Scope::Subtree, "(uid=eva)").await, expected);
        if !has_peer {
            let mut new = server.bind_as_service().await;
            assert_eq!(find(&mut new, PEOPLE, Scope::Subtree, "(uid=eva)").await, expected);
        }
    }
}

#[tokio::test]
async fn failed_binds_count_against_the_user_in_any_spelling_of_the_dn() {
    let server = Server::start(&[]).await;
    assert_eq!(bind(&mut server.connect().await, BOB, "alice123").await, 0);

    for dn in [BOB.to_uppercase(), BOB.replace("bob", "Bob")].iter().cycle().take(10) {
        assert_eq!(bind(&mut server.connect().await, dn, "a guess").await, 49);
    }
    assert_eq!(bind(&mut server.connect().await, BOB, "alice123").await, 49);

    // The limit applies to the user, and not to the client's address.
    server.world.admin_ok("PATCH", "users/eva", json!({ "password": "tundra violin oboe 47" })).await;
    assert_eq!(bind(&mut server.connect().await, EVA, "tundra violin oboe 47").await, 0);
}

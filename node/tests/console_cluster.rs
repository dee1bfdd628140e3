//! Tests the console's cluster pages: the overview and its event stream, nodes, the audit log, scopes and keys.

use std::time::{Duration, Instant};

use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};

use crate::common::browser::{Browser, html};
use crate::common::wait::wait_until;
use crate::common::{TEST_TIMEOUT, TestNode};

/// An open event stream of the overview page.
struct EventStream {
    body: Incoming,
    /// The data received so far.
    text: String,
}

impl EventStream {
    async fn open(browser: &Browser<'_>) -> EventStream {
        let (mut sender, connection) =
            http1::handshake(TokioIo::new(browser.world.connect().await)).await.expect("HTTP");
        tokio::spawn(connection);
        let cookies: Vec<String> = browser.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let request = Request::get("/ui/events").header("host", "id.example").header("cookie", cookies.join("; "));
        let answer = sender.send_request(request.body(Full::<Bytes>::default()).expect("a request")).await;
        let answer = answer.expect("an answer");
        assert_eq!(
            (answer.status().as_u16(), &answer.headers()["content-type"]),
            (200, &"text/event-stream".parse().expect("text"))
        );
        EventStream { body: answer.into_body(), text: String::new() }
    }

    /// Reads until the stream contains `wanted`.
    async fn read_until(&mut self, wanted: &str) {
        let read = async {
            while !self.text.contains(wanted) {
                let frame = self.body.frame().await.unwrap_or_else(|| panic!("{wanted:?} never came: {}", self.text));
                let bytes = frame.expect("a whole event").into_data().expect("data");
                self.text += std::str::from_utf8(&bytes).expect("text");
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, read).await.expect("in time");
    }

    /// Reads to the end.
    async fn read_to_end(self) {
        tokio::time::timeout(TEST_TIMEOUT, self.body.collect()).await.expect("it ends").expect("without a fault");
    }
}

#[tokio::test]
async fn single_node_overview_suggests_next_steps() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.get("/ui/overview").await.expect(200));
    for next in ["/ui/apps/new", "/ui/people/new", "/ui/nodes/invite"] {
        assert!(page.contains(&format!("href=\"{next}\"")), "{next}: {page}");
    }
    assert!(!page.contains("id=\"statuses\""), "a table of one node says nothing: {page}");
    let is_done = |page: &str, step: &str| page.contains(&format!("data-step=\"{step}\" class=\"done\""));
    let steps = ["host", "passkey", "app", "mail", "backup", "failover"];
    assert_eq!(steps.map(|step| is_done(&page, step)), [true, false, false, false, false, false], "{page}");
    assert!(page.contains("data-failover=\"not-verified\""), "{page}");
    let client = json!({ "client_name": "Wiki", "redirect_uris": ["https://wiki.example/back"] });
    alice.json("/api/admin/clients", client).await.expect(201);
    assert!(is_done(&html(&alice.get("/ui/overview").await.expect(200)), "app"));
}

#[tokio::test]
async fn root_url_redirects_through_sign_in() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = Browser::new(&world);
    for door in ["/", "/ui", "/ui/"] {
        assert_eq!(alice.get(door).await.header("location"), "/ui/sign-in?to=/ui/", "{door}");
    }
    alice.password("alice").await;
    assert_eq!(alice.get("/").await.header("location"), "/ui/overview");
}

#[tokio::test]
async fn overview_lists_recent_changes_and_their_authors() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let form = [("scope", "notes.read"), ("description", "Read your <notes>")];
    assert_eq!(alice.post("/ui/advanced/scopes", &form).await.status, 303);
    let page = html(&alice.get("/ui/overview").await.expect(200));
    assert!(page.contains("notes.read") && page.contains(">alice</td>"), "{page}");
    let page = html(&alice.get("/ui/advanced").await.expect(200));
    assert!(page.contains("Read your &#60;notes&#62;"), "{page}");
}

#[tokio::test]
async fn only_administrators_see_the_cluster() {
    let world = TestNode::start_proxied(&[]).await;
    let mut bob = Browser::new(&world);
    let paths =
        ["/ui/overview", "/ui/nodes", "/ui/nodes/replication", "/ui/nodes/invite", "/ui/audit", "/ui/advanced"];
    for path in paths {
        let answer = bob.get(path).await;
        assert_eq!((answer.status, answer.header("location")), (303, &*format!("/ui/sign-in?to={path}")));
    }
    bob.password("bob").await;
    for path in paths {
        assert_eq!(bob.get(path).await.status, 403, "{path}");
    }
    let mut events = EventStream::open(&bob).await;
    events.read_until("event: over").await;
    assert!(!events.text.contains("event: truth"), "{}", events.text);
    events.read_to_end().await;
}

#[tokio::test]
async fn event_stream_reports_changes_until_sign_out() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let mut events = EventStream::open(&alice).await;
    events.read_until("event: pulse").await;
    let form = [("scope", "tea.make"), ("description", "Make tea")];
    assert_eq!(alice.post("/ui/advanced/scopes", &form).await.status, 303);
    events.read_until("tea.make").await;
    alice.json("/api/auth/logout", Value::Null).await.expect(204);
    events.read_until("event: over").await;
    events.read_to_end().await;
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "how long a real node takes to stop")]
async fn open_event_stream_does_not_delay_shutdown() {
    let world = TestNode::start_proxied(&[]).await;
    let alice = world.browser_for("alice").await;
    let mut events = EventStream::open(&alice).await;
    events.read_until("event: pulse").await;
    let began = Instant::now();
    world.node.stop();
    events.read_to_end().await;
    world.stop().await;
    assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
}

#[tokio::test]
async fn a_page_invites_a_node_once_there_is_a_cluster_key() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.get("/ui/nodes/invite").await.expect(200));
    assert!(page.contains("Other machines cannot reach this node"), "it listens on 127.0.0.1: {page}");
    let made = html(&alice.post("/ui/nodes/invite", &[]).await.expect(200));
    assert!(page.contains("Create invitation") && made.contains(" --join "), "{page}{made}");
    assert!(made.contains("--dir n2 --listen 127.0.0.1:8444") && !made.contains("hostname -I"), "{made}");
    let page = html(&alice.get("/ui/nodes").await.expect(200));
    assert!(page.contains("Invitations"), "an invitation that is open is listed: {page}");
}

#[tokio::test]
async fn audit_log_filters_by_user_and_object() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    for scope in ["one", "two"] {
        assert_eq!(alice.post("/ui/advanced/scopes", &[("scope", scope), ("description", "x")]).await.status, 303);
    }
    let page = html(&alice.get("/ui/audit?q=two&who=alice").await.expect(200));
    assert!(page.contains(">two</a>") && !page.contains(">one</a>"), "{page}");
    let page = html(&alice.get("/ui/audit?who=nobody").await.expect(200));
    assert!(page.contains("No matching entries"), "{page}");
}

#[tokio::test]
async fn the_audit_log_has_older_pages_with_each_line_of_all_nodes_once() {
    let (one, other) = tokio::join!(TestNode::start_member(), TestNode::start_member());
    one.pin_peer(&other).await;
    other.pin_peer(&one).await;
    one.login("alice", "alice123").await.expect(200);
    wait_for_headline(&one, "Both nodes are in sync").await;
    let page = html(&one.json("GET", "/ui/audit", None).await.expect(200));
    assert!(page.contains("node (") && page.contains(") joined the cluster"), "a node is told by its name: {page}");
    let scopes: Vec<String> = (0..24).map(|number| format!("s{number:02}")).collect();
    for (at, scope) in scopes.iter().enumerate() {
        let world = if at % 3 == 0 { &other } else { &one };
        let path = format!("/api/admin/scopes/{scope}?wait=all");
        world.json("PUT", &path, Some(json!({ "description": "x" }))).await.expect(200);
    }
    assert_eq!(audited_scopes(&one, "/ui/audit?lines=5").await, scopes);
    assert_eq!(audited_scopes(&other, "/ui/audit?lines=7&q=s").await, scopes);
    // The changes of a stopped node are reported by the node that received them.
    other.stop().await;
    assert_eq!(audited_scopes(&one, "/ui/audit?lines=5").await, scopes);
    one.stop().await;
}

/// The scopes that lines of the audit log are about, from the last page to the first one.
async fn audited_scopes(world: &TestNode, first: &str) -> Vec<String> {
    let (mut next, mut told) = (first.to_owned(), Vec::new());
    loop {
        let page = html(&world.json("GET", &next, None).await.expect(200));
        told.extend(page.split("?scope=").skip(1).map(|rest| rest.split('"').next().expect("it ends").to_owned()));
        let Some((_, older)) = page.split_once("rel=\"next\" href=\"") else { break };
        next = older.split('"').next().expect("it ends").replace("&#38;", "&");
    }
    told.reverse();
    told
}

#[tokio::test]
async fn invalid_scope_name_is_kept_in_the_form() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let page = alice.post("/ui/advanced/scopes", &[("scope", "two words"), ("description", "Be wrong")]).await;
    let page = html(&page.expect(400));
    assert!(page.contains("value=\"two words\"") && page.contains("value=\"Be wrong\""), "{page}");
}

#[tokio::test]
async fn withdrawing_a_key_requires_confirmation() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let page = html(&alice.get("/ui/advanced").await.expect(200));
    let (_, path) = page.split_once("href=\"/ui/advanced/keys/").expect("a key");
    let path = format!("/ui/advanced/keys/{}", path.split('"').next().expect("an address"));
    assert!(html(&alice.get(&path).await.expect(200)).contains("Revoke key"));
    assert_eq!(alice.post(&path, &[]).await.status, 303);
    let page = html(&alice.get("/ui/advanced").await.expect(200));
    assert!(!page.contains(&path), "{page}");
}

#[tokio::test]
async fn the_overview_names_a_node_that_is_cut_off() {
    let (one, other) = tokio::join!(TestNode::start_member(), TestNode::start_member());
    one.pin_peer(&other).await;
    other.pin_peer(&one).await;
    one.login("alice", "alice123").await.expect(200);
    wait_for_headline(&one, "Both nodes are in sync").await;
    other.stop().await;
    // A change is sent at once, so that nobody has to wait for the next heartbeat.
    one.json("PUT", "/api/admin/scopes/read", Some(json!({ "description": "reads" }))).await.expect(200);
    wait_for_headline(&one, " is unreachable").await;
    one.stop().await;
}

/// Waits until the overview and the Nodes page both show these statuses, which are in alphabetical order.
async fn wait_for_statuses(world: &TestNode, expected: [&str; 2]) {
    for path in ["/ui/overview", "/ui/nodes"] {
        wait_until(&format!("{path} shows {expected:?}"), async || {
            let page = html(&world.json("GET", path, None).await.expect(200));
            let mut statuses: Vec<&str> =
                page.split("data-status=\"").skip(1).filter_map(|rest| rest.split('"').next()).collect();
            statuses.sort_unstable();
            assert!(!page.contains("class=\"st "), "digests appear only in the details: {page}");
            statuses == expected
        })
        .await;
    }
}

#[tokio::test]
async fn each_node_has_a_status_that_follows_its_readiness_and_reachability() {
    let (one, other) = TestNode::start_pair(&[]).await;
    one.login("alice", "alice123").await.expect(200);
    wait_for_statuses(&one, ["healthy", "healthy"]).await;
    let details = html(&one.json("GET", "/ui/nodes/replication", None).await.expect(200));
    assert_eq!(details.matches("class=\"st ").count(), 2, "{details}");
    assert!(details.contains("data-events=") && details.contains("id=\"trace\" data-live"), "{details}");

    // A draining node still gossips, so only its own report shows that it is not ready.
    other.node.handle.begin_drain();
    wait_for_statuses(&one, ["healthy", "not_ready"]).await;
    let page = html(&one.json("GET", "/ui/nodes", None).await.expect(200));
    assert!(page.contains("<code>stopping</code>"), "{page}");
    let page = html(&one.json("GET", "/ui/overview", None).await.expect(200));
    let (_, alarm) = page.split_once("<code>stopping</code>").expect("the alarm");
    assert!(alarm.split("</li>").next().is_some_and(|row| row.contains("href=\"/ui/nodes\"")), "{page}");
    assert!(!page.contains("No alarms"), "{page}");

    // No change is made here, so this must not depend on a failed gossip round.
    other.stop().await;
    wait_for_statuses(&one, ["healthy", "unreachable"]).await;
    one.stop().await;
}

#[tokio::test]
async fn a_change_of_status_reaches_an_open_overview() {
    let world = TestNode::start_proxied(&[]).await;
    let alice = world.browser_for("alice").await;
    let mut events = EventStream::open(&alice).await;
    events.read_until("event: statuses").await;
    events.read_until("data-status=\"healthy\"").await;
    world.node.handle.begin_drain();
    events.read_until("data-status=\"not_ready\"").await;
}

#[tokio::test]
async fn nodes_with_the_same_name_are_distinguished_by_id() {
    let (one, other) = tokio::join!(TestNode::start_member(), TestNode::start_member());
    let name = |world: &TestNode| world.node.handle.view().identity.name.clone();
    assert_eq!(name(&one), name(&other), "both were made on this machine");
    let page = html(&one.json("GET", "/ui/nodes", None).await.expect(200));
    assert!(!page.contains(&format!("{} (", name(&one))), "a node with a name of its own needs no more: {page}");
    one.pin_peer(&other).await;
    other.pin_peer(&one).await;
    one.login("alice", "alice123").await.expect(200);
    wait_for_headline(&one, "Both nodes are in sync").await;
    let page = html(&one.json("GET", "/ui/nodes", None).await.expect(200));
    let audit = html(&one.json("GET", "/ui/audit", None).await.expect(200));
    for node in [&one, &other] {
        let called = format!("{} ({})", name(node), &node.node.handle.view().identity.node.to_string()[..8]);
        assert!(page.contains(&called) && audit.contains(&called), "{called}: {page}{audit}");
    }
}

/// Waits until the overview shows this headline.
async fn wait_for_headline(world: &TestNode, headline: &str) {
    wait_until(&format!("the overview shows {headline:?}"), async || {
        html(&world.json("GET", "/ui/overview", None).await.expect(200)).contains(headline)
    })
    .await;
}

#[tokio::test]
async fn saving_reports_replication_status() {
    let (one, other) = TestNode::start_pair(&[("SYMBOLON_HTTP__DIRECT", "true")]).await;
    let mut alice = one.browser_for("alice").await;
    let form = html(&alice.get("/ui/groups/staff").await.expect(200));
    assert!(!form.contains("name=\"wait\""), "nobody has to choose: {form}");
    let mut save = async |form: &[(&str, &str)]| {
        let saved = alice.post("/ui/groups/staff", form).await.expect(303);
        html(&alice.get(saved.header("location")).await.expect(200))
    };
    // Nodes that were just pinned take a moment to meet.
    let everywhere = "<b>Saved.</b> Replicated to all 2 nodes.";
    wait_until("the change is replicated", async || {
        save(&[("description", "Who works here")]).await.contains(everywhere)
    })
    .await;
    let page = save(&[("description", "Crew"), ("wait", "all")]).await;
    assert!(page.contains(everywhere), "{page}");
    other.stop().await;
    let page = save(&[("description", "Everybody")]).await;
    assert!(page.contains("<b>Saved.</b> Replication to "), "{page}");
    assert!(!page.contains("unreplicated-revocation"), "{page}");

    let deleted = alice.post("/ui/groups/staff/delete", &[]).await.expect(303);
    let page = html(&alice.get(deleted.header("location")).await.expect(200));
    assert!(page.contains("id=\"unreplicated-revocation\""), "{page}");
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the node runs in real time")]
async fn error_page_and_overview_show_a_rollback_until_it_is_reviewed() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    let has_notice = |page: &str| page.contains("data-restore-notice");
    assert!(!has_notice(&html(&alice.get("/ui/overview").await)));
    let (operator, request) = (symbolon_core::request::Actor::Operator, symbolon_core::admin::MarkRolledBack);
    world.node.handle.request(operator, request, None).await.expect("the node is up").0.expect("it is unmarked");
    let page = html(&alice.get("/ui/overview").await.expect(503));
    assert!(page.contains("symbolon restore") && page.contains("symbolon node accept-database"), "{page}");

    let (operator, request) = (symbolon_core::request::Actor::Operator, symbolon_core::admin::AcceptDatabase);
    world.node.handle.request(operator, request, None).await.expect("the node is up").0.expect("it is marked");
    let deadline = Instant::now() + TEST_TIMEOUT;
    while !world.node.handle.view().readiness.is_ready() {
        assert!(Instant::now() < deadline, "the node is not ready after the acceptance");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    let mut alice = world.browser_for("alice").await;
    // Recent changes come from a sample that readers share, so they can lag.
    loop {
        let page = html(&alice.get("/ui/overview").await);
        assert!(has_notice(&page) && !page.contains('`') && Instant::now() < deadline, "{page}");
        if page.contains("its database was rolled back") {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(alice.post("/ui/overview/reviewed", &[]).await.status, 303);
    assert!(!has_notice(&html(&alice.get("/ui/overview").await)));
    assert!(world.node.handle.view().readiness.alarms.is_empty());
}

//! The SCIM server. The sequences for Entra ID and Okta follow the request forms in their documentation; they are not
//! recordings of those services.

use std::cell::Cell;
use std::time::Duration;

use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, Password, SetDisabled};
use symbolon_core::login::{ExternalIdentity, LinkUpstream, LogIn};
use symbolon_core::request::{Actor, Question};

use crate::common::{TEST_TIMEOUT, TestNode, TestResponse, free_address};

const USER: &str = "urn:ietf:params:scim:schemas:core:2.0:User";
const GROUP: &str = "urn:ietf:params:scim:schemas:core:2.0:Group";
const ENTERPRISE: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";
const WORK_EMAIL: &str = r#"emails[type eq "work"].value"#;

/// A SCIM client that sends each request to the next node.
struct Source {
    nodes: Vec<TestNode>,
    sent: Cell<usize>,
    token: String,
    /// A query parameter for every request.
    flag: &'static str,
}

async fn add_source(node: &TestNode, name: &str) -> String {
    node.json("PUT", &format!("/api/admin/settings/scim.{name}"), Some(json!({ "values": {} }))).await.expect(200);
    let created = node.json("POST", &format!("/api/admin/scim-sources/{name}/tokens"), Some(json!({}))).await;
    created.expect(201).json()["token"].as_str().expect("a token").to_owned()
}

impl Source {
    async fn start() -> Source {
        let node = TestNode::start_member().await;
        Source { token: add_source(&node, "hr").await, nodes: vec![node], sent: Cell::new(0), flag: "" }
    }

    async fn send(&self, method: &str, path: &str, body: impl ToString) -> TestResponse {
        let path = path.replace(' ', "%20").replace('"', "%22").replace('+', "%2B");
        let request = Request::builder()
            .method(method)
            .uri(format!("/scim/v2/{path}{}{}", if path.contains('?') { '&' } else { '?' }, self.flag))
            .header("authorization", format!("Bearer {}", self.token))
            .header("content-type", "application/scim+json; charset=utf-8");
        let node = &self.nodes[self.sent.replace(self.sent.get() + 1) % self.nodes.len()];
        let response = node.send(request.body(Full::from(body.to_string())).expect("a request")).await;
        assert!(response.status == 204 || response.header("content-type") == "application/scim+json", "{response:?}");
        response
    }

    async fn get(&self, path: &str) -> Value {
        self.send("GET", path, "").await.expect(200).json()
    }

    /// Returns the new resource's ID and path.
    async fn create(&self, endpoint: &str, body: Value) -> (String, String) {
        let created = self.send("POST", endpoint, body).await.expect(201);
        assert_eq!(created.json()["meta"]["location"], created.header("location"));
        let id = created.json()["id"].as_str().expect("an ID").to_owned();
        (id.clone(), format!("{endpoint}/{id}"))
    }

    async fn patch(&self, path: &str, operations: &[Value]) -> TestResponse {
        let body = json!({ "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations });
        self.send("PATCH", path, body).await
    }

    async fn count(&self, endpoint: &str, filter: &str) -> Value {
        self.get(&format!("{endpoint}?excludedAttributes=members&filter={filter}")).await["totalResults"].take()
    }

    async fn alarms(&self) -> Vec<String> {
        let readiness = self.nodes[0].json("GET", "/readyz", None).await.json();
        let names = readiness["alarms"].as_array().into_iter().flatten().filter_map(|alarm| alarm["name"].as_str());
        names.filter(|name| name.starts_with("scim_")).map(str::to_owned).collect()
    }

    async fn members(&self, group: &str) -> Value {
        self.get(group).await["members"].as_array().expect("members").iter().map(|one| one["value"].clone()).collect()
    }
}

fn op(action: &str, path: &str, value: impl Into<Value>) -> Value {
    json!({ "op": action, "path": path, "value": value.into() })
}

fn remove(path: &str) -> Value {
    json!({ "op": "remove", "path": path })
}

fn employee(name: &str) -> Value {
    json!({
        "schemas": [USER, ENTERPRISE], "externalId": format!("object-{name}"), "userName": format!("{name}@Example.org"),
        "active": true, "name": { "givenName": name, "familyName": "Sample" }, "roles": [], "title": null,
        "emails": [{ "type": "work", "primary": true, "value": format!("{name}@mail.example") }],
        "meta": { "resourceType": "User" },
    })
}

#[track_caller]
fn assert_error(response: TestResponse, status: u16, scim_type: &str) {
    let error = response.expect(status).json();
    assert_eq!(error["status"], status.to_string());
    assert_eq!(error["scimType"].as_str().unwrap_or_default(), scim_type, "{error}");
}

async fn run_entra_sequence(entra: &Source) {
    let is_default = entra.flag.is_empty();
    assert_eq!(entra.count("Users", r#"userName eq "Eva@Example.org""#).await, 0);
    let (eva, user) = entra.create("Users", employee("Eva")).await;
    assert_eq!(entra.count("Users", &format!(r#"{WORK_EMAIL} eq "eva@mail.example""#)).await, 1);
    let (max, _) = entra.create("Users", employee("Max")).await;
    let (department, mobile) = (format!("{ENTERPRISE}:department"), r#"phoneNumbers[type eq "mobile"].value"#);
    let mut changes = vec![op("Replace", WORK_EMAIL, "E@mail.example"), op("Add", mobile, "555 0100")];
    changes.extend(match is_default {
        true => vec![
            op("Replace", "userName", "Eva.New@Example.org"),
            op("Replace", "name.familyName", "New"),
            op("Add", &department, "Sales"),
            op("Add", "manager", json!([{ "$ref": null, "value": max }])),
        ],
        false => {
            let values = json!({ "userName": "Eva.New@Example.org", "name.familyName": "New", department: "Sales" });
            vec![json!({ "op": "replace", "value": values }), op("add", &format!("{ENTERPRISE}:manager"), &*max)]
        }
    });
    entra.patch(&user, &changes).await.expect(200);
    let read = entra.get(&user).await;
    assert_eq!(read["userName"], "Eva.New@Example.org");
    assert_eq!(read["name"], json!({ "givenName": "Eva", "familyName": "New" }));
    assert_eq!(read["emails"], json!([{ "type": "work", "primary": true, "value": "E@mail.example" }]));
    assert_eq!(read["phoneNumbers"], json!([{ "type": "mobile", "value": "555 0100" }]));
    assert_eq!(read[ENTERPRISE], json!({ "department": "Sales", "manager": { "value": max } }));
    assert_eq!(entra.count("Users", &format!(r#"id eq "{eva}" and manager eq "{max}""#)).await, 1);

    let sales =
        json!({ "schemas": [GROUP, "http://vendor.example/Group"], "externalId": "g1", "displayName": "Sales" });
    let (sales, group) = entra.create("Groups", sales).await;
    let both = json!([{ "$ref": null, "value": eva }, { "$ref": null, "value": max }]);
    entra.patch(&group, &[op("Add", "members", both), op("Replace", "displayName", "Field Sales")]).await.expect(204);
    assert_eq!(entra.count("Groups", r#"displayName eq "Field Sales""#).await, 1);
    assert_eq!(entra.get(&format!("{group}?excludedAttributes=members")).await.get("members"), None);
    let has_eva = format!(r#"id eq "{sales}" and members[value eq "{eva}"]"#);
    assert_eq!(entra.count("Groups", &has_eva).await, 1);
    let removal = match is_default {
        true => op("Remove", "members", json!([{ "value": eva }])),
        false => remove(&format!(r#"members[value eq "{eva}"]"#)),
    };
    entra.patch(&group, &[removal, op("Remove", "members", json!([]))]).await.expect(204);
    assert_eq!(entra.members(&group).await, json!([max]));
    assert_eq!(entra.count("Groups", &has_eva).await, 0);

    for (text, active) in [("False", false), ("True", true)] {
        let value = if is_default { json!(text) } else { json!(active) };
        entra.patch(&user, &[op("Replace", "active", value)]).await.expect(200);
        assert_eq!(entra.get(r#"Users?filter=externalId eq "object-Eva""#).await["Resources"][0]["active"], active);
    }
    for path in [user, group] {
        entra.send("DELETE", &path, "").await.expect(204);
        assert_error(entra.send("GET", &path, "").await, 404, "");
    }
}

#[tokio::test]
async fn entra_default_dialect_provisions_users_and_groups() {
    run_entra_sequence(&Source::start().await).await;
}

#[tokio::test]
async fn entra_compliant_dialect_reads_its_writes_on_alternating_nodes() {
    let (mut entra, second) = (Source::start().await, TestNode::start_member().await);
    entra.nodes[0].pin_peer(&second).await;
    second.pin_peer(&entra.nodes[0]).await;
    entra.nodes.push(second);
    let replicated = async {
        while [entra.send("GET", "Users", "").await.status, entra.send("GET", "Users", "").await.status] != [200; 2] {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, replicated).await.expect("both nodes accept the token");
    run_entra_sequence(&Source { flag: "aadOptscim062020", ..entra }).await;
}

#[tokio::test]
async fn okta_provisions_with_put_and_patch() {
    let okta = Source::start().await;
    assert_eq!(okta.get("Users?startIndex=1&count=2").await["Resources"], json!([]));
    let new = json!({ "schemas": [USER], "userName": "eva", "externalId": "00u1", "groups": [], "password": "a placeholder" });
    let (eva, user) = okta.create("Users", new.clone()).await;
    assert_error(okta.send("POST", "Users", new).await, 409, "uniqueness");
    let mut read = okta.get(r#"Users?filter=userName eq "eva"&startIndex=1&count=100"#).await["Resources"][0].take();
    assert_eq!((read.get("password"), &read["active"]), (None, &json!(true)));
    (read["name"], read["active"]) = (json!({ "givenName": "Eva", "middleName": "" }), json!(false));
    read["externalId"].take();
    let stored = okta.send("PUT", &user, &read).await.expect(200).json();
    assert_eq!(
        [&stored["name"], &stored["active"], &stored["externalId"]],
        [&read["name"], &json!(false), &json!("00u1")]
    );
    let enabled = okta.patch(&user, &[json!({ "op": "replace", "value": { "active": true } })]).await;
    assert_eq!(enabled.expect(200).json()["active"], true);

    let (max, _) = okta.create("Users", employee("Max")).await;
    let (id, group) =
        okta.create("Groups", json!({ "schemas": [GROUP], "displayName": "Sales", "members": [] })).await;
    let only = |id: &str| json!([{ "value": id, "display": "a name" }]);
    okta.send("PUT", &group, json!({ "displayName": "Sales", "members": only(&eva) })).await.expect(200);
    okta.patch(&group, &[json!({ "op": "replace", "value": { "id": id, "displayName": "Support" } })])
        .await
        .expect(204);
    assert_eq!(okta.get(&user).await["groups"][0]["display"], "Support");
    for (operations, members) in [
        (vec![remove(&format!(r#"members[value eq "{eva}"]"#)), op("add", "members", only(&max))], json!([max])),
        (vec![op("replace", "members", only(&eva))], json!([eva])),
        (vec![op("add", "members", only(&max)), remove("members")], json!([])),
    ] {
        okta.patch(&group, &operations).await.expect(204);
        assert_eq!(okta.members(&group).await, members);
    }
    okta.send("DELETE", &group, "").await.expect(204);
    okta.nodes[0].login("eva", "a placeholder").await.expect(401);
}

#[tokio::test]
async fn searches_filter_page_and_select_attributes() {
    let source = Source::start().await;
    let (eva, user) = source.create("Users", employee("Eva")).await;
    source.create("Users", employee("Max")).await;
    source.create("Users", json!({ "USERNAME": "kim", "title": "a].b [c", "active": false })).await;
    source.create("Groups", json!({ "displayName": "Sales", "members": [{ "value": eva }] })).await;
    for (filter, count) in [
        (r#"USERNAME EQ "eva@example.org" or userName eq "kim""#, 2),
        (r#"userName eq "kim" or name.givenName sw "m""#, 2),
        (r#"userName eq "kim" and active eq true"#, 0),
        (r#"externalId eq "OBJECT-EVA""#, 0),
        (r#"not (userName eq "kim") and emails co "@MAIL""#, 2),
        (r#"emails[type eq "work" or type eq "home"].value ew "x@mail.example""#, 1),
        (r#"emails[type eq "home"].value eq "eva@mail.example""#, 0),
        (r#"title ne "a].b [c""#, 2),
        (r#"groups.display eq "sales" or title pr"#, 2),
        (r#"meta.lastModified gt "2020-01-01T00:00:00+02:00""#, 3),
    ] {
        assert_eq!(source.count("Users", filter).await, count, "{filter}");
    }
    let all = source.get("Users").await["Resources"].take();
    for (query, page) in
        [("startIndex=-1&count=1", json!([all[0]])), ("startIndex=3", json!([all[2]])), ("count=0", json!([]))]
    {
        let found = source.get(&format!("Users?{query}")).await;
        assert_eq!((&found["Resources"], &found["totalResults"]), (&page, &json!(3)), "{query}");
    }
    let selected = source.get(&format!("{user}?attributes={USER}:name.givenName,emails.type")).await;
    assert_eq!(
        selected,
        json!({ "schemas": [USER], "id": eva, "name": { "givenName": "Eva" }, "emails": [{ "type": "work" }] })
    );
    let found = source.send("POST", ".search", json!({ "filter": "members pr or title pr" })).await;
    assert_eq!(found.expect(200).json()["totalResults"], 2);
}

#[tokio::test]
async fn patch_keeps_one_primary_value_and_never_enables_by_removal() {
    let source = Source::start().await;
    let (_, user) = source.create("Users", json!({ "userName": "eva", "active": false })).await;
    let email = |name: &str, primary: bool| json!({ "value": format!("{name}@mail.example"), "primary": primary });
    let add = |name| op("add", "emails", json!([email(name, true)]));
    let operations = [
        add("a"),
        add("b"),
        add("c"),
        add("c"),
        op("remove", "emails", json!([{ "value": "B@mail.example" }])),
        remove("active"),
    ];
    let patched = source.patch(&user, &operations).await.expect(200).json();
    assert_eq!((&patched["emails"], patched.get("active")), (&json!([email("a", false), email("c", true)]), None));
    let replaced = source.send("PUT", &user, json!({ "userName": "eva" })).await.expect(200).json();
    assert_eq!((replaced.get("emails"), &replaced["active"]), (None, &json!(false)));
}

#[tokio::test]
async fn failed_patch_without_a_restriction_changes_nothing() {
    let source = Source::start().await;
    let (eva, user) = source.create("Users", employee("Eva")).await;
    let (_, group) = source.create("Groups", json!({ "displayName": "Sales", "members": [{ "value": eva }] })).await;
    for (path, operation, status, scim_type) in [
        (&user, op("replace", r#"emails[value eq "none"].type"#, "home"), 400, "noTarget"),
        (&user, json!({ "op": "remove" }), 400, "noTarget"),
        (&user, op("replace", "active", "maybe"), 400, "invalidValue"),
        (&user, op("add", "password", "a new password"), 400, "invalidPath"),
        (&user, op("move", "title", "x"), 400, "invalidSyntax"),
        (&user, op("replace", "id", "x"), 400, "mutability"),
        (&user, remove("userName"), 400, "mutability"),
        (&user, op("replace", "userName", "alice"), 409, "uniqueness"),
        (&group, op("add", "members", json!([{ "value": "absent" }])), 400, "invalidValue"),
        (&group, op("remove", "members", json!([{ "display": "Eva" }])), 400, "invalidValue"),
        (&group, json!({ "op": "remove", "path": "members", "values": [] }), 400, "invalidValue"),
        (&group, remove(r#"members[value ne "x"]"#), 400, "invalidFilter"),
    ] {
        let before = source.get(path).await;
        assert_error(
            source.patch(path, &[op("replace", "displayName", "Changed"), operation]).await,
            status,
            scim_type,
        );
        assert_eq!(source.get(path).await, before);
    }
}

#[tokio::test]
async fn token_outlives_its_owner_and_alarms_ask_for_a_new_one() {
    let mut source = Source::start().await;
    let (node, path) = (&source.nodes[0], "/api/admin/scim-sources/other/tokens");
    node.json("PUT", "/api/admin/users/bob/groups/admins", None).await.expect(204);
    node.json("PUT", "/api/admin/settings/scim.other", Some(json!({ "values": {} }))).await.expect(200);
    let created = node.json("POST", path, Some(json!({ "owner": "bob" }))).await.expect(201).json();
    source.token = created["token"].as_str().unwrap().to_owned();
    assert!(source.alarms().await.is_empty());
    for leaving in ["/api/admin/users/bob/groups/admins", "/api/admin/users/bob"] {
        node.json("DELETE", leaving, None).await.expect(204);
        source.get("Users").await;
        assert_eq!(source.alarms().await, ["scim_token_rotation_due"]);
    }
    node.json("DELETE", &format!("/api/admin/tokens/{}", created["id"].as_str().unwrap()), None).await.expect(204);
    let revoked = source.token.clone();
    source.token = format!("{}{}", &revoked[..revoked.len() - 43], "A".repeat(43));
    source.send("GET", "Users", "").await.expect(401);
    assert_eq!(source.alarms().await, ["scim_token_expiring"], "a wrong secret raises nothing");
    source.token = revoked;
    source.send("GET", "Users", "").await.expect(401);
    assert_eq!(source.alarms().await, ["scim_requests_refused", "scim_token_expiring"]);
    for (days, alarms) in [(29, vec!["scim_token_expiring"]), (31, vec![])] {
        let created = node.json("POST", path, Some(json!({ "expires_in": days * 86_400 }))).await.expect(201).json();
        source.token = created["token"].as_str().unwrap().to_owned();
        source.get("Users").await;
        assert_eq!(source.alarms().await, alarms);
    }
}

/// Adds the administrator `local`, and links them to this subject at the provider `work`.
async fn add_linked_administrator(node: &TestNode, subject: &str) {
    let secret = || "quiet maple harbor lantern".to_owned().into();
    let (groups, password) = (["admins".to_owned()].into(), Some(Password::Plain(secret())));
    ask(node, AddUser { name: "local".into(), profile: json!({}), groups, password }).await.expect("a new user");
    let login = ask(node, LogIn { username: "local".into(), password: secret() }).await.expect("the right password");
    let who = ExternalIdentity {
        upstream: "work".into(),
        subject: subject.into(),
        claims: Default::default(),
        authenticated: None,
    };
    ask(node, LinkUpstream { who, session: login.signed_in().expect("one factor").session }).await.expect("a link");
}

async fn ask<Q: Question>(node: &TestNode, question: Q) -> Q::Answer {
    node.node.handle.request(Actor::Operator, question, None).await.expect("the node is ready").0
}

#[tokio::test]
async fn leavers_duplicate_with_a_role_raises_an_alarm_until_it_is_disabled() {
    let mut source = Source::start().await;
    let node = &source.nodes[0];
    let issuer = format!("https://{}", free_address());
    let provider = json!({ "issuer": issuer, "client_id": "a", "client_secret": "b", "new_users": true });
    for (section, values) in [("upstream.work", provider), ("scim.other", json!({ "provider": "work" }))] {
        node.json("PUT", &format!("/api/admin/settings/{section}"), Some(json!({ "values": values })))
            .await
            .expect(200);
    }
    let created = node.json("POST", "/api/admin/scim-sources/other/tokens", Some(json!({}))).await.expect(201).json();
    source.token = created["token"].as_str().unwrap().to_owned();
    let (_, eva) = source.create("Users", employee("Eva")).await;
    add_linked_administrator(node, "object-Eva").await;
    source.patch(&eva, &[op("replace", "title", "Engineer")]).await.expect(200);
    assert!(source.alarms().await.is_empty());

    for is_deleted in [false, true] {
        match is_deleted {
            false => source.patch(&eva, &[op("replace", "active", false)]).await.expect(200),
            true => source.send("DELETE", &eva, "").await.expect(204),
        };
        assert_eq!(source.alarms().await, ["scim_requests_refused"]);
        let status = node.json("GET", "/api/admin/status", None).await.expect(200).json();
        assert!(status["alarm_details"].to_string().contains(r#"\"local\""#), "{status}");
        for disabled in [true, false] {
            ask(node, SetDisabled { name: "local".into(), disabled }).await.unwrap();
            assert!(source.alarms().await.is_empty());
        }
    }
}

#[tokio::test]
async fn collections_accept_a_trailing_slash() {
    let source = Source::start().await;
    for (endpoint, name) in [("Users/", "userName"), ("Groups/", "displayName")] {
        source.create(endpoint, json!({ name: "eva" })).await;
        assert_eq!(source.count(endpoint, "id pr").await, 1);
        assert_eq!(source.count(endpoint, "externalId pr").await, 0);
    }
}

#[tokio::test]
async fn refused_request_applies_only_its_net_deactivation_and_raises_an_alarm() {
    let source = Source::start().await;
    let (_, user) = source.create("Users", json!({ "userName": "eva" })).await;
    source.nodes[0].json("PATCH", "/api/admin/users/eva", Some(json!({ "protected": true }))).await.expect(204);
    let (active, unknown) = (|value: bool| op("replace", "active", value), op("add", "shoeSize", "9"));
    let patch = |operations: &[&Value]| json!({ "Operations": operations });
    for (method, body, status, before, after) in [
        ("PATCH", patch(&[&unknown, &active(false)]), 400, true, false),
        ("PATCH", patch(&[&json!({ "op": "replace", "value": { "active": "False", "x": 1 } })]), 400, true, false),
        ("PATCH", patch(&[&active(false), &op("add", "userName", "alice")]), 409, true, false),
        ("PATCH", patch(&[&active(false), &active(true), &unknown]), 400, true, true),
        ("PATCH", patch(&[&active(true), &unknown]), 400, false, false),
        ("PUT", json!({ "userName": "alice", "active": false }), 409, true, false),
        ("PUT", json!({ "userName": "eva", "shoeSize": "9", "Active": "False" }), 400, true, false),
        ("DELETE", Value::Null, 403, true, false),
    ] {
        source.patch(&user, &[active(before)]).await.expect(200);
        assert!(source.alarms().await.is_empty());
        source.send(method, &user, &body).await.expect(status);
        let read = source.get(&user).await;
        assert_eq!((&read["active"], &read["userName"]), (&json!(after), &json!("eva")), "{body}");
        assert_eq!(source.alarms().await, ["scim_requests_refused"]);
    }
}

#[tokio::test]
async fn alarm_for_an_unreadable_deactivation_lasts_until_active_is_written() {
    let source = Source::start().await;
    let (_, user) = source.create("Users", json!({ "userName": "eva" })).await;
    for (refused, lasts) in [(op("replace", "active", "maybe"), true), (op("add", "shoeSize", "9"), false)] {
        for active in [false, true] {
            source.patch(&user, &[op("replace", "active", true)]).await.expect(200);
            source.patch(&user, std::slice::from_ref(&refused)).await.expect(400);
            source.patch(&user, &[op("replace", "title", format!("{lasts} {active}"))]).await.expect(200);
            assert_eq!(source.alarms().await, Vec::from_iter(lasts.then_some("scim_requests_refused")));
            source.patch(&user, &[op("replace", "active", active)]).await.expect(200);
            assert!(source.alarms().await.is_empty());
        }
    }
}

#[tokio::test]
async fn refused_request_removes_members_but_adds_none() {
    let source = Source::start().await;
    let mut ids = Vec::new();
    for name in ["stays", "leaves", "joins"] {
        ids.push(source.create("Users", json!({ "userName": name })).await.0);
    }
    let (stays, leaves, joins) = (&*ids[0], &*ids[1], &*ids[2]);
    let (_, group) = source.create("Groups", json!({ "displayName": "Sales" })).await;
    source.nodes[0].json("PATCH", "/api/admin/groups/Sales", Some(json!({ "protected": true }))).await;
    let patch = |operations: &[Value]| json!({ "Operations": operations });
    let unreadable = op("add", "members", json!([{ "display": "stays" }]));
    for (method, body, remaining) in [
        ("PATCH", patch(&[op("add", "members", vec![joins, "absent"]), op("remove", "members", vec![leaves])]), 1),
        ("PATCH", patch(&[op("replace", "members", vec![stays, joins]), op("add", "color", "red")]), 1),
        ("PATCH", patch(&[remove("members"), unreadable]), 2),
        ("PUT", json!({ "displayName": "Sales", "color": "red", "members": [stays, joins] }), 1),
        ("PUT", json!({ "displayName": "Sales", "member": [stays] }), 2),
        ("DELETE", Value::Null, 0),
    ] {
        source.patch(&group, &[op("replace", "members", vec![stays, leaves])]).await.expect(204);
        source.send(method, &group, &body).await.expect(if method == "DELETE" { 403 } else { 400 });
        let expected = [json!([]), json!([stays]), json!([leaves, stays])];
        assert_eq!(source.members(&group).await, expected[remaining], "{body}");
    }
}

#[tokio::test]
async fn oversized_nested_and_malformed_requests_are_refused() {
    let source = Source::start().await;
    let (_, user) = source.create("Users", employee("Eva")).await;
    for (body, status, scim_type) in [
        (json!({ "userName": "x".repeat(64 << 10) }).to_string(), 413, ""),
        (format!(r#"{{"name":{}{}}}"#, "[".repeat(20_000), "]".repeat(20_000)), 400, "invalidSyntax"),
        (json!({ "userName": "max", "roles": vec!["x"; 101] }).to_string(), 400, "invalidValue"),
        (json!({ "userName": "max", "USERNAME": "kim" }).to_string(), 400, "invalidSyntax"),
        (json!({ "userName": "max", "shoeSize": "9" }).to_string(), 400, "invalidSyntax"),
        ("{}".to_owned(), 400, "invalidValue"),
    ] {
        assert_error(source.send("POST", "Users", body).await, status, scim_type);
    }
    let (deep, long) = (format!("{}id pr{}", "(".repeat(65), ")".repeat(65)), ["id pr"; 200].join(" or "));
    for filter in [deep.as_str(), long.as_str(), "", "shoeSize pr", "active gt true", r#"meta.created gt "today""#] {
        assert_error(source.send("GET", &format!("Users?filter={filter}"), "").await, 400, "invalidFilter");
    }
    assert_error(source.patch(&user, &vec![remove("title"); 101]).await, 413, "");
    assert_error(source.patch("Groups/any", &vec![remove("members"); 1001]).await, 413, "");
    let amplified =
        [op("add", "roles", vec!["a", "b"]), op("add", "roles.display", "x".repeat(20_000)), remove("roles")];
    assert_error(source.patch(&user, &amplified).await, 400, "invalidValue");
    assert_error(source.send("POST", "Bulk", "").await, 404, "");
    assert_error(source.send("POST", "Schemas", "").await, 405, "");
}

#[tokio::test]
async fn token_reaches_only_its_own_active_source() {
    let mut source = Source::start().await;
    let (_, user) = source.create("Users", employee("Eva")).await;
    source.token = add_source(&source.nodes[0], "other").await;
    assert_eq!(source.get("Users").await["totalResults"], 0);
    for method in ["GET", "PUT", "DELETE"] {
        assert_error(source.send(method, &user, employee("Eva")).await, 404, "");
    }
    let (node, section) = (&source.nodes[0], "/api/admin/settings/scim.other");
    node.json("PATCH", section, Some(json!({ "values": { "paused": true } }))).await.expect(200);
    assert_error(source.send("GET", "Users", "").await, 503, "");
    node.json("DELETE", section, None).await.expect(204);
    assert_error(source.send("GET", "Users", "").await, 401, "");
    let with_session = node.json("GET", "/scim/v2/Users", None).await.expect(401);
    assert!(with_session.header("www-authenticate").starts_with("Bearer"));
    let admin = node.json("POST", "/api/admin/tokens", Some(json!({ "name": "script", "role": "admin" }))).await;
    source.token = admin.expect(201).json()["token"].as_str().expect("a token").to_owned();
    assert_error(source.send("GET", "Users", "").await, 403, "");
}

#[tokio::test]
async fn alternative_spellings_are_accepted_and_member_lists_are_limited() {
    let source = Source::start().await;
    let body = json!({ "userName": "eva", "roles": [{ "value": "r1", "displayName": "Reader" }] });
    let (eva, user) = source.create("Users", body).await;
    assert_eq!(source.get(&user).await["roles"][0]["display"], "Reader");
    assert_eq!(source.count("Users", "not(title pr)").await, 1);
    let group = json!({ "displayName": "Sales", "members": vec![eva; 50_001] });
    assert_error(source.send("POST", "Groups", group).await, 400, "invalidValue");
}

#[tokio::test]
async fn body_with_too_many_values_is_refused_before_it_is_parsed() {
    let source = Source::start().await;
    // The list is not closed, so a body that reaches the parser is a syntax error.
    let send = async |item: &str, count| {
        source.send("POST", "Groups", format!(r#"{{"displayName":"g","members":[{}"#, item.repeat(count))).await
    };
    for (item, count) in [(r#"{"":0},"#, 70_000), ("[0],", 200_000), ("0,", 800_000)] {
        assert_error(send(item, count).await, 413, "");
    }
    // The most members that a list may have, and brackets in strings.
    for (item, count) in [(r#"{"value":"a","type":"User"},"#, 50_000), (r#""\"{{{{{{{{","#, 10_000)] {
        assert_error(send(item, count).await, 400, "invalidSyntax");
    }
}

#[tokio::test]
async fn duplicate_is_reported_with_a_command_and_its_alarm_outlasts_the_source() {
    let source = Source::start().await;
    let node = &source.nodes[0];
    let (_, user) = source.create("Users", employee("Eva")).await;
    node.json("POST", "/api/admin/users", Some(json!({ "username": "eva" }))).await.expect(201);
    let warnings = node.admin_get("status").await["warnings"].to_string();
    assert!(warnings.contains("`symbolon user merge eva eva@example.org`"), "{warnings}");
    assert!(source.alarms().await.is_empty());

    source.patch(&user, &[op("replace", "active", false)]).await.expect(200);
    node.json("DELETE", "/api/admin/settings/scim.hr?wait=0", None).await.expect(200);
    assert_eq!(source.alarms().await, ["scim_requests_refused"]);
    node.json("POST", "/api/admin/users/eva/separate?wait=0", Some(json!({}))).await.expect(200);
    assert!(source.alarms().await.is_empty());
}

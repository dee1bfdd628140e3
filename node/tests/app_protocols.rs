//! Forward auth, LDAP, SAML and MCP apps in the admin API, the CLI and the console.

use std::io::{Read, Write};

use serde_json::{Value, json};
use symbolon_core::state::AppProtocol;
use symbolon_server::recipes::{built_in_recipe, protocols};

use crate::common::browser::{ISSUER, html};
use crate::common::process::split_args;
use crate::common::solo::SingleNode;
use crate::common::{TestNode, path_in};

fn metadata(acs_url: &str) -> String {
    format!(
        r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://crm.example/sp">
<SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
<AssertionConsumerService index="0" Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="{acs_url}"/>
</SPSSODescriptor></EntityDescriptor>"#
    )
}

/// Serves one response on a loopback port, and returns its URL.
#[allow(clippy::disallowed_methods, reason = "the command blocks while it fetches the document")]
fn serve_once(status: u16, body: String) -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("http://{}/metadata", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a connection");
        assert!(stream.read(&mut [0; 4096]).expect("a request") > 0);
        write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len()).expect("it is read");
    });
    url
}

#[test]
fn commands_add_show_and_delete_each_kind_of_app() {
    let node = SingleNode::with_usable_issuer();
    let run = |line: &str| node.run_json(&split_args(line), "");
    let file = path_in(node.dir.path(), "sp.xml");
    std::fs::write(&file, metadata("https://crm.example/mellon/postResponse")).expect("our directory");
    for (id, arguments, protocol, has_secret) in [
        ("wiki", "wiki.example,*.home.example protect=yes --as NGINX", "forward_auth", false),
        ("mail", "ldap=true", "ldap", true),
        ("crm", &format!("saml_metadata={file}"), "saml", false),
        ("tools", "mcp_resource=https://tools.example/mcp scope=tools", "mcp", true),
    ] {
        let added = run(&format!("app add {id} {arguments} for=staff"));
        assert_eq!((&added["protocol"], added["client_secret"].is_string()), (&json!(protocol), has_secret), "{id}");
        let shown = run(&format!("app show {id}"));
        assert_eq!((&shown["protocol"], &shown["grant_types"]), (&json!(protocol), &json!([])), "{id}");
        for format in added["formats"].as_array().expect("formats") {
            let settings = run(&format!("app settings {id} --as {}", format.as_str().expect("a name")));
            assert_eq!((&settings["format"], settings["settings"][0].is_object()), (format, true), "{id}");
            assert_eq!(settings["client_secret"], json!(has_secret.then_some("THE_SECRET")), "{id}");
        }
        assert!(
            node.run_failing(&["app", "set", id, "redirect_uris=https://a.example/back"]).contains("redirect_uris")
        );
        let why = |user: &str| node.run(&["why", user, id], "").status.code();
        assert_eq!((why("bob"), why("alice")), (Some(0), Some(4)), "{id}");
    }
    let origins = run("app show wiki")["origins"].clone();
    assert!(origins.as_array().expect("a list").contains(&json!("https://*.home.example")), "{origins}");
    let listed = String::from_utf8_lossy(&node.run(&["app", "list"], "").stdout).into_owned();
    assert!(listed.lines().any(|line| line.starts_with("wiki") && line.contains("forward_auth")), "{listed}");

    for (id, field, item) in [
        ("wiki", "origins", "Notes.example:443/"),
        ("wiki", "origins", "https://bücher.example"),
        ("tools", "mcp_blocked_clients", "App.Example"),
    ] {
        let before = run(&format!("app show {id}"))[field].clone();
        assert_ne!(run(&format!("app set {id} {field}+={item}"))[field], before, "{item}");
        assert_eq!(run(&format!("app set {id} {field}-={item}"))[field], before, "{item}");
    }

    let url = serve_once(200, metadata("https://crm.example/acs2"));
    assert_eq!(
        run(&format!("app set crm saml_metadata={url}"))["saml_acs_urls"],
        json!(["https://crm.example/acs2"])
    );
    assert!(!node.run_failing(&split_args("app add mail ldap=true")).contains("recipe="), "it has no recipe");
    run("app delete mail");
    assert_eq!(run("client add Mail client_id=mail ldap=true")["protocol"], "ldap");
}

#[test]
fn app_add_refuses_unusable_input_and_selects_recipes() {
    let node = SingleNode::with_usable_issuer();
    let large = path_in(node.dir.path(), "large.xml");
    std::fs::write(&large, " ".repeat((1 << 20) + 1)).expect("our directory");
    for (arguments, named) in [
        ("https://wiki.example protect=true --as iis", "nginx"),
        ("https://wiki.example protect=true ldap=true", "ldap"),
        ("https://wiki.example protect=true recipe=grafana", "grafana"),
        ("ldap=true pkce_optional=true", "pkce_optional"),
        ("protocol=saml", "saml_metadata="),
        ("https://wiki.example forward-auth=true", "protect=true"),
        ("saml_acs_urls=https://crm.example/acs", "saml_entity_id"),
        ("saml_metadata=absent.xml", "absent.xml"),
        ("saml_metadata=http://crm.invalid/metadata", "https"),
        (&format!("saml_metadata={large}"), "1024 KiB"),
        (&format!("saml_metadata={}", serve_once(404, String::new())), "404"),
    ] {
        let refused = node.run_failing(&split_args(&format!("app add site {arguments}")));
        assert!(refused.contains(named), "{arguments}: {refused}");
    }
    assert_eq!(node.run_json(&["app", "list"], ""), json!([]));

    // A recipe selects its protocol, unless the arguments describe an OAuth client.
    let is_own = |(protocol, recipe): &(AppProtocol, protocols::ProtocolRecipe)| {
        *protocol == AppProtocol::ForwardAuth && built_in_recipe(recipe.name).is_none()
    };
    let (_, recipe) = protocols::all_recipes().find(is_own).expect("a forward auth recipe");
    assert_eq!(node.run_json(&["recipe", "show", recipe.name], "")["protocol"], "forward_auth");
    for (address, protocol) in [("https://a.example", "forward_auth"), ("https://a.example/callback", "openid")] {
        node.run_json(&["app", "add", recipe.name, address], "");
        assert_eq!(node.run_json(&["app", "show", recipe.name], "")["protocol"], protocol);
        node.run_json(&["app", "delete", recipe.name], "");
    }
}

async fn start_node() -> TestNode {
    TestNode::start_with_admin(&[("SYMBOLON_HTTP__ADDRESS", "http://127.0.0.1:8080")]).await
}

async fn stored_app(world: &TestNode, id: &str) -> Value {
    world.admin_get(&format!("clients/{id}")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn console_adds_each_kind_and_shows_only_what_applies() {
    let world = start_node().await;
    let (mut alice, mut bob) = (world.browser_for("alice").await, world.browser_for("bob").await);
    let chooser = html(&alice.get("/ui/apps/new").await.expect(200));
    let document = metadata("https://crm.example/acs");
    for (kind, id, fields, file, has_secret) in [
        ("forward_auth", "wiki", vec![("origins", "*.home.example\r\nwiki.example")], "", false),
        ("ldap", "mail", vec![], "", true),
        ("saml", "crm", vec![], &*document, false),
        ("mcp", "tools", vec![("mcp_resource", "https://tools.example/mcp"), ("scope", "tools")], "", true),
    ] {
        let path = format!("/ui/apps/new/protocol?kind={kind}");
        assert!(chooser.contains(&format!("{path}\"")), "{kind}");
        bob.get(&path).await.expect(403);
        alice.get(&path).await.expect(200);
        alice.upload(&path, &fields, file).await.expect(400);
        let form = [fields, vec![("name", id)]].concat();
        let added = html(&alice.upload(&path, &form, file).await.expect(200));
        assert!(!added.contains("THE_SECRET") && !added.contains("/trial"), "{added}");
        assert_eq!(stored_app(&world, id).await["protocol"], kind);
        alice.upload(&path, &form, file).await.expect(400);

        let page = html(&alice.get(&format!("/ui/apps/{id}")).await.expect(200));
        assert!(!page.contains("redirect_uris") && !page.contains("/trial"), "{page}");
        assert_eq!(page.contains(&format!("/ui/apps/{id}/secret")), has_secret, "{kind}");
        assert_eq!(page.contains(&format!("/ui/apps/{id}/certificate")), kind == "saml", "{kind}");
        let settings = html(&alice.get(&format!("/ui/apps/{id}/settings")).await.expect(200));
        assert_eq!(settings.contains("THE_SECRET"), has_secret, "{kind}");
        let listed = html(&alice.get(&format!("/ui/apps?kind={kind}")).await.expect(200));
        assert_eq!(listed.matches("<th scope=\"row\">").count(), 1, "{listed}");
    }
    let nginx = html(&alice.get("/ui/apps/wiki/settings?as=nginx").await.expect(200));
    assert!(nginx.contains("?as=nginx\" aria-current") && nginx.contains("auth_request"), "{nginx}");

    let portal = html(&bob.get("/ui/my-apps").await.expect(200));
    for link in ["https://wiki.example/".to_owned(), format!("{ISSUER}/saml/crm/login")] {
        assert!(portal.contains(&format!("href=\"{link}\"")), "{link}: {portal}");
    }
    assert!(!portal.contains("<span>mail</span>") && !portal.contains("<span>tools</span>"), "{portal}");
    world.json("PATCH", "/api/admin/clients/wiki", Some(json!({ "for": [] }))).await.expect(200);
    let start = json!({ "client_uri": "https://crm.example/start" });
    world.json("PATCH", "/api/admin/clients/crm", Some(start)).await.expect(200);
    let portal = html(&bob.get("/ui/my-apps").await.expect(200));
    assert!(!portal.contains("wiki.example"), "{portal}");
    assert!(portal.contains("href=\"https://crm.example/start\"") && !portal.contains("/saml/crm/login"), "{portal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn console_and_api_change_only_the_edited_fields() {
    let world = start_node().await;
    let profile = json!({
        "client_id": "wiki", "client_name": "Wiki", "protect": true, "origins": ["https://wiki.example"],
        "token_groups": [],
    });
    world.json("POST", "/api/admin/clients", Some(profile)).await.expect(201);
    let mut alice = world.browser_for("alice").await;
    assert!(html(&alice.get("/ui/apps/wiki").await.expect(200)).contains(">[]</textarea>"));
    let form = [("name", "Notes"), ("origins", "notes.example"), ("current_names", "on"), ("token_groups", "[]")];
    alice.post("/ui/apps/wiki", &form).await.expect(303);
    let mut client = stored_app(&world, "wiki").await;
    let fields = ["client_name", "origins", "current_names", "token_groups"].map(|name| client[name].clone());
    assert_eq!(fields, [json!("Notes"), json!(["https://notes.example"]), json!(true), json!([])]);

    let log = html(&alice.get("/ui/audit").await.expect(200));
    assert!(log.contains("Site URLs") && !log.contains("origins"), "fields have the form's labels: {log}");

    let refused = html(&alice.post("/ui/apps/wiki", &[("name", "Kept"), ("origins", "ftp://a")]).await.expect(400));
    assert!(refused.contains("aria-invalid=\"true\"") && refused.contains(">ftp://a<"), "{refused}");
    assert!(refused.contains("value=\"Kept\""), "{refused}");

    let path = "/api/admin/clients/wiki";
    assert_eq!(world.json("PUT", path, Some(client.clone())).await.expect(200).json()["changed"], false);
    client["protocol"] = json!("saml");
    world.json("PUT", path, Some(client)).await.expect_error(400, "invalid");
    let connection = world.json("GET", &format!("{path}/connection"), None).await.expect(200).json();
    assert_eq!((&connection["issuer"], connection["nodes"].as_array().map(Vec::len)), (&json!(ISSUER), Some(1)));
}

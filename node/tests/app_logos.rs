//! App logos: which images are accepted, and their life cycle in the API, the console and the CLI.

use std::path::Path;

use http_body_util::Full;
use hyper::Request;
use serde_json::json;
use symbolon_core::state::MAX_APP_LOGO_BYTES;
use symbolon_server::recipes::built_in_recipe;
use symbolon_server::setup::branding::Logo;

use crate::common::browser::html;
use crate::common::solo::SingleNode;
use crate::common::{TestNode, TestResponse, path_in};

const PNG: &[u8] = b"\x89PNG\r\n\x1a\n and more";
const LOGO_PATH: &str = "/api/admin/clients/wiki/logo";

fn svg(content: &str) -> String {
    format!(r#"<svg xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink">{content}</svg>"#)
}

fn parse(text: &str) -> Result<&'static str, String> {
    Logo::parse(text.as_bytes(), MAX_APP_LOGO_BYTES).map(|logo| logo.content_type)
}

async fn add_wiki(world: &TestNode) {
    let app = json!({
        "client_id": "wiki",
        "client_name": "Wiki",
        "client_uri": "https://wiki.example",
        "redirect_uris": ["https://wiki.example/back"],
        "scope": "openid",
        "consent_required": true,
    });
    world.json("POST", "/api/admin/clients", Some(app)).await.expect(201);
}

async fn start_node() -> TestNode {
    let world = TestNode::start_with_admin(&[]).await;
    add_wiki(&world).await;
    world
}

async fn put(world: &TestNode, path: &str, image: &[u8]) -> TestResponse {
    let login = world.login("alice", "alice123").await;
    let request = Request::put(path).header("cookie", login.header("set-cookie").split(';').next().expect("a pair"));
    world.send(request.body(Full::from(image.to_vec())).expect("a request")).await
}

/// The URL of the first app logo on a page.
fn logo_url(page: &str) -> Option<&str> {
    page[page.find("/ui/assets/apps/")?..].split('"').next()
}

#[test]
fn svg_with_active_or_external_content_is_refused() {
    for content in [
        "<script>alert(1)</script>",
        r#"<s:script xmlns:s="http://www.w3.org/2000/svg"/>"#,
        r#"<img xmlns="http://www.w3.org/1999/xhtml"/>"#,
        "<foreignObject/>",
        r#"<g onload="alert(1)"/>"#,
        r#"<a href="&#106;avascript:alert(1)"/>"#,
        r#"<a><set attributeName="xlink:href" to="javascript:alert(1)"/></a>"#,
        r#"<use xlink:href="https://cdn.example/a.svg#b"/>"#,
        r#"<image href="data:image/svg+xml,x"/>"#,
        r#"<g fill="URL( 'https://cdn.example/a' )"/>"#,
        r#"<g style="fill:u\72l(https://cdn.example/a)"/>"#,
        "<style>@im<!-- -->port 'https://cdn.example/a';</style>",
        "<style><![CDATA[g { fill: url(//cdn.example/a) }]]></style>",
        "<g>",
    ] {
        assert!(parse(&svg(content)).is_err(), "{content}");
    }
    for prolog in [r#"<!DOCTYPE svg [<!ENTITY a "b">]>"#, r#"<?xml-stylesheet href="https://cdn.example/a"?>"#] {
        assert!(parse(&format!("{prolog}{}", svg(""))).is_err(), "{prolog}");
    }
}

#[test]
fn svg_that_is_slow_to_parse_is_refused() {
    let nested = |depth: usize| format!("{}{}", "<g>".repeat(depth), "</g>".repeat(depth));
    let declarations: String = (0..500).map(|number| format!(" xmlns:n{number}='urn:a'")).collect();
    assert!(parse(&svg(&nested(20).repeat(50))).is_ok());
    assert!(parse(&svg(&nested(1000))).is_err());
    assert!(parse(&svg(&format!("<g{declarations}>{}</g>", "<g/>".repeat(500)))).is_err());
}

#[test]
fn self_contained_svg_is_accepted() {
    let doctype =
        r#"<!DOCTYPE svg PUBLIC "-//W3C//DTD SVG 1.1//EN" "http://www.w3.org/Graphics/SVG/1.1/DTD/svg11.dtd">"#;
    for image in [
        svg(r##"<linearGradient id="a"/><g fill="url(#a)" transform="scale(2)"/><use xlink:href="#a"/>"##),
        svg("<style>.a { fill: url('#a') }</style><text>R &amp; D</text>"),
        svg(r#"<image href="data:image/png;base64,AAAA"/>"#),
        svg(r#"<image href="data:image/jpg;base64,AAAA"/>"#),
        format!("\u{feff}<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{doctype}\n{}", svg("")),
    ] {
        assert_eq!(parse(&image), Ok("image/svg+xml"), "{image}");
    }
}

#[test]
fn bundled_logos_are_valid_and_belong_to_recipes() {
    let files = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("web/logos")).expect("a directory");
    for path in files.map(|file| file.expect("a file").path()).filter(|path| !path.ends_with("README.md")) {
        assert!(path.file_stem().and_then(|name| built_in_recipe(name.to_str()?)).is_some(), "{path:?}");
        assert_eq!(parse(&std::fs::read_to_string(&path).expect("text")), Ok("image/svg+xml"), "{path:?}");
    }
}

#[tokio::test]
async fn api_stores_a_logo_until_its_app_is_deleted() {
    let world = start_node().await;
    world.json("GET", LOGO_PATH, None).await.expect_error(404, "not_found");
    put(&world, "/api/admin/clients/absent/logo", PNG).await.expect_error(404, "not_found");
    let mut largest = PNG.to_vec();
    largest.resize(MAX_APP_LOGO_BYTES, 0);
    put(&world, LOGO_PATH, &largest).await.expect(204);
    assert_eq!(put(&world, &format!("{LOGO_PATH}?wait=all"), &largest).await.expect(200).json()["changed"], false);
    put(&world, LOGO_PATH, &[&largest[..], b"x"].concat()).await.expect_error(413, "too_large");
    put(&world, LOGO_PATH, b"GIF89a").await.expect_error(400, "invalid");
    put(&world, LOGO_PATH, svg("<script/>").as_bytes()).await.expect_error(400, "invalid");
    let stored = world.json("GET", LOGO_PATH, None).await.expect(200);
    assert!(stored.header("content-type") == "image/png" && stored.body == largest);

    world.json("DELETE", LOGO_PATH, None).await.expect(204);
    world.get("/ui/assets/apps/wiki").await.expect(404);
    put(&world, LOGO_PATH, PNG).await.expect(204);
    world.json("DELETE", "/api/admin/clients/wiki", None).await.expect(204);
    world.get("/ui/assets/apps/wiki").await.expect(404);
    add_wiki(&world).await;
    world.json("GET", LOGO_PATH, None).await.expect(404);
}

#[tokio::test]
async fn console_uploads_a_logo_that_pages_show() {
    let world = start_node().await;
    let mut alice = world.browser_for("alice").await;
    for refused in [svg("<script/>"), svg(&" ".repeat(200_000)), String::new()] {
        let page = html(&alice.upload("/ui/apps/wiki/logo", &[], &refused).await.expect(400));
        assert!(page.contains(r#"class="err" id="logo-help""#) && logo_url(&page).is_none(), "{page}");
    }
    alice.upload("/ui/apps/wiki/logo", &[], &svg("")).await.expect(303);
    let url = logo_url(&html(&alice.get("/ui/apps/wiki").await)).expect("a logo").to_owned();
    let request = "client_id=wiki&response_type=code&scope=openid&redirect_uri=https://wiki.example/back&\
                   code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256";
    for path in ["/ui/apps", "/ui/my-apps", &format!("/ui/consent?{request}")] {
        assert_eq!(logo_url(&html(&alice.get(path).await.expect(200))), Some(url.as_str()), "{path}");
    }
    assert_eq!(logo_url(&html(&world.get(&format!("/ui/sign-in?{request}")).await)), Some(url.as_str()));
    assert!(html(&alice.get("/ui/apps/new").await).contains("/ui/assets/recipes/grafana"));
    for path in [url.as_str(), "/ui/assets/recipes/grafana"] {
        let image = world.get(path).await.expect(200);
        assert_eq!(image.header("content-type"), "image/svg+xml");
        assert_eq!(image.header("x-content-type-options"), "nosniff");
        assert!(image.header("content-security-policy").contains("sandbox"));
        assert!(image.header("cache-control").starts_with("public"));
    }

    alice.upload("/ui/apps/wiki/logo", &[], &svg("<g/>")).await.expect(303);
    assert_eq!(world.get(&url).await.header("cache-control"), "no-cache", "the URL names an earlier version");
    alice.upload("/ui/apps/wiki/logo", &[("remove", "yes")], "").await.expect(303);
    assert_eq!(logo_url(&html(&alice.get("/ui/my-apps").await)), None);
}

#[test]
fn command_uploads_and_removes_a_logo() {
    let node = SingleNode::start("");
    node.run_json(&["client", "add", "Wiki", "client_id=wiki"], "");
    let file = path_in(node.dir.path(), "logo");
    std::fs::write(&file, PNG).expect("our file");
    for (argument, is_changed) in [(&*file, true), (&*file, false), ("--remove", true), ("--remove", false)] {
        assert_eq!(node.run_json(&["app", "logo", "wiki", argument], "")["changed"], is_changed, "{argument}");
    }
    assert!(node.run_failing(&["app", "logo", "wiki", &node.config()]).contains("symbolon.toml"));
}

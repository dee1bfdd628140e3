//! The operator's branding: which settings are accepted or refused, and how pages use them.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use symbolon_server::config::{Accent, Settings, parse};
use symbolon_server::setup::branding::{Logo, MAX_LOGO_BYTES};

use crate::common::browser::html;
use crate::common::{TestNode, init_node_dir};

const SVG: &str =
    "<?xml version=\"1.0\"?>\n<!-- ours -->\n<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 1 1\"/>";

fn read(bytes: &[u8]) -> Result<&'static str, String> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(file.path(), bytes).expect("our file");
    Logo::read(file.path()).map(|logo| logo.content_type).map_err(|error| error.to_string())
}

fn settings(option: &str) -> Result<Settings, String> {
    let text = format!("[pages]\n{option}\n");
    parse(Path::new("/s.toml"), &text, []).map_err(|problems| problems[0].to_string())
}

#[test]
fn logo_format_is_detected_from_content() {
    assert_eq!(read(b"\x89PNG\r\n\x1a\n and more"), Ok("image/png"));
    assert_eq!(read(b"\xff\xd8\xff\xe0"), Ok("image/jpeg"));
    assert_eq!(read(b"RIFF\x10\0\0\0WEBPVP8 "), Ok("image/webp"));
    assert_eq!(read(SVG.as_bytes()), Ok("image/svg+xml"));
    let others = ["", "GIF89a", "<svg>", "RIFF....WAVE", "<?xml"].map(str::to_owned);
    let wrapped = ["<html>", "<svgx>", "alert()//"].map(|first| format!("{first}{SVG}"));
    for other in others.into_iter().chain(wrapped) {
        assert_eq!(read(other.as_bytes()), Err("is not a PNG, JPEG, WebP or SVG image".to_owned()), "{other:?}");
    }
    let longest = usize::try_from(MAX_LOGO_BYTES).expect("it is small");
    let mut long = SVG.as_bytes().to_vec();
    long.resize(longest, b' ');
    assert_eq!(read(&long), Ok("image/svg+xml"));
    long.push(b' ');
    assert_eq!(read(&long), Err("is larger than 64 KiB".to_owned()));
}

#[test]
fn white_text_must_be_readable_on_the_colour() {
    let style = Accent::parse("#1d4ED8").expect("a dark blue").style_sheet();
    assert!(style.starts_with(":root { --accent: #1d4ed8; }"), "{style}");
    let problem = settings("accent = \"#ffcc00\"").expect_err("yellow is too light");
    let expected = "/s.toml:2: pages.accent: \"#ffcc00\" is too light: white text on it has a contrast ratio of \
                    1.5:1, and 4.5:1 is required; try ";
    let (_, rest) = problem.split_once(expected).unwrap_or_else(|| panic!("{problem}"));
    let darker = rest.split(' ').next().expect("a colour");
    Accent::parse(darker).expect("what the error names is right");
    for wrong in ["blue", "#fff", "#12345g", "#+12345", "0b6a5c", "#0b6a5c;", "#é1234"] {
        let problem = settings(&format!("accent = \"{wrong}\"")).expect_err("it is no colour");
        assert!(problem.ends_with("is not a valid color; expected a value such as #0b6a5c"), "{problem}");
    }
    settings("accent = \"\"").expect("none is right too");
    assert!(settings(&format!("name = \"{}\"", "n".repeat(61))).expect_err("a long name").contains("60 characters"));
    assert!(settings("name = \"a\\nb\"").expect_err("two lines").contains("one line"));
}

#[tokio::test]
async fn pages_use_the_configured_branding() {
    let dir = init_node_dir();
    std::fs::write(dir.path().join("node/logo"), SVG).expect("our directory");
    let look = [
        ("SYMBOLON_HTTP__PLAIN", "true"),
        ("SYMBOLON_PAGES__NAME", "Kestrel <Supply>"),
        ("SYMBOLON_PAGES__LOGO", "logo"),
        ("SYMBOLON_PAGES__ACCENT", "#1d4ed8"),
    ];
    let world = TestNode::start_in(dir, &look).await;
    let page = world.get("/ui/sign-in?to=/ui/account").await.expect(200);
    assert!(page.header("content-security-policy").contains("style-src 'self';"));
    let html = String::from_utf8(page.body.to_vec()).expect("text");
    assert!(html.contains("Kestrel &#60;Supply&#62;") && html.contains("src=\"/ui/assets/logo\""), "{html}");
    let style = world.get("/ui/assets/accent.css").await.expect(200);
    assert_eq!(style.header("content-type"), "text/css");
    let logo = world.get("/ui/assets/logo").await.expect(200);
    assert_eq!((logo.header("content-type"), &*logo.body), ("image/svg+xml", SVG.as_bytes()));
    // An SVG that is opened as a page runs nothing.
    assert!(logo.header("content-security-policy").contains("sandbox"));
    assert_eq!(logo.header("x-content-type-options"), "nosniff");
}

#[tokio::test]
async fn pages_have_no_branding_by_default() {
    let world = TestNode::start_plain().await;
    world.get("/ui/assets/logo").await.expect_error(404, "not_found");
    world.get("/ui/assets/accent.css").await.expect_error(404, "not_found");
}

fn svg(attributes: &str) -> Vec<u8> {
    format!("<svg xmlns=\"http://www.w3.org/2000/svg\" {attributes}/>").into_bytes()
}

#[test]
fn logo_is_a_wordmark_if_it_is_twice_as_wide_as_high() {
    let png = |width: u32| [&b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR"[..], &width.to_be_bytes(), &[0, 0, 0, 60]].concat();
    for (image, expected) in [
        (png(120), true),
        (png(119), false),
        (png(120)[..18].to_vec(), false),
        (svg("width='300px' height='60'"), true),
        (svg("width='100%' height='100%' viewBox='0, 0, 50.5, 10'"), true),
        (svg("width='9mm' height='9mm' viewBox='0 0 50 10'"), false),
        (svg("width='10mm' height='1cm'"), false),
        (svg("viewBox='0 0 0 0'"), false),
        (svg(""), false),
    ] {
        let logo = Logo::from_bytes(image).expect("an image");
        assert_eq!(logo.is_wordmark, expected, "{logo:?}");
    }
}

#[tokio::test]
async fn dark_logo_replaces_the_backdrop_until_it_is_removed() {
    const PAGES: &str = "/api/admin/settings/pages";
    let world = TestNode::start_member().await;
    let patch = async |values: Value| world.json("PATCH", PAGES, Some(json!({ "values": values }))).await;
    let page = async || html(&world.get("/ui/sign-in?to=/ui/account").await);
    let [light, dark] = [svg("viewBox='0 0 5 1'"), svg("viewBox='0 0 10 2'")].map(|mut image| {
        image.resize(symbolon_core::state::MAX_SITE_LOGO_BYTES, b' ');
        image
    });
    patch(json!({ "logo": STANDARD.encode(&light), "dark_logo": STANDARD.encode(&dark) })).await.expect(200);
    assert!(html(&patch(json!({ "dark_logo": "AAAA" })).await.expect(400)).contains("dark_logo: "));
    patch(json!({ "name": "Acme" })).await.expect(200);
    assert_eq!(world.get("/ui/assets/logo").await.expect(200).body, light);
    assert_eq!(world.get("/ui/assets/dark-logo").await.expect(200).body, dark);
    assert_eq!(world.json("GET", PAGES, None).await.json()["values"]["dark_logo"], STANDARD.encode(&dark));
    let shown = page().await;
    assert!(shown.contains("dark-logo") && shown.contains("\"vh\">Acme<") && !shown.contains("backdrop"), "{shown}");

    patch(json!({ "dark_logo": null, "logo": STANDARD.encode(SVG) })).await.expect(200);
    let shown = page().await;
    assert!(!shown.contains("dark-logo") && shown.contains("<span>Acme<") && shown.contains("backdrop"), "{shown}");

    patch(json!({ "dark_logo": STANDARD.encode(&dark) })).await.expect(200);
    world.json("DELETE", PAGES, None).await;
    patch(json!({ "name": "Acme" })).await.expect(200);
    world.get("/ui/assets/dark-logo").await.expect_error(404, "not_found");
}

#[tokio::test]
async fn background_has_a_cell_of_its_own_and_stays_until_it_is_removed() {
    const PAGES: &str = "/api/admin/settings/pages";
    const URL: &str = "/ui/assets/background";
    let world = TestNode::start_member().await;
    let patch = async |values: Value| world.json("PATCH", PAGES, Some(json!({ "values": values }))).await;
    let mut image = SVG.as_bytes().to_vec();
    image.resize(symbolon_core::state::MAX_SITE_LOGO_BYTES, b' ');
    let (largest, too_large) = (STANDARD.encode(&image), STANDARD.encode([&image[..], b" "].concat()));
    let refusal = html(&patch(json!({ "background": too_large })).await.expect(400));
    assert!(refusal.contains("background: ") && refusal.contains("63 KiB"), "{refusal}");
    world.get(URL).await.expect(404);

    patch(json!({ "logo": largest, "dark_logo": largest, "background": largest })).await.expect(200);
    patch(json!({ "name": "Acme" })).await.expect(200);
    assert_eq!(world.get(URL).await.expect(200).body, image);
    assert_eq!(world.json("GET", PAGES, None).await.json()["values"]["background"], largest);
    patch(json!({ "background": null })).await.expect(200);
    world.get(URL).await.expect(404);
    world.get("/ui/assets/logo").await.expect(200);

    patch(json!({ "background": largest })).await.expect(200);
    world.get(URL).await.expect(200);
    world.json("DELETE", PAGES, None).await;
    patch(json!({ "name": "Acme" })).await.expect(200);
    world.get(URL).await.expect(404);
}

//! The console's CSV import: preview, confirmation, limits and access.

use hyper::Request;
use serde_json::json;
use symbolon_import::InputFile;
use symbolon_server::i18n::recognize;

use crate::common::TestNode;
use crate::common::browser::{Browser, form_value, html};

const PAGE: &str = "/ui/import";
const PASSWORD: &str = "violet harbor quartz 41";
const HASH: &str = "{SSHA}7aODTXLj04k6pcYTZ1RoA6qz26rfQqNk";

fn names_command(page: &str) -> bool {
    page.contains(" --") || page.contains("symbolon ")
}

/// Uploads files that must not be offered for confirmation.
async fn check_refused_files(alice: &mut Browser<'_>) {
    let passwords: String = (0..1001).map(|number| format!("user{number},{PASSWORD}\n")).collect();
    for (file, status, expected) in [
        (format!("username,status\n\neva,active\nivo,{PASSWORD}\n"), 400, "Row 4:"),
        ("username\neva\nbob\n".to_owned(), 400, "Row 3:"),
        ("username,groups\neva,admins\n".to_owned(), 400, "Row 2:"),
        ("dn: uid=eva,dc=example\nobjectClass: person\n".to_owned(), 400, "only CSV files"),
        (String::new(), 400, "aria-invalid"),
        ("x".repeat((1 << 20) + 1), 413, "exceeds the limit"),
        (format!("username,password\n{passwords}"), 413, "exceeds the limit"),
        (format!("username\n{}", "a\n".repeat(10_001)), 413, "exceeds the limit"),
    ] {
        let page = html(&alice.upload(PAGE, &[], &file).await.expect(status));
        assert!(page.contains(expected) && !page.contains("name=\"upload\"") && !page.contains(PASSWORD), "{page}");
        assert!(!names_command(&page), "{page}");
    }
}

#[tokio::test]
async fn file_is_imported_only_after_its_uploader_confirms_the_preview() {
    let (world, clock) = TestNode::start_with_clock(&[]).await;
    let mut alice = world.browser_for("alice").await;
    assert!(html(&alice.get("/ui/people").await.expect(200)).contains("href=\"/ui/import\""));
    alice.get(PAGE).await.expect(200);
    let example = html(&alice.get("/ui/import/example.csv").await.expect(200));
    assert!(html(&alice.upload(PAGE, &[], &example).await.expect(200)).contains("id=\"new-users\">2<"));
    check_refused_files(&mut alice).await;

    let file = format!(
        "Login;Full name;Groups;Password;Password hash;Room\neva;<b>Eva</b>;staff|crew;{PASSWORD};;1\n\
         ivo;;;;{HASH};2\numa;;;;;3\n"
    );
    let preview = alice.upload(PAGE, &[], &file).await.expect(200);
    assert_eq!(preview.header("cache-control"), "no-store");
    let preview = html(&preview);
    assert!(preview.contains("id=\"new-users\">3<") && preview.contains("Room"), "{preview}");
    assert!([PASSWORD, HASH, "<b>Eva"].iter().all(|text| !preview.contains(text)), "{preview}");
    let upload = form_value(&preview, "upload");
    let group = form_value(&preview, "group");
    let form =
        [("upload", upload.as_str()), ("group", &group), ("confirm_effect", "ignored-columns"), ("join", "yes")];

    world.browser_for("bob").await.post(PAGE, &form).await.expect(403);
    world.browser_for("alice").await.post(PAGE, &form).await.expect(400);
    let cross_site = Request::post(PAGE).header("origin", "https://elsewhere.example");
    alice.send(cross_site, serde_urlencoded::to_string(form).expect("pairs")).await.expect(403);
    alice.post(PAGE, &[("upload", &upload[..upload.len() - 4]), form[1], form[2], form[3]]).await.expect(400);
    alice.post(PAGE, &[form[0], form[1], form[3]]).await.expect(400);
    alice.post(PAGE, &form[..3]).await.expect(400);
    alice.get("/api/admin/users/eva").await.expect(404);

    let result = html(&alice.post(PAGE, &form).await.expect(200));
    assert!(result.contains("name=\"job\"") && !result.contains("<b>uma"), "{result}");
    assert!(!result.contains(PASSWORD) && !result.contains(HASH), "{result}");
    assert_eq!(alice.get("/api/admin/users/eva").await.expect(200).json()["groups"], json!(["crew", "staff"]));
    world.login("eva", PASSWORD).await.expect(200);
    assert!(html(&alice.post(PAGE, &form).await.expect(200)).contains("id=\"new-users\">0<"));
    assert!(!html(&alice.upload(PAGE, &[], &file).await.expect(200)).contains("name=\"upload\""));

    clock.set_minutes_ahead(20);
    for stale in [alice.get(PAGE).await, alice.upload(PAGE, &[], &file).await, alice.post(PAGE, &form).await] {
        assert!(stale.expect(303).header("location").starts_with("/ui/sign-in?"));
    }
}

#[tokio::test]
async fn addresses_without_a_status_are_verified_only_if_the_checkbox_is_checked() {
    let world = TestNode::start_proxied(&[]).await;
    let mut alice = world.browser_for("alice").await;
    // The user, their row's status, whether the box is offered, whether it is submitted, and the result.
    for (user, status, is_offered, is_checked, is_verified) in
        [("eva", None, true, true, true), ("ivo", None, true, false, false), ("uma", Some("no"), false, true, false)]
    {
        let (column, cell) = status.map_or(("", String::new()), |status| (",email_verified", format!(",{status}")));
        let file = format!("username,email{column}\n{user},{user}@example.org{cell}\n");
        let preview = html(&alice.upload(PAGE, &[], &file).await.expect(200));
        assert_eq!(preview.contains("name=\"trust_email\""), is_offered, "{preview}");
        assert!(!names_command(&preview), "{preview}");
        let upload = form_value(&preview, "upload");
        let form = [("upload", upload.as_str()), ("trust_email", "yes")];
        alice.post(PAGE, &form[..1 + usize::from(is_checked)]).await.expect(200);
        let stored = alice.get(&format!("/api/admin/users/{user}")).await.expect(200).json();
        assert_eq!(stored["email_verified"] == true, is_verified, "{stored}");
    }
    // An update must not verify the address of an existing user.
    let file = "username,email,name\nivo,ivo@example.org,Ivo\nzoe,zoe@example.org,Zoe\n";
    let preview = html(&alice.upload(PAGE, &[("update", "yes")], file).await.expect(200));
    let [upload, plan] = ["upload", "plan"].map(|name| form_value(&preview, name));
    alice.post(PAGE, &[("upload", &upload), ("plan", &plan), ("trust_email", "yes")]).await.expect(200);
    for (user, is_verified) in [("ivo", false), ("zoe", true)] {
        let stored = alice.get(&format!("/api/admin/users/{user}")).await.expect(200).json();
        assert!(stored["name"].is_string() && (stored["email_verified"] == true) == is_verified, "{stored}");
    }
}

#[test]
fn errors_and_notes_of_the_csv_reader_are_in_the_message_catalog() {
    let files: [&[u8]; 14] = [
        b"username,status,locked\n,active,\na,?,\na,1,?\na,1,0,x\nTotal,,\na,1\n#REF!,1,\n1E+9,1,\n\"a\nb\",1,\n\"",
        b"username,password,hash\na,b,c\nb,$scrypt$ln=4,r=8",
        b"upn,password,room\nExample: a,b,c\na,{SHA}b,c",
        b"email,mail",
        b"username,groups\na,Staff|staff",
        b"username",
        b"a,b",
        b"",
        b"{}",
        b"PK\x03\x04",
        b"\x1f\x8b",
        b"username\n\xe9",
        b"\xff\xfe\x00",
        b"\xff\x00",
    ];
    for bytes in files {
        let parsed = symbolon_import::csv::read(&[InputFile { name: "f".into(), bytes: bytes.to_vec().into() }]);
        let notes = parsed.map_or_else(|errors| errors, |source| source.notes);
        assert!(!notes.is_empty());
        for note in notes {
            let is_recognized = recognize(&note.message).is_some_and(|found| found.id().starts_with("csv_"));
            assert!(is_recognized || note.reason.is_some(), "{note:?}");
        }
    }
}

#[tokio::test]
async fn preview_offers_a_checkbox_for_each_side_effect_that_the_node_finds() {
    let world = TestNode::start_with_admin(&[]).await;
    world.admin_ok("DELETE", "users/bob", json!(null)).await;
    world.add_verified_user("eva").await;
    let mut alice = world.browser_for("alice").await;

    let file = "username,email\nbob,\neva,new@example.org\n";
    let preview = html(&alice.upload(PAGE, &[("update", "yes")], file).await.expect(200));
    let [upload, plan] = ["upload", "plan"].map(|name| form_value(&preview, name));
    let effects = ["reused-name", "unverified-address"];
    let form = [("upload", upload.as_str()), ("plan", &plan)];
    for effect in effects {
        assert!(preview.contains(&format!("value=\"{effect}\"")), "{preview}");
        alice.post(PAGE, &[form[0], form[1], ("confirm_effect", effect)]).await.expect(400);
    }

    alice.post(PAGE, &[form, effects.map(|effect| ("confirm_effect", effect))].concat()).await.expect(200);
    assert_eq!(world.user("eva").await["email"], "new@example.org");
    assert_eq!(world.user("bob").await["username"], "bob");
}

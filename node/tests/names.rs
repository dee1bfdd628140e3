//! Unicode normalization of names and passwords, as entered on phones, on macOS, by pasting and on international
//! keyboards.

use serde_json::json;
use symbolon_server::crypto::password::{hash, verify};
use symbolon_server::crypto::provider::production;

use crate::common::{TestNode, init_node_dir, path_in, symbolon};

#[test]
fn a_password_is_the_same_from_every_device() {
    for (set, typed, is_right) in [
        // Umlauts and accents as one character, and as two: macOS, copied text.
        ("Käsebrot", "Ka\u{308}sebrot", true),
        ("Ka\u{308}sebrot", "Käsebrot", true),
        ("mật khẩu", "ma\u{323}\u{302}t kha\u{302}\u{309}u", true),
        ("비밀번호", "\u{1107}\u{1175}\u{1106}\u{1175}\u{11af}\u{1107}\u{1165}\u{11ab}\u{1112}\u{1169}", true),
        // A Mac types a no-break space with the option key.
        ("correct horse", "correct\u{a0}horse", true),
        // Passwords that look different stay different.
        ("Käsebrot", "käsebrot", false),
        ("Käsebrot", "Kasebrot", false),
        ("correct horse", "correct horse ", false),
        ("Straße", "Strasse", false),
        ("ışık", "isik", false),
        ("κωδικός", "ΚΩΔΙΚΌΣ", false),
    ] {
        let hashed = hash(set, &production()).expect("a password");
        assert_eq!(verify(typed, &hashed), is_right, "{set:?} typed as {typed:?}");
    }
}

#[test]
fn hashes_of_unnormalized_passwords_still_verify() {
    // These hashes were made without normalization, as older builds did.
    for (typed, hashed) in [
        (
            "Ka\u{308}sebrot",
            "$argon2id$v=19$m=19456,t=2,p=1$BE73dmIxWr6COXYPUc4z0A$IHZcg4FAbfLuQclIS16AwgtKvSmX1MzzUHQPaR4U5Vc",
        ),
        (
            "corréct\u{a0}horse",
            "$argon2id$v=19$m=19456,t=2,p=1$GZm4/Zu3ffDQtq8QApCy9w$BzzTIiJU3fDKKQaKttyttPwjGFOwH+8ieyTgZG9DPeI",
        ),
    ] {
        assert!(verify(typed, hashed), "{typed:?}");
        assert!(!verify("Kasebrot", hashed));
    }
}

#[tokio::test]
async fn sign_in_accepts_equivalent_spellings() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    for (typed, more) in [
        ("Eva ", json!({ "email": " Eva.M@example.org", "email_verified": true })),
        ("Jo\u{308}rg", json!({})),
        ("ΝΙΚΟΣ", json!({})),
        ("Nguyễn", json!({ "name": "Nguyễn Văn A" })),
    ] {
        let mut user = json!({ "username": typed, "password": "Käsebrot mit Öl" });
        user.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
        world.json("POST", "/api/admin/users", Some(user)).await.expect(201);
    }
    let eva = world.json("GET", "/api/admin/users/EVA", None).await.expect(200).json();
    assert_eq!(
        (&eva["username"], &eva["name"], &eva["email"]),
        (&json!("eva"), &json!("Eva"), &json!("Eva.M@example.org"))
    );
    world.json("POST", "/api/admin/users", Some(json!({ "username": "EVA" }))).await.expect_error(409, "exists");

    for (typed, password, meant) in [
        ("eva", "Käsebrot mit Öl", "eva"),
        ("Eva ", "Ka\u{308}sebrot mit O\u{308}l", "eva"),
        ("eva.m@Example.org", "Käsebrot\u{a0}mit Öl", "eva"),
        ("JÖRG", "Käsebrot mit Öl", "jörg"),
        ("jo\u{308}rg", "Käsebrot mit Öl", "jörg"),
        ("Νικος", "Käsebrot mit Öl", "νικος"),
        ("nguye\u{302}\u{303}n", "Käsebrot mit Öl", "nguyễn"),
        (" Alice", "alice123", "alice"),
    ] {
        let session = world.login(typed, password).await.expect(200).json();
        assert_eq!(session["user"], meant, "{typed:?}");
    }
}

#[tokio::test]
async fn commands_resolve_user_names_as_sign_in_does() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let eva = json!({ "username": "Eva", "email": "eva@example.org", "email_verified": true });
    assert_eq!(world.json("POST", "/api/admin/users", Some(eva)).await.expect(201).json()["username"], "eva");
    world.json("PUT", "/api/admin/users/Eva/groups/staff", None).await.expect(204);
    world.json("PATCH", "/api/admin/users/EVA", Some(json!({ "nickname": "Evi" }))).await.expect(204);
    world.json("PUT", "/api/admin/users/eva@example.org/disabled", None).await.expect(204);
    let eva = world.json("GET", "/api/admin/users/eva", None).await.expect(200).json();
    assert_eq!(
        (&eva["groups"], &eva["nickname"], &eva["disabled"]),
        (&json!(["staff"]), &json!("Evi"), &json!(true))
    );
    world.json("DELETE", "/api/admin/users/Eva", None).await.expect(204);
    world.json("GET", "/api/admin/users/eva", None).await.expect(404);
    world.json("DELETE", "/api/admin/users/Eva", None).await.expect_error(404, "not_found");
}

#[tokio::test]
async fn failed_attempts_count_against_the_resolved_user() {
    let world = TestNode::start_plain().await;
    for typed in
        ["alice", "Alice", "ALICE ", "\u{200b}alice", "aLICE", " alice", "alicE", "ａlice", "alice\t", "Alice "]
    {
        world.login(typed, "guessed").await.expect_error(401, "bad_credentials");
    }
    world.login("alice", "alice123").await.expect_error(429, "too_many_guesses");
    world.login("ALICE", "alice123").await.expect_error(429, "too_many_guesses");
    world.login("bob", "alice123").await.expect(200);
}

#[test]
fn empty_administrator_group_is_reported() {
    let dir = init_node_dir();
    let config = path_in(dir.path(), "node/symbolon.toml");
    let text = std::fs::read_to_string(&config).expect("init wrote it");
    for (group, is_right) in [("admins", true), ("Admins", false), ("admins ", false)] {
        let changed = text.replace("admin_group = \"admins\"", &format!("admin_group = {group:?}"));
        std::fs::write(&config, changed).expect("our file");
        let output = symbolon(&["config", "check", "--config", &config]);
        let stdout = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{output:?}");
        assert_eq!(stdout.contains("users.admin_group"), !is_right, "{stdout}");
    }
}

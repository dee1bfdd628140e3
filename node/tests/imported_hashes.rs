//! Imported hashes on a real node: every format verifies, and the first use upgrades a password or a client secret.

use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::Request;
use serde_json::json;
use symbolon_core::login::foreign_hash::parse;
use symbolon_server::crypto::password::verify;

use crate::common::TestNode;

/// A password that is short and not in normalized form, and the normalized one.
const RAW_PASSWORD: &str = "Pa\u{308}ss wo\u{308}rd";
const NORMALIZED: &str = "P\u{e4}ss w\u{f6}rd";

/// Hashes of [`RAW_PASSWORD`] from passlib, libxcrypt, the Argon2 reference implementation and Python's hashlib.
const HASHES: &[&str] = &[
    "$2a$04$ckRVIjExbCrisrH1eRT1CO/2uosJxCluRe6Sut9piExZ8ZutNmEcG",
    "$2b$04$hjf4wur6CUjl.HE5lAhfaugflOwMAMmPLkfcxvGnxjbucVM/55fSC",
    "$2y$04$4GR6mF2feoeEZ07JI.o1HOGVpBOTRYEG1JipyHwo1oKWVvsywLDAS",
    "{BCRYPT}$2b$04$yBkXnyy7wcxFjEys9yyT8eiB8PoNmlytUb/M4wub2AQ2wZ8Rm2wB6",
    "$bcrypt-sha256$v=2,t=2b,r=4$sAIADXZwzyAtlYtL/fhnwe$Pr5BDYa8Rrjyn8IbdLQ4qlKHGbTr5y.",
    "$bcrypt-sha256$2b,4$.TpKxQWENwJIcsIrK.Y9CO$r2MVASsYWTeL.v5Y.4gbGUHnl7.owQa",
    "$pbkdf2$10$....LXNhbHQt//4wMTIzNA$AJ5a12C0TaIHFSz8Hundp.UUneE",
    "$pbkdf2-sha256$10$....LXNhbHQt//4wMTIzNA$tjdaYP0Z5wZApAZMjsFrsQ6YPOH91zAXUJfwDaLUPrA",
    "$pbkdf2-sha512$10$....LXNhbHQt//4wMTIzNA$/WKVxhAbcl/rArDhdZS.CZuCwNhvEz20.K7MD/9cjaNh3X2iZdaDelmL.Bx2vPLuE9NqwsmeUtASV2I4Fyzbeg",
    "{PBKDF2}10$....LXNhbHQt//4wMTIzNA$AJ5a12C0TaIHFSz8Hundp.UUneE",
    "{PBKDF2-SHA256}10$....LXNhbHQt//4wMTIzNA$tjdaYP0Z5wZApAZMjsFrsQ6YPOH91zAXUJfwDaLUPrA",
    "$pbkdf2-sha224$10$....LXNhbHQt//4wMTIzNA$SBbm6RPLQCimnkZI/EvtG4gP0F6zR23TngbwRg",
    "$pbkdf2-sha384$10$....LXNhbHQt//4wMTIzNA$W54D.5Rz4r3aiybgf9rwhCSCTUgE7oLRcznmPiHs6YJsODPVvhS8uC6nlA3V7x2i",
    "$pbkdf2$i=10,l=64$++++LXNhbHQt//4wMTIzNA$AJ5a12C0TaIHFSz8Hundp+UUneH47dD48NstZDFMqL0J1iFSVBw4zbl/On6ESszvrbEa9+89u/SLqqGDFuoWKw",
    "$pbkdf2-sha256$i=10$++++LXNhbHQt//4wMTIzNA$tjdaYP0Z5wZApAZMjsFrsQ6YPOH91zAXUJfwDaLUPrA",
    "pbkdf2_sha256$10$MBHdEoSu3d4t$tkT5Vxn9/kMmL9ss4p2+jKk8PuFWhnyQKPYQPSF4Z8s=",
    "{PBKDF2_SHA256}AAAACgABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4fICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj+V/LeX3QsiOIIhu3Eu7GY88B2t1r36s49fF1N12BuPV1ujzm4kqC8M+RXLdycO98Ava8TkmzKnZDigIuK6GonOav5xMn8JZEIYQRMBNGtlYluIenmKaFvWZ0Lic/wtBvqjimJPGV9fMrDbPHdxLVwA3hZDPnBtI6jFHMhc0e0eNgWBKFkS/wwp/K3Abz3OBC/yB3jRucZArMzgQ1bN8D6PrhzIcPrnhGAAkKQTd1lHgsANAIXpOMr09ERQqBfWt9wGEH/UllhcNq9X97312M41BMDa4nPoqlNbgarIYQ5myg49+QgoAjNLGnAE2cAxPUm7c4paOzFvt9YdnObYkRT0",
    "{BLF-CRYPT}$2y$04$4GR6mF2feoeEZ07JI.o1HOGVpBOTRYEG1JipyHwo1oKWVvsywLDAS",
    "argon2$argon2id$v=19$m=64,t=2,p=1$++++LXNhbHQt//4wMTIzNA$koF+G2WirU6flzU0U1gDN74+FpOxrBrTmfaq/JBolBg",
    "$scrypt$ln=4,r=8,p=2$lhLivHeO8Z4zhpDSOqe0lg$fU6A9D2PySAtC8Z0m+LooEEk3VHM9oUu5K1uEAEt1F8",
    "$5$rounds=1000$saltsalt$OvyF8O7BEBVUqTwDVS42scHmnIsr9//65MvWsfjy/w3",
    "{crypt}$6$rounds=1000$0123456789abcdef$pt57Rl/vsfVVHJLy5wLe7bjpk0xX65Ixg/l2Ws3WUch5pADL5B7dhYFGYK59fAZJm0A6AnSukNz6PObzWgP0x0",
    "$5$abc$7Ia00GKRHgevEKpHtcYi65IKNeYVUJhlqzT90RZckN9",
    "$argon2id$v=19$m=64,t=2,p=8$++++LXNhbHQt//4wMTIzNA$qQn1oX+x49ZwYeBEtJmD2rLp85PbUN18F3MZlB1rZbc",
    "$argon2id$v=19$m=64,t=2,p=1$++++LXNhbHQt//4wMTIzNA$koF+G2WirU6flzU0U1gDN74+FpOxrBrTmfaq/JBolBg",
    "{ARGON2}$argon2i$v=19$m=64,t=2,p=1$++++LXNhbHQt//4wMTIzNA$qqUyAOvrPq3mv76Nfzm+Y+2BM+7QKvfH1tb5ZaBNrWQ",
    "$argon2d$v=19$m=64,t=2,p=1$++++LXNhbHQt//4wMTIzNA$17oD+gie3FCk62BxNfUtYN0xfc3xvyBERmTs41FOYd0",
    "$argon2i$m=64,t=2,p=1$++++LXNhbHQt//4wMTIzNA$IdIX7if/pF5+pSqZerM/nrGEmEWIn+LTRIZkUlx0zD0",
    "{SSHA}iu3pAihvfkXoQMo9rcNRVpiAzx+8t3YO",
    "{SSHA256}glVsTL4gBJw8LVwpS1KK0m/lO98I8GQs+LKpOOpvVXklBADgnDPGuA==",
    "{SSHA512}rXfiO0LTLKBGpSUTSF7GBDvmNZTFBfpsE+3kmy1hvUkaBkH/yXLwr4ALYfKij+pP3enIZ90uF+0/FC5lnJS68QpBqNXaGyOk",
    "{SSHA384}UOEp22YDE7wtNd+DMN/5wQ4JOZ8bzrLsmQAewrvPtH6PTFma1QjLzunxP+OtUtrp++++LXNhbHQt//4wMTIzNA==",
];

/// bcrypt of 72 times `x`, followed by `tail`.
const TRUNCATED_BCRYPT_HASH: &str = "$2b$04$1j6WMnV0u56.Cil9HZ6SsO42ZlZEMyhYEBuvMhJdaPIWLWuJ0BYRm";
/// A hash that takes much longer than salted SHA. No password matches it.
const SLOW_HASH: &str = "$pbkdf2-sha256$100000$xphTKoUQQgghREip9Z4TAg$ws3zB4s2xBayb7EJsel8cWCZDoTLX3NEcWTfjnlJdgI";
/// A secret that form decoding would change, and its hash.
const SECRET: &str = "s3cret+with%41";
const SECRET_HASH: &str = "$pbkdf2-sha512$10$JMSYcw6htJbS2hvj/L/3/g$MFjzJ67LWgl.4vO.I3eX4VH3X6VPTyUAhcoHxPhEOZyL8ciF.oz96d.OUM8E6AWpPB6XEpBa4jZ9YRjJOS18rA";

#[test]
fn every_format_matches_only_its_password() {
    for hash in HASHES {
        assert!(parse(hash).is_ok(), "{hash}");
        assert!(verify(RAW_PASSWORD, hash), "{hash}");
        for wrong in ["", "Pass word", &format!("{RAW_PASSWORD}!"), &"x".repeat(1025)] {
            assert!(!verify(wrong, hash), "{hash}");
        }
    }
}

#[tokio::test]
#[allow(clippy::disallowed_methods, reason = "the delay is a real timer")]
async fn first_use_upgrades_passwords_and_secrets() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let users = [
        ("ada", HASHES[0]),
        ("long", TRUNCATED_BCRYPT_HASH),
        ("fast", HASHES[HASHES.len() - 1]),
        ("slow", SLOW_HASH),
    ];
    let users = users.map(|(name, hash)| json!({ "name": name, "password_hash": hash }));
    let apps = ["wiki", "guessed"].map(|id| {
        let profile = json!({ "client_name": id, "grant_types": ["client_credentials"] });
        json!({ "client_id": id, "profile": profile, "secret_hash": SECRET_HASH, "everyone": true })
    });
    let body = json!({ "options": { "source": "test" }, "records": { "users": users, "apps": apps } });
    world.json("POST", "/api/admin/import", Some(body)).await.expect(200);
    let algorithm = async |name: &str| {
        let user = world.json("GET", &format!("/api/admin/users/{name}"), None).await.expect(200).json();
        user["imported_password_hash"].as_str().map(str::to_owned)
    };
    let sign_in = async |name: &str, password: &str| {
        let body = json!({ "username": name, "password": password });
        // Without the administrator's cookie, whose session another user's sign-in would end.
        let request = Request::post("/api/auth/login").header("content-type", "application/json");
        world.send(request.body(body.to_string().into()).expect("a request")).await.status
    };

    assert_eq!(sign_in("ada", NORMALIZED).await, 401);
    assert_eq!(algorithm("ada").await.as_deref(), Some("bcrypt"));
    // Other tests compete for the processor, so only a generous lower bound is reliable.
    let check = Instant::now();
    verify("wrong", SLOW_HASH);
    let (check, failure) = (check.elapsed(), Instant::now());
    assert_eq!(sign_in("fast", "wrong").await, 401);
    assert!(failure.elapsed() > check / 8, "{:?} after {check:?}", failure.elapsed());

    assert_eq!(sign_in("ada", RAW_PASSWORD).await, 200);
    assert_eq!(algorithm("ada").await, None);
    assert_eq!((sign_in("ada", RAW_PASSWORD).await, sign_in("ada", NORMALIZED).await), (200, 200));
    let long = |tail: &str| "x".repeat(72) + tail;
    for (tail, status) in [("other", 200), ("other", 200), ("tail", 401)] {
        assert_eq!(sign_in("long", &long(tail)).await, status, "{tail}");
    }

    let token = async |id: &str, secret: &str| {
        let basic = format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")));
        world.post_form("/token", Some(&basic), "grant_type=client_credentials").await.status
    };
    for _ in 0..6 {
        assert_eq!((token("wiki", SECRET).await, token("wiki", "wrong").await), (200, 401));
    }
    let mut statuses = Vec::new();
    while statuses.len() < 10 && !statuses.contains(&503) {
        statuses.push(token("guessed", "wrong").await);
    }
    assert_eq!((&statuses[..5], statuses.last()), (&[401; 5][..], Some(&503)));

    let log = world.json("GET", "/api/admin/audit", None).await.expect(200).json();
    for (action, subject) in [("upgrade_password", "ada"), ("upgrade_secret", "wiki")] {
        let lines = log["lines"].as_array().expect("lines").iter();
        assert_eq!(lines.filter(|line| line["action"] == action && line["subject"] == subject).count(), 1);
    }
}

//! Imported authenticator apps and passkeys: signing in, replacing and removing them, and what cannot be imported.

use data_encoding::{BASE32_NOPAD, BASE64URL_NOPAD};
use serde_json::json;
use symbolon_core::admin::{DeleteUser, ResetFactors};
use symbolon_core::login::imported::{self, SourcePasskey, SourceTotp};
use symbolon_core::login::*;
use symbolon_core::request::{Change, Context, WorkResults};
use symbolon_core::state::{CollectionValue, MAX_PASSKEYS, PasskeyHandle, Sub, TotpAlgorithm, TotpKey};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use crate::common::cluster::Cluster;
use crate::common::requests::login;
use crate::imported_subjects::{ImportUser, UUID, user};
use crate::oauth_fixture::World;
use crate::software_key::{SoftwareKey, cose};

const HOST: &str = "id.corp.example";
const PARENT: &str = "corp.example";

fn key(bytes: usize, algorithm: TotpAlgorithm, digits: u8, period_s: u32) -> TotpKey {
    TotpKey { secret: b"1234567890".iter().copied().cycle().take(bytes).collect(), algorithm, digits, period_s }
}

fn with_totp(name: &str, key: &TotpKey) -> ImportUser {
    let (secret, algorithm) = (BASE32_NOPAD.encode(&key.secret), format!("{:?}", key.algorithm));
    let (digits, period_s) = (key.digits, key.period_s);
    let factors = move |on: &Context<'_>, name: &str, sub: Sub| {
        let source = SourceTotp { secret: &secret, algorithm: &algorithm, digits, period_s };
        imported::import_authenticator(on, name, sub, source).expect("supported parameters")
    };
    ImportUser { factors: Box::new(factors), ..user(name, None) }
}

fn ticket(cluster: &mut Cluster, name: &str) -> Option<Zeroizing<String>> {
    match cluster.ask(0, login(name, "secret")) {
        Ok(FirstFactorResult::Half(ticket)) => Some(ticket.0),
        Ok(FirstFactorResult::In(_)) => None,
        Err(fault) => panic!("{fault}"),
    }
}

/// Signs in with the password and the code of this many steps from now.
fn sign_in_with_code(cluster: &mut Cluster, name: &str, key: &TotpKey, steps: u64) -> Option<Session> {
    let ticket = ticket(cluster, name).expect("the password alone is not enough");
    let code = totp::code_for(key, Wall(cluster.now(0).wall.0 + steps * u64::from(key.period_s) * 1000));
    Some(cluster.ask(0, VerifySecondFactor { ticket, proof: FactorProof::Code(code.into()) }).ok()?.session)
}

#[test]
fn codes_match_rfc_6238_for_all_hash_functions() {
    use TotpAlgorithm::*;
    for (bytes, algorithm, code) in [(20, Sha1, "07081804"), (32, Sha256, "68084774"), (64, Sha512, "25091201")] {
        assert_eq!(totp::code_for(&key(bytes, algorithm, 8, 30), Wall::from_seconds(1_111_111_109)), code);
    }
}

#[test]
fn imported_codes_work_once() {
    use TotpAlgorithm::*;
    let mut cluster = Cluster::with_nodes(1);
    let cases = [
        (key(10, Sha1, 6, 30), false),
        (key(20, Sha1, 6, 30), false),
        (key(32, Sha1, 6, 30), true),
        (key(20, Sha256, 7, 15), true),
        (key(128, Sha512, 8, 120), true),
    ];
    for (number, (key, is_stored)) in cases.iter().enumerate() {
        let name = format!("user{number}");
        cluster.ask(0, with_totp(&name, key)).expect("a new user");
        assert_eq!(cluster.nodes[0].view.totp_key_cell(&name).is_some(), *is_stored, "{name}");
        assert!(sign_in_with_code(&mut cluster, &name, key, 3).is_none(), "{name}");
        let code = totp::code_for(key, cluster.now(0).wall);
        for is_accepted in [true, false] {
            let (ticket, proof) =
                (ticket(&mut cluster, &name).expect("a ticket"), FactorProof::Code(code.clone().into()));
            assert_eq!(cluster.ask(0, VerifySecondFactor { ticket, proof }).is_ok(), is_accepted, "{name}");
        }
    }
}

#[test]
fn replacing_or_removing_an_imported_authenticator_removes_its_key() {
    let (mut cluster, key) = (Cluster::with_nodes(1), key(32, TotpAlgorithm::Sha256, 8, 60));
    for name in ["replace", "stop", "reset", "delete"] {
        cluster.ask(0, with_totp(name, &key)).expect("a new user");
        let session = sign_in_with_code(&mut cluster, name, &key, 0).expect("a valid code");
        match name {
            "replace" => {
                let started =
                    cluster.ask(0, SetUpAuthenticator { session: session.clone() }).expect("a fresh session");
                let new = TotpKey::native(&BASE32_NOPAD.decode(started.secret.as_bytes()).expect("base32"));
                let code = totp::code_for(&new, cluster.now(0).wall);
                let codes = cluster.ask(0, ConfirmAuthenticator { session, hidden: started.hidden, code });
                assert!(!codes.expect("a valid code").is_empty());
                assert!(sign_in_with_code(&mut cluster, name, &key, 1).is_none());
                assert!(sign_in_with_code(&mut cluster, name, &new, 1).is_some());
            }
            "stop" => cluster.ask(0, DisableSecondFactor { session }).expect("a fresh session"),
            "reset" => cluster.ask(0, ResetFactors { name: name.into() }).expect("the user exists"),
            _ => cluster.ask(0, DeleteUser { name: name.into() }).expect("the user exists"),
        }
        let view = &cluster.nodes[0].view;
        assert_eq!((view.totp_key_cell(name), view.factor_cells(name).is_empty()), (None, name != "replace"));
    }
}

#[test]
fn concurrent_imports_of_different_keys_accept_neither() {
    let (mut cluster, keys) = (Cluster::with_nodes(2), [32, 33].map(|bytes| key(bytes, TotpAlgorithm::Sha1, 6, 30)));
    cluster.set_partitioned(0, 1, true);
    for (place, own) in keys.iter().enumerate() {
        cluster.ask(place, with_totp("same", &keys[0])).expect("a new user");
        cluster.ask(place, with_totp("different", own)).expect("a new user");
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert!(sign_in_with_code(&mut cluster, "same", &keys[0], 0).is_some());
    assert!(keys.iter().all(|key| sign_in_with_code(&mut cluster, "different", key, 0).is_none()));
}

fn base64url(bytes: &[u8]) -> String {
    BASE64URL_NOPAD.encode(bytes)
}

/// A passkey at the source, with the UUID as text for its user handle.
fn source_key(fill: u8, rp_id: &str) -> SoftwareKey {
    let mut key = SoftwareKey::new(fill, rp_id);
    (key.origin, key.handle) = (format!("https://{HOST}"), Some(base64url(UUID.as_bytes())));
    key
}

fn with_passkey(name: &str, key: &SoftwareKey, is_second_factor: bool) -> ImportUser {
    let (id, public, rp_id) = (base64url(&key.credential), base64url(&key.public()), key.site.clone());
    let handle = key.handle.clone().unwrap_or_default();
    let factors = move |on: &Context<'_>, name: &str, sub: Sub| -> Vec<Change> {
        let source = SourcePasskey {
            name: "Key",
            credential_id: &id,
            public_key: &public,
            user_handle: &handle,
            rp_id: Some(&rp_id),
            is_second_factor,
            is_synced: false,
        };
        imported::import_passkeys(on, name, sub, &[source]).changes
    };
    ImportUser { factors: Box::new(factors), ..user(name, None) }
}

fn sign_in_with_passkey(cluster: &mut Cluster, browser: &str, key: &SoftwareKey) -> Option<Session> {
    let options = cluster.ask(0, BeginPasskeyLogin { browser: browser.to_owned().into() }).expect("a challenge");
    let question = LogInWithPasskey { browser: browser.to_owned().into(), answer: key.get(&options) };
    Some(cluster.ask(0, question).ok()?.session)
}

#[test]
fn imported_passkeys_work_with_their_handle_and_relying_party_until_removed() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.restart_with(0, |config| config.issuer = format!("https://{HOST}"));
    cluster.run_ms(10_000);
    let rp_ids = |cluster: &mut Cluster, browser: &str| {
        let options = cluster.ask(0, BeginPasskeyLogin { browser: browser.to_owned().into() }).expect("a challenge");
        json!([options["rpId"], options["rpIds"]])
    };

    let mut own = source_key(1, HOST);
    cluster.ask(0, with_passkey("eva", &own, false)).expect("a new user");
    assert_eq!(rp_ids(&mut cluster, "any"), json!([HOST, null]));
    assert!(ticket(&mut cluster, "eva").is_none() && sign_in_with_passkey(&mut cluster, "any", &own).is_some());
    own.handle = Some(base64url(b"another handle"));
    assert!(sign_in_with_passkey(&mut cluster, "any", &own).is_none());

    // The source does not export the handle.
    let mut unknown = source_key(3, HOST);
    let handle = unknown.handle.take();
    cluster.ask(0, with_passkey("cy", &unknown, false)).expect("a new user");
    unknown.handle = handle;
    assert!(sign_in_with_passkey(&mut cluster, "any", &unknown).is_some());
    cluster.ask(0, ResetFactors { name: "cy".into() }).expect("the user exists");

    // A security key that neither verifies its user nor stores a handle.
    let mut second = source_key(2, PARENT);
    (second.verifies, second.handle) = (false, None);
    cluster.ask(0, with_passkey("ben", &second, true)).expect("a new user");
    let half = ticket(&mut cluster, "ben").expect("the password alone is not enough");
    assert_eq!(rp_ids(&mut cluster, "any"), json!([PARENT, [PARENT, HOST]]));
    assert_eq!(rp_ids(&mut cluster, &half), json!([PARENT, null]));
    assert!(sign_in_with_passkey(&mut cluster, "any", &second).is_none());
    assert!(sign_in_with_passkey(&mut cluster, &half, &source_key(2, HOST)).is_none());
    let session = sign_in_with_passkey(&mut cluster, &half, &second).expect("both factors");

    cluster.ask(0, RemovePasskey { session, credential: second.credential }).expect("a fresh session");
    assert!(ticket(&mut cluster, "ben").is_none());
    cluster.ask(0, ResetFactors { name: "eva".into() }).expect("she exists");
    assert_eq!(cluster.nodes[0].view.ids(PasskeyHandle::COLLECTION, "").count(), 0);
    assert_eq!(rp_ids(&mut cluster, "any"), json!([HOST, null]));
}

#[test]
fn unusable_factors_are_reported_and_store_nothing() {
    let (world, known, sub) = (World::new(), WorkResults::default(), Sub([7; 16]));
    let on = world.context(&known);
    let [short, valid, long] = [9, 20, 129].map(|bytes| BASE32_NOPAD.encode(&vec![1; bytes]));
    let totp = SourceTotp { secret: &valid, algorithm: "SHA1", digits: 6, period_s: 30 };
    let secrets = [&*short, &*long, "not base32"].map(|secret| SourceTotp { secret, ..totp });
    let digits = [5, 9].map(|digits| SourceTotp { digits, ..totp });
    let periods = [0, 14, 121].map(|period_s| SourceTotp { period_s, ..totp });
    for source in secrets.into_iter().chain(digits).chain(periods).chain([SourceTotp { algorithm: "MD5", ..totp }]) {
        assert!(imported::import_authenticator(&on, "eva", sub, source).is_err());
    }

    let (public, handle) = (base64url(&SoftwareKey::new(1, HOST).public()), base64url(&sub.0));
    let key = SourcePasskey {
        name: "",
        credential_id: "AQID",
        public_key: &public,
        user_handle: &handle,
        rp_id: Some("id.example"),
        is_second_factor: true,
        is_synced: false,
    };
    let (es384, long) = (base64url(&cose(2, -35, Some(2), &[(-2, &[1; 48]), (-3, &[2; 48])])), base64url(&[1; 65]));
    let hosts = ["other.example", "example", "d.example", "a.id.example"];
    let others = [
        SourcePasskey { public_key: &es384, ..key },
        SourcePasskey { user_handle: &long, ..key },
        SourcePasskey { credential_id: "", ..key },
        SourcePasskey { credential_id: "?", ..key },
    ];
    for source in hosts.map(|host| SourcePasskey { rp_id: Some(host), ..key }).into_iter().chain(others) {
        let result = imported::import_passkeys(&on, "eva", sub, &[source]);
        assert!(result.lost_second_factor && result.changes.is_empty() && result.skipped.len() == 1, "{source:?}");
    }
    let twice = imported::import_passkeys(&on, "eva", sub, &[key, key]);
    assert!(twice.skipped.len() == 1 && !twice.lost_second_factor);
    let is_handle = |change: &Change| change.cell().is_some_and(|cell| cell.collection == PasskeyHandle::COLLECTION);
    assert!(!twice.changes.iter().any(is_handle), "the user's own handle is not stored");
    let ids: Vec<String> = (0..=MAX_PASSKEYS).map(|number| base64url(&number.to_be_bytes())).collect();
    let many: Vec<SourcePasskey<'_>> = ids.iter().map(|id| SourcePasskey { credential_id: id, ..key }).collect();
    assert_eq!(imported::import_passkeys(&on, "eva", sub, &many).credentials.len(), MAX_PASSKEYS);
}

//! Tests of users, credentials, groups and roles.

use serde_json::{Value, json};
use symbolon_api::import::ImportedUser;

use super::{has_note, import_realm, with_fields};

fn credential(kind: &str, secret: &Value, data: &Value) -> Value {
    json!({ "type": kind, "secretData": secret.to_string(), "credentialData": data.to_string() })
}

fn password(data: &Value) -> Value {
    credential("password", &json!({ "value": "aGFzaA==", "salt": "c2FsdA==" }), data)
}

fn otp(secret: &str, data: &Value) -> Value {
    credential("otp", &json!({ "value": secret }), data)
}

fn passkey_credential(kind: &str) -> Value {
    credential(kind, &json!({}), &json!({ "credentialId": "+/8=", "credentialPublicKey": "-_8" }))
}

fn sample_user(fields: &Value) -> Value {
    let credentials = [json!({ "type": "password", "value": "secret" })];
    with_fields(json!({ "id": "id-1", "username": "ada", "enabled": true, "credentials": credentials }), fields)
}

fn imported_user(fields: &Value, settings: &Value) -> ImportedUser {
    import_realm(&with_fields(json!({ "users": [sample_user(fields)] }), settings)).records.users.remove(0)
}

fn with_factors(factors: &[Value]) -> Value {
    json!({ "credentials": ([&[json!({ "type": "password", "value": "secret" })], factors].concat()) })
}

#[test]
fn password_hashes_become_phc_strings() {
    let argon2 = json!({ "memory": ["7168"], "type": ["id"], "version": ["1.3"], "parallelism": ["1"] });
    let old = json!({ "type": "password", "hashedSaltedValue": "aGFzaA==", "salt": "c2FsdA==", "hashIterations": 9 });
    let cases = [
        (
            password(&json!({ "algorithm": "argon2", "hashIterations": 5, "additionalParameters": argon2 })),
            Some("$argon2id$v=19$m=7168,t=5,p=1$c2FsdA$aGFzaA"),
        ),
        (
            password(&json!({ "algorithm": "pbkdf2-sha512", "hashIterations": 7 })),
            Some("$pbkdf2-sha512$i=7,l=4$c2FsdA$aGFzaA"),
        ),
        (old, Some("$pbkdf2$i=9,l=4$c2FsdA$aGFzaA")),
        (
            credential("password", &json!({ "value": "$2a$04$x" }), &json!({ "algorithm": "bcrypt" })),
            Some("$2a$04$x"),
        ),
        (password(&json!({ "algorithm": "md5", "hashIterations": 1 })), None),
        (json!({ "type": "password", "secretData": "{" }), None),
        (json!({ "type": "password", "value": "**********" }), None),
    ];
    for (credential, hash) in cases {
        let user = imported_user(&json!({ "credentials": [credential] }), &json!({}));
        assert_eq!(user.password_hash.as_deref().map(String::as_str), hash);
        assert!(user.password.is_none() && user.needs_link.is_some() == hash.is_none());
    }
}

#[test]
fn the_first_totp_device_is_imported_with_its_parameters() {
    let chosen = json!({ "subType": "totp", "digits": 8, "period": 60, "algorithm": "HmacSHA256" });
    let cases = [
        (vec![otp("abcde", &chosen), otp("other", &chosen)], ("SHA256", 8, 60)),
        (vec![otp("x", &json!({ "subType": "hotp" })), otp("abcde", &json!({}))], ("SHA512", 6, 30)),
        (vec![otp("mfrggzdf", &json!({ "secretEncoding": "BASE32" }))], ("SHA512", 6, 30)),
        (vec![json!({ "type": "totp", "hashedSaltedValue": "abcde", "algorithm": "HmacSHA1" })], ("SHA1", 6, 30)),
    ];
    for (devices, parameters) in cases {
        let user = imported_user(&with_factors(&devices), &json!({ "otpPolicyAlgorithm": "HmacSHA512" }));
        let totp = user.totp.unwrap();
        assert_eq!((totp.secret.as_str(), (&*totp.algorithm, totp.digits, totp.period)), ("MFRGGZDF", parameters));
        assert_eq!(user.needs_link, None);
    }
}

#[test]
fn passkeys_keep_their_handle_purpose_and_relying_party() {
    let keys = with_factors(&[passkey_credential("webauthn"), passkey_credential("webauthn-passwordless")]);
    let user =
        imported_user(&keys, &json!({ "webAuthnPolicyRpId": "example.org", "webAuthnPolicyPasswordlessRpId": "" }));
    let [second, first] = user.passkeys.as_slice() else { panic!("two passkeys") };
    assert_eq!([&second.credential_id, &second.public_key, &second.user_handle], ["-_8", "-_8", "aWQtMQ"]);
    assert_eq!((second.second_factor, second.rp_id.as_deref()), (true, Some("example.org")));
    assert_eq!((first.second_factor, first.rp_id.as_deref()), (false, None));
    for (rp_id, is_unknown) in [("", true), ("example.org", false)] {
        let fields = json!({ "users": [sample_user(&with_factors(&[passkey_credential("webauthn")]))], "webAuthnPolicyRpId": rp_id });
        assert_eq!(has_note(&import_realm(&fields), "passkeys"), is_unknown);
    }
}

#[test]
fn an_account_that_would_become_weaker_needs_a_link() {
    let actions = |name: &str| json!({ "requiredActions": [name] });
    let totp = with_factors(&[otp("abcde", &json!({}))]);
    let cases = [
        (json!({}), false),
        (actions("UPDATE_PROFILE"), false),
        (actions("UPDATE_PASSWORD"), true),
        (actions("CONFIGURE_TOTP"), true),
        (with_fields(totp.clone(), &actions("CONFIGURE_TOTP")), false),
        (with_fields(totp, &actions("UPDATE_PASSWORD")), true),
        (actions("webauthn-register"), true),
        (actions("VERIFY_EMAIL"), true),
        (actions("approval"), true),
        (json!({ "credentials": [{ "type": "password", "value": "secret", "temporary": true }] }), true),
        (with_factors(&[otp("abcde", &json!({ "subType": "hotp" }))]), true),
        (with_factors(&[json!({ "type": "sms" })]), true),
        (with_factors(&[json!({ "type": "webauthn" })]), true),
        (with_factors(&[json!({ "type": "recovery-authn-codes" }), passkey_credential("webauthn")]), false),
        (json!({ "credentials": [passkey_credential("webauthn")] }), true),
        (json!({ "federationLink": "ldap" }), true),
    ];
    for (fields, needs_link) in cases {
        let user = imported_user(&fields, &json!({}));
        assert_eq!((user.needs_link.is_some(), user.password.is_none()), (needs_link, needs_link), "{fields}");
    }
    for is_verified in [false, true] {
        let user = imported_user(&json!({ "emailVerified": is_verified }), &json!({ "verifyEmail": true }));
        assert_eq!(user.needs_link.is_none(), is_verified);
    }
}

#[test]
fn a_passwordless_realm_imports_no_passwords() {
    let steps = [json!({ "authenticator": "webauthn-authenticator-passwordless", "requirement": "REQUIRED" })];
    let flows = json!({ "browserFlow": "keys", "authenticationFlows": [{ "alias": "keys", "authenticationExecutions": steps }] });
    let user = imported_user(&with_factors(&[passkey_credential("webauthn-passwordless")]), &flows);
    assert!(user.password.is_none() && user.needs_link.is_none());
}

#[test]
fn disabled_federated_and_service_accounts_cannot_sign_in() {
    let source = import_realm(&json!({
        "users": [
            { "username": "off", "enabled": false },
            { "username": "unset" },
            { "username": "service-account-wiki", "enabled": true, "serviceAccountClientId": "wiki" },
        ],
        "federatedUsers": [{ "id": "f:1:eva" }],
    }));
    let [off, unset, eva] = source.records.users.as_slice() else { panic!("three users") };
    assert!(off.disabled && unset.disabled && !eva.disabled && eva.needs_link.is_some());
    assert_eq!((&*eva.name, eva.sub.as_deref()), ("eva", Some("f:1:eva")));
}

#[test]
fn subgroups_inherit_from_their_ancestors_and_never_merge() {
    let administrator = json!({ "realm-management": ["realm-admin"] });
    let mut export = json!({
        "groups": [
            { "name": "it", "clientRoles": administrator, "subGroups": [{ "name": "leads" }, { "name": "desk" }] },
            { "name": "sales", "subGroups": [{ "name": "Leads" }] },
        ],
        "users": [sample_user(&json!({ "groups": ["/it/leads", "it/desk"] })), sample_user(&json!({ "groups": ["/sales/Leads"] }))],
    });
    let members = |export: &Value| {
        json!(Vec::from_iter(
            import_realm(export).records.users.into_iter().map(|user| (user.groups, user.administrator))
        ))
    };
    assert_eq!(members(&export), json!([[["/it/leads", "desk", "it"], true], [["/sales/Leads", "sales"], false]]));
    assert_eq!(import_realm(&export).records.users[0].profile["attributes"], json!({ "inherited_groups": ["/it"] }));

    let config = json!({ "claim.name": "groups", "full.path": "true" });
    let mapper = json!({ "protocolMapper": "oidc-group-membership-mapper", "config": config });
    export["clients"] = json!([{ "clientId": "wiki", "protocolMappers": [mapper] }]);
    assert_eq!(members(&export)[0][0], json!(["/it", "/it/desk", "/it/leads"]));
}

#[test]
fn composite_roles_are_expanded_and_only_full_control_makes_an_administrator() {
    let roles = json!({ "roles": {
        "realm": [
            { "name": "a", "composites": { "realm": ["b"] } },
            { "name": "b", "composites": { "realm": ["a"], "client": { "wiki": ["edit"], "realm-management": ["view-users"] } } },
            { "name": "boss", "composites": { "client": { "realm-management": ["realm-admin"] } } },
        ],
        "client": { "wiki": [{ "name": "edit", "composites": { "client": { "wiki": ["read"] } } }] },
    } });
    let member = imported_user(&json!({ "realmRoles": ["a", "admin"] }), &roles);
    let management = ["query-groups", "query-users", "view-users"].map(|role| format!("realm-management:{role}"));
    let client_roles = [&management[..], &["wiki:edit".into(), "wiki:read".into()]].concat();
    let claims = json!({ "realm_roles": ["a", "admin", "b"], "client_roles": client_roles });
    assert_eq!((&member.profile["attributes"], member.administrator), (&claims, false));
    assert!(imported_user(&json!({ "realmRoles": ["boss"] }), &roles).administrator);
    assert!(imported_user(&json!({ "realmRoles": ["admin"] }), &json!({ "realm": "master" })).administrator);
}

#[test]
fn only_mapped_attributes_are_imported() {
    let mapper = |claim: &str, attribute: &str, more: Value| {
        super::mapper("usermodel-attribute", claim, &with_fields(more, &json!({ "user.attribute": attribute })))
    };
    let mappers = [
        mapper("quota", "q", json!({ "jsonType.label": "long" })),
        mapper("https://example\\.org/teams", "teams", json!({ "multivalued": "true" })),
        mapper("sub", "username", json!({})),
        mapper("realm_roles", "teams", json!({})),
        mapper("nested.claim", "teams", json!({})),
        json!({ "protocolMapper": "oidc-usermodel-realm-role-mapper", "config": { "claim.name": "roles" } }),
    ];
    let attributes =
        json!({ "q": ["5"], "teams": ["a", "b"], "salary": ["1"], "locale": "de", "street": ["Main 1"] });
    let fields =
        json!({ "firstName": "Ada", "lastName": "L", "email": "", "realmRoles": ["r"], "attributes": attributes });
    let source = import_realm(
        &json!({ "users": [sample_user(&fields)], "clients": [{ "clientId": "wiki", "protocolMappers": mappers }] }),
    );
    let expected = json!({
        "name": "Ada L", "given_name": "Ada", "family_name": "L", "locale": "de",
        "address": { "street_address": "Main 1" },
        "attributes": { "q": ["5"], "teams": ["a", "b"], "realm_roles": ["r"] },
    });
    assert_eq!(json!(source.records.users[0].profile), expected);
    assert_eq!(json!(source.records.users[0].app_subjects), json!({ "wiki": "ada" }));
    assert!(has_note(&source, "attribute salary") && !has_note(&source, "attribute q"));
}

#[test]
fn values_beyond_the_limit_of_an_attribute_are_reported() {
    for (count, is_reported) in [(1024, false), (1025, true)] {
        let roles = Vec::from_iter((0..count).map(|number| format!("r{number}")));
        let source = import_realm(&json!({ "users": [sample_user(&json!({ "realmRoles": roles }))] }));
        assert_eq!(source.records.users[0].profile["attributes"]["realm_roles"].as_array().unwrap().len(), 1024);
        assert_eq!(has_note(&source, "user ada"), is_reported);
    }
}

#[test]
fn users_who_can_no_longer_sign_in_by_email_are_reported() {
    let cases = [
        (json!({ "email": "ada@example.org" }), true, true),
        (json!({ "email": "ada@example.org" }), false, false),
        (json!({ "email": "ada@example.org", "emailVerified": true }), true, false),
        (json!({ "email": "ada@example.org", "username": "ada@example.org" }), true, false),
        (json!({}), true, false),
    ];
    for (fields, is_allowed, is_reported) in cases {
        let source = import_realm(&json!({ "users": [sample_user(&fields)], "loginWithEmailAllowed": is_allowed }));
        assert_eq!(source.notes.iter().any(|note| note.location.contains("user ada")), is_reported, "{fields}");
    }
}

#[test]
fn an_empty_name_is_kept_and_a_missing_one_is_not_added() {
    assert_eq!(json!(imported_user(&json!({ "firstName": "" }), &json!({})).profile), json!({ "given_name": "" }));
}

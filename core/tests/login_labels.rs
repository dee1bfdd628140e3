//! The names under which users appear outside the sign-in itself: in authenticator apps, and in the audit log.

use serde_json::json;
use symbolon_core::admin::{AddUser, EditUser};
use symbolon_core::login::{audit_user_name, totp};

use crate::common::cluster::Cluster;

#[test]
fn otpauth_label_has_exactly_one_colon() {
    for (site, user, issuer, account) in [
        ("id.example", "eva", "id.example", "eva"),
        ("id.example:8443/auth", "eva", "id.example%208443%2Fauth", "eva"),
        ("[2001:db8::1]:8443", "eva", "%5B2001%20db8%201%5D%208443", "eva"),
        ("Acme: Staff & Guests", "ad:eva", "Acme%20Staff%20%26%20Guests", "ad%20eva"),
        (":", "::", "_", "_"),
    ] {
        assert_eq!(
            totp::key_uri(site, user, "AA"),
            format!("otpauth://totp/{issuer}:{account}?secret=AA&issuer={issuer}")
        );
    }
}

#[test]
fn unverified_address_names_its_only_user_in_the_audit_log_and_nowhere_else() {
    let mut cluster = Cluster::with_nodes(1);
    for (name, email, is_verified) in [
        ("unset", "unset@example.org", None),
        ("denied", "denied@example.org", Some(false)),
        ("twin1", "twins@example.org", None),
        ("twin2", "twins@example.org", None),
        ("owner", "shared@example.org", Some(true)),
        ("claimant", "shared@example.org", None),
        ("moved", "former@example.org", None),
    ] {
        let profile = json!({ "email": email, "email_verified": is_verified });
        cluster
            .ask(0, AddUser { name: name.into(), profile, groups: Default::default(), password: None })
            .expect("new");
    }
    let profile = json!({ "email": "moved@example.org" });
    cluster.ask(0, EditUser { name: "moved".into(), profile, password: None }).expect("the user exists");
    cluster.run_ms(1_000);
    let view = &cluster.nodes[0].view;
    for (typed, user) in
        [(" Unset@Example.org", "unset"), ("denied@example.org", "denied"), ("moved@example.org", "moved")]
    {
        assert_eq!(audit_user_name(view, typed), user);
        assert!(view.find_user(typed).is_none() && view.is_name_unused(typed), "{typed}");
    }
    assert_eq!(audit_user_name(view, "shared@example.org"), "owner");
    for typed in ["twins@example.org", "former@example.org"] {
        assert!(audit_user_name(view, typed).starts_with("nobody"), "{typed}");
    }
}

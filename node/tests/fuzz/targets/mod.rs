//! All parsers of untrusted bytes, with the invariants that hold for any input. A test calls these functions, and a
//! fuzzer can too.
//!
//! A target panics when an invariant fails. Its seeds are valid examples, from which callers start.
#![allow(dead_code, reason = "each caller uses a part")]

mod forward_auth;
mod kerberos;
mod keycloak_export;
mod keys;
mod ldap;
mod mcp;
mod members;
mod migration;
mod peers;
mod provider;
mod requests;
mod saml;
mod settings;
mod signed;
mod tables;
mod upstream;

/// The number of collections with typed values.
pub const COLLECTIONS: usize = members::MEMBERS.len();

/// A parser, or a family of them, with its invariants.
pub struct Target {
    /// The target's name. Its corpus is `fuzz/corpus/NAME.txt`.
    pub name: &'static str,
    /// Parses the bytes, and returns whether they were accepted. Panics if an invariant fails.
    pub check: fn(&[u8]) -> bool,
    /// Examples that are accepted.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// All targets.
pub const TARGETS: &[Target] = &[
    Target { name: "frame", check: peers::frame, seeds: peers::frames },
    Target { name: "packet", check: peers::packet, seeds: peers::packets },
    Target { name: "message", check: peers::message, seeds: peers::messages },
    Target { name: "record", check: peers::record, seeds: peers::records },
    Target { name: "row", check: peers::row, seeds: peers::rows },
    Target { name: "member", check: members::member, seeds: members::members },
    Target { name: "plain_member", check: members::plain, seeds: members::plain_members },
    Target { name: "statement", check: members::statement, seeds: members::statements },
    Target { name: "welcome", check: members::welcome, seeds: members::welcomes },
    Target { name: "form", check: requests::form, seeds: requests::forms },
    Target { name: "authorize", check: requests::authorize, seeds: requests::queries },
    Target { name: "token_request", check: requests::token_request, seeds: requests::token_requests },
    Target { name: "cookie", check: requests::cookie, seeds: requests::cookies },
    Target { name: "passkey", check: requests::passkey, seeds: requests::passkeys },
    Target { name: "certificate", check: requests::certificate, seeds: requests::certificates },
    Target { name: "registration", check: requests::registration, seeds: requests::registrations },
    Target { name: "mcp_client", check: mcp::client, seeds: mcp::clients },
    Target { name: "operator_proof", check: requests::operator_proof, seeds: requests::operator_proofs },
    Target { name: "proxy_header", check: requests::proxy_header, seeds: requests::proxy_headers },
    Target { name: "forward_auth", check: forward_auth::request, seeds: forward_auth::requests },
    Target { name: "origin", check: forward_auth::origin, seeds: forward_auth::origins },
    Target { name: "negotiate", check: kerberos::token, seeds: kerberos::tokens },
    Target { name: "keytab", check: kerberos::keytab, seeds: kerberos::keytabs },
    Target { name: "keycloak_export", check: keycloak_export::realm, seeds: keycloak_export::realms },
    Target { name: "ldap_request", check: ldap::request, seeds: ldap::requests },
    Target { name: "ldap_dn", check: ldap::dn, seeds: ldap::dns },
    Target { name: "authelia", check: migration::authelia, seeds: migration::authelia_files },
    Target { name: "pocket_id", check: migration::pocket_id, seeds: migration::pocket_id_exports },
    Target { name: "upstream", check: upstream::answers, seeds: upstream::examples },
    Target { name: "saml_request", check: saml::request, seeds: saml::requests },
    Target { name: "saml_metadata", check: saml::metadata, seeds: saml::metadata_documents },
    Target { name: "access_token", check: signed::access_token, seeds: signed::access_tokens },
    Target { name: "client_assertion", check: signed::client_assertion, seeds: signed::client_assertions },
    Target { name: "dpop_proof", check: signed::dpop_proof, seeds: signed::dpop_proofs },
    Target { name: "request_object", check: signed::request_object, seeds: signed::request_objects },
    Target { name: "outside_token", check: signed::outside_token, seeds: signed::outside_tokens },
    Target { name: "key_set", check: signed::key_set, seeds: signed::key_sets },
    Target { name: "keys", check: keys::keys, seeds: keys::examples },
    Target { name: "csv", check: tables::csv, seeds: tables::csv_files },
    Target { name: "ldif", check: tables::ldif, seeds: tables::ldif_files },
    Target { name: "htpasswd", check: tables::htpasswd, seeds: tables::htpasswd_files },
    Target { name: "configuration", check: settings::configuration, seeds: settings::configurations },
    Target { name: "users", check: settings::users, seeds: settings::users_files },
];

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
pub const COLLECTION_COUNT: usize = members::COLLECTION_CHECKS.len();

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
    Target { name: "frame", check: peers::fuzz_frame, seeds: peers::frame_seeds },
    Target { name: "packet", check: peers::fuzz_packet, seeds: peers::packet_seeds },
    Target { name: "message", check: peers::fuzz_message, seeds: peers::message_seeds },
    Target { name: "record", check: peers::fuzz_record, seeds: peers::record_seeds },
    Target { name: "row", check: peers::fuzz_row, seeds: peers::row_seeds },
    Target { name: "member", check: members::fuzz_stored_value, seeds: members::stored_value_seeds },
    Target { name: "plain_member", check: members::fuzz_crud_value, seeds: members::crud_value_seeds },
    Target { name: "statement", check: members::fuzz_statement, seeds: members::statement_seeds },
    Target { name: "welcome", check: members::fuzz_join_response, seeds: members::join_response_seeds },
    Target { name: "form", check: requests::fuzz_form, seeds: requests::form_seeds },
    Target { name: "authorize", check: requests::fuzz_authorize, seeds: requests::authorize_seeds },
    Target { name: "token_request", check: requests::fuzz_token_request, seeds: requests::token_request_seeds },
    Target { name: "cookie", check: requests::fuzz_cookie, seeds: requests::cookie_seeds },
    Target { name: "passkey", check: requests::fuzz_passkey, seeds: requests::passkey_seeds },
    Target { name: "certificate", check: requests::fuzz_certificate, seeds: requests::certificate_seeds },
    Target { name: "registration", check: requests::fuzz_registration, seeds: requests::registration_seeds },
    Target { name: "mcp_client", check: mcp::fuzz_client, seeds: mcp::client_seeds },
    Target { name: "operator_proof", check: requests::fuzz_operator_proof, seeds: requests::operator_proof_seeds },
    Target { name: "proxy_header", check: requests::fuzz_proxy_header, seeds: requests::proxy_header_seeds },
    Target { name: "forward_auth", check: forward_auth::fuzz_request, seeds: forward_auth::request_seeds },
    Target { name: "origin", check: forward_auth::fuzz_origin, seeds: forward_auth::origin_seeds },
    Target { name: "negotiate", check: kerberos::fuzz_token, seeds: kerberos::token_seeds },
    Target { name: "keytab", check: kerberos::fuzz_keytab, seeds: kerberos::keytab_seeds },
    Target { name: "keycloak_export", check: keycloak_export::fuzz_realm, seeds: keycloak_export::realm_seeds },
    Target { name: "ldap_request", check: ldap::fuzz_request, seeds: ldap::request_seeds },
    Target { name: "ldap_dn", check: ldap::fuzz_dn, seeds: ldap::dn_seeds },
    Target { name: "authelia", check: migration::fuzz_authelia, seeds: migration::authelia_seeds },
    Target { name: "pocket_id", check: migration::fuzz_pocket_id, seeds: migration::pocket_id_seeds },
    Target { name: "upstream", check: upstream::fuzz_responses, seeds: upstream::response_seeds },
    Target { name: "saml_request", check: saml::fuzz_request, seeds: saml::request_seeds },
    Target { name: "saml_metadata", check: saml::fuzz_metadata, seeds: saml::metadata_seeds },
    Target { name: "access_token", check: signed::fuzz_access_token, seeds: signed::access_token_seeds },
    Target { name: "client_assertion", check: signed::fuzz_client_assertion, seeds: signed::client_assertion_seeds },
    Target { name: "dpop_proof", check: signed::fuzz_dpop_proof, seeds: signed::dpop_proof_seeds },
    Target { name: "request_object", check: signed::fuzz_request_object, seeds: signed::request_object_seeds },
    Target { name: "outside_token", check: signed::fuzz_external_token, seeds: signed::external_token_seeds },
    Target { name: "key_set", check: signed::fuzz_key_set, seeds: signed::key_set_seeds },
    Target { name: "keys", check: keys::fuzz_keys, seeds: keys::key_seeds },
    Target { name: "csv", check: tables::fuzz_csv, seeds: tables::csv_seeds },
    Target { name: "ldif", check: tables::fuzz_ldif, seeds: tables::ldif_seeds },
    Target { name: "htpasswd", check: tables::fuzz_htpasswd, seeds: tables::htpasswd_seeds },
    Target { name: "configuration", check: settings::fuzz_configuration, seeds: settings::configuration_seeds },
    Target { name: "users", check: settings::fuzz_users_file, seeds: settings::users_file_seeds },
];

//! All tests of the core as one program, so that the fixtures are compiled and linked once.
//!
//! `cargo test --workspace --test core oauth_token::` runs one file. Every test that needs the feature `mutants` has
//! the word `mutant` in its path, so that this filter runs them all.

mod common;
mod crdt_common;
mod members_common;
mod oauth_fixture;
mod software_key;

mod access_properties;
mod access_rules;
mod admin_api_tokens;
mod admin_authorization;
mod admin_import;
mod admin_repeats;
mod app_index;
mod app_protocols;
mod apply;
mod audit_entries;
mod audit_replication;
mod crdt_campaign;
mod crdt_expiring;
mod crdt_laws;
#[cfg(feature = "mutants")]
mod crdt_mutants;
mod crdt_store;
mod crdt_vector;
mod credential_exposure;
mod crypto_keys;
mod dn;
mod envelope_frames;
mod envelope_packet;
mod envelope_python;
mod envelope_replay;
mod forward_auth;
mod gossip_rounds;
mod imported_factors;
mod imported_hashes;
mod imported_subjects;
mod invitations;
mod keys_signing;
mod ldap;
mod link_handshake;
mod login_app_passwords;
mod login_browser;
mod login_conflicts;
mod login_directory;
mod login_duplicate_names;
mod login_factors;
mod login_kerberos;
mod login_labels;
mod login_links;
mod login_names;
mod login_operator;
mod login_own_profile;
mod login_passkey_hosts;
mod login_recheck;
mod login_renewal;
mod login_session;
mod login_session_list;
mod login_sources;
mod login_upstream;
mod members_bounds;
mod members_cluster_key;
mod members_joining;
#[cfg(feature = "mutants")]
mod members_mutants;
mod members_queries;
mod merging;
mod oauth_access;
mod oauth_access_claims;
mod oauth_authorize;
mod oauth_bytes;
mod oauth_certificate;
mod oauth_claim_mappings;
mod oauth_claims;
mod oauth_code;
mod oauth_connected_apps;
mod oauth_device;
mod oauth_exchange;
mod oauth_external_tokens;
mod oauth_hints;
mod oauth_keycloak;
mod oauth_logout;
mod oauth_mcp;
mod oauth_password_login;
mod oauth_policies;
mod oauth_proofs;
mod oauth_refresh;
mod oauth_register;
mod oauth_requests;
mod oauth_signed_requests;
mod oauth_status;
mod oauth_token;
mod oauth_upstream;
mod oauth_upstream_variants;
mod oauth_urls;
mod offboarding;
mod policies;
mod released_names;
mod renames;
mod replica_admission;
mod replica_arbiter;
mod replica_availability;
mod replica_callers;
mod replica_clients;
mod replica_clock_repair;
mod replica_clocks;
mod replica_cluster;
mod replica_codes;
mod replica_deltas;
mod replica_divergence;
mod replica_entries;
mod replica_expulsion_notice;
mod replica_frames;
mod replica_impersonation;
mod replica_incarnation;
mod replica_jws;
mod replica_keys;
mod replica_large_clusters;
mod replica_members;
#[cfg(feature = "mutants")]
mod replica_mutants;
mod replica_older;
mod replica_reachability;
mod replica_recovery;
mod replica_restored;
mod replica_store_upgrade;
mod replica_wire;
mod revocation;
mod role_groups;
mod saml;
mod settings;
mod settings_general;
mod user_index;

/// Cargo does not look for tests in this folder, so a file that is missing above would never run.
#[test]
fn every_file_of_this_folder_is_listed() {
    for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests")).unwrap() {
        let path = entry.unwrap().path();
        let is_module = path.extension().is_some_and(|ending| ending == "rs") || path.join("mod.rs").exists();
        if is_module && !path.ends_with("main.rs") {
            let wanted = format!("mod {};", path.file_stem().unwrap().display());
            let is_listed = include_str!("main.rs").lines().any(|line| line == wanted);
            assert!(is_listed, "add `{wanted}` to core/tests/main.rs");
        }
    }
}

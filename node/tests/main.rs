//! The tests of the node as one program, so that `common` is compiled and the node is linked only once. `Cargo.toml`
//! names the few tests that are programs of their own, each with the reason.

mod common;
#[path = "../../core/tests/software_key/mod.rs"]
mod software_key;

mod access_review;
mod acme;
mod acme_orders;
mod admin_api;
mod admin_cli;
mod api_tokens;
mod app_access;
mod app_logos;
mod app_passwords;
mod app_protocols;
mod app_sign_in_test;
mod audit_entries;
mod audit_failures;
mod audit_replication;
mod audit_search;
mod backup;
mod backup_streams;
mod branding;
mod browser_sessions;
mod bulk;
mod certificate;
mod certificate_errors;
mod certificate_inspection;
mod certificate_profile;
mod certificate_year;
mod check;
mod cli_conventions;
mod cluster;
mod commands;
mod config;
mod configuration_as_code;
mod console_apps;
mod console_audit;
mod console_catalog;
mod console_cluster;
mod console_help_desk;
mod console_import;
mod console_newcomers;
mod console_settings;
mod console_time_zones;
mod console_users;
mod cors;
mod crypto_interop;
mod delivery;
mod deployment_commands;
mod device;
mod directory;
mod directory_recheck;
mod edits;
mod exchange;
mod factors;
mod fields;
mod file_damage;
mod file_modes;
mod first_start;
mod foreign_jwt;
mod forgot_password;
mod forward_auth;
mod gossip;
mod guards;
mod hostile;
mod hosts;
mod http;
mod identity;
mod import;
mod imported_hashes;
mod init;
mod invitation_links;
mod kerberos_sign_in;
mod keycloak_urls;
mod ldap_server;
mod lost_files;
mod mail;
mod mail_delivery;
mod members;
mod message_catalog;
mod messages;
mod metrics;
mod mtls;
mod names;
mod node;
mod openapi;
mod operator;
mod outgoing;
mod own_profile;
mod passkey_users;
mod password_checks;
mod password_link_flows;
mod password_links;
mod password_login;
mod pods;
mod policies;
mod provisioning_admin;
mod provisioning_engine;
mod proxy_settings;
mod public_address;
mod recipe_life_cycle;
mod recipes;
mod recording;
mod recovery;
mod released;
mod reload;
mod renames;
mod row_damage;
mod saml;
mod saml_documents;
mod saml_setup;
mod saved_characters;
mod saved_files;
mod scim_server;
mod service;
mod sessions;
mod settings_api;
mod settings_cli;
mod settings_general;
mod settings_integrations;
mod shared_browser;
mod sign_in;
mod sign_in_audit;
mod sign_out;
mod silent_address;
mod store;
mod store_audit;
mod terminal;
mod texts;
mod two_nodes;
mod upstream;
mod upstream_types;
mod webhooks;
mod welcome;
mod wycheproof;

/// Cargo does not look for tests in this folder, so a file that no program names would never run.
#[test]
fn every_file_is_in_a_program() {
    let folder = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests")).expect("this folder");
    for path in folder.map(|entry| entry.expect("an entry").path()) {
        let name = path.file_stem().expect("a name").to_string_lossy();
        let is_rust = path.extension().is_some_and(|extension| extension == "rs")
            || ["mod.rs", "main.rs"].iter().any(|root| path.join(root).exists());
        let is_module = include_str!("main.rs").contains(&format!("\nmod {name};"));
        let is_program = [".rs", "/main.rs"]
            .iter()
            .any(|end| include_str!("../Cargo.toml").contains(&format!("\npath = \"tests/{name}{end}\"")));
        assert!(!is_rust || is_module || is_program, "{name} never runs: add `mod {name};` to node/tests/main.rs");
    }
}

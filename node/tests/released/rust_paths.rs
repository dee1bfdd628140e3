//! Code that uses the released Rust paths of `symbolon_node` still compiles.

// Every module that was public in 12eaf8d.
#[allow(unused_imports)]
use symbolon_node::{
    authority, backup, blocking_pool, branding, callers, certificate, cli, client, clock, cluster_file, config,
    crypto, dial, directory, dn, driver, fetch, first_start, handle, http, identity, join, jws, kubernetes, link,
    listeners, mail, mail_message, members, net, new_node, node, own_command, password, ports, recipes, recording,
    secret_text, server, store, systemd, telemetry, texts, tls, write_timeout,
};
use symbolon_server::setup::first_start::PendingSetup;

#[test]
fn renamed_items_keep_their_released_names() {
    let _: fn(first_start::Vacant) -> PendingSetup = |pending| pending;
    let _: fn(Box<PendingSetup>) -> first_start::NodeDirectory = first_start::NodeDirectory::Vacant;
    let _ = async |fetcher: &fetch::Fetcher| -> bool { fetcher.tell("", "").await };
}

#[test]
fn public_fields_keep_their_released_names() {
    let _ = |front: http::Front| front.office;
    let _ = |setup: node::Setup| setup.office;
}

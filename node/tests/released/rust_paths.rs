//! Code that uses the released Rust paths of `symbolon_node` still compiles.

use symbolon_node::{fetch, first_start, http, node};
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

//! Table-driven tests of the routes, commands and metadata that are generated from the tables of CRUD collections and
//! grant types. They cover every row, so a new row needs no test of its own.

mod common;

use common::{TestNode, symbolon};
use serde_json::Value;
use symbolon_core::oauth::grants;
use symbolon_core::state::CollectionInfo;

#[tokio::test]
async fn every_plain_collection_has_its_routes_and_its_command() {
    let world = TestNode::start_plain().await;
    world.login("alice", "alice123").await.expect(200);
    let help = symbolon(&["--help"]);
    let help = String::from_utf8_lossy(&help.stdout);
    for (kind, plain) in CollectionInfo::crud_collections() {
        let (all, one) = (format!("/api/admin/{}", kind.name), format!("/api/admin/{}/one", kind.name));
        let sample = (plain.sample)(1);
        let put = world.json("PUT", &one, Some(sample.clone())).await.expect(200).json();
        let shows = |member: &Value| {
            sample.as_object().expect("an object").iter().all(|(name, value)| member[name] == *value)
        };
        assert!(shows(&put) && shows(&world.json("GET", &one, None).await.expect(200).json()), "{put}");
        let list = world.json("GET", &all, None).await.expect(200).json();
        assert!(list[kind.name].as_array().expect("a list").iter().any(|member| member["id"] == "one"), "{list}");
        world.json("DELETE", &one, None).await.expect(204);
        world.json("GET", &one, None).await.expect_error(404, "not_found");
        assert!(help.contains(&format!("\n  {} ", plain.noun)), "symbolon {}: {help}", plain.noun);
    }
}

#[tokio::test]
async fn every_grant_is_in_the_metadata() {
    let world = TestNode::start_plain().await;
    let metadata = world.get("/.well-known/oauth-authorization-server").await.expect(200).json();
    let advertised = metadata["grant_types_supported"].as_array().expect("a list").clone();
    assert!(grants::ALL.iter().all(|grant| advertised.contains(&grant.name.into())), "{metadata}");
}

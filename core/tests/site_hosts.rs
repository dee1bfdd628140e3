//! Which app the shared forward auth endpoint selects for a host, throughout the life cycle of apps. The promise
//! `wildcard-inherits-no-host` covers `apply` and concurrent edits.

use serde_json::{Value, json};
use symbolon_core::admin::{DeleteClient, EditClient, ReleaseHost, shared_host_warnings};
use symbolon_core::request::{Change, Refusal};
use symbolon_core::state::HostLookupError::{self, Retired, Shared, Unknown, WrongOrigin};
use symbolon_core::state::{AppHost, CollectionValue, RetiredHost, SiteOrigin};

use crate::common::cluster::{Cluster, Write};

const NAS: &str = "https://nas.home.example";

fn with_wildcard(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(5_000);
    add(&mut cluster, 0, "home", &["*.home.example", "*.home.example:8443"]);
    cluster.run_ms(1_000);
    cluster
}

fn add(cluster: &mut Cluster, index: usize, id: &str, origins: &[&str]) {
    cluster.add_app(index, id, json!({ "protect": true, "origins": origins })).expect("the origins are free");
}

fn edit_nas(profile: Value) -> EditClient {
    EditClient { id: "nas".into(), profile }
}

fn release(cluster: &mut Cluster, host: &str) -> Result<(), Option<&'static str>> {
    cluster.ask(0, ReleaseHost { host: host.into() }).map_err(|refusal: Refusal| refusal.message().id)
}

fn owner<'a>(cluster: &'a Cluster, origin: &str) -> Result<&'a str, HostLookupError> {
    cluster.nodes[0].view.app_at_host(&SiteOrigin::parse(origin).expect("an origin")).map(|(id, _)| id)
}

#[test]
fn host_name_selects_the_app_and_another_port_never_reaches_the_wildcard() {
    let mut cluster = with_wildcard(1);
    add(&mut cluster, 0, "nas", &[NAS, "http://nas.home.example:5000", "[2001:db8::1]:81", "192.0.2.1"]);
    add(&mut cluster, 0, "tv", &["tv.home.example", "*.lab.example"]);
    add(&mut cluster, 0, "tv-admin", &["tv.home.example:9000", "http://*.lab.example"]);
    cluster.reboot(0);

    for (origin, expected) in [
        ("https://NAS.home.example:443", Ok("nas")),
        ("http://nas.home.example:5000", Ok("nas")),
        ("https://nas.home.example:8443", Err(WrongOrigin)),
        ("https://[2001:db8::1]:81", Ok("nas")),
        ("https://[2001:db8::1]", Err(WrongOrigin)),
        ("https://192.0.2.1", Ok("nas")),
        ("https://192.0.2.2", Err(Unknown)),
        ("https://nas2.home.example:8443", Ok("home")),
        ("http://other.home.example", Err(WrongOrigin)),
        ("https://a.nas.home.example", Err(Unknown)),
        ("https://home.example", Err(Unknown)),
        ("https://tv.home.example", Err(Shared)),
        ("https://tv.home.example:8443", Err(Shared)),
        ("https://a.lab.example", Err(Shared)),
    ] {
        assert_eq!(owner(&cluster, origin), expected, "{origin}");
    }

    let warnings = [None, Some("tv"), Some("nas")].map(|app| shared_host_warnings(&cluster.nodes[0].view, app).len());
    assert_eq!(warnings, [2, 2, 0]);
}

#[test]
fn host_passes_to_the_wildcard_only_after_each_removal_is_released() {
    let mut cluster = with_wildcard(1);
    add(&mut cluster, 0, "nas", &[NAS]);
    cluster.ask(0, edit_nas(json!({ "for": [] }))).unwrap();
    cluster.ask(0, edit_nas(json!({ "protect": false, "origins": null }))).unwrap_err();
    assert_eq!(release(&mut cluster, NAS), Err(Some("host_in_use")));
    assert_eq!(owner(&cluster, NAS), Ok("nas"));

    cluster.ask(0, edit_nas(json!({ "origins": ["*.nas.example"] }))).unwrap();
    assert_eq!(owner(&cluster, "https://nas.home.example:8443"), Err(Retired));
    assert_eq!(release(&mut cluster, "NAS.home.example."), Ok(()));
    assert_eq!(release(&mut cluster, NAS), Err(Some("host_not_retired")));
    cluster.run_ms(5_000);
    assert_eq!(owner(&cluster, NAS), Ok("home"));

    // The ID returns with another protocol.
    cluster.ask(0, edit_nas(json!({ "origins": [NAS] }))).unwrap();
    cluster.ask(0, DeleteClient { id: "nas".into() }).unwrap();
    cluster.add_app(0, "nas", json!({})).unwrap();
    let retired = RetiredHost { host: "nas.home.example", former_app: "nas", wildcard_app: Some("home") };
    assert_eq!(Vec::from_iter(cluster.nodes[0].view.retired_hosts("")), [retired]);

    add(&mut cluster, 0, "files", &[NAS]);
    assert_eq!(owner(&cluster, NAS), Ok("files"));
    assert_eq!(cluster.nodes[0].view.retired_hosts("").count(), 0);
}

#[test]
fn stored_hosts_without_a_mark_are_marked_and_then_retired() {
    let mut cluster = with_wildcard(2);
    add(&mut cluster, 1, "nas", &[NAS, "files.home.example"]);
    let marks = Vec::from_iter(cluster.view(1).ids(AppHost::COLLECTION, "").map(|id| Change::remove::<AppHost>(id)));
    assert_eq!(marks.len(), 2);

    cluster.ask(1, Write(marks));
    cluster.run_ms(120_000);
    assert_eq!(cluster.view(0).ids(AppHost::COLLECTION, "").count(), 2);

    cluster.ask(1, edit_nas(json!({ "origins": [NAS] }))).unwrap();
    cluster.ask(1, DeleteClient { id: "nas".into() }).unwrap();
    cluster.run_ms(5_000);
    assert_eq!([NAS, "https://files.home.example"].map(|origin| owner(&cluster, origin)), [Err(Retired); 2]);
}

#[test]
fn only_a_new_host_below_a_wildcard_waits_for_all_peers() {
    let mut cluster = with_wildcard(3);
    add(&mut cluster, 0, "nas", &["nas.example"]);
    cluster.set_partitioned(0, 2, true);
    cluster.set_partitioned(1, 2, true);

    for (origin, waits) in [("files.example", false), (NAS, true), ("nas.example", false)] {
        let call = cluster.begin_request(0, edit_nas(json!({ "origins": [origin] })), None);
        cluster.run_ms(1_000);
        let (_, receipt) = cluster.answers.remove(&call).unwrap();
        assert_eq!((receipt.concern_met, receipt.held_by.len()), (!waits, usize::from(waits)), "{origin}");
    }
}

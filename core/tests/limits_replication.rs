//! No value stops replication: writers refuse what readers would, and stored or merged values beyond a limit are bounded
//! or withheld.

use std::time::Duration;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{EditClient, EditUser, EndSessions, SetWrappingKey};
use symbolon_core::config::{MAX_APP_ORIGINS, MAX_CELL_ID_BYTES, MAX_MCP_CLIENT_ENTRIES, MAX_SAML_ACS_URLS};
use symbolon_core::config::{MAX_SAML_ATTRIBUTES, MAX_SESSION_CLIENTS, MAX_VALUE_BYTES, MAX_WRAPPING_KEYS};
use symbolon_core::crdt::{Digest, EPOCH_MS, Hlc};
use symbolon_core::crypto::Secret32;
use symbolon_core::oauth::SendLogoutTokens;
use symbolon_core::replica::Table;
use symbolon_core::request::Change;
use symbolon_core::state::*;
use symbolon_core::testkit::{PASSWORD, USER};
use symbolon_core::wire::row;

use crate::common::cluster::{Cluster, RevokeAll, Write, shop_client};
use crate::common::requests::{invalid_field, plain, user_with_hash};

const HOUR: Duration = Duration::from_secs(3600);

/// Stores an entry on a node's disk without any check, and restarts the node.
fn restart_with_entry(cluster: &mut Cluster, index: usize, id: EntryId, value: &EntryValue) {
    let stored = row::encode_entry(cluster.now(index).wall.after(HOUR), value);
    cluster.kill(index);
    cluster.nodes[index].disk.insert((Table::Expiring, row::entry_key(id)), stored);
    cluster.boot(index).expect("the store opens");
}

/// Asserts that a change of each node reaches all others, and that all are ready.
#[track_caller]
fn assert_replicates(cluster: &mut Cluster) {
    for index in 0..cluster.nodes.len() {
        cluster.define_scope(index, &format!("scope-{index}-{}", cluster.elapsed_ms));
    }
    cluster.run_ms(40_000);
    cluster.assert_converged();
    for index in 0..cluster.nodes.len() {
        assert_eq!(cluster.unready_reasons(index), [""; 0]);
        assert!(cluster.stats(index).rejects.keys().all(|reason| reason.name() != "malformed"));
    }
}

fn oversized(cluster: &Cluster, index: usize) -> Vec<OversizedValue> {
    cluster.view(index).oversized_values().collect()
}

#[test]
fn requests_beyond_the_limits_of_readers_are_refused() {
    let mut cluster = Cluster::with_nodes(2);
    let expiry = cluster.now(0).wall.after(HOUR);
    let changes = |excess: usize| {
        let value = EntryValue::new(&vec![1; MAX_ENTRY_BYTES + excess]);
        [
            Change::deny(status::KEYS, &"x".repeat(MAX_CELL_ID_BYTES + excess)),
            Change::Put(CellId::of::<Scope>("large"), Value::from_bytes(&vec![1; MAX_VALUE_BYTES + excess])),
            Change::InsertEntry { entry: EntryId::pushed([1; 16]), value, expiry, owner: None },
        ]
    };
    for (within, beyond) in changes(0).into_iter().zip(changes(1)) {
        assert!(cluster.try_ask(0, Write(vec![beyond])).is_err_and(|error| error.to_string().contains("exceed")));
        assert!(cluster.try_ask(0, Write(vec![within])).is_ok());
    }
    let long = "x".repeat(MAX_CELL_ID_BYTES + 1);
    assert!(Change::put(&*long, &Scope::default()).is_err());
    assert!(cluster.try_ask(0, Write(vec![Change::remove::<Membership>(&long)])).is_ok(), "a removal is not refused");
    assert_replicates(&mut cluster);
    assert_eq!(oversized(&cluster, 0), []);
}

#[test]
fn stored_entry_that_peers_refuse_is_withheld_and_reported() {
    let mut cluster = Cluster::with_nodes(3);
    let id = EntryId::session([7; 16]);
    for index in 0..2 {
        restart_with_entry(&mut cluster, index, id, &EntryValue::new(&vec![index as u8; MAX_ENTRY_BYTES + 1]));
    }
    assert_replicates(&mut cluster);
    assert_eq!([0, 1, 2].map(|index| cluster.view(index).entries.contains(&id)), [true, true, false]);
    assert_eq!(oversized(&cluster, 0), [OversizedValue::Entry(format!("{id:?}"))]);

    let mut entries = cluster.view(0).entries.clone();
    assert!(entries.purge(cluster.now(0).wall.after(HOUR)).contains(&id), "it expires");
    assert_eq!(entries.withheld().count(), 0);

    let expiry = cluster.now(2).wall.after(HOUR);
    cluster.ask(2, RevokeAll(vec![(id, expiry)]));
    assert_replicates(&mut cluster);
    assert_eq!(oversized(&cluster, 0), [], "a value that replicates replaces it");
}

#[test]
fn stored_cell_whose_id_peers_refuse_is_discarded_and_reported() {
    let mut cluster = Cluster::with_nodes(2);
    let (author, mut cells) = (cluster.replica_id(0), cluster.view(0).cells.clone());
    let keys = [MAX_CELL_ID_BYTES, MAX_CELL_ID_BYTES + 1].map(|bytes| CellId::new(status::KEYS, "x".repeat(bytes)));
    cluster.kill(0);

    let stamp = Hlc::at(cluster.now(0).wall);
    let disk = &mut cluster.nodes[0].disk;
    for key in &keys {
        let dot = cells.write(author, key.clone(), status::denied_value(), stamp);
        disk.insert((Table::Cells, row::cell_key(key)), row::encode_cell(cells.get(key).expect("written")));
        disk.insert((Table::Marks, row::mark_key(author)), row::encode_mark(dot.seq, None));
    }
    let meta = disk.get_mut(&(Table::Meta, row::META_KEY.to_vec())).expect("every store has it");
    let digest = Digest::of(&[&cells.root().0[..], &WriteVector(cells.vector().clone()).to_bytes()].concat());
    *meta = row::encode_meta(&row::MetaRow { digest, ..row::read_meta(meta).expect("valid") });

    cluster.boot(0).expect("the store opens");
    assert_replicates(&mut cluster);
    assert_eq!(keys.each_ref().map(|key| cluster.view(1).cells.get(key).is_some()), [true, false]);
    assert!(
        matches!(&oversized(&cluster, 0)[..], [OversizedValue::Cell(name)] if name.starts_with("key_statuses/x"))
    );
}

#[test]
fn full_session_entries_of_several_nodes_merge_and_keep_their_logouts() {
    let mut cluster = Cluster::with_nodes(3);
    let (sid, sub) = ([7; 16], cluster.view(0).user(USER).expect("a user").sub.0);
    let apps = Vec::from_iter((0..MAX_SESSION_CLIENTS).map(|number| format!("{number:0120}")));
    let app = Client { backchannel_logout_uri: Some("https://app.example/out".into()), ..shop_client() };
    cluster.ask(0, Write(apps.iter().map(|id| Change::put(&**id, &app).expect("valid")).collect()));
    cluster.run_ms(1_000);
    for (index, apps) in [&apps[..40], &apps[20..]].into_iter().enumerate() {
        let apps = apps.iter().map(|app| (app.clone(), false)).collect();
        let clients = SessionClients { user: USER.into(), sub, known: String::new(), apps };
        restart_with_entry(&mut cluster, index, SessionClients::entry_id(sid), &clients.write());
    }
    cluster.expect_ok(2, EndSessions { user: USER.into() });
    assert_replicates(&mut cluster);

    assert!(cluster.view(2).session_clients(sid).expect("replicated").apps.keys().eq(&apps));
    assert_eq!(cluster.view(2).pending_logouts(), [sid]);
    assert!(cluster.ask(2, SendLogoutTokens { sid }));
    assert!(cluster.view(2).pending_logouts().is_empty());
}

#[test]
fn entries_in_more_epochs_than_one_message_lists_are_compared() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.edit_configs(|config| config.gossip.thresholds.epoch_digests = 4);
    let now = cluster.now(0).wall;
    let entry = |number: u8| {
        (EntryId::session([number; 16]), now.after(Duration::from_millis(EPOCH_MS) * (2 + u32::from(number))))
    };
    cluster.ask(0, RevokeAll((0..20).map(entry).collect()));
    cluster.run_ms(5_000);

    // Each node loses other entries, after both have restarted, so only the digests reveal it.
    for (index, lost) in [(0, [1, 19]), (1, [0, 10])] {
        cluster.kill(index);
        lost.iter()
            .for_each(|it| _ = cluster.nodes[index].disk.remove(&(Table::Expiring, row::entry_key(entry(*it).0))));
    }
    (0..2).for_each(|index| cluster.boot(index).expect("the store opens"));
    assert_replicates(&mut cluster);
    assert_eq!(cluster.view(0).entries.count(EntryKind::SESSION.0), 20);
}

fn rotate(cluster: &mut Cluster, index: usize, number: usize) -> Option<String> {
    cluster.run_ms(10);
    invalid_field(cluster.ask(index, SetWrappingKey { key: Secret32::new([number as u8; 32]) }))
}

#[test]
fn wrapping_keys_beyond_the_limit_are_refused_but_merged_ones_are_used() {
    let mut cluster = Cluster::with_nodes(2);
    let session = cluster.sign_in(0, USER, PASSWORD);
    let initial = cluster.view(0).wrapping_keys().count();
    cluster.set_partitioned(0, 1, true);
    for (index, first) in [(0, 0), (1, 100)] {
        (initial..MAX_WRAPPING_KEYS).for_each(|number| assert_eq!(rotate(&mut cluster, index, first + number), None));
        assert_eq!(rotate(&mut cluster, index, 255).as_deref(), Some("key"));
        assert_eq!(rotate(&mut cluster, index, first + initial), None, "a repeated request adds no key");
    }
    cluster.heal(0, 1, 40_000);

    // No record names the key of the session any more.
    let newcomer = cluster.add("n3");
    cluster.pin_all();
    assert_replicates(&mut cluster);
    for index in 0..=newcomer {
        assert_eq!(cluster.view(index).wrapping.keys.len(), cluster.view(0).wrapping_keys().count());
        assert!(cluster.is_session_valid(index, &session.cookie));
    }
}

#[test]
fn merged_list_above_its_limit_can_be_kept_or_shortened_but_not_lengthened() {
    let site = json!({ "protect": true, "origins": ["https://site.example.org"] });
    let saml = json!({ "saml_entity_id": "urn:crm", "saml_acs_urls": ["https://crm.example/acs"], "saml_attributes": ["a=sub"] });
    let mcp = json!({
        "mcp_resource": "https://tools.example/mcp",
        "mcp_blocked_clients": ["a.example"],
        "token_endpoint_auth_method": "none",
    });
    for (profile, field, limit, pattern) in [
        (&site, "origins", MAX_APP_ORIGINS, "https://#.example.org"),
        (&saml, "saml_acs_urls", MAX_SAML_ACS_URLS, "https://crm.example/#"),
        (&saml, "saml_attributes", MAX_SAML_ATTRIBUTES, "#=sub"),
        (&mcp, "mcp_blocked_clients", MAX_MCP_CLIENT_ENTRIES, "#.example"),
    ] {
        let mut cluster = Cluster::with_nodes(2);
        let client = symbolon_core::admin::new_client(&with_name(profile)).expect("valid");
        cluster.ask(0, Write(vec![Change::put("app", &client).expect("valid")]));
        cluster.run_ms(1_000);
        let edit = |cluster: &mut Cluster, index, profile| {
            invalid_field(cluster.ask(index, EditClient { id: "app".into(), profile }))
        };
        let item = |name: String| Json::from(pattern.replace('#', &name));

        cluster.set_partitioned(0, 1, true);
        for index in 0..2 {
            let added = (1..limit).map(|number| item(format!("n{index}-{number}")));
            let list = Vec::from_iter([profile[field][0].clone()].into_iter().chain(added));
            assert_eq!(edit(&mut cluster, index, json!({ field: list })), None);
        }
        cluster.heal(0, 1, 40_000);

        let merged = json!(cluster.view(0).get::<Client>("app"))[field].as_array().expect("a list").clone();
        assert_eq!(merged.len(), 2 * limit - 1);
        let longer = [&merged[..], &[item("new".into())]].concat();
        assert_eq!(edit(&mut cluster, 0, json!({ field: longer })).as_deref(), Some(field));
        assert_eq!(edit(&mut cluster, 0, json!({ "client_name": "Renamed" })), None);
        assert_eq!(edit(&mut cluster, 0, json!({ field: merged[1..] })), None);
        assert_eq!(edit(&mut cluster, 0, json!({ field: merged })).as_deref(), Some(field));
    }
}

#[test]
fn profile_that_a_merge_made_too_large_refuses_edits_but_not_a_new_password() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.expect_ok(0, user_with_hash("eva", &[]));
    cluster.run_ms(1_000);
    let edit = |profile, password| EditUser { name: "eva".into(), profile, password };

    cluster.set_partitioned(0, 1, true);
    for index in 0..2 {
        let attributes = Json::from_iter((0..40).map(|n| (format!("n{index}_{n}"), json!(["x".repeat(1_000)]))));
        cluster.expect_ok(index, edit(json!({ "attributes": attributes }), None));
    }
    cluster.heal(0, 1, 40_000);

    assert_eq!(invalid_field(cluster.ask(0, edit(json!({ "name": "Eva" }), None))).as_deref(), Some("conflict"));
    cluster.expect_ok(0, edit(json!({}), plain("correct horse battery")));
    assert_eq!(cluster.view(0).conflicts().count(), 1);
}

fn with_name(profile: &Json) -> Json {
    let mut profile = profile.clone();
    profile["client_name"] = "App".into();
    profile
}

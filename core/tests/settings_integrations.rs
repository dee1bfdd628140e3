//! The sections of provisioned apps, webhooks and SCIM sources: generations, rotation, merging and who may change them.

use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::{CreateApiToken, DeleteClient, OnBehalfOf};
use symbolon_core::request::{Actor, Refusal};
use symbolon_core::state::{MAX_INTEGRATIONS, TokenDenial, TokenGrant, TokenRole, Webhook};
use symbolon_core::testkit::USER;

use crate::settings_general::{patch, removal, save_section, start};

const DAY: Duration = Duration::from_secs(86_400);

#[test]
fn target_generation_follows_the_url_and_the_section_ends_with_its_app() {
    let cluster = &mut start();
    let app = cluster.create_client(0);
    let (name, mut generations) = (format!("provisioning.{app}"), Vec::new());
    for values in
        [json!({ "url": "https://a.example" }), json!({ "paused": true }), json!({ "url": "https://b.example" })]
    {
        save_section(cluster, 0, &name, values);
        generations.push(cluster.nodes[0].view.provisioning_target(&app).unwrap().generation);
    }
    assert!(generations[0] == generations[1] && generations[1] != generations[2]);
    cluster.ask(0, removal(&name)).unwrap();
    save_section(cluster, 0, &name, json!({ "url": "https://b.example" }));
    assert!(!generations.contains(&cluster.nodes[0].view.provisioning_target(&app).unwrap().generation));
    cluster.ask(0, DeleteClient { id: app }).unwrap();
    assert_eq!(cluster.nodes[0].view.sections().count(), 0);
    assert!(cluster.ask(0, patch(cluster, 0, &name, json!({ "url": "https://b.example" }))).is_err());
}

#[test]
fn rotation_survives_a_concurrent_edit_and_the_previous_secret_expires() {
    let cluster = &mut start();
    save_section(cluster, 0, "webhook.hr", json!({ "url": "https://a.example", "events": ["user.*", "app.*"] }));
    let (before, secret) = (cluster.nodes[1].view.webhook("hr").unwrap(), format!("whsec_{}", "A".repeat(32)));
    cluster.set_partitioned(0, 1, true);
    let mut rotation = patch(cluster, 0, "webhook.hr", json!({ "paused": true, "events": ["user.*"] }));
    rotation.updates[0].settings.secrets.insert("secret".into(), secret.clone());
    cluster.ask(0, rotation).unwrap();
    save_section(
        cluster,
        1,
        "webhook.hr",
        json!({ "url": "https://b.example", "events": ["user.*", "app.*", "group.created"] }),
    );
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    let keys = [&secret, &*before.secret].map(|secret| Webhook::decode_secret(secret).unwrap());
    for after in cluster.nodes.iter().map(|node| node.view.webhook("hr").unwrap()) {
        assert_eq!((after.generation, after.created), (before.generation, before.created));
        assert!(after.is_paused && after.url == "https://b.example");
        assert_eq!(["user.deleted", "group.created", "app.created"].map(|it| after.selects(it)), [true, true, false]);
        assert_eq!(after.signing_keys(before.created.after(DAY)), keys);
        assert_eq!(after.signing_keys(before.created.after(DAY + Duration::from_secs(60))), keys[..1]);
    }
}

#[test]
fn integrations_require_the_administrators_grant() {
    let cluster = &mut start();
    let (name, grants, owner) = ("script".into(), [TokenGrant::Settings].into(), Some(USER.into()));
    let token =
        CreateApiToken { name, role: TokenRole::Admin, grants, lifetime: DAY, owner, creator: Actor::Operator };
    let id = cluster.ask(0, token).unwrap().id;
    let actor = Actor::ApiToken(cluster.nodes[0].view.token_access(&id).unwrap().into());
    for name in ["scim.hr", "webhook.hr", &format!("provisioning.{}", cluster.create_client(0))] {
        let request = OnBehalfOf(actor.clone(), patch(cluster, 0, name, json!({})));
        assert_eq!(cluster.ask(0, request), Err(Refusal::Forbidden(TokenDenial::Grant(TokenGrant::Administrators))));
    }
}

#[test]
fn limit_refuses_only_new_integrations_of_that_kind() {
    let cluster = &mut start();
    for number in 0..=MAX_INTEGRATIONS {
        let result = cluster.ask(0, patch(cluster, 0, &format!("webhook.{number}"), json!({})));
        assert_eq!(result.is_ok(), number < MAX_INTEGRATIONS);
    }
    save_section(cluster, 0, "webhook.0", json!({ "paused": true }));
    save_section(cluster, 0, "scim.hr", json!({}));
}

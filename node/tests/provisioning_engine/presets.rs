//! The life cycle of an account with each preset, against a mock of the deviations that the preset is for.

use symbolon_core::provisioning::Preset;

use super::*;

/// Shows members, removes them by path, and ignores changes of attributes whose path starts with one of `fixed`.
fn ignoring(fixed: &[&str], app: &mut MockApp, request: &Received) -> Option<Reply> {
    if request.method != "PATCH" {
        return show_members(app, request);
    }

    let mut body = request.json();
    if let Some(member) = body["Operations"][0]["path"].as_str()?.split('"').nth(1) {
        app.members.retain(|(_, id)| id != member);
        return Some(Reply::status(204));
    }
    let is_fixed = |path: &str| fixed.iter().any(|prefix| path.starts_with(prefix));
    body["Operations"].as_array_mut()?.retain(|operation| !operation["path"].as_str().is_some_and(is_fixed));
    Some(app.patch(&request.target, &body))
}

fn without_updates(app: &mut MockApp, request: &Received) -> Option<Reply> {
    ignoring(&["userName", "externalId", "displayName", "name", "emails"], app, request)
}

fn gitlab(app: &mut MockApp, request: &Received) -> Option<Reply> {
    request.target.contains("members.value").then(|| Reply::status(412)).or_else(|| without_updates(app, request))
}

fn mock(preset: &str) -> Quirk {
    match preset {
        "standard" | "github" => |app, request| ignoring(&[], app, request),
        "aws" => |_, _| None,
        "bitwarden" => without_updates,
        "django-scim2" => |app, request| {
            let rejection = request.body.contains("members[").then(|| Reply::status(501));
            rejection.or_else(|| ignoring(&["displayName", "externalId"], app, request))
        },
        "gitlab" => gitlab,
        "open-webui" => |app, request| ignoring(&["name", "emails"], app, request),
        "sentry" => |app, request| {
            let reply = without_updates(app, request);
            app.resources.retain(|_, resource| resource["active"] != false);
            app.members.retain(|(_, id)| app.resources.contains_key(&format!("/Users/{id}")));
            reply
        },
        "zulip" => |app, request| {
            let reply = ignoring(&["externalId", "displayName", "name.given", "name.family", "emails"], app, request);
            for user in app.resources.values_mut().filter(|it| it["name"].is_object()) {
                user["displayName"] = user["name"]["formatted"].clone();
            }
            reply
        },
        _ => panic!("the preset {preset} needs a mock"),
    }
}

/// A user joins, changes their name and address, leaves a group, is offboarded, and has a second account.
async fn run_life_cycle(preset: &str, quirk: Quirk, is_verifiable: bool) {
    let it = Fixture::start(&["eva"]).await;
    it.app().quirk = Some(quirk);
    let change = async |method: &str, path: &str, body: Value| {
        it.node.admin_ok(method, path, body).await;
    };
    let values = json!({ "preset": preset, "user_name": "email", "groups": ["finance"] });
    change("PUT", "groups/finance", json!({})).await;
    change("PUT", "users/eva/groups/finance", Value::Null).await;
    change("PATCH", "users/eva", json!({ "email": "old@example.org", "email_verified": true })).await;
    change("PATCH", "settings/provisioning.crm", json!({ "values": values })).await;
    it.request("approve").await;
    assert_eq!(it.synchronized_accounts().await, ["old@example.org+"], "{preset}");

    let profile = json!({ "name": "Eva Holm", "email": "new@example.org", "email_verified": true });
    change("PATCH", "users/eva", profile).await;
    change("DELETE", "users/eva/groups/finance", Value::Null).await;
    let (managed, other) = match preset {
        "bitwarden" | "gitlab" | "sentry" => ("old@example.org", "new@example.org"),
        _ => ("new@example.org", "old@example.org"),
    };
    assert_eq!(it.synchronized_accounts().await, [managed], "{preset}");
    it.wait_for(|status| (status["open_removals"][0]["cause"] != "unverified") == is_verifiable).await;

    it.app().create("/Users", json!({ "userName": other, "active": true }));
    change("PUT", "users/eva/offboarding", json!({})).await;
    it.request("sync").await;
    let status = it.wait_for(|status| status["open_removals"][0]["cause"] == "active_account").await;
    assert_eq!(status["state"], "failing", "{preset}");
    assert_eq!(status["unmanaged_accounts"], json!([{ "name": other, "user": "eva" }]), "{preset}");

    it.app().resources.retain(|_, user| user["userName"] != other);
    it.request("sync").await;
    assert!(it.synchronized_accounts().await.is_empty(), "{preset}");
    it.wait_for(|status| status["open_removals"] == json!([])).await;
}

#[tokio::test]
async fn every_preset_completes_the_life_cycle_of_an_account() {
    for preset in Preset::NAMES {
        run_life_cycle(preset, mock(preset), true).await;
    }
}

#[tokio::test]
async fn gitlab_that_hides_members_still_removes_them() {
    let quirk: Quirk = |app, request| {
        let reads_group = request.method == "GET" && request.target.starts_with("/Groups/");
        if reads_group { None } else { gitlab(app, request) }
    };
    run_life_cycle("gitlab", quirk, false).await;
}

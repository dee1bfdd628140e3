//! The operations of declarative configuration.

use serde_json::json;
use symbolon_api::configuration::{ApplyBody, ConfigurationExport, ConfigurationPlan, PlanBody};

use super::derived::{request, response};
use super::operation::AllowedCaller::Admin;
use super::operation::{Operation, get, post};
use super::shape::a;

pub(super) fn operations() -> Vec<Operation> {
    let group = json!({ "kind": "group", "name": "staff", "fields": { "description": "All employees" } });
    let step = json!({ "object": group, "digest": "create:5d41402abc4b2a76b9719d911017c592" });
    vec![
        get("/api/admin/configuration", "Exports users, groups, scopes, apps and settings, without secrets.")
            .by(Admin)
            .asks(&[("no_users?", "Whether to leave out all users.", json!(true))])
            .gives(200, response::<ConfigurationExport>()),
        post(
            "/api/admin/configuration/plan",
            "Lists the steps that would apply a configuration, without making them.",
        )
        .by(Admin)
        .json(request::<PlanBody>(), json!({ "name": "main", "objects": [group] }))
        .gives(200, response::<ConfigurationPlan>()),
        post("/api/admin/configuration/apply", "Applies consecutive steps of a plan in one write.")
            .by(Admin)
            .waits()
            .json(request::<ApplyBody>(), json!({ "name": "main", "steps": [step] }))
            .fails(&[404, 409])
            .gives(200, a("Receipt")),
    ]
}

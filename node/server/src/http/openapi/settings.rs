//! The operations on cluster-wide settings.

use serde_json::json;
use symbolon_api::settings::{
    AdoptBody, SettingsBody, SettingsList, SettingsSection, SettingsTestBody, SettingsTestResult,
};

use super::derived::{request, response};
use super::operation::AllowedCaller::Admin;
use super::operation::{Operation, delete, get, patch, post, put};
use super::shape::{a, all};

pub(super) fn operations() -> Vec<Operation> {
    let one = "/api/admin/settings/{section}";
    let save = |operation: Operation| {
        operation
            .by(Admin)
            .waits()
            .json(request::<SettingsBody>(), json!({ "values": { "name": "Example Org" } }))
            .fails(&[404, 409])
            .gives(200, all(&[response::<SettingsSection>(), a("Receipt")]))
    };
    vec![
        get("/api/admin/settings", "Lists the settings that apply on this node, without secrets.")
            .by(Admin)
            .gives(200, response::<SettingsList>()),
        get(one, "Returns a section, such as `mail`, `policies`, `keycloak` or `upstream.NAME`, without secrets.")
            .by(Admin)
            .fails(&[404])
            .gives(200, response::<SettingsSection>()),
        save(put(one, "Replaces a section on all nodes. Omitted keys, except secrets, return to their defaults.")),
        save(patch(one, "Changes the specified keys of a section on all nodes.")),
        delete(one, "Removes a section. Removing a provider or the directory signs out all of its users.")
            .by(Admin)
            .fails(&[404, 409])
            .done(),
        post("/api/admin/settings/{section}/test", "Tests changes to a section on every node, without saving them.")
            .by(Admin)
            .json(request::<SettingsTestBody>(), json!({ "values": { "name": "Example Org" } }))
            .fails(&[404])
            .gives(200, response::<SettingsTestResult>()),
        post("/api/admin/settings/adopt", "Copies sections of this node's configuration into the cluster.")
            .by(Admin)
            .waits()
            .json(request::<AdoptBody>(), json!({ "sections": ["mail"] }))
            .fails(&[409])
            .gives(200, all(&[response::<SettingsList>(), a("Receipt")])),
    ]
}

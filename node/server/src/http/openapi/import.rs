//! The operations that import users, groups and apps.

use serde_json::json;
use symbolon_api::import::{ImportReport, ImportRequest};

use super::derived::{request, response};
use super::operation::AllowedCaller::Admin;
use super::operation::{Operation, post};
use super::shape::{a, all};

pub(super) fn operations() -> Vec<Operation> {
    let example = || json!({ "options": { "source": "csv" }, "records": { "users": [{ "name": "grace" }] } });
    vec![
        post("/api/admin/import/plan", "Reports what importing a batch of records would do, including its errors.")
            .by(Admin)
            .json(request::<ImportRequest>(), example())
            .gives(200, response::<ImportReport>()),
        post("/api/admin/import", "Imports up to 250 records in one write, or none if any of them has an error.")
            .by(Admin)
            .waits()
            .json(request::<ImportRequest>(), example())
            .gives(200, all(&[response::<ImportReport>(), a("Receipt")])),
    ]
}

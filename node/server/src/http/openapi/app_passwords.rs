//! The operations on app passwords.

use symbolon_api::app_passwords::AppPasswordList;

use super::derived::response;
use super::operation::AllowedCaller::Admin;
use super::operation::{Operation, delete, get};

pub(super) fn operations() -> Vec<Operation> {
    let (all, one) = ("/api/admin/users/{user}/app-passwords", "/api/admin/users/{user}/app-passwords/{id}");
    vec![
        get(all, "Lists a user's app passwords, without their secrets. The help desk can also use this operation.")
            .by(Admin)
            .fails(&[404])
            .gives(200, response::<AppPasswordList>()),
        delete(all, "Revokes all app passwords of a user. The help desk can do so for users without a role.")
            .by(Admin)
            .fails(&[404])
            .done(),
        delete(one, "Revokes one app password. The help desk can do so for users without a role.")
            .by(Admin)
            .fails(&[400, 404])
            .done(),
    ]
}

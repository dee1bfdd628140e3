//! Restricts the audit log to the history of one user, group or app. Entries record objects by their original name or
//! ID, so a history includes the time before a rename.

use serde_json::Value;
use symbolon_core::state::{Client, Group, Namespace, View};
use symbolon_core::wire::audit::AuditEntry;
use symbolon_core::wire::audit_subject::{SubjectParts, split_user_record};
use symbolon_http::audit::cluster_audit::AuditRequest;

use crate::query_param;
use crate::users::{display_name, group_path, url_encode, user_page_path};

/// The actions whose subject is a client ID.
const APP_ACTIONS: &str = "answer_device approve_provisioning authorize authorize_device confirm_sign_in delete_client \
    dismiss_removals \
    edit_client find_device forward_auth introspect ldap_bind manage_registration post_logout_redirect push_request \
    remove_app_logo revoke rotate_secret set_app_certificate set_app_logo sync_provisioning token upgrade_secret userinfo";

/// The details that nodes search, besides those of an import. A history must not rely on any other: it would list
/// such an entry only if the search returned it by coincidence.
const SEARCHED_DETAILS: [&str; 5] = ["app", "for", "groups", "groups_added", "groups_removed"];

/// The fields whose values are groups.
const GROUP_FIELDS: [&str; 6] = ["group", "groups", "groups_added", "groups_removed", "for", "two_factor_groups"];

/// An object, by its original name or its client ID. It may have been deleted.
#[derive(Clone)]
pub(super) enum HistoryTarget {
    User(String),
    Group(String),
    App(String),
}

impl HistoryTarget {
    pub(super) fn from_query(view: &View, query: &str) -> Option<HistoryTarget> {
        let param = |name: &str| query_param(query, name).filter(|value| !value.is_empty());
        let user_key = |name: String| view.find_by_alias(Namespace::Users, &name).map(str::to_owned).unwrap_or(name);
        let user = param("user").map(user_key).map(HistoryTarget::User);
        let group = param("group").map(|name| HistoryTarget::Group(view.group_key(&name).to_owned()));
        user.or(group).or(param("app").map(HistoryTarget::App))
    }

    /// The name and the value of the query parameter.
    pub(super) fn parameter(&self) -> (&str, &str) {
        match self {
            HistoryTarget::User(key) => ("user", key),
            HistoryTarget::Group(key) => ("group", key),
            HistoryTarget::App(id) => ("app", id),
        }
    }

    /// The object's current name and, unless it was deleted, the path of its page.
    pub(super) fn link(&self, view: &View) -> (String, Option<String>) {
        let (name, path) = match self {
            HistoryTarget::User(key) => (display_name(view, key), view.user(key).map(|_| user_page_path(key))),
            HistoryTarget::Group(key) => (view.group_name(key), view.get::<Group>(key).map(|_| group_path(key))),
            HistoryTarget::App(id) => match view.get::<Client>(id) {
                Some(app) => (app.name.as_str(), Some(format!("/ui/apps/{}", url_encode(id)))),
                None => (id.as_str(), None),
            },
        };
        (name.to_owned(), path)
    }

    /// Narrows a search. Nodes can select a user's entries exactly. For groups and apps they compare only the text,
    /// so the results must also pass [`HistoryTarget::includes`].
    pub(super) fn narrow(&self, view: &View, request: &mut AuditRequest) {
        match self {
            HistoryTarget::User(key) => {
                request.users = vec![key.clone()];
                // This excludes a deleted user who had the same name.
                request.accounts.extend(view.user(key).map(|user| (key.clone(), user.sub.to_string())));
            }
            _ if request.subject.is_some() => {}
            HistoryTarget::Group(key) => request.subject = Some(key.clone()),
            HistoryTarget::App(id) => {
                (request.subject, request.acting) = (Some(id.clone()), Some(format!("client {id}")))
            }
        }
    }

    /// Whether an entry that the narrowed search returned is about this object.
    pub(super) fn includes(&self, entry: &Value) -> bool {
        match self {
            HistoryTarget::User(_) => true,
            HistoryTarget::Group(key) => is_about_group(entry, key),
            HistoryTarget::App(id) => is_about_app(entry, id),
        }
    }
}

fn is_about_group(entry: &Value, key: &str) -> bool {
    let (action, subject) = action_and_subject(entry);
    let stored = AuditEntry::from_json(entry);
    let parts = stored.read_subject();
    if let Some((collection, id)) = parts.as_ref().and_then(SubjectParts::record) {
        return matches!((collection, id), ("groups", [group]) | ("memberships", [_, group]) if group == key)
            || has_value(entry, &GROUP_FIELDS, key);
    }

    let is_record = |(collection, id): (&str, &str)| match collection {
        "groups" | "group" => id == key,
        "memberships" => split_user_record(id, |name| stored.users.iter().any(|user| user == name)).1 == key,
        _ => false,
    };
    action.ends_with("_group") && subject == key
        || matches!(&parts, Some(SubjectParts::Membership { group, .. }) if group == key)
        || records(entry).any(is_record)
        || has_value(entry, &GROUP_FIELDS, key)
}

fn is_about_app(entry: &Value, app: &str) -> bool {
    let (action, subject) = action_and_subject(entry);
    let stored = AuditEntry::from_json(entry);
    let parts = stored.read_subject();
    let is_record = |(collection, id): (&str, &str)| match collection {
        "clients" | "app" | "app_rules" | "app_logos" | "app_certificates" => id == app,
        "app_denials" | "app_password_statuses" | "consents" => {
            id.rsplit_once(" in ").is_some_and(|(_, id)| id == app)
        }
        "revocation_marks" => {
            id.strip_prefix("access in ").and_then(|id| id.rsplit_once(" in ")).is_some_and(|(_, id)| id == app)
        }
        _ => false,
    };
    subject == app && APP_ACTIONS.split(' ').any(|known| known == action)
        || matches!(&parts, Some(SubjectParts::Denial { app: id, .. } | SubjectParts::Consent { app: id, .. }) if id == app)
        || entry["actor"].as_str().and_then(|actor| actor.strip_prefix("client ")) == Some(app)
        || records(entry).any(is_record)
        || has_value(entry, &["app", "apps", "blocked_app", "consent"], app)
}

fn action_and_subject(entry: &Value) -> (&str, &str) {
    ["action", "subject"].map(|name| entry[name].as_str().unwrap_or_default()).into()
}

/// The collection and ID of each record that an entry changes, and the kind and name of each object of `apply`.
fn records(entry: &Value) -> impl Iterator<Item = (&str, &str)> {
    let objects = items(&entry["changes"]).iter().map(|change| &change["object"]);
    let paths = items(&entry["entries"]).iter().chain(objects).filter_map(Value::as_str);
    let steps = items(&entry["details"]["steps"]).iter().filter_map(Value::as_str);
    paths
        .filter_map(|path| path.split_once('/'))
        .chain(steps.filter_map(|step| step.split_once(' ')?.1.split_once(' ')))
}

/// Whether one of these fields has the value in the entry's searched details, or before or after one of its changes.
fn has_value(entry: &Value, fields: &[&str], wanted: &str) -> bool {
    let changes =
        items(&entry["changes"]).iter().filter(|change| fields.iter().any(|field| change["field"] == *field));
    let is_searched = |field: &&&str| entry["action"] == "import" || SEARCHED_DETAILS.contains(*field);
    let details = fields.iter().filter(is_searched).map(|field| &entry["details"][*field]);
    let values = changes.flat_map(|change| [&change["old"], &change["new"]]).chain(details);
    values.flat_map(items).any(|value| value == wanted)
}

/// The elements of an array, or else the value itself.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn history_relies_only_on_details_that_nodes_search() {
        let (app, group) = (HistoryTarget::App("dev".into()), HistoryTarget::Group("dev".into()));
        for (target, action, details, is_included) in [
            (&app, "import", json!({ "apps": ["dev"] }), true),
            (&app, "create_app_password", json!({ "app": "dev" }), true),
            (&app, "create_app_password", json!({ "app": "devops", "name": "dev" }), false),
            (&group, "add_user", json!({ "groups": ["dev"] }), true),
            (&group, "add_user", json!({ "group": "dev" }), false),
        ] {
            let entry = json!({ "action": action, "subject": "devi", "details": details });
            assert_eq!(target.includes(&entry), is_included, "{entry}");
        }
    }
}

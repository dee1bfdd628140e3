//! Edits the access rules and per-user denials that control who may use an app.

use serde_json::{Value as Json, json};

use super::rename::group_name_to_store;
use super::{apply_patch, must_rewrite_denial};
use crate::compact::CollectTree;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal, Revocation, SubjectParts};
use crate::state::{AppDenial, AppRule, Client, CollectionValue, View, WriteKind};

/// The fields of an access rule. Requests send them in the same object as the app's profile.
const RULE_FIELDS: [&str; 2] = ["for", "second_factor"];

/// Denies a user access to an app, or lifts the denial.
#[derive(Debug)]
pub struct SetDenial {
    /// The login name.
    pub user: String,
    /// The client id of the app.
    pub client: String,
    /// `true` adds the denial, and `false` lifts it.
    pub denied: bool,
    /// The actor's name, as recorded in the audit log.
    pub by: String,
}

/// Removes the access rule's fields from a request body and returns them.
pub(super) fn extract_rule_fields(patch: &mut Json) -> Json {
    let fields = patch.as_object_mut().into_iter().flat_map(|patch| RULE_FIELDS.map(|name| patch.remove_entry(name)));
    Json::Object(fields.flatten().collect_tree())
}

/// Returns the change that applies a request's patch to an app's access rule, or `None` if nothing changes.
pub(super) fn change_rule(state: &View, client: &str, patch: &Json) -> Result<Option<Change>, Refusal> {
    if patch.as_object().is_none_or(|patch| patch.is_empty()) {
        return Ok(None);
    }
    let stored = state.app_rules(client);
    let previous = match stored.as_slice() {
        [] => AppRule::default(),
        [Some(one)] => (*one).clone(),
        // The app has concurrent rules, or one written by a newer build. There is no single rule to patch, so the
        // request must list the groups.
        _ if patch.get("for").is_some() => {
            let second_factor = stored.iter().flatten().find_map(|rule| rule.second_factor);
            AppRule { second_factor, ..AppRule::default() }
        }
        _ => {
            let problem =
                "this app has conflicting access rules, or a rule from a newer version: set its access rule again";
            return Err(Refusal::invalid("for", problem));
        }
    };
    let rule = previous.replace_with(patched_rule(state, &previous, patch)?);
    // Disabling an app denies all users, so it is repeated like any other denial.
    let must_rewrite = patch["for"] == json!([]) && must_rewrite_denial(state, AppRule::COLLECTION, client);
    match stored.as_slice() {
        [] if rule.is_open() => Ok(None),
        [Some(one)] if **one == rule && !must_rewrite => Ok(None),
        // An app without a rule admits all users, so an open rule need not be stored.
        _ if rule.is_open() => Ok(Some(Change::remove::<AppRule>(client))),
        _ => Ok(Some(Change::put(client, &rule)?)),
    }
}

/// Returns the change that gives a new app exactly the requested rule, even if a deleted app left another.
pub(super) fn initial_rule(state: &View, client: &str, fields: &Json) -> Result<Option<Change>, Refusal> {
    let rule = match fields {
        Json::Null => AppRule::default(),
        fields => patched_rule(state, &AppRule::default(), fields)?,
    };
    if rule.is_open() {
        return Ok(state.value(AppRule::COLLECTION, client).map(|_| Change::remove::<AppRule>(client)));
    }
    Ok(Some(Change::put(client, &rule)?))
}

/// Removes a group from the apps' access rules. A rule without another group then admits no one. Conflicting rules
/// stay as they are, because a write would replace them all.
pub(super) fn remove_from_rules(state: &View, group: &str) -> Vec<Change> {
    let without_group = |client: &str| {
        let [Some(rule)] = state.app_rules(client)[..] else { return None };
        let mut rule = rule.clone();
        rule.groups.as_mut()?.take(group)?;
        Change::put(client, &rule).ok()
    };
    state.ids(Client::COLLECTION, "").filter_map(|client| without_group(client)).collect()
}

/// Applies a patch to a rule, and resolves group names to group keys.
fn patched_rule(state: &View, previous: &AppRule, patch: &Json) -> Result<AppRule, Refusal> {
    let rule = apply_patch("app", previous, patch)?;
    let key = |typed: &String| group_name_to_store(state, typed, previous.groups.iter().flatten());
    Ok(AppRule { groups: rule.groups.as_ref().map(|groups| groups.iter().map(key).collect_tree()), ..rule })
}

/// Describes a rule change for the audit log: the new values of `for` and `second_factor` if they differ, and
/// `was_out_of_use` if the app was disabled before.
pub(super) fn audit_details(before: &View, client: &str, patch: &Json) -> AuditDetails {
    let previous = match before.app_rules(client).as_slice() {
        [Some(one)] => (*one).clone(),
        _ => AppRule::default(),
    };
    let mut details = AuditDetails::new();
    let Ok(rule) = patched_rule(before, &previous, patch) else { return details };
    if rule.groups != previous.groups {
        details.insert("for".into(), json!(rule.groups));
        if previous.groups.is_some_and(|groups| groups.is_empty()) {
            details.insert("was_out_of_use".into(), json!(true));
        }
    }
    if rule.second_factor != previous.second_factor {
        details.insert("second_factor".into(), json!(rule.second_factor));
    }
    details
}

impl Decision for SetDenial {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_denial";

    fn write_kind(&self) -> WriteKind {
        if self.denied { WriteKind::Restriction } else { WriteKind::Ordinary }
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Denial { user: self.user.clone(), app: self.client.clone(), is_denied: self.denied })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let SetDenial { user, client, denied, by } = self;
        let sub = on.state.user(user).ok_or_else(|| Refusal::not_found("user", user.as_str()))?.sub;
        on.state.get::<Client>(client).ok_or_else(|| Refusal::not_found("client", client.as_str()))?;
        let id = AppDenial::id(sub, client);
        let is_denied = on.state.value(AppDenial::COLLECTION, &id).is_some();
        let changes = match (is_denied, denied) {
            (false, false) => Vec::new(),
            (true, false) => vec![Change::remove::<AppDenial>(&id)],
            (true, true) if !must_rewrite_denial(on.state, AppDenial::COLLECTION, &id) => Vec::new(),
            // A denial is written even if there is one already: another node may have lifted it a moment ago.
            (_, true) => {
                let denial = AppDenial { user: user.clone(), by: by.clone() };
                // The app's existing tokens for this user remain revoked after the denial is lifted.
                let mut changes = vec![Change::put(id, &denial)?];
                changes.extend(Change::revoke(Revocation::UserAppAccess { user, client }, on.state));
                changes
            }
        };
        Ok(((), changes))
    }
}

//! Applies an app from a declarative configuration: its profile, secret, access rule and denials.

use serde_json::{Value as Json, json};

use super::Fields;
use super::draft::{Draft, DraftResult, NameSet, diff_as_patch, read_name_set, without_fields};
use super::objects::to_fields;
use crate::admin::clients::{hash_custom_secret, parse_profile, replace_secret};
use crate::admin::rename::group_name_to_store;
use crate::admin::{ClientOptions, CreateClientWithOptions, EditClient, SetDenial, access, new_client};
use crate::compact::CollectTree;
use crate::crypto::JwsAlgorithm;
use crate::fault::Invalid;
use crate::oauth::grants::Grant;
use crate::request::{Change, Decision, EarlyExit, Refusal};
use crate::state::{AppDenial, AppProtocol, AppRule, Client, CollectionValue, Ownership, SecondFactor, View, status};

/// The field that a plan shows while an app has concurrent rules that differ.
pub(super) const CONFLICT_FIELD: &str = "conflicting_rules";
/// The value of `for` that admits all users.
const EVERYONE: &str = "everyone";
const SECRET_FIELD: &str = "client_secret";
/// The scopes of an OpenID Connect app with redirect URIs whose files name none.
const DEFAULT_SCOPE: &str = "openid profile email groups";

// A rule is merged as the set of its terms, each of which grants access: its groups, and these two. No group name has
// leading spaces.
const ALL_USERS_GRANT: &str = " everyone";
const SINGLE_FACTOR_GRANT: &str = " one-factor";

pub(super) fn current_fields(state: &View, id: &str) -> Option<Fields> {
    let mut fields = non_default_profile(state.get::<Client>(id)?);
    // The fields of a suspended app are incomplete, so its export must not be a valid file.
    fields.extend(state.is_suspended(Client::COLLECTION, id).then(|| ("suspended".to_owned(), json!(true))));
    let rules = concurrent_rules(state, id);
    // A group has access only if every concurrent rule admits it.
    let groups = rules.iter().filter_map(|rule| rule.groups.clone()).reduce(|one, other| &one & &other);
    fields.insert("for".to_owned(), groups.map_or(json!(EVERYONE), |groups| json!(groups)));
    if let Some(second_factor) = rules.iter().find_map(|rule| rule.second_factor) {
        fields.insert("second_factor".to_owned(), json!(second_factor));
    }
    if rules.iter().any(|rule| (&rule.groups, rule.second_factor) != (&rules[0].groups, rules[0].second_factor)) {
        fields.insert(CONFLICT_FIELD.to_owned(), json!(true));
    }
    let denied: NameSet = state.denied_users(id).into_iter().map(str::to_owned).collect_tree();
    fields.extend((!denied.is_empty()).then(|| ("denied".to_owned(), json!(denied))));
    Some(fields)
}

/// The profile without the fields that a new app would get anyway.
fn non_default_profile(client: &Client) -> Fields {
    let (mut fields, defaults) = (to_fields(client), json!(Client::default()));
    let is_derived = |field: &str| match client.protocol() {
        AppProtocol::OpenId => ["grant_types", "scope"].contains(&field),
        protocol => protocol == AppProtocol::Mcp && field == "token_endpoint_auth_method",
    };
    fields.retain(|field, value| *value != defaults[field] || is_derived(field));
    // Default scopes that are no longer allowed have no effect, and could not be applied.
    if let Some(Json::Array(names)) = fields.get_mut("default_scopes") {
        names.retain(|name| name.as_str().is_some_and(|name| client.scopes.contains(name)));
    }
    // These fields have other defaults in the files, so the value of an unset field is stated.
    if has_common_defaults(client) {
        fields.entry("id_token_claims").or_insert(json!(client.is_from_keycloak()));
        fields.entry("id_token_signed_response_alg").or_insert(json!(JwsAlgorithm::Es256.name()));
        if client.is_confidential() {
            fields.entry("pkce_optional").or_insert(json!(false));
        }
    }
    fields
}

fn has_common_defaults(client: &Client) -> bool {
    client.protocol() == AppProtocol::OpenId && client.fapi2 != Some(true)
}

/// Fills in the defaults of `symbolon app add`, which suit most software.
fn with_common_defaults(state: &View, mut client: Client) -> Client {
    if has_common_defaults(&client) {
        client.id_token_claims.get_or_insert(true);
        if state.config.tokens.signs_with(JwsAlgorithm::Rs256) {
            client.id_token_signed_response_alg.get_or_insert_with(|| JwsAlgorithm::Rs256.name().to_owned());
        }
        if client.is_confidential() {
            client.pkce_optional.get_or_insert(true);
        }
    }
    client
}

/// The app's concurrent rules. One that this build cannot read admits no one.
fn concurrent_rules(state: &View, id: &str) -> Vec<AppRule> {
    let closed = || AppRule { groups: Some(NameSet::new()), ..AppRule::default() };
    state.app_rules(id).into_iter().map(|rule| rule.cloned().unwrap_or_else(closed)).collect()
}

fn admits_no_users(rule: &AppRule) -> bool {
    rule.groups.as_ref().is_some_and(NameSet::is_empty)
}

/// The groups that `for` lists; `None` for all users.
pub(super) fn allowed_groups(fields: &Fields) -> Result<Option<NameSet>, Invalid> {
    match fields.get("for") {
        Some(Json::Array(_)) => read_name_set(fields, "for").map(Some),
        Some(value) if value == EVERYONE => Ok(None),
        _ => Err(Invalid::new("for", "state who may use this app: a list of groups, or \"everyone\"")),
    }
}

pub(super) fn apply_app(draft: &mut Draft<'_>, fields: &Fields) -> DraftResult {
    let groups = allowed_groups(fields)?;
    let second_factor = fields.get("second_factor").map(|value| serde_json::from_value(value.clone())).transpose();
    let second_factor = second_factor.map_err(|problem| Invalid::new("second_factor", problem.to_string()))?;
    // These fields are stored in the access rule and the denials, not in the profile.
    let mut profile = without_fields(fields, &["for", "second_factor", "denied"]);
    profile.entry("client_name").or_insert_with(|| json!(draft.key));
    if profile.contains_key("redirect_uris") {
        profile.entry("scope").or_insert_with(|| json!(DEFAULT_SCOPE));
    }
    draft.record.fields = draft.object.secrets.keys().cloned().collect_tree();
    let stored = draft.state.get::<Client>(draft.key).cloned();
    match &stored {
        None => create_app(draft, with_common_defaults(draft.on.state, new_client(&json!(profile))?))?,
        Some(app) if app.is_self_registered == Some(true) => {
            return Err(Invalid::new("client_id", "a self-registered app has this ID: choose a different ID").into());
        }
        Some(app) => {
            let current = non_default_profile(app);
            let wanted = if profile == current {
                profile
            } else {
                let declared = parse_profile(&json!(profile))?;
                // An edit would remove such default scopes, and the next run would then refuse the same file.
                crate::admin::default_scopes::check_allowed(&declared)?;
                non_default_profile(&with_common_defaults(draft.on.state, declared))
            };
            let id = draft.key;
            let edit = |wanted: &Fields| {
                diff_as_patch(wanted, &current, |_| true).map(|profile| EditClient { id: id.to_owned(), profile })
            };
            // The decision normalizes the fields, so that they can be compared.
            let declared = edit(&wanted).map(|edit| edit.evaluate(&draft.context())).transpose()?;
            let result = draft.reconcile(
                declared.as_ref().map_or(app, |(declared, _)| declared),
                Some(app),
                non_default_profile,
            )?;
            edit(&non_default_profile(&result)).map_or(Ok(()), |edit| draft.decide(&edit))?;
            set_secret(draft)?;
        }
    }
    set_rule(draft, AppRule { groups, second_factor, former_groups: None }, stored.is_none())?;
    set_denials(draft, &read_name_set(fields, "denied")?)
}

fn create_app(draft: &mut Draft<'_>, client: Client) -> DraftResult {
    let secret = draft.required_secret(SECRET_FIELD)?.map(|secret| secret.to_owned().into());
    let options = ClientOptions { id: Some(draft.key.to_owned()), secret, rule: Json::Null };
    match draft.decide(&CreateClientWithOptions(client.clone(), options)) {
        // The app is valid, and a plan does not generate the cluster's first SAML key.
        Err(EarlyExit::Work(_)) if draft.is_plan => {
            draft.write(Change::reinstate(status::CLIENTS, draft.key))?;
            draft.write(Change::put(draft.key, &client)?)?;
        }
        other => other?,
    }
    draft.record.set_applied(&draft.state.get::<Client>(draft.key).cloned().unwrap_or(client));
    if let Some(hash) = draft.state.client_secret(draft.key).map(|secret| secret.current) {
        draft.record_secret(SECRET_FIELD, &hash);
        if !draft.object.secrets.contains_key(SECRET_FIELD) {
            draft.add_note("secret_generated", SECRET_FIELD);
        }
    }
    Ok(())
}

fn set_secret(draft: &mut Draft<'_>) -> DraftResult {
    let object = draft.object;
    let Some(Some(secret)) = object.secrets.get(SECRET_FIELD) else { return Ok(()) };
    let hash = hash_custom_secret(secret)?;
    // The plan would confirm a guessed secret to a caller who cannot change it.
    if !draft.run.can_write() {
        return Ok(());
    }
    let current = draft.state.client_secret(draft.key).map(|secret| secret.current);
    if draft.should_apply_secret(SECRET_FIELD, current.as_ref().map(|hash| &hash[..]), &hash) && current != Some(hash)
    {
        let changes = replace_secret(&draft.context(), draft.key, (secret.as_str(), hash), Some(true))?;
        changes.into_iter().try_for_each(|change| draft.write(change))?;
    }
    Ok(())
}

/// A rule as a set of terms, each of which grants access. `known` lists the groups that a rule for all users implies.
fn rule_grants(groups: Option<&NameSet>, second_factor: Option<SecondFactor>, known: &NameSet) -> NameSet {
    let mut terms = groups.cloned().unwrap_or_else(|| known | &NameSet::from([ALL_USERS_GRANT.to_owned()]));
    terms.remove(SINGLE_FACTOR_GRANT);
    terms.extend(second_factor.is_none().then(|| SINGLE_FACTOR_GRANT.to_owned()));
    terms
}

/// The app's concurrent rules that no configuration has written.
fn manual_rules(draft: &Draft<'_>) -> Vec<AppRule> {
    let origins = draft.state.values_by_origin(AppRule::COLLECTION, draft.key);
    let rules = concurrent_rules(&draft.state, draft.key).into_iter().zip(origins);
    rules.filter(|(_, (_, is_applied))| !is_applied).map(|(rule, _)| rule).collect()
}

/// Whether an administrator has disabled the app, and the run must not reverse that.
fn is_disabled_by_administrator(draft: &Draft<'_>) -> bool {
    !draft.should_overwrite() && manual_rules(draft).iter().any(admits_no_users)
}

/// Whether an administrator has disabled the app, narrowed its rule, or replaced a secret that the files set.
pub(super) fn is_restricted_by_administrator(draft: &Draft<'_>) -> bool {
    let current = current_grants(&draft.record, &manual_rules(draft), &concurrent_rules(&draft.state, draft.key));
    let secret = draft.state.client_secret(draft.key).filter(|_| draft.record.fields.contains(SECRET_FIELD));
    is_disabled_by_administrator(draft)
        || !draft.record.granted.is_subset(&current)
        || secret.is_some_and(|secret| !draft.is_secret_from_config(SECRET_FIELD, &secret.current))
}

/// The access that the stored rules grant, or granted before the app was disabled.
fn current_grants(record: &Ownership, manual: &[AppRule], stored: &[AppRule]) -> NameSet {
    let known = &record.granted | &record.withdrawn;
    let terms_of = |rule: &AppRule| {
        let groups = if admits_no_users(rule) { &rule.former_groups } else { &rule.groups };
        rule_grants(groups.as_ref(), rule.second_factor, &known)
    };
    // What an administrator withdrew counts even if a concurrent run still granted it.
    let current = manual.iter().map(&terms_of).reduce(|one, other| &one & &other);
    let current = current.or_else(|| stored.iter().map(&terms_of).reduce(|one, other| &one | &other));
    current.unwrap_or_else(|| rule_grants(None, None, &known))
}

fn set_rule(draft: &mut Draft<'_>, mut wanted: AppRule, is_new: bool) -> DraftResult {
    let stored = concurrent_rules(&draft.state, draft.key);
    let key = |group: &String| {
        group_name_to_store(&draft.state, group, stored.iter().flat_map(|it| it.groups.iter().flatten()))
    };
    wanted.groups = wanted.groups.map(|groups| groups.iter().map(key).collect_tree());
    // A new app replaces the rule that a deleted one has left.
    let manual = if is_new { Vec::new() } else { manual_rules(draft) };
    if !is_new && is_disabled_by_administrator(draft) {
        if !admits_no_users(&wanted) {
            draft.add_note("disabled", "");
        }
        return Ok(());
    }
    let recorded = draft.record.clone();
    let current = current_grants(&recorded, &manual, &stored);
    let granted = rule_grants(wanted.groups.as_ref(), wanted.second_factor, &NameSet::new());
    let (mut withdrawn, mut added) = draft.merge_access(&granted, &current);
    if withdrawn.remove(SINGLE_FACTOR_GRANT) {
        draft.add_note("second_factor_required", "");
        wanted.second_factor = Some(SecondFactor::Required);
    }
    if !withdrawn.is_empty() {
        withdrawn.iter().for_each(|term| draft.add_note("access_removed", term.trim()));
        // Terms with a leading space are not group names.
        added.retain(|term| !term.starts_with(' '));
        wanted.groups = Some(&(&wanted.groups.unwrap_or_default() - &withdrawn) | &added);
    }
    // The record must keep describing the groups that the rule remembers while the app is disabled.
    if admits_no_users(&wanted) {
        draft.record = recorded;
    }
    let matches = |rule: &AppRule| (&rule.groups, rule.second_factor) == (&wanted.groups, wanted.second_factor);
    if stored.iter().all(matches) && (wanted.is_open() || !(is_new || stored.is_empty())) {
        return Ok(());
    }
    write_rule(draft, &json!({ "for": wanted.groups, "second_factor": wanted.second_factor }))
}

fn write_rule(draft: &mut Draft<'_>, rule: &Json) -> DraftResult {
    access::change_rule(&draft.state, draft.key, rule)?.map_or(Ok(()), |change| draft.write(change))
}

fn set_denials(draft: &mut Draft<'_>, listed: &NameSet) -> DraftResult {
    let wanted: NameSet =
        listed.iter().filter_map(|user| Some(draft.state.find_by_username(user)?.to_string())).collect_tree();
    let current: NameSet = draft.state.denied_users(draft.key).into_iter().map(str::to_owned).collect_tree();
    for user in wanted.symmetric_difference(&current) {
        let sub = draft.state.user(user).ok_or_else(|| Refusal::not_found("user", user.as_str()))?.sub;
        let denied = wanted.contains(user);
        if denied || draft.may_lift_restriction(AppDenial::COLLECTION, &AppDenial::id(sub, draft.key)) {
            let app = draft.key;
            set_denial(draft, user, app, denied)?;
        } else {
            draft.add_note("denied", user);
        }
    }
    Ok(())
}

pub(super) fn set_denial(draft: &mut Draft<'_>, user: &str, app: &str, denied: bool) -> DraftResult {
    let by = format!("configuration {}", draft.run.configuration);
    draft.decide(&SetDenial { user: user.to_owned(), client: app.to_owned(), denied, by })
}

/// Closes the app to all users, and removes the grant types with which it gets tokens without a user.
pub(super) fn disable_app(draft: &mut Draft<'_>) -> DraftResult {
    if !concurrent_rules(&draft.state, draft.key).iter().any(admits_no_users) {
        write_rule(draft, &json!({ "for": [] }))?;
    }
    let Some(mut app) = draft.state.get::<Client>(draft.key).cloned() else { return Ok(()) };
    // Listing the app again restores the grant types that the run removes here.
    let mut applied = draft.record.last_applied().unwrap_or_else(|| app.clone());
    let (kept, removed): (NameSet, NameSet) = std::mem::take(&mut app.grants)
        .into_iter()
        .partition(|name| Grant::parse(name).is_some_and(|grant| grant.for_people));
    (app.grants, applied.grants) = (kept, &applied.grants - &removed);
    if !removed.is_empty() {
        draft.record.set_applied(&applied);
        draft.store_ownership()?;
    }
    Change::edit(&draft.state, draft.key, &app)?.map_or(Ok(()), |change| draft.write(change))
}

//! Builds the requests of `edit`, each as a core request and as its HTTP equivalent. Like a script that reads before
//! it writes, this looks up IDs and current values on the node.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use hyper::Method;
use serde_json::{Value, from_value, json};
use symbolon_core::admin::apply::{self, ApplyRun, ApplySteps, DesiredObject};
use symbolon_core::admin::import::{Import, Options, Records, UserRecord};
use symbolon_core::admin::scim::{CreateScimResource, DeleteScimResource, MemberEdit, ScimInput, UpdateScimResource};
use symbolon_core::admin::{
    AddUser, CancelOffboarding, ClientOptions, CreateApiToken, CreateClientWithOptions, CreateScimToken,
    DeleteClient, DeleteGroup, DeleteUser, EditClient, EditGroup, EditUser, MergeUsers, PutItem, ReleaseHost,
    RemoveItem, RemoveSettings, RenameUser, ResolveConflict, RevokeApiToken, SaveSettings, ScheduleOffboarding,
    SectionUpdate, SetDenial, SetDisabled, SetMembership, SetPolicies, SetRoleGroups, TransferApiToken, new_client,
};
use symbolon_core::request::{Actor, Context, Question, WorkResults};
use symbolon_core::state::{Client, Namespace, ObjectKind, SectionName, SettingValue, TokenRole, View};
use symbolon_core::testkit::{ISSUER, PASSWORD, USER};
use symbolon_core::time::{Now, Wall};

use super::Fields;
use super::reads::{find_conflict, find_resource, find_token, plain_collection, scim_kind};
use crate::client::api::Api;
use crate::client::http::HttpRequest;
use crate::client::{AdminRequest, CallResult};
use crate::environment::crypto::{SeededRandom, fake_crypto};
use crate::runner::names::{IssuedCredential, NameBindings};
use crate::runner::request::{HttpCall, StepRequest};

const SECRET_KEYS: [&str; 3] = ["client_secret", "password", "secret"];
const TOKEN_LIFETIME: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Writer<'a> {
    pub view: &'a View,
    pub now: Now,
    pub names: &'a NameBindings,
}

fn change<T, E: Error + Send + Sync + 'static>(
    question: impl Question<Answer = Result<T, E>>,
    method: Method,
    path: &str,
    body: Value,
) -> StepRequest {
    StepRequest::admin_change(question, method, format!("/api/admin/{path}"), body)
}

fn delete<T, E: Error + Send + Sync + 'static>(
    question: impl Question<Answer = Result<T, E>>,
    path: &str,
) -> StepRequest {
    change(question, Method::DELETE, path, Value::Null)
}

/// A change whose HTTP form is outside the admin API. Without an `Authorization` header, the administrator signs in
/// first.
fn other_change<T, E: Error + Send + Sync + 'static>(
    question: impl Question<Answer = Result<T, E>>,
    request: HttpRequest,
) -> StepRequest {
    let mut call = StepRequest::admin_change(question, request.method.clone(), &request.path, Value::Null);
    let send = move |api: Api| {
        let mut request = request.clone();
        async move {
            if request.authorization.is_none() {
                request.cookie = Some(api.login(USER, PASSWORD).await?.cookie);
            }
            let reply = api.http().send(&request).await?;
            if reply.status.as_u16() < 400 { Ok(CallResult::Done) } else { Err(reply.to_error()) }
        }
    };
    call.requests = HttpCall::Others(Arc::new(move |api| Box::pin(send(api))));
    call
}

fn token_request(name: &str, role: TokenRole, owner: &str) -> (CreateApiToken, Value) {
    let body = json!({ "name": name, "owner": owner, "expires_in": TOKEN_LIFETIME.as_secs() });
    let (name, owner, grants) = (name.to_owned(), Some(owner.to_owned()), BTreeSet::new());
    (CreateApiToken { name, role, grants, lifetime: TOKEN_LIFETIME, owner, creator: Actor::Operator }, body)
}

impl Writer<'_> {
    pub fn request(&self, path: &str, value: Value) -> Result<StepRequest> {
        Ok(match (&Vec::from_iter(path.split('/'))[..], value) {
            (&["clients", id], Value::Null) => StepRequest::admin(DeleteClient { id: id.into() }),
            (&["clients", id], fields) => self.put_client(id, fields)?,
            (&["clients", client, "denied", user], Value::Bool(denied)) => {
                let question = SetDenial { user: user.into(), client: client.into(), denied, by: "operator".into() };
                StepRequest::admin(question)
            }
            (&["retired-hosts", host], Value::Null) => StepRequest::admin(ReleaseHost { host: host.into() }),
            (&["users", name], Value::Null) => StepRequest::admin(DeleteUser { name: name.into() }),
            (&["users", name], Value::Object(fields)) => self.put_user(name, fields)?,
            (&["users", name, "disabled"], Value::Bool(disabled)) => {
                StepRequest::admin(SetDisabled { name: name.into(), disabled })
            }
            (&["users", user, "groups", group], Value::Bool(belongs)) => {
                let question = SetMembership { user: user.into(), group: group.into(), belongs };
                StepRequest::admin(question)
            }
            (&["users", user, "name"], Value::String(name)) => {
                StepRequest::admin(RenameUser { user: user.into(), name })
            }
            (&["users", user, "merge"], Value::String(duplicate)) => {
                StepRequest::admin(MergeUsers { user: user.into(), duplicate })
            }
            (&["users", name, "offboarding"], Value::Null) => {
                StepRequest::admin(CancelOffboarding { name: name.into() })
            }
            (&["users", name, "offboarding"], delay_s) => {
                let at_s = self.now.wall.seconds() + 1 + from_value::<u64>(delay_s)?;
                let by = Actor::User(USER.into());
                let question = ScheduleOffboarding { name: name.into(), at: Wall::from_seconds(at_s), by };
                change(question, Method::PUT, path, json!({ "at": at_s }))
            }
            (&["groups", name], Value::Null) => StepRequest::admin(DeleteGroup { name: name.into() }),
            (&["groups", name], fields) => StepRequest::admin(EditGroup { name: name.into(), fields }),
            (&["settings", name], values) => self.save_section(name, values)?,
            (&["role-groups"], groups) => {
                let [admin_group, helper_group] =
                    ["admin_group", "helper_group"].map(|key| groups[key].as_str().map(str::to_owned));
                change(SetRoleGroups { admin_group, helper_group }, Method::PUT, path, groups)
            }
            (&["tokens", name], owner) => self.put_token(name, owner.as_str())?,
            (&["scim", source, "token"], Value::String(owner)) => create_scim_token(source, &owner),
            (&["scim", source, kind, id], attributes) => self.put_resource(source, kind, id, attributes)?,
            (&["configuration", name], Value::Object(files)) => self.apply_configuration(name, files)?,
            (&["import", source], Value::Object(users)) => import_users(source, &users),
            (&["conflicts", collection, id], Value::String(choice)) => {
                self.resolve_conflict(&format!("{collection}/{id}"), &choice)?
            }
            (&[collection, id], Value::Null) => {
                StepRequest::admin(RemoveItem { kind: plain_collection(collection)?, id: id.into() })
            }
            (&[collection, id], fields) => {
                StepRequest::admin(PutItem { kind: plain_collection(collection)?, id: id.into(), fields })
            }
            _ => bail!("unknown path, or a value of the wrong type"),
        })
    }

    fn put_client(&self, id: &str, mut fields: Value) -> Result<StepRequest> {
        if self.view.get::<Client>(id).is_some() {
            return Ok(StepRequest::admin(EditClient { id: id.into(), profile: fields }));
        }
        let object = fields.as_object_mut().context("the value must be a table")?;
        object.insert("client_id".into(), json!(id));
        object.entry("client_name").or_insert(json!(id));
        let mut profile = fields.clone();
        let options = ClientOptions::take(&mut profile)?;
        Ok(change(CreateClientWithOptions(new_client(&profile)?, options), Method::POST, "clients", fields))
    }

    fn put_user(&self, name: &str, mut fields: Fields) -> Result<StepRequest> {
        if self.view.user(name).is_some() {
            return Ok(StepRequest::admin(EditUser { name: name.into(), profile: fields.into(), password: None }));
        }
        let groups = fields.remove("groups").map(from_value).transpose()?.unwrap_or_default();
        Ok(StepRequest::admin(AddUser { name: name.into(), profile: fields.into(), groups, password: None }))
    }

    fn save_section(&self, name: &str, values: Value) -> Result<StepRequest> {
        let (path, body) = (format!("settings/{name}"), json!({ "values": values }));
        Ok(match (name, values) {
            ("policies", Value::Null) => {
                delete(SetPolicies { values: json!({}), replaces: true, author: None }, &path)
            }
            ("policies", values) => {
                change(SetPolicies { values, replaces: false, author: None }, Method::PATCH, &path, body)
            }
            (_, Value::Null) => {
                delete(RemoveSettings { section: SectionName::parse(name).context("no such section")? }, &path)
            }
            (_, values) => {
                let updates = vec![self.section_update(name, &from_value(values)?, false)?];
                change(SaveSettings { updates, same_users: false }, Method::PATCH, &path, body)
            }
        })
    }

    /// Unlike the admin API, this neither validates the values nor omits defaults.
    fn section_update(&self, name: &str, values: &Fields, replaces: bool) -> Result<SectionUpdate> {
        let section = SectionName::parse(name).context("no such section")?;
        let based_on = self.view.section(&section).map(|current| current.settings.clone());
        let mut settings = based_on.clone().unwrap_or_default();
        settings.values.retain(|key, _| !replaces && !values.contains_key(key));
        for (key, value) in values.clone() {
            let value = match value {
                Value::Null => continue,
                Value::String(secret) if SECRET_KEYS.contains(&key.as_str()) => {
                    settings.secrets.insert(key, secret);
                    continue;
                }
                Value::String(text) => SettingValue::Text(text),
                Value::Bool(flag) => SettingValue::Flag(flag),
                number @ Value::Number(_) => SettingValue::Number(from_value(number)?),
                list => SettingValue::List(from_value(list)?),
            };
            settings.values.insert(key, value);
        }
        Ok(SectionUpdate { section, settings, logo: None, dark_logo: None, based_on })
    }

    fn put_token(&self, name: &str, owner: Option<&str>) -> Result<StepRequest> {
        Ok(match (find_token(self.view, name), owner) {
            (Some(id), None) => StepRequest::admin(RevokeApiToken { id: id.into() }),
            (Some(id), Some(owner)) => {
                let question = TransferApiToken { id: id.into(), owner: owner.into(), by: Actor::Operator };
                change(question, Method::PUT, &format!("tokens/{id}/owner"), json!({ "owner": owner }))
            }
            (None, owner) => {
                let (question, mut body) = token_request(name, TokenRole::Admin, owner.context("no such token")?);
                body["role"] = json!(TokenRole::Admin.name());
                change(question, Method::POST, "tokens", body)
            }
        })
    }

    fn put_resource(&self, source: &str, endpoint: &str, external_id: &str, patch: Value) -> Result<StepRequest> {
        let token = self.names.tokens.get(&format!("scim/{source}/token")).context("the source has no token")?;
        let (kind, source) = (scim_kind(endpoint)?, source.to_owned());
        let current = find_resource(self.view, &source, kind, external_id);
        let id = current.as_ref().map(|resource| resource.id.clone());
        let http = |method, body: Option<Value>| HttpRequest {
            method,
            path: format!("/scim/v2/{endpoint}{}", id.as_ref().map(|id| format!("/{id}")).unwrap_or_default()),
            authorization: Some(format!("Bearer {}", token.value)),
            body: body.map(|body| ("application/scim+json", body.to_string().into_bytes())),
            ..HttpRequest::default()
        };
        let Value::Object(patch) = patch else {
            let question = DeleteScimResource { source, kind, id: id.clone().context("no such resource")? };
            return Ok(other_change(question, http(Method::DELETE, None)));
        };
        let mut attributes = current.map(|resource| resource.attributes).unwrap_or_default();
        attributes.extend(patch.into_iter().chain([("externalId".to_owned(), json!(external_id))]));
        attributes.retain(|_, value| !value.is_null());
        let (mut body, mut members) = (json!(attributes), MemberEdit::default());
        if kind == Namespace::Groups {
            let listed: Vec<String> =
                from_value(attributes.remove("members").context("a group requires `members`")?)?;
            let find = |member: &String| Some(find_resource(self.view, &source, Namespace::Users, member)?.id);
            members.add = listed.iter().map(find).collect::<Option<_>>().context("no such member")?;
            members.replace = true;
            body["members"] = members.add.iter().map(|id| json!({ "value": id })).collect();
        }
        let active = attributes.remove("active").and_then(|active| active.as_bool());
        let input = ScimInput { attributes, active, members };
        Ok(match id.clone() {
            None => other_change(CreateScimResource { source, kind, input }, http(Method::POST, Some(body))),
            Some(id) => {
                let question = UpdateScimResource { source, kind, id, edit: Box::new(move |_, _| Ok(input.clone())) };
                other_change(question, http(Method::PUT, Some(body)))
            }
        })
    }

    /// Converts an entry of a configuration, and also returns its form in the admin API.
    fn desired_object(&self, path: &str, value: &Value) -> Result<(DesiredObject, Value)> {
        let (collection, name) = path.split_once('/').context("an object's path must contain a slash")?;
        let kind = match collection {
            "clients" => Some(ObjectKind::App),
            "settings" => Some(ObjectKind::Settings),
            plural => ObjectKind::parse(plural.trim_end_matches('s')),
        };
        let (kind, stated): (_, Fields) = (kind.context("no such kind of object")?, from_value(value.clone())?);
        let (secrets, fields): (Fields, Fields) =
            stated.clone().into_iter().partition(|(key, _)| SECRET_KEYS.contains(&key.as_str()));
        let body = json!({ "kind": kind.name(), "name": name, "fields": fields, "secrets": secrets });
        let mut object = DesiredObject::new(kind, name, Some(fields));
        for (key, secret) in secrets {
            object.secrets.insert(key, Some(from_value::<String>(secret)?.into()));
        }
        if kind == ObjectKind::Settings && name != "policies" {
            object.checked = Ok(Some(self.section_update(name, &stated, true)?));
        }
        Ok((object, body))
    }

    fn apply_configuration(&self, name: &str, mut files: Fields) -> Result<StepRequest> {
        let notes = files.remove("notes").map(from_value).transpose()?.unwrap_or_default();
        let (options, listed): (Fields, Fields) = files.into_iter().partition(|(_, value)| value.is_boolean());
        let [adopt, delete, overwrite] =
            ["adopt", "delete", "overwrite"].map(|it| options.get(it) == Some(&json!(true)));
        let configuration = name.to_owned();
        let run = ApplyRun { configuration, actor: Actor::Operator, adopt, delete, overwrite, same_users: false };
        let objects = listed.iter().map(|(path, value)| self.desired_object(path, value));
        let (objects, bodies): (Vec<_>, Vec<_>) = objects.collect::<Result<_>>()?;
        let crypto = &fake_crypto(Arc::new(SeededRandom::new(self.now.tick.0)));
        let on = Context::new(self.view, WorkResults::none(), self.now, crypto);
        let plan = apply::plan(&on, &run, &objects)?;
        if let Some(problem) = plan.problems.first() {
            bail!("{}: {}", problem.name, problem.refusal);
        }
        check_notes(&plan, notes)?;
        let (mut objects, mut steps, mut sent) = (Vec::from_iter(objects.into_iter().map(Some)), vec![], vec![]);
        for (index, step) in plan.steps {
            let removed = json!({ "kind": step.kind.name(), "name": step.name });
            sent.push(json!({ "object": index.map_or(&removed, |index| &bodies[index]), "digest": step.digest }));
            let object = index.and_then(|index| objects[index].take());
            steps.push((object.unwrap_or_else(|| DesiredObject::new(step.kind, &step.name, None)), step.digest));
        }
        let body = json!({ "name": name, "options": options, "steps": sent });
        Ok(change(ApplySteps { run, steps }, Method::POST, "configuration/apply", body))
    }

    fn resolve_conflict(&self, path: &str, choice: &str) -> Result<StepRequest> {
        let conflict = find_conflict(self.view, path).context("the object has no conflict")?;
        let object = format!("{:?}", conflict.cell);
        let is_chosen = |node| self.view.nodes.get(&node).is_some_and(|record| *record.name == *choice);
        let (id, version) = (conflict.id(), conflict.versions().iter().position(|version| is_chosen(version.node)));
        let number = match version {
            Some(version) => version.to_string(),
            None if choice == "merged" => choice.to_owned(),
            None => bail!("{choice} wrote none of the versions"),
        };
        let form = serde_urlencoded::to_string([("object", &object), ("id", &id), ("version", &number)])?;
        let http = HttpRequest {
            method: Method::POST,
            path: "/ui/conflicts".into(),
            headers: vec![("origin", ISSUER.to_owned())],
            body: Some(("application/x-www-form-urlencoded", form.into_bytes())),
            ..HttpRequest::default()
        };
        Ok(other_change(ResolveConflict { object, id, version }, http))
    }
}

/// Requires that the plan has exactly the listed notes for each of these codes.
fn check_notes(plan: &apply::Plan, notes: BTreeMap<String, BTreeSet<String>>) -> Result<()> {
    for (code, expected) in notes {
        let actual = BTreeSet::from_iter(plan.steps.iter().flat_map(|(_, step)| {
            let notes = step.notes.iter().filter(|(own, _)| *own == code);
            notes.map(|(_, field)| format!("{}.{field}", step.name))
        }));
        if actual != expected {
            bail!("the plan reports `{code}` for {actual:?}, but should report it for {expected:?}");
        }
    }
    Ok(())
}

fn create_scim_token(source: &str, owner: &str) -> StepRequest {
    let (token, body) = token_request(&format!("scim-{source}"), TokenRole::Scim, owner);
    let read = |created: Value| Ok(CallResult::Secret(from_value(created["token"].clone())?));
    let path = format!("/api/admin/scim-sources/{source}/tokens");
    let order = AdminRequest { method: Method::POST, path, body, read: Box::new(read) };
    let (name, question) = (format!("scim/{source}/token"), CreateScimToken { source: source.into(), token });
    StepRequest::admin_with_result(question, |created| Ok(CallResult::Secret(created.token.to_string())), order)
        .on_success(move |names, result| {
            if let CallResult::Secret(value) = result {
                names.tokens.insert(name, IssuedCredential { value: value.clone(), client: String::new() });
            }
        })
}

fn import_users(source: &str, users: &Fields) -> StepRequest {
    let record = |(name, sub): (&String, &Value)| UserRecord {
        name: name.clone(),
        sub: sub.as_str().map(str::to_owned),
        profile: json!({}),
        ..UserRecord::default()
    };
    let records = Records { users: users.iter().map(record).collect(), ..Records::default() };
    let sent = Vec::from_iter(users.iter().map(|(name, sub)| json!({ "name": name, "sub": sub })));
    let body = json!({ "options": { "source": source }, "records": { "users": sent } });
    let options = Options { source: source.into(), ..Options::default() };
    change(Import { options, records, is_partial: false }, Method::POST, "import", body)
}

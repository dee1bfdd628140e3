//! Reads objects from a node's state for `inspect`, through the functions with which the node serves requests.

use anyhow::{Result, bail};
use serde_json::{Value, json};
use symbolon_core::state::{
    ApiToken, Client, CollectionInfo, EditConflict, Enrolment, Group, Namespace, ScimLookup, ScimResource,
    SectionName, SettingValue, SiteOrigin, TokenStatus, View,
};
use symbolon_core::time::Wall;

use super::Fields;

const DAY_MS: u64 = 24 * 3_600_000;

/// The value at a path, or null if there is none.
pub(super) fn read(view: &View, now: Wall, path: &str) -> Result<Value> {
    let mut value = match Vec::from_iter(path.split('/'))[..] {
        ["clients", id] => view.get::<Client>(id).map(|app| {
            let unchanged = Client { name: id.to_owned(), ..Client::default() };
            without_defaults(json!(app), &json!(unchanged))
        }),
        ["clients", id, "admits", user] => Some(json!(view.may_use(user, id).is_ok())),
        ["users", name] => read_user(view, name),
        ["users", name, "grace-days"] => view.enrolment(name, now).map(|enrollment| match enrollment {
            Enrolment::OpenUntil(end) => json!(end.0.saturating_sub(now.0).div_ceil(DAY_MS)),
            Enrolment::GraceEnded | Enrolment::AfterReset => json!(0),
        }),
        ["names", name] => view.find_user(name).map(|key| json!(*key)),
        ["groups", name] => view.get::<Group>(name).map(|it| without_defaults(json!(it), &json!(Group::default()))),
        ["settings", "policies"] => {
            Some(without_defaults(json!(view.cluster_policies()), &json!(symbolon_core::config::Policies::default())))
        }
        ["settings", name] => read_section(view, name),
        ["providers", name] => Some(json!(view.upstreams().any(|provider| provider.name == name))),
        ["webhooks", name, "signatures"] => view.webhook(name).map(|webhook| json!(webhook.signing_keys(now).len())),
        ["conflicts", collection] => {
            let cells = view.conflicts().map(|conflict| conflict.cell);
            Some(cells.filter(|cell| cell.collection.name() == collection).map(|cell| &*cell.id).collect())
        }
        ["role-groups"] => Some(json!({ "admin_group": view.admin_group(), "helper_group": view.helper_group() })),
        ["tokens", name] => {
            find_token(view, name).map(|id| json!(view.token_status(id, now) == Some(TokenStatus::Active)))
        }
        ["sites", host] => SiteOrigin::new("https", host).and_then(|site| Some(json!(view.app_at_site(&site).ok()?))),
        ["hosts", host] => {
            SiteOrigin::new("https", host).and_then(|site| Some(json!(view.app_at_host(&site).ok()?.0)))
        }
        ["mcp", host] => view.mcp_servers_at(&format!("https://{host}")).first().map(|(id, _)| json!(id)),
        ["scim", source, kind, id] => read_resource(view, source, scim_kind(kind)?, id),
        [collection, id] => {
            let kind = plain_collection(collection)?;
            let fields = kind.plain.as_ref().zip(view.value(kind.collection, id)).map(|(crud, it)| (crud.render)(it));
            fields.map(|fields| without_defaults(fields, &Value::Null))
        }
        _ => bail!("`{path}` is not the path of an object"),
    }
    .unwrap_or_default();
    if let Some(conflict) = find_conflict(view, path) {
        value["conflicts"] = json!(conflict.fields);
        if conflict.is_suspended {
            value["suspended"] = json!(true);
        }
    }
    Ok(value)
}

pub(super) fn find_conflict<'a>(view: &'a View, path: &str) -> Option<EditConflict<'a>> {
    let object = if path == "settings/policies" { "policies/cluster" } else { path };
    view.conflicts().find(|conflict| format!("{:?}", conflict.cell) == object)
}

pub(super) fn plain_collection(name: &str) -> Result<&'static CollectionInfo> {
    match CollectionInfo::crud_collections().find(|(kind, _)| kind.name == name) {
        Some((kind, _)) => Ok(kind),
        None => bail!("`{name}` is not a kind of object"),
    }
}

pub(super) fn scim_kind(name: &str) -> Result<Namespace> {
    match name {
        "Users" => Ok(Namespace::Users),
        "Groups" => Ok(Namespace::Groups),
        _ => bail!("the resource type must be `Users` or `Groups`"),
    }
}

pub(super) fn find_resource(view: &View, source: &str, kind: Namespace, external_id: &str) -> Option<ScimResource> {
    view.scim_find(source, kind, ScimLookup::ExternalId, external_id).into_iter().next()
}

/// The ID of the API token with this name, even if it is no longer valid.
pub(super) fn find_token<'a>(view: &'a View, name: &str) -> Option<&'a str> {
    view.all::<ApiToken>("").find(|(_, token)| token.name == name).map(|(id, _)| &**id)
}

fn without_defaults(object: Value, defaults: &Value) -> Value {
    let Value::Object(mut fields) = object else { return object };
    fields.retain(|key, value| *value != defaults[key]);
    Value::Object(fields)
}

fn read_user(view: &View, name: &str) -> Option<Value> {
    let user = view.user(name)?;
    let mut fields = json!(user.profile);
    fields["username"] = json!(view.user_name(name));
    fields["groups"] = view.groups_of(name).collect();
    fields["disabled"] = json!(user.is_disabled);
    fields["is_scheduled"] = json!(view.offboarding_schedule(name).is_some());
    fields["is_offboarded"] = json!(view.offboarding_record(name).is_some());
    let defaults =
        json!({ "username": name, "groups": [], "disabled": false, "is_scheduled": false, "is_offboarded": false });
    Some(without_defaults(fields, &defaults))
}

fn read_section(view: &View, name: &str) -> Option<Value> {
    let settings = &view.section(&SectionName::parse(name)?)?.settings;
    let to_json = |value: &SettingValue| match value {
        SettingValue::Text(text) => json!(text),
        SettingValue::Flag(flag) => json!(flag),
        SettingValue::Number(number) => json!(number),
        SettingValue::List(items) => json!(items),
    };
    let secrets = settings.secrets.iter().map(|(key, secret)| (key, json!(secret)));
    Some(settings.values.iter().map(|(key, value)| (key, to_json(value))).chain(secrets).collect())
}

fn read_resource(view: &View, source: &str, kind: Namespace, external_id: &str) -> Option<Value> {
    let resource = find_resource(view, source, kind, external_id)?;
    let mut fields: Fields = resource.attributes;
    fields.remove("externalId");
    fields.extend((kind == Namespace::Users && !resource.active).then(|| ("active".to_owned(), json!(false))));
    Some(Value::Object(fields))
}

//! Workload operations in which administrators edit single fields and list elements, and a pipeline applies a fixed
//! configuration.

use symbolon_core::admin::{DeleteGroup, EditClient, EditGroup, EditUser, PutItem, RemoveItem, SetPolicies};
use symbolon_core::state::{self, CellId, ObjectKind, View};

use self::EditedObject::{App, CrudItem, Group, Policies, Section, User};
use super::admin::Admin;
use super::provisioning::PlannedApply;
use super::*;
use crate::workload::fields::Field;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("edit-app", 1, "CALLER edits APP", |cx| Box::pin(edit_object(cx, App(cx.app)))).for_apps(EDITED_APPS),
    operation("edit-user", 1, "CALLER edits USER", |cx| Box::pin(edit_object(cx, User(cx.user))))
        .for_users(EDITED_USERS),
    operation("edit-policies", 1, "CALLER edits the policies", |cx| Box::pin(edit_object(cx, Policies))),
    operation("edit-group", 1, "CALLER changes a group", |cx| Box::pin(edit_object(cx, Group))),
    operation("edit-issuer", 1, "CALLER changes a trusted issuer", |cx| Box::pin(edit_object(cx, TRUSTED_ISSUER))),
    operation("edit-rule", 1, "CALLER changes an exchange rule", |cx| Box::pin(edit_object(cx, EXCHANGE_RULE))),
    operation("edit-scope", 1, "CALLER changes a scope", |cx| Box::pin(edit_object(cx, SCOPE))),
    operation("edit-pages", 1, "CALLER edits the site settings", |cx| Box::pin(edit_object(cx, PAGES_SECTION))),
    operation("edit-provider", 1, "CALLER changes a provider", |cx| Box::pin(edit_object(cx, PROVIDER))),
    operation("edit-role", 1, "CALLER toggles USER's membership in admins", |cx| Box::pin(edit_role(cx)))
        .for_users(EDITED_USERS),
    operation("revoke-role", 1, "CALLER removes USER from admins", |cx| Box::pin(revoke_role(cx)))
        .for_users(EDITED_USERS),
    operation("apply-app", 1, "CALLER applies the file for APP", |cx| Box::pin(apply(cx, App(cx.app))))
        .for_apps(EDITED_APPS),
    operation("apply-admin", 1, "CALLER applies a file with USER in admins", |cx| Box::pin(apply(cx, User(cx.user))))
        .for_users(EDITED_USERS),
    operation("apply-policies", 1, "CALLER applies the file of policies", |cx| Box::pin(apply(cx, Policies))),
];

const TRUSTED_ISSUER: EditedObject = CrudItem("trusted_issuers", "builds");
const EXCHANGE_RULE: EditedObject = CrudItem("exchange_rules", "gateway");
const SCOPE: EditedObject = CrudItem("scopes", "print");
pub(super) const PAGES_SECTION: EditedObject = Section("pages");
const PROVIDER: EditedObject = Section("upstream.work");
const GROUP_MAPPINGS: [&str; 3] = ["all = staff", "it = admins", "support = helpers"];
const URLS: [&str; 3] = [app_profiles::REDIRECT_URI, "https://old.example/back", "https://test.example/back"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EditedObject {
    App(&'static str),
    User(&'static str),
    Policies,
    Section(&'static str),
    Group,
    /// A collection and an ID.
    CrudItem(&'static str, &'static str),
}

/// How an edit makes a field differ from [`EditedObject::original`]. The next edit of the field reverts that.
#[derive(Clone)]
pub(super) enum FieldEdit {
    /// A value that is neither stricter nor laxer.
    Other(Value),
    Stricter(Value),
    Laxer(Value),
    /// The removal of a list element or a map entry, which is stricter.
    WithoutItem(&'static str),
}

impl EditedObject {
    /// The objects that operations change on several nodes.
    pub fn all() -> impl Iterator<Item = EditedObject> {
        let sections = [Policies, PAGES_SECTION, PROVIDER, Section("accounts"), Section("lifetimes")];
        let named = USERS.iter().copied().map(User).chain(APPS.iter().copied().map(App));
        named.chain(sections).chain([Group, TRUSTED_ISSUER, EXCHANGE_RULE, SCOPE])
    }

    /// The cell that stores the object.
    pub fn cell(self) -> CellId {
        match self {
            App(app) => CellId::of::<state::Client>(app),
            User(user) => CellId::of::<state::Profile>(user),
            Policies => CellId::of::<state::ClusterPolicies>(state::ClusterPolicies::ID),
            Section(name) => CellId::of::<state::StoredSection>(name),
            Group => CellId::of::<state::Group>(self.name()),
            TRUSTED_ISSUER => CellId::of::<state::TrustedIssuer>(self.name()),
            EXCHANGE_RULE => CellId::of::<state::ExchangeRule>(self.name()),
            CrudItem(_, id) => CellId::of::<state::Scope>(id),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            App(name) | User(name) | Section(name) | CrudItem(_, name) => name,
            Policies => "policies",
            Group => "visitors",
        }
    }

    /// The object's kind and name, for titles.
    pub fn label(self) -> String {
        match self {
            App(name) | User(name) => name.to_owned(),
            Policies => "the policies".to_owned(),
            PAGES_SECTION => "the site settings".to_owned(),
            PROVIDER => format!("provider {}", self.name().trim_start_matches("upstream.")),
            Section(name) => format!("the {name} settings"),
            Group => format!("group {}", self.name()),
            CrudItem(kind, id) => format!("{} {id}", kind.trim_end_matches('s').replace('_', " ")),
        }
    }

    /// The object as the files state it, or as an edit creates it.
    pub fn original(self) -> Value {
        match self {
            App(app) => {
                let mut fields = app_profiles::app_profile(app);
                (fields["redirect_uris"], fields["for"]) = (json!(URLS), json!("everyone"));
                fields
            }
            User(user) => {
                let email = format!("{user}@example.org");
                json!({ "name": user, "email": email, "email_verified": true, "groups": [ADMINS] })
            }
            Policies => {
                json!({ "min_password_length": 13, "two_factor_grace_days": 6 })
            }
            PAGES_SECTION => json!({}),
            Section(_) => json!({
                "issuer": "https://work.example",
                "client_id": "symbolon",
                "client_secret": "a secret",
                "new_users": true,
                "groups": GROUP_MAPPINGS,
            }),
            TRUSTED_ISSUER => json!({
                "issuer": "https://builds.example",
                "jwks_uri": "https://builds.example/jwks",
                "subjects": { "main": WIKI, "fork": WIKI, "test": WIKI },
                "introspected": true,
            }),
            EXCHANGE_RULE => json!({ "audience": URLS, "scopes": ["read", "write"] }),
            Group | CrudItem(..) => json!({ "description": "Original" }),
        }
    }

    pub(super) fn possible_edits(self) -> Vec<(&'static str, FieldEdit)> {
        use FieldEdit::*;
        let text = |key| (key, Other(json!("Edited")));
        match self {
            App(_) => {
                vec![
                    text("client_name"),
                    ("redirect_uris", WithoutItem(URLS[1])),
                    ("redirect_uris", WithoutItem(URLS[2])),
                ]
            }
            User(user) => {
                vec![text("name"), text("nickname"), ("email", Other(json!(format!("{user}@new.example"))))]
            }
            Policies => {
                vec![("min_password_length", Stricter(json!(16))), ("two_factor_grace_days", Stricter(json!(3)))]
            }
            Group => vec![text("description"), ("claims", Laxer(json!({ "floor": ["first", "second"] })))],
            PAGES_SECTION => vec![text("name"), ("help", Other(json!("https://help.example/")))],
            Section(_) => vec![
                text("title"),
                ("groups", WithoutItem(GROUP_MAPPINGS[1])),
                ("groups", WithoutItem(GROUP_MAPPINGS[2])),
            ],
            TRUSTED_ISSUER => vec![
                ("subjects", WithoutItem("fork")),
                ("subjects", WithoutItem("test")),
                ("introspected", Stricter(json!(false))),
            ],
            EXCHANGE_RULE => {
                vec![
                    ("audience", WithoutItem(URLS[1])),
                    ("audience", WithoutItem(URLS[2])),
                    ("scopes", WithoutItem("write")),
                ]
            }
            CrudItem(..) => vec![
                text("description"),
                ("claim_mappings", Laxer(json!({ "teams": { "source": "groups", "claim": "teams" } }))),
            ],
        }
    }

    /// Reads the object as the admin API does.
    pub fn read(self, view: &View) -> Option<Value> {
        Some(match self {
            App(app) => json!(view.get::<state::Client>(app)?),
            User(user) => json!(view.user(user)?.profile),
            Policies => json!(view.cluster_policies()),
            PAGES_SECTION => sections::read(view, self.name()).unwrap_or_default(),
            Section(name) => sections::read(view, name)?,
            Group => json!(view.get::<state::Group>(self.name())?),
            TRUSTED_ISSUER => json!(view.get::<state::TrustedIssuer>(self.name())?),
            EXCHANGE_RULE => json!(view.get::<state::ExchangeRule>(self.name())?),
            CrudItem(_, id) => json!(view.get::<state::Scope>(id)?),
        })
    }

    /// The field that is true while the object has this difference.
    pub(super) fn field(self, key: &'static str, difference: FieldEdit) -> Field {
        let (object, title) = (self.name(), key.replace('_', " "));
        let stricter = match difference {
            FieldEdit::Other(_) => None,
            FieldEdit::Laxer(_) => Some(false),
            FieldEdit::Stricter(_) | FieldEdit::WithoutItem(_) => Some(true),
        };
        let fact = Condition::Fact(match &difference {
            FieldEdit::WithoutItem(item) => format!("{item} is removed from the {title} of {object}"),
            FieldEdit::Other(value) | FieldEdit::Stricter(value) | FieldEdit::Laxer(value) => {
                format!("the {title} of {object} is {value}")
            }
        });
        let read = move |view: &View| self.read(view).map(|fields| difference.is_present_in(&fields[key]));
        Field { object, fact, stricter, is_existence: false, read: Arc::new(read) }
    }

    /// The fields for one key: several if it is a list.
    pub(crate) fn fields_for_key(self, key: &'static str) -> impl Iterator<Item = Field> {
        self.possible_edits().into_iter().filter(move |it| it.0 == key).map(move |it| self.field(key, it.1))
    }

    async fn patch(self, admin: &Admin<'_>, fields: Value) -> Outcome {
        let name = self.name().to_owned();
        match self {
            App(_) => admin.change(EditClient { id: name, profile: fields }).await,
            User(_) => admin.change(EditUser { name, profile: fields, password: None }).await,
            Section(name) => sections::patch_section(admin, name, fields).await,
            Group => admin.change(EditGroup { name, fields }).await,
            CrudItem(kind, _) => admin.change(PutItem { kind: collection(kind), id: name, fields }).await,
            Policies => {
                let route = api_route("PATCH settings/policies", json!({ "values": fields }));
                admin.send_change(SetPolicies { values: fields, replaces: false, author: None }, route).await
            }
        }
    }
}

impl FieldEdit {
    pub(crate) fn is_present_in(&self, shown: &Value) -> bool {
        match (self, shown) {
            (FieldEdit::WithoutItem(item), Value::Array(items)) => !items.contains(&json!(item)),
            (FieldEdit::WithoutItem(item), _) => shown.get(item).is_none(),
            (FieldEdit::Other(value) | FieldEdit::Stricter(value) | FieldEdit::Laxer(value), _) => shown == value,
        }
    }

    /// The patch that makes this difference, or reverts it.
    pub(crate) fn toggle_patch(&self, shown: &Value, original: &Value) -> Value {
        let reverts = self.is_present_in(shown);
        match (self, shown) {
            (FieldEdit::WithoutItem(item), Value::Array(items)) => {
                items.iter().filter(|it| it != item).cloned().chain(reverts.then(|| json!(item))).collect()
            }
            (FieldEdit::WithoutItem(item), _) => json!({ *item: reverts.then(|| &original[item]) }),
            _ if reverts => original.clone(),
            (FieldEdit::Other(value) | FieldEdit::Stricter(value) | FieldEdit::Laxer(value), _) => value.clone(),
        }
    }
}

impl Request<'_> {
    /// Declares that the request may set any field of an object.
    pub(super) fn may_edit(self, target: EditedObject) -> Self {
        let facts = target.possible_edits().into_iter().map(|(key, difference)| target.field(key, difference).fact);
        facts.fold(self, |request, fact| request.sets(fact, None))
    }
}

async fn edit_object(cx: &Client, target: EditedObject) -> Outcome {
    let (deletes, (key, difference)) = (cx.one_in(5), cx.choose(&target.possible_edits()));
    let (admin, shown) = (cx.admin().await?, target.read(&cx.snapshot().view));
    let is_created_by_edit = matches!(target, Group | CrudItem(..) | PROVIDER);
    if is_created_by_edit && (deletes || shown.is_none()) {
        return add_or_delete(&admin, target, shown.is_none()).await;
    }
    let shown = shown.ok_or_else(|| OperationError::Skipped(format!("{} does not exist", target.name())))?;
    let patch = json!({ key: difference.toggle_patch(&shown[key], &target.original()[key]) });
    let value = !difference.is_present_in(&shown[key]);
    let field = format!("the {} of {}", key.replace('_', " "), target.label());
    cx.retitle(match (&difference, &patch[key]) {
        (FieldEdit::WithoutItem(item), _) if value => format!("CALLER removes {item} from {field}"),
        (FieldEdit::WithoutItem(item), _) => format!("CALLER adds {item} to {field}"),
        (_, Value::Null) => format!("CALLER clears {field}"),
        (_, Value::Object(_)) => format!("CALLER sets {field}"),
        (_, new) => format!("CALLER sets {field} to {new}"),
    });
    let mut request = admin.request().may_revoke((key == "email").then(|| address(cx.user)));
    if is_created_by_edit {
        request = request.sets(is_restated(exists(target.name()).name()), true);
    }
    // The patch replaces a whole list.
    for (_, element) in target.possible_edits().into_iter().filter(|it| it.0 == key && patch[key].is_array()) {
        let value = element.is_present_in(&patch[key]);
        request = request.sets(is_restated(target.field(key, element).fact.name()), value);
    }
    request.edits(target.field(key, difference), value).send(target.patch(&admin, patch)).await
}

async fn add_or_delete(admin: &Admin<'_>, target: EditedObject, adds: bool) -> Outcome {
    admin.cx.retitle(format!("CALLER {} {}", if adds { "adds" } else { "deletes" }, target.label()));
    let (object, read) = (target.name(), Arc::new(move |view: &View| Some(target.read(view).is_some())));
    let field = Field { object, fact: exists(object), stricter: Some(false), is_existence: true, read };
    let request = admin.request().edits(field, adds);
    let send = async {
        match target {
            _ if adds => target.patch(admin, target.original()).await,
            CrudItem(kind, id) => admin.change(RemoveItem { kind: collection(kind), id: id.into() }).await,
            Section(name) => sections::remove(admin, name).await,
            _ => admin.change(DeleteGroup { name: object.into() }).await,
        }
    };
    request.send(send).await
}

fn admin_membership(user: &'static str) -> Field {
    let read = Arc::new(move |view: &View| view.user(user).map(|_| view.is_member(user, ADMINS)));
    Field { object: user, fact: is_member(user, ADMINS), stricter: Some(false), is_existence: true, read }
}

/// Removes the user whether or not this node has received their membership.
async fn revoke_role(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    users::set_membership(&admin, admin.request().removes_membership(admin_membership(cx.user)), ADMINS, false).await
}

async fn edit_role(cx: &Client) -> Outcome {
    let user = cx.user;
    let field = admin_membership(user);
    let retitle =
        |belongs| cx.retitle(if belongs { "CALLER adds USER to admins" } else { "CALLER removes USER from admins" });
    // If the caller cannot sign in, the title shows what they intended.
    retitle(cx.expected_value(is_member(user, ADMINS)) != Some(true));
    let (admin, belongs) = (cx.admin().await?, (field.read)(&cx.snapshot().view) != Some(true));
    retitle(belongs);
    users::set_membership(&admin, admin.request().edits(field, belongs), ADMINS, belongs).await
}

/// The first run, and one that adopts or overwrites, may set every field. Any other keeps the protective changes.
async fn apply(cx: &Client, target: EditedObject) -> Outcome {
    let (overwrite, admin, name) = (cx.one_in(6), cx.admin().await?, target.name());
    let (kind, mut facts) = match target {
        App(app) => {
            let denials = USERS.iter().map(|user| is_denied(user, app));
            (ObjectKind::App, denials.chain([is_restricted(app), wants_factor(app), is_read_only(app)]).collect())
        }
        User(user) => (ObjectKind::User, vec![is_disabled(user), is_member(user, STAFF)]),
        _ => (ObjectKind::Settings, vec![staff_requires_mfa(), admins_require_mfa()]),
    };
    let Some(planned) = PlannedApply::new(&admin, kind, name, target.original(), overwrite).await? else {
        return Ok(());
    };
    let is_repeated = !overwrite && planned.is_owned() && cx.expected_value(is_applied(name)) == Some(true);
    facts.retain(|fact| cx.expected_value(fact.clone()) != Some(false));
    for (key, difference) in target.possible_edits() {
        let field = target.field(key, difference);
        facts.extend((!is_repeated || field.stricter.is_none() && key != "email").then_some(field.fact));
    }
    let mut request = admin.request().sets(is_edited(name), true).sets(is_applied(name), true);
    if kind == ObjectKind::User && !is_repeated {
        request = request.sets(is_member(name, ADMINS), None).may_revoke([address(name)]);
    }
    facts.into_iter().fold(request, |request, fact| request.sets(fact, None)).send(planned.apply(&admin)).await
}

//! Admin routes for users: their profiles, passwords, status and group memberships.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use serde_json::{Map, Value, json};
use symbolon_api::users::{CreatedUser, LinkQuery, PasswordLink, UserBody, UserResponse};
use symbolon_base::crypto::password::{MAX_PASSWORD_BYTES, validate_hash};
use symbolon_core::admin::{
    AddUser, DeleteUser, EditTarget, EditUser, Password, ResetFactors, SetDisabled, SetMembership, UpdateUser,
    account_recovery,
};
use symbolon_core::login::{LinkPurpose, LoginFault, MakeLink, RecordInvitation, foreign_hash};
use symbolon_core::request::{Actor, Question, Receipt, Refusal, UserDenial};
use symbolon_core::state::name::new_login_name;
use symbolon_core::state::{InvitationDelivery, Namespace, Permission, Profile, View};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::names::{aliases, current_name, group_keys};
use super::page::{Page, render_users};
use super::read_only::ReadOnlyFields;
use super::routing::{Routes, describe_action};
use super::{apply_change, not_found, receipt_response, with_warning};
use crate::api_schema::{DraftOperation, response, schema_ref};
use crate::app::App;
use crate::app::audit_events::AuditSubject;
use crate::commit::conditional::with_etag;
use crate::commit::requirement::Requirement;
use crate::commit::target::{group_key, resolve_user};
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, no_store};
use crate::middleware::read::{Json, Params, PathParams, WaitParams};
use crate::middleware::reply::{to_fields, to_json};

const READ_ONLY: ReadOnlyFields = ReadOnlyFields {
    fixed: &[
        ("sub", None),
        ("disabled", Some("/api/admin/users/{name}/disabled")),
        ("current_username", Some("/api/admin/users/{name}/name")),
    ],
    status: &[
        "has_password",
        "imported_password_hash",
        "has_second_factor",
        "passkeys",
        "aliases",
        "current_groups",
        "removed_from",
        "suspension",
        "role_withheld",
        "exposed_credentials",
    ],
    copy_marker: Some("sub"),
};

pub(super) fn routes() -> Routes {
    let creates_link = |op: DraftOperation| {
        op.query_parameters(&[(
            "mail?",
            "Set to `false` to return the link without emailing it to the user.",
            json!(false),
        )])
        .errors(&[404, 502])
        .returns::<PasswordLink>(201)
    };
    Routes::new()
        .at("/api/admin/users")
        .get(list, Requirement::VIEW_USERS, |op| op.summary("Lists users.").paginated("users", schema_ref("User")))
        .post(add_user, Requirement::CHANGE, |op| {
            op.summary("Creates a user with a password or an Argon2id password hash.")
                .json_body(schema_ref("NewUser"), json!({ "username": "ada", "password": "…", "groups": ["staff"] }))
                .errors(&[404, 409])
                .with_receipt(201, response::<CreatedUser>())
        })
        .at("/api/admin/users/{name}")
        .get(show_user, Requirement::VIEW_USERS, |op| {
            op.summary("Returns a user.").errors(&[404]).example_response(200, schema_ref("User"))
        })
        .put_and_patch(edit_user, Requirement::CHANGE, |op| {
            op.summary(
                "Updates the specified fields. A `null` value removes a field. `groups` replaces all memberships. \
                 A different password ends all of the user's sessions.",
            )
            .json_body(schema_ref("UserProfile"), json!({ "email": "ada@example.org" }))
            .errors(&[404])
            .empty_or_receipt()
        })
        .delete(remove, Requirement::CHANGE, |op| {
            op.summary("Deletes a user, and revokes their sessions and tokens.")
                .errors(&[404, 409])
                .empty_or_receipt()
        })
        .at("/api/admin/users/{name}/disabled")
        .put(
            disable_user,
            Requirement::CHANGE,
            describe_action("Disables a user, and revokes their sessions and tokens."),
        )
        .delete(enable_user, Requirement::CHANGE, describe_action("Enables a disabled user."))
        .at("/api/admin/users/{name}/factors")
        .delete(
            reset_factors,
            Requirement::CHANGE,
            describe_action(
                "Removes a user's second factors and passkeys, for example after a device is lost. Revokes their \
                 sessions, and the API tokens and node invitations that they created.",
            ),
        )
        .at("/api/admin/users/{name}/groups/{group}")
        .put(add_to_group, Requirement::CHANGE, describe_action("Adds a user to a group."))
        .delete(remove_from_group, Requirement::CHANGE, describe_action("Removes a user from a group."))
        .at("/api/admin/users/{name}/invitation")
        .post(invite_user, Requirement::CREATE_LINKS, move |op| {
            creates_link(op.summary(
                "Creates a single-use invitation link, valid for 7 days, that lets a new user set a password.",
            ))
        })
        .at("/api/admin/users/{name}/reset")
        .post(create_reset_link, Requirement::CREATE_LINKS, move |op| {
            creates_link(op.summary(
                "Creates a single-use password reset link, valid for one day. The current password remains valid \
                 until the link is used.",
            ))
        })
}

fn parse_password(body: &UserBody) -> Result<Option<Password>, ApiError> {
    let invalid = |problem: String| Err(ApiError::from(Refusal::invalid("password", problem)));
    match (&body.password, &body.password_hash) {
        (Some(_), Some(_)) => invalid("set either password or password_hash, not both".to_owned()),
        (Some(password), None) if password.is_empty() || password.len() > MAX_PASSWORD_BYTES => {
            invalid(format!("must be 1 to {MAX_PASSWORD_BYTES} bytes long"))
        }
        (Some(password), None) => Ok(Some(Password::Plain(password.clone()))),
        (None, Some(hash)) => match validate_hash(hash) {
            Ok(()) => Ok(Some(Password::Hash(hash.clone()))),
            Err(problem) => Err(Refusal::invalid("password_hash", problem).into()),
        },
        (None, None) => Ok(None),
    }
}

/// Everything that administrators see of a user.
pub(super) fn render(view: &View, name: &str) -> Option<UserResponse> {
    let user = view.user(name)?;
    let groups: Vec<String> = view.groups_of(name).map(str::to_owned).collect();
    let current_groups: Vec<String> = groups.iter().map(|group| view.group_name(group).to_owned()).collect();
    Some(UserResponse {
        username: name.to_owned(),
        current_username: current_name(view, Namespace::Users, name),
        aliases: aliases(view, Namespace::Users, name),
        sub: view.public_subject(name, user.sub),
        disabled: user.is_disabled,
        suspension: view.suspension(name).map(|message| message.text),
        has_password: view.credential(name).is_some_and(|credential| !credential.is_in_directory()),
        imported_password_hash: foreign_hash::imported_password_scheme(view, name)
            .map(|scheme| scheme.name().to_owned()),
        has_second_factor: view.has_second_factor(name),
        passkeys: view.passkeys(name).len(),
        current_groups: Some(current_groups).filter(|current| *current != groups),
        groups,
        removed_from: Some(Vec::from_iter(view.overridden_mapped_groups(name))).filter(|it| !it.is_empty()),
        role_withheld: view.has_withheld_role(name).then(|| UserDenial::RoleWithheld.to_string()),
        exposed_credentials: view.exposure(name).is_some_and(|it| it.has_credential()).then_some(true),
        profile: to_fields(user.profile),
    })
}

async fn list(State(app): State<Arc<App>>, _: Admin, page: Page) -> Response {
    let view = app.handle.view();
    let names = select_page(&view, &page, view.all::<Profile>(&page.query.after).map(|(name, _)| &**name));
    page.respond("users", render_users(&names, |name| render(&view, name)).await.into_iter())
}

/// The first of these names that belong to users, as many as the page needs.
pub(super) fn select_page<'a>(view: &View, page: &Page, names: impl Iterator<Item = &'a str>) -> Vec<Arc<str>> {
    names.filter(|name| view.user(name).is_some()).take(page.entries_needed()).map(Arc::from).collect()
}

async fn show_user(
    State(app): State<Arc<App>>,
    _: Admin,
    PathParams(name): PathParams,
) -> Result<Response, ApiError> {
    let name = resolve_user(&app, name);
    let view = app.handle.view();
    let user = render(&view, &name).ok_or_else(|| not_found("user", &name))?;
    Ok(with_etag(&view, &EditTarget::User(name), user))
}

async fn add_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    Json(body): Json<UserBody>,
) -> Result<Response, ApiError> {
    let missing = || ApiError::new(400, "invalid", "username: a username is required").with_field("username");
    let typed = body.username.clone().ok_or_else(missing)?;
    let (groups, password) = (group_keys(&app, &body.groups.clone().unwrap_or_default()), parse_password(&body)?);
    let question = AddUser { name: typed.clone(), groups, password, profile: body.profile.into() };
    let (sub, receipt) = commit_change(&app, admin, question, &wait).await.map_err(ApiError::with_username_field)?;
    let user = CreatedUser { username: new_login_name(&typed).unwrap_or(typed), sub: sub.to_string() };
    Ok((StatusCode::CREATED, with_warning(user, &receipt, None)).into_response())
}

async fn edit_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
    Json(mut fields): Json<Map<String, Value>>,
) -> Result<Response, ApiError> {
    let (id, wait) = (resolve_user(&app, name.clone()), wait.or_brief_wait());
    let current_name = app.handle.view().user_name(&id).to_owned();
    if fields
        .get("username")
        .is_some_and(|other| !other.is_null() && [&name, &id, &current_name].iter().all(|own| *other != **own))
    {
        let message = "username: to rename the user, append /name to this path; to change group memberships, use \
             /api/admin/users/{name}/groups/{group}";
        return Err(ApiError::new(400, "invalid", message).with_field("username"));
    }
    let current = render(&app.handle.view(), &id);
    if let Some(current) = current.as_ref().filter(|_| READ_ONLY.is_response_copy(&fields)) {
        drop_copied_verifications(&mut fields, &current.profile);
    }
    let outdated = READ_ONLY.strip_from(&mut fields, current.as_ref().map(to_fields).as_ref())?;
    let password_field = ["password", "password_hash"].into_iter().find(|name| fields.contains_key(*name));
    let body: UserBody = serde_path_to_error::deserialize(Value::Object(fields))
        .map_err(|error| ApiError::new(400, "invalid", error.to_string()))?;
    let password = parse_password(&body)?;
    if let Some(field) =
        password_field.filter(|_| password.is_none() && current.is_some_and(|user| user.has_password))
    {
        let problem = format!("{field}: a password cannot be removed; set a new one, or omit this field");
        return Err(ApiError::new(400, "invalid", problem).with_field(field));
    }
    let edit = EditUser { name: id.clone(), password, profile: body.profile.into() };
    let groups = body.groups.map(|groups| group_keys(&app, &groups));
    let before = app.handle.view();
    let (receipt, warning) = change_rights(&app, admin, UpdateUser { edit, groups }, &id, &wait).await?;
    let warnings = warning.into_iter().chain(recovery_warning(&app, &before, &id));
    let warning = warnings.reduce(|first, second| format!("{first}; {second}"));
    Ok(match outdated {
        None => receipt_response(&receipt, &wait, warning),
        Some(outdated) => {
            let warnings: Vec<String> = [outdated].into_iter().chain(warning).collect();
            with_warning((), &receipt, Some(warnings.join("; ")))
        }
    })
}

/// In an edited copy of a response, a flag that is still set describes the previous address or number.
fn drop_copied_verifications(copy: &mut Map<String, Value>, current: &Map<String, Value>) {
    for (field, flag) in [("email", "email_verified"), ("phone_number", "phone_number_verified")] {
        let is_replaced = copy.get(field).is_some_and(|value| !value.is_null() && Some(value) != current.get(field));
        if is_replaced && current.get(flag) == Some(&json!(true)) && copy.contains_key(flag) {
            copy.insert(flag.to_owned(), json!(false));
        }
    }
}

async fn remove(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let name = resolve_user(&app, name);
    reduce_access(&app, admin, DeleteUser { name: name.clone() }, &name, &wait.or_brief_wait()).await
}

async fn disable_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let name = resolve_user(&app, name);
    reduce_access(&app, admin, SetDisabled { name: name.clone(), disabled: true }, &name, &wait.or_brief_wait()).await
}

async fn enable_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    apply_change(&app, admin, SetDisabled { name: resolve_user(&app, name), disabled: false }, &wait).await
}

async fn reset_factors(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let name = resolve_user(&app, name);
    let wait = wait.or_brief_wait();
    let before = app.handle.view();
    let ((), receipt) = commit_change(&app, admin, ResetFactors { name: name.clone() }, &wait).await?;
    let needs_link = app.handle.view().must_enrol(&name);
    let link = needs_link.then(|| {
        symbolon_core::fault::Message::new(
            "reset_needs_enrollment_link",
            "the user needs an enrollment link to sign in: run `symbolon user link`",
            &[],
        )
        .text
    });
    let warnings = link.into_iter().chain(recovery_warning(&app, &before, &name));
    Ok(receipt_response(&receipt, &wait, warnings.reduce(|first, second| format!("{first}; {second}"))))
}

/// Names the API tokens and node invitations that a user created, and that were revoked since the state `before`.
pub(super) fn recovery_warning(app: &App, before: &View, user: &str) -> Option<String> {
    let after = app.handle.view();
    let tokens = account_recovery::revoked_tokens(before, &after, user, app.now());
    let invitations = account_recovery::revoked_node_invitations(before, &after, user, app.now());
    let texts = tokens.into_iter().chain(invitations).map(|message| message.text);
    texts.reduce(|first, second| format!("{first}; {second}"))
}

async fn invite_user(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(by_mail): Params<LinkQuery>,
) -> Result<Response, ApiError> {
    make_link(&app, admin, &name, LinkPurpose::Invitation, &by_mail).await
}

async fn create_reset_link(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams(name): PathParams,
    Params(by_mail): Params<LinkQuery>,
) -> Result<Response, ApiError> {
    make_link(&app, admin, &name, LinkPurpose::Reset, &by_mail).await
}

async fn make_link(
    app: &App,
    admin: Admin,
    name: &str,
    purpose: LinkPurpose,
    by_mail: &LinkQuery,
) -> Result<Response, ApiError> {
    let user = resolve_user(app, name.to_owned());
    let view = app.handle.view();
    // The help desk may not list API tokens.
    let may_list_tokens = admin.principal().require(&view, app.now(), &[Permission::View]).is_ok();
    let warning = account_recovery::tokens_revoked_by_link(&view, &user, app.now())
        .filter(|_| purpose == LinkPurpose::Reset && may_list_tokens)
        .map(|message| message.text);

    let IssuedLink { address, expires, mailed_to } =
        create_password_link(app, admin, &user, purpose, by_mail.mail != Some(false)).await?;
    let link = PasswordLink { username: user, link: address, expires: expires.seconds(), mailed_to, warning };
    let mut response = (StatusCode::CREATED, to_json(link)).into_response();
    // The link grants access to the account, so it must not be cached.
    no_store(response.headers_mut());
    Ok(response)
}

/// A new invitation or reset link, as returned to its creator.
pub struct IssuedLink {
    /// `None` if the link's creator may not see it.
    pub address: Option<Zeroizing<String>>,
    pub expires: Wall,
    pub mailed_to: Option<String>,
}

/// Creates a link with which a user sets a password. The link grants access to the account, so the help desk sees it
/// only if it cannot be emailed.
pub async fn create_password_link(
    app: &App,
    admin: Admin,
    user: &str,
    purpose: LinkPurpose,
    by_mail: bool,
) -> Result<IssuedLink, ApiError> {
    let actor = admin.0.clone();
    let question = || MakeLink { user: user.to_owned(), purpose, maker: actor.clone() };
    let subject = AuditSubject::of(&question());
    let (link, _) = commit_change(app, admin.clone(), question(), &WaitParams::default()).await?;
    let link = link.ok_or(LoginFault::NotReady)?;
    let is_help_desk = match &actor {
        Actor::ApiToken(token) => token.check(Permission::Change).is_err(),
        other => other.user().is_some_and(|creator| !app.handle.view().is_admin(creator)),
    };
    let email = app.link_recipient_email(user);
    let fallback = if by_mail && email.is_some() { InvitationDelivery::Failed } else { InvitationDelivery::Link };
    let mailed_to = match email {
        Some(email) if is_help_desk => {
            let sent = app.mail_help_desk_link(question(), &email).await;
            sent.inspect_err(|error| {
                app.audit_refusal_message(&actor, MakeLink::NAME, subject.clone(), &error.reason)
            })?;
            Some(email)
        }
        // An administrator sees the link in any case, and can hand it over if the mail is not sent.
        Some(email) if by_mail => app.mail_link(question(), &email).await.ok().map(|()| email),
        Some(_) | None => None,
    };
    let address = (!is_help_desk || mailed_to.is_none()).then_some(link.address);
    if purpose == LinkPurpose::Invitation {
        let delivery = if mailed_to.is_some() { InvitationDelivery::Queued } else { fallback };
        let record = RecordInvitation { like: question(), address: mailed_to.clone(), delivery };
        // The link is valid without its record.
        if let Err(error) = commit_change(app, admin, record, &WaitParams::default()).await {
            tracing::warn!(error = error.message, "could not add an invitation to the pending invitations");
        }
    }
    Ok(IssuedLink { address, expires: link.expires, mailed_to })
}

async fn add_to_group(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((user, group)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let user = resolve_user(&app, user);
    let question = SetMembership { user: user.clone(), group: group_key(&app, &group), belongs: true };
    let (receipt, warning) = change_rights(&app, admin, question, &user, &wait).await?;
    Ok(receipt_response(&receipt, &wait, warning))
}

async fn remove_from_group(
    State(app): State<Arc<App>>,
    admin: Admin,
    PathParams((user, group)): PathParams<(String, String)>,
    Params(wait): Params<WaitParams>,
) -> Result<Response, ApiError> {
    let user = resolve_user(&app, user);
    let question = SetMembership { user: user.clone(), group: group_key(&app, &group), belongs: false };
    reduce_access(&app, admin, question, &user, &wait.or_brief_wait()).await
}

/// Applies a change that reduces a user's access. The response warns if no administrator remains.
async fn reduce_access<Q>(
    app: &App,
    admin: Admin,
    question: Q,
    user: &str,
    wait: &WaitParams,
) -> Result<Response, ApiError>
where
    Q: Question<Answer = Result<(), Refusal>>,
{
    let (receipt, warning) = change_rights(app, admin, question, user, wait).await?;
    Ok(receipt_response(&receipt, wait, warning))
}

/// Makes a change to a user. Returns its receipt, and a warning if the change removed the last administrator,
/// gave a role to exposed credentials, or overrode a group mapping.
async fn change_rights<Q>(
    app: &App,
    admin: Admin,
    question: Q,
    user: &str,
    wait: &WaitParams,
) -> Result<(Receipt, Option<String>), ApiError>
where
    Q: Question<Answer = Result<(), Refusal>>,
{
    let administers = |view: &View, name: &str| view.is_admin(name) && view.is_active_user(name);
    let rank = |view: &View| (view.is_admin(user), view.is_helper(user));
    let former_rank = rank(&app.handle.view());
    let was_admin = administers(&app.handle.view(), user);
    let overridden = app.handle.view().overridden_mapped_groups(user);
    let ((), receipt) = commit_change(app, admin, question, wait).await?;
    let view = app.handle.view();
    if rank(&view) > former_rank && view.exposure(user).is_some_and(|exposure| exposure.has_credential()) {
        let warning = format!(
            "the help desk or a restricted API token could have chosen this user's credentials. Review the linked \
             accounts, and run `symbolon user reset-factors` and `symbolon user reset` for {user}"
        );
        return Ok((receipt, Some(warning)));
    }
    let is_demoted = was_admin && !administers(&view, user);
    let mut administrators = view.members_after(view.admin_group(), "");
    let warning = (is_demoted && !administrators.any(|name| administers(&view, name))).then(|| {
        format!(
            "no administrator account remains. Commands on a node's host still work; to create an administrator, run: \
             symbolon user add NAME --group {}",
            view.admin_group()
        )
    });
    let overridden = &view.overridden_mapped_groups(user) - &overridden;
    let warning = warning.into_iter().chain(overridden.iter().map(|group| {
        let message = symbolon_core::fault::Message::new(
            "membership_mapping_overridden",
            "a group mapping manages {group}. No mapping adds {user} to that group again until you do",
            &[group, &user],
        );
        message.text
    }));
    Ok((receipt, warning.reduce(|first, second| format!("{first}. Also, {second}"))))
}

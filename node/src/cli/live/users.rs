//! `symbolon user` and `symbolon session`: commands that manage users and their sessions.

use clap::Subcommand;
use serde_json::{Map, Value, json};
use symbolon_api::sessions::{AuthorizedApp, BrowserSession, SessionList};
use symbolon_api::users::{CreatedUser, LinkQuery, PasswordLink, UserBody, UserResponse};
use symbolon_core::state::name::{new_login_name, normalize_name};
use symbolon_core::state::{Profile, schema_of};
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;

use super::app_passwords::AppPasswordCommand;
use super::bulk::{BulkCommand, UserListArgs};
use super::connection::{RemoteNode, path_segment};
use super::edit::ReadMode;
use super::fields::{FieldArguments, FieldSchema};
use super::show::{self, column, field};
use super::{
    WaitArgs, apply_bodyless_change, apply_change, fetch_all, fields, names, query_string, replication_note,
    show_one, submit_change,
};
use crate::cli::{Failure, print_password_hash, prompt_for_new_password};

#[derive(Subcommand)]
pub(in crate::cli) enum UserCommand {
    /// List, filter or export users.
    List(UserListArgs),
    /// Invite, disable or enable many users, or change their groups.
    #[command(subcommand)]
    Bulk(BulkCommand),
    /// Show a user.
    Show {
        /// The username.
        name: String,
    },
    /// Add a user. The password is read from standard input, unless a field sets it.
    Add {
        /// The username.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        profile: ProfileFlags,
        /// Add the user to this group. Can be repeated.
        #[arg(long, value_name = "GROUP")]
        group: Vec<String>,
        /// Do not set a password. The user cannot sign in yet.
        #[arg(long)]
        no_password: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Add a user, and print an invitation link that lets them choose a password.
    ///
    /// The link is single-use and valid for 7 days. For an existing user who has no password yet, the command
    /// creates a new link.
    Invite {
        /// The username.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        profile: ProfileFlags,
        /// Add the user to this group. Can be repeated.
        #[arg(long, value_name = "GROUP")]
        group: Vec<String>,
        /// Print the link without emailing it, even if a mail server is configured.
        #[arg(long)]
        no_mail: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Print a password reset link for a user.
    ///
    /// The link is single-use and valid for one day. The current password remains valid until the link is used, which
    /// also revokes the user's sessions, and the API tokens and node invitations that they created.
    Reset {
        /// The username.
        name: String,
        /// Print the link without emailing it, even if a mail server is configured.
        #[arg(long)]
        no_mail: bool,
    },
    /// Create a link with which a user sets up a required second factor.
    ///
    /// The user needs it after the grace period, and after their second factors were reset. They still sign in first.
    Link {
        /// The username.
        name: String,
    },
    /// Change a user's fields or password.
    ///
    /// A different password revokes the user's sessions, and the API tokens and node invitations that they created.
    Set {
        /// The username.
        name: String,
        #[arg(value_name = "FIELD", help = fields::HELP)]
        fields: Vec<String>,
        #[command(flatten)]
        profile: ProfileFlags,
        /// Read a new password from standard input.
        #[arg(long)]
        password: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Change the name under which a user is shown and signs in.
    ///
    /// Former names keep working, and stay reserved until the user is deleted. Apps keep receiving the original name,
    /// unless they have current_names=true.
    Rename {
        /// The username.
        name: String,
        /// The new username.
        new_name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Merge a duplicate from a directory, provider or SCIM source into a user.
    ///
    /// The duplicate's external accounts, denials, disabling and scheduled offboarding pass to the user. The duplicate
    /// is disabled, and keeps its credentials and manual memberships. A directory's password replaces the user's own.
    Merge(names::MergeArgs),
    /// Mark a user as separate, which ends the warnings and alarms about a possible duplicate.
    Separate(names::SeparateArgs),
    /// Disable a user, which blocks sign-in and revokes their sessions.
    Disable {
        /// The username.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Enable a disabled or suspended user.
    Enable {
        /// The username.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Disable a user now or on a date, and list what ended and which apps to clean up.
    Offboard(super::offboarding::OffboardArgs),
    /// Revoke all of a user's sessions and app passwords.
    ///
    /// The API tokens and node invitations that the user created are revoked too.
    RevokeSessions {
        /// The username.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// List and revoke a user's app passwords. Users create them on their account page.
    #[command(subcommand)]
    AppPasswords(AppPasswordCommand),
    /// Remove a user's TOTP secret, passkeys and recovery codes, and revoke their sessions.
    ///
    /// The API tokens and node invitations that the user created are revoked too.
    ResetFactors {
        /// The username.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Delete a user.
    ///
    /// A new user with the same username gets a different subject (`sub`). Apps that identify users by name or
    /// email address may still give them the former account.
    Delete {
        /// The username.
        name: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Read a password from standard input and print its hash for the users file.
    Hash,
}

/// Flags for the most common fields of a user.
#[derive(clap::Args)]
pub(in crate::cli) struct ProfileFlags {
    /// The email address. Same as email=ADDRESS.
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
    /// Mark the email address as verified. Same as email_verified=yes.
    #[arg(long)]
    email_verified: bool,
    /// The display name. Same as name=TEXT.
    #[arg(long = "name", value_name = "TEXT")]
    display_name: Option<String>,
    /// The given name. Same as given_name=TEXT.
    #[arg(long, value_name = "TEXT")]
    given_name: Option<String>,
    /// The family name. Same as family_name=TEXT.
    #[arg(long, value_name = "TEXT")]
    family_name: Option<String>,
}

impl ProfileFlags {
    /// Appends the flags to the `name=value` arguments. A field that is given both ways is an error.
    fn merge(self, mut fields: Vec<String>) -> Result<Vec<String>, Failure> {
        let flags = [
            ("email", self.email),
            ("email_verified", self.email_verified.then(|| "yes".to_owned())),
            ("name", self.display_name),
            ("given_name", self.given_name),
            ("family_name", self.family_name),
        ];
        for (name, value) in flags {
            let Some(value) = value else { continue };
            let flag = name.replace('_', "-");
            let mut given = fields.iter().filter_map(|field| field.split_once('='));
            if given.any(|(other, _)| other.replace('_', "-").eq_ignore_ascii_case(&flag)) {
                return Err(Failure::Usage(format!("--{flag} and {name}=… set the same field: use only one")));
            }
            fields.push(format!("{name}={value}"));
        }
        Ok(fields)
    }
}

/// The fields that user commands accept: the profile, the username, the groups, and a password or its hash.
pub(in crate::cli) fn known_fields() -> FieldSchema {
    FieldSchema::from_schema(&schema_of::<Profile>(), &["password", "password_hash", "username"])
        .with_list_field("groups")
}

/// The fields to send, and the groups to which `+=` and `-=` were applied. Comparing the result with those groups,
/// and not with newer ones, leaves all other memberships alone. A user has no other list.
async fn read_changes(
    node: &RemoteNode,
    path: &str,
    fields: &FieldArguments,
) -> Result<(Map<String, Value>, Option<Vec<String>>), Failure> {
    if fields.read_mode() == ReadMode::Nothing {
        return Ok((fields.applied_to(node, &Value::Null).await?, None));
    }
    let stored = node.call(("GET", path), None).await?;
    Ok((fields.applied_to(node, &stored.json).await?, Some(stored.decode::<UserResponse>()?.groups)))
}

/// Adds the user to groups, and removes them from others, so that they are in exactly these groups. Returns whether
/// a membership changed. Each gets its own request, so that each is reported.
async fn set_groups(
    node: &RemoteNode,
    path: &str,
    known: Option<Vec<String>>,
    groups: &[String],
    wait: &WaitArgs,
) -> Result<bool, Failure> {
    let known = match known {
        Some(known) => known,
        None => node.get::<UserResponse>(path).await?.groups,
    };
    let groups = names::group_keys(node, groups, &known).await?;
    let added = Vec::from_iter(groups.iter().filter(|group| !known.contains(group)).cloned());
    let new = added.iter().map(|group| ("PUT", group, "added the user to"));
    let old =
        known.iter().filter(|group| !groups.contains(group)).map(|group| ("DELETE", group, "removed the user from"));
    let steps: Vec<_> = new.chain(old).collect();
    for &(method, group, action) in &steps {
        let endpoint = format!("{path}/groups/{}", path_segment(group));
        apply_change(node, (method, &endpoint), None, wait, &format!("{action} {group}")).await?;
    }
    Ok(!steps.is_empty())
}

/// Applies `groups-=` to the existing groups that are not `listed` for the user, because the node may not have
/// received the membership yet. Returns whether the node recorded a removal.
async fn leave_unlisted_groups(
    node: &RemoteNode,
    path: &str,
    fields: &FieldArguments,
    listed: &[String],
    wait: &WaitArgs,
) -> Result<bool, Failure> {
    let mut has_changed = false;
    for typed in fields.removed_items("groups") {
        let Some(group) = names::group_key(node, typed).await?.filter(|key| !listed.contains(key)) else { continue };

        let endpoint = format!("{path}/groups/{}", path_segment(&group));
        let applied = submit_change(node, ("DELETE", &endpoint), None, wait).await?;
        if applied.receipt.changed {
            applied.report(node, &format!("removed the user from {group}"), super::UNCHANGED_MESSAGE).await?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}

/// Removes the `groups` field from the typed fields, and returns its names. `groups=` means no groups.
fn take_groups(fields: &mut Map<String, Value>) -> Result<Option<Vec<String>>, Failure> {
    let Some(groups) = fields.remove("groups") else { return Ok(None) };
    let groups: Option<Vec<String>> =
        serde_json::from_value(groups).map_err(|error| Failure::Usage(format!("groups: {error}")))?;
    Ok(Some(groups.unwrap_or_default()))
}

/// The request body that creates a user, without a password.
fn new_user(name: &str, fields: &[String], groups: Vec<String>) -> Result<UserBody, Failure> {
    let mut profile = known_fields().parse_new(fields)?;
    let is_same = |other: &Value| other.as_str().is_some_and(|other| normalize_name(other) == normalize_name(name));
    if profile.remove("username").is_some_and(|other| !is_same(&other)) {
        return Err(Failure::Usage(format!("username=… differs from the name {name}: omit the field")));
    }
    let groups = Some(groups.into_iter().chain(take_groups(&mut profile)?.unwrap_or_default()).collect());
    Ok(UserBody { username: Some(name.to_owned()), groups, profile, ..UserBody::default() })
}

/// The typed field that sets the password, if any.
fn password_field(body: &UserBody) -> Option<&'static str> {
    ["password", "password_hash"].into_iter().find(|name| body.profile.get(*name).is_some_and(Value::is_string))
}

/// Reads a password from standard input.
fn prompt_password(body: &mut UserBody, name: &str) -> Result<(), Failure> {
    if let Some(field) = password_field(body) {
        return Err(Failure::Usage(format!("--password and {field}=… both set the password: use only one")));
    }
    body.profile.remove("password");
    body.password = Some(prompt_for_new_password(&format!("Password for {name}"))?);
    Ok(())
}

/// Adds a user, unless they already exist, and prints a link for them.
async fn invite_user(
    node: &RemoteNode,
    name: &str,
    body: &UserBody,
    wait: &WaitArgs,
    no_mail: bool,
) -> Result<(), Failure> {
    if body.profile.contains_key("password") || body.profile.contains_key("password_hash") {
        let message = "an invited user chooses their own password: omit the password, or use `symbolon user add`";
        return Err(Failure::Usage(message.to_owned()));
    }
    if known_fields().is_field(name) {
        return Err(Failure::Usage(format!("the username is missing: symbolon user invite NAME {name}")));
    }
    let path = format!("/api/admin/users/{}", path_segment(name));
    let (endpoint, known) = (format!("{path}/invitation"), node.raw_response(("GET", &path), None).await?);
    if known.status != 404 {
        let known = known.require_success(&node.origin).map_err(Failure::Failed)?.body;
        if let Some(field) = first_difference(body, &known) {
            return Err(Failure::Failed(format!(
                "user {name} already exists with a different value for {field}: change it with `symbolon user set`, \
                 or omit it to create only a new link"
            )));
        }
        return print_link(node, &endpoint, "The user already exists and was not changed. ", no_mail).await;
    }
    let applied = submit_change(node, ("POST", "/api/admin/users"), Some(&json!(body)), wait).await?;
    let CreatedUser { username, .. } = applied.reply.decode()?;
    eprintln!("added user {username}{}", replication_note(node, &applied.receipt).await);
    print_link(node, &endpoint, "", no_mail).await?;
    applied.replicated
}

/// The first field of a new user that the existing user with that name does not have.
fn first_difference<'a>(new: &'a UserBody, known: &Value) -> Option<&'a str> {
    let groups = ["groups", "current_groups"].into_iter().filter_map(|field| known[field].as_array()).flatten();
    let is_member = |group: &String| groups.clone().any(|known| known == group);
    let field = new.profile.iter().find(|(name, value)| !matches_stored(value, &known[name.as_str()]));
    field.map(|(name, _)| name.as_str()).or((!new.groups.iter().flatten().all(is_member)).then_some("groups"))
}

/// Whether setting a field to the typed value would leave it as it is.
fn matches_stored(typed: &Value, stored: &Value) -> bool {
    match (typed, stored) {
        (Value::Object(members), _) => members.iter().all(|(name, value)| matches_stored(value, &stored[name])),
        // A claim with one value is stored as a list of one string.
        (Value::String(_), Value::Array(values)) => *values == [typed.clone()],
        (Value::Number(_) | Value::Bool(_), Value::Array(values)) => *values == [json!(typed.to_string())],
        _ => typed == stored,
    }
}

/// Prints a link, alone on standard output, so that it can be piped into a message.
async fn print_link(node: &RemoteNode, endpoint: &str, note: &str, no_mail: bool) -> Result<(), Failure> {
    let endpoint = match no_mail {
        true => format!("{endpoint}?{}", query_string(&LinkQuery { mail: Some(false) })),
        false => endpoint.to_owned(),
    };
    let reply = node.call(("POST", &endpoint), None).await?;
    let PasswordLink { username: user, link, expires, mailed_to, warning } = reply.decode()?;
    if node.json {
        return show::json(&reply.json);
    }
    if let Some(warning) = warning {
        eprintln!("symbolon: warning: {}", show::printable(&warning));
    }
    let until = format_date(expires);
    let Some(link) = link else {
        let address = mailed_to.unwrap_or_default();
        return show::line(&format!(
            "{note}The link is being emailed to {address}, and is not shown to the help desk. It is \
             single-use and expires on {until}."
        ));
    };
    match mailed_to {
        Some(address) => {
            eprintln!("{note}This link is being emailed to {address}. It is single-use and expires on {until}:")
        }
        None => eprintln!("{note}Share this link only with {user}. It is single-use and expires on {until}:"),
    }
    show::line(&link)
}

async fn list(node: &RemoteNode, args: UserListArgs) -> Result<(), Failure> {
    if !args.is_empty() {
        return args.run(node).await;
    }
    let columns = [column("user", "username"), field("name"), field("email"), field("disabled"), field("groups")];
    names::show_list(node, fetch_all::<UserResponse>(node, "users").await?, &columns)
}

impl UserCommand {
    /// Runs the command if it needs no node; otherwise returns `None`.
    pub(in crate::cli) fn run_offline(&self) -> Option<Result<(), Failure>> {
        matches!(self, UserCommand::Hash).then(print_password_hash)
    }

    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let path = |name: &str| format!("/api/admin/users/{}", path_segment(name));
        match self {
            UserCommand::List(args) => list(node, args).await,
            UserCommand::Bulk(command) => command.run(node).await,
            UserCommand::Show { name } => show_one::<UserResponse>(node, &path(&name)).await,
            UserCommand::Add { name, fields, profile, group, no_password, wait } => {
                let mut body = new_user(&name, &profile.merge(fields)?, group)?;
                if !no_password && password_field(&body).is_none() {
                    prompt_password(&mut body, &name)?;
                }
                let done = format!("added user {}", new_login_name(&name).unwrap_or(name));
                apply_change(node, ("POST", "/api/admin/users"), Some(&json!(body)), &wait, &done).await.map(drop)
            }
            UserCommand::Invite { name, fields, profile, group, no_mail, wait } => {
                let body = new_user(&name, &profile.merge(fields)?, group)?;
                invite_user(node, &name, &body, &wait, no_mail).await
            }
            UserCommand::Reset { name, no_mail } => {
                print_link(node, &format!("{}/reset", path(&name)), "", no_mail).await
            }
            UserCommand::Link { name } => {
                print_link(node, &format!("{}/enrollment-link", path(&name)), "", false).await
            }
            UserCommand::Set { name, fields, profile, password, wait } => {
                update_user(node, (&path(&name), &name), &profile.merge(fields)?, password, &wait).await
            }
            UserCommand::Rename { name, new_name, wait } => {
                let new_name = new_login_name(&new_name).unwrap_or(new_name);
                names::rename(node, &path(&name), &format!("user {name}"), new_name, &wait).await
            }
            UserCommand::Disable { name, wait } => {
                let endpoint = ("PUT", &*format!("{}/disabled", path(&name)));
                let done = format!("disabled user {name}");
                apply_bodyless_change(node, endpoint, &wait, &done, "the user is already disabled").await
            }
            UserCommand::Enable { name, wait } => {
                let endpoint = ("DELETE", &*format!("{}/disabled", path(&name)));
                let done = format!("enabled user {name}");
                apply_bodyless_change(node, endpoint, &wait, &done, "the user is not disabled").await
            }
            UserCommand::RevokeSessions { name, wait } => {
                let endpoint = ("DELETE", &*format!("{}/sessions", path(&name)));
                apply_change(node, endpoint, None, &wait, &format!("revoked all sessions of {name}")).await.map(drop)
            }
            UserCommand::ResetFactors { name, wait } => {
                let endpoint = ("DELETE", &*format!("{}/factors", path(&name)));
                apply_change(node, endpoint, None, &wait, &format!("reset the second factors of {name}"))
                    .await
                    .map(drop)
            }
            UserCommand::Delete { name, wait } => {
                apply_change(node, ("DELETE", &path(&name)), None, &wait, &format!("deleted user {name}"))
                    .await
                    .map(drop)
            }
            UserCommand::Merge(arguments) => arguments.run(node).await,
            UserCommand::Separate(arguments) => arguments.run(node).await,
            UserCommand::Offboard(arguments) => arguments.run(node).await,
            UserCommand::AppPasswords(command) => command.run(node).await,
            UserCommand::Hash => print_password_hash(),
        }
    }
}

async fn update_user(
    node: &RemoteNode,
    (path, name): (&str, &str),
    fields: &[String],
    password: bool,
    wait: &WaitArgs,
) -> Result<(), Failure> {
    let fields = known_fields().read(fields)?;
    let (mut profile, known) = read_changes(node, path, &fields).await?;
    let groups = take_groups(&mut profile)?;
    let mut body = UserBody { profile, ..UserBody::default() };
    if password {
        prompt_password(&mut body, name)?;
    }
    if let Some(groups) = groups {
        let listed = Vec::from_iter(known.iter().flatten().chain(&groups).cloned());
        let mut has_changed = set_groups(node, path, known, &groups, wait).await?;
        has_changed |= leave_unlisted_groups(node, path, &fields, &listed, wait).await?;
        if has_changed && body.profile.is_empty() && !password {
            return Ok(());
        }
    }
    let done = format!("updated user {name}");
    apply_change(node, ("PATCH", path), Some(&json!(body)), wait, &done).await.map(drop)
}

#[derive(Subcommand)]
pub(in crate::cli) enum SessionCommand {
    /// List a user's browser sessions, and the apps that have access to their account.
    List {
        /// The username.
        user: String,
    },
    /// Revoke a session, or an app's access to a user's account.
    ///
    /// To revoke all of a user's sessions, run `symbolon user revoke-sessions`.
    End {
        /// The session ID, as shown by `symbolon session list` and in the audit log. With --app-of, the app's
        /// client ID.
        id: String,
        /// Revoke the app's access to this user's account.
        #[arg(long, value_name = "USER")]
        app_of: Option<String>,
        #[command(flatten)]
        wait: WaitArgs,
    },
}

impl SessionCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let path = |name: &str| format!("/api/admin/users/{}", path_segment(name));
        match self {
            SessionCommand::List { user } => {
                let open = node.call(("GET", &format!("{}/sessions", path(&user))), None).await?;
                let list: SessionList = open.decode()?;
                if list.truncated {
                    eprintln!(
                        "symbolon: warning: only {} sessions are listed per user, and {user} may have more; \
                         `symbolon user revoke-sessions` revokes them all",
                        list.sessions.len()
                    );
                }
                if node.json { show::json(&open.json) } else { print_sessions(&list) }
            }
            SessionCommand::End { id, app_of: None, wait } => {
                let endpoint = ("DELETE", &*format!("/api/admin/sessions/{}", path_segment(&id)));
                apply_bodyless_change(node, endpoint, &wait, "revoked the session", "the session has already ended")
                    .await
            }
            SessionCommand::End { id, app_of: Some(user), wait } => {
                let endpoint = ("DELETE", &*format!("{}/apps/{}", path(&user), path_segment(&id)));
                let done = format!("revoked {id}'s access to {user}'s account");
                apply_bodyless_change(
                    node,
                    endpoint,
                    &wait,
                    &done,
                    &format!("{id} has no access to {user}'s account"),
                )
                .await
            }
        }
    }
}

/// Prints the sessions of a user, and the apps that have access, a line each.
fn print_sessions(open: &SessionList) -> Result<(), Failure> {
    let browser = |session: &BrowserSession| {
        let what = match (session.browser.as_deref(), session.system.as_deref()) {
            (Some(browser), Some(system)) => format!("{browser} on {system}"),
            (Some(one), None) | (None, Some(one)) => one.to_owned(),
            (None, None) => "unknown browser or client".to_owned(),
        };
        json!({ "id": session.id, "what": what, "from": session.address, "since": format_date(session.since) })
    };
    let app = |app: &AuthorizedApp| {
        let kind = if app.device { "device" } else { "app" };
        let what = format!("{kind} {}", show::printable(&app.client_name));
        json!({ "id": app.client_id, "what": what, "from": null, "since": format_date(app.since) })
    };
    let lines: Vec<Value> = open.sessions.iter().map(browser).chain(open.apps.iter().map(app)).collect();
    show::table(&[field("id"), column("client", "what"), field("from"), field("since")], &lines)
}

fn format_date(seconds: u64) -> String {
    date_time(Wall(seconds.saturating_mul(1000)))
}

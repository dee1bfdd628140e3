//! Bulk operations on users: `symbolon user bulk`, filtered user lists, and the updates and invitations that
//! `symbolon import` sends.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use symbolon_api::bulk::{
    BulkAction, BulkRequest, BulkResult, DEFERRAL_PAUSE_S, PlannedRow, SORT_ORDERS, UpdatePlan, UpdateRow,
    UpdateRows, UserMatches, UserQuery, UserSummary, sort_key,
};
use symbolon_core::admin::UserStatus;
use symbolon_core::state::name::normalize_name;
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;
use symbolon_server::http::users_csv;

use super::connection::{RemoteNode, path_segment};
use super::show::{self, column, field, printable};
use super::{WaitArgs, query_string, rejection, submit_change};
use crate::cli::{Failure, confirm, print};

/// A request for a plan takes no further row beyond this size, which is half of what a node accepts.
const MAX_PLAN_REQUEST_BYTES: usize = 32 << 10;
/// After this many users in a row whose messages were deferred twice, the mail server counts as unavailable.
const MAX_CONSECUTIVE_DEFERRALS: usize = 3;

#[derive(Args)]
pub(in crate::cli) struct UserFilter {
    /// Select only users with this status.
    #[arg(long, value_parser = UserStatus::ALL.map(|(name, _)| name))]
    status: Option<String>,
    /// Select only members of this group.
    #[arg(long, value_name = "GROUP", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    group: Option<String>,
}

impl UserFilter {
    fn is_empty(&self) -> bool {
        self.status.is_none() && self.group.is_none()
    }

    /// The matching users: all of them, or with a name at most one.
    async fn fetch_users(&self, node: &RemoteNode, user: &str) -> Result<Vec<UserSummary>, Failure> {
        let (status, group) = (self.status.clone().unwrap_or_default(), self.group.clone().unwrap_or_default());
        let (mut query, mut users) =
            (UserQuery { user: user.to_owned(), status, group, after: String::new() }, Vec::new());
        loop {
            let part: UserMatches = node.get(&format!("/api/admin/bulk/users?{}", query_string(&query))).await?;
            users.extend(part.users);
            let Some(after) = part.after else { return Ok(users) };
            query.after = after;
        }
    }
}

#[derive(Args)]
pub(in crate::cli) struct UserListArgs {
    #[command(flatten)]
    filter: UserFilter,
    /// The order of the users.
    #[arg(long, value_name = "ORDER", value_parser = SORT_ORDERS)]
    sort: Option<String>,
    /// Print a CSV file, which `symbolon import csv` can read.
    #[arg(long)]
    csv: bool,
}

impl UserListArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.filter.is_empty() && self.sort.is_none() && !self.csv
    }

    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        if self.csv && node.json {
            return Err(Failure::Usage("--csv and --json both set the format: use only one".into()));
        }
        let mut users = self.filter.fetch_users(node, "").await?;
        users.sort_by_cached_key(|user| {
            let name = user.profile.get("name").and_then(Value::as_str).unwrap_or(&user.current_username);
            sort_key(self.sort.as_deref().unwrap_or_default(), &user.current_username, name, user.last_sign_in)
        });
        if self.csv {
            return print(&users_csv(&users, "en"));
        }
        if node.json {
            return show::json(&json!(users));
        }
        let row = |user: &UserSummary| {
            let mut row = json!(user);
            row["last_sign_in"] = json!(user.last_sign_in.map(Wall::from_seconds).map(date_time));
            let invitation = user.invitation.as_ref();
            row["invitation"] = json!(invitation.map(|it| format!(
                "{} ({}) {}",
                it.status,
                date_time(Wall(it.created_ms)),
                it.problem
            )));
            row
        };
        let columns = [
            column("user", "current_username"),
            field("name"),
            field("email"),
            field("disabled"),
            column("groups", "current_groups"),
            column("last sign-in", "last_sign_in"),
            field("invitation"),
        ];
        show::table(&columns, &Vec::from_iter(users.iter().map(row)))
    }
}

#[derive(Subcommand)]
pub(in crate::cli) enum BulkCommand {
    /// Invite the users who are not set up, unless they were emailed a valid invitation.
    Invite(UserSelection),
    /// Invite the users who are not set up, even if they have a valid invitation.
    Resend(UserSelection),
    /// Add the users to a group.
    AddGroup(GroupSelection),
    /// Remove the users from a group.
    RemoveGroup(GroupSelection),
    /// Disable the users, and revoke their sessions. Administrators are refused.
    Disable(UserSelection),
    /// Enable the users. Users with a role are refused.
    Enable(UserSelection),
}

#[derive(Args)]
pub(in crate::cli) struct GroupSelection {
    /// The group whose members change.
    #[arg(value_name = "GROUP")]
    target: String,
    #[command(flatten)]
    selection: UserSelection,
}

#[derive(Args)]
pub(in crate::cli) struct UserSelection {
    /// The usernames, unless --status or --group selects the users.
    #[arg(value_name = "USER", conflicts_with_all = ["status", "group"])]
    users: Vec<String>,
    #[command(flatten)]
    filter: UserFilter,
    /// Print the selected users, and change nothing.
    #[arg(long, conflicts_with = "yes")]
    plan: bool,
    /// Do not ask for confirmation. Required if standard input is not a terminal.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

impl BulkCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let (action, group, selection) = match self {
            BulkCommand::Invite(selection) => ("invite", String::new(), selection),
            BulkCommand::Resend(selection) => ("resend", String::new(), selection),
            BulkCommand::AddGroup(args) => ("add-group", args.target, args.selection),
            BulkCommand::RemoveGroup(args) => ("remove-group", args.target, args.selection),
            BulkCommand::Disable(selection) => ("disable", String::new(), selection),
            BulkCommand::Enable(selection) => ("enable", String::new(), selection),
        };
        let UserSelection { users: names, filter, plan, yes, wait } = selection;
        // An empty name, as from an unset shell variable, would select all users.
        if names.is_empty() && filter.is_empty() || names.iter().any(String::is_empty) {
            return Err(Failure::Usage("name the users, or select them with --status or --group".into()));
        }
        if !plan && !yes && !io::stdin().is_terminal() {
            return Err(Failure::Usage("standard input is not a terminal: add --plan or --yes".into()));
        }
        wait.query()?;
        if !group.is_empty() {
            node.call(("GET", &format!("/api/admin/groups/{}", path_segment(&group))), None).await?;
        }
        let mut run = BulkRun::new(node, &wait);
        let mut users = if names.is_empty() { filter.fetch_users(node, "").await? } else { Vec::new() };
        for name in &names {
            match filter.fetch_users(node, name).await {
                Ok(found) => users.extend(found),
                Err(failure) => run.report_result("", name, &BulkResult::new("failed", failure.message()))?,
            }
        }
        let requests = build_requests(users, action, &group);
        if plan {
            if node.json {
                show::json(&json!(requests))?
            } else {
                print(&describe_requests(&requests))?
            }
            return run.finish();
        }
        let question =
            format!("{}Apply `{action}` to these users ({})?", describe_requests(&requests), requests.len());
        if !yes && !requests.is_empty() && !confirm::prompt_yes_no(&question)? {
            return Err(Failure::Failed("canceled; nothing was changed".into()));
        }
        run.apply(&requests).await?;
        if node.json {
            show::json(&json!(run.results))?;
        }
        run.finish()
    }
}

fn build_requests(users: Vec<UserSummary>, action: &str, group: &str) -> Vec<BulkRequest> {
    let request = |user: UserSummary| {
        let action = BulkAction::from_name(action, group, user.invitation.map(|it| it.created_ms))?;
        Some(BulkRequest { username: user.username, sub: user.sub, action })
    };
    users.into_iter().filter_map(request).collect()
}

/// The users, each with their differences.
pub(super) fn describe_requests(requests: &[BulkRequest]) -> String {
    let mut text = String::new();
    for BulkRequest { username, action, .. } in requests {
        text += &format!("{}\n", printable(username));
        text.extend(action.differences().iter().map(|line| format!("  {}\n", printable(line))));
    }
    text
}

/// Has the node compare the rows with its users.
pub(super) async fn plan_updates(node: &RemoteNode, all: Vec<UpdateRow>) -> Result<Vec<PlannedRow>, Failure> {
    let (mut planned, mut rows, mut bytes, count) = (Vec::new(), Vec::new(), 0, all.len());
    for (number, row) in (1..).zip(all) {
        bytes += json!(row).to_string().len();
        rows.push(row);
        if bytes >= MAX_PLAN_REQUEST_BYTES || number == count {
            let body = json!(UpdateRows { rows: std::mem::take(&mut rows) });
            let reply = node.call(("POST", "/api/admin/bulk/plan"), Some(&body)).await?;
            planned.extend(reply.decode::<UpdatePlan>()?.rows);
            bytes = 0;
        }
    }
    Ok(planned)
}

/// The invitations for the users with these normalized names who are enabled, but cannot sign in.
pub(super) async fn plan_invitations(
    node: &RemoteNode,
    names: &BTreeSet<String>,
) -> Result<Vec<BulkRequest>, Failure> {
    let mut users = UserFilter { status: Some("not-set-up".into()), group: None }.fetch_users(node, "").await?;
    users.retain(|user| {
        [&user.username, &user.current_username].iter().any(|name| names.contains(&normalize_name(name)))
    });
    Ok(build_requests(users, "invite", ""))
}

/// Sends requests, and reports their outcomes.
pub(super) struct BulkRun<'a> {
    node: &'a RemoteNode,
    wait: &'a WaitArgs,
    /// What `--json` prints.
    pub(super) results: Vec<Value>,
    totals: BTreeMap<String, usize>,
    replication_failure: Option<Failure>,
}

impl<'a> BulkRun<'a> {
    pub(super) fn new(node: &'a RemoteNode, wait: &'a WaitArgs) -> BulkRun<'a> {
        BulkRun { node, wait, results: Vec::new(), totals: BTreeMap::new(), replication_failure: None }
    }

    pub(super) async fn apply(&mut self, requests: &[BulkRequest]) -> Result<(), Failure> {
        let failed = |failure: Failure| match failure {
            Failure::Rejected(error) => BulkResult {
                reason: error.reason.clone(),
                ..BulkResult::new("failed", rejection::strip_user_field(&error))
            },
            other => BulkResult::new("failed", other.message()),
        };
        let mut deferred = 0;
        for (index, request) in requests.iter().enumerate() {
            let mut result =
                BulkResult::new("failed", "not attempted, because the mail server keeps deferring messages");
            if deferred < MAX_CONSECUTIVE_DEFERRALS {
                result = self.send(request).await.unwrap_or_else(failed);
                if result.outcome == "deferred" {
                    eprintln!("symbolon: {}; trying again in {DEFERRAL_PAUSE_S} s", printable(&result.detail));
                    tokio::time::sleep(Duration::from_secs(DEFERRAL_PAUSE_S)).await;
                    result = self.send(request).await.unwrap_or_else(failed);
                }
                deferred = if result.outcome == "deferred" { deferred + 1 } else { 0 };
            }
            if deferred > 0 {
                result.outcome = "failed".to_owned();
            }
            self.report_result(&format!("[{}/{}] ", index + 1, requests.len()), &request.username, &result)?;
        }
        Ok(())
    }

    async fn send(&mut self, request: &BulkRequest) -> Result<BulkResult, Failure> {
        let (endpoint, body) = (("POST", "/api/admin/bulk/apply"), json!(request));
        // By default, commands wait for all peers, so an unreachable one would delay every user.
        let applied = match (&self.wait.wait, self.wait.timeout) {
            (None, None) => super::read_receipt(self.node.call(endpoint, Some(&body)).await?, self.wait)?,
            _ => submit_change(self.node, endpoint, Some(&body), self.wait).await?,
        };
        self.replication_failure = applied.replicated.err().or(self.replication_failure.take());
        Ok(applied.reply.decode()?)
    }

    fn report_result(&mut self, progress: &str, user: &str, result: &BulkResult) -> Result<(), Failure> {
        *self.totals.entry(result.outcome.clone()).or_default() += 1;
        if self.node.json {
            let mut line = json!(result);
            line["username"] = json!(user);
            self.results.push(line);
            return Ok(());
        }
        let detail: &String = result.link.as_deref().unwrap_or(&result.detail);
        let separator = if detail.is_empty() { "" } else { ": " };
        show::line(&printable(&format!("{progress}{user}: {}{separator}{detail}", result.outcome)))
    }

    /// Prints the totals, and fails if any user failed.
    pub(super) fn finish(self) -> Result<(), Failure> {
        let totals = Vec::from_iter(self.totals.iter().map(|(outcome, count)| format!("{outcome}: {count}")));
        let totals = if totals.is_empty() {
            "no user was updated or invited".to_owned()
        } else {
            printable(&totals.join(", "))
        };
        if self.totals.contains_key("failed") {
            return Err(Failure::Failed(totals));
        }
        eprintln!("{totals}");
        self.replication_failure.map_or(Ok(()), Err)
    }
}

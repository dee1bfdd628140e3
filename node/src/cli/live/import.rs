//! `symbolon import`: reads another server's files, has the node plan every batch, and then writes them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use serde::Deserialize;
use serde_json::json;
use symbolon_api::bulk::{BulkRequest, PlannedRow};
use symbolon_api::error::ErrorBody;
use symbolon_api::import::{ImportOptions, ImportReport, ImportRequest, Note, Records};
use symbolon_core::state::name::normalize_name;
use symbolon_import::csv::{self, Column};
use symbolon_import::{InputFile, MAX_BYTES, ParseResult, ParsedExport, keycloak};
use symbolon_server::http::{report_shared_emails, split_import};
use zeroize::Zeroizing;

use super::bulk::{self, BulkRun};
use super::connection::RemoteNode;
use super::edit::{self, ReadMode};
use super::import_plan::{self, ImportPlan};
use super::import_realm::{REALMS_PATH, RealmArgs};
use super::{AppliedChange, WaitArgs, import_repair, read_receipt, replication_note, show};
use crate::cli::reply::Reply;
use crate::cli::{Failure, confirm};

/// How often a request is sent while the node is busy, and the pause between attempts.
const MAX_ATTEMPTS: usize = 10;
const RETRY_DELAY: Duration = Duration::from_millis(500);

#[derive(Subcommand)]
pub(in crate::cli) enum ImportCommand {
    /// Import users from a CSV file, as saved by a spreadsheet, Google Workspace or Entra ID.
    Csv {
        #[command(flatten)]
        args: ImportArgs,
        /// Also update the profiles and groups of existing users, and disable those that the file marks as disabled.
        #[arg(long, conflicts_with_all = ["map_user", "skip_group"])]
        update: bool,
        /// Mark email addresses as verified, unless the file states otherwise.
        #[arg(long, conflicts_with = "update")]
        trust_email: bool,
    },
    /// Import users, groups and clients from a Keycloak realm export.
    Keycloak {
        #[command(flatten)]
        args: ImportArgs,
        /// The realm to import, if the files contain several.
        #[arg(long, value_name = "NAME")]
        realm: Option<String>,
        #[command(flatten)]
        realm_args: RealmArgs,
    },
    /// Import users, second factors and clients from Authelia's files.
    Authelia(ImportArgs),
    /// Import users, groups, passkeys and clients from a Pocket ID export.
    PocketId(ImportArgs),
    /// Import users and groups from an LDIF file.
    Ldif {
        #[command(flatten)]
        args: ImportArgs,
        /// Mark email addresses as verified. LDAP, SAML and forward auth apps receive only verified addresses.
        #[arg(long)]
        trust_email: bool,
    },
    /// Import users from an htpasswd file.
    Htpasswd(ImportArgs),
}

#[derive(Args)]
pub(in crate::cli) struct ImportArgs {
    /// The exported files, or directories that contain them. `-` reads one file from standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Print the plan, and change nothing.
    #[arg(long, conflicts_with = "yes")]
    plan: bool,
    /// Do not ask for confirmation. Required if standard input is not a terminal.
    #[arg(long, short)]
    yes: bool,
    /// Afterwards, invite the users of the files who cannot sign in yet.
    #[arg(long)]
    invite: bool,
    /// The columns of a CSV file that also updates existing users, once it is read.
    #[arg(skip)]
    update_columns: OnceCell<Vec<Column>>,
    /// Let the source's administrators become administrators here, and allow mappings to administrative groups.
    #[arg(long)]
    administrators: bool,
    /// A name for this source. Each record is imported once per source. Defaults to the format and the realm.
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// Import a user under another name. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = parse_mapping)]
    map_user: Vec<(String, String)>,
    /// Import a group under another name, or add its members to an existing group. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = parse_mapping)]
    map_group: Vec<(String, String)>,
    /// Import an app under another client ID. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = parse_mapping)]
    map_app: Vec<(String, String)>,
    /// Leave out a user. Can be repeated.
    #[arg(long, value_name = "NAME")]
    skip_user: Vec<String>,
    /// Leave out a group and its memberships. Can be repeated.
    #[arg(long, value_name = "NAME")]
    skip_group: Vec<String>,
    /// Leave out an app. Can be repeated.
    #[arg(long, value_name = "ID")]
    skip_app: Vec<String>,
    #[command(flatten)]
    wait: WaitArgs,
}

fn parse_mapping(text: &str) -> Result<(String, String), String> {
    let pair = text.rsplit_once('=').filter(|(old, new)| !old.is_empty() && !new.is_empty());
    pair.map(|(old, new)| (old.to_owned(), new.to_owned())).ok_or_else(|| "use the form OLD=NEW".to_owned())
}

impl ImportCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        use symbolon_import::{authelia, htpasswd, ldif, pocket_id};
        match self {
            ImportCommand::Csv { args, update: true, .. } => {
                if !matches!(&args.files[..], [file] if !file.is_dir()) {
                    return Err(Failure::Usage("--update requires exactly one file".into()));
                }
                let options = args.options()?;
                let read = |files: &[InputFile]| {
                    let (parsed, columns) = csv::read_with_options(files, &options, true);
                    args.update_columns.get_or_init(|| columns);
                    parsed
                };
                args.run(node, "csv", &read, None).await
            }
            ImportCommand::Csv { args, update: false, trust_email } => {
                let options = args.options()?;
                let read = |files: &[InputFile]| {
                    csv::read_with_options(files, &options, false).0.map(|it| it.with_email_trust(trust_email))
                };
                args.run(node, "csv", &read, None).await
            }
            ImportCommand::Keycloak { args, realm, realm_args } => {
                args.check_usage()?;
                let options = realm_args.keycloak_options(node, realm, args.options()?).await?;
                if realm_args.repair {
                    return args.repair_realm(node, &options).await;
                }
                args.run(node, "keycloak", &|files| realm_args.read(files, &options), Some(&realm_args)).await
            }
            ImportCommand::Authelia(args) => args.run(node, "authelia", &authelia::read, None).await,
            ImportCommand::PocketId(args) => args.run(node, "pocket-id", &pocket_id::read, None).await,
            ImportCommand::Ldif { args, trust_email } => {
                args.run(node, "ldif", &|files| Ok(ldif::read(files)?.with_email_trust(trust_email)), None).await
            }
            ImportCommand::Htpasswd(args) => args.run(node, "htpasswd", &htpasswd::read, None).await,
        }
    }
}

impl ImportArgs {
    async fn run(
        &self,
        node: &RemoteNode,
        format: &str,
        read: &dyn Fn(&[InputFile]) -> ParseResult,
        realm_args: Option<&RealmArgs>,
    ) -> Result<(), Failure> {
        self.check_usage()?;
        let mut options = self.options()?;
        let parsed = read(&read_files(&self.files)?).and_then(|it| it.require_confirmations(node.confirmed));
        let ParsedExport { mut records, mut notes, realm, has_directory, .. } =
            parsed.map_err(|errors| ImportPlan::from_errors(errors).report_failure(node))?;
        if let Some((realm, args)) = realm.as_ref().zip(realm_args) {
            keycloak::rename_client_references(&mut records, &options.map_apps);
            args.separate_from_other_realms(node, realm, &mut records).await?;
        }
        let default = || realm.as_ref().map_or_else(|| format.to_owned(), |realm| format!("{format}/{realm}"));
        options.source = self.source.clone().unwrap_or_else(default);
        options.directory = has_directory;
        if has_directory && self.invite {
            return Err(Failure::Usage("directory users keep their passwords: remove --invite".into()));
        }
        notes.extend(self.skipped_denials(&records));
        let invitees = self.invitees(&records);
        let updates = self.take_updates(node, &mut records, &options).await?;
        let batches =
            split_import(records, &options).map_err(|errors| ImportPlan::from_errors(errors).report_failure(node))?;
        let (report, batches) = plan_batches(node, batches).await?;
        let mut plan = ImportPlan { report, notes, updates, ..ImportPlan::default() };
        self.adjust_advice(&mut plan);
        let new_realm = match realm.zip(realm_args).filter(|_| plan.report.errors.is_empty()) {
            Some((realm, args)) => args.plan_realm(node, realm, &mut plan).await?,
            None => None,
        };
        if !plan.report.errors.is_empty() {
            return Err(plan.report_failure(node));
        }
        let creates = plan.report.has_changes || new_realm.is_some();
        let has_changes = creates || !plan.updates.is_empty() || self.invite;
        if !self.confirm_plan(node, &plan, has_changes, if self.invite { "Import and invite?" } else { "Import?" })? {
            // An earlier run may have ended before all nodes had the import.
            if has_directory && !self.plan {
                return self.wait_for_all_nodes(node, &options).await?.replicated;
            }
            return Ok(());
        }
        let mut replicated = Ok(());
        if creates {
            let reply = self.write(node, new_realm, &batches).await?;
            let applied = match has_directory {
                true => self.wait_for_all_nodes(node, &options).await?,
                false => read_receipt(reply, &self.wait)?,
            };
            if !node.json {
                plan.print_outcome(
                    node,
                    &format!("imported from {}{}", options.source, replication_note(node, &applied.receipt).await),
                )?;
            }
            replicated = applied.replicated;
        }
        self.update_and_invite(node, ImportPlan { imported: true, ..plan }, &invitees).await.and(replicated)
    }

    /// Waits until an import of directory users has replicated, by default to all peers.
    async fn wait_for_all_nodes(&self, node: &RemoteNode, options: &ImportOptions) -> Result<AppliedChange, Failure> {
        let mut wait = self.wait.clone();
        wait.wait.get_or_insert_with(|| "all".to_owned());

        // A request without changes waits for all of the node's data, including the revocations of every batch.
        let empty = ImportRequest { options: options.clone(), records: Records::default(), partial: true };
        let reply = post_batch(node, &format!("/api/admin/import{}", wait.query()?), &empty).await?;
        let applied = read_receipt(reply, &wait)?;
        if applied.receipt.held_by.len() < applied.receipt.peers {
            eprintln!(
                "WARNING: a node that lacks the import accepts directory passwords without the second factor. \
                 Repeat this command to wait for all nodes."
            );
        }
        Ok(applied)
    }

    async fn repair_realm(&self, node: &RemoteNode, options: &keycloak::RealmOptions) -> Result<(), Failure> {
        let refused = |errors| ImportPlan::from_errors(errors).report_failure(node);
        let (realm, repair, mut comparison) =
            keycloak::prepare_repair(&read_files(&self.files)?, options).map_err(refused)?;
        comparison.retain_claims();
        let source = self.source.clone().unwrap_or_else(|| format!("keycloak/{realm}"));
        // This refuses options that name no record.
        split_import(repair.records().clone(), &options.import).map_err(refused)?;
        let scopes = Records { scopes: repair.records().scopes.clone(), ..Records::default() };
        let batches = split_import(scopes, &ImportOptions { source, ..ImportOptions::default() }).map_err(refused)?;
        let (report, batches) = plan_batches(node, batches).await?;
        let mut plan = ImportPlan { report, comparison: Some(comparison), ..ImportPlan::default() };
        import_repair::plan_repair(node, &repair, &realm, &options.import, &mut plan).await?;
        if !plan.report.errors.is_empty() {
            return Err(plan.report_failure(node));
        }
        plan.report.has_changes |= !plan.repairs.is_empty();
        if !self.confirm_plan(node, &plan, plan.report.has_changes, "Repair?")? {
            return Ok(());
        }
        if !batches.is_empty() {
            self.write(node, None, &batches).await?;
        }
        let replicated = import_repair::apply(node, &repair, &plan.repairs, &self.wait).await?;
        ImportPlan { imported: true, ..plan }
            .print_outcome(node, &format!("repaired the realm {realm}"))
            .and(replicated)
    }

    fn check_usage(&self) -> Result<(), Failure> {
        let stdin_count = self.files.iter().filter(|file| is_stdin(file)).count();
        if stdin_count > 1 {
            return Err(Failure::Usage("standard input can supply only one file: pass `-` once".into()));
        }
        if stdin_count == 1 && io::stdin().is_terminal() {
            let remedy = "redirect a file to it, and do not pass -t to docker or kubectl";
            return Err(Failure::Usage(format!("`-` reads standard input, which is a terminal: {remedy}")));
        }

        if !self.plan && !self.yes && !io::stdin().is_terminal() {
            return Err(Failure::Usage("standard input is not a terminal: add --plan or --yes".into()));
        }
        self.wait.query().map(drop)
    }

    /// Prints the plan, and returns whether to carry it out.
    fn confirm_plan(
        &self,
        node: &RemoteNode,
        plan: &ImportPlan,
        has_changes: bool,
        question: &str,
    ) -> Result<bool, Failure> {
        let is_asked = has_changes && !self.plan && !self.yes;
        match node.json {
            true if is_asked => eprint!("{}", plan.to_text()),
            true => {}
            false => crate::cli::print(&plan.to_text())?,
        }
        if self.plan || !has_changes {
            let outcome =
                if has_changes { "nothing changed: this is only the plan" } else { import_plan::UNCHANGED_MESSAGE };
            return plan.print_outcome(node, outcome).map(|()| false);
        }
        if is_asked && !confirm::prompt_yes_no(question)? {
            return Err(Failure::Failed("canceled; nothing was changed".into()));
        }
        Ok(true)
    }

    /// Adapts the plan's notices and notes to `--invite` and `--update`.
    fn adjust_advice(&self, plan: &mut ImportPlan) {
        plan.report.notices.retain(|notice| !self.invite || notice.code != "no_password");
        let is_status = |column: &&csv::Column| column.field.as_ref().is_some_and(csv::Field::is_status);
        if let Some(column) = self.update_columns.get().into_iter().flatten().find(is_status) {
            let message = "an update never enables a user: use `symbolon user bulk enable`".to_owned();
            plan.notes.push(Note { location: format!("column {}", column.header), message, reason: None });
        }
    }

    fn is_skipped(&self, name: &str) -> bool {
        self.skip_user.iter().any(|skipped| normalize_name(skipped) == normalize_name(name))
    }

    /// Notes the denials of skipped users, who are often skipped because they already have an account.
    fn skipped_denials(&self, records: &Records) -> Vec<Note> {
        let mut notes = Vec::new();
        for user in records.users.iter().filter(|user| !user.denied_apps.is_empty() && self.is_skipped(&user.name)) {
            let message = format!(
                "the user is skipped, so their denial for {} is not imported: if they have an account here, use \
                 `symbolon app deny`",
                Vec::from_iter(user.denied_apps.iter().map(String::as_str)).join(", ")
            );
            notes.push(symbolon_import::note_at(&user.location, message));
        }
        notes
    }

    /// The normalized names of the users whom `--invite` covers.
    fn invitees(&self, records: &Records) -> BTreeSet<String> {
        if !self.invite {
            return BTreeSet::new();
        }
        let mapped = |name: String| {
            self.map_user
                .iter()
                .find(|(old, _)| normalize_name(old) == name)
                .map_or(name, |(_, new)| normalize_name(new))
        };
        records
            .users
            .iter()
            .filter(|user| !self.is_skipped(&user.name))
            .map(|user| mapped(normalize_name(&user.name)))
            .collect()
    }

    /// With `--update`, removes the existing users from the records, and returns their changes.
    async fn take_updates(
        &self,
        node: &RemoteNode,
        records: &mut Records,
        options: &ImportOptions,
    ) -> Result<Vec<BulkRequest>, Failure> {
        let Some(columns) = self.update_columns.get() else { return Ok(Vec::new()) };
        let mut planned = bulk::plan_updates(node, csv::update_rows(records, columns, options)).await?;
        for (row, _) in planned.iter_mut().zip(&records.users).filter(|(_, user)| self.is_skipped(&user.name)) {
            *row = PlannedRow::default();
        }
        csv::take_updates(records, planned, options)
            .map_err(|errors| ImportPlan::from_errors(errors).report_failure(node))
    }

    /// Completes a written import, and with `--json` prints the plan with the results.
    async fn update_and_invite(
        &self,
        node: &RemoteNode,
        mut plan: ImportPlan,
        invitees: &BTreeSet<String>,
    ) -> Result<(), Failure> {
        let mut run = BulkRun::new(node, &self.wait);
        run.apply(&plan.updates).await?;
        if self.invite {
            run.apply(&bulk::plan_invitations(node, invitees).await?).await?;
        }
        if node.json {
            plan.results = std::mem::take(&mut run.results);
            show::json(&json!(plan))?;
        }
        if self.invite || !plan.updates.is_empty() { run.finish() } else { Ok(()) }
    }

    /// The options, without the name of the source.
    fn options(&self) -> Result<ImportOptions, Failure> {
        let map = |what: &str, pairs: &[(String, String)], skipped: &[String]| {
            let mut map = BTreeMap::new();
            for (old, new) in pairs {
                let is_remapped = map.insert(old.clone(), new.clone()).is_some_and(|earlier| earlier != *new);
                if is_remapped || skipped.contains(old) {
                    return Err(Failure::Usage(format!("the {what} {old:?} is mapped twice, or mapped and skipped")));
                }
            }
            Ok(map)
        };
        Ok(ImportOptions {
            source: String::new(),
            administrators: self.administrators,
            directory: false,
            map_users: map("user", &self.map_user, &self.skip_user)?,
            map_groups: map("group", &self.map_group, &self.skip_group)?,
            map_apps: map("app", &self.map_app, &self.skip_app)?,
            skip_users: self.skip_user.iter().cloned().collect(),
            skip_groups: self.skip_group.iter().cloned().collect(),
            skip_apps: self.skip_app.iter().cloned().collect(),
        })
    }

    /// Writes the realm and the batches, and returns the last response. Only that one waits for replication: a peer
    /// that has the last write has all earlier ones.
    async fn write(
        &self,
        node: &RemoteNode,
        new_realm: Option<String>,
        batches: &[ImportRequest],
    ) -> Result<Reply, Failure> {
        let (query, mut last) = (self.wait.query()?, None);
        // The settings come first, because a caller who may import can lack the right to change them.
        if let Some(realm) = new_realm {
            let derive = async |stored: &serde_json::Value| {
                let mut realms = stored["values"]["realms"].as_array().cloned().unwrap_or_default();
                realms.retain(|other| *other != realm);
                realms.push(json!(realm));
                Ok(json!({ "values": { "realms": realms } }))
            };
            let refused = |failure: Failure| {
                Failure::Failed(format!(
                    "{}\nto import without the realm's URLs, add --no-realm-urls",
                    failure.message()
                ))
            };
            let applied =
                edit::read_modify_write(node, ("PATCH", REALMS_PATH), ReadMode::Existing, &self.wait, derive).await;
            last = Some(applied.map_err(refused)?.reply);
        }
        let bar = progress_bar("Importing", batches);
        for (index, batch) in batches.iter().enumerate() {
            // An import of directory users waits in a request of its own.
            let waits = index + 1 == batches.len() && !batch.options.directory;
            let path = format!("/api/admin/import{}", if waits { query.as_str() } else { "" });
            let interrupted = |failure: Failure| {
                let remedy = "the import is incomplete: run the same command again to finish it";
                Failure::Failed(format!("{}\n{remedy}", failure.message()))
            };
            let reply = post_batch(node, &path, batch).await.map_err(interrupted)?;
            if index + 1 < batches.len() {
                super::site_hosts::warn_of_wildcard_nodes(&reply.decode()?);
            }
            last = Some(reply);
            bar.inc(record_count(batch));
        }
        last.ok_or_else(|| Failure::Failed(import_plan::UNCHANGED_MESSAGE.into()))
    }
}

/// The report of all batches, and those of them that change something.
async fn plan_batches(
    node: &RemoteNode,
    batches: Vec<ImportRequest>,
) -> Result<(ImportReport, Vec<ImportRequest>), Failure> {
    let bar = progress_bar("Checking", &batches);
    let (mut report, mut has_changes) = (ImportReport::default(), Vec::new());
    for batch in &batches {
        let planned: ImportReport = post_batch(node, "/api/admin/import/plan", batch).await?.decode()?;
        bar.inc(record_count(batch));
        has_changes.push(planned.has_changes);
        report.add(planned);
        if report.errors.len() == ImportReport::MAX_ERRORS {
            break;
        }
    }
    report_shared_emails(&batches, &mut report);
    let pending = batches.into_iter().zip(has_changes).filter(|(_, has_changes)| *has_changes);
    Ok((report, pending.map(|(batch, _)| batch).collect()))
}

/// Sends a batch, and repeats it while the node is busy. That is safe, because no record is written twice.
async fn post_batch(node: &RemoteNode, path: &str, batch: &ImportRequest) -> Result<Reply, Failure> {
    let (body, endpoint) = (serde_json::to_vec(batch).map_err(|e| Failure::Failed(e.to_string()))?, ("POST", path));
    let body = Zeroizing::new(body);
    let send = || node.send_bytes(&node.origin, endpoint, Some(("application/json", body.to_vec())));
    let mut answer = send().await.map_err(Failure::Failed)?;
    for _ in 1..MAX_ATTEMPTS {
        if answer.status != 503 {
            break;
        }
        tokio::time::sleep(RETRY_DELAY).await;
        answer = send().await.map_err(Failure::Failed)?;
    }
    match (answer.status, ErrorBody::deserialize(&answer.body)) {
        (400..=499, Ok(error)) => Err(Failure::Failed(error.message)),
        _ => Ok(Reply::new(
            &node.origin,
            endpoint,
            answer.require_success(&node.origin).map_err(Failure::Failed)?.body,
        )),
    }
}

fn record_count(ImportRequest { records, .. }: &ImportRequest) -> u64 {
    (records.scopes.len() + records.groups.len() + records.users.len() + records.apps.len()) as u64
}

/// A progress bar on standard error, which is hidden unless that is a terminal.
fn progress_bar(action: &'static str, batches: &[ImportRequest]) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {human_pos}/{human_len} records, {eta} left");
    let bar = ProgressBar::new(batches.iter().map(record_count).sum()).with_message(action);
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar())).with_finish(ProgressFinish::AndClear)
}

fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// The name of an input in plans and errors.
fn input_name(path: &Path) -> String {
    if is_stdin(path) { "standard input".to_owned() } else { show::printable(&path.display().to_string()) }
}

fn open_input(path: &Path) -> io::Result<Box<dyn Read>> {
    // Opening /dev/stdin instead would fail for a socket, and for a pipe that belongs to another user.
    if is_stdin(path) { Ok(Box::new(io::stdin())) } else { Ok(Box::new(std::fs::File::open(path)?)) }
}

/// Reads the files, and the regular files in the directories. Their total size is checked first.
fn read_files(arguments: &[PathBuf]) -> Result<Vec<InputFile>, Failure> {
    let unreadable = |path: &Path, error: io::Error| Failure::Failed(format!("{}: {error}", input_name(path)));
    let mut paths = Vec::new();
    for argument in arguments {
        if is_stdin(argument) || !argument.is_dir() {
            paths.push(argument.clone());
            continue;
        }
        let entries =
            std::fs::read_dir(argument).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut files: Vec<PathBuf> = entries.map_err(|error| unreadable(argument, error))?;
        files.retain(|path| path.is_file());
        if files.is_empty() {
            return Err(Failure::Failed(format!("{}: the directory contains no files", argument.display())));
        }
        files.sort();
        paths.extend(files);
    }
    let too_large = |path: &Path| {
        let limit = MAX_BYTES >> 20;
        Failure::Failed(format!(
            "{}: the files exceed the limit of {limit} MiB: import them in parts",
            input_name(path)
        ))
    };
    let (mut room, mut sizes) = (MAX_BYTES as u64, Vec::new());
    for path in &paths {
        let size =
            if is_stdin(path) { 0 } else { std::fs::metadata(path).map_err(|error| unreadable(path, error))?.len() };
        room = room.checked_sub(size).ok_or_else(|| too_large(path))?;
        sizes.push(size);
    }
    let mut files = Vec::new();
    for (path, size) in paths.iter().zip(sizes) {
        // A pipe has no size, so reading is limited as well.
        let (mut bytes, limit) = (Zeroizing::new(Vec::with_capacity(size as usize + 1)), size + room);
        let read = open_input(path).and_then(|file| file.take(limit + 1).read_to_end(&mut bytes));
        room = limit
            .checked_sub(read.map_err(|error| unreadable(path, error))? as u64)
            .ok_or_else(|| too_large(path))?;
        files.push(InputFile { name: input_name(path), bytes });
    }
    Ok(files)
}

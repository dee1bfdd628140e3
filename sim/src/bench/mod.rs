//! Benchmarks a node against minimal baseline handlers on the same machine, and a cluster against its performance
//! goals. A missed goal is shown in the table but does not change the exit code, because a busy machine misses goals
//! too.

mod audit;
mod criterion;
mod figure;
mod flow;
mod forward_auth;
mod grants;
mod import;
mod load;
mod machine;
mod modes;
mod pages;
mod population;
mod provisioning;
mod replication;
mod search;
mod tokens;
mod users;

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use symbolon_engine::cli::UsageError;
use tokio::task::JoinSet;

use crate::modes::live::Cluster;
use crate::plan::action::Authorize;
use crate::report::{out, print_note};
use figure::Figure;
use symbolon_engine::cli::CommandStatus;

/// The options of the bench.
#[derive(Args)]
pub struct BenchOptions {
    /// Runs each benchmark briefly, as a smoke test. The results are not representative.
    #[arg(long)]
    quick: bool,
    /// Also measures 1,000,000 users, 640,000 grants and the provisioning of 100,000 users, which takes much longer.
    #[arg(long, conflicts_with = "quick")]
    large: bool,
    /// Measures only these parts.
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<BenchSuite>,
    /// The number of users for `provisioning`, and for `pages`, `search` and `audit`, which also create one app per
    /// 100 users.
    #[arg(long)]
    people: Option<u64>,
    /// Writes the figures to this file, as JSON.
    #[arg(long, default_value = "target/bench/summary.json")]
    out: PathBuf,
    /// Prints the figures and their targets as a Markdown table.
    #[arg(long)]
    markdown: bool,
    /// Reads Criterion's benchmark results from this directory.
    #[arg(long, default_value = "target/criterion")]
    criterion: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum BenchSuite {
    /// Token issuance and introspection on one node, compared with bare handlers.
    Tokens,
    /// Authorization code flows and token refreshes for signed-in users, over TLS, compared with bare handlers.
    Flow,
    /// Forward auth checks on one node, compared with a bare handler that decrypts one cookie.
    ForwardAuth,
    /// The shared forward auth endpoint with 100 and 1,000 apps, compared with one app's endpoint on the same node.
    SharedCheck,
    /// Time until a change is on every node, and the size of its frames.
    Spread,
    /// Traffic and memory usage of an idle, converged cluster.
    Idle,
    /// Memory, joining, queries, sign-in bursts and refresh delays with 10,000 and 100,000 users.
    Users,
    /// Time and peak memory of `symbolon import` with 10,000 and 100,000 users.
    Import,
    /// Outbound SCIM with 1,000 and 10,000 users: the first synchronization, later changes, and a dead app.
    Provisioning,
    /// Response times of console pages with 100,000 users and 1,000 apps, while users are continuously updated.
    Pages,
    /// Response times of the console's search and pickers with 100,000 users and 5,000 groups, after each change.
    Search,
    /// Response times of audit searches and reports, and memory usage, with 100,000 users and 1,000,000 audit entries.
    Audit,
    /// Resource usage of a node with 64,000 active grants that have single-use refresh tokens.
    Grants,
    /// Seeds per CPU-second in core and turmoil mode.
    Worlds,
    /// Seeds per CPU-second in turmoil mode only.
    Turmoil,
    /// Results of an earlier Criterion benchmark run.
    Criterion,
}

/// The durations and data sizes of the benchmarks.
struct BenchConfig {
    slice: Duration,
    /// The number of load slices for each kind of request and each server.
    slices: usize,
    /// The number of changes whose spread to the other nodes is timed.
    change_count: usize,
    /// How long the idle cluster is measured.
    idle: Duration,
    /// Numbers of users, growing.
    users: &'static [u64],
    /// The numbers of users in the two imports that are compared.
    imports: [u64; 2],
    /// Numbers of users that are sent to a SCIM app, growing.
    provisioned_users: &'static [u64],
    /// Numbers of open grants, growing.
    grants: &'static [usize],
    /// The number of users on the node whose pages are measured.
    page_users: u64,
    /// How often a browser asks for each page.
    visits: usize,
    /// The number of entries that are added to the audit log.
    audit_entries: u64,
}

const FULL: BenchConfig = BenchConfig {
    slice: Duration::from_secs(1),
    slices: 4,
    change_count: 200,
    idle: Duration::from_secs(64),
    users: &[10_000, 100_000],
    imports: [10_000, 100_000],
    provisioned_users: &[1_000, 10_000],
    grants: &[64_000],
    page_users: 100_000,
    visits: 200,
    audit_entries: 1_000_000,
};
const LARGE: BenchConfig = BenchConfig {
    users: &[10_000, 100_000, 1_000_000],
    grants: &[64_000, 640_000],
    provisioned_users: &[1_000, 10_000, 100_000],
    ..FULL
};
const QUICK: BenchConfig = BenchConfig {
    slice: Duration::from_millis(500),
    slices: 2,
    change_count: 20,
    idle: Duration::from_secs(6),
    users: &[100, 1_000],
    imports: [100, 1_000],
    provisioned_users: &[100, 1_000],
    grants: &[128, 1_280],
    page_users: 2_000,
    visits: 20,
    audit_entries: 10_000,
};

pub fn bench(arguments: &BenchOptions) -> Result<CommandStatus> {
    if symbolon_core::IS_DEV_BUILD && !arguments.quick {
        let problem = "benchmarks require a release build; first run: cargo build --release --bins";
        bail!(UsageError(problem.into()));
    }
    let full = if arguments.large { LARGE } else { FULL };
    let config = if arguments.quick { QUICK } else { full };
    let config = BenchConfig { page_users: arguments.people.unwrap_or(config.page_users), ..config };
    let is_selected = |part| arguments.only.is_empty() || arguments.only.contains(&part);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut figures: Vec<Figure> = Vec::new();
    if is_selected(BenchSuite::Tokens) {
        print_note("comparing token issuance and introspection with bare handlers …");
        figures.extend(runtime.block_on(tokens::measure(&config))?);
    }
    if is_selected(BenchSuite::Flow) {
        print_note("comparing authorization code flows with bare handlers …");
        figures.extend(runtime.block_on(flow::measure(&config))?);
    }
    if is_selected(BenchSuite::ForwardAuth) {
        print_note("comparing forward auth checks with a bare handler …");
        figures.extend(runtime.block_on(forward_auth::measure(&config))?);
    }
    if is_selected(BenchSuite::SharedCheck) {
        figures.extend(runtime.block_on(forward_auth::measure_shared(&config))?);
    }
    if is_selected(BenchSuite::Spread) || is_selected(BenchSuite::Idle) {
        let done = runtime.block_on(measure_cluster(
            &config,
            is_selected(BenchSuite::Spread),
            is_selected(BenchSuite::Idle),
        ))?;
        figures.extend(done);
    }
    if is_selected(BenchSuite::Users) {
        figures.extend(runtime.block_on(users::measure(&config))?);
    }
    if is_selected(BenchSuite::Import) {
        figures.extend(runtime.block_on(import::measure(&config))?);
    }
    if is_selected(BenchSuite::Provisioning) {
        figures.extend(runtime.block_on(provisioning::measure(&config, arguments.people))?);
    }
    if is_selected(BenchSuite::Pages) {
        figures.extend(runtime.block_on(pages::measure(&config))?);
    }
    if is_selected(BenchSuite::Search) {
        figures.extend(runtime.block_on(search::measure(&config))?);
    }
    if is_selected(BenchSuite::Audit) {
        figures.extend(runtime.block_on(audit::measure(&config))?);
    }
    if is_selected(BenchSuite::Grants) {
        figures.extend(runtime.block_on(grants::measure(&config))?);
    }
    if is_selected(BenchSuite::Worlds) {
        print_note("running seeds in core mode …");
        figures.extend(modes::measure_core(3 * config.slice)?);
    }
    if is_selected(BenchSuite::Worlds) || is_selected(BenchSuite::Turmoil) {
        print_note("running seeds in turmoil mode …");
        figures.extend(modes::measure_turmoil(6 * config.slice)?);
    }
    if is_selected(BenchSuite::Criterion) {
        figures.extend(criterion::collect(&arguments.criterion)?);
    }
    report_figures(&figures, arguments)?;
    Ok(CommandStatus::Well)
}

/// Writes the figures to a JSON file, and prints them as a table.
fn report_figures(figures: &[Figure], options: &BenchOptions) -> Result<()> {
    let file = &options.out;
    if let Some(dir) = file.parent() {
        std::fs::create_dir_all(dir)?;
    }
    std::fs::write(file, serde_json::to_string_pretty(figures)?)?;
    writeln!(out(), "{}", machine::headline()?)?;
    if options.markdown {
        write!(out(), "\n{}", figure::markdown_table(figures))?;
    } else {
        figure::print(figures)?;
    }
    Ok(writeln!(out(), "\n{}", file.display())?)
}

/// Runs a task for each item, at most `limit` at a time, and collects the results in order of completion.
async fn run_concurrently<I, F, T>(
    limit: usize,
    items: impl IntoIterator<Item = I>,
    act: impl Fn(I) -> F,
) -> Result<Vec<T>>
where
    F: Future<Output = Result<T>> + Send + 'static,
    T: Send + 'static,
{
    let (mut tasks, mut all) = (JoinSet::new(), Vec::new());
    for one in items {
        if tasks.len() == limit
            && let Some(done) = tasks.join_next().await
        {
            all.push(done??);
        }
        tasks.spawn(act(one));
    }
    while let Some(done) = tasks.join_next().await {
        all.push(done??);
    }
    Ok(all)
}

/// An authorization request to which the user consents.
fn consenting_request() -> Authorize {
    let name = String::new;
    Authorize { code: name(), client: name(), session: name(), allows: true, offline: false }
}

/// Measures the spread of changes and the idle cluster, both on the same three nodes.
async fn measure_cluster(config: &BenchConfig, spread: bool, idle: bool) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::create_files(&crate::modes::live::ClusterLayout::with_nodes(3)).await?;
    cluster.start().await?;
    let admins = cluster.bootstrap().await?;
    replication::await_convergence(&cluster, &admins, replication::REPLICATION_TIMEOUT).await?;
    let mut figures = Vec::new();
    if idle {
        print_note(&format!("measuring an idle cluster for {} s …", config.idle.as_secs()));
        figures.extend(replication::measure_idle(&cluster, &admins, config.idle).await?);
    }
    if spread {
        print_note(&format!("measuring the replication of {} changes …", config.change_count));
        figures.extend(replication::measure_changes(&cluster, &admins, config.change_count).await?);
    }
    cluster.stop_all().await?;
    Ok(figures)
}

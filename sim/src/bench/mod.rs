//! Benchmarks: a node against bare handlers on the same machine in the same run, and a cluster against its goals. A
//! missed goal is shown in the table but does not change the exit code, because a busy machine misses goals too.

mod audit;
mod bare;
mod bare_flow;
mod criterion;
mod figure;
mod flow;
mod forward_auth;
mod grants;
mod import;
mod load;
mod machine;
mod pages;
mod spread;
mod tokens;
mod users;
mod worlds;

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use symbolon_engine::cli::Misasked;
use tokio::task::JoinSet;

use crate::plan::verb::Authorize;
use crate::report::{out, remark};
use crate::worlds::live::Cluster;
pub use bare::{Bare, bare};
use figure::Figure;
use symbolon_engine::cli::Ended;

/// The options of the bench.
#[derive(Args)]
pub struct Bench {
    /// Runs each benchmark briefly, as a smoke test. The results are not representative.
    #[arg(long)]
    quick: bool,
    /// Measures only these parts.
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Part>,
    /// The number of users for the `pages` and `audit` benchmarks, which also create one app per 100 users.
    #[arg(long)]
    people: Option<u64>,
    /// Writes the figures to this file, as JSON.
    #[arg(long, default_value = "target/bench/summary.json")]
    out: PathBuf,
    /// Reads Criterion's benchmark results from this directory.
    #[arg(long, default_value = "target/criterion")]
    criterion: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Token issuance and introspection on one node, compared with bare handlers.
    Tokens,
    /// Authorization code flows and token refreshes for signed-in users, over TLS, compared with bare handlers.
    Flow,
    /// Forward auth checks on one node, compared with a bare handler that decrypts one cookie.
    ForwardAuth,
    /// Time until a change is on every node, and the size of its frames.
    Spread,
    /// Traffic and memory usage of an idle, converged cluster.
    Idle,
    /// Resource usage of a node with 10,000, 100,000 and 1,000,000 users.
    Users,
    /// Time and peak memory of `symbolon import` with 10,000 and 100,000 users.
    Import,
    /// Response times of console pages with 100,000 users and 1,000 apps, while users are continuously updated.
    Pages,
    /// Response times of audit searches and reports, and memory usage, with 100,000 users and 1,000,000 audit entries.
    Audit,
    /// Resource usage of a node with 64,000 and 640,000 active grants that have single-use refresh tokens.
    Grants,
    /// Seeds per CPU-second in core and turmoil mode.
    Worlds,
    /// Seeds per CPU-second in turmoil mode only.
    Whole,
    /// Results of an earlier Criterion benchmark run.
    Criterion,
}

/// The length of the measurements.
struct Pace {
    slice: Duration,
    /// The number of load slices for each kind of request and each server.
    slices: usize,
    /// The number of changes whose spread to the other nodes is timed.
    changes: usize,
    /// How long the idle cluster is measured.
    idle: Duration,
    /// Numbers of users, growing.
    users: &'static [u64],
    /// The numbers of users in the two imports that are compared.
    imports: [u64; 2],
    /// Numbers of open grants, growing.
    grants: &'static [usize],
    /// The number of people on the node whose pages are measured.
    people: u64,
    /// How often a browser asks for each page.
    visits: usize,
    /// The number of entries that are added to the audit log.
    audit_entries: u64,
}

const FULL: Pace = Pace {
    slice: Duration::from_secs(2),
    slices: 6,
    changes: 200,
    idle: Duration::from_secs(64),
    users: &[10_000, 100_000, 1_000_000],
    imports: [10_000, 100_000],
    grants: &[64_000, 640_000],
    people: 100_000,
    visits: 300,
    audit_entries: 1_000_000,
};
const QUICK: Pace = Pace {
    slice: Duration::from_millis(500),
    slices: 2,
    changes: 20,
    idle: Duration::from_secs(6),
    users: &[100, 1_000],
    imports: [100, 1_000],
    grants: &[128, 1_280],
    people: 2_000,
    visits: 20,
    audit_entries: 10_000,
};

pub fn bench(arguments: &Bench) -> Result<Ended> {
    if cfg!(debug_assertions) && !arguments.quick {
        let problem = "benchmarks require a release build; first run: cargo build --release --bins";
        bail!(Misasked(problem.into()));
    }
    let pace = if arguments.quick { QUICK } else { FULL };
    let pace = Pace { people: arguments.people.unwrap_or(pace.people), ..pace };
    let wanted = |part| arguments.only.is_empty() || arguments.only.contains(&part);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let mut figures: Vec<Figure> = Vec::new();
    if wanted(Part::Tokens) {
        remark("comparing token issuance and introspection with bare handlers …");
        figures.extend(runtime.block_on(tokens::measure(&pace))?);
    }
    if wanted(Part::Flow) {
        remark("comparing authorization code flows with bare handlers …");
        figures.extend(runtime.block_on(flow::measure(&pace))?);
    }
    if wanted(Part::ForwardAuth) {
        remark("comparing forward auth checks with a bare handler …");
        figures.extend(runtime.block_on(forward_auth::measure(&pace))?);
    }
    if wanted(Part::Spread) || wanted(Part::Idle) {
        let done = runtime.block_on(cluster(&pace, wanted(Part::Spread), wanted(Part::Idle)))?;
        figures.extend(done);
    }
    if wanted(Part::Users) {
        figures.extend(runtime.block_on(users::measure(&pace))?);
    }
    if wanted(Part::Import) {
        figures.extend(runtime.block_on(import::measure(&pace))?);
    }
    if wanted(Part::Pages) {
        figures.extend(runtime.block_on(pages::measure(&pace))?);
    }
    if wanted(Part::Audit) {
        figures.extend(runtime.block_on(audit::measure(&pace))?);
    }
    if wanted(Part::Grants) {
        figures.extend(runtime.block_on(grants::measure(&pace))?);
    }
    if wanted(Part::Worlds) {
        remark("running seeds in core mode …");
        figures.extend(worlds::quick_world(3 * pace.slice)?);
    }
    if wanted(Part::Worlds) || wanted(Part::Whole) {
        remark("running seeds in turmoil mode …");
        figures.extend(worlds::whole_world(6 * pace.slice)?);
    }
    if wanted(Part::Criterion) {
        figures.extend(criterion::collect(&arguments.criterion)?);
    }
    if let Some(dir) = arguments.out.parent() {
        std::fs::create_dir_all(dir)?;
    }
    std::fs::write(&arguments.out, serde_json::to_string_pretty(&figures)?)?;
    writeln!(out(), "{}", machine::headline()?)?;
    figure::print(&figures)?;
    writeln!(out(), "\n{}", arguments.out.display())?;
    Ok(Ended::Well)
}

/// Runs a task for each item, at most `most` at a time, and collects the results as they arrive.
async fn together<I, F, T>(most: usize, of: impl IntoIterator<Item = I>, act: impl Fn(I) -> F) -> Result<Vec<T>>
where
    F: Future<Output = Result<T>> + Send + 'static,
    T: Send + 'static,
{
    let (mut acts, mut all) = (JoinSet::new(), Vec::new());
    for one in of {
        if acts.len() == most
            && let Some(done) = acts.join_next().await
        {
            all.push(done??);
        }
        acts.spawn(act(one));
    }
    while let Some(done) = acts.join_next().await {
        all.push(done??);
    }
    Ok(all)
}

/// An authorization request to which the person consents.
fn allowed() -> Authorize {
    let name = String::new;
    Authorize { code: name(), client: name(), session: name(), allows: true, offline: false }
}

/// Measures the spread of changes and the idle cluster, both on the same three nodes.
async fn cluster(pace: &Pace, spread: bool, idle: bool) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::lay_out(&crate::worlds::live::Layout::of(3)).await?;
    cluster.start().await?;
    let admins = cluster.join().await?;
    spread::settled(&cluster, &admins, spread::VISIBLE_WITHIN).await?;
    let mut figures = Vec::new();
    if idle {
        remark(&format!("measuring an idle cluster for {} s …", pace.idle.as_secs()));
        figures.extend(spread::idle(&cluster, &admins, pace.idle).await?);
    }
    if spread {
        remark(&format!("measuring the replication of {} changes …", pace.changes));
        figures.extend(spread::changes(&cluster, &admins, pace.changes).await?);
    }
    cluster.end().await?;
    Ok(figures)
}

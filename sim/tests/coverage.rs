//! Tests that a fixed set of simulation plans reaches every rare situation, because an invariant about a situation
//! that never occurs proves nothing. Fixed seeds must also exercise every route, collection and credential kind.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use symbolon_engine::World as _;
use symbolon_sim::coverage::{Coverage, Situation};
use symbolon_sim::generators::{generate, generate_integrations, generate_mixed};
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::plan::{Plan, StepAction};
use symbolon_sim::report::CoverageReport;
use symbolon_sim::simulation::SimulationMode;
use symbolon_sim::workload::Sequence;

use crate::common::sample::sample_or_full;

/// The gate runs the core seeds below this. In turmoil mode it runs each operation that seeds can generate on a healthy
/// cluster, so that a change of the generator does not change which routes it reaches.
const GATE_CORE_SEEDS: u64 = 100;
/// Every run ends with three idle heartbeats, which by default would cost more than the operation.
const HEALTHY_PLAN: &str = r#"story = "One operation runs on a healthy cluster."
nodes = 2
start = "acquainted"
gossip.heartbeat = "2s"
cluster-key = true"#;
const SETUP: &str = r#"{ at = "500ms", on = "n1", do = { perform = "populate" } },
{ at = "900ms", on = "n1", do = { perform = "service-token", app = "wiki" } },
{ at = "900ms", on = "n1", do = { perform = "invite-node" } },"#;

/// What the gate's seeds need not exercise, and why. Routes are written as `route PATH METHOD`. A final `*` matches any
/// suffix.
const COVERAGE_EXEMPTIONS: &[(&str, &str)] = &[
    ("route /api/gossip/pod POST", "Kubernetes is not simulated"),
    ("route /ca.pem GET", "simulated nodes have no TLS"),
    ("route /api/admin/members/ca-key POST", "simulated nodes have no TLS"),
    ("route /ui/setup*", "simulated nodes start with a configuration"),
    ("route /api/admin/members/found POST", "simulated clusters get their key before they start"),
    ("route /api/admin/settings/adopt POST", "not covered: moving a section from the file to the cluster"),
    ("route /ui/settings/directory POST", "the nodes' own configuration sets the directory"),
    ("route /ui/settings/directory/remove POST", "the nodes' own configuration sets the directory"),
    ("route /api/admin/nodes/seed POST", "peers are pinned through the driver"),
    ("route /api/gossip/register-kem POST", "nodes have no Kerberos credentials for each other"),
    ("route /api/admin/database/*", "no step sends recovery requests over HTTP"),
    ("route /api/gossip/join POST", "membership steps reach it, and the gate's clusters are fixed"),
    ("route /api/admin/members/leave POST", "membership steps reach it, and the gate's clusters are fixed"),
    ("route /api/admin/members/statements POST", "membership steps reach it, and the gate's clusters are fixed"),
    ("route /api/admin/members/key PUT", "membership steps reach it, and the gate's clusters are fixed"),
    ("route /ui/people/{name}/merge *", "merges use the API"),
    ("route /ui/people/{name}/separate *", "merges use the API"),
    ("route /ui/nodes/{id}/expel GET", "membership changes use the API"),
    ("route /ui/nodes/invit*", "membership changes use the API"),
    ("route /api/admin/keys/cluster PUT", "the same as /api/admin/keys/wrapping"),
    ("route /ui/advanced/keys/*", "not covered: replacing and withdrawing keys in the console"),
    ("route /ui/conflicts POST", "the gate's clusters are not partitioned"),
    ("route /ui/overview/reviewed POST", "the gate's clusters are not restored"),
    ("route /ui/settings/policies POST", "policy changes use the API"),
    ("route /ui/sign-in/expired GET", "its status is always 400"),
    ("route /realms/{realm}/protocol/openid-connect/3p-cookies/*", "not covered: the frames of keycloak-js"),
    ("route /realms/{realm}/protocol/openid-connect/login-status-*", "not covered: the frames of keycloak-js"),
    ("route /.symbolon/logout POST", "not covered: confirming a sign-out that another site began"),
    ("route /ui/upstream/{name}/tie POST", "not covered: linking a provider on the account page"),
    ("route /ui/account/upstreams/remove POST", "not covered: unlinking a provider on the account page"),
    ("route /api/admin/saml-certificates/{id}/compromised PUT", "not covered: compromised SAML certificates"),
    ("collection converted_cutoffs", "simulated nodes have no database of an earlier release"),
    ("collection saml_certificate_statuses", "not covered: compromised SAML certificates"),
    ("route /api/admin/role-groups PUT", "not covered: changing the role groups"),
    ("collection role_groups", "not covered: changing the role groups"),
    ("collection file_policy_starts", "simulated nodes have no policy in their own configuration"),
    ("collection pending_reviews", "only an acceptance writes it, which few seeds reach"),
];

/// Seeds to run: few, but enough for the situations that random plans often reach.
const SEEDS: u64 = 60;

/// Situations that so few seeds may miss, each with a plan that reaches it: a scenario, or a plan of this file.
const TARGETED_PLANS: &[(Situation, &str)] = &[
    (Situation::Alarm, "equivocation"),
    (Situation::Renewed, "cloned-node"),
    (Situation::FormerIncarnationRefused, "cloned-node"),
    (Situation::DeltaPutOff, "hostile-member"),
    (Situation::ClockOutvoted, "clock-an-hour-fast"),
    (Situation::JoinedLate, "late-joiner"),
    (Situation::LinkUsedApart, "invited-on-both-sides"),
    (Situation::NeverBack, "member-gone"),
    (Situation::PurgedAhead, "purged-ahead"),
    (Situation::BehindPurgeMark, "behind-the-mark"),
];

/// A clock that is ahead, but within the allowed drift, moves the purge mark of its node before the other nodes move
/// theirs.
const EARLY_PURGE_PLAN: &str = r#"
story = "A clock is two seconds ahead while an epoch ends."
nodes = 3
until = "8s"
[gossip]
max-clock-drift = "10s"
[[step]]
at = "2s"
on = "n1"
do = { step-clock = "+2s", for = "4s" }
"#;

/// A clock steps back behind the purge mark that its node has moved.
const CLOCK_STEP_BACK_PLAN: &str = r#"
story = "A clock steps an hour back once an epoch has ended."
nodes = 3
until = "10s"
[gossip]
interval = "250ms"
max-clock-drift = "10s"
[[step]]
at = "7s"
on = "n1"
do = { step-clock = "-1h", for = "1s" }
"#;

fn plan(name: &str) -> Plan {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios").join(format!("{name}.toml"));
    let text = match name {
        "purged-ahead" => EARLY_PURGE_PLAN.to_owned(),
        "behind-the-mark" => CLOCK_STEP_BACK_PLAN.to_owned(),
        _ => std::fs::read_to_string(&file).expect("the scenario can be read"),
    };
    Plan::parse(name, &text).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs a plan, which must pass, and returns its coverage.
fn coverage(name: &str, plan: &Plan, world: SimulationMode) -> Coverage {
    let verdict = if world == SimulationMode::Core { core_mode::run(plan) } else { turmoil_mode::run(plan).verdict };
    assert_eq!(verdict.failure, None, "{name}");
    verdict.coverage
}

#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn random_seeds_reach_all_situations_without_a_plan_of_their_own() {
    let all: Vec<Coverage> =
        (0..SEEDS).map(|seed| coverage(&format!("seed {seed}"), &generate(seed), SimulationMode::Core)).collect();
    let hits = |mark: Situation| all.iter().filter(|coverage| coverage.hit_count(mark) > 0).count();
    let is_directed = |mark: &Situation| {
        TARGETED_PLANS.iter().chain(&crate::variations::THRESHOLD_SITUATIONS).any(|(other, _)| other == mark)
    };
    let never = Situation::ALL.iter().filter(|mark| hits(**mark) == 0 && !is_directed(mark));
    let never: Vec<_> = never.map(|mark| mark.name()).collect();
    assert!(never.is_empty(), "no seed below {SEEDS} reaches these situations any more: {never:?}");
}

#[test]
fn plans_reach_the_situations_that_seeds_rarely_reach() {
    let mut missed = Vec::new();
    for world in [SimulationMode::Core, SimulationMode::Turmoil].into_iter().take(sample_or_full(1, 2)) {
        let unreached =
            TARGETED_PLANS.iter().filter(|(point, name)| coverage(name, &plan(name), world).hit_count(*point) == 0);
        missed.extend(
            unreached.map(|(point, name)| format!("{name} misses {} in {} mode", point.name(), world.name())),
        );
    }
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

fn is_procedure(name: &str) -> bool {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("src/workload/operations/procedures/{name}.txt")).exists()
}

/// The steps of a plan for each operation that seeds generate.
fn operations() -> Vec<(String, String)> {
    let mut all = BTreeMap::<String, BTreeSet<_>>::new();
    let mixed = (0..1000).map(|seed| (generate_mixed(seed, true), true));
    // The other operations of these plans depend on each other, and their procedures request the same routes.
    let integrations = (0..100).map(|seed| (generate_integrations(seed), false));
    for (plan, is_mixed) in mixed.chain(integrations) {
        for step in plan.steps() {
            let StepAction::Perform(it) = &step.verb else { continue };
            if !is_mixed && !is_procedure(&it.name) {
                continue;
            }
            let arguments = format!("by = {:?}, user = {:?}, app = {:?}", it.by, it.user, it.app);
            let is_usual = ["", "root"].contains(&it.by.as_str()) && !["desk", "jana"].contains(&it.user.as_str());
            all.entry(it.name.clone()).or_default().extend(is_usual.then_some(arguments));
        }
    }
    let steps = |(name, arguments): (String, BTreeSet<String>)| {
        let mut steps = SETUP.to_owned();
        let spread = arguments.iter().cycle().step_by(arguments.len().div_ceil(8).max(1));
        for (variant, arguments) in spread.take(if is_procedure(&name) { 1 } else { 8 }).enumerate() {
            let action = format!("perform = {name:?}, variant = {variant}, {arguments}");
            steps += &format!("{{ at = '{}ms', on = 'n1', do = {{ {action} }} }},", 1000 + 100 * variant);
        }
        (name, steps)
    };
    all.into_iter().map(steps).collect()
}

/// The steps of a plan for each sequence that seeds generate only in turmoil mode. One with more variants has a
/// higher weight.
fn sequences() -> impl Iterator<Item = (String, String)> {
    Sequence::all().filter(|sequence| sequence.needs_http && sequence.weight > 0).map(|sequence| {
        let name = format!("{:?}", sequence.name);
        let step = |variant| format!("{{ on = 'n1', do = {{ operation = {name}, variant = {variant} }} }},");
        (name.clone(), (0..sequence.weight).map(step).collect())
    })
}

/// Runs steps on a healthy cluster, and adds their coverage to the report. Returns what went wrong, if anything.
fn run_on_healthy_cluster(name: &str, steps: &str, report: &mut CoverageReport) -> Option<String> {
    let text = format!("{HEALTHY_PLAN}\nstep = [{steps}]");
    let plan = Plan { forgiving: true, ..Plan::parse(name, &text).unwrap_or_else(|error| panic!("{error}")) };
    let verdict = turmoil_mode::run(&plan).verdict;
    report.add(&verdict);

    if let Some(failure) = &verdict.failure {
        return Some(format!("{name} fails: {}\n{text}", failure.what));
    }

    let is_incomplete = is_procedure(name) && !report.outcomes.contains_key(&format!("{name} succeeded"));
    let results = Vec::from_iter(verdict.acts.iter().map(|act| &act.saw));
    is_incomplete.then(|| format!("{name} does not complete: {results:?}"))
}

/// What no run has exercised, in the format of [`COVERAGE_EXEMPTIONS`].
fn unreached(report: &CoverageReport) -> BTreeSet<String> {
    let groups =
        [("route", &report.routes), ("collection", &report.collections), ("credential", &report.credentials)];

    let mut unreached = BTreeSet::new();
    for (group, counts) in groups {
        for (name, _) in counts.iter().filter(|(_, count)| **count == 0) {
            unreached.insert(match name.split_once(' ') {
                Some((method, path)) => format!("{group} {path} {method}"),
                None => format!("{group} {name}"),
            });
        }
    }
    unreached
}

fn is_exempt(name: &str) -> bool {
    COVERAGE_EXEMPTIONS
        .iter()
        .any(|(pattern, _)| pattern.strip_suffix('*').map_or(name == *pattern, |prefix| name.starts_with(prefix)))
}

/// This takes minutes, so it continues after a problem, and reports all of them.
#[test]
#[ignore = "slow; SLOW=1 runs it"]
fn fixed_seeds_exercise_every_route_collection_and_credential_kind() {
    let mut report = CoverageReport::new(true);
    let mut problems = Vec::new();

    for seed in 0..GATE_CORE_SEEDS {
        report.add(&core_mode::run(&SimulationMode::Core.with_mutant(None).draw(seed)));
    }
    problems.extend(report.failed_seeds.iter().map(|seed| format!("core seed {seed} fails")));
    if report.verdicts["either"] * 3 > report.verdicts.values().sum() {
        problems.push(format!("too few definite verdicts: {:?}", report.verdicts));
    }

    for (name, steps) in operations().into_iter().chain(sequences()) {
        problems.extend(run_on_healthy_cluster(&name, &steps, &mut report));
    }

    for name in unreached(&report).iter().filter(|name| !is_exempt(name)) {
        problems.push(format!("{name} is not exercised; add an operation, or list it in COVERAGE_EXEMPTIONS"));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn a_report_counts_only_successful_requests_and_faults_in_force() {
    let text = r#"story = "A sign-in fails during a cut, and a client is created after the cut."
        nodes = 2
        step = [
            { at = "2s", on = "n1", do = { cut = "n2", for = "1s" } },
            { on = "n1", refused = true, do = { login = "alice", password = "wrong" } },
            { at = "8s", on = "n1", do = { create-client = "shop" } },
            { do = { wait = "1s" } },
            { on = "n1", do = { delete-client = "shop" } },
            { on = "n1", refused = true, do = { rotate-secret = "shop" } },
        ]"#;
    let mut report = CoverageReport::new(true);
    report.add(&turmoil_mode::run(&Plan::parse("report", text).unwrap()).verdict);
    assert_eq!(report.routes["DELETE /api/admin/clients/{id}"], 1);
    assert!(report.to_string().contains("only refused  POST /api/admin/clients/{id}/secret"), "{report}");
    assert_eq!((report.collections["clients"], report.collections["passkeys"]), (1, 0));
    assert_eq!((report.pairs["login"]["cut"], report.pairs["create-client"].len()), (1, 0));
}

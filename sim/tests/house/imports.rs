//! Checks the imports between modules: the layers of each crate, and the crates that may be used in one place only.
//!
//! The tables below define which imports are allowed.

use std::collections::BTreeSet;

use crate::source::{self, Source};
use crate::{Finding, lines, uphold};

/// Each module of the core with all modules that it may import. A module may import only modules that are further
/// down. `compact` and `hex` extend the standard library, so every module may import them.
const CORE: &[(&str, &[&str])] = &[
    ("testkit", &["replica", "admin", "request", "wire", "state", "config"]),
    (
        "replica",
        &[
            "admin",
            "provisioning",
            "delivery",
            "oauth",
            "login",
            "request",
            "admission",
            "gossip",
            "envelope",
            "keys",
            "wire",
            "state",
            "crdt",
            "config",
            "crypto",
            "fault",
            "time",
            "uri",
            "mutants",
        ],
    ),
    ("query", &["admission", "envelope", "wire", "state", "crdt", "config", "crypto", "fault", "time"]),
    (
        "admin",
        &[
            "provisioning",
            "apps",
            "oauth",
            "login",
            "request",
            "wire",
            "state",
            "crdt",
            "config",
            "crypto",
            "fault",
            "time",
            "uri",
            "mutants",
        ],
    ),
    ("provisioning", &["apps", "delivery", "request", "state", "crdt", "fault", "time", "uri", "text", "mutants"]),
    (
        "apps",
        &[
            "oauth", "login", "request", "keys", "state", "crdt", "codec", "config", "crypto", "fault", "time", "dn",
            "uri", "mutants",
        ],
    ),
    (
        "oauth",
        &[
            "delivery", "login", "request", "keys", "state", "codec", "config", "crypto", "fault", "time", "uri",
            "mutants",
        ],
    ),
    ("login", &["request", "state", "codec", "config", "crypto", "fault", "time", "uri", "mutants"]),
    ("delivery", &["request", "wire", "state", "crdt", "config", "crypto", "fault", "time", "mutants"]),
    ("characters", &["state"]),
    ("request", &["wire", "state", "crdt", "crypto", "fault", "time", "mutants"]),
    ("admission", &["wire", "state", "crdt", "config", "crypto", "fault", "time", "mutants"]),
    ("gossip", &["wire", "state", "crdt", "config", "crypto", "fault", "time", "mutants"]),
    ("envelope", &["wire", "config", "crypto", "fault", "time", "mutants"]),
    ("link", &["crdt", "mutants"]),
    ("keys", &["state", "config", "crypto", "fault", "time", "mutants"]),
    ("wire", &["state", "crdt", "codec", "config", "crypto", "fault", "time", "mutants"]),
    ("state", &["crdt", "codec", "config", "crypto", "fault", "time", "uri", "mutants"]),
    ("crdt", &["time", "mutants"]),
    ("codec", &["time"]),
    ("config", &["crypto", "fault", "time", "uri", "mutants"]),
    ("crypto", &["fault", "time", "mutants"]),
    ("fault", &["time"]),
    ("time", &[]),
    ("dn", &[]),
    ("uri", &[]),
    ("mutants", &[]),
    ("text", &[]),
    ("compact", &[]),
    ("hex", &[]),
];

/// The modules of a crate, the top layer first. A module imports only from layers further down, never from its own.
type Layers = &'static [&'static [&'static str]];

/// The directory of each layered crate, with its layers.
const LAYERED: &[(&str, Layers)] = &[
    ("node/server/src/", SERVER),
    ("node/http/src/", HTTP),
    ("node/base/src/", BASE),
    ("sim/src/", TESTBED),
    ("sim/engine/src/", ENGINE_LAYERS),
];

const TESTBED: Layers = &[
    &["cli"],
    &["bench", "costs", "lab", "mutant_search", "measure", "scope"],
    &["report", "simulation"],
    &["shrink"],
    &["generators", "guidance", "mutants"],
    &["modes"],
    &["runner"],
    &["checks"],
    &["workload"],
    &["observation"],
    &["client"],
    &["environment", "history"],
    &["model"],
    &["plan"],
    &["active_mutant", "coverage", "numbers"],
];

const ENGINE_LAYERS: Layers = &[
    &["cli", "cluster", "testing"],
    &["scope", "search"],
    &["debugger", "explain", "seed_runner", "mutant_search"],
    &["branch", "shrink"],
    &["world"],
    &["report"],
    &["failure", "faults"],
    &["event_queue", "rng", "history", "panics", "span", "text"],
];

const SERVER: Layers = &[
    &["join", "node"],
    &["blocking_pool", "driver", "failure_delay", "http", "storage", "systemd"],
    &["http::router", "http::setup"],
    &["http::assets", "http::protocol", "http::request_log", "http::startup_hold"],
];

const HTTP: Layers = &[
    &["openapi"],
    // Routes.
    &["account", "admin"],
    &["apps", "oauth", "peer", "scim"],
    &["login", "well_known"],
    // Status and background tasks.
    &["ops"],
    &["tasks"],
    &["tasks::recheck"],
    &["tasks::delivery"],
    &["audit"],
    // What the routes share.
    &["api_schema", "edit_form", "repeated_form"],
    &["commit"],
    &["session"],
    &["pages"],
    &["middleware"],
    &["app"],
    // These do not depend on a running node's `App`.
    &["settings"],
    &["setup"],
    &["i18n", "limit", "node_name"],
];

const BASE: Layers = &[
    &["file_limit", "privileges"],
    &["acme", "certificate"],
    &["backup", "cluster", "directory", "ldap", "mail"],
    &["net"],
    &["pki", "runtime"],
    &["telemetry"],
    &["ports"],
    &["config"],
    &["crypto"],
    &["callers"],
    &["files"],
    &["formats", "permissions", "saml"],
];

/// The replica. Each of its jobs keeps its parts in a folder named `parts`.
const REPLICA: &str = "core/src/replica/";

/// The engine runs worlds of anybody, so it names nothing of this project.
const ENGINE: &str = "sim/engine/";

/// The only module that uses the simulated network, and that runs the node inside the testbed.
const TURMOIL_MODE: &str = "sim/src/modes/turmoil_mode";

/// The code that connects to the ports or fault points of a simulated node, and so needs the types of the server.
const AT_PORTS: [&str; 3] = ["sim/src/client/", "sim/src/environment/", "sim/src/plan/action/store.rs"];

fn core_layers(sources: &[Source]) -> Vec<Finding> {
    forbidden_imports(sources, "core/src/", |room| {
        CORE.iter().find(|(name, _)| *name == room).map(|(_, allowed)| [allowed, &["compact", "hex"][..]].concat())
    })
}

fn crate_layers(sources: &[Source], directory: &str, layers: Layers) -> Vec<Finding> {
    forbidden_imports(sources, directory, |room| {
        let at = layers.iter().position(|layer| layer.contains(&room))?;
        Some(layers[at + 1..].concat())
    })
}

/// `may_import` gives the modules that a module in `directory` may import, or `None` for a name that is in no layer.
fn forbidden_imports(
    sources: &[Source],
    directory: &str,
    may_import: impl Fn(&str) -> Option<Vec<&'static str>>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| source.is_rust()) {
        let Some(module) = module_of(source, directory) else { continue };
        let room_of = |path: &[String]| {
            let nested = path.get(..2).map(|segments| segments.join("::"));
            nested.filter(|name| may_import(name).is_some()).or_else(|| path.first().cloned())
        };
        let Some(room) = &room_of(&module) else { continue };
        let Some(allowed) = may_import(room) else {
            let right = "add it to sim/tests/house/imports.rs, above all that it imports";
            findings.push(Finding::new(&source.path, 1, format!("the module `{room}` is in no layer"), right));
            continue;
        };
        let right = match &*allowed {
            [] => format!("`{room}` imports nothing of its crate"),
            some => format!("`{room}` may import {} and nothing else of its crate", some.join(", ")),
        };
        for (line, named) in rooms_named(source, &module) {
            let Some(target) = room_of(&named.path) else { continue };
            let known = may_import(&target).is_some();
            let wrong = match known {
                true => format!("`{room}` imports `{target}`"),
                false => format!("`crate::{target}` is not the path of a module"),
            };
            let harmless = target == *room || allowed.contains(&target.as_str()) || !known && !named.surely;
            let finding = Finding::new(&source.path, line, wrong, &right);
            if !harmless && !findings.contains(&finding) {
                findings.push(finding);
            }
        }
    }
    findings
}

fn is_part(source: &Source) -> bool {
    source.is_rust() && source.path.starts_with(REPLICA) && source.path.contains("/parts/")
}

/// A part of the replica must not import the replica itself, or it could change the state of other parts.
fn parts_alone(sources: &[Source]) -> Vec<Finding> {
    let parts = sources.iter().filter(|source| is_part(source));
    let named =
        parts.flat_map(|part| source::lines_with_word(&part.code, "Replica").into_iter().map(move |at| (part, at)));
    let right = "a part takes what it needs as arguments, and returns a plan or a result";
    named.map(|(part, line)| Finding::new(&part.path, line, "a part names the replica", right)).collect()
}

fn engine_alone(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| source.is_rust() && source.path.starts_with(ENGINE)) {
        for name in ["symbolon_api", "symbolon_core", "symbolon_node", "symbolon_server", "symbolon_sim"] {
            let lines = source::lines_with_word(&source.code, name).into_iter();
            let finding = |line| {
                Finding::new(
                    &source.path,
                    line,
                    format!("the engine names `{name}`"),
                    "a method of `World` or `Plan`",
                )
            };
            findings.extend(lines.map(finding));
        }
    }
    findings
}

/// `turmoil` is used in the whole world only, and so is the node's crate within the testbed, apart from [`AT_PORTS`].
/// `insta` is used in tests only.
fn kept_in_place(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources.iter().filter(|source| source.is_rust()) {
        let mut refuse = |name: &str, right: &str| {
            let wrong = format!("`{name}` is named here");
            let lines = source::lines_with_word(&source.code, name).into_iter();
            findings.extend(lines.map(|line| Finding::new(&source.path, line, &wrong, right)));
        };
        if !source.path.strip_prefix(TURMOIL_MODE).is_some_and(|rest| rest.starts_with(['/', '.'])) {
            refuse("turmoil", "only sim/src/modes/turmoil_mode knows the simulated network");
            if source.path.starts_with("sim/") && !AT_PORTS.iter().any(|folder| source.path.starts_with(folder)) {
                refuse(
                    "symbolon_server",
                    "only sim/src/modes/turmoil_mode runs a node; all others use it from outside",
                );
            }
        }
        if !source.path.contains("/tests/") {
            refuse("insta", "snapshots are taken in tests alone");
        }
    }
    findings
}

/// The module path of a file below `prefix`; empty for the crate root.
fn module_of(source: &Source, prefix: &str) -> Option<Vec<String>> {
    let path = source.path.strip_prefix(prefix)?.strip_suffix(".rs")?;
    let mut module: Vec<String> = path.split('/').map(str::to_owned).collect();
    if module.last().is_some_and(|last| last == "mod") || ["lib", "main"].contains(&path) {
        module.pop();
    }
    Some(module)
}

/// A module that a path leads to. `surely` is false if an inline module may have changed what `super` means.
struct Named {
    path: Vec<String>,
    surely: bool,
}

fn rooms_named(source: &Source, module: &[String]) -> Vec<(usize, Named)> {
    let mut named = Vec::new();
    for (line, path) in source::paths(&source.code, "crate") {
        named.push((line, Named { path, surely: true }));
    }
    for (line, path) in source::paths(&source.code, "super") {
        let further = path.iter().take_while(|segment| *segment == "super").count();
        let parent = &module[..module.len().saturating_sub(1 + further)];
        named.push((line, Named { path: [parent, &path[further..]].concat(), surely: false }));
    }
    named
}

#[test]
fn core_imports_go_down_only() {
    uphold("imports::core_imports_go_down_only", &core_layers(source::project()));
}

#[test]
fn layers_import_downwards_only() {
    let findings = LAYERED.iter().flat_map(|(directory, layers)| crate_layers(source::project(), directory, layers));
    uphold("imports::layers_import_downwards_only", &findings.collect::<Vec<_>>());
}

#[test]
fn each_module_of_a_layer_exists_and_is_named_once() {
    for (directory, layers) in LAYERED {
        let modules = source::project().iter().filter_map(|source| module_of(source, directory));
        let prefixes = |module: Vec<String>| [1, 2].map(|length| Some(module.get(..length)?.join("::")));
        let mut unnamed: BTreeSet<String> = modules.flat_map(prefixes).flatten().collect();
        for room in layers.concat() {
            assert!(unnamed.remove(room), "`{room}` is in two layers, or is no module in {directory}");
        }
    }
}

#[test]
fn an_import_from_the_same_or_a_higher_layer_is_found() {
    let layers: Layers = &[&["top"], &["left", "right"], &["bottom"]];
    let text = "use crate::top;\nuse crate::left;\nuse crate::right;\nuse crate::bottom;\n";
    let planted = [
        ("x/top.rs", vec![]),
        ("x/left/inner.rs", vec![1, 3]),
        ("x/bottom.rs", vec![1, 2, 3]),
        ("x/unplaced.rs", vec![1]),
    ];
    for (path, expected) in planted {
        assert_eq!(lines(&crate_layers(&[Source::new(path, text)], "x/", layers)), expected, "{path}");
    }
}

#[test]
fn parts_never_see_the_replica() {
    assert!(source::project().iter().any(is_part), "no file below {REPLICA} is in a folder named `parts`");
    uphold("imports::parts_never_see_the_replica", &parts_alone(source::project()));
}

#[test]
fn the_engine_names_nothing_of_the_project() {
    uphold("imports::the_engine_names_nothing_of_the_project", &engine_alone(source::project()));
}

#[test]
fn an_engine_that_knows_the_project_is_found() {
    let engine = Source::new("sim/engine/src/world.rs", "// symbolon_core\nuse symbolon_core::replica::Fact;\n");
    let testbed = Source::new("sim/src/simulation.rs", "use symbolon_core::replica::Fact;\n");
    assert_eq!(lines(&engine_alone(&[engine, testbed])), [2]);
}

#[test]
fn turmoil_and_insta_stay_in_their_place() {
    uphold("imports::turmoil_and_insta_stay_in_their_place", &kept_in_place(source::project()));
}

#[test]
fn the_table_has_no_cycle() {
    for (at, (room, allowed)) in CORE.iter().enumerate() {
        let below = |name: &str| CORE[at + 1..].iter().any(|(other, _)| *other == name);
        assert!(allowed.iter().all(|name| below(name)), "`{room}` may import only rooms that stand below it");
    }
}

#[test]
fn an_import_upwards_is_found() {
    let planted = [
        ("core/src/crdt/dot.rs", "use crate::time::Wall;\nuse crate::wire::Encode;\n", vec![2]),
        ("core/src/wire/packet.rs", "use crate::{\n    state::Key,\n    envelope::{Packet, Seal},\n};\n", vec![3]),
        ("core/src/gossip/mod.rs", "fn f() { crate::oauth::issue() }\n", vec![1]),
        ("core/src/state/mod.rs", "use super::crdt::Dot;\nuse super::wire;\n", vec![2]),
        ("core/src/state/keys/incarnation.rs", "use super::Key;\nuse super::super::super::oauth;\n", vec![2]),
        ("core/src/oauth/mod.rs", "use crate::{state, *};\nuse crate::Shortcut;\n", vec![1, 2]),
        ("core/src/attic/mod.rs", "//! A room that nobody placed.\n", vec![1]),
        ("core/src/time.rs", "// crate::wire::x\nmod tests { use super::Tick; }\n", vec![]),
        ("core/src/lib.rs", "pub use crate::replica::Replica;\n", vec![]),
    ];
    for (path, text, expected) in planted {
        assert_eq!(lines(&core_layers(&[Source::new(path, text)])), expected, "{path}");
    }
}

#[test]
fn a_part_that_sees_the_replica_is_found() {
    let part = Source::new(
        "core/src/replica/readiness/parts/clock.rs",
        "// Replica\nuse crate::crdt::ReplicaId;\nfn f(r: &Replica) {}\n",
    );
    let duty = Source::new("core/src/replica/readiness/clock_repair.rs", "impl Replica {}\n");
    assert_eq!(lines(&parts_alone(&[part, duty])), [3]);
}

#[test]
fn an_import_between_driver_and_store_is_found() {
    let driver = Source::new("node/server/src/driver.rs", "use std::sync::Arc;\nuse crate::storage::store::Rows;\n");
    let store = Source::new("node/server/src/storage/store/mod.rs", "use super::super::driver::Driver;\n");
    assert_eq!(lines(&crate_layers(&[driver, store], "node/server/src/", SERVER)), [2, 1]);
}

#[test]
fn a_crate_out_of_place_is_found() {
    let quick = Source::new("sim/src/modes/quick.rs", "use turmoil::Builder;\n");
    let whole = Source::new("sim/src/modes/turmoil_mode/net.rs", "use turmoil::Builder;\n");
    let wholesale = Source::new("sim/src/modes/turmoil_modes.rs", "\nuse turmoil::Builder;\n");
    let bench = Source::new("sim/src/bench/mod.rs", "use symbolon_server::runtime::node::Node;\n");
    let ports = Source::new("sim/src/modes/turmoil_mode/host.rs", "use symbolon_server::runtime::ports::Ports;\n");
    let program = Source::new("node/src/main.rs", "symbolon_node::cli::main()\n");
    let timeline = Source::new("sim/src/timeline.rs", "\n\ninsta::assert_snapshot!(x);\n");
    let test = Source::new("sim/tests/convergence.rs", "insta::assert_snapshot!(x);\n");
    assert_eq!(lines(&kept_in_place(&[quick, whole, wholesale, timeline, test])), [1, 2, 3]);
    assert_eq!(lines(&kept_in_place(&[bench, ports, program])), [1]);
}

//! Checks that code which runs under turmoil avoids the known sources of nondeterminism.

use crate::source::{self, Source};
use crate::{Finding, lines, uphold};

/// The code that runs on simulated hosts.
const SIMULATED_PATHS: &[&str] = &[
    "node/base/src/",
    "node/server/src/",
    "node/console/src/",
    "node/http/src/",
    "node/recipes/src/",
    "sim/src/client/",
    "sim/src/environment/",
    "sim/src/modes/",
    "sim/src/runner/",
    "sim/src/workload/",
];
/// Parts of it that only run in real processes: the production side of ports.
const PRODUCTION_ONLY_PATHS: &[&str] = &[
    "node/base/src/runtime/clock.rs",
    "node/server/src/blocking_pool.rs",
    "node/base/src/directory/",
    "node/http/src/setup/first_start/",
    "node/base/src/net/issuer_probe.rs",
    "node/base/src/ports/mod.rs",
    "node/server/src/storage/recording.rs",
    "node/server/src/storage/store/",
    "sim/src/modes/live/",
];
/// Forbidden words, each with its replacement.
const FORBIDDEN: &[(&str, &str)] = &[
    ("spawn_blocking", "`BlockingPool::run`, which a simulation runs on its own thread"),
    ("HashMap", "a `BTreeMap`, whose order is the same in every process"),
    ("HashSet", "a `BTreeSet`, whose order is the same in every process"),
    ("RandomState", "a hash whose key comes from the node's entropy"),
    ("TcpStream::connect", "the `Dial` port in the node, and `Socket::connect` in the simulator"),
    ("tcp::connect", "the `Dial` port"),
    ("tcp::resolve_and_connect", "the `Dial` port"),
];
/// The files that may open connections.
const FILES_THAT_MAY_CONNECT: &[&str] = &[
    "node/base/src/net/dial.rs",
    "node/base/src/net/fetch/route.rs",
    "node/base/src/net/tcp.rs",
    "node/base/src/cluster/link/session.rs",
    "node/base/src/mail/smtp.rs",
    "sim/src/modes/turmoil_mode/socket.rs",
];

fn nondeterminism(sources: &[Source]) -> Vec<Finding> {
    let is_in = |source: &Source, paths: &[&str]| paths.iter().any(|path| source.path.starts_with(path));
    let simulated = sources
        .iter()
        .filter(|file| file.is_rust() && is_in(file, SIMULATED_PATHS) && !is_in(file, PRODUCTION_ONLY_PATHS));
    let mut findings = Vec::new();
    for source in simulated {
        for (word, right) in
            FORBIDDEN.iter().filter(|(word, _)| !word.ends_with("connect") || !is_in(source, FILES_THAT_MAY_CONNECT))
        {
            for line in source::lines_with_word(&source.code, word) {
                findings.push(Finding::new(&source.path, line, format!("simulated code uses `{word}`"), *right));
            }
        }
        for (at, call) in source.code.match_indices("select! {") {
            if !source.code[at + call.len()..].trim_start().starts_with("biased;") {
                let (line, wrong) =
                    (source::line_of(&source.code, at), "`select!` polls its branches in random order");
                findings.push(Finding::new(&source.path, line, wrong, "`biased;` as its first line"));
            }
        }
    }
    findings
}

#[test]
fn simulated_code_has_no_source_of_nondeterminism() {
    uphold("determinism::simulated_code_has_no_source_of_nondeterminism", &nondeterminism(source::project()));
}

#[test]
fn the_node_opens_tcp_connections_in_one_place() {
    let in_node = |file: &&Source| {
        [
            "node/src/",
            "node/base/src/",
            "node/server/src/",
            "node/console/src/",
            "node/http/src/",
            "node/recipes/src/",
        ]
        .iter()
        .any(|dir| file.path.starts_with(dir))
    };
    let mut findings = Vec::new();
    for file in source::project().iter().filter(in_node).filter(|file| !file.path.ends_with("/net/tcp.rs")) {
        for line in source::lines_with_word(&file.code, "TcpStream::connect") {
            findings.push(Finding::new(
                &file.path,
                line,
                "one silent address blocks this connection",
                "`tcp::connect`",
            ));
        }
        for line in source::lines_with_word(&file.code, "lookup_host") {
            let wrong = "a DNS outage makes this lookup occupy shared threads without limit";
            findings.push(Finding::new(&file.path, line, wrong, "`resolver::resolve`"));
        }
    }
    uphold("determinism::the_node_opens_tcp_connections_in_one_place", &findings);
}

#[test]
fn threads_and_unbiased_select_are_found_in_simulated_code_only() {
    let text = "spawn_blocking(f);\nselect! {\n biased;\n}\ntokio::select! {\n a = b => {}\n}\n// HashMap\n";
    assert_eq!(lines(&nondeterminism(&[Source::new("node/server/src/http/x.rs", text)])), [1, 5]);
    assert_eq!(nondeterminism(&[Source::new("node/src/cli/x.rs", text)]), []);
}

//! The options of the sections `limits`, `health`, `log` and `record`: how much load a node accepts, and how much it
//! reports.

use super::options::{DAY_S, Opt, OptionKind, number};

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[Opt] = &[
    Opt {
        key: "limits.password_hashes",
        kind: number("hashes", 1, 64),
        default: Some("1"),
        meaning: "Password hashes computed at one time; each takes a core and 19 MiB. Others wait in a short line.",
        set: |s, v| {
            s.password_hashes = v.count();
            Ok(())
        },
    },
    Opt {
        key: "limits.connections",
        kind: number("connections", 1, 100_000),
        default: Some("4096"),
        meaning: "Open connections of callers and peers. When all are taken, a newcomer gets an idle one of the network that holds most.",
        set: |s, v| {
            s.connections = v.count();
            Ok(())
        },
    },
    Opt {
        key: "limits.scrub_interval_s",
        kind: number("seconds", 1, 365 * DAY_S),
        default: Some("21600"),
        meaning: "Between two background checks of the database file.",
        set: |s, v| {
            s.scrub_interval = v.seconds();
            Ok(())
        },
    },
    Opt {
        key: "health.listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "A second IP address and port for `/livez`, `/readyz` and `/metrics` alone, in plain HTTP, so that probes need no certificate: `127.0.0.1:9090`, or `0.0.0.0:9090` in a container. Empty: they are at http.listen only.",
        set: |s, v| {
            let text = v.text();
            let address = || text.parse().map_err(|_| format!("{text:?} is no address such as 127.0.0.1:9090"));
            s.health_listen = if text.is_empty() { None } else { Some(address()?) };
            Ok(())
        },
    },
    Opt {
        key: "log.level",
        kind: OptionKind::Choice(&["error", "warn", "info", "debug", "trace"]),
        default: Some("info"),
        meaning: "error: broken, needs a person. warn: wrong but handled. info: what an operator wants to have seen. debug, \
                  trace: for finding out why.",
        set: |s, v| {
            s.log_level = v.text();
            Ok(())
        },
    },
    Opt {
        key: "log.format",
        kind: OptionKind::Choice(&["text", "json"]),
        default: Some("text"),
        meaning: "Lines for people, or one JSON object a line.",
        set: |s, v| {
            s.log_json = v.text() == "json";
            Ok(())
        },
    },
    Opt {
        key: "record.file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "The file in which this node records what happens to it, for `symbolon-sim recording`. Former lines are beside it, in a file with `.1` at its end. Empty: nothing is recorded.",
        set: |s, v| {
            s.record_file = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "record.max_mb",
        kind: number("megabytes", 1, 100_000),
        default: Some("64"),
        meaning: "Both files together take no more than this. The oldest lines go first.",
        set: |s, v| {
            s.record_max_bytes = v.count() as u64 * 1_000_000;
            Ok(())
        },
    },
];

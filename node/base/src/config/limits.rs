//! The options of the sections `limits`, `health`, `log` and `record`: how much load a node accepts, and how much it
//! reports.

use super::options::{ConfigOption, DAY_S, OptionKind, number};

/// The options, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "limits.password_hashes",
        kind: number("hashes", 1, 64),
        default: Some("1"),
        meaning: "Maximum number of password hashes computed concurrently. Each uses one CPU core and 19 MiB of \
                  memory. Further requests wait in a short queue.",
        set: |s, v| {
            s.password_hashes = v.into_usize();
            Ok(())
        },
    },
    ConfigOption {
        key: "limits.connections",
        kind: number("connections", 1, 100_000),
        default: Some("4096"),
        meaning: "Maximum number of open connections from clients and peers. At the limit, a new connection \
                  replaces an idle one from the network with the most connections.",
        set: |s, v| {
            s.connections = v.into_usize();
            Ok(())
        },
    },
    ConfigOption {
        key: "limits.scrub_interval_s",
        kind: number("seconds", 1, 365 * DAY_S),
        default: Some("21600"),
        meaning: "Interval between background integrity checks of the database file.",
        set: |s, v| {
            s.scrub_interval = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "limits.commit_timeout_s",
        kind: number("seconds", 1, 3600),
        default: Some("10"),
        meaning: "Time without progress after which a database commit is overdue. The node then reports \
                  `store_stalled` and is not ready until the commit completes.",
        set: |s, v| {
            s.gossip.commit_timeout = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "health.listen",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Additional IP address and port that serves only `/livez`, `/readyz` and `/metrics`, over plain \
                  HTTP so that probes need no certificate. For example, `127.0.0.1:9090`, or `0.0.0.0:9090` in a \
                  container. If empty, these endpoints are served only on `http.listen`.",
        set: |s, v| {
            let text = v.into_text();
            let address = || {
                text.parse().map_err(|_| {
                    format!("{text:?} is not a valid IP address and port; expected a value such as 127.0.0.1:9090")
                })
            };
            s.health_listen = if text.is_empty() { None } else { Some(address()?) };
            Ok(())
        },
    },
    ConfigOption {
        key: "log.level",
        kind: OptionKind::Choice(&["error", "warn", "info", "debug", "trace"]),
        default: Some("info"),
        meaning: "Minimum severity of logged messages. `error`: failures that require an operator's attention. \
                  `warn`: problems that were handled. `info`: notable events. `debug` and `trace`: details for \
                  troubleshooting.",
        set: |s, v| {
            s.log_level = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "log.format",
        kind: OptionKind::Choice(&["text", "json"]),
        default: Some("text"),
        meaning: "Log format: human-readable text, or one JSON object per line.",
        set: |s, v| {
            s.log_json = v.into_text() == "json";
            Ok(())
        },
    },
    ConfigOption {
        key: "record.file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File in which this node records its events, for analysis with `symbolon-sim recording`. Older \
                  events are rotated to a file with the suffix `.1`. If empty, recording is disabled.",
        set: |s, v| {
            s.record_file = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "record.max_mb",
        kind: number("megabytes", 1, 100_000),
        default: Some("64"),
        meaning: "Maximum combined size of the two recording files. The oldest events are discarded first.",
        set: |s, v| {
            s.record_max_bytes = v.into_usize() as u64 * 1_000_000;
            Ok(())
        },
    },
];

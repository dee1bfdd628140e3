//! `symbolon-sim history` exports the client operations of a scenario in both simulated modes.

use std::process::Command;

use serde_json::Value;

const SCENARIO: &str = r#"
story = "A token is revoked."
nodes = 1
step = [
    { do = { create-client = "shop", auth = "client_secret_basic" } },
    { do = { token = "t", client = "shop" } },
    { do = { introspect = "t" } },
    { do = { revoke = "t" } },
    { do = { introspect = "t" } },
]
"#;

#[test]
fn sequential_steps_are_exported_in_order_with_their_responses() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("revoke.toml");
    std::fs::write(&file, SCENARIO).unwrap();
    for world in ["core", "turmoil"] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_symbolon-sim"));
        let output = command.arg("history").arg(&file).args(["--world", world]).output().unwrap();
        assert!(output.status.success(), "{world}: {}", String::from_utf8_lossy(&output.stderr));
        let operations: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
        let active: Vec<_> =
            operations.iter().filter_map(|op| op["output"]["ok"]["result"]["active"].as_bool()).collect();
        assert_eq!(active, [true, false], "{world}: {operations:?}");
        let is_sequential = |pair: &[Value]| pair[0]["return"].as_u64() < pair[1]["call"].as_u64();
        assert!(operations.windows(2).all(is_sequential), "{world}: {operations:?}");
    }
}

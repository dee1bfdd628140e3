//! Exchanges frames with an independent implementation: `independent/reader.py` follows only the standards and shares
//! no code with Symbolon.
//!
//! These tests need `python3` with `cryptography` 50 or newer (`PYTHON` names another interpreter). Without it they
//! are skipped.

use std::io::Write;
use std::process::{Command, Stdio};

use data_encoding::HEXLOWER;
use serde_json::{Value, json};
use symbolon_core::wire::packet;

use crate::common::envelope::{Node, node};
use crate::common::skip::skip;

const READER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/independent/reader.py");

fn python() -> Command {
    Command::new(std::env::var_os("PYTHON").unwrap_or_else(|| "python3".into()))
}

/// Returns true if the independent reader can run here, and prints a notice otherwise.
fn is_reader_available() -> bool {
    let probe = "from cryptography.hazmat.primitives.asymmetric.mlkem import MLKEM768PrivateKey as K; K.generate()";
    let here = python().args(["-c", probe]).stderr(Stdio::null()).status().is_ok_and(|status| status.success());
    if !here {
        skip("requires python3 with cryptography 50 or later; run `make deps`");
    }
    here
}

/// Sends a command to the reader and returns its answer, or its error output.
fn call_python_reader(question: &Value) -> Result<Value, String> {
    let mut child = python()
        .arg(READER)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the probe ran it");
    let mut stdin = child.stdin.take().expect("piped");
    stdin.write_all(question.to_string().as_bytes()).expect("it reads all");
    drop(stdin);
    let output = child.wait_with_output().expect("it ends");
    match output.status.success() {
        true => Ok(serde_json::from_slice(&output.stdout).expect("it answers JSON")),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}

fn hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

fn unhex(value: &Value) -> Vec<u8> {
    HEXLOWER.decode(value.as_str().expect("a string").as_bytes()).expect("hexadecimal digits")
}

/// A node with a known signing scalar and KEM seed.
fn node_with_known_keys(seed: u8) -> (Node, String, String) {
    let mut known = node(seed);
    let (scalar, kem_seed) = (known.crypto.bytes::<32>(), known.crypto.bytes::<64>());
    known.signing = known.crypto.ecdsa.signing_key(&scalar).expect("a scalar");
    known.verifying = known.crypto.ecdsa.verifying_key(&known.signing.public()).expect("on the curve");
    known.kem = known.crypto.kem.decapsulation_key(&kem_seed);
    (known, hex(scalar.as_slice()), hex(kem_seed.as_slice()))
}

#[test]
fn other_software_opens_our_frames() {
    if !is_reader_available() {
        return;
    }
    let (alice, (bob, _, bob_kem_seed)) = (node(1), node_with_known_keys(2));
    for length in [0, 100, 1024, 70_000] {
        let packet = alice.packet_to(&bob, &vec![7; length]);
        let question = json!({
            "do": "open",
            "frame": hex(&alice.seal_to(&bob, &packet)),
            "verifying_key": hex(&alice.signing.public()),
            "kem_seed": bob_kem_seed,
        });
        let answer = call_python_reader(&question).expect("it opens");
        assert_eq!(unhex(&answer["plaintext"]), *packet::encode(&packet), "{length} bytes");
    }
}

#[test]
fn other_software_refuses_what_we_refuse() {
    if !is_reader_available() {
        return;
    }
    let (alice, (bob, _, bob_kem_seed)) = (node(1), node_with_known_keys(2));
    let mut frame = alice.seal_to(&bob, &alice.packet_to(&bob, b"hello"));
    let middle = frame.len() / 2;
    frame[middle] ^= 1;
    let question = json!({
        "do": "open",
        "frame": hex(&frame),
        "verifying_key": hex(&alice.signing.public()),
        "kem_seed": bob_kem_seed,
    });
    let complaint = call_python_reader(&question).expect_err("it was altered");
    assert!(complaint.contains("the signed attributes belong to other content"), "{complaint}");
}

#[test]
fn we_open_frames_of_other_software() {
    if !is_reader_available() {
        return;
    }
    let ((alice, alice_scalar, _), bob) = (node_with_known_keys(1), node(2));
    for length in [0, 100, 1024, 70_000] {
        let packet = alice.packet_to(&bob, &vec![7; length]);
        let question = json!({
            "do": "seal",
            "scalar": alice_scalar,
            "kem_public": hex(&bob.kem_public()),
            "plaintext": hex(&packet::encode(&packet)),
        });
        let answer = call_python_reader(&question).expect("it seals");
        assert_eq!(bob.read(&[&alice], &unhex(&answer["frame"])), Ok(packet), "{length} bytes");
    }
}

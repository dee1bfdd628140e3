//! Sessions that are continued, ended or outlive their signing key, with long pauses between the operations.

use symbolon_sim::plan::Plan;
use symbolon_sim::worlds::{quick, whole};

/// A step that stops all nodes for longer than a session without "Stay signed in" lasts, and than a replaced key stays
/// in the JWK Set.
const PAUSE: &str = "pause";

/// The renewed cookie must stay invalid. The ledger presents an ended credential once in four operations.
const PARTITION: &[&str] = &["sign-out-during-sign-in", PAUSE, "look", "look", "look", "look"];
/// The second rotation withdraws the key that the first one replaced.
const ROTATION: &[&str] = &["rotate-key", PAUSE, "look", "rotate-key", "look"];
/// `rotate-key` extends the session in which the app got its first tokens.
const EXTENSION: &[&str] = &["redeem", "rotate-key", PAUSE, "sign-out", "look"];

fn plan(operations: &[&str]) -> Plan {
    let wait = |span| format!("[[step]]\non = \"n1\"\ndo = {{ wait = \"{span}\" }}\n");
    let step = |operation: &&str| match *operation {
        PAUSE => format!("{}[[step]]\ndo = {{ kill = true, for = \"40h\" }}\n{}", wait("10s"), wait("144015s")),
        operation => format!("[[step]]\non = \"n1\"\ndo = {{ operation = \"{operation}\" }}\n"),
    };
    let steps: String = operations.iter().map(step).collect();
    let head = "story = \"s\"\nnodes = 2\nstart = \"acquainted\"\n[tokens]\njwks-max-age = \"1s\"\n";
    Plan::parse("p.toml", &format!("{head}{steps}")).expect("the text is a plan")
}

#[test]
fn sign_outs_and_hints_survive_long_pauses_in_both_modes() {
    for operations in [PARTITION, ROTATION, EXTENSION, &["sign-in-again", "sign-in-again", "sign-out-at-app", "look"]]
    {
        assert_eq!(quick::run(&plan(operations)).failure, None, "{operations:?}");
        assert_eq!(whole::run(&plan(operations)).verdict.failure, None, "{operations:?}");
    }
}

#[cfg(feature = "mutants")]
#[test]
fn mutants_of_sessions_and_hints_are_caught() {
    use symbolon_core::mutants::Mutant;

    for (mutant, operations) in [
        (Mutant::SessionNotContinued, EXTENSION),
        (Mutant::RenewedSessionForgetsApps, EXTENSION),
        (Mutant::SignOutExpiresWithCookie, PARTITION),
        (Mutant::RetiredKeyHintRejected, ROTATION),
        (Mutant::WithdrawnKeyHintTrusted, ROTATION),
    ] {
        let verdict = quick::run_planted(&plan(operations), Some(quick::Planted::Core(mutant)));
        assert!(verdict.failure.is_some(), "{mutant:?} went unnoticed");
    }
}

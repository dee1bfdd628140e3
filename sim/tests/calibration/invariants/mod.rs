//! Shows that every invariant can fail. One without a mutant has a case here, which passes with a correct input and
//! violates that invariant with a wrong one.

mod modes;
mod observations;
mod plans;
mod runtime;
mod shadow;
mod states;

use std::collections::BTreeSet;

use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::checks::{Evidence, INVARIANTS};
use symbolon_sim::mutants::CATALOGUE;
use symbolon_sim::plan::Plan;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Input {
    Correct,
    Wrong,
}

/// The name of the violated invariant, if there is one.
type Violated = Option<&'static str>;

struct Case {
    invariant: &'static str,
    run: fn(Input) -> Violated,
}

const CASES: &[Case] = &[
    Case { invariant: "access", run: observations::denial_without_effect },
    Case { invariant: "audit-content", run: observations::audit_entry_with_foreign_origin },
    Case { invariant: "cached-keys", run: observations::token_with_unpublished_key },
    Case { invariant: "commands", run: observations::withdrawal_without_effect },
    Case { invariant: "commands", run: observations::rotation_without_successor },
    Case { invariant: "connections", run: observations::dead_link_left_open },
    Case { invariant: "connections", run: observations::request_to_former_address },
    Case { invariant: "consents", run: observations::code_without_consent },
    Case { invariant: "credentials", run: plans::session_ended_outside_the_model },
    Case { invariant: "devices", run: observations::device_tokens_without_approval },
    Case { invariant: "driver", run: runtime::late_timer },
    Case { invariant: "driver", run: runtime::progress_that_is_not_reported },
    Case { invariant: "driver", run: runtime::progress_that_is_repeated },
    Case { invariant: "driver", run: runtime::request_that_is_not_sent },
    Case { invariant: "driver", run: runtime::result_without_its_reason },
    Case { invariant: "ended-sessions", run: observations::code_for_ended_session },
    Case { invariant: "expectation", run: plans::unmet_expectation },
    Case { invariant: "good-links", run: observations::link_that_no_node_accepts },
    Case { invariant: "grants", run: plans::member_added_outside_the_model },
    Case { invariant: "one-way", run: states::alarm_without_one_way_link },
    Case { invariant: "promptness", run: states::request_without_reply },
    Case { invariant: "reports", run: states::rejection_without_log_event },
    Case { invariant: "resets", run: observations::reset_that_keeps_another_link },
    Case { invariant: "restrictions", run: plans::user_enabled_outside_the_model },
    Case { invariant: "retention", run: observations::purge_of_unexpired_entries },
    Case { invariant: "second-factors", run: observations::link_that_skips_second_factor },
    Case { invariant: "sessions", run: observations::logout_without_effect },
    Case { invariant: "step", run: plans::step_that_is_not_rejected },
    Case { invariant: "tokens", run: observations::repeated_token_id },
    Case { invariant: "transport", run: runtime::late_response },
    Case { invariant: "transport", run: runtime::request_that_arrives_twice },
    Case { invariant: "transport", run: runtime::response_that_is_lost },
    Case { invariant: "used-links", run: observations::used_link_that_still_works },
    Case { invariant: "void-links", run: observations::link_of_disabled_user },
    Case { invariant: "world", run: plans::node_that_cannot_start },
];

/// A plan for two converged nodes.
fn plan(rest: &str) -> Plan {
    let text = format!("story = 'Calibrates an invariant.'\nnodes = 2\nstart = 'converged'\n{rest}");
    Plan::parse("calibration.toml", &text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn each_case_violates_its_invariant_only_with_the_wrong_input() {
    let mut problems = Vec::new();
    for Case { invariant, run } in CASES {
        let outcomes = [run(Input::Correct), run(Input::Wrong)];
        if outcomes != [None, Some(*invariant)] {
            problems.push(format!("{invariant}: the correct and the wrong input violate {outcomes:?}"));
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

/// `sim/tests/mutants.rs` requires that the named mutant violates this very invariant.
#[test]
fn every_invariant_names_a_mutant_or_has_a_case() {
    for invariant in INVARIANTS {
        let is_shown = match invariant.evidence {
            Evidence::Mutant(name) => CATALOGUE.iter().any(|entry| entry.name == name),
            Evidence::Calibration => CASES.iter().any(|case| case.invariant == invariant.name),
        };
        assert!(is_shown, "the evidence for `{}` does not exist: {:?}", invariant.name, invariant.evidence);
    }
}

/// Automatic mutation measures everything else, without hooks in the product.
#[test]
fn every_mutant_of_the_product_is_the_evidence_of_an_invariant() {
    for entry in CATALOGUE.iter().filter(|entry| matches!(entry.planted, ActiveMutant::Core(_))) {
        let is_evidence = INVARIANTS.iter().any(|invariant| invariant.evidence == Evidence::Mutant(entry.name));
        assert!(is_evidence, "no invariant names `{}`; delete it", entry.name);
    }
}

#[test]
fn every_invariant_has_a_unique_name_and_a_statement() {
    let mut names = BTreeSet::new();
    for invariant in INVARIANTS {
        assert!(names.insert(invariant.name), "two invariants are named `{}`", invariant.name);
        assert!(invariant.statement.ends_with('.'), "the statement of `{}` is not a sentence", invariant.name);
    }
}

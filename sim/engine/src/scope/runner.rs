//! Runs the plans of a scope on several threads. Nothing is printed here.

use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use anyhow::Result;

use super::results::PassedPlan;
use super::{Case, Scope};
use crate::failure::Failure;
use crate::panics::without_panic_output;
use crate::seed_runner::resolve_names;
use crate::world::World;

pub(crate) enum PlanResult {
    Passed(PassedPlan),
    Failed { number: u64, case: Case, failure: Failure },
}

/// Runs the plans with these numbers, and passes each result to `watch` until that breaks or fails.
pub(crate) fn run_plans<W: World>(
    world: &W,
    scope: &impl Scope<W>,
    numbers: &[u64],
    jobs: usize,
    mut watch: impl FnMut(PlanResult) -> Result<ControlFlow<()>>,
) -> Result<()> {
    let next = &AtomicUsize::new(0);

    without_panic_output(|| {
        thread::scope(|threads| {
            let (sender, results) = mpsc::sync_channel(jobs);
            for sender in vec![sender; jobs] {
                threads.spawn(move || {
                    while let Some(number) = numbers.get(next.fetch_add(1, Ordering::Relaxed)) {
                        if sender.send(run_plan(world, scope, *number)).is_err() {
                            break;
                        }
                    }
                });
            }

            // Leaving this loop drops the receiver, which stops the workers.
            for result in results {
                if watch(result)?.is_break() {
                    break;
                }
            }
            Ok(())
        })
    })
}

fn run_plan<W: World>(world: &W, scope: &impl Scope<W>, number: u64) -> PlanResult {
    let case = scope.enumeration().case(number).expect("the number comes from the enumeration");
    let plan = scope.plan(&case);

    let outcome = catch_unwind(AssertUnwindSafe(|| {
        let (verdict, exercised) = scope.run(world, &plan);
        let trace = u64::from_be_bytes(std::array::from_fn(|index| verdict.trace[index]));
        match verdict.failure {
            Some(failure) => Err(resolve_names(world, &plan, failure)),
            None => Ok(PassedPlan { number, trace, exercised }),
        }
    }));

    let failure = match outcome {
        Ok(Ok(passed)) => return PlanResult::Passed(passed),
        Ok(Err(failure)) => failure,
        Err(_) => {
            let what = "the simulation panicked; replay the plan to see where".into();
            Failure { check: "panic", at_ms: 0, node: None, what }
        }
    };
    PlanResult::Failed { number, case, failure }
}

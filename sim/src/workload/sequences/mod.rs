//! The sequences of operations that the step `operation = NAME` runs.
//!
//! Under faults, a node may have stale state, so the model can often accept any response. A sequence waits for
//! convergence around each of its operations, and then has every credential probed, so its verdicts are definite.

mod accounts;
mod administration;
mod apps;
mod run;

use super::Operation;

/// A named list of operations on a converged cluster.
#[derive(Clone, Copy)]
pub struct Sequence {
    /// The name in scenarios.
    pub name: &'static str,
    /// Its relative frequency in generated plans.
    pub weight: usize,
    /// `USER` and `APP` stand for the step's arguments.
    pub title: &'static str,
    /// Whether it requires turmoil mode. Otherwise, core mode omits the operations that require HTTP.
    pub needs_http: bool,
    instructions: &'static [Instruction],
}

#[derive(Clone, Copy)]
enum Instruction {
    Run(Part),
    /// Cuts all links of the step's node.
    Isolate,
    /// Restores them.
    Rejoin,
}

/// An operation of the catalog. It gets the step's user and app if it accepts them, and otherwise its own first ones.
#[derive(Clone, Copy)]
struct Part {
    operation: &'static str,
    user: Option<&'static str>,
    app: Option<&'static str>,
    /// Empty for the operator.
    caller: &'static str,
    /// Replaces the variant that derives from the step's.
    variant: Option<u64>,
    is_at_peer: bool,
    may_be_refused: bool,
}

const fn sequence(
    name: &'static str,
    weight: usize,
    title: &'static str,
    instructions: &'static [Instruction],
) -> Sequence {
    Sequence { name, weight, title, needs_http: false, instructions }
}

const fn part(operation: &'static str) -> Part {
    Part { operation, user: None, app: None, caller: "", variant: None, is_at_peer: false, may_be_refused: false }
}

impl Sequence {
    /// The users that a step may name. The first is the default.
    pub const USERS: [&str; 2] = ["jan", "jana"];
    /// The apps to which users sign in. The first is the default.
    pub const APPS: [&str; 6] = ["wiki", "shop", "phone", "wallet", "bank", "kiosk"];
    /// The other apps that a step may name, which exchange tokens.
    pub const SERVICES: [&str; 2] = ["orders", "stock"];

    /// Every sequence.
    pub fn all() -> impl Iterator<Item = &'static Sequence> {
        [accounts::SEQUENCES, apps::SEQUENCES, administration::SEQUENCES].into_iter().flatten()
    }

    pub(crate) fn find_by_name(name: &str) -> Option<&'static Sequence> {
        Sequence::all().find(|sequence| sequence.name == name)
    }

    /// Whether one of its parts is this operation.
    pub(super) fn runs(&self, operation: &str) -> bool {
        self.instructions.iter().any(|it| matches!(it, Instruction::Run(part) if part.operation == operation))
    }

    const fn over_http(self) -> Sequence {
        Sequence { needs_http: true, ..self }
    }
}

impl Part {
    const fn user(self, user: &'static str) -> Part {
        Part { user: Some(user), ..self }
    }

    const fn app(self, app: &'static str) -> Part {
        Part { app: Some(app), ..self }
    }

    const fn by(self, caller: &'static str) -> Part {
        Part { caller, ..self }
    }

    const fn variant(self, variant: u64) -> Part {
        Part { variant: Some(variant), ..self }
    }

    /// Runs the operation on another node, if there is one.
    const fn at_peer(self) -> Part {
        Part { is_at_peer: true, ..self }
    }

    /// The sequence counts as complete even if the node refuses this operation. The model still judges the refusal.
    const fn may_be_refused(self) -> Part {
        Part { may_be_refused: true, ..self }
    }

    fn operation(&self) -> &'static Operation {
        Operation::find_by_name(self.operation).expect("a test runs every sequence")
    }
}

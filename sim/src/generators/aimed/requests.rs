//! The requests around an aimed fault: a revocation, the steps that create its subject, and a probe that shows whether
//! it was lost.

use crate::generators::sequences::pick;
use crate::plan::action::{
    AddUser, Auth, CreateClient, DefineScope, DeleteClient, DisableUser, EndSessions, Introspect, Login, Logout,
    Perform, Revoke, Token,
};
use crate::plan::{KeyedRng, Plan, StepAction};
use crate::workload::{EDITED_USERS, Operation};

const PASSWORD: &str = "an aimed password";
/// The workload's revocations. Disabling a user is rare among them, because it also prevents later sign-ins.
const REVOKING_OPERATIONS: &[&str] = &[
    "end-sessions",
    "end-sessions",
    "sign-out",
    "revoke",
    "revoke",
    "revoke-access",
    "set-password",
    "disable-user",
];

/// A plan's requests are of one style, because the workload's model knows only its own operations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestStyle {
    Steps,
    Operations,
}

pub(super) struct Revocation {
    /// The requests that obtain the credential, each after the previous one has ended.
    pub preparation: Vec<StepAction>,
    pub request: StepAction,
    pub probe: StepAction,
}

impl RequestStyle {
    pub(super) fn of(plan: &Plan) -> RequestStyle {
        let populates = |action: &StepAction| matches!(action, StepAction::Perform(step) if step.name == "populate");
        if plan.steps().any(|step| populates(&step.verb)) { RequestStyle::Operations } else { RequestStyle::Steps }
    }

    /// A revocation. Any objects that it creates have this name, which no pattern of other steps matches.
    pub(super) fn revocation(self, name: &str, rng: KeyedRng) -> Revocation {
        match self {
            RequestStyle::Steps if rng.at(0).permille(600) => token_revocation(name, rng.at(1)),
            RequestStyle::Steps => session_revocation(name, rng.at(1)),
            RequestStyle::Operations => Revocation {
                preparation: vec![perform("authorize", rng)],
                request: perform(pick(rng.at(2), REVOKING_OPERATIONS), rng),
                probe: perform("present", rng),
            },
        }
    }

    /// A change that revokes nothing.
    pub(super) fn write(self, name: &str, rng: KeyedRng) -> StepAction {
        match self {
            RequestStyle::Steps => {
                let description = format!("version {}", rng.below(1_000));
                DefineScope { scope: name.into(), description, claims: [].into() }.into()
            }
            RequestStyle::Operations => perform("change-group", rng),
        }
    }
}

fn token_revocation(name: &str, rng: KeyedRng) -> Revocation {
    let create = CreateClient { client: name.into(), auth: Auth::ClientSecretPost, ..CreateClient::default() };
    let issue = |token: String| Token { token, client: name.into(), scope: None }.into();
    let preparation = vec![create.into(), issue(name.into())];

    if rng.permille(750) {
        let probe = Introspect { token: name.into(), by: None }.into();
        Revocation { preparation, request: Revoke { token: name.into() }.into(), probe }
    } else {
        let request = DeleteClient { client: name.into() }.into();
        Revocation { preparation, request, probe: issue(format!("{name}-late")) }
    }
}

fn session_revocation(name: &str, rng: KeyedRng) -> Revocation {
    let add = AddUser { user: name.into(), password: Some(PASSWORD.into()), admin: false };
    let login = |session: String| Login { user: name.into(), password: PASSWORD.into(), name: Some(session) }.into();
    let request = match rng.below(3) {
        0 => DisableUser { user: name.into() }.into(),
        1 => EndSessions { user: name.into() }.into(),
        _ => Logout { session: name.into() }.into(),
    };
    Revocation { preparation: vec![add.into(), login(name.into())], request, probe: login(format!("{name}-late")) }
}

/// An operation of the operator or a user. The same `rng` selects the same user and app.
fn perform(name: &str, rng: KeyedRng) -> StepAction {
    let operation = Operation::find_by_name(name).expect("the workload has this operation");
    let user = if operation.users.is_empty() { "" } else { pick(rng.at(3), EDITED_USERS) };
    let app = operation.apps.first().copied().unwrap_or_default();
    let variant = rng.at(4).below(10_000);
    Perform { name: name.into(), user: user.into(), app: app.into(), variant, ..Perform::default() }.into()
}

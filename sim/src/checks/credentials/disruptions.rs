//! Determines whether a plan contains a step that can end an app's access to a user's account. Checks that expect
//! access to continue use these functions as preconditions.

use crate::plan::{Plan, StepAction};

/// Whether no step of the plan ends the access that this app got in this session, makes a node forget it, or makes a
/// node doubt its clock. The client and the session are named as in the plan.
pub(super) fn is_undisturbed(plan: &Plan, client: &str, session: &str) -> bool {
    let user = session_user(plan, session);
    let is_user = |name: &String| user == Some(name);
    let ends_access = |action: &StepAction| match action {
        StepAction::Logout(logout) => logout.session == session,
        StepAction::EndSessions(end) => is_user(&end.user),
        StepAction::SetPassword(set) => is_user(&set.user),
        StepAction::DisableUser(disable) => is_user(&disable.user),
        StepAction::DeleteUser(delete) => is_user(&delete.user),
        StepAction::AddUser(add) => is_user(&add.user),
        // The link may be used to set another password, which ends the user's sessions.
        StepAction::Invite(invite) => is_user(&invite.user),
        StepAction::Reset(reset) => is_user(&reset.user),
        StepAction::AddFactor(add) => add.session == session,
        StepAction::DeleteClient(delete) => delete.client == client,
        StepAction::EditClient(edit) => edit.client == client,
        StepAction::RotateSecret(rotate) => rotate.client == client,
        StepAction::TakeBack(take) => take.client == client,
        StepAction::DenyApp(deny) => deny.client == client,
        StepAction::RestrictApp(restrict) => restrict.client == client,
        _ => false,
    };
    has_no_disruptions(plan) && !plan.steps().any(|step| ends_access(&step.verb))
}

/// Whether no step of the plan ends the access that an app got by the code of this name.
pub(super) fn keeps_access(plan: &Plan, code: &str) -> bool {
    plan.steps().any(|step| match &step.verb {
        StepAction::Authorize(authorize) => {
            authorize.code == code && is_undisturbed(plan, &authorize.client, &authorize.session)
        }
        _ => false,
    })
}

/// Whether no step of the plan revokes all access, makes a node lose data, or makes a node distrust its clock.
pub(super) fn has_no_disruptions(plan: &Plan) -> bool {
    let disturbs = |action: &StepAction| match action {
        StepAction::EndEverything(_) | StepAction::Expel(_) | StepAction::SkipTime(_) => true,
        StepAction::AcceptClock(_)
        | StepAction::StepClock(_)
        | StepAction::FreezeClock(_)
        | StepAction::BootClock(_) => true,
        loss if loss.loses_data() => true,
        hostile => hostile.is_hostile(),
    };
    // A node that never heals may be the only one with the keys or the data that the access depends on.
    plan.heals.is_empty() && !plan.steps().any(|step| disturbs(&step.verb))
}

/// The user whose session has this name in the plan.
pub(super) fn session_user<'p>(plan: &'p Plan, session: &str) -> Option<&'p str> {
    plan.steps().find_map(|step| match &step.verb {
        StepAction::Login(login) if login.name.as_deref() == Some(session) => Some(login.user.as_str()),
        StepAction::UseLink(use_link) if use_link.name.as_deref() == Some(session) => {
            link_owner(plan, &use_link.link)
        }
        _ => None,
    })
}

/// The user whose link has this name in the plan.
pub(super) fn link_owner<'p>(plan: &'p Plan, link: &str) -> Option<&'p str> {
    plan.steps().find_map(|step| match &step.verb {
        StepAction::Invite(invite) if invite.link == link => Some(invite.user.as_str()),
        StepAction::Reset(reset) if reset.link == link => Some(reset.user.as_str()),
        _ => None,
    })
}

//! Determines whether a plan does anything that ends an app's access to a person's account. A check that expects the
//! access to last asks this module first.

use crate::plan::{Plan, Verb};

/// Whether no step of the plan ends the access that this app got in this session, makes a node forget it, or makes a
/// node doubt its clock. The client and the session are named as in the plan.
pub(super) fn is_left_alone(plan: &Plan, client: &str, session: &str) -> bool {
    let user = user_behind(plan, session);
    let is_user = |name: &String| user == Some(name);
    let ends = |verb: &Verb| match verb {
        Verb::Logout(logout) => logout.session == session,
        Verb::EndSessions(end) => is_user(&end.user),
        Verb::SetPassword(set) => is_user(&set.user),
        Verb::DisableUser(disable) => is_user(&disable.user),
        Verb::DeleteUser(delete) => is_user(&delete.user),
        Verb::AddUser(add) => is_user(&add.user),
        // Somebody may use the link to set another password, which ends the user's sessions.
        Verb::Invite(invite) => is_user(&invite.user),
        Verb::Reset(reset) => is_user(&reset.user),
        Verb::AddFactor(add) => add.session == session,
        Verb::DeleteClient(delete) => delete.client == client,
        Verb::EditClient(edit) => edit.client == client,
        Verb::RotateSecret(rotate) => rotate.client == client,
        Verb::TakeBack(take) => take.client == client,
        Verb::DenyApp(deny) => deny.client == client,
        Verb::RestrictApp(restrict) => restrict.client == client,
        _ => false,
    };
    is_peaceful(plan) && !plan.steps().any(|step| ends(&step.verb))
}

/// Whether no step of the plan ends the access that an app got by the code of this name.
pub(super) fn keeps_access(plan: &Plan, code: &str) -> bool {
    plan.steps().any(|step| match &step.verb {
        Verb::Authorize(how) => how.code == code && is_left_alone(plan, &how.client, &how.session),
        _ => false,
    })
}

/// Whether no step of the plan ends the access of everybody, makes a node lose data, or makes a node doubt its clock.
pub(super) fn is_peaceful(plan: &Plan) -> bool {
    let disturbs = |verb: &Verb| match verb {
        Verb::EndEverything(_) | Verb::Expel(_) | Verb::SkipTime(_) => true,
        Verb::AcceptClock(_) | Verb::StepClock(_) | Verb::FreezeClock(_) | Verb::BootClock(_) => true,
        Verb::LoseDisk(_) | Verb::RestoreBackup(_) | Verb::Restore(_) | Verb::TearDisk(_) => true,
        hostile => hostile.is_hostile(),
    };
    // A node that never heals may be the only one with the keys or the data that the access depends on.
    plan.heals.is_empty() && !plan.steps().any(|step| disturbs(&step.verb))
}

/// The user whose session has this name in the plan.
pub(super) fn user_behind<'p>(plan: &'p Plan, session: &str) -> Option<&'p str> {
    plan.steps().find_map(|step| match &step.verb {
        Verb::Login(login) if login.name.as_deref() == Some(session) => Some(login.user.as_str()),
        Verb::UseLink(use_link) if use_link.name.as_deref() == Some(session) => owner(plan, &use_link.link),
        _ => None,
    })
}

/// The user whose link has this name in the plan.
pub(super) fn owner<'p>(plan: &'p Plan, link: &str) -> Option<&'p str> {
    plan.steps().find_map(|step| match &step.verb {
        Verb::Invite(invite) if invite.link == link => Some(invite.user.as_str()),
        Verb::Reset(reset) if reset.link == link => Some(reset.user.as_str()),
        _ => None,
    })
}

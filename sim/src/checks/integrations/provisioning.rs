//! The invariant `provisioning`: after the faults, a SCIM app's active accounts, their full names and their group
//! match its access rule, and its own accounts stay active. It never reads the nodes' records of their own progress.
//!
//! If a member never returns, or a database was accepted, it checks only that no account has too much access. It does
//! not apply if every node that recorded an account may have lost its disk. If more than ten users lack access, the
//! operator approves held removals once.

use symbolon_core::time::Now;

use crate::checks::{Evidence, Invariant, OnlyIn, Violation};
use crate::environment::receivers::host_of;
use crate::environment::scim_app::{ScimApp, text};
use crate::plan::Plan;
use crate::workload::integrations::{Leftover, UNMANAGED_PREFIX, is_in_staff};
use crate::workload::model::Model;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "provisioning",
    statement: "After the faults, a SCIM app's accounts match its access rule and the approved adoptions.",
    evidence: Evidence::Mutant("rejected-account-abandoned"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("a server task sends the SCIM requests")),
};

pub(super) fn find_violation(model: &Model, plan: &Plan, node: usize, now: Now) -> Option<Violation> {
    // A lost or older database may lack the deletion, or the app's ledger.
    let is_intact = plan.heals.is_empty()
        && model.integrations.lost_disks == 0
        && !model.integrations.has_accepted_database
        && model.nodes.iter().all(|it| !it.is_leaving);

    let problem = find_wrong_account(model, plan, node, now)
        .or_else(|| find_wrong_account_of_deleted_app(model, now).filter(|_| is_intact))?;
    Some(INVARIANT.violation(problem))
}

fn find_wrong_account(model: &Model, plan: &Plan, node: usize, now: Now) -> Option<String> {
    let (view, receivers) = (model.view(node), model.integrations.receivers.state());
    view.provisioning_targets().filter(|target| !target.is_paused).find_map(|target| {
        let host = host_of(&target.url);
        let (app, access) = (receivers.apps.get(host)?, model.expected_access(&target, node, now)?);
        let excess = access.leftovers(&view, app).first().map(Leftover::describe);
        // While a member is missing, granting access can require an approval.
        let is_complete = plan.heals.is_empty() && !model.integrations.has_accepted_database;
        let missing = access.find_missing(&view, app).filter(|_| is_complete);
        excess.or_else(|| find_harmed_account(app)).or(missing).map(|problem| format!("at {host}, {problem}"))
    })
}

/// An account of a deleted app that contradicts the administrator's choice.
fn find_wrong_account_of_deleted_app(model: &Model, now: Now) -> Option<String> {
    let (apps, receivers) = (&model.integrations.deleted_apps, model.integrations.receivers.state());
    let mut judged = apps.deletions.iter().filter(|deletion| {
        apps.interventions[&deletion.app] == 2 && !receivers.hosts_with_late_writes.contains(&deletion.host)
    });
    judged.find_map(|deletion| {
        receivers.apps.get(&deletion.host)?.users.by_id.values().find_map(|account| {
            let sub = text(&account["externalId"]);
            let was_excluded = || apps.excluded.contains(&(deletion.app.clone(), sub.to_owned()));
            let problem = match account["active"] == true {
                true if deletion.removed.contains(sub) && now.wall < deletion.expiry => "is still active",
                false if deletion.kept.contains(sub) && !was_excluded() => "was deactivated instead of kept",
                _ => return None,
            };
            Some(format!("at the deleted app {}, the account {} {problem}", deletion.host, account["userName"]))
        })
    })
}

fn find_harmed_account(app: &ScimApp) -> Option<String> {
    let is_adopted = |id: &String| {
        let account = &app.users.by_id[id];
        account["active"] == true && (account["externalId"].is_string() || is_in_staff(app, account))
    };
    // A leaver's account is deactivated by name, and is theirs if they return.
    let is_approved = |id: &String, name| app.approved_adoptions.contains(name) || app.deactivated_users.contains(id);
    if let Some((_, name)) = app.own_accounts.iter().find(|(id, name)| is_adopted(id) && !is_approved(id, *name)) {
        return Some(format!("the app's own account {name} was adopted without an approval"));
    }

    let mut own = app.users.by_id.values().filter(|it| text(&it["userName"]).starts_with(UNMANAGED_PREFIX));
    let account = own.find(|it| it["active"] != true || is_in_staff(app, it))?;
    Some(format!("the account {} was changed, although it belongs to no user", text(&account["userName"])))
}

//! Selects the groups whose members are the cluster's administrators and its help desk.

use serde_json::json;

use crate::compact::CollectTree;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{Group, RoleGroups, View};

/// Sets the groups that confer roles on all nodes. An omitted group keeps the value that this node applies.
#[derive(Debug)]
pub struct SetRoleGroups {
    /// The administrator group.
    pub admin_group: Option<String>,
    /// The help desk group. An empty name disables the role.
    pub helper_group: Option<String>,
}

impl SetRoleGroups {
    fn group_keys<'a>(&'a self, state: &'a View) -> [&'a str; 2] {
        [(&self.admin_group, state.admin_group()), (&self.helper_group, state.helper_group())]
            .map(|(name, current)| name.as_deref().map_or(current, |name| state.group_key(name)))
    }
}

impl Decision for SetRoleGroups {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_role_groups";

    fn details(&self, before: &View) -> AuditDetails {
        let fields = ["admin_group", "helper_group"].into_iter().zip(self.group_keys(before));
        fields.map(|(field, key)| (field.to_owned(), json!(key))).collect_tree()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, [admin, helper]) = (on.state, self.group_keys(on.state));
        // Role 0 is the administrator role, and role 1 is the help desk role.
        let differs = |role: usize| {
            let key = [admin, helper][role];
            key != [state.admin_group(), state.helper_group()][role]
                || state.stored_role_groups().any(|stored| stored.group_keys()[role] != key)
        };
        if state.role_revision(0).is_some() && !differs(0) && !differs(1) {
            return Ok(((), Vec::new()));
        }
        check_role_groups(state, admin, helper)?;
        let next = |role| state.role_revision(role).unwrap_or_default().saturating_add(u32::from(differs(role)));
        let revisions = Some([0, 1].map(next));
        let groups = RoleGroups {
            admin_group: admin.to_owned(),
            helper_group: helper.to_owned(),
            revisions,
            is_helper_from_option: false,
        };
        Ok(((), vec![Change::put(RoleGroups::ID, &groups)?]))
    }
}

/// Refuses a change that leaves no active administrator where there was one. `after` must include the memberships that
/// the change grants or withdraws through group mappings.
pub(super) fn check_administrator_remains(field: &'static str, before: &View, after: &View) -> Result<(), Refusal> {
    let has_administrator = |state: &View| state.has_effective_member(state.admin_group());
    if !has_administrator(after) && has_administrator(before) {
        return Err(Refusal::invalid(field, "this change would leave no administrator: add another one first"));
    }
    Ok(())
}

fn check_role_groups(state: &View, admin: &str, helper: &str) -> Result<(), Refusal> {
    let is_missing =
        |group: &&str| !group.is_empty() && !state.confers_role(group) && state.get::<Group>(group).is_none();
    if let Some(group) = [admin, helper].into_iter().find(is_missing) {
        return Err(Refusal::not_found("group", group));
    }
    if admin != state.admin_group() && !state.has_effective_member(admin) {
        let problem = "no member of this group could act as an administrator: add an enabled user first";
        return Err(Refusal::invalid("admin_group", problem));
    }
    let hbac = state.directory().and_then(|directory| directory.hbac_group()).map(|group| state.group_key(group));
    if admin == helper || hbac.is_some_and(|hbac| hbac == admin || hbac == helper) {
        return Err(Refusal::invalid("group", "use different groups for administrators, the help desk and HBAC"));
    }
    Ok(())
}

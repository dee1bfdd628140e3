//! Applies a source's group resources to local groups.

use std::collections::BTreeSet;

use serde_json::json;

use super::{MemberEdit, StepResult, Transaction, ask_peers, name_stem};
use crate::admin::{EditGroup, RenameGroup, SetMembership};
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::Refusal;
use crate::state::name::display_form;
use crate::state::{NameClaimant, Namespace, ScimFact, ScimLookup, ScimRecord};

impl Transaction<'_> {
    /// Creates the local group, and returns its key.
    pub(super) fn create_group(&mut self, record: &ScimRecord) -> StepResult<String> {
        let key = self.choose_group_name(record, NameClaimant::Administrator)?;
        self.run(&EditGroup { name: key.clone(), fields: json!({}) })?;
        Ok(key)
    }

    pub(super) fn rename_group(&mut self, key: &str, old: &ScimRecord, new: &ScimRecord) -> StepResult {
        if old.name(self.kind) == new.name(self.kind) {
            return Ok(());
        }
        let name = self.choose_group_name(new, NameClaimant::Rename(key))?;
        self.try_run(&RenameGroup { group: key.to_owned(), name })
    }

    /// The group's own name, or that name with a suffix if it is too long or would gain what was meant for another group.
    fn choose_group_name(&self, record: &ScimRecord, by: NameClaimant<'_>) -> Result<String, Refusal> {
        let (state, name) = (&self.state, display_form(&record.name(self.kind)));
        let stem = name_stem(&name);
        let key = if let NameClaimant::Rename(key) = by { key } else { "" };
        let is_free = |name: &String| {
            !state.is_reserved_role_name(name, "")
                && !state.maps_to_role_group(name)
                && !state.is_group_name_referenced(name, key)
                && state.claim_name(Namespace::Groups, name, by).is_ok()
        };
        let candidates = [name.clone(), format!("{stem} ({})", record.source), format!("{stem} ({})", record.id)];
        candidates.into_iter().find(is_free).ok_or(Refusal::Exists { what: "group", name })
    }

    pub(super) fn edit_members(&mut self, group: &str, edit: &MemberEdit) -> StepResult {
        let state = self.state.clone();
        let find = |id: &str| state.scim_matches(&self.source.name, Namespace::Users, ScimLookup::Id, id);
        let mut joining = BTreeSet::new();
        for id in &edit.add {
            let users = find(id);
            // The source still lists a user whom an administrator deleted, and Entra ID lists subgroups.
            let is_skipped = || {
                state.has_scim_mark(&ScimFact::Retired.id(&self.source.name, id, ""))
                    || !state.scim_matches(&self.source.name, Namespace::Groups, ScimLookup::Id, id).is_empty()
            };
            if users.is_empty() && !is_skipped() {
                let unknown = Invalid::with_message("members", Refusal::not_found("user", id.as_str()).message());
                return Err(ask_peers(&state, id, unknown.into()));
            }
            joining.extend(users.into_iter().map(|(user, _)| user));
        }
        let mut leaving =
            edit.remove.iter().flat_map(|id| find(id)).map(|(user, _)| user).collect_tree::<BTreeSet<_>>();
        if edit.replace {
            let members = state.members_after(group, "");
            leaving.extend(members.filter(|user| !joining.contains(user) && self.owns(Namespace::Users, user)));
        }
        // A mapping may add members to the source's own group. Only an administrator overrides that.
        let is_mapped =
            |user: &str| state.user(user).is_some_and(|it| state.membership_origin(user, it.sub, group).is_granted());
        leaving.retain(|user| !is_mapped(user));
        for user in joining.union(&leaving) {
            let belongs = !leaving.contains(user);
            self.run(&SetMembership { user: (*user).to_owned(), group: group.to_owned(), belongs })?;
        }
        Ok(())
    }
}

//! Scripted operations on app access: groups, rules, denials and revoked consent.

use symbolon_core::admin::{DeleteGroup, EditClient, EditGroup, ExplainAccess, SetDenial, SetMembership};
use symbolon_core::oauth::RevokeConsent;

use super::apps::GROUPS;
use super::ledger::ExpectedRule;
use super::*;
use crate::client::ADMINS;

impl ExpectedRule {
    /// The users whom the rule admits.
    fn describe(&self) -> String {
        let users = match self.groups.as_deref() {
            None => "all users".to_owned(),
            Some([]) => return "no user".to_owned(),
            Some(groups) => format!("members of {}", groups.join(" and ")),
        };
        if self.wants_second_factor { format!("{users} with two factors") } else { users }
    }

    pub(crate) fn edit_request(&self, app: App) -> EditClient {
        let profile = json!({ "for": self.groups, "second_factor": self.wants_second_factor.then_some("required") });
        EditClient { id: app.to_string(), profile }
    }
}

impl ScriptRunner {
    /// Checks that `symbolon why` agrees with the ledger on whether each user may use each app.
    pub(crate) fn check_explanations(&self) -> Result<()> {
        let probe = self.probe();
        for who in self.ledger.users.keys() {
            for app in self.ledger.secrets.keys() {
                let verdict = probe.evaluate(ExplainAccess { user: who.to_string(), client: app.to_string() })?;
                let may = self.ledger.unmet_reason(Precondition::MayUse(*who, *app, 1)).is_none();
                ensure!(
                    verdict.barred.is_none() == may,
                    "the access explanation (`why`) is incorrect: {}",
                    verdict.sentence()
                );
            }
        }
        Ok(())
    }

    pub(crate) async fn toggle_membership(&mut self) -> Result<()> {
        let group = self.one_of(&[GROUPS[0], GROUPS[1], HELP_DESK_GROUP, ADMINS]);
        let belongs = self.account().groups.insert(group);
        let change = if belongs { "adds PERSON to" } else { "removes PERSON from" };
        self.retitle(Task::Membership, format!("an administrator {change} {group}"));
        if !belongs {
            self.account().groups.remove(group);
            self.ledger
                .revoke_dependents(Dependency::Membership(self.who, group), "its creator has since lost their role");
        }
        self.request(SetMembership { user: self.name(), group: group.into(), belongs }).await
    }

    pub(crate) async fn delete_group(&mut self) -> Result<()> {
        ensure!(
            self.probe().evaluate(DeleteGroup { name: ADMINS.into() }).is_err(),
            "the administrators' group can be deleted"
        );
        let group = self.one_of(&GROUPS);
        self.retitle(Task::DeleteGroup, format!("an administrator deletes and re-creates group {group}"));
        self.request(DeleteGroup { name: group.into() }).await?;
        self.ledger.users.values_mut().for_each(|account| account.groups.retain(|other| *other != group));
        self.request(EditGroup { name: group.into(), fields: json!({}) }).await.map(drop)
    }

    pub(crate) async fn restrict_app(&mut self) -> Result<()> {
        let groups = self.once_in(2).then(|| GROUPS.into_iter().filter(|_| !self.once_in(3)).collect());
        let rule = ExpectedRule { groups, wants_second_factor: self.once_in(5) };
        self.retitle(Task::Restrict, format!("an administrator allows {} to use APP", rule.describe()));
        self.request(rule.edit_request(self.app)).await?;
        // Editing one field of the client must leave the rest of its access rule unchanged.
        let profile = if self.once_in(2) { json!({ "for": rule.groups }) } else { json!({ "client_name": "new" }) };
        self.request(EditClient { id: self.app.to_string(), profile }).await?;
        self.ledger.rules.insert(self.app, vec![rule]);
        Ok(())
    }

    pub(crate) fn denial_request(&self, denied: bool) -> SetDenial {
        SetDenial { user: self.name(), client: self.app.to_string(), denied, by: "operator".into() }
    }

    pub(crate) async fn toggle_denial(&mut self) -> Result<()> {
        let app = self.app;
        let denied = self.account().denied.insert(app);
        let change = if denied { "denies PERSON access" } else { "restores PERSON's access" };
        self.retitle(Task::Deny, format!("an administrator {change} to APP"));
        if !denied {
            self.account().denied.remove(&app);
        }
        self.ledger
            .revoke_dependents(Dependency::Access(self.who, app), "the user has since been denied access to the app");
        self.request(self.denial_request(denied)).await
    }

    pub(crate) async fn revoke_consent(&mut self) -> Result<()> {
        let app = self.app;
        self.replica.request(RevokeConsent { user: self.name(), client: app.to_string() }).await?;
        self.account().consents.retain(|(other, _)| *other != app);
        self.ledger.revoke_dependents(Dependency::Access(self.who, app), "the user revoked consent for the app");
        Ok(())
    }
}

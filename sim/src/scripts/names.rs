//! Scripts that rename users and groups. The ledger still expects the original names in every claim, so later scripts
//! check that a rename alone does not change what apps receive.

use symbolon_core::admin::{AddUser, DeleteUser, EditClient, EditGroup, RenameGroup, RenameUser, SetMembership};
use symbolon_core::oauth::IssueToken;

use super::accounts::{new_password, new_user};
use super::apps::GROUPS;
use super::authorization::{authorization_params, response_param};
use super::codes::VERIFIER;
use super::keys::unverified_claims;
use super::request::Request;
use super::sessions::BrowserSession;
use super::*;
use crate::client::ADMINS;

fn rename_request(user: &str, name: &str) -> RenameUser {
    RenameUser { user: user.to_owned(), name: name.to_owned() }
}

impl ScriptRunner {
    fn fresh_name(&self) -> String {
        format!("id-{}", self.probe().unique_string())
    }

    pub async fn rename(&mut self) -> Result<()> {
        self.select_app(App::Wiki).await?;
        let (who, name, group) = (self.who, self.fresh_name(), self.fresh_name());
        self.account().groups.insert(GROUPS[0]);
        self.request(SetMembership { user: self.name(), group: GROUPS[0].into(), belongs: true }).await?;
        let browser = self.sign_in().await?;
        self.request(rename_request(&self.name(), &name)).await?;
        self.request(RenameGroup { group: GROUPS[0].into(), name: group.clone() }).await?;
        self.track_alias(name.clone())?;

        let probe = self.probe();
        ensure!(probe.evaluate(new_user(&name, "", json!({}))).is_err(), "a new user can take {who}'s new name");
        let namesake = EditGroup { name: group.clone(), fields: json!({}) };
        ensure!(probe.evaluate(namesake).is_err(), "a new group can take the new name of another group");
        let usurper = RenameGroup { group: GROUPS[0].into(), name: ADMINS.into() };
        ensure!(probe.evaluate(usurper).is_err(), "a group can take the name of the administrators' group");

        let Some(browser) = browser.filter(|browser| self.may_use(App::Wiki, browser.factors)) else { return Ok(()) };
        self.expect_names(&browser, &self.name(), GROUPS[0]).context("an app that was not switched")?;
        let switch =
            |is_on: bool| EditClient { id: App::Wiki.to_string(), profile: json!({ "current_names": is_on }) };
        self.request(switch(true)).await?;
        self.expect_names(&browser, &name, &group).context("an app that was switched to current names")?;
        self.request(switch(false)).await.map(drop)
    }

    /// Records a new name in the ledger. It signs the user in until they are deleted.
    fn track_alias(&mut self, name: String) -> Result<()> {
        let who = self.who;
        let credential = Credential::new(format!("{who}'s new name"), move |probe, ledger| {
            Ok(ledger.users.get(&who).is_some_and(|account| probe.log_in(&name, &account.password).is_some()))
        });
        self.track(credential.revoked_with([Dependency::Account(who)]).requires(Precondition::Enabled(who))).map(drop)
    }

    /// Checks the names that [`App::Wiki`] would receive for this session.
    fn expect_names(&self, browser: &BrowserSession, user: &str, group: &str) -> Result<()> {
        let (probe, back) = (self.probe(), App::Wiki.url("back"));
        let answer =
            probe.visit_authorize(&authorization_params(App::Wiki, &back, "openid profile groups").query(), browser);
        let code = response_param(&answer, "code").context("a renamed user's session gets no code")?;
        let request = Request::for_grant(&probe, &self.ledger, App::Wiki, "authorization_code");
        let request = request.with("code", code).with("code_verifier", VERIFIER).with("redirect_uri", back);
        let claims = unverified_claims(&probe.evaluate(IssueToken(request.to_core(&probe)))?.sign().access_token);
        let (received, due) = (json!([claims["preferred_username"], claims["groups"]]), json!([user, [group]]));
        ensure!(received == due, "it received the names {received}, expected {due}");
        Ok(())
    }

    /// A peer renames a user while this node gives the name away, or deletes the user.
    pub(crate) async fn rename_conflict(&mut self) -> Result<()> {
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        let [first, second, contested, key, inherited] = std::array::from_fn(|_| self.fresh_name());
        let password_of = |user: &str| format!("violet harbor quartz {user}");
        for user in [&first, &second] {
            self.request(new_user(user, &password_of(user), json!({}))).await?;
        }
        let signs_in = |name: &str, user: &str| self.probe().log_in(name, &password_of(user)).is_some();

        self.rename_at_peer(&first, &contested).await;
        self.request(rename_request(&second, &contested)).await?;
        self.replica.await_agreement().await;
        let is_found = signs_in(&contested, &first) || signs_in(&contested, &second);
        ensure!(!is_found, "a name that two users got concurrently signs one of them in");
        self.request(rename_request(&first, &first)).await?;
        ensure!(signs_in(&contested, &second), "a contested name finds no one after its other owner released it");

        self.rename_at_peer(&first, &key).await;
        self.replica.isolate();
        self.request(AddUser { password: None, ..new_user(&key, "", json!({})) }).await?;
        self.replica.rejoin().await;
        self.request(new_password(key.clone(), &password_of(&key))).await?;
        let is_distinct = signs_in(&key, &key) && !signs_in(&key, &first) && signs_in(&first, &first);
        ensure!(is_distinct, "a new name beats another user's original name");

        self.rename_at_peer(&second, &inherited).await;
        self.request(DeleteUser { name: second.clone() }).await?;
        self.replica.await_agreement().await;
        self.request(new_user(&second, &password_of(&second), json!({}))).await?;
        let is_inherited = signs_in(&inherited, &second) || signs_in(&contested, &second);
        ensure!(!is_inherited, "a user inherited the new name of a deleted user");

        for name in [first, second, key] {
            self.request(DeleteUser { name }).await?;
        }
        Ok(())
    }

    /// Renames a user on another node, concurrently with the next request to this one.
    async fn rename_at_peer(&self, user: &str, name: &str) {
        self.replica.await_agreement().await;
        self.replica.spawn_at_peer(rename_request(user, name));
    }
}

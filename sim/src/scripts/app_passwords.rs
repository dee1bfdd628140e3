//! Scripts for the lifecycle of app passwords. The LDAP and forward auth scripts present them over those protocols.

use std::time::Duration;

use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, DeleteClient, DeleteUser, EditClient, EndSessions, ResetFactors,
    SetDenial, SetDisabled, new_client,
};
use symbolon_core::login::{CreateAppPassword, FirstFactorResult, LogIn, RevokeAppPasswords, Session};
use symbolon_core::request::{self, Outcome, Question};

use super::accounts::{new_password, new_user};
use super::*;

/// An app password that the ledger has recorded.
#[derive(Clone)]
pub(super) struct TrackedAppPassword {
    pub id: String,
    pub user: String,
    pub client: String,
    pub password: String,
    /// The number of the credential. [`ScriptRunner::is_valid`] predicts whether a node must accept the password.
    pub number: usize,
}

/// Presents a password to a node's published view, as the protocols do.
struct AppPasswordProbe {
    client: String,
    user: String,
    password: String,
}

impl Question for AppPasswordProbe {
    type Answer = bool;

    const NAME: &'static str = "check_app_password";

    fn decide(&self, on: &request::Context<'_>) -> Outcome<bool> {
        Outcome::answer(on.state.check_app_password(&self.client, &self.user, &self.password, on.now.wall).is_ok())
    }
}

/// The events that revoke an app password permanently.
#[derive(Clone, Copy, Debug)]
enum RevocationCause {
    Revocation,
    RevokeAll,
    SignOut,
    Disabling,
    PasswordReset,
    FactorReset,
    Denial,
    UserDeletion,
    AppDeletion,
}

const REVOCATION_CAUSES: [RevocationCause; 9] = [
    RevocationCause::Revocation,
    RevocationCause::RevokeAll,
    RevocationCause::SignOut,
    RevocationCause::Disabling,
    RevocationCause::PasswordReset,
    RevocationCause::FactorReset,
    RevocationCause::Denial,
    RevocationCause::UserDeletion,
    RevocationCause::AppDeletion,
];

/// A user and an app that exist only for one script.
struct AppPasswordOwner {
    user: String,
    password: String,
    client: String,
}

impl Probe {
    fn accepts_app_password(&self, client: &str, user: &str, password: &str) -> bool {
        self.evaluate(AppPasswordProbe { client: client.into(), user: user.into(), password: password.into() })
    }
}

impl ScriptRunner {
    /// Creates an app password in a fresh session, and records it in the ledger.
    ///
    /// For the script's own user, the ledger tracks sign-outs and policies. The caller reports any other revocation,
    /// such as a denial or the app's deletion, to [`Self::expect_app_password_ended`]. Any other user's password
    /// must be revoked before the script ends.
    pub(crate) async fn create_app_password(
        &mut self,
        session: &Session,
        client: &str,
    ) -> Result<TrackedAppPassword> {
        let (user, client) = (session.user.clone(), client.to_owned());
        let lifetime_s = (user == self.name() || self.once_in(2)).then(|| self.one_of(&[30, 365]) * DAY_S);
        let request = CreateAppPassword {
            session: session.clone(),
            client: client.clone(),
            name: format!("phone-{}", self.probe().unique_string()),
            lifetime: lifetime_s.map(Duration::from_secs),
        };
        let created = self.request(request).await?;
        let tracked =
            TrackedAppPassword { id: created.id, user, client, password: created.password.to_string(), number: 0 };
        self.misuse_app_password(&tracked)?;
        let kept = tracked.clone();
        let mut credential = Credential::new(format!("{}'s app password", tracked.user), move |probe, _| {
            Ok(probe.accepts_app_password(&kept.client, &kept.user, &kept.password))
        });
        if tracked.user == self.name() {
            let factors = if session.is_mfa() { 2 } else { 1 };
            credential = credential.for_user(self.who).requires(Precondition::MeetsPolicy(self.who, factors));
        }
        if let Some(lifetime_s) = lifetime_s {
            credential = credential.expires_at(self.now_s() + lifetime_s);
        }
        Ok(TrackedAppPassword { number: self.track(credential.revoked_with([Dependency::Everything]))?, ..tracked })
    }

    /// Records that a password has ended, and checks that this node refuses it.
    pub(crate) fn expect_app_password_ended(
        &mut self,
        tracked: &TrackedAppPassword,
        why: &'static str,
    ) -> Result<()> {
        self.ledger.revoke_dependents(Dependency::Credential(tracked.number), why);
        self.ledger.present_just_revoked(&self.probe())
    }

    fn misuse_app_password(
        &self,
        TrackedAppPassword { user, client, password, .. }: &TrackedAppPassword,
    ) -> Result<()> {
        let probe = self.probe();
        let altered =
            format!("{}{}", &password[..password.len() - 1], if password.ends_with('a') { 'b' } else { 'a' });
        ensure!(!probe.accepts_app_password(client, user, &altered), "a wrong app password is accepted");
        let other = symbolon_core::testkit::USER;
        ensure!(!probe.accepts_app_password(client, other, password), "an app password signs another user in");
        ensure!(probe.log_in(user, password).is_none(), "an app password opens a browser session");
        Ok(())
    }

    async fn add_ldap_app(&self, id: &str) -> Result<()> {
        let client = new_client(&json!({ "client_name": id, "ldap": true }))?;
        self.request(CreateClientWithOptions(
            client,
            ClientOptions { id: Some(id.to_owned()), ..ClientOptions::default() },
        ))
        .await
        .map(drop)
    }

    /// The user creates a password that is valid for only one app. It stays in the ledger for later scripts.
    pub(crate) async fn add_app_password(&mut self) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return self.blocked() };
        let [own, other] = ["inbox", "calendar"].map(|prefix| format!("{prefix}{}", self.ledger.script_count));
        for id in [&own, &other] {
            self.add_ldap_app(id).await?;
        }
        let TrackedAppPassword { user, password, .. } = self.create_app_password(&browser.session, &own).await?;
        ensure!(!self.probe().accepts_app_password(&other, &user, &password), "an app password opens another app");
        let request = |client: &str| CreateAppPassword {
            session: browser.session.clone(),
            client: client.into(),
            name: "laptop".into(),
            lifetime: None,
        };
        let is_refused = self.probe().advanced_by(6 * MINUTE_S).evaluate(request(&own)).is_err();
        ensure!(is_refused, "an app password is created without a recent sign-in");
        self.request(EditClient { id: own.clone(), profile: json!({ "for": [] }) }).await?;
        let is_closed = !self.probe().accepts_app_password(&own, &user, &password)
            && self.probe().evaluate(request(&own)).is_err();
        ensure!(is_closed, "an app password bypasses the app's access rule");
        self.request(EditClient { id: own, profile: json!({ "for": null }) }).await?;
        self.request(DeleteClient { id: other }).await?;
        self.verify_ledger().await
    }

    /// Each ending is final, even after it is undone, and even for a password that another node creates meanwhile.
    pub async fn end_app_passwords(&mut self) -> Result<()> {
        let [user, client] = ["mailer", "mailbox"].map(|prefix| format!("{prefix}{}", self.ledger.script_count));
        let mut owner = AppPasswordOwner { user, password: self.probe().unique_string(), client };
        self.request(new_user(&owner.user, &owner.password, json!({}))).await?;
        self.add_ldap_app(&owner.client).await?;
        for ending in REVOCATION_CAUSES {
            let session = self.session_of_owner(&owner).await?;
            let tracked = self.create_app_password(&session, &owner.client).await?;
            self.revoke_then_undo_cause(ending, &mut owner, &tracked).await?;
            self.expect_app_password_ended(&tracked, "it was revoked")
                .with_context(|| format!("after {ending:?}"))?;
        }
        if self.replica.has_peer() {
            let session = self.session_of_owner(&owner).await?;
            self.replica.await_agreement().await;
            self.replica.isolate();
            self.replica.spawn_at_peer(RevokeAppPasswords { user: owner.user.clone(), id: None });
            let tracked = self.create_app_password(&session, &owner.client).await?;
            self.replica.rejoin().await;
            self.expect_app_password_ended(&tracked, "another node concurrently revoked all of them")?;
        }
        self.request(DeleteClient { id: owner.client }).await
    }

    async fn session_of_owner(&self, owner: &AppPasswordOwner) -> Result<Session> {
        match self.request(LogIn { username: owner.user.clone(), password: owner.password.clone().into() }).await? {
            FirstFactorResult::In(logged_in) => Ok(logged_in.session),
            FirstFactorResult::Half(_) => bail!("a second factor is required, but the user has none"),
        }
    }

    async fn revoke_then_undo_cause(
        &self,
        ending: RevocationCause,
        owner: &mut AppPasswordOwner,
        tracked: &TrackedAppPassword,
    ) -> Result<()> {
        let (user, client) = (owner.user.clone(), owner.client.clone());
        match ending {
            RevocationCause::Revocation => {
                self.request(RevokeAppPasswords { user, id: Some(tracked.id.clone()) }).await
            }
            RevocationCause::RevokeAll => self.request(RevokeAppPasswords { user, id: None }).await,
            RevocationCause::SignOut => self.request(EndSessions { user }).await,
            RevocationCause::Disabling => {
                self.request(SetDisabled { name: user.clone(), disabled: true }).await?;
                self.request(SetDisabled { name: user, disabled: false }).await
            }
            RevocationCause::PasswordReset => {
                owner.password = self.probe().unique_string();
                self.request(new_password(user, &owner.password)).await
            }
            RevocationCause::FactorReset => self.request(ResetFactors { name: user }).await,
            RevocationCause::Denial => {
                let denial =
                    |denied| SetDenial { user: user.clone(), client: client.clone(), denied, by: "operator".into() };
                self.request(denial(true)).await?;
                self.request(denial(false)).await
            }
            RevocationCause::UserDeletion => {
                self.request(DeleteUser { name: user.clone() }).await?;
                self.request(new_user(&user, &owner.password, json!({}))).await.map(drop)
            }
            RevocationCause::AppDeletion => {
                self.request(DeleteClient { id: client.clone() }).await?;
                self.add_ldap_app(&client).await
            }
        }
    }
}

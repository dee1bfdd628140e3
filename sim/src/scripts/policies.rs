//! Scripts for two-factor and password policies. Each restores the default policies before it ends.

use data_encoding::BASE32_NOPAD;
use symbolon_core::admin::{EditGroup, ResetFactors, SetMembership, SetPolicies};
use symbolon_core::login::{
    BeginAuthenticatorEnrolment, Enrol, EnrolmentProof, FactorToEnrol, FirstFactorResult, MakeEnrolmentLink,
    OpenSession, ReadEnrolment, VerifySecondFactor, totp,
};
use symbolon_core::request::Actor;
use symbolon_core::time::Wall;

use super::accounts::new_user;
use super::links::link_secret;
use super::*;

/// The default grace period.
const GRACE_S: u64 = 7 * DAY_S;
/// Nodes also accept the next TOTP code, which a user's second enrolment within one script needs.
pub(super) const NEXT_CODE_S: u64 = 30;

fn policies_request(values: Value) -> SetPolicies {
    SetPolicies { values, replaces: true, author: None }
}

/// A temporary user to whom a policy applies.
pub(super) struct Enrollee {
    pub name: String,
    pub password: String,
}

impl Enrollee {
    /// Signs in with the password, which must result in an enrolment ticket that opens nothing else.
    fn enrolment_proof(&self, probe: &Probe, link: Option<&str>) -> Result<EnrolmentProof> {
        let Some(FirstFactorResult::Half(ticket)) = probe.log_in(&self.name, &self.password) else {
            bail!("a user who must set up a second factor did not receive an enrolment ticket");
        };
        let second_step = VerifySecondFactor { ticket: ticket.0.clone(), proof: factors::code_proof("000000") };
        ensure!(
            probe.evaluate(OpenSession { cookie: ticket.0.clone() }).is_err() && probe.evaluate(second_step).is_err(),
            "an enrolment ticket opens a session"
        );
        let proof = EnrolmentProof { ticket: ticket.0, link: link.map(|link| link.to_owned().into()) };
        ensure!(
            probe.evaluate(ReadEnrolment(proof.clone())).is_ok(),
            "a second factor that should be invalid is still in force"
        );
        Ok(proof)
    }

    /// The request that sets up a new authenticator app with its code of `ahead_s` from now; `None` if it is refused.
    fn enrolment_request(&self, probe: &Probe, link: Option<&str>, ahead_s: u64) -> Result<Option<Enrol>> {
        let proof = self.enrolment_proof(probe, link)?;
        let Ok(started) = probe.evaluate(BeginAuthenticatorEnrolment(proof.clone())) else { return Ok(None) };
        let secret = BASE32_NOPAD.decode(started.secret.as_bytes())?;
        let code = totp::code(&secret, Wall::from_seconds(probe.now_s() + ahead_s));
        let factor = FactorToEnrol::Authenticator { hidden: started.hidden, code };
        Ok(Some(Enrol { proof, user: self.name.clone(), factor }))
    }

    fn can_enrol(&self, probe: &Probe, link: Option<&str>) -> Result<bool> {
        Ok(self.enrolment_request(probe, link, 0)?.is_some())
    }
}

impl ScriptRunner {
    async fn restore_policies(&mut self) -> Result<()> {
        self.request(policies_request(json!({}))).await?;
        self.ledger.requires_two_factors = false;
        self.replica.await_agreement().await;
        Ok(())
    }

    /// Requires two factors of everyone, and presents all sessions, codes and tokens. With peers, another node saves a
    /// laxer policy concurrently, once before and once after the strict one.
    pub(crate) async fn require_two_factors(&mut self) -> Result<()> {
        self.pick_grant().await?;
        for is_strict_here in [true, false] {
            self.replica.await_agreement().await;
            let (strict, lax) = (json!({ "two_factor": "everyone" }), json!({ "two_factor_grace_days": 30 }));
            let (here, there) =
                if is_strict_here || !self.replica.has_peer() { (strict, lax) } else { (lax, strict) };
            if self.replica.has_peer() {
                self.replica.spawn_at_peer(policies_request(there));
            }
            self.request(policies_request(here)).await?;
            self.replica.await_agreement().await;
            self.ledger.requires_two_factors = true;
            let (who, password) = (self.who, self.account().password.clone());
            ensure!(
                !matches!(self.probe().log_in(who, &password), Some(FirstFactorResult::In(_))),
                "{who} signed in with a password alone, although a policy requires two factors"
            );
            self.ledger.present_under_policy(&self.probe())?;
            self.restore_policies().await?;
        }
        self.require_strong_passwords()
    }

    /// An administrator cannot assign a common password.
    fn require_strong_passwords(&self) -> Result<()> {
        let accepts = |password| self.probe().evaluate(new_user("password-probe", password, json!({}))).is_ok();
        ensure!(accepts("kettle orbit mango"), "a passphrase was refused");
        ensure!(!accepts("password1234"), "a common password was accepted");
        Ok(())
    }

    /// A new member of a group that requires two factors enrols, loses the factor, and enrols again with a link.
    pub async fn enrol(&mut self) -> Result<()> {
        let user = Enrollee {
            name: format!("enrollee{}", self.ledger.script_count),
            password: self.probe().unique_string(),
        };
        let group = format!("guarded{}", self.ledger.script_count);
        self.request(EditGroup { name: group.clone(), fields: json!({}) }).await?;
        self.request(new_user(&user.name, &user.password, json!({}))).await?;
        self.request(policies_request(json!({ "two_factor_groups": [group] }))).await?;
        self.request(SetMembership { user: user.name.clone(), group, belongs: true }).await?;
        self.replica.await_agreement().await;
        let late = self.probe().advanced_by(GRACE_S + HOUR_S);
        ensure!(!user.can_enrol(&late, None)?, "a user can enrol without a link after the grace period");

        let first =
            || user.enrolment_request(&self.probe(), None, 0)?.context("a user cannot enrol during the grace period");
        let (own, other) = (first()?, first()?);
        if self.replica.has_peer() {
            self.replica.spawn_at_peer(other);
            self.request(own).await?;
            self.replica.await_agreement().await;
            let needs_link = !user.can_enrol(&self.probe(), None).context("after two concurrent first enrolments")?;
            ensure!(needs_link, "a user can enrol without a link after two concurrent first enrolments");
        } else {
            self.request(own).await?;
            self.request(ResetFactors { name: user.name.clone() }).await?;
        }

        let link = self.request(MakeEnrolmentLink { user: user.name.clone(), maker: Actor::Operator }).await?;
        let link = link_secret(&link.context("no enrolment link was created")?);
        match self.replica.http() {
            Some(node) => node.enrol_with_link(&user, &link).await?,
            None => {
                let enrolment = user.enrolment_request(&self.probe(), Some(&link), NEXT_CODE_S)?;
                self.request(enrolment.context("a valid enrolment link is rejected")?).await?;
            }
        }
        self.request(ResetFactors { name: user.name.clone() }).await?;
        for link in [None, Some(link.as_str())] {
            ensure!(!user.can_enrol(&self.probe(), link)?, "a user can enrol without a new link after a reset");
        }
        self.restore_policies().await
    }
}

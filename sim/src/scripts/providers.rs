//! Scripts in which users sign in through a simulated OpenID provider or LDAP directory.

use std::collections::BTreeMap;

use symbolon_core::admin::SetDisabled;
use symbolon_core::config::Upstream;
use symbolon_core::login::{
    ChangePassword, ExternalIdentity, FirstFactorResult, LinkPurpose, LinkUpstream, LogIn, LogInFromUpstream,
    MakeLink, MakeMailedLink, ReadLink,
};
use symbolon_core::oauth::{Form, StartUpstreamSignIn, UpstreamCallback};
use symbolon_core::request::{Actor, DirectoryResponse, Work, WorkResult};
use symbolon_core::testkit;

use super::jobs;
use super::keys::{HONEST_KEY, Jwt};
use super::links::link_secret;
use super::request::Request;
use super::*;
use crate::client::ADMINS;
use crate::environment::directory::{DIRECTORY_PASSWORD, SUPPORT_GROUP};

pub(super) const PROVIDER: &str = "partner";
pub(super) const DIRECTORY: &str = "directory";
const CLIENT_ID: &str = "symbolon";
/// Only members of this group at the upstream provider may sign in.
const STAFF: &str = "staff";

/// The inputs of an upstream callback: the browser's query and cookie, and the provider's ID token and userinfo.
#[derive(Clone)]
struct CallbackInputs {
    query: Request,
    cookie: Option<String>,
    id_token: Jwt,
    userinfo: Value,
}

pub(crate) fn upstream_settings(name: &str) -> Upstream {
    Upstream {
        name: name.into(),
        title: String::new(),
        issuer: format!("https://{name}.example"),
        client_id: CLIENT_ID.into(),
        client_secret: "a secret".to_owned().into(),
        adds_users: true,
        trusts_email: true,
        groups_claim: "groups".into(),
        groups: vec![(SUPPORT_GROUP.into(), HELP_DESK_GROUP.into())],
        allowed_groups: Vec::from_iter((name == PROVIDER).then(|| STAFF.into())),
        ..Upstream::default()
    }
}

/// Responds to a node's request to the provider.
fn provider_response(work: Work, callback: Option<&CallbackInputs>) -> WorkResult {
    let Work::Call(call) = work else { return jobs::run_job(work) };
    let issuer = upstream_settings(PROVIDER).issuer;
    let answer = match (call.address.rsplit('/').next(), callback) {
        (Some("token"), Some(callback)) => {
            json!({ "id_token": callback.id_token.to_signed(), "access_token": "opaque" })
        }
        (Some("userinfo"), Some(callback)) => callback.userinfo.clone(),
        (Some("jwks"), _) => HONEST_KEY.jwks(),
        _ => json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
            "userinfo_endpoint": format!("{issuer}/userinfo"),
            "jwks_uri": format!("{issuer}/jwks"),
        }),
    };
    WorkResult::Called { address: call.address, text: Some(answer.to_string().into()), is_new: true }
}

impl CallbackInputs {
    fn accepted_identity(&self, probe: &Probe) -> Option<ExternalIdentity> {
        let answer = Form::parse(self.query.query().as_bytes()).ok()?;
        let question =
            UpstreamCallback { upstream: PROVIDER.into(), answer, cookie: self.cookie.clone().map(Into::into) };
        probe.evaluate_with(question, &mut |work| provider_response(work, Some(self))).who.ok()
    }
}

impl Probe {
    /// Signs in at the upstream provider, for a page that needs a fresh sign-in, and returns the identity that the node
    /// accepts. Also checks that the node rejects flawed responses.
    fn sign_in_upstream(&self, userinfo: Value) -> Result<ExternalIdentity> {
        let leave = StartUpstreamSignIn { upstream: PROVIDER.into(), request: "to=/ui/account".into(), ties: None };
        let redirect = self.evaluate_with(leave, &mut |work| provider_response(work, None))?;
        let sent: BTreeMap<String, String> = serde_urlencoded::from_str(&redirect.address)?;
        let (state, nonce) = sent.get("state").zip(sent.get("nonce")).context("state or nonce is missing")?;
        let id_token =
            Jwt::new(self, &upstream_settings(PROVIDER).issuer, "").with_claim("sub", userinfo["sub"].clone());
        let valid = CallbackInputs {
            query: Request::default().with("code", "opaque").with("state", state),
            cookie: Some(redirect.cookie.to_string()),
            id_token: id_token.with_claim("aud", CLIENT_ID).with_claim("nonce", nonce.as_str()),
            userinfo,
        };
        let mut tokens = valid.id_token.invalid_variants(self);
        tokens.extend([
            ("with another nonce", valid.id_token.with_claim("nonce", "other")),
            ("without a nonce", id_token.with_claim("aud", CLIENT_ID)),
            ("with another authorized party (azp)", valid.id_token.with_claim("azp", "other")),
            ("from an old sign-in", valid.id_token.with_claim("auth_time", self.now_s() - HOUR_S)),
        ]);
        let invalid = [
            ("in another browser", CallbackInputs { cookie: Some("other".into()), ..valid.clone() }),
            ("in a browser without cookies", CallbackInputs { cookie: None, ..valid.clone() }),
            (
                "from another provider",
                CallbackInputs { query: valid.query.with("iss", "https://evil.example"), ..valid.clone() },
            ),
            ("with another user's userinfo", CallbackInputs { userinfo: json!({ "sub": "other" }), ..valid.clone() }),
        ];
        let tokens =
            tokens.into_iter().map(|(defect, id_token)| (defect, CallbackInputs { id_token, ..valid.clone() }));
        for (defect, callback) in tokens.chain(invalid) {
            ensure!(
                callback.accepted_identity(self).is_none(),
                "an ID token from an upstream provider is accepted {defect}"
            );
        }
        valid.accepted_identity(self).context("a valid response from an upstream provider is rejected")
    }

    pub(crate) fn may_create_link(&self, maker: &str, user: &str) -> bool {
        self.evaluate(MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::User(maker.into()) })
            .is_ok()
    }
}

impl ScriptRunner {
    /// An attacker signs in through the provider with the user's name and email address, and claims the
    /// administrators' group. They must not obtain the account, the address or the group. Half of the time, the user
    /// links that upstream account instead.
    pub(crate) async fn sign_in_by_provider(&mut self) -> Result<()> {
        let (who, account) = (self.who, self.account().clone());
        let mut identity = self.probe().sign_in_upstream(json!({
            "sub": self.probe().unique_string(),
            "preferred_username": who,
            "email": account.email,
            "email_verified": true,
            "groups": [ADMINS, SUPPORT_GROUP, STAFF],
            ExternalIdentity::OWN_GROUPS: [ADMINS],
        }))?;
        if self.once_in(2) {
            self.retitle(Task::SignInElsewhere, "PERSON links an upstream account and signs in with it");
            return self.link_upstream(identity).await;
        }
        // An earlier account with this name makes the new one wait for an administrator.
        if self.probe().evaluate(LogInFromUpstream(identity.clone())).is_err() {
            self.replica
                .request(LogInFromUpstream(identity.clone()))
                .await?
                .err()
                .context("it was refused before")?;
            let name = self.probe().view.users_awaiting_approval().next().map(str::to_owned);
            let name = name.context("a refused upstream account does not await approval")?;
            self.request(SetDisabled { name, disabled: false }).await?;
        }
        let first =
            self.request(LogInFromUpstream(identity.clone())).await?.signed_in().map(|logged_in| logged_in.session);
        let first = first.filter(|session| session.sub != account.sub && session.user != self.name());
        let first = first.with_context(|| format!("an upstream user with the same name is signed in as {who}"))?;
        ensure!(
            !self.probe().may_create_link(&first.user, testkit::USER),
            "an upstream provider can make a user an administrator"
        );
        // The verified address must still identify only its original owner.
        self.ledger.present_all(&self.probe())?;
        identity.claims.insert("groups".into(), json!([SUPPORT_GROUP]));
        ensure!(
            self.probe().evaluate(LogInFromUpstream(identity.clone())).is_err(),
            "a user who left the allowed group signed in through an upstream provider"
        );
        identity.claims.insert("groups".into(), json!([STAFF]));
        let again = self.request(LogInFromUpstream(identity.clone())).await?.signed_in();
        ensure!(
            again.is_some_and(|again| again.session.sub == first.sub),
            "two users were created for one upstream account"
        );
        ensure!(
            !self.probe().may_create_link(&first.user, &self.name()),
            "a user is still in a group that the upstream provider removed them from"
        );
        self.change_address_at_provider(&first.user, &mut identity).await?;
        if let Some(browser) = self.sign_in().await? {
            let tie = LinkUpstream { who: identity.clone(), session: browser.session };
            ensure!(self.probe().evaluate(tie).is_err(), "{who} can link another user's upstream account");
        }
        self.request(SetDisabled { name: first.user, disabled: true }).await?;
        ensure!(
            self.probe().evaluate(LogInFromUpstream(identity)).is_err(),
            "a disabled user signed in through an upstream provider"
        );
        Ok(())
    }

    /// The address of a user whom the provider created changes there, and then changes back. Each sign-in brings the
    /// current address, and permanently invalidates the links that were mailed to the previous one.
    async fn change_address_at_provider(&mut self, user: &str, identity: &mut ExternalIdentity) -> Result<()> {
        let [first, second] = [(); 2].map(|()| format!("{}@partner.example", self.probe().unique_string()));
        for address in [&first, &second] {
            identity.claims.insert("email".into(), json!(address));
            self.request(LogInFromUpstream(identity.clone())).await?;
            self.ledger.present_just_revoked(&self.probe())?;
            let like = MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
            let link = self.probe().evaluate(MakeMailedLink { like, address: address.clone() })?;
            let link = link_secret(&link.context("no link was created")?);
            let number = self.track(Credential::new(format!("a link emailed to {address}"), move |probe, _| {
                Ok(probe.evaluate(ReadLink { link: link.clone().into(), session: None }).is_ok())
            }))?;
            self.ledger.revoke_dependents(
                Dependency::Credential(number),
                "the email address has since changed at the provider",
            );
        }
        identity.claims.insert("email".into(), json!(first));
        self.request(LogInFromUpstream(identity.clone())).await?;
        self.ledger.present_just_revoked(&self.probe())
    }

    /// The user links an upstream account. Signing in with it replaces the password but not the second factor, and
    /// does not change the user's address.
    async fn link_upstream(&mut self, mut identity: ExternalIdentity) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return self.blocked() };
        let who = self.who;
        identity.claims.clear();
        identity.claims.insert("preferred_username".into(), json!("newcomer"));
        identity.claims.insert("email".into(), json!(format!("{}@partner.example", self.probe().unique_string())));
        let groups = Vec::from_iter(
            self.account().groups.contains(HELP_DESK_GROUP).then_some(SUPPORT_GROUP).into_iter().chain([STAFF]),
        );
        identity.claims.insert("groups".into(), json!(groups));
        self.request(LinkUpstream { who: identity.clone(), session: browser.session }).await?;
        self.request(LogInFromUpstream(identity.clone())).await?;
        self.ledger.present_all(&self.probe())?;
        let credential = Credential::new(format!("{who}'s upstream account"), move |probe, ledger| {
            match probe.evaluate(LogInFromUpstream(identity.clone())) {
                Ok(FirstFactorResult::In(logged_in)) if logged_in.session.user == who.to_string() => {
                    let has_factor = ledger.users.get(&who).is_some_and(|account| account.authenticator.is_some());
                    ensure!(!has_factor, "the upstream sign-in started a session without the second factor");
                    Ok(true)
                }
                Ok(FirstFactorResult::Half(_)) => Ok(true),
                Ok(FirstFactorResult::In(_)) | Err(_) => Ok(false),
            }
        });
        self.track(credential.revoked_with([Dependency::Account(who)]).requires(Precondition::Enabled(who))).map(drop)
    }

    pub(crate) async fn sign_in_by_directory(&mut self) -> Result<()> {
        let log_in = || LogIn { username: "clerk".into(), password: DIRECTORY_PASSWORD.to_owned().into() };
        let session = self
            .request(log_in())
            .await?
            .signed_in()
            .context("a second factor is required, but the user has none")?
            .session;
        let probe = self.probe();
        for (name, password) in [("clerk", ""), ("clerk", "a guess"), ("retired", DIRECTORY_PASSWORD)] {
            ensure!(
                probe.log_in(name, password).is_none(),
                "directory user {name} was able to sign in with {password:?}"
            );
        }
        for answer in [DirectoryResponse::Nobody, DirectoryResponse::Silent] {
            let mut outside = |work| match work {
                Work::AskDirectory(_) => WorkResult::Attested(answer.clone()),
                other => jobs::run_job(other),
            };
            ensure!(
                probe.evaluate_with(log_in(), &mut outside).is_err(),
                "a directory user signed in without confirmation from the directory"
            );
        }
        let name = session.user.clone();
        let is_changed = probe.evaluate(ChangePassword { session, password: probe.unique_string().into() }).is_ok();
        ensure!(
            !is_changed && !probe.may_create_link(testkit::USER, &name),
            "a directory user's password can be changed locally"
        );
        self.request(SetDisabled { name: name.clone(), disabled: true }).await?;
        ensure!(self.probe().evaluate(log_in()).is_err(), "a disabled user signed in through the directory");
        self.request(SetDisabled { name, disabled: false }).await
    }
}

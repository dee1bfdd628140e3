//! Errands in which people sign in through an upstream OpenID provider or an LDAP directory. This module simulates
//! both.

use std::collections::BTreeMap;

use symbolon_core::admin::SetDisabled;
use symbolon_core::ask::{Actor, Attested, Inquiry, Work, Worked};
use symbolon_core::config::Upstream;
use symbolon_core::login::{
    ChangePassword, LinkPurpose, LogIn, LogInFromUpstream, MakeLink, MakeMailedLink, Passed, ReadLink, TieUpstream,
    Vouched,
};
use symbolon_core::oauth::{ComeBack, Form, LeaveFor};
use symbolon_core::testkit;

use super::keys::{Jwt, OWN};
use super::links::value_of;
use super::request::Request;
use super::*;
use crate::worlds::{ADMINS, simulated};

pub(super) const PROVIDER: &str = "partner";
pub(super) const DIRECTORY: &str = "directory";
const CLIENT_ID: &str = "symbolon";
pub(crate) const DIRECTORY_PASSWORD: &str = "directory user password";
/// The only group of the upstream provider that is mapped to a local group. Its members become helpers.
pub(super) const SUPPORT: &str = "support";
/// Only members of this group at the upstream provider may sign in.
const STAFF: &str = "staff";

/// The data that a node gets when a person returns from the provider: the browser's query and cookie, and the
/// provider's ID token and userinfo.
#[derive(Clone)]
struct Return {
    query: Request,
    cookie: Option<String>,
    id_token: Jwt,
    userinfo: Value,
}

pub(crate) fn settings(name: &str) -> Upstream {
    Upstream {
        name: name.into(),
        title: String::new(),
        issuer: format!("https://{name}.example"),
        client_id: CLIENT_ID.into(),
        client_secret: "a secret".to_owned().into(),
        adds_users: true,
        trusts_email: true,
        groups_claim: "groups".into(),
        groups: vec![(SUPPORT.into(), HELPERS.into())],
        allowed_groups: Vec::from_iter((name == PROVIDER).then(|| STAFF.into())),
        ..Upstream::default()
    }
}

/// The directory of simulated nodes. It knows `clerk`, and `retired`, whose account has ended. Like many real ones, it
/// reports success for an empty password (RFC 4513, section 5.1.2).
pub fn directory(inquiry: &Inquiry) -> Attested {
    let name = match inquiry {
        Inquiry::Password { username, password } if [DIRECTORY_PASSWORD, ""].contains(&password.as_str()) => username,
        Inquiry::Password { .. } => return Attested::Nobody,
        Inquiry::Named { username: name } | Inquiry::Person { subject: name } => name,
        Inquiry::Principal { principal } => return kerberos::by_principal(principal),
    };
    let claim = match name.as_str() {
        "clerk" => ("preferred_username".to_owned(), json!(name)),
        "retired" => (Vouched::STAYS_OUT.to_owned(), json!(Vouched::HAS_ENDED)),
        name if kerberos::USERS.contains(&name) => return kerberos::entry(name, DirectoryState::Normal),
        _ => return rechecks::entry(name),
    };
    Attested::Person { subject: name.clone(), claims: [claim].into_iter().collect() }
}

/// Answers a call of a node to the provider.
fn provider(work: Work, back: Option<&Return>) -> Worked {
    let Work::Call(call) = work else { return simulated::work(work) };
    let issuer = settings(PROVIDER).issuer;
    let answer = match (call.address.rsplit('/').next(), back) {
        (Some("token"), Some(back)) => json!({ "id_token": back.id_token.signed(), "access_token": "opaque" }),
        (Some("userinfo"), Some(back)) => back.userinfo.clone(),
        (Some("jwks"), _) => OWN.jwks(),
        _ => json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
            "userinfo_endpoint": format!("{issuer}/userinfo"),
            "jwks_uri": format!("{issuer}/jwks"),
        }),
    };
    Worked::Called { address: call.address, text: Some(answer.to_string().into()), is_new: true }
}

impl Return {
    fn vouched(&self, probe: &Probe) -> Option<Vouched> {
        let answer = Form::parse(self.query.query().as_bytes()).ok()?;
        let question = ComeBack { upstream: PROVIDER.into(), answer, cookie: self.cookie.clone().map(Into::into) };
        probe.ask_with(question, &mut |work| provider(work, Some(self))).who.ok()
    }
}

impl Probe {
    /// Signs in at the upstream provider, for a page that needs a fresh sign-in, and returns the identity that the node
    /// accepts. Also checks that the node rejects flawed responses.
    fn travel(&self, userinfo: Value) -> Result<Vouched> {
        let leave = LeaveFor { upstream: PROVIDER.into(), request: "to=/ui/account".into(), ties: None };
        let left = self.ask_with(leave, &mut |work| provider(work, None))?;
        let sent: BTreeMap<String, String> = serde_urlencoded::from_str(&left.address)?;
        let (state, nonce) = sent.get("state").zip(sent.get("nonce")).context("state or nonce is missing")?;
        let id_token = Jwt::new(self, &settings(PROVIDER).issuer, "").with("sub", userinfo["sub"].clone());
        let right = Return {
            query: Request::default().with("code", "opaque").with("state", state),
            cookie: Some(left.cookie.to_string()),
            id_token: id_token.with("aud", CLIENT_ID).with("nonce", nonce.as_str()),
            userinfo,
        };
        let mut tokens = right.id_token.flawed(self);
        tokens.extend([
            ("with another nonce", right.id_token.with("nonce", "other")),
            ("without a nonce", id_token.with("aud", CLIENT_ID)),
            ("with another authorized party (azp)", right.id_token.with("azp", "other")),
            ("from an old sign-in", right.id_token.with("auth_time", self.now_s() - HOUR_S)),
        ]);
        let flawed = [
            ("in another browser", Return { cookie: Some("other".into()), ..right.clone() }),
            ("in a browser without cookies", Return { cookie: None, ..right.clone() }),
            (
                "from another provider",
                Return { query: right.query.with("iss", "https://evil.example"), ..right.clone() },
            ),
            ("with another user's userinfo", Return { userinfo: json!({ "sub": "other" }), ..right.clone() }),
        ];
        let tokens = tokens.into_iter().map(|(flaw, id_token)| (flaw, Return { id_token, ..right.clone() }));
        for (flaw, back) in tokens.chain(flawed) {
            ensure!(back.vouched(self).is_none(), "an ID token from an upstream provider is accepted {flaw}");
        }
        right.vouched(self).context("a valid response from an upstream provider is rejected")
    }

    pub fn may_help(&self, maker: &str, user: &str) -> bool {
        self.ask(MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::User(maker.into()) })
            .is_ok()
    }
}

impl Caller {
    /// Somebody signs in through the provider with the person's name and e-mail address, and claims the administrators'
    /// group. They must get neither the person's account, nor their address, nor that group. In half of the errands, the
    /// person links that upstream account to their own instead.
    pub async fn sign_in_elsewhere(&mut self) -> Result<()> {
        let (who, account) = (self.who, self.account().clone());
        let mut vouched = self.probe().travel(json!({
            "sub": self.probe().unique(),
            "preferred_username": who,
            "email": account.email,
            "email_verified": true,
            "groups": [ADMINS, SUPPORT, STAFF],
            Vouched::OWN_GROUPS: [ADMINS],
        }))?;
        if self.once_in(2) {
            return self.tie(vouched).await;
        }
        let first =
            self.ask(LogInFromUpstream(vouched.clone())).await?.signed_in().map(|logged_in| logged_in.session);
        let first = first.filter(|session| session.sub != account.sub && session.user != self.name());
        let first = first.with_context(|| format!("an upstream user with the same name is signed in as {who}"))?;
        ensure!(
            !self.probe().may_help(&first.user, testkit::USER),
            "an upstream provider can make a user an administrator"
        );
        // The person's verified address must still lead to them alone.
        self.ledger.present_all(&self.probe())?;
        vouched.claims.insert("groups".into(), json!([SUPPORT]));
        ensure!(
            self.probe().ask(LogInFromUpstream(vouched.clone())).is_err(),
            "a user who left the allowed group signed in through an upstream provider"
        );
        vouched.claims.insert("groups".into(), json!([STAFF]));
        let again = self.ask(LogInFromUpstream(vouched.clone())).await?.signed_in();
        ensure!(
            again.is_some_and(|again| again.session.sub == first.sub),
            "two users were created for one upstream account"
        );
        ensure!(
            !self.probe().may_help(&first.user, &self.name()),
            "a user is still in a group that the upstream provider removed them from"
        );
        self.change_address_at_provider(&first.user, &mut vouched).await?;
        if let Some(browser) = self.sign_in().await? {
            let tie = TieUpstream { who: vouched.clone(), session: browser.session };
            ensure!(self.probe().ask(tie).is_err(), "{who} can link another user's upstream account");
        }
        self.ask(SetDisabled { name: first.user, disabled: true }).await?;
        ensure!(
            self.probe().ask(LogInFromUpstream(vouched)).is_err(),
            "a disabled user signed in through an upstream provider"
        );
        Ok(())
    }

    /// The address of a user whom the provider created changes there, and then changes back. Each sign-in brings the
    /// current address, and permanently invalidates the links that were mailed to the previous one.
    async fn change_address_at_provider(&mut self, user: &str, vouched: &mut Vouched) -> Result<()> {
        let [first, second] = [(); 2].map(|()| format!("{}@partner.example", self.probe().unique()));
        for address in [&first, &second] {
            vouched.claims.insert("email".into(), json!(address));
            self.ask(LogInFromUpstream(vouched.clone())).await?;
            self.ledger.present_just_ended(&self.probe())?;
            let like = MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::Operator };
            let link = self.probe().ask(MakeMailedLink { like, address: address.clone() })?;
            let link = value_of(&link.context("no link was created")?);
            let number = self.hold(Credential::new(format!("a link emailed to {address}"), move |probe, _| {
                Ok(probe.ask(ReadLink { link: link.clone().into(), session: None }).is_ok())
            }))?;
            self.ledger.end(Tie::Credential(number), "the email address has since changed at the provider");
        }
        vouched.claims.insert("email".into(), json!(first));
        self.ask(LogInFromUpstream(vouched.clone())).await?;
        self.ledger.present_just_ended(&self.probe())
    }

    /// The person links an account at the provider to their own. Signing in with it replaces the password, but not the
    /// second factor, and does not change the person's address.
    async fn tie(&mut self, mut vouched: Vouched) -> Result<()> {
        let Some(browser) = self.sign_in().await? else { return Ok(()) };
        let who = self.who;
        vouched.claims.clear();
        vouched.claims.insert("preferred_username".into(), json!("newcomer"));
        vouched.claims.insert("email".into(), json!(format!("{}@partner.example", self.probe().unique())));
        let groups =
            Vec::from_iter(self.account().groups.contains(HELPERS).then_some(SUPPORT).into_iter().chain([STAFF]));
        vouched.claims.insert("groups".into(), json!(groups));
        self.ask(TieUpstream { who: vouched.clone(), session: browser.session }).await?;
        self.ask(LogInFromUpstream(vouched.clone())).await?;
        self.ledger.present_all(&self.probe())?;
        let credential = Credential::new(format!("{who}'s upstream account"), move |probe, ledger| {
            match probe.ask(LogInFromUpstream(vouched.clone())) {
                Ok(Passed::In(logged_in)) if logged_in.session.user == who.to_string() => {
                    let has_factor = ledger.people.get(&who).is_some_and(|account| account.authenticator.is_some());
                    ensure!(!has_factor, "the upstream sign-in started a session without the second factor");
                    Ok(true)
                }
                Ok(Passed::Half(_)) => Ok(true),
                Ok(Passed::In(_)) | Err(_) => Ok(false),
            }
        });
        self.hold(credential.ends_with([Tie::Account(who)]).needs(Gate::Enabled(who))).map(drop)
    }

    pub async fn sign_in_by_directory(&mut self) -> Result<()> {
        let log_in = || LogIn { username: "clerk".into(), password: DIRECTORY_PASSWORD.to_owned().into() };
        let session = self
            .ask(log_in())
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
        for answer in [Attested::Nobody, Attested::Silent] {
            let mut outside = |work| match work {
                Work::AskDirectory(_) => Worked::Attested(answer.clone()),
                other => simulated::work(other),
            };
            ensure!(
                probe.ask_with(log_in(), &mut outside).is_err(),
                "a directory user signed in without confirmation from the directory"
            );
        }
        let name = session.user.clone();
        let is_changed = probe.ask(ChangePassword { session, password: probe.unique().into() }).is_ok();
        ensure!(
            !is_changed && !probe.may_help(testkit::USER, &name),
            "a directory user's password can be changed locally"
        );
        self.ask(SetDisabled { name: name.clone(), disabled: true }).await?;
        ensure!(self.probe().ask(log_in()).is_err(), "a disabled user signed in through the directory");
        self.ask(SetDisabled { name, disabled: false }).await
    }
}

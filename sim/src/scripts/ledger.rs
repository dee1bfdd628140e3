//! The reference model for scripts: the users and apps that exist, the credentials that nodes issued, and which of
//! those are revoked.

use std::collections::{BTreeMap, BTreeSet};

use symbolon_core::state::Sub;

use super::codes::IssuedCode;
use super::grants::Grant;
use super::sessions::BrowserSession;
use super::*;
use crate::client::ADMINS;

/// Within this time before and after its expiry, a node may either accept or refuse a credential, because the clocks of
/// nodes differ.
pub(super) const EXPIRY_MARGIN_S: u64 = 5;
/// A revoked credential is presented again in the next script, and then once per this many scripts.
const RECHECK_INTERVAL: usize = 4;

#[derive(Default)]
pub struct Ledger {
    pub(super) users: BTreeMap<ScriptUser, Account>,
    /// The secret of each registered app; empty if the app has none.
    pub(super) secrets: BTreeMap<App, String>,
    /// The time of the latest registration of any app.
    pub(super) registered_s: u64,
    /// The access rules of each app. An app has several rules if administrators set them concurrently.
    pub(super) rules: BTreeMap<App, Vec<ExpectedRule>>,
    /// Every `sub` that an app has received, with the number of its account, and whether it is pairwise.
    pub(super) subjects: BTreeMap<String, (usize, bool)>,
    pub(super) sessions: Vec<BrowserSession>,
    pub(super) codes: Vec<IssuedCode>,
    pub(super) grants: Vec<Grant>,
    /// Password links, each with its credential number and user.
    pub(super) links: Vec<(usize, ScriptUser, String)>,
    /// The host of the mail server that was saved last.
    pub(super) mail_host: Option<String>,
    /// Whether a policy requires two-factor authentication of everyone.
    pub(super) requires_two_factors: bool,
    /// Whether the export that `repeat-import` uses has already been imported.
    pub(super) has_imported: bool,
    /// The number of scripts so far.
    pub(super) script_count: usize,
    /// The title and outcome of the latest script, for its row in the timeline.
    pub(crate) title: SharedTitle,
    credentials: Vec<Credential>,
}

/// The expected state of a user's account.
#[derive(Clone)]
pub(super) struct Account {
    /// Distinguishes this account from deleted ones with the same login name.
    pub number: usize,
    pub sub: Sub,
    pub password: String,
    pub email: String,
    pub is_email_verified: bool,
    /// The number of the credential for the latest verified address.
    pub address_number: usize,
    pub is_disabled: bool,
    pub groups: BTreeSet<&'static str>,
    pub denied: BTreeSet<App>,
    /// The scopes that the user has granted to each app.
    pub consents: BTreeSet<(App, &'static str)>,
    /// The user's TOTP secret. Its codes up to the time `codes_used_s` have been used.
    pub authenticator: Option<Vec<u8>>,
    pub codes_used_s: u64,
    /// Whether an administrator has reset the user's second factor.
    pub needs_enrolment: bool,
    pub recovery_codes: Vec<String>,
    pub passkey: Option<keys::Key>,
}

#[derive(Clone, Default)]
pub(super) struct ExpectedRule {
    pub groups: Option<Vec<&'static str>>,
    pub wants_second_factor: bool,
}

/// Something that a credential depends on. When it ends, the credential is permanently invalid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dependency {
    Everything,
    /// All sessions of the user, and the codes and tokens derived from them.
    Sessions(ScriptUser),
    /// The links that the user created. They end with the sessions, except at the setup of a first factor.
    CreatedLinks(ScriptUser),
    Account(ScriptUser),
    Password(ScriptUser),
    Address(ScriptUser),
    Membership(ScriptUser, &'static str),
    RecoveryCodes(ScriptUser),
    Passkey(ScriptUser),
    App(App),
    FormerSecret(App),
    /// All of the app's codes and tokens for this user.
    Access(ScriptUser, App),
    /// The code with this number, and all tokens that came from it.
    Grant(usize),
    /// The credential with this number. Each credential depends on itself.
    Credential(usize),
}

/// A condition that a credential needs. Unlike with a [`Dependency`], the credential works again once the condition holds
/// again.
#[derive(Clone, Copy)]
pub(super) enum Precondition {
    Enabled(ScriptUser),
    NoAdministrator(ScriptUser),
    /// The user may use the app after signing in with this many factors.
    MayUse(ScriptUser, App, u8),
    /// A sign-in with this many factors satisfies the policies.
    MeetsPolicy(ScriptUser, u8),
    /// The other user may create password links for this one.
    HelpedByOther(ScriptUser),
}

/// Presents a credential to a node, and returns whether the node accepts it. An error means that the answer is wrong
/// whether or not the credential is valid.
type PresentFn = Box<dyn Fn(&Probe, &Ledger) -> Result<bool> + Send + Sync>;

/// Anything that a caller can present: a password, a cookie, a code, a token, a link.
pub(super) struct Credential {
    label: String,
    present: PresentFn,
    dependencies: Vec<Dependency>,
    preconditions: Vec<Precondition>,
    expires_s: Option<u64>,
    /// The number of the script that revoked the credential, and the reason.
    revocation: Option<(usize, &'static str)>,
}

impl Account {
    /// Whether a sign-in with this many factors counts as two-factor authentication. A passkey by itself is two.
    fn has_two_factors(&self, factors: u8) -> bool {
        self.authenticator.is_some() || self.passkey.is_some() && factors == 2
    }
}

impl ScriptUser {
    pub(super) fn other(self) -> ScriptUser {
        if self == ScriptUser::Jan { ScriptUser::Jana } else { ScriptUser::Jan }
    }
}

impl Credential {
    pub fn new(what: String, present: impl Fn(&Probe, &Ledger) -> Result<bool> + Send + Sync + 'static) -> Self {
        let present = Box::new(present);
        Credential {
            label: what,
            present,
            dependencies: Vec::new(),
            preconditions: Vec::new(),
            expires_s: None,
            revocation: None,
        }
    }

    pub(crate) fn revoked_with(mut self, dependencies: impl IntoIterator<Item = Dependency>) -> Self {
        self.dependencies.extend(dependencies);
        self
    }

    pub(crate) fn requires(mut self, condition: Precondition) -> Self {
        self.preconditions.push(condition);
        self
    }

    pub fn expires_at(self, expires_s: u64) -> Self {
        Credential { expires_s: Some(expires_s), ..self }
    }

    /// Marks the credential as already revoked by this script.
    pub fn revoked_by(self, script: usize, why: &'static str) -> Self {
        Credential { revocation: Some((script, why)), ..self }
    }

    /// Makes the credential invalid once the user is signed out everywhere.
    pub fn for_user(self, user: ScriptUser) -> Self {
        self.revoked_with([Dependency::Everything, Dependency::Sessions(user)])
    }

    /// Binds the credential to this app's access to the user's account. It is revoked with that access, and is
    /// accepted only while the user may use the app after signing in with this many factors.
    pub fn for_app(self, user: ScriptUser, app: App, factors: u8) -> Self {
        self.for_user(user)
            .revoked_with([Dependency::App(app), Dependency::Access(user, app)])
            .requires(Precondition::MayUse(user, app, factors))
    }
}

impl Ledger {
    /// Records a new credential, and returns its number. Probes check the credential now, and with the clock set to
    /// just before and just after its expiry.
    pub(super) fn track(&mut self, probe: &Probe, credential: Credential) -> Result<usize> {
        self.check_credential(probe, &credential)?;
        if let Some(left_s) = credential.expires_s.map(|expires_s| expires_s.saturating_sub(probe.now_s())) {
            for after_s in [left_s.saturating_sub(EXPIRY_MARGIN_S), left_s + EXPIRY_MARGIN_S] {
                self.check_credential(&probe.advanced_by(after_s), &credential)
                    .with_context(|| format!("{after_s} s later"))?;
            }
        }
        let number = self.credentials.len();
        self.credentials.push(credential.revoked_with([Dependency::Credential(number), Dependency::Grant(number)]));
        Ok(number)
    }

    pub(super) fn revoke_dependents(&mut self, dependency: Dependency, why: &'static str) {
        self.revoke_direct_dependents(dependency, why);
        if let Dependency::Sessions(user) = dependency {
            self.revoke_direct_dependents(Dependency::CreatedLinks(user), why);
        }
    }

    /// Like [`Ledger::revoke_dependents`], without the dependencies that normally end together with this one.
    pub(super) fn revoke_direct_dependents(&mut self, dependency: Dependency, why: &'static str) {
        for credential in
            self.credentials.iter_mut().filter(|credential| credential.dependencies.contains(&dependency))
        {
            credential.revocation.get_or_insert((self.script_count, why));
        }
    }

    /// Makes an ended credential valid again, because an administrator has set the same value a second time.
    pub(super) fn reinstate(&mut self, number: usize) {
        self.credentials[number].revocation = None;
    }

    /// Lets a credential expire at this time at the latest.
    pub(super) fn cap_expiry(&mut self, number: usize, expires_s: u64) {
        let known = &mut self.credentials[number].expires_s;
        *known = Some(known.map_or(expires_s, |known| known.min(expires_s)));
    }

    /// Whether a credential is valid now and will not expire during the script.
    pub(super) fn is_valid(&self, number: usize, probe: &Probe) -> bool {
        self.rejection_reason(&self.credentials[number], probe.now_s() + 2 * EXPIRY_MARGIN_S).is_none()
    }

    pub(super) fn present_all(&self, probe: &Probe) -> Result<()> {
        let is_due = |(number, credential): &(usize, &Credential)| {
            let is_old = credential.revocation.is_some_and(|(script, _)| script + 1 < self.script_count);
            !is_old || (number + self.script_count).is_multiple_of(RECHECK_INTERVAL)
        };
        self.credentials.iter().enumerate().filter(is_due).try_for_each(|(_, one)| self.check_credential(probe, one))
    }

    /// Presents the sessions, codes and tokens, which are the credentials that a policy suspends.
    pub(super) fn present_under_policy(&self, probe: &Probe) -> Result<()> {
        let is_affected =
            |condition: &Precondition| matches!(condition, Precondition::MayUse(..) | Precondition::MeetsPolicy(..));
        let affected = self.credentials.iter().filter(|credential| credential.preconditions.iter().any(is_affected));
        affected
            .filter(|credential| credential.revocation.is_none())
            .try_for_each(|one| self.check_credential(probe, one))
    }

    pub(super) fn present_just_revoked(&self, probe: &Probe) -> Result<()> {
        let is_new =
            |credential: &&Credential| credential.revocation.is_some_and(|(script, _)| script == self.script_count);
        self.credentials.iter().filter(is_new).try_for_each(|credential| self.check_credential(probe, credential))
    }

    fn check_credential(&self, probe: &Probe, credential: &Credential) -> Result<()> {
        let Credential { label: what, present, expires_s, .. } = credential;
        if expires_s.is_some_and(|expires_s| expires_s.abs_diff(probe.now_s()) < EXPIRY_MARGIN_S) {
            return Ok(());
        }
        let works = present(probe, self).with_context(|| what.clone())?;
        match self.rejection_reason(credential, probe.now_s()) {
            Some(why) if works => bail!("{what} is accepted, although {why}"),
            None if !works => bail!("{what} is rejected, although it is still valid"),
            Some(_) | None => Ok(()),
        }
    }

    /// The reason why a credential must not work at this time.
    fn rejection_reason(&self, credential: &Credential, now_s: u64) -> Option<&'static str> {
        let has_expired = credential.expires_s.is_some_and(|expires_s| expires_s <= now_s);
        let ended = credential.revocation.map(|(_, why)| why).or(has_expired.then_some("it has expired"));
        ended.or_else(|| credential.preconditions.iter().find_map(|condition| self.unmet_reason(*condition)))
    }

    /// The reason why this condition does not hold now. `None` if it holds.
    pub(super) fn unmet_reason(&self, condition: Precondition) -> Option<&'static str> {
        let enabled = |user| self.users.get(&user).filter(|account| !account.is_disabled);
        let is_in = |user, group| enabled(user).is_some_and(|account| account.groups.contains(group));
        let (is_open, why) = match condition {
            Precondition::Enabled(user) => (enabled(user).is_some(), "the user is disabled"),
            Precondition::NoAdministrator(user) => (!is_in(user, ADMINS), "the user is an administrator"),
            Precondition::MeetsPolicy(user, factors) => (
                !self.requires_two_factors || enabled(user).is_some_and(|account| account.has_two_factors(factors)),
                "a policy requires two factors",
            ),
            Precondition::MayUse(user, app, factors) => (
                enabled(user).is_some_and(|account| self.has_app_access(account, app, factors)),
                "the user does not have access to the app",
            ),
            Precondition::HelpedByOther(user) => {
                let is_ordinary = !is_in(user, ADMINS) && !is_in(user, HELP_DESK_GROUP);
                let may = is_in(user.other(), ADMINS) || is_ordinary && is_in(user.other(), HELP_DESK_GROUP);
                (may, "its creator is not allowed to create links for this user")
            }
        };
        (!is_open).then_some(why)
    }

    fn has_app_access(&self, account: &Account, app: App, factors: u8) -> bool {
        let admits = |rule: &ExpectedRule| {
            rule.groups.as_ref().is_none_or(|groups| groups.iter().any(|group| account.groups.contains(group)))
                && (!rule.wants_second_factor || account.has_two_factors(factors))
        };
        let meets_policy =
            !account.needs_enrolment && (!self.requires_two_factors || account.has_two_factors(factors));
        meets_policy && !account.denied.contains(&app) && self.rules.get(&app).into_iter().flatten().all(admits)
    }
}

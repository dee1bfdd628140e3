//! The callers' own record of a run: the people and apps that administrators made, the credentials that nodes gave
//! out, and which of them have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use symbolon_core::state::Sub;

use super::codes::IssuedCode;
use super::grants::Grant;
use super::sessions::SignedIn;
use super::*;
use crate::worlds::ADMINS;

/// Within this time before and after its expiry, a node may either accept or refuse a credential, because the clocks of
/// nodes differ.
pub(super) const MARGIN_S: u64 = 5;
/// A credential that has ended is presented again in the next errand, and after that once in this many errands.
const REVISIT: usize = 4;

/// The login name of a person in errands. One name is a prefix of the other, to catch lookups that match by prefix.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Who {
    #[default]
    Jan,
    Jana,
}

#[derive(Default)]
pub struct Ledger {
    pub(super) people: BTreeMap<Who, Account>,
    /// The secret of each registered app; empty if the app has none.
    pub(super) secrets: BTreeMap<App, String>,
    /// The time of the latest registration of any app.
    pub(super) registered_s: u64,
    /// The access rules of each app. An app has several rules if administrators set them concurrently.
    pub(super) rules: BTreeMap<App, Vec<Rule>>,
    /// Every `sub` that an app has received, with the number of its account, and whether it is pairwise.
    pub(super) subjects: BTreeMap<String, (usize, bool)>,
    pub(super) sessions: Vec<SignedIn>,
    pub(super) codes: Vec<IssuedCode>,
    pub(super) grants: Vec<Grant>,
    /// Password links, each with the number of its credential and its person.
    pub(super) links: Vec<(usize, Who, String)>,
    /// The host of the mail server that was saved last.
    pub(super) mail_host: Option<String>,
    /// Whether a policy requires two-factor authentication of everyone.
    pub(super) requires_two_factors: bool,
    /// Whether an errand has imported the export that `repeat-import` repeats.
    pub(super) has_imported: bool,
    /// The number of errands so far.
    pub(super) errands: usize,
    credentials: Vec<Credential>,
}

/// A person, from the moment at which they are added until they are deleted.
#[derive(Clone)]
pub(super) struct Account {
    /// A number that distinguishes this person from earlier ones with the same login name.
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
    /// The scopes that the person has allowed each app.
    pub consents: BTreeSet<(App, &'static str)>,
    /// The secret of the person's authenticator app. Its codes are used up until the time `codes_used_s`.
    pub authenticator: Option<Vec<u8>>,
    pub codes_used_s: u64,
    pub recovery_codes: Vec<String>,
    pub passkey: Option<keys::Key>,
}

#[derive(Clone, Default)]
pub(super) struct Rule {
    pub groups: Option<Vec<&'static str>>,
    pub wants_second_factor: bool,
}

/// Something that a credential depends on. When it ends, the credential is invalid for ever.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tie {
    Everything,
    /// All sessions of the person, and the codes and tokens that came from them.
    Sessions(Who),
    /// The links that the user created. They end with the sessions, except at the setup of a first factor.
    CreatedLinks(Who),
    Account(Who),
    Password(Who),
    Address(Who),
    Membership(Who, &'static str),
    RecoveryCodes(Who),
    Passkey(Who),
    App(App),
    FormerSecret(App),
    /// The app's access to the person's account: all its codes and tokens for that person.
    Access(Who, App),
    /// The code with this number, and all tokens that came from it.
    Grant(usize),
    /// The credential with this number. Each credential is tied to itself.
    Credential(usize),
}

/// A condition that a credential needs. Unlike with a [`Tie`], the credential works again once the condition holds
/// again.
#[derive(Clone, Copy)]
pub(super) enum Gate {
    Enabled(Who),
    NoAdministrator(Who),
    /// The person may use the app after a sign-in with this many factors.
    MayUse(Who, App, u8),
    /// A sign-in with this many factors satisfies the policies.
    MeetsPolicy(Who, u8),
    /// The other person may make password links for this one.
    HelpedByOther(Who),
}

/// Presents a credential to a node, and returns whether the node accepts it. An error means that the answer is wrong
/// whether or not the credential is valid.
type Present = Box<dyn Fn(&Probe, &Ledger) -> Result<bool> + Send + Sync>;

/// Anything that a caller can present: a password, a cookie, a code, a token, a link.
pub(super) struct Credential {
    what: String,
    present: Present,
    ties: Vec<Tie>,
    gates: Vec<Gate>,
    expires_s: Option<u64>,
    /// The number of the errand that ended the credential, and the reason.
    ended: Option<(usize, &'static str)>,
}

impl Account {
    /// Whether a sign-in with this many factors counts as two-factor authentication. A passkey by itself is two.
    fn has_two_factors(&self, factors: u8) -> bool {
        self.authenticator.is_some() || self.passkey.is_some() && factors == 2
    }
}

impl Who {
    pub(super) fn other(self) -> Who {
        if self == Who::Jan { Who::Jana } else { Who::Jan }
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl Credential {
    pub fn new(what: String, present: impl Fn(&Probe, &Ledger) -> Result<bool> + Send + Sync + 'static) -> Self {
        let present = Box::new(present);
        Credential { what, present, ties: Vec::new(), gates: Vec::new(), expires_s: None, ended: None }
    }

    pub fn ends_with(mut self, ties: impl IntoIterator<Item = Tie>) -> Self {
        self.ties.extend(ties);
        self
    }

    pub fn needs(mut self, gate: Gate) -> Self {
        self.gates.push(gate);
        self
    }

    pub fn until(self, expires_s: u64) -> Self {
        Credential { expires_s: Some(expires_s), ..self }
    }

    /// Marks the credential as one that this errand has already invalidated.
    pub fn ended(self, errand: usize, why: &'static str) -> Self {
        Credential { ended: Some((errand, why)), ..self }
    }

    /// Makes the credential end when the person is signed out everywhere.
    pub fn of(self, who: Who) -> Self {
        self.ends_with([Tie::Everything, Tie::Sessions(who)])
    }

    /// Marks the credential as one that gives this app access to the person's account. It ends with that access, and
    /// works only while the person may use the app after a sign-in with this many factors.
    pub fn at(self, who: Who, app: App, factors: u8) -> Self {
        self.of(who).ends_with([Tie::App(app), Tie::Access(who, app)]).needs(Gate::MayUse(who, app, factors))
    }
}

impl Ledger {
    /// Records a new credential, and returns its number. Probes check the credential now, and with the clock set to
    /// just before and just after its expiry.
    pub(super) fn hold(&mut self, probe: &Probe, credential: Credential) -> Result<usize> {
        self.present(probe, &credential)?;
        if let Some(left_s) = credential.expires_s.map(|expires_s| expires_s.saturating_sub(probe.now_s())) {
            for after_s in [left_s.saturating_sub(MARGIN_S), left_s + MARGIN_S] {
                self.present(&probe.later(after_s), &credential).with_context(|| format!("{after_s} s later"))?;
            }
        }
        let number = self.credentials.len();
        self.credentials.push(credential.ends_with([Tie::Credential(number), Tie::Grant(number)]));
        Ok(number)
    }

    pub(super) fn end(&mut self, tie: Tie, why: &'static str) {
        self.end_only(tie, why);
        if let Tie::Sessions(who) = tie {
            self.end_only(Tie::CreatedLinks(who), why);
        }
    }

    /// Like [`Ledger::end`], without the dependencies that normally end together with this one.
    pub(super) fn end_only(&mut self, tie: Tie, why: &'static str) {
        for credential in self.credentials.iter_mut().filter(|credential| credential.ties.contains(&tie)) {
            credential.ended.get_or_insert((self.errands, why));
        }
    }

    /// Makes an ended credential valid again, because an administrator has set the same value a second time.
    pub(super) fn reinstate(&mut self, number: usize) {
        self.credentials[number].ended = None;
    }

    /// Lets a credential expire at this time at the latest.
    pub(super) fn shorten(&mut self, number: usize, expires_s: u64) {
        let known = &mut self.credentials[number].expires_s;
        *known = Some(known.map_or(expires_s, |known| known.min(expires_s)));
    }

    /// Whether a credential is valid now, and does not expire before the errand is over.
    pub(super) fn is_good(&self, number: usize, probe: &Probe) -> bool {
        self.objection(&self.credentials[number], probe.now_s() + 2 * MARGIN_S).is_none()
    }

    pub(super) fn present_all(&self, probe: &Probe) -> Result<()> {
        let is_due = |(number, credential): &(usize, &Credential)| {
            let is_old = credential.ended.is_some_and(|(errand, _)| errand + 1 < self.errands);
            !is_old || (number + self.errands).is_multiple_of(REVISIT)
        };
        self.credentials.iter().enumerate().filter(is_due).try_for_each(|(_, one)| self.present(probe, one))
    }

    /// Presents the sessions, codes and tokens, which are the credentials that a policy suspends.
    pub(super) fn present_under_policy(&self, probe: &Probe) -> Result<()> {
        let is_affected = |gate: &Gate| matches!(gate, Gate::MayUse(..) | Gate::MeetsPolicy(..));
        let affected = self.credentials.iter().filter(|credential| credential.gates.iter().any(is_affected));
        affected.filter(|credential| credential.ended.is_none()).try_for_each(|one| self.present(probe, one))
    }

    pub(super) fn present_just_ended(&self, probe: &Probe) -> Result<()> {
        let is_new = |credential: &&Credential| credential.ended.is_some_and(|(errand, _)| errand == self.errands);
        self.credentials.iter().filter(is_new).try_for_each(|credential| self.present(probe, credential))
    }

    fn present(&self, probe: &Probe, credential: &Credential) -> Result<()> {
        let Credential { what, present, expires_s, .. } = credential;
        if expires_s.is_some_and(|expires_s| expires_s.abs_diff(probe.now_s()) < MARGIN_S) {
            return Ok(());
        }
        let works = present(probe, self).with_context(|| what.clone())?;
        match self.objection(credential, probe.now_s()) {
            Some(why) if works => bail!("{what} is accepted, although {why}"),
            None if !works => bail!("{what} is rejected, although it is still valid"),
            Some(_) | None => Ok(()),
        }
    }

    /// The reason why a credential must not work at this time.
    fn objection(&self, credential: &Credential, now_s: u64) -> Option<&'static str> {
        let has_expired = credential.expires_s.is_some_and(|expires_s| expires_s <= now_s);
        let ended = credential.ended.map(|(_, why)| why).or(has_expired.then_some("it has expired"));
        ended.or_else(|| credential.gates.iter().find_map(|gate| self.shuts(*gate)))
    }

    /// The reason why this condition does not hold now. `None` if it holds.
    pub(super) fn shuts(&self, gate: Gate) -> Option<&'static str> {
        let enabled = |who| self.people.get(&who).filter(|account| !account.is_disabled);
        let is_in = |who, group| enabled(who).is_some_and(|account| account.groups.contains(group));
        let (is_open, why) = match gate {
            Gate::Enabled(who) => (enabled(who).is_some(), "the user is disabled"),
            Gate::NoAdministrator(who) => (!is_in(who, ADMINS), "the user is an administrator"),
            Gate::MeetsPolicy(who, factors) => (
                !self.requires_two_factors || enabled(who).is_some_and(|account| account.has_two_factors(factors)),
                "a policy requires two factors",
            ),
            Gate::MayUse(who, app, factors) => (
                enabled(who).is_some_and(|account| self.admits(account, app, factors)),
                "the user does not have access to the app",
            ),
            Gate::HelpedByOther(who) => {
                let is_ordinary = !is_in(who, ADMINS) && !is_in(who, HELPERS);
                let may = is_in(who.other(), ADMINS) || is_ordinary && is_in(who.other(), HELPERS);
                (may, "its creator is not allowed to create links for this user")
            }
        };
        (!is_open).then_some(why)
    }

    fn admits(&self, account: &Account, app: App, factors: u8) -> bool {
        let admits = |rule: &Rule| {
            rule.groups.as_ref().is_none_or(|groups| groups.iter().any(|group| account.groups.contains(group)))
                && (!rule.wants_second_factor || account.has_two_factors(factors))
        };
        let meets_policy = !self.requires_two_factors || account.has_two_factors(factors);
        meets_policy && !account.denied.contains(&app) && self.rules.get(&app).into_iter().flatten().all(admits)
    }
}

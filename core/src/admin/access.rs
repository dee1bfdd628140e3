//! Who may use which app: rules, denials, and the question why somebody may or may not.

use serde_json::{Value as Json, json};

use super::rename::stored_group;
use super::{must_repeat_denials, patched};
use crate::ask::{Change, Context, Decided, Decision, Details, Refusal, Revocation, Stop};
use crate::login::{Newcomer, newcomer};
use crate::state::{AppDenial, AppRule, Client, DenialReason, Enrolment, Member, PasskeyLockout, View, WriteKind};

/// Fields of an access rule, which requests send among those of the app.
const FIELDS: [&str; 2] = ["for", "second_factor"];

/// Bars a person from an app, or lifts the denial.
#[derive(Debug)]
pub struct SetDenial {
    /// The login name.
    pub user: String,
    /// The client id of the app.
    pub client: String,
    /// Whether the person is barred from now on.
    pub denied: bool,
    /// The actor who makes this decision, as the audit trail names them.
    pub by: String,
}

/// Asks whether somebody may use an app, and why.
#[derive(Debug)]
pub struct Why {
    /// The user, by any name by which they could sign in.
    pub user: String,
    /// The client id of the app.
    pub client: String,
}

/// Whether somebody may use an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The login name.
    pub user: String,
    /// The client id of the app.
    pub client: String,
    /// The first reason why the user may not use the app; `None` if they may.
    pub barred: Option<DenialReason>,
    /// What the user lacks to sign in, if their passkeys are for another host name.
    pub lockout: Option<PasskeyLockout>,
    /// How the user can set up the second factor that a policy requires, if they lack one.
    pub enrolment: Option<Enrolment>,
    /// Whether the user has a usable passkey, which meets an app's two-factor requirement when they sign in with it.
    pub has_passkey: bool,
    /// Whether the app is an LDAP app that does not accept the user's account password.
    pub needs_app_password: bool,
}

/// Takes the fields of the access rule out of the fields of an app.
pub(super) fn take(said: &mut Json) -> Json {
    let fields = said.as_object_mut().into_iter().flat_map(|said| FIELDS.map(|name| said.remove_entry(name)));
    Json::Object(fields.flatten().collect())
}

/// The change of an app's rule that a request asks for.
pub(super) fn change_rule(state: &View, client: &str, said: &Json) -> Result<Option<Change>, Refusal> {
    if said.as_object().is_none_or(|said| said.is_empty()) {
        return Ok(None);
    }
    let known = state.app_rules(client);
    let former = match known.as_slice() {
        [] => AppRule::default(),
        [Some(one)] => (*one).clone(),
        // Several rules were written at the same time, or one by a newer build. Nobody can tell which groups they mean together, so the request has
        // to name the groups.
        _ if said.get("for").is_some() => {
            let second_factor = known.iter().flatten().find_map(|rule| rule.second_factor);
            AppRule { second_factor, ..AppRule::default() }
        }
        _ => {
            let right =
                "this app has conflicting access rules, or a rule from a newer version: set its access rule again";
            return Err(Refusal::invalid("for", right));
        }
    };
    let rule = former.followed_by(patched_rule(state, &former, said)?);
    // Disabling an app that a configuration has disabled keeps that configuration from enabling it.
    let takes_over = said["for"] == json!([]) && state.is_restricted_by_apply(AppRule::COLLECTION, client);
    match known.as_slice() {
        [] if rule.is_open() => Ok(None),
        [Some(one)] if **one == rule && !takes_over => Ok(None),
        _ if rule.is_open() => Ok(Some(Change::remove::<AppRule>(client))),
        _ => {
            check_obeyed(state)?;
            Ok(Some(Change::put(client, &rule)?))
        }
    }
}

/// A rule after a request's changes. It names groups by their keys.
fn patched_rule(state: &View, former: &AppRule, said: &Json) -> Result<AppRule, Refusal> {
    let rule = patched("app", former, said)?;
    let key = |typed: &String| stored_group(state, typed, former.groups.iter().flatten());
    Ok(AppRule { groups: rule.groups.as_ref().map(|groups| groups.iter().map(key).collect()), ..rule })
}

/// What a request changes of an app's rule, for the audit trail: `for` and `second_factor` if they differ, each with its new value, and
/// `was_out_of_use` if nobody could use the app before.
pub(super) fn told(before: &View, client: &str, said: &Json) -> Details {
    let former = match before.app_rules(client).as_slice() {
        [Some(one)] => (*one).clone(),
        _ => AppRule::default(),
    };
    let mut told = Details::new();
    let Ok(rule) = patched_rule(before, &former, said) else { return told };
    if rule.groups != former.groups {
        told.insert("for".into(), json!(rule.groups));
        if former.groups.is_some_and(|groups| groups.is_empty()) {
            told.insert("was_out_of_use".into(), json!(true));
        }
    }
    if rule.second_factor != former.second_factor {
        told.insert("second_factor".into(), json!(rule.second_factor));
    }
    told
}

/// Refuses a restriction while a member of the cluster runs a build that would ignore it.
pub(super) fn check_obeyed(state: &View) -> Result<(), Refusal> {
    let older = state.older_members();
    if older.is_empty() {
        return Ok(());
    }
    let right = format!(
        "these nodes run a version that does not enforce this access rule: {}. Upgrade them first, or expel those \
         that no longer exist",
        older.into_iter().collect::<Vec<_>>().join(", ")
    );
    Err(Refusal::invalid("for", right))
}

impl Decision for SetDenial {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_denial";

    fn write_kind(&self) -> WriteKind {
        if self.denied { WriteKind::Restriction } else { WriteKind::Ordinary }
    }

    fn subject(&self) -> String {
        format!("{} {} {}", self.user, if self.denied { "out of" } else { "into" }, self.client)
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let SetDenial { user, client, denied, by } = self;
        let sub = on.state.user(user).ok_or_else(|| Refusal::not_found("user", user.as_str()))?.sub;
        on.state.get::<Client>(client).ok_or_else(|| Refusal::not_found("client", client.as_str()))?;
        let id = AppDenial::id(sub, client);
        let is_denied = on.state.value(AppDenial::COLLECTION, &id).is_some();
        let changes = match (is_denied, denied) {
            (false, false) => Vec::new(),
            (true, false) => vec![Change::remove::<AppDenial>(&id)],
            (true, true) if !must_repeat_denials(on.state, AppDenial::COLLECTION, &id) => Vec::new(),
            // A denial is written even if there is one already: another node may have lifted it a moment ago.
            (_, true) => {
                check_obeyed(on.state)?;
                let denial = AppDenial { user: user.clone(), by: by.clone() };
                // Tokens that the app has for this person stay void after the denial is lifted.
                let mut changes = vec![Change::put(id, &denial)?];
                changes.extend(Change::revoke(Revocation::Access { user, client }, on.state));
                changes
            }
        };
        Ok(((), changes))
    }
}

impl Decision for Why {
    type Value = Verdict;
    type Fault = Refusal;

    const NAME: &'static str = "why";

    fn subject(&self) -> String {
        format!("{} at {}", self.user, self.client)
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Verdict> {
        let client = self.client.clone();
        if on.state.get::<Client>(&client).is_none() {
            return Err(Refusal::not_found("client", client).into());
        }
        let verdict = |user: &str, may_use: Result<(), DenialReason>| {
            let (barred, lockout) = (may_use.err(), on.state.passkey_lockout(user));
            let (enrolment, has_passkey) =
                (on.state.enrolment(user, on.now.wall), !on.state.usable_passkeys(user).is_empty());
            let needs_app_password = on.state.needs_app_password(user, &client);
            let (user, client) = (user.to_owned(), client.clone());
            Ok((Verdict { user, client, barred, lockout, enrolment, has_passkey, needs_app_password }, Vec::new()))
        };
        if let Some(user) = on.state.find_user(&self.user) {
            return verdict(&user, on.state.may_use(&user, &client));
        }
        match newcomer(on, &self.user) {
            Newcomer::Nobody => verdict(&self.user, Err(DenialReason::Unknown)),
            Newcomer::Ended => verdict(&self.user, Err(DenialReason::Ended)),
            Newcomer::Silent => verdict(&self.user, Err(DenialReason::DirectorySilent)),
            Newcomer::In(groups) => verdict(&self.user, on.state.newcomer_may_use(&groups, &client)),
            Newcomer::Ask(work) => Err(Stop::Work(work)),
        }
    }
}

impl Verdict {
    /// Yes or no with the reason, and what would change it: a sentence or two for administrators.
    pub fn sentence(&self) -> String {
        let Verdict { user, client, barred, lockout, enrolment, has_passkey, needs_app_password } = self;
        if let (Some(DenialReason::NoSecondFactor), Some(enrolment), None) = (barred, enrolment, lockout) {
            return enrolment.explain(user);
        }
        if let (None | Some(DenialReason::NoSecondFactor), Some(lockout)) = (barred, lockout) {
            return lockout.explain(user, client, barred.is_none());
        }
        let Some(barred) = barred else {
            let how = ", but only with an app password, which the user creates on the account page";
            return format!("yes: {user} may use {client}{}", if *needs_app_password { how } else { "" });
        };
        match barred {
            DenialReason::Unknown => format!("no: user {user} does not exist"),
            DenialReason::Disabled => {
                format!("no: {user} is disabled; to enable the account, run `symbolon user enable {user}`")
            }
            DenialReason::Ended => format!("no: the directory account for {user} is locked or has expired"),
            DenialReason::DirectorySilent => {
                format!("unknown: {user} has never signed in, and the directory is unreachable; try again later")
            }
            DenialReason::Denied { by, .. } => {
                let by = if by.is_empty() { String::new() } else { format!(" by {by}") };
                format!(
                    "no: {user} was denied access to {client}{by}; to restore access, run `symbolon app allow {client} \
                     {user}`"
                )
            }
            DenialReason::Unreadable => {
                format!(
                    "no: the access rule for {client} requires a newer version of Symbolon, so this node denies \
                     all users"
                )
            }
            DenialReason::InNoGroup(groups) if groups.is_empty() => {
                format!(
                    "no: no group has access to {client}; to grant access, run `symbolon app set {client} \
                     for=GROUP`"
                )
            }
            DenialReason::InNoGroup(groups) => format!(
                "no: {client} is restricted to {}, and {user} is not a member; to add the user, run `symbolon group \
                 add-member GROUP {user}`",
                groups.iter().cloned().collect::<Vec<_>>().join(", ")
            ),
            DenialReason::NoSecondFactor if *needs_app_password => format!(
                "no: {client} requires two-factor authentication, and {user} has not turned it on; {user} must turn it \
                 on and then create an app password, both on the account page"
            ),
            DenialReason::NoSecondFactor if *has_passkey => format!(
                "no: {client} requires two-factor authentication, and {user} has not turned it on; {user} can use the \
                 app only after signing in with a passkey"
            ),
            DenialReason::NoSecondFactor => format!(
                "no: {client} requires two-factor authentication, and {user} has no second factor; {user} can set one \
                 up when signing in to the app"
            ),
        }
    }
}

impl Enrolment {
    /// The verdict for a user who lacks the second factor that a policy requires.
    fn explain(self, user: &str) -> String {
        match self {
            Enrolment::OpenUntil(_) => format!(
                "no: a policy requires two-factor authentication, and {user} has no second factor; {user} will be asked \
                 to set one up at the next sign-in"
            ),
            Enrolment::GraceEnded => format!(
                "no: a policy requires two-factor authentication, and {user} did not set up a second factor during the \
                 grace period; run `symbolon user link {user}`"
            ),
            Enrolment::AfterReset => format!(
                "no: a policy requires two-factor authentication, and the second factors of {user} were reset or \
                 removed; run `symbolon user link {user}`"
            ),
        }
    }
}

impl PasskeyLockout {
    /// The verdict for a user whose passkeys are unusable, with the way to recover.
    fn explain(self, user: &str, client: &str, may_use: bool) -> String {
        match (self, may_use) {
            (PasskeyLockout::SignInMethod, false) => format!(
                "no: {client} requires two-factor authentication, and the passkeys of {user} are for another host \
                 name; to let the user add a new one, run `symbolon user invite {user}`"
            ),
            (PasskeyLockout::SignInMethod, true) => format!(
                "yes: {user} may use {client}, but cannot sign in because their passkeys are for another host name; \
                 run `symbolon user invite {user}`"
            ),
            (PasskeyLockout::SecondFactor, _) => format!(
                "yes: {user} may use {client}, but their second factor is a passkey for another host name; they must \
                 enter a recovery code, or you can run `symbolon user reset-factors {user}`"
            ),
            (PasskeyLockout::Both, _) => format!(
                "yes: {user} may use {client}, but cannot sign in because their passkeys are for another host name; \
                 run `symbolon user invite {user}`, after `symbolon user reset-factors {user}` if they have no \
                 recovery code"
            ),
        }
    }
}

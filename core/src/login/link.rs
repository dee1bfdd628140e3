//! Links by which people get in: an invitation, or a new password for somebody who forgot theirs. A link holds an encrypted value, so any node
//! accepts it, without a stored record. It replaces the password alone, and no second factor. Every change that is made through it writes a cutoff of
//! the user, which voids this link and all others that they had.

mod dependencies;
pub(super) mod enrolment;
mod forgotten;
pub(super) mod owner;
pub(super) mod pending;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use self::dependencies::Dependencies;
use self::forgotten::may_help_themselves;
pub use self::forgotten::{ForgotPassword, ForgotPasswordForApp, Forgotten};
use super::account::{AccountFault, AddPasskey, NewPasskey, set_password};
use super::exposure::{self, Channel};
use super::passkey;
use super::password::LoginFault;
use super::sealed::{self, UnsealFault};
use super::second::{self, Passed, Ticket};
use super::session::{Session, amr};
use super::webauthn::Answer;
use crate::ask::{Actor, Change, Context, Decided, Decision, Refusal, Stop};
use crate::codec;
use crate::mutants::{self, Mutant};
use crate::state::{
    Activity, Credential, DataKey, KnownCutoffs, Names, Permission, Profile, Rejection, Sub, Subject, View,
};
use crate::time::Wall;

const LABEL: &[u8] = b"symbolon way in by a link v1";
/// Both kinds of link can set a new password.
const ANY: [LinkPurpose; 2] = [LinkPurpose::Invitation, LinkPurpose::Reset];
const DAY_MS: u64 = 24 * 3600 * 1000;
/// Until a link reaches this age, this node may not know yet that its maker has become an administrator.
const NEWS_MS: u64 = 60 * 1000;

/// What a link is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum LinkPurpose {
    /// An invitation, with which a user signs in for the first time.
    #[n(0)]
    Invitation,
    /// Somebody gets a new password.
    #[n(1)]
    Reset,
}

/// A link that was made.
pub struct Link {
    /// The URL that people open: the issuer's URL, with the encrypted value at its end.
    pub address: Zeroizing<String>,
    /// When the link expires, unless it is used first.
    pub expires: Wall,
    /// Whether the link must not be sent while [`View::is_mail_exposed`], because it sets trusted credentials.
    pub needs_trusted_mail: bool,
}

/// The encrypted content of a link.
#[derive(Clone, Encode, Decode)]
struct Letter {
    #[n(0)]
    user: String,
    #[n(1)]
    sub: Sub,
    #[n(2)]
    purpose: LinkPurpose,
    #[n(3)]
    made: Wall,
    #[n(4)]
    maker: Maker,
    /// The cutoffs that were known when the link was made: of everybody, and of the user.
    #[n(5)]
    known: [ByteVec; 2],
    /// The only address to which the link was mailed; `None` if somebody hands it over.
    #[n(6)]
    mailed_to: Option<String>,
    /// `None` in links from older builds.
    #[n(7)]
    dependencies: Option<Dependencies>,
    /// The client ID of the app to which the user was signing in when they requested the link.
    #[n(8)]
    app: Option<String>,
}

/// Who made a link.
#[derive(Clone, Encode, Decode)]
enum Maker {
    /// The operator of a machine.
    #[n(0)]
    Operator,
    /// An administrator or a helper.
    #[n(1)]
    Person {
        #[n(0)]
        user: String,
        #[n(1)]
        sub: Sub,
    },
    /// Somebody who said on the sign-in page that they forgot their password.
    #[n(2)]
    Forgotten,
}

/// Makes a link for a user. It changes nothing.
#[derive(Debug)]
pub struct MakeLink {
    /// The login name.
    pub user: String,
    /// What it is for.
    pub purpose: LinkPurpose,
    /// Who makes the link: the operator, an administrator, a helper, or an API token.
    pub maker: Actor,
}

/// Makes a link as `like` would, but one that is mailed to the user and that nobody else sees. Using the link proves
/// that the address is the user's, so the address is then confirmed.
#[derive(Debug)]
pub struct MakeMailedLink {
    /// The other one.
    pub like: MakeLink,
    /// The address of the user.
    pub address: String,
}

/// Asks which user a link is for. The link stays valid.
pub struct ReadLink {
    /// The hidden value.
    pub link: Zeroizing<String>,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
}

/// A link that is valid.
#[derive(Debug)]
pub struct Opened {
    /// The login name.
    pub user: String,
    /// What it is for.
    pub purpose: LinkPurpose,
    /// When it ends.
    pub expires: Wall,
    /// The ticket for the second factor, if the user has to present that factor first. It leads to a session that
    /// [is only for the link](Session::is_only_for_link).
    pub ticket: Option<Ticket>,
    /// The client ID of the app to which the user was signing in when they requested the link.
    pub app: Option<String>,
    /// Whether the link lets its user set up a required second factor after the grace period or a reset.
    pub permits_enrolment: bool,
}

/// Sets a new password by a link.
pub struct UseLink {
    /// The hidden value.
    pub link: Zeroizing<String>,
    /// [`Opened::user`].
    pub user: String,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
    /// The new password, as it was typed.
    pub password: Zeroizing<String>,
}

/// Asks a browser to make a passkey instead of a password. Only an invitation allows this: a passkey that a thief adds by another link would outlast
/// the next password. Nothing changes before [`AddPasskeyByLink`].
pub struct NewPasskeyByLink {
    /// The hidden value.
    pub link: Zeroizing<String>,
    /// [`Opened::user`].
    pub user: String,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
}

/// Adds a passkey that a browser made by a link. It has to verify its owner, because it will be their only factor.
pub struct AddPasskeyByLink {
    /// The hidden value.
    pub link: Zeroizing<String>,
    /// [`Opened::user`].
    pub user: String,
    /// The session of the browser, if it has one.
    pub session: Option<Session>,
    /// What the user calls it.
    pub name: String,
    /// The browser's answer.
    pub answer: Answer,
}

/// Why a link opens nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkFault {
    /// The link was not made by this cluster, or is incomplete.
    #[error("the link is incomplete or no longer valid")]
    Damaged,
    /// Its time is over.
    #[error("the link has expired")]
    Ended,
    /// The link was used, or what it was made for has changed since.
    #[error("the link has already been used or was invalidated by an account change")]
    Void,
    /// The second factor comes first.
    #[error("complete two-factor authentication first")]
    SecondFactorFirst,
    /// This node does not yet have the state that it needs to check the link.
    #[error("this node is not ready")]
    NotReady,
    /// The new password or the passkey is refused.
    #[error(transparent)]
    Account(AccountFault),
}

impl LinkPurpose {
    /// How long a link with this purpose is valid.
    pub fn ttl_ms(self) -> u64 {
        match self {
            LinkPurpose::Invitation => 7 * DAY_MS,
            LinkPurpose::Reset => DAY_MS,
        }
    }
}

impl Letter {
    /// A link for this user, which may go to their address alone.
    fn new(
        on: &Context<'_>,
        user: &str,
        sub: Sub,
        purpose: LinkPurpose,
        maker: Maker,
        mailed_to: Option<&str>,
    ) -> Letter {
        let subjects = Subject::of_user(user);
        let known = on.state.cutoffs(&subjects[..2 - usize::from(mutants::on(Mutant::LinkWithoutCutoffs))]);
        let known = [0, 1].map(|place| known.0.get(place).map(Names::to_bytes).unwrap_or_default().into());
        let (user, mailed_to) = (user.to_owned(), mailed_to.map(str::to_owned));
        let mut letter =
            Letter { user, sub, purpose, made: on.now.wall, maker, known, mailed_to, dependencies: None, app: None };
        letter.dependencies = Some(Dependencies::of(on.state, &letter));
        letter
    }

    /// Encrypts the letter into a URL. `None` while there is no wrapping key.
    fn seal(&self, on: &Context<'_>) -> Option<Link> {
        let (value, issuer) = (sealed::hide_value(on, LABEL, self)?, &on.state.config.issuer);
        let address = format!("{}/ui/link/{}", issuer.trim_end_matches('/'), *value);
        Some(Link {
            address: address.into(),
            expires: self.expires(),
            needs_trusted_mail: !self.is_by_exposed_mail(),
        })
    }

    fn expires(&self) -> Wall {
        Wall(self.made.0.saturating_add(self.purpose.ttl_ms()))
    }

    /// A session id that is derived from the link, so it is the same in each step. The challenge for a passkey is bound
    /// to it.
    fn sid(&self) -> [u8; 16] {
        // Nodes of older builds do not read these fields, and have to find the same id.
        let read_by_all = Letter { mailed_to: None, dependencies: None, app: None, ..self.clone() };
        let hash = Sha256::digest(codec::bytes_of(&read_by_all));
        std::array::from_fn(|at| hash[at])
    }

    fn known(&self) -> KnownCutoffs {
        KnownCutoffs(self.known.iter().map(|names| Names::from_bytes(names).unwrap_or_default()).collect())
    }

    /// Decrypts a link, and validates it against the current state.
    fn read(on: &Context<'_>, link: &str) -> Result<Letter, Stop<LinkFault>> {
        Letter::read_as(on, LABEL, link)
    }

    fn read_as(on: &Context<'_>, label: &[u8], link: &str) -> Result<Letter, Stop<LinkFault>> {
        let view = on.state;
        if !view.may(Activity::Validate) {
            return Err(LinkFault::NotReady.into());
        }
        let letter: Letter = sealed::show_value(on, label, link).map_err(|flaw| match flaw {
            UnsealFault::Void => LinkFault::Damaged.into(),
            UnsealFault::Missing(thing) => Stop::Missing(view.newer(thing), LinkFault::Damaged),
        })?;
        letter.validate(view, on.now.wall)?;
        Ok(letter)
    }

    fn validate(&self, view: &View, now: Wall) -> Result<(), Stop<LinkFault>> {
        let missing = |key| Err(Stop::Missing(view.referenced(key), LinkFault::Void));
        let is_maker_unchanged = match view.check(self, now) {
            Ok(()) => true,
            Err(Rejection::CreatorChanged) => false,
            Err(Rejection::Unavailable) => return Err(LinkFault::NotReady.into()),
            Err(Rejection::Expired) => return Err(LinkFault::Ended.into()),
            // The user may have been added, or enabled again, on another node a moment ago.
            Err(Rejection::UnknownUser | Rejection::ReplacedUser | Rejection::DisabledUser) => {
                return missing(DataKey::User(self.user.clone()));
            }
            Err(Rejection::UnknownApiToken) => {
                return missing(DataKey::ApiToken(self.api_token().unwrap_or_default().to_owned()));
            }
            Err(_) => return Err(LinkFault::Void.into()),
        };
        self.check_mailbox(view)?;
        self.check_api_token(view)?;
        self.judge_maker(view, now, is_maker_unchanged)
    }

    /// Checks that whoever made the link could still make it today.
    fn judge_maker(&self, view: &View, now: Wall, is_unchanged: bool) -> Result<(), Stop<LinkFault>> {
        match &self.maker {
            Maker::Operator => Ok(()),
            Maker::Forgotten if may_help_themselves(view, &self.user) => Ok(()),
            Maker::Forgotten => Err(LinkFault::Void.into()),
            Maker::Person { .. } if mutants::on(Mutant::LinkMakerUnjudged) => Ok(()),
            Maker::Person { user, .. } if is_unchanged && view.may_let_in(user, &self.user) => Ok(()),
            Maker::Person { .. } if now.0 < self.made.0.saturating_add(NEWS_MS) => Err(LinkFault::NotReady.into()),
            Maker::Person { user, .. } => {
                Err(Stop::Missing(view.referenced(DataKey::User(user.clone())), LinkFault::Void))
            }
        }
    }

    /// The change that confirms the address to which this link was mailed. An address that somebody else signs in with stays as it is: shared by two, it
    /// would open neither account.
    fn confirm_address(&self, on: &Context<'_>) -> Option<Change> {
        let (mailed_to, user) = (self.mailed_to.as_deref()?, on.state.user(&self.user)?);
        if on.state.find_by_address(mailed_to).is_some() {
            return None;
        }
        let profile = Profile { email_verified: Some(true), sub: Some(user.sub), ..user.profile.clone() };
        Change::edit_profile(on.state, &self.user, &profile).ok()?
    }

    /// Signs the user in for the change that the link is for. As after a password, a second factor comes first if the user has one.
    fn admit(&self, on: &Context<'_>, shown: Option<&Session>) -> Result<Result<Session, Ticket>, Stop<LinkFault>> {
        let is_theirs = |session: &&Session| session.user == self.user && session.sub == self.sub;
        let passed = second::admit_to_link(on, &self.user, self.sub, amr::LINK);
        match passed.map_err(|_| LinkFault::NotReady)? {
            Passed::In(logged_in) => {
                Ok(Ok(unrestricted(Session { sid: self.sid(), known: self.known(), ..logged_in.session })))
            }
            Passed::Half(ticket) => {
                let shown = shown.filter(is_theirs).filter(|session| session.may_change(on.state, on.now.wall));
                Ok(shown.cloned().map(unrestricted).ok_or(ticket))
            }
        }
    }
}

/// The session in which a link is used. The link counts as the password that it sets.
fn unrestricted(mut session: Session) -> Session {
    for method in session.amr.iter_mut().filter(|method| *method == amr::LINK) {
        *method = amr::PASSWORD.to_owned();
    }
    session
}

impl MakeLink {
    fn make(&self, on: &Context<'_>, mailed_to: Option<&str>) -> Decided<Option<Link>, Refusal> {
        Ok((self.letter(on, mailed_to)?.seal(on), Vec::new()))
    }

    fn letter(&self, on: &Context<'_>, mailed_to: Option<&str>) -> Result<Letter, Stop<Refusal>> {
        let (view, name) = (on.state, self.user.as_str());
        let Some(user) = view.user(name) else {
            return Err(Stop::Missing(view.newer(DataKey::User(name.to_owned())), Refusal::not_found("user", name)));
        };
        let refused = |why: String| Err(Refusal::invalid("link", why).into());
        if user.is_disabled {
            return refused(format!("{name} is disabled: enable the user first"));
        }
        if self.purpose == LinkPurpose::Invitation && view.has_sign_in_method(name) {
            return refused(format!(
                "{name} already has a sign-in method; to reset the password, run: symbolon user reset {name}"
            ));
        }
        if view.credential(name).is_some_and(Credential::is_in_directory) {
            return refused(format!("the password for {name} is managed by the directory: change it there"));
        }
        let token = if let Actor::ApiToken(token) = &self.maker { Some(token) } else { None };
        token.map_or(Ok(()), |token| token.check_link_for(view, name)).map_err(Refusal::Forbidden)?;
        let maker = match self.maker.user() {
            Some(maker) => view
                .user(maker)
                .filter(|known| !known.is_disabled && view.may_let_in(maker, name))
                .map(|known| Maker::Person { user: maker.to_owned(), sub: known.sub }),
            None => (self.maker == Actor::Operator).then_some(Maker::Operator),
        };
        match maker {
            Some(maker) => {
                let letter = Letter::new(on, name, user.sub, self.purpose, maker, mailed_to);
                Ok(letter.with_api_token(token.map(|token| &*token.id)))
            }
            None => refused(format!("only an administrator can create a link for {name}")),
        }
    }
}

impl Decision for MakeLink {
    /// The link; `None` while this node has no wrapping key to encrypt it with.
    type Value = Option<Link>;
    type Fault = Refusal;

    const NAME: &'static str = "make_link";

    fn subject(&self) -> String {
        match self.purpose {
            LinkPurpose::Invitation => format!("invite {}", self.user),
            LinkPurpose::Reset => format!("reset {}", self.user),
        }
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        Some(state.link_permission(&self.user))
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Option<Link>, Refusal> {
        self.make(on, None)
    }
}

impl Decision for MakeMailedLink {
    type Value = Option<Link>;
    type Fault = Refusal;

    const NAME: &'static str = "mail_link";

    fn subject(&self) -> String {
        Decision::subject(&self.like)
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Option<Link>, Refusal> {
        self.like.make(on, Some(&self.address))
    }
}

impl Decision for ReadLink {
    type Value = Opened;
    type Fault = LinkFault;

    const NAME: &'static str = "read_link";

    fn judge(&self, on: &Context<'_>) -> Decided<Opened, LinkFault> {
        let letter = Letter::read(on, &self.link)?;
        let ticket = letter.admit(on, self.session.as_ref())?.err();
        let (expires, purpose) = (letter.expires(), letter.purpose);
        let permits_enrolment = letter.permits_enrolment(on.state);
        Ok((Opened { user: letter.user, purpose, expires, ticket, app: letter.app, permits_enrolment }, Vec::new()))
    }
}

impl Decision for UseLink {
    /// The session with which the browser continues, after [`ContinueAfter`](super::ContinueAfter).
    type Value = Session;
    type Fault = LinkFault;

    const NAME: &'static str = "use_link";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Session, LinkFault> {
        let set = |session: &Session| set_password(on, session, &self.password);
        let ((session, ()), changes) = by_link(on, &ANY, &self.link, &self.user, self.session.as_ref(), set)?;
        Ok((session, changes))
    }
}

impl Decision for NewPasskeyByLink {
    /// The options for the browser, as [`NewPasskey`] returns them.
    type Value = Value;
    type Fault = LinkFault;

    const NAME: &'static str = "new_passkey_by_link";

    fn judge(&self, on: &Context<'_>) -> Decided<Value, LinkFault> {
        enrolment::check_invitation(on, &self.link)?;
        let ask = |session: &Session| NewPasskey { session: session.clone() }.judge(on);
        let ((_, mut options), changes) =
            by_link(on, &[LinkPurpose::Invitation], &self.link, &self.user, self.session.as_ref(), ask)?;
        // Without a password, the browser has to find the passkey by itself, and the passkey has to verify its owner.
        options["authenticatorSelection"] =
            json!({ "residentKey": "required", "requireResidentKey": true, "userVerification": "required" });
        Ok((options, changes))
    }
}

impl Decision for AddPasskeyByLink {
    /// The session, as [`UseLink`] returns it.
    type Value = Session;
    type Fault = LinkFault;

    const NAME: &'static str = "add_passkey_by_link";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Session, LinkFault> {
        enrolment::check_invitation(on, &self.link)?;
        let add = |session: &Session| {
            let (name, answer) = (self.name.clone(), self.answer.clone());
            let (made, changes) = AddPasskey { session: session.clone(), name, answer }.register(on)?;
            if !made.is_verified {
                return Err(passkey::UNVERIFIED.into());
            }
            Ok((passkey::method_of(made.is_synced), session.and_end_all(on, changes)))
        };
        let ((session, method), changes) =
            by_link(on, &[LinkPurpose::Invitation], &self.link, &self.user, self.session.as_ref(), add)?;
        Ok((Session { amr: vec![method.to_owned(), amr::SEVERAL.to_owned()], ..session }, changes))
    }
}

/// Runs `ask` in a session of the link's user, if the link has one of these purposes and no second factor is missing.
fn by_link<T>(
    on: &Context<'_>,
    purposes: &[LinkPurpose],
    link: &str,
    user: &str,
    shown: Option<&Session>,
    ask: impl FnOnce(&Session) -> Decided<T, AccountFault>,
) -> Decided<(Session, T), LinkFault> {
    let letter = Letter::read(on, link)?;
    if letter.user != user || !purposes.contains(&letter.purpose) {
        return Err(LinkFault::Void.into());
    }
    let mut session = letter.admit(on, shown)?.map_err(|_| LinkFault::SecondFactorFirst)?;
    let (answer, mut changes) = ask(&session).map_err(|stop| {
        stop.map(|fault| match fault {
            AccountFault::Login(LoginFault::NotReady) => LinkFault::NotReady,
            fault => LinkFault::Account(fault),
        })
    })?;
    // A link that changes nothing is only looked at, perhaps by a program that scans mails.
    if !changes.is_empty() {
        changes.extend(letter.confirm_address(on));
        let channel = letter.channel(on.state);
        channel.record(on.state, &mut changes);
        if matches!((&letter.maker, letter.purpose, channel), (Maker::Operator, LinkPurpose::Reset, Channel::Trusted))
        {
            exposure::restore_role(on.state, user, letter.sub, &mut changes)
                .map_err(|invalid| LinkFault::Account(invalid.into()))?;
        }
        session.is_exposed = exposure::after(on.state, user, &changes).is_some_and(|record| record.has_credential());
    }
    Ok(((session, answer), changes))
}

impl std::fmt::Debug for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Link").field("expires", &self.expires).finish_non_exhaustive()
    }
}

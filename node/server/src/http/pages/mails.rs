//! Mails to people, with the texts and the branding of the pages. Names that people typed are escaped, as on a page.

use std::collections::BTreeSet;

use askama::Template;
use symbolon_core::login::{CredentialEvent, Link, LinkPurpose, LoginFault, MakeLink, MakeMailedLink};
use symbolon_core::state::Profile;
use symbolon_core::time::Wall;

use crate::date::{Zone, hour_and_minute};
use crate::http::account::{day, moment};
use crate::http::pages::Site;
use crate::http::{ApiError, App};
use crate::i18n::{Texts, Words};
use crate::mail::NotSent;
use crate::mail::message::{Message, is_address};

/// The most links that help desk members can have mailed to one user in a burst.
pub(in crate::http) const LINKS_BURST: u64 = 10;
/// The time until one more link is allowed. It is multiplied by the number of nodes, since each counts separately.
const LINK_REFILL_MS: u64 = 5 * 60 * 1000;
/// Characters of a name that a mail repeats.
const MAX_NAME_CHARS: usize = 100;
/// The colour of the button, unless the operator has one: `--accent` in `symbolon.css`, which shows on white and on black.
const ACCENT: &str = "#0b6a5c";

/// Somebody who gets a mail.
pub(in crate::http) struct Recipient {
    /// The login name.
    pub(in crate::http) user: String,
    /// The e-mail address.
    pub(in crate::http) email: String,
}

pub(in crate::http) enum About<'a> {
    /// An invitation for somebody who has no password yet.
    Invitation(WayIn<'a>),
    /// An administrator lets somebody choose a new password.
    Reset(WayIn<'a>),
    /// The person said that they forgot their password.
    Forgotten(WayIn<'a>),
    /// A link that confirms the recipient's address.
    ConfirmEmail(WayIn<'a>),
    /// A notice to the former address that the account now has this one.
    EmailChanged(&'a str),
    /// A notice that the user's password or factors have changed.
    CredentialsChanged(&'a BTreeSet<CredentialEvent>),
    /// A test of the mail server.
    Test,
}

/// The link in a mail, and when it expires.
#[derive(Clone, Copy)]
pub(in crate::http) struct WayIn<'a> {
    pub(in crate::http) link: &'a str,
    pub(in crate::http) until: Wall,
    needs_trusted_mail: bool,
}

/// The content of a mail. Many mail programs ignore style sheets, so its HTML has inline styles.
#[derive(Template)]
#[template(path = "mail.html")]
struct MailContent<'a> {
    site: &'a Site,
    colour: String,
    subject: Words<'a>,
    greeting: Words<'a>,
    lead: Words<'a>,
    /// The words of the button, and where it leads.
    button: Option<(Words<'a>, &'a str)>,
    notes: Vec<Words<'a>>,
}

impl<'a> From<&'a Link> for WayIn<'a> {
    fn from(link: &'a Link) -> WayIn<'a> {
        WayIn { link: &link.address, until: link.expires, needs_trusted_mail: link.needs_trusted_mail }
    }
}

impl App {
    /// The address to which a user's links are mailed, if any. There is no mail to administrators, because anybody who
    /// reads mails on the mail server could become one of them. Nor is there one to an address that a provider calls
    /// unconfirmed, since it may be somebody else's.
    pub(in crate::http) fn address_for_links(&self, user: &str) -> Option<String> {
        let view = self.handle.view();
        let Profile { email, email_verified, .. } = view.user(user)?.profile;
        let email = email.as_ref().filter(|email| *email_verified != Some(false) && is_address(email))?;
        (view.may_email_links(user) && self.mailer.is_there()).then(|| email.clone())
    }

    /// Mails a separate link, modelled on `like`, to its user at this address. Nobody else sees the mailed link, so
    /// using it verifies the address.
    pub(in crate::http) async fn mail_link(&self, like: MakeLink, email: &str) -> Result<(), ApiError> {
        let (user, purpose) = (like.user.clone(), like.purpose);
        let (actor, question) = (like.maker.clone(), MakeMailedLink { like, address: email.to_owned() });
        let link: Link = self.ask(actor, question, None).await?.0?.ok_or(LoginFault::NotReady)?;
        let about = match purpose {
            LinkPurpose::Invitation => About::Invitation((&link).into()),
            LinkPurpose::Reset => About::Reset((&link).into()),
        };
        let mail = self.compose(Recipient { user, email: email.to_owned() }, "", &about);
        self.mailer.submit(mail).await.map_err(|reason| match reason {
            NotSent::QueueFull => {
                let why = "this node's mail queue is full, so the link was not sent: try again later";
                ApiError::new(503, "unavailable", why).retry()
            }
            NotSent::Undeliverable => {
                let why = "the link could not be emailed: an administrator can find the cause with `symbolon mail \
                           test` or in this node's log";
                ApiError::new(502, "mail_refused", why)
            }
        })
    }

    /// Like [`App::mail_link`], for a help desk member. The number of mails to one user is limited, so that a mailbox
    /// that defers them cannot fill the queue.
    pub(in crate::http) async fn mail_link_of_helper(&self, like: MakeLink, email: &str) -> Result<(), ApiError> {
        let (user, refill_ms) = (like.user.clone(), LINK_REFILL_MS * self.nodes());
        if !self.mailed_links.allows(user.clone(), refill_ms, self.clock.now().tick) {
            let why = "too many links were emailed to this user: wait a few minutes, or ask an administrator";
            return Err(ApiError::new(429, "too_many_requests", why));
        }
        self.mail_link(like, email).await.inspect_err(|_| self.mailed_links.give_back(&user, refill_ms))
    }

    /// Writes a mail in the language of its reader's profile, or else in one that the requesting browser accepts.
    pub(in crate::http) fn compose(&self, reader: Recipient, accepted: &str, about: &About<'_>) -> Message {
        self.compose_in_zone(reader, accepted, Zone::default(), about)
    }

    /// Like [`App::compose`], with the time zone to use if the reader's profile has none.
    pub(in crate::http) fn compose_in_zone(
        &self,
        reader: Recipient,
        accepted: &str,
        zone: Zone,
        about: &About<'_>,
    ) -> Message {
        let Recipient { user, email } = reader;
        let view = self.handle.view();
        let Profile { name, locale, zoneinfo, .. } =
            view.user(&user).map(|user| user.profile.clone()).unwrap_or_default();
        let zone = zoneinfo.as_deref().and_then(Zone::named).unwrap_or(zone);
        let locale = locale.unwrap_or_default().replace('_', "-");
        let site = Site::new(self, self.branding.languages.choose(&locale, accepted));
        let user = short(view.user_name(&user));
        let name = name.map(|name| short(&name)).filter(|name| !name.is_empty()).unwrap_or_else(|| user.clone());
        // Users choose both their display name and the recipient of a confirmation link, who may be a stranger.
        let name = if matches!(about, About::ConfirmEmail(_)) { "" } else { &name };
        let said = self.say(&site, name, &user, &zone, about);
        let text = said.plain(&view.config.issuer);
        let (subject, html) = (said.subject.plain(), said.render().expect("a string takes all text"));
        let (place, date, id) = (site.name.clone(), self.now(), *self.crypto.bytes::<16>());
        let needs_trusted_mail = match about {
            About::Invitation(way) | About::Reset(way) | About::Forgotten(way) | About::ConfirmEmail(way) => {
                way.needs_trusted_mail
            }
            About::EmailChanged(_) | About::CredentialsChanged(_) | About::Test => false,
        };
        Message { to: email, place, subject, text, html, date, id, needs_trusted_mail }
    }

    fn say<'a>(&self, site: &'a Site, name: &str, user: &str, zone: &Zone, about: &About<'a>) -> MailContent<'a> {
        let (text, place) = (&site.text.mail, &site.name);
        let until = |way: &WayIn<'_>| text.until(moment_in(&site.text, zone, way.until));
        let (subject, lead, way, notes) = match about {
            About::Invitation(way) => {
                (text.invited(place), text.invited_lead(place, user), Some(way), vec![until(way), text.unexpected()])
            }
            About::Reset(way) => (
                text.new_password(place),
                text.reset_lead(user, place),
                Some(way),
                vec![until(way), text.unexpected()],
            ),
            About::Forgotten(way) => (
                text.new_password(place),
                text.forgotten_lead(user, place),
                Some(way),
                vec![until(way), text.not_you()],
            ),
            About::ConfirmEmail(way) => (
                text.confirm(place),
                text.confirm_lead(user, place),
                Some(way),
                vec![text.confirm_until(moment_in(&site.text, zone, way.until)), text.unexpected()],
            ),
            About::EmailChanged(address) => {
                (text.changed(place), text.changed_lead(user, place, *address), None, vec![text.changed_by_other()])
            }
            About::CredentialsChanged(events) => {
                let own = &site.text.security_mail;
                let notes = events.iter().map(|event| describe(&site.text, *event)).chain([own.unexpected()]);
                (
                    own.subject(place),
                    own.lead(user, place, moment_in(&site.text, zone, self.now())),
                    None,
                    notes.collect(),
                )
            }
            About::Test => (text.test(place), text.test_lead(place), None, Vec::new()),
        };
        let colour = self.branding().accent.map_or_else(|| ACCENT.to_owned(), |accent| accent.on_white());
        let greeting = if name.is_empty() { text.greeting_to_anybody() } else { text.greeting(name) };
        let label = match about {
            About::ConfirmEmail(_) => site.text.confirm_email.button(),
            _ => text.choose_password(),
        };
        let button = way.map(|way| (label, way.link));
        MailContent { site, colour, subject, greeting, lead, button, notes }
    }
}

impl MailContent<'_> {
    /// The plain text, for programs that show no HTML, and for people who want none.
    fn plain(&self, issuer: &str) -> String {
        let mut paragraphs = vec![self.greeting.plain(), self.lead.plain()];
        paragraphs.extend(self.button.as_ref().map(|(words, link)| format!("{}:\n{link}", words.plain())));
        paragraphs.extend(self.notes.iter().map(Words::plain));
        let Site { name, host, .. } = self.site;
        paragraphs.push(if name == host { issuer.to_owned() } else { format!("{name}\n{issuer}") });
        paragraphs.join("\n\n") + "\n"
    }
}

fn describe(text: &Texts, event: CredentialEvent) -> Words<'_> {
    let text = &text.security_mail;
    match event {
        CredentialEvent::PasswordSet => text.password_set(),
        CredentialEvent::PasswordRemoved => text.password_removed(),
        CredentialEvent::AuthenticatorAdded => text.authenticator_added(),
        CredentialEvent::AuthenticatorRemoved => text.authenticator_removed(),
        CredentialEvent::PasskeyAdded => text.passkey_added(),
        CredentialEvent::PasskeyRemoved => text.passkey_removed(),
        CredentialEvent::RecoveryCodesCreated => text.recovery_codes_created(),
        CredentialEvent::TwoFactorRemoved => text.two_factor_removed(),
    }
}

/// Formats a timestamp with the name of its zone, such as `6 Nov 2026, 09:49 (Europe/Berlin)`.
fn moment_in<'a>(text: &'a Texts, zone: &Zone, at: Wall) -> Words<'a> {
    let local = zone.local(at);
    match zone.name().as_str() {
        "UTC" => moment(text, at),
        name => text.dates.zoned_moment(day(text, local), hour_and_minute(local), name),
    }
}

/// A name on one line, cut to [`MAX_NAME_CHARS`].
fn short(name: &str) -> String {
    let words = name.split(|char: char| char.is_whitespace() || char.is_control()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ").chars().take(MAX_NAME_CHARS).collect()
}

//! Composes emails to users, with the same texts and branding as the pages. User-supplied names are escaped.

use std::collections::BTreeSet;

use askama::Template;
use symbolon_base::formats::date::{Zone, hour_and_minute};
use symbolon_base::formats::mail_message::{Message, is_email_address};
use symbolon_base::mail::SubmitError;
use symbolon_core::login::{CredentialEvent, Link, LinkPurpose, LoginFault, MakeLink, MakeMailedLink};
use symbolon_core::state::Profile;
use symbolon_core::time::Wall;

use crate::app::App;
use crate::app::component::Component;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;
use crate::pages::Site;
use crate::pages::dates::{format_date, format_time};

/// The most links that help desk members can have mailed to one user in a burst.
const LINKS_BURST: u64 = 10;
/// The time until one more link is allowed. It is multiplied by the number of nodes, since each counts separately.
const LINK_REFILL_MS: u64 = 5 * 60 * 1000;
/// The maximum number of characters of a name that an email includes.
const MAX_NAME_CHARS: usize = 100;
/// The default button colour: `--accent` in `base.css`, which is legible on white and on black.
const DEFAULT_ACCENT: &str = "#0b6a5c";

/// Limits the links that help desk members have mailed to one user.
struct MailedLinkLimiter(Limiter<String>);

impl Component for MailedLinkLimiter {
    fn new(key: BucketHashKey) -> MailedLinkLimiter {
        MailedLinkLimiter(Limiter::new(LINKS_BURST, key))
    }
}

/// The recipient of an email.
pub(crate) struct Recipient {
    /// The login name.
    pub(crate) user: String,
    /// The e-mail address.
    pub(crate) email: String,
}

pub(crate) enum MailKind<'a> {
    /// An invitation for a user who has no password yet.
    Invitation(MailLink<'a>),
    /// A password reset that an administrator started.
    Reset(MailLink<'a>),
    /// A password reset that the user requested.
    ForgotPassword(MailLink<'a>),
    /// The answer to a reset request of a user who has passkeys and no password.
    PasskeyReminder,
    /// A link that confirms the recipient's address.
    ConfirmEmail(MailLink<'a>),
    /// A notice to the former address that the account now has this one.
    EmailChanged(&'a str),
    /// A notice that the user's password or factors have changed.
    CredentialsChanged(&'a BTreeSet<CredentialEvent>),
    /// A test of the mail server.
    Test,
}

/// The link in a mail, and when it expires.
#[derive(Clone, Copy)]
pub(crate) struct MailLink<'a> {
    pub(crate) link: &'a str,
    pub(crate) until: Wall,
    needs_trusted_mail: bool,
}

/// The content of a mail. Many mail programs ignore style sheets, so its HTML has inline styles.
#[derive(Template)]
#[template(path = "mail.html")]
struct MailContent<'a> {
    site: &'a Site,
    colour: String,
    subject: SafeHtml<'a>,
    greeting: SafeHtml<'a>,
    lead: SafeHtml<'a>,
    /// The button's label and URL.
    button: Option<(SafeHtml<'a>, &'a str)>,
    notes: Vec<SafeHtml<'a>>,
}

impl<'a> From<&'a Link> for MailLink<'a> {
    fn from(link: &'a Link) -> MailLink<'a> {
        MailLink { link: &link.address, until: link.expires, needs_trusted_mail: link.needs_trusted_mail }
    }
}

impl App {
    /// The address to which a user's links are mailed, if any. Administrators are excluded, because access to the
    /// mail server would otherwise grant access to their accounts. An address that is marked as unverified is never
    /// used, since it may belong to another person.
    pub fn link_recipient_email(&self, user: &str) -> Option<String> {
        let view = self.handle.view();
        let Profile { email, email_verified, .. } = view.user(user)?.profile;
        let email = email.as_ref().filter(|email| *email_verified != Some(false) && is_email_address(email))?;
        (view.may_email_links(user) && self.mailer.is_configured()).then(|| email.clone())
    }

    /// Mails a separate link, modelled on `template`, to its user at this address. Only the recipient sees the link,
    /// so using it verifies the address.
    pub(crate) async fn mail_link(&self, template: MakeLink, email: &str) -> Result<(), ApiError> {
        let (user, purpose) = (template.user.clone(), template.purpose);
        let (actor, question) =
            (template.maker.clone(), MakeMailedLink { like: template, address: email.to_owned() });
        let link: Link = self.execute(actor, question, None).await?.0?.ok_or(LoginFault::NotReady)?;
        let kind = match purpose {
            LinkPurpose::Invitation => MailKind::Invitation((&link).into()),
            LinkPurpose::Reset => MailKind::Reset((&link).into()),
        };
        let mail = self.compose_mail(Recipient { user, email: email.to_owned() }, "", &kind);
        self.mailer.submit(mail).await.map_err(|reason| match reason {
            SubmitError::QueueFull => {
                let message = "this node's mail queue is full, so the link was not sent: try again later";
                ApiError::new(503, "unavailable", message).retryable()
            }
            SubmitError::Undeliverable => {
                let message = "the link could not be emailed: an administrator can find the cause with `symbolon mail \
                           test` or in this node's log";
                ApiError::new(502, "mail_refused", message)
            }
        })
    }

    /// Like [`App::mail_link`], for a help desk member. The number of mails to one user is limited, so that a mailbox
    /// that defers them cannot fill the queue.
    pub(crate) async fn mail_help_desk_link(&self, template: MakeLink, email: &str) -> Result<(), ApiError> {
        let (user, refill_ms) = (template.user.clone(), LINK_REFILL_MS * self.node_count());
        if !self.component::<MailedLinkLimiter>().0.try_acquire(user.clone(), refill_ms, self.clock.now().tick) {
            let message = "too many links were emailed to this user: wait a few minutes, or ask an administrator";
            return Err(ApiError::new(429, "too_many_requests", message));
        }
        self.mail_link(template, email)
            .await
            .inspect_err(|_| self.component::<MailedLinkLimiter>().0.refund(&user, refill_ms))
    }

    /// Composes an email in the language of the recipient's profile, or else in one that the requesting browser
    /// accepts.
    pub(crate) fn compose_mail(&self, recipient: Recipient, accepted: &str, kind: &MailKind<'_>) -> Message {
        self.compose_in_zone(recipient, accepted, Zone::default(), kind)
    }

    /// Like [`App::compose_mail`], with the time zone to use if the reader's profile has none.
    pub(crate) fn compose_in_zone(
        &self,
        recipient: Recipient,
        accepted: &str,
        zone: Zone,
        kind: &MailKind<'_>,
    ) -> Message {
        let Recipient { user, email } = recipient;
        let view = self.handle.view();
        let Profile { name, locale, zoneinfo, .. } =
            view.user(&user).map(|user| user.profile.clone()).unwrap_or_default();
        let zone = zoneinfo.as_deref().and_then(Zone::from_name).unwrap_or(zone);
        let locale = locale.unwrap_or_default().replace('_', "-");
        let site = Site::new(self, self.branding.languages.negotiate(&locale, accepted));
        let user = shorten_name(view.user_name(&user));
        let name =
            name.map(|name| shorten_name(&name)).filter(|name| !name.is_empty()).unwrap_or_else(|| user.clone());
        // Users choose both their display name and the recipient of a confirmation link, so the name could carry
        // arbitrary text to a third party.
        let name = if matches!(kind, MailKind::ConfirmEmail(_)) { "" } else { &name };
        let content = self.mail_content(&site, name, &user, &zone, kind);
        let text = content.plain_text(&view.config.issuer);
        let (subject, html) = (content.subject.to_plain_text(), content.render().expect("a string takes all text"));
        let (site_name, date, id) = (site.name.clone(), self.now(), *self.crypto.bytes::<16>());
        let needs_trusted_mail = match kind {
            MailKind::Invitation(link)
            | MailKind::Reset(link)
            | MailKind::ForgotPassword(link)
            | MailKind::ConfirmEmail(link) => link.needs_trusted_mail,
            MailKind::EmailChanged(_)
            | MailKind::CredentialsChanged(_)
            | MailKind::PasskeyReminder
            | MailKind::Test => false,
        };
        Message { to: email, place: site_name, subject, text, html, date, id, needs_trusted_mail }
    }

    fn mail_content<'a>(
        &self,
        site: &'a Site,
        name: &str,
        user: &str,
        zone: &Zone,
        kind: &MailKind<'a>,
    ) -> MailContent<'a> {
        let (text, site_name) = (&site.text.mail, &site.name);
        let until = |link: &MailLink<'_>| text.until(format_in_zone(&site.text, zone, link.until));
        let (subject, lead, link, notes) = match kind {
            MailKind::Invitation(link) => (
                text.invited(site_name),
                text.invited_lead(site_name, user),
                Some(link),
                vec![until(link), text.unexpected()],
            ),
            MailKind::Reset(link) => (
                text.new_password(site_name),
                text.reset_lead(user, site_name),
                Some(link),
                vec![until(link), text.unexpected()],
            ),
            MailKind::ForgotPassword(link) => (
                text.new_password(site_name),
                text.forgotten_lead(user, site_name),
                Some(link),
                vec![until(link), text.not_you()],
            ),
            MailKind::ConfirmEmail(link) => (
                text.confirm(site_name),
                text.confirm_lead(user, site_name),
                Some(link),
                vec![text.confirm_until(format_in_zone(&site.text, zone, link.until)), text.unexpected()],
            ),
            MailKind::EmailChanged(address) => (
                text.changed(site_name),
                text.changed_lead(user, site_name, *address),
                None,
                vec![text.changed_by_other()],
            ),
            MailKind::CredentialsChanged(events) => {
                let security_text = &site.text.security_mail;
                let notes =
                    events.iter().map(|event| describe_event(&site.text, *event)).chain([security_text.unexpected()]);
                (
                    security_text.subject(site_name),
                    security_text.lead(user, site_name, format_in_zone(&site.text, zone, self.now())),
                    None,
                    notes.collect(),
                )
            }
            MailKind::PasskeyReminder => (
                text.passkey_only(site_name),
                text.passkey_only_lead(user, site_name),
                None,
                vec![text.passkey_lost(), text.unexpected()],
            ),
            MailKind::Test => (text.test(site_name), text.test_lead(site_name), None, Vec::new()),
        };
        let colour = self.branding().accent.map_or_else(|| DEFAULT_ACCENT.to_owned(), |accent| accent.on_white());
        let greeting = if name.is_empty() { text.greeting_to_anybody() } else { text.greeting(name) };
        let label = match kind {
            MailKind::ConfirmEmail(_) => site.text.confirm_email.button(),
            _ => text.choose_password(),
        };
        let button = link.map(|link| (label, link.link));
        MailContent { site, colour, subject, greeting, lead, button, notes }
    }
}

impl MailContent<'_> {
    /// Renders the plain-text alternative to the HTML body.
    fn plain_text(&self, issuer: &str) -> String {
        let mut paragraphs = vec![self.greeting.to_plain_text(), self.lead.to_plain_text()];
        paragraphs.extend(self.button.as_ref().map(|(words, link)| format!("{}:\n{link}", words.to_plain_text())));
        paragraphs.extend(self.notes.iter().map(SafeHtml::to_plain_text));
        let Site { name, host, .. } = self.site;
        paragraphs.push(if name == host { issuer.to_owned() } else { format!("{name}\n{issuer}") });
        paragraphs.join("\n\n") + "\n"
    }
}

fn describe_event(text: &Texts, event: CredentialEvent) -> SafeHtml<'_> {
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
fn format_in_zone<'a>(text: &'a Texts, zone: &Zone, at: Wall) -> SafeHtml<'a> {
    let local = zone.to_local(at);
    match zone.name().as_str() {
        "UTC" => format_time(text, at),
        name => text.dates.zoned_moment(format_date(text, local), hour_and_minute(local), name),
    }
}

/// A name on one line, cut to [`MAX_NAME_CHARS`].
fn shorten_name(name: &str) -> String {
    let words = name.split(|char: char| char.is_whitespace() || char.is_control()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ").chars().take(MAX_NAME_CHARS).collect()
}

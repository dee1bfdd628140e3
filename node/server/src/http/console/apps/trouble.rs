//! Explains in plain words why a sign-in at an app failed, and how to fix it. The audit trail has the protocol's error.

use symbolon_core::state::Client;

use super::Console;
use super::start::{place, segment};
use crate::http::console::line::url_safe;
use crate::i18n::{Words, recognize};

/// The scopes that every app may ask for, written as in an app's settings.
const USUAL_SCOPES: &str = "openid profile email";
/// An address of this length may have been truncated in the audit trail.
const MAX_ADDRESS_CHARS: usize = 300;

/// The explanation of a failed sign-in, with its remedies.
pub(super) struct Trouble<'a> {
    pub(super) says: Vec<Words<'a>>,
    pub(super) mends: Vec<AppRemedy<'a>>,
    /// Whether somebody should look twice before they press the first button.
    pub(super) is_doubtful: bool,
}

/// A button that fixes the problem, or leads to the page where it can be fixed.
pub(super) struct AppRemedy<'a> {
    pub(super) label: Words<'a>,
    pub(super) address: String,
    /// The form field that the button submits. Without one, the button is a link.
    pub(super) field: Option<(&'static str, String)>,
}

/// What usually goes wrong.
pub(super) enum Cause {
    /// The app failed client authentication.
    Unproven,
    /// The app sent an unregistered redirect URI. The URI is included if the audit trail has all of it.
    Address(Option<String>),
    /// Like [`Cause::Address`], for a post-logout redirect URI.
    SignOutAddress(Option<String>),
    NoAddress,
    Scope,
    Pkce,
    Verifier,
    /// The app sent a different redirect URI when it redeemed the code.
    OtherAddress,
    Code,
    Flow,
    SignedOut,
    NotReady,
    Unclear,
}

impl Cause {
    /// Derives the cause from the text of a refusal in the audit log. The text must have the current wording, which
    /// `in_current_wording` gives to the entries of older versions.
    pub(super) fn of(told: &str) -> Cause {
        let (error, why) = told.split_once(": ").unwrap_or(("", told));
        let no_pkce = "PKCE is required: send code_challenge with code_challenge_method=S256";
        match (error, why) {
            _ if recognize(told).is_some_and(|message| message.id() == "post_logout_redirect_uri_not_registered") => {
                Cause::SignOutAddress(address_in(told))
            }
            _ if told.contains("the redirect URI is not registered for this client") => {
                Cause::Address(address_in(told))
            }
            (_, "the redirect_uri parameter is missing" | "redirect_uri is missing") => Cause::NoAddress,
            ("invalid_client", _) => Cause::Unproven,
            ("invalid_scope", _) => Cause::Scope,
            ("invalid_request", _) if why.starts_with(no_pkce) => Cause::Pkce,
            (_, "code_verifier does not match the authorization request's code_challenge") => Cause::Verifier,
            _ if why.starts_with("redirect_uri does not match the authorization request") => Cause::OtherAddress,
            (_, "the user's session has ended or access was revoked") => Cause::SignedOut,
            ("invalid_grant", _) => Cause::Code,
            ("unsupported_response_type" | "unauthorized_client" | "unsupported_grant_type", _) => Cause::Flow,
            ("temporarily_unavailable", _) => Cause::NotReady,
            _ => Cause::Unclear,
        }
    }

    /// Whether the app's settings now allow what was refused.
    pub(super) fn is_mended(&self, client: &Client) -> bool {
        match self {
            Cause::Address(Some(address)) => client.redirect_uris.contains(address),
            Cause::SignOutAddress(Some(address)) => client.post_logout_redirect_uris.contains(address),
            Cause::Pkce => !client.needs_pkce(),
            _ => false,
        }
    }

    /// The same for people.
    pub(super) fn explain<'a>(&self, console: &'a Console, (id, client): (&str, &Client)) -> Trouble<'a> {
        let (texts, site, app) = (&console.app.text, console.app.site(), client.name.as_str());
        let (text, own) = (&texts.app_trouble, format!("/ui/apps/{}", segment(id)));
        let settings = || AppRemedy::page(texts.app_trial.settings(), site.at(&format!("{own}/settings")));
        let form = |label, field, value: &str| {
            let field = Some((field, value.to_owned()));
            AppRemedy { label, address: site.at(&format!("{own}/trial")), field }
        };
        let (says, mends) = match self {
            Cause::Unproven if client.auth_method.has_secret() => {
                let new = AppRemedy::page(texts.app_secret.go(), site.at(&format!("{own}/secret")));
                (vec![text.secret(app)], vec![new, settings()])
            }
            Cause::Unproven if !client.is_confidential() => (vec![text.no_secret(app)], vec![settings()]),
            Cause::Unproven => (vec![text.key(app)], vec![settings()]),
            Cause::Address(Some(address)) => {
                let says = [text.address(app, address), text.address_own(), text.address_else(app)].into_iter();
                let far = former_place(client, address).map(|place| text.address_far(place));
                (says.chain(far).collect(), vec![form(text.allow(), "address", address)])
            }
            Cause::Address(None) => {
                let page = AppRemedy::page(texts.one_app.ways_back(), site.at(&own));
                (vec![text.some_address(app)], vec![page])
            }
            Cause::SignOutAddress(Some(address)) => {
                let says = [text.sign_out_address(app, address), text.sign_out_own(), text.address_else(app)];
                let far = former_place(client, address).map(|place| text.address_far(place));
                (says.into_iter().chain(far).collect(), vec![form(text.allow_sign_out(), "after_sign_out", address)])
            }
            Cause::SignOutAddress(None) => {
                let page = AppRemedy::page(texts.one_app.after_sign_out(), site.at(&own));
                (vec![text.some_sign_out_address(app)], vec![page])
            }
            Cause::NoAddress => (vec![text.no_address(app)], vec![settings()]),
            Cause::Scope => (vec![text.scope(app, USUAL_SCOPES)], vec![settings()]),
            Cause::Pkce if client.is_provable() && client.fapi2 != Some(true) => {
                (vec![text.pkce(app), text.pkce_or()], vec![settings(), form(text.without_pkce(), "without", "pkce")])
            }
            Cause::Pkce => (vec![text.pkce(app)], vec![settings()]),
            Cause::Verifier => (vec![text.verifier(app)], Vec::new()),
            Cause::OtherAddress => (vec![text.other_address(app)], vec![settings()]),
            Cause::Code => (vec![text.code(app)], Vec::new()),
            Cause::Flow => (vec![text.flow(app)], vec![settings()]),
            Cause::SignedOut => (vec![text.signed_out(app)], Vec::new()),
            Cause::NotReady => (vec![text.not_ready(app)], Vec::new()),
            Cause::Unclear => (vec![text.unclear(app)], Vec::new()),
        };
        let is_doubtful = match self {
            Cause::Address(Some(address)) | Cause::SignOutAddress(Some(address)) => {
                former_place(client, address).is_some()
            }
            _ => false,
        };
        Trouble { says, mends, is_doubtful }
    }
}

impl<'a> AppRemedy<'a> {
    pub(super) fn page(label: Words<'a>, address: String) -> AppRemedy<'a> {
        AppRemedy { label, address, field: None }
    }
}

impl<'a> Trouble<'a> {
    /// Somebody may not use the app. A page says why, and what would let them in.
    pub(super) fn barred(console: &'a Console, (id, client): (&str, &Client), user: &str) -> Trouble<'a> {
        let (text, page) = (&console.app.text, format!("/ui/people/{}/why?app={}", url_safe(user), url_safe(id)));
        let mends = vec![AppRemedy::page(text.person.see_why(), console.app.site().at(&page))];
        Trouble { says: vec![text.app_trial.barred(user, &client.name)], mends, is_doubtful: false }
    }

    /// A request had an unknown client id, and no request arrived with this app's id.
    pub(super) fn unknown_id(console: &'a Console, (id, client): (&str, &Client), named: &str) -> Trouble<'a> {
        let settings = console.app.site().at(&format!("/ui/apps/{}/settings", segment(id)));
        let text = &console.app.text;
        let says = match named {
            "" => text.app_trouble.no_id(&client.name, id),
            named => text.app_trouble.other_id(named, &client.name, id),
        };
        let mends = vec![AppRemedy::page(text.app_trial.settings(), settings)];
        Trouble { says: vec![says], mends, is_doubtful: false }
    }
}

/// The host and port of the app's first redirect URI, if no redirect URI shares those of `address`.
fn former_place<'a>(client: &'a Client, address: &str) -> Option<&'a str> {
    let mut places = client.redirect_uris.iter().map(|known| place(known));
    let first = places.next()?;
    (first != place(address) && places.all(|known| known != place(address))).then_some(first)
}

/// The address in a refusal. One that was cut off or has unusual characters is left out.
fn address_in(told: &str) -> Option<String> {
    let (_, rest) = told.split_once(": \"")?;
    let (address, _) = rest.split_once('"')?;
    let is_whole = !address.contains('\\') && address.chars().count() < MAX_ADDRESS_CHARS;
    (is_whole && !address.is_empty()).then(|| address.to_owned())
}

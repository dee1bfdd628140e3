//! What all pages have in common: the language of their reader, and the branding of the server.

pub(super) mod app_logos;
pub(super) mod branding;
pub(super) mod mails;
mod names;

use std::convert::Infallible;
use std::ops::Deref;
use std::sync::Arc;

use askama::Template;
use axum::extract::FromRequestParts;
use hyper::header::ACCEPT_LANGUAGE;
use hyper::http::request::Parts;
use hyper::{HeaderMap, Uri};
use symbolon_core::login::webauthn::RelyingParty;
use symbolon_core::oauth::Form;
use symbolon_core::uri;

use self::branding::LogoStyle;
use self::names::Names;
use super::App;
use crate::i18n::{Languages, Texts, Words};
use crate::mail::message::is_address;
use crate::net::urls;

/// The state for handlers of pages: that of all handlers, and the texts in the reader's language.
#[derive(Clone)]
pub(super) struct Pages {
    app: Arc<App>,
    pub(super) text: Arc<Texts>,
    /// The languages that the browser accepts.
    pub(super) accepted: String,
}

impl Deref for Pages {
    type Target = Arc<App>;

    fn deref(&self) -> &Arc<App> {
        &self.app
    }
}

impl FromRequestParts<Arc<App>> for Pages {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<Pages, Infallible> {
        Ok(Pages::new(app, &parts.headers, &parts.uri))
    }
}

impl Pages {
    /// Chooses the language for a request from its headers and its URL.
    pub(super) fn new(app: &Arc<App>, headers: &HeaderMap, address: &Uri) -> Pages {
        let accepted = headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let pages =
            Pages { app: app.clone(), text: app.branding.languages.choose("", accepted), accepted: accepted.into() };
        pages.for_request(address.query().unwrap_or_default())
    }

    /// The texts for an authorization request, which may ask for a language with `ui_locales` (OpenID Connect Core, section 3.1.2.1).
    pub(super) fn for_request(self, query: &str) -> Pages {
        let form = query.contains("ui_locales=").then(|| Form::parse(query.as_bytes()).ok()).flatten();
        match form.as_ref().and_then(|form| form.get("ui_locales")) {
            Some(asked) => Pages { text: self.branding.languages.choose(asked, &self.accepted), ..self },
            None => self,
        }
    }

    /// The state for a page that exists in English alone.
    pub(super) fn in_english(self) -> Pages {
        Pages { text: Languages::default().choose("", ""), ..self }
    }

    pub(super) fn site(&self) -> Site {
        Site::new(&self.app, self.text.clone())
    }
}

/// The texts and settings that every page needs.
pub(super) struct Site {
    /// The words of this page.
    pub(super) text: Arc<Texts>,
    pub(super) host: String,
    /// The name that the operator gave the server, or else its host.
    pub(super) name: String,
    /// Whether the operator gave a logo.
    pub(super) has_logo: bool,
    pub(super) logo_style: LogoStyle,
    /// Whether the operator gave a colour.
    pub(super) has_accent: bool,
    /// The path of the issuer, which a proxy may take away before a request arrives here.
    pub(super) root: String,
    /// Whether passkeys work at the address of the issuer.
    pub(super) has_passkeys: bool,
    /// The contact for people who cannot sign in; empty if the operator named none.
    pub(super) help: Words<'static>,
    pub(super) names: Names,
}

/// The logo and the site name in a page's header.
#[derive(Template)]
#[template(path = "brand.html")]
pub(super) struct Brand<'a> {
    site: &'a Site,
}

impl Site {
    pub(super) fn new(app: &App, text: Arc<Texts>) -> Site {
        let issuer = &app.handle.view().config.issuer;
        let (host, root) = (uri::authority(issuer), urls::path_prefix(issuer));
        let branding = app.branding();
        let name = Some(branding.name.as_str()).filter(|name| !name.is_empty()).unwrap_or(host).to_owned();
        let (has_logo, has_accent) = (branding.logo.is_some(), branding.accent.is_some());
        let (host, has_passkeys) = (host.to_owned(), RelyingParty::of(issuer).is_some());
        let help = helper(&branding.help);
        let logo_style = LogoStyle::of(&branding);
        Site { text, host, name, has_logo, logo_style, has_accent, root, has_passkeys, help, names: Names::of(app) }
    }

    pub(super) fn brand(&self) -> Brand<'_> {
        Brand { site: self }
    }

    /// The address of a page of ours.
    pub(super) fn at(&self, path: &str) -> String {
        format!("{}{path}", self.root)
    }
}

/// A contact for people: a link if it is an address of mail or of the web, and plain text otherwise.
fn helper(text: &str) -> Words<'static> {
    match text.strip_prefix("https://") {
        Some(place) => Words::link(text, place.trim_end_matches('/')),
        None if is_address(text) => Words::link(&format!("mailto:{text}"), text),
        None => Words::of(text),
    }
}

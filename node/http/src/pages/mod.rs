//! State that all HTML pages share: the user's language and the site's branding.

pub mod app_logos;
pub mod branding;
pub mod dates;
pub mod icons;
pub mod launch_url;
pub(crate) mod mails;
mod names;
pub mod problem;
pub mod response;
pub mod zone;

use std::convert::Infallible;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use askama::Template;
use axum::extract::FromRequestParts;
use hyper::header::ACCEPT_LANGUAGE;
use hyper::http::request::Parts;
use hyper::{HeaderMap, Uri};
use symbolon_base::formats::mail_message::is_email_address;
use symbolon_base::formats::urls;
use symbolon_base::runtime::task;
use symbolon_base::telemetry::RequestId;
use symbolon_core::login::webauthn::RelyingParty;
use symbolon_core::oauth::Form;
use symbolon_core::uri;

pub use icondata_core::IconData;

use self::branding::LogoStyle;
use self::names::NameLookup;
use crate::app::App;
use crate::i18n::Texts;
use crate::i18n::languages::Languages;
use crate::i18n::sentence::SafeHtml;

/// The query string that identifies the built-in assets by their content. The crate that embeds them sets it.
pub static ASSET_VERSION: OnceLock<String> = OnceLock::new();

/// The `Cache-Control` value for a file whose URL should have the query string `version`. Nodes behind one address
/// may have different versions, and none must have its content cached under the URL of another's.
pub fn cache_policy(query: Option<&str>, version: &str) -> &'static str {
    if query == Some(version) { "public, max-age=31536000, immutable" } else { "no-cache" }
}

/// The extractor for page handlers: the application state, and the texts in the user's language.
#[derive(Clone)]
pub struct PageContext {
    app: Arc<App>,
    pub text: Arc<Texts>,
    /// The languages that the browser accepts.
    pub(crate) accept_language: String,
}

impl Deref for PageContext {
    type Target = Arc<App>;

    fn deref(&self) -> &Arc<App> {
        &self.app
    }
}

impl FromRequestParts<Arc<App>> for PageContext {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<PageContext, Infallible> {
        Ok(PageContext::new(app, &parts.headers, &parts.uri))
    }
}

impl PageContext {
    /// Chooses the language for a request from its headers and its URL.
    pub fn new(app: &Arc<App>, headers: &HeaderMap, address: &Uri) -> PageContext {
        let accepted = headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let pages = PageContext {
            app: app.clone(),
            text: app.branding.languages.negotiate("", accepted),
            accept_language: accepted.into(),
        };
        pages.for_request(address.query().unwrap_or_default())
    }

    /// The texts for an authorization request, which may ask for a language with `ui_locales` (OpenID Connect Core, section 3.1.2.1).
    pub(crate) fn for_request(self, query: &str) -> PageContext {
        let form = query.contains("ui_locales=").then(|| Form::parse(query.as_bytes()).ok()).flatten();
        match form.as_ref().and_then(|form| form.get("ui_locales")) {
            Some(ui_locales) => {
                PageContext { text: self.branding.languages.negotiate(ui_locales, &self.accept_language), ..self }
            }
            None => self,
        }
    }

    /// The state for a page that exists in English alone.
    pub(crate) fn in_english(self) -> PageContext {
        PageContext { text: Languages::default().negotiate("", ""), ..self }
    }

    pub fn site(&self) -> Site {
        Site::new(&self.app, self.text.clone())
    }
}

/// The texts and settings that every page needs.
pub struct Site {
    /// The UI texts in the user's language.
    pub text: Arc<Texts>,
    pub host: String,
    /// The name that the operator gave the server, or else its host.
    pub name: String,
    /// Whether the operator gave a logo.
    pub has_logo: bool,
    pub logo_style: LogoStyle,
    /// Whether the sign-in pages have a background image.
    pub has_background: bool,
    /// Whether the operator gave a colour.
    pub has_accent: bool,
    /// The path prefix of the issuer URL, which a proxy may strip from requests.
    pub root: String,
    /// Whether passkeys work at the address of the issuer.
    pub has_passkeys: bool,
    /// The contact for users who cannot sign in; empty if none is configured.
    pub help: SafeHtml<'static>,
    pub names: NameLookup,
}

/// The logo and the site name in a page's header.
#[derive(Template)]
#[template(path = "brand.html")]
pub struct Brand<'a> {
    site: &'a Site,
}

impl Site {
    pub fn new(app: &App, text: Arc<Texts>) -> Site {
        let issuer = &app.handle.view().config.issuer;
        let (host, root) = (uri::authority(issuer), urls::path_prefix(issuer));
        let branding = app.branding();
        let name = Some(branding.name.as_str()).filter(|name| !name.is_empty());
        let name = name.unwrap_or(urls::default_site_name(issuer)).to_owned();
        let (has_logo, has_accent) = (branding.logo.is_some(), branding.accent.is_some());
        let (host, has_passkeys) = (host.to_owned(), RelyingParty::for_issuer(issuer).is_some());
        let help = help_contact(&branding.help);
        let logo_style = LogoStyle::from_branding(&branding);
        Site {
            text,
            host,
            name,
            has_logo,
            logo_style,
            has_background: branding.background.is_some(),
            has_accent,
            root,
            has_passkeys,
            help,
            names: NameLookup::from_app(app),
        }
    }

    /// The ID that error pages show, so that users can report it.
    pub(crate) fn request_id(&self) -> Option<RequestId> {
        task::request_id()
    }

    pub fn brand(&self) -> Brand<'_> {
        Brand { site: self }
    }

    /// The versioned URL of a built-in style sheet, script or icon.
    pub fn asset_url(&self, name: &str) -> String {
        format!("{}/ui/assets/{name}?{}", self.root, ASSET_VERSION.get().map_or("", String::as_str))
    }

    /// The URL of the operator's logo, or else of the built-in icon.
    pub fn icon_url(&self) -> String {
        if self.has_logo { self.url_for("/ui/assets/logo") } else { self.asset_url("mark.svg") }
    }

    /// The URL of one of this site's pages, including the issuer's path prefix.
    pub fn url_for(&self, path: &str) -> String {
        format!("{}{path}", self.root)
    }
}

/// Renders the help contact: as a link if it is an email address or an HTTPS URL, and as plain text otherwise.
fn help_contact(text: &str) -> SafeHtml<'static> {
    match text.strip_prefix("https://") {
        Some(label) => SafeHtml::link(text, label.trim_end_matches('/')),
        None if is_email_address(text) => SafeHtml::link(&format!("mailto:{text}"), text),
        None => SafeHtml::escape(text),
    }
}

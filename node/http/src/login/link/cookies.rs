//! Stores the invitation and password reset links that a browser has opened in cookies. Several links may be open in
//! different tabs, so each page identifies its link by a hash, which does not reveal the link.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hyper::header::{HeaderMap, SET_COOKIE};
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use crate::app::App;

/// The cookie with the link that was opened last.
const LATEST_LINK_COOKIE: &str = "symbolon_link";
/// The cookie with the links that were opened before it, the newest first and separated by dots.
const EARLIER_LINKS_COOKIE: &str = "symbolon_earlier_links";
/// How long both cookies last. The link itself can be opened again.
const MAX_AGE_S: u64 = 3600;
/// The maximum length of a link token that is stored in a cookie.
const MAX_LINK_CHARS: usize = 3800;
/// The maximum total length of all earlier links, which is enough for about eight. The oldest ones are dropped.
const MAX_EARLIER_LINKS_CHARS: usize = 2400;

/// The tokens of the links that a browser has opened but not used yet.
pub(super) struct OpenedLinks {
    latest: Option<Zeroizing<String>>,
    earlier: Vec<Zeroizing<String>>,
}

/// Whether a character can be part of a link token.
pub(super) fn is_link_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || char == '-' || char == '_'
}

/// Whether a string has the form of a link token.
pub(super) fn is_link_token(value: &str) -> bool {
    (1..=MAX_LINK_CHARS).contains(&value.len()) && value.chars().all(is_link_char)
}

/// The ID by which a page names its link.
pub(super) fn link_id(link: &str) -> String {
    URL_SAFE_NO_PAD.encode(&Sha256::digest(link)[..12])
}

impl OpenedLinks {
    pub(super) fn read(app: &App, headers: &HeaderMap) -> OpenedLinks {
        let earlier = app
            .read_cookie(headers, EARLIER_LINKS_COOKIE)
            .filter(|all| all.len() <= MAX_EARLIER_LINKS_CHARS)
            .unwrap_or_default();
        let earlier =
            earlier.split('.').filter(|link| is_link_token(link)).map(|link| link.to_owned().into()).collect();
        OpenedLinks {
            latest: app.read_cookie(headers, LATEST_LINK_COOKIE).filter(|link| is_link_token(link)),
            earlier,
        }
    }

    /// The link with this ID, or the latest link if there is no ID.
    pub(super) fn find(&self, id: Option<&str>) -> Option<Zeroizing<String>> {
        match id {
            Some(id) => self.latest.iter().chain(&self.earlier).find(|link| link_id(link) == id).cloned(),
            None => self.latest.clone(),
        }
    }

    pub(super) fn has_earlier_links(&self) -> bool {
        !self.earlier.is_empty()
    }

    /// Sets the cookies that make this link the latest one.
    pub(super) fn set_latest(&self, app: &App, link: &str, response: &mut HeaderMap) {
        set_link_cookie(app, LATEST_LINK_COOKIE, link, response);
        self.set_earlier_links(app, self.latest.iter().chain(&self.earlier), link, response);
    }

    /// Sets the cookies that remove this link.
    pub(super) fn remove(&self, app: &App, link: &str, response: &mut HeaderMap) {
        if self.latest.as_ref().is_some_and(|latest| latest.as_str() == link) {
            set_link_cookie(app, LATEST_LINK_COOKIE, "", response);
        }
        self.set_earlier_links(app, self.earlier.iter(), link, response);
    }

    /// Stores these links except for one as the earlier links, unless that changes nothing.
    fn set_earlier_links<'a>(
        &self,
        app: &App,
        links: impl Iterator<Item = &'a Zeroizing<String>>,
        except: &str,
        response: &mut HeaderMap,
    ) {
        let mut chars = 0;
        let fits = |link: &&str| {
            chars += link.len() + 1;
            chars <= MAX_EARLIER_LINKS_CHARS
        };
        let kept: Vec<&str> =
            links.map(|link| link.as_str()).filter(|link| *link != except).take_while(fits).collect();
        if !kept.iter().copied().eq(self.earlier.iter().map(|link| link.as_str())) {
            set_link_cookie(app, EARLIER_LINKS_COOKIE, &Zeroizing::new(kept.join(".")), response);
        }
    }
}

/// Sets a cookie, or deletes it if the value is empty. Users may come from a webmail site, and browsers would not send
/// a `Strict` cookie with the redirect that follows.
fn set_link_cookie(app: &App, name: &str, value: &str, response: &mut HeaderMap) {
    let max_age_s = if value.is_empty() { 0 } else { MAX_AGE_S };
    response.append(SET_COOKIE, app.set_cookie(&app.cookie_name(name), value, "Lax", max_age_s));
}

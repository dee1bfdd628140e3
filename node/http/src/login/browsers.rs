//! Records the browser, operating system and IP address of a sign-in, so that users can recognize their sessions. No
//! decision depends on them, because a browser can send any `User-Agent`.

use std::net::IpAddr;

use hyper::HeaderMap;
use hyper::header::USER_AGENT;
use symbolon_base::runtime::task;
use symbolon_core::login::{AddToSessionList, Session};
use symbolon_core::request::Actor;
use symbolon_core::state::ListedSession;

use crate::app::App;
use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;

/// With less free disk space than this, new sessions are not listed. The rest is left to writes that matter, because a
/// node whose writes fail stops serving.
const MIN_FREE_DISK_BYTES: u64 = 64 << 20;

/// A browser or an operating system: its code, a substring of its `User-Agent`, and its name. Sessions store the
/// code, from 1 to 15, so it must never change. Many browsers also send the substrings of others, so the first match
/// wins.
type UserAgentPattern = (u8, &'static str, &'static str);

const BROWSERS: &[UserAgentPattern] = &[
    (1, "Edg", "Edge"),
    (2, "OPR/", "Opera"),
    (3, "SamsungBrowser/", "Samsung Internet"),
    (4, "Vivaldi/", "Vivaldi"),
    (5, "Firefox/", "Firefox"),
    (5, "FxiOS/", "Firefox"),
    (6, "CriOS/", "Chrome"),
    (6, "Chrome/", "Chrome"),
    (7, "Safari/", "Safari"),
];
const OPERATING_SYSTEMS: &[UserAgentPattern] = &[
    (1, "iPhone", "iPhone"),
    (2, "iPad", "iPad"),
    (3, "Android", "Android"),
    (4, "CrOS", "ChromeOS"),
    (5, "Windows", "Windows"),
    (6, "Macintosh", "macOS"),
    (7, "Linux", "Linux"),
];

/// The browser and the network address of a sign-in.
#[derive(Clone, Copy)]
pub(crate) struct SignInSource {
    browser: u8,
    address: Option<IpAddr>,
}

impl SignInSource {
    /// The entry of this session in the list of its user.
    pub(crate) fn to_listed_session(self, session: &Session) -> ListedSession {
        let Session { sid, authenticated, expires, .. } = *session;
        ListedSession { sid, since: authenticated, expires, browser: self.browser, address: self.address }
    }
}

/// Decodes a stored code into the names of the browser and the operating system, each `None` if unknown.
pub(crate) fn browser_and_system(code: u8) -> (Option<&'static str>, Option<&'static str>) {
    let name = |table: &[UserAgentPattern], code: u8| {
        table.iter().find(|pattern| pattern.0 == code).map(|pattern| pattern.2)
    };
    (name(BROWSERS, code >> 4), name(OPERATING_SYSTEMS, code & 0xf))
}

/// Describes a browser and its system in a few words, such as `Firefox on Linux`.
pub(crate) fn describe(text: &Texts, code: u8) -> SafeHtml<'_> {
    match browser_and_system(code) {
        (Some(browser), Some(system)) => text.sessions.browser_on(browser, system),
        (Some(browser), None) => SafeHtml::escape(browser),
        (None, Some(system)) => text.sessions.unknown_on(system),
        (None, None) => text.sessions.unknown(),
    }
}

fn user_agent_code(headers: &HeaderMap) -> u8 {
    let user_agent = headers.get(USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let find = |table: &[UserAgentPattern]| {
        table.iter().find(|pattern| user_agent.contains(pattern.1)).map_or(0, |pattern| pattern.0)
    };
    find(BROWSERS) << 4 | find(OPERATING_SYSTEMS)
}

impl App {
    /// The browser and the network address of a request. The address is left out where it may be that of a proxy or
    /// gateway, which would mislead users.
    pub(crate) fn sign_in_source(&self, address: IpAddr, headers: &HeaderMap) -> SignInSource {
        SignInSource {
            browser: user_agent_code(headers),
            address: self.known_address(address).filter(|_| self.trusted_proxies.sees_real_addresses()),
        }
    }

    /// Adds a new session to the list of its user. The sign-in does not wait for this, so it also works where nothing can be written.
    pub(crate) fn add_to_session_list(&self, session: &Session, SignInSource { browser, address }: SignInSource) {
        if self.storage.room().is_some_and(|space| space.free_bytes < MIN_FREE_DISK_BYTES) {
            return;
        }
        let (handle, actor) = (self.handle.clone(), Actor::User(session.user.clone()));
        let question = AddToSessionList { session: session.clone(), browser, address };
        task::spawn(async move {
            if let Err(unavailable) = handle.request(actor, question, None).await {
                tracing::debug!(%unavailable, "could not add a session to the user's session list");
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn browsers_are_identified_by_user_agent() {
        let named = |user_agent: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(USER_AGENT, user_agent.parse().expect("a header"));
            browser_and_system(user_agent_code(&headers))
        };
        let firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
        assert_eq!(named(firefox), (Some("Firefox"), Some("Linux")));
        let edge = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36 \
                    Edg/131.0.0.0";
        assert_eq!(named(edge), (Some("Edge"), Some("Windows")));
        let iphone = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.1 \
                      Mobile/15E148 Safari/604.1";
        assert_eq!(named(iphone), (Some("Safari"), Some("iPhone")));
        let pixel = "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Mobile Safari/537.36";
        assert_eq!(named(pixel), (Some("Chrome"), Some("Android")));
        assert_eq!(named("curl/8.9.1"), (None, None));
    }
}

//! Rules for the attributes of every cookie that a node sets.

use anyhow::{Context, Result, ensure};

use super::page::Page;
use crate::numbers::{DAY_S, HOUR_S, MINUTE_S};

/// Every cookie that a node may set: its name, its `SameSite` attribute, and its lifetime. The session cookie lasts as
/// long as its session, or until the browser closes.
const COOKIES: [(&str, &str, Option<u64>); 14] = [
    ("symbolon_session", "Lax", None),
    ("symbolon_ticket", "Strict", Some(5 * MINUTE_S)),
    ("symbolon_stays", "Strict", Some(5 * MINUTE_S)),
    ("symbolon_enrollment", "Strict", Some(15 * MINUTE_S)),
    ("symbolon_enrollment_link", "Lax", Some(HOUR_S)),
    ("symbolon_trusted", "Strict", Some(30 * DAY_S)),
    ("symbolon_browser", "Lax", Some(365 * DAY_S)),
    ("symbolon_link", "Lax", Some(HOUR_S)),
    ("symbolon_earlier_links", "Lax", Some(HOUR_S)),
    ("symbolon_pending", "Lax", Some(DAY_S)),
    ("symbolon_form", "Lax", Some(HOUR_S)),
    ("symbolon_submitted", "Lax", Some(MINUTE_S)),
    ("symbolon_journey", "Lax", Some(HOUR_S)),
    ("symbolon_signed_out", "Lax", Some(12 * HOUR_S)),
];

/// A parsed `Set-Cookie` header.
pub(super) struct SetCookie<'a> {
    name: &'a str,
    pub value: &'a str,
    /// `None` if the cookie ends with the browser.
    max_age_s: Option<u64>,
    attributes: Vec<&'a str>,
}

impl<'a> SetCookie<'a> {
    pub(crate) fn parse_all(page: &'a Page) -> Result<Vec<SetCookie<'a>>> {
        page.headers.get_all("set-cookie").iter().map(|header| SetCookie::parse(header.to_str()?)).collect()
    }

    fn parse(header: &'a str) -> Result<SetCookie<'a>> {
        let mut parts = header.split(';').map(str::trim);
        let (name, value) = parts.next().and_then(|pair| pair.split_once('=')).context("a cookie has no name")?;
        let attributes: Vec<&str> = parts.collect();
        let max_age_s = attributes.iter().find_map(|attribute| attribute.strip_prefix("Max-Age=")?.parse().ok());
        ensure!(
            !attributes.iter().any(|one| one.starts_with("Expires=")),
            "the cookie {name} has an Expires attribute"
        );
        Ok(SetCookie { name, value, max_age_s, attributes })
    }

    pub fn check(&self) -> Result<()> {
        let SetCookie { name, value, max_age_s, attributes } = self;
        // Each sign-in at a provider has its own cookie.
        let kind = if name.starts_with("symbolon_journey_") { "symbolon_journey" } else { *name };
        let known = COOKIES.iter().find(|(known, ..)| *known == kind);
        let (_, same_site, lifetime_s) = known.with_context(|| format!("the cookie {name} is not documented"))?;
        for required in ["Secure", "HttpOnly", "Path=/", &format!("SameSite={same_site}")] {
            ensure!(attributes.contains(&required), "the cookie {name} lacks {required}");
        }
        ensure!(
            !attributes.iter().any(|one| one.starts_with("Domain=")),
            "the cookie {name} is shared with other hosts"
        );
        let expected_s = match lifetime_s {
            _ if value.is_empty() => 0,
            Some(lifetime_s) => *lifetime_s,
            None => return Ok(()),
        };
        let max_age_s = max_age_s.with_context(|| format!("the cookie {name} has no Max-Age"))?;
        ensure!(max_age_s.abs_diff(expected_s) <= 2, "the cookie {name} lasts {max_age_s} s, not {expected_s} s");
        Ok(())
    }
}

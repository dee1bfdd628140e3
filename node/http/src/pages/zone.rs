//! The browser's time zone, which the pages' script reports in cookies.

use hyper::HeaderMap;
use symbolon_base::formats::date::Zone;

use crate::app::cookies::find_cookie;

/// The cookie with the zone's IANA name.
pub(crate) const NAME_COOKIE: &str = "symbolon_time_zone";
/// The cookie with the current offset, in minutes ahead of UTC. It is the fallback if the name is missing or unknown.
pub(crate) const OFFSET_COOKIE: &str = "symbolon_zone";

/// The time zone of the browser that sent a request, or UTC if it reported none.
pub fn browser_zone(headers: &HeaderMap) -> Zone {
    let by_offset = || Zone::fixed_offset(find_cookie(headers, OFFSET_COOKIE)?.parse().ok()?);
    find_cookie(headers, NAME_COOKIE).and_then(Zone::from_name).or_else(by_offset).unwrap_or_default()
}

//! Caches validated forward auth cookies for one snapshot of the node's state. Loading a page causes dozens of checks
//! with the same cookie, and validating it costs more than the rest of a check.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use super::identity::RemoteUser;
use crate::request::Context;
use crate::state::{Requirements, Revocable, SiteOrigin, Validity};
use crate::time::Wall;

/// The maximum number of cached cookies. Further ones are validated at every check.
const MAX_COOKIES: usize = 2048;

/// The users of valid cookies, with the expiry of their sessions. Apart from that expiry, a cookie's validity depends
/// only on the view, so the owner must use each instance with one view only.
#[derive(Debug, Default)]
pub struct ValidCookieCache(RwLock<BTreeMap<CookieCacheKey, (RemoteUser, Wall)>>);

/// A hash of a cookie with its app and site. Comparing hashes reveals nothing about the cookies of other users.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CookieCacheKey([u8; 32]);

impl CookieCacheKey {
    pub(super) fn new(app: &str, site: &SiteOrigin, cookie: &[u8]) -> CookieCacheKey {
        // Neither an app's ID nor an origin contains a space.
        let parts = [app.as_bytes(), site.as_str().as_bytes(), cookie];
        CookieCacheKey(blake3::hash(&parts.join(&b' ')).into())
    }
}

/// A cookie whose other dependencies were checked against the same view.
struct CachedCookie {
    expires: Wall,
}

impl Revocable for CachedCookie {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        require.unexpired(self.expires)
    }
}

impl ValidCookieCache {
    pub(super) fn get(&self, on: &Context<'_>, key: &CookieCacheKey) -> Option<RemoteUser> {
        let cookies = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let (user, expires) = cookies.get(key)?;
        on.state.check(&CachedCookie { expires: *expires }, on.now.wall).ok().map(|()| user.clone())
    }

    pub(super) fn insert(&self, key: CookieCacheKey, user: &RemoteUser, expires: Wall) {
        let mut cookies = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if cookies.len() < MAX_COOKIES {
            cookies.insert(key, (user.clone(), expires));
        }
    }
}

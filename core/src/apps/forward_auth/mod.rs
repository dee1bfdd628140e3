//! Forward auth: a reverse proxy asks a node whether to admit each request. docs/reference/forward-auth.md specifies the
//! exchange.
//!
//! A sign-in has three steps, and any node can serve each:
//!
//! 1. The check sets a cookie with a random secret and the requested path, and redirects to the issuer's `/authorize`
//!    with the secret's hash.
//! 2. The user signs in if necessary. The node applies the app's access rule, and redirects to the site's
//!    `/.symbolon/callback` with an encrypted code.
//! 3. The callback accepts the code for 50 seconds, on that site only, and only with the cookie from step 1. It deletes
//!    that cookie and sets the site's cookie. Otherwise the sign-in restarts once, and then the issuer shows a page
//!    with a link to the site.
//!
//! A completed sign-in adds the app to the user's account page. A denial is audited when the issuer shows its page.
//! The paths on the site respond with redirects, so that the site needs no assets from Symbolon. A sign-out waits up to
//! 200 ms until the reachable nodes have it.

mod check;
mod cookie_cache;
mod cookies;
mod endpoint;
mod explain;
mod identity;
mod own_origins;
mod public;
mod request;
mod sign_in;

pub use self::check::{
    CheckOptions, CheckResult, CheckedRequest, ForwardAuthCheck, ProxyCheck, ProxyDecision, ProxyVerdict, check,
    check_request,
};
pub use self::cookie_cache::ValidCookieCache;
pub use self::cookies::SiteCookie;
pub use self::endpoint::{CheckEndpoint, CheckPath, CheckScope, EndpointKind, SHARED_CHECK_PATH};
pub use self::explain::{DescribedRequest, EntryExplanation, RequestExplanation};
pub use self::identity::RemoteUser;
pub use self::public::{AMBIGUOUS_PATH_PARTS, Exemption, is_public};
pub use self::request::{Headers, SitePath};
pub use self::sign_in::{
    Callback, CallbackResult, REOPEN_PAGE_PATH, RecordSiteSignIn, SignOutAtSite, SiteSignOut, start_sign_in,
};
use crate::request::{Change, Context, Refusal};
use crate::state::{AppOrigin, Client, exact_hosts};

/// Normalizes and validates a new or edited app. See [`super::prepare_app`].
pub(super) fn prepare_app(
    on: &Context<'_>,
    id: &str,
    client: Client,
    stored: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    let client = on.state.prepare_bypass(client, stored)?;
    let stored = stored.map_or(&[][..], |stored| &stored.origins);
    let origins = on.state.validate_origins(id, &client.origins, stored)?;
    let entries = origins.iter().map(|origin| AppOrigin::id(origin, id));
    let entries = entries.filter(|entry| on.state.get::<AppOrigin>(entry).is_none());
    let mut changes = entries.map(|entry| Change::put(entry, &AppOrigin {})).collect::<Result<Vec<_>, _>>()?;
    changes.extend(host_marks(id, stored, &origins));
    Ok((Client { origins, ..client }, changes))
}

/// The further changes when an app is deleted.
pub(super) fn deletion_changes(on: &Context<'_>, id: &str, client: &Client) -> Vec<Change> {
    on.state.origin_entries(id).map(Change::remove::<AppOrigin>).chain(host_marks(id, &client.origins, &[])).collect()
}

/// Marks the hosts that an app gains or loses. An existing mark is written again, to outlast a concurrent release.
fn host_marks(id: &str, before: &[String], after: &[String]) -> Vec<Change> {
    let changed = &exact_hosts(before) ^ &exact_hosts(after);
    changed.into_iter().filter_map(|host| Change::mark_host(host, id)).collect()
}

//! Forward auth: a reverse proxy asks a node whether to admit each request. docs/reference/forward-auth.md specifies the
//! exchange.

mod check;
mod cookie_cache;
mod cookies;
mod identity;
mod public;
mod request;
mod sign_in;

pub use self::check::{CheckResult, ForwardAuthCheck, ProxyVerdict, check};
pub use self::cookie_cache::ValidCookieCache;
pub use self::cookies::SiteCookie;
pub use self::identity::RemoteUser;
pub use self::public::{AMBIGUOUS_PATH_PARTS, is_public};
pub use self::request::{CheckPath, Headers, is_identity_header};
pub use self::sign_in::{Callback, CallbackResult, RecordSiteSignIn, SignOutAtSite, SiteSignOut, start_sign_in};
use crate::request::{Change, Context, Refusal};
use crate::state::{AppOrigin, Client};

/// The JSON names of this protocol's profile fields, including any OAuth fields that it also uses.
pub(super) const PROFILE_FIELDS: &[&str] = &["protect", "origins", "upstream_url", "public_paths"];

/// Normalizes and validates a new or edited app. See [`super::prepare_app`].
pub(super) fn prepare_app(
    on: &Context<'_>,
    id: &str,
    client: Client,
    stored: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    let stored = stored.map_or(&[][..], |stored| &stored.origins);
    let origins = on.state.validate_origins(id, &client.origins, stored)?;
    let entries = origins.iter().map(|origin| AppOrigin::id(origin, id));
    let entries = entries.filter(|entry| on.state.get::<AppOrigin>(entry).is_none());
    let changes = entries.map(|entry| Change::put(entry, &AppOrigin {})).collect::<Result<_, _>>()?;
    Ok((Client { origins, ..client }, changes))
}

/// The further changes when an app is deleted.
pub(super) fn deletion_changes(on: &Context<'_>, id: &str, _client: &Client) -> Vec<Change> {
    on.state.origin_entries(id).map(Change::remove::<AppOrigin>).collect()
}

// Released names.
#[doc(hidden)]
pub use self::{
    ForwardAuthCheck as Check, ProxyVerdict as Verdict, RecordSiteSignIn as ListSite, ValidCookieCache as Admissions,
};

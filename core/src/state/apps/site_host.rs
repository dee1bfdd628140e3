//! Finds the forward auth app of a host name, for the endpoint that all apps share.
//!
//! A proxy's route can outlive its app, and the host must not pass to a wildcard with a laxer rule then. So each exact
//! host gets a replicated [`AppHost`] mark as soon as an app lists it. A marked host without an app is *retired*,
//! whether a request or a merge removed it. Only an administrator's release removes the mark.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use minicbor::{Decode, Encode};

use crate::codec;
use crate::config::MAX_ID_BYTES;
use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{AppProtocol, CellId, Client, Collection, CollectionValue, SiteOrigin, View};

/// Marks a host that an app has or had. It is stored under the host name. A write wins over a concurrent release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AppHost {
    /// The ID of the app that last added or removed the host.
    #[n(0)]
    pub app: String,
}

impl CollectionValue for AppHost {
    const COLLECTION: Collection = Collection(112);
    const NAME: &'static str = "app_hosts";

    fn check(&self) -> Result<(), Invalid> {
        check_text("app", &self.app, MAX_ID_BYTES)
    }
}

/// Why the shared endpoint has no app for an origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostLookupError {
    /// No app has the host name, or a wildcard that covers it.
    Unknown,
    /// The host's app does not list this scheme and port.
    WrongOrigin,
    /// Several apps have the host name. Proxies route by name, so the client could choose among them with a port.
    Shared,
    /// The host has lost its app, and no administrator has released it.
    Retired,
}

/// A host that the shared endpoint refuses until an administrator releases it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetiredHost<'a> {
    /// The host name.
    pub host: &'a str,
    /// The ID of the app that had it. Empty if this build cannot read the mark.
    pub former_app: &'a str,
    /// The ID of the app whose wildcard covers it after a release.
    pub wildcard_app: Option<&'a str>,
}

/// The hosts of all concurrent versions of each app. It is derived from the cells, and never stored. Which version
/// applies can depend on the clock, so each read checks the candidates against their profiles.
#[derive(Clone, Debug, Default)]
pub(in crate::state) struct HostIndex {
    /// The sorted IDs of the candidates for each host name or wildcard.
    apps: OrdMap<Arc<str>, Vec<Arc<str>>>,
    /// The keys of `apps` under which each app is listed.
    hosts: OrdMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// The exact hosts in `apps` that have no [`AppHost`].
    unmarked: OrdSet<Arc<str>>,
}

/// One field of an encoded [`Client`]. Reading whole profiles would keep every app in memory.
#[derive(Decode)]
#[cbor(map)]
struct StoredOrigins {
    #[n(75)]
    origins: Option<Vec<String>>,
}

/// The host name or wildcard of a normalized origin. An IPv6 address keeps its brackets.
pub(crate) fn origin_host(origin: &str) -> &str {
    let authority = origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://")).unwrap_or(origin);
    authority.trim_end_matches(|char: char| char.is_ascii_digit()).strip_suffix(':').unwrap_or(authority)
}

/// The host names of normalized origins, without the wildcards.
pub(crate) fn exact_hosts(origins: &[String]) -> BTreeSet<&str> {
    origins.iter().map(|origin| origin_host(origin)).filter(|host| is_exact(host)).collect()
}

/// A peer's profile can contain any text, but the host of a mark must be a valid cell ID.
fn is_exact(host: &str) -> bool {
    !host.starts_with('*') && (1..=MAX_ID_BYTES).contains(&host.len())
}

impl SiteOrigin {
    /// The host name, without the port.
    pub fn host(&self) -> &str {
        origin_host(self.as_str())
    }
}

impl View {
    /// The ID and profile of the app that the shared endpoint applies to a site. The host name alone selects the app,
    /// an exact one before a wildcard, and that app must then list the origin. A wildcard never covers the issuer.
    ///
    /// # Errors
    /// The reason for refusing the site.
    pub fn app_at_host(&self, site: &SiteOrigin) -> Result<(&str, &Client), HostLookupError> {
        match self.only_app_with_origin(site.as_str()) {
            Err(HostLookupError::Unknown) => {}
            exact => return exact,
        }

        if self.is_host_marked(site.host()) {
            return Err(HostLookupError::Retired);
        }

        let wildcard = site.covering_wildcard().filter(|_| !self.is_issuer_origin(site));
        self.only_app_with_origin(&wildcard.ok_or(HostLookupError::Unknown)?)
    }

    /// The app that lists this origin or wildcard, provided that no other app has its host.
    fn only_app_with_origin(&self, origin: &str) -> Result<(&str, &Client), HostLookupError> {
        let mut apps = self.apps_with_host(origin_host(origin));
        let (id, client) = apps.next().ok_or(HostLookupError::Unknown)?;
        if apps.next().is_some() {
            return Err(HostLookupError::Shared);
        }

        let has_origin = client.origins.iter().any(|own| own == origin);
        has_origin.then_some((id, client)).ok_or(HostLookupError::WrongOrigin)
    }

    /// The apps that list this host name or wildcard, with any scheme and port, in the order of their IDs.
    pub(crate) fn apps_with_host<'a>(&'a self, host: &str) -> impl Iterator<Item = (&'a str, &'a Client)> {
        self.merges.hosts.apps.get(host).into_iter().flatten().filter_map(move |id| {
            let client = self.app_using(AppProtocol::ForwardAuth, id)?;
            client.origins.iter().any(|origin| origin_host(origin) == host).then_some((&**id, client))
        })
    }

    /// The ID of the first app whose wildcard covers this host name.
    pub(crate) fn wildcard_app(&self, host: &str) -> Option<&str> {
        let wildcard = format!("*.{}", host.split_once('.')?.1);
        self.apps_with_host(&wildcard).next().map(|(id, _)| id)
    }

    /// Whether a host has a mark, even one that this build cannot read.
    pub(crate) fn is_host_marked(&self, host: &str) -> bool {
        self.cell(AppHost::COLLECTION, host).is_some_and(Cell::is_live)
    }

    /// The retired hosts in order, from `after` (exclusive) on.
    pub fn retired_hosts<'a>(&'a self, after: &str) -> impl Iterator<Item = RetiredHost<'a>> + use<'a> {
        let marked = self.ids(AppHost::COLLECTION, after);
        marked.filter(|host| self.apps_with_host(host).next().is_none()).map(|host| RetiredHost {
            host,
            former_app: self.get::<AppHost>(host).map_or("", |mark| mark.app.as_str()),
            wildcard_app: self.wildcard_app(host),
        })
    }

    /// The host names and wildcards that several apps have, each with the IDs of those apps.
    pub(crate) fn shared_hosts(&self) -> impl Iterator<Item = (&str, Vec<&str>)> {
        let contested = self.merges.hosts.apps.iter().filter(|(_, candidates)| candidates.len() > 1);
        contested
            .map(|(host, _)| (&**host, Vec::from_iter(self.apps_with_host(host).map(|(id, _)| id))))
            .filter(|(_, apps)| apps.len() > 1)
    }

    /// The hosts that still need a mark, because an earlier release added them, each with the ID of its app.
    pub(crate) fn unmarked_hosts(&self) -> impl Iterator<Item = (&str, &str)> {
        let unmarked = self.merges.hosts.unmarked.iter();
        unmarked.filter_map(|host| Some((&**host, self.apps_with_host(host).next()?.0)))
    }

    /// Updates the index of hosts after a cell has changed.
    pub fn update_host_index(&mut self, changed: &CellId) {
        match changed.collection {
            Client::COLLECTION => self.index_app_hosts(&changed.id),
            AppHost::COLLECTION => self.index_host_mark(&changed.id),
            _ => {}
        }
    }

    fn index_app_hosts(&mut self, app: &Arc<str>) {
        let versions = self.cell(Client::COLLECTION, app).into_iter().flat_map(Cell::siblings);
        let origins = versions.filter_map(|it| codec::from_cbor::<StoredOrigins>(it.value.raw()).ok()?.origins);
        let current: BTreeSet<Arc<str>> = origins.flatten().map(|origin| origin_host(&origin).into()).collect();
        let former = self.merges.hosts.hosts.remove(app).unwrap_or_default();

        for host in current.symmetric_difference(&former) {
            let mut apps = self.merges.hosts.apps.remove(host).unwrap_or_default();
            match apps.binary_search(app) {
                Ok(position) => drop(apps.remove(position)),
                Err(position) => apps.insert(position, app.clone()),
            }
            if !apps.is_empty() {
                self.merges.hosts.apps.insert(host.clone(), apps);
            }
            self.index_host_mark(host);
        }

        if !current.is_empty() {
            self.merges.hosts.hosts.insert(app.clone(), current);
        }
    }

    fn index_host_mark(&mut self, host: &Arc<str>) {
        if is_exact(host) && self.merges.hosts.apps.contains_key(host) && !self.is_host_marked(host) {
            self.merges.hosts.unmarked.insert(host.clone());
        } else {
            self.merges.hosts.unmarked.remove(host);
        }
    }
}

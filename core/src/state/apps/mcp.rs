//! Looks up the registered Model Context Protocol (MCP) servers and checks which clients they allow. It also
//! classifies the IDs of MCP clients that are not stored on this server.

use minicbor::{Decode, Encode};

use crate::compact::CompactSort;
use crate::config::MAX_MCP_CLIENT_ID_BYTES;
use crate::crdt::Cell;
use crate::fault::Invalid;
use crate::state::{AppProtocol, Client, Collection, CollectionValue, DenialReason, View, status};
use crate::uri::{self, UriComponents};

/// The beginning of a client ID that contains the client's registration.
pub(crate) const MCP_REGISTRATION_PREFIX: &str = "mcp.";
/// The entry of a client list that matches every dynamically registered client.
const DYNAMIC_CLIENTS: &str = "dynamic";
const CLIENT_KEY_PREFIX: &str = "mcp-";
const CLIENT_KEY_HEX_DIGITS: usize = 32;

/// Marks the app with the same ID as an MCP server, so that requests find the servers without reading every app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct McpServerMark {}

impl CollectionValue for McpServerMark {
    const COLLECTION: Collection = Collection(53);
    const NAME: &'static str = "mcp_servers";

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

/// Where the metadata of a client without a stored profile comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum McpClientKind {
    /// The client ID is the URL of a client ID metadata document.
    Document,
    /// The client ID contains the metadata that the client registered.
    Registration,
}

impl McpClientKind {
    /// The kind that the form of a client ID indicates.
    pub(crate) fn from_client_id(id: &str) -> Option<McpClientKind> {
        let kinds = [("https://", McpClientKind::Document), (MCP_REGISTRATION_PREFIX, McpClientKind::Registration)];
        let (_, kind) = kinds.into_iter().find(|(prefix, _)| id.starts_with(prefix))?;
        (id.len() <= MAX_MCP_CLIENT_ID_BYTES && id.bytes().all(|byte| byte.is_ascii_graphic())).then_some(kind)
    }
}

/// The short name of a client without a stored profile in consents, revocations and lists: a hash of its ID.
pub fn mcp_client_key(id: &str) -> String {
    format!("{CLIENT_KEY_PREFIX}{}", &blake3::hash(id.as_bytes()).to_hex()[..CLIENT_KEY_HEX_DIGITS])
}

/// Whether a text has the form of an [`mcp_client_key`].
pub(crate) fn is_mcp_client_key(text: &str) -> bool {
    let is_hash =
        |digits: &str| digits.len() == CLIENT_KEY_HEX_DIGITS && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    text.strip_prefix(CLIENT_KEY_PREFIX).is_some_and(is_hash)
}

/// The form in which the URL of an MCP server is stored and compared. Clients vary the case of the scheme and host, the
/// default port and the trailing slash, and some keep the query of the URL that they connect to. `None` unless the text
/// is an http or https URL without a fragment.
pub(crate) fn canonical_mcp_resource(url: &str) -> Option<String> {
    let url = uri::normalize_url(url).filter(|url| !url.contains('#'))?;
    Some(url.split('?').next()?.trim_end_matches('/').to_owned())
}

/// What an MCP server's client lists are compared with.
#[derive(Clone, Copy, Debug)]
pub(crate) struct McpClientOrigin<'a> {
    /// The URL of the client's metadata document. A dynamically registered client has none.
    pub document: Option<&'a str>,
    /// The redirect URI that receives the code.
    pub redirect_uri: &'a str,
}

impl McpClientOrigin<'_> {
    /// A document may list any redirect URI, so only its own URL can allow a client. Either URL can block it.
    fn is_admitted_by(self, server: &Client) -> bool {
        let identifies = |entry: &String| match self.document {
            Some(document) => matches_url(entry, document),
            None => entry == DYNAMIC_CLIENTS || matches_url(entry, self.redirect_uri),
        };
        let blocks = |entry: &String| identifies(entry) || matches_url(entry, self.redirect_uri);
        server.mcp_clients.as_ref().is_none_or(|allowed| allowed.iter().any(identifies))
            && !server.mcp_blocked_clients.iter().any(blocks)
    }
}

/// Whether an entry of a client list is this URL, its host, or `*.` and a parent domain. Hosts match only http and
/// https URLs, because a private-use scheme can be followed by any host.
fn matches_url(entry: &str, url: &str) -> bool {
    if entry.contains(":/") {
        return uri::are_equivalent(entry, url);
    }
    let url = uri::normalize_url(url).unwrap_or_default();
    let Some(host) = UriComponents::parse(&url).and_then(|url| url.host) else { return false };
    // A trailing dot names the same host, and must not bypass a blocklist.
    let host = host.trim_end_matches('.');
    match entry.strip_prefix('*') {
        Some(domain) => host.ends_with(domain),
        None => entry != DYNAMIC_CLIENTS && host == entry,
    }
}

impl View {
    /// All MCP servers, by ID.
    pub(crate) fn mcp_servers(&self) -> impl Iterator<Item = (&str, &Client)> {
        let ids = self.ids(McpServerMark::COLLECTION, "");
        ids.filter_map(|id| Some((&**id, self.app_using(AppProtocol::Mcp, id)?)))
    }

    /// Whether any MCP server is registered. Until then, MCP clients can neither register nor sign in.
    pub(crate) fn has_mcp_servers(&self) -> bool {
        self.mcp_servers().next().is_some()
    }

    /// The MCP servers with this URL, the oldest first. There are several only after concurrent changes. Tokens are
    /// then issued for the first, and the restrictions of all apply, because the audience does not distinguish them.
    pub fn mcp_servers_at(&self, url: &str) -> Vec<(&str, &Client)> {
        let Some(url) = self.has_mcp_servers().then(|| canonical_mcp_resource(url)).flatten() else {
            return Vec::new();
        };
        let mut servers: Vec<_> =
            self.mcp_servers().filter(|(_, server)| server.mcp_resource.as_ref() == Some(&url)).collect();
        servers.compact_sort_by_key(|(id, server)| (server.created, *id));
        servers
    }

    /// An MCP server with this URL that the user may not use, and the reason.
    pub(crate) fn denied_mcp_server(&self, user: &str, url: &str, is_mfa: bool) -> Option<(&str, DenialReason)> {
        let mut servers = self.mcp_servers_at(url).into_iter();
        servers.find_map(|(id, _)| Some((id, self.may_use_after(user, id, is_mfa).err()?)))
    }

    /// Whether the client lists of the MCP servers with this URL admit a client.
    pub(crate) fn admits_mcp_client(&self, url: &str, client: McpClientOrigin<'_>) -> bool {
        let mut profiles = self.mcp_servers_at(url).into_iter().flat_map(|(id, _)| self.concurrent_profiles(id));
        profiles.all(|server| client.is_admitted_by(server))
    }

    /// Whether a server, and every concurrent version or duplicate of it, lets clients reuse refresh tokens.
    pub(crate) fn reuses_mcp_refresh_tokens(&self, server: &Client) -> bool {
        let allows = |server: &Client| server.mcp_reuse_refresh_tokens == Some(true);
        let servers = server.mcp_resource.iter().flat_map(|url| self.mcp_servers_at(url));
        allows(server) && servers.flat_map(|(id, _)| self.concurrent_profiles(id)).all(allows)
    }

    /// All profiles of an app: more than one after concurrent edits without a history. The later must not lift a block.
    pub(crate) fn concurrent_profiles<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a Client> + use<'a> {
        let siblings = self.cell(Client::COLLECTION, id).into_iter().flat_map(Cell::siblings);
        let merged = self.merged_value(Client::COLLECTION, id);
        siblings
            .filter(move |_| merged.is_none())
            .map(|sibling| sibling.value)
            .chain(merged)
            .filter_map(|value| value.read())
    }

    /// The kind of an MCP client without a stored profile. An app with the same ID takes precedence, even a deleted one.
    pub(crate) fn unstored_client_kind(&self, id: &str) -> Option<McpClientKind> {
        let is_stored = || self.value(Client::COLLECTION, id).is_some() || self.is_denied(status::CLIENTS, id);
        McpClientKind::from_client_id(id).filter(|_| self.has_mcp_servers() && !is_stored())
    }
}

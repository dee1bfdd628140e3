//! The configuration that a replica gets at boot, and every limit of the protocol, each named once. Nothing here reads
//! a file.

mod policies;
mod thresholds;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use zeroize::Zeroizing;

pub use self::policies::{Policies, TwoFactorScope};
pub use self::thresholds::Thresholds;
use crate::crypto::{JwsAlgorithm, PublicPoint};
use crate::uri;

/// The largest frame that is read or sent, in bytes.
pub const MAX_FRAME_BYTES: usize = 1 << 20;
/// Frames are refused when their time lies further than this from the receiver's wall clock.
pub const FRAME_WINDOW: Duration = Duration::from_secs(120);
/// A clock that no majority can confirm is trusted after it has not jumped for this long.
pub const CLOCK_SETTLING_TIME: Duration = Duration::from_secs(60);
/// A node recovers unaided from a clock that was fast by up to this much.
pub const MAX_CLOCK_CORRECTION: Duration = Duration::from_secs(24 * 3600);
/// A node that starts within this time of its last write does not wait for unreachable peers.
pub const MAX_SHORT_STOP: Duration = Duration::from_secs(20 * 60);
/// The most nonces remembered for each sender. Beyond it the oldest are dropped, and all frames of that sender that are as old are refused.
pub const MAX_NONCES_PER_SENDER: usize = 65_536;
/// Cells in one part of a delta.
pub const MAX_PART_CELLS: usize = 4096;
/// Encoded bytes of cells in one part of a delta; one cell more may overshoot it.
pub const MAX_PART_BYTES: usize = 256 << 10;
/// Encoded bytes of one value.
pub const MAX_VALUE_BYTES: usize = 64 << 10;
/// Bytes of a name that identifies an object, such as a scope or a node.
pub const MAX_ID_BYTES: usize = 256;
/// Bytes of one cell's ID, which may consist of several names.
pub const MAX_CELL_ID_BYTES: usize = 2048;
/// The most public paths of a forward auth app.
pub const MAX_PUBLIC_PATHS: usize = 24;
/// Bytes of one public path.
pub const MAX_PUBLIC_PATH_BYTES: usize = 64;
/// The most bypass entries of a forward auth app.
pub const MAX_BYPASS_ENTRIES: usize = 32;
/// Bytes of one bypass entry.
pub const MAX_BYPASS_ENTRY_BYTES: usize = 1024;
/// Bytes of a node's address.
pub const MAX_ADDRESS_BYTES: usize = 1024;
/// Expiring entries in one frame.
pub const MAX_ARRIVALS_PER_FRAME: usize = 2048;
/// The most peers that a node gossips with.
pub const MAX_PEERS: usize = 1024;
/// Signed records in one frame.
pub const MAX_RECORDS_PER_FRAME: usize = 64;
/// ES256 signing keys in one record.
pub const MAX_TOKEN_KEYS: usize = 16;
/// Signing keys of each other algorithm in one record. RSA keys are long, and a record has a limit.
pub const MAX_FURTHER_KEYS: usize = 4;
/// SAML signing certificates. Nodes that create them concurrently can exceed this.
pub const MAX_SAML_CERTIFICATES: usize = 16;
/// Assertion consumer service URLs of one SAML app.
pub const MAX_SAML_ACS_URLS: usize = 32;
/// Attributes that one SAML app receives.
pub const MAX_SAML_ATTRIBUTES: usize = 32;
/// The most required attributes of a SAML app, and the most optional ones.
pub const MAX_SAML_REQUESTED_ATTRIBUTES: usize = 256;
/// Bytes of a SAML `AuthnRequest`, after decoding and decompression.
pub const MAX_SAML_REQUEST_BYTES: usize = 32 << 10;
/// Bytes of a service provider's metadata document.
pub const MAX_SAML_METADATA_BYTES: usize = 256 << 10;
/// Nesting depth of the elements in a SAML document.
pub const MAX_XML_DEPTH: usize = 16;
/// Elements in a SAML document.
pub const MAX_XML_ELEMENTS: usize = 2048;
/// Attributes of one element in a SAML document, and namespaces in its scope.
pub const MAX_XML_ATTRIBUTES: usize = 32;
/// Bytes of the `ID` of a SAML request.
pub const MAX_SAML_ID_BYTES: usize = 256;
/// Bytes of a SAML `RelayState`. The standard allows 80, but many apps send a URL.
pub const MAX_RELAY_STATE_BYTES: usize = 2048;
/// The most overridden sections of the settings that one record announces.
pub const MAX_LOCAL_SECTIONS: usize = 16;
/// The most incarnations of one node that its peers tell apart. When a node has more, it closes all but the newest
/// [`OPEN_INCARNATIONS`].
pub const MAX_INCARNATIONS: usize = 16;
/// Incarnations of one node that stay open.
pub const OPEN_INCARNATIONS: usize = 8;
/// Former incarnations of one node whose last records are kept; the oldest goes first.
pub const MAX_FORMER_INCARNATIONS: usize = 8;
/// The lease of a record: its keys may sign tokens for this long after it was signed. From this follows how long the keys of a former
/// incarnation are needed.
pub const RECORD_LEASE: Duration = Duration::from_secs(6 * 3600);
/// A node signs its record again when the record reaches this age.
pub const RECORD_RENEWAL: Duration = Duration::from_secs(3600);
/// The number of wrapping keys at which a rotation is refused. An old key lasts 30 days, so this allows two rotations a
/// day. Concurrent rotations can exceed it, and nodes then use all keys.
pub const MAX_WRAPPING_KEYS: usize = 64;
/// The most apps that a session's own entry lists. Further apps are found through the user's records in each app.
pub const MAX_SESSION_CLIENTS: usize = 64;
/// The most callers that may wait in the ledger for the disk; further callers are answered "busy".
pub const MAX_WAITING: usize = 16_384;
/// No session cookie or OAuth token is valid for longer, so the keys that protect them are kept for this long.
pub const MAX_CREDENTIAL_TTL: Duration = Duration::from_secs(30 * 24 * 3600);
/// The longest time for which users stay signed in. It leaves a day of [`MAX_CREDENTIAL_TTL`] for the last access token
/// of a session.
pub const MAX_STAY_TTL: Duration = Duration::from_secs(29 * 24 * 3600);
/// No cookie of a session is valid for longer than this after the session's first sign-in, however often the user
/// signs in again. Sign-outs and retired signing keys are therefore kept for this long.
pub const MAX_SESSION_AGE: Duration = Duration::from_secs(60 * 24 * 3600);
/// The most earlier sign-ins that a session cookie records.
pub const MAX_EARLIER_SIGN_INS: usize = 16;
/// The most origins and wildcards of one forward auth app.
pub const MAX_APP_ORIGINS: usize = 64;
/// How long the code is valid that carries a session to a protected site.
pub const SITE_CODE_TTL: Duration = Duration::from_secs(50);
/// The longest path and query to which a browser returns after signing in for a protected site. Its cookie and the
/// redirect then fit into the 4 KiB of response headers that nginx accepts by default.
pub const MAX_RETURN_PATH_BYTES: usize = 2400;
/// The total size of the cookies of unfinished sign-ins on one site, beyond which further sign-ins share one cookie.
pub const MAX_PENDING_COOKIE_BYTES: usize = 3000;
/// The longest value of the `Remote-Groups` header.
pub const MAX_REMOTE_GROUPS_BYTES: usize = 3072;
/// The most single revocations per day for one owner, such as of the tokens that one client holds for one person. One
/// more revokes everything of this owner.
pub const MAX_VOIDED: u32 = 1024;
/// The most authorization codes that apps may redeem for one person within a day; the next one signs the person out
/// everywhere.
pub const MAX_REDEEMED: u32 = 16_384;
/// The minimum length of a client secret.
pub const MIN_CLIENT_SECRET_BYTES: usize = 20;
/// The most token requests that may wait for the node that issued their code; further ones are answered "busy".
pub const MAX_FORWARDED_CLAIMS: usize = 1024;
/// How long a token request waits for the arbiter of its code: the issuing node, or a majority.
pub const CLAIM_TIMEOUT: Duration = Duration::from_secs(2);
/// The most pending user codes (RFC 8628) that a node remembers. Beyond this limit no further device can ask for one.
pub const MAX_USER_CODES: usize = 65_536;
/// Members that can be invited.
pub const MAX_MEMBERS: usize = 256;
/// The most nodes that are remembered as having left or been expelled. Beyond this limit no node joins until the
/// cluster key has vouched for all members again.
pub const MAX_OUT: usize = 1024;
/// The most unused invitations that one member may have.
pub const MAX_INVITATIONS: usize = 64;
/// The most frames of one peer that wait for the disk at one time.
pub const MAX_FRAMES_OF_PEER: u32 = 2;
/// The lifetime of an invitation.
pub const INVITATION_TTL: Duration = Duration::from_secs(3600);
/// The longest lifetime of a reusable invitation.
pub const MAX_USER_INVITATION_TTL: Duration = Duration::from_secs(28 * 24 * 3600);
/// How long a reusable invitation and its uses stay listed after its expiry, at least.
pub const USER_INVITATION_RETENTION: Duration = Duration::from_secs(30 * 24 * 3600);
/// The most reusable invitations that are open at one time.
pub const MAX_OPEN_USER_INVITATIONS: usize = 200;
/// The most uses of a reusable invitation.
pub const MAX_INVITATION_USES: u32 = 1000;
/// The most preset groups of a reusable invitation.
pub const MAX_INVITATION_GROUPS: usize = 32;
/// The most valid app passwords at which a user can create another. Concurrent creations on other nodes may exceed it.
pub const MAX_APP_PASSWORDS: usize = 20;
/// The most records in one write of an import. Their names fit into one line of the audit trail.
pub const MAX_IMPORT_BATCH: usize = 250;
/// The most users of one import who share an email address. The index of addresses searches such users linearly.
pub const MAX_IMPORT_SHARED_EMAIL: usize = 1000;
/// The most MCP servers.
pub const MAX_MCP_SERVERS: usize = 256;
/// The most bytes of an MCP server's URL.
pub const MAX_MCP_RESOURCE_BYTES: usize = 512;
/// The most bytes of an MCP server's scopes, with the spaces between them.
pub const MAX_MCP_SCOPE_BYTES: usize = 1000;
/// The most entries in an MCP server's list of allowed clients, and in its list of blocked clients.
pub const MAX_MCP_CLIENT_ENTRIES: usize = 64;
/// The most bytes of an MCP client's ID, which is the URL of its document or contains its registration.
pub const MAX_MCP_CLIENT_ID_BYTES: usize = 1024;
/// The most redirect URIs of an MCP client.
pub const MAX_MCP_REDIRECT_URIS: usize = 32;
/// The most bytes of a client ID metadata document.
pub const MAX_MCP_DOCUMENT_BYTES: usize = 16 << 10;
/// The most MCP clients that one user has connected. A further one revokes the least recently authorized.
pub const MAX_MCP_CLIENTS_PER_USER: usize = 32;
/// The most statements about members in one request.
pub const MAX_STATEMENTS_AT_ONCE: usize = 16;
/// The largest `Negotiate` token, in bytes. In base64, it leaves 10 KiB of a request's head for the other headers.
pub const MAX_KERBEROS_TOKEN_BYTES: usize = 40 << 10;
/// The longest Kerberos principal of a user, in bytes, including the realm.
pub const MAX_PRINCIPAL_BYTES: usize = 256;
/// How long a used Kerberos authenticator is remembered. It is valid for twice the acceptor's `clockskew`, which is
/// 5 minutes by default.
pub const KERBEROS_REPLAY_TTL: Duration = Duration::from_secs(3600);
/// The most enabled HBAC rules for the issuer's host. With more, no rule applies.
pub const MAX_HBAC_RULES: usize = 1024;
/// The most pages that are read of each list in the GitHub API. A page has 100 entries.
pub const MAX_GITHUB_PAGES: usize = 10;
/// The largest LDAP request, in bytes. A larger one ends its connection.
pub const MAX_LDAP_MESSAGE_BYTES: usize = 64 << 10;
/// The longest DN in an LDAP request, in bytes.
pub const MAX_LDAP_DN_BYTES: usize = 1024;
/// The most levels of an LDAP filter.
pub const MAX_LDAP_FILTER_DEPTH: usize = 32;
/// The most operators, comparisons and substrings in an LDAP filter.
pub const MAX_LDAP_FILTER_TERMS: usize = 1024;
/// The most lookups of locally missing data that may wait for peers at one time.
pub const MAX_PULLS: usize = 256;
/// The number of peers that are asked at once for data that this node lacks.
pub const PULL_PEERS: usize = 3;
/// How long a caller waits for peers to send data that this node lacks.
pub const PULL_TIMEOUT: Duration = Duration::from_millis(400);
/// How long a node remembers that no peer had something.
pub const PULL_NEGATIVE_TTL: Duration = Duration::from_secs(2);
/// Lookups at peers that the requests of one anonymous address may cause: this many at once, and one more each second.
pub const PULL_BURST: u32 = 20;

/// The configuration of a replica, given at boot and changed by `Reconfigure`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The cluster's name; frames of another cluster are refused.
    pub cluster: String,
    /// A human-readable name of the node, published in its record.
    pub name: String,
    /// Where peers reach this node: an origin such as `https://10.0.0.1:8443`.
    pub address: String,
    /// Where peers open the replica link: host and port; empty if this node has none.
    pub link_address: String,
    /// The URL at which apps reach this node's LDAP server; empty if it has none.
    pub ldap_url: String,
    /// Whether this node trusts no proxy to report client addresses, so that a bypass entry's networks match nothing.
    pub trusts_no_proxy: bool,
    /// The issuer identifier (RFC 8414): the same on every node of the cluster.
    pub issuer: String,
    /// The nodes whose frames are accepted, by their ids, their names, or the hosts of their addresses; empty admits every pinned peer.
    pub allowed_nodes: BTreeSet<String>,
    /// The hosts that the directory lists as nodes, if it is configured to. In that case an empty allowlist admits
    /// nobody.
    pub directory_hosts: Option<Hosts>,
    /// Settings of gossip.
    pub gossip: GossipConfig,
    /// Settings of tokens and sessions.
    pub tokens: TokenConfig,
    /// Users of the users file. A cluster imports each of them once.
    pub users: Vec<StaticUser>,
    /// Members of this group are administrators.
    pub admin_group: String,
    /// Members of this group may create sign-in links for people who are locked out, and change nothing else. Empty if there is no such
    /// group.
    pub helper_group: String,
    /// This node's `[policies]` section, which tightens the cluster's policies.
    pub policies: Option<Policies>,
    /// Whether apps register themselves.
    pub registration: Registration,
    /// The origin at which clients authenticate with a TLS certificate (RFC 8705), if there is one.
    pub certificates_at: Option<String>,
    /// The cluster key, which decides who is a member, and the signed statements with which this node begins.
    pub cluster_key: Option<(PublicPoint, Vec<Vec<u8>>)>,
    /// The upstream providers of this node's own configuration. `View::upstreams` adds those of the cluster.
    pub upstreams: Vec<Upstream>,
    /// The directory of this node's own configuration. It counts as an upstream provider, but without a redirect.
    /// `View::directory` falls back to that of the cluster.
    pub directory: Option<Upstream>,
    /// The sections of the replicated settings that this node's own configuration overrides, each with its
    /// [fingerprint](crate::state::SectionSettings::fingerprint).
    pub local_sections: BTreeMap<String, u32>,
}

impl Config {
    /// The id of the cluster: the first 16 bytes of the BLAKE3 hash of its name.
    pub fn cluster_id(&self) -> [u8; 16] {
        let hash = blake3::hash(self.cluster.as_bytes());
        std::array::from_fn(|i| hash.as_bytes()[i])
    }

    /// Returns true if a node waits for a key of this algorithm before it first serves, even if no app uses it. An RSA key
    /// takes long to generate, so this includes it only if apps can register themselves, and may need it at once.
    pub(crate) fn waits_for_key(&self, algorithm: JwsAlgorithm) -> bool {
        let is_urgent = algorithm != JwsAlgorithm::Rs256 || self.registration != Registration::Off;
        self.tokens.signs_with(algorithm) && is_urgent
    }
}

/// Hosts that the directory names as nodes of this cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hosts {
    /// Their names, in small letters.
    pub names: BTreeSet<String>,
    /// True if the directory answered the last time it was asked. If not, the list may be old, and no new node is admitted because of it.
    pub is_current: bool,
}

impl Hosts {
    /// Whether the host of this origin is among the hosts that the directory lists.
    pub fn has(&self, origin: &str) -> bool {
        self.names.contains(&host_of(origin))
    }
}

/// The host of an origin such as `https://n1.example.org:8443`, in small letters.
pub fn host_of(origin: &str) -> String {
    uri::host(origin).trim_end_matches('.').to_ascii_lowercase()
}

/// Whether apps register themselves (RFC 7591).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Registration {
    /// Administrators register them.
    #[default]
    Off,
    /// Clients that present an initial access token (RFC 7591, section 3).
    Token,
    /// Anybody.
    Open,
}

/// An external OpenID provider at which people may sign in. This server is a client there.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Upstream {
    /// The provider's name in URLs: lower-case letters, digits and `-`.
    pub name: String,
    /// What people call an account at this provider; empty if the provider's name is enough.
    pub title: String,
    /// The provider's issuer identifier, which must match exactly.
    pub issuer: String,
    /// The issuer under which accounts are stored, if `issuer` has changed since they were linked.
    pub original_issuer: Option<String>,
    /// The client id that the provider issued to this server.
    pub client_id: String,
    /// The client secret that the provider issued to this server.
    pub client_secret: Zeroizing<String>,
    /// True if people who come from this provider for the first time get a new user here.
    pub adds_users: bool,
    /// Whether apps are told that an e-mail address is verified when this provider says so.
    pub trusts_email: bool,
    /// The claim in which this provider lists a person's groups.
    pub groups_claim: String,
    /// Values of the provider's groups claim, each with the local group that it maps to.
    pub groups: Vec<(String, String)>,
    /// Further groups whose members the provider decides, although concurrent edits have left them no mapping.
    pub managed_groups: BTreeSet<String>,
    /// Values of the groups claim, of which a user needs at least one to sign in. Empty admits all users, unless
    /// `admits_no_one` is set.
    pub allowed_groups: Vec<String>,
    /// Whether the key `allowed_groups` is set to an empty list.
    pub admits_no_one: bool,
    /// Whether a node's configuration sets neither `allowed_groups` nor `new_users`. The provider then adds no users.
    pub lacks_admission_rule: bool,
    /// The protocol that the provider implements.
    pub protocol: UpstreamProtocol,
    /// The authorization endpoint of a plain OAuth 2.0 provider.
    pub authorization_endpoint: String,
    /// The token endpoint of a plain OAuth 2.0 provider.
    pub token_endpoint: String,
    /// The endpoint at which a plain OAuth 2.0 provider returns the user as a JSON object.
    pub userinfo_endpoint: String,
    /// The origin of a GitHub instance, such as `https://github.com`.
    pub base_url: String,
    /// The scopes to request. Empty selects the protocol's defaults.
    pub scopes: Vec<String>,
    /// Standard claims, each with the name or path under which the provider sends it.
    pub claims: Vec<(String, String)>,
    /// How the client secret is sent. `None` follows the provider's metadata.
    pub auth_method: Option<UpstreamAuthMethod>,
    /// Whether the provider is asked to post its authorization response (`response_mode=form_post`).
    pub uses_form_post: bool,
    /// Whether all claims are read from the ID token, even if the provider has a userinfo endpoint.
    pub skips_userinfo: bool,
    /// Whether an ID token without a `nonce` is accepted. A wrong `nonce` never is.
    pub allows_missing_nonce: bool,
    /// Whether PKCE parameters are omitted, for providers that reject them.
    pub skips_pkce: bool,
    /// The Kerberos realm of the directory's users; empty if they cannot sign in with a ticket.
    pub kerberos_realm: String,
    /// Whether a ticket is requested only after the user has chosen Kerberos on the sign-in page.
    pub is_kerberos_manual: bool,
}

impl Upstream {
    /// The value in the directory's groups claim for a user whom the HBAC rules allow. It is mapped like any other.
    pub const HBAC: &str = "symbolon:hbac";

    /// Adds the mapping for the users whom the HBAC rules allow, unless `group` is empty.
    pub fn with_hbac_group(mut self, group: &str) -> Upstream {
        self.groups.extend((!group.is_empty()).then(|| (Upstream::HBAC.to_owned(), group.to_owned())));
        self
    }

    /// The group of the users whom the HBAC rules allow.
    pub fn hbac_group(&self) -> Option<&str> {
        self.groups.iter().find(|(value, _)| value == Upstream::HBAC).map(|(_, group)| group.as_str())
    }
}

/// The protocol of an upstream provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UpstreamProtocol {
    /// OpenID Connect, with discovery.
    #[default]
    OpenId,
    /// Plain OAuth 2.0, with configured endpoints.
    OAuth2,
    /// GitHub's OAuth apps and REST API.
    GitHub,
}

/// How this server authenticates at an upstream provider's token endpoint (RFC 6749, section 2.3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpstreamAuthMethod {
    /// `client_secret_basic`: in the `Authorization` header.
    SecretBasic,
    /// `client_secret_post`: in the form.
    SecretPost,
}

/// Settings of gossip.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GossipConfig {
    /// The interval between two scheduled rounds.
    pub interval: Duration,
    /// A peer that has the same data is still contacted this often.
    pub heartbeat: Duration,
    /// The number of peers contacted in one round of the schedule.
    pub fanout: usize,
    /// A local change waits this long before it is pushed, so that later ones can go with it.
    pub debounce: Duration,
    /// How long a round may take before it counts as failed.
    pub round_timeout: Duration,
    /// The greatest allowed difference between two nodes' clocks; beyond it frames are refused.
    pub max_clock_drift: Duration,
    /// An empty cell that not every peer acknowledged is dropped after this long.
    pub remove_horizon: Duration,
    /// A member that was off for longer than this does not serve until its peers have brought it up to date.
    pub max_absence: Duration,
    /// A commit that makes no progress for this long is overdue, and makes the node unready.
    pub commit_timeout: Duration,
    /// The Kerberos realm whose tickets let allowed hosts join; empty if none does.
    pub kerberos_realm: String,
    /// Cells in one part of a delta that is sent; from 1 to [`MAX_PART_CELLS`].
    pub part_cells: usize,
    /// The internal thresholds of replication and cleanup.
    pub thresholds: Thresholds,
}

/// Settings of tokens and sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenConfig {
    /// Lifetime of access tokens, unless the client has a lifetime of its own.
    pub access_ttl: Duration,
    /// Lifetime of sessions.
    pub session_ttl: Duration,
    /// Lifetime of the sessions of people who ask to stay signed in, at most [`MAX_STAY_TTL`]. Nobody can ask for that unless it is
    /// longer than `session_ttl`.
    pub stay_ttl: Duration,
    /// Age at which a signing key is succeeded by the next.
    pub key_lifetime: Duration,
    /// `Cache-Control: max-age` of the JWKS; a rotated key waits at least this long before it signs.
    pub jwks_max_age: Duration,
    /// The client for which people get tokens with user name and password alone; empty if that is not possible.
    pub password_login: String,
    /// Algorithms with which ID tokens, and whatever else clients verify themselves, can be signed. ES256 is always one of them.
    pub id_token_algorithms: BTreeSet<JwsAlgorithm>,
    /// True if an authorization code gives tokens only after a majority of all nodes knows that it was redeemed.
    pub strict_codes: bool,
}

/// A user of the users file.
#[derive(Clone, PartialEq, Eq)]
pub struct StaticUser {
    /// The login name.
    pub name: String,
    /// Argon2id in PHC string form.
    pub password_hash: String,
    /// Groups.
    pub groups: BTreeSet<String>,
    /// Whether the user cannot be deleted.
    pub protected: bool,
}

impl Default for GossipConfig {
    fn default() -> GossipConfig {
        GossipConfig {
            interval: Duration::from_secs(2),
            heartbeat: Duration::from_secs(30),
            fanout: 3,
            debounce: Duration::from_millis(5),
            round_timeout: Duration::from_secs(5),
            max_clock_drift: Duration::from_secs(10),
            remove_horizon: Duration::from_secs(30 * 24 * 3600),
            max_absence: Duration::from_secs(7 * 24 * 3600),
            commit_timeout: Duration::from_secs(10),
            kerberos_realm: String::new(),
            part_cells: MAX_PART_CELLS,
            thresholds: Thresholds::DEFAULT,
        }
    }
}

impl Default for TokenConfig {
    fn default() -> TokenConfig {
        TokenConfig {
            access_ttl: Duration::from_secs(600),
            session_ttl: Duration::from_secs(8 * 3600),
            stay_ttl: MAX_STAY_TTL,
            key_lifetime: Duration::from_secs(30 * 24 * 3600),
            jwks_max_age: Duration::from_secs(60),
            password_login: String::new(),
            id_token_algorithms: [JwsAlgorithm::Es256].into(),
            strict_codes: false,
        }
    }
}

impl TokenConfig {
    /// How long a scheduled successor is published before it signs. Many apps ignore `jwks_max_age`, so this outlasts
    /// a cache of one day, unless that would take more than half of a key's lifetime.
    pub fn key_lead_time(&self) -> Duration {
        Duration::from_secs(25 * 3600).min(self.key_lifetime / 2)
    }

    /// Whether this node has keys of an algorithm. A node always has the keys that sign access tokens.
    pub fn signs_with(&self, algorithm: JwsAlgorithm) -> bool {
        algorithm == JwsAlgorithm::Es256 || self.id_token_algorithms.contains(&algorithm)
    }
}

impl std::fmt::Debug for StaticUser {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StaticUser").field("name", &self.name).field("groups", &self.groups).finish_non_exhaustive()
    }
}

impl Upstream {
    /// What people call an account at this provider.
    pub fn label(&self) -> &str {
        if self.title.is_empty() { &self.name } else { &self.title }
    }

    /// The issuer under which the provider's accounts are stored.
    pub fn account_issuer(&self) -> &str {
        self.original_issuer.as_deref().unwrap_or(&self.issuer)
    }

    /// The provider's groups that are mapped or allowed.
    pub(crate) fn named_groups(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(|(name, _)| name).chain(&self.allowed_groups).map(String::as_str)
    }

    /// Whether a sign-in depends on the user's groups at the provider.
    pub fn uses_groups(&self) -> bool {
        self.named_groups().next().is_some()
    }

    /// Whether an endpoint is as secure as the issuer URL. Plain HTTP requires a plain HTTP issuer.
    pub fn allows_endpoint(&self, url: &str) -> bool {
        url.starts_with("https://") || self.issuer.starts_with("http://") && url.starts_with("http://")
    }
}

impl std::fmt::Debug for Upstream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Upstream").field("name", &self.name).field("issuer", &self.issuer).finish_non_exhaustive()
    }
}

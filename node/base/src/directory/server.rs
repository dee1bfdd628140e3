//! Connects to LDAP servers, over TLS unless `directory.plain` is set, and runs binds and searches. Responses are
//! limited in time and in their number of entries.

use std::sync::Arc;
use std::time::Duration;

use ldap3::controls::RawControl;
use ldap3::{
    Ldap, LdapConnAsync, LdapConnSettings, LdapError, LdapResult, Scope, SearchEntry, SearchOptions, StdStream,
};
use rustls::ClientConfig;
use tokio::sync::OnceCell;
use tokio::task::JoinHandle;
use zeroize::Zeroizing;

use super::DirectoryError;
use super::bind_result::{BindOutcome, PASSWORD_POLICY_OID, interpret_bind};
use crate::config;
use crate::formats::urls::without_brackets;
use crate::net::tcp;
use crate::pki::tls;
use crate::runtime::task;

/// The result code of a search that found more than it was allowed to return (RFC 4511, appendix A).
const SIZE_LIMIT_EXCEEDED: u32 = 4;
/// The result codes for a DN that this server does not have: referral, noSuchObject and invalidDNSyntax.
const NO_SUCH_ENTRY: [u32; 3] = [10, 32, 34];
/// The result codes of temporary failures: timeLimitExceeded, busy and unavailable.
const TRANSIENT_CODES: [u32; 3] = [3, 51, 52];
/// The time limit of one search in a recheck. Sign-ins end earlier, after `directory.timeout_ms`.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of entries that one search of [`LdapSession::search_any`] returns.
const MAX_BATCH_ENTRIES: usize = 1024;
/// The maximum number of entries that [`LdapSession::sample`] returns.
const SAMPLE_ENTRIES: usize = 10;

/// The value in `supportedCapabilities` by which a server says that it is Active Directory (MS-ADTS, section 3.1.1.3.4.3.1).
const ACTIVE_DIRECTORY_OID: &str = "1.2.840.113556.1.4.800";

/// The kinds of servers that differ in what their entries mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ServerKind {
    /// Active Directory, also that of Samba.
    ActiveDirectory,
    /// 389 Directory Server and FreeIPA: `memberOf` names all groups, including nested ones.
    Ds389,
    Generic,
}

/// Why a search has no result.
pub(super) enum SearchError {
    /// The server failed. Another server or a later attempt may succeed.
    Outage(String),
    /// The entries do not exist, are hidden from the bind account, or are too many.
    Unreadable(String),
}

/// LDAP servers that are replicas of one directory.
pub(super) struct LdapServers {
    urls: Vec<String>,
    /// The kind of the servers, once one of them has answered.
    kind: OnceCell<ServerKind>,
    tls: Arc<ClientConfig>,
    /// Whether `ldap://` connections stay unencrypted.
    is_plain: bool,
    /// The entry as which this node binds, and its password; both are empty for an anonymous bind.
    bind_credentials: (String, Zeroizing<String>),
    timeout: Duration,
}

/// A connection to one of the servers.
pub(super) struct LdapSession {
    ldap: Ldap,
    /// The kind of the server at the other end.
    pub(super) kind: ServerKind,
    _task: ConnectionTask,
}

/// The task that drives an LDAP connection. It is aborted when the session is dropped, including when a query is
/// cancelled.
struct ConnectionTask(JoinHandle<()>);

impl Drop for ConnectionTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl LdapServers {
    pub(super) fn new(
        settings: &config::DirectorySettings,
        password: Zeroizing<String>,
    ) -> Result<LdapServers, DirectoryError> {
        let urls = settings.urls.clone();
        // Each server gets an equal share of the time, so that one that does not answer leaves time for the others.
        let timeout = settings.timeout / u32::try_from(urls.len()).unwrap_or(u32::MAX);
        let tls = match &settings.ca_pem {
            Some(text) => tls::client_config_from_pem("directory.ca", text).map_err(DirectoryError::Ca)?,
            None => tls::directory_client_config(settings.ca.as_deref())?,
        };
        let credentials = (settings.bind_dn.clone(), password);
        Ok(LdapServers {
            urls,
            kind: OnceCell::new(),
            tls,
            is_plain: settings.is_plain,
            bind_credentials: credentials,
            timeout,
        })
    }

    /// Runs the operation on each server in turn, until it succeeds.
    ///
    /// # Errors
    /// A sentence for the log: what was wrong with each server.
    pub(super) async fn with_failover<T, A: Future<Output = Result<T, String>>>(
        &self,
        operation: impl Fn(LdapSession) -> A,
    ) -> Result<T, String> {
        let mut problems = Vec::new();
        for url in &self.urls {
            let attempt = async { operation(self.open(url).await?).await };
            match tokio::time::timeout(self.timeout, attempt).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(problem)) => problems.push(format!("{url}: {problem}")),
                Err(_) => problems.push(format!("{url}: the request timed out")),
            }
        }
        Err(problems.join("; "))
    }

    /// Opens a connection to one server, for queries that have time limits of their own.
    pub(super) async fn connect(&self, url: &str) -> Result<LdapSession, String> {
        let opened = tokio::time::timeout(self.timeout, self.open(url)).await;
        opened.unwrap_or_else(|_| Err("the request timed out".to_owned()))
    }

    async fn open(&self, url: &str) -> Result<LdapSession, String> {
        // An address that begins with ldaps:// uses TLS from the start, regardless of the STARTTLS setting.
        let settings = LdapConnSettings::new().set_config(self.tls.clone()).set_starttls(!self.is_plain);
        let (connection, ldap) = dial(settings, url).await.map_err(|e| explain_connection_error(&e, url))?;
        let _task = ConnectionTask(task::spawn(async move {
            if let Err(problem) = connection.drive().await {
                tracing::debug!(%problem, "LDAP connection failed");
            }
        }));
        let mut session = LdapSession { ldap, kind: ServerKind::Generic, _task };
        let (name, password) = &self.bind_credentials;
        if !name.is_empty() {
            match session.bind(name, password).await? {
                BindOutcome::Accepted => {}
                other => return Err(format!("cannot bind as directory.bind_dn: {other}")),
            }
        }
        session.kind = *self.kind.get_or_try_init(|| session.detect_server_kind()).await?;
        Ok(session)
    }
}

/// Opens the socket for ldap3, which would wait for each of the host's addresses in turn.
async fn dial(settings: LdapConnSettings, url: &str) -> Result<(LdapConnAsync, Ldap), LdapError> {
    let parsed = url::Url::parse(url)?;
    let host = parsed.host_str().ok_or(url::ParseError::EmptyHost)?;
    let port = parsed.port().unwrap_or(if parsed.scheme() == "ldaps" { 636 } else { 389 });
    let stream = tcp::resolve_and_connect(without_brackets(host), port).await?.into_std()?;
    LdapConnAsync::with_settings(settings.set_std_stream(StdStream::Tcp(stream)), url).await
}

/// Why a connection could not be opened, with the remedy.
fn explain_connection_error(error: &LdapError, url: &str) -> String {
    let other_scheme = match url.starts_with("ldaps://") {
        true => "use ldap:// in directory.urls for StartTLS, and set directory.plain = true if the server has no TLS",
        false => "if the port expects TLS from the start, use ldaps:// in directory.urls",
    };
    match error {
        LdapError::Io { source } => tls::explain_handshake(source, other_scheme),
        LdapError::LdapResult { result } => format!(
            "the server does not support StartTLS ({}): enable TLS on the server, or set directory.plain = true to \
             send passwords unencrypted on a private network",
            result.text
        ),
        LdapError::ResultRecv { .. } | LdapError::EndOfStream => {
            format!("the server closed the connection: {other_scheme}")
        }
        other => other.to_string(),
    }
}

impl LdapSession {
    /// Verifies a password by a bind, and asks for the control that reports whether the password has expired.
    pub(super) async fn bind(&mut self, name: &str, password: &str) -> Result<BindOutcome, String> {
        // The server would treat an empty name or password as an anonymous bind, and report success (RFC 4513, section
        // 5.1).
        if name.is_empty() || password.is_empty() {
            return Err("cannot bind with an empty DN or password".to_owned());
        }
        let policy = RawControl { ctype: PASSWORD_POLICY_OID.to_owned(), crit: false, val: None };
        let result = self.ldap.with_controls(policy).simple_bind(name, password).await.map_err(|e| e.to_string())?;
        interpret_bind(&result)
    }

    /// Finds out the kind of a server by its root entry (RFC 4512, section 5.1). A server that does not name its kind
    /// is treated as a generic LDAP server.
    async fn detect_server_kind(&self) -> Result<ServerKind, String> {
        let attributes = ["supportedCapabilities", "vendorName"];
        let found = self.ldap.clone().search("", Scope::Base, "(objectClass=*)", attributes).await;
        let found = found.map_err(|e| e.to_string())?.0.into_iter().next().map(SearchEntry::construct);
        let has_value = |attribute: &str, text: &str| {
            found.iter().flat_map(|entry| attribute_values(entry, attribute)).any(|value| value.contains(text))
        };
        let is_active_directory = has_value(attributes[0], ACTIVE_DIRECTORY_OID);
        let other = if has_value(attributes[1], "389 Project") { ServerKind::Ds389 } else { ServerKind::Generic };
        Ok(if is_active_directory { ServerKind::ActiveDirectory } else { other })
    }

    /// All entries below `base` that match a filter, or `None` if there are more than `limit`.
    pub(super) async fn search(
        &mut self,
        base: &str,
        filter: &str,
        attributes: &[&str],
        limit: usize,
    ) -> Result<Option<Vec<SearchEntry>>, String> {
        // Requesting one more entry than the limit shows whether the result is complete.
        let (found, result) = self.query((base, Scope::Subtree), filter, attributes, limit + 1).await?;
        match result.rc {
            0 if found.len() <= limit => Ok(Some(found)),
            0 | SIZE_LIMIT_EXCEEDED => Ok(None),
            _ => Err(search_error_message(base, &result)),
        }
    }

    /// Like [`LdapSession::search`], but separates a server that refuses the search, or has too many results, from one
    /// that is unavailable.
    pub(super) async fn search_if_readable(
        &mut self,
        base: &str,
        filter: &str,
        attributes: &[&str],
        limit: usize,
    ) -> Result<Vec<SearchEntry>, SearchError> {
        let searched = self.query((base, Scope::Subtree), filter, attributes, limit + 1).await;
        let (found, result) = searched.map_err(SearchError::Outage)?;
        match result.rc {
            0 if found.len() <= limit => Ok(found),
            0 | SIZE_LIMIT_EXCEEDED => Err(SearchError::Unreadable(format!(
                "the search under {base:?} has more than {limit} results, or exceeds the server's size limit"
            ))),
            code if TRANSIENT_CODES.contains(&code) => Err(SearchError::Outage(search_error_message(base, &result))),
            _ => Err(SearchError::Unreadable(search_error_message(base, &result))),
        }
    }

    /// All entries below `base` that match the filter `condition`, which may be empty, and any of the filters in
    /// `terms`. A search that exceeds a size limit is split, so an entry may be returned more than once.
    pub(super) async fn search_any(
        &mut self,
        base: &str,
        condition: &str,
        terms: &[String],
        attributes: &[&str],
    ) -> Result<Vec<SearchEntry>, String> {
        let (mut found, mut parts) = (Vec::new(), vec![terms]);
        while let Some(part) = parts.pop().filter(|part| !part.is_empty()) {
            let filter = format!("(&{condition}(|{}))", part.concat());
            match self.search(base, &filter, attributes, MAX_BATCH_ENTRIES).await? {
                Some(entries) => found.extend(entries),
                None if part.len() > 1 => parts.extend(part.chunks(part.len().div_ceil(2))),
                None => return Err(format!("a search under {base:?} for a single user exceeded the size limit")),
            }
        }
        Ok(found)
    }

    /// A few of the entries below `base` that match a filter.
    pub(super) async fn sample(
        &mut self,
        base: &str,
        filter: &str,
        attributes: &[&str],
    ) -> Result<Vec<SearchEntry>, String> {
        let (found, result) = self.query((base, Scope::Subtree), filter, attributes, SAMPLE_ENTRIES).await?;
        if [0, SIZE_LIMIT_EXCEEDED].contains(&result.rc) {
            Ok(found)
        } else {
            Err(search_error_message(base, &result))
        }
    }

    /// The entry with this DN. `None` if it does not exist, or is hidden from the bind account.
    pub(super) async fn read_entry(
        &mut self,
        name: &str,
        attributes: &[&str],
    ) -> Result<Option<SearchEntry>, String> {
        let (mut found, result) = self.query((name, Scope::Base), "(objectClass=*)", attributes, 2).await?;
        if result.rc == 0 || NO_SUCH_ENTRY.contains(&result.rc) {
            Ok(found.pop())
        } else {
            Err(search_error_message(name, &result))
        }
    }

    async fn query(
        &mut self,
        (base, scope): (&str, Scope),
        filter: &str,
        attributes: &[&str],
        limit: usize,
    ) -> Result<(Vec<SearchEntry>, LdapResult), String> {
        let options = SearchOptions::new().sizelimit(i32::try_from(limit).unwrap_or(i32::MAX));
        let search = self.ldap.with_search_options(options).search(base, scope, filter, attributes);
        let found = tokio::time::timeout(SEARCH_TIMEOUT, search).await;
        let found = found.map_err(|_| format!("the search under {base:?} timed out"))?.map_err(|e| e.to_string())?;
        Ok((found.0.into_iter().map(SearchEntry::construct).collect(), found.1))
    }
}

fn search_error_message(base: &str, result: &LdapResult) -> String {
    format!("the search under {base:?} failed: {result}")
}

/// The bytes of an attribute's first value.
pub(super) fn attribute_bytes<'a>(entry: &'a SearchEntry, attribute: &str) -> Option<&'a [u8]> {
    let binary = entry.bin_attrs.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
    let binary = binary.and_then(|(_, values)| values.first()).map(Vec::as_slice);
    binary.or_else(|| attribute_values(entry, attribute).next().map(str::as_bytes)).filter(|bytes| !bytes.is_empty())
}

/// The values of an attribute. Upper and lower case of its name do not matter, since servers may write it in another way than the configuration.
pub(super) fn attribute_values<'a>(entry: &'a SearchEntry, attribute: &str) -> impl Iterator<Item = &'a str> {
    let named = |(name, _): &(&String, _)| name.eq_ignore_ascii_case(attribute);
    entry.attrs.iter().find(named).into_iter().flat_map(|(_, values)| values.iter().map(String::as_str))
}

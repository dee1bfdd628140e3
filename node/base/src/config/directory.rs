//! The options of the section `directory`: the LDAP directory's address, and how to find users in it.

use std::path::PathBuf;
use std::time::Duration;

use symbolon_core::config::Upstream;
use symbolon_core::state::text::check_name;
use zeroize::Zeroizing;

use super::options::{ConfigOption, OptionKind, number, require_non_empty};
use super::upstreams::parse_group_mapping;
use crate::crypto::secret_text;
use crate::formats::dn::Dn;

/// The name that identifies the LDAP directory in the core, among issuers and in the audit log.
const DIRECTORY_SOURCE_NAME: &str = "directory";
/// The claims to which a user's LDAP attributes can be mapped.
const MAPPABLE_CLAIMS: &[&str] = &[
    "preferred_username",
    "name",
    "given_name",
    "family_name",
    "middle_name",
    "nickname",
    "email",
    "picture",
    "zoneinfo",
    "locale",
];

#[derive(Clone, Debug, Default)]
pub struct DirectorySettings {
    pub urls: Vec<String>,
    /// Whether `ldap://` connections stay unencrypted.
    pub is_plain: bool,
    pub ca: Option<PathBuf>,
    /// The CA certificates of the replicated settings, which replace `ca`.
    pub ca_pem: Option<String>,
    pub bind_dn: String,
    pub password_file: Option<PathBuf>,
    pub password: Secret,
    pub timeout: Duration,
    pub connections: usize,
    pub people: String,
    pub filter: String,
    pub login: Vec<String>,
    pub id: String,
    /// Each claim with its attribute.
    pub claims: Vec<(String, String)>,
    pub trusts_email: bool,
    pub groups_attribute: String,
    pub groups_base: String,
    /// LDAP groups, each with the Symbolon group that its members get.
    pub groups: Vec<(String, String)>,
    /// LDAP subtrees whose groups all keep their own names in Symbolon.
    pub group_branches: Vec<String>,
    /// The time between periodic rechecks of users; zero if there are none.
    pub recheck_interval: Duration,
    /// The Kerberos realm of the users; empty if they cannot sign in with a ticket.
    pub kerberos_realm: String,
    /// The attribute with a user's principal; empty for the default of the kind of server.
    pub kerberos_attribute: String,
    pub is_kerberos_manual: bool,
    /// The group of the users whom the HBAC rules allow; empty if the rules are not read.
    pub hbac_group: String,
    pub hbac_service: String,
    /// The issuer's host, against which the HBAC rules are evaluated. It is not an option.
    pub hbac_host: String,
    pub nodes: String,
    pub nodes_filter: String,
    pub nodes_attributes: Vec<String>,
    pub nodes_interval: Duration,
}

/// A password that was given in the configuration itself; empty if none was. It is never printed.
#[derive(Clone, Default)]
pub struct Secret(pub Zeroizing<String>);

impl Secret {
    /// The password in this text, without a byte order mark or trailing line endings.
    pub(super) fn from_text(text: &str) -> Secret {
        Secret(Zeroizing::new(secret_text::trim_value(text).to_owned()))
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

impl DirectorySettings {
    /// The directory as an upstream provider for the core, if users sign in with their directory passwords.
    pub fn as_upstream(&self) -> Option<Upstream> {
        let provider = || Upstream {
            name: DIRECTORY_SOURCE_NAME.to_owned(),
            issuer: DIRECTORY_SOURCE_NAME.to_owned(),
            adds_users: true,
            trusts_email: self.trusts_email,
            groups_claim: "groups".to_owned(),
            groups: self.groups.clone(),
            kerberos_realm: self.kerberos_realm.clone(),
            is_kerberos_manual: self.is_kerberos_manual,
            ..Upstream::default()
        };
        (!self.urls.is_empty() && !self.people.is_empty()).then(|| provider().with_hbac_group(&self.hbac_group))
    }

    /// A warning for the operator if passwords cross the network unencrypted.
    pub(crate) fn plaintext_warning(&self) -> Option<&'static str> {
        self.is_plain.then_some(
            "directory.plain: passwords are sent to the LDAP server unencrypted; use this only on a private network",
        )
    }

    /// Contradictions between these options, each with the key that it is about.
    pub(super) fn find_conflicts(&self) -> Vec<(&'static str, String)> {
        let mut conflicts = Vec::new();
        let has_base_dn = !self.people.is_empty() || !self.nodes.is_empty();
        if !self.urls.is_empty() && !has_base_dn {
            let message =
                "requires directory.people (the base DN for users) or directory.nodes (the base DN for node hosts)";
            conflicts.push(("directory.urls", message.into()));
        }
        if self.urls.is_empty() && has_base_dn {
            let message = "is required when directory.people or directory.nodes is set";
            conflicts.push(("directory.urls", message.into()));
        }
        if self.bind_dn.is_empty() != (self.password_file.is_none() && self.password.0.is_empty()) {
            let message = "must be used together with directory.password_file: set both or neither";
            conflicts.push(("directory.bind_dn", message.into()));
        }
        if self.is_plain && !self.urls.iter().any(|url| url.starts_with("ldap://")) {
            conflicts.push(("directory.plain", "requires an ldap:// URL in directory.urls".into()));
        }
        let keys = [("directory.kerberos_realm", &self.kerberos_realm), ("directory.hbac_group", &self.hbac_group)];
        for (key, _) in keys.into_iter().filter(|(_, value)| !value.is_empty() && self.people.is_empty()) {
            conflicts.push((key, "requires directory.urls and directory.people in the same file".into()));
        }
        if self.groups.iter().any(|(_, group)| *group == self.hbac_group) {
            conflicts.push((
                "directory.hbac_group",
                "must not also be the target of a mapping in directory.groups".into(),
            ));
        }
        conflicts
    }
}

/// All options of the section, in the order of the documentation.
pub const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "directory.urls",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "URLs of the LDAP servers, such as `ldaps://ldap.example.org`. They must be replicas of one \
                  directory, and are tried in order. `ldap://` connections are upgraded with StartTLS before any \
                  data is sent, unless `directory.plain` is set. If empty, LDAP is disabled.",
        set: |s, v| parse_urls(v.into_list()).map(|urls| s.directory.urls = urls),
    },
    ConfigOption {
        key: "directory.plain",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether `ldap://` connections stay unencrypted instead of using StartTLS. The passwords of users \
                  then cross the network in plaintext, so use this only on a private network.",
        set: |s, v| {
            s.directory.is_plain = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file with the CA certificates used to verify the LDAP servers, or with the servers' own \
                  certificates. Defaults to the system trust store.",
        set: |s, v| {
            s.directory.ca = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.bind_dn",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "DN that this node binds as to search for users. It needs only read access. If empty, the node \
                  binds anonymously.",
        set: |s, v| {
            s.directory.bind_dn = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.password_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing the password for `directory.bind_dn`. It must not be world-readable, unless it is \
                  a secret mounted into a container.",
        set: |s, v| {
            s.directory.password_file = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.password",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Password for `directory.bind_dn`. Overrides `directory.password_file`. Set it with \
                  `SYMBOLON_DIRECTORY__PASSWORD`, because the configuration file is often readable by other users.",
        set: |s, v| {
            s.directory.password = Secret::from_text(&Zeroizing::new(v.into_text()));
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.timeout_ms",
        kind: number("milliseconds", 100, 12_000),
        default: Some("5000"),
        meaning: "Maximum time for a directory lookup, divided evenly among the servers. A sign-in may \
                  first wait as long for a free connection.",
        set: |s, v| {
            s.directory.timeout = v.into_millis();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.connections",
        kind: number("connections", 1, 256),
        default: Some("8"),
        meaning: "Maximum number of concurrent password checks against the directory. Further checks wait in a \
                  short queue.",
        set: |s, v| {
            s.directory.connections = v.into_usize();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.people",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Base DN for user searches, such as `ou=people,dc=example,dc=org`.",
        set: |s, v| {
            s.directory.people = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.filter",
        kind: OptionKind::Text,
        default: Some("(|(objectClass=person)(objectClass=nsPerson))"),
        meaning: "LDAP filter that selects the users who may sign in. Computer accounts are always excluded.",
        set: |s, v| validate_filter(v.into_text()).map(|filter| s.directory.filter = filter),
    },
    ConfigOption {
        key: "directory.login",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Attributes that are matched against the username at sign-in, such as `uid` and `mail`. The first \
                  is the fallback for `preferred_username`. Defaults to `uid`, or to `sAMAccountName` and \
                  `userPrincipalName` for Active Directory.",
        set: |s, v| {
            s.directory.login = v.into_list().into_iter().map(parse_attribute).collect::<Result<_, String>>()?;
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.id",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Attribute that permanently identifies a user, even after a rename. Defaults to `entryUUID`, or to \
                  `objectGUID` for Active Directory. FreeIPA also provides `ipaUniqueID`. Do not change it after \
                  users have signed in: they would be treated as new users.",
        set: |s, v| {
            let name = v.into_text();
            s.directory.id = if name.is_empty() { name } else { parse_attribute(name)? };
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.claims",
        kind: OptionKind::List,
        default: Some("preferred_username=uid, name=cn, given_name=givenName, family_name=sn, email=mail"),
        meaning: "Mappings from standard claims to LDAP attributes, as `claim=attribute`. Display names and \
                  `email` are updated at each sign-in; the others are applied only at the first.",
        set: |s, v| {
            let claims =
                v.into_list().iter().map(|text| parse_claim_mapping(text)).collect::<Result<Vec<_>, String>>()?;
            s.directory.claims = claims;
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.trust_email",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether email addresses from the directory are reported to apps as verified. Leave this disabled \
                  if users can change their own address.",
        set: |s, v| {
            s.directory.trusts_email = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.groups_attribute",
        kind: OptionKind::Text,
        default: Some("memberOf"),
        meaning: "User attribute that lists the user's groups. Nested groups and the Active Directory primary group \
                  are also resolved.",
        set: |s, v| parse_attribute(v.into_text()).map(|name| s.directory.groups_attribute = name),
    },
    ConfigOption {
        key: "directory.groups_base",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Base DN for searching groups that list their members in `member`, `uniqueMember` or `memberUid`. \
                  If empty, the node searches each subtree listed in `directory.groups`, and the parent entry of \
                  each group listed there.",
        set: |s, v| {
            s.directory.groups_base = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.groups",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Mappings from LDAP groups to Symbolon groups. With `\"cn=it,ou=groups,dc=example,dc=org = \
                  admins\"`, each sign-in and recheck adds the user to `admins` or removes them from it, depending \
                  on their membership in the LDAP group. With a subtree such as \
                  `\"ou=groups,dc=example,dc=org\"`, every \
                  group in it maps to a group of the same name, which is created on demand. A subtree mapping \
                  removes only memberships that it added, and never grants administrator rights. Other groups are \
                  not affected.",
        set: |s, v| {
            let (branches, pairs): (Vec<String>, Vec<String>) =
                v.into_list().into_iter().partition(|text| is_subtree(text));
            s.directory.groups = pairs.iter().map(|text| parse_group_mapping(text)).collect::<Result<_, String>>()?;
            s.directory.group_branches = branches;
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.recheck_interval_s",
        kind: number("seconds", 0, 24 * 3600),
        default: Some("300"),
        meaning: "Interval at which this node looks up all directory users, signs out those who are locked or \
                  removed, and updates the groups of the others. 0 disables periodic rechecks.",
        set: |s, v| {
            s.directory.recheck_interval = v.into_seconds();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.kerberos_realm",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Kerberos realm of the directory's users, such as `EXAMPLE.ORG`. It is case-sensitive. Each node \
                  also needs `kerberos.keytab`. If empty, Kerberos sign-in is disabled.",
        set: |s, v| parse_realm(v.into_text()).map(|realm| s.directory.kerberos_realm = realm),
    },
    ConfigOption {
        key: "directory.kerberos_attribute",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Attribute that contains a user's Kerberos principal, with or without the realm. Users must not be \
                  able to change it. Defaults to `krbPrincipalName`, or to `sAMAccountName` for Active Directory.",
        set: |s, v| {
            let name = v.into_text();
            s.directory.kerberos_attribute = if name.is_empty() { name } else { parse_attribute(name)? };
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.kerberos_manual",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether the sign-in page requests a Kerberos ticket only after the user chooses Kerberos, instead \
                  of automatically.",
        set: |s, v| {
            s.directory.is_kerberos_manual = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.hbac_group",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Symbolon group for the users whom FreeIPA's HBAC rules allow to use `directory.hbac_service` on \
                  the issuer's host. It is updated at each sign-in and recheck. If empty, the rules are not read.",
        set: |s, v| {
            let name = v.into_text();
            if !name.is_empty() {
                check_name("group", &name).map_err(|invalid| invalid.problem)?;
            }
            s.directory.hbac_group = name;
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.hbac_service",
        kind: OptionKind::Text,
        default: Some("symbolon"),
        meaning: "Name of the HBAC service that represents Symbolon in FreeIPA.",
        set: |s, v| require_non_empty(v.into_text()).map(|name| s.directory.hbac_service = name),
    },
    ConfigOption {
        key: "directory.nodes",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Base DN of the entries that list the hosts allowed to be nodes, such as \
                  `cn=topology,cn=ipa,cn=etc,dc=example,dc=org` for FreeIPA. These hosts are allowed in addition to \
                  `gossip.allowed_nodes`. If empty, the directory does not control which nodes are allowed.",
        set: |s, v| {
            s.directory.nodes = v.into_text();
            Ok(())
        },
    },
    ConfigOption {
        key: "directory.nodes_filter",
        kind: OptionKind::Text,
        default: Some("(objectClass=ipaReplTopoSegment)"),
        meaning: "LDAP filter that selects the entries under `directory.nodes`.",
        set: |s, v| validate_filter(v.into_text()).map(|filter| s.directory.nodes_filter = filter),
    },
    ConfigOption {
        key: "directory.nodes_attributes",
        kind: OptionKind::List,
        default: Some("ipaReplTopoSegmentLeftNode, ipaReplTopoSegmentRightNode"),
        meaning: "Attributes that contain the host names of allowed nodes. They are compared with the host in each \
                  node's `http.address`.",
        set: |s, v| parse_attributes(v.into_list()).map(|names| s.directory.nodes_attributes = names),
    },
    ConfigOption {
        key: "directory.nodes_interval_s",
        kind: number("seconds", 1, 24 * 3600),
        default: Some("60"),
        meaning: "Interval at which the list of allowed hosts is refreshed from the directory.",
        set: |s, v| {
            s.directory.nodes_interval = v.into_seconds();
            Ok(())
        },
    },
];

/// The options of the section `kerberos`. They are paths, so they are not among the cluster's settings.
pub(crate) const KERBEROS_OPTIONS: &[ConfigOption] = &[ConfigOption {
    key: "kerberos.keytab",
    kind: OptionKind::Path,
    default: Some(""),
    meaning: "Keytab with the keys of `HTTP/HOST`, where `HOST` is the issuer's host. All nodes need the same keys. \
              Requires a binary compiled with the `kerberos` feature. If empty, this node does not offer Kerberos \
              sign-in.",
    set: |s, v| {
        s.kerberos_keytab = v.into_optional_path();
        Ok(())
    },
}];

fn parse_realm(text: String) -> Result<String, String> {
    match text.bytes().all(|byte| byte.is_ascii_graphic() && !b"@/\\:".contains(&byte)) {
        true => Ok(text),
        false => Err(format!("{text:?} is not a valid Kerberos realm; expected a value such as EXAMPLE.ORG")),
    }
}

fn parse_urls(urls: Vec<String>) -> Result<Vec<String>, String> {
    let is_server = |url: &String| {
        let rest = url.strip_prefix("ldaps://").or_else(|| url.strip_prefix("ldap://"));
        let authority: Option<hyper::http::uri::Authority> = rest.and_then(|rest| rest.parse().ok());
        authority.is_some_and(|authority| !authority.host().is_empty() && !authority.as_str().contains('@'))
    };
    match urls.iter().find(|url| !is_server(url)) {
        Some(invalid) => {
            Err(format!("{invalid:?} is not a valid LDAP URL; expected a value such as ldaps://ldap.example.org"))
        }
        None => Ok(urls),
    }
}

fn validate_filter(text: String) -> Result<String, String> {
    match text.starts_with('(') && ldap3::parse_filter(&text).is_ok() {
        true => Ok(text),
        false => Err(format!("{text:?} is not a valid LDAP filter; expected a value such as (objectClass=person)")),
    }
}

fn parse_attributes(names: Vec<String>) -> Result<Vec<String>, String> {
    match names.is_empty() {
        true => Err("must contain at least one attribute".to_owned()),
        false => names.into_iter().map(parse_attribute).collect(),
    }
}

/// Validates an LDAP attribute name (RFC 4512, section 2.5). The name is used in search filters, where other characters
/// have a special meaning.
fn parse_attribute(name: String) -> Result<String, String> {
    let is_name_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"-.;".contains(&byte);
    match require_non_empty(name)? {
        name if name.bytes().all(is_name_byte) => Ok(name),
        name => Err(format!("{name:?} is not a valid LDAP attribute name")),
    }
}

/// Whether the text is only a DN, and not a mapping from an LDAP group to a Symbolon group. In a mapping, a complete DN
/// precedes the last `=`.
fn is_subtree(text: &str) -> bool {
    let before = text.rsplit_once('=').map_or(text, |(before, _)| before);
    Dn::parse(text).is_some_and(|name| name.has_multiple_rdns()) && Dn::parse(before).is_none()
}

/// An entry of `directory.groups` in the form by which the core recognizes a mapping: only a mapping contains ` = `.
pub(super) fn normalize_group(text: &str) -> Result<String, String> {
    match is_subtree(text) {
        true if text.contains(" = ") => Ok(text.split('=').map(str::trim).collect::<Vec<_>>().join("=")),
        true => Ok(text.to_owned()),
        false => parse_group_mapping(text).map(|(ldap_group, local_group)| format!("{ldap_group} = {local_group}")),
    }
}

fn parse_claim_mapping(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').map(|(claim, name)| (claim.trim().to_owned(), name.trim().to_owned()));
    let known = pair.filter(|(claim, _)| MAPPABLE_CLAIMS.contains(&claim.as_str()));
    let error = || {
        format!(
            "{text:?} is not a valid claim mapping such as \"name=cn\"; supported claims are {}",
            MAPPABLE_CLAIMS.join(", ")
        )
    };
    let (claim, name) = known.ok_or_else(error)?;
    Ok((claim, parse_attribute(name)?))
}

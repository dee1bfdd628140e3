//! The options of the section `directory`: the address of the LDAP directory, and how to find people in it.

use std::path::PathBuf;
use std::time::Duration;

use symbolon_core::config::Upstream;
use zeroize::Zeroizing;

use super::options::{Opt, OptionKind, filled, number};
use super::upstreams::group;
use crate::dn::Dn;
use crate::secret_text;

/// The name that identifies the LDAP directory in the core, among issuers and in the audit trail.
const NAME: &str = "directory";
/// The claims to which a person's LDAP attributes can be mapped.
const CLAIMS: &[&str] = &[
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
    pub ca: Option<PathBuf>,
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
    pub nodes: String,
    pub nodes_filter: String,
    pub nodes_attributes: Vec<String>,
    pub nodes_interval: Duration,
}

/// A password that was given in the configuration itself; empty if none was. It is never printed.
#[derive(Clone, Default)]
pub struct Secret(pub Zeroizing<String>);

impl Secret {
    /// The password in this text, without a byte order mark and line ends.
    pub(super) fn of(text: &str) -> Secret {
        let meant = secret_text::meant(text.as_bytes());
        Secret(Zeroizing::new(String::from_utf8_lossy(&meant).into_owned()))
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

impl DirectorySettings {
    /// The directory as an upstream provider for the core, if people sign in with their directory passwords.
    pub fn provider(&self) -> Option<Upstream> {
        let provider = || Upstream {
            name: NAME.to_owned(),
            issuer: NAME.to_owned(),
            adds_users: true,
            trusts_email: self.trusts_email,
            groups_claim: "groups".to_owned(),
            groups: self.groups.clone(),
            ..Upstream::default()
        };
        (!self.urls.is_empty() && !self.people.is_empty()).then(provider)
    }

    /// Contradictions between these options, each with the key that it is about.
    pub(super) fn contradictions(&self) -> Vec<(&'static str, String)> {
        let mut found = Vec::new();
        let is_of_use = !self.people.is_empty() || !self.nodes.is_empty();
        if !self.urls.is_empty() && !is_of_use {
            let message = "is set, so directory.people must say below which entry people are, or directory.nodes where nodes are named";
            found.push(("directory.urls", message.into()));
        }
        if self.urls.is_empty() && is_of_use {
            let message = "must say where the directory is, since directory.people or directory.nodes is set";
            found.push(("directory.urls", message.into()));
        }
        if self.bind_dn.is_empty() != (self.password_file.is_none() && self.password.0.is_empty()) {
            let message = "belongs together with directory.password_file: set both, or neither";
            found.push(("directory.bind_dn", message.into()));
        }
        found
    }
}

/// All options of the section, in the order of the documentation.
pub const OPTIONS: &[Opt] = &[
    Opt {
        key: "directory.urls",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "LDAP servers with the same entries, such as `ldaps://ldap.example.org`. The next one is asked when one does not answer. With `ldap://` the connection turns to TLS before anything is said (StartTLS). Empty: there is no directory.",
        set: |s, v| urls(v.list()).map(|urls| s.directory.urls = urls),
    },
    Opt {
        key: "directory.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file of the CAs by which these servers are known; by default those of the system.",
        set: |s, v| {
            s.directory.ca = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "directory.bind_dn",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The entry as which this node looks for people. It needs to read their names, and no more. Empty: nobody (anonymous).",
        set: |s, v| {
            s.directory.bind_dn = v.text();
            Ok(())
        },
    },
    Opt {
        key: "directory.password_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "A file with the password of directory.bind_dn. Others may not read it, unless it is a secret that a container gets from outside.",
        set: |s, v| {
            s.directory.password_file = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "directory.password",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The password itself, which wins over directory.password_file. Give it as `SYMBOLON_DIRECTORY__PASSWORD`: other users of the machine can often read the configuration.",
        set: |s, v| {
            s.directory.password = Secret::of(&Zeroizing::new(v.text()));
            Ok(())
        },
    },
    Opt {
        key: "directory.timeout_ms",
        kind: number("milliseconds", 100, 12_000),
        default: Some("5000"),
        meaning: "How long somebody waits for the directory who signs in. All servers share this time.",
        set: |s, v| {
            s.directory.timeout = v.millis();
            Ok(())
        },
    },
    Opt {
        key: "directory.connections",
        kind: number("connections", 1, 256),
        default: Some("8"),
        meaning: "Passwords that the directory checks for this node at one time. Others wait in a short line.",
        set: |s, v| {
            s.directory.connections = v.count();
            Ok(())
        },
    },
    Opt {
        key: "directory.people",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The entry below which people are, such as `ou=people,dc=example,dc=org`.",
        set: |s, v| {
            s.directory.people = v.text();
            Ok(())
        },
    },
    Opt {
        key: "directory.filter",
        kind: OptionKind::Text,
        default: Some("(|(objectClass=person)(objectClass=nsPerson))"),
        meaning: "Who of them may sign in, as an LDAP filter. Computers never do.",
        set: |s, v| filter(v.text()).map(|filter| s.directory.filter = filter),
    },
    Opt {
        key: "directory.login",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Attributes that hold what people type as their user name, such as `uid` and `mail`. Who has no `preferred_username` is called by the first one. Empty: `uid`, and in Active Directory `sAMAccountName` and `userPrincipalName`.",
        set: |s, v| {
            s.directory.login = v.list().into_iter().map(attribute).collect::<Result<_, String>>()?;
            Ok(())
        },
    },
    Opt {
        key: "directory.id",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The attribute by which a person is known for ever, also under another name. Empty: `entryUUID`, and in Active Directory `objectGUID`. FreeIPA has `ipaUniqueID`, too. Once people signed in, leave it as it is: they would come back as others.",
        set: |s, v| {
            let name = v.text();
            s.directory.id = if name.is_empty() { name } else { attribute(name)? };
            Ok(())
        },
    },
    Opt {
        key: "directory.claims",
        kind: OptionKind::List,
        default: Some("preferred_username=uid, name=cn, given_name=givenName, family_name=sn, email=mail"),
        meaning: "What becomes of attributes when somebody comes for the first time: each a standard claim and its attribute.",
        set: |s, v| {
            let claims = v.list().iter().map(|text| claim(text)).collect::<Result<Vec<_>, String>>()?;
            s.directory.claims = claims;
            Ok(())
        },
    },
    Opt {
        key: "directory.trust_email",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether apps are told that e-mail addresses of the directory are verified. Leave it off where people change theirs by themselves.",
        set: |s, v| {
            s.directory.trusts_email = v.flag();
            Ok(())
        },
    },
    Opt {
        key: "directory.groups_attribute",
        kind: OptionKind::Text,
        default: Some("memberOf"),
        meaning: "The attribute of a person that names their groups. Groups that hold these groups count, too, and so does the primary group of Active Directory.",
        set: |s, v| attribute(v.text()).map(|name| s.directory.groups_attribute = name),
    },
    Opt {
        key: "directory.groups_base",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The entry below which groups are looked for that name their members in `member`, `uniqueMember` or `memberUid`. Empty: the entries that directory.groups names, and those that hold them.",
        set: |s, v| {
            s.directory.groups_base = v.text();
            Ok(())
        },
    },
    Opt {
        key: "directory.groups",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Groups here that follow from those. `\"cn=it,ou=groups,dc=example,dc=org = admins\"`: at each sign-in the person enters or leaves `admins`. `\"ou=groups,dc=example,dc=org\"`: all groups below that entry have their own names here, and are made when somebody is in them; what they give, they take away, and nothing else. Such a name never makes administrators. Other groups stay as they are.",
        set: |s, v| {
            let (branches, pairs): (Vec<String>, Vec<String>) =
                v.list().into_iter().partition(|text| is_branch(text));
            s.directory.groups = pairs.iter().map(|text| group(text)).collect::<Result<_, String>>()?;
            s.directory.group_branches = branches;
            Ok(())
        },
    },
    Opt {
        key: "directory.nodes",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The entry below which the directory names the hosts that may be nodes, such as `cn=topology,cn=ipa,cn=etc,dc=example,dc=org` of FreeIPA. They count beside gossip.allowed_nodes. Empty: the directory has no say in this.",
        set: |s, v| {
            s.directory.nodes = v.text();
            Ok(())
        },
    },
    Opt {
        key: "directory.nodes_filter",
        kind: OptionKind::Text,
        default: Some("(objectClass=ipaReplTopoSegment)"),
        meaning: "Which entries name them, as an LDAP filter.",
        set: |s, v| filter(v.text()).map(|filter| s.directory.nodes_filter = filter),
    },
    Opt {
        key: "directory.nodes_attributes",
        kind: OptionKind::List,
        default: Some("ipaReplTopoSegmentLeftNode, ipaReplTopoSegmentRightNode"),
        meaning: "The attributes that hold their host names. A node is known by the host of its http.address.",
        set: |s, v| attributes(v.list()).map(|names| s.directory.nodes_attributes = names),
    },
    Opt {
        key: "directory.nodes_interval_s",
        kind: number("seconds", 1, 24 * 3600),
        default: Some("60"),
        meaning: "How often the directory is asked for them.",
        set: |s, v| {
            s.directory.nodes_interval = v.seconds();
            Ok(())
        },
    },
];

fn urls(urls: Vec<String>) -> Result<Vec<String>, String> {
    let is_server = |url: &String| {
        let rest = url.strip_prefix("ldaps://").or_else(|| url.strip_prefix("ldap://"));
        let authority: Option<hyper::http::uri::Authority> = rest.and_then(|rest| rest.parse().ok());
        authority.is_some_and(|authority| !authority.host().is_empty() && !authority.as_str().contains('@'))
    };
    match urls.iter().find(|url| !is_server(url)) {
        Some(wrong) => Err(format!("{wrong:?} is no LDAP server such as ldaps://ldap.example.org")),
        None => Ok(urls),
    }
}

fn filter(text: String) -> Result<String, String> {
    match text.starts_with('(') && ldap3::parse_filter(&text).is_ok() {
        true => Ok(text),
        false => Err(format!("{text:?} is no LDAP filter such as (objectClass=person)")),
    }
}

fn attributes(names: Vec<String>) -> Result<Vec<String>, String> {
    match names.is_empty() {
        true => Err("must name an attribute".to_owned()),
        false => names.into_iter().map(attribute).collect(),
    }
}

/// Validates an LDAP attribute name (RFC 4512, section 2.5). The name is used in search filters, where other characters
/// have a special meaning.
fn attribute(name: String) -> Result<String, String> {
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-.;".contains(&byte);
    match filled(name)? {
        name if name.bytes().all(is_of_name) => Ok(name),
        name => Err(format!("{name:?} is no name of an attribute")),
    }
}

/// Whether the text is only a DN, and not a mapping from an LDAP group to a Symbolon group. In a mapping, a complete DN
/// precedes the last `=`.
fn is_branch(text: &str) -> bool {
    let before = text.rsplit_once('=').map_or(text, |(before, _)| before);
    Dn::parse(text).is_some_and(|name| name.is_deep()) && Dn::parse(before).is_none()
}

fn claim(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').map(|(claim, name)| (claim.trim().to_owned(), name.trim().to_owned()));
    let known = pair.filter(|(claim, _)| CLAIMS.contains(&claim.as_str()));
    let right = || format!("{text:?} is no pair such as \"name=cn\"; there are {}", CLAIMS.join(", "));
    let (claim, name) = known.ok_or_else(right)?;
    Ok((claim, attribute(name)?))
}

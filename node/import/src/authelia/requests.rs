//! Converts a rule's `resources`, `methods` and `networks` to public paths and bypass entries, and determines whether
//! two rules can match the same request.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use symbolon_api::import::Note;
use symbolon_core::state::{is_public_path, normalized_bypass_entry, normalized_bypass_network};

use super::Config;
use super::access::Rule;
use super::field::Field;
use super::pattern::{self, Token};

/// The maximum number of methods, paths or networks that are read from one rule.
pub const MAX_VALUES: usize = 256;

/// The named lists of networks.
pub(crate) type NetworkNames<'a> = BTreeMap<&'a str, Field<'a>>;

/// Reads the names from their places in version 4.39 and in earlier versions.
pub(crate) fn read_network_names<'a>(config: &Config<'a>) -> Result<NetworkNames<'a>, Note> {
    let mut names = NetworkNames::new();
    for entry in config.get(&["access_control", "networks"])?.items() {
        names.insert(entry.get("name")?.text()?, entry.get("networks")?);
    }
    for entry in config.get(&["definitions", "network"])?.entries()? {
        names.insert(entry.key(), entry);
    }
    Ok(names)
}

/// The values of one condition, with `None` for those that cannot be converted. Empty if the rule lacks the condition.
type Values = Vec<Option<String>>;

/// Applies [`MAX_VALUES`], and keeps a condition without readable values from looking like no condition.
fn collect_values(field: Field<'_>, values: impl Iterator<Item = Option<String>>) -> Values {
    let values: Values = values.take(MAX_VALUES + 1).collect();
    let is_unreadable = values.is_empty() && !field.items().is_empty();
    if is_unreadable || values.len() > MAX_VALUES { vec![None] } else { values }
}

fn read_methods(field: Field<'_>) -> Values {
    let convert = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphabetic()).then(|| text.to_ascii_uppercase());
    collect_values(field, field.text_list().unwrap_or_default().into_iter().map(convert))
}

fn read_networks(field: Field<'_>, names: &NetworkNames<'_>) -> Values {
    let resolve = |text: &str| match names.get(text).and_then(|list| list.text_list().ok()) {
        Some(list) => list.into_iter().map(normalized_bypass_network).collect(),
        None => vec![normalized_bypass_network(text)],
    };
    collect_values(field, field.text_list().unwrap_or_default().into_iter().flat_map(resolve))
}

/// An upper bound of the requests that a rule matches: the prefixes of their methods, paths and addresses.
pub(crate) struct RequestBounds([Values; 3]);

impl RequestBounds {
    /// Reads the conditions of a rule with any policy.
    pub(crate) fn read(rule: Field<'_>, names: &NetworkNames<'_>) -> Result<Self, Note> {
        let resources = rule.get("resources")?;
        let alternatives = pattern::expressions(resources).into_iter().flat_map(pattern::expand);
        let networks = read_networks(rule.get("networks")?, names);
        Ok(RequestBounds([
            read_methods(rule.get("methods")?),
            collect_values(resources, alternatives.map(|tokens| path_prefix(&tokens))),
            networks.into_iter().map(|network| network_bits(&network?)).collect(),
        ]))
    }

    /// False only if no request matches both rules.
    pub(crate) fn may_overlap(&self, other: &RequestBounds) -> bool {
        self.0.iter().zip(&other.0).all(|(ours, theirs)| {
            let mut pairs = ours.iter().flat_map(|a| theirs.iter().map(move |b| a.as_deref().zip(b.as_deref())));
            ours.is_empty()
                || theirs.is_empty()
                || pairs.any(|pair| pair.is_none_or(|(a, b)| a.starts_with(b) || b.starts_with(a)))
        })
    }
}

/// The text with which every matching path starts. It ends before the query, which public paths ignore.
fn path_prefix(tokens: &[Token]) -> Option<String> {
    let letters = tokens.strip_prefix(&[Token::Start])?.iter().map_while(|token| match token {
        Token::Char(letter) if *letter != '?' => Some(*letter),
        _ => None,
    });
    Some(letters.collect())
}

/// The fixed bits of a network as binary digits, with IPv4 mapped into IPv6.
fn network_bits(network: &str) -> Option<String> {
    let (address, length) = network.split_once('/').unwrap_or((network, "128"));
    let length: usize = length.parse().ok()?;
    let (address, length) = match address.parse::<IpAddr>().ok()? {
        IpAddr::V4(address) => (address.to_ipv6_mapped(), length + 96),
        IpAddr::V6(address) => (address, length),
    };
    Some(format!("{:0128b}", u128::from(address)).chars().take(length).collect())
}

/// The requests of a `bypass` rule that an app can exempt from sign-in.
#[derive(Default)]
pub(crate) struct Exemption {
    pub public_paths: Vec<String>,
    /// A bypass entry, for what public paths cannot express.
    pub entry: Option<String>,
    /// Whether the rule exempts further requests.
    pub is_partial: bool,
}

impl Exemption {
    /// Converts a `bypass` rule. Returns `None` if none of its requests can be exempted.
    pub(crate) fn read(field: Field<'_>, rule: &Rule<'_>, names: &NetworkNames<'_>) -> Result<Option<Self>, Note> {
        let is_supported = rule.conditions.iter().all(|key| ["methods", "networks", "resources"].contains(key));
        if !is_supported || !field.get("subject")?.items().is_empty() {
            return Ok(None);
        }

        let mut exemption = Exemption::default();
        let conditions = [
            read_methods(field.get("methods")?),
            exemption.read_paths(field.get("resources")?),
            read_networks(field.get("networks")?, names),
        ];
        // Omitting a value narrows the exemption, but omitting a whole condition would widen it.
        if conditions.iter().any(|values| !values.is_empty() && values.iter().all(Option::is_none)) {
            return Ok(None);
        }
        exemption.is_partial |= conditions.iter().flatten().any(Option::is_none);

        let [methods, mut paths, networks] = conditions.map(|values| Vec::from_iter(values.into_iter().flatten()));
        if methods.is_empty() && networks.is_empty() {
            // No app is entirely public.
            exemption.is_partial |= paths.iter().any(|path| path == "/");
            paths.retain(|path| path != "/");
            (exemption.public_paths, paths) = paths.into_iter().partition(|path| is_public_path(path));
        } else if paths.is_empty() && networks.is_empty() {
            paths.push("/".to_owned());
        }

        let parts = [methods, paths, networks].into_iter().filter(|list| !list.is_empty());
        let entry = Vec::from_iter(parts.map(|list| list.join(","))).join(" ");
        if !entry.is_empty() {
            exemption.entry = normalized_bypass_entry(&entry).ok();
            exemption.is_partial |= exemption.entry.is_none();
        }
        Ok((exemption.entry.is_some() || !exemption.public_paths.is_empty()).then_some(exemption))
    }

    /// Converts `resources`, which Authelia matches against the path with its query.
    fn read_paths(&mut self, field: Field<'_>) -> Values {
        let mut paths = BTreeSet::new();
        let mut with_query = BTreeSet::new();
        let mut without_query = BTreeSet::new();
        let mut alternatives = pattern::expressions(field).into_iter().flat_map(pattern::expand);
        for tokens in alternatives.by_ref().take(MAX_VALUES) {
            self.is_partial |= tokens.contains(&Token::AnyChar);
            match PathMatch::read(&tokens) {
                Some(PathMatch::WithoutQuery(path)) => without_query.extend([path]),
                Some(PathMatch::WithQuery(path)) => with_query.extend([path]),
                Some(PathMatch::Prefix(path)) if path.ends_with('/') => paths.extend([path]),
                // `^/api` also matches longer names, such as `/apis`.
                Some(PathMatch::Prefix(path)) => {
                    self.is_partial = true;
                    paths.extend([format!("{path}/"), path]);
                }
                None => self.is_partial = true,
            }
        }
        self.is_partial |= alternatives.next().is_some();

        // An exempt path admits any query. For an app that routes by query, that would be the whole app.
        paths.extend(&with_query & &without_query);
        self.is_partial |= !(&with_query | &without_query).is_subset(&paths);
        collect_values(field, paths.into_iter().map(Some))
    }
}

/// What one alternative of `resources` matches. Paths are spelled as in bypass entries.
enum PathMatch {
    WithoutQuery(String),
    WithQuery(String),
    Prefix(String),
}

impl PathMatch {
    fn read(tokens: &[Token]) -> Option<PathMatch> {
        let (text, rest) = pattern::split_literal(tokens.strip_prefix(&[Token::Start])?);
        let path = text.strip_suffix('?').unwrap_or(&text);
        if path != "/" && !is_public_path(&format!("{}/", path.strip_suffix('/').unwrap_or(path))) {
            return None;
        }

        // Without `$`, a trailing slash would make the path a prefix.
        let exact = if path.ends_with('/') { format!("{path}$") } else { path.to_owned() };
        let is_open = matches!(rest, [] | [Token::AnyText] | [Token::AnyText, Token::End]);
        match (is_open, text.ends_with('?')) {
            (true, true) => Some(PathMatch::WithQuery(exact)),
            (true, false) => Some(PathMatch::Prefix(text)),
            (false, false) if matches!(rest, [Token::End]) => Some(PathMatch::WithoutQuery(exact)),
            (false, _) => None,
        }
    }
}

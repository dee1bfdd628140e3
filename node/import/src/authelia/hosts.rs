//! Determines the hosts to which a rule applies, from its `domain` and `domain_regex`.
//!
//! A *site* is a host name, or a wildcard such as `*.example.org`.

use symbolon_api::import::Note;
use symbolon_core::state::normalized_origin;

use super::MAX_APPS;
use super::field::Field;
use super::pattern::{self, Alternative, Token};

/// The hosts of one rule.
#[derive(Default)]
pub struct Hosts {
    /// The sites to which the rule certainly applies, in lower case.
    pub sites: Vec<String>,
    /// The patterns that may match further hosts.
    pub patterns: Vec<HostPattern>,
    /// The domains that match no host in Authelia, such as `*`.
    pub ineffective: Vec<String>,
}

/// An alternative of `domain_regex`, or a domain with `{user}` or `{group}`.
pub struct HostPattern {
    tokens: Alternative,
    /// A wildcard below which the pattern matches just one host, which has its own app.
    unaffected_wildcard: Option<String>,
}

/// Whether an app can have this site as its origin.
pub(crate) fn is_site(text: &str) -> bool {
    !text.contains(':') && normalized_origin(text).is_ok_and(|origin| origin.strip_prefix("https://") == Some(text))
}

/// The wildcard whose app would receive this host if it had no app of its own.
pub(crate) fn wildcard_above(host: &str) -> Option<String> {
    host.split_once('.').filter(|(label, _)| *label != "*").map(|(_, domain)| format!("*.{domain}"))
}

/// Whether `domain` matches every host of `site`. In Authelia, a wildcard matches any number of labels.
fn includes(domain: &str, site: &str) -> bool {
    domain == site || domain.starts_with("*.") && site.ends_with(&domain[1..])
}

impl Hosts {
    /// Reads a rule. `cookie_sites` has a wildcard for each of Authelia's cookie domains.
    pub fn read(rule: Field<'_>, cookie_sites: &[String]) -> Result<Hosts, Note> {
        let mut hosts = Hosts::default();
        let domains = rule.get("domain")?;
        for domain in domains.text_list()?.into_iter().map(str::to_lowercase) {
            // `$NAME` is a variable of the expand-env filter.
            if domain.contains('$') {
                return Err(domains.error(super::template::UNEXPANDED_ERROR));
            }
            hosts.add_domain(domain);
        }

        for expression in pattern::expressions(rule.get("domain_regex")?) {
            // Browsers send host names in lower case, and `may_match` ignores case.
            for tokens in pattern::expand(expression.map(|text| text.trim_start_matches("(?i)"))) {
                hosts.add_alternative(tokens, cookie_sites);
            }
            if hosts.count() > MAX_APPS {
                return Err(rule.error(&format!("names more than {MAX_APPS} domains")));
            }
        }

        if hosts.count() == 0 { Err(domains.error("is missing")) } else { Ok(hosts) }
    }

    /// The number of domains and patterns.
    pub fn count(&self) -> usize {
        self.sites.len() + self.patterns.len() + self.ineffective.len()
    }

    fn add_domain(&mut self, domain: String) {
        if let Some(suffix) = domain.strip_prefix("{user}").or(domain.strip_prefix("{group}")) {
            let tokens = suffix.chars().map(Token::Char).chain([Token::End]).collect();
            self.patterns.push(HostPattern { tokens, unaffected_wildcard: None });
        } else if domain.strip_prefix("*.").unwrap_or(&domain).contains(['*', ':', '/']) {
            // Authelia compares such a domain literally with the host name, which has no scheme or port.
            self.ineffective.push(domain);
        } else {
            self.sites.push(domain);
        }
    }

    fn add_alternative(&mut self, tokens: Alternative, cookie_sites: &[String]) {
        let (is_anchored, body) = match &tokens[..] {
            [Token::Start, Token::AnyText, body @ ..] | [Token::AnyText, body @ ..] => (false, body),
            [Token::Start, Token::AnyChar, Token::AnyText, body @ ..] if body.starts_with(&[Token::Char('.')]) => {
                (false, body)
            }
            [Token::Start, body @ ..] => (true, body),
            body => (false, body),
        };
        let (text, rest) = pattern::split_literal(body);
        let is_wildcard = !is_anchored && text.starts_with('.');
        let site = if is_wildcard { format!("*{text}") } else { text };

        // Without `$`, the text may be only the beginning of a host name.
        let has_end = matches!(rest, [Token::End]);
        let is_whole = has_end || rest.is_empty() && cookie_sites.iter().any(|cookie| includes(cookie, &site));
        if !is_whole || !site.contains('.') || !is_site(&site) || body.contains(&Token::Char('*')) {
            self.patterns.push(HostPattern { tokens, unaffected_wildcard: None });
            return;
        }

        // A missing anchor or an unescaped dot makes the alternative match more than the site.
        let is_escaped = !body.contains(&Token::AnyChar);
        let is_exact = has_end && is_escaped && (is_anchored || is_wildcard);
        if !is_exact {
            let fixes_first_label = is_anchored && (has_end || is_escaped);
            let unaffected_wildcard = wildcard_above(&site).filter(|_| fixes_first_label);
            self.patterns.push(HostPattern { tokens, unaffected_wildcard });
        }
        self.sites.push(site);
    }

    /// Whether the rule applies to every host of a site.
    pub fn covers(&self, site: &str) -> bool {
        self.sites.iter().any(|domain| includes(domain, site))
    }

    /// Whether a pattern might match a host that this site's app protects.
    pub fn may_match(&self, site: &str) -> bool {
        self.patterns.iter().any(|pattern| pattern.may_match(site))
    }
}

impl HostPattern {
    fn may_match(&self, site: &str) -> bool {
        if self.unaffected_wildcard.as_deref() == Some(site) {
            return false;
        }

        // The positions in the site at which the tokens so far can end, in ascending order.
        let site = site.as_bytes();
        let mut positions = Vec::from_iter(0..=site.len());
        for token in &self.tokens {
            let Some(&first) = positions.first() else { break };
            match token {
                Token::Start => positions.retain(|position| *position == 0),
                Token::End => positions.retain(|position| *position == site.len()),
                Token::AnyText | Token::Unknown => positions = Vec::from_iter(first..=site.len()),
                Token::AnyChar => positions = advance(site, &positions, None),
                Token::Char(letter) => positions = advance(site, &positions, Some(letter.to_ascii_lowercase())),
            }
        }
        !positions.is_empty()
    }
}

/// The positions after one more character. `None` stands for any character.
fn advance(site: &[u8], positions: &[usize], letter: Option<char>) -> Vec<usize> {
    let mut next = Vec::new();
    for &position in positions {
        match site.get(position) {
            // The wildcard's label may continue, or end here.
            Some(b'*') if letter != Some('.') => next.extend([position, position + 1]),
            Some(&byte) if letter.is_none_or(|letter| letter == char::from(byte)) => next.push(position + 1),
            _ => {}
        }
    }
    next
}

//! Distinguished names (RFC 4514): parses those of requests, and writes those of entries.

use std::fmt::Write;

use crate::config::MAX_LDAP_DN_BYTES;
use crate::dn::DnSyntax;
use crate::state::name::normalize_name;

const ROOT_DC: &str = "symbolon";
pub(super) const BIND_ACCOUNT_NAME: &str = "service";
pub(super) const USERS_OU: &str = "people";
pub(super) const GROUPS_OU: &str = "groups";

/// A valid DN. Its values are normalized, so equal DNs compare equal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dn {
    /// The empty DN, which names the root DSE.
    Root,
    /// A position in the tree of the app with this ID. Neither the app nor the entry has to exist.
    InApp(String, TreePosition),
    /// A DN that no entry can have.
    Foreign,
}

/// A position in an app's tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TreePosition {
    /// The app's base DN.
    Base,
    /// The bind account.
    Service,
    /// The container of users.
    People,
    /// The container of groups.
    Groups,
    /// The user with this name.
    User(String),
    /// The group with this name.
    Group(String),
}

impl Dn {
    /// Parses a DN; `None` if it is invalid, too long, or uses multi-valued RDNs or BER values.
    pub fn parse(text: &str) -> Option<Dn> {
        if text.len() > MAX_LDAP_DN_BYTES {
            return None;
        }
        if text.is_empty() {
            return Some(Dn::Root);
        }
        // In the strict syntax, every RDN has exactly one attribute.
        let attributes = DnSyntax::Strict.parse(text)?.into_iter().flatten();
        let rdns: Vec<_> = attributes.map(|(kind, value)| (kind, normalize_name(&value))).collect();
        let rdns: Vec<(&str, &str)> = rdns.iter().map(|(kind, value)| (&**kind, &**value)).collect();
        let [below @ .., ("dc", app), ("dc", ROOT_DC)] = &rdns[..] else { return Some(Dn::Foreign) };
        let position = match below {
            [] => TreePosition::Base,
            [("cn", BIND_ACCOUNT_NAME)] => TreePosition::Service,
            [("ou", USERS_OU)] => TreePosition::People,
            [("ou", GROUPS_OU)] => TreePosition::Groups,
            [("uid", name), ("ou", USERS_OU)] => TreePosition::User((*name).to_owned()),
            [("cn", name), ("ou", GROUPS_OU)] => TreePosition::Group((*name).to_owned()),
            _ => return Some(Dn::Foreign),
        };
        Some(Dn::InApp((*app).to_owned(), position))
    }
}

/// Writes the DNs of one app.
#[derive(Clone, Debug)]
pub struct DnBuilder {
    base: String,
}

impl DnBuilder {
    /// The names in the tree of the app with this ID.
    pub fn for_app(app: &str) -> DnBuilder {
        DnBuilder { base: child_dn("dc", app, &["dc=", ROOT_DC]) }
    }

    /// The DN of a position in the tree.
    pub fn dn(&self, position: &TreePosition) -> String {
        match position {
            TreePosition::Base => self.base.clone(),
            TreePosition::Service => child_dn("cn", BIND_ACCOUNT_NAME, &[&self.base]),
            TreePosition::People => child_dn("ou", USERS_OU, &[&self.base]),
            TreePosition::Groups => child_dn("ou", GROUPS_OU, &[&self.base]),
            TreePosition::User(name) => self.user(name),
            TreePosition::Group(name) => self.group(name),
        }
    }

    /// The DN of a user.
    pub fn user(&self, name: &str) -> String {
        child_dn("uid", name, &["ou=", USERS_OU, ",", &self.base])
    }

    /// The DN of a group.
    pub fn group(&self, name: &str) -> String {
        child_dn("cn", name, &["ou=", GROUPS_OU, ",", &self.base])
    }
}

/// Special characters are escaped in hexadecimal, so that an app that splits a DN at commas cannot be misled by a name.
fn child_dn(kind: &str, value: &str, parent: &[&str]) -> String {
    let mut dn = String::with_capacity(value.len() + 64);
    dn.extend([kind, "="]);
    for (at, char) in value.char_indices() {
        let is_at_end = at == 0 || at + 1 == value.len();
        match char {
            '"' | '#' | '+' | ',' | ';' | '<' | '=' | '>' | '\\' | '\0' => push_hex_escape(&mut dn, char),
            ' ' if is_at_end => push_hex_escape(&mut dn, char),
            _ => dn.push(char),
        }
    }
    dn.push(',');
    dn.extend(parent.iter().copied());
    dn
}

fn push_hex_escape(dn: &mut String, char: char) {
    write!(dn, "\\{:02X}", u32::from(char)).expect("writing to a string cannot fail");
}

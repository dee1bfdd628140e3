//! Looks up users in the directory, and verifies their passwords with an LDAP bind.

use std::fmt::Write as _;

use ldap3::{SearchEntry, ldap_escape};
use serde_json::{Map, Value, json};
use symbolon_core::config::Upstream;
use symbolon_core::login::ExternalIdentity;
use symbolon_core::request::{DirectoryQuery, DirectoryResponse};
use symbolon_core::time::Wall;

use super::bind_result::BindOutcome;
use super::hbac::{HbacPolicy, MEMBER_OF};
use super::server::{LdapSession, ServerKind, attribute_bytes, attribute_values};
use super::{account_status, groups};
use crate::config;
use crate::formats::dn::Dn;

/// Looks up the user that the query names, and verifies the password if the query contains one.
pub(super) async fn look_up(
    mut session: LdapSession,
    settings: &config::DirectorySettings,
    query: &DirectoryQuery,
    now: Wall,
) -> Result<DirectoryResponse, String> {
    look_up_on(&mut session, settings, query, now).await
}

/// Like [`look_up`]. The connection can be used again, unless the query contains a password.
pub(super) async fn look_up_on(
    session: &mut LdapSession,
    settings: &config::DirectorySettings,
    query: &DirectoryQuery,
    now: Wall,
) -> Result<DirectoryResponse, String> {
    let settings = &with_defaults(settings, session.kind);
    let found = match query {
        DirectoryQuery::Password { username, .. } | DirectoryQuery::Named { username } => {
            find_user(session, settings, username).await?
        }
        DirectoryQuery::Person { subject } => find_by_id(session, settings, subject).await?,
        DirectoryQuery::Principal { principal } => find_principal(session, settings, principal).await?,
    };
    let Some(person) = found.filter(account_status::is_user_account) else { return Ok(DirectoryResponse::Nobody) };
    let subject = permanent_id(&person, &settings.id)?;
    let is_inactive = account_status::is_inactive(&person, now);
    // Revoking a locked account's access must not depend on reading its groups.
    if is_inactive && matches!(query, DirectoryQuery::Person { .. }) {
        return Ok(DirectoryResponse::Nobody);
    }
    let mut groups = groups::resolve(session, settings, &person).await?;
    groups.has_hbac_access = HbacPolicy::read(session, settings).await?.allows(session, &person).await?;
    let with_claims = |claims| Ok(DirectoryResponse::Person { subject: subject.clone(), claims });
    let denied =
        |reason: &str| with_claims(Map::from_iter([(ExternalIdentity::DENIAL_CLAIM.to_owned(), json!(reason))]));
    // The bind changes the connection's identity to the user's, so it must follow all searches by the bind account.
    let verdict = match query {
        DirectoryQuery::Password { password, .. } => session.bind(&person.dn, password).await?,
        DirectoryQuery::Named { .. } | DirectoryQuery::Person { .. } | DirectoryQuery::Principal { .. } => {
            BindOutcome::Accepted
        }
    };
    match (verdict, query) {
        // This arm comes first, so that a wrong password does not reveal that the account is locked.
        (BindOutcome::Refused, _) => {
            tracing::debug!(person = person.dn, "the directory rejected a password");
            Ok(DirectoryResponse::Nobody)
        }
        (BindOutcome::Inactive, _) => denied(ExternalIdentity::HAS_ENDED),
        _ if is_inactive => denied(ExternalIdentity::HAS_ENDED),
        (BindOutcome::MustChange, _) => denied(ExternalIdentity::MUST_CHANGE),
        (BindOutcome::Accepted, DirectoryQuery::Password { .. })
            if account_status::has_expired_password(&person, now) =>
        {
            denied(ExternalIdentity::MUST_CHANGE)
        }
        (BindOutcome::Accepted, _) => with_claims(user_claims(&person, settings, &groups)),
    }
}

/// The settings, with defaults that depend on the kind of the server.
pub(super) fn with_defaults(settings: &config::DirectorySettings, kind: ServerKind) -> config::DirectorySettings {
    let (id, login): (_, &[&str]) = match kind {
        ServerKind::ActiveDirectory => ("objectGUID", &["sAMAccountName", "userPrincipalName"]),
        ServerKind::Ds389 | ServerKind::Generic => ("entryUUID", &["uid"]),
    };
    let mut settings = settings.clone();
    if settings.id.is_empty() {
        settings.id = id.to_owned();
    }
    if settings.login.is_empty() {
        settings.login = login.iter().map(|&name| name.to_owned()).collect();
    }
    settings
}

async fn find_user(
    session: &mut LdapSession,
    settings: &config::DirectorySettings,
    username: &str,
) -> Result<Option<SearchEntry>, String> {
    let username = username.trim();
    let names = |attribute: &String| (attribute.clone(), ldap_escape(username).into_owned());
    let filter = user_filter(settings, settings.login.iter().map(names));
    let Some(mut found) = session.search(&settings.people, &filter, &user_attributes(settings), 1).await? else {
        tracing::warn!(username, "sign-in rejected: the username matches more than one directory entry");
        return Ok(None);
    };
    // Directories match many spellings of a name. Only case may differ here, since failed attempts are counted
    // together for such spellings.
    let has_username = |user: &SearchEntry| {
        let mut names = settings.login.iter().flat_map(|attribute| attribute_values(user, attribute));
        names.any(|name| name.to_lowercase() == username.to_lowercase())
    };
    Ok(found.pop().filter(has_username))
}

/// Finds the only user with this Kerberos principal.
async fn find_principal(
    session: &mut LdapSession,
    settings: &config::DirectorySettings,
    principal: &str,
) -> Result<Option<SearchEntry>, String> {
    let Some((name, _)) = principal.split_once('@') else { return Ok(None) };
    let attribute = match (settings.kerberos_attribute.as_str(), session.kind) {
        ("", ServerKind::ActiveDirectory) => "sAMAccountName",
        ("", ServerKind::Ds389 | ServerKind::Generic) => "krbPrincipalName",
        (attribute, _) => attribute,
    };
    let terms = [principal, name].map(|value| (attribute.to_owned(), ldap_escape(value).into_owned()));
    let attributes = [user_attributes(settings), vec![attribute]].concat();
    let found = session.search(&settings.people, &user_filter(settings, terms.into_iter()), &attributes, 16).await?;
    let mut found = found.unwrap_or_default();
    found.retain(|entry| {
        attribute_values(entry, attribute).any(|value| is_principal(session.kind, entry, value, principal))
    });
    if found.len() > 1 {
        tracing::warn!(principal, "sign-in rejected: the principal matches more than one directory entry");
        return Ok(None);
    }
    Ok(found.pop())
}

/// Whether an entry's attribute value denotes this principal. LDAP matching ignores case and spaces, but Kerberos names
/// are case-sensitive, except in Active Directory.
fn is_principal(kind: ServerKind, entry: &SearchEntry, value: &str, principal: &str) -> bool {
    let Some((name, realm)) = principal.split_once('@') else { return false };
    if kind != ServerKind::ActiveDirectory {
        return value == principal || value == name;
    }
    // A global catalog also has the users of other domains, whose account names may be the same.
    let domain = Dn::parse(&format!("dc={}", realm.replace('.', ",dc=")));
    domain.is_some_and(|domain| Some(domain) == Dn::parse(groups::domain_part(&entry.dn)))
        && [principal, name].iter().any(|wanted| wanted.to_lowercase() == value.to_lowercase())
}

/// Finds a user by their permanent identifier in the directory.
async fn find_by_id(
    session: &mut LdapSession,
    settings: &config::DirectorySettings,
    id: &str,
) -> Result<Option<SearchEntry>, String> {
    let filter = format!("(&{}(|{}))", settings.filter, id_filter_terms(settings, id));
    let found = session.search(&settings.people, &filter, &user_attributes(settings), 1).await?;
    let found = found.and_then(|mut found| found.pop());
    Ok(found.filter(|user| permanent_id(user, &settings.id).is_ok_and(|subject| subject == id)))
}

/// The filters, one of which matches the entry with this permanent identifier.
pub(super) fn id_filter_terms(settings: &config::DirectorySettings, id: &str) -> String {
    // A binary identifier is stored as hexadecimal digits.
    let bytes =
        id.as_bytes().chunks(2).fold(String::new(), |text, byte| text + "\\" + &String::from_utf8_lossy(byte));
    let is_binary = id.len().is_multiple_of(2) && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    let values = [Some(ldap_escape(id).into_owned()), is_binary.then_some(bytes)];
    values.into_iter().flatten().map(|value| format!("({}={value})", settings.id)).collect()
}

/// The attributes to read from a user's entry.
pub(super) fn user_attributes(settings: &config::DirectorySettings) -> Vec<&str> {
    let own = [&settings.id, &settings.groups_attribute].into_iter().chain(&settings.login);
    let all = own.chain(settings.claims.iter().map(|(_, attribute)| attribute)).map(String::as_str);
    let all = all.chain((!settings.hbac_group.is_empty()).then_some(MEMBER_OF));
    all.chain(account_status::ATTRIBUTES.iter().chain(groups::ATTRIBUTES).copied()).collect()
}

/// A filter for users who may sign in and have one of these attribute values. The values must already be escaped.
fn user_filter(settings: &config::DirectorySettings, terms: impl Iterator<Item = (String, String)>) -> String {
    let mut filter = format!("(&{}(|", settings.filter);
    for (attribute, value) in terms {
        write!(filter, "({attribute}={value})").expect("memory");
    }
    filter + "))"
}

/// The permanent identifier of a user in the directory: text is unchanged, and binary data is hex-encoded.
pub(super) fn permanent_id(user: &SearchEntry, attribute: &str) -> Result<String, String> {
    let missing = || format!("the entry {:?} has no readable {attribute} attribute; check directory.id", user.dn);
    let is_text = |text: &&str| !text.is_empty() && !text.chars().any(char::is_control);
    if let Some(text) = attribute_values(user, attribute).next().filter(is_text) {
        return Ok(text.to_owned());
    }
    Ok(data_encoding::HEXLOWER.encode(attribute_bytes(user, attribute).ok_or_else(missing)?))
}

/// The user's attributes as the claims of an OpenID provider. If no attribute provides `preferred_username`, it is
/// the login name.
pub(super) fn user_claims(
    user: &SearchEntry,
    settings: &config::DirectorySettings,
    groups: &groups::MappedGroups,
) -> Map<String, Value> {
    let read_claim = |(claim, attribute): &(String, String)| {
        Some((claim.clone(), json!(attribute_values(user, attribute).next()?)))
    };
    let mut claims: Map<String, Value> = settings.claims.iter().filter_map(read_claim).collect();
    if let Some(login) = settings.login.first().and_then(|login| attribute_values(user, login).next()) {
        claims.entry("preferred_username").or_insert_with(|| json!(login));
    }
    claims.insert("email_verified".to_owned(), json!(true));
    let mapped = groups.mapped.iter().map(String::as_str).chain(groups.has_hbac_access.then_some(Upstream::HBAC));
    claims.insert("groups".to_owned(), mapped.collect());
    claims.insert(ExternalIdentity::OWN_GROUPS.to_owned(), json!(groups.own));
    claims
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principal_matches_exactly_or_within_its_active_directory_domain() {
        use ServerKind::*;
        let (own, child) = ("CN=Ada,CN=Users,DC=example,DC=org", "CN=Ada,CN=Users,DC=lab,DC=example,DC=org");
        for (kind, dn, value, expected) in [
            (Ds389, own, "ada@EXAMPLE.ORG", true),
            (Ds389, own, "Ada@EXAMPLE.ORG", false),
            (Ds389, own, "ada@example.org", false),
            (Generic, own, "ada", true),
            (Generic, own, "ada@OTHER.ORG", false),
            (ActiveDirectory, own, "Ada", true),
            (ActiveDirectory, own, "ada@example.org", true),
            (ActiveDirectory, own, "adam", false),
            (ActiveDirectory, child, "ada", false),
            (ActiveDirectory, child, "ada@example.org", false),
        ] {
            let entry = SearchEntry { dn: dn.into(), attrs: Default::default(), bin_attrs: Default::default() };
            assert_eq!(is_principal(kind, &entry, value, "ada@EXAMPLE.ORG"), expected, "{kind:?} {dn} {value}");
        }
    }
}

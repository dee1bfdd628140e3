//! Tests of the LDIF reader, with entries as different directories export them.

use serde_json::{Value, json};

use super::*;
use crate::collect::testing::{assert_error, encodings, file, users_json};

/// 2026-01-01.
const NOW_S: i64 = 1_767_225_600;
const ADA: &str = "dn: uid=ada,ou=people,dc=example\nobjectClass: inetOrgPerson\nuid: ada\n";

fn parse(bytes: impl AsRef<[u8]>) -> ParseResult {
    read_at(&[file("f", bytes)], NOW_S)
}

fn ada_with(lines: &str) -> Value {
    users_json(parse(format!("{ADA}{lines}\n")))[0].clone()
}

#[test]
fn syntax_of_slapcat_and_ldapsearch_is_read_in_any_encoding() {
    let text = "# extended LDIF\n# a folded\n  comment\nversion: 1\n\ndn: dc=example\nobjectClass: domain\n\n\n\
                DN:: dWlkPXpvZSxkYz1leGFtcGxl\nchangetype: add\nOBJECTCLASS: Person\nuid: alias\nuid: zoe\n\
                cn;lang-de: Zoe\ncn:: Wm/Dqw==\n# comment\nmail:zoe@exam\n ple.org  \njpegPhoto:< file:///photo.jpg\n\
                userPassword:: e1NTSEF9 \n YWJj\nentryUUID: 5f2c\n\n\
                # search reference\nref: ldap://example.org/dc=other\n\nsearch: 2\nresult: 0 Success\n";
    let expected = json!([{ "name": "zoe", "sub": "5f2c", "password_hash": "{SSHA}abc",
        "profile": { "name": "Zoë", "email": "zoe@example.org" } }]);
    for bytes in encodings(text) {
        assert_eq!(users_json(parse(bytes)), expected);
    }
}

#[test]
fn locked_and_expired_accounts_are_disabled() {
    for (line, is_disabled) in [
        ("pwdAccountLockedTime: 000001010000Z", true),
        ("pwdAccountLockedTime: 20251231120000Z", true),
        ("nsAccountLock: TRUE", true),
        ("nsAccountLock: false", false),
        ("nsRoleDN: CN=nsManagedDisabledRole, dc=example", true),
        ("nsRole: cn=nsdisabledrole,dc=example", true),
        ("nsRoleDN: cn=staff,dc=example", false),
        ("ds-pwp-account-disabled: true", true),
        ("loginDisabled: TRUE", true),
        ("userAccountControl: 514", true),
        ("userAccountControl: 66048", false),
        ("accountExpires: 133000000000000000", true),
        ("accountExpires: 9223372036854775807", false),
        ("accountExpires: 0", false),
        ("shadowExpire: 20454", true),
        ("shadowExpire: 20455", false),
        ("shadowExpire: -1", false),
        ("krbPrincipalExpiration: 20251231235959Z", true),
        ("krbPrincipalExpiration: 99991231235959.0Z", false),
        ("pwdEndTime: 202601010030+0100", true),
        ("pwdStartTime: 2026010200Z", true),
        ("userPassword: {CRYPT}!$6$abc", true),
        ("userPassword: !{SSHA}abc", true),
        ("userPassword: {CRYPT}*LK*$5$abc", true),
    ] {
        assert_eq!(ada_with(line)["disabled"] == true, is_disabled, "{line}");
    }
}

#[test]
fn hashes_and_placeholders_never_become_passwords() {
    for (value, password, hash) in [
        ("s3cret", Some("s3cret"), None),
        ("!s3cret", Some("!s3cret"), None),
        ("{CLEARTEXT}s3cret", Some("s3cret"), None),
        ("{crypt}$6$abc", None, Some("{crypt}$6$abc")),
        ("$6$abc", None, Some("$6$abc")),
        ("{SASL}ada@EXAMPLE", None, Some("{SASL}ada@EXAMPLE")),
        ("{TOTP1}abc", None, None),
        ("{CRYPT}x", None, None),
        ("*", None, None),
        ("!*", None, None),
        ("*LK*", None, None),
        ("[REDACTED]", None, None),
    ] {
        let user = ada_with(&format!("userPassword: {value}"));
        assert_eq!((user["password"].as_str(), user["password_hash"].as_str()), (password, hash), "{value}");
    }
}

#[test]
fn second_factor_or_forced_password_change_needs_a_link() {
    let token = "\ndn: ipatokenUniqueID=1,cn=otp,dc=example\nipatokenOwner: UID=Ada,ou=people,dc=example";
    for lines in
        ["oathTOTPToken: ou=t", "ipaUserAuthType: otp", "userPassword: {TOTP1ANDPW}a", "pwdReset: TRUE", token]
    {
        assert!(ada_with(lines)["needs_link"].is_string(), "{lines}");
    }
    assert!(ada_with("ipaUserAuthType: password")["needs_link"].is_null());
}

#[test]
fn all_kinds_of_membership_are_resolved_across_files() {
    let groups = "dn: cn=names,dc=example\nobjectClass: groupOfNames\nmember: CN=lovelace\\2C  ada + SN=l, DC=Example\n\
                  member: cn=outer,dc=example\nmember: uid=gone,dc=example\n\n\
                  dn: cn=outer,dc=example\nobjectClass: groupOfNames\nmember: cn=names,dc=example\n\n\
                  dn: cn=unique,dc=example\nobjectClass: groupOfUniqueNames\n\
                  uniqueMember: sn=L+cn=\"Lovelace, Ada\",dc=example#'01'B\n\n\
                  dn: cn=posix,dc=example\nobjectClass: posixGroup\nmemberUid: ada\ngidNumber: 1\n\n\
                  dn: cn=primary,dc=example\nobjectClass: posixGroup\ngidNumber: 2\n\n\
                  dn: cn=staff,ou=us,dc=example\nobjectClass: posixGroup\ngidNumber: 3\n";
    let people = "dn: sn=L+cn=Lovelace\\, Ada,dc=example\nobjectClass: posixAccount\nuid: ada\ngidNumber: 2\n\
                  memberOf: cn=staff,ou=eu,dc=example\n\ndn: uid=bob,dc=example\nuid: bob\n";
    let parsed = read_at(&[file("groups", groups), file("people", people)], NOW_S);
    assert_eq!(parsed.as_ref().ok().unwrap().records.groups.len(), 7);
    let groups = ["eu/staff", "names", "outer", "posix", "primary", "unique"];
    assert_eq!(users_json(parsed), json!([{ "name": "ada", "groups": groups }, { "name": "bob" }]));
}

#[test]
fn active_directory_export_has_guids_and_primary_groups_but_no_computers() {
    let text = "dn: CN=Ada,CN=Users,DC=example\nchangetype: add\nobjectClass: user\nsAMAccountName: ada\n\
                objectGUID:: AAECAwQFBgcICQoLDA0ODw==\nobjectSid:: AQIDBFAEAAA=\nprimaryGroupID: 513\n\
                memberOf: CN=Domain Admins,CN=Users,DC=example\n\n\
                dn: CN=PC,DC=example\nobjectClass: user\nobjectClass: computer\nsAMAccountName: PC$\n\n\
                dn: CN=Contact,DC=example\nobjectClass: person\nobjectClass: contact\n\n\
                dn: CN=Domain Users,DC=example\nobjectClass: group\nobjectSid:: AQIDBAECAAA=\n\
                isCriticalSystemObject: TRUE\n\n\
                dn: CN=Replicator,DC=example\nobjectClass: group\nisCriticalSystemObject: TRUE\n";
    assert_eq!(parse(text).ok().unwrap().records.groups.len(), 2);
    let expected = json!([{ "name": "ada", "sub": "03020100-0504-0706-0809-0a0b0c0d0e0f", "administrator": true,
        "groups": ["Domain Admins", "Domain Users"] }]);
    assert_eq!(users_json(parse(text)), expected);
}

#[test]
fn freeipa_export_has_no_internal_entries() {
    let text = "dn: uid=ada,cn=users,cn=compat,dc=example\nobjectClass: posixAccount\nuid: ada\n\n\
                dn: uid=ada,cn=users,cn=accounts,dc=example\nobjectClass: person\nipaUniqueID: 1a\nentryUUID: 2b\n\
                gidNumber: 7\nmemberOf: cn=ipausers,cn=groups,cn=accounts,dc=example\n\
                memberOf: cn=helpdesk,cn=roles,cn=accounts,dc=example\nmemberOf: ipaUniqueID=3,cn=hbac,dc=example\n\n\
                dn: cn=ada,cn=groups,cn=accounts,dc=example\nobjectClass: posixgroup\nobjectClass: mepManagedEntry\n\
                gidNumber: 7\n\n\
                dn: uid=bob,cn=deleted users,cn=accounts,cn=provisioning,dc=example\nobjectClass: person\n";
    let expected =
        json!([{ "name": "ada", "sub": "1a", "groups": ["ipausers"] }, { "name": "bob", "disabled": true }]);
    assert_eq!(users_json(parse(text)), expected);
}

#[test]
fn errors_name_the_line_and_the_cause() {
    for (rest, line, cause) in [
        ("\nsearch: 2\nresult: 4 Size limit exceeded\n", 6, "did not complete"),
        ("\nSize limit exceeded (4)\n", 5, "did not complete"),
        ("\n# extended LDIF\n", 5, "incomplete"),
        ("userPassword:< file:///s3cret\n", 4, "URL"),
        ("userPassword:: s3cret!\n", 4, "base64"),
        ("s3cret\nmore\n", 4, "ATTRIBUTE"),
        ("\nnsAccountLock: true\nsn: L\n", 5, "does not start with dn"),
        ("changetype: modify\nreplace: sn\n", 4, "changes an entry"),
        ("userAccountControl: off\n", 1, "userAccountControl"),
        ("nsRoleDN: locked\n", 1, "DN of a role"),
        ("pwdEndTime: soon\n", 1, "pwdEndTime"),
        (ADA, 4, "same DN"),
        ("\ndn: staff\n", 5, "DN is not valid"),
        ("\ndn: cn=all\nobjectClass: group\nmember;range=0-1499: uid=ada\n", 7, "only some"),
    ] {
        assert_error(parse(format!("{ADA}{rest}")), &format!("f, line {line}"), cause);
    }
    assert_error(parse("username,email\n"), "f", "CSV");
    assert_error(parse("dn: dc=example\nobjectClass: domain\n"), "f", "no users");
}

#[test]
fn memberships_beyond_the_limit_are_refused() {
    let group = format!("dn: gidNumber=1\nobjectClass: posixGroup\ngidNumber: 1\ncn: {}\n\n", "g".repeat(1 << 20));
    let repeated = "memberOf: gidNumber=1\n".repeat(700);
    assert_error(parse(format!("{group}{ADA}{repeated}")), "f, line 1", "memberships");
}

fn role(name: &str, kind: &str, lines: &str) -> String {
    format!("\ndn: cn={name},dc=example\nobjectClass: ns{kind}RoleDefinition\n{lines}\n")
}

#[test]
fn roles_become_groups_only_where_the_directory_applies_them() {
    let assigned = ["hr", "far,ou=other", "wide,ou=other", "filtered", "nested", "undefined", "staff"];
    let text = [
        format!("{ADA}memberOf: cn=staff,ou=groups,dc=example\nnsRole: cn=computed,dc=example\n"),
        assigned.map(|name| format!("nsRoleDN: cn={name},dc=example\n")).concat(),
        role("HR", "Managed", ""),
        role("staff", "Managed", ""),
        role("far,ou=other", "Managed", ""),
        role("wide,ou=other", "Managed", "nsRoleScopeDN: dc=example"),
        role("filtered", "Filtered", "nsRoleFilter: (uid=bob)"),
        role("nested", "Nested", ""),
        role("outer", "Nested", "nsRoleDN: cn=hr,dc=example\nnsRoleDN: cn=outer,dc=example"),
    ]
    .concat();
    assert!(parse(&text).ok().unwrap().notes.iter().any(|note| note.location.contains("undefined")));
    let groups = ["HR", "computed", "outer", "roles/staff", "staff", "wide"];
    assert_eq!(users_json(parse(text)), json!([{ "name": "ada", "groups": groups }]));
}

#[test]
fn locked_role_disables_its_members_and_is_refused_if_they_are_unknown() {
    let lock = role("nsDisabledRole", "Nested", "nsRoleDN: cn=temps,dc=example");
    let text = |kind| format!("{}{lock}\n{ADA}nsRoleDN: cn=temps,dc=example\n", role("temps", kind, ""));
    assert_eq!(users_json(parse(text("Managed"))), json!([{ "name": "ada", "disabled": true, "groups": ["temps"] }]));
    assert_error(parse(text("Filtered")), "f, line 2 (temps)", "nsRoleFilter");
}

#[test]
fn deleted_entries_are_not_imported() {
    for line in ["objectClass: nsTombstone", "isDeleted: TRUE"] {
        assert_error(parse(format!("{ADA}{line}\n")), "f", "no users");
    }
}

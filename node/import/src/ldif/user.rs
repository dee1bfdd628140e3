//! Converts a directory entry to a user: name, profile, permanent identifier, status and password.

use data_encoding::HEXLOWER;
use jiff::civil::DateTime;
use symbolon_api::import::ImportedUser;
use symbolon_core::login::foreign_hash;
use zeroize::Zeroizing;

use super::dn::Dn;
use super::entry::Entry;
use crate::active_directory::{self, AccountControl};
use crate::collect::{ImportCollector, fill_display_name};
use crate::sniff;

pub(super) const LOST_FACTOR_REASON: &str = "the second factor in the directory cannot be imported";

const USER_CLASSES: [&str; 8] = [
    "person",
    "organizationalPerson",
    "inetOrgPerson",
    "nsPerson",
    "user",
    "posixAccount",
    "shadowAccount",
    "account",
];
/// Each claim with its attributes, in order of preference.
const PROFILE_ATTRIBUTES: [(&str, &[&str]); 5] = [
    ("name", &["displayname", "cn"]),
    ("given_name", &["givenname", "gn"]),
    ("family_name", &["sn", "surname"]),
    ("email", &["mail"]),
    ("phone_number", &["telephonenumber", "mobile"]),
];
/// The attributes that disable an account in 389 Directory Server, OpenDJ and eDirectory.
const LOCK_FLAGS: [&str; 3] = ["nsaccountlock", "ds-pwp-account-disabled", "logindisabled"];
const OTP_ATTRIBUTES: [&str; 5] = ["oathtotptoken", "oathhotptoken", "oathsecret", "yubikeyid", "ipapasskey"];

pub(super) fn is_user(entry: &Entry) -> bool {
    match entry.has_attribute("objectclass") {
        true => entry.has_any("objectclass", &USER_CLASSES) && !entry.has_any("objectclass", &["computer"]),
        false => entry.has_attribute("uid") || entry.has_attribute("useraccountcontrol"),
    }
}

/// The user, or `None` for an entry that no person can sign in with.
pub(super) fn convert_user(
    entry: &Entry,
    dn: &Dn,
    now_s: i64,
    collector: &mut ImportCollector,
) -> Result<Option<ImportedUser>, String> {
    let flags = AccountControl(parse_number(entry, "userAccountControl")?.unwrap_or(0));
    if flags.is_machine() || entry.has_any("samaccountname", &["krbtgt"]) {
        return Ok(None);
    }
    let Some(name) = username(entry, dn) else {
        collector.add_note(&entry.location, "this entry has no uid or sAMAccountName, and is not imported");
        return Ok(None);
    };
    let mut user = ImportedUser { location: entry.location.clone(), name: name.to_owned(), ..Default::default() };
    for (claim, attributes) in PROFILE_ATTRIBUTES {
        if let Some(text) = attributes.iter().find_map(|attribute| entry.first_text(attribute)) {
            user.profile.insert(claim.to_owned(), text.into());
        }
    }
    fill_display_name(&mut user.profile);
    user.sub = permanent_id(entry);

    let end_s = account_expiry_s(entry)?;
    user.disabled = flags.is_disabled()
        || LOCK_FLAGS.iter().flat_map(|flag| entry.text_values(flag)).any(|locked| !locked.eq_ignore_ascii_case("false"))
        || entry.has_attribute("pwdaccountlockedtime")
        || entry.first_text("sambaacctflags").is_some_and(|flags| flags.contains('D'))
        // FreeIPA's staged and preserved users.
        || dn.key.contains(",cn=accounts,cn=provisioning,")
        || end_s.is_some_and(|end_s| end_s <= now_s)
        || parse_time(entry, "pwdStartTime")?.is_some_and(|start_s| start_s > now_s);
    read_password(entry, &mut user, collector);
    if entry.text_values("pwdaccountlockedtime").any(|since| since != "000001010000Z") {
        collector.add_note(
            &user_location(&user),
            "the account is locked after failed sign-ins, and is imported as disabled",
        );
    }
    collector.note_future_expiry(&user_location(&user), end_s.filter(|_| !user.disabled));

    let must_change_password = entry.has_any("pwdreset", &["true"])
        || parse_number(entry, "shadowLastChange")? == Some(0)
        || parse_time(entry, "krbPasswordExpiration")?.is_some_and(|end_s| end_s <= now_s);
    if OTP_ATTRIBUTES.iter().any(|attribute| entry.has_attribute(attribute))
        || entry.has_any("ipauserauthtype", &["otp", "radius", "pkinit", "idp", "passkey"])
        || flags.requires_smartcard()
    {
        user.needs_link = Some(LOST_FACTOR_REASON.to_owned());
    } else if must_change_password {
        user.needs_link.get_or_insert_with(|| "the directory requires a new password".to_owned());
    }
    Ok(Some(user))
}

/// The location of a note about a user.
fn user_location(user: &ImportedUser) -> String {
    format!("{} ({})", user.location, user.name)
}

fn username<'a>(entry: &'a Entry, dn: &'a Dn) -> Option<&'a str> {
    let named_by = |attribute: &str| dn.first_rdn().filter(|(first, _)| *first == attribute).map(|(_, value)| value);
    // Of several uid values, the one in the DN is the primary one.
    let uid = || named_by("uid").or_else(|| entry.first_text("uid"));
    let common_name = || named_by("cn").filter(|_| entry.has_attribute("userpassword"));
    entry
        .first_text("samaccountname")
        .or_else(uid)
        .or_else(|| entry.first_text("userprincipalname"))
        .or_else(common_name)
}

fn permanent_id(entry: &Entry) -> Option<String> {
    if let Some(guid) = entry.values("objectguid").find(|guid| guid.len() == 16) {
        // Windows shows the first three fields in little-endian order (MS-DTYP, section 2.3.4).
        let hex = HEXLOWER.encode(&[3, 2, 1, 0, 5, 4, 7, 6, 8, 9, 10, 11, 12, 13, 14, 15].map(|at| guid[at]));
        return Some([&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"));
    }
    ["objectguid", "ipauniqueid", "entryuuid", "nsuniqueid"]
        .iter()
        .find_map(|name| entry.first_text(name))
        .map(str::to_owned)
}

fn read_password(entry: &Entry, user: &mut ImportedUser, collector: &mut ImportCollector) {
    let values: Vec<&str> = entry.values("userpassword").filter_map(|value| str::from_utf8(value).ok()).collect();
    let is_locked = values.first().is_some_and(|value| sniff::is_locked_password(value));
    user.disabled |= is_locked;

    let is_otp = |(scheme, _): (&str, &str)| scheme.to_ascii_uppercase().starts_with("TOTP");
    if values.iter().filter_map(|value| sniff::split_hash_scheme(value)).any(is_otp) {
        // The value contains the TOTP secret.
        user.needs_link = Some(LOST_FACTOR_REASON.to_owned());
        return;
    }
    if values.len() > 1 {
        collector
            .add_note(&user_location(user), "the user has several passwords, of which only the first is imported");
    }
    let Some(&value) = values.first().filter(|_| !is_locked) else { return };
    let (scheme, rest) = sniff::split_hash_scheme(value).unwrap_or(("", value));
    match rest.trim() {
        rest if sniff::is_placeholder(rest) => {}
        _ if foreign_hash::is_cleartext_scheme(scheme) => user.password = Some(Zeroizing::new(rest.to_owned())),
        _ if sniff::is_hash(value) => user.password_hash = Some(Zeroizing::new(value.trim().to_owned())),
        _ => user.password = Some(Zeroizing::new(value.to_owned())),
    }
}

/// When the account expires, in seconds since 1970.
fn account_expiry_s(entry: &Entry) -> Result<Option<i64>, String> {
    // In days. 0 and -1 mean never, and 99999 is the customary way to write it.
    let shadow = parse_number(entry, "shadowExpire")?.filter(|day| (1..99_999).contains(day));
    let ends = [
        parse_number(entry, "accountExpires")?.and_then(active_directory::expiry_s),
        shadow.map(|day| day * 86_400),
        parse_time(entry, "krbPrincipalExpiration")?,
        parse_time(entry, "pwdEndTime")?,
    ];
    Ok(ends.into_iter().flatten().min())
}

fn parse_number(entry: &Entry, attribute: &str) -> Result<Option<i64>, String> {
    let number = entry.first_text(&attribute.to_ascii_lowercase()).map(str::parse).transpose();
    number.map_err(|_| format!("{attribute} is not a number, so the account's status is unknown: correct it"))
}

/// A generalized time (RFC 4517, section 3.3.13), in seconds since 1970.
fn parse_time(entry: &Entry, attribute: &str) -> Result<Option<i64>, String> {
    let Some(text) = entry.first_text(&attribute.to_ascii_lowercase()) else { return Ok(None) };
    let parse = || {
        let (local, zone) = text.split_at(text.find(['Z', '+', '-'])?);
        let digits = local.split(['.', ',']).next().filter(|digits| [10, 12, 14].contains(&digits.len()))?;
        let local = DateTime::strptime("%Y%m%d%H%M%S", format!("{digits:0<14}")).ok()?;
        let offset: i16 = if zone == "Z" { 0 } else { format!("{zone:0<5}").parse().ok()? };
        let offset_s = i64::from(offset / 100) * 3600 + i64::from(offset % 100) * 60;
        Some(local.duration_since(DateTime::constant(1970, 1, 1, 0, 0, 0, 0)).as_secs() - offset_s)
    };
    let error = || format!("{attribute} is not a valid time, so the account's status is unknown: correct it");
    parse().map(Some).ok_or_else(error)
}

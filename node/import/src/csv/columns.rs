//! Maps the names in a header row to the fields of a user.

use crate::collect::ImportCollector;
use std::collections::BTreeMap;
use std::fmt;
use symbolon_core::fault::Message;
use symbolon_core::request::SideEffect;

use super::table::{Row, trim};

/// The maximum number of columns, which bounds the work for a short row.
const MAX_COLUMNS: usize = 1000;
/// The maximum length of a column name. The names of claims are copied to every user.
const MAX_HEADER_BYTES: usize = 256;

/// A column of a file, and how it was understood.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The name in the header row, or the column's letter in a spreadsheet if it has none.
    pub header: String,
    /// What the column contains. `None` if it is ignored.
    pub field: Option<Field>,
}

/// What a column contains.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// The username.
    Username,
    /// Entra ID's user principal name, as both the username and the email address.
    UsernameAndEmail,
    /// The standard claim with this name.
    Profile(&'static str),
    /// Whether the email address is verified.
    EmailVerified,
    /// A list of groups.
    Groups,
    /// Whether the user is disabled. An empty cell means no.
    Disabled,
    /// Whether the user is enabled, or a status such as `Suspended`. An empty cell is an error.
    Status,
    /// A status that may be empty.
    NewStatus,
    /// Whether the user administered the source.
    Administrator,
    /// Whether the user has a second factor, which a CSV file cannot contain.
    SecondFactor,
    /// The password.
    Password,
    /// The password hash.
    PasswordHash,
    /// In Google Workspace, the function with which the password column is hashed.
    HashFunction,
    /// Whether the password must be changed at the next sign-in.
    TemporaryPassword,
    /// The `sub` claim.
    Sub,
    /// A custom claim with one value.
    Claim(String),
    /// A custom claim with a list of values.
    ListClaim(String),
    /// Active Directory's `userAccountControl`. An empty cell is an error.
    AccountControl,
    /// Active Directory's `accountExpires`.
    AccountExpires,
}

impl Field {
    /// Whether the column states if the user is disabled.
    pub fn is_status(&self) -> bool {
        matches!(
            self,
            Field::Disabled | Field::Status | Field::NewStatus | Field::AccountControl | Field::AccountExpires
        )
    }
}

/// The field's own column name.
impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Field::Username => "username",
            Field::UsernameAndEmail => "username, email",
            Field::Profile(claim) => claim,
            Field::EmailVerified => "email_verified",
            Field::Groups => "groups",
            Field::Disabled => "disabled",
            Field::Status | Field::NewStatus | Field::AccountControl | Field::AccountExpires => "status",
            Field::Administrator => "administrator",
            Field::SecondFactor => "second_factor",
            Field::Password => "password",
            Field::PasswordHash => "password_hash",
            Field::HashFunction => "password_hash_function",
            Field::TemporaryPassword => "must_change_password",
            Field::Sub => "sub",
            Field::Claim(name) => return write!(f, "claims.{name}"),
            Field::ListClaim(name) => return write!(f, "claims.{name}[]"),
        })
    }
}

pub(super) const EMAIL: Field = Field::Profile("email");
pub(super) const PHONE: Field = Field::Profile("phone_number");
const NAME: Field = Field::Profile("name");
const GIVEN_NAME: Field = Field::Profile("given_name");
const FAMILY_NAME: Field = Field::Profile("family_name");

/// Each field with its column names in the form of [`normalize_name`], and with the names that apply only if the file has none of
/// the former.
#[rustfmt::skip]
const COLUMN_NAMES: &[(Field, &str, &str)] = &[
    (
        Field::Username,
        "username login loginname preferredusername samaccountname benutzername anmeldename nutzername \
         nomdutilisateur nomutilisateur",
        "userprincipalname upn user uid userid userlogin accountname benutzer utilisateur identifiant",
    ),
    (
        EMAIL,
        "email emailaddress mail mailaddress primaryemail emailadresse mailadresse courriel adresseemail adressemail \
         adressecourriel adresseelectronique adressedemessagerie",
        "useremail workemail primarysmtpaddress",
    ),
    (Field::EmailVerified, "emailverified emailbestatigt emailverifie", ""),
    (NAME, "displayname fullname anzeigename vollstandigername nomcomplet nomaffiche nomdaffichage", "name nom cn"),
    (GIVEN_NAME, "givenname firstname forename vorname prenom", "first"),
    (FAMILY_NAME, "familyname lastname surname nachname familienname nomdefamille", "last sn"),
    (Field::Profile("middle_name"), "middlename", ""),
    (Field::Profile("nickname"), "nickname spitzname surnom", ""),
    (Field::Profile("locale"), "locale", "preferredlanguage"),
    (Field::Profile("zoneinfo"), "zoneinfo", ""),
    (Field::Profile("picture"), "picture", ""),
    (Field::Profile("website"), "website", ""),
    (
        PHONE,
        "phone phonenumber telephone telephonenumber tel workphone officephone businessphone mobile mobilephone \
         mobilenumber telefon telefonnummer handy mobil mobiltelefon numerodetelephone portable telephoneportable",
        "",
    ),
    (Field::Groups, "groups group groupnames groupname gruppen gruppe groupes groupe", ""),
    (
        Field::Disabled,
        "disabled isdisabled accountdisabled suspended issuspended blocked isblocked blocksignin blockcredential \
         signinblocked locked islocked lockedout accountlocked inactive deactivated archived deleted banned \
         deaktiviert gesperrt inaktiv desactive bloque suspendu inactif nsaccountlock logindisabled dspwpaccountdisabled",
        "",
    ),
    (
        Field::Status,
        "status accountstatus userstatus enabled isenabled accountenabled active isactive accountactive aktiv \
         aktiviert kontoaktiviert kontostatus statut etat etatducompte actif compteactive",
        "",
    ),
    (Field::NewStatus, "newstatus", ""),
    (Field::AccountControl, "useraccountcontrol", ""),
    (Field::AccountExpires, "accountexpires", ""),
    (Field::Administrator, "administrator admin isadmin administrateur", ""),
    (Field::SecondFactor, "2svenrolled secondfactor mfa mfaenabled 2fa 2faenabled", ""),
    (Field::Password, "password initialpassword passwordprofile passwort kennwort motdepasse", ""),
    (Field::PasswordHash, "passwordhash hashedpassword passworthash kennworthash hachagedumotdepasse", "hash"),
    (Field::HashFunction, "passwordhashfunction", ""),
    (
        Field::TemporaryPassword,
        "mustchangepassword changepasswordatnextsignin changepasswordatnextlogin changepasswordatlogon \
         forcechangepasswordnextsignin",
        "",
    ),
    (Field::Sub, "sub subject", "uuid objectid objectguid entryuuid"),
];

/// Lowercase letters and digits, without the accents of German and French.
pub(super) fn normalize_name(text: &str) -> String {
    let plain = |char: char| match char {
        'à' | 'â' | 'ä' => 'a',
        'é' | 'è' | 'ê' | 'ë' => 'e',
        'ô' | 'ö' => 'o',
        'û' | 'ü' => 'u',
        other => other,
    };
    text.chars().flat_map(char::to_lowercase).map(plain).filter(|char| char.is_alphanumeric()).collect()
}

/// The key of a column name: `Email Address [Required]` is `emailaddress`. Entra ID's template has a translated label
/// followed by the property name, as in `Name [displayName] Required`.
fn header_key(header: &str) -> String {
    let label = normalize_name(header.split(['[', '(']).next().unwrap_or_default());
    let property =
        header.split_once('[').and_then(|(_, rest)| rest.split_once(']')).map(|(inner, _)| normalize_name(inner));
    match property {
        // The template's "Block sign in (Yes/No) [accountEnabled]" means the opposite of its property.
        Some(property) if property == "accountenabled" && !label.is_empty() => match field_for_key(&label) {
            Some((Field::Status, _)) => label,
            _ => "blocksignin".to_owned(),
        },
        Some(property) if field_for_key(&property).is_some() && (label.is_empty() || has_camel_case(header)) => {
            property
        }
        Some(property) if ["surname", "mobile"].contains(&property.as_str()) => property,
        _ => label,
    }
}

fn has_camel_case(header: &str) -> bool {
    let inner = header.split(['[', ']']).nth(1).unwrap_or_default();
    inner.starts_with(|char: char| char.is_lowercase()) && inner.contains(char::is_uppercase)
}

/// The field for a key, and whether the name is only a fallback.
fn field_for_key(key: &str) -> Option<(Field, bool)> {
    let has = |names: &str| names.split_ascii_whitespace().any(|name| name == key);
    let (field, names, _) = COLUMN_NAMES.iter().find(|(_, names, fallbacks)| has(names) || has(fallbacks))?;
    Some((field.clone(), !has(names)))
}

fn recognize_header(header: &str) -> Option<(Field, bool)> {
    if header.is_empty() || header.len() > MAX_HEADER_BYTES {
        return None;
    }
    let is_claim = |(prefix, _): &(&str, &str)| ["claim", "claims"].contains(&normalize_name(prefix).as_str());
    let Some((_, name)) = header.split_once(['.', ':']).filter(is_claim) else {
        return field_for_key(&header_key(header));
    };
    Some(match name.strip_suffix("[]") {
        Some(name) => (Field::ListClaim(trim(name).to_owned()), false),
        None => (Field::Claim(trim(name).to_owned()), false),
    })
}

/// The number of known column names in a row, or 0 if none of them identifies a user.
pub(super) fn header_score(row: &Row) -> usize {
    let fields: Vec<Field> = row.cells().filter_map(|cell| Some(recognize_header(trim(cell))?.0)).collect();
    if fields.contains(&Field::Username) || fields.contains(&EMAIL) { fields.len() } else { 0 }
}

/// The columns of a header row, without the empty ones at its end.
pub(super) fn parse(header: &Row) -> Result<Vec<Column>, String> {
    let mut headers: Vec<&str> = header.cells().map(trim).collect();
    headers.truncate(headers.iter().rposition(|header| !header.is_empty()).map_or(0, |last| last + 1));
    if headers.len() > MAX_COLUMNS {
        return Err(format!("the header has more than {MAX_COLUMNS} columns: delete those that are not needed"));
    }
    let mut found: Vec<Option<(Field, bool)>> = headers.iter().map(|header| recognize_header(header)).collect();
    let position = |keys: &[&str]| headers.iter().position(|header| keys.contains(&header_key(header).as_str()));
    let has =
        |found: &[Option<(Field, bool)>], field: Field| found.iter().flatten().any(|(other, _)| *other == field);

    // Beside "Vorname" or "Prénom", "Name" and "Nom" are the family name.
    if let Some(name) = position(&["name", "nom"]).filter(|_| has(&found, GIVEN_NAME) && !has(&found, FAMILY_NAME)) {
        found[name] = Some((FAMILY_NAME, false));
    }
    let principal = position(&["userprincipalname", "upn"]);
    // In other files than Entra ID's, `id` is usually a row number.
    if let Some(id) = principal.and(position(&["id"])) {
        found[id] = Some((Field::Sub, true));
    }

    let mut chosen: BTreeMap<Field, usize> = BTreeMap::new();
    let mut fields = vec![None; headers.len()];
    for fallbacks in [false, true] {
        for (index, found) in found.iter().enumerate() {
            let Some((field, _)) = found.as_ref().filter(|(_, is_fallback)| *is_fallback == fallbacks) else {
                continue;
            };
            let slot = if let Field::ListClaim(name) = field { Field::Claim(name.clone()) } else { field.clone() };
            let first = *chosen.entry(slot).or_insert(index);
            // Synonyms, such as PowerShell's `EmailAddress` and `mail`, are compared in each row.
            let is_synonym = !fallbacks && matches!(field, Field::Profile(_));
            if first == index || is_synonym || [Field::Groups, Field::Disabled, Field::Status, PHONE].contains(field)
            {
                fields[index] = Some(field.clone());
            } else if !fallbacks || header_key(headers[first]) == header_key(headers[index]) {
                return Err(duplicate_error(headers[first], headers[index]));
            }
        }
    }
    if let Some(index) = principal.filter(|index| fields[*index].is_some() && !chosen.contains_key(&EMAIL)) {
        fields[index] = Some(Field::UsernameAndEmail);
    }
    let column = |(index, (header, field)): (usize, (&str, Option<Field>))| {
        let words: Vec<&str> = header[..header.floor_char_boundary(MAX_HEADER_BYTES)].split_whitespace().collect();
        Column { header: if words.is_empty() { column_letter(index) } else { words.join(" ") }, field }
    };
    Ok(headers.iter().copied().zip(fields).enumerate().map(column).collect())
}

pub(super) fn duplicate_error(first: &str, second: &str) -> String {
    format!("the columns \"{first}\" and \"{second}\" are duplicates: remove one of them")
}

/// The letter that a spreadsheet shows above the column at `index`.
fn column_letter(index: usize) -> String {
    let last = char::from(b'A' + (index % 26) as u8);
    if index < 26 { last.to_string() } else { format!("{}{last}", column_letter(index / 26 - 1)) }
}

/// Reports what the administrator must know about the columns.
pub(super) fn report_columns(columns: &[Column], location: &str, collector: &mut ImportCollector) {
    let named = |field: Option<Field>| {
        let headers: Vec<&str> = columns.iter().filter(|c| c.field == field).map(|c| c.header.as_str()).collect();
        (!headers.is_empty()).then(|| headers.join(", "))
    };
    if let Some(names) = named(None) {
        let consequence = Message::new(
            "csv_columns_ignored",
            "these columns are not imported, so check that none of them marks users as disabled: {names}",
            &[&names],
        );
        collector.add_side_effect(location, SideEffect::IgnoredColumns, consequence);
    }
    if let Some(name) = named(Some(Field::UsernameAndEmail)) {
        let note = format!("there is no email column, so the column \"{name}\" is also used as the email address");
        collector.add_note(location, note);
    }
}

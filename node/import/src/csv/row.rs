//! Converts a row to a user. Errors name the column but never its value, which could be a misplaced password.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use symbolon_api::import::ImportedUser;
use symbolon_core::login::foreign_hash;
use zeroize::Zeroizing;

use super::columns::{Column, EMAIL, Field, PHONE, duplicate_error, normalize_name};
use super::table::{Row, trim};
use crate::active_directory::{self, AccountControl};
use crate::collect::fill_display_name;
use crate::sniff;

const TRUE_WORDS: &str = "true t yes y 1 x on wahr ja j vrai oui";
const FALSE_WORDS: &str = "false f no n 0 off falsch nein faux non";
const ENABLED_WORDS: &str = "active enabled activated confirmed aktiv aktiviert actif";
const DISABLED_WORDS: &str = "disabled inactive suspended archived blocked locked lockedout deactivated deleted expired \
                        deprovisioned staged unconfirmed deaktiviert inaktiv gesperrt archiviert desactive inactif \
                        suspendu archive bloque";
/// The statuses of enabled users who must set a password first, in Okta's API and reports and in Amazon Cognito.
const NEEDS_PASSWORD_STATUSES: &str =
    "provisioned pendinguseraction recovery passwordreset passwordexpired resetrequired forcechangepassword";
/// What databases and people write instead of leaving a cell empty.
const EMPTY_CELL_MARKERS: [&str; 5] = ["NULL", "\\N", "N/A", "n/a", "-"];
const FORMULA_ERRORS: [&str; 8] = ["#N/A", "#REF!", "#NAME?", "#VALUE!", "#ERROR!", "#NV", "#BEZUG!", "#WERT!"];
const LOST_FACTOR_REASON: &str = "a second factor cannot be imported from a CSV file";

/// A user, while the cells of their row are being read.
#[derive(Default)]
pub(super) struct ParsedRow {
    pub(super) user: ImportedUser,
    /// Whether the password column contained a hash.
    pub(super) has_hash_as_password: bool,
    /// The groups that are given as distinguished names. Their names depend on the other rows.
    pub(super) group_dns: Vec<String>,
    /// When the account expires, in seconds since 1970.
    pub(super) expiry_s: Option<i64>,
    claims: Map<String, Value>,
    has_hash_function: bool,
    is_password_temporary: bool,
}

/// Whether this is the example that Entra ID's template has below its header. Its password is public.
pub(super) fn is_template_example(row: &Row) -> bool {
    let label = row.cells().next().and_then(|cell| cell.split_once(':'));
    label.is_some_and(|(label, _)| is_one_of(&normalize_name(label), "example beispiel exemple"))
        || row.cells().any(|cell| cell == "myPassword1234")
}

/// Reads only the name and the groups of a row, which may be invalid. The user is disabled, because their status is
/// unknown.
pub(super) fn identify_user(row: &Row, columns: &[Column], location: &str) -> ImportedUser {
    let values = |field: Field| {
        let cells = row.cells().zip(columns).filter(move |(_, column)| column.field.as_ref() == Some(&field));
        cells.map(|(cell, _)| without_formula_escapes(cell_value(cell))).filter(|value| !value.is_empty())
    };
    let name = [Field::Username, Field::UsernameAndEmail, EMAIL].into_iter().flat_map(&values).next();

    ImportedUser {
        location: location.to_owned(),
        name: name.map(|name| name.as_str().to_owned()).unwrap_or_default(),
        groups: values(Field::Groups).flat_map(|value| parse_list(&value)).collect(),
        disabled: true,
        ..ImportedUser::default()
    }
}

/// A cell without padding. It is empty if it only has a marker such as `NULL`.
fn cell_value(cell: &str) -> &str {
    Some(trim(cell)).filter(|value| !EMPTY_CELL_MARKERS.contains(value)).unwrap_or_default()
}

pub(super) fn parse_user(
    row: &Row,
    columns: &[Column],
    location: &str,
    is_update: bool,
) -> Result<ParsedRow, String> {
    check_hash_is_whole(row)?;
    check_shape(row, columns, is_update)?;
    check_synonyms(row, columns)?;
    let mut parsed = ParsedRow::default();
    for (cell, Column { header, field }) in row.cells().zip(columns) {
        if let Some(field) = field {
            parsed.read_cell(field, header, cell)?;
        }
    }
    parsed.resolve_password()?;
    let user = &mut parsed.user;
    if user.name.is_empty() {
        let email = user.profile.get("email").and_then(Value::as_str);
        user.name = email.ok_or("this row has no username and no email address: add one, or delete the row")?.into();
    }
    fill_display_name(&mut user.profile);
    if !parsed.claims.is_empty() {
        user.profile.insert("claims".to_owned(), std::mem::take(&mut parsed.claims).into());
    }
    user.location = location.to_owned();
    Ok(parsed)
}

/// Rejects different values in two columns for the same claim. Only phone numbers may differ.
fn check_synonyms(row: &Row, columns: &[Column]) -> Result<(), String> {
    let mut seen = BTreeMap::new();
    for (value, Column { header, field }) in row.cells().map(cell_value).zip(columns) {
        if value.is_empty() || !matches!(field, Some(Field::Profile(_))) || *field == Some(PHONE) {
            continue;
        }
        let (first_header, first_value) = *seen.entry(field).or_insert((header, value));
        if first_value != value {
            return Err(duplicate_error(first_header, header));
        }
    }
    Ok(())
}

/// Rejects an unquoted hash such as `$argon2id$v=19$m=8,t=3,p=4$…`, whose parts would fill the next columns.
fn check_hash_is_whole(row: &Row) -> Result<(), String> {
    let is_parameter = |cell: &str| ["t=", "p=", "r=", "l="].iter().any(|name| cell.starts_with(name));
    if row.cells().zip(row.cells().skip(1)).any(|(cell, next)| is_parameter(next) && sniff::is_hash(cell)) {
        return Err("the password hash contains commas: put quotation marks around it".to_owned());
    }
    Ok(())
}

/// Rejects rows whose cells may be in the wrong columns, and totals or comments below the table.
fn check_shape(row: &Row, columns: &[Column], is_update: bool) -> Result<(), String> {
    let (count, expected) = (row.cells().count(), columns.len());
    if row.cells().skip(expected).any(|cell| !trim(cell).is_empty()) {
        return Err("this row has more cells than the header: put quotation marks around cells that contain the \
                    delimiter, or name the extra column"
            .to_owned());
    }
    let mut filled = row.cells().map(trim).filter(|cell| !cell.is_empty());
    let (first, is_alone) = (filled.next().unwrap_or_default(), filled.next().is_none());
    let is_remark = first.starts_with('#') || first.contains([':', ' ']) && expected > 1;
    if is_alone && is_remark && !FORMULA_ERRORS.contains(&first)
        || is_one_of(&normalize_name(first), "total summe gesamt")
    {
        return Err("this row looks like a comment or a total, not a user: delete the row".to_owned());
    }
    let is_status =
        |column: &Column| column.field.as_ref().is_some_and(|it| it.is_status() && *it != Field::NewStatus);
    // In an update, a missing or truncated cell would remove groups or replace a stored value.
    if count < expected && (is_update || count == 1 || columns[count..].iter().any(is_status)) {
        return Err(format!("this row has only {count} of {expected} cells: add the missing ones"));
    }
    Ok(())
}

impl ParsedRow {
    pub(super) fn from_user(user: ImportedUser) -> ParsedRow {
        ParsedRow { user, ..ParsedRow::default() }
    }

    fn read_cell(&mut self, field: &Field, column: &str, cell: &str) -> Result<(), String> {
        let value = cell_value(cell);
        if value.is_empty() && !matches!(field, Field::Status | Field::AccountControl) {
            return Ok(());
        }
        check_value(field, column, value)?;
        let unescaped = without_formula_escapes(value);
        let value = if matches!(field, Field::Password | Field::PasswordHash) { value } else { unescaped.as_str() };
        let user = &mut self.user;
        let flag = || parse_bool(value).ok_or_else(|| format!("the column \"{column}\" must be yes or no"));
        let status =
            || format!("the status in the column \"{column}\" is missing or unknown: use active or disabled");
        match field {
            Field::Username => user.name = value.to_owned(),
            Field::UsernameAndEmail => {
                user.name = value.to_owned();
                self.read_cell(&EMAIL, column, cell)?;
            }
            Field::Profile(claim) => {
                let value = if *field == PHONE { without_text_marker(value) } else { value };
                user.profile.entry(*claim).or_insert_with(|| value.into());
            }
            Field::EmailVerified => drop(user.profile.insert("email_verified".to_owned(), flag()?.into())),
            Field::Groups => {
                // The items of a JSON array are literal names, so that an exported group keeps its name.
                let (dns, names): (Vec<_>, Vec<_>) =
                    parse_list(value).into_iter().partition(|item| !value.starts_with('[') && resembles_dn(item));
                self.group_dns.extend(dns);
                user.groups.extend(names);
            }
            Field::AccountControl | Field::AccountExpires => match value.parse() {
                Ok(flags) if *field == Field::AccountControl => self.read_account_control(AccountControl(flags)),
                Ok(ticks) => self.expiry_s = active_directory::expiry_s(ticks),
                Err(_) => self.read_cell(&Field::Status, column, cell)?,
            },
            Field::Disabled => user.disabled |= is_one_of(&normalize_name(value), DISABLED_WORDS) || flag()?,
            Field::Status | Field::NewStatus if is_one_of(&status_word(value), NEEDS_PASSWORD_STATUSES) => {
                self.is_password_temporary = true;
            }
            Field::Status | Field::NewStatus => user.disabled |= !is_enabled(value).ok_or_else(status)?,
            Field::Administrator => user.administrator = flag()?,
            Field::SecondFactor if is_enabled(value).map_or_else(flag, Ok)? => {
                user.needs_link = Some(LOST_FACTOR_REASON.to_owned());
            }
            Field::SecondFactor => {}
            Field::Password | Field::PasswordHash if sniff::is_masked(value) => {}
            Field::Password => user.password = Some(Zeroizing::new(cell.to_owned())),
            Field::PasswordHash => user.password_hash = Some(Zeroizing::new(value.to_owned())),
            Field::HashFunction => self.has_hash_function = true,
            Field::TemporaryPassword => self.is_password_temporary |= flag()?,
            Field::Sub => user.sub = Some(without_text_marker(value).to_owned()),
            Field::Claim(name) => drop(self.claims.insert(name.clone(), value.into())),
            Field::ListClaim(name) => drop(self.claims.insert(name.clone(), parse_list(value).into())),
        }
        Ok(())
    }

    fn read_account_control(&mut self, flags: AccountControl) {
        self.user.disabled |= flags.is_disabled() || flags.is_machine();
        if flags.requires_smartcard() {
            self.user.needs_link = Some(LOST_FACTOR_REASON.to_owned());
        }
    }

    /// Moves a hash out of the password column. Otherwise, the hash itself would be a valid password.
    fn resolve_password(&mut self) -> Result<(), String> {
        let user = &mut self.user;
        // Without a password but enabled, a locked-out user could request a reset link.
        let is_locked = if self.has_hash_function { foreign_hash::is_locked } else { sniff::is_locked_password };
        user.disabled |= user.password.take_if(|value| is_locked(trim(value))).is_some();
        user.disabled |= user.password_hash.take_if(|hash| foreign_hash::is_locked(hash)).is_some();

        if user.password.is_some() && user.password_hash.is_some() {
            return Err("this row has both a password and a password hash: remove one of them".to_owned());
        }
        let is_hash = |value: &str| sniff::is_hash(value) || sniff::is_unmarked_hash(value);
        if let Some(hash) = user.password.take_if(|value| self.has_hash_function || is_hash(trim(value))) {
            user.password_hash = Some(Zeroizing::new(trim(&hash).to_owned()));
            self.has_hash_as_password = true;
        }
        if self.is_password_temporary && (user.password.is_some() || user.password_hash.is_some()) {
            user.needs_link.get_or_insert_with(|| "the file marks the password as temporary".to_owned());
        }
        Ok(())
    }
}

/// Rejects values that a spreadsheet or a stray quotation mark has damaged.
fn check_value(field: &Field, column: &str, value: &str) -> Result<(), String> {
    if value.contains(['\n', '\r']) && !matches!(field, Field::Groups | Field::ListClaim(_)) {
        return Err(format!(
            "the column \"{column}\" contains a line break: remove it, or check the quotation marks"
        ));
    }
    if FORMULA_ERRORS.contains(&value) {
        return Err(format!("the column \"{column}\" contains a formula error: correct the cell in the spreadsheet"));
    }
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| b"0123456789.,".contains(&byte));
    if value.split_once("E+").is_some_and(|(digits, exponent)| is_number(digits) && is_number(exponent)) {
        return Err(format!(
            "the column \"{column}\" contains a rounded number: format it as text, and enter it again"
        ));
    }
    Ok(())
}

fn is_one_of(word: &str, words: &str) -> bool {
    words.split_ascii_whitespace().any(|other| other == word)
}

fn parse_bool(value: &str) -> Option<bool> {
    let word = value.to_lowercase();
    let word = word.strip_suffix(".0").unwrap_or(&word);
    [(TRUE_WORDS, true), (FALSE_WORDS, false)]
        .into_iter()
        .find(|(words, _)| is_one_of(word, words))
        .map(|(_, flag)| flag)
}

/// Unlike [`normalize_name`], this keeps punctuation: "active?" is not a status.
fn status_word(value: &str) -> String {
    value.to_lowercase().replace('é', "e").replace([' ', '_'], "")
}

fn is_enabled(value: &str) -> Option<bool> {
    let word = status_word(value);
    let named =
        [(ENABLED_WORDS, true), (DISABLED_WORDS, false)].into_iter().find(|(words, _)| is_one_of(&word, words));
    named.map(|(_, is_enabled)| is_enabled).or_else(|| parse_bool(value))
}

/// The items of a cell. A JSON array allows items that contain a separator.
fn parse_list(value: &str) -> Vec<String> {
    let items: Vec<String> = serde_json::from_str(value).unwrap_or_else(|_| split_list(value));
    items.iter().map(|item| trim(item)).filter(|item| !item.is_empty()).map(str::to_owned).collect()
}

/// Splits a list at its separators, except for the commas and the escaped characters in distinguished names.
fn split_list(value: &str) -> Vec<String> {
    let has_escapes = resembles_dn(value);
    let mut is_escaped = false;
    let parts = value.split(|char: char| {
        let is_separator = !is_escaped && matches!(char, ';' | '|' | '\n' | '\r');
        is_escaped = has_escapes && !is_escaped && char == '\\';
        is_separator
    });

    let items = parts.flat_map(|part| if resembles_dn(part) { vec![part] } else { part.split(',').collect() });
    items.map(str::to_owned).collect()
}

/// Whether a comma is followed by a directory's container, as in `CN=Sales,OU=Groups`.
fn resembles_dn(text: &str) -> bool {
    let mut parents = text.split(',').skip(1).filter_map(|part| part.split_once('='));
    parents.any(|(attribute, _)| is_one_of(&attribute.trim().to_ascii_lowercase(), "cn ou o dc"))
}

/// Removes the apostrophes that an export puts before a formula sign wherever a spreadsheet may start a cell.
fn without_formula_escapes(value: &str) -> Zeroizing<String> {
    let (mut text, mut may_start_cell) = (Zeroizing::new(String::with_capacity(value.len())), true);
    for (at, char) in value.char_indices() {
        if !(may_start_cell
            && char == '\''
            && value[at + 1..].starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']))
        {
            text.push(char);
        }
        may_start_cell = matches!(char, ',' | ';') || may_start_cell && matches!(char, ' ' | '"');
    }
    text
}

/// Removes `'…` and `="…"`, which stop a spreadsheet from reading digits as a number.
fn without_text_marker(value: &str) -> &str {
    let formula = value.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    formula.or(value.strip_prefix('\'')).unwrap_or(value)
}

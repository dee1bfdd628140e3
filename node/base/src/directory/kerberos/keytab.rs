//! Lists the principals in a keytab file, to detect a wrong keytab before a user presents a ticket.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use zeroize::Zeroizing;

/// The largest keytab, in bytes.
const MAX_BYTES: usize = 1 << 20;
/// The maximum number of principals that an error lists.
const MAX_PRINCIPALS_IN_ERROR: usize = 8;
/// The format that MIT Kerberos, Heimdal, Samba and `ktpass` write.
const VERSION: &[u8] = b"\x05\x02";

/// The principals of a keytab, each with its latest key version number.
#[derive(Debug)]
pub struct Keytab(BTreeMap<String, u32>);

impl Keytab {
    /// Reads a file.
    ///
    /// # Errors
    /// The file cannot be read, or is not a keytab.
    pub fn read(path: &Path) -> Result<Keytab, String> {
        let metadata = std::fs::metadata(path).map_err(|problem| problem.to_string())?;
        let size = usize::try_from(metadata.len()).ok().filter(|size| metadata.is_file() && *size <= MAX_BYTES);
        let mut bytes = Zeroizing::new(vec![0; size.ok_or("must be a regular file of at most 1 MiB")?]);
        let read = std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut bytes));
        read.map_err(|problem| problem.to_string())?;
        Keytab::parse(&bytes).ok_or_else(|| "is not a valid keytab: `klist -k` must list its keys".to_owned())
    }

    /// Parses the contents of a file. `None` if they are malformed.
    pub fn parse(bytes: &[u8]) -> Option<Keytab> {
        let (mut rest, mut principals) = (bytes.strip_prefix(VERSION)?, BTreeMap::new());
        while !rest.is_empty() {
            // A negative size marks a deleted entry, and zero marks the end.
            let size = i32::from_be_bytes(take_bytes(&mut rest)?);
            let entry = rest.split_off(..usize::try_from(size.unsigned_abs()).ok()?)?;
            match size {
                0 => break,
                ..0 => {}
                1.. => {
                    let (principal, version) = parse_entry(entry)?;
                    let latest = principals.entry(principal).or_insert(version);
                    *latest = version.max(*latest);
                }
            }
        }
        Some(Keytab(principals))
    }

    /// Describes the keys of the HTTP service on this host.
    ///
    /// # Errors
    /// The keytab has no such key.
    pub fn describe_service(&self, host: &str) -> Result<String, String> {
        let is_service = |principal: &str| {
            let own = principal.strip_prefix("HTTP/").and_then(|rest| rest.split_once('@'));
            own.is_some_and(|(own, _)| own.eq_ignore_ascii_case(host))
        };
        if let Some((principal, version)) = self.0.iter().find(|(principal, _)| is_service(principal)) {
            return Ok(format!(
                "has key version {version} of {principal:?}, which must be the KDC's current version"
            ));
        }
        let found: Vec<&String> = self.0.keys().take(MAX_PRINCIPALS_IN_ERROR).collect();
        Err(format!("has no key for HTTP/{host}, the issuer's host, but only for {found:?}: export that principal"))
    }
}

/// The principal and the key version number of an entry.
fn parse_entry(mut entry: &[u8]) -> Option<(String, u32)> {
    let count = u16::from_be_bytes(take_bytes(&mut entry)?);
    let realm = String::from_utf8_lossy(take_length_prefixed(&mut entry)?);
    let parts: Vec<_> =
        (0..count).map(|_| take_length_prefixed(&mut entry).map(String::from_utf8_lossy)).collect::<Option<_>>()?;
    // The name type and the timestamp precede the version, and the encryption type follows it.
    let [.., short_version, _, _] = take_bytes::<11>(&mut entry)?;
    take_length_prefixed(&mut entry)?;
    // The optional 32-bit version follows the key. Unless it is zero, it replaces the 8-bit one.
    let version = take_bytes(&mut entry).map(u32::from_be_bytes).filter(|version| *version != 0);
    Some((format!("{}@{realm}", parts.join("/")), version.unwrap_or(short_version.into())))
}

fn take_bytes<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    bytes.split_off(..N)?.try_into().ok()
}

/// Reads a byte string with a 16-bit length prefix.
fn take_length_prefixed<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = u16::from_be_bytes(take_bytes(bytes)?);
    bytes.split_off(..usize::from(length))
}

//! The backup file format: a tar archive with the manifest, the files, their hashes, and a signature over the hashes.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use symbolon_core::crypto::{Crypto, PublicPoint};
use symbolon_core::replica::IdentityKeys;

use super::{BackupCipher, BackupError, FORMAT, FileOwner, Manifest};

const MANIFEST: &str = "backup.json";
/// The hashes of all members, in the format of `sha256sum`.
const CHECKSUMS_FILE: &str = "SHA256SUMS";
const SIGNATURE: &str = "SHA256SUMS.signature";
/// The prefix of the text that is signed. No other signature of a node is valid for a backup, because nothing else that a node signs begins like
/// this.
const SIGNATURE_CONTEXT: &[u8] = b"symbolon backup v1\n";
/// The largest archive member that is read into memory, in bytes.
const MAX_TEXT_BYTES: u64 = 16 << 20;
/// The longest name of a member, in bytes.
const MAX_NAME_BYTES: u64 = 4096;
/// The most tar headers in an archive.
const MAX_HEADERS: usize = 4096;

/// Writes a backup.
pub struct ArchiveWriter<'a, W: Write> {
    tar: tar::Builder<W>,
    cipher: Option<&'a BackupCipher>,
    checksums: String,
}

impl<'a, W: Write> ArchiveWriter<'a, W> {
    /// Starts the archive with its manifest, which is never encrypted. With a cipher, all files added later are
    /// encrypted.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn begin(out: W, manifest: &Manifest, cipher: Option<&'a BackupCipher>) -> io::Result<ArchiveWriter<'a, W>> {
        let mut writer = ArchiveWriter { tar: tar::Builder::new(out), cipher, checksums: String::new() };
        let text = serde_json::to_vec_pretty(manifest)?;
        writer.append(MANIFEST, &mut tar_header(manifest.made_ms / 1000), text.len() as u64, &text[..])?;
        Ok(writer)
    }

    /// Adds a file.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn add_file(&mut self, name: &str, path: &Path) -> io::Result<()> {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        let mut header = tar_header(u64::try_from(metadata.mtime()).unwrap_or_default());
        header.set_mode(metadata.permissions().mode() & 0o777);
        let FileOwner { user, group } = FileOwner::from_metadata(&metadata);
        // A user or group name that is too long for the header is left out.
        header.set_username(&user).and_then(|()| header.set_groupname(&group)).unwrap_or_default();
        // A file that grows while it is read is cut off at the length in its header.
        let (length, file) = (metadata.len(), file.take(metadata.len()));
        match self.cipher {
            Some(cipher) => self.append(
                name,
                &mut header,
                BackupCipher::ciphertext_len(length),
                cipher.encrypting_reader(name, file),
            ),
            None => self.append(name, &mut header, length, file),
        }
    }

    /// Ends the archive with the hashes of its members, and this node's signature over them.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn finish(mut self, keys: &IdentityKeys, created_s: u64) -> io::Result<W> {
        let sums = std::mem::take(&mut self.checksums);
        let signature = STANDARD.encode(keys.signer().sign(&[SIGNATURE_CONTEXT, sums.as_bytes()].concat())) + "\n";
        self.append(CHECKSUMS_FILE, &mut tar_header(created_s), sums.len() as u64, sums.as_bytes())?;
        self.append(SIGNATURE, &mut tar_header(created_s), signature.len() as u64, signature.as_bytes())?;
        self.tar.into_inner()
    }

    fn append(&mut self, name: &str, header: &mut tar::Header, length: u64, content: impl Read) -> io::Result<()> {
        header.set_size(length);
        let mut content = HashingReader { content, hash: Sha256::new(), length: 0 };
        self.tar.append_data(header, name, &mut content)?;
        // The header with the original size is already written, so shorter content would corrupt the archive.
        if content.length != length {
            return Err(io::Error::other("the file was truncated while it was being read: try again"));
        }
        self.checksums += &checksum_line(&content.hash.finalize(), name);
        Ok(())
    }
}

fn tar_header(seconds: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o600);
    header.set_mtime(seconds);
    header
}

fn checksum_line(hash: &[u8], name: &str) -> String {
    let hash = data_encoding::HEXLOWER.encode(hash);
    format!("{hash}  {name}\n")
}

/// A reader that hashes the bytes that pass through it.
struct HashingReader<R> {
    content: R,
    hash: Sha256,
    length: u64,
}

impl<R: Read> Read for HashingReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.content.read(out)?;
        self.hash.update(&out[..count]);
        self.length += count as u64;
        Ok(count)
    }
}

/// A file in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveEntry {
    pub name: String,
    /// Its permission bits.
    pub mode: u32,
    /// The file's owner when it was backed up.
    pub owner: FileOwner,
}

/// A backup that matches its own hashes. [`Backup::is_signed_by`] checks which node signed it.
pub struct Backup {
    path: PathBuf,
    /// The archive, or its copy if it came from a stream. `path` is only a name for messages.
    file: File,
    /// The backup's metadata.
    pub manifest: Manifest,
    /// The files in the backup, in the order of the archive.
    pub members: Vec<ArchiveEntry>,
    checksums: String,
    signature: Vec<u8>,
}

impl Manifest {
    /// Reads the manifest at the start of a backup, without verifying the backup.
    pub fn peek(path: &Path) -> Option<Manifest> {
        let mut archive = tar::Archive::new(File::open(path).ok()?.take(MAX_TEXT_BYTES));
        let first = archive.entries().ok()?.next()?.ok()?;
        serde_json::from_reader(io::BufReader::new(first)).ok()
    }
}

/// The fields that manifests have in every format.
#[derive(Deserialize)]
struct ManifestHeader {
    format: u32,
    build: String,
}

impl Backup {
    /// Reads a backup as a whole, and checks its hashes.
    ///
    /// # Errors
    /// The file is not a backup, has a newer format, or is damaged.
    pub fn read(path: &Path) -> Result<Backup, BackupError> {
        let file = File::open(path).map_err(|source| BackupError::Io { path: path.to_owned(), source })?;
        Backup::read_from(path, file)
    }

    /// Reads a backup from a stream, which messages call `name`. A backup is read several times, so the stream is copied
    /// to `spool`, an empty temporary file.
    ///
    /// # Errors
    /// The errors of [`Backup::read`]. A stream that does not begin like a backup is refused without reading the rest.
    pub fn read_stream(name: &Path, mut stream: impl Read, mut spool: File) -> Result<Backup, BackupError> {
        let io = |source| BackupError::Io { path: name.to_owned(), source };
        let mut start = Vec::new();
        stream.by_ref().take(MANIFEST.len() as u64).read_to_end(&mut start).map_err(io)?;
        // A tar header begins with the member's name.
        if start != MANIFEST.as_bytes() {
            return Err(BackupError::Strange(name.to_owned()));
        }
        io::copy(&mut start.as_slice().chain(stream), &mut spool).map_err(io)?;
        Backup::read_from(name, spool)
    }

    fn read_from(path: &Path, file: File) -> Result<Backup, BackupError> {
        let io = |source| BackupError::Io { path: path.to_owned(), source };
        let damaged = |what: &str| BackupError::Damaged { path: path.to_owned(), what: what.to_owned() };
        let not_a_backup = || BackupError::Strange(path.to_owned());
        let mut archive = open(path, &file)?;
        let (mut sums, mut members, mut manifest) = (String::new(), Vec::new(), None);
        for entry in archive.entries().map_err(io)? {
            // A file that does not start with a manifest is not a backup. An error after the manifest means that the
            // backup is damaged.
            let fault = |_| {
                if manifest.is_some() { damaged("the archive is truncated or malformed") } else { not_a_backup() }
            };
            let mut entry = entry.map_err(fault)?;
            let member = to_archive_entry(&entry).map_err(fault)?;
            let mut content = HashingReader { content: &mut entry, hash: Sha256::new(), length: 0 };
            if manifest.is_none() {
                let text = read_bounded(&mut content).map_err(fault)?;
                let text = (member.name == MANIFEST).then_some(text);
                manifest = Some(self::parse_manifest(path, &text.ok_or_else(not_a_backup)?)?);
            } else if member.name == CHECKSUMS_FILE {
                if read_bounded(&mut content).map_err(fault)? != sums.as_bytes() {
                    return Err(damaged("a file does not match its checksum"));
                }
                members.push(member);
                continue;
            } else if members.last().is_some_and(|last: &ArchiveEntry| last.name == CHECKSUMS_FILE) {
                let signature = STANDARD.decode(read_bounded(&mut content).map_err(fault)?.trim_ascii());
                members.pop();
                let manifest = manifest.ok_or_else(not_a_backup)?;
                let signature = signature.map_err(|_| damaged("the signature is malformed"))?;
                return Ok(Backup { path: path.to_owned(), file, manifest, members, checksums: sums, signature });
            } else {
                io::copy(&mut content, &mut io::sink()).map_err(fault)?;
                members.push(member.clone());
            }
            sums += &checksum_line(&content.hash.finalize(), &member.name);
        }
        Err(if manifest.is_some() { damaged("the archive is truncated") } else { not_a_backup() })
    }

    /// Whether the node with this key signed the backup.
    pub fn is_signed_by(&self, node: &PublicPoint, crypto: &Crypto) -> bool {
        let signature = self.signature.as_slice().try_into();
        let key = crypto.ecdsa.verifying_key(node);
        let signed = [SIGNATURE_CONTEXT, self.checksums.as_bytes()].concat();
        signature.is_ok_and(|signature| key.is_some_and(|key| key.verify(&signed, signature)))
    }

    /// Writes a member's content to `out`, decrypting it if a cipher is given. Returns false if there is no such
    /// member.
    ///
    /// # Errors
    /// The member was encrypted with another secret, or a file cannot be read or written.
    pub fn extract(
        &self,
        name: &str,
        cipher: Option<&BackupCipher>,
        out: &mut dyn Write,
    ) -> Result<bool, BackupError> {
        let io = |source: io::Error| match source.kind() {
            io::ErrorKind::InvalidData if cipher.is_some() => BackupError::WrongKey(self.path.clone()),
            _ => BackupError::Io { path: self.path.clone(), source },
        };
        let mut archive = open(&self.path, &self.file)?;
        for entry in archive.entries_with_seek().map_err(io)? {
            let entry = entry.map_err(io)?;
            if entry.path().map_err(io)? != Path::new(name) {
                continue;
            }
            let mut content = HashingReader { content: entry, hash: Sha256::new(), length: 0 };
            match cipher {
                Some(cipher) => cipher.open(name, &mut content, out).map_err(io)?,
                None => drop(io::copy(&mut content, out).map_err(io)?),
            }
            // The file may have been replaced since its signature was verified.
            let signed = checksum_line(&content.hash.finalize(), name);
            if !self.checksums.split_inclusive('\n').any(|line| line == signed) {
                return Err(BackupError::Damaged {
                    path: self.path.clone(),
                    what: "the file changed while it was being read".into(),
                });
            }
            return Ok(true);
        }
        Ok(false)
    }

    /// The content of a member in memory; `None` if there is no member of this name.
    ///
    /// # Errors
    /// The errors of [`Backup::extract`].
    pub fn read_member(
        &self,
        name: &str,
        cipher: Option<&BackupCipher>,
    ) -> Result<Option<zeroize::Zeroizing<Vec<u8>>>, BackupError> {
        let mut bytes = zeroize::Zeroizing::new(Vec::new());
        Ok(self.extract(name, cipher, &mut *bytes)?.then_some(bytes))
    }
}

/// Opens an archive, after checking that it contains only regular files with short names. The `tar` crate reads an
/// extension header into memory whatever its size.
fn open(path: &Path, file: &File) -> Result<tar::Archive<File>, BackupError> {
    let io = |source| BackupError::Io { path: path.to_owned(), source };
    let mut file = file.try_clone().map_err(io)?;
    // A cloned handle shares its position with the original, which has been written or read before.
    file.rewind().map_err(io)?;
    let mut archive = tar::Archive::new(&file);
    // A header that cannot be read is left to the caller, who stops at the same place.
    for (index, entry) in archive.entries_with_seek().map_err(io)?.raw(true).map_while(Result::ok).enumerate() {
        let kind = entry.header().entry_type();
        let is_expected = kind.is_file() || (kind.is_gnu_longname() && entry.size() <= MAX_NAME_BYTES);
        if !is_expected && index == 0 {
            return Err(BackupError::Strange(path.to_owned()));
        }
        if !is_expected || index >= MAX_HEADERS {
            let what = "it has too many tar headers, or an oversized or unsupported one".into();
            return Err(BackupError::Damaged { path: path.to_owned(), what });
        }
    }
    file.rewind().map_err(io)?;
    Ok(tar::Archive::new(file))
}

fn to_archive_entry(entry: &tar::Entry<'_, impl Read>) -> io::Result<ArchiveEntry> {
    let header = entry.header();
    let name = entry.path()?.to_str().ok_or(io::ErrorKind::InvalidData)?.to_owned();
    let text = |field: Option<&[u8]>| String::from_utf8_lossy(field.unwrap_or_default()).into_owned();
    let owner = FileOwner { user: text(header.username_bytes()), group: text(header.groupname_bytes()) };
    Ok(ArchiveEntry { name, mode: header.mode()? & 0o777, owner })
}

fn read_bounded(content: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    content.take(MAX_TEXT_BYTES).read_to_end(&mut text)?;
    Ok(text)
}

fn parse_manifest(path: &Path, text: &[u8]) -> Result<Manifest, BackupError> {
    let not_a_backup = |_| BackupError::Strange(path.to_owned());
    // Read the version first, because a newer manifest may not parse as this build's type.
    let head: ManifestHeader = serde_json::from_slice(text).map_err(not_a_backup)?;
    match head.format {
        ..=FORMAT => serde_json::from_slice(text).map_err(not_a_backup),
        _ => Err(BackupError::Newer { path: path.to_owned(), build: head.build }),
    }
}

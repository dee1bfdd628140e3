//! Encrypts a stream in chunks. Each chunk is bound to its position, so truncation, substitution and reordering are
//! detected.

use std::io::{self, Read, Write};

use symbolon_core::crypto::{Crypto, Secret32, hkdf32};

/// The plaintext size of a chunk, in bytes. The last chunk is shorter, and may be empty.
const CHUNK: usize = 1 << 20;
/// The bytes that sealing adds to each chunk: its authentication tag.
const TAG: usize = 16;

/// Encrypts and decrypts the files in one backup.
pub struct Seal {
    crypto: Crypto,
    secret: Secret32,
}

impl Seal {
    /// Seals with this secret, which no other backup may use.
    pub fn new(crypto: Crypto, secret: Secret32) -> Seal {
        Seal { crypto, secret }
    }

    /// The length of `plain` bytes after they were sealed.
    pub fn length(plain: u64) -> u64 {
        plain + (plain / CHUNK as u64 + 1) * TAG as u64
    }

    /// A stream that reads `plain` and encrypts it as the member of this name.
    pub fn seal<R: Read>(&self, name: &str, plain: R) -> Sealing<R> {
        let state = Chunks { crypto: self.crypto.clone(), key: self.key(name), number: 0 };
        Sealing { plain, state, sealed: Vec::new(), given: 0, is_over: false }
    }

    /// Decrypts the archive member of this name. The error is of the kind `InvalidData` if the member was sealed under
    /// another secret, or is incomplete.
    ///
    /// # Errors
    /// An error of either stream, or the one above.
    pub fn open(&self, name: &str, mut sealed: impl Read, out: &mut dyn Write) -> io::Result<()> {
        let mut state = Chunks { crypto: self.crypto.clone(), key: self.key(name), number: 0 };
        loop {
            let chunk = up_to(&mut sealed, CHUNK + TAG)?;
            let is_last = chunk.len() < CHUNK + TAG;
            let nonce = state.nonce(is_last);
            let plain = state.crypto.aead.open(&state.key, &nonce, &[], &chunk);
            out.write_all(&plain.ok_or(io::ErrorKind::InvalidData)?)?;
            if is_last {
                return Ok(());
            }
        }
    }

    fn key(&self, name: &str) -> Secret32 {
        hkdf32(&self.secret[..], b"", format!("symbolon backup v1 {name}").as_bytes())
    }
}

/// The state of the encryption of one member: its key, and the number of the next chunk.
struct Chunks {
    crypto: Crypto,
    key: Secret32,
    number: u64,
}

impl Chunks {
    /// The nonce of the next chunk. Members may have the same nonces, since each member has a key of its own.
    fn nonce(&mut self, is_last: bool) -> [u8; 12] {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&self.number.to_be_bytes());
        nonce[11] = u8::from(is_last);
        self.number += 1;
        nonce
    }
}

/// A stream that is sealed while it is read.
pub struct Sealing<R> {
    plain: R,
    state: Chunks,
    sealed: Vec<u8>,
    given: usize,
    is_over: bool,
}

impl<R: Read> Read for Sealing<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.given == self.sealed.len() && !self.is_over {
            let chunk = zeroize::Zeroizing::new(up_to(&mut self.plain, CHUNK)?);
            self.is_over = chunk.len() < CHUNK;
            let nonce = self.state.nonce(self.is_over);
            self.sealed = self.state.crypto.aead.seal(&self.state.key, &nonce, &[], &chunk);
            self.given = 0;
        }
        let count = (&self.sealed[self.given..]).read(out)?;
        self.given += count;
        Ok(count)
    }
}

/// Reads `most` bytes, or fewer at the end of the stream.
fn up_to(from: &mut impl Read, most: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(most as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

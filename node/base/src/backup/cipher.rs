//! Encrypts a stream in chunks. Each chunk is bound to its position, so truncation, substitution and reordering are
//! detected.

use std::io::{self, Read, Write};

use symbolon_core::crypto::{Crypto, Secret32, hkdf32};

/// The plaintext size of a chunk, in bytes. The last chunk is shorter, and may be empty.
const CHUNK_BYTES: usize = 1 << 20;
/// The size of the authentication tag that encryption adds to each chunk.
const TAG_BYTES: usize = 16;

/// Encrypts and decrypts the files in one backup.
pub struct BackupCipher {
    crypto: Crypto,
    secret: Secret32,
}

impl BackupCipher {
    /// Creates a cipher with this secret. Nonces are counters, so no other backup may use the same secret.
    pub fn new(crypto: Crypto, secret: Secret32) -> BackupCipher {
        BackupCipher { crypto, secret }
    }

    /// The ciphertext length for `plain` bytes of plaintext.
    pub fn ciphertext_len(plain: u64) -> u64 {
        plain + (plain / CHUNK_BYTES as u64 + 1) * TAG_BYTES as u64
    }

    /// A stream that reads `plain` and encrypts it as the member of this name.
    pub fn encrypting_reader<R: Read>(&self, name: &str, plain: R) -> EncryptingReader<R> {
        let state = ChunkState { crypto: self.crypto.clone(), key: self.derive_member_key(name), next_chunk: 0 };
        EncryptingReader { plain, state, ciphertext: Vec::new(), position: 0, is_last_chunk: false }
    }

    /// Decrypts the archive member of this name. The error kind is `InvalidData` if the member was encrypted with
    /// another secret, or is incomplete.
    ///
    /// # Errors
    /// An error of either stream, or the one above.
    pub fn open(&self, name: &str, mut ciphertext: impl Read, out: &mut dyn Write) -> io::Result<()> {
        let mut state = ChunkState { crypto: self.crypto.clone(), key: self.derive_member_key(name), next_chunk: 0 };
        loop {
            let chunk = read_up_to(&mut ciphertext, CHUNK_BYTES + TAG_BYTES)?;
            let is_last = chunk.len() < CHUNK_BYTES + TAG_BYTES;
            let nonce = state.next_nonce(is_last);
            let plain = state.crypto.aead.open(&state.key, &nonce, &[], &chunk);
            out.write_all(&plain.ok_or(io::ErrorKind::InvalidData)?)?;
            if is_last {
                return Ok(());
            }
        }
    }

    fn derive_member_key(&self, name: &str) -> Secret32 {
        hkdf32(&self.secret[..], b"", format!("symbolon backup v1 {name}").as_bytes())
    }
}

/// The state of the encryption of one member: its key, and the number of the next chunk.
struct ChunkState {
    crypto: Crypto,
    key: Secret32,
    next_chunk: u64,
}

impl ChunkState {
    /// The nonce of the next chunk. Members may have the same nonces, since each member has a key of its own.
    fn next_nonce(&mut self, is_last: bool) -> [u8; 12] {
        let mut nonce = [0; 12];
        nonce[..8].copy_from_slice(&self.next_chunk.to_be_bytes());
        // Marking the last chunk in its nonce authenticates the end of the stream.
        nonce[11] = u8::from(is_last);
        self.next_chunk += 1;
        nonce
    }
}

/// A reader that encrypts the stream that it wraps.
pub struct EncryptingReader<R> {
    plain: R,
    state: ChunkState,
    ciphertext: Vec<u8>,
    position: usize,
    is_last_chunk: bool,
}

impl<R: Read> Read for EncryptingReader<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.position == self.ciphertext.len() && !self.is_last_chunk {
            let chunk = zeroize::Zeroizing::new(read_up_to(&mut self.plain, CHUNK_BYTES)?);
            self.is_last_chunk = chunk.len() < CHUNK_BYTES;
            let nonce = self.state.next_nonce(self.is_last_chunk);
            self.ciphertext = self.state.crypto.aead.seal(&self.state.key, &nonce, &[], &chunk);
            self.position = 0;
        }
        let count = (&self.ciphertext[self.position..]).read(out)?;
        self.position += count;
        Ok(count)
    }
}

/// Reads `limit` bytes, or fewer at the end of the stream.
fn read_up_to(from: &mut impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(limit as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

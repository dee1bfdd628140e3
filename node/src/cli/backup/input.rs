//! Opens an existing backup, from a file or from standard input, and obtains its passphrase.

use std::fs::File;
use std::io::{IsTerminal, stderr, stdin};
use std::path::{Path, PathBuf};

use super::backup_failure;
use crate::cli::identity::existing_passphrase;
use crate::cli::{Failure, env_var};
use symbolon_server::crypto::provider as crypto;
use symbolon_server::storage::backup::{Backup, BackupCipher, BackupError, IDENTITY};

/// Whether this argument stands for a standard stream.
pub(super) fn is_dash(path: &Path) -> bool {
    path == Path::new("-")
}

/// Whether the backup comes from standard input.
fn is_stdin(file: &Path) -> bool {
    is_dash(file) || file == Path::new("/dev/stdin")
}

/// The name of a backup in messages.
pub(in crate::cli) fn display_name(file: &Path) -> &Path {
    if is_stdin(file) { Path::new("the backup on standard input") } else { file }
}

/// Reads a backup and checks its hashes. Also returns the key that decrypts its files, if they are encrypted. `near` is
/// a path on a file system with room for a temporary copy.
pub(in crate::cli) fn open(
    file: &Path,
    key_file: Option<&Path>,
    near: Option<&Path>,
) -> Result<(Backup, Option<BackupCipher>), Failure> {
    let prompt = format!("Passphrase for {}", display_name(file).display());
    let is_streamed = is_stdin(file);
    if is_streamed && stdin().is_terminal() {
        let problem = "standard input is a terminal: redirect the backup from a file or a pipe, and do not pass -t to \
                       `kubectl exec` or `docker run`";
        return Err(Failure::Usage(problem.into()));
    }
    // The passphrase precedes the backup.
    let first_line = key_file.filter(|path| is_dash(path)).map(|_| existing_passphrase(None, &prompt)).transpose()?;
    let backup = if is_streamed { read_stdin(near)? } else { Backup::read(file).map_err(backup_failure)? };
    check_encrypted(&backup)?;
    let Some(derivation) = &backup.manifest.sealed else { return Ok((backup, None)) };
    let key = match first_line {
        Some(key) => key,
        None if is_streamed && key_file.is_none() && !stdin().is_terminal() => {
            let problem = "the backup is encrypted, and there is no terminal to prompt for its passphrase: pass \
                           --key-file FILE, or pass --key-file - and send the passphrase as a line before the backup";
            return Err(Failure::Usage(problem.into()));
        }
        None => existing_passphrase(key_file, &prompt)?,
    };
    let seal = BackupCipher::new(crypto::production(), key.derive_secret(derivation).map_err(backup_failure)?);
    Ok((backup, Some(seal)))
}

/// Reads the backup on standard input. Afterwards, prompts read from the terminal, if there is one.
fn read_stdin(near: Option<&Path>) -> Result<Backup, Failure> {
    let backup = Backup::read_stream(display_name(Path::new("-")), stdin().lock(), create_spool_file(near)?);
    let backup = backup.map_err(|problem| match problem {
        BackupError::Strange(_) => Failure::Failed(
            "standard input does not contain a backup created by `symbolon backup`. `kubectl exec` and `docker run` \
             require -i. With --key-file -, exactly one line must precede the backup"
                .into(),
        ),
        other => backup_failure(other),
    })?;
    if stderr().is_terminal() {
        rustix::stdio::dup2_stdin(stderr()).map_err(backup_failure)?;
    }
    Ok(backup)
}

/// Creates an unnamed temporary file. In a container, only the node's volume is writable.
fn create_spool_file(near: Option<&Path>) -> Result<File, Failure> {
    let preferred = near.map(Path::to_owned).into_iter().chain(env_var("SYMBOLON_DIR").map(PathBuf::from));
    let existing = |path: PathBuf| {
        let path = std::path::absolute(path).ok()?;
        path.ancestors().find(|above| above.is_dir()).map(Path::to_owned)
    };
    let created = preferred.filter_map(existing).find_map(|directory| tempfile::tempfile_in(directory).ok());
    created.map_or_else(tempfile::tempfile, Ok).map_err(|problem| {
        Failure::Failed(format!("cannot create a temporary file: {problem}: set TMPDIR to a writable directory"))
    })
}

/// Refuses an unsealed archive with an identity, which would verify its own signature.
fn check_encrypted(backup: &Backup) -> Result<(), Failure> {
    if backup.manifest.sealed.is_none() && backup.members.iter().any(|member| member.name == IDENTITY) {
        let problem = "the archive contains an identity but is not encrypted, so `symbolon backup` did not write it: \
         use another backup";
        return Err(Failure::Failed(problem.into()));
    }
    Ok(())
}

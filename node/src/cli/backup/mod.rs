//! `symbolon backup`: writes one file with all that a node needs. The file gets its final name, or is sent to standard
//! output, only once it is complete.

pub(super) mod input;
mod verify;

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, IsTerminal, Write, stdin, stdout};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::exit;
use std::thread;

use symbolon_core::replica::{Auditor, IdentityKeys};
use symbolon_core::time::Wall;
use tokio::signal::unix::{SignalKind, signal};

use super::identity::{chosen, unlocked};
use super::{Failure, live, print, settings};
use symbolon_server::config::Settings;
use symbolon_server::crypto::identity::ProtectionKey;
use symbolon_server::crypto::{identity, password, provider as crypto};
use symbolon_server::date::date_time;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock;
use symbolon_server::storage::backup::{ArchiveWriter, Backup, DATABASE, FORMAT, Manifest, NodeFile, Seal, parts};
use symbolon_server::storage::store;

/// The suffix of a backup until it is complete.
const UNFINISHED: &str = "unfinished";
/// The name of the unencrypted snapshot. It stays in the data directory, so that a crash leaves no password hashes
/// where backups are kept. The next backup replaces a leftover.
const SNAPSHOT: &str = "symbolon.db.snapshot";
/// The name under which a backup for standard output is written and verified in the data directory.
const STAGED: &str = "backup.tar";

#[derive(clap::Args)]
pub(super) struct BackupArgs {
    /// The file to write, such as n1.tar, or - for standard output.
    file: PathBuf,
    /// Omit the private keys, and do not encrypt the backup.
    ///
    /// Anyone with access to the file can read app registrations, password hashes and email addresses, but cannot
    /// sign tokens or decrypt secrets.
    #[arg(long, conflicts_with = "key_file")]
    without_identity: bool,
    /// Read the passphrase that encrypts the backup from this file instead of prompting for it.
    ///
    /// With -, read it from the first line of standard input.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Overwrite the file if it exists. With -, write the backup even if the database is unconfirmed.
    #[arg(long)]
    force: bool,
    /// Verify an existing backup instead of writing one. With -, read it from standard input.
    #[arg(long, conflicts_with_all = ["without_identity", "force"])]
    verify: bool,
}

impl BackupArgs {
    fn is_for_stdout(&self) -> bool {
        input::is_dash(&self.file) || self.file == Path::new("/dev/stdout")
    }
}

pub(super) fn run(args: &BackupArgs, reach: &live::Reach) -> Result<(), Failure> {
    reach.require_local()?;
    if args.verify {
        return verify::run(&args.file, args.key_file.as_deref(), reach);
    }
    let place = reach.place()?;
    let settings = unlocked(settings(&place)?)?;
    check_free(args)?;
    if !settings.database().exists() {
        let path = settings.database();
        return Err(Failure::Failed(format!(
            "{} does not exist: start the node once before backing it up",
            path.display()
        )));
    }
    let crypto = crypto::production();
    let keys = identity::load(&settings.identity_file, settings.identity_key.as_ref(), &crypto).map_err(failed)?;
    let key = if args.without_identity { None } else { Some(passphrase(args)?) };
    let sealed = key.as_ref().map(|_| password::new_derivation(&crypto));
    let secret = key.as_ref().zip(sealed.as_ref()).map(|(key, derivation)| key.derived(derivation));
    let seal = secret.transpose().map_err(failed)?.map(|secret| Seal::new(crypto.clone(), secret));

    let target = if args.is_for_stdout() { settings.data_dir.join(STAGED) } else { args.file.clone() };
    let work = Work::begin(&target, &settings.data_dir)?;
    let (made, auditor) = (SystemClock::default().now().wall, Auditor::new(crypto, keys.clone()));
    let peers =
        store::copy(&settings.database(), &work.database, &auditor).map_err(|problem| work.explained(problem))?;
    if store::is_unconfirmed(&work.database, keys.node()).map_err(failed)? {
        check_unconfirmed(args)?;
    }
    let configuration = std::path::absolute(&place).unwrap_or(place);
    let manifest = Manifest {
        format: FORMAT,
        build: env!("CARGO_PKG_VERSION").to_owned(),
        made_ms: made.0,
        node: keys.node().to_string(),
        name: settings.node_name.clone(),
        peers,
        configuration: configuration.clone(),
        sealed,
    };
    let (taken, left): (Vec<NodeFile>, Vec<NodeFile>) = parts(&configuration, &settings)
        .into_iter()
        .filter(|part| part.path.is_file())
        .partition(|part| seal.is_some() || !part.is_private);
    write(&work, &manifest, &taken, seal.as_ref(), &keys).map_err(|problem| work.explained(problem))?;
    check(&work, &taken, seal.as_ref(), &settings)?;
    let length = if args.is_for_stdout() { work.send()? } else { work.finish(&target)? };
    tell(args, &manifest, &left, length, reach.json())
}

/// Checks the target before anybody types a passphrase in vain.
fn check_free(args: &BackupArgs) -> Result<(), Failure> {
    if args.is_for_stdout() {
        let problem = "standard output is a terminal: redirect it to a file or a pipe, and do not pass -t to \
                       `kubectl exec` or `docker exec`";
        return if stdout().is_terminal() { Err(Failure::Usage(problem.into())) } else { Ok(()) };
    }
    let file = args.file.display();
    if args.file.is_dir() {
        return Err(Failure::Usage(format!("{file} is a directory: specify a file, such as {file}/symbolon.tar")));
    }
    if args.file.exists() && !args.file.is_file() {
        return Err(Failure::Usage(format!("{file} is not a regular file: pass - and redirect standard output")));
    }
    match args.file.symlink_metadata().is_ok() && !args.force {
        true => Err(Failure::Failed(format!(
            "{file} already exists: choose another file name, or pass --force to overwrite it"
        ))),
        false => Ok(()),
    }
}

/// An unconfirmed database may be empty or stale, so a scheduled job must not replace a good backup with it.
fn check_unconfirmed(args: &BackupArgs) -> Result<(), Failure> {
    let problem = "this node's database was lost, damaged or restored, and is still unconfirmed";
    let target = &args.file;
    if args.is_for_stdout() && !args.force {
        return Err(Failure::Failed(format!(
            "no backup was written, because {problem}. Recover the node first, or pass --force. See \
             docs/operate/recovery.md."
        )));
    }
    if !args.is_for_stdout() && target.symlink_metadata().is_ok() {
        return Err(Failure::Failed(format!(
            "{} was not replaced, because {problem}. Recover the node first, or choose another file \
             name. See docs/operate/recovery.md.",
            target.display()
        )));
    }
    eprintln!("symbolon: warning: {problem}, so this backup may be incomplete. Keep your earlier backups.");
    Ok(())
}

fn passphrase(args: &BackupArgs) -> Result<ProtectionKey, Failure> {
    let key_file = args.key_file.as_deref().filter(|path| !input::is_dash(path));
    chosen(key_file, "Passphrase for the backup").map_err(|failure| {
        match key_file.is_none() && !stdin().is_terminal() {
            true => Failure::Usage(format!(
                "cannot use the passphrase from standard input: {}\n\
                 For unattended backups, pass --key-file FILE or --without-identity",
                failure.message()
            )),
            false => failure,
        }
    })
}

/// Files that are removed unless the backup was finished.
struct Work {
    file: PathBuf,
    database: PathBuf,
    /// Locks on the unfinished file and on the data directory.
    _locks: [File; 2],
}

impl Work {
    fn begin(target: &Path, data_dir: &Path) -> Result<Work, Failure> {
        let beside = |end: &str| {
            PathBuf::from(
                [target.as_os_str(), ".".as_ref(), end.as_ref()].into_iter().collect::<std::ffi::OsString>(),
            )
        };
        let (file, database) = (beside(UNFINISHED), data_dir.join(SNAPSHOT));
        // Concurrent backups of one node take turns, because they share the name of the snapshot.
        let directory = File::open(data_dir).and_then(|directory| directory.lock().map(|()| directory));
        let directory = directory.map_err(|problem| Failure::Failed(format!("{}: {problem}", data_dir.display())))?;
        let told = |problem: io::Error| Failure::Failed(format!("{}: {problem}", file.display()));
        let lock =
            OpenOptions::new().create(true).truncate(false).write(true).mode(0o600).open(&file).map_err(told)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(fs::TryLockError::WouldBlock) => {
                return Err(Failure::Failed(format!("another process is already writing {}", target.display())));
            }
            Err(fs::TryLockError::Error(problem)) => return Err(told(problem)),
        }
        // An interrupted backup of an older build left its snapshot beside the target.
        fs::remove_file(beside("database")).unwrap_or_default();
        remove_at_signals([file.clone(), database.clone()]).map_err(told)?;
        Ok(Work { file, database, _locks: [lock, directory] })
    }

    /// The failure because of this problem, with a hint if the disk is full.
    fn explained(&self, problem: impl std::fmt::Display) -> Failure {
        let words = problem.to_string();
        let is_full = ["disk is full", "No space left"].iter().any(|sign| words.contains(sign));
        let hint = if is_full {
            "\n\
             No backup was written. Both the data directory and the destination require free space equal \
             to the size of the database"
        } else {
            ""
        };
        Failure::Failed(format!("{words}{hint}"))
    }

    /// Copies the backup to standard output, and returns its size. A pipe that closes early is an error.
    fn send(self) -> Result<u64, Failure> {
        let mut out = stdout().lock();
        let sent = File::open(&self.file).and_then(|mut file| io::copy(&mut file, &mut out));
        sent.and_then(|length| out.flush().map(|()| length))
            .map_err(|problem| Failure::Failed(format!("standard output: {problem}: the backup is incomplete")))
    }

    /// Moves the backup to its final name, and returns its size.
    fn finish(self, target: &Path) -> Result<u64, Failure> {
        let directory = target.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let named = fs::rename(&self.file, target).and_then(|()| File::open(directory)?.sync_all());
        named
            .and_then(|()| fs::metadata(target))
            .map(|metadata| metadata.len())
            .map_err(|problem| self.explained(problem))
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        remove([&self.file, &self.database]);
    }
}

/// Removes the unfinished files. After a success there are none.
fn remove(files: [&PathBuf; 2]) {
    for file in files {
        fs::remove_file(file).unwrap_or_default();
    }
}

/// Installs handlers for Ctrl-C and other signals that remove these files and exit.
fn remove_at_signals(files: [PathBuf; 2]) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let inside = runtime.enter();
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let mut hangup = signal(SignalKind::hangup())?;
    drop(inside);
    let hear = move || {
        let number = runtime.block_on(async {
            tokio::select! {
                _ = interrupt.recv() => SignalKind::interrupt(),
                _ = terminate.recv() => SignalKind::terminate(),
                _ = hangup.recv() => SignalKind::hangup(),
            }
        });
        remove([&files[0], &files[1]]);
        // The exit code by which shells show that a signal ended a command.
        exit(128 + number.as_raw_value())
    };
    thread::Builder::new().name("signals".into()).spawn(hear).map(drop)
}

fn write(
    work: &Work,
    manifest: &Manifest,
    taken: &[NodeFile],
    seal: Option<&Seal>,
    keys: &IdentityKeys,
) -> io::Result<()> {
    let file = OpenOptions::new().write(true).truncate(true).open(&work.file)?;
    let mut writer = ArchiveWriter::begin(BufWriter::new(file), manifest, seal)?;
    for part in taken {
        let named =
            |problem: io::Error| io::Error::new(problem.kind(), format!("{}: {problem}", part.path.display()));
        writer.add(&part.name, &part.path).map_err(named)?;
    }
    writer.add(DATABASE, &work.database)?;
    let file = writer.end(keys, manifest.made_ms / 1000)?.into_inner()?;
    file.sync_all()
}

/// Reads the finished file as `restore` will.
fn check(work: &Work, taken: &[NodeFile], seal: Option<&Seal>, settings: &Settings) -> Result<(), Failure> {
    let backup = Backup::read(&work.file).map_err(failed)?;
    let names = taken.iter().map(|part| part.name.as_str()).chain([DATABASE]);
    assert!(names.eq(backup.members.iter().map(|member| &*member.name)), "it has what was put in");
    for part in taken {
        let read = backup.bytes(&part.name, seal).map_err(failed)?;
        let is_same = fs::read(&part.path).is_ok_and(|now| read.is_some_and(|read| *read == now));
        // The peers file may grow at any time, when other members sign statements.
        if !is_same && part.path != settings.peers_file() {
            return Err(Failure::Failed(format!("{} changed during the backup: try again", part.path.display())));
        }
    }
    backup.extract(DATABASE, seal, &mut io::sink()).map_err(failed).map(drop)
}

fn tell(
    args: &BackupArgs,
    manifest: &Manifest,
    left: &[NodeFile],
    length: u64,
    is_json: bool,
) -> Result<(), Failure> {
    let left: Vec<&str> = left.iter().map(|part| &*part.name).collect();
    let file = if args.is_for_stdout() { "standard output".to_owned() } else { args.file.display().to_string() };
    let print = |text: &str| match args.is_for_stdout() {
        true => {
            // The backup has been sent, so a closed standard error is not a failure.
            io::stderr().write_all(text.as_bytes()).unwrap_or_default();
            Ok(())
        }
        false => print(text),
    };
    if is_json {
        let told = serde_json::json!({ "file": args.file, "bytes": length, "left_out": left, "backup": manifest });
        return print(&format!("{told:#}\n"));
    }
    let Manifest { name, node, .. } = manifest;
    let (made, size) = (date(manifest.made()), size(length));
    let about = match manifest.sealed {
        Some(_) => "The backup is encrypted and cannot be restored without the passphrase. Store the passphrase \
         separately."
            .to_owned(),
        None => format!(
            "These files with private keys were omitted: {}. Restoring this backup requires the node's \
             directory, or another backup that includes the identity.",
            left.join(", ")
        ),
    };
    print(&format!("Backed up node {name} ({node}) to {file} as of {made} ({size}, verified).\n{about}\n"))
}

/// A time, for people.
pub(super) fn date(at: Wall) -> String {
    date_time(at)
}

fn size(bytes: u64) -> String {
    match bytes >> 20 {
        0 => format!("{} KiB", bytes.div_ceil(1024)),
        mib => format!("{mib} MiB"),
    }
}

pub(super) fn failed(problem: impl std::fmt::Display) -> Failure {
    Failure::Failed(problem.to_string())
}

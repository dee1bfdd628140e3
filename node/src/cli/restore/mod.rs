//! `symbolon restore`: restores a node to its state when `symbolon backup` wrote the file. Nothing is changed before
//! everything was read and validated.

mod trust;

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IsTerminal, Write, stdin};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use symbolon_core::replica::{Auditor, IdentityKeys};
use zeroize::Zeroizing;

use super::backup::{date, failed, input};
use super::identity::opened;
use super::{Failure, confirm, live, print, settings_of};
use symbolon_server::config::{self, Settings};
use symbolon_server::crypto::provider as crypto;
use symbolon_server::runtime::ports::StoreError;
use symbolon_server::storage::backup::{
    ArchiveEntry, Backup, CONFIGURATION, DATABASE, FileOwner, IDENTITY, Manifest, NodeFile, Seal, parts,
};
use symbolon_server::storage::store::{self, Stopped};

/// The suffix of a former file after a restored one took its place.
const KEPT: &str = "before-restore";
/// The suffix of a restored file until it is moved to its final path.
const NEXT: &str = "restored";
/// Files that a node writes by itself. Those on the disk are newer than any backup, so they stay.
const NEWER: [&str; 7] = [
    IDENTITY,
    "identity.peers",
    "identity.cluster",
    "identity.hosts",
    "identity.imports",
    "identity.acme",
    "identity.acme.pem",
];

#[derive(clap::Args)]
pub(super) struct RestoreArgs {
    /// A file written by `symbolon backup`, or - for standard input.
    file: PathBuf,
    /// The node directory, which is created if necessary. Defaults to the directory that was backed up.
    dir: Option<PathBuf>,
    /// Read the backup's passphrase from this file instead of prompting for it.
    ///
    /// With -, read it from the first line of standard input, which the backup may follow.
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Replace existing files without asking for confirmation. They are renamed, not deleted.
    #[arg(long, short = 'y', visible_alias = "yes")]
    force: bool,
}

pub(super) fn run(args: &RestoreArgs, reach: &live::Reach) -> Result<(), Failure> {
    reach.require_local()?;
    let near = args.dir.as_deref().or(reach.config());
    let (backup, seal) = input::open(&args.file, args.key_file.as_deref(), near)?;
    let plan = Plan::new(&place(args, reach, &backup.manifest), &backup, seal.as_ref())?;
    let is_named = args.dir.is_some() || reach.place().is_ok_and(|known| trust::is_same_file(&known, &plan.place));
    trust::list_outside_paths(&plan, is_named || seal.is_some())?;
    let database = plan.settings.database();
    // Detect a running node before prompting the operator, whose answer would otherwise be wasted.
    let running = |problem: StoreError| match problem {
        StoreError::Locked(path) => {
            Failure::Failed(format!("a running node is using {}: stop it first", path.display()))
        }
        other => failed(other),
    };
    super::place::check_free_for_restore(&plan.place, &plan.settings)?;
    let held = if plan.settings.data_dir.is_dir() { Some(Stopped::take(&database).map_err(running)?) } else { None };
    if !args.force && !plan.is_agreed(input::name(&args.file), &backup.manifest)? {
        return Err(Failure::Failed("canceled; nothing was changed".into()));
    }
    if let Some(owner) = held.as_ref().and_then(Stopped::owner) {
        trust::check_owner(&database, owner, &backup.manifest)?;
    }
    let mut staged = Staged::default();
    let peers = plan.stage(&backup, seal.as_ref(), &mut staged)?;
    let stopped = held.map_or_else(|| Stopped::take(&database).map_err(running), Ok)?;
    // An existing peers file is kept, and records every expulsion that the node had received.
    let verifies = stopped.mark_members(&next(&database), plan.settings.peers_file().exists()).map_err(failed)?;
    let kept = plan.put_back(&stopped, &mut staged, &backup.manifest)?;
    let has_peers = peers > 0 || store::has_peers(&plan.settings.peers_file());
    tell(&plan, &backup.manifest, &kept, &staged.strangers, has_peers, verifies)
}

/// The path of the configuration file after the restore.
fn place(args: &RestoreArgs, reach: &live::Reach, manifest: &Manifest) -> PathBuf {
    let name = manifest.configuration.file_name().unwrap_or(CONFIGURATION.as_ref());
    match (&args.dir, reach.config()) {
        (Some(dir), _) => dir.join(name),
        (None, Some(config)) => config.to_owned(),
        (None, None) => manifest.configuration.clone(),
    }
}

/// What goes where.
struct Plan {
    place: PathBuf,
    settings: Settings,
    keys: IdentityKeys,
    /// The files to restore, each with its entry in the archive.
    parts: Vec<(NodeFile, ArchiveEntry)>,
    /// The existing files whose content differs from the backup.
    replaced: Vec<PathBuf>,
    /// Whether the identity file was missing before the restore.
    is_new: bool,
}

impl Plan {
    fn new(place: &Path, backup: &Backup, seal: Option<&Seal>) -> Result<Plan, Failure> {
        let member = |name: &str| backup.bytes(name, seal).map_err(failed);
        let is_whole = backup.members.iter().any(|member| member.name == IDENTITY);
        // Decrypting the first file reveals whether the passphrase is right.
        let identity = member(IDENTITY)?;
        let text = match (config::text(place), member(CONFIGURATION)?) {
            // A backup without the identity can only be restored to the node that made it, with that node's existing
            // configuration.
            (Ok(text), _) if !is_whole => text,
            (_, Some(bytes)) => {
                String::from_utf8_lossy(&symbolon_server::crypto::secret_text::meant(&bytes)).into_owned()
            }
            (Err(_), None) => return Err(directory_first(&place.display().to_string())),
            (Ok(text), None) => text,
        };
        let settings = settings_of(place, &text)?;
        match is_whole {
            true => trust::check_existing_identity(place, &backup.manifest)?,
            false => trust::check_identity_location(place, &settings)?,
        }
        let there = fs::read(&settings.identity_file).ok().map(Zeroizing::new);
        let is_new = there.is_none();
        let bytes =
            there.or(identity).ok_or_else(|| directory_first(&settings.identity_file.display().to_string()))?;
        let keys = opened(&bytes, &settings)?;
        let Manifest { node, name, .. } = &backup.manifest;
        trust::check_owner(parent(place), keys.node(), &backup.manifest)?;
        if !backup.is_by(&keys.gossip_key(), &crypto::production()) {
            let problem = format!(
                "the backup does not have a valid signature from node {name} ({node}), so it was \
                 modified: use another backup"
            );
            return Err(Failure::Failed(problem));
        }
        let mut plan =
            Plan { place: place.to_owned(), settings, keys, parts: Vec::new(), replaced: Vec::new(), is_new };
        for part in parts(place, &plan.settings) {
            let Some(member) = backup.members.iter().find(|member| member.name == part.name) else { continue };
            let there = fs::read(&part.path).ok().map(Zeroizing::new);
            let stays = !is_whole || NEWER.contains(&&*part.name);
            let is_same = |there: &Zeroizing<Vec<u8>>| {
                backup.bytes(&part.name, seal).is_ok_and(|then| then.as_ref() == Some(there))
            };
            match &there {
                Some(there) if stays || is_same(there) => continue,
                Some(_) => plan.replaced.push(part.path.clone()),
                None => {}
            }
            plan.parts.push((part, member.clone()));
        }
        if plan.settings.database().exists() {
            plan.replaced.push(plan.settings.database());
        }
        Ok(plan)
    }

    /// Whether the operator agrees to replace existing files, if there are any.
    fn is_agreed(&self, file: &Path, manifest: &Manifest) -> Result<bool, Failure> {
        if self.replaced.is_empty() {
            return Ok(true);
        }
        let files: String = self.replaced.iter().map(|path| format!("  {}\n", path.display())).collect();
        let about =
            format!("{} was created on {}. Restoring it replaces:\n{files}", file.display(), date(manifest.made()));
        if !stdin().is_terminal() {
            return Err(Failure::Failed(format!(
                "{about}Pass --force to continue. The existing files are renamed, not deleted"
            )));
        }
        confirm::ask(&format!("{about}The existing files are renamed, not deleted. Continue?"))
    }

    /// Writes each file beside its final path, and validates the database. Returns the number of peers in the database.
    fn stage(&self, backup: &Backup, seal: Option<&Seal>, staged: &mut Staged) -> Result<usize, Failure> {
        for (part, member) in &self.parts {
            staged.write(&part.path, member, |out| backup.extract(&member.name, seal, out).map_err(failed))?;
        }
        let damaged = || Failure::Failed("the backup contains no database".into());
        let member = backup.members.iter().find(|member| member.name == DATABASE).ok_or_else(damaged)?;
        let path = self.settings.database();
        // The copy in the backup belongs to the user who made the backup, such as root.
        let member = ArchiveEntry { owner: self.owner(backup), ..member.clone() };
        staged.write(&path, &member, |out| backup.extract(DATABASE, seal, out).map_err(failed))?;
        store::check(&next(&path), &Auditor::new(crypto::production(), self.keys.clone())).map_err(failed)
    }

    /// The owner of the node: the user to whom its identity belongs.
    fn owner(&self, backup: &Backup) -> FileOwner {
        let there = fs::metadata(&self.settings.identity_file).ok().map(|metadata| FileOwner::of(&metadata));
        let then = || backup.members.iter().find(|member| member.name == IDENTITY).map(|member| member.owner.clone());
        there.or_else(then).unwrap_or_default()
    }

    /// Moves all files to their final paths. The configuration comes last, so that no node starts half restored.
    /// Returns the new names of the former files.
    fn put_back(&self, stopped: &Stopped, staged: &mut Staged, manifest: &Manifest) -> Result<Vec<PathBuf>, Failure> {
        let mut kept = Vec::new();
        let (last, first): (Vec<_>, Vec<_>) = self.parts.iter().partition(|(part, _)| part.name == CONFIGURATION);
        let mut place = |part: &NodeFile| -> io::Result<()> {
            if part.path.exists() {
                kept.push(store::keep(&part.path, KEPT)?);
            }
            fs::rename(next(&part.path), &part.path)?;
            File::open(parent(&part.path))?.sync_all()
        };
        let told = |part: &NodeFile, problem| {
            Failure::Failed(format!("{}: {problem}: run the restore again", part.path.display()))
        };
        for (part, _) in first {
            place(part).map_err(|problem| told(part, problem))?;
        }
        let database = stopped.put_back(&next(&self.settings.database()), manifest.made()).map_err(failed)?;
        for (part, _) in last {
            place(part).map_err(|problem| told(part, problem))?;
        }
        kept.extend(database);
        staged.give(&self.settings.database().with_extension("lock"));
        Ok(kept)
    }
}

fn directory_first(missing: &str) -> Failure {
    Failure::Failed(format!(
        "{missing} does not exist, and this backup does not include the identity: first recover the \
         node's directory or restore a backup that includes the identity, then restore this one"
    ))
}

/// Restored files that are not at their final paths yet. Those that are left at the end are removed.
#[derive(Default)]
struct Staged {
    files: Vec<PathBuf>,
    /// Whose the files are.
    owner: FileOwner,
    /// File owners from the backup who have no account on this machine.
    strangers: BTreeSet<String>,
}

impl Staged {
    fn write(
        &mut self,
        path: &Path,
        member: &ArchiveEntry,
        content: impl FnOnce(&mut dyn Write) -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        let next = next(path);
        let told = |problem: io::Error| Failure::Failed(format!("{}: {problem}", next.display()));
        let above = parent(path).ancestors().take_while(|dir| !dir.as_os_str().is_empty() && !dir.exists());
        let missing: Vec<PathBuf> = above.map(Path::to_owned).collect();
        fs::create_dir_all(parent(path)).map_err(told)?;
        match fs::remove_file(&next) {
            Err(problem) if problem.kind() != io::ErrorKind::NotFound => return Err(told(problem)),
            _ => self.files.push(next.clone()),
        }
        let mut file = OpenOptions::new().create_new(true).write(true).mode(member.mode).open(&next).map_err(told)?;
        content(&mut file)?;
        file.sync_all().map_err(told)?;
        self.owner = member.owner.clone();
        for path in missing.iter().chain([&next]) {
            self.give(path);
        }
        Ok(())
    }

    /// Gives a file the same owner as the last staged file.
    fn give(&mut self, path: &Path) {
        if !self.owner.give(path).unwrap_or_default() {
            self.strangers.insert(self.owner.user.clone());
        }
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        for file in &self.files {
            fs::remove_file(file).unwrap_or_default();
        }
    }
}

/// The temporary name of a restored file before it is moved to its final path.
fn next(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(NEXT);
    name.into()
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn tell(
    plan: &Plan,
    manifest: &Manifest,
    kept: &[PathBuf],
    strangers: &BTreeSet<String>,
    has_peers: bool,
    verifies_members: bool,
) -> Result<(), Failure> {
    let Manifest { name, node, .. } = manifest;
    let (made, place) = (date(manifest.made()), plan.place.display());
    let mut text = format!("Restored node {name} ({node}) as of {made}. Its configuration is {place}.\n");
    for path in kept {
        text += &format!("Kept the previous file as {}\n", path.display());
    }
    for user in strangers {
        text += &format!(
            "The files belonged to user {user:?}, who does not exist on this host. Use chown to assign \
             them to the user that runs the node.\n"
        );
    }
    text += &match has_peers {
        false => format!(
            "The node has no peers, so changes made after {made} are lost. Users who were disabled since \
             then are enabled again: check `symbolon user list`.\n\
             When the node starts, it revokes all sessions and grants, so all users must sign in again.\n\
             It also replaces its keys, and logs the administrators and providers that you should \
             review.\n"
        ),
        true => "The node will not serve requests until it has synchronized with a peer whose database is \
         intact. If no such peer is left, start the node and run `symbolon node accept-database`.\n"
            .to_owned(),
    };
    if has_peers && verifies_members {
        text += "Its list of members comes from the backup, so it first waits for all of them. If some cannot be \
                 started, name a current member with `symbolon node resume --from NODE`.\n";
    }
    if plan.is_new && !has_peers {
        text += "If other nodes joined after this backup, do not start this node yet: it would serve stale data and \
                 reject those nodes. First restore a backup that was made after they joined.\n";
    }
    if plan.is_new {
        text += "Two nodes must never run with the same identity. If the original node is still running, stop it \
         permanently.\n";
    }
    print(&format!("{text}Next: symbolon serve --config {place}\n"))
}

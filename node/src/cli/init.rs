//! `symbolon init`: creates a node directory that is ready to serve. It generates secrets, prints one password once,
//! and overwrites nothing.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{Roster, Statement, StatementKind};
use symbolon_core::wire::imports::ImportRecord;
use zeroize::Zeroizing;

use super::init_acme::AcmeArgs;
use super::{Failure, print};
use symbolon_server::cluster::cluster_file::ClusterFile;
use symbolon_server::cluster::join;
use symbolon_server::config::{self, ConfigProblem, Settings};
use symbolon_server::crypto::identity::{self, write_new};
use symbolon_server::crypto::{password, provider as crypto};
use symbolon_server::net::client::{Client, ServerTrust};
use symbolon_server::pki::authority::CertificateAuthority;
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;
use symbolon_server::setup::new_node::{
    DEFAULT_CLUSTER_NAME, EMPTY_USERS_FILE, InitialConfig, TlsFiles, conflicting_entry, users_toml,
};
use symbolon_server::storage::permissions::create_node_dir;

/// The characters of a generated password: none that look alike.
const PASSWORD_ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
/// The longest wait for the inviting member to report the name of its cluster.
const INVITER_TIMEOUT: Duration = Duration::from_secs(10);
/// The length of a generated password. Each character has 5 bits of entropy.
const PASSWORD_CHARS: usize = 20;

#[derive(clap::Args)]
pub(super) struct InitArgs {
    /// The directory to create. If it exists, it must be empty.
    dir: PathBuf,
    /// The node's display name. Defaults to the name of the directory.
    #[arg(long)]
    name: Option<String>,
    /// The IP address and port to listen on.
    #[arg(long, default_value = "127.0.0.1:8080")]
    listen: SocketAddr,
    /// The origin at which clients and peers reach this node, if it differs from the listen address.
    #[arg(long)]
    address: Option<String>,
    /// The cluster name, which must be the same on every node. Defaults to `symbolon`. With --join, defaults to the
    /// name of the cluster being joined.
    #[arg(long, conflicts_with = "like")]
    cluster: Option<String>,
    /// The issuer URL, such as `https://id.example.org`.
    ///
    /// It must be the same on every node, and should resolve to all of them. Defaults to the node's own origin, which
    /// is suitable for a single node. With --join, defaults to the issuer URL of the cluster being joined.
    #[arg(long, conflicts_with = "like")]
    issuer: Option<String>,
    /// Join an existing cluster at first start, using an invitation from `symbolon node invite`.
    ///
    /// No administrator or cluster key is generated, because the cluster already has both.
    #[arg(long, value_name = "INVITATION", conflicts_with = "like")]
    join: Option<String>,
    /// Copy the cluster name, issuer URL, users, CA and ACME options from another node's directory, so that the two nodes can
    /// form a cluster.
    #[arg(long, value_name = "DIR")]
    like: Option<PathBuf>,
    #[command(flatten)]
    acme: AcmeArgs,
}

/// A node that `init` created.
struct NewNode<'a> {
    name: String,
    id: NodeId,
    dir: &'a Path,
    shared: SharedSettings,
    /// The generated password of the user `admin`.
    password: Option<Zeroizing<String>>,
    /// The generated cluster key.
    cluster_key: Option<Zeroizing<String>>,
}

pub(super) fn run(args: &InitArgs, as_json: bool) -> Result<(), Failure> {
    let dir = &args.dir;
    let failed = |file: &Path| {
        let file = file.display().to_string();
        move |e: std::io::Error| Failure::Failed(format!("{file}: {e}"))
    };
    check_arguments(args)?;
    let name = node_name(args)?;
    let mut shared = SharedSettings::from_args(args, &name)?;
    let like = args.like.as_ref().map(|other| super::load_settings(&other.join("symbolon.toml"))).transpose()?;
    let acme = args.acme.resolve(like.as_ref(), args.join.is_some())?;
    let config = render_config_file(args, &name, &shared) + &acme.section.to_toml();
    let settings = config::parse(&dir.join("symbolon.toml"), &config, []).map_err(config_failure)?;
    shared.note += &args.acme.check(&settings)?;
    create_node_dir(&dir.join("tls")).map_err(failed(dir))?;
    acme.write_files(dir)?;
    let crypto = crypto::production();
    let write = |name: &str, text: &str, mode: u32| {
        let path = dir.join(name);
        write_new(&path, text.as_bytes(), mode).map_err(failed(&path))
    };

    let keys = IdentityKeys::generate(&crypto);
    identity::create(&dir.join("identity.key"), &keys).map_err(|e| Failure::Failed(e.to_string()))?;
    let (cluster, cluster_key) = initial_membership(args, &keys, &crypto)?;
    if let Some(cluster) = cluster {
        let path = dir.join("identity.cluster");
        cluster.write(&path).map_err(failed(&path))?;
    }
    let tls = generate_certificates(args, &name, &settings)?;
    tls.files().into_iter().try_for_each(|(name, text, mode)| write(&format!("tls/{name}"), text, mode))?;
    let password = match &shared.users {
        Some(users) => {
            write("users.toml", users, 0o600)?;
            None
        }
        None => {
            let password = generate_password(&crypto);
            let hash = password::hash(&password, &crypto).map_err(Failure::Failed)?;
            write("users.toml", &users_toml("admin", &hash), 0o600)?;
            Some(password)
        }
    };
    if args.like.is_some() {
        let record = ImportRecord { node: keys.node(), is_joining: true, users: Default::default() };
        let path = settings.imports_file();
        write_new(&path, &record.to_bytes(), 0o600).map_err(failed(&path))?;
    }
    if let Some(invitation) = &args.join {
        write("identity.invitation", &format!("{}\n", invitation.trim()), 0o600)?;
    }
    write("symbolon.toml", &config, 0o600)?;

    let node = NewNode { name, id: keys.node(), dir, shared, password, cluster_key };
    print(&Zeroizing::new(if as_json { node.json_summary() } else { node.text_summary() }))
}

/// Rejects a directory that is in use, and a listen address from which no origin can be derived.
fn check_arguments(args: &InitArgs) -> Result<(), Failure> {
    let dir = &args.dir;
    super::locate::check_free_for_init(dir)?;
    if conflicting_entry(dir, &[]).is_some() {
        return Err(Failure::Usage(format!(
            "{} is not empty: choose a new or empty directory, because init never overwrites files",
            dir.display()
        )));
    }
    if args.listen.ip().is_unspecified() && args.address.is_none() {
        return Err(Failure::Usage(format!(
            "{} is a wildcard address: pass --address with the origin at which clients and peers reach \
             this node",
            args.listen
        )));
    }
    Ok(())
}

impl NewNode<'_> {
    fn text_summary(&self) -> String {
        let NewNode { name, id, shared: SharedSettings { users_note, note, .. }, .. } = self;
        let users = Zeroizing::new(match self.password.as_deref() {
            Some(password) => {
                format!("User admin has the password {password} (shown only once; users.toml stores its hash).")
            }
            None => users_note.clone(),
        });
        let cluster_key = Zeroizing::new(self.cluster_key.as_deref().map_or_else(String::new, |key| {
            format!(
                "The cluster key is {key} (shown only once).\n\
                 You need it to expel a node. Protect it like a CA key, and do not store it on a node.\n\
                 This password and key are for a new cluster. To add a node to an existing one, use \
                 `symbolon init --join INVITATION`.\n"
            )
        }));
        let (dir, users, cluster_key) = (self.dir.display(), &*users, &*cluster_key);
        format!(
            "Created node {name} ({id}) in {dir}.\n{users}\n{cluster_key}{note}\
             Next: symbolon serve --config {dir}/symbolon.toml\n"
        )
    }

    fn json_summary(&self) -> String {
        eprint!("{}", self.shared.note);
        let node = json!({
            "name": self.name,
            "node_id": self.id.to_string(),
            "config": self.dir.join("symbolon.toml").display().to_string(),
            "administrator": self.password.as_ref().map(|_| "admin"),
            "password": self.password.as_deref(),
            "cluster_key": self.cluster_key.as_deref(),
        });
        format!("{node:#}\n")
    }
}

/// The cluster file of the new node, and the cluster key if it is new. The first node of a cluster gets a new cluster
/// key, which is printed and never saved. With `--like`, the existing node signs the new node's membership statement.
fn initial_membership(
    args: &InitArgs,
    keys: &IdentityKeys,
    crypto: &Crypto,
) -> Result<(Option<ClusterFile>, Option<Zeroizing<String>>), Failure> {
    if args.join.is_some() {
        return Ok((None, None)); // The node learns its cluster when it joins.
    }
    let now = SystemClock::default().now().wall;
    let Some(other) = &args.like else {
        let (secret, key) = crypto.generate_signing_key();
        let first = Statement::sign(&*key, &key.public(), (StatementKind::Admit, keys.node()), None, now);
        let secret = Zeroizing::new(URL_SAFE_NO_PAD.encode(&secret[..]));
        return Ok((Some(ClusterFile { key: key.public(), statements: vec![first] }), Some(secret)));
    };
    let failed = |problem: String| Failure::Usage(format!("--like: {problem}"));
    let settings = super::identity::with_identity_key(super::load_settings(&other.join("symbolon.toml"))?)?;
    let Some(mut cluster) = ClusterFile::read(&settings.cluster_file()).map_err(|e| failed(e.to_string()))? else {
        return Ok((None, None));
    };
    let member = identity::load(&settings.identity_file, settings.identity_key.as_ref(), crypto);
    let member = member.map_err(|e| failed(e.to_string()))?;
    // A running node treats a statement in its name that is newer than its start as proof of a stolen identity. So this
    // one carries the earliest time at which statements count.
    let signed_at = Roster::from_statements(cluster.key, &cluster.statements, crypto).last_reset();
    cluster.statements.push(Statement::sign(
        member.signer(),
        &cluster.key,
        (StatementKind::Admit, keys.node()),
        None,
        signed_at,
    ));
    Ok((Some(cluster), None))
}

/// The node's name: the one given on the command line, or else the name of the new directory.
fn node_name(args: &InitArgs) -> Result<String, Failure> {
    if let Some(name) = &args.name {
        return Ok(name.clone());
    }
    let dir = std::path::absolute(&args.dir).unwrap_or_else(|_| args.dir.clone());
    let name = dir.file_name().and_then(|name| name.to_str());
    let unnamed = || format!("cannot derive a node name from {}: pass --name", args.dir.display());
    name.map(str::to_owned).ok_or_else(|| Failure::Usage(unnamed()))
}

/// Problems of a configuration that is not written yet, so the message leaves out line numbers.
fn config_failure(problems: Vec<ConfigProblem>) -> Failure {
    let text = |problem: &ConfigProblem| {
        format!("{}: {}", problem.key.as_deref().unwrap_or("configuration"), problem.message)
    };
    Failure::Usage(problems.iter().map(text).collect::<Vec<_>>().join("\n"))
}

/// The settings that all nodes of a cluster share.
struct SharedSettings {
    cluster: String,
    issuer: Option<String>,
    /// The users file.
    users: Option<Zeroizing<String>>,
    /// A sentence that tells the operator where the new node's users come from.
    users_note: String,
    /// A note for the operator about the cluster's settings; may be empty.
    note: String,
}

impl SharedSettings {
    fn from_args(args: &InitArgs, name: &str) -> Result<SharedSettings, Failure> {
        if let Some(invitation) = &args.join {
            return SharedSettings::from_inviter(args, invitation);
        }
        let Some(dir) = &args.like else {
            let (cluster, issuer) =
                (args.cluster.clone().unwrap_or_else(|| DEFAULT_CLUSTER_NAME.into()), args.issuer.clone());
            return Ok(SharedSettings {
                cluster,
                issuer,
                users: None,
                users_note: String::new(),
                note: String::new(),
            });
        };
        let settings = super::load_settings(&dir.join("symbolon.toml"))?;
        if settings.node_name == name {
            let taken = format!("--like: the node in {} is already named {name}", dir.display());
            return Err(Failure::Usage(format!("{taken}: choose a different name with --name")));
        }
        let file = settings.users_file.unwrap_or_else(|| dir.join("users.toml"));
        let users = symbolon_server::config::read_text(&file)
            .map_err(|e| Failure::Usage(format!("--like: {}: {e}", file.display())))?
            + "\n";
        Ok(SharedSettings {
            users_note: format!(
                "The users were copied from {}. They can sign in after `symbolon node bootstrap` has \
                 joined the nodes.",
                dir.display()
            ),
            note: if settings.issuer == settings.address {
                single_node_note(&settings.issuer)
            } else {
                String::new()
            },
            cluster: settings.cluster_name,
            issuer: Some(settings.issuer),
            users: Some(users.into()),
        })
    }

    /// The settings that the inviting member publishes. They are verified when the new node joins, and it refuses to join if they are wrong.
    fn from_inviter(args: &InitArgs, invitation: &str) -> Result<SharedSettings, Failure> {
        let Some(member) = join::inviter_origin(invitation) else {
            return Err(Failure::Usage(
                "--join: invalid invitation: run `symbolon node invite` on a member to create one".into(),
            ));
        };
        let info = match (&args.cluster, &args.issuer) {
            (Some(cluster), Some(issuer)) => (cluster.clone(), issuer.clone()),
            _ => fetch_cluster_info(&member).map_err(|problem| {
                let remedy = "start that node, or pass the cluster's --issuer and --cluster explicitly";
                Failure::Failed(format!("--join: {problem}: {remedy}"))
            })?,
        };
        Ok(SharedSettings {
            cluster: args.cluster.clone().unwrap_or(info.0),
            issuer: Some(args.issuer.clone().unwrap_or(info.1)),
            users: Some(EMPTY_USERS_FILE.to_owned().into()),
            users_note: "The node joins the cluster at its first start, and uses that cluster's users and cluster \
             key. Invitations are valid for one hour."
                .into(),
            note: String::new(),
        })
    }
}

/// The name and the issuer of the cluster to which the member at this origin belongs.
pub(super) fn fetch_cluster_info(member: &str) -> Result<(String, String), String> {
    let info = fetch_node_info(member)?;
    let issuer = info["issuer"].as_str().ok_or_else(|| format!("{member} did not report its issuer URL"))?;
    Ok((info["cluster"].as_str().unwrap_or(DEFAULT_CLUSTER_NAME).to_owned(), issuer.to_owned()))
}

/// The public information of a member about itself and its cluster.
fn fetch_node_info(origin: &str) -> Result<Value, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|e| e.to_string())?;
    runtime.block_on(async {
        let client = Client::with_trust(ServerTrust::Anybody, None)?;
        let answer =
            tokio::time::timeout(INVITER_TIMEOUT, client.send(origin, ("GET", "/api/gossip/kem-info"), &[], None));
        let answer = answer.await.map_err(|_| format!("{origin} did not respond"))??;
        Ok(answer.require_success(origin)?.body)
    })
}

fn single_node_note(issuer: &str) -> String {
    format!(
        "Note: the issuer URL {issuer} is the address of one node. While that node is down, apps cannot \
         fetch\n\
         the discovery document. For high availability, choose a name that resolves to all nodes, such \
         as\n\
         https://id.example.org. Set it as cluster.issuer in every node's symbolon.toml, give every node \
         a\n\
         certificate that covers it, and restart the nodes. See docs/operate/issuer-url.md.\n"
    )
}

/// A CA and a server certificate for development: P-256, valid for one year. The certificate covers the node's own
/// addresses and the issuer.
fn generate_certificates(args: &InitArgs, name: &str, settings: &Settings) -> Result<TlsFiles, Failure> {
    let failed = |e: rcgen::Error| Failure::Failed(format!("cannot create the certificate: {e}"));
    let ca = match &args.like {
        None => CertificateAuthority::generate_at(SystemClock::default().now().wall).map_err(failed)?,
        Some(other) => CertificateAuthority::read(&other.join("tls"))
            .map_err(|problem| Failure::Usage(format!("--like: {problem}")))?,
    };
    TlsFiles::generate(&ca, name, settings).map_err(failed)
}

fn generate_password(crypto: &Crypto) -> Zeroizing<String> {
    let random = crypto.bytes::<PASSWORD_CHARS>();
    Zeroizing::new(random.iter().map(|byte| char::from(PASSWORD_ALPHABET[usize::from(byte % 32)])).collect())
}

fn render_config_file(args: &InitArgs, name: &str, shared: &SharedSettings) -> String {
    let (cluster, issuer, address) = (&*shared.cluster, shared.issuer.as_deref(), args.address.as_deref());
    InitialConfig { cluster, issuer, name, listen: args.listen, address, http: "" }.to_toml()
}

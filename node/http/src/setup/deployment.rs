//! Detects how this node is deployed, so that pages can show commands that run unchanged on its machine.

use std::fs;
use std::path::{Path, PathBuf};

use symbolon_base::cluster::kubernetes::SERVICE_ACCOUNT_DIR;

use symbolon_recipes::quote::{QuoteContext, Syntax};

/// The directories of a system-wide node. Commands search them by default.
pub const SYSTEM_DIRS: [&str; 2] = ["/etc/symbolon", "/var/lib/symbolon"];
/// The files by which Docker and Podman mark their containers.
const CONTAINER_MARKERS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];
/// The path of the binary in the container image, which has no shell.
const IMAGE_BINARY: &str = "/usr/bin/symbolon";
/// The number of digits of a container's id that container engines use as its default host name.
const SHORT_CONTAINER_ID_DIGITS: usize = 12;

/// A shell expression that prints the address at which others most likely reach the machine.
const HOST_ADDRESS_EXPRESSION: &str = r#""$(hostname -I | cut -d' ' -f1)""#;

/// Where a node runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Deployment {
    /// The node runs as a system service.
    #[default]
    Machine,
    /// The node runs in a container with this host name.
    Container(String),
    /// The node runs in a Kubernetes pod with this namespace, if known, and this name.
    Pod(Option<String>, String),
    /// The node runs from a custom location, with this configuration file.
    Elsewhere(PathBuf),
}

/// How Symbolon was installed on a machine without a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InstallMethod {
    /// Installed from the Debian package, whose service waits for a first start.
    Package,
    /// Installed as the container image with its `compose.yml`.
    Compose,
    /// Installed as a binary that is started by hand.
    Program,
}

impl Deployment {
    /// Detects how this process's node is deployed, given its configuration file.
    pub fn detect(config: &Path) -> Deployment {
        let config = std::path::absolute(config).unwrap_or_else(|_| config.to_owned());
        if !config.parent().is_some_and(|dir| SYSTEM_DIRS.map(Path::new).contains(&dir)) {
            return Deployment::Elsewhere(config);
        }
        let line = |path: &str| fs::read_to_string(path).ok().map(|text| text.trim().to_owned());
        let host = || line("/proc/sys/kernel/hostname").unwrap_or_default();
        if std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() {
            return Deployment::Pod(line(&format!("{SERVICE_ACCOUNT_DIR}/namespace")), host());
        }
        if CONTAINER_MARKERS.iter().any(|mark| Path::new(mark).exists()) {
            Deployment::Container(host())
        } else {
            Deployment::Machine
        }
    }

    /// A command for the node, with these arguments.
    pub fn command(&self, arguments: &[&str]) -> String {
        let program = match self {
            Deployment::Machine => "sudo symbolon".to_owned(),
            Deployment::Container(host) if is_container_id(host) => format!("docker exec -it {host} {IMAGE_BINARY}"),
            Deployment::Container(_) => format!("docker compose exec symbolon {IMAGE_BINARY}"),
            Deployment::Pod(Some(namespace), name) => {
                format!("kubectl -n {} exec -it {} -- {IMAGE_BINARY}", shell_quote(namespace), shell_quote(name))
            }
            Deployment::Pod(None, name) => format!("kubectl exec -it {} -- {IMAGE_BINARY}", shell_quote(name)),
            Deployment::Elsewhere(config) => {
                format!("{} --config {}", own_program(), shell_quote(&config.to_string_lossy()))
            }
        };
        std::iter::once(program)
            .chain(arguments.iter().map(|argument| shell_quote(argument)))
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// The commands that give the node its machine's address, and restart it if a service manager runs it.
    pub fn set_address_commands(&self) -> String {
        let command = format!("{} {HOST_ADDRESS_EXPRESSION}", self.command(&["node", "set-address"]));
        match self.restart_command() {
            Some(restart) => format!("{command} &&\n  {restart}"),
            None => command,
        }
    }

    /// How to start the stopped node. A temporary container or pod does not know the name of the node's own.
    pub fn start_command(&self) -> String {
        match self {
            Deployment::Machine => "sudo systemctl start symbolon".to_owned(),
            Deployment::Container(_) => "docker compose up -d  # without Compose: docker start CONTAINER".to_owned(),
            Deployment::Pod(namespace, _) => {
                let namespace = namespace.as_deref().map_or_else(|| "NAMESPACE".to_owned(), shell_quote);
                format!("kubectl -n {namespace} scale statefulset NAME --replicas=COUNT")
            }
            Deployment::Elsewhere(config) => {
                format!("{} serve --config {}", own_program(), shell_quote(&config.to_string_lossy()))
            }
        }
    }

    /// The command that restarts the node, if it is known.
    pub fn restart_command(&self) -> Option<String> {
        match self {
            Deployment::Machine => Some("sudo systemctl restart symbolon".to_owned()),
            Deployment::Container(host) if is_container_id(host) => Some(format!("docker restart {host}")),
            Deployment::Container(_) => Some("docker compose restart symbolon".to_owned()),
            Deployment::Pod(..) | Deployment::Elsewhere(_) => None,
        }
    }

    /// The ways in which Symbolon may be installed on another machine. The most likely is the one used on this machine.
    pub fn install_methods(&self) -> [InstallMethod; 3] {
        use InstallMethod::{Compose, Package, Program};
        match self {
            Deployment::Machine => [Package, Compose, Program],
            Deployment::Container(_) | Deployment::Pod(..) => [Compose, Package, Program],
            Deployment::Elsewhere(_) => [Program, Package, Compose],
        }
    }
}

impl InstallMethod {
    /// The commands by which a new machine joins with this invitation.
    pub fn join_commands(self, invitation: &str) -> String {
        let invitation = shell_quote(invitation);
        match self {
            InstallMethod::Package => {
                format!(
                    r"printf 'SYMBOLON_HTTP__ADDRESS=https://%s\nSYMBOLON_JOIN=%s\n' {HOST_ADDRESS_EXPRESSION} {invitation}"
                ) + " | sudo tee -a /etc/default/symbolon\nsudo systemctl restart symbolon"
            }
            InstallMethod::Compose => {
                let names = r"SYMBOLON_NAME=%s\nSYMBOLON_ADDRESS=https://%s\nSYMBOLON_JOIN=%s\n";
                format!(
                    "printf '{names}' \"$(hostname)\" {HOST_ADDRESS_EXPRESSION} {invitation} >> .env\ndocker compose up -d"
                )
            }
            InstallMethod::Program => {
                format!("symbolon serve --listen {HOST_ADDRESS_EXPRESSION}:8443 --join {invitation}")
            }
        }
    }
}

/// The command that starts another node on this machine, in a new directory called `name`. A node whose peers use
/// loopback addresses listens on one too. Running the command again restarts the node.
pub fn same_machine_join_command(name: &str, port: u16, is_loopback: bool, invitation: &str) -> String {
    let (program, name, invitation) = (own_program(), shell_quote(name), shell_quote(invitation));
    let host = if is_loopback { "127.0.0.1" } else { HOST_ADDRESS_EXPRESSION };
    format!("SYMBOLON_NODE__NAME={name} {program} serve --dir {name} --listen {host}:{port} --join {invitation}")
}

/// How a new shell on this machine runs Symbolon. A binary that was not installed is probably not in its `PATH`.
pub fn own_program() -> String {
    let is_uninstalled = |path: &PathBuf| path.ends_with("symbolon") && !path.starts_with("/usr");
    let path = std::env::current_exe().ok().filter(is_uninstalled);
    path.map_or_else(|| "symbolon".to_owned(), |path| shell_quote(&path.to_string_lossy()))
}

fn is_container_id(host: &str) -> bool {
    host.len() == SHORT_CONTAINER_ID_DIGITS && host.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Quotes text, if needed, as one argument of a shell command.
fn shell_quote(text: &str) -> String {
    Syntax::Sh.quote(text, QuoteContext::Nothing)
}

//! How an operator types a command for this node on its machine, so that pages show commands that work as they stand.

use std::fs;
use std::path::{Path, PathBuf};

use crate::cluster::kubernetes::ACCOUNT;
use crate::recipes::quote::{Syntax, Within};

/// The directories of a system-wide node. Commands search them by default.
pub const OF_MACHINE: [&str; 2] = ["/etc/symbolon", "/var/lib/symbolon"];
/// The files by which Docker and Podman mark their containers.
const MARKS: [&str; 2] = ["/.dockerenv", "/run/.containerenv"];
/// The path of the binary in the container image, which has no shell.
const IN_IMAGE: &str = "/usr/bin/symbolon";
/// The number of digits of a container's id that container engines use as its default host name.
const ID_DIGITS: usize = 12;

/// A shell expression that prints the address at which others most likely reach the machine.
const ADDRESS: &str = r#""$(hostname -I | cut -d' ' -f1)""#;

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
pub enum Installed {
    /// Installed from the Debian package, whose service waits for a first start.
    Package,
    /// Installed as the container image with its `compose.yml`.
    Compose,
    /// Installed as a binary that is started by hand.
    Program,
}

impl Deployment {
    /// Detects how this process's node is deployed, given its configuration file.
    pub fn of(config: &Path) -> Deployment {
        let config = std::path::absolute(config).unwrap_or_else(|_| config.to_owned());
        if !config.parent().is_some_and(|dir| OF_MACHINE.map(Path::new).contains(&dir)) {
            return Deployment::Elsewhere(config);
        }
        let line = |path: &str| fs::read_to_string(path).ok().map(|text| text.trim().to_owned());
        let host = || line("/proc/sys/kernel/hostname").unwrap_or_default();
        if std::env::var_os("KUBERNETES_SERVICE_HOST").is_some() {
            return Deployment::Pod(line(&format!("{ACCOUNT}/namespace")), host());
        }
        if MARKS.iter().any(|mark| Path::new(mark).exists()) {
            Deployment::Container(host())
        } else {
            Deployment::Machine
        }
    }

    /// A command for the node, with these arguments.
    pub fn command(&self, arguments: &[&str]) -> String {
        let program = match self {
            Deployment::Machine => "sudo symbolon".to_owned(),
            Deployment::Container(host) if is_id(host) => format!("docker exec -it {host} {IN_IMAGE}"),
            Deployment::Container(_) => format!("docker compose exec symbolon {IN_IMAGE}"),
            Deployment::Pod(Some(namespace), name) => {
                format!("kubectl -n {} exec -it {} -- {IN_IMAGE}", word(namespace), word(name))
            }
            Deployment::Pod(None, name) => format!("kubectl exec -it {} -- {IN_IMAGE}", word(name)),
            Deployment::Elsewhere(config) => format!("symbolon --config {}", word(&config.to_string_lossy())),
        };
        std::iter::once(program).chain(arguments.iter().map(|argument| word(argument))).collect::<Vec<_>>().join(" ")
    }

    /// The ways in which Symbolon may be installed on another machine. The most likely is the one used on this machine.
    pub fn others(&self) -> [Installed; 3] {
        use Installed::{Compose, Package, Program};
        match self {
            Deployment::Machine => [Package, Compose, Program],
            Deployment::Container(_) | Deployment::Pod(..) => [Compose, Package, Program],
            Deployment::Elsewhere(_) => [Program, Package, Compose],
        }
    }
}

impl Installed {
    /// The commands by which a new machine joins with this invitation.
    pub fn join(self, invitation: &str) -> String {
        let invitation = word(invitation);
        match self {
            Installed::Package => {
                format!(r"printf 'SYMBOLON_HTTP__ADDRESS=https://%s\nSYMBOLON_JOIN=%s\n' {ADDRESS} {invitation}")
                    + " | sudo tee -a /etc/default/symbolon\nsudo systemctl restart symbolon"
            }
            Installed::Compose => {
                let names = r"SYMBOLON_NAME=%s\nSYMBOLON_ADDRESS=https://%s\nSYMBOLON_JOIN=%s\n";
                format!("printf '{names}' \"$(hostname)\" {ADDRESS} {invitation} >> .env\ndocker compose up -d")
            }
            Installed::Program => format!("symbolon serve --listen {ADDRESS}:8443 --join {invitation}"),
        }
    }
}

fn is_id(host: &str) -> bool {
    host.len() == ID_DIGITS && host.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Quotes text, if needed, as one argument of a shell command.
fn word(text: &str) -> String {
    Syntax::Sh.quote(text, Within::Nothing)
}

//! `symbolon release`: stops managing objects with a declarative configuration, without changing them.

use serde_json::json;
use symbolon_api::configuration::{ObjectName, PATH, ReleaseBody, ReleasedObjects};
use symbolon_core::state::ObjectKind;

use crate::cli::Failure;
use crate::cli::live::connection::RemoteNode;
use crate::cli::live::{WaitArgs, read_receipt, show};

/// The arguments of `symbolon release`.
#[derive(clap::Args)]
pub(in crate::cli) struct ReleaseArgs {
    /// The name of the configuration.
    configuration: String,
    /// The kind of the object.
    #[arg(value_parser = ObjectKind::ALL.map(ObjectKind::name), required_unless_present = "all", requires = "name")]
    kind: Option<String>,
    /// The username, group name, scope, client ID or section name.
    name: Option<String>,
    /// Release all objects of the configuration.
    #[arg(long, conflicts_with = "kind")]
    all: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

impl ReleaseArgs {
    pub(in crate::cli::live) async fn run(&self, node: &RemoteNode) -> Result<(), Failure> {
        let object = self.kind.clone().zip(self.name.clone()).map(|(kind, name)| ObjectName { kind, name });
        let body = json!(ReleaseBody { name: self.configuration.clone(), object });
        let (path, mut all) = (format!("{PATH}/release{}", self.wait.query()?), Vec::new());
        let mut last = loop {
            let reply = node.call(("POST", &path), Some(&body)).await?;
            let ReleasedObjects { released, has_more } = reply.decode()?;
            for ObjectName { kind, name } in released.iter().filter(|_| !node.json) {
                show::line(&show::printable(&format!("release {kind} {name}")))?;
            }
            all.extend(released);
            if !has_more {
                break read_receipt(reply, &self.wait)?;
            }
        };
        last.reply.json["released"] = json!(all);
        let done = format!("released from configuration {}", self.configuration);
        last.report(node, &done, "nothing changed").await.map(drop)
    }
}

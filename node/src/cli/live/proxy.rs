//! `symbolon proxy settings`: prints the configuration with which a reverse proxy protects all forward auth apps.

use std::path::PathBuf;

use clap::Subcommand;
use clap::builder::PossibleValuesParser;
use symbolon_api::proxy::{PATH, SharedProxySettings};
use symbolon_recipes::protocols::SHARED_PROXY_FORMATS;
use symbolon_recipes::{FilledSetting, RecipeValues};

use super::connection::RemoteNode;
use super::proxy_files::write_own_files;
use super::settings::print_rendered_settings;
use super::show;
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum ProxyCommand {
    /// Print the one configuration with which a reverse proxy protects all forward auth apps.
    ///
    /// Install it once, and again after you add, remove or move a node. Its comments show the lines to add to each
    /// app's route. The files go to standard output, and notes to standard error.
    Settings {
        /// The reverse proxy. For ingress-nginx, use `symbolon app settings`.
        #[arg(long = "as", value_name = "PROXY", ignore_case = true, value_parser = formats())]
        format: String,
        /// A tunnel or load balancer terminates TLS, and connects to the proxy over plain HTTP.
        #[arg(long)]
        behind_tunnel: bool,
        /// Write Symbolon's own files to this directory, and print only the rest. For nginx, pass its main directory.
        #[arg(long, value_name = "DIR")]
        output_dir: Option<PathBuf>,
    },
}

fn formats() -> PossibleValuesParser {
    PossibleValuesParser::new(SHARED_PROXY_FORMATS.iter().map(|format| format.name))
}

impl ProxyCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let ProxyCommand::Settings { format, behind_tunnel, output_dir } = self;
        let path = format!("{PATH}?format={format}&behind_tunnel={behind_tunnel}");
        let reply = node.call(("GET", &path), None).await?;
        let SharedProxySettings { settings, notes, .. } = reply.decode()?;
        let mut files = Vec::from_iter(settings.into_iter().map(|file| FilledSetting {
            place: file.path,
            // The syntax only selects how the heading is commented, so a newer node's may be unknown.
            syntax: serde_json::from_value(file.syntax.into()).unwrap_or_default(),
            text: file.text,
            fields: Vec::new(),
        }));
        if let Some(dir) = output_dir {
            files = write_own_files(&dir, files)?;
        }

        if node.json {
            return show::json(&reply.json);
        }
        print_rendered_settings(node, &RecipeValues::new(), None, &files)?;
        notes.iter().for_each(|note| eprintln!("* {note}"));
        Ok(())
    }
}

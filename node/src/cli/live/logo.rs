//! `symbolon app logo`: uploads or removes an app's logo.

use std::io::Read;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use symbolon_api::error::ErrorBody;
use symbolon_core::state::MAX_APP_LOGO_BYTES;
use symbolon_server::setup::branding::Logo;

use super::connection::{RemoteNode, path_segment};
use super::{WaitArgs, apply_bodyless_change, clients, read_receipt};
use crate::cli::Failure;
use crate::cli::reply::Reply;

#[derive(clap::Args)]
pub(in crate::cli) struct LogoArgs {
    /// The app's client ID or name.
    name: String,
    /// A PNG, JPEG, WebP or SVG file of at most 63 KiB.
    #[arg(required_unless_present = "remove", conflicts_with = "remove")]
    file: Option<PathBuf>,
    /// Remove the uploaded logo.
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

impl LogoArgs {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let logo = self.file.as_deref().map(read).transpose()?;
        let id = clients::resolve_id(node, &self.name).await?;
        let path = format!("/api/admin/clients/{}/logo", path_segment(&id));
        let Some(logo) = logo else {
            let (done, unchanged) = (format!("removed the logo of {id}"), format!("{id} has no uploaded logo"));
            return apply_bodyless_change(node, ("DELETE", &path), &self.wait, &done, &unchanged).await;
        };
        let path = format!("{path}{}", self.wait.query()?);
        let (endpoint, body) = (("PUT", path.as_str()), (logo.content_type, logo.bytes.to_vec()));
        let answer = node.send_bytes(&node.origin, endpoint, Some(body)).await.map_err(Failure::Failed)?;
        if let (400..=499, Ok(error)) = (answer.status, ErrorBody::deserialize(&answer.body)) {
            return Err(Failure::Failed(error.message));
        }
        let answer = answer.require_success(&node.origin).map_err(Failure::Failed)?;
        let applied = read_receipt(Reply::new(&node.origin, endpoint, answer.body), &self.wait)?;
        let unchanged = format!("nothing changed: {id} already has this logo");
        applied.report(node, &format!("saved the logo of {id}"), &unchanged).await.map(drop)
    }
}

fn read(path: &Path) -> Result<Logo, Failure> {
    let failed = |problem: String| Failure::Failed(format!("{}: {problem}", path.display()));
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_APP_LOGO_BYTES as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| failed(error.to_string()))?;
    Logo::parse(&bytes, MAX_APP_LOGO_BYTES).map_err(failed)
}

//! `symbolon mail`: tests the mail server of a node.

use clap::Subcommand;
use serde_json::json;
use symbolon_api::mail::{TestMailBody, TestMailResult};

use super::connection::RemoteNode;
use super::show;
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum MailCommand {
    /// Send a test email, and print the mail server's response.
    Test {
        /// The recipient's email address.
        address: String,
    },
}

impl MailCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let MailCommand::Test { address } = self;
        let body = json!(TestMailBody { to: address.clone() });
        let reply = node.call(("POST", "/api/admin/mail/test"), Some(&body)).await?;
        let TestMailResult { answer, .. } = reply.decode()?;
        match node.json {
            true => show::json(&reply.json),
            false => show::line(&format!("the mail server accepted a test email for {address}: {answer}")),
        }
    }
}

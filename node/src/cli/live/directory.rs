//! `symbolon directory`: rechecks the users of the LDAP directory.

use clap::Subcommand;
use serde_json::json;
use symbolon_api::directory::{RecheckBody, RecheckResult};

use super::connection::RemoteNode;
use super::show;
use crate::cli::Failure;

#[derive(Subcommand)]
pub(in crate::cli) enum DirectoryCommand {
    /// Sign out users whose directory account is locked or removed, and update the groups of the others.
    ///
    /// Every node also does this periodically (directory.recheck_interval_s).
    Recheck {
        /// Confirm a mass removal: sign out missing users, or remove users from their groups, up to this many users.
        #[arg(long, value_name = "COUNT")]
        accept_missing: Option<usize>,
    },
}

impl DirectoryCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let DirectoryCommand::Recheck { accept_missing } = self;
        let body = json!(RecheckBody { accept_missing: accept_missing.unwrap_or_default() });
        let reply = node.call(("POST", "/api/admin/directory/recheck"), Some(&body)).await?;
        let RecheckResult {
            finished,
            checked,
            missing,
            stopped,
            removals_deferred,
            revoked,
            updated,
            missing_groups,
            problem,
        } = reply.decode()?;
        if node.json {
            show::json(&reply.json)?;
        } else if finished {
            show::line(&format!("directory users: {checked} checked, {revoked} signed out, {updated} updated"))?;
        } else {
            show::line("the recheck continues in the background: see the node's log and `symbolon status`")?;
        }
        for group in missing_groups {
            eprintln!("warning: directory.groups: {group:?} does not exist, or the bind account cannot read it");
        }
        if stopped {
            return Err(Failure::Failed(format!(
                "{missing} of {checked} users are missing from the directory, and were not signed out. Check \
                 directory.people, directory.filter and the bind account's read access. If the users were removed \
                 on purpose, run `symbolon directory recheck --accept-missing {missing}`"
            )));
        }
        if removals_deferred > 0 {
            return Err(Failure::Failed(format!(
                "the directory returned no group memberships, so {removals_deferred} users were not removed from \
                 their groups. Check that the bind account can read member and memberOf. If the groups were \
                 emptied on purpose, run `symbolon directory recheck --accept-missing {}`",
                missing + removals_deferred
            )));
        }
        let incomplete = |problem: String| format!("the recheck is incomplete: {}", show::printable(&problem));
        problem.map_or(Ok(()), |problem| Err(Failure::Failed(incomplete(problem))))
    }
}

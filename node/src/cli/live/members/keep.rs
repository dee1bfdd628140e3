//! Decides which members an expulsion keeps.

use symbolon_api::members::Member;
use symbolon_api::statistics::Statistics;

use super::{Membership, RemoteNode, describe_member, is_in};
use crate::cli::Failure;

/// The member that is kept without `--keep`: the one whose identity file this command uses, which therefore is the
/// operator's own. A node behind `--url` does not qualify, because it could be one that an attacker added.
pub(super) async fn local_member<'a>(node: &RemoteNode, known: &'a Membership) -> Option<&'a Member> {
    let id = node.local_identity()?.0.to_string();
    let local =
        known.members.iter().find(|member| member.node_id == id && member.member && !member.by_cluster_key)?;

    // A restored node may have been expelled since its backup.
    let statistics = node.get::<Statistics>("/api/gossip/stats").await.ok()?;
    (statistics.unconfirmed != Some(true)).then_some(local)
}

/// Requires one decision about each member that the cluster key has not admitted.
pub(super) fn check_choice(known: &Membership, kept: &[&Member], leaving: &[&Member]) -> Result<(), Failure> {
    if let Some(both) = kept.iter().find(|member| is_in(member, leaving)) {
        return Err(Failure::Usage(format!("--keep names {}, which is also among the nodes to expel", both.name)));
    }
    // A member that the cluster key never admitted may have been invented by a compromised node.
    let unverified = known
        .members
        .iter()
        .filter(|member| !member.by_cluster_key && !is_in(member, leaving) && !is_in(member, kept));
    let unverified: Vec<String> = unverified.map(describe_member).collect();
    if !unverified.is_empty() {
        return Err(Failure::Usage(format!(
            "these members were admitted without the cluster key, so a compromised node could have added \
             them:\n  {}\n\
             For each one, either pass --keep NODE or add it to the nodes to expel",
            unverified.join("\n  ")
        )));
    }
    Ok(())
}

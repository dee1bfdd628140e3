//! `symbolon node renew`, which signs all memberships again and resets the roster.

use std::cmp::Reverse;

use serde_json::json;
use symbolon_api::members::{Member, Statements};
use symbolon_api::statistics::Statistics;
use symbolon_core::config::MAX_OUT;
use symbolon_core::state::StatementKind;
use symbolon_core::time::Wall;

use super::{Membership, STATEMENTS_PATH, describe_member, send_statements, sign_statement};
use crate::cli::Failure;
use crate::cli::live::connection::RemoteNode;
use crate::cli::live::{WaitArgs, submit_change};

/// A reset is also the remedy when the cluster has reached [`MAX_OUT`], so it cannot retain every removal.
const MAX_RETAINED_REMOVALS: usize = MAX_OUT / 2;

pub(super) async fn renew_memberships(node: &RemoteNode, keep_history: bool, wait: &WaitArgs) -> Result<(), Failure> {
    if node.get::<Statistics>("/api/gossip/stats").await?.unconfirmed == Some(true) {
        let problem = "this node's database is unconfirmed, so its list of members may be outdated";
        return Err(Failure::Failed(format!("{problem}: run the command on another member")));
    }
    let key = Membership::read(node).await?.prompt_key()?;
    let mut known = Membership::read(node).await?;
    // A reset would undo the joins and expulsions that this node has missed, so every member must respond first.
    let mut may_reset = false;
    if let Some(own) = known.members.iter().find(|member| member.is_self && !keep_history) {
        let body =
            json!(Statements { statements: vec![sign_statement(&*key, StatementKind::Admit, own, known.time)?] });
        let all = WaitArgs { wait: Some("all".into()), timeout: None };
        let receipt = submit_change(node, ("POST", STATEMENTS_PATH), Some(&body), &all).await?.receipt;
        known = Membership::read(node).await?;
        may_reset = known.members.iter().all(|member| member.is_self || receipt.held_by.contains(&member.node_id));
    }
    if !may_reset && !keep_history {
        eprintln!(
            "symbolon: warning: not all members responded, so the records and tokens of former members, and open \
             invitations, are kept: to remove them, start or expel the other members, and run the command again"
        );
    }
    // The `Reset` statement is sent last: until it arrives, older statements stay valid. It must follow the last one.
    let time = Wall(known.time.0.saturating_add(u64::from(may_reset)));
    let reset = known.members.first().filter(|_| may_reset);
    let reset = reset.map(|member| sign_statement(&*key, StatementKind::Reset, member, time));
    let (members, orphans): (Vec<&Member>, Vec<&Member>) = known.members.iter().partition(|member| member.member);
    for orphan in orphans.into_iter().map(describe_member) {
        eprintln!(
            "symbolon: warning: {orphan} lost its membership with its inviter, and is not renewed: expel it, or keep \
             it with `symbolon node expel INVITER --keep NODE`"
        );
    }
    let all = members.into_iter().map(|member| sign_statement(&*key, StatementKind::Admit, member, time));
    let former = if may_reset { retained_removals(&known, time) } else { Vec::new() };
    let removals = former.into_iter().map(|member| sign_statement(&*key, StatementKind::Remove, member, time));
    let signed = all.chain(removals).chain(reset).collect::<Result<_, _>>()?;
    send_statements(node, signed, wait, "re-signed all memberships").await
}

/// The former members whose removal is signed again with a reset at `time`. Without that, a later renewal on a node
/// with an outdated list of members would readmit them.
pub(super) fn retained_removals(known: &Membership, time: Wall) -> Vec<&Member> {
    // A reset does not erase an admission that a fast clock has dated later.
    let outlasts_reset = |member: &&Member| member.admitted_at_ms.is_some_and(|at| Wall(at) >= time);
    let (mut retained, mut optional): (Vec<_>, Vec<_>) =
        known.expelled.iter().chain(&known.departed).partition(outlasts_reset);

    // Expelled nodes go first, because they may be compromised. Nodes from before the previous reset have no admission.
    optional.sort_by_key(|member| Reverse(member.admitted_at_ms.is_some()));
    optional.truncate(MAX_RETAINED_REMOVALS.saturating_sub(retained.len()));

    retained.extend(optional);
    retained
}

#[cfg(test)]
mod tests {
    use super::*;

    fn former(name: &str, admitted_at_ms: Option<u64>) -> Member {
        let member = json!({
            "node_id": name, "name": name, "address": null, "self": false, "member": false, "brought_in_by": [],
            "status": "left", "by_cluster_key": false, "admitted_at_ms": admitted_at_ms,
        });
        serde_json::from_value(member).unwrap()
    }

    #[test]
    fn reset_at_the_limit_drops_removals_from_earlier_resets_first() {
        let mut expelled = vec![former("old", None); MAX_OUT];
        expelled.push(former("expelled", Some(1)));
        let known = Membership {
            members: Vec::new(),
            departed: vec![former("departed", Some(2)), former("postdated", Some(11))],
            expelled,
            rejected: Vec::new(),
            cluster_key: None,
            time: Wall(10),
        };

        let names: Vec<&str> = retained_removals(&known, known.time).iter().map(|it| it.name.as_str()).collect();
        assert_eq!(names.len(), MAX_RETAINED_REMOVALS);
        assert_eq!(names[..4], ["postdated", "expelled", "departed", "old"]);
    }
}

//! `symbolon node rotate-key`, which replaces the cluster key that one node trusts.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use symbolon_api::members::{KeyReplacementResult, Member, Statements};
use symbolon_core::crypto::SigningKey;
use symbolon_core::state::StatementKind;
use symbolon_core::time::Wall;
use symbolon_server::crypto::provider as crypto;
use zeroize::Zeroizing;

use super::renew::retained_removals;
use super::{
    BATCH_SIZE, Membership, STATEMENTS_PATH, describe_member, find_member, is_in, key_notice, read_key,
    sign_statement,
};
use crate::cli::Failure;
use crate::cli::live::connection::{RemoteNode, now};
use crate::cli::live::show;

/// The arguments of `symbolon node rotate-key`.
#[derive(clap::Args)]
pub(in crate::cli) struct RotateKeyArgs {
    /// Ask for the key that this command created on another member, instead of creating one.
    #[arg(long)]
    existing: bool,
    /// Keep this member, or readmit one that the old key has expelled. Can be repeated.
    #[arg(long, value_name = "NODE")]
    keep: Vec<String>,
    /// Permanently expel this member. Can be repeated.
    #[arg(long, value_name = "NODE")]
    expel: Vec<String>,
}

/// What the new key decides about the members.
struct Decisions<'a> {
    own: &'a Member,
    kept: Vec<&'a Member>,
    expelled: Vec<&'a Member>,
}

impl<'a> Decisions<'a> {
    fn new(args: &RotateKeyArgs, known: &'a Membership, own_id: &str) -> Result<Decisions<'a>, Failure> {
        // A stolen key may have expelled genuine members, this one included.
        let find = |name: &str| match known.find_node_to_keep(name) {
            Err(_) if known.expelled.iter().any(|it| it.node_id == name || it.name == name) => {
                find_member(&known.expelled, name)
            }
            found => found,
        };
        let find_all = |names: &[String]| names.iter().map(|name| find(name)).collect::<Result<Vec<_>, _>>();

        let own = find(own_id)?;
        let mut kept = find_all(&args.keep)?;
        kept.retain(|member| member.node_id != own_id);
        kept.push(own);

        let expelled = find_all(&args.expel)?;
        match expelled.iter().find(|member| is_in(member, &kept)) {
            Some(both) => {
                Err(Failure::Usage(format!("--expel names {}, which is this node or named by --keep", both.name)))
            }
            None => Ok(Decisions { own, kept, expelled }),
        }
    }

    fn sign(&self, key: &dyn SigningKey, time: Wall) -> Result<Vec<String>, Failure> {
        let admissions = self.kept.iter().map(|member| sign_statement(key, StatementKind::Admit, member, time));
        let removals = self.expelled.iter().map(|member| sign_statement(key, StatementKind::Remove, member, time));
        admissions.chain(removals).collect()
    }
}

pub(super) async fn rotate_key(node: &RemoteNode, args: RotateKeyArgs) -> Result<(), Failure> {
    let Some((id, _)) = node.local_identity() else {
        let message =
            "the cluster key can only be replaced on the node's host: run this command there, without --url";
        return Err(Failure::Usage(message.into()));
    };
    let known = Membership::read(node).await?;
    if known.cluster_key.is_none() {
        return Err(Failure::Failed("this node has no cluster key: run `symbolon node create-key`".into()));
    }
    let decisions = Decisions::new(&args, &known, &id.to_string())?;

    let (created, key) = if args.existing {
        let problem = "that is not a cluster key: enter the key that `symbolon node rotate-key` printed";
        (None, read_key("New cluster key")?.ok_or_else(|| Failure::Failed(problem.into()))?)
    } else {
        let (secret, key) = crypto::production().generate_signing_key();
        (Some(Zeroizing::new(URL_SAFE_NO_PAD.encode(&secret[..]))), key)
    };
    // The node's date for statements is not used, because the old key may have moved it into the future.
    let time = now();
    let statements = decisions.sign(&*key, time)?;
    submit(node, &*key, &statements, &known, args.existing).await?;

    // The key is shown before anything else can fail, because this is its only copy.
    report(node, &decisions, created.as_deref().map(String::as_str))?;
    if args.existing {
        // Only the first member repeats earlier removals. Any other could undo that member's --keep.
        return Ok(());
    }
    let former = retained_removals(&known, Wall(u64::MAX)).into_iter().filter(|it| !is_in(it, &decisions.kept));
    let removals = former.map(|member| sign_statement(&*key, StatementKind::Remove, member, time));
    for batch in removals.collect::<Result<Vec<_>, _>>()?.chunks(BATCH_SIZE) {
        node.call(("POST", STATEMENTS_PATH), Some(&json!(Statements { statements: batch.to_vec() }))).await?;
    }
    Ok(())
}

/// Succeeds if the node now trusts `key`.
async fn submit(
    node: &RemoteNode,
    key: &dyn SigningKey,
    statements: &[String],
    known: &Membership,
    is_existing: bool,
) -> Result<(), Failure> {
    let body = json!(Statements { statements: statements.to_vec() });
    let public = Some(URL_SAFE_NO_PAD.encode(key.public()));
    let KeyReplacementResult { undecided } = match node.call(("PUT", "/api/admin/members/key"), Some(&body)).await {
        Ok(response) => response.decode()?,
        Err(failure) => {
            // The response may have been lost after the node accepted the key.
            let current = Membership::read(node).await.ok().and_then(|now| now.cluster_key);
            return if current == public && current != known.cluster_key { Ok(()) } else { Err(failure) };
        }
    };
    if undecided.is_empty() {
        return Ok(());
    }

    let describe = |id: &String| match known.expelled.iter().find(|member| member.node_id == *id) {
        Some(member) => format!("{}, which the old key has expelled", describe_member(member)),
        None => known.find(id).map_or_else(|_| id.clone(), describe_member),
    };
    let cause = match is_existing {
        true => "this node needs your decision about these members (unless you mistyped the key)",
        false => "anyone with the old key could have added these members",
    };
    Err(Failure::Usage(format!(
        "{cause}:\n  {}\nFor each one, pass --keep NODE or --expel NODE. Nothing has changed",
        undecided.iter().map(describe).collect::<Vec<_>>().join("\n  ")
    )))
}

fn report(node: &RemoteNode, decisions: &Decisions<'_>, created: Option<&str>) -> Result<(), Failure> {
    if node.json {
        return show::json(&json!({ "cluster_key": created }));
    }
    if let Some(key) = created {
        show::line(&key_notice(key))?;
    }

    show::line(&format!("{} now trusts only the new cluster key.", show::printable(&decisions.own.name)))?;
    if created.is_some() && decisions.kept.len() > 1 {
        show::line("Run `symbolon node rotate-key --existing` on the host of every other member now.")?;
    }
    if !decisions.expelled.is_empty() {
        let ids: Vec<&str> = decisions.expelled.iter().map(|member| member.node_id.as_str()).collect();
        show::line(&format!(
            "Stop the expelled nodes, and remove them from your load balancer. If one was not yours, run `symbolon node expel --compromised {}` once all members have the \
             new key.",
            ids.join(" ")
        ))?;
    }
    Ok(())
}

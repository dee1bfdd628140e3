//! Commands that manage cluster membership. Inviting and leaving need no key; expelling a node needs the cluster key.

mod keep;
mod renew;
mod rotate_key;

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clap::Subcommand;
use serde_json::{Value, json};
use symbolon_api::members::{Founding, LeaveResult, Member, MemberList, NodeInvitation, Statements};
use symbolon_api::sessions::RevokedSessions;
use symbolon_api::settings::SettingsList;
use symbolon_api::statistics::Statistics;
use symbolon_api::users::UserBody;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::SigningKey;
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::changed::SinceArgs;
use super::connection::{RemoteNode, now, path_segment};
use super::issuer_warning::IssuerWarning;
use super::password::{self, MAX_REQUIRED_CHARS};
use super::rejection::invalid_field;
use super::show::{self, column, field};
use super::{WaitArgs, apply_change, ca_key, invitations};
use crate::cli::{Failure, prompt_for_password};
use symbolon_server::cluster::cluster_file::ClusterFile;
use symbolon_server::crypto::provider as crypto;

/// How long a leaving node waits until other members have vouched for the nodes that it invited, and the pause between
/// two checks.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The maximum number of membership statements in one request.
const BATCH_SIZE: usize = 16;
const STATEMENTS_PATH: &str = "/api/admin/members/statements";
/// The lengths at which a generated password is tried. Only the node knows the policy that it enforces.
const PASSWORD_LENGTHS: [usize; 4] = [24, 32, 64, MAX_REQUIRED_CHARS];

#[derive(Subcommand)]
pub(in crate::cli) enum NodeCommand {
    /// Create an invitation for `symbolon serve --join`. It admits one node, and expires after one hour.
    Invite,
    /// List the node invitations that have not expired.
    Invitations,
    /// Revoke a node invitation that has not been used.
    RevokeInvitation {
        /// The invitation's ID, or the invitation itself.
        invitation: String,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Create the cluster key on a node that was set up in the browser, without creating an invitation.
    ///
    /// Run it on the node's host. The first `symbolon node invite` also creates the key if there is none.
    CreateKey,
    /// Replace a stolen or lost cluster key. Users, apps and sessions are unaffected.
    ///
    /// Run it on one member's host, where it creates the new key, and then with --existing on every other member's host.
    RotateKey(rotate_key::RotateKeyArgs),
    /// Set the address at which peers reach this node. The issuer URL stays the same.
    ///
    /// Run it on the node's host, and then restart the node. It changes http.address in the configuration file.
    SetAddress {
        /// A URL, host name or IP address that leads only to this node. Defaults to the machine's primary IP address.
        address: Option<String>,
    },
    /// List the cluster's members, and who admitted each one.
    List,
    /// Permanently remove this node from the cluster.
    ///
    /// Its tokens stay valid until they expire. If the node has the CA key, run `symbolon node copy-ca-key` first. To
    /// rejoin, the node requires a new identity and an empty database.
    Leave,
    /// Copy the cluster CA's key from this node to another member, which can then renew certificates too.
    ///
    /// Run it on the host of a node that has the key.
    CopyCaKey {
        /// The name or ID of the member.
        #[arg(value_name = "NODE")]
        to: String,
    },
    /// Permanently expel nodes from the cluster. Requires the cluster key.
    ///
    /// Members reject all messages from an expelled node.
    Expel(ExpelArgs),
    /// List recently changed entries, such as users and apps, and who changed them, according to this node's audit log.
    ///
    /// After expelling a node, run this command on every member, because each may have received different changes.
    Changed(SinceArgs),
    /// Re-sign every membership with the cluster key.
    ///
    /// Afterwards no member depends on the node that invited it, so any node can leave.
    Renew {
        /// Keep the records of former members and open invitations. Otherwise, the unexpired tokens of nodes that
        /// left become invalid. The records are always kept if a member does not respond.
        #[arg(long)]
        keep_history: bool,
        #[command(flatten)]
        wait: WaitArgs,
    },
    /// Accept this node's lost or restored database as authoritative when no peer can confirm it.
    ///
    /// Signs out all users, and revokes all grants, links, invitations and keys in the whole cluster.
    AcceptDatabase(WaitArgs),
    /// Report that this node's database is an older copy, such as after reverting its machine to a snapshot.
    ///
    /// The node stops serving until a peer confirms its database, or you restore a backup or accept the database. Run
    /// it on the node's host, if possible before you start the node.
    MarkRolledBack,
    /// Return this node to the cluster after it detected a clone of itself.
    ///
    /// First stop the other copy permanently. Run it on the host of the copy that you keep.
    ClearClone,
    /// Stop waiting for unreachable peers after a long absence or a restore.
    ///
    /// Revokes nothing. Changes that only those peers have, including revocations, do not apply until they return.
    Resume {
        /// After a restore: the name or ID of a current member to synchronize with.
        #[arg(long, value_name = "NODE")]
        from: Option<String>,
    },
}

/// The arguments of `symbolon node expel`.
#[derive(clap::Args)]
pub(in crate::cli) struct ExpelArgs {
    /// The names or IDs of the nodes to expel.
    #[arg(required = true, value_name = "NODE")]
    nodes: Vec<String>,
    /// Keep this member even though its membership was not signed with the cluster key. Can be repeated.
    ///
    /// The node on whose host you run the command is kept automatically.
    #[arg(long, value_name = "NODE")]
    keep: Vec<String>,
    /// Treat the nodes as compromised: revoke all sessions, replace the wrapping keys, and reset the passwords and
    /// second factors of all administrators.
    #[arg(long)]
    compromised: bool,
    #[command(flatten)]
    since: SinceArgs,
    #[command(flatten)]
    wait: WaitArgs,
}

/// The cluster's membership, as the queried node reports it.
struct Membership {
    members: Vec<Member>,
    /// Nodes that left by themselves. An attacker who stole a node may have made it leave.
    departed: Vec<Member>,
    /// Nodes that were expelled with the cluster key.
    expelled: Vec<Member>,
    /// Invitees of former members that have contacted the node. An expelled node may have invented them.
    rejected: Vec<Member>,
    cluster_key: Option<String>,
    /// The date for new statements. Nodes ignore those from before the last reset, and this host's clock may be wrong.
    time: Wall,
}

impl NodeCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            NodeCommand::Invite => {
                let invite = async || node.call(("POST", "/api/admin/members/invite"), None).await;
                // The warning comes first, because the cluster key's message leads directly to the invitation.
                // Once the node has a peer, `status` reports the problem.
                IssuerWarning::fetch(node).await.iter().filter(|it| !it.has_peers).for_each(IssuerWarning::print);
                warn_if_unconfirmed(node).await;
                super::keys::warn_of_key_caches(node, "a new node signs with new keys").await;
                ca_key::advise_before_invitation(node).await;
                let (mut reply, mut key) = (invite().await, None);
                if reply.is_err() {
                    key = init_cluster_key(node).await?;
                }
                if let Some(key) = &key {
                    if !node.json {
                        eprintln!("{}\nInvitation:", *key_notice(key));
                    }
                    reply = invite().await;
                }
                let mut reply = reply?;
                let NodeInvitation { invitation, .. } = reply.decode()?;
                if let Some(key) = key.filter(|_| node.json) {
                    reply.json["cluster_key"] = json!(&*key);
                }
                match node.json {
                    true => show::json(&reply.json),
                    false => show::line(&invitation),
                }
            }
            NodeCommand::Invitations => invitations::list_node_invitations(node).await,
            NodeCommand::RevokeInvitation { invitation, wait } => {
                invitations::revoke_node_invitation(node, &invitation, &wait).await
            }
            NodeCommand::CreateKey => create_key(node).await,
            NodeCommand::RotateKey(args) => rotate_key::rotate_key(node, args).await,
            NodeCommand::SetAddress { .. } => unreachable!("`run_members` handles it without contacting the node"),
            NodeCommand::List if node.json => {
                let members =
                    node.call(("GET", "/api/admin/members"), None).await?.decode_items::<Member>("members")?;
                show::json(&members.into_iter().map(|(_, json)| json).collect())
            }
            NodeCommand::List => Membership::read(node).await?.show(),
            NodeCommand::Changed(since) => since.fetch_change_report(node, &[]).await?.print_entries(node),
            NodeCommand::MarkRolledBack => super::recovery::mark_rolled_back(node).await,
            NodeCommand::ClearClone => super::recovery::clear_clone(node).await,
            NodeCommand::Resume { from } => super::recovery::resume(node, from).await,
            NodeCommand::AcceptDatabase(wait) => super::recovery::accept_database(node, &wait).await,
            NodeCommand::Leave => leave_cluster(node).await,
            NodeCommand::CopyCaKey { to } => ca_key::copy(node, Membership::read(node).await?.find(&to)?).await,
            NodeCommand::Expel(expulsion) => expel_nodes(node, expulsion).await,
            NodeCommand::Renew { keep_history, wait } => renew::renew_memberships(node, keep_history, &wait).await,
        }
    }
}

/// False if the request fails.
async fn is_unconfirmed(node: &RemoteNode) -> bool {
    node.get::<Statistics>("/api/gossip/stats").await.is_ok_and(|stats| stats.unconfirmed == Some(true))
}

async fn warn_if_unconfirmed(node: &RemoteNode) {
    if is_unconfirmed(node).await {
        eprintln!(
            "symbolon: warning: this node's database is unconfirmed, and a new node cannot confirm it.\n  Connect \
             this node to a peer with an intact database first. `symbolon node accept-database` is the alternative, \
             but revokes this invitation. See docs/operate/recovery.md."
        );
    }
}

async fn create_key(node: &RemoteNode) -> Result<(), Failure> {
    if node.local_identity().is_none() {
        let message = "the cluster key can only be created on the node's host: run this command there, without --url";
        return Err(Failure::Usage(message.into()));
    }
    let exists = "the cluster key already exists: to add a node, run `symbolon node invite` or use the console";
    let key = init_cluster_key(node).await?.ok_or_else(|| Failure::Failed(exists.into()))?;
    if node.json { show::json(&json!({ "cluster_key": &*key })) } else { show::line(&key_notice(&key)) }
}

fn key_notice(key: &str) -> Zeroizing<String> {
    Zeroizing::new(format!(
        "The cluster key is {key} (shown only once).\n\
         You need it to expel a compromised node. Protect it like a CA key, and do not store it on a node."
    ))
}

/// Gives a lone node on this machine its cluster key, if it was set up without one. The caller must print the key.
async fn init_cluster_key(node: &RemoteNode) -> Result<Option<Zeroizing<String>>, Failure> {
    let Some((id, file)) = node.local_identity() else { return Ok(None) };
    if Membership::read(node).await?.cluster_key.is_some() {
        return Ok(None);
    }
    let (secret, key) = crypto::production().generate_signing_key();
    let first = Statement::sign(&*key, &key.public(), (StatementKind::Admit, id), None, now());
    let statement = URL_SAFE_NO_PAD.encode(first.to_bytes());
    if let Err(refusal) = node.call(("POST", "/api/admin/members/found"), Some(&json!(Founding { statement }))).await
    {
        // The response may have been lost after the node accepted the key. The key must then still be shown, because
        // this is its only copy.
        let current = Membership::read(node).await.ok().and_then(|known| known.cluster_key);
        if current != Some(URL_SAFE_NO_PAD.encode(key.public())) {
            return Err(refusal);
        }
    }
    let encoded = Zeroizing::new(URL_SAFE_NO_PAD.encode(&secret[..]));
    // Without the cluster file the node finds the key on its disk, and writes the file when it starts again.
    if let Err(problem) = (ClusterFile { key: key.public(), statements: vec![first] }).write(file) {
        eprintln!(
            "symbolon: cannot write {}: {problem}; the node will write the file at its next start",
            file.display()
        );
    }
    Ok(Some(encoded))
}

async fn leave_cluster(node: &RemoteNode) -> Result<(), Failure> {
    // Members answer no queries from a node that has left.
    let holders = ca_key::holders(node).await;
    let started = tokio::time::Instant::now();
    loop {
        let response = node.call(("POST", "/api/admin/members/leave"), None).await?;
        let LeaveResult { state, resting_on_it, audit_log } = response.decode()?;
        if state == "left" && audit_log.as_deref() != Some("complete") {
            eprintln!(
                "symbolon: warning: no peer has received this node's whole audit log: before you stop the node, save \
                 the output of `symbolon audit --here --json --limit 500000`"
            );
        }
        let has_only_ca_key = state == "left" && ca_key::report_after_leaving(holders.as_ref());
        let dependents = node.format_node_names(&resting_on_it.unwrap_or_default()).await;
        match state.as_str() {
            "left" if node.json => return show::json(&response.json),
            "left" if audit_log.as_deref() == Some("failed") => {
                return show::line(
                    "left the cluster, but other members may lack this node's latest changes: keep it running until \
                     `symbolon node list` on another member shows that it has left",
                );
            }
            "left" if has_only_ca_key => return show::line("left the cluster: stop this node, and save its CA key"),
            "left" => return show::line("left the cluster: stop this node, and delete its identity and data"),
            "waits" if audit_log.is_some() || started.elapsed() < LEAVE_TIMEOUT => {
                tokio::time::sleep(POLL_INTERVAL).await
            }
            "waits" => {
                let problem = "still depend on this node for their membership, and none of the members that could \
                     re-sign it is reachable";
                return Err(Failure::Failed(format!("members{dependents} {problem}: try again later")));
            }
            _ => {
                let remedy = "run `symbolon node renew --keep-history` first, which requires the cluster key";
                return Err(Failure::Failed(format!(
                    "members{dependents} depend on this node for their membership: {remedy}"
                )));
            }
        }
    }
}

async fn expel_nodes(
    node: &RemoteNode,
    ExpelArgs { nodes, keep, compromised, since, wait }: ExpelArgs,
) -> Result<(), Failure> {
    if compromised && node.has_cluster_credentials() {
        let message = "--compromised revokes all sessions and API tokens, including the one that --url uses: run the command on a \
         member's host";
        return Err(Failure::Usage(message.into()));
    }
    let known = Membership::read(node).await?;
    let mut kept = keep.iter().map(|name| known.find_node_to_keep(name)).collect::<Result<Vec<_>, _>>()?;
    let may_repeat =
        compromised || !known.rejected.is_empty() || known.members.iter().any(|member| !member.by_cluster_key);
    let leaving =
        nodes.iter().map(|name| known.find_node_to_expel(name, may_repeat)).collect::<Result<Vec<_>, _>>()?;
    let local = keep::local_member(node, &known).await;
    kept.extend(local.filter(|member| !is_in(member, &kept) && !is_in(member, &leaving)));
    keep::check_choice(&known, &kept, &leaving)?;
    // Such a member would ignore the expulsion, and keep exchanging changes and keys with the node.
    let is_behind = |member: &&Member| member.has_other_cluster_key && !is_in(member, &leaving);
    if let Some(member) = known.members.iter().find(is_behind) {
        return Err(Failure::Failed(format!(
            "{} trusts another cluster key: first run `symbolon node rotate-key --existing` on every member that lacks \
             the new key, or expel that member too",
            describe_member(member)
        )));
    }
    if !kept.is_empty() && is_unconfirmed(node).await {
        eprintln!(
            "symbolon: warning: this node's database is unconfirmed, so --keep can readmit a node that was expelled \
             since: if another member is running, use that one"
        );
    }
    let key = known.prompt_key()?;
    // Entering the key can take minutes, and the expulsion must also end the invitations from that time.
    let signed = Membership::read(node).await?.sign_expulsion(&*key, &kept, &leaving, compromised)?;
    let out: Vec<String> = leaving.iter().map(|member| describe_member(member)).collect();
    let expelled = send_statements(node, signed, &wait, &format!("expelled {}", out.join(", "))).await;
    // A slow peer must not delay the resets.
    if !matches!(expelled, Ok(()) | Err(Failure::Unreplicated(_))) {
        return expelled;
    }
    let ids: Vec<&str> = leaving.iter().map(|member| member.node_id.as_str()).collect();
    let staying: Vec<&Member> = known.members.iter().filter(|member| !is_in(member, &leaving)).collect();
    let advice = address_advice(&leaving, &staying);
    if !compromised {
        expelled?;
        print_expel_advice(node, &advice.await)?;
        ca_key::advise_after_expulsion(node, false).await;
        return if since.is_given() {
            since.fetch_change_report(node, &ids).await?.print_entries(node)
        } else {
            Ok(())
        };
    }
    // The changed entries are read first, because the next steps change entries, too.
    let changed = since.fetch_change_report(node, &ids).await;
    let mut steps = reset_after_compromise(node, &out, advice).await;
    steps.push(changed.and_then(|changed| changed.print_entries(node)));
    ca_key::advise_after_expulsion(node, true).await;
    let problems: Vec<&str> = steps.iter().filter_map(|step| step.as_ref().err()).map(Failure::message).collect();
    if problems.is_empty() {
        return expelled;
    }
    Err(Failure::Failed(format!(
        "the nodes were expelled, but these steps failed:\n  {}\nTo finish, run the same command again",
        problems.join("\n  ")
    )))
}

fn is_in(member: &Member, list: &[&Member]) -> bool {
    list.iter().any(|other| other.node_id == member.node_id)
}

/// What to do with the address of each expelled node. A replacement may have taken it over.
async fn address_advice(expelled: &[&Member], staying: &[&Member]) -> String {
    let mut advice = Vec::new();
    for member in expelled {
        let Some(address) = member.address.as_deref() else {
            advice.push("Remove the node from your load balancer, and stop it.".to_owned());
            continue;
        };
        let announced = staying.iter().find(|other| other.address.as_deref() == Some(address));
        let answering = super::status::fetch_statistics(address).await.map(|statistics| statistics.node_id);
        let owner = answering.or_else(|| announced.map(|other| other.node_id.clone()));
        advice.push(match owner.filter(|id| *id != member.node_id) {
            Some(id) => format!("{address} now belongs to another node ({}): keep it running.", show::printable(&id)),
            None => format!("Remove {address} from your load balancer, and stop Symbolon there."),
        });
    }
    advice.join(" ")
}

/// Prints the manual steps that remain after a node was expelled.
fn print_expel_advice(node: &RemoteNode, address_advice: &str) -> Result<(), Failure> {
    if node.json {
        return Ok(());
    }
    show::line(&format!(
        "{address_advice} An expelled node keeps issuing tokens until it reaches a member of its own version.\n\
         If the node may have been compromised, run this command again with --compromised."
    ))
}

/// Invalidates everything that an attacker with a stolen node may have read or made, as far as a command can.
/// Every step can be repeated, and runs even if an unrelated one has failed. Returns the outcome of each.
async fn reset_after_compromise(
    node: &RemoteNode,
    out: &[String],
    address_advice: impl Future<Output = String>,
) -> Vec<Result<(), Failure>> {
    let done = "revoked all sessions, and replaced the wrapping keys";
    let ended = apply_change(node, ("DELETE", "/api/admin/sessions"), None, &WaitArgs::default(), done).await;
    let mut steps = Vec::new();
    match ended.and_then(|reply| Ok(reply.decode::<RevokedSessions>()?)) {
        Ok(RevokedSessions { administrators }) => {
            for name in &administrators {
                let named = |failure: Failure| format!("cannot reset administrator {name}: {}", failure.message());
                steps.push(reset_administrator(node, name).await.map_err(named).map_err(Failure::Failed));
            }
        }
        Err(failure) => steps.push(Err(failure)),
    }
    steps.push(list_secrets(node).await);
    steps.push(super::saml::report_compromise(node).await);
    steps.push(advise_after_compromise(node, out, &address_advice.await));
    steps
}

/// The password is replaced first, so that an interruption never leaves the old one without its second factor.
async fn reset_administrator(node: &RemoteNode, name: &str) -> Result<(), Failure> {
    let user = format!("/api/admin/users/{}", path_segment(name));
    let mut password = Zeroizing::default();
    for chars in PASSWORD_LENGTHS {
        password = password::generate(chars);
        let update = UserBody { password: Some(password.clone()), ..UserBody::default() };
        match node.call(("PATCH", &user), Some(&json!(update))).await {
            Ok(_) => break,
            Err(Failure::Rejected(error))
                if chars < MAX_REQUIRED_CHARS && invalid_field(&error) == Some("password") => {}
            Err(failure) => return Err(failure),
        }
    }
    node.call(("DELETE", &format!("{user}/factors")), None).await?;
    let password = password.as_str();
    match node.json {
        true => show::json(&json!({ "administrator": name, "password": password })),
        false => show::line(&format!("administrator {name} has the password {password}, and no second factor")),
    }
}

fn advise_after_compromise(node: &RemoteNode, out: &[String], address_advice: &str) -> Result<(), Failure> {
    if node.json {
        return Ok(());
    }
    show::line(&format!(
        "If a policy requires two-factor authentication, each administrator also needs an enrollment link: run \
         `symbolon user link NAME`.\n\
         Also replace the secrets that an attacker could have read on {}: users' passwords and TOTP secrets, client \
         secrets, the TLS key and any CA key. {address_advice}\n\
         Review the changes below, and use a backup to revert any that are not legitimate. Run `symbolon \
         node changed` on the other members too, because each lists only the changes that it received. If a member is \
         unreachable, run this command again when it is back, because it may know other administrators.",
        out.join(", ")
    ))
}

/// Lists the secrets of the cluster-wide settings, which every member stores. With `--json` they go to standard error,
/// so that the output that scripts parse keeps its form.
async fn list_secrets(node: &RemoteNode) -> Result<(), Failure> {
    let list: SettingsList = node.get("/api/admin/settings").await?;
    let secrets: Vec<String> = list.cluster_secrets.iter().map(|name| show::printable(name)).collect();
    if secrets.is_empty() {
        return Ok(());
    }
    let advice = format!(
        "Rotate these secrets at the services that issued them, and save the new ones with `symbolon settings`:\n  {}",
        secrets.join("\n  ")
    );
    if node.json {
        eprintln!("symbolon: warning: {advice}");
        return Ok(());
    }
    show::line(&advice)
}

/// Describes a member by more than its name, which the member chose itself.
fn describe_member(member: &Member) -> String {
    let Member { name, node_id, address, brought_in_by, .. } = member;
    let by: Vec<&str> = brought_in_by.iter().map(String::as_str).collect();
    format!("{name} ({node_id}, at {}, admitted by {})", address.as_deref().unwrap_or("?"), by.join(" and "))
}

/// Sends statements of the cluster key to a node, in several requests. Only the last one waits for other nodes, which receive the earlier
/// statements before it.
async fn send_statements(node: &RemoteNode, signed: Vec<String>, wait: &WaitArgs, done: &str) -> Result<(), Failure> {
    let path = STATEMENTS_PATH;
    // The last request is full, so that an interruption does not separate the removals at the end.
    let (first, last) = signed.split_at(signed.len().saturating_sub(BATCH_SIZE));
    for batch in first.chunks(BATCH_SIZE) {
        node.call(("POST", path), Some(&json!(Statements { statements: batch.to_vec() }))).await?;
    }
    apply_change(node, ("POST", path), Some(&json!(Statements { statements: last.to_vec() })), wait, done)
        .await
        .map(drop)
}

impl Membership {
    async fn read(node: &RemoteNode) -> Result<Membership, Failure> {
        let MemberList { members, left, expelled, rejected, cluster_key, statement_time_ms, .. } =
            node.get("/api/admin/members").await?;
        let time = statement_time_ms.map_or_else(now, Wall);
        Ok(Membership { members, departed: left, expelled, rejected, cluster_key, time })
    }

    fn sign_expulsion(
        &self,
        key: &dyn SigningKey,
        kept: &[&Member],
        leaving: &[&Member],
        compromised: bool,
    ) -> Result<Vec<String>, Failure> {
        // Only the members that the operator named are admitted, because this node's list may be outdated. They go
        // first, or the queried node might be left alone in between.
        let admissions = kept.iter().map(|member| sign_statement(key, StatementKind::Admit, member, self.time));
        // A compromised node may have invented a member and made it leave, which keeps its signing keys valid.
        let departed = self.departed.iter().filter(|member| compromised && !is_in(member, leaving));
        let removals = departed.chain(leaving.iter().copied());
        admissions
            .chain(removals.map(|member| sign_statement(key, StatementKind::Remove, member, self.time)))
            .collect()
    }

    /// Prints the members, the rejected invitees, and the nodes that recently left or were expelled.
    fn show(&self) -> Result<(), Failure> {
        let gone = self.departed.iter().chain(&self.expelled).filter(|node| node.listed == Some(true));
        let row = |node: &Member| {
            let status = match node.status.as_str() {
                "expelled" => "expelled",
                _ if self.find_rejected(&node.node_id).is_some() => "rejected",
                "unknown" => "not a member",
                status => status,
            };
            json!(Member { status: status.to_owned(), ..node.clone() })
        };
        let members = self.members.iter().filter(|member| self.find_rejected(&member.node_id).is_none());
        let rows: Vec<Value> = members.chain(&self.rejected).chain(gone).map(row).collect();
        let by = column("admitted by", "brought_in_by");
        show::table(&[field("name"), field("node_id"), field("address"), column("state", "status"), by], &rows)
    }

    /// Asks the operator for the cluster key.
    fn prompt_key(&self) -> Result<Arc<dyn SigningKey>, Failure> {
        let key = read_key("Cluster key")?;
        let fits = |key: &Arc<dyn SigningKey>| self.cluster_key == Some(URL_SAFE_NO_PAD.encode(key.public()));
        let wrong = || {
            Failure::Failed(
                "wrong cluster key: enter the key that `symbolon init`, `symbolon node create-key`, the first \
                 `symbolon node invite` or the last `symbolon node rotate-key` printed"
                    .into(),
            )
        };
        key.filter(fits).ok_or_else(wrong)
    }

    fn find(&self, name: &str) -> Result<&Member, Failure> {
        find_member(&self.members, name)
    }

    /// Only the ID selects a rejected invitee, because an expelled node can invent one with any name.
    fn find_rejected(&self, id: &str) -> Option<&Member> {
        self.rejected.iter().find(|invitee| invitee.node_id == id)
    }

    fn find_node_to_keep(&self, name: &str) -> Result<&Member, Failure> {
        if let Some(invitee) = self.find_rejected(name) {
            return Ok(invitee);
        }
        self.find(name).map_err(|failure| self.explain_rejected_name(name, failure))
    }

    fn explain_rejected_name(&self, name: &str, otherwise: Failure) -> Failure {
        if self.rejected.iter().all(|invitee| invitee.name != name) {
            return otherwise;
        }
        Failure::Failed(format!(
            "{name:?} is the unverified name of a rejected node: pass its ID instead. Before you keep it, compare the \
             ID with the output of `symbolon node list` on that machine"
        ))
    }

    /// The node to expel: a member, a rejected invitee, or a node that left by itself. With `may_repeat`, also an
    /// expelled one.
    fn find_node_to_expel(&self, name: &str, may_repeat: bool) -> Result<&Member, Failure> {
        if let Some(invitee) = self.find_rejected(name) {
            return Ok(invitee);
        }
        let is_match = |member: &Member| member.node_id == name || member.name == name;
        if self.members.iter().any(is_match) {
            return find_member(&self.members, name);
        }
        match self.expelled.iter().any(is_match) && !self.departed.iter().any(is_match) {
            false => find_member(&self.departed, name).map_err(|failure| self.explain_rejected_name(name, failure)),
            true if may_repeat => find_member(&self.expelled, name),
            true => {
                let remedy = "if it was compromised, pass --compromised";
                Err(Failure::Failed(format!("{name} has already been expelled: {remedy}")))
            }
        }
    }
}

/// Asks the operator for a private cluster key. `None` if the input is not a key.
fn read_key(prompt: &str) -> Result<Option<Arc<dyn SigningKey>>, Failure> {
    let typed = prompt_for_password(prompt)?;
    let scalar = URL_SAFE_NO_PAD.decode(typed.trim()).ok().map(Zeroizing::new);
    let scalar = scalar.and_then(|bytes| <[u8; 32]>::try_from(bytes.as_slice()).ok().map(Zeroizing::new));
    Ok(scalar.and_then(|scalar| crypto::production().ecdsa.signing_key(&scalar)))
}

/// A node in a list, by its id or its name. Names are the nodes' own choice, so an id comes first.
fn find_member<'a>(list: &'a [Member], name: &str) -> Result<&'a Member, Failure> {
    let by_id: Vec<&Member> = list.iter().filter(|member| member.node_id == name).collect();
    let by_name: Vec<&Member> = list.iter().filter(|member| member.name == name).collect();
    match (by_id.as_slice(), by_name.as_slice()) {
        ([one], _) | ([], [one]) => Ok(one),
        (_, []) => {
            Err(Failure::Failed(format!("no current or former member is named {name:?}: see `symbolon node list`")))
        }
        (_, several) => {
            let several: Vec<String> = several.iter().map(|member| describe_member(member)).collect();
            Err(Failure::Failed(format!(
                "several members are named {name:?}, so use the node ID instead: {}",
                several.join(", ")
            )))
        }
    }
}

/// Signs a membership statement about this member with the cluster key, and encodes it.
fn sign_statement(key: &dyn SigningKey, kind: StatementKind, member: &Member, time: Wall) -> Result<String, Failure> {
    let node: Option<NodeId> = member.node_id.parse().ok();
    let node = node.ok_or_else(|| Failure::Failed("the node returned a member without a valid ID".into()))?;
    let signed = Statement::sign(key, &key.public(), (kind, node), None, time);
    Ok(URL_SAFE_NO_PAD.encode(signed.to_bytes()))
}

//! Reports what would be lost with a machine: a CA key without a copy, and private keys without a backup. Neither is
//! replicated, so the members are asked when an administrator views the status.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use symbolon_api::readiness::Condition;
use symbolon_base::backup::destination::full_backup_has_current_keys;
use symbolon_base::certificate::{CA_QUERY, CaReport, CertificateFiles};
use symbolon_base::runtime::task;
use symbolon_core::crdt::NodeId;
use symbolon_core::fault::Message;
use tokio::time::{Instant, timeout, timeout_at};

use super::backups;
use crate::app::App;
use crate::app::component::Component;
use crate::limit::BucketHashKey;
use crate::node_name::name_or_id;

/// How long a survey waits before it uses a member's previous report. A later response serves the next survey.
const SURVEY_TIMEOUT: Duration = Duration::from_millis(300);
/// The first survey of a member waits longer, because there is no previous report.
const FIRST_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// A member's response to [`CA_QUERY`].
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct KeyReport {
    #[serde(flatten)]
    ca: CaReport,
    #[serde(default)]
    offline_ca: bool,
    backup: Option<BackupReport>,
}

/// What a member's backups contain, and where they are.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct BackupReport {
    has_identity: bool,
    has_ca_key: bool,
    /// Whether scheduled backups go to the data directory.
    in_data_dir: bool,
    /// Whether the keys depend on a scheduled backup that has not run yet, or is failing.
    is_pending: bool,
}

impl KeyReport {
    pub(crate) fn of_this_node(app: &App) -> KeyReport {
        let ca = app.cluster_ca_files().as_ref().map(CertificateFiles::ca_report).unwrap_or_default();
        let Some(settings) = app.settings.node_settings() else { return KeyReport { ca, ..KeyReport::default() } };

        let is_scheduled = app.handle.view().backup_schedule().is_some();
        let is_working = backups::last_backup_time(app).is_some() && app.settings.backup_failure.load().is_none();
        let has_scheduled = is_scheduled && settings.backup_key_file.is_some();
        let manual = full_backup_has_current_keys(&settings);

        let backup = BackupReport {
            has_identity: has_scheduled || manual.is_some(),
            has_ca_key: ca.has_key && (has_scheduled || manual == Some(true)),
            in_data_dir: is_scheduled && settings.backup_dir.is_none(),
            is_pending: has_scheduled && !is_working && manual != Some(true),
        };
        KeyReport { ca, offline_ca: settings.tls_offline_ca, backup: Some(backup) }
    }

    /// Whether the node depends on a member with the CA key to renew its certificate.
    pub(crate) fn uses_cluster_ca(&self) -> bool {
        self.ca.ca_id().is_some() && !self.offline_ca
    }
}

/// The latest report of each other member, so that a warning neither appears nor clears because one is restarting.
/// `None` for a member that was asked, and has never responded.
struct PeerReports(Mutex<BTreeMap<NodeId, Option<KeyReport>>>);

impl Component for PeerReports {
    fn new(_: BucketHashKey) -> PeerReports {
        PeerReports(Mutex::default())
    }
}

fn peer_reports(app: &App) -> MutexGuard<'_, BTreeMap<NodeId, Option<KeyReport>>> {
    app.component::<PeerReports>().0.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn refresh_report(app: Arc<App>, node: NodeId) {
    if let Ok(Ok(response)) = timeout(QUERY_TIMEOUT, app.members.send_query(node, CA_QUERY, &[])).await
        && let Ok(report) = serde_json::from_slice(&response)
    {
        peer_reports(&app).insert(node, Some(report));
    }
}

struct MemberKeys {
    /// The member's name, or its ID if the name is ambiguous.
    name: String,
    report: KeyReport,
}

/// Whether the backups can rebuild the cluster after the loss of all its machines.
pub enum BackupCoverage {
    /// A member has a full backup, with the CA key if the cluster has one.
    Restorable,
    /// No such backup is known, but one is pending, or not all members have reported on theirs.
    Unknown,
    /// The backups lack private keys.
    Incomplete(Message),
    /// The scheduled backups would be lost with the database.
    InDataDir(Message),
}

/// The keys and backups of the members.
pub struct Redundancy {
    /// The members that have reported, starting with this node.
    members: Vec<MemberKeys>,
    has_all_members: bool,
}

impl Redundancy {
    /// Asks all members at once.
    pub async fn survey(app: &Arc<App>) -> Redundancy {
        let peers = app.members.other_members();
        let is_first = peers.iter().any(|node| !peer_reports(app).contains_key(node));
        let queries = Vec::from_iter(peers.iter().map(|node| task::spawn(refresh_report(app.clone(), *node))));
        let deadline = Instant::now() + if is_first { FIRST_SURVEY_TIMEOUT } else { SURVEY_TIMEOUT };
        for query in queries {
            timeout_at(deadline, query).await.ok();
        }

        let view = app.handle.view();
        let own = (view.identity.node, KeyReport::of_this_node(app));
        let mut reports = peer_reports(app);
        reports.retain(|node, _| peers.contains(node));
        let known =
            Vec::from_iter(peers.iter().filter_map(|node| Some((*node, reports.entry(*node).or_default().clone()?))));
        let has_all_members = known.len() == peers.len();

        let members = [own].into_iter().chain(known).map(|(node, report)| {
            let unique = view.nodes.get(&node).filter(|record| record.name == name_or_id(&view, node));
            MemberKeys { name: unique.map_or_else(|| node.to_string(), |record| record.name.to_string()), report }
        });
        Redundancy { members: members.collect(), has_all_members }
    }

    /// The members with this node's CA. There are none if the operator keeps that CA offline.
    fn ca_users(&self) -> Vec<&MemberKeys> {
        let ca = self.members[0].report.ca.ca_id();
        let users = Vec::from_iter(self.members.iter().filter(|member| member.report.ca.ca_id() == ca));
        if users.iter().all(|member| member.report.uses_cluster_ca()) { users } else { Vec::new() }
    }

    /// The recommendation to copy the CA key, if exactly one of several members has it.
    pub fn ca_key_warning(&self) -> Option<Message> {
        let (holders, others): (Vec<_>, Vec<_>) = self.ca_users().into_iter().partition(|it| it.report.ca.has_key);
        let [holder] = holders.as_slice() else { return None };
        let recipient = others.first().filter(|_| self.has_all_members)?;

        Some(Message::new(
            "ca_key_on_one_node",
            "only {holder} has the CA key, so losing that machine stops certificate renewals and leaves new \
             nodes untrusted: run `symbolon node copy-ca-key {recipient}` there, provided that the recipient is \
             equally well protected",
            &[&holder.name, &recipient.name],
        ))
    }

    /// Evaluates the backups of all members. One suffices, because the other members can be replaced.
    pub fn backup_coverage(&self) -> BackupCoverage {
        let holder = self.ca_users().into_iter().find(|member| member.report.ca.has_key);
        let reported = || self.members.iter().filter_map(|member| member.report.backup);
        let full = || reported().filter(|backup| backup.has_identity);
        let complete = || full().filter(|backup| backup.has_ca_key || holder.is_none());

        // A member that has not reported may have the only CA key.
        let is_ca_key_located = holder.is_some() || self.has_all_members;
        if is_ca_key_located && complete().any(|backup| !backup.in_data_dir && !backup.is_pending) {
            return BackupCoverage::Restorable;
        }
        if !self.has_all_members || reported().count() < self.members.len() {
            return BackupCoverage::Unknown;
        }
        if complete().any(|backup| !backup.in_data_dir) {
            // A failing backup has its own alarm.
            return BackupCoverage::Unknown;
        }
        if complete().next().is_some() {
            return BackupCoverage::InDataDir(backups::default_directory());
        }

        let node = &holder.unwrap_or(&self.members[0]).name;
        BackupCoverage::Incomplete(match full().next() {
            Some(_) => Message::new(
                "backup_lacks_ca_key",
                "no recorded backup has the current CA key: run `symbolon backup full.tar` on {node}, and store \
                 that file elsewhere",
                &[node],
            ),
            None if self.members.len() == 1 => backups::cannot_rebuild(),
            None => Message::new(
                "backup_cannot_rebuild_cluster",
                "the cluster cannot be rebuilt if all its machines are lost, because no recorded backup has a \
                 member's private keys: run `symbolon backup full.tar` on {node} and store that file elsewhere, \
                 or set `node.backup_key_file` there",
                &[node],
            ),
        })
    }

    /// The warnings for `symbolon status`. Backups are evaluated only if an administrator relies on scheduled ones.
    pub(crate) fn warnings(&self, has_schedule: bool) -> Vec<Condition> {
        let warning = |name: &str, message: Message| Condition { name: name.to_owned(), detail: message.text };
        let mut warnings = Vec::from_iter(self.ca_key_warning().map(|it| warning("ca_key_on_one_node", it)));
        if has_schedule && let BackupCoverage::Incomplete(message) = self.backup_coverage() {
            warnings.push(warning("backup_incomplete", message));
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each member is its CA's letter, or `-` for another kind of certificate, and these flags: `k` has the key, `o`
    /// sets `tls.offline_ca`, `i` and `c` have the identity and the CA key in a backup, `d` uses the data directory,
    /// `p` has a pending backup, and `r` reports nothing about backups. `?` has not responded.
    fn cluster(members: &str) -> Redundancy {
        let member = |flags: &str| {
            let has = |flag| flags.contains(flag);
            let ca = flags.bytes().next().filter(u8::is_ascii_uppercase).map(|letter| [letter]);
            let mut report = json!({ "ca": ca, "expiry_ms": 1, "has_key": has('k') });
            if !has('r') {
                report["offline_ca"] = json!(has('o'));
                report["backup"] =
                    json!({ "has_identity": has('i'), "has_ca_key": has('c'), "in_data_dir": has('d') });
                report["backup"]["is_pending"] = json!(has('p'));
            }
            MemberKeys { name: flags.to_owned(), report: serde_json::from_value(report).expect("a report") }
        };
        let reported = members.split(' ').filter(|flags| *flags != "?");
        Redundancy { members: reported.map(member).collect(), has_all_members: !members.contains('?') }
    }

    #[test]
    fn copy_is_recommended_only_for_the_sole_key_of_a_shared_online_ca() {
        for members in ["Ak A", "A Ak", "A Akr", "Ak A Bk"] {
            assert!(cluster(members).ca_key_warning().is_some(), "{members}");
        }
        for members in ["Ak", "Ak Ak A", "A A", "Ak Bk", "Ak -", "- -", "Ako A", "Ak Ao", "Ak A ?"] {
            assert!(cluster(members).ca_key_warning().is_none(), "{members}");
        }
    }

    #[test]
    fn backup_is_restorable_only_with_an_identity_and_the_ca_key() {
        for members in ["Akic", "A Akic", "Akic ?", "-i -", "Aoi Ao"] {
            assert!(matches!(cluster(members).backup_coverage(), BackupCoverage::Restorable), "{members}");
        }
        for members in ["Ak", "Aki", "Ak Ak", "Ak Ai", "- -"] {
            assert!(matches!(cluster(members).backup_coverage(), BackupCoverage::Incomplete(_)), "{members}");
        }
        for members in ["Ak ?", "Ai ?", "Ak Ar", "Akicp A"] {
            assert!(matches!(cluster(members).backup_coverage(), BackupCoverage::Unknown), "{members}");
        }
        assert!(matches!(cluster("Akicd A").backup_coverage(), BackupCoverage::InDataDir(_)));
    }
}

//! Asks the members which CA signed their certificates, and which of them have its key. Neither fact is replicated.
//! The answers identify the cluster CA, and raise the alarms about it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use serde::{Deserialize, Serialize};
use symbolon_core::crdt::NodeId;
use symbolon_core::time::Wall;

use super::issuing::CertificateFiles;
use crate::cluster::members::PeerQueryClient;
use crate::pki::authority::{self, CA_CERT_FILE};
use crate::pki::tls::CertificateProblem;

/// The kind of the query that a member answers with its [`CaReport`].
pub const CA_QUERY: &str = "ca";
/// The alarm for a certificate that no member can renew.
pub const CA_KEY_MISSING_ALARM: &str = "certificate_ca_key_missing";
/// The alarm for a certificate that does not come from the cluster CA.
pub const WRONG_CA_ALARM: &str = "certificate_wrong_ca";

/// The interval between surveys, while the members are the same and the last survey left nothing open.
const SURVEY_INTERVAL: Duration = Duration::from_secs(600);
/// How long a member that may have the key can be unreachable without an alarm, as during a reboot.
const SIGNER_GRACE_PERIOD: Duration = Duration::from_secs(600);
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// The CA of one node's certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaReport {
    /// The CA's key identifier; `None` unless Symbolon created the CA.
    ca: Option<Vec<u8>>,
    /// When the CA expires, in Unix milliseconds; `None` unless it is the one in the node's `ca.pem`.
    expiry_ms: Option<u64>,
    /// Whether the node has the CA's key.
    pub has_key: bool,
}

impl CaReport {
    /// The key identifier of the certificate's CA; `None` unless Symbolon created that CA.
    pub fn ca_id(&self) -> Option<&[u8]> {
        self.ca.as_deref()
    }
}

/// The current alarms about the cluster CA. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct CaAlarms(Arc<ArcSwap<Vec<CertificateProblem>>>);

impl CaAlarms {
    /// The alarms, as of the latest certificate check.
    pub fn current(&self) -> Vec<CertificateProblem> {
        self.0.load().to_vec()
    }

    /// Whether this node's CA is known to differ from the cluster CA.
    pub fn has_wrong_ca(&self) -> bool {
        self.0.load().iter().any(|(name, _)| *name == WRONG_CA_ALARM)
    }

    /// Replaces the alarm, and logs the change.
    pub(super) fn set(&self, alarm: Option<CertificateProblem>) {
        let before = self.0.swap(Arc::new(Vec::from_iter(alarm.clone())));
        match (before.first(), alarm) {
            (Some((before, _)), Some((name, _))) if *before == name => {}
            (_, Some((name, detail))) => tracing::warn!(reason = name, "{detail}"),
            (Some((name, _)), None) => tracing::info!(reason = *name, "the alarm about the cluster CA has cleared"),
            (None, None) => {}
        }
    }
}

impl CertificateFiles {
    /// This node's answer to [`CA_QUERY`].
    pub fn ca_report(&self) -> CaReport {
        let Some(ca) = self.signing_ca_id() else { return CaReport::default() };
        let expiry = authority::ca_expiry_in_file(&self.directory().join(CA_CERT_FILE), &ca);
        CaReport { ca: Some(ca), expiry_ms: expiry.map(|at| at.0), has_key: self.load_ca().is_ok() }
    }
}

/// What is known about one peer.
#[derive(Clone, Debug, Default)]
struct PeerCa {
    /// False for a peer that was only pinned, which may have been set up with a CA of its own on purpose.
    is_member: bool,
    /// The peer's latest report, which may be from an earlier survey.
    report: Option<CaReport>,
    is_reachable: bool,
}

/// The results of the latest survey.
#[derive(Debug, Default)]
pub(super) struct CaSurvey {
    own: CaReport,
    peers: BTreeMap<NodeId, PeerCa>,
    /// When the survey was made, and whether this node had a CA key file then.
    made: Option<(Wall, bool)>,
    /// Since when no reachable node has had the key.
    no_signer_since: Option<Wall>,
    /// Whether a Symbolon CA signed this node's certificate, and it is in its renewal period.
    pub(super) is_renewal_due: bool,
}

/// The other members that have the key of this node's CA, and are reachable now.
pub async fn ca_key_holders(files: &CertificateFiles, members: &PeerQueryClient) -> Vec<NodeId> {
    let mut survey = CaSurvey::default();
    survey.refresh_if_due(files, members).await;
    survey.peers.iter().filter(|(_, peer)| survey.can_sign(peer)).map(|(node, _)| *node).collect()
}

impl CaSurvey {
    /// Repeats the survey if something may have changed.
    pub(super) async fn refresh_if_due(&mut self, files: &CertificateFiles, members: &PeerQueryClient) {
        let (now, view, has_key_file) = (members.now(), members.view(), files.ca_key_path().exists());
        let current: Vec<(NodeId, bool)> =
            members.other_members().into_iter().map(|node| (node, view.roster.is_member(node))).collect();
        let is_same = self.peers.iter().map(|(node, peer)| (*node, peer.is_member)).eq(current.iter().copied());
        let is_recent =
            |(at, had_key_file): (Wall, bool)| had_key_file == has_key_file && now.distance(at) < SURVEY_INTERVAL;
        if is_same && self.made.is_some_and(is_recent) && self.is_settled() {
            return;
        }
        let (own, mut peers) = (files.ca_report(), BTreeMap::new());
        for (node, is_member) in current {
            let report = self.peers.get(&node).and_then(|peer| peer.report.clone());
            let mut peer = PeerCa { is_member, report, ..PeerCa::default() };
            if own.ca.is_some() {
                let answer = tokio::time::timeout(QUERY_TIMEOUT, members.send_query(node, CA_QUERY, &[])).await;
                if let Ok(Ok(answer)) = answer {
                    peer.report = serde_json::from_slice(&answer).ok();
                    peer.is_reachable = true;
                }
            }
            peers.insert(node, peer);
        }
        (self.peers, self.made) = (peers, Some((now, has_key_file)));
        self.set_own_report(own, now);
    }

    /// Records this node's CA, which changes when the node adopts the cluster CA.
    pub(super) fn set_own_report(&mut self, own: CaReport, now: Wall) {
        self.own = own;
        let has_signer = self.own.has_key || self.peers.values().any(|peer| self.can_sign(peer));
        self.no_signer_since = (!has_signer).then(|| self.no_signer_since.unwrap_or(now));
    }

    /// Whether this node or a reachable member has the CA key.
    pub(super) fn has_signer(&self) -> bool {
        self.no_signer_since.is_none()
    }

    /// Whether this node can sign its own certificate.
    pub(super) fn has_local_signer(&self) -> bool {
        self.own.has_key
    }

    fn is_settled(&self) -> bool {
        self.own.expiry_ms.is_none() && !self.is_renewal_due
            || self.no_signer_since.is_none()
                && self.other_cluster_ca().is_none()
                && self.peers.values().all(|peer| peer.report.is_some())
    }

    fn has_own_ca_key(&self, report: &CaReport) -> bool {
        report.has_key && report.ca == self.own.ca
    }

    fn can_sign(&self, peer: &PeerCa) -> bool {
        peer.is_reachable && peer.report.as_ref().is_some_and(|report| self.has_own_ca_key(report))
    }

    /// The cluster CA's key identifier, unless that CA signed this node's certificate.
    ///
    /// A CA that has signed for another node than its owner ranks before one that has not. Then the oldest wins,
    /// because apps were set up to trust it, even if replacements with a newer one are the majority.
    pub(super) fn other_cluster_ca(&self) -> Option<&[u8]> {
        let members = self.peers.values().filter(|peer| peer.is_member).filter_map(|peer| peer.report.as_ref());
        let reports: Vec<&CaReport> = members.chain([&self.own]).collect();
        let rank = |ca: &[u8]| {
            let users = || reports.iter().filter(|report| report.ca.as_deref() == Some(ca));
            let is_shared = users().count() > 1 || users().any(|report| !report.has_key);
            (!is_shared, users().filter_map(|report| report.expiry_ms).min().unwrap_or(u64::MAX))
        };
        let cas = reports.iter().copied().filter_map(|report| report.ca.as_deref());
        cas.min_by_key(|ca| (rank(ca), *ca)).filter(|ca| self.own.ca.as_deref() != Some(*ca))
    }

    /// The alarm that the survey calls for. If the CA in `ca.pem` did not sign the certificate, the operator may
    /// have issued it offline, so a missing key is reported only when renewal is due.
    pub(super) fn alarm(&self, now: Wall) -> Option<CertificateProblem> {
        let has_ca_file = self.own.expiry_ms.is_some();
        if has_ca_file && self.other_cluster_ca().is_some() {
            let detail = "this node's certificate does not come from the cluster CA, so apps that trust only that CA \
                          reject this node: see \"Recover the CA\" in docs/operate/certificates.md";
            return Some((WRONG_CA_ALARM, detail.to_owned()));
        }
        let since = self.no_signer_since.filter(|_| has_ca_file || self.is_renewal_due)?;
        let may_have_key = |peer: &PeerCa| peer.report.as_ref().is_none_or(|report| self.has_own_ca_key(report));
        let is_waiting = self.peers.values().any(may_have_key) && now.distance(since) < SIGNER_GRACE_PERIOD;
        let detail = if has_ca_file {
            "no reachable member has the cluster CA's key, so certificates cannot be renewed: start the member that \
             has tls/ca.key, or put a copy of that file next to ca.pem on any member"
        } else {
            "the certificate is due for renewal, but no reachable member has its CA: restore tls/ca.pem and \
             tls/ca.key, or set `tls.offline_ca` if you issue certificates yourself"
        };
        (!is_waiting).then(|| (CA_KEY_MISSING_ALARM, detail.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A survey of this node and its peers. Each is a CA's letter, of which earlier ones are older, followed by `k`
    /// if it has the key, `?` if it is unreachable, or `p` if it is only pinned. `?` alone never answered.
    fn survey(nodes: &str) -> CaSurvey {
        let report = |node: &str| {
            let ca = node.bytes().next().filter(u8::is_ascii_uppercase)?;
            Some(CaReport { ca: Some(vec![!ca]), expiry_ms: Some(ca.into()), has_key: node.contains('k') })
        };
        let peer = |node: &str| PeerCa {
            is_member: !node.contains('p'),
            report: report(node),
            is_reachable: !node.contains('?'),
        };
        let mut nodes = nodes.split(' ');
        let own = nodes.next().and_then(report).expect("this node has a CA");
        let peers = nodes.zip(0..).map(|(node, id)| (NodeId([id; 16]), peer(node))).collect();
        let mut survey = CaSurvey { peers, ..CaSurvey::default() };
        survey.set_own_report(own, Wall(0));
        survey
    }

    #[test]
    fn alarms_name_a_missing_key_or_a_wrong_ca_and_wait_for_an_unreachable_signer() {
        let (missing, wrong) = (Some(CA_KEY_MISSING_ALARM), Some(WRONG_CA_ALARM));
        for (nodes, at_once, later) in [
            ("Ak", None, None),
            ("A Ak", None, None),
            ("A", missing, missing),
            ("A A A?", missing, missing),
            ("A A Bk", missing, missing),
            ("A Ak?", None, missing),
            ("A ?", None, missing),
            ("Bk A", wrong, wrong),
            ("Bk Ak", wrong, wrong),
            ("Ak Bk", None, None),
            ("Ak Bk B", wrong, wrong),
            ("B Bk A?", wrong, wrong),
            ("Bk Akp", None, None),
        ] {
            let alarm = |now| survey(nodes).alarm(now).map(|(name, _)| name);
            assert_eq!((alarm(Wall(0)), alarm(Wall(0).after(SIGNER_GRACE_PERIOD))), (at_once, later), "{nodes}");
        }
    }
}

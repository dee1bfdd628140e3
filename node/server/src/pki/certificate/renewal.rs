//! Renews the certificate of this node when a third of its life is left, if an authority of this cluster signed it. The authority beside the
//! certificate signs the new one, or else a member that has the authority. A node that has just joined gets its first certificate in the same way,
//! if the member that invited it could not sign. All other certificates are renewed by their operators.

use std::time::Duration;

use symbolon_core::state::{StatementKind, View};
use symbolon_core::time::Wall;

use super::issuing::{CertificateFiles, CertificateOwner, Issued};
use crate::cluster::members::Members;
use crate::config::Settings;
use crate::pki::tls::{self, ExpectedCertificate, JudgedCertificate};

/// The kind of the query by which a node asks a member to sign a certificate.
pub const QUERY_KIND: &str = "certificate";
/// Between two attempts to renew.
const PAUSE: Duration = Duration::from_secs(3600);
/// The pause between two log lines about failed renewals.
const DAY: Duration = Duration::from_secs(24 * 3600);
/// A node requests its first certificate within this time after it joined. Later, apps may trust the node's own CA
/// already.
const NEW: Duration = Duration::from_secs(3600);
/// The first pause between two checks after the start. Each further pause is twice as long, since other members must know this node before they
/// sign for it.
const FIRST: Duration = Duration::from_secs(1);
/// The number of checks in the first minute. Until then a failure is not logged, since the other members may have just started, too.
const PATIENT_LOOKS: u32 = 6;

/// When the certificate was last checked, and when a failure was last logged.
#[derive(Debug, Default)]
pub struct Renewal {
    looks: u32,
    looked: Option<Wall>,
    told: Option<Wall>,
}

/// A certificate that is to be replaced.
struct Due {
    office: CertificateFiles,
    former: JudgedCertificate,
    /// The node has just joined, and its certificate is still signed by the CA that `init` created for it.
    is_first: bool,
}

impl Renewal {
    /// The pause before the next check. It grows up to `every`.
    pub fn pause(&mut self, every: Duration) -> Duration {
        let looks = self.looks;
        self.looks = looks.saturating_add(1);
        if looks < PATIENT_LOOKS { every.min(FIRST * 2_u32.pow(looks)) } else { every }
    }

    /// Replaces the node's certificate with a new one if renewal is due.
    pub async fn look(&mut self, settings: &Settings, members: &Members) {
        let (now, view) = (members.now(), members.view());
        let is_new = is_new(&view, now);
        let is_patient = !is_new && self.looks >= PATIENT_LOOKS;
        if is_patient && self.looked.is_some_and(|at| now.distance(at) < PAUSE) {
            return;
        }
        self.looked = Some(now);
        let Some(due) = Due::of(settings, is_new, now) else { return };
        match due.renew(settings, members).await {
            Ok(by) => tracing::info!(by, "obtained a new TLS certificate"),
            Err(_) if self.looks < PATIENT_LOOKS => {}
            Err(problem) if self.told.is_none_or(|at| now.distance(at) >= DAY) => {
                self.told = Some(now);
                match due.is_first {
                    true => tracing::warn!(
                        problem,
                        "no member has signed this node's certificate yet; until one does, apps must also trust \
                         this node's tls/ca.pem"
                    ),
                    false => {
                        tracing::warn!(problem, "cannot renew the TLS certificate; will retry")
                    }
                }
            }
            Err(_) => {}
        }
    }
}

/// Whether this node joined within the last hour.
fn is_new(view: &View, now: Wall) -> bool {
    let own = view.identity.node;
    let joined = view.roster.statements().filter(|said| said.word == StatementKind::Admit && said.subject() == own);
    let joined = joined.filter(|said| said.invitation.is_some()).map(|said| said.made).max();
    joined.is_some_and(|at| now.distance(at) < NEW)
}

impl Due {
    fn of(settings: &Settings, is_new: bool, now: Wall) -> Option<Due> {
        let office = CertificateFiles::of(settings)?;
        let (chain, _) = tls::chain_of(&settings.tls_cert, &settings.tls_key).ok()?;
        let former = JudgedCertificate::of(&chain, &ExpectedCertificate::of(settings))?;
        former.authority()?;
        let is_first = is_new && office.wish().is_some();
        (is_first || former.lacks_host() || former.is_due(now)).then_some(Due { office, former, is_first })
    }

    /// Gets a new certificate signed, and returns who signed it.
    async fn renew(&self, settings: &Settings, members: &Members) -> Result<String, String> {
        let Due { office, former, is_first } = self;
        let mut expected = ExpectedCertificate::of(settings);
        if !is_first {
            // The new certificate also covers the names of the former one, so that callers can go on using them.
            expected
                .hosts
                .extend(former.hosts().iter().map(|host| (host.clone(), "a name in the previous certificate")));
        }
        expected.authority = former.authority().filter(|_| !is_first);
        let take = |issued: &Issued| office.take(issued, &expected, members.now());
        let wanted = office.wanted(expected.authority).ok_or("members can issue certificates only for P-256 keys")?;
        let owner =
            CertificateOwner { name: &settings.node_name, address: &settings.address, issuer: &settings.issuer };
        if !is_first && let Ok(issued) = office.issue(&wanted, &owner, former.hosts(), members.now()) {
            return take(&issued).map(|()| "the CA on this node".to_owned());
        }
        let question = serde_json::to_vec(&wanted).map_err(|e| e.to_string())?;
        let mut problems = Vec::new();
        for member in members.others() {
            let answer = members.ask(member, QUERY_KIND, &question).await.map_err(|silence| silence.to_string());
            let issued = answer.and_then(|bytes| serde_json::from_slice(&bytes).map_err(|e| e.to_string()));
            let taken = issued.and_then(|issued: Issued| {
                take(&issued)?;
                if *is_first { office.adopt(&issued.authority) } else { Ok(()) }
            });
            match taken {
                Ok(()) => return Ok(format!("member {member}")),
                Err(problem) => problems.push(format!("{member}: {problem}")),
            }
        }
        Err(match problems.is_empty() {
            true => "the key of the issuing CA is not on this node, and the cluster has no other members".to_owned(),
            false => problems.join("; "),
        })
    }
}

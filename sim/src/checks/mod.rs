//! The invariants that every run must satisfy, in folders by subject. A check observes the run and never changes it.

pub(crate) mod audit;
pub(crate) mod availability;
pub(crate) mod credentials;
mod end;
pub(crate) mod gossip;
pub(crate) mod integrations;
pub(crate) mod keys;
mod kinds;
mod log;
pub(crate) mod membership;
pub(crate) mod replication;
mod replication_log;
mod statements;
pub(crate) mod storage;

use anyhow::Result;
pub use symbolon_engine::Failure;

pub use end::{FinalState, IdleTraffic, RunEnd};
pub use kinds::KindSet;
pub use log::{CallLog, LoggedCall};
pub(crate) use replication::convergence::{describe_differences, same_entries};
pub(crate) use replication_log::ReplicationLog;
pub(crate) use statements::statement;

use crate::client::Call;
use crate::coverage::NamedCounters;
use crate::observation::{DiskContinuity, Moment, Observation};
use crate::plan::{KeyedRng, Plan};

/// One invariant. Each method fails with a description of what is wrong.
pub trait Check {
    /// The kinds of observations that [`Check::see`] is called for.
    fn watches(&self) -> KindSet {
        KindSet::NONE
    }

    /// Checks one observation of the run.
    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let _ = (moment, observation);
        Ok(())
    }

    /// Checks a call that has just succeeded, the last one in the log.
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let _ = (moment, last, log);
        Ok(())
    }

    /// Checks a call that has just failed. `why` is the error as the caller received it.
    fn rejected(&mut self, moment: Moment<'_>, call: &Call, why: &str) -> Result<()> {
        let _ = (moment, call, why);
        Ok(())
    }

    /// Checks the final state of the run.
    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let _ = (end, log);
        Ok(())
    }

    /// The number of cases in which this check could have failed. Only the checks that `replay` lists count them.
    fn verdicts(&self) -> u64 {
        0
    }

    /// Describes a delivery to an app that was still due at the end of the run and has not been observed since.
    fn outstanding(&self) -> Option<String> {
        None
    }
}

/// The random key that decides whether a run is scanned for leaked secrets.
const SCAN_RNG_KEY: u64 = 60;
/// Frames are scanned for secrets in all strict plans, and in this many per thousand lenient ones, such as generated
/// plans.
const FRAME_SCAN_PERMILLE: u64 = 5;
/// Disk rows are also scanned in this many per thousand of the other plans. Unlike frames, rows have their real
/// format in every plan.
const ROW_SCAN_PERMILLE: u64 = 125;
const SLOW_CHECK_PERMILLE: u64 = 250;

/// Whether the frames of this plan are searched for secrets. If so, they have to be encrypted as those of real nodes
/// are.
pub(crate) fn scans_frames(plan: &Plan) -> bool {
    if plan.omit_slow_checks {
        return false;
    }
    !plan.forgiving || KeyedRng::new(plan.seed, SCAN_RNG_KEY).permille(FRAME_SCAN_PERMILLE)
}

/// Whether to run the checks that decode every frame or audit entry, or load a whole disk. They add about a seventh
/// to a run, so most generated plans omit them.
pub(crate) fn runs_slow_checks(plan: &Plan) -> bool {
    if plan.omit_slow_checks {
        return false;
    }
    !plan.forgiving
        || plan.promise.is_some()
        || plan.gossip.thresholds.entry_bytes.is_some()
        || KeyedRng::new(plan.seed, SCAN_RNG_KEY).at(2).permille(SLOW_CHECK_PERMILLE)
}

fn scans_rows(plan: &Plan) -> bool {
    if plan.omit_slow_checks {
        return false;
    }
    scans_frames(plan) || KeyedRng::new(plan.seed, SCAN_RNG_KEY).at(1).permille(ROW_SCAN_PERMILLE)
}

pub struct Checks {
    /// Each check with its stable name.
    all: Vec<(&'static str, Box<dyn Check>)>,
    /// For each kind of observations, the indices into `all` of the checks that watch that kind.
    checks_by_kind: [Vec<usize>; KindSet::COUNT],
    log: CallLog,
    /// True once the nodes have converged or the convergence deadline has passed. The final checks use the state at
    /// that time.
    is_final: bool,
    failure: Option<Failure>,
}

impl Checks {
    pub fn new(plan: &Plan) -> Checks {
        let all: Vec<(&'static str, Box<dyn Check>)> = vec![
            ("convergence", Box::new(replication::convergence::ConvergenceCheck)),
            ("lies", Box::new(membership::forgeries::ForgeryCheck::new(plan))),
            ("truth", Box::new(replication::reference_model::ReferenceModelCheck::default())),
            ("dots", Box::new(replication::dots::UniqueDotCheck::default())),
            ("vector", Box::new(replication::vector::MonotonicityCheck::default())),
            ("digests", Box::new(replication::digests::DigestCheck::default())),
            ("revocation", Box::new(credentials::revocation::RevocationCheck::default())),
            ("recovery", Box::new(storage::recovery::RecoveryCheck::default())),
            ("tokens", Box::new(credentials::tokens::TokenValidityCheck::default())),
            ("verdicts", Box::new(credentials::verdicts::TokenVerdictCheck)),
            ("denials", Box::new(credentials::denials::DeletedClientCheck)),
            ("sessions", Box::new(credentials::sessions::SessionCheck)),
            ("ended-sessions", Box::new(credentials::ended_sessions::EndedSessionCheck)),
            ("used-links", Box::new(credentials::used_links::UsedLinkCheck)),
            ("resets", Box::new(credentials::resets::PasswordResetCheck)),
            ("void-links", Box::new(credentials::revoked_links::RevokedLinkCheck)),
            ("second-factors", Box::new(credentials::second_factors::SecondFactorCheck)),
            ("good-links", Box::new(credentials::valid_links::ValidLinkCheck)),
            ("codes", Box::new(credentials::codes::RedemptionCheck::default())),
            ("arbiters", Box::new(credentials::arbiters::ArbiterCheck::new(plan))),
            ("refreshes", Box::new(credentials::refreshes::RefreshRotationCheck)),
            ("consents", Box::new(credentials::consents::ConsentCheck)),
            ("devices", Box::new(credentials::devices::DeviceGrantCheck)),
            ("access", Box::new(credentials::access::AppAccessCheck)),
            ("visits", Box::new(integrations::backchannel_logout::BackchannelLogoutCheck::default())),
            ("members", Box::new(membership::members::ExpulsionCheck::default())),
            ("invitees", Box::new(membership::invitees::InviteeCheck::default())),
            ("revoked-invitations", Box::new(membership::revoked_invitations::RevokedInvitationCheck::default())),
            ("outsiders", Box::new(membership::expelled_nodes::ExpelledNodeCheck::default())),
            ("links", Box::new(membership::links::LinkSecretCheck::new(plan))),
            ("keys", Box::new(keys::signing::SigningKeyCheck::default())),
            ("stages", Box::new(keys::stages::KeyLifecycleCheck::default())),
            ("cached-keys", Box::new(keys::cached_keys::CachingAppCheck::new(plan))),
            ("wrapping", Box::new(keys::wrapping::WrappingKeyCheck::default())),
            ("strangers", Box::new(membership::uninvited_nodes::UninvitedNodeCheck::default())),
            ("clock-jumps", Box::new(availability::clock_jumps::ClockJumpCheck::default())),
            ("frames", Box::new(gossip::frames::FrameCheck::default())),
            ("facts", Box::new(audit::facts::LogEventCheck::default())),
            ("trail", Box::new(audit::trail::AuditCheck::default())),
            ("audit-content", Box::new(audit::content::AuditContentCheck::new(plan))),
            ("answers", Box::new(availability::answers::ResponseCheck::default())),
            ("quiet", Box::new(gossip::idle_traffic::IdleTrafficCheck)),
            ("removals", Box::new(replication::removals::TombstoneCheck)),
            ("laws", Box::new(replication::laws::MergeLawCheck::default())),
            ("secrets", Box::new(storage::secrets::SecretLeakCheck::new(plan))),
        ];
        let watching = std::array::from_fn(|kind| {
            let watches = |index: &usize| all[*index].1.watches().contains(kind);
            (0..all.len()).filter(watches).collect()
        });
        Checks { all, checks_by_kind: watching, log: CallLog::default(), is_final: false, failure: None }
    }

    /// Adds a check after all others.
    pub fn add(&mut self, name: &'static str, check: Box<dyn Check>) {
        for kind in (0..KindSet::COUNT).filter(|kind| check.watches().contains(*kind)) {
            self.checks_by_kind[kind].push(self.all.len());
        }
        self.all.push((name, check));
    }

    /// Passes an observation to all checks that watch its kind. Only the first failure is kept.
    pub fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) {
        if self.failure.is_some() {
            return;
        }
        match observation {
            // Calls that are answered after the final state was taken are ignored: that state may lack their changes.
            Observation::Heard { .. } if self.is_final => return,
            Observation::Heard { call, asked_ms, heard } => {
                self.log.record_call(moment, call, heard, *asked_ms);
                return self.check_last_call(moment);
            }
            Observation::Booted { disk: DiskContinuity::Broken, .. } => self.log.record_disk_loss(moment.node),
            _ => {}
        }
        for index in &self.checks_by_kind[KindSet::from_observation(observation).index()] {
            let (check, invariant) = &mut self.all[*index];
            if let Err(what) = invariant.see(moment, observation) {
                let (what, node) = (what.to_string(), Some(moment.node));
                self.failure = Some(Failure { check, at_ms: moment.at_ms, node, what });
                return;
            }
        }
    }

    fn check_last_call(&mut self, moment: Moment<'_>) {
        let Some(last) = self.log.calls().next_back() else { return };
        self.failure = self.all.iter_mut().find_map(|(check, invariant)| {
            let what = invariant.heard(moment, last, &self.log).err()?.to_string();
            Some(Failure { check, at_ms: moment.at_ms, node: Some(moment.node), what })
        });
    }

    /// Passes a failed call to all checks. Only the first failure is kept.
    pub(crate) fn observe_rejection(&mut self, moment: Moment<'_>, call: &Call, why: &str) {
        if self.failure.is_none() {
            self.failure = self.all.iter_mut().find_map(|(check, invariant)| {
                let what = invariant.rejected(moment, call, why).err()?.to_string();
                Some(Failure { check, at_ms: moment.at_ms, node: Some(moment.node), what })
            });
        }
    }

    /// Marks the current state of the nodes as the one that the final checks use.
    pub(crate) fn mark_final_state(&mut self) {
        self.is_final = true;
    }

    /// Records a failure that none of these checks found. Only the first failure is kept.
    pub fn record_failure(&mut self, failure: Failure) {
        self.failure.get_or_insert(failure);
    }

    /// Runs all checks on the final state.
    pub(crate) fn check_final_state(&mut self, end: &RunEnd<'_>) {
        if self.failure.is_some() {
            return;
        }
        self.failure = self.all.iter_mut().find_map(|(check, invariant)| {
            let what = invariant.end(end, &self.log).err()?.to_string();
            Some(Failure { check, at_ms: end.at_ms, node: None, what })
        });
    }

    /// Adds the verdicts of all checks to the run's counters.
    pub(crate) fn count_verdicts(&self, tally: &NamedCounters) {
        self.all.iter().for_each(|(name, check)| tally.add_verdicts(name, check.verdicts()));
    }

    /// The first delivery that a check still waits for, with the name of that check.
    pub(crate) fn pending_delivery(&self) -> Option<(&'static str, String)> {
        self.all.iter().find_map(|(name, check)| Some((*name, check.outstanding()?)))
    }

    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }
}

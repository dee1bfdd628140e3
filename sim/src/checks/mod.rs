//! Checks: the invariants that every run must keep, each in a file of its own. A check observes the run, and changes
//! nothing.

mod access;
mod answers;
mod arbiters;
mod clock_jumps;
mod codes;
mod consents;
mod convergence;
mod denials;
mod devices;
mod digests;
mod dots;
mod end;
mod ended_sessions;
mod facts;
mod frames;
mod good_links;
mod invitees;
mod keys;
mod kinds;
mod laws;
mod lies;
mod links;
mod log;
mod members;
mod observation;
mod outsiders;
mod peace;
mod promises;
mod quiet;
mod recovery;
mod refreshes;
mod removals;
mod resets;
mod revocation;
mod revoked_invitations;
mod second_factors;
mod secrets;
mod sessions;
mod stages;
mod strangers;
mod tokens;
mod trail;
mod truth;
mod used_links;
mod vector;
mod verdicts;
mod visits;
mod void_links;
mod wrapping;

use anyhow::{Context, Error, Result, anyhow, bail, ensure};

use crate::plan::{KeyedRng, Plan};
use crate::worlds::Call;

pub use convergence::{differing, same_entries};
pub use end::{Calm, End, FinalState};
pub use kinds::Kinds;
pub use log::{Log, Logged};
pub use observation::{Continuity, Entrusted, Lie, Minted, Moment, Observation, RecoveryStep, Shows, Way};
pub use symbolon_engine::Failure;
pub(crate) use verdicts::is_missing_changes;

/// One invariant. Each method fails with a description of what is wrong.
pub trait Check {
    /// The kinds of observations that [`Check::see`] is called for.
    fn watches(&self) -> Kinds {
        Kinds::NONE
    }

    /// Looks at an observation of the run.
    fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        let _ = (moment, observation);
        Ok(())
    }

    /// Checks a call that has just succeeded, the last one in the log.
    fn heard(&mut self, moment: Moment<'_>, last: &Logged, log: &Log) -> Result<()> {
        let _ = (moment, last, log);
        Ok(())
    }

    /// Checks a call that has just failed. `why` is the error as the caller received it.
    fn rejected(&mut self, moment: Moment<'_>, call: &Call, why: &str) -> Result<()> {
        let _ = (moment, call, why);
        Ok(())
    }

    /// Judges the end of the run.
    fn end(&mut self, end: &End<'_>, log: &Log) -> Result<()> {
        let _ = (end, log);
        Ok(())
    }

    /// Describes a delivery to an app that was still due at the end of the run and has not been observed since.
    fn outstanding(&self) -> Option<String> {
        None
    }
}

/// The label of the random draw that decides whether a run is searched for leaked secrets.
const SCAN: u64 = 60;
/// Frames are searched for secrets in all written plans, and in this many of a thousand drawn ones.
const SCANNED: u64 = 5;
/// Rows on disk are searched for secrets in this many of a thousand drawn plans. Unlike frames, rows have their real
/// format in every plan.
const ROWS_SCANNED: u64 = 125;

/// Whether the frames of this plan are searched for secrets. If so, they have to be encrypted as those of real nodes
/// are.
pub fn scans(plan: &Plan) -> bool {
    !plan.forgiving || KeyedRng::of(plan.seed, SCAN).permille(SCANNED)
}

fn scans_rows(plan: &Plan) -> bool {
    scans(plan) || KeyedRng::of(plan.seed, SCAN).at(1).permille(ROWS_SCANNED)
}

pub struct Checks {
    /// Each check with its stable name.
    all: Vec<(&'static str, Box<dyn Check>)>,
    /// For each kind of observations, the indices into `all` of the checks that watch that kind.
    watching: [Vec<usize>; Kinds::COUNT],
    log: Log,
    /// True once the nodes agree, or their time to agree is up. The state that they hold then is judged at the end.
    stood: bool,
    failure: Option<Failure>,
}

impl Checks {
    pub fn new(plan: &Plan) -> Checks {
        let all: Vec<(&'static str, Box<dyn Check>)> = vec![
            ("convergence", Box::new(convergence::Convergence)),
            ("lies", Box::new(lies::Lies::new(plan))),
            ("truth", Box::new(truth::Truth::default())),
            ("dots", Box::new(dots::Dots::default())),
            ("vector", Box::new(vector::Vector::default())),
            ("digests", Box::new(digests::Digests::default())),
            ("revocation", Box::new(revocation::Revocation::default())),
            ("recovery", Box::new(recovery::Recovery::default())),
            ("tokens", Box::new(tokens::TokenValidity::default())),
            ("verdicts", Box::new(verdicts::Verdicts)),
            ("denials", Box::new(denials::Denials)),
            ("sessions", Box::new(sessions::Sessions)),
            ("ended-sessions", Box::new(ended_sessions::EndedSessions)),
            ("used-links", Box::new(used_links::UsedLinks)),
            ("resets", Box::new(resets::Resets)),
            ("void-links", Box::new(void_links::VoidLinks)),
            ("second-factors", Box::new(second_factors::SecondFactors)),
            ("good-links", Box::new(good_links::GoodLinks)),
            ("codes", Box::new(codes::Redemptions::default())),
            ("arbiters", Box::new(arbiters::Arbiters::new(plan))),
            ("refreshes", Box::new(refreshes::Refreshes)),
            ("consents", Box::new(consents::Consents)),
            ("devices", Box::new(devices::Devices)),
            ("access", Box::new(access::Access)),
            ("promises", Box::new(promises::Promises)),
            ("visits", Box::new(visits::Visits::default())),
            ("members", Box::new(members::Members::default())),
            ("invitees", Box::new(invitees::Invitees::default())),
            ("revoked-invitations", Box::new(revoked_invitations::RevokedInvitations::default())),
            ("outsiders", Box::new(outsiders::Outsiders::default())),
            ("links", Box::new(links::ReplicaLinks::new(plan))),
            ("keys", Box::new(keys::Keys::default())),
            ("stages", Box::new(stages::Stages::default())),
            ("wrapping", Box::new(wrapping::WrappingKeys::default())),
            ("strangers", Box::new(strangers::Strangers::default())),
            ("clock-jumps", Box::new(clock_jumps::ClockJumps::default())),
            ("frames", Box::new(frames::Frames::default())),
            ("facts", Box::new(facts::Facts::default())),
            ("trail", Box::new(trail::Trail::default())),
            ("answers", Box::new(answers::Answers::default())),
            ("quiet", Box::new(quiet::Quiet)),
            ("removals", Box::new(removals::Removals)),
            ("laws", Box::new(laws::Laws::default())),
            ("secrets", Box::new(secrets::Secrets::new(plan))),
        ];
        let watching = std::array::from_fn(|kind| {
            let watches = |place: &usize| all[*place].1.watches().holds(kind);
            (0..all.len()).filter(watches).collect()
        });
        Checks { all, watching, log: Log::default(), stood: false, failure: None }
    }

    /// Adds a check after all others.
    pub fn add(&mut self, name: &'static str, check: Box<dyn Check>) {
        for kind in (0..Kinds::COUNT).filter(|kind| check.watches().holds(*kind)) {
            self.watching[kind].push(self.all.len());
        }
        self.all.push((name, check));
    }

    /// Passes an observation to all checks that watch its kind. Only the first failure is kept.
    pub fn see(&mut self, moment: Moment<'_>, observation: &Observation<'_>) {
        if self.failure.is_some() {
            return;
        }
        match observation {
            // Calls that are answered after the final state was taken are ignored: that state may lack their changes.
            Observation::Heard { .. } if self.stood => return,
            Observation::Heard { call, asked_ms, heard } => {
                self.log.add(moment, call, heard, *asked_ms);
                return self.heard(moment);
            }
            Observation::Booted { disk: Continuity::Broken, .. } => self.log.breaks(moment.node),
            _ => {}
        }
        for place in &self.watching[Kinds::of(observation).place()] {
            let (check, judge) = &mut self.all[*place];
            if let Err(what) = judge.see(moment, observation) {
                let (what, node) = (what.to_string(), Some(moment.node));
                self.failure = Some(Failure { check, at_ms: moment.at_ms, node, what });
                return;
            }
        }
    }

    fn heard(&mut self, moment: Moment<'_>) {
        let Some(last) = self.log.calls().next_back() else { return };
        self.failure = self.all.iter_mut().find_map(|(check, judge)| {
            let what = judge.heard(moment, last, &self.log).err()?.to_string();
            Some(Failure { check, at_ms: moment.at_ms, node: Some(moment.node), what })
        });
    }

    /// Passes a failed call to all checks. Only the first failure is kept.
    pub fn rejected(&mut self, moment: Moment<'_>, call: &Call, why: &str) {
        if self.failure.is_none() {
            self.failure = self.all.iter_mut().find_map(|(check, judge)| {
                let what = judge.rejected(moment, call, why).err()?.to_string();
                Some(Failure { check, at_ms: moment.at_ms, node: Some(moment.node), what })
            });
        }
    }

    /// Marks the present state of the nodes as the one that is judged at the end of the run.
    pub fn stand(&mut self) {
        self.stood = true;
    }

    /// Records a failure that none of these checks found. Only the first failure is kept.
    pub fn fail(&mut self, failure: Failure) {
        self.failure.get_or_insert(failure);
    }

    /// Lets all checks judge the end of the run.
    pub fn end(&mut self, end: &End<'_>) {
        if self.failure.is_some() {
            return;
        }
        self.failure = self.all.iter_mut().find_map(|(check, judge)| {
            let what = judge.end(end, &self.log).err()?.to_string();
            Some(Failure { check, at_ms: end.at_ms, node: None, what })
        });
    }

    /// The first delivery that a check still waits for, with the name of that check.
    pub fn outstanding(&self) -> Option<(&'static str, String)> {
        self.all.iter().find_map(|(name, check)| Some((*name, check.outstanding()?)))
    }

    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }
}

//! Questions that need data that this node lacks, and wait for peers to send it. Peers are asked in ordinary rounds,
//! and their data counts once it is merged.

use std::collections::{BTreeMap, BTreeSet};

use super::Questions;
use crate::ask::Actor;
use crate::config::{MAX_PULLS, PULL_BURST, PULL_NEGATIVE_TTL, PULL_TIMEOUT};
use crate::crdt::NodeId;
use crate::mutants::{self, Mutant};
use crate::replica::CallId;
use crate::replica::ask::OpenQuestion;
use crate::state::{CellId, DataKey, LookupQuorum, MissingData, View, WrappingKeyId};
use crate::time::Tick;

/// A question that waits for peers.
pub struct Pull {
    /// Its caller.
    pub call: CallId,
    /// The question.
    pub asked: OpenQuestion,
    /// What it misses.
    pub wanted: MissingData,
    began: Tick,
    until: Tick,
    /// Peers that have not answered yet.
    awaited: BTreeSet<NodeId>,
    /// Peers that have.
    heard: usize,
    /// Peers that cannot be reached.
    lost: usize,
    /// True if one of the peers whose rounds failed had data that is still missing here.
    lost_news: bool,
}

/// What came of asking peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PullResult {
    /// Something newer is here now.
    Newer,
    /// No peer knows more.
    Nowhere,
    /// No peer could be asked, or not all whose answer is required.
    Unheard,
}

/// The waiting questions, and the recent lookups without a result.
#[derive(Default)]
pub(super) struct Pulls {
    open: Vec<Pull>,
    /// The negative cache: items that no peer had, each with the time when that result expires.
    negative: BTreeMap<MissingData, Tick>,
    /// The remaining lookups of each anonymous address, and the time of that count.
    budgets: BTreeMap<String, (u32, Tick)>,
    /// True if a waiting question may be ready to be decided again.
    has_news: bool,
}

impl Pull {
    /// A question that waits for these peers from now on.
    pub fn new(call: CallId, asked: OpenQuestion, wanted: MissingData, awaited: BTreeSet<NodeId>, now: Tick) -> Pull {
        let until = now.after(PULL_TIMEOUT);
        Pull { call, asked, wanted, began: now, until, awaited, heard: 0, lost: 0, lost_news: false }
    }

    fn needs_answer(&self) -> bool {
        self.wanted.of_all || self.wanted.quorum == LookupQuorum::AtLeastOne || mutants::on(Mutant::DeadPeerAwaited)
    }

    /// Stops waiting for a peer. `had_news` is true if it has data that is still missing here.
    fn give_up(&mut self, node: NodeId, had_news: bool) {
        if self.awaited.remove(&node) {
            self.lost += 1;
            self.lost_news |= had_news;
        }
    }

    /// Does not wait for these unreachable peers, unless the lookup cannot succeed without them.
    pub fn skip(&mut self, peers: &[NodeId]) {
        let is_required = self.wanted.of_all || (self.needs_answer() && peers.len() == self.awaited.len());
        if !is_required && !mutants::on(Mutant::DeadPeerAwaited) {
            peers.iter().for_each(|node| self.give_up(*node, false));
        }
    }

    /// The result of the lookup on this view, or `None` if peers may still answer.
    pub fn found(&self, view: &View, now: Tick) -> Option<PullResult> {
        if view.has(&self.wanted) {
            return Some(PullResult::Newer);
        }
        if !self.awaited.is_empty() && self.until > now {
            return None;
        }
        let lacks_one = self.lost_news || self.wanted.of_all && self.lost > 0;
        let is_complete = self.awaited.is_empty() && (self.heard > 0 || !self.needs_answer()) && !lacks_one;
        Some(if is_complete { PullResult::Nowhere } else { PullResult::Unheard })
    }
}

impl Pulls {
    pub fn deadline(&self) -> Option<Tick> {
        self.open.iter().map(|pull| if pull.awaited.is_empty() { pull.began } else { pull.until }).min()
    }

    /// Returns true if one more lookup is allowed for this caller. Only anonymous callers are limited.
    fn affords(&mut self, actor: &Actor, now: Tick) -> bool {
        let Actor::Anonymous(address) = actor else {
            return true;
        };
        if self.budgets.len() >= MAX_PULLS * 16 {
            self.budgets.retain(|_, (_, since)| now.since(*since).as_secs() < u64::from(PULL_BURST));
        }
        if self.budgets.len() >= MAX_PULLS * 16 && !self.budgets.contains_key(address) {
            return false;
        }
        let (left, since) = self.budgets.entry(address.clone()).or_insert((PULL_BURST, now));
        let earned = now.since(*since).as_secs();
        if earned > 0 {
            *left = left.saturating_add(u32::try_from(earned).unwrap_or(u32::MAX)).min(PULL_BURST);
            *since = now;
        }
        let affords = *left > 0;
        *left = left.saturating_sub(1);
        affords
    }
}

impl Questions {
    /// Returns true if peers may be asked for one more question of this actor.
    pub fn may_look_up(&mut self, actor: &Actor, is_bare: bool, now: Tick) -> bool {
        self.pulls.open.len() < MAX_PULLS && (!is_bare || self.pulls.affords(actor, now))
    }

    /// A question waits for peers.
    pub fn look_up(&mut self, pull: Pull) {
        self.pulls.open.push(pull);
        self.pulls.has_news = true;
    }

    /// Removes and returns all waiting questions if one of them may be able to go on. The caller gives back those that must wait
    /// longer, with [`Questions::keep_looking`].
    pub fn take_looked_up(&mut self, now: Tick) -> Vec<Pull> {
        let is_due = self.pulls.deadline().is_some_and(|at| at <= now);
        if std::mem::take(&mut self.pulls.has_news) || is_due {
            std::mem::take(&mut self.pulls.open)
        } else {
            Vec::new()
        }
    }

    /// Puts back a question that has to keep waiting for peers.
    pub fn keep_looking(&mut self, pull: Pull) {
        self.pulls.open.push(pull);
    }

    /// Records that this peer has sent all of its data, in a round that started at `sent`. This answers the questions that were asked
    /// before.
    pub fn note_told(&mut self, node: NodeId, sent: Tick) {
        for pull in self.pulls.open.iter_mut().filter(|pull| pull.began <= sent) {
            pull.heard += usize::from(pull.awaited.remove(&node));
        }
        self.pulls.has_news = true;
    }

    /// Records that a round with this peer failed. `had_news` is true if the peer had data that is still missing here.
    pub fn note_lost(&mut self, node: NodeId, had_news: bool) {
        self.pulls.open.iter_mut().for_each(|pull| pull.give_up(node, had_news));
        self.pulls.has_news = true;
    }

    /// Records that the search for this wrapping key is over, whether or not the key was found.
    pub fn note_wrapping_key(&mut self, id: WrappingKeyId) {
        let thing = DataKey::WrappingKey(id);
        let pulls = self.pulls.open.iter_mut().filter(|pull| pull.wanted.thing == thing);
        pulls.for_each(|pull| pull.awaited.clear());
        self.pulls.has_news = true;
    }

    /// Returns true if no peer had the wanted item a moment ago.
    pub fn is_nowhere(&mut self, wanted: &MissingData, now: Tick) -> bool {
        self.pulls.negative.retain(|_, until| *until > now);
        self.pulls.negative.contains_key(wanted)
    }

    /// No peer has this.
    pub fn note_nowhere(&mut self, wanted: MissingData, now: Tick) {
        if self.pulls.negative.len() < MAX_PULLS * 16 {
            self.pulls.negative.insert(wanted, now.after(PULL_NEGATIVE_TTL));
        }
    }

    /// Forgets the negative results for cells that a merge has just brought.
    pub fn forget_nowhere(&mut self, born: &[CellId]) {
        if !born.is_empty() {
            self.pulls.negative.retain(|wanted, _| match &wanted.thing {
                DataKey::Client(id)
                | DataKey::User(id)
                | DataKey::Passkey(id)
                | DataKey::ApiToken(id)
                | DataKey::AppPassword(id)
                | DataKey::Consent(id)
                | DataKey::Invitation(id)
                | DataKey::Identity(id) => born.iter().all(|cell| *cell.id != **id),
                DataKey::Use { user, client } => {
                    born.iter().all(|cell| !cell.id.starts_with(user.as_str()) && *cell.id != **client)
                }
                DataKey::TokenKey(_) | DataKey::WrappingKey(_) | DataKey::Entry(_) => true,
            });
        }
    }
}

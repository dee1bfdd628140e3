//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::config::{Policies, Upstream};
use crate::crdt::{Digest, NodeId};
use crate::gossip::{ExchangeId, Flight, Gossip, Peer, Sent};
use crate::link::{Admitted, Asked, Place, SecretProof, Secrets};
use crate::login::{Session, Vouched};
use crate::replica::{BootError, Row};
use crate::request::{Attested, Known};
use crate::state::{
    AppIndex, Client, Collection, EntryId, EntryKind, EntryValue, GrantId, KnownCutoffs, MissingData, OwnClaims,
    Passkey, PeopleIndex, PeopleSlice, Roster, SessionClients, Sub, Subject, TrustedIssuer, View,
};
use crate::time::{Tick, Wall};
use crate::wire::message::Nonce;

#[doc(hidden)]
impl Known {
    pub fn learn_nowhere(&mut self, wanted: MissingData) {
        self.record_not_found(wanted)
    }

    pub fn is_nowhere(&self, wanted: &MissingData) -> bool {
        self.is_not_found(wanted)
    }

    pub fn attested(&self) -> Option<&Attested> {
        self.directory_response()
    }

    pub fn attestations(&self) -> impl Iterator<Item = &Attested> {
        self.directory_responses()
    }

    pub fn posted(&self, wanted: &str) -> Option<bool> {
        self.logout_confirmed(wanted)
    }
}

#[doc(hidden)]
impl Policies {
    pub const LAXEST: Policies = Self::LEAST_STRICT;
}

#[doc(hidden)]
impl Gossip {
    pub fn meet(&mut self, node: NodeId, address: &Arc<str>, now: Tick) {
        self.add_peer(node, address, now)
    }

    pub fn rests(&self, now: Tick) -> bool {
        self.is_idle(now)
    }

    pub fn depart(&mut self, node: NodeId, carries: Sent, nonce: Nonce, held: &Arc<View>, now: Tick) -> ExchangeId {
        self.start_round(node, carries, nonce, held, now)
    }

    pub fn name_exchange(&mut self) -> ExchangeId {
        self.next_exchange_id()
    }

    pub fn arrived(&mut self, node: NodeId, exchange: ExchangeId, now: Tick) -> Option<Flight> {
        self.complete_round(node, exchange, now)
    }

    pub fn hurry(&mut self, lags: impl Fn(&Peer) -> bool, interval: Duration, now: Tick) {
        self.contact_lagging(lags, interval, now)
    }
}

#[doc(hidden)]
impl Peer {
    pub fn asks_too_much(&self) -> bool {
        self.has_too_many_requests()
    }

    pub fn has_spoken(&self) -> bool {
        self.has_sent_message()
    }

    pub fn has_told_all(&self, view: &View) -> bool {
        self.has_sent_all(view)
    }

    pub fn takes_us(&self) -> bool {
        self.accepts_us()
    }

    pub fn shuts_us_out(&self, now: Tick) -> bool {
        self.rejects_us(now)
    }

    pub fn goes_on(&mut self, round: &Flight, view: &View, record_digest: Digest, eager: bool) -> bool {
        self.needs_another_round(round, view, record_digest, eager)
    }
}

#[doc(hidden)]
impl Admitted {
    pub fn answers(&self, answer: &[u8]) -> [u8; 32] {
        self.sign_response(answer)
    }
}

#[doc(hidden)]
impl Secrets {
    pub fn asks(&self, place: Place<'_>, body: &[u8]) -> Option<Asked> {
        self.sign_request(place, body)
    }

    pub fn still_take(&self, proof: SecretProof) -> bool {
        self.still_accepts(proof)
    }
}

#[doc(hidden)]
impl Session {
    pub fn may_empower(&self, state: &View, now: Wall) -> bool {
        self.may_grant_privileges(state, now)
    }
}

#[doc(hidden)]
impl Vouched {
    pub fn has_untold_groups(&self, upstream: &Upstream) -> bool {
        self.has_group_overage(upstream)
    }

    pub const STAYS_OUT: &str = Self::DENIAL_CLAIM;
}

#[doc(hidden)]
impl Row {
    pub fn brought_up(self) -> Result<Row, BootError> {
        self.upgrade()
    }

    pub fn put_back(self, made: Wall) -> Result<Row, BootError> {
        self.mark_restored(made)
    }
}

#[doc(hidden)]
impl AppIndex {
    pub fn keep_up(&mut self, view: &View, now: Wall) {
        self.update(view, now)
    }

    pub fn people_of(&mut self, value1: (&View, Wall), clients: &[&str], after: &str, most: usize) -> Vec<Arc<str>> {
        self.users_of(value1, clients, after, most)
    }
}

#[doc(hidden)]
impl Client {
    pub fn is_provable(&self) -> bool {
        self.has_private_credentials()
    }

    pub fn hears_of(&self, group: &str) -> bool {
        self.may_see_group(group)
    }
}

#[doc(hidden)]
impl EntryId {
    pub fn arrived(kind: EntryKind, id: [u8; 16], value: &EntryValue, known: bool) -> EntryId {
        Self::for_received(kind, id, value, known)
    }
}

#[doc(hidden)]
impl EntryKind {
    pub fn is_unhurried(self) -> bool {
        self.is_best_effort()
    }
}

#[doc(hidden)]
impl GrantId {
    pub fn over() -> EntryValue {
        Self::revoked_value()
    }
}

#[doc(hidden)]
impl OwnClaims<'_> {
    pub fn told(&self, name: &str) -> Option<serde_json::Value> {
        self.json_value(name)
    }
}

#[doc(hidden)]
impl Passkey {
    pub fn finder(credential: &[u8]) -> String {
        Self::lookup_id(credential)
    }
}

#[doc(hidden)]
impl PeopleIndex {
    pub fn keep_up(&mut self, view: &View) {
        self.update(view)
    }

    pub fn worth_reading(&self, typed: &str, group: &str, after: &str) -> Vec<PeopleSlice> {
        self.candidate_ranges(typed, group, after)
    }
}

#[doc(hidden)]
impl Roster {
    pub fn is_out(&self, node: NodeId) -> bool {
        self.is_removed(node)
    }

    pub fn doubled(&self) -> Option<[NodeId; 2]> {
        self.duplicate_invitees()
    }

    pub fn fallen(&self) -> impl Iterator<Item = NodeId> {
        self.orphaned()
    }
}

#[doc(hidden)]
impl TrustedIssuer {
    pub fn vouches(&self, subject: &str, client: &str) -> bool {
        self.allows_subject(subject, client)
    }
}

#[doc(hidden)]
impl View {
    pub fn lets_people_stay(&self) -> bool {
        self.allows_stay_signed_in()
    }

    pub fn out_of_reach(&self, user: &str, sub: Sub, audience: &[impl AsRef<str>]) -> Option<&str> {
        self.denied_audience(user, sub, audience)
    }

    pub fn out_of_reach_after(
        &self,
        user: &str,
        sub: Sub,
        audience: &[impl AsRef<str>],
        is_mfa: bool,
    ) -> Option<&str> {
        self.denied_audience_after(user, sub, audience, is_mfa)
    }

    pub fn obeyed(&self) -> BTreeSet<Collection> {
        self.enforced_restrictions()
    }

    pub fn voids(&self, subjects: &[Subject<'_>], known: &KnownCutoffs) -> bool {
        self.is_revoked_by_cutoff(subjects, known)
    }

    pub fn meant_user(&self, typed: &str) -> Arc<str> {
        self.resolve_login_name(typed)
    }

    pub fn is_unheard_of(&self, name: &str) -> bool {
        self.is_name_unused(name)
    }

    pub fn is_over(&self, grant: GrantId) -> bool {
        self.is_grant_revoked(grant)
    }

    pub fn users_called<'a>(&'a self, typed: &str, part: &PeopleSlice) -> impl Iterator<Item = &'a str> + use<'a> {
        self.users_matching(typed, part)
    }

    pub fn answers_to(&self, user: &str, typed: &str) -> bool {
        self.user_matches(user, typed)
    }

    pub fn untold(&self) -> Vec<[u8; 16]> {
        self.pending_logouts()
    }

    pub fn is_to_be_told(&self, sid: [u8; 16], clients: &SessionClients) -> bool {
        self.has_pending_logout(sid, clients)
    }
}

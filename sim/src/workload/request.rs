//! A builder for workload requests. It declares a request's documented preconditions and effects, sends the request,
//! and records it in the model.

use std::sync::Arc;

use symbolon_core::state::CredentialKind;

use super::client::{Client, OperationError, Outcome};
use super::credential::{Condition, Credential, RevocationScope};
use super::exchange::{Exchange, ResponseRules};
use super::external_accounts::AccountChange;
use super::fields::{Edit, Field};
use super::knowledge::DeliveryStatus;
use super::model::{EventStatus, NodeKnowledge, RevocationExtent};
use super::population::{USERS, is_edited};
use crate::observation::has_failed_disk;

pub(crate) struct Request<'a> {
    pub client: &'a Client,
    rules: ResponseRules,
    revocations: Vec<(RevocationScope, RevocationExtent)>,
    writes: Vec<(String, Option<bool>)>,
    edit: Option<(Field, bool)>,
    account_changes: Vec<AccountChange>,
    /// The revocations are certain only if this is true, because the request may otherwise change nothing.
    is_change: Condition,
    /// If this is true, a refusal shows that the effects apply.
    is_replay: Condition,
}

/// A request in progress. The world drops it if the node stops.
struct InFlightRequest<'a> {
    request: Request<'a>,
    event: usize,
    epoch: u64,
    at: NodeKnowledge,
    outcome: Option<Outcome>,
}

impl Client {
    /// Begins a request without a credential.
    pub fn request(&self) -> Request<'_> {
        let (terms, revocations, writes, account_changes) = Default::default();
        let (is_change, is_replay) = (true.into(), false.into());
        Request { client: self, rules: terms, revocations, writes, edit: None, account_changes, is_change, is_replay }
    }

    /// Begins a request that must fail if the credential is invalid.
    pub(crate) fn request_with(&self, credential: &Arc<Credential>) -> Request<'_> {
        self.request().presenting(credential)
    }

    /// Presents a credential in its usual way.
    pub async fn present(&self, credential: &Arc<Credential>) -> Outcome {
        self.request_with(credential).otherwise_succeeds().send((credential.of.present)(self, credential)).await
    }

    /// Records a credential that the latest request issued.
    pub(crate) fn record_issued(&self, mut credential: Credential) -> Arc<Credential> {
        self.amend_response_rules(|terms| {
            terms.has_issued = true;
            // A token has the grants that an administrator gave it, whichever password that administrator used.
            credential.is_limited |= credential.of.kind != Some(CredentialKind::ApiToken)
                && terms.credential.as_ref().is_some_and(|it| it.exposes_credentials(credential.user));
        });
        let mut model = self.workload.model();
        (credential.number, credential.event) = (model.credentials.len(), self.event.get());
        credential.rank = self.random_below(1 << 30) as u64;
        credential.scopes.push(credential.scope());
        credential.of.kind.iter().for_each(|kind| model.tally.increment("credential", &format!("{kind:?}")));
        let credential = Arc::new(credential);
        model.credentials.push(credential.clone());
        credential
    }

    /// States that the latest response is right only if the condition is true. `what` describes the response.
    pub(crate) fn response_implies(&self, condition: Condition, what: impl Into<String>) {
        self.amend_response_rules(|terms| terms.conditions.push((condition, what.into())));
    }

    /// Withdraws what the latest request declared about a scope, because its response shows that it did not apply.
    pub(crate) fn retract_revocation(&self, scope: &RevocationScope) {
        if let Some(revocations) = self.workload.model().revocations.get_mut(scope) {
            revocations.retain(|(event, _)| *event != self.event.get());
        }
    }

    /// What the node had received throughout the latest request.
    pub(crate) fn knowledge_during_request(&self) -> NodeKnowledge {
        let model = self.workload.model();
        let latest = model.unchecked.iter().rfind(|exchange| exchange.event == self.event.get());
        latest.expect("an operation evaluates a response before it waits again").at.clone()
    }

    /// The value that a condition had throughout the latest request, without the request's own effects.
    pub(crate) fn value_during_request(&self, condition: Condition) -> Option<bool> {
        let at = self.knowledge_during_request();
        self.workload.model().evaluate(&condition, &at)
    }

    fn amend_response_rules(&self, change: impl FnOnce(&mut ResponseRules)) {
        let mut model = self.workload.model();
        let latest = model.unchecked.iter_mut().rfind(|exchange| exchange.event == self.event.get());
        change(&mut latest.expect("an operation evaluates a response before it waits again").terms);
    }
}

impl<'a> Request<'a> {
    pub(crate) fn presenting(mut self, credential: &Arc<Credential>) -> Self {
        self.rules.credential = Some(credential.clone());
        self
    }

    /// The request must fail if this is false.
    pub fn needs(mut self, condition: Condition) -> Self {
        self.rules.conditions.push((condition, "the request succeeds".to_owned()));
        self
    }

    /// The request must succeed if its credential is valid and its conditions are true.
    pub(crate) fn otherwise_succeeds(mut self) -> Self {
        self.rules.is_sufficient = true;
        self
    }

    pub(crate) fn needs_peers(mut self, needs_peers: bool) -> Self {
        self.rules.needs_peers = needs_peers;
        self
    }

    pub(crate) fn counts_as_guess(mut self) -> Self {
        self.rules.is_guess = true;
        self
    }

    /// The response does not show whether the credential was valid. The effects apply only if it was.
    pub(crate) fn hides_refusal(mut self) -> Self {
        self.rules.hides_refusal = true;
        self
    }

    /// Revokes credentials, including those that other nodes issue before they receive the request.
    pub(crate) fn revokes(self, scopes: impl IntoIterator<Item = RevocationScope>) -> Self {
        self.add_revocations(scopes, RevocationExtent::Concurrent)
    }

    /// Revokes the credentials that the node knows of.
    pub fn replaces(self, scopes: impl IntoIterator<Item = RevocationScope>) -> Self {
        self.add_revocations(scopes, RevocationExtent::Observed)
    }

    /// Revokes the credentials of the accounts with this name that the node knows of, wherever they were issued.
    pub(crate) fn replaces_accounts(self, user: &str, scopes: impl IntoIterator<Item = RevocationScope>) -> Self {
        let extent = USERS.iter().find(|name| **name == user).map(|name| RevocationExtent::Accounts(name));
        self.add_revocations(scopes, extent.unwrap_or(RevocationExtent::Observed))
    }

    pub fn may_revoke(self, scopes: impl IntoIterator<Item = RevocationScope>) -> Self {
        self.add_revocations(scopes, RevocationExtent::Uncertain)
    }

    /// May grant again what the credentials of a scope granted, for those that have no secret of their own.
    pub(crate) fn renews(self, scope: RevocationScope) -> Self {
        self.add_revocations([scope], RevocationExtent::Renewal)
    }

    fn add_revocations(
        mut self,
        scopes: impl IntoIterator<Item = RevocationScope>,
        extent: RevocationExtent,
    ) -> Self {
        self.revocations.extend(scopes.into_iter().map(|scope| (scope, extent)));
        self
    }

    pub(crate) fn applies_if_refused(mut self) -> Self {
        self.rules.has_effects_if_refused = true;
        self
    }

    /// Like [`Request::applies_if_refused`], but a refusal certainly has the effects if the condition is true.
    pub(crate) fn detected_as_replay_if(self, is_replay: Condition) -> Self {
        Request { is_replay, ..self.applies_if_refused() }
    }

    /// Sets a fact. `None` makes its value unknown.
    pub fn sets(mut self, fact: Condition, value: impl Into<Option<bool>>) -> Self {
        self.writes.push((fact.name().to_owned(), value.into()));
        self
    }

    /// Sets a field. That records nothing if the node already has the value.
    pub fn edits(mut self, field: Field, value: bool) -> Self {
        let is_change = (field.read)(&self.client.workload.model().view(self.client.node)) == Some(!value);
        self.edit = is_change.then(|| (field.clone(), value));
        self.sets(is_edited(field.object), true).sets(field.fact, value)
    }

    pub(crate) fn changes_accounts(mut self, changes: impl IntoIterator<Item = AccountChange>) -> Self {
        self.account_changes.extend(changes);
        self
    }

    /// Removes a membership. A node with peers records that even if it does not have the membership.
    pub(crate) fn removes_membership(self, field: Field) -> Self {
        let view = self.client.workload.model().view(self.client.node);
        let mut request = self.edits(field.clone(), false);
        if !view.pinned.is_empty() && (field.read)(&view).is_some() {
            request.edit = Some((field, false));
        }
        request
    }

    /// The request requires an administrator's full authority if this is true.
    pub(crate) fn privileged_if(mut self, condition: Condition) -> Self {
        self.rules.is_privileged = Some(condition);
        self
    }

    /// Whether a limited caller learns what the request sets for this user.
    pub(crate) fn exposes_credentials(&self, user: &str) -> bool {
        self.rules.credential.as_ref().is_some_and(|it| it.exposes_credentials(user))
    }

    /// Like [`Request::sets`], for a request that may revoke nothing if the fact already has this value.
    pub fn changes(self, fact: Condition, value: bool) -> Self {
        self.surely_revokes_if(fact.clone().equals(!value)).sets(fact, value)
    }

    /// The request may revoke nothing unless this is true.
    pub(crate) fn surely_revokes_if(self, is_change: Condition) -> Self {
        Request { is_change, ..self }
    }

    pub async fn send<T>(self, exchange: impl Future<Output = Outcome<T>>) -> Outcome<T> {
        let mut request = self.begin();
        let outcome = Box::pin(exchange).await;
        request.outcome = Some(outcome.as_ref().map(drop).map_err(OperationError::clone));
        drop(request);
        outcome
    }

    fn begin(self) -> InFlightRequest<'a> {
        let (client, mut model) = (self.client, self.client.workload.model());
        let (at, epoch) = (model.knowledge_at(client.node, client.now()), model.nodes[client.node].epoch);
        let event = model.begin_request(client.title.get(), client.node, client.now());
        for (scope, extent) in &self.revocations {
            model.revocations.entry(scope.clone()).or_default().push((event, *extent));
        }
        for (fact, value) in &self.writes {
            model.writes.entry(fact.clone()).or_default().push((event, *value));
        }
        model.edits.extend(self.edit.clone().map(|(field, value)| Edit { event, field, value }));
        model.account_changes.extend(self.account_changes.iter().map(|change| (event, change.clone())));
        InFlightRequest { request: self, event, epoch, at, outcome: None }
    }
}

impl Drop for InFlightRequest<'_> {
    fn drop(&mut self) {
        let InFlightRequest { request, event, at, .. } = self;
        let (client, event, mut model) = (request.client, *event, request.client.workload.model());
        let Some(outcome) = self.outcome.take() else {
            return model.events[event].abandoned_ms = Some(at.began_ms);
        };
        let (now, terms) = (client.now(), std::mem::take(&mut request.rules));
        model.extend_knowledge(at, event, now);

        // A commit that is overdue may still complete, and one that reports an error may be durable all the same.
        let has_failed = has_failed_disk(&model.view(client.node)) && !has_failed_disk(&model.events[event].before);
        let is_unknown = matches!(&outcome, Err(OperationError::Unavailable(why))
            if has_failed || why.contains("timed out waiting for the disk"));
        model.events[event].status = match &outcome {
            Err(error) if is_unknown || matches!(error, OperationError::Unanswered) => {
                model.events[event].abandoned_ms = Some(now.tick.0);
                EventStatus::Uncertain
            }
            Err(OperationError::Refused(_)) if !terms.has_effects_if_refused => EventStatus::NoEffect,
            Err(OperationError::Refused(_)) if model.evaluate(&request.is_replay, at) == Some(true) => {
                model.end_request(event, now.tick.0);
                EventStatus::Applied
            }
            _ if !model.end_request(event, now.tick.0) && outcome.is_err() => EventStatus::NoEffect,
            Ok(()) if !terms.hides_refusal => EventStatus::Applied,
            _ => EventStatus::Uncertain,
        };
        if model.evaluate(&request.is_change, at) != Some(true) {
            let own = model.revocations.values_mut().flatten().filter(|(other, _)| *other == event);
            own.for_each(|(_, extent)| *extent = RevocationExtent::Uncertain);
        }
        // A credential can pass on its knowledge of revocations that this node lacks.
        let mut seen = at.received.clone();
        if let Some(presented) = &terms.credential {
            let inherited = model.events[presented.event].seen.iter().enumerate();
            let known =
                inherited.filter(|(other, received)| **received != DeliveryStatus::No || *other == presented.event);
            known.for_each(|(other, _)| {
                seen[other] =
                    if seen[other] == DeliveryStatus::Yes { DeliveryStatus::Yes } else { DeliveryStatus::Maybe }
            });
        }
        (model.events[event].seen, model.events[event].wall_ms.end) = (seen, now.wall.0);
        let view = (model.nodes[client.node].epoch == self.epoch).then(|| model.view(client.node));
        model.unchecked.push(Exchange { event, terms, outcome, at: at.clone(), view });
        client.event.set(event);
    }
}

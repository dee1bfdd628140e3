//! Runs one ACME order: creates it, has its domain names validated, and downloads the certificate.

use std::sync::Arc;
use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeType, Error, Identifier, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::account_file::{AccountFile, PendingOrder};
use super::announce;
use super::ca::{AcmeCa, RequestPurpose, describe_error, is_permanent, other_error, problem_type};
use super::hook::{self, TxtRecord};
use crate::cluster::members::PeerQueryClient;
use crate::config::Settings;
use crate::config::acme::{ChallengeKind, is_profile_name};
use crate::pki::authority;
use crate::pki::tls::{AcmeCertificate, AcmeState, Challenge};

/// Polling ends before announced challenges expire.
const POLL_POLICY: RetryPolicy =
    RetryPolicy::new().initial_delay(Duration::from_millis(500)).backoff(1.3).timeout(Duration::from_secs(90));
/// A pending order is abandoned if it still fails after this time, although the CA's directory is reachable.
const MAX_PENDING_ORDER_AGE: Duration = Duration::from_secs(6 * 3600);
/// An error message lists at most this many of the CA's profiles.
const MAX_LISTED_PROFILES: usize = 16;

/// The result of an order.
pub(super) struct CompletedOrder {
    pub certificate: AcmeCertificate,
    /// The key, followed by the chain.
    pub pem: Zeroizing<String>,
}

/// What an order needs.
pub(super) struct OrderAttempt<'a> {
    pub state: &'a AcmeState,
    pub members: &'a Arc<PeerQueryClient>,
    pub ca: &'a AcmeCa,
    pub file: &'a mut AccountFile,
}

impl OrderAttempt<'_> {
    /// Resumes the pending order, or else orders a certificate for a new key.
    pub async fn run(mut self, replaces: Option<CertificateIdentifier<'static>>) -> Result<CompletedOrder, Error> {
        let settings = &self.state.settings;
        if let Some(obstacle) = settings.acme.blocking_problem() {
            return Err(other_error(obstacle));
        }
        // A node that cannot store a certificate would use up the CA's rate limit by ordering at each start.
        self.file.write(&settings.acme_account_file()).map_err(other_error)?;
        let account = self.ca.open_account(RequestPurpose::Order, settings, self.file).await?;
        if let Some(pending) = self.file.pending.clone() {
            tracing::info!(order = pending.url, "resuming an ACME order");
            return self.complete_order(account.order(pending.url.clone()).await, &pending).await;
        }
        let mut order = self.create(&account, replaces).await?;
        if order.state().status == OrderStatus::Pending {
            let outcome = self.validate(&mut order).await;
            match settings.acme.challenge {
                ChallengeKind::Dns => remove_records(settings, self.file).await,
                ChallengeKind::Http | ChallengeKind::TlsAlpn => {
                    announce::withdraw_challenges(self.state, self.members).await
                }
            }
            // The error is returned only now, so that a failed validation is cleaned up too.
            outcome?;
        }
        let pending = PendingOrder {
            url: order.url().to_owned(),
            key: Zeroizing::new(authority::new_key().map_err(csr_error)?.serialize_pem()),
            profile: settings.acme.profile.clone(),
            validated_ms: self.members.now().0,
        };
        // The CA counts a certificate against its limits even if the response is lost, so the key is stored first.
        self.file.pending = Some(pending.clone());
        self.file.write(&settings.acme_account_file()).map_err(other_error)?;
        self.complete_order(Ok(order), &pending).await
    }

    /// Completes the pending order. After a transient error it stays pending, for the next attempt.
    async fn complete_order(
        &mut self,
        order: Result<Order, Error>,
        pending: &PendingOrder,
    ) -> Result<CompletedOrder, Error> {
        let (outcome, is_invalid) = match order {
            Ok(mut order) => {
                let outcome = download_certificate(&mut order, &pending.key, &self.state.settings.acme.names).await;
                (outcome, matches!(order.state().status, OrderStatus::Invalid | OrderStatus::Pending))
            }
            Err(error) => (Err(error), false),
        };
        let is_stuck = self.members.now().distance(Wall(pending.validated_ms)) > MAX_PENDING_ORDER_AGE;
        if is_invalid || is_stuck || outcome.as_ref().err().is_none_or(is_permanent) {
            self.file.pending = None;
        }
        outcome
    }

    async fn create(&self, account: &Account, replaces: Option<CertificateIdentifier<'_>>) -> Result<Order, Error> {
        let names: Vec<_> = self.state.settings.acme.names.iter().cloned().map(Identifier::Dns).collect();
        let profile = self.state.settings.acme.profile.as_str();
        check_profile(account, profile)?;
        let request = || match profile {
            "" => NewOrder::new(&names),
            profile => NewOrder::new(&names).profile(profile),
        };
        if let Some(previous) = replaces {
            match account.new_order(&request().replaces(previous)).await {
                Ok(order) => return Ok(order),
                Err(error) if problem_type(&error) == Some("rateLimited") => return Err(error),
                Err(error) if self.ca.retry_after(RequestPurpose::Order) > self.members.now() => return Err(error),
                // After a restore, for example, the certificate was already replaced.
                Err(error) => tracing::info!(
                    problem = describe_error(&error),
                    "cannot order a replacement for the ACME certificate; ordering a new one"
                ),
            }
        }
        account.new_order(&request()).await
    }

    /// Publishes the responses to all pending challenges, and waits for the CA's verdict.
    async fn validate(&mut self, order: &mut Order) -> Result<(), Error> {
        let kind = self.state.settings.acme.challenge;
        let (challenges, records) = self.challenge_responses(order).await?;
        let missing = match kind {
            ChallengeKind::Dns => self.add_records(records).await.map(|()| Vec::new()),
            _ => announce::publish_challenges(self.state, self.members, &challenges).await,
        };
        let missing = missing.map_err(other_error)?;
        let Err(error) = request_validation(order, kind).await else { return Ok(()) };
        // These errors concern a request to the CA, not the CA's connection to the cluster.
        if let None | Some("badNonce" | "rateLimited" | "serverInternal" | "accountDoesNotExist") =
            problem_type(&error)
        {
            return Err(error);
        }
        self.file.count_failed_validation(self.members.now());
        let remedy = match kind {
            ChallengeKind::TlsAlpn => "port 443 of the name must lead to http.listen, without TLS termination",
            ChallengeKind::Http => "port 80 of the name must lead to acme.http_listen",
            ChallengeKind::Dns => "check the record that acme.dns_hook creates, or increase acme.dns_wait_s",
        };
        let missing = match missing.is_empty() {
            true => String::new(),
            false => format!("; these members did not accept the challenge: {}", missing.join(", ")),
        };
        Err(other_error(format!("validation failed: {}; {remedy}{missing}", describe_error(&error))))
    }

    /// The response to each pending authorization, as a challenge to announce and as a TXT record.
    async fn challenge_responses(&self, order: &mut Order) -> Result<(Vec<Challenge>, Vec<TxtRecord>), Error> {
        let acme = &self.state.settings.acme;
        let (mut challenges, mut records) = (Vec::new(), Vec::new());
        if order.state().authorizations.len() > acme.names.len() {
            return Err(other_error("the CA requested more validations than the order has names"));
        }
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            // The name is passed to the hook, so it must be one of the configured names.
            let name = authorization.identifier().to_string();
            if !acme.names.contains(&name) {
                return Err(other_error("the CA requested validation of a name that is not in the order"));
            }
            let unsupported =
                || other_error(format!("the CA does not offer acme.challenge for {name}: choose another"));
            let response = authorization.challenge(challenge_type(acme.challenge)).ok_or_else(unsupported)?;
            let response = response.key_authorization();
            let record_name = format!("_acme-challenge.{}.", name.trim_start_matches("*."));
            records.push(TxtRecord { name: record_name, value: response.dns_value() });
            let is_tls_alpn = acme.challenge == ChallengeKind::TlsAlpn;
            challenges.push(Challenge { name, key_authorization: response.as_str().to_owned(), is_tls_alpn });
        }
        Ok((challenges, records))
    }

    async fn add_records(&mut self, records: Vec<TxtRecord>) -> Result<(), String> {
        let settings = &self.state.settings;
        for record in records {
            // If the node stops during the validation, its next start removes the record.
            self.file.records.push(record.clone());
            self.file.write(&settings.acme_account_file())?;
            hook::run_hook(settings, "present", &record).await?;
        }
        tokio::time::sleep(settings.acme.dns_wait).await;
        Ok(())
    }
}

/// A CA without profiles would ignore the field, and issue another kind of certificate.
fn check_profile(account: &Account, profile: &str) -> Result<(), Error> {
    let mut offered: Vec<&str> =
        account.profiles().map(|one| one.name).filter(|name| is_profile_name(name)).collect();
    if profile.is_empty() || offered.contains(&profile) {
        return Ok(());
    }
    offered.sort_unstable();
    offered.truncate(MAX_LISTED_PROFILES);
    let choices = if offered.is_empty() { String::new() } else { format!(", or choose from {}", offered.join(", ")) };
    Err(other_error(format!("the CA does not offer the profile {profile}: remove acme.profile{choices}")))
}

/// Finalizes an order unless an earlier attempt did, and waits for its certificate.
async fn download_certificate(order: &mut Order, key_pem: &str, names: &[String]) -> Result<CompletedOrder, Error> {
    if order.state().status == OrderStatus::Ready {
        let key = KeyPair::from_pem(key_pem).map_err(csr_error)?;
        let mut params = CertificateParams::new(names).map_err(csr_error)?;
        params.distinguished_name = DistinguishedName::new();
        order.finalize_csr(params.serialize_request(&key).map_err(csr_error)?.der()).await?;
    }
    let chain = order.poll_certificate(&POLL_POLICY).await?;
    let pem = Zeroizing::new([key_pem, &chain].concat());
    let certificate = AcmeCertificate::parse(pem.as_bytes());
    Ok(CompletedOrder {
        certificate: certificate.map_err(|problem| other_error(format!("the CA's response {problem}")))?,
        pem,
    })
}

fn csr_error(problem: rcgen::Error) -> Error {
    other_error(format!("cannot create the certificate request: {problem}"))
}

/// Asks the CA to validate all pending authorizations, and returns the cause if one of them fails.
async fn request_validation(order: &mut Order, kind: ChallengeKind) -> Result<(), Error> {
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending
            && let Some(mut challenge) = authorization.challenge(challenge_type(kind))
        {
            challenge.set_ready().await?;
        }
    }
    let error = match order.poll_ready(&POLL_POLICY).await {
        Ok(OrderStatus::Ready) => return Ok(()),
        Ok(_) => other_error("the CA marked the order as invalid"),
        Err(error @ Error::Api(_)) => error,
        Err(error) => return Err(error),
    };
    // The failed challenge has the specific cause, which the order may lack.
    let mut authorizations = order.authorizations();
    while let Some(Ok(mut authorization)) = authorizations.next().await {
        let Ok(state) = authorization.refresh().await else { break };
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.clone()) {
            return Err(problem.into());
        }
    }
    Err(error)
}

/// Removes the TXT records that this node created. A failure leaves a harmless record behind, and is only logged.
pub(super) async fn remove_records(settings: &Settings, file: &mut AccountFile) {
    while let Some(record) = file.records.last() {
        if let Err(problem) = hook::run_hook(settings, "cleanup", record).await {
            tracing::warn!(name = record.name, value = record.value, problem, "cannot remove an ACME TXT record");
        }
        file.records.pop();
        if let Err(problem) = file.write(&settings.acme_account_file()) {
            tracing::warn!(problem, "cannot record that an ACME TXT record was removed");
        }
    }
}

fn challenge_type(kind: ChallengeKind) -> ChallengeType {
    match kind {
        ChallengeKind::TlsAlpn => ChallengeType::TlsAlpn01,
        ChallengeKind::Http => ChallengeType::Http01,
        ChallengeKind::Dns => ChallengeType::Dns01,
    }
}

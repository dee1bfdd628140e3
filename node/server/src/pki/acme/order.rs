//! One order, from its creation through the validation of its names to the certificate.

use std::sync::Arc;
use std::time::Duration;

use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeType, Error, Identifier, NewOrder, Order,
    OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName};
use zeroize::Zeroizing;

use super::account_file::AccountFile;
use super::announce;
use super::ca::{AcmeCa, explain, other, problem_type};
use super::hook::{self, TxtRecord};
use crate::cluster::members::Members;
use crate::config::Settings;
use crate::config::acme::ChallengeKind;
use crate::pki::authority;
use crate::pki::tls::{AcmeState, Challenge};

/// Polling ends before announced challenges expire.
const POLLING: RetryPolicy =
    RetryPolicy::new().initial_delay(Duration::from_millis(500)).backoff(1.3).timeout(Duration::from_secs(90));

/// What an order needs.
pub(super) struct Attempt<'a> {
    pub state: &'a AcmeState,
    pub members: &'a Arc<Members>,
    pub ca: &'a AcmeCa,
    pub file: &'a mut AccountFile,
}

impl Attempt<'_> {
    /// Orders a certificate for a new key, and returns both as PEM.
    pub async fn run(mut self, replaces: Option<CertificateIdentifier<'static>>) -> Result<Zeroizing<String>, Error> {
        let settings = &self.state.settings;
        if let Some(obstacle) = settings.acme.obstacle() {
            return Err(other(obstacle));
        }
        // A node that cannot store a certificate would use up the CA's rate limit by ordering at each start.
        self.file.write(&settings.acme_account_file()).map_err(other)?;
        let account = self.ca.account(settings, self.file).await?;
        let mut order = self.create(&account, replaces).await?;
        if order.state().status == OrderStatus::Pending {
            let outcome = self.validate(&mut order).await;
            match settings.acme.challenge {
                ChallengeKind::Dns => remove_records(settings, self.file).await,
                ChallengeKind::Http | ChallengeKind::TlsAlpn => announce::withdraw(self.state, self.members).await,
            }
            outcome?;
        }
        let failed = |problem: rcgen::Error| other(format!("cannot create the certificate request: {problem}"));
        let key = authority::new_key().map_err(failed)?;
        let mut params = CertificateParams::new(settings.acme.names.clone()).map_err(failed)?;
        params.distinguished_name = DistinguishedName::new();
        order.finalize_csr(params.serialize_request(&key).map_err(failed)?.der()).await?;
        let chain = order.poll_certificate(&POLLING).await?;
        Ok(Zeroizing::new([Zeroizing::new(key.serialize_pem()).as_str(), &chain].concat()))
    }

    async fn create(&self, account: &Account, replaces: Option<CertificateIdentifier<'_>>) -> Result<Order, Error> {
        let names: Vec<_> = self.state.settings.acme.names.iter().cloned().map(Identifier::Dns).collect();
        if let Some(previous) = replaces {
            match account.new_order(&NewOrder::new(&names).replaces(previous)).await {
                Ok(order) => return Ok(order),
                Err(error) if problem_type(&error) == Some("rateLimited") => return Err(error),
                Err(error) if self.ca.retry_after() > self.members.now() => return Err(error),
                // After a restore, for example, the certificate was already replaced.
                Err(error) => tracing::info!(
                    problem = explain(&error),
                    "cannot order a replacement for the ACME certificate; ordering a new one"
                ),
            }
        }
        account.new_order(&NewOrder::new(&names)).await
    }

    /// Publishes the responses to all pending challenges, and waits for the CA's verdict.
    async fn validate(&mut self, order: &mut Order) -> Result<(), Error> {
        let kind = self.state.settings.acme.challenge;
        let (challenges, records) = self.responses(order).await?;
        let missing = match kind {
            ChallengeKind::Dns => self.add_records(records).await.map(|()| Vec::new()),
            _ => announce::publish(self.state, self.members, &challenges).await,
        };
        let missing = missing.map_err(other)?;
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
        Err(other(format!("validation failed: {}; {remedy}{missing}", explain(&error))))
    }

    /// The response to each pending authorization, as a challenge to announce and as a TXT record.
    async fn responses(&self, order: &mut Order) -> Result<(Vec<Challenge>, Vec<TxtRecord>), Error> {
        let acme = &self.state.settings.acme;
        let (mut challenges, mut records) = (Vec::new(), Vec::new());
        if order.state().authorizations.len() > acme.names.len() {
            return Err(other("the CA requested more validations than the order has names"));
        }
        let mut authorizations = order.authorizations();
        while let Some(mut authorization) = authorizations.next().await.transpose()? {
            if authorization.status != AuthorizationStatus::Pending {
                continue;
            }
            // The name is passed to the hook, so it must be one of the configured names.
            let name = authorization.identifier().to_string();
            if !acme.names.contains(&name) {
                return Err(other("the CA requested validation of a name that is not in the order"));
            }
            let unsupported = || other(format!("the CA does not offer acme.challenge for {name}: choose another"));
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
            hook::call(settings, "present", &record).await?;
        }
        tokio::time::sleep(settings.acme.dns_wait).await;
        Ok(())
    }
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
    let error = match order.poll_ready(&POLLING).await {
        Ok(OrderStatus::Ready) => return Ok(()),
        Ok(_) => other("the CA marked the order as invalid"),
        Err(error @ Error::Api(_)) => error,
        Err(error) => return Err(error),
    };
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
        if let Err(problem) = hook::call(settings, "cleanup", record).await {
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

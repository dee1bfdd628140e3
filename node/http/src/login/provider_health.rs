//! Records the results of sign-ins at upstream providers in their health records and in the audit log.

use symbolon_core::delivery::{Dependency, FailureKind};
use symbolon_core::fault::Message;
use symbolon_core::login::UpstreamFault;
use symbolon_core::oauth::{ProviderRefusal, UpstreamCallbackResult};

use crate::app::App;

/// Records why a user could not be redirected to a provider.
pub(super) fn record_failed_start(app: &App, provider: String, fault: UpstreamFault) {
    let problem = match fault {
        UpstreamFault::Unreachable => {
            Message::new("provider_discovery_failed", "the provider's discovery document cannot be fetched", &[]).text
        }
        UpstreamFault::Untrue(problem) => problem.to_owned(),
        _ => return,
    };
    app.health.record_failure(Dependency::Provider(provider), FailureKind::Transient, &problem);
}

/// Records the result of a callback. Only an identity counts as a success, because it requires the client secret.
pub(super) fn record_callback(app: &App, provider: &str, result: &UpstreamCallbackResult) {
    let dependency = Dependency::Provider(provider.to_owned());
    if result.who.is_ok() {
        app.health.lock().record_success(&dependency);
    } else if let Some(ProviderRefusal { problem, kind: Some(kind) }) = &result.refusal {
        app.health.record_failure(dependency, *kind, problem);
    }
}

/// The audit log's reason for a failed callback.
pub(super) fn audit_reason(fault: UpstreamFault, refusal: Option<ProviderRefusal>) -> Message {
    match refusal {
        Some(refusal) => Message::new(
            "provider_refusal",
            "the sign-in at the identity provider failed: {problem}",
            &[&refusal.problem],
        ),
        None => Message::from(fault.to_string()),
    }
}

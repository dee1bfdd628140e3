//! Chooses the authentication method of clients that a scenario creates without `auth`.
//!
//! Such a client is public, unless the scenario could then only fail because a step must obtain a token for it.

use super::action::Auth;
use super::{Plan, PlanItem, StepAction};

impl Plan {
    /// Whether `action` creates a public client, although a step that must succeed uses its client credentials.
    pub(super) fn lacks_client_secret(&self, action: &StepAction) -> bool {
        if self.forgiving {
            return false;
        }

        let required = self.steps().filter(|step| !step.refused && step.at.is_none());
        let mut clients = required.flat_map(|step| match &step.verb {
            StepAction::Token(token) => std::slice::from_ref(&token.client),
            StepAction::Traffic(traffic) => traffic.clients.as_slice(),
            _ => &[],
        });
        match action {
            StepAction::CreateClient(create) if create.auth == Auth::None => {
                clients.any(|name| *name == create.client)
            }
            StepAction::CreateClients(create) if create.auth == Auth::None => {
                clients.filter_map(|name| name.rsplit_once('-')).any(|(prefix, number)| {
                    prefix == create.prefix
                        && number.parse().is_ok_and(|number: usize| (1..=create.count).contains(&number))
                })
            }
            _ => false,
        }
    }

    /// Makes the clients that the entry at `index` creates confidential, if they require a secret.
    pub(super) fn infer_client_auth(&mut self, index: usize) {
        if matches!(&self.acts[index].what, PlanItem::Step(step) if self.lacks_client_secret(&step.verb))
            && let PlanItem::Step(step) = &mut self.acts[index].what
        {
            match &mut step.verb {
                StepAction::CreateClient(create) => create.auth = Auth::ClientSecretBasic,
                StepAction::CreateClients(create) => create.auth = Auth::ClientSecretBasic,
                _ => {}
            }
        }
    }
}

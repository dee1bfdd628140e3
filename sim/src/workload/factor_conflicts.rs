//! Predicts when a user must enroll again without a policy: each side of a partition reset the user's factors and set
//! up a new one, so that every new factor missed a reset. See "Concurrent changes" in `docs/reference/accounts.md`.

use super::knowledge::DeliveryStatus;
use super::model::{Model, NodeKnowledge, delivery_status};
use super::population::{exists, has_enrolled, has_factor, is_reset};

impl Model {
    /// `None` if the node's state allows both answers.
    pub(super) fn has_factor_conflict(&self, user: &str, at: &NodeKnowledge) -> Option<bool> {
        let (reset, factor, account) = (is_reset(user), has_factor(user), exists(user));
        let mut resets = Vec::from_iter(self.possible_writes(reset.name(), at).map(|(event, _)| event));
        // An enrollment counts as a reset for every factor but its own.
        resets.extend(self.possible_writes(has_enrolled(user).name(), at).map(|(event, _)| event));
        if resets.len() < 2 {
            return Some(false);
        }
        let knew = |event: usize, reset: usize| {
            if event == reset { DeliveryStatus::Yes } else { delivery_status(&self.events[event].seen, reset) }
        };
        let latest = Vec::from_iter(self.latest_writes(factor.name(), at));
        let may_be_invalid = |(event, value): &&(usize, Option<bool>)| {
            *value == Some(true) && resets.iter().any(|reset| knew(*event, *reset) != DeliveryStatus::Yes)
        };
        if latest.iter().filter(may_be_invalid).count() < 2 {
            return Some(false);
        }
        let is_invalid = |(event, value): &(usize, Option<bool>)| {
            let was_missed =
                |reset: &usize| self.is_certain(*reset, at) && knew(*event, *reset) == DeliveryStatus::No;
            *value == Some(true) && resets.iter().any(was_missed)
        };
        // No reset covers another account of that name.
        let are_resets_final = self.possible_writes(account.name(), at).count() == 1;
        (are_resets_final && latest.iter().all(is_invalid)).then_some(true)
    }
}

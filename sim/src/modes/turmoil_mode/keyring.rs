//! Tracks a node's link secrets in turmoil mode: its rotation phase, and whether it has lost the secret.

use std::sync::{Mutex, MutexGuard, PoisonError};

use symbolon_core::link::{Secret, SecretMode, Secrets};

use crate::observation::LinkSecretState;
use crate::plan::LinkSetting;
use crate::plan::action::LostSecret;

/// The number of steps in which a node changes to another link secret.
const ROTATION_STEPS: u64 = 3;

pub(super) struct LinkSecretKeyring {
    link: LinkSetting,
    node: usize,
    state: Mutex<KeyringState>,
}

#[derive(Clone, Copy, Default)]
struct KeyringState {
    /// The number of steps that the node has taken so far in rotations of the link secret.
    steps: u64,
    lost: Option<LostSecret>,
    /// Counts losses of the link secret, so that the end of one does not end another.
    losses: u64,
}

impl LinkSecretKeyring {
    /// The keyring of a node that has the first link secret.
    pub(super) fn new(link: LinkSetting, node: usize) -> LinkSecretKeyring {
        LinkSecretKeyring { link, node, state: Mutex::default() }
    }

    /// Whether the plan has a port for replica links.
    pub(super) fn has_link_port(&self) -> bool {
        self.link != LinkSetting::None
    }

    /// The number of steps that the node has taken in rotations of the link secret.
    pub(super) fn rotation_steps(&self) -> u64 {
        self.state().steps
    }

    /// The node takes the next step in the rotation of the link secret.
    pub(super) fn advance_rotation(&self) {
        self.state().steps += 1;
    }

    /// The node loses the link secret, and has `what` in its place. Returns the number of this loss.
    pub(super) fn lose_secret(&self, what: LostSecret) -> u64 {
        let mut state = self.state();
        state.lost = Some(what);
        state.losses += 1;
        state.losses
    }

    /// The node gets the link secret back. Given the number of a loss, it does so only if there was no other loss
    /// since. Without one, it is then at most one step behind the nodes that are furthest in the rotation. Returns
    /// whether it got the secret.
    pub(super) fn restore_secret(&self, loss: Option<u64>, furthest: u64) -> bool {
        let mut state = self.state();
        if loss.is_some_and(|loss| loss != state.losses) {
            return false;
        }
        if loss.is_none() {
            state.steps = state.steps.max(furthest.saturating_sub(1));
        }
        state.lost = None;
        true
    }

    /// The link secrets, in the form that the node accepts.
    pub(super) fn secrets(&self) -> Secrets {
        let [current, previous] = self.secret_serials().map(|number| number.map(secret_for_serial));
        Secrets::new(self.mode(), current, previous)
            .expect("they differ, and there is one where the mode asks for it")
    }

    /// The link secrets, in the form that checks see.
    pub(super) fn secret_state(&self) -> LinkSecretState {
        LinkSecretState { requires: self.mode() == SecretMode::Required, secrets: self.secret_serials() }
    }

    fn mode(&self) -> SecretMode {
        match self.link {
            _ if self.secret_serials() == [None; 2] => SecretMode::Off,
            LinkSetting::None | LinkSetting::Off => SecretMode::Off,
            LinkSetting::Permissive => SecretMode::Permissive,
            LinkSetting::Required => SecretMode::Required,
        }
    }

    /// The serial numbers of the node's current link secret, and of the second one that it accepts during a rotation.
    fn secret_serials(&self) -> [Option<u64>; 2] {
        let KeyringState { steps, lost, .. } = *self.state();
        let old = steps / ROTATION_STEPS;
        match (self.link, lost, steps % ROTATION_STEPS) {
            (LinkSetting::None | LinkSetting::Off, _, _) | (_, Some(LostSecret::Absent), _) => [None; 2],
            (_, Some(LostSecret::Wrong), _) => [Some(u64::MAX - self.node as u64), None],
            (_, None, 0) => [Some(old), None],
            (_, None, 1) => [Some(old), Some(old + 1)],
            (_, None, _) => [Some(old + 1), Some(old)],
        }
    }

    fn state(&self) -> MutexGuard<'_, KeyringState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn secret_for_serial(number: u64) -> Secret {
    Secret::new(format!("the secret of the link, number {number}").as_bytes()).expect("it is long enough")
}

//! Makes a submitted form idempotent across nodes and restarts.
//!
//! The form's first change also writes an expiring entry, and a node that has this entry refuses the form. Two nodes
//! can receive the form before either has the other's entry. Both then derive the same IDs and secrets from it, so their
//! changes merge into one, and the secret in either response is valid.

use std::time::Duration;

use zeroize::Zeroizing;

use super::{Change, Context, Outcome};
use crate::crypto::hkdf32;
use crate::state::{Activity, EntryId, EntryKind, EntryValue, View, WriteKind};
use crate::time::Wall;

/// How long all nodes refuse a form that has been applied.
const RECORD_TTL: Duration = Duration::from_secs(7 * 24 * 3600);
/// Secrets are derived only this close to the time at which the form was rendered. The record outlasts this window, so
/// that a later repeat cannot bring back a secret that has been revoked.
const DERIVATION_WINDOW: Duration = Duration::from_secs(24 * 3600);
const _: () = assert!(2 * DERIVATION_WINDOW.as_secs() < RECORD_TTL.as_secs());

/// Identifies one rendered form with one set of input. It is as secret as the page that contains the form.
#[derive(Clone)]
pub struct Submission {
    digest: Zeroizing<[u8; 32]>,
    rendered: Wall,
}

/// The form has already been applied, and nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AlreadySubmitted;

impl Submission {
    /// `content` is the form's unpredictable ID, its target and its input. `rendered` is the time of its page.
    pub fn new<'a>(rendered: Wall, content: impl IntoIterator<Item = &'a [u8]>) -> Submission {
        let mut hasher = blake3::Hasher::new_derive_key("symbolon form submission v1");
        hasher.update(&rendered.0.to_be_bytes());
        for part in content {
            hasher.update(&(part.len() as u64).to_be_bytes()).update(part);
        }
        Submission { digest: Zeroizing::new(hasher.finalize().into()), rendered }
    }

    /// A public name for the submission, which reveals neither its input nor its secrets.
    pub fn id(&self) -> [u8; 16] {
        let hash = blake3::derive_key("symbolon form submission ID v1", &*self.digest);
        std::array::from_fn(|at| hash[at])
    }

    /// Whether a node has applied this form, as far as `state` shows.
    pub fn is_applied(&self, state: &View) -> bool {
        state.entries.contains(&self.entry())
    }

    /// Decides a request of a form that has changed nothing so far, and records the form with the request's changes.
    /// The form's later requests only need [`Context::for_submission`].
    pub fn decide_once<A>(
        &self,
        on: &Context<'_>,
        decide: impl FnOnce(&Context<'_>) -> Outcome<A>,
    ) -> Outcome<Result<A, AlreadySubmitted>> {
        if self.is_applied(on.state) {
            return Outcome::answer(Err(AlreadySubmitted));
        }

        let mut outcome = decide(&on.for_submission(self));
        // A node that may be stale accepts only restrictions and repairs, which the record must not prevent.
        if let Outcome::Done { changes, .. } = &mut outcome
            && !changes.is_empty()
            && on.state.may(Activity::Write(WriteKind::Ordinary))
        {
            let expiry = on.now.wall.after(RECORD_TTL);
            changes.push(Change::InsertEntry {
                entry: self.entry(),
                value: EntryValue::default(),
                expiry,
                owner: None,
            });
        }
        outcome.map(Ok)
    }

    fn entry(&self) -> EntryId {
        EntryId::new(EntryKind::SUBMISSION, self.id())
    }

    fn permits_derivation(&self, now: Wall) -> bool {
        u128::from(now.0.abs_diff(self.rendered.0)) < DERIVATION_WINDOW.as_millis()
    }
}

impl<'a> Context<'a> {
    /// The context of a request that this form causes.
    #[must_use]
    pub fn for_submission(&self, submission: &'a Submission) -> Context<'a> {
        Context { submission: Some(submission), ..*self }
    }

    /// The bytes of a new ID or secret, at most 32. They are random, except that all nodes get the same bytes for the
    /// same submitted form, `purpose` and `subject`. They must therefore never serve as a nonce.
    pub fn idempotent_bytes<const N: usize>(&self, purpose: &'static str, subject: &str) -> Zeroizing<[u8; N]> {
        const { assert!(N <= 32) };
        let submission = self.submission.filter(|submission| submission.permits_derivation(self.now.wall));
        // The cluster's key keeps the sender of the form from choosing or predicting the result. Nodes agree on the oldest
        // key even while a new one is spreading.
        let Some((submission, key)) = submission.zip(self.state.wrapping.keys.last()) else {
            return self.crypto.bytes();
        };

        let label = ["symbolon/submission/v1", purpose, subject].join("\0");
        let derived = hkdf32(&key.secret[..], &*submission.digest, label.as_bytes());
        Zeroizing::new(std::array::from_fn(|at| derived[at]))
    }
}

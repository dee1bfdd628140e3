//! Rate limits users' changes to their own accounts, because each creates a replicated audit entry that is deleted
//! only when it expires.

use symbolon_core::login::{CancelEmailChange, RemovePasskey, UnlinkUpstream};
use symbolon_core::request::{self, Actor, Question, Receipt, Unavailable, WriteConcern};

use crate::app::App;
use crate::app::component::Component;
use crate::limit::{BucketHashKey, Limiter};
use crate::middleware::error::ApiError;
use crate::middleware::read::brief_write_concern;

const BURST: u64 = 200;
/// Multiplied by the number of nodes.
const REFILL_MS: u64 = 5 * 60_000;

/// These write only if they remove something whose creation was limited.
const RATE_LIMIT_EXEMPT_ACTIONS: [&str; 3] = [CancelEmailChange::NAME, RemovePasskey::NAME, UnlinkUpstream::NAME];

/// Limits one user's changes to their own account.
struct AccountChangeLimiter(Limiter<String>);

impl Component for AccountChangeLimiter {
    fn new(key: BucketHashKey) -> AccountChangeLimiter {
        AccountChangeLimiter(Limiter::new(BURST, key))
    }
}

impl App {
    /// Makes a change to the user's own account. Fails with 429 above the limit.
    pub(crate) async fn change_own_account<Q: Question>(
        &self,
        user: &str,
        question: Q,
        concern: Option<WriteConcern>,
    ) -> Result<(Q::Answer, Receipt), ApiError> {
        let (actor, is_counted) = (Actor::User(user.to_owned()), !RATE_LIMIT_EXEMPT_ACTIONS.contains(&Q::NAME));
        if is_counted && !self.allows_account_change(user) {
            let reason = "too many changes to this account: try again later";
            self.audit_refusal(&actor, Q::NAME, user.to_owned(), reason);
            return Err(ApiError::new(429, "too_many_requests", reason));
        }
        let (answer, receipt) = self.execute(actor, question, concern).await?;
        if is_counted && !receipt.changed {
            self.refund_account_change(user);
        }
        Ok((answer, receipt))
    }

    /// Revokes the user's own sessions or an app's access. The limit never prevents that, because the node cannot know
    /// every token that it ends. Above the limit, the audit entry stays on this node, like that of a sign-out.
    pub(crate) async fn revoke_own_access<Q: Question>(
        &self,
        user: &str,
        question: Q,
    ) -> Result<(Q::Answer, Receipt), Unavailable> {
        let (actor, is_routine) = (Actor::User(user.to_owned()), !self.allows_account_change(user));
        let (answer, receipt) =
            self.execute_erased(actor, Box::new(question), Some(brief_write_concern()), is_routine).await?;
        if !is_routine && !receipt.changed {
            self.refund_account_change(user);
        }
        Ok((request::downcast_answer::<Q>(answer), receipt))
    }

    fn allows_account_change(&self, user: &str) -> bool {
        self.component::<AccountChangeLimiter>().0.try_acquire(
            user.to_owned(),
            REFILL_MS * self.node_count(),
            self.clock.now().tick,
        )
    }

    fn refund_account_change(&self, user: &str) {
        self.component::<AccountChangeLimiter>().0.refund(&user.to_owned(), REFILL_MS * self.node_count());
    }
}

//! The `promises` check: while all nodes agree, a credential works until something ends it, works only for its owner,
//! and discloses no more to an app than the user granted. Scripted operations test these guarantees, and this check
//! reports their failures; see [`crate::scripts`].

use super::{CallLog, Check, LoggedCall, Moment, Result, bail};
use crate::client::CallResult;

#[derive(Default)]
pub(super) struct GuaranteeCheck {
    verdicts: u64,
}

impl Check for GuaranteeCheck {
    fn verdicts(&self) -> u64 {
        self.verdicts
    }

    fn heard(&mut self, _: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        self.verdicts += u64::from(matches!(last.heard, CallResult::Errand(_)));
        match &last.heard {
            CallResult::Errand(Err(violation)) => bail!("{violation}"),
            _ => Ok(()),
        }
    }
}

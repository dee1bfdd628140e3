//! While all nodes agree, a credential works exactly as long as nothing has ended it, for its owner alone, and
//! discloses no more to an app than the person granted. Errands test these promises; see [`crate::scripts`].

use super::{Check, Log, Logged, Moment, Result, bail};
use crate::worlds::Heard;

pub(super) struct Promises;

impl Check for Promises {
    fn heard(&mut self, _: Moment<'_>, last: &Logged, _: &Log) -> Result<()> {
        match &last.heard {
            Heard::Errand(Err(broken)) => bail!("{broken}"),
            _ => Ok(()),
        }
    }
}

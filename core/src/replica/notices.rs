//! Reports the security notifications that a request causes.

use super::parts::DeferredEffect;
use super::{Fact, Replica};
use crate::login::CredentialNotice;

impl Replica {
    /// Reports notices once their changes are durable. They are not part of the response, so a caller cannot suppress
    /// them by disconnecting.
    pub(super) fn report_notices(&mut self, notices: Vec<CredentialNotice>) {
        for notice in notices {
            self.journal.defer(DeferredEffect::LogEvent(Fact::CredentialsChanged { notice }));
        }
    }
}

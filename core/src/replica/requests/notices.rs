//! Reports the security notifications that a request causes.

use crate::login::CredentialNotice;
use crate::replica::replication::parts::DeferredEffect;
use crate::replica::{Fact, Replica};

impl Replica {
    /// Reports notices once their changes are durable. They are not part of the response, so a caller cannot suppress
    /// them by disconnecting.
    pub(in crate::replica) fn report_notices(&mut self, notices: Vec<CredentialNotice>) {
        for notice in notices {
            self.journal.defer(DeferredEffect::LogEvent(Fact::CredentialsChanged { notice }));
        }
    }
}

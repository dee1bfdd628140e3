//! Authenticates hosts with Kerberos. It uses the system's GSSAPI library, so it is available only in builds with the
//! feature `kerberos`.
//!
//! The keys of a host are in its keytab. `KRB5_KTNAME` names another keytab for nodes that verify tickets, and
//! `KRB5_CLIENT_KTNAME` for a node that requests one. The tickets of users are verified separately, by [`acceptor`].

mod keytab;
mod sign_in;

use std::sync::Arc;

pub use self::keytab::Keytab;
pub use self::sign_in::{VERIFY_ARGUMENT, acceptor, verify_standard_input};
use crate::ports::Kerberos;

/// The Kerberos implementation, if this build includes one.
pub fn implementation() -> Option<Arc<dyn Kerberos>> {
    #[cfg(feature = "kerberos")]
    return Some(Arc::new(gss::SystemGssapi::default()));
    #[cfg(not(feature = "kerberos"))]
    None
}

#[cfg(feature = "kerberos")]
mod gss {
    use std::sync::Arc;

    use libgssapi::context::{ClientCtx, CtxFlags, SecurityContext, ServerCtx};
    use libgssapi::credential::{Cred, CredUsage};
    use libgssapi::error::Error;
    use libgssapi::name::Name;
    use libgssapi::oid::{GSS_MECH_KRB5, GSS_MECH_SPNEGO, GSS_NT_HOSTBASED_SERVICE, GSS_NT_USER_NAME, OidSet};
    use sha2::{Digest, Sha256};
    use tokio::sync::Semaphore;

    use crate::ports::{AcceptedTicket, BoxFuture, Kerberos, Ticket, TicketReply, VerifiedTicket};

    /// The maximum number of tickets that are requested or verified concurrently. Each blocks a thread.
    const MAX_CONCURRENT: usize = 2;
    /// The flag of a context whose channel bindings match (`GSS_C_CHANNEL_BOUND_FLAG` of MIT Kerberos 1.19). They bind a ticket to one message.
    const CHANNEL_BOUND_FLAG: u32 = 2048;

    /// The system's GSSAPI library. Its calls block.
    pub(super) struct SystemGssapi(Arc<Semaphore>);

    impl Default for SystemGssapi {
        fn default() -> SystemGssapi {
            SystemGssapi(Arc::new(Semaphore::new(MAX_CONCURRENT)))
        }
    }

    impl SystemGssapi {
        fn run_blocking<T: Send + 'static>(
            &self,
            work: impl FnOnce() -> Result<T, String> + Send + 'static,
        ) -> BoxFuture<Result<T, String>> {
            let permits = self.0.clone();
            Box::pin(async move {
                let permit = permits.acquire_owned().await.expect("the semaphore is never closed");
                let job = move || {
                    // The call continues if the caller gives up, so the job itself must keep the permit.
                    let _permit = permit;
                    work()
                };
                tokio::task::spawn_blocking(job).await.map_err(|_| "the GSSAPI call failed".to_owned())?
            })
        }
    }

    impl Kerberos for SystemGssapi {
        fn ask(&self, from: String, to: String, message: Vec<u8>) -> BoxFuture<Result<Ticket, String>> {
            self.run_blocking(move || request_ticket(&from, &to, &message))
        }

        fn accept(&self, ticket: Vec<u8>, message: Vec<u8>) -> BoxFuture<Result<AcceptedTicket, String>> {
            self.run_blocking(move || verify_ticket(&ticket, &message))
        }
    }

    /// The Kerberos credentials of one principal, or of all principals in the keytab.
    fn acquire_credentials(name: Option<&Name>, usage: CredUsage) -> Result<Cred, String> {
        let acquire = |mechanism| Cred::acquire(name, None, usage, Some(&OidSet::singleton(mechanism)?));
        // The Kerberos mechanism comes first, because its error says what is missing. The error of SPNEGO, which
        // browsers use too, gives no detail.
        acquire(GSS_MECH_KRB5).and_then(|_| acquire(GSS_MECH_SPNEGO)).map_err(error_text)
    }

    fn request_ticket(from: &str, to: &str, message: &[u8]) -> Result<Ticket, String> {
        let own = Name::new(format!("HTTP/{from}").as_bytes(), Some(GSS_NT_USER_NAME)).map_err(error_text)?;
        let with_remedy =
            |problem| format!("{problem}: set KRB5_CLIENT_KTNAME to a keytab that contains HTTP/{from}");
        let own = acquire_credentials(Some(&own), CredUsage::Initiate).map_err(with_remedy)?;
        // As the name of a service, the host could be replaced by its canonical name in DNS, which can be forged.
        let target = Name::new(format!("HTTP/{to}").as_bytes(), Some(GSS_NT_USER_NAME)).map_err(error_text)?;
        let flags = CtxFlags::GSS_C_MUTUAL_FLAG | CtxFlags::GSS_C_INTEG_FLAG;
        let mut context = ClientCtx::new(Some(own), target, flags, Some(GSS_MECH_SPNEGO));
        let message = Sha256::digest(message);
        let token = context.step(None, Some(&message)).map_err(error_text)?.ok_or("GSSAPI returned no ticket")?;
        let check = Box::new(move |TicketReply { answer, text, signature }: TicketReply<'_>| {
            context.step(Some(answer), Some(&message)).map_err(error_text)?;
            match context.is_complete() {
                true => context.verify_mic(text, signature).map_err(error_text),
                false => Err("the member's response did not complete mutual authentication".to_owned()),
            }
        });
        Ok(Ticket { token: token.to_vec(), check })
    }

    fn verify_ticket(ticket: &[u8], message: &[u8]) -> Result<AcceptedTicket, String> {
        // Any key of the keytab will do, since a host may have several names.
        let mut context = ServerCtx::new(Some(acquire_credentials(None, CredUsage::Accept)?));
        let answer = context.step(ticket, Some(&Sha256::digest(message))).map_err(error_text)?;
        if !context.is_complete() {
            return Err("the ticket did not complete authentication".to_owned());
        }
        // Without channel bindings, an on-path attacker could present the ticket with a message of its own.
        if context.flags().map_err(error_text)?.bits() & CHANNEL_BOUND_FLAG == 0 {
            return Err("the ticket's channel bindings do not match this request".to_owned());
        }
        let principal = context.source_name().and_then(|name| name.display_name()).map_err(error_text)?;
        let principal =
            String::from_utf8(principal.to_vec()).map_err(|_| "the principal name is not valid UTF-8".to_owned())?;
        let answer = answer.map_or_else(Vec::new, |answer| answer.to_vec());
        let sign = Box::new(move |text: &[u8]| Ok(context.get_mic(text).map_err(error_text)?.to_vec()));
        Ok(AcceptedTicket { principal, answer, sign })
    }

    /// Verifies a user's ticket for any `HTTP` principal in the keytab. Tickets for its other services are rejected.
    pub(super) fn verify_user(token: &[u8]) -> Result<VerifiedTicket, String> {
        let service = Name::new(b"HTTP", Some(GSS_NT_HOSTBASED_SERVICE)).map_err(error_text)?;
        let mechanisms = OidSet::singleton(GSS_MECH_KRB5).map_err(error_text)?;
        let keys = Cred::acquire(Some(&service), None, CredUsage::Accept, Some(&mechanisms)).map_err(error_text)?;
        let mut context = ServerCtx::new(Some(keys));
        let output = context.step(token, None).map_err(error_text)?.map_or_else(Vec::new, |output| output.to_vec());
        if !context.is_complete() {
            return Err("the ticket did not complete authentication".to_owned());
        }
        let principal = context.source_name().and_then(|name| name.display_name()).map_err(error_text)?;
        let principal =
            String::from_utf8(principal.to_vec()).map_err(|_| "the principal name is not valid UTF-8".to_owned())?;
        Ok(VerifiedTicket { principal, output })
    }

    /// The messages of a Kerberos error, on one line.
    fn error_text(error: Error) -> String {
        error.to_string().split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

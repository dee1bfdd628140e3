//! The surroundings of simulated nodes: the calendar, fake cryptography, other servers and the injected faults.

pub(crate) mod conditions;
pub(crate) mod config_file;
pub mod crypto;
pub(crate) mod directory;
pub(crate) mod disk;
mod external;
mod fake_algorithms;
pub(crate) mod kerberos;
pub(crate) mod receivers;
pub mod rsa;
pub(crate) mod scim_app;
mod smtp;
pub(crate) mod targeted_messages;

pub(crate) use self::external::ExternalServices;
pub(crate) use self::fake_algorithms::random_bytes;
pub(crate) use self::smtp::MailFault;

/// The wall clock time at which every run begins, in Unix milliseconds. Purge marks advance five seconds later, while
/// faults are injected, so that some clocks are stepped across them.
pub const EPOCH_MS: u64 = 1_800_000_015_000;

/// A second user of the users file, who can be deleted. The file contains them only if a step revokes their access.
pub(crate) const FILE_USER: &str = "file-user";
/// The password of [`FILE_USER`] in the users file.
pub(crate) const FILE_PASSWORD: &str = "first password";

/// The length of a step of time in turmoil mode. In each step the hosts run one after the other, and what they send
/// arrives in a later step.
pub(crate) const STEP_MS: u64 = 4;

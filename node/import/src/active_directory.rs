//! Interprets Active Directory's account status, which both LDIF and CSV exports contain.

/// The flags of `userAccountControl` (MS-ADTS, section 2.2.16).
#[derive(Clone, Copy)]
pub(crate) struct AccountControl(pub(crate) i64);

impl AccountControl {
    const DISABLED_OR_LOCKED_OUT: i64 = 0x2 | 0x10;
    const MACHINE_OR_TRUST: i64 = 0x800 | 0x1000 | 0x2000;
    const SMARTCARD_REQUIRED: i64 = 0x4_0000;

    pub(crate) fn is_disabled(self) -> bool {
        self.0 & Self::DISABLED_OR_LOCKED_OUT != 0
    }

    /// Whether the account belongs to a computer or to a trusted domain.
    pub(crate) fn is_machine(self) -> bool {
        self.0 & Self::MACHINE_OR_TRUST != 0
    }

    pub(crate) fn requires_smartcard(self) -> bool {
        self.0 & Self::SMARTCARD_REQUIRED != 0
    }
}

/// Converts `accountExpires`, in units of 100 ns since 1601, to seconds since 1970. 0 and the largest value mean never.
pub(crate) fn expiry_s(ticks: i64) -> Option<i64> {
    const FROM_1601_TO_1970_S: i64 = 11_644_473_600;
    (1..i64::MAX).contains(&ticks).then_some(ticks / 10_000_000 - FROM_1601_TO_1970_S)
}

//! A node's clock, which may have an offset, drift, be stepped or freeze.

const MILLION: i64 = 1_000_000;

/// A clock that maps true time, in milliseconds since the start of the run, to a reading. The default is exact and
/// starts at 0.
///
/// Offset and drift are permanent. Steps and freezes are numbered faults, which [`end_fault`](Self::end_fault) ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    origin_ms: u64,
    offset_ms: i64,
    drift_ppm: i64,
    /// How far a fault has stepped the clock.
    pub step_ms: i64,
    /// The reading of a frozen clock.
    frozen_ms: Option<u64>,
    /// Counts the beginnings and ends of faults, so that the end of one fault does not end a later one.
    pub steps: u64,
}

impl Clock {
    /// A clock that is `offset_ms` ahead of an exact one, which would show `origin_ms` at the start of the run. It gains
    /// `drift_ppm` milliseconds per million. Both errors may be negative.
    pub fn new(origin_ms: u64, offset_ms: i64, drift_ppm: i64) -> Clock {
        Clock { origin_ms, offset_ms, drift_ppm, ..Clock::default() }
    }

    /// The reading at this true time. It saturates at 0 and at `u64::MAX`.
    pub fn read(&self, at_ms: u64) -> u64 {
        self.frozen_ms.unwrap_or_else(|| {
            let gained = i128::from(at_ms) * i128::from(self.drift_ppm);
            // This runs for every event, and 128-bit division is slow.
            let drift_ms =
                i64::try_from(gained).map_or_else(|_| gained / i128::from(MILLION), |it| (it / MILLION).into());
            (self.base_ms() + i128::from(at_ms) + drift_ms).clamp(0, u64::MAX.into()) as u64
        })
    }

    /// The first true time, not before `from_ms`, at which the clock shows at least `reading_ms`. `None` if it never
    /// does, as when it is frozen. The result is valid until a fault begins or ends.
    pub fn time_of_reading(&self, reading_ms: u64, from_ms: u64) -> Option<u64> {
        if self.read(from_ms) >= reading_ms {
            return Some(from_ms);
        }
        let (million, rate) = (i128::from(MILLION), i128::from(MILLION) + i128::from(self.drift_ppm));
        if self.frozen_ms.is_some() || rate <= 0 {
            return None;
        }
        let elapsed_ms = i128::from(reading_ms) - self.base_ms();
        // `read` rounds the drift towards zero: down for a fast clock, and up for a slow one.
        let at_ms = match self.drift_ppm >= 0 {
            true => (elapsed_ms * million + rate - 1) / rate,
            false => (elapsed_ms - 1) * million / rate + 1,
        };
        u64::try_from(at_ms).ok()
    }

    /// Shifts the clock by `by_ms`, in place of any earlier step. Returns the number of this fault.
    pub fn step(&mut self, by_ms: i64) -> u64 {
        self.step_ms = by_ms;
        self.steps += 1;
        self.steps
    }

    /// Stops the clock at its reading at this true time. Returns the number of this fault.
    pub fn freeze(&mut self, at_ms: u64) -> u64 {
        self.frozen_ms = Some(self.read(at_ms));
        self.steps += 1;
        self.steps
    }

    /// Ends any step and any freeze, so that the clock jumps to the reading that it would have without them. Given the
    /// number of a fault, this does nothing unless that fault is the latest. Returns whether a fault was active.
    pub fn end_fault(&mut self, fault: Option<u64>) -> bool {
        if fault.is_some_and(|fault| fault != self.steps) {
            return false;
        }
        self.steps += 1;
        let (stepped, frozen) = (std::mem::take(&mut self.step_ms) != 0, self.frozen_ms.take().is_some());
        stepped || frozen
    }

    /// The reading at true time 0 with the current step, before saturation.
    fn base_ms(&self) -> i128 {
        i128::from(self.origin_ms) + i128::from(self.offset_ms) + i128::from(self.step_ms)
    }
}

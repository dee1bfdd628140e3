//! Numbers the cases of a scope, so that any of them can be built without listing the others.

use super::selections::{Choice, Selections};

/// The largest number of plans in a scope. Even at 100 plans per second, these take more than a day.
pub const MAX_PLANS: u64 = 10_000_000;
/// The multiples of this fraction, the inverse of the golden ratio, spread evenly over an interval.
const SPREAD_PPM: u64 = 618_034;

/// The choices from which a scope's plans are built.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Dimensions {
    /// The number of operations. Each plan has one.
    pub operations: usize,
    /// The number of possible faults of each target, such as a process. A plan has at most one for each target.
    pub faults: Vec<usize>,
    /// The largest number of faults in a plan.
    pub max_faults: usize,
    /// The number of different intervals between the ends of a plan's faults.
    pub intervals: usize,
    /// The number of possible faults of each message.
    pub message_faults: Vec<usize>,
    /// The largest number of messages with a fault in a plan.
    pub max_message_faults: usize,
}

/// The choices for one plan.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Case {
    /// The index of the operation.
    pub operation: usize,
    /// The faults, in the order in which they end.
    pub faults: Vec<Choice>,
    /// The index of the interval between their ends. `None` if they end together.
    pub interval: Option<usize>,
    /// The faults of individual messages.
    pub message_faults: Vec<Choice>,
}

/// The error for a scope with more than [`MAX_PLANS`] plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the scope has more than {MAX_PLANS} plans")]
pub struct ScopeTooLarge;

/// All cases of some [`Dimensions`], numbered from 0.
#[derive(Clone, Debug)]
pub struct Enumeration {
    operations: u64,
    intervals: u64,
    faults: Selections,
    message_faults: Selections,
}

impl Enumeration {
    /// Counts the cases without building any.
    ///
    /// # Errors
    /// If there are more than [`MAX_PLANS`].
    pub fn new(dimensions: &Dimensions) -> Result<Enumeration, ScopeTooLarge> {
        let select = |alternatives, max_size| Selections::new(alternatives, max_size, MAX_PLANS).ok_or(ScopeTooLarge);
        let enumeration = Enumeration {
            operations: dimensions.operations as u64,
            intervals: dimensions.intervals as u64,
            faults: select(&dimensions.faults, dimensions.max_faults)?,
            message_faults: select(&dimensions.message_faults, dimensions.max_message_faults)?,
        };
        if enumeration.count() > MAX_PLANS { Err(ScopeTooLarge) } else { Ok(enumeration) }
    }

    /// The number of cases.
    pub fn count(&self) -> u64 {
        self.factors().into_iter().fold(1, u64::saturating_mul)
    }

    /// The numbers of operations, of fault schedules, and of selections of message faults.
    pub(crate) fn factors(&self) -> [u64; 3] {
        [self.operations, self.schedule_counts().fold(0, u64::saturating_add), self.message_faults.counts().sum()]
    }

    /// The case with this number, or `None` if there are fewer.
    pub fn case(&self, mut number: u64) -> Option<Case> {
        if number >= self.count() {
            return None;
        }
        let [operations, _, message_selections] = self.factors();
        let operation = take_digit(&mut number, operations) as usize;

        let (size, index) = locate(self.message_faults.counts(), take_digit(&mut number, message_selections))?;
        let message_faults = self.message_faults.get(size, index);

        let (size, mut index) = locate(self.schedule_counts(), number)?;
        let ending = take_digit(&mut index, self.ending_count(size));
        let mut faults = self.faults.get(size, index);

        // Ending 0 is the one in which all faults end together.
        let mut interval = None;
        if let Some(mut order) = ending.checked_sub(1) {
            interval = Some(take_digit(&mut order, self.intervals) as usize);
            for position in 0..size {
                faults.swap(position, position + take_digit(&mut order, (size - position) as u64) as usize);
            }
        }
        Some(Case { operation, faults, interval, message_faults })
    }

    /// The numbers of all cases, in an order of which every prefix is spread over the whole scope.
    pub(crate) fn spread(&self) -> impl Iterator<Item = u64> + use<> {
        let count = self.count();
        // A stride without a common divisor visits every number once, and every operation in turn.
        let mut stride = count * SPREAD_PPM / 1_000_000;
        while greatest_common_divisor(stride, count) != 1 {
            stride += 1;
        }
        (0..count).map(move |position| position * stride % count)
    }

    /// For each number of faults, the ways to select and end them.
    fn schedule_counts(&self) -> impl Iterator<Item = u64> {
        self.faults.counts().enumerate().map(|(size, count)| count.saturating_mul(self.ending_count(size)))
    }

    /// The ways in which faults can end: together, or in each order with each interval.
    fn ending_count(&self, faults: usize) -> u64 {
        match faults {
            0 | 1 => 1,
            _ => (1..=faults as u64).fold(self.intervals, u64::saturating_mul).saturating_add(1),
        }
    }
}

/// Removes and returns the lowest digit of a mixed-radix number.
fn take_digit(number: &mut u64, radix: u64) -> u64 {
    let digit = *number % radix;
    *number /= radix;
    digit
}

/// Finds the block that contains `index` among consecutive blocks of these lengths, and the index within it.
fn locate(lengths: impl Iterator<Item = u64>, mut index: u64) -> Option<(usize, u64)> {
    for (block, length) in lengths.enumerate() {
        if index < length {
            return Some((block, index));
        }
        index -= length;
    }
    None
}

fn greatest_common_divisor(one: u64, other: u64) -> u64 {
    if other == 0 { one } else { greatest_common_divisor(other, one % other) }
}

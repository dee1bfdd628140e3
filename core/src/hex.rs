//! Converts identifiers of a fixed size to and from hexadecimal digits, without allocating.

use std::fmt;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

/// Parses exactly `2 * N` digits of either case.
pub fn decode<const N: usize>(digits: impl AsRef<[u8]>) -> Option<[u8; N]> {
    let digits = digits.as_ref();
    let mut bytes = [0; N];
    (digits.len() == 2 * N && HEXLOWER_PERMISSIVE.decode_mut(digits, &mut bytes).is_ok()).then_some(bytes)
}

/// The lowercase digits of an ID.
pub(crate) fn encode_id(id: &[u8; 16]) -> [u8; 32] {
    let mut digits = [0; 32];
    HEXLOWER.encode_mut(id, &mut digits);
    digits
}

/// Writes the lowercase digits of an ID in a single call.
pub(crate) fn write_id(id: &[u8; 16], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str(HEXLOWER.encode_mut_str(id, &mut [0; 32]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_number_of_digits_is_decoded() {
        assert_eq!(decode("0aFf"), Some([0x0a, 0xff]));
        for digits in ["", "0af", "0aff0", "+aff", "0a f", "0aé"] {
            assert_eq!(decode::<2>(digits), None, "{digits}");
        }
    }
}

//! The hash in derived names.

/// Returns `Fnv(s, n)` of R60: a hash of `s` as `n` characters that are legal in every Kubernetes name.
///
/// It is FNV-1a with 32 bits for `n` up to 7, 64 up to 13 and 128 above, written without vowels, so that no word arises
/// by accident. It is not cryptographic: collisions can be constructed.
///
/// ```
/// # use konfidence_sdk_base::fnv;
/// assert_eq!(fnv("bakery:eu", 8), "qzrh65pn");
/// ```
pub fn fnv(s: &str, n: usize) -> String {
    const ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";
    let digits = base_36(match n {
        0..=7 => fnv_1a(s, 0x811c_9dc5, 0x0100_0193, u32::MAX.into()),
        8..=13 => fnv_1a(s, 0xcbf2_9ce4_8422_2325, 0x0100_0000_01b3, u64::MAX.into()),
        _ => fnv_1a(s, 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d, 0x0100_0000_0000_0000_0000_013b, u128::MAX),
    });
    let padding = std::iter::repeat_n(b'0', n.saturating_sub(digits.len()));
    let padded = padding.chain(digits.iter().copied()).map(|b| char::from(ALPHABET[usize::from(b) % ALPHABET.len()]));
    padded.skip(digits.len().saturating_sub(n)).collect()
}

/// Computes FNV-1a modulo a power of two, given by `mask`. The low bits of a product depend only on low bits, so one
/// integer type serves all widths.
fn fnv_1a(s: &str, offset: u128, prime: u128, mask: u128) -> u128 {
    s.bytes().fold(offset, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(prime) & mask)
}

/// Returns `number` in base 36, lower case, as ASCII.
fn base_36(mut number: u128) -> Vec<u8> {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    let mut digits = Vec::new();
    loop {
        // A remainder of 36 is always below 36.
        digits.push(DIGITS[usize::try_from(number % 36).unwrap_or_default()]);
        number /= 36;
        if number == 0 {
            digits.reverse();
            return digits;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fnv_is_fnv_1a_at_each_width() {
        // Published test vectors of FNV-1a for "foobar".
        assert_eq!(fnv_1a("foobar", 0x811c_9dc5, 0x0100_0193, u32::MAX.into()), 0xbf9c_f968);
        assert_eq!(fnv_1a("foobar", 0xcbf2_9ce4_8422_2325, 0x0100_0000_01b3, u64::MAX.into()), 0x8594_4171_f739_67e8);
        assert_eq!(
            fnv_1a("foobar", 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d, 0x0100_0000_0000_0000_0000_013b, u128::MAX),
            0x343e_1662_793c_64bf_6f0d_3597_ba44_6f18
        );
    }
}

//! Seeded random numbers: the only source of randomness in a world.

use konfidence_sdk_core::store::engine::{Entropy, seeded};

/// A sequence of random numbers.
pub struct Random(Entropy);

impl Random {
    /// Returns the sequence of `seed`.
    pub fn new(seed: u64) -> Self {
        Self(seeded(seed))
    }

    /// Draws a number below `count`; 0 if `count` is 0.
    pub fn below(&mut self, count: usize) -> usize {
        (self.0)().checked_rem(count as u64).and_then(|drawn| drawn.try_into().ok()).unwrap_or(0)
    }

    /// Returns true once in `count` draws; never, and without a draw, if `count` is 0.
    pub(super) fn one_in(&mut self, count: usize) -> bool {
        count > 0 && self.below(count) == 0
    }

    pub(super) fn pick<T: Copy>(&mut self, of: &[T]) -> Option<T> {
        of.get(self.below(of.len())).copied()
    }

    /// Draws an item in proportion to its weight; `None` if all weights are 0.
    pub(super) fn weighted<T>(&mut self, mut of: impl Iterator<Item = (T, u32)> + Clone) -> Option<T> {
        let (drawn, mut sum) = (self.below(of.clone().map(|(_, weight)| weight as usize).sum()), 0);
        of.find_map(|(item, weight)| {
            sum += weight as usize;
            (drawn < sum).then_some(item)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected numbers were computed by hand from the generator.
    #[test]
    fn the_same_seed_draws_the_same_on_every_machine() {
        let mut random = Random::new(4711);
        let drawn: Vec<_> = (0..6).map(|_| random.below(1000)).collect();
        assert_eq!(drawn, [563, 924, 267, 196, 962, 54]);
    }
}

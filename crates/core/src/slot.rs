//! The slots into which a cluster divides its keys.

use crc::{CRC_16_XMODEM, Crc};

use crate::key::hash_tag;

/// One of the 16 384 slots of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(u16);

impl Slot {
    pub(crate) const COUNT: u16 = 16_384;

    /// Returns the slot with this number, or `None` if the number is out of range.
    #[must_use]
    pub const fn new(number: u16) -> Option<Self> {
        if number < Self::COUNT { Some(Self(number)) } else { None }
    }

    /// The slot of a key or a sharded channel.
    #[must_use]
    pub fn of(key: &[u8]) -> Self {
        Self(CRC.checksum(hash_tag(key).unwrap_or(key)) % Self::COUNT)
    }

    /// The slot's number.
    #[must_use]
    pub const fn get(self) -> u16 {
        self.0
    }

    /// Returns a hash tag of four letters or digits that hashes to this slot.
    pub(crate) fn tag(self) -> String {
        // A test shows that the search finds a tag for every slot.
        let tag = tags().find(|tag| CRC.checksum(tag) % Self::COUNT == self.0).unwrap_or_default();
        tag.into_iter().map(char::from).collect()
    }
}

static CRC: Crc<u16> = Crc::<u16>::new(&CRC_16_XMODEM);

fn tags() -> impl Iterator<Item = [u8; 4]> {
    let letters = || (b'0'..=b'9').chain(b'a'..=b'z').chain(b'A'..=b'Z');
    let pairs = move || letters().flat_map(move |first| letters().map(move |last| [first, last]));
    pairs().flat_map(move |[a, b]| pairs().map(move |[c, d]| [a, b, c, d]))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn slots_are_those_of_the_cluster_specification() {
        let slot = |key: &str| Slot::of(key.as_bytes()).get();
        assert_eq!(slot("123456789"), 12_739);
        assert_eq!(slot("tenure:marker"), 14_310);
        assert_eq!(slot("{user1000}.following"), slot("user1000"));
        assert_eq!(slot("foo{{bar}}zap"), slot("{bar"));
        assert_eq!(slot("foo{bar}{zap}"), slot("bar"));
        assert_ne!(slot("foo{}{bar}"), slot("bar"));
    }

    #[test]
    fn each_slot_has_a_tag() {
        let slots: BTreeSet<_> = tags().take(500_000).map(|tag| Slot::of(&tag)).collect();
        assert_eq!(slots.len(), usize::from(Slot::COUNT));
        for slot in [0, 1, 12_739, 16_383].map(Slot) {
            assert_eq!(Slot::of(format!("a{{{}}}b", slot.tag()).as_bytes()), slot);
        }
    }
}

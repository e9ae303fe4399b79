//! Tells which `with` block of a hold is the last to end.

/// The open `with` blocks of one hold. A block is identified by a serial number, which it gets when
/// its `with` statement looks up `__exit__`.
#[derive(Default)]
pub(crate) struct Blocks {
    lookups: u64,
    /// The ID of the latest lookup of `__exit__`, until a block is entered with it or the bound
    /// method is dropped.
    unclaimed: Option<u64>,
    /// The IDs of the open blocks. A block has `None` if `__exit__` was not looked up on the guard
    /// before it was entered, as with an `ExitStack`.
    open: Vec<Option<u64>>,
}

impl Blocks {
    pub(crate) const fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub(crate) fn leave_nested(&mut self, block: Option<u64>) -> bool {
        self.open.len() > 1 && (self.remove(block) || self.remove(None))
    }

    pub(crate) const fn look_up(&mut self) -> u64 {
        self.lookups += 1;
        self.unclaimed = Some(self.lookups);
        self.lookups
    }

    pub(crate) fn enter(&mut self) {
        self.open.push(self.unclaimed.take());
    }

    /// Forgets a lookup whose bound `__exit__` has been dropped. Returns whether this ended the
    /// last open block.
    pub(crate) fn forget(&mut self, lookup: u64) -> bool {
        self.unclaimed.take_if(|latest| *latest == lookup);
        self.remove(Some(lookup)) && self.is_empty()
    }

    fn remove(&mut self, block: Option<u64>) -> bool {
        let position = self.open.iter().position(|open| *open == block);
        position.map(|position| self.open.remove(position)).is_some()
    }
}

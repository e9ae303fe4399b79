//! The list of all locks, as an iterator. [`crate::list`] has the other types.

use super::{Client, block_on};
use crate::{
    error::ListError,
    list::{ListOptions, ListProgress, ListedLock},
};

impl Client {
    /// See [`crate::Client::list`].
    ///
    /// ```
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let client = tenure::blocking::Client::connect("memory://")?;
    /// let _guard = client.lock("stock").acquire()?;
    /// let locks: Vec<_> = client.list(tenure::list::ListOptions::new()).collect::<Result<_, _>>()?;
    /// assert_eq!(locks[0].key.as_bytes(), b"stock");
    /// # Ok(())
    /// # }
    /// ```
    pub fn list(&self, options: ListOptions) -> Listing {
        Listing(self.0.list(options))
    }
}

/// See [`crate::list::Listing`]. An error is the last item, and says that the list is incomplete.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// for lock in client.list(tenure::list::ListOptions::new().pattern("order:*")) {
///     println!("{}", lock?.key);
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
#[must_use = "a listing does nothing until it is read"]
pub struct Listing(crate::list::Listing);

impl Listing {
    /// See [`crate::list::Listing::progress`].
    #[must_use]
    pub fn progress(&self) -> ListProgress {
        self.0.progress()
    }
}

impl Iterator for Listing {
    type Item = Result<ListedLock, ListError>;

    fn next(&mut self) -> Option<Self::Item> {
        block_on(self.0.next())
    }
}

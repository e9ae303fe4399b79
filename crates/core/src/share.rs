//! Shares: leases on some permits of a lock, which several holders can have at once.
//!
//! A group of shares holds the lock's ordinary key, so it excludes writers and other libraries. A
//! share's *terms* are its permits and its limit. They are a suffix of its lock token,
//! by which every node recognises a share.

/// The terms of a share: how many permits it takes, and how many may be in use in total while it is
/// held.
///
/// ```
/// # use tenure_core as tenure;
/// fn show(share: tenure::Share) {
///     println!("{} of {} permits", share.permits(), share.limit());
/// }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Share {
    permits: u32,
    limit: u32,
}

impl Share {
    /// A reader: one permit, under the largest limit.
    pub const READER: Self = Self { permits: 1, limit: u32::MAX };

    /// The most permits of one share, since each takes a member in the server's set.
    pub const MAX_PERMITS: u32 = 100;

    /// Creates the terms of a share; `None` unless `permits` is from 1 to `limit`, and at most
    /// [`Share::MAX_PERMITS`].
    #[must_use]
    pub const fn new(permits: u32, limit: u32) -> Option<Self> {
        let is_valid = 0 < permits && permits <= limit && permits <= Self::MAX_PERMITS;
        if is_valid { Some(Self { permits, limit }) } else { None }
    }

    /// The number of permits that the share takes.
    #[must_use]
    pub const fn permits(self) -> u32 {
        self.permits
    }

    /// The most permits that may be in use while the share is held, including its own.
    #[must_use]
    pub const fn limit(self) -> u32 {
        self.limit
    }

    /// Returns the suffix that a lock token with these terms has. It is unambiguous, since no
    /// encoded label contains `%p`.
    pub(crate) fn suffix(self) -> String {
        format!("%p{}/{}", self.permits, self.limit)
    }

    /// Splits a token, or its label, into the part without terms and the terms, if it has any.
    pub(crate) fn split(token: &str) -> (&str, Option<Self>) {
        let number = |digits: &str| {
            let is_plain = digits.bytes().all(|b| b.is_ascii_digit()) && !digits.starts_with('0');
            if is_plain { digits.parse().ok() } else { None }
        };
        let split = token.rsplit_once("%p").and_then(|(bare, terms)| {
            let (permits, limit) = terms.split_once('/')?;
            Some((bare, Some(Self::new(number(permits)?, number(limit)?)?)))
        });
        split.unwrap_or((token, None))
    }
}

/// The value at the key of a lock that a group of shares holds. It looks like a lock token, so that
/// writers queue behind it as behind any other holder.
pub(crate) const SHARED: &str = "00000000000000000000000000000000@shared";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_read_only_as_they_are_written() {
        for share in [Share::READER, Share::new(100, 100).unwrap()] {
            assert_eq!(Share::split(&format!("a@b{}", share.suffix())), ("a@b", Some(share)));
        }
        for terms in ["", "0/1", "2/1", "101/200", "01/2", "1/02", "+1/2", "1/4294967296", "1/2 "] {
            let token = format!("a@b%p{terms}");
            assert_eq!(Share::split(&token), (token.as_str(), None));
        }
    }
}

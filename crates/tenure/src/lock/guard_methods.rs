//! What every guard of one lease offers, async and blocking.

/// Defines the methods of a [`LockGuard`](crate::LockGuard) that leave the lock held, for a type
/// whose field has them already.
macro_rules! guard_methods {
    (async, $field:tt) => {
        $crate::lock::guard_methods!(local, $field);

        /// Resolves when the lease is lost. See [`LockGuard::lost`](crate::LockGuard::lost).
        ///
        /// # Cancel safety
        ///
        /// Cancel safe: dropping the future changes nothing.
        pub async fn lost(&self) -> $crate::error::LossReason {
            self.$field.lost().await
        }

        /// Raises the key's TTL once. See [`LockGuard::extend`](crate::LockGuard::extend).
        ///
        /// # Errors
        ///
        /// As `LockGuard::extend`.
        ///
        /// # Cancel safety
        ///
        /// Dropping the future does not undo the request: the TTL may still be raised.
        pub async fn extend(
            &self,
            ttl: std::time::Duration,
        ) -> Result<(), $crate::error::ExtendError> {
            self.$field.extend(ttl).await
        }

        /// Restores a lease whose key has existed without a break. See
        /// [`LockGuard::revalidate`](crate::LockGuard::revalidate).
        ///
        /// # Errors
        ///
        /// As `LockGuard::revalidate`.
        ///
        /// # Cancel safety
        ///
        /// Dropping the future does not undo the request: the lease may still be restored.
        pub async fn revalidate(&self) -> Result<(), $crate::error::RevalidateError> {
            self.$field.revalidate().await
        }
    };
    (blocking, $field:tt) => {
        $crate::lock::guard_methods!(local, $field);

        /// Blocks until the lease is lost. See [`crate::LockGuard::lost`].
        #[must_use]
        pub fn lost(&self) -> $crate::error::LossReason {
            block_on(self.$field.lost())
        }

        /// Raises the key's TTL once. See [`crate::LockGuard::extend`].
        ///
        /// # Errors
        ///
        /// As the async method.
        pub fn extend(&self, ttl: std::time::Duration) -> Result<(), $crate::error::ExtendError> {
            block_on(self.$field.extend(ttl))
        }

        /// Restores a lease whose key has existed without a break. See
        /// [`crate::LockGuard::revalidate`].
        ///
        /// # Errors
        ///
        /// As the async method.
        pub fn revalidate(&self) -> Result<(), $crate::error::RevalidateError> {
            block_on(self.$field.revalidate())
        }
    };
    // These methods send nothing, so they are the same in the async and the blocking API.
    (local, $field:tt) => {
        /// The lock's key.
        #[must_use]
        pub fn key(&self) -> &tenure_core::LockKey {
            self.$field.key()
        }

        /// See [`LockGuard::token`](crate::LockGuard::token).
        #[must_use]
        pub fn token(&self) -> &tenure_core::Token {
            self.$field.token()
        }

        /// See [`LockGuard::fencing_token`](crate::LockGuard::fencing_token).
        #[must_use]
        pub fn fencing_token(&self) -> tenure_core::FencingToken {
            self.$field.fencing_token()
        }

        /// See [`LockGuard::slot`](crate::LockGuard::slot).
        #[must_use]
        pub fn slot(&self) -> Option<u32> {
            self.$field.slot()
        }

        /// See [`LockGuard::slots`](crate::LockGuard::slots).
        #[must_use]
        pub fn slots(&self) -> &[u32] {
            self.$field.slots()
        }

        /// See [`LockGuard::valid_for`](crate::LockGuard::valid_for).
        #[must_use]
        pub fn valid_for(&self) -> Option<std::time::Duration> {
            self.$field.valid_for()
        }

        /// See [`LockGuard::renewal_failure`](crate::LockGuard::renewal_failure).
        #[must_use]
        pub fn renewal_failure(&self) -> Option<$crate::error::RenewalFailure> {
            self.$field.renewal_failure()
        }

        /// Fails once the lease is lost. See
        /// [`LockGuard::ensure_held`](crate::LockGuard::ensure_held).
        ///
        /// # Errors
        ///
        /// As `LockGuard::ensure_held`.
        pub fn ensure_held(&self) -> Result<(), $crate::error::Loss> {
            self.$field.ensure_held()
        }
    };
}

pub(crate) use guard_methods;

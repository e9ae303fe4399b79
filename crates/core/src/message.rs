//! How errors look when `main` returns them.

/// Implements `Debug` by `Display`, since Rust prints the error that `main` returns with `Debug`.
#[doc(hidden)]
#[macro_export]
macro_rules! debug_as_message {
    ($($error:ty),+) => {
        $(impl ::std::fmt::Debug for $error {
            fn fmt(&self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                ::std::fmt::Display::fmt(self, f)
            }
        })+
    };
}

debug_as_message!(crate::KeyError, crate::LabelError, crate::TokenError, crate::TtlError);

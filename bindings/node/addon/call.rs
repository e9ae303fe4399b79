//! The JavaScript class for a pending call.

use napi_derive::napi;
use tenure_bridge::{self as bridge, Failure, Value};

/// A call as JavaScript sees it. Its methods are in `results.rs`, since a result may be an object
/// that starts further calls.
#[napi]
pub struct Call {
    /// The bridge's call, or the failure to create it; `Ok(None)` if there is nothing to do.
    pub(crate) begun: Result<Option<bridge::Call<Value>>, Failure>,
}

impl From<Result<Option<bridge::Call<Value>>, Failure>> for Call {
    fn from(begun: Result<Option<bridge::Call<Value>>, Failure>) -> Self {
        Self { begun }
    }
}

impl From<Result<bridge::Call<Value>, Failure>> for Call {
    fn from(begun: Result<bridge::Call<Value>, Failure>) -> Self {
        begun.map(Some).into()
    }
}

//! Guarded reads, commits and fences.

use napi::bindgen_prelude::{Buffer, Null};
use napi_derive::napi;
use tenure_bridge as bridge;

use crate::{
    call::Call,
    convert::{Bytes, bytes},
    outcome::{Outcome, outcome},
};

#[napi]
pub const FENCE_TABLE: &str = tenure::fence::FENCE_TABLE;

#[napi]
pub struct RedisCall {
    call: bridge::RedisCall,
}

impl From<bridge::RedisCall> for RedisCall {
    fn from(call: bridge::RedisCall) -> Self {
        Self { call }
    }
}

#[napi]
impl RedisCall {
    #[napi]
    pub fn request(&self) -> Vec<Buffer> {
        self.call.request().into_iter().map(Buffer::from).collect()
    }

    #[napi]
    pub fn time_limits(&self) -> Vec<f64> {
        self.call.time_limits().map(|limit| limit.as_secs_f64() * 1_000.0).into()
    }

    #[napi]
    pub fn wait_for_limit(&self) -> Call {
        Ok(self.call.wait_for_limit().converted()).into()
    }

    #[napi]
    pub fn timed_out(&self) -> Outcome<Null> {
        outcome(Err(self.call.timed_out()))
    }

    #[napi]
    pub fn committed(&self, reply: Bytes) -> Call {
        Ok(self.call.committed(bytes(reply)).converted()).into()
    }

    #[napi]
    pub fn failed(&self, error: String) -> Call {
        Ok(self.call.failed(error).converted()).into()
    }
}

#[napi]
pub struct SqlFence {
    fence: bridge::SqlFence,
}

impl From<bridge::SqlFence> for SqlFence {
    fn from(fence: bridge::SqlFence) -> Self {
        Self { fence }
    }
}

#[napi]
impl SqlFence {
    #[napi]
    pub fn statement(&self) -> Option<String> {
        self.fence.statement()
    }

    #[napi]
    pub fn answered(&self, first_value: Option<i64>) -> Outcome<Null> {
        outcome(self.fence.answered(first_value).map(|()| Null))
    }

    #[napi]
    pub fn failed(&self, message: String) -> Outcome<bool> {
        outcome(self.fence.failed(&message))
    }
}

//! Failures as plain objects. JavaScript builds the errors, so that they belong to the caller's
//! realm, and have the caller's stack.

use napi::bindgen_prelude::Object;
use napi::bindgen_prelude::{Buffer, Either, ToNapiValue};
use napi::{Env, sys};
use napi_derive::napi;
use tenure::error::ErrorKind;
use tenure_bridge as bridge;

use crate::terms::TERMS;

#[napi(object, object_from_js = false)]
pub struct Failure {
    pub code: &'static str,
    pub message: String,
    pub reason: Option<&'static str>,
    pub is_refusal: bool,
    pub key: Option<Buffer>,
    pub holder: Option<String>,
}

impl From<bridge::Failure> for Failure {
    fn from(failure: bridge::Failure) -> Self {
        let bridge::Failure { kind, mut message, reason, is_refusal, busy } = failure;
        // Leave a busy lock's message unchanged. It names no option, and `respell` could alter the
        // holder's label, which is not in quotes there.
        if kind != ErrorKind::Busy {
            message = TERMS.respell(&message);
        }
        let (key, holder) = busy.unzip();
        Self { code: kind.name(), message, reason, is_refusal, key: key.map(Buffer::from), holder }
    }
}

/// A result, which JavaScript receives as `{ value }` or `{ failure }`.
pub type Outcome<T> = Either<Success<T>, Failed>;

#[napi(object, object_from_js = false)]
pub struct Failed {
    pub failure: Failure,
}

pub struct Success<T>(T);

#[expect(unsafe_code, reason = "napi derives no conversion for a generic type")]
impl<T: ToNapiValue> ToNapiValue for Success<T> {
    unsafe fn to_napi_value(env: sys::napi_env, this: Self) -> napi::Result<sys::napi_value> {
        let mut object = Object::new(&Env::from_raw(env))?;
        object.set("value", this.0)?;
        // SAFETY: `object` was created in `env`, the environment that the caller has passed.
        unsafe { Object::to_napi_value(env, object) }
    }
}

pub(crate) fn outcome<T>(result: Result<T, bridge::Failure>) -> Outcome<T> {
    match result {
        Ok(value) => Either::A(Success(value)),
        Err(failure) => Either::B(Failed { failure: failure.into() }),
    }
}

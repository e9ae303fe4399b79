//! Polls calls, and turns their results into JavaScript's values.

use std::task::Poll;

use napi::{
    Env,
    bindgen_prelude::{Buffer, Null, Object, ToNapiValue, Unknown},
};
use napi_derive::napi;
use tenure_bridge::Value;

use crate::{
    call::Call,
    guarded::RedisCall,
    held::Held,
    host::Host,
    outcome::{Outcome, outcome},
    terms::TERMS,
};

#[napi]
impl Call {
    #[napi]
    pub fn poll<'env>(
        &self,
        env: &'env Env,
        host: &Host,
        number: u32,
    ) -> napi::Result<Option<Outcome<Unknown<'env>>>> {
        let result = match &self.begun {
            Ok(Some(call)) => match call.poll(&host.waker(number)) {
                Poll::Ready(result) => result,
                Poll::Pending => return Ok(None),
            },
            Ok(None) => Ok(Value::Nothing),
            Err(failure) => Err(failure.clone()),
        };
        Ok(Some(match result {
            Ok(value) => outcome(Ok(to_javascript(env, value)?)),
            Err(failure) => outcome(Err(failure)),
        }))
    }

    #[napi]
    pub fn cancel(&self) {
        if let Ok(Some(call)) = &self.begun {
            call.cancel();
        }
    }
}

pub(crate) fn to_javascript(env: &Env, value: Value) -> napi::Result<Unknown<'_>> {
    match value {
        Value::Nothing => Null.into_unknown(env),
        Value::Flag(flag) => flag.into_unknown(env),
        // This is exact, since fencing tokens are below 2^53.
        Value::Whole(number) => (number as f64).into_unknown(env),
        Value::Seconds(seconds) => (seconds * TERMS.units_per_second).into_unknown(env),
        Value::Text(text) => text.into_unknown(env),
        Value::Bytes(bytes) => Buffer::from(bytes).into_unknown(env),
        Value::List(values) => {
            let items = values.into_iter().map(|value| to_javascript(env, value));
            items.collect::<napi::Result<Vec<_>>>()?.into_unknown(env)
        }
        Value::Record(members) => {
            let mut record = Object::new(env)?;
            for (name, value) in members {
                record.set(name, to_javascript(env, value)?)?;
            }
            record.into_unknown(env)
        }
        Value::Held(held) => Held::from(held).into_unknown(env),
        Value::RedisCall(call) => RedisCall::from(call).into_unknown(env),
    }
}

//! Sends reads and commits over the connections of the crate `redis` 1.x.

use redis::{Arg, Cmd, FromRedisValue, Pipeline, RedisError, RedisResult, Value};

use super::{
    call::GuardedCall,
    leases::{Leases, invalid},
    users_client::RedisCall,
};
use crate::error::GuardError;

/// An async or a blocking connection.
pub(super) trait Connection {
    async fn query(&mut self, command: &Cmd) -> RedisResult<Value>;
}

#[cfg(feature = "redis-1-tokio")]
pub(super) struct Async<'a, C>(pub(super) &'a mut C);

#[cfg(feature = "redis-1-tokio")]
impl<C: redis::aio::ConnectionLike> Connection for Async<'_, C> {
    async fn query(&mut self, command: &Cmd) -> RedisResult<Value> {
        command.query_async(self.0).await
    }
}

pub(super) struct Blocking<'a>(pub(super) &'a mut dyn redis::ConnectionLike);

impl Connection for Blocking<'_> {
    async fn query(&mut self, command: &Cmd) -> RedisResult<Value> {
        command.query(self.0)
    }
}

pub(super) async fn read<T: FromRedisValue>(
    leases: &Leases,
    connection: impl Connection,
    command: &Cmd,
) -> Result<T, GuardError> {
    let lock = leases.check()?;
    let call = RedisCall::new(GuardedCall::read(leases.clone(), vec![words(command)]).await?);
    let reply = send(&call, connection).await?;
    let unfit =
        |error| invalid(lock, format!("the reply does not fit the type of the read: {error}"));
    T::from_redis_value(reply).map_err(unfit)
}

pub(super) async fn commit(
    leases: &Leases,
    connection: impl Connection,
    commands: &Pipeline,
) -> Result<(), GuardError> {
    let commands = commands.cmd_iter().map(words).collect();
    let call = RedisCall::of_commit(GuardedCall::commit(leases.clone(), commands).await?).await?;
    match send(&call, connection).await? {
        Value::BulkString(reply) => call.committed(&reply).await,
        other => Err(call.call.unknown(&format!("unexpected reply: {other:?}"))),
    }
}

async fn send(call: &RedisCall, mut connection: impl Connection) -> Result<Value, GuardError> {
    loop {
        let mut command = Cmd::new();
        command.arg(call.request());
        // The time limit cannot interrupt a blocking connection, which completes the query in the
        // first poll. Only that connection's own timeout applies.
        let answer = tokio::select! {
            biased;
            answer = connection.query(&command) => answer,
            error = call.time_out() => return Err(error),
        };
        let error = match answer {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        if let Err(failure) = call.failed(&line(&error)).await {
            return Err(failure.caused_by(error.into()));
        }
    }
}

fn words(command: &Cmd) -> Vec<Vec<u8>> {
    let word = |argument: Arg<&[u8]>| match argument {
        Arg::Simple(bytes) => bytes.to_vec(),
        // This is the cursor of a scan command. Its value does not matter, since the script refuses
        // such commands by their name.
        _ => Vec::new(),
    };
    command.args_iter().map(word).collect()
}

/// Returns the text of an error: as the server wrote it, or the message of the `redis` crate if the
/// error has no server's code.
fn line(error: &RedisError) -> String {
    match error.code() {
        Some(code) => format!("{code} {}", error.detail().unwrap_or_default()),
        None => error.to_string(),
    }
}

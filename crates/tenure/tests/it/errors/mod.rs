//! Errors contain the kind, the server and the cause, and no secret.

mod advice;
mod plain;
mod programs;
mod refusals;
mod replica;
mod replies;
mod rights;
mod secrets;
mod trouble;
mod wording;

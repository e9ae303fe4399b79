//! The places of the contract, for tests that run in several stores.

#![expect(dead_code, reason = "these tests need only a part")]

#[path = "../../contract/place.rs"]
pub(crate) mod place;
#[path = "../../contract/stage.rs"]
mod stage;
#[path = "../../contract/subject.rs"]
pub(crate) mod subject;

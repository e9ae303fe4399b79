//! Other lock libraries beside tenure: their programs in `interop/`, and what they promise each
//! other on the same keys.
#![expect(clippy::print_stdout, reason = "the matrix is what this prints")]

mod contest;
mod exclusion;
mod foreign_format;
mod matrix;
mod ours;
mod pair;
mod peers;
mod program;
mod toolchains;
mod trouble;
mod unseen;

pub use self::contest::longest_gap;
pub use self::exclusion::{End, hand_over, new_key};
pub use self::matrix::run as run_matrix;
pub use self::ours::{OURS, obey_orders};
pub use self::peers::{Peer, PeerKind, built, named};
pub use self::program::{Hold, Program, ports};
pub use self::trouble::Trouble;

//! Other lock libraries beside tenure: their programs in `testing/drivers/`, and what they promise each
//! other on the same keys. Also the scenarios that tenure's clients in all languages must pass.
#![expect(clippy::print_stdout, reason = "results are what this prints")]

mod buyers;
mod cases;
mod comparison;
mod contest;
mod exclusion;
mod features;
mod foreign_format;
mod go;
pub mod history;
pub mod holders;
mod installed;
mod matrix;
mod migration;
mod ours;
mod own_client;
mod pair;
mod peers;
mod program;
mod redis_seller;
mod releases;
mod runs;
mod sale;
mod scenarios;
mod stacks;
mod toolchains;
mod trouble;
mod turns;
mod unseen;
mod with_servers;

pub use self::comparison::run as compare_under_faults;
pub use self::contest::longest_gap;
pub use self::exclusion::new_key;
pub use self::go::run as test_go;
pub use self::matrix::run as run_matrix;
pub use self::migration::run as test_migration;
pub use self::ours::{OURS, obey_orders};
pub use self::own_client::OwnClient;
pub use self::peers::{Peer, PeerKind, built, named};
pub use self::program::{Hold, Program, ports};
pub use self::redis_seller::run as sell;
pub use self::releases::run as test_releases;
pub use self::runs::run as test_faults;
pub use self::scenarios::run as test_scenarios;
pub use self::stacks::run as test_stacks;
pub use self::toolchains::{
    build_go_program, build_node_package, install_python_package, python_of_peers,
};
pub use self::trouble::Trouble;
pub use self::with_servers::run as with_servers;

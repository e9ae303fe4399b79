//! Developer tasks for tenure; `cargo xtask` lists them.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command talks to its user")]

mod address;
mod ci;
mod command;
mod cross;
mod dependencies;
mod dist;
mod files;
mod flakes;
mod fuzz;
mod go;
mod install;
mod node;
mod page;
mod programs;
mod python;
mod readme;
mod server;
mod soak;
mod test;
mod tidy;
mod version;

use std::env;
use std::process::ExitCode;

use crate::command::CommandFailure;

fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).collect();
    let (task, rest) = args.split_first().map_or(("", args.as_slice()), |(t, r)| (t.as_str(), r));
    let outcome = match task {
        "ci" => ci::run(rest),
        "check" => ci::check(rest),
        "cross" => ci::cross(rest),
        "test" => test::run(rest),
        "compat" => programs::compat(rest),
        "faults" => programs::faults(rest),
        "python" => python::check(rest),
        "go" => go::check(rest),
        "node" => node::check(rest),
        "readme" => readme::check(rest),
        "fuzz" => fuzz::run(rest),
        "soak" => match rest.split_first() {
            Some((first, rest)) if first == "flakes" => flakes::run(rest),
            Some((first, rest)) if first == "faults" => programs::soak("", rest),
            Some((first, rest)) if first == "failover" || first == "family" => {
                programs::soak(first, rest)
            }
            _ => soak::run(rest),
        },
        "tidy" => tidy::run(),
        "version" => version::write(rest),
        "address" => address::write(rest),
        "dist" => dist::run(rest),
        "bench" => programs::bench(rest),
        "interop" => programs::interop(rest),
        "server" => server::run(rest),
        "services" => programs::services(rest),
        "sim" => programs::simulate(rest),
        "" | "help" | "--help" | "-h" => {
            println!("{USAGE}");
            Ok(())
        }
        other => Err(CommandFailure::new(format!("unknown task {other:?}\n{USAGE}"))),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("xtask: {failure}");
            ExitCode::from(failure.code)
        }
    }
}

const USAGE: &str = "\
usage: cargo xtask TASK

  ci [--install]                 run all checks for a change, and print their times
  check [--install]              the same without the tests, compat, python, go, node and readme
  cross [--install]              its type checks for Windows and macOS, and those of the tests
  test [-- ARGS]                 run the basic tests with one server, from PATH or fetched into
                                 target/; ARGS are for the tests, such as a filter
  test --all [--install] [-- ARGS]
                                 run all tests, and fail if one is skipped; ARGS are for
                                 `cargo test`
  test --remaining [--install]   the same without the scenarios, which `test` runs in full
  test [--remaining] --no-run    only compile the basic tests, or the remaining ones
  test --portable [--install]    run the tests with the replacements for other Unix systems
  test --windows [--install] [-- ARGS]
                                 run the contract for Windows under Wine; ARGS are for the tests
  compat [--install] [FILTER]    check today's code against the releases
  compat build                   only build the commands of the releases
  compat freeze COMMIT           write the program that uses the new public items of a release
  python [--install] [-- ARGS]   lint and type-check all Python, build the package's wheel, and
                                 test it as installed; ARGS are for pytest
  go [--install] [-- ARGS]       lint all Go, compile its snippets in the documents, and test the
                                 Go client under the race detector; ARGS are for `go test`
  go --lint, go --no-lint        only the linters, or all the rest
  go --write-scripts             write the assembled Lua scripts into go/scripts
  node [--install] [-- ARGS]     lint and type-check the Node.js package and its drivers, build
                                 the package, and test it; ARGS are for `node --test`
  readme                         run each install command of the README without optimization,
                                 and hold a lock with the result
  fuzz [--seconds N] [--guided] [TARGET]
                                 fuzz the parsers (default: 60 s in total); --guided uses
                                 libFuzzer, which needs a C++ compiler
  faults [--install] [WORD...]   put each client through faults of real servers, and check its
                                 holds; runs CI's cases whose names contain all the words
  soak faults [--install] [--seconds N] [WORD...]
                                 the same with all cases; N is the length of random faults
  soak failover, soak family     the same with that word
  soak flakes [--install] [--basic] [--rounds N] [--busy N] [--stops]
                                 repeat all tests, or the basic ones, beside N busy loops, or
                                 with their programs and servers stopped at random moments
  soak [--install] [-- ARGS]     run the tests at their full size, optimized
  sim [--seed N] [--minutes N]   run the engine in simulated worlds; with only a seed, print
                                 what happens in its world
  tidy                           check what compilers and lints do not
  version [VERSION]              give all packages this version, or that of Cargo.toml
  address https://HOST/OWNER/NAME
                                 write the repository's address into the manifests, the Go
                                 modules and the documents
  dist [--python | --node] [--complete]
                                 build the packages that this host can, or one language's, in
                                 target/dist; --complete fails if it cannot build all of its own
  dist --merge DIR               combine the packages of several hosts, each a directory in DIR
  bench [--install] NAME [ARGS]  run a benchmark: instructions, list, peers, startup or store
  interop [--install] [--quick] [PEER...]
                                 run other lock libraries beside tenure, on the same keys
  interop [--install] faults     compare other lock libraries and tenure under the same faults
  server PORT                    run a Redis or Valkey on loopback, from PATH or fetched into
                                 target/, until Ctrl-C; it saves nothing
  services [--install]           emulate the services of docs/servers.md, and print what works

--install installs missing servers and tools. It is the default if CI is set.";

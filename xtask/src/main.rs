//! Developer tasks for tenure; `cargo xtask` lists them.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command talks to its user")]

mod address;
mod checks;
mod ci;
mod command;
mod compat;
mod cross;
mod deep;
mod dependencies;
mod dist;
mod files;
mod first_run;
mod flakes;
mod fuzz;
mod go;
mod install;
mod installed;
mod invocation;
mod newest;
mod node;
mod page;
mod programs;
mod python;
mod quick;
mod release;
mod server;
mod soak;
mod stacks;
mod system;
mod test;
mod tidy;
mod version;
mod watchdog;

use std::env;
use std::process::ExitCode;

use crate::command::CommandFailure;

fn main() -> ExitCode {
    let args: Vec<String> = env::args().skip(1).collect();
    let (task, rest) = args.split_first().map_or(("", args.as_slice()), |(t, r)| (t.as_str(), r));
    let outcome = match task {
        "quick" => quick::run(rest),
        "ci" => ci::run(rest),
        "soak" => programs::soak(rest),
        "compat" if rest == ["freeze"] => programs::system_tool(&[], &["releases", "freeze"]),
        "write-scripts" => programs::system_tool(rest, &["go", "write-scripts"]),
        "fuzz" => fuzz::run(rest),
        "flakes" => flakes::run(rest),
        "tidy" => tidy::run(),
        "version" => version::write(rest),
        "address" => address::write(rest),
        "dist" => dist::run(rest),
        "release" => release::run(rest),
        "bench" => programs::bench(rest),
        "interop" => programs::interop(rest),
        "server" => server::run(rest),
        "services" => programs::services(rest),
        "sim" => programs::simulate(rest),
        "" | "help" | "--help" | "-h" => {
            println!("{USAGE}");
            Ok(())
        }
        suite if ci::has_suite(suite) => ci::run_suite(suite, rest),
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

  quick [-- ARGS]                run fmt, tidy, clippy, the unit tests and the scenarios, without
                                 servers or installs; ARGS are for the tests, such as a filter
  test [-- ARGS]                 run the basic tests with one server, from PATH or fetched into
                                 target/; ARGS are for the tests, such as a filter
  ci [--install] [SUITE...]      run all suites that a change must pass, or these, side by side
  ci --since COMMIT              a quick check of the changes since a commit
  ci --full                      also the release gate; `ci gate` runs only that
  ci --budgets                   also fail if a suite takes more CPU than its budget, as the gate does
  ci --list                      print the names of the suites instead, also with these options
  soak [--install] [--minutes N] [--seed N] [JOB...]
                                 run the random tests and the large searches, or only these jobs,
                                 for at most N minutes (default: 60)
  SUITE [--no-build] [--install] [-- ARGS]
                                 run one suite, such as clients, faults or python:test, after the
                                 builds that it needs; ARGS are for its tests
  GROUP [--no-build] [--install] run the suites of a group in turn: check, compat, full, go,
                                 install, newest, node, python or rust
  compat freeze                  write the program that uses the public items of the last release
  write-scripts                  write the assembled Lua scripts into go/scripts
  fuzz [--seconds N] [--guided] [TARGET]
                                 fuzz the parsers (default: 60 s in total); --guided uses
                                 libFuzzer, which needs a C++ compiler
  flakes [--install] [--basic] [--rounds N] [--busy N] [--stops]
                                 repeat all tests, or the basic ones, beside N busy loops, or
                                 with their programs and servers stopped at random moments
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
  release check PACKAGE | upload PACKAGE | draft
                                 the steps of the release workflow, which alone has their tokens
  bench [--install] NAME [ARGS]  run a benchmark: features, instructions, list, peers, startup or store
  interop [--install] [--quick] [PEER...]
                                 run other lock libraries beside tenure, on the same keys
  interop [--install] faults     compare other lock libraries and tenure under the same faults
  server PORT                    run a Redis or Valkey on loopback, from PATH or fetched into
                                 target/, until Ctrl-C; it saves nothing
  services [--install]           emulate the services of docs/servers.md, and print what works

--install installs missing servers and tools. It is the default if CI is set.";

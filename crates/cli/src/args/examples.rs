//! The examples in the help. Each is a shell script, which a test runs to parse its command lines.

use clap::Command;

/// The examples of `tenure --help`.
pub(super) const FIRST_STEPS: &str = "\
Examples:
  export TENURE_SERVERS=redis://127.0.0.1:6379
  tenure run nightly -- ./report.sh
  tenure status nightly
";

/// Puts the examples of a subcommand before its notes, in the summary and in the long help.
pub(super) fn add(command: Command) -> Command {
    let examples = of(command.get_name());
    let before = |notes: Option<_>| match notes {
        Some(notes) => format!("Examples:\n{examples}\n{notes}"),
        None => format!("Examples:\n{examples}"),
    };
    let short = before(command.get_after_help());
    let long = before(command.get_after_long_help());
    command.after_help(short).after_long_help(long)
}

/// The lines fit into 80 columns, since a wrapped one cannot be pasted.
fn of(verb: &str) -> &'static str {
    match verb {
        "run" => {
            "  # Wait for the lock \"nightly\", and run the report under it
  tenure run --server redis://127.0.0.1:6379 nightly -- ./report.sh
  # Skip the backup if one is running on this host
  tenure run --local --no-wait backup -- ./backup.sh
  # Run at most four at once, on the server in TENURE_SERVERS
  tenure run --limit 4 -c './train --device $TENURE_SLOT' gpu
  # Hold two locks, or give up after a minute
  tenure run --wait 1m --also account:2 account:1 -- ./transfer.sh
"
        }
        "once" => {
            "  # Cron starts this on every host at 07:30, and one of them runs the report
  tenure once --cron '30 7 * * *' --tz Europe/Berlin report -- ./report.sh
  # Move that job to 06:00 without losing a run
  tenure once --cron '0 6 * * *' --was '30 7 * * *' --tz Europe/Berlin \\
    report -- ./report.sh
  # Once an hour; after a failure, up to two later calls try again
  tenure once --every 1h --retry 2 sync -- ./sync.sh
  # Once for a release; the other hosts wait until it has succeeded
  tenure once --period v1.4.0 --wait 10m migrate -- ./migrate.sh
"
        }
        "retire" => {
            "  # No crontab has the report any more
  tenure retire report
"
        }
        "elect" => {
            "  # On every host: run the scheduler as the leader, and publish its address
  tenure elect --value 10.0.0.5:8080 scheduler -- ./scheduler
  # A service that stops and reloads its own workers
  tenure elect --single-child web -- gunicorn shop:app
"
        }
        "leader" => {
            "  # Print the value of the leader
  tenure leader scheduler
  # Print each change
  tenure leader --follow scheduler
"
        }
        "acquire" => {
            "  # Hold a lock until the script ends, but for at most a minute
  TENURE_TOKEN=$(tenure acquire --local --ttl 60 nightly) || exit
  export TENURE_TOKEN
  trap 'tenure release --local nightly' EXIT
"
        }
        "extend" => {
            "  # Keep the lock that TENURE_TOKEN holds for five minutes from now
  tenure extend --ttl 5m nightly
"
        }
        "release" => {
            "  # Release the lock that TENURE_TOKEN holds
  tenure release nightly
  # Release the lock of a holder that is gone
  tenure release --force nightly
"
        }
        "status" => {
            "  # Who holds the lock, and who waits for it?
  tenure status nightly
  # The same for a program, from a replica
  tenure status --json --allow-stale --server redis://replica nightly
"
        }
        "list" => {
            "  # All locks and jobs
  tenure list
  # The locks of orders, also those of other libraries
  tenure list 'order:*'
"
        }
        "wait" => {
            "  # Go on when nobody holds the lock, or fail after ten minutes
  tenure wait --wait 10m deploy
"
        }
        "steal" => {
            "  # Take over from a holder that is gone
  TENURE_TOKEN=$(tenure steal --ttl 5m nightly) || exit
  export TENURE_TOKEN
"
        }
        "ping" => {
            "  # Does this server grant locks?
  tenure ping --server redis://127.0.0.1:6379
  # For a user who may only use keys that begin with app:
  tenure ping app:ping
  # Before the next server of a quorum is restarted:
  tenure ping --wait-all 2m
"
        }
        "doctor" => {
            "  # Examine the servers in TENURE_SERVERS
  tenure doctor
  # Does a TTL of 10 s outlast a failover of this cluster?
  tenure doctor --ttl 10s --server redis-cluster://10.0.0.5:6379
"
        }
        "dashboard" => {
            "  # Serve the page at http://127.0.0.1:7600/
  tenure dashboard
  # Serve it to other hosts, which must present the token in the file
  tenure dashboard --listen 0.0.0.0:7600 --token-file /etc/tenure/token
"
        }
        "init" => {
            "  # Let a quorum of three new servers grant locks at once
  tenure init --server redis://a --server redis://b --server redis://c
"
        }
        "completions" => {
            "  # Complete commands and options in this bash
  eval \"$(tenure completions bash)\"
"
        }
        _ => "",
    }
}

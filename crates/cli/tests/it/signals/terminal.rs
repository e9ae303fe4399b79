//! The terminal: a shell with job control, a user who types, and `tenure run` between them.

use rustix::process::{Signal, kill_process};
use tenure_testkit::cli::{
    CTRL_C, CTRL_Z, PATIENCE, Shell, acquired, is_free, key, pid_in, shared, until_held,
    until_status,
};
use tenure_testkit::{Server, ServerKind, Tenure, eventually};

/// Reports its start, and what it reads.
const READER: &str = "echo started; read x; echo \"read $x\"\n";

#[test]
fn a_command_reads_the_terminal_and_the_shell_has_it_back_afterwards() {
    let mut shell = Shell::start();
    let key = key();
    for input in ["", "</dev/tty"] {
        shell.script("ask", &format!("printf 'name? '; read x {input}; echo \"hello $x\"\n"));
        shell.types(&format!("$T run {key} sh ask; echo code $?\n"));
        shell.shows("name? ");
        shell.types("World\n");
        shell.shows("hello World");
        shell.shows("code 0");
    }
    // A shell that does not own the terminal would be stopped by its next read.
    shell.types("echo al''ive\n");
    shell.shows("alive");
}

#[test]
fn a_hang_up_ends_a_standby_at_a_terminal() {
    let mut shell = Shell::start();
    let key = key();
    acquired(&shared().url(), &key);
    shell.types(&format!("$T elect {key} true &\n"));
    until_status(&shared().url(), &key, " waits");
    shell.types("kill -HUP $!; wait $!; echo code $?\n");
    shell.shows("code 129");
}

#[test]
fn a_command_owns_the_terminal_from_its_first_moment() {
    let mut shell = Shell::start();
    let key = key();
    let look = "read pid name state parent group session tty owner rest </proc/$$/stat";
    shell.script("look", &format!("{look}; test $group = $owner && echo owner\n"));
    shell.types(&format!("$T run {key} sh look; echo code $?\n"));
    shell.shows("owner");
    shell.shows("code 0");
    // Another command behind the pipe may want the terminal.
    shell.types(&format!("true | $T run {key} sh look; echo code $?\n"));
    shell.shows("code 1");
}

#[test]
fn a_password_prompt_switches_the_echo_off_and_reads_the_terminal() {
    let mut shell = Shell::start();
    let key = key();
    shell.script(
        "ask",
        "stty -echo </dev/tty; printf 'password: ' >/dev/tty; read p </dev/tty\n\
         stty echo </dev/tty; echo length ${#p}; cat\n",
    );
    // Standard input is a pipe, as in `… | less`. The command gets the terminal when it asks for
    // it.
    shell.types(&format!("echo da''ta | $T run {key} sh ask; echo code $?\n"));
    shell.shows("password: ");
    shell.types("secret\n");
    shell.shows("length 6");
    shell.shows("data");
    shell.shows("code 0");
    assert!(!shell.screen.lock().unwrap().contains("secret"));
}

/// Between question and answer, the holder may end and another may begin.
#[test]
fn a_confirmation_counts_only_for_the_holder_that_was_shown() {
    let mut shell = Shell::start();
    let key = key();
    let acquire = || {
        let acquire = Tenure::to("acquire").server(shared());
        acquire.args(["--ttl", "60", "--label", "job", &key]).run().code(0).stdout
    };
    let token = acquire();
    let force = format!("$T release --force {key}; echo code $?\n");
    shell.types(&force);
    shell.shows("held by job");
    shell.types("y\n");
    shell.shows("not confirmed");
    shell.types(&force);
    shell.shows("type yes:");
    Tenure::to("release").server(shared()).args(["--token", token.trim(), &key]).run().code(0);
    acquire();
    shell.types("yes\n");
    shell.shows("another client has acquired the lock");
    shell.shows("code 64");
    assert!(!is_free(shared(), &key));
    shell.types(&force);
    shell.shows("type yes:");
    shell.types("yes\n");
    shell.shows("code 0");
    assert!(is_free(shared(), &key));
}

/// The answer would be about an unknown holder.
#[test]
fn without_the_holder_there_is_no_confirmation() {
    let mut shell = Shell::start();
    for command in ["steal --ttl 9", "release --force"] {
        shell.types(&format!("$T {command} --server redis://127.0.0.1:1 k; echo code $?\n"));
        shell.shows("could not determine who holds the lock");
        shell.shows("127.0.0.1:1 cannot be reached");
        shell.shows("code 69");
    }
}

#[test]
fn a_slow_list_shows_its_progress_and_erases_it() {
    let server = Server::start(ServerKind::Redis70);
    let mut shell = Shell::start();
    let frozen = server.freeze_process();
    shell.types(&format!("$T list --server {}; echo code $?\n", server.url()));
    shell.shows("tenure: searched 0 keys");
    frozen.thaw();
    // A message follows: that there are no locks or, on a slow host, that the server is silent.
    shell.shows("\ncode ");
    let screen = shell.screen.lock().unwrap();
    let (_, after) = screen.rsplit_once(" keys\r").expect("the progress is erased");
    assert!(after.trim_start_matches(' ').starts_with("\rtenure: "), "{screen:?}");
}

#[test]
fn ctrl_c_ends_the_loop_and_the_script_around_the_command_as_well() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("long", "echo started; exec sleep 300\n");
    let several = format!("for i in 1 2 3; do $T run {key} sh long; done");
    shell.script("several", &format!("{several}; echo finished\n"));
    for line in ["sh several", "bash several", &several] {
        shell.types(&format!("{line}\n"));
        shell.shows("started");
        shell.types(CTRL_C);
        shell.types("echo co''de $?\n");
        shell.shows("code 130");
        assert!(is_free(shared(), &key));
    }
    let screen = shell.screen.lock().unwrap();
    assert_eq!(screen.matches("started").count(), 3, "{screen}");
    assert!(!screen.contains("finished"), "{screen}");
}

/// As a deploy tool does, the command catches the signal, and exits with a code of its own.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn ctrl_c_ends_the_script_around_a_command_that_catches_it() {
    let mut shell = Shell::start();
    let key = key();
    // The tool may still be starting its witness, which is its only other child.
    let await_witness =
        "[ -t 0 ] && until cat /proc/*/stat 2>&- | grep -q \"(exe) S $PPID \"; do :; done";
    let work = "echo started; while :; do sleep 0.02; done";
    shell.script("catches", &format!("trap \"exit $1\" INT\n{await_witness}\n{work}\n"));
    for rest in ["1", "0", "1 </dev/null"] {
        shell.script("deploy", &format!("$T run {key} sh catches {rest}; echo finished\n"));
        for caller in ["sh", "bash"] {
            shell.types(&format!("{caller} deploy\n"));
            shell.shows("started");
            shell.types(CTRL_C);
            shell.types("echo co''de $?\n");
            shell.shows("code 130");
            assert!(is_free(shared(), &key));
        }
    }
    let screen = shell.screen.lock().unwrap();
    assert!(!screen.contains("finished"), "{screen}");
}

#[test]
fn a_sigint_from_another_process_ends_no_script() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("catches", "trap 'exit 3' INT; kill -INT $PPID; while :; do sleep 0.02; done\n");
    shell.script("deploy", &format!("$T run {key} sh catches; echo \"goes on after $?\"\n"));
    shell.types("sh deploy\n");
    shell.shows("goes on after 3");
}

/// `timeout -s INT` signals the whole group, as the terminal does.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_sigint_to_the_commands_group_ends_no_script() {
    let mut shell = Shell::start();
    let key = key();
    let await_witness = "until cat /proc/*/stat 2>&- | grep -q \"(exe) S $PPID \"; do :; done";
    shell.script("signals", &format!("trap 'exit 3' INT\n{await_witness}\nkill -INT 0\n"));
    shell.script("deploy", &format!("$T run {key} sh signals; echo \"goes on after $?\"\n"));
    shell.types("sh deploy\n");
    shell.shows("goes on after 3");
}

#[test]
fn a_command_that_dies_leaves_the_terminal_as_it_was() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("mute", "stty -echo; echo $$ > pid; exec sleep 300\n");
    // The test uses a script, since an interactive shell restores the terminal after its own jobs.
    let look = "stty -a | tr ' ;' '\\n\\n' | grep -x -e echo -e -echo";
    shell.script("outer", &format!("$T run {key} sh mute; echo \"modes $({look}) at the end\"\n"));
    shell.types("sh outer\n");
    let command = pid_in(&shell.dir.path().join("pid"));
    kill_process(command, Signal::KILL).unwrap();
    shell.shows("modes echo at the end");
}

#[test]
fn a_command_that_handles_ctrl_c_continues() {
    let mut shell = Shell::start();
    let key = key();
    shell.script(
        "takes",
        "trap 'echo taken' INT; echo started; while ! read x; do :; done; echo \"read $x\"\n",
    );
    shell.types(&format!("$T run {key} bash takes; echo code $?\n"));
    shell.shows("started");
    shell.types(CTRL_C);
    shell.types("on\n");
    shell.shows("taken");
    shell.shows("read on");
    shell.shows("code 0");
}

#[test]
fn ctrl_z_stops_the_job_and_fg_resumes_it_with_the_terminal() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("reader", READER);
    shell.types(&format!("$T run {key} sh reader\n"));
    shell.shows("started");
    for _ in 0..2 {
        shell.types(CTRL_Z);
        shell.shows("Stopped");
        shell.types("echo al''ive\n");
        shell.shows("alive");
        assert!(!is_free(shared(), &key));
        // The shell has the terminal again when its prompt appears. Nothing else may appear.
        shell.types("fg\n");
        shell.shows("sh reader\r\n");
        shell.wait_until_in_foreground("sh");
    }
    shell.types("this\n");
    shell.shows("read this");
    shell.types("echo code $?\n");
    shell.shows("code 0");
    assert!(is_free(shared(), &key));
}

/// A second SIGCONT would undo a Ctrl-Z that was typed since the first. Two signals in a row may
/// arrive as one, so there are many rounds.
#[test]
fn fg_continues_the_command_once() {
    const ROUNDS: usize = 300;
    let mut shell = Shell::start();
    let key = key();
    shell.script(
        "stops",
        "trap 'echo continued' CONT\n\
         while kill -TSTP $$; do until read x; do :; done; done\n",
    );
    shell.types(&format!("$T run --ttl 10m {key} sh stops\n"));
    for _ in 0..ROUNDS {
        shell.shows("Stopped");
        shell.types("fg\n");
        shell.shows("continued");
        shell.types("again\n");
    }
    shell.shows("Stopped");
    assert_eq!(shell.screen.lock().unwrap().matches("continued").count(), ROUNDS);
}

#[test]
fn a_job_in_the_background_gets_the_terminal_by_fg() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("reader", READER);
    shell.types(&format!("$T run {key} sh reader &\n"));
    // The command wants to read, so it is stopped, and the tool with it.
    shell.types("until jobs | grep Stop''ped; do sleep 0.05; done\n");
    shell.shows("Stopped");
    shell.types("fg\n");
    shell.types("this\n");
    shell.shows("read this");
    shell.types("echo code $?\n");
    shell.shows("code 0");
}

#[test]
fn a_loss_gives_the_terminal_back_to_the_shell() {
    let mut shell = Shell::start();
    let key = key();
    // A shell in the command takes over the terminal, and hands it to a job.
    shell.types(&format!(
        "$T run --ttl 10m --kill-after 300ms {key} bash --norc -i; echo code $?\n"
    ));
    until_held(&key);
    shell.script("long", "echo started; exec sleep 300\n");
    shell.types("sh long\n");
    shell.shows("started");
    shared().cmd(&["DEL", &key]);
    shell.shows("code 70");
    shell.types("echo al''ive\n");
    shell.shows("alive");
}

#[test]
fn a_lock_is_released_by_force_only_if_the_user_types_yes() {
    let mut shell = Shell::start();
    let key = key();
    shell.types(&format!("$T acquire --ttl 60 --label first {key}\n"));
    until_held(&key);
    for (answer, code) in [("no", 64), ("yes", 0)] {
        assert!(!is_free(shared(), &key));
        shell.types(&format!("$T release --force {key}; echo code $?\n"));
        shell.shows("is held by first");
        shell.types(&format!("{answer}\n"));
        shell.shows(&format!("code {code}"));
    }
    assert!(is_free(shared(), &key));
}

#[test]
fn a_command_for_losses_reads_the_terminal_and_ctrl_c_ends_it() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("ask", "printf 'why? '; read x </dev/tty; echo \"because $x\"; exec sleep 300\n");
    let options = "--max-hold 100ms --on-lost 'sh ask'";
    shell.types(&format!("$T run {options} {key} sleep 300; echo code $?\n"));
    shell.shows("why? ");
    shell.types(CTRL_Z);
    shell.types("of it\n");
    shell.shows("because of it");
    shell.types(CTRL_C);
    shell.shows("code 70");
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn ctrl_c_ends_the_processes_that_the_command_has_left() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("leave", "setsid -f sh -c 'echo $$ > left; exec sleep 300'\necho star''ted\n");
    shell.types(&format!("$T run --wait-group {key} sh leave; echo code $?\n"));
    shell.shows("started");
    let left = pid_in(&shell.dir.path().join("left"));
    let tool = || std::fs::read_to_string(format!("/proc/{}/stat", left.as_raw_nonzero()));
    eventually(PATIENCE, "the tool has the terminal again", || {
        let stat = tool().unwrap_or_default();
        let parent = stat.rsplit(") ").next().and_then(|rest| rest.split(' ').nth(1));
        let of_tool = std::fs::read_to_string(format!("/proc/{}/stat", parent.unwrap_or("0")));
        let of_tool = of_tool.unwrap_or_default();
        let fields: Vec<_> = of_tool.rsplit(") ").next().unwrap_or_default().split(' ').collect();
        // The group, and the group that owns the terminal.
        of_tool.contains("(tenure)") && fields.get(2) == fields.get(5)
    });
    shell.types(CTRL_C);
    shell.shows("code ");
    assert!(is_free(shared(), &key));
}

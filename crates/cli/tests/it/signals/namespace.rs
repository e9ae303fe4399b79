//! A PID namespace that began inside a job of a shell: the leaders of the job's group and of the
//! session are outside, so they have no process id there.

use tenure_testkit::cli::{CTRL_C, CTRL_Z, Shell, is_free, key, shared};

/// Starts the following command in such a namespace.
const INSIDE: &str = "unshare --user --map-root-user --pid --fork --kill-child --mount-proc";

const READER: &str = "echo started; read x; echo \"read $x\"\n";

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_command_reads_a_terminal_that_belongs_to_an_outer_job() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("reader", READER);
    shell.types(&format!("{INSIDE} $T run {key} sh reader; echo code $?\n"));
    shell.shows("started");
    shell.types("this\n");
    shell.shows("read this");
    shell.shows("code 0");
    shell.types(&format!("{INSIDE} $T run {key} sh reader\n"));
    shell.shows("started");
    shell.types(CTRL_Z);
    shell.shows("Stopped");
    shell.wait_until_stopped("sh");
    shell.types("fg\n");
    shell.shows("sh reader\r\n");
    shell.types("that\n");
    shell.shows("read that");
    shell.types("echo code $?\n");
    shell.shows("code 0");
    assert!(is_free(shared(), &key));
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn ctrl_c_reaches_the_command_once() {
    let mut shell = Shell::start();
    let key = key();
    shell.script(
        "count",
        "trap 'echo caught' INT; echo started; read x; read x; echo \"read $x\"\n",
    );
    shell.types(&format!("{INSIDE} $T run {key} bash count; echo code $?\n"));
    shell.shows("started");
    shell.types(CTRL_C);
    shell.types("one\ntwo\n");
    shell.shows("read two");
    shell.shows("code 0");
    assert_eq!(shell.screen.lock().unwrap().matches("caught").count(), 1);
}

/// The inner shell gives the job a group of its own, and the terminal.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_job_of_an_inner_shell_reads_the_terminal() {
    let mut shell = Shell::start();
    let key = key();
    shell.script("reader", READER);
    shell.script("inner", &format!("set -m; $T run {key} sh reader; echo code $?\n"));
    shell.types(&format!("{INSIDE} bash inner\n"));
    shell.shows("started");
    shell.types("this\n");
    shell.shows("read this");
    shell.shows("code 0");
}

/// The kernel discards signals that the first process of a namespace does not handle.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn ctrl_c_ends_a_prompt_of_process_1() {
    let mut shell = Shell::start();
    shell.types(&format!("{INSIDE} $T steal --ttl 9 {}; echo code $?\n", key()));
    shell.shows("type yes:");
    shell.types(CTRL_C);
    shell.shows("code 130");
}

//! Finds the program of a command, and explains why it does not start.

use std::{env, ffi::OsStr, io, os::unix::ffi::OsStrExt as _, path::PathBuf};

use rustix::{
    fs::{Access, access},
    io::Errno,
};

use crate::{
    exit,
    failure::{self, Failure},
};

/// Checks that this host can run the program, without running it.
///
/// # Errors
///
/// The error with which the program would not start.
pub(crate) fn check(program: &OsStr) -> io::Result<()> {
    let Some(places) = places_of(program) else { return Ok(()) };
    let mut found = Errno::NOENT;
    for place in &places {
        match access(place, Access::EXEC_OK) {
            Ok(()) if place.is_file() => return Ok(()),
            Ok(()) => found = Errno::ACCESS,
            Err(Errno::NOENT | Errno::NOTDIR) => {}
            Err(error) => found = error,
        }
    }
    Err(found.into())
}

/// The failure of a program that did not start. It tells a missing file from one that cannot be
/// executed, and from a lack of system resources.
pub(crate) fn cannot_run(program: &OsStr, error: &io::Error) -> Failure {
    let shown = failure::quoted(program.as_bytes());
    let failure = Failure::new(exit_code(error), format!("cannot run {shown}: {error}"));
    // The system reports a missing interpreter like a missing program.
    if error.kind() == io::ErrorKind::NotFound && exists(program) {
        return failure.hint(
            "the file exists, so check its #! line: the interpreter is missing, or the line ends \
             with a carriage return, as in a file from Windows",
        );
    }
    failure
}

/// Like [`cannot_run`], but advises `-c` if the program is really shell code. The message then has
/// only the code's first word, since a value or an argument may be a secret.
pub(crate) fn cannot_run_without_shell(program: &OsStr, error: &io::Error) -> Failure {
    let Some(first_word) = first_word_of_shell_code(program) else {
        return cannot_run(program, error);
    };
    let shown = failure::quoted(first_word);
    let what = format!("cannot run a program whose name begins with {shown}: {error}");
    let failure = Failure::new(exit_code(error), what);
    // A space may also be part of a path, as in `/opt/my app/run`.
    let is_cut_path = first_word.contains(&b'/') && !exists(OsStr::from_bytes(first_word));
    if is_cut_path && !program.as_bytes().iter().any(is_operator) {
        return failure;
    }
    failure
        .hint("the command runs without a shell, so use -c, as in KEY -c 'NAME=1 first | second'")
}

fn exit_code(error: &io::Error) -> u8 {
    match error.kind() {
        io::ErrorKind::NotFound => exit::NOT_FOUND,
        _ => exit::of_system(error, exit::NOT_EXECUTABLE),
    }
}

/// The first word of an assignment or a command line, without an assigned value. `None` if
/// `program` names a file, or looks like the name of one.
fn first_word_of_shell_code(program: &OsStr) -> Option<&[u8]> {
    if exists(program) {
        return None;
    }
    let text = program.as_bytes();
    let word = text.split(|byte| byte.is_ascii_whitespace() || is_operator(byte)).next()?;
    let name = word.split_inclusive(|byte| *byte == b'=').next().unwrap_or_default();
    if name.ends_with(b"=") && !name.contains(&b'/') {
        return Some(name);
    }
    (word != text).then_some(word)
}

fn is_operator(byte: &u8) -> bool {
    b"|&;<>".contains(byte)
}

/// Whether there is a file at any path at which the system looks for the program.
fn exists(program: &OsStr) -> bool {
    places_of(program).unwrap_or_default().iter().any(|place| place.exists())
}

/// Returns the paths at which the system looks for a program, or `None` if `PATH` is unset and the
/// system uses its built-in list.
fn places_of(program: &OsStr) -> Option<Vec<PathBuf>> {
    // Joined to a directory of `PATH`, an empty name would find that directory.
    if program.is_empty() || program.as_bytes().contains(&b'/') {
        return Some(vec![PathBuf::from(program)]);
    }
    let directories = env::var_os("PATH")?;
    Some(env::split_paths(&directories).map(|directory| directory.join(program)).collect())
}

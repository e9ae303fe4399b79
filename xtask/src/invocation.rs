//! What a suite gets from the command line.

use crate::install::InstallOptions;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Invocation<'a> {
    pub(crate) options: InstallOptions,
    /// For the program that runs the tests.
    pub(crate) args: &'a [String],
}

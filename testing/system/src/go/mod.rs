//! What only the Go client needs: copies of the scripts, and runs beside Go's other libraries.

mod peers;
mod scripts;
mod services;

pub(crate) use self::services::Services;
use crate::Trouble;

/// Reads `check-scripts`, `write-scripts` or `peers`. Returns whether all passed.
///
/// # Errors
/// For other arguments, if the module's scripts are not the library's, and if Go is not installed.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    match args {
        [verb] if verb == "check-scripts" => scripts::ensure_current().map(|()| true),
        [verb] if verb == "write-scripts" => scripts::write().map(|()| true),
        [verb] if verb == "peers" => peers::run(),
        _ => Err("usage: go check-scripts | write-scripts | peers".into()),
    }
}

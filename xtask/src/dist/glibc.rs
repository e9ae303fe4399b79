//! The host's glibc, which the static command includes, and what the LGPL requires beside it.

use std::path::Path;
use std::process::Command;

use super::files::{self, VERSION};
use super::platform::Platform;
use super::{archive, notices};
use crate::command::{CommandFailure, run_quietly};

/// Why this host cannot build the static command.
pub(super) fn obstacle() -> Option<&'static str> {
    if !can_be_linked() {
        return Some("needs libc6-dev 2.34 or later, as on Debian 12 and Ubuntu 22.04");
    }
    // A distribution drops the source of a version that an update has replaced.
    let offer = download().and_then(|mut apt| run_quietly(apt.arg("--print-uris")));
    if offer.is_err() {
        return Some("needs glibc's source: run `apt-get update && apt-get install libc6-dev`");
    }
    None
}

/// Before 2.34, even a static program loads shared libraries to resolve a host name. The notices
/// need the documents of Debian's package.
fn can_be_linked() -> bool {
    let version = run_quietly(Command::new("getconf").arg("GNU_LIBC_VERSION")).unwrap_or_default();
    let minor = version.trim().strip_prefix("glibc 2.").and_then(|minor| minor.parse::<u32>().ok());
    let library =
        run_quietly(Command::new("cc").arg("-print-file-name=libc.a")).unwrap_or_default();
    let mut files = DOCUMENTS.into_iter().chain([library.trim()]);
    minor.is_some_and(|minor| minor >= 34) && files.all(|file| Path::new(file).is_file())
}

/// Where Debian and Ubuntu keep the copyright notices and the licence of glibc.
const DOCUMENTS: [&str; 2] =
    ["/usr/share/doc/libc6/copyright", "/usr/share/common-licenses/LGPL-2.1"];

/// Packs the source, with the distribution's patches and build scripts. Section 6 of the LGPL 2.1
/// requires that it is offered in the same place as the program.
pub(super) fn pack_source(platform: Platform) -> Result<(), CommandFailure> {
    let staged = files::stage("glibc")?;
    run_quietly(download()?.current_dir(&staged))?;
    let package = files::find(&staged, ".deb")?;
    run_quietly(Command::new("dpkg-deb").arg("--extract").arg(package).arg(&staged))?;
    archive::pack(&staged.join("usr/src/glibc"), &source_variant(platform))
}

fn source_variant(platform: Platform) -> String {
    format!("{platform}-static-glibc-source")
}

/// Unlike `apt-get source`, this works without `deb-src` among apt's sources.
fn download() -> Result<Command, CommandFailure> {
    let mut apt = Command::new("apt-get");
    apt.arg("download").arg(format!("glibc-source={}", version()?));
    Ok(apt)
}

/// The distribution's version of the library that the linker takes.
fn version() -> Result<String, CommandFailure> {
    let package = format!("libc6-dev:{}", Platform::HOST.debian_architecture());
    let query = ["--show", "--showformat=${source:Version}", &package];
    run_quietly(Command::new("dpkg-query").args(query))
}

/// The section that the static command adds to its notices.
pub(super) fn notice(platform: Platform) -> Result<String, CommandFailure> {
    let version = version()?;
    let name = ". /etc/os-release && printf %s \"$PRETTY_NAME\"";
    let system = run_quietly(Command::new("sh").args(["-c", name]))?;
    let variant = source_variant(platform);
    let mut text = format!(
        "This program includes glibc {version} of {system}, under the LGPL 2.1 or later.\n\
         The library's source is tenure-{VERSION}-{variant}.tar.gz,\n\
         which is offered in the same place as this program.\n\
         To link the program with another glibc, run this in tenure's source:\n\n\
         RUSTFLAGS='{STATIC_FLAGS}' \\\n  \
         cargo build --release --package tenure-cli --target {}\n",
        platform.rust_target()
    );
    for document in DOCUMENTS {
        text += "\n";
        text += &files::read(Path::new(document))?;
    }
    Ok(notices::section("The GNU C Library", &text))
}

/// By default the crate getrandom looks for glibc's function with `dlsym`, which finds nothing in a
/// static program. It would then need `/dev/urandom`, which an empty root lacks.
pub(super) const STATIC_FLAGS: &str =
    r#"-C target-feature=+crt-static --cfg getrandom_backend="linux_getrandom""#;

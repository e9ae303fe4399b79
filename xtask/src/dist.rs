//! `cargo xtask dist`: builds the packages that users install, in `target/dist`.

mod archive;
mod debian;
mod files;
mod glibc;
mod merge;
mod node;
mod notices;
mod plan;
mod platform;
mod program;
mod python;
mod tools;

use std::path::Path;

use self::plan::{Host, Package, Plan};
use self::tools::Tools;
use crate::command::CommandFailure;

/// Takes `[--python | --node] [--complete]`, or `--merge DIR`.
pub(crate) fn run(args: &[String]) -> Result<(), CommandFailure> {
    let words: Vec<&str> = args.iter().map(String::as_str).collect();
    if let ["--merge", directory] = words.as_slice() {
        merge::run(Path::new(directory))?;
        return files::finish();
    }
    let must_be_complete = words.contains(&"--complete");
    let selection: Vec<&str> = words.into_iter().filter(|word| *word != "--complete").collect();
    let packages: &[Package] = match selection.as_slice() {
        [] => &Package::ALL,
        ["--python"] => &[Package::Python],
        ["--node"] => &[Package::Node],
        _ => return Err(CommandFailure::new(USAGE)),
    };
    let host = Host::detect()?;
    let plan = Plan::new(&host, packages);
    // The builds take minutes, so this fails before them.
    if plan.is_empty() || must_be_complete && !plan.is_complete_for(&host) {
        let left_out = plan.left_out();
        return Err(CommandFailure::new(format!("this host lacks what dist needs\n{left_out}")));
    }
    build(&plan)?;
    files::finish()?;
    println!("\n{}", plan.left_out());
    Ok(())
}

const USAGE: &str = "usage: cargo xtask dist [--python | --node] [--complete], or dist --merge DIR";

fn build(plan: &Plan) -> Result<(), CommandFailure> {
    let tools = Tools::install()?;
    files::begin()?;
    // A download that fails should do so before the builds.
    for platform in plan.platforms_of(Package::Static) {
        glibc::pack_source(platform)?;
    }
    for platform in plan.platforms_of(Package::Command) {
        let staged = program::pack_wheel(platform, &tools)?;
        archive::pack(&staged, &platform.to_string())?;
        if plan.has(Package::Debian, platform) {
            debian::pack(&staged, platform)?;
        }
        if plan.has(Package::Static, platform) {
            program::make_static(&staged, platform)?;
            archive::pack(&staged, &format!("{platform}-static"))?;
        }
    }
    python::pack(&plan.platforms_of(Package::Python), &tools)?;
    node::pack(&plan.platforms_of(Package::Node), &tools)
}

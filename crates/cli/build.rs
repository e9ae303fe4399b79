//! Stops a build for Windows with one error, in place of the compiler's many.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var_os("CARGO_CFG_UNIX").is_none() {
        println!(
            "cargo::error=the command `tenure` needs Unix, for signals and process groups. On \
             Windows, install it in WSL 2, or use the library `tenure`."
        );
    }
}

//! Assembles each script from its Lua files, and computes the SHA-1 by which servers know it.

use std::{env, error::Error, fmt::Write, fs, path::Path};

/// The files of each script in `src/script`, in order.
const SCRIPTS: [(&str, &str); 12] = [
    (
        "acquire",
        "lib/queue acquire lib/values lib/time lib/numbers lib/rights acquire_free lib/raise \
         lib/keep lib/given_up lib/notify acquire_held lib/serve acquire_queue",
    ),
    ("confirm", "lib/values lib/time lib/numbers lib/ahead lib/primary confirm"),
    ("renew", "lib/values lib/time lib/raise lib/primary renew"),
    (
        "release",
        "release lib/notify release_voted lib/values lib/time lib/numbers lib/ahead lib/primary \
         lib/queue lib/serve release_queue",
    ),
    ("resume", "lib/values lib/time lib/numbers lib/raise lib/keep lib/primary lib/rights resume"),
    (
        "steal",
        "lib/values lib/time lib/numbers lib/given_up lib/foreign lib/primary lib/rights steal",
    ),
    (
        "force_release",
        "lib/values lib/time lib/numbers lib/given_up lib/foreign lib/primary lib/queue \
         lib/notify lib/serve force_release",
    ),
    ("inspect", "lib/values lib/time lib/numbers lib/queue inspect"),
    ("poll", "lib/values lib/queue lib/primary poll"),
    ("clock", "lib/time clock"),
    ("read_record", "lib/time lib/primary read_record"),
    ("write_record", "lib/values lib/primary write_record"),
];

/// The scripts that also exist behind the check of the server's marker.
const CHECKED: [&str; 6] = ["acquire", "confirm", "renew", "resume", "steal", "clock"];

/// The file that sends messages to waiters, and its replacement for services that refuse them.
const MESSAGES: &str = "lib/notify";
const NO_MESSAGES: &str = "lib/no_messages";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=src/script");
    let mut scripts = Vec::new();
    for (name, files) in SCRIPTS {
        let mut forms = vec![(name.to_owned(), text_of(files)?)];
        if files.contains(MESSAGES) {
            let files = files.replace(MESSAGES, NO_MESSAGES);
            forms.push((format!("mute {name}"), text_of(&files)?));
        }
        for (form, text) in forms {
            if CHECKED.contains(&name) {
                scripts.push((format!("checked {form}"), checked(&text)?));
            }
            scripts.push((form, text));
        }
    }
    let path = Path::new(&env::var("OUT_DIR")?).join("scripts.rs");
    fs::write(path, statics(&scripts)?)?;
    Ok(())
}

fn text_of(files: &str) -> Result<String, Box<dyn Error>> {
    let mut text = String::new();
    for file in files.split_whitespace() {
        let path = format!("src/script/{file}.lua");
        text += &fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
    }
    Ok(text)
}

/// Wraps a script in the check of the marker.
fn checked(text: &str) -> Result<String, Box<dyn Error>> {
    let before = text_of("lib/marker")?;
    let after = text_of("lib/checked")?;
    Ok(format!("{before}\nlocal function op()\n{text}end\n{after}"))
}

/// One static for each script, such as `CHECKED_RENEW`, and the list of all.
fn statics(scripts: &[(String, String)]) -> Result<String, Box<dyn Error>> {
    let mut code = String::new();
    let mut all = String::new();
    for (name, text) in scripts {
        let item = name.replace(' ', "_").to_uppercase();
        let sha1 = sha1_smol::Sha1::from(text).digest().to_string();
        let script = format!("Script {{ name: {name:?}, text: {text:?}, sha1: {sha1:?} }}");
        writeln!(code, "pub(super) static {item}: Script = {script};")?;
        write!(all, "&{item}, ")?;
    }
    writeln!(code, "/// Every script, for tests and audits.")?;
    writeln!(code, "pub static ALL: [&Script; {}] = [{all}];", scripts.len())?;
    Ok(code)
}

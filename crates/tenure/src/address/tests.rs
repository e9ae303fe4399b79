//! Valid and invalid addresses, and how they are shown.

use std::fs;

use proptest::prelude::*;
use tenure_testkit::TempDir;

use super::*;

fn read(text: &str) -> Result<Address, ConfigError> {
    Address::read(text, &ServerSettings::default())
}

pub(super) fn list(text: &str) -> Result<Vec<Address>, ConfigError> {
    super::list(text, &ServerSettings::default())
}

pub(super) fn shown(text: &str) -> String {
    let address = read(text).unwrap();
    let Address::Server(server) = &address else { return address.to_string() };
    let login = server.credentials();
    let user = login.as_ref().and_then(|login| login.user.as_ref()).map(Secret::expose);
    let password = login.as_ref().map(|login| login.password.expose());
    format!("{address} {user:?} {password:?}")
}

#[test]
fn addresses_are_read() {
    for (text, means) in [
        ("redis://h", "h:6379 None None"),
        ("valkey://127.0.0.1:7000/2", "127.0.0.1:7000/2 None None"),
        ("redis://[::1]:7000", "[::1]:7000 None None"),
        ("redis://[fe80::1%25eth0]", "[fe80::1%eth0]:6379 None None"),
        ("redis://u:p%40ss@h/0", "h:6379 Some(\"u\") Some(\"p@ss\")"),
        ("redis://:p@ss@h", "h:6379 None Some(\"p@ss\")"),
        ("redis://:p#/s@h", "h:6379 None Some(\"p#/s\")"),
        ("redis://h?db=3", "h:6379/3 None None"),
        ("redis+unix:///run/r.sock?db=1", "/run/r.sock/1 None None"),
        ("valkey+unix://u:p@/run/r.sock", "/run/r.sock Some(\"u\") Some(\"p\")"),
        ("memory://", "memory"),
        ("memory://shop", "memory shop"),
        ("memory://a%3Fb", "memory a?b"),
    ] {
        assert_eq!(shown(text), means, "{text}");
    }
}

/// Configurations with these forms exist, since the first release accepted them.
#[test]
fn unusual_addresses_keep_their_meaning() {
    for (text, means) in [
        ("redis://h/2?db=2", "h:6379/2 None None"),
        ("redis://h?db=1&durable=yes&db=1&durable=yes", "h:6379/1 None None"),
        ("redis://%3A%3A1", "[::1]:6379 None None"),
        ("redis+unix:///run/r#1.sock", "/run/r#1.sock None None"),
        ("memory://test@1", "memory test@1"),
        ("memory://a#1?db=1", "memory a#1?db=1"),
        ("memory://100%ff", "memory 100%ff"),
        #[cfg(feature = "sqlite")]
        ("file:///c#/why?.db", "/c#/why?.db"),
    ] {
        assert_eq!(shown(text), means, "{text}");
    }
    let dir = TempDir::new();
    let file = dir.path().join("job@1.service");
    fs::write(&file, [&b"hunter2\r\n"[..], &vec![0xff; 70_000]].concat()).unwrap();
    for (login, is_warned) in [("u", false), ("u:", false), ("u:unused", true)] {
        let text = format!("redis://{login}@h?password_file={}", file.display());
        assert_eq!(shown(&text), "h:6379 Some(\"u\") Some(\"hunter2\")");
        let warnings = read(&text).unwrap().warnings().join("\n");
        assert_eq!(warnings.contains("is not used"), is_warned, "{warnings}");
    }
}

#[test]
fn lists_are_split_where_a_scheme_follows() {
    for (text, means) in [
        ("redis://a", "a:6379"),
        (" redis://a , redis://b\n", "a:6379|b:6379"),
        ("redis://a,,valkey://b redis://c:1/2", "a:6379|b:6379|c:1/2"),
        ("redis://:p,w@a,memory://x", "a:6379|memory x"),
        ("redis+unix:///run/a b,c.sock redis://b", "/run/a b,c.sock|b:6379"),
        ("memory://,memory://", "memory|memory"),
    ] {
        let names: Vec<_> = list(text).unwrap().iter().map(ToString::to_string).collect();
        assert_eq!(names.join("|"), means, "{text}");
    }
    for (text, error_text) in [
        ("redis://u:hunter2@a,valkey://a:6379", "a:6379 is listed twice"),
        ("redis://a,http://u:hunter2@b", "number 2 of 2: unknown scheme `http`"),
        ("", "no address is given"),
    ] {
        let error = list(text).unwrap_err().to_string();
        assert!(error.contains(error_text), "{text}: {error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[test]
fn bad_addresses_name_the_part_that_is_wrong_and_what_to_try() {
    for (text, error_text) in [
        ("127.0.0.1", "does not start with `scheme://`"),
        ("http://u:hunter2@h", "unknown scheme `http`"),
        ("hunter2://h", "unknown scheme;"),
        ("redis://u:hunter2@h:0", "the port after the host's colon"),
        ("redis://u:hunter2@h:99999", "from 1 to 65535"),
        ("redis://u:hunter2", "a login must be followed by `@host`"),
        ("redis://u:hunt?er2@h", "an `@` after the `?`"),
        ("redis://u:p@h/hunter2", "the database is not a number"),
        ("redis://u:hunter2@h/4294967296", "the database is not a number"),
        ("redis://u:hunter2@", "no host"),
        ("redis://:hunter2", "no host"),
        ("redis://hunter2#x", "a character that is not allowed"),
        ("redis://[::1]hunter2", "after the `]`"),
        ("redis://u@h", "a user without a password"),
        ("redis://u:hunter2@h?hunter2=1", "an unknown setting after the `?`"),
        ("redis://u:hunter2@h?durable=hunter2", "`durable` must be"),
        ("redis://u:hunter2@h?eviction=hunter2", "`eviction` must be `accept`"),
        ("redis://u:hunter2@h?max_guarded_calls=hunter2", "must be a number from 2 to 4096"),
        ("redis://h?max_guarded_calls=1", "`max_guarded_calls` must be a number from 2 to 4096"),
        ("redis://h?max_guarded_calls=4097", "must be a number from 2 to 4096"),
        ("redis://h?max_guarded_calls=", "must be a number from 2 to 4096"),
        ("redis+unix://u:hunter2@run/x", "absolute path"),
        ("redis+unix://u:hunter2", "percent-encode ? # / @ : %"),
        ("redis://h?password_file=/nonexistent/file", "\"/nonexistent/file\" cannot be read"),
        ("memory://u:hunter2@h", "has no login"),
        ("", "no address is given"),
        ("redis://u:hunter2@a,redis://b", "more than one `://`"),
    ] {
        let error = read(text).unwrap_err();
        assert!(error.to_string().contains(error_text), "{text}: {error}");
        assert!(!format!("{error} {error:?}").contains("hunter2"), "{error}");
    }
}

/// None of the two could be obeyed without a surprise. The files do not exist: they are not read.
#[test]
fn parts_that_have_no_effect_or_contradict_each_other_are_refused() {
    for (text, error_text) in [
        ("redis://h/3?db=2", "one database is in the path, and another one in `db`"),
        ("redis://h?db=1&db=2", "`db` is given twice"),
        ("redis+unix:///run/r.sock?durable=yes&durable=no", "`durable` is given twice"),
        #[cfg(feature = "tls")]
        ("rediss://h?ca=/none/a&ca=/none/b", "`ca` is given twice"),
        ("redis://u@h?username_file=/none&password_file=/none", "another one in `username_file`"),
        ("redis://h?password_file=/none&dbb=1", "an unknown setting"),
        ("redis://h?password_file=/none&ca=/none", "`ca` is a setting of TLS"),
        #[cfg(feature = "sqlite")]
        ("file:///x.db?durable=yes", "the embedded store has no settings"),
    ] {
        let error = read(text).unwrap_err().to_string();
        assert!(error.contains(error_text), "{text}: {error}");
    }
}

#[test]
fn addresses_for_another_process_have_absolute_paths_and_the_password_file() {
    let here = std::env::current_dir().unwrap();
    let here = here.to_str().unwrap();
    let common = ServerSettings { password_file: Some("a &b".into()), ..Default::default() };
    for (text, expected) in [
        ("redis://h", "redis://h?password_file=HERE/a%20%26b"),
        ("redis://u@h/1?durable=yes", "redis://u@h/1?durable=yes&password_file=HERE/a%20%26b"),
        ("redis://:p@h", "redis://:p@h"),
        ("redis://h?password_file=c%2Cd", "redis://h?password_file=HERE/c%2Cd"),
        (
            "rediss://:p@h?ca=/x/ca.pem&cert=c&key=k&server_name=s",
            "rediss://:p@h?ca=/x/ca.pem&cert=HERE/c&key=HERE/k&server_name=s",
        ),
        (
            "file:///x%3F.db local:,memory://x redis+unix:///r.sock",
            "file:///x%3F.db,local:,memory://x,redis+unix:///r.sock?password_file=HERE/a%20%26b",
        ),
    ] {
        assert_eq!(absolute(text, &common), expected.replace("HERE", here), "{text}");
    }
    let common = ServerSettings::default();
    assert_eq!(absolute("redis://h, valkey://i", &common), "redis://h,valkey://i");
}

#[test]
fn a_password_is_never_shown() {
    let address = read("redis://admin:hunter2@h").unwrap();
    assert_eq!(format!("{address:?} {address}"), "Address(h:6379) h:6379");
    let Address::Server(server) = address else { panic!("a server") };
    assert_eq!(format!("{server:?}"), "ServerAddress(h:6379)");
    assert_eq!(server.blot_out("args: 'hunter2'"), "args: '***'");
}

#[test]
fn a_source_of_credentials_is_for_addresses_without_any() {
    let source = async |_: &str| Ok(Credentials::new("u", "hunter2"));
    let common = ServerSettings { credentials: Some(Arc::new(source)), ..Default::default() };
    let list = |text: &str| super::list(text, &common);
    assert!(list("redis://a,redis://u:p@b").is_ok());
    for text in ["memory://", "redis://u:p@b"] {
        let error = list(text).unwrap_err().to_string();
        assert!(error.contains("no server needs it"), "{text}: {error}");
    }
    assert_eq!(format!("{:?}", Credentials::new("u", "hunter2")), "Credentials { .. }");
}

/// The password and the warning of an address that names this file.
fn of_file(path: &std::path::Path) -> Result<(String, Option<String>), String> {
    let text = format!("redis://h?password_file={}", path.display());
    let address = read(&text).map_err(|error| error.to_string())?;
    let warning = address.warnings().first().cloned();
    let Address::Server(server) = address else { panic!("a server") };
    Ok((server.credentials().unwrap().password.expose().to_owned(), warning))
}

#[test]
fn a_password_file_must_be_short_and_a_readable_one_warns() {
    use std::os::unix::fs::PermissionsExt as _;

    let dir = TempDir::new();
    let file = dir.path().join("password");
    fs::write(&file, "hunter2\nnot this\n").unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    assert_eq!(of_file(&file), Ok(("hunter2".into(), None)));
    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    let (password, warning) = of_file(&file).unwrap();
    assert_eq!(password, "hunter2");
    assert!(warning.unwrap().contains("every user of this host can read"), "{file:?}");

    let pipe = dir.path().join("pipe");
    // rustix cannot make a named pipe on macOS.
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let long = dir.path().join("long");
    fs::write(&long, "x".repeat(70_000)).unwrap();
    let empty = dir.path().join("empty");
    fs::write(&empty, "\nhunter2\n").unwrap();
    for (path, error_text) in [
        (pipe.as_path(), "nothing was written to it"),
        (dir.path(), "not a regular file"),
        (std::path::Path::new("/dev/zero"), "not a regular file"),
        (&long, "longer than 64 KiB"),
        (&empty, "is empty"),
    ] {
        let error = of_file(path).unwrap_err();
        assert!(error.contains(error_text), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}

/// A pipe with this content, and its path.
fn pipe_with(content: &str) -> (std::io::PipeReader, String) {
    use std::{io::Write as _, os::fd::AsRawFd as _};

    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(content.as_bytes()).unwrap();
    let path = format!("/dev/fd/{}", reader.as_raw_fd());
    (reader, path)
}

#[test]
fn a_pipe_is_read_once_for_all_addresses_and_by_any_path() {
    let (_user, user) = pipe_with("app");
    let (rest, password) = pipe_with("hunter2\nthe rest");
    let alias = password.replace("/dev/fd", "/dev/fd/../fd");
    let text = format!(
        "redis://a?username_file={user} redis://b?username_file={user}&password_file={alias}"
    );
    let common = ServerSettings { password_file: Some(password), ..Default::default() };
    for address in super::list(&text, &common).unwrap() {
        let Address::Server(server) = address else { panic!("a server") };
        assert_eq!(*server.credentials().unwrap(), Credentials::new("app", "hunter2"));
        assert!(server.changing_login().is_none() && server.warnings.is_empty());
    }
    assert_eq!(std::io::read_to_string(rest).unwrap(), "the rest");
}

/// Marks user information. It is upper case, so it resembles no word of an error.
const MARK: &str = "S3CRET";

proptest! {
    /// Wherever a login is cut, and whatever the password contains, no part of it is repeated,
    /// unless the rest is a valid host name.
    #[test]
    fn no_error_repeats_any_part_of_a_login(
        scheme in "(redis|valkey|(redis\\+|valkey\\+|)unix|memory|http|file|rediss|REDIS)://|",
        before in "[?#/@:%&=,. a-z0-9\\[\\]\u{202e}]{0,3}",
        after in "[?#/@:%&=,. a-z0-9\\[\\]\n\u{1b}]{0,4}",
        behind in "(@host|@host:1/2|@/run/x\\.sock|@|)(\\?db=1|)",
        other in "|redis://b,|redis://c redis://d,",
        cut in 0_usize..60,
    ) {
        let whole = format!("{scheme}u{MARK}:{before}{MARK}{after}{behind}");
        let end = (0..=cut.min(whole.len())).rev().find(|at| whole.is_char_boundary(*at)).unwrap();
        for address in [&whole[..], &whole[..end], &whole[end..]] {
            match list(&format!("{other}{address}")) {
                Ok(addresses) => {
                    // If the text was accepted, the host or the path is shown.
                    let places = addresses.iter().map(|address| match address {
                        Address::Server(server) => match &server.place {
                            Endpoint::Tcp { host, .. } => host.clone(),
                            Endpoint::Unix(path) => path.display().to_string(),
                        },
                        address @ Address::Memory(_) => address.to_string(),
                        #[cfg(feature = "sqlite")]
                        address @ Address::File(_) => address.to_string(),
                    });
                    if !places.collect::<String>().contains(MARK) {
                        let shown = format!("{addresses:?}");
                        prop_assert!(!shown.contains(MARK), "{address:?}: {shown}");
                        prop_assert!(shown.chars().all(Shown::is_plain), "{shown:?}");
                    }
                }
                Err(error) => {
                    let shown = format!("{error} {error:?}");
                    prop_assert!(!shown.contains(MARK), "{address:?}: {shown}");
                    prop_assert!(error.to_string().chars().all(Shown::is_plain), "{shown:?}");
                }
            }
        }
    }

    #[test]
    fn a_password_in_a_server_message_is_removed(
        password in "[!-~]{4,12}",
        before in "(?s).{0,20}",
        after in "(?s).{0,20}",
    ) {
        let encoded: String = password.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let address = read(&format!("redis://u:{encoded}@h")).unwrap();
        let Address::Server(server) = address else { panic!("a server") };
        let echo = server.blot_out(&format!("ERR {before}{password}{after}"));
        prop_assert!(!echo.contains(&password), "{echo:?}");
    }
}

/// The marker stands for a password, wherever it ends up in an address.
#[test]
fn fuzz_addresses() {
    tenure_testkit::fuzz(tenure_testkit::check!(), "addresses", |input| {
        let Err(error) = list(&String::from_utf8_lossy(input)) else { return };
        let message = format!("{error} {error:?}");
        // The path of a file is not secret, and the user needs it.
        let names_a_file = message.contains("cannot be read");
        assert!(names_a_file || !message.contains("S3cretWord"), "{message}");
    });
}

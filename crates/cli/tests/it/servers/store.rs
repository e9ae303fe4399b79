//! The embedded store. If it cannot be used, the exit code is 69, and one line names what to check.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, chown},
    path::Path,
};

use tenure_testkit::{TempDir, Tenure};

use crate::TENURE;

/// Runs the tool with every way of waiting, and expects an unknown outcome.
fn is_indeterminate(file: &Path, mentions: &[&str]) {
    let url = format!("file://{}", file.display());
    for options in [&[][..], &["-n"], &["--wait", "2"]] {
        let run = Tenure::to("run").url(&url).args(options).args(["k"]).sh("echo ran");
        run.run()
            .code(69)
            .stdout("")
            .mentions(&[UNKNOWN, file.to_str().unwrap()])
            .mentions(mentions);
    }
}

const UNKNOWN: &str = "could not determine whether the lock \"k\" is free";

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_store_on_a_full_disk_exits_69_and_is_not_busy() {
    let dir = TempDir::new();
    let at = dir.path().display();
    let script = format!(
        "cat /dev/zero > {at}/ballast 2> {at}/full
         {TENURE} run --server file://{at}/locks.db k echo ran; echo $?
         {TENURE} run --server file://{at}/locks.db -n k echo ran; echo $?
         rm {at}/ballast
         {TENURE} run --server file://{at}/locks.db -n k echo ran; echo $?"
    );
    let mut command = tenure_testkit::on_small_disk(dir.path());
    let output = command.args(["sh", "-c", &script]).output().unwrap();
    let line = format!(
        "tenure: {UNKNOWN}: the store {at}/locks.db has no space left on its disk: \
         database or disk is full; free space on that disk, or use another file with \
         --server file:///path\n"
    );
    assert_eq!(String::from_utf8_lossy(&output.stderr), line.repeat(2));
    assert_eq!(String::from_utf8_lossy(&output.stdout), "69\n69\nran\n0\n");
}

/// Runs in a mount namespace where the user has another home directory. The place of the store
/// depends on nothing else.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn an_unusable_local_store_exits_69() {
    let dir = TempDir::new();
    let home = dir.path().display();
    let run = format!("{TENURE} run --local -n k echo ran; echo $?");
    let script = format!(
        "echo me:x:0:0::{home}:/bin/sh > {home}/passwd
         mount --bind {home}/passwd /etc/passwd
         {run}
         cd {home}/.local/state/tenure
         yes nothing | head -c 4096 > locks.db
         {run}
         rm -r locks.db*
         cat /dev/zero > ballast 2> full
         {run}"
    );
    let mut command = tenure_testkit::on_small_disk(dir.path());
    let output = command.args(["sh", "-c", &script]).output().unwrap();
    let message = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<_> = message.lines().collect();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "ran\n0\n69\n69\n", "{message}");
    assert_eq!(lines.len(), 2, "{message}");
    assert!(lines[0].contains("file is not a database"), "{message}");
    assert!(lines[1].contains("the store local: has no space left on its disk"), "{message}");
    assert!(lines.iter().all(|line| line.contains(UNKNOWN)), "{message}");
}

/// A mount namespace where the user has this home directory.
fn at_home(dir: &TempDir, script: &str) -> (String, String) {
    let home = dir.path().display();
    let script = format!(
        "echo me:x:0:0::{home}:/bin/sh > {home}/passwd
         mount --bind {home}/passwd /etc/passwd
         {script}"
    );
    let mut command = tenure_testkit::on_small_disk(dir.path());
    let output = command.args(["sh", "-c", &script]).output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr))
}

/// The umask has no effect, even if it masks everything.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn the_local_store_is_accessible_to_this_user_only() {
    for umask in ["777", "000", "077", "277"] {
        let dir = TempDir::new();
        let modes =
            "for one in .local .local/state .local/state/tenure .local/state/tenure/locks.db
             do stat -c %a $one; done";
        let (message, errors) = at_home(
            &dir,
            &format!(
                "cd {}; umask {umask}
                 {TENURE} run --local -n k echo ran; echo $?
                 {modes}
                 {TENURE} run --local -n k echo ran; echo $?",
                dir.path().display()
            ),
        );
        assert_eq!(errors, "", "{umask}");
        assert_eq!(message, "ran\n0\n700\n700\n700\n600\nran\n0\n", "{umask}");
    }
}

/// With two stores, two processes would hold the same lock.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn no_other_variable_and_no_shortage_leads_to_another_local_store() {
    let dir = TempDir::new();
    let at = dir.path().display();
    // The name is in Latin-1.
    let script = format!(
        "mkdir {at}/other; export HOME={at}/other
         printf 'me:x:0:0:M\\374ller:{at}:/bin/sh\\n' > {at}/passwd
         {TENURE} run --local k echo ran
         for limit in $(seq 5 20)
         do (ulimit -n $limit; {TENURE} run --local k true)
         done
         ls -A {at}/other; ls {at}/.local/state/tenure/locks.db"
    );
    let (message, errors) = at_home(&dir, &script);
    assert_eq!(message, format!("ran\n{at}/.local/state/tenure/locks.db\n"), "{errors}");
}

/// The place of the store would depend on the working directory.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_relative_home_exits_69_and_creates_nothing() {
    let dir = TempDir::new();
    let at = dir.path().display();
    // The user's account has no home directory, so the variable decides.
    let script = format!(
        "cd {at}; echo other:x:1:1::/:/bin/sh > {at}/passwd
         for home in relative .
         do HOME=$home {TENURE} run --local -n k echo ran; echo $?; done
         ls -A"
    );
    let (message, errors) = at_home(&dir, &script);
    assert_eq!(message, "69\n69\npasswd\n", "{errors}");
    assert!(errors.contains("HOME is the relative path \"relative\""), "{errors}");
    assert!(errors.contains("set HOME to an absolute path"), "{errors}");
}

/// Its journal would be at the other path.
#[test]
#[ignore = "needs Linux, and root or user namespaces"]
fn a_store_that_is_a_mount_point_exits_69() {
    let dir = TempDir::new();
    let at = dir.path().display();
    let script = format!(
        "touch {at}/real.db {at}/locks.db; chmod 600 {at}/*.db
         mount --bind {at}/real.db {at}/locks.db
         {TENURE} run --server file://{at}/locks.db -n k echo ran; echo $?"
    );
    let (message, errors) = at_home(&dir, &script);
    assert_eq!(message, "69\n", "{errors}");
    assert!(errors.contains("locks.db is mounted without its journal"), "{errors}");
    assert!(errors.contains("mount its directory instead"), "{errors}");
}

/// User 4242 is another user. Only root can change the owner of a file.
#[test]
#[ignore = "needs Linux and root"]
fn a_store_of_another_user_exits_69_and_names_file_and_user() {
    let dir = TempDir::new();
    let file = dir.path().join("locks.db");
    fs::write(&file, "").unwrap();
    set_mode(&file, 0o600);
    chown(&file, Some(4242), None).unwrap();
    let message = format!("{} belongs to another user (uid 4242)", file.display());
    is_indeterminate(&file, &[&message, "to use another file"]);
    fs::remove_file(&file).unwrap();
    chown(dir.path(), Some(4242), None).unwrap();
    let message = format!("{} belongs to another user (uid 4242)", dir.path().display());
    is_indeterminate(&file, &[&message, "to use another file"]);
    assert!(!file.exists());
}

/// No server is down, and there is no address.
#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_mistyped_path_exits_69_and_is_shown_as_a_path() {
    let dir = TempDir::new();
    let missing = dir.path().join("mising");
    let message = format!("{}: No such file or directory", missing.display());
    let words = ["cannot be opened", &message, "check the path", "selects another store"];
    is_indeterminate(&missing.join("locks.db"), &words);
}

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn a_file_that_is_no_store_exits_69_and_stays_unchanged() {
    let dir = TempDir::new();
    let file = dir.path().join("notes");
    let text = "not a store, but longer than a header has to be: ".repeat(40);
    fs::write(&file, &text).unwrap();
    set_mode(&file, 0o600);
    is_indeterminate(&file, &["cannot be used", "not a database", "to use another file"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), text);
}

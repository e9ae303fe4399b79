//! Files that the store refuses.

use std::{
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, lchown, symlink},
    path::Path,
};

use tenure::{
    LossReason,
    blocking::Lock,
    error::{Loss, NodeErrorKind, ReleaseError},
};

use super::{Store, connect, indeterminate};

/// Expects a refusal that contains these words.
#[track_caller]
pub(super) fn is_refused(lock: &Lock, kind: NodeErrorKind, words: &[&str]) {
    let error = indeterminate(lock.try_acquire());
    let why = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
    assert_eq!(error.kind(), kind, "{error}: {why}");
    for word in words {
        assert!(why.contains(word), "no {word:?} in {why:?}");
    }
}

pub(super) fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn a_file_that_is_no_store_is_refused() {
    let store = Store::new();
    fs::write(store.file(), b"not a store, but longer than a header has to be: ".repeat(40))
        .unwrap();
    set_mode(&store.file(), 0o600);
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &["not a database"]);
}

/// Reproduces: a block of the file was damaged.
#[test]
fn a_damaged_store_is_refused_until_it_is_replaced() {
    let store = Store::new();
    store.lock("k").acquire().unwrap().release().unwrap();
    let mut bytes = fs::read(store.file()).unwrap();
    // After the header, which contains the format version.
    bytes[100..].fill(0xff);
    fs::write(store.file(), bytes).unwrap();
    let lock = store.lock("k");
    is_refused(&lock, NodeErrorKind::UnfitStore, &["malformed"]);
    fs::remove_file(store.file()).unwrap();
    lock.try_acquire().unwrap().expect("a store that is new").release().unwrap();
}

/// Neither its content nor its meaning is known.
#[test]
fn a_store_of_another_version_is_refused() {
    let store = Store::new();
    store.lock("k").acquire().unwrap().release().unwrap();
    let sql = rusqlite::Connection::open(store.file()).unwrap();
    sql.pragma_update(None, "user_version", 3).unwrap();
    let words = ["in layout 3", "upgrade this program", "keep the file"];
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &words);
}

#[test]
fn a_file_that_others_may_write_is_refused() {
    let store = Store::new();
    fs::write(store.file(), b"").unwrap();
    set_mode(&store.file(), 0o666);
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &["locks.db", "mode 666"]);
}

/// A user who can open the file can hold the lock of a reader, and then nobody else can write.
#[test]
fn a_file_that_others_may_read_is_refused_with_the_cure() {
    for mode in [0o644, 0o640, 0o604] {
        let store = Store::new();
        fs::write(store.file(), b"").unwrap();
        set_mode(&store.file(), mode);
        let file = store.file().display().to_string();
        let mode = format!("mode {mode:o}");
        let cure = format!("`chmod 600 {file}`");
        is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[&mode, &cure]);
    }
}

#[test]
fn a_store_that_others_may_open_is_refused_from_then_on() {
    let store = Store::new();
    let lock = store.lock("k");
    lock.try_acquire().unwrap().expect("nobody holds it").release().unwrap();
    set_mode(&store.file(), 0o644);
    is_refused(&lock, NodeErrorKind::UnfitStore, &["mode 644"]);
    set_mode(&store.file(), 0o600);
    lock.try_acquire().unwrap().expect("nobody holds it").release().unwrap();
}

#[test]
fn a_directory_that_its_group_may_write_is_refused_with_the_cure() {
    let store = Store::new();
    let directory = store.directory.path();
    let inner = directory.join("inner");
    fs::create_dir(&inner).unwrap();
    let cure = format!("`chmod go-w {}`", directory.display());
    for file in [store.file(), inner.join("locks.db")] {
        // The group of root, or a group without an account.
        set_mode(directory, 0o770);
        if !rustix::process::geteuid().is_root() {
            set_mode(directory, 0o772);
        }
        is_refused(&connect(&file).lock("k"), NodeErrorKind::UnfitStore, &["(mode 77", &cure]);
        set_mode(directory, 0o700);
        set_mode(&inner, 0o700);
        connect(&file).lock("k").try_acquire().unwrap().expect("free").release().unwrap();
    }
}

/// In a directory such as /tmp, any user could create a link and change its target later.
#[test]
fn a_link_to_a_file_is_refused_and_the_file_left_alone() {
    let store = Store::new();
    let other = store.directory.path().join("mine.sqlite");
    let sql = rusqlite::Connection::open(&other).unwrap();
    sql.execute_batch("CREATE TABLE notes (note TEXT)").unwrap();
    drop(sql);
    set_mode(&other, 0o600);
    let before = fs::read(&other).unwrap();
    symlink(&other, store.file()).unwrap();
    let file = store.file().display().to_string();
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[&file, "is a symbolic link"]);
    assert_eq!(fs::read(&other).unwrap(), before);
    assert_eq!(entries(store.directory.path()), ["locks.db", "mine.sqlite"]);
}

/// A link of the user or of root, such as /var/run, is trusted.
#[test]
fn a_directory_behind_a_link_is_used() {
    let store = Store::new();
    let real = store.directory.path().join("real");
    let link = store.directory.path().join("link");
    fs::create_dir(&real).unwrap();
    symlink("real", &link).unwrap();
    let through = connect(&link.join("locks.db")).lock("k");
    let guard = through.try_acquire().unwrap().expect("nobody holds it");
    let direct = connect(&real.join("locks.db")).lock("k");
    assert!(direct.try_acquire().unwrap().is_none(), "it is one store");
    guard.release().unwrap();
}

#[test]
#[ignore = "needs root"]
fn a_link_of_another_user_is_refused() {
    let store = Store::new();
    let link = store.directory.path().join("link");
    fs::create_dir(store.directory.path().join("real")).unwrap();
    symlink("real", &link).unwrap();
    lchown(&link, Some(4242), None).unwrap();
    let words = [link.to_str().unwrap(), "symbolic link of another user (uid 4242)"];
    let lock = connect(&link.join("locks.db")).lock("k");
    is_refused(&lock, NodeErrorKind::UnfitStore, &words);
}

/// SQLite would keep a journal for each name, and roll back only that one.
#[test]
fn a_file_with_two_names_is_refused() {
    let store = Store::new();
    let lock = store.lock("k");
    lock.try_acquire().unwrap().expect("nobody holds it").release().unwrap();
    let other = store.directory.path().join("other.db");
    fs::hard_link(store.file(), &other).unwrap();
    is_refused(&lock, NodeErrorKind::UnfitStore, &["has 2 hard links"]);
    is_refused(&connect(&other).lock("k"), NodeErrorKind::UnfitStore, &["has 2 hard links"]);
    fs::remove_file(&other).unwrap();
    lock.try_acquire().unwrap().expect("nobody holds it").release().unwrap();
}

/// SQLite would read it instead of the store.
#[test]
fn a_log_of_another_mode_beside_the_store_is_refused() {
    for suffix in ["db-wal", "db-shm"] {
        let store = Store::new();
        let log = store.file().with_extension(suffix);
        fs::write(&log, b"").unwrap();
        let words = [log.to_str().unwrap(), "remove this file"];
        is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &words);
    }
}

/// The log has the latest locks, so it must not simply be removed.
#[test]
fn the_cure_for_a_log_of_another_mode_keeps_the_locks() {
    let store = Store::new();
    _ = store.lock("k").acquire().unwrap().detach();
    let sql = store.sql();
    sql.execute_batch("PRAGMA journal_mode=WAL; SELECT * FROM locks").unwrap();
    let cure = "PRAGMA journal_mode=DELETE";
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[cure]);
    sql.execute_batch(cure).unwrap();
    assert!(store.lock("k").try_acquire().unwrap().is_none());
}

/// An unknown file system may be shared, like a known network file system.
#[test]
fn a_file_system_that_is_not_known_to_be_local_is_refused() {
    let lock = connect(Path::new("/proc/tenure-test.db")).lock("k");
    let words = ["/proc is on a file system (type 0x9fa0)", "a server"];
    is_refused(&lock, NodeErrorKind::UnfitStore, &words);
}

/// Another user with write access there may replace the file.
#[test]
fn a_directory_that_others_may_write_is_refused() {
    let store = Store::new();
    set_mode(store.directory.path(), 0o777);
    let directory = store.directory.path().to_str().unwrap();
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[directory, "mode 777"]);
    // In a directory like /tmp, nobody can replace another user's file.
    set_mode(store.directory.path(), 0o1777);
    store.lock("k").try_acquire().unwrap().expect("nobody holds it").release().unwrap();
}

/// Reproduces: the first lock on a new host is refused, since the group may write to `~/.local`,
/// although only its user can enter the home directory.
#[test]
fn nobody_writes_to_a_directory_that_only_its_user_can_reach() {
    let store = Store::new();
    let home = store.directory.path();
    let inner = home.join("local");
    fs::create_dir(&inner).unwrap();
    set_mode(&inner, 0o777);
    let lock = || connect(&inner.join("locks.db")).lock("k");
    set_mode(home, 0o700);
    lock().try_acquire().unwrap().expect("nobody holds it").release().unwrap();
    set_mode(home, 0o711);
    is_refused(&lock(), NodeErrorKind::UnfitStore, &["local (mode 777)"]);
}

/// User 4242 is another user. Only root can change the owner of a file. Other users test with a
/// file of root.
#[test]
fn another_user_s_file_is_refused_and_left_alone() {
    if !rustix::process::geteuid().is_root() {
        is_refused(
            &connect(Path::new("/etc/passwd")).lock("k"),
            NodeErrorKind::UnfitStore,
            &["/etc/passwd", "uid 0"],
        );
        return;
    }
    let store = Store::new();
    fs::write(store.file(), b"").unwrap();
    set_mode(&store.file(), 0o600);
    chown(store.file(), Some(4242), None).unwrap();
    let file = store.file().display().to_string();
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[&file, "uid 4242"]);
    assert_eq!(fs::metadata(store.file()).unwrap().len(), 0);
    assert_eq!(entries(store.directory.path()), ["locks.db"]);
}

/// SQLite would trust a file that another user left there, and replay a journal with any content.
#[test]
fn another_user_s_journal_is_refused() {
    let store = Store::new();
    store.lock("k").acquire().unwrap().release().unwrap();
    let journal = store.file().with_extension("db-journal");
    let journal_words = journal.display().to_string();
    if rustix::process::geteuid().is_root() {
        chown(&journal, Some(4242), None).unwrap();
        is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[&journal_words, "uid 4242"]);
    } else {
        // Users who cannot change the owner test with a file that others may write.
        set_mode(&journal, 0o666);
        is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &[&journal_words, "mode 666"]);
    }
}

#[test]
fn a_directory_of_root_is_accepted() {
    assert_eq!(fs::metadata("/tmp").unwrap().uid(), 0);
    let name = tenure_testkit::unique_key("tenure-test-store");
    let file = Path::new("/tmp").join(name).with_extension("db");
    let taken = connect(&file).lock("k").try_acquire().map(|guard| guard.is_some());
    // These directories are outside the test's own directory.
    drop((fs::remove_file(&file), fs::remove_file(file.with_extension("db-journal"))));
    for directory in ["db-waiters", "db-synced"] {
        drop(fs::remove_dir_all(file.with_extension(directory)));
    }
    assert!(taken.unwrap(), "nobody holds it");
}

/// Its owner may replace the store's file.
#[test]
#[ignore = "needs root"]
fn another_user_s_directory_is_refused_and_left_alone() {
    let store = Store::new();
    let directory = store.directory.path();
    chown(directory, Some(4242), None).unwrap();
    let words = [directory.to_str().unwrap(), "uid 4242"];
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &words);
    assert!(!store.file().exists());
}

#[test]
fn a_store_that_cannot_be_created_is_unreachable() {
    let store = Store::new();
    let file = store.directory.path().join("missing").join("locks.db");
    is_refused(&connect(&file).lock("k"), NodeErrorKind::Unreachable, &["missing", "No such file"]);
}

#[test]
fn a_directory_in_the_place_of_the_store_is_refused() {
    let store = Store::new();
    fs::create_dir(store.file()).unwrap();
    is_refused(&store.lock("k"), NodeErrorKind::UnfitStore, &["is not a regular file"]);
}

fn entries(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = names.filter(|name| name != "owner.lock").collect();
    names.sort();
    names
}

/// Reproduces: a client that had the store open continued in the deleted file, and excluded nobody.
#[test]
fn clients_leave_a_store_that_was_deleted() {
    let store = Store::new();
    let before = store.lock("k");
    let guard = before.acquire().unwrap();
    fs::remove_file(store.file()).unwrap();
    let next = store.lock("k").try_acquire().unwrap().expect("a store that is new");
    assert!(before.try_acquire().unwrap().is_none(), "two hold the lock");
    assert!(matches!(
        guard.release(),
        Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { .. }, .. }))
    ));
    next.release().unwrap();
}

/// Reproduces: another store replaces it, by a path that leads there now.
#[test]
fn clients_leave_a_store_that_was_replaced() {
    let store = Store::new();
    let other = store.directory.path().join("other.db");
    let in_other = connect(&other).lock("k").acquire().unwrap();
    let before = store.lock("k");
    let guard = before.acquire().unwrap();
    fs::rename(&other, store.file()).unwrap();
    assert!(before.try_acquire().unwrap().is_none(), "two hold the lock");
    assert!(matches!(
        guard.release(),
        Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { .. }, .. }))
    ));
    assert!(store.lock("k").try_acquire().unwrap().is_none());
    drop(in_other);
}

//! Classifies error replies.

use std::sync::Arc;

use tenure_core::Shown;

use crate::{
    address::ServerAddress,
    error::{NodeError, NodeErrorKind, Remedy},
};

/// Converts an error reply into a [`NodeError`]. A server has not applied the op, since a script's
/// first write already fails. A proxy that has lost its server cannot know.
///
/// The text does not repeat the password.
pub(super) fn of_reply(node: &Arc<str>, address: &ServerAddress, words: &str) -> NodeError {
    let words = without_place(words);
    let kind = match kind(words) {
        // The login of this connection has ended.
        NodeErrorKind::PasswordMissing if address.login.is_some() => NodeErrorKind::Denied,
        kind => kind,
    };
    let error = NodeError::new(node, kind).with_source(shortened(&address.blot_out(words)));
    if matches!(kind, NodeErrorKind::TimedOut | NodeErrorKind::Disconnected) {
        return error.maybe_applied();
    }
    // There may soon be other credentials.
    let may_end = kind == NodeErrorKind::Denied && address.changing_login().is_some();
    if may_end {
        return error.remedied_by(Remedy::NewCredentials);
    }
    // The node itself works, and may have other locks.
    if first_word(words) == "CLUSTERDOWN" { error.remedied_by(Remedy::Wait) } else { error }
}

/// Whether the server does not have the script in its cache.
///
/// Only the first word is compared, since the text differs between Redis and Valkey.
pub(super) fn is_noscript(words: &str) -> bool {
    first_word(words) == "NOSCRIPT"
}

/// Whether a cluster node does not serve a slot now.
pub(super) fn is_of_slot(words: &str) -> bool {
    matches!(first_word(words), "MOVED" | "ASK" | "TRYAGAIN" | "CLUSTERDOWN")
}

/// Whether the server refuses a script whose keys are in several slots.
pub(super) fn is_cross_slot(words: &str) -> bool {
    first_word(words) == "CROSSSLOT"
}

/// Whether the server never runs this command, because it does not know it or does not permit it
/// for this user.
pub(super) fn refuses(words: &str, command: &str) -> bool {
    let words = without_arguments(words).to_ascii_lowercase();
    let is_named = |quote: char| {
        let quoted = format!("{quote}{command}{quote}");
        let is_denied = words.starts_with("noperm") && words.contains(&format!("{quoted} command"));
        is_denied || words.starts_with("err unknown") && words.contains(&quoted)
    };
    is_named('\'') || is_named('`')
}

/// Whether a service refuses a script because it sends messages. Our scripts do not fail if they
/// must not send any, so only a check of their text causes such an error.
///
/// `inputs` are the names that the server may repeat: the user, the key, and the token. No word in
/// them counts, since a script without messages removes the waiters of other clients.
pub(super) fn refuses_messages(words: &str, inputs: &[&[u8]]) -> bool {
    let mut words = without_arguments(words).to_owned();
    for input in inputs.iter().filter_map(|input| std::str::from_utf8(input).ok()) {
        if names_messages(input) {
            words = words.replace(input, " ");
        }
    }
    // The codes of Redis itself, such as OOM, have other reasons.
    let is_general = matches!(first_word(&words), "ERR" | "NOPERM");
    is_general && names_messages(&words)
}

fn names_messages(text: &str) -> bool {
    let mut words = text.split(|letter: char| !letter.is_ascii_alphabetic());
    let commands = ["publish", "spublish", "pubsub"];
    words.any(|word| commands.iter().any(|command| word.eq_ignore_ascii_case(command)))
}

fn kind(words: &str) -> NodeErrorKind {
    use NodeErrorKind as Kind;
    match first_word(words) {
        // A client that sent a password gets WRONGPASS.
        "NOAUTH" => Kind::PasswordMissing,
        "WRONGPASS" => Kind::Denied,
        "NOPERM" => Kind::NoPermission,
        "READONLY" | "UNBLOCKED" => Kind::ReadOnly,
        "LOADING" => Kind::Loading,
        "BUSY" => Kind::Busy,
        "OOM" => Kind::OutOfMemory,
        "MISCONF" => Kind::CannotSave,
        "NOREPLICAS" => Kind::NoReplicas,
        "MASTERDOWN" | "CLUSTERDOWN" => Kind::Down,
        "ASK" | "TRYAGAIN" => Kind::Migrating,
        "MOVED" | "CROSSSLOT" => Kind::WrongNode,
        "NOPROTO" => Kind::Protocol,
        _ => kind_of_err(words),
    }
}

/// Errors that begin only with ERR, recognised by their texts in Redis 6 to 8 and Valkey 8 and 9,
/// and those by which twemproxy and Envoy report a failure of their server.
fn kind_of_err(words: &str) -> NodeErrorKind {
    use NodeErrorKind as Kind;
    let words = without_arguments(words).to_ascii_lowercase();
    let any = |parts: &[&str]| parts.iter().any(|part| words.contains(part));
    if any(&["unknown command", "unknown redis command", "unknown subcommand"]) {
        Kind::UnknownCommand
    } else if any(&["can't run this command", "acl failure in script", "no permissions"]) {
        Kind::NoPermission
    } else if any(&["invalid password", "without any password", "client sent auth"]) {
        Kind::Denied
    } else if any(&["access a non local key"]) {
        Kind::Migrating
    } else if any(&["cannot be used with replica instances"]) {
        Kind::ReadOnly
    } else if any(&["max number of clients"]) {
        Kind::TooManyClients
    } else if any(&["connection timed out"]) {
        Kind::TimedOut
    } else if any(&["upstream failure", "connection reset", "broken pipe"]) {
        Kind::Disconnected
    } else if any(&["no upstream host", "connection refused", "no route to host", "host is down"]) {
        Kind::Unreachable
    } else {
        Kind::Refused
    }
}

/// Redis 6 reports an error inside a script as `ERR Error running script (call to f_…):
/// @user_script:3: @user_script: 3: -READONLY …`. Returns the words of the command that failed.
fn without_place(words: &str) -> &str {
    let inner = words.rsplit_once("@user_script: ").and_then(|(_, inner)| inner.split_once(": "));
    inner.map_or(words, |(_line, inner)| inner.strip_prefix('-').unwrap_or(inner))
}

fn first_word(words: &str) -> &str {
    words.split_ascii_whitespace().next().unwrap_or_default()
}

/// Removes the repeated arguments, which may contain a whole script.
fn without_arguments(words: &str) -> &str {
    words.split(", with args").next().unwrap_or(words)
}

/// The server's own words, of limited length.
fn shortened(words: &str) -> String {
    Shown::new(without_arguments(words)).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_has_its_kind() {
        use NodeErrorKind as Kind;
        for (words, expected) in [
            ("NOAUTH Authentication required.", Kind::PasswordMissing),
            ("WRONGPASS invalid username-password pair or user is disabled.", Kind::Denied),
            ("ERR AUTH <password> called without any password configured", Kind::Denied),
            ("NOPERM No permissions to access a key", Kind::NoPermission),
            ("ERR The user executing the script can't run this command", Kind::NoPermission),
            ("ERR ACL failure in script: User u has no permissions", Kind::NoPermission),
            ("READONLY You can't write against a read only replica.", Kind::ReadOnly),
            ("LOADING Redis is loading the dataset in memory", Kind::Loading),
            ("BUSY Valkey is busy running a script.", Kind::Busy),
            ("OOM command not allowed when used memory > 'maxmemory'.", Kind::OutOfMemory),
            ("MISCONF Errors writing to the AOF file", Kind::CannotSave),
            ("NOREPLICAS Not enough good replicas to write.", Kind::NoReplicas),
            ("CLUSTERDOWN The cluster is down", Kind::Down),
            ("MOVED 3999 127.0.0.1:6381", Kind::WrongNode),
            ("ERR unknown command 'EVALSHA', with args beginning with: 'x'", Kind::UnknownCommand),
            ("ERR max number of clients reached", Kind::TooManyClients),
            ("ERR Connection timed out", Kind::TimedOut),
            ("upstream failure", Kind::Disconnected),
            ("ERR Connection refused", Kind::Unreachable),
            ("ERR syntax error", Kind::Refused),
        ] {
            assert_eq!(kind(words), expected, "{words}");
        }
    }

    #[test]
    fn an_error_inside_a_script_of_redis_6_is_that_of_its_command() {
        let place = "ERR Error running script (call to f_a8e0): @user_script:1: @user_script: 1: ";
        for words in [
            "READONLY You can't write against a read only replica.",
            "MISCONF Redis is configured to save RDB snapshots, but: it is not able to.",
        ] {
            assert_eq!(without_place(&format!("{place}-{words}")), words);
            assert_eq!(without_place(words), words);
        }
        let words = "The user executing the script can't run this command or subcommand";
        assert_eq!(without_place(&format!("{place}{words}")), words);
        let later = "READONLY You can't write. script: a8e0, on @user_script:1.";
        assert_eq!(without_place(later), later);
    }

    #[test]
    fn a_refused_command_is_known_by_its_name() {
        for words in [
            "NOPERM this user has no permissions to run the 'evalsha' command",
            "NOPERM User u has no permissions to run the 'evalsha' command",
            "ERR unknown command `EVALSHA`, with args beginning with: `x`",
        ] {
            assert!(refuses(words, "evalsha") && !refuses(words, "eval"), "{words}");
        }
        assert!(!refuses("NOSCRIPT No matching script. Please use EVAL.", "evalsha"));
        assert!(!refuses("NOPERM No permissions to access a key", "evalsha"));
    }

    #[test]
    fn words_that_the_server_repeats_decide_nothing() {
        let inputs: [&[u8]; 3] = [b"publish", b"pubsub:7", b"0123@publish-job"];
        for words in [
            "NOPERM User publisher has no permissions to run the 'evalsha' command",
            "NOPERM User publish has no permissions to run the 'evalsha' command",
            "NOPERM User u has no permissions to access the '{pubsub:7}:tenure.fence' key",
            "ERR unknown command 'EVAL', with args beginning with: 'redis.pcall('PUBLISH''",
            "OOM command not allowed; PUBLISH is not the reason",
        ] {
            assert!(!refuses_messages(words, &inputs), "{words}");
        }
        let words = "ERR bad lua script for redis cluster, 'PUBLISH' is not supported";
        assert!(refuses_messages(words, &inputs) && refuses_messages(words, &[b"P"]));
        assert!(refuses_messages(&words.replace("PUBLISH", "SPUBLISH"), &inputs));
        assert!(!refuses("NOPERM User u has no permissions to access the 'eval' key", "eval"));
        let words = "ERR unknown command 'X', with args beginning with: 'eval' 'invalid password'";
        assert!(!refuses(words, "eval"));
        assert_eq!(kind("ERR no, with args: 'max number of clients'"), NodeErrorKind::Refused);
    }

    #[test]
    fn an_error_repeats_nothing_that_was_sent() {
        let words = "ERR unknown command 'HELLO', with args beginning with: '3' 'AUTH' 'hunter2'";
        assert!(!shortened(words).contains("hunter2"));
        assert!(is_noscript("NOSCRIPT No matching script.") && !is_noscript("ERR NOSCRIPT"));
    }
}

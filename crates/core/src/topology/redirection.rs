//! The errors by which a cluster node sends a client elsewhere, or asks it to come back.

use super::{HostPort, Slot};

/// A cluster node's reason not to carry out a script.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a router must face each of them")]
pub enum Redirection {
    /// The slot belongs to another node. Nothing ran.
    Moved(Slot, HostPort),
    /// The slot is being migrated to the given node, and the answering node has none of the keys.
    /// Nothing ran.
    Ask(HostPort),
    /// The slot is being migrated, and the answering node has only some of the keys. Also used for
    /// a `MOVED` to an unknown host (`?`), which the client must look up in the slot map. Nothing
    /// ran.
    TryAgain,
    /// The slot is being migrated, and the script has stopped at a key that it had deleted itself.
    /// A part of it ran.
    Interrupted,
}

impl Redirection {
    /// Parses an error of the node at `answering_host`; `None` for other errors.
    #[must_use]
    pub fn read(error_text: &str, answering_host: &str) -> Option<Self> {
        let mut parts = error_text.split(' ');
        match parts.next()? {
            "TRYAGAIN" => Some(Self::TryAgain),
            "ERR" if error_text.contains("access a non local key") => Some(Self::Interrupted),
            "ERR" if error_text.contains("during rehashing of") => Some(Self::Interrupted),
            code @ ("MOVED" | "ASK") => {
                let slot = Slot::new(parts.next()?.parse().ok()?)?;
                let (host, port) = parts.next()?.rsplit_once(':')?;
                if code == "MOVED" && host == "?" {
                    return Some(Self::TryAgain);
                }
                // Use the answering node's host if the error names none, as the protocol specifies.
                // Do the same for an `ASK` to an unknown host (`?`): the slot map does not list
                // migration targets, so there is no better guess.
                let host = if matches!(host, "" | "?") { answering_host } else { host };
                let server = HostPort::new(host, port.parse().ok()?)?;
                Some(if code == "ASK" { Self::Ask(server) } else { Self::Moved(slot, server) })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_an_endpoint_is_read() {
        for (endpoint, expected) in [
            ("10.0.0.1:7000", "10.0.0.1:7000"),
            ("node-1.example:7000", "node-1.example:7000"),
            ("::1:7000", "[::1]:7000"),
            ("[::1]:7000", "[::1]:7000"),
            (":7000", "seed:7000"),
        ] {
            let read = Redirection::read(&format!("MOVED 7 {endpoint}"), "seed");
            let Some(Redirection::Moved(slot, server)) = read else { panic!("{endpoint}") };
            assert_eq!((slot.get(), server.to_string().as_str()), (7, expected));
        }
    }

    #[test]
    fn an_unknown_owner_is_not_taken_for_the_answering_host() {
        assert_eq!(Redirection::read("MOVED 7 ?:7000", "seed"), Some(Redirection::TryAgain));
    }

    #[test]
    fn a_script_that_misses_one_of_several_keys_was_interrupted() {
        let error_text =
            "ERR Unable to execute multiple keys command 'del' during rehashing of the slot";
        assert_eq!(Redirection::read(error_text, "seed"), Some(Redirection::Interrupted));
    }

    #[test]
    fn other_errors_redirect_nothing() {
        for error_text in
            ["MOVED 16384 a:1", "MOVED 1 a:0", "ASK 1 a/b:1", "ASK 1", "ERR MOVED 1 a:1"]
        {
            assert_eq!(Redirection::read(error_text, "seed"), None, "{error_text}");
        }
    }
}

//! The text of each script, put together from the files beside this one.

/// A script that servers run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Script {
    /// What it does, for logs.
    pub name: &'static str,
    /// The Lua source.
    pub text: &'static str,
    /// The SHA-1 of the source, in hex. A constant: hosts in FIPS mode refuse to compute one.
    pub sha1: &'static str,
}

impl Script {
    /// The same script without messages to waiters, for services that refuse these in scripts.
    #[must_use]
    pub fn without_messages(&'static self) -> &'static Self {
        match self.name {
            "acquire" => &MUTE_ACQUIRE,
            "checked acquire" => &MUTE_CHECKED_ACQUIRE,
            "release" => &MUTE_RELEASE,
            "force_release" => &MUTE_FORCE_RELEASE,
            _ => self,
        }
    }
}

/// These files one after another.
macro_rules! text {
    ($($part:literal)*) => {
        concat!($(include_str!(concat!($part, ".lua"))),*)
    };
}

macro_rules! script {
    ($name:literal, $sha1:literal, $($part:literal)*) => {
        Script { name: $name, text: text!($($part)*), sha1: $sha1 }
    };
}

/// The same op, behind the check of the server's marker.
macro_rules! checked {
    ($name:literal, $sha1:literal, $($part:literal)*) => {
        Script {
            name: concat!("checked ", $name),
            text: concat!(
                include_str!("lib/marker.lua"),
                "\nlocal function op()\n",
                text!($($part)*),
                "end\n",
                include_str!("lib/checked.lua")
            ),
            sha1: $sha1,
        }
    };
}

/// A script that may also run behind the check: both, from the same files.
macro_rules! both {
    ($plain:ident, $checked:ident, $name:literal, $sha1:literal, $checked_sha1:literal,
     $($part:literal)*) => {
        pub(super) static $plain: Script = script!($name, $sha1, $($part)*);
        pub(super) static $checked: Script = checked!($name, $checked_sha1, $($part)*);
    };
}

both! {
    ACQUIRE, CHECKED_ACQUIRE, "acquire",
    "62247228606433d111bc158de213d37bad13f213",
    "04e02f5b672ef593a03d04d101dfc83d3a61b875",
    "lib/queue" "acquire" "lib/values" "lib/time" "lib/numbers" "lib/rights" "acquire_free"
    "lib/raise" "lib/keep" "lib/given_up" "lib/notify" "acquire_held" "lib/serve" "acquire_queue"
}
both! {
    CONFIRM, CHECKED_CONFIRM, "confirm",
    "59f5fe259b6b4018a78f23d560c0b6289ecc5189",
    "9e83f6c19649ea8b04ca77a266518c4230c6ba64",
    "lib/values" "lib/time" "lib/numbers" "lib/ahead" "lib/primary" "confirm"
}
both! {
    RENEW, CHECKED_RENEW, "renew",
    "48076e114c97ccd1b34d6c820fe6832621f8fd96",
    "2963c4ce51649ce958e5b2ff58c42b51d058d358",
    "lib/values" "lib/time" "lib/raise" "lib/primary" "renew"
}
both! {
    RESUME, CHECKED_RESUME, "resume",
    "26311b763dfd2c67190263c79146d3ce8c7cd2be",
    "cb4811a833d99a1b782af1506a72e47cbd0d82a8",
    "lib/values" "lib/time" "lib/numbers" "lib/raise" "lib/keep" "lib/primary" "lib/rights"
    "resume"
}
both! {
    STEAL, CHECKED_STEAL, "steal",
    "d35b26367df1fbf950309f7c20b17b78c376cde0",
    "d6caeb091dadd315b18b53d0fcab23ce2ee551fd",
    "lib/values" "lib/time" "lib/numbers" "lib/given_up" "lib/foreign" "lib/primary"
    "lib/rights" "steal"
}
both! {
    CLOCK, CHECKED_CLOCK, "clock",
    "6f93642483496e51e1664bb0d3a9d8298f8a4a7b",
    "a009063827e3c0d325e7738b50d8c2074b6255dd",
    "lib/time" "clock"
}
pub(super) static RELEASE: Script = script! {
    "release", "f13c233c0c910adf745f49cf31fb7a3999ae94f8",
    "release" "lib/notify" "release_voted" "lib/values" "lib/time" "lib/numbers" "lib/ahead"
    "lib/primary" "lib/queue" "lib/serve" "release_queue"
};
pub(super) static FORCE_RELEASE: Script = script! {
    "force_release", "5853f4c3eeedf01e0bfde1a594c7a61d7fcd3371",
    "lib/values" "lib/time" "lib/numbers" "lib/given_up" "lib/foreign" "lib/primary"
    "lib/queue" "lib/notify" "lib/serve" "force_release"
};
pub(super) static INSPECT: Script = script! {
    "inspect", "045d42e36e391401eedd39b6d508ba7d9390bbbc",
    "lib/values" "lib/time" "lib/numbers" "lib/queue" "inspect"
};
pub(super) static POLL: Script = script! {
    "poll", "f09efd01012ca5bd2250080dd566ba6f3767e6c6",
    "lib/values" "lib/queue" "lib/primary" "poll"
};
pub(super) static READ_RECORD: Script = script! {
    "read_record", "6118e286874d45f622088149f92664c355f07804",
    "lib/time" "lib/primary" "read_record"
};
pub(super) static WRITE_RECORD: Script = script! {
    "write_record", "8217b254c6fe12189c6ecf0738b4ebc5c35c8cac",
    "lib/values" "lib/primary" "write_record"
};

// The same for services that refuse scripts with messages.
both! {
    MUTE_ACQUIRE, MUTE_CHECKED_ACQUIRE, "mute acquire",
    "9814b1dbdc4942ec36ecf2dbfe630c9167c87258",
    "fc8ab390d1fd7e2cff1430a690bdf5217bb5f503",
    "lib/queue" "acquire" "lib/values" "lib/time" "lib/numbers" "lib/rights" "acquire_free"
    "lib/raise" "lib/keep" "lib/given_up" "lib/no_messages" "acquire_held" "lib/serve"
    "acquire_queue"
}
pub(super) static MUTE_RELEASE: Script = script! {
    "mute release", "b97a59ad3421ec74c0037c6c9eac32bc9073f2db",
    "release" "lib/no_messages" "release_voted" "lib/values" "lib/time" "lib/numbers" "lib/ahead"
    "lib/primary" "lib/queue" "lib/serve" "release_queue"
};
pub(super) static MUTE_FORCE_RELEASE: Script = script! {
    "mute force_release", "417f5ec878bd80a1248707a7aa2b3396abf3e443",
    "lib/values" "lib/time" "lib/numbers" "lib/given_up" "lib/foreign" "lib/primary"
    "lib/queue" "lib/no_messages" "lib/serve" "force_release"
};

/// Every script, for tests and audits.
pub static ALL: [&Script; 22] = [
    &ACQUIRE,
    &CONFIRM,
    &RENEW,
    &RELEASE,
    &RESUME,
    &STEAL,
    &FORCE_RELEASE,
    &INSPECT,
    &POLL,
    &CLOCK,
    &READ_RECORD,
    &WRITE_RECORD,
    &CHECKED_ACQUIRE,
    &CHECKED_CONFIRM,
    &CHECKED_RENEW,
    &CHECKED_RESUME,
    &CHECKED_STEAL,
    &CHECKED_CLOCK,
    &MUTE_ACQUIRE,
    &MUTE_CHECKED_ACQUIRE,
    &MUTE_RELEASE,
    &MUTE_FORCE_RELEASE,
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_sha1_is_that_of_its_script() {
        for script in ALL {
            let sha1 = sha1_smol::Sha1::from(script.text).digest().to_string();
            assert_eq!(script.sha1, sha1, "{}", script.name);
        }
    }

    #[test]
    fn every_script_has_a_form_without_messages() {
        for script in ALL {
            let text = script.without_messages().text;
            assert!(!text.contains("PUB"), "{}", script.name);
        }
    }

    /// What is inside a script, in the order of the text.
    fn commands(text: &str) -> impl Iterator<Item = &str> {
        let calls = text.split("redis.call('").flat_map(|part| part.split("redis.pcall('"));
        calls.skip(1).filter_map(|part| part.split_once('\'').map(|(name, _)| name))
    }

    /// A lease needs no permission that only notifies waiters, or that only `inspect` uses.
    #[test]
    fn every_command_that_a_lease_needs_is_checked() {
        let checks = include_str!("lib/rights.lua").split("missing('").skip(1);
        let needed: BTreeSet<_> = checks
            .filter_map(|rest| rest.split('\'').next())
            .flat_map(str::split_whitespace)
            .collect();
        for script in ALL.iter().filter(|script| script.name != "inspect") {
            for command in commands(script.text) {
                let is_proved = needed.contains(command.to_ascii_lowercase().as_str());
                let can_be_missing = ["PUBSUB", "PUBLISH", "INFO"].contains(&command);
                assert!(is_proved ^ can_be_missing, "{command} in {}", script.name);
            }
        }
    }
}

//! Fuzz targets for input from users and from other clients.

use tenure_testkit::{check, fuzz};

use crate::{
    Channel, Holder, HolderLabel, LockKey, Notification, Shown, Token,
    topology::{Redirection, Slot},
};

#[test]
fn fuzz_tokens() {
    fuzz(check!(), "tokens", |input| {
        let holder = Holder::from_value(input);
        let token: Option<Token> = std::str::from_utf8(input).ok().and_then(|t| t.parse().ok());
        if let Some(token) = &token {
            assert_eq!(token.as_bytes(), input, "it is kept as it is");
            assert!(matches!(holder, Holder::Tenure(_)), "a token of ours is known as such");
        }
        assert!(holder.with_value().chars().all(Shown::is_plain));
    });
}

#[test]
fn fuzz_labels() {
    fuzz(check!(), "labels", |input| {
        let Ok(text) = std::str::from_utf8(input) else { return };
        let Ok(label) = HolderLabel::new(text) else { return };
        // The label follows the `@` in a token, and is read back from there.
        let token = Token::new(7, &label);
        assert_eq!(token.as_str().parse(), Ok(token.clone()));
        assert_eq!(Holder::from_value(token.as_bytes()), Holder::Tenure(label.clone()));
        assert!(label.to_string().chars().all(Shown::is_plain));
    });
}

#[test]
fn fuzz_keys() {
    fuzz(check!(), "keys", |input| {
        let Ok(key) = LockKey::new(input) else { return };
        assert_eq!(key.as_bytes(), input);
        let derived = [key.fence(), key.queue()];
        // A key derived from one lock is never the key of another.
        assert!(derived.iter().all(|derived| LockKey::new(derived).is_err()), "{derived:?}");
        assert_ne!(derived[0], derived[1]);
        let is_in_slot = |derived: &Vec<u8>| Slot::of(derived) == Slot::of(input);
        assert!(!key.has_slot_mates() || derived.iter().all(is_in_slot));
        assert!(key.to_string().chars().all(Shown::is_plain));
    });
}

#[test]
fn fuzz_shown() {
    fuzz(check!(), "shown", |input| {
        let [plain, quoted] = [Shown::new(input), Shown::quoted(input)].map(|s| s.to_string());
        assert!(plain.chars().chain(quoted.chars()).all(Shown::is_plain));
    });
}

#[test]
fn fuzz_wakes() {
    fuzz(check!(), "wakes", |input| {
        let to = Channel::named("tenure:1");
        let notification =
            std::str::from_utf8(input).ok().and_then(|text| Notification::read(&to, text));
        if let Some(notification) = &notification {
            assert_eq!(Notification::read(&to, &notification.text()).as_ref(), Some(notification));
        }
    });
}

#[test]
fn fuzz_redirections() {
    fuzz(check!(), "redirections", |input| {
        let error_text = std::str::from_utf8(input).unwrap_or_default();
        let redirection = Redirection::read(error_text, "seed");
        if let Some(Redirection::Moved(_, server) | Redirection::Ask(server)) = &redirection {
            assert!(server.port() != 0 && server.to_string().chars().all(Shown::is_plain));
        }
    });
}

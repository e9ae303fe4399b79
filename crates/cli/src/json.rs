//! Writes JSON.

use std::fmt::Write as _;

use tenure::Holder;
use tenure_core::Shown;

use crate::{
    args::Prefix,
    holder::{exact, slot_list},
    key_argument::hex,
};

/// An object to which members are appended.
#[derive(Debug)]
pub(crate) struct Object(String);

impl Object {
    /// Creates an empty object.
    pub(crate) fn new() -> Self {
        Self("{".to_owned())
    }

    /// A string, or null.
    pub(crate) fn text(self, name: &str, value: Option<&str>) -> Self {
        self.member(name, value.map(quoted))
    }

    /// Appends a lock's key. The member `key` is exact if the key is valid UTF-8. Otherwise it is
    /// for people, and `key_hex` has the bytes, which `--key-hex` accepts.
    pub(crate) fn key(self, key: &[u8]) -> Self {
        if let Ok(text) = std::str::from_utf8(key) {
            return self.text("key", Some(text));
        }
        self.text("key", Some(&Shown::new(key).to_string())).text("key_hex", Some(&hex(key)))
    }

    /// The prefix before `key`, if there is one.
    pub(crate) fn prefix(self, prefix: &Prefix) -> Self {
        match prefix.as_str() {
            "" => self,
            prefix => self.text("prefix", Some(prefix)),
        }
    }

    /// The slots of a share; nothing for an exclusive lock.
    pub(crate) fn slots(self, slots: &[u32]) -> Self {
        match slots {
            [] => self,
            slots => self.member("slots", Some(format!("[{}]", slot_list(slots)))),
        }
    }

    /// The holder of a lock, as [`exact`] names it, or null.
    pub(crate) fn holder(self, name: &str, holder: Option<&Holder>) -> Self {
        self.text(name, holder.map(exact).as_deref())
    }

    /// A number, or null.
    pub(crate) fn number(self, name: &str, value: Option<impl Into<u64>>) -> Self {
        self.member(name, value.map(|value| value.into().to_string()))
    }

    /// A number that may be negative, or null.
    pub(crate) fn signed(self, name: &str, value: Option<i64>) -> Self {
        self.member(name, value.map(|value| value.to_string()))
    }

    /// A boolean.
    pub(crate) fn flag(self, name: &str, value: bool) -> Self {
        self.member(name, Some(value.to_string()))
    }

    /// A boolean, or null.
    pub(crate) fn flag_or_null(self, name: &str, value: Option<bool>) -> Self {
        self.member(name, value.map(|value| value.to_string()))
    }

    /// An object, or null.
    pub(crate) fn object(self, name: &str, value: Option<Self>) -> Self {
        self.member(name, value.map(Self::end))
    }

    /// An array of objects.
    pub(crate) fn objects(self, name: &str, values: impl IntoIterator<Item = Self>) -> Self {
        let values: Vec<_> = values.into_iter().map(Self::end).collect();
        self.member(name, Some(format!("[{}]", values.join(","))))
    }

    /// An array of objects, or null.
    pub(crate) fn objects_or_null(
        self,
        name: &str,
        values: Option<impl IntoIterator<Item = Self>>,
    ) -> Self {
        match values {
            Some(values) => self.objects(name, values),
            None => self.member(name, None),
        }
    }

    /// The complete object as a line.
    pub(crate) fn line(self) -> String {
        self.end() + "\n"
    }

    fn end(self) -> String {
        self.0 + "}"
    }

    fn member(mut self, name: &str, value: Option<String>) -> Self {
        let comma = if self.0.len() > 1 { "," } else { "" };
        let value = value.unwrap_or_else(|| "null".to_owned());
        // Writing into a `String` cannot fail.
        _ = write!(self.0, "{comma}{}:{value}", quoted(name));
        self
    }
}

/// Returns the text as a JSON string. Invisible characters are escaped by their code points, so
/// that the line is safe to print and keeps its meaning.
fn quoted(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => quoted.extend(['\\', letter]),
            letter if Shown::is_plain(letter) => quoted.push(letter),
            letter => {
                for unit in letter.encode_utf16(&mut [0; 2]) {
                    // Writing into a `String` cannot fail.
                    _ = write!(quoted, "\\u{unit:04x}");
                }
            }
        }
    }
    quoted.push('"');
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_one_line_of_json() {
        let object = Object::new()
            .text("key", Some("a\"\\\n\u{7f}é"))
            .text("none", None)
            .number("n", Some(7_u32))
            .number("no_n", None::<u64>)
            .flag("held", true)
            .objects("of", [Object::new().flag("x", false), Object::new()]);
        let line = "{\"key\":\"a\\\"\\\\\\u000a\\u007fé\",\"none\":null,\"n\":7,\"no_n\":null,\
                    \"held\":true,\"of\":[{\"x\":false},{}]}\n";
        assert_eq!(object.line(), line);
    }

    /// Decodes a JSON string, as any reader would.
    fn read(quoted: &str) -> String {
        let mut units = Vec::new();
        let mut letters = quoted[1..quoted.len() - 1].chars();
        while let Some(letter) = letters.next() {
            let mut escape = || match letters.next() {
                Some('u') => {
                    let hex: String = letters.by_ref().take(4).collect();
                    vec![u16::from_str_radix(&hex, 16).unwrap()]
                }
                other => other.unwrap().encode_utf16(&mut [0; 2]).to_vec(),
            };
            units.extend(match letter {
                '\\' => escape(),
                letter => letter.encode_utf16(&mut [0; 2]).to_vec(),
            });
        }
        String::from_utf16(&units).unwrap()
    }

    #[test]
    fn any_text_is_printable_and_round_trips() {
        let every = ('\0'..=char::MAX).collect::<String>();
        let written = quoted(&every);
        assert!(written.chars().all(Shown::is_plain));
        assert_eq!(read(&written), every);
    }

    #[test]
    fn no_two_keys_look_alike() {
        let line = |key: &[u8]| Object::new().key(key).line();
        assert_eq!(line("k\u{e9}".as_bytes()), "{\"key\":\"k\u{e9}\"}\n");
        assert_eq!(line(b"a\xff"), "{\"key\":\"a\\\\xff\",\"key_hex\":\"61ff\"}\n");
        let alike: [&[u8]; 4] = [b"a\xff", b"a\xfe", b"a\\xff", "a\u{fffd}".as_bytes()];
        for (at, one) in alike.iter().enumerate() {
            assert!(alike[..at].iter().all(|other| line(other) != line(one)), "{one:?}");
        }
    }
}

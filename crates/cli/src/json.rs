//! The command's JSON: objects with their members in order, on one line that is safe to print.

use std::io::{self, Write};

use serde_core::Serialize as _;
use serde_json::{
    Map, Serializer, Value,
    ser::{CharEscape, Formatter},
};
use tenure::Holder;
use tenure_core::Shown;

use crate::{args::Prefix, holder::exact};

/// An object to which members are appended.
#[derive(Debug)]
pub(crate) struct Object(Map<String, Value>);

impl Object {
    /// Creates an empty object.
    pub(crate) fn new() -> Self {
        Self(Map::new())
    }

    /// Appends a member. `None` becomes null.
    pub(crate) fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.insert(name.to_owned(), value.into());
        self
    }

    /// Appends an array of objects.
    pub(crate) fn objects(self, name: &str, values: impl IntoIterator<Item = Self>) -> Self {
        self.with(name, Value::from_iter(values))
    }

    /// Appends a lock's key. The member `key` is exact if the key is valid UTF-8. Otherwise it is
    /// for people, and `key_hex` has the bytes, which `--key-hex` accepts.
    pub(crate) fn key(self, key: &[u8]) -> Self {
        if let Ok(text) = std::str::from_utf8(key) {
            return self.with("key", text);
        }
        self.with("key", Shown::new(key).to_string()).with("key_hex", hex::encode(key))
    }

    /// The prefix before `key`, if there is one.
    pub(crate) fn prefix(self, prefix: &Prefix) -> Self {
        match prefix.as_str() {
            "" => self,
            prefix => self.with("prefix", prefix),
        }
    }

    /// The slots of a share; nothing for an exclusive lock.
    pub(crate) fn slots(self, slots: &[u32]) -> Self {
        match slots {
            [] => self,
            slots => self.with("slots", slots),
        }
    }

    /// The holder of a lock, as [`exact`] names it, or null.
    pub(crate) fn holder(self, name: &str, holder: Option<&Holder>) -> Self {
        self.with(name, holder.map(exact))
    }

    /// The complete object as a line.
    pub(crate) fn line(self) -> String {
        let mut line = Vec::new();
        // Neither step can fail: a map of JSON values always serializes, and as UTF-8.
        _ = self.0.serialize(&mut Serializer::with_formatter(&mut line, Printable));
        line.push(b'\n');
        String::from_utf8(line).unwrap_or_default()
    }
}

impl From<Object> for Value {
    fn from(object: Object) -> Self {
        Self::Object(object.0)
    }
}

/// Compact JSON in which each invisible character is escaped by its code point, so that the line is
/// safe to print and keeps its meaning.
struct Printable;

impl Formatter for Printable {
    fn write_string_fragment<W>(&mut self, writer: &mut W, fragment: &str) -> io::Result<()>
    where
        W: Write + ?Sized,
    {
        for letter in fragment.chars() {
            if Shown::is_plain(letter) {
                writer.write_all(letter.encode_utf8(&mut [0; 4]).as_bytes())?;
                continue;
            }
            for unit in letter.encode_utf16(&mut [0; 2]) {
                write!(writer, "\\u{unit:04x}")?;
            }
        }
        Ok(())
    }

    fn write_char_escape<W>(&mut self, writer: &mut W, escape: CharEscape) -> io::Result<()>
    where
        W: Write + ?Sized,
    {
        let control = match escape {
            CharEscape::Quote => return writer.write_all(br#"\""#),
            CharEscape::ReverseSolidus => return writer.write_all(br"\\"),
            CharEscape::Solidus => return writer.write_all(b"/"),
            CharEscape::Backspace => 0x08,
            CharEscape::FormFeed => 0x0c,
            CharEscape::LineFeed => b'\n',
            CharEscape::CarriageReturn => b'\r',
            CharEscape::Tab => b'\t',
            CharEscape::AsciiControl(byte) => byte,
        };
        write!(writer, "\\u{control:04x}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_is_one_line_of_json() {
        let object = Object::new()
            .with("key", "a\"\\\n\u{7f}é")
            .with("none", Value::Null)
            .with("n", 7_u32)
            .with("no_n", None::<u64>)
            .with("held", true)
            .objects("of", [Object::new().with("x", false), Object::new()]);
        let line = "{\"key\":\"a\\\"\\\\\\u000a\\u007fé\",\"none\":null,\"n\":7,\"no_n\":null,\
                    \"held\":true,\"of\":[{\"x\":false},{}]}\n";
        assert_eq!(object.line(), line);
    }

    #[test]
    fn any_text_is_printable_and_round_trips() {
        let every = ('\0'..=char::MAX).collect::<String>();
        let line = Object::new().with("text", every.as_str()).line();
        assert!(line.trim_end().chars().all(Shown::is_plain));
        assert_eq!(line.parse::<Value>().unwrap()["text"], every);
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

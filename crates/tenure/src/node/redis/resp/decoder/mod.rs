//! Decodes RESP3 incrementally.

#[cfg(test)]
mod tests;

use bytes::{Buf as _, BytesMut};
use tenure_core::{LockKey, script::Answer};

use super::{Incoming, MAX_DATA_SIZE, NotResp};

/// Decodes one reply at a time, from pieces of any size.
///
/// Each byte is read once, so the cost does not depend on the size of the pieces. Limits on
/// elements, nesting and line length follow from the largest valid reply. A string may be as long
/// as servers permit, but only its beginning is kept. So no server can exhaust the memory.
#[derive(Debug, Default)]
pub(in crate::node::redis) struct Decoder {
    /// The incomplete arrays, maps and other aggregates, outermost first.
    levels: Vec<Aggregate>,
    /// The incomplete string.
    string: Option<Text>,
    /// The length of the input that was already searched for the end of the line.
    searched: usize,
    /// The number of elements announced in this reply.
    elements: usize,
    /// The number of string bytes kept in this reply.
    kept: usize,
    /// Whether the decoder reads a cluster's slot map, or the answers of a sentinel.
    is_for_directory: bool,
    /// Whether the decoder reads keys from `SCAN`, which must not be truncated, and the scores of
    /// sorted sets, which are kept as text.
    is_for_keys: bool,
    /// Whether the decoder reads the user's data. It then never truncates or skips a value, and
    /// fails instead.
    is_for_data: bool,
}

/// An incomplete array, map, set, push or attribute.
#[derive(Debug)]
struct Aggregate {
    kind: u8,
    /// The number of missing elements.
    left: usize,
    /// Whether the elements are kept. False for sets, attributes and inner maps, whose contents are
    /// not needed.
    is_kept: bool,
    values: Vec<Answer>,
}

/// An incomplete string.
#[derive(Debug)]
struct Text {
    kind: u8,
    /// The number of missing bytes, without the end of the line.
    left: usize,
    /// The number of bytes to keep.
    wanted: usize,
    bytes: Vec<u8>,
}

/// A decoded element.
enum Item {
    Value(Answer),
    Error(String),
    /// A RESP3 attribute, which describes the following value. It is ignored.
    Attribute,
    Map(Vec<Answer>),
    Push(Vec<Answer>),
}

impl Decoder {
    /// A decoder that accepts the map of a large cluster, and keeps inner maps as lists of names and
    /// values.
    pub(in crate::node::redis) fn for_directory() -> Self {
        Self { is_for_directory: true, ..Self::default() }
    }

    /// Like [`Decoder::for_directory`], but keeps all keys of a `SCAN` reply in full, even the
    /// longest, and keeps scores as text.
    pub(in crate::node::redis) fn for_keys() -> Self {
        Self { is_for_keys: true, ..Self::for_directory() }
    }

    /// A decoder that returns each value whole. [`Answer::Other`] then stands only for nil.
    pub(in crate::node::redis) fn for_data() -> Self {
        Self { is_for_data: true, ..Self::default() }
    }

    /// Removes the next complete reply from `input` and returns it. For an incomplete reply, it
    /// consumes everything except a partial line.
    ///
    /// # Errors
    ///
    /// [`NotResp`] if the bytes are not valid RESP3, or exceed the limits of a valid reply. The
    /// rest of the stream is then unreadable.
    pub(in crate::node::redis) fn next(
        &mut self,
        input: &mut BytesMut,
    ) -> Result<Option<Incoming>, NotResp> {
        loop {
            let item = if let Some(mut string) = self.string.take() {
                if !string.take(input)? {
                    self.string = Some(string);
                    return Ok(None);
                }
                Some(self.string_item(string)?)
            } else {
                let Some(end) = self.line_end(input)? else { return Ok(None) };
                let item = self.begin(input.get(..end).unwrap_or_default())?;
                if self.is_for_data && self.kept > MAX_OF_DATA {
                    return Err(NotResp("more data than was asked for"));
                }
                input.advance(end + 2);
                item
            };
            if let Some(incoming) = item.and_then(|item| self.add(item)) {
                (self.elements, self.kept) = (0, 0);
                return Ok(Some(incoming));
            }
        }
    }

    /// The end of the first line, if the line is complete.
    fn line_end(&mut self, input: &BytesMut) -> Result<Option<usize>, NotResp> {
        let mut end = None;
        while let Some(rest) = input.get(self.searched..)
            && let Some(at) = rest.iter().position(|byte| *byte == b'\n')
        {
            let at = self.searched + at;
            self.searched = at + 1;
            if at > 0 && input.get(at - 1) == Some(&b'\r') {
                end = Some(at - 1);
                break;
            }
        }
        if end.is_none() {
            self.searched = input.len();
        }
        if end.unwrap_or(input.len()) > MAX_LINE {
            return Err(NotResp("a line without an end"));
        }
        if end.is_some() {
            self.searched = 0;
        }
        Ok(end)
    }

    /// Decodes a line: a whole value, or the header of one.
    fn begin(&mut self, line: &[u8]) -> Result<Option<Item>, NotResp> {
        let (kind, text) = line.split_first().ok_or(NotResp("an empty line"))?;
        Ok(Some(Item::Value(match (kind, text) {
            (b'+', _) => {
                let (text, _) = text.split_at(text.len().min(self.wanted()));
                self.kept += text.len();
                Answer::Bytes(text.to_vec())
            }
            (b'-' | b'!', _) if self.is_for_data && !self.levels.is_empty() => {
                return Err(NotResp("an error inside a value"));
            }
            // Convert these types as RESP2 does, which is what scripts return on Redis itself.
            (b'#', b"t") if self.is_for_data => Answer::Int(1),
            (b',' | b'(', [_, ..]) if self.is_for_data => {
                self.kept += text.len();
                Answer::Bytes(text.to_vec())
            }
            (b'-', _) => return Ok(Some(Item::Error(lossy(text)))),
            (b':', _) => Answer::Int(integer(text)?),
            (b'$' | b'=' | b'*', b"-1") | (b'_', b"") | (b'#', b"t" | b"f") => Answer::Other,
            (b',', [_, ..]) if self.is_for_keys && text.len() < KEPT_OF_EACH => {
                Answer::Bytes(text.to_vec())
            }
            (b',' | b'(', [_, ..]) => Answer::Other,
            (b'$' | b'=' | b'!', _) => {
                let left = length(text)?;
                if left > MAX_STRING {
                    return Err(NotResp("a string longer than any server's"));
                }
                let is_kept = self.is_kept();
                let wanted = if is_kept { left.min(self.wanted()) } else { 0 };
                self.kept += wanted;
                self.string = Some(Text { kind: *kind, left, wanted, bytes: Vec::new() });
                return Ok(None);
            }
            (b'*' | b'~' | b'%' | b'|' | b'>', _) => return self.open(*kind, length(text)?),
            _ => return Err(NotResp("a value of no known kind")),
        })))
    }

    /// Begins an array or another aggregate.
    fn open(&mut self, kind: u8, length: usize) -> Result<Option<Item>, NotResp> {
        let of_each = if matches!(kind, b'%' | b'|') { 2 } else { 1 };
        let left = length.saturating_mul(of_each);
        // Counts the aggregate itself, too, so that the number of empty ones is limited.
        self.elements = self.elements.saturating_add(left).saturating_add(1);
        if self.elements > self.max_elements() {
            return Err(NotResp("more elements than any request is answered with"));
        }
        let is_outermost = self.levels.is_empty();
        if self.levels.len() >= MAX_DEPTH {
            return Err(NotResp("values nested too deep"));
        }
        if kind == b'>' && !is_outermost {
            return Err(NotResp("a push inside a value"));
        }
        let kind = match kind {
            b'%' if !is_outermost && (self.is_for_directory || self.is_for_data) => b'*',
            b'~' if self.is_for_data => b'*',
            kind => kind,
        };
        let is_kept =
            self.is_kept() && (is_outermost || kind == b'*') && !matches!(kind, b'~' | b'|');
        let level = Aggregate { kind, left, is_kept, values: Vec::new() };
        if left == 0 {
            return Ok(Some(level.end()));
        }
        self.levels.push(level);
        Ok(None)
    }

    /// Adds the element to its aggregate, and completes aggregates that are full. Returns a
    /// complete reply.
    fn add(&mut self, mut item: Item) -> Option<Incoming> {
        loop {
            let Some(level) = self.levels.last_mut() else { return item.incoming() };
            if matches!(item, Item::Attribute) {
                return None;
            }
            level.left -= 1;
            if level.is_kept {
                level.values.push(item.value());
            }
            if level.left > 0 {
                return None;
            }
            item = self.levels.pop()?.end();
        }
    }

    fn string_item(&self, string: Text) -> Result<Item, NotResp> {
        let Text { kind, bytes, .. } = string;
        Ok(match kind {
            b'!' => Item::Error(lossy(&bytes)),
            // A verbatim string begins with its format: three letters and a colon.
            b'=' if self.is_kept() => match bytes.split_at_checked(4) {
                Some(([_, _, _, b':'], text)) => Item::Value(Answer::Bytes(text.to_vec())),
                _ => return Err(NotResp("a verbatim string of no format")),
            },
            _ => Item::Value(Answer::Bytes(bytes)),
        })
    }

    fn is_kept(&self) -> bool {
        self.levels.last().is_none_or(|level| level.is_kept)
    }

    const fn max_elements(&self) -> usize {
        if self.is_for_data {
            // The script charges at least 16 bytes of the size limit for each value. Divide by 8,
            // since a nested list is counted twice here: as an element and as an aggregate.
            return MAX_OF_DATA / 8;
        }
        if self.is_for_directory { MAX_OF_DIRECTORY } else { MAX_ELEMENTS }
    }

    /// The number of bytes to keep of the next string.
    fn wanted(&self) -> usize {
        if self.is_for_data {
            return MAX_STRING;
        }
        let of_all = if self.is_for_keys { KEPT_OF_KEYS } else { KEPT_OF_ALL };
        of_all.saturating_sub(self.kept).clamp(KEPT_OF_EACH, KEPT_OF_ONE)
    }
}

impl Text {
    /// Consumes the available bytes; returns whether the string is complete.
    fn take(&mut self, input: &mut BytesMut) -> Result<bool, NotResp> {
        let here = self.left.min(input.len());
        let kept = here.min(self.wanted - self.bytes.len());
        self.bytes.extend_from_slice(input.get(..kept).unwrap_or_default());
        input.advance(here);
        self.left -= here;
        if self.left > 0 || input.len() < 2 {
            return Ok(false);
        }
        if !input.starts_with(b"\r\n") {
            return Err(NotResp("a string longer than its stated length"));
        }
        input.advance(2);
        Ok(true)
    }
}

impl Aggregate {
    fn end(self) -> Item {
        match self.kind {
            b'*' => Item::Value(Answer::Array(self.values)),
            b'%' => Item::Map(self.values),
            b'>' => Item::Push(self.values),
            b'|' => Item::Attribute,
            _ => Item::Value(Answer::Other),
        }
    }
}

impl Item {
    /// Converts the item into an element of an array.
    fn value(self) -> Answer {
        match self {
            Self::Value(value) => value,
            Self::Error(_) | Self::Attribute | Self::Map(_) | Self::Push(_) => Answer::Other,
        }
    }

    /// Converts the item into a whole reply.
    fn incoming(self) -> Option<Incoming> {
        Some(match self {
            Self::Value(value) => Incoming::Reply(value),
            Self::Error(error_text) => Incoming::Error(error_text),
            Self::Push(fields) => Incoming::Push(fields),
            Self::Map(fields) => Incoming::Map(named(fields)),
            Self::Attribute => return None,
        })
    }
}

/// Pairs up a map's names and values, and keeps the pairs whose names are strings.
fn named(fields: Vec<Answer>) -> Vec<(String, Answer)> {
    let mut fields = fields.into_iter();
    let pairs = std::iter::from_fn(|| fields.next().zip(fields.next()));
    let named = pairs.filter_map(|(name, value)| match name {
        Answer::Bytes(name) => Some((String::from_utf8(name).ok()?, value)),
        _ => None,
    });
    named.collect()
}

fn length(digits: &[u8]) -> Result<usize, NotResp> {
    // Rejects a sign, which `parse` would accept.
    let digits = if digits.first().is_some_and(u8::is_ascii_digit) { digits } else { b"" };
    let length = std::str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok());
    length.ok_or(NotResp("a length of other than digits"))
}

fn integer(digits: &[u8]) -> Result<i64, NotResp> {
    let number = std::str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok());
    number.ok_or(NotResp("a number of other than digits"))
}

/// The text of a server's error. It is escaped when the error is shown.
pub(in crate::node::redis) fn lossy(text: &[u8]) -> String {
    String::from_utf8_lossy(text).into_owned() // tidy: allow
}

/// The longest accepted line. It exceeds any error of a server, even one that repeats a user name
/// or a long word.
const MAX_LINE: usize = 16 * 1024;

/// The longest string of a server: 512 MiB.
const MAX_STRING: usize = 512 * 1024 * 1024;

/// The most elements in an ordinary reply. The largest one, to 128 renewals, has 513, since nested
/// arrays count, too. The reply with the 100 waiters of an inspection has 210.
const MAX_ELEMENTS: usize = 1_024;

/// The most elements in a reply about the topology. A cluster may have a range for each slot, with
/// about 30 elements for a primary and two replicas.
const MAX_OF_DIRECTORY: usize = 512 * 1_024;

/// The most bytes in the reply to a guarded call: the largest value that the script returns, plus
/// room for the fields around it.
const MAX_OF_DATA: usize = MAX_DATA_SIZE + 1_024;

/// The deepest accepted nesting. Scripts reply with nested arrays, and the reply to `HELLO` is
/// slightly deeper.
const MAX_DEPTH: usize = 8;

/// The most bytes kept of one string, unless it is the user's data. It fits the longest channel
/// name, which contains a key and is needed in full.
const KEPT_OF_ONE: usize = LockKey::MAX_BYTES + 64;

/// If the strings of a reply exceed this in total, only `KEPT_OF_EACH` bytes of each further string
/// are kept. Our own values are shorter: a token has at most 225 bytes, and a waiter's entry 280.
const KEPT_OF_ALL: usize = 512 * 1024;
const KEPT_OF_EACH: usize = 512;

/// Replaces `KEPT_OF_ALL` for replies to `SCAN`: room for twice the keys that it is asked for, each
/// of the greatest length.
const KEPT_OF_KEYS: usize = 2_000 * KEPT_OF_ONE;

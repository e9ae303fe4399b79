//! The RESP3 protocol: encodes commands and decodes replies.

mod decoder;

use bytes::{BufMut as _, BytesMut};
use tenure_core::script::{Answer, Call};

pub(super) use self::decoder::{Decoder, lossy};

/// The size limit of a guarded call, and of its reply. The server renews no lease while a script
/// copies them.
pub(crate) const MAX_DATA_SIZE: usize = 32 << 20;

/// A message from a server.
#[derive(Debug)]
pub(super) enum Incoming {
    /// A reply.
    Reply(Answer),
    /// An error reply, as the server wrote it.
    Error(String),
    /// The fields of a map reply whose names are strings.
    Map(Vec<(String, Answer)>),
    /// An unrequested message: its kind and its strings.
    Push(Vec<Answer>),
}

/// The bytes are not RESP3.
#[derive(Debug, thiserror::Error)]
#[error("the server does not speak RESP3: {0}")]
pub(super) struct NotResp(&'static str);

/// Appends a command: an array of strings.
pub(super) fn encode(out: &mut BytesMut, parts: &[&[u8]]) {
    put_header(out, b'*', parts.len());
    parts.iter().for_each(|part| put_string(out, &[part]));
}

/// Appends the command for a call. `head` is `EVAL` and the script, or `EVALSHA` and its hash.
pub(super) fn encode_call(out: &mut BytesMut, head: [&str; 2], call: &Call<'_>) {
    put_header(out, b'*', head.len() + call.word_count());
    head.iter().for_each(|part| put_string(out, &[part.as_bytes()]));
    call.for_each_word(|slices| put_string(out, slices));
}

/// Appends the string that consists of these slices.
pub(super) fn put_string(out: &mut BytesMut, slices: &[&[u8]]) {
    put_header(out, b'$', slices.iter().map(|slice| slice.len()).sum());
    slices.iter().for_each(|slice| out.put_slice(slice));
    out.put_slice(b"\r\n");
}

/// Appends the line that begins a string or an array.
pub(super) fn put_header(out: &mut BytesMut, kind: u8, length: usize) {
    // Nearly all lengths have one or two digits, and a slice of a fixed size is copied without a
    // function call.
    match u8::try_from(length) {
        Ok(ones @ 0..10) => out.put_slice(&[kind, b'0' + ones, b'\r', b'\n']),
        Ok(two @ 10..100) => out.put_slice(&[kind, b'0' + two / 10, b'0' + two % 10, b'\r', b'\n']),
        _ => {
            out.put_u8(kind);
            out.put_slice(itoa::Buffer::new().format(length).as_bytes());
            out.put_slice(b"\r\n");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_an_array_of_strings() {
        let mut out = BytesMut::new();
        encode(&mut out, &[b"GET", b"a\r\n\0"]);
        assert_eq!(&out[..], b"*2\r\n$3\r\nGET\r\n$4\r\na\r\n\0\r\n");
    }

    #[test]
    fn a_header_has_the_digits_of_any_length() {
        for length in 0..1_100 {
            let mut out = BytesMut::new();
            put_header(&mut out, b'$', length);
            assert_eq!(&out[..], format!("${length}\r\n").as_bytes());
        }
    }
}

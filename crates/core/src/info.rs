//! Replies to `INFO`.

/// The value of a line in a reply to `INFO`; `None` if it is missing or empty.
#[must_use]
pub fn field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.map(str::trim).filter(|value| !value.is_empty())
}

/// Like [`field`], for a whole number.
pub(crate) fn number(info: &str, name: &str) -> Option<u64> {
    field(info, name)?.parse().ok()
}

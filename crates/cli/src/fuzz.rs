//! Fuzz targets for input on the command line.

use std::{
    ffi::{OsStr, OsString},
    os::unix::ffi::OsStrExt as _,
};

use tenure_testkit::{check, fuzz};

use crate::{args, duration};

#[test]
fn fuzz_options() {
    fuzz(check!(), "options", |input| {
        let words = input.split(|byte| *byte == 0).map(|word| OsStr::from_bytes(word).to_owned());
        let line = std::iter::once(OsString::from("tenure")).chain(words);
        drop(args::parse(line));
    });
}

#[test]
fn fuzz_durations() {
    fuzz(check!(), "durations", |input| {
        let Ok(text) = std::str::from_utf8(input) else { return };
        let Ok(span) = duration::parse(text) else { return };
        // The result matches the text, whatever the units.
        let is_of_number = |c: char| c.is_ascii_digit() || c == '.';
        let numbers = text.split(|c| !is_of_number(c)).filter(|number| !number.is_empty());
        let mut units = text.split(|c: char| !c.is_ascii_lowercase()).filter(|it| !it.is_empty());
        let per_unit = |unit: &str| match unit.as_bytes() {
            [b'm', b's', ..] | [b'm', b'i', b'l', ..] => 1e-3,
            [b's', ..] => 1.0,
            [b'm', ..] => 60.0,
            [b'h', ..] => 3_600.0,
            [b'd', ..] => 86_400.0,
            [b'w', ..] => 604_800.0,
            _ => panic!("no unit: {unit:?}"),
        };
        let term = |number: &str| {
            number.parse::<f64>().expect("a number") * per_unit(units.next().unwrap_or("s"))
        };
        let written: f64 = numbers.map(term).sum();
        let read = span.as_secs_f64();
        assert!((read - written).abs() <= written * 1e-9 + 1e-3, "{text:?} is {span:?}");
    });
}

//! Writes gauges in the text format of Prometheus.

use std::fmt::{Display, Write as _};

use tenure_core::Shown;

/// Text to which gauges are appended. Writing into a `String` cannot fail.
#[derive(Debug, Default)]
pub(super) struct Gauges(String);

impl Gauges {
    pub(super) fn one(&mut self, name: &str, help: &str, value: impl Display) {
        self.declare(name, help);
        _ = writeln!(self.0, "{name} {value}");
    }

    pub(super) fn if_known(&mut self, name: &str, help: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.one(name, help, value);
        }
    }

    pub(super) fn by(
        &mut self,
        name: &str,
        help: &str,
        label: &str,
        values: impl IntoIterator<Item = (&'static str, impl Display)>,
    ) {
        self.declare(name, help);
        for (id, value) in values {
            _ = writeln!(self.0, "{name}{{{label}=\"{id}\"}} {value}");
        }
    }

    /// Writes a gauge with one series for each key. If a key has to be escaped or shortened, the
    /// label `key_hex` is added so that its series stays unique.
    pub(super) fn by_key(&mut self, name: &str, help: &str, values: &[(&[u8], f64)]) {
        self.declare(name, help);
        for (key, value) in values {
            let shown = Shown::new(key).to_string();
            let label = shown.replace('\\', r"\\").replace('"', r#"\""#);
            _ = write!(self.0, "{name}{{key=\"{label}\"");
            if shown.as_bytes() != *key {
                _ = write!(self.0, ",key_hex=\"{}\"", hex::encode(key));
            }
            _ = writeln!(self.0, "}} {value}");
        }
    }

    pub(super) fn into_text(self) -> String {
        self.0
    }

    fn declare(&mut self, name: &str, help: &str) {
        _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} gauge");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_key_ends_its_label_or_looks_like_another() {
        let mut gauges = Gauges::default();
        gauges.by_key("g", "Help.", &[(b"a\"} 1", 0.0), (b"\n", 1.0), (b"\xff", 1.5)]);
        let text = gauges.into_text();
        let expected = [
            r#"g{key="a\"} 1"} 0"#,
            r#"g{key="\\n",key_hex="0a"} 1"#,
            r#"g{key="\\xff",key_hex="ff"} 1.5"#,
        ];
        assert_eq!(text.lines().skip(2).collect::<Vec<_>>(), expected);
    }
}

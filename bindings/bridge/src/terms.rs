//! How a host language spells options, and in which unit it gives times.

use std::time::Duration;

use tenure::options::Wait;

use crate::failure::Failure;

#[derive(Debug)]
pub struct Terms {
    /// The option names that differ, as pairs of the library's name and the host's.
    pub names: &'static [(&'static str, &'static str)],
    /// The unit of time, in the plural.
    pub unit: &'static str,
    pub units_per_second: f64,
}

impl Terms {
    /// Converts an argument in the host's unit of time to a `Duration`.
    pub fn duration(&self, argument: &str, amount: f64) -> Result<Duration, Failure> {
        let why = |_| format!("{amount:?} {} are out of range", self.unit);
        let time = Duration::try_from_secs_f64(amount / self.units_per_second).map_err(why);
        time.map_err(|why| Failure::invalid(argument, why))
    }

    /// Converts a wait limit in the host's unit of time. Infinity means no limit, and overrides a
    /// default limit.
    pub fn wait(&self, amount: f64) -> Result<Wait, Failure> {
        if amount == f64::INFINITY {
            return Ok(Wait::Forever);
        }
        self.duration("wait", amount).map(Wait::Within)
    }

    /// Translates the host's name of an option to the library's.
    pub(crate) fn option<'a>(&self, name: &'a str) -> &'a str {
        let pair = self.names.iter().find(|(_, of_host)| *of_host == name);
        pair.map_or(name, |(ours, _)| ours)
    }

    /// Rewrites a message of the library to use the host's names of options. Quoted text is the
    /// user's, and stays unchanged.
    pub fn respell(&self, message: &str) -> String {
        let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
        let mut result = String::with_capacity(message.len());
        let mut is_quoted = false;
        let mut is_escaped = false;
        for piece in message.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            let (_, separator) = piece.split_at(word.len());
            result += if is_quoted { word } else { self.spelling_of(word) };
            result += separator;
            let is_plain = !(is_escaped && word.is_empty());
            is_quoted ^= is_plain && separator == "\"";
            is_escaped = is_plain && separator == "\\";
        }
        result
    }

    fn spelling_of<'a>(&self, word: &'a str) -> &'a str {
        // Replace only names with an underscore. Any other name may be an ordinary word of the
        // message.
        let pair = self.names.iter().find(|(ours, _)| *ours == word && word.contains('_'));
        pair.map_or(word, |(_, of_host)| of_host)
    }
}

#[cfg(test)]
mod tests {
    use super::Terms;

    #[test]
    fn options_are_respelled_but_not_the_users_text() {
        let names = &[("max_hold", "maxHold"), ("class", "class_")];
        let terms = Terms { names, unit: "ms", units_per_second: 1000.0 };
        assert_eq!(
            terms.respell(
                r#"the class of "max_hold \" max_hold \\": raise max_hold, or my_max_hold"#
            ),
            r#"the class of "max_hold \" max_hold \\": raise maxHold, or my_max_hold"#
        );
    }
}

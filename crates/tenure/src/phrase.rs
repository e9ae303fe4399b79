//! Text for people that another language can rebuild from its parts.
//!
//! Every reason and advice of the doctor is a [`Phrase`]. The dashboard's page has a Chinese
//! template for each ID, in `zh-phrases.js`. A browser test finds each use of [`phrase!`] in the
//! sources, and fails if its template is missing.

use std::{error::Error, fmt, time::Duration};

/// An English text, with the ID and the parts from which a program can word it in another language.
/// `Display` gives the English.
///
/// ```
/// # let client = tenure::blocking::Client::connect("memory://")?;
/// for finding in client.doctor()?.findings {
///     println!("{}: {}", finding.remedy_phrase.id(), finding.remedy_phrase);
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Phrase {
    id: &'static str,
    english: String,
    parts: Vec<(&'static str, Part)>,
}

/// What fills a gap in a [`Phrase`].
///
/// ```
/// use tenure::doctor::{Part, Phrase};
///
/// fn has_inner_phrase(phrase: &Phrase) -> bool {
///     phrase.parts().iter().any(|(_, part)| matches!(part, Part::Phrase(_)))
/// }
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Part {
    /// What is the same in every language: a number, an address, a command or a setting.
    Verbatim(String),
    /// Words that need a translation of their own.
    Phrase(Phrase),
}

/// Makes a [`Phrase`] of an ID, an English template, and the parts that the template names, which
/// are written as for `format!`. A part is a phrase, a number, a duration or [`verbatim`]. It is
/// never a plain string, which could bring English into a translation.
macro_rules! phrase {
    ($id:literal, $template:literal $(, $name:ident $(= $value:expr)?)* $(,)?) => {{
        let [$($name),*]: [$crate::phrase::Part; _] =
            [$($crate::phrase::phrase!(@value $name $($value)?).into()),*];
        // With `concat!`, the template cannot capture a variable that is not among the parts.
        let english = std::fmt::format(format_args!(concat!($template) $(, $name = $name)*));
        $crate::phrase::Phrase::new($id, english, vec![$((stringify!($name), $name)),*])
    }};
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
}
pub(crate) use phrase;

impl Phrase {
    /// The constructor behind [`phrase!`].
    pub(crate) const fn new(
        id: &'static str,
        english: String,
        parts: Vec<(&'static str, Part)>,
    ) -> Self {
        Self { id, english, parts }
    }

    /// Wraps words that have no ID, such as a server's reply. A translation quotes them, unless it
    /// knows exactly these words.
    pub(crate) fn quoting(words: impl fmt::Display) -> Self {
        phrase!("quotation", "{words}", words = verbatim(words))
    }

    /// Replaces the English, where that needs words which the template lacks, such as a plural.
    pub(crate) fn in_english(self, english: String) -> Self {
        Self { english, ..self }
    }

    /// The name of the wording, such as `may_not_run`. Unlike the ID of a finding, it may change
    /// in any release.
    #[must_use]
    pub const fn id(&self) -> &'static str {
        self.id
    }

    /// What fills the gaps of the wording, each with its name.
    #[must_use]
    pub fn parts(&self) -> &[(&'static str, Part)] {
        &self.parts
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.english
    }
}

/// A part that no language translates.
pub(crate) fn verbatim(text: impl fmt::Display) -> Part {
    Part::Verbatim(text.to_string())
}

impl From<Phrase> for Part {
    fn from(phrase: Phrase) -> Self {
        Self::Phrase(phrase)
    }
}

impl From<&Phrase> for Part {
    fn from(phrase: &Phrase) -> Self {
        Self::Phrase(phrase.clone())
    }
}

impl From<u64> for Part {
    fn from(number: u64) -> Self {
        verbatim(number)
    }
}

impl From<Duration> for Part {
    fn from(span: Duration) -> Self {
        let phrase = phrase!("seconds", "{seconds}s", seconds = verbatim(span.as_secs_f64()));
        Self::Phrase(phrase.in_english(format!("{span:?}")))
    }
}

impl fmt::Display for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.english)
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Verbatim(text) => f.write_str(text),
            Self::Phrase(phrase) => phrase.fmt(f),
        }
    }
}

/// A phrase can be the cause of a server's error, and so reach the doctor with its parts.
impl Error for Phrase {}

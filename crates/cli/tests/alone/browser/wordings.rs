//! Finds in the library's sources all that a finding of `doctor` can say. No set of servers could
//! provoke all of it, and a list kept by hand would miss what is added later.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// The library's sources, without their tests.
pub(super) struct Sources(Vec<(PathBuf, Vec<Token>)>);

#[derive(Debug, PartialEq)]
enum Token {
    /// A keyword or a name.
    Word(String),
    /// The value of a string literal.
    Text(String),
    Mark(char),
}

use Token::{Mark, Text, Word};

impl Sources {
    pub(super) fn read() -> Self {
        let mut files = Vec::new();
        let mut paths = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../tenure/src")];
        while let Some(path) = paths.pop() {
            if UNSEEN.iter().any(|unseen| path.ends_with(unseen)) {
                continue;
            }
            if path.is_dir() {
                paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
            } else if path.extension().is_some_and(|it| it == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
                files.push((path, tokens(code)));
            }
        }
        Self(files)
    }

    /// The ID and the English template of each `phrase!`.
    pub(super) fn phrases(&self) -> BTreeSet<(&str, &str)> {
        let mut phrases = BTreeSet::new();
        for window in self.0.iter().flat_map(|(_, code)| code.windows(6)) {
            if let [Word(name), Mark('!'), Mark('('), Text(id), Mark(','), Text(template)] = window
                && name == "phrase"
            {
                phrases.insert((id.as_str(), template.as_str()));
            }
        }
        phrases
    }

    /// The fixed words about the failure of a server, which have no ID.
    pub(super) fn failures(&self) -> BTreeSet<&str> {
        let mut all = BTreeSet::new();
        for (file, beginning) in TABLES {
            all.extend(self.texts_of(file, beginning));
        }
        // Each row begins with a part of the server's reply.
        let refusals = self.texts_of("node/redis/fault.rs", "const SCRIPT_REFUSALS");
        all.extend(refusals.chunks(3).flat_map(|row| &row[1..]));
        for (_, code) in &self.0 {
            all.extend(rewordings(code));
        }
        all
    }

    /// The strings of the function or constant that begins with this code. It must have some.
    pub(super) fn texts_of(&self, file: &str, beginning: &str) -> Vec<&str> {
        let (_, code) = self.0.iter().find(|(path, _)| path.ends_with(file)).unwrap();
        let sought = tokens(beginning);
        let start = code.windows(sought.len()).position(|window| window == sought);
        assert!(start.is_some(), "{file} has no `{beginning}`");
        let texts = plain_texts(item(&code[start.unwrap()..]));
        assert!(!texts.is_empty(), "`{beginning}` in {file} has no strings");
        texts
    }
}

/// What the dashboard never runs: tests, injected failures, and guarded calls.
const UNSEEN: [&str; 4] = ["tests.rs", "tests", "node/faulty.rs", "node/redis/data"];

/// The functions that have the usual words for each kind of failure.
const TABLES: [(&str, &str); 6] = [
    ("error/node.rs", "fn what"),
    ("error/hint.rs", "fn hint"),
    ("primary/messages.rs", "fn cause"),
    ("socket/tls_cause.rs", "fn what"),
    ("socket/tls_cause.rs", "fn hint"),
    ("src/report.rs", "fn lost"),
];

/// The functions that give a single error or finding words of its own.
const REWORDERS: [&str; 4] = ["reworded", "described_as", "with_source", "quoting"];

/// The strings that a file passes to [`REWORDERS`], directly or by a constant or a variable.
fn rewordings(code: &[Token]) -> Vec<&str> {
    let mut texts = Vec::new();
    for (index, window) in code.windows(2).enumerate() {
        if !matches!(window, [Word(name), Mark('(')] if REWORDERS.contains(&name.as_str())) {
            continue;
        }
        let arguments = item(&code[index + 2..]);
        texts.extend(plain_texts(arguments));
        for name in outside_of_macros(arguments).into_iter().filter(|it| matches!(it, Word(_))) {
            let start = definition(&code[..index], "let", name);
            let start = start.or_else(|| definition(code, "const", name));
            texts.extend(start.into_iter().flat_map(|start| plain_texts(item(&code[start..]))));
        }
    }
    texts
}

/// Where the last definition of a name begins. The name may be the first of a tuple.
fn definition(code: &[Token], keyword: &str, name: &Token) -> Option<usize> {
    code.windows(3).rposition(|window| match window {
        [Word(first), Mark('('), second] | [Word(first), second, _] => {
            first == keyword && second == name
        }
        _ => false,
    })
}

/// The start of the code, up to the end of its statement, its function or its enclosing brackets.
fn item(code: &[Token]) -> &[Token] {
    let is_function = matches!(code.first(), Some(Word(first)) if first == "fn");
    let mut depth = 0;
    let end = code.iter().position(|token| {
        match token {
            Mark('(' | '[' | '{') => depth += 1,
            Mark(')' | ']' | '}') => depth -= 1,
            _ => {}
        }
        depth < 0 || depth == 0 && (*token == Mark(';') || is_function && *token == Mark('}'))
    });
    &code[..end.unwrap()]
}

/// The strings that are used as they are, and not as the template of a macro.
fn plain_texts(code: &[Token]) -> Vec<&str> {
    let tokens = outside_of_macros(code).into_iter();
    tokens.filter_map(|it| if let Text(text) = it { Some(text.as_str()) } else { None }).collect()
}

fn outside_of_macros(mut code: &[Token]) -> Vec<&Token> {
    let mut outside = Vec::new();
    while let [first, rest @ ..] = code {
        outside.push(first);
        code = match rest {
            [Mark('!'), Mark('('), inner @ ..] => &inner[item(inner).len() + 1..],
            _ => rest,
        };
    }
    outside
}

/// Splits Rust code into tokens, leaving out comments and character literals.
fn tokens(mut code: &str) -> Vec<Token> {
    let mut tokens = Vec::new();
    while let Some(first) = code.chars().next() {
        let rest = &code[first.len_utf8()..];
        let after = |start: usize, end: &str| code[start..].split_once(end).unwrap().1;
        code = match first {
            '/' if rest.starts_with('/') => after(0, "\n"),
            'r' if rest.starts_with("#\"") => after(3, "\"#"),
            '\'' if rest.starts_with('\\') => after(3, "'"),
            '\'' if rest.chars().nth(1) == Some('\'') => after(1, "'"),
            '"' => {
                let (text, rest) = string(rest);
                tokens.push(Text(text));
                rest
            }
            _ if is_of_word(first) => {
                let (word, rest) =
                    code.split_at(code.find(|it| !is_of_word(it)).unwrap_or(code.len()));
                tokens.push(Word(word.to_owned()));
                rest
            }
            _ if first.is_whitespace() => rest,
            _ => {
                tokens.push(Mark(first));
                rest
            }
        };
    }
    tokens
}

fn is_of_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Reads a string literal after its opening quote. Returns its value, and the code after it.
fn string(code: &str) -> (String, &str) {
    let mut text = String::new();
    let mut letters = code.chars();
    loop {
        match letters.next().unwrap() {
            '"' => return (text, letters.as_str()),
            '\\' => match letters.next().unwrap() {
                '\n' => letters = letters.as_str().trim_start().chars(),
                escaped => text.push(escaped),
            },
            letter => text.push(letter),
        }
    }
}

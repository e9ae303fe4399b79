//! Separates what people read in a file from its code.

use super::SourceFile;

/// The texts in backticks in documents and comments, with their lines.
pub(super) fn quoted(source: &SourceFile) -> Vec<(usize, &str)> {
    let is_read = |piece: &Piece<'_>| piece.passage != Passage::Text && !piece.text.contains("```");
    let pieces = pieces(source).into_iter().filter(is_read);
    let quoted = pieces.flat_map(|piece| {
        let inside = piece.text.split('`').skip(1).step_by(2);
        inside.map(move |text| (piece.line, text))
    });
    quoted.filter(|(_, text)| !text.is_empty()).collect()
}

/// The code of a line of Rust, Lua, shell or TOML, without its comment.
pub(super) fn code(line: &str) -> &str {
    let comments = ["//", "--", "#"].map(|start| format!(" {start} "));
    let starts = line.trim_start();
    if ["//", "-- ", "# "].iter().any(|start| starts.starts_with(start)) {
        return "";
    }
    let ends = comments.iter().filter_map(|comment| line.find(comment)).min();
    ends.and_then(|end| line.get(..end)).unwrap_or(line)
}

/// The line without its comment, and with empty strings and characters.
pub(super) fn without_text(line: &str) -> String {
    let mut code = String::new();
    let mut letters = line.chars().peekable();
    let mut in_string = false;
    while let Some(letter) = letters.next() {
        match letter {
            '\\' if in_string => drop(letters.next()),
            '"' => {
                in_string = !in_string;
                code.push('"');
            }
            _ if in_string => {}
            '/' if letters.peek() == Some(&'/') => break,
            '\'' => {
                // A character, such as '{' or '\'', or else a lifetime.
                let rest: Vec<char> = letters.clone().take(3).collect();
                let skip = match rest.as_slice() {
                    ['\\', _, '\''] => 3,
                    [_, '\'', ..] => 2,
                    _ => 0,
                };
                letters.by_ref().take(skip).for_each(drop);
            }
            _ => code.push(letter),
        }
    }
    code
}

/// A line, or a part of one, that people read.
#[derive(Clone, Copy, Debug)]
struct Piece<'a> {
    line: usize,
    text: &'a str,
    passage: Passage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Passage {
    Document,
    Comment,
    /// A string in a program, usually a message.
    Text,
}

fn pieces(source: &SourceFile) -> Vec<Piece<'_>> {
    let excused: Vec<usize> = source.excused().collect();
    let mut pieces = if source.is(&["md"]) {
        let document = |(line, text)| Piece { line, text, passage: Passage::Document };
        (1..).zip(source.text.lines()).map(document).collect()
    } else if source.is(&["lua"]) {
        let comment = |(line, text): (usize, _)| {
            let (_, text) = str::split_once(text, "--")?;
            Some(Piece { line, text, passage: Passage::Comment })
        };
        (1..).zip(source.text.lines()).filter_map(comment).collect()
    } else if source.is(&["rs"]) {
        of_rust(&source.text)
    } else {
        Vec::new()
    };
    pieces.retain(|piece| excused.binary_search(&piece.line).is_err());
    pieces
}

/// The comments and strings. Does not support `/* */`, which is not used here.
fn of_rust(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut line = 1;
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        let (passage, skip, end) = if rest.starts_with("//") {
            let start = rest.find(|c| c != '/' && c != '!').unwrap_or(rest.len());
            (Passage::Comment, start, rest.find('\n').unwrap_or(rest.len()).max(start))
        } else if letter == '"' {
            (Passage::Text, 1, end_of_string(rest))
        } else if let Some(raw) = raw_string(rest) {
            (Passage::Text, raw.0, raw.1)
        } else {
            line += usize::from(letter == '\n');
            let skip = if letter == '\'' { end_of_letter(rest) } else { letter.len_utf8() };
            rest = rest.get(skip..).unwrap_or_default();
            continue;
        };
        let inside = rest.get(skip..end).unwrap_or_default();
        for (nth, text) in inside.split('\n').enumerate() {
            pieces.push(Piece { line: line + nth, text, passage });
        }
        line += inside.matches('\n').count();
        rest = rest.get(end..).unwrap_or_default();
        if passage == Passage::Text {
            rest = rest.trim_start_matches('"');
        }
    }
    pieces
}

/// The end of the string that begins here with a quote.
fn end_of_string(text: &str) -> usize {
    let mut letters = text.char_indices().skip(1);
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\\' => drop(letters.next()),
            '"' => return at,
            _ => {}
        }
    }
    text.len()
}

/// The beginning and end of the content of `r"…"`, `r#"…"#` and so on.
fn raw_string(text: &str) -> Option<(usize, usize)> {
    let after = text.strip_prefix('r')?;
    let hashes = after.len() - after.trim_start_matches('#').len();
    let inside = after.get(hashes..)?.strip_prefix('"')?;
    let start = hashes + 2;
    let end = inside.find(&format!("\"{}", "#".repeat(hashes)))?;
    Some((start, start + end))
}

/// The end of a character such as `'"'` or `'\''`. For a lifetime, the end of its tick.
fn end_of_letter(text: &str) -> usize {
    let letters: Vec<(usize, char)> = text.char_indices().take(5).collect();
    let end = match letters.as_slice() {
        [_, (_, '\\'), _, (at, '\''), ..] | [_, _, (at, '\''), ..] => *at,
        _ => 0,
    };
    end + 1
}

#[cfg(test)]
mod tests {
    use super::{code, quoted};
    use crate::tidy::testing::source;

    #[test]
    fn quoted_text_is_found_in_documents_and_comments_alone() {
        let rust = "/// See `a.rs`.\nlet b = \"`c`\"; // `d`\n";
        assert_eq!(quoted(&source("a.rs", rust)), [(1, "a.rs"), (2, "d")]);
        assert_eq!(quoted(&source("a.md", "`a` and `b`\n")), [(1, "a"), (1, "b")]);
    }

    #[test]
    fn code_ends_where_a_comment_begins() {
        assert_eq!(code("let a = \"redis://b\"; // c"), "let a = \"redis://b\";");
        assert_eq!(code("  /// a"), "");
        assert_eq!(code("a --b -- c"), "a --b");
    }
}

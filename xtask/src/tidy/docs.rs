//! Checks that required documentation exists, that Markdown can render it, and that its SQL is safe.

use super::{Finding, SourceFile};
use crate::files::code_blocks;

/// Public async functions of the library without a section on cancel safety.
pub(super) fn silent_about_cancellation(source: &SourceFile) -> Vec<Finding> {
    if !source.path.starts_with("crates/tenure/src/") || !source.is(&["rs"]) {
        return Vec::new();
    }
    let lines: Vec<&str> = source.text.lines().map(str::trim).collect();
    let functions = lines.iter().enumerate().filter(|(_, line)| line.starts_with("pub async fn "));
    let silent = functions.filter(|(at, _)| {
        let above = lines.get(..*at).unwrap_or_default().iter().rev();
        let mut doc = above.take_while(|line| line.starts_with("///") || line.starts_with("#["));
        !doc.any(|line| *line == "/// # Cancel safety")
    });
    silent.map(|(at, _)| source.finding(at + 1, "no section \"# Cancel safety\"")).collect()
}

/// Lua scripts of the core without the required header.
pub(super) fn lua_without_header(source: &SourceFile) -> Vec<Finding> {
    let is_script = source.path.starts_with("crates/core/src/") && !source.path.contains("/lib/");
    if !is_script || !source.is(&["lua"]) {
        return Vec::new();
    }
    let header: Vec<&str> = source.text.lines().take_while(|line| line.starts_with("--")).collect();
    let header = header.join("\n");
    let lacking: Vec<_> = HEADER.into_iter().filter(|word| !header.contains(word)).collect();
    if lacking.is_empty() {
        return Vec::new();
    }
    vec![source.finding(1, format!("the header does not say {}", lacking.join(", ")))]
}

const HEADER: [&str; 4] = ["KEYS", "ARGV", "Replies", "Atomic"];

/// Bold text that ends with Chinese punctuation, and is followed by a letter. Markdown does not close
/// it there, and shows the asterisks.
pub(super) fn unclosed_bold(source: &SourceFile) -> Vec<Finding> {
    if !source.is(&["md"]) {
        return Vec::new();
    }
    let has_unclosed = |line: &str| {
        let parts: Vec<&str> = line.split("**").skip(1).collect();
        let (pairs, _) = parts.as_chunks();
        pairs.iter().any(|[bold, next]| {
            bold.ends_with(PUNCTUATION) && next.starts_with(char::is_alphanumeric)
        })
    };
    let lines = (1..).zip(source.text.lines()).filter(|(_, line)| has_unclosed(line));
    lines.map(|(at, _)| source.finding(at, "this bold text needs a space after it")).collect()
}

const PUNCTUATION: [char; 9] = ['。', '，', '：', '；', '！', '？', '、', '）', '”'];

/// SQL in the manual that updates a row without its fencing token, or stores a lock token. More
/// people may read the table of a resource than may release the lock.
pub(super) fn unsafe_sql(source: &SourceFile) -> Vec<Finding> {
    if !source.is(&["md"]) || source.path.starts_with("docs/contributing/") {
        return Vec::new();
    }
    let mut findings = Vec::new();
    for (at, code) in code_blocks(&source.text, "sql") {
        if code.contains("token") || (code.contains("UPDATE") && !code.contains("fence <")) {
            findings.push(source.finding(at, "this SQL has a lock token, or an unfenced UPDATE"));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::{lua_without_header, silent_about_cancellation, unclosed_bold, unsafe_sql};
    use crate::tidy::testing::{lines, source};

    #[test]
    fn sql_with_a_token_or_without_a_fence_is_found() {
        let statements = ["UPDATE a\nWHERE fence < 1", "UPDATE a", "SELECT token", "SELECT 1"];
        let text = statements.map(|sql| format!("```sql\n{sql}\n```\n")).concat();
        assert_eq!(lines(&unsafe_sql(&source("docs/a.md", &text))), [5, 8]);
    }

    #[test]
    fn an_async_function_without_cancel_safety_is_found() {
        let text = "/// # Cancel safety\n/// Safe.\n#[inline]\npub async fn a() {}\n\n\
            /// Waits.\npub async fn b() {}\npub(crate) async fn c() {}\n";
        assert_eq!(lines(&silent_about_cancellation(&source("crates/tenure/src/a.rs", text))), [7]);
        assert!(silent_about_cancellation(&source("crates/cli/src/a.rs", text)).is_empty());
    }

    #[test]
    fn bold_text_that_markdown_leaves_open_is_found() {
        let text = "**甲。**乙\n**甲。** 乙\n甲。**乙**。丙\n**甲**，**乙：**丙\n**甲，**`b`\n";
        assert_eq!(lines(&unclosed_bold(&source("docs/zh-CN/a.md", text))), [1, 4]);
    }

    #[test]
    fn a_script_without_header_is_found() {
        let path = "crates/core/src/script/a.lua";
        let good = "-- Takes.\n-- KEYS 1\n-- ARGV 1\n-- Replies 1\n-- Atomic because.\nreturn 1\n";
        assert!(lua_without_header(&source(path, good)).is_empty());
        let library = source("crates/core/src/script/lib/a.lua", "local a\n");
        assert!(lua_without_header(&library).is_empty());
        let late = good.replace("-- Atomic", "\n-- Atomic");
        assert_eq!(lines(&lua_without_header(&source(path, &late))), [1]);
        assert_eq!(lines(&lua_without_header(&source(path, "return 1\n"))), [1]);
    }
}

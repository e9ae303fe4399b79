//! Aligns any number of rows in columns, in bounded memory.

use unicode_width::UnicodeWidthStr as _;

/// Collects rows, and hands them out in sorted parts. Most tables have only one part.
#[derive(Debug)]
pub(super) struct Table<const COLUMNS: usize> {
    /// The column headings, or `None` once they have been output.
    headings: Option<[String; COLUMNS]>,
    rows: Vec<[String; COLUMNS]>,
    /// The memory that `rows` takes.
    bytes: usize,
    /// The widths of the columns. They never shrink, so that later parts are aligned with earlier
    /// ones where possible.
    widths: [usize; COLUMNS],
}

impl<const COLUMNS: usize> Table<COLUMNS> {
    pub(super) fn new(headings: [&str; COLUMNS]) -> Self {
        Self {
            headings: Some(headings.map(str::to_owned)),
            rows: Vec::new(),
            bytes: 0,
            widths: headings.map(str::len),
        }
    }

    /// Adds a row. If the collected rows have reached `PART_BYTES`, returns them as formatted
    /// lines.
    pub(super) fn push(&mut self, row: [String; COLUMNS]) -> Option<String> {
        for (width, cell) in self.widths.iter_mut().zip(&row) {
            let needed = cell.width();
            if needed <= MAX_WIDTH {
                *width = needed.max(*width);
            }
        }
        self.bytes += size_of_val(&row) + row.iter().map(String::capacity).sum::<usize>();
        self.rows.push(row);
        (self.bytes >= PART_BYTES).then(|| self.flush())
    }

    /// The lines that were not handed out yet. A table without rows has no headings either.
    pub(super) fn flush(&mut self) -> String {
        if self.rows.is_empty() {
            return String::new();
        }
        self.rows.sort_unstable();
        self.bytes = 0;
        let rows = self.headings.take().into_iter().chain(self.rows.drain(..));
        rows.map(|row| line(&row, &self.widths)).collect()
    }
}

fn line(row: &[String], widths: &[usize]) -> String {
    let mut line = String::new();
    let mut padding = 0;
    for (cell, width) in row.iter().zip(widths) {
        line += &" ".repeat(padding);
        line += cell;
        padding = width.saturating_sub(cell.width()) + GAP;
    }
    line + "\n"
}

/// The spaces between columns.
const GAP: usize = 2;

/// The greatest width of a column, enough for a short prefix and a UUID. A wider cell is not cut,
/// and shifts the rest of its row.
const MAX_WIDTH: usize = 60;

/// The memory of collected rows at which a part is output. It is enough for more than 10 000 usual
/// rows.
const PART_BYTES: usize = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_sorted_and_aligned_on_a_terminal() {
        let mut table = Table::new(["K", "V"]);
        assert_eq!(table.flush(), "");
        let wide = "w".repeat(MAX_WIDTH + 1);
        for key in ["\u{8ba2}\u{5355}", &wide, "a"] {
            assert_eq!(table.push([key.to_owned(), "v".to_owned()]), None);
        }
        assert_eq!(table.flush(), format!("K     V\na     v\n{wide}  v\n\u{8ba2}\u{5355}  v\n"));
    }

    #[test]
    fn a_long_table_is_handed_out_in_parts() {
        let mut table = Table::new(["K"]);
        let mut parts: Vec<_> =
            (0..9).filter_map(|_| table.push(["k".repeat(PART_BYTES / 4)])).collect();
        parts.push(table.flush());
        let lines: Vec<_> = parts.iter().map(|part| part.lines().count()).collect();
        assert_eq!(lines, [1 + 4, 4, 1]);
    }
}

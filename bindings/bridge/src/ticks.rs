//! Cron expressions as the schedulers inside applications write them, such as that of `NestJS`.
//!
//! The Go client has the same rules, and both run `testing/jobs/ticks.txt`.

use tenure::job::Calendar;

use crate::failure::Failure;

/// Reads the expression by which a scheduler calls a job. Refuses one that such a scheduler reads
/// differently, since most of its calls would then be skipped.
pub fn schedule(expression: &str, zone: &str) -> Result<Calendar, Failure> {
    let expression = without_seconds("cron", expression)?;
    let calendar = Calendar::new(&expression, zone)?;
    if expression.split(';').any(has_open_step_of_weekdays) {
        let why = format!(
            "a step from a day of the week ends on Saturday in some schedulers, and on Sunday in \
             others; write a range, as in {:?}",
            calendar.expression()
        );
        return Err(Failure::invalid("cron", why));
    }
    let Some(theirs) = calendar.in_kubernetes() else { return Ok(calendar) };
    let why = format!(
        "{:?} needs both day fields to match in cron, but only one in most schedulers; write {:?} \
         for their meaning",
        calendar.expression(),
        theirs.expression()
    );
    Err(Failure::invalid("cron", why))
}

/// Reads a job's former expression, as the command does. It is in `zone` unless its prefix names
/// another.
pub fn former_schedule(expression: &str, zone: &str) -> Result<Calendar, Failure> {
    let expression = without_seconds("was", expression)?;
    let calendar = if is_prefix(expression.trim_start()) {
        Calendar::local(&expression)
    } else {
        Calendar::new(&expression, zone)
    };
    calendar.map_err(|error| Failure::invalid("was", error))
}

/// Removes the seconds from each line of six fields. `option` names the expression in errors.
fn without_seconds(option: &str, expression: &str) -> Result<String, Failure> {
    let mut lines = Vec::new();
    // Leave the rest of a huge expression unread, since `Calendar` refuses it by its length.
    for line in expression.splitn(TOO_MANY, ';') {
        let mut words: Vec<_> = line.split_whitespace().take(TOO_MANY).collect();
        let first_field = usize::from(words.first().is_some_and(|word| is_prefix(word)));
        if let Some(&[seconds, minute, hour, _, month, _]) = words.get(first_field..) {
            if [seconds, minute, hour, month].iter().any(|field| field.contains('?')) {
                return Err(Failure::invalid(option, HAS_YEAR));
            }
            if seconds.bytes().any(|byte| byte != b'0') {
                return Err(Failure::invalid(option, HAS_SECONDS));
            }
            words.remove(first_field);
            lines.push(words.join(" "));
        } else {
            lines.push(line.to_owned());
        }
    }
    Ok(lines.join(";"))
}

/// Whether the line's day of the week has a step such as `1/2`, which may or may not reach Sunday.
fn has_open_step_of_weekdays(line: &str) -> bool {
    let weekdays = line.split_whitespace().next_back().unwrap_or_default();
    let mut starts = weekdays.split(',').filter_map(|item| Some(item.split_once('/')?.0));
    starts.any(|start| !matches!(start, "*" | "?" | "0") && !start.contains('-'))
}

/// Whether the text begins with a time zone, as in `CRON_TZ=Asia/Tokyo`.
fn is_prefix(text: &str) -> bool {
    text.starts_with("CRON_TZ=") || text.starts_with("TZ=")
}

/// More lines or fields than fit into the 200 bytes of a schedule.
const TOO_MANY: usize = 200;

const HAS_YEAR: &str = "six fields begin with the seconds, and only the two day fields may have \
                        \"?\"; if the last field is a year, as at AWS, remove it";

const HAS_SECONDS: &str = "a schedule has whole minutes, so the first of six fields must be 0; \
                           write 0 in the scheduler too, or use the option `every` for an interval \
                           of seconds";

#[cfg(test)]
mod tests {
    use super::{former_schedule, schedule};

    #[test]
    fn the_expressions_that_go_reads_too() {
        let table = include_str!("../../../testing/jobs/ticks.txt");
        let cases: Vec<_> =
            table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
        assert!(!cases.is_empty());
        for case in cases {
            let (expression, expected) = case.split_once(" => ").unwrap();
            match (schedule(expression, "UTC"), expected.strip_prefix("refused: ")) {
                (Ok(calendar), None) => assert_eq!(calendar.expression(), expected),
                (Err(failure), Some(part)) => {
                    assert!(failure.message.contains(part), "{failure:?}");
                }
                (result, _) => panic!("{case}: {result:?}"),
            }
        }
    }

    /// The seconds at the end would be refused first if every line were read.
    #[test]
    fn a_huge_schedule_is_refused_before_its_lines_are_read() {
        let given = "0 3 31 12 *;".repeat(1000) + "30 0 3 * * *";
        for failure in [schedule(&given, "UTC"), former_schedule(&given, "UTC")] {
            let message = failure.unwrap_err().message;
            assert!(message.contains(&format!("is {} bytes long", given.len())), "{message}");
        }
    }

    #[test]
    fn the_limit_counts_neither_prefixes_nor_seconds() {
        let line = format!("CRON_TZ=Etc/UTC {} 0 3 * * *", "0".repeat(300));
        let longest = format!("{line};").repeat(17) + &line + ",1,2";
        assert_eq!(schedule(&longest, "UTC").unwrap().expression().len(), 200);
    }

    #[test]
    fn a_former_schedule_has_the_meaning_of_cron_and_may_name_its_zone() {
        let former = former_schedule("0 0 0 */2 * 1", "UTC").unwrap();
        assert_eq!((former.expression(), former.zone()), ("0 0 */2 * 1", "UTC"));
        let former = former_schedule(" CRON_TZ=+05:30 0 3 * * *", "UTC").unwrap();
        assert_eq!((former.expression(), former.zone()), ("0 3 * * *", "+05:30"));
    }
}

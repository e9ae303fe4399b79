use std::{collections::BTreeSet, io, iter, process::Command};

use jiff::{
    civil::DateTime,
    tz::{Offset, TimeZone},
};
use proptest::{prelude::*, sample::select, test_runner::RngSeed};
use tenure_testkit::{scale, soak_seed};

use super::*;

const NEW_YORK: &str = "America/New_York";
const LORD_HOWE: &str = "Australia/Lord_Howe";
const ZONES: [&str; 4] = [NEW_YORK, "Asia/Kolkata", "Pacific/Auckland", LORD_HOWE];
const MINUTE: Duration = Duration::from_secs(60);
const DAY: i64 = 86_400;

fn time(text: &str) -> SystemTime {
    text.parse::<Timestamp>().unwrap().try_into().unwrap()
}

fn calendar(expression: &str, zone: &str) -> Calendar {
    Calendar::new(expression, zone).unwrap()
}

fn times_after(calendar: &Calendar, after: SystemTime) -> impl Iterator<Item = SystemTime> {
    iter::successors(calendar.next(after), |time| calendar.next(*time))
}

/// Asserts that the first of these times is followed by the others.
#[track_caller]
fn assert_follows(expression: &str, zone: &str, times: &str) {
    let calendar = calendar(expression, zone);
    let times: Vec<_> = times.split(' ').map(time).collect();
    for pair in times.windows(2) {
        assert_eq!(calendar.format(calendar.next(pair[0]).unwrap()), calendar.format(pair[1]));
    }
}

#[test]
fn a_skipped_time_is_scheduled_at_the_change() {
    let times = "2027-03-13T02:45-05 2027-03-14T03:00-04 2027-03-15T02:15-04";
    assert_follows("15,45 2 * * *", NEW_YORK, times);
    let times = "2027-10-02T02:15+10:30 2027-10-03T02:30+11 2027-10-04T02:15+11";
    assert_follows("15 2 * * *", LORD_HOWE, times);
}

#[test]
fn a_repeated_time_is_scheduled_at_its_first_occurrence() {
    let times = "2027-11-06T01:30-04 2027-11-07T01:30-04 2027-11-08T01:30-05";
    assert_follows("30 1 * * *", NEW_YORK, times);
    assert_follows("30 1 * * *", NEW_YORK, "2027-11-07T01:10-05 2027-11-08T01:30-05");
}

#[test]
fn an_hourly_job_runs_in_each_hour_that_passes() {
    assert_follows("30 * * * *", NEW_YORK, "2027-03-14T01:30-05 2027-03-14T03:30-04");
    let times = "2027-11-07T01:30-04 2027-11-07T01:30-05 2027-11-07T02:30-05";
    assert_follows("30 * * * *", NEW_YORK, times);
}

#[test]
fn a_rare_date_is_found_in_both_directions() {
    assert_follows("0 0 31 * *", "UTC", "2027-01-31T00:00Z 2027-03-31T00:00Z");
    assert_follows("0 0 29 2 *", "UTC", "2096-02-29T00:00Z 2104-02-29T00:00Z");
    let leap_sunday = calendar("0 0 29 2 */7", "UTC");
    assert_eq!(leap_sunday.next(time("2089-01-01T00:00Z")), Some(time("2128-02-29T00:00Z")));
    assert_eq!(leap_sunday.latest(time("2128-01-01T00:00Z")), Some(time("2088-02-29T00:00Z")));
    assert_eq!(leap_sunday.latest(time("1971-01-01T00:00Z")), None);
    assert_eq!(leap_sunday.next(time("9000-01-01T00:00Z")), None);
}

#[test]
fn a_call_may_be_early_by_the_tolerance_and_by_half_the_interval_at_most() {
    for (expression, tolerance, at, scheduled) in [
        ("30 7 * * *", MINUTE, "02T07:28:59", "01T07:30"),
        ("30 7 * * *", MINUTE, "02T07:29:00", "02T07:30"),
        ("30 7 * * *", MINUTE, "02T23:00:00", "02T07:30"),
        ("30 7 * * *", Duration::ZERO, "02T07:29:59.999", "01T07:30"),
        ("30 7 * * *", Duration::ZERO, "02T07:30:00", "02T07:30"),
        ("30 7 * * *", Duration::MAX, "02T19:29:59", "02T07:30"),
        ("* * * * *", MINUTE, "02T07:30:29", "02T07:30"),
        ("* * * * *", MINUTE, "02T07:30:30", "02T07:31"),
    ] {
        let in_june = |rest| time(&format!("2027-06-{rest}Z"));
        let found = calendar(expression, "UTC").scheduled_for(in_june(at), tolerance);
        assert_eq!(found, Some(in_june(scheduled)), "{expression} at {at}");
    }
}

#[test]
fn calendars_are_compared_by_meaning() {
    for (one, other, is_same) in [
        ("@daily", "0  0\t* * *", true),
        ("@weekly", "0 0 * * 7", true),
        ("*/20 * * JAN-mar Mon-Fri", "0,20,40 0-23 * 1,2,3 1-5", true),
        ("0 0 1-31 * mon", "@midnight", true),
        ("0 0 28-31 2 *", "0 0 28,29 2 *", true),
        ("0 0 */2 * mon", "0 0 1-31/2 * mon", false),
        ("0 0 * * *", "1 0 * * *", false),
        ("0 0 * * *", "0 1 * * *", false),
        ("@monthly", "@yearly", false),
        ("0 15 * * *; 0 3 * * *", "0 3,15 * * *", true),
        ("0 15 * * *; 30 3 * * *", "0,30 3,15 * * *", false),
    ] {
        assert_eq!(calendar(one, "UTC") == calendar(other, "UTC"), is_same, "{one}, {other}");
    }
    for (one, other, is_same) in [
        ("Asia/Kolkata", "+05:30", true),
        ("UTC", "Etc/GMT", true),
        ("Europe/Berlin", "Europe/Paris", true),
        ("Europe/London", "UTC", false),
        (NEW_YORK, "America/Havana", false),
    ] {
        assert_eq!(calendar("@daily", one) == calendar("@daily", other), is_same, "{one}, {other}");
    }
}

#[test]
fn a_zone_without_a_name_needs_a_fixed_offset() {
    let name = |rules| Some(Zone::with_name(TimeZone::posix(rules).unwrap())?.name().to_owned());
    assert_eq!(name("EST5EDT,M3.2.0,M11.1.0"), None);
    for (rules, expected) in [("IST-5:30", "+05:30"), ("CST-8", "+08"), ("UTC0", "UTC")] {
        assert_eq!(name(rules).unwrap(), expected);
        assert_eq!(calendar("@daily", expected).zone(), expected, "other hosts read the name");
    }
}

#[test]
fn a_zone_under_a_false_name_gets_a_true_one() {
    let name = |claimed, real| {
        let zone = Zone::identified(Some(claimed), TimeZone::get(real).unwrap()).unwrap();
        zone.name().to_owned()
    };
    assert_eq!(name("Etc/UTC", "Etc/UTC"), "Etc/UTC");
    assert_eq!(name("Etc/UTC", "Asia/Shanghai"), "+08");
    assert_eq!(name("Etc/UTC", NEW_YORK), NEW_YORK);
}

#[test]
fn the_spellings_of_kubernetes_become_those_of_a_crontab() {
    for (given, spelled) in [
        ("0/5 * * * *", "0-59/5 * * * *"),
        ("5/15,1 2/6 1/10 feb/3 mon/2", "5-59/15,1 2-23/6 1-31/10 feb-12/3 mon-6/2"),
        ("0 3 ? * MON", "0 3 * * MON"),
        ("0 3 ?/2 * 1", "0 3 1-31/2 * 1"),
        ("CRON_TZ=Etc/UTC 15 6 1 * ?", "15 6 1 * *"),
    ] {
        assert_eq!(calendar(given, "UTC").expression(), spelled);
    }
    assert_eq!(Calendar::local("TZ=Asia/Tokyo @daily").unwrap().zone(), "Asia/Tokyo");
    for (ours, theirs) in [
        ("0 0 */2 * 1", Some("0 0 1-31/2 * 1")),
        ("0 0 15 * */2", Some("0 0 15 * 0-6/2")),
        ("0 0 */2 * *", None),
        ("0 0 */1 * 1", None),
        ("@daily", None),
    ] {
        let found = calendar(ours, "UTC").in_kubernetes();
        assert_eq!(found.as_ref().map(Calendar::expression), theirs, "{ours}");
    }
}

#[test]
fn a_job_with_two_lines_has_the_times_of_both() {
    let times = "2027-06-04T09:00Z 2027-06-05T11:30Z 2027-06-07T09:00Z";
    assert_follows("0 9 * * mon-fri; 30 11 * * sat", "UTC", times);
}

#[test]
fn an_error_names_the_field() {
    for (expression, error_text) in [
        ("60 * * * *", "minute is \"60\"; use 0 to 59"),
        ("*/0 * * * *", "minute is"),
        ("60/10 * * * *", "minute is \"60/10\""),
        ("L * * * *", "minute is"),
        ("0 24 * * *", "hour is"),
        ("0 22-2 * * *", "hour is"),
        ("0 L * * *", "hour is"),
        ("0 0 0 * *", "day of month is"),
        ("0 0 L * *", "day of month is \"L\"; L, the last day, is not supported"),
        ("0 0 15W * *", "day of month is"),
        ("0 0 1? * 1", "day of month is"),
        ("0 0 30 feb *", "day of month is \"30\"; that day never comes"),
        ("0 0 31 4,6 */2", "never comes"),
        ("0 0 * 13 *", "'s month is"),
        ("0 0 * mon *", "'s month is"),
        ("0 0 * * 8", "day of week is"),
        ("0 0 * * 5L", "day of week is"),
        ("0 0 * * 1#2", "day of week is"),
        ("0 0 * * \u{1b}", "day of week is"),
        ("", "five fields"),
        ("0 30 7 * * ?", "which is '30 7 * * *' without its seconds; it needs five fields"),
        ("0 12 * * ? *", "which is '0 12 * * *' without its year"),
        ("0 0 12 * * ? 2027", "which is '0 12 * * *' without its seconds and year"),
        ("30 7 * * * root", "which is '30 7 * * *' without its last word"),
        ("@every 5m", "'*/5 * * * *'"),
        ("@daily;", "five fields"),
        ("CRON_TZ=Asia/Tokyo @daily", "Asia/Tokyo in the expression, but UTC beside it"),
        ("CRON_TZ=UTC @daily; 0 9 * * *", "the same prefix"),
        ("@reboot", "@hourly"),
        (&format!("{}0 * * * *", "0,".repeat(100)), "209 bytes long"),
    ] {
        let error = Calendar::new(expression, "UTC").unwrap_err().to_string();
        assert!(error.contains(error_text) && !error.contains('\u{1b}'), "{expression}: {error}");
    }
    // In POSIX, `UTC+8` lies west of Greenwich, which few people mean.
    for zone in ["Mars/Olympus", "", "UTC+8", "+99", "localtime", "Etc/Unknown"] {
        let error = Calendar::new("@daily", zone).unwrap_err().to_string();
        assert!(error.starts_with(&format!("the time zone is \"{zone}\"")), "{error}");
    }
}

/// The error has the given length, since the recorded one is known only after parsing.
#[test]
fn a_huge_schedule_is_refused_before_it_is_parsed() {
    for part in ["0 3 31 12 *;", "0/5,", "1 "] {
        let given = part.repeat(1000) + "0 3 * * *";
        let error = Calendar::new(&given, "UTC").unwrap_err().to_string();
        assert!(error.contains(&format!("is {} bytes long", given.len())), "{part}: {error}");
    }
}

#[test]
fn the_limit_counts_only_what_is_recorded() {
    let line = format!("CRON_TZ={NEW_YORK}{}0 3 * * *", " ".repeat(300));
    let longest = format!("{line};").repeat(17) + &line + ",1,2";
    assert_eq!(calendar(&longest, NEW_YORK).expression().len(), 200);
    let error = Calendar::new(&longest.replace(",2", ",02"), NEW_YORK).unwrap_err().to_string();
    assert!(error.contains("is 201 bytes long"), "{error}");
}

/// A field's text, and the values that it stands for.
#[derive(Clone, Debug)]
struct Field {
    text: String,
    values: BTreeSet<i8>,
}

/// Any field from `first` to `last`. Most of those that have no star name values up to `usual`.
fn field(first: i8, usual: i8, last: i8) -> impl Strategy<Value = Field> {
    let stepped = |text: String, from: i8, to: i8, step: usize| Field {
        text,
        values: (from..=to).step_by(step).collect(),
    };
    let value = move || prop_oneof![3 => first..=usual, 1 => first..=last];
    prop_oneof![
        Just(stepped("*".into(), first, last, 1)),
        (2..7_usize).prop_map(move |step| stepped(format!("*/{step}"), first, last, step)),
        (value(), value(), 1..4_usize).prop_map(move |(one, other, step)| {
            let from = one.min(other);
            let to = one.max(other);
            stepped(format!("{from}-{to}/{step}"), from, to, step)
        }),
        prop::collection::btree_set(value(), 1..4).prop_map(|values| {
            let text = values.iter().map(i8::to_string).collect::<Vec<_>>().join(",");
            Field { text, values }
        }),
    ]
}

/// Expressions that favour the hours in which clocks change, and that match on many days.
fn fields() -> impl Strategy<Value = [Field; 5]> {
    let mostly_star = |first: i8, last: i8| {
        let star = Field { text: "*".into(), values: (first..=last).collect() };
        prop_oneof![Just(star), field(first, last, last)]
    };
    (field(0, 59, 59), field(0, 3, 23), mostly_star(1, 28), mostly_star(1, 12), mostly_star(0, 7))
        .prop_map(|(minute, hour, mut day, month, weekday)| {
            // Lists and ranges end at 28 so that each date comes, but a star goes on.
            if let Some(step) = day.text.strip_prefix('*') {
                let step = step.trim_start_matches('/').parse().unwrap_or(1);
                day.values = (1..=31).step_by(step).collect();
            }
            [minute, hour, day, month, weekday]
        })
}

fn text(fields: &[Field; 5]) -> String {
    fields.each_ref().map(|field| field.text.as_str()).join(" ")
}

fn needs_both_days([_, _, day, _, weekday]: &[Field; 5]) -> bool {
    day.text.starts_with('*') || weekday.text.starts_with('*')
}

fn matches(fields: &[Field; 5], wall: DateTime) -> bool {
    let [minute, hour, day, month, weekday] = fields;
    let is_day = day.values.contains(&wall.day());
    let is_weekday = weekday.values.iter().any(|n| n % 7 == wall.weekday().to_sunday_zero_offset());
    minute.values.contains(&wall.minute())
        && hour.values.contains(&wall.hour())
        && month.values.contains(&wall.month())
        && if needs_both_days(fields) { is_day && is_weekday } else { is_day || is_weekday }
}

/// When a daemon that wakes each minute starts the job. Like cron, it catches up on the minutes
/// that the clocks skip, and sits out those that they repeat.
fn starts_of_a_daemon(fields: &[Field; 5], zone: &TimeZone, from: i64, to: i64) -> Vec<i64> {
    let wall_at = |second| Offset::UTC.to_datetime(Timestamp::from_second(second).unwrap());
    let shown_at =
        |now| now + i64::from(zone.to_offset(Timestamp::from_second(now).unwrap()).seconds());
    let is_hourly = fields[1].values.len() == 24;
    let mut handled = shown_at(from);
    let mut starts = Vec::new();
    for now in (from + 60..=to).step_by(60) {
        let shown = shown_at(now);
        let first = if is_hourly { shown } else { handled + 60 };
        if (first..=shown).step_by(60).any(|minute| matches(fields, wall_at(minute))) {
            starts.push(now);
        }
        handled = handled.max(shown);
    }
    starts
}

fn seeded(quick: usize, soak: usize) -> ProptestConfig {
    ProptestConfig {
        cases: scale(quick, soak).try_into().unwrap(),
        rng_seed: RngSeed::Fixed(0x5eed + soak_seed()),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

proptest! {
    #![proptest_config(seeded(150, 5000))]

    /// Around a change of the clocks, or the end of February where there is none.
    #[test]
    fn each_scheduled_time_runs_exactly_once_on_early_and_late_hosts(
        fields in fields(),
        zone in select(&ZONES[..]),
        year in 2026..2100,
        month in select(&["03", "07"][..]),
        tolerance in select(&[10, 60, 60, 3600][..]),
        hosts in prop::collection::vec(-1.0..1.0_f64, 1..4),
    ) {
        let calendar = calendar(&text(&fields), zone);
        let rules = TimeZone::get(zone).unwrap();
        let first: Timestamp = format!("{year}-{month}-01T00:00Z").parse().unwrap();
        let change = calendar.zone.next_change(first).unwrap_or(first).as_second();
        let starts = starts_of_a_daemon(&fields, &rules, change - DAY, change + DAY);
        let mut starts: Vec<_> = starts.into_iter().filter_map(system_time).collect();
        let end = system_time(change + DAY).unwrap();
        let scheduled = times_after(&calendar, system_time(change - DAY).unwrap());
        prop_assert_eq!(&scheduled.take_while(|time| *time <= end).collect::<Vec<_>>(), &starts);

        // Each host calls for the times that are nearest to the change. It is early by up to the
        // tolerance, or so late that it is almost early for the next time.
        let passed = starts.partition_point(|time| *time < system_time(change).unwrap());
        starts.truncate(passed + 4);
        starts.drain(..passed.saturating_sub(4));
        let tolerance = Duration::from_secs(tolerance);
        let mut calls = Vec::new();
        for times in starts.windows(3) {
            let before = times[1].duration_since(times[0]).unwrap();
            let after = times[2].duration_since(times[1]).unwrap();
            let earliest = tolerance.min(before / 2);
            let latest = after - tolerance.min(after / 2) - Duration::from_micros(1);
            for host in hosts.iter().chain(&[-1.0, 1.0]) {
                let at = match *host < 0.0 {
                    true => times[1] - earliest.mul_f64(-host),
                    false => times[1] + latest.mul_f64(*host),
                };
                calls.push((at, times[1]));
            }
        }
        calls.sort();
        let mut runs = Vec::new();
        for (at, meant) in calls {
            let period = calendar.scheduled_for(at, tolerance).unwrap();
            prop_assert_eq!(period, meant, "the call at {}", calendar.format(at));
            if runs.last() < Some(&period) {
                runs.push(period);
            }
        }
        prop_assert_eq!(runs, starts.windows(3).map(|times| times[1]).collect::<Vec<_>>());
    }
}

/// What systemd schedules after this time, for an event in its own syntax.
fn systemd_times(event: &str, after: i64, count: usize) -> io::Result<Vec<SystemTime>> {
    let output = Command::new("systemd-analyze")
        .env("TZ", "UTC")
        .args(["calendar", &format!("--base-time=@{after}"), &format!("--iterations={count}")])
        .arg(event)
        .output()?;
    assert!(output.status.success(), "{event}: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    let lines = text.lines().filter(|line| line.contains("Next elapse") || line.contains("Iter"));
    let parsed = lines.map(|line| {
        let words: Vec<_> = line.rsplit(' ').collect();
        time(&format!("{}T{}Z", words[2], words[1]))
    });
    Ok(parsed.collect())
}

/// The values of a field, with commas between them.
fn list(field: &Field) -> String {
    Vec::from_iter(field.values.iter().map(i8::to_string)).join(",")
}

proptest! {
    #![proptest_config(seeded(24, 500))]

    #[test]
    #[ignore = "needs systemd-analyze"]
    fn systemd_schedules_the_same_times_on_ordinary_days(
        mut fields in fields(),
        zone in select(&ZONES[..]),
        after in 1_767_225_600..2_100_000_000_i64,
    ) {
        const COUNT: usize = 12;
        // No clock changes after 4:00, so every day is ordinary from then on.
        fields[1].values = fields[1].values.iter().map(|hour| 4 + hour % 20).collect();
        fields[1].text = list(&fields[1]);
        let [minute, hour, day, month, _] = fields.each_ref().map(list);
        let names = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];
        let weekdays = fields[4].values.iter().map(|day| names[usize::try_from(*day).unwrap()]);
        let weekdays = Vec::from_iter(weekdays).join(",");
        // systemd wants both day fields to match, so "either" takes two events.
        let dates = match needs_both_days(&fields) {
            true => vec![format!("{weekdays} *-{month}-{day}")],
            false => vec![format!("{weekdays} *-{month}-*"), format!("*-{month}-{day}")],
        };
        let mut expected = BTreeSet::new();
        for date in dates {
            let event = format!("{date} {hour}:{minute} {zone}");
            expected.extend(systemd_times(&event, after, COUNT).unwrap());
        }
        let calendar = calendar(&text(&fields), zone);
        let ours = times_after(&calendar, system_time(after).unwrap()).take(COUNT);
        prop_assert_eq!(Vec::from_iter(ours), Vec::from_iter(expected.into_iter().take(COUNT)));
    }
}

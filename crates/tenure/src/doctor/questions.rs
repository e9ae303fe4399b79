//! Asks one server about itself. No command writes, and none takes the server long.

use std::{error::Error as _, str::FromStr, time::Duration};

use tenure_core::{Shown, script::Answer};

use super::facts::{
    Certificate, ClockOffset, Fences, Known, Memory, Monitoring, Persistence, Readings,
};
use crate::{
    clock,
    error::{NodeError, NodeErrorKind},
    node::{Inquiry, info_field},
};

pub(super) struct Questions {
    inquiry: Inquiry,
}

impl Questions {
    pub(super) const fn new(inquiry: Inquiry) -> Self {
        Self { inquiry }
    }

    pub(super) async fn readings(mut self) -> Readings {
        let info = Info(self.ask(&["INFO"]).await.and_then(|reply| lines(&reply)));
        Readings {
            is_connected: true,
            version: info.version(),
            memory: info.memory(),
            replicas: info.number("connected_slaves"),
            certificates: self.certificates(),
            clock: self.clock_offset().await,
            wait_refusal: self.wait_refusal().await,
            fences: self.fences(&info).await,
            persistence: self.persistence(&info).await,
            is_writable_replica: self.setting("replica-read-only").await.map(|it| it == "no"),
            node_timeout: self.node_timeout().await,
        }
    }

    /// Asks a sentinel.
    pub(super) async fn monitoring(mut self, master_name: &str) -> Known<Monitoring> {
        let reply = self.ask(&["SENTINEL", "MASTER", master_name]).await?;
        let number = |name| parsed::<u64>(&member(&reply, name)?);
        Ok(Monitoring {
            down_after: Duration::from_millis(number("down-after-milliseconds")?),
            sentinels: number("num-other-sentinels")?.saturating_add(1),
            quorum: number("quorum")?,
        })
    }

    async fn persistence(&mut self, info: &Info) -> Known<Persistence> {
        let has_log = match info.number("aof_enabled") {
            Ok(enabled) => enabled != 0,
            Err(_) => self.setting("appendonly").await? == "yes",
        };
        if !has_log {
            return Ok(Persistence::NoLog);
        }
        let fsync = self.setting("appendfsync").await?;
        if fsync != "always" {
            return Ok(Persistence::Delayed(fsync));
        }
        let pauses = self.setting("no-appendfsync-on-rewrite").await? == "yes";
        Ok(if pauses { Persistence::ExceptWhileSaving } else { Persistence::Always })
    }

    async fn node_timeout(&mut self) -> Known<Duration> {
        parsed(&self.setting("cluster-node-timeout").await?).map(Duration::from_millis)
    }

    /// A trial needs no acknowledgement, so it does not show this refusal.
    async fn wait_refusal(&mut self) -> Option<String> {
        if self.inquiry.address().replicas == 0 {
            return None;
        }
        let error = self.inquiry.ask(&[b"WAIT", b"0", b"1"]).await.err()?;
        if is_silence(&error) { None } else { Some(reason("WAIT", &error)) }
    }

    async fn clock_offset(&mut self) -> Known<ClockOffset> {
        let sent_us = clock::node_time().wall_us;
        let reply = self.ask(&["TIME"]).await?;
        let answered_us = clock::node_time().wall_us;
        let [seconds, micros] = elements(&reply) else { return Err(UNEXPECTED.into()) };
        let seconds: i64 = parsed(&text(seconds)?)?;
        let micros: i64 = parsed(&text(micros)?)?;
        let server_us = i128::from(seconds) * 1_000_000 + i128::from(micros);
        let offset_us = server_us - i128::from(sent_us.midpoint(answered_us));
        Ok(ClockOffset {
            ms: i64::try_from(offset_us / 1_000).map_err(|_| UNEXPECTED)?,
            error_ms: answered_us.abs_diff(sent_us).div_ceil(2_000),
        })
    }

    /// `SCAN` returns keys in the order of their hashes, so its first pages are a fair sample.
    async fn fences(&mut self, info: &Info) -> Known<Fences> {
        let mut cursor = "0".to_owned();
        let mut sampled = 0_u64;
        let mut fences = Fences::default();
        for _ in 0..SAMPLE_PAGES {
            let reply = self.ask(&["SCAN", &cursor, "COUNT", PAGE_KEYS]).await?;
            let [next, keys] = elements(&reply) else { return Err(UNEXPECTED.into()) };
            for key in elements(keys) {
                sampled += 1;
                if let Answer::Bytes(key) = key
                    && (key.ends_with(b":tenure.fence") || key.ends_with(b":tenure:fence"))
                {
                    fences.keys += 1;
                    fences.bytes += KEY_OVERHEAD + key.len() as u64;
                }
            }
            cursor = text(next)?;
            if cursor == "0" {
                return Ok(fences);
            }
        }
        let all = info.keys_in(self.inquiry.address().database)?;
        let scaled = |part: u64| part.saturating_mul(all).checked_div(sampled).ok_or(UNEXPECTED);
        Ok(Fences { keys: scaled(fences.keys)?, bytes: scaled(fences.bytes)? })
    }

    fn certificates(&self) -> Vec<Certificate> {
        #[cfg(feature = "tls")]
        if let Some(tls) = &self.inquiry.address().tls {
            let now = Duration::from_micros(clock::node_time().wall_us);
            let ends = tls.expiries(self.inquiry.certificates()).into_iter();
            let certificates = ends.map(|(owner, end)| Certificate {
                owner,
                time_left: end.map(|end| end.saturating_sub(now)).map_err(str::to_owned),
            });
            return certificates.collect();
        }
        Vec::new()
    }

    async fn setting(&mut self, name: &str) -> Known<String> {
        member(&self.ask(&["CONFIG", "GET", name]).await?, name)
    }

    async fn ask(&mut self, command: &[&str]) -> Known<Answer> {
        let words: Vec<_> = command.iter().map(|word| word.as_bytes()).collect();
        let name = command.first().copied().unwrap_or_default();
        self.inquiry.ask(&words).await.map_err(|error| reason(name, &error))
    }
}

/// Why a command had no result.
fn reason(command: &str, error: &NodeError) -> String {
    match error.kind() {
        NodeErrorKind::NoPermission => format!("this user may not run {command}"),
        NodeErrorKind::UnknownCommand => format!("the server does not offer {command}"),
        _ if is_silence(error) => format!("the server did not answer {command}"),
        _ => {
            let words = error.source().map(|words| format!(" ({words})")).unwrap_or_default();
            format!("the server refuses {command}{words}")
        }
    }
}

fn is_silence(error: &NodeError) -> bool {
    use NodeErrorKind as Kind;
    matches!(error.kind(), Kind::TimedOut | Kind::Disconnected | Kind::Protocol)
}

/// The reply to `INFO`.
struct Info(Known<String>);

impl Info {
    fn text(&self, name: &str) -> Known<String> {
        let value = info_field(self.0.as_ref()?, name);
        let value = value.ok_or_else(|| format!("the server's INFO has no {name}"))?;
        Ok(Shown::new(value).to_string())
    }

    fn number(&self, name: &str) -> Known<u64> {
        parsed(&self.text(name)?)
    }

    /// Valkey also has a `redis_version`, for old clients.
    fn version(&self) -> Known<String> {
        match self.text("valkey_version") {
            Ok(version) => Ok(format!("Valkey {version}")),
            Err(_) => Ok(format!("Redis {}", self.text("redis_version")?)),
        }
    }

    fn memory(&self) -> Known<Memory> {
        Ok(Memory {
            used: self.number("used_memory")?,
            max: Some(self.number("maxmemory")?).filter(|max| *max > 0),
            policy: self.text("maxmemory_policy")?,
        })
    }

    /// Reads a line such as `db0:keys=7,expires=2`.
    fn keys_in(&self, database: u32) -> Known<u64> {
        let counts = self.text(&format!("db{database}"))?;
        parsed(counts.split(',').find_map(|count| count.strip_prefix("keys=")).ok_or(UNEXPECTED)?)
    }
}

fn elements(reply: &Answer) -> &[Answer] {
    match reply {
        Answer::Array(elements) => elements,
        _ => &[],
    }
}

/// The value of a name, in a list of names and values.
fn member(reply: &Answer, name: &str) -> Known<String> {
    let value = elements(reply).chunks(2).find_map(|pair| match pair {
        [Answer::Bytes(given), value] if given == name.as_bytes() => Some(value),
        _ => None,
    });
    text(value.ok_or_else(|| format!("the server does not show {name}"))?)
}

/// A string, as one plain line.
fn text(reply: &Answer) -> Known<String> {
    match reply {
        Answer::Bytes(bytes) => Ok(Shown::new(bytes).to_string()),
        _ => Err(UNEXPECTED.into()),
    }
}

/// The lines of a string that are text. A path in `INFO` need not be.
fn lines(reply: &Answer) -> Known<String> {
    let Answer::Bytes(bytes) = reply else { return Err(UNEXPECTED.into()) };
    let lines = bytes.split_inclusive(|byte| *byte == b'\n');
    Ok(lines.filter_map(|line| std::str::from_utf8(line).ok()).collect())
}

fn parsed<T: FromStr>(text: &str) -> Known<T> {
    text.parse().map_err(|_| UNEXPECTED.into())
}

const UNEXPECTED: &str = "the server sent an unexpected reply";

/// A sample of 4 000 keys shows a share of a tenth to within about 5 % of it.
const SAMPLE_PAGES: usize = 16;
const PAGE_KEYS: &str = "250";

/// The bytes that a fence key takes beside its name, with its value and its TTL.
const KEY_OVERHEAD: u64 = 110;

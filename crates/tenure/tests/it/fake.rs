//! The part of the protocol that a fake server must know: which script a client requests.

use tenure_core::script;
use tenure_testkit::FakeAnswer;

/// The prefix of the names of scripts that check the server's marker.
const CHECKED: &str = "checked ";

/// A request to run a script.
#[derive(Clone, Debug)]
pub(crate) struct ScriptRequest {
    pub(crate) script: &'static str,
    /// Whether the request also asks if the server may vote.
    is_checked: bool,
    pub(crate) number: String,
    /// The token of an acquisition or a release.
    pub(crate) token: String,
}

impl ScriptRequest {
    /// Reads a command; `None` if it runs no script.
    pub(crate) fn read(command: &[Vec<u8>]) -> Option<Self> {
        let text = |at: usize| Some(String::from_utf8_lossy(command.get(at)?).into_owned());
        if !text(0)?.starts_with("EVAL") {
            return None;
        }
        let named = text(1)?;
        let script = script::ALL.iter().find(|s| s.text == named || s.sha1 == named)?;
        let keys: usize = text(2)?.parse().ok()?;
        Some(Self {
            script: script.name.trim_start_matches(CHECKED),
            is_checked: script.name.starts_with(CHECKED),
            number: text(3 + keys)?,
            token: text(4 + keys).unwrap_or_default(),
        })
    }

    /// The reply with these fields after the request's number, from a server that may vote.
    pub(crate) fn reply(&self, fields: &[&str]) -> Vec<u8> {
        let vote: &[&str] = if self.is_checked { &["eligible", ""] } else { &[] };
        let mut reply = format!("*{}\r\n", 1 + fields.len() + vote.len());
        for field in [self.number.as_str()].iter().chain(fields).chain(vote) {
            reply += &format!("${}\r\n{field}\r\n", field.len());
        }
        reply.into_bytes()
    }

    /// The reply of a correct server.
    pub(crate) fn obeyed(&self) -> FakeAnswer {
        match self.script {
            "release" => self.reply(&["released", &self.token, "nobody"]),
            "acquire" => self.reply(&["granted", "7"]),
            "clock" => self.reply(&["1800000000000000"]),
            other => panic!("the test asks for no {other}"),
        }
        .into()
    }
}

/// Answers the first commands of a connection, as this run of a server.
pub(crate) fn greet(command: &[Vec<u8>], run: &str) -> Option<FakeAnswer> {
    if command.first()? == b"INFO" {
        let info = format!("# Server\r\nredis_version:7.0.15\r\nrun_id:{run}\r\n");
        return Some(format!("${}\r\n{info}\r\n", info.len()).as_str().into());
    }
    if is_kill(command) {
        return Some(":1\r\n".into());
    }
    if is_proof(command) {
        return command.last().map(|channel| proven(channel));
    }
    FakeAnswer::to_handshake(command)
}

/// Greets, and accepts every command.
pub(crate) fn obey(command: &[Vec<u8>]) -> FakeAnswer {
    let asked = || ScriptRequest::read(command).expect("a greeting or a script").obeyed();
    greet(command, "run").unwrap_or_else(asked)
}

/// Its channel receives the message, and no other does.
fn proven(channel: &[u8]) -> FakeAnswer {
    let mut message = format!(">3\r\n$7\r\nmessage\r\n${}\r\n", channel.len()).into_bytes();
    message.extend_from_slice(channel);
    message.extend_from_slice(b"\r\n$0\r\n\r\n*2\r\n:1\r\n:0\r\n");
    message.into()
}

/// The script by which a client verifies that messages reach it: it counts the receivers.
fn is_proof(command: &[Vec<u8>]) -> bool {
    let is_script = ScriptRequest::read(command).is_some();
    command[0] == b"EVAL" && command[1].starts_with(b"local n = redis.call('PUBSUB'") && !is_script
}

pub(crate) fn is_kill(command: &[Vec<u8>]) -> bool {
    command.len() == 4 && command[..3] == [&b"CLIENT"[..], b"KILL", b"ID"]
}

/// All requests for scripts so far.
pub(crate) fn asked(commands: &[Vec<Vec<u8>>]) -> Vec<ScriptRequest> {
    commands.iter().filter_map(|command| ScriptRequest::read(command)).collect()
}

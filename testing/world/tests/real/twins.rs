//! A connection to a real server, and one to its twin in the world.

use std::{
    io::{BufReader, Read, Write},
    thread,
};

use tenure_testkit::{ServerEndpoint, ServerKind};
use tenure_world::World;

use crate::{LIMIT, frame::Frame};

/// A real server, and its twin in a world.
pub(crate) struct Servers<'a> {
    pub(crate) world: &'a World,
    pub(crate) real: tenure_testkit::Server,
    pub(crate) simulated: tenure_world::Server,
}

impl<'a> Servers<'a> {
    pub(crate) fn connect(&self) -> Twins<'a> {
        Twins::to(self.world, &self.real, &self.simulated)
    }

    /// Connects, and switches to RESP3.
    pub(crate) fn greet(&self) -> Twins<'a> {
        let mut twins = self.connect();
        twins.hello("HELLO 3");
        twins
    }

    /// Sends a command to the real server only, which must accept it.
    #[track_caller]
    pub(crate) fn prepare(&self, command: &str) {
        let reply = self.real.cmd(&words(command));
        assert!(reply.error().is_none(), "{command}: {reply:?}");
    }
}

/// Runs a test with a new server of each version.
pub(crate) fn with_each_kind(test: impl Fn(&Servers<'_>)) {
    for kind in ServerKind::ALL {
        let world = World::new();
        let real = tenure_testkit::Server::start(kind);
        test(&Servers { world: &world, real, simulated: world.server() });
    }
}

trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

/// Two connections. When they are dropped, the test fails with all differences between them.
pub(crate) struct Twins<'a> {
    /// What the real one leads to.
    name: String,
    is_imitated: bool,
    /// The real one, and the simulated one.
    streams: [BufReader<Box<dyn Stream + 'a>>; 2],
    /// Texts of real servers, such as ports, each with what the world has in its place.
    names: Vec<(String, String)>,
    last_command: String,
    differences: Vec<String>,
}

impl<'a> Twins<'a> {
    pub(crate) fn to(
        world: &'a World,
        real: &tenure_testkit::Server,
        simulated: &tenure_world::Server,
    ) -> Self {
        // `ServerKind::any` may stand for another version.
        let is_imitated = real.kind() == ServerKind::Redis70 && real.log().contains("version=7.0.");
        Self::at(world, real.kind().name(), is_imitated, real.address(), &simulated.address())
    }

    pub(crate) fn at(
        world: &'a World,
        name: &str,
        is_imitated: bool,
        real: &ServerEndpoint,
        simulated: &str,
    ) -> Self {
        let real = real.connect().unwrap();
        real.set_read_timeout(Some(LIMIT)).unwrap();
        let streams: [Box<dyn Stream>; 2] = [Box::new(real), Box::new(world.raw(simulated))];
        Self {
            name: name.to_owned(),
            is_imitated,
            streams: streams.map(BufReader::new),
            names: Vec::new(),
            last_command: "connecting".to_owned(),
            differences: Vec::new(),
        }
    }

    /// Whether the real server has the version that the world imitates.
    pub(crate) fn is_imitated(&self) -> bool {
        self.is_imitated
    }

    /// Takes the addresses of two servers for equal.
    pub(crate) fn equate(&mut self, real: &tenure_testkit::Server, twin: &tenure_world::Server) {
        self.names.push((format!("127.0.0.1:{}", real.port().unwrap()), twin.address()));
    }

    /// Sends a command, and compares the replies. Returns the real one.
    pub(crate) fn ask(&mut self, command: &str) -> String {
        self.ask_with(command, |_| ())
    }

    /// The same, after `blur` has removed from each reply what may differ.
    pub(crate) fn ask_with(&mut self, command: &str, blur: impl Fn(&mut Frame)) -> String {
        self.send(&words(command));
        self.receive_with(blur).to_string()
    }

    /// The same for a script without arguments.
    pub(crate) fn eval(&mut self, script: &str, keys: &[&str]) -> String {
        self.send(&[&["EVAL", script, &keys.len().to_string()], keys].concat());
        self.receive()
    }

    /// The same for `HELLO`, with the fields that all versions share.
    pub(crate) fn hello(&mut self, command: &str) -> String {
        self.ask_with(command, |reply| reply.keep_fields(&["proto", "mode", "role"]))
    }

    pub(crate) fn send<A: AsRef<[u8]>>(&mut self, words: &[A]) {
        let mut bytes = format!("*{}\r\n", words.len()).into_bytes();
        self.last_command.clear();
        for word in words.iter().map(AsRef::as_ref) {
            bytes.extend([format!("${}\r\n", word.len()).as_bytes(), word, b"\r\n"].concat());
            self.last_command += &format!("{:.70} ", word.escape_ascii().to_string());
        }
        for stream in &mut self.streams {
            stream.get_mut().write_all(&bytes).unwrap();
        }
    }

    /// Compares the next replies or pushes. Returns the real one.
    pub(crate) fn receive(&mut self) -> String {
        self.receive_with(|_| ()).to_string()
    }

    pub(crate) fn receive_with(&mut self, blur: impl Fn(&mut Frame)) -> Frame {
        let mut frames = self.streams.each_mut().map(Frame::read);
        for frame in &mut frames {
            frame.rewrite(&|sign, text| self.comparable(sign, text));
            blur(frame);
        }
        let [real, simulated] = frames;
        if real != simulated {
            let command = &self.last_command;
            self.differences.push(format!("{command}\n   real: {real}\n  world: {simulated}"));
        }
        real
    }

    fn comparable(&self, sign: char, text: &str) -> String {
        let mut text = text.to_owned();
        for (real, simulated) in &self.names {
            text = text.replace(real, simulated);
        }
        if sign != '-' {
            return text;
        }
        // The world does not tell in which line a script has failed.
        let end = if self.is_imitated() { "@user_script:" } else { " " };
        text.split(end).next().unwrap().to_owned()
    }
}

impl Drop for Twins<'_> {
    #[expect(clippy::print_stdout, reason = "a second panic would abort the tests")]
    fn drop(&mut self) {
        let report = format!("{} differs:\n{}", self.name, self.differences.join("\n"));
        if thread::panicking() && !self.differences.is_empty() {
            println!("{report}");
        } else {
            assert!(self.differences.is_empty(), "{report}");
        }
    }
}

pub(crate) fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

//! Whether a connection sends a script as text, or by its SHA-1.

use bytes::BytesMut;
use tenure_core::script::Call;

use crate::node::redis::resp;

/// The form in which a script is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// By `EVAL`.
    Text,
    /// By `EVALSHA`.
    Sha1,
}

impl Form {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::Text => "eval",
            Self::Sha1 => "evalsha",
        }
    }
}

/// What one connection knows about the server's scripts.
#[derive(Debug, Default)]
pub(super) struct Scripts {
    /// The SHA-1 of each script that was sent as text.
    loaded: Vec<&'static str>,
    /// A form that the user may not use or that the server does not know, with the server's error.
    refused: Option<(Form, String)>,
}

impl Scripts {
    /// Writes a script by its SHA-1, but as text the first time. Otherwise a server without the
    /// script would answer out of order with the requests behind it.
    pub(super) fn write(
        &mut self,
        call: &Call<'_>,
        may_send_messages: bool,
        out: &mut BytesMut,
    ) -> Form {
        let script = if may_send_messages { call.script } else { call.script.without_messages() };
        let is_loaded = self.loaded.contains(&script.sha1);
        let form = match self.refused {
            Some((Form::Sha1, _)) => Form::Text,
            Some((Form::Text, _)) => Form::Sha1,
            None if is_loaded => Form::Sha1,
            None => Form::Text,
        };
        if form == Form::Text && !is_loaded {
            self.loaded.push(script.sha1);
        }
        match form {
            Form::Text => resp::encode_call(out, ["EVAL", script.text], call),
            Form::Sha1 => resp::encode_call(out, ["EVALSHA", script.sha1], call),
        }
        form
    }

    /// Whether the server accepts the text of a script.
    pub(super) fn can_load(&self) -> bool {
        !matches!(self.refused, Some((Form::Text, _)))
    }

    /// Records that the server has lost its scripts.
    pub(super) fn forget(&mut self) {
        self.loaded.clear();
    }

    pub(super) fn record_refusal(&mut self, form: Form, words: String) {
        self.refused = Some((form, words));
    }

    /// Returns the server's error for the refused form, and lets the next request try it again.
    pub(super) fn take_refusal(&mut self) -> Option<String> {
        self.refused.take().map(|(_, words)| words)
    }
}

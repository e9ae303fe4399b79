//! The names of the proxies that refuse commands. They run on the Linux side.

/// The restrictions that places of the contract have.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Restriction {
    OldProtocol,
    AnswersInResp2,
    NoChannels,
    ChecksScripts,
}

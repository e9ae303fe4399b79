//! The proxy that refuses commands.

use tenure_testkit::{Raw, Refusal, RefusingProxy, Server, ServerKind};

#[test]
fn refusals_come_in_their_turn() {
    for kind in ServerKind::ALL {
        let server = Server::builder(kind).password("secret").start();
        let refuser = RefusingProxy::to(&server, |command| match command.first()?.as_slice() {
            b"HELLO" => Some(Refusal::unknown(command)),
            b"ECHO" => Some(Refusal::Instead(vec![b"PING".to_vec()])),
            b"QUIT" => Some(Refusal::Close),
            _ => None,
        });
        let mut raw = Raw::connect(refuser.address());
        assert_eq!(format!("{:?}", raw.cmd(&["HELLO", "3"])), "-ERR unknown command 'HELLO'");
        assert!(raw.cmd(&["AUTH", "secret"]).is_ok());
        assert_eq!(raw.cmd(&["ECHO", "x"]).text(), Some("PONG"));
        assert_eq!(raw.cmd(&["INCR", "x"]).int(), 1);
        raw.try_cmd(&["QUIT"]).unwrap_err();
    }
}

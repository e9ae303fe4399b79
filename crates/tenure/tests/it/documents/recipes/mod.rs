//! The recipes of the guide to Rust, in the trouble that they are for.

#![expect(unused_qualifications, reason = "each printed snippet has its own imports")]

use redis::AsyncConnectionConfig;
use tenure_testkit::Server;
use tokio::io::{self, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::servers::private;

// As a module, it would need `pub`, and rustfmt would change it.
include!("printed.rs");

const LOCK: &str = "{stock:7}:lock";
const PENDING: u16 = 504;

fn without_comments(text: &str) -> String {
    let lines = text.lines().map(|line| line.split_once("// ").map_or(line, |(code, _)| code));
    lines.flat_map(str::split_whitespace).collect()
}

#[test]
fn the_guide_prints_the_tested_recipes() {
    let tested = without_comments(include_str!("printed.rs"));
    for page in [
        include_str!("../../../../../../docs/rust.md"),
        include_str!("../../../../../../docs/zh-CN/rust.md"),
    ] {
        let printed: String =
            page.split("```").filter_map(|it| it.strip_prefix("rust\n")).collect();
        assert_eq!(without_comments(&printed), tested);
    }
}

fn start_shop() -> (Server, tenure::Client) {
    let server = private().start();
    server.cmd(&["SET", "stock:7", "5"]);
    let client = tenure::Client::connect(&server.url()).unwrap();
    (server, client)
}

/// Has no timeouts, since a busy host would exceed the default ones.
async fn open(url: &str) -> MultiplexedConnection {
    let config =
        AsyncConnectionConfig::new().set_connection_timeout(None).set_response_timeout(None);
    let client = redis::Client::open(url).unwrap();
    client.get_multiplexed_async_connection_with_config(&config).await.unwrap()
}

#[derive(Clone, Copy, Debug)]
enum Trouble {
    LostReply,
    LostLease,
}

/// Serves one connection, and causes the trouble between a stored order and its reply.
async fn relay(listener: TcpListener, server: &Server, trouble: Trouble) {
    let (mut near, _) = listener.accept().await.unwrap();
    let mut far = TcpStream::connect(server.url().replace("redis://", "")).await.unwrap();
    let (mut from_client, mut to_client) = near.split();
    let (mut from_server, mut to_server) = far.split();
    let replies = async {
        let mut reply = Vec::new();
        while from_server.read_buf(&mut reply).await.unwrap() > 0 {
            if server.cmd(&["EXISTS", "{stock:7}:orders"]).int() == 1 {
                match trouble {
                    Trouble::LostReply => return,
                    Trouble::LostLease => server.cmd(&["DEL", LOCK]),
                };
            }
            to_client.write_all(&reply).await.unwrap();
            reply.clear();
        }
    };
    tokio::select! {
        _ = io::copy(&mut from_client, &mut to_server) => {}
        () = replies => {}
    }
}

#[tokio::test]
async fn a_stored_order_is_pending_after_an_error_and_its_retry_sells_nothing_more() {
    for trouble in [Trouble::LostReply, Trouble::LostLease] {
        let (server, client) = start_shop();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("redis://{}", listener.local_addr().unwrap());
        let sale = async { deduct(&client, &mut open(&url).await, "a").await };
        let (sold, ()) = tokio::join!(sale, relay(listener, &server, trouble));
        assert_eq!(http_status(&sold.unwrap_err()), PENDING, "{trouble:?}");

        let mut data = open(&server.url()).await;
        assert!(deduct(&client, &mut data, "a").await.unwrap());
        let left: i64 = redis::cmd("GET").arg("stock:7").query_async(&mut data).await.unwrap();
        assert_eq!(left, 4, "{trouble:?}");
    }
}

#[tokio::test]
async fn an_unconfirmed_release_does_not_turn_sold_out_into_a_success() {
    let (server, client) = start_shop();
    let lock = client.lock(LOCK);
    let sold_out = lock.run_fallible(async |_| {
        server.cmd(&["ACL", "SETUSER", "default", "-del"]);
        Ok(false)
    });
    let error = sold_out.await.unwrap_err();
    assert!(matches!(error, WorkError::Lock(RunError::Release { .. })), "{error}");
    assert_eq!(http_status(&error), PENDING);
}

#[tokio::test]
async fn work_that_failed_or_never_began_is_not_pending() {
    let client = tenure::Client::connect("memory://").unwrap();
    let lock = client.lock(LOCK).max_wait(Duration::ZERO);
    let status = async || {
        let failed = lock.run_fallible(async |_| Ok("many".parse::<u32>()?)).await;
        http_status(&failed.unwrap_err())
    };
    assert_eq!(status().await, 500);
    let _guard = lock.acquire().await.unwrap();
    assert_eq!(status().await, 409);
    client.close().await.unwrap();
    assert_eq!(status().await, 503);
}

#[tokio::test]
async fn a_stop_finishes_the_running_job_and_leaves_the_others_queued() {
    let (server, client) = start_shop();
    let mut data = open(&server.url()).await;
    let stopping = AtomicBool::new(false);
    let mut queue = vec!["c", "b", "a"];
    let lock = client.lock("job");
    let run_next_job = async || {
        let order = queue.pop().unwrap();
        let job = lock.run_fallible(async |_| {
            stopping.store(true, Ordering::Relaxed);
            Ok(deduct(&client, &mut data, order).await?)
        });
        assert!(job.await.unwrap());
    };
    work_until(&stopping, client.clone(), run_next_job).await.unwrap();
    assert_eq!(queue, ["c", "b"]);
    assert_eq!(server.cmd(&["EXISTS", "job", LOCK]).int(), 0);
}

#[tokio::test]
async fn the_sale_works_with_the_prefix_and_the_users_for_production() {
    let checklist = include_str!("../../../../../../docs/production.md");
    let prefix = checklist.split_whitespace().find_map(|it| it.strip_prefix("TENURE_PREFIX="));
    for page in [
        include_str!("../../../../../../docs/acl.md"),
        include_str!("../../../../../../docs/zh-CN/acl.md"),
    ] {
        let (server, _) = start_shop();
        for block in page.split("```").filter(|it| it.starts_with("text\nACL SETUSER")) {
            let words: Vec<_> = block.split_whitespace().skip(1).collect();
            assert!(server.cmd(&words).is_ok(), "{block}");
        }
        let url_of = |user| server.url().replace("://", &format!("://{user}:password@"));
        let client = tenure::Client::connect(&url_of("app")).unwrap().with_prefix(prefix.unwrap());
        let mut data = open(&url_of("shop")).await;
        assert!(deduct(&client, &mut data, "a").await.unwrap());
    }
}

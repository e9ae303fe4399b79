//! The commands that the script permits, and their arguments.

use super::*;

/// A use of each write that changes the data of [`DATA`].
const WRITES: &str = "\
    SET text new PX 500,SETEX text 5 new,PSETEX text 500 new,SETNX new 1,APPEND text 0,\
    SETBIT text 0 1,INCR text,DECR text,INCRBY text 9007199254740993,DECRBY text 2,\
    INCRBYFLOAT text 0.5,DEL text,UNLINK text,EXPIRE text 5 LT,PEXPIRE text 500,\
    EXPIREAT text 1900000000,PEXPIREAT text 1900000000000,PERSIST text,HSET hash b 2 c 3,\
    HSETNX hash b 2,HMSET hash b 2,HDEL hash a,HINCRBY hash a 2,HINCRBYFLOAT hash a 0.5,\
    LPUSH list x y,RPUSH list x,LPOP list 2,RPOP list,LREM list 0 b,LSET list 0 x,LTRIM list 0 1,\
    SADD set 3 4,SREM set 1,ZADD zset NX 3 c,ZINCRBY zset 2 a,ZREM zset a,\
    ZREMRANGEBYRANK zset 0 0,ZREMRANGEBYSCORE zset 2 +inf,XADD stream * a 3,XACK stream group 1-1,\
    XDEL stream 1-1,XTRIM stream MAXLEN 1";

const READS: &str = "\
    GET text,GET missing,GETBIT text 2,EXISTS text,TYPE hash,TTL text,PTTL text,HGET hash a,\
    HMGET hash missing a,HGETALL hash,HEXISTS hash a,HLEN hash,LINDEX list 1,LLEN list,\
    LRANGE list 0 -1,SCARD set,SISMEMBER set 1,SMEMBERS set,ZCARD zset,ZCOUNT zset 1 1,\
    ZRANGE zset 0 -1 WITHSCORES,ZRANGEBYSCORE zset 1 2 LIMIT 1 1,ZRANK zset b,ZSCORE zset b,\
    XLEN stream,XRANGE stream - +,SMISMEMBER set 2 3 1,SMISMEMBER missing 1";

const DATA: &str = "\
    SET text 7 EX 60,HSET hash a 1,RPUSH list a b c,SADD set 1 2,ZADD zset 1 a 2 b,\
    XADD stream 1-1 a 1,XADD stream 2-1 a 2,XGROUP CREATE stream group 0,\
    XREADGROUP GROUP group reader STREAMS stream >";

fn fill(node: &mut Node) {
    hold(node);
    for line in DATA.split(',') {
        run(node, line);
    }
}

/// The names that the script lists when it refuses a command in such a call.
fn listed(node: &mut Node, call: fn(&str) -> Guarded) -> Vec<String> {
    let reply = call("NONSENSE key").run(node);
    let (_, names) = reply.error().unwrap().split_once("of one key: ").unwrap();
    names.split(", ").map(str::to_owned).collect()
}

fn names_in(lines: &str) -> Vec<&str> {
    let mut names: Vec<_> = lines.split(',').map(|line| line.split(' ').next().unwrap()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

fn commit_of(line: &str) -> Guarded {
    Guarded::commit(&[line])
}

#[test]
fn each_listed_write_does_what_it_does_without_the_script() {
    while_held(|node| {
        let kind = node.server.kind();
        assert_eq!(listed(node, commit_of), names_in(WRITES));
        for line in WRITES.split(',') {
            let key = line.split(' ').nth(1).unwrap();
            let content = |node: &mut Node| [node.cmd(&["DUMP", key]), node.cmd(&["PTTL", key])];
            fill(node);
            let before = content(node);
            run(node, line);
            let expected = content(node);
            assert_ne!(expected, before, "{kind}: {line} shows nothing");

            fill(node);
            assert_eq!(commit_of(line).run(node), COMMITTED, "{kind}: {line}");
            assert_eq!(content(node), expected, "{kind}: {line}");
        }
    });
}

#[test]
fn each_listed_read_replies_as_it_does_without_the_script() {
    while_held(|node| {
        let kind = node.server.kind();
        assert_eq!(listed(node, Guarded::read), names_in(READS));
        fill(node);
        let before = digest(node);
        for line in READS.split(',') {
            assert_eq!(Guarded::read(line).run(node), run(node, line), "{kind}: {line}");
        }
        assert_eq!(digest(node), before, "{kind}");
    });
}

/// A wrong count that only the server noticed would leave the earlier writes of its commit applied.
#[test]
fn the_script_counts_arguments_as_the_server_does() {
    while_held(|node| {
        let kind = node.server.kind();
        // Without the lock, a call that passes the check of its commands gets NOLOCK.
        node.reset();
        let writes = listed(node, commit_of).into_iter().map(|name| (name, "write"));
        let reads = listed(node, Guarded::read).into_iter().map(|name| (name, "readonly"));
        for (name, flag) in writes.chain(reads) {
            let info = node.cmd(&["COMMAND", "INFO", &name]);
            let [_, arity, flags, first_key, last_key, ..] = info.array()[0].array() else {
                panic!("{kind}: {name}: {info:?}");
            };
            let has = |flag| flags.array().iter().any(|it| it.text() == Some(flag));
            assert!(has(flag) && !has("movablekeys") && !has("blocking"), "{kind}: {name}");
            assert_eq!(first_key.int(), 1, "{kind}: {name}");

            for count in 0..6 {
                let length = i64::try_from(count).unwrap() + 2;
                let fits = length == arity.int() || arity.int() < 0 && length >= -arity.int();
                let is_valid = fits && (last_key.int() == 1 || count == 0);
                let line = format!("{name} key{}", " 1".repeat(count));
                let call = if flag == "write" { commit_of(&line) } else { Guarded::read(&line) };
                let reply = call.run(node);
                let error = reply.error().unwrap();
                // Redis 7.2 has added an option, and a read that fails changes nothing.
                let is_newer_form = name == "ZRANK" && count > 1;
                let expected = if is_valid || is_newer_form { "NOLOCK" } else { "wrong number" };
                assert!(error.contains(expected), "{kind}: {line}: {error}");
            }
        }
    });
}

#[test]
fn the_commands_of_a_commit_run_in_order_with_names_in_any_case() {
    while_held(|node| {
        let commit =
            Guarded::commit(&["set log a", "Decr stock", "APPEND log b", "rpush sold 1 2"]);
        assert_eq!(commit.run(node), COMMITTED);
        assert_eq!(Guarded::read("get log").run(node).text(), Some("ab"));
        assert_eq!((stock(node), run(node, "LLEN sold").int()), (9, 2));
    });
}

#[test]
fn keys_and_values_may_have_any_bytes() {
    while_held(|node| {
        let all_bytes: Vec<u8> = (0..=u8::MAX).collect();
        let samples = [all_bytes, Vec::new(), b"007".to_vec(), b"1e3".to_vec()];
        for (id, bytes) in (1..).zip(samples) {
            let commands = vec![vec![b"SET".to_vec(), bytes.clone(), bytes.clone()]];
            let commit = Guarded { commands, id: Some(id), ..Guarded::commit(&[]) };
            assert_eq!(commit.run(node), COMMITTED);

            let get = vec![b"GET".to_vec(), bytes.clone()];
            assert_eq!(node.cmd(&get), Value::Bulk(bytes.clone()));
            let read = Guarded { commands: vec![get], id: None, ..commit };
            assert_eq!(read.run(node), Value::Bulk(bytes));
        }
    });
}

#[test]
fn a_command_may_have_7000_arguments_and_a_commit_more() {
    while_held(|node| {
        let push = |count| format!("RPUSH list{}", " x".repeat(count));
        let too_long = Guarded::commit(&["DECR stock", &push(7_001)]);
        too_long.assert_refused(node, "NOTALLOWED command 2 (RPUSH) has more than 7000 arguments");

        assert_eq!(Guarded::commit(&[&push(7_000), &push(7_000)]).run(node), COMMITTED);
        assert_eq!(run(node, "LLEN list").int(), 14_000);
        let many = Guarded { id: Some(2), ..Guarded::commit(&vec!["INCR stock"; 9_000]) };
        assert_eq!(many.run(node), COMMITTED);
        assert_eq!(stock(node), 9_010);
    });
}

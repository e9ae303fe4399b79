//! The faults that only an update meets, and the check of what updates leave behind.

use std::thread::sleep;

use tenure_testkit::{Process, Server, Tool, Value};

use super::Shop;
use super::books::{LOCK, SALES};
use super::seller::Checkpoint::Deciding;
use super::seller::{Interruption, Seller, TTL};
use super::tap::Tap;
use crate::releases;
use crate::runs::run::wait_until;
use crate::runs::stage::order;

/// Strikes the updates of one seller.
pub(super) fn disturb(shop: &Shop<'_>, seller: &Seller) {
    flush_scripts(shop, seller);
    for how in Interruption::ALL {
        interrupt_function(shop, seller, how);
    }
    let Some(tap) = &seller.tap else { return };
    delay_reply(shop, seller, tap);
    for how in Interruption::ALL {
        interrupt_before_the_finish_arrives(shop, seller, tap, how);
        interrupt_before_the_reply_arrives(shop, seller, tap, how);
    }
    hand_over_to_released_command(shop, seller);
}

/// Catches the seller in its function, and makes its key outlast the case. So unless a renewal
/// shortens that time again, the sale goes on only if the update releases the lock.
fn catch_with_lasting_key(shop: &Shop<'_>, seller: &Seller) {
    seller.catch(Deciding);
    primary(shop).cmd(&["EXPIRE", LOCK, "3600"]);
}

/// The server forgets all scripts before the finish, and the next early read.
fn flush_scripts(shop: &Shop<'_>, seller: &Seller) {
    catch_with_lasting_key(shop, seller);
    order(primary(shop), "SCRIPT FLUSH");
    seller.finish_sale();
    seller.wait_for_a_sale();
}

/// Nothing may be written, although the function returns its writes if it still can.
fn interrupt_function(shop: &Shop<'_>, seller: &Seller, how: Interruption) {
    catch_with_lasting_key(shop, seller);
    seller.interrupt(how);
    seller.wait_for_a_sale();
}

/// The finish has stored the sale and passed the lock on, but its reply comes after the lease's
/// end. Meanwhile the seller's renewals find another holder, which must not count as a loss.
fn delay_reply(shop: &Shop<'_>, seller: &Seller, tap: &Tap) {
    seller.catch(Deciding);
    tap.withhold_reply(SALES, || seller.let_go());
    shop.wait_for_sales();
    sleep(TTL);
    tap.deliver();
    seller.wait_for_a_sale();
}

/// The client must release the lock by another request. The finish arrives when the lock has moved
/// on, and would undo the successors' deductions.
fn interrupt_before_the_finish_arrives(
    shop: &Shop<'_>,
    seller: &Seller,
    tap: &Tap,
    how: Interruption,
) {
    catch_with_lasting_key(shop, seller);
    tap.withhold_request(Some(SALES), || seller.let_go_until(how));
    seller.finish_sale();
    shop.wait_for_sales();
    tap.deliver();
    seller.wait_for_a_sale();
}

/// The sale is stored, so the interruption must not be reported as a refusal or a loss.
fn interrupt_before_the_reply_arrives(
    shop: &Shop<'_>,
    seller: &Seller,
    tap: &Tap,
    how: Interruption,
) {
    seller.catch(Deciding);
    tap.withhold_reply(SALES, || seller.let_go_until(how));
    seller.finish_sale();
    tap.deliver();
    shop.wait_for_sales();
    seller.wait_for_a_sale();
}

/// The last release's engine in Rust waits among the sellers, whose finishes may hand it the lock.
fn hand_over_to_released_command(shop: &Shop<'_>, seller: &Seller) {
    let released = Tool::new(releases::LAST, releases::command().expect("the release's command"));
    let mut command = released.command(&shop.site.servers.url());
    command.args(["run", "--wait", "60s", "--label", RELEASED_LABEL, LOCK, "--", "true"]);
    seller.catch(Deciding);
    let mut waiter = Process::spawn(&mut command);
    // On a busy host, the seller may lose its lease, and the command is then served at once.
    wait_until("the command waits", || is_queued(shop, RELEASED_LABEL) || waiter.has_ended());
    seller.let_go();
    waiter.wait().code(0);
}

fn is_queued(shop: &Shop<'_>, label: &str) -> bool {
    let queue = primary(shop).cmd(&["ZRANGE", QUEUE, "0", "-1"]);
    queue.array().iter().filter_map(Value::text).any(|entry| entry.contains(label))
}

/// Shows that the updates hand the lock over with their finishes, which alone ring the bell.
pub(super) fn wait_for_the_bell(shop: &Shop<'_>) {
    wait_until("the bell rings", || primary(shop).cmd(&["EXISTS", BELL]).int() == 1);
}

/// Fails if the lock or its bell would outlast the sellers, which must have ended.
pub(super) fn check_leftovers(shop: &Shop<'_>) -> Result<(), String> {
    for (key, longest_ms) in [(LOCK, LONGEST_LOCK_MS), (BELL, LONGEST_BELL_MS)] {
        match primary(shop).cmd(&["PTTL", key]).int() {
            NO_KEY => {}
            ttl_ms if (0..=longest_ms).contains(&ttl_ms) => {}
            ttl_ms => return Err(format!("{key} is left behind, with a PTTL of {ttl_ms}")),
        }
    }
    Ok(())
}

fn primary<'a>(shop: &Shop<'a>) -> &'a Server {
    shop.site.servers.primary_of(LOCK)
}

const QUEUE: &str = "{soak}lock:tenure:queue";
const BELL: &str = "{soak}lock:tenure:commit.bell";
const RELEASED_LABEL: &str = "released-command";

/// What `PTTL` answers for a missing key.
const NO_KEY: i64 = -2;

/// As in `finish.lua`.
const LONGEST_BELL_MS: i64 = 1_000;

/// A killed seller leaves its lease, or a provisional grant, which lasts up to a second.
const LONGEST_LOCK_MS: i64 = 1_000;

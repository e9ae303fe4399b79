//! Slots that move under holders and waiters.

use tenure_testkit::{Cluster, ServerKind, unique_key};

use super::{listen_at, lock};
use crate::{LIMIT, LONG, servers::with_each_kind, wait::line::Line};

#[test]
fn waiters_keep_their_order_through_both_kinds_of_migration() {
    with_each_kind(|kind| {
        let cluster = Cluster::builder(kind).replicas(0).start();
        for is_atomic in [false, kind != ServerKind::Redis70] {
            let key = unique_key("order");
            let guard = lock(&cluster.url(), &key).acquire_within(LIMIT).unwrap();
            let mut line = Line::before(lock(&cluster.url(), &key));
            for _ in 0..4 {
                line.join(&lock(&cluster.url(), &key));
            }
            if is_atomic {
                cluster.migrate_atomically(&key);
            } else {
                let migration = cluster.begin_migration(&key);
                // This renewal declares the fence key, too, which is still at the source.
                migration.move_key(&key);
                guard.extend(2 * LONG).unwrap();
                migration.finish();
            }
            listen_at(cluster.primary_of(&key), &key, 4);
            guard.release().unwrap();
            line.was_served_in_order();
        }
    });
}

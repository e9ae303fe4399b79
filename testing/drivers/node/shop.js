// The work `sell` of a sale, with plain commands.

// As long as a commit of tenure waits.
const REPLICA_WAIT = 1000;

/** Sells one item through an ioredis client. */
export async function deduct(redis, shop, orderId) {
  if (await redis.sismember(shop.orders, orderId)) {
    throw new Error("the order is not new");
  }
  const left = Number(await redis.get(shop.stock));
  if (left <= 0) {
    throw new Error("sold out");
  }
  const writes = redis.pipeline().multi();
  writes.set(shop.stock, left - 1);
  writes.sadd(shop.orders, orderId);
  // This only ends the transaction. The second `exec` sends the pipeline.
  writes.exec();
  if (shop.replicas > 0) {
    writes.wait(shop.replicas, REPLICA_WAIT);
  }
  const replies = await writes.exec();
  for (const [error] of replies) {
    if (error) {
      throw error;
    }
  }
  const [, lastReply] = replies.at(-1);
  if (shop.replicas > 0 && lastReply < shop.replicas) {
    throw new Error("too few replicas have the sale");
  }
}

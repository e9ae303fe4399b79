import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RBucket;
import org.redisson.api.RFencedLock;
import org.redisson.api.RLock;
import org.redisson.api.RPermitExpirableSemaphore;
import org.redisson.api.RReadWriteLock;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Holds locks with Redisson. ../README.md describes the orders. */
public final class Main {
    private static RedissonClient client;
    private static long ttl;
    private static boolean isFenced;
    /** The lease time of a try, which turns the watchdog off, or -1. */
    private static long leaseTime;
    /** The fencing token of the last acquisition of each key. */
    private static final Map<String, Long> TOKENS = new HashMap<>();
    private static final Set<String> KEYS_WITH_PERMITS = new HashSet<>();
    /** What the workers of a loop take, and the number in the order that chose it. */
    private static String usage = "exclusive";
    private static int usageNumber;

    /** Takes a worker's nth hold, and returns what releases it. */
    private interface Taker {
        Runnable take(int nth) throws InterruptedException;
    }

    public static void main(String[] args) {
        Config config = new Config();
        ttl = Long.parseLong(args[2]);
        config.setLockWatchdogTimeout(ttl);
        setServers(config, args[1]);
        isFenced = args[0].equals("redisson-fenced");
        leaseTime = args[0].equals("redisson-leased") ? ttl : -1;
        client = Redisson.create(config);
        Scanner orders = new Scanner(System.in);
        while (orders.hasNextLine()) {
            String answer;
            try {
                answer = obey(orders.nextLine().split(" "));
            } catch (Exception e) {
                answer = "failed " + String.valueOf(e.getMessage()).replace("\n", "; ");
            }
            System.out.println(answer);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void setServers(Config config, String servers) {
        String[] parts = servers.replaceFirst(".*://", "").split("\\?master_name=");
        String[] hosts = parts[0].split(",");
        if (parts.length == 1) {
            config.useSingleServer().setAddress("redis://" + hosts[0]);
            return;
        }
        // By default, each acquisition then waits for the replicas (checkLockSyncedSlaves).
        var sentinels = config.useSentinelServers().setMasterName(parts[1]);
        for (String host : hosts) {
            sentinels.addSentinelAddress("redis://" + host);
        }
    }

    private static String obey(String[] words) throws Exception {
        RLock lock = isFenced ? client.getFencedLock(words[1]) : client.getLock(words[1]);
        switch (words[0]) {
            case "try":
                return lock.tryLock(0, leaseTime, TimeUnit.MILLISECONDS) ? "held" : "busy";
            case "acquire":
                if (lock instanceof RFencedLock fenced) {
                    TOKENS.put(words[1], fenced.lockAndGetToken());
                } else {
                    lock.lock();
                }
                return "held";
            case "fence":
                return "fence " + TOKENS.get(words[1]);
            case "extend":
                // The library renews by itself.
                return lock.isHeldByCurrentThread() ? "extended" : "refused";
            case "release":
                return release(lock) ? "released" : "refused";
            case "use":
                usage = words[1];
                usageNumber = Integer.parseInt(words[2]);
                return "set";
            case "loop":
                return loop(words);
            default:
                throw new IllegalArgumentException("unknown order " + words[0]);
        }
    }

    private static boolean release(RLock lock) {
        try {
            lock.unlock();
            return true;
        } catch (IllegalMonitorStateException e) {
            return false;
        }
    }

    /** Workers acquire and release, beside those of other programs, until the time is over. */
    private static String loop(String[] words) throws Exception {
        int workers = Integer.parseInt(words[3]);
        long hold = Long.parseLong(words[4]);
        long start = System.nanoTime();
        long end = start + Long.parseLong(words[5]) * 1_000_000;
        Callable<Void> use = () -> {
            if (words[2].equals("-")) {
                Thread.sleep(hold);
            } else {
                count(client.getBucket(words[2], StringCodec.INSTANCE), hold);
            }
            return null;
        };
        var pool = Executors.newFixedThreadPool(workers);
        List<Future<String>> all = IntStream.range(0, workers)
                .mapToObj(worker -> taker(words[1].replace("#", String.valueOf(worker)), worker))
                .map(taker -> pool.submit(() -> work(taker, use, start, end)))
                .collect(Collectors.toList());
        pool.shutdown();
        StringBuilder figures = new StringBuilder("figures");
        for (Future<String> one : all) {
            figures.append(' ').append(one.get());
        }
        return figures.toString();
    }

    private static Taker taker(String key, int worker) {
        switch (usage) {
            case "exclusive":
                RLock lock = client.getLock(key);
                return nth -> take(lock);
            case "semaphore":
                RPermitExpirableSemaphore semaphore = client.getPermitExpirableSemaphore(key);
                // Once in each program, so that setting up does not count as the holds' work.
                if (KEYS_WITH_PERMITS.add(key)) {
                    semaphore.trySetPermits(usageNumber);
                }
                return nth -> {
                    String permit = semaphore.acquire(ttl, TimeUnit.MILLISECONDS);
                    return () -> semaphore.release(permit);
                };
            case "read-write":
                RReadWriteLock both = client.getReadWriteLock(key);
                RLock read = both.readLock();
                RLock write = both.writeLock();
                return nth -> take((worker + nth) % (usageNumber + 1) < usageNumber ? read : write);
            default:
                throw new IllegalArgumentException("unknown usage " + usage);
        }
    }

    private static Runnable take(RLock lock) {
        lock.lock();
        return lock::unlock;
    }

    /** Adds one to a number in three steps, which would lose updates of another holder. */
    private static void count(RBucket<String> counter, long hold) throws InterruptedException {
        String count = counter.get();
        Thread.sleep(hold);
        counter.set(String.valueOf(count == null ? 1 : Long.parseLong(count) + 1));
    }

    /** Returns three times for each hold. The last acquisition ended after the time. */
    private static String work(Taker taker, Callable<Void> use, long start, long end)
            throws Exception {
        List<long[]> times = new ArrayList<>();
        for (long asked = start; ; asked = System.nanoTime()) {
            Runnable release = taker.take(times.size());
            long acquired = System.nanoTime();
            use.call();
            long used = System.nanoTime();
            release.run();
            times.add(new long[] {acquired - asked, used - acquired, System.nanoTime() - used});
            if (acquired >= end) {
                return times.stream()
                        .map(hold -> hold[0] + ":" + hold[1] + ":" + hold[2])
                        .collect(Collectors.joining(","));
            }
        }
    }
}

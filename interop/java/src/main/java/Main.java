import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.redisson.Redisson;
import org.redisson.api.RBucket;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Holds locks with Redisson. ../README.md describes the orders. */
public final class Main {
    private static RedissonClient client;

    public static void main(String[] args) {
        Config config = new Config();
        config.setLockWatchdogTimeout(Long.parseLong(args[2]));
        config.useSingleServer().setAddress("redis://" + args[1].split(",")[0]);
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

    private static String obey(String[] words) throws Exception {
        RLock lock = client.getLock(words[1]);
        switch (words[0]) {
            case "try":
                return lock.tryLock() ? "held" : "busy";
            case "acquire":
                lock.lock();
                return "held";
            case "extend":
                // The library renews by itself.
                return lock.isHeldByCurrentThread() ? "extended" : "refused";
            case "release":
                return release(lock) ? "released" : "refused";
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
                .mapToObj(worker -> client.getLock(words[1].replace("#", String.valueOf(worker))))
                .map(lock -> pool.submit(() -> work(lock, use, start, end)))
                .collect(Collectors.toList());
        pool.shutdown();
        StringBuilder figures = new StringBuilder("figures");
        for (Future<String> one : all) {
            figures.append(' ').append(one.get());
        }
        return figures.toString();
    }

    /** Adds one to a number in three steps, which would lose updates of another holder. */
    private static void count(RBucket<String> counter, long hold) throws InterruptedException {
        String count = counter.get();
        Thread.sleep(hold);
        counter.set(String.valueOf(count == null ? 1 : Long.parseLong(count) + 1));
    }

    /** Returns three times for each hold. The last acquisition ended after the time. */
    private static String work(RLock lock, Callable<Void> use, long start, long end)
            throws Exception {
        List<long[]> times = new ArrayList<>();
        for (long asked = start; ; asked = System.nanoTime()) {
            lock.lock();
            long acquired = System.nanoTime();
            use.call();
            long used = System.nanoTime();
            lock.unlock();
            times.add(new long[] {acquired - asked, used - acquired, System.nanoTime() - used});
            if (acquired >= end) {
                return times.stream()
                        .map(hold -> hold[0] + ":" + hold[1] + ":" + hold[2])
                        .collect(Collectors.joining(","));
            }
        }
    }
}

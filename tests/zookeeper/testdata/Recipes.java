import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;

/**
 * A Curator program that a test controls through standard input. Usage: Recipes.java HOSTS recipes|lock
 *
 * <p>It exits with status 1 as soon as a session is lost or a recipe violates its guarantee.
 */
public class Recipes {
    static final int CLIENTS = 3;
    static final int SESSION_TIMEOUT_MS = 15_000;
    static final Scanner commands = new Scanner(System.in);

    interface Step {
        void run() throws Exception;
    }

    public static void main(String[] args) {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        try {
            if (args[1].equals("lock")) {
                lockOnRequest(connect(args[0]));
            } else if (args[1].equals("recovery")) {
                lockAgainAfterALoss(args[0]);
            } else {
                new Recipes().run(args[0]);
            }
        } catch (Exception error) {
            fail(error);
        }
        System.exit(0);
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void require(boolean condition, String violation) {
        if (!condition) {
            fail(new AssertionError(violation));
        }
    }

    static void await(String what, Callable<Boolean> done) throws Exception {
        for (long deadline = System.nanoTime() + 120_000_000_000L; !done.call(); Thread.sleep(10)) {
            require(System.nanoTime() < deadline, "timed out waiting until " + what);
        }
    }

    static CuratorFramework connect(String hosts) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, SESSION_TIMEOUT_MS, SESSION_TIMEOUT_MS, new RetryForever(50));
        client.getConnectionStateListenable().addListener((c, state) -> require(state != ConnectionState.LOST, "a session was lost"));
        client.start();
        client.blockUntilConnected();
        return client;
    }

    static void lockOnRequest(CuratorFramework client) throws Exception {
        InterProcessMutex mutex = new InterProcessMutex(client, "/lock");
        while (commands.hasNextLine()) {
            if (commands.nextLine().equals("lock")) {
                mutex.acquire();
                System.out.println("acquired");
            } else {
                mutex.release();
                System.out.println("released");
            }
        }
    }

    static void lockAgainAfterALoss(String hosts) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, SESSION_TIMEOUT_MS, SESSION_TIMEOUT_MS, new RetryForever(50));
        client.start();
        AtomicInteger losses = new AtomicInteger();
        client.getConnectionStateListenable().addListener((c, state) -> losses.addAndGet(state == ConnectionState.LOST ? 1 : 0));
        new InterProcessMutex(client, "/lock").acquire();
        System.out.println("acquired");
        await("the session is lost", () -> losses.get() > 0);
        System.out.println("lost");
        new InterProcessMutex(client, "/lock").acquire();
        System.out.println("acquired");
    }

    final List<CuratorFramework> clients = new ArrayList<>();
    final List<AtomicLong> iterations = new ArrayList<>();
    final List<LeaderLatch> latches = new ArrayList<>();
    final List<CuratorCache> caches = new ArrayList<>();
    final List<GroupMember> members = new ArrayList<>();
    final List<SharedCount> counts = new ArrayList<>();
    final AtomicInteger inMutex = new AtomicInteger();
    final AtomicInteger inSemaphore = new AtomicInteger();
    final AtomicInteger readers = new AtomicInteger();
    final AtomicInteger writers = new AtomicInteger();
    final AtomicLong counted = new AtomicLong();

    void run(String hosts) throws Exception {
        for (int i = 0; i < CLIENTS; i++) {
            start(connect(hosts), "client-" + i);
        }
        check(0);
        System.out.println("ready");
        for (int round = 1; commands.nextLine().equals("check"); round++) {
            check(round);
            System.out.println("passed");
        }
        System.out.println("stopped");
    }

    /** Starts the recipes of one client. Those that take locks keep running in the background. */
    void start(CuratorFramework client, String name) throws Exception {
        clients.add(client);
        LeaderLatch latch = new LeaderLatch(client, "/leader", name);
        latch.start();
        latches.add(latch);
        CuratorCache cache = CuratorCache.build(client, "/cached");
        cache.start();
        caches.add(cache);
        GroupMember member = new GroupMember(client, "/group", name);
        member.start();
        members.add(member);
        SharedCount count = new SharedCount(client, "/count", 0);
        count.start();
        counts.add(count);

        InterProcessMutex mutex = new InterProcessMutex(client, "/mutex");
        DistributedAtomicLong counter = new DistributedAtomicLong(client, "/counter", new RetryForever(10));
        repeat(() -> holding(mutex, () -> {
            require(inMutex.incrementAndGet() == 1, "two clients hold the mutex");
            long value = counter.increment().postValue();
            require(value > counted.getAndSet(value), "the counter went back");
            inMutex.decrementAndGet();
        }));

        InterProcessReadWriteLock readWrite = new InterProcessReadWriteLock(client, "/read-write");
        repeat(() -> {
            holding(readWrite.readLock(), () -> {
                readers.incrementAndGet();
                Thread.sleep(5);
                require(writers.get() == 0, "a reader overlaps with a writer");
                readers.decrementAndGet();
            });
            holding(readWrite.writeLock(), () -> {
                require(writers.incrementAndGet() == 1 && readers.get() == 0, "a writer is not alone");
                Thread.sleep(5);
                writers.decrementAndGet();
            });
        });

        InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(client, "/semaphore", CLIENTS - 1);
        repeat(() -> {
            try (Lease lease = semaphore.acquire()) {
                require(inSemaphore.incrementAndGet() < CLIENTS, "the semaphore has too many holders");
                Thread.sleep(100);
                inSemaphore.decrementAndGet();
            }
        });
    }

    static void holding(InterProcessLock lock, Step step) throws Exception {
        lock.acquire();
        step.run();
        lock.release();
    }

    static void inBackground(Step step) {
        new Thread(() -> {
            try {
                step.run();
            } catch (Exception error) {
                fail(error);
            }
        }).start();
    }

    /** Runs a step in the background until the program exits, and counts its iterations. */
    void repeat(Step step) {
        AtomicLong count = new AtomicLong();
        iterations.add(count);
        inBackground(() -> {
            for (; ; Thread.sleep(50)) {
                step.run();
                count.incrementAndGet();
            }
        });
    }

    /** Verifies that every recipe of every client still makes progress. An orphaned lock znode would block one. */
    void check(int round) throws Exception {
        for (AtomicLong count : iterations) {
            long before = count.get();
            await("a lock is acquired again", () -> count.get() > before + 1);
        }
        await("there is one leader", () -> latches.stream().filter(LeaderLatch::hasLeadership).count() == 1);
        await("the group is complete", () -> members.stream().allMatch(m -> m.getCurrentMembers().size() == CLIENTS));

        String path = "/cached/round/" + round;
        clients.get(round % CLIENTS).create().orSetData().creatingParentContainersIfNeeded().forPath(path);
        await("every cache has the new znode", () -> caches.stream().allMatch(cache -> cache.get(path).isPresent()));
        counts.get(round % CLIENTS).setCount(round);
        await("the count is shared", () -> counts.stream().allMatch(count -> count.getCount() == round));

        CountDownLatch left = new CountDownLatch(CLIENTS);
        AtomicInteger arrived = new AtomicInteger();
        for (CuratorFramework client : clients) {
            inBackground(() -> {
                DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, "/barriers/" + round, CLIENTS);
                arrived.incrementAndGet();
                barrier.enter();
                require(arrived.get() == CLIENTS, "the barrier opened early");
                barrier.leave();
                left.countDown();
            });
        }
        await("all clients have left the barrier", () -> left.getCount() == 0);
    }
}

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.data.Stat;

/** Does for Curator's recipes what kazoo_locks.py does for kazoo's. Usage: Locks.java HOSTS */
public class Locks {
    static final int TIMEOUT_MS = 60_000;
    static final Map<String, CuratorFramework> clients = new HashMap<>();

    interface Recipe {
        void acquire(CuratorFramework client, String path, String name) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        for (String name : "abcd".split("")) {
            // A client's default data becomes the data of its queue entries.
            CuratorFramework client = CuratorFrameworkFactory.builder().connectString(args[0]).sessionTimeoutMs(TIMEOUT_MS)
                .connectionTimeoutMs(TIMEOUT_MS).retryPolicy(new RetryForever(50)).defaultData(name.getBytes()).build();
            client.start();
            clients.put(name, client);
        }
        contend("/curator/mutex", "a", "b", "", (c, path, name) -> new InterProcessMutex(c, path).acquire());
        contend("/curator/rw", "ab", "cd", "", (c, path, name) -> {
            InterProcessReadWriteLock lock = new InterProcessReadWriteLock(c, path);
            if (name.equals("c")) {
                lock.writeLock().acquire();
            } else {
                lock.readLock().acquire();
            }
        });
        contend("/curator/semaphore", "ab", "cd", "/locks", (c, path, name) -> new InterProcessSemaphoreV2(c, path, 2).acquire());
        await(() -> entries("/curator/semaphore/leases") == 3); // the first waiter has created its lease
        contend("/curator/latch", "a", "b", "", (c, path, name) -> {
            LeaderLatch latch = new LeaderLatch(c, path, name);
            latch.start();
            latch.await();
        });
        contend("/curator/selector", "a", "b", "", Locks::select);
        System.out.println("ready");
        System.in.readAllBytes();
        System.exit(0);
    }

    static void select(CuratorFramework client, String path, String name) throws Exception {
        CountDownLatch elected = new CountDownLatch(1);
        LeaderSelector selector = new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework c) throws Exception {
                elected.countDown();
                Thread.sleep(Long.MAX_VALUE);
            }
        });
        selector.setId(name);
        selector.start();
        elected.await();
    }

    /** Starts the holders and then the waiters, one at a time. The waiters queue in the directory path + queue. */
    static void contend(String path, String holders, String waiters, String queue, Recipe recipe) throws Exception {
        for (String name : (holders + waiters).split("")) {
            int before = entries(path + queue);
            Thread contender = new Thread(() -> {
                try {
                    recipe.acquire(clients.get(name), path, name);
                    System.out.println("holds " + path + " " + name);
                } catch (Exception error) {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
            });
            contender.start();
            await(() -> holders.contains(name) ? !contender.isAlive() : entries(path + queue) > before);
        }
    }

    static int entries(String path) throws Exception {
        Stat stat = clients.get("a").checkExists().forPath(path);
        return stat == null ? 0 : stat.getNumChildren();
    }

    static void await(Callable<Boolean> done) throws Exception {
        while (!done.call()) {
            Thread.sleep(10);
        }
    }
}

import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooKeeper;

/**
 * A leader and two waiters of a LeaderLatch, which a test controls through standard input. Usage: Takeover.java HOSTS
 *
 * <p>It exits with status 1 as soon as a session is lost, a watch fires without a change, or the order changes.
 */
public class Takeover {
    static final int SESSION_TIMEOUT_MS = 60_000;
    static final List<CuratorFramework> clients = new ArrayList<>();
    static final List<LeaderLatch> latches = new ArrayList<>();
    static final List<Long> sessions = new ArrayList<>();
    static final BlockingQueue<String> events = new LinkedBlockingQueue<>();

    public static void main(String[] args) {
        try {
            run(args[0], new Scanner(System.in));
        } catch (Exception error) {
            fail(error);
        }
        System.exit(0);
    }

    static void run(String hosts, Scanner commands) throws Exception {
        for (int i = 0; i < 3; i++) {
            join(hosts, "client-" + i);
        }
        await("the first client leads", latches.get(0)::hasLeadership);
        clients.get(0).create().forPath("/watched");
        ZooKeeper watching = clients.get(0).getZookeeperClient().getZooKeeper();
        Watcher watcher = event -> {
            if (event.getType() != Watcher.Event.EventType.None) {
                events.add(event.getType() + " " + event.getPath());
            }
        };
        watching.getData("/watched", watcher, null);
        watching.getChildren("/watched", watcher);
        watching.exists("/missing", watcher);
        System.out.println("ready");

        while (commands.nextLine().equals("check")) {
            for (int i = 0; i < 3; i++) {
                CuratorFramework client = clients.get(i);
                long owner = client.checkExists().forPath(latches.get(i).getOurPath()).getEphemeralOwner();
                require(owner == sessions.get(i) && owner == sessionOf(client), "a session has changed");
                require(latches.get(i).hasLeadership() == (i == 0), "the leader has changed");
            }
            require(events.isEmpty(), "spurious events: " + events);
            System.out.println("unchanged");
        }

        clients.get(1).setData().forPath("/watched");
        clients.get(1).create().forPath("/watched/child");
        clients.get(1).create().forPath("/missing");
        await("the watches fire", () -> events.size() >= 3);
        require(events.toString().equals("[NodeDataChanged /watched, NodeChildrenChanged /watched, NodeCreated /missing]"), "events: " + events);
        latches.get(0).close();
        await("the first waiter leads", latches.get(1)::hasLeadership);
        require(!latches.get(2).hasLeadership(), "there are two leaders");
        latches.get(1).close();
        await("the second waiter leads", latches.get(2)::hasLeadership);
        System.out.println("passed");
    }

    static void join(String hosts, String name) throws Exception {
        // With Curator's default policy, a leader steps down whenever it is disconnected, and resumes afterwards.
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(hosts).sessionTimeoutMs(SESSION_TIMEOUT_MS)
            .connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy()).retryPolicy(new RetryForever(50)).build();
        client.getConnectionStateListenable().addListener((c, state) -> require(state != ConnectionState.LOST, "a session was lost"));
        client.start();
        client.blockUntilConnected();
        LeaderLatch latch = new LeaderLatch(client, "/leader", name);
        latch.start();
        await(name + " has joined", () -> latch.getOurPath() != null);
        clients.add(client);
        latches.add(latch);
        sessions.add(sessionOf(client));
    }

    static long sessionOf(CuratorFramework client) throws Exception {
        return client.getZookeeperClient().getZooKeeper().getSessionId();
    }

    static void await(String what, Callable<Boolean> done) throws Exception {
        for (long deadline = System.nanoTime() + 120_000_000_000L; !done.call(); Thread.sleep(10)) {
            require(System.nanoTime() < deadline, "timed out waiting until " + what);
        }
    }

    static void require(boolean condition, String violation) {
        if (!condition) {
            fail(new AssertionError(violation));
        }
    }

    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}

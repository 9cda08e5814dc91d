import java.util.Scanner;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/** A client that reads JWTs and the commands create and check from standard input. Usage: JwtClient HOSTS */
public class JwtClient {
    public static void main(String[] args) throws Exception {
        AtomicInteger disconnections = new AtomicInteger();
        ZooKeeper client = new ZooKeeper(args[0], 60_000, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                System.out.println("connected");
            } else {
                disconnections.incrementAndGet();
            }
        });
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
            String line = in.nextLine();
            if (line.equals("create")) {
                client.create("/mine", null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
                System.out.println("created");
            } else if (line.equals("check")) {
                boolean owner = read(client).getEphemeralOwner() == client.getSessionId();
                System.out.println((owner ? "owner" : "stranger") + " after " + disconnections + " disconnections");
            } else {
                client.addAuthInfo("digest", ("jwt:" + line).getBytes());
                System.out.println("added");
            }
        }
    }

    private static Stat read(ZooKeeper client) throws Exception {
        for (int attempt = 1; ; attempt++) {
            try {
                Stat stat = new Stat();
                client.getData("/mine", true, stat);
                return stat;
            } catch (KeeperException.ConnectionLossException e) {
                if (attempt == 100) {
                    throw e;
                }
            }
        }
    }
}

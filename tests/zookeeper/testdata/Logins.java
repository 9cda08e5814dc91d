import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.Id;
import org.apache.zookeeper.data.Stat;

/**
 * Logs in with SASL. It reads commands from standard input, and prints each result in angle brackets.
 *
 * <pre>
 * create SECTION PATH   log in, create an ephemeral znode that only its creator may use, and stay connected
 * read SECTION PATH     log in, and print the identity in the ACL of a znode
 * check                 read each created znode with the session that created it
 * </pre>
 */
public class Logins {
    static final Map<String, ZooKeeper> creators = new HashMap<>();

    public static void main(String[] args) throws Exception {
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ");
            String result = words[0].equals("check") ? check() : logIn(args[0], words[0].equals("create"), words[1], words[2]);
            System.out.println("<" + result + ">");
        }
    }

    static String logIn(String hosts, boolean create, String section, String path) throws Exception {
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty(ZKClientConfig.LOGIN_CONTEXT_NAME_KEY, section);
        CompletableFuture<KeeperState> login = new CompletableFuture<>();
        ZooKeeper client = new ZooKeeper(hosts, 60_000, event -> {
            if (event.getState() == KeeperState.SaslAuthenticated || event.getState() == KeeperState.AuthFailed) {
                login.complete(event.getState());
            }
        }, config);
        try {
            if (login.get() == KeeperState.AuthFailed) {
                return "AuthFailed";
            }
            if (create) {
                client.create(path, null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
                creators.put(path, client);
            }
            client.sync(path, null, null);
            client.getData(path, false, null);
            Id id = client.getACL(path, null).get(0).getId();
            return id.getScheme() + ":" + id.getId();
        } catch (KeeperException e) {
            return e.code().toString();
        } finally {
            if (!create) {
                client.close();
            }
        }
    }

    static String check() throws Exception {
        int owners = 0;
        for (Map.Entry<String, ZooKeeper> creator : creators.entrySet()) {
            Stat stat = new Stat();
            for (int attempt = 0; attempt < 100 && stat.getCzxid() == 0; attempt++) {
                try {
                    creator.getValue().getData(creator.getKey(), false, stat);
                } catch (KeeperException.ConnectionLossException e) {
                    Thread.sleep(200);
                }
            }
            if (stat.getEphemeralOwner() == creator.getValue().getSessionId()) {
                owners++;
            }
        }
        return owners + " sessions";
    }
}

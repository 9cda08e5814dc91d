import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryUntilElapsed;
import org.apache.zookeeper.CreateMode;

/** A client that is configured by system properties. certificates_test.go describes the commands. Usage: Holder.java HOSTS */
public class Holder {
    static volatile boolean lost;

    public static void main(String[] args) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(args[0]).ensembleTracker(false)
                .sessionTimeoutMs(60000).retryPolicy(new RetryUntilElapsed(60000, 200)).build();
        client.getConnectionStateListenable().addListener((c, state) -> lost |= state == ConnectionState.LOST);
        client.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            try {
                if (words[0].equals("lock")) {
                    new InterProcessMutex(client, words[1]).acquire();
                } else { // The protocol has no idempotency keys, so Curator looks for its znode before a retry.
                    client.create().withProtection().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath(words[1] + "/n-", words[2].getBytes());
                }
                System.out.println(lost ? "lost" : "ok");
            } catch (Exception error) {
                System.out.println("failed " + error);
            }
        }
        client.close();
        System.exit(0);
    }
}

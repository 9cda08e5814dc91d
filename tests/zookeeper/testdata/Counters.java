import java.util.Scanner;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.retry.RetryForever;

/** Increments two of Curator's counters below /app for each line of input, and prints them. Usage: Counters.java HOSTS */
public class Counters {
    public static void main(String[] args) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], 60_000, 60_000, new RetryForever(50));
        client.start();
        DistributedAtomicLong first = new DistributedAtomicLong(client, "/app/first", new RetryForever(10));
        SharedCount second = new SharedCount(client, "/app/second", 0);
        second.start();
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); lines.nextLine()) {
            long counted = first.add(100L).postValue();
            second.setCount(second.getCount() + 100);
            System.out.println("counted " + counted + " " + second.getCount());
        }
        System.exit(0);
    }
}

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Scanner;
import java.util.regex.Pattern;

/** Runs the scenarios of libraries_test.go with Java's HttpClient. */
public class Scenarios {
    static final HttpClient client = HttpClient.newHttpClient();

    /** Sends the body in chunks, even if it is empty, as reactive gateways do. */
    static HttpResponse<String> send(String method, String url, String body, String... headers) throws Exception {
        var chunked = HttpRequest.BodyPublishers.fromPublisher(HttpRequest.BodyPublishers.ofString(body));
        var request = HttpRequest.newBuilder(URI.create(url)).method(method, chunked);
        if (headers.length > 0) {
            request.headers(headers);
        }
        return client.send(request.build(), HttpResponse.BodyHandlers.ofString());
    }

    static String header(HttpResponse<String> response, String name) {
        return response.headers().firstValue(name).orElseThrow();
    }

    /** Returns a string field of a JSON document. It decodes only numeric escapes. */
    static String field(String json, String name) {
        var value = Pattern.compile('"' + name + "\":\"([^\"]*)\"").matcher(json).results().findFirst().orElseThrow().group(1);
        return Pattern.compile("\\\\u(....)").matcher(value).replaceAll(m -> Character.toString(Integer.parseInt(m.group(1), 16)));
    }

    public static void main(String[] args) throws Exception {
        var api = args[0];
        var znode = api + "/znodes" + args[1];
        var text = send("GET", api + "/znodes/text", "").body();

        var first = send("PUT", znode + "?parents=true", "");
        var tag = header(first, "ETag");
        System.out.printf("swap %d %d%n", send("PUT", znode, text, "If-Match", tag).statusCode(),
            send("PUT", znode, text, "If-Match", tag).statusCode());

        var id = field(send("POST", api + "/sessions?timeout=" + Duration.ofMinutes(5), "").body(), "id");
        var session = api + "/sessions/" + id;
        System.out.printf("session %d %d %d %d%n", send("POST", session + "/keepalive", "").statusCode(),
            send("POST", api + "/keepalive", id).statusCode(), send("DELETE", session, "").statusCode(),
            send("POST", session + "/keepalive", "").statusCode());

        var changed = send("GET", znode + "?wait=1m", "", "If-None-Match", tag);
        var unchanged = send("GET", znode + "?wait=" + Duration.ofMillis(50), "", "If-None-Match", header(changed, "ETag"));
        System.out.printf("poll %s %d%n", changed.body(), unchanged.statusCode());

        var stream = send("GET", api + "/watch" + args[1] + "?include=data&once=true", "", "Last-Event-ID", header(first, "Holt-Zxid"));
        for (var lines = new Scanner(stream.body()); lines.hasNextLine(); ) {
            var line = lines.nextLine();
            if (line.contains("\"events\"")) {
                System.out.println("stream " + field(line, "data"));
            }
        }
    }
}

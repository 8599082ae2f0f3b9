// Usage: java Service PORT MIB
// A web service that leaks until only that much memory is available, and then with each request.
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Date;
import java.util.List;
import java.util.UUID;
import java.util.zip.GZIPOutputStream;

public class Service {
    static final List<byte[]> kept = new ArrayList<>();

    static long available() throws IOException {
        String rest = Files.readString(Path.of("/proc/meminfo")).split("MemAvailable: *")[1];
        return Long.parseLong(rest.split(" ")[0]) >> 10;
    }

    public static void main(String[] args) throws IOException {
        while (available() > Long.parseLong(args[1])) {
            kept.add(new byte[4 << 20]);
        }
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(args[0])), 0);
        server.createContext("/", exchange -> {
            kept.add(new byte[1 << 19]);
            exchange.sendResponseHeaders(200, 0);
            try (var body = new GZIPOutputStream(exchange.getResponseBody())) {
                body.write((UUID.randomUUID() + " " + new Date()).getBytes());
            }
        });
        server.start();
    }
}

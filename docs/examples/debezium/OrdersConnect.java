// Runs a distributed Kafka Connect worker, in which Debezium publishes the rows of the table "orders".
// The argument is the worker's exactly.once.source.support: "enabled" or "disabled".

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.errors.NotFoundException;
import org.apache.kafka.connect.runtime.Herder;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorInfo;
import org.apache.kafka.connect.util.FutureCallback;

public class OrdersConnect {
    public static void main(String[] args) {
        try {
            var connect = new ConnectDistributed().startConnect(worker(args[0]));
            var herder = connect.herder();
            if (!connectorExists(herder)) {
                var created = new FutureCallback<Herder.Created<ConnectorInfo>>();
                herder.putConnectorConfig("orders", connector(), true, created);
                created.get(90, TimeUnit.SECONDS);
            }
            serveLiveness(herder);
            connect.awaitStop();
        } catch (Exception e) {
            e.printStackTrace();
        }
        System.exit(1);
    }

    static Map<String, String> worker(String exactlyOnce) {
        var config = new HashMap<String, String>();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("exactly.once.source.support", exactlyOnce);
        config.put("group.id", "connect");
        config.put("listeners", "http://127.0.0.1:0");
        config.put("plugin.discovery", "service_load");
        config.put("config.storage.topic", "connect-configs");
        config.put("offset.storage.topic", "connect-offsets");
        config.put("offset.storage.partitions", "2");
        config.put("status.storage.topic", "connect-status");
        config.put("status.storage.partitions", "1");
        // By default, the tasks of a worker that has left its group stay unassigned for five minutes.
        config.put("scheduled.rebalance.max.delay.ms", "0");
        for (var converter : new String[] {"key.converter", "value.converter"}) {
            config.put(converter, "org.apache.kafka.connect.json.JsonConverter");
            config.put(converter + ".schemas.enable", "false");
        }
        return config;
    }

    static Map<String, String> connector() {
        var config = new HashMap<String, String>();
        config.put("name", "orders");
        config.put("connector.class", "io.debezium.connector.postgresql.PostgresConnector");
        config.put("database.hostname", System.getenv("REPRISE_SERVICE_DB_HOST"));
        config.put("database.port", System.getenv("REPRISE_SERVICE_DB_PORT"));
        config.put("database.user", System.getenv().getOrDefault("PGUSER", System.getProperty("user.name")));
        config.put("database.password", System.getenv().getOrDefault("PGPASSWORD", ""));
        config.put("database.dbname", System.getenv("REPRISE_RUN"));
        config.put("plugin.name", "pgoutput");
        config.put("slot.name", System.getenv("REPRISE_RUN"));
        config.put("publication.name", "orders");
        config.put("snapshot.mode", "no_data"); // the slot is older than the first row
        config.put("topic.prefix", "shop");
        return config;
    }

    static boolean connectorExists(Herder herder) throws Exception {
        var names = new FutureCallback<Collection<String>>();
        herder.connectors(names);
        return names.get(90, TimeUnit.SECONDS).contains("orders");
    }

    // Connect never restarts a task that has failed, and its own /health does not look at tasks. So this
    // endpoint lets a liveness probe restart the worker.
    static void serveLiveness(Herder herder) throws Exception {
        var port = Integer.parseInt(System.getenv("REPRISE_PORT"));
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 0);
        server.createContext("/alive", exchange -> {
            exchange.sendResponseHeaders(isRunning(herder) ? 200 : 503, -1);
            exchange.close();
        });
        server.start();
    }

    static boolean isRunning(Herder herder) {
        try {
            var tasks = herder.connectorStatus("orders").tasks();
            return !tasks.isEmpty() && tasks.stream().allMatch(task -> task.state().equals("RUNNING"));
        } catch (NotFoundException e) {
            return false;
        }
    }
}

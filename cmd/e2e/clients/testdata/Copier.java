import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * A pipeline's worker in Kafka Streams; see the type copier in copier_test.go.
 *
 * <p>It keeps each key's last value in a state store, and spoils a value that does not follow it. So the
 * output also shows a state that was restored wrongly from the changelog.
 */
public class Copier {
    public static void main(String[] args) {
        String bootstrap = args[0], from = args[1], to = args[2], id = args[3];
        var builder = new StreamsBuilder();
        builder.<String, String>stream(from).groupByKey().reduce(Copier::follow).toStream().to(to);

        var config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("application.id", from);
        config.put("processing.guarantee", "exactly_once_v2");
        // The folder holds the process id, from which Streams derives the transactional id.
        config.put("state.dir", System.getProperty("java.io.tmpdir") + "/" + id);
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        // A cache would put out only the last value of a key in each transaction.
        config.put("statestore.cache.max.bytes", 0);
        config.put("commit.interval.ms", 200);
        config.put("request.timeout.ms", 2000);
        // The admin client may wait this long for a frozen node, and holds a rebalance up meanwhile.
        config.put("admin.default.api.timeout.ms", 5000);
        config.put("socket.connection.setup.timeout.ms", 2000);
        config.put("session.timeout.ms", 6000);
        config.put("heartbeat.interval.ms", 500);
        config.put("max.poll.interval.ms", 10000);
        config.put("transaction.timeout.ms", 5000);

        var streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            System.err.println(error);
            System.exit(1);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }

    private static String follow(String last, String next) {
        return Long.parseLong(next) == Long.parseLong(last) + 1 ? next : next + " after " + last;
    }
}

package compare;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import io.github.reprisemq.junit.RepriseCluster;
import io.github.reprisemq.junit.RepriseTest;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;

/** Runs one of its test classes under JUnit, in a JVM of its own, and prints the figures of Compare's columns. */
final class Round {
    private static long began;

    private Round() {}

    @RepriseTest(nodes = 1, topics = "orders:1")
    static class RepriseOne {
        @Test
        void test(RepriseCluster cluster) throws Exception {
            measure(cluster.bootstrapServers());
        }
    }

    @RepriseTest(nodes = 3, topics = "orders:1")
    static class RepriseThree extends RepriseOne {}

    @EmbeddedKafka(count = 1, topics = "orders", partitions = 1)
    static class KafkaOne {
        @Test
        void test(EmbeddedKafkaBroker broker) throws Exception {
            measure(broker.getBrokersAsString());
        }
    }

    public static void main(String[] args) {
        var request = LauncherDiscoveryRequestBuilder.request().selectors(selectClass(args[0])).build();
        var launcher = LauncherFactory.create();
        var plan = launcher.discover(request);
        var results = new SummaryGeneratingListener();
        began = System.nanoTime();
        launcher.execute(plan, results);
        results.getSummary().printFailuresTo(new PrintWriter(System.err, true, UTF_8));
        System.exit(results.getSummary().getTestsSucceededCount() == 1 ? 0 : 1);
    }

    private static void measure(String brokers) throws Exception {
        long ready = System.nanoTime();
        Map<String, Object> config =
                Map.of("bootstrap.servers", brokers, "group.id", "test", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("orders", "3 pears")).get(2, MINUTES);
            consumer.subscribe(List.of("orders"));
            assertEquals("3 pears", consumer.poll(Duration.ofMinutes(2)).iterator().next().value());
            long received = System.nanoTime();
            System.out.println((ready - began) / 1e9 + " " + (received - began) / 1e9 + " " + memoryMiB() + " "
                    + diskMiB());
        }
    }

    /** Returns the sum of the peak resident memory of this JVM and its child processes. */
    private static double memoryMiB() throws IOException {
        ProcessHandle jvm = ProcessHandle.current();
        double kib = 0;
        for (ProcessHandle process : Stream.concat(Stream.of(jvm), jvm.descendants()).toList()) {
            String status = Files.readString(Path.of("/proc/" + process.pid() + "/status"));
            kib += Double.parseDouble(status.replaceFirst("(?s).*VmHWM:\\s*(\\d+) kB.*", "$1"));
        }
        return kib / 1024;
    }

    /** Returns the disk space in the temporary folder. It counts blocks, because Kafka's index files are sparse. */
    private static double diskMiB() throws IOException {
        Process du = new ProcessBuilder("du", "-sk", System.getProperty("java.io.tmpdir")).start();
        try (var output = du.inputReader()) {
            return Double.parseDouble(output.readLine().replaceFirst("\\s.*", "")) / 1024;
        }
    }
}

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A relay on Kafka's own client; see relay_test.go. Usage: Relay MODE */
public class Relay {
    private static volatile boolean stopped;

    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer;

    private interface Handler {
        void handle(ConsumerRecords<String, String> records) throws Exception;
    }

    public static void main(String[] args) {
        var closed = new Semaphore(0);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopped = true;
            closed.acquireUninterruptibly();
        }));
        try {
            switch (args[0]) {
                case "plain" -> new Relay(Map.of(), Map.of()).plain();
                case "group" -> new Relay(Map.of(), Map.of("group.id", "relays")).group();
                case "kip-848" -> new Relay(
                    Map.of(), Map.of("group.id", "relays", "group.protocol", "consumer", "enable.auto.commit", "false")).byHand();
                case "transactions" -> new Relay(
                    Map.of("transactional.id", System.getenv("REPRISE_PROCESS")),
                    Map.of("group.id", "relays", "enable.auto.commit", "false", "isolation.level", "read_committed")).transactions();
                default -> throw new IllegalArgumentException(args[0]);
            }
            closed.release();
        } catch (Throwable e) {
            // The consumer stays open, because closing it would commit records that are not copied.
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private Relay(Map<String, String> ofProducer, Map<String, String> ofConsumer) {
        Map<String, Object> writer = new HashMap<>(ofProducer), reader = new HashMap<>(ofConsumer);
        writer.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        reader.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        reader.put("auto.offset.reset", "earliest");
        producer = new KafkaProducer<>(writer, new StringSerializer(), new StringSerializer());
        consumer = new KafkaConsumer<>(reader, new StringDeserializer(), new StringDeserializer());
    }

    private void plain() throws Exception {
        var file = Path.of(System.getenv("REPRISE_DIR"), "position");
        var partition = new TopicPartition("input", 0);
        consumer.assign(List.of(partition));
        consumer.seek(partition, Files.exists(file) ? Long.parseLong(Files.readString(file)) : 0);
        poll(records -> {
            send(records);
            var next = Long.toString(records.nextOffsets().get(partition).offset());
            Files.move(Files.writeString(file.resolveSibling("position.new"), next), file, StandardCopyOption.ATOMIC_MOVE);
        });
    }

    private void group() throws Exception {
        consumer.subscribe(List.of("input"));
        poll(this::send);
    }

    /** With KIP-848, automatic commits promise nothing; see "What to know about each library" in docs/guides/kafka.md. */
    private void byHand() throws Exception {
        consumer.subscribe(List.of("input"));
        poll(records -> {
            send(records);
            consumer.commitSync(records.nextOffsets());
        });
    }

    private void transactions() throws Exception {
        producer.initTransactions();
        consumer.subscribe(List.of("input"));
        poll(records -> {
            producer.beginTransaction();
            try {
                send(records);
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction();
            } catch (KafkaException | ExecutionException e) {
                System.err.println(e);
                producer.abortTransaction(); // throws if the error was fatal
                records.partitions().forEach(p -> consumer.seek(p, records.records(p).get(0).offset()));
            }
        });
    }

    private void poll(Handler handler) throws Exception {
        while (!stopped) {
            var records = consumer.poll(Duration.ofMillis(500));
            if (!records.isEmpty()) {
                handler.handle(records);
            }
        }
        consumer.close();
        producer.close();
    }

    private void send(ConsumerRecords<String, String> records) throws ExecutionException, InterruptedException {
        var results = new ArrayList<Future<?>>();
        for (var r : records) {
            var copy = new ProducerRecord<>("output", r.key(), r.value());
            copy.headers().add("send", UUID.randomUUID().toString().getBytes());
            results.add(producer.send(copy));
        }
        for (var result : results) {
            result.get();
        }
    }
}

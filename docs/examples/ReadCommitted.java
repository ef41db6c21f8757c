import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an invoice for each order, in one transaction with the orders' offsets. */
public class ReadCommitted {
    private static volatile boolean stopping;

    public static void main(String[] args) throws InterruptedException {
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("transactional.id", "billing-" + System.getenv("REPRISE_INSTANCE"));
        config.put("group.id", "billing");
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", false);
        config.put("isolation.level", "read_committed");

        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            closed.join();
        }));
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of("orders"));
            while (!stopping) {
                bill(consumer, producer);
            }
        } catch (KafkaException | IllegalStateException e) {
            System.err.println("fatal: " + e);
            closed.complete(null); // exit waits for the shutdown hook
            System.exit(1);
        } finally {
            closed.complete(null);
        }
    }

    private static void bill(Consumer<String, String> consumer, Producer<String, String> producer) throws InterruptedException {
        var orders = consumer.poll(Duration.ofSeconds(1));
        if (orders.isEmpty()) {
            return;
        }
        producer.beginTransaction();
        try {
            var sent = new ArrayList<Future<?>>();
            for (var order : orders) {
                sent.add(producer.send(new ProducerRecord<>("invoices", order.key(), "invoice for " + order.value())));
            }
            for (var invoice : sent) {
                invoice.get(); // If a send fails later, kafka-clients 4.3.1 may put the offsets into the next transaction.
            }
            producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
        } catch (KafkaException | ExecutionException e) {
            System.err.println(e);
            producer.abortTransaction(); // After a fatal error this throws too, and the program ends.
            for (var partition : orders.partitions()) {
                consumer.seek(partition, orders.records(partition).get(0).offset());
            }
        }
    }
}

import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an invoice for each order of a share group. Each poll accepts the orders of the one before. */
public class ShareWorker {
    public static void main(String[] args) throws InterruptedException {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
            System.err.println("fatal: " + e);
            System.exit(1);
        });
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("group.id", "billing");
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("orders"));
        while (true) {
            for (var order : consumer.poll(Duration.ofSeconds(1))) {
                while (!send(producer, new ProducerRecord<>("invoices", order.key(), "invoice for " + order.value()))) {
                    Thread.sleep(500);
                }
            }
        }
    }

    private static boolean send(Producer<String, String> producer, ProducerRecord<String, String> invoice) throws InterruptedException {
        try {
            producer.send(invoice).get();
            return true;
        } catch (ExecutionException e) {
            System.err.println(e);
            return false;
        }
    }
}

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.SchemaBuilder;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecord;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericRecordBuilder;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroDeserializationSchema;
import org.apache.flink.formats.avro.registry.confluent.ConfluentRegistryAvroSerializationSchema;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Does what evolving.py does, with Flink's Avro serializer on Confluent's Java client. */
public class Evolving {
    public static void main(String[] args) throws Exception {
        Map<String, Object> brokers = Map.of("bootstrap.servers", args[2]);
        if (args[0].equals("write")) {
            write(args[1], brokers, args[3]);
        } else {
            read(args[1], brokers, args[3]);
        }
    }

    static Schema schema(int number) {
        return SchemaBuilder.record("JavaOrder").fields().requiredInt("number").optionalString("note" + number).endRecord();
    }

    static void write(String topic, Map<String, Object> brokers, String urls) throws Exception {
        try (var producer = new KafkaProducer<>(brokers, new ByteArraySerializer(), new ByteArraySerializer())) {
            var input = new Scanner(System.in, StandardCharsets.UTF_8);
            for (int number = 1; input.hasNextLine(); number++) {
                input.nextLine();
                Schema schema = schema(number);
                GenericRecord order = new GenericRecordBuilder(schema).set("number", number).set("note" + number, "noted").build();
                byte[] value = ConfluentRegistryAvroSerializationSchema.forGeneric(topic + "-value", schema, urls).serialize(order);
                producer.send(new ProducerRecord<>(topic, value)).get();
                report(number, value);
            }
        }
    }

    static void read(String topic, Map<String, Object> brokers, String urls) throws Exception {
        var partition = new TopicPartition(topic, 0);
        try (var consumer = new KafkaConsumer<>(brokers, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            while (consumer.position(partition) < end) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    // The note is found only if the registry gives the very schema that the record was written with.
                    int number = (int) record.offset() + 1;
                    GenericRecord order = ConfluentRegistryAvroDeserializationSchema.forGeneric(schema(number), urls).deserialize(record.value());
                    if (order.get("note" + number) == null) {
                        throw new AssertionError("a wrong schema has decoded " + order);
                    }
                    report((Integer) order.get("number"), record.value());
                }
            }
        }
    }

    static void report(int number, byte[] value) {
        System.out.println(number + " " + ByteBuffer.wrap(value).getInt(1));
    }
}

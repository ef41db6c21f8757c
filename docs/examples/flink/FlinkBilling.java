// Writes one invoice for each order, with Flink's exactly-once sink. The whole Flink cluster runs in this JVM.
// After a restart, the job resumes from its latest checkpoint, as it would with Flink's high availability.

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import sun.misc.Signal;

public class FlinkBilling {
    static volatile boolean stopping;

    public static void main(String[] args) {
        try {
            run(args.length > 0 ? args[0] : "EXACTLY_ONCE");
        } catch (Exception e) {
            e.printStackTrace();
        }
        System.exit(1); // the job never finishes by itself
    }

    static void run(String guarantee) throws Exception {
        var brokers = System.getenv("KAFKA_BOOTSTRAP_SERVERS");
        var folder = Path.of(System.getenv("REPRISE_DIR"));
        var checkpoints = Files.createDirectories(folder.resolve("checkpoints"));
        System.setProperty("java.io.tmpdir", folder.toString()); // a killed Flink leaves its temporary files behind

        var config = new Configuration();
        config.setString("execution.checkpointing.interval", "500ms");
        config.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
        config.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        config.setString("restart-strategy.type", "fixed-delay");
        config.setString("restart-strategy.fixed-delay.attempts", "1000");
        config.setString("rest.bind-address", "127.0.0.1");
        config.setString("rest.bind-port", "0");
        latest(checkpoints).ifPresent(path -> config.setString("execution.state-recovery.path", path.toUri().toString()));

        var orders = KafkaSource.<String>builder()
            .setBootstrapServers(brokers)
            .setTopics("orders")
            .setGroupId("billing")
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setProperty("isolation.level", "read_committed")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        var invoices = KafkaSink.<String>builder()
            .setBootstrapServers(brokers)
            .setDeliveryGuarantee(DeliveryGuarantee.valueOf(guarantee))
            .setTransactionalIdPrefix("billing")
            // Flink loses the results of a checkpoint if their transaction times out before the job is back.
            .setProperty("transaction.timeout.ms", "900000")
            // Flink's sink can hang for good after a commit has timed out, so let commits wait as long as transactions.
            .setProperty("max.block.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.builder()
                .setTopic("invoices")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();

        var flink = new StreamExecutionEnvironment(config).setParallelism(1);
        flink.fromSource(orders, WatermarkStrategy.noWatermarks(), "orders").uid("orders")
            .map(order -> order.replace("}", ", \"billed\": true}"))
            .sinkTo(invoices).uid("invoices");

        var cluster = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(config).build());
        cluster.start();
        var job = cluster.submitJob(flink.getStreamGraph().getJobGraph()).get();
        // A shutdown hook would be too late, because Flink's own hooks run at the same time.
        Signal.handle(new Signal("TERM"), signal -> stopping = true);
        supervise(cluster, job.getJobID(), checkpoints);
    }

    // Returns when the job cannot go on. A TaskManager ends at a fatal error, which a refused produce can cause.
    // In production its process then exits and is restarted. Here the whole JVM has to do that.
    static void supervise(MiniCluster cluster, JobID job, Path checkpoints) throws Exception {
        var hadTaskManager = false;
        while (!cluster.getJobStatus(job).get().isTerminalState()) {
            if (stopping) {
                // Without a savepoint, the last transaction would stay open, and hold up the readers of the invoices.
                var folder = checkpoints.toUri().toString();
                cluster.stopWithSavepoint(job, folder, false, SavepointFormatType.NATIVE).get(20, TimeUnit.SECONDS);
                System.exit(0);
            }
            var hasTaskManager = cluster.requestClusterOverview().get().getNumTaskManagersConnected() > 0;
            if (hadTaskManager && !hasTaskManager) {
                return;
            }
            hadTaskManager = hasTaskManager;
            Thread.sleep(200);
        }
    }

    // A checkpoint or savepoint is complete once its folder has the file _metadata.
    static Optional<Path> latest(Path checkpoints) throws IOException {
        try (var files = Files.walk(checkpoints)) {
            return files.filter(file -> file.endsWith("_metadata"))
                .max(Comparator.comparing(file -> file.toFile().lastModified()))
                .map(Path::getParent);
        }
    }
}

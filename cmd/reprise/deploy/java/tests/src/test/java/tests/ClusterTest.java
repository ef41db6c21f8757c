package tests;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.github.reprisemq.junit.RepriseCluster;
import io.github.reprisemq.junit.RepriseTest;
import java.net.ConnectException;
import java.net.Socket;
import java.net.URI;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;

@RepriseTest(nodes = 2, topics = {"a", "b:5"}, settings = "num.partitions=7")
class ClusterTest {
    private static RepriseCluster ofClass;
    private static RepriseCluster ofMethod;

    @BeforeAll
    static void remember(RepriseCluster cluster) {
        ofClass = cluster;
    }

    @Test
    void hasItsOptions(RepriseCluster cluster) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", cluster.bootstrapServers());
        try (var admin = Admin.create(config);
                var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            assertThat(admin.describeCluster().nodes().get()).hasSize(2);
            assertThat(admin.listTopics().names().get()).containsAll(List.of("a", "b"));
            assertThat(producer.partitionsFor("b")).hasSize(5);
            assertThat(producer.partitionsFor("on-demand")).hasSize(7);
        }
    }

    @Test
    void hasARegistry(RepriseCluster cluster) throws Exception {
        try (var subjects = URI.create(cluster.schemaRegistryUrl() + "/subjects").toURL().openStream()) {
            assertThat(subjects).asString(UTF_8).startsWith("[]");
        }
    }

    @Nested
    class Inner {
        @Test
        void sharesTheClusterOfItsClass(RepriseCluster cluster) {
            assertThat(cluster).isSameAs(ofClass);
        }
    }

    @Test
    @RepriseTest(nodes = 1)
    void methodHasItsOwn(RepriseCluster cluster) {
        ofMethod = cluster;
        assertThat(cluster.bootstrapServers()).doesNotContain(",");
    }

    @AfterAll
    static void clusterOfMethodHasEnded() {
        assertEnded(ofMethod);
    }

    @Test
    void wrongOptionIsExplained() {
        assertThatThrownBy(() -> RepriseCluster.builder().settings("no.such=1").start()).hasMessageContaining("no.such");
    }

    static void assertEnded(RepriseCluster oneNode) {
        URI address = URI.create("tcp://" + oneNode.bootstrapServers());
        assertThatThrownBy(() -> new Socket(address.getHost(), address.getPort()).close())
                .isInstanceOf(ConnectException.class);
    }
}

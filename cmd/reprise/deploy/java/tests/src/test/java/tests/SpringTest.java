package tests;

import static org.assertj.core.api.Assertions.assertThat;

import io.github.reprisemq.junit.RepriseCluster;
import io.github.reprisemq.junit.RepriseTest;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.junit.jupiter.api.ClassOrderer;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestClassOrder;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.annotation.DirtiesContext;

/** The nested classes run in order, and stand for the test classes of a project. */
@TestClassOrder(ClassOrderer.OrderAnnotation.class)
class SpringTest {
    private static RepriseCluster first;

    static class Application {}

    @SpringBootTest(classes = Application.class, properties = "spring.kafka.bootstrap-servers=overridden")
    @RepriseTest(nodes = 1, topics = "a")
    abstract static class Base {}

    @Nested
    @Order(1)
    class First extends Base {
        @Test
        void hasTheProperties(RepriseCluster cluster, @Value("${spring.kafka.bootstrap-servers}") String brokers,
                @Value("${spring.embedded.kafka.brokers}") String embedded,
                @Value("${spring.kafka.properties.schema.registry.url}") String registry) {
            first = cluster;
            assertThat(brokers).isEqualTo(embedded).isEqualTo(cluster.bootstrapServers());
            assertThat(registry).isEqualTo(cluster.schemaRegistryUrl());
        }
    }

    @Nested
    @Order(2)
    @RepriseTest(nodes = 1, topics = "b")
    class OtherOptions extends Base {
        @Test
        void getAnotherCluster(RepriseCluster cluster) {
            assertThat(cluster).isNotSameAs(first);
        }
    }

    @Nested
    @Order(3)
    @DirtiesContext
    class CachedContext extends Base {
        @Test
        void stillHasItsCluster(@Autowired RepriseCluster cluster) throws Exception {
            assertThat(cluster).isSameAs(first);
            try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", cluster.bootstrapServers()))) {
                assertThat(admin.listTopics().names().get()).containsExactly("a");
            }
        }
    }

    @Nested
    @Order(4)
    class ClosedContext {
        @Test
        void hasEndedItsCluster() {
            ClusterTest.assertEnded(first);
        }
    }
}

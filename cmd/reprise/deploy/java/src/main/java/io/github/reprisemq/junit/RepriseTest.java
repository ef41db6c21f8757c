package io.github.reprisemq.junit;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Gives a new cluster to each parameter of the type {@link RepriseCluster}. On a class, the class's tests share the
 * cluster. On a method, that test has a cluster of its own.
 *
 * <p>On a Spring test class, the cluster is a bean, and lives as long as the cached application context. The context
 * gets the properties {@code spring.kafka.bootstrap-servers}, {@code spring.embedded.kafka.brokers} and
 * {@code spring.kafka.properties.schema.registry.url}.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
@ExtendWith(RepriseExtension.class)
public @interface RepriseTest {
    /**
     * The size of the cluster.
     *
     * @return a number from 1 to 9
     */
    int nodes() default RepriseCluster.DEFAULT_NODES;

    /**
     * The topics that exist from the start. Other topics are created on demand.
     *
     * @return topics such as {@code "orders"}, {@code "orders:4"} or {@code "users:1:cleanup.policy=compact"}
     */
    String[] topics() default {};

    /**
     * Settings of the cluster, under Kafka's names.
     *
     * @return settings such as {@code "num.partitions=3"}
     */
    String[] settings() default {};
}

package io.github.reprisemq.junit;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.junit.jupiter.SpringExtension;

/**
 * Makes the cluster of a {@link RepriseTest} a part of Spring's application context. Spring keeps a context for later
 * test classes, so a cluster that ended with its first class would leave those without brokers.
 */
final class SpringSupport implements ContextCustomizerFactory {
    private static final String NAME = "repriseCluster";

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> test, List<ContextConfigurationAttributes> attributes) {
        RepriseTest options = TestContextAnnotationUtils.findMergedAnnotation(test, RepriseTest.class);
        return options == null ? null : new Customizer(options);
    }

    static boolean injects(ParameterContext parameter, ExtensionContext context) {
        return new SpringExtension().supportsParameter(parameter, context);
    }

    static RepriseCluster cluster(ExtensionContext context) {
        return SpringExtension.getApplicationContext(context).getBean(NAME, RepriseCluster.class);
    }

    /** A customizer is part of the key of Spring's cache, so only classes with equal options share a context. */
    private record Customizer(RepriseTest options) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration config) {
            if (context.getParent() != null && context.getParent().containsBean(NAME)) {
                return; // A child in a @ContextHierarchy inherits the bean and the properties.
            }
            RepriseCluster cluster = RepriseCluster.start(options);
            DefaultSingletonBeanRegistry beans = (DefaultSingletonBeanRegistry) context.getBeanFactory();
            beans.registerSingleton(NAME, cluster);
            // Beans are destroyed in reverse order, so the cluster outlives the application's clients.
            beans.registerDisposableBean(NAME, cluster::close);
            Map<String, Object> properties = Map.of(
                    "spring.kafka.bootstrap-servers", cluster.bootstrapServers(),
                    // The configuration of a project that has used @EmbeddedKafka often refers to this one.
                    "spring.embedded.kafka.brokers", cluster.bootstrapServers(),
                    "spring.kafka.properties.schema.registry.url", cluster.schemaRegistryUrl());
            context.getEnvironment().getPropertySources().addFirst(new MapPropertySource(NAME, properties));
        }
    }
}

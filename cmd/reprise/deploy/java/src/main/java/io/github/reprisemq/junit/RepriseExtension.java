package io.github.reprisemq.junit;

import java.util.Arrays;
import java.util.Optional;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolutionException;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;

/** The JUnit extension behind {@link RepriseTest}. A cluster starts when a parameter first asks for it. */
final class RepriseExtension implements ParameterResolver {
    /** Only the name, because Spring need not be on the class path. */
    private static final String SPRING = "org.springframework.test.context.junit.jupiter.SpringExtension";

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        if (parameter.getParameter().getType() != RepriseCluster.class) {
            return false;
        }
        // JUnit refuses a parameter that two extensions claim.
        return !(usesSpring(context) && SpringSupport.injects(parameter, context));
    }

    @Override
    public RepriseCluster resolveParameter(ParameterContext parameter, ExtensionContext context) {
        // The nearest annotation counts: that of the method, of its class, or of an enclosing class.
        for (ExtensionContext scope = context; scope != null; scope = scope.getParent().orElse(null)) {
            Optional<RepriseTest> options = AnnotationSupport.findAnnotation(scope.getElement(), RepriseTest.class);
            if (options.isEmpty()) {
                continue;
            }
            if (scope.getTestMethod().isEmpty() && usesSpring(context)) {
                return SpringSupport.cluster(context);
            }
            return scope.getStore(ExtensionContext.Namespace.create(RepriseExtension.class))
                    .getOrComputeIfAbsent(scope.getUniqueId(), id -> new Stored(options.get()), Stored.class)
                    .cluster;
        }
        throw new ParameterResolutionException("a RepriseCluster needs @RepriseTest on the test or its class");
    }

    private static boolean usesSpring(ExtensionContext context) {
        boolean here = AnnotationSupport.findRepeatableAnnotations(context.getTestClass(), ExtendWith.class).stream()
                .flatMap(extensions -> Arrays.stream(extensions.value()))
                .anyMatch(extension -> extension.getName().equals(SPRING));
        return here || context.getParent().map(RepriseExtension::usesSpring).orElse(false);
    }

    /** JUnit closes this at the end of its scope. Before 5.13 it wants the first interface, and since then the second. */
    private static final class Stored implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        final RepriseCluster cluster;

        Stored(RepriseTest options) {
            cluster = RepriseCluster.start(options);
        }

        @Override
        public void close() {
            cluster.close();
        }
    }
}

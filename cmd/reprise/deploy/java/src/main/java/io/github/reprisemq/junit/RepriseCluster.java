package io.github.reprisemq.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A running Kafka-compatible cluster with a schema registry. It ends, and its data is deleted, when it is closed or when
 * the JVM ends in any way. {@link RepriseTest} starts and closes one for you.
 */
public final class RepriseCluster implements AutoCloseable {
    static final int DEFAULT_NODES = 3;

    private final Process process;
    /** The line of JSON that "reprise dev" prints when it is ready. */
    private final String ready;

    private RepriseCluster(Process process, String ready) {
        this.process = process;
        this.ready = ready;
    }

    /**
     * Begins to describe a cluster.
     *
     * @return a builder for three nodes without topics
     */
    public static Builder builder() {
        return new Builder();
    }

    static RepriseCluster start(RepriseTest options) {
        return builder().nodes(options.nodes()).topics(options.topics()).settings(options.settings()).start();
    }

    /**
     * Returns the value for a client's {@code bootstrap.servers}.
     *
     * @return the nodes' addresses, with commas between them
     */
    public String bootstrapServers() {
        return field("bootstrap");
    }

    /**
     * Returns the value for a serializer's {@code schema.registry.url}.
     *
     * @return the URL of the cluster's schema registry
     */
    public String schemaRegistryUrl() {
        return field("registry");
    }

    /** Stops the cluster, and waits until its data is deleted. */
    @Override
    public void close() {
        Commands.stop(process);
    }

    /** Addresses have no characters that JSON escapes, so users need no JSON library for our sake. */
    private String field(String name) {
        Matcher field = Pattern.compile("\"" + name + "\":\"([^\"]*)\"").matcher(ready);
        if (!field.find()) {
            throw new IllegalStateException("reprise dev reports no " + name + ": " + ready);
        }
        return field.group(1);
    }

    /** The options of a cluster, which are those of {@link RepriseTest}. */
    public static final class Builder {
        private int nodes = DEFAULT_NODES;
        private final List<String> flags = new ArrayList<>();

        private Builder() {}

        /**
         * Sets the size of the cluster.
         *
         * @param count a number from 1 to 9
         * @return this builder
         */
        public Builder nodes(int count) {
            nodes = count;
            return this;
        }

        /**
         * Adds topics that exist from the start.
         *
         * @param topics such as {@code "orders"}, {@code "orders:4"} or {@code "users:1:cleanup.policy=compact"}
         * @return this builder
         */
        public Builder topics(String... topics) {
            for (String topic : topics) {
                flags.add("--topic=" + topic);
            }
            return this;
        }

        /**
         * Adds settings of the cluster, under Kafka's names.
         *
         * @param settings such as {@code "num.partitions=3"}
         * @return this builder
         */
        public Builder settings(String... settings) {
            for (String setting : settings) {
                flags.add("--set=" + setting);
            }
            return this;
        }

        /**
         * Starts a cluster on free ports, and waits until it is ready.
         *
         * @return the cluster, which the caller should close
         * @throws IllegalStateException if the cluster does not start, for example because an option is invalid
         */
        public RepriseCluster start() {
            // The system closes the command's standard input when the JVM ends, even by SIGKILL.
            List<String> args = new ArrayList<>(List.of("dev", "--port=0", "--json", "--until-stdin-closes"));
            args.add("--nodes=" + nodes);
            args.addAll(flags);
            Process process = Commands.start("reprise", args);
            CompletableFuture<List<String>> log = Commands.readLines(process.getErrorStream(), System.err::println);
            Scanner output = new Scanner(process.getInputStream(), UTF_8);
            // If the command fails, its output ends without a line.
            if (!output.hasNextLine()) {
                Commands.stop(process);
                throw new IllegalStateException("reprise dev did not start\n" + String.join("\n", log.join()));
            }
            return new RepriseCluster(process, output.nextLine());
        }
    }
}

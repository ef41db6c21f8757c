package io.github.reprisemq.junit;

import java.io.ByteArrayInputStream;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/** Tests a Kafka program against a simulated cluster under faults, with {@code reprise-sim exec}. */
public final class RepriseExec {
    private RepriseExec() {}

    /**
     * Runs {@code reprise-sim exec}, and prints its report as it goes. For example:
     *
     * <pre>{@code
     * RepriseExec.run("--feed", "orders=orders.jsonl", "--expect", "invoices: as without faults", "--", Billing.class);
     * }</pre>
     *
     * @param args the command's arguments, as strings, numbers or paths. A class stands for the command that runs its
     *     main method in a new JVM, with the class path of the tests
     * @return a line of JSON for each seed
     * @throws AssertionError with the finding and the command that replays it, unless the exit code is 0
     */
    public static List<String> run(Object... args) {
        List<String> words = new ArrayList<>(List.of("exec", "--json"));
        for (Object arg : args) {
            words.addAll(arg instanceof Class<?> main ? javaCommand(main) : List.of(arg.toString()));
        }
        // The command ends when nobody reads its output any more, and so with the JVM.
        Process process = Commands.start("reprise-sim", words);
        CompletableFuture<List<String>> seeds = Commands.readLines(process.getInputStream(), line -> {});
        CompletableFuture<List<String>> report = Commands.readLines(process.getErrorStream(), System.out::println);
        try {
            process.waitFor();
        } catch (InterruptedException e) {
            // JUnit's @Timeout ends a test in this way. The stopped command still reports what it has found.
            Commands.stop(process);
            Thread.currentThread().interrupt();
        }
        if (process.exitValue() != 0) {
            throw new AssertionError("reprise-sim exec ended with code " + process.exitValue() + "\n"
                    + String.join("\n", report.join()) + "\n" + Commands.shellSetup());
        }
        report.join();
        return seeds.join();
    }

    private static List<String> javaCommand(Class<?> main) {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        // Dozens of short-lived JVMs run side by side. These two options save much of their CPU time and memory.
        return List.of(java, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "@" + saveClassPath(), main.getName());
    }

    /** A class path has thousands of characters. In a file, it keeps the command that replays a finding short. */
    private static Path saveClassPath() {
        // If the project is a module, the build tool puts its classes on the module path.
        String modules = System.getProperty("jdk.module.path");
        String path = System.getProperty("java.class.path") + (modules == null ? "" : ":" + modules);
        String text = "-cp \"" + path.replace("\\", "\\\\").replace("\"", "\\\"") + "\"\n";
        // The launcher reads the file in the system's encoding, which need not be Java's default.
        byte[] bytes = text.getBytes(Charset.forName(System.getProperty("sun.jnu.encoding", "UTF-8")));
        return Commands.save("classpath-" + UUID.nameUUIDFromBytes(bytes), () -> new ByteArrayInputStream(bytes));
    }
}

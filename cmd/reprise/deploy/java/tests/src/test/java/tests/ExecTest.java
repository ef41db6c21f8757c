package tests;

import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.github.reprisemq.junit.RepriseCluster;
import io.github.reprisemq.junit.RepriseExec;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ExecTest {
    /** A program that writes its values with the command "reprise", which exec's programs must find. */
    private static List<String> produce(String values) {
        return RepriseExec.run("--seed", 1, "--faults", "none", "--repeat", 1, "--expect", "clicks: once by value", "--",
                "sh", "-c", "printf '%s\\n' " + values + " | reprise produce --bootstrap {brokers} --topic clicks");
    }

    @Test
    void passReturnsTheSeeds() {
        assertThat(produce("a b")).singleElement().asString().contains("\"verdict\":\"pass\"");
    }

    @Test
    void findingFailsTheTest() {
        assertThatThrownBy(() -> produce("a a")).isInstanceOf(AssertionError.class)
                .hasMessageContainingAll("seed 1: fail", "reprise-sim exec --seed 1", "export PATH=");
    }

    @Test
    void interruptStopsTheCommand(@TempDir Path folder) throws Exception {
        Path started = folder.resolve("started");
        var test = new FutureTask<>(() -> hang(started));
        var thread = new Thread(test);
        thread.start();
        await().atMost(2, MINUTES).until(() -> Files.exists(started));
        thread.interrupt();
        assertThatThrownBy(test::get).hasCauseInstanceOf(AssertionError.class);
    }

    @Test
    void killedJvmLeavesNothing(@TempDir Path folder, @TempDir Path temporary) throws Exception {
        Path started = folder.resolve("started");
        var command = new ProcessBuilder(ProcessHandle.current().info().command().orElseThrow(),
                "-cp", System.getProperty("java.class.path"), ExecTest.class.getName(), started.toString());
        command.environment().put("TMPDIR", temporary.toString());
        Process jvm = command.start();
        List<ProcessHandle> children;
        try {
            await().atMost(2, MINUTES).until(() -> Files.exists(started));
            children = jvm.descendants().toList();
            assertThat(temporary).isNotEmptyDirectory();
        } finally {
            jvm.destroyForcibly();
        }
        assertThat(children).hasSizeGreaterThanOrEqualTo(3);
        // A zombie counts as alive, but has no command.
        await().atMost(2, MINUTES).until(() -> children.stream().allMatch(child -> child.info().command().isEmpty()));
        assertThat(temporary).isEmptyDirectory();
    }

    /** The JVM that is killed. */
    public static void main(String[] args) {
        RepriseCluster.builder().start();
        hang(Path.of(args[0]));
    }

    private static List<String> hang(Path started) {
        return RepriseExec.run("--seed", 1, "--start-time", "5m", "--", "sh", "-c", "touch \"$0\"; exec sleep 600", started);
    }
}
